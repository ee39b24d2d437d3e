//! Verifies a segment as it lies on the disk: every batch's frame, checksum, offsets and leader
//! epoch are compared with state kept elsewhere: the file's size and end, the marks of its index,
//! and the log's epochs. Checksums do not cover base offsets and epochs, so these are compared with
//! each other. Offsets may be missing, since the log may have been compacted once. They must not go
//! back, and a batch that claims too high an offset overlaps the one behind it.
//!
//! A sound segment whose index was made from Kafka's gets the exact one by the way.
//!
//! A verification takes steps as large as the caller wants, so that it can be slow and paused. It
//! holds no lock, and has no result for a segment that was removed or cut meanwhile.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;

use crate::integrity::finding::Finding;
use crate::known::epochs::EpochHistory;
use crate::known::index::{IndexEntry, SegmentIndex};
use crate::partition_log::Log;
use crate::segment::Segment;
use crate::stored;
use ottla_record::{BatchHeader, CRC_FROM, HEADER_BYTES};
use ottla_storage::Offload;
use ottla_types::Offset;

/// Bytes that are read at once.
const WINDOW_BYTES: u64 = 128 << 10;

/// The last batch that was found sound.
#[derive(Debug, Clone, Copy)]
struct Passed {
    position: u64,
    /// The end of the batch before it, which is lower than `base_offset` if offsets are missing.
    offset_before: Offset,
    base_offset: Offset,
}

/// The verification of one segment.
#[derive(Debug)]
pub struct SegmentCheck {
    log: Arc<Log>,
    segment: Arc<Segment>,
    /// Number of bytes to verify.
    size_bytes: u64,
    /// The offset after the last of them.
    next_offset: Offset,
    marks: Vec<IndexEntry>,
    /// The index of the batches so far, if the segment's own is loose.
    exact: Option<SegmentIndex>,
    epochs: EpochHistory,
    /// Number of batches that do not begin where the previous one ends, as after a compaction.
    gaps: u64,
    /// See [`Self::into_compacted`].
    was_compacted: bool,
    /// True if nothing more is appended to the segment.
    is_sealed: bool,
    cuts: u64,
    position: u64,
    expected: Offset,
    passed: Option<Passed>,
    window: Bytes,
    window_start: u64,
    read_bytes: u64,
    findings: Vec<Finding>,
}

impl Log {
    /// The base offsets of the segments that are not empty, oldest first.
    pub fn segments_to_verify(&self) -> Vec<Offset> {
        let segments = self.segments.load();
        let holding =
            segments.iter().filter(|segment| segment.next_offset() > segment.base_offset());
        holding.map(|segment| segment.base_offset()).collect()
    }

    /// The offload on which blocking work runs.
    pub fn offload(&self) -> &dyn Offload {
        &*self.shared.offload
    }

    /// The size of the segment that begins at `base`; 0 if there is none.
    pub fn segment_bytes(&self, base: Offset) -> u64 {
        self.listed(base).map_or(0, |segment| segment.size_bytes())
    }

    /// Begins to verify the segment `base`, up to its current end; `None` if there is no such
    /// segment.
    pub fn verify_segment(self: &Arc<Self>, base: Offset) -> Option<SegmentCheck> {
        let segment = self.listed(base)?;
        let (cuts, point) = {
            // Size and end match only while nothing is appended.
            let _writer = self.writer.lock();
            (self.cuts.load(Ordering::Acquire), segment.point())
        };
        Some(SegmentCheck {
            log: Arc::clone(self),
            marks: segment.with_index(|index| index.marks(point.size_bytes)),
            exact: segment.with_index(SegmentIndex::is_loose).then(SegmentIndex::default),
            is_sealed: !Arc::ptr_eq(&self.active(), &segment),
            segment,
            size_bytes: point.size_bytes,
            next_offset: point.next_offset,
            epochs: self.epochs.read().clone(),
            gaps: 0,
            was_compacted: false,
            cuts,
            position: 0,
            expected: base,
            passed: None,
            window: Bytes::new(),
            window_start: 0,
            read_bytes: 0,
            findings: Vec::new(),
        })
    }

