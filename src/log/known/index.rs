//! The index of a segment, which maps offsets and timestamps to positions of batches. Pure. It is dense
//! (an entry per [`DENSE_INTERVAL_BYTES`]) only at the end of a segment that is written. Elsewhere, and in the
//! catalog, it has only the marks: an entry per [`MARK_INTERVAL_BYTES`].

use ottla_types::{LeaderEpoch, Offset, TimestampMs};

/// A record that was found by time.
pub type FoundByTime = (TimestampMs, Offset, LeaderEpoch);

/// Bytes between two entries at the end of a segment that is written.
pub const DENSE_INTERVAL_BYTES: u64 = 16 << 10;
/// Bytes between two entries in the catalog.
pub const MARK_INTERVAL_BYTES: u64 = 1 << 20;

/// The length of that end. Followers and consumers that keep up search there.
const DENSE_BYTES: u64 = 4 << 20;

/// A batch at which a search can begin.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct IndexEntry {
    /// The batch's base offset.
    pub offset: Offset,
    /// Its position in the segment's file.
    pub position: u64,
    /// The largest timestamp before the batch in the segment.
    pub timestamp_before: TimestampMs,
}

/// The first marks of a segment, which a file beside it has durably.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct FiledMarks {
    pub(crate) count: usize,
    pub(crate) crc: u32,
}

/// One segment's index.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SegmentIndex {
    entries: Vec<IndexEntry>,
    next_entry_position: u64,
    max_timestamp: TimestampMs,
    max_timestamp_position: u64,
    is_loose: bool,
}

impl Default for SegmentIndex {
    fn default() -> Self {
        Self::from_marks(Vec::new(), TimestampMs::NONE, 0)
    }
}

impl SegmentIndex {
    /// Restores an index from the catalog. `max_timestamp_position` is the position of the batch
    /// with the largest timestamp.
    pub fn from_marks(
        entries: Vec<IndexEntry>,
        max_timestamp: TimestampMs,
        max_timestamp_position: u64,
    ) -> Self {
        let next_entry_position = entries
            .last()
            .map_or(DENSE_INTERVAL_BYTES, |last| last.position + DENSE_INTERVAL_BYTES);
        Self {
            entries,
            next_entry_position,
            max_timestamp,
            max_timestamp_position,
            is_loose: false,
        }
    }

    /// Notes whether the index is [loose](Self::is_loose).
    #[must_use]
    pub fn loose(self, is_loose: bool) -> Self {
        Self { is_loose, ..self }
    }

    /// True if it is made from Kafka's indexes. They name a batch by its last offset or that of a later one,
    /// so the offsets and timestamps of the entries may be too high. A search then begins earlier than it must.
    pub fn is_loose(&self) -> bool {
        self.is_loose
    }

    /// Notes a batch that was appended at `position`.
    pub fn note(&mut self, offset: Offset, position: u64, max_timestamp: TimestampMs) {
        if position >= self.next_entry_position {
            let stretch = |position: u64| position / MARK_INTERVAL_BYTES;
            if self.entries.last().is_some_and(|last| stretch(last.position) < stretch(position)) {
                self.thin_below(position.saturating_sub(DENSE_BYTES));
            }
            if self.entries.len() == self.entries.capacity() {
                // It grows by a mark at a time, so twice the room would stay unused for long.
                self.entries.reserve_exact(4 + self.entries.len() / 8);
            }
            let timestamp_before = self.max_timestamp;
            self.entries.push(IndexEntry { offset, position, timestamp_before });
            self.next_entry_position = position + DENSE_INTERVAL_BYTES;
        }
        if max_timestamp > self.max_timestamp {
            self.max_timestamp = max_timestamp;
            self.max_timestamp_position = position;
        }
    }

    /// The position from which to look for the batch that holds `offset`.
    pub fn position_for_offset(&self, offset: Offset) -> u64 {
        self.entry_before(offset).map_or(0, |entry| entry.position)
    }

    /// The last entry at or before `offset`; `None` if a search must begin at the first batch.
    pub fn entry_before(&self, offset: Offset) -> Option<IndexEntry> {
        let after = self.entries.partition_point(|entry| entry.offset <= offset);
        after.checked_sub(1).map(|index| self.entries[index])
    }

    /// The last entry whose batch begins below `position`.
    pub(crate) fn entry_below(&self, position: u64) -> Option<IndexEntry> {
        let after = self.entries.partition_point(|entry| entry.position < position);
        after.checked_sub(1).map(|index| self.entries[index])
    }

    /// The position from which to look for the first batch with a timestamp of at least
    /// `timestamp`.
    pub fn position_for_timestamp(&self, timestamp: TimestampMs) -> u64 {
        let after = self.entries.partition_point(|entry| entry.timestamp_before < timestamp);
        after.checked_sub(1).map_or(0, |index| self.entries[index].position)
    }

    /// The largest timestamp in the segment; [`TimestampMs::NONE`] if it is empty.
    pub fn max_timestamp(&self) -> TimestampMs {
        self.max_timestamp
    }

