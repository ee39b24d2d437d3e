//! Builds the folder of one log as Kafka leaves it after a clean stop.
//!
//! Kafka would make missing indexes by itself. But it would then drop the producers' snapshot, and with it
//! every producer and open transaction whose records retention or compaction has taken.

use std::io::{ErrorKind, IoSlice};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::directory::meta_properties::{PARTITION_METADATA, partition_metadata};
use crate::error::{ReadError, StorageError};
use crate::partition_log::Log;
use crate::segment::scan::Headers;
use crate::segment::{ReadMode, Segment, base_offset_of, file_name};
use crate::takeover::formats::{
    EPOCH_CHECKPOINT, INDEX, SNAPSHOT, TIME_INDEX, TRANSACTION_INDEX, file_beside, write_aborted,
    write_epochs, write_producers,
};
use crate::to_kafka::error::StageError;
use crate::to_kafka::indexes::Indexes;
use ottla_storage::{Disk, OpenMode};
use ottla_types::{LeaderEpoch, Offset, PartitionId, TopicId};

/// Where a replica's log ends.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogEnd {
    pub topic_id: TopicId,
    pub partition: PartitionId,
    /// The epoch of its last record. A later one without records says nothing about what the log holds.
    pub last_epoch: LeaderEpoch,
    /// The latest epoch that it has seen.
    pub latest_epoch: LeaderEpoch,
    pub end: Offset,
    pub high_watermark: Offset,
}

/// The folder that Kafka had for a log before the takeover.
#[derive(Debug)]
pub(super) struct KafkasLog {
    pub path: PathBuf,
    /// Below this offset its indexes were synced.
    pub recovery_point: Offset,
}

/// A folder that is being filled. Its files are durable after [`Folder::sync`].
pub(super) struct Folder<'a> {
    disk: &'a dyn Disk,
    path: PathBuf,
}

