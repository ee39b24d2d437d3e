//! Lists the consumer groups, streams groups and share groups with their lag, and deletes one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use serde::Serialize;
use utoipa::ToSchema;

use crate::api::group::starts;
use crate::api::queues::list::share_groups;
use crate::api::topic::topic_partitions;
use crate::error::{ApiError, Refused};
use crate::extract::Named;
use crate::node::Node;
use crate::rights::{UserRights, on_group};
use crate::visible::Visible;
use ottla_client::groups::listing::{ListedGroup, STREAMS};
use ottla_client::groups::offsets::Offsets;
use ottla_client::log_offsets::LogPoint;
use ottla_client::offset_lookups::Position;
use ottla_client::{ClientFailure, Cluster};
use ottla_metadata::Image;
use ottla_security::acl::Operation;
use ottla_types::{Offset, TopicPartition};

/// The longest wait for the lags. The list is shown without them if they take longer.
const PATIENCE: Duration = Duration::from_secs(3);
/// The most partitions whose lag in time the list looks up. Each costs its leader a read.
const MAX_LOOKUPS: usize = 5_000;

/// All consumer groups, streams groups and share groups.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct Groups {
    groups: Vec<GroupSummary>,
}

/// A group in the list.
#[derive(Debug, Serialize, ToSchema)]
struct GroupSummary {
    group_id: String,
    /// The group's state, as Kafka names it.
    state: String,
    /// `classic`, `consumer`, `streams` or `share`.
    protocol: String,
    members: usize,
    /// The consumer lag, in messages; null if it is not known.
    lag: Option<i64>,
    /// The age of the oldest message that the group has not read; null if it is not known.
    lag_ms: Option<i64>,
    /// The members' partitions that have messages and no committed offset. Their lag is not known, and not counted.
    uncommitted_partitions: usize,
}

/// The lag of a group in the list.
#[derive(Debug, Clone, Copy, Default)]
struct Behind {
    records: Option<i64>,
    ms: Option<i64>,
    uncommitted_partitions: usize,
}

/// The members of a group.
struct Members {
    count: usize,
    assigned: BTreeSet<TopicPartition>,
}

/// The lag of a group with the offsets `committed`. None if nothing is committed, or if the end of
/// any partition is unknown: an incomplete sum would make the lag look smaller.
fn lag(committed: &Offsets, ends: &BTreeMap<TopicPartition, Offset>) -> Option<i64> {
    let lags = committed.iter().map(|(partition, committed)| {
        let end = ends.get(partition)?;
        Some(end.since(committed.offset).max(0))
    });
    lags.reduce(|one, other| Some(one?.saturating_add(other?))).flatten()
}

/// Lists all consumer groups, streams groups and share groups, sorted by id.
#[utoipa::path(
    get,
    path = "/api/v1/groups",
    tag = "groups",
    responses((status = 200, body = Groups), (status = "default", body = Refused))
)]
pub(super) async fn list(
    State(node): State<Arc<Node>>,
    visible: Visible,
) -> Result<Json<Groups>, ApiError> {
    let cluster = node.own_client()?;
    let mut listed = cluster.list_committing_groups().await?;
    listed.retain(|group| visible.group(&group.group_id));
    let consumers = async {
        let members = members(&cluster, &node.image(), &listed).await?;
        let ids: Vec<String> = listed.iter().map(|group| group.group_id.clone()).collect();
        let lags = tokio::time::timeout(PATIENCE, lags(&cluster, &visible, &ids, &members)).await;
        Ok::<_, ClientFailure>((members, lags.unwrap_or_default()))
    };
    let (consumers, queues) = tokio::join!(consumers, share_groups(&cluster, &visible, PATIENCE));
    let (members, lags) = consumers?;
    let groups = listed.into_iter().map(|ListedGroup { group_id, state, group_type }| {
        let behind = lags.get(&group_id).copied().unwrap_or_default();
        GroupSummary {
            state,
            protocol: group_type.to_lowercase(),
            members: members.get(&group_id).map_or(0, |members| members.count),
            lag: behind.records,
            lag_ms: behind.ms,
            uncommitted_partitions: behind.uncommitted_partitions,
            group_id,
        }
    });
    let queues = queues?.into_iter().map(|queue| GroupSummary {
        protocol: "share".to_owned(),
        members: queue.members,
        lag: queue.lag(),
        lag_ms: None,
        uncommitted_partitions: 0,
        group_id: queue.listed.group_id,
        state: queue.listed.state,
    });
    let mut groups: Vec<GroupSummary> = groups.chain(queues).collect();
    groups.sort_by(|one, other| one.group_id.cmp(&other.group_id));
    Ok(Json(Groups { groups }))
}

