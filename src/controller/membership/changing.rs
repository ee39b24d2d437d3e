//! The rules by which the leader changes the quorum for an administrator. A change that would leave
//! fewer healthy voters than a majority is refused: nothing could undo it.

use std::collections::BTreeSet;

use openraft::ChangeMembers;

use crate::machine::ControllerRefusal;
use crate::membership::view::{Member, MembershipOptions, View};
use crate::peer::message::QuorumChange;
use crate::raft::types::MemberNode;
use ottla_types::{DirectoryId, ErrorCode, Monotonic, NodeId};

/// The answer to an administrator's request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Verdict {
    Change {
        change: ChangeMembers<DirectoryId, MemberNode>,
        /// True if voters that leave go on as learners.
        retain: bool,
    },
    /// The reason why it cannot be done yet.
    Wait(String),
    Refuse(ControllerRefusal),
}

/// Decides on a change. `only_brokers` are the members that cannot vote.
pub(super) fn judge(
    options: &MembershipOptions,
    now: Monotonic,
    view: &View,
    only_brokers: &BTreeSet<DirectoryId>,
    change: &QuorumChange,
) -> Verdict {
    let verdict = match *change {
        QuorumChange::AddVoter { node_id, directory_id } => {
            if only_brokers.contains(&directory_id) {
                let message = format!(
                    "node {node_id} is only a broker: give it process.roles=broker,controller and \
                     a controller listener first"
                );
                Err(ControllerRefusal::new(ErrorCode::InvalidRequest, message))
            } else {
                add_voter(view, node_id, directory_id)
            }
        }
        QuorumChange::RemoveVoter { node_id, directory_id } => {
            remove_voter(options, now, view, node_id, directory_id)
        }
        QuorumChange::Forget { node_id } => forget(options, now, view, node_id),
    };
    let verdict = verdict.unwrap_or_else(Verdict::Refuse);
    match &verdict {
        Verdict::Change { change, .. } => match too_few(options, now, view, change) {
            Some(refusal) => Verdict::Refuse(refusal),
            None => verdict,
        },
        Verdict::Wait(_) | Verdict::Refuse(_) => verdict,
    }
}

fn add_voter(
    view: &View,
    node_id: NodeId,
    directory_id: DirectoryId,
) -> Result<Verdict, ControllerRefusal> {
    if let Some((voting, _)) = view.of_node(node_id).find(|(_, member)| member.voter) {
        let message = match *voting == directory_id {
            true => format!("controller {node_id} is a voter already"),
            false => format!(
                "controller {node_id} is a voter already, with the metadata directory {voting}: \
                 remove that one first"
            ),
        };
        return Err(ControllerRefusal::new(ErrorCode::DuplicateVoter, message));
    }
    let Some(member) = view.members.get(&directory_id).filter(|it| !it.node.is_given_up()) else {
        return Ok(Verdict::Wait(format!(
            "controller {node_id} with the metadata directory {directory_id} has not joined the \
             cluster: start it first"
        )));
    };
    if member.node.node_id != node_id {
        let other = member.node.node_id;
        let message = format!("the metadata directory {directory_id} belongs to node {other}");
        return Err(ControllerRefusal::new(ErrorCode::InvalidRequest, message));
    }
    if view.lags(member) {
        ottla_types::reached!("controller: a new voter must catch up first");
        return Ok(Verdict::Wait(format!("controller {node_id} has to catch up first")));
    }
    let change = ChangeMembers::AddVoterIds(BTreeSet::from([directory_id]));
    Ok(Verdict::Change { change, retain: true })
}

fn remove_voter(
    options: &MembershipOptions,
    now: Monotonic,
    view: &View,
    node_id: NodeId,
    directory_id: DirectoryId,
) -> Result<Verdict, ControllerRefusal> {
    let found = view.members.get(&directory_id);
    let Some(member) = found.filter(|it| it.voter && it.node.node_id == node_id) else {
        let message = format!(
            "controller {node_id} with the metadata directory {directory_id} is not a voter"
        );
        return Err(ControllerRefusal::new(ErrorCode::VoterNotFound, message));
    };
    if view.members.values().filter(|member| member.voter).count() == 1 {
        let message = format!("controller {node_id} is the only voter: add another one first");
        return Err(ControllerRefusal::new(ErrorCode::InvalidRequest, message));
    }
    // One that runs goes on as an observer; one that is gone would only be waited for.
    let retain = member.is_healthy(options, now);
    let change = ChangeMembers::RemoveVoters(BTreeSet::from([directory_id]));
    Ok(Verdict::Change { change, retain })
}

