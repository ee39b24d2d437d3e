//! ShareGroupDescribe (key 77), version 1: share groups and their members (KIP-932).

use uuid::Uuid;

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Asks for groups.
    pub request ShareGroupDescribeRequest: ApiKey::ShareGroupDescribe, (1..=1, flexible 0) => ShareGroupDescribeResponse {
        group_ids: Vec<Str> [0..];
        include_authorized_operations: bool [0..];
    }

    /// The groups.
    pub message ShareGroupDescribeResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        groups: Vec<ShareGroupDescribedGroup> [0..];
    }

    /// A group.
    pub struct ShareGroupDescribedGroup {
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
        group_id: Str [0..];
        group_state: Str [0..];
        group_epoch: i32 [0..];
        assignment_epoch: i32 [0..];
        assignor_name: Str [0..];
        members: Vec<ShareGroupDescribedMember> [0..];
        /// A bit set; `i32::MIN` if it was not asked for.
        authorized_operations: i32 [0..] = i32::MIN;
    }

    /// A member.
    pub struct ShareGroupDescribedMember {
        member_id: Str [0..];
        rack_id: Option<Str> [0..];
        member_epoch: i32 [0..];
        client_id: Str [0..];
        client_host: Str [0..];
        subscribed_topic_names: Vec<Str> [0..];
        assignment: ShareGroupDescribedAssignment [0..];
    }

    /// A member's assignment.
    pub struct ShareGroupDescribedAssignment {
        topic_partitions: Vec<ShareGroupDescribedTopicPartitions> [0..];
    }

    /// Partitions of one topic.
    pub struct ShareGroupDescribedTopicPartitions {
        topic_id: Uuid [0..];
        topic_name: Str [0..];
        partitions: Vec<i32> [0..];
    }
}
