//! Tests of the client with a scripted broker: two nodes on loopback with one common log. It checks
//! sequence numbers like Kafka's brokers, and fails as the script says.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::OwnedMutexGuard;

use crate::consumer::seeking::SeekingConsumer;
use crate::consumer::{Consumer, Start};
use crate::groups::offsets::{Committed, Offsets};
use crate::log_offsets::LogPoint;
use crate::options::{ConsumerOptions, ProducerOptions};
use crate::partitioner::partition_of_key;
use crate::producer::{Delivery, Producer, ProducerRecord};
use crate::properties::Properties;
use crate::{Cluster, ClusterOptions};
use ottla_net::server::{
    Begins, Class, Handled, RequestContext, Server, ServerLimits, Service, ServiceResponse,
};
use ottla_net::{HostPort, Network, TcpNetwork};
use ottla_protocol::header::{RequestHeader, encode_response_header};
use ottla_protocol::messages::api_versions::{ApiVersion, ApiVersionsRequest, ApiVersionsResponse};
use ottla_protocol::messages::fetch::{
    FetchRequest, FetchResponse, FetchableTopicResponse, PartitionData,
};
use ottla_protocol::messages::find_coordinator::{FindCoordinatorRequest, FindCoordinatorResponse};
use ottla_protocol::messages::init_producer_id::{InitProducerIdRequest, InitProducerIdResponse};
use ottla_protocol::messages::list_offsets::{
    ListOffsetsPartitionResponse, ListOffsetsRequest, ListOffsetsResponse, ListOffsetsTopicResponse,
};
use ottla_protocol::messages::metadata::{
    MetadataRequest, MetadataResponse, MetadataResponseBroker, MetadataResponsePartition,
    MetadataResponseTopic,
};
use ottla_protocol::messages::produce::{
    PartitionProduceResponse, ProduceRequest, ProduceResponse, TopicProduceResponse,
};
use ottla_protocol::{ApiKey, Message, Reader, Request, Writer};
use ottla_record::{self as record, Batch};
use ottla_types::clock::SystemClock;
use ottla_types::testing::until;
use ottla_types::{
    ErrorCode, LeaderEpoch, Offset, PartitionId, TimestampMs, TopicName, TopicPartition,
};

const TOPIC: &str = "orders";
/// No test takes a tenth of it.
const PATIENCE: Duration = Duration::from_secs(30);

/// A fault in the handling of the next produce request.
#[derive(Debug, Clone, Copy)]
enum Fault {
    /// Refused with this error.
    Refuse(ErrorCode),
    /// Appended, but answered with this error.
    AppendAndSay(ErrorCode),
    /// Not appended, and the connection is closed.
    Drop,
    /// Appended, and the connection is closed.
    AppendAndDrop,
    /// The leader moves to the other node before the request arrives.
    MoveLeader,
}

/// The first and last sequence number of a producer's batch, and its offset.
type Known = (i32, i32, i64);

#[derive(Debug, Default)]
struct State {
    nodes: BTreeMap<i32, HostPort>,
    leader: i32,
    epoch: i32,
    log: Vec<Bytes>,
    end: i64,
    sequences: BTreeMap<(i64, i16), Vec<Known>>,
    producers: i64,
    partitions: i32,
    faults: VecDeque<Fault>,
    /// The next request of this kind has its connection closed.
    closes_at: Option<ApiKey>,
    max_batch_bytes: usize,
    /// The node that has got each produce or fetch request.
    requested: Vec<i32>,
    /// Node 1 answers those only while this is free.
    stall: Arc<tokio::sync::Mutex<()>>,
}

impl State {
    fn append(&mut self, records: &Bytes) -> Result<i64, ErrorCode> {
        let batch: Batch = record::batches(records).next().unwrap().unwrap();
        batch.verify_crc().unwrap();
        if records.len() > self.max_batch_bytes {
            return Err(ErrorCode::MessageTooLarge);
        }
        let header = &batch.header;
        if header.producer_id.0 >= 0 {
            let known =
                self.sequences.entry((header.producer_id.0, header.producer_epoch.0)).or_default();
            let (first, last) = (header.base_sequence, header.last_sequence());
            if let Some(same) = known.iter().find(|known| (known.0, known.1) == (first, last)) {
                return Ok(same.2);
            }
            if first != known.last().map_or(0, |known| known.1 + 1) {
                return Err(ErrorCode::OutOfOrderSequenceNumber);
            }
            known.push((first, last, self.end));
        }
        let base = self.end;
        self.end += i64::from(header.record_count);
        let mut bytes = BytesMut::from(&records[..]);
        record::assign(&mut bytes, Offset(base), LeaderEpoch(self.epoch), None).unwrap();
        self.log.push(bytes.freeze());
        Ok(base)
    }

