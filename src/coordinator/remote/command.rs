//! What the machine is asked, and what it responds.

use std::sync::Arc;

use crate::shard::RequestId;
use ottla_metadata::Image;
use ottla_types::remote::{RemoteChange, RemoteSegment, RemoteSegmentId};
use ottla_types::{ErrorCode, LeaderEpoch, Offset, TopicIdPartition};

/// The most changes in one operation, and the most segments on one page: each is one batch or one response.
pub const MAX_SEGMENTS: usize = 500;

/// The key whose hash chooses the partition of `__remote_log_metadata`.
pub fn shard_key(partition: TopicIdPartition) -> String {
    format!("{}:{}", partition.topic_id, partition.partition)
}

#[derive(Debug)]
pub enum Command {
    Request(RequestId, TopicIdPartition, Operation),
    MetadataChanged(Arc<Image>),
    /// The machine has no deadlines, so a tick or a load changes nothing.
    Nothing,
}

/// A request about one partition. Each may be repeated without harm.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Operation {
    /// Fences the older leader epochs, and reads the page of segments behind `after`.
    Claim { leader_epoch: LeaderEpoch, after: Option<RemoteSegmentId> },
    /// Makes all of the changes, in order, or none.
    Change(LeaderEpoch, Vec<RemoteChange>),
    /// Asks whether the partition is claimed, and not yet cleaned up.
    IsKnown,
    /// For a deleted topic: begins the deletion of the page of segments behind `after`, and reads it.
    StartCleanup { after: Option<RemoteSegmentId> },
    /// For a deleted topic: forgets these segments, and with the last one the partition.
    FinishCleanup(Vec<RemoteSegmentId>),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Response {
    Done,
    Page(Page),
    IsKnown(bool),
}

/// Some of a partition's segments, in the order of their ids.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Page {
    pub deleted_below: Offset,
    pub segments: Vec<RemoteSegment>,
    pub has_more: bool,
}

impl Page {
    /// The `after` of the next page; none if this is the last.
    pub fn next_after(&self) -> Option<RemoteSegmentId> {
        self.segments.last().filter(|_| self.has_more).map(|segment| segment.id)
    }
}

pub type RemoteResult = Result<Response, ErrorCode>;
