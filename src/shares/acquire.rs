//! Reads the records of a share partition for a fetch, and acquires them.
//!
//! No lock is held while the log is read (KAFKA-20505). Only what was read is acquired, since a client takes
//! an acquired offset without a record for a gap, which is never delivered again. If another fetch was
//! quicker, this one reads on behind it.

use std::ops::Range;
use std::sync::Arc;

use super::context::ShareContext;
use super::partition::{Attachment, Closed, SharePartition, State, rules};
use super::session::ShareSession;
use crate::in_flight::{AcquireLimits, Acquired, LogBatch, LogEnds, Offer, ShareQueue};
use ottla_log::AbortedTransaction;
use ottla_metadata::share_settings::ShareSettings;
use ottla_protocol::codec::Records;
use ottla_record::BatchHeader;
use ottla_types::{ErrorCode, Offset};

/// What is left of a fetch's limits.
#[derive(Debug, Clone, Copy)]
pub(super) struct Room {
    pub limits: AcquireLimits,
    pub max_bytes: usize,
    /// About the most that is held in memory. The rest is read when it is sent.
    pub held_bytes: usize,
    /// True while the fetch has nothing. It then takes a batch that is too large, and records that have
    /// failed often.
    pub is_empty: bool,
}

/// The result of one attempt.
#[derive(Debug)]
pub(super) enum Attempt {
    Delivered(Records, Vec<Acquired>),
    /// There is nothing for this fetch now.
    Nothing,
    /// What was read has no records for the group, or others have acquired them.
    Passed,
}

impl Attachment {
    /// What the session may try to acquire now; none if there is nothing.
    ///
    /// # Errors
    /// The share partition is closed.
    pub(super) fn offer(&self, settings: &ShareSettings) -> Result<Option<Offer>, Closed> {
        let ends = self.partition.ends(settings);
        let mut state = self.partition.state();
        self.partition.end_pending_leases(&mut state, settings);
        let has_work = |queue: &ShareQueue| {
            let scan = queue.scan_offset(ends.delays, rules(settings));
            scan.is_some_and(|from| from < ends.readable) || queue.is_outdated(rules(settings))
        };
        if state.queue.as_ref().is_some_and(has_work) {
            self.partition.wake_scanning.notify_one();
        }
        match &state.closed {
            Some(closed) => Err(closed.clone()),
            None if state.reads_done < self.read => Ok(None),
            None => Ok(state.offer(ends, settings)),
        }
    }
}

impl SharePartition {
    pub(super) fn offers_sleepers(&self, settings: &ShareSettings) -> bool {
        let ends = self.ends(settings);
        self.state().queue.as_ref().is_some_and(|it| it.offers_sleepers(ends, rules(settings)))
    }
}

impl State {
    /// What a fetch would try to acquire now; none if there is nothing.
    pub(super) fn offer(&self, ends: LogEnds, settings: &ShareSettings) -> Option<Offer> {
        self.queue
            .as_ref()
            .filter(|_| self.coordinator_error.is_none())?
            .offer(ends, rules(settings))
    }
}

