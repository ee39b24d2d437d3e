//! Moves replicas to another data directory of this node (KIP-113). Each gets a future log there,
//! which is filled slowly from its present log until it can replace that.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use super::directories::is_cordoned;
use super::options::PlacedReplica;
use super::partition::{Partition, SwitchError};
use super::replicas::{Hosted, Replicas};
use super::taking_over::Service;
use super::throttle::Side;
use ottla_log::{
    CopyError, CreateError, LogDirectory, PromoteError, StorageError, is_too_long_for_a_future,
};
use ottla_metadata::topic_name::validate;
use ottla_storage::offload;
use ottla_types::{DirectoryId, ErrorCode, TopicPartition};

/// The number of bytes to copy at once.
const COPY_BYTES: usize = 1 << 20;
/// If a copy finds no more than this, the move is completed at once, while the replica waits.
const NEARLY_ALL_BYTES: usize = COPY_BYTES / 4;
/// The longest time that a request to move a replica waits for it.
const COMING: Duration = Duration::from_secs(1);
/// The longest time that a request to move a replica back waits until the metadata has its last move.
const RECORDING: Duration = Duration::from_secs(5);
/// The pause after a failure.
const PAUSE_AFTER_FAILURE: Duration = Duration::from_secs(1);

/// The result of one step of a move.
enum Step {
    /// There is more to copy. The disk was busy for this time.
    Copied(Duration),
    /// The move is over, one way or the other.
    Over,
    /// The step has to be tried again later.
    Failed,
}

impl Replicas {
    /// Moves a replica to the data directory at `to`, in the background. If it already lies there,
    /// a move under way is given up. If this node has no such replica yet, it remembers the directory.
    ///
    /// # Errors
    /// LOG_DIR_NOT_FOUND if this node has no such directory; KAFKA_STORAGE_ERROR if that or the
    /// replica's own directory is offline; INVALID_REPLICA_ASSIGNMENT if it is cordoned and does not
    /// have the replica yet; REPLICA_NOT_AVAILABLE if the replica is not on this
    /// node, or its move away from there is not recorded yet; UNKNOWN_TOPIC_OR_PARTITION;
    /// INVALID_TOPIC_EXCEPTION if the name is too long for a future log.
    pub async fn alter_directory(&self, name: &TopicPartition, to: &Path) -> Result<(), ErrorCode> {
        // Wherever the replica is: the answer must not depend on that.
        if is_too_long_for_a_future(name) {
            return Err(ErrorCode::InvalidTopicException);
        }
        let to = self.directory_at(to)?;
        // The replicas of a topic that has just been made are about to come.
        self.until_in(Service::Reading, || vec![name.clone()], COMING).await;
        self.until_recorded_elsewhere(name, &to).await;
        // Before the replica is looked up: its topic may be deleted and created again during the wait.
        let _turn = self.moves.turn_for(name).await;
        let lies_there =
            self.partition(name).is_ok_and(|it| it.log().directory_id() == to.directory_id());
        if !lies_there && is_cordoned(&self.metadata.image(), self.context.node, &to) {
            return Err(ErrorCode::InvalidReplicaAssignment);
        }
        let partition = self.partition(name).map_err(|error| match error {
            ErrorCode::NotLeaderOrFollower => {
                self.chosen.remember(name, to.directory_id());
                ErrorCode::ReplicaNotAvailable
            }
            ErrorCode::UnknownTopicOrPartition if validate(&name.topic).is_ok() => {
                self.chosen.remember(name, to.directory_id());
                error
            }
            other => other,
        })?;
        let wanted = to.directory_id();
        let given_up = self.discard_futures(name, |directory| directory != wanted).await;
        given_up.map_err(|error| error.error_code())?;
        let log = partition.log();
        if log.directory_id() == wanted {
            return Ok(());
        }
        // It has just left that directory, which the metadata still names. A future log would erase the catalog's note.
        if to.misses(name, partition.topic_id()) {
            return Err(ErrorCode::ReplicaNotAvailable);
        }
        let (topic_id, topic_partition) = (partition.topic_id(), name.clone());
        let (config, start) = ((*log.config()).clone(), log.local_log_start_offset());
        let make = move || to.create_future_blocking(&topic_partition, topic_id, config, start);
        let made = offload(&*self.offload, make).await;
        made.map_err(StorageError::from)
            .map_err(CreateError::from)
            .and_then(|made| made)
            .map_err(|error| error.error_code())?;
        tracing::info!(partition = %name, to = %wanted, "the replica begins to move to another directory");
        self.moves.begin(name.clone(), wanted);
        Ok(())
    }

