//! Answers as registry clients expect them.

use std::sync::Arc;

use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde::Serialize;

use super::refusal::RegistryRefusal;

const CONTENT_TYPE: &str = "application/vnd.schemaregistry.v1+json";

/// The answer to a request for a `T`.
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
