//! Builds a node's services, starts the broker behind them, and serves the listeners.
//!
//! The order in which tasks are spawned here is part of every simulated schedule.

use std::sync::Arc;

use tokio::task::JoinSet;

use crate::start::binding::{Bound, of_brokers};
use crate::start::broker_parts::{Broker, BrokerParts};
use crate::start::dynamic_listeners::{DynamicListeners, endpoint};
use crate::start::entry::IntoService;
use crate::start::remote_storage::StoreCheck;
use crate::start::start_error::StartError;
use ottla_config::{BrokerConfig, ListenerConfig, LiveConfig};
use ottla_controller::Controller;
use ottla_handlers::large::LargeResponses;
use ottla_handlers::service::NodeService;
use ottla_handlers::{BrokerWork, Parts};
use ottla_net::server::{Class, Server as NetServer};
use ottla_net::{HostPort, Network};
use ottla_node::audit::AuditLog;
use ottla_node::background::cordons::Cordons;
use ottla_node::background::lost_brokers::LostBrokers;
use ottla_node::background::unreachable;
use ottla_node::connections::BrokerConnections;
use ottla_node::controller_link::ControllerLink;
use ottla_node::directories::Directories;
use ottla_node::gate::Gate;
use ottla_node::history::group_history::{ADMIN_CLIENT, GroupHistory, Writer as HistoryWriter};
use ottla_node::schemas::Schemas;
use ottla_node::seams::Seams;
use ottla_node::search::Searches;
use ottla_node::security::http_authenticator::HttpAuthenticator;
use ottla_node::security::{Authority, Entrances, Limits, Notices};
use ottla_remote_store::Bucket;
use ottla_types::watch;

/// The parts of the node that its services are built on.
pub(super) struct Serving<'a> {
    pub config: &'a Arc<BrokerConfig>,
    pub live: &'a LiveConfig,
    pub controller: &'a Arc<Controller>,
    pub directories: &'a Directories,
    pub seams: &'a Seams,
    /// The network without this node's credentials.
    pub plain_network: &'a Arc<dyn Network>,
    pub net: &'a Arc<NetServer>,
    /// None if this node is no broker.
    pub address_between_brokers: Option<&'a HostPort>,
    pub schemas: &'a Arc<Schemas>,
    pub entrances: &'a Arc<Entrances>,
    pub notices: &'a Arc<Notices>,
    pub audit: Option<&'a Arc<AuditLog>>,
    /// None if this node has no store for tiered topics.
    pub bucket: Option<&'a Arc<Bucket>>,
    /// Ends the node once it has a reason.
    pub failure: &'a watch::Sender<Option<String>>,
    pub tasks: &'a mut JoinSet<()>,
}

/// What the node keeps of all that was started.
pub(super) struct Started {
    /// None if this node is no broker.
    pub broker: Option<Broker>,
    /// None if everybody may do everything.
    pub http_authenticator: Option<Arc<HttpAuthenticator>>,
    pub limits: Arc<Limits>,
}