    fn produce(&mut self, node: i32, request: &ProduceRequest) -> Option<ProduceResponse> {
        let records = request.topic_data[0].partition_data[0].records.clone().unwrap();
        let fault = self.faults.pop_front();
        if let Some(Fault::MoveLeader) = fault {
            self.leader = 3 - self.leader;
            self.epoch += 1;
        }
        let outcome = match fault {
            Some(Fault::Drop) => return None,
            Some(Fault::Refuse(code)) => Err(code),
            _ if node != self.leader => Err(ErrorCode::NotLeaderOrFollower),
            Some(Fault::AppendAndSay(code)) => self.append(&records).and(Err(code)),
            Some(Fault::AppendAndDrop) => {
                let _ = self.append(&records);
                return None;
            }
            Some(Fault::MoveLeader) | None => self.append(&records),
        };
        let partition = PartitionProduceResponse {
            index: request.topic_data[0].partition_data[0].index,
            error_code: outcome.err().map_or(0, ErrorCode::code),
            base_offset: outcome.unwrap_or(-1),
            ..Default::default()
        };
        Some(ProduceResponse {
            responses: vec![TopicProduceResponse {
                topic_id: request.topic_data[0].topic_id,
                partition_responses: vec![partition],
                ..Default::default()
            }],
            ..Default::default()
        })
    }

    fn fetch(&self, node: i32, request: &FetchRequest) -> FetchResponse {
        let partition = &request.topics[0].partitions[0];
        let from = partition.fetch_offset;
        let code = if node != self.leader {
            ErrorCode::NotLeaderOrFollower
        } else if from > self.end {
            ErrorCode::OffsetOutOfRange
        } else {
            ErrorCode::None
        };
        let mut records = BytesMut::new();
        if code.is_none() {
            let parsed = self.log.iter().map(|bytes| (record::batches(bytes).next(), bytes));
            let wanted = parsed.filter(|(batch, _)| {
                batch.as_ref().unwrap().as_ref().unwrap().header.next_offset().0 > from
            });
            for (_, bytes) in wanted.take(3) {
                records.extend_from_slice(bytes);
            }
            // The size limit cuts off the last batch, as in a real broker.
            if let Some(next) = self.log.last().filter(|_| !records.is_empty()) {
                records.extend_from_slice(&next[..next.len() / 2]);
            }
        }
        FetchResponse {
            responses: vec![FetchableTopicResponse {
                topic_id: request.topics[0].topic_id,
                partitions: vec![PartitionData {
                    error_code: code.code(),
                    high_watermark: self.end,
                    records: Some(records.freeze().into()),
                    ..Default::default()
                }],
                ..Default::default()
            }],
            ..Default::default()
        }
    }

    fn metadata(&self) -> MetadataResponse {
        let brokers = self.nodes.iter().map(|(&node_id, address)| MetadataResponseBroker {
            node_id,
            host: address.host.as_str().into(),
            port: i32::from(address.port),
            ..Default::default()
        });
        let partitions = (0..self.partitions).map(|partition_index| MetadataResponsePartition {
            partition_index,
            leader_id: self.leader,
            leader_epoch: self.epoch,
            replica_nodes: vec![1, 2],
            isr_nodes: vec![1, 2],
            ..Default::default()
        });
        MetadataResponse {
            brokers: brokers.collect(),
            topics: vec![MetadataResponseTopic {
                name: Some(TOPIC.into()),
                topic_id: uuid::Uuid::from_u128(7),
                partitions: partitions.collect(),
                ..Default::default()
            }],
            ..Default::default()
        }
    }
}

struct Node {
    id: i32,
    state: Arc<Mutex<State>>,
}

fn read<R: Request>(header: &RequestHeader, body: Bytes) -> R {
    R::decode(&mut Reader::new(body), header.api_version).unwrap()
}

