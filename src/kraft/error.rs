//! Why Kafka's metadata cannot be read or written.

/// How a node gets its metadata back.
const RESTORE: &str = "Put the folder back from a backup; or, if most of the controllers have \
                       theirs, move it away and run Kafka until this node has fetched it anew";

/// Each is a sentence with its mend.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum KraftError {
    /// The disk does not give a file's bytes.
    #[error("{file} cannot be read: {reason}")]
    Unreadable { file: String, reason: String },
    /// A snapshot is not whole, or the log is damaged before its end.
    #[error("{file} is corrupt at byte {position}: {reason}. {RESTORE}")]
    Damaged { file: String, position: u64, reason: String },
    /// A snapshot or a segment is gone.
    #[error(
        "a snapshot or a segment is missing: nothing has the metadata from offset {from} to {file}. \
         {RESTORE}"
    )]
    Missing { file: String, from: i64 },
    /// A record is whole, but unknown, or does not fit those before it.
    #[error(
        "the record at offset {offset} of {file} {reason}. Ottla reads what Kafka 3.3 to 4.4 write; \
         from any other, mirror the topics into a new cluster with 'ottla mirror start'"
    )]
    Record { file: String, offset: i64, reason: String },
    /// A feature is at a level of a later Kafka.
    #[error(
        "Kafka's {feature} is at level {level}, and Ottla knows it up to {known}, as Kafka 4.4 \
         does. Use a newer Ottla, or mirror the topics into a new cluster with 'ottla mirror start'"
    )]
    TooNew { feature: String, level: i16, known: i16 },
    /// Some records are not on the disks.
    #[error(
        "Ottla cannot read the objects of Kafka's tiered storage, which is on for {topics}. \
         Mirror the topics into a new cluster with 'ottla mirror start', or give up their \
         remote records in Kafka: kafka-configs.sh --alter --topic TOPIC \
         --add-config remote.storage.enable=false,remote.log.delete.on.disable=true"
    )]
    Tiered { topics: String },
    /// ZooKeeper still has a say.
    #[error(
        "Kafka's migration from ZooKeeper is under way. Finish it first: run Kafka's controllers \
         without zookeeper.metadata.migration.enable"
    )]
    Migrating,
    /// A topic cannot come along as it is, and going on without it would lose records.
    #[error("topic {topic} cannot be migrated: {reason}. Change or delete it in Kafka first")]
    Topic { topic: String, reason: String },
    /// An image cannot be written as a snapshot with these options.
    #[error("no snapshot for Kafka can be written: {0}")]
    Unwritable(String),
}
