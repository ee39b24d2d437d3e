//! The parts of a file system that Ottla needs.

use std::ffi::OsString;
use std::fmt::Debug;
use std::io::{self, IoSlice};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustix::io::Errno;

use ottla_types::TimestampMs;

/// Bytes that are read and written at once by a disk that has no faster way to copy.
const COPIED_AT_A_TIME: u64 = 1 << 20;

/// The way to open a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OpenMode {
    /// Opens an existing file for reading.
    Read,
    /// Opens an existing file for reading and writing.
    Write,
    /// Opens a file for reading and writing. Creates it if it does not exist, and never truncates
    /// it.
    Create,
}

/// An entry of a directory.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct DirEntry {
    /// The name, without the directory's path.
    pub name: String,
    pub is_dir: bool,
    /// A file's length; 0 for a directory.
    pub size_bytes: u64,
}

/// The size and free space of a file system.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Space {
    pub total_bytes: u64,
    /// The bytes that can still be written.
    pub available_bytes: u64,
}

/// Tells a file from copies of it, and from itself before its file system was last mounted. Each
/// part is none if the system does not know it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Origin {
    /// A number of the mount, unique for as long as the machine runs.
    pub mounting: Option<u64>,
    /// The time of the file's creation, or any other number that a copy does not share.
    pub born: Option<u64>,
}

impl Origin {
    /// True if this can be the same file as `before`: no part that both know differs.
    pub fn can_be(&self, before: &Origin) -> bool {
        let fits =
            |now: Option<u64>, then: Option<u64>| now == then || now.is_none() || then.is_none();
        fits(self.mounting, before.mounting) && fits(self.born, before.born)
    }
}

/// A lock on a directory for this process, released on drop.
pub trait DirLock: Send + Sync + Debug {}

/// A file system. The creation, renaming or removal of a name is durable after [`Disk::sync_dir`]
/// of its directory, the content of a file after [`DiskFile::sync_data`].
///
/// Errors have these values of [`io::ErrorKind`] for common causes: `NotFound`, `AlreadyExists`,
/// `StorageFull`, and `WouldBlock` for a lock that another process holds.
pub trait Disk: Send + Sync + Debug {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>>;
    /// Lists a directory, sorted by name.
    fn list(&self, path: &Path) -> io::Result<Vec<DirEntry>>;
    /// Creates a directory, durable after [`Disk::sync_dir`] of its parent, which must exist. Does
    /// nothing if the directory already exists.
    fn create_dir(&self, path: &Path) -> io::Result<()>;
    /// Creates a directory and its missing parents, all durable on return.
    fn create_dir_all(&self, path: &Path) -> io::Result<()>;
    /// Renames a file or directory, replacing any file at `to`.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;
    /// Removes a file. Open handles of a removed or replaced file can still read it.
    fn remove_file(&self, path: &Path) -> io::Result<()>;
    /// Removes a directory with its contents. Open handles of files in it either can still read
    /// them or get `NotFound`.
    fn remove_dir_all(&self, path: &Path) -> io::Result<()>;
    /// True if a file or directory has this path. False also if the disk fails.
    fn exists(&self, path: &Path) -> bool;
    /// The same, but a failure is an error: for those who delete, or begin anew, if nothing is there. A path that this
    /// process may not reach is absent, since it cannot change anything there either.
    fn try_exists(&self, path: &Path) -> io::Result<bool> {
        use io::ErrorKind::{NotADirectory, NotFound, PermissionDenied};
        match self.modified(path) {
            Ok(_) => Ok(true),
            Err(error) if matches!(error.kind(), NotFound | NotADirectory | PermissionDenied) => {
                Ok(false)
            }
            Err(error) => Err(error),
        }
    }
    /// Makes the names in a directory durable. After an error it is unknown which are.
    fn sync_dir(&self, path: &Path) -> io::Result<()>;
    /// Locks the file `path`, which it creates if necessary; `WouldBlock` if another process holds
    /// the lock.
    fn lock(&self, path: &Path) -> io::Result<Box<dyn DirLock>>;
    /// Like [`Disk::lock`], with the kind of lock that Java takes (fcntl), which `lock` does not meet on
    /// Linux. It keeps out only other processes, and ends if this one closes any handle of the file.
    fn lock_as_java(&self, path: &Path) -> io::Result<Box<dyn DirLock>>;
    /// Gives a file the further name `to`, which must be free.
    fn hard_link(&self, from: &Path, to: &Path) -> io::Result<()>;
    /// Returns the time of a file's last change, if the disk knows it.
    fn modified(&self, path: &Path) -> io::Result<Option<TimestampMs>>;
    /// Returns the space on the file system of `path`.
    fn space(&self, path: &Path) -> io::Result<Space>;

