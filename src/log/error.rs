//! The errors of a log, one enum per operation, each mapped to Kafka's error codes in
//! one exhaustive match.

use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};

use crate::known::producers::ProducerError;
use ottla_storage::{CatalogError, OffloadError, is_short_of_files};
use ottla_types::{ErrorCode, LeaderEpoch, Offset, ProducerId, TopicId, TopicPartition};

/// The disk or the catalog failed, or had failed before.
#[derive(Debug, thiserror::Error)]
pub enum StorageError {
    /// A write or a sync failed earlier; what reached the disk is unknown, so the log takes no
    /// more until it is opened again.
    #[error("the log is closed to writes since an earlier failure: {0}")]
    Poisoned(String),
    /// There is no room; writes are taken again when there is.
    #[error("the disk of {0} is full: make room there")]
    DiskFull(PathBuf),
    /// The process has as many files open as it may; nothing has changed.
    #[error(
        "{0} cannot be opened, too many files are: raise RLIMIT_NOFILE (ulimit -n, LimitNOFILE=)"
    )]
    TooManyOpenFiles(PathBuf),
    /// A file system operation failed.
    #[error("{action} {path}: {source}")]
    Io {
        /// The attempted operation.
        action: &'static str,
        path: PathBuf,
        source: io::Error,
    },
    /// The catalog failed.
    #[error("catalog: {0}")]
    Catalog(#[from] CatalogError),
    /// The offloaded job ended without an answer.
    #[error(transparent)]
    Offload(#[from] OffloadError),
}

impl StorageError {
    pub fn io(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> StorageError {
        // The path is copied only where there is an error: every append passes here.
        move |source| {
            let path = path.to_owned();
            if is_full(&source) {
                StorageError::DiskFull(path)
            } else if is_short_of_files(&source) {
                StorageError::TooManyOpenFiles(path)
            } else {
                StorageError::Io { action, path, source }
            }
        }
    }

    /// True if the file or directory does not exist.
    pub(crate) fn is_not_found(&self) -> bool {
        matches!(self, StorageError::Io { source, .. } if source.kind() == io::ErrorKind::NotFound)
    }

    pub fn error_code(&self) -> ErrorCode {
        match self {
            StorageError::Poisoned(_)
            | StorageError::DiskFull(_)
            | StorageError::TooManyOpenFiles(_)
            | StorageError::Io { .. }
            | StorageError::Catalog(_)
            | StorageError::Offload(_) => ErrorCode::KafkaStorageError,
        }
    }
}

fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

/// A record that made its batch be refused (KIP-467).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordError {
    /// Index of the record in the batch, from 0.
    pub batch_index: i32,
    pub message: String,
}

/// A batch that breaks a rule of the format or of the topic.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct InvalidBatch {
    pub code: ErrorCode,
    /// The reason, for people.
    pub message: String,
    /// The records at fault, if single records are.
    pub record_errors: Vec<RecordError>,
    /// True if one of them has a header that [`ottla_record::header_rule`] refuses.
    pub has_faulty_delay: bool,
}

impl InvalidBatch {
    pub(crate) fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self { code, message: message.into(), record_errors: Vec::new(), has_faulty_delay: false }
    }
}

