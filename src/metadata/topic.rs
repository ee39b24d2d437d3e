//! A topic with its partitions and configuration.

use std::sync::Arc;

use imbl::OrdMap;

use crate::{ConfigMap, Partition};
use ottla_types::{PartitionId, TopicId, TopicName};

/// A topic, its partitions and its own configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Topic {
    pub name: TopicName,
    /// The topic's identity. A topic that is created again under the same name has another.
    pub id: TopicId,
    /// The partitions, numbered from 0 without gaps.
    pub partitions: OrdMap<PartitionId, Arc<Partition>>,
    /// The configuration set for the topic. For other keys the broker's default applies.
    pub configs: ConfigMap,
}

impl Topic {
    pub fn partition(&self, partition: PartitionId) -> Option<&Arc<Partition>> {
        self.partitions.get(&partition)
    }

    /// The replication factor that the topic was created with: that of its first partition.
    pub fn replication_factor(&self) -> usize {
        self.partitions.get_min().map_or(0, |(_, partition)| partition.replicas.len())
    }
}
