//! Iterates over the batch headers of a segment without reading large batches between them, and
//! over whole batches when they must be checked.

use bytes::Bytes;

use crate::error::ReadError;
use crate::known::index::{IndexEntry, SegmentIndex};
use crate::segment::{ReadMode, Segment};
use ottla_record::{BatchHeader, BatchSpan, HEADER_BYTES};
use ottla_types::Offset;

/// Bytes that are read at once when headers are close to each other.
const WINDOW_BYTES: u64 = 32 << 10;

/// A position in a segment and the header of the batch that begins there.
#[derive(Debug, Clone)]
pub struct Located {
    pub position: u64,
    pub header: BatchHeader,
}

impl Located {
    /// The position after the batch.
    pub fn end(&self) -> u64 {
        self.position + self.header.size_bytes() as u64
    }
}

/// Returns what is wrong with the offsets of a batch of `segment`, if anything: the checksum does
/// not cover its base offset. `floor` is where the previous batch ends.
#[inline]
pub(crate) fn misplaced(segment: &Segment, span: &BatchSpan, floor: Offset) -> Option<String> {
    let (base, last, end) = (span.base_offset, span.last_offset(), segment.next_offset());
    if base < floor {
        return Some(format!("a batch at offset {base} lies where {floor} or more is due"));
    }
    (span.last_offset_delta < 0 || last >= end)
        .then(|| format!("a batch of the offsets {base} to {last} in a segment that ends at {end}"))
}

impl Segment {
    /// As [`Segment::headers_from`], but begins directly where a read ended, if one ended at
    /// `offset` and the log's count of cuts was `cuts` then as now.
    pub(crate) fn headers_on_from(&self, offset: Offset, cuts: u64, mode: ReadMode) -> Headers<'_> {
        match self.read_end_at(offset, cuts) {
            Some(position) => {
                Headers { mode, ..Headers::one_by_one(self, position, self.size_bytes()) }
                    .not_before(offset)
            }
            None => self.headers_from(offset, mode),
        }
    }

    /// Iterates over the published batches behind `batch`. Behind a large one, which others are likely to
    /// resemble, only headers are read.
    pub(crate) fn headers_after(&self, batch: &Located, mode: ReadMode) -> Headers<'_> {
        let size_bytes = batch.header.size_bytes() as u64;
        let (position, end) = (batch.position + size_bytes, self.size_bytes());
        let headers = match size_bytes > WINDOW_BYTES / 16 {
            true => Headers::one_by_one(self, position, end),
            false => Headers::new(self, position, end),
        };
        Headers { mode, ..headers }.not_before(batch.header.next_offset())
    }

    /// Fails if the next header is corrupt, or shows that `batch` claims offsets which are too high.
    pub(crate) fn check_next_header(&self, batch: &Located) -> Result<(), ReadError> {
        let mut next = Headers::one_by_one(self, batch.end(), self.size_bytes())
            .not_before(batch.header.next_offset());
        next.next().transpose().map(drop)
    }

    /// Iterates over the published batches, from the one that holds `offset`, or the first after
    /// it.
    pub fn headers_from(&self, offset: Offset, mode: ReadMode) -> Headers<'_> {
        let (entry, is_loose) =
            self.with_index(|index| (index.entry_before(offset), index.is_loose()));
        let mut headers = match is_loose && entry.is_some() {
            true => self.headers_at(entry, mode).with_loose_mark_checked(),
            false => self.headers_at_checked(entry, mode),
        };
        headers.skip_to(offset);
        headers
    }

    /// Returns `position`, which the index has named, or an earlier one if that entry is stale.
    pub(crate) fn checked_position(&self, position: u64) -> u64 {
        match self.with_index(|index| (index.entry_below(position + 1), index.is_loose())) {
            (_, true) => position,
            (entry, false) => self.headers_at_checked(entry, ReadMode::Blocking).position,
        }
    }

    fn headers_at(&self, entry: Option<IndexEntry>, mode: ReadMode) -> Headers<'_> {
        let (position, floor) =
            entry.map_or((0, self.base_offset), |entry| (entry.position, entry.offset));
        Headers { mode, ..Headers::new(self, position, self.size_bytes()) }.not_before(floor)
    }

    /// Begins at an earlier entry if the batch of `entry` is not where that says. Up to release 0.3.0, a truncation could
    /// leave the mark of a removed batch in the catalog.
    fn headers_at_checked(&self, mut entry: Option<IndexEntry>, mode: ReadMode) -> Headers<'_> {
        while let Some(IndexEntry { offset, position, .. }) = entry {
            let mut headers = self.headers_at(entry, mode).not_before(self.base_offset);
            match (position < headers.end).then(|| headers.parse()) {
                // A lower offset stays an error: no checksum tells it from a corrupt one.
                Some(Ok(it)) if it.header.base_offset <= offset => {
                    return headers.not_before(offset);
                }
                None | Some(Ok(_) | Err(ReadError::Corrupt { .. })) => {}
                Some(Err(error)) => return Headers { failed: Some(error), ..headers },
            }
            entry = self.with_index(|index| index.entry_below(position));
        }
        self.headers_at(None, mode)
    }

    /// Adds the batches in `from..to` to the index. They must end by the offset `end`.
    pub(super) fn note_batches(
        &self,
        index: &mut SegmentIndex,
        from: u64,
        to: u64,
        end: Offset,
    ) -> Result<(), ReadError> {
        for located in Headers::new(self, from, to) {
            let located = located?;
            let header = &located.header;
            if header.next_offset() > end {
                let reason = format!("a batch reaches beyond offset {end}");
                return Err(self.corrupt(located.position, reason));
            }
            index.note(header.base_offset, located.position, header.max_timestamp);
        }
        Ok(())
    }
}

