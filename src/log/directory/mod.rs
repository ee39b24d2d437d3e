//! One data directory: its identity, the logs in it, and the task that checkpoints them.
//!
//! - `opening`: opens it; `to_open`, `recovery`, `tail`: check what lies beyond the catalog's knowledge
//! - `forgetting`: removes from the catalog what recovery has not found
//! - `create`, `new_log`: creates logs; `room`, `free_space`: watches the room on the disk, and holds a
//!   reserve
//! - `kafkas`: recognises what Kafka wrote
//! - `marker`: tells how the last run ended; `damage`: notes what opening finds before it is repaired
//! - `gone`: missing folders, and their stand-ins
//! - `old_copy`: recognises a copy from before the broker's last run; `restored`: a snapshot of any age
//! - `strays`: logs whose topics the metadata does not know
//! - `meta_properties`: names the directory's owner; `new_cluster`: makes a copy a cluster of its
//!   own
//!
//! # Disk failure
//!
//! 1. After a failed write or sync the log takes no more writes, and its whole directory goes offline. Its replicas
//!    answer KAFKA_STORAGE_ERROR.
//! 2. `node::background::failed_directories` tells the controller until the metadata shows it. The replicas leave the
//!    ISRs, and the broker goes on with its other directories.
//! 3. If a directory cannot be opened at a start, the broker registers with `has_offline_directories`, and the replicas
//!    there wait for it. Without that flag a missing directory is gone for good, and its replicas get another one.
//! 4. After a failed sync the page cache marks data as clean that is not on the disk. A later sync would pass over it.
//!    So `recovery` writes everything beyond the recovery points once more, unless the machine has booted since.
//! 5. The broker knows best in which directory a replica lies (`replication::hosting`). If the metadata says otherwise,
//!    the metadata is corrected.
//!
//! # Disk full
//!
//! A full disk has not failed: a write that only lacks space takes nothing offline.
//!
//! - A replica without space fetches nothing, so no leader believes that it keeps up.
//! - Its broker asks the controller to take it out of the ISR wherever others are in sync
//!   (`node::background::full_directories`). The leader then no longer waits for that replica, until it fetches again.
//! - `__remote_log_metadata` takes records until an eighth of the kept space is left (`TopicConfig::frees_space`): no
//!   segment is uploaded and deleted without them. Its replicas leave the ISRs with the others, go on fetching, and
//!   rejoin.
//! - `replication::without_room` lets full followers delete what their leaders have deleted. They learn the high
//!   watermark, and whether they have diverged, from a consumer's fetch.

pub(crate) mod create;
pub(crate) mod damage;
mod forgetting;
pub(crate) mod free_space;
mod gone;
pub(crate) mod kafkas;
pub(crate) mod marker;
pub(crate) mod meta_properties;
pub(crate) mod new_cluster;
pub(crate) mod new_log;
pub(crate) mod old_copy;
pub(crate) mod opening;
pub(crate) mod recovery;
mod restored;
pub(crate) mod room;
pub(crate) mod strays;
pub(crate) mod tail;
pub(crate) mod to_open;

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use tokio::task::JoinHandle;

use crate::directory::marker::{Markers, PreviousRun};
use crate::directory::meta_properties::MetaProperties;
use crate::directory::new_log::{Made, NewLog};
use crate::error::{OpenError, StorageError};
use crate::flush::CHECKPOINT_INTERVAL;
use crate::flush::budget::SyncBudget;
use crate::flush::checkpoint::{checkpoint, checkpoint_due};
use crate::flush::timed;
use crate::known::names::{DirectoryName, NEST, NESTED_ROOT, discarded_name};
use crate::partition_log::Log;
use crate::shared::DirectoryShared;
use crate::stored;
use crate::together::gathering::Gathering;
use ottla_meters::Histogram;
use ottla_storage::{Catalog, CatalogError, DirLock, Disk, Offload, offload};
use ottla_types::{
    BrokerEpoch, Clock, DirectoryId, NodeId, Random, TopicIdPartition, TopicPartition, watch,
};

/// Interval between two stamps of the running marker.
const STAMP_INTERVAL: Duration = Duration::from_millis(250);

/// Opens the catalog that lies at a path.
pub type CatalogOpener = Arc<dyn Fn(&Path) -> Result<Arc<dyn Catalog>, CatalogError> + Send + Sync>;

/// The directory to open, and its owner.
#[derive(Debug, Clone)]
pub struct LogDirectoryOptions {
    /// The directory; created if it does not exist.
    pub path: PathBuf,
    /// The cluster that the node belongs to, if known.
    pub cluster_id: Option<String>,
    pub node_id: NodeId,
}

