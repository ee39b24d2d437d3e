//! DescribeRemoteLogs (key 10013), version 0: which offsets of a partition lie on its leader and which in
//! remote storage. Tools send it, and followers, which keep no list of objects.

use uuid::Uuid;

use crate::ApiKey;
use crate::codec::Str;
use crate::message;
use ottla_types::remote::{RemoteSegment, RemoteSegmentId, RemoteSegmentState};
use ottla_types::{LeaderEpoch, NodeId, Offset, TimestampMs};

/// The most partitions in a request. Each may be named once.
pub const MAX_PARTITIONS: usize = 1000;
/// The most segments in a response, of all its partitions together.
pub const MAX_SEGMENTS: usize = 10_000;

message! {
    /// Asks a broker about partitions that it leads. Without any it describes only its store.
    pub request DescribeRemoteLogsRequest: ApiKey::DescribeRemoteLogs, (0..=0, flexible 0) => DescribeRemoteLogsResponse {
        partitions: Vec<RequestedRemoteLog> [0..];
    }

    /// One partition.
    pub struct RequestedRemoteLog {
        topic: Str [0..];
        partition: i32 [0..];
        /// -1: whatever it is.
        current_leader_epoch: i32 [0..] = -1;
        /// Lists the segments whose `until` is above this offset.
        segments_from: i64 [0..];
        /// 0: lists none.
        max_segments: i32 [0..];
        /// True to get the log's leader epochs.
        with_epochs: bool [0..];
        /// The follower that reports `follower_notice`; -1: there is no report.
        follower_id: i32 [0.., tag 0] = -1;
        /// The reason why it does not find the leader's objects in its store; null if it does.
        follower_notice: Option<Str> [0.., tag 1];
    }

    /// The partitions, in the order of the request. Those that the client may not describe come last.
    pub message DescribeRemoteLogsResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
        /// Null if the broker has no store, or the client may not describe the cluster.
        store_url: Option<Str> [0..];
        /// All zero without a `store_url`.
        usage: StoreUsage [0..];
        partitions: Vec<DescribedRemoteLog> [0..];
    }

    /// What a broker has asked of its store since it started. Every attempt counts.
    pub struct StoreUsage {
        puts: i64 [0..];
        gets: i64 [0..];
        heads: i64 [0..];
        lists: i64 [0..];
        deletes: i64 [0..];
        /// The number of those requests that failed.
        failed: i64 [0..];
        uploaded_bytes: i64 [0..];
        downloaded_bytes: i64 [0..];
        /// The size of what the broker's cache holds now.
        cache_bytes: i64 [0..];
    }

    /// A partition on its leader.
    pub struct DescribedRemoteLog {
        topic: Str [0..];
        partition: i32 [0..];
        error_code: i16 [0..];
        topic_id: Uuid [0..];
        leader_epoch: i32 [0..] = -1;
        /// True if the topic has `remote.storage.enable=true`.
        is_tiered: bool [0..];
        /// True if the leader has the list of objects. Until then it counts and lists none, whatever there is.
        is_claimed: bool [0..];
        log_start_offset: i64 [0..] = -1;
        local_start_offset: i64 [0..] = -1;
        /// All records from the log start to below this offset are in remote storage; -1: not known.
        tiered_end_offset: i64 [0..] = -1;
        log_end_offset: i64 [0..] = -1;
        /// The size of the leader's local log.
        local_bytes: i64 [0..];
        /// The objects that can be read.
        objects: i64 [0..];
        remote_bytes: i64 [0..];
        /// The objects whose deletion has begun.
        deleting_objects: i64 [0..];
        deleting_bytes: i64 [0..];
        /// The objects that are not read: mostly those with records that an unclean election has dropped.
        diverged_objects: i64 [0..];
        /// The sealed segments that are not uploaded yet.
        pending_segments: i64 [0..];
        pending_bytes: i64 [0..];
        /// Sentences about what fails or waits.
        notices: Vec<Str> [0..];
        /// The log's leader epochs, oldest first, if they were requested.
        epochs: Vec<EpochStart> [0..];
        /// Finished segments, in the order of their offsets.
        segments: Vec<DescribedRemoteSegment> [0..];
        /// True if a limit has cut `segments` short. The next request goes on from the last one's `until`.
        has_more_segments: bool [0..];
    }

    /// A leader epoch with its first offset.
    pub struct EpochStart {
        leader_epoch: i32 [0..];
        start_offset: i64 [0..];
    }

    /// A finished [`RemoteSegment`].
    pub struct DescribedRemoteSegment {
        id: Uuid [0..];
        start_offset: i64 [0..];
        next_offset: i64 [0..];
        /// The object has the leader's records below this offset: `next_offset`, or less after an unclean election.
        until: i64 [0..];
        max_timestamp: i64 [0..];
        broker_id: i32 [0..];
        leader_epoch: i32 [0..];
        epochs: Vec<EpochStart> [0..];
        data_bytes: i64 [0..];
        footer_bytes: u32 [0..];
        footer_crc: u32 [0..];
    }
}

