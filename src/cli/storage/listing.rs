//! Lists the files of a data directory, or of its copy, while they may come and go.

use std::collections::BTreeMap;
use std::fs::{self, Metadata};
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use anyhow::Context;
use serde::{Deserialize, Serialize};

use ottla_log::{LOCK, META_PROPERTIES, SALVAGEABLE};

/// Names in a data directory that are not copied with the rest. Without the marker of a running
/// node, a restored directory never counts as one whose page cache has survived (rule `unclean`).
const LEFT_OUT: [&str; 5] =
    [LOCK, META_PROPERTIES, ".ottla_reserve", ".ottla_running", "lost+found"];
/// The endings of what is no part of any log.
const DISCARDED: [&str; 4] = [".deleted", ".cleaned", ".damaged", "-delete"];

/// Tells whether a file has changed, without reading it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Stamp {
    /// The inode and its time of birth: file systems reuse inodes at once.
    pub identity: (u64, Option<SystemTime>),
    pub size_bytes: u64,
    /// Seconds and nanoseconds of the last change.
    changed: (i64, i64),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Entry {
    Directory,
    File(Stamp),
}

/// Entries by their paths below the listed directory. A directory comes before what is in it.
pub(super) type Listing = BTreeMap<PathBuf, Entry>;

/// Lists what belongs into a backup of a data directory.
pub(super) fn of_data(directory: &Path) -> anyhow::Result<Listing> {
    list(directory, |path| {
        let name = path.file_name().and_then(|name| name.to_str());
        let is_wanted = |name: &str| {
            let is_discarded = DISCARDED.iter().any(|ending| name.ends_with(ending));
            let may_come_back = name.contains(SALVAGEABLE) && name.ends_with(".damaged");
            !LEFT_OUT.contains(&name) && (!is_discarded || may_come_back)
        };
        if name.is_some_and(is_wanted) {
            fs::metadata(path)
        } else {
            Err(ErrorKind::NotFound.into())
        }
    })
}

/// Lists all of a copy. Links are not followed, because what is listed here may be removed.
pub(super) fn of_copy(directory: &Path) -> anyhow::Result<Listing> {
    list(directory, |path| fs::symlink_metadata(path))
}

fn list(root: &Path, look: impl Fn(&Path) -> io::Result<Metadata>) -> anyhow::Result<Listing> {
    let mut listing = Listing::new();
    let mut directories = vec![PathBuf::new()];
    while let Some(directory) = directories.pop() {
        let place = root.join(&directory);
        let failed = || format!("cannot list {}", place.display());
        let Some(entries) = unless_gone(fs::read_dir(&place)).with_context(failed)? else {
            continue;
        };
        for entry in entries {
            let Some(entry) = unless_gone(entry).with_context(failed)? else { break };
            let Some(found) = unless_gone(look(&entry.path())).with_context(failed)? else {
                continue;
            };
            let path = directory.join(entry.file_name());
            if found.is_dir() {
                directories.push(path.clone());
                listing.insert(path, Entry::Directory);
            } else {
                listing.insert(path, Entry::File(stamp(&found)));
            }
        }
    }
    Ok(listing)
}

fn stamp(file: &Metadata) -> Stamp {
    Stamp {
        identity: (file.ino(), file.created().ok()),
        size_bytes: file.len(),
        changed: (file.ctime(), file.ctime_nsec()),
    }
}

/// A running node deletes segments and logs at any time, so a missing one is no error.
pub(super) fn unless_gone<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Ok(found) => Ok(Some(found)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}
