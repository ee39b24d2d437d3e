//! Creates a controller: opens the store, starts raft, and starts the tasks that live as long as
//! the controller.

use std::io;
use std::panic::AssertUnwindSafe;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use futures::FutureExt;
use openraft::{Config, SnapshotPolicy};
use parking_lot::Mutex;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use crate::admission::Admission;
use crate::decision::{DecisionLoop, QUEUE_COMMANDS};
use crate::handle::Controller;
use crate::leadership::ControllerLeadership;
use crate::liveness::LivenessOptions;
use crate::machine::{self, Command, Liveness};
use crate::membership::{Membership, MembershipOptions};
use crate::peer::members::Members;
use crate::peer::message::QuorumChange;
use crate::peer::{Build, Builds, PeerClientOptions, Presence, RoundTrips};
use crate::pulse::Pulse;
use crate::quorum_info;
use crate::raft::contacts::Contacts;
use crate::raft::history::History;
use crate::raft::lease::Lease;
use crate::raft::log_store::{LogStore, LogStoreError};
use crate::raft::network::PeerNetwork;
use crate::raft::pace::Pace;
use crate::raft::seams::{RaftSeams, within};
use crate::raft::snapshot::{self, SnapshotDirectory, SnapshotError};
use crate::raft::state_machine::StateMachine;
use crate::raft::types::{MemberNode, Raft, address, has_to_resign, leads};
use crate::seeds::{Bootstrap, Seeds};
use crate::takeover::KafkaSource;
use crate::tally::Tally;
use crate::voter_notices::VoterNotices;
use crate::vouching::Vouching;
use ottla_log::{Log, LogDirectory};
use ottla_metadata::MetadataSource;
use ottla_metadata::features::REMOTE_VERSION;
use ottla_net::transport::Network;
use ottla_storage::{Disk, Offload, offload};
use ottla_topic_config::TopicConfig;
use ottla_types::{Clock, IncarnationId, NodeId, Random, TopicId, TopicPartition, watch};

pub use ottla_log::METADATA_TOPIC;

/// A snapshot frees only whole segments of the metadata log.
const METADATA_SEGMENT_BYTES: u64 = 8 << 20;

/// The metadata topic's id, as in Kafka.
pub const METADATA_TOPIC_ID: TopicId = ottla_log::METADATA_TOPIC_ID;

/// Interval at which the decision loop is asked to do what is due.
const TICK_COMMAND: Duration = Duration::from_secs(1);

/// Time for which a new cluster waits for members that its first controller has not met yet.
const MEETING: Duration = Duration::from_secs(2);

/// Time after which a controller that wants to vote says why it does not yet.
const VOTE_PATIENCE: Duration = Duration::from_secs(30);

/// Time limit for a new connection between nodes.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// The intervals and timeouts of raft, and its snapshots.
#[derive(Debug, Clone, Copy)]
pub struct RaftTimings {
    /// Interval between two heartbeats of a leader.
    pub heartbeat: Duration,
    /// The shortest election timeout.
    pub election_min: Duration,
    /// The longest election timeout, and the leader's lease.
    pub election_max: Duration,
    /// Number of entries after which a snapshot is made.
    pub snapshot_every: u64,
    /// Number of entries that are kept although a snapshot covers them, for members that lag a
    /// little.
    pub keep_entries: u64,
}

impl Default for RaftTimings {
    fn default() -> Self {
        Self {
            heartbeat: Duration::from_millis(50),
            election_min: Duration::from_millis(150),
            election_max: Duration::from_millis(300),
            snapshot_every: 5_000,
            keep_entries: 1_000,
        }
    }
}

