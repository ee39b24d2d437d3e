//! The parts of a data directory that its logs share: whether it can be written to, files that wait to be
//! removed, and news of damage.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Semaphore;

use crate::catalog_gate::CatalogGate;
use crate::directory::free_space::{RESERVE, Room};
use crate::error::StorageError;
use crate::flush::budget::{DEFAULT_SYNCS_PER_SECOND, SyncBudget};
use crate::flush::flush_timers::FlushTimers;
use crate::known::salvageable::SALVAGEABLE;
use crate::log_ends::LogEnds;
pub(crate) use crate::partition_log::DirectoryShared;
use crate::read::leases::Leases;
use crate::segment::{DAMAGED_SUFFIX, DELETED_SUFFIX};
use ottla_meters::Histogram;
use ottla_storage::{Catalog, Disk, Offload, cores};
use ottla_types::{Clock, DirectoryId, Monotonic, Random, TimestampMs, watch};

/// Interval between two searches for stray logs.
const STRAYS_LOOKED_FOR: Duration = Duration::from_secs(60);

/// What is added to the name of a file that is set aside at that time.
pub(crate) fn damaged_ending(at: TimestampMs) -> String {
    format!(".{at}{DAMAGED_SUFFIX}")
}

pub(crate) fn warn_of_damaged(path: &Path) {
    let advice = match path.file_name().is_some_and(|it| it.to_string_lossy().contains(SALVAGEABLE))
    {
        true => "leave it, as it is taken back if no replica has a whole log",
        false => "remove it if another replica has its records, or nobody needs them",
    };
    tracing::warn!(path = %path.display(), "this file is set aside: {advice}");
}

impl DirectoryShared {
    pub(crate) fn new(
        id: DirectoryId,
        path: PathBuf,
        disk: Arc<dyn Disk>,
        clock: Arc<dyn Clock>,
        random: Arc<dyn Random>,
        offload: Arc<dyn Offload>,
        catalog: Arc<dyn Catalog>,
    ) -> Self {
        let room = Room::new(disk.exists(&path.join(RESERVE)));
        Self {
            id,
            path,
            disk,
            clock,
            random,
            offload,
            gate: CatalogGate::new(catalog),
            flush_timers: FlushTimers::default(),
            sync_budget: Mutex::new(SyncBudget::new(DEFAULT_SYNCS_PER_SECOND)),
            changed: Mutex::default(),
            gone: Mutex::default(),
            streaming: Semaphore::new(cores().div_ceil(2)),
            streamed_bytes: AtomicU64::new(0),
            leases: Leases::default(),
            syncs: Histogram::default(),
            offline: watch::Sender::new(None),
            is_offline: AtomicBool::new(false),
            room,
            log_ends: LogEnds::default(),
            making: Mutex::new(()),
            new_epochs: Arc::default(),
            next_look_for_strays: Mutex::default(),
            damage: watch::Sender::new(0),
            trash: Mutex::new(Vec::new()),
        }
    }

    pub(crate) fn report_damage(&self) {
        self.damage.send_modify(|count| *count += 1);
    }

    pub(crate) fn watch_damage(&self) -> watch::Receiver<u64> {
        self.damage.subscribe()
    }

    pub(crate) fn go_offline(&self, reason: &str) {
        if !self.is_offline.swap(true, Ordering::AcqRel) {
            tracing::error!(directory = %self.path.display(), reason, "the directory goes offline");
            self.offline.send_replace(Some(reason.to_owned()));
        }
    }

    /// Takes the directory offline if the disk has failed, since no later request could be served
    /// either. Passing errors and missing files do not count; a full disk is only noted.
    pub(crate) fn offline_if_failed(&self, error: &StorageError) {
        match error {
            StorageError::Io { .. } if !error.is_not_found() => self.go_offline(&error.to_string()),
            StorageError::DiskFull(_) => _ = self.note_refusal(),
            _ => {}
        }
    }

    pub(crate) fn is_offline(&self) -> bool {
        self.is_offline.load(Ordering::Acquire)
    }

