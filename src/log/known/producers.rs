//! The idempotent producers of a log. The last batches of each are kept, to recognise a repeated
//! batch and refuse a gap (KIP-98, rule `sequences`). Pure.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use ottla_types::{Offset, ProducerEpoch, ProducerId, TimestampMs, head_start};

/// Number of batches that are remembered of a producer; a client has at most this many in flight.
pub const BATCHES_KEPT: usize = 5;

/// A log with more producers than this is written by programs that make a producer for each message.
const MANY_PRODUCERS: usize = 10_000;

/// The least time for which a producer is kept among so many: three times the longest default of clients for retries.
const MIN_SHORT_EXPIRATION: Duration = Duration::from_secs(15 * 60);

/// The part of a batch that concerns its producer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ProducerAppend {
    pub producer_id: ProducerId,
    pub producer_epoch: ProducerEpoch,
    /// The sequence and offset range that it covers, and when it was appended.
    pub batch: ProducerBatch,
    /// True if it belongs to a transaction.
    pub transactional: bool,
}

/// One remembered batch of a producer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ProducerBatch {
    /// The sequence number of its first record.
    pub base_sequence: i32,
    /// The sequence number of its last record; smaller than the first if the numbers wrapped.
    pub last_sequence: i32,
    /// The offset of its first record.
    pub base_offset: Offset,
    /// The offset of its last record.
    pub last_offset: Offset,
    /// The batch's largest timestamp, or its append time.
    pub timestamp: TimestampMs,
}

/// The state of one producer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProducerState {
    /// The epoch of the remembered batches.
    pub epoch: ProducerEpoch,
    /// The last batches of that epoch, oldest first.
    pub batches: VecDeque<ProducerBatch>,
    /// Time of the producer's last write, by this broker's clock.
    pub last_seen: TimestampMs,
    /// The epoch of the transaction coordinator that wrote the last marker; -1 if none did.
    pub coordinator_epoch: i32,
    /// The first offset of the open transaction.
    pub transaction_start: Option<Offset>,
    /// The first offset at which this log saw the producer.
    pub first_offset: Offset,
}

impl ProducerState {
    /// True if it has written a single batch here, outside of a transaction.
    fn wrote_once(&self) -> bool {
        let is_first = |batch: &ProducerBatch| batch.base_offset == self.first_offset;
        self.coordinator_epoch < 0 && self.batches.back().is_some_and(is_first)
    }
}

/// Reasons for refusing a producer's batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ProducerError {
    /// The producer has already written here with a newer epoch.
    #[error("producer {producer_id} wrote with epoch {got}, its last epoch here is {current}")]
    StaleEpoch {
        producer_id: ProducerId,
        /// The epoch of the batch.
        got: ProducerEpoch,
        /// The producer's current epoch here.
        current: ProducerEpoch,
    },
    /// A batch before this one is missing.
    #[error("out of order sequence number for producer {producer_id}: {got}, expected {expected}")]
    OutOfOrder {
        producer_id: ProducerId,
        /// The first sequence number of the batch.
        got: i32,
        /// The expected sequence number.
        expected: i32,
    },
    /// The partition is not, or no longer, part of the producer's transaction.
    #[error("producer {0} has no open transaction that includes the partition")]
    NotInTransaction(ProducerId),
    /// The producer has a transaction open here, and the batch is not part of it.
    #[error("producer {0} has a transaction open here, which the records are not part of")]
    BesideTransaction(ProducerId),
    /// A later coordinator has written a marker for this producer.
    #[error("the marker of coordinator epoch {got} comes after one of epoch {current}")]
    CoordinatorFenced {
        /// The coordinator epoch of the marker.
        got: i32,
        /// The latest coordinator epoch here.
        current: i32,
    },
}

/// The marker that ends a producer's transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ProducerMarker {
    pub producer_id: ProducerId,
    pub producer_epoch: ProducerEpoch,
    /// The epoch of the transaction coordinator that ended the transaction.
    pub coordinator_epoch: i32,
}

/// The result of checking a producer's batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sequence {
    /// The batch is next in order.
    Next,
    /// The batch is in the log already, at this place.
    Duplicate(ProducerBatch),
}

