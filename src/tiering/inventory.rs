//! The objects of one partition, as its leader sees them: those that have the log's records, those that do
//! not, and those that are to be deleted. No I/O.

use std::collections::{BTreeSet, VecDeque};
use std::ops::Range;
use std::sync::Arc;

use ottla_types::remote::{RemoteLog, RemoteSegment, RemoteSegmentId, RemoteSegmentState};
use ottla_types::{LeaderEpoch, Offset, TimestampMs};

/// A finished segment that has the log's records from its start on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Readable {
    pub segment: Arc<RemoteSegment>,
    /// The end of those records. An unclean election has dropped any behind it.
    pub until: Offset,
}

/// The limits of a topic's retention at one moment.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Retention {
    /// Segments with nothing newer than this may go.
    pub older_than: Option<TimestampMs>,
    /// The most bytes to keep in objects.
    pub bytes: Option<u64>,
}

#[derive(Debug, Default)]
pub struct Inventory {
    /// Starts never fall, and ends rise.
    readable: VecDeque<Readable>,
    /// Finished, but another object has their records, or the log has others. They stay until the log start has
    /// passed them: one more unclean election may bring their log back.
    unused: Vec<Arc<RemoteSegment>>,
    /// Nobody reads them any more. The oldest come first.
    doomed: VecDeque<RemoteSegment>,
    deleted_below: Offset,
}

impl Inventory {
    /// Sorts what a claim has returned, for a log with these `epochs`.
    pub fn new(log: RemoteLog, epochs: &[(LeaderEpoch, Offset)], log_end: Offset) -> Self {
        let mut inventory = Self { deleted_below: log.deleted_below, ..Self::default() };
        let mut finished = Vec::new();
        for segment in log.segments {
            match segment.state {
                RemoteSegmentState::CopyFinished => {
                    let until = segment.matches_until(epochs).min(log_end);
                    finished.push(Readable { segment: Arc::new(segment), until });
                }
                // The claim has fenced whoever began the copy.
                RemoteSegmentState::CopyStarted | RemoteSegmentState::DeleteStarted => {
                    inventory.doomed.push_back(segment);
                }
            }
        }
        inventory.arrange(finished);
        inventory
    }

    fn arrange(&mut self, mut finished: Vec<Readable>) {
        finished.sort_by_key(|it| (it.segment.start_offset, std::cmp::Reverse(it.until)));
        for readable in finished {
            let covered = self.readable.back().map_or(Offset::ZERO, |last| last.until);
            match readable.until > covered.max(readable.segment.start_offset) {
                true => self.readable.push_back(readable),
                false => self.unused.push(readable.segment),
            }
        }
    }

    /// Adds a segment that this leader has copied.
    pub(super) fn add(&mut self, segment: RemoteSegment) {
        let kept =
            self.readable.partition_point(|it| it.segment.start_offset < segment.start_offset);
        let mut later = Vec::from(self.readable.split_off(kept));
        later.push(Readable { until: segment.next_offset, segment: Arc::new(segment) });
        self.arrange(later);
    }

    /// The segments with records from `offset` on.
    pub fn starting_at(&self, offset: Offset) -> impl Iterator<Item = &Readable> {
        self.readable.range(self.readable.partition_point(|it| it.until <= offset)..)
    }

    pub fn at(&self, offset: Offset) -> Option<&Readable> {
        self.starting_at(offset).next().filter(|it| it.segment.start_offset <= offset)
    }

    /// The first offset from `offset` on that no object has.
    pub fn covered_until(&self, offset: Offset) -> Offset {
        let mut end = offset;
        for readable in self.starting_at(offset) {
            if readable.segment.start_offset > end {
                break;
            }
            end = readable.until;
        }
        end
    }

    /// The parts of `offsets` that no object has.
    pub(super) fn gaps(&self, offsets: Range<Offset>) -> Vec<Range<Offset>> {
        let mut gaps = Vec::new();
        let mut start = self.covered_until(offsets.start);
        while start < offsets.end {
            let next =
                self.starting_at(start).next().map_or(offsets.end, |it| it.segment.start_offset);
            gaps.push(start..next.min(offsets.end));
            start = self.covered_until(next);
        }
        gaps
    }

