//! Nodes for tests, whose directories outlive a controller, and clusters on a network in memory.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;

use crate::liveness::LivenessOptions;
use crate::machine::{
    Command, NewTopic, Options, PreviousRun, RegisterBroker, RegisteredDirectory, Reply,
};
use crate::membership::MembershipOptions;
use crate::peer::{Build, Builds, PeerClientOptions, Presence, RoundTrips};
use crate::start::{Environment, metadata_log};
use crate::test_network::{NodeNetwork, Switch};
use crate::{
    Bootstrap, BrokerHeartbeatRequest, BrokerLifecycle, Controller, ControllerOptions,
    KafkaMetadata, LifecycleOptions, MemberNode, RaftTimings, Submitter,
};
use ottla_log::{Log, LogDirectory, LogDirectoryOptions, LogEnvironment, OpenError};
use ottla_metadata::{Endpoint, Image, MetadataSource, SecurityProtocol};
use ottla_net::transport::{HostPort, Network};
use ottla_storage::{Catalog, CatalogBatch, Disk, InlineOffload, MemoryCatalog, MemoryDisk};
use ottla_types::clock::SystemClock;
use ottla_types::random::SystemRandom;
use ottla_types::testing::{eventually, until};
use ottla_types::{BrokerEpoch, Clock, DirectoryId, IncarnationId, NodeId, watch};

/// One machine's disk, and what has been opened on it.
pub struct Node {
    pub directory: Arc<LogDirectory>,
    pub disk: MemoryDisk,
    catalog: MemoryCatalog,
}

impl Node {
    /// Returns a machine with an empty disk.
    pub fn fresh() -> Node {
        Node::on(MemoryDisk::new(), MemoryCatalog::new())
    }

    /// Returns the same machine after its process was killed.
    pub fn killed(&self) -> Node {
        Node::on(self.disk.kill(), self.catalog.kill())
    }

    /// Returns another machine with a copy of this disk. This one goes on.
    pub fn copied(&self) -> Node {
        fn copy(from: &MemoryDisk, to: &MemoryDisk, directory: &Path) {
            to.create_dir_all(directory).unwrap();
            for entry in from.list(directory).unwrap() {
                let path = directory.join(&entry.name);
                if entry.is_dir {
                    copy(from, to, &path);
                } else {
                    to.write_atomic(&path, &from.read(&path).unwrap()).unwrap();
                }
            }
        }
        let (disk, catalog) = (MemoryDisk::new(), MemoryCatalog::new());
        copy(&self.disk, &disk, Path::new("/data"));
        let mut batch = CatalogBatch::new();
        for (key, value) in self.catalog.scan_prefix(b"").unwrap() {
            batch.put(key, value);
        }
        catalog.apply(batch).unwrap();
        Node::on(disk, catalog)
    }

    /// Returns the same machine after a power loss.
    pub fn crashed(&self, seed: u64) -> Node {
        Node::on(self.disk.crash(seed), self.catalog.crash(seed))
    }

    /// Like [`Self::killed`], for a disk that may be refused.
    pub fn try_killed(&self) -> Result<Node, OpenError> {
        Node::try_on(self.disk.kill(), self.catalog.kill())
    }

    fn on(disk: MemoryDisk, catalog: MemoryCatalog) -> Node {
        Node::try_on(disk, catalog).unwrap()
    }

    fn try_on(disk: MemoryDisk, catalog: MemoryCatalog) -> Result<Node, OpenError> {
        let options =
            LogDirectoryOptions { path: "/data".into(), cluster_id: None, node_id: NodeId(1) };
        let opened = catalog.clone();
        let environment = LogEnvironment {
            disk: Arc::new(disk.clone()),
            catalog_opener: Arc::new(move |_| Ok(Arc::new(opened.clone()))),
            clock: Arc::new(SystemClock::new()),
            offload: Arc::new(InlineOffload),
            recovery_threads: 1,
            random: Arc::new(SystemRandom),
            boot_id: String::new(),
        };
        let directory = LogDirectory::open(options, environment)?;
        Ok(Node { directory, disk, catalog })
    }

    pub fn environment(&self, network: Arc<dyn Network>) -> Environment {
        Environment {
            network,
            clock: Arc::new(SystemClock::new()),
            random: Arc::new(SystemRandom),
            offload: Arc::new(InlineOffload),
            disk: Arc::new(self.disk.clone()),
        }
    }

    pub async fn metadata_log(&self) -> Arc<Log> {
        metadata_log(&self.directory, &InlineOffload).await.unwrap()
    }
}

/// Time limit for anything on a busy machine.
const PATIENCE: Duration = Duration::from_secs(60);

/// The metadata before there is a cluster.
struct Unformed;

impl MetadataSource for Unformed {
    fn image(&self) -> Arc<Image> {
        Arc::default()
    }

    fn subscribe(&self) -> watch::Receiver<u64> {
        watch::Sender::new(0).subscribe()
    }
}

