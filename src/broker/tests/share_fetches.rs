//! Share sessions on a node: long polls, the end of a connection, resets, retention, and dead letters.

use uuid::Uuid;

use super::configs::set;
use super::deleting::{create, delete, fill};
use super::world::{self, Node};
use ottla_net::client::Connection;
use ottla_protocol::messages::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsRequestPartition,
    AlterShareGroupOffsetsRequestTopic,
};
use ottla_protocol::messages::share_acknowledge::{
    AcknowledgementBatch, ShareAcknowledgePartition, ShareAcknowledgeRequest, ShareAcknowledgeTopic,
};
use ottla_protocol::messages::share_fetch::{
    ShareFetchPartition, ShareFetchRequest, ShareFetchResponse, ShareFetchTopic,
};
use ottla_protocol::own::describe_share_partitions::{
    DescribeSharePartitionsRequest, DescribedSharePartition, RequestedSharePartition,
};
use ottla_record::{Header, batches};
use ottla_shares::in_flight::AcknowledgeType::{self, Accept, Reject, Release};
use ottla_types::share::dead_letter;
use ottla_types::testing::until;
use ottla_types::{ErrorCode, Offset, TopicPartition};

/// A fetch that waits so long has failed its test.
const FOR_EVER_MS: i32 = 600_000;
const GROUP: &str = "team:a";
const TOPIC_CONFIG: i8 = 2;
const GROUP_CONFIG: i8 = 32;

/// A node with ten records in partition 0 of `orders`, and a group that begins with them.
struct Queue {
    node: Node,
    admin: Connection,
    topic_id: Uuid,
}

impl Queue {
    async fn start() -> Queue {
        let settings =
            "share.coordinator.state.topic.num.partitions=1\noffsets.topic.num.partitions=1\n";
        let node = Node::start_with(world::seams(), settings).await;
        let admin = node.connect().await;
        create(&admin, "orders", "delete").await;
        fill(&admin, "orders").await;
        super::coordinators::coordinates_group(&admin, GROUP).await;
        let topic_id = node.server().controller().metadata().image().topic("orders").unwrap().id.0;
        let queue = Queue { node, admin, topic_id };
        queue.reset(0).await;
        queue
    }

    async fn reset(&self, start_offset: i64) {
        self.reset_topic("orders", start_offset).await;
    }

    async fn reset_topic(&self, topic: &str, start_offset: i64) {
        let partition = AlterShareGroupOffsetsRequestPartition { partition_index: 0, start_offset };
        let topic_name = topic.into();
        let topics =
            vec![AlterShareGroupOffsetsRequestTopic { topic_name, partitions: vec![partition] }];
        let request =
            AlterShareGroupOffsetsRequest { group_id: GROUP.into(), topics, ..Default::default() };
        let response = self.admin.call(&request).await.unwrap();
        assert_eq!((response.error_code, response.responses[0].partitions[0].error_code), (0, 0));
    }

    async fn member(&self, id: &'static str) -> Member {
        Member { connection: self.node.connect().await, id, topic_id: self.topic_id, epoch: 0 }
    }

    async fn until(
        &self,
        what: &str,
        is_reached: impl Fn(&DescribedSharePartition) -> bool,
    ) -> DescribedSharePartition {
        let partitions =
            vec![RequestedSharePartition { topic: "orders".into(), ..Default::default() }];
        let request = DescribeSharePartitionsRequest { group_id: GROUP.into(), partitions };
        until(what, async || {
            let described = self.admin.call_at(0, &request).await.unwrap().partitions.remove(0);
            is_reached(&described).then_some(described)
        })
        .await
    }
}

struct Member {
    connection: Connection,
    id: &'static str,
    topic_id: Uuid,
    epoch: i32,
}

/// First offset, last offset, delivery count.
fn acquired(response: &ShareFetchResponse) -> Vec<(i64, i64, i16)> {
    assert_eq!(response.error_code, 0, "{response:?}");
    let partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
    let ranges = partitions.flat_map(|partition| &partition.acquired_records);
    ranges.map(|it| (it.first_offset, it.last_offset, it.delivery_count)).collect()
}

impl Member {
    fn next_request(&mut self, max_records: i32) -> ShareFetchRequest {
        self.epoch += 1;
        let partitions = vec![ShareFetchPartition::default()];
        ShareFetchRequest {
            group_id: Some(GROUP.into()),
            member_id: Some(self.id.into()),
            share_session_epoch: self.epoch - 1,
            max_wait_ms: FOR_EVER_MS,
            min_bytes: 1,
            max_records,
            batch_size: 500,
            share_acquire_mode: 1,
            topics: vec![ShareFetchTopic { topic_id: self.topic_id, partitions }],
            ..Default::default()
        }
    }

