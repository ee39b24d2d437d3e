//! Searches a whole topic. The leaders of its partitions search their logs, slice by slice, and
//! only while the client reads the results. When a search is closed, it ends after the slices in
//! progress.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use bytes::Bytes;
use futures::stream::{BoxStream, FuturesUnordered, unfold};
use futures::{Stream, StreamExt};
use serde::Serialize;
use utoipa::ToSchema;

use crate::api::excerpts::ExcerptFinder;
use crate::api::message::{Data, MAX_SHOWN_BYTES, Message};
use crate::api::search_params::{Case, Order, SearchParams, SearchPlace};
use crate::error::{ApiError, Refused};
use crate::extract::{Named, Params};
use crate::node::Node;
use crate::rights::{UserRights, on_topic};
use crate::stream::{StreamEvent, respond};
use ottla_client::log_offsets::LogPoint;
use ottla_client::{ClientFailure, Cluster};
use ottla_protocol::ApiKey;
use ottla_protocol::own::search_records::{
    SearchRecordsField, SearchRecordsMatch, SearchRecordsRequest, SearchRecordsResponse,
};
use ottla_security::acl::Operation;
use ottla_types::{Offset, TimestampMs, TopicName};

const DEFAULT_LIMIT: usize = 100;
const MAX_LIMIT: usize = 1_000;
/// A search for the newest messages works through windows of offsets, from the end. The first
/// windows are small, so that all partitions together hold hardly more than the wanted number, but
/// they have at least `LEAST_WINDOW` offsets. Each next window is `WINDOW_GROWTH` times as large,
/// up to `LAST_WINDOW`.
const LEAST_WINDOW: i64 = 50;
const WINDOW_GROWTH: i64 = 4;
const LAST_WINDOW: i64 = 100_000;
/// If the matches in a window exceed this size, it is searched again in smaller windows, because
/// matches stay in memory until the whole window is searched.
const MAX_WINDOW_BYTES: usize = 1 << 20;
/// The most matches in a broker's first response for a partition. Later ones have as many as fit
/// into `MAX_WINDOW_BYTES`, if they are like those before.
const FIRST_MATCHES: usize = 8;
/// The number of partitions that are searched concurrently. Each broker still runs its searches in
/// turn.
const PARTITIONS_AT_ONCE: usize = 4;
/// The most bytes that one search reads. To search more, narrow it or start later.
const BUDGET_BYTES: u64 = 64 << 30;

/// The progress of a search.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, ToSchema)]
pub(super) struct Progress {
    scanned_bytes: u64,
    /// The approximate number of bytes to search.
    total_bytes: u64,
    scanned_records: u64,
    matches: usize,
}

/// The end of a search.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct Done {
    /// The reason: `end`: everything was searched; `limit`: enough matches were found; `budget`:
    /// the search reached its limit of bytes.
    pub reason: &'static str,
    /// Partitions that have no leader now. They were not searched.
    pub unreadable: Vec<i32>,
}

/// An event of a search.
#[derive(Debug, Serialize, ToSchema)]
#[serde(untagged)]
pub(super) enum SearchEvent {
    Match(Message),
    Progress(Progress),
    Done(Done),
    Failed(Refused),
}

impl StreamEvent for SearchEvent {
    fn name(&self) -> &'static str {
        match self {
            SearchEvent::Match(_) => "match",
            SearchEvent::Progress(_) => "progress",
            SearchEvent::Done(_) => "done",
            SearchEvent::Failed(_) => "failed",
        }
    }
}

