//! The difference between two images for one broker. Brokers react to this, never to commands.

use std::sync::Arc;

use imbl::ordmap::DiffItem;

use crate::{ConfigResource, Image, Partition, Topic};
use ottla_types::{NodeId, PartitionId, TopicId, TopicName, TopicPartition};

/// A replica on this broker with a new or changed registration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LocalReplica {
    pub topic_partition: TopicPartition,
    pub topic_id: TopicId,
    /// The new registration.
    pub partition: Arc<Partition>,
}

/// A replica that this broker no longer holds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RemovedReplica {
    pub topic_partition: TopicPartition,
    pub topic_id: TopicId,
    /// True if the topic was deleted, false if the replica moved to another broker.
    pub deleted: bool,
}

/// The changes that concern one broker.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct BrokerDelta {
    /// Changed partitions that the broker now leads.
    pub leaders: Vec<LocalReplica>,
    /// Changed partitions of which the broker has a replica but is not the leader. They may have no
    /// leader.
    pub followers: Vec<LocalReplica>,
    pub removed: Vec<RemovedReplica>,
    /// Topics with a replica on the broker whose own configuration changed.
    pub topic_configs_changed: Vec<TopicName>,
    /// Topics with a replica on the broker that have become mirrored, or changed their phase or halts.
    pub mirrors_changed: Vec<TopicName>,
    /// The dynamic configuration of this broker or of all brokers changed.
    pub broker_configs_changed: bool,
    /// Some broker's registration changed: addresses, fencing, epochs.
    pub brokers_changed: bool,
}

impl BrokerDelta {
    pub fn is_empty(&self) -> bool {
        *self == BrokerDelta::default()
    }
}

/// The changes for broker `node` from `old` to `new`. From an empty image, that is everything it
/// holds.
pub fn broker_delta(old: &Image, new: &Image, node: NodeId) -> BrokerDelta {
    let own = ConfigResource::Broker(node);
    let configs = |image: &Image| {
        let of = |resource| image.config(resource).cloned();
        (of(&ConfigResource::DefaultBroker), of(&own))
    };
    let mut delta = BrokerDelta {
        brokers_changed: old.brokers != new.brokers,
        broker_configs_changed: configs(old) != configs(new),
        ..BrokerDelta::default()
    };
    for item in old.topics.diff(&new.topics) {
        match item {
            DiffItem::Add(_, topic) => delta.topic_added(topic, node),
            DiffItem::Remove(_, topic) => delta.topic_removed(topic, node),
            DiffItem::Update { old: (_, old), new: (_, new) } if old.id != new.id => {
                delta.topic_removed(old, node);
                delta.topic_added(new, node);
            }
            DiffItem::Update { old: (_, old), new: (_, new) } => {
                delta.topic_changed(old, new, node);
            }
        }
    }
    for item in old.mirrors.topics.diff(&new.mirrors.topics) {
        let (DiffItem::Add(id, _)
        | DiffItem::Remove(id, _)
        | DiffItem::Update { new: (id, _), .. }) = item;
        if let Some(topic) = new.topic_by_id(*id)
            && topic.partitions.values().any(|partition| partition.is_replica(node))
        {
            delta.mirrors_changed.push(topic.name.clone());
        }
    }
    delta
}

impl BrokerDelta {
    fn topic_added(&mut self, topic: &Topic, node: NodeId) {
        for (&index, partition) in &topic.partitions {
            self.replica_changed(topic, index, partition, node);
        }
    }

    fn topic_removed(&mut self, topic: &Topic, node: NodeId) {
        for (&index, partition) in &topic.partitions {
            if partition.is_replica(node) {
                self.removed.push(removed(topic, index, true));
            }
        }
    }

    fn topic_changed(&mut self, old: &Topic, new: &Topic, node: NodeId) {
        for (&index, partition) in &new.partitions {
            let before = old.partition(index);
            if before == Some(partition) {
                continue;
            }
            if !partition.is_replica(node) && before.is_some_and(|before| before.is_replica(node)) {
                self.removed.push(removed(new, index, false));
            }
            self.replica_changed(new, index, partition, node);
        }
        let holds_any = || new.partitions.values().any(|partition| partition.is_replica(node));
        if old.configs != new.configs && holds_any() {
            self.topic_configs_changed.push(new.name.clone());
        }
    }

    fn replica_changed(
        &mut self,
        topic: &Topic,
        index: PartitionId,
        partition: &Arc<Partition>,
        node: NodeId,
    ) {
        if !partition.is_replica(node) {
            return;
        }
        let replica = LocalReplica {
            topic_partition: TopicPartition { topic: topic.name.clone(), partition: index },
            topic_id: topic.id,
            partition: partition.clone(),
        };
        if partition.leader == Some(node) {
            self.leaders.push(replica);
        } else {
            self.followers.push(replica);
        }
    }
}

fn removed(topic: &Topic, index: PartitionId, deleted: bool) -> RemovedReplica {
    RemovedReplica {
        topic_partition: TopicPartition { topic: topic.name.clone(), partition: index },
        topic_id: topic.id,
        deleted,
    }
}
