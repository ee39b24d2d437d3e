//! One node's backup.
//!
//! Committed offsets, transactions and schemas refer to other logs, on other nodes, and the catalog
//! refers to segments. No order of copying keeps all of that whole. But a cluster recovers from any
//! moment at which all its processes die. So a backup is such a moment: all nodes are paused. To keep
//! the pause short, the segments are copied before it, and only their changes during it.
//!
//! `meta.properties` is written last: no node starts with a directory that has logs but lacks it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, Permissions, TryLockError};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use serde::{Deserialize, Serialize};

use crate::storage::file_copy::{self, FileCopy};
use crate::storage::listing::{self, Entry, Listing, unless_gone};
use crate::storage::lock_holder::running_process;
use ottla_log::META_PROPERTIES;
use ottla_storage::{Disk, FileDisk};

/// The file in an unfinished backup that says what is copied.
const PROGRESS: &str = "unfinished.json";

/// A data directory, and the name of its copy.
#[derive(Debug, Clone)]
pub(super) struct Source {
    pub path: PathBuf,
    pub name: String,
}

#[derive(Debug, Serialize, Deserialize)]
struct Progress {
    /// The content of each directory's `meta.properties`, by the name of its copy.
    owners: BTreeMap<String, String>,
    /// By their paths in the backup.
    copies: BTreeMap<PathBuf, FileCopy>,
}

/// An unfinished backup.
#[derive(Debug)]
pub(super) struct Backup {
    sources: Vec<Source>,
    folder: PathBuf,
    progress: Progress,
    copied_bytes: u64,
    _lock: File,
}

impl Backup {
    /// Begins a backup in `folder`, or goes on with the unfinished one there.
    pub fn open(sources: Vec<Source>, folder: &Path) -> anyhow::Result<Backup> {
        let owners = sources.iter().map(|source| Ok((source.name.clone(), owner(source, folder)?)));
        let owners: BTreeMap<String, String> = owners.collect::<anyhow::Result<_>>()?;
        let shown = folder.display();
        let failed = || format!("cannot write to {shown}");
        FileDisk.create_dir_all(folder).with_context(failed)?;
        let lock = File::open(folder).with_context(failed)?;
        // Other errors mean that the file system has no such locks, as on NFS.
        if matches!(lock.try_lock(), Err(TryLockError::WouldBlock)) {
            bail!("another backup is being written to {shown}: wait until it has ended");
        }
        let stored = unless_gone(fs::read(folder.join(PROGRESS))).with_context(failed)?;
        let progress: Progress = match stored {
            Some(stored) => serde_json::from_slice(&stored).with_context(|| {
                format!("{shown}/{PROGRESS} cannot be read: begin again with an empty folder")
            })?,
            None if fs::read_dir(folder).with_context(failed)?.next().is_some() => {
                bail!("{shown} has a finished backup or other files: name another folder with --to")
            }
            None => {
                // The metadata has users' credentials. Some file systems have no permissions.
                let _ = fs::set_permissions(folder, Permissions::from_mode(0o700));
                let progress = Progress { owners: owners.clone(), copies: BTreeMap::new() };
                progress.store(folder)?;
                progress
            }
        };
        if progress.owners != owners {
            bail!("{shown} has the backup of other directories: name another folder with --to");
        }
        Ok(Backup { sources, folder: folder.to_owned(), progress, copied_bytes: 0, _lock: lock })
    }

    /// Copies the segments of a node that may be running. Returns the number of bytes that were new.
    pub fn prepare(mut self) -> anyhow::Result<u64> {
        for source in self.sources.clone() {
            let mut files = listing::of_data(&source.path)?;
            files.retain(|path, entry| *entry == Entry::Directory || is_copied_early(path));
            self.mirror(&source, &files)?;
        }
        self.progress.store(&self.folder)?;
        Ok(self.copied_bytes)
    }

    /// Copies the rest from a paused or stopped node. Returns the number of bytes that were new.
    pub fn finish(mut self) -> anyhow::Result<u64> {
        if let Some(pid) = self.sources.iter().find_map(|source| running_process(&source.path)) {
            bail!(
                "the node is not paused (process {pid}): pause all nodes of the cluster with \
                 SIGSTOP first"
            );
        }
        // A write that had begun before the signal may end after it.
        let changed = match self.copy_all()? {
            Some(_) => self.copy_all()?,
            None => None,
        };
        if let Some(path) = changed {
            bail!(
                "{} has changed while it was copied: keep all nodes of the cluster paused with \
                 SIGSTOP until this command has ended on each",
                path.display()
            );
        }
        let failed = || format!("cannot write to {}", self.folder.display());
        for (name, owner) in &self.progress.owners {
            let path = self.folder.join(name).join(META_PROPERTIES);
            FileDisk.write_atomic(&path, owner.as_bytes()).with_context(failed)?;
        }
        fs::remove_file(self.folder.join(PROGRESS)).with_context(failed)?;
        FileDisk.sync_dir(&self.folder).with_context(failed)?;
        Ok(self.copied_bytes)
    }