/// The sequence number `count` after `sequence`, wrapping from `i32::MAX` to 0.
pub fn sequence_after(sequence: i32, count: i32) -> i32 {
    let sum = i64::from(sequence) + i64::from(count);
    let wrapped = if sum > i64::from(i32::MAX) { sum - i64::from(i32::MAX) - 1 } else { sum };
    i32::try_from(wrapped).unwrap_or(0)
}

/// The producers that a log has forgotten.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Forgotten {
    /// The largest id whose state was dropped: an unknown producer above it has never written here.
    pub highest: Option<ProducerId>,
    /// True if the log began elsewhere, or its beginning is gone: there may be unknown producers
    /// that have written before.
    pub incomplete: bool,
}

/// The records of a log that came from another cluster. Its producers have nothing to do with those of this one, whatever
/// their ids (rule `promotion`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mirrored {
    /// All of them.
    All,
    /// Those below this offset. No transaction is open there.
    Below(Offset),
}

impl Mirrored {
    pub(crate) fn has(self, offset: Offset) -> bool {
        match self {
            Mirrored::All => true,
            Mirrored::Below(end) => offset < end,
        }
    }
}

/// All producers of one log.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Producers {
    states: BTreeMap<ProducerId, ProducerState>,
    forgotten: Forgotten,
    changed: BTreeSet<ProducerId>,
    mirrored: Option<Mirrored>,
    /// False if no state began with a mirrored batch.
    has_mirrored: bool,
}

impl Producers {
    /// Restores the stored producers.
    pub fn from_parts(states: BTreeMap<ProducerId, ProducerState>, forgotten: Forgotten) -> Self {
        Self { states, forgotten, ..Self::default() }
    }

    pub fn states(&self) -> &BTreeMap<ProducerId, ProducerState> {
        &self.states
    }

    pub fn get(&self, producer_id: ProducerId) -> Option<&ProducerState> {
        self.states.get(&producer_id)
    }

    pub fn forgotten(&self) -> Forgotten {
        self.forgotten
    }

    /// True if something changed since [`Self::take_changed`].
    pub fn has_changed(&self) -> bool {
        !self.changed.is_empty()
    }

    /// Notes that from now on there may be unknown producers that have written before.
    pub fn set_incomplete(&mut self) {
        self.forgotten.incomplete = true;
    }

    /// Returns the producers that changed since the last call. Those that are unknown now were
    /// forgotten.
    pub fn take_changed(&mut self) -> BTreeSet<ProducerId> {
        std::mem::take(&mut self.changed)
    }

    /// Puts back changes from [`Self::take_changed`] that could not be stored.
    pub fn put_back_changed(&mut self, changed: BTreeSet<ProducerId>) {
        self.changed.extend(changed);
    }

    /// Checks whether a client's batch is next in order, a repetition, or to be refused.
    pub fn check(&self, append: &ProducerAppend) -> Result<Sequence, ProducerError> {
        let ProducerAppend { producer_id, producer_epoch, batch, .. } = *append;
        let follows = |expected| match batch.base_sequence == expected {
            true => Ok(Sequence::Next),
            false => {
                Err(ProducerError::OutOfOrder { producer_id, got: batch.base_sequence, expected })
            }
        };
        let first = head_start::first_sequence();
        let Some(state) = self.states.get(&producer_id) else {
            let forgotten =
                self.forgotten.incomplete || self.forgotten.highest >= Some(producer_id);
            return if forgotten { Ok(Sequence::Next) } else { follows(first) };
        };
        if producer_epoch < state.epoch {
            let current = state.epoch;
            return Err(ProducerError::StaleEpoch { producer_id, got: producer_epoch, current });
        }
        if producer_epoch > state.epoch {
            return follows(first);
        }
        let repeated = state.batches.iter().find(|known| {
            known.base_sequence == batch.base_sequence && known.last_sequence == batch.last_sequence
        });
        if let Some(&original) = repeated {
            return Ok(Sequence::Duplicate(original));
        }
        let Some(last) = state.batches.back() else {
            // Only a marker was seen with this epoch.
            return follows(first);
        };
        follows(sequence_after(last.last_sequence, 1))
    }

