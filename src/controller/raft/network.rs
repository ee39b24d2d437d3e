//! openraft's requests to the other members, over the RPC between nodes.
//!
//! openraft 0.9 never steps down when it is cut off. If its heartbeats still get out although no
//! answer comes back, they would renew leases that block the others' election. So a leader that has
//! not heard from a majority for a whole lease sends a member nothing but a probe until it answers.
//! One that has resigned (`controller::resigning`) sends nothing at all.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use openraft::error::{
    InstallSnapshotError, NetworkError, RPCError, RaftError, RemoteError, Unreachable,
};
use openraft::network::{Backoff, RPCOption};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use openraft::{EntryPayload, RaftNetwork, RaftNetworkFactory};
use parking_lot::Mutex;

use crate::peer::message::{PeerRequest, PeerResponse};
use crate::peer::{Kind, PeerClient, PeerClientOptions, PeerError};
use crate::raft::contacts::Contacts;
use crate::raft::history::History;
use crate::raft::lease::Lease;
use crate::raft::types::{LogMarks, MemberNode, TypeConfig, address};
use ottla_net::transport::HostPort;
use ottla_types::{Clock, DirectoryId, Monotonic};

/// Pause after a member could not be reached. Short, so that a member that comes back is found
/// again within an election timeout.
const BACKOFF: Duration = Duration::from_millis(50);

/// Time that a member may take to process a request, disk writes included.
const WORK: Duration = Duration::from_millis(100);

/// Maximum number of times that `WORK` is doubled for a member that is alive but needs longer:
/// asking a slow disk again does not make it faster.
const DOUBLED: u32 = 5;

/// A member counts as alive if it answered within this time before a request.
const ALIVE: Duration = Duration::from_millis(500);

/// Bytes per second that get through even on a narrow and busy link. A large request gets enough
/// time for this rate, instead of being sent again and again.
const NARROWEST_BYTES: u64 = 32 << 10;

/// Time that a member may take to store a snapshot that has arrived, in bytes at `NARROWEST_BYTES`
/// per second.
const SNAPSHOT_WORK_BYTES: u64 = 10 * NARROWEST_BYTES;

type RpcResult<T, E = RaftError<DirectoryId>> = Result<T, RPCError<DirectoryId, MemberNode, E>>;

/// Purpose of a connection. Votes and heartbeats (`Signs`) have their own, so that they never wait
/// behind large requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Purpose {
    Signs,
    Entries,
    Snapshot,
}

impl Purpose {
    fn kind(self) -> Kind {
        match self {
            Purpose::Signs | Purpose::Entries => Kind::Raft,
            Purpose::Snapshot => Kind::Snapshot,
        }
    }
}

/// Connections to all members. They are kept because openraft makes a new client for each vote and
/// each leadership check, and a new connection takes two round trips.
#[derive(Debug, Default)]
struct Connections {
    clients: Mutex<BTreeMap<(DirectoryId, HostPort, Purpose), Arc<PeerClient>>>,
    /// For members with two addresses: the one that failed last.
    missed: Mutex<BTreeMap<DirectoryId, HostPort>>,
    /// Number of times that each member's time for entries and snapshots is doubled.
    late: Mutex<BTreeMap<DirectoryId, u32>>,
}

/// Makes a [`MemberNetwork`] for every member.
#[derive(Debug, Clone)]
pub struct PeerNetwork {
    options: Arc<PeerClientOptions>,
    contacts: Arc<Contacts>,
    lease: Arc<Lease>,
    clock: Arc<dyn Clock>,
    voters: Vec<MemberNode>,
    connections: Arc<Connections>,
    history: Option<Arc<History>>,
}

impl PeerNetwork {
    /// `lease` tells whether this node is cut off as a leader; `voters` are the configured ones.
    pub fn new(
        options: Arc<PeerClientOptions>,
        contacts: Arc<Contacts>,
        lease: Arc<Lease>,
        clock: Arc<dyn Clock>,
        voters: Vec<MemberNode>,
    ) -> PeerNetwork {
        let connections = Arc::default();
        PeerNetwork { options, contacts, lease, clock, voters, connections, history: None }
    }

