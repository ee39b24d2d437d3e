//! All that the leader knows of one share partition: its window, and the sleepers beside it.
//!
//! A record is unfinished in exactly one of them. When it leaves the window, the window takes it for done,
//! and the same write stores its sleeper. The window hands out a record only once it is known to have no delay.

use std::ops::Range;
use std::sync::Arc;

use super::acknowledge::{Acknowledgement, DeadRecords};
use super::acquire::{AcquireLimits, AcquireMode};
use super::scan::{Found, Scan};
use super::sleeper_locks::AcquiredSleeper;
use super::sleepers::{Phase, Sleepers};
use super::window::{DeliveryRules, ShareError, ShareTotals, ShareWindow};
use ottla_types::machine::Now;
use ottla_types::share::{ShareStateWrite, StateEpoch};
use ottla_types::sleepers::{Sleeper, StoredSleepers};
use ottla_types::{LeaderEpoch, Monotonic, Offset, TimestampMs};

/// A scan begins at most so far behind what the window may hand out, so that fetches seldom wait for it.
const SCAN_AHEAD: i64 = 20_000;

/// The offsets of a log that bound what a group gets. Read `readable` first: `delays` rises before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogEnds {
    pub readable: Offset,
    /// No record from here on has a delay.
    pub delays: Offset,
}

/// What a fetch should try.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Offer {
    Sleepers,
    /// Offsets whose available records have no delay. They may end within a batch.
    Window(Range<Offset>),
}

/// Where a fetch would find records, whatever the log has. To be compared before and after a change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Supply {
    window: Option<Offset>,
    sleeper: Option<Offset>,
}

impl Supply {
    /// True if a fetch that found nothing in `before` may find something now.
    pub fn exceeds(self, before: Supply) -> bool {
        let is_lower = |now: Option<Offset>, before: Option<Offset>| {
            now.is_some_and(|now| before.is_none_or(|before| now < before))
        };
        is_lower(self.window, before.window) || is_lower(self.sleeper, before.sleeper)
    }
}

/// One share partition. Call [`ShareQueue::advance`] after each change.
#[derive(Debug, Clone)]
pub struct ShareQueue {
    pub window: ShareWindow,
    pub sleepers: Sleepers,
    /// The available records before it have no delay.
    scanned_end: Offset,
    /// What was found and has not left the window yet.
    scan: Option<Scan>,
    /// Window and sleepers take turns, so that neither starves the other.
    is_windows_turn: bool,
    /// The limit of locks and the order, at the last advance.
    advanced_with: (i64, bool),
}

impl ShareQueue {
    /// `writer` tells this from earlier loads of the share partition in the same leader epoch.
    pub fn new(
        window: ShareWindow,
        stored: &StoredSleepers,
        writer: i64,
        rules: DeliveryRules,
    ) -> Self {
        let (sleepers, scanned_end) = (Sleepers::restored(stored, writer, rules), window.start);
        let advanced_with = (rules.max_record_locks, rules.orders_keys);
        Self { window, sleepers, scanned_end, scan: None, is_windows_turn: false, advanced_with }
    }

    /// Puts released records into back-off, wakes what is due, and takes up what a scan has found.
    pub fn advance(&mut self, rules: DeliveryRules, now: TimestampMs) {
        self.advanced_with = (rules.max_record_locks, rules.orders_keys);
        for offsets in std::mem::take(&mut self.window.released) {
            self.back_off(offsets, rules, now);
        }
        self.sleepers.shorten_pauses(now);
        self.sleepers.wake(now, rules);
        // In a group that keeps the order of keys, a scan must not pass an available record.
        let first = self.window.first_available;
        let fits =
            |it: &Scan| it.is_of_all == rules.orders_keys && !(it.is_of_all && first < it.from);
        if let Some(mut scan) = self.scan.take().filter(fits) {
            self.take_up(&mut scan, rules, now);
            self.scan = (!scan.found.is_empty()).then_some(scan);
        }
        self.sleepers.spill();
    }

    fn back_off(&mut self, offsets: Range<Offset>, rules: DeliveryRules, now: TimestampMs) {
        // The order was switched on while these were held. A scan takes them up, with their keys.
        if rules.orders_keys {
            return;
        }
        let released: Vec<(Range<Offset>, i16)> = self.window.available_in(offsets).collect();
        for (offsets, delivery_count) in released {
            let Some(due) = rules.backoff.due(delivery_count, now) else { continue };
            for offset in (offsets.start.0..offsets.end.0).map(Offset) {
                let sleeper =
                    Sleeper { due, offset, delivery_count, key: None, turn: None, is_dead: false };
                self.sleepers.insert(sleeper, Phase::Asleep);
                self.sleepers.totals.backed_off += 1;
            }
            self.window.archive_available(offsets);
        }
        self.window.settle();
    }

