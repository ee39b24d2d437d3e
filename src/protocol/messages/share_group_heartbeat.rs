//! ShareGroupHeartbeat (key 76), version 1: the request by which members of a share group join, stay,
//! leave and get their assignment (KIP-932).

use uuid::Uuid;

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Says that a member is alive. A null field has not changed since the last heartbeat.
    pub request ShareGroupHeartbeatRequest: ApiKey::ShareGroupHeartbeat, (1..=1, flexible 0) => ShareGroupHeartbeatResponse {
        group_id: Str [0..];
        /// Made by the member, and the same for as long as its process lives.
        member_id: Str [0..];
        /// 0 joins, -1 leaves.
        member_epoch: i32 [0..];
        rack_id: Option<Str> [0..];
        subscribed_topic_names: Option<Vec<Str>> [0..];
        /// Ottla's: true for a member that fetches only when its clients do. It gets all partitions, and the
        /// other members share them as if it were not there.
        is_gateway: bool [0.., tag 10_000];
    }

    /// The member's epoch and, if changed, its assignment.
    pub message ShareGroupHeartbeatResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
        member_id: Option<Str> [0..];
        member_epoch: i32 [0..];
        heartbeat_interval_ms: i32 [0..];
        /// Null: not changed.
        assignment: Option<ShareHeartbeatAssignment> [0..];
    }

    /// The partitions that the member is to fetch from. Other members may have them too.
    pub struct ShareHeartbeatAssignment {
        topic_partitions: Vec<ShareHeartbeatTopicPartitions> [0..];
    }

    /// Partitions of one topic.
    pub struct ShareHeartbeatTopicPartitions {
        topic_id: Uuid [0..];
        partitions: Vec<i32> [0..];
    }
}
