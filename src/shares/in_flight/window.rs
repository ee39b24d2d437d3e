//! The offsets from the first unfinished to the last delivered one, as runs of offsets that have the
//! same state.

use std::collections::{BTreeMap, VecDeque};
use std::ops::{AddAssign, Range};
use std::sync::Arc;
use std::time::Duration;

use ottla_types::share::{DeliveryState, ShareStateWrite, StateBatch, StateEpoch};
use ottla_types::sleepers::Backoff;
use ottla_types::{ErrorCode, LeaderEpoch, Monotonic, Offset};

/// A group's settings, as far as the window follows them. They may change between any two calls.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DeliveryRules {
    pub lock_duration: Duration,
    pub delivery_count_limit: i16,
    /// No new record is acquired while the window spans this many offsets.
    pub max_record_locks: i64,
    pub allows_renewal: bool,
    pub has_dead_letters: bool,
    pub backoff: Backoff,
    /// True if the records of one key are delivered one after the other.
    pub orders_keys: bool,
}

/// Kafka's error code, and a sentence for people.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShareError {
    pub code: ErrorCode,
    pub message: String,
}

impl ShareError {
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self { code, message: message.into() }
    }
}

impl From<ErrorCode> for ShareError {
    fn from(code: ErrorCode) -> Self {
        Self::new(code, code.message())
    }
}

/// Why a record is not delivered again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DeathCause {
    Rejected,
    DeliveryLimit,
}

impl DeathCause {
    /// The likely cause for a record that was stored as dead. Kafka's form does not store it.
    pub(super) fn restored(delivery_count: i16, rules: DeliveryRules) -> DeathCause {
        match delivery_count >= rules.delivery_count_limit {
            true => DeathCause::DeliveryLimit,
            false => DeathCause::Rejected,
        }
    }
}

/// The numbers of records since the window was loaded.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ShareTotals {
    pub acquired: u64,
    pub accepted: u64,
    /// By their member, or with its session.
    pub released: u64,
    pub rejected: u64,
    pub renewed: u64,
    pub expired: u64,
    /// Rejected, or delivered too often.
    pub dead: u64,
    /// These two have become sleepers.
    pub delayed: u64,
    pub backed_off: u64,
    /// Sleepers whose records were gone.
    pub lost: u64,
    pub cancelled: u64,
}

impl AddAssign for ShareTotals {
    fn add_assign(&mut self, other: Self) {
        self.acquired += other.acquired;
        self.accepted += other.accepted;
        self.released += other.released;
        self.rejected += other.rejected;
        self.renewed += other.renewed;
        self.expired += other.expired;
        self.dead += other.dead;
        self.delayed += other.delayed;
        self.backed_off += other.backed_off;
        self.lost += other.lost;
        self.cancelled += other.cancelled;
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum State {
    Available,
    Acquired { member: Arc<str>, expires_at: Monotonic },
    Acknowledged,
    Archiving(DeathCause),
    Archived,
}

impl State {
    pub(super) fn is_complete(&self) -> bool {
        matches!(self, State::Acknowledged | State::Archived)
    }
}

/// Offsets that have the same state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Run {
    /// Exclusive.
    pub end: Offset,
    pub state: State,
    /// Includes the delivery that is under way.
    pub delivery_count: i16,
    /// True if it has changed since the last write was taken.
    pub is_unwritten: bool,
}

impl Run {
    fn is_like(&self, other: &Run) -> bool {
        (&self.state, self.delivery_count, self.is_unwritten)
            == (&other.state, other.delivery_count, other.is_unwritten)
    }

