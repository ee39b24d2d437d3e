//! Finds the producers and transactions of a log at an earlier end. Memory counts before the segments: damage may hide a
//! batch there, and a hidden marker would join a committed transaction to the next, aborted one.

use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;

use crate::error::ReadError;
use crate::known::applied::note_stored;
use crate::known::producers::Producers;
use crate::known::transactions::Transactions;
use crate::partition_log::Log;
use crate::segment::scan::{Headers, Located};
use crate::segment::{ReadMode, Segment};
use crate::trim::earlier_producers::{add_earlier_producers, split_off_ended};
use ottla_storage::Disk;
use ottla_types::{Offset, TimestampMs, TopicPartition};

/// The files of a log, which may not be open yet. All methods block.
pub(crate) struct LogFiles<'a> {
    pub(crate) name: &'a TopicPartition,
    pub(crate) disk: &'a dyn Disk,
    pub(crate) folder: &'a Path,
    pub(crate) segments: Arc<Vec<Arc<Segment>>>,
    pub(crate) local_start: Offset,
    pub(crate) now: TimestampMs,
}

impl Log {
    pub(crate) fn files(&self) -> LogFiles<'_> {
        LogFiles {
            name: &self.topic_partition,
            disk: &*self.shared.disk,
            folder: &self.path,
            segments: self.segments.load_full(),
            local_start: self.local_log_start_offset(),
            now: self.shared.clock.wall(),
        }
    }
}

impl LogFiles<'_> {
    /// Restores the state of the time when the log ended at `log_end`. `transactions` must have all aborted ones.
    pub(crate) fn rewind(
        &self,
        log_end: Offset,
        producers: &mut Producers,
        transactions: &mut Transactions,
    ) -> Result<(), ReadError> {
        let mut before = producers.states().clone();
        let mut open = transactions.open_at(log_end);
        // The producer of an aborted transaction may be forgotten: it has expired, or it was a mirror's source's.
        let enough = producers.truncate_end(log_end) && open.is_empty();
        if !enough {
            ottla_types::reached!("log: truncation rebuilds the producer state");
            tracing::info!(log = %self.name, "reading the producers' state from the log");
            producers.clear();
            if self.local_start > Offset::ZERO {
                producers.set_incomplete();
            }
            self.read_producers(Offset::ZERO..log_end, producers)?;
            // Memory lacks those whose commit markers are cut off. In doubt they may stay committed.
            for (first, id) in producers.open_transactions() {
                // Below the start a marker may be missing: compaction and repairs leave batches there without theirs.
                let last = producers.get(id).and_then(|state| state.batches.back());
                let has_records = last.is_some_and(|it| it.last_offset >= self.local_start);
                if has_records && !open.contains_key(&id) && self.is_intact(first..log_end)? {
                    open.insert(id, first);
                }
            }
            producers.correct_by(&before, log_end);
            // The segments do not show the batches that are deleted, or only in remote storage.
            let ended = split_off_ended(&mut before, |id| open.contains_key(&id));
            producers.add_earlier(&before, log_end);
            self.add_earlier_producers(producers);
            producers.add_earlier(&ended, log_end);
            producers.set_open_transactions(&open, self.now);
        }
        transactions.truncate_end(log_end);
        transactions.set_ongoing(producers.open_transactions());
        Ok(())
    }

    /// Adds the producers that wrote before the first segment.
    pub(crate) fn add_earlier_producers(&self, producers: &mut Producers) {
        let base = self.segments.first().map_or(self.local_start, |first| first.base_offset());
        add_earlier_producers(self.disk, self.folder, base, producers);
    }

    /// Applies the batches in `offsets`. Damage is skipped, as it is repaired later. Returns false if there was any.
    pub(crate) fn read_producers(
        &self,
        offsets: Range<Offset>,
        producers: &mut Producers,
    ) -> Result<bool, ReadError> {
        let is_whole = self.for_each_batch(offsets, |segment, Located { position, header }| {
            let bytes = match header.is_control() {
                true => segment.batch_at(position, &header)?.bytes,
                false => Bytes::new(),
            };
            note_stored(producers, &header, &bytes, self.now);
            Ok(())
        })?;
        if !is_whole {
            producers.set_incomplete();
        }
        Ok(is_whole)
    }

    /// True if all batches in `offsets` have the right checksums. A header alone does not show that it has changed.
    fn is_intact(&self, offsets: Range<Offset>) -> Result<bool, ReadError> {
        self.for_each_batch(offsets, |segment, it| {
            segment.batch_at(it.position, &it.header).map(drop)
        })
    }

    /// Returns false if it has skipped damage.
    fn for_each_batch(
        &self,
        Range { start: from, end: to }: Range<Offset>,
        mut visit: impl FnMut(&Segment, Located) -> Result<(), ReadError>,
    ) -> Result<bool, ReadError> {
        let mut is_whole = true;
        let overlaps = |it: &&Arc<Segment>| it.next_offset() > from && it.base_offset() < to;
        for segment in self.segments.iter().filter(overlaps) {
            let headers = match segment.base_offset() < from {
                true => segment.headers_from(from, ReadMode::Blocking),
                false => Headers::new(segment, 0, segment.size_bytes()),
            };
            let wanted =
                headers.take_while(|it| !matches!(it, Ok(it) if it.header.base_offset >= to));
            for located in wanted {
                match located.and_then(|located| visit(segment, located)) {
                    Err(error @ ReadError::Corrupt { .. }) => {
                        tracing::warn!(log = %self.name, %error, "a corrupt batch is skipped: its producer may not be known");
                        is_whole = false;
                    }
                    visited => visited?,
                }
            }
        }
        Ok(is_whole)
    }
}
