//! Plans which partitions get other replicas, so that brokers have equally much, one of them can leave, or a topic
//! has more replicas or fewer. A plan changes nothing.

use std::collections::{BTreeMap, BTreeSet};

use crate::balance::{Weights, balance};
use crate::layout::{Held, Layout};
use crate::placement::Candidate;
use crate::spread::Spread;
use ottla_types::{NodeId, TopicName, TopicPartition};

/// The new replicas of partitions, the preferred leader first.
pub type NewReplicas = BTreeMap<TopicPartition, Vec<NodeId>>;
/// The size of one replica of each partition, as far as it is known.
pub type Sizes = BTreeMap<TopicPartition, u64>;

/// The reason why there is no plan, and how to get one.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PlanError {
    #[error("broker {0} is not registered")]
    UnknownBroker(NodeId),
    #[error("broker {0} cannot take its own place")]
    OwnSuccessor(NodeId),
    #[error("broker {0} is not in service; start it first")]
    SuccessorAway(NodeId),
    #[error("all log directories of broker {0} are cordoned, so it gets no new replicas")]
    SuccessorCordoned(NodeId),
    #[error("broker {successor} already has a replica of {partition}")]
    SuccessorHasReplica { leaving: NodeId, successor: NodeId, partition: TopicPartition },
    #[error(
        "only broker {leaving} has all records of {partition}, and it is away; start it again first"
    )]
    OnlyCopy { leaving: NodeId, partition: TopicPartition },
    #[error(
        "no other broker can take the replica of {partition}: it has {replicas} replicas, and without broker \
         {leaving} {others} brokers are in service{}; start another{}",
        if *is_any_cordoned { " and not cordoned" } else { "" },
        if *replicas > 1 { ", or give the topic fewer replicas" } else { "" }
    )]
    NoRoom {
        leaving: NodeId,
        partition: TopicPartition,
        replicas: usize,
        others: usize,
        is_any_cordoned: bool,
    },
    #[error("{factor} replicas need {factor} brokers, and {live} are in service")]
    TooFewBrokers { factor: usize, live: usize },
    #[error("{partition} cannot get {factor} replicas: too many brokers are cordoned")]
    TooManyCordoned { partition: TopicPartition, factor: usize },
    #[error("a partition needs at least one replica")]
    NoReplicas,
    #[error(
        "broker {broker} would get {gets} bytes, and has room for {usable}; give it more disk, delete something \
         there, or move less"
    )]
    TooLittleDisk { broker: NodeId, gets: u64, usable: u64 },
}

/// Spreads all partitions evenly over the brokers in service.
pub fn balanced(layout: &Layout, weights: &Weights) -> NewReplicas {
    let weighed = layout
        .targets()
        .into_iter()
        .map(|(name, replicas)| (name.clone(), weights.weigh(name, replicas)));
    balance(&layout.candidates(), weighed.collect())
}

/// The new replicas of the partitions that have one on `leaving`, but for those that lose it already. All go
/// to `successor`, or they are spread over the others.
pub fn without(
    layout: &Layout,
    leaving: NodeId,
    successor: Option<NodeId>,
) -> Result<NewReplicas, PlanError> {
    let broker = layout.brokers.get(&leaving).ok_or(PlanError::UnknownBroker(leaving))?;
    if successor == Some(leaving) {
        return Err(PlanError::OwnSuccessor(leaving));
    }
    let is_live = |id: &NodeId| layout.brokers.get(id).is_some_and(|broker| broker.is_live);
    if let Some(away) = successor.filter(|id| !is_live(id)) {
        return Err(PlanError::SuccessorAway(away));
    }
    if let Some(cordoned) = successor.filter(|id| layout.brokers[id].is_cordoned) {
        return Err(PlanError::SuccessorCordoned(cordoned));
    }
    let others: Vec<Candidate> = layout
        .candidates()
        .into_iter()
        .filter(|broker| broker.node_id != leaving)
        .filter(|broker| successor.is_none_or(|successor| broker.node_id == successor))
        .collect();
    let targets = layout.targets();
    let mut spread = Spread::new(&others, targets.values().map(Vec::as_slice));
    let mut new = BTreeMap::new();
    for (name, replicas) in targets.iter().filter(|(_, replicas)| replicas.contains(&leaving)) {
        let partition = || TopicPartition::clone(name);
        if !broker.is_live && !has_records_elsewhere(&layout.partitions[*name], leaving) {
            return Err(PlanError::OnlyCopy { leaving, partition: partition() });
        }
        if let Some(successor) = successor.filter(|successor| replicas.contains(successor)) {
            let partition = partition();
            return Err(PlanError::SuccessorHasReplica { leaving, successor, partition });
        }
        let moved = spread.replace(replicas, leaving).ok_or_else(|| PlanError::NoRoom {
            leaving,
            partition: partition(),
            replicas: replicas.len(),
            others: others.len(),
            is_any_cordoned: layout.brokers.values().any(|broker| broker.is_cordoned),
        })?;
        new.insert(partition(), moved);
    }
    Ok(new)
}

