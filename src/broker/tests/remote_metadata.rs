//! The lists of objects in remote storage, as another broker reads and changes them over the network.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::mpsc;

use super::deleting::{create, delete, fill};
use super::world::{self, CONFIG, Node};
use ottla_config::BrokerConfig;
use ottla_coordinator::remote::command::MAX_SEGMENTS;
use ottla_coordinator::remote_coordinator::RemoteCoordinator;
use ottla_coordinator::shard::{ShardOptions, ShardSeams};
use ottla_metadata::topic_name::REMOTE_LOG_METADATA;
use ottla_net::HostPort;
use ottla_net::client::{ClientOptions, Connection};
use ottla_node::auto_create::AutoCreate;
use ottla_node::connections::BrokerConnections;
use ottla_node::controller_link::ControllerLink;
use ottla_node::history::group_history::ADMIN_CLIENT;
use ottla_protocol::messages::delete_topics::{DeleteTopicState, DeleteTopicsRequest};
use ottla_protocol::messages::metadata::MetadataRequest;
use ottla_protocol::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use ottla_protocol::own::remote_log_metadata::{CHANGE, RemoteLogMetadataRequest, SegmentInState};
use ottla_record::BatchBuilder;
use ottla_remote_store::{MemoryStore, StoreCall, StoreFault};
use ottla_tiering::metadata_client::RemoteMetadataClient;
use ottla_types::remote::{RemoteChange, RemoteLog, RemoteSegment, RemoteSegmentState};
use ottla_types::testing::segment;
use ottla_types::{
    ErrorCode, LeaderEpoch, NodeId, Offset, PartitionId, TimestampMs, TopicIdPartition,
    TopicPartition,
};

/// The longest that any step may take, even on a busy machine.
const PATIENCE: Duration = Duration::from_secs(60);

const SETTINGS: &str = "rlmm.config.remote.log.metadata.topic.num.partitions=1\n";

/// Creates a topic, and returns one of its partitions.
async fn orders(node: &Node) -> TopicIdPartition {
    create(&node.connect().await, "orders", "delete").await;
    let topic_id = node.server().controller().metadata().image().topic("orders").unwrap().id;
    TopicIdPartition { topic_id, partition: PartitionId(1) }
}

/// The client of a broker 9. Its own coordinator is never started.
fn client(node: &Node) -> Arc<RemoteMetadataClient> {
    let (controller, seams) = (node.server().controller(), &node.seams);
    let (clock, offload) = (Arc::clone(&seams.clock), Arc::clone(&seams.offload));
    let link = ControllerLink::new(NodeId(1), Arc::clone(controller), Arc::clone(&clock));
    let config = BrokerConfig::load(&format!("{CONFIG}{SETTINGS}"), &[], |_| None).unwrap();
    let replicas = Arc::clone(node.server().replicas().unwrap());
    RemoteMetadataClient::new(
        NodeId(9),
        controller.metadata(),
        RemoteCoordinator::new(replicas, ShardSeams { clock, offload }, ShardOptions::default()),
        BrokerConnections::new(
            controller.metadata(),
            Arc::clone(&seams.network),
            "PLAINTEXT".to_owned(),
            "9".to_owned(),
        ),
        AutoCreate::new(Arc::new(link), &config),
    )
}

async fn claim(
    client: &RemoteMetadataClient,
    partition: TopicIdPartition,
    epoch: i32,
) -> Result<RemoteLog, ErrorCode> {
    client.claim(&"orders".into(), partition, LeaderEpoch(epoch)).await
}

fn copied(segment: &RemoteSegment) -> [RemoteChange; 2] {
    let RemoteSegment { id, footer_bytes, footer_crc, .. } = *segment;
    [
        RemoteChange::StartCopy(segment.clone()),
        RemoteChange::FinishCopy { id, footer_bytes, footer_crc },
    ]
}

async fn is_marked_internal(node: &Node) -> bool {
    let all = MetadataRequest { topics: None, ..Default::default() };
    let topics = node.connect().await.call(&all).await.unwrap().topics;
    topics.iter().find(|it| it.name.as_deref() == Some(REMOTE_LOG_METADATA)).unwrap().is_internal
}

