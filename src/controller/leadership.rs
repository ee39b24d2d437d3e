//! This node's leadership of the quorum: whether it is the active controller, and what only the
//! active controller has, the brokers' sessions. Heartbeats come here and never wait for a commit.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};
use uuid::Uuid;

use crate::liveness::{BrokerSessions, Heard, LivenessOptions};
use crate::machine::{Command, FenceCause, Reply};
use crate::peer::message::{BrokerHeartbeatRequest, BrokerHeartbeatResponse};
use crate::raft::lease::Lease;
use crate::raft::types::{self, Metrics, Raft};
use ottla_metadata::timeline::LastSign;
use ottla_metadata::{BrokerRegistration, Image, MetadataSource};
use ottla_types::{BrokerEpoch, Clock, ErrorCode, Monotonic, NodeId, TimestampMs};

/// Time limit for one attempt of a new leader to confirm its leadership. openraft itself would wait
/// for ever.
const CONFIRM_PATIENCE: Duration = Duration::from_secs(1);

/// A command that waits for its decision.
#[derive(Debug)]
pub struct Pending {
    pub command: Command,
    /// Identifies the command if it comes a second time; none if that does no harm.
    pub id: Option<Uuid>,
    /// The client that requested it, for the timeline; none if the cluster acts by itself.
    pub requested_by: Option<String>,
    /// Takes the reply; nobody may be waiting for it any more.
    pub reply_to: oneshot::Sender<Result<Reply, ErrorCode>>,
}

/// The state of the active controller; empty on every other node.
pub struct ControllerLeadership {
    clock: Arc<dyn Clock>,
    lease: Arc<Lease>,
    metadata: Arc<dyn MetadataSource>,
    commands: mpsc::Sender<Pending>,
    options: LivenessOptions,
    state: Mutex<State>,
    /// Time at which the last connection from each node ended. Every node records this, as the next
    /// controller has to say since when the last one is gone.
    broken: Mutex<BTreeMap<NodeId, Monotonic>>,
}

#[derive(Debug, Default)]
struct State {
    /// The term that this node leads, according to openraft.
    leads: Option<u64>,
    /// The term for which a majority has confirmed its leadership.
    confirmed: Option<u64>,
    /// The sessions, and the term in which they began.
    sessions: Option<(u64, BrokerSessions)>,
    /// Requests to the decision loop that have no reply yet.
    proposed: BTreeSet<(NodeId, Proposal)>,
}

impl State {
    fn last_heartbeat(&self, node_id: NodeId) -> Option<Monotonic> {
        let (_, table) = self.sessions.as_ref()?;
        table.last_heard(node_id).map(|(_, at)| at)
    }
}

/// A request to the decision loop, on a broker's behalf or because time has passed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Proposal {
    Fence,
    /// The fencing of a broker that its witnesses have disowned.
    GiveUp,
    Unfence,
    Shutdown,
    Tick,
}

impl ControllerLeadership {
    pub fn new(
        clock: Arc<dyn Clock>,
        lease: Arc<Lease>,
        metadata: Arc<dyn MetadataSource>,
        commands: mpsc::Sender<Pending>,
        options: LivenessOptions,
    ) -> ControllerLeadership {
        let (state, broken) = (Mutex::default(), Mutex::default());
        ControllerLeadership { clock, lease, metadata, commands, options, state, broken }
    }

    /// Takes in openraft's metrics. Returns true if this node has just become a leader, which a
    /// majority has yet to confirm.
    pub fn observe(&self, metrics: &Metrics) -> bool {
        self.lease.observe(metrics);
        let leads = types::leads(metrics).then_some(metrics.current_term);
        let mut state = self.state.lock();
        let new = leads.is_some() && leads != state.leads;
        state.leads = leads;
        if leads.is_none() {
            state.sessions = None;
            state.confirmed = None;
        }
        new
    }

