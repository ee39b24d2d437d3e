//! The state of one share partition, and of all in one partition of `__share_group_state`.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::shard::RequestId;
use crate::share::batches::Batches;
use crate::share::command::{Effect, PageOffsets, ShareStateSummary, StateResult};
use crate::share::config::ShareStateConfig;
use crate::share::encoding::size_bytes;
use crate::share::loose::Loose;
use crate::share::pages::{Extent, Pages};
use crate::share::record::{ShareSnapshot, ShareStateRecord, ShareUpdate};
use ottla_metadata::Image;
use ottla_types::machine::Decision;
use ottla_types::share::{SharePartitionKey, StateEpoch};
use ottla_types::{LeaderEpoch, Monotonic, Offset, PartitionId, TimestampMs};

pub(super) type ShareDecision = Decision<ShareStateRecord, Note, (RequestId, StateResult), Effect>;

/// One share partition without its pages: its last snapshot with the updates since.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct ShareState {
    pub state_epoch: StateEpoch,
    pub leader_epoch: LeaderEpoch,
    pub start_offset: Option<Offset>,
    pub delivery_complete_count: i32,
    pub batches: Batches,
    pub loose: Loose,
    pub snapshot_epoch: i32,
    pub created_at: TimestampMs,
    /// The place of the snapshot in the log.
    pub snapshot_offset: Offset,
    /// The number of updates since.
    pub updates: u32,
}

impl ShareState {
    pub fn apply(&mut self, update: &ShareUpdate) {
        self.leader_epoch = self.leader_epoch.max(update.leader_epoch);
        self.start_offset = update.start_offset.or(self.start_offset);
        self.delivery_complete_count = update.delivery_complete_count;
        self.batches.update(self.start_offset, &update.batches);
        if let Some(change) = &update.sleepers {
            self.loose.apply(change);
        }
    }

    /// Returns the next snapshot, which says what this state says.
    pub fn snapshot(&self, created_at: TimestampMs, written_at: TimestampMs) -> ShareSnapshot {
        let content = ShareUpdate {
            snapshot_epoch: self.snapshot_epoch.wrapping_add(1),
            leader_epoch: self.leader_epoch,
            start_offset: self.start_offset,
            delivery_complete_count: self.delivery_complete_count,
            batches: self.batches.to_vec(),
            sleepers: self.loose.whole(),
        };
        ShareSnapshot { state_epoch: self.state_epoch, created_at, written_at, content }
    }
}

/// A soft fact.
#[derive(Debug)]
pub enum Note {
    Image(Arc<Image>),
    /// The time to look for the state of deleted topics.
    RemovalDue(Option<Monotonic>),
    /// A round of cold snapshots is over; the next is due then.
    ColdSnapshotsDue(Monotonic),
    PruneDue(Monotonic),
}

/// The share partitions of one partition of `__share_group_state`.
#[derive(Debug)]
pub struct ShareStateMachine {
    pub(super) config: ShareStateConfig,
    /// That partition, and the epoch in which this broker leads it.
    pub(super) leadership: (PartitionId, LeaderEpoch),
    pub(super) states: BTreeMap<SharePartitionKey, ShareState>,
    /// The last snapshot of each, by its place in the log.
    pub(super) snapshots: BTreeMap<Offset, (SharePartitionKey, Extent)>,
    pub(super) pages: Pages,
    /// The offset of the next record.
    pub(super) log_end: Offset,
    /// About the size of all records that were applied.
    applied_bytes: u64,
    /// A share partition is cold if its snapshot lies before this: where the last round has ended.
    pub(super) cold_before: Offset,
    pub(super) image: Arc<Image>,
    pub(super) removal_due: Option<Monotonic>,
    pub(super) cold_snapshots_due: Option<Monotonic>,
    pub(super) prune_due: Option<Monotonic>,
}

impl ShareStateMachine {
    pub fn new(config: ShareStateConfig, leadership: (PartitionId, LeaderEpoch)) -> Self {
        Self {
            config,
            leadership,
            states: BTreeMap::new(),
            snapshots: BTreeMap::new(),
            pages: Pages::default(),
            log_end: Offset::ZERO,
            applied_bytes: 0,
            cold_before: Offset::ZERO,
            image: Arc::default(),
            removal_due: None,
            cold_snapshots_due: None,
            prune_due: None,
        }
    }