    /// True if the producer has a transaction open here, in this epoch.
    pub fn is_in_transaction(&self, producer_id: ProducerId, epoch: ProducerEpoch) -> bool {
        let state = self.states.get(&producer_id);
        state.is_some_and(|state| state.epoch == epoch && state.transaction_start.is_some())
    }

    /// Checks whether a coordinator's marker may be written. If each transaction has an epoch of its
    /// own (`raises_epoch`), the marker's epoch is above that of the transaction's records: with an
    /// equal one it is late, and the open transaction is the next one (KIP-1228). The largest epoch has no next one.
    pub fn check_marker(
        &self,
        marker: &ProducerMarker,
        raises_epoch: bool,
    ) -> Result<(), ProducerError> {
        let ProducerMarker { producer_id, producer_epoch, coordinator_epoch } = *marker;
        let Some(state) = self.states.get(&producer_id) else { return Ok(()) };
        let is_late = raises_epoch
            && producer_epoch.0 < i16::MAX
            && self.is_in_transaction(producer_id, producer_epoch);
        if producer_epoch < state.epoch || is_late {
            let current = state.epoch;
            return Err(ProducerError::StaleEpoch { producer_id, got: producer_epoch, current });
        }
        if coordinator_epoch < state.coordinator_epoch {
            let current = state.coordinator_epoch;
            return Err(ProducerError::CoordinatorFenced { got: coordinator_epoch, current });
        }
        Ok(())
    }

    /// Notes a batch that is in the log. Followers and recovery call this without a check, since
    /// the leader has made it.
    pub fn apply(&mut self, append: &ProducerAppend, now: TimestampMs) {
        let ProducerAppend { producer_id, producer_epoch, batch, transactional } = *append;
        let state = self.entry(producer_id, producer_epoch, batch.base_offset, now);
        if state.epoch != producer_epoch {
            state.epoch = producer_epoch;
            state.batches.clear();
        }
        if state.batches.len() == BATCHES_KEPT {
            state.batches.pop_front();
        }
        state.batches.reserve_exact(1);
        state.batches.push_back(batch);
        state.last_seen = now;
        if transactional {
            state.transaction_start.get_or_insert(batch.base_offset);
        }
    }

    /// Notes the marker that ends a producer's transaction. Returns the transaction's first offset.
    pub fn apply_marker(
        &mut self,
        marker: &ProducerMarker,
        offset: Offset,
        now: TimestampMs,
    ) -> Option<Offset> {
        let ProducerMarker { producer_id, producer_epoch, coordinator_epoch } = *marker;
        let state = self.entry(producer_id, producer_epoch, offset, now);
        if state.epoch != producer_epoch {
            state.epoch = producer_epoch;
            state.batches.clear();
        }
        state.coordinator_epoch = coordinator_epoch;
        state.last_seen = now;
        state.transaction_start.take()
    }

    fn entry(
        &mut self,
        producer_id: ProducerId,
        epoch: ProducerEpoch,
        first_offset: Offset,
        now: TimestampMs,
    ) -> &mut ProducerState {
        self.changed.insert(producer_id);
        self.has_mirrored |= self.is_mirrored(first_offset);
        self.states.entry(producer_id).or_insert_with(|| ProducerState {
            epoch,
            // Many producers write only once.
            batches: VecDeque::with_capacity(1),
            last_seen: now,
            coordinator_epoch: -1,
            transaction_start: None,
            first_offset,
        })
    }

    /// Forgets producers that have been silent for `expiration` and have no transaction open. Among [`MANY_PRODUCERS`], those
    /// that wrote once are forgotten 24 times sooner: a day of them would fill the broker's memory.
    pub fn expire(&mut self, now: TimestampMs, expiration: Duration) {
        let short = (expiration / 24).max(MIN_SHORT_EXPIRATION).min(expiration);
        let are_many = self.states.len() > MANY_PRODUCERS;
        let has_expired = |state: &ProducerState| {
            let kept = if are_many && state.wrote_once() { short } else { expiration };
            let kept_ms = i64::try_from(kept.as_millis()).unwrap_or(i64::MAX);
            now.0.saturating_sub(state.last_seen.0) >= kept_ms
        };
        let expired: Vec<ProducerId> = self
            .states
            .iter()
            .filter(|(_, state)| state.transaction_start.is_none() && has_expired(state))
            .map(|(&id, _)| id)
            .collect();
        for id in expired {
            let state = self.states.remove(&id);
            self.changed.insert(id);
            if state.is_some_and(|state| !self.is_mirrored(state.first_offset)) {
                self.forgotten.highest = self.forgotten.highest.max(Some(id));
            }
        }
    }

