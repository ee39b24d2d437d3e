//! The cluster's memory of balancing and healing itself. Any controller can go on from here.

use std::collections::{BTreeMap, BTreeSet};

use crate::{Cause, Image, Partition};
use ottla_types::{BrokerEpoch, NodeId, PartitionId, TopicId, TopicIdPartition, TopicName};

/// The state of a cluster that balances and heals itself.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Balancing {
    /// True if the cluster was formed by a release that balances it unless somebody says otherwise.
    pub by_default: bool,
    /// True from the first move of a plan on, until partitions are spread evenly.
    pub is_spreading: bool,
    /// The partitions to which the cluster itself gives other replicas now, and why.
    pub moves: BTreeMap<TopicIdPartition, Cause>,
    /// The registered brokers when somebody last stopped such a plan. While they are the same ones, no
    /// other begins.
    pub stopped_among: BTreeSet<NodeId>,
    /// Brokers that somebody has emptied, or whose replicas somebody did not want to have elsewhere,
    /// with their registration. They are left alone until they register anew.
    pub left_alone: BTreeMap<NodeId, BrokerEpoch>,
    /// The brokers that are away, if they are too many for their replicas to be made anew.
    pub too_many_away: BTreeSet<NodeId>,
}

impl Balancing {
    /// True if the broker is in the state in which somebody wanted it to be left alone.
    pub fn leaves_alone(&self, image: &Image, node: NodeId) -> bool {
        let epoch = image.broker(node).map(|broker| broker.broker_epoch);
        epoch.is_some() && self.left_alone.get(&node).copied() == epoch
    }

    /// The partitions of a topic to which the cluster itself gives other replicas now.
    pub fn moved_partitions(&self, topic: TopicId) -> impl Iterator<Item = PartitionId> + '_ {
        let moved = self.moves.keys().filter(move |place| place.topic_id == topic);
        moved.map(|place| place.partition)
    }

    /// The topics of which some partition is moved by the cluster itself in one of the two states,
    /// and not in the other.
    pub fn topics_moved_since(&self, earlier: &Balancing, image: &Image) -> BTreeSet<TopicName> {
        let here = self.moves.keys().filter(|place| !earlier.moves.contains_key(place));
        let there = earlier.moves.keys().filter(|place| !self.moves.contains_key(place));
        here.chain(there).filter_map(|place| image.topic_name(place.topic_id)).cloned().collect()
    }
}

impl Image {
    /// The reason for which the cluster itself gives the partition other replicas now; none if it does
    /// not.
    pub fn moved_for(&self, place: TopicIdPartition) -> Option<Cause> {
        self.balancing.moves.get(&place).copied()
    }

    /// The unfinished reassignments that the cluster has begun by itself, with their causes.
    pub fn own_moves(&self) -> impl Iterator<Item = (TopicIdPartition, &Partition, Cause)> + '_ {
        self.balancing.moves.iter().filter_map(|(place, cause)| {
            let partition = self.topic_by_id(place.topic_id)?.partition(place.partition)?;
            partition.is_reassigned().then_some((*place, &**partition, *cause))
        })
    }
}