/// Searches a topic.
///
/// Server-sent events: `match` for each message that is found, `progress`, and at the end `done` or
/// `failed`. Closing the stream ends the search.
#[utoipa::path(
    get,
    path = "/api/v1/topics/{name}/search",
    tag = "messages",
    params(("name" = String, Path), SearchParams),
    responses(
        (status = 200, body = SearchEvent, content_type = "text/event-stream"),
        (status = "default", body = Refused),
    )
)]
pub(super) async fn search(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    Named(name): Named<String>,
    Params(params): Params<SearchParams>,
) -> Result<Response, ApiError> {
    let rights = rights.with(on_topic(Operation::Read, &name))?;
    node.within_quota(&rights, ApiKey::Fetch).await?;
    let limit = params.limit.unwrap_or(DEFAULT_LIMIT).clamp(1, MAX_LIMIT);
    let reservation = node.memory.scan(&rights).await?;
    let events = begin(&node, &rights, &name, &params, limit).await?;
    let finder = Arc::new(ExcerptFinder::new(&params));
    let (reader, user, topic) = (Arc::clone(&node), rights.clone(), TopicName::new(&name));
    // One after the other, because the client reads them no faster.
    let events = events.then(move |event| {
        // Held until the stream ends.
        let _held = &reservation;
        let (node, topic, finder) = (Arc::clone(&reader), topic.clone(), Arc::clone(&finder));
        let user = user.clone();
        async move {
            match event {
                SearchEvent::Match(found) => {
                    let found = finder.with_excerpt(&node, &user, &topic, found).await;
                    let found = found.with_delay(node.clock.wall());
                    SearchEvent::Match(found.decoded(&mut node.schemas.reader()))
                }
                other => other,
            }
        }
    });
    respond(&node, rights, events.boxed())
}

/// Starts a search for at most `limit` messages.
pub(super) async fn begin(
    node: &Node,
    rights: &UserRights,
    name: &str,
    params: &SearchParams,
    limit: usize,
) -> Result<BoxStream<'static, SearchEvent>, ApiError> {
    let has_path = params.json_path.as_deref().is_some_and(|path| !path.is_empty());
    if params.query.is_empty() && !has_path {
        return Err(ApiError::invalid("say what is searched: a query, a json_path or both"));
    }
    if has_path && matches!(params.place, Some(SearchPlace::Key | SearchPlace::Header)) {
        return Err(ApiError::invalid("a json_path leads into values: leave 'in' out"));
    }
    let cluster = node.client(rights)?;
    let partitions = node.partitions(rights, name, params.partition)?;
    let starts = cluster.log_offsets(&partitions, LogPoint::Start, false).await?;
    let ends = cluster.log_offsets(&partitions, LogPoint::End, false).await?;
    let young = match params.from_ms {
        Some(time) => {
            let point = LogPoint::At(TimestampMs(time));
            Some(cluster.log_offsets(&partitions, point, false).await?)
        }
        None => None,
    };
    let sizes = node.log_sizes().await;
    let topic = node.known_topic(rights, name)?;
    let unreadable = partitions.iter().filter(|it| !starts.contains_key(it));
    let unreadable = unreadable.map(|it| it.partition.0).collect();
    let mut total_bytes = 0;
    let window = (params.order == Some(Order::Newest)).then(|| {
        let each = limit.div_ceil(starts.len().max(1));
        i64::try_from(each).unwrap_or(i64::MAX).clamp(LEAST_WINDOW, LAST_WINDOW)
    });
    let mut parts = VecDeque::new();
    for (topic_partition, start) in starts {
        let Some(&end) = ends.get(&topic_partition) else { continue };
        let from = match &young {
            Some(young) => young.get(&topic_partition).copied().unwrap_or(end),
            None => start,
        };
        let size = topic.partition(topic_partition.partition).and_then(|partition| {
            sizes.log(partition.leader?, &topic.name, topic_partition.partition)
        });
        total_bytes += share(size.unwrap_or(0), start..end, from);
        if from < end {
            let (partition, max_matches) = (topic_partition.partition.0, FIRST_MATCHES);
            parts.push_back(Part { partition, left: from..end, window, max_matches });
        }
    }
    let request = request(name, params);
    let progress = Progress { total_bytes, ..Progress::default() };
    Ok(events(slices(cluster, request, parts, limit), progress, limit, unreadable).boxed())
}