    /// Returns the term in which this node is the active controller now. A leader that has not
    /// heard from a majority for a lease is not: others may have elected another.
    pub fn active_term(&self) -> Option<u64> {
        let state = self.state.lock();
        state.leads.filter(|term| state.confirmed == Some(*term) && self.lease.is_held())
    }

    /// Returns the term that this node leads for certain. Asks a majority first if it has to.
    pub async fn confirm(&self, raft: &Raft) -> Option<u64> {
        let term = self.state.lock().leads?;
        if let Some(active) = self.active_term() {
            return Some(active);
        }
        let confirming = tokio::time::timeout(CONFIRM_PATIENCE, raft.ensure_linearizable());
        match confirming.await {
            Ok(Ok(_)) => {}
            Ok(Err(error)) => {
                tracing::debug!("this node does not lead: {error}");
                return None;
            }
            Err(_) => {
                tracing::debug!("no majority confirms this node's leadership");
                return None;
            }
        }
        let now = self.clock.monotonic();
        let mut state = self.state.lock();
        if state.leads != Some(term) {
            return None;
        }
        state.confirmed = Some(term);
        if state.sessions.as_ref().is_none_or(|(begun_in, _)| *begun_in != term) {
            let image = self.metadata.image();
            let unfenced = image.brokers.values().filter(|broker| !broker.fenced);
            let unfenced = unfenced.map(|broker| (broker.node_id, broker.broker_epoch));
            state.sessions =
                Some((term, BrokerSessions::for_new_controller(self.options, now, unfenced)));
            tracing::info!(term, "this node is the active controller");
        }
        Some(term)
    }

    /// True if this node leads the quorum as far as it knows.
    pub fn leads(&self) -> bool {
        self.state.lock().leads.is_some()
    }

    /// Makes this node confirm its leadership again, after an error that only a majority can clear
    /// up.
    pub fn doubt(&self) {
        self.state.lock().confirmed = None;
    }

    /// Returns the brokers whose sessions have not ended.
    pub fn live_brokers(&self) -> BTreeMap<NodeId, BrokerEpoch> {
        let state = self.state.lock();
        let Some((_, table)) = &state.sessions else { return BTreeMap::new() };
        table.alive().map(|(node_id, heard)| (node_id, heard.broker_epoch)).collect()
    }

    /// Returns the brokers that have missed heartbeats.
    pub fn silent_brokers(&self) -> BTreeSet<NodeId> {
        let (now, state) = (self.clock.monotonic(), self.state.lock());
        let Some((_, table)) = &state.sessions else { return BTreeSet::new() };
        table.silent(now).collect()
    }

    /// Records that a new process of that broker has all its records, and wants to register.
    pub(crate) fn note_restart(&self, node_id: NodeId) {
        if let Some((_, table)) = &mut self.state.lock().sessions {
            table.note_restart(node_id);
        }
    }

    /// Records that a connection from that node has ended.
    pub fn note_broken(&self, node_id: NodeId) {
        self.broken.lock().insert(node_id, self.clock.monotonic());
    }

    /// Returns the time at which the last connection from that node ended. None if that is long
    /// ago, as the node's death was not the reason then.
    pub fn connection_broke(&self, node_id: NodeId) -> Option<LastSign> {
        let broken = self.broken.lock().get(&node_id).copied()?;
        let is_recent = self.clock.monotonic().since(broken) <= self.options.longest_session;
        is_recent.then(|| self.sign(node_id, broken))
    }

    /// Returns the last time at which the broker that the command finds dead or silent was known to
    /// be alive.
    pub fn last_sign(&self, command: &Command) -> Option<LastSign> {
        match command {
            Command::FenceBroker { node_id, cause: FenceCause::SessionExpired, .. } => {
                let state = self.state.lock();
                let (_, heard_at) = state.sessions.as_ref()?.1.last_heard(*node_id)?;
                Some(self.sign(*node_id, heard_at))
            }
            Command::FenceBroker { node_id, cause: FenceCause::ProcessDied, .. } => {
                self.connection_broke(*node_id)
            }
            Command::RegisterBroker(request) => self.connection_broke(request.node_id),
            _ => None,
        }
    }

