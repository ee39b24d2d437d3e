//! Finishes replacements of segments that a crash interrupted; see `replace`.
//!
//! | found | meaning | action |
//! |---|---|---|
//! | `w` in the catalog | decided | remove the old files, rename `.swap` if it is still there |
//! | `.swap`, no `w`, the catalog knows the log | not decided | remove it |
//! | `.swap`, the catalog was lost | perhaps decided | move it into place if all of it is valid |
//! | `.cleaned` | was being written | remove it |

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use crate::directory::to_open::LogToOpen;
use crate::error::{ReadError, StorageError};
use crate::inspect::SegmentReader;
use crate::segment::{CLEANED_SUFFIX, SWAP_SUFFIX, base_offset_of, file_name};
use crate::shared::DirectoryShared;
use crate::stored::{self, StoredLog};
use ottla_storage::Disk;
use ottla_types::{Offset, TopicIdPartition};

/// The files in a log's directory that concern replacements.
#[derive(Debug, Default)]
struct Files {
    segments: Vec<Offset>,
    swaps: Vec<Offset>,
    cleaned: Vec<PathBuf>,
}

/// Finishes or undoes the replacements in a log's directory, durably. `known` is true if the
/// catalog knows the log.
pub(crate) fn finish_swaps(
    shared: &Arc<DirectoryShared>,
    log: &LogToOpen,
    stored: &StoredLog,
    known: bool,
) -> Result<(), StorageError> {
    let (disk, path) = (&*shared.disk, &log.path);
    let files = list(disk, path)?;
    if files.swaps.is_empty() && files.cleaned.is_empty() && stored.swaps.is_empty() {
        return Ok(());
    }
    tracing::info!(log = %log.topic_partition, decided = stored.swaps.len(), "finishing replacements");
    for cleaned in &files.cleaned {
        disk.remove_file(cleaned).map_err(StorageError::io("remove", cleaned))?;
    }
    let mut decided: BTreeMap<Offset, Offset> = stored.swaps.clone();
    for &base in &files.swaps {
        if decided.contains_key(&base) {
            continue;
        }
        let swap = swap_path(path, base);
        match if known { None } else { covered_by(disk, &swap)? } {
            Some(next_offset) => {
                decided.insert(base, next_offset);
            }
            None => {
                ottla_types::reached!("log: recovery drops an undecided swap");
                disk.remove_file(&swap).map_err(StorageError::io("remove", &swap))?
            }
        }
    }
    for (&base, &next_offset) in &decided {
        finish(shared, path, &files, base, next_offset)?;
    }
    disk.sync_dir(path).map_err(StorageError::io("sync", path))?;
    forget(shared, log, stored)
}

fn list(disk: &dyn Disk, path: &Path) -> Result<Files, StorageError> {
    let mut files = Files::default();
    for entry in disk.list(path).map_err(StorageError::io("list", path))? {
        if let Some(base) = base_offset_of(&entry.name) {
            files.segments.push(base);
        } else if let Some(base) = entry.name.strip_suffix(SWAP_SUFFIX).and_then(base_offset_of) {
            files.swaps.push(base);
        } else if entry.name.ends_with(CLEANED_SUFFIX) {
            files.cleaned.push(path.join(entry.name));
        }
    }
    Ok(files)
}

fn swap_path(path: &Path, base: Offset) -> PathBuf {
    path.join(format!("{}{SWAP_SUFFIX}", file_name(base)))
}

/// Returns the offset after the last batch, if all batches of the file are valid. One that cannot be read may be the
/// only copy of its records, so that is an error.
fn covered_by(disk: &dyn Disk, path: &Path) -> Result<Option<Offset>, StorageError> {
    let mut next_offset = None;
    for batch in SegmentReader::open(disk, path)? {
        match batch {
            Ok(batch) if batch.is_valid => next_offset = Some(batch.batch.header.next_offset()),
            Err(ReadError::Io { path, source }) => {
                return Err(StorageError::Io { action: "read", path, source });
            }
            Ok(_) | Err(_) => return Ok(None),
        }
    }
    Ok(next_offset)
}

/// Removes the old files before it moves the new one: once that is in place, none of them is left.
fn finish(
    shared: &Arc<DirectoryShared>,
    path: &Path,
    files: &Files,
    base: Offset,
    next_offset: Offset,
) -> Result<(), StorageError> {
    for &covered in files.segments.iter().filter(|&&at| at > base && at < next_offset) {
        shared.discard_file(&path.join(file_name(covered)), Duration::ZERO)?;
    }
    if files.swaps.contains(&base) {
        ottla_types::reached!("log: recovery finishes a decided swap");
        let (swap, place) = (swap_path(path, base), path.join(file_name(base)));
        shared.disk.rename(&swap, &place).map_err(StorageError::io("rename", &swap))?;
    }
    Ok(())
}

fn forget(
    shared: &Arc<DirectoryShared>,
    log: &LogToOpen,
    stored: &StoredLog,
) -> Result<(), StorageError> {
    if stored.swaps.is_empty() {
        return Ok(());
    }
    let partition = log.topic_partition.partition;
    let id = TopicIdPartition { topic_id: log.topic_id, partition };
    let forgotten = shared.gate.durably(|batch| {
        for &base in stored.swaps.keys() {
            stored::delete_swap(batch, id, base);
        }
    });
    forgotten.map_err(StorageError::from)
}
