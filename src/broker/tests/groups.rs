//! Tests a node's responses to the members of groups.

use super::coordinators::coordinates_group;
use super::world::Node;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::FutureExt;

use ottla_client::consumer::group::{GroupConsumer, GroupOptions, Subscription};
use ottla_client::options::ConsumerOptions;
use ottla_client::properties::Properties;
use ottla_client::{Cluster, ClusterOptions};
use ottla_coordinator::group::rebalance::RebalanceCause;
use ottla_coordinator::{history, partition_of};
use ottla_metadata::topic_name::GROUP_HISTORY;
use ottla_net::client::Connection;
use ottla_protocol::messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use ottla_protocol::messages::find_coordinator::FindCoordinatorRequest;
use ottla_protocol::messages::join_group::{JoinGroupRequest, JoinGroupRequestProtocol};
use ottla_protocol::messages::metadata::{MetadataRequest, MetadataRequestTopic};
use ottla_protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use ottla_protocol::messages::offset_fetch::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopics,
};
use ottla_protocol::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use ottla_protocol::messages::sync_group::SyncGroupRequest;
use ottla_record::{BatchBuilder, batches};
use ottla_types::testing::Polling;
use ottla_types::{ErrorCode, Offset, TimestampMs, TopicName};

fn metadata_of(name: &str) -> MetadataRequest {
    let topic = MetadataRequestTopic { name: Some(name.into()), ..Default::default() };
    MetadataRequest {
        topics: Some(vec![topic]),
        allow_auto_topic_creation: true,
        ..Default::default()
    }
}

