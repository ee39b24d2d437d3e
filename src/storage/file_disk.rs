//! The file system of the machine.

use std::fs::{self, File, OpenOptions, Permissions};
use std::io::{self, IoSlice, Read};
use std::os::unix::fs::{FileExt, MetadataExt, PermissionsExt};
use std::path::Path;
use std::sync::Arc;
use std::time::UNIX_EPOCH;

#[cfg(target_os = "linux")]
use rustix::fs::{Advice, FallocateFlags, fadvise};
use rustix::fs::{AtFlags, CWD, FlockOperation, fcntl_lock, flock, linkat, statvfs};
use rustix::io::Errno;

use super::disk::{DirEntry, DirLock, Disk, DiskFile, OpenMode, Origin, Space, parent};
#[cfg(target_os = "linux")]
use super::mountings::mounting;
use ottla_types::TimestampMs;

/// The maximum number of parts in one system call (Linux's IOV_MAX).
const MAX_PARTS: usize = 1024;

/// The file system of the machine.
#[derive(Debug, Clone, Copy, Default)]
pub struct FileDisk;

/// Only Linux tells one mount of a file system from the next.
#[cfg(not(target_os = "linux"))]
fn mounting(_device: u64) -> Option<u64> {
    None
}

#[derive(Debug)]
struct OpenFile(File);

/// The lock ends with the file's descriptor, and so with the process, however that ends.
#[derive(Debug)]
struct HeldLock {
    _file: File,
}

impl DirLock for HeldLock {}

impl Disk for FileDisk {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        let mut options = OpenOptions::new();
        match mode {
            OpenMode::Read => options.read(true),
            OpenMode::Write => options.read(true).write(true),
            OpenMode::Create => options.read(true).write(true).create(true).truncate(false),
        };
        Ok(Arc::new(OpenFile(options.open(path)?)))
    }

    fn list(&self, path: &Path) -> io::Result<Vec<DirEntry>> {
        let mut entries = Vec::new();
        for entry in fs::read_dir(path)? {
            let entry = entry?;
            let metadata = match entry.metadata() {
                Ok(metadata) => metadata,
                // Removed during the listing.
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                Err(error) => return Err(error),
            };
            let is_dir = metadata.is_dir();
            let name = entry.file_name().to_string_lossy().into_owned();
            entries.push(DirEntry {
                name,
                is_dir,
                size_bytes: if is_dir { 0 } else { metadata.len() },
            });
        }
        entries.sort();
        Ok(entries)
    }

    fn create_dir(&self, path: &Path) -> io::Result<()> {
        match fs::create_dir(path) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists && path.is_dir() => Ok(()),
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                let why = format!("{} exists, but is no directory", path.display());
                Err(io::Error::new(error.kind(), why))
            }
            made => made,
        }
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        let missing: Vec<&Path> = path
            .ancestors()
            .take_while(|above| !above.as_os_str().is_empty() && !above.is_dir())
            .collect();
        for directory in missing.into_iter().rev() {
            self.create_dir(directory)?;
            self.sync_dir(parent(directory))?;
        }
        Ok(())
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        fs::remove_dir_all(path)
    }

    fn exists(&self, path: &Path) -> bool {
        path.exists()
    }

    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        File::open(path)?.sync_all()
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn DirLock>> {
        let file =
            OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path)?;
        flock(&file, FlockOperation::NonBlockingLockExclusive)?;
        Ok(Box::new(HeldLock { _file: file }))
    }

    fn lock_as_java(&self, path: &Path) -> io::Result<Box<dyn DirLock>> {
        let file =
            OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path)?;
        match fcntl_lock(&file, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => Ok(Box::new(HeldLock { _file: file })),
            // POSIX allows either for a lock that is held.
            Err(Errno::AGAIN | Errno::ACCESS) => Err(io::ErrorKind::WouldBlock.into()),
            Err(error) => Err(error.into()),
        }
    }

    /// Follows a symbolic link: a second name of that would not count among those of the file.
    fn hard_link(&self, from: &Path, to: &Path) -> io::Result<()> {
        Ok(linkat(CWD, from, CWD, to, AtFlags::SYMLINK_FOLLOW)?)
    }

    fn make_private(&self, path: &Path) {
        // A device, such as /dev/null, belongs to everybody.
        let found = fs::metadata(path).ok().filter(|it| it.is_file() || it.is_dir());
        if let Some(mode) = found.map(|it| it.mode()).filter(|mode| mode & 0o007 != 0)
            && let Err(error) = fs::set_permissions(path, Permissions::from_mode(mode & 0o7700))
        {
            tracing::warn!(path = %path.display(), %error, "other users can read secrets: run 'chmod o-rwx' on this path");
        }
    }

    /// On Linux the kernel copies, and file systems that can share blocks only do that.
    fn copy_file(&self, from: &Path, to: &Path, size_bytes: u64) -> io::Result<()> {
        let source = File::open(from)?;
        match fs::remove_file(to) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            Ok(()) | Err(_) => {}
        }
        let mut copy = File::create_new(to)?;
        if io::copy(&mut source.take(size_bytes), &mut copy)? < size_bytes {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        copy.sync_data()
    }

    fn modified(&self, path: &Path) -> io::Result<Option<TimestampMs>> {
        let modified = fs::metadata(path)?.modified().ok();
        let since = modified.and_then(|at| at.duration_since(UNIX_EPOCH).ok());
        Ok(since.and_then(|since| i64::try_from(since.as_millis()).ok()).map(TimestampMs))
    }

    fn origin(&self, path: &Path) -> io::Result<Origin> {
        let metadata = fs::metadata(path)?;
        // Not every file system stores the time of creation.
        let born = metadata.created().ok().and_then(|at| at.duration_since(UNIX_EPOCH).ok());
        let born = born.and_then(|since| u64::try_from(since.as_nanos()).ok());
        Ok(Origin { mounting: mounting(metadata.dev()), born })
    }

    fn space(&self, path: &Path) -> io::Result<Space> {
        let stat = statvfs(path)?;
        Ok(Space {
            total_bytes: stat.f_blocks.saturating_mul(stat.f_frsize),
            available_bytes: stat.f_bavail.saturating_mul(stat.f_frsize),
        })
    }
}