fn write(header: &RequestHeader, response: &impl Message) -> ServiceResponse {
    let mut writer = Writer::new();
    let api = ApiKey::from_i16(header.api_key).unwrap();
    encode_response_header(api, header.api_version, header.correlation_id, &mut writer);
    response.encode(&mut writer, header.api_version).unwrap();
    ServiceResponse::Frame(writer.into_parts())
}

fn versions() -> ApiVersionsResponse {
    fn row<R: Request>() -> ApiVersion {
        let (min_version, max_version) = (*R::VERSIONS.start(), *R::VERSIONS.end());
        ApiVersion { api_key: R::API.code(), min_version, max_version }
    }
    ApiVersionsResponse {
        api_keys: vec![
            row::<ApiVersionsRequest>(),
            row::<MetadataRequest>(),
            row::<FindCoordinatorRequest>(),
            row::<ProduceRequest>(),
            row::<FetchRequest>(),
            row::<ListOffsetsRequest>(),
            row::<InitProducerIdRequest>(),
        ],
        ..Default::default()
    }
}

impl Service for Node {
    fn handle(
        &self,
        _: Arc<RequestContext>,
        header: RequestHeader,
        body: Bytes,
    ) -> BoxFuture<'static, Handled> {
        let mut state = self.state.lock();
        let answer = match ApiKey::from_i16(header.api_key).unwrap() {
            api if state.closes_at.take_if(|it| *it == api).is_some() => {
                ServiceResponse::Close("the script says so".to_owned())
            }
            ApiKey::FindCoordinator => write(&header, &FindCoordinatorResponse::default()),
            ApiKey::ApiVersions => write(&header, &versions()),
            ApiKey::Metadata => write(&header, &state.metadata()),
            ApiKey::InitProducerId => {
                state.producers += 1;
                let producer_id = state.producers;
                write(&header, &InitProducerIdResponse { producer_id, ..Default::default() })
            }
            ApiKey::Produce => {
                let request = read::<ProduceRequest>(&header, body);
                match state.produce(self.id, &request) {
                    _ if request.acks == 0 => ServiceResponse::None,
                    Some(response) => write(&header, &response),
                    None => ServiceResponse::Close("the script says so".to_owned()),
                }
            }
            ApiKey::Fetch => {
                let request = read::<FetchRequest>(&header, body);
                let response = state.fetch(self.id, &request);
                let answer = write(&header, &response);
                let is_empty =
                    response.responses[0].partitions[0].records.as_ref().unwrap().is_empty();
                if is_empty {
                    let wait = Duration::from_millis(request.max_wait_ms.unsigned_abs().into());
                    let later = async move {
                        tokio::time::sleep(wait).await;
                        answer
                    };
                    return Box::pin(async { Handled::Later(Box::pin(later), Begins::InTurn) });
                }
                answer
            }
            ApiKey::ListOffsets => {
                let request = read::<ListOffsetsRequest>(&header, body);
                let is_latest = request.topics[0].partitions[0].timestamp == -1;
                let partition = ListOffsetsPartitionResponse {
                    offset: if is_latest { state.end } else { 0 },
                    ..Default::default()
                };
                let topics = vec![ListOffsetsTopicResponse {
                    name: TOPIC.into(),
                    partitions: vec![partition],
                }];
                write(&header, &ListOffsetsResponse { topics, ..Default::default() })
            }
            other => panic!("{other:?} is not in the script"),
        };
        let has_records =
            [ApiKey::Produce, ApiKey::Fetch].iter().any(|it| it.code() == header.api_key);
        state.requested.extend(has_records.then_some(self.id));
        let stall = (has_records && self.id == 1).then(|| Arc::clone(&state.stall));
        Box::pin(async move {
            if let Some(stall) = stall {
                drop(stall.lock().await);
            }
            Handled::Now(answer)
        })
    }
}

struct Script {
    state: Arc<Mutex<State>>,
    servers: Vec<Server>,
}

impl Script {
    async fn start(faults: &[Fault]) -> Self {
        let state = Arc::new(Mutex::new(State {
            leader: 1,
            partitions: 1,
            max_batch_bytes: usize::MAX,
            faults: faults.iter().copied().collect(),
            ..State::default()
        }));
        let mut servers = Vec::new();
        for id in [1, 2] {
            let listener = TcpNetwork.bind(&HostPort::new("127.0.0.1", 0)).await.unwrap();
            let address = HostPort::from(listener.local_addr().unwrap());
            state.lock().nodes.insert(id, address);
            let server = Server::new(ServerLimits::default(), Arc::new(SystemClock::new()));
            server.listen(
                "PLAINTEXT",
                Class::Limited,
                listener,
                Arc::default(),
                Arc::new(Node { id, state: state.clone() }),
            );
            servers.push(server);
        }
        Self { state, servers }
    }

