//! A voter that starts asks the other members what is committed, and elects nobody who lacks that (`raft::survey`).

use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::future::join_all;
use openraft::raft::{VoteRequest, VoteResponse};

use crate::handle::Controller;
use crate::peer::PeerError;
use crate::raft::network::MemberNetwork;
use crate::raft::survey::{Commit, Survey};
use ottla_types::{DirectoryId, NodeId};

/// Time limit for an answer. A silent member delays an election by this, if that needs the starting voter.
const PATIENCE: Duration = Duration::from_secs(1);

/// A member takes this node for a copy of its last process until that has been silent for a second. So one
/// that refuses this node is asked this often, with pauses.
const ATTEMPTS: u32 = 20;
const PAUSE: Duration = Duration::from_millis(100);

/// Time without a leader after which a node says what it lacks, and the interval at which it repeats that.
const EXPLAIN_AFTER: Duration = Duration::from_secs(3);
const EXPLAIN_EVERY: Duration = Duration::from_secs(15);

type Member = (NodeId, MemberNetwork);

impl Controller {
    /// Asks each member once. Those that have not answered are asked again until a leader is heard.
    pub(super) async fn survey(this: Weak<Self>) {
        let Some(controller) = this.upgrade() else { return };
        let (history, contacts) =
            (Arc::clone(&controller.history), Arc::clone(&controller.contacts));
        let (mut place_is_ours, clock) =
            (controller.place_is_ours.subscribe(), Arc::clone(&controller.clock));
        drop(controller);
        // From then on openraft's metrics show the members.
        if place_is_ours.wait_for(|is_ours| *is_ours).await.is_err() {
            return;
        }
        let mut members = this.upgrade().map(|it| it.members_to_ask()).unwrap_or_default();
        loop {
            let began = clock.monotonic();
            let requests = members.into_iter().map(|member| ask(member, &history.survey));
            members = join_all(requests).await.into_iter().flatten().collect();
            history.survey.finish();
            tokio::time::sleep(PAUSE).await;
            if members.is_empty() || contacts.leaderless() < clock.monotonic().since(began) {
                break;
            }
        }
        let mut pause = EXPLAIN_AFTER;
        while history.survey.lacked_by(history.last()).is_some() {
            tokio::time::sleep(std::mem::replace(&mut pause, EXPLAIN_EVERY)).await;
            if let Some(lack) = this.upgrade().and_then(|it| it.lacking_commit()) {
                tracing::warn!("{lack}");
            }
        }
    }

    fn members_to_ask(&self) -> Vec<Member> {
        if !self.peers.is_controller || self.history.was_only_voter() {
            return Vec::new();
        }
        let members = Arc::clone(&self.raft.metrics().borrow().membership_config);
        let others =
            members.nodes().filter(|(id, node)| **id != self.directory_id() && !node.is_given_up());
        others.map(|(id, node)| (node.node_id, self.raft_network.to(*id, node))).collect()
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

    /// Says which committed entry this node lacks, if no leader is there to send it although a majority runs.
    pub(super) fn lacking_commit(&self) -> Option<String> {
        let Commit { entry, node_id } = self.history.survey.lacked_by(self.history.last())?;
        let has_majority =
            self.lost_contact().is_none_or(|it| it.silent().count() * 2 < it.voters.len());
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
async fn ask((node_id, member): Member, survey: &Survey) -> Option<Member> {
    for _ in 0..ATTEMPTS {
        match member.applied(PATIENCE).await {
            Ok(applied) => {
                applied.into_iter().for_each(|entry| survey.note(Commit { entry, node_id }));
                return None;
            }
            Err(PeerError::Refused { .. }) => tokio::time::sleep(PAUSE).await,
            Err(_) => break,
        }
    }
    Some((node_id, member))
}
