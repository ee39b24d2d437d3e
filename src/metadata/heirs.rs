//! Spreads the failover of a broker's partitions over the other brokers. A partition's *heir* is its second
//! replica: it leads when the preferred leader fails. Each topic is judged alone, as topics differ in their load.

use std::collections::{BTreeMap, BTreeSet};

use super::placement::{Candidate, rack};
use ottla_types::random::mix;
use ottla_types::{NodeId, TopicName, TopicPartition};

/// The partitions that are tried for an exchange with each one.
const TRIES: u64 = 64;

/// The replicas of one topic's partitions, and how many of a leader's go to each heir.
struct Heirs<'a> {
    candidates: &'a [Candidate],
    partitions: Vec<&'a mut Vec<NodeId>>,
    inherited: BTreeMap<(NodeId, NodeId), usize>,
    /// The most that one broker should inherit from each leader.
    limits: BTreeMap<NodeId, usize>,
}

/// Returns how many partitions of a topic each broker leads, and how many of them each heir would get.
fn count<'a>(
    partitions: impl Iterator<Item = &'a [NodeId]>,
) -> (BTreeMap<NodeId, usize>, BTreeMap<(NodeId, NodeId), usize>) {
    let (mut led, mut inherited) = (BTreeMap::new(), BTreeMap::new());
    for replicas in partitions {
        if let [leader, heir, ..] = *replicas {
            *led.entry(leader).or_default() += 1;
            *inherited.entry((leader, heir)).or_default() += 1;
        }
    }
    (led, inherited)
}

/// Well above an even share: no copy is worth the last few.
fn limit(candidates: &[Candidate], leader: NodeId, led: usize) -> usize {
    let own = rack(candidates, leader);
    let others = || candidates.iter().filter(|it| it.node_id != leader);
    let elsewhere = others().filter(|it| own.is_none() || it.rack.as_deref() != own).count();
    let heirs = if elsewhere > 0 { elsewhere } else { others().count().max(1) };
    led * 3 / (2 * heirs) + 2
}

/// Counts the brokers, topic by topic, of whose partitions one other would get most, and far more than its share.
pub fn lopsided<'a>(
    candidates: &[Candidate],
    partitions: impl Iterator<Item = (&'a TopicPartition, &'a [NodeId])>,
) -> usize {
    let mut topics: BTreeMap<&TopicName, Vec<&[NodeId]>> = BTreeMap::new();
    partitions.for_each(|(name, replicas)| topics.entry(&name.topic).or_default().push(replicas));
    let of_topic = |partitions: Vec<&[NodeId]>| {
        let (led, inherited) = count(partitions.into_iter());
        let is_lopsided = |((leader, _), count): &((NodeId, NodeId), usize)| {
            *count * 2 > led[leader] && *count > limit(candidates, *leader, led[leader])
        };
        inherited.into_iter().filter(is_lopsided).count()
    };
    topics.into_values().map(of_topic).sum()
}

/// Gives partitions other heirs where one broker would inherit too many. Every broker keeps its leaderships, and
/// its number of each topic's replicas. Returns true if replicas have to be copied for that.
pub(super) fn spread<'a>(
    candidates: &[Candidate],
    partitions: impl Iterator<Item = (&'a TopicPartition, &'a mut Vec<NodeId>)>,
) -> bool {
    let mut topics: BTreeMap<&TopicName, Vec<&mut Vec<NodeId>>> = BTreeMap::new();
    for (name, replicas) in partitions.filter(|(_, replicas)| replicas.len() > 1) {
        topics.entry(&name.topic).or_default().push(replicas);
    }
    let mut has_copied = false;
    for partitions in topics.into_values() {
        let (led, inherited) = count(partitions.iter().map(|it| it.as_slice()));
        let limits =
            led.into_iter().map(|(node, led)| (node, limit(candidates, node, led))).collect();
        let mut topic = Heirs { candidates, partitions, inherited, limits };
        let all = 0..topic.partitions.len();
        if all.clone().any(|index| topic.is_crowded(index)) {
            // Another order copies nothing, so that comes first.
            while all.clone().filter(|index| topic.reorder(*index)).count() > 0 {}
            while all.clone().filter(|index| topic.exchange(*index)).count() > 0 {
                has_copied = true;
            }
        }
    }
    has_copied
}

impl Heirs<'_> {
    /// The partitions that `heir` would get from the leader of this one.
    fn inherited(&self, index: usize, heir: NodeId) -> usize {
        self.inherited.get(&(self.partitions[index][0], heir)).copied().unwrap_or(0)
    }

    fn limit(&self, index: usize) -> usize {
        self.limits[&self.partitions[index][0]]
    }

    fn is_crowded(&self, index: usize) -> bool {
        self.inherited(index, self.partitions[index][1]) > self.limit(index)
    }

    fn is_candidate(&self, node: NodeId) -> bool {
        self.candidates.iter().any(|it| it.node_id == node)
    }

    /// Makes another follower the heir, if that is more even.
    fn reorder(&mut self, index: usize) -> bool {
        let replicas = &*self.partitions[index];
        let live = (2..replicas.len()).filter(|place| self.is_candidate(replicas[*place]));
        let best = live.map(|place| (self.inherited(index, replicas[place]), place)).min();
        let Some((_, place)) =
            best.filter(|(then, _)| then + 1 < self.inherited(index, replicas[1]))
        else {
            return false;
        };
        let (old, new) = (replicas[1], replicas[place]);
        self.set(index, new);
        self.partitions[index][place] = old;
        true
    }

    /// Exchanges a crowded heir with that of another partition.
    fn exchange(&mut self, index: usize) -> bool {
        if !self.is_crowded(index) {
            return false;
        }
        let (own, count) = (self.partitions[index][1], self.partitions.len() as u64);
        let tried =
            (0..TRIES).filter_map(|n| usize::try_from(mix(index as u64 * TRIES + n) % count).ok());
        let fitting = tried.filter(|other| {
            self.may_get(index, self.partitions[*other][1]) && self.may_get(*other, own)
        });
        // Two copies do most for two crowded partitions.
        let Some(other) = fitting.min_by_key(|other| !self.is_crowded(*other)) else {
            return false;
        };
        self.set(index, self.partitions[other][1]);
        self.set(other, own);
        true
    }

    /// True if the broker may replace the partition's heir: it has room, and no rack is lost.
    fn may_get(&self, index: usize, node: NodeId) -> bool {
        let replicas = &*self.partitions[index];
        let racks = |heir: NodeId| {
            let all = [replicas[0], heir].into_iter().chain(replicas[2..].iter().copied());
            all.map(|node| rack(self.candidates, node)).collect::<BTreeSet<_>>().len()
        };
        self.is_candidate(node)
            && !replicas.contains(&node)
            && self.inherited(index, node) < self.limit(index)
            && racks(node) >= racks(replicas[1])
    }

    fn set(&mut self, index: usize, heir: NodeId) {
        let leader = self.partitions[index][0];
        let old = std::mem::replace(&mut self.partitions[index][1], heir);
        self.inherited.entry((leader, old)).and_modify(|count| *count -= 1);
        *self.inherited.entry((leader, heir)).or_default() += 1;
    }
}
