//! The vote of a member that is losing it.
//!
//! Voters change in two entries: a joint configuration of the old and the new ones, then the new ones
//! alone. A voter that leaves may have the second entry before those that stay. They still need its
//! vote, which openraft refuses as its log is the longer one; nor does openraft 0.9 let it stand
//! itself, as Raft's thesis asks (4.2.2). Nobody would be elected. So it votes as if its log ended
//! with the joint configuration.
//!
//! That loses nothing. A candidate with the joint configuration has every entry before it. Every
//! later entry that is committed is on a majority of the new voters. The candidate needs such a
//! majority too, and they compare their whole logs.

use openraft::EffectiveMembership;
use openraft::error::RaftError;
use openraft::raft::{VoteRequest, VoteResponse};

use crate::raft::types::{LogId, MemberNode, Raft};
use ottla_types::DirectoryId;

type Configuration = EffectiveMembership<DirectoryId, MemberNode>;

/// Answers a candidate's request for this node's vote.
pub async fn vote(
    raft: &Raft,
    request: VoteRequest<DirectoryId>,
) -> Result<VoteResponse<DirectoryId>, RaftError<DirectoryId>> {
    let (vote, candidate_last) = (request.vote, request.last_log_id);
    let response = raft.vote(request).await?;
    if response.vote_granted || response.last_log_id <= candidate_last {
        return Ok(response);
    }
    let itself = raft.metrics().borrow().id;
    let may_overlook = raft.with_raft_state(move |state| {
        let members = &state.membership_state;
        may_overlook_log(itself, members.committed(), members.effective(), candidate_last)
    });
    if !may_overlook.await.map_err(RaftError::Fatal)? {
        return Ok(response);
    }
    // openraft still checks the term and the last leader's lease, and stores the vote.
    raft.vote(VoteRequest::new(vote, response.last_log_id)).await
}

/// True if the `newest` configuration, which is not known to be committed, takes this node's vote,
/// and the candidate's log certainly has the joint one before it.
fn may_overlook_log(
    itself: DirectoryId,
    committed: &Configuration,
    newest: &Configuration,
    candidate_last: Option<LogId>,
) -> bool {
    let configs = [committed, newest].map(|it| it.membership().get_joint_config().as_slice());
    let [[_, coming], [voters]] = configs else { return false };
    let (Some(joint), Some(uniform), Some(last)) =
        (*committed.log_id(), *newest.log_id(), candidate_last)
    else {
        return false;
    };
    // The joint configuration was committed when the next one was written, so the leaders of that
    // term and of later ones have it. One of an earlier term may not (figure 8 of Raft's paper).
    let has_joint = last >= joint && last.leader_id.term >= uniform.leader_id.term;
    coming == voters && !voters.contains(&itself) && has_joint
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::types::{Membership, log_id};
    use crate::test_support::member;

    fn configuration(term: u64, index: u64, configs: &[&[u64]]) -> Configuration {
        let ids = |ids: &&[u64]| ids.iter().copied().map(DirectoryId::from).collect();
        let nodes: std::collections::BTreeMap<_, _> =
            (1..=3_u64).map(|id| (DirectoryId::from(id), member(id as i32))).collect();
        let membership = Membership::new(configs.iter().map(ids).collect(), nodes);
        Configuration::new(Some(log_id(term, index)), membership)
    }

    #[test]
    fn only_a_leaving_voter_overlooks_its_log_and_only_beyond_the_joint_configuration() {
        let joint = configuration(3, 10, &[&[1, 2], &[2]]);
        let uniform = configuration(3, 12, &[&[2]]);
        let by_later_leader = configuration(5, 12, &[&[2]]);
        let (before, other) = (configuration(3, 9, &[&[1, 2]]), configuration(3, 12, &[&[3]]));
        for (case, itself, committed, newest, last, expected) in [
            ("the candidate ends with the joint one", 1, &joint, &uniform, Some((3, 10)), true),
            ("it has entries of a later leader", 1, &joint, &uniform, Some((4, 11)), true),
            ("it follows the later leader", 1, &joint, &by_later_leader, Some((5, 11)), true),
            ("it lacks the joint one", 1, &joint, &uniform, Some((3, 9)), false),
            ("its log is long, but older", 1, &joint, &uniform, Some((2, 50)), false),
            ("it may lack the joint one", 1, &joint, &by_later_leader, Some((4, 11)), false),
            ("its log is empty", 1, &joint, &uniform, None, false),
            ("this voter stays", 2, &joint, &uniform, Some((3, 10)), false),
            ("this voter can still stand", 1, &before, &joint, Some((3, 10)), false),
            ("the change is committed", 1, &uniform, &uniform, Some((3, 12)), false),
            ("other voters have come", 1, &joint, &other, Some((3, 10)), false),
        ] {
            let last = last.map(|(term, index)| log_id(term, index));
            let overlooks = may_overlook_log(DirectoryId::from(itself), committed, newest, last);
            assert_eq!(overlooks, expected, "{case}");
        }
    }
}