    fn listed(&self, base: Offset) -> Option<Arc<Segment>> {
        self.segments.load().iter().find(|segment| segment.base_offset() == base).cloned()
    }
}

impl SegmentCheck {
    /// Continues until about `budget_bytes` more have been read or everything is verified. Returns
    /// the number of bytes read; 0 once everything is verified. Blocks while the disk is read.
    pub fn step(&mut self, budget_bytes: u64) -> u64 {
        let before = self.read_bytes;
        if before == 0 && self.is_sealed {
            // Verify what the device holds, not what the page cache does.
            self.segment.forget_cached();
        }
        while !self.is_done() && self.read_bytes - before < budget_bytes {
            match self.judge(self.position) {
                Ok(header) => self.pass(&header),
                Err(reason) => self.find(reason),
            }
            if self.is_done() {
                self.check_end();
                self.keep_exact_index();
                self.leave();
            }
        }
        self.read_bytes - before
    }

    /// True if everything has been verified.
    pub fn is_done(&self) -> bool {
        self.position >= self.size_bytes
    }

    /// Number of bytes verified so far.
    pub fn verified_bytes(&self) -> u64 {
        self.position.min(self.size_bytes)
    }

    /// Number of bytes to verify.
    pub fn size_bytes(&self) -> u64 {
        self.size_bytes
    }

    /// Reports the findings to the log and returns them, once everything is verified. Returns
    /// `None` if the segment was cut, replaced or removed meanwhile: the bytes read may not have
    /// been its own.
    pub fn conclude(&self) -> Option<Vec<Finding>> {
        if !self.is_done() || !self.is_current() {
            return None;
        }
        self.log.note_damage(self.segment.base_offset(), &self.findings);
        Some(self.findings.clone())
    }

    /// True if the segment is still the log's, and was not cut. Other segments may have been
    /// replaced.
    fn is_current(&self) -> bool {
        let segments = self.log.segments.load();
        let found = segments.iter().position(|listed| Arc::ptr_eq(listed, &self.segment));
        let Some(index) = found else { return false };
        let is_sealed = index + 1 < segments.len();
        let (size_bytes, next_offset) = (self.segment.size_bytes(), self.segment.next_offset());
        let is_same = is_sealed && (size_bytes, next_offset) == (self.size_bytes, self.next_offset);
        is_same || self.log.cuts.load(Ordering::Acquire) == self.cuts
    }

    /// True if the segment was compacted, or may have been: offsets may be missing.
    pub fn is_compacted(&self) -> bool {
        // Before the start is read, which may move meanwhile.
        let compacted_end = self.log.compacted_end();
        let first = self.segment.base_offset().max(self.log.local_log_start_offset());
        // The topic's policy may have changed since, and records that go from within a batch leave no gap.
        self.was_compacted
            || self.gaps > 0
            || self.log.config().cleanup_compact
            || first < compacted_end
    }

    /// Has the segment count as compacted, because another part of the log is, here or on another replica.
    #[must_use]
    pub fn into_compacted(self) -> Self {
        Self { was_compacted: true, ..self }
    }

    pub(crate) fn log(&self) -> &Arc<Log> {
        &self.log
    }

    pub(crate) fn findings(&self) -> &[Finding] {
        &self.findings
    }

    /// The log's count of cuts when the verification began.
    pub(crate) fn cuts(&self) -> u64 {
        self.cuts
    }

    pub(crate) fn segment(&self) -> &Arc<Segment> {
        &self.segment
    }