    fn stored(&self, first_offset: Offset) -> StateBatch {
        let (state, delivery_count) = match self.state {
            State::Available => (DeliveryState::Available, self.delivery_count),
            // It was released, and acquired again before that was written.
            State::Acquired { .. } => (DeliveryState::Available, self.delivery_count - 1),
            State::Acknowledged => (DeliveryState::Acknowledged, self.delivery_count),
            State::Archiving(_) => (DeliveryState::Archiving, self.delivery_count),
            State::Archived => (DeliveryState::Archived, self.delivery_count),
        };
        StateBatch { first_offset, last_offset: self.end.plus(-1), state, delivery_count }
    }
}

/// The offsets of one share partition from the first unfinished to the last delivered one.
#[derive(Debug, Clone)]
pub struct ShareWindow {
    /// Everything before it is complete.
    pub(super) start: Offset,
    /// By their first offsets. They cover everything from `start` to `end`, and the first is not complete.
    pub(super) runs: BTreeMap<Offset, Run>,
    /// Nothing from here on was ever delivered.
    pub(super) end: Offset,
    /// The first offset that is available: in a run, or `end`.
    pub(super) first_available: Offset,
    /// No lock expires earlier. It may be earlier than every lock.
    pub(super) next_expiry: Option<Monotonic>,
    pub(super) has_unwritten: bool,
    /// In a group with a back-off: what was released, and has yet to leave the window.
    pub(super) released: Vec<Range<Offset>>,
    /// The offsets after the start that have left for their delays, and their number. They take no room, or
    /// one slow record would stop all that come after a few thousand reminders.
    delayed: VecDeque<Range<Offset>>,
    delayed_count: i64,
    pub(super) totals: ShareTotals,
}

impl ShareWindow {
    /// A window that begins at `start`, which is not stored yet.
    pub fn beginning_at(start: Offset) -> Self {
        Self {
            start,
            runs: BTreeMap::new(),
            end: start,
            first_available: start,
            next_expiry: None,
            has_unwritten: true,
            released: Vec::new(),
            delayed: VecDeque::new(),
            delayed_count: 0,
            totals: ShareTotals::default(),
        }
    }

    /// The window of a durable state, whose `batches` are in the order of their offsets.
    pub fn restored(start: Offset, batches: &[StateBatch], rules: DeliveryRules) -> Self {
        let mut window = Self { has_unwritten: false, ..Self::beginning_at(start) };
        for batch in batches {
            let first = batch.first_offset.max(window.end);
            let end = Offset(batch.last_offset.0.saturating_add(1));
            if first >= end {
                continue;
            }
            let delivery_count = batch.delivery_count.max(0);
            let state = match batch.state {
                DeliveryState::Available => State::Available,
                DeliveryState::Acknowledged => State::Acknowledged,
                DeliveryState::Archived => State::Archived,
                DeliveryState::Archiving => {
                    State::Archiving(DeathCause::restored(delivery_count, rules))
                }
            };
            window.extend_to(first);
            window.runs.insert(first, Run { end, state, delivery_count, is_unwritten: false });
            window.end = end;
        }
        window.settle();
        window
    }

    pub fn start_offset(&self) -> Offset {
        self.start
    }

    /// True if [`Self::take_write`] has something.
    pub fn has_unwritten(&self) -> bool {
        self.has_unwritten
    }

    /// Takes what has changed since the last call. The shell must store it before it takes more.
    pub fn take_write(
        &mut self,
        state_epoch: StateEpoch,
        leader_epoch: LeaderEpoch,
    ) -> Option<ShareStateWrite> {
        if !std::mem::take(&mut self.has_unwritten) {
            return None;
        }
        let mut batches = Vec::new();
        for (first, run) in &mut self.runs {
            if std::mem::take(&mut run.is_unwritten) {
                batches.push(run.stored(*first));
            }
        }
        self.merge(self.start..self.end);
        let complete = self.count(|run| run.state.is_complete());
        Some(ShareStateWrite {
            state_epoch,
            leader_epoch,
            start_offset: self.start,
            delivery_complete_count: i32::try_from(complete).unwrap_or(i32::MAX),
            batches,
            sleepers: None,
        })
    }

    /// The member that holds the record at the start.
    pub fn first_holder(&self) -> Option<&str> {
        let State::Acquired { member, .. } = &self.runs.values().next()?.state else { return None };
        Some(member)
    }

    /// The number of records that members hold.
    pub(super) fn in_flight(&self) -> i64 {
        self.count(|run| matches!(run.state, State::Acquired { .. }))
    }

    /// The offset up to which the window may grow now.
    pub(super) fn full_at(&self, rules: DeliveryRules) -> Offset {
        Offset(self.start.0.saturating_add(self.max_span(rules))).max(self.end)
    }