    async fn cluster(&self) -> Arc<Cluster> {
        Cluster::connect(self.options()).await.unwrap()
    }

    fn options(&self) -> ClusterOptions {
        let servers: Vec<String> =
            self.state.lock().nodes.values().map(HostPort::to_string).collect();
        let retry_backoff = Duration::from_millis(1);
        ClusterOptions { retry_backoff, ..ClusterOptions::new(&servers.join(","), "test").unwrap() }
    }

    /// Sends records with the values 0, 1, 2... Returns the tokens that were delivered and those
    /// that were lost.
    async fn produce(&self, count: u64, settings: &[&str]) -> (Vec<u64>, Vec<u64>) {
        let mut pairs: Vec<String> = settings.iter().map(|pair| (*pair).to_owned()).collect();
        pairs.extend(["batch.size=100", "retry.backoff.ms=1"].map(str::to_owned));
        let properties = Properties::from_pairs(&pairs).unwrap();
        let options = ProducerOptions::from_properties(&properties).unwrap();
        let reported: Arc<Mutex<(Vec<u64>, Vec<u64>)>> = Arc::default();
        let sink = reported.clone();
        let sink = Box::new(move |delivery: Delivery| {
            let mut reported = sink.lock();
            let to = if delivery.outcome.is_ok() { &mut reported.0 } else { &mut reported.1 };
            to.extend(delivery.tokens);
        });
        let mut producer = Producer::new(self.cluster().await, options, sink);
        let topic = TopicName::from(TOPIC);
        let all = async {
            for token in 0..count {
                let value = Some(Bytes::from(token.to_string()));
                let record = ProducerRecord { value, token, ..ProducerRecord::default() };
                producer.send(&topic, record).await.unwrap();
            }
            producer.close().await;
        };
        tokio::time::timeout(PATIENCE, all).await.expect("the records to be sent in 30 s");
        let reported = reported.lock();
        (reported.0.clone(), reported.1.clone())
    }

    fn stored(&self) -> Vec<u64> {
        let state = self.state.lock();
        let batches = state.log.iter().flat_map(record::batches);
        let records = batches.flat_map(|batch| batch.unwrap().records().unwrap());
        records.map(|record| number(&record.value.unwrap())).collect()
    }

    async fn consumer(&self, start: Start, settings: &[&str]) -> Consumer {
        let mut pairs: Vec<String> = settings.iter().map(|pair| (*pair).to_owned()).collect();
        pairs.extend(["retry.backoff.ms=1", "fetch.max.wait.ms=20"].map(str::to_owned));
        let options =
            ConsumerOptions::from_properties(&Properties::from_pairs(&pairs).unwrap()).unwrap();
        let assignment = vec![(TopicPartition::new(TOPIC, 0), start)];
        Consumer::start(self.cluster().await, options, assignment).await.unwrap()
    }

    /// Holds back the answers of node 1 to produce and fetch requests, until the result is dropped.
    async fn stall(&self) -> OwnedMutexGuard<()> {
        let stall = Arc::clone(&self.state.lock().stall);
        self.state.lock().requested.clear();
        stall.lock_owned().await
    }

    async fn until_requested(&self, node: i32) {
        until("a request", async || self.state.lock().requested.contains(&node).then_some(()))
            .await;
    }

    async fn elect(&self, leader: i32, client: &Cluster) {
        self.state.lock().leader = leader;
        self.state.lock().epoch += 1;
        client.refresh(Some(&[TOPIC.into()]), false).await.unwrap();
    }

    async fn end(self) {
        for server in self.servers {
            server.shutdown(Duration::ZERO).await;
        }
    }
}

fn number(value: &[u8]) -> u64 {
    std::str::from_utf8(value).unwrap().parse().unwrap()
}

async fn next(consumer: &mut Consumer) -> (i64, u64) {
    let record = tokio::time::timeout(PATIENCE, consumer.next()).await;
    let record = record.expect("a record in 30 s").unwrap();
    (record.offset.0, number(&record.value.unwrap()))
}

