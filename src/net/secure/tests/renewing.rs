//! Connections that outlast their sessions, in a runtime whose time is paused.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};

use futures::future::try_join_all;
use tokio::sync::{Mutex, mpsc};

use super::*;
use crate::client::ClientError;

/// A network within the process, with one listener.
#[derive(Debug)]
struct Memory {
    dialled: mpsc::UnboundedSender<BoxStream>,
    accepted: Mutex<mpsc::UnboundedReceiver<BoxStream>>,
    connections: AtomicUsize,
}

impl Memory {
    fn new() -> Arc<Memory> {
        let (dialled, accepted) = mpsc::unbounded_channel();
        Arc::new(Memory { dialled, accepted: accepted.into(), connections: AtomicUsize::new(0) })
    }
}

impl Network for Memory {
    fn connect<'a>(&'a self, _: &'a HostPort) -> BoxFuture<'a, io::Result<BoxStream>> {
        self.connections.fetch_add(1, Ordering::Relaxed);
        let (here, there) = tokio::io::duplex(64);
        self.dialled.send(Box::new(there)).unwrap();
        Box::pin(async move { Ok(Box::new(here) as BoxStream) })
    }

    fn bind<'a>(&'a self, _: &'a HostPort) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        panic!("there is one already")
    }
}

#[derive(Debug)]
struct Accepts(Arc<Memory>);

impl Listener for Accepts {
    fn accept(&self) -> BoxFuture<'_, io::Result<(BoxStream, SocketAddr)>> {
        Box::pin(async {
            let accepted = self.0.accepted.lock().await.recv().await;
            Ok((accepted.unwrap(), self.local_addr()?))
        })
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok("127.0.0.1:1".parse().unwrap())
    }
}

/// Answers each request after half a second, as a fetch without new records.
struct Slow;

impl Service for Slow {
    fn handle(
        &self,
        context: Arc<RequestContext>,
        header: RequestHeader,
        body: Bytes,
    ) -> BoxFuture<'static, Handled> {
        let response = Versions.handle(context, header, body);
        Box::pin(async move {
            let response = Box::pin(async move {
                tokio::time::sleep(Duration::from_millis(500)).await;
                match response.await {
                    Handled::Now(response) => response,
                    Handled::Later(response, _) => response.await,
                }
            });
            Handled::Later(response, Begins::Soon)
        })
    }
}

/// Serves a listener where only SCRAM-SHA-512 has sessions that end, after ten seconds.
fn serve_in(memory: &Arc<Memory>) -> Server {
    let longest = [(Mechanism::ScramSha512, Duration::from_secs(10))];
    let entrance = Entrance { tls: None, sasl: Some(gate(&longest)) };
    serve(Box::new(Accepts(Arc::clone(memory))), entrance, Arc::new(Slow))
}

async fn connect(network: &dyn Network) -> Connection {
    let address = HostPort::new("localhost", 1);
    Connection::connect(network, &address, ClientOptions::default()).await.unwrap()
}

/// Connects as Ada, by a mechanism.
async fn connect_by(mechanism: &str, memory: &Arc<Memory>) -> Connection {
    let pairs = signing_in(mechanism, "right");
    let security = ClientSecurity::read(&|key| pairs.get(key).cloned()).unwrap();
    connect(&*SecureNetwork::of_program(Arc::clone(memory) as _, &security).unwrap()).await
}

/// Connects as 0.2.0 did: never signs in again.
#[derive(Debug)]
struct Once(Arc<Memory>, &'static str);

impl Network for Once {
    fn connect<'a>(&'a self, address: &'a HostPort) -> BoxFuture<'a, io::Result<BoxStream>> {
        Box::pin(async {
            let mut stream = self.0.connect(address).await?;
            let credential = Credential::Password {
                mechanism: Mechanism::ScramSha512,
                user: self.1.to_owned(),
                password: "right".to_owned(),
            };
            sign_in(&mut stream, &credential, &SystemRandom).await?;
            Ok(stream)
        })
    }

    fn bind<'a>(&'a self, address: &'a HostPort) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        self.0.bind(address)
    }
}

#[tokio::test(start_paused = true)]
async fn client_reauthenticates_before_its_session_ends_and_loses_no_request() {
    let memory = Memory::new();
    let _server = serve_in(&memory);
    let connection = connect_by("SCRAM-SHA-512", &memory).await;
    for round in 0..100 {
        // One pause outlasts a session.
        let pause = if round == 50 { 30_000 } else { round * 17 % 300 };
        tokio::time::sleep(Duration::from_millis(pause)).await;
        let request = ApiVersionsRequest::default();
        let responses = (0..3).map(|_| connection.send(&request).unwrap());
        try_join_all(responses).await.unwrap_or_else(|error| panic!("round {round}: {error}"));
    }
    assert!(!connection.is_closed());
    assert_eq!(memory.connections.load(Ordering::Relaxed), 1);
}

#[tokio::test(start_paused = true)]
async fn sasl_session_lifetime_depends_on_the_mechanism() {
    let memory = Memory::new();
    let _server = serve_in(&memory);
    let connection = connect_by("SCRAM-SHA-256", &memory).await;
    tokio::time::sleep(Duration::from_secs(3_600)).await;
    connection.call(&ApiVersionsRequest::default()).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn only_cluster_nodes_may_skip_reauthentication() {
    let memory = Memory::new();
    let _server = serve_in(&memory);
    for (user, may_go_on) in [("node", true), ("ada", false)] {
        let connection = connect(&Once(Arc::clone(&memory), user)).await;
        for _ in 0..2 {
            tokio::time::sleep(Duration::from_secs(11)).await;
            let response = connection.call(&ApiVersionsRequest::default()).await;
            assert_eq!(response.is_ok(), may_go_on, "{user}: {response:?}");
        }
    }
}

/// A follower takes a closed connection for a sign that its leader has died, but not the end of a session.
#[tokio::test(start_paused = true)]
async fn connection_lost_after_session_expiry_is_a_signed_out_error() {
    for (seconds, is_signed_out) in [(1, false), (11, true)] {
        let memory = Memory::new();
        let server = serve_in(&memory);
        let connection = connect_by("SCRAM-SHA-512", &memory).await;
        tokio::time::sleep(Duration::from_secs(seconds)).await;
        drop(server);
        let error = connection.closed().await;
        assert_eq!(matches!(error, ClientError::SignedOut { .. }), is_signed_out, "{error:?}");
    }
}