/// The interfaces through which a directory reaches its environment.
#[derive(Clone)]
pub struct LogEnvironment {
    pub disk: Arc<dyn Disk>,
    pub catalog_opener: CatalogOpener,
    pub clock: Arc<dyn Clock>,
    /// Runs blocking work.
    pub offload: Arc<dyn Offload>,
    /// Number of logs of a directory that are recovered at a time
    /// (`num.recovery.threads.per.data.dir`), as far as `offload` has threads to spare.
    pub recovery_threads: usize,
    /// The source of the directory's id.
    pub random: Arc<dyn Random>,
    /// The machine's boot id ([`crate::kernel_boot_id`]); empty if unknown: then a killed
    /// process's directory counts as unclean.
    pub boot_id: String,
}

impl fmt::Debug for LogEnvironment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LogEnvironment").field("disk", &self.disk).finish_non_exhaustive()
    }
}

/// The logs that a checkpoint syncs.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Scope {
    All,
    Due,
}

/// One data directory, locked for this process.
#[derive(Debug)]
pub struct LogDirectory {
    pub(crate) shared: Arc<DirectoryShared>,
    pub(crate) environment: LogEnvironment,
    pub(crate) meta: Mutex<MetaProperties>,
    pub(crate) logs: RwLock<BTreeMap<TopicPartition, Arc<Log>>>,
    /// The future logs that are being filled here.
    pub(crate) futures: RwLock<BTreeMap<TopicPartition, Arc<Log>>>,
    /// Logs waiting to be created.
    pub(crate) creations: Arc<Gathering<NewLog, Made>>,
    pub(crate) previous_run: PreviousRun,
    previous_shutdown: Option<u64>,
    /// See [`LogDirectory::is_old_copy`].
    pub(crate) is_old_copy: AtomicBool,
    was_old_copy: AtomicBool,
    /// See [`LogDirectory::restore_marker`].
    pub(crate) was_restored: bool,
    pub(crate) broker_epoch: Mutex<BrokerEpoch>,
    /// Held during a checkpoint: one at a time.
    pub(crate) checkpointing: Mutex<()>,
    pub(crate) checkpoints: Mutex<Option<(watch::Sender<bool>, JoinHandle<()>)>>,
    pub(crate) _lock: Box<dyn DirLock>,
}

impl LogDirectory {
    /// Locks the directory, reads its owner and how its last run ended, and opens every log in it.
    /// Blocks while logs are recovered.
    pub fn open(
        options: LogDirectoryOptions,
        environment: LogEnvironment,
    ) -> Result<Arc<LogDirectory>, OpenError> {
        opening::open(options, environment)
    }

    pub fn directory_id(&self) -> DirectoryId {
        self.meta.lock().directory_id
    }

    pub fn path(&self) -> &Path {
        &self.shared.path
    }

    /// The path by which `log.dirs`, people and tools know the directory. It differs from
    /// [`Self::path`] while the files lie within a directory of Kafka's.
    pub fn named_path(&self) -> &Path {
        let path = self.path();
        let nest = path.parent().filter(|it| path.ends_with(NESTED_ROOT) && it.ends_with(NEST));
        nest.and_then(Path::parent).unwrap_or(path)
    }

    /// The cluster that the directory belongs to, if there is one yet.
    pub fn cluster_id(&self) -> Option<String> {
        self.meta.lock().cluster_id.clone()
    }

    /// The cluster that the directory belonged to before a copy of that became this one.
    pub fn former_cluster_id(&self) -> Option<String> {
        self.meta.lock().former_cluster_id.clone()
    }

    /// Binds the directory to a cluster, durably.
    pub fn set_cluster_id(&self, cluster_id: &str) -> Result<(), StorageError> {
        let mut meta = self.meta.lock();
        let bound = MetaProperties { cluster_id: Some(cluster_id.to_owned()), ..meta.clone() };
        bound.write(&*self.shared.disk, &self.shared.path)?;
        *meta = bound;
        Ok(())
    }

    /// Returns how the run before this one ended. It counts as unclean if it is unknown whether
    /// some log has moved away.
    pub fn previous_run(&self) -> PreviousRun {
        if self.logs().iter().any(|log| log.moving_to().is_some()) {
            return self.previous_run.damaged();
        }
        self.previous_run
    }

