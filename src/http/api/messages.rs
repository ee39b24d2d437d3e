//! Reads a topic's messages in pages, and writes a message.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use futures::{StreamExt, TryStreamExt};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;
use utoipa::{IntoParams, ToSchema};

use crate::api::content::record_at;
use crate::api::message::{
    Data, MAX_SHOWN_ALONE_BYTES, MAX_SHOWN_BYTES, Message, content_of, mark_transactions,
};
use crate::api::page_reader::{Amount, PARTITIONS_AT_ONCE, PageReader, Part};
use crate::api::topic::topic_partitions;
use crate::error::{ApiError, Refused};
use crate::extract::{Body, Named, Params};
use crate::node::Node;
use crate::rights::{UserRights, on_topic};
use ottla_client::Cluster;
use ottla_client::log_offsets::LogPoint;
use ottla_client::producer::{Producer, ProducerRecord};
use ottla_protocol::ApiKey;
use ottla_security::acl::Operation;
use ottla_types::{ErrorCode, Offset, PartitionId, TimestampMs, TopicName, TopicPartition};

const DEFAULT_LIMIT: usize = 50;
const MAX_LIMIT: usize = 500;
/// The most bytes of records that are read for one page, of all partitions together.
const MAX_READ_BYTES: usize = 32 << 20;
/// The approximate size at which a page ends, even if it has fewer messages than its limit.
const MAX_PAGE_BYTES: usize = 2 << 20;

/// The selection of messages.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub(super) struct PageParams {
    /// Only this partition.
    pub partition: Option<i32>,
    /// Start at this offset; needs a partition.
    pub offset: Option<i64>,
    /// Start at the first message at or after this timestamp.
    pub timestamp_ms: Option<i64>,
    /// `start`: the oldest first; `end`: the newest first, the default.
    #[param(inline)]
    pub from: Option<From>,
    /// The position to continue from: `next` of the previous response, in the form
    /// `partition:offset`, separated by commas. The other parameters must stay the same.
    pub page: Option<String>,
    /// The number of messages: 50 by default, at most 500. A page of large messages has fewer. With a limit of 1 and a single
    /// partition, up to 1 MiB of the key, the value and each header is returned.
    pub limit: Option<usize>,
}

/// The direction in which a topic is read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub(super) enum From {
    Start,
    End,
}

/// A page of messages.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct Page {
    messages: Vec<Message>,
    /// The value of `page` for the next request; null if there is no more.
    next: Option<String>,
    /// Partitions that have no leader now. Their messages are missing.
    unreadable: Vec<i32>,
}

impl PageParams {
    /// True if the newest messages come first.
    pub fn is_backwards(&self) -> Result<bool, ApiError> {
        let ways = [self.offset.is_some(), self.timestamp_ms.is_some(), self.from.is_some()];
        if ways.iter().filter(|way| **way).count() > 1 {
            return Err(ApiError::invalid("say one of offset, timestamp_ms and from"));
        }
        if self.offset.is_some() && self.partition.is_none() {
            return Err(ApiError::invalid("an offset is one of a partition: say which"));
        }
        let is_from_a_place = self.offset.is_some() || self.timestamp_ms.is_some();
        Ok(!is_from_a_place && self.from != Some(From::Start))
    }
}

fn read_page(text: &str) -> Result<BTreeMap<i32, Offset>, ApiError> {
    let read = |pair: &str| {
        let (partition, offset) = pair.split_once(':')?;
        Some((partition.parse().ok()?, Offset(offset.parse().ok()?)))
    };
    let pairs = text.split(',').map(|pair| {
        read(pair).ok_or_else(|| {
            ApiError::invalid(format!("page: '{pair}' is not of the form partition:offset"))
        })
    });
    pairs.collect()
}

/// The range of offsets still to read in each partition.
pub(super) type Spans = BTreeMap<TopicPartition, Range<Offset>>;

