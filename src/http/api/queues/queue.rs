//! Shows one queue: what waits, who holds what, and why a partition stands still.

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::State;
use serde::Serialize;
use utoipa::ToSchema;

use crate::client::dead_letters::letter::LEDGER_SUFFIX;
use crate::client::dead_letters::scan::{Scan, Selection};
use crate::client::shares::admin::ShareMember;
use crate::client::shares::overview::{DeadLetterTopic, Holder, QueuePartition};
use crate::http::error::{ApiError, Refused};
use crate::http::extract::Named;
use crate::http::node::Node;
use crate::types::TimestampMs;

/// The longest wait for the number of dead letters.
const PATIENCE: Duration = Duration::from_secs(2);

/// A share group.
#[derive(Debug, Serialize, ToSchema)]
pub(in crate::http::api) struct QueueView {
    group_id: String,
    /// Kafka's name of the group's state.
    state: String,
    /// The id of the broker that coordinates it.
    coordinator: i32,
    counts: QueueCounts,
    partitions: Vec<QueuePartitionView>,
    members: Vec<QueueMember>,
    /// Null if the group drops the records that it gives up.
    dead_letters: Option<LetterTopic>,
}

/// The records of a queue, or of one partition. Null stands for what is not known.
#[derive(Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
pub(super) struct QueueCounts {
    /// The offsets that no member holds and that are not done.
    waiting: Option<i64>,
    /// The records that members hold.
    in_flight: Option<i64>,
    /// Those of both whose first delivery has failed. Known only while members fetch.
    retrying: Option<i64>,
    /// The records that were given up since the leaders loaded the partitions. Known only while members
    /// fetch.
    dead: Option<i64>,
    /// The age of the oldest record that is not done.
    oldest_age_ms: Option<i64>,
}

impl QueueCounts {
    pub fn of(partitions: &[QueuePartition], now: TimestampMs) -> QueueCounts {
        let each = |count: fn(&QueuePartition) -> Option<i64>| partitions.iter().map(count);
        let oldest = partitions.iter().filter_map(|it| it.oldest).min();
        QueueCounts {
            // An incomplete sum would make the queue look shorter.
            waiting: each(|it| it.waiting).sum(),
            in_flight: each(|it| it.in_flight).sum(),
            retrying: each(|it| it.retrying).flatten().reduce(i64::saturating_add),
            dead: each(|it| it.dead).flatten().reduce(i64::saturating_add),
            oldest_age_ms: oldest.map(|at| now.0.saturating_sub(at.0).max(0)),
        }
    }
}

/// A partition of a queue.
#[derive(Debug, Serialize, ToSchema)]
struct QueuePartitionView {
    topic: String,
    partition: i32,
    /// Everything before this offset is done; null before the first fetch.
    start_offset: Option<i64>,
    counts: QueueCounts,
    /// Why it delivers nothing although records wait.
    standstill: Option<String>,
    /// The members that hold records: at most 100, those with the lowest offsets.
    holders: Vec<QueueHolder>,
}

/// A member that holds records of a partition.
#[derive(Debug, Serialize, ToSchema)]
struct QueueHolder {
    member_id: String,
    /// Null if it has left the group.
    client_id: Option<String>,
    host: Option<String>,
    records: i64,
    first_offset: i64,
    /// The highest among its records.
    delivery_count: i16,
    /// The time until its first lock expires.
    lock_expires_in_ms: u64,
}

/// A member of a share group.
#[derive(Debug, Serialize, ToSchema)]
struct QueueMember {
    member_id: String,
    client_id: String,
    host: String,
    partitions: Vec<QueueAssignment>,
}

/// A partition that a member fetches from.
#[derive(Debug, Serialize, ToSchema)]
struct QueueAssignment {
    topic: String,
    partition: i32,
}

/// The topic to which a group's dead letters go.
#[derive(Debug, Serialize, ToSchema)]
struct LetterTopic {
    topic: String,
    exists: bool,
    /// True if a letter has the key and the value of its record.
    copies_record: bool,
    /// The letters in it that were not sent back, of all groups that use it.
    letters: Option<i64>,
}