/// The members of each group that can be described.
async fn members(
    cluster: &Cluster,
    image: &Image,
    groups: &[ListedGroup],
) -> Result<BTreeMap<String, Members>, ClientFailure> {
    let ids = |are_streams: bool| -> Vec<String> {
        let some =
            groups.iter().filter(|it| it.group_type.eq_ignore_ascii_case(STREAMS) == are_streams);
        some.map(|it| it.group_id.clone()).collect()
    };
    let mut all: Vec<_> =
        cluster.describe_groups(&ids(false)).await?.into_values().flatten().collect();
    let streams = cluster.describe_streams_groups(&ids(true), false).await?.into_values().flatten();
    all.extend(streams.map(|group| {
        group.as_consumers(|it| {
            image.topic(&it.topic).is_some_and(|topic| topic.partition(it.partition).is_some())
        })
    }));
    let members = all.into_iter().map(|group| {
        let count = group.members.len();
        (
            group.group_id,
            Members {
                count,
                assigned: group.members.into_iter().flat_map(|it| it.assignment).collect(),
            },
        )
    });
    Ok(members.collect())
}

async fn lags(
    cluster: &Cluster,
    visible: &Visible,
    groups: &[String],
    members: &BTreeMap<String, Members>,
) -> BTreeMap<String, Behind> {
    let committed = cluster.committed_offsets_of(groups).await.unwrap_or_default();
    let committed =
        committed.into_iter().filter_map(|(group, offsets)| Some((group, offsets.ok()?)));
    let mut committed: Vec<(String, Offsets)> = committed.collect();
    for (_, offsets) in &mut committed {
        offsets.retain(|partition, _| visible.topic(&partition.topic));
    }
    let uncommitted = |group: &String, offsets: &Offsets| -> Vec<TopicPartition> {
        let assigned = members.get(group).into_iter().flat_map(|members| &members.assigned);
        assigned
            .filter(|it| visible.topic(&it.topic) && !offsets.contains_key(it))
            .cloned()
            .collect()
    };
    let fresh: BTreeSet<_> =
        committed.iter().flat_map(|(group, offsets)| uncommitted(group, offsets)).collect();
    let partitions =
        committed.iter().flat_map(|(_, offsets)| offsets.keys()).chain(&fresh).cloned().collect();
    let (starts, ends) = tokio::join!(
        starts(cluster, &fresh),
        cluster.log_offsets_now(&partitions, LogPoint::End, PATIENCE)
    );
    let lagging = |offsets: &Offsets| -> Vec<Position> {
        let positions = offsets.iter().map(|(partition, it)| (partition.clone(), it.offset));
        positions
            .filter(|(partition, offset)| ends.get(partition).is_none_or(|end| offset < end))
            .collect()
    };
    let positions: Vec<_> =
        committed.iter().flat_map(|(_, offsets)| lagging(offsets)).take(MAX_LOOKUPS).collect();
    let (unread, now) = (cluster.unread(positions, PATIENCE / 3).await, cluster.clock().wall());
    let lags = committed.into_iter().map(|(group, offsets)| {
        let oldest = lagging(&offsets)
            .iter()
            .try_fold(0, |ms: i64, it| Some(ms.max(unread.get(it)?.lag_ms(now))));
        let has_records =
            |it: &&TopicPartition| starts.get(it).is_none_or(|start| Some(start) != ends.get(it));
        let behind = Behind {
            records: lag(&offsets, &ends),
            ms: oldest.filter(|_| !offsets.is_empty()),
            uncommitted_partitions: uncommitted(&group, &offsets)
                .iter()
                .filter(has_records)
                .count(),
        };
        (group, behind)
    });
    lags.collect()
}

/// The groups that have committed offsets in a topic, or consume it as share groups.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct Readers {
    groups: Vec<Reader>,
}

