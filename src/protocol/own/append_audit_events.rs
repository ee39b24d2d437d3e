//! AppendAuditEvents (key 10016), version 0: a node hands its audit events to the leader of `__ottla_audit`.

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// The events, the oldest first.
    pub request AppendAuditEventsRequest: ApiKey::AppendAuditEvents, (0..=0, flexible 0) => AppendAuditEventsResponse {
        /// Each is the value of one record.
        events: Vec<Str> [0..];
    }

    /// Without an error, the events are committed.
    pub message AppendAuditEventsResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
    }
}
