//! Creates, finds and gives up the logs of this node's replicas.
//!
//! A replica lies in the directory that the metadata names, if its log is there or it has no log at
//! all. If that directory is offline, so is the replica: its log may come back with the directory,
//! so nothing takes its place. Otherwise the replica lies where its log is found, and the metadata
//! is corrected.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::directories::is_cordoned;
use super::partition::Partition;
use super::replicas::{Hosted, Replicas};
use super::throttle::ThrottledReplicas;
use ottla_log::METADATA_TOPIC_ID;
use ottla_log::{CreateError, Log, LogDirectory, LogOwner, NewLog, StorageError};
use ottla_metadata::{Image, LocalReplica, RemovedReplica, Topic};
use ottla_topic_config::{TopicConfig, is_tiered};
use ottla_types::{DirectoryId, PartitionEpoch, ProducerId, TopicId, TopicPartition};

/// The number of logs that are deleted with the same syncs, while a checkpoint waits.
const DELETIONS_AT_A_TIME: usize = 256;

/// The cluster that this node's logs belong to, by its metadata.
fn owner(image: &Image) -> Option<LogOwner> {
    let cluster_id = Arc::clone(image.cluster_id.as_ref()?);
    Some(LogOwner { cluster_id, metadata_offset: image.offset() })
}

/// Returns the cluster if its metadata shows that it has given up `log`, which it does not assign to this
/// node. That it lacks the topic shows nothing: it may have been restored, or formed anew under the same id.
fn given_up_by(image: &Image, log: &Log) -> Option<LogOwner> {
    let name = log.topic_partition();
    let is_given_up = match image.topic_by_id(log.topic_id()) {
        Some(topic) => topic.partition(name.partition).is_some_and(|moved| {
            topic.name == name.topic && log.latest_epoch() <= Some(moved.leader_epoch)
        }),
        None => image.has_deleted(log.topic_id()),
    };
    owner(image).filter(|_| is_given_up)
}

