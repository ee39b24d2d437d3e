//! The rules by which the leader accepts a node that wants to be a member. A voter that comes back
//! with an empty disk replaces its old self, or takes the seat that a lost majority left empty.

use crate::membership::view::{Member, MembershipOptions, View};
use crate::peer::message::JoinRequest;
use ottla_types::{DirectoryId, Monotonic};

/// The next step for a node that wants to be a member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Step {
    Nothing,
    AddLearner,
    UpdateAddress,
    Replace(DirectoryId),
    /// The node takes its own seat again, which has been empty since a majority was lost.
    TakeSeat,
    RemoveLearner(DirectoryId),
    Wait(String),
    Refuse(String),
}

pub(super) fn judge(
    options: &MembershipOptions,
    now: Monotonic,
    view: &View,
    request: &JoinRequest,
) -> Step {
    let same_node = |member: &Member| member.node.node_id == request.node.node_id;
    let others =
        || view.of_node(request.node.node_id).filter(|(id, _)| **id != request.directory_id);
    let old = others().next();
    // While a directory waits to replace a dead one, the node has two. A third must not join beside
    // the one that is alive.
    let rival = match view.members.contains_key(&request.directory_id) {
        true => old,
        false => others().max_by_key(|(_, member)| (member.itself, member.last_response)),
    };
    if let Some((old_id, old)) = rival {
        let since_claim = old.last_response.is_some_and(|at| at > view.claimed_at);
        if old.itself || since_claim {
            return Step::Refuse(format!(
                "node.id {} belongs to a node with the metadata directory {old_id}, which is \
                 alive: give this node another node.id",
                request.node.node_id
            ));
        }
        if old.last_response.is_some_and(|at| now.since(at) < options.healthy) {
            return Step::Wait(format!("the metadata directory {old_id} answered a moment ago"));
        }
    }
    let Some(itself) = view.members.get(&request.directory_id) else {
        return Step::AddLearner;
    };
    if itself.node.is_given_up() {
        return Step::Refuse(format!(
            "its metadata directory was given up: start node {} with an empty one",
            request.node.node_id
        ));
    }
    if itself.node != request.node {
        return Step::UpdateAddress;
    }
    let may_take_seat = request.voter
        && !itself.voter
        && view.members.values().any(|member| same_node(member) && member.node.is_given_up());
    match old {
        None if may_take_seat => match judge_readiness(options, now, view, itself, None) {
            Some(reason) => Step::Wait(reason),
            None => Step::TakeSeat,
        },
        None => Step::Nothing,
        Some((old_id, old)) => {
            let silent_since = old.last_response.unwrap_or(view.leader_since);
            let silent = now.since(silent_since.max(view.leader_since));
            if silent < options.replace_after {
                return Step::Wait(format!(
                    "the metadata directory {old_id} has been silent for {} s of {} s",
                    silent.as_secs(),
                    options.replace_after.as_secs()
                ));
            }
            match (old.voter, request.voter) {
                (false, _) => Step::RemoveLearner(*old_id),
                // It was a voter and is no longer configured as one: an administrator has to act.
                (true, false) => Step::Nothing,
                (true, true) => judge_replacement(options, now, view, itself, *old_id),
            }
        }
    }
}

fn judge_replacement(
    options: &MembershipOptions,
    now: Monotonic,
    view: &View,
    newcomer: &Member,
    old_id: DirectoryId,
) -> Step {
    if view.last_replacement.is_some_and(|at| now.since(at) < options.between_replacements) {
        return Step::Wait("another voter was replaced a short time ago".to_owned());
    }
    match judge_readiness(options, now, view, newcomer, Some(old_id)) {
        Some(reason) => Step::Wait(reason),
        None => Step::Replace(old_id),
    }
}

