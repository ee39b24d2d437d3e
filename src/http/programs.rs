//! Tells the APIs for programs from the console's. They bring their own clients, which know nothing of
//! the console's header and read errors in a form of their own.

use axum::http::Method;
use axum::response::{IntoResponse, Response};

use crate::error::ApiError;
use crate::registry::purpose::{Purpose, purpose};
use crate::{queues, registry, rest};

/// True if a path belongs to an API for programs.
pub(super) fn is_program_path(method: &Method, path: &str) -> bool {
    purpose(method, path).is_some() || has_rest_errors(path)
}

fn has_rest_errors(path: &str) -> bool {
    rest::has(path) || queues::has(path)
}

/// True if a request changes nothing.
pub(super) fn is_reading(method: &Method, path: &str) -> bool {
    method.is_safe() || purpose(method, path) == Some(Purpose::Read)
}

/// The error in the form that the clients of that path read.
pub(super) fn refusal(method: &Method, path: &str, error: ApiError) -> Response {
    match purpose(method, path) {
        Some(_) => registry::RegistryRefusal::new(error.status, error.message).into_response(),
        None if has_rest_errors(path) => rest::RestError::from(error).into_response(),
        None => error.into_response(),
    }
}
