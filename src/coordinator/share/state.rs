//! The state of one share partition, and of all in one partition of `__share_group_state`.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::coordinator::shard::RequestId;
use crate::coordinator::share::batches::Batches;
use crate::coordinator::share::command::{Prune, ShareStateSummary, StateResult};
use crate::coordinator::share::config::ShareStateConfig;
use crate::coordinator::share::record::{ShareSnapshot, ShareStateRecord, ShareUpdate};
use crate::metadata::Image;
use crate::types::machine::Decision;
use crate::types::share::{SharePartitionKey, StateEpoch};
use crate::types::{LeaderEpoch, Monotonic, Offset, PartitionId, TimestampMs};

pub(super) type ShareDecision = Decision<ShareStateRecord, Note, (RequestId, StateResult), Prune>;

/// One share partition: its last snapshot with the updates since.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct ShareState {
    pub state_epoch: StateEpoch,
    pub leader_epoch: LeaderEpoch,
    pub start_offset: Option<Offset>,
    pub delivery_complete_count: i32,
    pub batches: Batches,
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
    }

    /// Returns the next snapshot, which says what this state says.
    pub fn snapshot(&self, created_at: TimestampMs, written_at: TimestampMs) -> ShareSnapshot {
        let content = ShareUpdate {
            snapshot_epoch: self.snapshot_epoch.wrapping_add(1),
            leader_epoch: self.leader_epoch,
            start_offset: self.start_offset,
            delivery_complete_count: self.delivery_complete_count,
            batches: self.batches.to_vec(),
        };
        ShareSnapshot { state_epoch: self.state_epoch, created_at, written_at, content }
    }

    pub fn summary(&self) -> ShareStateSummary {
        ShareStateSummary {
            state_epoch: self.state_epoch,
            leader_epoch: self.leader_epoch,
            start_offset: self.start_offset,
            delivery_complete_count: Some(self.delivery_complete_count).filter(|it| *it >= 0),
        }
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
    pub(super) snapshots: BTreeMap<Offset, SharePartitionKey>,
    /// The offset of the next record.
    pub(super) log_end: Offset,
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
            log_end: Offset::ZERO,
            cold_before: Offset::ZERO,
            image: Arc::default(),
            removal_due: None,
            cold_snapshots_due: None,
            prune_due: None,
        }
    }

    /// All share partitions, in the order of their keys.
    pub fn summaries(&self) -> impl Iterator<Item = (&SharePartitionKey, ShareStateSummary)> {
        self.states.iter().map(|(key, state)| (key, state.summary()))
    }

    /// The offset of the first record that a replay needs.
    pub(super) fn first_needed(&self) -> Offset {
        self.snapshots.keys().next().copied().unwrap_or(self.log_end)
    }

    /// True if the metadata has the key's partition.
    pub(super) fn has_partition(&self, key: &SharePartitionKey) -> bool {
        let topic = self.image.topic_by_id(key.topic_id);
        topic.is_some_and(|topic| topic.partition(key.partition).is_some())
    }

    /// Applies the record at the end of the log.
    pub(super) fn apply_record(&mut self, record: &ShareStateRecord) {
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
                self.insert(key, state, &snapshot.content);
            }
            ShareStateRecord::Update(key, update) => match self.states.get_mut(key) {
                Some(state) => {
                    state.apply(update);
                    state.updates = state.updates.saturating_add(1);
                }
                // Its snapshot was pruned, so a later one or a tombstone follows.
                None => self.insert(key, ShareState::default(), update),
            },
            ShareStateRecord::Tombstone(key) => _ = self.remove(key),
        }
        self.log_end = self.log_end.plus(1);
    }

    fn insert(&mut self, key: &SharePartitionKey, mut state: ShareState, content: &ShareUpdate) {
        state.apply(content);
        (state.snapshot_epoch, state.snapshot_offset) = (content.snapshot_epoch, self.log_end);
        self.snapshots.insert(self.log_end, key.clone());
        self.states.insert(key.clone(), state);
    }

    fn remove(&mut self, key: &SharePartitionKey) -> Option<ShareState> {
        let state = self.states.remove(key)?;
        self.snapshots.remove(&state.snapshot_offset);
        Some(state)
    }
}
