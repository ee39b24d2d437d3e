//! Errors in the form that registry clients read: a code and a sentence.

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};

use super::reply::Json;
use crate::schema::registry::RegistryError;

/// An error to return to a registry client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::http) struct RegistryRefusal(RegistryError);

impl RegistryRefusal {
    /// An error for which the registry has no code: then the code is the HTTP status.
    pub fn new(status: StatusCode, message: impl Into<String>) -> RegistryRefusal {
        RegistryRefusal(RegistryError::new(status.as_u16().into(), message))
    }

    pub fn invalid(message: impl Into<String>) -> RegistryRefusal {
        RegistryRefusal::new(StatusCode::BAD_REQUEST, message)
    }

    pub fn not_found(message: impl Into<String>) -> RegistryRefusal {
        RegistryRefusal::new(StatusCode::NOT_FOUND, message)
    }

    /// The leader has answered something else than it was asked.
    pub fn mixed_up() -> RegistryRefusal {
        let message = "the leader of _schemas gave the answer to another question. The change may \
                       be made; look before you repeat it";
        RegistryRefusal::new(StatusCode::INTERNAL_SERVER_ERROR, message)
    }
}

impl From<RegistryError> for RegistryRefusal {
    fn from(error: RegistryError) -> RegistryRefusal {
        RegistryRefusal(error)
    }
}

impl IntoResponse for RegistryRefusal {
    fn into_response(self) -> Response {
        let status = StatusCode::from_u16(self.0.status());
        (status.unwrap_or(StatusCode::INTERNAL_SERVER_ERROR), Json(self.0)).into_response()
    }
}
