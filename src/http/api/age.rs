//! Tells in a header how old it is what the node knows of the cluster, if that may be out of date.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::{HeaderName, HeaderValue};
use axum::middleware::Next;
use axum::response::Response;

use crate::node::Node;

/// The age in milliseconds. Absent while the node hears an active controller.
const HEADER: HeaderName = HeaderName::from_static("ottla-metadata-age-ms");

/// Adds the header to the response.
pub(crate) async fn add_header(
    State(node): State<Arc<Node>>,
    request: Request,
    next: Next,
) -> Response {
    let mut response = next.run(request).await;
    if let Some(age) = node.controller.old_metadata() {
        let age = u64::try_from(age.as_millis()).unwrap_or(u64::MAX);
        response.headers_mut().insert(HEADER, HeaderValue::from(age));
    }
    response
}
