//! Gives existing partitions other brokers, or another number of them, so that replicas and preferred
//! leaderships stay evenly spread, and the replicas of a partition in different racks.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::placement::{Candidate, rack};
use ottla_types::NodeId;

/// The brokers that may get replicas, with what they have.
#[derive(Debug, Clone)]
pub struct Spread<'a> {
    candidates: &'a [Candidate],
    loads: BTreeMap<NodeId, Load>,
}

#[derive(Debug, Clone, Copy, Default)]
struct Load {
    replicas: usize,
    /// The partitions for which it is the preferred leader.
    led: usize,
}

impl<'a> Spread<'a> {
    /// `partitions` are the replicas of all partitions in the cluster.
    pub fn new<'p>(
        candidates: &'a [Candidate],
        partitions: impl IntoIterator<Item = &'p [NodeId]>,
    ) -> Self {
        let mut spread = Self { candidates, loads: BTreeMap::new() };
        for replicas in partitions {
            spread.count(replicas, |number| *number += 1);
        }
        spread
    }

    /// Returns the replicas with another broker in the place of `leaving`; none if no broker is left.
    pub fn replace(&mut self, replicas: &[NodeId], leaving: NodeId) -> Option<Vec<NodeId>> {
        let place = replicas.iter().position(|node| *node == leaving)?;
        let next = self.best(replicas, Some(leaving), place == 0)?;
        let mut new = replicas.to_vec();
        new[place] = next;
        self.change(replicas, &new);
        Some(new)
    }

    /// Returns as many replicas as wanted, with the same preferred leader; none if there are too few
    /// brokers.
    pub fn resize(&mut self, replicas: &[NodeId], factor: usize) -> Option<Vec<NodeId>> {
        let mut new = replicas.to_vec();
        while new.len() < factor {
            new.push(self.best(&new, None, new.is_empty())?);
        }
        while new.len() > factor.max(1) {
            let last = (1..new.len()).max_by_key(|&place| self.dispensable(&new, place))?;
            new.remove(last);
        }
        self.change(replicas, &new);
        Some(new)
    }

    /// The broker for one more replica beside `replicas` without `leaving`.
    fn best(&self, replicas: &[NodeId], leaving: Option<NodeId>, leads: bool) -> Option<NodeId> {
        let staying = || replicas.iter().filter(|node| Some(**node) != leaving);
        let free = self.candidates.iter().filter(|broker| !replicas.contains(&broker.node_id));
        let best = free.min_by_key(|broker| {
            let beside =
                staying().filter(|node| rack(self.candidates, **node) == broker.rack.as_deref());
            let load = self.loads.get(&broker.node_id).copied().unwrap_or_default();
            (beside.count(), if leads { load.led } else { 0 }, load.replicas, broker.node_id)
        });
        best.map(|broker| broker.node_id)
    }

    /// The order in which replicas are given up: first those on brokers that are away, then those in a
    /// rack that has another, then those on brokers with many.
    fn dispensable(
        &self,
        replicas: &[NodeId],
        place: usize,
    ) -> (bool, usize, usize, Reverse<NodeId>) {
        let node = replicas[place];
        let is_away = !self.candidates.iter().any(|broker| broker.node_id == node);
        let beside = replicas
            .iter()
            .filter(|other| rack(self.candidates, **other) == rack(self.candidates, node))
            .count();
        let load = self.loads.get(&node).copied().unwrap_or_default();
        (is_away, beside, load.replicas, Reverse(node))
    }

    fn change(&mut self, old: &[NodeId], new: &[NodeId]) {
        self.count(old, |number| *number = number.saturating_sub(1));
        self.count(new, |number| *number += 1);
    }

    fn count(&mut self, replicas: &[NodeId], change: impl Fn(&mut usize)) {
        for (place, node) in replicas.iter().enumerate() {
            let load = self.loads.entry(*node).or_default();
            change(&mut load.replicas);
            if place == 0 {
                change(&mut load.led);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn nodes(ids: &[i32]) -> Vec<NodeId> {
        ids.iter().copied().map(NodeId).collect()
    }

    fn brokers(racks: &[(i32, Option<&str>)]) -> Vec<Candidate> {
        let broker = |&(id, rack): &(i32, Option<&str>)| Candidate {
            node_id: NodeId(id),
            rack: rack.map(str::to_owned),
            active: true,
        };
        racks.iter().map(broker).collect()
    }

    #[test]
    fn replicas_of_a_leaving_broker_are_spread_over_the_others() {
        let partitions: Vec<_> = (0..12).map(|_| nodes(&[4, 1])).collect();
        let left = brokers(&[(1, None), (2, None), (3, None)]);
        let mut spread = Spread::new(&left, partitions.iter().map(Vec::as_slice));
        let new: Vec<_> =
            partitions.iter().map(|it| spread.replace(it, NodeId(4)).unwrap()).collect();
        for node in [2, 3].map(NodeId) {
            assert_eq!(new.iter().filter(|replicas| replicas[0] == node).count(), 6, "{node}");
        }
        assert!(new.iter().all(|replicas| replicas[1] == NodeId(1)));
    }

    #[test]
    fn replacing_and_resizing_keep_replicas_in_different_racks() {
        let there = [(1, Some("a")), (2, Some("a")), (3, Some("b")), (4, Some("c"))];
        let all = brokers(&there);
        let replicas = nodes(&[1, 3]);
        let busy = nodes(&[4]);
        let loads = [replicas.as_slice(), &busy, &busy, &busy];
        assert_eq!(Spread::new(&all, loads).replace(&replicas, NodeId(1)), Some(nodes(&[2, 3])));
        assert_eq!(Spread::new(&all, loads).replace(&replicas, NodeId(3)), Some(nodes(&[1, 4])));
        assert_eq!(Spread::new(&all, loads).resize(&replicas, 3), Some(nodes(&[1, 3, 4])));
        assert_eq!(Spread::new(&all, loads).resize(&nodes(&[1, 2, 3]), 2), Some(nodes(&[1, 3])));
    }

    #[test]
    fn lower_replication_factor_keeps_replicas_on_live_brokers() {
        let left = brokers(&[(1, None), (3, None)]);
        let replicas = nodes(&[1, 2, 3]);
        let mut spread = Spread::new(&left, [replicas.as_slice()]);
        assert_eq!(spread.resize(&replicas, 2), Some(nodes(&[1, 3])));
        assert_eq!(spread.resize(&nodes(&[1, 3]), 1), Some(nodes(&[1])));
    }

    #[test]
    fn replacing_and_resizing_fail_with_too_few_brokers() {
        let all = brokers(&[(1, None), (2, None)]);
        let replicas = nodes(&[1, 2]);
        let mut spread = Spread::new(&all, [replicas.as_slice()]);
        assert_eq!(spread.replace(&replicas, NodeId(1)), None);
        assert_eq!(spread.resize(&replicas, 3), None);
    }
}
