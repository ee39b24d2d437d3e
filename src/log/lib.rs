//! One partition's log, and the data directory that holds it. Segments hold the bytes; the catalog
//! is authoritative about them up to the recovery points. Read `partition_log` first: every module
//! works on its [`Log`].
//!
//! Operations:
//! - `append`: appends records; `batches`: checks and stamps a producer's batch before that
//! - `read`: reads records by offset or by time
//! - `flush`: makes appended records durable
//! - `trim`: moves either end of the log: a follower truncates, retention deletes
//! - [`compact`]: keeps only the last record of each key
//! - `integrity`: verifies the data on the disk, and mends it
//! - `salvage`: keeps the records behind a loss, for a replica that has to lead
//! - `mirrored_producers`: keeps the producers of mirrored records apart from this cluster's
//! - `moving`: moves a log to another data directory of the same broker
//! - `tiered`: the part of a log that lies only in remote storage
//! - [`takeover`]: makes a directory from the logs in one of Kafka's
//! - [`to_kafka`]: makes a stopped node's directories Kafka's
//!
//! Parts:
//! - `segment`: one file of records
//! - `object`: a segment as remote storage keeps it
//! - `stored`: the catalog's keys and values
//! - `known`: a log's state beside its records: epochs, producers, transactions
//! - `replace`: puts one new file in the place of segments, safely across crashes
//! - `directory`: a data directory: opening, recovery, free disk space; `shared`: the state that
//!   its logs share; `catalog_gate`: their way into the catalog
//! - `side_files`: writes the small files beside the segments
//! - `log_ends`: keeps the logs' ends in the machine's memory, so that a rollback is noticed
//! - `together`: does work once that many callers request at the same time
//! - [`inspect`]: reads files without opening their directory
//! - `error`: the errors, by operation

mod append;
mod batches;
mod catalog_gate;
pub mod compact;
mod directory;
mod error;
mod flush;
pub mod inspect;
mod integrity;
mod known;
mod log_ends;
mod mirrored_producers;
mod moving;
mod object;
mod partition_log;
mod read;
mod replace;
mod salvage;
mod segment;
mod shared;
mod side_files;
mod stored;
pub mod takeover;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
mod tiered;
pub mod to_kafka;
mod together;
mod trim;

pub use append::AppendInfo;
pub use append::leading::{COPIED_BYTES, Prepared};
pub use append::mirrored::{MirrorAppendError, SourceRecords, Taken, UnfitBatch};
pub use batches::unpacking::{UNPACKED_ON_WORKER_BYTES, offload_unpacking, unpack};
pub use batches::validate::AppendOrigin;
pub use compact::{CleanError, Cleanable, Cleaned, Cleaning, PassLimits, Step};
pub use directory::free_space::kept_bytes;
pub use directory::kafkas::trace_of_kafka;
pub use directory::marker::{PreviousRun, kernel_boot_id};
pub use directory::meta_properties::{META_PROPERTIES, MetaProperties};
pub use directory::new_cluster::{NewCluster, NewClusterError, found_new_cluster};
pub use directory::new_log::NewLog;
pub use directory::old_copy::LastRegistration;
pub use directory::opening::{CATALOG, LOCK};
pub use directory::room::Shortage;
pub use directory::strays::{STRAY_KEPT, StrayLog};
pub use directory::{CatalogOpener, LogDirectory, LogDirectoryOptions, LogEnvironment};
pub use error::{
    AppendError, CopyError, CreateError, InvalidBatch, MendError, OpenError, ReadError,
    RecordError, ReplaceError, SalvageError, StorageError, TruncateError,
};
pub use flush::CHECKPOINT_INTERVAL;
pub use integrity::finding::Finding;
pub use integrity::mend::{MendStep, Mending};
pub use integrity::scrubbed::ScrubProgress;
pub use integrity::verify::SegmentCheck;
pub use known::basis::CompactionBasis;
pub use known::epochs::{EpochEnd, EpochFingerprint, EpochStart};
pub use known::incidents::{Incident, IncidentKind, KEPT_INCIDENTS};
pub use known::index::FoundByTime;
pub use known::names::has_unique_digits;
pub use known::names::{
    METADATA_TOPIC, METADATA_TOPIC_ID, NEST, NESTED_ROOT, is_too_long_for_a_future,
};
pub use known::owner::LogOwner;
pub use known::producers::{Mirrored, ProducerState};
pub use known::recovery_summary::RecoverySummary;
pub use known::removed::RemovedTombstones;
pub use known::salvageable::{Remains, SALVAGEABLE};
pub use known::transactions::AbortedTransaction;
pub use known::verification::VerificationGuard;
pub use moving::promote::{CheckpointTurn, PromoteError, settle_moves};
pub use object::candidate::UploadCandidate;
pub use object::chunk::CheckedChunk;
pub use object::footer::{ChunkIndex, ObjectDamage, ObjectIndex, Section};
pub use object::snapshot::ProducerSnapshot;
pub use object::writer::{ObjectWriter, WrittenObject};
pub use partition_log::Log;
pub use read::Slice;
pub use read::stretch::Stretch;
pub use replace::{Replaced, ReplacementFile};
pub use segment::{DAMAGED_SUFFIX, ReadMode, Segment};
pub use tiered::backlog::Backlog;
pub use tiered::reads::{RemoteChunk, RemoteReads};
pub use tiered::restore::RemoteStart;
pub use together::rounds::{Round, Rounds, Unserved};

#[cfg(test)]
mod tests;
