//! Carries out the plans of `plans`, shows how far they are, and cancels them. Everything that is under way stands
//! in the cluster's metadata: whichever node is asked knows it, and it goes on without this node.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::api::pace::{Copies, Copying, Estimate};
use crate::api::plans::{Move, check_idle, refusal};
use crate::error::{ApiError, ErrorDetail, Refused};
use crate::extract::Body;
use crate::node::Node;
use crate::rights::{ClusterViewer, UserRights, on_cluster};
use crate::visible::Visible;
use ottla_client::ClientFailure;
use ottla_client::log_sizes::LogSizes;
use ottla_client::throttles::{RATES, REPLICAS};
use ottla_metadata::layout::{Held, Layout};
use ottla_metadata::plan::{NewReplicas, cost};
use ottla_metadata::{ConfigResource, Image, Topic};
use ottla_security::acl::{Acl, Operation, ResourceType};
use ottla_types::{ErrorCode, NodeId, TopicPartition};

/// The largest body with a plan, enough for some hundred thousand partitions.
pub(super) const MAX_PLAN_BYTES: usize = 32 << 20;
/// The most partitions that are shown one by one.
const MAX_SHOWN: usize = 50;

/// The partition reassignments in progress.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct Reassignments {
    /// The number of these partitions.
    partitions: usize,
    /// The number of partitions that were completed since this node began to track progress.
    done_partitions: usize,
    /// The bytes copied since this node began to track progress.
    copied_bytes: u64,
    /// The bytes that are still to be copied.
    left_bytes: u64,
    /// The rate at which `left_bytes` shrinks per second; null if it is not known yet, or nothing is being copied.
    bytes_per_s: Option<u64>,
    /// The estimated time until all is copied; null if it is not known.
    left_s: Option<u64>,
    /// The replication throttle of each broker, in bytes per second. It may be left over from an earlier reassignment.
    throttle: Option<i64>,
    /// The brokers that should get replicas, but are out of service.
    waits_for: Vec<i32>,
    /// The partitions with the most bytes to copy, at most 50.
    largest: Vec<Moving>,
}

/// A partition that is being reassigned.
#[derive(Debug, Serialize, ToSchema)]
struct Moving {
    topic: String,
    partition: i32,
    /// The brokers on which a replica is being added.
    adding: Vec<i32>,
    /// The brokers from which a replica is being removed.
    removing: Vec<i32>,
    /// The bytes that are still to be copied; null if that is not known.
    left_bytes: Option<u64>,
}

/// Lists the ongoing partition reassignments and their progress.
#[utoipa::path(
    get,
    path = "/api/v1/reassignments",
    tag = "moves",
    responses((status = 200, body = Reassignments))
)]
pub(super) async fn show(
    State(node): State<Arc<Node>>,
    _: ClusterViewer,
    visible: Visible,
) -> Json<Reassignments> {
    let sizes = node.log_sizes().await;
    let image = node.image();
    let layout = Layout::of(&image);
    let copies = copies(&layout, &sizes);
    let is_known = copies.values().all(Option::is_some);
    let known = |(name, copying): (&TopicPartition, &Option<Copying>)| {
        (name.clone(), copying.unwrap_or_default())
    };
    let looked: Copies = copies.iter().map(known).collect();
    let Estimate { done, copied_bytes, left_bytes, bytes_per_s, time_left } =
        node.pace.look(node.clock.monotonic(), looked);
    let waits_for: Vec<i32> = layout.awaited().iter().map(|node| node.0).collect();
    let is_certain = is_known && waits_for.is_empty() && !copies.is_empty();
    Json(Reassignments {
        partitions: copies.len(),
        done_partitions: done,
        copied_bytes,
        left_bytes,
        bytes_per_s,
        left_s: time_left.filter(|_| is_certain).map(|left| left.as_secs()),
        throttle: limit(&image),
        waits_for,
        largest: largest(&layout, &copies)
            .into_iter()
            .filter(|it| visible.topic(&it.topic))
            .collect(),
    })
}

