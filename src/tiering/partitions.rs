//! All tiered partitions that this broker leads. Each has a task, which begins and ends with its leader epoch.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use tokio::sync::Notify;
use tokio::task::JoinSet;

use super::cache::ChunkCache;
use super::context::{TieringContext, TieringParts};
use super::leader::{Progress, RemoteLeader};
use super::manifest::{self, ManifestWriter};
use super::view::RemoteView;
use super::{deleted_topics, owner, restore};
use ottla_coordinator::remote_coordinator::RemoteCoordinator;
use ottla_metadata::topic_name::REMOTE_LOG_METADATA;
use ottla_remote_store::Bucket;
use ottla_replication::Partition;
use ottla_topic_config::TopicConfig;
use ottla_types::{LeaderEpoch, TopicPartition};

/// The tiered storage of a broker that has a store.
pub struct Tiering {
    pub(super) context: Arc<TieringContext>,
    manifests: ManifestWriter,
    /// Held during a restore, which has all objects' descriptions in memory.
    pub(super) restoring: tokio::sync::Mutex<()>,
    leaders: RwLock<BTreeMap<TopicPartition, Arc<RemoteLeader>>>,
}

struct Running {
    /// Holds the one task, and aborts it when it is dropped.
    task: JoinSet<()>,
    leader: Arc<RemoteLeader>,
    /// The configuration at the last look.
    config: Arc<TopicConfig>,
}

impl Tiering {
    pub fn new(parts: TieringParts) -> Arc<Self> {
        parts.bucket.set_owners(Arc::new(restore::RestoredOwners(parts.controller.metadata())));
        let (manifests, restoring, leaders) = Default::default();
        Arc::new(Self {
            context: Arc::new(TieringContext::new(parts)),
            manifests,
            restoring,
            leaders,
        })
    }

    /// The time since the last manifest was written; none unless this broker is the one to write it.
    pub fn manifest_age(&self) -> Option<Duration> {
        self.manifests.age(self.context.parts.clock.monotonic())
    }

    /// Waits until the newest manifest has all truncations of reversed topics. The error is a whole explanation.
    pub async fn await_truncations_in_manifest(&self) -> Result<(), String> {
        manifest::await_truncations(&self.context).await
    }

    pub fn bucket(&self) -> &Arc<Bucket> {
        &self.context.parts.bucket
    }

    pub fn cache(&self) -> &Arc<ChunkCache> {
        &self.context.parts.cache
    }

    /// The objects of a partition; none unless this broker leads it and has claimed it.
    pub fn view(&self, partition: &TopicPartition) -> Option<Arc<RemoteView>> {
        self.leaders.read().get(partition).and_then(|leader| view_of(leader))
    }

    pub fn views(&self) -> Vec<Arc<RemoteView>> {
        self.leaders.read().values().filter_map(|leader| view_of(leader)).collect()
    }

    /// The reason why a led partition is not claimed, if that lasts.
    pub fn notice(&self, partition: &TopicPartition) -> Option<String> {
        match &*self.leaders.read().get(partition)?.progress.lock() {
            Progress::Unclaimed(sentence) => Some(sentence.clone()),
            Progress::Starting | Progress::Claimed(_) => None,
        }
    }

    /// The number of led partitions that have a notice.
    pub fn troubled_partitions(&self) -> usize {
        let has_notice = |leader: &&Arc<RemoteLeader>| match &*leader.progress.lock() {
            Progress::Starting => false,
            Progress::Unclaimed(_) => true,
            Progress::Claimed(view) => !view.summary().notices.is_empty(),
        };
        self.leaders.read().values().filter(has_notice).count()
    }

    /// Runs until the node stops.
    pub async fn run(self: Arc<Self>, coordinator: Arc<RemoteCoordinator>) {
        tokio::select! {
            biased;
            () = self.follow_roles() => {}
            () = owner::keep_marker(&self.context) => {}
            () = self.manifests.run(&self.context) => {}
            () = deleted_topics::run(&self.context, &coordinator) => {}
        }
    }

    async fn follow_roles(&self) {
        let mut applied = self.context.parts.replicas.applied();
        let mut running = BTreeMap::new();
        loop {
            drop(applied.borrow_and_update());
            self.assume_roles(&mut running).await;
            if applied.changed().await.is_err() {
                return;
            }
        }
    }

    async fn assume_roles(&self, running: &mut BTreeMap<TopicPartition, Running>) {
        let mut led = BTreeMap::new();
        for name in self.may_have_objects().into_iter().chain(running.keys().cloned()) {
            let partition = self.context.parts.replicas.partition(&name).ok();
            if let Some(found) = partition.and_then(|it| Some((it.leadership_epoch()?, it))) {
                led.insert(name, found);
            }
        }
        let is_over = |name: &TopicPartition, it: &mut Running| {
            !led.get(name).is_some_and(|(leader_epoch, partition)| {
                *leader_epoch == it.leader.leader_epoch
                    && Arc::ptr_eq(partition, &it.leader.partition)
            })
        };
        let over: Vec<_> = running.extract_if(.., is_over).collect();
        for (name, mut ended) in over {
            self.leaders.write().remove(&name);
            // It must have stopped before the next task gives the log its reader.
            ended.task.shutdown().await;
            ended.leader.partition.log().set_remote_reads(None);
        }
        for (name, (leader_epoch, partition)) in led {
            let config = partition.log().config();
            let it = running.entry(name).or_insert_with(|| self.begin(partition, leader_epoch));
            if *std::mem::replace(&mut it.config, Arc::clone(&config)) != *config {
                it.leader.wake.notify_one();
            }
        }
    }

    /// The partitions that this broker is to lead, of topics that are tiered or were.
    fn may_have_objects(&self) -> Vec<TopicPartition> {
        let replicas = &self.context.parts.replicas;
        let image = replicas.image();
        let was_ever_used =
            image.topic(REMOTE_LOG_METADATA).is_some_and(|it| it.is_remote_metadata());
        let mut names = Vec::new();
        for topic in image.topics.values() {
            let is_set = |key| {
                topic.configs.get(key).is_some_and(|it| it.trim().eq_ignore_ascii_case("true"))
            };
            if is_set("remote.storage.enable")
                || (was_ever_used && is_set("remote.log.delete.on.disable"))
            {
                let led =
                    topic.partitions.iter().filter(|(_, it)| it.leader == Some(replicas.node_id()));
                names
                    .extend(led.map(|(index, _)| TopicPartition::new(topic.name.clone(), index.0)));
            }
        }
        names
    }

    fn begin(&self, partition: Arc<Partition>, leader_epoch: LeaderEpoch) -> Running {
        let (name, config) = (partition.topic_partition().clone(), partition.log().config());
        let (progress, wake) = (Mutex::default(), Notify::new());
        let leader = Arc::new(RemoteLeader { partition, leader_epoch, progress, wake });
        self.leaders.write().insert(name, Arc::clone(&leader));
        let mut task = JoinSet::new();
        task.spawn(Arc::clone(&leader).run(Arc::clone(&self.context)));
        Running { task, leader, config }
    }
}

fn view_of(leader: &RemoteLeader) -> Option<Arc<RemoteView>> {
    let leads = leader.partition.leadership_epoch() == Some(leader.leader_epoch);
    match &*leader.progress.lock() {
        Progress::Claimed(view) if leads => Some(Arc::clone(view)),
        Progress::Starting | Progress::Unclaimed(_) | Progress::Claimed(_) => None,
    }
}
