//! Fills a log from another one of the same partition on the same machine, as a follower does over
//! the network.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use crate::error::{AppendError, CopyError, StorageError};
use crate::known::removed::RemovedTombstones;
use crate::partition_log::Log;
use crate::segment::ReadMode;
use ottla_types::LeaderEpoch;

impl Log {
    /// Copies the next records of `source`, about `max_bytes` of them, after cutting off what
    /// `source` does not have (rules `ends` and `cuts`). Returns the number of copied bytes; 0 if
    /// this log has everything. Blocks.
    ///
    /// From here on until [`Log::is_copied_no_more`] the cleaner leaves `source` alone. Otherwise
    /// it could remove a record that was copied already, and then the tombstone that would have
    /// hidden the copy. Damage that is met is reported, so that `source` is mended.
    pub fn copy_from(&self, source: &Log, max_bytes: usize) -> Result<usize, CopyError> {
        source.is_copied.store(true, Ordering::Release);
        let (from, read) = loop {
            let cuts = {
                // No truncation is half done then.
                let _writer = source.writer.lock();
                source.cuts()
            };
            self.converge(source)?;
            self.empty_if_outdated(source)?;
            let from = self.log_end_offset();
            let read = source.read(from, source.log_end_offset(), max_bytes, true);
            let basis = source.compaction_basis();
            // Another leader's records must not follow a tail that the source has truncated since the comparison.
            if source.cuts() == cuts {
                self.inherit_basis(basis)?;
                break (from, read);
            }
        };
        let slice = read
            .and_then(|slice| {
                source.check_before_replication(from, &slice.records)?;
                Ok(slice)
            })
            .inspect_err(|error| source.suspect(error))?;
        let count = slice.records.len();
        if count > 0 {
            let epoch = source.latest_epoch().unwrap_or(LeaderEpoch(0));
            match self.append_as_follower(slice.records.clone(), epoch) {
                Ok(_) => {}
                Err(AppendError::AroundStart { .. }) => {
                    self.append_around_start_blocking(slice.records, epoch)?;
                }
                // Compaction has merged a batch that was copied before with a later one.
                Err(AppendError::OffsetGap { got, expected }) if got < expected => {
                    self.truncate_to_blocking(got.max(self.local_log_start_offset()))?;
                }
                Err(error) => {
                    if matches!(error, AppendError::Invalid(_)) {
                        // The source would accept its own records, if they were still what was
                        // written.
                        source.suspect_at(from, &error.to_string());
                    }
                    return Err(error.into());
                }
            }
        }
        self.set_high_watermark(source.high_watermark());
        Ok(count)
    }

    /// True if `source` may have lost the tombstone of a record that was copied, or got back a record that was not.
    pub(super) fn is_outdated_copy_of(&self, source: &Log) -> bool {
        self.size_bytes() > 0 && !self.is_compacted_as(source, source.removed_tombstones())
    }

    fn is_compacted_as(&self, source: &Log, theirs: RemovedTombstones) -> bool {
        self.removed_tombstones() == theirs && source.has_basis(self.compaction_basis())
    }

    fn empty_if_outdated(&self, source: &Log) -> Result<(), CopyError> {
        let theirs = source.removed_tombstones();
        if self.is_compacted_as(source, theirs) {
            return Ok(());
        }
        if self.size_bytes() > 0 {
            // Until damage is repaired, this log may have the only sound copy.
            source.check_undamaged(source.local_log_start_offset()..source.log_end_offset())?;
            tracing::info!(log = %self.topic_partition, "the move begins again: the log was compacted or repaired since it began");
            self.truncate_fully_and_start_at_blocking(source.local_log_start_offset())?;
        }
        Ok(self.set_removed(&self.trimming.lock(), theirs)?)
    }

