//! All batches that any leader of one partition has written, committed or not. Leader epochs select the
//! batches of one log from them, so the ledger also holds across an unclean election.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use bytes::Bytes;
use ottla_log::{IncidentKind, Log};
use ottla_record::{BatchHeader, batches};
use ottla_types::{LeaderEpoch, Offset};

/// The most batches that an idempotent producer has in flight.
const MAX_IN_FLIGHT: usize = 5;

/// A part of the reason with which a log gives offsets up. Other lost records are fetched again.
const GIVEN_UP: &str = "no replica offers a whole log";

/// Leader epochs, each with its first offset. Oldest first.
pub type Epochs = Vec<(LeaderEpoch, Offset)>;

#[derive(Debug, Default)]
pub struct Ledger {
    batches: BTreeMap<(LeaderEpoch, Offset), BatchHeader>,
    /// The end of the batches of each epoch.
    ends: BTreeMap<LeaderEpoch, Offset>,
    /// The epochs of each leader's log when it was first seen to lead.
    reigns: BTreeMap<LeaderEpoch, Epochs>,
    /// The offsets that a leader has lost with its files, each with that leader's epoch. None was stable.
    gaps: Vec<(LeaderEpoch, Range<Offset>)>,
    /// The highest last stable offset that any replica has had.
    pub stable: Offset,
    /// The highest log start that any replica has had.
    pub start: Offset,
}

/// Returns the headers of whole batches whose checksums are right.
pub fn headers(records: &Bytes) -> Result<Vec<BatchHeader>, String> {
    let checked = batches(records).map(|batch| {
        let batch = batch?;
        batch.verify_crc().map(|()| batch.header)
    });
    checked.collect::<Result<_, _>>().map_err(|error| error.to_string())
}

impl Ledger {
    /// Adds the batches that no replica has had before. Returns false if the disk fails.
    pub fn learn(&mut self, log: &Log) -> bool {
        let epochs = log.epoch_starts();
        let ends = epochs.iter().skip(1).map(|(_, start)| *start).chain([log.log_end_offset()]);
        for ((epoch, start), end) in epochs.iter().zip(ends) {
            let known = self.ends.get(epoch).copied().unwrap_or_default();
            let mut from = known.max(*start).max(log.local_log_start_offset());
            while from < end {
                if self.is_in_gap(*epoch, from) {
                    from = from.plus(1);
                    continue;
                }
                let read = log.read(from, end, 1 << 20, true).ok();
                let read = read.and_then(|slice| headers(&slice.records).ok());
                let Some(read) = read.filter(|read| !read.is_empty()) else { return false };
                for header in read {
                    from = header.next_offset();
                    self.add(header);
                }
            }
        }
        true
    }

    fn add(&mut self, header: BatchHeader) {
        self.ends.insert(header.partition_leader_epoch, header.next_offset());
        self.batches.insert((header.partition_leader_epoch, header.base_offset), header);
    }

    /// Notes the log of a leader.
    pub fn note_leader(&mut self, epoch: LeaderEpoch, log: &Log) {
        if let Entry::Vacant(reign) = self.reigns.entry(epoch) {
            reign.insert(log.epoch_starts());
            for incident in log.incidents() {
                if incident.kind == IncidentKind::Lost && incident.reason.contains(GIVEN_UP) {
                    self.note_gap(epoch, incident.from..incident.to);
                }
            }
        }
    }

    /// Excuses no stable record: another replica or the bucket has those.
    fn note_gap(&mut self, leader_epoch: LeaderEpoch, offsets: Range<Offset>) {
        self.gaps.push((leader_epoch, offsets.start.max(self.stable)..offsets.end));
    }

    /// True if a log may have nothing at `offset` of that epoch, or only the batch that bridges a gap.
    fn is_in_gap(&self, epoch: LeaderEpoch, offset: Offset) -> bool {
        self.gaps.iter().any(|(leader_epoch, gap)| epoch < *leader_epoch && gap.contains(&offset))
    }

    /// True if nothing is due between `from` and `batch`.
    pub fn is_first_from(&self, from: Offset, batch: &BatchHeader) -> bool {
        let epoch = batch.partition_leader_epoch;
        (from.0..batch.base_offset.0).all(|at| self.is_in_gap(epoch, Offset(at)))
    }

