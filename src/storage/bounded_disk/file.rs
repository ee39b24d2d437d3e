//! A handle that stays valid while its file is closed.

use std::io::{self, IoSlice};
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use parking_lot::{RwLock, RwLockReadGuard, RwLockWriteGuard};

use super::Files;
use crate::disk::{DiskFile, OpenMode};
use crate::serial_syncs::SerialSyncs;

/// The initial count of changes. It differs from the initial `synced`, so the first sync reaches
/// the device even if nothing was written.
const UNCHANGED: u64 = 1;

/// The reason why a file was not closed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kept {
    /// It is in use, or was used since the last check.
    InUse,
    /// Some of its writes may not be on the device.
    Unsynced,
    /// It has no name any more, so it could not be opened again.
    Nameless,
    /// It is already closed.
    NotOpen,
}

/// A handle on a file, which may be open or closed.
#[derive(Debug)]
pub(super) struct BoundedFile {
    me: Weak<BoundedFile>,
    files: Arc<Files>,
    number: u64,
    mode: OpenMode,
    was_used: AtomicBool,
    is_in_row: AtomicBool,
    /// The number of changes. Incremented after each change, before the file can be closed.
    changes: AtomicU64,
    /// The value of `changes` at the start of the last successful sync.
    synced: AtomicU64,
    /// After a failed sync, all writes and syncs fail.
    syncs: SerialSyncs,
    /// Locked shared while the file is used, exclusively while it is opened, closed or renamed.
    slot: RwLock<FileSlot>,
}

/// A file's path, and the file itself while it is open.
#[derive(Debug)]
pub(super) struct FileSlot {
    path: Arc<Path>,
    /// None if the file is closed, or gone if it has no name.
    file: Option<Arc<dyn DiskFile>>,
    has_name: bool,
}

impl FileSlot {
    pub(super) fn path(&self) -> &Arc<Path> {
        &self.path
    }

    pub(super) fn set_path(&mut self, path: Arc<Path>) {
        self.path = path;
    }

    pub(super) fn lose_name(&mut self) {
        self.has_name = false;
    }

    fn file(&self) -> io::Result<&Arc<dyn DiskFile>> {
        self.file.as_ref().ok_or_else(|| io::ErrorKind::NotFound.into())
    }
}

impl BoundedFile {
    pub(super) fn open(files: &Arc<Files>, path: &Path, mode: OpenMode) -> io::Result<Arc<Self>> {
        let number = files.names.next_number();
        let path: Arc<Path> = Arc::from(path);
        let file = Arc::new_cyclic(|me| Self {
            me: Weak::clone(me),
            files: Arc::clone(files),
            number,
            // Opening it again must not create a new file.
            mode: if mode == OpenMode::Create { OpenMode::Write } else { mode },
            was_used: AtomicBool::new(true),
            is_in_row: AtomicBool::new(false),
            changes: AtomicU64::new(UNCHANGED),
            synced: AtomicU64::new(0),
            syncs: SerialSyncs::default(),
            slot: RwLock::new(FileSlot { path: Arc::clone(&path), file: None, has_name: true }),
        });
        {
            let mut slot = file.slot.write();
            files.names.enter(&path, number, Arc::downgrade(&file));
            slot.file = Some(files.open(&path, mode)?);
        }
        files.open_files.add(&file);
        Ok(file)
    }

    pub(super) fn number(&self) -> u64 {
        self.number
    }

    /// Notes if the file is in the row of those that can be closed, and returns if it was before.
    pub(super) fn set_in_row(&self, is_in_row: bool) -> bool {
        self.is_in_row.swap(is_in_row, Ordering::Relaxed)
    }