/// Reasons for refusing an append. Nothing was appended.
#[derive(Debug, thiserror::Error)]
pub enum AppendError {
    /// The records are not fit for the log.
    #[error(transparent)]
    Invalid(#[from] InvalidBatch),
    /// The producer's sequence number is out of order, or its epoch is stale.
    #[error(transparent)]
    Producer(#[from] ProducerError),
    /// A deposed leader tried to write.
    #[error("leader epoch {got} is older than {current}, which the log has seen")]
    StaleEpoch {
        /// The leader epoch of the append.
        got: LeaderEpoch,
        /// The latest epoch of the log.
        current: LeaderEpoch,
    },
    /// The records were made for another offset than the one at which the log ends.
    #[error("the records begin at offset {got}, the log ends at {expected}")]
    OffsetGap {
        /// The log's end.
        expected: Offset,
        /// The offset of the first record.
        got: Offset,
    },
    /// A follower was given a batch around the start of its empty log: see
    /// [`crate::Log::append_around_start`].
    #[error("the first batch begins at offset {got}, before the start of the log at {log_start}")]
    AroundStart {
        log_start: Offset,
        /// The first offset of the batch.
        got: Offset,
    },
    /// The disk or the catalog failed.
    #[error(transparent)]
    Storage(#[from] StorageError),
}

impl AppendError {
    /// For the log's own writes, which only the disk can refuse.
    pub(crate) fn into_storage(self) -> StorageError {
        match self {
            AppendError::Storage(storage) => storage,
            other => StorageError::Poisoned(other.to_string()),
        }
    }

    pub fn error_code(&self) -> ErrorCode {
        match self {
            AppendError::Invalid(invalid) => invalid.code,
            AppendError::Producer(ProducerError::StaleEpoch { .. }) => {
                ErrorCode::InvalidProducerEpoch
            }
            AppendError::Producer(ProducerError::OutOfOrder { .. }) => {
                ErrorCode::OutOfOrderSequenceNumber
            }
            AppendError::Producer(
                ProducerError::NotInTransaction(_) | ProducerError::BesideTransaction(_),
            ) => ErrorCode::InvalidTxnState,
            AppendError::Producer(ProducerError::CoordinatorFenced { .. }) => {
                ErrorCode::TransactionCoordinatorFenced
            }
            AppendError::StaleEpoch { .. } => ErrorCode::NotLeaderOrFollower,
            AppendError::OffsetGap { .. } | AppendError::AroundStart { .. } => {
                ErrorCode::OffsetOutOfRange
            }
            AppendError::Storage(storage) => storage.error_code(),
        }
    }
}

/// Reasons why nothing was read.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// The log has no such offset.
    #[error("offset {offset} is not in {log_start}..={log_end}")]
    OutOfRange {
        /// The requested offset.
        offset: Offset,
        /// The log's first offset.
        log_start: Offset,
        /// The log's end.
        log_end: Offset,
    },
    /// There is no valid batch at this position.
    #[error("{path} at {position}: {reason}")]
    Corrupt {
        /// The segment.
        path: PathBuf,
        /// Position in the segment.
        position: u64,
        reason: String,
    },
    /// A read in [`crate::ReadMode::Cached`] would have to wait for the disk, or take long.
    #[error("the records are not in the page cache")]
    WouldBlock,
    /// These offsets were found damaged, and have not been mended yet.
    #[error("offsets {from} to {to} are corrupt: {reason}")]
    Damaged {
        /// The first unreadable offset.
        from: Offset,
        /// The offset after the last unreadable one.
        to: Offset,
        reason: String,
    },
    /// The records lie only in remote storage, and are not here yet.
    #[error("the records at offset {offset} are being loaded from remote storage")]
    Loading {
        /// The offset to wait for, with [`crate::RemoteReads::loaded`].
        offset: Offset,
    },
    /// Remote records cannot be read; the text is a whole sentence. It says nothing about the local files.
    #[error("{0}")]
    Remote(String),
    /// A file system operation failed.
    #[error("{path}: {source}")]
    Io {
        /// The segment.
        path: PathBuf,
        source: io::Error,
    },
}

impl ReadError {
    pub fn error_code(&self) -> ErrorCode {
        match self {
            ReadError::OutOfRange { .. } => ErrorCode::OffsetOutOfRange,
            ReadError::Corrupt { .. } => ErrorCode::CorruptMessage,
            // Clients retry after this error, and then find the damage mended.
            ReadError::Damaged { .. } | ReadError::Io { .. } | ReadError::WouldBlock => {
                ErrorCode::KafkaStorageError
            }
            ReadError::Loading { .. } | ReadError::Remote(_) => ErrorCode::KafkaStorageError,
        }
    }
}

/// Reasons why a log's ends were not moved.
#[derive(Debug, thiserror::Error)]
pub enum TruncateError {
    /// The log has no such offset.
    #[error("offset {offset} is not in {log_start}..={log_end}")]
    OutOfRange {
        /// The requested offset.
        offset: Offset,
        /// The log's first offset.
        log_start: Offset,
        /// The log's end, or its high watermark where that is the limit.
        log_end: Offset,
    },
    /// The disk or the catalog failed.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The log could not be read where it was to be cut.
    #[error(transparent)]
    Read(#[from] ReadError),
}

impl TruncateError {
    pub fn error_code(&self) -> ErrorCode {
        match self {
            TruncateError::OutOfRange { .. } => ErrorCode::OffsetOutOfRange,
            TruncateError::Storage(storage) => storage.error_code(),
            TruncateError::Read(read) => read.error_code(),
        }
    }
}

/// Reasons why the segments behind a loss were not all taken back.
#[derive(Debug, thiserror::Error)]
pub enum SalvageError {
    /// The log is valid up to the gap, and a later try goes on from there.
    #[error(
        "offsets {} to {} are missing, and may have had the end of producer {producer}'s transaction from offset {first}. \
         Stop the broker, and copy those segments from another replica or a backup. If none has them, create the empty file \
         {}: such transactions may then get the wrong outcome",
        gap.start, gap.end.plus(-1), consent.display()
    )]
    TransactionInDoubt { gap: Range<Offset>, producer: ProducerId, first: Offset, consent: PathBuf },
    #[error(transparent)]
    Storage(#[from] StorageError),
    #[error(transparent)]
    Append(#[from] AppendError),
    #[error(transparent)]
    Truncate(#[from] TruncateError),
}

/// Reasons why segments were not replaced. The log still consists of the old ones.
#[derive(Debug, thiserror::Error)]
pub enum ReplaceError {
    /// Another replacement in this log is under way.
    #[error("another replacement of segments is under way")]
    Busy,
    /// The segments have changed, or cannot be replaced yet: begin again later.
    #[error("the segments cannot be replaced now: {0}")]
    Stale(&'static str),
    /// The new file does not cover the same offsets as the old segments, in order.
    #[error("the new file does not fit: {0}")]
    Unfit(String),
    /// The disk or the catalog failed.
    #[error(transparent)]
    Storage(#[from] StorageError),
}

/// Reasons why a damaged segment was not mended. It is unchanged.
#[derive(Debug, thiserror::Error)]
pub enum MendError {
    /// It can be mended a little later.
    #[error("it is too early: {0}")]
    NotYet(&'static str),
    /// The data from another replica is not what was written here.
    #[error("{0}")]
    Unfit(String),
    /// The copy could not take the segment's place.
    #[error(transparent)]
    Replace(#[from] ReplaceError),
    /// Data that was sound has become damaged.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// The disk or the catalog failed.
    #[error(transparent)]
    Storage(#[from] StorageError),
}

impl MendError {
    /// True if it is worth trying again soon.
    pub fn is_passing(&self) -> bool {
        match self {
            MendError::NotYet(_) | MendError::Read(_) => true,
            MendError::Replace(ReplaceError::Busy | ReplaceError::Stale(_)) => true,
            MendError::Replace(ReplaceError::Unfit(_) | ReplaceError::Storage(_)) => false,
            MendError::Unfit(_) | MendError::Storage(_) => false,
        }
    }
}

/// Reasons why a log was not created.
#[derive(Debug, thiserror::Error)]
pub enum CreateError {
    /// A log of that name belongs to another topic.
    #[error("{log} belongs to topic id {found}, not {expected}")]
    OtherTopic {
        log: TopicPartition,
        /// The topic that owns the log.
        found: TopicId,
        /// The topic that wants it.
        expected: TopicId,
    },
    /// The file system would put the log into another one's place: by default, those of macOS take
    /// `Orders` and `orders` for the same name.
    #[error(
        "{log} cannot lie beside {found}: the file system takes upper and lower case for the same"
    )]
    DiffersInCase {
        log: TopicPartition,
        /// The directory in its place.
        found: String,
    },
    /// A future log was to be created in the directory that holds the log itself.
    #[error("{0} lies in this directory already")]
    LiesHere(TopicPartition),
    /// The suffix of a future log does not fit behind the partition's name.
    #[error("the name of {0} is too long for a future log")]
    NameTooLong(TopicPartition),
    /// The disk or the catalog failed.
    #[error(transparent)]
    Storage(#[from] StorageError),
}

/// Reasons why a log was not copied into another one.
#[derive(Debug, thiserror::Error)]
pub enum CopyError {
    /// The source log cannot be read.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// The copy refuses records.
    #[error(transparent)]
    Append(#[from] AppendError),
    /// The copy cannot be truncated where it differs.
    #[error(transparent)]
    Truncate(#[from] TruncateError),
    /// The copy has to begin again.
    #[error("the log was compacted or repaired while it was copied")]
    Outdated,
    /// The copy is not complete.
    #[error("the copy ends at {end}, the log at {source_end}")]
    Behind {
        /// The copy's end.
        end: Offset,
        /// The log's end.
        source_end: Offset,
    },
}

impl CreateError {
    pub fn error_code(&self) -> ErrorCode {
        match self {
            CreateError::OtherTopic { .. } => ErrorCode::InconsistentTopicId,
            CreateError::DiffersInCase { .. } => ErrorCode::InvalidTopicException,
            CreateError::LiesHere(_) => ErrorCode::InvalidRequest,
            CreateError::NameTooLong(_) => ErrorCode::InvalidTopicException,
            CreateError::Storage(storage) => storage.error_code(),
        }
    }
}

/// Reasons why a data directory could not be opened. Each message says what to do.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// Another process has locked it.
    #[error("{0} is locked by another process: stop that one, or give this one its own log.dirs")]
    Locked(PathBuf),
    /// It belongs to another node.
    #[error("{path} belongs to node.id {found}, not {expected}: correct node.id or log.dirs")]
    ForeignNode {
        /// The directory.
        path: PathBuf,
        /// The node it belongs to.
        found: i32,
        /// The node that opens it.
        expected: i32,
    },
    /// It belongs to another cluster.
    #[error(
        "{path} belongs to cluster {found}, not {expected}: correct log.dirs, or empty it if its data is not needed"
    )]
    ForeignCluster {
        /// The directory.
        path: PathBuf,
        /// The cluster it belongs to.
        found: String,
        /// The cluster that opens it.
        expected: String,
    },
    /// Its `meta.properties` cannot be parsed.
    #[error("{path}: {reason}: restore the file, or empty the directory if its data is not needed")]
    MetaProperties {
        /// The file.
        path: PathBuf,
        reason: String,
    },
    /// The metadata log, which holds the node's votes, is gone.
    #[error(
        "{0} is gone, and with it this node's votes: it must not vote again under its directory \
         id: restore the directory, or move the metadata directory away and let the node join anew"
    )]
    LostMetadataLog(PathBuf),
    /// It cannot be read or written.
    #[error("{0}{advice}", advice = advice(.0))]
    Storage(#[from] StorageError),
}

/// The advice to add, if the error itself gives none.
fn advice(error: &StorageError) -> &'static str {
    match error {
        StorageError::TooManyOpenFiles(_)
        | StorageError::Catalog(CatalogError::TooManyOpenFiles(_)) => "",
        _ => ": check the disk, and that the directory exists and may be written",
    }
}
