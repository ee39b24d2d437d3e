//! A catalog in sled 0.34. Every call is guarded, because sled panics where it should return an
//! error. Large values never reach sled, and a flush syncs the device.

use std::fs::{self, File};
use std::io;
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;

use parking_lot::Mutex;

use super::catalog::{Catalog, CatalogBatch, CatalogChange, CatalogError, Entries};
use super::large_batch;
use super::offload::{Offload, ThreadOffload, panic_text};
use super::serial_syncs::SerialSyncs;

/// sled treats this as advice; its memory depends on the number of keys.
const CACHE_BYTES: u64 = 16 << 20;

/// The maximum size of the changes between two syncs of the device. Once sled has filled two
/// segments of 512 KiB, it assumes that its earlier writes are durable and overwrites older pages.
/// It writes up to five times the size of the changes.
pub(super) const UNSYNCED_BYTES: usize = 96 << 10;

/// The approximate overhead of each change in sled.
const CHANGE_BYTES: usize = 32;

/// A sled database as a [`Catalog`].
pub struct SledCatalog {
    /// Replaced by the error once sled has panicked.
    database: Mutex<State>,
    directory: PathBuf,
    /// The file that sled writes to, kept open so that a flush needs no new descriptor.
    file: File,
    syncs: SerialSyncs,
    /// Makes all changes. What sled keeps of them would otherwise hold on to pages of each caller's allocator.
    writer: ThreadOffload,
    /// The total size of all changes. Locked while changes are made.
    changed_bytes: Mutex<usize>,
    /// The value of `changed_bytes` at the start of the last sync of the device.
    synced_bytes: AtomicUsize,
}

enum State {
    Open(sled::Db),
    Broken(CatalogError),
}

impl std::fmt::Debug for SledCatalog {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SledCatalog").field("directory", &self.directory).finish_non_exhaustive()
    }
}

impl SledCatalog {
    /// Opens the database in `directory`, or creates it.
    pub fn open(directory: &Path) -> Result<SledCatalog, CatalogError> {
        let config = sled::Config::new()
            .path(directory)
            .cache_capacity(CACHE_BYTES)
            .flush_every_ms(None)
            .print_profile_on_drop(false);
        let database = guarded(|| config.open().map_err(open_error))?;
        let file = File::open(directory.join("db")).map_err(io_failed)?;
        let catalog = SledCatalog {
            database: Mutex::new(State::Open(database)),
            directory: directory.to_owned(),
            file,
            syncs: SerialSyncs::default(),
            writer: ThreadOffload::start("ottla-catalog", 1).map_err(io_failed)?,
            changed_bytes: Mutex::new(0),
            synced_bytes: AtomicUsize::new(0),
        };
        if let Some(changes) = large_batch::read(directory).map_err(io_failed)? {
            catalog.apply_in_parts(&changes, &mut catalog.changed_bytes.lock())?;
        }
        Ok(catalog)
    }

    /// Applies changes of at most [`UNSYNCED_BYTES`], after a sync of the device if necessary.
    fn apply_part(
        &self,
        changes: &[CatalogChange],
        changed_bytes: &mut usize,
    ) -> Result<(), CatalogError> {
        let bytes = weight(changes);
        let unsynced_bytes = *changed_bytes - self.synced_bytes.load(Ordering::Acquire);
        if unsynced_bytes + bytes > UNSYNCED_BYTES {
            self.sync(*changed_bytes)?;
        }
        *changed_bytes += bytes;
        let (changes, (send, outcome)) = (changes.to_vec(), mpsc::channel());
        self.call(|database| {
            let database = database.clone();
            self.writer.run(Box::new(move || {
                // The clone is gone before the caller goes on, who may close the database.
                let written = catch_unwind(AssertUnwindSafe(move || write(&database, &changes)));
                let _ = send.send(written);
            }));
            let stopped = |_| Ok(Err(io::Error::other("its thread has stopped").into()));
            outcome.recv().unwrap_or_else(stopped).unwrap_or_else(|panic| resume_unwind(panic))
        })
    }