fn has_records_elsewhere(held: &Held, than: NodeId) -> bool {
    held.isr.iter().any(|node| *node != than)
}

/// Gives the partitions of these topics as many replicas as wanted.
pub fn resized(
    layout: &Layout,
    topics: &BTreeSet<TopicName>,
    factor: usize,
) -> Result<NewReplicas, PlanError> {
    let live = layout.live().count();
    if factor == 0 {
        return Err(PlanError::NoReplicas);
    }
    if factor > live {
        return Err(PlanError::TooFewBrokers { factor, live });
    }
    let brokers = layout.candidates();
    let targets = layout.targets();
    let mut spread = Spread::new(&brokers, targets.values().map(Vec::as_slice));
    let of_topics = targets.iter().filter(|(name, _)| topics.contains(&name.topic));
    let others = of_topics.filter(|(_, replicas)| replicas.len() != factor);
    let new = others.map(|(name, replicas)| {
        let partition = TopicPartition::clone(name);
        match spread.resize(replicas, factor) {
            Some(new) => Ok((partition, new)),
            None => Err(PlanError::TooManyCordoned { partition, factor }),
        }
    });
    new.collect()
}

/// What one broker has.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Share {
    pub replicas: usize,
    /// The partitions for which it is the preferred leader.
    pub leads: usize,
    pub bytes: u64,
}

/// What a plan costs, and what it leads to.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Cost {
    /// What each broker has before and after.
    pub shares: BTreeMap<NodeId, [Share; 2]>,
    /// The bytes that are copied from one broker to another.
    pub copied_bytes: u64,
    /// The bytes that each broker gets from others.
    pub gets: BTreeMap<NodeId, u64>,
    /// The most bytes that one broker sends or gets: its limit decides how long everything takes.
    pub busiest_bytes: u64,
    /// The partitions that are copied although nobody knows their size.
    pub unknown: usize,
}

impl Cost {
    /// Fails if a broker gets more than its disks can take, as far as that is known.
    pub fn check_disks(&self, usable: impl Fn(NodeId) -> Option<u64>) -> Result<(), PlanError> {
        for (&broker, &gets) in &self.gets {
            if let Some(usable) = usable(broker).filter(|usable| *usable < gets) {
                return Err(PlanError::TooLittleDisk { broker, gets, usable });
            }
        }
        Ok(())
    }
}

/// The partitions of which more replicas share a rack than before: one failure would take them all away.
pub fn crowded<'a>(layout: &Layout, new: &'a NewReplicas) -> Vec<&'a TopicPartition> {
    let beside_others = |replicas: &[NodeId]| {
        let racks = replicas.iter().filter_map(|id| layout.brokers.get(id)?.rack.as_ref());
        let racks: Vec<&String> = racks.collect();
        racks.len() - racks.iter().collect::<BTreeSet<_>>().len()
    };
    let is_worse = |(name, to): &(&TopicPartition, &Vec<NodeId>)| {
        let before = layout.partitions.get(name).map(Held::target).unwrap_or_default();
        beside_others(to) > beside_others(&before)
    };
    new.iter().filter(is_worse).map(|(name, _)| name).collect()
}

