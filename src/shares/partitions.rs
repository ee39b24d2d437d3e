//! The share partitions that this broker has loaded. The first session that fetches from one loads it. It
//! is dropped when nobody uses it and all is stored, or with its leader epoch.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

use super::context::ShareContext;
use super::dead_letters::DeadLetters;
use super::partition::{Attachment, Closed, SharePartition, Stored, nothing_held, rules};
use super::session::ShareSession;
use super::task::Task;
use crate::in_flight::{Acknowledgement, ShareError, ShareQueue, ShareTotals, WindowCounts};
use ottla_metadata::share_settings::ShareSettings;
use ottla_replication::Partition;
use ottla_types::share::SharePartitionKey;
use ottla_types::{
    ErrorCode, LeaderEpoch, PartitionId, TopicId, TopicIdPartition, TopicPartition, watch,
};

/// The most share partitions that wait for their state at a time. Any client can name groups that do not
/// exist. One with a long id counts as several.
const MAX_LOADING: usize = 20_000;

/// The share partitions of a broker at one moment, and its totals, for metrics.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SharesOverview {
    pub sessions: usize,
    /// By group and partition.
    pub partitions: Vec<(Arc<str>, TopicPartition, WindowCounts)>,
    pub acquired: u64,
    pub accepted: u64,
    pub released: u64,
    pub rejected: u64,
    pub renewed: u64,
    pub expired: u64,
    pub dead_letters: u64,
    pub delayed: u64,
    pub backed_off: u64,
    pub lost: u64,
    pub cancelled: u64,
    pub bad_delays: u64,
}

#[derive(Default)]
struct Loaded {
    partitions: BTreeMap<SharePartitionKey, Arc<SharePartition>>,
    /// Of the share partitions that are gone.
    totals: ShareTotals,
    bad_delays: u64,
    /// The number of share partitions that were ever loaded.
    loads: i64,
    tasks: JoinSet<()>,
    is_stopped: bool,
}

impl Loaded {
    fn remove(&mut self, key: &SharePartitionKey) {
        if let Some(partition) = self.partitions.remove(key) {
            partition.close(Closed::Outdated);
            let state = partition.state();
            self.totals += state.queue.as_ref().map(ShareQueue::totals).unwrap_or_default();
            self.bad_delays += state.notices.unusable_count;
        }
    }
}

/// By group and member.
pub(super) type SessionKey = (Arc<str>, Arc<str>);

/// The share partitions of this broker, and the sessions that fetch from them.
pub struct SharePartitions {
    pub(super) context: Arc<ShareContext>,
    dead_letters: Arc<DeadLetters>,
    pub(super) sessions: Mutex<BTreeMap<SessionKey, Arc<ShareSession>>>,
    pub(super) session_closed: watch::Sender<()>,
    loaded: Mutex<Loaded>,
    loading: Arc<Semaphore>,
    fetches: AtomicU64,
}

impl std::fmt::Debug for SharePartitions {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SharePartitions").finish_non_exhaustive()
    }
}

impl SharePartitions {
    pub fn new(context: ShareContext, dead_letters: DeadLetters) -> Arc<Self> {
        Arc::new(Self {
            context: Arc::new(context),
            dead_letters: Arc::new(dead_letters),
            sessions: Mutex::default(),
            session_closed: watch::Sender::new(()),
            loaded: Mutex::default(),
            loading: Arc::new(Semaphore::new(MAX_LOADING)),
            fetches: AtomicU64::new(0),
        })
    }

    /// Ends all work. Waiting requests get NOT_LEADER_OR_FOLLOWER.
    pub async fn stop(&self) {
        let mut tasks = {
            let mut loaded = self.loaded.lock();
            loaded.is_stopped = true;
            std::mem::take(&mut loaded.tasks)
        };
        tasks.shutdown().await;
    }

    /// The settings of a group now.
    pub fn settings(&self, group: &str) -> ShareSettings {
        self.context.settings(group)
    }

    /// Applies a member's acknowledgements for one partition: all of them, or none.
    ///
    /// # Errors
    /// This broker does not lead the partition, or the member does not hold all the records.
    pub fn acknowledge(
        &self,
        key: &SharePartitionKey,
        member: &str,
        acknowledgements: &[Acknowledgement],
        settings: &ShareSettings,
    ) -> Result<Stored, ShareError> {
        let partition = self.serving(key)?.ok_or_else(nothing_held)?;
        let now = self.context.now();
        partition.acknowledge(&mut partition.state(), member, acknowledgements, settings, now)
    }

    /// The share partition of the present leader epoch, if it is loaded.
    pub(super) fn serving(
        &self,
        key: &SharePartitionKey,
    ) -> Result<Option<Arc<SharePartition>>, ErrorCode> {
        let (_, leader_epoch) = self.led_replica(key)?;
        Ok(self.find(key).filter(|it| it.leader_epoch == leader_epoch))
    }

