//! A connection to one peer for one kind of traffic, made again when it breaks.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use crate::peer::build::REVERSE_CONNECTIONS;
use crate::peer::connection::{Identity, PeerConnection};
use crate::peer::frame::{Hello, Introduction, Kind};
use crate::peer::members::Members;
use crate::peer::message::{PeerRequest, PeerResponse};
use crate::peer::reverse::ReverseConnections;
use crate::peer::{Builds, PeerError, Presence, RoundTrips};
use crate::raft::types::address;
use ottla_metadata::MetadataSource;
use ottla_net::transport::{HostPort, Network};
use ottla_types::{DirectoryId, IncarnationId, NodeId};

/// The C library takes 5 s for each silent name server.
const LOOKUP_PATIENCE: Duration = Duration::from_secs(12);

/// Options that all connections of this node share.
pub struct PeerClientOptions {
    pub network: Arc<dyn Network>,
    pub node_id: NodeId,
    pub directory_id: DirectoryId,
    pub process: IncarnationId,
    /// True if this node can be a voter.
    pub is_controller: bool,
    /// The cluster to which this node is bound. It changes only once, when the node is bound.
    pub cluster_id: Mutex<Option<String>>,
    /// Time limit for a connection and its greeting.
    pub connect_timeout: Duration,
    /// This node's build and those of the nodes that it has met.
    pub builds: Arc<Builds>,
    /// The nodes with which this one is connected.
    pub presence: Arc<Presence>,
    /// The measured round trips to the other nodes.
    pub round_trips: Arc<RoundTrips>,
    /// Has the cluster's feature levels: a node that does not support them gets no requests.
    pub metadata: Arc<dyn MetadataSource>,
    pub members: Members,
    /// The connections that brokers have opened for this controller.
    pub reverse: ReverseConnections,
}

impl PeerClientOptions {
    /// Returns this node's part of the greeting about its build, process and role.
    pub fn introduction(&self) -> Introduction {
        Introduction {
            build: self.builds.this().clone(),
            process: self.process,
            is_controller: self.is_controller,
        }
    }

    pub(crate) fn hello(&self, kind: Kind, expected_directory: Option<DirectoryId>) -> Hello {
        let (node_id, directory_id) = (self.node_id, self.directory_id);
        Hello {
            node_id,
            directory_id,
            cluster_id: self.cluster_id.lock().clone(),
            expected_directory,
            kind,
        }
    }

    /// True if the member is a broker that opens connections for this node; none if it may be, and was not met yet.
    pub(crate) fn is_reversed(&self, member: DirectoryId) -> Option<bool> {
        if self.builds.this().newest < REVERSE_CONNECTIONS
            || !self.members.observers().contains_key(&member)
        {
            return Some(false);
        }
        let build = self.builds.met(member)?;
        Some(build.newest >= REVERSE_CONNECTIONS && !self.builds.is_controller(member))
    }

    /// Waits for the first DNS lookups of these hosts, before a question that is asked only once and in little time.
    pub(crate) async fn await_lookups(&self, addresses: &[HostPort]) {
        let lookups = addresses.iter().map(|it| self.network.resolve(&it.host));
        let _ = tokio::time::timeout(LOOKUP_PATIENCE, futures::future::join_all(lookups)).await;
    }

    /// Returns the time limit for a new connection and its greeting, which take two round trips.
    pub fn patience_with_connections(&self) -> Duration {
        self.connect_timeout.max(self.round_trips.longest() * 3)
    }
}

impl fmt::Debug for PeerClientOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PeerClientOptions").field("node_id", &self.node_id).finish_non_exhaustive()
    }
}

/// Sends requests to one peer, over a connection that is kept as long as it lives.
#[derive(Debug)]
pub struct PeerClient {
    options: Arc<PeerClientOptions>,
    target: HostPort,
    expected_directory: Option<DirectoryId>,
    kind: Kind,
    connection: Mutex<Option<Arc<PeerConnection>>>,
}

impl PeerClient {
    /// Creates a client for the node at `target`. It connects at the first request.
    pub fn new(
        options: Arc<PeerClientOptions>,
        target: HostPort,
        expected_directory: Option<DirectoryId>,
        kind: Kind,
    ) -> PeerClient {
        PeerClient { options, target, expected_directory, kind, connection: Mutex::new(None) }
    }

    pub fn target(&self) -> &HostPort {
        &self.target
    }

    /// Sends a request and waits for the answer, at most for `patience`. May be dropped at any
    /// point.
    pub async fn call(
        &self,
        request: &PeerRequest,
        patience: Duration,
    ) -> Result<PeerResponse, PeerError> {
        self.within(patience, self.connection().call(request)).await
    }

    /// Does the same as [`Self::call`], and also returns who has answered.
    pub(crate) async fn call_whom(
        &self,
        request: &PeerRequest,
        patience: Duration,
    ) -> Result<(Identity, PeerResponse), PeerError> {
        let connection = self.connection();
        let call = async { Ok((connection.who().await?, connection.call(request).await?)) };
        self.within(patience, call).await
    }

    /// Returns who the peer is.
    pub async fn who(&self, patience: Duration) -> Result<Identity, PeerError> {
        self.within(patience, self.connection().who()).await
    }

    /// Returns where the leader is, by what the peer knows. It may have become a voter after this node last had metadata.
    pub(crate) async fn leader(&self, patience: Duration) -> Option<HostPort> {
        match self.call(&PeerRequest::WhoLeads, patience).await {
            Ok(PeerResponse::Leader(leader)) => leader.as_ref().map(address),
            Ok(_) | Err(_) => None,
        }
    }

    async fn within<T>(
        &self,
        patience: Duration,
        call: impl Future<Output = Result<T, PeerError>>,
    ) -> Result<T, PeerError> {
        tokio::time::timeout(patience, call)
            .await
            .unwrap_or_else(|_| Err(PeerError::TimedOut { target: self.target.to_string() }))
    }

    /// Drops the connection. The next call makes a new one and is not held up by requests stuck in
    /// this one.
    pub fn hang_up(&self) {
        *self.connection.lock() = None;
    }

    fn connection(&self) -> Arc<PeerConnection> {
        let mut slot = self.connection.lock();
        match slot.as_ref() {
            Some(connection) if !connection.is_ended() => Arc::clone(connection),
            _ => {
                let hello = self.options.hello(self.kind, self.expected_directory);
                let options = Arc::clone(&self.options);
                let connection =
                    Arc::new(PeerConnection::open(options, self.target.clone(), hello));
                *slot = Some(Arc::clone(&connection));
                connection
            }
        }
    }
}
