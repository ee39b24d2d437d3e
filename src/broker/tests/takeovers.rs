//! The first requests to a coordinator that was just named.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::requests;
use super::versions::{Exchanges, STARTING};
use super::world::{Node, seams};
use ottla_coordinator::takeovers::TAKEOVER_WAIT;
use ottla_net::client::Connection;
use ottla_node::seams::Seams;
use ottla_protocol::ApiKey;
use ottla_protocol::messages::create_topics::{CreatableTopic, CreateTopicsRequest};
use ottla_protocol::messages::describe_groups::DescribeGroupsRequest;
use ottla_protocol::messages::find_coordinator::FindCoordinatorRequest;
use ottla_protocol::messages::init_producer_id::InitProducerIdRequest;
use ottla_storage::testing::{Held, HeldOffload};
use ottla_types::ErrorCode;

const OF_COORDINATORS: [ApiKey; 27] = [
    ApiKey::JoinGroup,
    ApiKey::SyncGroup,
    ApiKey::Heartbeat,
    ApiKey::LeaveGroup,
    ApiKey::OffsetCommit,
    ApiKey::OffsetFetch,
    ApiKey::OffsetDelete,
    ApiKey::ListGroups,
    ApiKey::DescribeGroups,
    ApiKey::DeleteGroups,
    ApiKey::ConsumerGroupHeartbeat,
    ApiKey::ConsumerGroupDescribe,
    ApiKey::ShareGroupHeartbeat,
    ApiKey::ShareGroupDescribe,
    ApiKey::DescribeShareGroupOffsets,
    ApiKey::AlterShareGroupOffsets,
    ApiKey::DeleteShareGroupOffsets,
    ApiKey::StreamsGroupHeartbeat,
    ApiKey::StreamsGroupDescribe,
    ApiKey::StreamsGroupTopologyDescriptionUpdate,
    ApiKey::InitProducerId,
    ApiKey::AddPartitionsToTxn,
    ApiKey::AddOffsetsToTxn,
    ApiKey::TxnOffsetCommit,
    ApiKey::EndTxn,
    ApiKey::ListTransactions,
    ApiKey::DescribeTransactions,
];

/// A node with the topic `t`. It has named itself as coordinator, but cannot make the logs yet.
struct JustNamed {
    node: Node,
    connection: Connection,
    topic_id: uuid::Uuid,
    disk_work: Arc<HeldOffload>,
}

impl JustNamed {
    async fn start() -> JustNamed {
        let disk_work = Arc::<HeldOffload>::default();
        let offload = Arc::<HeldOffload>::clone(&disk_work);
        let few = "offsets.topic.num.partitions=3\ntransaction.state.log.num.partitions=3\n";
        let node = Node::start_with(Seams { offload, ..seams() }, few).await;
        let connection = node.connect().await;
        let topics = vec![CreatableTopic {
            name: "t".into(),
            num_partitions: 1,
            replication_factor: 1,
            ..Default::default()
        }];
        let created = connection.call(&CreateTopicsRequest { topics, ..Default::default() }).await;
        let topic_id = created.unwrap().topics[0].topic_id;
        disk_work.hold(Held::All);
        for key_type in [0, 1] {
            let coordinator_keys = vec!["g".into()];
            let find = FindCoordinatorRequest { key_type, coordinator_keys, ..Default::default() };
            assert_eq!(connection.call(&find).await.unwrap().coordinators[0].error_code, 0);
        }
        JustNamed { node, connection, topic_id, disk_work }
    }
}

#[tokio::test(start_paused = true)]
async fn every_api_of_a_new_coordinator_waits_for_its_takeover() {
    let JustNamed { node, topic_id, disk_work, .. } = JustNamed::start().await;
    let mut exchanges = Exchanges::default();
    requests::fill(&mut exchanges, topic_id);
    let mut requested = Vec::new();
    for ((api, version), ask) in &exchanges.0 {
        let api = ApiKey::from_i16(*api).unwrap();
        if OF_COORDINATORS.contains(&api) {
            requested.push((api, *version, tokio::spawn(ask(Arc::new(node.connect().await)))));
        }
    }
    let apis: BTreeSet<_> = requested.iter().map(|(api, ..)| *api).collect();
    assert_eq!(apis, BTreeSet::from(OF_COORDINATORS));
    sleep(TAKEOVER_WAIT / 2).await;
    for (api, version, answer) in &requested {
        assert!(!answer.is_finished(), "{api:?} {version} has not waited");
    }
    disk_work.release();
    for (api, version, answer) in requested {
        let errors = answer.await.unwrap().unwrap();
        let is_refused = errors.iter().any(|code| STARTING.contains(code));
        assert!(!is_refused, "{api:?} {version}: {errors:?}");
    }
    node.stop().await;
}

#[tokio::test(start_paused = true)]
async fn long_takeover_delays_a_connection_once_and_no_idempotent_producer() {
    let JustNamed { node, connection, disk_work, .. } = JustNamed::start().await;
    let began = Instant::now();
    let idempotent = InitProducerIdRequest { transactional_id: None, ..Default::default() };
    assert_eq!(connection.call(&idempotent).await.unwrap().error_code, 0);
    assert!(began.elapsed() < TAKEOVER_WAIT / 2, "{:?}", began.elapsed());
    let describe = DescribeGroupsRequest { groups: vec!["g".into()], ..Default::default() };
    let pipelined = (0..10).map(|_| connection.call(&describe));
    for described in futures::future::join_all(pipelined).await {
        let error_code = described.unwrap().groups[0].error_code;
        assert_eq!(error_code, ErrorCode::CoordinatorLoadInProgress.code());
    }
    let waited = began.elapsed();
    assert!((TAKEOVER_WAIT..TAKEOVER_WAIT * 2).contains(&waited), "{waited:?}");
    disk_work.release();
    node.stop().await;
}

/// The clock is paused, so all time that passes is spent in pauses and time-outs.
#[tokio::test(start_paused = true)]
async fn node_by_itself_comes_into_service_without_a_pause() {
    let seams = seams();
    for run in ["fresh", "again"] {
        let began = Instant::now();
        let node = Node::start_on(seams.clone()).await;
        assert!(began.elapsed() < Duration::from_millis(10), "{run}: {:?}", began.elapsed());
        node.stop().await;
    }
}
