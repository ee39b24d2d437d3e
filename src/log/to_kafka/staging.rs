//! The folder in which a directory of Kafka's is built. It lies in Ottla's directory, where its name means
//! nothing. Segments are hard links, so it takes little room.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use crate::directory::LogDirectory;
use crate::directory::marker::clean_marker;
use crate::directory::meta_properties::{META_PROPERTIES, MetaProperties};
use crate::error::StorageError;
use crate::known::names::{DirectoryName, METADATA_TOPIC, log_name, stray_name};
use crate::partition_log::Log;
use crate::takeover::formats::{
    CLEAN_SHUTDOWN, CLEANER_CHECKPOINT, HIGH_WATERMARK_CHECKPOINT, LOG_START_CHECKPOINT,
    RECOVERY_POINT_CHECKPOINT, read_offsets, write_offsets,
};
use crate::to_kafka::barrier::Barrier;
use crate::to_kafka::error::StageError;
use crate::to_kafka::partition::{Folder, KafkasLog, LogEnd, stage_log};
use ottla_storage::{Disk, share_out};
use ottla_types::{BrokerEpoch, Offset, TopicId, TopicPartition};

pub(super) const STAGING: &str = "to-kafka";
/// The first file in the folder, and the last to go. It tells the folder from somebody's of that name.
pub(super) const STAGING_MARKER: &str = ".ottla_staging";

/// The folder for one data directory.
#[derive(Debug, Clone)]
pub struct Staging {
    disk: Arc<dyn Disk>,
    path: PathBuf,
}

impl Staging {
    /// The folder of the directory whose own files lie in `root`. It need not exist.
    pub fn of(disk: &Arc<dyn Disk>, root: &Path) -> Staging {
        Staging { disk: Arc::clone(disk), path: root.join(STAGING) }
    }

    pub fn exists(&self) -> bool {
        self.disk.exists(&self.path)
    }

    /// Removes the folder of a prepared node, if it is there.
    pub fn remove(&self) -> Result<(), StorageError> {
        if !self.exists() {
            return Ok(());
        }
        let (disk, own) = (&*self.disk, &self.path);
        let entries = disk.list(own).map_err(StorageError::io("list", own))?;
        for entry in entries.iter().filter(|entry| entry.name != STAGING_MARKER) {
            let path = own.join(&entry.name);
            let removed =
                if entry.is_dir { disk.remove_dir_all(&path) } else { disk.remove_file(&path) };
            removed.map_err(StorageError::io("remove", &path))?;
        }
        disk.sync_dir(own).map_err(StorageError::io("sync", own))?;
        disk.remove_dir_all(own).map_err(StorageError::io("remove", own))
    }

    /// Removes what an unfinished [`Staging::build`] has left. Returns false if the folder is somebody
    /// else's: then it stays.
    pub fn remove_if_ours(&self) -> Result<bool, StorageError> {
        if self.exists() {
            let entries =
                self.disk.list(&self.path).map_err(StorageError::io("list", &self.path))?;
            if !entries.is_empty() && entries.iter().all(|entry| entry.name != STAGING_MARKER) {
                return Ok(false);
            }
        }
        self.remove().map(|()| true)
    }

    /// Builds the folder anew from the logs of `directory`, which nobody may write to, durably. `named` is
    /// its [`LogDirectory::named_path`]: after a takeover Kafka's old files lie there. Blocks.
    pub fn build(directory: &LogDirectory, named: &Path) -> Result<Vec<LogEnd>, StageError> {
        let staging = Staging::of(&directory.shared.disk, directory.path());
        if !staging.remove_if_ours()? {
            return Err(StageError::ForeignFolder(staging.path));
        }
        let folder = Folder::create(&*staging.disk, &staging.path)?;
        folder.write(STAGING_MARKER, b"")?;
        folder.sync()?;
        let mut logs = directory.logs();
        if let Some(log) = logs.iter().find(|log| log.moving_to().is_some()) {
            return Err(StageError::Moving(log.topic_partition().clone()));
        }
        let is_partial = |log: &crate::partition_log::Log| {
            log.remains().is_some_and(|it| it.end() > log.log_end_offset())
        };
        if let Some(log) = logs.iter().find(|log| is_partial(log)) {
            return Err(StageError::Partial(log.topic_partition().clone()));
        }
        if let Some(log) = logs.iter().find(|log| log.starts().has_remote()) {
            let (from, last) = (log.log_start_offset(), log.local_log_start_offset().plus(-1));
            return Err(StageError::Remote { log: log.topic_partition().clone(), from, last });
        }
        // Kafka does not start with a log whose topic has no id.
        logs.retain(|log| {
            log.topic_partition().topic.as_str() != METADATA_TOPIC
                && log.topic_id() != TopicId::ZERO
        });
        let kafkas = staging.kafkas_logs(directory, named);
        let path = staging.path.clone();
        let stage = move |log: Arc<Log>| {
            let name = log.topic_partition();
            stage_log(&log, &path.join(log_name(name)), kafkas.get(name))
        };
        let threads = directory.environment.recovery_threads;
        let ends = share_out(&*directory.shared.offload, threads, logs.clone(), stage);
        let ends = ends.map_err(StorageError::from)?.into_iter().collect::<Result<Vec<_>, _>>()?;
        logs.iter().try_for_each(|log| staging.set_damaged_files_aside(log))?;
        staging.set_others_aside(directory, named, &logs)?;
        write_checkpoints(&folder, &logs)?;
        folder.sync()?;
        let root = directory.path();
        staging.disk.sync_dir(root).map_err(StorageError::io("sync", root))?;
        Ok(ends)
    }

