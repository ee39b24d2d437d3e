//! Error responses: a status, and Kafka's name of the error with a sentence.

use axum::Json;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use serde::Serialize;
use utoipa::ToSchema;

use ottla_client::ClientFailure;
use ottla_net::client::ClientError;
use ottla_net::requester::OverQuota;
use ottla_types::ErrorCode;

/// An error to return to the client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ApiError {
    pub status: StatusCode,
    pub code: &'static str,
    pub message: String,
}

/// The body of an error response.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct Refused {
    /// The error.
    pub error: ErrorDetail,
}

/// An error.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Refusal)]
pub(super) struct ErrorDetail {
    /// The name of the error code. Kafka's errors have their Kafka names.
    #[schema(example = "TOPIC_ALREADY_EXISTS")]
    pub code: &'static str,
    /// The problem, and how to solve it.
    pub message: String,
}

impl ApiError {
    pub fn new(status: StatusCode, code: &'static str, message: impl Into<String>) -> ApiError {
        ApiError { status, code, message: message.into() }
    }

    pub fn kafka(code: ErrorCode, message: impl Into<String>) -> ApiError {
        ApiError::new(status(code), code.name(), message)
    }

    pub fn invalid(message: impl Into<String>) -> ApiError {
        ApiError::kafka(ErrorCode::InvalidRequest, message)
    }

    pub fn no_topic(name: &str) -> ApiError {
        ApiError::kafka(
            ErrorCode::UnknownTopicOrPartition,
            format!("topic '{name}' does not exist"),
        )
    }

    /// The error as a body, for streams, which can no longer send a status.
    pub fn body(self) -> Refused {
        Refused { error: ErrorDetail { code: self.code, message: self.message } }
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        (self.status, Json(self.body())).into_response()
    }
}

impl From<OverQuota> for ApiError {
    fn from(over: OverQuota) -> ApiError {
        let code = ErrorCode::ThrottlingQuotaExceeded.name();
        ApiError::new(StatusCode::TOO_MANY_REQUESTS, code, over.to_string())
    }
}

impl From<ClientFailure> for ApiError {
    fn from(failure: ClientFailure) -> ApiError {
        match failure {
            ClientFailure::Refused { code, message } => {
                let message = message.filter(|message| !message.is_empty());
                ApiError::kafka(code, message.unwrap_or_else(|| code.message().to_owned()))
            }
            ClientFailure::NoSuchTopic(topic) => ApiError::no_topic(topic.as_str()),
            ClientFailure::Unreachable { reasons } => ApiError::kafka(
                ErrorCode::BrokerNotAvailable,
                format!("no broker can be reached: {reasons}"),
            ),
            ClientFailure::UnknownBroker(_) => {
                ApiError::kafka(ErrorCode::BrokerNotAvailable, failure.to_string())
            }
            ClientFailure::TimedOut { .. } => {
                ApiError::kafka(ErrorCode::RequestTimedOut, failure.to_string())
            }
            ClientFailure::Connection(ClientError::OverQuota(over)) => over.into(),
            ClientFailure::Connection(_) => {
                ApiError::kafka(ErrorCode::NetworkException, failure.to_string())
            }
            ClientFailure::Unsupported(_) => {
                ApiError::kafka(ErrorCode::UnsupportedVersion, failure.to_string())
            }
            ClientFailure::Security(_) => {
                ApiError::kafka(ErrorCode::SaslAuthenticationFailed, failure.to_string())
            }
            ClientFailure::Batch(_) => {
                ApiError::kafka(ErrorCode::CorruptMessage, failure.to_string())
            }
            ClientFailure::Group(_) => {
                ApiError::kafka(ErrorCode::InconsistentGroupProtocol, failure.to_string())
            }
            ClientFailure::UnknownCode(_) => {
                ApiError::kafka(ErrorCode::UnknownServerError, failure.to_string())
            }
        }
    }
}

