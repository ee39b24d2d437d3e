//! Checks a segment's index in the catalog against the segment's file.

use std::path::Path;

use crate::error::StorageError;
use crate::inspect::{Piece, SegmentReader};
use crate::known::index::IndexEntry;
use ottla_storage::Disk;
use ottla_types::{Offset, TimestampMs};

/// A mark that is wrong.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Mismatch {
    /// The mark as it is in the index.
    pub mark: IndexEntry,
    /// The offset of the batch at that position; `None` if none begins there.
    pub offset: Option<Offset>,
    /// The largest timestamp before that position in the file.
    pub timestamp_before: TimestampMs,
}

/// Returns those of `marks` that do not match the segment file `path`.
///
/// # Errors
/// The file cannot be read.
pub fn mismatches(
    disk: &dyn Disk,
    path: &Path,
    marks: &[IndexEntry],
) -> Result<Vec<Mismatch>, StorageError> {
    let mut wrong = Vec::new();
    let mut reader = SegmentReader::open(disk, path)?;
    let mut marks = marks.iter().copied().peekable();
    let mut largest = TimestampMs::NONE;
    while let Some(piece) = reader.next_piece()? {
        let Piece::Batch(found) = piece else { continue };
        let header = &found.batch.header;
        while let Some(mark) = marks.next_if(|mark| mark.position <= found.position) {
            let offset = (mark.position == found.position).then_some(header.base_offset);
            if offset != Some(mark.offset) || mark.timestamp_before != largest {
                wrong.push(Mismatch { mark, offset, timestamp_before: largest });
            }
        }
        largest = largest.max(header.max_timestamp);
    }
    wrong.extend(marks.map(|mark| Mismatch { mark, offset: None, timestamp_before: largest }));
    Ok(wrong)
}
