//! The detection of nodes that are gone. A process that dies closes its connections, and its
//! machine refuses new ones, so its death is known at once. A machine that vanishes, or is cut off
//! from all others, does not answer at all: then the witnesses are asked. A process that is only
//! paused has a machine that answers, and keeps its session.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::future::join_all;
use futures::stream::FuturesUnordered;

use crate::handle::{Controller, await_image};
use crate::machine::{Command, FenceCause};
use crate::peer::message::{Disown, PeerRequest, PeerResponse};
use crate::pulse::LOOK;
use crate::raft::types::address;
use crate::vouching::Known;
use ottla_metadata::BrokerRegistration;
use ottla_net::transport::{HostPort, Network};
use ottla_types::{DirectoryId, Monotonic, NodeId};

/// Time limit for dialling a broker that may be dead.
const DIAL_PATIENCE: Duration = Duration::from_secs(1);

/// Pauses before each attempt to dial it: a dying process closes its connections and
/// listeners one after another.
const DIAL_PAUSES_MS: [u64; 5] = [0, 3, 20, 100, 300];

/// Time between the elections of two voters that could replace a dead leader: long enough for a
/// vote to be synced and heard.
const ELECTION_TURN: Duration = Duration::from_millis(50);

/// The same if each voter finds out by itself that the leader is silent, up to one look earlier or
/// later.
const SILENT_TURN: Duration = ELECTION_TURN.saturating_add(LOOK);

/// A machine that answers does so within this time and a round trip. It is dialled several times,
/// as a packet may get lost.
const RESPONSE_TIME: Duration = Duration::from_millis(80);
const DIALS_MS: [u64; 3] = [0, 20, 40];

/// A leader's last heartbeat may have come this much later than its last request to this witness.
const HEARTBEAT: Duration = Duration::from_millis(50);

/// A node that was not heard for this time and a round trip is looked for.
const SILENCE: Duration = Duration::from_millis(200);

/// A machine's answer to an attempt to connect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Dialled {
    Accepted,
    /// Nothing listens there.
    Refused,
    /// No answer at all.
    Silent,
}

impl Controller {
    /// Checks a broker whose connection has ended, and has it fenced at once if it is dead.
    pub(super) fn suspect(self: &Arc<Self>, node_id: NodeId) {
        let image = self.metadata.image();
        let Some(broker) = image.broker(node_id).filter(|broker| !broker.fenced).cloned() else {
            return;
        };
        if node_id == self.itself.node_id {
            return;
        }
        let this = Arc::clone(self);
        self.spawn(async move {
            for pause in DIAL_PAUSES_MS {
                tokio::time::sleep(Duration::from_millis(pause)).await;
                if this.is_dead(&broker).await {
                    let died = FenceCause::ProcessDied;
                    if this.leadership.end_session(node_id, broker.broker_epoch, died) {
                        tracing::warn!(node = %node_id, "the broker's process is dead");
                    }
                    return;
                }
            }
        });
    }

    /// True if all of the broker's connections have ended, and its host refuses another one.
    pub(super) async fn is_dead(&self, broker: &BrokerRegistration) -> bool {
        !self.is_connected(broker)
            && dial(&*self.network, &self.probed_addresses(broker), DIAL_PATIENCE).await
                == Dialled::Refused
            && !self.is_connected(broker)
    }

    /// Dials every broker in service, for a new controller.
    pub(super) fn suspect_all(self: &Arc<Self>) {
        let image = self.metadata.image();
        for node_id in image.brokers.keys() {
            self.suspect(*node_id);
        }
    }

    /// Checks a node whose connection has ended, if it is the leader: if its process is gone, there
    /// is no need to wait for a random election timeout beyond the leader's lease.
    pub(super) fn suspect_leader(self: &Arc<Self>, directory_id: DirectoryId) {
        self.succeed(directory_id, self.lease.length(), ELECTION_TURN);
    }

