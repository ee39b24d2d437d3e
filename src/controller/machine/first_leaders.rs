//! The first leaders of partitions that were taken over from Kafka (rule `takeover`).

use std::collections::BTreeMap;

use crate::machine::candidates::{Candidate, away};
use crate::machine::settings::Settings;
use crate::machine::situation::Situation;
use ottla_metadata::{Cause, Image, LeaderRecoveryState, Partition, Topic, election};
use ottla_types::{LeaderEpoch, NodeId, Offset};

/// The end of a log that has never had a leader or a record.
const BLANK: (LeaderEpoch, Offset) = (LeaderEpoch::NONE, Offset::ZERO);

/// Elects the replica with the greatest (last epoch, log end), once all that were in sync or eligible
/// in Kafka have reported, and all others that run. An unregistered broker was given up by an
/// administrator. Returns none while the partition has to wait.
pub(super) fn elect(
    situation: &Situation<'_>,
    topic: &Topic,
    partition: &Partition,
    candidates: &[Candidate],
) -> Option<(Partition, Cause)> {
    let mut is_any_away = false;
    for node in away(situation.image, partition, candidates) {
        let broker = situation.image.broker(node)?;
        // Before Kafka 3.7 replicas had no directories. Their brokers are about to name them.
        let is_unplaced = broker.is_active() && !broker.has_offline_directories;
        if partition.last_known_elr.contains(&node) || is_unplaced {
            return None;
        }
        is_any_away = true;
    }
    let greatest = candidates.iter().map(|it| it.end).max()?;
    // The last leader's log has at least its epoch. So that broker has come with an empty disk, and
    // the records are elsewhere.
    if greatest == BLANK && is_any_away {
        return None;
    }
    let in_sync = candidates.iter().filter(|it| it.was_in_sync).map(|it| it.end).max();
    // A log with a later epoch may be a dead branch. Only the last leader's epoch would show that, and Kafka
    // forgets an epoch without records.
    let is_doubtful =
        in_sync.is_none_or(|(epoch, _)| epoch != LeaderEpoch::NONE && epoch < greatest.0);
    if is_doubtful && !Settings::of(situation, topic).unclean_leader_election() {
        return None;
    }
    let equals = || candidates.iter().filter(|it| it.end == greatest);
    let isr: Vec<NodeId> = equals().filter(|it| it.was_in_sync).map(|it| it.node).collect();
    let Some(&leader) = isr.first() else {
        // Those that were in sync have less than one that was not: records may be lost.
        let leader = equals().next()?.node;
        return Some((election::recover(partition, leader), Cause::UncleanRecovery(leader)));
    };
    let recovery = LeaderRecoveryState::Recovered;
    let next = Partition { isr, recovery, ..election::recover(partition, leader) };
    Some((next, Cause::Unfenced(leader)))
}

/// Returns the brokers out of service that keep partitions from their first leaders, each with the
/// number of those partitions.
pub fn awaited_brokers(image: &Image) -> BTreeMap<NodeId, usize> {
    let is_away = |node: &NodeId| image.broker(*node).is_some_and(|broker| !broker.is_active());
    let mut awaited = BTreeMap::new();
    for (topic, index, partition) in image.partitions() {
        if !image.awaits_first_leader(topic.id, index) {
            continue;
        }
        let members = &partition.last_known_elr;
        let needed = if members.iter().any(is_away) { members } else { &partition.replicas };
        for node in needed.iter().copied().filter(is_away) {
            *awaited.entry(node).or_default() += 1;
        }
    }
    awaited
}
