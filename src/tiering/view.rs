//! A led partition's objects for those who only look: readers, followers and tools. It also keeps the
//! sentences that say what goes wrong.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use parking_lot::{Mutex, RwLock};

use super::inventory::Inventory;
pub use super::inventory::Readable;
use ottla_log::AbortedTransaction;
use ottla_types::{LeaderEpoch, NodeId, Offset, TimestampMs, TopicIdPartition, TopicPartition};

/// The subject of a notice. A newer notice takes the place of one with the same subject.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Work {
    Copy,
    Delete,
    Read,
    /// The comparison of the objects with the log.
    Inventory,
    /// The moves of the log start.
    Retention,
    /// The look for objects before local segments are deleted.
    LocalRetention,
    /// The calls to the coordinator.
    Metadata,
    /// A follower's look for the objects in its own store.
    Follower(NodeId),
}

/// What lies in the bucket, and what waits.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RemoteSummary {
    /// The objects that are read, and their size.
    pub objects: u64,
    pub bytes: u64,
    /// The first offset that is not copied yet.
    pub tiered_end: Option<Offset>,
    pub deleting_objects: u64,
    pub deleting_bytes: u64,
    /// Finished objects that are not read: mostly those of a leader whose log an unclean election has dropped.
    pub diverged_objects: u64,
    /// The sealed segments that are not copied yet, and their size.
    pub pending_segments: u64,
    pub pending_bytes: u64,
    pub notices: Vec<String>,
}

/// One led partition in one leader epoch.
#[derive(Debug)]
pub struct RemoteView {
    name: TopicPartition,
    partition: TopicIdPartition,
    leader_epoch: LeaderEpoch,
    /// Only the leader's task changes it.
    pub(super) inventory: RwLock<Inventory>,
    /// As of the task's last step: counting is too slow for each look.
    summary: Mutex<RemoteSummary>,
    notices: Mutex<BTreeMap<Work, String>>,
    /// The transactions that a restore has aborted.
    pub(super) restore_aborts: Vec<AbortedTransaction>,
}

impl RemoteView {
    pub fn new(
        name: TopicPartition,
        partition: TopicIdPartition,
        leader_epoch: LeaderEpoch,
        inventory: Inventory,
    ) -> Self {
        let (summary, notices, restore_aborts) = Default::default();
        let inventory = RwLock::new(inventory);
        Self { name, partition, leader_epoch, inventory, summary, notices, restore_aborts }
    }

    /// Adds the transactions that a restore has aborted to those of a chunk. If the object has one of them too, its
    /// marker's offset is of the lost log.
    pub(super) fn aborted(&self, of_chunk: Arc<[AbortedTransaction]>) -> Arc<[AbortedTransaction]> {
        if self.restore_aborts.is_empty() {
            return of_chunk;
        }
        let is_other = |one: &&AbortedTransaction| {
            !self.restore_aborts.iter().any(|it| {
                it.producer_id == one.producer_id
                    && it.first_offset <= one.last_offset
                    && one.first_offset < it.last_offset
            })
        };
        of_chunk.iter().filter(is_other).chain(&self.restore_aborts).copied().collect()
    }

    pub fn partition(&self) -> TopicIdPartition {
        self.partition
    }

    pub fn name(&self) -> &TopicPartition {
        &self.name
    }

    pub fn leader_epoch(&self) -> LeaderEpoch {
        self.leader_epoch
    }

    /// The segment that has this offset of the log.
    pub fn segment_at(&self, offset: Offset) -> Option<Readable> {
        self.inventory.read().at(offset).cloned()
    }

    /// At most `most` segments with records from `offset` on.
    pub fn segments_from(&self, offset: Offset, most: usize) -> Vec<Readable> {
        self.inventory.read().starting_at(offset).take(most).cloned().collect()
    }

    /// The segments with records in `offsets`.
    pub fn segments_within(&self, offsets: Range<Offset>) -> Vec<Readable> {
        let inventory = self.inventory.read();
        let later = inventory.starting_at(offsets.start);
        later.take_while(|it| it.segment.start_offset < offsets.end).cloned().collect()
    }

    /// The first segment with records from `from` on that may have one as new as `timestamp`.
    pub fn first_since(&self, timestamp: TimestampMs, from: Offset) -> Option<Readable> {
        self.inventory
            .read()
            .starting_at(from)
            .find(|it| it.segment.max_timestamp >= timestamp)
            .cloned()
    }

    /// The first of the segments with the largest timestamp, among those with records in `offsets`.
    pub fn newest(&self, offsets: Range<Offset>) -> Option<Readable> {
        let inventory = self.inventory.read();
        let within = inventory
            .starting_at(offsets.start)
            .take_while(|it| it.segment.start_offset < offsets.end);
        within.min_by_key(|it| std::cmp::Reverse(it.segment.max_timestamp)).cloned()
    }

    pub fn summary(&self) -> RemoteSummary {
        let notices = self.notices.lock().values().cloned().collect();
        RemoteSummary { notices, ..self.summary.lock().clone() }
    }

    /// Counts the objects again. `pending` are the number and the size of the segments behind `tiered_end`.
    pub(super) fn summarize(&self, tiered_end: Option<Offset>, pending: (u64, u64)) {
        let inventory = self.inventory.read();
        let readable = || inventory.starting_at(Offset::ZERO);
        *self.summary.lock() = RemoteSummary {
            objects: readable().count() as u64,
            bytes: readable().map(|it| it.segment.size_bytes()).sum(),
            tiered_end,
            deleting_objects: inventory.doomed().len() as u64,
            deleting_bytes: inventory.doomed().iter().map(|it| it.size_bytes()).sum(),
            diverged_objects: inventory.unused().len() as u64,
            pending_segments: pending.0,
            pending_bytes: pending.1,
            notices: Vec::new(),
        };
    }

    /// Drops the notices of brokers that are no replicas any more, and so will never take them back.
    pub(super) fn retain_followers(&self, replicas: &[NodeId]) {
        let is_gone =
            |work: &Work| matches!(work, Work::Follower(node) if !replicas.contains(node));
        self.notices.lock().retain(|work, _| !is_gone(work));
    }

    /// Shows a sentence to people, or takes it back. A sentence is logged once, not at each attempt.
    pub fn report(&self, work: Work, sentence: Option<String>) {
        let mut notices = self.notices.lock();
        match sentence {
            Some(sentence) if notices.get(&work) == Some(&sentence) => {}
            Some(sentence) => {
                tracing::warn!(partition = %self.name, "{sentence}");
                notices.insert(work, sentence);
            }
            None => {
                if notices.remove(&work).is_some() {
                    tracing::info!(partition = %self.name, ?work, "remote storage works again");
                }
            }
        }
    }
}
