//! Large responses, and clients that do not read them.

use std::time::Duration;

use bytes::Bytes;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::coordinators::coordinates_group;
use super::world::{Node, seams};
use crate::metrics::Names;
use ottla_metadata::ConfigResource;
use ottla_net::client::Connection;
use ottla_net::{BoxStream, HostPort};
use ottla_protocol::header::encode_request;
use ottla_protocol::messages::create_topics::{
    CreatableTopic, CreatableTopicConfig, CreateTopicsRequest,
};
use ottla_protocol::messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use ottla_protocol::messages::describe_groups::DescribeGroupsRequest;
use ottla_protocol::messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use ottla_protocol::messages::join_group::{JoinGroupRequest, JoinGroupRequestProtocol};
use ottla_protocol::messages::metadata::{MetadataRequest, MetadataRequestTopic};
use ottla_protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use ottla_protocol::messages::offset_fetch::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopics,
};
use ottla_protocol::messages::sync_group::SyncGroupRequest;
use ottla_protocol::{Part, Request, Str};
use ottla_types::testing::Polling;

/// One partition for all groups, so that the tests know where a group's records are.
const SETTINGS: &str = "offsets.topic.num.partitions=1\n";

/// More than a connection and its client's socket hold uncompressed.
const SUBSCRIPTION_BYTES: usize = 400 << 10;

async fn create(connection: &Connection, name: &str, retention_ms: &str) {
    let config =
        CreatableTopicConfig { name: "retention.ms".into(), value: Some(retention_ms.into()) };
    let topic = CreatableTopic {
        name: name.into(),
        num_partitions: 1,
        replication_factor: 1,
        configs: vec![config],
        ..Default::default()
    };
    let request =
        CreateTopicsRequest { topics: vec![topic], timeout_ms: 60_000, ..Default::default() };
    assert_eq!(connection.call(&request).await.unwrap().topics[0].error_code, 0);
}

fn configs_of(names: &[&str]) -> DescribeConfigsRequest {
    let resource = |name: &&str| DescribeConfigsResource {
        resource_type: ConfigResource::TOPIC,
        resource_name: name.trim_end_matches('!').into(),
        configuration_keys: name.ends_with('!').then(|| vec!["retention.ms".into()]),
    };
    let resources = names.iter().map(resource).collect();
    DescribeConfigsRequest { resources, include_synonyms: true, ..Default::default() }
}

fn join() -> JoinGroupRequest {
    let metadata = Bytes::from(vec![7; SUBSCRIPTION_BYTES]);
    JoinGroupRequest {
        group_id: "big".into(),
        session_timeout_ms: 600_000,
        rebalance_timeout_ms: 600_000,
        protocol_type: "testing".into(),
        protocols: vec![JoinGroupRequestProtocol { name: "any".into(), metadata }],
        ..Default::default()
    }
}

/// Makes a stable group whose description is large.
async fn form_group(connection: &Connection) {
    coordinates_group(connection, "big").await;
    let joined = connection.call_at(3, &join()).await.unwrap();
    assert_eq!(joined.members[0].metadata, join().protocols[0].metadata);
    let sync = SyncGroupRequest {
        group_id: "big".into(),
        generation_id: joined.generation_id,
        member_id: joined.member_id,
        ..Default::default()
    };
    assert_eq!(connection.call_at(3, &sync).await.unwrap().error_code, 0);
}

fn groups(ids: &[&str]) -> DescribeGroupsRequest {
    let groups = ids.iter().copied().map(Str::from).collect();
    DescribeGroupsRequest { groups, ..Default::default() }
}

/// Sends a request, and reads only the length of its response.
pub(super) async fn leave_unread<R: Request>(node: &Node, version: i16, request: &R) -> BoxStream {
    let mut stream = node.seams.network.connect(&HostPort::new("1", 9092)).await.unwrap();
    let frame = Part::join(&encode_request(version, 1, None, request).unwrap());
    stream.write_all(&frame).await.unwrap();
    let length = tokio::time::timeout(Duration::from_secs(60), stream.read_i32()).await;
    assert!(length.expect("waited for a response").unwrap() > 256 << 10);
    stream
}

pub(super) fn queued_bytes(node: &Node) -> usize {
    let page = node.metrics().render(Names::Own);
    let value = page.lines().find_map(|line| line.strip_prefix("ottla_queued_response_bytes "));
    value.unwrap().parse().unwrap()
}

#[tokio::test]
async fn large_describe_configs_response_equals_the_small_ones() {
    let node = Node::start().await;
    let connection = node.connect().await;
    for (name, retention_ms) in [("a", "1000"), ("b", "2000"), ("c", "1000")] {
        create(&connection, name, retention_ms).await;
    }
    let names = ["a", "b", "c", "c!", "unknown", "not/valid"];
    for version in [1, 4] {
        let small = connection.call_at(version, &configs_of(&names)).await.unwrap().results;
        let large = connection.call_at(version, &configs_of(&names.repeat(100))).await.unwrap();
        assert_eq!(large.results.len(), 100 * names.len());
        assert!(large.results.chunks(names.len()).all(|results| results == small), "{version}");
    }
    assert_eq!(queued_bytes(&node), 0);
    node.stop().await;
}

