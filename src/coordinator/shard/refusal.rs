//! Maps the error of an append to the one for a coordinator's client.

use ottla_types::ErrorCode;

/// Follows the mapping in Kafka's GroupCoordinatorService.
pub(super) fn of(error: ErrorCode) -> ErrorCode {
    match error {
        ErrorCode::UnknownTopicOrPartition
        | ErrorCode::NotEnoughReplicas
        | ErrorCode::NotEnoughReplicasAfterAppend
        | ErrorCode::RequestTimedOut => ErrorCode::CoordinatorNotAvailable,
        ErrorCode::NotLeaderOrFollower | ErrorCode::KafkaStorageError => ErrorCode::NotCoordinator,
        ErrorCode::MessageTooLarge
        | ErrorCode::RecordListTooLarge
        | ErrorCode::InvalidFetchSize => ErrorCode::UnknownServerError,
        // All other errors mean the same to the client.
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn append_errors_map_to_coordinator_errors() {
        for (append_error, expected) in [
            (ErrorCode::NotEnoughReplicas, ErrorCode::CoordinatorNotAvailable),
            (ErrorCode::NotEnoughReplicasAfterAppend, ErrorCode::CoordinatorNotAvailable),
            (ErrorCode::RequestTimedOut, ErrorCode::CoordinatorNotAvailable),
            (ErrorCode::UnknownTopicOrPartition, ErrorCode::CoordinatorNotAvailable),
            (ErrorCode::NotLeaderOrFollower, ErrorCode::NotCoordinator),
            (ErrorCode::KafkaStorageError, ErrorCode::NotCoordinator),
            (ErrorCode::MessageTooLarge, ErrorCode::UnknownServerError),
            (ErrorCode::RecordListTooLarge, ErrorCode::UnknownServerError),
            (ErrorCode::InvalidFetchSize, ErrorCode::UnknownServerError),
            (ErrorCode::UnknownServerError, ErrorCode::UnknownServerError),
        ] {
            assert_eq!(of(append_error), expected, "{}", append_error.name());
        }
    }
}
