//! Plans that give partitions other replicas. Each says what it costs, and changes nothing: `reassignments`
//! carries it out.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::error::{ApiError, Refused};
use crate::extract::{Named, Params};
use crate::node::Node;
use crate::rights::{ClusterViewer, NOT_ALLOWED, UserRights};
use crate::visible::{HIDDEN, Visible};
use ottla_client::log_sizes::LogSizes;
use ottla_config::BalanceMode;
use ottla_metadata::balance::Weights;
use ottla_metadata::layout::Layout;
use ottla_metadata::plan::{
    Cost, NewReplicas, PlanError, Share, balanced, cost, crowded, resized, without,
};
use ottla_storage::offload;
use ottla_types::{ErrorCode, NodeId};

/// A reassignment plan and its cost. Nothing has changed yet.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct PlanView {
    /// The partitions whose replicas change or are reordered.
    moves: Vec<Move>,
    /// The bytes that are copied from one broker to another.
    copied_bytes: u64,
    /// The most bytes that any one broker sends or receives. Divide it by the throttle to get the minimum duration.
    busiest_bytes: u64,
    /// The number of partitions to copy whose size is unknown now. Their bytes come on top of `copied_bytes`.
    unknown_sizes: usize,
    /// The number of partitions with worse rack awareness: more of their replicas share a rack than before.
    crowded: usize,
    brokers: Vec<BrokerChange>,
}

/// The reassignment of one partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Move {
    pub topic: String,
    pub partition: i32,
    /// The broker ids of the current replicas, the preferred leader first.
    pub from: Vec<i32>,
    /// The broker ids of the target replicas.
    pub to: Vec<i32>,
}

/// What a plan changes for a broker.
#[derive(Debug, Serialize, ToSchema)]
struct BrokerChange {
    node_id: i32,
    before: ShareView,
    after: ShareView,
    /// The usable space on its disks, if it is known.
    usable_bytes: Option<u64>,
}

/// The load of a broker.
#[derive(Debug, PartialEq, Eq, Serialize, ToSchema)]
struct ShareView {
    replicas: usize,
    /// The number of partitions for which it is the preferred leader.
    leads: usize,
    size_bytes: u64,
}

impl From<Share> for ShareView {
    fn from(Share { replicas, leads, bytes }: Share) -> ShareView {
        ShareView { replicas, leads, size_bytes: bytes }
    }
}

/// Where the replicas of a decommissioned broker go.
#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct Leaving {
    /// The replacement broker; by default all other brokers.
    successor: Option<i32>,
}

/// The target replication factor of a topic.
#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct Replicas {
    /// The number of replicas that each partition gets.
    #[param(minimum = 1, maximum = 32767)]
    replicas: u16,
}

/// Plans a reassignment that balances all partitions across the brokers.
#[utoipa::path(
    get,
    path = "/api/v1/plans/balance",
    tag = "moves",
    responses((status = 200, body = PlanView), (status = "default", body = Refused))
)]
pub(super) async fn balance(
    State(node): State<Arc<Node>>,
    _: ClusterViewer,
    visible: Visible,
) -> Result<Json<PlanView>, ApiError> {
    if node.live.current().balance.chosen == Some(BalanceMode::Off) {
        let message = "ottla.balance is off, so that replicas stay where they are; set it to on-request \
                       to allow this";
        return Err(ApiError::kafka(ErrorCode::PolicyViolation, message));
    }
    let bandwidth = node.bandwidth().await;
    let make = move |layout: &Layout, sizes: &LogSizes| {
        Ok(balanced(layout, &Weights { bytes: sizes.largest(), bandwidth }))
    };
    plan(&node, &visible, make).await
}

/// Plans the decommissioning of a broker: all its replicas move off it, so that it can be shut down.
#[utoipa::path(
    get,
    path = "/api/v1/plans/without-broker/{id}",
    tag = "moves",
    params(("id" = i32, Path), Leaving),
    responses((status = 200, body = PlanView), (status = "default", body = Refused))
)]
pub(super) async fn without_broker(
    State(node): State<Arc<Node>>,
    _: ClusterViewer,
    visible: Visible,
    Named(id): Named<i32>,
    Params(Leaving { successor }): Params<Leaving>,
) -> Result<Json<PlanView>, ApiError> {
    plan(&node, &visible, move |layout, _| without(layout, NodeId(id), successor.map(NodeId))).await
}

