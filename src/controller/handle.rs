//! The controller's interface to the rest of the broker.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;
use uuid::Uuid;

use crate::admission::{self, AdmissionError};
use crate::clock_jumps::JumpGuard;
use crate::leadership::{ControllerLeadership, Pending};
use crate::machine::{Command, ControllerRefusal, Reply};
use crate::membership::Membership;
use crate::peer::message::{
    BrokerHeartbeatRequest, BrokerHeartbeatResponse, Disown, Origin, PeerRequest, PeerResponse,
    QuorumChange, Submission,
};
use crate::peer::{Kind, PeerClient, PeerClientOptions, PeerError};
use crate::pulse::Pulse;
use crate::quorum_info::{self, QuorumInfo};
use crate::raft::contacts::Contacts;
use crate::raft::history::History;
use crate::raft::lease::Lease;
use crate::raft::network::PeerNetwork;
use crate::raft::state_machine::PastMembers;
use crate::raft::types::{MemberNode, Metrics, Raft, address};
use crate::reach::Standing;
use crate::reported_times::ReportedTimes;
use crate::seeds::Seeds;
use crate::suspects::Suspects;
use crate::takeover::KafkaSource;
use crate::tally::Tally;
use crate::unconfirmed::Unconfirmed;
use crate::vouching::Vouching;
use ottla_log::LogDirectory;
use ottla_metadata::{Image, MetadataSource};
use ottla_net::transport::{HostPort, Network};
use ottla_storage::Offload;
use ottla_types::{
    Clock, DirectoryId, ErrorCode, IncarnationId, Monotonic, NodeId, Random, TimestampMs, watch,
};

/// Pause between two attempts to reach the active controller.
const RETRY_PAUSE: Duration = Duration::from_millis(25);

/// The same once none has been heard for a session. Each attempt costs a connection.
const OUTAGE_RETRY_PAUSE: Duration = Duration::from_millis(200);

/// Time limit for one attempt. The decision loop answers sooner, unless its node is in trouble.
const ATTEMPT_PATIENCE: Duration = Duration::from_secs(5);

/// The client on whose behalf a command is submitted, and the deadline.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Submitter {
    pub principal: String,
    /// The client's `client.id`.
    pub client_id: Option<String>,
    /// The client's address and port; empty if the broker itself asks.
    pub client_address: String,
    /// The listener that received the request.
    pub listener: String,
    pub deadline: Monotonic,
}

impl Submitter {
    /// Returns the submitter of the broker's own commands.
    pub fn internal(deadline: Monotonic) -> Submitter {
        Submitter {
            principal: "User:ANONYMOUS".to_owned(),
            client_id: None,
            client_address: String::new(),
            listener: String::new(),
            deadline,
        }
    }
}

