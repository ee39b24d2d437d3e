//! The HTTP listeners, from start to stop.

use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::Router;
use axum::extract::{ConnectInfo, Request, State};
use axum::http::HeaderValue;
use axum::http::header::CONNECTION;
use axum::response::{IntoResponse, Response};
use tokio::task::JoinSet;
use tower::ServiceExt;

use crate::broker::config::HttpConfig;
use crate::broker::health::Health;
use crate::http::accepts::{Accepts, places};
use crate::http::certificate::Certificate;
use crate::http::connection::Peer;
use crate::http::guard::Names;
use crate::http::health::while_starting;
use crate::http::node::Node;
use crate::http::routes::router;
use crate::net::HostPort;
use crate::net::secure::TlsError;
use crate::net::transport::{Listener, Network};
use crate::types::watch;

/// The time that running responses get to finish when the node stops.
const DRAIN: Duration = Duration::from_secs(1);

/// The reason why an HTTP listener cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum BindError {
    #[error("ottla.http.listeners: cannot listen on {address}: {error}; {advice}")]
    Address { address: HostPort, error: io::Error, advice: &'static str },
    #[error("ottla.http.listeners: https: {0}")]
    Tls(TlsError),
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
        Ok(BoundHttp { listeners, tls })
    }

    /// The bound addresses.
    pub fn addresses(&self) -> impl Iterator<Item = HostPort> + '_ {
        self.listeners.iter().map(|bound| bound.address.into())
    }

    /// Starts to serve. Until the node is handed over, responses say that it is starting, with
    /// `health` as its state.
    pub fn serve(self, health: Health) -> HttpServer {
        let stopping = Arc::new(watch::Sender::new(false));
        let places = places();
        let (mut doors, mut tasks) = (Vec::new(), JoinSet::new());
        for Bound { listener, host, address } in self.listeners {
            let door =
                Arc::new(Door { host, address, health: health.clone(), routes: OnceLock::new() });
            let accepts = Accepts::new(listener, Arc::clone(&places), self.tls.clone());
            let mut stopped = stopping.subscribe();
            let open = Router::new().fallback(enter).with_state(Arc::clone(&door));
            let open = open.into_make_service_with_connect_info::<Peer>();
            let serving = axum::serve(accepts, open).with_graceful_shutdown(async move {
                // An error means that the server was dropped, which also counts as a stop.
                let _ = stopped.wait_for(|stopped| *stopped).await;
            });
            tasks.spawn(async move { serving.await });
            doors.push(door);
        }
        if let Some(certificate) = self.tls {
            let mut stopped = stopping.subscribe();
            tasks.spawn(async move {
                let end = stopped.wait_for(|stopped| *stopped);
                tokio::select! {
                    biased;
                    _ = end => {}
                    () = certificate.keep() => {}
                }
                Ok(())
            });
        }
        HttpServer { stopping, node: OnceLock::new(), doors, tasks }
    }
}

/// One listener with its routes.
struct Door {
    /// As in the configuration.
    host: String,
    address: SocketAddr,
    /// The state to report while there are no routes yet.
    health: Health,
    routes: OnceLock<Router>,
}

async fn enter(
    State(door): State<Arc<Door>>,
    ConnectInfo(peer): ConnectInfo<Peer>,
    request: Request,
) -> Response {
    let mut response = match door.routes.get().cloned() {
        Some(routes) => routes.oneshot(request).await.into_response(),
        None => while_starting(request.uri().path(), &door.health),
    };
    if !peer.has_place {
        response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
    }
    response
}

/// The running HTTP listeners of a node.
pub struct HttpServer {
    stopping: Arc<watch::Sender<bool>>,
    node: OnceLock<Arc<Node>>,
    doors: Vec<Arc<Door>>,
    tasks: JoinSet<io::Result<()>>,
}

impl HttpServer {
    /// Serves `node` from now on. Further calls have no effect.
    pub fn hand_over(&self, mut node: Node) {
        node.stopping = Arc::clone(&self.stopping);
        let node = Arc::clone(self.node.get_or_init(|| Arc::new(node)));
        for door in &self.doors {
            let names = Names::new((&door.host, door.address), node.own_hosts(), node.host_names());
            door.routes.get_or_init(|| router(Arc::clone(&node), names));
        }
    }

    /// Ends the consumers that clients use over HTTP. They commit, so this comes before the broker
    /// stops.
    pub async fn end_consumers(&self) {
        if let Some(node) = self.node.get() {
            node.instances.end_all().await;
        }
    }

    /// Stops serving. Running responses get a short time to finish.
    pub async fn stop(mut self) {
        self.end_consumers().await;
        self.stopping.send_replace(true);
        let ending = async {
            while let Some(ended) = self.tasks.join_next().await {
                match ended {
                    Ok(Ok(())) => {}
                    Ok(Err(error)) => tracing::warn!("an HTTP listener ended: {error}"),
                    Err(error) => tracing::error!("an HTTP listener failed: {error}"),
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
    use crate::net::transport::TcpNetwork;

    #[tokio::test]
    async fn only_the_default_gives_way_to_another_listener() {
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
