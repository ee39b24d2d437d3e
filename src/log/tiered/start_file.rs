//! A copy of a log's two starts and of the leader epochs between them, in the log's own folder. The segments do not show
//! these, and a leader deletes the remote records below its log start. So the catalog must not be their only place.
//!
//! The file is read only if the catalog does not know the log. It is written before local segments go. It is removed
//! only once a log start at the first segment deletes nothing that should stay.

use std::io;
use std::path::Path;

use crate::error::StorageError;
use crate::known::epochs::{EpochHistory, EpochStart};
use crate::partition_log::{Log, Starts};
use crate::stored::format::{EpochEntry, RemotePart, from_checked_bytes, to_checked_bytes};
use ottla_storage::Disk;
use ottla_types::{LeaderEpoch, Offset};

/// The file's name in a log's folder.
pub(crate) const START_FILE: &str = "remote.start";

/// The content of the file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct StartFile {
    pub(crate) starts: Starts,
    pub(crate) epochs: Vec<EpochStart>,
}

impl StartFile {
    fn new(starts: Starts, mut between: EpochHistory) -> Self {
        between.truncate_start(starts.log);
        between.truncate_end(starts.local);
        Self { starts, epochs: between.entries().to_vec() }
    }

    /// Reads the file in `folder`; `None` if it is damaged.
    pub(crate) fn read(disk: &dyn Disk, folder: &Path) -> Result<Option<Self>, StorageError> {
        let path = folder.join(START_FILE);
        Ok(Self::parse(&disk.read(&path).map_err(StorageError::io("read", &path))?))
    }

    fn parse(bytes: &[u8]) -> Option<Self> {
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
    /// Replaces the file, durably. A lack of room or of open files does not poison the log.
    fn write_start_file(&self, file: &StartFile) -> Result<(), StorageError> {
        let (path, bytes) = (self.path.join(START_FILE), file.to_bytes());
        let write = || {
            self.shared.disk.write_atomic(&path, &bytes).map_err(StorageError::io("write", &path))
        };
        match write() {
            // Local retention is what makes room, so it may use the reserve.
            Err(StorageError::DiskFull(_)) if self.shared.note_refusal() => write(),
            written => written,
        }
        .map_err(|error| self.poison_unless_full(error))
    }

    /// What the file should hold now.
    pub(crate) fn start_file(&self) -> StartFile {
        StartFile::new(self.starts(), self.epochs.read().clone())
    }

    /// Readies the file for a move of both starts to `starts`, before the catalog has them. If the log has remote records,
    /// its local start must not go back. A failure has changed nothing else.
    pub(crate) fn prepare_start_file(
        &self,
        starts: Starts,
        epochs: impl FnOnce() -> EpochHistory,
    ) -> Result<(), StorageError> {
        if starts.has_remote() {
            self.write_start_file(&StartFile::new(starts, epochs()))
        } else if self.starts().has_remote() {
            self.remove_start_file()
        } else {
            Ok(())
        }
    }

    /// Makes the file describe the log as it is now, durably: removes it if no records are only remote.
    pub(crate) fn update_start_file(&self) -> Result<(), StorageError> {
        match self.starts().has_remote() {
            true => self.write_start_file(&self.start_file()),
            false => self.remove_start_file(),
        }
    }

    fn remove_start_file(&self) -> Result<(), StorageError> {
        let path = self.path.join(START_FILE);
        let removed = match self.shared.disk.remove_file(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            removed => removed.map_err(StorageError::io("remove", &path)),
        };
        removed.and_then(|()| self.sync_directory()).map_err(|error| self.poison_unless_full(error))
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
            assert_eq!(StartFile::parse(&bytes[..at]), None, "cut off at {at}");
        }
    }
}
