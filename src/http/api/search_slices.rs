//! Has the leaders of a topic's partitions search their logs, slice by slice. The partition whose next records
//! would come first in the results goes first.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::{BoxStream, FuturesUnordered, unfold};

use crate::api::message::{Data, MAX_SHOWN_BYTES, Message, mark_transactions};
use crate::api::ranking::Ranking;
use crate::error::ApiError;
use ottla_client::{ClientFailure, Cluster};
use ottla_protocol::own::search_records::{
    SearchRecordsField, SearchRecordsMatch, SearchRecordsRequest, SearchRecordsResponse,
};
use ottla_types::Offset;

/// The most matches that are ordered by time.
pub(super) const MAX_LIMIT: usize = 1_000;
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
pub(super) const BUDGET_BYTES: u64 = 64 << 30;

/// The rest of one partition that is still to be searched.
struct Part {
    partition: i32,
    left: Range<Offset>,
    /// The number of offsets to search next, if the newest come first.
    window: Option<i64>,
    /// The most matches in the next response.
    max_matches: usize,
    /// The timestamp of the last slice that comes first in the results. The records that are left are taken to come
    /// later: their timestamps mostly follow their offsets. None: not known.
    frontier: Option<i64>,
}

/// The result of searching a part of one partition.
#[derive(Default)]
pub(super) struct Slice {
    /// In the requested order.
    pub matches: VecDeque<Message>,
    pub scanned_bytes: u64,
    pub scanned_records: u64,
}

/// Searches these offsets of each partition, a few partitions concurrently. Up to a limit of [`MAX_LIMIT`], the
/// matches are the first ones by time, and come in that order.
pub(super) fn slices(
    cluster: Arc<Cluster>,
    request: SearchRecordsRequest,
    spans: Vec<(i32, Range<Offset>)>,
    (is_newest_first, limit): (bool, usize),
) -> BoxStream<'static, Result<Slice, ApiError>> {
    let each = i64::try_from(limit.div_ceil(spans.len().max(1))).unwrap_or(i64::MAX);
    let window = is_newest_first.then_some(each.clamp(LEAST_WINDOW, LAST_WINDOW));
    let waiting = spans.into_iter().map(|(partition, left)| {
        (
            (i64::MIN, partition),
            Part { partition, left, window, max_matches: FIRST_MATCHES, frontier: None },
        )
    });
    let parts = Parts {
        cluster,
        request,
        limit,
        waiting: waiting.collect(),
        under_way: FuturesUnordered::new(),
        ranks: BTreeMap::new(),
        ranking: Ranking::new(is_newest_first, limit),
        scanned_bytes: 0,
        failure: None,
    };
    unfold(parts, async |mut parts| Some((parts.next().await.transpose()?, parts))).boxed()
}

/// The partitions of a running search.
struct Parts {
    cluster: Arc<Cluster>,
    request: SearchRecordsRequest,
    limit: usize,
    /// By the rank of the frontier, and the partition.
    waiting: BTreeMap<(i64, i32), Part>,
    under_way: FuturesUnordered<BoxFuture<'static, (i32, Looked)>>,
    /// The ranks of the frontiers of those under way.
    ranks: BTreeMap<i32, i64>,
    ranking: Ranking,
    scanned_bytes: u64,
    /// It is reported after the matches that were held back.
    failure: Option<ClientFailure>,
}

impl Parts {
    async fn next(&mut self) -> Result<Option<Slice>, ApiError> {
        if let Some(failure) = self.failure.take() {
            return Err(failure.into());
        }
        while self.under_way.len() < PARTITIONS_AT_ONCE
            && let Some(((rank, partition), part)) = self.waiting.pop_first()
        {
            let (cluster, request, limit) =
                (Arc::clone(&self.cluster), self.request.clone(), self.limit);
            self.ranks.insert(partition, rank);
            self.under_way.push(Box::pin(async move {
                match part.window {
                    None => (partition, next(&cluster, request, part, limit).await),
                    Some(window) => {
                        (partition, last(&cluster, request, part, (window, limit)).await)
                    }
                }
            }));
        }
        let Some((partition, looked)) = self.under_way.next().await else { return Ok(None) };
        let (slice, left) =
            looked.map_err(|failure| self.failure = Some(failure)).unwrap_or_default();
        self.ranks.remove(&partition);
        if let Some(part) = left {
            let rank = part.frontier.map_or(i64::MIN, |frontier| self.ranking.rank(frontier));
            self.waiting.insert((rank, partition), part);
        }
        self.scanned_bytes += slice.scanned_bytes;
        let mut matches = Vec::from(slice.matches);
        if self.limit <= MAX_LIMIT {
            matches.into_iter().for_each(|found| self.ranking.add(found));
            let first_waiting = self.waiting.first_key_value().map(|((rank, _), _)| rank);
            let frontier = self
                .ranks
                .values()
                .chain(first_waiting)
                .min()
                .filter(|_| self.scanned_bytes < BUDGET_BYTES && self.failure.is_none());
            matches = self.ranking.release(frontier.copied().unwrap_or(i64::MAX));
        }
        mark_transactions(&self.cluster, &self.request.topic, &mut matches).await?;
        Ok(Some(Slice { matches: matches.into(), ..slice }))
    }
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
    let (mut slice, reported) = (Slice::default(), found.min_timestamp);
    slice.take(&mut part, found);
    part.advance(reported, &slice);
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
    let (mut slice, mut at, mut reported) = (Slice::default(), begin, -1);
    while at < left.end {
        let request = request_for(request.clone(), &part, &(at..left.end));
        let found = cluster.search_records(&request).await?;
        let (is_done, next) = (found.is_done, Offset(found.next_offset));
        reported = reported.max(found.max_timestamp);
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
    part.advance(reported, &slice);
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

impl Part {
    /// Moves the frontier to the timestamp that the leader has `reported`. Release 0.3.0 tells none.
    fn advance(&mut self, reported: i64, slice: &Slice) {
        let of_match = slice.matches.back().map(|found| found.timestamp_ms);
        self.frontier = Some(reported).filter(|it| *it >= 0).or(of_match).or(self.frontier);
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
        ..Message::default()
    }
}