impl Serving<'_> {
    /// Starts the broker, if this node is one, and serves the listeners.
    pub fn start(mut self, bound: Vec<Bound>) -> Result<Started, StartError> {
        let authority = self.authority();
        let http_authenticator =
            authority.clone().map(|authority| self.start_http_authenticator(authority));
        let cordons = self.cordons();
        let parts = self.handler_parts(authority, &cordons);
        let controller_service = Arc::new(NodeService::new(
            parts.controller_service(),
            Gate::open(),
            Some(Arc::clone(self.controller)),
        ));
        if !self.config.is_broker {
            self.tasks.spawn(Arc::clone(self.schemas).follow(Gate::open()));
            self.listen(bound, &controller_service, None)?;
            return Ok(Started { broker: None, http_authenticator, limits: parts.limits });
        }
        let (broker, service) = self.start_broker(&bound, &parts, cordons);
        let open = of_brokers(&bound).cloned().collect();
        self.listen(bound, &controller_service, Some(&service))?;
        self.follow_listeners(&broker, service, open);
        Ok(Started { broker: Some(broker), http_authenticator, limits: parts.limits })
    }

    fn authority(&self) -> Option<Arc<Authority>> {
        let access = self.config.security.access.clone()?;
        let metadata = self.controller.metadata();
        let (clock, notices) = (Arc::clone(&self.seams.clock), Arc::clone(self.notices));
        let authority = Authority::new(access, metadata, clock, notices).of_node(self.config);
        Some(Arc::new(authority.with_audit(self.audit.cloned())))
    }

    fn start_http_authenticator(&mut self, authority: Arc<Authority>) -> Arc<HttpAuthenticator> {
        let (accounts, mut keeping) = self.entrances.accounts(&self.config.security);
        self.tasks.spawn(async move { while keeping.join_next().await.is_some() {} });
        let Seams { clock, offload, random, .. } = self.seams;
        let (clock, offload, random) = (Arc::clone(clock), Arc::clone(offload), Arc::clone(random));
        Arc::new(HttpAuthenticator::new(authority, accounts, clock, offload, random))
    }

    fn cordons(&self) -> Arc<Cordons> {
        Arc::new(Cordons {
            node_id: self.config.node_id,
            live: self.live.clone(),
            directories: self.directories.data.clone(),
            metadata: self.controller.metadata(),
            controller: Arc::clone(self.controller),
            clock: Arc::clone(&self.seams.clock),
        })
    }

    /// Returns what the handlers of both kinds of listener need.
    fn handler_parts(
        &mut self,
        authority: Option<Arc<Authority>>,
        cordons: &Arc<Cordons>,
    ) -> Parts {
        let (node_id, seams) = (self.config.node_id, self.seams);
        let link =
            ControllerLink::new(node_id, Arc::clone(self.controller), Arc::clone(&seams.clock));
        Parts {
            config: Arc::clone(self.config),
            live: self.live.clone(),
            controller: Arc::clone(self.controller),
            link: Arc::new(link.with_audit(self.audit.cloned())),
            metadata: self.controller.metadata(),
            clock: Arc::clone(&seams.clock),
            random: Arc::clone(&seams.random),
            loggers: Arc::clone(&seams.loggers),
            lost_brokers: Arc::new(LostBrokers::new(Arc::clone(&seams.clock))),
            authority,
            delegation: self.entrances.delegation(),
            limits: self.start_limits(),
            large: LargeResponses::new(
                Arc::clone(self.net.response_budget()),
                Arc::clone(&seams.response_offload),
                Arc::clone(&seams.clock),
            ),
            cordons: self.config.is_broker.then(|| Arc::clone(cordons)),
        }
    }

    /// Returns what keeps clients to their quotas.
    fn start_limits(&mut self) -> Arc<Limits> {
        let metadata = self.controller.metadata();
        let limits = Arc::new(Limits::new(Arc::clone(&self.seams.clock), metadata));
        let net = Arc::clone(self.net);
        let follow = Arc::clone(&limits).follow(move |quotas| net.set_quotas(quotas));
        self.tasks.spawn(follow);
        self.tasks.spawn(Arc::clone(&limits).report(Arc::clone(self.notices)));
        limits
    }

    /// Starts the broker. Returns it with the service of its listeners, whose requests wait until
    /// the broker is in service.
    fn start_broker(
        &mut self,
        bound: &[Bound],
        parts: &Parts,
        cordons: Arc<Cordons>,
    ) -> (Broker, Arc<NodeService>) {
        let seams = self.seams;
        self.tasks.spawn(Arc::clone(&parts.lost_brokers).watch(Arc::clone(&parts.metadata)));
        let history = self.start_history(parts);
        let own = BrokerParts {
            config: self.config,
            live: self.live,
            controller: self.controller,
            directories: self.directories,
            seams,
            plain_network: self.plain_network,
            notices: self.notices,
            address_between_brokers: self.address_between_brokers,
            bucket: self.bucket,
        };
        let endpoints = of_brokers(bound).map(endpoint).collect();
        let broker = own.start(endpoints, history, parts, self.net, self.failure, self.tasks);
        let gate = Gate::closed();
        let verifications = own.start_verifying(&broker.replicas, self.tasks);
        let activity = own.start_sampling(&broker, self.tasks);
        if let Some(itself) = self.address_between_brokers {
            own.start_fetching_far_ends(&broker, itself, self.tasks);
        }
        let searches = Searches::new(Arc::clone(&seams.offload), Arc::clone(&seams.clock));
        let mirror_driver = Arc::clone(&broker.mirror_driver);
        let work = BrokerWork {
            lifecycle: &broker.lifecycle,
            replicas: &broker.replicas,
            groups: &broker.groups,
            transaction_services: &broker.transaction_services,
            shares: &broker.shares,
            verifications: &verifications,
            activity: &activity,
            schemas: self.schemas,
            mirror_driver: &mirror_driver,
            remote: &broker.remote,
        };
        let service = parts.broker_service(&work, searches, self.tasks);
        // Controllers of 0.3.0, and copies of this node, reach a pure broker at the listener that brokers use.
        let peers = (!self.config.is_controller).then(|| Arc::clone(self.controller));
        self.bring_into_service(&broker, cordons, &gate);
        self.tasks.spawn(mirror_driver.run(gate.clone()));
        (broker, Arc::new(NodeService::new(service, gate, peers)))
    }

    /// Starts to write the rebalances of groups down.
    fn start_history(&mut self, parts: &Parts) -> GroupHistory {
        let (history, rebalances) = GroupHistory::new();
        let writer = HistoryWriter {
            rebalances,
            metadata: Arc::clone(&parts.metadata),
            auto_create: parts.auto_create(),
            clock: Arc::clone(&self.seams.clock),
            connections: BrokerConnections::new(
                Arc::clone(&parts.metadata),
                Arc::clone(&self.seams.network),
                self.config.listeners.inter_broker.clone(),
                ADMIN_CLIENT.to_owned(),
            ),
        };
        self.tasks.spawn(writer.run());
        history
    }

    /// Starts the task that opens `gate` in the end, and those that it waits for or that wait for it.
    fn bring_into_service(&mut self, broker: &Broker, cordons: Arc<Cordons>, gate: &Gate) {
        let entry = IntoService {
            node_id: self.config.node_id,
            lifecycle: Arc::clone(&broker.lifecycle),
            replicas: Arc::clone(&broker.replicas),
            controller: Arc::clone(self.controller),
            cordons: Arc::clone(&cordons),
            directories: self.directories.data.clone(),
            store: StoreCheck {
                bucket: self.bucket.cloned(),
                is_default: self.config.remote.is_default_store,
            },
            failure: self.failure.clone(),
            offload: Arc::clone(&self.seams.offload),
            gate: gate.clone(),
        };
        self.tasks.spawn(entry.run());
        self.tasks.spawn(cordons.run());
        // A controller that nobody reaches gets no metadata, and is fenced for that.
        if !self.config.is_controller {
            let (lifecycle, replicas) =
                (Arc::clone(&broker.lifecycle), Arc::clone(&broker.replicas));
            self.tasks.spawn(unreachable::watch(gate.clone(), lifecycle, replicas));
        }
        self.tasks.spawn(Arc::clone(self.schemas).follow(gate.clone()));
    }

    /// Begins to accept connections, on each listener for the service of its kind.
    fn listen(
        &self,
        bound: Vec<Bound>,
        controller_service: &Arc<NodeService>,
        broker_service: Option<&Arc<NodeService>>,
    ) -> Result<(), StartError> {
        let brokers_have_several = of_brokers(&bound).count() > 1;
        for Bound { config, listener } in bound {
            // As in Kafka, clients cannot keep out brokers that have a listener of their own, and
            // controllers are counted separately.
            let is_inter_broker = config.name == self.config.listeners.inter_broker;
            let class = match config.is_controller {
                true => Class::Apart,
                false if is_inter_broker && brokers_have_several => Class::Exempt,
                false => Class::Limited,
            };
            let service: Arc<NodeService> = match (broker_service, config.is_controller) {
                (Some(service), false) => Arc::clone(service),
                _ => Arc::clone(controller_service),
            };
            let entrance = self.entrances.of(&self.config.security, &config.name);
            let entrance = entrance.map_err(|error| StartError::Listener(error.to_string()))?;
            self.net.listen(&config.name, class, listener, entrance, service);
        }
        Ok(())
    }

    /// Starts to open and close the broker's listeners as its configuration changes.
    fn follow_listeners(
        &mut self,
        broker: &Broker,
        service: Arc<NodeService>,
        open: Vec<ListenerConfig>,
    ) {
        let listeners = DynamicListeners {
            live: self.live.clone(),
            server: Arc::clone(self.net),
            service,
            network: Arc::clone(&self.seams.network),
            lifecycle: Arc::clone(&broker.lifecycle),
            entrances: Arc::clone(self.entrances),
            open,
        };
        self.tasks.spawn(listeners.run());
    }
}