    pub fn newest_reign(&self) -> LeaderEpoch {
        self.reigns.keys().next_back().copied().unwrap_or(LeaderEpoch::NONE)
    }

    /// Returns the batches with records in `offsets` that the leader of that epoch has had.
    pub fn of_leader(
        &self,
        epoch: LeaderEpoch,
        offsets: Range<Offset>,
    ) -> Result<Vec<BatchHeader>, String> {
        let epochs = self.reigns.get(&epoch).ok_or(format!("nobody has led in {epoch}"))?;
        let first = epochs.first().map_or(offsets.start, |(_, start)| *start);
        self.select(epochs, offsets.start.max(first)..offsets.end)
    }

    /// Returns the batches with records in `offsets` that a log with these epochs has.
    pub fn select(
        &self,
        epochs: &[(LeaderEpoch, Offset)],
        offsets: Range<Offset>,
    ) -> Result<Vec<BatchHeader>, String> {
        let (mut all, mut at) = (Vec::new(), offsets.start);
        while at < offsets.end {
            let epoch = epochs.iter().rfind(|(_, start)| *start <= at).map(|(epoch, _)| *epoch);
            if epoch.is_some_and(|epoch| self.is_in_gap(epoch, at)) {
                at = at.plus(1);
                continue;
            }
            let found = epoch.and_then(|epoch| {
                let (_, last) =
                    self.batches.range((epoch, Offset::ZERO)..=(epoch, at)).next_back()?;
                (last.next_offset() > at).then(|| last.clone())
            });
            let found = found.ok_or_else(|| format!("no leader wrote {at} in {epochs:?}"))?;
            at = found.next_offset();
            all.push(found);
        }
        Ok(all)
    }

    /// Checks that `found` follow each other in the log of the leader of that epoch.
    pub fn check(&self, epoch: LeaderEpoch, found: &[BatchHeader]) -> Result<(), String> {
        let (Some(first), Some(last)) = (found.first(), found.last()) else { return Ok(()) };
        let due = self.of_leader(epoch, first.base_offset..last.next_offset())?;
        // Batches below the leader's log start are not known to be its own.
        let found =
            found.iter().filter(|it| !self.is_in_gap(it.partition_leader_epoch, it.base_offset));
        let differs = found.rev().zip(due.iter().rev()).find(|(found, due)| found != due);
        match differs {
            None => Ok(()),
            Some((found, due)) => Err(format!(
                "the batch at {} of epoch {}, and the leader of {epoch} has one at {} of epoch {}",
                found.base_offset,
                found.partition_leader_epoch,
                due.base_offset,
                due.partition_leader_epoch
            )),
        }
    }

    /// True if the producer of `batch` cannot send it again, since it has gone on too far in any leader's log.
    pub fn is_past_retries(&self, batch: &BatchHeader) -> bool {
        let own = self.batches.values().filter(|it| it.producer_id == batch.producer_id);
        let mut later = BTreeSet::new();
        for other in own {
            if other.producer_epoch > batch.producer_epoch {
                return true;
            }
            // Sequence numbers wrap.
            let distance = other.base_sequence.wrapping_sub(batch.base_sequence) & i32::MAX;
            if other.producer_epoch == batch.producer_epoch && (1..1 << 30).contains(&distance) {
                later.insert(other.base_sequence);
            }
        }
        later.len() >= MAX_IN_FLIGHT
    }

    /// Returns the most bytes that any log can have had from `offset` on.
    pub fn bytes_from(&self, offset: Offset) -> usize {
        let later = self.batches.values().filter(|batch| batch.next_offset() > offset);
        later.map(BatchHeader::size_bytes).sum()
    }
}

#[test]
fn gap_excuses_only_earlier_epochs_and_no_stable_record() {
    let mut ledger = Ledger { stable: Offset(5), ..Ledger::default() };
    ledger.note_gap(LeaderEpoch(8), Offset(3)..Offset(9));
    let select = |epoch, from, to| {
        ledger.select(&[(LeaderEpoch(epoch), Offset::ZERO)], Offset(from)..Offset(to))
    };
    assert_eq!(select(6, 5, 9), Ok(Vec::new()));
    for (epoch, from, to) in [(6, 4, 9), (6, 5, 10), (8, 5, 9)] {
        assert!(select(epoch, from, to).is_err(), "{from} to {to} in {epoch}");
    }
}
