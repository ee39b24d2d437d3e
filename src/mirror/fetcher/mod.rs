//! The mirror fetcher: copies the batches of the mirrored partitions that this broker leads from their
//! sources, and seals these partitions for a promotion. Read `progress` first.
//!
//! - `progress`: the steps of one partition, its pauses and halts (pure)
//! - `led`: what the source's answers mean for a partition: comparing, setting aside, appending, halting
//! - `halts`: has the controller store a divergence
//! - `lost_markers`: ends transactions whose markers the source has compacted away
//! - `lane`: the fetches from one broker of a source
//! - `router`: follows the leaders of a source, and keeps its lanes
//!
//! Nothing else is stored. The next leader finds out all over again, by comparing its last batch with the
//! source's.

mod halts;
mod lane;
mod led;
mod lost_markers;
mod progress;
mod router;

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::task::{AbortHandle, JoinSet};

use crate::brokers::Sources;
use crate::source::SourceSeams;
use ottla_metadata::{Image, Mirror, MirrorPhase, MirroredTopic};
use ottla_node::security::Notices;
use ottla_replication::{MirrorError, Partition, Replicas, Sealing};
use ottla_types::{LeaderEpoch, Offset, TopicId, TopicPartition, watch};

use led::{LedPartition, Surroundings};
pub use progress::{Problem, SealedAt, SourceEnds};
use router::{Router, reap};

/// The time between two looks at the partitions while topics are mirrored: a replica may come into service
/// without new metadata.
const INTERVAL: Duration = Duration::from_secs(1);
/// The same while partitions are being sealed. People wait for that.
const SEALING_INTERVAL: Duration = Duration::from_millis(50);
/// The time between two looks at the files that were set aside.
const FILES_INTERVAL: Duration = Duration::from_secs(3);
/// The number of partitions that are sealed at a time.
const SEALS_AT_A_TIME: usize = 16;

type Partitions = Vec<Arc<LedPartition>>;

/// A mirrored partition on its leader.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionStatus {
    pub topic_partition: TopicPartition,
    pub topic_id: TopicId,
    pub leader_epoch: LeaderEpoch,
    pub log_start: Offset,
    pub last_stable: Offset,
    pub high_watermark: Offset,
    pub log_end: Offset,
    /// None until the source has answered in this leader epoch.
    pub source: Option<SourceEnds>,
    /// The age of `source`.
    pub heard_ago: Option<Duration>,
    /// The time by which the records here are behind the source's; none if it is not known.
    pub behind: Option<Duration>,
    /// True if the logs have been compared since the last connection to the source and the last election
    /// there, and no difference was found.
    pub is_compared: bool,
    pub problem: Option<Problem>,
    /// The last offsets that the source deleted before they were here.
    pub missed: Option<Range<Offset>>,
    pub sealed: Option<SealedAt>,
}

impl PartitionStatus {
    /// The number of offsets that consumers can read at the source, and not yet here.
    pub fn records_behind(&self) -> Option<u64> {
        let source = self.source?;
        Some(u64::try_from(source.end.0 - self.high_watermark.max(source.start).0).unwrap_or(0))
    }
}

/// The mirror fetcher of one broker.
pub struct MirrorFetcher {
    pub(super) replicas: Arc<Replicas>,
    pub(super) sources: Arc<Sources>,
    around: Arc<Surroundings>,
    led: Mutex<Arc<BTreeMap<TopicPartition, Entry>>>,
}

#[derive(Clone)]
struct Entry {
    led: Arc<LedPartition>,
    is_sealing: bool,
}

/// The task of one source.
struct RouterTask {
    mirror: Arc<Mirror>,
    partitions: watch::Sender<Arc<Partitions>>,
    task: AbortHandle,
}

impl MirrorFetcher {
    pub fn new(
        replicas: Arc<Replicas>,
        seams: SourceSeams,
        notices: Arc<Notices>,
    ) -> Arc<MirrorFetcher> {
        let (clock, offload) = (Arc::clone(&seams.clock), Arc::clone(&seams.offload));
        let around =
            Arc::new(Surroundings { clock, offload, notices, halts_changed: Notify::new() });
        let sources = Arc::new(Sources::new(seams, replicas.node_id()));
        Arc::new(MirrorFetcher { replicas, sources, around, led: Mutex::default() })
    }

