//! The brokers side by side: what each has, and the removal of one for good.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use serde::Serialize;
use utoipa::ToSchema;

use crate::api::cluster::{BrokerView, brokers};
use crate::error::{ApiError, Refused};
use crate::extract::Named;
use crate::node::Node;
use crate::rights::{ClusterViewer, UserRights, on_cluster};
use ottla_client::log_sizes::LogSizes;
use ottla_metadata::Image;
use ottla_security::acl::Operation;
use ottla_types::{ErrorCode, NodeId};

/// All brokers.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct Brokers {
    brokers: Vec<BrokerHolding>,
    /// The controllers, which keep the metadata. A new broker needs them in
    /// `controller.quorum.bootstrap.servers`.
    controllers: Vec<ControllerAddress>,
}

/// The address of a controller.
#[derive(Debug, Serialize, ToSchema)]
struct ControllerAddress {
    node_id: i32,
    host: String,
    port: u16,
}

/// A broker with its replica counts and disk usage.
#[derive(Debug, Serialize, ToSchema)]
struct BrokerHolding {
    #[serde(flatten)]
    broker: BrokerView,
    /// The number of partitions for which it is the preferred leader.
    preferred: usize,
    /// The size of its logs; null if it did not answer.
    size_bytes: Option<u64>,
    /// The usable space on its disks, if it is known.
    usable_bytes: Option<u64>,
    /// The number of replicas that reassignments are adding to it.
    arriving: usize,
    /// The number of replicas that reassignments are removing from it.
    leaving: usize,
    /// True if all its log directories are cordoned, so that it gets no new replicas.
    is_cordoned: bool,
    /// True if the node is a controller too.
    is_controller: bool,
}

/// Lists all brokers with their replica counts and disk usage.
#[utoipa::path(
    get,
    path = "/api/v1/brokers",
    tag = "cluster",
    responses((status = 200, body = Brokers))
)]
pub(super) async fn list(State(node): State<Arc<Node>>, _: ClusterViewer) -> Json<Brokers> {
    let sizes = node.log_sizes().await;
    let image = node.image();
    let voters = node.controller.quorum().voters;
    let ids = voters.iter().map(|voter| voter.node_id).collect();
    let controllers = voters.into_iter().map(|voter| ControllerAddress {
        node_id: voter.node_id.0,
        host: voter.host,
        port: voter.port,
    });
    Json(Brokers {
        brokers: holdings(brokers(&image, &node.consoles), &image, &sizes, &ids),
        controllers: controllers.collect(),
    })
}

fn holdings(
    views: Vec<BrokerView>,
    image: &Image,
    sizes: &LogSizes,
    voters: &BTreeSet<NodeId>,
) -> Vec<BrokerHolding> {
    #[derive(Default)]
    struct Counts {
        preferred: usize,
        arriving: usize,
        leaving: usize,
    }
    let mut counts: BTreeMap<NodeId, Counts> = BTreeMap::new();
    for (_, _, partition) in image.partitions() {
        if let Some(node) = partition.preferred_leader() {
            counts.entry(node).or_default().preferred += 1;
        }
        for node in &partition.adding {
            counts.entry(*node).or_default().arriving += 1;
        }
        for node in &partition.removing {
            counts.entry(*node).or_default().leaving += 1;
        }
    }
    let holding = |broker: BrokerView| {
        let id = NodeId(broker.node_id);
        let Counts { preferred, arriving, leaving } = counts.remove(&id).unwrap_or_default();
        BrokerHolding {
            preferred,
            size_bytes: sizes.of_broker(id),
            usable_bytes: sizes.usable_bytes(id),
            arriving,
            leaving,
            is_cordoned: image.broker(id).is_some_and(|broker| broker.is_cordoned()),
            is_controller: voters.contains(&id),
            broker,
        }
    };
    views.into_iter().map(holding).collect()
}

/// Unregisters a broker permanently. It must be shut down and have no replicas.
#[utoipa::path(
    delete,
    path = "/api/v1/brokers/{id}",
    tag = "cluster",
    params(("X-Ottla-Console" = String, Header), ("id" = i32, Path)),
    responses((status = 204), (status = "default", body = Refused))
)]
pub(super) async fn unregister(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    Named(id): Named<i32>,
) -> Result<StatusCode, ApiError> {
    // The conflicts below tell of all partitions.
    rights.check(&on_cluster(Operation::Alter))?;
    let image = node.image();
    let broker = image.broker(NodeId(id)).ok_or_else(|| {
        ApiError::kafka(ErrorCode::BrokerIdNotRegistered, format!("there is no broker {id}"))
    })?;
    let conflict = |code, message| Err(ApiError::new(StatusCode::CONFLICT, code, message));
    if !broker.fenced {
        return conflict(
            "BROKER_IN_SERVICE",
            format!("broker {id} is running; switch it off first"),
        );
    }
    let held = image.partitions().filter(|(_, _, it)| it.replicas.contains(&NodeId(id))).count();
    if held > 0 {
        let message = format!(
            "{held} partitions still count on a replica of broker {id}; move them off it first"
        );
        return conflict("BROKER_HAS_REPLICAS", message);
    }
    node.client(&rights)?.unregister_broker(NodeId(id)).await?;
    node.until(|image| image.broker(NodeId(id)).is_none()).await;
    Ok(StatusCode::NO_CONTENT)
}