    /// Looks for nodes that have fallen silent.
    pub(super) fn look_for_the_silent(self: &Arc<Self>) {
        let now = self.clock.monotonic();
        let membership = self.raft.metrics().borrow().membership_config.log_id().map(|id| id.index);
        self.vouching.lock().note_membership(now, membership);
        let silence = SILENCE + self.peers.round_trips.longest();
        // The leader is dialled before its lease is over, which the others count from its last
        // heartbeat.
        let (lease, patience) = (self.lease.length() + HEARTBEAT, self.response_patience());
        let almost_over = lease.saturating_sub(patience);
        if !self.vouching.lock().is_any_silent(now, silence.min(almost_over)) {
            return;
        }
        if self.is_active() {
            let image = self.metadata.image();
            for broker in image.brokers.values().filter(|broker| !broker.fenced) {
                let known = self.vouching.lock().dependent(now, broker.node_id).cloned();
                let silent = known.filter(|known| {
                    known.last_request.process == broker.incarnation
                        && now.since(known.heard) > silence
                });
                if let Some(known) = silent
                    && self.suspects.lock().begin(broker.node_id)
                {
                    let (this, broker) = (Arc::clone(self), Arc::clone(broker));
                    self.spawn(async move {
                        this.look_for(&broker, &known).await;
                        this.suspects.lock().brokers.remove(&broker.node_id);
                    });
                }
            }
            return;
        }
        let leader = {
            let metrics = self.raft.metrics();
            let metrics = metrics.borrow();
            self.leader_node(&metrics).zip(metrics.current_leader)
        };
        if let Some((node, directory_id)) = leader {
            let heard = self.vouching.lock().known(node.node_id).map(|known| known.heard);
            if heard.is_some_and(|heard| now.since(heard) > almost_over) {
                self.succeed(directory_id, patience, SILENT_TURN);
            }
        }
    }

    /// Starts an election `after` that time if the leader is gone by then. The voters take turns,
    /// so that they do not split the vote.
    fn succeed(self: &Arc<Self>, directory_id: DirectoryId, after: Duration, between: Duration) {
        // A candidate's votes must come back before anybody stands again.
        let between = between + self.peers.round_trips.longest() * 2;
        let metrics = self.raft.metrics().borrow().clone();
        let membership = metrics.membership_config.membership();
        let survivors = || membership.voter_ids().filter(|voter| *voter != directory_id);
        let turn = survivors().position(|voter| voter == metrics.id);
        let all_turns = between * u32::try_from(survivors().count()).unwrap_or(u32::MAX);
        let (Some(turn), Some(node)) = (turn, membership.get_node(&directory_id)) else { return };
        let may_elect =
            *self.place_is_ours.borrow() && !*self.stopping.borrow() && !self.lease.is_waived();
        if metrics.current_leader != Some(directory_id) || !may_elect {
            return;
        }
        let term = Some(metrics.current_term);
        if std::mem::replace(&mut self.suspects.lock().succession, term) == term {
            return;
        }
        let address = vec![address(node)];
        let wait = after + between * u32::try_from(turn).unwrap_or(u32::MAX);
        let node_id = node.node_id;
        let this = Arc::clone(self);
        self.spawn(async move {
            // The leader is dialled at the end of the wait, so that the result is still true then.
            let early = wait.saturating_sub(this.response_patience());
            tokio::time::sleep(early).await;
            let patience = this.response_patience();
            let (dialled, ()) = tokio::join!(
                dial(&*this.network, &address, patience),
                tokio::time::sleep(wait - early),
            );
            // openraft keeps a voter's promise only against other candidates.
            let is_free = dialled != Dialled::Accepted && this.lease.outwait_promise().await;
            let now = this.raft.metrics().borrow().clone();
            if now.current_term != metrics.current_term {
                return;
            }
            if !is_free {
                this.suspects.lock().succession = None;
                return;
            }
            if dialled == Dialled::Silent {
                this.suspects.lock().lost_leader = Some((node_id, this.clock.monotonic()));
            }
            tracing::info!(leader = %directory_id, "the leader is gone: electing");
            // The first time once more before the next voter's turn.
            this.elect(directory_id, [between * 2 / 3, all_turns, all_turns]).await;
        });
    }

