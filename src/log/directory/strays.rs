//! Logs whose topics the metadata does not know. They are renamed out of the way. Those that this
//! cluster wrote and has given up are removed a day later; all others stay: they may be the last copy.
//! So do the `.damaged` files of a replica that moves.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use super::LogDirectory;
use crate::directory::kafkas::is_kafkas_log;
use crate::error::{OpenError, StorageError};
use crate::known::names::{DirectoryName, stray_name};
use crate::known::owner::LogOwner;
use crate::partition_log::Log;
use crate::stored;
use ottla_storage::{DirEntry, offload};
use ottla_types::{BrokerEpoch, TopicId, TopicPartition};

/// Time for which a stray log that this cluster wrote is kept before it is removed.
pub const STRAY_KEPT: Duration = Duration::from_secs(24 * 3600);

/// A log whose topic the metadata does not know, renamed out of the way.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StrayLog {
    /// The name of its directory.
    pub name: String,
    /// Time at which it became stray, in milliseconds since 1970. None if nobody knows whether this
    /// cluster has given it up: then it stays until somebody removes it.
    pub since_ms: Option<i64>,
}

impl Log {
    /// Notes that the log belongs to a cluster, if it did not before. A crash may lose the note:
    /// the next start makes it again.
    ///
    /// # Errors
    /// The catalog fails.
    pub fn set_owner(&self, owner: LogOwner) -> Result<(), StorageError> {
        {
            let mut known = self.owner.lock();
            if known.as_ref().is_some_and(|known| known.cluster_id == owner.cluster_id) {
                return Ok(());
            }
            *known = Some(owner);
        }
        Ok(self.shared.gate.lazily(|batch| {
            // The catalog forgets a closed log.
            if !self.is_closed.load(Ordering::Acquire) {
                stored::put_identity(batch, self);
            }
        })?)
    }
}

impl LogDirectory {
    /// Binds the directory to the cluster `now`, in which this run has the broker epoch `epoch`.
    /// Must be called before [`LogDirectory::mark_stray`].
    ///
    /// Logs of earlier releases, which have no owner, get one: the cluster, if the directory was
    /// bound to it before, or has the log of a topic that `is_known` there.
    ///
    /// # Errors
    /// The directory belongs to another cluster, or it fails.
    pub fn claim(
        &self,
        now: &LogOwner,
        epoch: BrokerEpoch,
        is_known: impl Fn(TopicId) -> bool,
    ) -> Result<(), OpenError> {
        let bound = self.cluster_id();
        if let Some(found) = bound.clone().filter(|found| **found != *now.cluster_id) {
            let (path, expected) = (self.path().to_owned(), now.cluster_id.to_string());
            return Err(OpenError::ForeignCluster { path, found, expected });
        }
        let mut unnoted = self.logs();
        unnoted.retain(|log| log.owner().is_none());
        // Metadata that was restored from a backup may be older than the logs.
        let is_newer = self.previous_run.known_epoch().is_some_and(|before| before < epoch);
        let is_ours = bound.is_some() || unnoted.iter().any(|log| is_known(log.topic_id()));
        for log in &unnoted {
            let is_its = is_ours && is_newer && !is_kafkas_log(&*self.shared.disk, log.path());
            *log.owner.lock() = Some(if is_its { now.clone() } else { LogOwner::nobody() });
        }
        if !unnoted.is_empty() {
            // Before the directory is bound: from then on they would all count as the cluster's.
            let note =
                |batch: &mut _| unnoted.iter().for_each(|log| stored::put_identity(batch, log));
            self.shared.gate.durably(note).map_err(StorageError::Catalog)?;
        }
        if bound.is_none() {
            self.set_cluster_id(&now.cluster_id)?;
        }
        Ok(())
    }

    /// Sets aside the log of a topic that the metadata does not know. `now` is the cluster, if that
    /// has deleted the topic or moved the replica. Its own log is then removed after [`STRAY_KEPT`];
    /// anything else stays until somebody removes it.
    /// Returns false if there is no such log.
    pub async fn mark_stray(
        self: &Arc<Self>,
        topic_partition: &TopicPartition,
        now: Option<LogOwner>,
    ) -> Result<bool, StorageError> {
        let (directory, topic_partition) = (Arc::clone(self), topic_partition.clone());
        let job = move || directory.mark_stray_blocking(&topic_partition, now.as_ref());
        offload(&*self.shared.offload, job).await?
    }

