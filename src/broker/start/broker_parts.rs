//! Makes the parts that only a broker has, and starts their work in the background.

use std::sync::Arc;

use tokio::sync::mpsc;
use tokio::task::JoinSet;

use crate::health::watch_catching_up;
use crate::metrics::Rebalances;
use crate::start::isr_link::{IsrLink, Waiting};
use crate::start::remote_storage::RemoteParts;
use crate::start::this_broker::{ThisBroker, log_required_quorum};
use ottla_config::{BrokerConfig, LiveConfig};
use ottla_controller::Controller;
use ottla_controller::lifecycle::{BrokerLifecycle, LifecycleOptions};
use ottla_controller::machine::RegisterBroker;
use ottla_controller::peer::build::CONFIRMED_EPOCHS;
use ottla_coordinator::group::GroupConfig;
use ottla_coordinator::group::command::Effect;
use ottla_coordinator::group_coordinator::GroupCoordinator;
use ottla_coordinator::shard::ShardSeams;
use ottla_coordinator::share_coordinator::ShareCoordinator;
use ottla_coordinator::transaction::TransactionConfig;
use ottla_coordinator::transaction_coordinator::TransactionCoordinator;
use ottla_handlers::Parts;
use ottla_metadata::{Endpoint, features};
use ottla_mirror::source::SourceSeams;
use ottla_mirror::{MirrorDriver, MirrorFetcher};
use ottla_net::server::Server as NetServer;
use ottla_net::{HostPort, Network};
use ottla_node::activity::{Activity, Sampler};
use ottla_node::background::assignors::Assignors;
use ottla_node::background::cleaner::Cleaner;
use ottla_node::background::failed_directories::FailedDirectories;
use ottla_node::background::full_directories::{FullDirectories, Fullness};
use ottla_node::background::group_lag::FarEnds;
use ottla_node::background::housekeeping::{self, LONGEST_PAUSE};
use ottla_node::background::known_brokers;
use ottla_node::background::lag_times::LagTimes;
use ottla_node::background::log_ends::LogEndReports;
use ottla_node::background::mending::Mender;
use ottla_node::background::scrubber::Scrubber;
use ottla_node::background::verification::Verifications;
use ottla_node::connections::BrokerConnections;
use ottla_node::directories::Directories;
use ottla_node::history::group_history::GroupHistory;
use ottla_node::open_files;
use ottla_node::own_client::OwnClient;
use ottla_node::seams::Seams;
use ottla_node::security::Notices;
use ottla_node::transactions::TransactionServices;
use ottla_node::transactions::enrolment::Enrolment;
use ottla_node::transactions::marker_sender::MarkerSender;
use ottla_node::transactions::markers::Markers;
use ottla_remote_store::Bucket;
use ottla_replication::{ReplicaOptions, Replicas, ReplicasParts};
use ottla_shares::context::ShareContext;
use ottla_shares::dead_letters::DeadLetters;
use ottla_shares::initializer::Initializer;
use ottla_shares::state_client::ShareStateClient;
use ottla_shares::{SharePartitions, ShareServices};
use ottla_tiering::RemoteServices;
use ottla_types::{Monotonic, watch};

/// The large streams groups that may wait for their assignor. More ask again later.
const WAITING_ASSIGNMENTS: usize = 256;

/// The parts that only a broker has.
pub(super) struct Broker {
    pub lifecycle: Arc<BrokerLifecycle>,
    pub replicas: Arc<Replicas>,
    pub groups: Arc<GroupCoordinator>,
    pub lag_times: Arc<LagTimes>,
    pub transaction_services: TransactionServices,
    pub shares: ShareServices,
    pub rebalances: Arc<Rebalances>,
    pub caught_up: watch::Receiver<bool>,
    pub mirror_driver: Arc<MirrorDriver>,
    pub remote: RemoteServices,
}

/// The parts of the node that a broker is built on.
pub(super) struct BrokerParts<'a> {
    pub config: &'a BrokerConfig,
    pub live: &'a LiveConfig,
    pub controller: &'a Arc<Controller>,
    pub directories: &'a Directories,
    pub seams: &'a Seams,
    /// The network without this node's credentials.
    pub plain_network: &'a Arc<dyn Network>,
    pub notices: &'a Arc<Notices>,
    pub address_between_brokers: Option<&'a HostPort>,
    /// None if the broker has no store for tiered topics.
    pub bucket: Option<&'a Arc<Bucket>>,
}