/// Adds up what `new` costs.
pub fn cost(layout: &Layout, sizes: &Sizes, new: &NewReplicas) -> Cost {
    let mut cost = Cost::default();
    cost.shares.extend(layout.brokers.keys().map(|node| (*node, <[Share; 2]>::default())));
    let mut sent = BTreeMap::new();
    for (name, old) in layout.targets() {
        let bytes = sizes.get(name).copied();
        let after = new.get(name).unwrap_or(&old);
        for (when, replicas) in [&old, after].into_iter().enumerate() {
            for (place, node) in replicas.iter().enumerate() {
                let share = &mut cost.shares.entry(*node).or_default()[when];
                share.replicas += 1;
                share.leads += usize::from(place == 0);
                share.bytes += bytes.unwrap_or_default();
            }
        }
        let added: Vec<NodeId> = after.iter().copied().filter(|node| !old.contains(node)).collect();
        if added.is_empty() {
            continue;
        }
        cost.unknown += usize::from(bytes.is_none());
        let bytes = bytes.unwrap_or_default();
        for node in &added {
            *cost.gets.entry(*node).or_insert(0) += bytes;
        }
        let from = layout.partitions[name].leader.or(old.first().copied());
        if let Some(from) = from {
            *sent.entry(from).or_insert(0) += bytes * added.len() as u64;
        }
    }
    cost.copied_bytes = cost.gets.values().sum();
    let busiest = sent.values().chain(cost.gets.values()).max();
    cost.busiest_bytes = busiest.copied().unwrap_or_default();
    cost
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn nodes(ids: &[i32]) -> Vec<NodeId> {
        ids.iter().copied().map(NodeId).collect()
    }

    fn planned(
        layout: &Layout,
        leaving: i32,
        successor: Option<i32>,
    ) -> Vec<(String, Vec<NodeId>)> {
        let new = without(layout, NodeId(leaving), successor.map(NodeId)).unwrap();
        new.into_iter().map(|(name, replicas)| (name.to_string(), replicas)).collect()
    }

    #[test]
    fn broker_removal_plan_moves_only_that_brokers_replicas() {
        let mut layout = Layout::with(
            &[1, 2, 3, 4],
            &[],
            &[("a", &[1, 2], &[1, 2]), ("b", &[3, 1], &[3, 1]), ("c", &[2, 3], &[2, 3])],
        );
        let expected = [("a-0".to_owned(), nodes(&[4, 2])), ("b-0".to_owned(), nodes(&[3, 4]))];
        assert_eq!(planned(&layout, 1, None), expected);
        assert_eq!(planned(&layout, 1, Some(4)), expected);
        // One of them is on its way already.
        let moving = layout.partitions.get_mut(&TopicPartition::new("a", 0)).unwrap();
        moving.replicas = nodes(&[4, 2, 1]);
        (moving.adding, moving.removing) = (nodes(&[4]), nodes(&[1]));
        assert_eq!(planned(&layout, 1, None), expected[1..]);
    }

    #[test]
    fn broker_removal_plan_that_loses_records_or_replicas_is_refused() {
        let layout = Layout::with(
            &[1, 2],
            &[3],
            &[("a", &[1, 2], &[1, 2]), ("b", &[3, 1], &[3]), ("c", &[1], &[1])],
        );
        for (leaving, successor, says) in [
            (9, None, "broker 9 is not registered"),
            (1, Some(1), "its own place"),
            (1, Some(3), "broker 3 is not in service"),
            (1, Some(2), "already has a replica of a-0"),
            (1, None, "or give the topic fewer replicas"),
            (3, None, "only broker 3 has all records of b-0"),
        ] {
            let error = without(&layout, NodeId(leaving), successor.map(NodeId)).unwrap_err();
            assert!(error.to_string().contains(says), "{leaving}: {error}");
        }
        let mut cordoned = Layout::with(&[1, 2], &[], &[("a", &[1], &[1])]);
        cordoned.brokers.get_mut(&NodeId(2)).unwrap().is_cordoned = true;
        for (successor, says) in [(None, "0 brokers are in service and not"), (Some(2), "cordoned")]
        {
            let error = without(&cordoned, NodeId(1), successor.map(NodeId)).unwrap_err();
            assert!(error.to_string().contains(says), "{error}");
        }
        let alone = Layout::with(&[1], &[], &[("a", &[1], &[1])]);
        let error = without(&alone, NodeId(1), None).unwrap_err().to_string();
        assert!(error.ends_with("0 brokers are in service; start another"), "{error}");
    }

    #[test]
    fn replication_factor_plan_changes_only_partitions_that_differ() {
        let layout = Layout::with(
            &[1, 2, 3],
            &[],
            &[("a", &[1, 2], &[1, 2]), ("b", &[1, 2, 3], &[1, 2, 3]), ("c", &[1], &[1])],
        );
        let topics = BTreeSet::from(["a", "b"].map(TopicName::new));
        let plan = |factor| resized(&layout, &topics, factor);
        let three = [(TopicPartition::new("a", 0), nodes(&[1, 2, 3]))];
        assert_eq!(plan(3).unwrap(), three.into());
        assert_eq!(plan(1).unwrap().len(), 2);
        assert_eq!(plan(0), Err(PlanError::NoReplicas));
        let error = plan(4).unwrap_err().to_string();
        assert_eq!(error, "4 replicas need 4 brokers, and 3 are in service");
    }

    #[test]
    fn plan_cost_counts_copied_bytes_and_the_busiest_broker() {
        let layout = Layout::with(
            &[1, 2, 3],
            &[],
            &[("a", &[1, 2], &[1, 2]), ("b", &[1, 2], &[1, 2]), ("c", &[2], &[2])],
        );
        let sizes =
            Sizes::from([(TopicPartition::new("a", 0), 10), (TopicPartition::new("b", 0), 5)]);
        let new = NewReplicas::from([
            (TopicPartition::new("a", 0), nodes(&[1, 3])),
            // Only the order changes.
            (TopicPartition::new("b", 0), nodes(&[2, 1])),
            (TopicPartition::new("c", 0), nodes(&[3])),
        ]);
        let cost = cost(&layout, &sizes, &new);
        assert_eq!((cost.copied_bytes, cost.busiest_bytes, cost.unknown), (10, 10, 1));
        let share = |replicas, leads, bytes| Share { replicas, leads, bytes };
        let expected = [
            (NodeId(1), [share(2, 2, 15), share(2, 1, 15)]),
            (NodeId(2), [share(3, 1, 15), share(1, 1, 5)]),
            (NodeId(3), [share(0, 0, 0), share(2, 1, 10)]),
        ];
        assert_eq!(cost.shares, expected.into());
        let usable = |bytes| move |node| (node == NodeId(3)).then_some(bytes);
        assert_eq!(cost.check_disks(usable(10)), Ok(()));
        let error = cost.check_disks(usable(9)).unwrap_err().to_string();
        assert!(error.starts_with("broker 3 would get 10 bytes, and has room for 9;"), "{error}");
    }

    #[test]
    fn plan_reports_replicas_that_come_to_share_a_rack() {
        let mut layout = Layout::with(
            &[1, 2, 3, 4, 5],
            &[],
            &[("a", &[1, 2], &[1, 2]), ("b", &[1, 3], &[1, 3]), ("c", &[5], &[5])],
        );
        for (node, rack) in [(1, "x"), (2, "y"), (3, "x"), (4, "x")] {
            layout.brokers.get_mut(&NodeId(node)).unwrap().rack = Some(rack.to_owned());
        }
        for (topic, to, is_crowded) in [
            ("a", &[1, 4][..], true),
            ("a", &[4, 2], false),
            ("a", &[2, 1, 3], true),
            ("b", &[1, 4], false), // It was so before.
            ("b", &[1, 4, 3], true),
            ("c", &[5, 4], false), // Nobody knows where broker 5 stands.
        ] {
            let new = NewReplicas::from([(TopicPartition::new(topic, 0), nodes(to))]);
            assert_eq!(crowded(&layout, &new).len(), usize::from(is_crowded), "{topic}: {to:?}");
        }
    }
}
