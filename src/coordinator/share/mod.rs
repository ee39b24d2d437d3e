//! The durable state of share partitions (KIP-932). Each partition of `__share_group_state` has one
//! machine, which does no I/O.
//!
//! The group's coordinator initializes a share partition, in a state epoch. The partition's leader
//! reads it, which fences earlier leaders, and then writes what changes. In the log, a share
//! partition is its last snapshot and the updates after that. The topic is not compacted: its start
//! is moved up to the oldest snapshot that is still needed.
//!
//! - `state`: the state of one share partition; [`ShareStateMachine`], all of them
//! - `batches`: the states of a share partition's records, and how writes are combined
//! - [`command`]: requests, responses and effects; `machine`: each command goes to its module
//! - `operations`: initialize, read, write, delete, summarize
//! - `upkeep`: snapshots of cold share partitions, the start of the log, deleted topics
//! - [`record`], `encoding`: the records in Kafka's format
//! - `config`: [`ShareStateConfig`], the broker's settings for all this

mod batches;
pub mod command;
mod config;
mod encoding;
mod machine;
mod operations;
pub mod record;
mod state;
#[cfg(test)]
pub(crate) mod tests;
mod upkeep;

pub use batches::MAX_STATE_BATCHES;
pub use config::ShareStateConfig;
pub use encoding::decode as decode_record;
pub use state::ShareStateMachine;
