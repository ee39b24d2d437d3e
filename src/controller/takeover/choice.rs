//! Says whose log of Kafka's has everything that was committed. No disk knows the committed end, so
//! this is Raft's rule for elections: the greatest log among a majority of its own voters.

use std::cmp::Reverse;

use crate::kafka_metadata::KafkaVoter;
use crate::peer::message::KafkaLog;
use ottla_types::{DirectoryId, NodeId};

/// A controller's log of Kafka's.
#[derive(Debug, Clone)]
pub(super) struct Offer {
    pub node_id: NodeId,
    pub directory_id: DirectoryId,
    pub log: KafkaLog,
}

/// Returns the greatest log; among equals that of the lowest node, which needs no fetching.
pub(super) fn greatest(offers: &[Offer]) -> Option<&Offer> {
    offers.iter().max_by_key(|offer| (offer.log.position, Reverse(offer.node_id)))
}

/// Checks that a majority of Kafka's voters, as `greatest` knows them, have brought their logs.
/// `listed` stands in if it knows none. The error says what is missing.
pub(super) fn check_majority(
    greatest: &Offer,
    offers: &[Offer],
    listed: &[NodeId],
) -> Result<(), String> {
    let by_id = |&node_id: &NodeId| KafkaVoter { node_id, directory_id: None, address: None };
    let voters = match greatest.log.voters.is_empty() {
        true => listed.iter().map(by_id).collect(),
        false => greatest.log.voters.clone(),
    };
    // Rule `quorum`: with another disk, the same node is another voter.
    let has_brought = |voter: &&KafkaVoter| {
        offers.iter().any(|offer| {
            offer.node_id == voter.node_id
                && voter.directory_id.is_none_or(|directory| directory == offer.directory_id)
        })
    };
    let missing = voters.iter().filter(|voter| !has_brought(voter));
    let missing: Vec<String> = missing.map(|voter| voter.node_id.to_string()).collect();
    let (all, needed) = (voters.len(), voters.len() / 2 + 1);
    let brought = all - missing.len();
    if brought >= needed {
        return Ok(());
    }
    Err(format!(
        "Kafka's metadata has come from {brought} of its {all} voters, and {needed} are needed: fewer may \
         lack changes that were committed. Missing: node {}. Start them as controllers, on the \
         directories that Kafka used",
        missing.join(", ")
    ))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use crate::kafka_metadata::KafkaPosition;
    use ottla_types::{LeaderEpoch, Offset};

    /// Node, last epoch, end, and the voters with their directories. Node n lies in directory n.
    type Log = (i32, i32, i64, &'static [(i32, Option<u64>)]);

    fn chosen(logs: &[Log], listed: &[i32]) -> Option<i32> {
        let voter = |&(node, directory): &(i32, Option<u64>)| KafkaVoter {
            node_id: NodeId(node),
            directory_id: directory.map(DirectoryId::from),
            address: None,
        };
        let offer = |&(node, epoch, end, voters): &Log| Offer {
            node_id: NodeId(node),
            directory_id: DirectoryId::from(u64::try_from(node).unwrap()),
            log: KafkaLog {
                position: KafkaPosition { last_epoch: LeaderEpoch(epoch), end: Offset(end) },
                voters: voters.iter().map(voter).collect(),
            },
        };
        let offers: Vec<Offer> = logs.iter().map(offer).collect();
        let listed: Vec<NodeId> = listed.iter().copied().map(NodeId).collect();
        let greatest = greatest(&offers)?;
        check_majority(greatest, &offers, &listed).ok().map(|()| greatest.node_id.0)
    }

    #[test]
    fn rule_takeover_chooses_the_greatest_log_among_a_majority_of_its_voters() {
        const THREE: &[(i32, Option<u64>)] = &[(1, None), (2, None), (3, None)];
        const ALONE: &[(i32, Option<u64>)] = &[(1, Some(1))];
        const OTHER_DISK: &[(i32, Option<u64>)] = &[(1, Some(1)), (2, Some(20)), (3, Some(3))];
        type Case = (&'static str, &'static [Log], &'static [i32], Option<i32>);
        let cases: [Case; 9] = [
            ("the longer", &[(1, 3, 8, THREE), (2, 3, 9, THREE)], &[1, 2], Some(2)),
            ("the later epoch", &[(1, 4, 5, THREE), (2, 3, 9, THREE)], &[1, 2], Some(1)),
            ("equal", &[(1, 3, 9, THREE), (2, 3, 9, THREE)], &[1, 2], Some(1)),
            ("struck from the list", &[(1, 3, 9, THREE)], &[1], None),
            ("no voter", &[(1, 3, 9, THREE), (4, 3, 9, THREE)], &[1, 4], None),
            ("too few of the listed", &[(1, 3, 9, &[])], &[1, 2], None),
            ("enough of the listed", &[(1, 3, 9, &[]), (3, 3, 9, &[])], &[1, 2, 3], Some(1)),
            ("another disk", &[(1, 3, 9, OTHER_DISK), (2, 3, 9, OTHER_DISK)], &[1, 2], None),
            ("newer voters", &[(1, 1, 4, ALONE), (2, 3, 9, OTHER_DISK)], &[1, 2], None),
        ];
        for (name, logs, listed, expected) in cases {
            assert_eq!(chosen(logs, listed), expected, "{name}");
        }
    }
}
