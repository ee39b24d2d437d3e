//! Groups and their committed offsets. Each partition of `__consumer_offsets` has one machine, which
//! does no I/O.
//!
//! - [`command`]: requests and responses; `request`: their senders
//! - [`record`], [`stored`], [`stored_streams`]: the records in Kafka's format;
//!   `encoding`: their bytes, and the machine's interface to its shard
//! - `state`: [`GroupMachine`], all groups and offsets; `machine`: its decisions, one module for each
//!   command; `draft`: a decision that is being made
//! - `classic`: groups whose members assign the partitions among themselves
//! - `consumer`: groups whose partitions the broker assigns (KIP-848); `assignor`: its assignors
//! - [`share`]: groups whose members share partitions (KIP-932); `fnv`: the hash of a group's topics
//! - `streams`: groups of Kafka Streams, whose tasks the broker assigns (KIP-1071); `refusal`: the
//!   errors that they share with consumer groups
//! - `foreign`: the partition metadata that Kafka 4.0 left in the log
//! - `offsets`: committed offsets and their expiry; `commit_check`: what a member may commit
//! - `admin`: listing, describing and deleting groups; `snapshot`: groups that are described outside
//!   their shard; `estimate`: the sizes of responses about groups
//! - [`rebalance`]: the record of a rebalance in a group's history
//! - `config`: [`GroupConfig`], the broker's settings for groups; [`ids`]: the ids of groups and members

mod admin;
mod assignor;
mod classic;
pub mod command;
mod commit_check;
mod config;
mod consumer;
mod draft;
mod encoding;
mod estimate;
mod fnv;
mod foreign;
pub mod ids;
mod machine;
mod offsets;
pub mod rebalance;
pub mod record;
mod refusal;
mod request;
pub mod share;
mod snapshot;
mod state;
pub mod stored;
pub mod stored_streams;
mod streams;
#[cfg(test)]
mod tests;

pub use config::{GroupConfig, MemberTimes, MigrationPolicy};
pub use encoding::decode as decode_record;
pub use offsets::lag;
pub use snapshot::GroupsSnapshot;
pub use state::{GroupMachine, Note};
