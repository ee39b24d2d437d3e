//! One connection, on the side that opened it. A separate task connects, reads and writes whole
//! frames, so that a caller that gives up never leaves half a frame behind.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use tokio::io::{AsyncWriteExt, BufReader};
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::peer::frame::{self, Greeting, Hello, Introduction};
use crate::peer::message::{PeerRequest, PeerResponse};
use crate::peer::presence::PeerSession;
use crate::peer::reverse::Use;
use crate::peer::{Build, PeerClientOptions, PeerError, edge};
use ottla_net::dns::LOOKUP_OF;
use ottla_net::transport::{BoxStream, HostPort};
use ottla_types::{DirectoryId, IncarnationId, NodeId, watch};

/// Number of requests that may wait for the socket before callers have to wait too.
const QUEUE_FRAMES: usize = 64;

/// After this time plus a round trip, another attempt to connect starts beside the earlier ones.
const DIAL_AGAIN: Duration = Duration::from_millis(300);

/// A connection to another node than its address names ends after this time, so that the name is looked up again.
pub(crate) const MISDIRECTED: Duration = Duration::from_secs(1);

/// After its start a controller waits this long for observers to connect. Then it also dials them: they may run 0.3.0.
const OBSERVER_WAIT: Duration = Duration::from_millis(700);
const LOOK_AGAIN: Duration = Duration::from_millis(50);

/// A connection with this many unanswered requests in a row is taken for dead.
const UNANSWERED_LIMIT: u32 = 10;

#[derive(Debug, Clone)]
enum Status {
    Connecting,
    Open(Met),
    Ended(PeerError),
}

/// A node that has answered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Identity {
    pub node_id: NodeId,
    pub directory_id: DirectoryId,
    pub process: IncarnationId,
}

/// The peer at the other end.
#[derive(Debug, Clone)]
pub(crate) struct Met {
    pub(crate) identity: Identity,
    /// The version of the RPC that both sides agreed on.
    version: u16,
    build: Arc<Build>,
}

/// A connection to a peer; requests on it are pipelined. Dropping it closes it.
#[derive(Debug)]
pub struct PeerConnection {
    options: Arc<PeerClientOptions>,
    target: String,
    frames: mpsc::Sender<Vec<u8>>,
    shared: Arc<Shared>,
    _tasks: JoinSet<()>,
}

#[derive(Debug)]
struct Shared {
    status: watch::Sender<Status>,
    pending: Mutex<BTreeMap<u64, oneshot::Sender<PeerResponse>>>,
    next_correlation_id: AtomicU64,
    unanswered: AtomicU32,
}

impl PeerConnection {
    /// Starts to connect in the background; requests wait for the outcome.
    pub fn open(options: Arc<PeerClientOptions>, target: HostPort, hello: Hello) -> PeerConnection {
        let (frames, queue) = mpsc::channel(QUEUE_FRAMES);
        let shared = Arc::new(Shared {
            status: watch::Sender::new(Status::Connecting),
            pending: Mutex::default(),
            next_correlation_id: AtomicU64::new(0),
            unanswered: AtomicU32::new(0),
        });
        let name = target.to_string();
        let mut tasks = JoinSet::new();
        let connecting_with = Arc::clone(&options);
        let end = EndsWhenDropped { shared: Arc::clone(&shared), target: name.clone() };
        tasks.spawn(async move {
            let options = connecting_with;
            let error = match connect(&options, &target, &hello).await {
                Err(error) => error,
                Ok((stream, met, session)) => {
                    let version = met.version;
                    let is_misdirected =
                        options.members.is_misdirected(&target, met.identity.node_id);
                    end.shared.status.send_replace(Status::Open(met));
                    tokio::select! {
                        biased;
                        () = exchange(stream, queue, &end.shared, (version, &session)) => {}
                        () = sleep(MISDIRECTED), if is_misdirected => {}
                    }
                    PeerError::Closed { target: end.target.clone() }
                }
            };
            end.shared.status.send_replace(Status::Ended(error));
        });
        PeerConnection { options, target: name, frames, shared, _tasks: tasks }
    }

