//! The members of the raft group. The leader accepts new nodes (`joining`), and changes the voters
//! for an administrator (`changing`). Those two only decide, on a `view` of the members; this
//! carries out what they say, one change at a time. A voter that is `leaving` still helps to elect.

mod changing;
#[cfg(test)]
mod cut_off_tests;
mod joining;
mod leaving;
mod view;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use openraft::ChangeMembers;
use parking_lot::Mutex;

use crate::machine::ControllerRefusal;
use crate::membership::changing::Verdict;
use crate::membership::joining::Step;
use crate::membership::view::{Member, View};
use crate::peer::message::{JoinRequest, JoinResponse, QuorumChange};
use crate::raft::contacts::Contacts;
use crate::raft::types::{MemberNode, Metrics, Raft, leads};
use ottla_types::{Clock, DirectoryId, ErrorCode, Monotonic};

pub use leaving::vote;
pub use view::MembershipOptions;

/// Pause between two looks whether a change can be made.
const LOOK_AGAIN: Duration = Duration::from_millis(50);

/// A node that wants to join asks five times a second. After this long a pause it has joined, or was stopped.
const CLAIM_LAPSES: Duration = Duration::from_secs(2);

/// The reason why the voters cannot change while there is a joint configuration.
const HALF_DONE: &str = "the last change of voters is not completed yet";

/// The leader's part: answers requests to join, and carries out the changes.
#[derive(Debug)]
pub struct Membership {
    options: MembershipOptions,
    clock: Arc<dyn Clock>,
    contacts: Arc<Contacts>,
    state: Mutex<State>,
    /// Held during a change, so that there is only one at a time.
    changing: tokio::sync::Mutex<()>,
}

#[derive(Debug, Default)]
struct State {
    leader_since: Option<(u64, Monotonic)>,
    /// The first and the last request to join of each directory.
    claims: BTreeMap<DirectoryId, (Monotonic, Monotonic)>,
    /// Time of this process's last replacement. After a change of leader, the time between two
    /// replacements counts from the new leader's own last one.
    last_replacement: Option<Monotonic>,
}

impl State {
    /// Notes a request to join, and returns the time of the first in this row. Another directory that has answered
    /// since an earlier row, as after one start with a wrong `log.dirs`, need not be alive now.
    fn claim(&mut self, directory: DirectoryId, now: Monotonic) -> Monotonic {
        self.claims.retain(|_, (_, last)| now.since(*last) < CLAIM_LAPSES);
        let (first, last) = self.claims.entry(directory).or_insert((now, now));
        *last = now;
        *first
    }

    /// Forgets what was known in an earlier term.
    fn begin_term(&mut self, term: u64, now: Monotonic) {
        if self.leader_since.is_none_or(|(known, _)| known != term) {
            *self = State {
                leader_since: Some((term, now)),
                last_replacement: self.last_replacement,
                claims: BTreeMap::new(),
            };
        }
    }
}

impl Membership {
    pub fn new(
        options: MembershipOptions,
        clock: Arc<dyn Clock>,
        contacts: Arc<Contacts>,
    ) -> Membership {
        Membership {
            options,
            clock,
            contacts,
            state: Mutex::default(),
            changing: tokio::sync::Mutex::default(),
        }
    }

    /// Answers a node that wants to be a member. Only the leader can accept it.
    pub async fn join(&self, raft: &Raft, request: &JoinRequest) -> JoinResponse {
        let Ok(_alone) = self.changing.try_lock() else {
            return JoinResponse::Wait { reason: "another member is being changed".to_owned() };
        };
        let metrics = raft.metrics().borrow().clone();
        if !leads(&metrics) {
            return JoinResponse::NotLeader;
        }
        let now = self.clock.monotonic();
        let view =
            View { claimed_at: self.claimed(now, &metrics, request), ..self.view(&metrics, now) };
        let step = joining::judge(&self.options, now, &view, request);
        let change = match step {
            Step::Nothing => return JoinResponse::Member,
            Step::Wait(reason) => return JoinResponse::Wait { reason },
            Step::Refuse(reason) => return JoinResponse::Refused { reason },
            // `leaving` relies on it that a joint configuration is followed by its new voters.
            Step::TakeSeat | Step::Replace(_) if Membership::is_joint(&metrics) => {
                return JoinResponse::Wait { reason: HALF_DONE.to_owned() };
            }
            Step::AddLearner => ChangeMembers::AddNodes(one(request)),
            Step::UpdateAddress => ChangeMembers::SetNodes(one(request)),
            Step::RemoveLearner(old) => ChangeMembers::RemoveNodes(BTreeSet::from([old])),
            Step::TakeSeat => {
                tracing::warn!(
                    node = %request.node.node_id, directory = %request.directory_id,
                    "a voter that was given up is back with an empty disk and votes again"
                );
                ChangeMembers::AddVoterIds(BTreeSet::from([request.directory_id]))
            }
            Step::Replace(old) => {
                let voters = metrics.membership_config.voter_ids().filter(|id| *id != old);
                let voters = voters.chain([request.directory_id]).collect();
                self.state.lock().last_replacement = Some(now);
                tracing::warn!(
                    node = %request.node.node_id, old = %old, new = %request.directory_id,
                    "a voter came back with an empty disk and replaces its old self"
                );
                ChangeMembers::ReplaceAllVoters(voters)
            }
        };
        let retain = !matches!(change, ChangeMembers::ReplaceAllVoters(_));
        match self.change(raft, change, retain).await {
            Ok(()) => JoinResponse::Wait { reason: "it is being taken in".to_owned() },
            Err(reason) => JoinResponse::Wait { reason },
        }
    }

