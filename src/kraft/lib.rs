//! The metadata of Apache Kafka 3.3 to 4.4, as it lies in `__cluster_metadata-0`: reads it into an
//! [`Image`](ottla_metadata::Image), and writes an image as a snapshot that Kafka reads. Pure.
//!
//! - `replay`: [`read`], from the newest snapshot through the log. Begin here
//! - `files`: the names of the files, and their batches, piece by piece
//! - `messages`: Kafka's definitions; `record`: their kinds and their frame; `json`: their text
//! - `quorum`: positions, voters, and the control records that name them
//! - `state`: what Kafka's records add up to, with its transactions
//! - `import`: that state as an image, and what cannot come along
//! - `export`: an image as Kafka's records; `snapshot`: [`write_snapshot`], these as a file
//! - `levels`: Kafka's levels of `metadata.version`; `left_behind`: sentences on what is dropped
//! - `error`: why metadata is refused

mod error;
mod export;
mod files;
mod import;
mod json;
mod left_behind;
mod levels;
mod messages;
mod quorum;
mod record;
mod replay;
mod snapshot;
mod state;
#[cfg(test)]
mod tests;

pub use error::KraftError;
pub use export::{acl_above, lossless_level};
pub use files::{METADATA_FOLDER, snapshot_position};
pub use levels::{DEFAULT_LEVEL, level_name, level_of, share_level, streams_level};
pub use quorum::{Position, Voter, VoterEndpoint, control_text};
pub use record::record_text;
pub use replay::{KafkaMetadata, read, read_position};
pub use snapshot::{Snapshot, SnapshotOptions, write_snapshot};