/// The settings of this node and its cluster.
#[derive(Debug)]
pub struct ControllerOptions {
    pub node_id: NodeId,
    /// The host at which other nodes reach this one: that of its CONTROLLER listener, or of a pure
    /// broker's inter-broker listener. A listed voter has the one in the list.
    pub host: String,
    /// The port of that listener.
    pub port: u16,
    /// `controller.quorum.voters`; empty if only bootstrap servers are known.
    pub voters: Vec<MemberNode>,
    pub bootstrap: Bootstrap,
    /// This node's build. Simulated clusters also have nodes of the previous release.
    pub build: Build,
    /// The directory of the metadata log.
    pub directory: Arc<LogDirectory>,
    /// The settings that decisions depend on.
    pub decisions: machine::Options,
    pub liveness: LivenessOptions,
    pub membership: MembershipOptions,
    pub raft: RaftTimings,
}

/// The interfaces to the outside world, which tests replace.
#[derive(Debug, Clone)]
pub struct Environment {
    pub network: Arc<dyn Network>,
    pub clock: Arc<dyn Clock>,
    pub random: Arc<dyn Random>,
    /// Runs blocking work.
    pub offload: Arc<dyn Offload>,
    pub disk: Arc<dyn Disk>,
}

#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error("the metadata log cannot be made: {0}")]
    Create(String),
    #[error(transparent)]
    LogStore(#[from] LogStoreError),
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    #[error("the metadata quorum does not start: {0}")]
    Raft(String),
    #[error(
        "neither controller.quorum.voters nor controller.quorum.bootstrap.servers names a controller"
    )]
    NoVoters,
}

/// The connections to the other members, and what is learnt from them.
struct Links {
    peers: Arc<PeerClientOptions>,
    contacts: Arc<Contacts>,
    pace: Arc<Pace>,
    lease: Arc<Lease>,
    network: PeerNetwork,
}

impl Links {
    fn new(
        options: &ControllerOptions,
        voters: &[MemberNode],
        environment: &Environment,
        metadata: &Arc<dyn MetadataSource>,
    ) -> Links {
        let clock = Arc::clone(&environment.clock);
        let round_trips = Arc::<RoundTrips>::default();
        let peers = Arc::new(PeerClientOptions {
            network: Arc::clone(&environment.network),
            process: IncarnationId(environment.random.uuid()),
            presence: Arc::new(Presence::new(Arc::clone(&clock))),
            round_trips: Arc::clone(&round_trips),
            node_id: options.node_id,
            directory_id: options.directory.directory_id(),
            is_controller: options.bootstrap.is_controller
                || voters.iter().any(|voter| voter.node_id == options.node_id),
            cluster_id: Mutex::new(options.directory.cluster_id()),
            connect_timeout: CONNECT_TIMEOUT,
            builds: Arc::new(Builds::of(options.build.clone())),
            metadata: Arc::clone(metadata),
            members: Members::new(voters),
            reverse: Default::default(),
        });
        let contacts = Arc::new(Contacts::new(Arc::clone(&clock)));
        let pace = Arc::new(Pace::new(round_trips));
        let lease = Arc::new(Lease::new(
            Arc::clone(&clock),
            options.raft.election_max,
            Arc::clone(&pace),
            Arc::clone(&contacts),
        ));
        let network = PeerNetwork::new(
            Arc::clone(&peers),
            Arc::clone(&contacts),
            Arc::clone(&lease),
            clock,
            voters.to_vec(),
        );
        Links { peers, contacts, pace, lease, network }
    }
}