    /// The log start for a log that has only `remote` in objects. It passes over what an earlier leader has deleted,
    /// and then over what `retention` does not keep.
    pub(super) fn log_start(&self, remote: Range<Offset>, retention: Retention) -> Offset {
        let deleted = self.gaps(remote.clone()).into_iter().map(|gap| gap.end);
        let mut start =
            deleted.filter(|end| *end <= self.deleted_below).max().unwrap_or(remote.start);
        let tiered_end = self.covered_until(remote.end);
        let excess_end = retention.bytes.and_then(|limit| self.excess_end(tiered_end, limit));
        for Readable { segment, until } in self.starting_at(start) {
            let is_old = retention.older_than.is_some_and(|limit| segment.max_timestamp < limit);
            let is_excess = excess_end.is_some_and(|end| *until <= end);
            let skips_local_records = segment.start_offset > start.max(remote.end);
            if skips_local_records || !(is_old || is_excess) {
                break;
            }
            start = *until;
        }
        start
    }

    /// The end of the last object behind which the log has at least `limit` bytes in objects. Behind `tiered_end`
    /// the local log counts. An object that overlaps the next, or has dropped records, counts as empty: nobody knows
    /// how many of its bytes are left.
    fn excess_end(&self, tiered_end: Offset, limit: u64) -> Option<Offset> {
        let (mut kept_bytes, mut counted_from) = (0, tiered_end);
        for Readable { segment, until } in self.readable.iter().rev() {
            if *until > counted_from {
                continue;
            }
            if kept_bytes >= limit {
                return Some(*until);
            }
            if *until == segment.next_offset {
                kept_bytes += segment.data_bytes;
                counted_from = segment.start_offset;
            }
        }
        None
    }

    /// Dooms the segments that have nothing from `log_start` on.
    pub(super) fn doom_below(&mut self, log_start: Offset) {
        let passed = self.readable.partition_point(|it| it.until <= log_start);
        self.unused.extend(self.readable.drain(..passed).map(|it| it.segment));
        for segment in self.unused.extract_if(.., |it| it.next_offset <= log_start) {
            self.deleted_below = self.deleted_below.max(segment.next_offset);
            self.doomed.push_back(Arc::unwrap_or_clone(segment));
        }
    }

    /// Dooms a segment whose copy has failed.
    pub(super) fn doom(&mut self, segment: RemoteSegment) {
        self.doomed.push_back(segment);
    }

    pub fn doomed(&self) -> &VecDeque<RemoteSegment> {
        &self.doomed
    }

    /// Notes that the deletion of these doomed segments is committed.
    pub(super) fn note_deleting(&mut self, ids: &BTreeSet<RemoteSegmentId>) {
        for segment in self.doomed.iter_mut().filter(|it| ids.contains(&it.id)) {
            segment.state = RemoteSegmentState::DeleteStarted;
        }
    }

    pub(super) fn forget(&mut self, deleted: &BTreeSet<RemoteSegmentId>) {
        self.doomed.retain(|segment| !deleted.contains(&segment.id));
    }

    pub fn unused(&self) -> &[Arc<RemoteSegment>] {
        &self.unused
    }

