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
//!
//! # An offset commit
//!
//! The group's id, hashed as in Kafka, names a partition of `__consumer_offsets`. The leader of that partition
//! coordinates the group.
//!
//! 1. The handler of OffsetCommit looks up the topics, and hands a command to the `Coordinator` of
//!    `__consumer_offsets`, which finds the shard.
//! 2. Under the shard's lock the machine decides. It reads the group, and returns records (durable), notes (what a
//!    failover may forget: sessions, waiting joins) and replies. Nothing has changed yet.
//! 3. The records are appended as one batch, like a produce with acks=all. If that is refused, only this request fails.
//!    Otherwise the records and notes are applied at once.
//! 4. The replies wait until the records are committed, and pass three more gates: see "What a response waits for" in
//!    ARCHITECTURE.md.
//! 5. The next leader of the partition replays the records into a new machine, gives every member a full session, and
//!    goes on. Requests wait meanwhile, in phase one, which keeps their order (`handlers::takeover_wait`). Once the
//!    replay has lasted a second, they get COORDINATOR_LOAD_IN_PROGRESS at once (`coordinator::takeovers`).
//!
//! A rebalance that has ended is written to `__ottla_group_history`, once the decision that ended it is committed.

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
pub use streams::check_description_update;
