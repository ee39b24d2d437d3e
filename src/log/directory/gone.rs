//! Logs whose folders are gone, and the stand-ins that take their places. Somebody may only have moved such a folder,
//! so no other log may pass for it (rule `eligible`).
//!
//! The catalog keeps the missing log until its stand-in is durable. A stand-in has the file [`STAND_IN`] until its
//! replica is in sync again. That file lies in the folder, so a folder that is put back is no stand-in.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::LogDirectory;
use crate::error::StorageError;
use crate::known::names::{DirectoryName, STAND_IN, discarded_name};
use crate::partition_log::Log;
use crate::stored;
use ottla_storage::{CatalogBatch, CatalogError, Disk, offload};
use ottla_types::{TopicId, TopicIdPartition, TopicPartition};

impl LogDirectory {
    /// True if the catalog has this log, and its folder was missing at the start or has moved to another directory.
    pub fn misses(&self, name: &TopicPartition, topic_id: TopicId) -> bool {
        self.shared.gone.lock().get(name).is_some_and(|gone| gone.topic_id == topic_id)
    }

    /// True if the log that is missing here had records that `other` lacks: that is an older copy.
    pub fn misses_more_than(&self, other: &Log) -> bool {
        let gone = self.shared.gone.lock().get(other.topic_partition()).copied();
        gone.is_some_and(|gone| {
            gone.topic_id == other.topic_id()
                && (other.latest_epoch() < gone.last_epoch || other.log_end_offset() < gone.end)
        })
    }

    /// The logs whose folders were missing at the start, and that are not forgotten yet.
    pub fn missing_logs(&self) -> Vec<(TopicPartition, TopicId)> {
        self.shared.gone.lock().iter().map(|(name, gone)| (name.clone(), gone.topic_id)).collect()
    }

    /// Forgets the missing log of that name, if there is one. Its replica must have another log, or be given up.
    pub async fn forget_missing(
        self: &Arc<Self>,
        name: &TopicPartition,
    ) -> Result<(), StorageError> {
        if !self.shared.gone.lock().contains_key(name) {
            return Ok(());
        }
        let (directory, name) = (Arc::clone(self), name.clone());
        offload(&*self.shared.offload, move || directory.forget_missing_blocking(&name)).await?
    }

    /// As [`LogDirectory::forget_missing`], on the caller's thread.
    pub(crate) fn forget_missing_blocking(
        &self,
        name: &TopicPartition,
    ) -> Result<(), StorageError> {
        if !self.shared.gone.lock().contains_key(name) {
            return Ok(());
        }
        // A log that is created meanwhile has the same keys.
        let _none_is_made = self.shared.making.lock();
        self.shared.gate.durably(|batch| self.delete_missing(batch, name))??;
        self.shared.gone.lock().remove(name);
        Ok(())
    }

    /// Deletes the catalog's knowledge of the missing log of that name, if there is one.
    pub(super) fn delete_missing(
        &self,
        batch: &mut CatalogBatch,
        name: &TopicPartition,
    ) -> Result<(), CatalogError> {
        let Some(gone) = self.shared.gone.lock().get(name).copied() else { return Ok(()) };
        let id = TopicIdPartition { topic_id: gone.topic_id, partition: name.partition };
        stored::delete_log(self.shared.gate.catalog(), batch, id)
    }

    /// Makes the folder of a stand-in. No crash leaves it at `path` without its file.
    pub(super) fn make_stand_in_folder(
        &self,
        name: &TopicPartition,
        path: &Path,
    ) -> Result<(), StorageError> {
        ottla_types::reached!("log: a stand-in takes a missing log's place");
        let (disk, random) = (&*self.shared.disk, &*self.environment.random);
        let unfinished =
            discarded_name(name, self.shared.clock.wall(), random, DirectoryName::DELETED);
        let unfinished = self.shared.path.join(unfinished);
        disk.create_dir(&unfinished).map_err(StorageError::io("make", &unfinished))?;
        write_stand_in_file(disk, &unfinished)?;
        disk.rename(&unfinished, path).map_err(StorageError::io("rename", &unfinished))
    }
}

impl Log {
    /// True if this log has taken the place of a missing one, and has not been in sync since.
    pub fn is_stand_in(&self) -> bool {
        self.is_stand_in.load(Ordering::Acquire)
    }

    /// Durably notes whether this log is a stand-in.
    pub async fn set_stand_in(self: &Arc<Self>, is_stand_in: bool) -> Result<(), StorageError> {
        let log = Arc::clone(self);
        offload(&*self.shared.offload, move || log.set_stand_in_blocking(is_stand_in)).await?
    }

    /// As [`Log::set_stand_in`], on the caller's thread.
    pub(crate) fn set_stand_in_blocking(&self, is_stand_in: bool) -> Result<(), StorageError> {
        let (disk, folder) = (&*self.shared.disk, self.path());
        let file = folder.join(STAND_IN);
        if is_stand_in {
            write_stand_in_file(disk, folder).map_err(|error| self.poison_unless_full(error))?;
        } else {
            if disk.exists(&file) {
                disk.remove_file(&file).map_err(StorageError::io("remove", &file))?;
            }
            self.sync_directory()?;
        }
        self.is_stand_in.store(is_stand_in, Ordering::Release);
        Ok(())
    }
}

fn write_stand_in_file(disk: &dyn Disk, folder: &Path) -> Result<(), StorageError> {
    let file = folder.join(STAND_IN);
    disk.write_atomic(&file, b"").map_err(StorageError::io("write", &file))
}
