//! The records of `__share_group_state`.

use crate::types::share::{SharePartitionKey, StateBatch, StateEpoch};
use crate::types::{LeaderEpoch, Offset, TimestampMs};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ShareStateRecord {
    /// Replaces all earlier records of the share partition.
    Snapshot(SharePartitionKey, ShareSnapshot),
    /// Is combined with the earlier ones.
    Update(SharePartitionKey, ShareUpdate),
    /// The share partition is deleted.
    Tombstone(SharePartitionKey),
}

/// The whole state of a share partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShareSnapshot {
    pub state_epoch: StateEpoch,
    pub created_at: TimestampMs,
    /// Later than `created_at` if it was written again, only to let the log's start move.
    pub written_at: TimestampMs,
    /// The state, as an update of nothing.
    pub content: ShareUpdate,
}

/// A change of a share partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShareUpdate {
    /// Counts the snapshots of the share partition. Nothing depends on it.
    pub snapshot_epoch: i32,
    pub leader_epoch: LeaderEpoch,
    /// None leaves it as it is.
    pub start_offset: Option<Offset>,
    /// -1 if it is not known.
    pub delivery_complete_count: i32,
    pub batches: Vec<StateBatch>,
}
