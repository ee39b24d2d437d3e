//! Compares a mirrored partition with its source on its leader, one stretch at a time. Also tells whether it
//! can have missed a tombstone at all.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use crate::brokers::{NoRoute, SourceBrokers};
use crate::compare::{Difference, Scope, Tally, compare, whole_batches};
use crate::fetcher::MirrorFetcher;
use crate::keys::{KeyStates, Transactions, key_states};
use crate::link::{Fetched, Link, Route, Wanted, refusal};
use ottla_log::{Log, ReadError, ReadMode};
use ottla_metadata::{MirrorPhase, MirroredTopic};
use ottla_record::{Batch, ControlType};
use ottla_replication::{ListOffset, Partition};
use ottla_storage::offload_bulk;
use ottla_types::{ErrorCode, Offset, PartitionId, TimestampMs, TopicPartition};

/// No new piece of a stretch begins after this time.
const STRETCH_TIME: Duration = Duration::from_secs(1);
/// The size of the first piece. The next ones double, so a slow link gets a small one only.
const MIN_PIECE_BYTES: usize = 256 << 10;
const MAX_PIECE_BYTES: usize = 4 << 20;
/// No new piece begins once the response has this many keys.
const MAX_KEYS: usize = 100_000;
/// The time for attempts at a stretch while the source is between two leaders, and the pause between them.
const PATIENCE: Duration = Duration::from_secs(15);
const PAUSE: Duration = Duration::from_millis(500);

/// What was found in a stretch.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Verified {
    /// What is left to compare.
    pub rest: Range<Offset>,
    pub source_end: Offset,
    pub tally: Tally,
    pub size_bytes: usize,
    /// The number of offsets that only one side has deleted.
    pub skipped: i64,
    /// Those of them that the source still has.
    pub deleted_here: i64,
    pub keys: KeyStates,
    pub difference: Option<Difference>,
}

/// The reason why a stretch was not compared.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum VerifyError {
    #[error("{}", .0.message())]
    Here(ErrorCode),
    #[error("the topic is not mirrored, and never was")]
    NotMirrored,
    #[error("its mirror was stopped, and the source is forgotten")]
    Stopped,
    #[error("the records here cannot be read: {0}")]
    Unreadable(String),
    #[error("{0}")]
    Source(String),
    /// It is usual for a moment.
    #[error("{0}")]
    Unsettled(String),
    #[error("the records at offset {0} have not come from remote storage in time")]
    Loading(Offset),
}

impl VerifyError {
    /// Only errors after which another broker may do better are retriable.
    pub fn error_code(&self) -> ErrorCode {
        match self {
            VerifyError::Here(code) => *code,
            VerifyError::NotMirrored | VerifyError::Stopped => ErrorCode::InvalidRequest,
            VerifyError::Unreadable(_) => ErrorCode::InvalidRecord,
            VerifyError::Source(_) | VerifyError::Unsettled(_) | VerifyError::Loading(_) => {
                ErrorCode::BrokerNotAvailable
            }
        }
    }

    fn of_source(code: ErrorCode) -> VerifyError {
        match code.is_retriable() || code == ErrorCode::OffsetOutOfRange {
            true => VerifyError::Unsettled(refusal(code)),
            false => VerifyError::Source(refusal(code)),
        }
    }
}

impl From<ReadError> for VerifyError {
    fn from(error: ReadError) -> VerifyError {
        match error {
            // Retention has just deleted the offset.
            ReadError::OutOfRange { .. } => VerifyError::Unsettled(error.to_string()),
            ReadError::Loading { offset } => VerifyError::Loading(offset),
            other => VerifyError::Unreadable(other.to_string()),
        }
    }
}

