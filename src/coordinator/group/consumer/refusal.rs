//! The error code and message with which a consumer group refuses a request.

use crate::protocol::Str;
use crate::protocol::messages::consumer_group_heartbeat::ConsumerGroupHeartbeatResponse;
use crate::types::ErrorCode;

/// A refused request: it has changed nothing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ConsumerGroupRefusal {
    pub code: ErrorCode,
    /// Kafka's error message.
    pub message: String,
}

impl ConsumerGroupRefusal {
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self { code, message: message.into() }
    }

    pub fn unknown_member(member: &str, group: &str) -> Self {
        let message = format!("Member {member} is not a member of group {group}.");
        Self::new(ErrorCode::UnknownMemberId, message)
    }

    pub fn to_response(&self) -> ConsumerGroupHeartbeatResponse {
        ConsumerGroupHeartbeatResponse {
            error_code: self.code as i16,
            error_message: Some(Str::from(&self.message)),
            ..ConsumerGroupHeartbeatResponse::default()
        }
    }
}
