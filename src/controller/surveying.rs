//! A voter that starts asks the other members what is committed, and elects nobody who lacks that (`raft::survey`).

use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::future::{join, join_all};
use openraft::raft::{VoteRequest, VoteResponse};

use crate::handle::Controller;
use crate::peer::PeerError;
use crate::raft::network::MemberNetwork;
use crate::raft::survey::{Commit, Survey};
use crate::raft::types::address;
use ottla_types::{DirectoryId, Monotonic, NodeId};

/// Time limit for an answer. A silent member delays an election by this, if that needs the starting voter.
const PATIENCE: Duration = Duration::from_secs(1);

/// A broker has to connect to this node first, perhaps after a new DNS lookup.
const OBSERVER_PATIENCE: Duration = Duration::from_secs(2);

/// A member takes this node for a copy of its last process until that has been silent for a second. So one
/// that refuses this node is asked this often, with pauses.
const ATTEMPTS: u32 = 20;
const PAUSE: Duration = Duration::from_millis(100);

/// Time without a leader after which a node says what it lacks, and the interval at which it repeats that.
const EXPLAIN_AFTER: Duration = Duration::from_secs(3);
const EXPLAIN_EVERY: Duration = Duration::from_secs(15);

struct Member {
    node_id: NodeId,
    network: MemberNetwork,
    patience: Duration,
    /// True if a candidate needs its unapplied entries too.
    counts_whole_log: bool,
}

impl Controller {
    pub(super) async fn survey(this: Weak<Self>) {
        join(Self::ask_members(this.clone()), Self::explain_survey(this.clone())).await;
        // A member that was silent at first may have told of later entries.
        Self::explain_survey(this).await;
    }

    /// Asks each member once. Those that have not answered are asked again until a leader is heard.
    async fn ask_members(this: Weak<Self>) {
        let Some(controller) = this.upgrade() else { return };
        let (history, contacts) =
            (Arc::clone(&controller.history), Arc::clone(&controller.contacts));
        let (mut place_is_ours, clock) =
            (controller.place_is_ours.subscribe(), Arc::clone(&controller.clock));
        let is_restored = controller.directory.restore_marker().is_some();
        let peers = Arc::clone(&controller.peers);
        drop(controller);
        // From then on openraft's metrics show the members.
        if place_is_ours.wait_for(|is_ours| *is_ours).await.is_err() {
            return;
        }
        let mut members = this.upgrade().map(|it| it.members_to_ask()).unwrap_or_default();
        if !members.is_empty() {
            let addresses: Vec<_> = peers.members.all().map(|(_, it)| address(&it)).collect();
            peers.await_lookups(&addresses).await;
        }
        loop {
            let began = clock.monotonic();
            let requests = members.into_iter().map(|member| ask(member, &history.survey));
            members = join_all(requests).await.into_iter().flatten().collect();
            let awaited = members.iter().filter(|_| is_restored).map(|it| it.node_id);
            history.survey.finish(awaited.collect());
            tokio::time::sleep(PAUSE).await;
            let is_led = contacts.leaderless() < clock.monotonic().since(began);
            if members.is_empty() || (is_led && !is_restored) {
                break;
            }
            // A leader has all that is committed. So its answer is enough for a restored voter.
            if is_led
                && let Some(leader) = this.upgrade().and_then(|it| it.leader_to_ask())
                && ask(leader, &history.survey).await.is_none()
            {
                break;
            }
        }
        history.survey.finish(Vec::new());
    }

    /// Says what keeps this node out of elections, until it has caught up. That ends a restore.
    async fn explain_survey(this: Weak<Self>) {
        let mut next_warning = Monotonic::default();
        while let Some(controller) = this.upgrade() {
            let Controller { history, directory, clock, .. } = &*controller;
            if history.survey.may_stand(history.last()) {
                if directory.restore_marker().is_some()
                    && let Err(error) = directory.forget_restore().await
                {
                    tracing::warn!("{error}: the next start counts as a restore too");
                }
                return;
            }
            if clock.monotonic() >= next_warning
                && let Some(reason) = controller.reason_to_abstain()
            {
                tracing::warn!("{reason}");
                next_warning = clock.monotonic().plus(EXPLAIN_EVERY);
            }
            drop(controller);
            tokio::time::sleep(PAUSE).await;
        }
    }

