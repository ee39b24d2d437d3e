//! Describes a sealed segment by Kafka's indexes. They have no checksums, so they are compared with each other
//! and with three places of the segment: its first batch, its last ones, and the one with the largest timestamp.

use std::io::ErrorKind;
use std::path::Path;

use crate::known::epochs::{EpochHistory, EpochStart};
use crate::known::index::{IndexEntry, MARK_INTERVAL_BYTES, SegmentIndex};
use crate::known::transactions::AbortedTransaction;
use crate::segment::scan::Located;
use crate::takeover::formats::{self, INDEX, TIME_INDEX, TRANSACTION_INDEX, file_beside};
use crate::takeover::survey::{KafkaLog, KafkaSegment};
use crate::takeover::walk::{GLANCE_BYTES, Stop, Walk};
use ottla_record::BatchHeader;
use ottla_storage::{Disk, OpenMode};
use ottla_types::{Offset, TimestampMs};

/// A larger index is not read: its segment is. Kafka's default limit is 10 MiB.
const MAX_INDEX_BYTES: u64 = 128 << 20;

/// What the catalog keeps of a segment.
#[derive(Debug, Clone)]
pub(super) struct Contents {
    pub(super) size_bytes: u64,
    pub(super) next_offset: Offset,
    pub(super) first_timestamp: TimestampMs,
    pub(super) index: SegmentIndex,
}

/// A segment as its indexes describe it.
#[derive(Debug)]
pub(super) struct Indexed {
    pub(super) contents: Contents,
    pub(super) aborted: Vec<AbortedTransaction>,
    /// The epoch of its first batch, and that batch's offset.
    pub(super) first_epoch: EpochStart,
}

/// Returns `None` if the segment must be read: something is missing, unreadable or does not fit.
pub(super) fn by_indexes(
    disk: &dyn Disk,
    log: &KafkaLog,
    segment: &KafkaSegment,
    epochs: &EpochHistory,
) -> Option<Indexed> {
    let base = segment.base_offset;
    let beside = |suffix| log.folder.join(file_beside(base, suffix));
    let positions = formats::read_index(&read(disk, &beside(INDEX))?, base).ok()?;
    let times = formats::read_time_index(&read(disk, &beside(TIME_INDEX))?, base).ok()?;
    let max_timestamp = times.last().map_or(TimestampMs::NONE, |entry| entry.0);

    let mut walk = Walk::open(disk, &segment.path, base, GLANCE_BYTES).ok()?;
    let first = walk.step(false).ok()?.ok()?.header;
    let last = last_batch(&mut walk, positions.last().copied(), max_timestamp)?;
    if first.max_timestamp > max_timestamp || !are_epochs_known(&first, &last, log, epochs) {
        return None;
    }
    let newest = match times.last() {
        Some(&(_, offset)) => {
            batch_of(&mut walk, &positions, offset)
                .filter(|batch| batch.header.max_timestamp == max_timestamp)?
                .position
        }
        None => 0,
    };
    let next_offset = last.next_offset();
    let index = SegmentIndex::from_marks(marks(&positions, &times), max_timestamp, newest);
    Some(Indexed {
        aborted: aborted_in(disk, &beside(TRANSACTION_INDEX), base, next_offset)?,
        first_epoch: EpochStart {
            epoch: first.partition_leader_epoch,
            start_offset: first.base_offset,
        },
        contents: Contents {
            size_bytes: walk.file_bytes,
            next_offset,
            first_timestamp: first.max_timestamp,
            index: index.loose(true),
        },
    })
}

fn read(disk: &dyn Disk, path: &Path) -> Option<Vec<u8>> {
    let file = disk.open(path, OpenMode::Read).ok()?;
    let size_bytes = file.size_bytes().ok().filter(|size| *size <= MAX_INDEX_BYTES)?;
    file.read_vec_at(usize::try_from(size_bytes).ok()?, 0).ok()
}

