//! DescribeShareGroupOffsets (key 90), versions 0-1: the start offsets and the lag of share groups
//! (KIP-932, KIP-1226).

use uuid::Uuid;

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Asks how far groups have come.
    pub request DescribeShareGroupOffsetsRequest: ApiKey::DescribeShareGroupOffsets, (0..=1, flexible 0) => DescribeShareGroupOffsetsResponse {
        groups: Vec<DescribeShareGroupOffsetsRequestGroup> [0..];
    }

    /// One group.
    pub struct DescribeShareGroupOffsetsRequestGroup {
        group_id: Str [0..];
        /// Null: all for which the group has a state.
        topics: Option<Vec<DescribeShareGroupOffsetsRequestTopic>> [0..] = Some(Vec::new());
    }

    /// Partitions of one topic.
    pub struct DescribeShareGroupOffsetsRequestTopic {
        topic_name: Str [0..];
        partitions: Vec<i32> [0..];
    }

    /// The offsets of each group.
    pub message DescribeShareGroupOffsetsResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        groups: Vec<DescribeShareGroupOffsetsResponseGroup> [0..];
    }

    /// One group's offsets.
    pub struct DescribeShareGroupOffsetsResponseGroup {
        group_id: Str [0..];
        topics: Vec<DescribeShareGroupOffsetsResponseTopic> [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
    }

    /// One topic's offsets.
    pub struct DescribeShareGroupOffsetsResponseTopic {
        topic_name: Str [0..];
        topic_id: Uuid [0..];
        partitions: Vec<DescribeShareGroupOffsetsResponsePartition> [0..];
    }

    /// One share partition.
    pub struct DescribeShareGroupOffsetsResponsePartition {
        partition_index: i32 [0..];
        /// All records before it are complete; -1: not chosen yet.
        start_offset: i64 [0..];
        leader_epoch: i32 [0..];
        /// The offsets that are not complete, without those that are `sleeping`; -1: not known.
        lag: i64 [1..; ignorable] = -1;
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
        /// Ottla's own: the records with a delay or a back-off whose time has not come.
        sleeping: i64 [0.., tag 10_000];
        /// Ottla's own: those that were gone when it came, since the offsets were last set.
        lost_sleepers: i64 [0.., tag 10_001];
        /// Ottla's own: the unfinished records outside the window that wait for no time. They are in the lag.
        due_sleepers: i64 [0.., tag 10_002];
        /// Ottla's own: no unfinished record outside the window has a lower offset.
        lowest_sleeper_offset: i64 [0.., tag 10_003];
    }
}