/// Returns the options with which node `id` speaks with others.
pub fn peer_options(network: Arc<dyn Network>, id: i32) -> PeerClientOptions {
    PeerClientOptions {
        members: Default::default(),
        reverse: Default::default(),
        network,
        node_id: NodeId(id),
        directory_id: DirectoryId::from(1),
        is_controller: true,
        process: IncarnationId(uuid::Uuid::from_u128(u128::from(id.unsigned_abs()))),
        presence: Arc::new(Presence::new(Arc::new(SystemClock::new()))),
        round_trips: Arc::<RoundTrips>::default(),
        cluster_id: Default::default(),
        connect_timeout: PATIENCE,
        builds: Arc::new(Builds::of(Build::this())),
        metadata: Arc::new(Unformed),
    }
}

/// Returns the node of that number, as members know it.
pub fn member(id: i32) -> MemberNode {
    MemberNode { node_id: NodeId(id), host: id.to_string(), port: 9093 }
}

/// A running controller, with its listener.
struct Running {
    controller: Arc<Controller>,
    _acceptor: JoinSet<()>,
}

/// Nodes 1, 2, ... on a network in memory; the first few are voters.
pub struct Cluster {
    pub voters: Vec<MemberNode>,
    pub nodes: BTreeMap<i32, Node>,
    /// The port of all controllers.
    port: u16,
    pub timings: RaftTimings,
    pub membership: MembershipOptions,
    pub liveness: LivenessOptions,
    /// For nodes that find the quorum without a list of voters.
    pub bootstrap: Bootstrap,
    /// The metadata that Kafka has left on nodes' disks.
    pub kafka: BTreeMap<i32, Arc<KafkaMetadata>>,
    pub switch: Arc<Switch>,
    /// The builds of nodes that do not run today's.
    pub builds: BTreeMap<i32, Build>,
    /// The clocks of nodes that do not go by the machine's.
    pub clocks: BTreeMap<i32, Arc<dyn Clock>>,
    running: BTreeMap<i32, Running>,
}

impl Cluster {
    /// Creates `voters` nodes with empty disks, none of them started.
    pub fn new(voters: i32) -> Cluster {
        let listed = (1..=voters).map(member).collect();
        let timings = RaftTimings {
            heartbeat: Duration::from_millis(50),
            election_min: Duration::from_millis(300),
            election_max: Duration::from_millis(600),
            ..RaftTimings::default()
        };
        Cluster {
            nodes: (1..=voters).map(|id| (id, Node::fresh())).collect(),
            voters: listed,
            port: member(1).port,
            timings,
            membership: MembershipOptions::default(),
            liveness: LivenessOptions::default(),
            bootstrap: Bootstrap::default(),
            kafka: BTreeMap::new(),
            switch: Arc::default(),
            builds: BTreeMap::new(),
            clocks: BTreeMap::new(),
            running: BTreeMap::new(),
        }
    }

    /// Sets the port on which nodes are started, and look for each other, from now on.
    pub fn move_to(&mut self, port: u16) {
        self.port = port;
        self.voters.iter_mut().for_each(|voter| voter.port = port);
    }

    /// Starts all nodes and waits for an active controller.
    pub async fn start_all(&mut self) -> i32 {
        for id in self.nodes.keys().copied().collect::<Vec<_>>() {
            self.start(id).await;
        }
        self.active().await
    }

    /// Starts one node on its disk as it is.
    pub async fn start(&mut self, id: i32) {
        self.start_as(id, id).await;
    }

    /// Starts a node with an empty disk as node `id`; the test calls it `name`.
    pub async fn start_twin(&mut self, id: i32, name: i32) {
        self.nodes.insert(name, Node::fresh());
        self.start_as(name, id).await;
    }

    /// Starts a copy of node `id`'s disk, taken while it runs; the test calls it `name`.
    pub async fn start_copy(&mut self, id: i32, name: i32) {
        let copy = self.nodes[&id].copied();
        self.nodes.insert(name, copy);
        self.start_as(name, id).await;
    }

