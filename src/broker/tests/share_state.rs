//! The durable state of share partitions, as another broker reads and writes it over the network.

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;

use super::deleting::create;
use super::world::{self, CONFIG, Node};
use ottla_config::BrokerConfig;
use ottla_coordinator::shard::{ShardOptions, ShardSeams};
use ottla_coordinator::share::ShareStateConfig;
use ottla_coordinator::share::command::{StateOperation, StateResponse};
use ottla_coordinator::share_coordinator::ShareCoordinator;
use ottla_coordinator::testing::{numbered, page, sleeper};
use ottla_metadata::testing::Seen;
use ottla_metadata::topic_name::SHARE_GROUP_STATE;
use ottla_metadata::{Cause, Image, MetadataRecord, MetadataSource, Partition};
use ottla_net::HostPort;
use ottla_node::auto_create::AutoCreate;
use ottla_node::connections::BrokerConnections;
use ottla_node::controller_link::ControllerLink;
use ottla_protocol::messages::find_coordinator::FindCoordinatorRequest;
use ottla_protocol::messages::read_share_group_state::{
    ReadShareGroupStateRequest, ReadStatePartition, ReadStateTopic,
};
use ottla_shares::state_client::{ShareStateClient, ShareStateSummary};
use ottla_types::share::{
    DeliveryState, SharePartitionKey, ShareStateWrite, StateBatch, StateEpoch, StoredShareState,
};
use ottla_types::sleepers::{PageId, SleeperLosses, SleeperSummary, SleeperWrite, StoredSleepers};
use ottla_types::testing::{Polling, eventually};
use ottla_types::{ErrorCode, LeaderEpoch, NodeId, Offset, PartitionId, TopicId, TopicPartition};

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

/// A further coordinator on the node's logs. It does nothing until it is started.
fn coordinator(node: &Node, config: ShareStateConfig) -> Arc<ShareCoordinator> {
    let (replicas, seams) = (node.server().replicas().unwrap(), &node.seams);
    let seams = ShardSeams { clock: Arc::clone(&seams.clock), offload: Arc::clone(&seams.offload) };
    ShareCoordinator::new(Arc::clone(replicas), seams, ShardOptions::default(), config)
}

/// The client of a broker 9, which knows `metadata`.
fn client(node: &Node, metadata: Arc<dyn MetadataSource>) -> Arc<ShareStateClient> {
    client_of(NodeId(9), node, metadata, coordinator(node, ShareStateConfig::default()))
}

fn client_of(
    broker: NodeId,
    node: &Node,
    metadata: Arc<dyn MetadataSource>,
    local: Arc<ShareCoordinator>,
) -> Arc<ShareStateClient> {
    let (server, seams) = (node.server(), &node.seams);
    let config = BrokerConfig::load(&format!("{CONFIG}{SETTINGS}"), &[], |_| None).unwrap();
    let controller = Arc::clone(server.controller());
    let link = ControllerLink::new(NodeId(1), controller, Arc::clone(&seams.clock));
    let (network, listener) = (Arc::clone(&seams.network), "PLAINTEXT".to_owned());
    let connections = BrokerConnections::new(Arc::clone(&metadata), network, listener, "9".into());
    let auto_create = AutoCreate::new(Arc::new(link), &config);
    ShareStateClient::new(broker, metadata, local, connections, auto_create)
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
        sleepers: None,
    }
}

fn after_change(start_offset: i64) -> Result<StoredShareState, ErrorCode> {
    let ShareStateWrite { state_epoch, start_offset, batches, .. } = change(start_offset);
    let sleepers = StoredSleepers::default();
    Ok(StoredShareState { state_epoch, start_offset: Some(start_offset), batches, sleepers })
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
        sleepers: SleeperSummary::default(),
    };
    assert_eq!(client.summary(&key).await, Ok(summary));

    let partitions =
        vec![ReadStatePartition { partition: 1, leader_epoch: 5, ..Default::default() }; 2];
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
        eventually("the pruning", || log.log_start_offset() >= Offset(last_snapshot)).await;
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

fn with(sleepers: SleeperWrite) -> ShareStateWrite {
    ShareStateWrite { sleepers: Some(Box::new(sleepers)), ..change(7) }
}

