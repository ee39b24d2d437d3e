//! One node from start to stop.
//!
//! A node starts in this order: it binds its listeners (so a busy port is reported before anything
//! is changed), opens and recovers the data directories, joins the quorum, and registers the
//! broker. Once the metadata that it has applied contains its own registration, the replicas start.
//! Once they have taken their roles, the broker asks to be unfenced and begins to answer. Earlier
//! requests of clients wait until then.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;

use crate::broker::activity::{Activity, Sampler};
use crate::broker::background::balancer::Balancer;
use crate::broker::background::cordons::Cordons;
use crate::broker::background::group_lag::FarEnds;
use crate::broker::background::lost_brokers::LostBrokers;
use crate::broker::background::mending::Mender;
use crate::broker::background::scrubber::Scrubber;
use crate::broker::background::verification::Verifications;
use crate::broker::config::ignored;
use crate::broker::config::{BrokerConfig, ListenerConfig, LiveConfig};
use crate::broker::connections::BrokerConnections;
use crate::broker::handlers::large::LargeResponses;
use crate::broker::handlers::{BrokerWork, Parts};
use crate::broker::health::{BrokerProbe, HealthProbe};
use crate::broker::history::group_history::{ADMIN_CLIENT, GroupHistory, Writer as HistoryWriter};
use crate::broker::metrics::{self, MetricsProbe, Rebalances};
use crate::broker::own_client::OwnClient;
use crate::broker::schemas::Schemas;
use crate::broker::search::Searches;
use crate::broker::security::entrances::{self, EntranceParts};
use crate::broker::security::visitors::Visitors;
use crate::broker::security::{Authority, Dialers, Entrances, Limits, Notices};
use crate::broker::start::broker_parts::BrokerParts;
use crate::broker::start::controller_link::ControllerLink;
use crate::broker::start::directories::{self, Directories};
use crate::broker::start::dynamic_listeners::{DynamicListeners, endpoint};
use crate::broker::start::entry::IntoService;
use crate::broker::start::open_files;
use crate::broker::start::seams::Seams;
use crate::broker::start::service::{Gate, NodeService};
use crate::broker::start::start_error::StartError;
use crate::broker::transactions::Transacting;
use crate::controller::lifecycle::{BrokerLifecycle, BrokerState};
use crate::controller::liveness::LivenessOptions;
use crate::controller::machine;
use crate::controller::membership::MembershipOptions;
use crate::controller::{
    Bootstrap, Controller, ControllerOptions, Environment, MemberNode, RaftTimings,
};
use crate::coordinator::groups::Groups;
use crate::net::server::{Class, Server as NetServer};
use crate::net::{HostPort, Listener, Network};
use crate::replication::Replicas;
use crate::storage::Offload;
use crate::types::{Clock, Random, watch};

/// The longest wait for leaders to move away from a broker that stops.
const CONTROLLED_SHUTDOWN_PATIENCE: Duration = Duration::from_secs(20);
/// The longest wait for requests under way when a node stops.
const DRAIN: Duration = Duration::from_secs(3);

/// A running node.
pub struct Server {
    config: Arc<BrokerConfig>,
    live: LiveConfig,
    listeners: Vec<(String, HostPort)>,
    net: Arc<NetServer>,
    controller: Arc<Controller>,
    broker: Option<Broker>,
    directories: Directories,
    schemas: Arc<Schemas>,
    entrances: Arc<Entrances>,
    notices: Arc<Notices>,
    visitors: Option<Arc<Visitors>>,
    network: Arc<dyn Network>,
    clock: Arc<dyn Clock>,
    offload: Arc<dyn Offload>,
    failure: watch::Sender<Option<String>>,
    tasks: JoinSet<()>,
}

/// The parts that only a broker has.
struct Broker {
    lifecycle: Arc<BrokerLifecycle>,
    replicas: Arc<Replicas>,
    groups: Arc<Groups>,
    transacting: Transacting,
    rebalances: Arc<Rebalances>,
    caught_up: watch::Receiver<bool>,
}

