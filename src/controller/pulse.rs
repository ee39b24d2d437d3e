//! This node's requests to its witnesses. Many times a second it asks the voters to vouch that it
//! is alive. Their answers show how far away they are and, to a broker, that no other one answers
//! clients in its place.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::task::JoinSet;

use crate::peer::message::{PeerRequest, PeerResponse, Vouch};
use crate::peer::{Kind, PeerClient, PeerClientOptions, PeerError};
use crate::raft::types::{MemberNode, address};
use crate::witnesses::Witnesses;
use ottla_net::transport::HostPort;
use ottla_types::{Clock, DirectoryId, IncarnationId, Monotonic, NodeId};

/// Interval between two looks for silent nodes.
pub const LOOK: Duration = Duration::from_millis(25);

/// Each witness is asked once in so many looks.
pub const LOOKS_PER_BEAT: u64 = 3;

/// Interval between two requests to each witness.
pub const BEAT: Duration = LOOK.saturating_mul(LOOKS_PER_BEAT as u32);

/// A broker relies on a witness's answer for this time and a round trip.
const RELIANCE: Duration = Duration::from_millis(300);

/// Maximum number of unanswered requests to a witness that is slow to answer.
const UNDER_WAY: usize = 64;

/// After this time an answer is of no use.
const PATIENCE: Duration = Duration::from_secs(5);

/// A witness that is silent for this long may have another address.
const MOVED: Duration = Duration::from_secs(2);

/// Minimum number of witnesses. With fewer, the death of one would silence a broker.
const ENOUGH: usize = 2;

/// A node's requests to its witnesses, and their answers.
pub struct Pulse {
    peers: Arc<PeerClientOptions>,
    clock: Arc<dyn Clock>,
    /// Every witness that this process has had.
    clients: Mutex<BTreeMap<NodeId, Witness>>,
    state: Arc<Mutex<State>>,
}

/// A witness and its current client.
struct Witness {
    configured: Option<HostPort>,
    client: Arc<PeerClient>,
    /// Time since which it is asked at the client's address.
    since: Monotonic,
}

#[derive(Debug, Default)]
struct State {
    witnesses: Witnesses,
    /// Time of each witness's last answer, whatever it was.
    answered: BTreeMap<NodeId, Monotonic>,
    /// The directory that each witness had at the last request, or the failure if it is more than silence.
    found: BTreeMap<NodeId, Result<DirectoryId, Option<String>>>,
    /// Send time of the last request with which each witness agreed.
    vouched: BTreeMap<NodeId, Monotonic>,
    /// Time until which this node may rely on any of these answers.
    until: Monotonic,
    /// Each witness's process, and the time after which it knows all promises that the witness has made.
    processes: BTreeMap<NodeId, (IncarnationId, Monotonic)>,
    /// Send time of the last heartbeat whose answer was that this broker is in service.
    in_service_at: Monotonic,
    /// True once there were enough witnesses. From then on this process depends on them, because the
    /// controller counts on it.
    depends: bool,
    /// Where too few witnesses are left, or all but a few are new: those that know that this process wants
    /// to depend on them no longer. Each of them may be the controller.
    notified: BTreeSet<NodeId>,
    /// Time since which all present witnesses are among them.
    all_notified_at: Option<Monotonic>,
    under_way: BTreeMap<NodeId, usize>,
}

impl Pulse {
    /// `voters` are the configured ones; others are learnt from the quorum.
    pub fn new(
        peers: Arc<PeerClientOptions>,
        clock: Arc<dyn Clock>,
        voters: &[MemberNode],
    ) -> Pulse {
        let others = voters.iter().filter(|voter| voter.node_id != peers.node_id);
        let witness = |voter: &MemberNode| {
            let configured = Some(address(voter));
            let client = client(&peers, address(voter));
            (voter.node_id, Witness { configured, client, since: clock.monotonic() })
        };
        let clients: BTreeMap<NodeId, Witness> = others.map(witness).collect();
        let mut state = State::default();
        let nodes: Vec<NodeId> = clients.keys().copied().collect();
        state.witnesses.change(clock.monotonic(), &nodes, false);
        Pulse { peers, clock, clients: Mutex::new(clients), state: Arc::new(Mutex::new(state)) }
    }

    /// Returns the client for one of the other voters.
    pub fn witness(&self, node: NodeId) -> Option<Arc<PeerClient>> {
        self.clients.lock().get(&node).map(|witness| Arc::clone(&witness.client))
    }

    /// Returns the time of that voter's last answer, whatever it was.
    pub fn answered(&self, node: NodeId) -> Option<Monotonic> {
        self.state.lock().answered.get(&node).copied()
    }

    /// Says why the last request to that voter failed, if it was more than silence.
    pub(crate) fn failure(&self, node: NodeId) -> Option<String> {
        self.state.lock().found.get(&node)?.clone().err()?
    }

