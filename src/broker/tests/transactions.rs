//! Transactions from their clients' side: what is refused, and what is left of them when topics,
//! records or clients go away.

use futures::future::join_all;
use uuid::Uuid;

use super::coordinators::{coordinates_group, coordinates_transactions};
use super::deleting::{create, delete};
use super::world::{Node, seams};
use ottla_net::client::Connection;
use ottla_protocol::messages::add_partitions_to_txn::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnTopic,
};
use ottla_protocol::messages::delete_topics::{DeleteTopicState, DeleteTopicsRequest};
use ottla_protocol::messages::end_txn::{EndTxnRequest, EndTxnResponse};
use ottla_protocol::messages::init_producer_id::{InitProducerIdRequest, InitProducerIdResponse};
use ottla_protocol::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use ottla_protocol::messages::list_transactions::ListTransactionsRequest;
use ottla_protocol::messages::metadata::{MetadataRequest, MetadataRequestTopic};
use ottla_protocol::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use ottla_protocol::messages::txn_offset_commit::{
    TxnOffsetCommitRequest, TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use ottla_protocol::messages::write_txn_markers::{
    WritableTxnMarker, WritableTxnMarkerTopic, WriteTxnMarkersRequest,
};
use ottla_record::BatchBuilder;
use ottla_types::clock::SystemClock;
use ottla_types::testing::until;
use ottla_types::{Clock, ErrorCode, Offset, ProducerIdAndEpoch};

const TIMEOUT_MS: i32 = 60_000;

fn begin(id: &str, timeout_ms: i32) -> InitProducerIdRequest {
    InitProducerIdRequest {
        transactional_id: Some(id.into()),
        transaction_timeout_ms: timeout_ms,
        ..Default::default()
    }
}

/// Takes a transactional id, once its coordinator is there.
pub(super) async fn take(connection: &Connection, id: &str, timeout_ms: i32) -> ProducerIdAndEpoch {
    coordinates_transactions(connection, id).await;
    let request = begin(id, timeout_ms);
    let taken = until("the end of the one before", async || {
        let response: InitProducerIdResponse = connection.call(&request).await.unwrap();
        (response.error_code == 0).then_some(response)
    });
    let taken = taken.await;
    ProducerIdAndEpoch::new(taken.producer_id, taken.producer_epoch)
}

pub(super) async fn topic_id(connection: &Connection, name: &str) -> Uuid {
    let name = MetadataRequestTopic { name: Some(name.into()), ..Default::default() };
    let request = MetadataRequest { topics: Some(vec![name]), ..Default::default() };
    connection.call(&request).await.unwrap().topics[0].topic_id
}

/// A record of a transaction, for partition 0.
fn record(id: &str, producer: ProducerIdAndEpoch, topic_id: Uuid) -> ProduceRequest {
    let mut batch = BatchBuilder::new(Offset::ZERO).producer(producer.id, producer.epoch, 0);
    batch = batch.transactional();
    batch.push(SystemClock::new().wall(), None, Some(b"value"), &[]).unwrap();
    let data = PartitionProduceData { index: 0, records: Some(batch.build().unwrap()) };
    let topic = TopicProduceData { topic_id, partition_data: vec![data], ..Default::default() };
    ProduceRequest {
        transactional_id: Some(id.into()),
        acks: -1,
        timeout_ms: 10_000,
        topic_data: vec![topic],
    }
}

async fn error_of(connection: &Connection, request: &ProduceRequest) -> ErrorCode {
    let response = connection.call(request).await.unwrap();
    ErrorCode::from_code(response.responses[0].partition_responses[0].error_code).unwrap()
}

/// Writes a record, once the topic has a leader.
pub(super) async fn write(
    connection: &Connection,
    id: &str,
    producer: ProducerIdAndEpoch,
    topic_id: Uuid,
) {
    let request = record(id, producer, topic_id);
    until("a written record", async || {
        (error_of(connection, &request).await == ErrorCode::None).then_some(())
    })
    .await;
}

pub(super) async fn end(
    connection: &Connection,
    version: i16,
    id: &str,
    producer: ProducerIdAndEpoch,
    committed: bool,
) -> (ErrorCode, ProducerIdAndEpoch) {
    let request = EndTxnRequest {
        transactional_id: id.into(),
        producer_id: producer.id.0,
        producer_epoch: producer.epoch.0,
        committed,
    };
    let response: EndTxnResponse = connection.call_at(version, &request).await.unwrap();
    let next = ProducerIdAndEpoch::new(response.producer_id, response.producer_epoch);
    (ErrorCode::from_code(response.error_code).unwrap(), next)
}

const READ_UNCOMMITTED: i8 = 0;
const READ_COMMITTED: i8 = 1;

/// The offset up to which readers get.
async fn log_end(connection: &Connection, topic: &str, isolation_level: i8) -> i64 {
    let partition =
        ListOffsetsPartition { partition_index: 0, current_leader_epoch: -1, timestamp: -1 };
    let topic = ListOffsetsTopic { name: topic.into(), partitions: vec![partition] };
    let request = ListOffsetsRequest {
        replica_id: -1,
        isolation_level,
        topics: vec![topic],
        ..Default::default()
    };
    connection.call(&request).await.unwrap().topics[0].partitions[0].offset
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn invalid_transaction_requests_get_kafkas_error_codes() {
    use ErrorCode::*;
    let node = Node::start().await;
    let connection = &node.connect().await;
    create(connection, "orders", "delete").await;
    let orders = topic_id(connection, "orders").await;
    let producer = take(connection, "billing", TIMEOUT_MS).await;
    let older = ProducerIdAndEpoch::new(producer.id.0, producer.epoch.0 - 1);
    let stranger = ProducerIdAndEpoch::new(producer.id.0 + 1, 0);

    // Each id may belong to another partition, which is loaded by itself.
    for id in ["other", "nobody"] {
        coordinates_transactions(connection, id).await;
    }
    for (timeout_ms, expected) in
        [(0, InvalidTransactionTimeout), (900_001, InvalidTransactionTimeout), (900_000, None)]
    {
        let response = connection.call(&begin("other", timeout_ms)).await.unwrap();
        assert_eq!(response.error_code, expected.code(), "a time-out of {timeout_ms} ms");
    }
    for (version, id, who, expected) in [
        (5, "billing", producer, InvalidTxnState),
        (5, "nobody", producer, InvalidProducerIdMapping),
        (5, "billing", stranger, InvalidProducerIdMapping),
        (5, "billing", older, ProducerFenced),
        (1, "billing", older, InvalidProducerEpoch),
    ] {
        let (error, _) = end(connection, version, id, who, true).await;
        assert_eq!(error, expected, "EndTxn {version} of {id} by {who:?}");
    }
    for (id, who, expected) in [
        ("nobody", producer, InvalidProducerIdMapping),
        ("billing", stranger, InvalidProducerIdMapping),
        ("billing", older, InvalidProducerEpoch),
    ] {
        let error = error_of(connection, &record(id, who, orders)).await;
        assert_eq!(error, expected, "Produce of {id} by {who:?}");
    }
    let add = |name: &str, partition| AddPartitionsToTxnRequest {
        v3_and_below_transactional_id: "billing".into(),
        v3_and_below_producer_id: producer.id.0,
        v3_and_below_producer_epoch: producer.epoch.0,
        v3_and_below_topics: vec![
            AddPartitionsToTxnTopic { name: "orders".into(), partitions: vec![0] },
            AddPartitionsToTxnTopic { name: name.into(), partitions: vec![partition] },
        ],
        ..Default::default()
    };
    for (name, partition, expected) in
        [("orders", 9, UnknownTopicOrPartition), ("nowhere", 0, UnknownTopicOrPartition)]
    {
        let response = connection.call_at(3, &add(name, partition)).await.unwrap();
        let results = response.results_by_topic_v3_and_below.iter();
        let mut codes: Vec<i16> = results
            .flat_map(|topic| &topic.results_by_partition)
            .map(|result| result.partition_error_code)
            .collect();
        codes.sort_unstable();
        let expected = [expected.code(), OperationNotAttempted.code()];
        assert_eq!(codes, expected, "{name}-{partition}: all are added, or none");
    }

    write(connection, "billing", producer, orders).await;
    let marker = |producer: ProducerIdAndEpoch, coordinator_epoch| WritableTxnMarker {
        producer_id: producer.id.0,
        producer_epoch: producer.epoch.0,
        transaction_result: true,
        topics: vec![WritableTxnMarkerTopic { name: "orders".into(), partition_indexes: vec![0] }],
        coordinator_epoch,
        transaction_version: 0,
    };
    let other = take(connection, "other", TIMEOUT_MS).await;
    write(connection, "other", other, orders).await;
    for (marker, expected) in [
        (marker(older, 7), InvalidProducerEpoch),
        (marker(other, 7), None),
        (marker(other, 6), TransactionCoordinatorFenced),
    ] {
        let request = WriteTxnMarkersRequest { markers: vec![marker.clone()] };
        let response = connection.call(&request).await.unwrap();
        let error = response.markers[0].topics[0].partitions[0].error_code;
        assert_eq!(error, expected.code(), "{marker:?}");
    }

    coordinates_group(connection, "readers").await;
    for (generation, member, who, expected) in [
        (3, "somebody", producer, GroupIdNotFound),
        (-1, "", older, InvalidProducerEpoch),
        (-1, "", producer, None),
    ] {
        let partition =
            TxnOffsetCommitRequestPartition { committed_offset: 1, ..Default::default() };
        let topic = TxnOffsetCommitRequestTopic {
            topic_id: orders,
            partitions: vec![partition],
            ..Default::default()
        };
        let request = TxnOffsetCommitRequest {
            transactional_id: "billing".into(),
            group_id: "readers".into(),
            producer_id: who.id.0,
            producer_epoch: who.epoch.0,
            generation_id_or_member_epoch: generation,
            member_id: member.into(),
            topics: vec![topic],
            ..Default::default()
        };
        let response = connection.call(&request).await.unwrap();
        let error = response.topics[0].partitions[0].error_code;
        let expected = expected.code();
        assert_eq!(error, expected, "offsets of {who:?}, generation {generation}");
    }
    let ended = end(connection, 5, "billing", producer, true).await;
    assert_eq!((ended.0, ended.1.epoch.0), (None, producer.epoch.0 + 1));
    let again = until("the markers", async || {
        let again = end(connection, 5, "billing", producer, true).await;
        (again.0 != ConcurrentTransactions).then_some(again)
    });
    assert_eq!(again.await, ended, "a second end is told what the first one was");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn transaction_that_a_later_marker_has_ended_does_not_block_its_id() {
    let node = Node::start().await;
    let connection = &node.connect().await;
    create(connection, "orders", "delete").await;
    let producer = take(connection, "billing", TIMEOUT_MS).await;
    write(connection, "billing", producer, topic_id(connection, "orders").await).await;
    let later = WritableTxnMarker {
        producer_id: producer.id.0,
        producer_epoch: producer.epoch.0 + 5,
        topics: vec![WritableTxnMarkerTopic { name: "orders".into(), partition_indexes: vec![0] }],
        ..Default::default()
    };
    connection.call(&WriteTxnMarkersRequest { markers: vec![later] }).await.unwrap();
    assert!(take(connection, "billing", TIMEOUT_MS).await > producer);
    assert_eq!(log_end(connection, "orders", READ_COMMITTED).await, 2, "one marker, not two");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_transaction_ends_whose_topic_or_records_are_gone() {
    let node = Node::start().await;
    let connection = &node.connect().await;
    let mut producer = take(connection, "billing", TIMEOUT_MS).await;
    for committed in [true, false] {
        for topic in ["short", "cut"] {
            create(connection, topic, "delete").await;
            let topic_id = topic_id(connection, topic).await;
            write(connection, "billing", producer, topic_id).await;
        }
        assert_eq!(log_end(connection, "cut", READ_COMMITTED).await, 0, "readers wait");
        assert_eq!(delete(connection, "cut", &[(0, -1)]).await, [(1, 0)]);
        let remove = |name: &str| DeleteTopicsRequest {
            topics: vec![DeleteTopicState { name: Some(name.into()), ..Default::default() }],
            timeout_ms: 10_000,
            ..Default::default()
        };
        connection.call(&remove("short")).await.unwrap();
        let (error, next) = end(connection, 5, "billing", producer, committed).await;
        assert_eq!(error, ErrorCode::None);
        until("the end of the transaction", async || {
            (log_end(connection, "cut", READ_COMMITTED).await == 2).then_some(())
        })
        .await;
        connection.call(&remove("cut")).await.unwrap();
        producer = next;
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn clients_that_vanish_in_mid_transaction_leave_nothing_behind() {
    const CLIENTS: usize = 2_000;
    // Few enough that each writes before its id, too, is too old.
    const AT_ONCE: usize = 20;
    let briefly = "transaction.state.log.num.partitions=1\ntransactional.id.expiration.ms=500\n\
        transaction.remove.expired.transaction.cleanup.interval.ms=100\n";
    let node = Node::start_with(seams(), briefly).await;
    let connection = &node.connect().await;
    create(connection, "orders", "delete").await;
    let orders = topic_id(connection, "orders").await;
    let first = take(connection, "client-0", 1).await;
    write(connection, "client-0", first, orders).await;
    let write_once = |client: usize| async move {
        let id = format!("client-{client}");
        let begun = connection.call(&begin(&id, 1)).await.unwrap();
        assert_eq!(begun.error_code, 0);
        let producer = ProducerIdAndEpoch::new(begun.producer_id, begun.producer_epoch);
        error_of(connection, &record(&id, producer, orders)).await == ErrorCode::None
    };
    let mut written = 0;
    for first in (1..CLIENTS).step_by(AT_ONCE) {
        let some = join_all((first..CLIENTS.min(first + AT_ONCE)).map(write_once)).await;
        written += some.into_iter().filter(|is_written| *is_written).count();
    }
    assert!(written > 0, "some were there before their time was over");
    until("no transactional id", async || {
        let all = ListTransactionsRequest::default();
        let listed = connection.call(&all).await.unwrap();
        listed.transaction_states.is_empty().then_some(())
    })
    .await;
    let end = log_end(connection, "orders", READ_UNCOMMITTED).await;
    let written = i64::try_from(written + 1).unwrap();
    assert!(end >= 2 * written, "each record has a marker: {end}");
    assert_eq!(log_end(connection, "orders", READ_COMMITTED).await, end, "nobody waits");
    node.stop().await;
}
