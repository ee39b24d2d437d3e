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

    /// The same for a copy of this log, which keeps its records up to that offset. If a gap leads from the log start to the
    /// next epoch, that epoch may have begun in it. So the copy must keep nothing there.
    ///
    /// # Errors
    /// Only [`ReadError::WouldBlock`].
    pub fn shared_end_for_epoch(
        &self,
        mode: ReadMode,
        requested: LeaderEpoch,
    ) -> Result<EpochEnd, ReadError> {
        let (end, start) = (self.end_offset_for_epoch(requested), self.log_start_offset());
        let next = self.epoch_at(end.end_offset).filter(|next| *next > requested);
        let is_certain = |next| self.fingerprint_of(next).is_some_and(|it| it.is_first);
        if next.is_none_or(is_certain)
            || end.end_offset <= start
            || start < self.local_log_start_offset()
        {
            return Ok(end);
        }
        let segments = self.segments.load_full();
        let mut later = segments.iter().filter(|it| it.next_offset() > start);
        match later.find_map(|it| it.headers_from(start, mode).next()) {
            Some(Ok(first)) if first.header.base_offset >= end.end_offset => {
                Ok(EpochEnd { end_offset: start, ..end })
            }
            Some(Err(ReadError::WouldBlock)) => Err(ReadError::WouldBlock),
            // A corrupt batch is no gap.
            Some(Ok(_) | Err(_)) | None => Ok(end),
        }
    }
}
