//! Spreads existing partitions evenly over the brokers, with few bytes moved: replicas and preferred leaderships,
//! each of all topics together and of every topic; bytes; traffic; and the load of a failover. The result depends only on the input.

use std::collections::BTreeMap;

use super::heirs;
use super::placement::{Candidate, rack};
use ottla_types::{Bandwidth, NodeId, TopicName, TopicPartition};

/// How often all partitions are gone through at most. A pass changes only what the one before has left uneven;
/// real clusters need three or four.
const MAX_PASSES: usize = 50;
/// A smaller gain is a rounding error.
const LEAST_GAIN: f64 = 1e-6;
/// A replica is copied only for more: no two partitions are of one size, and what is nearly even may stay.
const WORTH_A_COPY: f64 = 0.5;
/// Traffic hardly counts where partitions have less than so many bytes a second on average: there it changes
/// more than it matters.
const IDLE: f64 = 10_000.0;
/// The weight of a replica beside another in its rack: nothing else makes up for it.
const SAME_RACK: f64 = 1e9;

/// A partition with its replicas, the preferred leader first.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Weighed {
    pub replicas: Vec<NodeId>,
    /// The size of one replica.
    pub bytes: u64,
    pub bandwidth: Bandwidth,
}

/// What is known about partitions. One that is missing counts as empty, or idle.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Weights {
    /// The size of one replica of each partition.
    pub bytes: BTreeMap<TopicPartition, u64>,
    pub bandwidth: BTreeMap<TopicPartition, Bandwidth>,
}

impl Weights {
    /// A partition with these replicas and what it weighs.
    pub fn weigh(&self, name: &TopicPartition, replicas: Vec<NodeId>) -> Weighed {
        Weighed {
            replicas,
            bytes: self.bytes.get(name).copied().unwrap_or_default(),
            bandwidth: self.bandwidth.get(name).copied().unwrap_or_default(),
        }
    }
}

/// What one broker has.
#[derive(Debug, Clone, Copy, Default)]
struct Load {
    replicas: f64,
    /// In units of the average partition.
    size: f64,
    led: f64,
    /// The traffic from producers to all replicas, and that of clients with the leader, in units of the average
    /// partition.
    written: f64,
    served: f64,
}

/// What the average partition has.
#[derive(Debug)]
struct Average {
    bytes: f64,
    written: f64,
    served: f64,
}

impl Average {
    fn of(partitions: &BTreeMap<TopicPartition, Weighed>) -> Average {
        let mean = |of: &dyn Fn(&Weighed) -> u64, least: f64| {
            let sum: f64 = partitions.values().map(|partition| of(partition) as f64).sum();
            (sum / partitions.len().max(1) as f64).max(least)
        };
        Average {
            bytes: mean(&|it| it.bytes, 1.0),
            written: mean(&|it| it.bandwidth.written, IDLE),
            served: mean(&served, IDLE),
        }
    }

    /// What one replica brings to its broker.
    fn load(&self, partition: &Weighed, is_led: bool) -> Load {
        let if_led = |load: f64| if is_led { load } else { 0.0 };
        Load {
            replicas: 1.0,
            size: partition.bytes as f64 / self.bytes,
            led: if_led(1.0),
            written: partition.bandwidth.written as f64 / self.written,
            served: if_led(served(partition) as f64 / self.served),
        }
    }
}

/// The traffic of clients with the partition's leader.
fn served(partition: &Weighed) -> u64 {
    partition.bandwidth.written.saturating_add(partition.bandwidth.read)
}

/// By how much the sum of the squares of two loads grows if so much goes from one to the other, halved. Less than
/// zero is a gain.
fn growth(from: f64, to: f64, moved: f64) -> f64 {
    moved * (to - from + moved)
}

struct Balance<'a> {
    candidates: &'a [Candidate],
    average: Average,
    all: BTreeMap<NodeId, Load>,
    by_topic: BTreeMap<(TopicName, NodeId), Load>,
}

/// Returns the new replicas of the partitions that should get others, or have them in another order. Replicas on
/// brokers that are not among the candidates stay there.
pub fn balance(
    candidates: &[Candidate],
    mut partitions: BTreeMap<TopicPartition, Weighed>,
) -> BTreeMap<TopicPartition, Vec<NodeId>> {
    let before = partitions.clone();
    // An exchange of heirs may leave the bytes uneven.
    for _ in 0..MAX_PASSES {
        even_out(candidates, &mut partitions);
        if !heirs::spread(
            candidates,
            partitions.iter_mut().map(|(name, it)| (name, &mut it.replicas)),
        ) {
            break;
        }
    }
    let changed = partitions.into_iter().zip(before.into_values());
    let changed = changed.filter(|((_, new), old)| new.replicas != old.replicas);
    changed.map(|((name, new), _)| (name, new.replicas)).collect()
}

