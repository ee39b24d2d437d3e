//! Changes of the quorum's voters, in words. They are stored as notices, which nodes of 0.2.0 know.
//! So the beginnings of these sentences are stored data, and must stay as they are.

use std::collections::BTreeMap;

use ottla_types::{DirectoryId, NodeId};

/// The voters, each with its metadata directory.
pub type Voters = BTreeMap<NodeId, DirectoryId>;

/// A sentence for each controller that has got or lost a vote, or votes with another directory.
pub fn voter_changes(before: &Voters, now: &Voters) -> Vec<String> {
    let lost = before.keys().filter(|node| !now.contains_key(node));
    let got = now.iter().filter_map(|(node, directory)| match before.get(node) {
        None => Some(format!("controller {node} is a voter now; {}", listed(now))),
        Some(known) if known == directory => None,
        Some(known) => Some(format!(
            "controller {node} votes with the new metadata directory {directory} instead of {known}"
        )),
    });
    got.chain(lost.map(|node| lost_vote(*node, now))).collect()
}

/// The sentence for a controller that is not among the voters any more.
pub fn lost_vote(node: NodeId, now: &Voters) -> String {
    format!("{}{}", lost_vote_beginning(node), listed(now))
}

/// True if the notice says that this controller has lost its vote.
pub(super) fn is_lost_vote(notice: &str, node: NodeId) -> bool {
    notice.starts_with(&lost_vote_beginning(node))
}

/// True if the notice is about a controller, and not about access.
pub(super) fn is_about_controller(notice: &str) -> bool {
    let rest = notice.strip_prefix("controller ");
    rest.is_some_and(|rest| rest.starts_with(|first: char| first.is_ascii_digit()))
}

fn lost_vote_beginning(node: NodeId) -> String {
    format!("controller {node} is no voter any more; ")
}

fn listed(voters: &Voters) -> String {
    let nodes: Vec<String> = voters.keys().map(NodeId::to_string).collect();
    format!("voters: {}", nodes.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn voters(voters: &[(i32, u64)]) -> Voters {
        voters.iter().map(|(node, disk)| (NodeId(*node), DirectoryId::from(*disk))).collect()
    }

    #[test]
    fn each_change_of_the_voters_has_a_sentence_about_its_controller() {
        let before = voters(&[(1, 1), (2, 2)]);
        for (now, expected) in [
            (&[(1, 1), (2, 2)][..], None),
            (&[(1, 1), (2, 2), (3, 3)], Some("controller 3 is a voter now; voters: 1, 2, 3")),
            (&[(2, 2)], Some("controller 1 is no voter any more; voters: 2")),
            (&[(1, 1), (2, 20)], Some("controller 2 votes with the new metadata directory ")),
        ] {
            let found = voter_changes(&before, &voters(now));
            assert_eq!(found.len(), usize::from(expected.is_some()), "{found:?}");
            for (sentence, expected) in found.iter().zip(expected) {
                assert!(sentence.starts_with(expected), "{sentence}");
                assert!(is_about_controller(sentence), "{sentence}");
                assert_eq!(is_lost_vote(sentence, NodeId(1)), now.len() == 1, "{sentence}");
            }
        }
        assert!(!is_about_controller("controller_mutation_rate of user ada: none → 1"));
    }
}