/// Walks from the index's last entry to the end of the file. One of these batches must hold that entry's offset:
/// the cleaner notes the last record that it has kept, which need not end its batch.
fn last_batch(
    walk: &mut Walk<'_>,
    entry: Option<(Offset, u64)>,
    max_timestamp: TimestampMs,
) -> Option<BatchHeader> {
    walk.go_to(entry.map_or(0, |(_, position)| position));
    let (mut wanted, mut last) = (entry.map(|(offset, _)| offset), None);
    loop {
        match walk.step(false).ok()? {
            Ok(Located { header, .. }) if header.max_timestamp <= max_timestamp => {
                let offsets = header.base_offset..header.next_offset();
                wanted = wanted.filter(|offset| !offsets.contains(offset));
                last = Some(header);
            }
            Err(Stop::End) => return last.filter(|_| wanted.is_none()),
            Ok(_) | Err(Stop::Zeros | Stop::Broken(_)) => return None,
        }
    }
}

/// Finds the batch that holds `offset`. An entry with that offset may name an append of several batches.
fn batch_of(walk: &mut Walk<'_>, positions: &[(Offset, u64)], offset: Offset) -> Option<Located> {
    let after = positions.partition_point(|entry| entry.0 <= offset);
    walk.go_to(after.checked_sub(1).map_or(0, |entry| positions[entry].1));
    loop {
        let located = walk.step(false).ok()?.ok()?;
        if located.header.last_offset() >= offset {
            return Some(located);
        }
    }
}

/// True if no epoch can begin within the segment that Kafka's checkpoint does not have.
fn are_epochs_known(
    first: &BatchHeader,
    last: &BatchHeader,
    log: &KafkaLog,
    epochs: &EpochHistory,
) -> bool {
    let agrees = |batch: &BatchHeader| match epochs.epoch_at(batch.base_offset) {
        Some(epoch) => epoch == batch.partition_leader_epoch,
        // The checkpoint begins at the log's start.
        None => batch.base_offset < log.log_start && epochs.epoch_at(log.log_start).is_some(),
    };
    first.partition_leader_epoch == last.partition_leader_epoch || (agrees(first) && agrees(last))
}

/// Picks the marks among the entries. Their timestamps reach up to the next entry, since the cleaner may give a batch
/// a higher offset in the time index than in the index.
fn marks(positions: &[(Offset, u64)], times: &[(TimestampMs, Offset)]) -> Vec<IndexEntry> {
    let (mut marks, mut next) = (Vec::new(), MARK_INTERVAL_BYTES);
    for (number, &(offset, position)) in positions.iter().enumerate() {
        if position >= next {
            let until = positions.get(number + 1).map_or(Offset(i64::MAX), |entry| entry.0);
            let before = times.partition_point(|entry| entry.1 <= until).checked_sub(1);
            let timestamp_before = before.map_or(TimestampMs::NONE, |entry| times[entry].0);
            marks.push(IndexEntry { offset, position, timestamp_before });
            next = position + MARK_INTERVAL_BYTES;
        }
    }
    marks
}

/// Kafka creates this index only for a segment's first aborted transaction.
fn aborted_in(
    disk: &dyn Disk,
    path: &Path,
    base: Offset,
    next_offset: Offset,
) -> Option<Vec<AbortedTransaction>> {
    if disk.open(path, OpenMode::Read).is_err_and(|error| error.kind() == ErrorKind::NotFound) {
        return Some(Vec::new());
    }
    let aborted = formats::read_aborted(&read(disk, path)?).ok()?;
    let fits = |entry: &AbortedTransaction| {
        (base..next_offset).contains(&entry.last_offset) && entry.first_offset < entry.last_offset
    };
    let rise = aborted.is_sorted_by(|a, b| a.last_offset < b.last_offset);
    (rise && aborted.iter().all(fits)).then_some(aborted)
}
