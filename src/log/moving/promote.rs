//! Puts a future log in the place of the log that it copies. The two directories are on different
//! disks, so this takes several steps. Their order makes a crash after each of them safe:
//!
//! 1. the log durably notes the directory to which it is about to move;
//! 2. while the log takes no writes, the future log gets the missing records, and is made durable;
//! 3. the future log's directory loses the suffix of its name, durably: from here on it is the log;
//! 4. the old log's folder is removed. Its catalog misses it until the metadata names the new directory: a start without
//!    that directory must not serve an empty log.
//!
//! At a start ([`settle_moves`]), a log that was about to move is obsolete if the directory to which it was to move has
//! all of it, and valid if that directory knows no such log. Otherwise the note stays, and the log may be an old copy.

use std::sync::Arc;

use parking_lot::MutexGuard;

use crate::directory::LogDirectory;
use crate::directory::damage::DamageNotes;
use crate::directory::recovery::recover;
use crate::directory::to_open::LogToOpen;
use crate::error::{AppendError, CopyError, StorageError};
use crate::known::names::{DirectoryName, log_name};
use crate::partition_log::{Log, MissingLog};
use crate::stored;
use ottla_storage::offload;
use ottla_topic_config::TopicConfig;
use ottla_types::{DirectoryId, TopicIdPartition, TopicPartition};

/// Bytes that are copied at once while writes are refused.
const LAST_COPY_BYTES: usize = 1 << 20;

/// Reasons why a future log has not taken the log's place.
#[derive(Debug, thiserror::Error)]
pub enum PromoteError {
    /// Nothing has changed: the log stays where it is.
    #[error("the log stays where it is: {0}")]
    Before(CopyError),
    /// It is unknown which of the two is the log: it must not be written to before the next start.
    #[error("nobody knows whether the log has moved: {0}")]
    Halfway(StorageError),
}

/// While this is held, no checkpoint of the directory runs.
#[derive(Debug)]
pub struct CheckpointTurn<'a> {
    _turn: MutexGuard<'a, ()>,
}

impl Log {
    /// The directory to which the log was about to move when the last run ended, unless that has
    /// been settled.
    pub fn moving_to(&self) -> Option<DirectoryId> {
        *self.moving_to.lock()
    }

    /// Durably notes the directory to which the log is about to move; `None` if it is not. Blocks.
    pub fn set_moving_to(&self, directory: Option<DirectoryId>) -> Result<(), StorageError> {
        self.store(|batch| stored::put_moving_to(batch, self, directory))?;
        *self.moving_to.lock() = directory;
        Ok(())
    }

    /// Settles a move whose outcome stays unknown. A copy may have gone on without this log, so it becomes a stand-in.
    pub async fn settle_as_stand_in(self: &Arc<Self>) -> Result<(), StorageError> {
        let log = Arc::clone(self);
        let job = move || log.set_stand_in_blocking(true).and_then(|()| log.set_moving_to(None));
        offload(&*self.shared.offload, job).await?
    }
}

