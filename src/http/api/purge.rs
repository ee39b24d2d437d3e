//! Empties a topic: its messages are deleted, the topic remains, and its offsets continue from
//! where they were.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::error::{ApiError, ErrorDetail, Refused};
use crate::extract::{Body, Named};
use crate::node::Node;
use crate::rights::{UserRights, on_topic};
use ottla_client::ClientFailure;
use ottla_security::acl::Operation;
use ottla_types::{ErrorCode, Offset, TopicPartition};

/// The protocol's value for the end of the committed records.
const UP_TO_THE_END: Offset = Offset(-1);

/// The messages to delete.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Purge {
    /// Only the messages of these partitions; null: those of all.
    #[schema(value_type = Option<Vec<i32>>)]
    partitions: Option<BTreeSet<i32>>,
}

/// The result for each partition.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct Purged {
    partitions: Vec<PurgedPartition>,
}

/// The result for one partition.
#[derive(Debug, Serialize, ToSchema)]
struct PurgedPartition {
    partition: i32,
    /// The log start offset after the deletion; null if nothing was deleted.
    start_offset: Option<i64>,
    /// The reason why nothing was deleted.
    error: Option<ErrorDetail>,
}

/// Deletes all messages of a topic, or of some of its partitions, up to the current end.
#[utoipa::path(
    post,
    path = "/api/v1/topics/{name}/purge",
    tag = "topics",
    params(("X-Ottla-Console" = String, Header), ("name" = String, Path)),
    request_body = Purge,
    responses(
        (status = 200, body = Purged),
        (status = "default", body = Refused),
    )
)]
pub(super) async fn purge(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    Named(name): Named<String>,
    Body(purge): Body<Purge>,
) -> Result<Json<Purged>, ApiError> {
    let deleting = delete_records(&node, &rights, &name, purge);
    node.decided_by_brokers(&rights, &on_topic(Operation::Delete, &name), deleting).await
}

async fn delete_records(
    node: &Node,
    rights: &UserRights,
    name: &str,
    purge: Purge,
) -> Result<Json<Purged>, ApiError> {
    let offsets = match purge.partitions {
        None => all(node, rights, name, None)?,
        Some(partitions) if partitions.is_empty() => {
            return Err(ApiError::invalid("say which partitions, or null for all"));
        }
        Some(partitions) => {
            let mut chosen = BTreeMap::new();
            for partition in partitions {
                chosen.extend(all(node, rights, name, Some(partition))?);
            }
            chosen
        }
    };
    let outcomes = node.client(rights)?.delete_records(&offsets).await?;
    let mut partitions = Vec::new();
    let mut last_error = None;
    for (topic_partition, outcome) in outcomes {
        let outcome = outcome.map_err(|failure| refusal(name, failure));
        let error = outcome.as_ref().err().cloned();
        partitions.push(PurgedPartition {
            partition: topic_partition.partition.0,
            start_offset: outcome.ok().map(|offset| offset.0),
            error: error.clone().map(|error| error.body().error),
        });
        last_error = error.or(last_error);
    }
    match last_error {
        // If nothing at all was deleted, the request has failed.
        Some(error) if partitions.iter().all(|it| it.error.is_some()) => Err(error),
        _ => Ok(Json(Purged { partitions })),
    }
}

fn all(
    node: &Node,
    rights: &UserRights,
    topic: &str,
    only: Option<i32>,
) -> Result<BTreeMap<TopicPartition, Offset>, ApiError> {
    let partitions = node.partitions(rights, topic, only)?;
    Ok(partitions.into_iter().map(|partition| (partition, UP_TO_THE_END)).collect())
}

/// Adds an explanation that names the topic: the protocol returns only an error code.
fn refusal(topic: &str, failure: ClientFailure) -> ApiError {
    match failure.code() {
        Some(code @ ErrorCode::PolicyViolation) => ApiError::kafka(
            code,
            format!(
                "'{topic}' is compacted or mirrored, and its records cannot be deleted by offset: that needs \
                 'delete' in cleanup.policy, and 'ottla mirror promote' for a mirrored topic"
            ),
        ),
        Some(code @ ErrorCode::InvalidTopicException) => {
            ApiError::kafka(code, format!("'{topic}' belongs to the brokers: it cannot be emptied"))
        }
        _ => failure.into(),
    }
}