    /// Returns a network that sends a member nothing before `history` allows it.
    pub fn comparing(self, history: &Arc<History>) -> PeerNetwork {
        PeerNetwork { history: Some(Arc::clone(history)), ..self }
    }

    /// Returns the client for one member.
    pub fn to(&self, target: DirectoryId, node: &MemberNode) -> MemberNetwork {
        let moved = |voter: &&MemberNode| voter.node_id == node.node_id && *voter != node;
        MemberNetwork {
            target,
            given_up: node.is_given_up(),
            address: address(node),
            other: self.voters.iter().find(moved).map(address),
            network: self.clone(),
        }
    }

    fn client(&self, target: DirectoryId, address: &HostPort, purpose: Purpose) -> Arc<PeerClient> {
        let mut clients = self.connections.clients.lock();
        let client = clients.entry((target, address.clone(), purpose)).or_insert_with(|| {
            let (options, address) = (Arc::clone(&self.options), address.clone());
            Arc::new(PeerClient::new(options, address, Some(target), purpose.kind()))
        });
        Arc::clone(client)
    }

    fn lateness(&self, member: DirectoryId) -> u32 {
        self.connections.late.lock().get(&member).copied().unwrap_or(0)
    }

    /// Adjusts the member's time limit after a request, sent at `sent`, took longer than allowed or
    /// much less.
    fn note_lateness(&self, member: DirectoryId, sent: Monotonic, is_late: bool) {
        let is_alive = self.contacts.last(member).is_some_and(|last| sent.since(last) < ALIVE);
        let mut late = self.connections.late.lock();
        let times = late.entry(member).or_default();
        *times = match (is_late, is_alive) {
            (true, true) => (*times + 1).min(DOUBLED),
            (true, false) => 0,
            (false, _) => times.saturating_sub(1),
        };
    }

    /// Returns the time limit for a request of this size.
    fn patience(&self, bytes: u64) -> Duration {
        // Three round trips, as a new connection takes two of them.
        let way = self.options.round_trips.longest() * 3;
        WORK + way + Duration::from_millis(bytes * 1_000 / NARROWEST_BYTES)
    }
}

impl RaftNetworkFactory<TypeConfig> for PeerNetwork {
    type Network = MemberNetwork;

    async fn new_client(&mut self, target: DirectoryId, node: &MemberNode) -> MemberNetwork {
        self.to(target, node)
    }
}

/// The client for one member.
#[derive(Debug)]
pub struct MemberNetwork {
    target: DirectoryId,
    given_up: bool,
    address: HostPort,
    /// The member's configured address, if it is not the one in the membership. The quorum learns
    /// of a new address only from a leader. If all voters have moved there is no leader until they
    /// find each other, so both addresses are tried in turn.
    other: Option<HostPort>,
    network: PeerNetwork,
}

