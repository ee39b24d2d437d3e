//! Gives a log's last batch a new leader epoch (rule `cuts`). That happens in place, so no crash and no full disk can lose
//! the batch. Its checksum does not cover the epoch. The catalog decides, and the segment follows.

use std::fmt::Display;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use crate::error::{ReadError, StorageError};
use crate::partition_log::Log;
use crate::segment::{ReadMode, Segment};
use ottla_record::{Batch, BatchHeader, HEADER_BYTES, assign};
use ottla_types::LeaderEpoch;

/// The sound batch that has the log's last offset.
struct LastBatch {
    segment: Arc<Segment>,
    position: u64,
    batch: Batch,
}

impl Log {
    /// Has `epoch` begin with the last batch, durably. Returns false if that is corrupt. The log must not be empty. Blocks.
    pub(crate) fn restamp_last_batch(&self, epoch: LeaderEpoch) -> Result<bool, StorageError> {
        let end = self.log_end_offset();
        if matches!(self.read_last_batch(), Ok(None)) {
            // A log that 0.3.0 has truncated may end in a gap, which has room for an empty batch.
            self.truncate_to_blocking(end.plus(-1)).map_err(failed)?;
            self.fill_up_to(end, epoch)?;
        }
        let _trimming = self.trimming.lock();
        let Some(last) = self.sound_last_batch()? else { return Ok(false) };
        last.segment.unshare().map_err(|error| self.poison_unless_full(error))?;
        let header = BatchHeader { partition_leader_epoch: epoch, ..last.batch.header.clone() };

        let mut writer = self.writer.lock();
        self.check_open()?;
        self.shared.gate.between_batches(|| self.cuts.fetch_add(1, Ordering::AcqRel));
        {
            let mut epochs = self.epochs.write();
            epochs.truncate_end(header.base_offset);
            epochs.begin(epoch, header.base_offset);
            epochs.take_fingerprint(&header, true);
            epochs.truncate_start(self.log_start_offset());
        }
        let written =
            self.settle(&mut writer, |_| {}).and_then(|()| self.write_epoch(&last, epoch));
        self.cuts.fetch_add(1, Ordering::AcqRel);
        // Only the next opening makes the two agree again.
        written.map(|()| true).map_err(|error| self.poison_always(error))
    }

    /// Completes what a crash has interrupted. For a log that is being opened.
    pub(crate) fn finish_restamp(&self) -> Result<(), StorageError> {
        if self.unreached_basis().is_none() {
            return Ok(());
        }
        let epoch = self.epoch_at(self.log_end_offset().plus(-1));
        let Some(first) = epoch.and_then(|it| self.fingerprint_of(it)) else { return Ok(()) };
        let Some(last) = self.sound_last_batch()? else { return Ok(()) };
        let header = &last.batch.header;
        let is_first =
            first.offset == header.base_offset && first.checksum.is_none_or(|it| it == header.crc);
        if is_first && header.partition_leader_epoch != first.epoch {
            self.write_epoch(&last, first.epoch)?;
        }
        Ok(())
    }

    fn write_epoch(&self, last: &LastBatch, epoch: LeaderEpoch) -> Result<(), StorageError> {
        let mut bytes = last.batch.bytes.to_vec();
        assign(&mut bytes, last.batch.header.base_offset, epoch, None).map_err(failed)?;
        self.shared.with_reserve(|| last.segment.overwrite(last.position, &bytes[..HEADER_BYTES]))
    }

    /// Reports a corrupt one, so that it is repaired.
    fn sound_last_batch(&self) -> Result<Option<LastBatch>, StorageError> {
        self.read_last_batch().or_else(|error| match error {
            ReadError::Io { path, source } => Err(StorageError::io("read", &path)(source)),
            corrupt => {
                self.note_corrupt(self.log_end_offset().plus(-1), &corrupt);
                Ok(None)
            }
        })
    }

    /// Returns `None` if the log ends in a gap.
    fn read_last_batch(&self) -> Result<Option<LastBatch>, ReadError> {
        let (end, segments) = (self.log_end_offset(), self.segments.load());
        let Some(segment) = segments.iter().rfind(|it| it.base_offset() < end) else {
            return Ok(None);
        };
        let Some(found) = segment.headers_from(end.plus(-1), ReadMode::Blocking).next() else {
            return Ok(None);
        };
        let (position, header) = found.map(|it| (it.position, it.header))?;
        if header.next_offset() != end {
            return Err(segment.corrupt(position, format!("the last batch does not end at {end}")));
        }
        let batch = segment.batch_at(position, &header)?;
        Ok(Some(LastBatch { segment: Arc::clone(segment), position, batch }))
    }
}

fn failed(error: impl Display) -> StorageError {
    StorageError::Poisoned(error.to_string())
}
