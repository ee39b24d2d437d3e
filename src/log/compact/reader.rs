//! Reads the batches of a sealed segment one after another, through one buffer, and verifies each.

use std::ops::Range;
use std::sync::Arc;

use crate::error::ReadError;
use crate::segment::Segment;
use crate::segment::scan::misplaced;
use ottla_record::{BatchHeader, HEADER_BYTES, verify_crc};
use ottla_types::Offset;

/// Reads the batches of a segment from a position on.
#[derive(Debug)]
pub struct BatchReader {
    segment: Arc<Segment>,
    position: u64,
    end: u64,
    /// The offset after the batch before.
    floor: Offset,
    buffer: Vec<u8>,
    /// Position in the file at which the buffer begins.
    from: u64,
    window_bytes: usize,
}

impl BatchReader {
    /// Reads `segment` from `position` on, where a batch must begin, `window_bytes` at a time.
    /// `buffer` is used for that.
    pub fn new(
        segment: Arc<Segment>,
        position: u64,
        window_bytes: usize,
        mut buffer: Vec<u8>,
    ) -> Self {
        buffer.clear();
        let (end, floor) = (segment.size_bytes(), segment.base_offset());
        Self { segment, position, end, floor, buffer, from: position, window_bytes }
    }

    pub fn segment(&self) -> &Arc<Segment> {
        &self.segment
    }

    /// The position of the next batch.
    pub(crate) fn position(&self) -> u64 {
        self.position
    }

    /// Returns the buffer, so that it can be used again.
    pub fn into_buffer(self) -> Vec<u8> {
        self.buffer
    }

    /// Returns the next batch's header, and the range of the whole batch for [`Self::bytes`].
    pub fn next_batch(&mut self) -> Result<Option<(BatchHeader, Range<usize>)>, ReadError> {
        if self.position >= self.end {
            return Ok(None);
        }
        let at = self.position;
        let corrupt = |segment: &Segment, reason: String| segment.corrupt(at, reason);
        self.fill(HEADER_BYTES)?;
        let header = BatchHeader::parse(&self.buffer[self.start()..])
            .map_err(|error| corrupt(&self.segment, error.to_string()))?;
        let size_bytes = header.size_bytes();
        if at + size_bytes as u64 > self.end {
            let reason = format!("a batch of {size_bytes} bytes goes beyond {}", self.end);
            return Err(corrupt(&self.segment, reason));
        }
        self.fill(size_bytes)?;
        let range = self.start()..self.start() + size_bytes;
        verify_crc(&header, &self.buffer[range.clone()])
            .map_err(|error| corrupt(&self.segment, error.to_string()))?;
        if let Some(reason) = misplaced(&self.segment, &header.span(), self.floor) {
            return Err(corrupt(&self.segment, reason));
        }
        self.floor = header.next_offset();
        self.position += size_bytes as u64;
        Ok(Some((header, range)))
    }

    /// Returns a range of the buffer, valid until the next batch is read.
    pub fn bytes(&self, range: Range<usize>) -> &[u8] {
        &self.buffer[range]
    }

    fn start(&self) -> usize {
        usize::try_from(self.position - self.from).unwrap_or(usize::MAX)
    }

    /// Ensures that `needed` bytes from the position on are in the buffer.
    fn fill(&mut self, needed: usize) -> Result<(), ReadError> {
        let start = self.start();
        if self.buffer.len() >= start + needed {
            return Ok(());
        }
        self.buffer.drain(..start);
        self.from = self.position;
        let held = self.buffer.len();
        let left = usize::try_from(self.end - self.from).unwrap_or(usize::MAX);
        let wanted = needed.max(self.window_bytes).min(left).max(held);
        self.buffer.resize(wanted, 0);
        self.segment.read_at(&mut self.buffer[held..], self.from + held as u64)?;
        if wanted < needed {
            let reason = format!("{wanted} bytes are left of {needed}");
            return Err(self.segment.corrupt(self.position, reason));
        }
        Ok(())
    }
}
