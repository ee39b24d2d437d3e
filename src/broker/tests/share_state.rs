//! The durable state of share partitions, as another broker reads and writes it over the network.

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;

use super::deleting::create;
use super::world::{self, CONFIG, Node};
use crate::broker::auto_create::AutoCreate;
use crate::broker::config::BrokerConfig;
use crate::broker::connections::BrokerConnections;
use crate::broker::shares::state_client::{ShareStateClient, ShareStateSummary};
use crate::broker::start::controller_link::ControllerLink;
use crate::coordinator::shard::{ShardOptions, ShardSeams};
use crate::coordinator::share::ShareStateConfig;
use crate::coordinator::share_coordinator::ShareCoordinator;
use crate::metadata::topic_name::SHARE_GROUP_STATE;
use crate::metadata::{Cause, Image, MetadataRecord, MetadataSource, Partition};
use crate::net::HostPort;
use crate::protocol::messages::find_coordinator::FindCoordinatorRequest;
use crate::protocol::messages::read_share_group_state::{
    ReadShareGroupStateRequest, ReadStatePartition, ReadStateTopic,
};
use crate::replication::tests::seen::Seen;
use crate::types::share::{
    DeliveryState, SharePartitionKey, ShareStateWrite, StateBatch, StateEpoch, StoredShareState,
};
use crate::types::{ErrorCode, LeaderEpoch, NodeId, Offset, PartitionId, TopicId, TopicPartition};

/// The longest that any step may take, even on a busy machine.
const PATIENCE: Duration = Duration::from_secs(60);

const SETTINGS: &str = "share.coordinator.state.topic.num.partitions=1\n\
    share.coordinator.state.topic.replication.factor=1\nshare.coordinator.state.topic.min.isr=1\n";

fn metadata(node: &Node) -> Arc<dyn MetadataSource> {
    node.server().controller().metadata()
}

/// Starts a node with a topic, and returns one of its share partitions.
async fn start(settings: &str) -> (Node, SharePartitionKey) {
    let node = Node::start_with(world::seams(), settings).await;
    create(&node.connect().await, "orders", "delete").await;
    let topic_id = metadata(&node).image().topic("orders").unwrap().id;
    (node, SharePartitionKey { group: "team:a".into(), topic_id, partition: PartitionId(1) })
}

/// The client of a broker 9, which knows `metadata`.
fn client(node: &Node, metadata: Arc<dyn MetadataSource>) -> Arc<ShareStateClient> {
    let (server, seams) = (node.server(), &node.seams);
    let config = BrokerConfig::load(&format!("{CONFIG}{SETTINGS}"), &[], |_| None).unwrap();
    let controller = Arc::clone(server.controller());
    let link = ControllerLink::new(NodeId(1), controller, Arc::clone(&seams.clock));
    let unused = ShareCoordinator::new(
        Arc::clone(server.replicas().unwrap()),
        ShardSeams { clock: Arc::clone(&seams.clock), offload: Arc::clone(&seams.offload) },
        ShardOptions::default(),
        ShareStateConfig::default(),
    );
    let (network, listener) = (Arc::clone(&seams.network), "PLAINTEXT".to_owned());
    let connections = BrokerConnections::new(Arc::clone(&metadata), network, listener, "9".into());
    let auto_create = AutoCreate::new(Arc::new(link), &config);
    ShareStateClient::new(NodeId(9), metadata, unused, connections, auto_create)
}

/// Moves the start offset, and marks a record after it.
fn change(start_offset: i64) -> ShareStateWrite {
    let (first_offset, last_offset) = (Offset(100), Offset(101));
    let state = DeliveryState::Archiving;
    ShareStateWrite {
        state_epoch: StateEpoch(2),
        leader_epoch: LeaderEpoch(4),
        start_offset: Offset(start_offset),
        delivery_complete_count: 6,
        batches: vec![StateBatch { first_offset, last_offset, state, delivery_count: 5 }],
    }
}

fn after_change(start_offset: i64) -> Result<StoredShareState, ErrorCode> {
    let ShareStateWrite { state_epoch, start_offset, batches, .. } = change(start_offset);
    Ok(StoredShareState { state_epoch, start_offset: Some(start_offset), batches })
}

#[tokio::test]
async fn every_operation_and_its_refusal_crosses_the_network() {
    let (node, key) = start(SETTINGS).await;
    let client = client(&node, metadata(&node));
    assert_eq!(client.read(&key, LeaderEpoch(4)).await, Err(ErrorCode::InvalidRequest));
    client.initialize(&key, StateEpoch(2), None).await.unwrap();
    assert_eq!(client.read(&key, LeaderEpoch(4)).await.unwrap().start_offset, None);
    client.write(&key, &change(7)).await.unwrap();
    assert_eq!(client.read(&key, LeaderEpoch(5)).await, after_change(7));
    assert_eq!(client.write(&key, &change(8)).await, Err(ErrorCode::FencedLeaderEpoch));
    let older = client.initialize(&key, StateEpoch(1), Some(Offset(0))).await;
    assert_eq!(older, Err(ErrorCode::FencedStateEpoch));
    let summary = ShareStateSummary {
        state_epoch: StateEpoch(2),
        leader_epoch: LeaderEpoch(5),
        start_offset: Some(Offset(7)),
        delivery_complete_count: Some(6),
    };
    assert_eq!(client.summary(&key).await, Ok(summary));

    let partitions = vec![ReadStatePartition { partition: 1, leader_epoch: 5 }; 2];
    let topics = vec![ReadStateTopic { topic_id: key.topic_id.0, partitions }];
    let twice = ReadShareGroupStateRequest { group_id: "team:a".into(), topics };
    let response = node.connect().await.call(&twice).await.unwrap();
    let codes = response.results[0].partitions.iter().map(|it| it.error_code);
    assert!(codes.eq([0, ErrorCode::InvalidRequest.code()]), "{response:?}");

    client.delete(&key).await.unwrap();
    assert_eq!(client.summary(&key).await, Ok(ShareStateSummary::default()));
    let gone = SharePartitionKey { topic_id: TopicId(uuid::Uuid::from_u128(7)), ..key };
    assert_eq!(client.summary(&gone).await, Err(ErrorCode::UnknownTopicOrPartition));
    assert_eq!(client.delete(&gone).await, Ok(()));
    node.stop().await;
}