#[tokio::test]
async fn idempotent_producer_writes_once_and_in_order_under_faults() {
    use ErrorCode as Code;
    let faults = [
        Fault::Refuse(Code::NotEnoughReplicas),
        Fault::AppendAndSay(Code::RequestTimedOut),
        Fault::AppendAndSay(Code::NotEnoughReplicasAfterAppend),
        Fault::Drop,
        Fault::AppendAndDrop,
        Fault::MoveLeader,
    ];
    // Every fault alone, then all of them at several distances.
    let mut scripts: Vec<Vec<Fault>> = faults.iter().map(|&fault| vec![fault]).collect();
    for distance in 0..4 {
        let mut script = Vec::new();
        for fault in faults {
            script.push(fault);
            script.extend(std::iter::repeat_n(Fault::AppendAndSay(Code::None), distance));
        }
        scripts.push(script);
    }
    for script in scripts {
        let broker = Script::start(&script).await;
        let (mut delivered, lost) = broker.produce(200, &[]).await;
        let all: Vec<u64> = (0..200).collect();
        assert_eq!(broker.stored(), all, "{script:?}");
        // A batch that is sent again may be reported after one that followed it.
        delivered.sort_unstable();
        assert_eq!(delivered, all, "{script:?}");
        assert_eq!(lost, [0; 0], "{script:?}");
        broker.end().await;
    }
}

#[tokio::test]
async fn non_idempotent_producer_delivers_all_records() {
    for settings in [&["acks=1"][..], &["enable.idempotence=false"], &["acks=0"]] {
        let broker = Script::start(&[]).await;
        let (delivered, _) = broker.produce(200, settings).await;
        assert_eq!(delivered.len(), 200, "{settings:?}");
        tokio::time::timeout(PATIENCE, async {
            while broker.stored().len() < 200 {
                tokio::task::yield_now().await;
            }
        })
        .await
        .expect("200 records in the log in 30 s");
        assert_eq!(broker.stored(), (0..200).collect::<Vec<u64>>(), "{settings:?}");
        broker.end().await;
    }
}

#[tokio::test]
async fn invalid_record_error_is_reported_and_later_batches_are_delivered() {
    let broker = Script::start(&[Fault::Refuse(ErrorCode::InvalidRecord)]).await;
    let (delivered, lost) = broker.produce(200, &[]).await;
    assert!(!lost.is_empty());
    assert_eq!(delivered.len() + lost.len(), 200);
    assert_eq!(broker.stored(), delivered);
    assert!(broker.stored().is_sorted());
    broker.end().await;
}

#[tokio::test]
async fn batches_that_are_too_large_are_split_until_they_fit() {
    let broker = Script::start(&[]).await;
    broker.state.lock().max_batch_bytes = 85;
    let (delivered, lost) = broker.produce(50, &["batch.size=1000"]).await;
    assert_eq!(lost, [0; 0]);
    assert_eq!(delivered, (0..50).collect::<Vec<u64>>());
    assert_eq!(broker.stored(), (0..50).collect::<Vec<u64>>());
    broker.state.lock().max_batch_bytes = 10;
    let (_, lost) = broker.produce(3, &[]).await;
    assert_eq!(lost, [0, 1, 2]);
    broker.end().await;
}

#[tokio::test]
async fn unacknowledged_record_fails_after_delivery_timeout() {
    let faults = vec![Fault::Refuse(ErrorCode::NotEnoughReplicas); 100_000];
    let broker = Script::start(&faults).await;
    let settings = ["delivery.timeout.ms=50", "request.timeout.ms=20", "linger.ms=0"];
    let (delivered, lost) = broker.produce(1, &settings).await;
    assert_eq!((delivered.len(), lost.len()), (0, 1));
    broker.end().await;
}

#[tokio::test]
async fn a_consumer_reads_every_record_once_and_follows_the_leader() {
    let broker = Script::start(&[]).await;
    broker.produce(200, &[]).await;
    let mut consumer = broker.consumer(Start::Earliest, &[]).await;
    for expected in 0..200 {
        if expected == 100 {
            let mut state = broker.state.lock();
            state.leader = 2;
            state.epoch += 1;
        }
        assert_eq!(next(&mut consumer).await, (expected, expected as u64));
    }
    let mut middle = broker.consumer(Start::At(Offset(150)), &[]).await;
    assert_eq!(next(&mut middle).await, (150, 150));
    broker.end().await;
}