impl MemberNetwork {
    async fn call<E: std::error::Error>(
        &self,
        purpose: Purpose,
        request: &PeerRequest,
        bytes: u64,
    ) -> RpcResult<PeerResponse, E> {
        if self.given_up {
            let error = std::io::Error::other("its directory was given up");
            return Err(RPCError::Unreachable(Unreachable::new(&error)));
        }
        let (network, address) = (&self.network, self.address_now());
        let client = network.client(self.target, &address, purpose);
        let lateness = match purpose {
            Purpose::Signs => 0,
            Purpose::Entries | Purpose::Snapshot => network.lateness(self.target),
        };
        let patience = network.patience(bytes) + WORK * (2_u32.pow(lateness) - 1);
        let sent = network.clock.monotonic();
        let result = match client.call(request, patience).await {
            // Members up to release 0.3.0 cannot tell, and follow as they always have.
            Err(PeerError::TooOld { .. }) if matches!(request, PeerRequest::DescribeLog) => {
                Ok(PeerResponse::Log(LogMarks::default()))
            }
            result => result,
        };
        if purpose != Purpose::Signs {
            let took = network.clock.monotonic().since(sent);
            let is_late = matches!(result, Err(PeerError::TimedOut { .. }));
            if is_late {
                client.hang_up();
            }
            if is_late || took < patience / 4 {
                network.note_lateness(self.target, sent, is_late);
            }
        }
        let contacts = &network.contacts;
        // Logged only when it changes: a dead member is tried many times a second.
        match &result {
            Ok(_) if contacts.answered(self.target) => {
                tracing::info!(member = %client.target(), "a member of the quorum answers again");
            }
            Err(error) if contacts.failed(self.target) => {
                match network.options.is_reversed(self.target) {
                    Some(true) => tracing::warn!(
                        "a broker is down, or does not reach this controller's listener: {error}"
                    ),
                    Some(false) | None => {
                        tracing::warn!("a member of the quorum does not answer: {error}")
                    }
                }
            }
            Ok(_) | Err(_) => {}
        }
        if result.is_err() && self.other.is_some() {
            network.connections.missed.lock().insert(self.target, address);
        }
        result.map_err(rpc_error)
    }

    /// Opens the connections for votes and a new leader's first entries, if they are not open yet:
    /// on a slow network that takes longer than an election.
    pub async fn warm_up(&self) {
        for purpose in [Purpose::Signs, Purpose::Entries] {
            // A member that cannot be reached is tried again soon.
            let _ = self.call::<openraft::error::Infallible>(purpose, &PeerRequest::Ping, 0).await;
        }
    }

    /// Asks the member for its last entries. 0.3.0 tells none.
    pub async fn marks(&self, patience: Duration) -> Result<Option<LogMarks>, PeerError> {
        let call = async |address| {
            let client = self.network.client(self.target, address, Purpose::Signs);
            client.call(&PeerRequest::DescribeLog, patience).await
        };
        let mut result = call(self.other.as_ref().unwrap_or(&self.address)).await;
        if result.is_err() && self.other.is_some() {
            result = call(&self.address).await.or(result);
        }
        match result {
            Ok(PeerResponse::Log(marks)) => Ok(Some(marks)),
            Ok(_) | Err(PeerError::TooOld { .. }) => Ok(None),
            Err(error) => Err(error),
        }
    }

    fn address_now(&self) -> HostPort {
        let missed = self.network.connections.missed.lock();
        match &self.other {
            Some(other) if missed.get(&self.target) == Some(&self.address) => other.clone(),
            Some(_) | None => self.address.clone(),
        }
    }

    /// Returns an error if this node may not lead: the others are to elect another one.
    fn resigned(&self) -> Option<Unreachable> {
        let error = || Unreachable::new(&std::io::Error::other("this node has resigned"));
        self.network.lease.is_waived().then(error)
    }

    /// If this leader is cut off, pings the member and fails unless it answers.
    async fn probe_if_cut_off<E: std::error::Error>(&self) -> RpcResult<(), E> {
        if let Some(resigned) = self.resigned() {
            return Err(resigned.into());
        }
        if self.network.lease.is_held() {
            return Ok(());
        }
        self.call(Purpose::Signs, &PeerRequest::Ping, 0).await.map(|_| ())
    }

    /// Fails if this leader of `term` has started as the only voter, and lacks entries of the member.
    async fn compare_logs<E: std::error::Error>(&self, term: u64) -> RpcResult<(), E> {
        let history = self.network.history.as_deref();
        let Some(history) = history.filter(|it| it.must_compare(self.target)) else {
            return Ok(());
        };
        let response = self.call::<E>(Purpose::Signs, &PeerRequest::DescribeLog, 0).await;
        let PeerResponse::Log(theirs) = response.inspect_err(|_| history.forget(self.target))?
        else {
            return Err(self.out_of_turn());
        };
        let error = match history.compare(self.target, theirs, term) {
            Ok(true) => return Ok(()),
            Ok(false) => {
                ottla_types::reached!("controller: a restored only voter lacks entries");
                std::io::Error::other("it has entries that this node lacks")
            }
            Err(error) => std::io::Error::other(error.to_string()),
        };
        Err(RPCError::Unreachable(Unreachable::new(&error)))
    }

