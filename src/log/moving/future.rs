//! Future logs: copies that are filled in one data directory to take the place of a log in another
//! directory of the same broker (KIP-113). Only the suffix of its directory's name makes a log a
//! future one: it takes the log's place by losing that suffix.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use crate::directory::LogDirectory;
use crate::directory::meta_properties::{read_partition_metadata, replace_partition_metadata};
use crate::directory::to_open::LogToOpen;
use crate::error::{CreateError, StorageError};
use crate::known::names::{DirectoryName, discarded_name, is_too_long_for_a_future};
use crate::partition_log::{Log, LogParts, Starts};
use crate::segment::Segment;
use crate::shared::DirectoryShared;
use crate::stored;
use ottla_storage::offload;
use ottla_topic_config::TopicConfig;
use ottla_types::{Offset, TopicId, TopicIdPartition, TopicPartition};

impl LogDirectory {
    /// The future logs that are being filled here.
    pub fn futures(&self) -> Vec<Arc<Log>> {
        self.futures.read().values().cloned().collect()
    }

    pub fn future(&self, topic_partition: &TopicPartition) -> Option<Arc<Log>> {
        self.futures.read().get(topic_partition).cloned()
    }

    /// All logs, including the future ones.
    pub(crate) fn all_logs(&self) -> Vec<Arc<Log>> {
        let mut all = self.logs();
        all.extend(self.futures());
        all
    }

    /// Creates a future log of a partition that begins at `start`, or returns the existing one.
    /// Blocks.
    ///
    /// # Errors
    /// The log itself lies here, or the partition's name is too long for the suffix.
    pub fn create_future_blocking(
        &self,
        topic_partition: &TopicPartition,
        topic_id: TopicId,
        config: TopicConfig,
        start: Offset,
    ) -> Result<Arc<Log>, CreateError> {
        // The future log would take the catalog's knowledge of that one for its own.
        self.forget_missing_blocking(topic_partition)?;
        let _none_is_made = self.shared.making.lock();
        if let Some(log) = self.future(topic_partition).filter(|log| log.topic_id == topic_id) {
            return Ok(log);
        }
        if self.log(topic_partition).is_some() {
            return Err(CreateError::LiesHere(topic_partition.clone()));
        }
        if is_too_long_for_a_future(topic_partition) {
            return Err(CreateError::NameTooLong(topic_partition.clone()));
        }
        self.check_case(topic_partition)?;
        self.shared.check_writable()?;
        let (since, random) = (self.shared.clock.wall(), &*self.environment.random);
        let name = discarded_name(topic_partition, since, random, DirectoryName::FUTURE);
        let path = self.shared.path.join(name);
        let disk = &*self.shared.disk;
        disk.create_dir(&path).map_err(StorageError::io("make", &path))?;
        self.sync_own()?;
        // Durably: without its id the folder is dropped, and the catalog's entry passes for a missing log.
        replace_partition_metadata(disk, &path, topic_id)?;
        let segment = Arc::new(Segment::open(&self.shared.disk, &path, start)?);
        let name = topic_partition.clone();
        let parts = LogParts {
            starts: Starts::at(start),
            high_watermark: start,
            recovery_point: start,
            ..LogParts::empty(name.clone(), topic_id, path, config, segment)
        };
        let log = Log::from_parts(Arc::clone(&self.shared), parts);
        self.futures.write().insert(name, Arc::clone(&log));
        Ok(log)
    }

    /// Removes a future log; its files are deleted a moment later. Returns false if there is none.
    pub async fn discard_future(
        self: &Arc<Self>,
        topic_partition: &TopicPartition,
    ) -> Result<bool, StorageError> {
        let (directory, topic_partition) = (Arc::clone(self), topic_partition.clone());
        let job = move || directory.discard_future_blocking(&topic_partition);
        offload(&*self.shared.offload, job).await?
    }

    /// As [`LogDirectory::discard_future`], on the caller's thread.
    pub fn discard_future_blocking(
        &self,
        topic_partition: &TopicPartition,
    ) -> Result<bool, StorageError> {
        let Some(future) = self.forget_future(topic_partition)? else { return Ok(false) };
        let renamed = self.rename(topic_partition, future.path(), DirectoryName::DELETED)?;
        self.shared.discard_later(renamed, Duration::ZERO);
        Ok(true)
    }

    /// Sets aside a future log whose source is gone, or has lost records: its records may be the last copy.
    pub async fn keep_future_aside(
        self: &Arc<Self>,
        topic_partition: &TopicPartition,
    ) -> Result<(), StorageError> {
        let (directory, topic_partition) = (Arc::clone(self), topic_partition.clone());
        let job = move || directory.keep_future_aside_blocking(&topic_partition);
        offload(&*self.shared.offload, job).await?
    }

    /// As [`LogDirectory::keep_future_aside`], on the caller's thread.
    pub(crate) fn keep_future_aside_blocking(
        &self,
        topic_partition: &TopicPartition,
    ) -> Result<(), StorageError> {
        if self.future(topic_partition).is_some_and(|future| future.size_bytes() == 0) {
            return self.discard_future_blocking(topic_partition).map(drop);
        }
        let future = self.forget_future(topic_partition)?;
        future.map_or(Ok(()), |future| self.keep_aside(topic_partition, future.path()))
    }

    /// Removes a future log from the directory's list and from the catalog.
    fn forget_future(
        &self,
        topic_partition: &TopicPartition,
    ) -> Result<Option<Arc<Log>>, StorageError> {
        // No checkpoint may store the log again while it is being deleted.
        let _checkpoint = self.checkpointing.lock();
        let Some(future) = self.futures.write().remove(topic_partition) else { return Ok(None) };
        future.close();
        let (topic_id, partition) = (future.topic_id, topic_partition.partition);
        let id = TopicIdPartition { topic_id, partition };
        let catalog = self.shared.gate.catalog();
        self.shared.gate.durably(|batch| stored::delete_log(catalog, batch, id))??;
        Ok(Some(future))
    }
}

/// Returns the future logs that an earlier run left. `found` holds the names of their directories
/// with the partitions. A future log is useless, and is discarded, if its log lies here too.
pub(crate) fn futures_found(
    shared: &DirectoryShared,
    stored: &mut BTreeMap<TopicIdPartition, stored::StoredLog>,
    found: Vec<(String, TopicPartition)>,
    logs: &[LogToOpen],
) -> Vec<LogToOpen> {
    let mut taken: BTreeSet<&TopicPartition> =
        logs.iter().map(|log| &log.topic_partition).collect();
    let mut futures = Vec::new();
    for (name, topic_partition) in &found {
        let path = shared.path.join(name);
        // It is only a copy, which can be made again.
        let topic_id = read_partition_metadata(&*shared.disk, &path).unwrap_or_default();
        let Some(topic_id) = topic_id.filter(|_| taken.insert(topic_partition)) else {
            shared.discard_later(path, Duration::ZERO);
            continue;
        };
        let id = TopicIdPartition { topic_id, partition: topic_partition.partition };
        futures.push(LogToOpen {
            topic_partition: topic_partition.clone(),
            topic_id,
            path,
            config: TopicConfig::default(),
            stored: stored.remove(&id),
            catalog_lost: false,
            may_salvage: false,
            cache_only: false,
        });
    }
    futures
}