/// A listener that is bound but not served yet.
struct Bound {
    config: ListenerConfig,
    listener: Box<dyn Listener>,
}

impl Server {
    /// Starts a node. Returns once the node listens; it joins the cluster in the background.
    ///
    /// # Errors
    /// The reason why it does not start, with what to do about it.
    pub async fn start(config: BrokerConfig, seams: Seams) -> Result<Server, StartError> {
        for line in ignored::summary(&config.values.ignored).iter().chain(&config.remarks) {
            tracing::warn!("{line}");
        }
        let now_s = seams.clock.wall().0.div_euclid(1_000);
        entrances::check(&config.security, &config.listeners.inter_broker, now_s)
            .map_err(|error| StartError::Listener(error.to_string()))?;
        let dialers = Dialers::load(&config)?;
        let network = dialers.secure(&config, &seams.network, &seams.random);
        let plain_network = Arc::clone(&seams.network);
        let seams = Seams { network, ..seams };
        let bound = bind(&config, &seams).await?;
        let config = Arc::new(config);
        let directories = directories::open(&config, &seams).await?;
        let controller = start_controller(&config, &bound, &directories, &seams).await?;
        dialers.learn(&controller);
        let parts = EntranceParts {
            metadata: controller.metadata(),
            clock: Arc::clone(&seams.clock),
            random: Arc::clone(&seams.random),
            network: plain_network,
            notices: Arc::new(Notices::new(config.node_id)),
        };
        let notices = Arc::clone(&parts.notices);
        let entrances = Entrances::open(&config.security, parts)
            .map_err(|error| StartError::Listener(error.to_string()))?;
        let limits = open_files::within(seams.most_open_files, config.server_limits());
        let net = Arc::new(NetServer::new(limits, Arc::clone(&seams.clock)));
        let listeners: Vec<(String, HostPort)> = bound
            .iter()
            .map(|bound| (bound.config.name.clone(), bound.config.advertised.clone()))
            .collect();
        let itself = between_brokers(&config, &listeners).cloned();
        let client = OwnClient::new(
            "ottla-schemas",
            (config.node_id, itself),
            config.listeners.inter_broker.clone(),
            controller.metadata(),
            Arc::clone(&seams.network),
            Arc::clone(&seams.clock),
        );
        let mut server = Server {
            listeners,
            net,
            schemas: Schemas::new(client, controller.metadata(), Arc::clone(&seams.offload)),
            controller,
            broker: None,
            directories,
            entrances: Arc::clone(&entrances),
            notices: Arc::clone(&notices),
            visitors: None,
            network: Arc::clone(&seams.network),
            clock: Arc::clone(&seams.clock),
            offload: Arc::clone(&seams.offload),
            failure: watch::Sender::new(None),
            tasks: JoinSet::new(),
            live: LiveConfig::new(Arc::clone(&config)),
            config,
        };
        server.follow_configuration(seams.most_open_files);
        server.tasks.spawn(entrances.keep(server.live.clone(), dialers));
        let (controller, clock) = (Arc::clone(&server.controller), Arc::clone(&server.clock));
        server.tasks.spawn(notices.deliver(controller, clock));
        server.balance(&seams);
        server.serve(bound, &seams)?;
        server.watch_failures();
        Ok(server)
    }

    /// Puts values into effect that are set while the node runs.
    fn follow_configuration(&mut self, most_open_files: Option<u64>) {
        let metadata = self.controller.metadata();
        // Limits that were set before a restart hold from the first connection on.
        let within = move |limits| open_files::within(most_open_files, limits);
        self.net.set_limits(within(self.live.at(&metadata.image()).server_limits()));
        let (live, net, mut changes) =
            (self.live.clone(), Arc::clone(&self.net), self.live.subscribe());
        self.tasks.spawn(self.live.clone().follow(metadata));
        self.tasks.spawn(async move {
            while changes.changed().await.is_ok() {
                net.set_limits(within(live.current().server_limits()));
            }
        });
    }

