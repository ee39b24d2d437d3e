//! A local or mounted folder as a store. A key is a path below it.
//!
//! The file `ottla-store` marks the folder. A mount that has vanished leaves an empty folder without it, and nothing is written
//! there. An upload grows in `.uploads/ID`, and is renamed when it is whole and synced.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, ErrorKind, IoSlice};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;

use super::paging::{Entry, page_of};
use super::progress::{PIECE_BYTES, Progress};
use super::store::{Listing, ObjectStore, StoreError, StoreFuture};
use super::threads::StoreThreads;
use ottla_storage::{Disk, FileDisk, OpenMode};
use ottla_types::random::{Random, SystemRandom};

const MARKER: &str = "ottla-store";
const UPLOADS: &str = ".uploads";
/// The files of an upload: the object so far, and the size of part 0, from which the places of the others follow.
const DATA: &str = "data";
const PART_SIZE: &str = "part-size";
/// An upload that has not grown for this long was begun by a leader that died before it could tell the cluster.
const ABANDONED_AFTER: Duration = Duration::from_secs(7 * 24 * 60 * 60);

#[derive(Debug)]
pub(super) struct FolderStore {
    root: Arc<Root>,
    threads: StoreThreads,
    /// The ids of the uploads that a job is completing.
    completing: Mutex<Vec<Weak<str>>>,
}

/// The blocking side of the store.
#[derive(Debug)]
struct Root {
    path: PathBuf,
    sync_dir: SyncDir,
}

/// Syncs a folder of objects. No real folder fails on demand, so tests bring their own.
type SyncDir = fn(&Path) -> io::Result<()>;

impl FolderStore {
    pub fn new(root: &Path, threads: StoreThreads) -> Self {
        Self::syncing_with(root, threads, |folder| FileDisk.sync_dir(folder))
    }

    pub(super) fn syncing_with(root: &Path, threads: StoreThreads, sync_dir: SyncDir) -> Self {
        let root = Arc::new(Root { path: root.to_owned(), sync_dir });
        Self { root, threads, completing: Mutex::default() }
    }

    /// The sole right to complete an upload, until it is dropped. A job that has timed out runs on: a retry beside it could
    /// report an object that is not synced yet, or that the job then removes.
    pub(super) fn claim(&self, upload_id: &str) -> io::Result<Arc<str>> {
        let mut completing = self.completing.lock();
        completing.retain(|it| it.strong_count() > 0);
        if completing.iter().any(|it| it.upgrade().as_deref() == Some(upload_id)) {
            return Err(io::Error::other("an earlier attempt is still completing the upload"));
        }
        let claim = Arc::from(upload_id);
        completing.push(Arc::downgrade(&claim));
        Ok(claim)
    }

    /// Runs `job` with the path of `key`, if the store is there.
    fn run<T: Send + 'static>(
        &self,
        key: &str,
        job: impl FnOnce(&Root, &Path) -> io::Result<T> + Send + 'static,
    ) -> StoreFuture<T> {
        let (root, key) = (Arc::clone(&self.root), key.to_owned());
        self.threads.run_blocking(move || {
            root.require_marker()?;
            let outcome = root.path_of(&key).and_then(|path| job(&root, &path));
            outcome.or_else(|error| {
                // It may have vanished meanwhile.
                root.require_marker()?;
                Err(store_error(&root.path, &error))
            })
        })
    }
}

impl ObjectStore for FolderStore {
    fn prepare(&self) -> StoreFuture<()> {
        let root = Arc::clone(&self.root);
        self.threads.run_blocking(move || {
            root.mark().map_err(|error| match store_error(&root.path, &error) {
                StoreError::NotFound => StoreError::NoBucket(format!(
                    "neither {} nor the folder above it exists",
                    root.path.display()
                )),
                other => other,
            })
        })
    }

    fn begin_upload(&self, key: &str) -> StoreFuture<String> {
        self.run(key, |root, _| root.begin_upload())
    }

    fn upload_part(
        &self,
        key: &str,
        upload_id: &str,
        index: usize,
        bytes: Bytes,
    ) -> StoreFuture<String> {
        let upload_id = upload_id.to_owned();
        self.run(key, move |root, _| write_part(&root.upload(&upload_id)?, index, &bytes))
    }

    fn complete_upload(&self, key: &str, upload_id: &str, tags: Vec<String>) -> StoreFuture<()> {
        let claim = self.claim(upload_id);
        self.run(key, move |root, path| {
            let upload_id = claim?;
            root.complete(&root.upload(&upload_id)?, path, &tags)
        })
    }

    fn abort_upload(&self, key: &str, upload_id: &str) -> StoreFuture<()> {
        let upload_id = upload_id.to_owned();
        self.run(key, move |root, _| {
            fs::remove_dir_all(root.upload(&upload_id)?)?;
            FileDisk.sync_dir(&root.path.join(UPLOADS))
        })
    }