    /// Waits a moment for the controller to record the replica's last move, if that led away from `from`.
    async fn until_recorded_elsewhere(&self, name: &TopicPartition, from: &LogDirectory) {
        let Ok(topic_id) = self.partition(name).map(|it| it.topic_id()) else { return };
        self.moves.until_turn_is_over(name).await;
        let mut applied = self.applied();
        let recorded = applied.wait_for(|_| !from.misses(name, topic_id));
        drop(tokio::time::timeout(RECORDING, recorded).await);
    }

    fn directory_at(&self, path: &Path) -> Result<Arc<LogDirectory>, ErrorCode> {
        let absolute = |path: &Path| std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
        let wanted = absolute(path);
        if self.unopened.iter().any(|path| absolute(path) == wanted) {
            return Err(ErrorCode::KafkaStorageError);
        }
        let mut directories = self.directories.iter();
        let found = directories.find(|directory| absolute(directory.named_path()) == wanted);
        match found {
            None => Err(ErrorCode::LogDirNotFound),
            Some(directory) if directory.is_offline() => Err(ErrorCode::KafkaStorageError),
            Some(directory) => Ok(Arc::clone(directory)),
        }
    }

    /// Gives up the moves of a replica to directories for which `such` returns true.
    pub(super) async fn discard_futures(
        &self,
        name: &TopicPartition,
        such: impl Fn(DirectoryId) -> bool,
    ) -> Result<(), StorageError> {
        for directory in self.online_directories() {
            let id = directory.directory_id();
            if directory.future(name).is_none() || !such(id) {
                continue;
            }
            if self.moves.is_under_way(name, id) {
                self.abandon_move(name);
            }
            tracing::info!(partition = %name, directory = %directory.path().display(), "the move is given up");
            directory.discard_future(name).await?;
        }
        Ok(())
    }

    fn abandon_move(&self, name: &TopicPartition) {
        self.moves.forget(name);
        if let Ok(partition) = self.partition(name) {
            partition.log().is_copied_no_more();
        }
    }

    /// Continues a move that an earlier run began.
    pub(super) async fn resume_move(&self, partition: &Partition) {
        let (name, log) = (partition.topic_partition(), partition.log());
        for directory in self.online_directories() {
            let future = directory.future(name).filter(|it| it.topic_id() == partition.topic_id());
            let Some(future) = future else { continue };
            if future.log_end_offset() > log.log_end_offset() && log.remains().is_some() {
                tracing::error!(partition = %name, directory = %directory.path().display(), "the move is given up: its copy has records that the replica has lost, and stays as a stray log");
                if let Err(error) = directory.keep_future_aside(name).await {
                    tracing::warn!(partition = %name, %error, "the copy of a move cannot be set aside");
                }
                continue;
            }
            tracing::info!(partition = %name, directory = %directory.path().display(), "the replica goes on moving to another directory");
            self.moves.begin(name.clone(), directory.directory_id());
        }
    }

    /// Fills future logs, a piece of each in turn, and takes no more than half of the disks' time.
    pub(super) async fn move_replicas(self: Arc<Self>) {
        loop {
            let under_way = self.moves.all();
            if under_way.is_empty() {
                self.moves.changed.notified().await;
                continue;
            }
            let mut pause = Duration::ZERO;
            for (name, to) in under_way {
                while let Some(throttle_time) = self.context.throttle_time(Side::Moving) {
                    tokio::time::sleep(throttle_time).await;
                }
                match self.step(&name, to).await {
                    Step::Copied(took) => tokio::time::sleep(took).await,
                    Step::Over => {}
                    Step::Failed => pause = PAUSE_AFTER_FAILURE,
                }
            }
            tokio::time::sleep(pause).await;
        }
    }

