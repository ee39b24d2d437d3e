//! Checks the producers in a log. An idempotent producer's batches follow each other, and a log
//! remembers only producers and leader epochs of records that it has.

use std::collections::BTreeMap;

use ottla_log::Log;
use ottla_record::BatchHeader;
use ottla_types::{Offset, ProducerEpoch, ProducerId, head_start};

/// The part of a batch that concerns its producer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Written {
    producer: ProducerId,
    epoch: ProducerEpoch,
    first: i32,
    next: i32,
}

impl Written {
    /// Returns that part of an idempotent producer's batch; none for other producers, and for what
    /// coordinators write in a producer's name.
    pub fn by(header: &BatchHeader) -> Option<Written> {
        let (producer, epoch, first) =
            (header.producer_id, header.producer_epoch, header.base_sequence);
        let next = first.wrapping_add(header.last_offset_delta + 1) & i32::MAX;
        (producer != ProducerId::NONE && first >= 0).then_some(Written {
            producer,
            epoch,
            first,
            next,
        })
    }
}

/// The last batch of each producer in the committed part of one partition.
#[derive(Debug, Default)]
pub struct Writers {
    last: BTreeMap<ProducerId, (Offset, Written)>,
    /// Records below this offset may be forgotten, and their producers with them.
    forgotten: Offset,
    /// A replica may have had to forget more than that.
    is_forgetful: bool,
}

impl Writers {
    /// Notes where a replica begins. It may have learned nothing from a rotten batch, or a compacted one.
    pub fn begins_at(&mut self, start: Offset, lacks_batches: bool) {
        self.forgotten = self.forgotten.max(start);
        self.is_forgetful |= lacks_batches;
    }

    /// Checks the next batch. `follows` is true if all before it were seen.
    ///
    /// # Errors
    /// The leader should not have accepted the batch.
    pub fn wrote(
        &mut self,
        base: Offset,
        batch: Option<Written>,
        follows: bool,
    ) -> Result<(), String> {
        if !follows {
            self.last.clear();
            self.forgotten = self.forgotten.max(base);
        }
        let Some(batch) = batch else { return Ok(()) };
        let before = self.last.insert(batch.producer, (base, batch));
        let due = match before {
            Some((_, before)) if before.epoch == batch.epoch => before.next,
            Some((_, before)) if before.epoch > batch.epoch => {
                return Err(format!("has {batch:?} at {base} after {before:?}"));
            }
            _ => head_start::first_sequence(),
        };
        let known_from = before.map_or(Offset::ZERO, |(at, _)| at);
        let may_be_unknown = self.is_forgetful || self.forgotten > known_from;
        if batch.first == due || may_be_unknown {
            return Ok(());
        }
        Err(format!("has {batch:?} at {base}, and {due} was due after {before:?}"))
    }

    /// Checks that a log that was opened or cut remembers the producers of its records, and no
    /// others.
    ///
    /// # Errors
    /// The log has forgotten a producer, or remembers too much.
    pub fn are_known_to(&self, log: &Log) -> Result<(), String> {
        remembers_no_more_than_it_has(log)?;
        let states: BTreeMap<_, _> = log.producer_states().into_iter().collect();
        let here = log.log_start_offset()..log.high_watermark();
        let mut here = self.last.iter().filter(|(_, (base, _))| here.contains(base));
        // The marker that ends a transaction may begin the next epoch, without a batch.
        let is_known = |producer: &ProducerId, base: Offset, epoch: ProducerEpoch| {
            states.get(producer).is_some_and(|state| {
                let last = state.batches.back();
                state.epoch > epoch || last.is_some_and(|last| last.base_offset >= base)
            })
        };
        match here.find(|(producer, (base, batch))| !is_known(producer, *base, batch.epoch)) {
            Some((_, (base, batch))) if !self.is_forgetful => {
                Err(format!("has {batch:?} at {base} and does not remember it"))
            }
            Some(_) | None => Ok(()),
        }
    }
}

fn remembers_no_more_than_it_has(log: &Log) -> Result<(), String> {
    let end = log.log_end_offset();
    if let Some(entry) = log.epochs().last().filter(|entry| entry.start_offset > end) {
        return Err(format!("ends at {end} and knows of {entry:?}"));
    }
    for (producer, state) in log.producer_states() {
        if let Some(batch) = state.batches.back().filter(|batch| batch.last_offset >= end) {
            return Err(format!("ends at {end} and remembers {batch:?} of producer {producer}"));
        }
    }
    Ok(())
}

#[test]
fn producer_batches_must_have_consecutive_sequences() {
    let by = |epoch, first, next| {
        let (producer, epoch) = (ProducerId(7), ProducerEpoch(epoch));
        Some(Written { producer, epoch, first, next })
    };
    // The start of the log, the batches at 10, 20 and so on, and true if the last is right.
    let cases = [
        ("in order", 0, vec![by(0, 0, 3), None, by(0, 3, 5)], true),
        ("a gap", 0, vec![by(0, 0, 3), by(0, 5, 6)], false),
        ("twice", 0, vec![by(0, 0, 3), by(0, 0, 3)], false),
        ("not from its beginning", 0, vec![by(0, 3, 5)], false),
        ("the next epoch", 0, vec![by(0, 0, 3), by(1, 0, 1)], true),
        ("in the middle of the next epoch", 0, vec![by(0, 0, 3), by(1, 3, 4)], false),
        ("an epoch before", 0, vec![by(1, 0, 3), by(0, 3, 4)], false),
        ("after a gap that is forgotten", 15, vec![by(0, 0, 3), by(0, 5, 6)], true),
    ];
    for (what, start, batches, is_right) in cases {
        let mut writers = Writers::default();
        writers.begins_at(Offset(start), false);
        let all = batches.into_iter().zip(1..);
        let judged = all.map(|(batch, nth)| writers.wrote(Offset(nth * 10), batch, true));
        let last = judged.last().unwrap();
        assert_eq!(last.is_ok(), is_right, "{what}: {last:?}");
    }
}
