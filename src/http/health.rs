//! Reports the node's health, for load balancers, container engines and people.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use serde::Serialize;
use utoipa::ToSchema;

use crate::error::ApiError;
use crate::node::Node;
use ottla_broker::health::{Health, HealthState};

const LIVE: &str = "/healthz";
const READY: &str = "/readyz";

/// True if `path` only reports the node's health. Such requests may use any host name.
pub(super) fn is_about_health(path: &str) -> bool {
    [LIVE, READY].contains(&path)
}

/// The state of a node.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct Readiness {
    node_id: i32,
    /// `broker`, `controller`, or both.
    roles: Vec<&'static str>,
    /// `ready`, or the reason why it is not: `starting`, `joining`, `unregistered`, `fenced`,
    /// `disk_full`, `catching_up`, `stopping`.
    state: &'static str,
    /// An explanation of the state.
    reason: String,
}

/// Liveness probe: responds if this process is running.
#[utoipa::path(get, path = "/healthz", tag = "health", responses((status = 200, body = String)))]
pub(super) async fn live() -> &'static str {
    "ok"
}

/// Readiness probe: reports whether this node is in service and caught up, or what is missing.
#[utoipa::path(
    get,
    path = "/readyz",
    tag = "health",
    responses((status = 200, body = Readiness), (status = 503, body = Readiness))
)]
pub(super) async fn ready(State(node): State<Arc<Node>>) -> (StatusCode, Json<Readiness>) {
    readiness(node.probe.health())
}

/// Responds to requests before the node has started.
pub(super) fn while_starting(path: &str, health: &Health) -> Response {
    match path {
        LIVE => "ok".into_response(),
        READY => readiness(health.clone()).into_response(),
        _ => {
            let message = format!("this node starts: {}. Ask again in a moment", health.reason);
            ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "STARTING", message).into_response()
        }
    }
}

fn readiness(health: Health) -> (StatusCode, Json<Readiness>) {
    let status = match health.state {
        HealthState::Ready => StatusCode::OK,
        HealthState::Starting
        | HealthState::Joining
        | HealthState::Unregistered
        | HealthState::Fenced
        | HealthState::DiskFull
        | HealthState::CatchingUp
        | HealthState::Stopping => StatusCode::SERVICE_UNAVAILABLE,
    };
    let readiness = Readiness {
        node_id: health.node_id.0,
        roles: health.roles,
        state: health.state.name(),
        reason: health.reason,
    };
    (status, Json(readiness))
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_types::NodeId;

    #[test]
    fn readiness_is_503_in_every_state_but_ready() {
        for (state, status) in [
            (HealthState::Starting, 503),
            (HealthState::Joining, 503),
            (HealthState::Unregistered, 503),
            (HealthState::Fenced, 503),
            (HealthState::DiskFull, 503),
            (HealthState::CatchingUp, 503),
            (HealthState::Stopping, 503),
            (HealthState::Ready, 200),
        ] {
            let reason = "so".to_owned();
            let health = Health { node_id: NodeId(7), roles: vec!["broker"], state, reason };
            assert_eq!(readiness(health).0.as_u16(), status, "{state:?}");
        }
    }
}
