//! Chooses the records that a fetch acquires, among the batches that were read for it.

use std::ops::Range;
use std::sync::Arc;

use super::window::{DeliveryRules, ShareWindow, State};
use ottla_types::{Monotonic, Offset};

/// The most offsets by which one batch may stretch the window beyond its limit. A compressed batch can
/// have millions of records, and each may come to have a state of its own.
const MAX_OVERSHOOT: i64 = 10_000;

/// A batch in the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogBatch {
    pub offsets: Range<Offset>,
    /// False for a marker, an aborted batch, and one that compaction left without records.
    pub is_deliverable: bool,
}

/// `share.acquire.mode` (KIP-1206).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AcquireMode {
    /// A batch that is begun is acquired to its end.
    BatchOptimized,
    RecordLimit,
}

/// What a fetch asks of one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AcquireLimits {
    pub mode: AcquireMode,
    pub max_records: i64,
    /// A range of acquired records that has this many ends with its batch.
    pub batch_size: i64,
}

/// Records that a member has acquired.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Acquired {
    pub offsets: Range<Offset>,
    pub delivery_count: i16,
}

impl Acquired {
    /// True if they have failed so often that their fetch may get nothing else.
    pub fn are_suspects(&self, rules: DeliveryRules) -> bool {
        suspects_share(1, self.delivery_count - 1, rules).is_some()
    }
}

/// What a fetch does to the window.
#[derive(Debug, Default)]
struct Selection {
    acquired: Vec<Acquired>,
    records: i64,
    without_records: Vec<Range<Offset>>,
}

impl Selection {
    fn add(&mut self, offsets: Range<Offset>, delivery_count: i16, splits_from: Option<i64>) {
        self.records += offsets.end.since(offsets.start);
        let goes_on = |last: &&mut Acquired| {
            let size = last.offsets.end.since(last.offsets.start);
            (last.offsets.end, last.delivery_count) == (offsets.start, delivery_count)
                && splits_from.is_none_or(|splits_from| size < splits_from)
        };
        match self.acquired.last_mut().filter(goes_on) {
            Some(last) => last.offsets.end = offsets.end,
            None => self.acquired.push(Acquired { offsets, delivery_count }),
        }
    }
}

impl ShareWindow {
    /// The offset from which the next fetch reads; none while the window is full.
    pub fn fetch_offset(&self, rules: DeliveryRules) -> Option<Offset> {
        let has_room = self.end.since(self.start) < self.max_span(rules);
        (self.first_available < self.end || has_room).then_some(self.first_available)
    }

    /// True if the first available record has failed so often that it is delivered apart from others.
    pub fn offers_suspect(&self, rules: DeliveryRules) -> bool {
        let first = self.available_in(self.first_available..self.end).next();
        first.is_some_and(|(_, deliveries)| suspects_share(1, deliveries, rules).is_some())
    }

    /// The offset up to which [`Self::acquire`] would use `batches` now. No more has to be read.
    pub fn needed_end(
        &self,
        from: Offset,
        batches: &[LogBatch],
        limits: AcquireLimits,
        rules: DeliveryRules,
    ) -> Offset {
        let selection = self.select(from, batches, limits, rules);
        let acquired = selection.acquired.last().map(|last| last.offsets.end);
        acquired.max(selection.without_records.last().map(|last| last.end)).unwrap_or(from)
    }

    /// Acquires available records for `member`. `batches` are those of the log from `from` on: offsets
    /// between them have no records.
    pub fn acquire(
        &mut self,
        member: &Arc<str>,
        (from, batches): (Offset, &[LogBatch]),
        limits: AcquireLimits,
        rules: DeliveryRules,
        now: Monotonic,
    ) -> Vec<Acquired> {
        let Selection { acquired, records, without_records } =
            self.select(from, batches, limits, rules);
        without_records.into_iter().for_each(|offsets| self.archive_available(offsets));
        let expires_at = now.plus(rules.lock_duration);
        for Acquired { offsets, delivery_count } in &acquired {
            self.change(offsets.clone(), |run| {
                debug_assert_eq!(run.state, State::Available, "two members hold a record");
                run.state = State::Acquired { member: Arc::clone(member), expires_at };
                run.delivery_count = *delivery_count;
                false
            });
            self.note_expiry(expires_at);
        }
        self.totals.acquired += records.unsigned_abs();
        self.settle();
        acquired
    }

