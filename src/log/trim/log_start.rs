//! Moves the starts of a log: first in the catalog, durably, then for readers, and then the files go. Appends go on
//! meanwhile.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use crate::error::{StorageError, TruncateError};
use crate::partition_log::{Log, Starts, Trimming};
use crate::segment::Segment;
use crate::stored;
use crate::trim::start_file::StartFile;
use ottla_storage::offload;
use ottla_types::Offset;

impl Log {
    /// Deletes the records below `offset` and removes the segments that hold nothing else. The high
    /// watermark is never below the log start, so it may rise too. An offset below the local start moves only the log start.
    pub async fn advance_log_start(self: &Arc<Self>, offset: Offset) -> Result<(), TruncateError> {
        let log = Arc::clone(self);
        offload(&*self.shared.offload, move || log.advance_log_start_blocking(offset))
            .await
            .map_err(StorageError::from)?
    }

    /// As [`Log::advance_log_start`], on the caller's thread.
    pub fn advance_log_start_blocking(&self, offset: Offset) -> Result<(), TruncateError> {
        let trimming = self.trimming.lock();
        self.check_open()?;
        let (log_start, log_end) = (self.log_start_offset(), self.log_end_offset());
        if offset > log_end {
            return Err(TruncateError::OutOfRange { offset, log_start, log_end });
        }
        let has_rolled = self.roll_to_free_space(offset)?;
        if offset > log_start || has_rolled {
            let local = self.local_log_start_offset().max(offset);
            self.move_starts(&trimming, Starts { log: offset, local })?;
        }
        Ok(())
    }

    /// Seals the active segment on a full disk if it ends at `log_start`: no append would. Returns true if it did.
    fn roll_to_free_space(&self, log_start: Offset) -> Result<bool, StorageError> {
        if !self.lacks_room() {
            return Ok(false);
        }
        let mut writer = self.writer.lock();
        if log_start < self.log_end_offset() || self.active().size_bytes() == 0 {
            return Ok(false);
        }
        match self.roll_at_end(&mut writer) {
            // The older segments can still go.
            Err(StorageError::DiskFull(_)) => Ok(false),
            rolled => rolled.map(|()| true),
        }
    }

    /// Moves the starts forward. Remote storage must have the records between the two.
    pub(crate) fn move_starts(
        &self,
        trimming: &Trimming,
        starts: Starts,
    ) -> Result<(), StorageError> {
        let offset = starts.local;
        // Recovery drops a segment below the local start that the catalog does not know, as after a rebuild.
        let is_unknown =
            |first: &Arc<Segment>| first.base_offset() < offset && !first.is_in_catalog();
        if offset > self.recovery_point() || self.segments.load().first().is_some_and(is_unknown) {
            // The stored producers belong to the recovery point, which is never below the start.
            self.checkpoint_alone(trimming)?;
        }
        let mut removed = self.sealed_segments();
        removed.truncate(removed.partition_point(|segment| segment.next_offset() <= offset));
        let base = self.segments.load()[removed.len()].base_offset();
        if !removed.is_empty() {
            self.advance_earlier_producers(base)?;
        }
        let start_file = StartFile::new(starts, base, &self.epochs.read());
        if start_file != self.start_file() {
            self.write_start_file(&start_file)?;
        }
        self.store_starts(starts, &removed)?;
        {
            let mut writer = self.writer.lock();
            self.ends.high_watermark.fetch_max(offset.0, Ordering::AcqRel);
            // Before the epochs, the aborted transactions and the segments go: readers look at the starts afterwards.
            self.publish_starts(starts);
            self.epochs.write().truncate_start(starts.log);
            self.transactions.lock().truncate_start(offset);
            self.forget_mirrored(&mut writer);
            self.segments.store(Arc::new(self.segments.load()[removed.len()..].to_vec()));
        }
        self.note_change();
        for segment in &removed {
            self.discard_segment(segment).map_err(|error| self.poison_always(error))?;
        }
        if !removed.is_empty() {
            self.names.note_change();
        }
        // Not before now: readers of the old records needed them.
        if let Err(error) = self.delete_aborted_below(offset)
            && !self.is_closing()
        {
            tracing::warn!(log = %self.topic_partition, %error, "old aborted transactions stay in the catalog");
        }
        Ok(())
    }

    fn store_starts(&self, starts: Starts, removed: &[Arc<Segment>]) -> Result<(), StorageError> {
        let forgotten = self.writer.lock().producers.forgotten();
        self.store(|batch| {
            // These change behind the catalog's gate, so that no checkpoint stores them without the rest.
            self.aim_at(starts);
            // A checkpoint may have stored more than it has published yet.
            let same = Offset(self.ends.stored_recovery_point.load(Ordering::Acquire));
            stored::put_progress(batch, self, forgotten, same);
            stored::put_epochs(batch, self);
            for segment in removed {
                stored::delete_segment(batch, self, segment);
            }
        })
    }
}