/// A node's part in the quorum: raft, decisions, liveness, and requests to the active controller.
pub struct Controller {
    pub(super) itself: MemberNode,
    pub(super) own_address: HostPort,
    pub(super) seeds: Arc<Seeds>,
    pub(super) kafka: Arc<KafkaSource>,
    pub(super) directory: Arc<LogDirectory>,
    pub(super) raft: Raft,
    pub(super) leadership: Arc<ControllerLeadership>,
    pub(super) tally: Arc<Tally>,
    pub(super) membership: Membership,
    pub(super) metadata: Arc<dyn MetadataSource>,
    pub(super) contacts: Arc<Contacts>,
    pub(super) commands: mpsc::Sender<Pending>,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) network: Arc<dyn Network>,
    pub(super) random: Arc<dyn Random>,
    /// Carries raft's own messages.
    pub(super) raft_network: PeerNetwork,
    pub(super) lease: Arc<Lease>,
    pub(super) history: Arc<History>,
    pub(super) past_members: watch::Receiver<PastMembers>,
    pub(super) unconfirmed: Arc<Unconfirmed>,
    /// This node's requests to its witnesses (`pulse`), and its answers as a witness (`vouching`).
    pub(super) pulse: Pulse,
    pub(super) vouching: Mutex<Vouching>,
    /// Time at which this node may vouch again for the last process that it has disowned.
    pub(super) disowned_until_ms: AtomicU64,
    pub(super) suspects: Mutex<Suspects>,
    /// Whether this node may lead: not while the other voters cannot connect to it.
    pub(super) standing: Mutex<Standing>,
    /// The cluster of the leader that last contacted this node.
    pub(super) leader_cluster_id: Mutex<Option<String>>,
    /// False until it is certain that no other process uses this node's directory.
    pub(super) place_is_ours: watch::Sender<bool>,
    pub(super) offload: Arc<dyn Offload>,
    pub(super) peers: Arc<PeerClientOptions>,
    /// The client for the node that was last taken for the active controller.
    pub(super) route: Mutex<Option<(HostPort, Arc<PeerClient>)>>,
    /// The address at which a request to the active controller failed last.
    pub(super) missed: Mutex<Option<HostPort>>,
    /// The leader's address by another controller's word, for a broker that gets no metadata yet.
    pub(super) named_leader: Mutex<Option<HostPort>>,
    /// True once all live nodes have connected to this voter.
    pub(super) was_reached: AtomicBool,
    /// The milliseconds by which this node's clock was last found ahead, and of whose (`clocks`).
    pub(super) clock_offset: Mutex<Option<(i64, NodeId)>>,
    /// The cluster's time, and when this node learned it.
    pub(super) agreed_time: Mutex<Option<(TimestampMs, Monotonic)>>,
    pub(super) jump_guard: Mutex<JumpGuard>,
    /// The times that other nodes have told this one as the active controller, and when.
    pub(super) reported_times: Mutex<ReportedTimes>,
    pub(super) failed: watch::Sender<Option<String>>,
    pub(super) stopping: watch::Sender<bool>,
    pub(super) tasks: Mutex<JoinSet<()>>,
}

/// The destination of a command.
enum Route {
    Here,
    There(Arc<PeerClient>),
}

impl Controller {
    /// Returns the committed metadata.
    pub fn metadata(&self) -> Arc<dyn MetadataSource> {
        Arc::clone(&self.metadata)
    }

    /// Returns this node's id in the raft group.
    pub fn directory_id(&self) -> DirectoryId {
        self.directory.directory_id()
    }

    /// Returns this node's process id, as its peers and the cluster's metadata know it.
    pub fn process(&self) -> IncarnationId {
        self.peers.process
    }

    /// Follows the reason why the process has to exit, once there is one: its raft node has
    /// stopped, or the cluster will never accept it.
    pub fn failure(&self) -> watch::Receiver<Option<String>> {
        self.failed.subscribe()
    }

    /// True if this node, as a witness, no longer vouches for that process, as others are about to
    /// take its place.
    pub fn has_disowned(&self, node: NodeId, process: IncarnationId) -> bool {
        self.may_have_disowned_any()
            && self.vouching.lock().has_disowned(self.clock.monotonic(), node, process)
    }

    /// True if there may be any such process.
    pub fn may_have_disowned_any(&self) -> bool {
        self.clock.monotonic().millis() < self.disowned_until_ms.load(Ordering::Acquire)
    }

    /// Answers, as a witness, a controller that no longer hears a broker.
    pub(super) fn disown(&self, request: &Disown) -> Option<Duration> {
        let now = self.clock.monotonic();
        let left = self.vouching.lock().disown(now, request);
        if left.is_some() {
            let until = now.plus(Duration::from_millis(request.for_ms.into()));
            self.disowned_until_ms.fetch_max(until.millis(), Ordering::AcqRel);
        }
        left
    }

    /// True if this node is the active controller at this moment.
    pub fn is_active(&self) -> bool {
        self.active_term().is_some()
    }

    /// Returns the term in which this node is the active controller at this moment.
    pub fn active_term(&self) -> Option<u64> {
        self.leadership.active_term()
    }

