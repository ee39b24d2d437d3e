//! Judges the copy of one partition: every batch at its offset, none twice, none left out, and all of one
//! history of the source.

use std::collections::BTreeMap;

use ottla_types::Offset;

use super::source::SourcePartition;
use super::source::log::{Entry, Fate, SourceLog};
use crate::checker::history::Value;
use crate::invariants::CommittedBatch;

#[derive(Debug, Default)]
pub struct PartitionCopy {
    /// The highest high watermark so far.
    pub committed: Offset,
    /// The end of the batches that were judged.
    pub judged: Offset,
    /// The source's batches among them, by base offset.
    taken: BTreeMap<Offset, CommittedBatch>,
    /// The first marker of a forced promotion.
    first_abort: Option<Offset>,
    /// Where the mirrored records end, once the topic is promoted.
    pub end: Option<Offset>,
}

impl PartitionCopy {
    /// Returns the last batch that came from the source.
    pub fn last(&self) -> Option<&CommittedBatch> {
        self.taken.values().next_back()
    }

    /// Returns that batch if the source has lost it.
    pub fn lost_by(&self, source: &SourcePartition) -> Option<&CommittedBatch> {
        self.last().filter(|last| find(&source.log, last).is_none())
    }

    /// Judges the next committed batch. `is_forced` is true once a promotion is.
    pub fn take(
        &mut self,
        batch: CommittedBatch,
        source: &SourcePartition,
        is_forced: bool,
    ) -> Result<(), String> {
        self.judged = batch.next;
        if let Some(log) = self.histories(source).find(|log| find(log, &batch).is_some()) {
            self.lacks_nothing(log, batch.base)?;
            self.taken.insert(batch.base, batch);
            return Ok(());
        }
        if batch.has_data && find(&source.log, &batch).is_some() {
            let last = self.last();
            return Err(format!("goes on with {batch:?}, though the source has lost {last:?}"));
        }
        // The mirror may fill offsets that the source has deleted.
        if !batch.has_data && self.histories(source).any(|log| batch.next <= log.start) {
            return Ok(());
        }
        // A leader epoch may begin with an empty batch in a gap (rule `ends`).
        let is_gap = |log| self.lacks_nothing(log, batch.next).is_ok() && batch.next < log.end;
        if batch.is_empty && self.histories(source).any(is_gap) {
            return Ok(());
        }
        if !batch.has_data && is_forced {
            self.first_abort.get_or_insert(batch.base);
            return Ok(());
        }
        Err(format!("has {batch:?}, which the source never had there"))
    }

    /// Judges the end at which it is promoted. `source_end` is the source's at the sealing, unless that was
    /// forced.
    pub fn promote(
        &mut self,
        end: Offset,
        source: &SourcePartition,
        source_end: Option<Offset>,
    ) -> Result<(), String> {
        self.end = Some(end);
        if end != self.committed {
            return Err(format!("is promoted at {end}, and {} is committed", self.committed));
        }
        let Some(source_end) = source_end else { return Ok(()) };
        if let Some(last) = self.lost_by(source) {
            return Err(format!("is promoted without force, though the source has lost {last:?}"));
        }
        if end < source_end {
            return Err(format!("is promoted at {end}, and the source ended at {source_end}"));
        }
        self.lacks_nothing(&source.log, end)
    }

    /// Judges a record below the mirrored end that a reader was given.
    pub fn check_read(
        &self,
        (offset, value): (Offset, Value),
        is_of_committed: bool,
        source: &SourcePartition,
    ) -> Result<(), String> {
        let entry = self.history(source).entry_at(offset).filter(|entry| {
            entry.values(entry.header().crc).is_some_and(|all| all.contains(&(offset, value)))
        });
        let entry =
            entry.ok_or(format!("{value} was read at {offset}, where the source has not"))?;
        let data_end = self.first_abort.or(self.end);
        match entry.fate {
            _ if !is_of_committed => Ok(()),
            Fate::Plain => Ok(()),
            Fate::Ended { marker, is_committed: true }
                if data_end.is_none_or(|end| marker < end) =>
            {
                Ok(())
            }
            fate => Err(format!("{value} was read at {offset} as committed, and is {fate:?}")),
        }
    }