    /// Stands for election in place of a leader that is gone. A voter that heard the leader later
    /// than this one may refuse at first, and openraft itself would try again only after a second.
    async fn elect(&self, gone: DirectoryId, pauses: [Duration; 3]) {
        for pause in pauses {
            if let Err(error) = self.raft.trigger().elect().await {
                tracing::debug!("no election: {error}");
            }
            tokio::time::sleep(pause).await;
            let leader = self.raft.metrics().borrow().current_leader;
            if leader.is_some_and(|leader| leader != gone) || *self.stopping.borrow() {
                return;
            }
        }
    }

    /// Looks for a broker that has fallen silent. If its machine does not answer here, and none of
    /// its witnesses has heard it, the broker is given up as soon as it can no longer rely on any
    /// of them.
    async fn look_for(&self, broker: &BrokerRegistration, known: &Known) {
        let Some(term) = self.active_term() else { return };
        let (node_id, began) = (broker.node_id, self.clock.monotonic());
        let silent = began.since(known.heard);
        let session = self.leadership.session();
        let request = Disown {
            node_id,
            process: known.last_request.process,
            term,
            silent_ms: millis(silent.min(SILENCE)),
            // Nothing renews the broker's session in the meantime, so after that it does not depend
            // on witnesses alone.
            for_ms: millis(session + session / 8).saturating_add(known.last_request.for_ms),
        };
        // A paused process keeps its connections. One that was cut off for longer has closed them, and connects again.
        let has_hung_up = || silent < session && !self.is_connected(broker);
        let addresses = self.probed_addresses(broker);
        if addresses.is_empty() && !has_hung_up() {
            // Nothing tells a lost machine from a paused process then.
            return;
        }
        let lost = self.suspects.lock().lost_leader;
        let is_lost = lost.is_some_and(|(node, at)| {
            node == node_id && self.clock.monotonic().since(at) < SILENCE * 2
        });
        let dialling = async {
            match is_lost {
                // This node has just been elected in its place, and has dialled it before.
                true => Dialled::Silent,
                false => dial(&*self.network, &addresses, self.response_patience()).await,
            }
        };
        let (dialled, ends) =
            tokio::join!(dialling, self.disown_everywhere(&known.last_request.witnesses, request));
        // Whatever accepts then is not the broker.
        let dialled = if has_hung_up() { Dialled::Refused } else { dialled };
        // If a host that was restarted refuses the connection, the process is dead as well.
        let Some(ends) = ends.filter(|_| dialled != Dialled::Accepted) else {
            self.own_again(&known.last_request.witnesses, request).await;
            return;
        };
        let wait = ends.since(self.clock.monotonic());
        // Clocks differ a little.
        tokio::time::sleep(wait + wait / 16 + Duration::from_millis(5)).await;
        let is_heard =
            self.vouching.lock().known(node_id).is_none_or(|now| now.heard != known.heard);
        // A broker takes an answered heartbeat as proof that it is not fenced on earlier promises.
        let giving_up = (!is_heard).then(|| self.leadership.give_up(node_id, began)).flatten();
        if let Some(giving_up) = giving_up {
            if !self.is_active() {
                return;
            }
            let (cause, found) = match dialled {
                Dialled::Refused => (FenceCause::ProcessDied, "process is dead"),
                _ => (FenceCause::SessionExpired, "machine answers nobody"),
            };
            tracing::warn!(node = %node_id, "the broker's {found}: giving it up");
            let broker_epoch = broker.broker_epoch;
            self.leadership.end_session(node_id, broker_epoch, cause);
            let fence = Command::FenceBroker { node_id, broker_epoch, cause };
            // `leadership` proposes the same, but here the outcome is awaited. If it is unknown
            // others may lead in the broker's place, so the witnesses keep their word until its
            // session is over.
            if self.submit_here(fence, None, None, session).await.is_err() {
                return;
            }
            drop(giving_up);
            self.until_back(node_id, session).await;
        }
        self.own_again(&known.last_request.witnesses, request).await;
    }

