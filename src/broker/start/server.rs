//! One node from start to stop.
//!
//! A node starts in this order: it binds its listeners (so a busy port is reported before anything
//! is changed), takes over what Kafka left, opens and recovers the data directories, joins the
//! quorum, and registers the broker. Once the metadata that it has applied contains its own registration, the replicas start.
//! Once they have taken their roles, the broker asks to be unfenced and begins to answer. Earlier
//! requests of clients wait until then.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use tokio::task::JoinSet;

use crate::health::{BrokerProbe, HealthProbe};
use crate::metrics::{self, MetricsProbe};
use crate::start::binding::{Bound, bind};
use crate::start::bootstrap::{self, Bootstrapping};
use crate::start::broker_parts::Broker;
use crate::start::directories;
use crate::start::quorum::start_controller;
use crate::start::remote_storage::open_bucket;
use crate::start::serving::{Serving, Started};
use crate::start::start_error::StartError;
use ottla_config::internal_replicas::InternalReplicas;
use ottla_config::{BrokerConfig, LiveConfig, ignored};
use ottla_controller::Controller;
use ottla_controller::lifecycle::BrokerState;
use ottla_mirror::MirrorFetcher;
use ottla_net::dns::CachingNetwork;
use ottla_net::requester::{Caller, Requester};
use ottla_net::server::Server as NetServer;
use ottla_net::transport::CallerNetwork;
use ottla_net::{HostPort, Network};
use ottla_node::audit::{AuditLog, AuditParts, Past};
use ottla_node::background::balancer::Balancer;
use ottla_node::background::internal_topics::InternalTopics;
use ottla_node::bootstrap_file::BootstrapFile;
use ottla_node::cluster_clock::ClusterClock;
use ottla_node::directories::Directories;
use ottla_node::open_files;
use ottla_node::own_client::OwnClient;
use ottla_node::schemas::Schemas;
use ottla_node::seams::Seams;
use ottla_node::security::entrances::{self, EntranceParts};
use ottla_node::security::http_authenticator::HttpAuthenticator;
use ottla_node::security::{Dialers, Entrances, Limits, Notices};
use ottla_remote_store::Bucket;
use ottla_replication::Replicas;
use ottla_storage::{DirLock, Offload, offload};
use ottla_takeover as takeover;
use ottla_types::{Clock, watch};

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
    /// Keep Kafka from starting on the directories that were taken over.
    _kafka_locks: Vec<Box<dyn DirLock>>,
    schemas: Arc<Schemas>,
    entrances: Arc<Entrances>,
    notices: Arc<Notices>,
    audit: Option<Arc<AuditLog>>,
    http_authenticator: Option<Arc<HttpAuthenticator>>,
    /// None until the listeners are served.
    limits: Option<Arc<Limits>>,
    network: Arc<dyn Network>,
    clock: Arc<dyn Clock>,
    offload: Arc<dyn Offload>,
    failure: watch::Sender<Option<String>>,
    ready: watch::Sender<bool>,
    tasks: JoinSet<()>,
}

