//! The replicas of this node: leaders and followers, and what is committed.
//!
//! - [`epochs`]: checks of leader epochs and divergence, shared by both sides (pure)
//! - [`leader`]: a partition's leader: follower progress, ISR, high watermark, acks (pure)
//! - [`follower`]: a partition's follower: fetches and truncation (pure)
//! - `partition`: one replica: its log, its role and its waiters
//! - `replicas`: all replicas of the node, as the metadata assigns them
//! - `fetch`: reads many partitions with a long poll, and waits for acknowledgements
//! - `gathered`: the response to one fetch, within its limits
//! - `idle`: the partitions of a session at which a fetch need not look
//! - `taking_over`: lets clients wait a moment for a leader that has not taken over yet
//! - `deletions`: deletes the oldest records of many partitions, on all their replicas
//! - `fetcher`: the tasks that fetch from other nodes
//! - `without_room`: lets replicas with a full disk still follow their leaders' log starts
//! - `repair`: mends damaged segments from other replicas
//! - `isr_changes`: sends proposals to the controller
//! - `waiters`: wakes the requests that wait for a partition
//! - `hosting`, `places`, `chosen`: the data directory of each replica
//! - `moves`: moves replicas to another data directory
//! - `directories`: describes the data directories for tools
//! - `settings` TEMPORARY
//! - `suspects`: leaders that are probably dead, until the controller has decided
//! - `throttle`: keeps the copying of certain replicas within a rate
//! - `options`: the node's settings, and the traits that the replicas need from outside
//!
//! The pure parts are the only places that move the high watermark or the ISR.

mod chosen;
mod deletions;
mod directories;
pub mod epochs;
mod fetch;
mod fetcher;
pub mod follower;
mod gathered;
mod hosting;
mod idle;
mod isr_changes;
pub mod leader;
mod moves;
mod options;
mod partition;
mod places;
mod repair;
mod replicas;
mod settings;
mod suspects;
mod taking_over;
mod throttle;
mod waiters;
mod without_room;

#[cfg(test)]
mod model;
#[cfg(test)]
pub(crate) mod tests;

pub use deletions::Deletion;
pub use directories::{DirectoryDescription, LogDescription};
pub use gathered::FetchSpec;
pub use idle::IdleWatch;
pub use options::{AlterIsr, IsrChange, PlacedReplica, ReplicaHost, ReplicaOptions};
pub use partition::{
    Asker, CurrentLeader, FetchPartition, FetchedPartition, FollowerDescription, Isolation,
    ListOffset, ListedOffset, Movements, Partition, PartitionDescription, ProduceError, Produced,
};
pub use repair::{MendOutcome, SegmentMend};
pub use replicas::{Replicas, ReplicasParts};
pub use settings::TopicSettings;
pub use taking_over::Service;
pub use throttle::{Side, Throttled};
