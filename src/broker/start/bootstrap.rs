//! Gives a new cluster its id, users, `share.version` and topics, and tells when the node is ready.
//!
//! Users are added only to a cluster that has none. So a node that comes later, or with an empty
//! disk, brings back neither a deleted user nor an old password.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use crate::start::start_error::StartError;
use ottla_config::BrokerConfig;
use ottla_config::bootstrap::BootstrapTopic;
use ottla_controller::machine::{
    AlterAccess, Command, ControllerRefusal, FeatureUpdate, FeatureUpdateKind, NewTopic, Reply,
};
use ottla_controller::{BrokerState, Controller, Submitter, await_image};
use ottla_metadata::features::{SHARE_VERSION, STREAMS_VERSION};
use ottla_metadata::topic_name::SHARE_GROUP_STATE;
use ottla_metadata::{AccessRecord, Image};
use ottla_node::bootstrap_file::{BOOTSTRAP_FILE, BootstrapFile, SaltedUser};
use ottla_node::directories::Directories;
use ottla_node::seams::Seams;
use ottla_replication::Replicas;
use ottla_storage::offload;
use ottla_types::{ErrorCode, Monotonic, watch};

/// The longest that topics which lack brokers keep a node from being ready.
const BROKERS_PATIENCE: Duration = Duration::from_secs(3);
/// Time limit for one request to the active controller, and the pause before the next.
const PATIENCE: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_millis(20);

/// Returns what the metadata directory keeps for a new cluster. One that belongs to no cluster yet
/// gets the configured users first: once it does, the key no longer counts, even after a crash.
pub(super) async fn prepare(
    config: &BrokerConfig,
    directories: &Directories,
    seams: &Seams,
) -> Result<Option<BootstrapFile>, StartError> {
    let is_new = directories.metadata.cluster_id().is_none();
    let (path, users) = (directories.metadata.path().to_owned(), config.bootstrap.users.clone());
    let (disk, random) = (Arc::clone(&seams.disk), Arc::clone(&seams.random));
    if (users.is_empty() || !is_new) && !disk.exists(&path.join(BOOTSTRAP_FILE)) {
        return Ok(None);
    }
    let job = move || {
        let mut file = BootstrapFile::read(&*disk, &path)?.unwrap_or_default();
        if is_new && !(users.is_empty() && file.configured_users.is_empty()) {
            file.configured_users = users.iter().map(|it| SaltedUser::of(it, &*random)).collect();
            file.write(&*disk, &path)?;
        }
        Ok(Some(file))
    };
    let prepared = offload(&*seams.offload, job).await;
    prepared.map_err(|it| StartError::Blocking(it.to_string()))?.map_err(StartError::Directories)
}

/// Returns the id for a cluster that this node forms; none for a random one.
pub(super) fn new_cluster_id(
    config: &BrokerConfig,
    directories: &Directories,
    file: Option<&BootstrapFile>,
) -> Option<String> {
    // Records that have lost their metadata must not pass for those of a new cluster with the same id.
    if directories.data.iter().any(|directory| directory.cluster_id().is_some()) {
        return None;
    }
    file.and_then(|file| file.cluster_id.clone()).or_else(|| config.bootstrap.cluster_id.clone())
}

/// The parts of a node that has begun to listen.
pub(super) struct Bootstrapping {
    pub config: Arc<BrokerConfig>,
    pub file: Option<BootstrapFile>,
    /// The directory with that file.
    pub metadata_path: PathBuf,
    pub controller: Arc<Controller>,
    /// None if this node is no broker.
    pub broker: Option<(watch::Receiver<BrokerState>, Arc<Replicas>)>,
    pub seams: Seams,
    pub ready: watch::Sender<bool>,
}

impl Bootstrapping {
    /// Ends once the node is ready and no topic is left to create. None if the node stops before.
    pub async fn run(self) -> Option<()> {
        await_image(&*self.controller.metadata(), |image| image.cluster_id.is_some()).await?;
        if self.file.is_some() || !self.config.bootstrap.topics.is_empty() {
            self.catch_up().await;
        }
        if let Some(file) = &self.file
            && self.add_users(file.records()).await
            && self.set_level(SHARE_VERSION, file.share_version).await
            && self.set_level(STREAMS_VERSION, file.streams_version).await
        {
            self.remove_file().await;
        }
        self.serves().await?;
        self.compare_cluster_ids();
        self.create_topics().await
    }

