//! A disk with a limit on open files. Handles stay valid: a file that was closed in the meantime is
//! opened again at its next use. Two things must hold despite that:
//!
//! - A handle stays on the file that it opened, whatever happens to the file's name. A rename or
//!   removal first waits for other changes of these names. It then finds the handles of the files,
//!   and gives them the new name, or opens the files before their last name goes. Only the removal
//!   of a whole directory closes its files for good, so that no handle keeps their space.
//! - Only synced files are closed, because the system reports a failed write only to open handles.
//!   If all files are being written, the least recently used one is synced so that it can be
//!   closed.
//!
//! A failed sync is final: every later sync of that handle or that folder fails too.
//!
//! - `file`: one handle
//! - `folder_syncs`: the folders whose sync has failed
//! - `names`: the names of the files with handles
//! - `open_files`: the files that are open, and the choice of the next one to close

mod file;
mod folder_syncs;
mod names;
mod open_files;
#[cfg(test)]
mod tests;

use std::io;
use std::path::Path;
use std::sync::Arc;

use parking_lot::RwLockWriteGuard;

use super::disk::{DirEntry, DirLock, Disk, DiskFile, OpenMode, Origin, Space, is_short_of_files};
use file::{BoundedFile, FileSlot};
use folder_syncs::FolderSyncs;
use names::Names;
use open_files::OpenFiles;
use ottla_types::TimestampMs;

/// The maximum number of attempts if the process has too many open files.
const ATTEMPTS: usize = 8;
/// The number of files closed before each new attempt.
const CLOSED_AT_ONCE: usize = 16;

/// Wraps another disk and limits its open files.
#[derive(Debug)]
pub struct BoundedDisk {
    files: Arc<Files>,
}

/// The state shared by the disk and its files.
#[derive(Debug)]
struct Files {
    disk: Arc<dyn Disk>,
    names: Names,
    open_files: OpenFiles,
    folder_syncs: FolderSyncs,
}

impl BoundedDisk {
    /// Wraps `disk`, with at most `most_open` files open; see [`Disk::keep_open`].
    pub fn new(disk: Arc<dyn Disk>, most_open: usize) -> Self {
        let (names, open_files) = (Names::default(), OpenFiles::new(most_open));
        let folder_syncs = FolderSyncs::default();
        Self { files: Arc::new(Files { disk, names, open_files, folder_syncs }) }
    }

    /// The number of open files.
    pub fn open_files(&self) -> usize {
        self.files.open_files.count()
    }
}

impl Files {
    /// Runs `act`, which needs a descriptor. If there is none, closes files and tries again.
    fn with_room<T>(&self, act: impl Fn() -> io::Result<T>) -> io::Result<T> {
        for _ in 1..ATTEMPTS {
            match act() {
                Err(error) if is_short_of_files(&error) => {}
                done => return done,
            }
            if (0..CLOSED_AT_ONCE).filter(|_| self.open_files.close_one()).count() == 0 {
                break;
            }
        }
        act()
    }

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        self.open_files.make_room();
        self.with_room(|| self.disk.open(path, mode))
    }

    /// Opens files whose names are about to go, so that they stay readable.
    fn hold<'a>(
        &self,
        files: &'a [Arc<BoundedFile>],
    ) -> io::Result<Vec<RwLockWriteGuard<'a, FileSlot>>> {
        files.iter().map(|file| file.open_slot()).collect()
    }
}

impl Disk for BoundedDisk {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        let file = BoundedFile::open(&self.files, path, mode)?;
        Ok(file)
    }

    fn list(&self, path: &Path) -> io::Result<Vec<DirEntry>> {
        self.files.with_room(|| self.files.disk.list(path))
    }

    fn create_dir(&self, path: &Path) -> io::Result<()> {
        self.files.disk.create_dir(path)
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        self.files.with_room(|| self.files.disk.create_dir_all(path))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        if from == to {
            return self.files.disk.rename(from, to);
        }
        // A failure is kept by name, so another name would hide it.
        self.files.folder_syncs.check(from)?;
        let change = self.files.names.change(&[from, to]);
        let (moved, replaced) = (change.files_under(from), change.files_under(to));
        let mut replaced_slots = self.files.hold(&replaced)?;
        let mut slots: Vec<_> = moved.iter().map(|file| file.slot()).collect();
        self.files.disk.rename(from, to)?;
        for (file, slot) in replaced.iter().zip(&mut replaced_slots) {
            change.forget(file, slot);
        }
        for (file, slot) in moved.iter().zip(&mut slots) {
            let path = match slot.path().strip_prefix(from) {
                Ok(below) if below.as_os_str().is_empty() => Arc::from(to),
                Ok(below) => Arc::from(to.join(below)),
                Err(_) => continue,
            };
            change.rename(file, slot, path);
        }
        Ok(())
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        let change = self.files.names.change(&[path]);
        let removed = change.files_under(path);
        let mut slots = self.files.hold(&removed)?;
        self.files.disk.remove_file(path)?;
        for (file, slot) in removed.iter().zip(&mut slots) {
            change.forget(file, slot);
        }
        Ok(())
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        let change = self.files.names.change(&[path]);
        for file in change.files_under(path) {
            let mut slot = file.slot();
            change.forget(&file, &mut slot);
            file.close(slot);
        }
        self.files.with_room(|| self.files.disk.remove_dir_all(path))
    }

    fn exists(&self, path: &Path) -> bool {
        self.files.disk.exists(path)
    }

    fn make_private(&self, path: &Path) {
        self.files.disk.make_private(path);
    }

    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        let files = &self.files;
        files.folder_syncs.run(path, || files.with_room(|| files.disk.sync_dir(path)))
    }

    fn check_folder_syncs(&self, path: &Path) -> io::Result<()> {
        self.files.folder_syncs.check(path)
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn DirLock>> {
        self.files.with_room(|| self.files.disk.lock(path))
    }

    fn lock_as_java(&self, path: &Path) -> io::Result<Box<dyn DirLock>> {
        self.files.with_room(|| self.files.disk.lock_as_java(path))
    }

    fn hard_link(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.files.disk.hard_link(from, to)
    }

    fn copy_file(&self, from: &Path, to: &Path, size_bytes: u64) -> io::Result<()> {
        if self.try_exists(to)? {
            self.remove_file(to)?;
        }
        self.files.with_room(|| self.files.disk.copy_file(from, to, size_bytes))
    }

    fn modified(&self, path: &Path) -> io::Result<Option<TimestampMs>> {
        self.files.disk.modified(path)
    }

    fn origin(&self, path: &Path) -> io::Result<Origin> {
        self.files.disk.origin(path)
    }

    fn space(&self, path: &Path) -> io::Result<Space> {
        self.files.disk.space(path)
    }

    fn keep_open(&self, files: usize) {
        self.files.open_files.set_most(files);
    }
}
