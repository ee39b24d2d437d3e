//! Shows one group: its members, their partitions and lag, and the causes of its rebalances.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::State;
use serde::Serialize;
use utoipa::ToSchema;

use crate::api::streams::{self, StreamsView};
use crate::error::{ApiError, Refused};
use crate::extract::Named;
use crate::node::Node;
use crate::rights::UserRights;
use crate::visible::{HIDDEN, Visible};
use ottla_client::Cluster;
use ottla_client::activity::ActivityWanted;
use ottla_client::groups::describe::{GroupDescription, MemberDescription};
use ottla_client::groups::offsets::Offsets;
use ottla_client::log_offsets::LogPoint;
use ottla_client::offset_lookups::{Position, Unread};
use ottla_client::shares::admin::ShareMember;
use ottla_coordinator::history::Remembered;
use ottla_node::history::rebalances::rebalances;
use ottla_security::acl::{Operation, ResourceType};
use ottla_types::{ErrorCode, Offset, TimestampMs, TopicPartition};

/// The longest wait for leaders to report the ends of their logs.
const PATIENCE: Duration = Duration::from_secs(2);

/// A group.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct GroupView {
    group_id: String,
    /// The group's state, as Kafka names it.
    state: String,
    /// `classic`, `consumer`, `streams` or `share`. A share group's offsets are at `/api/v1/queues/{id}`.
    protocol: &'static str,
    /// The group's partition assignor.
    assignor: String,
    /// The broker id of the group coordinator.
    coordinator: i32,
    members: Vec<Member>,
    offsets: Vec<GroupOffset>,
    /// The last rebalances, the newest first.
    rebalances: Vec<RebalanceView>,
    /// The lag over the last half hour.
    lag_over_time: Vec<LagAt>,
    /// Null unless it is a streams group.
    streams: Option<StreamsView>,
}

/// A member of a group.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = GroupMember)]
struct Member {
    member_id: String,
    client_id: String,
    host: String,
    /// The group.instance.id, if it is a static member.
    instance_id: Option<String>,
    partitions: Vec<AssignedPartition>,
}

/// A partition.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Place)]
struct AssignedPartition {
    topic: String,
    partition: i32,
}

/// The progress of a group in one partition.
#[derive(Debug, PartialEq, Eq, Serialize, ToSchema)]
struct GroupOffset {
    topic: String,
    partition: i32,
    /// The committed offset, which is the next to read; null if there is none.
    committed: Option<i64>,
    /// The partition's end offset (high watermark); null if the leader did not answer.
    end: Option<i64>,
    /// The consumer lag, in messages.
    lag: Option<i64>,
    /// The age of the first message that the group has not read; 0 if there is none, null if it is not known.
    lag_ms: Option<i64>,
    /// Without a committed offset the lag is not known. It is at most this: all messages of the partition.
    max_lag: Option<i64>,
    /// The member to which the partition is assigned.
    member_id: Option<String>,
}

/// A rebalance.
#[derive(Debug, Serialize, ToSchema)]
struct RebalanceView {
    at_ms: i64,
    /// The generation or epoch that it led to.
    generation: i32,
    /// The cause.
    sentence: String,
}

/// A group's lag at one time.
#[derive(Debug, Serialize, ToSchema)]
struct LagAt {
    at_ms: i64,
    lag: i64,
}

/// Shows a group with its members, its offsets and its last rebalances; a streams group also with its
/// tasks, its topology and its problems.
#[utoipa::path(
    get,
    path = "/api/v1/groups/{id}",
    tag = "groups",
    params(("id" = String, Path)),
    responses(
        (status = 200, body = GroupView),
        (status = "default", body = Refused),
    )
)]
pub(super) async fn show(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    visible: Visible,
    Named(id): Named<String>,
) -> Result<Json<GroupView>, ApiError> {
    // The rebalances and the lag over time are the cluster's own records of the group.
    rights.require(Operation::Describe, ResourceType::Group, &id)?;
    let (cluster, own) = (node.client(&rights)?, node.own_client()?);
    let described = cluster.describe_groups(std::slice::from_ref(&id)).await?;
    let unknown =
        || ApiError::kafka(ErrorCode::GroupIdNotFound, format!("there is no group '{id}'"));
    let (mut group, streams) = match described.into_values().next().ok_or_else(unknown)? {
        Ok(group) if !group.is_dead() => (group, None),
        Err(failure) if failure.code() != Some(ErrorCode::GroupIdNotFound) => {
            return Err(failure.into());
        }
        _ => match cluster.find_streams_group(&id, true).await? {
            Some(group) => {
                // As in StreamsGroupDescribe.
                let topology = &group.topology;
                topology.read_topics().union(&topology.internal_topics()).try_for_each(
                    |topic| {
                        let allowed =
                            rights.require(Operation::Describe, ResourceType::Topic, topic);
                        allowed.map_err(|error| ApiError { message: HIDDEN.to_owned(), ..error })
                    },
                )?;
                let consumers = cluster.as_consumers(&group).await?;
                (consumers, Some(streams::view(group, &node.image(), &visible)))
            }
            None => return queue(&cluster, &visible, &id).await.map(Json).ok_or_else(unknown),
        },
    };
    let mut committed = own.committed_offsets(&id).await?;
    let sees_all = committed.keys().all(|partition| visible.topic(&partition.topic));
    committed.retain(|partition, _| visible.topic(&partition.topic));
    for member in &mut group.members {
        member.assignment.retain(|partition| visible.topic(&partition.topic));
    }
    let readers = readers(&group.members);
    let partitions: BTreeSet<TopicPartition> =
        committed.keys().chain(readers.keys().copied()).cloned().collect();
    let wanted = ActivityWanted { groups: vec![id.clone()], ..Default::default() };
    let uncommitted = partitions.iter().filter(|it| !committed.contains_key(it)).cloned().collect();
    let positions: Vec<_> =
        committed.iter().map(|(partition, it)| (partition.clone(), it.offset)).collect();
    let (starts, unread, ends, remembered, activity) = tokio::join!(
        starts(&cluster, &uncommitted),
        cluster.unread(positions, PATIENCE),
        cluster.log_offsets_now(&partitions, LogPoint::End, PATIENCE),
        rebalances(&own, &id, &node.reading),
        own.activity(&wanted),
    );
    let lags = activity?.lags.remove(&id).filter(|_| sees_all).unwrap_or_default();
    let lag_over_time = lags.iter().map(|at| LagAt { at_ms: at.at_ms, lag: at.records }).collect();
    let logs = Logs { starts, ends, unread, now: node.clock.wall() };
    let offsets = offsets(&partitions, &committed, &logs, &readers);
    let mut view = view(group, streams, offsets, &remembered?, lag_over_time);
    view.rebalances.retain(|it| visible.text(&it.sentence));
    Ok(Json(view))
}