    /// Starts to balance and heal the cluster while this node is the active controller.
    fn balance(&mut self, seams: &Seams) {
        if !self.config.is_controller {
            return;
        }
        let client = OwnClient::new(
            "ottla-balancer",
            (self.config.node_id, self.address_between_brokers().cloned()),
            self.config.listeners.inter_broker.clone(),
            self.controller.metadata(),
            Arc::clone(&seams.network),
            Arc::clone(&seams.clock),
        );
        let balancer = Balancer {
            live: self.live.clone(),
            controller: Arc::clone(&self.controller),
            client,
            offload: Arc::clone(&seams.offload),
            clock: Arc::clone(&seams.clock),
        };
        self.tasks.spawn(balancer.run());
    }

    fn serve(&mut self, bound: Vec<Bound>, seams: &Seams) -> Result<(), StartError> {
        let metadata = self.controller.metadata();
        let node_id = self.config.node_id;
        let link =
            ControllerLink::new(node_id, Arc::clone(&self.controller), Arc::clone(&seams.clock));
        let authority = self.authority();
        let random = || Arc::clone(&seams.random);
        self.visitors = authority.clone().map(|authority| self.visitors_of(authority, random()));
        let cordons = Arc::new(Cordons {
            node_id,
            live: self.live.clone(),
            directories: self.directories.data.clone(),
            metadata: Arc::clone(&metadata),
            controller: Arc::clone(&self.controller),
            clock: Arc::clone(&seams.clock),
        });
        let parts = Parts {
            config: Arc::clone(&self.config),
            live: self.live.clone(),
            controller: Arc::clone(&self.controller),
            link: Arc::new(link),
            metadata,
            clock: Arc::clone(&seams.clock),
            random: Arc::clone(&seams.random),
            loggers: Arc::clone(&seams.loggers),
            lost_brokers: Arc::new(LostBrokers::new(Arc::clone(&seams.clock))),
            authority: authority.clone(),
            delegation: self.entrances.delegation(),
            limits: self.limits(),
            large: LargeResponses::new(
                Arc::clone(self.net.response_budget()),
                Arc::clone(&seams.response_offload),
                Arc::clone(&seams.clock),
            ),
            cordons: self.config.is_broker.then(|| Arc::clone(&cordons)),
        };
        let controller_service = Arc::new(NodeService::new(
            parts.controller_service(),
            Gate::open(),
            Some(Arc::clone(&self.controller)),
        ));
        let broker_service = self.config.is_broker.then(|| {
            let metadata = Arc::clone(&parts.metadata);
            self.tasks.spawn(Arc::clone(&parts.lost_brokers).watch(metadata));
            let (history, rebalances) = GroupHistory::new();
            let writer = HistoryWriter {
                rebalances,
                metadata: Arc::clone(&parts.metadata),
                auto_create: parts.auto_create(),
                listener: self.config.listeners.inter_broker.clone(),
                clock: Arc::clone(&seams.clock),
                connections: BrokerConnections::new(
                    Arc::clone(&parts.metadata),
                    Arc::clone(&seams.network),
                    self.config.listeners.inter_broker.clone(),
                    ADMIN_CLIENT.to_owned(),
                ),
            };
            self.tasks.spawn(writer.run());
            let broker = self.start_broker(&bound, seams, history);
            let gate = Gate::closed();
            let verifications = self.start_verifying(&broker.replicas, seams);
            let activity = self.start_sampling(&broker, seams);
            self.start_asking_for_far_ends(&broker, seams);
            let searches = Searches::new(Arc::clone(&seams.offload), Arc::clone(&seams.clock));
            let work = BrokerWork {
                lifecycle: &broker.lifecycle,
                replicas: &broker.replicas,
                groups: &broker.groups,
                transacting: &broker.transacting,
                verifications: &verifications,
                activity: &activity,
                schemas: &self.schemas,
            };
            let service = parts.broker_service(&work, searches);
            // Other members of the quorum reach a pure broker at the listener that brokers use.
            let peers = (!self.config.is_controller).then(|| Arc::clone(&self.controller));
            let entry = IntoService {
                node_id: self.config.node_id,
                lifecycle: Arc::clone(&broker.lifecycle),
                replicas: Arc::clone(&broker.replicas),
                controller: Arc::clone(&self.controller),
                cordons: Arc::clone(&cordons),
                directories: self.directories.data.clone(),
                failure: self.failure.clone(),
                offload: Arc::clone(&seams.offload),
                gate: gate.clone(),
            };
            self.tasks.spawn(entry.run());
            self.tasks.spawn(cordons.run());
            self.tasks.spawn(Arc::clone(&self.schemas).follow(gate.clone()));
            self.broker = Some(broker);
            Arc::new(NodeService::new(service, gate, peers))
        });
        if !self.config.is_broker {
            self.tasks.spawn(Arc::clone(&self.schemas).follow(Gate::open()));
        }
        let open: Vec<ListenerConfig> = of_brokers(&bound).cloned().collect();
        for Bound { config, listener } in bound {
            // As in Kafka, clients cannot keep out brokers that have a listener of their own, and
            // controllers are counted separately.
            let is_inter_broker = config.name == self.config.listeners.inter_broker;
            let class = match config.is_controller {
                true => Class::Apart,
                false if is_inter_broker && open.len() > 1 => Class::Exempt,
                false => Class::Limited,
            };
            let service = match (&broker_service, config.is_controller) {
                (Some(service), false) => Arc::clone(service),
                _ => Arc::clone(&controller_service),
            };
            let entrance = self.entrances.of(&self.config.security, &config.name);
            let entrance = entrance.map_err(|error| StartError::Listener(error.to_string()))?;
            self.net.listen(&config.name, class, listener, entrance, service);
        }
        if let (Some(broker), Some(service)) = (&self.broker, broker_service) {
            let listeners = DynamicListeners {
                live: self.live.clone(),
                server: Arc::clone(&self.net),
                service,
                network: Arc::clone(&seams.network),
                lifecycle: Arc::clone(&broker.lifecycle),
                entrances: Arc::clone(&self.entrances),
                open,
            };
            self.tasks.spawn(listeners.run());
        }
        Ok(())
    }