    /// Cuts this log back to the point up to which it agrees with `source`.
    fn converge(&self, source: &Log) -> Result<(), CopyError> {
        let start = source.local_log_start_offset();
        // The source's start goes back if it is cut below its local records.
        if self.log_end_offset() < start || self.local_log_start_offset() > start {
            self.truncate_fully_and_start_at_blocking(start)?;
        }
        while let Some(epoch) = self.latest_epoch() {
            let end = self.log_end_offset();
            let theirs = source.shared_end_for_epoch(ReadMode::Blocking, epoch, end)?;
            let agreed = if theirs.epoch == epoch {
                theirs.end_offset
            } else if theirs.epoch == LeaderEpoch::NONE {
                // Above all epochs that the source knows: it has lost some.
                let lost = |latest| self.end_offset_for_epoch(latest).end_offset;
                let end = source.log_end_offset();
                source.latest_epoch().map_or(end, |latest| lost(latest).min(end))
            } else {
                self.end_offset_for_epoch(theirs.epoch).end_offset.min(theirs.end_offset)
            };
            if agreed >= end {
                return Ok(());
            }
            if agreed < self.local_log_start_offset() {
                self.truncate_fully_and_start_at_blocking(start)?;
                return Ok(());
            }
            self.truncate_to_blocking(agreed)?;
            if theirs.epoch == epoch {
                return Ok(());
            }
        }
        // No leader epoch is known: the logs can agree only on offsets that both have.
        let end = source.log_end_offset();
        if self.log_end_offset() > end {
            self.truncate_to_blocking(end)?;
        }
        Ok(())
    }

    /// Takes over the state of `source` beside its records: epochs, producers, transactions and both
    /// starts, and makes all of it durable. This log must have every record of `source`, which must
    /// not change meanwhile. Blocks.
    pub(crate) fn become_copy_of(&self, source: &Log) -> Result<(), CopyError> {
        let (end, theirs) = (self.log_end_offset(), source.log_end_offset());
        if end != theirs {
            return Err(CopyError::Behind { end, source_end: theirs });
        }
        self.advance_log_start_blocking(source.local_log_start_offset())?;
        self.set_high_watermark(source.high_watermark());
        let base = self.first_base_offset().max(source.first_base_offset());
        let (earlier, producers, mut transactions) = {
            let trimming = source.trimming.lock();
            source.page_in_aborted(&trimming)?;
            let earlier = source.producers_below(base);
            let writer = source.writer.lock();
            (earlier, writer.producers.clone(), source.transactions.lock().clone())
        };
        let trimming = self.trimming.lock();
        self.store_earlier_producers(base, &earlier)?;
        self.page_in_aborted(&trimming)?;
        let mut writer = self.writer.lock();
        let known: BTreeSet<_> = writer.producers.states().keys().copied().collect();
        writer.producers = producers;
        writer.producers.put_back_changed(known);
        // This log may still hold records of aborted transactions that the cleaner has removed from `source`.
        transactions.remember_aborted(self.transactions.lock().aborted().copied());
        self.set_transactions(transactions);
        *self.epochs.write() = source.epochs.read().clone();
        self.ends.durable_epoch.store(-1, Ordering::Release);
        let starts = source.starts();
        // A crash leaves a future log, whose starts mean nothing.
        self.aim_at(starts);
        self.publish_starts(starts);
        self.settle(&mut writer, |_| {})?;
        Ok(self.write_start_file(&self.start_file())?)
    }

    /// Notes that the copying from this log was given up.
    pub fn is_copied_no_more(&self) {
        self.is_copied.store(false, Ordering::Release);
    }

    /// Refuses appends, cuts and moves of the start until [`Log::resume_writes`]. One that was
    /// under way has ended when this returns.
    pub(crate) fn pause_writes(&self) {
        self.refuse_writes();
    }

    /// See [`Log::pause_writes`].
    pub(crate) fn resume_writes(&self) {
        self.is_closing.store(false, Ordering::Release);
    }
}

impl From<StorageError> for CopyError {
    fn from(error: StorageError) -> Self {
        CopyError::Append(AppendError::Storage(error))
    }
}