    /// Copies everything that is new. Returns a file that has changed meanwhile, if any has.
    fn copy_all(&mut self) -> anyhow::Result<Option<PathBuf>> {
        let sources = self.sources.clone();
        let listings = sources.iter().map(|source| listing::of_data(&source.path));
        let listings = listings.collect::<anyhow::Result<Vec<Listing>>>()?;
        for (source, files) in sources.iter().zip(&listings) {
            self.mirror(source, files)?;
        }
        for (source, before) in sources.iter().zip(&listings) {
            let after = listing::of_data(&source.path)?;
            let differs = |path: &&PathBuf| before.get(*path) != after.get(*path);
            if let Some(path) = before.keys().chain(after.keys()).find(differs) {
                return Ok(Some(source.path.join(path)));
            }
        }
        Ok(None)
    }

    /// Makes the copy of a directory have these files and no others, durably.
    fn mirror(&mut self, source: &Source, files: &Listing) -> anyhow::Result<()> {
        let root = self.folder.join(&source.name);
        let failed = |path: &Path| format!("cannot write {}", path.display());
        FileDisk.create_dir_all(&root).with_context(|| failed(&root))?;
        let present = listing::of_copy(&root)?;
        let mut changed = BTreeSet::new();
        for (path, entry) in present.iter().rev().filter(|(path, _)| !files.contains_key(*path)) {
            let to = root.join(path);
            let removed = match entry {
                Entry::Directory => fs::remove_dir(&to),
                Entry::File(_) => fs::remove_file(&to),
            };
            removed.with_context(|| failed(&to))?;
            self.progress.copies.remove(&Path::new(&source.name).join(path));
            changed.extend(to.parent().map(Path::to_owned));
        }
        for (path, entry) in files {
            let to = root.join(path);
            let is_new = !present.contains_key(path);
            if is_new {
                changed.extend(to.parent().map(Path::to_owned));
            }
            if *entry == Entry::Directory && is_new {
                fs::create_dir(&to).with_context(|| failed(&to))?;
            } else if self.copy_file(source, path, entry, present.get(path))? {
                changed.insert(to);
            }
        }
        for path in changed {
            let synced = File::open(&path).and_then(|file| file.sync_all());
            unless_gone(synced).with_context(|| failed(&path))?;
        }
        Ok(())
    }

    /// Copies what is new of `entry`, if it is a file. Returns true if it has written.
    fn copy_file(
        &mut self,
        source: &Source,
        path: &Path,
        entry: &Entry,
        present: Option<&Entry>,
    ) -> anyhow::Result<bool> {
        let Entry::File(stamp) = *entry else { return Ok(false) };
        let key = Path::new(&source.name).join(path);
        let is_as_long =
            matches!(present, Some(Entry::File(it)) if it.size_bytes == stamp.size_bytes);
        if is_as_long && self.progress.copies.get(&key).is_some_and(|copy| copy.stamp == stamp) {
            return Ok(false);
        }
        let (from, to) = (source.path.join(path), self.folder.join(&key));
        let updated = file_copy::update(&from, &to, stamp, self.progress.copies.remove(&key))
            .with_context(|| format!("cannot copy {} to {}", from.display(), to.display()))?;
        let Some((copy, copied_bytes)) = updated else { return Ok(false) };
        self.copied_bytes += copied_bytes;
        if is_copied_early(path) {
            self.progress.copies.insert(key, copy);
        }
        Ok(true)
    }
}

impl Progress {
    fn store(&self, folder: &Path) -> anyhow::Result<()> {
        let path = folder.join(PROGRESS);
        let written = FileDisk.write_atomic(&path, &serde_json::to_vec(self)?);
        written.with_context(|| format!("cannot write {}", path.display()))
    }
}

/// True for segments and topic ids. Other files, like the catalog and the votes, are overwritten in
/// place, which their stamps need not show.
fn is_copied_early(path: &Path) -> bool {
    path.extension().is_some_and(|ending| ending == "log") || path.ends_with("partition.metadata")
}

/// Reads a directory's `meta.properties`, and checks that the backup would not copy itself.
fn owner(source: &Source, folder: &Path) -> anyhow::Result<String> {
    let shown = source.path.display();
    let owner = fs::read_to_string(source.path.join(META_PROPERTIES)).with_context(|| {
        format!("{shown} is no data directory that can be read: run this where the node runs")
    })?;
    let folder = std::path::absolute(folder)?;
    let existing = folder.ancestors().find_map(|path| path.canonicalize().ok()).unwrap_or_default();
    if existing.starts_with(source.path.canonicalize()?) {
        bail!("--to lies within the data directory {shown}: name a folder outside of it");
    }
    Ok(owner)
}
