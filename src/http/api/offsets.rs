//! Sets the offsets from which a group continues, or previews them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::api::topic::topic_partitions;
use crate::error::{ApiError, Refused};
use crate::extract::{Body, Named};
use crate::node::Node;
use crate::rights::{UserRights, on_group, on_topic};
use crate::visible::Visible;
use ottla_client::groups::offsets::{Committed, Offsets};
use ottla_client::log_offsets::LogPoint;
use ottla_client::{ClientFailure, Cluster};
use ottla_security::acl::Operation;
use ottla_types::{ErrorCode, LeaderEpoch, Offset, TimestampMs, TopicPartition};

/// An offset reset for a group.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Reset {
    /// Only in this topic; null: all topics in which the group has committed offsets, except the internal
    /// topics of a streams group.
    topic: Option<String>,
    /// Only these partitions of the topic; null: all.
    #[schema(value_type = Option<Vec<i32>>)]
    partitions: Option<BTreeSet<i32>>,
    to: Target,
    /// True to only preview the new offsets.
    #[serde(default)]
    dry_run: bool,
}

/// The position to reset to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum Target {
    /// The oldest message.
    Earliest,
    /// The end: the next message that arrives.
    Latest,
    /// This offset, or the nearest one that exists.
    Offset(i64),
    /// The committed offset plus this number, which may be negative.
    Shift(i64),
    /// The first message at or after this timestamp.
    TimestampMs(i64),
}

/// The offsets after the reset, or a preview of them.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct ResetOffsets {
    offsets: Vec<ResetOffset>,
}

/// One offset before and after the reset.
#[derive(Debug, Serialize, ToSchema)]
struct ResetOffset {
    topic: String,
    partition: i32,
    before: Option<i64>,
    after: i64,
}

/// Resets a group's offsets.
///
/// The group must have no members, except for a dry run.
#[utoipa::path(
    post,
    path = "/api/v1/groups/{id}/offsets",
    tag = "groups",
    params(("X-Ottla-Console" = String, Header), ("id" = String, Path)),
    request_body = Reset,
    responses(
        (status = 200, body = ResetOffsets),
        (status = "default", body = Refused),
    )
)]
pub(super) async fn reset(
    State(node): State<Arc<Node>>,
    Named(id): Named<String>,
    rights: UserRights,
    Body(reset): Body<Reset>,
) -> Result<Json<ResetOffsets>, ApiError> {
    let operation = if reset.dry_run { Operation::Describe } else { Operation::Read };
    let mut acls = on_group(operation, &id).to_vec();
    acls.extend(reset.topic.iter().flat_map(|topic| on_topic(operation, topic)));
    node.decided_by_brokers(&rights, &acls, carry_out(&node, &rights, id, &reset)).await
}

async fn carry_out(
    node: &Node,
    rights: &UserRights,
    id: String,
    reset: &Reset,
) -> Result<Json<ResetOffsets>, ApiError> {
    let cluster = node.client(rights)?;
    let mut committed = match cluster.committed_offsets(&id).await {
        Err(failure) if failure.code() == Some(ErrorCode::GroupIdNotFound) => Offsets::new(),
        outcome => outcome?,
    };
    let visible = Visible::of(rights);
    committed.retain(|partition, _| visible.topic(&partition.topic));
    let streams = cluster.find_streams_group(&id, false).await?;
    if let (Some(group), None) = (&streams, &reset.topic) {
        // What comes again in the input is written to the repartition topics again.
        let internal = group.topology.internal_topics();
        committed.retain(|partition, _| !internal.contains(partition.topic.as_str()));
    }
    let partitions = scope(node, rights, reset, &committed)?;
    let after = plan(&cluster, &partitions, &committed, reset.to).await?;
    if !reset.dry_run {
        // The coordinator would commit the allowed topics, and leave the group half reset.
        partitions.iter().try_for_each(|it| rights.require_read(&it.topic))?;
        match &streams {
            Some(group) => check_inactive(&id, group.members.len())?,
            None => check_inactive(&id, consumer_count(&cluster, &id).await?)?,
        }
        let commits = after.iter().map(|(topic_partition, &offset)| {
            (topic_partition.clone(), Committed { offset, leader_epoch: LeaderEpoch::NONE })
        });
        cluster.commit_offsets(&id, &commits.collect()).await?;
    }
    let offsets = after.into_iter().map(|(topic_partition, after)| ResetOffset {
        before: committed.get(&topic_partition).map(|before| before.offset.0),
        topic: topic_partition.topic.as_str().to_owned(),
        partition: topic_partition.partition.0,
        after: after.0,
    });
    Ok(Json(ResetOffsets { offsets: offsets.collect() }))
}

