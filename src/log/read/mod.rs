//! Reads whole batches of one segment, without the writer's lock.
//!
//! Readers get only what was written.
//! Each batch must lie where its header says, between its neighbours and within the offsets
//! of its leader epoch: no checksum covers that. Every read verifies the checksums, except those of
//! the unsynced tail ([`Segment::is_verified`]): librdkafka verifies none by default.
//!
//! - `stretch`: finds batches that are read later, while they are sent; `leases`: limits how long these keep deleted segments
//! - `aborted`: finds the aborted transactions among them
//! - `lookup`: finds records by time; `headers`: reads only the headers of batches; `epochs`: looks up leader epochs

pub(crate) mod aborted;
mod epochs;
mod headers;
pub(crate) mod leases;
pub(crate) mod lookup;
pub(crate) mod stretch;

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;

use crate::error::ReadError;
use crate::known::incidents::IncidentKind;
use crate::partition_log::Log;
use crate::segment::scan::{Located, misplaced};
use crate::segment::{ReadMode, Segment};
use crate::tiered::reads::RemoteChunk;
use ottla_record::{BatchHeader, BatchSpan, HEADER_BYTES, RecordError, verify_crc};
use ottla_types::{LeaderEpoch, Offset};

/// Given instead of a count of cuts while no cut can happen: noted positions are not used then.
const UNDER_THE_LOCK: u64 = u64::MAX;

/// Batches as they lie in the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Slice {
    /// Whole batches. The first is the one that holds the requested offset, or the first after it.
    pub records: Bytes,
    /// The offset at which to continue reading.
    pub next_offset: Offset,
}

impl Slice {
    /// True if there are batches, but none of them has a record.
    pub fn has_no_record(&self) -> bool {
        let mut rest = &self.records[..];
        let mut any = false;
        while let Ok(header) = BatchHeader::parse(rest)
            && let Some(behind) = rest.get(header.size_bytes()..)
        {
            if header.record_count > 0 {
                return false;
            }
            (any, rest) = (true, behind);
        }
        any
    }
}

/// The batch with which a read begins.
struct FirstBatch {
    segment: Arc<Segment>,
    first: Located,
    /// The read must end below this offset.
    limit: Offset,
}

impl Log {
    /// Reads batches from the one that holds `from` on, all of whose records lie below `limit`, as
    /// many as fit into `max_bytes`. With `at_least_one` the first batch is returned even if it is
    /// larger, so that a reader always makes progress. A read ends at the end of a segment, or of a
    /// chunk of remote records, at the latest.
    pub fn read(
        &self,
        from: Offset,
        limit: Offset,
        max_bytes: usize,
        at_least_one: bool,
    ) -> Result<Slice, ReadError> {
        self.read_in(ReadMode::Blocking, from, limit, max_bytes, at_least_one)
    }

    /// Does the same as [`Log::read`], as far as `mode` allows.
    pub fn read_in(
        &self,
        mode: ReadMode,
        from: Offset,
        limit: Offset,
        max_bytes: usize,
        at_least_one: bool,
    ) -> Result<Slice, ReadError> {
        loop {
            let cuts = self.cuts.load(Ordering::Acquire);
            let result = self.read_published(mode, from, limit, max_bytes, at_least_one, cuts);
            // Bytes that were cut off during the read may have been overwritten already.
            match result {
                Err(ReadError::Corrupt { .. }) => break,
                result if self.cuts.load(Ordering::Acquire) == cuts => return result,
                _ => {}
            }
        }
        if mode == ReadMode::Cached {
            return Err(ReadError::WouldBlock);
        }
        // A cut in progress looks like damage too. While this is locked, there is none.
        let trimming = self.trimming.lock();
        // A remote read asks for the partition's role, whose lock comes before this one.
        let trimming = (from >= self.local_log_start_offset()).then_some(trimming);
        let result =
            self.read_published(mode, from, limit, max_bytes, at_least_one, UNDER_THE_LOCK);
        drop(trimming);
        result.inspect_err(|error| self.note_corrupt(from, error))
    }

