//! All partitions of one internal topic that this broker leads, each with its shard.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use futures::FutureExt;
use parking_lot::{Mutex, RwLock};
use tokio::task::{AbortHandle, JoinHandle, JoinSet};
use tokio::time::timeout;

use super::shard::{Perform, RequestId, Shard, ShardMachine, ShardOptions, ShardSeams, Submission};
use super::takeovers::{Load, TAKEOVER_WAIT, Takeovers};
use ottla_metadata::Image;
use ottla_replication::{Partition, Replicas};
use ottla_types::{
    ErrorCode, LeaderEpoch, Monotonic, PartitionId, TopicName, TopicPartition, watch,
};

/// A running shard.
struct Running<M: ShardMachine> {
    shard: Arc<Shard<M>>,
    task: AbortHandle,
}

impl<M: ShardMachine> Running<M> {
    fn end(&self) {
        self.shard.close();
        self.task.abort();
    }
}

/// Coordinates all partitions of one internal topic that this broker leads.
pub struct Coordinator<M: ShardMachine> {
    topic: TopicName,
    replicas: Arc<Replicas>,
    seams: ShardSeams,
    options: ShardOptions,
    perform: Perform<M>,
    new_machine: Arc<dyn Fn(PartitionId, LeaderEpoch) -> M + Send + Sync>,
    shards: RwLock<BTreeMap<PartitionId, Running<M>>>,
    takeovers: Arc<Takeovers>,
    images: watch::Sender<Arc<Image>>,
    stopping: watch::Sender<bool>,
    task: Mutex<Option<JoinHandle<()>>>,
}

impl<M: ShardMachine> std::fmt::Debug for Coordinator<M> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Coordinator").field("topic", &self.topic).finish_non_exhaustive()
    }
}

impl<M: ShardMachine> Coordinator<M> {
    /// Makes the coordinator of `topic`, which need not exist yet. Each leader epoch of a partition starts
    /// with a machine from `new_machine` and passes its effects to `perform`. Does nothing before
    /// [`Coordinator::start`].
    pub fn new(
        topic: TopicName,
        replicas: Arc<Replicas>,
        seams: ShardSeams,
        options: ShardOptions,
        new_machine: impl Fn(PartitionId, LeaderEpoch) -> M + Send + Sync + 'static,
        perform: Perform<M>,
    ) -> Arc<Self> {
        Arc::new(Self {
            topic,
            images: watch::Sender::new(replicas.image()),
            takeovers: Takeovers::new(Arc::clone(&seams.clock)),
            replicas,
            seams,
            options,
            perform,
            new_machine: Arc::new(new_machine),
            shards: RwLock::default(),
            stopping: watch::Sender::new(false),
            task: Mutex::default(),
        })
    }

    /// Starts to follow the replicas' roles.
    pub fn start(self: &Arc<Self>) {
        let mut task = self.task.lock();
        if task.is_none() {
            *task = Some(tokio::spawn(Arc::clone(self).follow_roles()));
        }
    }

    /// Ends all shards. Further requests get NOT_COORDINATOR.
    pub async fn stop(&self) {
        self.stopping.send_replace(true);
        let task = self.task.lock().take();
        if let Some(task) = task
            && let Err(error) = task.await
        {
            tracing::error!(topic = %self.topic, %error, "a coordinator did not stop cleanly");
        }
    }

    /// The partition of `key`, computed as in every Kafka broker and tool: the key's
    /// `String.hashCode()` modulo the number of partitions. None while the topic does not exist.
    pub fn partition_for(&self, key: &str) -> Option<PartitionId> {
        let image = self.replicas.image();
        let count = image.topic(&self.topic)?.partitions.len();
        partition_of(key, i32::try_from(count).ok()?)
    }

