//! Kafka's files in a data directory: which they are, and their removal.

use std::path::Path;

use crate::error::TakeoverError;
use ottla_log::{META_PROPERTIES, NEST, has_unique_digits};
use ottla_storage::{DirEntry, Disk};
use ottla_types::random::mix;

/// What `ottla storage to-kafka` leaves in a metadata directory.
pub(super) const TO_KAFKA_REPORT: &str = "to-kafka.report";

/// What Kafka keeps beside the folders of logs, but for `meta.properties` and `.lock`.
const BESIDE_LOGS: [&str; 9] = [
    ".kafka_cleanshutdown",
    "bootstrap.checkpoint",
    "cleaner-offset-checkpoint",
    "log-start-offset-checkpoint",
    "recovery-point-offset-checkpoint",
    "remote-log-index-cache",
    "replication-offset-checkpoint",
    "to-kafka.id",
    TO_KAFKA_REPORT,
];

pub(super) fn hash(seed: u64, bytes: impl AsRef<[u8]>) -> u64 {
    bytes.as_ref().iter().fold(seed, |sum, byte| mix(sum ^ u64::from(*byte)))
}

/// Deletes what Kafka wrote, durably. Anything else may be somebody's, and stays.
pub(super) fn delete(disk: &dyn Disk, directory: &Path) -> Result<(), TakeoverError> {
    // An attempt that was killed may not have synced the line that stops Kafka.
    disk.sync_dir(directory).map_err(TakeoverError::io("sync", directory))?;
    for entry in list(disk, directory)? {
        let path = directory.join(&entry.name);
        let name = entry.name.strip_suffix(".tmp").unwrap_or(&entry.name);
        let is_log = is_log_folder(&entry) && !is_set_aside(&entry.name);
        if BESIDE_LOGS.contains(&name) || (is_log && holds_a_log(disk, &path)?) {
            let removed =
                if entry.is_dir { disk.remove_dir_all(&path) } else { disk.remove_file(&path) };
            removed.map_err(TakeoverError::io("remove", &path))?;
        }
    }
    disk.sync_dir(directory).map_err(TakeoverError::io("sync", directory))
}

/// True for `TOPIC-PARTITION`, also with one of the endings of Kafka's.
pub(super) fn is_log_folder(entry: &DirEntry) -> bool {
    let Some((_, end)) = entry.name.rsplit_once('-') else { return false };
    let is_number = !end.is_empty() && end.bytes().all(|byte| byte.is_ascii_digit());
    let is_marked = ["delete", "future", "stray"].contains(&end) && entry.name.contains('.');
    entry.is_dir && entry.name != NEST && (is_number || is_marked)
}

/// True for a log folder that Kafka, Ottla or a person has set aside. No takeover has its records.
fn is_set_aside(name: &str) -> bool {
    let marked = name.strip_suffix("-delete").or(name.strip_suffix("-future"));
    name.ends_with("-stray") || marked.is_some_and(|rest| !has_unique_digits(rest))
}

/// Returns the names of the logs that [`delete`] leaves.
pub(super) fn kept_logs(disk: &dyn Disk, directory: &Path) -> Result<Vec<String>, TakeoverError> {
    let logs = list(disk, directory)?.into_iter().filter(is_log_folder);
    Ok(logs.map(|entry| entry.name).filter(|name| is_set_aside(name)).collect())
}

pub(super) fn is_segment(entry: &DirEntry) -> bool {
    has_offset(entry) && entry.name.ends_with(".log")
}

/// True if the name begins with an offset, as those of segments and their indexes do.
fn has_offset(entry: &DirEntry) -> bool {
    entry.name.bytes().take_while(u8::is_ascii_digit).count() == 20
}

/// False for a folder that is only named like a log, such as a data directory `disk-1` within
/// `metadata.log.dir`.
fn holds_a_log(disk: &dyn Disk, folder: &Path) -> Result<bool, TakeoverError> {
    let is_foreign = |entry: &DirEntry| entry.is_dir || entry.name == META_PROPERTIES;
    let is_of_a_log = |entry: &DirEntry| {
        let names = ["partition.metadata", "leader-epoch-checkpoint", "quorum-state"];
        has_offset(entry) || names.iter().any(|name| entry.name.starts_with(name))
    };
    let entries = list(disk, folder)?;
    Ok(entries.iter().all(is_of_a_log)
        || (entries.iter().any(is_of_a_log) && !entries.iter().any(is_foreign)))
}

pub(super) fn list(disk: &dyn Disk, folder: &Path) -> Result<Vec<DirEntry>, TakeoverError> {
    disk.list(folder).map_err(TakeoverError::io("list", folder))
}