#[tokio::test]
async fn calls_leave_a_silent_coordinator_as_soon_as_the_metadata_names_the_next() {
    let (node, key) = start(SETTINGS).await;
    client(&node, metadata(&node)).summary(&key).await.unwrap();
    let present = metadata(&node).image();
    let topic = present.topic(SHARE_GROUP_STATE).unwrap();
    let (topic_id, partition) = (topic.id, PartitionId(0));
    let led_here = topic.partition(partition).unwrap();
    let state = Arc::new(Partition {
        replicas: vec![NodeId(2)],
        isr: vec![NodeId(2)],
        leader: Some(NodeId(2)),
        leader_epoch: led_here.leader_epoch.next(),
        partition_epoch: led_here.partition_epoch.next(),
        ..Partition::clone(led_here)
    });
    let mut earlier = Image::clone(&present);
    earlier.apply(&world::broker(2, false)).unwrap();
    let cause = Cause::Created;
    earlier.apply(&MetadataRecord::Partition { topic_id, partition, state, cause }).unwrap();
    let seen = Arc::new(Seen::default());
    seen.image.store(Arc::new(earlier));
    let client = client(&node, Arc::clone(&seen) as _);
    let address = HostPort::new("host-2", 9092);
    let silent = node.seams.network.bind(&address).await.unwrap();

    // More than a connection has answers pending.
    let key_of = |group: i32| SharePartitionKey { group: group.to_string().into(), ..key.clone() };
    let keys: Vec<_> = (0..300).map(key_of).collect();
    let calls = join_all(keys.iter().map(|key| client.initialize(key, StateEpoch(1), None)));
    let failover = async {
        let unanswered = silent.accept().await;
        seen.image.store(Arc::clone(&present));
        seen.version.send_replace(1);
        unanswered
    };
    let (results, _unanswered) = tokio::join!(calls, failover);
    assert_eq!(results, [Ok(()); 300]);
    node.stop().await;
}

#[tokio::test]
async fn log_is_pruned_up_to_the_last_snapshot_and_loads_from_there() {
    let often = "share.coordinator.state.topic.prune.interval.ms=10\n\
        share.coordinator.snapshot.update.records.per.snapshot=3\n";
    let settings = format!("{SETTINGS}{often}");
    let (mut node, key) = start(&settings).await;
    client(&node, metadata(&node)).initialize(&key, StateEpoch(2), None).await.unwrap();
    // Each write is one record, and every fourth is a snapshot.
    for (writes, last_snapshot) in [(1..=10, 8), (11..=13, 12)] {
        let (before, last) = (client(&node, metadata(&node)), *writes.end());
        for start_offset in writes {
            before.write(&key, &change(start_offset)).await.unwrap();
        }
        let name = TopicPartition::new(SHARE_GROUP_STATE, 0);
        let log = node.server().replicas().unwrap().partition(&name).unwrap().log();
        let pruned = async {
            while log.log_start_offset() < Offset(last_snapshot) {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        };
        tokio::time::timeout(PATIENCE, pruned).await.expect("waited for the pruning");
        assert_eq!(log.log_start_offset(), Offset(last_snapshot));
        let seams = node.seams.clone();
        drop((before, log));
        node.stop().await;
        node = Node::start_with(seams, &settings).await;
        let read = client(&node, metadata(&node)).read(&key, LeaderEpoch(4)).await;
        assert_eq!(read, after_change(last));
    }
    node.stop().await;
}

#[tokio::test]
async fn coordinator_of_a_share_partition_is_found_by_a_valid_key_from_version_6() {
    let (node, key) = start(SETTINGS).await;
    let connection = node.connect().await;
    let invalid = (ErrorCode::InvalidRequest.code(), -1);
    for (version, key, expected) in [
        (5, key.to_string(), invalid),
        (6, "team:a:1".to_owned(), invalid),
        (6, key.to_string(), (0, 1)),
    ] {
        assert!(metadata(&node).image().topic(SHARE_GROUP_STATE).is_none());
        let coordinator_keys = vec![key.into()];
        let find = FindCoordinatorRequest { key_type: 2, coordinator_keys, ..Default::default() };
        let found = &connection.call_at(version, &find).await.unwrap().coordinators[0];
        assert_eq!((found.error_code, found.node_id), expected);
    }
    node.stop().await;
}
