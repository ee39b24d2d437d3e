//! The error for a producer whose place another one has taken.

use ottla_types::ErrorCode;

/// Returns the error as a request of this version knows it: before PRODUCER_FENCED there was only
/// INVALID_PRODUCER_EPOCH.
pub(super) fn error_for_client(error: ErrorCode, knows_fencing: bool) -> ErrorCode {
    match error {
        ErrorCode::ProducerFenced if !knows_fencing => ErrorCode::InvalidProducerEpoch,
        other => other,
    }
}