    /// Returns the [`Origin`] of a file.
    fn origin(&self, path: &Path) -> io::Result<Origin>;

    /// Fails if a [`Disk::sync_dir`] of `path`, or of a directory below it, has failed. Never fails on a disk
    /// that does not remember that. Does not wait for the device.
    fn check_folder_syncs(&self, path: &Path) -> io::Result<()> {
        let _ = path;
        Ok(())
    }

    /// Limits the number of open files from now on. Does nothing on a disk that keeps every file
    /// open.
    fn keep_open(&self, files: usize) {
        let _ = files;
    }

    /// Leaves a file or directory to its owner alone, if everybody has access to it. A mode that keeps
    /// others out already is somebody's choice, and stays. Some file systems have no permissions, so a
    /// failure is only logged.
    fn make_private(&self, path: &Path) {
        let _ = path;
    }

    /// Copies the first `size_bytes` of a file into a new one, and syncs its content. A file at `to` loses
    /// its name and keeps its content.
    fn copy_file(&self, from: &Path, to: &Path, size_bytes: u64) -> io::Result<()> {
        let source = self.open(from, OpenMode::Read)?;
        if self.try_exists(to)? {
            self.remove_file(to)?;
        }
        source.copy_to(0..size_bytes, &*self.open(to, OpenMode::Create)?)
    }

    /// Reads a whole file.
    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        let file = self.open(path, OpenMode::Read)?;
        let size = usize::try_from(file.size_bytes()?).map_err(io::Error::other)?;
        let mut content = vec![0; size];
        file.read_exact_at(&mut content, 0)?;
        Ok(content)
    }

    /// Replaces the content of a file, or creates it. After a crash the file has either the old or
    /// the new content; after this returns, it has the new one.
    fn write_atomic(&self, path: &Path, content: &[u8]) -> io::Result<()> {
        self.write_atomic_with(path, &|_| Ok(content.to_vec()))
    }

    /// Like [`Disk::write_atomic`], for secrets: see [`Disk::make_private`].
    fn write_private(&self, path: &Path, content: &[u8]) -> io::Result<()> {
        self.write_atomic_with(path, &|temporary| {
            self.make_private(temporary);
            Ok(content.to_vec())
        })
    }

    /// Like [`Disk::write_atomic`], for a content that depends on the file that holds it: `content`
    /// gets the temporary path of that file.
    fn write_atomic_with(
        &self,
        path: &Path,
        content: &dyn Fn(&Path) -> io::Result<Vec<u8>>,
    ) -> io::Result<()> {
        let temporary = temporary_name(path)?;
        let file = self.open(&temporary, OpenMode::Create)?;
        file.set_len(0)?;
        file.write_at(&[IoSlice::new(&content(&temporary)?)], 0)?;
        file.sync_data()?;
        drop(file);
        self.rename(&temporary, path)?;
        self.sync_dir(parent(path))
    }
}

