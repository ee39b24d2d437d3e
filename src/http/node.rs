//! The routes' access to the node that serves them, and to all other nodes.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Mutex, Semaphore};

use crate::api::consoles::Consoles;
use crate::api::copy_list::Copies;
use crate::api::mirrors::comparisons::Comparisons;
use crate::api::pace::Pace;
use crate::api::queues::jobs::Redrives;
use crate::api::vitals::Vitals;
use crate::clients::Clients;
use crate::error::ApiError;
use crate::memory::pools::Memory;
use crate::oidc::sessions::SingleSignOn;
use crate::queues::sessions::Sessions;
use crate::recent::Recent;
use crate::rest::consumers::instances::Instances;
use crate::rest::writers::Writers;
use crate::rights::{Right, UserRights};
use ottla_broker::Server;
use ottla_broker::health::HealthProbe;
use ottla_broker::metrics::MetricsProbe;
use ottla_client::activity::ClusterActivity;
use ottla_client::log_sizes::LogSizes;
use ottla_client::options::{ConsumerOptions, ProducerOptions};
use ottla_client::properties::{Properties, SettingError};
use ottla_client::{ClientFailure, Cluster};
use ottla_config::LiveConfig;
use ottla_controller::{Controller, await_image};
use ottla_metadata::{Image, MetadataSource};
use ottla_net::HostPort;
use ottla_node::own_client::{API_TIMEOUT, OwnClient, REQUEST_TIMEOUT};
use ottla_node::schemas::Schemas;
use ottla_node::security::Entrances;
use ottla_node::security::http_authenticator::HttpAuthenticator;
use ottla_protocol::ApiKey;
use ottla_schema::registry::Registry;
use ottla_types::{Clock, NodeId, watch};

/// The most streams on all connections together. Each may have a consumer of its own.
const MAX_STREAMS: usize = 64;
/// The most bytes in a response of a broker, unless its first batch has more.
const FETCH_BYTES: i32 = 512 << 10;
/// The longest wait until this node learns of a change by the controller.
const KNOWN_SOON: Duration = Duration::from_secs(2);
/// The longest wait for a broker to tell the sizes of its logs.
const SIZES_PATIENCE: Duration = Duration::from_secs(2);

pub struct Node {
    pub(super) probe: HealthProbe,
    pub(super) metrics: MetricsProbe,
    pub(super) controller: Arc<Controller>,
    pub(super) metadata: Arc<dyn MetadataSource>,
    pub(super) live: LiveConfig,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) memory: Arc<Memory>,
    pub(super) reading: ConsumerOptions,
    pub(super) writing: ProducerOptions,
    pub(super) sizes: Recent<LogSizes>,
    pub(super) activity: Recent<ClusterActivity>,
    pub(super) consoles: Consoles,
    pub(super) vitals: Vitals,
    pub(super) copies: Copies,
    pub(super) redrives: Redrives,
    pub(super) comparisons: Comparisons,
    pub(super) pace: Pace,
    /// Held by whoever changes replicas, until this node's metadata shows the change.
    pub(super) moving: Mutex<()>,
    pub(super) schemas: Arc<Schemas>,
    pub(super) entrances: Arc<Entrances>,
    /// None if everybody may do everything.
    pub(super) authenticator: Option<Arc<HttpAuthenticator>>,
    pub(super) oidc: Option<SingleSignOn>,
    pub(super) writers: Writers,
    pub(super) instances: Instances,
    pub(super) queues: Sessions,
    pub(super) streams: Arc<Semaphore>,
    /// True once the node stops serving HTTP.
    pub(super) stopping: Arc<watch::Sender<bool>>,
    pub(super) clients: Arc<Clients>,
}

impl Node {
    /// Gives the routes access to `server`.
    ///
    /// # Errors
    /// Kafka's default settings for clients contradict each other.
    pub fn of(server: &Server, clock: Arc<dyn Clock>) -> Result<Node, SettingError> {
        let live = server.configuration().clone();
        let defaults = Properties::default();
        let memory = Arc::new(Memory::default());
        let own = OwnClient::new(
            "ottla-console",
            (live.started_with().node_id, server.address_between_brokers().cloned()),
            live.started_with().listeners.inter_broker.clone(),
            server.controller().metadata(),
            Arc::clone(server.network()),
            Arc::clone(&clock),
        );
        let oidc = live.started_with().oidc.clone().zip(server.http_authenticator());
        let oidc = oidc.map(|(client, authenticator)| {
            let (http, metadata) = (&live.started_with().http, server.controller().metadata());
            SingleSignOn::new(client, http, authenticator, metadata, Arc::clone(&clock))
        });
        Ok(Node {
            probe: server.health_probe(),
            metrics: server.metrics_probe(),
            controller: Arc::clone(server.controller()),
            metadata: server.controller().metadata(),
            clock: Arc::clone(&clock),
            reading: ConsumerOptions {
                fetch_max_bytes: FETCH_BYTES,
                max_partition_fetch_bytes: FETCH_BYTES,
                memory: Some(Arc::clone(&memory.consumers)),
                ..ConsumerOptions::from_properties(&defaults)?
            },
            memory,
            writing: ProducerOptions {
                delivery_timeout: API_TIMEOUT,
                request_timeout: REQUEST_TIMEOUT,
                max_block: API_TIMEOUT,
                ..ProducerOptions::from_properties(&defaults)?
            },
            sizes: Recent::default(),
            activity: Recent::default(),
            consoles: Consoles::default(),
            vitals: Vitals::default(),
            copies: Copies::default(),
            redrives: Redrives::default(),
            comparisons: Comparisons::default(),
            pace: Pace::default(),
            moving: Mutex::default(),
            schemas: Arc::clone(server.schemas()),
            entrances: Arc::clone(server.entrances()),
            authenticator: server.http_authenticator(),
            oidc,
            writers: Writers::default(),
            instances: Instances::default(),
            queues: Sessions::default(),
            streams: Arc::new(Semaphore::new(MAX_STREAMS)),
            stopping: Arc::new(watch::Sender::new(false)),
            clients: Arc::new(Clients::new(own, clock)),
            live,
        })
    }