    /// True if the next request needs a new connection.
    pub fn is_ended(&self) -> bool {
        matches!(*self.shared.status.borrow(), Status::Ended(_))
            || self.shared.unanswered.load(Ordering::Relaxed) >= UNANSWERED_LIMIT
    }

    /// Returns who the peer is, once it has welcomed this node.
    pub async fn who(&self) -> Result<Identity, PeerError> {
        self.met().await.map(|met| met.identity)
    }

    async fn met(&self) -> Result<Met, PeerError> {
        let mut status = self.shared.status.subscribe();
        let settled = status.wait_for(|status| !matches!(status, Status::Connecting)).await;
        match settled.map(|status| status.clone()) {
            Ok(Status::Open(met)) => Ok(met),
            Ok(Status::Ended(error)) => Err(error),
            Ok(Status::Connecting) | Err(_) => Err(self.closed()),
        }
    }

    /// Sends a request and waits for the answer. May be dropped at any point.
    pub async fn call(&self, request: &PeerRequest) -> Result<PeerResponse, PeerError> {
        let met = self.met().await?;
        if edge::since(request) > met.version {
            return Err(PeerError::TooOld { target: self.target.clone() });
        }
        // The cluster may have raised its feature levels since the greeting.
        if let Some(unknown) = met.build.first_unknown(&self.options.metadata.image().features) {
            return Err(PeerError::Refused { target: self.target.clone(), reason: unknown });
        }
        let correlation_id = self.shared.next_correlation_id.fetch_add(1, Ordering::Relaxed);
        let frame = edge::request(met.version, correlation_id, request).map_err(|error| {
            PeerError::Unexpected { target: self.target.clone(), what: error.to_string() }
        })?;
        let (reply_to, reply) = oneshot::channel();
        self.shared.pending.lock().insert(correlation_id, reply_to);
        let _forget = ForgetsWhenDropped { shared: &self.shared, correlation_id };
        self.frames.send(frame).await.map_err(|_| self.closed())?;
        // The connection may have ended after the status was checked and before the request was in
        // the table. Then nobody would drop its sender, so the status is checked again.
        if self.is_ended() {
            return Err(self.closed());
        }
        reply.await.map_err(|_| self.closed())
    }

    fn closed(&self) -> PeerError {
        PeerError::Closed { target: self.target.clone() }
    }
}

/// Marks the connection as ended, however its task ends, so that no caller waits forever.
struct EndsWhenDropped {
    shared: Arc<Shared>,
    target: String,
}

impl Drop for EndsWhenDropped {
    fn drop(&mut self) {
        self.shared.status.send_if_modified(|status| {
            let lives = !matches!(status, Status::Ended(_));
            if lives {
                *status = Status::Ended(PeerError::Closed { target: self.target.clone() });
            }
            lives
        });
        self.shared.pending.lock().clear();
    }
}

/// Removes a request from the table when its caller has the answer or gives up.
struct ForgetsWhenDropped<'a> {
    shared: &'a Shared,
    correlation_id: u64,
}

impl Drop for ForgetsWhenDropped<'_> {
    fn drop(&mut self) {
        if self.shared.pending.lock().remove(&self.correlation_id).is_some() {
            self.shared.unanswered.fetch_add(1, Ordering::Relaxed);
        }
    }
}

/// Starts one attempt to connect after another until one completes. The operating system alone
/// would wait for a second after a lost packet, and twice as long after each further one, so that a
/// node that is reachable again would stay unconnected for long.
async fn dial(options: &PeerClientOptions, target: &HostPort) -> io::Result<BoxStream> {
    let mut dials = FuturesUnordered::new();
    loop {
        dials.push(options.network.connect(target));
        let patience = DIAL_AGAIN + options.round_trips.longest();
        if let Ok(Some(dialled)) = timeout(patience, dials.next()).await {
            return dialled;
        }
    }
}