/// Compares the next stretch from `from` on. Without `to` it ends where the mirrored records end now.
pub async fn verify(
    fetcher: &MirrorFetcher,
    name: &TopicPartition,
    from: Offset,
    to: Option<Offset>,
) -> Result<Verified, VerifyError> {
    let clock = &fetcher.seams().clock;
    let deadline = clock.monotonic().plus(PATIENCE);
    loop {
        match Stretch::verify(fetcher, name, from, to).await {
            Err(VerifyError::Unsettled(_)) if clock.monotonic() < deadline => {}
            done => return done,
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Looks for a gap in the offsets of the next stretch from `from` on, without the source. A tombstone that
/// never came leaves one, whatever the topic's settings have become. Returns what is left to look at, or
/// none if there may be a gap.
pub async fn seek_gap(
    fetcher: &MirrorFetcher,
    name: &TopicPartition,
    from: Offset,
) -> Result<Option<Range<Offset>>, VerifyError> {
    let partition = fetcher.replicas.partition(name).map_err(VerifyError::Here)?;
    let end = partition.gapless_from(partition.leading_epoch().map_err(VerifyError::Here)?);
    let log = partition.log();
    // Markers that stand in for compacted ones may fill a small gap (`fetcher::lost_markers`).
    if log.config().cleanup_compact {
        return Ok(None);
    }
    let stretch = Stretch { fetcher, partition, log, aborts_from: end, found: Verified::default() };
    let clock = &fetcher.seams().clock;
    let (began, mut next) = (clock.monotonic(), from);
    while next < end && clock.monotonic().since(began) < STRETCH_TIME {
        match stretch.read_here(move |log| after_gapless(log, next..end)).await? {
            Some(after) => next = after,
            None => return Ok(None),
        }
    }
    Ok(Some(next..end))
}

/// One attempt.
struct Stretch<'a> {
    fetcher: &'a MirrorFetcher,
    partition: Arc<Partition>,
    log: Arc<Log>,
    /// From here on there are only abort markers, which a forced promotion may have written.
    aborts_from: Offset,
    found: Verified,
}

impl Stretch<'_> {
    async fn verify(
        fetcher: &MirrorFetcher,
        name: &TopicPartition,
        from: Offset,
        to: Option<Offset>,
    ) -> Result<Verified, VerifyError> {
        let partition = fetcher.replicas.partition(name).map_err(VerifyError::Here)?;
        partition.leading_epoch().map_err(VerifyError::Here)?;
        let log = partition.log();
        // Before the image: by an older one, records of producers here might pass for mirrored ones.
        let high_watermark = log.high_watermark();
        let image = fetcher.replicas.image();
        let topic = image.mirrors.topics.get(&partition.topic_id());
        let topic = topic.ok_or(VerifyError::NotMirrored)?;
        let mirror = image.mirrors.sources.get(&topic.source_cluster_id);
        let mirror = mirror.ok_or(VerifyError::Stopped)?;
        let end = match &topic.phase {
            MirrorPhase::Mirroring | MirrorPhase::Sealing { .. } => high_watermark,
            MirrorPhase::Promoted { .. } => {
                match image.mirrors.mirrored_end(partition.topic_id(), name.partition) {
                    Some(end) => end,
                    // The partition was added after the promotion.
                    None => return Ok(Verified::default()),
                }
            }
        };
        let mut stretch = Stretch {
            fetcher,
            partition: Arc::clone(&partition),
            log,
            aborts_from: end,
            found: Verified::default(),
        };
        if topic.phase != MirrorPhase::Mirroring {
            stretch.aborts_from = stretch.read_here(move |log| before_aborts(log, end)).await?;
        }
        let end = to.map_or(end, |to| to.min(end));
        stretch.found.rest = from.clamp(Offset::ZERO, end)..end;
        let brokers = fetcher.sources.of(mirror).await.map_err(VerifyError::Source)?;
        stretch.compare_with(&brokers, topic, name.partition).await?;
        partition.leading_epoch().map_err(VerifyError::Here)?;
        Ok(stretch.found)
    }

    /// Runs `read` off the async workers, and again whenever it has had to wait for remote storage.
    async fn read_here<T: Send + 'static>(
        &self,
        read: impl Fn(&Log) -> Result<T, VerifyError> + Send + Sync + 'static,
    ) -> Result<T, VerifyError> {
        let (read, seams) = (Arc::new(read), self.fetcher.seams());
        let deadline = seams.clock.monotonic().plus(PATIENCE);
        loop {
            let (read, log) = (Arc::clone(&read), Arc::clone(&self.log));
            let done = offload_bulk(&*seams.offload, move || read(&log)).await;
            match done.map_err(|error| VerifyError::Unreadable(error.to_string()))? {
                Err(VerifyError::Loading(offset)) if seams.clock.monotonic() < deadline => {
                    self.partition.until_loaded(offset).await;
                    self.partition.leading_epoch().map_err(VerifyError::Here)?;
                }
                done => return done,
            }
        }
    }

    /// Ends the comparison.
    fn differs(&mut self, offset: Offset, what: String) {
        if offset >= self.aborts_from {
            self.found.rest = offset..offset;
            return;
        }
        self.found.difference = Some(Difference { offset, what });
        self.found.rest.start = self.found.rest.end;
    }

    async fn compare_with(
        &mut self,
        brokers: &SourceBrokers,
        topic: &MirroredTopic,
        partition: PartitionId,
    ) -> Result<(), VerifyError> {
        let routes = brokers.routes(std::slice::from_ref(&topic.source_topic)).await;
        let route = match routes.map_err(VerifyError::Source)?.find(topic, partition) {
            Ok(route) => route,
            Err(reason @ NoRoute::NoLeader) => {
                return Err(VerifyError::Unsettled(reason.to_string()));
            }
            Err(reason @ NoRoute::MadeAgain(_)) => {
                let (offset, what) = (self.found.rest.start, reason.to_string());
                self.found.difference = Some(Difference { offset, what });
                self.found.rest.start = self.found.rest.end;
                return Ok(());
            }
            Err(reason @ (NoRoute::Deleted | NoRoute::Refused(_))) => {
                return Err(VerifyError::Source(reason.to_string()));
            }
        };
        // The broker has just been named, so its successor may be on its way.
        let link = brokers.link(&route.address).await.map_err(VerifyError::Unsettled)?;
        self.compare_pieces(&link, &route).await?;
        brokers.keep(link);
        Ok(())
    }

    async fn compare_pieces(&mut self, link: &Link, route: &Route) -> Result<(), VerifyError> {
        // Ours first: it follows the source's, so it would be ahead of an older answer.
        let start_here = self.log.log_start_offset();
        let source_start = offset_at(link, route, ListOffset::EARLIEST).await?;
        // Unlike a fetch, this is refused while a new leader's high watermark lags.
        let source_end = offset_at(link, route, ListOffset::LATEST).await?;
        self.found.source_end = source_end;
        self.skip_deleted(start_here, source_start);
        let clock = Arc::clone(&self.fetcher.seams().clock);
        let (began, mut max_bytes) = (clock.monotonic(), MIN_PIECE_BYTES);
        while !self.found.rest.is_empty()
            && self.found.keys.len() < MAX_KEYS
            && clock.monotonic().since(began) < STRETCH_TIME
        {
            let from = self.found.rest.start;
            if from >= source_end {
                let what = format!("the source's log has ended: its end is {source_end}");
                self.differs(from, what);
                break;
            }
            let fetched = fetch(link, Wanted { route, offset: from, max_bytes }).await?;
            self.compare_piece(&fetched).await?;
            max_bytes = (max_bytes * 2).min(MAX_PIECE_BYTES);
        }
        Ok(())
    }

    /// Begins where both logs have records.
    fn skip_deleted(&mut self, start_here: Offset, source_start: Offset) {
        let Range { start, end } = self.found.rest;
        let [ours, theirs] = [start_here, source_start].map(|it| it.clamp(start, end));
        self.found.skipped = (ours.0 - theirs.0).abs();
        self.found.deleted_here = (ours.0 - theirs.0).max(0);
        self.found.rest.start = ours.max(theirs);
    }

    async fn compare_piece(&mut self, fetched: &Fetched) -> Result<(), VerifyError> {
        let Range { start: from, end } = self.found.rest;
        let theirs = match whole_batches(&fetched.records) {
            Ok(theirs) => theirs,
            Err(error) => {
                self.differs(from, format!("the batch at the source cannot be read: {error}"));
                return Ok(());
            }
        };
        let Some(to) = theirs.last().map(|it| it.header.next_offset()).filter(|to| *to > from)
        else {
            let reason =
                format!("the source sends nothing from offset {from}, although its log goes on");
            return Err(VerifyError::Unsettled(reason));
        };
        // The markers are compared one by one: those that the source has are its own.
        let offsets = from..to.min(end).min(self.aborts_from.max(from.plus(1)));
        self.found.rest.start = offsets.end;
        let taken = theirs.iter().filter(|it| it.header.base_offset < offsets.end);
        self.found.size_bytes += taken.map(|it| it.bytes.len()).sum::<usize>();
        match self.read_here(move |log| compare_with_log(log, &theirs, offsets.clone())).await? {
            Ok((tally, keys)) => {
                self.found.tally += tally;
                self.found.keys.extend(keys);
            }
            Err(Difference { offset, what }) => self.differs(offset, what),
        }
        Ok(())
    }
}