    /// Returns what keeps clients to their quotas.
    fn limits(&mut self) -> Arc<Limits> {
        let metadata = self.controller.metadata();
        let limits = Arc::new(Limits::new(Arc::clone(&self.clock), metadata));
        let net = Arc::clone(&self.net);
        let follow = Arc::clone(&limits).follow(move |quotas| net.set_quotas(quotas));
        self.tasks.spawn(follow);
        limits
    }

    fn visitors_of(&mut self, authority: Arc<Authority>, random: Arc<dyn Random>) -> Arc<Visitors> {
        let (accounts, mut keeping) = self.entrances.accounts(&self.config.security);
        self.tasks.spawn(async move { while keeping.join_next().await.is_some() {} });
        let (clock, offload) = (Arc::clone(&self.clock), Arc::clone(&self.offload));
        Arc::new(Visitors::new(authority, accounts, clock, offload, random))
    }

    fn authority(&self) -> Option<Arc<Authority>> {
        let access = self.config.security.access.clone()?;
        let metadata = self.controller.metadata();
        let (clock, notices) = (Arc::clone(&self.clock), Arc::clone(&self.notices));
        Some(Arc::new(Authority::new(access, metadata, clock, notices)))
    }

    fn start_broker(&mut self, bound: &[Bound], seams: &Seams, history: GroupHistory) -> Broker {
        let parts = BrokerParts {
            config: &self.config,
            live: &self.live,
            controller: &self.controller,
            directories: &self.directories,
            seams,
        };
        let lifecycle = parts.lifecycle(of_brokers(bound).map(endpoint).collect());
        let replicas = parts.replicas(&lifecycle);
        parts.work_in_background(&lifecycle, &replicas, &mut self.tasks);
        self.tasks.spawn(parts.watch_for_failed_directories(self.failure.clone()));
        self.tasks.spawn(open_files::share(
            seams.most_open_files,
            Arc::clone(&seams.disk),
            Arc::clone(&seams.offload),
            Arc::clone(&self.net),
        ));
        let caught_up = parts.follow_catching_up(&lifecycle, &mut self.tasks);
        let rebalances = Arc::new(Rebalances::default());
        let groups = parts.groups(&replicas, history, Arc::clone(&rebalances));
        let transacting = parts.transactions(&replicas, &groups, &mut self.tasks);
        Broker { lifecycle, replicas, groups, transacting, rebalances, caught_up }
    }