    /// Sends a fetch at once.
    fn fetch(&mut self, max_records: i32) -> impl Future<Output = Vec<(i64, i64, i16)>> + use<> {
        let request = self.next_request(max_records);
        let response = self.connection.send(&request).unwrap();
        async move { acquired(&response.await.unwrap()) }
    }

    async fn acknowledge(&mut self, first: i64, last: i64, kind: AcknowledgeType) -> ErrorCode {
        let acknowledge_types = vec![kind as i8];
        let batch =
            AcknowledgementBatch { first_offset: first, last_offset: last, acknowledge_types };
        let partition =
            ShareAcknowledgePartition { partition_index: 0, acknowledgement_batches: vec![batch] };
        self.epoch += 1;
        let request = ShareAcknowledgeRequest {
            group_id: Some(GROUP.into()),
            member_id: Some(self.id.into()),
            share_session_epoch: self.epoch - 1,
            topics: vec![ShareAcknowledgeTopic {
                topic_id: self.topic_id,
                partitions: vec![partition],
            }],
            ..Default::default()
        };
        let response = self.connection.call(&request).await.unwrap();
        let of_partition = response.responses.first().map(|it| it.partitions[0].error_code);
        ErrorCode::from_code(of_partition.unwrap_or(response.error_code)).unwrap()
    }
}

#[tokio::test]
async fn acknowledgement_ends_the_long_poll_of_its_session() {
    let queue = Queue::start().await;
    let mut member = queue.member("a").await;
    assert_eq!(member.fetch(10).await, [(0, 9, 1)]);
    let waiting = member.fetch(10);
    assert_eq!(member.acknowledge(0, 9, Accept).await, ErrorCode::None);
    assert_eq!(waiting.await, []);
    member.epoch += 1;
    assert_eq!(member.acknowledge(0, 9, Accept).await, ErrorCode::InvalidShareSessionEpoch);
    queue.node.stop().await;
}

#[tokio::test]
async fn every_waiting_fetch_is_served_from_one_batch() {
    let queue = Queue::start().await;
    queue.reset(10).await;
    let (mut members, mut fetches) = (Vec::new(), Vec::new());
    for id in ["a", "b", "c", "d", "e"] {
        let mut member = queue.member(id).await;
        fetches.push(member.fetch(2));
        members.push(member);
    }
    queue.until("five sessions", |it| it.sessions == 5).await;
    fill(&queue.admin, "orders").await;
    let mut delivered = futures::future::join_all(fetches).await.concat();
    delivered.sort_unstable();
    assert_eq!(delivered, [(10, 11, 1), (12, 13, 1), (14, 15, 1), (16, 17, 1), (18, 19, 1)]);
    queue.node.stop().await;
}

#[tokio::test]
async fn records_of_a_closed_connection_go_to_a_waiting_member_at_once() {
    let queue = Queue::start().await;
    set(&queue.admin, GROUP_CONFIG, GROUP, "share.record.lock.duration.ms", "60000").await;
    let (mut first, mut second) = (queue.member("a").await, queue.member("b").await);
    assert_eq!(first.fetch(10).await, [(0, 9, 1)]);
    assert_eq!(first.acknowledge(0, 3, Accept).await, ErrorCode::None);
    // Its connection is closed in the middle of a long poll.
    let abandoned = first.fetch(10);
    let waiting = second.fetch(10);
    queue.until("two sessions", |it| it.sessions == 2).await;
    drop((first, abandoned));
    assert_eq!(waiting.await, [(4, 9, 2)]);
    queue.node.stop().await;
}

#[tokio::test]
async fn new_session_begins_at_a_reset_offset_while_an_old_one_keeps_the_window_loaded() {
    let queue = Queue::start().await;
    let mut stale = queue.member("a").await;
    assert_eq!(stale.fetch(8).await, [(0, 7, 1)]);
    assert_eq!(stale.acknowledge(0, 5, Accept).await, ErrorCode::None);
    queue.reset(2).await;
    assert_eq!(queue.member("b").await.fetch(3).await, [(2, 4, 1)]);
    assert_ne!(stale.acknowledge(6, 7, Accept).await, ErrorCode::None);
    queue.node.stop().await;
}

#[tokio::test]
async fn group_goes_on_at_the_log_start_when_its_records_were_deleted() {
    let queue = Queue::start().await;
    let mut member = queue.member("a").await;
    assert_eq!(member.fetch(3).await, [(0, 2, 1)]);
    assert_eq!(delete(&queue.admin, "orders", &[(0, 7)]).await, [(7, 0)]);
    assert_eq!(member.acknowledge(0, 2, Release).await, ErrorCode::None);
    assert_eq!(member.fetch(10).await, [(7, 9, 1)]);
    queue.node.stop().await;
}

