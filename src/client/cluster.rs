//! The connections to the brokers of one cluster, its metadata, and retries.

use std::collections::BTreeMap;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use crate::error::ClientFailure;
use crate::metadata::{Metadata, PartitionMetadata, TopicMetadata};
use crate::options::ClusterOptions;
use ottla_net::client::{BrokerClient, ClientError, ClientOptions, Connection, introduction};
use ottla_net::secure::SecureNetwork;
use ottla_net::transport::{HostPort, Network, TcpNetwork};
use ottla_protocol::messages::metadata::{MetadataRequest, MetadataRequestTopic, MetadataResponse};
use ottla_protocol::own::{AUDIT, GROUP_HISTORY};
use ottla_protocol::{ApiKey, Request};
use ottla_types::clock::SystemClock;
use ottla_types::{Clock, ErrorCode, Monotonic, NodeId, PartitionId, TopicName};

/// The largest answer: more than a broker's largest fetch.
const MAX_RESPONSE_BYTES: usize = 256 * 1024 * 1024;
/// The longest time that a broker may take to learn of a topic just created by another one.
const NEW_TOPIC_PATIENCE: Duration = Duration::from_secs(2);
/// A topic that nobody has asked about for so long is forgotten. A node's own clients live as long as the node, and topics come and go.
const METADATA_MAX_IDLE: Duration = Duration::from_secs(600);

/// A cluster as seen by this client.
#[derive(Debug)]
pub struct Cluster {
    options: ClusterOptions,
    network: Arc<dyn Network>,
    clock: Arc<dyn Clock>,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// A connection to one of the addresses that the user named. Its node id may be unknown.
    bootstrap: Option<Arc<BrokerClient>>,
    brokers: BTreeMap<NodeId, Arc<BrokerClient>>,
    metadata: Arc<Metadata>,
    /// The time of the last answer about each topic.
    refreshed: BTreeMap<TopicName, Monotonic>,
}

impl State {
    /// Merges a response, and forgets the topics that were not refreshed for `idle`.
    fn merge(&mut self, response: &MetadataResponse, now: Monotonic, idle: Duration) {
        self.refreshed.retain(|_, at| now.since(*at) < idle);
        let names = response.topics.iter().filter_map(|topic| topic.name.as_deref());
        let metadata = Arc::make_mut(&mut self.metadata);
        metadata.topics.retain(|name, _| self.refreshed.contains_key(name));
        metadata.merge(response);
        self.refreshed.extend(names.map(|name| (TopicName::new(name), now)));
    }
}

impl Cluster {
    /// Connects to the first address in the list that answers.
    pub async fn connect(options: ClusterOptions) -> Result<Arc<Self>, ClientFailure> {
        let network = SecureNetwork::of_program(Arc::new(TcpNetwork), &options.security)
            .map_err(|error| ClientFailure::Security(error.to_string()))?;
        let cluster = Self::new(options, network, Arc::new(SystemClock::new()));
        cluster.any().await?;
        Ok(Arc::new(cluster))
    }

    /// Makes a client that connects at its first request.
    pub fn new(options: ClusterOptions, network: Arc<dyn Network>, clock: Arc<dyn Clock>) -> Self {
        Self { options, network, clock, state: Mutex::default() }
    }

    /// Makes a client with connections of its own, on which a request may take at least `patience`.
    pub(super) fn with_patience(&self, patience: Duration) -> Self {
        let mut options = self.options.clone();
        options.request_timeout = options.request_timeout.max(patience);
        Self::new(options, Arc::clone(&self.network), Arc::clone(&self.clock))
    }

    pub fn options(&self) -> &ClusterOptions {
        &self.options
    }

    pub fn clock(&self) -> &Arc<dyn Clock> {
        &self.clock
    }

    /// The time for which this client has to hold `api` back. Zero unless it acts for a user of HTTP.
    pub(crate) fn throttle_time(&self, api: ApiKey) -> Duration {
        self.network.caller().throttles.map_or(Duration::ZERO, |it| it.remaining(api))
    }