    /// Returns the metadata directory with which that node answers.
    pub(crate) fn directory(&self, node: NodeId) -> Option<DirectoryId> {
        self.state.lock().found.get(&node)?.as_ref().ok().copied()
    }

    /// Takes over the quorum's voters. Looks for a witness that does not answer at both of its addresses
    /// in turn: it may have moved since this node was configured, or the quorum may not know yet that
    /// it has.
    pub fn follow<'a>(&self, voters: impl Iterator<Item = &'a MemberNode>) {
        let now = self.clock.monotonic();
        let is_other =
            |voter: &&MemberNode| !voter.is_given_up() && voter.node_id != self.peers.node_id;
        let voters: Vec<&MemberNode> = voters.filter(is_other).collect();
        let mut clients = self.clients.lock();
        {
            let nodes: Vec<NodeId> = voters.iter().map(|voter| voter.node_id).collect();
            let mut state = self.state.lock();
            let depends = state.depends;
            state.witnesses.change(now, &nodes, depends);
        }
        for member in voters {
            let witness = clients.entry(member.node_id).or_insert_with(|| Witness {
                configured: None,
                client: client(&self.peers, address(member)),
                since: now,
            });
            let answered = self.state.lock().answered.get(&member.node_id).copied();
            if now.since(answered.unwrap_or_default().max(witness.since)) < MOVED {
                continue;
            }
            let known = address(member);
            let configured = witness.configured.as_ref().unwrap_or(&known);
            let elsewhere = if *witness.client.target() == known { configured } else { &known };
            if witness.client.target() != elsewhere {
                witness.client = client(&self.peers, elsewhere.clone());
                witness.since = now;
            }
        }
    }

    /// True if, as far as its witnesses know, nobody can have been given this broker's place yet.
    pub fn is_vouched_for(&self) -> bool {
        let state = self.state.lock();
        !state.depends || self.clock.monotonic() <= state.until
    }

    /// Takes in the controller's answer to a heartbeat of the time `sent`: this broker is not fenced.
    pub fn note_in_service(&self, sent: Monotonic) {
        let mut state = self.state.lock();
        state.in_service_at = sent.max(state.in_service_at);
    }

    /// True if this broker answers nobody once its witnesses have given it up.
    #[cfg(test)]
    pub fn depends_on_witnesses(&self) -> bool {
        self.state.lock().depends
    }

    /// Asks every witness once.
    pub fn beat(&self, tasks: &mut JoinSet<()>) {
        let (now, reliance) = (self.clock.monotonic(), RELIANCE + self.peers.round_trips.longest());
        let (polled, witnesses) = self.state.lock().begin_beat(now, reliance);
        let clients: Vec<_> = {
            let clients = self.clients.lock();
            let client = |node: NodeId| Some((node, Arc::clone(&clients.get(&node)?.client)));
            polled.into_iter().filter_map(client).collect()
        };
        let for_ms = u32::try_from(reliance.as_millis()).unwrap_or(u32::MAX);
        let request = Vouch { process: self.peers.process, for_ms, witnesses };
        for (node, client) in clients {
            let mut state = self.state.lock();
            let under_way = state.under_way.entry(node).or_default();
            if *under_way < UNDER_WAY {
                *under_way += 1;
                let call = VouchCall {
                    node,
                    client,
                    peers: Arc::clone(&self.peers),
                    clock: Arc::clone(&self.clock),
                    state: Arc::clone(&self.state),
                };
                tasks.spawn(call.send(request.clone()));
            }
        }
    }
}

impl State {
    /// Returns the witnesses to ask now, and those to name: none if this process does not depend on
    /// them, or wants to depend on them no longer.
    fn begin_beat(&mut self, now: Monotonic, reliance: Duration) -> (Vec<NodeId>, Vec<NodeId>) {
        let is_enough = self.witnesses.settled(now).count() >= ENOUGH;
        let recent = self.vouched.values().filter(|at| now.since(**at) < reliance);
        if is_enough {
            self.notified.clear();
            self.depends |= recent.count() >= ENOUGH;
        }
        let are_notified = !is_enough && self.witnesses.are_all_in(&self.notified);
        self.all_notified_at = are_notified.then(|| self.all_notified_at.unwrap_or(now));
        // The notice may have come after this broker was given up. Only a later heartbeat shows that it was not.
        if self.all_notified_at.is_some_and(|at| at < self.in_service_at) {
            self.depends = false;
        }
        let named = match self.depends && is_enough {
            true => self.witnesses.named(now),
            false => Vec::new(),
        };
        (self.witnesses.polled().collect(), named)
    }

    /// True if the answers of that process count. A witness that restarts forgets that it has promised
    /// not to vouch, and its metadata may lack the fencing. The controller fences nobody on such a
    /// promise once it has answered a later heartbeat. No promise concerns a broker that depends on none.
    fn counts(&mut self, now: Monotonic, node: NodeId, process: IncarnationId) -> bool {
        let met = (process, if self.depends { now } else { Monotonic::default() });
        let known = self.processes.entry(node).or_insert(met);
        if known.0 != process {
            *known = met;
        }
        known.1 <= self.in_service_at
    }
}

