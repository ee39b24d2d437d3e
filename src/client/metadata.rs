//! The cluster's metadata as known to a client.

use std::collections::BTreeMap;

use ottla_net::transport::HostPort;
use ottla_protocol::messages::metadata::{MetadataResponse, MetadataResponseTopic};
use ottla_types::{
    ErrorCode, LeaderEpoch, NodeId, PartitionId, TopicId, TopicName, TopicPartition,
};

/// The brokers and topics from the last answers.
#[derive(Debug, Clone, Default)]
pub struct Metadata {
    pub cluster_id: Option<String>,
    /// The node that the brokers name as controller.
    pub controller: Option<NodeId>,
    /// The registered brokers that are not fenced.
    pub brokers: BTreeMap<NodeId, HostPort>,
    /// The topics that were requested.
    pub topics: BTreeMap<TopicName, TopicMetadata>,
}

#[derive(Debug, Clone)]
pub struct TopicMetadata {
    /// The reason for missing partitions, if there is one.
    pub error: Option<ErrorCode>,
    /// Zero if the broker sent none.
    pub id: TopicId,
    pub is_internal: bool,
    pub partitions: BTreeMap<PartitionId, PartitionMetadata>,
}

#[derive(Debug, Clone)]
pub struct PartitionMetadata {
    pub leader: Option<NodeId>,
    pub leader_epoch: LeaderEpoch,
    /// All replicas, the preferred leader first.
    pub replicas: Vec<NodeId>,
    /// The replicas in sync.
    pub isr: Vec<NodeId>,
}

impl Metadata {
    /// All partitions of these topics.
    pub fn partitions(&self) -> impl Iterator<Item = (TopicPartition, &PartitionMetadata)> {
        self.topics.iter().flat_map(|(name, topic)| {
            let named = |index: &PartitionId| TopicPartition::new(name.clone(), index.0);
            topic.partitions.iter().map(move |(index, partition)| (named(index), partition))
        })
    }

    /// Merges a response. Topics that are not in it stay unchanged.
    pub(super) fn merge(&mut self, response: &MetadataResponse) {
        self.cluster_id = response.cluster_id.as_deref().map(str::to_owned);
        self.controller = node(response.controller_id);
        self.brokers = response
            .brokers
            .iter()
            .filter_map(|broker| {
                let port = u16::try_from(broker.port).ok()?;
                Some((NodeId(broker.node_id), HostPort::new(broker.host.to_string(), port)))
            })
            .collect();
        for topic in &response.topics {
            let Some(name) = topic.name.as_deref() else { continue };
            let fresh = TopicMetadata::new(topic);
            let name = TopicName::new(name);
            match self.topics.get_mut(&name) {
                // A response from a broker that lags behind must not restore an old leader.
                Some(known) if known.id == fresh.id && fresh.error.is_none() => known.update(fresh),
                _ => {
                    self.topics.insert(name, fresh);
                }
            }
        }
    }
}

impl TopicMetadata {
    fn new(topic: &MetadataResponseTopic) -> Self {
        let partitions = topic
            .partitions
            .iter()
            .map(|partition| {
                let known = PartitionMetadata {
                    leader: node(partition.leader_id),
                    leader_epoch: LeaderEpoch(partition.leader_epoch),
                    replicas: nodes(&partition.replica_nodes),
                    isr: nodes(&partition.isr_nodes),
                };
                (PartitionId(partition.partition_index), known)
            })
            .collect();
        Self {
            error: ErrorCode::from_code(topic.error_code).filter(|code| !code.is_none()),
            id: TopicId(topic.topic_id),
            is_internal: topic.is_internal,
            partitions,
        }
    }

    /// Takes over the partitions that are not older than the known ones.
    fn update(&mut self, fresh: TopicMetadata) {
        self.error = fresh.error;
        for (index, partition) in fresh.partitions {
            match self.partitions.get(&index) {
                Some(known) if partition.leader_epoch < known.leader_epoch => {}
                _ => {
                    self.partitions.insert(index, partition);
                }
            }
        }
    }
}

fn node(id: i32) -> Option<NodeId> {
    (id >= 0).then_some(NodeId(id))
}

pub(super) fn nodes(ids: &[i32]) -> Vec<NodeId> {
    ids.iter().copied().map(NodeId).collect()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use ottla_protocol::messages::metadata::MetadataResponsePartition;

    fn metadata_response(leader: i32, epoch: i32, id: u128) -> MetadataResponse {
        MetadataResponse {
            topics: vec![MetadataResponseTopic {
                name: Some("orders".into()),
                topic_id: uuid::Uuid::from_u128(id),
                partitions: vec![MetadataResponsePartition {
                    leader_id: leader,
                    leader_epoch: epoch,
                    ..Default::default()
                }],
                ..Default::default()
            }],
            ..Default::default()
        }
    }

    #[test]
    fn metadata_with_a_stale_leader_epoch_does_not_replace_the_leader() {
        let mut metadata = Metadata::default();
        let leader = |metadata: &Metadata| {
            metadata.topics[&TopicName::from("orders")].partitions[&PartitionId(0)].leader
        };
        for (response, expected) in [
            (metadata_response(1, 5, 1), Some(NodeId(1))),
            (metadata_response(2, 4, 1), Some(NodeId(1))),
            (metadata_response(-1, 6, 1), None),
            (metadata_response(3, 6, 1), Some(NodeId(3))),
            (metadata_response(2, 0, 2), Some(NodeId(2))),
        ] {
            metadata.merge(&response);
            assert_eq!(leader(&metadata), expected, "{response:?}");
        }
    }
}