/// Returns the ranges to read, and the partitions without a leader.
pub(super) async fn spans(
    cluster: &Cluster,
    partitions: BTreeSet<TopicPartition>,
    params: &PageParams,
    is_backwards: bool,
) -> Result<(Spans, Vec<i32>), ApiError> {
    let starts = cluster.log_offsets(&partitions, LogPoint::Start, false).await?;
    let ends = cluster.log_offsets(&partitions, LogPoint::End, false).await?;
    let at_time = match params.timestamp_ms {
        Some(time) => {
            let point = LogPoint::At(TimestampMs(time));
            Some(cluster.log_offsets(&partitions, point, false).await?)
        }
        None => None,
    };
    let page = params.page.as_deref().map(read_page).transpose()?;
    let is_wanted = |topic_partition: &TopicPartition| {
        page.as_ref().is_none_or(|page| page.contains_key(&topic_partition.partition.0))
    };
    let unreadable = partitions.iter().filter(|it| !starts.contains_key(it));
    let unreadable = unreadable.filter(|it| is_wanted(it)).map(|it| it.partition.0);
    let unreadable = unreadable.collect();
    let mut spans = Spans::new();
    for (topic_partition, start) in starts {
        let Some(&end) = ends.get(&topic_partition) else { continue };
        let turn = match &page {
            // A partition that is not named has no more messages.
            Some(page) => match page.get(&topic_partition.partition.0) {
                Some(&turn) => Some(turn),
                None => continue,
            },
            None => match &at_time {
                Some(at_time) => Some(at_time.get(&topic_partition).copied().unwrap_or(end)),
                None => params.offset.map(Offset),
            },
        };
        let turn = turn.map(|turn| turn.clamp(start, end.max(start)));
        let span = match is_backwards {
            true => start..turn.unwrap_or(end),
            false => turn.unwrap_or(start)..end,
        };
        spans.insert(topic_partition, span);
    }
    Ok((spans, unreadable))
}

/// The partitions of a page's messages, in the order of the page.
///
/// Timestamps only decide which partition comes next. Within a partition, messages keep the order of
/// their offsets even if its clock went wrong. Otherwise a page could end at a point that
/// `partition:offset` cannot express.
fn order(parts: &Parts, limit: Amount, is_backwards: bool) -> Vec<i32> {
    let all = parts.values().flat_map(|part| &part.messages);
    let mut order: Vec<(i64, i32)> = all.map(|it| (it.timestamp_ms, it.partition)).collect();
    order.sort_unstable();
    if is_backwards {
        order.reverse();
    }
    let (mut left, mut amount) = (BTreeMap::new(), Amount::default());
    let fits = |partition: &i32| {
        let left = left.entry(*partition).or_insert_with(|| parts[partition].messages.iter());
        let next = if is_backwards { left.next_back() } else { left.next() };
        next.inspect(|message| amount.add(message)).is_some() && amount.is_within(limit)
    };
    order.into_iter().map(|(_, partition)| partition).take_while(fits).collect()
}

/// What was read for a page, by partition.
type Parts = BTreeMap<i32, Part>;

/// Drops the messages that have no place on the page, as if they had not been read.
fn trim(parts: &mut Parts, limit: Amount, is_backwards: bool) {
    let mut counts = BTreeMap::<i32, usize>::new();
    for partition in order(parts, limit, is_backwards) {
        *counts.entry(partition).or_default() += 1;
    }
    for (partition, Part { messages, reached, .. }) in parts {
        while messages.len() > counts.get(partition).copied().unwrap_or(0) {
            *reached = match is_backwards {
                true => messages.pop_front().map_or(*reached, |it| Offset(it.offset + 1)),
                false => messages.pop_back().map_or(*reached, |it| Offset(it.offset)),
            };
        }
        messages.shrink_to_fit();
    }
}

/// Merges the parts by time into a page, and notes where each partition continues.
fn merge(mut parts: Parts, limit: Amount, is_backwards: bool) -> Page {
    let messages = order(&parts, limit, is_backwards).into_iter().filter_map(|partition| {
        let messages = &mut parts.get_mut(&partition)?.messages;
        if is_backwards { messages.pop_back() } else { messages.pop_front() }
    });
    let messages = messages.collect();
    let next = parts.iter().filter_map(|(partition, part)| {
        let at = match is_backwards {
            true => part.messages.back().map_or(part.reached, |left| Offset(left.offset + 1)),
            false => part.messages.front().map_or(part.reached, |left| Offset(left.offset)),
        };
        let has_more = if is_backwards { at > part.span.start } else { at < part.span.end };
        has_more.then(|| format!("{partition}:{at}"))
    });
    let next: Vec<String> = next.collect();
    let next = (!next.is_empty()).then(|| next.join(","));
    Page { next, messages, unreadable: Vec::new() }
}