    /// Removes what lies beyond the log's new end `log_end`. Returns false if the remembered
    /// batches do not suffice to know the producers' state there: it must then be read from the log
    /// again.
    #[must_use]
    pub fn truncate_end(&mut self, log_end: Offset) -> bool {
        // The source's producers may have been forgotten, with transactions that are open at the new end.
        let mut enough = !matches!(self.mirrored, Some(Mirrored::Below(end)) if log_end < end);
        let mut gone = Vec::new();
        for (&id, state) in &mut self.states {
            let last = state.batches.back().map(|batch| batch.last_offset);
            let untouched = last.is_some_and(|last| last < log_end)
                && state.coordinator_epoch < 0
                && state.transaction_start.is_none();
            if untouched {
                continue;
            }
            self.changed.insert(id);
            if state.first_offset >= log_end {
                gone.push(id);
                continue;
            }
            state.batches.retain(|batch| batch.last_offset < log_end);
            let transactional = state.coordinator_epoch >= 0 || state.transaction_start.is_some();
            enough &= !state.batches.is_empty() && !transactional;
        }
        for id in gone {
            self.states.remove(&id);
        }
        enough
    }

    /// Takes the last batches below `below` from `known`, for each producer that has another last batch here.
    pub(crate) fn correct_by(
        &mut self,
        known: &BTreeMap<ProducerId, ProducerState>,
        below: Offset,
    ) {
        for (&id, state) in known {
            let mut batches = state.batches.clone();
            batches.retain(|batch| batch.last_offset < below);
            let here = self.states.get(&id).and_then(|here| here.batches.back());
            if batches.back().is_some_and(|last| here != Some(last)) {
                let here = self.entry(id, state.epoch, state.first_offset, state.last_seen);
                *here = ProducerState { batches, ..state.clone() };
            }
        }
    }

    /// Opens the transactions with these first offsets, and closes all others.
    pub(crate) fn set_open_transactions(
        &mut self,
        open: &BTreeMap<ProducerId, Offset>,
        now: TimestampMs,
    ) {
        for (id, state) in &mut self.states {
            if state.transaction_start.take().is_some() {
                self.changed.insert(*id);
            }
        }
        for (&id, &first) in open {
            let state = self.entry(id, ProducerEpoch(0), first, now);
            state.transaction_start = Some(first);
            if state.batches.is_empty() {
                // The transaction's epoch is unknown. The lowest one refuses no marker.
                state.epoch = ProducerEpoch(0);
            }
        }
    }

    /// Adds what `earlier` knows of the batches below `below`, where that is missing here. A transaction is not opened by
    /// it: whatever became of its marker, it has no records here to hold back.
    pub(crate) fn add_earlier(
        &mut self,
        earlier: &BTreeMap<ProducerId, ProducerState>,
        below: Offset,
    ) {
        for (&id, state) in earlier {
            if state.first_offset >= below || self.is_mirrored(state.first_offset) {
                continue;
            }
            let mut batches = state.batches.clone();
            batches.retain(|batch| batch.last_offset < below);
            if let Some(known) = self.states.get_mut(&id) {
                known.first_offset = known.first_offset.min(state.first_offset);
                for batch in batches.into_iter().rev() {
                    let next = known.batches.front().map_or(below, |next| next.base_offset);
                    let has_room = known.batches.len() < BATCHES_KEPT;
                    if known.epoch == state.epoch && batch.last_offset < next && has_room {
                        known.batches.push_front(batch);
                    }
                }
            } else if batches.is_empty() && !state.batches.is_empty() {
                // Its last batch below there is unknown. Without batches it would have to begin with sequence 0.
                continue;
            } else {
                let state = ProducerState { batches, transaction_start: None, ..state.clone() };
                self.states.insert(id, state);
            }
            self.changed.insert(id);
        }
    }

    /// Forgets all producers, as when the log starts anew elsewhere.
    pub fn clear(&mut self) {
        self.changed.extend(self.states.keys());
        self.states.clear();
    }