    pub(crate) async fn wait_for_throttle(&self, api: ApiKey) {
        if let Some(throttles) = self.network.caller().throttles {
            throttles.wait(api).await;
        }
    }

    /// The metadata from the last answers.
    pub fn metadata(&self) -> Arc<Metadata> {
        self.state.lock().metadata.clone()
    }

    /// Returns a connection to any broker: an open one, or else one to the first named or known
    /// address that can be reached.
    pub async fn any(&self) -> Result<Arc<BrokerClient>, ClientFailure> {
        let (open, known) = {
            let state = self.state.lock();
            let open = state
                .bootstrap
                .iter()
                .chain(state.brokers.values())
                .find(|connection| !connection.is_closed())
                .cloned();
            (open, state.metadata.brokers.values().cloned().collect::<Vec<HostPort>>())
        };
        if let Some(connection) = open {
            return Ok(connection);
        }
        let mut reasons: Vec<String> = Vec::new();
        let mut not_admitted = None;
        let mut tried: Vec<&HostPort> = Vec::new();
        for address in self.options.bootstrap.iter().chain(&known) {
            if tried.contains(&address) {
                continue;
            }
            tried.push(address);
            match self.dial(address).await {
                Ok(connection) => {
                    self.state.lock().bootstrap = Some(connection.clone());
                    return Ok(connection);
                }
                Err(ClientFailure::Connection(error @ ClientError::NotAdmitted { .. })) => {
                    not_admitted = Some(error);
                }
                Err(ClientFailure::Connection(error)) => reasons.push(error.to_string()),
                Err(error) => reasons.push(format!("{address}: {error}")),
            }
        }
        // A broker that does not let this client in says more than one that is away.
        Err(not_admitted.map_or_else(
            || ClientFailure::Unreachable { reasons: reasons.join(", ") },
            ClientFailure::Connection,
        ))
    }

    /// Runs `read` on any connection, and once more if that ends meanwhile, as when its broker stops.
    pub(crate) async fn read_from_any<T, F: Future<Output = Result<T, ClientError>>>(
        &self,
        read: impl Fn(Arc<BrokerClient>) -> F,
    ) -> Result<T, ClientFailure> {
        match read(self.any().await?).await {
            Err(ClientError::Closed { .. }) => Ok(read(self.any().await?).await?),
            outcome => Ok(outcome?),
        }
    }

    pub async fn broker(&self, node: NodeId) -> Result<Arc<BrokerClient>, ClientFailure> {
        let address = {
            let state = self.state.lock();
            if let Some(connection) = state.brokers.get(&node).filter(|open| !open.is_closed()) {
                return Ok(connection.clone());
            }
            state.metadata.brokers.get(&node).cloned()
        };
        let address = address.ok_or(ClientFailure::UnknownBroker(node))?;
        let connection = self.dial(&address).await?;
        self.state.lock().brokers.insert(node, connection.clone());
        Ok(connection)
    }

    /// Opens a new connection.
    pub async fn dial(&self, address: &HostPort) -> Result<Arc<BrokerClient>, ClientFailure> {
        self.dial_for(address, self.options.request_timeout).await
    }

    /// Opens a new connection with its own request timeout.
    pub async fn dial_for(
        &self,
        address: &HostPort,
        request_timeout: Duration,
    ) -> Result<Arc<BrokerClient>, ClientFailure> {
        let options = self.client_options(request_timeout);
        Ok(Arc::new(BrokerClient::connect(Arc::clone(&self.network), address, options).await?))
    }

    /// Opens a single connection that nobody else uses. Requests of all APIs arrive on it in order.
    pub(super) async fn own_connection(&self, node: NodeId) -> Result<Connection, ClientFailure> {
        let address = self.metadata().brokers.get(&node).cloned();
        let address = address.ok_or(ClientFailure::UnknownBroker(node))?;
        let options = self.client_options(self.options.request_timeout);
        Ok(Connection::connect(&*self.network, &address, options).await?)
    }