    /// Returns the active controller as far as this node knows; it may be gone already.
    pub fn active_controller(&self) -> Option<NodeId> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow();
        let leader = self.leader_node(&metrics)?;
        (leader.node_id != self.itself.node_id || self.is_active()).then_some(leader.node_id)
    }

    /// Returns the counts of leader and ISR changes that this node has decided.
    pub fn tally(&self) -> &Tally {
        &self.tally
    }

    /// Returns the quorum as this node sees it. Only the leader knows how far the others are;
    /// [`Controller::describe_quorum`] asks it.
    pub fn quorum(&self) -> QuorumInfo {
        let (contacts, builds) = (&self.contacts, &self.peers.builds);
        quorum_info::describe(&self.raft.metrics().borrow(), contacts, builds, &*self.clock)
    }

    /// Returns the quorum as its leader sees it.
    pub async fn describe_quorum(&self, deadline: Monotonic) -> Result<QuorumInfo, ErrorCode> {
        match self.call_active(deadline, |_| PeerRequest::DescribeQuorum).await? {
            PeerResponse::DescribeQuorum(result) => result,
            _ => Err(ErrorCode::UnknownServerError),
        }
    }

    /// Has the active controller, wherever it is, carry out a command. NOT_CONTROLLER and broken
    /// connections are retried until the deadline. A client's command is still carried out only
    /// once, unless the cluster has nodes of release 0.1.0. UNSUPPORTED_VERSION means that the
    /// active controller runs a release that does not know the command.
    pub async fn submit(&self, command: Command, context: Submitter) -> Result<Reply, ErrorCode> {
        let origin = Origin {
            principal: context.principal,
            client_id: context.client_id,
            client_address: context.client_address,
            listener: context.listener,
        };
        let id = command.is_done_once().then(|| self.random.uuid());
        let request = |remaining: Duration| {
            let submission = Submission {
                command: command.clone(),
                origin: origin.clone(),
                remaining_ms: u64::try_from(remaining.as_millis()).unwrap_or(u64::MAX),
            };
            match id {
                Some(id) => PeerRequest::SubmitOnce(id, submission),
                None => PeerRequest::Submit(submission),
            }
        };
        match self.call_active(context.deadline, request).await? {
            PeerResponse::Submit(result) => result,
            _ => Err(ErrorCode::UnknownServerError),
        }
    }

    /// Has the quorum's leader change the voters.
    ///
    /// # Errors
    /// The leader refuses, or could not be reached before the deadline.
    pub async fn change_quorum(
        &self,
        change: QuorumChange,
        deadline: Monotonic,
    ) -> Result<(), ControllerRefusal> {
        let request = |remaining: Duration| PeerRequest::ChangeQuorum {
            change: change.clone(),
            // The leader tells its reason before this node gives up.
            remaining_ms: u64::try_from(remaining.as_millis() * 4 / 5).unwrap_or(u64::MAX),
        };
        let mut last = ControllerRefusal::from(ErrorCode::RequestTimedOut);
        loop {
            match self.call_active(deadline, request).await {
                Ok(PeerResponse::ChangeQuorum(Err(refusal)))
                    if refusal.code == ErrorCode::RequestTimedOut =>
                {
                    last = refusal;
                    // With under a millisecond left the leader answers at once.
                    let remaining = deadline.since(self.clock.monotonic());
                    tokio::time::sleep(RETRY_PAUSE.min(remaining)).await;
                }
                Ok(PeerResponse::ChangeQuorum(result)) => return result,
                Ok(_) => return Err(ErrorCode::UnknownServerError.into()),
                Err(ErrorCode::RequestTimedOut) => return Err(last),
                Err(error) => return Err(error.into()),
            }
        }
    }

    /// Sends a broker's heartbeat to the active controller, without a retry. A broker that gets no
    /// metadata would not learn who leads in its place: it sends none, and is fenced.
    pub async fn heartbeat(
        &self,
        request: BrokerHeartbeatRequest,
        patience: Duration,
    ) -> Result<BrokerHeartbeatResponse, ErrorCode> {
        let sent = self.clock.monotonic();
        let response = match self.route(0).ok_or(ErrorCode::NotController)? {
            Route::Here => self.leadership.heartbeat_under_lease(&request).await,
            Route::There(_) if self.contacts.leaderless() > self.leadership.session() => {
                Err(ErrorCode::NotController)
            }
            Route::There(client) => {
                // The controller may have to hear from the voters first.
                let patience = patience + self.peers.round_trips.longest() * 2;
                match client.call(&PeerRequest::Heartbeat(request), patience).await {
                    Ok(PeerResponse::Heartbeat(result)) => result,
                    Ok(_) => Err(ErrorCode::NotController),
                    Err(_) => {
                        self.note_missed(&client);
                        Err(ErrorCode::NotController)
                    }
                }
            }
        }?;
        if !response.fenced {
            self.pulse.note_in_service(sent);
        }
        Ok(response)
    }

    /// Leaves the quorum: stops raft and every task.
    pub async fn shutdown(&self) {
        self.stopping.send_replace(true);
        if let Err(error) = self.raft.shutdown().await {
            tracing::warn!("the raft node did not stop cleanly: {error}");
        }
        let mut tasks = std::mem::take(&mut *self.tasks.lock());
        tasks.shutdown().await;
    }

    /// Has the process exit for that reason, unless it is stopping anyway.
    pub(super) fn fail(&self, reason: String) {
        if *self.stopping.borrow() {
            return;
        }
        tracing::error!("{reason}");
        self.failed.send_replace(Some(reason));
    }

    /// Binds this node to a cluster, durably and once.
    pub(super) async fn bind(&self, cluster_id: &str) -> Result<(), AdmissionError> {
        admission::bind(&self.directory, &*self.offload, &self.peers, cluster_id).await
    }

    /// Submits a command to this node's own decision loop, on behalf of a client or of none.
    pub(super) async fn submit_here(
        &self,
        command: Command,
        id: Option<Uuid>,
        requested_by: Option<String>,
        patience: Duration,
    ) -> Result<Reply, ErrorCode> {
        let (reply_to, reply) = oneshot::channel();
        let submitting = async {
            self.commands.send(Pending { command, id, requested_by, reply_to }).await.ok()?;
            reply.await.ok()
        };
        match tokio::time::timeout(patience, submitting).await {
            Ok(reply) => reply.unwrap_or(Err(ErrorCode::NotController)),
            Err(_) => Err(ErrorCode::RequestTimedOut),
        }
    }

    /// Asks one possible active controller after another, until one answers anything but
    /// NOT_CONTROLLER or time is up.
    pub(super) async fn call_active(
        &self,
        deadline: Monotonic,
        request: impl Fn(Duration) -> PeerRequest + Send + Sync,
    ) -> Result<PeerResponse, ErrorCode> {
        for tried in 0_usize.. {
            let remaining = deadline.since(self.clock.monotonic());
            if remaining.is_zero() {
                break;
            }
            let patience = remaining.min(ATTEMPT_PATIENCE);
            let leader = self.raft.metrics().borrow().current_leader;
            let response = match self.route(tried) {
                None => None,
                Some(Route::Here) => Some(self.respond(request(patience)).await),
                Some(Route::There(client)) => {
                    let peer_request = request(patience);
                    let response = tokio::select! {
                        biased;
                        response = client.call(&peer_request, patience) => response.map(Some),
                        // The peer's machine may be gone without a word, so a new leader ends the
                        // wait.
                        () = self.until_led_by_other_than(leader) => Ok(None),
                    };
                    match response {
                        // Every other attempt goes to the leader, and no other node could do it.
                        Err(PeerError::TooOld { .. }) if tried % 2 == 0 => {
                            return Err(ErrorCode::UnsupportedVersion);
                        }
                        Err(_) => {
                            self.note_missed(&client);
                            None
                        }
                        Ok(response) => response,
                    }
                }
            };
            match response {
                Some(response) if !is_not_controller(&response) => return Ok(response),
                Some(_) | None if self.old_metadata().is_some() => {
                    let elected = self.until_led_by_other_than(leader);
                    let _ = tokio::time::timeout(OUTAGE_RETRY_PAUSE.min(remaining), elected).await;
                }
                // A node that starts has no leader for a few milliseconds only.
                Some(_) | None if leader.is_none() => {
                    let elected = self.until_led_by_other_than(None);
                    let _ = tokio::time::timeout(RETRY_PAUSE.min(remaining), elected).await;
                }
                Some(_) | None => tokio::time::sleep(RETRY_PAUSE.min(remaining)).await,
            }
        }
        Err(ErrorCode::RequestTimedOut)
    }

    /// Returns once another node than `leader` leads.
    async fn until_led_by_other_than(&self, leader: Option<DirectoryId>) {
        let mut metrics = self.raft.metrics();
        let is_other = |now: &Metrics| now.current_leader.is_some() && now.current_leader != leader;
        if metrics.wait_for(is_other).await.is_err() {
            std::future::pending().await
        }
    }

    /// Runs a task that ends by itself, or with the controller.
    pub(super) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        let mut tasks = self.tasks.lock();
        while tasks.try_join_next().is_some() {}
        tasks.spawn(task);
    }

    fn note_missed(&self, client: &PeerClient) {
        *self.missed.lock() = Some(client.target().clone());
    }

    /// Returns where the leader is reached. While the controllers move to other listeners one after
    /// another, the quorum may know it at one that this node cannot use yet, or no longer: then the
    /// configured one counts.
    fn leader_address(&self, leader: &MemberNode) -> HostPort {
        let (known, missed) = (address(leader), self.missed.lock());
        let mut listed = self.seeds.voters().iter();
        match listed.find(|voter| voter.node_id == leader.node_id).map(address) {
            Some(configured) if missed.as_ref() == Some(&known) => configured,
            Some(_) | None => known,
        }
    }

    /// Returns the way to the leader that raft reports. Every other time, in case that is wrong, it
    /// is one of the configured controllers in turn.
    fn route(&self, tried: usize) -> Option<Route> {
        let metrics = self.raft.metrics();
        let leader = match self.leader_node(&metrics.borrow()) {
            // The quorum may know it at an earlier address.
            Some(leader) if leader.node_id == self.itself.node_id => Some(address(&self.itself)),
            leader => leader.map(|leader| self.leader_address(&leader)),
        };
        let seeds = self.seeds.addresses();
        let guess = (tried % 2 == 1).then(|| seeds.get((tried / 2) % seeds.len().max(1)));
        let address = guess.flatten().cloned().or(leader)?;
        if address == self.own_address {
            return Some(Route::Here);
        }
        let mut route = self.route.lock();
        match route.as_ref() {
            Some((known, client)) if *known == address => Some(Route::There(Arc::clone(client))),
            _ => {
                let peers = Arc::clone(&self.peers);
                let client =
                    Arc::new(PeerClient::new(peers, address.clone(), None, Kind::Requests));
                *route = Some((address, Arc::clone(&client)));
                Some(Route::There(client))
            }
        }
    }

    pub(super) fn leader_node(&self, metrics: &Metrics) -> Option<MemberNode> {
        let membership = metrics.membership_config.membership();
        metrics.current_leader.and_then(|leader| membership.get_node(&leader)).cloned()
    }
}

fn is_not_controller(response: &PeerResponse) -> bool {
    matches!(
        response,
        PeerResponse::Submit(Err(ErrorCode::NotController))
            | PeerResponse::DescribeQuorum(Err(ErrorCode::NotController))
            | PeerResponse::AgreedTime(Err(ErrorCode::NotController))
            | PeerResponse::Registration(Err(ErrorCode::NotController))
            | PeerResponse::LeaderEpochsConfirmed(Err(ErrorCode::NotController))
            | PeerResponse::ChangeQuorum(Err(ControllerRefusal {
                code: ErrorCode::NotController,
                ..
            }))
    )
}

/// Waits until this node has applied metadata that is `such`; none if the node stops.
pub async fn await_image(
    metadata: &dyn MetadataSource,
    such: impl Fn(&Image) -> bool,
) -> Option<()> {
    let mut versions = metadata.subscribe();
    while !such(&metadata.image()) {
        versions.changed().await.ok()?;
    }
    Some(())
}