    /// Takes over the producers of another replica, after [`Self::clear`].
    pub fn adopt(&mut self, other: Producers) {
        self.changed.extend(other.states.keys());
        self.states = other.states;
        let highest = self.forgotten.highest.max(other.forgotten.highest);
        self.forgotten = Forgotten { highest, ..other.forgotten };
        if let Some(mirrored) = self.mirrored {
            self.set_mirrored(mirrored);
        }
    }

    /// The open transactions: the first offset of each, and its producer.
    pub fn open_transactions(&self) -> impl Iterator<Item = (Offset, ProducerId)> {
        self.states.iter().filter_map(|(&id, state)| Some((state.transaction_start?, id)))
    }
}

/// The producers of mirrored records. They are known only to follow their transactions.
impl Producers {
    pub fn mirrored(&self) -> Option<Mirrored> {
        self.mirrored
    }

    /// Notes which records are mirrored. It forgets nobody yet.
    pub fn set_mirrored(&mut self, mirrored: Mirrored) {
        self.mirrored = Some(mirrored);
        self.has_mirrored = self.states.values().any(|state| mirrored.has(state.first_offset));
    }

    /// False if no producer's state began with a mirrored batch.
    pub fn has_mirrored(&self) -> bool {
        self.has_mirrored
    }

    fn is_mirrored(&self, offset: Offset) -> bool {
        self.mirrored.is_some_and(|mirrored| mirrored.has(offset))
    }

    /// True if `offset` lies behind the mirrored records, and their producers may still be known.
    pub fn has_passed_mirrored(&self, offset: Offset) -> bool {
        self.has_mirrored && !self.is_mirrored(offset)
    }

    /// Forgets the source's producers if `offset` lies behind the mirrored records. Returns true if there may have been any.
    pub fn pass_mirrored(&mut self, offset: Offset) -> bool {
        if !self.has_passed_mirrored(offset) {
            return false;
        }
        self.forget_mirrored_where(|_| true);
        self.has_mirrored = false;
        true
    }

    /// Notes that the log begins at `log_start`. A source's transaction of which no record is left is forgotten, as its
    /// marker may never come. Returns true if there was one.
    pub fn begin_mirrored_at(&mut self, log_start: Offset) -> bool {
        if matches!(self.mirrored, Some(Mirrored::Below(end)) if log_start <= end) {
            // Whatever the log lacks, no producer of this cluster wrote it (rule `sequences`).
            self.forgotten.incomplete = false;
        }
        let is_gone = |state: &ProducerState| {
            state.transaction_start.is_some()
                && state.batches.back().is_none_or(|batch| batch.last_offset < log_start)
        };
        self.has_mirrored && self.forget_mirrored_where(is_gone)
    }

    fn forget_mirrored_where(&mut self, is_gone: impl Fn(&ProducerState) -> bool) -> bool {
        let Some(mirrored) = self.mirrored else { return false };
        let before = self.states.len();
        self.states.retain(|&id, state| {
            let goes = mirrored.has(state.first_offset) && is_gone(state);
            if goes {
                self.changed.insert(id);
            }
            !goes
        });
        self.states.len() < before
    }

