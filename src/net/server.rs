//! The server side: listeners, their connections, and the orderly shutdown of both.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::task::JoinSet;

pub use crate::admission::{Class, ConnectionRefusal, ServerLimits};
pub use crate::service::{
    Begins, ClientSoftware, Handled, LoginFailure, RequestContext, Service, ServiceResponse,
};

use crate::admission::{Admission, ConnectionSlot, Eviction};
use crate::budget::ResponseBudget;
use crate::connection::{Connection, Ended, Stage, context};
use crate::frames::FrameBuffer;
use crate::rewound::Rewound;
use crate::secure::Session;
use crate::secure::entrance::{AdmittedClient, SharedEntrance};
use crate::transport::{BoxStream, Listener};
use ottla_meters::Requests;
use ottla_security::quota::Quotas;
use ottla_storage::is_short_of_files;
use ottla_types::{Clock, watch};

#[cfg(test)]
mod tests;

/// The configuration key that limits a request's size, for the log.
const REQUEST_LIMIT: &str = "socket.request.max.bytes";

/// The pause after a failed `accept` (mostly for lack of file descriptors).
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// The longest time for TLS and a sign-in together.
const ENTERING_TIME: Duration = Duration::from_secs(30);

/// The maximum time that connections may take to end after [`Stage::Closing`].
const CLOSING_TIME: Duration = Duration::from_secs(2);

/// A set of listeners that share limits and stop together.
pub struct Server {
    admission: Arc<Admission>,
    response_budget: Arc<ResponseBudget>,
    stages: Mutex<Stages>,
    listeners: Mutex<JoinSet<()>>,
    connections_by_listener: Mutex<BTreeMap<Arc<str>, Arc<AtomicUsize>>>,
}

/// Counts a connection of a listener until it is dropped.
struct CountedConnection(Arc<AtomicUsize>);

impl CountedConnection {
    fn new(connections: &Arc<AtomicUsize>) -> Self {
        connections.fetch_add(1, Ordering::Relaxed);
        Self(Arc::clone(connections))
    }
}

impl Drop for CountedConnection {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

/// The stage of the server, and of each listener that it ever had.
struct Stages {
    server: Stage,
    listeners: Vec<(Arc<str>, watch::Sender<Stage>)>,
}

impl Server {
    /// Creates a server without listeners.
    pub fn new(limits: ServerLimits, clock: Arc<dyn Clock>) -> Self {
        let admission = Admission::new(limits, Arc::clone(&clock));
        Self {
            response_budget: ResponseBudget::new(Arc::clone(&admission), clock),
            admission,
            stages: Mutex::new(Stages { server: Stage::Running, listeners: Vec::new() }),
            listeners: Mutex::default(),
            connections_by_listener: Mutex::default(),
        }
    }

    /// Accepts the connections of `listener` that pass `entrance`, and lets `service` answer them.
    /// `name` is the listener's name in `listeners`.
    pub fn listen(
        &self,
        name: &str,
        class: Class,
        listener: Box<dyn Listener>,
        entrance: SharedEntrance,
        service: Arc<dyn Service>,
    ) {
        let name: Arc<str> = Arc::from(name);
        let stage = {
            let mut stages = self.stages.lock();
            let sender = watch::Sender::new(stages.server);
            let stage = sender.subscribe();
            stages.listeners.push((Arc::clone(&name), sender));
            stage
        };
        let admission = Arc::clone(&self.admission);
        let connections =
            Arc::clone(self.connections_by_listener.lock().entry(Arc::clone(&name)).or_default());
        let acceptor = Acceptor { name, class, entrance, service, admission, stage, connections };
        self.listeners.lock().spawn(acceptor.accept_connections(listener));
    }

    /// Closes one listener. Its connections finish the requests that have started, then end.
    pub fn close(&self, name: &str) {
        let stages = self.stages.lock();
        for (_, stage) in stages.listeners.iter().filter(|(known, _)| &**known == name) {
            stage.send_if_modified(|stage| {
                let is_running = *stage == Stage::Running;
                if is_running {
                    *stage = Stage::Draining;
                }
                is_running
            });
        }
    }

    fn enter(&self, stage: Stage) {
        let mut stages = self.stages.lock();
        stages.server = stage;
        stages.listeners.iter().for_each(|(_, listener)| {
            listener.send_replace(stage);
        });
    }

    /// Changes the limits on connections, and tells excess connections to end. The other limits
    /// stay as they were at the start.
    pub fn set_limits(&self, limits: ServerLimits) {
        self.admission.set_limits(limits);
    }

    /// Sets the rates at which addresses may open connections.
    pub fn set_quotas(&self, quotas: Arc<Quotas>) {
        self.admission.set_quotas(quotas);
    }

    /// The number of open connections.
    pub fn connections(&self) -> usize {
        self.admission.connections()
    }

    /// The number of open connections of each listener.
    pub fn connections_by_listener(&self) -> Vec<(Arc<str>, usize)> {
        let listeners = self.connections_by_listener.lock();
        listeners.iter().map(|(name, it)| (Arc::clone(name), it.load(Ordering::Relaxed))).collect()
    }

