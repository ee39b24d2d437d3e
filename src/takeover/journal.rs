//! The journal of one directory. A nested root counts only while there is one beside it.

use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::error::TakeoverError;
use crate::history::Fingerprint;
use ottla_log::{NEST, NESTED_ROOT};
use ottla_storage::Disk;

const JOURNAL: &str = "takeover.json";

/// How far the takeover of a directory has come.
///
/// `Taken` leads to `Discarding`, or to `Finishing` and then `MovingUp`. Both ways end without a
/// journal.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Stage {
    /// Ottla uses the nested root, and Kafka's files are whole.
    Taken,
    /// Kafka's files are being deleted, or gone. No journal stores this: the line in
    /// `meta.properties` that stops Kafka says it, so that both change at once.
    #[serde(skip)]
    Finishing,
    /// The entries of the nested root are being renamed into the directory.
    MovingUp,
    /// The nested root is being deleted.
    Discarding,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Journal {
    pub stage: Stage,
    /// Of Kafka's files, when they were taken over.
    pub fingerprint: Fingerprint,
    /// True if Kafka had never run: then no metadata has to come from its files.
    pub was_only_formatted: bool,
}

/// Returns the folder with the nested root and the journal.
pub(super) fn nest(directory: &Path) -> PathBuf {
    directory.join(NEST)
}

/// Returns where Ottla's files lie in a directory of Kafka's, until the takeover is finished.
pub fn nested_root(directory: &Path) -> PathBuf {
    nest(directory).join(NESTED_ROOT)
}

impl Journal {
    pub fn path(directory: &Path) -> PathBuf {
        nest(directory).join(JOURNAL)
    }

    pub fn read(disk: &dyn Disk, directory: &Path) -> Result<Option<Journal>, TakeoverError> {
        let path = Self::path(directory);
        let content = match disk.read(&path) {
            Ok(content) => content,
            // A journal that cannot be seen must not pass for none.
            Err(error) if !is_absent(&error) && exists(disk, &nest(directory))? => {
                return Err(TakeoverError::io("read", &path)(error));
            }
            Err(_) => return Ok(None),
        };
        let damaged = |_| TakeoverError::Damaged { path, fault: "is corrupt" };
        serde_json::from_slice(&content).map(Some).map_err(damaged)
    }

    pub fn write(&self, disk: &dyn Disk, directory: &Path) -> Result<(), TakeoverError> {
        let path = Self::path(directory);
        let content = serde_json::to_vec(self).map_err(io::Error::from);
        let written = content.and_then(|content| disk.write_atomic(&path, &content));
        written.map_err(TakeoverError::io("write", &path))
    }

    /// Must come before anything that relies on a journal that was found: its writer may have been killed before its sync.
    pub fn sync(disk: &dyn Disk, directory: &Path) -> Result<(), TakeoverError> {
        sync(disk, &nest(directory))
    }

    /// Notes a stage after which Kafka's files are not compared any more.
    pub fn begin(disk: &dyn Disk, directory: &Path, stage: Stage) -> Result<(), TakeoverError> {
        Journal { stage, fingerprint: Fingerprint::default(), was_only_formatted: false }
            .write(disk, directory)
    }
}

/// Refuses a directory that was taken over if Kafka has run on it since, or if Ottla's side is gone.
pub fn check_one_history(disk: &dyn Disk, directory: &Path) -> Result<(), TakeoverError> {
    check_root(disk, directory)?;
    match Journal::read(disk, directory)? {
        Some(journal) if !journal.fingerprint.still_fits(disk, directory)? => {
            Err(TakeoverError::TwoHistories(directory.to_owned()))
        }
        Some(_) | None => Ok(()),
    }
}

pub(super) fn check_root(disk: &dyn Disk, directory: &Path) -> Result<(), TakeoverError> {
    let path = nested_root(directory);
    match exists(disk, &path)? {
        true => Ok(()),
        false => Err(TakeoverError::Damaged { path, fault: "is missing" }),
    }
}

/// Removes the nested root, then the journal with its folder, durably.
pub(super) fn remove_nest(disk: &dyn Disk, directory: &Path) -> Result<(), TakeoverError> {
    let (nest, root) = (nest(directory), nested_root(directory));
    if !exists(disk, &nest)? {
        return Ok(());
    }
    if exists(disk, &root)? {
        Journal::sync(disk, directory)?;
        disk.remove_dir_all(&root).map_err(TakeoverError::io("remove", &root))?;
    }
    sync(disk, &nest)?;
    disk.remove_dir_all(&nest).map_err(TakeoverError::io("remove", &nest))?;
    sync(disk, directory)
}

pub(super) fn exists(disk: &dyn Disk, path: &Path) -> Result<bool, TakeoverError> {
    disk.try_exists(path).map_err(TakeoverError::io("read", path))
}

pub(super) fn sync(disk: &dyn Disk, folder: &Path) -> Result<(), TakeoverError> {
    disk.sync_dir(folder).map_err(TakeoverError::io("sync", folder))
}

fn is_absent(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory)
}
