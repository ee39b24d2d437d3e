//! A connection to a broker: typed requests, pipelined over one stream.
//!
//! - `broker_client`: as many connections to one broker as its requests need
//! - `error`: the errors that callers tell apart
//! - `task`: the only task that writes and reads
//! - `handshake`: finds out the versions that the broker supports

mod broker_client;
mod error;
mod handshake;
mod task;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::future::Future;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI32, Ordering};
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::time::timeout;

pub use broker_client::BrokerClient;
pub use error::ClientError;
pub use handshake::{SOFTWARE_NAME, introduction};

use crate::client::task::{Outgoing, Shared, Waiting};
use crate::transport::{BoxStream, HostPort, Network};
use ottla_protocol::ApiKey;
use ottla_protocol::codec::{Message, Part, Reader, Request};
use ottla_protocol::header::{decode_response_header, encode_request};

/// The settings of a connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientOptions {
    /// The client id in the requests.
    pub client_id: String,
    /// The timeout for connecting and the handshake together.
    pub connect_timeout: Duration,
    /// The timeout for a response. The connection is closed then, as the other responses on it
    /// would come no sooner.
    pub request_timeout: Duration,
    /// The maximum size of a response.
    pub max_response_bytes: usize,
    /// The maximum number of unanswered requests.
    pub max_in_flight: usize,
    /// The cluster id and node id that the broker must have (KIP-1242). A stale name may lead to another one.
    pub expected_broker: Option<(Arc<str>, ottla_types::NodeId)>,
}

impl Default for ClientOptions {
    fn default() -> Self {
        Self {
            client_id: "ottla".to_owned(),
            connect_timeout: Duration::from_secs(10),
            request_timeout: Duration::from_secs(30),
            max_response_bytes: 128 << 20,
            max_in_flight: 1_000,
            expected_broker: None,
        }
    }
}

/// One connection to a broker. After a drop it closes once nobody waits for a response any more.
///
/// Responses come in the order of the requests. So only requests that may wait for each other should
/// share a connection; a [`BrokerClient`] sees to that.
#[derive(Debug)]
pub struct Connection {
    options: ClientOptions,
    shared: Arc<Shared>,
    outgoing: mpsc::Sender<Outgoing>,
    slots: Arc<Semaphore>,
    next_correlation_id: AtomicI32,
    /// True once it has carried requests without responses: nobody knows when they have arrived.
    has_sent_without_response: AtomicBool,
    /// The versions that the broker supports, by API key.
    versions: Versions,
}

type Versions = Arc<BTreeMap<i16, RangeInclusive<i16>>>;

impl Connection {
    /// Connects to `address` and finds out the versions that the broker supports.
    pub async fn connect(
        network: &dyn Network,
        address: &HostPort,
        options: ClientOptions,
    ) -> Result<Connection, ClientError> {
        let limit = options.connect_timeout;
        let connecting = async {
            let stream = dial(network, address).await?;
            let stream = std::future::ready(Ok(stream));
            let shared = Shared::new(address.clone(), network.caller());
            let mut connection = Connection::over(stream, shared, options, Arc::default());
            connection.versions = Arc::new(handshake::versions(&connection).await?);
            Ok(connection)
        };
        timeout(limit, connecting).await.unwrap_or_else(|_| Err(too_slow(address, limit)))
    }

    /// Returns another connection to the same broker at once. Its requests wait until it is
    /// established, and fail if that fails.
    fn another(&self, network: Arc<dyn Network>) -> Connection {
        let (address, limit) = (self.address().clone(), self.options.connect_timeout);
        let stream = async move {
            let dialled = timeout(limit, dial(&*network, &address)).await;
            dialled.unwrap_or_else(|_| Err(too_slow(&address, limit)))
        };
        let (options, versions) = (self.options.clone(), Arc::clone(&self.versions));
        let shared = Shared::new(self.address().clone(), self.shared.caller.clone());
        let connection = Connection::over(stream, shared, options, versions);
        handshake::introduce(&connection);
        connection
    }

    fn over(
        stream: impl Future<Output = Result<BoxStream, ClientError>> + Send + 'static,
        shared: Shared,
        options: ClientOptions,
        versions: Versions,
    ) -> Connection {
        let shared = Arc::new(shared);
        let (outgoing, requests) = mpsc::channel(options.max_in_flight.max(1));
        let max_response = options.max_response_bytes;
        tokio::spawn(task::run(stream, requests, Arc::clone(&shared), max_response));
        Connection {
            slots: Arc::new(Semaphore::new(options.max_in_flight.max(1))),
            options,
            shared,
            outgoing,
            next_correlation_id: AtomicI32::new(0),
            has_sent_without_response: AtomicBool::new(false),
            versions,
        }
    }

    /// Sends a request in the highest version that both sides support, and waits for the response.
    /// First waits for a slot if too many requests are unanswered.
    pub async fn call<R: Request>(&self, request: &R) -> Result<R::Response, ClientError> {
        self.call_at(self.version_of::<R>()?, request).await
    }

    /// Sends a request in `version`, otherwise like [`Self::call`].
    pub async fn call_at<R: Request>(
        &self,
        version: i16,
        request: &R,
    ) -> Result<R::Response, ClientError> {
        let slot = self.slot(R::API).await?;
        let frame = self.begin(version, request, slot)?.await?;
        decode::<R>(&self.shared, version, frame)
    }

    /// Waits for the caller's throttle time, and for room among the unanswered requests.
    async fn slot(&self, api: ApiKey) -> Result<OwnedSemaphorePermit, ClientError> {
        if let Some(throttles) = &self.shared.caller.throttles {
            throttles.admit(api).await?;
        }
        Arc::clone(&self.slots).acquire_owned().await.map_err(|_| self.shared.ended())
    }

