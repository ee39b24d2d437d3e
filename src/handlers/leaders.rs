//! Adds the present leaders and their endpoints to responses for clients whose metadata is old
//! (KIP-951): Produce from version 10, Fetch from version 16.

use std::collections::BTreeMap;
use std::sync::Arc;

use ottla_metadata::{Image, MetadataSource};
use ottla_node::connections::endpoint;
use ottla_protocol::messages::{fetch, produce};
use ottla_types::{ErrorCode, NodeId, PartitionId, TopicId};

/// Looks leaders up in the metadata.
#[derive(Clone)]
pub struct Leaders {
    pub metadata: Arc<dyn MetadataSource>,
}

/// True if the error means that the client should ask another broker.
fn has_moved(error_code: i16) -> bool {
    error_code == ErrorCode::NotLeaderOrFollower.code()
        || error_code == ErrorCode::FencedLeaderEpoch.code()
}

impl Leaders {
    /// Adds the present leaders to the partitions that have moved.
    pub fn complete_produce(
        &self,
        response: &mut produce::ProduceResponse,
        version: i16,
        listener: &str,
    ) {
        if version < 10 {
            return;
        }
        let image = self.metadata.image();
        let mut nodes = BTreeMap::new();
        for topic in &mut response.responses {
            let found = match version {
                13.. => image.topic_by_id(TopicId(topic.topic_id)),
                _ => image.topic(&topic.name),
            };
            let Some(found) = found else { continue };
            for result in topic.partition_responses.iter_mut().filter(|a| has_moved(a.error_code)) {
                let Some(partition) = found.partitions.get(&PartitionId(result.index)) else {
                    continue;
                };
                let leader = partition.leader.unwrap_or(NodeId::NONE);
                result.current_leader.leader_id = leader.0;
                result.current_leader.leader_epoch = partition.leader_epoch.0;
                nodes.extend(endpoint(&image, leader, listener).map(|found| (leader, found)));
            }
        }
        response.node_endpoints = nodes
            .into_iter()
            .map(|(node, endpoint)| produce::NodeEndpoint {
                node_id: node.0,
                host: endpoint.host.as_str().into(),
                port: endpoint.port.into(),
                rack: rack(&image, node),
            })
            .collect();
    }

    /// Adds the endpoints of the leaders that the response names.
    pub fn complete_fetch(
        &self,
        response: &mut fetch::FetchResponse,
        version: i16,
        listener: &str,
    ) {
        if version < 16 {
            return;
        }
        let image = self.metadata.image();
        let mut nodes = BTreeMap::new();
        for topic in &response.responses {
            for result in topic.partitions.iter().filter(|result| has_moved(result.error_code)) {
                let leader = NodeId(result.current_leader.leader_id);
                nodes.extend(endpoint(&image, leader, listener).map(|found| (leader, found)));
            }
        }
        response.node_endpoints = nodes
            .into_iter()
            .map(|(node, endpoint)| fetch::NodeEndpoint {
                node_id: node.0,
                host: endpoint.host.as_str().into(),
                port: endpoint.port.into(),
                rack: rack(&image, node),
            })
            .collect();
    }
}

fn rack(image: &Image, node: NodeId) -> Option<ottla_protocol::codec::Str> {
    image.broker(node)?.rack.as_deref().map(Into::into)
}