#[tokio::test]
async fn pages_of_sleepers_are_read_while_and_after_the_log_is_pruned_past_them() {
    let often = "share.coordinator.state.topic.prune.interval.ms=10\n\
        share.coordinator.snapshot.update.records.per.snapshot=3\n";
    let settings = format!("{SETTINGS}{often}");
    let (node, key) = start(&settings).await;
    let before = client(&node, metadata(&node));
    before.initialize(&key, StateEpoch(2), None).await.unwrap();
    let (leader_epoch, state_epoch) = (LeaderEpoch(4), StateEpoch(2));
    let pages = vec![page(1, 5, 1024), page(2, i64::MAX / 2, 300), page(3, 5, 1)];
    let losses = SleeperLosses { count: 4, ..SleeperLosses::default() };
    let put = vec![sleeper(3, 9)];
    let first = with(SleeperWrite { put, added_pages: pages.clone(), losses, ..numbered(1) });
    for _ in 0..2 {
        before.write(&key, &first).await.unwrap();
    }
    assert_eq!(before.write(&key, &with(numbered(3))).await, Err(ErrorCode::FencedStateEpoch));
    let sleepers = SleeperSummary { sleeping: 300, due: 1026, lost: 4, lowest_offset: Offset(3) };
    assert_eq!(before.summary(&key).await.unwrap().sleepers, sleepers);

    let name = TopicPartition::new(SHARE_GROUP_STATE, 0);
    let log = node.server().replicas().unwrap().partition(&name).unwrap().log();
    let (ids, expected) = ([2, 1].map(PageId), Ok(vec![pages[1].clone(), pages[0].clone()]));
    let (pages_end, mut number) = (log.log_end_offset(), 1);
    // Page 3 is replaced until the dead ones outweigh the two others.
    let pruned = async {
        while log.log_start_offset() < pages_end {
            number += 1;
            let (removed_pages, added_pages) = (vec![PageId(3)], vec![page(3, 5, 500)]);
            let write = SleeperWrite { removed_pages, added_pages, ..numbered(number) };
            before.write(&key, &with(write)).await.unwrap();
            assert_eq!(before.read_pages(&key, leader_epoch, state_epoch, &ids).await, expected);
        }
    };
    tokio::time::timeout(PATIENCE, pruned).await.expect("waited for the pruning");
    let seams = node.seams.clone();
    drop((before, log));
    node.stop().await;

    let node = Node::start_with(seams, &settings).await;
    let after = client(&node, metadata(&node));
    let stored = StoredSleepers {
        sequence: numbered(number).sequence,
        loose: vec![sleeper(3, 9)],
        pages: vec![pages[0].header, pages[1].header, page(3, 5, 500).header],
        losses: SleeperLosses::default(),
    };
    assert_eq!(after.read(&key, leader_epoch).await.unwrap().sleepers, stored);
    assert_eq!(after.read_pages(&key, leader_epoch, state_epoch, &ids).await, expected);
    after.initialize(&key, StateEpoch(3), None).await.unwrap();
    let gone = after.read_pages(&key, leader_epoch, StateEpoch(3), &ids).await;
    assert_eq!(gone, Err(ErrorCode::FencedStateEpoch));
    node.stop().await;
}

#[tokio::test]
async fn read_follows_a_page_that_is_moved_and_pruned_after_its_offset_was_found() {
    let (node, key) = start(SETTINGS).await;
    // The node's own coordinator gets no request, and has no upkeep due for minutes.
    let prune_interval = Duration::from_millis(10);
    let config = ShareStateConfig { updates_per_snapshot: 0, prune_interval, ..Default::default() };
    let local = coordinator(&node, config);
    local.start();
    let client = client_of(NodeId(1), &node, metadata(&node), Arc::clone(&local));
    client.initialize(&key, StateEpoch(2), None).await.unwrap();
    let added_pages = vec![page(1, 5, 2)];
    client.write(&key, &with(SleeperWrite { added_pages, ..numbered(1) })).await.unwrap();
    let name = TopicPartition::new(SHARE_GROUP_STATE, 0);
    let log = node.server().replicas().unwrap().partition(&name).unwrap().log();
    let page_end = log.log_end_offset();
    // It is decided at once, and reads the log only when it is awaited.
    let read = StateOperation::ReadPages(LeaderEpoch(4), StateEpoch(2), vec![PageId(1)]);
    let read = local.submit(&key, read);
    let pruned = async || {
        if log.log_start_offset() >= page_end {
            return Some(());
        }
        client.write(&key, &change(7)).await.unwrap();
        None
    };
    Polling::every_ms(1).until("the pruning", pruned).await;
    assert_eq!(read.await, Ok(StateResponse::Pages(vec![page(1, 5, 2)])));
    local.stop().await;
    drop((log, client, local));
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