    fn take_up(&mut self, scan: &mut Scan, rules: DeliveryRules, now: TimestampMs) {
        loop {
            let next = scan.found.front().map_or(scan.end, |found| found.offset);
            if scan.is_of_all {
                self.window.archive_available(scan.from..next);
                self.window.settle();
            }
            (scan.from, self.scanned_end) = (next, self.scanned_end.max(next));
            match scan.found.front() {
                Some(found) if self.take_up_record(*found, rules, now) => scan.found.pop_front(),
                Some(_) | None => return,
            };
        }
    }

    /// Returns false if the record has to wait for room.
    fn take_up_record(&mut self, found: Found, rules: DeliveryRules, now: TimestampMs) -> bool {
        let Found { offset, due, key } = found;
        let offsets = offset..offset.plus(1);
        let available = self.window.available_in(offsets.clone()).next();
        let Some((_, delivery_count)) = available else { return true };
        let is_due = due.is_none_or(|due| due <= now);
        if is_due && !self.sleepers.admits_due(now, rules) {
            // Without an order, the window can deliver it.
            return !rules.orders_keys;
        }
        if !rules.orders_keys && offset >= self.window.full_at(rules) {
            return false;
        }
        let turn = self.sleepers.next_turn(key.filter(|_| is_due), rules);
        self.sleepers.totals.delayed += u64::from(due.is_some());
        // It was released from the window after the order was switched on.
        let pause = rules.backoff.due(delivery_count, now).filter(|_| rules.orders_keys && is_due);
        let phase = if is_due && pause.is_none() { Phase::Awake } else { Phase::Asleep };
        let due = pause.or(due).unwrap_or(Sleeper::AT_ONCE);
        let sleeper = Sleeper { due, offset, delivery_count, key, turn, is_dead: false };
        self.sleepers.insert(sleeper, phase);
        self.window.archive_available(offsets);
        if !rules.orders_keys {
            self.window.note_delayed(offset);
        }
        self.window.settle();
        true
    }

    /// The offset from which records have to be scanned; none if no scan is needed now.
    pub fn scan_offset(&self, delays_end: Offset, rules: DeliveryRules) -> Option<Offset> {
        match (&self.scan, rules.orders_keys) {
            (Some(scan), _) if scan.is_of_all == rules.orders_keys => None,
            (_, true) => Some(self.window.first_available),
            (_, false) => self
                .unscanned_offset(delays_end, rules)
                .filter(|from| from.since(self.window.full_at(rules)) < SCAN_AHEAD),
        }
    }

    /// The first offset whose record may have a delay that is not known yet.
    pub fn unscanned_offset(&self, delays_end: Offset, rules: DeliveryRules) -> Option<Offset> {
        let first = self.window.first_available;
        let from = if rules.orders_keys { first } else { first.max(self.scanned_end) };
        (from < delays_end).then_some(from)
    }

    /// Takes a scan that has begun at [`Self::scan_offset`].
    pub fn add_scan(&mut self, scan: Scan) {
        self.scan = Some(scan);
    }

    /// What a fetch should try now; none if there is nothing.
    pub fn offer(&self, ends: LogEnds, rules: DeliveryRules) -> Option<Offer> {
        let Supply { window, sleeper } = self.supply(ends.delays, rules);
        let end =
            self.unscanned_offset(ends.delays, rules).unwrap_or(ends.readable).min(ends.readable);
        let window = window.filter(|from| *from < end).map(|from| Offer::Window(from..end));
        let sleepers = sleeper.filter(|first| *first < ends.readable).map(|_| Offer::Sleepers);
        if self.is_windows_turn { window.or(sleepers) } else { sleepers.or(window) }
    }

    /// True if a fetch may get sleepers now, whoever's turn it is.
    pub fn offers_sleepers(&self, ends: LogEnds, rules: DeliveryRules) -> bool {
        self.supply(ends.delays, rules).sleeper.is_some_and(|first| first < ends.readable)
    }

    pub fn supply(&self, delays_end: Offset, rules: DeliveryRules) -> Supply {
        let first_ready = self.sleepers.order.ready.first().copied();
        let has_no_lock = self.sleepers.acquired.is_empty();
        let has_lock_left = (has_no_lock && first_ready.is_none()) || self.free_locks(rules) > 0;
        let window = self.window.fetch_offset(rules);
        let window = window.filter(|from| *from < self.scanned_end || *from >= delays_end);
        Supply {
            window: window.filter(|_| !rules.orders_keys && (has_no_lock || has_lock_left)),
            sleeper: first_ready.filter(|_| has_lock_left),
        }
    }

