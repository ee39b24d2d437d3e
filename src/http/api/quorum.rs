//! Shows the metadata quorum.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use serde::Serialize;
use utoipa::ToSchema;

use crate::error::{ApiError, Refused};
use crate::node::Node;
use crate::rights::{ClusterViewer, UserRights};
use ottla_protocol::messages::describe_quorum::ReplicaState;

/// The metadata quorum as its leader sees it.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct Quorum {
    leader: Option<i32>,
    term: i32,
    /// The high watermark of the metadata log: one past the last committed entry.
    high_watermark: i64,
    voters: Vec<Member>,
    /// Members without a vote.
    observers: Vec<Member>,
}

/// A member of the quorum.
#[derive(Debug, PartialEq, Eq, Serialize, ToSchema)]
struct Member {
    node_id: i32,
    /// Its log end offset; null if it is not known.
    log_end: Option<i64>,
    /// The number of entries that it lags behind the leader; null if it is not known.
    lag: Option<i64>,
    /// The last time it was caught up with the leader; null if it is not known.
    last_caught_up_ms: Option<i64>,
}

/// Shows the metadata quorum.
#[utoipa::path(
    get,
    path = "/api/v1/quorum",
    tag = "cluster",
    responses((status = 200, body = Quorum), (status = "default", body = Refused))
)]
pub(super) async fn show(
    State(node): State<Arc<Node>>,
    _: ClusterViewer,
    rights: UserRights,
) -> Result<Json<Quorum>, ApiError> {
    let response = node.client(&rights)?.describe_quorum().await?;
    let quorum = response.topics.into_iter().flat_map(|topic| topic.partitions).next();
    let quorum = quorum.unwrap_or_default();
    let end = quorum.current_voters.iter().map(|voter| voter.log_end_offset).max().unwrap_or(-1);
    let members = |replicas: &[ReplicaState]| replicas.iter().map(|it| member(it, end)).collect();
    Ok(Json(Quorum {
        leader: known(quorum.leader_id.into()).and_then(|leader| leader.try_into().ok()),
        term: quorum.leader_epoch,
        high_watermark: quorum.high_watermark,
        voters: members(&quorum.current_voters),
        observers: members(&quorum.observers),
    }))
}

fn member(replica: &ReplicaState, end: i64) -> Member {
    let log_end = known(replica.log_end_offset);
    Member {
        node_id: replica.replica_id,
        log_end,
        lag: log_end.map(|log_end| (end - log_end).max(0)),
        last_caught_up_ms: known(replica.last_caught_up_timestamp),
    }
}

/// The protocol uses -1 for unknown values.
fn known(number: i64) -> Option<i64> {
    (number >= 0).then_some(number)
}