/// Estimates the bytes from offset `from` on, in a log of `size` bytes.
fn share(size: u64, log: Range<Offset>, from: Offset) -> u64 {
    let count = |from: Offset| u128::try_from(log.end.since(from)).unwrap_or(0);
    let part = u128::from(size) * count(from) / count(log.start).max(1);
    u64::try_from(part).unwrap_or(u64::MAX)
}

fn request(topic: &str, params: &SearchParams) -> SearchRecordsRequest {
    SearchRecordsRequest {
        topic: topic.into(),
        text: params.query.as_str().into(),
        ignores_case: params.case != Some(Case::Exact),
        place: match params.place {
            None | Some(SearchPlace::Any) => 0,
            Some(SearchPlace::Key) => 1,
            Some(SearchPlace::Value) => 2,
            Some(SearchPlace::Header) => 3,
        },
        json_path: params.json_path.as_deref().filter(|path| !path.is_empty()).map(Into::into),
        from_timestamp: params.from_ms.unwrap_or(-1).max(-1),
        max_field_bytes: i32::try_from(MAX_SHOWN_BYTES).unwrap_or(i32::MAX),
        ..Default::default()
    }
}

/// The rest of one partition that is still to be searched.
struct Part {
    partition: i32,
    left: Range<Offset>,
    /// The number of offsets to search next, if the newest come first.
    window: Option<i64>,
    /// The most matches in the next response.
    max_matches: usize,
}

/// The result of searching a part of one partition.
#[derive(Default)]
struct Slice {
    /// In the requested order.
    matches: VecDeque<Message>,
    scanned_bytes: u64,
    scanned_records: u64,
}

/// Searches the partitions in turn, a few concurrently. Each turn continues where the last one
/// ended.
fn slices(
    cluster: Arc<Cluster>,
    request: SearchRecordsRequest,
    parts: VecDeque<Part>,
    limit: usize,
) -> BoxStream<'static, Result<Slice, ClientFailure>> {
    let look = move |part: Part| {
        let (cluster, request) = (Arc::clone(&cluster), request.clone());
        async move {
            match part.window {
                None => next(&cluster, request, part, limit).await,
                Some(window) => last(&cluster, request, part, (window, limit)).await,
            }
        }
    };
    let start = (FuturesUnordered::new(), parts);
    let step = move |(mut under_way, mut waiting): (FuturesUnordered<_>, VecDeque<Part>)| {
        while under_way.len() < PARTITIONS_AT_ONCE
            && let Some(part) = waiting.pop_front()
        {
            under_way.push(look(part));
        }
        async move {
            match under_way.next().await? {
                Ok((slice, left)) => {
                    waiting.extend(left);
                    Some((Ok(slice), (under_way, waiting)))
                }
                Err(failure) => Some((Err(failure), (under_way, waiting))),
            }
        }
    };
    unfold(start, step).boxed()
}

type Looked = Result<(Slice, Option<Part>), ClientFailure>;

/// Searches the next slice, from the beginning of what is left.
async fn next(
    cluster: &Cluster,
    request: SearchRecordsRequest,
    mut part: Part,
    wanted: usize,
) -> Looked {
    part.max_matches = part.max_matches.min(wanted);
    let found = cluster.search_records(&request_for(request, &part, &part.left)).await?;
    let (left, is_done) = (Offset(found.next_offset)..part.left.end, found.is_done);
    let mut slice = Slice::default();
    slice.take(&mut part, found);
    Ok((slice, (!is_done).then_some(Part { left, ..part })))
}

