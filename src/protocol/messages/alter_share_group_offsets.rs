//! AlterShareGroupOffsets (key 91), version 0: sets the start offsets of a share group without members
//! (KIP-932).

use uuid::Uuid;

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Sets start offsets, and forgets what was delivered.
    pub request AlterShareGroupOffsetsRequest: ApiKey::AlterShareGroupOffsets, (0..=0, flexible 0) => AlterShareGroupOffsetsResponse {
        group_id: Str [0..];
        topics: Vec<AlterShareGroupOffsetsRequestTopic> [0..];
        /// Ottla's: true to drop a partition's sleepers even if its start offset stays as it is.
        drops_sleepers: bool [0.., tag 10_000];
    }

    /// One topic.
    pub struct AlterShareGroupOffsetsRequestTopic {
        topic_name: Str [0..];
        partitions: Vec<AlterShareGroupOffsetsRequestPartition> [0..];
    }

    /// One partition.
    pub struct AlterShareGroupOffsetsRequestPartition {
        partition_index: i32 [0..];
        start_offset: i64 [0..];
    }

    /// The result for the group, and for each partition.
    pub message AlterShareGroupOffsetsResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
        responses: Vec<AlterShareGroupOffsetsResponseTopic> [0..];
    }

    /// One topic's results.
    pub struct AlterShareGroupOffsetsResponseTopic {
        topic_name: Str [0..];
        topic_id: Uuid [0..];
        partitions: Vec<AlterShareGroupOffsetsResponsePartition> [0..];
    }

    /// One partition's result.
    pub struct AlterShareGroupOffsetsResponsePartition {
        partition_index: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
    }
}
