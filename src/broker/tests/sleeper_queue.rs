//! A node with a share group and a wall clock that the test moves, for the tests of sleepers.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use uuid::Uuid;

use super::configs::set;
use super::coordinators::coordinates_group;
use super::deleting::create;
use super::world::{self, Node};
use ottla_net::client::Connection;
use ottla_node::seams::Seams;
use ottla_protocol::messages::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsRequestPartition,
    AlterShareGroupOffsetsRequestTopic,
};
use ottla_protocol::messages::delete_share_group_offsets::{
    DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsRequestTopic,
};
use ottla_protocol::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use ottla_protocol::messages::share_acknowledge::{
    AcknowledgementBatch, ShareAcknowledgePartition, ShareAcknowledgeRequest, ShareAcknowledgeTopic,
};
use ottla_protocol::messages::share_fetch::{
    ShareFetchPartition, ShareFetchRequest, ShareFetchTopic,
};
use ottla_protocol::messages::share_group_heartbeat::ShareGroupHeartbeatRequest;
use ottla_protocol::own::alter_sleepers::{AlterSleepersRequest, AlterSleepersResponse};
use ottla_protocol::own::describe_share_partitions::{
    DescribeSharePartitionsRequest, DescribedSharePartition, RequestedSharePartition,
};
use ottla_protocol::own::describe_sleepers::{DescribeSleepersRequest, DescribeSleepersResponse};
use ottla_record::delay::DELAY_MS;
use ottla_record::{Batch, BatchBuilder, Compression, Header, Record, batches};
use ottla_replication::Partition;
use ottla_shares::in_flight::AcknowledgeType;
use ottla_types::clock::SystemClock;
use ottla_types::testing::until;
use ottla_types::{Clock, ErrorCode, Monotonic, Offset, TimestampMs, TopicPartition};

/// The longest that any step may take, even on a busy machine.
const PATIENCE: Duration = Duration::from_secs(60);
const SETTINGS: &str = "share.coordinator.state.topic.num.partitions=1\n\
    offsets.topic.num.partitions=1\ntransaction.state.log.num.partitions=1\n\
    group.share.min.record.lock.duration.ms=1000\nlog.cleaner.backoff.ms=20\n\
    errors.deadletterqueue.auto.create.topics.enable=true\n";
pub const GROUP: &str = "workers";
pub const TOPIC: &str = "jobs";

/// Its wall time stands still, so nothing comes due on a slow machine. The leader looks at it again after the
/// time that was left: tests that wait for that have short delays.
#[derive(Debug)]
struct HeldClock {
    system: SystemClock,
    wall_ms: AtomicI64,
}

impl Clock for HeldClock {
    fn monotonic(&self) -> Monotonic {
        self.system.monotonic()
    }

    fn wall(&self) -> TimestampMs {
        TimestampMs(self.wall_ms.load(Ordering::SeqCst))
    }
}

