//! The error code and message with which a consumer group or a streams group refuses a request.

use ottla_types::ErrorCode;

/// A refused request: it has changed nothing that is durable.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct GroupRefusal {
    pub code: ErrorCode,
    /// Kafka's error message.
    pub message: String,
}

impl GroupRefusal {
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self { code, message: message.into() }
    }

    pub fn unknown_member(member: &str, group: &str) -> Self {
        let message = format!("Member {member} is not a member of group {group}.");
        Self::new(ErrorCode::UnknownMemberId, message)
    }

    pub fn unknown_instance(instance: &str) -> Self {
        Self::new(ErrorCode::UnknownMemberId, format!("Instance id {instance} is unknown."))
    }

    pub fn unreleased_instance(member: &str, instance: &str, owner: &str) -> Self {
        let message = format!(
            "Static member {member} with instance id {instance} cannot join the group because the \
             instance id is owned by {owner} member."
        );
        Self::new(ErrorCode::UnreleasedInstanceId, message)
    }

    pub fn fenced_instance(member: &str, instance: &str, owner: &str) -> Self {
        let message = format!(
            "Static member {member} with instance id {instance} was fenced by member {owner}."
        );
        Self::new(ErrorCode::FencedInstanceId, message)
    }

    /// A member of a group of this `kind` has sent `epoch`, and not the `known` one.
    pub fn fenced_epoch(kind: &str, epoch: i32, known: i32) -> Self {
        let how = if epoch > known { "greater" } else { "smaller" };
        let message = format!(
            "The {kind} group member has a {how} member epoch ({epoch}) than the one known by the \
             group coordinator ({known}). The member must abandon all its partitions and rejoin."
        );
        Self::new(ErrorCode::FencedMemberEpoch, message)
    }
}