    fn client_options(&self, request_timeout: Duration) -> ClientOptions {
        ClientOptions {
            client_id: self.options.client_id.clone(),
            connect_timeout: self.options.connect_timeout,
            request_timeout,
            max_response_bytes: MAX_RESPONSE_BYTES,
            ..ClientOptions::default()
        }
    }

    /// Sends a request to any broker, and retries while the error may be temporary. `check` turns
    /// the response into a result.
    pub async fn call_any<R: Request, T>(
        &self,
        request: &R,
        what: &str,
        check: impl Fn(R::Response) -> Result<T, ClientFailure>,
    ) -> Result<T, ClientFailure> {
        self.retry(what, || async {
            let connection = self.any().await?;
            check(connection.call(request).await?)
        })
        .await
    }

    /// Repeats `attempt` until it succeeds, fails for good, or the time for one operation is over.
    /// Gives up at once if no broker can be reached, or one says that there is no quorum.
    pub async fn retry<T, F: Future<Output = Result<T, ClientFailure>>>(
        &self,
        what: &str,
        attempt: impl Fn() -> F,
    ) -> Result<T, ClientFailure> {
        let start = self.clock.monotonic();
        loop {
            let failure = match attempt().await {
                Err(failure) if failure.is_retriable() => failure,
                outcome => return outcome,
            };
            if failure.is_outage() {
                return Err(failure);
            }
            let after = self.clock.monotonic().since(start);
            if after + self.options.retry_backoff >= self.options.api_timeout {
                return Err(match failure {
                    refused @ ClientFailure::Refused { .. } => refused,
                    other => ClientFailure::TimedOut {
                        what: what.to_owned(),
                        after,
                        reason: Some(other.to_string()),
                    },
                });
            }
            tokio::time::sleep(self.options.retry_backoff).await;
        }
    }

    /// Fetches the metadata of `topics`, or of all topics.
    pub async fn refresh(
        &self,
        topics: Option<&[TopicName]>,
        may_create: bool,
    ) -> Result<Arc<Metadata>, ClientFailure> {
        let read = |connection: Arc<BrokerClient>| async move {
            let mut response = connection.call(&metadata_request(topics, may_create)).await?;
            if topics.is_none() {
                // Ottla lists its own topics only to those that know their names.
                let own =
                    metadata_request(Some(&[AUDIT, GROUP_HISTORY].map(TopicName::new)), false);
                let own = connection.call(&own).await?.topics.into_iter();
                response
                    .topics
                    .extend(own.filter(|topic| topic.error_code == ErrorCode::None.code()));
            }
            Ok(response)
        };
        let response = self.read_from_any(read).await?;
        let mut state = self.state.lock();
        let idle = match topics {
            Some(_) => METADATA_MAX_IDLE.max(self.options.metadata_max_age.saturating_mul(2)),
            None => Duration::ZERO,
        };
        state.merge(&response, self.clock.monotonic(), idle);
        let State { brokers, bootstrap, metadata, .. } = &mut *state;
        brokers.retain(|node, open| metadata.brokers.contains_key(node) && !open.is_closed());
        if bootstrap.as_ref().is_some_and(|open| open.is_closed()) {
            *bootstrap = None;
        }
        Ok(state.metadata.clone())
    }

    /// Returns a topic's metadata, from a broker if they are unknown or old. Waits for a topic that
    /// is being created.
    pub async fn topic(
        &self,
        topic: &TopicName,
        may_create: bool,
    ) -> Result<TopicMetadata, ClientFailure> {
        if !self.is_stale(topic) {
            let known = self.metadata().topics.get(topic).cloned();
            if let Some(known) = known.filter(|known| known.error.is_none()) {
                return Ok(known);
            }
        }
        let start = self.clock.monotonic();
        self.retry(&format!("metadata of topic {topic}"), || async {
            let metadata = self.refresh(Some(std::slice::from_ref(topic)), may_create).await?;
            let Some(found) = metadata.topics.get(topic) else {
                return Err(ClientFailure::NoSuchTopic(topic.clone()));
            };
            let waited = self.clock.monotonic().since(start);
            match found.error {
                None => Ok(found.clone()),
                Some(ErrorCode::UnknownTopicOrPartition)
                    if !may_create && waited >= NEW_TOPIC_PATIENCE =>
                {
                    Err(ClientFailure::NoSuchTopic(topic.clone()))
                }
                Some(code) => Err(ClientFailure::Refused { code, message: None }),
            }
        })
        .await
    }