    /// Returns the header of the batch at `position`, if it is sound and may follow here.
    fn judge(&mut self, position: u64) -> Result<BatchHeader, String> {
        let header = self.sound_batch(position)?;
        let expected = self.expected;
        let base = header.base_offset;
        if base < expected {
            return self.blame(&header, format!("offset {base} follows where {expected} was due"));
        }
        if header.next_offset() > self.next_offset {
            let (last, end) = (header.last_offset(), self.next_offset);
            return Err(format!("a batch ends with offset {last}, the segment before {end}"));
        }
        Ok(header)
    }

    /// Finds the batch at fault when offsets do not rise. If offsets were missing just before, it
    /// may be the previous batch, which claimed too high an offset.
    fn blame(&mut self, header: &BatchHeader, reason: String) -> Result<BatchHeader, String> {
        let Some(liar) = self.passed.filter(|passed| {
            passed.base_offset > passed.offset_before && passed.offset_before < header.base_offset
        }) else {
            return Err(reason);
        };
        self.gaps -= 1;
        self.findings.push(Finding {
            segment: self.segment.base_offset(),
            position: liar.position,
            end: self.position,
            from: liar.offset_before,
            to: header.base_offset,
            reason: format!(
                "a batch claims offset {} and is followed by {}",
                liar.base_offset, header.base_offset
            ),
        });
        self.expected = header.base_offset;
        Ok(header.clone())
    }

    /// Returns the header of the batch at `position`, if it is whole, its checksum is right, and
    /// its epoch is the one that the log knows for its offset.
    fn sound_batch(&mut self, position: u64) -> Result<BatchHeader, String> {
        let header = self.header_at(position)?;
        let crc =
            self.checksum(position + CRC_FROM as u64, position + header.size_bytes() as u64)?;
        if crc != header.crc {
            return Err(format!("the checksum is {crc:08x} and should be {:08x}", header.crc));
        }
        self.epochs.contradiction(&header, self.log.log_start_offset()).map_or(Ok(header), Err)
    }

    /// Reads the header at `position`. Its batch must end within the segment.
    fn header_at(&mut self, position: u64) -> Result<BatchHeader, String> {
        let left = self.size_bytes.saturating_sub(position);
        let bytes = self.read(position, left.min(HEADER_BYTES as u64))?;
        let header = BatchHeader::parse(&bytes).map_err(|error| error.to_string())?;
        if header.size_bytes() as u64 > left {
            let size_bytes = header.size_bytes();
            return Err(format!("a batch of {size_bytes} bytes where {left} are left"));
        }
        if header.last_offset_delta < 0 {
            return Err(format!("a batch spans {} offsets", header.last_offset_delta));
        }
        Ok(header)
    }

    fn checksum(&mut self, from: u64, to: u64) -> Result<u32, String> {
        let mut crc = 0;
        let mut at = from;
        while at < to {
            let bytes = self.read_some(at, to - at)?;
            crc = crc32c::crc32c_append(crc, &bytes);
            at += bytes.len() as u64;
        }
        Ok(crc)
    }

    /// Reads `length` bytes at `position`, at most a window's worth.
    fn read(&mut self, position: u64, length: u64) -> Result<Bytes, String> {
        let window_end = self.window_start + self.window.len() as u64;
        if position < self.window_start || position + length > window_end {
            let wanted = WINDOW_BYTES.min(self.size_bytes - position).max(length);
            let read = match self.segment.bytes_at(position, wanted) {
                // A bad sector further on does not make this batch bad.
                Err(_) if wanted > length => self.segment.bytes_at(position, length),
                read => read,
            };
            self.window = read.map_err(|error| error.to_string())?;
            self.window_start = position;
            self.read_bytes += self.window.len() as u64;
        }
        let at = usize::try_from(position - self.window_start).unwrap_or(usize::MAX);
        let length = usize::try_from(length).unwrap_or(usize::MAX);
        Ok(self.window.slice(at..at + length))
    }

    /// Reads between one and `most` bytes at `position`, first those that are in the window.
    fn read_some(&mut self, position: u64, most: u64) -> Result<Bytes, String> {
        let window_end = self.window_start + self.window.len() as u64;
        let at_hand = match position >= self.window_start {
            true => window_end.saturating_sub(position),
            false => 0,
        };
        self.read(position, most.min(if at_hand > 0 { at_hand } else { WINDOW_BYTES }))
    }