/// Reads a page of messages of a topic.
#[utoipa::path(
    get,
    path = "/api/v1/topics/{name}/messages",
    tag = "messages",
    params(("name" = String, Path), PageParams),
    responses(
        (status = 200, body = Page),
        (status = "default", body = Refused),
    )
)]
pub(super) async fn read(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    Named(name): Named<String>,
    Params(params): Params<PageParams>,
) -> Result<Json<Page>, ApiError> {
    // Of an empty topic nothing is fetched, so no broker would refuse it.
    rights.require_read(&name)?;
    node.within_quota(&rights, ApiKey::Fetch).await?;
    let is_backwards = params.is_backwards()?;
    let limit = params.limit.unwrap_or(DEFAULT_LIMIT).clamp(1, MAX_LIMIT);
    let cluster = node.client(&rights)?;
    let partitions = node.partitions(&rights, &name, params.partition)?;
    let (spans, unreadable) = spans(&cluster, partitions, &params, is_backwards).await?;
    let is_alone = limit == 1 && spans.len() == 1;
    let limit = Amount { messages: limit, record_bytes: usize::MAX, memory_bytes: MAX_PAGE_BYTES };
    let reader = &PageReader {
        cluster: &cluster,
        options: &node.reading,
        is_backwards,
        limit: Amount { record_bytes: MAX_READ_BYTES / spans.len().max(1), ..limit },
        shown: if is_alone { MAX_SHOWN_ALONE_BYTES } else { MAX_SHOWN_BYTES },
    };
    let reading = spans
        .into_iter()
        .map(|(partition, span)| async move { reader.read(&partition, span).await });
    let mut reading = futures::stream::iter(reading).buffered(PARTITIONS_AT_ONCE);
    let (mut parts, mut added_bytes) = (Parts::new(), 0);
    while let Some(part) = reading.try_next().await? {
        added_bytes += part.messages.iter().map(Message::memory_bytes).sum::<usize>();
        parts.insert(part.partition.0, part);
        // Each of thousands of partitions brings at least one message.
        if added_bytes > MAX_PAGE_BYTES {
            trim(&mut parts, limit, is_backwards);
            added_bytes = 0;
        }
    }
    let mut page = merge(parts, limit, is_backwards);
    mark_transactions(&cluster, &name, &mut page.messages).await?;
    let (mut schemas, topic) = (node.schemas.reader(), TopicName::new(&name));
    for message in std::mem::take(&mut page.messages) {
        // Without it the message is shown as bytes.
        let record = match message.needs_record(&mut schemas) {
            true => record_at(&node, &rights, &topic, (message.partition, message.offset))
                .await
                .ok()
                .flatten(),
            false => None,
        };
        page.messages.push(
            message.decoded(&mut schemas, &name, record.as_ref()).with_delay(node.clock.wall()),
        );
    }
    Ok(Json(Page { unreadable, ..page }))
}

impl Node {
    /// Returns all partitions of a topic, or only the given one.
    pub(super) fn partitions(
        &self,
        rights: &UserRights,
        topic: &str,
        only: Option<i32>,
    ) -> Result<BTreeSet<TopicPartition>, ApiError> {
        let mut selected = topic_partitions(&*self.known_topic(rights, topic)?);
        if let Some(partition) = only {
            selected.retain(|it| it.partition.0 == partition);
            if selected.is_empty() {
                return Err(ApiError::kafka(
                    ErrorCode::UnknownTopicOrPartition,
                    format!("topic '{topic}' has no partition {partition}"),
                ));
            }
        }
        Ok(selected)
    }
}

/// A message to produce.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct NewMessage {
    /// The partition; null: chosen by the key, or any.
    partition: Option<i32>,
    key: Option<Data>,
    value: Option<Data>,
    /// The headers' names and values.
    #[serde(default)]
    headers: Vec<(String, Option<Data>)>,
}

/// The position of the produced message.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct Written {
    partition: i32,
    offset: i64,
    timestamp_ms: i64,
}

/// Produces a message.
///
/// The response comes once all in-sync replicas have it (acks=all).
#[utoipa::path(
    post,
    path = "/api/v1/topics/{name}/messages",
    tag = "messages",
    params(("X-Ottla-Console" = String, Header), ("name" = String, Path)),
    request_body = NewMessage,
    responses(
        (status = 200, body = Written),
        (status = "default", body = Refused),
    )
)]
pub(super) async fn write(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    Named(name): Named<String>,
    Body(message): Body<NewMessage>,
) -> Result<Json<Written>, ApiError> {
    let producing = produce(&node, &rights, &name, message);
    node.decided_by_brokers(&rights, &on_topic(Operation::Write, &name), producing).await
}