async fn offset_at(link: &Link, route: &Route, point: TimestampMs) -> Result<Offset, VerifyError> {
    let listed = link.list_offsets(&[route], point).await.map_err(VerifyError::Unsettled)?;
    let first = listed.into_iter().next().unwrap_or(Err(ErrorCode::OffsetNotAvailable));
    first.map_err(VerifyError::of_source)
}

/// Fetches one partition, and keeps to the source's quota.
async fn fetch(link: &Link, wanted: Wanted<'_>) -> Result<Fetched, VerifyError> {
    loop {
        let response = link.fetch(&[wanted], wanted.max_bytes, Duration::ZERO).await;
        let response = response.map_err(VerifyError::Unsettled)?;
        tokio::time::sleep(response.throttle).await;
        match response.partitions.into_iter().next().flatten() {
            Some(part) => return part.map_err(VerifyError::of_source),
            None if response.throttle.is_zero() => {
                return Err(VerifyError::of_source(ErrorCode::UnknownTopicOrPartition));
            }
            None => {}
        }
    }
}

fn batches_here(
    log: &Log,
    from: Offset,
    max_bytes: usize,
) -> Result<(Vec<Batch>, Offset), VerifyError> {
    let slice = log.read(from, log.log_end_offset(), max_bytes, true)?;
    let batches = whole_batches(&slice.records);
    Ok((batches.map_err(|error| VerifyError::Unreadable(error.to_string()))?, slice.next_offset))
}