    /// Submits the command that `make` returns to the shard of `key`.
    ///
    /// # Errors
    /// As [`Shard::submit`]; NOT_COORDINATOR if another broker leads the partition;
    /// COORDINATOR_LOAD_IN_PROGRESS if this broker does not know the topic yet: the broker that
    /// sent the client here does.
    pub fn submit(&self, key: &str, make: impl FnOnce(RequestId) -> M::Command) -> Submission<M> {
        match self.partition_for(key) {
            Some(partition) => self.submit_to(partition, make),
            None => Submission::refused(ErrorCode::CoordinatorLoadInProgress),
        }
    }

    /// Like [`Coordinator::submit`], for a known partition.
    pub fn submit_to(
        &self,
        partition: PartitionId,
        make: impl FnOnce(RequestId) -> M::Command,
    ) -> Submission<M> {
        match self.shard(partition) {
            Ok(shard) => shard.submit(&self.replicas.image(), make),
            Err(error) => Submission::refused(error),
        }
    }

    /// Submits the command that `make` returns to every shard on this broker; see [`all_responses`].
    pub fn submit_to_all(&self, make: impl Fn(RequestId) -> M::Command) -> Vec<Submission<M>> {
        let image = self.replicas.image();
        let partitions = image.topic(&self.topic).map(|topic| topic.partitions.keys().copied());
        partitions.into_iter().flatten().map(|it| self.submit_to(it, &make)).collect()
    }

    /// False if no request has a takeover to wait for. Cheap enough for every request.
    pub fn may_be_taking_over(&self) -> bool {
        let image = self.replicas.image();
        !self.takeovers.are_shards_made(image.version())
            || self.takeovers.is_any_loading()
            || image.topic(&self.topic).is_none()
            || self.replicas.may_suspect_any()
    }

    /// Waits while this broker takes over the shards of `keys`, at most for [`TAKEOVER_WAIT`].
    pub async fn await_takeover(&self, keys: &[impl AsRef<str> + Sync]) {
        if keys.is_empty() {
            return;
        }
        let waiting = async {
            self.takeovers.wait(|| self.topic_awaited_since()).await;
            let partitions = keys.iter().filter_map(|key| self.partition_for(key.as_ref()));
            let partitions: BTreeSet<PartitionId> = partitions.collect();
            self.await_shards(partitions).await;
        };
        timeout(TAKEOVER_WAIT, waiting).await.unwrap_or_default();
    }

    /// Waits while this broker takes over any shard, at most for [`TAKEOVER_WAIT`].
    pub async fn await_all_takeovers(&self) {
        let partitions: BTreeSet<PartitionId> = match self.replicas.image().topic(&self.topic) {
            Some(topic) => topic.partitions.keys().copied().collect(),
            None => return,
        };
        timeout(TAKEOVER_WAIT, self.await_shards(partitions)).await.unwrap_or_default();
    }

    async fn await_shards(&self, partitions: BTreeSet<PartitionId>) {
        for partition in partitions {
            self.takeovers.wait(|| self.shard_awaited_since(partition)).await;
        }
    }

    /// The start of the wait for the topic; none if there is nothing to wait for. Another broker may
    /// have seen the topic first, and sent clients here.
    fn topic_awaited_since(&self) -> Option<Monotonic> {
        let image = self.replicas.image();
        let may_come = image.topic(&self.topic).is_none() && image.brokers.len() > 1;
        (may_come && !*self.stopping.borrow())
            .then(|| self.takeovers.missing_since(image.version()))
    }

    /// The start of the partition's takeover; none if there is nothing to wait for.
    fn shard_awaited_since(&self, partition: PartitionId) -> Option<Monotonic> {
        if *self.stopping.borrow() {
            return None;
        }
        let (image, node_id) = (self.replicas.image(), self.replicas.node_id());
        let state = image.topic(&self.topic)?.partition(partition)?;
        let missing_since = || self.takeovers.missing_since(image.version());
        if state.leader != Some(node_id) {
            // Another broker may have seen first that this one follows a dead leader.
            let leader = image.broker(state.leader?)?;
            let may_follow = state.isr.contains(&node_id) && self.replicas.is_suspect(leader);
            return may_follow.then(missing_since);
        }
        // This is read first: the shard may be made in between.
        let are_shards_made = self.takeovers.are_shards_made(image.version());
        let epoch = self.shards.read().get(&partition).map(|running| running.shard.leader_epoch());
        match epoch.filter(|epoch| *epoch >= state.leader_epoch) {
            Some(epoch) => self.takeovers.loading_since((partition, epoch)),
            None => (!are_shards_made).then(missing_since),
        }
    }

