//! The reasons why Kafka's logs cannot be taken over. Kafka's files are unchanged after each of them.

use std::path::PathBuf;

use crate::error::StorageError;

/// Kafka's logs cannot be taken over.
#[derive(Debug, thiserror::Error)]
pub enum ImportError {
    #[error(
        "{path} has records of the old format {magic}, which Ottla does not read. Start Kafka, and \
         let retention or kafka-delete-records.sh remove that segment, or copy the topic into a new one"
    )]
    OldFormat { path: PathBuf, magic: u8 },
    #[error(
        "{path} is corrupt at position {position}, in what Kafka had synced: {reason}. If other \
         replicas have the partition, move its folder away. Otherwise remove the segment's .index \
         file, then start and stop Kafka, which truncates the log there"
    )]
    DamagedSegment { path: PathBuf, position: u64, reason: String },
    #[error(
        "{path} is corrupt: {reason}. Without it, records that were deleted from the beginning of \
         logs may be readable again. If that is acceptable, remove the file"
    )]
    DamagedLogStarts { path: PathBuf, reason: String },
    #[error(
        "{path} has {available_bytes} bytes free, and the takeover needs {needed_bytes}: make room there"
    )]
    NoRoom { path: PathBuf, needed_bytes: u64, available_bytes: u64 },
    #[error(
        "{path} cannot be linked ({reason}), and there is no room to copy it: run Ottla as the user who \
         owns Kafka's files, or make room for a copy of them"
    )]
    NoLink { path: PathBuf, reason: String },
    #[error("nothing says which topic id the log in {0} has: move the folder away")]
    NoTopicId(PathBuf),
    #[error("{0} and {1} are logs of the same partition: move one of them away")]
    Twice(PathBuf, PathBuf),
    #[error(transparent)]
    Storage(#[from] StorageError),
}
