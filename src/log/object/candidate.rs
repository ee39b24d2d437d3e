//! Finds the part of a log that the next object will have: the rest of one sealed segment.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use crate::error::ReadError;
use crate::partition_log::Log;
use crate::segment::{ReadMode, Segment};
use ottla_types::{LeaderEpoch, Offset, TimestampMs};

/// Batches that can be uploaded as one object.
#[derive(Debug, Clone)]
pub struct UploadCandidate {
    /// They include a gap before the first batch, so that objects follow each other without one.
    pub offsets: Range<Offset>,
    pub data_bytes: u64,
    /// The time by which retention judges the segment. No record is newer.
    pub max_timestamp: TimestampMs,
    /// The leader epochs of the records, each with its first offset here.
    pub epochs: Vec<(LeaderEpoch, Offset)>,
    /// The size of the local log behind it.
    pub newer_bytes: u64,
    pub(super) segment: Arc<Segment>,
    /// The position of the first batch in the segment.
    pub(super) position: u64,
    /// The first offset that is wanted. It may lie within the first batch.
    pub(super) from: Offset,
    /// The log's count of cuts when it was found.
    cuts: u64,
}

impl UploadCandidate {
    /// Fails if what was read from `log` for this candidate cannot be trusted any more. A log forgets aborted transactions
    /// with their records, so its start must not have passed the candidate's either.
    pub(super) fn check_unchanged(&self, log: &Log) -> Result<(), ReadError> {
        let is_unchanged = log.cuts() == self.cuts
            && log.local_log_start_offset() <= self.from
            && !log.is_closed.load(Ordering::Acquire)
            && log.segments.load().iter().any(|segment| Arc::ptr_eq(segment, &self.segment));
        if is_unchanged {
            return Ok(());
        }
        let (name, first, last) = (&log.topic_partition, self.from, self.offsets.end.plus(-1));
        Err(ReadError::Remote(format!(
            "The offsets {first} to {last} of {name} were deleted, moved or replaced during their upload."
        )))
    }
}

impl Log {
    /// Finds the sealed segment with `from`, or with the local start if that is later, from the batch that holds this offset.
    /// Returns none if there is no such segment, or if it does not end at or below `limit`. Blocks.
    pub fn upload_candidate(
        &self,
        from: Offset,
        limit: Offset,
    ) -> Result<Option<UploadCandidate>, ReadError> {
        let cuts = self.cuts();
        let from = from.max(self.local_log_start_offset());
        let segments = self.segments.load_full();
        let sealed = &segments[..segments.len().saturating_sub(1)];
        for (index, segment) in sealed.iter().enumerate() {
            let end = segment.next_offset();
            if end <= from {
                continue;
            }
            if end > limit {
                break;
            }
            // Compaction may have left nothing here, before the topic was tiered.
            let Some(first) = segment.headers_from(from, ReadMode::Blocking).next() else {
                continue;
            };
            let first = first.inspect_err(|error| self.suspect(error))?;
            let offsets = from.min(first.header.base_offset)..end;
            return Ok(Some(UploadCandidate {
                data_bytes: segment.size_bytes().saturating_sub(first.position),
                max_timestamp: segment.newest(),
                epochs: self.epochs_within(offsets.start, from..end),
                newer_bytes: segments[index + 1..].iter().map(|it| it.size_bytes()).sum(),
                offsets,
                segment: Arc::clone(segment),
                position: first.position,
                from,
                cuts,
            }));
        }
        Ok(None)
    }

    /// The epochs that wrote `offsets`. That of the first offset begins at `start`.
    fn epochs_within(&self, start: Offset, offsets: Range<Offset>) -> Vec<(LeaderEpoch, Offset)> {
        let epochs = self.epochs.read();
        let first = epochs.epoch_at(offsets.start).map(|epoch| (epoch, start));
        let later = epochs.entries().iter().map(|entry| (entry.epoch, entry.start_offset));
        let later = later.filter(|(_, at)| *at > offsets.start && *at < offsets.end);
        first.into_iter().chain(later).collect()
    }
}
