//! Shows one queue: what waits, who holds what, and why a partition stands still.

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::State;
use serde::Serialize;
use utoipa::ToSchema;

use crate::api::message::Data;
use crate::error::{ApiError, Refused};
use crate::extract::Named;
use crate::node::Node;
use crate::rights::UserRights;
use crate::visible::{HIDDEN, Visible};
use ottla_client::ClientFailure;
use ottla_client::dead_letters::letter::LEDGER_SUFFIX;
use ottla_client::dead_letters::scan::{Scan, Selection};
use ottla_client::shares::admin::ShareMember;
use ottla_client::shares::overview::{
    DeadLetterTopic, Holder, HotKey, QueueOverview, QueuePartition,
};
use ottla_security::acl::{Operation, ResourceType};
use ottla_types::TimestampMs;

/// The longest wait for the number of dead letters.
const PATIENCE: Duration = Duration::from_secs(2);

/// A share group.
#[derive(Debug, Serialize, ToSchema)]
pub(in crate::api) struct QueueView {
    group_id: String,
    /// The group's state, as Kafka names it.
    state: String,
    /// The broker id of the group coordinator.
    coordinator: i32,
    /// The retry backoff after the first, second and further failed deliveries of a record. The last value
    /// applies to all later ones. If the list is empty, a record is redelivered at once.
    backoff_ms: Vec<u32>,
    /// True for per-key ordering: the records of one key are in flight one at a time.
    orders_keys: bool,
    counts: QueueCounts,
    partitions: Vec<QueuePartitionView>,
    members: Vec<QueueMember>,
    /// Null if the group has no dead-letter queue (DLQ), and drops records that are rejected or reach the
    /// delivery limit.
    dead_letters: Option<LetterTopic>,
}

/// The record counts of a share group, or of one partition. Null means unknown.
#[derive(Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
pub(super) struct QueueCounts {
    /// The backlog: offsets that are not in flight, done or delayed.
    waiting: Option<i64>,
    /// The records that members have acquired.
    in_flight: Option<i64>,
    /// The waiting or in-flight records whose first delivery has failed. Known only while members fetch.
    retrying: Option<i64>,
    /// The records that were rejected or reached the delivery limit since the leaders loaded the partitions.
    /// Known only while members fetch.
    dead: Option<i64>,
    /// The delayed records: their delay or backoff is not over. Counted only as far as the group has read.
    sleeping: Option<i64>,
    /// The delayed records that retention or compaction deleted, since the offsets were last set.
    lost: Option<i64>,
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
            sleeping: each(|it| it.sleeping).flatten().reduce(i64::saturating_add),
            lost: each(|it| it.lost).flatten().reduce(i64::saturating_add),
            oldest_age_ms: oldest.map(|at| now.0.saturating_sub(at.0).max(0)),
        }
    }
}

/// A partition of a queue.
#[derive(Debug, Serialize, ToSchema)]
struct QueuePartitionView {
    topic: String,
    partition: i32,
    /// The share-partition start offset: all records before it are done. Null before the first fetch.
    start_offset: Option<i64>,
    counts: QueueCounts,
    /// Why it is stalled: it delivers nothing although records are waiting.
    standstill: Option<String>,
    /// The members that have acquired records: at most 100, those with the lowest offsets.
    holders: Vec<QueueHolder>,
    /// The keys with the most records blocked by per-key ordering: at most 5.
    hot_keys: Vec<QueueHotKey>,
    /// Warnings about lost records, and about delays that are invalid or longer than the retention.
    notices: Vec<String>,
}

/// A hot key: per-key ordering makes its records wait for each other.
#[derive(Debug, Serialize, ToSchema)]
struct QueueHotKey {
    /// Its first 256 bytes. Null if they cannot be read, or the user may not read the topic.
    key: Option<Data>,
    records: i64,
    /// The offset of the record that blocks the others.
    first_offset: i64,
    /// The end of that record's backoff.
    due_ms: Option<i64>,
}