    pub fn seams(&self) -> &SourceSeams {
        &self.sources.seams
    }

    /// Describes the partitions that this broker leads, of the topics that are not promoted yet.
    pub fn statuses(&self) -> Vec<PartitionStatus> {
        let (now, wall) = (self.around.clock.monotonic(), self.around.clock.wall());
        let status = |Entry { led, is_sealing }: &Entry| {
            let position = led.partition.mirror_position().ok();
            let position = position.filter(|it| it.leader_epoch == led.leader_epoch)?;
            let progress = led.progress.lock();
            Some(PartitionStatus {
                topic_partition: led.partition.topic_partition().clone(),
                topic_id: led.partition.topic_id(),
                leader_epoch: led.leader_epoch,
                log_start: position.log_start,
                last_stable: position.last_stable_offset,
                high_watermark: position.high_watermark,
                log_end: position.log_end,
                source: progress.source(),
                heard_ago: progress.heard_ago(now),
                behind: progress.behind(position.high_watermark, now, wall),
                is_compared: progress.is_compared,
                problem: progress.problem(),
                missed: progress.missed.clone(),
                sealed: progress.sealed.filter(|_| *is_sealing),
            })
        };
        let led = Arc::clone(&self.led.lock());
        led.values().filter_map(status).collect()
    }

    /// Tells of the partition's uncompared records, if this broker has set any aside.
    pub(crate) fn describe_set_aside(&self, partition: &TopicPartition) -> Option<String> {
        let led = Arc::clone(&self.led.lock().get(partition)?.led);
        let (broker, files) = (self.replicas.node_id(), led.progress.lock().uncompared_files);
        (files > 0).then(|| {
            format!(
                "broker {broker} keeps records that the source removed before a comparison, and may \
                 have lost (files *.uncompared-*.damaged per partition: {files})"
            )
        })
    }

    /// Follows the metadata until the node stops. Without mirrored topics it only waits for some.
    pub async fn run(self: Arc<Self>) {
        let mut applied = self.replicas.applied();
        let mut routers = BTreeMap::new();
        let mut tasks = JoinSet::new();
        let mut files_due = self.around.clock.monotonic();
        loop {
            applied.borrow_and_update();
            let image = self.replicas.image();
            let led = self.find_led(&image);
            self.sources.retain(&image.mirrors);
            self.assign(&image, &led, &mut routers, &mut tasks);
            let sealing: Partitions =
                led.values().filter(|it| it.is_sealing).map(|it| Arc::clone(&it.led)).collect();
            let interval = if sealing.is_empty() { INTERVAL } else { SEALING_INTERVAL };
            futures::stream::iter(sealing).for_each_concurrent(SEALS_AT_A_TIME, seal).await;
            let counts_again = self.around.clock.monotonic() >= files_due;
            for entry in led.values() {
                entry.led.count_uncompared_files(counts_again).await;
            }
            if counts_again {
                files_due = self.around.clock.monotonic().plus(FILES_INTERVAL);
            }
            let is_mirroring = image.mirrors.topics.values().any(|topic| topic.is_read_only());
            drop((image, led));
            let changed = match is_mirroring {
                true => tokio::time::timeout(interval, applied.changed()).await.unwrap_or(Ok(())),
                false => applied.changed().await,
            };
            if changed.is_err() {
                return;
            }
        }
    }

    /// Finds and publishes the mirrored partitions that this broker leads now.
    fn find_led(&self, image: &Image) -> Arc<BTreeMap<TopicPartition, Entry>> {
        let before = Arc::clone(&self.led.lock());
        let mut found = BTreeMap::new();
        for (topic_id, mirrored) in image.mirrors.topics.iter().filter(|(_, it)| it.is_read_only())
        {
            let Some(topic) = image.topic_by_id(*topic_id) else { continue };
            for (index, state) in &topic.partitions {
                if state.leader != Some(self.replicas.node_id()) {
                    continue;
                }
                let name = TopicPartition { topic: topic.name.clone(), partition: *index };
                let partition = self.replicas.partition(&name).ok();
                let partition = partition.filter(|it| it.topic_id() == *topic_id);
                let entry = partition.and_then(|it| self.entry(it, mirrored, before.get(&name)));
                // The replica may be ahead of `image`, which then lacks the halts of the leaders in between.
                let entry = entry.filter(|it| it.led.leader_epoch <= state.leader_epoch);
                found.extend(entry.map(|entry| (name, entry)));
            }
        }
        let found = Arc::new(found);
        *self.led.lock() = Arc::clone(&found);
        self.around.halts_changed.notify_one();
        found
    }