/// The partitions to reset.
fn scope(
    node: &Node,
    rights: &UserRights,
    reset: &Reset,
    committed: &Offsets,
) -> Result<BTreeSet<TopicPartition>, ApiError> {
    let Some(topic) = &reset.topic else {
        return match (&reset.partitions, committed.is_empty()) {
            (Some(_), _) => Err(ApiError::invalid("partitions are those of a topic: say which")),
            (None, true) => Err(ApiError::invalid(
                "this group has committed nothing: say in which topic it shall begin",
            )),
            (None, false) => Ok(committed.keys().cloned().collect()),
        };
    };
    let all = topic_partitions(&*node.known_topic(rights, topic)?);
    let Some(wanted) = &reset.partitions else { return Ok(all) };
    let is_there = |number: &i32| all.contains(&TopicPartition::new(topic.as_str(), *number));
    if let Some(missing) = wanted.iter().find(|number| !is_there(number)) {
        return Err(ApiError::kafka(
            ErrorCode::UnknownTopicOrPartition,
            format!("topic '{topic}' has no partition {missing}"),
        ));
    }
    Ok(all.into_iter().filter(|it| wanted.contains(&it.partition.0)).collect())
}

async fn plan(
    cluster: &Cluster,
    partitions: &BTreeSet<TopicPartition>,
    committed: &Offsets,
    to: Target,
) -> Result<BTreeMap<TopicPartition, Offset>, ApiError> {
    let starts = cluster.log_offsets(partitions, LogPoint::Start, false).await?;
    let ends = cluster.log_offsets(partitions, LogPoint::End, false).await?;
    let at_time = match to {
        Target::TimestampMs(time) => {
            cluster.log_offsets_of_all(partitions, LogPoint::At(TimestampMs(time))).await?
        }
        _ => BTreeMap::new(),
    };
    let plan = partitions.iter().map(|partition| {
        let (Some(&start), Some(&end)) = (starts.get(partition), ends.get(partition)) else {
            let message = format!("{partition} has no leader: try again when it has one");
            return Err(ApiError::kafka(ErrorCode::LeaderNotAvailable, message));
        };
        let before = committed.get(partition).map(|committed| committed.offset);
        let after = new_offset(to, [start, end], before, at_time.get(partition).copied());
        let after = after.ok_or_else(|| {
            ApiError::invalid(format!("{partition} has no committed offset to count from"))
        })?;
        Ok((partition.clone(), after))
    });
    plan.collect()
}

/// Returns the offset that `to` stands for in a log from `start` to `end`. None: there is no
/// committed offset to count from.
fn new_offset(
    to: Target,
    [start, end]: [Offset; 2],
    before: Option<Offset>,
    at_time: Option<Offset>,
) -> Option<Offset> {
    let wanted = match to {
        Target::Earliest => start,
        Target::Latest => end,
        Target::Offset(offset) => Offset(offset),
        Target::Shift(by) => Offset(before?.0.saturating_add(by)),
        Target::TimestampMs(_) => at_time.unwrap_or(end),
    };
    Some(wanted.min(end).max(start))
}

/// Fails if the group has members. They would continue from their own positions, and commit these
/// again.
fn check_inactive(id: &str, members: usize) -> Result<(), ApiError> {
    match members {
        0 => Ok(()),
        _ => Err(ApiError::kafka(
            ErrorCode::NonEmptyGroup,
            format!("group '{id}' has {members} members: stop them first"),
        )),
    }
}

/// The number of members of a consumer group. One that does not exist has none.
async fn consumer_count(cluster: &Cluster, id: &String) -> Result<usize, ClientFailure> {
    match cluster.describe_groups(std::slice::from_ref(id)).await?.into_values().next() {
        Some(Err(ClientFailure::Refused { code: ErrorCode::GroupIdNotFound, .. })) | None => Ok(0),
        Some(described) => Ok(described?.members.len()),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use serde_json::json;

    use super::*;

    #[test]
    fn offset_reset_is_clamped_to_the_log() {
        let log = [Offset(10), Offset(90)];
        let before = Some(Offset(50));
        for (to, before, at_time, expected) in [
            (json!("earliest"), before, None, Some(10)),
            (json!("latest"), None, None, Some(90)),
            (json!({"offset": 40}), None, None, Some(40)),
            (json!({"offset": 4}), None, None, Some(10)),
            (json!({"shift": -20}), before, None, Some(30)),
            (json!({"shift": 1000}), before, None, Some(90)),
            (json!({"shift": i64::MIN}), before, None, Some(10)),
            (json!({"shift": -20}), None, None, None),
            (json!({"timestamp_ms": 5}), None, Some(Offset(33)), Some(33)),
            // No message is that young.
            (json!({"timestamp_ms": 5}), before, None, Some(90)),
        ] {
            let target: Target = serde_json::from_value(to.clone()).unwrap();
            let found = new_offset(target, log, before, at_time);
            assert_eq!(found, expected.map(Offset), "{to}");
        }
    }
}
