//! The moves that spread partitions evenly, if the gain is worth it.

use std::collections::{BTreeMap, BTreeSet};

use crate::machine::OwnMove;
use crate::machine::balancing::due::candidates;
use crate::machine::balancing::target;
use ottla_metadata::balance::{Weighed, Weights, balance};
use ottla_metadata::heirs::lopsided;
use ottla_metadata::{Cause, Image};
use ottla_types::{NodeId, TopicId, TopicPartition};

/// Differences of fewer bytes are left alone.
const FEW_BYTES: u64 = 1_000_000_000;

/// What one broker has.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Load {
    replicas: u64,
    bytes: u64,
}

/// Returns the moves to a cluster in which every broker has its share. Partitions of the topics in `staying` keep
/// theirs. None if no broker is far below its share of replicas or bytes, and none would inherit most partitions of a
/// failed one, unless the cluster is in the middle of such a plan. Traffic alone begins no plan: it changes with the time of day.
pub fn spread(image: &Image, weights: &Weights, staying: &BTreeSet<TopicId>) -> Vec<OwnMove> {
    let candidates = candidates(image);
    let before: BTreeMap<TopicPartition, Weighed> = image
        .partitions()
        .map(|(topic, index, partition)| {
            let name = TopicPartition { topic: topic.name.clone(), partition: index };
            let weighed = weights.weigh(&name, target(partition));
            (name, weighed)
        })
        .collect();
    let nodes: Vec<NodeId> = candidates.iter().map(|broker| broker.node_id).collect();
    let loads = |replicas: &dyn Fn(&TopicPartition, &Weighed) -> Vec<NodeId>| {
        let mut loads: BTreeMap<NodeId, Load> =
            nodes.iter().map(|node| (*node, Load::default())).collect();
        for (name, partition) in &before {
            for node in replicas(name, partition) {
                if let Some(load) = loads.get_mut(&node) {
                    load.replicas += 1;
                    load.bytes += partition.bytes;
                }
            }
        }
        loads
    };
    let now = loads(&|_, partition| partition.replicas.clone());
    let lopsided_with = |new: &BTreeMap<TopicPartition, Vec<NodeId>>| {
        let all =
            before.iter().map(|(name, it)| (name, &new.get(name).unwrap_or(&it.replicas)[..]));
        lopsided(&candidates, all)
    };
    let lopsided_now = lopsided_with(&BTreeMap::new());
    let is_even = lopsided_now == 0 && !now.values().any(|load| is_far_below(*load, &now));
    if !image.balancing.is_spreading && is_even {
        return Vec::new();
    }
    let mut new = balance(&candidates, before.clone());
    new.retain(|name, _| {
        image.topic(&name.topic).is_some_and(|topic| !staying.contains(&topic.id))
    });
    let then = loads(&|name, partition| new.get(name).unwrap_or(&partition.replicas).clone());
    let is_worth_it = || {
        now.iter().any(|(node, load)| {
            let then = then.get(node).copied().unwrap_or_default();
            is_far_below(*load, &now) && gains(*load, then)
        })
    };
    if !image.balancing.is_spreading && !is_worth_it() && lopsided_with(&new) >= lopsided_now {
        return Vec::new();
    }
    new.into_iter()
        .filter_map(|(topic_partition, to)| {
            let from = before.get(&topic_partition)?.replicas.clone();
            Some(OwnMove { topic_partition, from, to: Some(to), cause: Cause::Balanced })
        })
        .collect()
}

/// True if the broker has less than half of its share of replicas or bytes.
fn is_far_below(load: Load, all: &BTreeMap<NodeId, Load>) -> bool {
    let brokers = all.len() as u64;
    let replicas: u64 = all.values().map(|load| load.replicas).sum();
    let bytes = all.values().map(|load| load.bytes).fold(0, u64::saturating_add) / brokers.max(1);
    load.replicas * 2 * brokers < replicas
        || (load.bytes < bytes / 2 && bytes - load.bytes >= FEW_BYTES)
}

/// True if the broker gets a good part of what it lacks.
fn gains(now: Load, then: Load) -> bool {
    then.replicas * 2 > now.replicas * 3
        || then.bytes.saturating_sub(now.bytes) >= FEW_BYTES.max(now.bytes / 2)
}
