//! All replicas of this node. They are created, changed and given up as the metadata says, in its
//! order.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use futures::StreamExt;
use parking_lot::{Mutex, RwLock};
use tokio::sync::mpsc;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::MissedTickBehavior;

use super::chosen::ChosenDirectories;
use super::fetcher::{Fetchers, Way};
use super::isr_changes::UnderWay;
use super::leader::IsrProposal;
use super::moves::Moves;
use super::options::{AlterIsr, NodeContext, ReplicaHost, ReplicaOptions, World};
use super::partition::{Partition, Registration};
use super::places::Misplaced;
use super::repair::Repairer;
use super::suspects::Suspects;
use super::throttle::{Throttle, ThrottledReplicas};
use crate::log::LogDirectory;
use crate::metadata::{BrokerRegistration, Image, LocalReplica, MetadataSource, broker_delta};
use crate::meters::Traffic;
use crate::net::Network;
use crate::storage::Offload;
use crate::types::{Clock, ErrorCode, Monotonic, NodeId, TopicName, TopicPartition, watch};

/// The number of replicas that change their roles at a time. They share the syncs of the directory
/// and of the catalog.
const ROLE_CHANGES_AT_A_TIME: usize = 1_024;

/// The pause between two attempts to create logs for which there was no room.
const MAKE_AGAIN: Duration = Duration::from_secs(1);

/// The pause between two reports of the replicas' directories to the controller.
const TELL_AGAIN: Duration = Duration::from_secs(1);

/// The parts that the replicas of a node need.
pub struct ReplicasParts {
    pub node: NodeId,
    /// The data directories that could be opened.
    pub directories: Vec<Arc<LogDirectory>>,
    /// The data directories that could not be opened. The replicas in them are offline.
    pub unopened: Vec<PathBuf>,
    pub metadata: Arc<dyn MetadataSource>,
    /// The connection to the controller.
    pub alter_isr: Arc<dyn AlterIsr>,
    /// The network to other brokers.
    pub network: Arc<dyn Network>,
    /// Runs blocking work.
    pub offload: Arc<dyn Offload>,
    pub clock: Arc<dyn Clock>,
    /// The node around the replicas.
    pub host: Arc<dyn ReplicaHost>,
    pub options: ReplicaOptions,
}

type Proposed = (Arc<Partition>, IsrProposal);

/// A replica, or the reason why it is not served.
#[derive(Debug, Clone)]
pub(super) enum Hosted {
    Online(Arc<Partition>),
    /// Its directory has failed.
    Offline,
    /// There was no room for its log, or the process had too many files open. It is tried again.
    Unmade,
}

/// All replicas of this node.
pub struct Replicas {
    pub(super) context: Arc<NodeContext>,
    pub(super) directories: Vec<Arc<LogDirectory>>,
    pub(super) unopened: Vec<PathBuf>,
    pub(super) misplaced: Misplaced,
    pub(super) chosen: ChosenDirectories,
    pub(super) moves: Moves,
    pub(super) metadata: Arc<dyn MetadataSource>,
    alter_isr: Arc<dyn AlterIsr>,
    pub(super) way: Arc<Way>,
    repairer: Repairer,
    pub(super) offload: Arc<dyn Offload>,
    pub(super) hosted: RwLock<BTreeMap<TopicPartition, Hosted>>,
    proposals: Mutex<Option<mpsc::UnboundedReceiver<Proposed>>>,
    pub(super) applied: watch::Sender<u64>,
    /// The time since when new metadata is being applied; none if nothing is.
    pub(super) applying: Mutex<Option<Monotonic>>,
    failure: watch::Sender<Option<String>>,
    stopping: watch::Sender<bool>,
    supervisor: Mutex<Option<JoinHandle<()>>>,
}

impl std::fmt::Debug for Replicas {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Replicas").field("node", &self.context.node).finish_non_exhaustive()
    }
}