    /// Starts to record the broker's traffic for the console.
    fn start_sampling(&mut self, broker: &Broker, seams: &Seams) -> Arc<Activity> {
        let activity = Arc::<Activity>::default();
        let sampler = Sampler {
            activity: Arc::clone(&activity),
            replicas: Arc::clone(&broker.replicas),
            groups: Arc::clone(&broker.groups),
            clock: Arc::clone(&seams.clock),
            offload: Arc::clone(&seams.offload),
        };
        self.tasks.spawn(sampler.run());
        activity
    }

    /// Starts to ask for the log ends of partitions that groups read and that are only on other
    /// brokers.
    fn start_asking_for_far_ends(&mut self, broker: &Broker, seams: &Seams) {
        let Some(itself) = self.address_between_brokers() else { return };
        let far_ends = FarEnds::new(
            Arc::clone(&broker.groups),
            (self.config.node_id, itself.clone()),
            Arc::clone(&seams.network),
            Arc::clone(&seams.clock),
            Arc::clone(&seams.offload),
        );
        self.tasks.spawn(far_ends.run());
    }

    /// Starts to verify segments, in the background and on demand.
    fn start_verifying(&mut self, replicas: &Arc<Replicas>, seams: &Seams) -> Arc<Verifications> {
        let directories = self.directories.data.clone();
        let mender: Arc<dyn Mender> = Arc::clone(replicas) as _;
        let scrubber = Scrubber {
            directories: directories.clone(),
            mender: Arc::clone(&mender),
            offload: Arc::clone(&seams.offload),
            clock: Arc::clone(&seams.clock),
            live: self.live.clone(),
        };
        self.tasks.spawn(scrubber.run());
        let first_id = i64::try_from(seams.random.below(1 << 40)).unwrap_or(1);
        let offload = Arc::clone(&seams.offload);
        let verifications = Verifications::new(directories, mender, offload, first_id);
        self.tasks.spawn(Arc::clone(&verifications).run());
        verifications
    }

    /// Stops the node if any part of it fails for good.
    fn watch_failures(&mut self) {
        let mut failures = vec![self.controller.failure()];
        failures.extend(self.broker.as_ref().map(|broker| broker.lifecycle.failure()));
        for mut failure in failures {
            let failed = self.failure.clone();
            self.tasks.spawn(async move {
                if let Ok(reason) = failure.wait_for(Option::is_some).await {
                    failed.send_replace(reason.clone());
                }
            });
        }
        if let Some(broker) = &self.broker {
            let (replicas, failed) = (Arc::clone(&broker.replicas), self.failure.clone());
            self.tasks.spawn(async move {
                failed.send_replace(Some(replicas.failed().await));
            });
        }
    }

    /// Returns the address at which other brokers reach this node, if it is a broker.
    pub fn address_between_brokers(&self) -> Option<&HostPort> {
        between_brokers(&self.config, &self.listeners)
    }

    /// Returns the listeners by name, with their addresses.
    pub fn listeners(&self) -> &[(String, HostPort)] {
        &self.listeners
    }