    /// Applies a large batch that has been written to its own file, part by part, then removes the
    /// file.
    fn apply_in_parts(
        &self,
        changes: &[CatalogChange],
        changed_bytes: &mut usize,
    ) -> Result<(), CatalogError> {
        let mut rest = changes;
        while !rest.is_empty() {
            let mut bytes = 0;
            let fits = |change: &&CatalogChange| {
                bytes += weight(std::slice::from_ref(*change));
                bytes <= UNSYNCED_BYTES
            };
            let count = rest.iter().take_while(fits).count().max(1);
            let (part, behind) = rest.split_at(count);
            self.apply_part(part, changed_bytes)?;
            rest = behind;
        }
        self.sync(*changed_bytes)?;
        large_batch::remove(&self.directory).map_err(io_failed)
    }

    /// Syncs the device, and notes that the first `changed_bytes` of changes are durable.
    fn sync(&self, changed_bytes: usize) -> Result<(), CatalogError> {
        self.call(|database| database.flush().map(|_| ()))?;
        // Or each thread that has flushed keeps a buffer of 512 KiB.
        collect_garbage(0);
        // sled's own flush ends in the page cache.
        self.syncs
            .run(|| self.file.sync_data())
            .map_err(|error| CatalogError::Failed(error.to_string()))?;
        self.synced_bytes.fetch_max(changed_bytes, Ordering::AcqRel);
        Ok(())
    }

    /// Closes the database: later calls return `error`.
    fn give_up(&self, error: &CatalogError) -> State {
        std::mem::replace(&mut *self.database.lock(), State::Broken(error.clone()))
    }

    /// The number of values that sled has put into separate files. It never syncs those, so any
    /// number but 0 is an alarm.
    pub fn blob_files(&self) -> Result<usize, CatalogError> {
        match fs::read_dir(self.directory.join("blobs")) {
            Ok(entries) => Ok(entries.count()),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(0),
            Err(error) => Err(CatalogError::Failed(error.to_string())),
        }
    }

    /// Calls sled, unless it has panicked before.
    fn call<T>(&self, call: impl FnOnce(&sled::Db) -> sled::Result<T>) -> Result<T, CatalogError> {
        let database = match &*self.database.lock() {
            State::Open(database) => database.clone(),
            State::Broken(error) => return Err(error.clone()),
        };
        let result = guarded(|| call(&database).map_err(failed));
        if let Err(error @ CatalogError::Panicked(_)) = &result {
            let open = self.give_up(error);
            // Dropping the database flushes it, which may panic again.
            let _ = guarded(|| {
                drop((open, database));
                Ok(())
            });
        }
        result
    }
}

impl Catalog for SledCatalog {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, CatalogError> {
        self.call(|database| Ok(database.get(key)?.map(|value| value.to_vec())))
    }

    fn scan_prefix(&self, prefix: &[u8]) -> Result<Entries, CatalogError> {
        self.call(|database| {
            database
                .scan_prefix(prefix)
                .map(|entry| entry.map(|(key, value)| (key.to_vec(), value.to_vec())))
                .collect()
        })
    }

    fn scan_range(&self, keys: Range<&[u8]>, most: usize) -> Result<Entries, CatalogError> {
        self.call(|database| {
            let entries = database.range(keys).take(most);
            entries.map(|entry| entry.map(|(key, value)| (key.to_vec(), value.to_vec()))).collect()
        })
    }

    fn apply(&self, batch: CatalogBatch) -> Result<(), CatalogError> {
        batch.check_sizes()?;
        let mut changed_bytes = self.changed_bytes.lock();
        if weight(batch.changes()) <= UNSYNCED_BYTES {
            return self.apply_part(batch.changes(), &mut changed_bytes);
        }
        large_batch::write(&self.directory, batch.changes()).map_err(io_failed)?;
        // A half-applied batch must not be read, so the catalog closes. The next open applies it
        // again.
        self.apply_in_parts(batch.changes(), &mut changed_bytes).inspect_err(|error| {
            let _ = guarded(|| {
                drop(self.give_up(error));
                Ok(())
            });
        })
    }

