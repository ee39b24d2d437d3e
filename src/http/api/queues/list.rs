//! Lists the queues. Also has what the lists of groups say about them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::State;
use futures::StreamExt;
use serde::Serialize;
use utoipa::ToSchema;

use crate::api::queues::queue::{QueueCounts, overview, unsent};
use crate::error::{ApiError, Refused};
use crate::node::Node;
use crate::visible::Visible;
use ottla_client::groups::listing::ListedGroup;
use ottla_client::shares::admin::ShareOffsets;
use ottla_client::shares::overview::QueueOverview;
use ottla_client::{ClientFailure, Cluster};

/// The longest wait for the counts. Queues are listed without them if they take longer.
const PATIENCE: Duration = Duration::from_secs(5);
const QUEUES_AT_ONCE: usize = 8;

/// All share groups.
#[derive(Debug, Serialize, ToSchema)]
pub(in crate::api) struct Queues {
    queues: Vec<QueueSummary>,
}

/// A queue in the list.
#[derive(Debug, Default, Serialize, ToSchema)]
struct QueueSummary {
    group_id: String,
    /// The group's state, as Kafka names it.
    state: String,
    members: Option<usize>,
    topics: Vec<String>,
    counts: QueueCounts,
    /// The number of stalled partitions: they deliver nothing although records are waiting.
    standstills: usize,
    /// The number of dead letters in its DLQ topic that were not redriven, of all groups that use the topic.
    dead_letters: Option<i64>,
}

/// Lists all share groups, sorted by id.
#[utoipa::path(
    get,
    path = "/api/v1/queues",
    operation_id = "list_queues",
    tag = "queues",
    responses((status = 200, body = Queues), (status = "default", body = Refused))
)]
pub(in crate::api) async fn list(
    State(node): State<Arc<Node>>,
    visible: Visible,
) -> Result<Json<Queues>, ApiError> {
    let cluster = node.own_client()?;
    let mut queues = BTreeMap::new();
    for ListedGroup { group_id, state, .. } in cluster.list_share_groups().await? {
        queues.insert(group_id.clone(), QueueSummary { group_id, state, ..Default::default() });
    }
    queues.retain(|id, _| visible.group(id));
    let ids: Vec<String> = queues.keys().cloned().collect();
    let summaries =
        futures::stream::iter(ids).map(move |id| summary(Arc::clone(&node), visible.clone(), id));
    let summaries = summaries.buffer_unordered(QUEUES_AT_ONCE);
    let mut summaries = summaries.take_until(tokio::time::sleep(PATIENCE)).boxed();
    while let Some(summary) = summaries.next().await {
        // One coordinator that is away does not hide the other queues.
        queues.extend(summary.ok().map(|it| (it.group_id.clone(), it)));
    }
    Ok(Json(Queues { queues: queues.into_values().collect() }))
}

async fn summary(
    node: Arc<Node>,
    visible: Visible,
    id: String,
) -> Result<QueueSummary, ClientFailure> {
    let QueueOverview { group, partitions, dead_letters, .. } =
        overview(&node, &visible, &id).await?;
    let dead_letters = unsent(&node, dead_letters.as_ref()).await;
    let mut topics: Vec<String> =
        partitions.iter().map(|it| it.partition.topic.to_string()).collect();
    topics.dedup();
    Ok(QueueSummary {
        members: Some(group.members.len()),
        group_id: group.group_id,
        state: group.state,
        topics,
        counts: QueueCounts::of(&partitions, node.clock.wall()),
        standstills: partitions.iter().filter(|it| it.standstill.is_some()).count(),
        dead_letters,
    })
}

/// A share group among the other groups.
#[derive(Debug)]
pub(in crate::api) struct ShareGroup {
    pub listed: ListedGroup,
    pub members: usize,
    /// Empty if they did not come in time.
    pub offsets: ShareOffsets,
}

impl ShareGroup {
    /// None if that of any partition is not known.
    pub fn lag(&self) -> Option<i64> {
        let lags = self.offsets.values().map(|offset| offset.lag);
        lags.reduce(|one, other| Some(one?.saturating_add(other?))).flatten()
    }
}

/// Lists the share groups, and waits for their members and offsets for `patience` at most.
pub(in crate::api) async fn share_groups(
    cluster: &Cluster,
    visible: &Visible,
    patience: Duration,
) -> Result<Vec<ShareGroup>, ClientFailure> {
    let mut listed = cluster.list_share_groups().await?;
    listed.retain(|group| visible.group(&group.group_id));
    let ids: Vec<String> = listed.iter().map(|group| group.group_id.clone()).collect();
    let (described, offsets) = tokio::join!(
        tokio::time::timeout(patience, cluster.describe_share_groups(&ids)),
        tokio::time::timeout(patience, cluster.share_offsets_of(&ids)),
    );
    let described = described.ok().and_then(Result::ok).unwrap_or_default();
    let mut offsets = offsets.ok().and_then(Result::ok).unwrap_or_default();
    let group = |listed: ListedGroup| {
        let described = described.get(&listed.group_id).and_then(|it| it.as_ref().ok());
        let mut offsets = offsets.remove(&listed.group_id).and_then(Result::ok).unwrap_or_default();
        offsets.retain(|partition, _| visible.topic(&partition.topic));
        ShareGroup { members: described.map_or(0, |group| group.members.len()), offsets, listed }
    };
    Ok(listed.into_iter().map(group).collect())
}