    fn pass(&mut self, header: &BatchHeader) {
        if let Some(exact) = &mut self.exact {
            exact.note(header.base_offset, self.position, header.max_timestamp);
        }
        self.gaps += u64::from(header.base_offset > self.expected);
        self.passed = Some(Passed {
            position: self.position,
            offset_before: self.expected,
            base_offset: header.base_offset,
        });
        self.position += header.size_bytes() as u64;
        self.expected = header.next_offset();
    }

    fn find(&mut self, reason: String) {
        let (end, to) = self.next_sound();
        self.findings.push(Finding {
            segment: self.segment.base_offset(),
            position: self.position,
            end,
            from: self.expected,
            to,
            reason,
        });
        // Reading damaged bytes takes time too.
        self.read_bytes += HEADER_BYTES as u64;
        self.position = end;
        self.expected = to;
        self.passed = None;
    }

    /// Returns the position and offset of the next batch that can be trusted: at the claimed end of
    /// the damaged one, if that fits, or else at a mark of the index. It does not search for
    /// batches, because records may hold bytes that look like one.
    fn next_sound(&mut self) -> (u64, Offset) {
        let from = self.expected;
        if let Ok(header) = self.header_at(self.position) {
            let end = self.position + header.size_bytes() as u64;
            if end == self.size_bytes {
                return (end, self.next_offset);
            }
            // The offsets that the damaged batch claims say nothing: they may be what has rotted.
            if let Ok(next) = self.sound_batch(end)
                && next.base_offset > from
                && next.next_offset() <= self.next_offset
            {
                return (end, next.base_offset);
            }
        }
        let marks: Vec<IndexEntry> = self
            .marks
            .iter()
            .filter(|mark| mark.position > self.position && mark.offset > from)
            .copied()
            .collect();
        for mark in marks {
            let lowest = if self.exact.is_some() { from.plus(1) } else { mark.offset };
            if let Ok(header) = self.sound_batch(mark.position)
                && (lowest..=mark.offset).contains(&header.base_offset)
            {
                return (mark.position, header.base_offset);
            }
        }
        (self.size_bytes, self.next_offset)
    }

    /// Replaces a loose index. If the log is being trimmed just now, that is left to the next verification.
    fn keep_exact_index(&mut self) {
        let Some(mut exact) = self.exact.take() else { return };
        let Some(_trimming) = self.log.trimming.try_lock() else { return };
        let (log, segment) = (&self.log, &self.segment);
        let is_settled = self.is_sealed && !segment.is_unstored() && log.check_open().is_ok();
        if !self.findings.is_empty()
            || !is_settled
            || log.cuts.load(Ordering::Acquire) != self.cuts
            || !self.is_current()
        {
            return;
        }
        exact.seal();
        segment.replace_index(exact);
        let point = segment.point();
        match log.shared.gate.lazily(|batch| stored::put_segment(batch, log, &point)) {
            Ok(()) => segment.note_stored(&point),
            Err(error) => drop(log.poison_always(error.into())),
        }
    }

    /// Frees the memory of what was read only for this verification.
    fn leave(&mut self) {
        self.window = Bytes::new();
        if self.is_sealed {
            self.segment.forget_cached();
        }
    }

    /// Checks that the last batch ends where the segment does.
    fn check_end(&mut self) {
        if self.expected >= self.next_offset {
            return;
        }
        let (position, from) = self
            .passed
            .map_or((0, self.segment.base_offset()), |last| (last.position, last.offset_before));
        self.findings.push(Finding {
            segment: self.segment.base_offset(),
            position,
            end: self.size_bytes,
            from,
            to: self.next_offset,
            reason: format!(
                "it ends at offset {} and should at {}",
                self.expected, self.next_offset
            ),
        });
    }
}