impl BrokerParts<'_> {
    /// Starts the broker's registration, its replicas, its coordinators and their work in the
    /// background. `failure` learns if the node cannot go on.
    pub fn start(
        &self,
        endpoints: Vec<Endpoint>,
        history: GroupHistory,
        parts: &Parts,
        net: &Arc<NetServer>,
        failure: &watch::Sender<Option<String>>,
        tasks: &mut JoinSet<()>,
    ) -> Broker {
        let lifecycle = self.lifecycle(endpoints);
        let replicas = self.replicas(&lifecycle, tasks);
        self.work_in_background(&lifecycle, &replicas, tasks);
        tasks.spawn(self.watch_for_failed_directories(failure.clone()));
        tasks.spawn(open_files::share(
            self.seams.most_open_files,
            Arc::clone(&self.seams.disk),
            Arc::clone(&self.seams.offload),
            Arc::clone(net),
        ));
        let caught_up = self.follow_catching_up(&lifecycle, tasks);
        let rebalances = Arc::new(Rebalances::default());
        let shares = self.shares(&replicas, parts, net);
        let share_state = Arc::clone(&shares.state);
        let groups = self.groups(&replicas, history, Arc::clone(&rebalances), share_state, tasks);
        let transaction_services = self.transactions(&replicas, &groups, tasks);
        let mirror_driver = self.mirror_driver(&replicas, parts, tasks);
        let remote = self.remote(&replicas, parts, tasks);
        Broker {
            lifecycle,
            replicas,
            groups,
            lag_times: Arc::default(),
            transaction_services,
            shares,
            rebalances,
            caught_up,
            mirror_driver,
            remote,
        }
    }

    /// Starts tiered storage.
    fn remote(
        &self,
        replicas: &Arc<Replicas>,
        parts: &Parts,
        tasks: &mut JoinSet<()>,
    ) -> RemoteServices {
        let Self { live, controller, directories, seams, .. } = self;
        let (auto_create, own_client) = (parts.auto_create(), self.own_client("ottla-manifest"));
        let remote =
            RemoteParts { live, seams, directories, controller, replicas, auto_create, own_client };
        remote.start(self.bucket, |purpose| self.connections(purpose), tasks)
    }

    /// Starts to fetch the mirrored partitions that this broker leads, once there are any.
    fn mirror_driver(
        &self,
        replicas: &Arc<Replicas>,
        parts: &Parts,
        tasks: &mut JoinSet<()>,
    ) -> Arc<MirrorDriver> {
        let seams = SourceSeams {
            network: Arc::clone(self.plain_network),
            clock: Arc::clone(&self.seams.clock),
            random: Arc::clone(&self.seams.random),
            offload: Arc::clone(&self.seams.offload),
        };
        let fetcher = MirrorFetcher::new(Arc::clone(replicas), seams, Arc::clone(self.notices));
        tasks.spawn(Arc::clone(&fetcher).run());
        tasks.spawn(Arc::clone(&fetcher).store_halts(Arc::clone(self.controller)));
        Arc::new(MirrorDriver {
            node_id: self.config.node_id,
            live: self.live.clone(),
            metadata: Arc::clone(&parts.metadata),
            controller: Arc::clone(self.controller),
            link: Arc::clone(&parts.link),
            replicas: Arc::clone(replicas),
            fetcher,
            client: self.own_client("ottla-mirror"),
            clock: Arc::clone(&self.seams.clock),
            findings: Default::default(),
        })
    }

    fn own_client(&self, name: &'static str) -> OwnClient {
        OwnClient::new(
            name,
            (self.config.node_id, self.address_between_brokers.cloned()),
            self.config.listeners.inter_broker.clone(),
            self.controller.metadata(),
            Arc::clone(&self.seams.network),
            Arc::clone(&self.seams.clock),
        )
    }

    /// Starts to record the broker's traffic for the console.
    pub fn start_sampling(&self, broker: &Broker, tasks: &mut JoinSet<()>) -> Arc<Activity> {
        let activity = Arc::<Activity>::default();
        let sampler = Sampler {
            activity: Arc::clone(&activity),
            replicas: Arc::clone(&broker.replicas),
            groups: Arc::clone(&broker.groups),
            clock: Arc::clone(&self.seams.clock),
            offload: Arc::clone(&self.seams.offload),
        };
        tasks.spawn(sampler.run());
        activity
    }

    /// Starts to ask for the log ends of partitions that groups read and that are only on other
    /// brokers.
    pub fn start_fetching_far_ends(
        &self,
        broker: &Broker,
        itself: &HostPort,
        tasks: &mut JoinSet<()>,
    ) {
        let far_ends = FarEnds::new(
            (Arc::clone(&broker.groups), Arc::clone(&broker.shares.coordinator)),
            self.controller.metadata(),
            (self.config.node_id, itself.clone()),
            Arc::clone(&self.seams.network),
            Arc::clone(&self.seams.clock),
            Arc::clone(&self.seams.offload),
        );
        tasks.spawn(far_ends.run(Arc::clone(&broker.lag_times)));
    }

    /// Starts to verify segments, in the background and on demand.
    pub fn start_verifying(
        &self,
        replicas: &Arc<Replicas>,
        tasks: &mut JoinSet<()>,
    ) -> Arc<Verifications> {
        let directories = self.directories.data.clone();
        let mender: Arc<dyn Mender> = Arc::clone(replicas) as _;
        let scrubber = Scrubber {
            directories: directories.clone(),
            mender: Arc::clone(&mender),
            offload: Arc::clone(&self.seams.offload),
            clock: Arc::clone(&self.seams.clock),
            live: self.live.clone(),
        };
        tasks.spawn(scrubber.run());
        let first_id = i64::try_from(self.seams.random.below(1 << 40)).unwrap_or(1);
        let offload = Arc::clone(&self.seams.offload);
        let verifications = Verifications::new(directories, mender, offload, first_id);
        tasks.spawn(Arc::clone(&verifications).run());
        verifications
    }

    /// Begins to register the broker, with these endpoints.
    fn lifecycle(&self, endpoints: Vec<Endpoint>) -> Arc<BrokerLifecycle> {
        let Self { config, controller, directories, seams, .. } = self;
        let store = self.bucket.map(|_| features::of_remote_store());
        let users = config.security.access.as_ref().map(|_| features::of_forwarded_users());
        let confirms =
            (seams.build.newest >= CONFIRMED_EPOCHS).then(features::of_confirm_leadership);
        let abilities =
            [store, users, confirms, Some(features::of_share_leases())].into_iter().flatten();
        let registration = RegisterBroker {
            node_id: config.node_id,
            cluster_id: directories.metadata.cluster_id(),
            incarnation: controller.process(),
            endpoints,
            rack: config.rack.clone(),
            directories: directories.registered(),
            has_offline_directories: !directories.unopened.is_empty(),
            features: seams.build.features.iter().cloned().chain(abilities).collect(),
        };
        let options = LifecycleOptions {
            registration,
            heartbeat: config.heartbeat_interval,
            session: config.session_timeout,
            directories: directories.all(),
            offload: Arc::clone(&seams.offload),
        };
        let clock = Arc::clone(&seams.clock);
        Arc::new(BrokerLifecycle::start(options, Arc::clone(controller), clock))
    }

    fn replicas(&self, lifecycle: &Arc<BrokerLifecycle>, tasks: &mut JoinSet<()>) -> Arc<Replicas> {
        let Self { config, live, controller, directories, seams, .. } = self;
        let alter_isr = Arc::new(IsrLink {
            node_id: config.node_id,
            controller: Arc::clone(controller),
            lifecycle: Arc::clone(lifecycle),
            clock: Arc::clone(&seams.clock),
            waiting: Waiting::default(),
        });
        tasks.spawn(Arc::clone(&alter_isr).send());
        Replicas::new(ReplicasParts {
            node: config.node_id,
            directories: directories.data.clone(),
            unopened: directories.unopened.clone(),
            metadata: controller.metadata(),
            alter_isr,
            network: Arc::clone(&seams.network),
            offload: Arc::clone(&seams.offload),
            clock: Arc::clone(&seams.clock),
            host: Arc::new(ThisBroker {
                live: LiveConfig::clone(live),
                lifecycle: Arc::clone(lifecycle),
                controller: Arc::clone(controller),
            }),
            options: replica_options(config),
        })
    }

    /// Starts the coordinators of groups. They tell `history` and `rebalances` of each rebalance, and
    /// change the durable state of share groups through `state`.
    fn groups(
        &self,
        replicas: &Arc<Replicas>,
        history: GroupHistory,
        rebalances: Arc<Rebalances>,
        state: Arc<ShareStateClient>,
        tasks: &mut JoinSet<()>,
    ) -> Arc<GroupCoordinator> {
        let Self { config, seams, .. } = self;
        let shards =
            ShardSeams { clock: Arc::clone(&seams.clock), offload: Arc::clone(&seams.offload) };
        let (queue, jobs) = mpsc::unbounded_channel();
        let (assigning, assignments) = mpsc::channel(WAITING_ASSIGNMENTS);
        let perform = move |effect| match effect {
            Effect::Rebalanced(rebalance) => {
                rebalances.note(rebalance.cause);
                history.remember(rebalance);
            }
            // The receiver ends with the node.
            Effect::ChangeShareState(job) => queue.send(job).unwrap_or_default(),
            Effect::AssignTasks(job) => assigning.try_send(job).unwrap_or_default(),
        };
        let groups = GroupCoordinator::new(
            Arc::clone(replicas),
            shards,
            config.groups.shard.clone(),
            GroupConfig {
                node_id: config.node_id,
                expires_from: self.expires_from(),
                ..config.groups.group.clone()
            },
            Arc::clone(&seams.random),
            perform,
        );
        tasks.spawn(Initializer { groups: Arc::clone(&groups), state }.run(jobs));
        let assignors =
            Assignors { groups: Arc::clone(&groups), offload: Arc::clone(&seams.offload) };
        tasks.spawn(assignors.run(assignments));
        groups.start();
        groups
    }

    /// Starts the share coordinators. Share partitions are loaded when members fetch from them.
    fn shares(&self, replicas: &Arc<Replicas>, parts: &Parts, net: &NetServer) -> ShareServices {
        let Self { config, controller, seams, .. } = self;
        let shards =
            ShardSeams { clock: Arc::clone(&seams.clock), offload: Arc::clone(&seams.offload) };
        let (options, state) = (config.shares.shard.clone(), config.shares.state.clone());
        let coordinator = ShareCoordinator::new(Arc::clone(replicas), shards, options, state);
        let state = ShareStateClient::new(
            config.node_id,
            controller.metadata(),
            Arc::clone(&coordinator),
            self.connections("share-state"),
            parts.auto_create(),
        );
        let dead_letters = DeadLetters::new(
            self.connections("dead-letters"),
            Arc::clone(&parts.link),
            Arc::clone(&seams.offload),
            (config.num_partitions, config.default_replication_factor),
        );
        let context = ShareContext::new(
            Arc::clone(replicas),
            Arc::clone(&state),
            (Arc::clone(&seams.clock), Arc::clone(&seams.offload)),
            config.shares.defaults.clone(),
            Arc::clone(net.response_budget()),
        );
        let partitions = SharePartitions::new(context, dead_letters);
        coordinator.start();
        ShareServices { coordinator, state, partitions }
    }

    /// The time before which nothing is compacted or expires, so that a restored backup keeps what it has.
    fn expires_from(&self) -> Monotonic {
        self.seams.clock.monotonic().plus(self.config.initial_expiry_delay.min(LONGEST_PAUSE))
    }

    /// Connections to other brokers. Their client id says what they are for.
    fn connections(&self, purpose: &str) -> BrokerConnections {
        let client_id = format!("ottla-{purpose}-{}", self.config.node_id);
        let listener = self.config.listeners.inter_broker.clone();
        let network = Arc::clone(&self.seams.network);
        BrokerConnections::new(self.controller.metadata(), network, listener, client_id)
    }

    /// Starts the coordinators of transactions, and to send the markers that end these.
    fn transactions(
        &self,
        replicas: &Arc<Replicas>,
        groups: &Arc<GroupCoordinator>,
        tasks: &mut JoinSet<()>,
    ) -> TransactionServices {
        let Self { config, controller, seams, .. } = self;
        let shards =
            ShardSeams { clock: Arc::clone(&seams.clock), offload: Arc::clone(&seams.offload) };
        let (queue, markings) = mpsc::unbounded_channel();
        let transactions = TransactionCoordinator::new(
            Arc::clone(replicas),
            shards,
            config.transactions.shard.clone(),
            TransactionConfig {
                expires_from: self.expires_from(),
                ..config.transactions.transaction.clone()
            },
            // The receiver ends with the node.
            move |marking| queue.send(marking).unwrap_or_default(),
        );
        let markers = Markers {
            replicas: Arc::clone(replicas),
            groups: Arc::clone(groups),
            clock: Arc::clone(&seams.clock),
        };
        let sender = MarkerSender {
            node_id: config.node_id,
            metadata: controller.metadata(),
            transactions: Arc::clone(&transactions),
            connections: self.connections("transactions"),
            markers: markers.clone(),
        };
        tasks.spawn(sender.run(markings));
        let enrolment = Enrolment {
            owners: self.config.security.access.as_ref().map(|_| Default::default()),
            node_id: config.node_id,
            metadata: controller.metadata(),
            transactions: Arc::clone(&transactions),
            connections: self.connections("transactions"),
        };
        transactions.start();
        TransactionServices { transactions, enrolment: Arc::new(enrolment), markers }
    }

    /// Starts to trim, compact and flush logs, and to report their ends and full disks.
    fn work_in_background(
        &self,
        lifecycle: &Arc<BrokerLifecycle>,
        replicas: &Arc<Replicas>,
        tasks: &mut JoinSet<()>,
    ) {
        let Self { config, live, controller, directories, seams, .. } = self;
        let reports = LogEndReports {
            node_id: config.node_id,
            directories: directories.data.clone(),
            metadata: controller.metadata(),
            controller: Arc::clone(controller),
            lifecycle: Arc::clone(lifecycle),
            clock: Arc::clone(&seams.clock),
        };
        tasks.spawn(reports.run());
        let filling = FullDirectories {
            node_id: config.node_id,
            fullness: Fullness::of(&directories.data),
            metadata: controller.metadata(),
            controller: Arc::clone(controller),
            clock: Arc::clone(&seams.clock),
        };
        tasks.spawn(filling.run());
        tasks.spawn(known_brokers::run(
            config.node_id,
            Arc::clone(lifecycle),
            Arc::clone(controller),
        ));
        let live = LiveConfig::clone(live);
        tasks.spawn(log_required_quorum(
            live.clone(),
            Arc::clone(lifecycle),
            Arc::clone(controller),
        ));
        tasks.spawn(housekeeping::run(
            Arc::clone(replicas),
            Arc::clone(&seams.clock),
            live.clone(),
        ));
        let cleaner = Cleaner {
            replicas: Arc::clone(replicas),
            clock: Arc::clone(&seams.clock),
            random: Arc::clone(&seams.random),
            offload: Arc::clone(&seams.offload),
            live,
            compacts_from: self.expires_from(),
        };
        tasks.spawn(cleaner.run());
    }

    /// Tells the controller of directories that have failed. `failure` learns if the node cannot go
    /// on without them.
    fn watch_for_failed_directories(
        &self,
        failure: watch::Sender<Option<String>>,
    ) -> impl Future<Output = ()> + Send + use<> {
        let failing = FailedDirectories {
            node_id: self.config.node_id,
            directories: self.directories.clone(),
            metadata: self.controller.metadata(),
            controller: Arc::clone(self.controller),
            clock: Arc::clone(&self.seams.clock),
            offload: Arc::clone(&self.seams.offload),
            failure,
        };
        failing.run()
    }

    /// Returns a receiver that is true once all replicas of this broker are in sync.
    fn follow_catching_up(
        &self,
        lifecycle: &BrokerLifecycle,
        tasks: &mut JoinSet<()>,
    ) -> watch::Receiver<bool> {
        let caught_up = watch::Sender::new(false);
        let receiver = caught_up.subscribe();
        let fullness = Fullness::of(&self.directories.data);
        let metadata = self.controller.metadata();
        let (node, state) = (self.config.node_id, lifecycle.state());
        tasks.spawn(watch_catching_up(node, state, fullness, metadata, caught_up));
        receiver
    }
}

fn replica_options(config: &BrokerConfig) -> ReplicaOptions {
    ReplicaOptions {
        lag_max: config.replica.lag_time_max,
        fetch_wait_max: config.replica.fetch_wait_max,
        fetch_min_bytes: config.replica.fetch_min_bytes,
        fetch_max_bytes: config.replica.fetch_max_bytes,
        fetch_response_max_bytes: config.replica.fetch_response_max_bytes,
        socket_timeout: config.replica.socket_timeout,
        inter_broker_listener: config.listeners.inter_broker.clone(),
        rack_aware_reads: config.replica.rack_aware_reads,
        ..ReplicaOptions::default()
    }
}