    /// Judges the committed records from `start` to the mirrored end.
    pub fn check_final_read(
        &self,
        start: Offset,
        records: &[(Offset, Value)],
        source: &SourcePartition,
    ) -> Result<(), String> {
        let log = self.history(source);
        if start > log.start {
            return Err(format!("begins at {start}, and the source at {}", log.start));
        }
        records.iter().try_for_each(|record| self.check_read(*record, true, source))?;
        let is_readable = |entry: &&Entry| match entry.fate {
            Fate::Plain => true,
            Fate::Ended { marker, is_committed } => {
                is_committed && self.taken.contains_key(&marker)
            }
            Fate::Open | Fate::Marker => false,
        };
        let values =
            |batch: &CommittedBatch| find(log, batch).filter(is_readable)?.values(batch.crc);
        let mut due = self.taken.values().filter_map(values).flatten();
        match due.find(|record| record.0 >= start && records.binary_search(record).is_err()) {
            Some((offset, value)) => Err(format!("{value} at {offset} cannot be read")),
            None => Ok(()),
        }
    }

    /// Returns the source's logs that have all that was taken, the present one first.
    fn histories<'a>(
        &self,
        source: &'a SourcePartition,
    ) -> impl Iterator<Item = &'a SourceLog> + use<'a> {
        let last = self.last().copied();
        let all = std::iter::once(&source.log).chain(&source.former);
        all.filter(move |log| last.is_none_or(|last| find(log, &last).is_some()))
    }

    /// Returns the one that was followed. Without any batch taken, that is the one which deleted more.
    fn history<'a>(&self, source: &'a SourcePartition) -> &'a SourceLog {
        let further = |a: &'a SourceLog, b: &'a SourceLog| if b.start > a.start { b } else { a };
        self.histories(source).reduce(further).unwrap_or(&source.log)
    }

    /// Checks that the source has nothing between the last batch taken and `to`.
    fn lacks_nothing(&self, log: &SourceLog, to: Offset) -> Result<(), String> {
        let from = self.last().map_or(Offset::ZERO, |last| last.next).max(log.start);
        let left_out = log.entries_from(from).iter().find(|entry| !entry.is_removed);
        match left_out
            .map(|entry| entry.header().base_offset)
            .filter(|base| *base < to && from < to)
        {
            Some(base) => Err(format!("lacks the source's batch at {base}, and has got to {to}")),
            None => Ok(()),
        }
    }
}

/// Returns the entry that the batch is, or was.
fn find<'a>(log: &'a SourceLog, batch: &CommittedBatch) -> Option<&'a Entry> {
    let entry = log.entry_at(batch.base)?;
    (entry.header().base_offset == batch.base && entry.has_form(batch.crc)).then_some(entry)
}

#[cfg(test)]
mod tests {
    use ottla_record::Compression;
    use ottla_types::TimestampMs;

    use super::super::source::log::{Author, Remainder};
    use super::*;

    /// Appends a batch of two records.
    fn write(log: &mut SourceLog, value: u64) -> CommittedBatch {
        let base = log.end;
        log.append(Author::Anonymous, &[Value(value); 2], Compression::None, TimestampMs(0));
        let crc = log.entry_at(base).unwrap().header().crc;
        CommittedBatch { base, next: log.end, crc, has_data: true, is_empty: false }
    }

    #[test]
    fn copy_may_lack_only_what_the_source_has_removed_and_follows_one_history() {
        let mut source = SourcePartition::default();
        let [deleted, first, compacted, kept, lost] =
            [1, 2, 3, 4, 5].map(|value| write(&mut source.log, value));
        source.log.start = first.base;
        source.log.compact(compacted.base, Remainder::Nothing);
        source.former = Some(source.log.clone());
        source.log.truncate(lost.base);
        let [instead, later] = [6, 7].map(|value| write(&mut source.log, value));
        let filler = CommittedBatch { crc: 0, has_data: false, ..deleted };
        let again = CommittedBatch { base: kept.next, next: lost.next, ..kept };
        let empty = |batch| CommittedBatch { crc: 0, has_data: false, is_empty: true, ..batch };
        let cases = [
            (vec![first, empty(compacted), kept], None),
            (
                vec![first, CommittedBatch { is_empty: false, ..empty(compacted) }],
                Some("never had"),
            ),
            (vec![first, empty(compacted), empty(kept)], Some("never had")),
            (vec![deleted, first, compacted, kept, lost], None),
            (vec![filler, first, kept, instead, later], None),
            (vec![first, instead], Some("lacks the source's batch at 6")),
            (vec![first, kept, again], Some("never had there")),
            (
                vec![first, kept, CommittedBatch { has_data: false, ..again }],
                Some("never had there"),
            ),
            (vec![first, kept, lost, later], Some("though the source has lost")),
        ];
        for (batches, complaint) in cases {
            let mut copy = PartitionCopy::default();
            let judged = batches.iter().try_for_each(|batch| copy.take(*batch, &source, false));
            match (&judged, complaint) {
                (Ok(()), None) => {}
                (Err(said), Some(complaint)) if said.contains(complaint) => {}
                _ => panic!("{batches:?}: {judged:?}"),
            }
        }
    }
}
