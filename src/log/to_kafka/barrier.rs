//! Keeps both brokers from starting on a node that is on its way to Kafka. It is one more line in the
//! `meta.properties` of the metadata directory, with a version that nobody knows. So one atomic write
//! stops every release of either broker, and Kafka's tool for formatting too.

use std::path::Path;

use crate::directory::meta_properties::META_PROPERTIES;
use crate::error::StorageError;
use ottla_storage::Disk;

/// How far a node is on its way.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Barrier {
    /// Its logs are prepared, and must not change any more. It can still stay Ottla's.
    Prepared,
    /// Kafka's files are complete, and Ottla's may be gone.
    Switching,
}

impl Barrier {
    /// Kafka shows the version in its error.
    fn line(self) -> &'static [u8] {
        match self {
            Barrier::Prepared => b"\nversion=prepared by ottla storage to-kafka\n",
            Barrier::Switching => b"\nversion=run ottla storage to-kafka again\n",
        }
    }

    /// Returns the barrier in `directory`, if there is one.
    pub fn read(disk: &dyn Disk, directory: &Path) -> Result<Option<Barrier>, StorageError> {
        let path = directory.join(META_PROPERTIES);
        if !disk.try_exists(&path).map_err(StorageError::io("read", &path))? {
            return Ok(None);
        }
        Ok(split(&read(disk, directory)?).1)
    }

    /// Sets this barrier behind the present content of the file, durably.
    pub fn set(self, disk: &dyn Disk, directory: &Path) -> Result<(), StorageError> {
        self.set_behind(disk, directory, split(&read(disk, directory)?).0)
    }

    /// Sets this barrier, and replaces the rest of the file by `content`, durably.
    pub(super) fn set_behind(
        self,
        disk: &dyn Disk,
        directory: &Path,
        content: &[u8],
    ) -> Result<(), StorageError> {
        write(disk, directory, &[content, self.line()].concat())
    }

    /// Removes the barrier, durably. The rest of the file stays, byte for byte.
    pub fn remove(disk: &dyn Disk, directory: &Path) -> Result<(), StorageError> {
        write(disk, directory, split(&read(disk, directory)?).0)
    }
}

/// Returns the content before the barrier, and the barrier.
fn split(content: &[u8]) -> (&[u8], Option<Barrier>) {
    let before = |barrier: Barrier| Some((content.strip_suffix(barrier.line())?, Some(barrier)));
    before(Barrier::Prepared).or_else(|| before(Barrier::Switching)).unwrap_or((content, None))
}

fn read(disk: &dyn Disk, directory: &Path) -> Result<Vec<u8>, StorageError> {
    let path = directory.join(META_PROPERTIES);
    disk.read(&path).map_err(StorageError::io("read", &path))
}

fn write(disk: &dyn Disk, directory: &Path, content: &[u8]) -> Result<(), StorageError> {
    let path = directory.join(META_PROPERTIES);
    disk.write_atomic(&path, content).map_err(StorageError::io("write", &path))
}