    pub(super) fn ids(&self) -> BTreeSet<RemoteSegmentId> {
        let finished = self.readable.iter().map(|it| &it.segment).chain(&self.unused);
        finished.map(|it| it.id).chain(self.doomed.iter().map(|it| it.id)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_types::testing::{epochs, segment};

    fn inventory(segments: &[RemoteSegment], history: &[(i32, i64)], deleted: i64) -> Inventory {
        let log = RemoteLog { deleted_below: Offset(deleted), segments: segments.to_vec() };
        Inventory::new(log, &epochs(history), Offset(1_000))
    }

    /// Objects of ten offsets each from these on, all of the log's only epoch.
    fn tens(starts: &[i64], deleted_below: i64) -> Inventory {
        let segments: Vec<_> = starts.iter().map(|&at| segment(at..at + 10, &[(0, at)])).collect();
        inventory(&segments, &[(0, 0)], deleted_below)
    }

    fn readable(inventory: &Inventory) -> Vec<(i64, i64)> {
        inventory
            .starting_at(Offset::ZERO)
            .map(|it| (it.segment.start_offset.0, it.until.0))
            .collect()
    }

    fn doomed(inventory: &Inventory) -> Vec<i64> {
        inventory.doomed().iter().map(|it| it.start_offset.0).collect()
    }

    #[test]
    fn claim_dooms_unfinished_copies_and_deletions() {
        let with = |at: i64, state| RemoteSegment { state, ..segment(at..at + 10, &[(0, at)]) };
        let segments = [
            with(0, RemoteSegmentState::DeleteStarted),
            with(10, RemoteSegmentState::CopyFinished),
            with(20, RemoteSegmentState::CopyStarted),
        ];
        let inventory = inventory(&segments, &[(0, 0)], 10);
        assert_eq!((readable(&inventory), doomed(&inventory)), (vec![(10, 20)], vec![0, 20]));
    }

    #[test]
    fn objects_of_a_lost_leader_are_not_read_and_stay_until_the_log_start_passes_them() {
        let lost =
            [segment(0..10, &[(0, 0)]), segment(10..20, &[(0, 10)]), segment(20..30, &[(0, 20)])];
        let mut inventory = inventory(&lost, &[(0, 0), (2, 15)], 0);
        assert_eq!(readable(&inventory), [(0, 10), (10, 15)]);
        assert_eq!(inventory.covered_until(Offset(3)), Offset(15));
        inventory.add(segment(15..25, &[(2, 15)]));
        assert_eq!(inventory.at(Offset(15)).map(|it| it.segment.leader_epoch.0), Some(2));
        inventory.doom_below(Offset(15));
        assert_eq!(doomed(&inventory), [0]);
        inventory.doom_below(Offset(30));
        assert_eq!(doomed(&inventory).len(), 4);
    }

    #[test]
    fn reads_go_by_offset_where_objects_overlap() {
        let mut inventory = tens(&[0, 20, 30], 0);
        assert_eq!(
            inventory.gaps(Offset(5)..Offset(45)),
            [Offset(10)..Offset(20), Offset(40)..Offset(45)]
        );
        assert_eq!(inventory.at(Offset(10)), None);
        inventory.add(segment(8..35, &[(0, 8)]));
        assert_eq!(readable(&inventory), [(0, 10), (8, 35), (30, 40)]);
        assert_eq!(inventory.unused().len(), 1);
        assert_eq!(inventory.covered_until(Offset::ZERO), Offset(40));
    }

    #[test]
    fn log_start_passes_over_deleted_objects_but_not_over_missing_ones() {
        let start = |starts: &[i64], deleted_below| {
            tens(starts, deleted_below).log_start(Offset(0)..Offset(40), Retention::default()).0
        };
        assert_eq!(start(&[20, 30], 20), 20);
        assert_eq!(start(&[20, 30], 10), 0);
        assert_eq!(start(&[], 0), 0);
        assert_eq!(start(&[], 50), 40);
        assert_eq!(start(&[0, 30], 40), 30, "tiering was switched off and on again");
    }

    #[test]
    fn retention_takes_whole_objects_from_the_oldest_on() {
        let start = |starts: &[i64], older_than: Option<i64>, bytes| {
            let retention = Retention { older_than: older_than.map(TimestampMs), bytes };
            tens(starts, 0).log_start(Offset(0)..Offset(10), retention).0
        };
        assert_eq!(start(&[0, 10, 20], None, None), 0);
        assert_eq!(start(&[0, 10, 20], Some(20), None), 10);
        assert_eq!(start(&[0, 10, 20], Some(21), None), 20);
        assert_eq!(start(&[0, 10, 20], None, Some(201)), 0);
        assert_eq!(start(&[0, 10, 20], None, Some(200)), 10);
        assert_eq!(start(&[0, 10, 20], None, Some(0)), 30);
        assert_eq!(
            start(&[0, 20], None, Some(100)),
            0,
            "the local log has the later object's bytes"
        );
        assert_eq!(start(&[0, 20], Some(99), None), 10, "the local records between are not judged");
    }

    #[test]
    fn retention_by_size_counts_no_byte_twice_and_none_that_was_dropped() {
        let start = |second: Range<i64>, history: &[(i32, i64)], bytes| {
            let last = history[history.len() - 1].0;
            let segments = [
                segment(0..10, &[(0, 0)]),
                segment(second, &[(0, 10)]),
                segment(20..30, &[(last, 20)]),
            ];
            let retention = Retention { older_than: None, bytes: Some(bytes) };
            inventory(&segments, history, 0).log_start(Offset(0)..Offset(30), retention).0
        };
        assert_eq!(start(10..20, &[(0, 0)], 200), 10);
        assert_eq!(start(10..29, &[(0, 0)], 200), 0, "the objects overlap");
        assert_eq!(start(10..29, &[(0, 0)], 100), 10, "the start must not enter the last object");
        assert_eq!(start(10..29, &[(0, 0), (2, 20)], 200), 0, "an election has dropped records");
    }
}
