//! A file that has other names too, such as a segment that Kafka's directory still holds. Nothing is
//! ever written through a link: the file is open only for reading, and before its first change a copy
//! takes its name.

use std::io::{self, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::{Mutex, RwLock};

use super::disk::{Disk, DiskFile, OpenMode, parent};

/// Opens a file for reading and writing, and creates it if necessary. What is written never shows under
/// another name of the file. A crash may leave the beginning of a copy at `path` plus `copy_suffix`.
pub fn open_unshared(
    disk: &Arc<dyn Disk>,
    path: &Path,
    copy_suffix: &'static str,
) -> io::Result<Arc<dyn DiskFile>> {
    let file = disk.open(path, OpenMode::Create)?;
    if file.links()? <= 1 {
        return Ok(file);
    }
    drop(file);
    Ok(Arc::new(LinkedFile {
        file: RwLock::new(disk.open(path, OpenMode::Read)?),
        disk: Arc::clone(disk),
        path: path.to_owned(),
        copy_suffix,
        is_own: AtomicBool::new(false),
        copying: Mutex::new(()),
    }))
}

#[derive(Debug)]
struct LinkedFile {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    copy_suffix: &'static str,
    file: RwLock<Arc<dyn DiskFile>>,
    /// True once `file` has no other name, and is open for writing.
    is_own: AtomicBool,
    copying: Mutex<()>,
}

impl LinkedFile {
    fn file(&self) -> Arc<dyn DiskFile> {
        Arc::clone(&self.file.read())
    }

    fn own(&self) -> io::Result<Arc<dyn DiskFile>> {
        self.unshare()?;
        Ok(self.file())
    }

    fn replace_by_copy(&self, size_bytes: u64) -> io::Result<()> {
        let mut copy = self.path.clone().into_os_string();
        copy.push(self.copy_suffix);
        let copy = PathBuf::from(copy);
        let copied = self.disk.copy_file(&self.path, &copy, size_bytes);
        copied.and_then(|()| self.disk.rename(&copy, &self.path)).inspect_err(|_| {
            // Half a copy would keep a full disk full.
            let _ = self.disk.remove_file(&copy);
        })
    }
}

impl DiskFile for LinkedFile {
    fn unshare(&self) -> io::Result<()> {
        if self.is_own.load(Ordering::Acquire) {
            return Ok(());
        }
        let _one_at_a_time = self.copying.lock();
        if self.is_own.load(Ordering::Acquire) {
            return Ok(());
        }
        // The name decides, not the handle: after an attempt that failed halfway, the handle's only
        // name may be the other one.
        let named = self.disk.open(&self.path, OpenMode::Read)?;
        if named.links()? > 1 {
            self.replace_by_copy(named.size_bytes()?)?;
        }
        drop(named);
        self.disk.sync_dir(parent(&self.path))?;
        let own = self.disk.open(&self.path, OpenMode::Write)?;
        *self.file.write() = own;
        self.is_own.store(true, Ordering::Release);
        Ok(())
    }

    fn write_at(&self, parts: &[IoSlice<'_>], position: u64) -> io::Result<()> {
        self.own()?.write_at(parts, position)
    }

    fn set_len(&self, size_bytes: u64) -> io::Result<()> {
        self.own()?.set_len(size_bytes)
    }

    fn allocate(&self, size_bytes: u64) -> io::Result<()> {
        self.own()?.allocate(size_bytes)
    }

    fn size_bytes(&self) -> io::Result<u64> {
        self.file().size_bytes()
    }

    fn links(&self) -> io::Result<u64> {
        self.file().links()
    }

    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        self.file().read_at(buffer, position)
    }

    fn read_vec_at(&self, length: usize, position: u64) -> io::Result<Vec<u8>> {
        self.file().read_vec_at(length, position)
    }

    fn read_cached_at(&self, length: usize, position: u64) -> io::Result<Vec<u8>> {
        self.file().read_cached_at(length, position)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.file().sync_data()
    }

    fn is_open(&self) -> bool {
        self.file().is_open()
    }

    fn reopen(&self) {
        self.file().reopen();
    }

    fn forget_cached(&self) {
        self.file().forget_cached();
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use crate::{BoundedDisk, FileDisk, MemoryDisk, MountedDisks, Operation};

    fn linked(disk: &Arc<dyn Disk>, root: &Path) -> (PathBuf, PathBuf) {
        let (theirs, ours) = (root.join("theirs"), root.join("ours"));
        disk.write_atomic(&theirs, b"abcdef").unwrap();
        disk.hard_link(&theirs, &ours).unwrap();
        disk.sync_dir(root).unwrap();
        (theirs, ours)
    }

    #[test]
    fn no_change_goes_through_a_link_on_any_disk() {
        type Change = fn(&dyn DiskFile) -> io::Result<()>;
        let changes: [(Change, &[u8]); 3] = [
            (|file| file.write_at(&[IoSlice::new(b"XY")], 5), b"abcdeXY"),
            (|file| file.set_len(2), b"ab"),
            (|file| file.allocate(100), b"abcdef"),
        ];
        for (change, expected) in changes {
            let disks: [Arc<dyn Disk>; 4] = [
                Arc::new(FileDisk),
                Arc::new(MemoryDisk::new()),
                Arc::new(BoundedDisk::new(Arc::new(FileDisk), 1)),
                Arc::new(MountedDisks::new().mount("/", Arc::new(MemoryDisk::new()))),
            ];
            for disk in disks {
                let root = tempfile::tempdir().unwrap();
                disk.create_dir_all(root.path()).unwrap();
                let (theirs, ours) = linked(&disk, root.path());
                let taken = disk.hard_link(&theirs, &ours).unwrap_err();
                assert_eq!(taken.kind(), io::ErrorKind::AlreadyExists);
                let file = open_unshared(&disk, &ours, ".copy").unwrap();
                assert_eq!(file.links().unwrap(), 2);
                change(&*file).unwrap();
                assert_eq!(file.links().unwrap(), 1);
                assert_eq!(disk.read(&theirs).unwrap(), b"abcdef");
                assert_eq!(disk.read(&ours).unwrap(), expected);
                assert_eq!(disk.list(root.path()).unwrap().len(), 2);
            }
        }
    }

    #[test]
    fn change_after_a_failed_copy_does_not_go_through_the_link() {
        for nth in 1.. {
            let memory = MemoryDisk::new();
            let disk: Arc<dyn Disk> = Arc::new(memory.clone());
            let (theirs, ours) = linked(&disk, Path::new("/"));
            let file = open_unshared(&disk, &ours, ".copy").unwrap();
            memory.fail(Operation::Any, nth);
            if file.set_len(2).is_ok() {
                assert!(nth > 5, "a copy has several steps");
                return;
            }
            file.set_len(2).unwrap();
            file.sync_data().unwrap();
            let after = memory.crash(nth);
            assert_eq!(after.read(&theirs).unwrap(), b"abcdef", "step {nth}");
            assert_eq!(after.read(&ours).unwrap(), b"ab", "step {nth}");
        }
    }

    #[test]
    fn file_whose_other_name_is_gone_is_changed_in_place() {
        let disk: Arc<dyn Disk> = Arc::new(MemoryDisk::new());
        let (theirs, ours) = linked(&disk, Path::new("/"));
        let file = open_unshared(&disk, &ours, ".copy").unwrap();
        let before = disk.origin(&ours).unwrap();
        disk.remove_file(&theirs).unwrap();
        file.set_len(2).unwrap();
        assert_eq!(disk.origin(&ours).unwrap(), before);
    }
}
