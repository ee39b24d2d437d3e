//! The records of `__remote_log_metadata`. Each has all that is known of its key, so compaction may drop
//! the ones before it.

use ottla_types::remote::{RemoteSegment, RemoteSegmentId};
use ottla_types::{LeaderEpoch, Offset, TimestampMs, TopicIdPartition, TopicName};

/// A fact about one partition of a tiered topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RemoteRecord {
    /// The partition's claim; none once its deleted topic is cleaned up.
    Claim(TopicIdPartition, Option<Claim>),
    /// A segment in a new state. The topic's name and the time are only for people who read the log.
    Segment {
        partition: TopicIdPartition,
        name: TopicName,
        at: TimestampMs,
        segment: RemoteSegment,
    },
    /// A segment's deletion is finished.
    Removed(TopicIdPartition, RemoteSegmentId),
}

/// The right to change a partition's segments, and what must outlast them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Claim {
    pub name: TopicName,
    pub leader_epoch: LeaderEpoch,
    /// The highest end of a finished segment whose deletion has begun.
    pub deleted_below: Offset,
    /// A position in the metadata log at which the topic existed. An older image may not have it yet.
    pub metadata_offset: Offset,
}