    /// Changes the quorum for an administrator, once that is possible, at most for `patience`.
    ///
    /// # Errors
    /// NOT_CONTROLLER if this node does not lead. REQUEST_TIMED_OUT, with the reason, if it was not
    /// possible in time; what was begun is completed nevertheless.
    pub async fn alter(
        &self,
        raft: &Raft,
        only_brokers: &BTreeSet<DirectoryId>,
        request: &QuorumChange,
        patience: Duration,
    ) -> Result<(), ControllerRefusal> {
        let deadline = self.clock.monotonic().plus(patience);
        loop {
            let metrics = raft.metrics().borrow().clone();
            if !leads(&metrics) {
                return Err(ErrorCode::NotController.into());
            }
            let now = self.clock.monotonic();
            let reason = match self.changing.try_lock() {
                Err(_) => "another member is being changed".to_owned(),
                Ok(_) if Membership::is_joint(&metrics) => HALF_DONE.to_owned(),
                Ok(_alone) => {
                    let view = self.view(&metrics, now);
                    match changing::judge(&self.options, now, &view, only_brokers, request) {
                        Verdict::Refuse(refusal) => return Err(refusal),
                        Verdict::Wait(reason) => reason,
                        Verdict::Change { change, retain } => {
                            tracing::info!("changing the quorum: {request}");
                            match self.change(raft, change, retain).await {
                                Ok(()) => return Ok(()),
                                Err(reason) => reason,
                            }
                        }
                    }
                }
            };
            if self.clock.monotonic() >= deadline {
                return Err(ControllerRefusal::new(ErrorCode::RequestTimedOut, reason));
            }
            tokio::time::sleep(LOOK_AGAIN).await;
        }
    }

    /// True if a change of the voters is half done.
    pub fn is_joint(metrics: &Metrics) -> bool {
        metrics.membership_config.membership().get_joint_config().len() > 1
    }

    /// Completes a change that was left half done, by the previous leader or because no majority
    /// answered in time. Does nothing while another change is being made.
    pub async fn finish_joint_change(&self, raft: &Raft) {
        let Ok(_alone) = self.changing.try_lock() else { return };
        let metrics = raft.metrics().borrow().clone();
        // A voter that is `leaving` overlooks its log only for candidates that have an entry of this
        // term, so a majority must have one first.
        if metrics.last_applied.is_none_or(|id| id.leader_id.term != metrics.current_term) {
            return;
        }
        let configs = metrics.membership_config.membership().get_joint_config();
        let Some(last) = configs.last().filter(|_| configs.len() > 1).cloned() else { return };
        if let Err(reason) = self.change(raft, ChangeMembers::ReplaceAllVoters(last), false).await {
            tracing::warn!("the change of voters is still half done: {reason}");
        }
    }

    async fn change(
        &self,
        raft: &Raft,
        change: ChangeMembers<DirectoryId, MemberNode>,
        retain: bool,
    ) -> Result<(), String> {
        let changing = raft.change_membership(change, retain);
        match tokio::time::timeout(self.options.patience, changing).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(error)) => Err(error.to_string()),
            Err(_) => Err("the change of members is taking long".to_owned()),
        }
    }

    /// Returns since when the node has been asking this leader to join.
    fn claimed(&self, now: Monotonic, metrics: &Metrics, request: &JoinRequest) -> Monotonic {
        let mut state = self.state.lock();
        state.begin_term(metrics.current_term, now);
        state.claim(request.directory_id, now)
    }

    fn view(&self, metrics: &Metrics, now: Monotonic) -> View {
        let mut state = self.state.lock();
        state.begin_term(metrics.current_term, now);
        let membership = metrics.membership_config.membership();
        let voters: BTreeSet<DirectoryId> = membership.voter_ids().collect();
        let members = membership.nodes().map(|(directory_id, node)| {
            let replication = metrics.replication.as_ref();
            let matching = replication.and_then(|all| all.get(directory_id).copied().flatten());
            let member = Member {
                node: node.clone(),
                voter: voters.contains(directory_id),
                itself: *directory_id == metrics.id,
                last_response: self.contacts.last(*directory_id),
                matching: matching.map(|id| id.index),
            };
            (*directory_id, member)
        });
        View {
            members: members.collect(),
            last_index: metrics.last_log_index.unwrap_or(0),
            leader_since: state.leader_since.map_or(now, |(_, since)| since),
            claimed_at: now,
            last_replacement: state.last_replacement,
        }
    }
}

fn one(request: &JoinRequest) -> BTreeMap<DirectoryId, MemberNode> {
    BTreeMap::from([(request.directory_id, request.node.clone())])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn claim_to_a_node_id_begins_anew_after_a_pause() {
        let (mut state, at) = (State::default(), |ms| Monotonic(Duration::from_millis(ms)));
        let claims = [0, 1_500, 3_000, 9_000].map(|ms| state.claim(DirectoryId::from(1), at(ms)));
        assert_eq!(claims, [0, 0, 0, 9_000].map(at));
    }
}