    /// Returns, with the reason, once the node cannot go on.
    pub async fn failed(&self) -> String {
        let mut failure = self.failure.subscribe();
        match failure.wait_for(Option::is_some).await {
            Ok(reason) => reason.clone().unwrap_or_default(),
            Err(_) => std::future::pending().await,
        }
    }

    /// Follows the broker's state. `None` if this node is no broker.
    pub fn broker_state(&self) -> Option<watch::Receiver<BrokerState>> {
        self.broker.as_ref().map(|broker| broker.lifecycle.state())
    }

    /// Returns this node's replicas, for code in the same process that inspects a node. `None` if
    /// it is no broker.
    pub fn replicas(&self) -> Option<&Arc<Replicas>> {
        self.broker.as_ref().map(|broker| &broker.replicas)
    }

    /// Returns this node's part in the quorum, for code in the same process that inspects a node.
    pub fn controller(&self) -> &Arc<Controller> {
        &self.controller
    }

    /// Returns the network by which this node reaches the others. Its connections are secured as the
    /// others' listeners ask.
    pub fn network(&self) -> &Arc<dyn Network> {
        &self.network
    }

    /// The listeners' entrances, with their certificates.
    pub(crate) fn entrances(&self) -> &Arc<Entrances> {
        &self.entrances
    }

    /// Returns what lets users in who come over HTTP; none if everybody may do everything.
    pub(crate) fn visitors(&self) -> Option<Arc<Visitors>> {
        self.visitors.clone()
    }

    /// Returns the schema registry on this node.
    pub fn schemas(&self) -> &Arc<Schemas> {
        &self.schemas
    }

    /// Returns this node's configuration, as it changes.
    pub fn configuration(&self) -> &LiveConfig {
        &self.live
    }

    /// Returns a probe of this node's state, for health checks.
    pub fn health_probe(&self) -> HealthProbe {
        HealthProbe {
            node_id: self.config.node_id,
            is_controller: self.config.is_controller,
            controller: Arc::clone(&self.controller),
            broker: self.broker.as_ref().map(|broker| BrokerProbe {
                lifecycle: Arc::clone(&broker.lifecycle),
                caught_up: broker.caught_up.clone(),
                directories: self.directories.data.clone(),
            }),
        }
    }

    /// Returns a probe of this node's metrics.
    pub fn metrics_probe(&self) -> MetricsProbe {
        let sources = metrics::Sources {
            health: self.health_probe(),
            net: Arc::clone(&self.net),
            directories: self.directories.clone(),
            broker: self.broker.as_ref().map(|broker| metrics::BrokerSources {
                replicas: Arc::clone(&broker.replicas),
                groups: Arc::clone(&broker.groups),
                transactions: Arc::clone(&broker.transacting.transactions),
                rebalances: Arc::clone(&broker.rebalances),
            }),
            clock: Arc::clone(&self.clock),
            entrances: Arc::clone(&self.entrances),
        };
        MetricsProbe::new(sources, Arc::clone(&self.offload))
    }

    /// Stops in order: leaders move away, requests under way are finished, logs are closed. A node
    /// that has failed does not wait for its leaders to move.
    pub async fn stop(mut self) {
        let has_failed = self.failure.borrow().is_some();
        if let Some(broker) = &self.broker
            && self.config.controlled_shutdown
            && !has_failed
            && broker.lifecycle.broker_epoch().is_some()
            && !broker.lifecycle.shutdown(CONTROLLED_SHUTDOWN_PATIENCE).await
        {
            tracing::warn!("stopping before all leaders have moved: the others elect new ones");
        }
        self.tasks.shutdown().await;
        if let Some(broker) = &self.broker {
            // Members that wait for others would keep their connections open.
            broker.groups.stop().await;
            broker.transacting.transactions.stop().await;
        }
        self.net.shutdown(DRAIN).await;
        if let Some(broker) = &self.broker {
            broker.replicas.stop().await;
        }
        self.controller.shutdown().await;
        for directory in self.directories.all() {
            if directory.is_offline() {
                tracing::warn!(path = %directory.path().display(), "the directory has failed: it is not closed");
            } else if let Err(error) = directory.close().await {
                tracing::error!(path = %directory.path().display(), %error, "the directory could not be closed: it is checked at the next start");
            }
        }
        tracing::info!("stopped");
    }
}