/// A member that has acquired records of a partition.
#[derive(Debug, Serialize, ToSchema)]
struct QueueHolder {
    member_id: String,
    /// Null if it has left the group.
    client_id: Option<String>,
    host: Option<String>,
    records: i64,
    first_offset: i64,
    /// The highest delivery count among its records.
    delivery_count: i16,
    /// The time until its first acquisition lock expires.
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

/// The dead-letter queue (DLQ) topic of a group.
#[derive(Debug, Serialize, ToSchema)]
struct LetterTopic {
    topic: String,
    exists: bool,
    /// True if dead letters include the key and the value of the original record.
    copies_record: bool,
    /// The number of dead letters in it that were not redriven, of all groups that use it.
    letters: Option<i64>,
}

/// Describes a queue, without what the user may not see.
pub(super) async fn overview(
    node: &Node,
    visible: &Visible,
    id: &str,
) -> Result<QueueOverview, ClientFailure> {
    let mut overview = node.own_client()?.queue_overview(id).await?;
    overview.partitions.retain(|it| visible.topic(&it.partition.topic));
    for member in &mut overview.group.members {
        member.assignment.retain(|partition| visible.topic(&partition.topic));
    }
    overview.dead_letters.take_if(|it| !visible.topic(&it.topic));
    if !visible.allows(Operation::DescribeConfigs, ResourceType::Group, id) {
        (overview.dead_letters, overview.backoff_ms, overview.orders_keys) =
            (None, Vec::new(), false);
    }
    for partition in &mut overview.partitions {
        // It may be the dead-letter topic that holds a partition up.
        if let Some(why) = partition.standstill.as_mut().filter(|why| !visible.text(why)) {
            HIDDEN.clone_into(why);
        }
    }
    Ok(overview)
}

/// Counts the letters that were not sent back.
pub(super) async fn unsent(node: &Node, letters: Option<&DeadLetterTopic>) -> Option<i64> {
    let DeadLetterTopic { topic, records, .. } = letters?;
    if records.is_none() || node.image().topic(&format!("{topic}{LEDGER_SUFFIX}")).is_none() {
        return *records;
    }
    let (cluster, selection) = (node.own_client().ok()?, Selection::of(topic.clone()));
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
pub(in crate::api) async fn show(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    visible: Visible,
    Named(id): Named<String>,
) -> Result<Json<QueueView>, ApiError> {
    rights.require(Operation::Describe, ResourceType::Group, &id)?;
    let overview = overview(&node, &visible, &id).await?;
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
        backoff_ms: overview.backoff_ms,
        orders_keys: overview.orders_keys,
        state: overview.group.state,
        coordinator: overview.group.coordinator.node.0,
        counts: QueueCounts::of(&overview.partitions, now),
        partitions: overview
            .partitions
            .into_iter()
            .map(|it| partition(it, &visible, now))
            .collect(),
        members: overview.group.members.into_iter().map(member).collect(),
        dead_letters: overview.dead_letters.map(letters),
    }))
}

fn partition(one: QueuePartition, visible: &Visible, now: TimestampMs) -> QueuePartitionView {
    let topic = one.partition.topic.as_str();
    // The leader has told the keys to this node, which may read more than its user.
    let may_read = || visible.allows(Operation::Read, ResourceType::Topic, topic);
    let hot_key = |hot: &HotKey| QueueHotKey {
        key: hot
            .key
            .as_ref()
            .filter(|_| may_read())
            .map(|key| Data::beginning(key, key.len(), key.len())),
        records: hot.records,
        first_offset: hot.first_offset.0,
        due_ms: hot.due.map(|due| due.0),
    };
    QueuePartitionView {
        counts: QueueCounts::of(std::slice::from_ref(&one), now),
        hot_keys: one.hot_keys.iter().map(hot_key).collect(),
        notices: one.notices,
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
    use ottla_client::shares::admin::ShareOffset;
    use ottla_types::TopicPartition;

    #[test]
    fn queue_is_as_long_as_all_its_partitions_or_not_known() {
        let one = |waiting, retrying, oldest: Option<i64>| QueuePartition {
            waiting,
            retrying,
            oldest: oldest.map(TimestampMs),
            ..QueuePartition::new(TopicPartition::new("jobs", 0), ShareOffset::default())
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