fn find(keys: &[&str], key_type: i8) -> FindCoordinatorRequest {
    let coordinator_keys = keys.iter().map(|key| (*key).into()).collect();
    FindCoordinatorRequest { key_type, coordinator_keys, ..Default::default() }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn first_find_coordinator_creates_the_consumer_offsets_topic() {
    let node = Node::start().await;
    let connection = node.connect().await;
    let found = connection.call(&find(&["one", "two", ""], 0)).await.unwrap();
    let keys: Vec<&str> = found.coordinators.iter().map(|it| it.key.as_str()).collect();
    assert_eq!(keys, ["one", "two", ""]);
    for it in &found.coordinators {
        let address = (it.node_id, it.host.as_str(), it.port);
        assert_eq!((it.error_code, address), (0, (1, "1", 9092)));
    }
    for version in 0..=3 {
        let request = FindCoordinatorRequest { key: "one".into(), ..Default::default() };
        let it = connection.call_at(version, &request).await.unwrap();
        let address = (it.node_id, it.host.as_str(), it.port);
        assert_eq!((it.error_code, address), (0, (1, "1", 9092)), "version {version}");
    }
    for not_served in [2, 7] {
        let found = connection.call(&find(&["one"], not_served)).await.unwrap();
        let it = &found.coordinators[0];
        assert_eq!((it.error_code, it.node_id), (ErrorCode::InvalidRequest.code(), -1));
    }
    let topic = &connection.call(&metadata_of("__consumer_offsets")).await.unwrap().topics[0];
    assert_eq!((topic.error_code, topic.is_internal, topic.partitions.len()), (0, true, 50));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn produce_to_the_consumer_offsets_topic_is_refused() {
    let node = Node::start().await;
    let connection = node.connect().await;
    let topic =
        connection.call(&metadata_of("__consumer_offsets")).await.unwrap().topics[0].clone();
    let mut batch = BatchBuilder::new(Offset::ZERO);
    batch.push(TimestampMs(1), Some(b"key"), Some(b"value"), &[]).unwrap();
    let data = PartitionProduceData { index: 0, records: Some(batch.build().unwrap()) };
    let produce = ProduceRequest {
        acks: -1,
        timeout_ms: 1_000,
        topic_data: vec![TopicProduceData {
            name: "__consumer_offsets".into(),
            topic_id: topic.topic_id,
            partition_data: vec![data],
        }],
        ..Default::default()
    };
    let response = connection.call(&produce).await.unwrap();
    let error = response.responses[0].partition_responses[0].error_code;
    assert_eq!(error, ErrorCode::InvalidTopicException.code());
    node.stop().await;
}

fn commit(topic_id: uuid::Uuid, offset: i64) -> OffsetCommitRequest {
    let partition = OffsetCommitRequestPartition {
        partition_index: 0,
        committed_offset: offset,
        committed_metadata: Some("note".into()),
        ..Default::default()
    };
    OffsetCommitRequest {
        group_id: "lonely".into(),
        generation_id_or_member_epoch: -1,
        topics: vec![OffsetCommitRequestTopic {
            topic_id,
            partitions: vec![partition],
            ..Default::default()
        }],
        ..Default::default()
    }
}

async fn committed(connection: &Connection, topic_id: uuid::Uuid) -> (i16, i64) {
    let topic =
        OffsetFetchRequestTopics { topic_id, partition_indexes: vec![0], ..Default::default() };
    let group = OffsetFetchRequestGroup {
        group_id: "lonely".into(),
        member_epoch: -1,
        topics: Some(vec![topic]),
        ..Default::default()
    };
    let request = OffsetFetchRequest { groups: vec![group], ..Default::default() };
    let response = connection.call(&request).await.unwrap();
    let group = &response.groups[0];
    assert_eq!(group.error_code, 0);
    let partition = &group.topics[0].partitions[0];
    (partition.error_code, partition.committed_offset)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn offset_fetch_returns_committed_offsets() {
    let node = Node::start().await;
    let connection = node.connect().await;
    let topic_id = connection.call(&metadata_of("orders")).await.unwrap().topics[0].topic_id;
    coordinates_group(&connection, "lonely").await;
    let response = connection.call(&commit(topic_id, 7)).await.unwrap();
    assert_eq!(response.topics[0].partitions[0].error_code, 0);
    assert_eq!(committed(&connection, topic_id).await, (0, 7));
    let unknown = uuid::Uuid::from_u128(9);
    let response = connection.call(&commit(unknown, 7)).await.unwrap();
    let error = ErrorCode::UnknownTopicId.code();
    assert_eq!(response.topics[0].partitions[0].error_code, error);
    assert_eq!(committed(&connection, unknown).await, (error, -1));
    let nameless = JoinGroupRequest { protocol_type: "consumer".into(), ..Default::default() };
    let response = connection.call(&nameless).await.unwrap();
    assert_eq!(response.error_code, ErrorCode::InvalidGroupId.code());
    node.stop().await;
}

/// Joins `group` as a new member, and returns its id and generation.
async fn join(connection: &Connection, group: &str) -> (String, i32) {
    coordinates_group(connection, group).await;
    let protocol = JoinGroupRequestProtocol { name: "any".into(), ..Default::default() };
    let mut request = JoinGroupRequest {
        group_id: group.into(),
        session_timeout_ms: 10_000,
        rebalance_timeout_ms: 10_000,
        protocol_type: "testing".into(),
        protocols: vec![protocol],
        reason: Some("it was time".into()),
        ..Default::default()
    };
    loop {
        let response = connection.call(&request).await.unwrap();
        match ErrorCode::from_code(response.error_code).unwrap() {
            ErrorCode::None => return (response.member_id.to_string(), response.generation_id),
            ErrorCode::MemberIdRequired => request.member_id = response.member_id,
            other => panic!("{other:?}"),
        }
    }
}

/// Returns the first record of the partition that has the history of `group`, once there is one.
async fn first_remembered(connection: &Connection, group: &str) -> history::Remembered {
    let started = Instant::now();
    while started.elapsed() < Duration::from_secs(60) {
        let request = FetchRequest {
            max_wait_ms: 500,
            min_bytes: 1,
            max_bytes: 1 << 20,
            topics: vec![FetchTopic {
                topic: GROUP_HISTORY.into(),
                partitions: vec![FetchPartition {
                    partition: partition_of(group, 8).unwrap().0,
                    partition_max_bytes: 1 << 20,
                    ..Default::default()
                }],
                ..Default::default()
            }],
            ..Default::default()
        };
        let response = connection.call_at(12, &request).await.unwrap();
        let partition = response.responses.first().and_then(|topic| topic.partitions.first());
        let bytes = partition.and_then(|partition| partition.records.clone()).unwrap_or_default();
        if let Some(batch) = batches(&bytes.held).next() {
            let record = batch.unwrap().records().unwrap().remove(0);
            return history::decode(record.key.unwrap(), record.value.unwrap()).unwrap();
        }
    }
    panic!("waited a minute for a record of {GROUP_HISTORY}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rebalance_is_written_to_the_group_history_topic() {
    let node = Node::start().await;
    let connection = node.connect().await;
    let (member_id, generation_id) = join(&connection, "g").await;
    let sync = SyncGroupRequest {
        group_id: "g".into(),
        generation_id,
        member_id: member_id.as_str().into(),
        protocol_type: Some("testing".into()),
        protocol_name: Some("any".into()),
        ..Default::default()
    };
    assert_eq!(connection.call(&sync).await.unwrap().error_code, 0);
    let remembered = first_remembered(&connection, "g").await.rebalance;
    assert_eq!((&*remembered.group, remembered.generation, remembered.members), ("g", 1, 1));
    assert_eq!(remembered.cause, RebalanceCause::MemberJoined);
    assert_eq!(remembered.member.as_deref(), Some(&*member_id));
    assert_eq!(remembered.reason, "it was time");
    let topic = &connection.call(&metadata_of(GROUP_HISTORY)).await.unwrap().topics[0];
    assert_eq!((topic.is_internal, topic.partitions.len()), (true, 8));
    node.stop().await;
}

/// A consumer instance of the REST proxy stops waiting whenever another request comes. If that began the
/// join anew, the other members would have to join again each time, and the group might never settle.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn join_group_goes_on_when_the_consumer_stops_waiting() {
    const PATIENCE: Duration = Duration::from_secs(30);
    let node = Node::start().await;
    super::deleting::create(&node.connect().await, "orders", "delete").await;
    let (network, clock) = (Arc::clone(&node.seams.network), Arc::clone(&node.seams.clock));
    let options = ClusterOptions::new("1:9092", "test").unwrap();
    let cluster = Arc::new(Cluster::new(options, network, clock));
    let properties = Properties::default();
    let options = ConsumerOptions::from_properties(&properties).unwrap();
    let group = GroupOptions::from_properties("readers", &properties).unwrap();
    let topics = Subscription::Topics([TopicName::new("orders")].into());
    let mut consumer = GroupConsumer::new(cluster, options, group, topics);
    let joined = || {
        let has_joined = !consumer.positions().is_empty();
        if !has_joined {
            assert!(consumer.fill().now_or_never().is_none(), "there are no records");
        }
        has_joined
    };
    Polling::every_ms(1).within(PATIENCE).eventually("the consumer to join", joined).await;
    consumer.close().await;
    node.stop().await;
}
