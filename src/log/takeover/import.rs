//! Builds the directory: a folder for each log, with links to Kafka's segments, and a catalog that knows all
//! of them up to their ends. Opening it then reads no segment.
//!
//! A log's last segment is copied, since both brokers append to it. A thousand logs would mean hundreds of
//! gigabytes, so beyond [`COPIED_BYTES`] the larger ones are linked too, and their logs go on in a new segment.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::catalog_gate::CatalogGate;
use crate::directory::LogEnvironment;
use crate::directory::marker::Markers;
use crate::directory::meta_properties::{MetaProperties, replace_partition_metadata};
use crate::directory::opening::CATALOG;
use crate::error::StorageError;
use crate::known::index::SegmentIndex;
use crate::known::names::log_name;
use crate::known::owner::LogOwner;
use crate::segment::file_name;
use crate::stored::format::{Progress, SegmentEntry};
use crate::stored::{self, StoredLog};
use crate::takeover::error::ImportError;
use crate::takeover::indexed::Contents;
use crate::takeover::state::{FoundSegment, LogState, state_of};
use crate::takeover::survey::{KafkaDirectory, KafkaLog, room_beyond};
use ottla_storage::{Disk, OpenMode, share_out};
use ottla_types::{
    BrokerEpoch, LeaderEpoch, Offset, TimestampMs, TopicId, TopicIdPartition, TopicPartition,
};

/// The most that is copied of a directory's last segments, if they could be linked.
const COPIED_BYTES: u64 = 2 << 30;
/// The least number of logs that are taken at a time. They mostly wait for the disk.
const LOGS_AT_A_TIME: usize = 8;

/// The directory to build.
#[derive(Debug, Clone)]
pub struct ImportOptions {
    /// It must be missing or empty, and should be on the file system of Kafka's directory.
    pub root: PathBuf,
    pub meta: MetaProperties,
    /// The owner of all logs.
    pub owner: LogOwner,
    /// With an epoch the directory opens as after a clean shutdown in it, otherwise as unclean.
    pub broker_epoch: Option<BrokerEpoch>,
}

/// What came along.
#[derive(Debug, Clone, Default)]
pub struct Imported {
    pub logs: Vec<ImportedLog>,
}

/// A log that came along.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImportedLog {
    pub topic_partition: TopicPartition,
    pub topic_id: TopicId,
    pub log_start: Offset,
    pub log_end: Offset,
    pub last_epoch: Option<LeaderEpoch>,
    /// The number of segments that have batches.
    pub segments: usize,
    pub size_bytes: u64,
    /// The part of that which is not linked.
    pub copied_bytes: u64,
    /// The part of that which was read.
    pub scanned_bytes: u64,
    /// Sentences on what is missing at its end.
    pub notes: Vec<String>,
}

impl Imported {
    pub fn size_bytes(&self) -> u64 {
        self.logs.iter().map(|log| log.size_bytes).sum()
    }

    pub fn copied_bytes(&self) -> u64 {
        self.logs.iter().map(|log| log.copied_bytes).sum()
    }

    pub fn scanned_bytes(&self) -> u64 {
        self.logs.iter().map(|log| log.scanned_bytes).sum()
    }

    pub fn notes(&self) -> Vec<String> {
        self.logs.iter().flat_map(|log| log.notes.iter().cloned()).collect()
    }
}

/// Builds an Ottla directory with the logs that `kafka` lists, each under its partition's name. Blocks until all of it
/// is durable. After an error or a crash the directory is good for nothing.
pub fn import(
    kafka: &KafkaDirectory,
    options: &ImportOptions,
    environment: &LogEnvironment,
) -> Result<Imported, ImportError> {
    let spare_bytes = kafka.spare_bytes(&*environment.disk)?;
    import_copying(kafka, options, environment, COPIED_BYTES.min(spare_bytes / 2))
}