    fn size(&self, key: &str) -> StoreFuture<u64> {
        // Opening it makes NFS look at the server.
        self.run(key, |_, path| FileDisk.open(path, OpenMode::Read)?.size_bytes())
    }

    fn read(&self, key: &str, range: Range<u64>) -> StoreFuture<Bytes> {
        self.run(key, move |_, path| {
            let file = FileDisk.open(path, OpenMode::Read)?;
            let size_bytes = file.size_bytes()?;
            if range.end > size_bytes {
                return Err(invalid(format!("the object has only {size_bytes} bytes")));
            }
            let length = usize::try_from(range.end.saturating_sub(range.start));
            let (mut bytes, progress) =
                (vec![0; length.map_err(io::Error::other)?], Progress::current());
            for (piece, position) in bytes.chunks_mut(PIECE_BYTES).zip(range.step_by(PIECE_BYTES)) {
                file.read_exact_at(piece, position)?;
                progress.add(piece.len());
            }
            Ok(bytes.into())
        })
    }

    fn delete(&self, key: &str) -> StoreFuture<()> {
        self.run(key, Root::delete)
    }

    fn list(&self, folder: &str, page: Option<String>) -> StoreFuture<Listing> {
        let name = folder.to_owned();
        self.run(folder, move |root, path| root.list(&name, path, page.as_deref()))
    }
}

impl Root {
    fn mark(&self) -> io::Result<()> {
        let marker = self.path.join(MARKER);
        if marker.try_exists()? {
            return Ok(());
        }
        FileDisk.create_dir(&self.path)?;
        FileDisk.open(&marker, OpenMode::Create)?.sync_data()?;
        FileDisk.sync_dir(&self.path)?;
        // The broker may have no right to read the folder above; then it has hardly made this one.
        match self.path.parent().map(|parent| FileDisk.sync_dir(parent)) {
            Some(Err(error)) if error.kind() != ErrorKind::PermissionDenied => Err(error),
            _ => Ok(()),
        }
    }

    fn require_marker(&self) -> Result<(), StoreError> {
        let root = self.path.display();
        match self.path.join(MARKER).try_exists() {
            Ok(true) => Ok(()),
            Ok(false) if self.path.exists() => Err(StoreError::NoBucket(format!(
                "{root} lacks the file {MARKER}: is it mounted? If it is the right folder, create \
                 that file, empty"
            ))),
            Ok(false) => Err(StoreError::NoBucket(format!("{root} does not exist"))),
            Err(error) => Err(store_error(&self.path, &error)),
        }
    }

    fn path_of(&self, key: &str) -> io::Result<PathBuf> {
        if !key.is_empty() && key.split('/').any(|name| name.is_empty() || name.starts_with('.')) {
            return Err(invalid(format!("{key:?} is no key")));
        }
        Ok(self.path.join(key))
    }

    /// The folder of an upload. An id of another store's is one that this store does not have.
    fn upload(&self, upload_id: &str) -> io::Result<PathBuf> {
        let is_own = upload_id.len() == 32 && upload_id.bytes().all(|it| it.is_ascii_hexdigit());
        is_own.then(|| self.path.join(UPLOADS).join(upload_id)).ok_or(ErrorKind::NotFound.into())
    }

    fn begin_upload(&self) -> io::Result<String> {
        let upload_id = format!("{:016x}{:016x}", SystemRandom.bits(), SystemRandom.bits());
        let (uploads, upload) = (self.path.join(UPLOADS), self.upload(&upload_id)?);
        FileDisk.create_dir(&uploads)?;
        fs::create_dir(&upload)?;
        // The time of the file system, which may be another machine's.
        let now = fs::File::create_new(upload.join(DATA))?.metadata()?.modified()?;
        for other in fs::read_dir(&uploads)?.flatten() {
            let changed = fs::metadata(other.path().join(DATA)).or_else(|_| other.metadata());
            let age = changed.and_then(|it| it.modified()).map(|at| now.duration_since(at));
            if matches!(age, Ok(Ok(age)) if age > ABANDONED_AFTER) {
                // Another broker may be removing it too.
                let _ = fs::remove_dir_all(other.path());
            }
        }
        Ok(upload_id)
    }