/// Returns the reason why the voters cannot change yet: one besides `leaving` is not healthy, or
/// the newcomer lags behind.
fn judge_readiness(
    options: &MembershipOptions,
    now: Monotonic,
    view: &View,
    newcomer: &Member,
    leaving: Option<DirectoryId>,
) -> Option<String> {
    let unhealthy = view.members.iter().find(|(directory_id, member)| {
        Some(**directory_id) != leaving && member.voter && !member.is_healthy(options, now)
    });
    if let Some((_, member)) = unhealthy {
        return Some(format!("voter {} does not answer", member.node.node_id));
    }
    view.lags(newcomer).then(|| "it has to catch up first".to_owned())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use std::time::Duration;

    use super::*;
    use crate::raft::types::MemberNode;
    use ottla_types::NodeId;

    fn at(seconds: u64) -> Monotonic {
        Monotonic(Duration::from_secs(seconds))
    }

    fn node(id: i32) -> MemberNode {
        MemberNode { node_id: NodeId(id), host: "h".to_owned(), port: 9 }
    }

    fn member(id: i32, voter: bool, last_response: Option<u64>) -> Member {
        let last_response = last_response.map(at);
        Member { node: node(id), voter, itself: id == 1, last_response, matching: Some(500) }
    }

    /// Voters 1 (the leader), 2 and 3 in directories of the same numbers. 3 fell silent at 100 s,
    /// and has asked to join from directory 30 since 110 s.
    fn view() -> View {
        let members = [(1, member(1, true, None)), (2, member(2, true, Some(999)))];
        let dead = [(3, member(3, true, Some(100)))];
        View {
            members: members
                .into_iter()
                .chain(dead)
                .map(|(id, m)| (DirectoryId::from(id), m))
                .collect(),
            last_index: 500,
            leader_since: at(0),
            claimed_at: at(110),
            last_replacement: None,
        }
    }

    fn claim(directory: u64, id: i32) -> JoinRequest {
        JoinRequest { directory_id: DirectoryId::from(directory), node: node(id), voter: true }
    }

    fn verdict(now: u64, view: &View, request: &JoinRequest) -> Step {
        judge(&MembershipOptions::default(), at(now), view, request)
    }

    #[test]
    fn new_node_becomes_a_learner_and_a_member_is_left_as_it_is() {
        assert_eq!(verdict(1000, &view(), &claim(40, 4)), Step::AddLearner);
        assert_eq!(verdict(1000, &view(), &claim(2, 2)), Step::Nothing);
        let mut moved = claim(2, 2);
        moved.node.port = 10;
        assert_eq!(verdict(1000, &view(), &moved), Step::UpdateAddress);
    }

    #[test]
    fn a_second_live_directory_of_a_node_id_is_refused() {
        assert!(matches!(verdict(1000, &view(), &claim(10, 1)), Step::Refuse(_)));
        assert!(matches!(verdict(1000, &view(), &claim(20, 2)), Step::Refuse(_)));
        let mut just_died = view();
        just_died.claimed_at = at(101);
        assert!(matches!(verdict(101, &just_died, &claim(30, 3)), Step::Wait(_)));
    }

    #[test]
    fn a_third_directory_is_refused_while_the_second_waits_to_replace_the_first() {
        // Its id may sort before the dead one's, or after it.
        for second in [0, 30] {
            let mut view = view();
            view.members.insert(DirectoryId::from(second), member(3, false, Some(111)));
            let step = verdict(111, &view, &claim(31, 3));
            let names_it = |reason: &str| reason.contains(&DirectoryId::from(second).to_string());
            assert!(matches!(&step, Step::Refuse(reason) if names_it(reason)), "{step:?}");
            view.claimed_at = at(120);
            assert_eq!(verdict(120, &view, &claim(31, 3)), Step::AddLearner, "it has died too");
        }
    }

    #[test]
    fn empty_disk_replaces_its_old_voter_only_in_a_healthy_quorum() {
        assert_eq!(verdict(111, &view(), &claim(30, 3)), Step::AddLearner);
        let mut joined = view();
        joined.members.insert(DirectoryId::from(30), member(3, false, Some(1000)));
        let claim = claim(30, 3);
        assert!(matches!(verdict(159, &joined, &claim), Step::Wait(_)), "silent for 59 s only");
        assert_eq!(verdict(1000, &joined, &claim), Step::Replace(DirectoryId::from(3)));
        let waits = |change: fn(&mut View)| {
            let mut view = joined.clone();
            change(&mut view);
            matches!(verdict(1000, &view, &claim), Step::Wait(_))
        };
        assert!(waits(|view| view.last_replacement = Some(at(500))));
        assert!(waits(|view| view.last_index = 5000), "it has to catch up");
        assert!(waits(|view| view.leader_since = at(990)), "a new leader does not know yet");
        assert!(waits(|view| {
            view.members.insert(DirectoryId::from(2), member(2, true, Some(900)));
        }));
    }

    /// Voter 1 is alone after a majority was lost. 2 and 3, in directories of the same numbers,
    /// were given up, and 3 is back in directory 30.
    fn recovered() -> View {
        let mut view = view();
        for id in [2, 3] {
            let node = MemberNode::given_up(NodeId(id));
            let lost = Member { node, voter: false, ..member(id, false, None) };
            view.members.insert(DirectoryId::from(id as u64), lost);
        }
        view.members.insert(DirectoryId::from(30), member(3, false, Some(999)));
        view
    }

    #[test]
    fn after_a_lost_majority_an_empty_disk_takes_its_seat_and_the_old_disk_is_refused() {
        let joined = recovered();
        assert_eq!(verdict(1000, &joined, &claim(30, 3)), Step::TakeSeat);
        assert_eq!(verdict(1000, &joined, &claim(20, 2)), Step::AddLearner);
        assert!(matches!(verdict(1000, &joined, &claim(3, 3)), Step::Refuse(_)), "the old disk");
        let observer = JoinRequest { voter: false, ..claim(30, 3) };
        assert_eq!(verdict(1000, &joined, &observer), Step::Nothing);
        let mut lags = joined.clone();
        lags.last_index = 5000;
        assert!(matches!(verdict(1000, &lags, &claim(30, 3)), Step::Wait(_)));

        let mut seated = joined;
        seated.members.insert(DirectoryId::from(30), member(3, true, Some(999)));
        assert_eq!(verdict(1000, &seated, &claim(30, 3)), Step::Nothing);
        // Its next empty disk replaces the one that holds the seat, by the usual rule.
        seated.members.insert(DirectoryId::from(30), member(3, true, Some(100)));
        assert_eq!(verdict(111, &seated, &claim(31, 3)), Step::AddLearner);
        seated.members.insert(DirectoryId::from(31), member(3, false, Some(1000)));
        assert_eq!(verdict(1000, &seated, &claim(31, 3)), Step::Replace(DirectoryId::from(30)));
        // A seat is not taken while another voter does not answer.
        seated.members.insert(DirectoryId::from(20), member(2, false, Some(999)));
        assert!(matches!(verdict(1000, &seated, &claim(20, 2)), Step::Wait(_)));
    }

    #[test]
    fn old_directory_of_a_pure_broker_is_removed_from_the_members() {
        let mut joined = view();
        joined.members.insert(DirectoryId::from(4), member(4, false, None));
        joined.members.insert(DirectoryId::from(40), member(4, false, Some(1000)));
        let claim = JoinRequest { voter: false, ..claim(40, 4) };
        assert_eq!(verdict(1000, &joined, &claim), Step::RemoveLearner(DirectoryId::from(4)));
    }
}
