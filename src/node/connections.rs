//! Connections to other brokers, over the listener by which brokers reach one another. They are
//! kept for the next request.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;

use ottla_metadata::MetadataSource;
use ottla_metadata::{Endpoint, Image};
use ottla_net::client::{BrokerClient, ClientOptions};
use ottla_net::server::RequestContext;
use ottla_net::{HostPort, Network};
use ottla_protocol::Request;
use ottla_protocol::messages::produce::{
    PartitionProduceData, PartitionProduceResponse, ProduceRequest, TopicProduceData,
};
use ottla_types::{NodeId, PartitionId};

/// The time limit for connecting; an answer may take twice as long.
const PATIENCE: Duration = Duration::from_secs(5);

/// The last version of Produce that names topics.
const PRODUCE_VERSION: i16 = 12;

/// The reason why a request failed, for the log.
pub type Reason = String;

type Slot = Arc<tokio::sync::Mutex<Option<Arc<BrokerClient>>>>;

/// Connections to other brokers.
pub struct BrokerConnections {
    metadata: Arc<dyn MetadataSource>,
    network: Arc<dyn Network>,
    listener: String,
    client_id: String,
    slots: Mutex<BTreeMap<NodeId, Slot>>,
}

impl BrokerConnections {
    /// Without any connection yet. Requests name `client_id`.
    pub fn new(
        metadata: Arc<dyn MetadataSource>,
        network: Arc<dyn Network>,
        listener: String,
        client_id: String,
    ) -> BrokerConnections {
        BrokerConnections { metadata, network, listener, client_id, slots: Mutex::default() }
    }

    /// Sends a request to a broker and returns its response.
    ///
    /// # Errors
    /// The broker is away or does not answer. The request may have been carried out.
    pub async fn call<R: Request>(&self, node: NodeId, request: &R) -> Result<R::Response, Reason> {
        let connection = self.connection(node).await?;
        connection.call(request).await.map_err(|error| error.to_string())
    }

    /// Like [`Self::call`], for one of Ottla's own APIs. Those are not advertised, so no version is negotiated.
    ///
    /// # Errors
    /// As [`Self::call`].
    pub async fn call_own<R: Request>(
        &self,
        node: NodeId,
        request: &R,
    ) -> Result<R::Response, Reason> {
        let connection = self.connection(node).await?;
        connection.call_at(0, request).await.map_err(|error| error.to_string())
    }

    /// Writes a batch with `acks=all`. Returns the partition's result, if the response has one.
    ///
    /// # Errors
    /// As [`Self::call`].
    pub async fn produce(
        &self,
        leader: NodeId,
        topic: &str,
        partition: PartitionId,
        batch: Bytes,
        timeout: Duration,
    ) -> Result<Option<PartitionProduceResponse>, Reason> {
        let request = ProduceRequest {
            transactional_id: None,
            acks: -1,
            timeout_ms: i32::try_from(timeout.as_millis()).unwrap_or(i32::MAX),
            topic_data: vec![TopicProduceData {
                name: topic.into(),
                topic_id: uuid::Uuid::nil(),
                partition_data: vec![PartitionProduceData {
                    index: partition.0,
                    records: Some(batch),
                }],
            }],
        };
        let connection = self.connection(leader).await?;
        let response = connection.call_at(PRODUCE_VERSION, &request).await;
        let response = response.map_err(|error| error.to_string())?;
        Ok(response.responses.into_iter().flat_map(|topic| topic.partition_responses).next())
    }

    /// Makes later requests to a broker connect anew. A connection closes itself when a response is overdue,
    /// but only if its caller still waits. So this is for callers that give up sooner.
    pub fn forget(&self, node: NodeId) {
        self.slots.lock().remove(&node);
    }

    /// Returns the origin of what this broker asks of itself.
    pub fn own_context(&self) -> RequestContext {
        RequestContext {
            connection_id: 0,
            peer: SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 0),
            listener: self.listener.as_str().into(),
            principal: "User:ANONYMOUS".into(),
            is_delegated: false,
            has_old_acls: false,
            client_id: Some(self.client_id.clone()),
            client_software: Arc::default(),
            requester: Arc::default(),
            lost_brokers_reported: Arc::default(),
            is_follower: Arc::default(),
            on_close: Arc::default(),
            requests: Arc::default(),
        }
    }

    /// Returns the connection to a broker.
    ///
    /// # Errors
    /// The broker is away.
    pub async fn connection(&self, node: NodeId) -> Result<Arc<BrokerClient>, Reason> {
        let slot = Arc::clone(self.slots.lock().entry(node).or_default());
        let mut slot = slot.lock().await;
        // Looked up now, because others may have waited for this broker in vain: by now it may be fenced.
        let image = self.metadata.image();
        let endpoint = endpoint(&image, node, &self.listener);
        let endpoint = endpoint.ok_or_else(|| format!("broker {node} is away"))?;
        let address = HostPort::new(&endpoint.host, endpoint.port);
        if let Some(connection) = &*slot
            && !connection.is_closed()
            && *connection.address() == address
        {
            return Ok(Arc::clone(connection));
        }
        let options = ClientOptions {
            client_id: self.client_id.clone(),
            connect_timeout: PATIENCE,
            request_timeout: PATIENCE * 2,
            expected_broker: image.cluster_id.clone().zip(Some(node)),
            ..ClientOptions::default()
        };
        let connected = BrokerClient::connect(Arc::clone(&self.network), &address, options).await;
        let connection = Arc::new(connected.map_err(|error| error.to_string())?);
        *slot = Some(Arc::clone(&connection));
        Ok(connection)
    }
}

/// Returns the endpoint of an unfenced broker on the client's listener.
pub fn endpoint<'a>(image: &'a Image, node: NodeId, listener: &str) -> Option<&'a Endpoint> {
    image.broker(node).filter(|broker| !broker.fenced)?.endpoint(listener)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use std::io;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use futures::future::BoxFuture;
    use futures::poll;

    use super::*;
    use crate::testing as world;
    use ottla_metadata::Image;
    use ottla_metadata::testing::Seen;
    use ottla_net::transport::{BoxStream, Listener};

    /// Its machines are gone without a word.
    #[derive(Debug, Default)]
    struct Silent {
        dialled: AtomicUsize,
    }

    impl Network for Silent {
        fn connect<'a>(&'a self, _: &'a HostPort) -> BoxFuture<'a, io::Result<BoxStream>> {
            self.dialled.fetch_add(1, Ordering::SeqCst);
            Box::pin(std::future::pending())
        }

        fn bind<'a>(&'a self, _: &'a HostPort) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
            panic!("nothing listens here")
        }
    }

    #[tokio::test(start_paused = true)]
    async fn callers_waiting_to_connect_fail_once_the_broker_is_fenced() {
        let metadata = Arc::new(Seen::default());
        metadata.image.store(world::image(&[]));
        let network = Arc::new(Silent::default());
        let (source, dialling) = (Arc::clone(&metadata), Arc::clone(&network));
        let (listener, client_id) = ("PLAINTEXT".to_owned(), "test".to_owned());
        let connections = BrokerConnections::new(source, dialling, listener, client_id);
        let mut waiting = [1, 2, 3].map(|_| Box::pin(connections.connection(NodeId(2))));
        for waiting in &mut waiting {
            assert!(poll!(waiting).is_pending());
        }
        let mut image = Image::clone(&metadata.image());
        image.apply(&world::broker(2, true)).unwrap();
        metadata.image.store(Arc::new(image));
        for waiting in waiting {
            assert!(waiting.await.is_err());
        }
        assert_eq!(network.dialled.load(Ordering::SeqCst), 1);
    }
}
