//! Shows the records of a queue that wait for a time: in sum, as a list, and one by its offset.
//!
//! Each request has the leaders load the group's share partitions, so pages do not poll these for
//! queues in which nothing sleeps. No response has a record's content.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::error::{ApiError, ErrorDetail, Refused};
use crate::extract::{Named, Params};
use crate::node::Node;
use crate::rights::UserRights;
use crate::visible::Visible;
use ottla_client::shares::sleepers::{
    PartitionSleepers, RecordSleep, SleeperPlace, SleepingRecord,
};
use ottla_protocol::own::describe_sleepers::SPAN_ENDS_MS;
use ottla_security::acl::{Operation, ResourceType};
use ottla_types::{Offset, PartitionId, TimestampMs, TopicName, TopicPartition};

const DEFAULT_LIMIT: usize = 100;
const MAX_LIMIT: usize = 1_000;

#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub(in crate::api) struct SleeperParams {
    /// Only this topic.
    topic: Option<String>,
    /// `next` of the previous response.
    page: Option<String>,
    /// The number of records to list: 100 by default, at most 1000. 0 returns only the counts.
    limit: Option<usize>,
}

/// The delayed records of a share group. Records in flight are not included.
#[derive(Debug, Serialize, ToSchema)]
pub(in crate::api) struct QueueSleepers {
    /// The current time on the leaders. It decides when records are due.
    now_ms: i64,
    /// Counts of all delayed records, by the time until they are due.
    spans: Vec<SleeperSpan>,
    first_due_ms: Option<i64>,
    last_due_ms: Option<i64>,
    /// The number of delayed records that retention or compaction deleted.
    lost: i64,
    /// Only the partitions that have notices, or whose delayed records are not all counted.
    remarks: Vec<SleeperRemark>,
    /// The delayed records that are due first.
    sleepers: Vec<SleeperView>,
    /// The value of `page` for the next request; null at the end.
    next: Option<String>,
}

/// A time bucket: the records that become due after the previous bucket, and within this one.
#[derive(Debug, Serialize, ToSchema)]
struct SleeperSpan {
    /// The end of the bucket, from now. 0: the records are due, and wait for a member. Null: the last bucket
    /// has no end.
    within_ms: Option<i64>,
    records: i64,
}

/// Warnings and errors of a partition.
#[derive(Debug, Serialize, ToSchema)]
struct SleeperRemark {
    topic: String,
    partition: i32,
    /// The group has not read the records from this offset on, so their delays are not counted.
    unread_offset: Option<i64>,
    /// Warnings about lost records, and about delays that are invalid or longer than the retention.
    notices: Vec<String>,
    /// Why its leader gave no result.
    error: Option<ErrorDetail>,
}

/// A delayed record. It is not due yet, or is due and waits for a member.
#[derive(Debug, Serialize, ToSchema)]
struct SleeperView {
    topic: String,
    partition: i32,
    offset: i64,
    due_ms: i64,
    /// The number of failed deliveries: 0 for a delay, more for a retry backoff.
    delivery_count: i16,
    /// True if it blocks later records with the same key.
    holds_key: bool,
}

/// Whether one record is delayed.
#[derive(Debug, Serialize, ToSchema)]
pub(in crate::api) struct SleepOfRecord {
    /// The current time on the clock that decides when it is due.
    now_ms: i64,
    sleeper: Option<SleeperView>,
    /// Why there is no `sleeper`.
    reason: Option<String>,
}

/// Counts the delayed records of a share group (delay or retry backoff), and lists those that are due next.
#[utoipa::path(
    get,
    path = "/api/v1/queues/{id}/sleepers",
    operation_id = "list_sleepers",
    tag = "queues",
    params(("id" = String, Path), SleeperParams),
    responses(
        (status = 200, body = QueueSleepers),
        (status = "default", body = Refused),
    )
)]
pub(in crate::api) async fn list(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    visible: Visible,
    Named(id): Named<String>,
    Params(params): Params<SleeperParams>,
) -> Result<Json<QueueSleepers>, ApiError> {
    rights.require(Operation::Describe, ResourceType::Group, &id)?;
    let limit = params.limit.unwrap_or(DEFAULT_LIMIT).min(MAX_LIMIT);
    let after = params.page.as_deref().map(read_page).transpose()?;
    let (cluster, topic) = (node.client(&rights)?, params.topic.as_deref().map(TopicName::new));
    if let Some(topic) = &topic {
        rights.require(Operation::Describe, ResourceType::Topic, topic)?;
    }
    let mut partitions = cluster.share_partitions(&id, topic.as_ref(), None).await?;
    partitions.retain(|partition| visible.topic(&partition.topic));
    let found = cluster.describe_sleepers(&id, &partitions, after.as_ref(), limit).await?;
    let span = |(index, records): (usize, i64)| SleeperSpan {
        within_ms: SPAN_ENDS_MS.get(index).copied(),
        records,
    };
    Ok(Json(QueueSleepers {
        now_ms: found.now.0,
        spans: found.sums.counts.into_iter().enumerate().map(span).collect(),
        first_due_ms: found.sums.first_due.map(|due| due.0),
        last_due_ms: found.sums.last_due.map(|due| due.0),
        lost: found.sums.lost,
        remarks: found.partitions.into_iter().filter_map(remark).collect(),
        next: found.next.last().filter(|_| found.has_more).map(|last| write_page(&last.place)),
        sleepers: found.next.into_iter().map(view).collect(),
    }))
}