/// Searches the last `window` offsets that are left. Keeps the newest `wanted` matches, the newest
/// first.
async fn last(
    cluster: &Cluster,
    request: SearchRecordsRequest,
    mut part: Part,
    (window, wanted): (i64, usize),
) -> Looked {
    let left = part.left.clone();
    let begin = left.start.max(Offset(left.end.0.saturating_sub(window)));
    let (mut slice, mut at) = (Slice::default(), begin);
    while at < left.end {
        let request = request_for(request.clone(), &part, &(at..left.end));
        let found = cluster.search_records(&request).await?;
        let (is_done, next) = (found.is_done, Offset(found.next_offset));
        slice.take(&mut part, found);
        slice.matches.drain(..slice.matches.len().saturating_sub(wanted));
        if slice.matches.len() > 1 && slice.memory_bytes() > MAX_WINDOW_BYTES {
            let window = Some((window / WINDOW_GROWTH).max(1));
            return Ok((Slice::default(), Some(Part { window, ..part })));
        }
        if is_done || next <= at {
            break;
        }
        at = next;
    }
    slice.matches.make_contiguous().reverse();
    // A window that would be too large is searched in vain.
    let may_grow = slice.memory_bytes() < MAX_WINDOW_BYTES / WINDOW_GROWTH as usize;
    let window = Some(if may_grow { (window * WINDOW_GROWTH).min(LAST_WINDOW) } else { window });
    let more = (begin > left.start).then_some(Part { left: left.start..begin, window, ..part });
    Ok((slice, more))
}

fn request_for(
    request: SearchRecordsRequest,
    part: &Part,
    span: &Range<Offset>,
) -> SearchRecordsRequest {
    SearchRecordsRequest {
        partition: part.partition,
        max_matches: i32::try_from(part.max_matches).unwrap_or(i32::MAX),
        from_offset: span.start.0,
        to_offset: span.end.0,
        ..request
    }
}

impl Slice {
    fn memory_bytes(&self) -> usize {
        self.matches.iter().map(Message::memory_bytes).sum()
    }

    /// Adds the matches of a response, and sizes the next response of `part` by them.
    fn take(&mut self, part: &mut Part, found: SearchRecordsResponse) {
        let number = |count: i64| u64::try_from(count).unwrap_or(0);
        self.scanned_bytes += number(found.scanned_bytes);
        self.scanned_records += number(found.scanned_records);
        self.matches.extend(found.matches.into_iter().map(|found| message(part.partition, found)));
        if let Some(fit) = (MAX_WINDOW_BYTES * self.matches.len()).checked_div(self.memory_bytes())
        {
            part.max_matches = fit.clamp(1, MAX_LIMIT).min(part.max_matches * FIRST_MATCHES);
        }
    }
}

/// A running search.
struct Searching {
    slices: BoxStream<'static, Result<Slice, ClientFailure>>,
    progress: Progress,
    limit: usize,
    unreadable: Vec<i32>,
    /// Events to send before the search continues.
    ready: VecDeque<SearchEvent>,
    is_over: bool,
}

fn events(
    slices: BoxStream<'static, Result<Slice, ClientFailure>>,
    progress: Progress,
    limit: usize,
    unreadable: Vec<i32>,
) -> impl Stream<Item = SearchEvent> + Send + 'static {
    let ready = VecDeque::from([SearchEvent::Progress(progress)]);
    let searching = Searching { slices, progress, limit, unreadable, ready, is_over: false };
    unfold(searching, |mut at| async move {
        while at.ready.is_empty() {
            if at.is_over {
                return None;
            }
            let slice = at.slices.next().await;
            at.take(slice);
        }
        let event = at.ready.pop_front()?;
        Some((event, at))
    })
    .boxed()
}

impl Searching {
    fn take(&mut self, slice: Option<Result<Slice, ClientFailure>>) {
        let slice = match slice {
            Some(Ok(slice)) => slice,
            Some(Err(failure)) => {
                self.is_over = true;
                self.ready.push_back(SearchEvent::Failed(ApiError::from(failure).body()));
                return;
            }
            None => return self.end("end"),
        };
        let room = self.limit - self.progress.matches;
        for found in slice.matches.into_iter().take(room) {
            self.progress.matches += 1;
            self.ready.push_back(SearchEvent::Match(found));
        }
        self.progress.scanned_bytes += slice.scanned_bytes;
        self.progress.scanned_records += slice.scanned_records;
        // The records of a batch are only counted once it is fully searched, so there may be more
        // matches so far.
        let matches = u64::try_from(self.progress.matches).unwrap_or(0);
        self.progress.scanned_records = self.progress.scanned_records.max(matches);
        // Logs grow, and their known sizes may be out of date.
        self.progress.total_bytes = self.progress.total_bytes.max(self.progress.scanned_bytes);
        self.ready.push_back(SearchEvent::Progress(self.progress));
        if self.progress.matches >= self.limit {
            self.end("limit");
        } else if self.progress.scanned_bytes >= BUDGET_BYTES {
            self.end("budget");
        }
    }

