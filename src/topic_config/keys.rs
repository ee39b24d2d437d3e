//! The table of Kafka's topic configuration keys.

use super::kind::Kind::{self, Boolean, Double, Int, IntOr, List, Long, Replicas, Text};
use ottla_types::SubjectStrategy;

/// A broker key that sets the default of a topic key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Synonym {
    pub name: &'static str,
    /// The factor from the broker key's unit to the topic key's, e.g. from hours to milliseconds.
    pub to_topic_unit: i64,
}

/// One topic configuration key.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct TopicConfigKey {
    pub name: &'static str,
    pub kind: Kind,
    /// The value if none is set.
    pub default: &'static str,
    /// The broker keys that set its default. The first one that is set wins.
    pub synonyms: &'static [Synonym],
    pub doc: &'static str,
}

impl TopicConfigKey {
    /// Validates `value`. Errors are in Kafka's words.
    pub fn validate(&self, value: &str) -> Result<(), String> {
        self.kind.judge(self.name, value)
    }

    /// Returns the broker key that has this key's default, and that default. As in Kafka, it is the
    /// key with the largest unit (`log.retention.hours=168`).
    pub fn broker_default(&self) -> Option<(&'static str, String)> {
        let largest = self.synonyms.iter().rev().max_by_key(|synonym| synonym.to_topic_unit)?;
        let default = match largest.to_topic_unit {
            1 => self.default.to_owned(),
            unit => (self.default.parse::<i64>().ok()? / unit).to_string(),
        };
        Some((largest.name, default))
    }
}

pub fn key(name: &str) -> Option<&'static TopicConfigKey> {
    KEYS.binary_search_by(|key| key.name.cmp(name)).ok().map(|index| &KEYS[index])
}

const fn same(name: &'static str) -> Synonym {
    Synonym { name, to_topic_unit: 1 }
}

const MINUTES: i64 = 60_000;
const HOURS: i64 = 3_600_000;
const MAX: i64 = i64::MAX;

macro_rules! keys {
    ($($name:literal $kind:expr, $default:literal, [$($synonym:expr),*], $doc:literal;)*) => {
        /// Every topic configuration key, by name.
        pub const KEYS: &[TopicConfigKey] = &[$(TopicConfigKey {
            name: $name, kind: $kind, default: $default, synonyms: &[$($synonym),*], doc: $doc,
        }),*];
    };
}

