//! Keeps the records behind a loss, as when somebody has removed segments from a full disk (rule `salvage`). Recovery
//! ends the log at the loss and sets the rest aside, so that all is fetched again. But a leader has nobody to fetch
//! from, so it takes the rest back. The files are a valid log after every step, and a later try goes on from there.
//!
//! - `files`: sets segments aside, and splits them at corrupt batches
//! - `gap`: bridges the offsets that are lost

pub(crate) mod files;
mod gap;

use std::sync::Arc;

use crate::directory::tail::{NoBatch, check_batch};
use crate::error::{SalvageError, StorageError};
use crate::known::applied::seen_at;
use crate::known::epochs::EpochHistory;
use crate::known::incidents::{GIVEN_UP, IncidentKind};
use crate::known::salvageable::{Remains, SalvageableFile};
use crate::partition_log::{Log, Starts, Trimming};
use crate::segment::{Segment, file_name};
use crate::trim::anew::Beginning;
use gap::{HISTORY_FILE, History, UNCLEAN_FILE};
use ottla_record::Batch;
use ottla_storage::offload;
use ottla_types::{LeaderEpoch, Offset};

impl Log {
    /// Returns what is left of the log, if it has lost synced records and has not got them back.
    pub fn remains(&self) -> Option<Remains> {
        let (latest, log_end) = (self.latest_epoch(), self.log_end_offset());
        let mut files = self.salvageable.lock().clone();
        files.retain(|file| file.continues(latest, log_end));
        let ends_at_loss =
            self.incidents().iter().any(|it| it.kind == IncidentKind::Lost && it.from == log_end);
        let last_epoch = latest.filter(|_| !self.is_empty());
        let mut remains = Remains {
            last_epoch,
            gapless_end: log_end,
            later: Vec::new(),
            later_epoch: LeaderEpoch::NONE,
        };
        files.iter().for_each(|file| remains.add(file));
        (ends_at_loss || !files.is_empty()).then_some(remains)
    }

    /// True if segments wait for [`Log::salvage`] or [`Log::forgo_salvage`].
    pub fn has_salvageable(&self) -> bool {
        !self.salvageable.lock().is_empty()
    }

    /// Takes back the segments that were set aside. Nobody may append meanwhile, or after a failure. A tiered log keeps
    /// its start even if its first segments are lost: a later one would delete its objects.
    pub async fn salvage(self: &Arc<Self>, is_tiered: bool) -> Result<(), SalvageError> {
        let log = Arc::clone(self);
        let job = move || log.salvage_blocking(is_tiered);
        offload(&*self.shared.offload, job).await.map_err(StorageError::from)?
    }

    /// Leaves those segments aside for good, for a replica that is in sync again.
    pub async fn forgo_salvage(self: &Arc<Self>) -> Result<(), StorageError> {
        let log = Arc::clone(self);
        offload(&*self.shared.offload, move || log.retire_all()).await?
    }

    pub(crate) fn salvage_blocking(&self, is_tiered: bool) -> Result<(), SalvageError> {
        let (latest, history) = (self.latest_epoch(), self.read_history()?);
        let next = || {
            let (latest, log_end) = (latest.max(self.latest_epoch()), self.log_end_offset());
            self.salvageable.lock().iter().find(|it| it.continues(latest, log_end)).cloned()
        };
        if next().is_none() {
            return Ok(self.retire_all()?);
        }
        if !self.is_empty() {
            // An epoch that began at the loss has the fingerprint of a batch that is gone.
            self.truncate_to_blocking(self.log_end_offset())?;
        }
        let trimming = self.trimming.lock();
        while let Some(file) = next() {
            self.check_open()?;
            if let Some(segment) = self.verified(&file)? {
                self.skip_to(&trimming, file.base_offset, &history, is_tiered)?;
                self.take_back(&segment)?;
            } else {
                self.retire(&file)?;
            }
            self.salvageable.lock().remove(&file);
        }
        // The last records may be lost too. No transaction is in doubt there: the history knows which were open at its end.
        self.skip_to(&trimming, Offset(history.end_offset), &history, is_tiered)?;
        self.active().unshare()?;
        Ok(self.retire_all()?)
    }

    /// Returns the file with only batches that can follow the log, if it begins with one. Whole batches that lie behind
    /// corrupt ones, or behind some that the log has, become another salvageable file.
    fn verified(&self, file: &SalvageableFile) -> Result<Option<Segment>, StorageError> {
        let (shared, path, log_end) = (&self.shared, &file.path, self.log_end_offset());
        if !shared.disk.try_exists(path).map_err(StorageError::io("read", path))? {
            return Ok(None);
        }
        let segment = Segment::open_at(&shared.disk, path.clone(), file.base_offset)?;
        if file.base_offset < log_end {
            let rest = shared.split_off(&segment, |it| it.header.base_offset >= log_end)?;
            self.salvageable.lock().extend(rest.map(|(_, rest)| rest));
            return Ok(None);
        }
        let (file_bytes, mut last_epoch) = (segment.file_bytes()?, self.latest_epoch());
        while segment.size_bytes() < file_bytes {
            match check_batch(&segment, file_bytes, last_epoch, None) {
                // No checksum covers these two, and no batch follows the last one to contradict it.
                Ok(batch)
                    if batch.header.partition_leader_epoch <= file.last_epoch
                        && batch.header.next_offset() <= file.end =>
                {
                    last_epoch = Some(batch.header.partition_leader_epoch);
                    segment.publish(&batch.header);
                }
                Err(NoBatch::Unreadable(error)) => return Err(error),
                Ok(_) | Err(NoBatch::Torn(_) | NoBatch::Damaged(_)) => {
                    let rest = shared.keep_unpublished(&segment, last_epoch)?;
                    self.salvageable.lock().extend(rest);
                    segment.cut_file()?;
                    break;
                }
            }
        }
        Ok((segment.size_bytes() > 0).then_some(segment))
    }

