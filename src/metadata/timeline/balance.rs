//! Finds what a cluster does to balance and heal itself.

use std::collections::BTreeSet;

use crate::timeline::Fact;
use crate::{Balancing, Cause, Image, Partition, Topic};
use ottla_types::{NodeId, PartitionId, TopicIdPartition, TopicPartition};

/// The steps, and the decisions not to take any. The partitions in `image` are already changed.
pub(super) fn facts(image: &Image, now: &Balancing) -> Vec<(Option<Cause>, Fact)> {
    let before = &image.balancing;
    let mut facts = Vec::new();
    let mut tell = |change: String| facts.push((None, Fact::Balance { change }));
    if now.too_many_away != before.too_many_away {
        tell(match now.too_many_away.is_empty() {
            true => "cluster: lost replicas are re-created on other brokers again".to_owned(),
            false => format!(
                "cluster: lost replicas are not re-created, because brokers {} are away at the same time",
                listed(&now.too_many_away)
            ),
        });
    }
    if now.is_spreading && !before.is_spreading {
        tell("cluster: partitions are being spread evenly over the brokers".to_owned());
    }
    let is_stopped = !now.stopped_among.is_empty() && now.stopped_among != before.stopped_among;
    if is_stopped {
        tell(
            "cluster: partitions are not spread evenly until a broker joins or leaves, because \
             somebody has changed a move"
                .to_owned(),
        );
    } else if before.is_spreading && !now.is_spreading {
        tell("cluster: partitions are spread evenly over the brokers".to_owned());
    }
    let new = now.moves.iter().filter(|(place, _)| !before.moves.contains_key(place));
    facts.extend(new.filter_map(|(place, cause)| {
        let topic = image.topic_by_id(place.topic_id)?;
        let partition = topic.partition(place.partition)?;
        let fact = Fact::Replicas {
            partition: TopicPartition { topic: topic.name.clone(), partition: place.partition },
            from: partition.removing.clone(),
            to: partition.adding.clone(),
            replicas: partition.replicas.clone(),
        };
        Some((Some(*cause), fact))
    }));
    facts
}

/// The end of a move that the cluster had begun, if the partition keeps its former replicas.
pub(super) fn given_up(
    image: &Image,
    topic: &Topic,
    partition: PartitionId,
    now: &Partition,
) -> Option<(Option<Cause>, Fact)> {
    image.moved_for(TopicIdPartition { topic_id: topic.id, partition })?;
    let before = topic.partition(partition)?;
    let gets_none = before.adding.iter().all(|node| !now.is_replica(*node));
    if before.adding.is_empty() || now.is_reassigned() || !gets_none {
        return None;
    }
    let stays = listed(&now.replicas.iter().copied().collect());
    let change =
        format!("{}-{partition}: the replicas stay on {stays}, the move is given up", topic.name);
    Some((None, Fact::Balance { change }))
}

fn listed(nodes: &BTreeSet<NodeId>) -> String {
    nodes.iter().map(NodeId::to_string).collect::<Vec<_>>().join(", ")
}