impl EpochStart {
    /// Converts a log's or a segment's epochs for the wire.
    pub fn from_pairs(epochs: &[(LeaderEpoch, Offset)]) -> Vec<EpochStart> {
        let start = |(epoch, offset): &(LeaderEpoch, Offset)| EpochStart {
            leader_epoch: epoch.0,
            start_offset: offset.0,
        };
        epochs.iter().map(start).collect()
    }

    /// The inverse of [`EpochStart::from_pairs`].
    pub fn to_pairs(epochs: &[EpochStart]) -> Vec<(LeaderEpoch, Offset)> {
        epochs.iter().map(|it| (LeaderEpoch(it.leader_epoch), Offset(it.start_offset))).collect()
    }
}

impl DescribedRemoteLog {
    /// The `segments_from` of the next request; none if all segments are listed.
    pub fn next_page(&self) -> Option<Offset> {
        self.segments.last().filter(|_| self.has_more_segments).map(|last| Offset(last.until))
    }
}

impl DescribedRemoteSegment {
    /// Describes a finished segment that has the log's records below `until`.
    pub fn new(segment: &RemoteSegment, until: Offset) -> DescribedRemoteSegment {
        DescribedRemoteSegment {
            id: segment.id.0,
            start_offset: segment.start_offset.0,
            next_offset: segment.next_offset.0,
            until: until.0,
            max_timestamp: segment.max_timestamp.0,
            broker_id: segment.broker.0,
            leader_epoch: segment.leader_epoch.0,
            epochs: EpochStart::from_pairs(&segment.epochs),
            data_bytes: i64::try_from(segment.data_bytes).unwrap_or(i64::MAX),
            footer_bytes: segment.footer_bytes,
            footer_crc: segment.footer_crc,
        }
    }

    /// The segment as its leader has it.
    pub fn to_segment(&self) -> RemoteSegment {
        RemoteSegment {
            id: RemoteSegmentId(self.id),
            state: RemoteSegmentState::CopyFinished,
            start_offset: Offset(self.start_offset),
            next_offset: Offset(self.next_offset),
            max_timestamp: TimestampMs(self.max_timestamp),
            broker: NodeId(self.broker_id),
            leader_epoch: LeaderEpoch(self.leader_epoch),
            epochs: EpochStart::to_pairs(&self.epochs).into(),
            data_bytes: u64::try_from(self.data_bytes).unwrap_or(0),
            footer_bytes: self.footer_bytes,
            footer_crc: self.footer_crc,
            upload_id: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_types::testing::segment;

    #[test]
    fn described_segment_converts_back_to_the_same_segment() {
        let segment = segment(10..30, &[(1, 10), (3, 20)]);
        assert_eq!(DescribedRemoteSegment::new(&segment, Offset(25)).to_segment(), segment);
    }
}