    /// True if the group's settings have changed since the last [`Self::advance`], which is due then.
    pub fn is_outdated(&self, rules: DeliveryRules) -> bool {
        self.advanced_with != (rules.max_record_locks, rules.orders_keys)
    }

    fn free_locks(&self, rules: DeliveryRules) -> i64 {
        let of_sleepers = i64::try_from(self.sleepers.acquired.len()).unwrap_or(i64::MAX);
        rules.max_record_locks - self.window.in_flight() - of_sleepers
    }

    /// What is left of `limits` for the window, beside the locks of sleepers. It also ends the window's turn.
    pub fn window_limits(&mut self, limits: AcquireLimits, rules: DeliveryRules) -> AcquireLimits {
        self.is_windows_turn = false;
        if self.sleepers.acquired.is_empty() {
            return limits;
        }
        let max_records = limits.max_records.min(self.free_locks(rules));
        AcquireLimits { mode: AcquireMode::RecordLimit, max_records, ..limits }
    }

    /// Locks up to `max_records` sleepers before `end`. [`Sleepers::note_reading`] must follow for each.
    pub fn acquire_sleepers(
        &mut self,
        member: &Arc<str>,
        (max_records, end): (i64, Offset),
        takes_suspects: bool,
        rules: DeliveryRules,
        now: Monotonic,
    ) -> Vec<AcquiredSleeper> {
        self.is_windows_turn = true;
        let most = max_records.min(self.free_locks(rules));
        self.sleepers.acquire(member, (most, end), takes_suspects, rules, now)
    }

    /// Applies all of `acknowledgements`, or none.
    ///
    /// # Errors
    /// The member does not hold one of the records, or may not renew its lock.
    pub fn acknowledge(
        &mut self,
        member: &str,
        acknowledgements: &[Acknowledgement],
        rules: DeliveryRules,
        now: Now,
    ) -> Result<(), ShareError> {
        if self.sleepers.is_empty() {
            return self.window.acknowledge(member, acknowledgements, rules, now.monotonic);
        }
        let split = self.sleepers.split(member, acknowledgements, self.window.start, rules)?;
        self.window.acknowledge(member, &split.of_window, rules, now.monotonic)?;
        split.of_sleepers.into_iter().for_each(|one| self.sleepers.acknowledge(one, rules, now));
        Ok(())
    }

    /// Releases all records of a member whose session has ended.
    pub fn release_member(&mut self, member: &str, rules: DeliveryRules, now: TimestampMs) {
        self.window.release_member(member, rules);
        self.sleepers.release_member(member, rules, now);
    }

    /// No lock expires before this time; none if nothing is locked.
    pub fn next_expiry(&self) -> Option<Monotonic> {
        self.window.next_expiry().into_iter().chain(self.sleepers.next_expiry).min()
    }

    pub fn expire_locks(&mut self, rules: DeliveryRules, now: Now) {
        self.window.expire_locks(now.monotonic, rules);
        self.sleepers.expire_locks(rules, now);
    }

    pub fn has_locks(&self) -> bool {
        self.window.has_locks() || !self.sleepers.acquired.is_empty()
    }

    /// The records that wait for their dead letters: first the sleepers, then those of the window.
    pub fn dead_records(&self) -> impl Iterator<Item = DeadRecords> {
        self.sleepers.dead_records().chain(self.window.dead_records())
    }

    /// Completes a record whose dead letter is committed, or is not wanted any more.
    pub fn archive_dead(&mut self, offset: Offset) {
        if self.sleepers.remove(offset).is_none() {
            self.window.archive_dead(offset..offset.plus(1));
        }
    }

    pub fn totals(&self) -> ShareTotals {
        let mut totals = self.window.totals;
        totals += self.sleepers.totals;
        totals
    }

    /// True if [`Self::take_write`] has something.
    pub fn has_unwritten(&self) -> bool {
        self.window.has_unwritten() || self.sleepers.has_unwritten()
    }

    /// Takes what has changed. The shell must store it, and then call [`Sleepers::note_stored`] if it has
    /// sleepers, before it takes more.
    pub fn take_write(
        &mut self,
        state_epoch: StateEpoch,
        leader_epoch: LeaderEpoch,
    ) -> Option<ShareStateWrite> {
        let sleepers = self.sleepers.take_write().map(Box::new);
        self.window.has_unwritten |= sleepers.is_some();
        Some(ShareStateWrite { sleepers, ..self.window.take_write(state_epoch, leader_epoch)? })
    }
}