#[tokio::test]
async fn responses_that_are_not_read_are_kept_compressed_and_counted() {
    let node = Node::start_with(seams(), SETTINGS).await;
    let connection = node.connect().await;
    create(&connection, "a", "1000").await;
    form_group(&connection).await;
    let unknown = |number| MetadataRequestTopic {
        name: Some(format!("{number:0200}").into()),
        ..Default::default()
    };
    let topics = Some((0..2_000).map(unknown).collect());
    let metadata =
        MetadataRequest { topics, allow_auto_topic_creation: false, ..Default::default() };
    let other_group = JoinGroupRequest { group_id: "other".into(), ..join() };
    for api in ["DescribeConfigs", "DescribeGroups", "Metadata", "JoinGroup"] {
        let client = match api {
            "DescribeConfigs" => leave_unread(&node, 1, &configs_of(&["a"; 300])).await,
            "DescribeGroups" => leave_unread(&node, 0, &groups(&["big"])).await,
            "Metadata" => leave_unread(&node, 4, &metadata).await,
            _ => leave_unread(&node, 3, &other_group).await,
        };
        let bytes = queued_bytes(&node);
        assert!((1..40_000).contains(&bytes), "{api}: {bytes}");
        drop(client);
        Polling::every_ms(1).eventually("the memory", || queued_bytes(&node) == 0).await;
    }
    node.stop().await;
}

#[tokio::test]
async fn small_responses_do_not_wait_while_the_budget_is_full() {
    let settings = format!("{SETTINGS}ottla.queued.max.response.bytes=1\n");
    let node = Node::start_with(seams(), &settings).await;
    let connection = node.connect().await;
    form_group(&connection).await;
    let unread = leave_unread(&node, 0, &groups(&["big"])).await;
    connection.call(&groups(&["small"])).await.unwrap();
    // This one only looks large.
    connection.call(&configs_of(&["unknown"; 100])).await.unwrap();
    // Had they waited, the other connection would have been closed for them.
    assert!(queued_bytes(&node) > 0);
    drop(unread);
    assert_eq!(connection.call(&groups(&["big"])).await.unwrap().groups[0].members.len(), 1);
    node.stop().await;
}

#[tokio::test]
async fn repeated_names_in_a_request_for_a_large_response_are_described_once() {
    let node = Node::start_with(seams(), SETTINGS).await;
    let connection = node.connect().await;
    create(&connection, "a", "1000").await;
    form_group(&connection).await;
    assert_eq!(connection.call(&groups(&["big"; 3])).await.unwrap().groups.len(), 1);

    let topic = MetadataRequestTopic { name: Some("a".into()), ..Default::default() };
    let metadata = MetadataRequest { topics: Some(vec![topic; 1_000]), ..Default::default() };
    assert_eq!(connection.call(&metadata).await.unwrap().topics.len(), 1);

    let committed_metadata = Some("m".repeat(4_000).into());
    let partitions =
        vec![OffsetCommitRequestPartition { committed_metadata, ..Default::default() }];
    let commit = OffsetCommitRequest {
        group_id: "offsets".into(),
        generation_id_or_member_epoch: -1,
        topics: vec![OffsetCommitRequestTopic {
            name: "a".into(),
            partitions,
            ..Default::default()
        }],
        ..Default::default()
    };
    assert_eq!(connection.call_at(8, &commit).await.unwrap().topics[0].partitions[0].error_code, 0);
    let partition_indexes = vec![0; 20];
    let topic =
        OffsetFetchRequestTopics { name: "a".into(), partition_indexes, ..Default::default() };
    for (topics, times) in [(Some(vec![topic]), 1), (None, 20)] {
        let group =
            OffsetFetchRequestGroup { group_id: "offsets".into(), topics, ..Default::default() };
        let request = OffsetFetchRequest { groups: vec![group; times], ..Default::default() };
        let groups = connection.call_at(8, &request).await.unwrap().groups;
        assert_eq!((groups.len(), groups[0].topics[0].partitions.len()), (1, 1));
    }
    node.stop().await;
}

#[tokio::test]
async fn the_record_of_a_large_group_is_compressed_and_loaded_again() {
    let seams = seams();
    let node = Node::start_with(seams.clone(), SETTINGS).await;
    let connection = node.connect().await;
    form_group(&connection).await;
    let partitions = vec![FetchPartition { partition_max_bytes: 1 << 20, ..Default::default() }];
    let topic = FetchTopic { topic: "__consumer_offsets".into(), partitions, ..Default::default() };
    let fetch = FetchRequest { max_bytes: 1 << 20, topics: vec![topic], ..Default::default() };
    let log = connection.call_at(12, &fetch).await.unwrap();
    let log_bytes = log.responses[0].partitions[0].records.as_ref().unwrap().len();
    assert!((1..SUBSCRIPTION_BYTES / 100).contains(&log_bytes), "{log_bytes}");
    let before = connection.call(&groups(&["big"])).await.unwrap();
    node.stop().await;

    let node = Node::start_with(seams, SETTINGS).await;
    let connection = node.connect().await;
    coordinates_group(&connection, "big").await;
    assert!(connection.call(&groups(&["big"])).await.unwrap() == before);
    node.stop().await;
}
