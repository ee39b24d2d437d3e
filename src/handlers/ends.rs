//! Asks the leaders of partitions for their high watermarks, or where their logs start.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;

use ottla_node::connections::BrokerConnections;
use ottla_protocol::Str;
use ottla_protocol::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use ottla_replication::{Isolation, ListOffset, ListOffsetCaller, Replicas};
use ottla_types::{LeaderEpoch, NodeId, Offset, TimestampMs, TopicName, TopicPartition};

/// A leader's time to answer.
const PATIENCE: Duration = Duration::from_secs(3);

/// Returns the ends of `partitions`, but for those whose leaders do not answer.
pub(super) async fn ends(
    replicas: &Replicas,
    connections: &BrokerConnections,
    partitions: Vec<TopicPartition>,
) -> BTreeMap<TopicPartition, Offset> {
    listed(replicas, connections, partitions, ListOffset::LATEST).await
}

/// The same for the offset at any `timestamp` of ListOffsets.
pub(super) async fn listed(
    replicas: &Replicas,
    connections: &BrokerConnections,
    partitions: Vec<TopicPartition>,
    timestamp: TimestampMs,
) -> BTreeMap<TopicPartition, Offset> {
    let image = replicas.image();
    let mut by_leader: BTreeMap<NodeId, Vec<TopicPartition>> = BTreeMap::new();
    for partition in partitions {
        if let Some(leader) = image.partition(&partition).and_then(|state| state.leader) {
            by_leader.entry(leader).or_default().push(partition);
        }
    }
    let mut ends = BTreeMap::new();
    for partition in by_leader.remove(&replicas.node_id()).unwrap_or_default() {
        let wanted = ListOffset {
            timestamp,
            current_leader_epoch: LeaderEpoch::NONE,
            caller: ListOffsetCaller::Consumer(Isolation::ReadUncommitted),
        };
        if let Ok(listed) = replicas.list_offset(&partition, wanted).await {
            ends.insert(partition, listed.offset);
        }
    }
    let calls =
        by_leader.into_iter().map(|(leader, led)| remote_ends(connections, leader, led, timestamp));
    ends.extend(join_all(calls).await.into_iter().flatten());
    ends
}

async fn remote_ends(
    connections: &BrokerConnections,
    leader: NodeId,
    mut partitions: Vec<TopicPartition>,
    timestamp: TimestampMs,
) -> Vec<(TopicPartition, Offset)> {
    // The request has one entry for each run of a topic's partitions.
    partitions.sort_unstable();
    let request = request(&partitions, timestamp);
    let answered = tokio::time::timeout(PATIENCE, connections.call(leader, &request)).await;
    let Ok(Ok(response)) = answered else { return Vec::new() };
    let mut ends = Vec::new();
    for topic in response.topics {
        let name = TopicName::new(&topic.name);
        for listed in topic.partitions.iter().filter(|listed| listed.error_code == 0) {
            let partition = TopicPartition::new(name.clone(), listed.partition_index);
            ends.push((partition, Offset(listed.offset)));
        }
    }
    ends
}

fn request(partitions: &[TopicPartition], timestamp: TimestampMs) -> ListOffsetsRequest {
    let wanted = |one: &TopicPartition| ListOffsetsPartition {
        partition_index: one.partition.0,
        timestamp: timestamp.0,
        ..Default::default()
    };
    let topics = partitions.chunk_by(|one, next| one.topic == next.topic).map(|of_topic| {
        let name = Str::from(of_topic[0].topic.as_str());
        ListOffsetsTopic { name, partitions: of_topic.iter().map(wanted).collect() }
    });
    // As a consumer: a follower would be told the log end offset.
    ListOffsetsRequest { replica_id: -1, topics: topics.collect(), ..Default::default() }
}