    /// Returns the logs that Kafka left in `named`, if it is a directory that was taken over.
    fn kafkas_logs(
        &self,
        directory: &LogDirectory,
        named: &Path,
    ) -> BTreeMap<TopicPartition, KafkasLog> {
        if named == directory.path() {
            return BTreeMap::new();
        }
        // Without the file, all indexes are made anew.
        let content = self.disk.read(&named.join(RECOVERY_POINT_CHECKPOINT)).unwrap_or_default();
        let points = read_offsets(&content).unwrap_or_default().into_iter();
        points
            .map(|(name, recovery_point)| {
                let path = named.join(log_name(&name));
                (name, KafkasLog { path, recovery_point })
            })
            .collect()
    }

    /// Makes a stray log of the log's `.damaged` files. In Kafka's folder a reassignment or a later takeover would delete them.
    fn set_damaged_files_aside(&self, log: &Log) -> Result<(), StorageError> {
        let files = log.damaged_files()?;
        if files.is_empty() {
            return Ok(());
        }
        let name = stray_name(log.topic_partition(), &*log.shared.random);
        let folder = Folder::create(&*self.disk, &self.path.join(name))?;
        files.iter().try_for_each(|file| folder.link(log.path(), &file.name, file.size_bytes))?;
        folder.sync()
    }

    /// Makes stray logs of the folders that look like logs and are not among `logs`: somebody may want them.
    fn set_others_aside(
        &self,
        directory: &LogDirectory,
        named: &Path,
        logs: &[Arc<Log>],
    ) -> Result<(), StageError> {
        let root = directory.path();
        let is_staged = |name: &TopicPartition| {
            logs.binary_search_by(|log| log.topic_partition().cmp(name)).is_ok()
        };
        let entries = self.disk.list(root).map_err(StorageError::io("list", root))?;
        for entry in entries.into_iter().filter(|entry| entry.is_dir) {
            let name = match DirectoryName::parse(&entry.name) {
                Some(DirectoryName::Log(name))
                    if name.topic.as_str() != METADATA_TOPIC && !is_staged(&name) =>
                {
                    stray_name(&name, &*directory.environment.random)
                }
                Some(DirectoryName::Stray { .. })
                    if !self.disk.exists(&named.join(&entry.name)) =>
                {
                    entry.name.clone()
                }
                Some(_) | None => continue,
            };
            let from = root.join(&entry.name);
            let folder = Folder::create(&*self.disk, &self.path.join(name))?;
            for file in self.disk.list(&from).map_err(StorageError::io("list", &from))? {
                if file.is_dir {
                    return Err(StageError::ForeignFolder(from));
                }
                folder.link(&from, &file.name, file.size_bytes)?;
            }
            folder.sync()?;
        }
        Ok(())
    }

    /// Names the directory's owner, and marks its logs as those of a broker that stopped cleanly under
    /// `broker_epoch`. Kafka then reads none of them at its start, and lets them lead.
    pub fn complete(
        &self,
        meta: &MetaProperties,
        broker_epoch: Option<BrokerEpoch>,
    ) -> Result<(), StorageError> {
        let folder = Folder::create(&*self.disk, &self.path)?;
        let epoch = broker_epoch.unwrap_or(BrokerEpoch::NONE);
        folder.write(CLEAN_SHUTDOWN, clean_marker(epoch).as_bytes())?;
        meta.write_for_kafka(&*self.disk, &self.path)
    }

    /// Makes this snapshot the whole log of Kafka's metadata, durably.
    pub fn put_snapshot(&self, name: &str, content: &[u8]) -> Result<(), StorageError> {
        let path = self.path.join(format!("{METADATA_TOPIC}-0"));
        if self.disk.exists(&path) {
            // An earlier attempt may have had other reports.
            self.disk.remove_dir_all(&path).map_err(StorageError::io("remove", &path))?;
        }
        let folder = Folder::create(&*self.disk, &path)?;
        // It has the users' credentials.
        self.disk.make_private(&path);
        folder.write(name, content)?;
        folder.sync()?;
        self.disk.sync_dir(&self.path).map_err(StorageError::io("sync", &self.path))
    }

    /// The point of no return of the node whose metadata directory is `named`, and has this folder. The
    /// folders of all its directories must be complete.
    pub fn commit(&self, named: &Path) -> Result<(), StorageError> {
        let path = self.path.join(META_PROPERTIES);
        let meta = self.disk.read(&path).map_err(StorageError::io("read", &path))?;
        Barrier::Switching.set_behind(&*self.disk, named, &meta)
    }
}

fn write_checkpoints(folder: &Folder<'_>, logs: &[Arc<Log>]) -> Result<(), StorageError> {
    let write = |name: &str, offset: fn(&Log) -> Option<Offset>| {
        let offsets =
            logs.iter().filter_map(|log| Some((log.topic_partition().clone(), offset(log)?)));
        folder.write(name, &write_offsets(&offsets.collect()))
    };
    write(LOG_START_CHECKPOINT, |log| Some(log.log_start_offset()))?;
    write(RECOVERY_POINT_CHECKPOINT, |log| Some(log.log_end_offset()))?;
    write(HIGH_WATERMARK_CHECKPOINT, |log| Some(log.high_watermark()))?;
    write(CLEANER_CHECKPOINT, |log| {
        let compacted = Offset(log.ends.compacted.load(Ordering::Acquire));
        (compacted > log.log_start_offset()).then_some(compacted)
    })
}