/// Returns the address at which other brokers reach this node, if it is a broker.
fn between_brokers<'a>(
    config: &BrokerConfig,
    listeners: &'a [(String, HostPort)],
) -> Option<&'a HostPort> {
    let mut listeners = listeners.iter().filter(|_| config.is_broker);
    listeners.find(|(name, _)| *name == config.listeners.inter_broker).map(|(_, address)| address)
}

/// Returns the listeners that are not for controllers.
fn of_brokers(bound: &[Bound]) -> impl Iterator<Item = &ListenerConfig> {
    bound.iter().map(|bound| &bound.config).filter(|listener| !listener.is_controller)
}

async fn bind(config: &BrokerConfig, seams: &Seams) -> Result<Vec<Bound>, StartError> {
    let mut all = Vec::new();
    for listener in &config.listeners.all {
        let mut config = listener.clone();
        let failed = |error| StartError::bind(&listener.name, &listener.bind, error);
        let bound = seams.network.bind(&listener.bind).await.map_err(failed)?;
        if config.advertised.port == 0 {
            config.advertised.port = bound.local_addr().map_err(failed)?.port();
        }
        all.push(Bound { config, listener: bound });
    }
    Ok(all)
}

async fn start_controller(
    config: &BrokerConfig,
    bound: &[Bound],
    directories: &Directories,
    seams: &Seams,
) -> Result<Arc<Controller>, StartError> {
    let peers = bound.iter().find(|bound| bound.config.name == config.listeners.inter_broker);
    let advertised = peers.or(bound.first()).map(|bound| bound.config.advertised.clone());
    let address = config.controller_address.clone().or(advertised);
    let address = address.unwrap_or_else(|| HostPort::new("", 0));
    let voters = config.voters.iter().map(|voter| MemberNode {
        node_id: voter.node_id,
        host: voter.address.host.clone(),
        port: voter.address.port,
    });
    let defaults = (LivenessOptions::default(), MembershipOptions::default());
    let options = ControllerOptions {
        node_id: config.node_id,
        host: address.host,
        port: address.port,
        voters: voters.collect(),
        bootstrap: Bootstrap {
            servers: config.bootstrap_servers.clone(),
            is_controller: config.is_controller,
            joins_voters: config.joins_voters,
        },
        build: seams.build.clone(),
        directory: Arc::clone(&directories.metadata),
        decisions: machine::Options {
            num_partitions: config.num_partitions,
            default_replication_factor: config.default_replication_factor,
            node_id: config.node_id,
            broker_defaults: config.inherited(),
            copied: directories.metadata.former_cluster_id().zip(directories.metadata.cluster_id()),
            preferred_leader_delay: match config.auto_leader_rebalance {
                true => config.preferred_leader_delay,
                false => Duration::MAX,
            },
        },
        liveness: LivenessOptions { session: config.session_timeout, ..defaults.0 },
        membership: MembershipOptions { replace_after: config.replace_voter_after, ..defaults.1 },
        raft: RaftTimings {
            election_min: config.election_timeout / 2,
            election_max: config.election_timeout,
            heartbeat: config.election_timeout / 6,
            snapshot_every: config.snapshot_entries,
            // For members that lag a little.
            keep_entries: config.snapshot_entries / 5,
        },
    };
    let environment = Environment {
        network: Arc::clone(&seams.network),
        clock: Arc::clone(&seams.clock),
        random: Arc::clone(&seams.random),
        offload: Arc::clone(&seams.quorum_offload),
        disk: Arc::clone(&seams.disk),
    };
    Ok(Controller::start(options, environment).await?)
}