    pub fn overview(&self) -> SharesOverview {
        let sessions = self.sessions.lock().len();
        let loaded = self.loaded.lock();
        let (mut totals, mut bad_delays, mut partitions) =
            (loaded.totals, loaded.bad_delays, Vec::new());
        let now = self.context.clock.wall();
        for (key, partition) in &loaded.partitions {
            let state = partition.state();
            if let Some(queue) = &state.queue {
                totals += queue.totals();
                bad_delays += state.notices.unusable_count;
                let name = partition.replica.topic_partition().clone();
                partitions.push((Arc::clone(&key.group), name, queue.counts(now)));
            }
        }
        SharesOverview {
            sessions,
            partitions,
            acquired: totals.acquired,
            accepted: totals.accepted,
            released: totals.released,
            rejected: totals.rejected,
            renewed: totals.renewed,
            expired: totals.expired,
            dead_letters: self.dead_letters.written(),
            delayed: totals.delayed,
            backed_off: totals.backed_off,
            lost: totals.lost,
            cancelled: totals.cancelled,
            bad_delays,
        }
    }

    pub(super) fn find(&self, key: &SharePartitionKey) -> Option<Arc<SharePartition>> {
        self.loaded.lock().partitions.get(key).cloned()
    }

    /// Begins a session's use of a share partition, and loads it if need be.
    pub(super) fn attach(
        self: &Arc<Self>,
        key: SharePartitionKey,
    ) -> Result<Attachment, ShareError> {
        let (replica, leader_epoch) = self.led_replica(&key)?;
        let mut loaded = self.loaded.lock();
        let found = loaded.partitions.get(&key);
        if loaded.is_stopped || found.is_some_and(|it| it.leader_epoch > leader_epoch) {
            return Err(ErrorCode::NotLeaderOrFollower.into());
        }
        let present = found.filter(|it| it.leader_epoch == leader_epoch);
        if let Some(attachment) = present.and_then(Attachment::new) {
            return Ok(attachment);
        }
        let weight = u32::try_from(1 + key.group.len() / 1024).unwrap_or(u32::MAX);
        let Ok(loading) = Arc::clone(&self.loading).try_acquire_many_owned(weight) else {
            let message = "Too many share partitions are loading. Try again.";
            return Err(ShareError::new(ErrorCode::ReplicaNotAvailable, message));
        };
        loaded.remove(&key);
        loaded.loads += 1;
        let clock = Arc::clone(&self.context.clock);
        let partition = Arc::new(SharePartition::new(key.clone(), replica, leader_epoch, clock));
        let attachment = Attachment::new(&partition).ok_or(ErrorCode::UnknownServerError)?;
        loaded.partitions.insert(key, Arc::clone(&partition));
        while let Some(ended) = loaded.tasks.try_join_next() {
            if let Err(error) = ended {
                tracing::error!(%error, "the task of a share partition has failed");
            }
        }
        let task = Task {
            context: Arc::clone(&self.context),
            dead_letters: Arc::clone(&self.dead_letters),
            partition: Arc::clone(&partition),
            writer: loaded.loads,
        };
        let all = Arc::clone(self);
        loaded.tasks.spawn(async move {
            let _unloading = Unloading { all, partition };
            task.run(loading).await;
        });
        Ok(attachment)
    }

    /// Releases all records that a member holds, also in partitions that its session had forgotten.
    pub(super) fn release_member(&self, group: &Arc<str>, member: &str) {
        let settings = self.settings(group);
        for partition in self.of_group(group) {
            partition.change(&mut partition.state(), &settings, |queue| {
                queue.release_member(member, rules(&settings), self.context.clock.wall());
            });
        }
    }

    pub(super) fn of_group(&self, group: &Arc<str>) -> Vec<Arc<SharePartition>> {
        let (topic_id, partition) = (TopicId::ZERO, PartitionId(0));
        let first = key_of(group, TopicIdPartition { topic_id, partition });
        let loaded = self.loaded.lock();
        let found = loaded.partitions.range(first..).take_while(|(it, _)| it.group == *group);
        found.map(|(_, partition)| Arc::clone(partition)).collect()
    }

    /// A number for a fetch that begins to wait. Later ones are higher.
    pub(super) fn next_fetch_number(&self) -> u64 {
        self.fetches.fetch_add(1, Ordering::Relaxed)
    }

    fn led_replica(
        &self,
        key: &SharePartitionKey,
    ) -> Result<(Arc<Partition>, LeaderEpoch), ErrorCode> {
        let image = self.context.replicas.image();
        let topic = image.topic_by_id(key.topic_id).ok_or(ErrorCode::UnknownTopicId)?;
        topic.partition(key.partition).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        let name = TopicPartition { topic: topic.name.clone(), partition: key.partition };
        let replica = self.context.replicas.partition(&name)?;
        if replica.topic_id() != key.topic_id {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        let leader_epoch = replica.leading_epoch()?;
        Ok((replica, leader_epoch))
    }
}

/// Forgets a share partition however its task ends, unless another has taken its place.
struct Unloading {
    all: Arc<SharePartitions>,
    partition: Arc<SharePartition>,
}

impl Drop for Unloading {
    fn drop(&mut self) {
        let Unloading { all, partition } = self;
        let mut loaded = all.loaded.lock();
        if loaded.partitions.get(&partition.key).is_some_and(|it| Arc::ptr_eq(it, partition)) {
            loaded.remove(&partition.key);
        }
    }
}

pub fn key_of(group: &Arc<str>, id: TopicIdPartition) -> SharePartitionKey {
    SharePartitionKey { group: Arc::clone(group), topic_id: id.topic_id, partition: id.partition }
}
