//! Decides which records compaction removes, one batch after another from the log's start on
//! (KIP-58, KIP-354, KIP-534). Pure.
//!
//! - Of the records with the same key the last stays. Records without a key are removed.
//! - A tombstone stays for `delete.retention.ms` after the first compaction that found no older
//!   record of its key; the batch's delete horizon is the end of that time.
//! - The records of an aborted transaction are removed. The marker of a transaction is removed like
//!   a tombstone, once no batch of the transaction is left.
//! - A batch without records stays if it has a producer's last sequence number: the last of all,
//!   and the last that is certainly committed, in case those after it are cut off.
//! - Records beyond the part where keys were looked for always stay.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::compact::offset_map::OffsetMap;
use crate::known::producers::ProducerState;
use crate::known::transactions::AbortedTransaction;
use ottla_record::{BatchHeader, ControlType};
use ottla_types::{Offset, ProducerEpoch, ProducerId, TimestampMs};

/// The transactions that were met on the way through the log.
#[derive(Debug, Default)]
pub struct Passed {
    /// Aborted transactions that begin further on, by their first offsets.
    aborted: VecDeque<AbortedTransaction>,
    /// Aborted transactions whose marker is still to come, and whether a batch of them was met.
    ongoing_aborted: BTreeMap<ProducerId, (AbortedTransaction, bool)>,
    ongoing_committed: BTreeSet<ProducerId>,
    /// Aborted transactions of which only the marker is left.
    gone: Vec<AbortedTransaction>,
}

impl Passed {
    /// Begins before the first batch of a log with these aborted transactions.
    pub fn new(mut aborted: Vec<AbortedTransaction>) -> Passed {
        aborted.sort_unstable_by_key(|aborted| aborted.first_offset);
        Passed { aborted: aborted.into(), ..Passed::default() }
    }

    /// Passes a batch of producers' records. Returns true if it belongs to an aborted transaction.
    pub fn data(&mut self, header: &BatchHeader) -> bool {
        self.begin_up_to(header);
        if !header.is_transactional() {
            return false;
        }
        if let Some((_, seen)) = self.ongoing_aborted.get_mut(&header.producer_id) {
            *seen = true;
            return true;
        }
        self.ongoing_committed.insert(header.producer_id);
        false
    }

    /// Passes a control batch. `of` is the type of its one record; `None` if the record is gone.
    /// Returns true if nothing is left of the transaction that it marks.
    pub fn control(&mut self, header: &BatchHeader, of: Option<ControlType>) -> bool {
        self.begin_up_to(header);
        let producer_id = header.producer_id;
        match of {
            None => true,
            Some(ControlType::Commit) => !self.ongoing_committed.remove(&producer_id),
            Some(ControlType::Abort) => match self.ongoing_aborted.remove(&producer_id) {
                Some((_, true)) => false,
                Some((aborted, false)) => {
                    self.gone.push(aborted);
                    true
                }
                // The log has forgotten it if it lies below the start. Its batch was kept then.
                None => !self.ongoing_committed.remove(&producer_id),
            },
            Some(ControlType::Other(_)) => false,
        }
    }

    /// Returns the aborted transactions whose markers were passed since the last call, and of which
    /// no batch was met before: the log can forget them.
    pub fn take_gone(&mut self) -> Vec<AbortedTransaction> {
        std::mem::take(&mut self.gone)
    }

    /// Begins the aborted transactions that a batch has reached, except those that ended before it.
    fn begin_up_to(&mut self, header: &BatchHeader) {
        let offset = header.last_offset();
        while let Some(next) = self.aborted.front().filter(|next| next.first_offset <= offset) {
            if next.last_offset >= header.base_offset {
                self.ongoing_aborted.insert(next.producer_id, (*next, false));
            }
            self.aborted.pop_front();
        }
    }
}

/// The part of a producer's state that must still be found in the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LastOf {
    /// Its last batch.
    Data {
        /// The last offset of that batch.
        last: Offset,
        /// The last offset of its last batch in the part where keys were looked for: the last batch
        /// of all may still be cut off if it is not committed. `None` if the producer has no batch
        /// in that part: then all its earlier batches stay until it is forgotten.
        looked_at: Option<Offset>,
    },
    /// A marker of this epoch: the producer has written nothing since.
    Marker(ProducerEpoch),
}

impl LastOf {
    /// Returns what must be kept for a producer in this state.
    pub fn of(state: &ProducerState, looked_at: Option<Offset>) -> LastOf {
        state.batches.back().map_or(LastOf::Marker(state.epoch), |batch| LastOf::Data {
            last: batch.last_offset,
            looked_at,
        })
    }
}

/// The state of one whole pass.
#[derive(Debug)]
pub struct Decision {
    /// The last offset of each key, in the part where keys were looked for.
    pub map: OffsetMap,
    /// The current time.
    pub now: TimestampMs,
    /// The delete horizon for batches that have tombstones and no horizon yet.
    pub delete_horizon: TimestampMs,
    /// The state to keep for each known producer.
    pub producers: BTreeMap<ProducerId, LastOf>,
    /// The transactions that were met so far.
    pub passed: Passed,
}