impl Replicas {
    /// Makes the replicas. Nothing happens before [`Replicas::start`].
    pub fn new(parts: ReplicasParts) -> Arc<Self> {
        // The queue is bounded: each partition has at most one proposal under way (rule
        // `proposals`).
        let (proposals, receiver) = mpsc::unbounded_channel();
        let context = Arc::new(NodeContext {
            node: parts.node,
            options: parts.options,
            host: parts.host,
            clock: parts.clock,
            world: ArcSwap::default(),
            suspects: Suspects::default(),
            traffic: Traffic::default(),
            throttle: Throttle::default(),
            proposals,
        });
        let way = Way::new(
            Arc::clone(&context),
            parts.network,
            Arc::clone(&parts.metadata),
            parts.directories.clone(),
            Arc::clone(&parts.offload),
        );
        Arc::new(Self {
            context,
            repairer: Repairer::new(Arc::clone(&way)),
            way,
            directories: parts.directories,
            unopened: parts.unopened,
            misplaced: Misplaced::default(),
            chosen: ChosenDirectories::default(),
            moves: Moves::default(),
            metadata: parts.metadata,
            alter_isr: parts.alter_isr,
            offload: parts.offload,
            hosted: RwLock::default(),
            proposals: Mutex::new(Some(receiver)),
            applied: watch::Sender::new(0),
            applying: Mutex::default(),
            failure: watch::Sender::new(None),
            stopping: watch::Sender::new(false),
            supervisor: Mutex::default(),
        })
    }

    /// Begins to follow the metadata. A second call does nothing.
    pub fn start(self: &Arc<Self>) {
        let Some(proposals) = self.proposals.lock().take() else { return };
        let fetchers = Fetchers::new(Arc::clone(&self.way));
        let mut tasks = JoinSet::new();
        tasks.spawn(Arc::clone(self).follow_metadata(Arc::clone(&fetchers)));
        tasks.spawn(Arc::clone(self).serve_isrs(proposals));
        tasks.spawn(Arc::clone(self).watch_directories());
        tasks.spawn(Arc::clone(self).correct_places());
        tasks.spawn(Arc::clone(self).move_replicas());
        tasks.spawn(Arc::clone(self).mend_what_is_reported());
        tasks.spawn(Arc::clone(self).follow_log_starts_without_room());
        tasks.spawn(fetchers.run());
        *self.supervisor.lock() = Some(tokio::spawn(Arc::clone(self).supervise(tasks)));
    }

    async fn supervise(self: Arc<Self>, mut tasks: JoinSet<()>) {
        let mut stopping = self.stopping.subscribe();
        tokio::select! {
            biased;
            _ = stopping.wait_for(|stopping| *stopping) => {}
            ended = tasks.join_next() => {
                let reason = match ended {
                    Some(Err(error)) => format!("a task of the replicas has failed: {error}"),
                    Some(Ok(())) | None => "a task of the replicas has ended".to_owned(),
                };
                tracing::error!(reason);
                self.failure.send_replace(Some(reason));
            }
        }
        tasks.shutdown().await;
    }

    /// Stops following, fetching and proposing; the replicas answer as closed.
    pub async fn stop(&self) {
        self.stopping.send_replace(true);
        let supervisor = self.supervisor.lock().take();
        if let Some(supervisor) = supervisor
            && let Err(error) = supervisor.await
        {
            tracing::error!(%error, "the replicas did not stop cleanly");
        }
        for partition in self.online() {
            partition.close();
        }
    }

    /// Returns the reason once a task of the replicas has failed. The node must stop then.
    pub async fn failed(&self) -> String {
        let mut failure = self.failure.subscribe();
        loop {
            if let Some(reason) = failure.borrow_and_update().clone() {
                return reason;
            }
            if failure.changed().await.is_err() {
                return "the replicas are gone".to_owned();
            }
        }
    }

    pub fn node_id(&self) -> NodeId {
        self.context.node
    }

    /// Watches the version of the metadata that has been applied.
    pub fn applied(&self) -> watch::Receiver<u64> {
        self.applied.subscribe()
    }