#[tokio::test]
async fn rejected_record_is_kept_with_a_reason_until_its_dead_letter_is_written() {
    let queue = Queue::start().await;
    let name = "errors.deadletterqueue.topic.name";
    set(&queue.admin, GROUP_CONFIG, GROUP, "errors.deadletterqueue.copy.record.enable", "true")
        .await;
    set(&queue.admin, GROUP_CONFIG, GROUP, name, "orders").await;
    let mut member = queue.member("a").await;
    assert_eq!(member.fetch(10).await, [(0, 9, 1)]);
    assert_eq!(member.acknowledge(0, 1, Reject).await, ErrorCode::None);
    let stands_still = async |reason: &str| {
        let says =
            |it: &DescribedSharePartition| it.standstill.iter().any(|it| it.contains(reason));
        assert_eq!(queue.until(reason, says).await.start_offset, 0);
    };
    stands_still("round for ever").await;
    set(&queue.admin, GROUP_CONFIG, GROUP, name, "dlq.orders").await;
    stands_still("does not exist").await;
    create(&queue.admin, "dlq.orders", "delete").await;
    stands_still("does not take dead letters").await;
    set(&queue.admin, TOPIC_CONFIG, "dlq.orders", "errors.deadletterqueue.group.enable", "true")
        .await;
    assert_eq!(queue.until("the letters", |it| it.start_offset == 2).await.dead, 2);
    let replicas = queue.node.server().replicas().unwrap();
    let log = replicas.partition(&TopicPartition::new("dlq.orders", 0)).unwrap().log();
    let stored = log.read(Offset::ZERO, log.log_end_offset(), 1 << 20, true).unwrap().records;
    let letters: Vec<_> = batches(&stored).flat_map(|it| it.unwrap().records().unwrap()).collect();
    let header = |name| Header::last_value(&letters[1].headers, name).unwrap().clone();
    assert_eq!((letters.len(), letters[1].value.as_deref()), (2, Some(&b"value"[..])));
    assert_eq!([dead_letter::OFFSET, dead_letter::GROUP].map(header), ["1", GROUP]);
    queue.node.stop().await;
}

#[tokio::test]
async fn sessions_and_requests_are_bounded_whatever_a_client_names() {
    let queue = Queue::start().await;
    let mut member = queue.member("a").await;
    let mut request = ShareFetchRequest { max_wait_ms: 0, ..member.next_request(1) };
    let mut errors = Vec::new();
    for number in 0..65 {
        request.group_id = Some(format!("nobody-{number}").into());
        errors.push(member.connection.call(&request).await.unwrap().error_code);
    }
    assert_eq!(errors, [vec![0; 64], vec![ErrorCode::ShareSessionLimitReached.code()]].concat());
    // A refusal that may wait comes as soon as another session is closed.
    let patient = ShareFetchRequest { max_wait_ms: i32::MAX, ..request.clone() };
    let others_come_and_go = async {
        loop {
            let mut other = queue.member("b").await;
            let opening = ShareFetchRequest { max_wait_ms: 0, ..other.next_request(1) };
            other.connection.call(&opening).await.unwrap();
        }
    };
    let refusal = tokio::select! {
        response = member.connection.call(&patient) => response.unwrap().error_code,
        never = others_come_and_go => never,
    };
    assert_eq!(refusal, ErrorCode::ShareSessionLimitReached.code());
    request.group_id = Some("nobody-0".into());
    for index_of in [|number| number, |_| 0] as [fn(i32) -> i32; 2] {
        let partition = |number| ShareFetchPartition {
            partition_index: index_of(number),
            ..Default::default()
        };
        request.topics[0].partitions = (0..300).map(partition).collect();
        let response = member.connection.call(&request).await.unwrap();
        assert_eq!(response.error_code, ErrorCode::ShareSessionNotFound.code());
    }
    queue.node.stop().await;
}

#[tokio::test]
async fn records_that_failed_often_come_without_those_of_other_partitions() {
    let queue = Queue::start().await;
    queue.reset(9).await;
    let mut member = queue.member("a").await;
    for delivery in 1..=3 {
        assert_eq!(member.fetch(10).await, [(9, 9, delivery)]);
        assert_eq!(member.acknowledge(9, 9, Release).await, ErrorCode::None);
    }
    create(&queue.admin, "others", "delete").await;
    fill(&queue.admin, "others").await;
    queue.reset_topic("others", 0).await;
    let image = queue.node.server().controller().metadata().image();
    let (topic_id, partitions) = (image.topic("others").unwrap().id.0, vec![Default::default()]);
    let others = ShareFetchTopic { topic_id, partitions };
    let mut delivered = Vec::new();
    while delivered.len() < 11 {
        let mut request = member.next_request(1_000);
        request.topics.push(others.clone());
        let ranges = acquired(&member.connection.call(&request).await.unwrap());
        assert_eq!(ranges.len(), 1, "{ranges:?}");
        delivered.extend(ranges[0].0..=ranges[0].1);
    }
    queue.node.stop().await;
}