pub(super) fn import_copying(
    kafka: &KafkaDirectory,
    options: &ImportOptions,
    environment: &LogEnvironment,
    copied_bytes: u64,
) -> Result<Imported, ImportError> {
    let jobs = jobs(&kafka.logs, copied_bytes)?;
    let (disk, root) = (&*environment.disk, &options.root);
    disk.create_dir_all(root).map_err(StorageError::io("make", root))?;
    let catalog = (environment.catalog_opener)(&root.join(CATALOG)).map_err(StorageError::from)?;
    // Dropped before this returns, which closes the catalog: a thread that found no work may outlive the call.
    let gate = Arc::new(CatalogGate::new(catalog));
    let builder = Builder {
        disk: Arc::clone(&environment.disk),
        options: options.clone(),
        now: environment.clock.wall(),
        has_failed: AtomicBool::new(false),
    };
    let threads = environment.recovery_threads.max(LOGS_AT_A_TIME);
    let open = Arc::downgrade(&gate);
    let build = move |job: Job| builder.build_unless_failed(&job, &*open.upgrade()?);
    let built =
        share_out(&*environment.offload, threads, jobs, build).map_err(StorageError::from)?;
    let logs = built.into_iter().flatten().collect::<Result<_, _>>()?;

    let directory_id = options.meta.directory_id;
    gate.durably(|batch| stored::put_owner(batch, directory_id)).map_err(StorageError::from)?;
    // This syncs the names of the logs' folders too.
    options.meta.write(disk, root)?;
    if let Some(broker_epoch) = options.broker_epoch {
        let (disk, boot_id) = (Arc::clone(&environment.disk), environment.boot_id.clone());
        Markers { disk, directory: root.clone(), directory_id, boot_id }.end(broker_epoch)?;
    }
    Ok(Imported { logs })
}

struct Job {
    log: KafkaLog,
    topic_id: TopicId,
    copies_last: bool,
}

/// Chooses the logs whose last segments are copied: the smallest, up to `copied_bytes` together.
fn jobs(logs: &[KafkaLog], mut copied_bytes: u64) -> Result<Vec<Job>, ImportError> {
    let mut folders = BTreeMap::new();
    let mut jobs = Vec::with_capacity(logs.len());
    for log in logs {
        if let Some(other) = folders.insert(&log.topic_partition, &log.folder) {
            return Err(ImportError::Twice(other.clone(), log.folder.clone()));
        }
        let topic_id = log.topic_id.ok_or_else(|| ImportError::NoTopicId(log.folder.clone()))?;
        jobs.push(Job { log: log.clone(), topic_id, copies_last: false });
    }
    let mut by_size: Vec<&mut Job> = jobs.iter_mut().collect();
    by_size.sort_by_key(|job| job.log.last_segment_bytes());
    for job in by_size {
        let Some(left) = copied_bytes.checked_sub(job.log.last_segment_bytes()) else { break };
        (job.copies_last, copied_bytes) = (true, left);
    }
    Ok(jobs)
}

struct Builder {
    disk: Arc<dyn Disk>,
    options: ImportOptions,
    now: TimestampMs,
    has_failed: AtomicBool,
}

impl Builder {
    fn build_unless_failed(
        &self,
        job: &Job,
        gate: &CatalogGate,
    ) -> Option<Result<ImportedLog, ImportError>> {
        if self.has_failed.load(Ordering::Relaxed) {
            return None;
        }
        Some(self.build(job, gate).inspect_err(|_| self.has_failed.store(true, Ordering::Relaxed)))
    }

    fn build(&self, job: &Job, gate: &CatalogGate) -> Result<ImportedLog, ImportError> {
        let (disk, log, topic_id) = (&*self.disk, &job.log, job.topic_id);
        let mut state = state_of(disk, log, job.copies_last, self.now)?;
        let folder = self.options.root.join(log_name(&log.topic_partition));
        disk.create_dir(&folder).map_err(StorageError::io("make", &folder))?;
        let mut stored = self.stored_log(log, &mut state);
        let (mut copied_bytes, mut has_active) = (0, false);
        for (number, segment) in state.segments.iter().enumerate() {
            let is_last = state.ends_with_records && number + 1 == state.segments.len();
            has_active = is_last && (job.copies_last || !segment.is_whole);
            let path = folder.join(file_name(segment.base_offset));
            copied_bytes += if has_active || !segment.is_whole {
                self.copy(segment, &path)?
            } else {
                self.link(segment, &path)?
            };
            let modified = if has_active { None } else { self.time_for_retention(segment)? };
            put_segment(&mut stored, segment.base_offset, &segment.contents, modified);
        }
        if !has_active {
            let path = folder.join(file_name(state.log_end));
            disk.open(&path, OpenMode::Create).map_err(StorageError::io("make", &path))?;
            let (first_timestamp, index) = (TimestampMs::NONE, SegmentIndex::default());
            let empty =
                Contents { size_bytes: 0, next_offset: state.log_end, first_timestamp, index };
            put_segment(&mut stored, state.log_end, &empty, None);
        }
        // This syncs the names of the segments too.
        replace_partition_metadata(disk, &folder, topic_id)?;
        let id = TopicIdPartition { topic_id, partition: log.topic_partition.partition };
        gate.lazily(|batch| stored::put_log(batch, id, &stored)).map_err(StorageError::from)?;
        Ok(ImportedLog {
            topic_partition: log.topic_partition.clone(),
            topic_id,
            log_start: log.log_start,
            log_end: state.log_end,
            last_epoch: state.epochs.latest().map(|latest| latest.epoch),
            segments: state.segments.len(),
            size_bytes: state.segments.iter().map(|segment| segment.contents.size_bytes).sum(),
            copied_bytes,
            scanned_bytes: state.scanned_bytes,
            notes: state.torn.into_iter().chain(lost_records(log, state.log_end)).collect(),
        })
    }

