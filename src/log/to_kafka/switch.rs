//! Puts the content of a directory's staging folder in the place of all that Ottla and Kafka had there.
//! The folder's place and name tell how far this is, so it can be interrupted anywhere:
//!
//! | the folder is | what is left to do |
//! |---|---|
//! | `to-kafka` in the nested root | move it up into the directory |
//! | `to-kafka` | remove the old files, then rename it |
//! | `to-kafka.moving` | move its entries up, then remove it |

use std::path::Path;

use crate::directory::free_space::RESERVE;
use crate::directory::marker::Markers;
use crate::directory::meta_properties::{META_PROPERTIES, PARTITION_METADATA};
use crate::directory::opening::CATALOG;
use crate::error::StorageError;
use crate::known::names::{DirectoryName, NEST};
use crate::takeover::formats::EPOCH_CHECKPOINT;
use crate::to_kafka::barrier::Barrier;
use crate::to_kafka::staging::{STAGING, STAGING_MARKER};
use ottla_storage::{DirEntry, Disk};

const MOVING: &str = "to-kafka.moving";

/// The file in a metadata directory with the name of Kafka's `metadata.version` at the takeover.
pub const KAFKAS_LEVEL: &str = "ottla-kafka-version";

/// Old files and folders of which the staging folder has no new version.
const OBSOLETE: [&str; 5] = [
    KAFKAS_LEVEL,
    RESERVE,
    "ottla-bootstrap.json",
    "bootstrap.checkpoint",
    "remote-log-index-cache",
];

/// Does what is left to do in `directory`, durably. `nested_root` is where Ottla's files lie if it was taken
/// over. A barrier stays.
pub fn switch(disk: &dyn Disk, directory: &Path, nested_root: &Path) -> Result<(), StorageError> {
    let rename =
        |from: &Path, to: &Path| disk.rename(from, to).map_err(StorageError::io("rename", from));
    let sync = || disk.sync_dir(directory).map_err(StorageError::io("sync", directory));
    let (staging, moving) = (directory.join(STAGING), directory.join(MOVING));
    // A failure must not look like a step that is done, as it would to `Disk::exists`.
    let has = |name: &str| list(disk, directory).map(|all| all.iter().any(|it| it.name == name));
    match rename(&nested_root.join(STAGING), &staging) {
        Err(error) if error.is_not_found() => {}
        renamed => renamed?,
    }
    // Here and below: an earlier run may have died between a step and its sync.
    sync()?;
    if has(STAGING)? {
        for entry in list(disk, directory)? {
            if !is_old(disk, directory, &entry)? {
                continue;
            }
            let path = directory.join(&entry.name);
            let removed =
                if entry.is_dir { disk.remove_dir_all(&path) } else { disk.remove_file(&path) };
            removed.map_err(StorageError::io("remove", &path))?;
        }
        sync()?;
        rename(&staging, &moving)?;
        sync()?;
    }
    if has(MOVING)? {
        let has_barrier = Barrier::read(disk, directory)?.is_some();
        for entry in list(disk, &moving)? {
            let stays =
                entry.name == STAGING_MARKER || (has_barrier && entry.name == META_PROPERTIES);
            if !stays {
                rename(&moving.join(&entry.name), &directory.join(&entry.name))?;
            }
        }
        sync()?;
        disk.remove_dir_all(&moving).map_err(StorageError::io("remove", &moving))?;
        sync()?;
    }
    Ok(())
}

/// True for what a broker wrote, but for stray logs. What people have put there stays.
fn is_old(disk: &dyn Disk, directory: &Path, entry: &DirEntry) -> Result<bool, StorageError> {
    let name = entry.name.as_str();
    Ok(match DirectoryName::parse(name).filter(|_| entry.is_dir) {
        Some(DirectoryName::Log(_)) => {
            name == NEST
                || disk.exists(&directory.join(STAGING).join(name))
                || holds_a_log(&list(disk, &directory.join(name))?)
        }
        Some(DirectoryName::Deleted | DirectoryName::Future(_)) => true,
        Some(DirectoryName::Stray { .. }) => false,
        None => {
            let is_catalog = name == CATALOG || name.starts_with(&format!("{CATALOG}.damaged-"));
            is_catalog || Markers::is_marker(name) || OBSOLETE.contains(&name)
        }
    })
}

/// False for a folder that is only named like a log, such as the data directory `disk-1` in the one of the
/// metadata.
fn holds_a_log(entries: &[DirEntry]) -> bool {
    let is_of_a_log = |entry: &DirEntry| {
        entry.name.bytes().take_while(u8::is_ascii_digit).count() == 20
            || [PARTITION_METADATA, EPOCH_CHECKPOINT].contains(&entry.name.as_str())
    };
    let is_foreign = |entry: &DirEntry| entry.is_dir || entry.name == META_PROPERTIES;
    entries.is_empty() || (entries.iter().any(is_of_a_log) && !entries.iter().any(is_foreign))
}

/// Returns the folders in `directory` that are no logs. Kafka does not start beside them.
pub fn foreign_folders(disk: &dyn Disk, directory: &Path) -> Result<Vec<String>, StorageError> {
    let folders = list(disk, directory)?.into_iter().filter(|entry| entry.is_dir);
    let names = folders.map(|entry| entry.name);
    Ok(names
        .filter(|name| DirectoryName::parse(name).is_none() && !name.starts_with('.'))
        .collect())
}

fn list(disk: &dyn Disk, path: &Path) -> Result<Vec<DirEntry>, StorageError> {
    disk.list(path).map_err(StorageError::io("list", path))
}