#[tokio::test]
async fn consumer_from_latest_reads_only_new_records() {
    let broker = Script::start(&[]).await;
    broker.produce(10, &[]).await;
    let mut consumer = broker.consumer(Start::Latest, &[]).await;
    broker.produce(1, &[]).await;
    assert_eq!(next(&mut consumer).await, (10, 0));
    broker.end().await;
}

#[tokio::test]
async fn offset_out_of_range_follows_auto_offset_reset() {
    let broker = Script::start(&[]).await;
    broker.produce(10, &[]).await;
    let beyond = Start::At(Offset(99));
    let mut consumer = broker.consumer(beyond, &["auto.offset.reset=earliest"]).await;
    assert_eq!(next(&mut consumer).await, (0, 0));
    let mut consumer = broker.consumer(beyond, &["auto.offset.reset=none"]).await;
    let failure = tokio::time::timeout(PATIENCE, consumer.next()).await.unwrap().unwrap_err();
    assert_eq!(failure.code(), Some(ErrorCode::OffsetOutOfRange));
    broker.end().await;
}

#[tokio::test]
async fn lookups_of_brokers_and_coordinators_outlast_a_connection_that_ends() {
    let script = Script::start(&[]).await;
    let cluster = script.cluster().await;
    script.state.lock().closes_at = Some(ApiKey::Metadata);
    assert_eq!(cluster.live_brokers().await.unwrap().len(), 2);
    assert_eq!(script.state.lock().closes_at.replace(ApiKey::FindCoordinator), None);
    cluster.find_coordinators(&["billing".to_owned()].into()).await.unwrap();
    assert_eq!(script.state.lock().closes_at, None);
    script.end().await;
}

#[tokio::test]
async fn unreachable_broker_error_has_the_address_and_a_hint() {
    let listener = TcpNetwork.bind(&HostPort::new("127.0.0.1", 0)).await.unwrap();
    let address = HostPort::from(listener.local_addr().unwrap()).to_string();
    drop(listener);
    let options = ClusterOptions::new(&address, "test").unwrap();
    let text = Cluster::connect(options).await.unwrap_err().to_string();
    assert!(text.contains(&address) && text.contains("ottla dev"), "{text}");
}

/// Sends to partition 0 of a topic that then gets another partition, and then sends `next` until it
/// reaches the new one.
async fn send_until_there_is_another_partition(
    options: ClusterOptions,
    script: &Script,
    next: ProducerRecord,
) {
    let (sender, mut deliveries) = tokio::sync::mpsc::unbounded_channel();
    let sink = Box::new(move |delivery: Delivery| sender.send(delivery.topic_partition).unwrap());
    let pause = options.retry_backoff;
    let cluster = Cluster::connect(options).await.unwrap();
    let producer = ProducerOptions::from_properties(&Properties::default()).unwrap();
    let mut producer = Producer::new(cluster, producer, sink);
    let topic = TopicName::from(TOPIC);
    let to = |partition| ProducerRecord { partition: Some(partition), ..Default::default() };
    producer.send(&topic, to(PartitionId(0))).await.unwrap();
    let refused = producer.send(&topic, to(PartitionId(1))).await.unwrap_err();
    assert!(refused.to_string().contains("topic orders has no partition 1"), "{refused}");
    script.state.lock().partitions = 2;
    let sent = async {
        loop {
            // The first attempts may fail, because a refresh is not repeated at once.
            let _ = producer.send(&topic, next.clone()).await;
            producer.flush().await;
            while let Ok(topic_partition) = deliveries.try_recv() {
                if topic_partition.partition == PartitionId(1) {
                    return;
                }
            }
            tokio::time::sleep(pause).await;
        }
    };
    let in_time = tokio::time::timeout(PATIENCE, sent).await;
    assert!(in_time.is_ok(), "waited {PATIENCE:?} for a record in the new partition");
    producer.close().await;
}

#[tokio::test]
async fn producer_refreshes_metadata_for_an_explicit_new_partition() {
    let script = Script::start(&[]).await;
    let named = ProducerRecord { partition: Some(PartitionId(1)), ..Default::default() };
    send_until_there_is_another_partition(script.options(), &script, named).await;
    script.end().await;
}