/// An open file, usable from many threads at once.
pub trait DiskFile: Send + Sync + Debug {
    fn size_bytes(&self) -> io::Result<u64>;
    /// The number of its names. A disk in memory counts a file without a name as having one.
    fn links(&self) -> io::Result<u64>;
    /// Reads at a position and returns the number of bytes; 0 at or after the end of the file.
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize>;
    /// Writes all of `parts`, one after the other, with a single system call if possible.
    fn write_at(&self, parts: &[IoSlice<'_>], position: u64) -> io::Result<()>;
    /// Truncates the file, or extends it with zeros.
    fn set_len(&self, size_bytes: u64) -> io::Result<()>;
    /// Reserves space on the device for a length of `size_bytes`, without changing the length or
    /// the readable content. [`DiskFile::set_len`] releases the space behind the new end. A hint:
    /// file systems that cannot do this do nothing.
    fn allocate(&self, size_bytes: u64) -> io::Result<()> {
        let _ = size_bytes;
        Ok(())
    }
    /// Makes content and length durable. After an error it is unknown what is durable.
    fn sync_data(&self) -> io::Result<()>;

    /// Reads `length` bytes at a position; `UnexpectedEof` if the file ends before.
    fn read_vec_at(&self, length: usize, position: u64) -> io::Result<Vec<u8>> {
        let mut content = vec![0; length];
        self.read_exact_at(&mut content, position)?;
        Ok(content)
    }

    /// Reads `length` bytes at a position without waiting for the device. Fails with `WouldBlock` if the page cache
    /// does not have them all, and with `Unsupported` if the system cannot tell.
    fn read_cached_at(&self, length: usize, position: u64) -> io::Result<Vec<u8>> {
        let _ = (length, position);
        Err(io::ErrorKind::Unsupported.into())
    }

    /// False if the next use has to open the file again. That may wait for the sync of another file, which is closed
    /// for it.
    fn is_open(&self) -> bool {
        true
    }

    /// Makes the copy now that a file from [`super::open_unshared`] would make before its first change.
    fn unshare(&self) -> io::Result<()> {
        Ok(())
    }

    /// Opens the file again for its next use, which reports any failure.
    fn reopen(&self) {}

    /// Asks the system to drop the file's synced pages from its cache, so that the next reads come
    /// from the device. Only advice.
    fn forget_cached(&self) {}

    /// Writes these bytes to the start of `copy`, and syncs that.
    fn copy_to(&self, bytes: Range<u64>, copy: &dyn DiskFile) -> io::Result<()> {
        let mut position = bytes.start;
        while position < bytes.end {
            let length = (bytes.end - position).min(COPIED_AT_A_TIME);
            let wanted = usize::try_from(length).map_err(io::Error::other)?;
            let piece = self.read_vec_at(wanted, position)?;
            copy.write_at(&[IoSlice::new(&piece)], position - bytes.start)?;
            position += length;
        }
        copy.sync_data()
    }

    /// Fills the buffer from a position; `UnexpectedEof` if the file ends before.
    fn read_exact_at(&self, buffer: &mut [u8], position: u64) -> io::Result<()> {
        let mut done = 0;
        while done < buffer.len() {
            match self.read_at(&mut buffer[done..], position + done as u64) {
                Ok(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
                Ok(count) => done += count,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

/// True if the process or the machine has reached its limit on open files. The disk is not at fault
/// then and nothing has changed: only opening a file fails in this way.
pub fn is_short_of_files(error: &io::Error) -> bool {
    let short = [Errno::MFILE, Errno::NFILE].map(Errno::raw_os_error);
    error.raw_os_error().is_some_and(|code| short.contains(&code))
}

/// Returns the parent directory; `.` for a bare name.
pub(super) fn parent(path: &Path) -> &Path {
    match path.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => parent,
        Some(_) | None => Path::new("."),
    }
}

fn temporary_name(path: &Path) -> io::Result<PathBuf> {
    let name = path.file_name().ok_or(io::ErrorKind::InvalidInput)?;
    let mut temporary = OsString::from(name);
    temporary.push(".tmp");
    Ok(path.with_file_name(temporary))
}
