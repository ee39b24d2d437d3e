//! This node's own client to the brokers of its cluster.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use ottla_client::options::{ClusterOptions, Endpoints};
use ottla_client::{ClientFailure, Cluster};
use ottla_controller::{Controller, RelayNetwork};
use ottla_metadata::{Image, MetadataSource};
use ottla_net::requester::Caller;
use ottla_net::secure::ClientSecurity;
use ottla_net::transport::CallerNetwork;
use ottla_net::{HostPort, Network};
use ottla_types::{Clock, NodeId};

/// The longest time to connect to a broker. Brokers are close to each other.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// The longest time for one request.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(15);
/// The longest time for an operation with all its attempts. People wait for it.
pub const API_TIMEOUT: Duration = Duration::from_secs(20);

/// Makes the client once it is needed.
pub struct OwnClient {
    name: &'static str,
    node_id: NodeId,
    itself: Option<HostPort>,
    listener: String,
    metadata: Arc<dyn MetadataSource>,
    network: Arc<dyn Network>,
    clock: Arc<dyn Clock>,
    relay: Option<Arc<RelayNetwork>>,
    client: Mutex<Option<Arc<Cluster>>>,
}

impl OwnClient {
    /// For the node `node_id`. If it is a broker, other brokers reach it at `itself`. They all have
    /// a `listener` for that. The client's id begins with `name`.
    pub fn new(
        name: &'static str,
        (node_id, itself): (NodeId, Option<HostPort>),
        listener: String,
        metadata: Arc<dyn MetadataSource>,
        network: Arc<dyn Network>,
        clock: Arc<dyn Clock>,
    ) -> OwnClient {
        let client = Mutex::default();
        OwnClient { name, node_id, itself, listener, metadata, network, clock, relay: None, client }
    }

    /// Returns a client that needs neither a route to the brokers nor credentials for them.
    pub fn relayed(self, controller: &Controller) -> OwnClient {
        let relay = Arc::new(controller.relay_network());
        OwnClient { network: Arc::clone(&relay) as _, relay: Some(relay), ..self }
    }

    pub(crate) fn is_of_broker(&self) -> bool {
        self.itself.is_some()
    }

    /// Returns the client. It asks this node first.
    ///
    /// # Errors
    /// No broker has registered yet.
    pub fn cluster(&self) -> Result<Arc<Cluster>, ClientFailure> {
        let mut client = self.client.lock();
        if let Some(cluster) = &*client {
            return Ok(Arc::clone(cluster));
        }
        let cluster = self.new_client(Arc::clone(&self.network))?;
        Ok(Arc::clone(client.insert(cluster)))
    }

    /// Returns another client, which sends its requests for `caller`.
    ///
    /// # Errors
    /// No broker has registered yet.
    pub fn new_for(&self, caller: Caller) -> Result<Arc<Cluster>, ClientFailure> {
        self.new_client(Arc::new(CallerNetwork { inner: Arc::clone(&self.network), caller }))
    }

    fn new_client(&self, network: Arc<dyn Network>) -> Result<Arc<Cluster>, ClientFailure> {
        let others = brokers(&self.metadata.image(), &self.listener);
        let others = others.into_iter().filter(|(node, _)| *node != self.node_id);
        let relayed = self.relay.iter().flat_map(|relay| relay.brokers());
        let others = relayed.chain(others.map(|(_, address)| address));
        let bootstrap: Vec<HostPort> = self.itself.iter().cloned().chain(others).collect();
        if bootstrap.is_empty() {
            let reasons = match self.metadata.image().brokers.is_empty() {
                true => "none has registered yet".to_owned(),
                false => format!(
                    "none has the listener {}. Ask a broker, or give this controller the brokers' \
                     inter.broker.listener.name and credentials for it",
                    self.listener
                ),
            };
            return Err(ClientFailure::Unreachable { reasons });
        }
        let options = ClusterOptions {
            bootstrap,
            endpoints: Endpoints::Brokers,
            // The network secures its connections.
            security: ClientSecurity::default(),
            client_id: format!("{}-{}", self.name, self.node_id),
            request_timeout: REQUEST_TIMEOUT,
            connect_timeout: CONNECT_TIMEOUT,
            api_timeout: API_TIMEOUT,
            retry_backoff: Duration::from_millis(100),
            metadata_max_age: Duration::from_secs(30),
        };
        Ok(Arc::new(Cluster::new(options, network, Arc::clone(&self.clock))))
    }
}

/// The addresses that brokers use between each other.
fn brokers(image: &Image, listener: &str) -> BTreeMap<NodeId, HostPort> {
    let brokers = image.brokers.values().filter_map(|broker| {
        let endpoint = broker.endpoint(listener)?;
        Some((broker.node_id, HostPort::new(endpoint.host.clone(), endpoint.port)))
    });
    brokers.collect()
}