    /// Keeps what is known of a partition while its leader epoch lasts.
    fn entry(
        &self,
        partition: Arc<Partition>,
        topic: &Arc<MirroredTopic>,
        before: Option<&Entry>,
    ) -> Option<Entry> {
        let leader_epoch = partition.leadership_epoch()?;
        let is_sealing = matches!(topic.phase, MirrorPhase::Sealing { .. });
        let Some(before) = before.filter(|it| {
            Arc::ptr_eq(&it.led.partition, &partition) && it.led.leader_epoch == leader_epoch
        }) else {
            let (topic, around) = (Arc::clone(topic), Arc::clone(&self.around));
            let is_reversed = self.replicas.image().mirrors.is_reversing(partition.topic_id());
            let led = LedPartition::new(partition, leader_epoch, topic, is_reversed, around);
            return Some(Entry { led: Arc::new(led), is_sealing });
        };
        if before.is_sealing && !is_sealing {
            let mut progress = before.led.progress.lock();
            progress.sealed = None;
            progress.restart();
        }
        Some(Entry { led: Arc::clone(&before.led), is_sealing })
    }

    /// Gives each source's router its partitions. One whose connection has changed is replaced.
    fn assign(
        &self,
        image: &Image,
        led: &BTreeMap<TopicPartition, Entry>,
        routers: &mut BTreeMap<String, RouterTask>,
        tasks: &mut JoinSet<()>,
    ) {
        let mut wanted: BTreeMap<&str, Partitions> = BTreeMap::new();
        for Entry { led, .. } in led.values().filter(|it| !it.is_sealing) {
            wanted.entry(led.topic.source_cluster_id.as_str()).or_default().push(Arc::clone(led));
        }
        reap(tasks);
        routers.retain(|cluster_id, router| {
            let mirror = image.mirrors.sources.get(cluster_id);
            let stays = wanted.contains_key(cluster_id.as_str())
                && mirror.is_some_and(|it| it.connection == router.mirror.connection)
                && !router.task.is_finished();
            if !stays {
                router.task.abort();
            }
            stays
        });
        for (cluster_id, partitions) in wanted {
            if let Some(router) = routers.get(cluster_id) {
                let known = Arc::clone(&router.partitions.borrow());
                if !known.iter().map(Arc::as_ptr).eq(partitions.iter().map(Arc::as_ptr)) {
                    router.partitions.send_replace(Arc::new(partitions));
                }
            } else if let Some(mirror) = image.mirrors.sources.get(cluster_id) {
                let (sender, partitions) = watch::channel(Arc::new(partitions));
                let (mirror, sources) = (Arc::clone(mirror), Arc::clone(&self.sources));
                let task =
                    tasks.spawn(Router { mirror: Arc::clone(&mirror), sources, partitions }.run());
                routers
                    .insert(cluster_id.to_owned(), RouterTask { mirror, partitions: sender, task });
            }
        }
    }
}

/// Takes a partition one step towards its final end.
async fn seal(led: Arc<LedPartition>) {
    let sealing = led.partition.seal().await;
    let (sealed, trouble) = match sealing {
        Ok(Sealing::Sealed { seal, leader_epoch, end }) if leader_epoch == led.leader_epoch => {
            (Some(SealedAt { seal, end }), None)
        }
        Ok(Sealing::TransactionsOpen { count }) => {
            (None, Some(format!("transactions of the source are open here: {count}")))
        }
        Ok(Sealing::Sealed { .. } | Sealing::Replicating)
        | Err(MirrorError::NotLeader | MirrorError::NotMirroring | MirrorError::Again) => {
            (None, None)
        }
        Err(error @ (MirrorError::Unfit(_) | MirrorError::Storage(_))) => {
            (None, Some(error.to_string()))
        }
    };
    let mut progress = led.progress.lock();
    progress.sealed = sealed;
    progress.show(trouble);
}