/// The share group of this name, if there is one.
async fn queue(cluster: &Cluster, visible: &Visible, id: &String) -> Option<GroupView> {
    let described = cluster.describe_share_groups(std::slice::from_ref(id)).await.ok()?;
    let group = described.into_values().next()?.ok()?;
    let members = group.members.into_iter().map(|it| {
        let ShareMember { member_id, client_id, host, mut assignment, .. } = it;
        assignment.retain(|partition| visible.topic(&partition.topic));
        member(MemberDescription { member_id, client_id, host, assignment, ..Default::default() })
    });
    Some(GroupView {
        group_id: group.group_id,
        state: group.state,
        protocol: "share",
        assignor: group.assignor,
        coordinator: group.coordinator.node.0,
        members: members.collect(),
        offsets: Vec::new(),
        rebalances: Vec::new(),
        lag_over_time: Vec::new(),
        streams: None,
    })
}

fn view(
    group: GroupDescription,
    streams: Option<StreamsView>,
    offsets: Vec<GroupOffset>,
    remembered: &[Remembered],
    lag_over_time: Vec<LagAt>,
) -> GroupView {
    let rebalances = remembered.iter().rev().map(|Remembered { rebalance, .. }| RebalanceView {
        at_ms: rebalance.at.0,
        generation: rebalance.generation,
        sentence: rebalance.sentence(),
    });
    GroupView {
        protocol: match (&streams, group.group_epoch) {
            (Some(_), _) => "streams",
            // Classic groups have no epochs.
            (None, Some(_)) => "consumer",
            (None, None) => "classic",
        },
        group_id: group.group_id,
        state: group.state,
        assignor: group.assignor,
        coordinator: group.coordinator.node.0,
        members: group.members.into_iter().map(member).collect(),
        offsets,
        rebalances: rebalances.collect(),
        lag_over_time,
        streams,
    }
}

fn member(member: MemberDescription) -> Member {
    let assigned = |assigned: TopicPartition| AssignedPartition {
        topic: assigned.topic.as_str().to_owned(),
        partition: assigned.partition.0,
    };
    Member {
        member_id: member.member_id,
        client_id: member.client_id,
        host: member.host.trim_start_matches('/').to_owned(),
        instance_id: member.instance_id,
        partitions: member.assignment.into_iter().map(assigned).collect(),
    }
}

/// The member that reads each partition.
fn readers(members: &[MemberDescription]) -> BTreeMap<&TopicPartition, &str> {
    let pairs = members.iter().flat_map(|member| {
        member.assignment.iter().map(|partition| (partition, member.member_id.as_str()))
    });
    pairs.collect()
}

/// The start offsets of partitions, as far as their leaders answer soon.
pub(super) async fn starts(
    cluster: &Cluster,
    partitions: &BTreeSet<TopicPartition>,
) -> BTreeMap<TopicPartition, Offset> {
    match partitions.is_empty() {
        true => BTreeMap::new(),
        false => cluster.log_offsets_now(partitions, LogPoint::Start, PATIENCE).await,
    }
}

/// What the leaders have told of a group's partitions.
struct Logs {
    /// Only of those without a committed offset.
    starts: BTreeMap<TopicPartition, Offset>,
    ends: BTreeMap<TopicPartition, Offset>,
    unread: BTreeMap<Position, Unread>,
    now: TimestampMs,
}

fn offsets(
    partitions: &BTreeSet<TopicPartition>,
    committed: &Offsets,
    logs: &Logs,
    readers: &BTreeMap<&TopicPartition, &str>,
) -> Vec<GroupOffset> {
    let offset = |topic_partition: &TopicPartition| {
        let committed = committed.get(topic_partition).map(|committed| committed.offset);
        let end = logs.ends.get(topic_partition).copied();
        let unread =
            committed.and_then(|offset| logs.unread.get(&(topic_partition.clone(), offset)));
        GroupOffset {
            topic: topic_partition.topic.as_str().to_owned(),
            partition: topic_partition.partition.0,
            committed: committed.map(|offset| offset.0),
            end: end.map(|offset| offset.0),
            lag: end.zip(committed).map(|(end, committed)| end.since(committed).max(0)),
            lag_ms: unread.map(|unread| unread.lag_ms(logs.now)),
            max_lag: end
                .zip(logs.starts.get(topic_partition))
                .map(|(end, start)| end.since(*start).max(0)),
            member_id: readers.get(topic_partition).map(|&member| member.to_owned()),
        }
    };
    partitions.iter().map(offset).collect()
}