/// Iterates over the headers from a position to an end, which must be the end of a batch.
#[derive(Debug)]
pub struct Headers<'a> {
    segment: &'a Segment,
    position: u64,
    end: u64,
    window: Bytes,
    window_start: u64,
    /// The offset after the previous batch.
    floor: Offset,
    window_bytes: u64,
    mode: ReadMode,
    /// An error that was met while batches were skipped.
    failed: Option<ReadError>,
}

impl<'a> Headers<'a> {
    /// The batches of `segment` in `position..end`.
    pub fn new(segment: &'a Segment, position: u64, end: u64) -> Self {
        Self {
            segment,
            position,
            end,
            window: Bytes::new(),
            window_start: position,
            floor: segment.base_offset(),
            window_bytes: WINDOW_BYTES,
            mode: ReadMode::Blocking,
            failed: None,
        }
    }

    /// Requires the first batch to begin at `floor` or later.
    #[must_use]
    pub fn not_before(mut self, floor: Offset) -> Self {
        self.floor = floor;
        self
    }

    /// As [`Headers::new`], for a caller that wants only the first header or two.
    pub fn one_by_one(segment: &'a Segment, position: u64, end: u64) -> Self {
        Self { window_bytes: HEADER_BYTES as u64, ..Self::new(segment, position, end) }
    }

    /// Checks a position and a floor that are a loose mark, and goes to the segment's start if they are
    /// wrong. Kafka's index has no checksum, and a search that began too late would miss records.
    fn with_loose_mark_checked(mut self) -> Self {
        let at_most = std::mem::replace(&mut self.floor, self.segment.base_offset());
        if self.position >= self.end {
            return self;
        }
        match self.parse() {
            Ok(located) if located.header.base_offset <= at_most => {}
            Err(ReadError::WouldBlock) => self.failed = Some(ReadError::WouldBlock),
            Ok(_) | Err(_) => self.position = 0,
        }
        self
    }

    /// Skips the batches that end before `offset`.
    pub fn skip_to(&mut self, offset: Offset) {
        if self.failed.is_some() {
            return;
        }
        let mut passed = None;
        while self.position < self.end {
            match self.parse() {
                Ok(located) if located.header.last_offset() < offset => {
                    self.pass(&located);
                    passed = Some(located);
                }
                Ok(located) => {
                    let skips = located.header.base_offset > offset;
                    self.failed = passed.filter(|_| skips).and_then(|last| self.is_short(&last));
                    return;
                }
                Err(error) => {
                    self.failed = Some(error);
                    return;
                }
            }
        }
        self.failed = passed.and_then(|last| self.is_short(&last));
    }

    /// Verifies the batch before a gap, since its end may be stated wrongly.
    fn is_short(&self, passed: &Located) -> Option<ReadError> {
        if self.segment.is_verified(passed.position, passed.end()) {
            return None;
        }
        match self.mode {
            ReadMode::Cached => Some(ReadError::WouldBlock),
            ReadMode::Blocking => self.segment.batch_at(passed.position, &passed.header).err(),
        }
    }

    fn pass(&mut self, located: &Located) {
        self.position = located.end();
        self.floor = located.header.next_offset();
    }

    fn parse(&mut self) -> Result<Located, ReadError> {
        let header_bytes = HEADER_BYTES as u64;
        let window_end = self.window_start + self.window.len() as u64;
        if self.position < self.window_start || self.position + header_bytes > window_end {
            let length = self.window_bytes.min(self.end - self.position);
            self.window = self.segment.bytes_in(self.mode, self.position, length)?;
            self.window_start = self.position;
        }
        let at = usize::try_from(self.position - self.window_start).unwrap_or(usize::MAX);
        let header = self.window.get(at..).unwrap_or_default();
        let header = BatchHeader::parse(header)
            .map_err(|error| self.segment.corrupt(self.position, error.to_string()))?;
        let located = Located { position: self.position, header };
        if located.end() > self.end {
            let reason =
                format!("the batch ends at {}, the segment at {}", located.end(), self.end);
            return Err(self.segment.corrupt(self.position, reason));
        }
        if let Some(reason) = misplaced(self.segment, &located.header.span(), self.floor) {
            return Err(self.segment.corrupt(self.position, reason));
        }
        Ok(located)
    }
}

impl Iterator for Headers<'_> {
    type Item = Result<Located, ReadError>;

    fn next(&mut self) -> Option<Self::Item> {
        if let Some(error) = self.failed.take() {
            self.position = self.end;
            return Some(Err(error));
        }
        if self.position >= self.end {
            return None;
        }
        let result = self.parse();
        match &result {
            Ok(located) => self.pass(located),
            Err(_) => self.position = self.end,
        }
        Some(result)
    }
}