    /// The replica of a partition on this node. Fails with NOT_LEADER_OR_FOLLOWER if the partition
    /// exists elsewhere, and with KAFKA_STORAGE_ERROR if its directory has failed.
    pub fn partition(&self, topic_partition: &TopicPartition) -> Result<Arc<Partition>, ErrorCode> {
        let hosted = self.hosted.read().get(topic_partition).cloned();
        match hosted {
            Some(Hosted::Online(partition)) if !self.is_of_a_topic_that_is_gone(&partition) => {
                return Ok(partition);
            }
            Some(Hosted::Offline | Hosted::Unmade) => return Err(ErrorCode::KafkaStorageError),
            Some(Hosted::Online(_)) | None => {}
        }
        match self.metadata.image().partition(topic_partition) {
            Some(_) => Err(ErrorCode::NotLeaderOrFollower),
            None => Err(ErrorCode::UnknownTopicOrPartition),
        }
    }

    /// True if a broker that is alive in the metadata is probably dead: a fetch from it has just
    /// failed and none has succeeded since, or its witnesses give it up.
    pub fn is_suspect(&self, broker: &BrokerRegistration) -> bool {
        let now = self.context.clock.monotonic();
        self.context.suspects.has(broker.node_id, broker.broker_epoch, now)
            || self.context.host.is_given_up(broker)
    }

    /// True if there may be any such broker. Cheap enough for every request.
    pub fn may_suspect_any(&self) -> bool {
        self.context.suspects.may_have_any(self.context.clock.monotonic())
            || self.context.host.may_give_up_any()
    }

    /// Every replica on this node whose directory works, by name.
    pub fn online(&self) -> Vec<Arc<Partition>> {
        let hosted = self.hosted.read();
        hosted
            .values()
            .filter_map(|hosted| match hosted {
                Hosted::Online(partition) => Some(Arc::clone(partition)),
                Hosted::Offline | Hosted::Unmade => None,
            })
            .collect()
    }

    /// The traffic of the replicas, by topic.
    pub fn traffic(&self) -> &Traffic {
        &self.context.traffic
    }

    /// The newest metadata that this node has, which may not be applied here yet.
    pub fn image(&self) -> Arc<Image> {
        self.metadata.image()
    }

    pub(super) fn repairer(&self) -> &Repairer {
        &self.repairer
    }

    /// The data directories that could be opened.
    pub fn directories(&self) -> &[Arc<LogDirectory>] {
        &self.directories
    }

    async fn follow_metadata(self: Arc<Self>, fetchers: Arc<Fetchers>) {
        let mut versions = self.metadata.subscribe();
        let mut known = Arc::new(Image::default());
        loop {
            versions.borrow_and_update();
            let image = self.metadata.image();
            *self.applying.lock() = Some(self.context.clock.monotonic());
            self.apply(&known, &image, &fetchers).await;
            *self.applying.lock() = None;
            self.applied.send_replace(image.version());
            known = image;
            if self.until_newer(&mut versions, &known, &fetchers).await.is_err() {
                return futures::future::pending().await;
            }
        }
    }

    /// Waits for newer metadata. Meanwhile it tries again to create the logs that could not be
    /// created.
    async fn until_newer(
        &self,
        versions: &mut watch::Receiver<u64>,
        image: &Arc<Image>,
        fetchers: &Fetchers,
    ) -> Result<(), watch::Closed> {
        loop {
            let unmade = self.unmade();
            let again = async {
                match unmade.is_empty() {
                    true => futures::future::pending().await,
                    false => tokio::time::sleep(MAKE_AGAIN).await,
                }
            };
            tokio::select! {
                biased;
                changed = versions.changed() => return changed,
                () = again => {}
            }
            let all = broker_delta(&Image::default(), image, self.context.node);
            for replica in all.leaders.into_iter().chain(all.followers) {
                if unmade.contains(&replica.topic_partition) {
                    self.change(image, replica, fetchers).await;
                }
            }
        }
    }

    fn unmade(&self) -> BTreeSet<TopicPartition> {
        let hosted = self.hosted.read();
        let unmade = hosted.iter().filter(|(_, hosted)| matches!(hosted, Hosted::Unmade));
        unmade.map(|(name, _)| name.clone()).collect()
    }