/// Counts the letters that were not sent back.
pub(super) async fn unsent(node: &Node, letters: Option<&DeadLetterTopic>) -> Option<i64> {
    let DeadLetterTopic { topic, records, .. } = letters?;
    if records.is_none() || node.image().topic(&format!("{topic}{LEDGER_SUFFIX}")).is_none() {
        return *records;
    }
    let (cluster, selection) = (node.cluster().ok()?, Selection::of(topic.clone()));
    let count =
        async { Scan::begin(&cluster, &node.reading, selection, None).await?.count_unsent().await };
    tokio::time::timeout(PATIENCE, count).await.ok()?.ok()
}

/// Shows a share group as a queue.
#[utoipa::path(
    get,
    path = "/api/v1/queues/{id}",
    operation_id = "show_queue",
    tag = "queues",
    params(("id" = String, Path)),
    responses(
        (status = 200, body = QueueView),
        (status = "default", body = Refused),
    )
)]
pub(in crate::http::api) async fn show(
    State(node): State<Arc<Node>>,
    Named(id): Named<String>,
) -> Result<Json<QueueView>, ApiError> {
    let overview = node.cluster()?.queue_overview(&id).await?;
    let now = node.clock.wall();
    let unsent = unsent(&node, overview.dead_letters.as_ref()).await;
    let letters = |DeadLetterTopic { topic, copies_record, .. }| LetterTopic {
        exists: node.image().topic(topic.as_str()).is_some(),
        topic: topic.to_string(),
        copies_record,
        letters: unsent,
    };
    Ok(Json(QueueView {
        group_id: id,
        state: overview.group.state,
        coordinator: overview.group.coordinator.node.0,
        counts: QueueCounts::of(&overview.partitions, now),
        partitions: overview.partitions.into_iter().map(|it| partition(it, now)).collect(),
        members: overview.group.members.into_iter().map(member).collect(),
        dead_letters: overview.dead_letters.map(letters),
    }))
}

fn partition(one: QueuePartition, now: TimestampMs) -> QueuePartitionView {
    QueuePartitionView {
        counts: QueueCounts::of(std::slice::from_ref(&one), now),
        topic: one.partition.topic.to_string(),
        partition: one.partition.partition.0,
        start_offset: one.start_offset.map(|offset| offset.0),
        standstill: one.standstill,
        holders: one.holders.into_iter().map(holder).collect(),
    }
}

fn holder(holder: Holder) -> QueueHolder {
    QueueHolder {
        member_id: holder.member_id,
        client_id: holder.client_id,
        host: holder.host.map(|host| host.trim_start_matches('/').to_owned()),
        records: holder.records,
        first_offset: holder.first_offset.0,
        delivery_count: holder.delivery_count,
        lock_expires_in_ms: u64::try_from(holder.lock_expires_in.as_millis()).unwrap_or(u64::MAX),
    }
}

fn member(member: ShareMember) -> QueueMember {
    let assigned = member.assignment.iter();
    QueueMember {
        partitions: assigned
            .map(|it| QueueAssignment { topic: it.topic.to_string(), partition: it.partition.0 })
            .collect(),
        member_id: member.member_id,
        client_id: member.client_id,
        host: member.host.trim_start_matches('/').to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::TopicPartition;

    #[test]
    fn queue_is_as_long_as_all_its_partitions_or_not_known() {
        let one = |waiting, retrying, oldest: Option<i64>| QueuePartition {
            partition: TopicPartition::new("jobs", 0),
            start_offset: None,
            lag: None,
            waiting,
            in_flight: None,
            retrying,
            dead: None,
            oldest: oldest.map(TimestampMs),
            standstill: None,
            holders: Vec::new(),
        };
        let read = || one(Some(5), Some(2), Some(900));
        for (partitions, expected) in [
            (vec![], (Some(0), None, None)),
            (vec![read(), one(Some(1), None, Some(400))], (Some(6), Some(2), Some(600))),
            (vec![read(), one(None, None, None)], (None, Some(2), Some(100))),
            // The producer's clock is ahead.
            (vec![one(Some(1), None, Some(5_000))], (Some(1), None, Some(0))),
        ] {
            let counts = QueueCounts::of(&partitions, TimestampMs(1_000));
            assert_eq!((counts.waiting, counts.retrying, counts.oldest_age_ms), expected);
        }
    }
}