    /// Converts the moment to wall-clock time, which is right if that clock has not jumped since.
    fn sign(&self, node_id: NodeId, at: Monotonic) -> LastSign {
        let ago = self.clock.monotonic().since(at).as_millis();
        let ago = i64::try_from(ago).unwrap_or(i64::MAX);
        LastSign { node_id, at: TimestampMs(self.clock.wall().0.saturating_sub(ago)) }
    }

    /// Answers a broker's heartbeat. The broker then serves for a session, and a successor waits only for a session
    /// from its own election. So there must have been none when the heartbeat came.
    pub async fn heartbeat_under_lease(
        self: &Arc<Self>,
        request: &BrokerHeartbeatRequest,
    ) -> Result<BrokerHeartbeatResponse, ErrorCode> {
        let came = self.clock.monotonic();
        let term = self.active_term().ok_or(ErrorCode::NotController)?;
        let response = self.heartbeat(request)?;
        self.lease
            .was_certain_at(term, came)
            .await
            .then_some(response)
            .ok_or(ErrorCode::NotController)
    }

    /// Takes a broker's heartbeat. A deposed controller may still do so, so brokers get the answer of
    /// [`Self::heartbeat_under_lease`].
    pub fn heartbeat(
        self: &Arc<Self>,
        request: &BrokerHeartbeatRequest,
    ) -> Result<BrokerHeartbeatResponse, ErrorCode> {
        self.active_term().ok_or(ErrorCode::NotController)?;
        let mut state = self.state.lock();
        // Under the lock: a fencing is in the image before it leaves the proposals.
        let image = self.metadata.image();
        let broker = image
            .broker(request.node_id)
            .filter(|broker| broker.broker_epoch == request.broker_epoch)
            .ok_or(ErrorCode::StaleBrokerEpoch)?;
        let heard = Heard {
            broker_epoch: request.broker_epoch,
            wants_fenced: !request.ready,
            wants_shutdown: request.wants_shutdown,
        };
        let (_, table) = state.sessions.as_mut().ok_or(ErrorCode::NotController)?;
        table.heartbeat(self.clock.monotonic(), request.node_id, heard);
        let is_proposed = |it| state.proposed.contains(&(request.node_id, it));
        let is_being_fenced = is_proposed(Proposal::Fence) || is_proposed(Proposal::GiveUp);
        drop(state);
        self.act_on(request, broker);
        let leads = || image.partitions().any(|(.., p)| p.leader == Some(request.node_id));
        Ok(BrokerHeartbeatResponse {
            offset: image.offset(),
            // If its session has ended others may be about to lead in its place, and it must not go
            // on as if nothing had happened.
            fenced: broker.fenced || is_being_fenced,
            should_shut_down: request.wants_shutdown
                && (broker.fenced || (broker.in_controlled_shutdown && !leads())),
        })
    }

    fn act_on(self: &Arc<Self>, request: &BrokerHeartbeatRequest, broker: &BrokerRegistration) {
        let (node_id, broker_epoch) = (request.node_id, request.broker_epoch);
        if request.wants_shutdown {
            if !broker.fenced && !broker.in_controlled_shutdown {
                let command = Command::BeginControlledShutdown { node_id, broker_epoch };
                self.propose(node_id, Proposal::Shutdown, command);
            }
        } else if request.ready && broker.fenced {
            self.propose(
                node_id,
                Proposal::Unfence,
                Command::UnfenceBroker { node_id, broker_epoch },
            );
        }
    }

