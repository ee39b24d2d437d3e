//! The HTTP listeners, from start to stop.

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::{ConnectInfo, Request};
use axum::http::HeaderValue;
use axum::http::header::CONNECTION;
use axum::response::{IntoResponse, Response};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::task::JoinSet;
use tower::ServiceExt;

use crate::accepts::{Accepts, connection_slots};
use crate::certificate::Certificate;
use crate::connection::{Guarded, Peer};
use crate::guard::Names;
use crate::health::while_starting;
use crate::node::Node;
use crate::routes::router;
use crate::threads::Threads;
use ottla_broker::health::Health;
use ottla_config::HttpConfig;
use ottla_net::HostPort;
use ottla_net::secure::TlsError;
use ottla_net::transport::{Listener, Network};
use ottla_node::security::http_authenticator::HttpAuthenticator;
use ottla_types::watch;

/// The time that running responses get to finish when the node stops.
const DRAIN: Duration = Duration::from_secs(1);
/// The most that a connection buffers in each direction, and so the longest head of a request.
const BUFFER_BYTES: usize = 96 << 10;

/// The reason why an HTTP listener cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum BindError {
    #[error("ottla.http.listeners: cannot listen on {address}: {error}; {advice}")]
    Address { address: HostPort, error: io::Error, advice: &'static str },
    #[error("ottla.http.listeners: https: {0}")]
    Tls(TlsError),
    #[error("no thread for HTTP can be started: {0}")]
    Threads(io::Error),
}

impl BindError {
    fn new(address: &HostPort, error: io::Error) -> BindError {
        let advice = match error.kind() {
            io::ErrorKind::AddrInUse => "stop what listens there or choose another port",
            io::ErrorKind::PermissionDenied => "use a port from 1024 on",
            io::ErrorKind::AddrNotAvailable => "use an address of this machine",
            _ => "check the key",
        };
        BindError::Address { address: address.clone(), error, advice }
    }
}

/// Bound listeners that do not respond yet.
#[derive(Debug)]
pub struct BoundHttp {
    listeners: Vec<Bound>,
    tls: Option<Arc<Certificate>>,
    threads: Threads,
}

#[derive(Debug)]
struct Bound {
    listener: Box<dyn Listener>,
    /// As in the configuration.
    host: String,
    address: SocketAddr,
}

impl BoundHttp {
    /// Binds the configured addresses. If they are the default, which several nodes on one machine
    /// share, an address that cannot be bound is logged and skipped.
    ///
    /// # Errors
    /// An address that was configured explicitly cannot be bound. The error says what to do about
    /// it.
    pub async fn bind(network: &dyn Network, config: &HttpConfig) -> Result<BoundHttp, BindError> {
        let mut listeners = Vec::new();
        for address in &config.listeners {
            let bound = async {
                let listener = network.bind(address).await?;
                let local = listener.local_addr()?;
                Ok(Bound { listener, host: address.host.clone(), address: local })
            };
            match bound.await {
                Ok(bound) => listeners.push(bound),
                Err(error) if config.is_default => tracing::warn!(
                    "this node does not serve HTTP at {address}: {error}; ottla.http.listeners gives \
                     it an address of its own"
                ),
                Err(error) => return Err(BindError::new(address, error)),
            }
        }
        let tls = config.tls.clone().map(Certificate::load).transpose();
        let tls = tls.map_err(BindError::Tls)?.map(Arc::new);
        let threads = Threads::start().map_err(BindError::Threads)?;
        Ok(BoundHttp { listeners, tls, threads })
    }

    /// The bound addresses.
    pub fn addresses(&self) -> impl Iterator<Item = HostPort> + '_ {
        self.listeners.iter().map(|bound| bound.address.into())
    }

    /// Starts to serve. Until the node is handed over, responses say that it is starting, with
    /// `health` as its state.
    pub fn serve(self, health: Health) -> HttpServer {
        let stopping = Arc::new(watch::Sender::new(false));
        let slots = connection_slots();
        let (mut listeners, mut tasks) = (Vec::new(), JoinSet::new());
        for Bound { listener, host, address } in self.listeners {
            let accepts = Accepts::new(listener, Arc::clone(&slots), self.tls.clone());
            let http = Arc::new(HttpListener {
                host,
                address,
                health: health.clone(),
                routes: OnceLock::new(),
                authenticator: Arc::clone(&accepts.authenticator),
            });
            let serving = Arc::clone(&http).serve(accepts, stopping.subscribe());
            tasks.spawn_on(serving, &self.threads.handle);
            listeners.push(http);
        }
        if let Some(certificate) = self.tls {
            let mut stopping = stopping.subscribe();
            let keeping = async move {
                tokio::select! {
                    biased;
                    () = stopped(&mut stopping) => {}
                    () = certificate.keep() => {}
                }
            };
            tasks.spawn_on(keeping, &self.threads.handle);
        }
        HttpServer { stopping, node: OnceLock::new(), listeners, tasks, _threads: self.threads }
    }
}

/// One listener with its routes.
struct HttpListener {
    /// As in the configuration.
    host: String,
    address: SocketAddr,
    /// The state to report while there are no routes yet.
    health: Health,
    routes: OnceLock<Router>,
    /// Hears of refused certificates.
    authenticator: Arc<OnceLock<Arc<HttpAuthenticator>>>,
}