impl LogDirectory {
    /// Waits until no checkpoint of this directory runs, and lets none begin. Blocks.
    pub fn checkpoint_turn(&self) -> CheckpointTurn<'_> {
        CheckpointTurn { _turn: self.checkpointing.lock() }
    }

    /// Steps 2 and 3. `source` takes no writes from here on. After [`PromoteError::Before`] it
    /// takes them again; otherwise that is up to the caller ([`Log::resume_writes`]). Blocks.
    pub fn promote_future(
        &self,
        _turn: &CheckpointTurn<'_>,
        future: &Arc<Log>,
        source: &Log,
    ) -> Result<Arc<Log>, PromoteError> {
        source.pause_writes();
        if let Err(error) = complete(future, source) {
            source.resume_writes();
            return Err(PromoteError::Before(error));
        }
        future.close();
        self.take_place(future, source).map_err(|error| {
            self.shared.go_offline(&format!("{}: {error}", future.topic_partition));
            PromoteError::Halfway(error)
        })
    }

    /// Step 4. The directory [misses](LogDirectory::misses) the log until [`LogDirectory::forget_missing`].
    pub async fn remove_moved(self: &Arc<Self>, name: &TopicPartition) -> Result<(), StorageError> {
        let (directory, name) = (Arc::clone(self), name.clone());
        offload(&*self.shared.offload, move || directory.remove_moved_blocking(&name)).await?
    }

    fn remove_moved_blocking(&self, name: &TopicPartition) -> Result<(), StorageError> {
        let (_none_is_made, _turn) = (self.shared.making.lock(), self.checkpoint_turn());
        let Some(log) = self.log(name) else { return Ok(()) };
        log.close();
        let (topic_id, end) = (log.topic_id, log.log_end_offset());
        let missing = MissingLog { topic_id, last_epoch: log.epoch_at(end.plus(-1)), end };
        self.shared.gone.lock().insert(name.clone(), missing);
        self.logs.write().remove(name);
        if !self.take_out_damaged_files(&log) {
            return self.keep_aside(name, log.path());
        }
        let renamed = self.rename(name, log.path(), DirectoryName::DELETED)?;
        self.shared.discard_later(renamed, log.config().file_delete_delay);
        Ok(())
    }

    fn take_place(&self, future: &Arc<Log>, source: &Log) -> Result<Arc<Log>, StorageError> {
        let name = future.topic_partition().clone();
        let path = self.shared.path.join(log_name(&name));
        let disk = &self.shared.disk;
        disk.rename(&future.path, &path).map_err(StorageError::io("rename", &future.path))?;
        disk.sync_dir(&self.shared.path).map_err(StorageError::io("sync", &self.shared.path))?;
        let id = TopicIdPartition { topic_id: future.topic_id, partition: name.partition };
        let stored = stored::load_log(self.shared.gate.catalog(), id);
        let stored = stored.map_err(|error| StorageError::Poisoned(error.to_string()))?;
        let to_open = LogToOpen {
            topic_partition: name.clone(),
            topic_id: future.topic_id,
            path,
            config: TopicConfig::clone(&source.config()),
            stored: Some(stored),
            catalog_lost: false,
            may_salvage: false,
            // This process wrote or rewrote all of it, and its syncs have not failed.
            cache_only: false,
        };
        let damage = DamageNotes::new(self.markers(), self.previous_run);
        let log = recover(&self.shared, to_open, &damage)?;
        if log.log_end_offset() != source.log_end_offset() {
            let (end, wanted) = (log.log_end_offset(), source.log_end_offset());
            let reason = format!("the copy of a log that ends at {wanted} ends at {end}");
            return Err(StorageError::Poisoned(reason));
        }
        log.set_high_watermark(source.high_watermark());
        log.attached.store(source.attached.load_full());
        if let Some(mirrored) = source.mirrored() {
            log.set_mirrored_blocking(mirrored)?;
        }
        self.futures.write().remove(&name);
        self.logs.write().insert(name, Arc::clone(&log));
        Ok(log)
    }
}

/// Step 2.
fn complete(future: &Log, source: &Log) -> Result<(), CopyError> {
    // Clients wait now, so this is not the time to copy everything again.
    if future.is_outdated_copy_of(source) {
        return Err(CopyError::Outdated);
    }
    while future.copy_from(source, LAST_COPY_BYTES)? > 0 {}
    if future.is_stand_in() != source.is_stand_in() {
        future.set_stand_in_blocking(source.is_stand_in()).map_err(AppendError::from)?;
    }
    future.become_copy_of(source)
}

/// Settles the moves that the last run was about to complete. Must be called before the logs are
/// used. Blocks.
pub fn settle_moves(directories: &[Arc<LogDirectory>]) -> Result<(), StorageError> {
    for directory in directories {
        for log in directory.logs() {
            let Some(to) = log.moving_to() else { continue };
            let name = log.topic_partition();
            let to = directories.iter().find(|other| other.directory_id() == to);
            let Some(to) = to else {
                tracing::error!(log = %name, directory = %directory.path().display(), "the log was about to move to a directory that is offline");
                continue;
            };
            let there = to.log(name).filter(|there| there.topic_id() == log.topic_id());
            // A run without this directory has made a stand-in there.
            let is_copy = |there: &Arc<Log>| {
                there.log_end_offset() >= log.log_end_offset()
                    && (log.is_stand_in() || !there.is_stand_in())
            };
            if there.as_ref().is_some_and(is_copy) {
                ottla_types::reached!("log: recovery deletes the source of a finished move");
                tracing::info!(log = %name, directory = %to.path().display(), "the log had moved");
                directory.remove_moved_blocking(name)?;
            } else if there.is_none() && !to.misses(name, log.topic_id()) {
                log.set_moving_to(None)?;
            }
        }
    }
    Ok(())
}