/// The rule for one batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rule {
    /// All of its records are removed.
    pub drops_records: bool,
    /// The batch stays even without records.
    pub stays_empty: bool,
    /// It marks a transaction of which nothing is left, and needs a delete horizon if it has none.
    pub marks_nothing: bool,
}

impl Decision {
    /// Passes the next batch. `control` is the type of a control batch's record, if it has one.
    pub fn pass(&mut self, header: &BatchHeader, control: Option<ControlType>) -> Rule {
        let stays_empty = self.is_last_of_producer(header);
        if !header.is_control() {
            let drops_records = self.passed.data(header);
            return Rule { drops_records, stays_empty, marks_nothing: false };
        }
        let marks_nothing = self.passed.control(header, control);
        let due = header.delete_horizon().is_some_and(|horizon| horizon <= self.now);
        Rule { drops_records: marks_nothing && due, stays_empty, marks_nothing }
    }

    fn is_last_of_producer(&self, header: &BatchHeader) -> bool {
        match self.producers.get(&header.producer_id) {
            Some(LastOf::Data { last, looked_at }) => {
                let end = header.last_offset();
                let is_kept = looked_at.map_or(!header.is_control(), |kept| end == kept);
                end == *last || is_kept
            }
            Some(LastOf::Marker(epoch)) => header.is_control() && header.producer_epoch == *epoch,
            None => false,
        }
    }

    /// True if a record stays.
    pub fn stays(
        &self,
        rule: Rule,
        header: &BatchHeader,
        offset: Offset,
        key: Option<&[u8]>,
        has_value: bool,
    ) -> bool {
        if header.is_control() {
            return !rule.drops_records;
        }
        if self.is_beyond(offset) {
            return true;
        }
        if rule.drops_records {
            return false;
        }
        let Some(key) = key else { return false };
        let is_needed = has_value || header.delete_horizon().is_none_or(|until| self.now < until);
        is_needed && self.is_last(key, offset)
    }

    /// True if no later record of the key is known.
    pub fn is_last(&self, key: &[u8], offset: Offset) -> bool {
        self.map.get(key).is_none_or(|last| offset >= last)
    }