fn even_out(candidates: &[Candidate], partitions: &mut BTreeMap<TopicPartition, Weighed>) {
    let average = Average::of(partitions);
    let (all, by_topic) = Default::default();
    let mut balance = Balance { candidates, average, all, by_topic };
    for (name, partition) in &*partitions {
        balance.count(name, partition, 1.0);
    }
    let mut in_turn = mixed(partitions);
    for improve in [Balance::move_replica, Balance::hand_over] {
        for _ in 0..MAX_PASSES {
            let mut has_changed = false;
            for (name, partition) in &mut in_turn {
                has_changed |= improve(&mut balance, name, partition);
            }
            if !has_changed {
                break;
            }
        }
    }
}

/// The partitions in an order in which every part of the way has as large a part of each topic. A new broker is full
/// after some of them: topic by topic, it would get all of the first ones, and most would be copied twice.
fn mixed(
    partitions: &mut BTreeMap<TopicPartition, Weighed>,
) -> Vec<(&TopicPartition, &mut Weighed)> {
    let mut counts: BTreeMap<TopicName, u64> = BTreeMap::new();
    for name in partitions.keys() {
        *counts.entry(name.topic.clone()).or_default() += 1;
    }
    let mut seen: BTreeMap<&TopicName, u64> = BTreeMap::new();
    let placed = partitions.iter_mut().map(|(name, partition)| {
        let place = seen.entry(&name.topic).or_default();
        *place += 1;
        // The middle of its part of the topic, from 0 to 2^32.
        let part = ((*place * 2 - 1) << 31) / counts.get(&name.topic).copied().unwrap_or(1);
        (part, (name, partition))
    });
    let mut placed: Vec<_> = placed.collect();
    placed.sort_by_key(|(part, _)| *part);
    placed.into_iter().map(|(_, partition)| partition).collect()
}

