//! The syncs of folders. After a failed one, the next can succeed without storing the names that the first has lost. So a
//! failure is kept for good, as that of a file is.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::ops::Bound;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;

use crate::disk::is_short_of_files;
use crate::serial_syncs::SerialSyncs;

/// The folders that are being synced, or whose sync has failed. The mutex is never held during a sync.
#[derive(Debug, Default)]
pub(super) struct FolderSyncs(Mutex<BTreeMap<PathBuf, Arc<SerialSyncs>>>);

impl FolderSyncs {
    /// Runs `sync`, which opens and syncs `folder`, unless an earlier sync of it has failed.
    pub(super) fn run(
        &self,
        folder: &Path,
        sync: impl FnOnce() -> io::Result<()>,
    ) -> io::Result<()> {
        let syncs = Arc::clone(self.0.lock().entry(folder.to_owned()).or_default());
        let mut opened = Ok(());
        let synced = syncs.run(|| match sync() {
            Err(error) if is_from_opening(&error) => {
                opened = Err(error);
                Ok(())
            }
            synced => synced,
        });
        let mut folders = self.0.lock();
        // Dropped under the lock, so that the last user sees that it is the last.
        drop(syncs);
        if folders.get(folder).is_some_and(|it| Arc::strong_count(it) == 1 && it.check().is_ok()) {
            folders.remove(folder);
        }
        opened.and(synced)
    }

    /// Fails if a sync of `path`, or of a folder below it, has failed.
    pub(super) fn check(&self, path: &Path) -> io::Result<()> {
        let folders = self.0.lock();
        let from = folders.range::<Path, _>((Bound::Included(path), Bound::Unbounded));
        from.take_while(|(folder, _)| folder.starts_with(path)).try_for_each(|(folder, syncs)| {
            syncs.check().map_err(|why| io::Error::other(format!("{}: {why}", folder.display())))
        })
    }
}

/// True if the folder could not be opened, so that no sync began.
fn is_from_opening(error: &io::Error) -> bool {
    let kinds = [ErrorKind::NotFound, ErrorKind::NotADirectory, ErrorKind::PermissionDenied];
    is_short_of_files(error) || kinds.contains(&error.kind())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use crate::{BoundedDisk, Disk, MemoryDisk, Operation};

    fn with_folders(folders: &[&str]) -> (MemoryDisk, BoundedDisk) {
        let memory = MemoryDisk::new();
        let disk = BoundedDisk::new(Arc::new(memory.clone()), 4);
        folders.iter().for_each(|folder| disk.create_dir_all(Path::new(folder)).unwrap());
        (memory, disk)
    }

    #[test]
    fn no_sync_of_a_folder_succeeds_after_one_has_failed() {
        let (memory, disk) = with_folders(&["/d/t-0", "/d/t-1", "/d2"]);
        let folder = Path::new("/d/t-0");
        // The first sync is the file's.
        memory.fail(Operation::Sync, 2);
        disk.write_atomic(&folder.join("start"), b"7").unwrap_err();
        memory.sync_dir(folder).expect("the disk below has forgotten it");

        let error = disk.sync_dir(folder).unwrap_err().to_string();
        assert!(error.starts_with("an earlier sync failed"), "{error}");
        disk.rename(folder, Path::new("/d/t-2")).expect_err("another name would hide the failure");
        for above in ["/", "/d", "/d/t-0"] {
            let error = disk.check_folder_syncs(Path::new(above)).unwrap_err().to_string();
            assert!(error.starts_with("/d/t-0: an earlier sync failed"), "{error}");
        }
        for other in ["/d/t-1", "/d2"].map(Path::new) {
            disk.sync_dir(other).unwrap();
            disk.check_folder_syncs(other).unwrap();
        }
        assert_eq!(disk.files.folder_syncs.0.lock().len(), 1);
    }

    #[test]
    fn a_folder_that_cannot_be_opened_has_not_failed() {
        let (memory, disk) = with_folders(&["/d"]);
        assert_eq!(disk.sync_dir(Path::new("/d/t-0")).unwrap_err().kind(), ErrorKind::NotFound);
        memory.set_most_open_files(Some(0));
        assert!(is_short_of_files(&disk.sync_dir(Path::new("/d")).unwrap_err()));
        memory.set_most_open_files(None);

        disk.create_dir(Path::new("/d/t-0")).unwrap();
        disk.sync_dir(Path::new("/d/t-0")).unwrap();
        disk.sync_dir(Path::new("/d")).unwrap();
        assert!(disk.files.folder_syncs.0.lock().is_empty());
    }
}