impl Controller {
    /// Opens the store and starts raft and its tasks. Returns at once; forming or joining the
    /// cluster goes on in the background.
    pub async fn start(
        mut options: ControllerOptions,
        environment: Environment,
    ) -> Result<Arc<Controller>, StartError> {
        let seeds = Seeds::new(options.voters.clone(), options.bootstrap.servers.clone());
        if seeds.addresses().is_empty() {
            return Err(StartError::NoVoters);
        }
        let listed = seeds.voters().iter().find(|voter| voter.node_id == options.node_id).cloned();
        let itself = listed.unwrap_or_else(|| MemberNode {
            node_id: options.node_id,
            host: options.host.clone(),
            port: options.port,
        });
        let directory = Arc::clone(&options.directory);
        let kafka = options.bootstrap.kafka.take();
        // A voter of Kafka's dynamic quorum gets its vote also if the cluster has begun without it.
        let own = Some(directory.directory_id());
        options.bootstrap.joins_voters |=
            kafka.iter().flat_map(|kafka| &kafka.voters).any(|voter| voter.directory_id == own);
        let log = metadata_log(&directory, &*environment.offload).await?;
        let (mut store, mut state_machine) = open_store(log, &environment).await?;
        let history = History::open(directory.directory_id(), &mut store, &mut state_machine).await;
        let history = Arc::new(history.map_err(|error| StartError::Raft(error.to_string()))?);
        let (published, past_members) = (state_machine.published(), state_machine.past_members());
        let metadata: Arc<dyn MetadataSource> = published;

        let clock = Arc::clone(&environment.clock);
        let links = Links::new(&options, seeds.voters(), &environment, &metadata);
        let Links { peers, contacts, pace, lease, network } = links;
        let network = network.comparing(&history);
        let config = Arc::new(raft_config(&options.raft)?);
        let raft = within(
            RaftSeams { random: Arc::clone(&environment.random), pace },
            Raft::new(directory.directory_id(), config, network.clone(), store, state_machine),
        )
        .await
        .map_err(|error| StartError::Raft(error.to_string()))?;
        peers.members.follow(&raft);

        let (commands, queue) = mpsc::channel(QUEUE_COMMANDS);
        let leadership = Arc::new(ControllerLeadership::new(
            Arc::clone(&clock),
            Arc::clone(&lease),
            Arc::clone(&metadata),
            commands.clone(),
            options.liveness,
        ));
        let tally = Arc::new(Tally::default());
        let decisions = DecisionLoop {
            raft: raft.clone(),
            leadership: Arc::clone(&leadership),
            metadata: Arc::clone(&metadata),
            options: options.decisions,
            clock: Arc::clone(&clock),
            random: Arc::clone(&environment.random),
            queue,
            liveness: Liveness::default(),
            liveness_term: None,
            voter_notices: VoterNotices::default(),
            tally: Arc::clone(&tally),
            builds: Arc::clone(&peers.builds),
        };
        let controller = Arc::new(Controller {
            pulse: Pulse::new(Arc::clone(&peers), Arc::clone(&clock), seeds.voters()),
            vouching: Mutex::new(Vouching::begin(clock.monotonic())),
            disowned_until_ms: AtomicU64::new(0),
            suspects: Mutex::default(),
            standing: Mutex::default(),
            place_is_ours: watch::Sender::new(false),
            leader_cluster_id: Mutex::default(),
            random: Arc::clone(&environment.random),
            raft_network: network,
            lease,
            history,
            past_members,
            unconfirmed: Arc::default(),
            own_address: address(&itself),
            itself,
            seeds: Arc::new(seeds),
            kafka: Arc::new(KafkaSource::new(kafka)),
            membership: Membership::new(
                options.membership,
                Arc::clone(&clock),
                Arc::clone(&contacts),
            ),
            directory,
            raft,
            leadership,
            tally,
            metadata,
            contacts,
            commands,
            clock,
            network: Arc::clone(&environment.network),
            offload: Arc::clone(&environment.offload),
            peers,
            route: Mutex::default(),
            missed: Mutex::default(),
            named_leader: Mutex::default(),
            was_reached: false.into(),
            clock_offset: Mutex::default(),
            agreed_time: Mutex::default(),
            jump_guard: Mutex::default(),
            reported_times: Mutex::default(),
            failed: watch::Sender::new(None),
            stopping: watch::Sender::new(false),
            tasks: Mutex::new(JoinSet::new()),
        });
        let (tick, bootstrap) = (options.liveness.tick, options.bootstrap);
        controller.spawn_tasks(decisions, tick, environment.random, bootstrap);
        Ok(controller)
    }