impl Balance<'_> {
    /// Moves one replica of a partition to another broker, if that makes the cluster more even.
    fn move_replica(&mut self, name: &TopicPartition, partition: &mut Weighed) -> bool {
        let mut best = (-WORTH_A_COPY, None);
        for (place, &from) in partition.replicas.iter().enumerate() {
            if !self.is_candidate(from) {
                continue;
            }
            for to in self.candidates.iter().map(|broker| broker.node_id) {
                if !partition.replicas.contains(&to) {
                    let cost = self.cost_of_move(name, partition, from, to);
                    if cost < best.0 {
                        best = (cost, Some((place, to)));
                    }
                }
            }
        }
        let Some((place, to)) = best.1 else { return false };
        self.change(name, partition, |replicas| replicas[place] = to);
        true
    }

    /// By how much the squares of the loads grow.
    fn cost_of_move(
        &self,
        name: &TopicPartition,
        partition: &Weighed,
        from: NodeId,
        to: NodeId,
    ) -> f64 {
        let one = self.average.load(partition, false);
        let (all_from, all_to) = (self.load(from), self.load(to));
        let (topic_from, topic_to) = (self.load_of(name, from), self.load_of(name, to));
        let beside = |node: NodeId| {
            let others = partition.replicas.iter().filter(|other| **other != from);
            let own = rack(self.candidates, node);
            others.filter(|other| own.is_some() && rack(self.candidates, **other) == own).count()
                as f64
        };
        growth(all_from.replicas, all_to.replicas, one.replicas)
            + growth(topic_from.replicas, topic_to.replicas, one.replicas)
            + growth(all_from.size, all_to.size, one.size)
            + growth(all_from.written, all_to.written, one.written)
            + SAME_RACK * (beside(to) - beside(from))
    }

    /// Makes another replica the preferred leader, if that spreads them more evenly. This moves no bytes.
    fn hand_over(&mut self, name: &TopicPartition, partition: &mut Weighed) -> bool {
        let Some(&first) = partition.replicas.first() else { return false };
        let one = self.average.load(partition, true);
        let cost = |to: NodeId| {
            let (all_from, all_to) = (self.load(first), self.load(to));
            growth(all_from.led, all_to.led, one.led)
                + growth(self.load_of(name, first).led, self.load_of(name, to).led, one.led)
                + growth(all_from.served, all_to.served, one.served)
        };
        let others = partition.replicas.iter().enumerate().skip(1);
        let live = others.filter(|(_, to)| self.is_candidate(**to));
        let costs = live.map(|(place, to)| (cost(*to), place));
        let best = costs.min_by(|one, other| one.0.total_cmp(&other.0));
        let Some((_, place)) = best.filter(|(cost, _)| *cost < -LEAST_GAIN) else { return false };
        self.change(name, partition, |replicas| replicas.swap(0, place));
        true
    }

    fn change(
        &mut self,
        name: &TopicPartition,
        partition: &mut Weighed,
        change: impl FnOnce(&mut Vec<NodeId>),
    ) {
        self.count(name, partition, -1.0);
        change(&mut partition.replicas);
        self.count(name, partition, 1.0);
    }

    fn count(&mut self, name: &TopicPartition, partition: &Weighed, sign: f64) {
        for (place, &node) in partition.replicas.iter().enumerate() {
            let one = self.average.load(partition, place == 0);
            let of_topic = self.by_topic.entry((name.topic.clone(), node)).or_default();
            for load in [self.all.entry(node).or_default(), of_topic] {
                load.replicas += sign * one.replicas;
                load.size += sign * one.size;
                load.led += sign * one.led;
                load.written += sign * one.written;
                load.served += sign * one.served;
            }
        }
    }

    fn is_candidate(&self, node: NodeId) -> bool {
        self.candidates.iter().any(|broker| broker.node_id == node)
    }

    fn load(&self, node: NodeId) -> Load {
        self.all.get(&node).copied().unwrap_or_default()
    }

    fn load_of(&self, name: &TopicPartition, node: NodeId) -> Load {
        self.by_topic.get(&(name.topic.clone(), node)).copied().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::expect_used)]
    use std::collections::BTreeSet;

    use super::*;
    use crate::placement::place;
    use ottla_types::Random;
    use ottla_types::random::SeededRandom;

    fn brokers(count: i32, racks: i32) -> Vec<Candidate> {
        let broker = |id| Candidate {
            node_id: NodeId(id),
            rack: (racks > 0).then(|| (id % racks).to_string()),
            active: true,
        };
        (1..=count).map(broker).collect()
    }

    /// Topics as the controller places them, with partitions of about 1 MB.
    fn placed(on: &[Candidate], topics: &[(usize, i16)]) -> BTreeMap<TopicPartition, Weighed> {
        let random = SeededRandom::new(1);
        let random: &dyn Random = &random;
        let mut partitions = BTreeMap::new();
        for (number, &(count, factor)) in topics.iter().enumerate() {
            let placed = place(on, count, factor, random.bits()).expect("enough brokers");
            for (index, replicas) in (0..).zip(placed) {
                let name = TopicPartition::new(format!("t{number}").as_str(), index);
                let bytes = 900_000 + random.below(200_000);
                let bandwidth = Bandwidth::default();
                partitions.insert(name, Weighed { replicas, bytes, bandwidth });
            }
        }
        partitions
    }

    fn applied(
        mut partitions: BTreeMap<TopicPartition, Weighed>,
        new: &BTreeMap<TopicPartition, Vec<NodeId>>,
    ) -> BTreeMap<TopicPartition, Weighed> {
        for (name, replicas) in new {
            let known = partitions.get_mut(name).expect("a known partition");
            known.replicas.clone_from(replicas);
        }
        partitions
    }

    /// The fewest and the most that a broker has.
    fn range(
        on: &[Candidate],
        partitions: &BTreeMap<TopicPartition, Weighed>,
        counts: impl Fn(&Weighed, NodeId) -> bool,
    ) -> (usize, usize) {
        let loads = on.iter().map(|broker| {
            partitions.values().filter(|partition| counts(partition, broker.node_id)).count()
        });
        let loads: BTreeSet<usize> = loads.collect();
        (*loads.first().expect("a broker"), *loads.last().expect("a broker"))
    }

    #[test]
    fn a_new_broker_gets_its_share_and_nothing_else_moves() {
        let all = brokers(4, 0);
        let before = placed(&all[..3], &[(100, 3), (40, 2), (7, 1), (1, 3), (1, 2)]);
        let new = balance(&all, before.clone());
        let after = applied(before.clone(), &new);
        let (least, most) = range(&all, &after, |it, node| it.replicas.contains(&node));
        assert!(most - least <= 2, "{least} to {most} replicas");
        let (least, most) = range(&all, &after, |it, node| it.replicas.first() == Some(&node));
        assert!(most - least <= 2, "{least} to {most} led");
        let gets = |name: &TopicPartition| {
            let old = &before[name].replicas;
            after[name].replicas.iter().filter(|node| !old.contains(node)).count()
        };
        let moved: usize = before.keys().map(gets).sum();
        let share = after.values().filter(|it| it.replicas.contains(&NodeId(4))).count();
        assert!(moved * 10 <= share * 11, "{moved} replicas moved, and the new broker has {share}");
    }

    #[test]
    fn balancing_copies_little_more_than_the_new_brokers_share() {
        let all = brokers(4, 0);
        let random = SeededRandom::new(1);
        let random: &dyn Random = &random;
        let mut before = placed(&all[..3], &[(100, 2); 30]);
        let mut rates = BTreeMap::new();
        for (name, partition) in &mut before {
            let rate = rates.entry(name.topic.clone()).or_insert_with(|| random.below(3_000_000));
            partition.bandwidth.written = *rate + random.below(400_000);
        }
        let new = balance(&all, before.clone());
        let after = applied(before.clone(), &new);
        let (mut copied, mut got) = (0, 0);
        let mut of_topics: BTreeMap<(&TopicName, NodeId), usize> = BTreeMap::new();
        for (name, partition) in &after {
            for node in &partition.replicas {
                let is_copied = !before[name].replicas.contains(node);
                copied += if is_copied { partition.bytes } else { 0 };
                got += if *node == NodeId(4) { partition.bytes } else { 0 };
                *of_topics.entry((&name.topic, *node)).or_default() += 1;
            }
        }
        assert!(copied * 10 <= got * 11, "{copied} bytes are copied for {got}");
        let shares: BTreeSet<usize> = of_topics.into_values().collect();
        let (least, most) = (shares.first(), shares.last());
        assert!(least >= Some(&45) && most <= Some(&55), "{least:?} to {most:?} of a topic");
    }

    #[test]
    fn balancing_a_balanced_cluster_moves_nothing() {
        for seed in 0..50 {
            let random = SeededRandom::new(seed);
            let random: &dyn Random = &random;
            let count = 3 + i32::try_from(random.below(5)).unwrap_or(0);
            let all = brokers(count, 0);
            let there = 1 + usize::try_from(random.below(3)).unwrap_or(0);
            let factor = |_| {
                (
                    1 + usize::try_from(random.below(60)).unwrap_or(0),
                    1 + random.below(there as u64) as i16,
                )
            };
            let topics: Vec<_> = (0..5).map(factor).collect();
            let before = placed(&all[..there], &topics);
            let new = balance(&all, before.clone());
            let after = applied(before.clone(), &new);
            for (name, partition) in &after {
                let different: BTreeSet<_> = partition.replicas.iter().collect();
                assert_eq!(different.len(), before[name].replicas.len(), "seed {seed}: {name}");
            }
            assert_eq!(balance(&all, after), BTreeMap::new(), "seed {seed}");
        }
    }

    #[test]
    fn no_broker_inherits_all_five_partitions_of_another_after_balancing() {
        let all = brokers(6, 3);
        let mut before = placed(&all, &[(30, 3)]);
        for (index, partition) in (0..).zip(before.values_mut()) {
            partition.replicas = (0..3).map(|n| NodeId(1 + (index + n) % 6)).collect();
        }
        let after = applied(before.clone(), &balance(&all, before));
        for dead in &all {
            let inherits = |it: &Weighed, node| it.replicas[..2] == [dead.node_id, node];
            assert_eq!(range(&all, &after, inherits).1, 3);
        }
    }

    #[test]
    fn balancing_spreads_the_failover_of_a_topic_that_0_3_0_has_placed() {
        for (count, racks, most, copies) in [(3, 0, 15, 0), (12, 0, 6, 240), (12, 3, 8, 200)] {
            let all = brokers(count, racks);
            let mut before = placed(&all, &[(30 * all.len(), 3)]);
            for (index, partition) in (0..).zip(before.values_mut()) {
                let first = index % count / 3 * 3 + 1;
                partition.replicas = (0..3).map(|n| NodeId(first + (index + n) % 3)).collect();
            }
            let lopsided = |partitions: &BTreeMap<TopicPartition, Weighed>| {
                heirs::lopsided(&all, partitions.iter().map(|(name, it)| (name, &it.replicas[..])))
            };
            let after = applied(before.clone(), &balance(&all, before.clone()));
            assert_eq!((lopsided(&before), lopsided(&after)), (all.len(), 0));
            for dead in &all {
                let inherits = |it: &Weighed, node| it.replicas[..2] == [dead.node_id, node];
                assert!(range(&all, &after, inherits).1 <= most, "{count} brokers, {racks} racks");
            }
            assert_eq!(range(&all, &after, |it, node| it.replicas.contains(&node)), (90, 90));
            assert_eq!(range(&all, &after, |it, node| it.replicas[0] == node), (30, 30));
            let mut copied = 0;
            for (name, partition) in &after {
                let used: BTreeSet<_> = partition.replicas.iter().map(|it| it.0 % 3).collect();
                assert!(racks == 0 || used.len() == 3, "{name}: {partition:?}");
                copied += partition
                    .replicas
                    .iter()
                    .filter(|it| !before[name].replicas.contains(it))
                    .count();
            }
            assert!(copied <= copies, "{copied} copies with {count} brokers, {racks} racks");
            assert_eq!(balance(&all, after), BTreeMap::new());
        }
    }

    #[test]
    fn balancing_keeps_replicas_in_different_racks() {
        let all = brokers(9, 3);
        // The first brokers of each rack have everything.
        let before = placed(&all[..3], &[(60, 3), (20, 2)]);
        let after = applied(before.clone(), &balance(&all, before));
        for (name, partition) in &after {
            let racks: BTreeSet<_> = partition.replicas.iter().map(|node| node.0 % 3).collect();
            assert_eq!(racks.len(), partition.replicas.len(), "{name}: {partition:?}");
        }
        let (least, most) = range(&all, &after, |it, node| it.replicas.contains(&node));
        assert!(most - least <= 2, "{least} to {most} replicas");
    }

    #[test]
    fn balancing_weighs_partition_size_and_traffic() {
        let sized = |bytes| (bytes, Bandwidth::default());
        let written = |written| (0, Bandwidth { written, read: 0 });
        let read = |read| (0, Bandwidth { written: 0, read });
        // One broker has both of the large partitions.
        let uneven = |weight: &dyn Fn(u64) -> (u64, Bandwidth), replicas: [&[i32]; 2]| {
            let partitions = (0..4).map(|index| {
                let is_large = index < 2;
                let replicas = replicas[usize::from(!is_large)];
                let (bytes, bandwidth) = weight(if is_large { 1_000_000 } else { 1_000 });
                let replicas = replicas.iter().copied().map(NodeId).collect();
                (TopicPartition::new("a", index), Weighed { replicas, bytes, bandwidth })
            });
            partitions.collect::<BTreeMap<_, _>>()
        };
        for (what, before) in [
            ("bytes", uneven(&sized, [&[1], &[2]])),
            ("traffic from producers", uneven(&written, [&[1], &[2]])),
            ("traffic from producers to the leader", uneven(&written, [&[1, 2], &[2, 1]])),
            ("traffic to consumers", uneven(&read, [&[1, 2], &[2, 1]])),
        ] {
            let after = applied(before.clone(), &balance(&brokers(2, 0), before));
            for node in [1, 2].map(NodeId) {
                let led = after.iter().filter(|(_, it)| it.replicas.first() == Some(&node));
                let large = led.filter(|(name, _)| name.partition.0 < 2).count();
                assert_eq!(large, 1, "{what}: {after:?}");
            }
        }
    }

    #[test]
    fn balancing_ignores_small_differences_in_traffic() {
        let all = brokers(3, 0);
        let mut partitions = placed(&all, &[(30, 2)]);
        for (index, partition) in partitions.values_mut().enumerate() {
            partition.bandwidth.written = if index % 3 == 0 { 300 } else { 0 };
        }
        assert_eq!(balance(&all, partitions), BTreeMap::new());
    }

    #[test]
    fn balancing_leaves_replicas_on_absent_brokers() {
        let all = brokers(3, 0);
        let before = placed(&all, &[(30, 2)]);
        let new = balance(&all[..2], before.clone());
        for (name, replicas) in &new {
            let was_there = before[name].replicas.contains(&NodeId(3));
            assert_eq!(replicas.contains(&NodeId(3)), was_there, "{name}");
        }
    }
}
