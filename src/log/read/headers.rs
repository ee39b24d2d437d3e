//! Reads the headers of batches without their records.

use std::ops::Range;

use crate::error::ReadError;
use crate::partition_log::Log;
use crate::read::FirstBatch;
use crate::segment::ReadMode;
use ottla_record::BatchHeader;
use ottla_types::Offset;

impl Log {
    /// Returns the headers from the batch that holds `offsets.start` on, of batches that end within
    /// `offsets` and lie in one segment. Ends once they reach `max_records` offsets further, and before they
    /// exceed `max_bytes`; the first is returned in any case. No checksum is verified: that is left to the
    /// read of the same batches.
    pub fn batch_headers(
        &self,
        mode: ReadMode,
        offsets: Range<Offset>,
        max_records: i64,
        max_bytes: usize,
    ) -> Result<Vec<BatchHeader>, ReadError> {
        loop {
            let cuts = self.cuts();
            let found = self.published_headers(mode, &offsets, (max_records, max_bytes), cuts);
            // What was withdrawn meanwhile may have been overwritten.
            if self.cuts() == cuts {
                return found;
            }
        }
    }

    fn published_headers(
        &self,
        mode: ReadMode,
        offsets: &Range<Offset>,
        (max_records, max_bytes): (i64, usize),
        cuts: u64,
    ) -> Result<Vec<BatchHeader>, ReadError> {
        let log_end = self.log_end_offset();
        self.check_range(offsets.start, log_end)?;
        let limit = self.undamaged_limit(offsets.start, offsets.end.min(log_end))?;
        let read = |first: FirstBatch| {
            first.headers(mode, offsets.start, max_records, max_bytes).map(Some)
        };
        Ok(self.at_first_batch(mode, offsets.start..limit, cuts, read)?.unwrap_or_default())
    }
}

impl FirstBatch {
    fn headers(
        self,
        mode: ReadMode,
        from: Offset,
        max_records: i64,
        max_bytes: usize,
    ) -> Result<Vec<BatchHeader>, ReadError> {
        let FirstBatch { segment, first, limit } = self;
        let from = from.max(first.header.base_offset);
        let mut following = segment.headers_after(&first, mode);
        let (mut headers, mut size_bytes, mut next) = (Vec::new(), 0, first.header.clone());
        loop {
            size_bytes += next.size_bytes();
            if next.last_offset() >= limit || (size_bytes > max_bytes && !headers.is_empty()) {
                break;
            }
            let end = next.next_offset();
            headers.push(next);
            if end >= limit || end.since(from) >= max_records {
                break;
            }
            next = match following.next() {
                Some(Ok(located)) => located.header,
                Some(Err(ReadError::WouldBlock)) => return Err(ReadError::WouldBlock),
                // The next call begins with the damage, and reports it.
                Some(Err(_)) | None => break,
            };
        }
        Ok(headers)
    }
}
