//! What a node does many times a second: it asks its witnesses, looks for silent nodes, and keeps its followers.

use openraft::RaftNetwork;
use openraft::network::RPCOption;
use openraft::raft::AppendEntriesRequest;
use tokio::task::JoinSet;

use crate::handle::Controller;
use crate::pulse;
use crate::raft::types::leads;

/// Once in so many looks a voter makes sure that its connections to the others are open.
const WARMED_EVERY: u64 = 40;

impl Controller {
    /// Keeps a voter's connections to the others open, for when it stands for election.
    fn warm_up(&self, tasks: &mut JoinSet<()>) {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow();
        if metrics.state != openraft::ServerState::Follower {
            return;
        }
        let membership = metrics.membership_config.membership();
        for voter in membership.voter_ids().filter(|voter| *voter != metrics.id) {
            if let Some(node) = membership.get_node(&voter) {
                let member = self.raft_network.to(voter, node);
                tasks.spawn(async move { member.warm_up().await });
            }
        }
    }

    /// Asks this node's witnesses to vouch for it, and looks for silent nodes.
    pub(super) async fn beat(this: std::sync::Weak<Self>) {
        let mut looks = tokio::time::interval(pulse::LOOK);
        looks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        let mut questions = JoinSet::new();
        for look in 0_u64.. {
            looks.tick().await;
            let Some(controller) = this.upgrade() else { return };
            controller.look_for_the_silent();
            if look.is_multiple_of(pulse::LOOKS_PER_BEAT) {
                while questions.try_join_next().is_some() {}
                if controller.is_active() {
                    controller.contacts.note_led();
                }
                controller.resign_if_unreached();
                controller.probe_new_brokers();
                controller.pulse.beat(&mut questions);
                controller.keep_followers(&mut questions);
            }
            if look.is_multiple_of(WARMED_EVERY) {
                controller.warm_up(&mut questions);
                let metrics = controller.raft.metrics();
                let metrics = metrics.borrow();
                let membership = metrics.membership_config.membership();
                // Before this node is a member, it knows only the configured voters.
                if membership.voter_ids().next().is_some() {
                    let voters = membership.voter_ids();
                    controller.pulse.follow(voters.filter_map(|voter| membership.get_node(&voter)));
                }
            }
        }
    }

    /// Sends heartbeats to voters that have not heard from this leader lately. openraft sends a
    /// member one request after another, so one that is far away, or receives something large,
    /// would hear nothing for a while and stand for election.
    fn keep_followers(&self, tasks: &mut JoinSet<()>) {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow();
        if !leads(&metrics) {
            return;
        }
        let (now, membership) = (self.clock.monotonic(), metrics.membership_config.membership());
        for voter in membership.voter_ids().filter(|voter| *voter != metrics.id) {
            let is_kept = self
                .contacts
                .followed(voter)
                .is_some_and(|heard| now.since(heard) < pulse::BEAT * 2);
            let Some(node) = membership.get_node(&voter).filter(|_| !is_kept) else { continue };
            let mut member = self.raft_network.to(voter, node);
            let (vote, entries) = (metrics.vote, Vec::new());
            let sign =
                AppendEntriesRequest { vote, prev_log_id: None, entries, leader_commit: None };
            let raft = self.raft.clone();
            tasks.spawn(async move {
                // A leader that hangs, for instance on its disk, must not be kept as the leader.
                let checking = tokio::time::timeout(pulse::BEAT * 2, raft.is_initialized());
                if !matches!(checking.await, Ok(Ok(true))) {
                    return;
                }
                // openraft learns of a higher vote by its own messages.
                let _ = member.append_entries(sign, RPCOption::new(pulse::BEAT)).await;
            });
        }
    }
}