impl HttpListener {
    /// Serves connections until the node stops and their responses are finished.
    async fn serve(self: Arc<Self>, mut accepts: Accepts, mut stopping: watch::Receiver<bool>) {
        let mut connections = JoinSet::new();
        let of_connections = stopping.clone();
        loop {
            tokio::select! {
                biased;
                () = stopped(&mut stopping) => break,
                Some(ended) = connections.join_next() => {
                    if let Err(error) = ended {
                        tracing::error!("an HTTP connection failed: {error}");
                    }
                }
                (connection, address) = accepts.accept() => {
                    let http = Arc::clone(&self);
                    connections.spawn(http.serve_one(connection, address, of_connections.clone()));
                }
            }
        }
        drop(accepts);
        while connections.join_next().await.is_some() {}
    }

    async fn serve_one(
        self: Arc<Self>,
        connection: Guarded,
        address: SocketAddr,
        mut stopping: watch::Receiver<bool>,
    ) {
        let peer = connection.peer(address);
        let service = service_fn(|request| {
            let responding = Arc::clone(&self).respond(peer.clone(), request.map(Body::new));
            async { Ok::<_, Infallible>(responding.await) }
        });
        // Without `writev` hyper copies each body into a buffer that never shrinks, and is not counted.
        let mut builder = http1::Builder::new();
        builder.max_buf_size(BUFFER_BYTES).writev(true);
        let mut serving = pin!(builder.serve_connection(TokioIo::new(connection), service));
        // How a connection has ended matters only to its client.
        tokio::select! {
            biased;
            _ = &mut serving => return,
            () = stopped(&mut stopping) => serving.as_mut().graceful_shutdown(),
        }
        let _ = serving.await;
    }

    async fn respond(self: Arc<Self>, peer: Peer, mut request: Request) -> Response {
        let has_slot = peer.has_slot;
        request.extensions_mut().insert(ConnectInfo(peer));
        let mut response = match self.routes.get().cloned() {
            Some(routes) => routes.oneshot(request).await.into_response(),
            None => while_starting(request.uri().path(), &self.health),
        };
        if !has_slot {
            response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        }
        response
    }
}

async fn stopped(stopping: &mut watch::Receiver<bool>) {
    // An error means that the server was dropped, which also counts as a stop.
    let _ = stopping.wait_for(|stopping| *stopping).await;
}

/// The running HTTP listeners of a node.
pub struct HttpServer {
    stopping: Arc<watch::Sender<bool>>,
    pub(super) node: OnceLock<Arc<Node>>,
    listeners: Vec<Arc<HttpListener>>,
    tasks: JoinSet<()>,
    _threads: Threads,
}

impl HttpServer {
    /// Serves `node` from now on. Further calls have no effect.
    pub fn hand_over(&self, mut node: Node) {
        node.stopping = Arc::clone(&self.stopping);
        let node = Arc::clone(self.node.get_or_init(|| Arc::new(node)));
        for http in &self.listeners {
            let names = Names::new((&http.host, http.address), node.own_hosts(), node.host_names());
            http.routes.get_or_init(|| router(Arc::clone(&node), names));
            if let Some(authenticator) = &node.authenticator {
                http.authenticator.get_or_init(|| Arc::clone(authenticator));
            }
        }
    }

    /// Ends the consumers that clients use over HTTP. They commit, so this comes before the broker
    /// stops.
    pub async fn end_consumers(&self) {
        if let Some(node) = self.node.get() {
            tokio::join!(node.instances.end_all(), node.queues.end_all());
        }
    }

    /// Stops serving. Running responses get a short time to finish.
    pub async fn stop(mut self) {
        self.end_consumers().await;
        self.stopping.send_replace(true);
        let ending = async {
            while let Some(ended) = self.tasks.join_next().await {
                if let Err(error) = ended {
                    tracing::error!("an HTTP listener failed: {error}");
                }
            }
        };
        if tokio::time::timeout(DRAIN, ending).await.is_err() {
            self.tasks.shutdown().await;
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use ottla_net::transport::TcpNetwork;

    #[tokio::test]
    async fn port_in_use_fails_the_bind_unless_the_listener_is_the_default() {
        let config = |address: &HostPort, is_default| HttpConfig {
            listeners: vec![address.clone()],
            is_default,
            is_read_only: false,
            host_names: Vec::new(),
            tls: None,
        };
        let free = HostPort::new("127.0.0.1", 0);
        let first = BoundHttp::bind(&TcpNetwork, &config(&free, false)).await.unwrap();
        let taken = first.addresses().next().unwrap();
        let second = BoundHttp::bind(&TcpNetwork, &config(&taken, true)).await.unwrap();
        assert_eq!(second.addresses().count(), 0);
        let refused = BoundHttp::bind(&TcpNetwork, &config(&taken, false)).await.unwrap_err();
        let refused = refused.to_string();
        assert!(refused.contains(&taken.to_string()), "{refused}");
        assert!(refused.contains("choose another port"), "{refused}");
    }
}
