//! Tells whose a data directory is, and where Ottla's files lie in it.

use std::path::{Path, PathBuf};

use crate::error::TakeoverError;
use crate::identity::{is_sealed, is_written_by_java};
use crate::journal::{Journal, Stage, exists, nested_root};
use crate::kafka_files::TO_KAFKA_REPORT;
use ottla_config::BrokerConfig;
use ottla_log::{CATALOG, trace_of_kafka};
use ottla_storage::Disk;

/// Whose a data directory is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Owner {
    /// It is an ordinary one of Ottla's, or new.
    Ottla,
    Kafka,
    TakenOver(Stage),
}

/// Returns each of a node's directories once, the one with the metadata first.
pub fn directories(config: &BrokerConfig) -> Vec<PathBuf> {
    let metadata = &config.metadata_log_dir;
    let others = config.log_dirs.iter().filter(|path| *path != metadata);
    std::iter::once(metadata).chain(others).cloned().collect()
}

/// Tells whose a directory is.
///
/// # Errors
/// Its journal cannot be read.
pub fn owner(disk: &dyn Disk, directory: &Path) -> Result<Owner, TakeoverError> {
    if let Some(Journal { stage, .. }) = Journal::read(disk, directory)? {
        let is_finishing = stage == Stage::Taken && is_sealed(disk, directory)?;
        return Ok(Owner::TakenOver(if is_finishing { Stage::Finishing } else { stage }));
    }
    let is_kafkas = !exists(disk, &directory.join(CATALOG))?
        && (trace_of_kafka(disk, directory).is_some()
            || is_written_by_java(disk, directory)
            || exists(disk, &directory.join(TO_KAFKA_REPORT))?
            || exists(disk, &nested_root(directory))?);
    Ok(if is_kafkas { Owner::Kafka } else { Owner::Ottla })
}

/// Returns all of a node's directories with their owners, the one with the metadata first.
pub(super) fn owners(
    config: &BrokerConfig,
    disk: &dyn Disk,
) -> Result<Vec<(PathBuf, Owner)>, TakeoverError> {
    let with_owner = |path: PathBuf| owner(disk, &path).map(|owner| (path, owner));
    directories(config).into_iter().map(with_owner).collect()
}

/// Returns where Ottla's files of a directory lie: in it, or in its nested root.
///
/// # Errors
/// The directory is Kafka's, or the files are being moved or deleted.
pub fn own_root(disk: &dyn Disk, directory: &Path) -> Result<PathBuf, TakeoverError> {
    match owner(disk, directory)? {
        Owner::Ottla => Ok(directory.to_owned()),
        Owner::TakenOver(Stage::Taken | Stage::Finishing) => Ok(nested_root(directory)),
        Owner::TakenOver(Stage::MovingUp | Stage::Discarding) => {
            Err(TakeoverError::Interrupted(directory.to_owned()))
        }
        Owner::Kafka => Err(TakeoverError::StillKafkas(directory.to_owned())),
    }
}