    /// Connects to the known leader of a topic with one partition; else to any broker, which may create the topic.
    pub(crate) async fn leader_or_any(
        &self,
        topic: &TopicName,
    ) -> Result<Arc<BrokerClient>, ClientFailure> {
        match self.partition(topic, PartitionId(0)).and_then(|known| known.leader) {
            Some(leader) => self.broker(leader).await,
            None => self.any().await,
        }
    }

    /// The known metadata of a partition.
    pub fn partition(
        &self,
        topic: &TopicName,
        partition: PartitionId,
    ) -> Option<PartitionMetadata> {
        self.metadata().topics.get(topic)?.partitions.get(&partition).cloned()
    }

    fn is_stale(&self, topic: &TopicName) -> bool {
        let refreshed = self.state.lock().refreshed.get(topic).copied();
        refreshed.is_none_or(|at| self.clock.monotonic().since(at) >= self.options.metadata_max_age)
    }

    /// Asks a broker of Ottla whether what it knows of the cluster may be out of date: it has heard no
    /// active controller for longer than a session. Returns its address and how old that is.
    pub async fn old_metadata(&self) -> Result<Option<(HostPort, Duration)>, ClientFailure> {
        let broker = self.any().await?;
        // Others do not say so, and old ones do not take the question.
        let Ok(response) = broker.call(&introduction()).await else { return Ok(None) };
        let age = u64::try_from(response.metadata_age_ms).ok().map(Duration::from_millis);
        Ok(age.map(|age| (broker.address().clone(), age)))
    }

    /// True for an Ottla that gives a standby its users.
    pub async fn serves_standbys(&self) -> Result<bool, ClientFailure> {
        let broker = self.any().await?;
        match broker.call(&introduction()).await {
            Ok(response) => Ok(response.serves_standbys),
            Err(failure) if broker.is_closed() => Err(failure.into()),
            // Old brokers do not take the question.
            Err(_) => Ok(false),
        }
    }

    /// The registered brokers that are not fenced, as seen by the broker that answers.
    pub async fn live_brokers(&self) -> Result<BTreeMap<NodeId, HostPort>, ClientFailure> {
        // An empty list asks for the brokers, but for no topics.
        Ok(self.refresh(Some(&[]), false).await?.brokers.clone())
    }
}

pub(crate) fn metadata_request(topics: Option<&[TopicName]>, may_create: bool) -> MetadataRequest {
    let named = |topic: &TopicName| MetadataRequestTopic {
        name: Some(topic.as_str().into()),
        ..Default::default()
    };
    MetadataRequest {
        topics: topics.map(|topics| topics.iter().map(named).collect()),
        allow_auto_topic_creation: may_create,
        ..Default::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_protocol::messages::metadata::MetadataResponseTopic;

    #[test]
    fn metadata_of_a_topic_is_forgotten_when_nobody_asks_for_it() {
        let mut state = State::default();
        for (minute, name) in [(0, "deleted"), (1, "orders"), (9, "orders"), (12, "payments")] {
            let topic = MetadataResponseTopic { name: Some(name.into()), ..Default::default() };
            let response = MetadataResponse { topics: vec![topic], ..Default::default() };
            state.merge(&response, Monotonic(Duration::from_secs(60 * minute)), METADATA_MAX_IDLE);
        }
        let known: Vec<_> = state.metadata.topics.keys().map(TopicName::as_str).collect();
        assert_eq!((known, state.refreshed.len()), (vec!["orders", "payments"], 2));
    }
}