#[tokio::test]
async fn claims_fence_over_the_network_and_read_all_pages_after_a_restart() {
    let node = Node::start().await;
    let (partition, before) = (orders(&node).await, client(&node));
    assert_eq!(before.is_known(partition).await, Err(ErrorCode::CoordinatorNotAvailable));
    assert_eq!(claim(&before, partition, 3).await, Ok(RemoteLog::default()));
    // Their ids are in another order than their offsets.
    let numbered = |number: i64| RemoteSegment {
        id: segment(0..number * 7 % 1_009 + 1, &[]).id,
        ..segment(number * 10..number * 10 + 10, &[(1, number * 10), (2, number * 10 + 5)])
    };
    let mut segments: Vec<_> = (0..).map(numbered).take(2 * MAX_SEGMENTS).collect();
    for some in segments.chunks(MAX_SEGMENTS / 2) {
        let changes: Vec<_> = some.iter().flat_map(copied).collect();
        before.change(partition, LeaderEpoch(3), &changes).await.unwrap();
    }
    let (state, upload_id) = (RemoteSegmentState::CopyStarted, Some("up".into()));
    let open =
        RemoteSegment { state, upload_id, footer_bytes: 0, footer_crc: 0, ..numbered(1_000) };
    let changes = [
        RemoteChange::StartCopy(open.clone()),
        RemoteChange::StartDelete(segments[0].id),
        RemoteChange::StartDelete(segments[1].id),
        RemoteChange::FinishDelete(segments.remove(0).id),
    ];
    before.change(partition, LeaderEpoch(3), &changes).await.unwrap();
    segments[0].state = RemoteSegmentState::DeleteStarted;
    segments.push(open.clone());
    let expected = Ok(RemoteLog { deleted_below: Offset(20), segments });
    assert_eq!(claim(&before, partition, 4).await, expected);

    let seams = node.seams.clone();
    drop(before);
    node.stop().await;
    let node = Node::start_on(seams).await;
    let (after, fenced) = (client(&node), ErrorCode::FencedLeaderEpoch);
    assert_eq!(after.change(partition, LeaderEpoch(3), &copied(&open)).await, Err(fenced));
    assert_eq!(claim(&after, partition, 3).await, Err(fenced));
    assert_eq!(claim(&after, partition, 4).await, expected);
    assert_eq!(after.is_known(partition).await, Ok(true));
    let other = TopicIdPartition { partition: PartitionId(0), ..partition };
    assert_eq!(after.is_known(other).await, Ok(false));

    let unknown_state = vec![SegmentInState { state: 4, ..Default::default() }];
    for (action, changes) in [(9, Vec::new()), (CHANGE, unknown_state)] {
        let request = RemoteLogMetadataRequest { action, changes, ..Default::default() };
        let response = node.connect().await.call_at(0, &request).await.unwrap();
        assert_eq!(response.error_code, ErrorCode::InvalidRequest.code());
    }
    node.stop().await;
}

#[tokio::test]
async fn finished_copy_is_on_the_disk_before_its_leader_hears_of_it() {
    let node = Node::start().await;
    let (partition, client) = (orders(&node).await, client(&node));
    claim(&client, partition, 0).await.unwrap();
    client.change(partition, LeaderEpoch(0), &copied(&segment(0..10, &[]))).await.unwrap();
    let name = TopicPartition::new(REMOTE_LOG_METADATA, 0);
    let log = node.server().replicas().unwrap().partition(&name).unwrap().log();
    assert_eq!((log.flushed_offset(), log.log_end_offset()), (Offset(2), Offset(2)));
    node.stop().await;
}