    /// Logs and records damage that a reader met, once, and reports it for mending.
    pub(crate) fn note_corrupt(&self, offset: Offset, error: &ReadError) {
        self.suspect(error);
        if matches!(error, ReadError::Corrupt { .. }) {
            let reason = error.to_string();
            if self.note_incident(IncidentKind::Corrupt, offset, offset, 0, &reason) {
                tracing::error!(log = %self.topic_partition, %offset, reason, "corrupt data was found");
            }
        }
    }

    fn read_published(
        &self,
        mode: ReadMode,
        from: Offset,
        limit: Offset,
        max_bytes: usize,
        at_least_one: bool,
        cuts: u64,
    ) -> Result<Slice, ReadError> {
        let log_end = self.log_end_offset();
        self.check_range(from, log_end)?;
        let limit = self.undamaged_limit(from, limit.min(log_end))?;
        let nothing = Slice { records: Bytes::new(), next_offset: from };
        if from >= limit || (max_bytes == 0 && !at_least_one) {
            return Ok(nothing);
        }
        if let Some(slice) = self.read_on(mode, from, limit, max_bytes, cuts)? {
            return Ok(slice);
        }
        let read = |first| self.read_at(mode, from, first, max_bytes, at_least_one, cuts);
        let slice = self.at_first_batch(mode, from..limit, cuts, read)?.unwrap_or(nothing);
        self.note_read(from..slice.next_offset);
        Ok(slice)
    }

    /// Reads from the batch `first` on, for a reader that wants the offset `from`.
    fn read_at(
        &self,
        mode: ReadMode,
        from: Offset,
        FirstBatch { segment, first, limit }: FirstBatch,
        max_bytes: usize,
        at_least_one: bool,
        cuts: u64,
    ) -> Result<Option<Slice>, ReadError> {
        let first_bytes = first.header.size_bytes();
        if first_bytes > max_bytes && !at_least_one {
            if first.header.base_offset == from && cuts != UNDER_THE_LOCK {
                // The reader comes back for it.
                segment.note_read_end(from, from, first.position, cuts);
            }
            return Ok(None);
        }
        let available = segment.size_bytes().saturating_sub(first.position);
        let wanted = (max_bytes.max(first_bytes) as u64).min(available);
        // Also read the next header, which shows whether the last batch ends where it should.
        let with_next = wanted.saturating_add(HEADER_BYTES as u64).min(available);
        let records = segment.bytes_in(mode, first.position, with_next)?;
        let wanted = usize::try_from(wanted).unwrap_or(usize::MAX);
        let floor = first.header.base_offset;
        let (length, next_offset) =
            self.check(&segment, first.position, floor, &records, wanted, limit)?;
        if cuts != UNDER_THE_LOCK {
            segment.note_read_end(from, next_offset, first.position + length as u64, cuts);
        }
        Ok(Some(Slice { records: shortened(records, length), next_offset }))
    }

    /// As [`Self::read_published`], where another read ended at `from`: the first batch's header is
    /// read together with the data, not before it. Returns `None` if no read ended there, or if
    /// anything is unusual: the caller then looks at the header first.
    fn read_on(
        &self,
        mode: ReadMode,
        from: Offset,
        limit: Offset,
        max_bytes: usize,
        cuts: u64,
    ) -> Result<Option<Slice>, ReadError> {
        let segments = self.segments.load();
        let after = segments.partition_point(|segment| segment.base_offset() <= from);
        let Some(segment) = after.checked_sub(1).and_then(|index| segments.get(index)) else {
            return Ok(None);
        };
        let Some(position) = segment.read_end_at(from, cuts) else { return Ok(None) };
        let available = segment.size_bytes().saturating_sub(position);
        let wanted = (max_bytes as u64).min(available);
        let with_next = wanted.saturating_add(HEADER_BYTES as u64).min(available);
        let records = segment.bytes_in(mode, position, with_next)?;
        let wanted = usize::try_from(wanted).unwrap_or(usize::MAX);
        let is_usual = |first: &BatchSpan| {
            let fits = first.size_bytes <= wanted && first.last_offset() < limit;
            fits && misplaced(segment, first, from).is_none()
        };
        if !BatchSpan::parse(&records).is_ok_and(|first| is_usual(&first)) {
            return Ok(None);
        }
        let (length, next_offset) = self.check(segment, position, from, &records, wanted, limit)?;
        segment.note_read_end(from, next_offset, position + length as u64, cuts);
        Ok(Some(Slice { records: shortened(records, length), next_offset }))
    }