impl DiskFile for OpenFile {
    fn size_bytes(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.len())
    }

    fn links(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.nlink())
    }

    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        FileExt::read_at(&self.0, buffer, position)
    }

    /// Reads into uninitialised memory, which need not be zeroed first.
    fn read_vec_at(&self, length: usize, position: u64) -> io::Result<Vec<u8>> {
        let mut content = Vec::with_capacity(length);
        while content.len() < length {
            let at = position + content.len() as u64;
            match rustix::io::pread(&self.0, rustix::buffer::spare_capacity(&mut content), at) {
                Ok(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
                Ok(_) | Err(Errno::INTR) => {}
                Err(error) => return Err(error.into()),
            }
        }
        content.truncate(length);
        Ok(content)
    }

    #[cfg(target_os = "linux")]
    fn read_cached_at(&self, length: usize, position: u64) -> io::Result<Vec<u8>> {
        let mut content = vec![0; length];
        let buffers = &mut [io::IoSliceMut::new(&mut content)];
        match rustix::io::preadv2(&self.0, buffers, position, rustix::io::ReadWriteFlags::NOWAIT) {
            Ok(count) if count == length => Ok(content),
            Ok(_) => Err(io::ErrorKind::WouldBlock.into()),
            Err(Errno::OPNOTSUPP | Errno::NOSYS) => Err(io::ErrorKind::Unsupported.into()),
            Err(error) => Err(error.into()),
        }
    }

    fn write_at(&self, parts: &[IoSlice<'_>], position: u64) -> io::Result<()> {
        // A plain write is cheaper for the system than a vectored one.
        if let [only] = parts {
            return self.0.write_all_at(only, position);
        }
        let mut position = position;
        for chunk in parts.chunks(MAX_PARTS) {
            position += self.write_chunk(chunk, position)?;
        }
        Ok(())
    }

    fn set_len(&self, size_bytes: u64) -> io::Result<()> {
        self.0.set_len(size_bytes)
    }

    // Other systems would change the file's length.
    #[cfg(target_os = "linux")]
    fn allocate(&self, size_bytes: u64) -> io::Result<()> {
        match rustix::fs::fallocate(&self.0, FallocateFlags::KEEP_SIZE, 0, size_bytes) {
            Ok(()) | Err(Errno::OPNOTSUPP) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    /// The standard library asks for F_FULLFSYNC on macOS, where a plain fsync leaves the data in the
    /// device's cache.
    fn sync_data(&self) -> io::Result<()> {
        self.0.sync_data()
    }

    #[cfg(target_os = "linux")]
    fn forget_cached(&self) {
        // Some file systems do not accept the advice.
        let _ = fadvise(&self.0, 0, None, Advice::DontNeed);
    }
}

impl OpenFile {
    /// Writes all of `parts` and returns their size.
    fn write_chunk(&self, parts: &[IoSlice<'_>], position: u64) -> io::Result<u64> {
        let mut taken = loop {
            match rustix::io::pwritev(&self.0, parts, position) {
                Ok(taken) => break taken,
                Err(rustix::io::Errno::INTR) => {}
                Err(error) => return Err(error.into()),
            }
        };
        // The system rarely writes less than everything, so the rest is written part by part.
        let mut at = position;
        for part in parts {
            let skip = taken.min(part.len());
            taken -= skip;
            if skip < part.len() {
                self.0.write_all_at(&part[skip..], at + skip as u64)?;
            }
            at += part.len() as u64;
        }
        Ok(at - position)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn secrets_are_closed_to_others_and_a_mode_that_was_chosen_stays() {
        let folder = tempfile::tempdir().unwrap();
        let mode = |path: &Path| fs::metadata(path).unwrap().mode() & 0o777;
        for (before, after) in [(0o755, 0o700), (0o750, 0o750)] {
            fs::set_permissions(folder.path(), Permissions::from_mode(before)).unwrap();
            FileDisk.make_private(folder.path());
            assert_eq!(mode(folder.path()), after);
        }
        let file = folder.path().join("secret");
        FileDisk.write_private(&file, b"password").unwrap();
        assert_eq!(mode(&file) & 0o007, 0);
    }
}