    /// Starts the disk called `name` as node `id`.
    pub async fn start_as(&mut self, name: i32, id: i32) {
        let node = &self.nodes[&name];
        let (host, port) = (member(name).host, self.port);
        let network = NodeNetwork { switch: Arc::clone(&self.switch), host: host.clone() };
        let listener = network.bind(&HostPort::new(host.clone(), port)).await.unwrap();
        let options = ControllerOptions {
            node_id: NodeId(id),
            host,
            port,
            voters: self.voters.clone(),
            bootstrap: Bootstrap {
                kafka: self.kafka.get(&name).cloned(),
                ..self.bootstrap.clone()
            },
            directory: Arc::clone(&node.directory),
            build: self.builds.get(&id).cloned().unwrap_or_else(Build::this),
            decisions: Options { node_id: NodeId(id), ..Options::default() },
            liveness: self.liveness,
            membership: self.membership,
            raft: self.timings,
        };
        let mut environment = node.environment(Arc::new(network));
        if let Some(clock) = self.clocks.get(&name) {
            environment.clock = Arc::clone(clock);
        }
        let controller = Controller::start(options, environment).await.unwrap();
        let mut acceptor = JoinSet::new();
        let accepting = Arc::clone(&controller);
        acceptor.spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((stream, _)) = listener.accept().await {
                let controller = Arc::clone(&accepting);
                connections.spawn(async move { controller.accept_peer(stream).await });
            }
        });
        self.running.insert(name, Running { controller, _acceptor: acceptor });
    }

    /// Ends a node's process; its disk stays.
    pub async fn kill(&mut self, id: i32) {
        let running = self.running.remove(&id).expect("a running node");
        running.controller.shutdown().await;
        let node = self.nodes[&id].killed();
        self.nodes.insert(id, node);
    }

    /// Cuts a node's power; its disk keeps what the seed says of unsynced writes.
    pub async fn lose_power(&mut self, id: i32, seed: u64) {
        let node = self.nodes[&id].crashed(seed);
        let running = self.running.remove(&id).expect("a running node");
        running.controller.shutdown().await;
        self.nodes.insert(id, node);
    }

    /// Ends all processes.
    pub async fn stop(mut self) {
        for id in self.running.keys().copied().collect::<Vec<_>>() {
            self.kill(id).await;
        }
    }

    pub fn controller(&self, id: i32) -> Arc<Controller> {
        Arc::clone(&self.running[&id].controller)
    }

    /// Waits for an active controller and returns its id.
    pub async fn active(&self) -> i32 {
        let mut active = None;
        eventually("an active controller", || {
            active = self.running.iter().find(|(_, node)| node.controller.is_active());
            active.is_some()
        })
        .await;
        *active.expect("just seen").0
    }

    /// Returns a running node that is not the active controller.
    pub async fn follower(&self) -> i32 {
        let active = self.active().await;
        *self.running.keys().find(|id| **id != active).expect("a follower")
    }

    /// Submits a command on node `id`, which retries until it is done.
    pub async fn submit(&self, id: i32, command: Command) -> Reply {
        let controller = self.controller(id);
        let deadline = controller.clock.monotonic().plus(PATIENCE);
        controller.submit(command, Submitter::internal(deadline)).await.expect("a reply")
    }

    /// Waits until every running node's image satisfies `condition`.
    pub async fn all_images(&self, what: &str, condition: impl Fn(&Image) -> bool) {
        eventually(what, || {
            self.running.values().all(|node| condition(&node.controller.metadata().image()))
        })
        .await;
    }

    fn registration(&self, id: i32) -> RegisterBroker {
        let directory_id = self.nodes[&id].directory.directory_id();
        let MemberNode { host, port, .. } = member(id);
        RegisterBroker {
            node_id: NodeId(id),
            cluster_id: None,
            incarnation: self.controller(id).process(),
            endpoints: vec![Endpoint {
                listener: "PLAINTEXT".to_owned(),
                host,
                port,
                security_protocol: SecurityProtocol::Plaintext,
            }],
            rack: None,
            directories: vec![RegisteredDirectory {
                id: directory_id,
                previous_run: PreviousRun::Fresh,
            }],
            has_offline_directories: false,
            features: ottla_metadata::features::supported(),
        }
    }

    /// Starts broker `id`, which registers and sends heartbeats by itself.
    pub fn broker(&self, id: i32) -> BrokerLifecycle {
        let options = LifecycleOptions {
            registration: self.registration(id),
            heartbeat: Duration::from_millis(250),
            session: Duration::from_secs(2),
            directories: vec![Arc::clone(&self.nodes[&id].directory)],
            offload: Arc::new(InlineOffload),
        };
        let controller = self.controller(id);
        let clock = Arc::clone(&controller.clock);
        BrokerLifecycle::start(options, controller, clock)
    }

    /// Registers broker `id` through its own node.
    pub async fn register(&self, id: i32) -> BrokerEpoch {
        let registration = self.registration(id);
        match self.submit(id, Command::RegisterBroker(registration)).await {
            Reply::Registered { broker_epoch } => broker_epoch,
            other => panic!("not registered: {other:?}"),
        }
    }

    /// Sends one heartbeat of a broker that is ready to serve. Returns true if the broker is in
    /// service.
    pub async fn heartbeat(&self, id: i32, broker_epoch: BrokerEpoch) -> bool {
        let request = BrokerHeartbeatRequest {
            node_id: NodeId(id),
            broker_epoch,
            ready: true,
            wants_shutdown: false,
        };
        self.controller(id)
            .heartbeat(request, PATIENCE)
            .await
            .is_ok_and(|response| !response.fenced)
    }

    /// Registers a broker and has it unfenced.
    pub async fn bring_up(&self, id: i32) -> BrokerEpoch {
        let broker_epoch = self.register(id).await;
        let unfenced = async || self.heartbeat(id, broker_epoch).await.then_some(());
        until("the broker to be unfenced", unfenced).await;
        broker_epoch
    }
}

/// Returns the request for a topic with one partition and one replica.
pub fn create_topic(name: &str) -> Command {
    Command::CreateTopics {
        topics: vec![NewTopic {
            name: name.to_owned(),
            num_partitions: 1,
            replication_factor: 1,
            assignments: Vec::new(),
            configs: Vec::new(),
        }],
        validate_only: false,
    }
}