    /// Returns how many bytes of `records` are whole, sound batches that end below `limit`, and the
    /// offset of the next batch. `records` lie at `first_position` and hold nothing from before
    /// `floor`. Stops before the first damaged batch; returns an error if that is the very first.
    fn check(
        &self,
        segment: &Segment,
        first_position: u64,
        floor: Offset,
        records: &[u8],
        wanted: usize,
        limit: Offset,
    ) -> Result<(usize, Offset), ReadError> {
        let mut found = BatchSpan::parse(records);
        let mut walk =
            Walk { log: self, segment, floor, epoch_span: None, defers_checksums: false };
        let (mut length, mut next_offset) = (0, Offset::UNKNOWN);
        let wrong = loop {
            let span = match &found {
                Ok(span) if length + span.size_bytes > wanted => break None,
                Ok(span) => span,
                Err(error) => break Some(error.to_string()),
            };
            let (bytes, behind) = records[length..].split_at(span.size_bytes);
            let position = first_position + length as u64;
            let next = (!behind.is_empty()).then(|| BatchSpan::parse(behind));
            if let Some(wrong) = walk.is_damaged(position, span, bytes, next.as_ref()) {
                break Some(wrong);
            }
            if span.last_offset() >= limit {
                break None;
            }
            length += span.size_bytes;
            next_offset = span.next_offset();
            walk.floor = next_offset;
            match next {
                Some(next) => found = next,
                None => break None,
            }
        };
        match wrong {
            Some(wrong) if length == 0 => Err(segment.corrupt(first_position, wrong)),
            Some(_) | None => Ok((length, next_offset)),
        }
    }

    pub fn check_range(&self, from: Offset, log_end: Offset) -> Result<(), ReadError> {
        let log_start = self.log_start_offset();
        if from < log_start || from > log_end {
            return Err(ReadError::OutOfRange { offset: from, log_start, log_end });
        }
        Ok(())
    }

    /// Calls `read` with the batch that holds `offsets.start`, or the first after it, in whichever tier that lies. Returns
    /// `None` if no such batch ends within `offsets`.
    fn at_first_batch<T>(
        &self,
        mode: ReadMode,
        Range { start: mut from, end: limit }: Range<Offset>,
        cuts: u64,
        read: impl FnOnce(FirstBatch) -> Result<Option<T>, ReadError>,
    ) -> Result<Option<T>, ReadError> {
        let read = |segment, first: Located, limit| match first.header.last_offset() < limit {
            true => read(FirstBatch { segment, first, limit }),
            // If known damage has set the limit, the reader must not take this for a gap that reaches its own.
            false => self.undamaged_limit(limit, limit).map(|_| None),
        };
        while from < limit {
            if from >= self.local_log_start_offset() {
                let found = self.locate(mode, from, cuts);
                // If local retention has taken the segment meanwhile, a later batch was found: the reader would skip records.
                if from >= self.local_log_start_offset() {
                    return found?.map_or(Ok(None), |(segment, first)| read(segment, first, limit));
                }
            }
            self.check_range(from, self.log_end_offset())?;
            if from >= self.local_log_start_offset() {
                continue;
            }
            let RemoteChunk { segment, next_offset, .. } = self.remote_chunk(from)?;
            let blame = |error| match error {
                ReadError::WouldBlock => error,
                error => self.blame_chunk(from, error),
            };
            let found = segment.headers_on_from(from, cuts, mode).next().transpose();
            match found.map_err(blame)?.filter(|it| it.header.base_offset < next_offset) {
                Some(first) => return read(segment, first, limit.min(next_offset)).map_err(blame),
                // The chunk ends with a gap.
                None => from = next_offset,
            }
        }
        Ok(None)
    }

