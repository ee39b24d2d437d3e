//! Requests that a guard could read otherwise than their handler.

use std::collections::BTreeSet;
use std::time::Duration;

use uuid::Uuid;

use super::audit::{connect, network_of};
use super::coordinators::coordinates_transactions;
use super::rights::{guard_errors, rights};
use super::versions::{network_of_ada, prepare_for_requests, secured_node};
use super::world::{Node, topic_id};
use ottla_handlers::guards::{Guarded, Right, Verdict};
use ottla_net::client::Connection;
use ottla_protocol::messages::*;
use ottla_protocol::own::offset_lookups::OffsetLookup;
use ottla_record::BatchBuilder;
use ottla_security::acl::Operation::{self, Create, Delete, Describe, Read, Write};
use ottla_security::acl::ResourceType::{self, Group, Topic, TransactionalId};
use ottla_types::ErrorCode::{self, TopicAuthorizationFailed};
use ottla_types::{Offset, ProducerEpoch, ProducerId, TimestampMs};

const UNKNOWN: Uuid = Uuid::from_u128(77);
/// On the topic `t`, the group `g` and the transactional id `x`.
const RIGHTS: [Right; 7] = [
    (Create, Topic),
    (Delete, Topic),
    (Describe, Topic),
    (Read, Topic),
    (Write, Topic),
    (Read, Group),
    (Write, TransactionalId),
];

#[track_caller]
fn is_refused<R: Guarded>(request: R, granted: &[Right], expected: ErrorCode) {
    let errors = guard_errors(request, *R::VERSIONS.end(), &rights(granted, &[]));
    assert_eq!(errors, BTreeSet::from([expected.code()]), "{:?}", R::API);
}

fn deletion(name: Option<&str>, topic_id: Uuid) -> delete_topics::DeleteTopicsRequest {
    let topics = vec![delete_topics::DeleteTopicState { name: name.map(Into::into), topic_id }];
    delete_topics::DeleteTopicsRequest { topics, ..Default::default() }
}

fn description(name: Option<&str>, topic_id: Uuid) -> metadata::MetadataRequest {
    let topic = metadata::MetadataRequestTopic { name: name.map(Into::into), topic_id };
    metadata::MetadataRequest { topics: Some(vec![topic]), ..Default::default() }
}

fn production(topic_id: Uuid, mut batch: BatchBuilder) -> produce::ProduceRequest {
    batch.push(TimestampMs(1), None, None, &[]).unwrap();
    let partition_data =
        vec![produce::PartitionProduceData { index: 0, records: Some(batch.build().unwrap()) }];
    let topic_data =
        vec![produce::TopicProduceData { topic_id, partition_data, ..Default::default() }];
    produce::ProduceRequest { acks: -1, topic_data, ..Default::default() }
}

fn commit(topic_id: Uuid, mirror_version: i64) -> offset_commit::OffsetCommitRequest {
    let topic = offset_commit::OffsetCommitRequestTopic {
        topic_id,
        partitions: vec![Default::default()],
        ..Default::default()
    };
    offset_commit::OffsetCommitRequest {
        group_id: "g".into(),
        topics: vec![topic],
        mirror_version,
        ..Default::default()
    }
}

/// Their handlers go by the name then.
#[test]
fn topic_id_beside_a_name_does_not_pass_for_the_right_on_that_name() {
    for id in [UNKNOWN, topic_id(0).0] {
        is_refused(deletion(Some("other"), id), &RIGHTS, TopicAuthorizationFailed);
        is_refused(description(Some("other"), id), &RIGHTS, TopicAuthorizationFailed);
    }
    is_refused(description(Some("gone"), UNKNOWN), &[(Describe, Topic)], TopicAuthorizationFailed);
}

#[test]
fn topic_id_that_only_the_handler_might_know_is_refused_as_unknown() {
    let unknown = ErrorCode::UnknownTopicId;
    is_refused(deletion(None, UNKNOWN), &RIGHTS, unknown);
    is_refused(description(None, UNKNOWN), &RIGHTS, unknown);
    is_refused(production(UNKNOWN, BatchBuilder::new(Offset::ZERO)), &RIGHTS, unknown);
    is_refused(commit(UNKNOWN, -1), &RIGHTS, unknown);
    use txn_offset_commit::*;
    let topic = TxnOffsetCommitRequestTopic {
        topic_id: UNKNOWN,
        partitions: vec![Default::default()],
        ..Default::default()
    };
    let (transactional_id, group_id) = ("x".into(), "g".into());
    is_refused(
        TxnOffsetCommitRequest {
            transactional_id,
            group_id,
            topics: vec![topic],
            ..Default::default()
        },
        &RIGHTS,
        unknown,
    );
}

#[test]
fn fields_of_transactions_and_mirrors_need_their_rights() {
    let batch = BatchBuilder::new(Offset::ZERO).producer(ProducerId(1), ProducerEpoch(0), 0);
    let without_id = production(topic_id(0).0, batch.transactional());
    is_refused(without_id, &RIGHTS, ErrorCode::TransactionalIdAuthorizationFailed);
    is_refused(commit(topic_id(0).0, 0), &RIGHTS, ErrorCode::GroupAuthorizationFailed);
}

