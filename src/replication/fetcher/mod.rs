//! Fetches records for this node's followers, with Kafka's own Fetch. One task per leader node
//! fetches all partitions led by it.
//!
//! - `target`: one leader node: the partitions to fetch from it, and the task that does so
//! - `member`: one of these partitions
//! - `lane`: one fetch under way on a connection of its own; `link`: that connection, and its silence
//! - `session_lane`: the lane of most partitions, whose work follows what has changed
//! - `disk_work`: what waits for the disk, beside the fetches of other partitions
//! - `session`: the follower's side of a fetch session, so that a fetch names only changes
//! - `request`: makes requests, and matches responses with them
//!
//! A partition has at most one fetch under way: its [`FollowerState`] ensures that.
//!
//! [`FollowerState`]: super::follower::FollowerState

mod disk_work;
mod lane;
mod link;
mod member;
mod request;
mod session;
mod session_lane;
mod target;

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{Semaphore, mpsc};
use tokio::task::JoinSet;

pub(super) use self::request::followed_records;
use self::target::Target;
use super::context::NodeContext;
use super::partition::Partition;
use super::restores::Restores;
use ottla_log::LogDirectory;
use ottla_metadata::{Image, MetadataSource};
use ottla_net::{HostPort, Network};
use ottla_storage::Offload;
use ottla_types::NodeId;

/// After a failover or a round of retention, thousands of logs may be trimmed. The other threads for blocking work stay
/// free.
const TRIMS_AT_A_TIME: usize = 4;

/// The way to other nodes, shared by all fetches.
pub(super) struct Peers {
    context: Arc<NodeContext>,
    network: Arc<dyn Network>,
    metadata: Arc<dyn MetadataSource>,
    directories: Vec<Arc<LogDirectory>>,
    offload: Arc<dyn Offload>,
    /// The turns to truncate a log or move its start.
    trims: Semaphore,
    pub(super) restores: Restores,
}

impl Peers {
    pub(super) fn new(
        context: Arc<NodeContext>,
        network: Arc<dyn Network>,
        metadata: Arc<dyn MetadataSource>,
        directories: Vec<Arc<LogDirectory>>,
        offload: Arc<dyn Offload>,
    ) -> Arc<Self> {
        let trims = Semaphore::new(TRIMS_AT_A_TIME);
        Arc::new(Self {
            context,
            network,
            metadata,
            directories,
            offload,
            trims,
            restores: Restores::new(),
        })
    }

    fn is_any_directory_full(&self) -> bool {
        self.directories.iter().any(|directory| directory.is_full())
    }

    pub(super) fn node(&self) -> NodeId {
        self.context.node
    }

    pub(super) fn network(&self) -> &dyn Network {
        &*self.network
    }

    pub(super) fn image(&self) -> Arc<Image> {
        self.metadata.image()
    }

    /// The address at which a node serves other brokers.
    pub(super) fn address_of(&self, node: NodeId) -> Option<HostPort> {
        let image = self.metadata.image();
        let endpoint =
            image.broker(node)?.endpoint(&self.context.options.inter_broker_listener)?.clone();
        Some(HostPort::new(endpoint.host, endpoint.port))
    }
}

/// The fetching tasks of a node.
pub(super) struct Fetchers {
    peers: Arc<Peers>,
    targets: Mutex<BTreeMap<NodeId, Arc<Target>>>,
    new_targets: mpsc::UnboundedSender<Arc<Target>>,
    to_run: Mutex<Option<mpsc::UnboundedReceiver<Arc<Target>>>>,
}

impl Fetchers {
    pub(super) fn new(peers: Arc<Peers>) -> Arc<Self> {
        // The queue is bounded by the number of brokers, as each is sent once.
        let (new_targets, to_run) = mpsc::unbounded_channel();
        Arc::new(Self {
            peers,
            targets: Mutex::default(),
            new_targets,
            to_run: Mutex::new(Some(to_run)),
        })
    }

    /// Fetches `partition` from `leader` from now on. It is dropped by itself when it no longer
    /// follows that leader.
    pub(super) fn add(&self, leader: NodeId, partition: Arc<Partition>) {
        let mut targets = self.targets.lock();
        let target = targets.entry(leader).or_insert_with(|| {
            let target = Arc::new(Target::new(leader, Arc::clone(&self.peers.context.clock)));
            // Nobody listens once the node is stopping.
            self.new_targets.send(Arc::clone(&target)).unwrap_or_default();
            target
        });
        target.add(partition);
    }

    /// Ends all pauses, as brokers have changed their addresses or come back.
    pub(super) fn brokers_changed(&self) {
        self.targets.lock().values().for_each(|target| target.try_again());
    }

    /// Runs the tasks until the future is dropped or one of them fails.
    pub(super) async fn run(self: Arc<Self>) {
        let Some(mut to_run) = self.to_run.lock().take() else { return };
        let mut tasks = JoinSet::new();
        loop {
            tokio::select! {
                biased;
                Some(target) = to_run.recv() => {
                    tasks.spawn(target::run(target, Arc::clone(&self.peers)));
                }
                Some(ended) = tasks.join_next() => {
                    tracing::error!(?ended, "a fetching task has ended");
                    return;
                }
            }
        }
    }
}
