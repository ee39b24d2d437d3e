//! SyncGroup (key 14), versions 0-5: the group's leader sends the assignment, and each member gets
//! its part.

use bytes::Bytes;

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Sends the assignment, if from the leader, and asks for the member's part.
    pub request SyncGroupRequest: ApiKey::SyncGroup, (0..=5, flexible 4) => SyncGroupResponse {
        group_id: Str [0..];
        generation_id: i32 [0..];
        member_id: Str [0..];
        group_instance_id: Option<Str> [3.., nullable 3..];
        protocol_type: Option<Str> [5.., nullable 5..; ignorable];
        protocol_name: Option<Str> [5.., nullable 5..; ignorable];
        /// Empty unless sent by the leader.
        assignments: Vec<SyncGroupRequestAssignment> [0..];
    }

    /// One member's assignment.
    pub struct SyncGroupRequestAssignment {
        member_id: Str [0..];
        assignment: Bytes [0..];
    }

    /// The member's part of the assignment.
    pub message SyncGroupResponse (flexible 4) {
        throttle_time_ms: i32 [1..; ignorable];
        error_code: i16 [0..];
        protocol_type: Option<Str> [5.., nullable 5..; ignorable];
        protocol_name: Option<Str> [5.., nullable 5..; ignorable];
        assignment: Bytes [0..];
    }
}