    /// As [`LogDirectory::mark_stray`], on the caller's thread.
    pub fn mark_stray_blocking(
        &self,
        topic_partition: &TopicPartition,
        now: Option<&LogOwner>,
    ) -> Result<bool, StorageError> {
        let forgotten = self.forget(std::slice::from_ref(topic_partition))?;
        let Some(log) = forgotten.first() else { return Ok(false) };
        let is_ours = log.owner().zip(now).is_some_and(|(owner, now)| owner.is_known_to(now));
        if is_ours {
            let renamed = self.rename(topic_partition, log.path(), DirectoryName::GONE)?;
            tracing::info!(log = %topic_partition, path = %renamed.display(), "set aside a log whose topic was deleted, or whose replica was moved: it is removed after 24 hours");
        } else {
            self.keep_aside(topic_partition, log.path())?;
        }
        Ok(true)
    }

    /// Sets aside a log that nobody is known to have deleted.
    pub(crate) fn keep_aside(
        &self,
        topic_partition: &TopicPartition,
        path: &Path,
    ) -> Result<(), StorageError> {
        let renamed = self.rename(topic_partition, path, DirectoryName::STRAY)?;
        tracing::warn!(
            log = %topic_partition, path = %renamed.display(),
            "set aside a log that may be the last copy of its records: it stays there until you remove it"
        );
        Ok(())
    }

    /// Call it before a replica that has moved is removed or marked as stray. Its `.damaged` files have not moved with it,
    /// so they get a stray folder of their own. If that fails, the whole log becomes a stray that stays.
    pub async fn keep_damaged_files(
        self: &Arc<Self>,
        topic_partition: &TopicPartition,
    ) -> Result<(), StorageError> {
        let (directory, name) = (Arc::clone(self), topic_partition.clone());
        offload(&*self.shared.offload, move || directory.keep_damaged_files_blocking(&name)).await?
    }

    pub(crate) fn keep_damaged_files_blocking(
        &self,
        name: &TopicPartition,
    ) -> Result<(), StorageError> {
        match self.log(name) {
            Some(log) if !self.take_out_damaged_files(&log) => {
                self.mark_stray_blocking(name, None).map(drop)
            }
            _ => Ok(()),
        }
    }

    /// Returns false if the log's folder may still have some.
    pub(crate) fn take_out_damaged_files(&self, log: &Log) -> bool {
        let taken = log.damaged_files().and_then(|files| self.move_to_stray(log, &files));
        if let Err(error) = &taken {
            tracing::warn!(log = %log.topic_partition(), %error, "cannot take the .damaged files out of the log's folder");
        }
        taken.is_ok()
    }

    fn move_to_stray(&self, log: &Log, files: &[DirEntry]) -> Result<(), StorageError> {
        if files.is_empty() {
            return Ok(());
        }
        ottla_types::reached!("log: .damaged files outlast a replica that moves");
        let (disk, name) = (&*self.shared.disk, log.topic_partition());
        let stray = self.path().join(stray_name(name, &*self.environment.random));
        // People move replicas away because the disk is full.
        let make = || disk.create_dir(&stray).map_err(StorageError::io("make", &stray));
        self.shared.with_reserve(make)?;
        disk.sync_dir(self.path()).map_err(StorageError::io("sync", self.path()))?;
        for file in files {
            let from = log.path().join(&file.name);
            let renamed = disk.rename(&from, &stray.join(&file.name));
            match renamed.map_err(StorageError::io("rename", &from)) {
                Err(error) if error.is_not_found() && !disk.exists(&from) => {}
                renamed => renamed?,
            }
        }
        tracing::warn!(
            log = %name, path = %stray.display(),
            "the replica has moved without its .damaged files: they stay there until you remove them"
        );
        disk.sync_dir(&stray).map_err(StorageError::io("sync", &stray))
    }

    /// The stray logs that were set aside.
    pub fn strays(&self) -> Result<Vec<StrayLog>, StorageError> {
        let path = &self.shared.path;
        let entries = self.shared.disk.list(path).map_err(StorageError::io("list", path))?;
        let stray = |name: String| match DirectoryName::parse(&name) {
            Some(DirectoryName::Stray { since_ms }) => Some(StrayLog { name, since_ms }),
            _ => None,
        };
        Ok(entries.into_iter().filter_map(|entry| stray(entry.name)).collect())
    }

    /// Removes the strays that are old enough. Looks for them only now and then, since listing a
    /// directory of many logs takes time.
    pub(super) fn remove_old_strays(&self) -> Result<(), StorageError> {
        let Some(now) = self.shared.clock.expiry_time() else { return Ok(()) };
        if !self.shared.strays_are_due() {
            return Ok(());
        }
        let kept_ms = i64::try_from(STRAY_KEPT.as_millis()).unwrap_or(i64::MAX);
        for stray in self.strays()? {
            if stray.since_ms.is_some_and(|since| now.0.saturating_sub(since) > kept_ms) {
                self.shared.discard_later(self.shared.path.join(stray.name), Duration::ZERO);
            }
        }
        Ok(())
    }
}