    /// Identifies the clean shutdown before this run. It is what [`Self::shutdown_id`] was then, unless the directory
    /// is a copy, or another process has used it since.
    pub fn previous_shutdown_id(&self) -> Option<u64> {
        self.previous_shutdown
    }

    /// Identifies this run's clean shutdown, once the directory is closed. Blocks on the disk.
    pub fn shutdown_id(&self) -> Option<u64> {
        self.markers().clean_shutdown_id()
    }

    /// Durably notes the epoch under which this run is registered: if the process dies, its next
    /// run can show that the logs are as they were.
    pub fn set_broker_epoch(&self, broker_epoch: BrokerEpoch) -> Result<(), StorageError> {
        let mut current = self.broker_epoch.lock();
        self.markers().write_running(broker_epoch)?;
        *current = broker_epoch;
        Ok(())
    }

    /// Notes that the logs may not be what the controller believes, durably as far as a failed disk
    /// still allows it.
    pub fn note_failure(&self) -> Result<(), StorageError> {
        let mut current = self.broker_epoch.lock();
        *current = BrokerEpoch::NONE;
        self.markers().write_running(BrokerEpoch::NONE)
    }

    /// Makes the next run take every snapshot from before now for an unclean one (rule `unclean`).
    pub(crate) fn stamp_blocking(&self) -> std::io::Result<()> {
        let (markers, mut broker_epoch) = (self.markers(), self.broker_epoch.lock());
        if markers.is_set_back() {
            // Not even a clean stop may vouch for these logs.
            *broker_epoch = BrokerEpoch::NONE;
            self.shared.go_offline("it was set back to a snapshot while the broker ran");
            // The stamp is about to fail, which removes the evidence.
            markers.note_restore().map_err(std::io::Error::other)?;
        }
        markers.stamp(&self.shared.log_ends)
    }

    pub(crate) fn markers(&self) -> Markers {
        Markers {
            disk: Arc::clone(&self.shared.disk),
            directory: self.shared.path.clone(),
            directory_id: self.directory_id(),
            boot_id: self.environment.boot_id.clone(),
        }
    }

    /// All logs, ordered by partition.
    pub fn logs(&self) -> Vec<Arc<Log>> {
        self.logs.read().values().cloned().collect()
    }

    pub fn log_count(&self) -> usize {
        self.logs.read().len()
    }

    pub fn log(&self, topic_partition: &TopicPartition) -> Option<Arc<Log>> {
        self.logs.read().get(topic_partition).cloned()
    }

    /// True if a write or a sync has failed, so that nothing more is written here.
    pub fn is_offline(&self) -> bool {
        self.shared.is_offline()
    }

    /// Holds the reason once the directory is offline.
    pub fn watch_offline(&self) -> watch::Receiver<Option<String>> {
        self.shared.watch_offline()
    }

    /// Changes whenever one of the logs meets damage: [`Log::segments_to_mend`] then names the
    /// segments.
    pub fn watch_damage(&self) -> watch::Receiver<u64> {
        self.shared.watch_damage()
    }

    /// Removes logs, all with the same syncs; their files are deleted a moment later. Logs that do
    /// not exist are skipped.
    pub async fn delete_all(
        self: &Arc<Self>,
        topic_partitions: Vec<TopicPartition>,
    ) -> Result<usize, StorageError> {
        let directory = Arc::clone(self);
        let job = move || directory.delete_all_blocking(&topic_partitions);
        offload(&*self.shared.offload, job).await?
    }

    /// As [`LogDirectory::delete_all`], on the caller's thread. Returns the number of removed logs.
    pub fn delete_all_blocking(
        &self,
        topic_partitions: &[TopicPartition],
    ) -> Result<usize, StorageError> {
        // No log may be created in the place of another before that is out of the way.
        let _none_is_made = self.shared.making.lock();
        let logs = self.forget(topic_partitions)?;
        if logs.is_empty() {
            return Ok(0);
        }
        let (mut renamed, mut failure) = (Vec::with_capacity(logs.len()), None);
        for log in &logs {
            match self.rename_unsynced(log.topic_partition(), log.path(), DirectoryName::DELETED) {
                Ok(path) => renamed.push((path, log.config().file_delete_delay)),
                // The others are removed all the same.
                Err(error) => failure = failure.or(Some(error)),
            }
        }
        self.sync_own()?;
        renamed.into_iter().for_each(|(path, delay)| self.shared.discard_later(path, delay));
        failure.map_or(Ok(logs.len()), Err)
    }