/// A record's key, its delay in milliseconds (0: no header), and the size of its value.
pub type Job = (&'static str, i64, usize);

/// The group begins at offset 0 of the topic's partition 0.
pub struct Queue {
    pub node: Node,
    pub admin: Connection,
    pub topic_id: Uuid,
    clock: Arc<HeldClock>,
    settings: String,
}

impl Queue {
    pub async fn start() -> Queue {
        Queue::start_with(world::seams(), "").await
    }

    /// Does the same on this machine, with more settings.
    pub async fn start_with(seams: Seams, settings: &str) -> Queue {
        let settings = format!("{SETTINGS}{settings}");
        let system = SystemClock::new();
        let clock = Arc::new(HeldClock { wall_ms: AtomicI64::new(system.wall().0), system });
        let seams = Seams { clock: Arc::clone(&clock) as _, ..seams };
        let node = Node::start_with(seams, &settings).await;
        let admin = node.connect().await;
        create(&admin, TOPIC, "delete").await;
        coordinates_group(&admin, GROUP).await;
        let topic_id = node.server().controller().metadata().image().topic(TOPIC).unwrap().id.0;
        let queue = Queue { node, admin, topic_id, clock, settings };
        queue.reset(0).await;
        queue
    }

    pub async fn restart(self) -> Queue {
        let seams = self.node.seams.clone();
        self.node.stop().await;
        let node = Node::start_with(seams, &self.settings).await;
        let queue = Queue { admin: node.connect().await, node, ..self };
        queue.sleepers().await;
        queue
    }

    pub fn now_ms(&self) -> i64 {
        self.clock.wall().0
    }

    pub fn move_clock(&self, ms: i64) {
        self.clock.wall_ms.fetch_add(ms, Ordering::SeqCst);
    }

    pub async fn set(&self, key: &str, value: &str) {
        set(&self.admin, 32, GROUP, key, value).await;
    }

    pub async fn set_for_topic(&self, key: &str, value: &str) {
        set(&self.admin, 2, TOPIC, key, value).await;
    }

    pub async fn reset(&self, start_offset: i64) {
        self.reset_with(start_offset, false).await;
    }

    pub async fn reset_with(&self, start_offset: i64, drops_sleepers: bool) {
        let partitions =
            vec![AlterShareGroupOffsetsRequestPartition { partition_index: 0, start_offset }];
        let topic = AlterShareGroupOffsetsRequestTopic { topic_name: TOPIC.into(), partitions };
        let request = AlterShareGroupOffsetsRequest {
            group_id: GROUP.into(),
            topics: vec![topic],
            drops_sleepers,
        };
        let response = self.admin.call(&request).await.unwrap();
        assert_eq!((response.error_code, response.responses[0].partitions[0].error_code), (0, 0));
    }

    /// Deletes the group's offsets, so that the next fetch of `worker` finds its start by `offset_reset`.
    pub async fn start_anew_at(&self, offset_reset: &str) {
        self.set("share.auto.offset.reset", offset_reset).await;
        let topics = vec![DeleteShareGroupOffsetsRequestTopic { topic_name: TOPIC.into() }];
        let deletion = DeleteShareGroupOffsetsRequest { group_id: GROUP.into(), topics };
        assert_eq!(self.admin.call(&deletion).await.unwrap().responses[0].error_code, 0);
        let mut heartbeat = ShareGroupHeartbeatRequest {
            group_id: GROUP.into(),
            member_id: "worker".into(),
            subscribed_topic_names: Some(vec![TOPIC.into()]),
            ..Default::default()
        };
        until("an assignment", async || {
            let response = self.admin.call(&heartbeat).await.unwrap();
            heartbeat.member_epoch = response.member_epoch;
            response.assignment.filter(|it| !it.topic_partitions.is_empty())
        })
        .await;
    }

    /// Produces one compressed batch.
    pub async fn produce(&self, jobs: &[Job]) {
        self.produce_in(BatchBuilder::new(Offset::ZERO).compression(Compression::Lz4), None, jobs)
            .await;
    }

    pub async fn produce_in(
        &self,
        mut batch: BatchBuilder,
        transaction: Option<&str>,
        jobs: &[Job],
    ) {
        for (key, delay_ms, size_bytes) in jobs {
            let mut headers = vec![Header { key: "trace".into(), value: None }];
            let delay = Header { key: DELAY_MS.into(), value: Some(delay_ms.to_string().into()) };
            headers.extend((*delay_ms != 0).then_some(delay));
            let value = vec![b'v'; *size_bytes];
            batch.push(self.clock.wall(), Some(key.as_bytes()), Some(&value), &headers).unwrap();
        }
        let partition_data =
            vec![PartitionProduceData { index: 0, records: Some(batch.build().unwrap()) }];
        let topic_id = self.topic_id;
        let request = ProduceRequest {
            transactional_id: transaction.map(Into::into),
            acks: -1,
            timeout_ms: 10_000,
            topic_data: vec![TopicProduceData { topic_id, partition_data, ..Default::default() }],
        };
        until("the topic's leader", async || {
            let response = self.admin.call(&request).await.unwrap();
            is_served(response.responses[0].partition_responses[0].error_code).then_some(())
        })
        .await;
    }

    pub fn partition(&self, topic: &str) -> Option<Arc<Partition>> {
        self.node.server().replicas()?.partition(&TopicPartition::new(topic, 0)).ok()
    }

    /// The records in the first segment of a topic's partition 0.
    pub fn log_of(&self, topic: &str) -> Vec<Record> {
        let Some(log) = self.partition(topic).map(|it| it.log()) else { return Vec::new() };
        let read = log.read(log.log_start_offset(), log.log_end_offset(), 1 << 24, true).unwrap();
        batches(&read.records).flat_map(|it| it.unwrap().records().unwrap()).collect()
    }

    /// The first sleepers. The leader has looked at all records that the window reaches.
    pub async fn sleepers(&self) -> DescribeSleepersResponse {
        self.describe(&describing()).await
    }

    pub async fn describe(&self, request: &DescribeSleepersRequest) -> DescribeSleepersResponse {
        until("the sleepers", async || {
            Some(self.admin.call_at(0, request).await.unwrap())
                .filter(|it| is_served(it.error_code))
        })
        .await
    }

    pub async fn alter(&self, action: i8, offsets: Option<&[i64]>) -> AlterSleepersResponse {
        let offsets = offsets.map(<[i64]>::to_vec);
        let request = AlterSleepersRequest { action, offsets, ..altering() };
        let response = self.admin.call_at(0, &request).await.unwrap();
        assert_eq!(response.error_code, 0, "{response:?}");
        response
    }

    pub async fn described(&self) -> DescribedSharePartition {
        let partitions =
            vec![RequestedSharePartition { topic: TOPIC.into(), ..Default::default() }];
        let request = DescribeSharePartitionsRequest { group_id: GROUP.into(), partitions };
        self.admin.call_at(0, &request).await.unwrap().partitions.remove(0)
    }

    pub async fn member(&self, id: &'static str) -> Member {
        let connection = self.node.connect().await;
        Member {
            connection,
            id,
            topic_id: self.topic_id,
            epoch: 0,
            min_bytes: 1,
            lease: Uuid::nil(),
        }
    }
}

/// False after an error that passes.
fn is_served(code: i16) -> bool {
    let code = ErrorCode::from_code(code).unwrap();
    assert!(code.is_none() || code.is_retriable(), "{code:?}");
    code.is_none()
}

pub fn describing() -> DescribeSleepersRequest {
    let (group_id, topic) = (GROUP.into(), TOPIC.into());
    DescribeSleepersRequest { group_id, topic, max_sleepers: 1_000, ..Default::default() }
}

pub fn altering() -> AlterSleepersRequest {
    AlterSleepersRequest { group_id: GROUP.into(), topic: TOPIC.into(), ..Default::default() }
}

/// The offsets of the listed sleepers, and the milliseconds until each is due.
pub fn listed(response: &DescribeSleepersResponse) -> Vec<(i64, i64)> {
    response.sleepers.iter().map(|it| (it.offset, it.due_ms - response.now_ms)).collect()
}

/// What a share fetch has brought.
#[derive(Debug, Default)]
pub struct Delivery {
    /// First offset, last offset, delivery count.
    pub acquired: Vec<(i64, i64, i16)>,
    pub batches: Vec<Batch>,
    pub has_more: bool,
}

impl Delivery {
    pub fn records(&self) -> Vec<Record> {
        self.batches.iter().flat_map(|batch| batch.records().unwrap()).collect()
    }
}

pub struct Member {
    connection: Connection,
    id: &'static str,
    topic_id: Uuid,
    epoch: i32,
    pub min_bytes: i32,
    pub lease: Uuid,
}

impl Member {
    /// Sends a fetch at once. It waits for records until the test has failed.
    pub fn fetch(&mut self, max_records: i32) -> impl Future<Output = Delivery> + use<> {
        self.epoch += 1;
        let partitions = vec![ShareFetchPartition::default()];
        let request = ShareFetchRequest {
            group_id: Some(GROUP.into()),
            member_id: Some(self.id.into()),
            share_session_epoch: self.epoch - 1,
            max_wait_ms: 600_000,
            min_bytes: self.min_bytes,
            max_records,
            batch_size: 500,
            share_acquire_mode: 1,
            lease: self.lease,
            topics: vec![ShareFetchTopic { topic_id: self.topic_id, partitions }],
            ..Default::default()
        };
        let response = self.connection.send(&request).unwrap();
        async move {
            let response = tokio::time::timeout(PATIENCE, response).await;
            let response = response.expect("waited for records").unwrap();
            assert_eq!(response.error_code, 0, "{response:?}");
            let mut delivery = Delivery { has_more: response.has_more, ..Delivery::default() };
            for partition in response.responses.into_iter().flat_map(|topic| topic.partitions) {
                assert_eq!(partition.error_code, 0, "{:?}", partition.error_message);
                let ranges = partition.acquired_records.iter();
                delivery.acquired =
                    ranges.map(|it| (it.first_offset, it.last_offset, it.delivery_count)).collect();
                delivery.batches =
                    batches(&partition.records.unwrap().held).map(Result::unwrap).collect();
            }
            delivery.batches.iter().for_each(|batch| batch.verify_crc().unwrap());
            delivery
        }
    }

    pub async fn acquire(&mut self) -> Vec<(i64, i64, i16)> {
        self.fetch(500).await.acquired
    }

    /// Says that a worker has the receipts of its lease.
    pub async fn hand_out(&mut self) {
        self.epoch += 1;
        let request = ShareAcknowledgeRequest {
            group_id: Some(GROUP.into()),
            member_id: Some(self.id.into()),
            share_session_epoch: self.epoch - 1,
            lease: self.lease,
            is_handed_out: true,
            ..Default::default()
        };
        assert_eq!(self.connection.call(&request).await.unwrap().error_code, 0);
    }

    pub async fn acknowledge(&mut self, first: i64, last: i64, kind: AcknowledgeType) -> ErrorCode {
        let acknowledge_types = vec![kind as i8];
        let batch =
            AcknowledgementBatch { first_offset: first, last_offset: last, acknowledge_types };
        let partitions = vec![ShareAcknowledgePartition {
            partition_index: 0,
            acknowledgement_batches: vec![batch],
        }];
        self.epoch += 1;
        let request = ShareAcknowledgeRequest {
            group_id: Some(GROUP.into()),
            member_id: Some(self.id.into()),
            share_session_epoch: self.epoch - 1,
            topics: vec![ShareAcknowledgeTopic { topic_id: self.topic_id, partitions }],
            ..Default::default()
        };
        let response = self.connection.call(&request).await.unwrap();
        let of_partition = response.responses.first().map(|it| it.partitions[0].error_code);
        ErrorCode::from_code(of_partition.unwrap_or(response.error_code)).unwrap()
    }
}