    /// True if keys were not looked for at this offset.
    pub fn is_beyond(&self, offset: Offset) -> bool {
        self.map.latest().is_none_or(|latest| offset > latest)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use ottla_record::{BatchBuilder, EndTransactionMarker, batches};
    use ottla_types::LeaderEpoch;

    const NOW: TimestampMs = TimestampMs(10_000);

    /// A decision over a log with these last offsets of `keys`, which were looked for up to 100.
    fn decision(keys: &[(&str, i64)]) -> Decision {
        let mut map = OffsetMap::new(1 << 12, 0.5, 100, [1, 2]);
        for (key, offset) in keys {
            assert!(map.put(key.as_bytes(), Offset(*offset)));
        }
        map.note_latest(Offset(100));
        Decision {
            map,
            now: NOW,
            delete_horizon: TimestampMs(20_000),
            producers: BTreeMap::new(),
            passed: Passed::default(),
        }
    }

    fn header(base: i64, producer: i64, transactional: bool) -> BatchHeader {
        let mut builder = BatchBuilder::new(Offset(base));
        if producer >= 0 {
            builder = builder.producer(ProducerId(producer), ProducerEpoch(0), 0);
        }
        if transactional {
            builder = builder.transactional();
        }
        builder.push(NOW, Some(b"k"), None, &[]).unwrap();
        batches(&builder.build().unwrap()).next().unwrap().unwrap().header
    }

    fn marker(offset: i64, producer: i64, committed: bool) -> (BatchHeader, Option<ControlType>) {
        let marker = EndTransactionMarker { committed, coordinator_epoch: LeaderEpoch(0) };
        let bytes = marker.batch(NOW, ProducerId(producer), ProducerEpoch(0)).unwrap();
        let mut header = batches(&bytes).next().unwrap().unwrap().header;
        header.base_offset = Offset(offset);
        (header, Some(if committed { ControlType::Commit } else { ControlType::Abort }))
    }

    fn with_horizon(mut header: BatchHeader, horizon: i64) -> BatchHeader {
        header.attributes |= 0x40;
        header.base_timestamp = TimestampMs(horizon);
        header
    }

    #[test]
    fn abort_marker_that_the_log_has_forgotten_outlasts_its_batch() {
        let (mut passed, (abort, of)) = (Passed::default(), marker(1, 7, false));
        assert!(!passed.data(&header(0, 7, true)));
        assert!(!passed.control(&abort, of), "without it the transaction would seem open");
        assert!(Passed::default().control(&abort, of));
    }

    #[test]
    fn compaction_rule_decides_which_records_stay() {
        let decision = decision(&[("a", 50), ("b", 7)]);
        let plain = header(0, -1, false);
        let kept = with_horizon(plain.clone(), NOW.0 + 1);
        let due = with_horizon(plain.clone(), NOW.0);
        let none = Rule { drops_records: false, stays_empty: false, marks_nothing: false };
        let all = Rule { drops_records: true, ..none };
        // (rule, header, offset, key, value) → stays
        for (rule, header, offset, key, has_value, expected) in [
            (none, &plain, 49, Some("a"), true, false),
            (none, &plain, 50, Some("a"), true, true),
            (none, &plain, 51, Some("a"), true, true),
            (none, &plain, 7, Some("b"), false, true),
            (none, &kept, 7, Some("b"), false, true),
            (none, &due, 7, Some("b"), false, false),
            (none, &due, 7, Some("b"), true, true),
            (none, &due, 6, Some("b"), true, false),
            (none, &plain, 3, Some("clean before"), true, true),
            (none, &plain, 3, None, true, false),
            (none, &plain, 101, None, true, true),
            (none, &due, 101, Some("b"), false, true),
            (all, &plain, 50, Some("a"), true, false),
        ] {
            let key = key.map(str::as_bytes);
            let stays = decision.stays(rule, header, Offset(offset), key, has_value);
            assert_eq!(stays, expected, "{offset} {key:?} {has_value} {rule:?}");
        }
    }

    #[test]
    fn a_transactions_marker_outlives_its_last_batch() {
        let mut decision = decision(&[]);
        let aborted = |producer, first, last| AbortedTransaction {
            producer_id: ProducerId(producer),
            first_offset: Offset(first),
            last_offset: Offset(last),
            last_stable_offset: Offset(first),
        };
        let gone = aborted(3, 20, 24);
        decision.passed = Passed::new(vec![gone, aborted(1, 2, 6)]);
        // Producer 1 aborts, 2 commits, 3 has aborted and 4 committed with nothing left.
        let mut data = |base, producer| decision.pass(&header(base, producer, true), None);
        assert!(data(2, 1).drops_records, "its transaction was aborted");
        assert!(!data(3, 2).drops_records);
        let none = Rule { drops_records: false, stays_empty: false, marks_nothing: false };
        let mut mark = |offset, producer, committed| {
            let (header, control) = marker(offset, producer, committed);
            decision.pass(&header, control)
        };
        assert_eq!(mark(6, 1, false), none);
        assert_eq!(mark(7, 2, true), none);
        assert!(mark(24, 3, false).marks_nothing);
        assert!(mark(25, 4, true).marks_nothing);
        assert_eq!(decision.passed.take_gone(), [gone]);

        let (marked, control) = marker(30, 4, true);
        for (horizon, drops) in [(NOW.0 + 1, false), (NOW.0, true)] {
            let header = with_horizon(marked.clone(), horizon);
            assert_eq!(decision.pass(&header, control).drops_records, drops, "at {horizon}");
        }
        assert!(decision.pass(&marked, None).marks_nothing, "its record is gone");
        let (other, _) = marker(31, 4, true);
        assert_eq!(decision.pass(&other, Some(ControlType::Other(9))), none, "not known here");
    }

    #[test]
    fn a_batch_that_begins_before_its_producers_next_abort_is_not_dropped() {
        let mut decision = decision(&[]);
        decision.passed = Passed::new(vec![AbortedTransaction {
            producer_id: ProducerId(1),
            first_offset: Offset(10),
            last_offset: Offset(12),
            last_stable_offset: Offset(10),
        }]);
        assert!(!decision.pass(&header(5, 1, true), None).drops_records, "an earlier transaction");
        let (commit, control) = marker(6, 1, true);
        assert!(!decision.pass(&commit, control).marks_nothing);
        assert!(decision.pass(&header(10, 1, true), None).drops_records);
        assert!(!decision.pass(&header(11, 1, false), None).drops_records, "not transactional");
    }

    #[test]
    fn compaction_keeps_the_last_batch_of_a_producer() {
        let mut decision = decision(&[]);
        decision.producers = BTreeMap::from([
            (ProducerId(1), LastOf::Data { last: Offset(8), looked_at: Some(Offset(4)) }),
            (ProducerId(4), LastOf::Data { last: Offset(8), looked_at: None }),
            (ProducerId(2), LastOf::Marker(ProducerEpoch(0))),
        ]);
        let stays = |decision: &mut Decision, base, producer| {
            decision.pass(&header(base, producer, false), None).stays_empty
        };
        assert!(!stays(&mut decision, 7, 1));
        assert!(stays(&mut decision, 8, 1));
        assert!(stays(&mut decision, 4, 1), "the last one may be cut off again");
        assert!(stays(&mut decision, 3, 4), "which is the last one is not known");
        assert!(!stays(&mut decision, 8, 2), "no data batch is its last");
        assert!(!stays(&mut decision, 8, 3), "nobody knows it");
        let (last, control) = marker(9, 2, true);
        assert!(decision.pass(&last, control).stays_empty);
    }
}
