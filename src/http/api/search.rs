//! Searches a whole topic. The leaders of its partitions search their logs, slice by slice, and
//! only while the client reads the results. When a search is closed, it ends after the slices in
//! progress.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use futures::stream::{BoxStream, unfold};
use futures::{Stream, StreamExt};
use serde::Serialize;
use utoipa::ToSchema;

use crate::api::content::record_at;
use crate::api::excerpts::ExcerptFinder;
use crate::api::message::{MAX_SHOWN_BYTES, Message};
use crate::api::search_params::{Case, Order, SearchParams, SearchPlace};
use crate::api::search_slices::{BUDGET_BYTES, MAX_LIMIT, Slice, slices};
use crate::error::{ApiError, Refused};
use crate::extract::{Named, Params};
use crate::node::Node;
use crate::rights::{UserRights, on_topic};
use crate::stream::{StreamEvent, respond};
use ottla_client::log_offsets::LogPoint;
use ottla_protocol::ApiKey;
use ottla_protocol::own::search_records::SearchRecordsRequest;
use ottla_security::acl::Operation;
use ottla_types::{Offset, TimestampMs, TopicName};

const DEFAULT_LIMIT: usize = 100;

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
    Match(Box<Message>),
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
    let finder = Arc::new(ExcerptFinder::new(&params)?);
    let (reader, user, topic) = (Arc::clone(&node), rights.clone(), TopicName::new(&name));
    // One after the other, because the client reads them no faster.
    let events = events.filter_map(move |event| {
        // Held until the stream ends.
        let _held = &reservation;
        let (node, topic, finder) = (Arc::clone(&reader), topic.clone(), Arc::clone(&finder));
        let user = user.clone();
        async move {
            match event {
                SearchEvent::Match(found) => {
                    match shown(&node, &user, &topic, &finder, *found).await {
                        Ok(found) => found.map(Box::new).map(SearchEvent::Match),
                        Err(error) => Some(SearchEvent::Failed(error.body())),
                    }
                }
                other => Some(other),
            }
        }
    });
    respond(&node, rights, events.boxed())
}

/// Completes a match. Its record is read again if the leader has sent too little of it. None if that is deleted.
async fn shown(
    node: &Node,
    rights: &UserRights,
    topic: &TopicName,
    finder: &ExcerptFinder,
    mut found: Message,
) -> Result<Option<Message>, ApiError> {
    let mut schemas = node.schemas.reader();
    let is_short = found.is_cut()
        && (found.is_stub || found.needs_record(&mut schemas) || !finder.is_match_shown(&found));
    let record = match is_short {
        true => match record_at(node, rights, topic, (found.partition, found.offset)).await {
            Err(error) if found.is_stub && error.code != "OFFSET_OUT_OF_RANGE" => {
                return Err(error);
            }
            read => read.ok().flatten(),
        },
        false => None,
    };
    if found.is_stub {
        let Some(record) = &record else { return Ok(None) };
        found = Message { transaction: found.transaction, ..Message::of(record, MAX_SHOWN_BYTES) };
    }
    let mut found = found.decoded(&mut schemas, topic.as_str(), record.as_ref());
    if let Some(record) = record.filter(|_| !finder.is_match_shown(&found)) {
        found.excerpt = finder.excerpt_of(&record, &mut schemas).map(Box::new);
    }
    Ok(Some(found.with_delay(node.clock.wall())))
}

/// Starts a search for at most `limit` messages.
pub(super) async fn begin(
    node: &Node,
    rights: &UserRights,
    name: &str,
    params: &SearchParams,
    limit: usize,
) -> Result<BoxStream<'static, SearchEvent>, ApiError> {
    params.compile()?;
    if params.offset.is_some() && params.partition.is_none() {
        return Err(ApiError::invalid("an offset is one of a partition: say which"));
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
    let mut spans = Vec::new();
    for (topic_partition, start) in starts {
        let Some(&end) = ends.get(&topic_partition) else { continue };
        let from = match &young {
            Some(young) => young.get(&topic_partition).copied().unwrap_or(end),
            None => start,
        };
        let from = from.max(Offset(params.offset.unwrap_or(0))).min(end);
        let size = topic.partition(topic_partition.partition).and_then(|partition| {
            sizes.log(partition.leader?, &topic.name, topic_partition.partition)
        });
        total_bytes += share(size.unwrap_or(0), start..end, from);
        if from < end {
            spans.push((topic_partition.partition.0, from..end));
        }
    }
    let request = request(name, params);
    let progress = Progress { total_bytes, ..Progress::default() };
    let slices = slices(cluster, request, spans, (params.order == Some(Order::Newest), limit));
    Ok(events(slices, progress, limit, unreadable).boxed())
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

/// A running search.
struct Searching {
    slices: BoxStream<'static, Result<Slice, ApiError>>,
    progress: Progress,
    limit: usize,
    unreadable: Vec<i32>,
    /// Events to send before the search continues.
    ready: VecDeque<SearchEvent>,
    is_over: bool,
}

fn events(
    slices: BoxStream<'static, Result<Slice, ApiError>>,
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
    fn take(&mut self, slice: Option<Result<Slice, ApiError>>) {
        let slice = match slice {
            Some(Ok(slice)) => slice,
            Some(Err(failure)) => {
                self.is_over = true;
                self.ready.push_back(SearchEvent::Failed(failure.body()));
                return;
            }
            None => return self.end("end"),
        };
        let room = self.limit - self.progress.matches;
        for found in slice.matches.into_iter().take(room) {
            self.progress.matches += 1;
            self.ready.push_back(SearchEvent::Match(Box::new(found)));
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

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use futures::stream::iter;

    use super::*;
    use ottla_client::ClientFailure;
    use ottla_types::{ErrorCode, NodeId};

    fn slice(matches: i64, scanned_bytes: u64) -> Result<Slice, ApiError> {
        let matches = (0..matches).map(|offset| Message { offset, ..Message::default() }).collect();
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
                vec![slice(1, 5), Err(ClientFailure::UnknownBroker(NodeId(7)).into()), slice(1, 5)],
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