    /// All but the segments.
    fn stored_log(&self, log: &KafkaLog, state: &mut LogState) -> StoredLog {
        let (log_start, log_end) = (log.log_start, state.log_end);
        let progress = Progress {
            recovery_point: log_end.0,
            high_watermark: log.high_watermark.unwrap_or(log_start).min(log_end).max(log_start).0,
            log_start: log_start.0,
            highest_forgotten_producer: -1,
            // Kafka does not note which producers it has forgotten.
            producers_incomplete: log_end > Offset::ZERO,
            ..Progress::default()
        };
        StoredLog {
            topic_partition: Some(log.topic_partition.clone()),
            owner: Some(self.options.owner.clone()),
            progress: Some(progress),
            epochs: state.epochs.entries().to_vec(),
            producers: state.producers.states().clone(),
            aborted: std::mem::take(&mut state.aborted),
            // Kafka too starts anew if its cleaner's checkpoint is not of this log.
            compacted: log.compacted.filter(|compacted| *compacted <= log_end),
            ..StoredLog::default()
        }
    }

    /// Copies the segment where no link can be made. Returns the number of copied bytes.
    fn link(&self, segment: &FoundSegment, path: &Path) -> Result<u64, ImportError> {
        let source = &segment.source;
        match self.disk.hard_link(source, path) {
            Ok(()) => {}
            Err(error)
                if matches!(
                    error.kind(),
                    ErrorKind::CrossesDevices
                        | ErrorKind::PermissionDenied
                        | ErrorKind::Unsupported
                ) =>
            {
                tracing::warn!(path = %source.display(), %error, "cannot link the segment: it is copied");
                return self.copy(segment, path).map_err(|failure| match failure {
                    ImportError::NoRoom { .. } => {
                        ImportError::NoLink { path: source.clone(), reason: error.to_string() }
                    }
                    other => other,
                });
            }
            Err(error) => return Err(StorageError::io("link", source)(error).into()),
        }
        if !segment.is_synced {
            // The catalog will say that it is on the device.
            let synced = self.disk.open(path, OpenMode::Read).and_then(|file| file.sync_data());
            synced.map_err(StorageError::io("sync", source))?;
        }
        Ok(0)
    }

    fn copy(&self, segment: &FoundSegment, path: &Path) -> Result<u64, ImportError> {
        let (source, size_bytes) = (&segment.source, segment.contents.size_bytes);
        room_beyond(&*self.disk, &self.options.root, size_bytes)?;
        self.disk.copy_file(source, path, size_bytes).map_err(StorageError::io("copy", source))?;
        Ok(size_bytes)
    }

    /// Kafka's retention judges a segment without timestamps by the time of its file.
    fn time_for_retention(
        &self,
        segment: &FoundSegment,
    ) -> Result<Option<TimestampMs>, StorageError> {
        if segment.contents.index.max_timestamp() != TimestampMs::NONE {
            return Ok(None);
        }
        self.disk.modified(&segment.source).map_err(StorageError::io("time of", &segment.source))
    }
}

fn put_segment(
    log: &mut StoredLog,
    base: Offset,
    contents: &Contents,
    modified: Option<TimestampMs>,
) {
    let index = &contents.index;
    let marks = index.marks(contents.size_bytes);
    let count = i32::try_from(marks.len()).unwrap_or(i32::MAX);
    let entry = SegmentEntry {
        size_bytes: contents.size_bytes.cast_signed(),
        next_offset: contents.next_offset.0,
        first_timestamp: contents.first_timestamp.0,
        max_timestamp: index.max_timestamp().0,
        max_timestamp_position: index.max_timestamp_position().cast_signed(),
        marks: if index.is_loose() { 0 } else { count },
        loose_marks: if index.is_loose() { count } else { -1 },
        modified: modified.unwrap_or(TimestampMs::NONE).0,
        filed_marks: 0,
        filed_crc: 0,
    };
    log.segments.insert(base, entry);
    log.marks.insert(base, marks);
}

fn lost_records(log: &KafkaLog, log_end: Offset) -> Option<String> {
    let high_watermark = log.high_watermark.filter(|at| *at > log_end && !log.is_future)?;
    Some(format!(
        "{} ends at offset {log_end}, below the high watermark {high_watermark} that Kafka had stored: \
         this replica has lost committed records, and only another replica can bring them back",
        log.topic_partition
    ))
}