impl Server {
    /// Starts a node. Returns once the node listens; it joins the cluster in the background.
    ///
    /// # Errors
    /// The reason why it does not start, with what to do about it.
    pub fn start(
        config: BrokerConfig,
        seams: Seams,
    ) -> BoxFuture<'static, Result<Server, StartError>> {
        // An async body is compiled by the crate that awaits it, and with it all tasks that it
        // spawns. Boxed, they are compiled once, and optimised as this crate is.
        Box::pin(Self::assemble(config, seams))
    }

    async fn assemble(config: BrokerConfig, seams: Seams) -> Result<Server, StartError> {
        for line in ignored::summary(&config.values.ignored).iter().chain(&config.remarks) {
            tracing::warn!("{line}");
        }
        let now_s = seams.clock.wall().0.div_euclid(1_000);
        entrances::check(&config.security, &config.listeners.inter_broker, now_s)
            .map_err(|error| StartError::Listener(error.to_string()))?;
        let dialers = Dialers::load(&config)?;
        let caching: Arc<dyn Network> =
            Arc::new(CachingNetwork::new(Arc::clone(&seams.network), Arc::clone(&seams.clock)));
        let network = Arc::new(CallerNetwork {
            inner: dialers.secure(&config, &caching, &seams.random),
            caller: Caller { requester: Some(Requester::Cluster), throttles: None },
        });
        let plain_network = Arc::clone(&seams.network);
        let clock = ClusterClock::new(Arc::clone(&seams.clock));
        let seams = Seams { network, clock: Arc::clone(&clock) as _, ..seams };
        let bucket = open_bucket(&config, &seams)?;
        let bound = bind(&config, &seams).await?;
        let config = Arc::new(config);
        let (own_config, own_seams) = (Arc::clone(&config), seams.clone());
        let prepare = move || takeover::prepare(&own_config, &own_seams);
        let prepared = offload(&*seams.offload, prepare).await;
        let prepared = prepared.map_err(|error| StartError::Blocking(error.to_string()))??;
        let directories = directories::open(&config, &seams, prepared.failed).await?;
        let file = bootstrap::prepare(&config, &directories, &seams).await?;
        let new_id = bootstrap::new_cluster_id(&config, &directories, file.as_ref());
        let controller =
            start_controller(&config, &bound, &directories, new_id, prepared.metadata, &seams)
                .await?;
        clock.compare_through(&controller);
        dialers.learn(&controller);
        let audit = open_audit_log(&config, &directories, &controller, &seams).await?;
        let parts = EntranceParts {
            metadata: controller.metadata(),
            clock: Arc::clone(&seams.clock),
            random: Arc::clone(&seams.random),
            network: Arc::clone(&plain_network),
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
            _kafka_locks: prepared.locks,
            entrances: Arc::clone(&entrances),
            notices: Arc::clone(&notices),
            audit,
            http_authenticator: None,
            limits: None,
            network: Arc::clone(&seams.network),
            clock: Arc::clone(&seams.clock),
            offload: Arc::clone(&seams.offload),
            failure: watch::Sender::new(None),
            ready: watch::Sender::new(false),
            tasks: JoinSet::new(),
            live: LiveConfig::new(Arc::clone(&config)),
            config,
        };
        server.follow_configuration(seams.most_open_files);
        server.tasks.spawn(entrances.keep(server.live.clone(), dialers));
        let (controller, clock) = (Arc::clone(&server.controller), Arc::clone(&server.clock));
        server.tasks.spawn(notices.deliver(controller, clock));
        server.balance(&seams);
        server.serve(bound, &seams, &plain_network, bucket.as_ref())?;
        server.send_audit_events();
        server.watch_failures();
        server.bootstrap(file, seams);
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

    /// Starts to balance and heal the cluster, and to let its internal topics grow, while this node is the
    /// active controller.
    fn balance(&mut self, seams: &Seams) {
        if !self.config.is_controller {
            return;
        }
        let replicas = InternalReplicas::of(&self.config);
        let internal_topics = (!replicas.are_all_set()).then(|| InternalTopics {
            set: replicas.set,
            controller: Arc::clone(&self.controller),
            client: self.own_client("ottla-internal-topics"),
            clock: Arc::clone(&seams.clock),
        });
        let balancer = Balancer {
            live: self.live.clone(),
            controller: Arc::clone(&self.controller),
            client: self.own_client("ottla-balancer"),
            offload: Arc::clone(&seams.offload),
            clock: Arc::clone(&seams.clock),
        };
        self.tasks.spawn(balancer.run());
        if let Some(internal_topics) = internal_topics {
            self.tasks.spawn(internal_topics.run());
        }
    }

    fn send_audit_events(&mut self) {
        if let Some(audit) = self.audit.clone() {
            self.tasks.spawn(Arc::clone(&audit).keep());
            let (controller, directories) =
                (Arc::clone(&self.controller), self.directories.clone());
            let broker = self.broker_state();
            self.tasks.spawn(Arc::clone(&audit).compare_with_cluster(
                controller,
                directories,
                broker,
            ));
            self.tasks.spawn(audit.send(self.own_client("ottla-audit")));
        }
    }

    /// Returns a client that works on a controller without a route to the brokers, too.
    fn own_client(&self, name: &'static str) -> OwnClient {
        let client = OwnClient::new(
            name,
            (self.config.node_id, self.address_between_brokers().cloned()),
            self.config.listeners.inter_broker.clone(),
            self.controller.metadata(),
            Arc::clone(&self.network),
            Arc::clone(&self.clock),
        );
        if self.config.is_broker { client } else { client.relayed(&self.controller) }
    }

    /// Starts the broker, if this node is one, and serves the listeners.
    fn serve(
        &mut self,
        bound: Vec<Bound>,
        seams: &Seams,
        plain_network: &Arc<dyn Network>,
        bucket: Option<&Arc<Bucket>>,
    ) -> Result<(), StartError> {
        let serving = Serving {
            config: &self.config,
            live: &self.live,
            controller: &self.controller,
            directories: &self.directories,
            seams,
            plain_network,
            net: &self.net,
            address_between_brokers: between_brokers(&self.config, &self.listeners),
            schemas: &self.schemas,
            entrances: &self.entrances,
            notices: &self.notices,
            audit: self.audit.as_ref(),
            bucket,
            failure: &self.failure,
            tasks: &mut self.tasks,
        };
        let Started { broker, http_authenticator, limits } = serving.start(bound)?;
        self.broker = broker;
        self.limits = Some(limits);
        self.http_authenticator = http_authenticator;
        Ok(())
    }

    /// Starts to give the cluster its first users and topics.
    fn bootstrap(&mut self, file: Option<BootstrapFile>, seams: Seams) {
        let bootstrapping = Bootstrapping {
            config: Arc::clone(&self.config),
            file,
            metadata_path: self.directories.metadata.path().to_owned(),
            controller: Arc::clone(&self.controller),
            broker: self.broker_state().zip(self.replicas().cloned()),
            seams,
            ready: self.ready.clone(),
        };
        self.tasks.spawn(async move {
            bootstrapping.run().await;
        });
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

    /// Completes once this node serves, and the users and topics of `ottla.bootstrap.*` exist. Topics
    /// that lack brokers delay it by a few seconds at most. Never completes if the node stops before.
    pub fn ready(&self) -> impl Future<Output = ()> + Send + use<> {
        let mut ready = self.ready.subscribe();
        async move {
            let has_stopped = ready.wait_for(|is_ready| *is_ready).await.is_err();
            if has_stopped {
                std::future::pending::<()>().await;
            }
        }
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

    /// Returns this node's mirror fetcher, for code in the same process that inspects a node. `None` if
    /// it is no broker.
    pub fn mirror_fetcher(&self) -> Option<&Arc<MirrorFetcher>> {
        self.broker.as_ref().map(|broker| &broker.mirror_driver.fetcher)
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
    pub fn entrances(&self) -> &Arc<Entrances> {
        &self.entrances
    }

    /// Returns what lets users in who come over HTTP; none if everybody may do everything.
    pub fn http_authenticator(&self) -> Option<Arc<HttpAuthenticator>> {
        self.http_authenticator.clone()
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
                replicas: Arc::clone(&broker.replicas),
                caught_up: broker.caught_up.clone(),
                directories: self.directories.data.clone(),
                tiering: broker.remote.tiering.clone(),
                live: self.live.clone(),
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
                transactions: Arc::clone(&broker.transaction_services.transactions),
                lag_times: Arc::clone(&broker.lag_times),
                shares: broker.shares.clone(),
                rebalances: Arc::clone(&broker.rebalances),
                mirror_driver: Arc::clone(&broker.mirror_driver),
                tiering: broker.remote.tiering.clone(),
            }),
            clock: Arc::clone(&self.clock),
            entrances: Arc::clone(&self.entrances),
            limits: self.limits.clone(),
            audit: self.audit.clone(),
        };
        MetricsProbe::new(sources, Arc::clone(&self.offload))
    }

    /// Stops in order: leaders move away, requests under way are finished, logs are closed. A node
    /// that has failed does not wait for its leaders to move.
    pub async fn stop(mut self) {
        let has_failed = self.failure.borrow().is_some();
        if let Some(audit) = self.audit.as_ref().filter(|_| !has_failed) {
            audit.drain().await;
        }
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
            broker.shares.partitions.stop().await;
            broker.shares.coordinator.stop().await;
            broker.transaction_services.transactions.stop().await;
            broker.remote.coordinator.stop().await;
        }
        self.net.shutdown(DRAIN).await;
        if let Some(audit) = &self.audit {
            audit.flush().await;
        }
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
        if let Some(audit) = &self.audit {
            let directory = Arc::clone(&self.directories.metadata);
            let shutdown_id = offload(&*self.offload, move || directory.shutdown_id()).await;
            audit.close(shutdown_id.unwrap_or_default()).await;
        }
        tracing::info!("stopped");
    }
}

async fn open_audit_log(
    config: &BrokerConfig,
    directories: &Directories,
    controller: &Controller,
    seams: &Seams,
) -> Result<Option<Arc<AuditLog>>, StartError> {
    let parts = AuditParts {
        node_id: config.node_id,
        directory: directories.metadata.path().to_owned(),
        past: Past::of(directories, controller),
        metadata: controller.metadata(),
    };
    let (is_enabled, own_seams) = (config.audit.is_enabled, seams.clone());
    let opened = offload(&*seams.offload, move || AuditLog::open(is_enabled, parts, &own_seams));
    let opened = opened.await.map_err(|error| StartError::Blocking(error.to_string()))?;
    opened.map_err(StartError::Directories)
}

/// Returns the address at which other brokers reach this node, if it is a broker.
fn between_brokers<'a>(
    config: &BrokerConfig,
    listeners: &'a [(String, HostPort)],
) -> Option<&'a HostPort> {
    let mut listeners = listeners.iter().filter(|_| config.is_broker);
    listeners.find(|(name, _)| *name == config.listeners.inter_broker).map(|(_, address)| address)
}
