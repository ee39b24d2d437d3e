//! Errors of the REST API: a number whose first three digits are the status, and a sentence.

use axum::Json;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use serde::Serialize;

use crate::error::ApiError;
use ottla_client::ClientFailure;
use ottla_types::ErrorCode;

/// An error, which is also the body of its response.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct RestError {
    #[serde(rename = "error_code")]
    pub code: u32,
    pub message: String,
}

/// The brokers refuse the request itself.
const REFUSED: u32 = 40_002;
/// Another attempt may succeed.
const RETRIABLE: u32 = 50_003;
/// All other errors of Kafka.
const KAFKA: u32 = 50_002;

impl RestError {
    pub fn new(code: u32, message: impl Into<String>) -> RestError {
        RestError { code, message: message.into() }
    }

    /// The request is not JSON, or not of the right form.
    pub fn invalid(message: impl Into<String>) -> RestError {
        RestError::new(422, message)
    }

    /// A key or a value cannot be converted.
    pub fn conversion(message: impl Into<String>) -> RestError {
        RestError::new(42_203, message)
    }

    pub fn no_topic(name: &str) -> RestError {
        RestError::new(40_401, format!("topic '{name}' does not exist"))
    }

    pub fn no_partition(topic: &str, partition: i32) -> RestError {
        RestError::new(40_402, format!("topic '{topic}' has no partition {partition}"))
    }

    pub fn status(&self) -> StatusCode {
        let status = if self.code < 1_000 { self.code } else { self.code / 100 };
        u16::try_from(status)
            .ok()
            .and_then(|status| StatusCode::from_u16(status).ok())
            .unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
    }
}

impl IntoResponse for RestError {
    fn into_response(self) -> Response {
        (self.status(), Json(self)).into_response()
    }
}

impl From<ApiError> for RestError {
    fn from(error: ApiError) -> RestError {
        let code = match error.status {
            StatusCode::UNAUTHORIZED => 40_101,
            StatusCode::FORBIDDEN => 40_301,
            StatusCode::CONFLICT => 40_903,
            StatusCode::TOO_MANY_REQUESTS => 42_901,
            StatusCode::SERVICE_UNAVAILABLE => 50_302,
            other => u32::from(other.as_u16()),
        };
        RestError::new(code, error.message)
    }
}

impl From<ClientFailure> for RestError {
    fn from(failure: ClientFailure) -> RestError {
        let is_retriable = failure.is_retriable();
        let kafka = failure.code();
        let is_topic = matches!(failure, ClientFailure::NoSuchTopic(_));
        let error = ApiError::from(failure);
        let code = match error.status {
            _ if is_topic => 40_401,
            _ if kafka == Some(ErrorCode::UnknownTopicOrPartition) => 40_402,
            StatusCode::UNAUTHORIZED => 40_101,
            StatusCode::FORBIDDEN => 40_301,
            StatusCode::CONFLICT => 40_903,
            StatusCode::TOO_MANY_REQUESTS => 42_901,
            _ if is_retriable => RETRIABLE,
            StatusCode::BAD_REQUEST => REFUSED,
            _ => KAFKA,
        };
        RestError::new(code, error.message)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_types::TopicName;

    #[test]
    fn http_status_is_the_prefix_of_the_error_code() {
        for (code, status) in [(404, 404), (40_403, 404), (42_203, 422), (50_002, 500), (7, 500)] {
            assert_eq!(RestError::new(code, "").status().as_u16(), status, "{code}");
        }
    }

    #[test]
    fn kafka_errors_map_to_retriable_or_final_rest_error_codes() {
        let refused = |code| ClientFailure::Refused { code, message: None };
        for (failure, code) in [
            (ClientFailure::NoSuchTopic(TopicName::from("t")), 40_401),
            (refused(ErrorCode::UnknownTopicOrPartition), 40_402),
            (refused(ErrorCode::TopicAuthorizationFailed), 40_301),
            (refused(ErrorCode::NotEnoughReplicas), RETRIABLE),
            (refused(ErrorCode::NotLeaderOrFollower), RETRIABLE),
            (refused(ErrorCode::MessageTooLarge), KAFKA),
            (refused(ErrorCode::InvalidRecord), REFUSED),
            (refused(ErrorCode::InvalidGroupId), REFUSED),
        ] {
            assert_eq!(RestError::from(failure).code, code);
        }
    }
}