/// Takes a connection that the peer has opened for this node, or dials it.
async fn open(
    options: &PeerClientOptions,
    target: &HostPort,
    hello: &Hello,
) -> io::Result<BoxStream> {
    let Some(member) =
        hello.expected_directory.filter(|it| options.is_reversed(*it) != Some(false))
    else {
        return dial(options, target).await;
    };
    let dialled = async {
        loop {
            match options.is_reversed(member) {
                Some(false) => return dial(options, target).await,
                None if options.presence.age() > OBSERVER_WAIT => match dial(options, target).await
                {
                    Ok(stream) => return Ok(stream),
                    Err(_) => sleep(DIAL_AGAIN).await,
                },
                Some(true) | None => sleep(LOOK_AGAIN).await,
            }
        }
    };
    tokio::select! {
        biased;
        taken = options.reverse.take(member, Use::Peer) => taken,
        dialled = dialled => dialled,
    }
}

/// Connects and greets, within the time limit. A slow DNS lookup goes on for the next attempt.
pub(crate) async fn connect(
    options: &PeerClientOptions,
    target: &HostPort,
    hello: &Hello,
) -> Result<(BoxStream, Met, PeerSession), PeerError> {
    let patience = options.patience_with_connections();
    let unreachable = |reason: &str| PeerError::Unreachable {
        target: target.to_string(),
        reason: reason.to_owned(),
    };
    let is_dialled =
        hello.expected_directory.is_none_or(|it| options.is_reversed(it) == Some(false));
    if is_dialled {
        let found = timeout(patience, options.network.resolve(&target.host)).await;
        let found = found
            .map_err(|_| unreachable(&format!("{LOOKUP_OF} {} has no answer yet", target.host)))?;
        found.map_err(|error| unreachable(&error.to_string()))?;
    }
    let silence = if is_dialled { "timed out" } else { "it has not connected to this controller" };
    timeout(patience, greet(options, target, hello)).await.map_err(|_| unreachable(silence))?
}

async fn greet(
    options: &PeerClientOptions,
    target: &HostPort,
    hello: &Hello,
) -> Result<(BoxStream, Met, PeerSession), PeerError> {
    let unreachable = |error: io::Error| PeerError::Unreachable {
        target: target.to_string(),
        reason: error.to_string(),
    };
    let refused = |reason| PeerError::Refused { target: target.to_string(), reason };
    let builds = &options.builds;
    let mut stream = open(options, target, hello).await.map_err(unreachable)?;
    let introduction = options.introduction();
    frame::write_hello(&mut stream, hello, &introduction).await.map_err(unreachable)?;
    let (greeting, terms) = frame::read_greeting(&mut stream).await.map_err(unreachable)?;
    match greeting {
        Greeting::Refused { reason } => Err(refused(reason)),
        Greeting::Welcome { node_id, directory_id } => {
            // A node of release 0.1.0 welcomes every node that speaks its version, so this side
            // checks too.
            let levels = &options.metadata.image().features;
            let Introduction { build, process, is_controller } = terms.introduction;
            let agreed = builds.this().agree(options.node_id, (node_id, &build), levels);
            let version = agreed.map_err(refused)?.min(terms.version);
            let session = options.presence.enter(directory_id, node_id, process);
            let session = session.map_err(|taken| refused(taken.to_string()))?;
            builds.note(directory_id, &build, is_controller);
            let identity = Identity { node_id, directory_id, process };
            Ok((stream, Met { identity, version, build: Arc::new(build) }, session))
        }
    }
}

/// Carries frames both ways until either side ends.
async fn exchange(
    stream: BoxStream,
    mut queue: mpsc::Receiver<Vec<u8>>,
    shared: &Shared,
    (version, session): (u16, &PeerSession),
) {
    let (reader, mut writer) = tokio::io::split(stream);
    let mut reader = BufReader::new(reader);
    let write = async {
        while let Some(frame) = queue.recv().await {
            if writer.write_all(&frame).await.is_err() || writer.flush().await.is_err() {
                return;
            }
        }
    };
    let read = async {
        while let Ok((correlation_id, body)) = frame::read_frame(&mut reader).await {
            shared.unanswered.store(0, Ordering::Relaxed);
            session.note_heard();
            let Ok(response) = edge::read_response(version, &body) else {
                tracing::warn!("a peer sent an answer that cannot be read");
                return;
            };
            if let Some(reply_to) = shared.pending.lock().remove(&correlation_id) {
                // The caller may have given up just now; nobody else wants the answer.
                let _ = reply_to.send(response);
            }
        }
    };
    tokio::select! {
        biased;
        () = read => {}
        () = write => {}
    }
}
