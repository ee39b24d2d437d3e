//! Moves the end of a log back, always in this order: the catalog is updated durably, then the files
//! follow. A crash in between leaves more bytes than the catalog knows, never fewer.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use crate::error::{ReadError, StorageError, TruncateError};
use crate::known::incidents::IncidentKind;
use crate::known::transactions::AbortedTransaction;
use crate::partition_log::{Log, Writer};
use crate::segment::scan::{Headers, Located};
use crate::segment::{ReadMode, Segment};
use crate::stored;
use ottla_storage::{CatalogBatch, offload};
use ottla_types::Offset;

/// The place of a cut: the number of segments that stay, the size of the last of them, and the new
/// end of the log.
struct Cut {
    kept: usize,
    last_size_bytes: u64,
    log_end: Offset,
}

/// Where a log ends if a gap lies before the first batch that a cut removes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Gap {
    /// At its last batch. Recovery from the files alone finds the same end, and the next segment begins there.
    Dropped,
    /// Behind the gap. Its offsets stay taken, as a repair may bring their records back.
    Kept,
}

impl Log {
    /// Removes everything from `offset` on. If `offset` lies within a batch, the whole batch is
    /// removed. Epochs, producers, recovery point and high watermark follow. A cut below the local
    /// start empties the log, and keeps the remote records before `offset`.
    ///
    /// # Errors
    /// [`ReadError::Corrupt`] if a corrupt header hides the place of the cut. The log is then unchanged.
    pub async fn truncate_to(self: &Arc<Self>, offset: Offset) -> Result<(), TruncateError> {
        let log = Arc::clone(self);
        offload(&*self.shared.offload, move || log.truncate_to_blocking(offset))
            .await
            .map_err(StorageError::from)?
    }

    /// As [`Log::truncate_to`], on the caller's thread.
    pub fn truncate_to_blocking(&self, offset: Offset) -> Result<(), TruncateError> {
        self.truncate(offset, Gap::Dropped)
    }

    pub(crate) fn truncate(&self, offset: Offset, gap: Gap) -> Result<(), TruncateError> {
        let trimming = self.trimming.lock();
        self.unshare_segment_of(offset)?;
        let mut writer = self.writer.lock();
        self.check_open()?;
        let log_end = self.log_end_offset();
        if offset >= log_end {
            // The last epoch in the history may still be that of a leader that wrote nothing.
            if self.epochs.write().truncate_end(offset) {
                ottla_types::reached!("log: truncation drops an epoch without records");
                self.cuts.fetch_add(1, Ordering::AcqRel);
                self.ends.durable_epoch.store(-1, Ordering::Release);
                self.store(|batch| stored::put_epochs(batch, self))?;
            }
            return Ok(());
        }
        let log_start = self.log_start_offset();
        if offset < log_start {
            return Err(TruncateError::OutOfRange { offset, log_start, log_end });
        }
        if offset < self.local_log_start_offset() {
            ottla_types::reached!("log: truncation reaches into remote records");
            tracing::info!(log = %self.topic_partition, from = %log_end, to = %offset, "truncating among the remote records");
            let mut beginning = self.beginning_at(offset, offset);
            beginning.producers = Some(self.producers_at_remote(&writer.producers, offset));
            return self.start_anew(&trimming, &mut writer, beginning);
        }
        let cut = self.find_cut(offset, gap).inspect_err(|error| self.suspect(error))?;
        self.page_in_aborted(&trimming)?;
        tracing::info!(log = %self.topic_partition, from = %log_end, to = %cut.log_end, "truncating");
        self.cut(&mut writer, &cut).inspect_err(|error| self.poison_because(&error.to_string()))
    }

    /// Copies the segment that a cut at `offset` would change, if it is still Kafka's too. This comes first: it
    /// takes long, and without room for it the log stays as it is.
    fn unshare_segment_of(&self, offset: Offset) -> Result<(), StorageError> {
        self.check_open()?;
        let segments = self.segments.load_full();
        let holding = segments.iter().rfind(|segment| segment.base_offset() <= offset);
        let holding = holding.filter(|_| offset >= self.local_log_start_offset());
        let unshared = holding.map_or(Ok(()), |segment| segment.unshare());
        unshared.map_err(|error| self.poison_unless_full(error))
    }

    fn find_cut(&self, offset: Offset, gap: Gap) -> Result<Cut, ReadError> {
        let segments = self.segments.load();
        let kept = segments.partition_point(|segment| segment.base_offset() <= offset).max(1);
        let last = &segments[kept - 1];
        let (last_size_bytes, log_end) =
            match last.headers_from(offset, ReadMode::Blocking).next().transpose()? {
                Some(located) => {
                    let before = match end_before(last, &located) {
                        Err(ReadError::Corrupt { .. }) => None,
                        end => Some(end?),
                    };
                    if before != Some(offset) {
                        // It may be an earlier batch with corrupt offsets. All records from there on would go.
                        last.check_next_header(&located)?;
                    }
                    // The repair of a corrupt batch needs the offsets up to here too.
                    let end = before.filter(|_| gap == Gap::Dropped);
                    let end = end.unwrap_or(located.header.base_offset);
                    (located.position, offset.min(end.max(self.local_log_start_offset())))
                }
                None => (last.size_bytes(), offset),
            };
        // A failure in the middle of the cut would take the whole directory offline.
        last.index_up_to(last_size_bytes, log_end)?;
        Ok(Cut { kept, last_size_bytes, log_end })
    }

