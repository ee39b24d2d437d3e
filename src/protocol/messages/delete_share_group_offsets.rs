//! DeleteShareGroupOffsets (key 92), version 0: makes a share group without members forget topics
//! (KIP-932).

use uuid::Uuid;

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Removes the group's state for all partitions of topics.
    pub request DeleteShareGroupOffsetsRequest: ApiKey::DeleteShareGroupOffsets, (0..=0, flexible 0) => DeleteShareGroupOffsetsResponse {
        group_id: Str [0..];
        topics: Vec<DeleteShareGroupOffsetsRequestTopic> [0..];
    }

    /// One topic.
    pub struct DeleteShareGroupOffsetsRequestTopic {
        topic_name: Str [0..];
    }

    /// The result for the group, and for each topic.
    pub message DeleteShareGroupOffsetsResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
        responses: Vec<DeleteShareGroupOffsetsResponseTopic> [0..];
    }

    /// One topic's result.
    pub struct DeleteShareGroupOffsetsResponseTopic {
        topic_name: Str [0..];
        topic_id: Uuid [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
    }
}