    /// Waits for all metadata that is committed now: older metadata may lack users and topics.
    async fn catch_up(&self) {
        let committed = loop {
            match self.controller.describe_quorum(self.deadline()).await {
                Ok(quorum) => break quorum.high_watermark,
                Err(_) => tokio::time::sleep(PAUSE).await,
            }
        };
        // Entries without records move the offset, and wake nobody.
        while self.controller.metadata().image().offset().0 + 1 < committed.0 {
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Returns false if the users have to be kept for another start.
    async fn add_users(&self, records: Vec<AccessRecord>) -> bool {
        let image = self.controller.metadata().image();
        let known = &image.access.credentials;
        let missing = records.iter().filter_map(|record| {
            let AccessRecord::Scram { user, mechanism, .. } = record else { return None };
            (!known.contains_key(&(user.clone(), *mechanism))).then(|| user.clone())
        });
        let missing: BTreeSet<String> = missing.collect();
        if missing.is_empty() {
            return true;
        }
        if !known.is_empty() {
            tracing::warn!(
                "the cluster has its SCRAM users already, so {missing:?} of this new node are not \
                 added; `ottla configs --alter --user NAME` adds one"
            );
            return true;
        }
        let command = Command::AlterAccess(AlterAccess::Set { records, validate_only: false });
        match self.submit(command).await {
            Ok(Reply::Refused(refusal)) | Err(refusal) => {
                tracing::warn!(
                    "the SCRAM users {missing:?} are kept for the next start: {}",
                    refusal.message
                );
                false
            }
            Ok(_) => {
                tracing::info!("added the cluster's first SCRAM users: {missing:?}");
                self.catch_up().await;
                true
            }
        }
    }

    /// Returns false if the level has to be kept for another start. A node that comes later changes no
    /// level that somebody has chosen, or that share groups rely on.
    async fn set_level(&self, name: &str, level: Option<i16>) -> bool {
        let (Some(level), image) = (level, self.controller.metadata().image()) else { return true };
        let is_in_use = name == SHARE_VERSION && image.topic(SHARE_GROUP_STATE).is_some();
        if image.features.contains_key(name) || is_in_use {
            let actual = image.feature_level(name);
            if actual != level {
                tracing::warn!(
                    "this node was formatted with {name}={level}, but the cluster stays at \
                     {actual}; `ottla features` changes that"
                );
            }
            return true;
        }
        let kind = FeatureUpdateKind::SafeDowngrade;
        let updates = vec![FeatureUpdate { name: name.to_owned(), level, kind }];
        match self.submit(Command::UpdateFeatures { updates, validate_only: false }).await {
            Ok(Reply::Refused(refusal)) | Err(refusal) => {
                let why = refusal.message;
                tracing::warn!("{name}={level} is kept for the next start: {why}");
                false
            }
            Ok(_) => {
                self.catch_up().await;
                true
            }
        }
    }

    async fn remove_file(&self) {
        let (disk, path) = (Arc::clone(&self.seams.disk), self.metadata_path.clone());
        let job = move || BootstrapFile::remove(&*disk, &path);
        if let Ok(Err(error)) = offload(&*self.seams.offload, job).await {
            let path = self.metadata_path.join(BOOTSTRAP_FILE);
            tracing::warn!("cannot remove {}: {error}; remove it by hand", path.display());
        }
    }

    /// Waits until the broker answers clients, or a pure controller knows the quorum's leader.
    async fn serves(&self) -> Option<()> {
        let Some((state, _)) = &self.broker else {
            while self.controller.active_controller().is_none() {
                tokio::time::sleep(PAUSE).await;
            }
            return Some(());
        };
        let mut state = state.clone();
        let epoch = loop {
            if let BrokerState::Running(epoch) = *state.borrow_and_update() {
                break epoch;
            }
            state.changed().await.ok()?;
        };
        let node_id = self.config.node_id;
        let is_unfenced = |image: &Image| {
            image.broker(node_id).is_some_and(|it| it.broker_epoch >= epoch && !it.fenced)
        };
        await_image(&*self.controller.metadata(), is_unfenced).await
    }

    fn compare_cluster_ids(&self) {
        let Some(actual) = self.controller.metadata().image().cluster_id.clone() else { return };
        let formatted = self.file.as_ref().and_then(|file| file.cluster_id.as_deref());
        if let Some(wanted) = formatted.filter(|wanted| *wanted != &*actual) {
            tracing::warn!(
                "this node was formatted for cluster {wanted}, but belongs to cluster {actual}: a \
                 new cluster takes its id from the voter with the lowest node.id"
            );
        }
        let configured = self.config.bootstrap.cluster_id.as_deref();
        if let Some(wanted) = configured.filter(|wanted| *wanted != &*actual) {
            tracing::warn!(
                "cluster.id is {wanted}, but this node belongs to cluster {actual}, and stays \
                 there: the key only names a new cluster. Set it to {actual}, or remove it"
            );
        }
    }

    /// Creates each topic once there are brokers enough, and meanwhile says that the node is ready.
    async fn create_topics(&self) -> Option<()> {
        let (metadata, clock) = (self.controller.metadata(), &self.seams.clock);
        let (mut versions, began) = (metadata.subscribe(), clock.monotonic());
        let topics = &self.config.bootstrap.topics;
        let mut waiting: Vec<&BootstrapTopic> = topics.iter().collect();
        let mut is_ready = false;
        loop {
            versions.borrow_and_update();
            for topic in std::mem::take(&mut waiting) {
                if !self.create(topic).await {
                    waiting.push(topic);
                }
            }
            let image = metadata.image();
            let left = BROKERS_PATIENCE.saturating_sub(clock.monotonic().since(began));
            if !is_ready && (left.is_zero() || (waiting.is_empty() && are_led(&image, topics))) {
                waiting.iter().for_each(|topic| explain_wait(&image, topic));
                if let Some((_, replicas)) = self.broker.as_ref().filter(|_| !topics.is_empty()) {
                    let (mut applied, version) = (replicas.applied(), image.version());
                    applied.wait_for(|applied| *applied >= version).await.ok()?;
                }
                is_ready = true;
                self.ready.send_replace(true);
            }
            drop(image);
            if !is_ready {
                tokio::time::timeout(left, versions.changed()).await.unwrap_or(Ok(())).ok()?;
            } else if waiting.is_empty() {
                return Some(());
            } else {
                versions.changed().await.ok()?;
            }
        }
    }

    /// Creates a topic, unless it exists. Returns false if it has to wait for brokers.
    async fn create(&self, topic: &BootstrapTopic) -> bool {
        let (image, name) = (self.controller.metadata().image(), &topic.name);
        if image.topic(name).is_some() {
            return true;
        }
        if active_brokers(&image) < usize::from(topic.replicas.unsigned_abs()) {
            return false;
        }
        let policy = topic.cleanup_policy.iter();
        let topics = vec![NewTopic {
            name: name.clone(),
            num_partitions: topic.partitions,
            replication_factor: topic.replicas,
            assignments: Vec::new(),
            configs: policy.map(|it| ("cleanup.policy".to_owned(), Some(it.clone()))).collect(),
        }];
        let reply = self.submit(Command::CreateTopics { topics, validate_only: false }).await;
        let refusal = match reply {
            Ok(Reply::CreatedTopics(created)) => created.into_iter().find_map(|it| it.result.err()),
            Ok(Reply::Refused(refusal)) | Err(refusal) => Some(refusal),
            Ok(_) => Some(ErrorCode::UnknownServerError.into()),
        };
        match refusal {
            None => tracing::info!(topic = name, "created a topic of ottla.bootstrap.topics"),
            Some(refusal) if refusal.code == ErrorCode::TopicAlreadyExists => {}
            Some(refusal) if refusal.code == ErrorCode::InvalidReplicationFactor => {
                return false;
            }
            Some(refusal) => tracing::warn!(
                "topic {name} is not created: {}; change it in ottla.bootstrap.topics, or create \
                 it with `ottla topics --create`",
                refusal.message.trim_end_matches('.')
            ),
        }
        self.catch_up().await;
        true
    }

    /// Has the active controller decide a command, however long there is none.
    async fn submit(&self, command: Command) -> Result<Reply, ControllerRefusal> {
        loop {
            let submitter = Submitter::internal(self.deadline());
            match self.controller.submit(command.clone(), submitter).await {
                Err(ErrorCode::RequestTimedOut | ErrorCode::NotController) => {}
                reply => return reply.map_err(ControllerRefusal::from),
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    fn deadline(&self) -> Monotonic {
        self.seams.clock.monotonic().plus(PATIENCE)
    }
}

fn active_brokers(image: &Image) -> usize {
    image.brokers.values().filter(|broker| broker.is_active()).count()
}

/// True if those of the topics that exist have leaders for all partitions.
fn are_led(image: &Image, topics: &[BootstrapTopic]) -> bool {
    let existing = topics.iter().filter_map(|topic| image.topic(&topic.name));
    existing.flat_map(|topic| topic.partitions.values()).all(|it| it.leader.is_some())
}

fn explain_wait(image: &Image, topic: &BootstrapTopic) {
    tracing::warn!(
        "topic {} is created once {} brokers can take its replicas, and {} in service: start more, \
         or give it fewer replicas in ottla.bootstrap.topics",
        topic.name,
        topic.replicas,
        match active_brokers(image) {
            1 => "1 is".to_owned(),
            count => format!("{count} are"),
        }
    );
}