#[tokio::test]
async fn keyed_records_reach_new_partitions_after_metadata_max_age() {
    let script = Script::start(&[]).await;
    let options = ClusterOptions { metadata_max_age: Duration::from_millis(1), ..script.options() };
    let key = (0..).map(|number: u32| Bytes::from(number.to_string()));
    let key = key.into_iter().find(|key| partition_of_key(key, 2) == 1);
    let keyed = ProducerRecord { key, ..Default::default() };
    send_until_there_is_another_partition(options, &script, keyed).await;
    script.end().await;
}

#[tokio::test]
async fn offline_partition_does_not_pass_for_one_without_such_a_record() {
    let script = Script::start(&[]).await;
    let (cluster, partitions) = (script.cluster().await, [TopicPartition::new(TOPIC, 0)].into());
    let point = LogPoint::At(TimestampMs(1));
    assert_eq!(cluster.log_offsets_of_all(&partitions, point).await.unwrap().len(), 1);
    script.state.lock().leader = -1;
    let failure = cluster.log_offsets_of_all(&partitions, point).await.unwrap_err();
    assert_eq!(failure.to_string(), "orders-0 has no leader (LEADER_NOT_AVAILABLE)");
    script.end().await;
}

#[tokio::test]
async fn schemas_without_a_leader_do_not_pass_for_an_empty_registry() {
    let script = Script::start(&[]).await;
    let options = ClusterOptions { api_timeout: Duration::from_millis(1), ..script.options() };
    let failure = Cluster::connect(options).await.unwrap().span_of_schemas().await.unwrap_err();
    assert_eq!(failure.code(), Some(ErrorCode::LeaderNotAvailable));
    script.end().await;
}

#[tokio::test]
async fn batch_that_cannot_be_sent_does_not_overtake_those_in_flight() {
    let broker = Script::start(&[Fault::Refuse(ErrorCode::NotLeaderOrFollower)]).await;
    let (cluster, stall) = (broker.cluster().await, broker.stall().await);
    let properties = Properties::from_pairs(&["linger.ms=0".to_owned()]).unwrap();
    let options = ProducerOptions::from_properties(&properties).unwrap();
    let mut producer = Producer::new(Arc::clone(&cluster), options, Box::new(drop));
    let record =
        |value| ProducerRecord { value: Some(Bytes::from_static(value)), ..Default::default() };
    producer.send(&TOPIC.into(), record(b"0")).await.unwrap();
    broker.until_requested(1).await;
    // No address is known of that one.
    broker.elect(3, &cluster).await;
    producer.send(&TOPIC.into(), record(b"1")).await.unwrap();
    broker.elect(2, &cluster).await;
    drop(stall);
    producer.close().await;
    assert_eq!(broker.stored(), [0, 1]);
    broker.end().await;
}

#[tokio::test]
async fn position_that_was_reset_to_the_end_is_not_reset_again() {
    let broker = Script::start(&[]).await;
    let options = ConsumerOptions::from_properties(&Properties::default()).unwrap();
    let at = |offset| {
        let position = Committed { offset: Offset(offset), leader_epoch: LeaderEpoch::NONE };
        Offsets::from([(TopicPartition::new(TOPIC, 0), position)])
    };
    let mut consumer =
        SeekingConsumer::start(broker.cluster().await, options, at(99)).await.unwrap();
    tokio::time::timeout(PATIENCE, consumer.fill()).await.expect("the reset").unwrap();
    assert_eq!(consumer.positions(), &at(0));
    broker.end().await;
}

/// Its aborted transactions would be those from the older offset on, and hide committed records.
#[tokio::test]
async fn answer_to_a_fetch_that_another_leader_has_answered_is_dropped() {
    let broker = Script::start(&[]).await;
    broker.produce(1, &[]).await;
    let (cluster, stall) = (broker.cluster().await, broker.stall().await);
    let options = ConsumerOptions::from_properties(&Properties::default()).unwrap();
    let start = vec![(TopicPartition::new(TOPIC, 0), Start::At(Offset::ZERO))];
    let mut consumer = Consumer::start(Arc::clone(&cluster), options, start).await.unwrap();
    tokio::select! {
        biased;
        _ = consumer.fill() => panic!("node 1 has answered"),
        () = broker.until_requested(1) => broker.elect(2, &cluster).await,
    }
    assert_eq!(next(&mut consumer).await, (0, 0));
    drop(stall);
    assert!(tokio::time::timeout(Duration::from_millis(200), consumer.fill()).await.is_err());
    broker.end().await;
}
