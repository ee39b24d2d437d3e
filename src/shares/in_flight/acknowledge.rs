//! What ends a lock: an acknowledgement, its time, or the end of its member's session. Also the records
//! that wait for their dead letters.

use std::ops::Range;

use super::window::{DeathCause, DeliveryRules, Run, ShareError, ShareWindow, State};
use ottla_types::{ErrorCode, Monotonic, Offset};

/// What a member says about a record, with Kafka's numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AcknowledgeType {
    /// The offset has no record.
    Gap = 0,
    Accept = 1,
    Release = 2,
    Reject = 3,
    /// The member needs more time (KIP-1222).
    Renew = 4,
    /// A release of a record that has reached no worker. It counts as no delivery, and brings no back-off.
    /// Kafka has no number for it: a flag of the request tells it from other releases.
    Undelivered,
}

impl AcknowledgeType {
    pub fn from_code(code: i8) -> Option<Self> {
        let all = [Self::Gap, Self::Accept, Self::Release, Self::Reject, Self::Renew];
        all.into_iter().find(|kind| *kind as i8 == code)
    }
}

/// One acknowledgement of several records.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Acknowledgement {
    pub offsets: Range<Offset>,
    pub kind: AcknowledgeType,
}

/// Records whose dead letters have yet to be written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeadRecords {
    pub offsets: Range<Offset>,
    pub delivery_count: i16,
    pub cause: DeathCause,
}

impl ShareWindow {
    /// Applies all of `acknowledgements`, or none. They are in the order of their offsets, and do not
    /// overlap. As in Kafka, accepting what lies before the start succeeds: it may be a repetition.
    ///
    /// # Errors
    /// The member does not hold one of the records, or may not renew its lock.
    pub fn acknowledge(
        &mut self,
        member: &str,
        acknowledgements: &[Acknowledgement],
        rules: DeliveryRules,
        now: Monotonic,
    ) -> Result<(), ShareError> {
        acknowledgements.iter().try_for_each(|it| self.check_holds(member, it, rules))?;
        for Acknowledgement { offsets, kind } in acknowledgements {
            let offsets = offsets.start.max(self.start)..offsets.end;
            let records = offsets.end.since(offsets.start).max(0).unsigned_abs();
            match kind {
                AcknowledgeType::Gap => self.finish(offsets, &State::Archived),
                AcknowledgeType::Accept => {
                    self.totals.accepted += records;
                    self.finish(offsets, &State::Acknowledged);
                }
                AcknowledgeType::Release => {
                    self.totals.released += records;
                    self.release(offsets, rules);
                }
                AcknowledgeType::Undelivered => {
                    self.totals.released += records;
                    self.undo_acquisition(offsets);
                }
                AcknowledgeType::Reject => {
                    self.totals.rejected += records;
                    self.totals.dead += records;
                    self.finish(offsets, &dead(DeathCause::Rejected, rules));
                }
                AcknowledgeType::Renew => {
                    self.totals.renewed += records;
                    self.renew(offsets, now.plus(rules.lock_duration));
                }
            }
        }
        self.settle();
        Ok(())
    }

    /// Releases all records of a member whose session has ended.
    pub fn release_member(&mut self, member: &str, rules: DeliveryRules) {
        self.totals.released += self.release_locks(|holder, _| holder == member, rules);
    }

    /// No lock expires before this time; none if nothing is locked.
    pub fn next_expiry(&self) -> Option<Monotonic> {
        self.next_expiry
    }

    /// Releases the records whose locks have expired.
    pub fn expire_locks(&mut self, now: Monotonic, rules: DeliveryRules) {
        self.totals.expired += self.release_locks(|_, expires_at| expires_at <= now, rules);
        self.next_expiry = self.locks().map(|(_, _, expires_at)| expires_at).min();
    }

    pub fn has_locks(&self) -> bool {
        self.locks().next().is_some()
    }

    /// The records that wait for their dead letters, in the order of their offsets.
    pub fn dead_records(&self) -> impl Iterator<Item = DeadRecords> {
        self.runs.iter().filter_map(|(first, run)| match run.state {
            State::Archiving(cause) => {
                let delivery_count = run.delivery_count;
                Some(DeadRecords { offsets: *first..run.end, delivery_count, cause })
            }
            State::Available | State::Acquired { .. } | State::Acknowledged | State::Archived => {
                None
            }
        })
    }

    /// Completes records whose dead letters are committed, or are not wanted any more.
    pub fn archive_dead(&mut self, offsets: Range<Offset>) {
        self.change(offsets, |run| {
            debug_assert!(matches!(run.state, State::Archiving(_)), "{run:?} is not dead");
            run.state = State::Archived;
            true
        });
        self.settle();
    }