    pub(crate) fn watch_offline(&self) -> watch::Receiver<Option<String>> {
        self.offline.subscribe()
    }

    /// Fails if the directory is offline. A full disk does not matter.
    pub(crate) fn check_online(&self) -> Result<(), StorageError> {
        if self.is_offline() {
            let reason = self.offline.borrow().clone().unwrap_or_default();
            return Err(StorageError::Poisoned(reason));
        }
        Ok(())
    }

    /// Fails if the directory is offline or its disk is full.
    pub(crate) fn check_writable(&self) -> Result<(), StorageError> {
        self.check_online()?;
        if self.room.is_full() {
            return Err(StorageError::DiskFull(self.path.clone()));
        }
        Ok(())
    }

    /// Returns true if it is time to look for stray logs, and sets the next time.
    pub(crate) fn strays_are_due(&self) -> bool {
        let now = self.clock.monotonic();
        let mut next = self.next_look_for_strays.lock();
        let is_due = now >= *next;
        if is_due {
            *next = now.plus(STRAYS_LOOKED_FOR);
        }
        is_due
    }

    /// Renames a segment's file so that the log no longer sees it, and removes it after `delay`.
    pub(crate) fn discard_file(&self, path: &Path, delay: Duration) -> Result<(), StorageError> {
        let mut renamed = path.as_os_str().to_owned();
        renamed.push(DELETED_SUFFIX);
        let renamed = PathBuf::from(renamed);
        self.disk.rename(path, &renamed).map_err(StorageError::io("rename", path))?;
        self.discard_later(renamed, delay);
        Ok(())
    }

    /// Renames a file that is not, or no longer, part of a log. It may be the last copy of its records,
    /// so it stays until somebody removes it, or the topic. That the log reaches its offsets again proves
    /// nothing: other records may have got them.
    pub(crate) fn set_aside_file(&self, path: &Path) -> Result<PathBuf, StorageError> {
        let mut renamed = path.as_os_str().to_owned();
        renamed.push(damaged_ending(self.clock.wall()));
        let renamed = PathBuf::from(renamed);
        self.disk.rename(path, &renamed).map_err(StorageError::io("rename", path))?;
        warn_of_damaged(&renamed);
        Ok(renamed)
    }

    /// Calls `write` once more if the disk was full, and its reserve has made room.
    pub(crate) fn with_reserve(
        &self,
        write: impl Fn() -> Result<(), StorageError>,
    ) -> Result<(), StorageError> {
        match write() {
            Err(StorageError::DiskFull(_)) if self.note_refusal() => write(),
            written => written,
        }
    }

    pub(crate) fn discard_later(&self, path: PathBuf, delay: Duration) {
        let due = self.clock.monotonic().plus(delay);
        self.trash.lock().push((due, path));
    }

    /// Removes the files that are due. On a full disk all are. A file that cannot be removed is
    /// tried again when the directory is next opened.
    pub(crate) fn empty_trash(&self) {
        let (now, is_full) = (self.clock.monotonic(), self.room.is_full());
        self.leases.expire(now, is_full, |log, segment| {
            !log.is_closed.load(Ordering::Acquire)
                && log.segments.load().iter().any(|it| Arc::as_ptr(it) == segment.as_ptr())
        });
        let due: Vec<PathBuf> = {
            let mut trash = self.trash.lock();
            let is_due = |(due, _): &(Monotonic, PathBuf)| *due <= now || is_full;
            let (due, kept) = trash.drain(..).partition(is_due);
            *trash = kept;
            due.into_iter().map(|(_, path): (_, PathBuf)| path).collect()
        };
        for path in due {
            let is_file = path.to_string_lossy().ends_with(DELETED_SUFFIX);
            let removed = if is_file {
                self.disk.remove_file(&path)
            } else {
                self.disk.remove_dir_all(&path)
            };
            if let Err(error) = removed
                && self.disk.exists(&path)
            {
                tracing::warn!(path = %path.display(), %error, "cannot remove the file");
            }
        }
    }
}