    /// No new record is acquired while the window spans this many offsets.
    pub(super) fn max_span(&self, rules: DeliveryRules) -> i64 {
        rules.max_record_locks + self.delayed_count
    }

    /// Notes that an offset has left for its delay. Call [`Self::settle`] afterwards.
    pub(super) fn note_delayed(&mut self, offset: Offset) {
        match self.delayed.back_mut() {
            Some(last) if last.end > offset => return,
            Some(last) if last.end == offset => last.end = offset.plus(1),
            Some(_) | None => self.delayed.push_back(offset..offset.plus(1)),
        }
        self.delayed_count += 1;
    }

    /// The number of offsets in the runs that `counts`.
    pub(super) fn count(&self, counts: impl Fn(&Run) -> bool) -> i64 {
        let counted = self.runs.iter().filter(|(_, run)| counts(run));
        counted.map(|(first, run)| run.end.since(*first)).sum()
    }

    /// The runs that overlap `offsets`, each with the part of them that it covers.
    pub(super) fn runs_in(
        &self,
        offsets: Range<Offset>,
    ) -> impl Iterator<Item = (Range<Offset>, &Run)> {
        let before = self.runs.range(..=offsets.start).next_back();
        let from = before.map_or(offsets.start, |(first, _)| *first);
        let runs = self.runs.range(from..offsets.end.max(from));
        runs.map(move |(first, run)| ((*first).max(offsets.start)..run.end.min(offsets.end), run))
            .filter(|(part, _)| !part.is_empty())
    }

    /// Lets `change` alter the runs of `offsets`. It returns true if the change has to be stored. Call
    /// [`Self::settle`] after the last change.
    pub(super) fn change(
        &mut self,
        offsets: Range<Offset>,
        mut change: impl FnMut(&mut Run) -> bool,
    ) {
        let offsets = offsets.start.max(self.start)..offsets.end;
        if offsets.is_empty() {
            return;
        }
        self.extend_to(offsets.end);
        self.split_at(offsets.start);
        self.split_at(offsets.end);
        for (first, run) in self.runs.range_mut(offsets.clone()) {
            if change(run) {
                (run.is_unwritten, self.has_unwritten) = (true, true);
            }
            if run.state == State::Available {
                self.first_available = self.first_available.min(*first);
            }
        }
        self.merge(offsets);
    }

    /// Moves the start past what is complete, and finds the first available offset.
    pub(super) fn settle(&mut self) {
        while let Some(first) = self.runs.first_entry().filter(|it| it.get().state.is_complete()) {
            (self.start, self.has_unwritten) = (first.remove().end, true);
        }
        while let Some(passed) = self.delayed.pop_front_if(|it| it.start < self.start) {
            self.delayed_count -= passed.end.since(passed.start);
        }
        let from = self.first_available.max(self.start);
        let found = self.runs_in(from..self.end).find(|(_, run)| run.state == State::Available);
        self.first_available = found.map_or(self.end, |(offsets, _)| offsets.start);
        debug_assert_eq!(self.runs.keys().next().copied().unwrap_or(self.end), self.start);
    }

    fn extend_to(&mut self, end: Offset) {
        if end > self.end {
            let run = Run { end, state: State::Available, delivery_count: 0, is_unwritten: false };
            self.runs.insert(self.end, run);
            self.end = end;
        }
    }

    fn split_at(&mut self, offset: Offset) {
        if let Some((_, run)) = self.runs.range_mut(..offset).next_back()
            && run.end > offset
        {
            let rest = run.clone();
            run.end = offset;
            self.runs.insert(offset, rest);
        }
    }

    /// Joins runs that are alike, within `offsets` and at both its ends.
    fn merge(&mut self, offsets: Range<Offset>) {
        let before = self.runs.range(..offsets.start).next_back();
        let mut at = before.map_or(offsets.start, |(first, _)| *first);
        while let Some(run) = self.runs.get(&at).filter(|run| run.end <= offsets.end) {
            let next_at = run.end;
            match self.runs.get(&next_at).filter(|next| next.is_like(run)).map(|next| next.end) {
                Some(end) => {
                    self.runs.remove(&next_at);
                    self.runs.entry(at).and_modify(|run| run.end = end);
                }
                None => at = next_at,
            }
        }
    }
}
