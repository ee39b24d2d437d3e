//! One connection, on the side that accepted it.

use std::future::Future;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::sync::{Semaphore, mpsc};
use tokio::task::JoinSet;

use crate::peer::build::{Build, FIRST};
use crate::peer::edge;
use crate::peer::frame::{self, Greeting, Hello, Introduction, Kind, Terms};
use crate::peer::message::{PeerRequest, PeerResponse};
use crate::peer::presence::PeerSession;
use ottla_net::BoxStream;
use ottla_types::{DirectoryId, NodeId};

/// Maximum number of requests of one connection that are handled at a time; further frames wait.
const IN_FLIGHT: usize = 256;

/// Time limit for a peer's handshake.
const HELLO_TIMEOUT: Duration = Duration::from_secs(5);

/// The acceptance of a peer.
#[derive(Debug)]
pub struct Welcome {
    pub node_id: NodeId,
    pub directory_id: DirectoryId,
    /// The version in which the two will speak.
    pub version: u16,
    /// Marks the peer as present for as long as the connection lasts.
    pub session: Option<PeerSession>,
}

/// Answers the requests of peers.
pub trait PeerService: Send + Sync + 'static {
    /// Returns this node's description of itself.
    fn introduction(&self) -> Introduction;
    /// Welcomes a peer.
    ///
    /// # Errors
    /// The peer is refused, for the returned reason.
    fn greet(&self, hello: &Hello, them: &Introduction) -> Result<Welcome, String>;
    /// True if a node of that build supports the cluster's current feature levels.
    fn is_followed_by(&self, build: &Build) -> bool;
    /// Answers one request. The future is dropped when the connection ends.
    fn handle(&self, peer: Arc<Hello>, request: PeerRequest) -> BoxFuture<'static, PeerResponse>;
    /// Called when the peer's connection has ended.
    fn closed(&self, peer: &Hello);
    /// Keeps a connection that the peer has opened for this node's requests.
    fn park(&self, _peer: DirectoryId, _stream: BoxStream) -> BoxFuture<'_, io::Result<()>> {
        Box::pin(std::future::ready(Ok(())))
    }
}

/// Serves one connection until it ends or `stop` completes. The stream begins with the magic.
pub async fn serve_peer<S>(
    mut stream: S,
    service: Arc<dyn PeerService>,
    stop: impl Future<Output = ()>,
) -> io::Result<()>
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let opening = tokio::time::timeout(HELLO_TIMEOUT, frame::read_hello(&mut stream)).await;
    let (hello, theirs) = opening.map_err(|_| io::Error::from(io::ErrorKind::TimedOut))??;
    let greeted = service.greet(&hello, &theirs);
    let greeting = match &greeted {
        Ok(Welcome { node_id, directory_id, .. }) => {
            Greeting::Welcome { node_id: *node_id, directory_id: *directory_id }
        }
        Err(reason) => Greeting::Refused { reason: reason.clone() },
    };
    let introduction = service.introduction();
    let version = greeted.as_ref().map_or(FIRST, |welcome| welcome.version);
    let terms = introduction.build.is_announced().then_some(Terms { version, introduction });
    frame::write_greeting(&mut stream, &greeting, terms.as_ref()).await?;
    let welcome = match greeted {
        Ok(welcome) => welcome,
        Err(reason) => {
            tracing::warn!(node = %hello.node_id, directory = %hello.directory_id, "refused a peer: {reason}");
            return Ok(());
        }
    };
    if hello.kind == Kind::Reverse {
        drop(welcome);
        return tokio::select! {
            biased;
            () = stop => Ok(()),
            result = service.park(hello.directory_id, Box::new(stream)) => result,
        };
    }
    let hello = Arc::new(hello);
    let result = tokio::select! {
        biased;
        () = stop => Ok(()),
        result = exchange(stream, &service, &hello, (&welcome, &theirs.build)) => result,
    };
    service.closed(&hello);
    result
}