    async fn apply(&self, known: &Image, image: &Arc<Image>, fetchers: &Fetchers) {
        let delta = broker_delta(known, image, self.context.node);
        if delta.brokers_changed {
            self.context.world.store(Arc::new(World::of(image)));
        }
        self.give_up(&delta.removed).await;
        // Settings come before the roles. A leader that learns of a smaller ISR and of a higher
        // minimum at once must not acknowledge by the new ISR before it knows the new minimum.
        if delta.broker_configs_changed {
            image.topics.keys().for_each(|topic| self.configure(image, topic));
        } else {
            let moved = image.balancing.topics_moved_since(&known.balancing, image);
            let changed = delta.topic_configs_changed.iter().chain(&moved);
            changed.for_each(|topic| self.configure(image, topic));
        }
        let replicas = delta.leaders.into_iter().chain(delta.followers);
        let changes = replicas.map(|replica| self.change(image, replica, fetchers));
        futures::stream::iter(changes)
            .buffer_unordered(ROLE_CHANGES_AT_A_TIME)
            .for_each(|()| std::future::ready(()))
            .await;
        if delta.brokers_changed {
            self.note_offline_replicas(known, image);
            fetchers.brokers_changed();
            self.online().iter().for_each(|partition| partition.reconsider());
        }
    }

    async fn change(&self, image: &Image, replica: LocalReplica, fetchers: &Fetchers) {
        let hosted = self.host(image, &replica).await;
        let lies_in = hosted.as_ref().map(|partition| partition.log().directory_id());
        self.misplaced.note(self.context.node, &replica, lies_in);
        let Some(partition) = hosted else { return };
        partition.apply(Registration::of(image, &replica.partition)).await;
        if let Some(leader) = partition.followed_leader() {
            fetchers.add(leader, partition);
        }
    }

    /// Updates which replicas are offline, if directories of brokers have come or gone.
    fn note_offline_replicas(&self, known: &Image, image: &Image) {
        let has_changed = image.brokers.values().any(|broker| {
            let before = known.broker(broker.node_id);
            before.is_some_and(|before| before.directories != broker.directories)
        });
        for partition in self.online().into_iter().filter(|_| has_changed) {
            if let Some(registered) = image.partition(partition.topic_partition()) {
                partition.set_offline_replicas(image.offline_replicas(registered).collect());
            }
        }
    }

    /// Reports replicas that lie elsewhere than the metadata says, until the metadata is right.
    async fn correct_places(self: Arc<Self>) {
        loop {
            let misplaced = self.misplaced.all();
            if misplaced.is_empty() {
                self.misplaced.changed().await;
                continue;
            }
            if let Err(error) = self.alter_isr.assign_directories(misplaced).await {
                tracing::debug!(%error, "the controller was not told where replicas lie");
            }
            // A replica is taken off the list when the metadata has its directory.
            let again = tokio::time::timeout(TELL_AGAIN, self.misplaced.changed());
            again.await.unwrap_or_default();
        }
    }

    fn configure(&self, image: &Image, topic: &TopicName) {
        let Some(topic) = image.topic(topic) else { return };
        let config = self.context.host.settings(image, topic);
        let throttled = ThrottledReplicas::of(image, topic, self.context.node);
        for index in topic.partitions.keys() {
            let name = TopicPartition { topic: topic.name.clone(), partition: *index };
            let hosted = self.hosted.read().get(&name).cloned();
            if let Some(Hosted::Online(partition)) = hosted {
                partition.configure(&config, &throttled);
            }
        }
    }

    /// Sends proposals to the controller, and looks for lagging members of ISRs.
    async fn serve_isrs(self: Arc<Self>, mut proposals: mpsc::UnboundedReceiver<Proposed>) {
        let mut under_way = UnderWay::default();
        let period = self.context.options.lag_max / 2;
        let mut shrinks = tokio::time::interval(period.max(Duration::from_millis(1)));
        shrinks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                biased;
                proposed = proposals.recv() => match proposed {
                    Some((partition, proposal)) => {
                        under_way.put(partition, proposal, Arc::clone(&self.alter_isr));
                    }
                    None => return,
                },
                () = under_way.drive() => {}
                _ = shrinks.tick() => {
                    self.online().iter().for_each(Partition::shrink_isr);
                }
            }
        }
    }
}