/// The copying for each partition that is being reassigned; none if its size is unknown.
fn copies(layout: &Layout, sizes: &LogSizes) -> BTreeMap<TopicPartition, Option<Copying>> {
    let copying = |(name, held): (&TopicPartition, &Held)| {
        let size = |node| sizes.log(node, &name.topic, name.partition);
        let mut copying = Copying::default();
        for &node in &held.adding {
            let total = held.leader.and_then(size)?;
            let is_copied = held.isr.contains(&node);
            let there = if is_copied { total } else { size(node).unwrap_or_default() };
            copying.total_bytes += total;
            copying.left_bytes += total.saturating_sub(there);
        }
        Some(copying)
    };
    layout.reassigned().map(|(name, held)| (name.clone(), copying((name, held)))).collect()
}

fn largest(layout: &Layout, copies: &BTreeMap<TopicPartition, Option<Copying>>) -> Vec<Moving> {
    let left = |copying: &Option<Copying>| copying.map(|copying| copying.left_bytes);
    let mut found: Vec<_> = copies.iter().map(|(name, copying)| (name, left(copying))).collect();
    // What is unknown may be large.
    found.sort_by_key(|(_, left)| std::cmp::Reverse(left.unwrap_or(u64::MAX)));
    let ids = |nodes: &[NodeId]| nodes.iter().map(|node| node.0).collect();
    let moving = |(name, left_bytes): (&TopicPartition, Option<u64>)| {
        let held = layout.partitions.get(name)?;
        Some(Moving {
            topic: name.topic.as_str().to_owned(),
            partition: name.partition.0,
            adding: ids(&held.adding),
            removing: ids(&held.removing),
            left_bytes,
        })
    };
    found.into_iter().take(MAX_SHOWN).filter_map(moving).collect()
}

/// The topics some of whose replicas have a limit.
fn limited_topics(image: &Image) -> BTreeSet<String> {
    let is_limited = |topic: &&Arc<Topic>| limited_brokers(topic).next().is_some();
    image.topics.values().filter(is_limited).map(|topic| topic.name.as_str().to_owned()).collect()
}

/// The brokers with limited replicas of a topic, from lists of `partition:broker`. The value `*` counts as none:
/// operators set it for good, and not for one reassignment.
fn limited_brokers(topic: &Topic) -> impl Iterator<Item = NodeId> + '_ {
    let lists = REPLICAS.iter().filter_map(|key| topic.configs.get(*key));
    let replicas = lists.flat_map(|list| list.split(','));
    replicas.filter_map(|replica| replica.split_once(':')?.1.trim().parse().ok().map(NodeId))
}

/// The lowest limit of the brokers that copy.
fn limit(image: &Image) -> Option<i64> {
    let brokers = image.topics.values().flat_map(|topic| limited_brokers(topic));
    let brokers: BTreeSet<NodeId> = brokers.collect();
    let configs = brokers.into_iter().filter_map(|id| image.config(&ConfigResource::Broker(id)));
    let rates = configs.flat_map(|configs| RATES.iter().filter_map(|key| configs.get(*key)));
    rates.filter_map(|rate| rate.parse().ok()).min()
}

/// A reassignment plan to execute.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Wanted {
    /// The `moves` of the plan.
    #[schema(min_items = 1)]
    moves: Vec<Move>,
    /// The replication throttle of each broker, in bytes per second. It is removed when the last move ends.
    #[schema(minimum = 1)]
    throttle: Option<i64>,
}

/// The result of starting or cancelling reassignments.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct Outcome {
    /// The number of partitions that were changed.
    changed: usize,
    refused: Vec<RefusedMove>,
}

/// A partition that was not changed.
#[derive(Debug, Serialize, ToSchema)]
struct RefusedMove {
    topic: String,
    partition: i32,
    error: ErrorDetail,
}

/// Executes a reassignment plan. It is refused if the cluster has changed since the plan was made.
///
/// The partitions stay available. Their old replicas are removed once the new ones are in sync.
#[utoipa::path(
    post,
    path = "/api/v1/reassignments",
    tag = "moves",
    params(("X-Ottla-Console" = String, Header)),
    request_body = Wanted,
    responses((status = 202, body = Outcome), (status = "default", body = Refused))
)]
pub(super) async fn begin(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    Body(wanted): Body<Wanted>,
) -> Result<(StatusCode, Json<Outcome>), ApiError> {
    // The plan is checked against all partitions, and its limit is set before the moves begin.
    rights.check(&on_cluster(Operation::Alter))?;
    if wanted.throttle.is_some_and(|rate| rate < 1) {
        return Err(ApiError::invalid("the limit is at least 1 byte per second"));
    }
    if wanted.throttle.is_some() {
        check_limiting(&rights, wanted.moves.iter().map(|one| &one.topic))?;
    }
    let outcome = to_the_end(async move { carry_out(&node, &rights, &wanted).await }).await?;
    Ok((StatusCode::ACCEPTED, Json(outcome)))
}

