//! The error code and message with which a share group refuses a request.

use ottla_protocol::Str;
use ottla_types::ErrorCode;

/// A refused request: it has changed nothing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ShareGroupRefusal {
    pub code: ErrorCode,
    /// Kafka's error message, where it has one.
    pub message: Str,
}

impl ShareGroupRefusal {
    pub fn new(code: ErrorCode, message: impl Into<Str>) -> Self {
        Self { code, message: message.into() }
    }

    pub fn not_found(group: &str) -> Self {
        Self::new(ErrorCode::GroupIdNotFound, format!("Group {group} not found."))
    }

    pub fn of_another_type(group: &str) -> Self {
        Self::new(ErrorCode::GroupIdNotFound, format!("Group {group} is not a share group."))
    }

    pub fn unknown_member(member: &str, group: &str) -> Self {
        let message = format!("Member {member} is not a member of group {group}.");
        Self::new(ErrorCode::UnknownMemberId, message)
    }

    /// Every client sends its request again after this code.
    pub fn busy(group: &str) -> Self {
        let message = format!("The offsets of share group {group} are being changed. Try again.");
        Self::new(ErrorCode::CoordinatorLoadInProgress, message)
    }
}
