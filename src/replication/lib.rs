//! The replicas of this node: leaders and followers, and what is committed.
//!
//! - [`epochs`]: checks of leader epochs and divergence, shared by both sides (pure)
//! - [`leader`]: a partition's leader: follower progress, ISR, high watermark, acks (pure)
//! - [`follower`]: a partition's follower: fetches and truncation (pure)
//! - `model`: a model check of these three (tests)
//! - `partition`: one replica: its log, its role and its waiters
//! - `replicas`: all replicas of the node, by name
//!
//! What `Replicas` does:
//! - `tasks`: starts, supervises and stops the background tasks
//! - `metadata_changes`: applies new metadata; `hosting`: finds, creates and deletes the logs for it
//! - `fetch`: reads many partitions with a long poll, and waits for acknowledgements
//! - `batch_headers`: reads the headers of batches; `single_records`: reads records out of their batches
//! - `list_offsets`: finds offsets, on this node's disks and in remote storage
//! - `broker_polls`: asks the other brokers whether this one still leads, and answers them
//! - `taking_over`: lets clients wait a moment for a leader that has not taken over yet
//! - `deletions`: deletes the oldest records of many partitions, on all their replicas
//! - `without_room`: lets replicas with a full disk still follow their leaders' log starts
//! - `log_starts`: lists another broker's log starts, for those two
//! - `damage`: has damaged segments mended
//! - `moves`: moves replicas to another data directory
//! - `directories`: describes the data directories for tools
//!
//! Parts, which do not know `Replicas`:
//! - `fetcher`: the tasks that fetch from other nodes
//! - `repair`: mends damaged segments from other replicas
//! - `restores`: followers that wait to begin behind remote storage
//! - `isr_changes`: sends proposals to the controller
//! - `confirmations`: what the other brokers have last said about this one
//! - `unsynced`: raises high watermarks after the leaders' own syncs
//! - `gathered`: the response to one fetch, within its limits
//! - `idle`: the partitions of a session at which a fetch need not look
//! - `waiters`: wakes the requests that wait for a partition
//! - `misplaced`, `chosen`, `move_targets`: replicas whose data directory the controller does not
//!   know yet, was chosen before they came, or is changing
//! - `suspects`: leaders that are probably dead, until the controller has decided
//! - `throttle`: keeps the copying of certain replicas within a rate
//! - `context`: what all partitions of the node share
//! - `options`: the node's settings, and the traits that the replicas need from outside
//!
//! The pure parts are the only places that move the high watermark or the ISR.

mod batch_headers;
mod broker_polls;
mod chosen;
mod confirmations;
mod context;
mod damage;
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
mod list_offsets;
mod log_starts;
mod metadata_changes;
mod misplaced;
mod move_targets;
mod moves;
mod options;
mod partition;
mod repair;
mod replicas;
mod restores;
mod single_records;
mod suspects;
mod taking_over;
mod tasks;
mod throttle;
mod unsynced;
mod waiters;
mod without_room;

#[cfg(test)]
mod model;
#[cfg(test)]
mod tests;

pub use deletions::Deletion;
pub use directories::{DirectoryDescription, LogDescription};
pub use gathered::FetchSpec;
pub use idle::IdleWatch;
pub use options::{AlterIsr, IsrChange, PlacedReplica, ReplicaHost, ReplicaOptions, Session};
pub use ottla_log::SourceRecords;
pub use partition::{
    Comparison, Comparisons, CurrentLeader, FetchPartition, FetchedPartition, FollowedLog,
    FollowerDescription, Isolation, ListOffset, ListOffsetCaller, ListedOffset, MirrorError,
    MirrorPosition, Movements, Partition, PartitionDescription, ProduceError, Produced, Sealing,
};
pub use repair::{MendOutcome, SegmentMend};
pub use replicas::{Replicas, ReplicasParts};
pub use restores::Restore;
pub use single_records::Reading;
pub use taking_over::Service;
pub use throttle::{Pace, Side};
pub use waiters::waking_together;