    pub fn replicas(&self) -> &Replicas {
        &self.replicas
    }

    /// Calls `look` with the machine of `key`, if it is on this broker and loaded.
    pub fn look_at(&self, key: &str, look: impl FnOnce(&M)) {
        if let Some(shard) = self.partition_for(key).and_then(|it| self.shard(it).ok()) {
            shard.look(look);
        }
    }

    /// Calls `look` with every machine on this broker, one after the other.
    pub fn look_at_all(&self, mut look: impl FnMut(&M)) {
        self.all_shards().iter().for_each(|shard| shard.look(&mut look).unwrap_or_default());
    }

    /// The shards on this broker.
    pub(super) fn all_shards(&self) -> Vec<Arc<Shard<M>>> {
        self.shards.read().values().map(|running| Arc::clone(&running.shard)).collect()
    }

    pub(super) fn shard(&self, partition: PartitionId) -> Result<Arc<Shard<M>>, ErrorCode> {
        if let Some(running) = self.shards.read().get(&partition) {
            return Ok(Arc::clone(&running.shard));
        }
        match self.is_to_lead(partition) && !*self.stopping.borrow() {
            true => Err(ErrorCode::CoordinatorLoadInProgress),
            false => Err(ErrorCode::NotCoordinator),
        }
    }

    /// True if the partition's shard is about to be made, because a leader epoch has begun or was
    /// announced. Kafka answers NOT_COORDINATOR until then, which some clients show to their users.
    fn is_to_lead(&self, partition: PartitionId) -> bool {
        let topic_partition = TopicPartition { topic: self.topic.clone(), partition };
        match self.replicas.partition(&topic_partition) {
            Ok(partition) if partition.leadership_epoch().is_some() => true,
            Err(ErrorCode::KafkaStorageError) => false,
            Ok(_) | Err(_) => {
                let image = self.replicas.image();
                let leader = image.partition(&topic_partition).and_then(|state| state.leader);
                leader == Some(self.replicas.node_id())
            }
        }
    }

    fn led_replica(&self, partition: PartitionId) -> Option<(Arc<Partition>, LeaderEpoch)> {
        let topic_partition = TopicPartition { topic: self.topic.clone(), partition };
        let partition = self.replicas.partition(&topic_partition).ok()?;
        let leader_epoch = partition.leadership_epoch()?;
        Some((partition, leader_epoch))
    }

    async fn follow_roles(self: Arc<Self>) {
        let mut applied = self.replicas.applied();
        let mut stopping = self.stopping.subscribe();
        let mut tasks = JoinSet::new();
        loop {
            let version = *applied.borrow_and_update();
            let image = self.replicas.image();
            self.images.send_replace(Arc::clone(&image));
            self.assume_roles(&image, &mut tasks);
            self.takeovers.note_shards_made(version);
            // Finished tasks have reported their errors themselves.
            while tasks.try_join_next().is_some() {}
            tokio::select! {
                biased;
                _ = stopping.wait_for(|stopping| *stopping) => break,
                changed = applied.changed() => if changed.is_err() { break },
            }
        }
        let shards = std::mem::take(&mut *self.shards.write());
        shards.values().for_each(Running::end);
        // No more will be made, so nobody is to wait for one.
        self.takeovers.note_shards_made(u64::MAX);
        tasks.shutdown().await;
    }