/// Does `work` even if the client goes away meanwhile: half of it would be worse than nothing.
async fn to_the_end<T: Send + 'static>(
    work: impl Future<Output = Result<T, ApiError>> + Send + 'static,
) -> Result<T, ApiError> {
    tokio::spawn(work).await.unwrap_or_else(|failed| {
        Err(ApiError::kafka(ErrorCode::UnknownServerError, failed.to_string()))
    })
}

async fn carry_out(
    node: &Arc<Node>,
    rights: &UserRights,
    wanted: &Wanted,
) -> Result<Outcome, ApiError> {
    let _turn = node.moving.lock().await;
    let sizes = node.log_sizes().await;
    let layout = Layout::of(&node.image());
    let new = checked(&layout, &wanted.moves)?;
    let cost = cost(&layout, &sizes.largest(), &new);
    cost.check_disks(|broker| sizes.usable_bytes(broker)).map_err(refusal)?;
    let cluster = node.client(rights)?;
    if let Some(rate) = wanted.throttle {
        let topics = new.keys().map(|name| name.topic.as_str().to_owned()).collect();
        end_limit_later(node, rights.clone(), topics);
        cluster.limit_copying(&new, rate).await?;
    }
    let moves = new.iter().map(|(name, to)| (name.clone(), Some(to.clone()))).collect();
    let refused = cluster.reassign(&moves, true).await?;
    let begun = new.iter().filter(|(name, _)| !refused.contains_key(*name));
    node.until(|image| {
        begun.clone().all(|(name, to)| {
            let partition = image.partition(name);
            partition.is_none_or(|partition| partition.replicas.starts_with(to))
        })
    })
    .await;
    Ok(outcome(new.len(), refused))
}

fn outcome(wanted: usize, refused: BTreeMap<TopicPartition, ClientFailure>) -> Outcome {
    let refused = refused.into_iter().map(|(name, failure)| RefusedMove {
        topic: name.topic.as_str().to_owned(),
        partition: name.partition.0,
        error: ApiError::from(failure).body().error,
    });
    let refused: Vec<RefusedMove> = refused.collect();
    Outcome { changed: wanted - refused.len(), refused }
}

/// The new replicas, if the cluster is as the plan found it.
fn checked(layout: &Layout, moves: &[Move]) -> Result<NewReplicas, ApiError> {
    if moves.is_empty() {
        return Err(ApiError::invalid("the plan moves nothing"));
    }
    check_idle(layout)?;
    let outdated = |why: String| {
        let message = format!("{why} since this was planned; make the plan again");
        Err(ApiError::new(StatusCode::CONFLICT, "PLAN_OUTDATED", message))
    };
    let ids = |ids: &[i32]| ids.iter().copied().map(NodeId).collect::<Vec<_>>();
    let mut new = NewReplicas::new();
    for one in moves {
        let name = TopicPartition::new(one.topic.as_str(), one.partition);
        let to = ids(&one.to);
        match layout.partitions.get(&name) {
            None => return outdated(format!("{name} was deleted")),
            Some(held) if held.replicas != ids(&one.from) => {
                return outdated(format!("{name} has got other replicas"));
            }
            Some(held) => {
                let added = to.iter().filter(|node| !held.replicas.contains(node));
                let is_live =
                    |id: &NodeId| layout.brokers.get(id).is_some_and(|broker| broker.is_live);
                if let Some(away) = added.copied().find(|id| !is_live(id)) {
                    return outdated(format!("broker {away} has gone out of service"));
                }
            }
        }
        if new.insert(name.clone(), to).is_some() {
            return Err(ApiError::invalid(format!("{name} stands in the plan twice")));
        }
    }
    Ok(new)
}

/// A new replication throttle.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct NewLimit {
    /// The replication throttle of each broker, in bytes per second; null for no throttle.
    #[schema(minimum = 1)]
    throttle: Option<i64>,
}