/// Returns the offset after the first piece of `offsets`, if the log has a record for each offset in it. Blocks.
fn after_gapless(log: &Log, offsets: Range<Offset>) -> Result<Option<Offset>, VerifyError> {
    let mut next = offsets.start.max(log.log_start_offset());
    if next >= offsets.end {
        return Ok(Some(next));
    }
    let headers =
        log.batch_headers(ReadMode::Blocking, next..offsets.end, i64::MAX, MAX_PIECE_BYTES)?;
    for header in &headers {
        let span = header.next_offset().since(header.base_offset);
        if header.base_offset > next || i64::from(header.record_count) != span {
            return Ok(None);
        }
        next = header.next_offset();
    }
    Ok((!headers.is_empty()).then_some(next))
}

/// Compares the log with `theirs`, which are all of the source's batches for `offsets`. Blocks.
fn compare_with_log(
    log: &Log,
    theirs: &[Batch],
    offsets: Range<Offset>,
) -> Result<Result<(Tally, KeyStates), Difference>, VerifyError> {
    let is_compacted_here = log.config().cleanup_compact;
    let max_bytes = theirs.iter().map(|it| it.bytes.len()).sum::<usize>().max(MIN_PIECE_BYTES);
    // Before the records, and in this order: transactions end meanwhile, and compaction forgets them.
    let last_stable = log.last_stable_offset();
    let aborted = log.aborted_transactions(ReadMode::Blocking, offsets.start, offsets.end)?;
    let transactions = Transactions::new(&aborted, last_stable);
    let (mut from, mut tally, mut keys) = (offsets.start, Tally::default(), KeyStates::new());
    while from < offsets.end {
        let (ours, next) = batches_here(log, from, max_bytes)?;
        let to = if next > from { next.min(offsets.end) } else { offsets.end };
        let scope = Scope { offsets: from..to, is_compacted_here };
        let more = match compare(&ours, theirs, &scope) {
            Ok(more) => more,
            Err(difference) => return Ok(Err(difference)),
        };
        if is_compacted_here || more.only_here > 0 {
            let states = key_states(&ours, theirs, &scope.offsets, &transactions);
            keys.extend(states.map_err(|error| VerifyError::Unreadable(error.to_string()))?);
        }
        tally += more;
        from = to;
    }
    Ok(Ok((tally, keys)))
}

/// Returns the offset of the first of the abort markers that end at `end`. Blocks.
fn before_aborts(log: &Log, mut end: Offset) -> Result<Offset, VerifyError> {
    while end > log.log_start_offset() {
        let (batches, next) = batches_here(log, end.plus(-1), 0)?;
        let last = batches.first().filter(|it| it.header.is_control() && next == end);
        let records = last.and_then(|batch| batch.records().ok()).unwrap_or_default();
        if records.first().map(ControlType::of) != Some(Ok(ControlType::Abort)) {
            break;
        }
        end = end.plus(-1);
    }
    Ok(end)
}
