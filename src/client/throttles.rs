//! The limits of copying during a reassignment: rates on brokers, and on topics the replicas that keep to
//! them.

use std::collections::{BTreeMap, BTreeSet};

use crate::configs::{Resource, ResourceType};
use crate::reassignments::Reassignment;
use crate::{ClientFailure, Cluster};
use ottla_types::{ErrorCode, NodeId, TopicPartition};

/// The keys of topics that list the replicas with a limit.
pub const REPLICAS: [&str; 2] =
    ["leader.replication.throttled.replicas", "follower.replication.throttled.replicas"];
/// The keys of brokers with the limits, in bytes a second.
pub const RATES: [&str; 2] =
    ["leader.replication.throttled.rate", "follower.replication.throttled.rate"];
/// The key of brokers with the limit for copying between their own directories.
pub const MOVING_RATE: &str = "replica.alter.log.dirs.io.max.bytes.per.second";

/// The brokers that copy a partition to others.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Copied {
    from: BTreeSet<NodeId>,
    to: BTreeSet<NodeId>,
}

impl Cluster {
    /// Limits the copying for `new` replicas and for all unfinished reassignments, in bytes a second. Returns
    /// the brokers that are away and get no limit.
    pub async fn limit_copying(
        &self,
        new: &BTreeMap<TopicPartition, Vec<NodeId>>,
        rate: i64,
    ) -> Result<BTreeSet<NodeId>, ClientFailure> {
        let unfinished = self.reassignments(None).await?;
        let now = self.replicas_of(new.keys()).await?;
        let copied = copied(&unfinished, &now, new);
        for (topic, keys) in topic_keys(&copied) {
            self.alter_config(&resource(ResourceType::Topic, &topic), &keys, &[]).await?;
        }
        let brokers = copied.values().flat_map(|copied| copied.from.union(&copied.to).copied());
        self.limit_brokers(brokers.collect(), &RATES, rate).await
    }

    /// Sets these rates on the brokers. One that is away cannot be asked, and copies nothing now: it is
    /// returned.
    pub async fn limit_brokers(
        &self,
        brokers: BTreeSet<NodeId>,
        keys: &[&str],
        rate: i64,
    ) -> Result<BTreeSet<NodeId>, ClientFailure> {
        let rates = keys.iter().map(|key| ((*key).to_owned(), rate.to_string())).collect();
        let live = self.live_brokers().await?;
        let (there, away) = brokers.into_iter().partition(|broker| live.contains_key(broker));
        let there: BTreeSet<NodeId> = there;
        for broker in there {
            self.alter_config(&of_broker(broker), &rates, &[]).await?;
        }
        Ok(away)
    }

    /// Takes the limits away from these brokers.
    pub async fn free_brokers(
        &self,
        brokers: impl IntoIterator<Item = NodeId>,
    ) -> Result<(), ClientFailure> {
        let rates = [RATES[0], RATES[1], MOVING_RATE].map(str::to_owned);
        for broker in brokers {
            self.alter_config(&of_broker(broker), &BTreeMap::new(), &rates).await?;
        }
        Ok(())
    }

    /// Takes the limits away from the replicas of these topics.
    pub async fn free_topics(
        &self,
        topics: impl IntoIterator<Item = &str>,
    ) -> Result<(), ClientFailure> {
        for topic in topics {
            let topic = resource(ResourceType::Topic, topic);
            match self.alter_config(&topic, &BTreeMap::new(), &REPLICAS.map(str::to_owned)).await {
                // It was deleted meanwhile, and its limits with it.
                Err(failure) if failure.code() == Some(ErrorCode::UnknownTopicOrPartition) => {}
                other => other?,
            }
        }
        Ok(())
    }
}

/// What is copied: the unfinished reassignments, and the new ones in place of theirs.
fn copied(
    unfinished: &BTreeMap<TopicPartition, Reassignment>,
    now: &BTreeMap<TopicPartition, Vec<NodeId>>,
    new: &BTreeMap<TopicPartition, Vec<NodeId>>,
) -> BTreeMap<TopicPartition, Copied> {
    let mut all: BTreeMap<TopicPartition, Copied> = BTreeMap::new();
    for (partition, Reassignment { replicas, adding, .. }) in unfinished {
        let to: BTreeSet<NodeId> = adding.iter().copied().collect();
        let from = replicas.iter().copied().filter(|node| !to.contains(node)).collect();
        all.insert(partition.clone(), Copied { from, to });
    }
    for (partition, new) in new {
        let copied = all.entry(partition.clone()).or_insert_with(|| Copied {
            from: now.get(partition).into_iter().flatten().copied().collect(),
            to: BTreeSet::new(),
        });
        copied.to = new.iter().copied().filter(|node| !copied.from.contains(node)).collect();
    }
    all
}

fn of_broker(broker: NodeId) -> Resource {
    resource(ResourceType::Broker, &broker.to_string())
}

fn resource(resource_type: ResourceType, name: &str) -> Resource {
    Resource { resource_type, name: name.to_owned() }
}

/// The keys of each topic: its partitions with the brokers that send, and those that get.
fn topic_keys(
    copied: &BTreeMap<TopicPartition, Copied>,
) -> BTreeMap<String, BTreeMap<String, String>> {
    let mut topics: BTreeMap<String, BTreeMap<String, String>> = BTreeMap::new();
    for (partition, Copied { from, to }) in copied {
        let keys = topics.entry(partition.topic.as_str().to_owned()).or_default();
        for (key, brokers) in REPLICAS.into_iter().zip([from, to]) {
            let list = keys.entry(key.to_owned()).or_default();
            for broker in brokers {
                let comma = if list.is_empty() { "" } else { "," };
                *list += &format!("{comma}{}:{broker}", partition.partition);
            }
        }
    }
    topics
}

#[cfg(test)]
mod tests {
    use super::*;

    fn nodes(ids: &[i32]) -> Vec<NodeId> {
        ids.iter().copied().map(NodeId).collect()
    }

    #[test]
    fn current_replicas_get_leader_throttle_and_new_ones_follower_throttle() {
        let topic_partition = |index| TopicPartition::new("a", index);
        let unfinished = |replicas: &[i32], adding: &[i32]| Reassignment {
            replicas: nodes(replicas),
            adding: nodes(adding),
            removing: Vec::new(),
        };
        let unfinished = BTreeMap::from([
            (topic_partition(0), unfinished(&[1, 2, 3], &[3])),
            (topic_partition(1), unfinished(&[1, 2, 3], &[3])),
        ]);
        let now = BTreeMap::from([
            (topic_partition(1), nodes(&[1, 2, 3])),
            (topic_partition(2), nodes(&[1, 2])),
        ]);
        let new = BTreeMap::from([
            (topic_partition(1), nodes(&[4, 1])),
            (topic_partition(2), nodes(&[2, 3])),
        ]);
        let keys = topic_keys(&copied(&unfinished, &now, &new));
        assert_eq!(keys["a"][REPLICAS[0]], "0:1,0:2,1:1,1:2,2:1,2:2");
        assert_eq!(keys["a"][REPLICAS[1]], "0:3,1:4,2:3");
    }
}