    /// Gives up the records before the log's start. Those that are held may still be acknowledged.
    pub fn skip_to(&mut self, log_start_offset: Offset) {
        self.archive_available(self.start..log_start_offset);
        self.settle();
    }

    pub(super) fn note_expiry(&mut self, expires_at: Monotonic) {
        self.next_expiry = Some(self.next_expiry.map_or(expires_at, |next| next.min(expires_at)));
    }

    pub(super) fn archive_available(&mut self, offsets: Range<Offset>) {
        self.change(offsets, |run| {
            let is_available = run.state == State::Available;
            if is_available {
                run.state = State::Archived;
            }
            is_available
        });
    }

    /// The available parts of `offsets`, with the number of their deliveries so far.
    pub(super) fn available_in(
        &self,
        offsets: Range<Offset>,
    ) -> impl Iterator<Item = (Range<Offset>, i16)> {
        let new = offsets.start.max(self.end)..offsets.end;
        let known = self.runs_in(offsets).filter(|(_, run)| run.state == State::Available);
        known
            .map(|(part, run)| (part, run.delivery_count))
            .chain((!new.is_empty()).then_some((new, 0)))
    }

    fn select(
        &self,
        from: Offset,
        batches: &[LogBatch],
        limits: AcquireLimits,
        rules: DeliveryRules,
    ) -> Selection {
        let is_exact = limits.mode == AcquireMode::RecordLimit;
        let mut selection = Selection::default();
        // The start as it will be, once the offsets without records are archived.
        let mut start = self.start;
        let mut at = from.max(self.start);
        for batch in batches.iter().filter(|batch| batch.offsets.end > self.start) {
            if selection.records >= limits.max_records {
                break;
            }
            let first = if batch.is_deliverable { batch.offsets.start } else { batch.offsets.end };
            for (offsets, _) in self.available_in(at..first) {
                if offsets.start == start {
                    start = offsets.end;
                }
                selection.without_records.push(offsets);
            }
            let full_at = Offset(start.0.saturating_add(self.max_span(rules))).max(self.end);
            let limit = match is_exact || at.max(first) >= full_at {
                true => full_at,
                false => Offset(start.0.saturating_add(self.max_span(rules) + MAX_OVERSHOOT)),
            };
            let end = batch.offsets.end.min(limit.max(self.end));
            for (offsets, deliveries) in self.available_in(at.max(first)..end) {
                let mut size = offsets.end.since(offsets.start);
                if is_exact {
                    size = size.min(limits.max_records - selection.records);
                }
                let batch_size = batch.offsets.end.since(batch.offsets.start);
                let share = suspects_share(batch_size, deliveries, rules).map(|it| it.min(size));
                if size == 0 || (share.is_some() && selection.records > 0) {
                    return selection;
                }
                let offsets = offsets.start..offsets.start.plus(share.unwrap_or(size));
                let splits = !is_exact && offsets.start == batch.offsets.start;
                let splits_from = splits.then_some(limits.batch_size);
                selection.add(offsets, deliveries.saturating_add(1), splits_from);
                if share.is_some() {
                    return selection;
                }
            }
            if batch.is_deliverable && end < batch.offsets.end {
                break;
            }
            at = at.max(batch.offsets.end);
        }
        selection
    }
}

/// How many of a batch's `size` records are delivered together, if they have failed often; none if they have
/// not. One record may crash every worker, and must not take its neighbours along to the delivery limit.
/// So, as in Kafka, they are delivered apart from others, in ever smaller numbers, and alone in the end.
pub(super) fn suspects_share(size: i64, deliveries: i16, rules: DeliveryRules) -> Option<i64> {
    let limit = i32::from(rules.delivery_count_limit);
    let (deliveries, suspect_from) = (i32::from(deliveries), ((limit + 1) / 2).max(2));
    match deliveries {
        _ if deliveries < suspect_from => None,
        _ if deliveries >= limit - 1 => Some(1),
        _ => Some((size >> (deliveries - suspect_from + 1).min(62)).max(1)),
    }
}