fn forget(
    options: &MembershipOptions,
    now: Monotonic,
    view: &View,
    node_id: NodeId,
) -> Result<Verdict, ControllerRefusal> {
    let members: Vec<(&DirectoryId, &Member)> = view.of_node(node_id).collect();
    let has_vote = members.iter().any(|(_, member)| member.voter);
    if !has_vote && members.iter().any(|(_, member)| member.is_healthy(options, now)) {
        return Ok(Verdict::Wait(format!("node {node_id} is running: stop it first")));
    }
    let message = if members.iter().any(|(_, member)| member.itself) {
        "Controller cannot unregister itself while it is active.".to_owned()
    } else if has_vote {
        format!(
            "controller {node_id} is a voter: remove it first with 'ottla metadata-quorum \
             remove-controller'"
        )
    } else if members.is_empty() {
        let message = format!("Controller ID {node_id} is not currently registered.");
        return Err(ControllerRefusal::new(ErrorCode::ControllerIdNotRegistered, message));
    } else {
        let gone = members.into_iter().map(|(directory_id, _)| *directory_id).collect();
        return Ok(Verdict::Change { change: ChangeMembers::RemoveNodes(gone), retain: true });
    };
    Err(ControllerRefusal::new(ErrorCode::InvalidRequest, message))
}