    fn out_of_turn<E: std::error::Error>(&self) -> RPCError<DirectoryId, MemberNode, E> {
        rpc_error(PeerError::Unexpected {
            target: self.address_now().to_string(),
            what: "an answer to another question".to_owned(),
        })
    }

    fn remote<E: std::error::Error>(&self, error: E) -> RPCError<DirectoryId, MemberNode, E> {
        RPCError::RemoteError(RemoteError::new(self.target, error))
    }
}

fn rpc_error<E: std::error::Error>(error: PeerError) -> RPCError<DirectoryId, MemberNode, E> {
    match error {
        PeerError::Unreachable { .. } | PeerError::Refused { .. } | PeerError::TooOld { .. } => {
            RPCError::Unreachable(Unreachable::new(&error))
        }
        PeerError::Closed { .. } | PeerError::TimedOut { .. } | PeerError::Unexpected { .. } => {
            RPCError::Network(NetworkError::new(&error))
        }
    }
}

/// Returns the approximate size of the request's entries in bytes.
fn size(rpc: &AppendEntriesRequest<TypeConfig>) -> u64 {
    let of_entry = |payload: &EntryPayload<TypeConfig>| match payload {
        EntryPayload::Normal(data) => data.records.iter().map(|record| record.len() as u64).sum(),
        EntryPayload::Blank | EntryPayload::Membership(_) => 0,
    };
    rpc.entries.iter().map(|entry| of_entry(&entry.payload)).sum()
}

