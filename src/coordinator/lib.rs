//! Coordinators. A broker keeps their state in memory for clients, and in the partitions of an
//! internal topic for the next leader.
//!
//! - [`shard`]: one partition of such a topic, with its machine
//! - [`shards`]: all partitions of one topic that this broker leads
//! - [`takeovers`]: the shards that are not ready yet, for the requests that wait for them
//! - [`group`]: groups and committed offsets (no I/O); [`group_coordinator`]: the interface for handlers
//! - [`transaction`]: transactions (no I/O); [`transaction_coordinator`]: the interface for handlers
//! - [`share`]: the durable state of share partitions (no I/O); [`share_coordinator`]: the interface to it
//! - `share_pages`: reads the pages of sleepers from its logs
//! - [`remote`]: which objects are in remote storage (no I/O); [`remote_coordinator`]: the interface to it
//! - [`history`]: the stored form of rebalances (no I/O)
//! - `names`: the macro behind the types of ids that clients choose

pub mod group;
pub mod group_coordinator;
pub mod history;
mod names;
pub mod remote;
pub mod remote_coordinator;
pub mod shard;
pub mod shards;
pub mod share;
pub mod share_coordinator;
mod share_pages;
pub mod takeovers;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
pub mod transaction;
pub mod transaction_coordinator;

pub use shards::partition_of;
