//! The partitions of one broker under Kafka: what it needs to load them, and the files that it
//! leaves beside their segments.

use std::collections::BTreeMap;
use std::path::Path;

use bytes::Bytes;
use ottla_record::{Batch, EndTransactionMarker, batches};
use ottla_storage::{Disk, MemoryDisk};
use ottla_types::{ProducerId, Random};

use super::Failure;
use crate::round_trip::files::{DATA, Files};

/// The bytes between two entries of an offset index. Few, as the segments are short.
const INDEX_INTERVAL_BYTES: usize = 400;

/// The ways in which Kafka leaves a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Left {
    /// As the way back has written it.
    Untouched,
    /// With indexes that Kafka has built.
    Reindexed,
    /// Without indexes and snapshots, as after somebody has deleted them.
    Bare,
    /// With records in its last segment.
    Unrolled,
}

/// True if Kafka would not refuse the directory before it opens a log.
pub fn would_start(files: &Files) -> bool {
    let meta = files.0.get(&Path::new(DATA).join("meta.properties"));
    let meta = String::from_utf8_lossy(meta.map_or(&[][..], |bytes| &bytes[..]));
    // In Java a backslash joins two lines, and the last value of a key counts.
    let meta = meta.replace("\\\n", "");
    meta.lines().rev().find(|line| line.starts_with("version")) == Some("version=1")
}

/// Loads every partition on the disk, and leaves it in one of several ways. If Kafka `is_killed`, it
/// leaves no sign of a clean shutdown.
pub fn run(disk: &MemoryDisk, is_killed: bool, random: &dyn Random) -> Result<(), Failure> {
    let files = Files::of_kafka(disk)?;
    if !would_start(&files) {
        return Err("Kafka refuses the directory".into());
    }
    for entry in disk.list(Path::new(DATA))?.iter().filter(|entry| entry.is_dir) {
        let (topic, last) = entry.name.rsplit_once('-').unwrap_or_default();
        if topic == "__cluster_metadata" || ["delete", "stray", "future"].contains(&last) {
            continue;
        }
        if last.parse::<u32>().is_err() {
            return Err(format!("Kafka does not start beside the folder {}", entry.name).into());
        }
        let ways = [Left::Untouched, Left::Reindexed, Left::Reindexed, Left::Bare, Left::Unrolled];
        let left = ways[usize::try_from(random.below(ways.len() as u64))?];
        let folder = Path::new(DATA).join(&entry.name);
        let start = log_start(&files, &format!("{topic} {last} "))?;
        load(disk, &files, &folder, start, left)
            .map_err(|error| format!("{}: {error}", entry.name))?;
        disk.sync_dir(&folder)?;
    }
    let clean = Path::new(DATA).join(".kafka_cleanshutdown");
    if is_killed && disk.exists(&clean) {
        disk.remove_file(&clean)?;
    }
    Ok(disk.sync_dir(Path::new(DATA))?)
}

/// Returns the start of the log whose line in the checkpoint begins with `name`.
fn log_start(files: &Files, name: &str) -> Result<i64, Failure> {
    let checkpoint = files.0.get(&Path::new(DATA).join("log-start-offset-checkpoint"));
    let text = String::from_utf8_lossy(checkpoint.map_or(&[][..], |bytes| &bytes[..]));
    Ok(text.lines().find_map(|line| line.strip_prefix(name)).unwrap_or("0").parse()?)
}