    /// Removes one log; see [`LogDirectory::delete_all`]. Returns false if there is none.
    pub fn delete_blocking(&self, topic_partition: &TopicPartition) -> Result<bool, StorageError> {
        Ok(self.delete_all_blocking(std::slice::from_ref(topic_partition))? > 0)
    }

    /// Removes logs from the directory's list and from the catalog.
    fn forget(&self, topic_partitions: &[TopicPartition]) -> Result<Vec<Arc<Log>>, StorageError> {
        // No checkpoint may store a log again while it is being removed.
        let _no_checkpoint = self.checkpointing.lock();
        let forgotten: Vec<Arc<Log>> = {
            let mut logs = self.logs.write();
            topic_partitions.iter().filter_map(|name| logs.remove(name)).collect()
        };
        if forgotten.is_empty() {
            return Ok(forgotten);
        }
        forgotten.iter().for_each(|log| log.close());
        let catalog = self.shared.gate.catalog();
        let done = self.shared.gate.durably(|batch| {
            forgotten.iter().try_for_each(|log| {
                let (topic_id, partition) = (log.topic_id, log.topic_partition().partition);
                stored::delete_log(catalog, batch, TopicIdPartition { topic_id, partition })
            })
        });
        done.and_then(|done| done).map_err(|error| {
            self.shared.go_offline(&format!("catalog: {error}"));
            StorageError::Catalog(error)
        })?;
        Ok(forgotten)
    }

    pub(crate) fn rename(
        &self,
        topic_partition: &TopicPartition,
        path: &Path,
        suffix: &str,
    ) -> Result<PathBuf, StorageError> {
        let renamed = self.rename_unsynced(topic_partition, path, suffix)?;
        self.sync_own()?;
        Ok(renamed)
    }

    fn rename_unsynced(
        &self,
        topic_partition: &TopicPartition,
        path: &Path,
        suffix: &str,
    ) -> Result<PathBuf, StorageError> {
        let since = match suffix {
            DirectoryName::STRAY => DirectoryName::NEVER_REMOVED,
            _ => self.shared.clock.stamp_time(),
        };
        let name = discarded_name(topic_partition, since, &*self.environment.random, suffix);
        let renamed = self.shared.path.join(name);
        let done = self.shared.disk.rename(path, &renamed);
        done.map_err(StorageError::io("rename", path))
            .inspect_err(|error| self.shared.offline_if_failed(error))?;
        Ok(renamed)
    }

    pub(crate) fn sync_own(&self) -> Result<(), StorageError> {
        let own = &self.shared.path;
        let done = self.shared.disk.sync_dir(own).map_err(StorageError::io("sync", own));
        done.inspect_err(|error| self.shared.offline_if_failed(error))
    }

    /// Makes everything that was appended durable and notes that in the catalog. Also removes files
    /// that are due, and checks the room on the disk.
    pub async fn checkpoint(self: &Arc<Self>) -> Result<(), StorageError> {
        self.checkpoint_off_thread(Scope::All).await
    }

    async fn checkpoint_off_thread(self: &Arc<Self>, scope: Scope) -> Result<(), StorageError> {
        let directory = Arc::clone(self);
        let job = move || {
            directory.checkpoint_within(scope)?;
            directory.shared.keep_reserve();
            Ok(())
        };
        offload(&*self.shared.offload, job).await?
    }

    /// As [`LogDirectory::checkpoint`], on the caller's thread.
    pub fn checkpoint_blocking(&self) -> Result<(), StorageError> {
        self.checkpoint_within(Scope::All)
    }

    /// Sets `ottla.log.syncs.per.second`.
    pub fn set_sync_budget(&self, per_second: u32) {
        *self.shared.sync_budget.lock() = SyncBudget::new(per_second);
    }

    pub(crate) fn checkpoint_within(&self, scope: Scope) -> Result<(), StorageError> {
        let _one_at_a_time = self.checkpointing.lock();
        if self.is_offline() {
            return self.shared.check_writable();
        }
        // Whoever saw a sync fail may only try again, and would for ever.
        let checked = self.shared.disk.check_folder_syncs(self.path());
        checked
            .map_err(StorageError::io("sync", self.path()))
            .inspect_err(|error| self.shared.offline_if_failed(error))?;
        self.check_room()?;
        match scope {
            Scope::All => checkpoint(&self.shared, &self.take_changed())?,
            Scope::Due => checkpoint_due(&self.shared, self.take_changed())?,
        }
        self.shared.empty_trash();
        self.remove_old_strays()
    }