    /// Position of the first batch with the largest timestamp; after a truncation, of the entry before it.
    pub fn max_timestamp_position(&self) -> u64 {
        self.max_timestamp_position
    }

    /// The entries before `end` that the catalog keeps. A longer segment only adds to the list.
    pub fn marks(&self, end: u64) -> Vec<IndexEntry> {
        self.marks_before(end).collect()
    }

    pub(crate) fn marks_before(&self, end: u64) -> impl Iterator<Item = IndexEntry> {
        let entries = self.entries.iter().take_while(move |entry| entry.position < end);
        entries.copied().filter(is_mark())
    }

    /// Keeps only the marks, as the segment is sealed.
    pub fn seal(&mut self) {
        self.thin_below(u64::MAX);
        self.entries.shrink_to_fit();
    }

    fn thin_below(&mut self, position: u64) {
        let mut is_mark = is_mark();
        self.entries.retain(|entry| is_mark(entry) || entry.position >= position);
    }

    /// Drops the entries from `end` on, and the last one before it. Returns the position of that
    /// one, from which a scan rebuilds the rest. Until then the largest timestamp is that of the
    /// part before.
    pub fn truncate(&mut self, end: u64) -> u64 {
        let keep = self.entries.partition_point(|entry| entry.position < end);
        self.entries.truncate(keep);
        let last = self.entries.pop();
        let resume_at = last.map_or(0, |entry| entry.position);
        self.next_entry_position = if resume_at == 0 { DENSE_INTERVAL_BYTES } else { resume_at };
        if self.max_timestamp_position >= resume_at {
            self.max_timestamp = last.map_or(TimestampMs::NONE, |entry| entry.timestamp_before);
            self.max_timestamp_position = self.position_for_timestamp(self.max_timestamp);
        }
        resume_at
    }
}

/// Tells the marks among the entries of a segment, which it must be given in order.
fn is_mark() -> impl FnMut(&IndexEntry) -> bool {
    let mut next = MARK_INTERVAL_BYTES;
    move |entry| {
        let is_mark = entry.position >= next;
        if is_mark {
            next = entry.position + MARK_INTERVAL_BYTES;
        }
        is_mark
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    const BATCH: u64 = 10_000;

    fn index_of(batches: i64) -> SegmentIndex {
        let mut index = SegmentIndex::default();
        for i in 0..batches {
            index.note(Offset(i * 10), BATCH * u64::try_from(i).unwrap(), TimestampMs(i * 100));
        }
        index
    }

    #[test]
    fn index_lookup_begins_at_or_before_its_target() {
        let index = index_of(300);
        for offset in [0, 5, 19, 20, 777, 2_999] {
            let batch_position = BATCH * u64::try_from(offset / 10).unwrap();
            let position = index.position_for_offset(Offset(offset));
            assert!(position <= batch_position, "offset {offset}");
            assert!(batch_position - position <= DENSE_INTERVAL_BYTES + BATCH, "offset {offset}");
            let by_time = index.position_for_timestamp(TimestampMs(offset / 10 * 100));
            assert!(by_time <= batch_position);
        }
        assert_eq!(index.max_timestamp(), TimestampMs(29_900));
        assert_eq!(index.max_timestamp_position(), 299 * BATCH);
    }

    #[test]
    fn index_marks_are_a_mebibyte_apart_and_only_grow() {
        let index = index_of(500);
        let marks = index.marks(u64::MAX);
        assert_eq!(marks.len(), 4);
        assert!(marks.windows(2).all(|w| w[1].position - w[0].position >= MARK_INTERVAL_BYTES));
        let shorter = index.marks(250 * BATCH);
        assert_eq!(shorter[..], marks[..shorter.len()]);
        let mut sealed = index.clone();
        sealed.seal();
        assert_eq!(sealed.marks(u64::MAX), marks);
        assert!(sealed.position_for_offset(Offset(4_999)) <= 4_990 * BATCH);
    }

    #[test]
    fn only_the_end_of_a_long_segment_is_dense_and_its_marks_stay() {
        let (index, end) = (index_of(100_000), 100_000 * BATCH);
        assert!(index.entries.len() < 1_300, "{}", index.entries.len());
        assert_eq!(index.position_for_offset(Offset(999_000)), 99_900 * BATCH);
        assert_eq!(index.marks(300 * BATCH), index_of(300).marks(end));
        assert!(index.marks(end).windows(2).all(|w| w[1].position - w[0].position == 106 * BATCH));
    }

    #[test]
    fn truncated_index_can_be_rebuilt_from_the_returned_position() {
        let full = index_of(100);
        let mut cut = index_of(300);
        let resume = cut.truncate(100 * BATCH);
        assert!(resume <= 100 * BATCH);
        for i in (resume / BATCH)..100 {
            let i = i64::try_from(i).unwrap();
            cut.note(Offset(i * 10), BATCH * u64::try_from(i).unwrap(), TimestampMs(i * 100));
        }
        assert_eq!(cut, full);
    }
}
