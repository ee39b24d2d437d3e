//! Wakes or cancels the sleepers of a queue, or counts those that this would change.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::api::queues::sleepers::read_offset;
use crate::api::search_params::{Case, SearchPlace, search_in};
use crate::error::{ApiError, ErrorDetail, Refused};
use crate::extract::{Body, Named};
use crate::node::Node;
use crate::rights::{UserRights, on_group, on_topic};
use crate::visible::Visible;
use ottla_client::shares::sleepers::{
    AlteredSleepers, SleeperAction, SleeperChange, SleeperChoice,
};
use ottla_record::SearchQuery;
use ottla_security::acl::Operation;
use ottla_types::{PartitionId, TimestampMs, TopicName, TopicPartition};

/// An action, and the delayed records that it applies to. Specify one of `offset`, `search` and `all`.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(in crate::api) struct NewSleeperChange {
    #[schema(inline)]
    action: Action,
    /// Only this topic.
    topic: Option<String>,
    /// Only this partition of `topic`.
    partition: Option<i32>,
    /// One record of `partition`.
    #[schema(minimum = 0)]
    offset: Option<i64>,
    search: Option<SleeperSearch>,
    /// All delayed records.
    #[serde(default)]
    all: bool,
    /// True to apply the action. Otherwise this is a dry run that only counts the records.
    #[serde(default)]
    execute: bool,
}

/// `wake`: records that are not due yet become due now. `cancel`: they are never delivered to this group, and
/// do not go to the DLQ.
#[derive(Debug, Clone, Copy, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = WakeOrCancel)]
enum Action {
    Wake,
    Cancel,
}

/// A text search among delayed records.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct SleeperSearch {
    /// The text. Case is ignored unless `case` is `exact`.
    #[serde(default)]
    query: String,
    /// The part of the record to search.
    #[serde(rename = "in")]
    #[schema(inline)]
    place: Option<SearchPlace>,
    #[schema(inline)]
    case: Option<Case>,
    /// The JSON path of the value's field to search, such as `customer.name`.
    json_path: Option<String>,
    /// Only records at or after this timestamp.
    from_ms: Option<i64>,
}

/// What a change has done, or would do.
#[derive(Debug, Serialize, ToSchema)]
pub(in crate::api) struct ChangedSleepers {
    is_dry_run: bool,
    /// The number of records in all partitions.
    records: i64,
    /// False if a partition has an `error`. Repeat the request to continue with the rest.
    is_complete: bool,
    /// Only those with records, an `unread_offset` or an `error`.
    partitions: Vec<ChangedSleepersOfPartition>,
}

/// What a change has done in one partition, or would do.
#[derive(Debug, Serialize, ToSchema)]
struct ChangedSleepersOfPartition {
    topic: String,
    partition: i32,
    records: i64,
    /// Selected records from this offset on are skipped, because the group has not read them yet.
    unread_offset: Option<i64>,
    /// Why it has stopped before the end.
    error: Option<ErrorDetail>,
}

impl NewSleeperChange {
    fn read(&self) -> Result<SleeperChange, ApiError> {
        if self.partition.is_some() && self.topic.is_none() {
            return Err(ApiError::invalid("say the topic of the partition"));
        }
        let choice = match (self.offset, &self.search, self.all) {
            (Some(_), None, false) if self.partition.is_none() => {
                return Err(ApiError::invalid("say the topic and the partition of the offset"));
            }
            (Some(offset), None, false) => SleeperChoice::Named([read_offset(offset)?].into()),
            (None, Some(search), false) => SleeperChoice::Found(search.read()?),
            (None, None, true) => SleeperChoice::All,
            _ => return Err(ApiError::invalid("say one of: an offset, a search, all")),
        };
        let action = match self.action {
            Action::Wake => SleeperAction::Wake,
            Action::Cancel => SleeperAction::Cancel,
        };
        Ok(SleeperChange { action, choice, executes: self.execute })
    }
}

impl SleeperSearch {
    fn read(&self) -> Result<SearchQuery, ApiError> {
        // An empty path would find every value.
        let json_path = self.json_path.clone().filter(|path| !path.is_empty());
        Ok(SearchQuery {
            text: self.query.clone(),
            ignores_case: self.case != Some(Case::Exact),
            place: search_in(self.place, json_path.as_deref())?,
            json_path,
            from: self.from_ms.map(TimestampMs),
        })
    }
}

/// Makes delayed records (delay or retry backoff) due now, cancels them, or counts them in a dry run.
///
/// The response comes once the change is durable. If the connection closes before that, the change may be
/// partly applied. Records in flight are not affected.
#[utoipa::path(
    post,
    path = "/api/v1/queues/{id}/sleepers",
    operation_id = "change_sleepers",
    tag = "queues",
    params(("X-Ottla-Console" = String, Header), ("id" = String, Path)),
    request_body = NewSleeperChange,
    responses(
        (status = 200, body = ChangedSleepers),
        (status = "default", body = Refused),
    )
)]
pub(in crate::api) async fn change(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    Named(id): Named<String>,
    Body(wanted): Body<NewSleeperChange>,
) -> Result<Json<ChangedSleepers>, ApiError> {
    // Each leader decides for itself, so a denial would leave the change half made.
    rights.check(&on_group(Operation::Read, &id))?;
    wanted.topic.iter().try_for_each(|topic| rights.check(&on_topic(Operation::Read, topic)))?;
    let (change, cluster) = (wanted.read()?, node.client(&rights)?);
    let topic = wanted.topic.as_deref().map(TopicName::new);
    let named = wanted.partition.map(|partition| vec![PartitionId(partition)]);
    let partitions = cluster.share_partitions(&id, topic.as_ref(), named.as_deref()).await?;
    for TopicPartition { topic, .. } in &partitions {
        rights
            .require_read(topic)
            .map_err(|error| Visible::of(&rights).about_topic(topic, error))?;
    }
    let _reservation = match wanted.search.is_some() {
        true => Some(node.memory.scan(&rights).await?),
        false => None,
    };
    let altered = cluster.alter_sleepers(&id, &partitions, &change).await?;
    let records: i64 = altered.iter().map(|it| it.count).sum();
    if change.executes {
        tracing::info!(group = ?id, action = ?change.action, records, "delayed records were changed");
    }
    Ok(Json(ChangedSleepers {
        is_dry_run: !change.executes,
        records,
        is_complete: altered.iter().all(|it| it.failure.is_none()),
        partitions: altered.into_iter().filter_map(of_partition).collect(),
    }))
}

fn of_partition(one: AlteredSleepers) -> Option<ChangedSleepersOfPartition> {
    let AlteredSleepers { partition, count, unread_offset, failure } = one;
    let has_any = count > 0 || unread_offset.is_some() || failure.is_some();
    has_any.then(|| ChangedSleepersOfPartition {
        topic: partition.topic.to_string(),
        partition: partition.partition.0,
        records: count,
        unread_offset: unread_offset.map(|offset| offset.0),
        error: failure.map(|failure| ApiError::from(failure).body().error),
    })
}
