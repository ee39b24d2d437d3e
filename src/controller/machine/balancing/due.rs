//! Decides what a cluster that balances itself has to do now. In doubt that is nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::machine::balancing::calm::Calm;
use crate::machine::balancing::{MOVES_AT_A_TIME, is_anybody_moving, target};
use crate::machine::replicas::may_hold;
use crate::machine::{BalanceStep, OwnMove};
use ottla_metadata::features::BALANCE_IS_STORED;
use ottla_metadata::placement::Candidate;
use ottla_metadata::spread::Spread;
use ottla_metadata::{BrokerRegistration, Cause, Image, Partition};
use ottla_types::{Monotonic, NodeId, TopicPartition};

/// How long the cluster waits before it acts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Patience {
    /// For how long nothing may have happened before partitions are spread anew.
    pub calm: Duration,
    /// For how long a broker is away before its replicas are re-created.
    pub away: Duration,
}

/// What is due.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Due {
    Nothing,
    /// A step that follows from the metadata alone.
    Step(BalanceStep),
    /// The cluster is calm: partitions may be spread anew.
    Spread,
}

/// Healing comes first: partitions are spread once all brokers that have any are in service.
pub fn due(image: &Image, calm: &Calm, patience: Patience, now: Monotonic) -> Due {
    if image.metadata_level() < BALANCE_IS_STORED || is_anybody_moving(image) {
        return Due::Nothing;
    }
    let given_up = given_up(image, calm, patience, now);
    if !given_up.is_empty() {
        return Due::Step(BalanceStep::Move(given_up));
    }
    let away = away(image);
    let is_lost = |node: &&NodeId| calm.away(**node, now).is_some_and(|away| away >= patience.away);
    let lost: BTreeSet<NodeId> = away.iter().filter(is_lost).copied().collect();
    let too_many = if are_too_many(image, &lost) { lost.clone() } else { BTreeSet::new() };
    if too_many != image.balancing.too_many_away {
        return Due::Step(BalanceStep::TooManyAway(too_many));
    }
    if !away.is_empty() {
        let moves = match are_too_many(image, &away) {
            true => Vec::new(),
            false => healing(image, &lost),
        };
        return if moves.is_empty() { Due::Nothing } else { Due::Step(BalanceStep::Move(moves)) };
    }
    let is_stopped = image.balancing.stopped_among.iter().eq(image.brokers.keys());
    if calm.lasts(now) < patience.calm || is_stopped { Due::Nothing } else { Due::Spread }
}

/// The brokers that are away and have replicas.
fn away(image: &Image) -> BTreeSet<NodeId> {
    let mut away: BTreeSet<NodeId> = BTreeSet::new();
    let absent: BTreeSet<NodeId> =
        image.brokers.values().filter(|it| !it.is_active()).map(|it| it.node_id).collect();
    if !absent.is_empty() {
        let replicas = image.partitions().flat_map(|(_, _, partition)| &partition.replicas);
        away.extend(replicas.filter(|node| absent.contains(node)));
    }
    away
}

/// True if half of the brokers are away, or all brokers of more than one rack. Then the network or the
/// power has failed, and copying everything would do harm.
fn are_too_many(image: &Image, away: &BTreeSet<NodeId>) -> bool {
    if away.len() < 2 {
        return false;
    }
    let counts =
        |broker: &&BrokerRegistration| broker.is_active() || away.contains(&broker.node_id);
    let all: Vec<&BrokerRegistration> =
        image.brokers.values().map(|broker| &**broker).filter(counts).collect();
    let mut racks: BTreeMap<&str, bool> = BTreeMap::new();
    for broker in &all {
        if let Some(rack) = broker.rack.as_deref() {
            *racks.entry(rack).or_insert(true) &= away.contains(&broker.node_id);
        }
    }
    let lost_racks = racks.values().filter(|is_lost| **is_lost).count();
    away.len() * 2 >= all.len() || lost_racks > 1
}

/// The cluster's own moves that lead nowhere, or are no longer needed.
fn given_up(image: &Image, calm: &Calm, patience: Patience, now: Monotonic) -> Vec<OwnMove> {
    let is_gone = |node: &NodeId| {
        image.broker(*node).is_none() || calm.away(*node, now).is_some_and(|it| it >= patience.away)
    };
    let is_needless = |partition: &Partition, cause: Cause| match cause {
        Cause::Healed(node) => {
            let is_back = image.broker(node).is_some_and(|broker| broker.is_active());
            is_back
                && partition.in_isr(node)
                && !partition.adding.iter().any(|node| partition.in_isr(*node))
        }
        _ => false,
    };
    let moves = image.own_moves().filter(|(_, partition, cause)| {
        partition.adding.iter().any(is_gone) || is_needless(partition, *cause)
    });
    let moves = moves.filter_map(|(place, partition, cause)| {
        let topic = image.topic_name(place.topic_id)?.clone();
        let topic_partition = TopicPartition { topic, partition: place.partition };
        Some(OwnMove { topic_partition, from: target(partition), to: None, cause })
    });
    moves.collect()
}

/// The next replicas that are made anew, of partitions that have lost one and still have a leader.
fn healing(image: &Image, lost: &BTreeSet<NodeId>) -> Vec<OwnMove> {
    let lost: Vec<NodeId> =
        lost.iter().copied().filter(|node| !image.balancing.leaves_alone(image, *node)).collect();
    let room = MOVES_AT_A_TIME.saturating_sub(image.own_moves().count());
    if lost.is_empty() || room == 0 {
        return Vec::new();
    }
    let candidates = candidates(image);
    let targets: Vec<Vec<NodeId>> =
        image.partitions().map(|(_, _, partition)| target(partition)).collect();
    let mut spread = Spread::new(&candidates, targets.iter().map(Vec::as_slice));
    let moves = image.partitions().filter_map(|(topic, index, partition)| {
        if partition.leader.is_none() || partition.is_reassigned() {
            return None;
        }
        let node = *lost.iter().find(|node| partition.is_replica(**node))?;
        let to = spread.replace(&partition.replicas, node)?;
        let topic_partition = TopicPartition { topic: topic.name.clone(), partition: index };
        let (from, cause) = (partition.replicas.clone(), Cause::Healed(node));
        Some(OwnMove { topic_partition, from, to: Some(to), cause })
    });
    moves.take(room).collect()
}

/// The brokers that may get replicas.
pub(super) fn candidates(image: &Image) -> Vec<Candidate> {
    let may_get = |broker: &&BrokerRegistration| {
        may_hold(broker)
            && !broker.is_cordoned()
            && !image.balancing.leaves_alone(image, broker.node_id)
    };
    let brokers = image.brokers.values().map(|broker| &**broker).filter(may_get);
    brokers
        .map(|broker| Candidate {
            node_id: broker.node_id,
            rack: broker.rack.clone(),
            active: true,
        })
        .collect()
}
