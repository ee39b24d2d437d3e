//! Creates logs. Many at once share one sync of the directory and one flush of the catalog. None is
//! used before both: a log with records is found again, under its topic's id, after any crash.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use crate::directory::LogDirectory;
use crate::directory::meta_properties::write_partition_metadata;
use crate::directory::new_log::{Made, NewLog};
use crate::error::{CreateError, StorageError};
use crate::known::incidents::{FOLDER_WAS_GONE, IncidentKind};
use crate::known::names::log_name;
use crate::known::producers::{Forgotten, Producers};
use crate::partition_log::{Log, LogParts};
use crate::segment::Segment;
use crate::stored;
use crate::trim::start_file::StartFile;
use ottla_storage::{CatalogError, OffloadError};
use ottla_topic_config::TopicConfig;
use ottla_types::{Offset, TopicId, TopicPartition};

impl LogDirectory {
    /// Creates the log of a partition, or returns the existing one. Logs that are requested at the
    /// same time are created together, off the async workers.
    pub async fn create_together(self: &Arc<Self>, new: NewLog) -> Made {
        let directory = Arc::clone(self);
        let made = self
            .creations
            .submit(&*self.shared.offload, new, move |wanted| directory.create_all(wanted))
            .await;
        made.map_err(StorageError::from)?
    }

    /// As [`LogDirectory::create_together`] for one log, on the caller's thread.
    pub fn create(
        &self,
        topic_partition: &TopicPartition,
        topic_id: TopicId,
        config: TopicConfig,
    ) -> Made {
        let topic_partition = topic_partition.clone();
        let made = self.create_all(vec![NewLog {
            topic_partition,
            topic_id,
            config,
            older_producers: None,
            owner: None,
            is_stand_in: false,
        }]);
        // One log was requested.
        made.into_iter().next().unwrap_or(Err(StorageError::from(OffloadError::Stopped).into()))
    }

    /// Creates logs. Returns a result for each, in their order.
    pub fn create_all(&self, wanted: Vec<NewLog>) -> Vec<Made> {
        let _one_round_at_a_time = self.shared.making.lock();
        let mut fresh = BTreeMap::new();
        let begin = |new| {
            self.begin_log(new, &mut fresh).inspect_err(|error| {
                if let CreateError::Storage(error) = error {
                    self.shared.offline_if_failed(error);
                }
            })
        };
        let begun: Vec<Made> = wanted.into_iter().map(begin).collect();
        if fresh.is_empty() {
            return begun;
        }
        match self.make_durable(&fresh) {
            Ok(()) => {
                self.logs.write().extend(fresh);
                begun
            }
            Err(error) => {
                let reason = error.to_string();
                // A lack of open files passes, and the logs are tried again.
                let is_short = matches!(error, StorageError::TooManyOpenFiles(_));
                if !is_short {
                    self.shared.go_offline(&reason);
                }
                let failure = || match is_short {
                    true => StorageError::TooManyOpenFiles(self.shared.path.clone()),
                    false => StorageError::Poisoned(reason.clone()),
                };
                let unless_known = |made: Made| match made {
                    Ok(log) if fresh.contains_key(log.topic_partition()) => Err(failure().into()),
                    known => known,
                };
                begun.into_iter().map(unless_known).collect()
            }
        }
    }

    /// Returns the existing log, or a new one whose files exist and that nobody may use yet.
    fn begin_log(&self, new: NewLog, fresh: &mut BTreeMap<TopicPartition, Arc<Log>>) -> Made {
        let NewLog { topic_partition, topic_id, config, older_producers, owner, is_stand_in } = new;
        // A future log that was on its way here has lost its source.
        if self.future(&topic_partition).is_some() {
            self.keep_future_aside_blocking(&topic_partition)?;
        }
        let known = self.log(&topic_partition).or_else(|| fresh.get(&topic_partition).cloned());
        if let Some(log) = known {
            if log.topic_id != topic_id {
                let (found, expected) = (log.topic_id, topic_id);
                return Err(CreateError::OtherTopic { log: topic_partition, found, expected });
            }
            log.set_config(config);
            return Ok(log);
        }
        self.shared.check_room_for(&config)?;
        let path = self.shared.path.join(log_name(&topic_partition));
        let disk = &*self.shared.disk;
        self.check_case(&topic_partition)?;
        if disk.try_exists(&path).map_err(StorageError::io("read", &path))? {
            // Left of a log that could not be removed, or put there by somebody: nobody may read it
            // as the new one.
            self.keep_aside(&topic_partition, &path)?;
        }
        if is_stand_in {
            self.make_stand_in_folder(&topic_partition, &path)?;
        } else {
            disk.create_dir(&path).map_err(StorageError::io("make", &path))?;
        }
        write_partition_metadata(disk, &path, topic_id)?;
        StartFile::create(disk, &path)?;
        let segment = Arc::new(Segment::open(&self.shared.disk, &path, Offset::ZERO)?);
        if self.shared.preallocates(&config) {
            segment.allocate(config.segment_bytes);
        }
        let mut parts = LogParts::empty(topic_partition.clone(), topic_id, path, config, segment);
        let forgotten = Forgotten { highest: older_producers, incomplete: false };
        parts.producers = Producers::from_parts(BTreeMap::new(), forgotten);
        parts.owner = owner;
        parts.is_stand_in = is_stand_in;
        let log = Log::from_parts(Arc::clone(&self.shared), parts);
        if is_stand_in {
            log.note_incident(IncidentKind::Lost, Offset::ZERO, Offset::ZERO, 0, FOLDER_WAS_GONE);
        }
        fresh.insert(topic_partition, Arc::clone(&log));
        Ok(log)
    }

    /// Checks that the file system does not take another log's name for that of a new one.
    pub(crate) fn check_case(&self, topic_partition: &TopicPartition) -> Result<(), CreateError> {
        let (path, name) = (&self.shared.path, log_name(topic_partition));
        if !self
            .shared
            .disk
            .try_exists(&path.join(&name))
            .map_err(StorageError::io("read", path))?
        {
            return Ok(());
        }
        let entries = self.shared.disk.list(path).map_err(StorageError::io("list", path))?;
        let is_alike = |found: &String| found.eq_ignore_ascii_case(&name);
        let mut alike = entries.into_iter().map(|entry| entry.name).filter(is_alike);
        match alike.next() {
            Some(found) if found != name && alike.all(|found| found != name) => {
                Err(CreateError::DiffersInCase { log: topic_partition.clone(), found })
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Makes new logs durable, their directories before the catalog names them: a log that the
    /// catalog names and that is not there counts as lost. A missing log of the same name goes in the same batch.
    fn make_durable(&self, fresh: &BTreeMap<TopicPartition, Arc<Log>>) -> Result<(), StorageError> {
        let path = &self.shared.path;
        self.shared.disk.sync_dir(path).map_err(StorageError::io("sync", path))?;
        self.shared.gate.durably(|batch| -> Result<(), CatalogError> {
            for name in fresh.keys() {
                self.delete_missing(batch, name)?;
            }
            for log in fresh.values() {
                stored::put_identity(batch, log);
                let forgotten = log.writer.lock().producers.forgotten();
                stored::put_progress(batch, log, forgotten, Offset::ZERO);
                if log.is_stand_in() {
                    stored::put_incidents(batch, log);
                }
            }
            Ok(())
        })??;
        for (name, log) in fresh {
            self.shared.gone.lock().remove(name);
            log.ends.stored_high_watermark.store(0, Ordering::Release);
        }
        Ok(())
    }
}