    /// Sends a request at once, in the order of the calls, and returns a future of the response.
    /// It does not wait for the caller's throttle time.
    ///
    /// # Errors
    /// Among others [`ClientError::TooManyInFlight`].
    pub fn send<R: Request>(
        &self,
        request: &R,
    ) -> Result<
        impl Future<Output = Result<R::Response, ClientError>> + Send + 'static + use<R>,
        ClientError,
    > {
        let version = self.version_of::<R>()?;
        let slot = Arc::clone(&self.slots).try_acquire_owned();
        let slot = slot.map_err(|_| ClientError::TooManyInFlight(self.options.max_in_flight))?;
        let response = self.begin(version, request, slot)?;
        let shared = Arc::clone(&self.shared);
        Ok(async move { decode::<R>(&shared, version, response.await?) })
    }

    /// Sends a request that gets no response: a produce request with acks=0. Waits while the
    /// connection cannot take more.
    pub async fn send_without_response<R: Request>(&self, request: &R) -> Result<(), ClientError> {
        self.has_sent_without_response.store(true, Ordering::Relaxed);
        let (_, parts) = self.encode(self.version_of::<R>()?, request)?;
        let sent = self.outgoing.send(Outgoing { parts, waiting: None }).await;
        sent.map_err(|_| self.shared.ended())
    }

    /// Returns the highest version that both sides support.
    pub fn version_of<R: Request>(&self) -> Result<i16, ClientError> {
        let theirs = self.versions.get(&R::API.code());
        let common = theirs.and_then(|theirs| {
            let highest = *theirs.end().min(R::VERSIONS.end());
            (highest >= *theirs.start().max(R::VERSIONS.start())).then_some(highest)
        });
        common.ok_or_else(|| ClientError::UnsupportedVersion {
            api: R::API,
            theirs: theirs.cloned(),
            ours: R::VERSIONS,
        })
    }

    /// The versions that the broker supports, by API key.
    pub fn versions(&self) -> &BTreeMap<i16, RangeInclusive<i16>> {
        &self.versions
    }

    /// The broker's address.
    pub fn address(&self) -> &HostPort {
        &self.shared.address
    }

    /// True once the connection has ended, for any reason. Nothing can be sent on it then.
    pub fn is_closed(&self) -> bool {
        self.shared.is_over()
    }

    /// Waits until the connection has ended, and returns the reason.
    pub async fn closed(&self) -> ClientError {
        self.outgoing.closed().await;
        self.shared.ended()
    }

    /// True if every request has its response.
    fn is_idle(&self) -> bool {
        !self.has_sent_without_response.load(Ordering::Relaxed)
            && self.slots.available_permits() == self.options.max_in_flight.max(1)
    }

    fn encode<R: Request>(
        &self,
        version: i16,
        request: &R,
    ) -> Result<(i32, Vec<Part>), ClientError> {
        let correlation_id = self.next_correlation_id.fetch_add(1, Ordering::Relaxed) & i32::MAX;
        let client_id = Some(self.options.client_id.as_str());
        let parts = encode_request(version, correlation_id, client_id, request);
        let parts = parts.map_err(|error| ClientError::Unencodable {
            api: R::API,
            version,
            reason: error.to_string(),
        })?;
        Ok((correlation_id, parts))
    }

    /// Sends a request and returns a future of the response's frame.
    fn begin<R: Request>(
        &self,
        version: i16,
        request: &R,
        slot: OwnedSemaphorePermit,
    ) -> Result<
        impl Future<Output = Result<Bytes, ClientError>> + Send + 'static + use<R>,
        ClientError,
    > {
        let (correlation_id, parts) = self.encode(version, request)?;
        let (reply, response) = oneshot::channel();
        let read_abandoned =
            |shared: &Shared, version, frame| drop(decode::<R>(shared, version, frame));
        let waiting = Some((correlation_id, Waiting { reply, slot, version, read_abandoned }));
        self.outgoing.try_send(Outgoing { parts, waiting }).map_err(|error| match error {
            mpsc::error::TrySendError::Full(_) => {
                ClientError::TooManyInFlight(self.options.max_in_flight)
            }
            mpsc::error::TrySendError::Closed(_) => self.shared.ended(),
        })?;
        let shared = Arc::clone(&self.shared);
        let after = self.options.request_timeout;
        Ok(async move {
            match timeout(after, response).await {
                Ok(Ok(frame)) => Ok(frame),
                Ok(Err(_)) => Err(shared.ended()),
                Err(_) => {
                    let address = shared.address.clone();
                    let error =
                        ClientError::Timeout { address, what: format!("{:?}", R::API), after };
                    shared.end(error.clone());
                    Err(error)
                }
            }
        })
    }
}

async fn dial(network: &dyn Network, address: &HostPort) -> Result<BoxStream, ClientError> {
    let connected = network.connect(address).await;
    connected.map_err(|error| ClientError::from_dialling(address, &error))
}

fn too_slow(address: &HostPort, after: Duration) -> ClientError {
    ClientError::Timeout { address: address.clone(), what: "connecting".to_owned(), after }
}

fn decode<R: Request>(
    shared: &Shared,
    version: i16,
    frame: Bytes,
) -> Result<R::Response, ClientError> {
    let mut reader = Reader::new(frame);
    let decoded = decode_response_header(R::API, version, &mut reader)
        .and_then(|_| R::Response::decode(&mut reader, version));
    if let Some(throttles) = &shared.caller.throttles {
        throttles.note(R::API, reader.throttle_time());
    }
    decoded.map_err(|error| ClientError::Malformed {
        address: shared.address.clone(),
        reason: format!("a {:?} response of version {version}: {error}", R::API),
    })
}
