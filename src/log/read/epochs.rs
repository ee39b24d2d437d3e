//! Looks up leader epochs in a log's history.

use crate::error::ReadError;
use crate::known::epochs::{EpochEnd, EpochFingerprint, EpochStart};
use crate::partition_log::Log;
use crate::segment::{ReadMode, Segment};
use ottla_record::BatchHeader;
use ottla_types::{LeaderEpoch, Offset};

impl Log {
    /// The latest leader epoch that the log has seen.
    pub fn latest_epoch(&self) -> Option<LeaderEpoch> {
        self.epochs.read().latest().map(|latest| latest.epoch)
    }

    /// All leader epochs with their start offsets, oldest first.
    pub fn epochs(&self) -> Vec<EpochStart> {
        self.epochs.read().entries().to_vec()
    }

    /// The leader epoch that wrote `offset`, or would write it if it is the log's end.
    pub fn epoch_at(&self, offset: Offset) -> Option<LeaderEpoch> {
        self.epochs.read().epoch_at(offset)
    }

    /// Fails if the batch at `position` bears another epoch than the one that wrote it.
    pub(crate) fn check_epoch(
        &self,
        segment: &Segment,
        position: u64,
        header: &BatchHeader,
    ) -> Result<(), ReadError> {
        let reason = self.epochs.read().contradiction(header, self.log_start_offset());
        reason.map_or(Ok(()), |reason| Err(segment.corrupt(position, reason)))
    }

    /// The fingerprint of a leader epoch, if this replica has it.
    pub fn fingerprint_of(&self, epoch: LeaderEpoch) -> Option<EpochFingerprint> {
        self.epochs.read().fingerprints().get(&epoch).copied()
    }

    /// Rule `ends`: the offset at which the epoch `requested` ended in this log.
    pub fn end_offset_for_epoch(&self, requested: LeaderEpoch) -> EpochEnd {
        self.epochs.read().end_offset_for(requested, self.log_end_offset())
    }

    /// The same for a copy of this log that ends at `copy_end`, and keeps its records up to the result. If this log began
    /// with a gap, the next epoch may have begun in it. So the copy must keep nothing there.
    ///
    /// # Errors
    /// Only [`ReadError::WouldBlock`].
    pub fn shared_end_for_epoch(
        &self,
        mode: ReadMode,
        requested: LeaderEpoch,
        copy_end: Offset,
    ) -> Result<EpochEnd, ReadError> {
        let end = self.end_offset_for_epoch(requested);
        let next = self.epoch_at(end.end_offset).filter(|next| *next > requested);
        if next.is_none_or(|next| self.fingerprint_of(next).is_some_and(|it| it.is_first)) {
            return Ok(end);
        }
        // The segments come first: those that retention removes meanwhile would look like a gap.
        let segments = self.segments.load_full();
        let (start, last) = (self.log_start_offset(), end.end_offset.min(copy_end).plus(-1));
        if last < start || start < self.local_log_start_offset() {
            return Ok(end);
        }
        // A repair may have filled the gap with batches that the history does not cover.
        let from = if self.epoch_at(last).is_none() { last } else { start };
        let mut later = segments.iter().filter(|it| it.next_offset() > from);
        match later.find_map(|it| it.headers_from(from, mode).next()) {
            Some(Ok(first)) if first.header.partition_leader_epoch > requested => {
                Ok(EpochEnd { end_offset: start, ..end })
            }
            Some(Err(ReadError::WouldBlock)) => Err(ReadError::WouldBlock),
            // A corrupt batch is no gap.
            Some(Ok(_) | Err(_)) | None => Ok(end),
        }
    }
}
