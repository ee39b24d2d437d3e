//! The durable state of share partitions (KIP-932). Each partition of `__share_group_state` has one
//! machine, which does no I/O.
//!
//! The group's coordinator initializes a share partition, in a state epoch. The partition's leader
//! reads it, which fences earlier leaders, and then writes what changes. In the log, a share
//! partition is its last snapshot and the updates after that. The topic is not compacted: its start
//! is moved up to the oldest snapshot or page that is still needed.
//!
//! Loose sleepers are part of snapshots and updates. A page of sleepers is a record of its own, which
//! stays in the log: the machine knows where, and its shell reads it. The leader decides what is in it.
//!
//! - `state`: the state of one share partition; [`ShareStateMachine`], all of them
//! - `batches`: the states of a share partition's records, and how writes are combined
//! - `loose`, `pages`: the sleepers in memory, and those in the log; `sleeper_write`: how they change
//! - [`command`]: requests, responses and effects; `machine`: each command goes to its module
//! - `operations`: initialize, read, write, delete, summarize
//! - `upkeep`: snapshots of cold share partitions, old pages, the start of the log, deleted topics
//! - [`record`], `encoding`: the records in Kafka's format; [`sleeper_codec`]: the sleepers in them
//! - `config`: [`ShareStateConfig`], the broker's settings for all this

mod batches;
pub mod command;
mod config;
mod encoding;
mod loose;
mod machine;
mod operations;
mod pages;
pub mod record;
pub mod sleeper_codec;
mod sleeper_write;
mod state;
#[cfg(test)]
mod tests;
mod upkeep;

pub use batches::MAX_STATE_BATCHES;
pub use config::ShareStateConfig;
pub use encoding::{PAGE as PAGE_RECORD_KIND, decode as decode_record};
pub use state::ShareStateMachine;