    /// Returns the logs that have changed since the last call.
    fn take_changed(&self) -> Vec<Arc<Log>> {
        let changed = std::mem::take(&mut *self.shared.changed.lock());
        let mut listed = Vec::new();
        for log in changed.iter().filter_map(Weak::upgrade) {
            log.is_changed.swap(false, Ordering::AcqRel);
            let name = log.topic_partition();
            let mut here = self.log(name).into_iter().chain(self.future(name));
            if here.any(|here| Arc::ptr_eq(&here, &log)) {
                listed.push(log);
            } else if !log.is_closed.load(Ordering::Acquire) {
                // It is still being created.
                log.note_change();
            }
        }
        listed
    }

    /// Durations of segment syncs.
    pub fn syncs(&self) -> &Histogram {
        &self.shared.syncs
    }

    /// Starts the task that checkpoints what is due every [`CHECKPOINT_INTERVAL`], until [`Self::close`].
    pub fn start_checkpoints(self: &Arc<Self>) {
        let mut running = self.checkpoints.lock();
        if running.is_none() {
            let (stop, stopped) = watch::channel(false);
            let checkpoints = checkpoint_regularly(Arc::downgrade(self), stopped.clone());
            let stamps = stamp_regularly(Arc::downgrade(self), stopped.clone());
            let flushes = timed::run(Arc::clone(&self.shared), stopped);
            let task = tokio::spawn(async move {
                tokio::join!(checkpoints, flushes, stamps);
            });
            *running = Some((stop, task));
        }
    }

    /// Closes the directory: the logs take no more writes, everything is synced, and the shutdown
    /// counts as clean.
    pub async fn close(self: &Arc<Self>) -> Result<(), StorageError> {
        let running = self.checkpoints.lock().take();
        if let Some((stop, task)) = running {
            stop.send_replace(true);
            if task.await.is_err() {
                tracing::error!("the checkpoint task died");
            }
        }
        let directory = Arc::clone(self);
        offload(&*self.shared.offload, move || directory.close_blocking()).await?
    }

    /// As [`LogDirectory::close`], on the caller's thread, for a directory whose checkpoint task
    /// was not started.
    pub fn close_blocking(&self) -> Result<(), StorageError> {
        let logs = self.all_logs();
        for log in &logs {
            log.refuse_writes();
            // The next start then reads no file of marks, and may be one of release 0.3.0, which knows none.
            let active = log.active();
            active.stop_filing_marks();
            if active.is_worth_storing() {
                log.note_change();
            }
        }
        self.checkpoint_blocking()?;
        // A checkpoint leaves out the logs for which it gets no file descriptor.
        for log in logs.iter().filter(|log| log.flushed_offset() < log.log_end_offset()) {
            log.flush_blocking()?;
        }
        // Makes durable what was applied without a flush, such as how far logs are compacted.
        self.shared.gate.durably(|_| ())?;
        for log in &logs {
            log.close();
        }
        self.markers().end(*self.broker_epoch.lock())
    }
}

async fn stamp_regularly(directory: Weak<LogDirectory>, mut stopped: watch::Receiver<bool>) {
    loop {
        let is_due = |it: &Arc<LogDirectory>| !it.is_offline() && it.markers().can_stamp();
        let Some(open) = directory.upgrade().filter(is_due) else { return };
        let (shared, job) = (Arc::clone(&open.shared), move || open.stamp_blocking());
        if let Ok(Err(error)) = offload(&*shared.offload, job).await {
            tracing::warn!(
                path = %shared.path.display(), %error,
                "no stamp can be kept, here or in /dev/shm: if this process is killed, that counts as unclean"
            );
            return;
        }
        drop(shared);
        tokio::select! {
            biased;
            _ = stopped.changed() => return,
            () = tokio::time::sleep(STAMP_INTERVAL) => {}
        }
    }
}

async fn checkpoint_regularly(directory: Weak<LogDirectory>, mut stopped: watch::Receiver<bool>) {
    let mut interval = tokio::time::interval(CHECKPOINT_INTERVAL);
    interval.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            biased;
            _ = stopped.changed() => return,
            _ = interval.tick() => {}
        }
        let Some(directory) = directory.upgrade() else { return };
        match directory.checkpoint_off_thread(Scope::Due).await {
            Ok(()) => {}
            Err(error @ StorageError::TooManyOpenFiles(_)) => {
                tracing::warn!(path = %directory.path().display(), %error, "the checkpoint is not complete");
            }
            Err(error) => {
                tracing::error!(path = %directory.path().display(), %error, "the checkpoint failed");
                directory.shared.go_offline(&error.to_string());
                return;
            }
        }
    }
}