    /// Replaces each state that began with a mirrored batch, if `own` has the same id. `own` must be built from the batches
    /// behind the mirrored ones.
    pub fn replace_mirrored(&mut self, own: &Producers) {
        for (&id, state) in &own.states {
            if self.states.get(&id).is_some_and(|known| self.is_mirrored(known.first_offset)) {
                self.states.insert(id, state.clone());
                self.changed.insert(id);
            }
        }
        self.forgotten.incomplete |= own.forgotten.incomplete;
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    const NOW: TimestampMs = TimestampMs(1_000);

    fn batch(id: i64, epoch: i16, base_sequence: i32, count: i32, offset: i64) -> ProducerAppend {
        ProducerAppend {
            producer_id: ProducerId(id),
            producer_epoch: ProducerEpoch(epoch),
            batch: ProducerBatch {
                base_sequence,
                last_sequence: sequence_after(base_sequence, count - 1),
                base_offset: Offset(offset),
                last_offset: Offset(offset + i64::from(count) - 1),
                timestamp: NOW,
            },
            transactional: false,
        }
    }

    fn with(batches: &[ProducerAppend]) -> Producers {
        let mut producers = Producers::default();
        for batch in batches {
            assert_eq!(producers.check(batch), Ok(Sequence::Next));
            producers.apply(batch, NOW);
        }
        producers
    }

    #[test]
    fn rule_sequences_an_unknown_producer_starts_at_sequence_0() {
        let mut producers = Producers::default();
        let late = batch(7, 0, 3, 2, 0);
        let expected =
            ProducerError::OutOfOrder { producer_id: ProducerId(7), got: 3, expected: 0 };
        assert_eq!(producers.check(&late), Err(expected));
        assert_eq!(producers.check(&batch(7, 0, 0, 2, 0)), Ok(Sequence::Next));

        producers.apply(&batch(7, 0, 0, 3, 0), NOW);
        producers.expire(TimestampMs(5_000), Duration::from_secs(4));
        assert_eq!(producers.check(&late), Ok(Sequence::Next), "its state was dropped");
        assert_eq!(producers.check(&batch(6, 0, 3, 1, 0)), Ok(Sequence::Next), "as old an id");
        assert!(producers.check(&batch(8, 0, 3, 1, 0)).is_err(), "a younger id never wrote here");

        producers.set_incomplete();
        assert_eq!(producers.check(&batch(8, 0, 3, 1, 0)), Ok(Sequence::Next));
    }

    #[test]
    fn producer_ids_that_wrote_once_expire_sooner_only_among_many() {
        let minutes = |count: u64| Duration::from_secs(count * 60);
        let (many, day) = (MANY_PRODUCERS as i64, minutes(24 * 60));
        for (once, expiration, silent_minutes, left) in [
            (many, day, 59, many + 2),
            (many, day, 60, 2),
            (many - 2, day, 60, many),
            (many, minutes(60), 14, many + 2),
            (many, minutes(60), 15, 2),
            (many, minutes(5), 5, 0),
        ] {
            let (twice, ended) = (-2, -3);
            let mut batches = vec![batch(twice, 0, 0, 1, 0), batch(twice, 0, 1, 1, 1)];
            batches.push(ProducerAppend { transactional: true, ..batch(ended, 0, 0, 1, 2) });
            batches.extend((0..once).map(|id| batch(id, 0, 0, 1, id + 3)));
            let mut producers = with(&batches);
            let (producer_id, producer_epoch) = (ProducerId(ended), ProducerEpoch(0));
            let marker = ProducerMarker { producer_id, producer_epoch, coordinator_epoch: 0 };
            producers.apply_marker(&marker, Offset(once + 3), NOW);
            producers.expire(TimestampMs(NOW.0 + silent_minutes * 60_000), expiration);
            assert_eq!(producers.states().len() as i64, left, "{once} after {silent_minutes} min");
        }
    }

    #[test]
    fn the_last_five_batches_are_recognised_when_they_come_again() {
        let batches: Vec<_> = (0..7).map(|i| batch(1, 0, i * 2, 2, i64::from(i) * 10)).collect();
        let producers = with(&batches);
        for (index, again) in batches.iter().enumerate() {
            let verdict = producers.check(again);
            if index < 2 {
                assert!(verdict.is_err(), "batch {index} is no longer remembered");
            } else {
                assert_eq!(verdict, Ok(Sequence::Duplicate(again.batch)), "batch {index}");
            }
        }
        assert!(producers.check(&batch(1, 0, 16, 1, 70)).is_err(), "a gap");
        assert_eq!(producers.check(&batch(1, 0, 14, 1, 70)), Ok(Sequence::Next));
    }

    #[test]
    fn sequences_wrap_to_zero() {
        let mut producers = Producers::default();
        let before_end = batch(1, 0, i32::MAX - 1, 4, 10);
        assert_eq!(before_end.batch.last_sequence, 1);
        producers.apply(&before_end, NOW);
        assert_eq!(producers.check(&before_end), Ok(Sequence::Duplicate(before_end.batch)));
        assert_eq!(producers.check(&batch(1, 0, 2, 1, 14)), Ok(Sequence::Next));
        producers.apply(&batch(1, 0, i32::MAX, 1, 20), NOW);
        assert_eq!(producers.check(&batch(1, 0, 0, 1, 21)), Ok(Sequence::Next));
    }

    #[test]
    fn an_older_epoch_is_fenced_and_a_newer_one_starts_at_0() {
        let producers = with(&[batch(1, 3, 0, 5, 0)]);
        let fenced = ProducerError::StaleEpoch {
            producer_id: ProducerId(1),
            got: ProducerEpoch(2),
            current: ProducerEpoch(3),
        };
        assert_eq!(producers.check(&batch(1, 2, 5, 1, 5)), Err(fenced));
        assert!(producers.check(&batch(1, 4, 5, 1, 5)).is_err());
        assert_eq!(producers.check(&batch(1, 4, 0, 1, 5)), Ok(Sequence::Next));
    }

    #[test]
    fn a_marker_ends_its_own_transaction_only() {
        let mut producers = Producers::default();
        let marker = |epoch, coordinator_epoch| ProducerMarker {
            producer_id: ProducerId(1),
            producer_epoch: ProducerEpoch(epoch),
            coordinator_epoch,
        };
        assert_eq!(producers.check_marker(&marker(3, 0), true), Ok(()), "nothing was written");
        let records = |epoch| ProducerAppend { transactional: true, ..batch(1, epoch, 0, 1, 0) };
        producers.apply(&records(3), NOW);
        assert_eq!(producers.check_marker(&marker(3, 5), false), Ok(()));
        assert!(producers.check_marker(&marker(2, 5), false).is_err());
        assert!(producers.check_marker(&marker(3, 5), true).is_err(), "it ended the one before");
        assert_eq!(producers.check_marker(&marker(4, 5), true), Ok(()));
        assert_eq!(producers.apply_marker(&marker(4, 5), Offset(1), NOW), Some(Offset(0)));
        assert_eq!(producers.check_marker(&marker(4, 5), true), Ok(()), "it is written again");
        let fenced = ProducerError::CoordinatorFenced { got: 4, current: 5 };
        assert_eq!(producers.check_marker(&marker(4, 4), true), Err(fenced));
        producers.apply(&records(4), NOW);
        assert!(producers.check_marker(&marker(4, 5), true).is_err(), "the next one is open");
        // Release 0.3.0 could leave a transaction open in that epoch.
        producers.apply(&records(i16::MAX), NOW);
        assert_eq!(producers.check_marker(&marker(i16::MAX, 5), true), Ok(()));
    }

    #[test]
    fn memory_corrects_what_damage_has_hidden() {
        let (id, records) = (ProducerId(1), [batch(1, 3, 0, 1, 0), batch(1, 3, 1, 1, 1)]);
        let mut read = with(&records[..1]);
        read.set_mirrored(Mirrored::All);
        read.correct_by(with(&records).states(), Offset(2));
        assert_eq!(read.check(&records[1]), Ok(Sequence::Duplicate(records[1].batch)));

        // All its batches are hidden, and its marker is cut off.
        let marker = ProducerMarker {
            producer_id: id,
            producer_epoch: ProducerEpoch(4),
            coordinator_epoch: 0,
        };
        let (mut known, mut read) = (with(&records), Producers::default());
        known.apply_marker(&marker, Offset(2), NOW);
        read.add_earlier(known.states(), Offset(2));
        read.set_open_transactions(&BTreeMap::from([(id, Offset(0))]), NOW);
        assert_eq!(read.check_marker(&marker, true), Ok(()));
        assert_eq!(read.apply_marker(&marker, Offset(2), NOW), Some(Offset(0)));
    }

    #[test]
    fn truncation_says_when_the_log_must_be_read_again() {
        let batches: Vec<_> = (0..7).map(|i| batch(1, 0, i, 1, i64::from(i))).collect();
        let mut producers = with(&batches);
        assert!(producers.truncate_end(Offset(4)));
        assert_eq!(producers.check(&batch(1, 0, 4, 1, 4)), Ok(Sequence::Next));
        assert!(!producers.truncate_end(Offset(2)), "batches 2 to 6 were remembered, not 0 and 1");
        let mut producers = with(&batches);
        assert!(producers.truncate_end(Offset(0)), "nothing of it is left");
        assert!(producers.states().is_empty());
    }
}