    /// Finds the local batch that holds `offset`, or the first after it, in a log that was cut
    /// `cuts` times.
    fn locate(
        &self,
        mode: ReadMode,
        offset: Offset,
        cuts: u64,
    ) -> Result<Option<(Arc<Segment>, Located)>, ReadError> {
        let segments = self.segments.load();
        let after = segments.partition_point(|segment| segment.base_offset() <= offset);
        for segment in &segments[after.saturating_sub(1)..] {
            if let Some(located) = segment.headers_on_from(offset, cuts, mode).next() {
                return Ok(Some((Arc::clone(segment), located?)));
            }
        }
        Ok(None)
    }
}

/// Returns the first `length` bytes. Answers that wait for slow clients are bounded by their length,
/// so they must not hold much more memory than that: a short beginning is copied.
fn shortened(mut records: Bytes, length: usize) -> Bytes {
    if length < records.len() / 2 {
        return Bytes::copy_from_slice(&records[..length]);
    }
    records.truncate(length);
    records
}

/// The state of a walk over successive batches.
struct Walk<'a> {
    log: &'a Log,
    segment: &'a Segment,
    /// The offset after the previous batch.
    floor: Offset,
    /// The leader epoch of the previous batch, and the offset at which the next epoch begins.
    epoch_span: Option<(LeaderEpoch, Offset)>,
    /// True if the checksums are verified later, while the batches are sent.
    defers_checksums: bool,
}

impl Walk<'_> {
    /// Returns what is wrong with a batch, if anything. `next` follows it, unless it is the last.
    #[inline]
    fn is_damaged(
        &mut self,
        position: u64,
        span: &BatchSpan,
        bytes: &[u8],
        next: Option<&Result<BatchSpan, RecordError>>,
    ) -> Option<String> {
        if let Some(reason) = misplaced(self.segment, span, self.floor) {
            return Some(reason);
        }
        let base = span.base_offset;
        if let Some(Ok(next)) = next
            && next.base_offset < span.next_offset()
        {
            let next = next.base_offset;
            return Some(format!("the batch at offset {base} reaches into the one at {next}"));
        }
        let epoch = span.partition_leader_epoch;
        if let Some(expected) = self.epoch_at(base).filter(|expected| *expected != epoch) {
            return Some(format!("it bears leader epoch {epoch}, written in {expected}"));
        }
        if !self.needs_checksum(position, span, next) {
            return None;
        }
        let header = BatchHeader::parse(bytes);
        let verified = header.and_then(|header| verify_crc(&header, bytes));
        verified.err().map(|error| error.to_string())
    }

    /// True if the batch's checksum has to be verified: only then does [`Walk::is_damaged`] look at its bytes.
    #[inline]
    fn needs_checksum(
        &self,
        position: u64,
        span: &BatchSpan,
        next: Option<&Result<BatchSpan, RecordError>>,
    ) -> bool {
        // Either this batch states a wrong length, or the next one is damaged.
        let in_doubt = matches!(next, Some(Err(_)));
        let end = position + span.size_bytes as u64;
        in_doubt || !(self.defers_checksums || self.segment.is_verified(position, end))
    }

    #[inline]
    fn epoch_at(&mut self, base: Offset) -> Option<LeaderEpoch> {
        let at = base.max(self.log.log_start_offset());
        if self.epoch_span.is_none_or(|(_, end)| at >= end) {
            self.epoch_span = self.log.epochs.read().epoch_span_at(at);
        }
        self.epoch_span.map(|(epoch, _)| epoch)
    }
}