    fn cut(&self, writer: &mut Writer, cut: &Cut) -> Result<(), TruncateError> {
        // A checkpoint that is filling its batch would store the old end with the new epochs and index.
        self.shared.gate.between_batches(|| self.cuts.fetch_add(1, Ordering::AcqRel));
        let mut segments = Vec::clone(&self.segments.load());
        let (old_end, old_bytes) = (self.log_end_offset(), self.size_bytes());
        let removed = segments.split_off(cut.kept);
        let last = Arc::clone(&segments[cut.kept - 1]);
        last.unpublish(cut.last_size_bytes, cut.log_end)?;
        self.segments.store(Arc::new(segments));
        let ends = &self.ends;
        self.set_log_end(cut.log_end);
        self.cut_tiered_end(cut.log_end);
        for end in [&ends.high_watermark, &ends.recovery_point, &ends.flushed, &ends.resumed_at] {
            end.fetch_min(cut.log_end.0, Ordering::AcqRel);
        }
        self.cuts.fetch_add(1, Ordering::AcqRel);
        self.epochs.write().truncate_end(cut.log_end);
        ends.compacted.fetch_min(cut.log_end.0, Ordering::AcqRel);
        ends.flagged_end.fetch_min(cut.log_end.0, Ordering::AcqRel);
        // Readers need the lock while the segments are read.
        let mut transactions = self.transactions.lock().clone();
        let undone: Vec<AbortedTransaction> =
            transactions.aborted_from(cut.log_end).copied().collect();
        self.files().rewind(cut.log_end, &mut writer.producers, &mut transactions)?;
        self.set_transactions(transactions);
        self.forget_mirrored(writer);

        let bytes = old_bytes.saturating_sub(self.size_bytes());
        let reason = "the records of another leader take this place";
        self.note_incident(IncidentKind::Truncated, cut.log_end, old_end, bytes, reason);
        ends.durable_epoch.store(-1, Ordering::Release);
        self.settle(writer, |batch| {
            for aborted in &undone {
                stored::delete_aborted(batch, self, aborted);
            }
            for segment in &removed {
                stored::delete_segment(batch, self, segment);
            }
            let compacted = Offset(ends.compacted.load(Ordering::Acquire));
            stored::put_compacted(batch, self.topic_id_partition(), compacted);
        })?;

        for segment in removed.iter().rev() {
            self.discard_segment(segment)?;
        }
        last.cut_file()?;
        if !removed.is_empty() {
            self.sync_directory()?;
        }
        Ok(())
    }

    /// Makes the whole log durable and stores its state in the catalog, together with the changes
    /// of `fill`. The recovery point is then the log's end, as the stored producers must belong to
    /// it.
    pub(crate) fn settle(
        &self,
        writer: &mut Writer,
        fill: impl FnOnce(&mut CatalogBatch),
    ) -> Result<(), StorageError> {
        let plan = self.plan_sync_with(writer);
        self.sync(&plan)?;
        let mut incidents = 0;
        self.store(|batch| {
            stored::put_progress(batch, self, writer.producers.forgotten(), plan.log_end);
            stored::put_epochs(batch, self);
            stored::put_all_producers(batch, self, writer);
            for aborted in self.transactions.lock().aborted() {
                stored::put_aborted(batch, self, aborted);
            }
            for point in &plan.segments {
                stored::put_segment(batch, self, point);
            }
            incidents = stored::put_incidents(batch, self);
            fill(batch);
        })?;
        self.incidents.lock().note_stored(incidents);
        for point in &plan.segments {
            point.segment.note_stored(point);
        }
        self.ends.flushed.fetch_max(plan.log_end.0, Ordering::AcqRel);
        self.ends.recovery_point.fetch_max(plan.log_end.0, Ordering::AcqRel);
        self.note_change();
        Ok(())
    }

    pub(crate) fn discard_segment(&self, segment: &Segment) -> Result<(), StorageError> {
        self.shared.discard_file(segment.path(), self.config.load().file_delete_delay)
    }

    /// Stores the changes of `fill`, with the log's identity, durably. A failure poisons the log.
    /// Nothing is stored for a closed log: the catalog has forgotten it, or soon will.
    pub(crate) fn store(&self, fill: impl FnOnce(&mut CatalogBatch)) -> Result<(), StorageError> {
        let stored = self.shared.gate.durably(|batch| {
            if self.is_closed.load(Ordering::Acquire) {
                return false;
            }
            stored::put_identity(batch, self);
            fill(batch);
            true
        });
        match stored {
            Ok(true) => Ok(()),
            Ok(false) => Err(StorageError::Poisoned("the log was closed".to_owned())),
            Err(error) => Err(self.poison_always(StorageError::Catalog(error))),
        }
    }
}

/// Returns the end of the batch before `next`. Compaction may have left a gap between them.
fn end_before(segment: &Segment, next: &Located) -> Result<Offset, ReadError> {
    let entry = segment.with_index(|index| index.entry_below(next.position));
    let from = segment.checked_position(entry.map_or(0, |entry| entry.position));
    let Some(before) = Headers::new(segment, from, next.position).last().transpose()? else {
        return Ok(segment.base_offset());
    };
    let end = before.header.next_offset();
    if end != next.header.base_offset {
        // A corrupt header may state its end wrongly.
        segment.batch_at(before.position, &before.header)?;
    }
    Ok(end)
}
