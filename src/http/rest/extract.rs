//! The JSON and the parameters in requests.

use axum::body::Bytes;
use axum::extract::{FromRequest, FromRequestParts, Request};
use axum::http::StatusCode;
use axum::http::request::Parts;
use serde::de::DeserializeOwned;

use crate::extract::{Named, Params};
use crate::rest::error::RestError;
use crate::rest::media::is_json;

/// The largest body of a request, and the largest record in a stream.
pub(super) const MAX_BODY_BYTES: usize = 4 << 20;

/// The object in a request's body. An empty body is read as null.
pub(crate) struct RestBody<T>(pub T);

impl<S: Send + Sync, T: DeserializeOwned> FromRequest<S> for RestBody<T> {
    type Rejection = RestError;

    async fn from_request(request: Request, state: &S) -> Result<RestBody<T>, RestError> {
        let has_type = is_json(request.headers());
        let body = whole(request, state).await?;
        if !body.is_empty() && !has_type {
            let message = "send the request as 'Content-Type: application/vnd.kafka.v2+json'";
            return Err(RestError::new(415, message));
        }
        read(if body.is_empty() { b"null" } else { &body }).map(RestBody)
    }
}

/// Reads a request's body.
pub(crate) async fn whole<S: Send + Sync>(request: Request, state: &S) -> Result<Bytes, RestError> {
    let body = Bytes::from_request(request, state).await;
    body.map_err(|rejection| match rejection.status() {
        StatusCode::PAYLOAD_TOO_LARGE => too_large(),
        status => RestError::new(u32::from(status.as_u16()), rejection.body_text()),
    })
}

pub(super) fn too_large() -> RestError {
    let message = format!("send less than {} MiB at once", MAX_BODY_BYTES >> 20);
    RestError::new(413, message)
}

/// Parses an object, or null.
pub(super) fn read<'a, T: serde::Deserialize<'a>>(json: &'a [u8]) -> Result<T, RestError> {
    // Serde would also take a list of the members' values.
    if json.trim_ascii_start().first() == Some(&b'[') {
        return Err(RestError::invalid("the body of this request must be a JSON object"));
    }
    serde_json::from_slice(json).map_err(|error| match error.classify() {
        serde_json::error::Category::Data => {
            RestError::invalid(format!("the body is wrong: {error}"))
        }
        _ => RestError::new(400, format!("the body is no JSON: {error}")),
    })
}

/// The parameters in the path, with this API's errors.
pub(crate) struct InPath<T>(pub T);

impl<S: Send + Sync, T: DeserializeOwned + Send> FromRequestParts<S> for InPath<T> {
    type Rejection = RestError;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<InPath<T>, RestError> {
        let Named(read) = Named::from_request_parts(parts, state).await?;
        Ok(InPath(read))
    }
}

/// The parameters of the query string, with this API's errors.
pub(crate) struct InQuery<T>(pub T);

impl<S: Send + Sync, T: DeserializeOwned> FromRequestParts<S> for InQuery<T> {
    type Rejection = RestError;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<InQuery<T>, RestError> {
        let Params(read) = Params::from_request_parts(parts, state).await?;
        Ok(InQuery(read))
    }
}