    /// The number of connections since the start.
    pub fn connections_so_far(&self) -> u64 {
        self.admission.connections_so_far()
    }

    /// The memory for large responses on all listeners.
    pub fn response_budget(&self) -> &Arc<ResponseBudget> {
        &self.response_budget
    }

    /// The counters of the requests.
    pub fn requests(&self) -> &Arc<Requests> {
        self.admission.requests()
    }

    /// Stops accepting, gives the connections up to `grace` to finish the requests that have
    /// started, then ends them. Even then a first phase that has started is completed.
    pub async fn shutdown(&self, grace: Duration) {
        self.enter(Stage::Draining);
        let mut listeners = std::mem::take(&mut *self.listeners.lock());
        if tokio::time::timeout(grace, join_all(&mut listeners)).await.is_ok() {
            return;
        }
        tracing::info!(
            connections = self.connections(),
            "connections are cut off: {grace:?} are over"
        );
        self.enter(Stage::Closing);
        if tokio::time::timeout(CLOSING_TIME, join_all(&mut listeners)).await.is_err() {
            tracing::warn!(
                connections = self.connections(),
                "requests are still being handled: their connections are left to themselves"
            );
        }
        // Aborting the tasks could drop a first phase half-way.
        listeners.detach_all();
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.enter(Stage::Closing);
        self.listeners.lock().detach_all();
    }
}

async fn join_all(tasks: &mut JoinSet<()>) {
    while let Some(ended) = tasks.join_next().await {
        note_panic(ended);
    }
}

/// Returns the text of a failed `accept`, with a remedy if there is one.
pub fn accept_error(error: &std::io::Error) -> String {
    match is_short_of_files(error) {
        true => format!("{error}: raise RLIMIT_NOFILE (ulimit -n, LimitNOFILE=)"),
        false => error.to_string(),
    }
}

fn note_panic(ended: Result<(), tokio::task::JoinError>) {
    if let Err(error) = ended {
        tracing::error!(%error, "a connection's task failed: this is a bug");
    }
}

/// A listener with all that its connections need.
#[derive(Clone)]
struct Acceptor {
    name: Arc<str>,
    class: Class,
    entrance: SharedEntrance,
    service: Arc<dyn Service>,
    admission: Arc<Admission>,
    stage: watch::Receiver<Stage>,
    connections: Arc<AtomicUsize>,
}

impl Acceptor {
    /// Accepts connections until the server stops, then waits for them to end.
    async fn accept_connections(mut self, listener: Box<dyn Listener>) {
        let mut connections = JoinSet::new();
        let mut full = false;
        loop {
            let accepted = tokio::select! {
                biased;
                _ = self.stage.wait_for(|stage| *stage != Stage::Running) => break,
                Some(ended) = connections.join_next() => {
                    note_panic(ended);
                    continue;
                }
                accepted = listener.accept() => accepted,
            };
            match accepted {
                Ok((stream, peer)) => {
                    let Some(admitted) = self.admit(peer).await else { break };
                    match admitted {
                        Ok(slot) => {
                            full = false;
                            connections.spawn(self.clone().serve(stream, peer, slot));
                        }
                        Err(refusal) => {
                            self.note_refusal(&mut full, peer, refusal);
                            if let ConnectionRefusal::TooFast(wait) = refusal {
                                connections.spawn(close_after(stream, wait));
                            }
                        }
                    }
                }
                Err(error) => {
                    tracing::warn!(listener = %self.name, "no connection could be accepted: {}", accept_error(&error));
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
            }
        }
        drop(listener);
        join_all(&mut connections).await;
    }

    /// Waits for a slot for the connection. Later connections wait too, as none is accepted
    /// meanwhile. Returns none if the server stops.
    async fn admit(
        &mut self,
        peer: SocketAddr,
    ) -> Option<Result<ConnectionSlot, ConnectionRefusal>> {
        if self.class == Class::Limited && self.admission.is_full() {
            let limit = self.admission.limits().max_connections;
            tracing::warn!(
                listener = %self.name, %peer,
                "accepts no connection until one ends: there are {limit} (max.connections, or what RLIMIT_NOFILE leaves)"
            );
        }
        let admission = Arc::clone(&self.admission);
        tokio::select! {
            biased;
            _ = self.stage.wait_for(|stage| *stage != Stage::Running) => None,
            admitted = admission.admit(peer.ip(), self.class) => Some(admitted),
        }
    }

    /// Warns only of the first refusal in a row, not of each of a thousand attempts.
    fn note_refusal(&self, full: &mut bool, peer: SocketAddr, refusal: ConnectionRefusal) {
        if *full {
            tracing::debug!(listener = %self.name, %peer, "refused a connection: {refusal}");
        } else {
            tracing::warn!(listener = %self.name, %peer, "refused a connection: {refusal}");
        }
        *full = true;
    }

    async fn serve(mut self, stream: BoxStream, peer: SocketAddr, mut slot: ConnectionSlot) {
        let _counted = CountedConnection::new(&self.connections);
        let requests = Arc::clone(self.admission.requests());
        let mut context = context(slot.connection_id, peer, Arc::clone(&self.name), requests);
        let entered = self.let_in(stream, &context, &mut slot).await;
        let AdmittedClient { mut stream, principal, session } = match entered {
            Ok(client) => client,
            Err(ended) => return log_end(&self.name, peer, &ended),
        };
        context.principal = Arc::clone(&principal);
        context.is_delegated = session.as_ref().is_some_and(Session::is_delegated);
        let limits = self.admission.limits();
        let mut frames = FrameBuffer::new(limits.socket_request_max_bytes, REQUEST_LIMIT);
        if let Some(magic) = self.service.peer_magic() {
            match self.sniff(&mut stream, &mut frames, magic, &mut slot).await {
                Sniffed::Kafka => {}
                Sniffed::Nothing => return,
                Sniffed::Peer => {
                    let stream = Rewound::new(frames.take(), stream);
                    let served = self.service.serve_peer(Box::new(stream), peer, &principal);
                    tokio::select! {
                        biased;
                        () = served => {}
                        _ = slot.evicted() => {}
                        _ = self.stage.wait_for(|stage| *stage != Stage::Running) => {}
                    }
                    return;
                }
            }
        }
        let Acceptor { name, service, admission, stage, .. } = self;
        let connection =
            Connection::new(stream, frames, service, admission, context, stage, slot, session);
        log_end(&name, peer, &connection.run().await);
    }

    /// Lets a client pass the entrance.
    async fn let_in(
        &mut self,
        stream: BoxStream,
        context: &RequestContext,
        slot: &mut ConnectionSlot,
    ) -> Result<AdmittedClient, Ended> {
        let entrance = self.entrance.load_full();
        if entrance.is_open() {
            let principal = Arc::clone(&context.principal);
            return Ok(AdmittedClient { stream, principal, session: None });
        }
        let admitted = entrance.admit(stream, context, &*self.service);
        tokio::select! {
            biased;
            _ = self.stage.wait_for(|stage| *stage != Stage::Running) => Err(Ended::ServerStops),
            reason = slot.evicted() => Err(Ended::Evicted(reason)),
            admitted = tokio::time::timeout(ENTERING_TIME, admitted) => match admitted {
                Ok(admitted) => Ok(admitted?),
                Err(_) => Err(Ended::NotAdmitted(format!("it has not authenticated within {ENTERING_TIME:?}"))),
            },
        }
    }

    /// Reads until it is clear if the connection begins with `magic`.
    async fn sniff(
        &mut self,
        stream: &mut BoxStream,
        frames: &mut FrameBuffer,
        magic: &'static [u8],
        slot: &mut ConnectionSlot,
    ) -> Sniffed {
        let idle = self.admission.limits().connections_max_idle.unwrap_or(Duration::MAX);
        loop {
            let received = frames.received();
            let compared = received.len().min(magic.len());
            if received[..compared] != magic[..compared] {
                return Sniffed::Kafka;
            }
            if compared == magic.len() {
                return Sniffed::Peer;
            }
            let read = tokio::select! {
                biased;
                _ = self.stage.wait_for(|stage| *stage != Stage::Running) => return Sniffed::Nothing,
                _ = slot.evicted() => return Sniffed::Nothing,
                read = tokio::time::timeout(idle, frames.read_from(stream)) => read,
            };
            if !matches!(read, Ok(Ok(1..))) {
                return Sniffed::Nothing;
            }
        }
    }
}

/// Closes a connection late, as its client would open the next one at once.
async fn close_after(stream: BoxStream, wait: Duration) {
    tokio::time::sleep(wait).await;
    drop(stream);
}

/// The kind of peer at the other end.
enum Sniffed {
    /// A Kafka client, or another protocol that the frames will reveal.
    Kafka,
    /// A peer of the quorum.
    Peer,
    /// Nobody: the connection or the server ends.
    Nothing,
}

/// Warns only of ends that are the fault of a client or its configuration.
fn log_end(listener: &str, peer: SocketAddr, ended: &Ended) {
    match ended {
        Ended::Frame(_)
        | Ended::Header(_)
        | Ended::Closed(_)
        | Ended::Stalled(_)
        | Ended::Evicted(Eviction::SlowReader) => {
            tracing::warn!(listener, %peer, "closed the connection from {peer}: {ended}");
        }
        Ended::NotAdmitted(_) => {
            tracing::info!(listener, %peer, "did not let in the client at {peer}: {ended}");
        }
        Ended::Truncated { .. } => {
            tracing::info!(listener, %peer, "the connection from {peer} ended: {ended}");
        }
        Ended::Idle(_)
        | Ended::SessionOver
        | Ended::Evicted(Eviction::TooManyConnections)
        | Ended::Io(_)
        | Ended::ServerStops
        | Ended::ByPeer => {
            tracing::debug!(listener, %peer, "the connection from {peer} ended: {ended}");
        }
    }
}
