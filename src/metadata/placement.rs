//! Chooses the brokers for new replicas. Leaders and replicas are spread evenly over brokers, and
//! the replicas of a partition over racks. A broker's partitions have many different followers, so that its
//! failure spreads its load. The result depends only on the input and the seed, which
//! breaks ties.

use std::collections::BTreeMap;

use ottla_types::NodeId;
use ottla_types::random::mix;

/// A broker that replicas may be placed on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Candidate {
    pub node_id: NodeId,
    pub rack: Option<String>,
    /// True if the broker can lead now. Other brokers get replicas only if too few can, and then
    /// also their share of preferred leaderships, for when they are back.
    pub active: bool,
}

/// Returns the rack of a broker; none if it has none, or is no candidate.
pub(super) fn rack(candidates: &[Candidate], node: NodeId) -> Option<&str> {
    candidates.iter().find(|broker| broker.node_id == node)?.rack.as_deref()
}

/// The reason why replicas cannot be placed, in Kafka's words.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PlacementError {
    /// The replication factor is not positive.
    #[error("Invalid replication factor {0}: the replication factor must be positive.")]
    NotPositive(i16),
    /// No broker that may get replicas can lead.
    #[error("All brokers are currently fenced, or have all their log directories cordoned.")]
    AllFenced,
    /// More replicas than brokers that may get some.
    #[error(
        "The target replication factor of {wanted} cannot be reached because only {registered} broker(s) are registered \
         or some brokers have all their log directories cordoned."
    )]
    TooFewBrokers {
        /// The requested replication factor.
        wanted: i16,
        /// The number of registered brokers that may get replicas.
        registered: usize,
    },
}

struct Counted {
    node_id: NodeId,
    rack: usize,
    active: bool,
    leaders: usize,
    replicas: usize,
    /// How many of its partitions each other broker follows, and how many as the first follower, which leads next.
    followers: BTreeMap<usize, usize>,
    heirs: BTreeMap<usize, usize>,
}

/// Returns the replicas of `partitions` new partitions, the preferred leader of each first.
pub fn place(
    candidates: &[Candidate],
    partitions: usize,
    replication_factor: i16,
    seed: u64,
) -> Result<Vec<Vec<NodeId>>, PlacementError> {
    let wanted = usize::try_from(replication_factor).unwrap_or(0);
    if wanted == 0 {
        return Err(PlacementError::NotPositive(replication_factor));
    }
    if !candidates.iter().any(|candidate| candidate.active) {
        return Err(PlacementError::AllFenced);
    }
    if wanted > candidates.len() {
        let registered = candidates.len();
        return Err(PlacementError::TooFewBrokers { wanted: replication_factor, registered });
    }
    let mut brokers = shuffled(candidates, seed);
    let place = |index: usize| {
        place_one(&mut brokers, wanted, mix(seed ^ (index / candidates.len()) as u64))
    };
    Ok((0..partitions).map(place).collect())
}

/// The brokers in an order that depends on the seed and breaks ties.
fn shuffled(candidates: &[Candidate], seed: u64) -> Vec<Counted> {
    let mut racks: BTreeMap<&Option<String>, usize> = BTreeMap::new();
    for candidate in candidates {
        let next = racks.len();
        racks.entry(&candidate.rack).or_insert(next);
    }
    let mut brokers: Vec<Counted> = candidates
        .iter()
        .map(|candidate| Counted {
            node_id: candidate.node_id,
            rack: racks[&candidate.rack],
            active: candidate.active,
            leaders: 0,
            replicas: 0,
            followers: BTreeMap::new(),
            heirs: BTreeMap::new(),
        })
        .collect();
    brokers.sort_by_key(|broker| broker.node_id);
    let mut state = seed;
    for last in (1..brokers.len()).rev() {
        state = mix(state);
        let other = usize::try_from(state % (last as u64 + 1)).unwrap_or(0);
        brokers.swap(last, other);
    }
    brokers
}

