//! A controller that the others cannot connect to gives way. [`Reach`] decides that; here it is carried
//! out. openraft 0.9 has no way to hand leadership on, so the node stops sending anything as a leader or
//! a candidate, and starts no elections, until it may lead again.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use crate::handle::Controller;
use crate::machine::{AlterAccess, Command};
use crate::peer::message::{PeerRequest, PeerResponse};
use crate::raft::types::{Metrics, address, leads};
use crate::reach::{Signs, Standing, View};
use ottla_net::transport::HostPort;
use ottla_types::{DirectoryId, Monotonic, NodeId};

/// Interval at which a node to which nobody can connect asks who leads, and the time limit for an answer.
const WHO_LEADS_INTERVAL: Duration = Duration::from_secs(1);

/// Another leader that was heard of this long ago may be gone.
const FORGOTTEN: Duration = Duration::from_secs(3);

/// Time limit for the timeline's entry. A controller that resigns can still decide something: the
/// others answer it.
const LAST_WORD: Duration = Duration::from_millis(500);

/// Voters that answer this node, but cannot connect to it.
struct ShutOut {
    itself: NodeId,
    /// The address at which they look for it.
    address: HostPort,
    voters: BTreeSet<NodeId>,
}

impl fmt::Display for ShutOut {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let voters: Vec<String> = self.voters.iter().map(NodeId::to_string).collect();
        let (noun, voters) = (if voters.len() == 1 { "node" } else { "nodes" }, voters.join(", "));
        write!(f, "{noun} {voters} cannot connect to it at {}", self.address)
    }
}

impl Controller {
    /// Looks whether the other voters reach this one, and has it give way if they do not.
    pub(super) fn resign_if_unreached(self: &Arc<Self>) {
        let now = self.clock.monotonic();
        let (view, leads, shut_out) = {
            let metrics = self.raft.metrics();
            let metrics = metrics.borrow();
            (self.quorum_from_here(&metrics, now), leads(&metrics), self.reached_at(&metrics))
        };
        let (was_barred, is_barred, is_acting, voters) = {
            let mut standing = self.standing.lock();
            let is_barred = !standing.reach.look(now, &view);
            let was_barred = std::mem::replace(&mut standing.is_barred, is_barred);
            let Standing { reach, .. } = &*standing;
            (was_barred, is_barred, reach.is_acting(now), reach.shut_out(now, &view))
        };
        if *self.place_is_ours.borrow() {
            // A candidate that cannot win would only raise the term, and so delay one that can.
            let may_stand = self.history.survey.may_stand(self.history.last());
            self.raft.runtime_config().elect(!is_barred && may_stand);
        }
        if is_barred || is_acting {
            self.ask_who_leads(now, &view);
        }
        let shut_out = ShutOut { itself: self.itself.node_id, address: shut_out, voters };
        match (was_barred, is_barred) {
            (false, true) => self.give_way(leads, &shut_out),
            (true, false) => {
                self.lease.waive(false);
                if is_acting {
                    tracing::warn!(
                        "this controller may lead although {shut_out}: nobody else does"
                    );
                } else {
                    tracing::info!("this controller may lead again");
                }
            }
            (false, false) | (true, true) => {}
        }
    }

    fn give_way(self: &Arc<Self>, leads: bool, shut_out: &ShutOut) {
        let what = if leads { "resigns" } else { "does not stand for election" };
        tracing::warn!(
            "this controller {what}: {shut_out}, although they answer it. Look for a firewall, an expired \
             certificate, or an address that they cannot use (controller.quorum.voters, \
             advertised.listeners). It may lead again once a majority connects to it"
        );
        if !self.is_active() {
            self.lease.waive(true);
            return;
        }
        let text = format!(
            "controller {} resigns: {shut_out}; check its firewall, certificate and address",
            shut_out.itself
        );
        let controller = Arc::clone(self);
        self.spawn(async move {
            let command = Command::AlterAccess(AlterAccess::Notices(vec![text]));
            // Where the cluster does not know such entries yet, the log has to do.
            let _ = controller.submit_here(command, None, None, LAST_WORD).await;
            // The lock is held, as the bar may be lifted at this moment.
            let standing = controller.standing.lock();
            controller.lease.waive(standing.is_barred);
        });
    }

    /// Returns the address at which the other voters look for this node.
    pub(super) fn reached_at(&self, metrics: &Metrics) -> HostPort {
        let known = metrics.membership_config.membership().get_node(&metrics.id);
        known.map_or_else(|| self.own_address.clone(), address)
    }

    fn quorum_from_here(&self, metrics: &Metrics, now: Monotonic) -> View {
        let membership = metrics.membership_config.membership();
        let node =
            |voter: DirectoryId| membership.get_node(&voter).filter(|node| !node.is_given_up());
        let configs = membership.get_joint_config().iter();
        let voters = configs.map(|voters| {
            voters.iter().filter_map(|voter| Some(node(*voter)?.node_id)).collect::<BTreeSet<_>>()
        });
        let signs = membership.voter_ids().filter_map(|voter| {
            let node_id = node(voter)?.node_id;
            let signs = Signs {
                answered: self.pulse.answered(node_id),
                heard: self.vouching.lock().known(node_id).map(|known| known.heard),
                asks: self.peers.builds.asks_witnesses(voter),
            };
            Some((node_id, signs))
        });
        let is_led = metrics.current_leader.is_some_and(|leader| leader != metrics.id)
            && self.contacts.leaderless() < WHO_LEADS_INTERVAL;
        let leader_heard_at = self.standing.lock().led;
        View {
            itself: self.itself.node_id,
            voters: voters.collect(),
            signs: signs.collect(),
            round_trip: self.peers.round_trips.longest(),
            is_led: is_led || leader_heard_at.is_some_and(|at| now.since(at) < FORGOTTEN),
        }
    }

    /// Asks the other voters who leads. A node that they cannot connect to does not learn it by itself.
    fn ask_who_leads(self: &Arc<Self>, now: Monotonic, view: &View) {
        let is_due = {
            let mut standing = self.standing.lock();
            let is_due = now.since(standing.polled_at) >= WHO_LEADS_INTERVAL;
            standing.polled_at = if is_due { now } else { standing.polled_at };
            is_due
        };
        for client in view.signs.keys().filter(|_| is_due).filter_map(|it| self.pulse.witness(*it))
        {
            let controller = Arc::clone(self);
            self.spawn(async move {
                let response = client.call(&PeerRequest::WhoLeads, WHO_LEADS_INTERVAL).await;
                if let Ok(PeerResponse::Leader(Some(leader))) = response
                    && leader.node_id != controller.itself.node_id
                {
                    controller.standing.lock().led = Some(controller.clock.monotonic());
                }
            });
        }
    }
}