    fn complete(&self, upload: &Path, path: &Path, tags: &[String]) -> io::Result<()> {
        let data = upload.join(DATA);
        if !data.try_exists()? {
            // An earlier process may have renamed it and not synced. Its caller will take the object for durable.
            if path.try_exists()? {
                self.sync_folders_of(path)?;
            }
            return Err(ErrorKind::NotFound.into());
        }
        let size_bytes = fs::metadata(&data)?.len();
        let sizes = tags.iter().map(|tag| tag.parse::<u64>().ok());
        if sizes.sum::<Option<u64>>() != Some(size_bytes) {
            return Err(invalid(format!("the upload has {size_bytes} bytes, its parts do not")));
        }
        self.move_into_place(&data, path)?;
        if let Err(error) = self.sync_folders_of(path) {
            // A second sync would succeed without making the name durable, or those of its new folders.
            let _ = fs::remove_file(path);
            self.remove_empty_folders_of(path);
            return Err(error);
        }
        // What stays is removed as abandoned.
        let _ = fs::remove_dir_all(upload);
        Ok(())
    }

    fn move_into_place(&self, data: &Path, path: &Path) -> io::Result<()> {
        let folders: Vec<&Path> = self.folders_of(path).collect();
        let made = folders.iter().rev().try_for_each(|folder| FileDisk.create_dir(folder));
        match made.and_then(|()| fs::rename(data, path)) {
            Err(error) if error.kind() == ErrorKind::NotFound && data.exists() => {
                Err(io::Error::other("a deletion has just removed the object's empty folder"))
            }
            outcome => outcome,
        }
    }

    /// The folders between `path` and the root, the innermost first.
    fn folders_of<'a>(&'a self, path: &'a Path) -> impl Iterator<Item = &'a Path> {
        path.ancestors().skip(1).take_while(|folder| *folder != self.path)
    }

    /// All of them: whoever has made one may not have synced it yet.
    fn sync_folders_of(&self, path: &Path) -> io::Result<()> {
        self.folders_of(path).try_for_each(self.sync_dir)?;
        (self.sync_dir)(&self.path)
    }

    fn delete(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)?;
        FileDisk.sync_dir(path.parent().unwrap_or(&self.path))?;
        self.remove_empty_folders_of(path);
        Ok(())
    }

    /// As in a bucket, a folder ends with its last object.
    fn remove_empty_folders_of(&self, path: &Path) {
        let _ = self.folders_of(path).try_for_each(fs::remove_dir);
    }

    fn list(&self, folder: &str, path: &Path, after: Option<&str>) -> io::Result<Listing> {
        let entries = match fs::read_dir(path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Listing::default()),
            entries => entries?,
        };
        let mut names = BTreeSet::new();
        for entry in entries {
            names.extend(entry?.file_name().into_string());
        }
        names.retain(|name| !name.starts_with('.') && (name != MARKER || !folder.is_empty()));
        page_of(folder, &names, after, |key| match fs::metadata(self.path.join(key)) {
            Ok(found) if found.is_dir() => Ok(Some(Entry::Folder)),
            Ok(found) => Ok(Some(Entry::Object { size_bytes: found.len() })),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        })
    }
}

/// Writes a part at its place, and returns its size as its tag.
fn write_part(upload: &Path, index: usize, bytes: &[u8]) -> io::Result<String> {
    let file = FileDisk.open(&upload.join(DATA), OpenMode::Write)?;
    let part_size = upload.join(PART_SIZE);
    let position = if index == 0 {
        // Never truncated, so an attempt that comes late writes the same once more.
        let size = bytes.len().to_string();
        FileDisk
            .open(&part_size, OpenMode::Create)?
            .write_at(&[IoSlice::new(size.as_bytes())], 0)?;
        0
    } else {
        let size = fs::read_to_string(&part_size).ok().and_then(|size| size.parse::<u64>().ok());
        size.ok_or_else(|| invalid("part 0 must be stored first".into()))? * index as u64
    };
    file.write_at(&[IoSlice::new(bytes)], position)?;
    // Part by part, so that a segment neither fills the page cache nor reaches the device all at once.
    if let Err(error) = file.sync_data() {
        // After a failed sync nobody knows what the file holds.
        let _ = fs::remove_dir_all(upload);
        return Err(invalid(format!("the upload could not be synced: {error}")));
    }
    file.forget_cached();
    Ok(bytes.len().to_string())
}

fn invalid(reason: String) -> io::Error {
    io::Error::new(ErrorKind::InvalidInput, reason)
}

pub(super) fn store_error(root: &Path, error: &io::Error) -> StoreError {
    let text = format!("{}: {error}", root.display());
    match error.kind() {
        ErrorKind::NotFound => StoreError::NotFound,
        ErrorKind::AlreadyExists
        | ErrorKind::CrossesDevices
        | ErrorKind::FileTooLarge
        | ErrorKind::InvalidInput
        | ErrorKind::IsADirectory
        | ErrorKind::NotADirectory
        | ErrorKind::PermissionDenied
        | ErrorKind::QuotaExceeded
        | ErrorKind::ReadOnlyFilesystem
        | ErrorKind::StorageFull => StoreError::Refused(text),
        _ => StoreError::Unavailable(text),
    }
}
