//! The keys of the audit log.

use crate::review::Review;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AuditConfig {
    /// False without an authorizer: nobody has a name then.
    pub is_enabled: bool,
    /// Of a new topic, and the least to which a client may shorten it; -1 is for ever.
    pub retention_ms: i64,
}

pub(super) fn read(review: &mut Review<'_>, has_authorizer: bool) -> AuditConfig {
    AuditConfig {
        is_enabled: has_authorizer && review.values.is_true("ottla.audit.enable"),
        retention_ms: review.number("ottla.audit.retention.ms"),
    }
}