#[test]
fn request_without_items_does_not_reach_its_handler_without_a_right() {
    fn is_stopped<R: Guarded>(version: i16) -> bool {
        matches!(R::default().guard(version, &rights(&[], &[])), Verdict::Refuse(_))
    }
    assert!(is_stopped::<add_partitions_to_txn::AddPartitionsToTxnRequest>(3));
    assert!(is_stopped::<txn_offset_commit::TxnOffsetCommitRequest>(5));
    assert!(is_stopped::<offset_commit::OffsetCommitRequest>(9));
    assert!(is_stopped::<find_coordinator::FindCoordinatorRequest>(4));
}

/// Returns a node with the topics `t` and `u`, and the connection of eve, who may read `t` and the group `g`.
async fn node_with_eve() -> (Node, std::sync::Arc<Connection>, Uuid) {
    let node = secured_node("max.incremental.fetch.session.cache.slots=1\n").await;
    let ada = connect(&*network_of_ada(&node, "secret"), "").await;
    let id = prepare_for_requests(&ada).await;
    ada.call(&description(Some("u"), Uuid::nil())).await.unwrap();
    let acl = |(resource_type, name): (ResourceType, &str)| create_acls::AclCreation {
        resource_type: resource_type.code(),
        resource_name: name.into(),
        resource_pattern_type: 3,
        principal: "User:eve".into(),
        host: "*".into(),
        operation: Operation::Read.code(),
        permission_type: 3,
    };
    let creations = [(Topic, "t"), (Group, "g")].map(acl).into();
    ada.call(&create_acls::CreateAclsRequest { creations }).await.unwrap();
    let mut changes = node.server().controller().metadata().subscribe();
    let has_topic =
        changes.wait_for(|_| node.server().controller().metadata().image().topic("u").is_some());
    tokio::time::timeout(Duration::from_secs(60), has_topic).await.unwrap().unwrap();
    let eve = connect(&network_of(&node, "User:eve"), "").await;
    (node, eve, id)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn neither_a_cursor_nor_a_regular_expression_shows_a_topic_without_describe() {
    let (node, eve, id) = node_with_eve().await;
    let page = describe_topic_partitions::DescribeTopicPartitionsRequest {
        response_partition_limit: 1,
        ..Default::default()
    };
    let page = eve.call(&page).await.unwrap();
    assert_eq!((page.topics.len(), page.next_cursor), (1, None));

    let join = consumer_group_heartbeat::ConsumerGroupHeartbeatRequest {
        group_id: "g".into(),
        member_id: "m".into(),
        rebalance_timeout_ms: 30_000,
        subscribed_topic_regex: Some(".*".into()),
        topic_partitions: Some(Vec::new()),
        ..Default::default()
    };
    let assigned = eve.call(&join).await.unwrap().assignment.unwrap().topic_partitions;
    assert_eq!(assigned.iter().map(|it| it.topic_id).collect::<Vec<_>>(), [id]);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn offsets_are_looked_up_only_in_topics_that_may_be_described() {
    let (node, eve, _) = node_with_eve().await;
    let topic = |name: &str| list_offsets::ListOffsetsTopic {
        name: name.into(),
        partitions: vec![list_offsets::ListOffsetsPartition {
            timestamp: -1,
            ..Default::default()
        }],
    };
    let lookups = Vec::from(["t", "u"].map(|it| OffsetLookup {
        topic: it.into(),
        partition: 0,
        values: vec![0],
    }));
    for topics in [vec![topic("t"), topic("u")], vec![topic("t")]] {
        let request = list_offsets::ListOffsetsRequest {
            replica_id: -1,
            topics,
            lookups: lookups.clone(),
            ..Default::default()
        };
        let answered = eve.call(&request).await.unwrap().lookups;
        assert_eq!(answered.iter().map(|it| &*it.topic).collect::<Vec<_>>(), ["t"]);
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn open_transaction_takes_no_records_under_another_transactional_id() {
    let node = secured_node("").await;
    let ada = connect(&*network_of_ada(&node, "secret"), "").await;
    let id = prepare_for_requests(&ada).await;
    coordinates_transactions(&ada, "other").await;
    let init = init_producer_id::InitProducerIdRequest {
        transactional_id: Some("x".into()),
        transaction_timeout_ms: 60_000,
        ..Default::default()
    };
    let producer = ada.call(&init).await.unwrap();
    let (producer_id, epoch) =
        (ProducerId(producer.producer_id), ProducerEpoch(producer.producer_epoch));
    for (name, sequence, expected) in [
        ("x", 0, ErrorCode::None),
        ("other", 1, ErrorCode::InvalidProducerIdMapping),
        ("x", 1, ErrorCode::None),
    ] {
        let batch = BatchBuilder::new(Offset::ZERO).producer(producer_id, epoch, sequence);
        let request = produce::ProduceRequest {
            transactional_id: Some(name.into()),
            timeout_ms: 30_000,
            ..production(id, batch.transactional())
        };
        let response = ada.call(&request).await.unwrap();
        assert_eq!(
            response.responses[0].partition_responses[0].error_code,
            expected.code(),
            "{name}"
        );
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn claim_to_be_a_replica_evicts_no_fetch_session() {
    let (node, eve, _) = node_with_eve().await;
    let topics = vec![fetch::FetchTopic {
        topic: "t".into(),
        partitions: vec![Default::default()],
        ..Default::default()
    }];
    let open = fetch::FetchRequest { session_epoch: 0, topics, ..Default::default() };
    assert_ne!(eve.call_at(12, &open).await.unwrap().session_id, 0);
    let as_replica = fetch::FetchRequest { replica_id: 5, ..open };
    assert_eq!(eve.call_at(12, &as_replica).await.unwrap().session_id, 0, "the only slot is taken");
    node.stop().await;
}