    /// Advances the sessions, and asks for dead and silent brokers to be fenced.
    pub fn tick(self: &Arc<Self>) {
        if self.active_term().is_none() {
            return;
        }
        let image = self.metadata.image();
        let mut state = self.state.lock();
        let Some((_, table)) = &mut state.sessions else { return };
        table.tick(self.clock.monotonic());
        let mut silent: Vec<_> = table.ended().collect();
        // Under the same lock: a heartbeat in between would be granted another session.
        silent.retain(|&(node_id, broker_epoch, _)| {
            is_unfenced(&image, node_id, broker_epoch)
                && state.proposed.insert((node_id, Proposal::Fence))
        });
        drop(state);
        for (node_id, broker_epoch, cause) in silent {
            let command = Command::FenceBroker { node_id, broker_epoch, cause };
            self.send(node_id, Proposal::Fence, command);
        }
    }

    /// Asks the decision loop to do what is due.
    pub fn propose_tick(self: &Arc<Self>) {
        self.propose(NodeId::NONE, Proposal::Tick, Command::Tick);
    }

    /// Ends the session of a broker whose process is known to be dead, or that no witness hears any
    /// more. Returns true if that is news.
    pub fn end_session(
        self: &Arc<Self>,
        node_id: NodeId,
        broker_epoch: BrokerEpoch,
        cause: FenceCause,
    ) -> bool {
        let is_news = {
            let mut state = self.state.lock();
            let Some((_, table)) = &mut state.sessions else { return false };
            table.end(node_id, broker_epoch, cause)
        };
        self.tick();
        is_news
    }

    /// Returns the time of that broker's last heartbeat in this term.
    pub fn last_heartbeat(&self, node_id: NodeId) -> Option<Monotonic> {
        self.state.lock().last_heartbeat(node_id)
    }

    /// Answers that broker's heartbeats as if it were fenced, until the result is dropped. Returns none
    /// if it has sent one after `silent_at`.
    pub(crate) fn give_up(&self, node_id: NodeId, silent_at: Monotonic) -> Option<GivingUp<'_>> {
        let mut state = self.state.lock();
        if state.last_heartbeat(node_id).is_some_and(|at| at > silent_at) {
            return None;
        }
        state.proposed.insert((node_id, Proposal::GiveUp));
        Some(GivingUp { leadership: self, node_id })
    }

    /// Returns the time for which a broker may serve after the last heartbeat that was answered.
    pub fn session(&self) -> Duration {
        self.options.session
    }

    /// Queues a command of this controller's own for the decision loop, unless the same one is under
    /// way. If it fails, the next heartbeat or tick asks again.
    fn propose(self: &Arc<Self>, node_id: NodeId, proposal: Proposal, command: Command) {
        if self.state.lock().proposed.insert((node_id, proposal)) {
            self.send(node_id, proposal, command);
        }
    }

    /// Queues a command that is noted as proposed, and removes the note when it is answered.
    fn send(self: &Arc<Self>, node_id: NodeId, proposal: Proposal, command: Command) {
        let (reply_to, reply) = oneshot::channel();
        if self
            .commands
            .try_send(Pending { command, id: None, requested_by: None, reply_to })
            .is_err()
        {
            self.state.lock().proposed.remove(&(node_id, proposal));
            return;
        }
        let leadership = Arc::clone(self);
        // This task is short-lived and ends by itself: the loop answers or drops every command.
        tokio::spawn(async move {
            let _ = reply.await;
            leadership.state.lock().proposed.remove(&(node_id, proposal));
        });
    }
}

/// See [`ControllerLeadership::give_up`].
pub(crate) struct GivingUp<'a> {
    leadership: &'a ControllerLeadership,
    node_id: NodeId,
}

impl Drop for GivingUp<'_> {
    fn drop(&mut self) {
        self.leadership.state.lock().proposed.remove(&(self.node_id, Proposal::GiveUp));
    }
}

fn is_unfenced(image: &Image, node_id: NodeId, broker_epoch: BrokerEpoch) -> bool {
    image
        .broker(node_id)
        .is_some_and(|broker| broker.broker_epoch == broker_epoch && !broker.fenced)
}
