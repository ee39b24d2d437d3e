//! Lists the logs in a data directory of Kafka's, with the segments that Kafka would open at its next
//! start. It only reads, and of each segment only the first header.

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use crate::directory::free_space::kept_bytes;
use crate::directory::meta_properties::{read_if_there, read_partition_metadata};
use crate::error::StorageError;
use crate::known::names::{DirectoryName, METADATA_TOPIC};
use crate::segment::{CLEANED_SUFFIX, LOG_SUFFIX, SWAP_SUFFIX, base_offset_of};
use crate::takeover::error::ImportError;
use crate::takeover::formats::{
    self, CLEAN_SHUTDOWN, CLEANER_CHECKPOINT, HIGH_WATERMARK_CHECKPOINT, LOG_START_CHECKPOINT,
    RECOVERY_POINT_CHECKPOINT,
};
use crate::takeover::walk::{SCAN_BYTES, Walk};
use ottla_record::HEADER_BYTES;
use ottla_storage::Disk;
use ottla_types::{BrokerEpoch, Offset, TopicId, TopicPartition};

/// The room that a log's folder and small files take.
const BYTES_PER_LOG: u64 = 16 << 10;
/// The catalog takes at most a byte for so many of the segments.
const BYTES_PER_CATALOG_BYTE: u64 = 8 << 10;

/// A data directory as Kafka left it.
#[derive(Debug, Clone)]
pub struct KafkaDirectory {
    pub path: PathBuf,
    /// True if Kafka closed it: everything is on the device.
    pub is_clean: bool,
    /// The broker epoch of the run that closed it. Kafka notes it since 3.7.
    pub broker_epoch: Option<BrokerEpoch>,
    /// All but the metadata log.
    pub logs: Vec<KafkaLog>,
    /// The folders of logs that Kafka had deleted or set aside.
    pub left_out: Vec<String>,
}

/// One log of Kafka's.
#[derive(Debug, Clone)]
pub struct KafkaLog {
    pub folder: PathBuf,
    pub topic_partition: TopicPartition,
    /// From `partition.metadata`, which Kafka writes since 2.8.
    pub topic_id: Option<TopicId>,
    /// True if it was being filled to take the place of a log in another directory.
    pub is_future: bool,
    /// As Kafka last stored it.
    pub high_watermark: Option<Offset>,
    pub(super) log_start: Offset,
    /// Everything below was on the device; `None` if everything was.
    pub(super) recovery_point: Option<Offset>,
    pub(super) compacted: Option<Offset>,
    /// By base offset, from the one that holds the log's start.
    pub(super) segments: Vec<KafkaSegment>,
}

#[derive(Debug, Clone)]
pub(super) struct KafkaSegment {
    pub(super) path: PathBuf,
    pub(super) base_offset: Offset,
    pub(super) size_bytes: u64,
    /// True if the cleaner was replacing it: its indexes may be those of another file.
    pub(super) is_swapped: bool,
}

impl KafkaLog {
    pub fn size_bytes(&self) -> u64 {
        self.segments.iter().map(|segment| segment.size_bytes).sum()
    }

    pub fn segment_count(&self) -> usize {
        self.segments.len()
    }

    pub(super) fn last_segment_bytes(&self) -> u64 {
        self.segments.last().map_or(0, |segment| segment.size_bytes)
    }
}

impl KafkaDirectory {
    /// Checks that the disk has room for what a takeover must write.
    pub fn check_room(&self, disk: &dyn Disk) -> Result<(), ImportError> {
        self.spare_bytes(disk).map(|_| ())
    }

    /// Returns the room beyond that.
    pub(super) fn spare_bytes(&self, disk: &dyn Disk) -> Result<u64, ImportError> {
        let small = |log: &KafkaLog| BYTES_PER_LOG + log.size_bytes() / BYTES_PER_CATALOG_BYTE;
        // A segment with a torn end must be copied. Only reading them tells how many there are.
        let torn = self.logs.iter().map(KafkaLog::last_segment_bytes).filter(|_| !self.is_clean);
        let needed_bytes = self.logs.iter().map(small).sum::<u64>() + torn.max().unwrap_or(0);
        room_beyond(disk, &self.path, needed_bytes)
    }
}

/// Returns the room that is left for records after `size_bytes` more have been written.
pub(super) fn room_beyond(
    disk: &dyn Disk,
    path: &Path,
    size_bytes: u64,
) -> Result<u64, ImportError> {
    let space = disk.space(path).map_err(StorageError::io("space of", path))?;
    let needed_bytes = size_bytes.saturating_add(kept_bytes(space.total_bytes));
    let available_bytes = space.available_bytes;
    let no_room = || ImportError::NoRoom { path: path.to_owned(), needed_bytes, available_bytes };
    available_bytes.checked_sub(needed_bytes).ok_or_else(no_room)
}