impl<'a> Folder<'a> {
    pub fn create(disk: &'a dyn Disk, path: &Path) -> Result<Folder<'a>, StorageError> {
        disk.create_dir(path).map_err(StorageError::io("make", path))?;
        Ok(Folder { disk, path: path.to_owned() })
    }

    pub fn write(&self, name: &str, content: &[u8]) -> Result<(), StorageError> {
        let path = self.path.join(name);
        let written = self.disk.open(&path, OpenMode::Create).and_then(|file| {
            file.set_len(0)?;
            if !content.is_empty() {
                file.write_at(&[IoSlice::new(content)], 0)?;
                file.sync_data()?;
            }
            Ok(())
        });
        written.map_err(StorageError::io("write", &path))
    }

    /// Gives a file of the folder `from` a name here too, or copies it where the file system has no links.
    pub fn link(&self, from: &Path, name: &str, size_bytes: u64) -> Result<(), StorageError> {
        let (from, to) = (from.join(name), self.path.join(name));
        let linked = self.disk.hard_link(&from, &to).or_else(|error| match error.kind() {
            ErrorKind::PermissionDenied | ErrorKind::Unsupported | ErrorKind::CrossesDevices => {
                self.disk.copy_file(&from, &to, size_bytes)
            }
            _ => Err(error),
        });
        linked.map_err(StorageError::io("link", &from))
    }

    pub fn sync(&self) -> Result<(), StorageError> {
        self.disk.sync_dir(&self.path).map_err(StorageError::io("sync", &self.path))
    }
}

pub(super) fn stage_log(
    log: &Log,
    path: &Path,
    kafkas: Option<&KafkasLog>,
) -> Result<LogEnd, StageError> {
    let disk = &*log.shared.disk;
    let folder = Folder::create(disk, path)?;
    let end = log.log_end_offset();
    let indexed = kafkas.map(|kafkas| indexed_segments(disk, kafkas)).unwrap_or_default();
    let segments = log.segments.load_full();
    for segment in segments.iter().filter(|segment| segment.base_offset() < end) {
        let is_indexed = indexed.binary_search(&segment.base_offset()).is_ok();
        let old = kafkas.filter(|_| is_indexed).map(|kafkas| kafkas.path.as_path());
        stage_segment(log, segment, &folder, old)?;
    }
    // Kafka appends to a new segment. So the snapshot lies at a segment's start, where it outlives a recovery.
    for name in [file_name(end), file_beside(end, INDEX), file_beside(end, TIME_INDEX)] {
        folder.write(&name, &[])?;
    }
    if end > Offset::ZERO {
        let producers = log.producer_states().into_iter().collect();
        folder.write(&file_beside(end, SNAPSHOT), &write_producers(&producers))?;
    }
    let mut epochs = log.epochs();
    epochs.retain(|epoch| epoch.start_offset < end);
    folder.write(EPOCH_CHECKPOINT, &write_epochs(&epochs))?;
    folder.write(PARTITION_METADATA, partition_metadata(log.topic_id()).as_bytes())?;
    folder.sync()?;
    let latest_epoch = log.latest_epoch().unwrap_or(LeaderEpoch::NONE);
    // If all its records were deleted, the log is still not behind one that has kept them.
    let without_records = if end > Offset::ZERO { latest_epoch } else { LeaderEpoch::NONE };
    Ok(LogEnd {
        topic_id: log.topic_id(),
        partition: log.topic_partition().partition,
        last_epoch: epochs.last().map_or(without_records, |last| last.epoch),
        latest_epoch,
        end,
        high_watermark: log.high_watermark(),
    })
}

/// `old` is a folder in which Kafka has indexed a segment of the same name.
fn stage_segment(
    log: &Log,
    segment: &Segment,
    folder: &Folder<'_>,
    old: Option<&Path>,
) -> Result<(), StageError> {
    let unreadable = |error| StageError::Unreadable { log: log.topic_partition().clone(), error };
    let (base, next) = (segment.base_offset(), segment.next_offset());
    let name = file_name(base);
    if segment.file_bytes()? == segment.size_bytes() {
        folder.link(log.path(), &name, segment.size_bytes())?;
    } else {
        // Kafka takes every byte of a file for records.
        let copied =
            folder.disk.copy_file(segment.path(), &folder.path.join(&name), segment.size_bytes());
        copied.map_err(StorageError::io("copy", segment.path()))?;
    }
    if next.since(base) - 1 > i64::from(i32::MAX) {
        // No index holds such offsets. Kafka splits a segment that it cannot index.
        return Ok(());
    }
    let (index, time_index) = match old.and_then(|old| kept_indexes(folder.disk, old, segment)) {
        Some(kept) => kept,
        None => new_indexes(segment).map_err(unreadable)?,
    };
    folder.write(&file_beside(base, INDEX), &index)?;
    folder.write(&file_beside(base, TIME_INDEX), &time_index)?;
    let mut aborted =
        log.aborted_transactions(ReadMode::Blocking, base, next).map_err(unreadable)?;
    aborted.retain(|transaction| transaction.last_offset < next);
    if !aborted.is_empty() {
        folder.write(&file_beside(base, TRANSACTION_INDEX), &write_aborted(&aborted))?;
    }
    Ok(())
}

fn new_indexes(segment: &Segment) -> Result<(Vec<u8>, Vec<u8>), ReadError> {
    let mut indexes = Indexes::new(segment.base_offset());
    for located in Headers::new(segment, 0, segment.size_bytes()) {
        let located = located?;
        indexes.note(&located.header, located.position);
    }
    Ok(indexes.into_files())
}

/// Returns the base offsets of the segments that Kafka had sealed and synced, with their indexes.
fn indexed_segments(disk: &dyn Disk, kafkas: &KafkasLog) -> Vec<Offset> {
    let files = disk.list(&kafkas.path).unwrap_or_default();
    let bases: Vec<Offset> = files.iter().filter_map(|file| base_offset_of(&file.name)).collect();
    let synced = bases.windows(2).filter(|pair| pair[1] <= kafkas.recovery_point);
    synced.map(|pair| pair[0]).collect()
}

/// Returns Kafka's indexes of a segment that is still the file that Kafka wrote. Nothing writes through a
/// link, so a segment that has changed has lost its second name.
fn kept_indexes(disk: &dyn Disk, old: &Path, segment: &Segment) -> Option<(Vec<u8>, Vec<u8>)> {
    let base = segment.base_offset();
    let path = old.join(file_name(base));
    let file = disk.open(&path, OpenMode::Read).ok()?;
    let is_same = file.links().ok()? > 1
        && file.size_bytes().ok()? == segment.size_bytes()
        && disk.modified(&path).ok()? == disk.modified(segment.path()).ok()?;
    if !is_same {
        return None;
    }
    let index = disk.read(&old.join(file_beside(base, INDEX))).ok()?;
    let time_index = disk.read(&old.join(file_beside(base, TIME_INDEX))).ok()?;
    // Kafka trims both when it seals a segment, and the last time is the one by which it deletes it.
    let newest = time_index.last_chunk::<12>()?.first_chunk::<8>()?;
    let is_whole = index.len().is_multiple_of(8)
        && time_index.len().is_multiple_of(12)
        && !index.ends_with(&[0; 8])
        && i64::from_be_bytes(*newest) == segment.max_timestamp().0;
    is_whole.then_some((index, time_index))
}
