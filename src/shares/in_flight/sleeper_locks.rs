//! The locks of sleepers that are awake: how they are acquired, and what ends them.

use std::ops::{Bound, Range};
use std::sync::Arc;

use super::acknowledge::{
    AcknowledgeType, Acknowledgement, DeadRecords, GIVEN_UP, HELD_BY_ANOTHER, NOT_HELD, refusal,
    renewal_refused,
};
use super::acquire::suspects_share;
use super::sleepers::{Phase, Sleepers};
use super::window::{DeathCause, DeliveryRules, ShareError};
use ottla_replication::Reading;
use ottla_types::machine::Now;
use ottla_types::sleepers::Sleeper;
use ottla_types::{Monotonic, Offset, TimestampMs};

/// The time until a record that cannot be read is tried again.
pub const UNREADABLE_PAUSE_MS: i64 = 5_000;

/// A sleeper that a member has acquired.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AcquiredSleeper {
    pub offset: Offset,
    /// Includes this delivery.
    pub delivery_count: i16,
}

/// Acknowledgements, by where their records are.
#[derive(Debug, Default)]
pub(super) struct SplitAcknowledgements {
    pub of_window: Vec<Acknowledgement>,
    pub of_sleepers: Vec<(Offset, AcknowledgeType)>,
}

impl Sleepers {
    /// Locks up to `most` sleepers before `end`, in ascending offsets. Those that have failed often come apart
    /// from others, and only with `takes_suspects`.
    pub(super) fn acquire(
        &mut self,
        member: &Arc<str>,
        (mut most, end): (i64, Offset),
        takes_suspects: bool,
        rules: DeliveryRules,
        now: Monotonic,
    ) -> Vec<AcquiredSleeper> {
        let mut acquired: Vec<AcquiredSleeper> = Vec::new();
        let mut first_share = None;
        let turn = self.next_suspect.take_if(|_| takes_suspects);
        let turn = turn.filter(|offset| *offset < end && self.order.ready.contains(offset));
        let has_any =
            |from: &Offset| self.order.ready.range(*from..).next().is_some_and(|it| *it < end);
        let from = turn.or(self.next_from.take().filter(has_any));
        let offsets = (from.map_or(Bound::Unbounded, Bound::Included), Bound::Excluded(end));
        for loose in self.order.ready.range(offsets).filter_map(|offset| self.loose.get(offset)) {
            let Sleeper { offset, delivery_count, .. } = loose.sleeper;
            let share = suspects_share(rules.max_record_locks / 4, delivery_count, rules);
            if *first_share.get_or_insert(share) != share || (share.is_some() && !takes_suspects) {
                self.next_suspect = (share.is_some() && turn.is_none()).then_some(offset);
                break;
            }
            most = most.min(share.unwrap_or(most));
            if i64::try_from(acquired.len()).unwrap_or(i64::MAX) >= most {
                break;
            }
            acquired
                .push(AcquiredSleeper { offset, delivery_count: delivery_count.saturating_add(1) });
        }
        for sleeper in &acquired {
            self.lock(sleeper.offset, member, now.plus(rules.lock_duration));
        }
        acquired
    }

    /// Says what came of reading an acquired sleeper's record. Returns true if it is to be delivered. If it is
    /// not, the acquisition does not count as a delivery.
    pub fn note_reading(
        &mut self,
        member: &str,
        acquired: AcquiredSleeper,
        reading: Reading,
        now: TimestampMs,
    ) -> bool {
        let is_still_held = self.loose.get(&acquired.offset).is_some_and(|loose| {
            loose.sleeper.delivery_count.saturating_add(1) == acquired.delivery_count
                && matches!(&loose.phase, Phase::Acquired { member: holder, .. } if **holder == *member)
        });
        match reading {
            _ if !is_still_held => return false,
            Reading::Found => self.totals.acquired += 1,
            Reading::Gone => self.lose(acquired.offset, now),
            Reading::Unreadable => self.pause(acquired.offset, now),
            Reading::Left => self.change(acquired.offset, |_, phase| *phase = Phase::Awake),
        }
        reading == Reading::Found
    }

    /// Lets the next fetch take those from `offset` on first. Otherwise many unreadable ones before them, which
    /// wake again and again, would keep them waiting for ever.
    pub fn prefer_from(&mut self, offset: Offset) {
        self.next_from = Some(offset);
    }