    /// Gives up the offsets from the log's end up to `to`.
    fn skip_to(
        &self,
        trimming: &Trimming,
        to: Offset,
        history: &History,
        is_tiered: bool,
    ) -> Result<(), SalvageError> {
        let from = self.log_end_offset();
        if to <= from {
            return Ok(());
        }
        if self.is_empty() {
            let (mut starts, mut epochs) = (Starts::at(to), EpochHistory::default());
            if is_tiered || self.starts().has_remote() {
                (starts.log, epochs) = (self.log_start_offset(), self.epochs.read().clone());
                history.extend(&mut epochs, &(from..to));
            }
            let reason = "its first segments are lost";
            let beginning = Beginning { next_offset: to, starts, epochs, producers: None, reason };
            self.start_anew(trimming, &mut self.writer.lock(), beginning)?;
        } else {
            self.bridge(to, history)?;
        }
        let last = to.plus(-1);
        tracing::error!(
            log = %self.topic_partition,
            "the records at offsets {from} to {last} are {GIVEN_UP}: the log goes on behind them. Remote storage, or files that other replicas have set aside, may still have those records"
        );
        self.note_incident(IncidentKind::Lost, from, to, 0, GIVEN_UP);
        Ok(())
    }

    /// Makes a file that begins at the log's end the active segment. It is renamed, as the disk may be full.
    fn take_back(&self, aside: &Segment) -> Result<(), SalvageError> {
        // After a power loss, a gap before the file would pass for records that were never synced.
        self.flush_blocking()?;
        let (disk, base_offset) = (&self.shared.disk, aside.base_offset());
        if self.active().base_offset() < base_offset {
            self.roll(&mut self.writer.lock(), base_offset)?;
        }
        disk.rename(aside.path(), &self.path.join(file_name(base_offset)))
            .map_err(StorageError::io("rename", aside.path()))?;
        Ok(self.reopen_active(aside.size_bytes()).map_err(|error| self.poison_always(error))?)
    }

    /// Publishes the verified file that has replaced the empty active segment.
    fn reopen_active(&self, size_bytes: u64) -> Result<(), StorageError> {
        let segment = Segment::open(&self.shared.disk, &self.path, self.log_end_offset())?;
        let (segment, now) = (Arc::new(segment), self.shared.clock.wall());
        let writer = self.writer.lock();
        let mut segments = Vec::clone(&self.segments.load());
        segments.pop();
        segments.push(Arc::clone(&segment));
        self.segments.store(Arc::new(segments));
        self.names.note_change();
        drop(writer);
        while segment.size_bytes() < size_bytes {
            let Batch { header, bytes } =
                check_batch(&segment, size_bytes, None, None).map_err(|it| match it {
                    NoBatch::Unreadable(error) => error,
                    NoBatch::Torn(reason) | NoBatch::Damaged(reason) => {
                        StorageError::Poisoned(reason)
                    }
                })?;
            // Only for one batch: the checkpoints of the whole directory wait for it.
            let mut writer = self.writer.lock();
            let (batch, seen) = ([(&header, &bytes)], seen_at(header.max_timestamp, now));
            self.raise_flagged_end(header.next_offset());
            self.publish_all(&mut writer, &segment, LeaderEpoch::NONE, batch.into_iter(), seen);
            self.set_log_end(header.next_offset());
        }
        self.forget_mirrored(&mut self.writer.lock());
        self.note_change();
        Ok(())
    }

    pub(crate) fn retire_all(&self) -> Result<(), StorageError> {
        // Until then the files have the only durable copy here.
        self.flush_blocking()?;
        // It must not decide a later loss.
        self.remove_side_file(UNCLEAN_FILE)?;
        let files = self.salvageable.lock().clone();
        files.iter().try_for_each(|file| self.retire(file))?;
        self.sync_directory()?;
        self.salvageable.lock().clear();
        self.remove_side_file(HISTORY_FILE)
    }

    fn retire(&self, file: &SalvageableFile) -> Result<(), StorageError> {
        match self.shared.disk.rename(&file.path, &file.retired_path()) {
            // Somebody has removed it.
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(()),
            renamed => renamed.map_err(StorageError::io("rename", &file.path)),
        }
    }
}