keys! {
    "cleanup.policy" List(&["compact", "delete"]), "delete", [same("log.cleanup.policy")],
        "What happens to old data: 'delete' drops old segments, 'compact' keeps the last value of each key.";
    "compression.gzip.level" IntOr(1, 9, -1), "-1", [same("compression.gzip.level")],
        "The gzip level when compression.type is gzip; -1 is the codec's default.";
    "compression.lz4.level" Int(1, 17), "9", [same("compression.lz4.level")],
        "The LZ4 level when compression.type is lz4.";
    "compression.type" Text(&["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"]), "producer",
        [same("compression.type")],
        "How batches are stored; 'producer' keeps them as the producer sent them.";
    "compression.zstd.level" Int(-131_072, 22), "3", [same("compression.zstd.level")],
        "The zstd level when compression.type is zstd.";
    "confluent.key.schema.validation" Boolean, "false", [],
        "Whether records are refused if their keys name no schema that is registered for the topic.";
    "confluent.key.subject.name.strategy" Text(SubjectStrategy::NAMES),
        "io.confluent.kafka.serializers.subject.TopicNameStrategy", [],
        "Which subject the schema of a key belongs to.";
    "confluent.value.schema.validation" Boolean, "false", [],
        "Whether records are refused if their values name no schema that is registered for the topic.";
    "confluent.value.subject.name.strategy" Text(SubjectStrategy::NAMES),
        "io.confluent.kafka.serializers.subject.TopicNameStrategy", [],
        "Which subject the schema of a value belongs to.";
    "delete.retention.ms" Long(0, MAX), "86400000", [same("log.cleaner.delete.retention.ms")],
        "How long a compacted topic keeps tombstones, the markers of deleted keys.";
    "errors.deadletterqueue.group.enable" Boolean, "false", [],
        "Whether share groups may write records here that they cannot deliver.";
    "file.delete.delay.ms" Long(0, MAX), "60000", [same("log.segment.delete.delay.ms")],
        "How long a segment's file outlives its removal from the log.";
    "flush.messages" Long(1, MAX), "9223372036854775807", [same("log.flush.interval.messages")],
        "How many messages may be unsynced; 1 syncs before every acknowledgement.";
    "flush.ms" Long(0, MAX), "9223372036854775807", [same("log.flush.interval.ms")],
        "How long a message may be unsynced.";
    "follower.replication.throttled.replicas" Replicas, "", [],
        "Replicas whose replication is throttled on the follower's side, as far as they are not in sync: partition:broker pairs, or '*'.";
    "index.interval.bytes" Int(0, 2_147_483_647), "4096", [same("log.index.interval.bytes")],
        "How many bytes of log lie between two entries of its offset index. Kept; Ottla's index has one entry per MiB.";
    "internal.segment.bytes" Int(14, 2_147_483_647), "", [],
        "For tests: overrides segment.bytes and knows no lower limit.";
    "leader.replication.throttled.replicas" Replicas, "", [],
        "Replicas whose replication is throttled on the leader's side, as far as the followers are not in sync: partition:broker pairs, or '*'.";
    "local.retention.bytes" Long(-2, MAX), "-2", [same("log.local.retention.bytes")],
        "For a tiered topic: how many bytes of a partition stay on each broker once they are in the store; -2 means retention.bytes, -1 no limit.";
    "local.retention.ms" Long(-2, MAX), "-2", [same("log.local.retention.ms")],
        "For a tiered topic: at which age a segment that is in the store leaves the brokers; -2 means retention.ms, -1 never.";
    "max.compaction.lag.ms" Long(1, MAX), "9223372036854775807",
        [same("log.cleaner.max.compaction.lag.ms")],
        "How long a message may stay uncompacted.";
    "max.decompressed.message.bytes" Int(1, 2_147_483_639), "2147483639",
        [same("max.decompressed.message.bytes")],
        "The largest message that is accepted in a compressed batch, uncompressed.";
    "max.message.bytes" Int(0, 2_147_483_647), "1048588", [same("message.max.bytes")],
        "The largest record batch that is accepted.";
    "message.timestamp.after.max.ms" Long(0, MAX), "3600000",
        [same("log.message.timestamp.after.max.ms")],
        "How far a message's timestamp may lie ahead of the broker's clock.";
    "message.timestamp.before.max.ms" Long(0, MAX), "9223372036854775807",
        [same("log.message.timestamp.before.max.ms")],
        "How far a message's timestamp may lie behind the broker's clock.";
    "message.timestamp.type" Text(&["CreateTime", "LogAppendTime"]), "CreateTime",
        [same("log.message.timestamp.type")],
        "Whether a message bears the time it was made or the time it was appended.";
    "min.cleanable.dirty.ratio" Double(0.0, 1.0), "0.5", [same("log.cleaner.min.cleanable.ratio")],
        "How much of a compacted log must be uncompacted before it is compacted again.";
    "min.compaction.lag.ms" Long(0, MAX), "0", [same("log.cleaner.min.compaction.lag.ms")],
        "How long a message stays uncompacted at least.";
    "min.insync.replicas" Int(1, 2_147_483_647), "1", [same("min.insync.replicas")],
        "How many replicas must be in sync for a write with acks=all to be accepted.";
    "preallocate" Boolean, "false", [same("log.preallocate")],
        "Whether a new segment's file is allocated in full.";
    "remote.copy.lag.bytes" Long(-1, MAX), "-1", [same("log.remote.copy.lag.bytes")],
        "For a tiered topic: a sealed segment is copied once so many newer bytes follow it, or remote.copy.lag.ms is reached; -1 means local.retention.bytes.";
    "remote.copy.lag.ms" Long(-1, MAX), "0", [same("log.remote.copy.lag.ms")],
        "For a tiered topic: a sealed segment is copied once its newest record is so old, or remote.copy.lag.bytes is reached; -1 means local.retention.ms.";
    "remote.log.copy.disable" Boolean, "false", [],
        "Whether segments are no longer copied to the store. What is there can still be read, until its retention ends.";
    "remote.log.delete.on.disable" Boolean, "false", [],
        "Must be true for remote.storage.enable to be switched off, which deletes what is in the store.";
    "remote.storage.enable" Boolean, "false", [],
        "Whether the topic is tiered: its sealed segments are copied to the brokers' store, and leave the brokers by local retention. Not for compacted topics.";
    "retention.bytes" Long(-9_223_372_036_854_775_808, MAX), "-1", [same("log.retention.bytes")],
        "How large a partition may grow before old segments are dropped; -1: no limit.";
    "retention.ms" Long(-1, MAX), "604800000",
        [same("log.retention.ms"),
         Synonym { name: "log.retention.minutes", to_topic_unit: MINUTES },
         Synonym { name: "log.retention.hours", to_topic_unit: HOURS }],
        "How long messages are kept; -1: for ever.";
    "segment.bytes" Int(1_048_576, 2_147_483_647), "1073741824", [same("log.segment.bytes")],
        "How large a segment grows before another is begun.";
    "segment.index.bytes" Int(4, 2_147_483_647), "10485760", [same("log.index.size.max.bytes")],
        "How large a segment's index may grow. Kept; Ottla's index needs no bound.";
    "segment.jitter.ms" Long(0, MAX), "0",
        [same("log.roll.jitter.ms"), Synonym { name: "log.roll.jitter.hours", to_topic_unit: HOURS }],
        "How much segment.ms varies by chance, so that not all logs roll at once.";
    "segment.ms" Long(1, MAX), "604800000",
        [same("log.roll.ms"), Synonym { name: "log.roll.hours", to_topic_unit: HOURS }],
        "How long a segment is written before another is begun.";
    "unclean.leader.election.enable" Boolean, "false", [same("unclean.leader.election.enable")],
        "Whether a replica that may lack acknowledged messages may lead when no other can.";
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn topic_keys_are_sorted_and_their_defaults_are_valid() {
        assert!(KEYS.windows(2).all(|pair| pair[0].name < pair[1].name));
        for key in KEYS.iter().filter(|key| !key.default.is_empty()) {
            assert_eq!(key.validate(key.default), Ok(()), "{}", key.name);
        }
    }
}