async fn exchange<S>(
    stream: S,
    service: &Arc<dyn PeerService>,
    hello: &Arc<Hello>,
    (welcome, theirs): (&Welcome, &Build),
) -> io::Result<()>
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let (reader, mut writer) = tokio::io::split(stream);
    let mut reader = BufReader::new(reader);
    let (responses, mut queue) = mpsc::channel::<Vec<u8>>(IN_FLIGHT);
    let write = async {
        while let Some(frame) = queue.recv().await {
            writer.write_all(&frame).await?;
            writer.flush().await?;
        }
        io::Result::Ok(())
    };
    let read = async {
        let permits = Arc::new(Semaphore::new(IN_FLIGHT));
        let mut handlers = JoinSet::new();
        loop {
            let (correlation_id, body) = frame::read_frame(&mut reader).await?;
            if let Some(session) = &welcome.session {
                session.note_heard();
            }
            let request = frame::decode::<PeerRequest>(&body)?;
            if !service.is_followed_by(theirs) {
                // The peer is told the reason when it connects again.
                return io::Result::Ok(());
            }
            // This comes many times a second, and is answered without waiting for anything.
            if matches!(request, PeerRequest::Vouch(_)) {
                let response = service.handle(Arc::clone(hello), request).await;
                // The other half of this future takes the answers out.
                send_response(&responses, welcome.version, correlation_id, response).await;
                continue;
            }
            let Ok(permit) = Arc::clone(&permits).acquire_owned().await else {
                return io::Result::Ok(());
            };
            while let Some(ended) = handlers.try_join_next() {
                if let Err(error) = ended {
                    tracing::error!(node = %hello.node_id, "a peer's request failed: {error}");
                }
            }
            let handling = service.handle(Arc::clone(hello), request);
            let (responses, version) = (responses.clone(), welcome.version);
            handlers.spawn(async move {
                send_response(&responses, version, correlation_id, handling.await).await;
                drop(permit);
            });
        }
    };
    tokio::select! {
        biased;
        result = read => match result {
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(()),
            other => other,
        },
        result = write => result,
    }
}