/// The reason why a replica is not served.
#[derive(Debug, thiserror::Error)]
enum HostError {
    /// The directory of its log is offline.
    #[error("its data directory is offline")]
    Offline,
    /// Its log cannot be created.
    #[error(transparent)]
    Create(#[from] CreateError),
    /// A log that is in its way cannot be set aside.
    #[error(transparent)]
    Storage(#[from] StorageError),
}

impl HostError {
    /// True if a later attempt may succeed with the same disks.
    fn passes(&self) -> bool {
        let (HostError::Storage(error) | HostError::Create(CreateError::Storage(error))) = self
        else {
            return false;
        };
        matches!(error, StorageError::DiskFull(_) | StorageError::TooManyOpenFiles(_))
    }
}

type LogInDirectory = (Arc<LogDirectory>, Arc<Log>);

impl Replicas {
    /// Returns the replica that the metadata assigns to this node, and creates its log if there is
    /// none.
    pub(super) async fn host(
        &self,
        image: &Image,
        replica: &LocalReplica,
    ) -> Option<Arc<Partition>> {
        let name = &replica.topic_partition;
        let hosted = self.hosted.read().get(name).cloned();
        match hosted {
            Some(Hosted::Online(partition)) if partition.topic_id() == replica.topic_id => {
                return Some(partition);
            }
            Some(Hosted::Offline) => return None,
            Some(Hosted::Online(_) | Hosted::Unmade) | None => {}
        }
        let topic = image.topic(&name.topic)?;
        match self.open(image, topic, replica).await {
            Ok((directory, partition)) => {
                let online = Hosted::Online(Arc::clone(&partition));
                self.hosted.write().insert(name.clone(), online);
                // The directory may have failed before the replica was registered as one of its
                // replicas.
                if directory.is_offline() {
                    self.take_offline(directory.directory_id());
                    return None;
                }
                self.resume_move(&partition).await;
                Some(partition)
            }
            Err(error) => {
                let left = if error.passes() { Hosted::Unmade } else { Hosted::Offline };
                let before = self.hosted.write().insert(name.clone(), left);
                self.may_have_unmade.store(true, Ordering::Release);
                if !matches!(before, Some(Hosted::Unmade)) {
                    tracing::error!(partition = %name, %error, "the replica cannot be served");
                }
                None
            }
        }
    }

    async fn open(
        &self,
        image: &Image,
        topic: &Topic,
        replica: &LocalReplica,
    ) -> Result<(Arc<LogDirectory>, Arc<Partition>), HostError> {
        let config = self.context.host.topic_config(image, topic);
        let throttled = ThrottledReplicas::of(image, topic, self.context.node);
        let (directory, log) = match self.existing_log(image, replica).await? {
            Some((directory, log)) => {
                log.set_config(config.clone());
                (directory, log)
            }
            None => self.create(image, replica, config.clone()).await?,
        };
        let (context, proposals) = (Arc::clone(&self.context), self.proposals.clone());
        let partition = Partition::new(log, context, proposals, &config, &throttled);
        partition.begin_restored(image).await;
        partition.follow_mirror(&image.mirrors).await;
        Ok((directory, partition))
    }

    /// A leader has nobody to fetch from, so it takes back the segments behind a loss. A follower that is in sync again needs
    /// them no more (rule `salvage`).
    pub(super) async fn settle_salvage(
        &self,
        image: &Image,
        replica: &LocalReplica,
        partition: &Partition,
    ) {
        let (state, log) = (&replica.partition, partition.log());
        if !log.has_salvageable() || !state.in_isr(self.context.node) {
            return;
        }
        if state.leader == Some(self.context.node) {
            let topic = image.topic_by_id(replica.topic_id);
            partition.salvage(topic.is_some_and(|it| is_tiered(&it.configs))).await;
        } else if state.leader.is_some()
            && let Err(error) = log.forgo_salvage().await
        {
            tracing::warn!(partition = %replica.topic_partition, %error, "the log is in sync, but its files that are set aside cannot be renamed");
        }
    }

    /// A stand-in that is in sync is as good as the log that was missing.
    pub(super) async fn trust_if_in_sync(&self, replica: &LocalReplica, partition: &Partition) {
        let log = partition.log();
        if log.is_stand_in()
            && replica.partition.in_isr(self.context.node)
            && let Err(error) = log.set_stand_in(false).await
        {
            tracing::warn!(partition = %replica.topic_partition, %error, "the log is in sync, but still counts as a stand-in");
        }
    }

    /// Lets the other directories forget the replica, if the metadata names the one in which it lies. Until then only they
    /// could tell a start without that one that a log is missing.
    pub(super) async fn forget_earlier_places(&self, image: &Image, partition: &Partition) {
        let name = partition.topic_partition();
        let recorded = image.partition(name).and_then(|it| it.directory_of(self.context.node));
        if recorded
            .is_some_and(|it| it == DirectoryId::ZERO || it == partition.log().directory_id())
        {
            self.forget_missing(name).await;
        }
    }

    async fn forget_missing(&self, name: &TopicPartition) {
        for directory in self.online_directories() {
            if let Err(error) = directory.forget_missing(name).await {
                tracing::warn!(partition = %name, %error, "a catalog still lists a log that is gone");
            }
        }
    }

    /// Finds the replica's log. A log of that name with another topic id belongs to a topic that is
    /// gone. A second log is an older one that came back with its directory, and may be the last copy
    /// of its records. Both are set aside.
    async fn existing_log(
        &self,
        image: &Image,
        replica: &LocalReplica,
    ) -> Result<Option<LogInDirectory>, HostError> {
        let (name, owner) = (&replica.topic_partition, owner(image));
        let mut found: Vec<LogInDirectory> = Vec::new();
        for directory in self.online_directories() {
            let Some(log) = directory.log(name) else { continue };
            if log.topic_id() == replica.topic_id {
                match log.moving_to() {
                    Some(to) if self.is_offline_here(to) => return Err(HostError::Offline),
                    Some(_) => log.settle_as_stand_in().await?,
                    None => {}
                }
                found.push((Arc::clone(directory), log));
            } else {
                directory.mark_stray(name, given_up_by(image, &log)).await?;
            }
        }
        let wanted = replica.partition.directory_of(self.context.node);
        if wanted.is_some_and(|wanted| self.is_offline_here(wanted)) {
            return Err(HostError::Offline);
        }
        let is_wanted = |(directory, log): &LogInDirectory| {
            Some(directory.directory_id()) == wanted && !log.is_stand_in()
        };
        let has_most =
            |(_, (_, log)): &(usize, &LogInDirectory)| (log.latest_epoch(), log.log_end_offset());
        let chosen = found
            .iter()
            .position(is_wanted)
            .or_else(|| found.iter().enumerate().max_by_key(has_most).map(|(index, _)| index));
        let Some(chosen) = chosen else { return Ok(None) };
        let chosen = found.swap_remove(chosen);
        // A log in another directory was moved there, or is an old copy. Only the catalog that misses it can tell,
        // and that has forgotten it once there is a stand-in.
        let had_more = |directory: &Arc<LogDirectory>| {
            Some(directory.directory_id()) == wanted && directory.misses_more_than(&chosen.1)
        };
        if !is_wanted(&chosen)
            && (found.iter().any(|(_, other)| other.is_stand_in())
                || self.online_directories().any(had_more))
        {
            chosen.1.set_stand_in(true).await?;
            ottla_types::reached!("replication: a copy of a log becomes a stand-in");
        }
        for (directory, _) in found {
            tracing::warn!(
                partition = %name, directory = %directory.path().display(), serves = %chosen.1.path().display(),
                "the replica has a second log, which may have records that the one in use lacks"
            );
            directory.mark_stray(name, None).await?;
        }
        if let Some(owner) = owner {
            chosen.1.set_owner(owner)?;
        }
        Ok(Some(chosen))
    }

    /// True if a replica in `directory` has to wait for that directory to come back. If all
    /// directories of this node work, an unknown one was removed from the configuration, or its
    /// disk was replaced.
    fn is_offline_here(&self, directory: DirectoryId) -> bool {
        let is_any_offline = !self.unopened.is_empty()
            || self.directories.iter().any(|directory| directory.is_offline());
        is_any_offline && self.lacks(directory)
    }

    /// True if `directory` names one, and that is not online here.
    fn lacks(&self, directory: DirectoryId) -> bool {
        directory != DirectoryId::ZERO
            && !self.online_directories().any(|online| online.directory_id() == directory)
    }

    async fn create(
        &self,
        image: &Image,
        replica: &LocalReplica,
        config: TopicConfig,
    ) -> Result<LogInDirectory, HostError> {
        let directory = Arc::clone(self.directory_for(image, replica).ok_or(HostError::Offline)?);
        let topic_partition = replica.topic_partition.clone();
        for other in self.online_directories() {
            // Its move would go on from the new log, and empty it.
            if other.future(&topic_partition).is_some() {
                other.keep_future_aside(&topic_partition).await?;
            }
        }
        // A replica that is added later learns from the others which producers have written to the
        // topic. Where there was no such topic before, every producer begins with its first batch.
        let may_know_older = replica.partition.partition_epoch == PartitionEpoch(0)
            && replica.partition.in_isr(self.context.node)
            && image.had_another(&topic_partition.topic);
        let newest_producer = ProducerId(image.next_producer_id.0 - 1);
        let older_producers = (may_know_older && newest_producer.0 >= 0).then_some(newest_producer);
        let (topic_id, owner) = (replica.topic_id, owner(image));
        let wanted = replica.partition.directory_of(self.context.node);
        let is_old_copy =
            |any: &Arc<LogDirectory>| any.is_old_copy() && Some(any.directory_id()) == wanted;
        let is_stand_in = wanted.is_some_and(|wanted| self.lacks(wanted))
            || self.online_directories().any(is_old_copy)
            || self.online_directories().any(|any| any.misses(&topic_partition, topic_id));
        let new = NewLog { topic_partition, topic_id, config, older_producers, owner, is_stand_in };
        let log = directory.create_together(new).await?;
        self.chosen.forget(&replica.topic_partition);
        Ok((directory, log))
    }

    /// The directory that an administrator chose, or else the one that the metadata names, or else the
    /// one with the fewest logs. A directory on a full disk is used only if no other has room, and a cordoned
    /// one only if all are.
    fn directory_for(&self, image: &Image, replica: &LocalReplica) -> Option<&Arc<LogDirectory>> {
        let chosen = self.chosen.of(&replica.topic_partition);
        let wanted = replica.partition.directory_of(self.context.node);
        self.online_directories().min_by_key(|directory| {
            let id = Some(directory.directory_id());
            let is_cordoned = is_cordoned(image, self.context.node, directory);
            let is_full = directory.is_full();
            (is_cordoned, is_full, id != chosen, id != wanted, directory.log_count())
        })
    }

    /// Gives up replicas that are no longer on this node, and deletes their logs. A log in an
    /// offline directory is found to be stray when that comes back.
    pub(super) async fn give_up(&self, removed: &[RemovedReplica]) {
        removed.iter().for_each(|removed| self.let_go(removed));
        for removed in removed {
            let name = &removed.topic_partition;
            // A move knows replicas by name. It must neither meet a re-created topic's, nor leave its notes to it.
            self.moves.until_turn_is_over(name).await;
            self.let_go(removed);
            self.forget_missing(name).await;
            if let Err(error) = self.discard_futures(name, |_| true).await {
                tracing::error!(partition = %name, %error, "cannot delete the future log");
            }
        }
        for directory in self.online_directories() {
            let lies_here = |removed: &&RemovedReplica| {
                let log = directory.log(&removed.topic_partition);
                log.is_some_and(|log| log.topic_id() == removed.topic_id)
            };
            let mut names = Vec::new();
            for removed in removed.iter().filter(lies_here) {
                let name = &removed.topic_partition;
                if !removed.deleted
                    && let Err(error) = directory.keep_damaged_files(name).await
                {
                    tracing::error!(partition = %name, %error, "cannot set the log aside");
                    continue;
                }
                names.push(name.clone());
            }
            for names in names.chunks(DELETIONS_AT_A_TIME) {
                if let Err(error) = directory.delete_all(names.to_vec()).await {
                    let (first, count) = (names.first().map(ToString::to_string), names.len());
                    tracing::error!(first, count, %error, "cannot delete logs");
                }
            }
        }
    }

    /// Stops serving the replica.
    fn let_go(&self, removed: &RemovedReplica) {
        let name = &removed.topic_partition;
        let is_it = |hosted: &Hosted| match hosted {
            Hosted::Online(partition) => partition.topic_id() == removed.topic_id,
            Hosted::Offline | Hosted::Unmade => true,
        };
        let taken = {
            let mut hosted = self.hosted.write();
            if hosted.get(name).is_some_and(is_it) { hosted.remove(name) } else { None }
        };
        self.misplaced.forget(name);
        self.moves.forget(name);
        if let Some(Hosted::Online(partition)) = taken {
            partition.close();
        }
    }

    /// Sets aside the logs of replicas that the metadata does not assign to this node. Call it once
    /// the applied metadata is newer than this node's registration.
    pub async fn set_strays_aside(&self) -> Result<(), StorageError> {
        let _assigning = self.assigning.lock().await;
        let image = self.metadata.image();
        let is_assigned = |name: &TopicPartition, topic_id: TopicId| {
            image.topic_by_id(topic_id).is_some_and(|topic| {
                let partition = topic.partition(name.partition);
                topic.name == name.topic
                    && partition.is_some_and(|it| it.is_replica(self.context.node))
            })
        };
        // A replica in use is given up with the metadata, which may assign it again before it is applied.
        let is_known = |log: &Log| {
            let name = log.topic_partition();
            is_assigned(name, log.topic_id()) || self.partition(name).is_ok()
        };
        for directory in self.online_directories() {
            for (name, topic_id) in directory.missing_logs() {
                if !is_assigned(&name, topic_id) {
                    directory.forget_missing(&name).await?;
                }
            }
            for future in directory.futures().iter().filter(|future| !is_known(future)) {
                let name = future.topic_partition();
                if given_up_by(&image, future).is_some() {
                    directory.discard_future(name).await?;
                } else {
                    directory.keep_future_aside(name).await?;
                }
            }
            let logs = directory.logs().into_iter();
            for log in logs.filter(|log| log.topic_id() != METADATA_TOPIC_ID) {
                let name = log.topic_partition();
                if !is_known(&log) {
                    ottla_types::reached!("replication: a stray log is set aside");
                    let cluster = given_up_by(&image, &log);
                    if cluster.is_some() && !image.has_deleted(log.topic_id()) {
                        directory.keep_damaged_files(name).await?;
                    }
                    directory.mark_stray(name, cluster).await?;
                }
            }
        }
        Ok(())
    }

    /// Lets old copies of directories pass for the originals, unless a replica has no log yet. Call it once the
    /// applied metadata is newer than this node's registration.
    pub async fn forget_old_copies(&self) -> Result<(), StorageError> {
        let _assigning = self.assigning.lock().await;
        if self.hosted.read().values().all(|it| matches!(it, Hosted::Online(_))) {
            for directory in self.online_directories() {
                directory.forget_old_copy().await?;
            }
        }
        Ok(())
    }

    /// Takes the replicas of a directory offline when it fails.
    pub(super) async fn watch_directories(self: Arc<Self>) {
        let watches = self.directories.iter().map(|directory| async {
            let mut offline = directory.watch_offline();
            let reason = match offline.wait_for(Option::is_some).await {
                Ok(reason) => reason.clone().unwrap_or_default(),
                Err(_closed) => return,
            };
            let path = directory.path().display();
            tracing::error!(directory = %path, reason, "the replicas of a failed directory go offline");
            self.take_offline(directory.directory_id());
        });
        futures::future::join_all(watches).await;
        futures::future::pending::<()>().await;
    }

    fn take_offline(&self, directory: DirectoryId) {
        let mut failed = Vec::new();
        for hosted in self.hosted.write().values_mut() {
            if let Hosted::Online(partition) = hosted
                && partition.log().directory_id() == directory
            {
                failed.push(Arc::clone(partition));
                *hosted = Hosted::Offline;
            }
        }
        for partition in failed {
            partition.fail("its directory has failed");
        }
    }
}
