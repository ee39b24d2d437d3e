//! The metrics pages for Prometheus.

use std::sync::Arc;

use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};

use crate::node::Node;
use crate::rights::{ClusterViewer, UserRights};
use ottla_broker::metrics::{CONTENT_TYPE, Names};

/// Returns this node's metrics in Prometheus' text format.
#[utoipa::path(
    get,
    path = "/metrics",
    tag = "health",
    responses((status = 200, body = String, content_type = "text/plain"), (status = 503, body = String))
)]
pub(super) async fn scrape(
    State(node): State<Arc<Node>>,
    _: ClusterViewer,
    rights: UserRights,
) -> Response {
    page(&node, &rights, Names::Own).await
}

/// Returns the same metrics, and those that dashboards for Kafka read, under the JMX exporter's names.
#[utoipa::path(
    get,
    path = "/metrics/jmx",
    tag = "health",
    responses((status = 200, body = String, content_type = "text/plain"), (status = 503, body = String))
)]
pub(super) async fn scrape_with_jmx(
    State(node): State<Arc<Node>>,
    _: ClusterViewer,
    rights: UserRights,
) -> Response {
    page(&node, &rights, Names::WithJmx).await
}

async fn page(node: &Node, rights: &UserRights, names: Names) -> Response {
    let probe = node.metrics.read_by(rights.rights().cloned());
    match probe.scrape(names).await {
        Ok(text) => ([(header::CONTENT_TYPE, CONTENT_TYPE)], text).into_response(),
        Err(error) => (StatusCode::SERVICE_UNAVAILABLE, error.to_string()).into_response(),
    }
}