/// The HTTP status closest to Kafka's error, for clients that do not know Kafka.
fn status(code: ErrorCode) -> StatusCode {
    use ErrorCode as E;
    match code {
        E::OffsetOutOfRange
        | E::InvalidFetchSize
        | E::InvalidTopicException
        | E::InvalidRequiredAcks
        | E::InvalidGroupId
        | E::InvalidSessionTimeout
        | E::InvalidTimestamp
        | E::UnsupportedSaslMechanism
        | E::IllegalSaslState
        | E::UnsupportedVersion
        | E::InvalidPartitions
        | E::InvalidReplicationFactor
        | E::InvalidReplicaAssignment
        | E::InvalidConfig
        | E::InvalidRequest
        | E::UnsupportedForMessageFormat
        | E::OutOfOrderSequenceNumber
        | E::DuplicateSequenceNumber
        | E::InvalidProducerEpoch
        | E::InvalidProducerIdMapping
        | E::InvalidTransactionTimeout
        | E::TransactionCoordinatorFenced
        | E::UnknownProducerId
        | E::DelegationTokenExpired
        | E::InvalidPrincipalType
        | E::UnsupportedCompressionType
        | E::InvalidRecord
        | E::ProducerFenced
        | E::UnacceptableCredential
        | E::InconsistentVoterSet
        | E::InvalidUpdateVersion
        | E::FeatureUpdateFailed
        | E::PrincipalDeserializationFailure
        | E::PositionOutOfRange
        | E::InconsistentClusterId
        | E::IneligibleReplica
        | E::OffsetMovedToTieredStorage
        | E::UnsupportedAssignor
        | E::MismatchedEndpointType
        | E::UnsupportedEndpointType
        | E::InvalidRegistration
        | E::FencedStateEpoch
        | E::InvalidVoterKey
        | E::InvalidRegularExpression
        | E::StreamsInvalidTopology
        | E::StreamsInvalidTopologyEpoch
        | E::StreamsTopologyFenced
        | E::StreamsTopologyDescriptionUpdateFailed
        | E::GroupDeletionFailed => StatusCode::BAD_REQUEST,
        E::TopicAuthorizationFailed
        | E::GroupAuthorizationFailed
        | E::ClusterAuthorizationFailed
        | E::TransactionalIdAuthorizationFailed
        | E::DelegationTokenAuthorizationFailed
        | E::SaslAuthenticationFailed
        | E::TopicDeletionDisabled
        | E::PolicyViolation
        | E::SecurityDisabled
        | E::DelegationTokenAuthDisabled
        | E::DelegationTokenOwnerMismatch
        | E::DelegationTokenRequestNotAllowed => StatusCode::FORBIDDEN,
        E::UnknownTopicOrPartition
        | E::UnknownTopicId
        | E::GroupIdNotFound
        | E::LogDirNotFound
        | E::ResourceNotFound
        | E::TransactionalIdNotFound
        | E::SnapshotNotFound
        | E::DelegationTokenNotFound
        | E::VoterNotFound
        | E::BrokerIdNotRegistered
        | E::ControllerIdNotRegistered
        | E::UnknownMemberId
        | E::UnknownControllerId
        | E::UnknownSubscriptionId => StatusCode::NOT_FOUND,
        E::TopicAlreadyExists
        | E::NonEmptyGroup
        | E::GroupSubscribedToTopic
        | E::ReassignmentInProgress
        | E::NoReassignmentInProgress
        | E::DuplicateResource
        | E::DuplicateBrokerRegistration
        | E::DuplicateVoter
        | E::RebalanceInProgress
        | E::IllegalGeneration
        | E::InconsistentGroupProtocol
        | E::FencedInstanceId
        | E::FencedMemberEpoch
        | E::StaleMemberEpoch
        | E::UnreleasedInstanceId
        | E::ElectionNotNeeded
        | E::GroupMaxSizeReached
        | E::ConcurrentTransactions
        | E::InvalidTxnState
        | E::TransactionAbortable
        | E::InvalidRecordState
        | E::MemberIdRequired => StatusCode::CONFLICT,
        E::MessageTooLarge
        | E::RecordListTooLarge
        | E::OffsetMetadataTooLarge
        | E::InvalidCommitOffsetSize
        | E::TelemetryTooLarge => StatusCode::PAYLOAD_TOO_LARGE,
        E::UnknownServerError | E::None | E::CorruptMessage => StatusCode::INTERNAL_SERVER_ERROR,
        E::LeaderNotAvailable
        | E::NotLeaderOrFollower
        | E::RequestTimedOut
        | E::ReplicaNotAvailable
        | E::NetworkException
        | E::CoordinatorLoadInProgress
        | E::CoordinatorNotAvailable
        | E::NotCoordinator
        | E::NotEnoughReplicas
        | E::NotEnoughReplicasAfterAppend
        | E::NotController
        | E::KafkaStorageError
        | E::FetchSessionIdNotFound
        | E::InvalidFetchSessionEpoch
        | E::ListenerNotFound
        | E::FencedLeaderEpoch
        | E::UnknownLeaderEpoch
        | E::OffsetNotAvailable
        | E::PreferredLeaderNotAvailable
        | E::EligibleLeadersNotAvailable
        | E::UnstableOffsetCommit
        | E::ThrottlingQuotaExceeded
        | E::InconsistentTopicId
        | E::FetchSessionTopicIdError
        | E::ShareSessionNotFound
        | E::InvalidShareSessionEpoch
        | E::ShareSessionLimitReached
        | E::BrokerNotAvailable
        | E::StaleControllerEpoch
        | E::StaleBrokerEpoch
        | E::OperationNotAttempted
        | E::NewLeaderElected
        | E::RebootstrapRequired => StatusCode::SERVICE_UNAVAILABLE,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kafka_error_code_maps_to_an_http_error_status() {
        for &code in ErrorCode::ALL.iter().filter(|code| !code.is_none()) {
            let status = status(code);
            assert!(status.is_client_error() || status.is_server_error(), "{code}: {status}");
        }
        for (code, expected) in [
            (ErrorCode::TopicAlreadyExists, 409),
            (ErrorCode::UnknownTopicOrPartition, 404),
            (ErrorCode::GroupIdNotFound, 404),
            (ErrorCode::InvalidConfig, 400),
            (ErrorCode::NonEmptyGroup, 409),
            (ErrorCode::NotController, 503),
            (ErrorCode::NotEnoughReplicas, 503),
            (ErrorCode::TopicDeletionDisabled, 403),
            (ErrorCode::MessageTooLarge, 413),
        ] {
            assert_eq!(status(code).as_u16(), expected, "{code}");
        }
    }
}
