//! The part of a segment that batches take.

use crate::segment::Segment;
use ottla_record::BatchHeader;
use ottla_types::{Offset, TimestampMs};

/// The part of a segment that successive batches take.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Extent {
    pub(crate) size_bytes: u64,
    pub(crate) last_offset: Offset,
    pub(crate) max_timestamp: TimestampMs,
}

impl Extent {
    pub(crate) fn of<'a>(headers: impl Iterator<Item = &'a BatchHeader>) -> Self {
        let nothing =
            Self { size_bytes: 0, last_offset: Offset::UNKNOWN, max_timestamp: TimestampMs::NONE };
        headers.fold(nothing, |extent, header| Self {
            size_bytes: extent.size_bytes + header.size_bytes() as u64,
            last_offset: header.last_offset(),
            max_timestamp: extent.max_timestamp.max(header.max_timestamp),
        })
    }

    pub(crate) fn next_offset(&self) -> Offset {
        self.last_offset.plus(1)
    }
}

/// The fill level of the active segment, including what is about to be written to it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Filled {
    pub(super) base_offset: Offset,
    pub(super) size_bytes: u64,
    pub(super) first_timestamp: Option<TimestampMs>,
    /// None until it has a batch.
    pub(super) first_write: Option<TimestampMs>,
}

impl Filled {
    pub(crate) fn of(active: &Segment) -> Self {
        Self {
            base_offset: active.base_offset(),
            size_bytes: active.size_bytes(),
            first_timestamp: active.first_timestamp(),
            first_write: Some(active.writes().0).filter(|it| it.0 >= 0 && active.size_bytes() > 0),
        }
    }

    /// Adds batches that will be written.
    pub(crate) fn add(&mut self, extent: &Extent) {
        if self.size_bytes == 0 {
            let timestamp = extent.max_timestamp;
            self.first_timestamp = (timestamp.0 >= 0).then_some(timestamp);
        }
        self.size_bytes += extent.size_bytes;
    }
}