    /// Ends the shards whose leader epoch is over, and starts those of new ones.
    fn assume_roles(&self, image: &Image, tasks: &mut JoinSet<()>) {
        let topic = image.topic(&self.topic).filter(|topic| M::is_own_topic(topic));
        let partitions = topic.map(|topic| topic.partitions.keys().copied());
        let led: BTreeMap<PartitionId, (Arc<Partition>, LeaderEpoch)> = partitions
            .into_iter()
            .flatten()
            .filter_map(|partition| Some((partition, self.led_replica(partition)?)))
            .collect();
        let mut shards = self.shards.write();
        shards.retain(|partition, running| {
            let same = led.get(partition).is_some_and(|(replica, leader_epoch)| {
                running.shard.is_of(replica) && running.shard.leader_epoch() == *leader_epoch
            });
            if !same {
                running.end();
            }
            same
        });
        for (partition, (replica, leader_epoch)) in led {
            let begin = || {
                let (seams, options) = (self.seams.clone(), self.options.clone());
                let perform = Arc::clone(&self.perform);
                let shard = Shard::new(replica, leader_epoch, seams, options, perform);
                let new_machine = Arc::clone(&self.new_machine);
                let new_machine = move || new_machine(partition, leader_epoch);
                let load = self.takeovers.begin_load((partition, leader_epoch));
                let task = run(Arc::clone(&shard), new_machine, self.images.subscribe(), load);
                Running { shard, task: tasks.spawn(task) }
            };
            shards.entry(partition).or_insert_with(begin);
        }
    }
}

/// Runs a shard. If it panics, its partition has no coordinator until its next leader epoch.
async fn run<M: ShardMachine>(
    shard: Arc<Shard<M>>,
    new_machine: impl Fn() -> M + Send + Sync,
    images: watch::Receiver<Arc<Image>>,
    load: Load,
) {
    let running = AssertUnwindSafe(Arc::clone(&shard).run(new_machine, images, load));
    if running.catch_unwind().await.is_err() {
        tracing::error!(?shard, "a coordinator's shard has panicked; it serves no more");
        shard.fail();
    }
}

/// Collects one response from each shard on a broker.
///
/// # Errors
/// COORDINATOR_LOAD_IN_PROGRESS if a shard is loading, or the first other error. NOT_COORDINATOR is
/// ignored, since clients ask other brokers for the rest.
pub async fn all_responses<M: ShardMachine>(
    submitted: Vec<Submission<M>>,
) -> Result<Vec<M::Response>, ErrorCode> {
    let mut responses = Vec::with_capacity(submitted.len());
    for response in futures::future::join_all(submitted).await {
        match response {
            Ok(response) => responses.push(response),
            Err(ErrorCode::NotCoordinator) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(responses)
}

/// Kafka's `Utils.abs(key.hashCode()) % count`; none if there are no partitions.
pub fn partition_of(key: &str, count: i32) -> Option<PartitionId> {
    let hash = key
        .encode_utf16()
        .fold(0_i32, |hash, unit| hash.wrapping_mul(31).wrapping_add(i32::from(unit)));
    // Like Kafka, uses 0 for the one number without an absolute value.
    let hash = hash.checked_abs().unwrap_or(0);
    hash.checked_rem(count).map(PartitionId)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn coordinator_partition_of_a_key_follows_java_hash_code() {
        // The results of java.lang.String.hashCode: "" 0, "a" 97, "group" 98629247,
        // "polygenelubricants" Integer.MIN_VALUE, and for "é😀" the UTF-16 units e9 d83d de00.
        let surrogates = (0xe9 * 31 + 0xd83d) * 31 + 0xde00;
        for (key, hash) in [
            ("", 0),
            ("a", 97),
            ("group", 98_629_247),
            ("polygenelubricants", 0),
            ("é😀", surrogates),
        ] {
            assert_eq!(partition_of(key, 50), Some(PartitionId(hash % 50)), "{key}");
            assert_eq!(partition_of(key, 1), Some(PartitionId(0)), "{key}");
        }
        assert_eq!(partition_of("ab", i32::MAX), Some(PartitionId(97 * 31 + 98)));
        assert_eq!(partition_of("any", 0), None);
    }
}