    fn spawn_tasks(
        self: &Arc<Self>,
        decisions: DecisionLoop,
        tick: Duration,
        random: Arc<dyn Random>,
        bootstrap: Bootstrap,
    ) {
        let admission = Admission {
            raft: self.raft.clone(),
            itself: self.itself.clone(),
            seeds: Arc::clone(&self.seeds),
            is_controller: self.peers.is_controller,
            directory: Arc::clone(&self.directory),
            peers: Arc::clone(&self.peers),
            contacts: Arc::clone(&self.contacts),
            offload: Arc::clone(&self.offload),
            new_cluster_id: bootstrap.cluster_id,
            kafka: Arc::clone(&self.kafka),
            random,
            place_is_ours: self.place_is_ours.clone(),
        };
        let failed = self.failed.clone();
        let joining = bootstrap.joins_voters.then(|| Arc::downgrade(self));
        let admission = async move {
            let admitted = async {
                admission.run().await?;
                if let Some(controller) = joining {
                    Controller::join_voters(controller).await;
                }
                admission.keep().await
            };
            if let Err(error) = admitted.await {
                tracing::error!("{error}");
                failed.send_replace(Some(error.to_string()));
            }
        };
        // The tasks hold the controller weakly, so they end with it or at its shutdown.
        self.supervise("decisions", decisions.run());
        self.supervise("admission", admission);
        self.supervise("survey", Controller::survey(Arc::downgrade(self)));
        self.supervise("quorum", Controller::watch_raft(Arc::downgrade(self)));
        self.supervise("cluster id", Controller::watch_cluster_id(Arc::downgrade(self)));
        self.supervise("sessions", Controller::watch_sessions(Arc::downgrade(self), tick));
        self.supervise("pulse", Controller::beat(Arc::downgrade(self)));
        let (this, unconfirmed) = (Arc::downgrade(self), Arc::clone(&self.unconfirmed));
        self.supervise("confirmations", Controller::request_confirmations(this, unconfirmed));
        self.supervise("offers", Controller::offer_connections(Arc::downgrade(self)));
        self.supervise("clocks", Controller::watch_clocks(Arc::downgrade(self)));
    }

    /// Asks for a vote until this node has one. If it loses the vote again, an administrator has
    /// taken it away.
    async fn join_voters(this: std::sync::Weak<Self>) {
        loop {
            let Some(controller) = this.upgrade() else { return };
            let (node_id, directory_id) = (controller.itself.node_id, controller.directory_id());
            let is_voter = {
                let metrics = controller.raft.metrics();
                let metrics = metrics.borrow();
                metrics.membership_config.voter_ids().any(|voter| voter == directory_id)
            };
            if is_voter {
                return;
            }
            let change = QuorumChange::AddVoter { node_id, directory_id };
            let deadline = controller.clock.monotonic().plus(VOTE_PATIENCE);
            if let Err(refusal) = controller.change_quorum(change, deadline).await {
                tracing::info!("this controller has no vote yet: {}", refusal.message);
            }
            drop(controller);
            tokio::time::sleep(TICK_COMMAND).await;
        }
    }

    /// Runs a task without which the node must not go on: if it panics, the node has failed.
    fn supervise(&self, name: &'static str, task: impl Future<Output = ()> + Send + 'static) {
        let failed = self.failed.clone();
        self.tasks.lock().spawn(async move {
            if AssertUnwindSafe(task).catch_unwind().await.is_err() {
                failed.send_replace(Some(format!("the controller's task '{name}' panicked")));
            }
        });
    }

    /// Follows openraft's metrics: leadership taken and lost, and the end of raft.
    async fn watch_raft(this: std::sync::Weak<Self>) {
        let Some(mut metrics) = this.upgrade().map(|controller| controller.raft.metrics()) else {
            return;
        };
        loop {
            let Some(controller) = this.upgrade() else { return };
            let now = metrics.borrow_and_update().clone();
            if let Err(fatal) = &now.running_state {
                controller.fail(format!("the metadata quorum's node stopped: {fatal}"));
                return;
            }
            // Without heartbeats the others elect a leader, to which this one then gives way.
            controller.raft.runtime_config().heartbeat(!has_to_resign(&now));
            if controller.leadership.observe(&now) {
                controller.spawn_assume_leadership();
            }
            drop(controller);
            if metrics.changed().await.is_err() {
                if let Some(controller) = this.upgrade() {
                    controller.fail("the metadata quorum's node is gone".to_owned());
                }
                return;
            }
        }
    }

