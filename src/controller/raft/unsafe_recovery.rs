//! Makes the survivor of a lost majority the only voter, by one forced entry and the vote for it.
//! This module only decides; `controller::unsafe_recovery` reads and writes.
//!
//! Two things protect from the lost voters, should they come back with their old disks:
//! - Their directories stay in the membership as given up. Every member refuses their connections
//!   and opens none to them, so that it gets no vote or entry from them.
//! - The new term leaves room for elections that they held without the survivor's knowledge.
//!
//! Nothing here can prevent one thing: if a majority of the old voters is started with the old
//! disks, it is a quorum, for each other and for brokers that have not heard of this recovery. The
//! operator must never do that.

use std::collections::{BTreeMap, BTreeSet};

use openraft::EntryPayload;

use crate::raft::types::{Entry, LogId, MemberNode, Membership, StoredMembership, Vote, log_id};
use ottla_types::{DirectoryId, NodeId};

/// Distance of the new term from the greatest known one: the lost voters may have elected leaders
/// that the survivor has not heard of.
const TERM_ROOM: u64 = 1_000;

/// A term is also the log's leader epoch, which is an `i32`.
const GREATEST_TERM: u64 = i32::MAX as u64;

/// The state on the survivor's disk.
#[derive(Debug, Clone, Default)]
pub struct Known {
    /// None if it never voted.
    pub vote: Option<Vote>,
    /// The last entry.
    pub last: Option<LogId>,
    /// The memberships that may be in force, the newest last: the last two in the log, or the one
    /// in the snapshot.
    pub memberships: Vec<StoredMembership>,
}

/// A voter that is given up.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct LostVoter {
    pub node_id: NodeId,
    /// The directory that must not come back.
    pub directory_id: DirectoryId,
}

/// The vote and the entry to write.
#[derive(Debug, Clone, PartialEq)]
pub struct Plan {
    /// A vote for this node in the new term.
    pub vote: Vote,
    /// The membership with this node as its only voter.
    pub entry: Entry,
    /// The voters that the entry gives up, by node id.
    pub lost: Vec<LostVoter>,
}

impl Plan {
    pub fn term(&self) -> u64 {
        self.vote.leader_id.term
    }
}

/// The reason why this node has nothing to recover.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PlanError {
    #[error("this node has never been a member of a quorum: it has no metadata to recover")]
    NoMember,
    #[error(
        "this node is no member of its quorum (the voters are {voters}): recover on one of them, the one \
         with the longest log"
    )]
    NoVoter {
        /// The voters' node ids.
        voters: String,
    },
    #[error("this node is the only voter already: start it")]
    Alone,
    #[error("the term {term} is so great that none is left above it")]
    NoTerm {
        /// The greatest known term.
        term: u64,
    },
}

