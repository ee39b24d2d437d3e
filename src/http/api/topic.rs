//! Shows one topic: its partitions, the first and last offsets of their logs, and its
//! configuration.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::State;
use serde::Serialize;
use utoipa::ToSchema;

use crate::api::configs::{ConfigView, topic_configs};
use crate::error::{ApiError, Refused};
use crate::extract::Named;
use crate::node::Node;
use crate::rights::UserRights;
use crate::visible::Visible;
use ottla_client::log_offsets::LogPoint;
use ottla_metadata::{Image, Partition, Topic};
use ottla_security::acl::{Operation, ResourceType};
use ottla_types::{NodeId, Offset, PartitionId, TopicPartition};

/// The longest wait for leaders to report offsets. The rest is shown without them if they take
/// longer.
const PATIENCE: Duration = Duration::from_secs(2);

/// A topic.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct TopicView {
    name: String,
    topic_id: String,
    internal: bool,
    /// The bootstrap servers of the cluster from which it is mirrored; null if it accepts produce requests.
    mirrored_from: Option<String>,
    partitions: Vec<PartitionView>,
    /// The topic's configuration, including defaults.
    configs: Vec<ConfigView>,
}

/// A partition.
#[derive(Debug, Serialize, ToSchema)]
struct PartitionView {
    partition: i32,
    leader: Option<i32>,
    leader_epoch: i32,
    /// The brokers with a replica, the preferred leader first.
    replicas: Vec<i32>,
    /// The in-sync replicas (ISR).
    isr: Vec<i32>,
    /// The eligible leader replicas (ELR, KIP-966): outside the ISR, but they may still be elected as leader.
    eligible: Vec<i32>,
    /// The replicas that a reassignment adds.
    adding: Vec<i32>,
    /// The replicas that a reassignment removes once the added ones are in sync.
    removing: Vec<i32>,
    /// The replicas whose log directory is offline.
    offline_replicas: Vec<i32>,
    /// The log start offset; null if the leader did not answer.
    start_offset: Option<i64>,
    /// The high watermark; null if the leader did not answer.
    end_offset: Option<i64>,
    /// The size of the leader's log; null if the leader did not answer.
    size_bytes: Option<u64>,
}

impl Node {
    /// Finds a topic, or fails if it does not exist.
    pub(super) fn known_topic(
        &self,
        rights: &UserRights,
        name: &str,
    ) -> Result<Arc<Topic>, ApiError> {
        // First, so that a hidden topic looks the same whether it exists or not.
        rights.require(Operation::Describe, ResourceType::Topic, name)?;
        self.image().topic(name).cloned().ok_or_else(|| ApiError::no_topic(name))
    }
}

/// All partitions of a topic.
pub(super) fn topic_partitions(topic: &Topic) -> BTreeSet<TopicPartition> {
    let topic_partition =
        |partition: &PartitionId| TopicPartition::new(topic.name.clone(), partition.0);
    topic.partitions.keys().map(topic_partition).collect()
}

/// Shows a topic with its partitions and its configuration.
#[utoipa::path(
    get,
    path = "/api/v1/topics/{name}",
    tag = "topics",
    params(("name" = String, Path)),
    responses(
        (status = 200, body = TopicView),
        (status = "default", body = Refused),
    )
)]
pub(super) async fn show(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    visible: Visible,
    Named(name): Named<String>,
) -> Result<Json<TopicView>, ApiError> {
    let topic = node.known_topic(&rights, &name)?;
    let cluster = node.client(&rights)?;
    let all = topic_partitions(&topic);
    let (starts, ends, sizes, configs) = tokio::join!(
        cluster.log_offsets_now(&all, LogPoint::Start, PATIENCE),
        cluster.log_offsets_now(&all, LogPoint::End, PATIENCE),
        node.log_sizes(),
        topic_configs(&node, &rights, &name),
    );
    let image = node.image();
    let partitions = topic.partitions.iter().map(|(&index, partition)| {
        let size = partition.leader.and_then(|leader| sizes.log(leader, &topic.name, index));
        partition_view(
            &image,
            (&topic, index, partition),
            [&starts, &ends],
            size.filter(|_| visible.size_of(&name)),
        )
    });
    Ok(Json(TopicView {
        topic_id: topic.id.to_string(),
        internal: topic.is_internal(),
        mirrored_from: mirrored_from(&image, &topic, &visible),
        partitions: partitions.collect(),
        configs: configs?,
        name,
    }))
}

fn mirrored_from(image: &Image, topic: &Topic, visible: &Visible) -> Option<String> {
    let mirrored = image.mirrors.topics.get(&topic.id).filter(|it| it.is_read_only())?;
    let mirror = image.mirrors.sources.get(&mirrored.source_cluster_id)?;
    let servers = mirror.connection.bootstrap_servers.as_str();
    Some(if visible.cluster() { servers } else { "another cluster" }.to_owned())
}

fn partition_view(
    image: &Image,
    (topic, index, partition): (&Topic, PartitionId, &Partition),
    [starts, ends]: [&BTreeMap<TopicPartition, Offset>; 2],
    size_bytes: Option<u64>,
) -> PartitionView {
    let topic_partition = TopicPartition::new(topic.name.clone(), index.0);
    let numbers = |nodes: &[NodeId]| nodes.iter().map(|node| node.0).collect();
    let (isr, eligible) = image.in_sync(partition);
    PartitionView {
        partition: index.0,
        leader: partition.leader.map(|node| node.0),
        leader_epoch: partition.leader_epoch.0,
        replicas: numbers(&partition.replicas),
        isr: numbers(isr),
        eligible: numbers(eligible),
        adding: numbers(&partition.adding),
        removing: numbers(&partition.removing),
        offline_replicas: image.offline_replicas(partition).map(|node| node.0).collect(),
        start_offset: starts.get(&topic_partition).map(|offset| offset.0),
        end_offset: ends.get(&topic_partition).map(|offset| offset.0),
        size_bytes,
    }
}