impl ShareContext {
    /// Tries once to acquire records for a session, among `offsets` of the window.
    pub(super) async fn try_acquire(
        &self,
        partition: &SharePartition,
        (session, holder): (&ShareSession, &Arc<str>),
        offsets: Range<Offset>,
        room: Room,
        settings: &ShareSettings,
    ) -> Result<Attempt, ErrorCode> {
        let (Range { start: from, end }, rules) = (offsets, rules(settings));
        let limits = match partition.state().queue.as_mut() {
            Some(queue) if room.is_empty || !queue.window.offers_suspect(rules) => {
                queue.window_limits(room.limits, rules)
            }
            Some(_) | None => return Ok(Attempt::Nothing),
        };
        let max_records = limits.max_records.min(rules.max_record_locks);
        // The offsets may end within a batch, whose other records are not scanned or wait for room.
        let offsets = from..partition.ends(settings).readable;
        let offered = |headers: &[BatchHeader], aborted: &[AbortedTransaction]| -> Vec<LogBatch> {
            let cut = |it: LogBatch| LogBatch {
                offsets: it.offsets.start.min(end)..it.offsets.end.min(end),
                ..it
            };
            log_batches(headers, aborted).map(cut).collect()
        };
        let headers =
            self.replicas.batch_headers(&partition.replica, offsets, max_records, room.max_bytes);
        let skip = |error| match skip_removed(partition, from, error, settings)? {
            true => Ok(Attempt::Passed),
            false => Ok(Attempt::Nothing),
        };
        let mut headers = match headers.await {
            Ok(headers) => headers,
            Err(error) => return skip(error),
        };
        let fits = |first: &BatchHeader| room.is_empty || first.size_bytes() <= room.max_bytes;
        if !headers.first().is_some_and(fits) {
            return Ok(Attempt::Nothing);
        }
        let batches = offered(&headers, &[]);
        let needed = |queue: &ShareQueue| queue.window.needed_end(from, &batches, limits, rules);
        let needed_end = partition.state().queue.as_ref().map_or(from, needed);
        if needed_end == from {
            return Ok(Attempt::Passed);
        }
        // A gap before the first batch is believed only once that batch was read.
        let used = headers.partition_point(|header| header.base_offset < needed_end).max(1);
        headers.truncate(used);
        let size_bytes = headers.iter().map(BatchHeader::size_bytes).sum();
        let read = self.read(partition, from, size_bytes, Some(room.held_bytes), settings).await;
        if !read.error.is_none() {
            return skip(read.error);
        }
        headers.retain(|header| header.next_offset() <= read.next_offset);
        if headers.is_empty() {
            return Ok(Attempt::Nothing);
        }
        let batches = offered(&headers, read.aborted.as_deref().unwrap_or_default());
        let mut state = partition.state();
        // Under the lock: the end of a session releases its records only once.
        if session.has_ended() {
            return Ok(Attempt::Nothing);
        }
        let now = self.clock.monotonic();
        let acquire = |queue: &mut ShareQueue| {
            let limits = queue.window_limits(limits, rules);
            queue.window.acquire(holder, (from, &batches), limits, rules, now)
        };
        Ok(match partition.change(&mut state, settings, acquire) {
            Some(acquired) if !acquired.is_empty() => {
                state.pending_leases.add((&session.member, holder), now.plus(rules.lock_duration));
                Attempt::Delivered(Records { held: read.records, unread: read.unread }, acquired)
            }
            Some(_) | None => Attempt::Passed,
        })
    }

    /// The size of the records at `offsets`, as far as it takes to tell whether they have `min_bytes`.
    pub(super) async fn readable_bytes(
        &self,
        partition: &SharePartition,
        offsets: Range<Offset>,
        (max_records, min_bytes): (i64, usize),
    ) -> usize {
        let end = offsets.end;
        match self.replicas.batch_headers(&partition.replica, offsets, max_records, min_bytes).await
        {
            Ok(headers) if headers.last().is_none_or(|last| last.next_offset() >= end) => {
                headers.iter().map(BatchHeader::size_bytes).sum()
            }
            // Waiting would bring this fetch no more.
            Ok(_) | Err(_) => min_bytes,
        }
    }
}

/// Goes on at the log's start, and returns true, if `error` says that retention has removed the records at
/// `from`.
pub(super) fn skip_removed(
    partition: &SharePartition,
    from: Offset,
    error: ErrorCode,
    settings: &ShareSettings,
) -> Result<bool, ErrorCode> {
    let log_start = partition.replica.log().log_start_offset();
    match error {
        ErrorCode::OffsetOutOfRange if from < log_start => {
            partition.change(&mut partition.state(), settings, |it| it.window.skip_to(log_start));
            Ok(true)
        }
        ErrorCode::OffsetOutOfRange => Ok(false),
        // The client knows no leader epoch: that of the share partition is over.
        ErrorCode::FencedLeaderEpoch => Err(ErrorCode::NotLeaderOrFollower),
        error => Err(error),
    }
}

pub(super) fn log_batches<'a>(
    headers: impl IntoIterator<Item = &'a BatchHeader>,
    aborted: &[AbortedTransaction],
) -> impl Iterator<Item = LogBatch> {
    let is_aborted = |header: &BatchHeader| {
        header.is_transactional()
            && aborted.iter().any(|it| {
                it.producer_id == header.producer_id
                    && (it.first_offset..it.last_offset).contains(&header.base_offset)
            })
    };
    headers.into_iter().map(move |header| LogBatch {
        offsets: header.base_offset..header.next_offset(),
        is_deliverable: header.record_count > 0 && !header.is_control() && !is_aborted(header),
    })
}
