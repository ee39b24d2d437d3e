//! Starts copies of topics, shows their progress and stops them.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::api::copier::{need_to_settle, settle, trace, while_filled};
use crate::api::copy_list::{CopyStatus, OneCopy};
use crate::api::topic::topic_partitions;
use crate::error::{ApiError, Refused};
use crate::extract::{Body, Named};
use crate::node::Node;
use crate::rights::{UserRights, on_topic};
use crate::visible::Visible;
use ottla_client::admin::NewTopic;
use ottla_client::copying::{Copied, Copying};
use ottla_client::log_offsets::LogPoint;
use ottla_metadata::Topic;
use ottla_metadata::topic_name::CONSUMER_OFFSETS;
use ottla_security::acl::{Operation, ResourceType};
use ottla_types::{ErrorCode, NodeId, Offset, PartitionId, TopicName};

/// The longest wait for leaders to report the remaining offsets of a copy that this node does not
/// make.
const PATIENCE: Duration = Duration::from_secs(2);

/// A new topic modelled on an existing one.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct NewCopy {
    /// The topic to copy: its partitions, its replication factor and its configuration.
    from: String,
    /// The name of the new topic.
    to: String,
    /// True to copy the records too, up to the current end.
    #[serde(default)]
    records: bool,
}

/// The new topic.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct CopyMade {
    name: String,
    /// The running copy of the records; null if they are not copied.
    copy: Option<CopyView>,
}

/// The copy to a topic.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct CopyOfTopic {
    /// Null if no node is copying to this topic or has done so recently.
    copy: Option<CopyView>,
}

/// A copy of records.
#[derive(Debug, Serialize, ToSchema)]
struct CopyView {
    from: String,
    to: String,
    state: CopyState,
    /// The reason why it failed.
    reason: Option<String>,
    /// The node that runs the copy.
    node_id: i32,
    /// The number of copied records; null if only the copying node knows it.
    records: Option<u64>,
    /// The total number of offsets to copy; null if only the copying node knows it.
    total_offsets: Option<i64>,
    /// The number of offsets that are left.
    left_offsets: i64,
}

/// The state of a copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum CopyState {
    Running,
    Done,
    Stopped,
    Failed,
    /// The copying node stopped before the copy was complete.
    CutOff,
    /// Another node runs the copy. Ask that node for details.
    Elsewhere,
}

/// Creates a topic like another one, and optionally copies its records.
///
/// Keys stay in their partitions. Headers, timestamps and tombstones are kept. Record offsets are not
/// preserved. Groups' committed offsets are not copied, nor are records that are produced later.
#[utoipa::path(
    post,
    path = "/api/v1/copies",
    tag = "topics",
    params(("X-Ottla-Console" = String, Header)),
    request_body = NewCopy,
    responses(
        (status = 201, body = CopyMade),
        (status = "default", body = Refused),
    )
)]
pub(super) async fn create(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    Body(wanted): Body<NewCopy>,
) -> Result<(StatusCode, Json<CopyMade>), ApiError> {
    let mut needs = on_topic(Operation::DescribeConfigs, &wanted.from).to_vec();
    if wanted.records {
        needs.extend(on_topic(Operation::Read, &wanted.from));
        needs.extend(on_topic(Operation::Write, &wanted.to));
        needs.extend(need_to_settle(&wanted.to));
    }
    let rights = rights.with(needs)?;
    let source = node.known_topic(&rights, &wanted.from)?;
    let spans = match wanted.records {
        true => {
            node.copies.check_room()?;
            Some(spans(&node, &rights, &source).await?)
        }
        false => None,
    };
    let configs = match spans {
        Some(_) => while_filled(&source.configs),
        None => BTreeMap::clone(&source.configs),
    };
    let topic = NewTopic {
        name: wanted.to.clone(),
        partitions: i32::try_from(source.partitions.len()).ok(),
        replication_factor: i16::try_from(source.replication_factor()).ok(),
        assignment: Vec::new(),
        configs: configs.into_iter().collect(),
    };
    node.create_topic(&rights, &topic).await?;
    let Some(spans) = spans else {
        return Ok((StatusCode::CREATED, Json(CopyMade { name: wanted.to, copy: None })));
    };
    let target = node.known_topic(&rights, &wanted.to)?.id;
    let copied = Copied { from: source.name.clone(), to: TopicName::new(&wanted.to), spans };
    let copy =
        OneCopy::begin(&node, rights, Copying::new(copied), target, Arc::clone(&source.configs));
    let copy = Some(view(&node, &copy));
    Ok((StatusCode::CREATED, Json(CopyMade { name: wanted.to, copy })))
}

type Spans = BTreeMap<PartitionId, Range<Offset>>;

/// The current range of offsets in each partition of a topic.
async fn spans(node: &Node, rights: &UserRights, topic: &Topic) -> Result<Spans, ApiError> {
    let cluster = node.client(rights)?;
    let partitions = topic_partitions(topic);
    let starts = cluster.log_offsets(&partitions, LogPoint::Start, true).await?;
    let ends = cluster.log_offsets(&partitions, LogPoint::End, true).await?;
    let mut spans = Spans::new();
    for topic_partition in partitions {
        let (Some(&start), Some(&end)) = (starts.get(&topic_partition), ends.get(&topic_partition))
        else {
            return Err(ApiError::kafka(
                ErrorCode::LeaderNotAvailable,
                format!("{topic_partition} has no leader: its records cannot be copied now"),
            ));
        };
        spans.insert(topic_partition.partition, start..end);
    }
    Ok(spans)
}