    /// Takes all that could be delivered now and lie before `end` for unreadable.
    pub fn pause_before(&mut self, end: Offset, now: TimestampMs) {
        for offset in Vec::from_iter(self.order.ready.range(..end).copied()) {
            self.pause(offset, now);
        }
    }

    /// Lets a record sleep a little, so that the others go on.
    fn pause(&mut self, offset: Offset, now: TimestampMs) {
        let until = TimestampMs(now.0 + UNREADABLE_PAUSE_MS);
        self.last_pause_end = self.last_pause_end.max(Some(until));
        self.change(offset, |sleeper, phase| match sleeper.has_time() {
            true => (sleeper.due, *phase) = (until, Phase::Asleep),
            false => *phase = Phase::Paused { until },
        });
    }

    /// Keeps a clock that has gone back from lengthening a pause: no operator can see or wake a paused record.
    pub(super) fn shorten_pauses(&mut self, now: TimestampMs) {
        let limit = TimestampMs(now.0 + UNREADABLE_PAUSE_MS);
        if self.last_pause_end <= Some(limit) {
            return;
        }
        self.last_pause_end = Some(limit);
        let is_too_long =
            |phase: &Phase| matches!(phase, Phase::Paused { until } if *until > limit);
        let paused = self.loose.values().filter(|it| is_too_long(&it.phase));
        for offset in Vec::from_iter(paused.map(|it| it.sleeper.offset)) {
            self.change(offset, |_, phase| *phase = Phase::Paused { until: limit });
        }
    }

    /// Takes the sleepers out of `acknowledgements`. `window_start` is where the window begins.
    ///
    /// # Errors
    /// The member does not hold one of them, or may not renew its lock.
    pub(super) fn split(
        &self,
        member: &str,
        acknowledgements: &[Acknowledgement],
        window_start: Offset,
        rules: DeliveryRules,
    ) -> Result<SplitAcknowledgements, ShareError> {
        let mut split = SplitAcknowledgements::default();
        for Acknowledgement { offsets, kind } in acknowledgements {
            let mut rest = |offsets: Range<Offset>| {
                split.of_window.extend(
                    (!offsets.is_empty()).then_some(Acknowledgement { offsets, kind: *kind }),
                );
            };
            let mut at = offsets.start;
            for (offset, loose) in self.loose.range(offsets.start..offsets.end.max(offsets.start)) {
                match &loose.phase {
                    Phase::Acquired { member: holder, .. } if **holder == *member => {}
                    Phase::Acquired { .. } => {
                        return Err(refusal(*offset, HELD_BY_ANOTHER));
                    }
                    Phase::Asleep | Phase::Paused { .. } | Phase::Awake => {
                        return Err(refusal(*offset, NOT_HELD));
                    }
                    Phase::Dead(_) => return Err(refusal(*offset, GIVEN_UP)),
                }
                if *kind == AcknowledgeType::Renew && !rules.allows_renewal {
                    return Err(renewal_refused());
                }
                rest(at..*offset);
                split.of_sleepers.push((*offset, *kind));
                at = offset.plus(1);
            }
            rest(at..offsets.end);
        }
        // The window takes what lies before its start for done, and would confirm its acceptance. But it may
        // sleep in a page, and come again.
        let mut before = split.of_window.iter().filter(|it| it.offsets.start < window_start);
        if let Some(first) = before.next() {
            let (start, end) =
                (first.offsets.start, before.next_back().unwrap_or(first).offsets.end);
            if self.pages.headers().any(|it| it.lowest_offset < end && it.highest_offset >= start) {
                return Err(refusal(
                    start,
                    "the member does not hold it: it is done, or it is delayed",
                ));
            }
        }
        Ok(split)
    }