/// Hands an answer to the half of the connection that writes.
async fn send_response(
    responses: &mpsc::Sender<Vec<u8>>,
    version: u16,
    correlation_id: u64,
    response: PeerResponse,
) {
    match edge::response(version, correlation_id, response) {
        // The connection may have ended in the meantime; the peer asks again on the next one.
        Ok(frame) => drop(responses.send(frame).await),
        Err(error) => tracing::error!("an answer cannot be sent: {error}"),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use tokio::sync::Notify;

    use super::*;
    use crate::machine::Command;
    use crate::peer::message::Submission;
    use crate::peer::{Identity, Kind, PeerClient, PeerError};
    use crate::test_support::peer_options;
    use ottla_net::transport::{HostPort, Network, TcpNetwork};
    use ottla_types::{ErrorCode, IncarnationId};

    const PATIENCE: Duration = Duration::from_secs(20);

    /// Welcomes node 1, answers pings, and holds back the answer to a bind until `let_go`.
    #[derive(Debug, Default)]
    struct Signals {
        let_go: Notify,
        closed: Notify,
    }

    struct Service(Arc<Signals>, Build);

    impl PeerService for Service {
        fn introduction(&self) -> Introduction {
            let (build, process) = (self.1.clone(), IncarnationId::ZERO);
            Introduction { build, process, is_controller: true }
        }

        fn is_followed_by(&self, _: &Build) -> bool {
            true
        }

        fn greet(&self, hello: &Hello, them: &Introduction) -> Result<Welcome, String> {
            let version = self.1.newest.min(them.build.newest);
            let (node_id, directory_id) = (NodeId(2), DirectoryId::from(2));
            let is_known = hello.node_id == NodeId(1);
            let welcome = Welcome { node_id, directory_id, version, session: None };
            is_known.then_some(welcome).ok_or_else(|| "not you".to_owned())
        }

        fn handle(&self, _: Arc<Hello>, request: PeerRequest) -> BoxFuture<'static, PeerResponse> {
            let signals = Arc::clone(&self.0);
            Box::pin(async move {
                match request {
                    PeerRequest::Bind { .. } => {
                        signals.let_go.notified().await;
                        PeerResponse::Bind(Ok(()))
                    }
                    PeerRequest::DescribeQuorum => {
                        PeerResponse::DescribeQuorum(Err(ErrorCode::NotController))
                    }
                    _ => PeerResponse::Pong,
                }
            })
        }

        fn closed(&self, _: &Hello) {
            self.0.closed.notify_one();
        }
    }

    async fn serve(signals: Arc<Signals>, build: Build) -> (HostPort, JoinSet<()>) {
        let listener = TcpNetwork.bind(&HostPort::new("127.0.0.1", 0)).await.unwrap();
        let address = listener.local_addr().unwrap().into();
        let mut tasks = JoinSet::new();
        tasks.spawn(async move {
            let mut connections = JoinSet::new();
            loop {
                let (stream, _) = listener.accept().await.unwrap();
                let service = Arc::new(Service(Arc::clone(&signals), build.clone()));
                connections.spawn(serve_peer(stream, service, std::future::pending()));
            }
        });
        (address, tasks)
    }

    fn client(node_id: i32, address: &HostPort) -> PeerClient {
        let options = peer_options(Arc::new(TcpNetwork), node_id);
        PeerClient::new(Arc::new(options), address.clone(), None, Kind::Requests)
    }

    #[tokio::test]
    async fn responses_overtake_each_other_and_a_dropped_call_leaves_no_trace() {
        let signals = Arc::new(Signals::default());
        let (address, _server) = serve(Arc::clone(&signals), Build::this()).await;
        let client = client(1, &address);
        let (directory_id, process) = (DirectoryId::from(2), IncarnationId::ZERO);
        let who = Identity { node_id: NodeId(2), directory_id, process };
        assert_eq!(client.who(PATIENCE).await, Ok(who));
        let bind = PeerRequest::Bind { cluster_id: "c".to_owned() };
        for _ in 0..3 {
            let gave_up = client.call(&bind, Duration::from_millis(1)).await;
            assert!(matches!(gave_up, Err(PeerError::TimedOut { .. })), "{gave_up:?}");
        }
        let held = client.call(&bind, PATIENCE);
        let overtaking = async {
            let pong = client.call(&PeerRequest::Ping, PATIENCE).await;
            assert!(matches!(pong, Ok(PeerResponse::Pong)), "{pong:?}");
            signals.let_go.notify_waiters();
        };
        let (bound, ()) = tokio::join!(held, overtaking);
        assert!(matches!(bound, Ok(PeerResponse::Bind(Ok(())))), "{bound:?}");
    }

    #[tokio::test]
    async fn peer_of_the_previous_release_gets_only_requests_that_it_knows() {
        let update = || {
            let command = Command::UpdateFeatures { updates: Vec::new(), validate_only: true };
            PeerRequest::Submit(Submission { command, origin: Default::default(), remaining_ms: 1 })
        };
        for (build, is_known) in [(Build::this(), true), (Build::first_release(), false)] {
            let (address, _server) = serve(Arc::default(), build).await;
            let client = client(1, &address);
            let response = client.call(&update(), PATIENCE).await;
            assert_eq!(response.is_ok(), is_known, "{response:?}");
            assert!(is_known || matches!(response, Err(PeerError::TooOld { .. })), "{response:?}");
            let quorum = client.call(&PeerRequest::DescribeQuorum, PATIENCE).await;
            assert!(matches!(quorum, Ok(PeerResponse::DescribeQuorum(Err(_)))), "{quorum:?}");
        }
    }

    #[tokio::test]
    async fn refused_peer_gets_the_reason_and_a_closed_connection_is_noticed() {
        let signals = Arc::new(Signals::default());
        let (address, server) = serve(Arc::clone(&signals), Build::this()).await;
        let refused = client(9, &address).call(&PeerRequest::Ping, PATIENCE).await;
        assert!(matches!(&refused, Err(PeerError::Refused { reason, .. }) if reason == "not you"));
        let first = client(1, &address);
        first.call(&PeerRequest::Ping, PATIENCE).await.unwrap();
        drop(first);
        tokio::time::timeout(PATIENCE, signals.closed.notified())
            .await
            .expect("the service to be told of the end");
        drop(server);
        let second = client(1, &address);
        let gone = second.call(&PeerRequest::Ping, PATIENCE).await;
        assert!(matches!(gone, Err(PeerError::Unreachable { .. })), "{gone:?}");
    }
}
