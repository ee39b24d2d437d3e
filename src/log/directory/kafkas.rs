//! Recognises what Kafka wrote, which Ottla cannot read as its own.

use std::path::Path;

use crate::known::names::DirectoryName;
use ottla_storage::Disk;

/// Files that only Kafka writes into a data directory: its tool for formatting, or a broker.
const IN_DIRECTORIES: [&str; 6] = [
    "__cluster_metadata-0/00000000000000000000-0000000000.checkpoint",
    "bootstrap.checkpoint",
    "cleaner-offset-checkpoint",
    "log-start-offset-checkpoint",
    "recovery-point-offset-checkpoint",
    "replication-offset-checkpoint",
];
/// What only Kafka puts beside the segments of a log. Copies often lack some of it.
const BESIDE_SEGMENTS: [&str; 5] =
    ["leader-epoch-checkpoint", ".index", ".timeindex", ".txnindex", ".snapshot"];

/// True if Kafka wrote the log in that directory.
pub(crate) fn is_kafkas_log(disk: &dyn Disk, log: &Path) -> bool {
    let entries = disk.list(log).unwrap_or_default();
    entries.iter().any(|entry| BESIDE_SEGMENTS.iter().any(|end| entry.name.ends_with(end)))
}

/// Returns what shows that Kafka wrote into a data directory, if it did.
pub fn trace_of_kafka(disk: &dyn Disk, directory: &Path) -> Option<String> {
    if let Some(name) = IN_DIRECTORIES.iter().find(|name| disk.exists(&directory.join(name))) {
        return Some((*name).to_owned());
    }
    let entries = disk.list(directory).unwrap_or_default().into_iter();
    // Kafka's stray logs stay in a directory that has become Ottla's.
    let is_log = |name: &str| {
        !matches!(DirectoryName::parse(name), Some(DirectoryName::Stray { .. }) | None)
    };
    let mut logs = entries.filter(|it| it.is_dir && is_log(&it.name));
    logs.find(|log| is_kafkas_log(disk, &directory.join(&log.name))).map(|log| log.name)
}
