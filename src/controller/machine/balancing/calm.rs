//! A node's memory of the last minutes. Every node looks, so that the next controller knows as much as
//! the last.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use imbl::ordmap::DiffItem;

use ottla_metadata::{Image, Topic};
use ottla_types::{Monotonic, NodeId, TopicId, TopicIdPartition};

/// Knows since when nothing has happened that a balancer had better wait for.
#[derive(Debug)]
pub struct Calm {
    seen: Arc<Image>,
    since: Monotonic,
    /// The brokers that are away, each with the time since which this node has seen it so.
    away: BTreeMap<NodeId, Monotonic>,
    /// New topics. Somebody may have chosen their replicas.
    created: BTreeMap<TopicId, Monotonic>,
}

impl Calm {
    /// What was before `now` is not known, so it counts as if it had just happened.
    pub fn new(image: &Arc<Image>, now: Monotonic) -> Self {
        let away = image.brokers.values().filter(|broker| !broker.is_active());
        let away = away.map(|broker| (broker.node_id, now)).collect();
        Self { seen: Arc::clone(image), since: now, away, created: BTreeMap::new() }
    }

    /// Takes in what has changed since the last look.
    pub fn look(&mut self, image: &Arc<Image>, now: Monotonic) {
        let before = std::mem::replace(&mut self.seen, Arc::clone(image));
        let state = |image: &Image, node| {
            image.broker(node).map(|broker| (broker.broker_epoch, broker.is_active()))
        };
        let nodes = before.brokers.keys().chain(image.brokers.keys());
        let mut has_changed =
            nodes.into_iter().any(|node| state(&before, *node) != state(image, *node));
        for change in before.topics.diff(&image.topics) {
            match change {
                DiffItem::Add(_, topic) => drop(self.created.insert(topic.id, now)),
                DiffItem::Remove(_, topic) => drop(self.created.remove(&topic.id)),
                DiffItem::Update { old: (_, old), new: (_, new) } if old.id != new.id => {
                    self.created.remove(&old.id);
                    self.created.insert(new.id, now);
                }
                DiffItem::Update { old: (_, old), new: (_, new) } => {
                    has_changed |= somebody_moved(&before, old, image, new);
                }
            }
        }
        if has_changed {
            self.since = now;
        }
        let is_away = |node: &NodeId| image.broker(*node).is_some_and(|it| !it.is_active());
        self.away.retain(|node, _| is_away(node));
        for node in image.brokers.keys().filter(|node| is_away(node)) {
            self.away.entry(*node).or_insert(now);
        }
    }

    /// For how long no broker has come or gone, and nobody has moved replicas.
    pub fn lasts(&self, now: Monotonic) -> Duration {
        now.since(self.since)
    }

    /// For how long the broker has been away; none if it is not.
    pub fn away(&self, node: NodeId, now: Monotonic) -> Option<Duration> {
        self.away.get(&node).map(|since| now.since(*since))
    }

    /// The topics that were created within that time. Earlier ones are forgotten.
    pub fn new_topics(&mut self, within: Duration, now: Monotonic) -> BTreeSet<TopicId> {
        self.created.retain(|_, at| now.since(*at) < within);
        self.created.keys().copied().collect()
    }
}

/// True if a partition has got other replicas, and not by the cluster itself.
fn somebody_moved(before: &Image, old: &Topic, after: &Image, new: &Topic) -> bool {
    new.partitions.iter().any(|(partition, now)| {
        let place = TopicIdPartition { topic_id: new.id, partition: *partition };
        let is_own = before.moved_for(place).or(after.moved_for(place)).is_some();
        let known = old.partition(*partition);
        known.is_some_and(|known| {
            let replica_sets = (&known.replicas, &known.adding, &known.removing);
            replica_sets != (&now.replicas, &now.adding, &now.removing) && !is_own
        })
    })
}