    fn end(&mut self, reason: &'static str) {
        self.is_over = true;
        let unreadable = std::mem::take(&mut self.unreadable);
        self.ready.push_back(SearchEvent::Done(Done { reason, unreadable }));
    }
}

fn message(partition: i32, found: SearchRecordsMatch) -> Message {
    let length = |field: &SearchRecordsField| usize::try_from(field.length).unwrap_or(0);
    let data = |field: &SearchRecordsField| {
        field
            .data
            .as_ref()
            .map(|data: &Bytes| Data::beginning(data, length(field), MAX_SHOWN_BYTES))
    };
    let of_headers = found.headers.iter().map(|it| it.name.len() + length(&it.value));
    Message {
        partition,
        offset: found.offset,
        timestamp_ms: found.timestamp,
        timestamp_type: match found.timestamp_type {
            1 => "log_append_time",
            _ => "create_time",
        },
        key: data(&found.key),
        value: data(&found.value),
        size_bytes: length(&found.key) + length(&found.value) + of_headers.sum::<usize>(),
        headers: found.headers.iter().map(|it| (it.name.to_string(), data(&it.value))).collect(),
        excerpt: None,
        delay: None,
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use futures::stream::iter;

    use super::*;
    use ottla_types::{ErrorCode, NodeId};

    fn slice(matches: i64, scanned_bytes: u64) -> Result<Slice, ClientFailure> {
        let found = |offset| SearchRecordsMatch { offset, ..Default::default() };
        let matches = (0..matches).map(|offset| message(0, found(offset))).collect();
        Ok(Slice { matches, scanned_bytes, scanned_records: 0 })
    }

    #[tokio::test]
    async fn last_search_event_gives_the_reason_for_the_end() {
        for (slices, matches, last) in [
            (vec![], 0, r#"{"reason":"end","unreadable":[7]}"#),
            (vec![slice(2, 5), slice(0, 5)], 2, r#"{"reason":"end","unreadable":[7]}"#),
            (
                vec![slice(2, 5), slice(2, 5), slice(2, 5)],
                3,
                r#"{"reason":"limit","unreadable":[7]}"#,
            ),
            (
                vec![slice(1, BUDGET_BYTES), slice(1, 5)],
                1,
                r#"{"reason":"budget","unreadable":[7]}"#,
            ),
            (
                vec![slice(1, 5), Err(ClientFailure::UnknownBroker(NodeId(7))), slice(1, 5)],
                1,
                ErrorCode::BrokerNotAvailable.name(),
            ),
        ] {
            let events = events(iter(slices).boxed(), Progress::default(), 3, vec![7]);
            let emitted: Vec<SearchEvent> = events.collect().await;
            let is_match = |event: &&SearchEvent| event.name() == "match";
            assert_eq!(emitted.iter().filter(is_match).count(), matches, "{emitted:?}");
            let end = serde_json::to_string(emitted.last().unwrap()).unwrap();
            assert!(end.contains(last), "{end}");
        }
    }

    #[test]
    fn bytes_left_to_search_are_estimated_from_offsets() {
        let log = Offset(100)..Offset(300);
        for (from, expected) in [(100, 1000), (200, 500), (300, 0)] {
            assert_eq!(share(1000, log.clone(), Offset(from)), expected);
        }
        assert_eq!(share(1000, Offset(5)..Offset(5), Offset(5)), 0);
    }
}