    /// Does what a new leader has to do at once: confirm its leadership, record the cluster's id,
    /// dial the brokers.
    fn spawn_assume_leadership(self: &Arc<Self>) {
        let controller = Arc::clone(self);
        self.spawn(async move {
            while leads(&controller.raft.metrics().borrow()) {
                if controller.submit_here(Command::Tick, None, None, TICK_COMMAND * 5).await.is_ok()
                {
                    break;
                }
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
            controller.suspect_all();
            controller.look_for_the_silent();
            let cluster_id = controller.directory.cluster_id();
            if let (None, Some(cluster_id)) = (&controller.metadata.image().cluster_id, cluster_id)
            {
                controller.meet_members().await;
                let command = Command::FormCluster { cluster_id };
                let formed = controller.submit_here(command, None, None, TICK_COMMAND * 5).await;
                if let Err(error) = formed {
                    // The next leader does it.
                    tracing::info!("the cluster id is not recorded yet: {}", error.name());
                }
            }
        });
    }

    /// Waits for a short time until the features of every member are known: a cluster begins with
    /// those that all of them support.
    async fn meet_members(&self) {
        let deadline = self.clock.monotonic().plus(MEETING);
        while self.clock.monotonic() < deadline {
            let members = quorum_info::members(&self.raft.metrics().borrow(), &self.peers.builds);
            if members.values().all(Option::is_some) {
                return;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    /// Binds a node that has joined an existing cluster to the cluster's id, as soon as it learns
    /// the id.
    async fn watch_cluster_id(this: std::sync::Weak<Self>) {
        let Some(mut versions) = this.upgrade().map(|controller| controller.metadata.subscribe())
        else {
            return;
        };
        loop {
            versions.borrow_and_update();
            let Some(controller) = this.upgrade() else { return };
            let cluster_id = controller.metadata.image().cluster_id.clone();
            // In a copied cluster the first controller has yet to record the new id.
            let is_former =
                |id: &Arc<str>| controller.directory.former_cluster_id().as_deref() == Some(&**id);
            // A new node reads the former id first, in old entries.
            let matches_leader = |id: &Arc<str>| {
                let of_leader = controller.leader_cluster_id.lock();
                controller.directory.cluster_id().is_some()
                    || of_leader.as_deref().is_none_or(|of_leader| of_leader == &**id)
            };
            if let Some(cluster_id) = cluster_id.filter(|id| !is_former(id) && matches_leader(id)) {
                controller.kafka.release();
                match controller.bind(&cluster_id).await {
                    Ok(()) => return,
                    Err(error) => return controller.fail(error.to_string()),
                }
            }
            drop(controller);
            if versions.changed().await.is_err() {
                return;
            }
        }
    }

    /// Advances the brokers' sessions, and regularly asks the decision loop to do what is due.
    async fn watch_sessions(this: std::sync::Weak<Self>, tick: Duration) {
        let mut ticks = tokio::time::interval(tick);
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        let (mut since_command, mut known_levels) = (Duration::ZERO, [i16::MIN; 3]);
        let mut lost = None;
        loop {
            ticks.tick().await;
            let Some(controller) = this.upgrade() else { return };
            controller.leadership.tick();
            controller.watch_contact(&mut lost);
            controller.fail_if_restored();
            let image = controller.metadata.image();
            let [of_metadata, of_mirrors] = image.record_levels();
            let levels = [of_metadata, of_mirrors, image.feature_level(REMOTE_VERSION)];
            let before = std::mem::replace(&mut known_levels, levels);
            if levels.iter().zip(&before).any(|(level, before)| level < before) {
                // A node of an earlier release may be started on this directory next, and the last
                // snapshot may have records that it does not know.
                let raft = controller.raft.clone();
                controller.spawn(async move {
                    if let Err(error) = raft.trigger().snapshot().await {
                        tracing::warn!("no snapshot of the metadata at its new level: {error}");
                    }
                });
            }
            since_command += tick;
            // This is also done if the leader doubts that a majority still follows it: the loop
            // then confirms its leadership, and nobody else may have a reason to send it a command.
            if since_command >= TICK_COMMAND && controller.leadership.leads() {
                since_command = Duration::ZERO;
                controller.leadership.propose_tick();
                controller.finish_joint_change();
            }
        }
    }

    /// Completes a change of the voters that was left half done, whoever began it.
    fn finish_joint_change(self: &Arc<Self>) {
        if Membership::is_joint(&self.raft.metrics().borrow()) {
            let controller = Arc::clone(self);
            self.spawn(async move {
                controller.membership.finish_joint_change(&controller.raft).await;
            });
        }
    }
}

/// True if a node that was taken over from Kafka has its cluster's metadata, and needs Kafka's no
/// more. The log of such a cluster begins with a snapshot. Blocking.
pub fn has_metadata(disk: &dyn Disk, metadata_directory: &Path) -> io::Result<bool> {
    snapshot::is_any_in(disk, &metadata_directory.join(format!("{METADATA_TOPIC}-0")))
}

pub(super) async fn metadata_log(
    directory: &Arc<LogDirectory>,
    offload_to: &dyn Offload,
) -> Result<Arc<Log>, StartError> {
    let name = TopicPartition::new(METADATA_TOPIC, 0);
    // Raft decides what is purged, not the age of a segment. The log may use the reserve: a node
    // that could not store the cluster's decisions would stop, only because its disk is full of
    // records.
    let config = TopicConfig {
        cleanup_delete: false,
        uses_reserve: true,
        segment_bytes: METADATA_SEGMENT_BYTES,
        ..TopicConfig::default()
    };
    match directory.log(&name) {
        Some(log) => {
            log.set_config(config);
            Ok(log)
        }
        None => {
            let directory = Arc::clone(directory);
            offload(offload_to, move || directory.create(&name, METADATA_TOPIC_ID, config))
                .await
                .map_err(|error| StartError::Create(error.to_string()))?
                .map_err(|error| StartError::Create(error.to_string()))
        }
    }
}

pub(super) async fn open_store(
    log: Arc<Log>,
    environment: &Environment,
) -> Result<(LogStore, StateMachine), StartError> {
    // The entries and snapshots have users' credentials and mirrors' passwords. Older releases left them open.
    environment.disk.make_private(log.path());
    let snapshots = SnapshotDirectory::new(
        Arc::clone(&environment.disk),
        Arc::clone(&environment.offload),
        log.path(),
    );
    let state_machine = StateMachine::open(snapshots, Arc::clone(&environment.random)).await?;
    let store = LogStore::open(
        log,
        Arc::clone(&environment.disk),
        Arc::clone(&environment.offload),
        Arc::clone(&environment.clock),
        state_machine.covered(),
    )
    .await?;
    Ok((store, state_machine))
}

fn raft_config(timings: &RaftTimings) -> Result<Config, StartError> {
    let ms = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
    let config = Config {
        cluster_name: METADATA_TOPIC.to_owned(),
        heartbeat_interval: ms(timings.heartbeat),
        election_timeout_min: ms(timings.election_min),
        election_timeout_max: ms(timings.election_max),
        // openraft's own 200 ms are too short for a chunk on a slow disk.
        install_snapshot_timeout: 10_000,
        max_payload_entries: 64,
        // Greater than the interval of snapshots, or a snapshot would not end a lag.
        replication_lag_threshold: timings.snapshot_every * 2,
        snapshot_policy: SnapshotPolicy::LogsSinceLast(timings.snapshot_every),
        snapshot_max_chunk_size: 1 << 20,
        max_in_snapshot_log_to_keep: timings.keep_entries,
        // Enabled only once it is certain that no other process uses this node's directory.
        enable_elect: false,
        ..Config::default()
    };
    config.validate().map_err(|error| StartError::Raft(error.to_string()))
}