fn load(
    disk: &MemoryDisk,
    files: &Files,
    folder: &Path,
    start: i64,
    left: Left,
) -> Result<(), Failure> {
    if !files.0.contains_key(&folder.join("partition.metadata")) {
        return Err("it does not name its topic's id".into());
    }
    let (mut open, mut end) = (Open::new(), None);
    let segments = files.named(folder, "log");
    for (nth, (name, bytes)) in (1..).zip(&segments) {
        let path = |extension: &str| folder.join(format!("{name}.{extension}"));
        let remove = |extensions: &[&str]| {
            let mut there = extensions.iter().map(|it| path(it)).filter(|it| disk.exists(it));
            there.try_for_each(|file| disk.remove_file(&file))
        };
        let base = name.parse()?;
        let indexes = Indexes::of(base, bytes, &mut open)?;
        // Kafka trusts the indexes of a segment if it finds the first of them.
        let written = files.0.get(&path("txnindex")).map_or(&[][..], |bytes| &bytes[..]);
        let (written, wanted) = (markers(written, start), markers(&indexes.aborted, start));
        if files.0.contains_key(&path("index")) && !wanted.iter().all(|it| written.contains(it)) {
            return Err(format!("{name}.txnindex has aborts at {written:?}, not {wanted:?}").into());
        }
        match left {
            Left::Reindexed => {
                disk.write_atomic(&path("index"), &indexes.offsets)?;
                disk.write_atomic(&path("timeindex"), &indexes.times)?;
                if !indexes.aborted.is_empty() {
                    disk.write_atomic(&path("txnindex"), &indexes.aborted)?;
                }
            }
            Left::Bare => remove(&["index", "timeindex", "txnindex", "snapshot"])?,
            Left::Unrolled if nth == segments.len() && bytes.is_empty() && end == Some(base) => {
                remove(&["log", "index", "timeindex", "txnindex"])?;
            }
            Left::Unrolled | Left::Untouched => {}
        }
        end = indexes.end;
    }
    Ok(())
}

/// Returns the offsets of the markers in a transaction index, from `start` on.
fn markers(index: &[u8], start: i64) -> Vec<i64> {
    // An entry has a version, a producer, the first offset, the marker's, and the last stable one.
    let offsets =
        index.as_chunks::<34>().0.iter().filter_map(|entry| entry[18..26].try_into().ok());
    offsets.map(i64::from_be_bytes).filter(|offset| *offset >= start).collect()
}

/// The index files of one segment.
#[derive(Debug, Default)]
struct Indexes {
    offsets: Vec<u8>,
    times: Vec<u8>,
    aborted: Vec<u8>,
    /// The offset after its last batch, if it has one.
    end: Option<i64>,
}

/// The first offsets of the transactions that are open.
type Open = BTreeMap<ProducerId, i64>;

impl Indexes {
    fn of(base: i64, segment: &Bytes, open: &mut Open) -> Result<Indexes, Failure> {
        let mut indexes = Indexes::default();
        let (mut position, mut indexed_at) = (0, 0);
        // The greatest timestamp with its relative offset, and the last one in the index.
        let (mut latest, mut indexed) = ((-1, 0), -1);
        for batch in batches(segment) {
            let batch = batch?;
            batch.verify_crc()?;
            let relative = i32::try_from(batch.header.last_offset().0 - base)?;
            if batch.header.max_timestamp.0 > latest.0 {
                latest = (batch.header.max_timestamp.0, relative);
            }
            let is_due = position - indexed_at > INDEX_INTERVAL_BYTES;
            if is_due {
                indexes.offsets.extend(relative.to_be_bytes());
                indexes.offsets.extend(i32::try_from(position)?.to_be_bytes());
                indexed_at = position;
            }
            position += batch.header.size_bytes();
            if (is_due || position == segment.len()) && latest.0 > indexed {
                indexes.times.extend(latest.0.to_be_bytes());
                indexes.times.extend(latest.1.to_be_bytes());
                indexed = latest.0;
            }
            indexes.follow_transactions(&batch, open)?;
            indexes.end = Some(batch.header.next_offset().0);
        }
        Ok(indexes)
    }

    fn follow_transactions(&mut self, batch: &Batch, open: &mut Open) -> Result<(), Failure> {
        let (producer, offset) = (batch.header.producer_id, batch.header.base_offset.0);
        if !batch.header.is_control() {
            if batch.header.is_transactional() {
                open.entry(producer).or_insert(offset);
            }
            return Ok(());
        }
        let Some(record) = batch.records()?.pop() else { return Ok(()) };
        let Some(marker) = EndTransactionMarker::of(&record)? else { return Ok(()) };
        if let Some(first) = open.remove(&producer).filter(|_| !marker.committed) {
            let stable = open.values().copied().min().unwrap_or(offset + 1);
            self.aborted.extend(0_i16.to_be_bytes());
            self.aborted.extend([producer.0, first, offset, stable].map(i64::to_be_bytes).concat());
        }
        Ok(())
    }
}