#[tokio::test]
async fn no_client_writes_to_the_brokers_remote_log_metadata_or_deletes_its_records() {
    let node = Node::start().await;
    claim(&client(&node), orders(&node).await, 0).await.unwrap();
    assert!(is_marked_internal(&node).await);
    let options = ClientOptions { client_id: ADMIN_CLIENT.to_owned(), ..ClientOptions::default() };
    let address = HostPort::new("1", 9092);
    let admin = Connection::connect(&*node.seams.network, &address, options).await.unwrap();
    let mut batch = BatchBuilder::new(Offset::ZERO);
    batch.push(TimestampMs(1), Some(b"key"), None, &[]).unwrap();
    let partition_data = vec![PartitionProduceData { index: 0, records: batch.build().ok() }];
    let name = REMOTE_LOG_METADATA.into();
    let topic_data = vec![TopicProduceData { name, partition_data, ..Default::default() }];
    let request = ProduceRequest { acks: 1, topic_data, ..Default::default() };
    let response = admin.call_at(12, &request).await.unwrap();
    let refused = ErrorCode::InvalidTopicException;
    assert_eq!(response.responses[0].partition_responses[0].error_code, refused.code());
    assert_eq!(delete(&admin, REMOTE_LOG_METADATA, &[(0, 1)]).await, [(-1, refused.code())]);
    node.stop().await;
}

#[tokio::test]
async fn users_topic_named_remote_log_metadata_stays_an_ordinary_one() {
    let node = Node::start().await;
    let connection = node.connect().await;
    create(&connection, REMOTE_LOG_METADATA, "delete").await;
    fill(&connection, REMOTE_LOG_METADATA).await;
    assert!(!is_marked_internal(&node).await);
    let claimed = claim(&client(&node), orders(&node).await, 0).await;
    assert_eq!(claimed, Err(ErrorCode::InvalidTopicException));
    // -1 is the high watermark: the user's ten records are all that it has.
    assert_eq!(delete(&connection, REMOTE_LOG_METADATA, &[(0, -1)]).await, [(10, 0)]);
    node.stop().await;
}

#[tokio::test]
async fn objects_of_a_deleted_topic_are_removed_although_the_store_refuses_once() {
    let (store, mut seams) = (MemoryStore::default(), world::seams());
    seams.store_opener = store.opener();
    let settings = "ottla.remote.storage.url=s3://bucket\nremote.log.manager.task.interval.ms=10\n";
    let node = Node::start_with(seams, settings).await;
    let (partition, client) = (orders(&node).await, client(&node));
    // Above any epoch of the partition's real leader, which would delete them too: the topic is not tiered.
    let epoch = 100;
    claim(&client, partition, epoch).await.unwrap();
    let cluster_id = node.server().controller().metadata().image().cluster_id.clone().unwrap();
    let key = |segment: &RemoteSegment| format!("{cluster_id}/{}", segment.key(partition));
    let segments: Vec<_> =
        (0..).map(|it| segment(it..it + 1, &[])).take(MAX_SEGMENTS + 2).collect();
    for some in segments.chunks(MAX_SEGMENTS / 2) {
        some.iter().for_each(|it| store.tamper(&key(it), Some(Bytes::from_static(b"object"))));
        let changes: Vec<_> = some.iter().flat_map(copied).collect();
        client.change(partition, LeaderEpoch(epoch), &changes).await.unwrap();
    }
    let (sender, mut deletions) = mpsc::unbounded_channel();
    store.observe(move |_| sender.send(()).unwrap_or_default());
    store.fail_next(StoreCall::Delete, StoreFault::Refuses);

    let topics = vec![DeleteTopicState { name: Some("orders".into()), ..Default::default() }];
    let request = DeleteTopicsRequest { topics, timeout_ms: 10_000, ..Default::default() };
    assert_eq!(node.connect().await.call(&request).await.unwrap().responses[0].error_code, 0);
    let cleaned_up = async {
        for _ in &segments {
            deletions.recv().await.unwrap();
        }
        while client.is_known(partition).await != Ok(false) {}
    };
    tokio::time::timeout(PATIENCE, cleaned_up).await.expect("waited for the cleanup");
    assert_eq!((store.objects().len(), store.faults_played().len()), (0, 1));
    assert_eq!(claim(&client, partition, epoch).await, Err(ErrorCode::UnknownTopicId));
    node.stop().await;
}
