//! Answers to admin requests, as printed by tools.

use ottla_types::{LeaderEpoch, NodeId, PartitionId, TopicId};

/// A topic and its partitions, sorted by index.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicDescription {
    pub name: String,
    /// Zero if the broker sent none.
    pub topic_id: TopicId,
    pub partitions: Vec<PartitionDescription>,
}

/// A partition as seen by a broker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionDescription {
    pub partition: PartitionId,
    pub leader: Option<NodeId>,
    pub leader_epoch: LeaderEpoch,
    /// All replicas, the preferred leader first.
    pub replicas: Vec<NodeId>,
    /// The replicas in sync.
    pub isr: Vec<NodeId>,
    /// The replicas that may lead although the ISR is below its minimum; `None` if the broker does
    /// not support this.
    pub elr: Option<Vec<NodeId>>,
    /// The last known ISR and ELR; `None` if the broker does not support this.
    pub last_known_elr: Option<Vec<NodeId>>,
}

/// A config key of a resource.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigEntry {
    pub name: String,
    /// `None` if it is a secret or not set.
    pub value: Option<String>,
    /// True if it was set nowhere: neither on the topic, nor on a broker, nor in a config file.
    pub is_default: bool,
}
