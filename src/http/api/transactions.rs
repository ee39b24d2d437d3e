//! Shows the open transactions at which readers of committed messages wait, and the transactions that
//! were aborted.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use serde::Serialize;
use utoipa::ToSchema;

use crate::api::topic::topic_partitions;
use crate::error::{ApiError, Refused};
use crate::extract::Named;
use crate::node::Node;
use crate::rights::UserRights;
use crate::visible::Visible;
use ottla_client::transactions::OpenTransaction;
use ottla_client::waiting;
use ottla_types::TimestampMs;

/// The open transactions in a topic.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct OpenTransactions {
    /// The first one of each partition.
    transactions: Vec<Waiting>,
}

/// An open transaction.
#[derive(Debug, Serialize, ToSchema)]
struct Waiting {
    partition: i32,
    /// The offset of its first message. `read_committed` consumers cannot read past it.
    offset: i64,
    producer_id: i64,
    /// Null if no coordinator knows the transaction. It is then a hanging transaction, and never ends by itself.
    transactional_id: Option<String>,
    /// The time when it began, in milliseconds since the epoch.
    since_ms: Option<i64>,
    /// A summary in one sentence.
    explanation: String,
}

/// Shows the open transactions that block `read_committed` consumers of a topic.
#[utoipa::path(
    get,
    path = "/api/v1/topics/{name}/transactions",
    tag = "topics",
    params(("name" = String, Path)),
    responses((status = 200, body = OpenTransactions), (status = "default", body = Refused))
)]
pub(super) async fn of_topic(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    visible: Visible,
    Named(name): Named<String>,
) -> Result<Json<OpenTransactions>, ApiError> {
    rights.require_read(&name)?;
    let partitions = topic_partitions(&*node.known_topic(&rights, &name)?);
    // To the user's own client a transaction with a hidden id would seem to hang.
    let open = node.own_client()?.holding_back(&partitions).await?;
    let now = node.clock.wall();
    let transactions = open.iter().map(|transaction| waiting(transaction, &visible, now)).collect();
    Ok(Json(OpenTransactions { transactions }))
}

/// Aborted transactions and fenced producers.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct Interruptions {
    /// The last ones of each transactional id, the newest first.
    interruptions: Vec<Interruption>,
}

/// An aborted transaction or a fenced producer, or several similar ones in a row.
#[derive(Debug, Serialize, ToSchema)]
struct Interruption {
    transactional_id: String,
    /// The time, in milliseconds since the epoch.
    at_ms: i64,
    /// What happened, and why.
    sentence: String,
}

/// Lists the last aborted transactions and fenced producers of each transactional id.
#[utoipa::path(
    get,
    path = "/api/v1/transactions/interruptions",
    tag = "cluster",
    responses((status = 200, body = Interruptions), (status = "default", body = Refused))
)]
pub(super) async fn interruptions(
    State(node): State<Arc<Node>>,
    visible: Visible,
) -> Result<Json<Interruptions>, ApiError> {
    let known = node.own_client()?.interruptions(None).await?.into_iter().rev();
    let known = known.filter(|it| visible.transaction(&it.id) && visible.text(&it.sentence));
    let interruptions = known.map(|it| Interruption {
        transactional_id: it.id,
        at_ms: it.at.0,
        sentence: it.sentence,
    });
    Ok(Json(Interruptions { interruptions: interruptions.collect() }))
}

fn waiting(open: &OpenTransaction, visible: &Visible, now: TimestampMs) -> Waiting {
    let known = open.known.as_ref().filter(|(id, _)| visible.transaction(id));
    let explanation = match known.is_none() && open.known.is_some() {
        true => format!(
            "{} waits at offset {} for a transaction of producer {}",
            open.partition, open.first_offset, open.producer_id
        ),
        false => waiting::explain(open, now),
    };
    Waiting {
        partition: open.partition.partition.0,
        offset: open.first_offset.0,
        producer_id: open.producer_id.0,
        transactional_id: known.map(|(id, _)| id.clone()),
        since_ms: known.and_then(|(_, described)| described.started_at).map(|at| at.0),
        explanation,
    }
}
