//! The locks of a directory that is taken over.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use crate::error::TakeoverError;
use crate::journal::{nest, nested_root};
use ottla_log::LOCK;
use ottla_storage::{DirLock, Disk};

pub(super) type Locks = Vec<Box<dyn DirLock>>;

/// Takes Kafka's own lock of each directory, so that Kafka does not start on it.
///
/// # Errors
/// Kafka runs, or a node that has taken the directory over.
pub fn lock_out_kafka(
    disk: &dyn Disk,
    directories: &[PathBuf],
) -> Result<Vec<Box<dyn DirLock>>, TakeoverError> {
    directories.iter().map(|directory| lock_as_kafka(disk, directory)).collect()
}

pub(super) fn lock_as_kafka(
    disk: &dyn Disk,
    directory: &Path,
) -> Result<Box<dyn DirLock>, TakeoverError> {
    let path = directory.join(LOCK);
    disk.lock_as_java(&path).map_err(held(&path, TakeoverError::InUse(directory.to_owned())))
}

/// Refuses a directory on which Kafka runs, and creates no file for that.
pub(super) fn check_stopped(disk: &dyn Disk, directory: &Path) -> Result<(), TakeoverError> {
    match disk.exists(&directory.join(LOCK)) {
        true => lock_as_kafka(disk, directory).map(drop),
        false => Ok(()),
    }
}

/// True if a node of Ottla's has the nested root open.
pub(super) fn runs_ottla(disk: &dyn Disk, directory: &Path) -> bool {
    let path = nested_root(directory).join(LOCK);
    disk.exists(&path) && disk.lock(&path).is_err_and(|it| it.kind() == ErrorKind::WouldBlock)
}

/// Takes the turn to delete Kafka's files, or to move Ottla's into their place. Both at once would
/// delete Ottla's.
pub(super) fn lock_nest(
    disk: &dyn Disk,
    directory: &Path,
) -> Result<Box<dyn DirLock>, TakeoverError> {
    let path = nest(directory).join(LOCK);
    disk.lock(&path).map_err(held(&path, TakeoverError::Busy(directory.to_owned())))
}

fn held(path: &Path, if_held: TakeoverError) -> impl FnOnce(io::Error) -> TakeoverError {
    move |error| match error.kind() {
        ErrorKind::WouldBlock => if_held,
        _ => TakeoverError::io("lock", path)(error),
    }
}
