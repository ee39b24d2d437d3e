//! Topics, partitions and brokers, from this node's committed metadata (version 2).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use axum::extract::State;
use serde::Serialize;

use crate::node::Node;
use crate::rest::error::RestError;
use crate::rest::extract::InPath;
use crate::rest::media::V2;
use crate::rights::UserRights;
use crate::visible::Visible;
use ottla_client::configs::{Resource, ResourceType};
use ottla_client::log_offsets::LogPoint;
use ottla_metadata::{Image, Partition, Topic};
use ottla_security::acl::{self, Operation};
use ottla_types::{NodeId, PartitionId, TopicPartition};

#[derive(Debug, Serialize)]
pub(super) struct TopicView {
    name: String,
    configs: BTreeMap<String, Option<String>>,
    partitions: Vec<PartitionView>,
}

#[derive(Debug, Serialize)]
pub(super) struct PartitionView {
    partition: i32,
    /// -1 if there is none.
    leader: i32,
    replicas: Vec<ReplicaView>,
}

#[derive(Debug, Serialize)]
struct ReplicaView {
    broker: i32,
    leader: bool,
    in_sync: bool,
}

impl PartitionView {
    fn new(image: &Image, index: PartitionId, partition: &Partition) -> PartitionView {
        let (isr, _) = image.in_sync(partition);
        let replica = |node: &NodeId| ReplicaView {
            broker: node.0,
            leader: partition.leader == Some(*node),
            in_sync: isr.contains(node),
        };
        PartitionView {
            partition: index.0,
            leader: partition.leader.unwrap_or(NodeId::NONE).0,
            replicas: partition.replicas.iter().map(replica).collect(),
        }
    }
}

impl Node {
    fn topic(&self, rights: &UserRights, name: &str) -> Result<Arc<Topic>, RestError> {
        rights.require(Operation::Describe, acl::ResourceType::Topic, name)?;
        self.image().topic(name).cloned().ok_or_else(|| RestError::no_topic(name))
    }

    /// Finds a partition, or fails if it does not exist.
    pub(super) fn partition(
        &self,
        rights: &UserRights,
        topic: &str,
        index: i32,
    ) -> Result<Arc<Partition>, RestError> {
        let found = self.topic(rights, topic)?.partitions.get(&PartitionId(index)).cloned();
        found.ok_or_else(|| RestError::no_partition(topic, index))
    }
}

/// Lists the names of all topics.
#[utoipa::path(
    get,
    path = "/topics",
    tag = "REST Proxy v2",
    responses((status = 200, body = Vec<String>, content_type = "application/vnd.kafka.v2+json"), (status = "default", description = "An error_code and a message"))
)]
pub(super) async fn list(State(node): State<Arc<Node>>, visible: Visible) -> V2<Vec<String>> {
    let image = node.image();
    let topics =
        image.topics.values().filter(|topic| !topic.is_internal() && visible.topic(&topic.name));
    V2(topics.map(|topic| topic.name.as_str().to_owned()).collect())
}

/// Shows a topic with its configuration and its partitions.
#[utoipa::path(
    get,
    path = "/topics/{topic}",
    tag = "REST Proxy v2",
    params(("topic" = String, Path)),
    responses((status = 200), (status = "default", description = "An error_code and a message"))
)]
pub(super) async fn show(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    visible: Visible,
    InPath(name): InPath<String>,
) -> Result<V2<TopicView>, RestError> {
    let topic = node.topic(&rights, &name)?;
    let resource = Resource { resource_type: ResourceType::Topic, name: name.clone() };
    let configs = match visible.allows(Operation::DescribeConfigs, acl::ResourceType::Topic, &name)
    {
        true => node.client(&rights)?.describe_config(&resource).await?,
        false => Vec::new(),
    };
    Ok(V2(TopicView {
        name,
        configs: configs.into_iter().map(|config| (config.name, config.value)).collect(),
        partitions: views(&node.image(), &topic),
    }))
}

fn views(image: &Image, topic: &Topic) -> Vec<PartitionView> {
    topic.partitions.iter().map(|(&index, it)| PartitionView::new(image, index, it)).collect()
}

/// Lists the partitions of a topic.
#[utoipa::path(
    get,
    path = "/topics/{topic}/partitions",
    tag = "REST Proxy v2",
    params(("topic" = String, Path)),
    responses((status = 200), (status = "default", description = "An error_code and a message"))
)]
pub(super) async fn partitions(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    InPath(name): InPath<String>,
) -> Result<V2<Vec<PartitionView>>, RestError> {
    Ok(V2(views(&node.image(), &*node.topic(&rights, &name)?)))
}

/// Shows a partition.
#[utoipa::path(
    get,
    path = "/topics/{topic}/partitions/{partition}",
    tag = "REST Proxy v2",
    params(("topic" = String, Path), ("partition" = i32, Path)),
    responses((status = 200), (status = "default", description = "An error_code and a message"))
)]
pub(super) async fn partition(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    InPath((topic, index)): InPath<(String, i32)>,
) -> Result<V2<PartitionView>, RestError> {
    let partition = node.partition(&rights, &topic, index)?;
    Ok(V2(PartitionView::new(&node.image(), PartitionId(index), &partition)))
}

#[derive(Debug, Serialize)]
pub(super) struct LogEnds {
    beginning_offset: i64,
    end_offset: i64,
}

/// Shows the beginning and end offsets of a partition.
#[utoipa::path(
    get,
    path = "/topics/{topic}/partitions/{partition}/offsets",
    tag = "REST Proxy v2",
    params(("topic" = String, Path), ("partition" = i32, Path)),
    responses((status = 200), (status = "default", description = "An error_code and a message"))
)]
pub(super) async fn offsets(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    InPath((topic, index)): InPath<(String, i32)>,
) -> Result<V2<LogEnds>, RestError> {
    node.partition(&rights, &topic, index)?;
    let cluster = node.client(&rights)?;
    let partitions = BTreeSet::from([TopicPartition::new(topic.as_str(), index)]);
    let offset = async |point| {
        let found = cluster.log_offsets(&partitions, point, false).await?;
        let found = found.into_values().next().map(|offset| offset.0);
        found.ok_or_else(|| RestError::new(40_404, "the partition has no leader now"))
    };
    let (beginning_offset, end_offset) =
        (offset(LogPoint::Start).await?, offset(LogPoint::End).await?);
    Ok(V2(LogEnds { beginning_offset, end_offset }))
}

#[derive(Debug, Serialize)]
pub(super) struct Brokers {
    brokers: Vec<i32>,
}

/// Lists the ids of the live (unfenced) brokers.
#[utoipa::path(get, path = "/brokers", tag = "REST Proxy v2", responses((status = 200), (status = "default", description = "An error_code and a message")))]
pub(super) async fn brokers(State(node): State<Arc<Node>>) -> V2<Brokers> {
    let image = node.image();
    let alive = image.brokers.values().filter(|broker| !broker.fenced);
    V2(Brokers { brokers: alive.map(|broker| broker.node_id.0).collect() })
}
