//! The interface between a connection and its service: a request in, a response in two phases.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;

use crate::requester::Requester;
use crate::transport::BoxStream;
use ottla_meters::Requests;
use ottla_protocol::codec::Part;
use ottla_protocol::header::RequestHeader;

/// The origin of a request. All requests of a connection share one context until the client changes
/// its client id.
#[derive(Debug, Clone)]
pub struct RequestContext {
    /// Unique among the connections of this process.
    pub connection_id: u64,
    /// The client's address.
    pub peer: SocketAddr,
    /// The listener's name, as in `listeners`.
    pub listener: Arc<str>,
    /// The client's principal, as Kafka writes it: `User:ANONYMOUS`.
    pub principal: Arc<str>,
    /// True if the client acts for the principal by a delegation token, or as a node.
    pub is_delegated: bool,
    /// True if this node could not get the current ACLs for this request. It may then change no metadata.
    pub has_old_acls: bool,
    /// The client id in the request's header.
    pub client_id: Option<String>,
    /// The client's software, once an ApiVersions request has named it.
    pub client_software: Arc<OnceLock<ClientSoftware>>,
    /// For whom the client claims to speak, once an ApiVersions request has said so.
    pub requester: Arc<OnceLock<Requester>>,
    /// The lost brokers of which this connection's consumer has already heard.
    pub lost_brokers_reported: Arc<AtomicU64>,
    /// True if the connection's last Fetch was a follower's. Metrics count those apart.
    pub is_follower: Arc<AtomicBool>,
    /// The counters of the requests.
    pub requests: Arc<Requests>,
    /// Ends what lasts only as long as the connection.
    pub on_close: Arc<OnClose>,
}

/// Work that is done once a connection is closed and its last request has ended.
#[derive(Default)]
pub struct OnClose(OnceLock<Box<dyn FnOnce() + Send + Sync>>);

impl OnClose {
    /// Sets the work, unless it is set already.
    pub fn set(&self, work: impl FnOnce() + Send + Sync + 'static) {
        self.0.get_or_init(|| Box::new(work));
    }
}

impl std::fmt::Debug for OnClose {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("OnClose").finish_non_exhaustive()
    }
}

impl Drop for OnClose {
    fn drop(&mut self) {
        if let Some(work) = self.0.take() {
            work();
        }
    }
}

/// A client library's name and version from ApiVersions (KIP-511).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientSoftware {
    /// For example `apache-kafka-java`.
    pub name: String,
    /// For example `4.3.0`.
    pub version: String,
}

/// A client's attempt to authenticate that has failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LoginFailure {
    /// The name that it gave.
    pub user: Option<String>,
    /// `TLS`, or the mechanism of SASL.
    pub mechanism: &'static str,
    pub client_id: Option<String>,
    pub reason: String,
}

/// Answers the requests of a listener.
pub trait Service: Send + Sync + 'static {
    /// Runs the first phase of a request. The future is awaited before the connection's next
    /// request starts, and never dropped half-way. Everything that must happen in request order
    /// happens here.
    fn handle(
        &self,
        context: Arc<RequestContext>,
        header: RequestHeader,
        body: Bytes,
    ) -> BoxFuture<'static, Handled>;

    /// Hears of a failed login before its client does.
    fn login_failed(&self, _context: &RequestContext, _failure: &LoginFailure) {}

    /// The first bytes of connections from peers of the quorum, if this listener serves them.
    fn peer_magic(&self) -> Option<&'static [u8]> {
        None
    }

    /// Serves a connection that begins with [`Service::peer_magic`]; these bytes are still in
    /// `stream`. `principal` is the peer's. Dropped when the server shuts down.
    fn serve_peer(
        &self,
        _stream: BoxStream,
        _peer: SocketAddr,
        _principal: &str,
    ) -> BoxFuture<'static, ()> {
        Box::pin(std::future::ready(()))
    }
}

/// The result of a request's first phase.
pub enum Handled {
    /// The response.
    Now(ServiceResponse),
    /// A future of the response. The futures of one connection run concurrently; their responses
    /// leave in the order of the requests. All are dropped with the connection.
    Later(BoxFuture<'static, ServiceResponse>, Begins),
}

/// The time at which the future of a response is polled first. From then on it is polled until it
/// is done. Before that it must not hold anything that others wait for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Begins {
    /// While the client reads its responses, at once.
    Soon,
    /// Once all responses before it are ready: for responses that may be much larger than their
    /// requests.
    InTurn,
}

/// The response to a request.
#[derive(Debug)]
pub enum ServiceResponse {
    /// A response with its header, without the frame's length.
    Frame(Vec<Part>),
    /// No response: for a produce request with acks=0.
    None,
    /// That response, and then nothing is read from the client for a while: it is over its quota.
    Throttled(Box<ServiceResponse>, Duration),
    /// Closes the connection, for this reason, which is logged.
    Close(String),
}

impl ServiceResponse {
    /// The number of bytes to send.
    pub fn size_bytes(&self) -> usize {
        match self {
            ServiceResponse::Frame(parts) => parts.iter().map(Part::len).sum(),
            ServiceResponse::Throttled(response, _) => response.size_bytes(),
            ServiceResponse::None | ServiceResponse::Close(_) => 0,
        }
    }
}