    fn flush(&self) -> Result<(), CatalogError> {
        let changed_bytes = *self.changed_bytes.lock();
        self.sync(changed_bytes)
    }
}

fn write(database: &sled::Db, changes: &[CatalogChange]) -> sled::Result<()> {
    let mut batch = sled::Batch::default();
    for change in changes {
        match change {
            CatalogChange::Put(key, value) => batch.insert(key.as_slice(), value.as_slice()),
            CatalogChange::Delete(key) => batch.remove(key.as_slice()),
        }
    }
    database.apply_batch(batch)?;
    collect_garbage(changes.len());
    Ok(())
}

/// sled copies a page for each change, and leaves the old one to crossbeam. That frees some 500 objects in every 128th
/// call of sled, and a batch is one call: the garbage of large batches would pile up.
fn collect_garbage(changes: usize) {
    // Garbage is free two epochs later, and each round advances one.
    for _ in 0..2 + changes / 64 {
        crossbeam_epoch::pin().flush();
    }
}

/// Returns the size of changes that counts towards [`UNSYNCED_BYTES`].
pub(super) fn weight(changes: &[CatalogChange]) -> usize {
    let bytes = changes.iter().map(|change| match change {
        CatalogChange::Put(key, value) => key.len() + value.len() + CHANGE_BYTES,
        CatalogChange::Delete(key) => key.len() + CHANGE_BYTES,
    });
    bytes.sum()
}

fn guarded<T>(run: impl FnOnce() -> Result<T, CatalogError>) -> Result<T, CatalogError> {
    catch_unwind(AssertUnwindSafe(run))
        .unwrap_or_else(|panic| Err(CatalogError::Panicked(panic_text(&*panic))))
}

/// Linux's error numbers that are not the database's fault: EIO, EACCES, ENOSPC, EROFS, EDQUOT.
/// sled wraps most errors, so that only their text is left.
const DISK_REFUSES: [i32; 5] = [5, 13, 28, 30, 122];
/// ENFILE and EMFILE.
const TOO_MANY_OPEN: [i32; 2] = [23, 24];

fn failed(error: sled::Error) -> CatalogError {
    let text = error.to_string();
    let is_any =
        |numbers: &[i32]| numbers.iter().any(|it| text.contains(&format!("os error {it})")));
    if is_any(&TOO_MANY_OPEN) {
        CatalogError::TooManyOpenFiles(text)
    } else if is_any(&DISK_REFUSES) {
        CatalogError::Unavailable(text)
    } else {
        CatalogError::Failed(text)
    }
}

fn io_failed(error: io::Error) -> CatalogError {
    failed(sled::Error::Io(error))
}

fn open_error(error: sled::Error) -> CatalogError {
    match &error {
        // sled wraps the failed lock into an error of kind Other, recognisable only by its text.
        sled::Error::Io(inner) if inner.to_string().contains("could not acquire lock") => {
            CatalogError::Locked
        }
        _ => failed(error),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn disk_errors_are_unavailable_rather_than_catalog_corruption() {
        for (number, refused) in [(5, true), (28, true), (30, true), (2, false), (280, false)] {
            let error = failed(sled::Error::Io(io::Error::from_raw_os_error(number)));
            assert_eq!(matches!(error, CatalogError::Unavailable(_)), refused, "{number}: {error}");
        }
        let short = failed(sled::Error::Io(io::Error::from_raw_os_error(24)));
        assert!(matches!(short, CatalogError::TooManyOpenFiles(_)), "{short}");
        let corrupt = failed(sled::Error::Corruption { at: None, bt: () });
        assert!(matches!(corrupt, CatalogError::Failed(_)), "{corrupt}");
    }
}