fn client(peers: &Arc<PeerClientOptions>, address: HostPort) -> Arc<PeerClient> {
    Arc::new(PeerClient::new(Arc::clone(peers), address, None, Kind::Requests))
}

/// A request to a witness that is under way.
struct VouchCall {
    node: NodeId,
    client: Arc<PeerClient>,
    peers: Arc<PeerClientOptions>,
    clock: Arc<dyn Clock>,
    state: Arc<Mutex<State>>,
}

impl VouchCall {
    async fn send(self, request: Vouch) {
        let (sent, reliance) =
            (self.clock.monotonic(), Duration::from_millis(request.for_ms.into()));
        let is_free = request.witnesses.is_empty();
        let mut response = self.client.call_whom(&PeerRequest::Vouch(request), PATIENCE).await;
        if matches!(response, Err(PeerError::TooOld { .. })) {
            response = self.client.call_whom(&PeerRequest::Ping, PATIENCE).await;
        }
        let response = response.map_err(|error| match error {
            PeerError::Unreachable { reason, .. } | PeerError::Refused { reason, .. } => {
                Some(reason)
            }
            _ => None,
        });
        // A stale name may lead to any node, even to this one.
        let response =
            response.and_then(|(witness, response)| match witness.node_id == self.node {
                true => Ok((witness, response)),
                false => Err(Some(format!(
                    "node {} answers at {}",
                    witness.node_id,
                    self.client.target()
                ))),
            });
        let found =
            response.as_ref().map(|(witness, _)| witness.directory_id).map_err(Clone::clone);
        self.state.lock().found.insert(self.node, found);
        let Ok((witness, response)) = response else { return };
        let now = self.clock.monotonic();
        self.peers.round_trips.note(self.node, sent, now);
        let mut state = self.state.lock();
        state.answered.insert(self.node, now);
        if is_free && matches!(response, PeerResponse::Vouched(_)) {
            state.notified.insert(self.node);
        }
        let counts = state.counts(now, self.node, witness.process)
            && state.witnesses.settled(sent).any(|node| node == self.node);
        // A voter of release 0.1.0 vouches for this node by answering at all: it promises nobody to
        // stop doing so.
        if counts && matches!(response, PeerResponse::Vouched(true) | PeerResponse::Pong) {
            let last = state.vouched.entry(self.node).or_insert(sent);
            *last = sent.max(*last);
            state.until = sent.plus(reliance).max(state.until);
        }
    }
}

impl Drop for VouchCall {
    fn drop(&mut self) {
        let mut state = self.state.lock();
        if let Some(under_way) = state.under_way.get_mut(&self.node) {
            *under_way -= 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::witnesses::SETTLED;

    /// Otherwise it would answer nobody until the new ones have settled.
    #[test]
    fn broker_whose_witnesses_are_all_replaced_does_without_them_for_a_while() {
        let now = Monotonic(Duration::from_secs(100));
        let (old, new) = ([NodeId(1), NodeId(2)], [NodeId(3), NodeId(4)]);
        let mut state = State { depends: true, ..State::default() };
        state.witnesses.change(now, &old, false);
        state.witnesses.change(now, &new, true);
        assert_eq!(state.begin_beat(now, RELIANCE), (new.to_vec(), Vec::new()));
        assert!(state.depends, "the controller may not know yet");
        state.notified.extend(new);
        state.begin_beat(now, RELIANCE);
        state.in_service_at = now.plus(BEAT);
        state.begin_beat(now.plus(BEAT), RELIANCE);
        assert!(!state.depends);

        let later = now.plus(SETTLED);
        state.vouched.extend(new.map(|node| (node, later)));
        assert_eq!(state.begin_beat(later, RELIANCE), (new.to_vec(), new.to_vec()));
    }

    /// It would answer beside its successor until its session ends.
    #[test]
    fn broker_that_may_have_been_given_up_depends_on_its_witnesses_until_its_next_heartbeat() {
        let at = |beats: u32| Monotonic(Duration::from_secs(100) + BEAT * beats);
        for left in [&[NodeId(1)][..], &[]] {
            let mut state = State { depends: true, ..State::default() };
            state.witnesses.change(at(0), &[NodeId(1), NodeId(2)], false);
            state.witnesses.change(at(1), left, true);
            state.in_service_at = at(2);
            state.notified.extend(left);
            for beat in 2..10 {
                assert_eq!(state.begin_beat(at(beat), RELIANCE), (left.to_vec(), Vec::new()));
                assert!(state.depends, "witnesses {left:?}, beat {beat}");
            }
            state.in_service_at = at(3);
            state.begin_beat(at(10), RELIANCE);
            assert!(!state.depends, "witnesses {left:?}");
        }
    }
}