/// Changes or removes the replication throttle of the ongoing reassignments.
#[utoipa::path(
    patch,
    path = "/api/v1/reassignments",
    tag = "moves",
    params(("X-Ottla-Console" = String, Header)),
    request_body = NewLimit,
    responses((status = 204), (status = "default", body = Refused))
)]
pub(super) async fn change_limit(
    State(node): State<Arc<Node>>,
    _: ClusterViewer,
    rights: UserRights,
    Body(NewLimit { throttle }): Body<NewLimit>,
) -> Result<StatusCode, ApiError> {
    rights.check(&on_cluster(Operation::AlterConfigs))?;
    to_the_end(async move { limit_to(&node, &rights, throttle).await }).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn limit_to(
    node: &Arc<Node>,
    rights: &UserRights,
    throttle: Option<i64>,
) -> Result<(), ApiError> {
    let _turn = node.moving.lock().await;
    let image = node.image();
    let Some(rate) = throttle else {
        let topics = limited_topics(&image);
        check_limiting(rights, &topics)?;
        free(node, rights, topics).await?;
        node.until(|image| limit(image).is_none()).await;
        return Ok(());
    };
    if rate < 1 {
        return Err(ApiError::invalid("the limit is at least 1 byte per second"));
    }
    let layout = Layout::of(&image);
    let topics = layout.reassigned().map(|(name, _)| name.topic.as_str().to_owned());
    let topics: BTreeSet<String> = topics.collect();
    if topics.is_empty() {
        return Err(nothing_moves());
    }
    check_limiting(rights, &topics)?;
    end_limit_later(node, rights.clone(), topics);
    node.client(rights)?.limit_copying(&NewReplicas::new(), rate).await?;
    node.until(|image| limit(image) == Some(rate)).await;
    Ok(())
}

/// A limit is kept in the configs of brokers and topics.
fn check_limiting<'a>(
    rights: &UserRights,
    topics: impl IntoIterator<Item = &'a String>,
) -> Result<(), ApiError> {
    let check = |kind, name: &str| rights.require(Operation::AlterConfigs, kind, name);
    for topic in topics {
        check(ResourceType::Topic, topic).map_err(|error| Visible::of(rights).error(error))?;
    }
    check(ResourceType::Cluster, Acl::CLUSTER)
}

fn nothing_moves() -> ApiError {
    ApiError::kafka(ErrorCode::NoReassignmentInProgress, "no partition is being reassigned")
}

/// Cancels all ongoing reassignments: their partitions keep the original replicas. Completed ones are not rolled back.
#[utoipa::path(
    delete,
    path = "/api/v1/reassignments",
    tag = "moves",
    params(("X-Ottla-Console" = String, Header)),
    responses((status = 200, body = Outcome), (status = "default", body = Refused))
)]
pub(super) async fn cancel(
    State(node): State<Arc<Node>>,
    rights: UserRights,
) -> Result<Json<Outcome>, ApiError> {
    rights.check(&on_cluster(Operation::Alter))?;
    to_the_end(async move { take_back(&node, &rights).await }).await.map(Json)
}

async fn take_back(node: &Node, rights: &UserRights) -> Result<Outcome, ApiError> {
    let _turn = node.moving.lock().await;
    let layout = Layout::of(&node.image());
    let back: BTreeMap<_, _> = layout.reassigned().map(|(name, _)| (name.clone(), None)).collect();
    if back.is_empty() {
        return Err(nothing_moves());
    }
    let mut refused = node.client(rights)?.reassign(&back, true).await?;
    // Those were completed just before.
    refused.retain(|_, why| why.code() != Some(ErrorCode::NoReassignmentInProgress));
    let is_idle = |image: &Image, name| image.partition(name).is_none_or(|it| !it.is_reassigned());
    node.until(|image| back.keys().all(|name| refused.contains_key(name) || is_idle(image, name)))
        .await;
    Ok(outcome(back.len(), refused))
}