/// A group that consumes a topic.
#[derive(Debug, Serialize, ToSchema)]
struct Reader {
    group_id: String,
    /// The group's state, as Kafka names it.
    state: String,
    /// True for a share group.
    is_queue: bool,
    /// The number of the topic's partitions with committed offsets.
    partitions: usize,
    /// The consumer lag in this topic, in messages; null if it is not known.
    lag: Option<i64>,
}

/// Lists the groups that consume a topic, each with its lag in the topic.
#[utoipa::path(
    get,
    path = "/api/v1/topics/{name}/groups",
    tag = "groups",
    params(("name" = String, Path)),
    responses((status = 200, body = Readers), (status = "default", body = Refused))
)]
pub(super) async fn of_topic(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    visible: Visible,
    Named(name): Named<String>,
) -> Result<Json<Readers>, ApiError> {
    let selected = topic_partitions(&*node.known_topic(&rights, &name)?);
    let cluster = node.own_client()?;
    let mut listed = cluster.list_committing_groups().await?;
    listed.retain(|group| visible.group(&group.group_id));
    let ids: Vec<String> = listed.iter().map(|group| group.group_id.clone()).collect();
    let (committed, ends, queues) = tokio::join!(
        cluster.committed_offsets_of(&ids),
        cluster.log_offsets_now(&selected, LogPoint::End, PATIENCE),
        share_groups(&cluster, &visible, PATIENCE),
    );
    let mut committed = committed?;
    let mut groups = Vec::new();
    for ListedGroup { group_id, state, .. } in listed {
        // A group that was deleted meanwhile has no offsets.
        let mut offsets = committed.remove(&group_id).transpose()?.unwrap_or_default();
        offsets.retain(|partition, _| selected.contains(partition));
        if !offsets.is_empty() {
            let (partitions, lag) = (offsets.len(), lag(&offsets, &ends));
            groups.push(Reader { group_id, state, is_queue: false, partitions, lag });
        }
    }
    for mut queue in queues? {
        queue.offsets.retain(|partition, _| selected.contains(partition));
        let (partitions, lag) = (queue.offsets.len(), queue.lag());
        if partitions > 0 {
            let ListedGroup { group_id, state, .. } = queue.listed;
            groups.push(Reader { group_id, state, is_queue: true, partitions, lag });
        }
    }
    Ok(Json(Readers { groups }))
}

/// Deletes a group that has no members, with its offsets.
#[utoipa::path(
    delete,
    path = "/api/v1/groups/{id}",
    tag = "groups",
    params(("X-Ottla-Console" = String, Header), ("id" = String, Path)),
    responses(
        (status = 204),
        (status = "default", body = Refused),
    )
)]
pub(super) async fn delete(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    Named(id): Named<String>,
) -> Result<StatusCode, ApiError> {
    let acls = on_group(Operation::Delete, &id);
    let deleting = async {
        let deleted = node.client(&rights)?.delete_groups(std::slice::from_ref(&id)).await?;
        deleted.into_values().collect::<Result<(), _>>()?;
        Ok(StatusCode::NO_CONTENT)
    };
    node.decided_by_brokers(&rights, &acls, deleting).await
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_client::groups::offsets::Committed;
    use ottla_types::LeaderEpoch;

    #[test]
    fn group_lag_needs_all_end_offsets_and_is_never_negative() {
        let topic_partition = |partition| TopicPartition::new("t", partition);
        let committed = |pairs: &[(i32, i64)]| {
            let committed = |&(partition, offset): &(i32, i64)| {
                let committed =
                    Committed { offset: Offset(offset), leader_epoch: LeaderEpoch::NONE };
                (topic_partition(partition), committed)
            };
            pairs.iter().map(committed).collect::<Offsets>()
        };
        let ends =
            BTreeMap::from([(topic_partition(0), Offset(10)), (topic_partition(1), Offset(20))]);
        for (pairs, expected) in [
            (&[][..], None),
            (&[(7, 1)], None),
            (&[(0, 10)], Some(0)),
            (&[(0, 4), (1, 20)], Some(6)),
            (&[(0, 4), (1, 20), (7, 1)], None),
            // The log was truncated, or the known end is out of date.
            (&[(0, 12), (1, 19)], Some(1)),
        ] {
            assert_eq!(lag(&committed(pairs), &ends), expected, "{pairs:?}");
        }
    }
}