/// Lists the logs in a data directory of Kafka's, which must not be running.
pub fn survey(disk: &dyn Disk, directory: &Path) -> Result<KafkaDirectory, ImportError> {
    let marker = read_if_there(disk, &directory.join(CLEAN_SHUTDOWN))?;
    let offsets = |name: &str| {
        let bytes = read_if_there(disk, &directory.join(name))?;
        Ok::<_, StorageError>(formats::read_offsets(&bytes.unwrap_or_default()))
    };
    let log_starts = offsets(LOG_START_CHECKPOINT)?.map_err(|reason| {
        ImportError::DamagedLogStarts { path: directory.join(LOG_START_CHECKPOINT), reason }
    })?;
    // Without these, more is read, replicated and compacted again.
    let recovery_points = offsets(RECOVERY_POINT_CHECKPOINT)?.unwrap_or_default();
    let high_watermarks = offsets(HIGH_WATERMARK_CHECKPOINT)?.unwrap_or_default();
    let compacted = offsets(CLEANER_CHECKPOINT)?.unwrap_or_default();

    let (mut logs, mut left_out) = (Vec::new(), Vec::new());
    for entry in disk.list(directory).map_err(StorageError::io("list", directory))? {
        let Some(name) = DirectoryName::parse(&entry.name) else { continue };
        let folder = directory.join(&entry.name);
        // Kafka follows symbolic links, which are not listed as folders. One that leads nowhere may be a log on a
        // volume that is not mounted.
        let is_log = matches!(name, DirectoryName::Log(_) | DirectoryName::Future(_));
        if !entry.is_dir
            && let Err(error) = disk.list(&folder)
        {
            match is_log && error.kind() != ErrorKind::NotADirectory {
                true => return Err(StorageError::io("list", &folder)(error).into()),
                false => continue,
            }
        }
        let (topic_partition, is_future) = match name {
            DirectoryName::Log(log) => (log, false),
            DirectoryName::Future(log) => (log, true),
            DirectoryName::Deleted | DirectoryName::Stray { .. } => {
                left_out.push(entry.name);
                continue;
            }
        };
        if topic_partition.topic.as_str() == METADATA_TOPIC {
            continue;
        }
        let at = |offsets: &BTreeMap<TopicPartition, Offset>| {
            offsets.get(&topic_partition).copied().filter(|offset| offset.0 >= 0)
        };
        let log_start = at(&log_starts).unwrap_or(Offset::ZERO);
        let segments = segments_in(disk, &folder, log_start)?;
        logs.push(KafkaLog {
            topic_id: read_partition_metadata(disk, &folder)?,
            folder,
            is_future,
            high_watermark: at(&high_watermarks),
            log_start: segments.first().map_or(log_start, |first| first.base_offset.max(log_start)),
            recovery_point: marker.is_none().then(|| at(&recovery_points).unwrap_or(Offset::ZERO)),
            compacted: at(&compacted),
            segments,
            topic_partition,
        });
    }
    let broker_epoch = marker.as_deref().and_then(epoch_in_marker);
    let (path, is_clean) = (directory.to_owned(), marker.is_some());
    Ok(KafkaDirectory { path, is_clean, broker_epoch, logs, left_out })
}

fn epoch_in_marker(marker: &[u8]) -> Option<BrokerEpoch> {
    let json: serde_json::Value = serde_json::from_slice(marker).ok()?;
    json.get("brokerEpoch")?.as_i64().filter(|epoch| *epoch >= 0).map(BrokerEpoch)
}

/// The offset with which the names of a segment's files begin.
fn offset_in_name(name: &str) -> Option<Offset> {
    base_offset_of(&format!("{}{LOG_SUFFIX}", name.split('.').next()?))
}

/// Lists the segments of a log. Kafka's cleaner writes `.cleaned` files, renames them to `.swap`, renames the
/// old segments to `.deleted`, and then moves the new files into place. So a `.swap` file counts, in the place of
/// the segments that it covers, unless a `.cleaned` one at or below it shows that the second step was not over.
fn segments_in(
    disk: &dyn Disk,
    folder: &Path,
    log_start: Offset,
) -> Result<Vec<KafkaSegment>, ImportError> {
    let entries = disk.list(folder).map_err(StorageError::io("list", folder))?;
    let names = || entries.iter().map(|entry| entry.name.as_str());
    let ending = |suffix: &'static str| names().filter(move |name| name.ends_with(suffix));
    let undecided = ending(CLEANED_SUFFIX).filter_map(offset_in_name).min();
    let swapped: BTreeSet<Offset> = ending(SWAP_SUFFIX).filter_map(offset_in_name).collect();
    let mut files: BTreeMap<Offset, PathBuf> =
        names().filter_map(|name| Some((base_offset_of(name)?, folder.join(name)))).collect();
    for name in ending(SWAP_SUFFIX) {
        let base = name.strip_suffix(SWAP_SUFFIX).and_then(base_offset_of);
        let Some(base) = base.filter(|base| undecided.is_none_or(|from| *base < from)) else {
            continue;
        };
        let path = folder.join(name);
        let mut walk = Walk::open(disk, &path, base, SCAN_BYTES)?;
        while walk.step(false)?.is_ok() {}
        let covered = base..walk.next_offset;
        files.retain(|old, _| !covered.contains(old));
        files.insert(base, path);
    }
    if let Some((&first, _)) = files.range(..=log_start).next_back() {
        files = files.split_off(&first);
    }
    let mut segments = Vec::with_capacity(files.len());
    for (base_offset, path) in files {
        let mut walk = Walk::open(disk, &path, base_offset, HEADER_BYTES as u64)?;
        // This refuses the old formats. Damage is judged when the log is read.
        let _ = walk.step(false)?;
        let (size_bytes, is_swapped) = (walk.file_bytes, swapped.contains(&base_offset));
        segments.push(KafkaSegment { path, base_offset, size_bytes, is_swapped });
    }
    Ok(segments)
}
