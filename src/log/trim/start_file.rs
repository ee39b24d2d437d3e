//! Says where a log starts, in the log's own folder. A leader makes the followers and remote storage delete the records
//! below its start (rule `deletion`). So a log without a catalog must not simply start at the first segment that is left.
//!
//! The file is used only if the catalog does not know the log. It is written before segments go, so a later first
//! segment shows a loss. With remote records it has both starts and the leader epochs between them. Otherwise it has the first
//! segment's base offset twice, and so changes only when segments go.

use std::path::Path;

use crate::directory::free_space::is_critical;
use crate::error::StorageError;
use crate::known::epochs::{EpochHistory, EpochStart};
use crate::partition_log::{Log, Starts, Trimming};
use crate::stored::format::{EpochEntry, RemotePart, from_checked_bytes, to_checked_bytes};
use ottla_storage::{Disk, OpenMode};
use ottla_types::{LeaderEpoch, Offset};

/// The name is that of 0.3.0, which has it only for remote records. That release removes it from other logs, and so leaves
/// no outdated one after a downgrade.
pub(crate) const START_FILE: &str = "remote.start";

/// The content of the file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct StartFile {
    pub(crate) starts: Starts,
    pub(crate) epochs: Vec<EpochStart>,
}

impl StartFile {
    /// For a log whose first segment begins at `base`.
    pub(crate) fn new(starts: Starts, base: Offset, epochs: &EpochHistory) -> Self {
        if !starts.has_remote() {
            return Self::at(base);
        }
        let starts = Starts { local: starts.local.max(base), ..starts };
        let mut between = epochs.clone();
        between.truncate_start(starts.log);
        between.truncate_end(starts.local);
        Self { starts, epochs: between.entries().to_vec() }
    }

    pub(crate) fn at(base: Offset) -> Self {
        Self { starts: Starts::at(base), epochs: Vec::new() }
    }

    /// Creates the file of a log that starts at 0. It is empty, so it takes no block and needs no sync of its own.
    pub(crate) fn create(disk: &dyn Disk, folder: &Path) -> Result<(), StorageError> {
        let path = folder.join(START_FILE);
        disk.open(&path, OpenMode::Create).map(drop).map_err(StorageError::io("make", &path))
    }

    /// Reads the file in `folder`; `None` if it is damaged.
    pub(crate) fn read(disk: &dyn Disk, folder: &Path) -> Result<Option<Self>, StorageError> {
        let path = folder.join(START_FILE);
        Ok(Self::parse(&disk.read(&path).map_err(StorageError::io("read", &path))?))
    }

    fn parse(bytes: &[u8]) -> Option<Self> {
        if bytes.is_empty() {
            return Some(Self::at(Offset::ZERO));
        }
        let part = from_checked_bytes::<RemotePart>(bytes)?;
        let starts = Starts { log: Offset(part.log_start), local: Offset(part.local_log_start) };
        let epochs = part.epochs.iter().map(|entry| EpochStart {
            epoch: LeaderEpoch(entry.epoch),
            start_offset: Offset(entry.start_offset),
        });
        Some(Self { starts, epochs: epochs.collect() })
    }

    fn to_bytes(&self) -> Vec<u8> {
        to_checked_bytes(&RemotePart {
            log_start: self.starts.log.0,
            local_log_start: self.starts.local.0,
            epochs: self.epochs.iter().map(EpochEntry::from).collect(),
        })
    }
}

impl Log {
    /// What the file should hold now.
    pub(crate) fn start_file(&self) -> StartFile {
        StartFile::new(self.starts(), self.first_base_offset(), &self.epochs.read())
    }

    /// Replaces the file, durably. If the disk has no room for it, a log without remote records goes on without one.
    pub(crate) fn write_start_file(&self, file: &StartFile) -> Result<(), StorageError> {
        if file.starts.has_remote() {
            return self.write_side_file(START_FILE, &file.to_bytes());
        }
        self.write_or_remove_side_file(START_FILE, &file.to_bytes())
    }

    /// Writes the file if an older release, Kafka or a full disk has left the log without one. Nothing waits for that, so it
    /// leaves the disk's reserve alone, and a failure does not poison the log. The disk remembers a failed sync of the folder.
    pub(crate) fn restore_start_file(&self, _trimming: &Trimming) {
        let (disk, path) = (&*self.shared.disk, self.path.join(START_FILE));
        if disk.try_exists(&path).unwrap_or(true)
            || disk.space(&self.shared.path).is_ok_and(is_critical)
        {
            return;
        }
        let file = self.start_file();
        let written = if file == StartFile::at(Offset::ZERO) {
            StartFile::create(disk, &self.path)
        } else {
            disk.write_atomic(&path, &file.to_bytes()).map_err(StorageError::io("write", &path))
        };
        if let Err(error) = written {
            tracing::warn!(log = %self.topic_partition, %error, "{START_FILE} cannot be written");
        }
    }

    /// Makes the file agree with a log that was just opened. `found` is `Some(None)` for a damaged file.
    pub(crate) fn correct_start_file(
        &self,
        found: Option<Option<StartFile>>,
    ) -> Result<(), StorageError> {
        let right = self.start_file();
        let corrected = match found {
            Some(Some(found)) if found == right => return Ok(()),
            None if !right.starts.has_remote() => {
                self.restore_start_file(&self.trimming.lock());
                Ok(())
            }
            Some(_) | None => self.write_start_file(&right),
        };
        match corrected {
            // The log must open, so that retention can make room. That writes the file too.
            Err(error @ StorageError::DiskFull(_)) => {
                tracing::warn!(log = %self.topic_partition, %error, "{START_FILE} is out of date");
                Ok(())
            }
            corrected => corrected,
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    /// Files that a release has written must stay readable for ever.
    #[test]
    fn golden_start_file_bytes_and_any_change_of_them_is_noticed() {
        let file = StartFile {
            starts: Starts { log: Offset(5), local: Offset(258) },
            epochs: vec![EpochStart { epoch: LeaderEpoch(3), start_offset: Offset(5) }],
        };
        let bytes = file.to_bytes();
        let offset = |value: i64| value.to_be_bytes();
        let body = [&[0, 0][..], &offset(5), &offset(258), &[2, 0, 0, 0, 3], &offset(5), &[0, 0]];
        assert_eq!(bytes[..bytes.len() - 4], body.concat());
        assert_eq!(StartFile::parse(&bytes), Some(file));
        for at in 0..bytes.len() {
            let mut changed = bytes.clone();
            changed[at] ^= 1;
            assert_eq!(StartFile::parse(&changed), None, "byte {at} is changed");
            let of_new_log = (at == 0).then(|| StartFile::at(Offset::ZERO));
            assert_eq!(StartFile::parse(&bytes[..at]), of_new_log, "cut off at {at}");
        }
    }
}