    /// All share partitions, in the order of their keys.
    pub fn summaries(
        &self,
        now: TimestampMs,
    ) -> impl Iterator<Item = (&SharePartitionKey, ShareStateSummary)> {
        self.states.iter().map(move |(key, state)| (key, self.summary(key, state, now)))
    }

    pub(super) fn summary(
        &self,
        key: &SharePartitionKey,
        state: &ShareState,
        now: TimestampMs,
    ) -> ShareStateSummary {
        ShareStateSummary {
            state_epoch: state.state_epoch,
            leader_epoch: state.leader_epoch,
            start_offset: state.start_offset,
            delivery_complete_count: Some(state.delivery_complete_count).filter(|it| *it >= 0),
            sleepers: state.loose.summary(self.pages.headers(key), now),
        }
    }

    /// The oldest of the last snapshots, or else the end of the log.
    pub(super) fn first_snapshot(&self) -> Extent {
        self.snapshots.values().next().map_or(self.next_extent(0), |(_, extent)| *extent)
    }

    fn next_extent(&self, size_bytes: usize) -> Extent {
        Extent { offset: self.log_end, bytes_before: self.applied_bytes, size_bytes }
    }

    /// Names places in this machine's log.
    pub(super) fn page_offsets(&self, offsets: Vec<Offset>) -> PageOffsets {
        let (partition, leader_epoch) = self.leadership;
        PageOffsets { partition, leader_epoch, offsets }
    }

    /// The offset of the first record that a replay needs.
    pub(super) fn first_needed(&self) -> Offset {
        let first_page = self.pages.by_offset.keys().next().copied();
        self.first_snapshot().offset.min(first_page.unwrap_or(self.log_end))
    }

    /// True if the metadata has the key's partition.
    pub(super) fn has_partition(&self, key: &SharePartitionKey) -> bool {
        let topic = self.image.topic_by_id(key.topic_id);
        topic.is_some_and(|topic| topic.partition(key.partition).is_some())
    }

    /// Applies the record at the end of the log.
    pub(super) fn apply_record(&mut self, record: &ShareStateRecord) {
        let extent = self.next_extent(size_bytes(record));
        match record {
            ShareStateRecord::Snapshot(key, snapshot) => {
                // Kafka initializes with leader epoch 0, and goes on fencing with the one before.
                let leader_epoch = self.remove(key).map(|it| it.leader_epoch).unwrap_or_default();
                let state = ShareState {
                    state_epoch: snapshot.state_epoch,
                    leader_epoch,
                    created_at: snapshot.created_at,
                    ..ShareState::default()
                };
                self.insert(key, state, &snapshot.content, extent);
                self.pages.keep_only(key, Some(snapshot.state_epoch));
            }
            ShareStateRecord::Update(key, update) => match self.states.get_mut(key) {
                Some(state) => {
                    state.apply(update);
                    state.updates = state.updates.saturating_add(1);
                }
                // Its snapshot was pruned, so a later one or a tombstone follows.
                None => self.insert(key, ShareState::default(), update, extent),
            },
            ShareStateRecord::Tombstone(key) => {
                self.remove(key);
                self.pages.keep_only(key, None);
            }
            ShareStateRecord::Page(key, page) => self.pages.insert(key, page, extent),
            ShareStateRecord::PageTombstone(key, id) => self.pages.remove(key, *id),
        }
        self.applied_bytes += extent.size_bytes as u64;
        self.log_end = self.log_end.plus(1);
    }

    fn insert(
        &mut self,
        key: &SharePartitionKey,
        mut state: ShareState,
        content: &ShareUpdate,
        extent: Extent,
    ) {
        state.apply(content);
        (state.snapshot_epoch, state.snapshot_offset) = (content.snapshot_epoch, extent.offset);
        self.snapshots.insert(extent.offset, (key.clone(), extent));
        self.states.insert(key.clone(), state);
    }

    fn remove(&mut self, key: &SharePartitionKey) -> Option<ShareState> {
        let state = self.states.remove(key)?;
        self.snapshots.remove(&state.snapshot_offset);
        Some(state)
    }
}