/// Takes the limit away once no partition is being reassigned. If this node stops before, the limit stays,
/// and `show` tells it.
fn end_limit_later(node: &Arc<Node>, rights: UserRights, topics: BTreeSet<String>) {
    let node = Arc::clone(node);
    // Not joined: the task ends with the last move, or with the node.
    tokio::spawn(async move {
        let (mut versions, mut stopping) = (node.metadata.subscribe(), node.stopping.subscribe());
        loop {
            versions.borrow_and_update();
            // Whoever begins something has this until the metadata shows it.
            let turn = node.moving.lock().await;
            if !node.image().partitions().any(|(_, _, partition)| partition.is_reassigned()) {
                if let Err(failure) = free(&node, &rights, topics).await {
                    tracing::warn!("the limit for copying replicas stays: {}", failure.message);
                }
                return;
            }
            drop(turn);
            tokio::select! {
                biased;
                _ = stopping.wait_for(|is_stopping| *is_stopping) => return,
                changed = versions.changed() => if changed.is_err() { return },
            }
        }
    });
}

/// Takes the limits away from all brokers in service, and from these topics.
async fn free(node: &Node, rights: &UserRights, topics: BTreeSet<String>) -> Result<(), ApiError> {
    let cluster = node.client(rights)?;
    let brokers = cluster.live_brokers().await?;
    cluster.free_brokers(brokers.into_keys()).await?;
    cluster.free_topics(topics.iter().map(String::as_str)).await?;
    Ok(())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use ottla_protocol::messages::describe_log_dirs::{
        DescribeLogDirsPartition, DescribeLogDirsResult, DescribeLogDirsTopic,
    };

    fn moved(topic: &str, from: &[i32], to: &[i32]) -> Move {
        Move { topic: topic.to_owned(), partition: 0, from: from.to_vec(), to: to.to_vec() }
    }

    #[test]
    fn reassignment_bytes_left_are_measured_against_the_leaders_log() {
        let mut sizes = LogSizes::default();
        for (node, partition_size) in [(1, 1_000), (2, 1_000), (3, 400)] {
            let log = DescribeLogDirsPartition { partition_size, ..Default::default() };
            let topic = DescribeLogDirsTopic { name: "a".into(), partitions: vec![log] };
            let directory = DescribeLogDirsResult { topics: vec![topic], ..Default::default() };
            sizes.add(NodeId(node), &[directory]);
        }
        let mut layout =
            Layout::with(&[1, 2, 3, 4], &[], &[("a", &[2, 3, 4, 1], &[1, 2]), ("b", &[1], &[1])]);
        let held = layout.partitions.get_mut(&TopicPartition::new("a", 0)).unwrap();
        held.adding = [2, 3, 4].map(NodeId).to_vec();
        let found = copies(&layout, &sizes);
        // Broker 2 has everything already, and broker 4 nothing.
        let copying = Copying { total_bytes: 3_000, left_bytes: 1_600 };
        assert_eq!(found, [(TopicPartition::new("a", 0), Some(copying))].into());
        // Without a leader nobody knows.
        layout.partitions.get_mut(&TopicPartition::new("a", 0)).unwrap().leader = None;
        assert!(copies(&layout, &sizes).into_values().all(|copying| copying.is_none()));
    }

    #[test]
    fn stale_or_invalid_reassignment_plan_is_refused() {
        let layout = Layout::with(&[1, 2, 4], &[3], &[("a", &[1, 2], &[1, 2]), ("b", &[3], &[])]);
        let new = checked(&layout, &[moved("a", &[1, 2], &[4, 2])]).unwrap();
        assert_eq!(new, [(TopicPartition::new("a", 0), [4, 2].map(NodeId).to_vec())].into());
        let twice = moved("a", &[1, 2], &[4, 2]);
        for (moves, says) in [
            (vec![], "moves nothing"),
            (vec![moved("c", &[1], &[2])], "c-0 was deleted since"),
            (vec![moved("a", &[1], &[2])], "a-0 has got other replicas since"),
            (vec![moved("a", &[1, 2], &[3, 2])], "broker 3 has gone out of service since"),
            (vec![twice.clone(), twice], "a-0 stands in the plan twice"),
        ] {
            let error = checked(&layout, &moves).unwrap_err();
            assert!(error.message.contains(says), "{error:?}");
        }
        let mut busy = layout;
        let moving = busy.partitions.get_mut(&TopicPartition::new("b", 0)).unwrap();
        moving.adding = vec![NodeId(4)];
        let error = checked(&busy, &[moved("a", &[1, 2], &[4, 2])]).unwrap_err();
        assert_eq!((error.status.as_u16(), error.code), (409, "REASSIGNMENT_IN_PROGRESS"));
    }
}