    /// Applies the acknowledgement of a sleeper that its member holds.
    pub(super) fn acknowledge(
        &mut self,
        (offset, kind): (Offset, AcknowledgeType),
        rules: DeliveryRules,
        now: Now,
    ) {
        match kind {
            AcknowledgeType::Gap => self.lose(offset, now.wall),
            AcknowledgeType::Accept => {
                self.totals.accepted += 1;
                self.remove(offset);
            }
            AcknowledgeType::Release => {
                self.totals.released += 1;
                self.release(offset, rules, now.wall);
            }
            AcknowledgeType::Undelivered => {
                self.totals.released += 1;
                self.change(offset, |_, phase| *phase = Phase::Awake);
            }
            AcknowledgeType::Reject => {
                self.totals.rejected += 1;
                self.give_up(offset, DeathCause::Rejected, rules);
            }
            AcknowledgeType::Renew => {
                self.totals.renewed += 1;
                let member =
                    self.locks_in(offset..offset.plus(1)).next().map(|it| Arc::clone(it.1));
                if let Some(member) = member {
                    self.lock(offset, &member, now.monotonic.plus(rules.lock_duration));
                }
            }
        }
    }

    pub(super) fn release_member(&mut self, member: &str, rules: DeliveryRules, now: TimestampMs) {
        self.totals.released += self.release_locks(|holder, _| holder == member, rules, now);
    }

    pub(super) fn expire_locks(&mut self, rules: DeliveryRules, now: Now) {
        let has_expired = |_: &str, expires_at| expires_at <= now.monotonic;
        self.totals.expired += self.release_locks(has_expired, rules, now.wall);
        self.next_expiry = self.locks().map(|(_, _, expires_at)| expires_at).min();
    }

    pub(super) fn dead_records(&self) -> impl Iterator<Item = DeadRecords> {
        self.dead.iter().filter_map(|offset| {
            let loose = self.loose.get(offset)?;
            let Phase::Dead(cause) = loose.phase else { return None };
            let delivery_count = loose.sleeper.delivery_count;
            Some(DeadRecords { offsets: *offset..offset.plus(1), delivery_count, cause })
        })
    }

    /// The sleepers that members hold, with these and the ends of their locks.
    pub(super) fn locks(&self) -> impl Iterator<Item = (&Sleeper, &Arc<str>, Monotonic)> {
        self.locks_in(Offset::ZERO..Offset(i64::MAX))
    }

    fn locks_in(
        &self,
        offsets: Range<Offset>,
    ) -> impl Iterator<Item = (&Sleeper, &Arc<str>, Monotonic)> {
        self.acquired.range(offsets).filter_map(|offset| {
            let loose = self.loose.get(offset)?;
            let Phase::Acquired { member, expires_at } = &loose.phase else { return None };
            Some((&loose.sleeper, member, *expires_at))
        })
    }

    fn lock(&mut self, offset: Offset, member: &Arc<str>, expires_at: Monotonic) {
        let member = Arc::clone(member);
        self.change(offset, |_, phase| *phase = Phase::Acquired { member, expires_at });
        self.next_expiry = Some(self.next_expiry.map_or(expires_at, |next| next.min(expires_at)));
    }

    fn release_locks(
        &mut self,
        ends: impl Fn(&str, Monotonic) -> bool,
        rules: DeliveryRules,
        now: TimestampMs,
    ) -> u64 {
        let ended = self.locks().filter(|(_, member, expires_at)| ends(member, *expires_at));
        let ended: Vec<Offset> = ended.map(|(sleeper, _, _)| sleeper.offset).collect();
        ended.iter().for_each(|offset| self.release(*offset, rules, now));
        ended.len() as u64
    }

    fn release(&mut self, offset: Offset, rules: DeliveryRules, now: TimestampMs) {
        let Some(loose) = self.loose.get(&offset) else { return };
        let failed = loose.sleeper.delivery_count.saturating_add(1);
        if failed >= rules.delivery_count_limit {
            return self.give_up(offset, DeathCause::DeliveryLimit, rules);
        }
        let due = rules.backoff.due(failed, now);
        self.totals.backed_off += u64::from(due.is_some());
        self.change(offset, |sleeper, phase| {
            (sleeper.delivery_count, sleeper.due) = (failed, due.unwrap_or(Sleeper::AT_ONCE));
            *phase = if due.is_some() { Phase::Asleep } else { Phase::Awake };
        });
    }

    fn give_up(&mut self, offset: Offset, cause: DeathCause, rules: DeliveryRules) {
        self.totals.dead += 1;
        if !rules.has_dead_letters {
            self.remove(offset);
            return;
        }
        self.change(offset, |sleeper, phase| {
            sleeper.delivery_count = sleeper.delivery_count.saturating_add(1);
            (sleeper.is_dead, sleeper.turn, *phase) = (true, None, Phase::Dead(cause));
        });
    }
}
