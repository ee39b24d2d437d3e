//! The records of `__share_group_state`.

use bytes::Bytes;

use ottla_types::share::{SharePartitionKey, StateBatch, StateEpoch};
use ottla_types::sleepers::{PageHeader, PageId, Sleeper, SleeperLosses, WriteSequence};
use ottla_types::{LeaderEpoch, Offset, TimestampMs};

/// The most loose sleepers of one share partition. Its snapshot has them all.
pub const MAX_LOOSE_SLEEPERS: usize = 200_000;
/// The most pages of one share partition. The response to a read has all their headers.
pub const MAX_PAGES: usize = 1_000_000;
/// The most pages that one write adds. They are one batch, and a page is read with its batch.
pub const MAX_ADDED_PAGES: usize = 256;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ShareStateRecord {
    /// Replaces all earlier records of the share partition, but for the pages of its state epoch.
    Snapshot(SharePartitionKey, ShareSnapshot),
    /// Is combined with the earlier ones.
    Update(SharePartitionKey, ShareUpdate),
    /// The share partition is deleted, with its pages.
    Tombstone(SharePartitionKey),
    /// A page of sleepers is added, or written again to let the log's start move.
    Page(SharePartitionKey, StoredPage),
    PageTombstone(SharePartitionKey, PageId),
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
    /// None leaves them as they are.
    pub sleepers: Option<Box<LooseChange>>,
}

/// A change of the loose sleepers. Removals come first.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LooseChange {
    pub sequence: WriteSequence,
    pub removed: Vec<Offset>,
    pub put: Vec<Sleeper>,
    /// As they are now.
    pub losses: SleeperLosses,
}

/// A page whose sleepers are not decoded. Neither a replay nor a relocation looks at them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredPage {
    pub state_epoch: StateEpoch,
    pub header: PageHeader,
    /// The whole page, with its header.
    pub bytes: Bytes,
}
