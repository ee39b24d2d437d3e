//! Measures the local records from an offset on, which are still to be uploaded.

use crate::partition_log::Log;
use crate::segment::Segment;
use ottla_types::Offset;

/// The local records from some offset on.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Backlog {
    pub sealed_segments: u64,
    pub sealed_bytes: u64,
    pub active_bytes: u64,
}

impl Log {
    /// The size of the segments that begin at `offset` or later. Unlike the backlog, it has no byte from before it.
    pub fn bytes_of_segments_from(&self, offset: Offset) -> u64 {
        let segments = self.segments.load();
        let later = segments.iter().filter(|segment| segment.base_offset() >= offset);
        later.map(|segment| segment.size_bytes()).sum()
    }

    /// Reads no file. Within a segment it counts from the last mark of the index before `offset`.
    pub fn backlog_from(&self, offset: Offset) -> Backlog {
        let bytes_of = |segment: &Segment| match segment.next_offset() > offset {
            true => {
                let position = segment.with_index(|index| index.position_for_offset(offset));
                segment.size_bytes().saturating_sub(position)
            }
            false => 0,
        };
        let segments = self.segments.load();
        let Some((active, sealed)) = segments.split_last() else { return Backlog::default() };
        let sealed = &sealed[sealed.partition_point(|segment| segment.next_offset() <= offset)..];
        Backlog {
            sealed_segments: sealed.len() as u64,
            sealed_bytes: sealed.iter().map(|segment| bytes_of(segment)).sum(),
            active_bytes: bytes_of(active),
        }
    }
}
