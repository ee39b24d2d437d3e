//! Finds the records that only Ottla's side of a directory has. It compares files and opens no log, so it
//! changes nothing, and works where a start is refused.

use std::path::Path;

use crate::error::TakeoverError;
use crate::journal::nested_root;
use crate::kafka_files::{is_log_folder, is_segment, list};
use ottla_kraft::METADATA_FOLDER;
use ottla_log::DAMAGED_SUFFIX;
use ottla_storage::{DirEntry, Disk, OpenMode};
use ottla_types::text::first_of;
use ottla_types::text::{count, size};

/// Two segments count as the same up to a position if so many bytes before it are.
const COMPARED_BYTES: u64 = 64 << 10;
const MOST_NAMES: usize = 20;

/// Returns a sentence on the records that a discard deletes in a directory.
pub(super) fn describe(disk: &dyn Disk, directory: &Path) -> String {
    let shown = directory.display();
    match changed_logs(disk, directory) {
        Ok(logs) if logs.is_empty() => format!("{shown} has no records that Kafka's files lack."),
        Ok(logs) => format!(
            "A discard deletes up to {} of records in {shown} that Kafka's files lack, in {}: {}.",
            size(logs.iter().map(|(_, bytes)| *bytes).sum()),
            count(logs.len(), "log"),
            first_of(
                logs.iter().map(|(name, bytes)| format!("{name} ({})", size(*bytes))),
                MOST_NAMES
            )
        ),
        Err(error) => format!("What a discard deletes in {shown} is not known: {error}."),
    }
}

/// Returns the logs with bytes that Kafka lacks, and the number of these.
fn changed_logs(disk: &dyn Disk, directory: &Path) -> Result<Vec<(String, u64)>, TakeoverError> {
    let (root, mut logs) = (nested_root(directory), Vec::new());
    for folder in list(disk, &root)? {
        if !is_log_folder(&folder) || folder.name == METADATA_FOLDER {
            continue;
        }
        let (ours, kafkas) = (root.join(&folder.name), directory.join(&folder.name));
        let mut bytes = 0;
        let has_records = |file: &DirEntry| is_segment(file) || file.name.ends_with(DAMAGED_SUFFIX);
        for file in list(disk, &ours)?.into_iter().filter(has_records) {
            let (own, other) = (ours.join(&file.name), kafkas.join(&file.name));
            bytes +=
                file.size_bytes - shared_bytes(disk, &own, &other, file.size_bytes).unwrap_or(0);
        }
        if bytes > 0 {
            logs.push((folder.name, bytes));
        }
    }
    Ok(logs)
}

/// Returns the length of the shorter file, if the other begins with it. Lengths alone do not tell: Kafka may
/// have appended too.
fn shared_bytes(disk: &dyn Disk, ours: &Path, kafkas: &Path, size_bytes: u64) -> Option<u64> {
    let ours = disk.open(ours, OpenMode::Read).ok()?;
    let kafkas = disk.open(kafkas, OpenMode::Read).ok()?;
    let end = kafkas.size_bytes().ok()?.min(size_bytes);
    let start = end.saturating_sub(COMPARED_BYTES);
    let length = usize::try_from(end - start).ok()?;
    (ours.read_vec_at(length, start).ok()? == kafkas.read_vec_at(length, start).ok()?)
        .then_some(end)
}
