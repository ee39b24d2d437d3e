//! The claims and the segments in one partition of `__remote_log_metadata`.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound;
use std::sync::Arc;

use crate::remote::command::{MAX_SEGMENTS, Page};
use crate::remote::record::{Claim, RemoteRecord};
use ottla_metadata::Image;
use ottla_types::remote::{RemoteSegment, RemoteSegmentId};
use ottla_types::{TopicId, TopicIdPartition, TopicName};

/// The number of deleted segments that a machine remembers, for requests that come late.
const REMEMBERED: usize = 1024;

/// What is known of one partition. It is never empty.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct PartitionState {
    /// None only during a replay: after a compaction, segments may come before their claim.
    pub claim: Option<Claim>,
    /// Boxed, because the nodes of a map are a third empty.
    pub segments: BTreeMap<RemoteSegmentId, Box<RemoteSegment>>,
}

impl PartitionState {
    pub fn page(&self, after: Option<RemoteSegmentId>) -> Page {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        let mut rest = self.segments.range((from, Bound::Unbounded));
        let segments = rest.by_ref().take(MAX_SEGMENTS).map(|(_, it)| RemoteSegment::clone(it));
        Page {
            deleted_below: self.claim.as_ref().map(|it| it.deleted_below).unwrap_or_default(),
            segments: segments.collect(),
            has_more: rest.next().is_some(),
        }
    }
}

/// A fact that a failover loses.
#[derive(Debug)]
pub enum Note {
    Image(Arc<Image>),
    /// A leader is done with this segment, so a request to begin its copy is an old one.
    Deleted(RemoteSegmentId),
}

/// The tiered partitions of one partition of `__remote_log_metadata`.
#[derive(Debug, Default)]
pub struct RemoteMachine {
    pub(super) partitions: BTreeMap<TopicIdPartition, PartitionState>,
    pub(super) image: Arc<Image>,
    pub(super) recently_deleted: VecDeque<RemoteSegmentId>,
}

impl RemoteMachine {
    /// The partitions of deleted topics that are not cleaned up yet.
    pub fn deleted_partitions(&self) -> impl Iterator<Item = TopicIdPartition> {
        self.partitions.keys().copied().filter(|partition| self.is_deleted(*partition))
    }

    /// The topic of each partition that the metadata should know by now, but has neither kept nor deleted.
    pub fn lost_topics(&self) -> impl Iterator<Item = (TopicId, TopicName)> {
        self.partitions.iter().filter_map(|(partition, state)| {
            let (id, claim) = (partition.topic_id, state.claim.as_ref()?);
            let is_lost = claim.metadata_offset <= self.image.offset()
                && self.image.topic_name(id).is_none()
                && !self.image.has_deleted(id);
            is_lost.then(|| (id, claim.name.clone()))
        })
    }

    pub(super) fn claim(&self, partition: TopicIdPartition) -> Option<&Claim> {
        self.partitions.get(&partition)?.claim.as_ref()
    }

    pub(super) fn is_deleted(&self, partition: TopicIdPartition) -> bool {
        self.image.has_deleted(partition.topic_id)
    }

    pub(super) fn apply_record(&mut self, record: &RemoteRecord) {
        let (RemoteRecord::Claim(partition, _)
        | RemoteRecord::Segment { partition, .. }
        | RemoteRecord::Removed(partition, _)) = record;
        let state = self.partitions.entry(*partition).or_default();
        match record {
            RemoteRecord::Claim(_, claim) => state.claim.clone_from(claim),
            RemoteRecord::Segment { segment, .. } => {
                state.segments.insert(segment.id, Box::new(segment.clone()));
            }
            RemoteRecord::Removed(_, id) => _ = state.segments.remove(id),
        }
        if state.claim.is_none() && state.segments.is_empty() {
            self.partitions.remove(partition);
        }
    }

    pub(super) fn apply_note(&mut self, note: Note) {
        match note {
            Note::Image(image) => self.image = image,
            Note::Deleted(id) => {
                if self.recently_deleted.len() == REMEMBERED {
                    self.recently_deleted.pop_front();
                }
                self.recently_deleted.push_back(id);
            }
        }
    }
}
