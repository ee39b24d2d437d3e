//! The share partitions that this broker has loaded. The first session that fetches from one loads it. It
//! is dropped when nobody uses it and all is stored, or with its leader epoch.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use tokio::task::JoinSet;

use super::dead_letters::DeadLetters;
use super::partition::{Attachment, Closed, SharePartition, Stored, nothing_held, rules};
use super::sessions::ShareSessions;
use super::state_client::ShareStateClient;
use super::task;
use crate::metadata::share_settings::{ShareDefaults, ShareSettings};
use crate::replication::share::{Acknowledgement, ShareError, ShareTotals, WindowCounts};
use crate::replication::{Partition, Replicas};
use crate::types::share::SharePartitionKey;
use crate::types::{
    Clock, ErrorCode, LeaderEpoch, PartitionId, TopicId, TopicIdPartition, TopicPartition,
};

/// The share partitions of a broker at one moment, and its totals, for metrics.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct SharesOverview {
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
}

#[derive(Default)]
struct Loaded {
    partitions: BTreeMap<SharePartitionKey, Arc<SharePartition>>,
    /// Of the share partitions that are gone.
    totals: ShareTotals,
    tasks: JoinSet<()>,
    is_stopped: bool,
}

impl Loaded {
    fn remove(&mut self, key: &SharePartitionKey) {
        if let Some(partition) = self.partitions.remove(key) {
            partition.close(Closed::Outdated);
            let totals = partition.state().window.as_ref().map(|window| window.totals());
            self.totals += totals.unwrap_or_default();
        }
    }
}

/// The share partitions of this broker, and the sessions that fetch from them.
pub(crate) struct SharePartitions {
    pub(super) replicas: Arc<Replicas>,
    pub(super) state: Arc<ShareStateClient>,
    pub(super) dead_letters: DeadLetters,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) defaults: ShareDefaults,
    pub(super) sessions: ShareSessions,
    loaded: Mutex<Loaded>,
    fetches: AtomicU64,
}

impl std::fmt::Debug for SharePartitions {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SharePartitions").finish_non_exhaustive()
    }
}

impl SharePartitions {
    pub fn new(
        replicas: Arc<Replicas>,
        state: Arc<ShareStateClient>,
        dead_letters: DeadLetters,
        clock: Arc<dyn Clock>,
        defaults: ShareDefaults,
    ) -> Arc<Self> {
        Arc::new(Self {
            replicas,
            state,
            dead_letters,
            clock,
            defaults,
            sessions: ShareSessions::default(),
            loaded: Mutex::default(),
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
        self.defaults.for_group(&self.replicas.image(), group)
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
        let (_, leader_epoch) = self.led_replica(key)?;
        let partition = self.find(key).filter(|it| it.leader_epoch == leader_epoch);
        let now = self.clock.monotonic();
        partition.ok_or_else(nothing_held)?.acknowledge(member, acknowledgements, settings, now)
    }

    pub fn overview(&self) -> SharesOverview {
        let sessions = self.sessions.count();
        let loaded = self.loaded.lock();
        let (mut totals, mut partitions) = (loaded.totals, Vec::new());
        for (key, partition) in &loaded.partitions {
            if let Some(window) = &partition.state().window {
                totals += window.totals();
                let name = partition.replica.topic_partition().clone();
                partitions.push((Arc::clone(&key.group), name, window.counts()));
            }
        }
        let ShareTotals { acquired, accepted, released, rejected, renewed, expired, dead: _ } =
            totals;
        let dead_letters = self.dead_letters.written();
        SharesOverview {
            sessions,
            partitions,
            acquired,
            accepted,
            released,
            rejected,
            renewed,
            expired,
            dead_letters,
        }
    }

    pub(super) fn find(&self, key: &SharePartitionKey) -> Option<Arc<SharePartition>> {
        self.loaded.lock().partitions.get(key).cloned()
    }

    /// Begins a session's use of a share partition, and loads it if need be.
    pub(super) fn attach(self: &Arc<Self>, key: SharePartitionKey) -> Result<Attachment, ShareError> {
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
        loaded.remove(&key);
        let partition = Arc::new(SharePartition::new(key.clone(), replica, leader_epoch));
        let attachment = Attachment::new(&partition).ok_or(ErrorCode::UnknownServerError)?;
        loaded.partitions.insert(key, Arc::clone(&partition));
        while let Some(ended) = loaded.tasks.try_join_next() {
            if let Err(error) = ended {
                tracing::error!(%error, "the task of a share partition has failed");
            }
        }
        loaded.tasks.spawn(task::run(Arc::clone(self), partition));
        Ok(attachment)
    }

    /// Forgets a share partition whose task has ended, unless another has taken its place.
    pub(super) fn unload(&self, partition: &Arc<SharePartition>) {
        let mut loaded = self.loaded.lock();
        if loaded.partitions.get(&partition.key).is_some_and(|it| Arc::ptr_eq(it, partition)) {
            loaded.remove(&partition.key);
        }
    }

    /// Releases all records that a member holds, also in partitions that its session had forgotten.
    pub(super) fn release_member(&self, group: &Arc<str>, member: &str) {
        let (topic_id, partition) = (TopicId::ZERO, PartitionId(0));
        let first = key_of(group, TopicIdPartition { topic_id, partition });
        let of_group: Vec<Arc<SharePartition>> = {
            let loaded = self.loaded.lock();
            let found = loaded.partitions.range(first..).take_while(|(it, _)| it.group == *group);
            found.map(|(_, partition)| Arc::clone(partition)).collect()
        };
        let settings = self.settings(group);
        for partition in of_group {
            partition.change(&mut partition.state(), &settings, |window| {
                window.release_member(member, rules(&settings));
            });
        }
    }

    /// A number for a fetch that begins to wait. Later ones are higher.
    pub(super) fn next_fetch_number(&self) -> u64 {
        self.fetches.fetch_add(1, Ordering::Relaxed)
    }

    fn led_replica(
        &self,
        key: &SharePartitionKey,
    ) -> Result<(Arc<Partition>, LeaderEpoch), ErrorCode> {
        let image = self.replicas.image();
        let topic = image.topic_by_id(key.topic_id).ok_or(ErrorCode::UnknownTopicId)?;
        topic.partition(key.partition).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        let name = TopicPartition { topic: topic.name.clone(), partition: key.partition };
        let replica = self.replicas.partition(&name)?;
        if replica.topic_id() != key.topic_id {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        let leader_epoch = replica.leading_epoch()?;
        Ok((replica, leader_epoch))
    }
}

pub(crate) fn key_of(group: &Arc<str>, id: TopicIdPartition) -> SharePartitionKey {
    SharePartitionKey { group: Arc::clone(group), topic_id: id.topic_id, partition: id.partition }
}
