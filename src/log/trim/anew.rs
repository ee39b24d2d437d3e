//! Empties a log and begins it at another offset: the catalog is updated durably, then the files follow.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use crate::error::{StorageError, TruncateError};
use crate::known::epochs::EpochHistory;
use crate::known::incidents::IncidentKind;
use crate::known::producers::Producers;
use crate::known::transactions::Transactions;
use crate::partition_log::{Log, Starts, Trimming, Writer};
use crate::segment::Segment;
use crate::stored;
use crate::trim::start_file::StartFile;
use ottla_storage::offload;
use ottla_types::Offset;

pub(crate) const OUT_OF_RANGE: &str = "the leader's log does not reach back here";

/// The state of a log that was just emptied.
pub(crate) struct Beginning {
    /// The next batch is appended here. The local start may lie within that batch.
    pub(crate) next_offset: Offset,
    pub(crate) starts: Starts,
    /// Those of the remote records.
    pub(crate) epochs: EpochHistory,
    /// `None` if they are unknown.
    pub(crate) producers: Option<Producers>,
    /// For the log's incidents, unless it has remote records.
    pub(crate) reason: &'static str,
}

impl Log {
    /// Empties the log and begins it anew at `offset`, for a follower whose log ends below its
    /// leader's start. The high watermark moves too (rule `divergence`, KAFKA-9491). If `offset`
    /// lies among the remote records, those before it stay in the log.
    pub async fn truncate_fully_and_start_at(
        self: &Arc<Self>,
        offset: Offset,
    ) -> Result<(), TruncateError> {
        let log = Arc::clone(self);
        offload(&*self.shared.offload, move || log.truncate_fully_and_start_at_blocking(offset))
            .await
            .map_err(StorageError::from)?
    }

    /// As [`Log::truncate_fully_and_start_at`], on the caller's thread.
    pub fn truncate_fully_and_start_at_blocking(
        &self,
        offset: Offset,
    ) -> Result<(), TruncateError> {
        self.begin_anew_because(offset, OUT_OF_RANGE)
    }

    /// The same, with the reason that the log's incidents show.
    pub(crate) fn begin_anew_because(
        &self,
        offset: Offset,
        reason: &'static str,
    ) -> Result<(), TruncateError> {
        let trimming = self.trimming.lock();
        let mut writer = self.writer.lock();
        self.check_open()?;
        tracing::info!(log = %self.topic_partition, at = %offset, "the log is emptied, and begins anew");
        self.start_anew(
            &trimming,
            &mut writer,
            Beginning { reason, ..self.beginning_at(offset, offset) },
        )
    }

    /// The beginning at `next_offset` that keeps local records from `local_start` on, and the remote ones before that.
    pub(crate) fn beginning_at(&self, next_offset: Offset, local_start: Offset) -> Beginning {
        let before = self.starts();
        let (mut starts, mut epochs) = (Starts::at(local_start), EpochHistory::default());
        if before.log < local_start && local_start <= before.local {
            starts.log = before.log;
            epochs = self.epochs.read().clone();
            epochs.truncate_end(next_offset);
        }
        Beginning { next_offset, starts, epochs, producers: None, reason: OUT_OF_RANGE }
    }

    /// Empties the log. A failure poisons it, unless nothing has changed.
    pub(crate) fn start_anew(
        &self,
        trimming: &Trimming,
        writer: &mut Writer,
        beginning: Beginning,
    ) -> Result<(), TruncateError> {
        let before = self.start_file();
        let after = StartFile::new(beginning.starts, beginning.next_offset, &beginning.epochs);
        let nobody = Producers::default();
        let producers = beginning.producers.as_ref().unwrap_or(&nobody);
        self.store_earlier_producers(beginning.next_offset, producers.states())?;
        // On the way back, the old file describes the old segments: it goes after them. But no remote record may lack one.
        let gets_remote = after.starts.has_remote() && !before.starts.has_remote();
        let goes_back = after.starts.local < before.starts.local && !gets_remote;
        if !goes_back && after != before {
            self.write_start_file(&after)?;
        }
        let replace = || {
            self.page_in_aborted(trimming)?;
            self.replace_by_nothing(writer, beginning)?;
            if goes_back {
                self.write_start_file(&after)?;
            }
            Ok(())
        };
        replace().inspect_err(|error: &TruncateError| self.poison_because(&error.to_string()))
    }

    fn replace_by_nothing(
        &self,
        writer: &mut Writer,
        beginning: Beginning,
    ) -> Result<(), StorageError> {
        let Beginning { next_offset: offset, starts, epochs, producers, reason } = beginning;
        let removed = Vec::clone(&self.segments.load());
        let (start, end) = (self.local_log_start_offset(), self.log_end_offset());
        let reason = match starts.has_remote() {
            true => format!("begun anew at {offset}: the records before are in remote storage"),
            false => format!("begun anew at {offset}: {reason}"),
        };
        self.note_incident(IncidentKind::Truncated, start, end, self.size_bytes(), &reason);
        writer.producers.clear();
        match producers {
            Some(producers) => writer.producers.adopt(producers),
            None if offset > Offset::ZERO => writer.producers.set_incomplete(),
            None => {}
        }
        let aborted: Vec<_> = self.transactions.lock().aborted().copied().collect();
        let ends = &self.ends;
        // On the way back, recovery must not take the records that follow for committed.
        ends.high_watermark.fetch_min(starts.local.0, Ordering::AcqRel);
        ends.durable_epoch.store(-1, Ordering::Release);
        self.cuts.fetch_add(1, Ordering::AcqRel);
        self.store(|batch| {
            // These change behind the catalog's gate, so that no checkpoint stores them without the rest.
            self.aim_at(starts);
            *self.epochs.write() = epochs;
            stored::put_progress(batch, self, writer.producers.forgotten(), offset);
            stored::put_epochs(batch, self);
            stored::put_all_producers(batch, self, writer);
            stored::put_compacted(batch, self.topic_id_partition(), offset);
            for aborted in &aborted {
                stored::delete_aborted(batch, self, aborted);
            }
            for segment in &removed {
                stored::delete_segment(batch, self, segment);
            }
        })?;

        for segment in removed.iter().rev() {
            self.discard_segment(segment)?;
        }
        let fresh = Arc::new(Segment::open(&self.shared.disk, &self.path, offset)?);
        if offset < starts.local {
            // Below the recovery point, recovery ignores segments that the catalog does not know.
            let point = fresh.point();
            self.store(|batch| stored::put_segment(batch, self, &point))?;
            fresh.note_stored(&point);
        }
        self.segments.store(Arc::new(vec![fresh]));
        self.publish_starts(starts);
        ends.high_watermark.store(starts.local.0, Ordering::Release);
        for end in [&ends.flushed, &ends.recovery_point, &ends.resumed_at, &ends.compacted] {
            end.store(offset.0, Ordering::Release);
        }
        self.set_log_end(offset);
        ends.flagged_end.store(offset.0, Ordering::Release);
        self.set_tiered_end(None);
        self.cuts.fetch_add(1, Ordering::AcqRel);
        // Not before now: readers of the old segments needed the old ones.
        self.set_transactions(Transactions::from_parts(writer.producers.open_transactions(), []));
        self.forget_mirrored(writer);
        self.note_change();
        self.sync_directory()
    }
}