/// `round` changes once all brokers have got a leadership. The last of a round get the followers that are left, so
/// that must be other brokers each time.
fn place_one(brokers: &mut [Counted], wanted: usize, round: u64) -> Vec<NodeId> {
    let mut chosen: Vec<usize> = Vec::with_capacity(wanted);
    let needs_all = wanted > brokers.iter().filter(|broker| broker.active).count();
    let leader = (0..brokers.len()).filter(|&index| brokers[index].active || needs_all).min_by_key(
        |&index| (brokers[index].leaders, brokers[index].replicas, mix(round ^ index as u64)),
    );
    let Some(leader) = leader else { return Vec::new() };
    brokers[leader].leaders += 1;
    brokers[leader].replicas += 1;
    chosen.push(leader);
    while chosen.len() < wanted {
        let in_rack = |rack| chosen.iter().filter(|&&other| brokers[other].rack == rack).count();
        // A broker with few leaderships will soon get a replica by leading.
        let next =
            (0..brokers.len()).filter(|index| !chosen.contains(index)).min_by_key(|&index| {
                let broker = &brokers[index];
                let due = std::cmp::Reverse(broker.leaders);
                let followed = brokers[leader].followers.get(&index).copied();
                (!broker.active, in_rack(broker.rack), broker.replicas, followed, due)
            });
        let Some(next) = next else { break };
        brokers[next].replicas += 1;
        *brokers[leader].followers.entry(next).or_default() += 1;
        chosen.push(next);
    }
    let heirs = &brokers[leader].heirs;
    chosen[1..].sort_by_key(|index| (!brokers[*index].active, heirs.get(index)));
    if let Some(heir) = chosen.get(1) {
        *brokers[leader].heirs.entry(*heir).or_default() += 1;
    }
    chosen.into_iter().map(|index| brokers[index].node_id).collect()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use proptest::prelude::*;

    use super::*;

    fn candidates(racks: &[usize]) -> Vec<Candidate> {
        (1..)
            .zip(racks)
            .map(|(node, rack)| Candidate {
                node_id: NodeId(node),
                rack: Some(format!("rack-{rack}")),
                active: true,
            })
            .collect()
    }

    fn spread(counts: &BTreeMap<NodeId, usize>, brokers: usize) -> usize {
        let least = if counts.len() < brokers { 0 } else { *counts.values().min().unwrap() };
        counts.values().max().unwrap() - least
    }

    #[test]
    fn partitions_of_a_dead_broker_go_to_many_others() {
        for (nodes, racks, factor) in
            [(3, 1, 3), (6, 3, 3), (12, 1, 3), (12, 3, 3), (12, 1, 2), (12, 2, 2), (30, 3, 3)]
        {
            let brokers = candidates(&(0..nodes).map(|i| i % racks).collect::<Vec<_>>());
            for seed in 0..10 {
                let mut inherited = BTreeMap::new();
                for replicas in place(&brokers, 30 * nodes, factor, seed).unwrap() {
                    *inherited.entry((replicas[0], replicas[1])).or_insert(0) += 1;
                }
                let others = if racks == 1 { nodes - 1 } else { nodes - nodes / racks };
                let (most, fair) = (*inherited.values().max().unwrap(), 30usize.div_ceil(others));
                assert!(
                    most <= fair + 2,
                    "{most} with {nodes} brokers, {racks} racks, factor {factor}"
                );
            }
        }
    }

    proptest! {
        #[test]
        fn placement_over_equal_racks_balances_leaders_and_replicas(
            racks in 1usize..5, each in 1usize..4, factor in 1i16..6, partitions in 1usize..40, seed: u64,
        ) {
            let nodes = racks * each;
            prop_assume!(factor as usize <= nodes);
            let brokers = candidates(&(0..nodes).map(|i| i % racks).collect::<Vec<_>>());
            let placed = place(&brokers, partitions, factor, seed).unwrap();
            let (mut leaders, mut replicas) = (BTreeMap::new(), BTreeMap::new());
            for partition in &placed {
                *leaders.entry(partition[0]).or_insert(0) += 1;
                for node in partition {
                    *replicas.entry(*node).or_insert(0) += 1;
                }
            }
            prop_assert!(spread(&leaders, nodes) <= 1, "leaders {leaders:?}");
            // Leaders are balanced first. If leaders and replicas cannot both be even, the leaders
            // are.
            prop_assert!(spread(&replicas, nodes) <= 2, "replicas {replicas:?}");
        }

        #[test]
        fn racks_are_distinct_where_possible_and_leaders_balanced(
            racks in prop::collection::vec(0usize..4, 1..9), factor in 1i16..5,
            partitions in 1usize..30, seed: u64,
        ) {
            prop_assume!(factor as usize <= racks.len());
            let brokers = candidates(&racks);
            let rack_of = |node: NodeId| racks[node.0 as usize - 1];
            let distinct = racks.iter().collect::<std::collections::BTreeSet<_>>().len();
            let mut leaders = BTreeMap::new();
            for partition in place(&brokers, partitions, factor, seed).unwrap() {
                *leaders.entry(partition[0]).or_insert(0) += 1;
                let nodes: std::collections::BTreeSet<_> = partition.iter().collect();
                prop_assert_eq!(nodes.len(), factor as usize);
                let used: std::collections::BTreeSet<_> =
                    partition.iter().map(|&node| rack_of(node)).collect();
                prop_assert_eq!(used.len(), distinct.min(factor as usize));
            }
            prop_assert!(spread(&leaders, racks.len()) <= 1);
        }

        #[test]
        fn a_fenced_broker_is_used_only_where_needed_and_has_its_share_there(
            active in prop::collection::vec(any::<bool>(), 1..7), factor in 1i16..6, seed: u64,
        ) {
            let brokers: Vec<Candidate> = (1..).zip(&active).map(|(node, &active)| Candidate {
                node_id: NodeId(node), rack: None, active,
            }).collect();
            let alive = active.iter().filter(|&&a| a).count();
            match place(&brokers, 30, factor, seed) {
                Ok(placed) => {
                    let mut first = BTreeMap::new();
                    for partition in placed {
                        *first.entry(partition[0]).or_insert(0) += 1;
                        let used = partition.iter().filter(|n| !active[n.0 as usize - 1]).count();
                        prop_assert_eq!(used, (factor as usize).saturating_sub(alive));
                    }
                    let sharing = if factor as usize > alive { active.len() } else { alive };
                    prop_assert!(spread(&first, sharing) <= 1, "preferred leaders {first:?}");
                }
                Err(PlacementError::AllFenced) => prop_assert_eq!(alive, 0),
                Err(PlacementError::TooFewBrokers { .. }) => prop_assert!(factor as usize > active.len()),
                Err(other) => prop_assert!(false, "{other}"),
            }
        }
    }
}