/// Refuses a change after which no majority of the voters would be healthy.
fn too_few(
    options: &MembershipOptions,
    now: Monotonic,
    view: &View,
    change: &ChangeMembers<DirectoryId, MemberNode>,
) -> Option<ControllerRefusal> {
    let (added, removed) = match change {
        ChangeMembers::AddVoterIds(added) => (added.clone(), BTreeSet::new()),
        ChangeMembers::RemoveVoters(removed) => (BTreeSet::new(), removed.clone()),
        _ => return None,
    };
    let votes = |directory_id: &DirectoryId, member: &Member| {
        (member.voter || added.contains(directory_id)) && !removed.contains(directory_id)
    };
    let then: Vec<&Member> =
        view.members.iter().filter(|(id, it)| votes(id, it)).map(|(_, member)| member).collect();
    let silent: Vec<String> = then
        .iter()
        .filter(|member| !member.is_healthy(options, now))
        .map(|member| member.node.node_id.to_string())
        .collect();
    (silent.len() * 2 >= then.len()).then(|| {
        ottla_types::reached!("controller: a voter change would lose the majority");
        let message = format!(
            "of the {} voters that there would be, {} would not answer, and the rest is no \
             majority: start them first, or remove them instead",
            then.len(),
            silent.join(", ")
        );
        ControllerRefusal::new(ErrorCode::InvalidRequest, message)
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use std::time::Duration;

    use super::*;

    const NOW: Monotonic = Monotonic(Duration::from_secs(1_000));

    /// A member that answered a moment ago, or not for long.
    fn member(id: i32, voter: bool, answers: bool) -> (DirectoryId, Member) {
        let node = MemberNode { node_id: NodeId(id), host: "h".to_owned(), port: 9 };
        let last_response = Some(Monotonic(Duration::from_secs(if answers { 999 } else { 100 })));
        let itself = id == 1;
        let directory_id = DirectoryId::from(u64::from(id.unsigned_abs()));
        (directory_id, Member { node, voter, itself, last_response, matching: Some(500) })
    }

    /// Node 1 leads. Each voter and learner is given with whether it answers.
    fn view(voters: &[(i32, bool)], learners: &[(i32, bool)]) -> View {
        let voters = voters.iter().map(|(id, answers)| member(*id, true, *answers));
        let learners = learners.iter().map(|(id, answers)| member(*id, false, *answers));
        View {
            members: voters.chain(learners).collect(),
            last_index: 500,
            leader_since: Monotonic::default(),
            claimed_at: NOW,
            last_replacement: None,
        }
    }

    fn verdict(view: &View, change: QuorumChange) -> Verdict {
        let only_brokers = BTreeSet::from([DirectoryId::from(7)]);
        judge(&MembershipOptions::default(), NOW, view, &only_brokers, &change)
    }

    fn add(id: i32, directory: u64) -> QuorumChange {
        let directory_id = DirectoryId::from(directory);
        QuorumChange::AddVoter { node_id: NodeId(id), directory_id }
    }

    fn remove(id: i32, directory: u64) -> QuorumChange {
        let directory_id = DirectoryId::from(directory);
        QuorumChange::RemoveVoter { node_id: NodeId(id), directory_id }
    }

    /// The code of a refusal, and whether its text has `says`.
    fn refuses(view: &View, change: QuorumChange, code: ErrorCode, says: &str) {
        match verdict(view, change.clone()) {
            Verdict::Refuse(refusal) => {
                assert_eq!(refusal.code, code, "{change:?}");
                assert!(refusal.message.contains(says), "{change:?}: {}", refusal.message);
            }
            other => panic!("{change:?}: {other:?}"),
        }
    }

    const ALL: &[(i32, bool)] = &[(1, true), (2, true), (3, true)];

    #[test]
    fn a_controller_becomes_a_voter_once_it_has_caught_up() {
        let mut view = view(ALL, &[(4, true), (7, true)]);
        let ids = BTreeSet::from([DirectoryId::from(4)]);
        let change = ChangeMembers::AddVoterIds(ids);
        assert_eq!(verdict(&view, add(4, 4)), Verdict::Change { change, retain: true });
        assert!(matches!(verdict(&view, add(5, 5)), Verdict::Wait(_)), "not started");
        refuses(&view, add(2, 2), ErrorCode::DuplicateVoter, "a voter already");
        refuses(&view, add(2, 20), ErrorCode::DuplicateVoter, "remove that one first");
        refuses(&view, add(5, 4), ErrorCode::InvalidRequest, "belongs to node 4");
        refuses(&view, add(7, 7), ErrorCode::InvalidRequest, "only a broker");
        view.last_index = 5_000;
        assert!(matches!(verdict(&view, add(4, 4)), Verdict::Wait(_)), "it lags");
    }

    #[test]
    fn a_removed_voter_goes_on_as_an_observer_if_it_runs() {
        let view = view(&[(1, true), (2, true), (3, false)], &[]);
        for (id, retain) in [(1, true), (3, false)] {
            let directory = u64::from(id as u32);
            let gone = BTreeSet::from([DirectoryId::from(directory)]);
            let expected = Verdict::Change { change: ChangeMembers::RemoveVoters(gone), retain };
            match id {
                3 => assert_eq!(verdict(&view, remove(id, directory)), expected),
                // Then 2 and 3 would be left, of which one answers.
                _ => refuses(&view, remove(id, directory), ErrorCode::InvalidRequest, "majority"),
            }
        }
        refuses(&view, remove(2, 20), ErrorCode::VoterNotFound, "is not a voter");
        refuses(&view, remove(4, 4), ErrorCode::VoterNotFound, "is not a voter");
    }

    #[test]
    fn no_change_leaves_the_quorum_without_a_majority() {
        let half = view(&[(1, true), (2, false)], &[(4, true), (5, false)]);
        refuses(&half, remove(1, 1), ErrorCode::InvalidRequest, "2 would not answer");
        refuses(&half, add(5, 5), ErrorCode::InvalidRequest, "2, 5 would not answer");
        assert!(matches!(verdict(&half, add(4, 4)), Verdict::Change { .. }));
        assert!(matches!(verdict(&half, remove(2, 2)), Verdict::Change { .. }));
        refuses(&view(&[(1, true)], &[]), remove(1, 1), ErrorCode::InvalidRequest, "the only");
    }

    #[test]
    fn only_a_non_voter_that_is_gone_can_be_unregistered() {
        let view = view(ALL, &[(4, true), (5, false)]);
        let forget = |id| QuorumChange::Forget { node_id: NodeId(id) };
        let gone = ChangeMembers::RemoveNodes(BTreeSet::from([DirectoryId::from(5)]));
        assert_eq!(verdict(&view, forget(5)), Verdict::Change { change: gone, retain: true });
        refuses(&view, forget(1), ErrorCode::InvalidRequest, "while it is active");
        refuses(&view, forget(2), ErrorCode::InvalidRequest, "remove it first");
        assert!(matches!(verdict(&view, forget(4)), Verdict::Wait(_)), "it runs");
        refuses(&view, forget(9), ErrorCode::ControllerIdNotRegistered, "not currently registered");
    }
}
