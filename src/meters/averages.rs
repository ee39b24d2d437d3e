//! The average bandwidth of each partition. It says which partitions are busy, not what happens now.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::traffic::{Flow, Totals};
use ottla_types::{Bandwidth, Monotonic, TopicPartition};

/// What happened longer ago has little weight.
const WINDOW: Duration = Duration::from_secs(30 * 60);

/// The averages, and the counts behind them.
#[derive(Debug, Default)]
pub struct Averages {
    /// The times of the first and the last count.
    counted: Option<(Monotonic, Monotonic)>,
    partitions: BTreeMap<TopicPartition, Average>,
}

#[derive(Debug, Clone, Copy, Default)]
struct Average {
    totals: Totals,
    written: f64,
    read: f64,
}

impl Averages {
    /// Takes over the totals of all partitions that have a replica here.
    ///
    /// A replica that is new on a node counts as if it had been idle there before. When a busy partition gets
    /// another leader, the average of the old one falls as fast as that of the new one rises. So their sum stays
    /// right.
    pub fn note(&mut self, totals: impl Iterator<Item = (TopicPartition, Totals)>, now: Monotonic) {
        let (first, last) = self.counted.unwrap_or((now, now));
        let passed = now.since(last).as_secs_f64();
        let weight = match now.since(first).min(WINDOW).as_secs_f64() {
            0.0 => 0.0,
            window => (passed / window).min(1.0),
        };
        let mut before = std::mem::take(&mut self.partitions);
        let averages = totals.map(|(partition, totals)| {
            let old = before.remove(&partition).unwrap_or_default();
            let next = |average: f64, flow| {
                let bytes = totals.bytes(flow).saturating_sub(old.totals.bytes(flow));
                let rate = if passed > 0.0 { bytes as f64 / passed } else { 0.0 };
                average + weight * (rate - average)
            };
            let written = next(old.written, Flow::Produced);
            let read = next(old.read, Flow::Consumed);
            (partition, Average { totals, written, read })
        });
        self.partitions = averages.collect();
        self.counted = Some((first, now));
    }

    /// The partitions with traffic.
    pub fn busy(&self) -> impl Iterator<Item = (&TopicPartition, Bandwidth)> {
        let rounded = self.partitions.iter().map(|(partition, average)| {
            let bandwidth =
                Bandwidth { written: average.written as u64, read: average.read as u64 };
            (partition, bandwidth)
        });
        rounded.filter(|(_, bandwidth)| *bandwidth != Bandwidth::default())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use crate::Traffic;

    /// A node on which partition 0 gets so many bytes each minute.
    struct Node {
        traffic: Traffic,
        averages: Averages,
        minutes: u64,
    }

    impl Node {
        fn new() -> Node {
            Node { traffic: Traffic::default(), averages: Averages::default(), minutes: 0 }
        }

        fn note(&mut self) {
            let counted = self.traffic.counted();
            let totals = counted.topics.iter().flat_map(|(_, topic)| {
                let partitions = topic.by_partition().into_iter();
                partitions.map(|(index, totals)| {
                    (TopicPartition { topic: topic.topic().clone(), partition: index }, totals)
                })
            });
            let now = Monotonic(Duration::from_secs(60 * self.minutes));
            self.averages.note(totals, now);
            self.minutes += 1;
        }

        fn written(&self) -> u64 {
            self.averages.busy().map(|(_, bandwidth)| bandwidth.written).sum()
        }
    }

    #[test]
    fn average_bandwidth_is_known_after_a_minute_and_decays_slowly() {
        let mut node = Node::new();
        let replica = node.traffic.of(&TopicPartition::new("t", 0));
        replica.pass(Flow::Produced, 1_000_000);
        node.note();
        assert_eq!(node.written(), 0, "nobody knows how long that took");
        for _ in 0..60 {
            replica.pass(Flow::Produced, 60_000);
            replica.pass(Flow::Consumed, 600);
            node.note();
            let busy: Vec<_> = node.averages.busy().map(|(_, bandwidth)| bandwidth).collect();
            assert!(busy[0].written.abs_diff(1_000) <= 1 && busy[0].read.abs_diff(10) <= 1);
        }
        node.note();
        assert!((950..1_000).contains(&node.written()), "{}", node.written());
        for _ in 0..600 {
            node.note();
        }
        assert_eq!(node.averages.busy().count(), 0);
    }

    #[test]
    fn average_bandwidth_summed_over_nodes_survives_a_leader_change() {
        let mut nodes = [Node::new(), Node::new()];
        let mut replicas = Vec::new();
        for minute in 0..120 {
            if let Some(leader) = [0, 60].iter().position(|begins| *begins == minute) {
                replicas.push(nodes[leader].traffic.of(&TopicPartition::new("t", 0)));
            }
            replicas.last().unwrap().pass(Flow::Produced, 60_000);
            nodes.iter_mut().for_each(Node::note);
            let sum: u64 = nodes.iter().map(Node::written).sum();
            assert!(minute == 0 || sum.abs_diff(1_000) <= 40, "{sum} in minute {minute}");
        }
    }
}
