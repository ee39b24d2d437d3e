//! The ends of a directory's logs, in a file in the machine's memory (rule `unclean`). The running marker's stamp
//! shows a rollback only once it has risen after the snapshot. Until then, a log that ends too early shows it. It also
//! shows that a file has lost records which no checkpoint has noted yet.

use std::collections::BTreeMap;
use std::io::{self, IoSlice};
use std::path::PathBuf;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use uuid::Uuid;

use ottla_storage::{Disk, DiskFile, OpenMode};
use ottla_types::{Offset, PartitionId, TopicId, TopicIdPartition};

/// The stamp, the topic id, the partition and the end. No entry spans two pages, so none is torn.
const ENTRY_BYTES: usize = 64;
/// Bounds the file at 16 MiB. Later logs take the places of the earliest.
const MOST_ENTRIES: u64 = 1 << 18;

/// The file of one directory, in which each log has an entry.
#[derive(Debug, Default)]
pub(crate) struct LogEnds {
    /// Unset while the directory is being opened, and on a machine without such memory.
    kept: OnceLock<Kept>,
    entries: AtomicU64,
    stamp: AtomicI64,
}

#[derive(Debug)]
struct Kept {
    disk: Arc<dyn Disk>,
    file: Arc<dyn DiskFile>,
    /// The stamp's file, without which a kill is unclean.
    stamp_path: PathBuf,
}

/// The place of a log's entry, from its first change on.
#[derive(Debug, Default)]
pub(crate) struct EntryPosition(OnceLock<u64>);

impl LogEnds {
    /// Begins an empty file beside that of the stamp.
    pub(crate) fn begin(
        &self,
        disk: &Arc<dyn Disk>,
        stamp_path: PathBuf,
        stamp: i64,
    ) -> io::Result<()> {
        let file = disk.open(&path_beside(&stamp_path), OpenMode::Create)?;
        file.set_len(0)?;
        self.note_stamp(stamp);
        self.kept.get_or_init(|| Kept { disk: Arc::clone(disk), file, stamp_path });
        Ok(())
    }

    /// False before [`Self::begin`] has succeeded.
    pub(crate) fn is_kept(&self) -> bool {
        self.kept.get().is_some()
    }

    /// Takes in the running marker's new stamp.
    pub(crate) fn note_stamp(&self, stamp: i64) {
        self.stamp.store(stamp, Ordering::Release);
    }

    /// Notes a log's new end, before anybody is told of it. The caller holds the log's writer.
    pub(crate) fn note(&self, position: &EntryPosition, log: TopicIdPartition, end: Offset) {
        let Some(kept) = self.kept.get() else { return };
        let next = || self.entries.fetch_add(1, Ordering::Relaxed) % MOST_ENTRIES;
        let position = *position.0.get_or_init(|| next() * ENTRY_BYTES as u64);
        let mut entry = [0; ENTRY_BYTES];
        entry[..8].copy_from_slice(&self.stamp.load(Ordering::Acquire).to_be_bytes());
        entry[8..24].copy_from_slice(log.topic_id.0.as_bytes());
        entry[24..28].copy_from_slice(&log.partition.0.to_be_bytes());
        entry[28..36].copy_from_slice(&end.0.to_be_bytes());
        if kept.file.write_at(&[IoSlice::new(&entry)], position).is_err() {
            // The next stamp fails then, and warns.
            kept.disk.remove_file(&kept.stamp_path).unwrap_or_default();
        }
    }
}

pub(crate) fn path_beside(stamp_path: &std::path::Path) -> PathBuf {
    stamp_path.with_extension("ends")
}

/// The end of a log after its last change.
#[derive(Debug, Clone, Copy)]
pub(crate) struct NotedEnd {
    pub(crate) end: Offset,
    /// True if the last stamp does not cover the change yet.
    pub(crate) is_recent: bool,
}

/// Returns the last entry of each log. An entry's stamp may be one behind the marker's.
pub(crate) fn noted(content: &[u8], last_stamp: i64) -> BTreeMap<TopicIdPartition, NotedEnd> {
    let entries = content.as_chunks::<ENTRY_BYTES>().0.iter().filter_map(|entry| {
        let (stamp, entry) = entry.split_first_chunk()?;
        let (topic_id, entry) = entry.split_first_chunk()?;
        let (partition, entry) = entry.split_first_chunk()?;
        let log = TopicIdPartition {
            topic_id: TopicId(Uuid::from_bytes(*topic_id)),
            partition: PartitionId(i32::from_be_bytes(*partition)),
        };
        Some((i64::from_be_bytes(*stamp), log, Offset(i64::from_be_bytes(*entry.first_chunk()?))))
    });
    let mut entries: Vec<_> = entries.collect();
    // A replica that has left and come back has two.
    entries.sort_by_key(|(stamp, ..)| *stamp);
    let is_recent = |stamp| stamp >= last_stamp.saturating_sub(1);
    let noted = |(stamp, log, end)| (log, NotedEnd { end, is_recent: is_recent(stamp) });
    entries.into_iter().map(noted).collect()
}