impl RaftNetwork<TypeConfig> for MemberNetwork {
    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<TypeConfig>,
        _: RPCOption,
    ) -> RpcResult<AppendEntriesResponse<DirectoryId>> {
        self.probe_if_cut_off().await?;
        self.compare_logs(rpc.vote.leader_id.term).await?;
        let purpose = if rpc.entries.is_empty() { Purpose::Signs } else { Purpose::Entries };
        let (bytes, sent) = (size(&rpc), self.network.clock.monotonic());
        match self.call(purpose, &PeerRequest::AppendEntries(rpc), bytes).await? {
            PeerResponse::AppendEntries(result) => {
                if !matches!(result, Err(_) | Ok(AppendEntriesResponse::HigherVote(_))) {
                    self.network.contacts.follows(self.target, sent);
                }
                result.map_err(|error| self.remote(error))
            }
            _ => Err(self.out_of_turn()),
        }
    }

    async fn install_snapshot(
        &mut self,
        rpc: InstallSnapshotRequest<TypeConfig>,
        _: RPCOption,
    ) -> RpcResult<InstallSnapshotResponse<DirectoryId>, RaftError<DirectoryId, InstallSnapshotError>>
    {
        ottla_types::reached!("controller: a metadata snapshot is sent");
        self.probe_if_cut_off().await?;
        self.compare_logs(rpc.vote.leader_id.term).await?;
        // After the last chunk the member writes and syncs the whole snapshot.
        let bytes = rpc.data.len() as u64 + SNAPSHOT_WORK_BYTES;
        match self.call(Purpose::Snapshot, &PeerRequest::InstallSnapshot(rpc), bytes).await? {
            PeerResponse::InstallSnapshot(result) => result.map_err(|error| self.remote(error)),
            _ => Err(self.out_of_turn()),
        }
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<DirectoryId>,
        _: RPCOption,
    ) -> RpcResult<VoteResponse<DirectoryId>> {
        if let Some(resigned) = self.resigned() {
            return Err(resigned.into());
        }
        if let Some(history) = &self.network.history
            && !history.survey.allows(rpc.last_log_id).await
        {
            let error = std::io::Error::other("this node lacks committed entries");
            return Err(Unreachable::new(&error).into());
        }
        match self.call(Purpose::Signs, &PeerRequest::Vote(rpc), 0).await? {
            PeerResponse::Vote(result) => result.map_err(|error| self.remote(error)),
            _ => Err(self.out_of_turn()),
        }
    }

    fn backoff(&self) -> Backoff {
        Backoff::new(std::iter::repeat(BACKOFF))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use std::collections::BTreeSet;
    use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

    use futures::future::BoxFuture;
    use openraft::ServerState;
    use tokio::task::JoinSet;

    use super::*;
    use crate::peer::frame::{Hello, Introduction};
    use crate::peer::{Build, PeerService, Welcome, serve_peer};
    use crate::raft::pace::Pace;
    use crate::raft::types::{Membership, Metrics, StoredMembership, Vote};
    use crate::test_network::{NodeNetwork, Switch};
    use crate::test_support::peer_options;
    use ottla_net::transport::Network;
    use ottla_types::clock::{ManualClock, SystemClock};
    use ottla_types::{IncarnationId, NodeId, TimestampMs};

    /// Time that a slow member takes over entries.
    const SLOW: Duration = Duration::from_millis(450);

    /// A member that receives everything but does not answer pings. It is slow over entries.
    #[derive(Debug, Default)]
    struct Mute {
        pings: AtomicUsize,
        appends: AtomicUsize,
        is_fast: AtomicBool,
    }

    struct Service(Arc<Mute>, Build);

    impl PeerService for Service {
        fn introduction(&self) -> Introduction {
            let (build, process) = (self.1.clone(), IncarnationId::ZERO);
            Introduction { build, process, is_controller: true }
        }

        fn is_followed_by(&self, _: &Build) -> bool {
            true
        }

        fn greet(&self, _: &Hello, _: &Introduction) -> Result<Welcome, String> {
            let (node_id, directory_id) = (NodeId(2), DirectoryId::from(2));
            Ok(Welcome { node_id, directory_id, version: self.1.newest, session: None })
        }

        fn handle(&self, _: Arc<Hello>, request: PeerRequest) -> BoxFuture<'static, PeerResponse> {
            if matches!(request, PeerRequest::Ping) {
                self.0.pings.fetch_add(1, Ordering::SeqCst);
                return Box::pin(std::future::pending());
            }
            self.0.appends.fetch_add(1, Ordering::SeqCst);
            let has_entries = matches!(&request,
                PeerRequest::AppendEntries(rpc) if !rpc.entries.is_empty());
            let mute = Arc::clone(&self.0);
            Box::pin(async move {
                if has_entries && !mute.is_fast.load(Ordering::SeqCst) {
                    tokio::time::sleep(SLOW).await;
                }
                PeerResponse::AppendEntries(Ok(AppendEntriesResponse::Success))
            })
        }

        fn closed(&self, _: &Hello) {}
    }

    /// The leader's side of a quorum of two.
    struct Leader {
        mute: Arc<Mute>,
        contacts: Arc<Contacts>,
        lease: Arc<Lease>,
        member: MemberNetwork,
        _server: JoinSet<()>,
    }

    impl Leader {
        async fn new(clock: Arc<dyn Clock>) -> Leader {
            let switch = Arc::<Switch>::default();
            let plug =
                |host: &str| NodeNetwork { switch: Arc::clone(&switch), host: host.to_owned() };
            let listener = plug("2").bind(&HostPort::new("2", 9)).await.unwrap();
            let mute = Arc::<Mute>::default();
            let served = Arc::clone(&mute);
            let mut server = JoinSet::new();
            server.spawn(async move {
                let mut connections = JoinSet::new();
                while let Ok((stream, _)) = listener.accept().await {
                    let service = Arc::new(Service(Arc::clone(&served), Build::this()));
                    connections.spawn(serve_peer(stream, service, std::future::pending()));
                }
            });
            let options = Arc::new(peer_options(Arc::new(plug("1")), 1));
            let contacts = Arc::new(Contacts::new(Arc::clone(&clock)));
            options.round_trips.note(NodeId(2), clock.monotonic(), clock.monotonic());
            let pace = Arc::new(Pace::new(Arc::clone(&options.round_trips)));
            let length = Duration::from_millis(300);
            let lease =
                Arc::new(Lease::new(Arc::clone(&clock), length, pace, Arc::clone(&contacts)));
            let node = MemberNode { node_id: NodeId(2), host: "2".to_owned(), port: 9 };
            let (known, held) = (Arc::clone(&contacts), Arc::clone(&lease));
            let network = PeerNetwork::new(options, known, held, clock, vec![]);
            let member = network.to(DirectoryId::from(2), &node);
            Leader { mute, contacts, lease, member, _server: server }
        }

        /// Sends entries, or a heartbeat if `count` is 0. Returns true if the member accepted them.
        async fn append(&mut self, count: u64) -> bool {
            let vote = Vote::new_committed(1, DirectoryId::from(1));
            let entry = |index| openraft::Entry {
                log_id: openraft::LogId::new(
                    openraft::CommittedLeaderId::new(1, DirectoryId::from(1)),
                    index,
                ),
                payload: EntryPayload::Blank,
            };
            let entries = (0..count).map(entry).collect();
            let rpc =
                AppendEntriesRequest { vote, prev_log_id: None, entries, leader_commit: None };
            self.member.append_entries(rpc, RPCOption::new(Duration::from_millis(50))).await.is_ok()
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_member_with_a_slow_disk_is_given_more_time_as_long_as_it_lives() {
        let mut leader = Leader::new(Arc::new(SystemClock::new())).await;
        assert!(leader.append(0).await);
        for allowed_ms in [100, 200, 400, 800] {
            // Heartbeats go between them.
            let is_enough = Duration::from_millis(allowed_ms) > SLOW;
            assert_eq!(leader.append(1).await, is_enough, "{allowed_ms} ms");
            assert!(leader.append(0).await);
        }
        assert!(leader.append(1).await, "it is as slow as before");
        leader.mute.is_fast.store(true, Ordering::SeqCst);
        assert!(leader.append(1).await && leader.append(1).await);
        leader.mute.is_fast.store(false, Ordering::SeqCst);
        assert!(!leader.append(1).await, "it was fast again");
        tokio::time::sleep(ALIVE).await;
        let begun = tokio::time::Instant::now();
        assert!(!leader.append(1).await && !leader.append(1).await);
        assert!(begun.elapsed() < SLOW * 2, "of whoever is silent nothing more is expected");
    }

    #[tokio::test(start_paused = true)]
    async fn a_leader_without_a_lease_sends_nothing_but_probes() {
        let clock = Arc::new(ManualClock::at(TimestampMs(0)));
        let mut leader = Leader::new(clock.clone()).await;
        let mute = Arc::clone(&leader.mute);
        let (contacts, lease) = (Arc::clone(&leader.contacts), Arc::clone(&leader.lease));
        let mut append = async || {
            let sent = leader.append(0).await;
            (sent, mute.pings.load(Ordering::SeqCst), mute.appends.load(Ordering::SeqCst))
        };
        let mut leads = Metrics::new_initial(DirectoryId::from(1));
        leads.state = ServerState::Leader;
        let voters = BTreeSet::from([1, 2].map(DirectoryId::from));
        let membership = StoredMembership::new(None, Membership::new(vec![voters], ()));
        leads.membership_config = Arc::new(membership);
        lease.observe(&leads);
        assert_eq!(append().await, (true, 0, 1));
        clock.advance(Duration::from_millis(301));
        assert_eq!(append().await, (false, 1, 1), "only a probe");
        contacts.follows(DirectoryId::from(2), clock.monotonic());
        assert_eq!(append().await, (true, 1, 2));
        lease.waive(true);
        assert_eq!(append().await, (false, 1, 2), "not even that once it has resigned");
    }
}