    fn check_holds(
        &self,
        member: &str,
        Acknowledgement { offsets, kind }: &Acknowledgement,
        rules: DeliveryRules,
    ) -> Result<(), ShareError> {
        // Kafka ignores these too, and so tells a member of a lock or a dead letter that it does not get.
        if offsets.start < self.start
            && !matches!(kind, AcknowledgeType::Accept | AcknowledgeType::Gap)
        {
            return Err(refusal(offsets.start, "it is done"));
        }
        if offsets.end <= self.start {
            return Ok(());
        }
        if offsets.end > self.end {
            let code = match self.runs.is_empty() {
                true => ErrorCode::InvalidRecordState,
                false => ErrorCode::InvalidRequest,
            };
            let offset = offsets.start.max(self.end);
            return Err(ShareError::new(code, format!("Offset {offset} is not acquired.")));
        }
        for (part, run) in self.runs_in(offsets.clone()) {
            let reason = match &run.state {
                State::Acquired { member: holder, .. } if **holder == *member => continue,
                State::Acquired { .. } => HELD_BY_ANOTHER,
                State::Available => NOT_HELD,
                State::Acknowledged => "it was accepted before",
                State::Archiving(_) | State::Archived => GIVEN_UP,
            };
            return Err(refusal(part.start, reason));
        }
        if *kind == AcknowledgeType::Renew && !rules.allows_renewal {
            return Err(renewal_refused());
        }
        Ok(())
    }

    fn finish(&mut self, offsets: Range<Offset>, state: &State) {
        self.change(offsets, |run| {
            run.state = state.clone();
            true
        });
    }

    /// An acquisition is not stored, so there is nothing to store now either.
    fn undo_acquisition(&mut self, offsets: Range<Offset>) {
        self.change(offsets, |run| {
            (run.state, run.delivery_count) = (State::Available, run.delivery_count - 1);
            false
        });
    }

    fn renew(&mut self, offsets: Range<Offset>, until: Monotonic) {
        self.change(offsets, |run| {
            if let State::Acquired { expires_at, .. } = &mut run.state {
                *expires_at = until;
            }
            false
        });
        self.note_expiry(until);
    }

    fn release(&mut self, offsets: Range<Offset>, rules: DeliveryRules) {
        let is_used_up = |run: &Run| run.delivery_count >= rules.delivery_count_limit;
        let used_up = self.runs_in(offsets.clone()).filter(|(_, run)| is_used_up(run));
        let dying: i64 = used_up.map(|(part, _)| part.end.since(part.start)).sum();
        self.totals.dead += dying.unsigned_abs();
        if !rules.backoff.is_empty() {
            self.released.push(offsets.clone());
        }
        self.change(offsets, |run| {
            run.state = match is_used_up(run) {
                true => dead(DeathCause::DeliveryLimit, rules),
                false => State::Available,
            };
            true
        });
    }

    /// Releases the records whose locks `ends` chooses, by member and expiry. Returns their number.
    fn release_locks(
        &mut self,
        ends: impl Fn(&str, Monotonic) -> bool,
        rules: DeliveryRules,
    ) -> u64 {
        let ended = self.locks().filter(|(_, member, expires_at)| ends(member, *expires_at));
        let ended: Vec<Range<Offset>> = ended.map(|(offsets, _, _)| offsets).collect();
        let records: i64 = ended.iter().map(|offsets| offsets.end.since(offsets.start)).sum();
        ended.into_iter().for_each(|offsets| self.release(offsets, rules));
        self.settle();
        records.unsigned_abs()
    }

    pub(super) fn locks(&self) -> impl Iterator<Item = (Range<Offset>, &str, Monotonic)> {
        self.runs.iter().filter_map(|(first, run)| match &run.state {
            State::Acquired { member, expires_at } => {
                Some((*first..run.end, &**member, *expires_at))
            }
            State::Available | State::Acknowledged | State::Archiving(_) | State::Archived => None,
        })
    }
}

/// The reasons for a [`refusal`] that the window and the sleepers both have.
pub(super) const HELD_BY_ANOTHER: &str = "another member holds it";
pub(super) const NOT_HELD: &str = "it was released, or its lock has expired";
pub(super) const GIVEN_UP: &str = "it is not delivered any more";

pub(super) fn refusal(offset: Offset, reason: &str) -> ShareError {
    let message = format!("Offset {offset} cannot be acknowledged: {reason}.");
    ShareError::new(ErrorCode::InvalidRecordState, message)
}

pub(super) fn renewal_refused() -> ShareError {
    // Kafka's words.
    let message = "Renewing acquisition locks is not enabled for the group.";
    ShareError::new(ErrorCode::InvalidRecordState, message)
}

fn dead(cause: DeathCause, rules: DeliveryRules) -> State {
    if rules.has_dead_letters { State::Archiving(cause) } else { State::Archived }
}