/// Plans a change of a topic's replication factor.
#[utoipa::path(
    get,
    path = "/api/v1/plans/topics/{name}",
    tag = "moves",
    params(("name" = String, Path), Replicas),
    responses((status = 200, body = PlanView), (status = "default", body = Refused))
)]
pub(super) async fn of_topic(
    State(node): State<Arc<Node>>,
    _: ClusterViewer,
    rights: UserRights,
    visible: Visible,
    Named(name): Named<String>,
    Params(Replicas { replicas }): Params<Replicas>,
) -> Result<Json<PlanView>, ApiError> {
    let topics = BTreeSet::from([node.known_topic(&rights, &name)?.name.clone()]);
    plan(&node, &visible, move |layout, _| resized(layout, &topics, usize::from(replicas))).await
}

async fn plan(
    node: &Node,
    visible: &Visible,
    make: impl FnOnce(&Layout, &LogSizes) -> Result<NewReplicas, PlanError> + Send + 'static,
) -> Result<Json<PlanView>, ApiError> {
    let sizes = node.log_sizes().await;
    let layout = Layout::of(&node.image());
    check_idle(&layout)?;
    // Many partitions take seconds.
    let threads = node.schemas.offload();
    let planned = offload(&*threads, move || {
        let new = make(&layout, &sizes)?;
        Ok(view(&layout, &sizes, &new))
    });
    match planned.await {
        // A part of a plan would not do what the plan says.
        Ok(Ok(PlanView { moves, .. })) if moves.iter().any(|it| !visible.topic(&it.topic)) => {
            Err(ApiError::new(StatusCode::FORBIDDEN, NOT_ALLOWED, HIDDEN))
        }
        Ok(planned) => planned.map(Json).map_err(|error| visible.error(refusal(error))),
        Err(failed) => Err(ApiError::kafka(ErrorCode::UnknownServerError, failed.to_string())),
    }
}

/// Fails while partitions are being reassigned: a plan would count on what may yet be cancelled.
pub(super) fn check_idle(layout: &Layout) -> Result<(), ApiError> {
    match layout.reassigned().count() {
        0 => Ok(()),
        count => Err(ApiError::kafka(
            ErrorCode::ReassignmentInProgress,
            format!(
                "{count} partitions are still being reassigned; wait until that is done, or cancel \
                 that first"
            ),
        )),
    }
}

pub(super) fn refusal(error: PlanError) -> ApiError {
    let message = match &error {
        PlanError::SuccessorHasReplica { leaving, .. } => {
            format!("{error}; choose another one, or decommission broker {leaving}")
        }
        _ => error.to_string(),
    };
    let code = match error {
        PlanError::UnknownBroker(_) => ErrorCode::BrokerIdNotRegistered,
        PlanError::TooFewBrokers { .. }
        | PlanError::TooManyCordoned { .. }
        | PlanError::NoReplicas => ErrorCode::InvalidReplicationFactor,
        PlanError::OwnSuccessor(_)
        | PlanError::SuccessorAway(_)
        | PlanError::SuccessorCordoned(_)
        | PlanError::SuccessorHasReplica { .. }
        | PlanError::OnlyCopy { .. }
        | PlanError::NoRoom { .. }
        | PlanError::TooLittleDisk { .. } => ErrorCode::InvalidReplicaAssignment,
    };
    ApiError::kafka(code, message)
}

fn view(layout: &Layout, sizes: &LogSizes, new: &NewReplicas) -> PlanView {
    let Cost { shares, copied_bytes, busiest_bytes, unknown, .. } =
        cost(layout, &sizes.largest(), new);
    let ids = |nodes: &[NodeId]| nodes.iter().map(|node| node.0).collect();
    let moves = new.iter().map(|(name, to)| Move {
        topic: name.topic.as_str().to_owned(),
        partition: name.partition.0,
        from: layout.partitions.get(name).map(|held| ids(&held.replicas)).unwrap_or_default(),
        to: ids(to),
    });
    let brokers = shares.into_iter().map(|(node, [before, after])| BrokerChange {
        node_id: node.0,
        before: before.into(),
        after: after.into(),
        usable_bytes: sizes.usable_bytes(node),
    });
    PlanView {
        moves: moves.collect(),
        copied_bytes,
        busiest_bytes,
        unknown_sizes: unknown,
        crowded: crowded(layout, new).len(),
        brokers: brokers.collect(),
    }
}