    /// Waits until a fenced broker is in service again, at most for its session: then it does not
    /// go on as what it was.
    async fn until_back(&self, node_id: NodeId, session: Duration) {
        let back =
            await_image(&*self.metadata, |it| it.broker(node_id).is_none_or(|it| !it.fenced));
        // If it is not back by then, the witnesses' word is of no use to it any more.
        let _ = tokio::time::timeout(session, back).await;
    }

    /// Asks all witnesses of a broker to stop vouching for it. Returns the time until which it may
    /// still rely on any of them; none if one of them has heard it, or does not answer.
    async fn disown_everywhere(&self, witnesses: &[NodeId], request: Disown) -> Option<Monotonic> {
        let responses =
            join_all(witnesses.iter().map(|witness| self.ask_to_disown(*witness, request)));
        let ends: Option<Vec<Monotonic>> = responses.await.into_iter().collect();
        ends?.into_iter().max()
    }

    async fn ask_to_disown(&self, witness: NodeId, request: Disown) -> Option<Monotonic> {
        if witness == self.itself.node_id {
            let now = self.clock.monotonic();
            return self.vouching.lock().disown(now, &request).map(|left| now.plus(left));
        }
        let client = self.pulse.witness(witness)?;
        let response = client.call(&PeerRequest::Disown(request), self.response_patience()).await;
        let now = self.clock.monotonic();
        match response {
            Ok(PeerResponse::Disowned(left)) => {
                left.map(|left| now.plus(Duration::from_millis(left.into())))
            }
            // A witness of release 0.1.0 cannot promise anything.
            Ok(_) | Err(_) => None,
        }
    }

    /// Lets the witnesses vouch for the broker again: it was found, or their word is no longer
    /// needed.
    async fn own_again(&self, witnesses: &[NodeId], request: Disown) {
        let again = Disown { for_ms: 0, ..request };
        join_all(witnesses.iter().map(|witness| self.ask_to_disown(*witness, again))).await;
    }

    fn response_patience(&self) -> Duration {
        RESPONSE_TIME + self.peers.round_trips.longest()
    }
}

fn millis(time: Duration) -> u32 {
    u32::try_from(time.as_millis()).unwrap_or(u32::MAX)
}

/// Dials the addresses of one process. It is alive if one of them accepts, and dead if one refuses
/// and none accepts.
async fn dial(network: &dyn Network, addresses: &[HostPort], patience: Duration) -> Dialled {
    let dials = FuturesUnordered::new();
    for address in addresses {
        for pause in DIALS_MS {
            dials.push(async move {
                tokio::time::sleep(Duration::from_millis(pause)).await;
                (address, network.probe(address).await)
            });
        }
    }
    let mut refused = BTreeSet::new();
    let mut responses = dials;
    let all = async {
        while let Some((address, response)) = responses.next().await {
            match response {
                Ok(()) => return Dialled::Accepted,
                Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => {
                    refused.insert(address);
                    if refused.len() == addresses.len() {
                        return Dialled::Refused;
                    }
                }
                // No route or an unknown name is not an answer from the machine.
                Err(_) => {}
            }
        }
        Dialled::Silent
    };
    let dialled = tokio::time::timeout(patience, all).await.unwrap_or(Dialled::Silent);
    match dialled {
        Dialled::Silent if !refused.is_empty() => Dialled::Refused,
        other => other,
    }
}
