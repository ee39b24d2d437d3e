//! The first leaders of partitions that were taken over from Kafka (rule `takeover`).

use std::collections::BTreeMap;

use crate::machine::settings::Settings;
use crate::machine::situation::{LogEnds, Situation};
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
    ends: &LogEnds,
) -> Option<(Partition, Cause)> {
    let was_in_sync = |node: &NodeId| partition.last_known_elr.contains(node);
    let (mut reported, mut is_any_away) = (Vec::new(), false);
    for &node in &partition.replicas {
        let Some(broker) = situation.image.broker(node) else { continue };
        if election::is_active_replica(situation.image, partition, node) {
            let end = ends.get(&node).filter(|end| end.broker_epoch == broker.broker_epoch)?;
            reported.push((node, (end.last_epoch, end.log_end)));
            continue;
        }
        // Before Kafka 3.7 replicas had no directories. Their brokers are about to name them.
        let is_unplaced = broker.is_active() && !broker.has_offline_directories;
        if was_in_sync(&node) || is_unplaced {
            return None;
        }
        is_any_away = true;
    }
    let greatest = reported.iter().map(|(_, end)| *end).max()?;
    // The last leader's log has at least its epoch. So that broker has come with an empty disk, and
    // the records are elsewhere.
    if greatest == BLANK && is_any_away {
        return None;
    }
    let is_heard = reported.iter().any(|(node, _)| was_in_sync(node));
    if !is_heard && !Settings::of(situation, topic).unclean_leader_election() {
        return None;
    }
    let equals = reported.iter().filter(|(_, end)| *end == greatest).map(|(node, _)| *node);
    let (isr, others): (Vec<NodeId>, Vec<NodeId>) = equals.partition(was_in_sync);
    let Some(&leader) = isr.first() else {
        // Those that were in sync have less than one that was not: records may be lost.
        let leader = *others.first()?;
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
