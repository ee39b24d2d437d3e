//! Heartbeat (key 12), versions 0-4: says that a member of a classic group is alive.

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Says that a member is alive.
    pub request HeartbeatRequest: ApiKey::Heartbeat, (0..=4, flexible 4) => HeartbeatResponse {
        group_id: Str [0..];
        generation_id: i32 [0..];
        member_id: Str [0..];
        group_instance_id: Option<Str> [3.., nullable 3..];
    }

    /// The error code says if it is no longer a member, or has to join again.
    pub message HeartbeatResponse (flexible 4) {
        throttle_time_ms: i32 [1..; ignorable];
        error_code: i16 [0..];
    }
}
