//! ConsumerGroupHeartbeat (key 68), versions 0-1: the only request by which members of the consumer
//! protocol join, stay, leave and get their assignment (KIP-848).

use uuid::Uuid;

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Says that a member is alive. A null field has not changed since the last heartbeat.
    pub request ConsumerGroupHeartbeatRequest: ApiKey::ConsumerGroupHeartbeat, (0..=1, flexible 0) => ConsumerGroupHeartbeatResponse {
        group_id: Str [0..];
        /// Made by the member from version 1; empty at first in version 0.
        member_id: Str [0..];
        /// 0 joins, -1 leaves, -2 a static member leaves for a while.
        member_epoch: i32 [0..];
        instance_id: Option<Str> [0..];
        rack_id: Option<Str> [0..];
        /// -1: not changed.
        rebalance_timeout_ms: i32 [0..] = -1;
        subscribed_topic_names: Option<Vec<Str>> [0..];
        subscribed_topic_regex: Option<Str> [1..];
        server_assignor: Option<Str> [0..];
        /// The partitions that the member owns.
        topic_partitions: Option<Vec<HeartbeatRequestTopicPartitions>> [0..];
    }

    /// Partitions of one topic.
    pub struct HeartbeatRequestTopicPartitions {
        topic_id: Uuid [0..];
        partitions: Vec<i32> [0..];
    }

    /// The member's epoch and, if changed, its assignment.
    pub message ConsumerGroupHeartbeatResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
        member_id: Option<Str> [0..];
        member_epoch: i32 [0..];
        heartbeat_interval_ms: i32 [0..];
        /// Null: not changed.
        assignment: Option<HeartbeatResponseAssignment> [0..];
    }

    /// The partitions that the member is to own.
    pub struct HeartbeatResponseAssignment {
        topic_partitions: Vec<HeartbeatResponseTopicPartitions> [0..];
    }

    /// Partitions of one topic.
    pub struct HeartbeatResponseTopicPartitions {
        topic_id: Uuid [0..];
        partitions: Vec<i32> [0..];
    }
}