    async fn step(&self, name: &TopicPartition, to: DirectoryId) -> Step {
        // It may have been cancelled, or given another target, while other replicas were copied.
        if !self.moves.is_under_way(name, to) {
            return Step::Over;
        }
        let directory = self.online_directories().find(|it| it.directory_id() == to);
        let future = directory.and_then(|directory| directory.future(name));
        let (Some(directory), Some(future), Ok(partition)) =
            (directory, future, self.partition(name))
        else {
            self.abandon_move(name);
            return Step::Over;
        };
        let (copy, source) = (Arc::clone(&future), partition.log());
        let began = self.context.clock.monotonic();
        let copied = offload(&*self.offload, move || copy.copy_from(&source, COPY_BYTES)).await;
        if !self.moves.is_under_way(name, to) {
            // The job may have paused the cleaner again after the cancellation.
            partition.log().is_copied_no_more();
            return Step::Over;
        }
        let copied = copied.map_err(|error| CopyError::from(StorageError::from(error)));
        let copied = copied.and_then(|copied| copied);
        if let Ok(copied) = copied {
            self.context.pace(Side::Moving, copied);
        }
        match copied {
            Ok(copied) if copied > NEARLY_ALL_BYTES => {
                Step::Copied(self.context.clock.monotonic().since(began))
            }
            // The copy lacks the segments that are set aside, and they would go with the old folder.
            Ok(_) if partition.log().has_salvageable() => Step::Failed,
            Ok(_) => self.complete_move(&partition, directory, &future).await,
            Err(error) => {
                tracing::warn!(partition = %name, %error, "cannot copy to the other directory");
                Step::Failed
            }
        }
    }

    async fn complete_move(
        &self,
        partition: &Arc<Partition>,
        to: &Arc<LogDirectory>,
        future: &Arc<ottla_log::Log>,
    ) -> Step {
        let (name, directory) = (partition.topic_partition(), to.directory_id());
        let _turn = self.moves.turn_for(name).await;
        if !self.moves.is_under_way(name, directory) {
            return Step::Over;
        }
        let old = match partition.switch_log(to, future, &*self.offload).await {
            Ok(old) => old,
            Err(SwitchError::Gone) => {
                self.moves.forget(name);
                return Step::Over;
            }
            Err(error @ SwitchError::Promote(PromoteError::Halfway(_))) => {
                tracing::error!(partition = %name, %error, "the replica is offline");
                self.moves.forget(name);
                self.hosted.write().insert(name.clone(), Hosted::Offline);
                // The target directory has failed. Once the controller knows that the replica lies
                // there, it goes on without it.
                self.note_moved(partition, directory);
                return Step::Over;
            }
            // The next step begins the copy again.
            Err(SwitchError::Promote(PromoteError::Before(CopyError::Outdated))) => {
                return Step::Copied(Duration::ZERO);
            }
            Err(error) => {
                tracing::error!(partition = %name, %error, "cannot move to the other directory");
                return Step::Failed;
            }
        };
        tracing::info!(partition = %name, directory = %to.path().display(), "the replica has moved to another directory");
        self.moves.forget(name);
        self.note_moved(partition, directory);
        let from = self.online_directories().find(|it| it.directory_id() == old.directory_id());
        if let Some(from) = from
            && let Err(error) = from.remove_moved(name).await
        {
            // The next start finds that the replica has moved.
            tracing::warn!(partition = %name, %error, "the old log cannot be removed");
        }
        self.forget_earlier_places(&self.metadata.image(), partition).await;
        Step::Over
    }

    fn note_moved(&self, partition: &Partition, directory: DirectoryId) {
        let name = partition.topic_partition();
        let image = self.metadata.image();
        let registered = image.partition(name);
        let recorded = registered.and_then(|it| it.directory_of(self.context.node));
        if recorded.is_none_or(|recorded| recorded == directory) {
            self.misplaced.forget(name);
            return;
        }
        let (topic_id, index) = (partition.topic_id(), name.partition);
        let replica = PlacedReplica { topic_id, partition: index, directory };
        self.misplaced.put(name.clone(), replica);
    }
}
