//! What a cluster has taken from the objects of a lost one (rule `restore`).

use std::sync::Arc;

use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use ottla_types::{
    LeaderEpoch, Offset, ProducerEpoch, ProducerId, TimestampMs, TopicId, TopicIdPartition,
};

/// `Image::restored`. It is empty in a cluster that was not restored.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Restored {
    pub state: Option<RestoreState>,
    /// An entry outlives its topic, whose objects are deleted later.
    pub partitions: OrdMap<TopicIdPartition, Arc<RestoredPartition>>,
}

/// The lost cluster, and how far the restore is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RestoreState {
    pub source: RestoreSource,
    pub phase: RestorePhase,
    /// The id of the cluster that has reached the phase. A copy of it has another, and does not inherit a handover.
    pub reached_by: String,
}

/// A cluster that has written manifests.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RestoreSource {
    pub cluster_id: String,
    /// The id of its `__remote_log_metadata`. A cluster that is formed anew under the same id has another.
    pub incarnation: TopicId,
}

/// The phases follow each other in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum RestorePhase {
    /// Topics, schemas or offsets may be missing.
    Begun,
    /// The lost cluster's objects are read, and never deleted.
    Finished,
    /// They are deleted as this cluster's own.
    HandedOver,
}

/// The log with which every replica of a restored partition begins.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoredPartition {
    pub log_start: Offset,
    /// The end of the records in objects. The markers of the open transactions follow.
    pub end: Offset,
    /// The leader epochs of those records, oldest first.
    pub epochs: Vec<(LeaderEpoch, Offset)>,
    /// The clusters whose folders have the objects, oldest first. More than one if the lost cluster was restored too.
    pub origins: Vec<Origin>,
    /// The transactions that this restore or an earlier one has aborted, by their markers. No object knows that.
    pub aborted: Vec<RestoreAbort>,
    /// The timestamp of the markers.
    pub restored_at: TimestampMs,
}

/// A cluster's folder in the store.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    pub cluster_id: String,
    /// Its leaders had lower epochs, and those of the next cluster have higher ones. The markers have this one.
    pub until_epoch: LeaderEpoch,
}

/// A transaction whose marker was not uploaded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoreAbort {
    pub producer_id: ProducerId,
    pub producer_epoch: ProducerEpoch,
    pub first_offset: Offset,
    pub marker_offset: Offset,
}

/// One change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RestoreRecord {
    State(RestoreState),
    /// This comes before the partition's creation, so that no replica begins at offset 0.
    Partition(TopicIdPartition, Arc<RestoredPartition>),
}

impl Restored {
    pub fn phase(&self) -> Option<RestorePhase> {
        self.state.as_ref().map(|it| it.phase)
    }

    /// True if the cluster with this id may delete the lost one's objects.
    pub fn is_handed_over_to(&self, cluster_id: Option<&str>) -> bool {
        self.state.as_ref().is_some_and(|it| {
            it.phase == RestorePhase::HandedOver && Some(&*it.reached_by) == cluster_id
        })
    }

    pub(super) fn apply(&mut self, record: &RestoreRecord) {
        match record {
            RestoreRecord::State(state) => self.state = Some(state.clone()),
            RestoreRecord::Partition(id, start) => {
                _ = self.partitions.insert(*id, Arc::clone(start))
            }
        }
    }

    /// The records that make this state.
    pub fn to_records(&self) -> impl Iterator<Item = RestoreRecord> + '_ {
        let partitions = self.partitions.iter();
        let partitions = partitions.map(|(id, it)| RestoreRecord::Partition(*id, Arc::clone(it)));
        self.state.clone().map(RestoreRecord::State).into_iter().chain(partitions)
    }
}

impl RestoredPartition {
    /// The cluster that has uploaded in this leader epoch; none if that is this one.
    pub fn origin_of(&self, epoch: LeaderEpoch) -> Option<&Origin> {
        self.origins.iter().find(|it| epoch < it.until_epoch)
    }

    pub fn marker_epoch(&self) -> LeaderEpoch {
        self.origins.last().map_or(LeaderEpoch(0), |it| it.until_epoch)
    }

    /// The transactions that were open at the end.
    pub fn open(&self) -> &[RestoreAbort] {
        &self.aborted[self.aborted.partition_point(|it| it.marker_offset < self.end)..]
    }

    /// The offset of the first record that producers write in this cluster.
    pub fn first_own_offset(&self) -> Offset {
        self.open().last().map_or(self.end, |it| it.marker_offset.plus(1))
    }
}