async fn produce(
    node: &Node,
    rights: &UserRights,
    name: &str,
    message: NewMessage,
) -> Result<Json<Written>, ApiError> {
    node.partitions(rights, name, message.partition)?;
    node.within_quota(rights, ApiKey::Produce).await?;
    let content = content_of(node, rights, name, (message.key, message.value), message.headers)?;
    let timestamp = node.clock.stamp_time();
    let record = ProducerRecord {
        partition: message.partition.map(PartitionId),
        timestamp: Some(timestamp),
        key: content.key,
        value: content.value,
        headers: content.headers,
        token: 0,
    };
    let (sender, delivery) = oneshot::channel();
    let sender = Mutex::new(Some(sender));
    let sink = move |delivery| {
        // The client may have disconnected.
        let _ = sender.lock().take().map(|sender| sender.send(delivery));
    };
    // The client's metadata may be old: a deleted topic may have had the same name.
    let cluster = node.client(rights)?;
    cluster.refresh(Some(&[TopicName::new(name)]), false).await?;
    let mut producer = Producer::new(cluster, node.writing.clone(), Box::new(sink));
    producer.send(&TopicName::new(name), record).await?;
    producer.close().await;
    let delivery = delivery.await.map_err(|_| {
        ApiError::kafka(ErrorCode::UnknownServerError, "nobody told what became of the message")
    })?;
    Ok(Json(Written {
        partition: delivery.topic_partition.partition.0,
        offset: delivery.outcome?.0,
        timestamp_ms: timestamp.0,
    }))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    #[test]
    fn page_params_accept_only_one_start_position() {
        for (query, expected) in [
            ("", Some(true)),
            ("from=end&limit=7", Some(true)),
            ("from=start", Some(false)),
            ("partition=1&offset=5", Some(false)),
            ("timestamp_ms=5", Some(false)),
            ("offset=5", None),
            ("from=start&timestamp_ms=5", None),
            ("form=start", None),
        ] {
            let uri = format!("/?{query}").parse().unwrap();
            let params = axum::extract::Query::<PageParams>::try_from_uri(&uri);
            let found = params.ok().and_then(|params| params.0.is_backwards().ok());
            assert_eq!(found, expected, "{query}");
        }
    }

    #[test]
    fn page_token_is_parsed_into_offsets() {
        let two = BTreeMap::from([(0, Offset(5)), (12, Offset(0))]);
        for (text, expected) in [("0:5,12:0", Some(two)), ("0", None), ("a:1", None), ("", None)] {
            assert_eq!(read_page(text).ok(), expected, "{text}");
        }
    }

    /// Messages of one partition, given as pairs of offset and time, after reading in `0..100`.
    fn part(partition: i32, messages: &[(i64, i64)], reached: i64) -> Part {
        let message = |&(offset, timestamp_ms): &(i64, i64)| Message {
            partition,
            offset,
            timestamp_ms,
            ..Message::default()
        };
        Part {
            partition: PartitionId(partition),
            span: Offset(0)..Offset(100),
            messages: messages.iter().map(message).collect(),
            reached: Offset(reached),
        }
    }

    #[test]
    fn pages_merge_partitions_by_timestamp_without_gaps() {
        let one = || part(0, &[(97, 10), (98, 30), (99, 20)], 97);
        let other = || part(1, &[(99, 25)], 0);
        for (limit, is_backwards, offsets, next) in [
            // The clock of partition 0 went back: its order is kept.
            (1, true, vec![(0, 99)], Some("0:99,1:100")),
            (2, true, vec![(0, 99), (1, 99)], Some("0:99")),
            (9, true, vec![(0, 99), (1, 99), (0, 98), (0, 97)], Some("0:97")),
            (2, false, vec![(0, 97), (0, 98)], Some("0:99,1:99")),
        ] {
            let limit = Amount { messages: limit, record_bytes: 0, memory_bytes: usize::MAX };
            let mut parts = Parts::from([(0, one()), (1, other())]);
            let page = merge(Parts::from([(0, one()), (1, other())]), limit, is_backwards);
            let found: Vec<_> = page.messages.iter().map(|it| (it.partition, it.offset)).collect();
            assert_eq!(found, offsets, "{limit:?}");
            assert_eq!(page.next.as_deref(), next, "{limit:?}");
            trim(&mut parts, limit, is_backwards);
            assert_eq!(merge(parts, limit, is_backwards).next, page.next, "{limit:?}");
        }
    }
}