    fn members_to_ask(&self) -> Vec<Member> {
        if !self.peers.is_controller || self.history.was_only_voter() {
            return Vec::new();
        }
        let members = Arc::clone(&self.raft.metrics().borrow().membership_config);
        let others =
            members.nodes().filter(|(id, node)| **id != self.directory_id() && !node.is_given_up());
        let is_restored = self.directory.restore_marker().is_some();
        let members = others.map(|(id, node)| Member {
            node_id: node.node_id,
            network: self.raft_network.to(*id, node),
            patience: if members.voter_ids().any(|it| it == *id) {
                PATIENCE
            } else {
                OBSERVER_PATIENCE
            },
            // A broker cannot lead, so an uncommitted entry of its own would block every election.
            counts_whole_log: is_restored && members.voter_ids().any(|voter| voter == *id),
        });
        members.collect()
    }

    fn leader_to_ask(&self) -> Option<Member> {
        let leader = self.active_controller()?;
        self.members_to_ask().into_iter().find(|member| member.node_id == leader)
    }

    /// Returns the response to a candidate that lacks a committed entry.
    pub(super) async fn refuse_candidate(
        &self,
        request: &VoteRequest<DirectoryId>,
    ) -> Option<VoteResponse<DirectoryId>> {
        if self.history.survey.allows(request.last_log_id).await {
            return None;
        }
        ottla_types::reached!("controller: a candidate lacks what a member has applied");
        let vote = self.raft.metrics().borrow().vote;
        Some(VoteResponse::new(vote, self.history.last(), false))
    }

    /// Says why this node elects nobody, if that is what leaves the quorum without a leader.
    pub(super) fn reason_to_abstain(&self) -> Option<String> {
        self.awaited_members().or_else(|| self.lacking_commit())
    }

    fn awaited_members(&self) -> Option<String> {
        let marker = self.directory.restore_marker()?;
        let mut awaited = self.history.survey.awaited();
        awaited.sort_unstable();
        let nodes: Vec<_> = awaited.iter().map(|node| format!("node {node}")).collect();
        (!nodes.is_empty() && self.contacts.leaderless() >= EXPLAIN_AFTER).then(|| {
            format!(
                "controller {} was restored from a snapshot, and elects nobody without an answer from {}. Start \
                 every such node: it may have later metadata. Only if all are lost, give that metadata up: remove \
                 {} and restart this controller",
                self.itself.node_id,
                nodes.join(" and "),
                marker.display()
            )
        })
    }

    /// Says which committed entry this node lacks, if no leader is there to send it although a majority runs.
    fn lacking_commit(&self) -> Option<String> {
        let Commit { entry, node_id } = self.history.survey.lacked_by(self.history.last())?;
        let has_majority = self.lost_contact().is_none_or(|it| !it.lacks_majority());
        (has_majority && self.contacts.leaderless() >= EXPLAIN_AFTER).then(|| {
            format!(
                "node {node_id} has the committed entry {} of term {}, which controller {} lacks: it elects \
                 only a controller that has it. Start the controllers on their latest disks. If those \
                 are lost, see \"When controllers were restored from a snapshot\" in docs/operations.md",
                entry.index, entry.leader_id.term, self.itself.node_id
            )
        })
    }
}

/// Returns the member if it has not answered.
async fn ask(member: Member, survey: &Survey) -> Option<Member> {
    for _ in 0..ATTEMPTS {
        match member.network.marks(member.patience).await {
            Ok(marks) => {
                let needed =
                    marks.map(|it| [it.applied, it.last.filter(|_| member.counts_whole_log)]);
                for mark in needed.into_iter().flatten().flatten() {
                    survey.note(Commit { entry: mark.log_id, node_id: member.node_id });
                }
                return None;
            }
            Err(PeerError::Refused { .. }) => tokio::time::sleep(PAUSE).await,
            Err(_) => break,
        }
    }
    Some(member)
}
