//! How far a node is on its way to Kafka, by the files in its metadata directory.

use std::io::ErrorKind;

use crate::to_kafka::error::ToKafkaError;
use crate::to_kafka::report::Report;
use ottla_config::BrokerConfig;
use ottla_kraft::METADATA_FOLDER;
use ottla_log::to_kafka::Barrier;
use ottla_log::{CATALOG, LOCK, NEST, StorageError};
use ottla_storage::{DirLock, Disk};

/// The node's report. It stays after the conversion, as other nodes may still need it.
pub(super) const REPORT: &str = "to-kafka.report";
/// The id of the snapshot with which the node is converted.
pub(super) const SNAPSHOT_ID: &str = "to-kafka.id";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Progress {
    NotBegun,
    Prepared,
    Switching,
    /// It is Kafka's, and no broker has run on it since.
    Converted,
}

impl Progress {
    pub fn of(config: &BrokerConfig, disk: &dyn Disk) -> Result<Progress, StorageError> {
        let path = &config.metadata_log_dir;
        // Whoever starts on the snapshot puts files beside it, or a nested root beside its folder.
        let is_untouched = || {
            let files = disk.list(&path.join(METADATA_FOLDER)).unwrap_or_default();
            matches!(files.as_slice(), [file] if file.name.ends_with(".checkpoint"))
                && !disk.exists(&path.join(CATALOG))
                && !disk.exists(&path.join(NEST))
        };
        Ok(match Barrier::read(disk, path)? {
            Some(Barrier::Prepared) => Progress::Prepared,
            Some(Barrier::Switching) => Progress::Switching,
            None if disk.exists(&path.join(SNAPSHOT_ID)) && is_untouched() => Progress::Converted,
            None => Progress::NotBegun,
        })
    }
}

/// Refuses a node that is on its way to Kafka.
///
/// # Errors
/// It is, and this is how to go on.
pub fn refuse_half_way(config: &BrokerConfig, disk: &dyn Disk) -> Result<(), ToKafkaError> {
    let path = &config.metadata_log_dir;
    match Barrier::read(disk, path)? {
        Some(Barrier::Prepared) => Err(ToKafkaError::Prepared(path.clone())),
        Some(Barrier::Switching) => Err(ToKafkaError::Switching(path.clone())),
        None => Ok(()),
    }
}

/// Keeps another run of this tool away from the node.
pub(super) fn lock(
    config: &BrokerConfig,
    disk: &dyn Disk,
) -> Result<Box<dyn DirLock>, ToKafkaError> {
    let path = &config.metadata_log_dir;
    disk.lock(&path.join(LOCK)).map_err(|error| match error.kind() {
        ErrorKind::WouldBlock => ToKafkaError::InUse(path.clone()),
        _ => StorageError::io("lock", path)(error).into(),
    })
}

pub(super) fn read(
    config: &BrokerConfig,
    disk: &dyn Disk,
    name: &str,
) -> Result<Vec<u8>, StorageError> {
    let path = config.metadata_log_dir.join(name);
    disk.read(&path).map_err(StorageError::io("read", &path))
}

pub(super) fn write(
    config: &BrokerConfig,
    disk: &dyn Disk,
    name: &str,
    content: &[u8],
) -> Result<(), StorageError> {
    let path = config.metadata_log_dir.join(name);
    disk.write_private(&path, content).map_err(StorageError::io("write", &path))
}

/// Returns the report of a node that was prepared.
pub(super) fn own_report(config: &BrokerConfig, disk: &dyn Disk) -> Result<Report, ToKafkaError> {
    let node = config.node_id;
    let report = Report::decode(&read(config, disk, REPORT)?);
    let report = report.map_err(|reason| ToKafkaError::BadReport { node, reason })?;
    if report.node_id != node {
        return Err(ToKafkaError::OtherDirectories(node));
    }
    Ok(report)
}