/// Returns the plan that makes the node in directory `itself`, with the address in `node`, the only
/// voter.
pub fn plan(known: &Known, itself: DirectoryId, node: &MemberNode) -> Result<Plan, PlanError> {
    let Some(newest) = known.memberships.last().filter(|it| it.voter_ids().next().is_some()) else {
        return Err(PlanError::NoMember);
    };
    let Some(last) = known.last else { return Err(PlanError::NoMember) };
    // An uncommitted membership may still be undone, so a voter of either membership counts as a
    // voter.
    let mut voters = BTreeMap::new();
    let mut nodes = BTreeMap::new();
    for membership in &known.memberships {
        let ids: BTreeSet<DirectoryId> = membership.voter_ids().collect();
        for (directory_id, node) in membership.nodes() {
            nodes.insert(*directory_id, node.clone());
            if ids.contains(directory_id) {
                voters.insert(*directory_id, node.node_id);
            }
        }
    }
    // All voters may be lost or restored, but every member has a copy of their log.
    let is_member = newest.membership().get_node(&itself).is_some_and(|it| !it.is_given_up());
    if !is_member {
        let names: Vec<String> = voters.values().map(ToString::to_string).collect();
        return Err(PlanError::NoVoter { voters: names.join(", ") });
    }
    // The newest membership is in force, committed or not.
    if newest.voter_ids().all(|directory_id| directory_id == itself) {
        return Err(PlanError::Alone);
    }
    voters.remove(&itself);
    let mut lost: Vec<LostVoter> = voters
        .into_iter()
        .map(|(directory_id, node_id)| LostVoter { node_id, directory_id })
        .collect();
    lost.sort();
    nodes.insert(itself, node.clone());
    for voter in &lost {
        nodes.insert(voter.directory_id, MemberNode::given_up(voter.node_id));
    }
    let voted = known.vote.map_or(0, |vote| vote.leader_id.term);
    let term = voted.max(last.leader_id.term);
    if term > GREATEST_TERM - TERM_ROOM {
        return Err(PlanError::NoTerm { term });
    }
    let membership = Membership::new(vec![BTreeSet::from([itself])], nodes);
    let entry = Entry {
        log_id: log_id(term + TERM_ROOM, last.index + 1),
        payload: EntryPayload::Membership(membership),
    };
    Ok(Plan { vote: Vote::new(term + TERM_ROOM, itself), entry, lost })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    fn node(id: i32) -> MemberNode {
        MemberNode { node_id: NodeId(id), host: format!("h{id}"), port: 9 }
    }

    /// Returns a membership of nodes whose directories have the same numbers as they.
    fn membership(index: u64, voters: &[&[u64]], members: &[u64]) -> StoredMembership {
        let configs =
            voters.iter().map(|ids| ids.iter().map(|id| DirectoryId::from(*id)).collect());
        let nodes: BTreeMap<DirectoryId, MemberNode> =
            members.iter().map(|id| (DirectoryId::from(*id), node(*id as i32))).collect();
        StoredMembership::new(Some(log_id(1, index)), Membership::new(configs.collect(), nodes))
    }

    fn known(memberships: Vec<StoredMembership>) -> Known {
        let vote = Some(Vote::new(7, DirectoryId::from(2)));
        Known { vote, last: Some(log_id(5, 40)), memberships }
    }

    fn decide(known: &Known, itself: u64) -> Result<Plan, PlanError> {
        plan(known, DirectoryId::from(itself), &node(itself as i32))
    }

    fn lost(plan: &Plan) -> Vec<i32> {
        plan.lost.iter().map(|voter| voter.node_id.0).collect()
    }

    fn planned(plan: &Plan) -> &Membership {
        match &plan.entry.payload {
            EntryPayload::Membership(membership) => membership,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn unsafe_recovery_makes_the_survivor_the_only_voter_in_a_later_term() {
        let known = known(vec![membership(0, &[&[1, 2, 3]], &[1, 2, 3, 4])]);
        let plan = plan(&known, DirectoryId::from(3), &node(33)).unwrap();
        assert_eq!(plan.entry.log_id, log_id(1007, 41));
        assert_eq!(plan.vote, Vote::new(1007, DirectoryId::from(3)));
        assert!(!plan.vote.committed, "it is elected by itself, in order");
        assert_eq!(lost(&plan), [1, 2]);
        let membership = planned(&plan);
        assert_eq!(membership.voter_ids().collect::<Vec<_>>(), [DirectoryId::from(3)]);
        let get = |id: u64| membership.get_node(&DirectoryId::from(id)).unwrap().clone();
        assert_eq!(get(3), node(33), "its address of now");
        assert_eq!(get(4), node(4), "a pure broker stays a member");
        for id in [1, 2] {
            assert_eq!(get(id as u64), MemberNode::given_up(NodeId(id)));
            assert!(get(id as u64).is_given_up());
        }
    }

    #[test]
    fn unsafe_recovery_gives_up_every_possible_voter() {
        // 2 is being replaced by 5, and perhaps only the step before is committed.
        let joint = membership(30, &[&[1, 2, 3], &[1, 3, 5]], &[1, 2, 3, 5]);
        let plan = decide(&known(vec![joint]), 1).unwrap();
        assert_eq!(lost(&plan), [2, 3, 5]);
        let before = membership(30, &[&[1, 2, 3]], &[1, 2, 3]);
        let after = membership(31, &[&[1, 3]], &[1, 3]);
        assert_eq!(lost(&decide(&known(vec![before, after]), 1).unwrap()), [2, 3]);
    }

    #[test]
    fn unsafe_recovery_is_refused_with_the_reason_where_it_cannot_apply() {
        let three = || vec![membership(0, &[&[1, 2, 3]], &[1, 2, 3, 4])];
        assert_eq!(decide(&Known::default(), 1), Err(PlanError::NoMember));
        assert_eq!(decide(&known(vec![StoredMembership::default()]), 1), Err(PlanError::NoMember));
        let error = decide(&known(three()), 5).unwrap_err();
        assert!(error.to_string().contains("the voters are 1, 2, 3"), "{error}");
        let mut alone = three();
        alone.push(membership(9, &[&[1]], &[1, 4]));
        assert_eq!(decide(&known(alone), 1), Err(PlanError::Alone));
        let vote = Some(Vote::new(GREATEST_TERM - 5, DirectoryId::from(2)));
        let late = Known { vote, ..known(three()) };
        assert!(matches!(decide(&late, 1), Err(PlanError::NoTerm { .. })));
    }

    #[test]
    fn unsafe_recovery_lets_a_member_succeed_all_voters() {
        let known = known(vec![membership(0, &[&[1, 2, 3]], &[1, 2, 3, 4, 5])]);
        let plan = decide(&known, 4).unwrap();
        assert_eq!(lost(&plan), [1, 2, 3]);
        assert_eq!(planned(&plan).voter_ids().collect::<Vec<_>>(), [DirectoryId::from(4)]);
        assert!(matches!(decide(&known, 6), Err(PlanError::NoVoter { .. })), "it is no member");
    }

    #[test]
    fn a_second_recovery_gives_up_only_who_voted_since() {
        let known_first = known(vec![membership(0, &[&[1, 2, 3]], &[1, 2, 3])]);
        let first = decide(&known_first, 1).unwrap();
        let mut nodes: BTreeMap<DirectoryId, MemberNode> =
            planned(&first).nodes().map(|(id, node)| (*id, node.clone())).collect();
        nodes.insert(DirectoryId::from(20), node(2));
        let voters = BTreeSet::from([DirectoryId::from(1), DirectoryId::from(20)]);
        let rejoined =
            StoredMembership::new(Some(log_id(1008, 50)), Membership::new(vec![voters], nodes));
        let again = Known { last: Some(log_id(1008, 60)), ..known(vec![rejoined]) };
        let second = decide(&again, 1).unwrap();
        assert_eq!(
            second.lost,
            [LostVoter { node_id: NodeId(2), directory_id: DirectoryId::from(20) }]
        );
        assert_eq!(second.term(), 2008);
        let given_up = planned(&second).nodes().filter(|(_, node)| node.is_given_up()).count();
        assert_eq!(given_up, 3, "the directories of the first recovery stay refused");
    }
}
