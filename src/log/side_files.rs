//! Writes and removes the small files beside a log's segments, which outlive the catalog. A lack of room or of open files
//! does not poison the log.

use std::io;

use crate::error::StorageError;
use crate::partition_log::Log;

impl Log {
    /// Replaces the file, durably. It may use the disk's reserve: retention and compaction wait for it. Blocks.
    pub(crate) fn write_side_file(&self, name: &str, content: &[u8]) -> Result<(), StorageError> {
        let (disk, path) = (&self.shared.disk, self.path.join(name));
        let write = || disk.write_atomic(&path, content).map_err(StorageError::io("write", &path));
        self.shared.with_reserve(write).map_err(|error| self.poison_unless_full(error))
    }

    /// Replaces a file that repeats the catalog. Returns false if the disk is full: removing segments is what makes room, so
    /// that cannot wait for the file. Blocks.
    pub(crate) fn write_side_file_unless_full(
        &self,
        name: &str,
        content: &[u8],
    ) -> Result<bool, StorageError> {
        match self.write_side_file(name, content) {
            Err(error @ StorageError::DiskFull(_)) => {
                ottla_types::reached!("log: a full disk cannot store a side file");
                tracing::warn!(log = %self.topic_partition, %error, "{name} cannot be written");
                Ok(false)
            }
            written => written.map(|()| true),
        }
    }

    /// The same, but a full disk is left without the file. Blocks.
    pub(crate) fn write_or_remove_side_file(
        &self,
        name: &str,
        content: &[u8],
    ) -> Result<(), StorageError> {
        match self.write_side_file_unless_full(name, content)? {
            true => Ok(()),
            false => self.remove_side_file(name),
        }
    }

    /// Removes the file, durably, if it exists. Blocks.
    pub(crate) fn remove_side_file(&self, name: &str) -> Result<(), StorageError> {
        let path = self.path.join(name);
        let removed = match self.shared.disk.remove_file(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            removed => removed.map_err(StorageError::io("remove", &path)),
        };
        removed.and_then(|()| self.sync_directory()).map_err(|error| self.poison_unless_full(error))
    }
}