    /// Locks the slot exclusively, once nobody uses the file.
    pub(super) fn slot(&self) -> RwLockWriteGuard<'_, FileSlot> {
        self.slot.write()
    }

    /// Like [`Self::slot`], and opens the file if it is closed.
    pub(super) fn open_slot(&self) -> io::Result<RwLockWriteGuard<'_, FileSlot>> {
        let mut slot = self.slot.write();
        if slot.file.is_none() && slot.has_name {
            slot.file = Some(self.files.open(&slot.path, self.mode)?);
            if let Some(me) = self.me.upgrade() {
                self.files.open_files.add(&me);
            }
        }
        Ok(slot)
    }

    /// Locks the slot for a use of the file, which it opens if necessary.
    fn in_use(&self) -> io::Result<RwLockReadGuard<'_, FileSlot>> {
        self.note_use();
        let slot = self.slot.read();
        if slot.file.is_some() {
            return Ok(slot);
        }
        drop(slot);
        Ok(RwLockWriteGuard::downgrade(self.open_slot()?))
    }

    /// Does the same without opening the file or waiting for the lock.
    fn in_use_if_open(&self) -> Option<RwLockReadGuard<'_, FileSlot>> {
        self.note_use();
        self.slot.try_read().filter(|slot| slot.file.is_some())
    }

    fn note_use(&self) {
        if !self.was_used.load(Ordering::Relaxed) {
            self.was_used.store(true, Ordering::Relaxed);
        }
    }

    fn change(&self, change: impl FnOnce(&dyn DiskFile) -> io::Result<()>) -> io::Result<()> {
        let slot = self.in_use()?;
        self.syncs.check()?;
        let changed = change(&**slot.file()?);
        self.changes.fetch_add(1, Ordering::Release);
        changed
    }

    fn is_synced(&self) -> bool {
        self.synced.load(Ordering::Acquire) == self.changes.load(Ordering::Acquire)
    }

    /// Closes the file, unless it is in use or something could be lost.
    pub(super) fn try_close(&self) -> Result<(), Kept> {
        let Some(slot) = self.slot.try_write() else { return Err(Kept::InUse) };
        if slot.file.is_none() {
            return Err(Kept::NotOpen);
        }
        if !slot.has_name {
            return Err(Kept::Nameless);
        }
        if self.was_used.swap(false, Ordering::Relaxed) {
            return Err(Kept::InUse);
        }
        if !self.is_synced() && self.changes.load(Ordering::Acquire) != UNCHANGED {
            return Err(Kept::Unsynced);
        }
        self.close(slot);
        Ok(())
    }

    /// Closes the file if it is open. That may take long, so the slot is unlocked first.
    pub(super) fn close(&self, mut slot: RwLockWriteGuard<'_, FileSlot>) {
        let Some(file) = slot.file.take() else { return };
        drop(slot);
        drop(file);
        self.files.open_files.remove();
    }

    fn sync(&self, file: &dyn DiskFile) -> io::Result<()> {
        let changes = self.changes.load(Ordering::Acquire);
        self.syncs.run(|| file.sync_data())?;
        self.synced.fetch_max(changes, Ordering::AcqRel);
        Ok(())
    }

    /// Syncs the file so that it can be closed, and returns true on success. Does not wait for
    /// the slot.
    pub(super) fn sync_for_others(&self) -> bool {
        let file = self.slot.try_read().and_then(|slot| slot.file.clone());
        file.is_some_and(|file| self.sync(&*file).is_ok())
    }
}

impl Drop for BoundedFile {
    fn drop(&mut self) {
        let slot = self.slot.get_mut();
        if slot.has_name {
            self.files.names.leave(&slot.path, self.number);
        }
        if slot.file.take().is_some() {
            self.files.open_files.remove();
        }
    }
}

impl DiskFile for BoundedFile {
    fn size_bytes(&self) -> io::Result<u64> {
        self.in_use()?.file()?.size_bytes()
    }

    fn links(&self) -> io::Result<u64> {
        self.in_use()?.file()?.links()
    }

    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        self.in_use()?.file()?.read_at(buffer, position)
    }

    fn read_vec_at(&self, length: usize, position: u64) -> io::Result<Vec<u8>> {
        self.in_use()?.file()?.read_vec_at(length, position)
    }

    fn read_cached_at(&self, length: usize, position: u64) -> io::Result<Vec<u8>> {
        let slot = self.in_use_if_open().ok_or(io::ErrorKind::WouldBlock)?;
        slot.file()?.read_cached_at(length, position)
    }

    fn is_open(&self) -> bool {
        self.in_use_if_open().is_some()
    }

    fn reopen(&self) {
        self.files.open_files.make_spare_room();
        drop(self.in_use());
    }

    fn write_at(&self, parts: &[IoSlice<'_>], position: u64) -> io::Result<()> {
        self.change(|file| file.write_at(parts, position))
    }

    fn set_len(&self, size_bytes: u64) -> io::Result<()> {
        self.change(|file| file.set_len(size_bytes))
    }

    fn allocate(&self, size_bytes: u64) -> io::Result<()> {
        self.in_use()?.file()?.allocate(size_bytes)
    }

    /// Does not hold the slot during the sync, so that the file can be renamed or removed
    /// meanwhile. A closed file needs no sync, unless it has never had one.
    fn sync_data(&self) -> io::Result<()> {
        self.syncs.check()?;
        if self.slot.read().file.is_none() && self.is_synced() {
            return Ok(());
        }
        let file = Arc::clone(self.in_use()?.file()?);
        self.sync(&*file)
    }

    fn forget_cached(&self) {
        if let Ok(slot) = self.in_use()
            && let Ok(file) = slot.file()
        {
            file.forget_cached();
        }
    }
}