/// Shows whether a record is delayed in a share group, and until when.
#[utoipa::path(
    get,
    path = "/api/v1/queues/{id}/sleepers/{topic}/{partition}/{offset}",
    operation_id = "show_sleeper",
    tag = "queues",
    params(
        ("id" = String, Path),
        ("topic" = String, Path),
        ("partition" = i32, Path),
        ("offset" = i64, Path),
    ),
    responses(
        (status = 200, body = SleepOfRecord),
        (status = "default", body = Refused),
    )
)]
pub(in crate::api) async fn show(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    Named((id, topic, partition, offset)): Named<(String, String, i32, i64)>,
) -> Result<Json<SleepOfRecord>, ApiError> {
    rights.require(Operation::Describe, ResourceType::Group, &id)?;
    rights.require(Operation::Describe, ResourceType::Topic, &topic)?;
    let (offset, cluster) = (read_offset(offset)?, node.client(&rights)?);
    let topic = TopicName::new(&topic);
    cluster.share_partitions(&id, Some(&topic), Some(&[PartitionId(partition)])).await?;
    let partition = TopicPartition::new(topic, partition);
    let reason = match cluster.sleep_of(&id, &partition, offset).await? {
        RecordSleep::Sleeps { record, now } => {
            let sleeper = Some(view(record));
            return Ok(Json(SleepOfRecord { now_ms: now.0, sleeper, reason: None }));
        }
        RecordSleep::DoesNotSleep => {
            "It is not delayed: it has no delay and no back-off, a member holds it, or it is done."
                .to_owned()
        }
        RecordSleep::NotReached { unread_offset } => format!(
            "The group has come only to offset {unread_offset}. If this record has a delay, it counts \
             as delayed once the group comes to it."
        ),
        RecordSleep::BeyondEnd { end } => {
            format!("There is no such record: the next one in {partition} gets the offset {end}.")
        }
    };
    Ok(Json(SleepOfRecord { now_ms: node.clock.wall().0, sleeper: None, reason: Some(reason) }))
}

pub(super) fn read_offset(offset: i64) -> Result<Offset, ApiError> {
    (offset >= 0).then_some(Offset(offset)).ok_or_else(|| ApiError::invalid("offsets begin at 0"))
}

fn view(record: SleepingRecord) -> SleeperView {
    let SleepingRecord { place, delivery_count, holds_key } = record;
    SleeperView {
        topic: place.partition.topic.to_string(),
        partition: place.partition.partition.0,
        offset: place.offset.0,
        due_ms: place.due.0,
        delivery_count,
        holds_key,
    }
}

fn remark(one: PartitionSleepers) -> Option<SleeperRemark> {
    let PartitionSleepers { partition, unread_offset, notices, failure, .. } = one;
    let has_any = unread_offset.is_some() || !notices.is_empty() || failure.is_some();
    has_any.then(|| SleeperRemark {
        topic: partition.topic.to_string(),
        partition: partition.partition.0,
        unread_offset: unread_offset.map(|offset| offset.0),
        notices,
        error: failure.map(|failure| ApiError::from(failure).body().error),
    })
}

fn write_page(SleeperPlace { due, partition, offset }: &SleeperPlace) -> String {
    format!("{}:{}:{}:{}", due.0, partition.topic, partition.partition.0, offset.0)
}

fn read_page(text: &str) -> Result<SleeperPlace, ApiError> {
    let read = || {
        let mut parts = text.splitn(4, ':');
        Some(SleeperPlace {
            due: TimestampMs(parts.next()?.parse().ok().filter(|ms| *ms >= 0)?),
            partition: TopicPartition::new(parts.next()?, parts.next()?.parse().ok()?),
            offset: Offset(parts.next()?.parse().ok().filter(|offset| *offset >= 0)?),
        })
    };
    read().ok_or_else(|| ApiError::invalid("page is 'next' of the previous response, unchanged"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn page_is_read_only_as_it_was_written() {
        let partition = TopicPartition::new("a-1.b", 2);
        let place = SleeperPlace { due: TimestampMs(9), partition, offset: Offset(30) };
        assert_eq!(read_page(&write_page(&place)), Ok(place));
        for wrong in ["", "9:t:2", "9:t:2:30:", "-9:t:2:30", "9:t:x:30", "9:t:2:-1"] {
            assert!(read_page(wrong).is_err(), "{wrong}");
        }
    }
}
