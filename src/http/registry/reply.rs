//! Responses as registry clients expect them. An error is a code and a sentence.

use std::sync::Arc;

use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde::Serialize;

use ottla_schema::registry::RegistryError;

const CONTENT_TYPE: &str = "application/vnd.schemaregistry.v1+json";

/// The response to a request for a `T`.
pub(super) type Reply<T> = Result<Json<T>, RegistryRefusal>;

/// A value as JSON, with the registry's content type.
#[derive(Debug)]
pub(super) struct Json<T>(pub T);

impl<T: Serialize> IntoResponse for Json<T> {
    fn into_response(self) -> Response {
        match serde_json::to_vec(&self.0) {
            Ok(body) => ([(header::CONTENT_TYPE, CONTENT_TYPE)], body).into_response(),
            Err(error) => {
                tracing::error!(%error, "an answer of the registry could not be written");
                StatusCode::INTERNAL_SERVER_ERROR.into_response()
            }
        }
    }
}

/// The text of a schema alone, as it is.
#[derive(Debug)]
pub(super) struct SchemaText(pub Arc<str>);

impl IntoResponse for SchemaText {
    fn into_response(self) -> Response {
        ([(header::CONTENT_TYPE, CONTENT_TYPE)], self.0.to_string()).into_response()
    }
}

/// An error to return to a registry client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RegistryRefusal(RegistryError);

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
