//! All replicas of this node, by name, and the parts that they share. The files that act on them
//! build on this one: `tasks` runs them, `metadata_changes` creates, changes and gives them up.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use arc_swap::ArcSwap;
use parking_lot::{Mutex, RwLock};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;

use super::chosen::ChosenDirectories;
use super::confirmations::Confirmations;
use super::context::NodeContext;
use super::fetcher::Peers;
use super::misplaced::Misplaced;
use super::move_targets::MoveTargets;
use super::options::{AlterIsr, ReplicaHost, ReplicaOptions};
use super::partition::{Partition, Proposed};
use super::repair::Repairer;
use super::restores::Restore;
use super::suspects::Suspects;
use super::throttle::Throttle;
use super::unsynced::Unsynced;
use ottla_log::LogDirectory;
use ottla_metadata::{BrokerRegistration, Image, MetadataSource};
use ottla_meters::Traffic;
use ottla_net::Network;
use ottla_storage::Offload;
use ottla_types::{Clock, ErrorCode, Monotonic, NodeId, TopicPartition, watch};

/// They run on the threads for which acknowledgements wait too, and leave most of them free.
const SINGLE_READS_AT_ONCE: usize = 2;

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
    pub(super) moves: MoveTargets,
    pub(super) metadata: Arc<dyn MetadataSource>,
    pub(super) alter_isr: Arc<dyn AlterIsr>,
    pub(super) peers: Arc<Peers>,
    pub(super) repairer: Repairer,
    pub(super) offload: Arc<dyn Offload>,
    /// Each read of single records holds a permit.
    pub(super) single_reads: Arc<tokio::sync::Semaphore>,
    pub(super) hosted: RwLock<BTreeMap<TopicPartition, Hosted>>,
    /// False if none of them is [`Hosted::Unmade`].
    pub(super) may_have_unmade: AtomicBool,
    pub(super) proposals: mpsc::UnboundedSender<Proposed>,
    /// The other end of `proposals`, until the tasks start.
    pub(super) proposed: Mutex<Option<mpsc::UnboundedReceiver<Proposed>>>,
    pub(super) applied: watch::Sender<u64>,
    /// The time since when new metadata is being applied; none if nothing is.
    pub(super) applying: Mutex<Option<Monotonic>>,
    /// Held while metadata is applied, and while strays are set aside.
    pub(super) assigning: tokio::sync::Mutex<()>,
    pub(super) failure: watch::Sender<Option<String>>,
    pub(super) stopping: watch::Sender<bool>,
    pub(super) supervisor: Mutex<Option<JoinHandle<()>>>,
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
            brokers: ArcSwap::default(),
            confirmations: Confirmations::default(),
            suspects: Suspects::default(),
            traffic: Traffic::default(),
            throttle: Throttle::default(),
            unsynced: Unsynced::default(),
        });
        let peers = Peers::new(
            Arc::clone(&context),
            parts.network,
            Arc::clone(&parts.metadata),
            parts.directories.clone(),
            Arc::clone(&parts.offload),
        );
        Arc::new(Self {
            context,
            repairer: Repairer::new(Arc::clone(&peers)),
            peers,
            directories: parts.directories,
            unopened: parts.unopened,
            misplaced: Misplaced::default(),
            chosen: ChosenDirectories::default(),
            moves: MoveTargets::default(),
            metadata: parts.metadata,
            alter_isr: parts.alter_isr,
            offload: parts.offload,
            single_reads: Arc::new(tokio::sync::Semaphore::new(SINGLE_READS_AT_ONCE)),
            hosted: RwLock::default(),
            may_have_unmade: AtomicBool::new(false),
            proposals,
            proposed: Mutex::new(Some(receiver)),
            applied: watch::Sender::new(0),
            applying: Mutex::default(),
            assigning: tokio::sync::Mutex::default(),
            failure: watch::Sender::new(None),
            stopping: watch::Sender::new(false),
            supervisor: Mutex::default(),
        })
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

    /// Waits for the next follower that has to begin behind remote storage. The future may be dropped.
    pub async fn next_restore(&self) -> Option<Restore> {
        self.peers.restores.next().await
    }

    /// The traffic of the replicas, by topic.
    pub fn traffic(&self) -> &Traffic {
        &self.context.traffic
    }

    /// True while the broker has its session, and so hears of changes to the metadata.
    pub fn is_live(&self) -> bool {
        self.context.host.is_live()
    }

    /// The newest metadata that this node has, which may not be applied here yet.
    pub fn image(&self) -> Arc<Image> {
        self.metadata.image()
    }

    /// The data directories that could be opened.
    pub fn directories(&self) -> &[Arc<LogDirectory>] {
        &self.directories
    }

    /// The data directories that are online.
    pub(super) fn online_directories(&self) -> impl Iterator<Item = &Arc<LogDirectory>> {
        self.directories.iter().filter(|directory| !directory.is_offline())
    }

    /// True if the replica's topic is gone from the newest metadata. Another topic may have its
    /// name now. Such a replica serves nobody any more, even before it is given up: records that it
    /// took would be lost.
    fn is_of_a_topic_that_is_gone(&self, partition: &Partition) -> bool {
        let is_gone = || {
            let image = self.image();
            let topic = image.topic(&partition.topic_partition().topic);
            topic.is_none_or(|topic| topic.id != partition.topic_id())
        };
        !self.has_applied_all() && is_gone()
    }

    pub(super) fn has_applied_all(&self) -> bool {
        *self.applied.borrow() >= self.image().version()
    }
}