    pub(super) fn id(&self) -> NodeId {
        self.live.started_with().node_id
    }

    pub(super) fn is_read_only(&self) -> bool {
        self.live.started_with().http.is_read_only
    }

    /// True if the HTTP listeners have TLS. Either all have, or none.
    pub(super) fn has_tls(&self) -> bool {
        self.live.started_with().http.tls.is_some()
    }

    /// The hosts that this node advertises to its clients.
    pub(super) fn own_hosts(&self) -> Vec<String> {
        let listeners = &self.live.started_with().listeners;
        listeners.all.iter().map(|listener| listener.advertised.host.clone()).collect()
    }

    /// The additional host names for HTTP.
    pub(super) fn host_names(&self) -> Vec<String> {
        self.live.started_with().http.host_names.clone()
    }

    /// The configured HTTP listeners.
    pub(super) fn http_listeners(&self) -> Vec<HostPort> {
        self.live.started_with().http.listeners.clone()
    }

    /// The sizes of all logs, at most a few seconds old.
    pub(super) async fn log_sizes(&self) -> Arc<LogSizes> {
        let (cluster, image) = (self.own_client(), self.image());
        let ask = async move {
            let Ok(cluster) = cluster else { return LogSizes::default() };
            let live = image.brokers.values().filter(|broker| !broker.fenced);
            LogSizes::describe(&cluster, live.map(|broker| broker.node_id), SIZES_PATIENCE).await
        };
        self.sizes.get(&self.clock, ask).await
    }

    /// Looks for the consoles of brokers that have registered lately. Returns true if any was found.
    pub(super) async fn learn_consoles(&self) -> bool {
        let Ok(cluster) = self.own_client() else { return false };
        self.consoles.learn(&self.image(), &cluster).await
    }

    pub(super) fn image(&self) -> Arc<Image> {
        self.metadata.image()
    }

    /// Waits briefly until this node knows of a change by the controller, so that the client that
    /// made the change finds it here.
    pub(super) async fn until(&self, is_known: impl Fn(&Image) -> bool) {
        // The change is made, even if this node does not know of it in time.
        let _ = tokio::time::timeout(KNOWN_SOON, await_image(&*self.metadata, is_known)).await;
    }

    /// The client that acts as this user. It asks this node's own broker first, and others if that
    /// does not answer.
    ///
    /// # Errors
    /// No broker has registered yet.
    pub(super) fn client(&self, user: &UserRights) -> Result<Arc<Cluster>, ClientFailure> {
        self.clients.of(user)
    }

    /// The client that acts as this node, with all rights and no quota. It is for the node's bookkeeping,
    /// and for overviews of the whole cluster, of which a route shows only what its user may see.
    pub(super) fn own_client(&self) -> Result<Arc<Cluster>, ClientFailure> {
        self.clients.own()
    }

    /// The schemas with which a user's records are checked or encoded. None if an ACL denies the registry: a refusal
    /// would name their fields.
    pub(super) fn schemas_for(&self, user: &UserRights) -> Arc<Registry> {
        user.refuse_denied_schemas().map(|()| self.schemas.view()).unwrap_or_default()
    }

    /// False while some broker runs 0.3.0, or has no authorizer.
    pub(super) fn do_all_brokers_authorize(&self) -> bool {
        self.image().broker_without_authorizer().is_none()
    }

    /// Runs `requests`, which use the user's client. If they are denied, the error names the missing one
    /// of `acls`. Those decide only while some broker cannot.
    pub(super) async fn decided_by_brokers<T>(
        &self,
        user: &UserRights,
        acls: &[Right],
        requests: impl Future<Output = Result<T, ApiError>>,
    ) -> Result<T, ApiError> {
        if !self.do_all_brokers_authorize() {
            user.check(acls)?;
        }
        requests.await.map_err(|error| user.naming_missing(acls, error))
    }

    /// Waits for the user's throttle time, or fails if that is long.
    pub(super) async fn within_quota(
        &self,
        user: &UserRights,
        api: ApiKey,
    ) -> Result<(), ApiError> {
        let throttles = self.clients.throttles(user);
        throttles.check(api)?;
        throttles.wait(api).await;
        Ok(())
    }
}