fn view(node: &Node, copy: &OneCopy) -> CopyView {
    let (copied, progress, status) =
        (copy.copying.copied(), copy.copying.progress(), copy.status());
    let total = copied.spans.values().map(|span| span.end.since(span.start)).sum();
    let left = copied.spans.iter().map(|(partition, span)| {
        span.end.since(progress.reached.get(partition).copied().unwrap_or(span.start))
    });
    let (state, reason) = match status {
        CopyStatus::Running => (CopyState::Running, None),
        CopyStatus::Done => (CopyState::Done, None),
        CopyStatus::Stopped => (CopyState::Stopped, None),
        CopyStatus::Failed(reason) => (CopyState::Failed, Some(reason)),
    };
    CopyView {
        from: copied.from.as_str().to_owned(),
        to: copied.to.as_str().to_owned(),
        reason,
        node_id: node.id().0,
        records: Some(progress.records),
        total_offsets: Some(total),
        left_offsets: if state == CopyState::Done { 0 } else { left.sum() },
        state,
    }
}

/// Shows the progress or the result of the copy to a topic.
#[utoipa::path(
    get,
    path = "/api/v1/copies/{to}",
    tag = "topics",
    params(("to" = String, Path)),
    responses(
        (status = 200, body = CopyOfTopic),
        (status = "default", body = Refused),
    )
)]
pub(super) async fn show(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    visible: Visible,
    Named(to): Named<String>,
) -> Result<Json<CopyOfTopic>, ApiError> {
    let topic = node.known_topic(&rights, &to)?;
    let copy = match node.copies.find(&to).filter(|copy| copy.target == topic.id) {
        Some(copy) => Some(view(&node, &copy)),
        None => traced(&node, &to).await?,
    };
    let copy = copy.filter(|copy| visible.topic(&copy.from));
    Ok(Json(CopyOfTopic { copy }))
}

/// Finds a copy that another node is making, or that was cut off, by the consumer group that
/// records its progress.
async fn traced(node: &Node, to: &str) -> Result<Option<CopyView>, ApiError> {
    let image = node.image();
    // Querying a group would create the topic.
    if image.topic(CONSUMER_OFFSETS).is_none() {
        return Ok(None);
    }
    let cluster = node.own_client()?;
    let groups: BTreeMap<String, NodeId> =
        image.brokers.values().map(|it| (trace(it.node_id, to), it.node_id)).collect();
    let names: Vec<String> = groups.keys().cloned().collect();
    for (group, committed) in cluster.committed_offsets_of(&names).await? {
        let Some(&by) = groups.get(&group) else { continue };
        let committed = committed.unwrap_or_default();
        let Some(first) = committed.keys().next() else { continue };
        let partitions = committed.keys().cloned().collect();
        let ends = cluster.log_offsets_now(&partitions, LogPoint::End, PATIENCE).await;
        let left = committed
            .iter()
            .filter_map(|(partition, it)| Some(ends.get(partition)?.since(it.offset)));
        let is_up = image.broker(by).is_some_and(|broker| !broker.fenced);
        return Ok(Some(CopyView {
            from: first.topic.as_str().to_owned(),
            to: to.to_owned(),
            state: match by != node.id() && is_up {
                true => CopyState::Elsewhere,
                false => CopyState::CutOff,
            },
            reason: None,
            node_id: by.0,
            records: None,
            total_offsets: None,
            left_offsets: left.map(|left| left.max(0)).sum(),
        }));
    }
    Ok(None)
}

/// Stops the copy to a topic. Copied records stay.
///
/// If the copy was interrupted (`cut_off`), its state is discarded.
#[utoipa::path(
    delete,
    path = "/api/v1/copies/{to}",
    tag = "topics",
    params(("X-Ottla-Console" = String, Header), ("to" = String, Path)),
    responses(
        (status = 204),
        (status = "default", body = Refused),
    )
)]
pub(super) async fn stop(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    Named(to): Named<String>,
) -> Result<StatusCode, ApiError> {
    rights.check(&need_to_settle(&to))?;
    if let Some(copy) = node.copies.find(&to).filter(|it| it.status() == CopyStatus::Running) {
        copy.stop().await;
        return Ok(StatusCode::NO_CONTENT);
    }
    let not_here = |message| ApiError::kafka(ErrorCode::ResourceNotFound, message);
    match traced(&node, &to).await? {
        Some(copy) if copy.state == CopyState::CutOff => {
            let group = trace(NodeId(copy.node_id), &to);
            if let Some(source) = node.image().topic(&copy.from) {
                let allowed =
                    rights.require(Operation::DescribeConfigs, ResourceType::Topic, &copy.from);
                allowed.map_err(|error| Visible::of(&rights).about_topic(&copy.from, error))?;
                settle(&*node.client(&rights)?, &to, &source.configs).await?;
            }
            let outcomes = node.own_client()?.delete_groups(&[group]).await?;
            outcomes.into_values().collect::<Result<(), _>>()?;
            Ok(StatusCode::NO_CONTENT)
        }
        Some(copy) => Err(not_here(format!(
            "node {} makes this copy: stop it there, or delete the topic '{to}'",
            copy.node_id
        ))),
        None => Err(not_here(format!("nothing is being copied to '{to}'"))),
    }
}
