//! Locks that outlast their share session, and their receipts.

use uuid::Uuid;

use super::sleeper_queue::{GROUP, Job, Member, Queue};
use ottla_protocol::own::acknowledge_receipts::{AcknowledgeReceiptsRequest, RecordReceipt};
use ottla_security::lease::Lease;
use ottla_shares::in_flight::AcknowledgeType::{self, Accept, Release, Renew};
use ottla_types::testing::until;
use ottla_types::{ErrorCode, Offset, PartitionId, TopicId, TopicIdPartition};

const JOBS: [Job; 4] = [("a", 0, 5), ("b", 0, 5), ("c", 0, 5), ("d", 0, 5)];
const OK: ErrorCode = ErrorCode::None;
const STALE: ErrorCode = ErrorCode::InvalidRecordState;

async fn start(order: &str) -> (Queue, Member) {
    let queue = Queue::start().await;
    queue.set("ottla.share.order", order).await;
    queue.set("share.record.lock.duration.ms", "60000").await;
    let gateway = queue.member("gateway").await;
    (queue, gateway)
}

async fn lease(gateway: &mut Member, lease: u128, count: i32) -> Vec<(i64, i64, i16)> {
    gateway.lease = Uuid::from_u128(lease);
    gateway.fetch(count).await.acquired
}

fn receipt(queue: &Queue, lease: u128, offset: i64) -> RecordReceipt {
    let id = TopicIdPartition { topic_id: TopicId(queue.topic_id), partition: PartitionId(0) };
    RecordReceipt {
        partition: 0,
        offset,
        proof: Lease(Uuid::from_u128(lease)).proof(id, Offset(offset)),
    }
}

async fn settle(
    queue: &Queue,
    kind: AcknowledgeType,
    receipts: &[RecordReceipt],
) -> Vec<ErrorCode> {
    let request = AcknowledgeReceiptsRequest {
        group_id: GROUP.into(),
        topic_id: queue.topic_id,
        acknowledge_type: kind as i8,
        receipts: receipts.to_vec(),
    };
    let results = queue.admin.call_at(0, &request).await.unwrap().results;
    results.iter().map(|it| ErrorCode::from_code(it.error_code).unwrap()).collect()
}

#[tokio::test]
async fn receipt_settles_only_its_own_delivery_and_only_once() {
    for order in ["none", "key"] {
        let (queue, mut gateway) = start(order).await;
        queue.produce(&JOBS).await;
        assert_eq!(lease(&mut gateway, 1, 2).await, [(0, 1, 1)]);
        assert_eq!(lease(&mut gateway, 2, 1).await, [(2, 2, 1)]);
        let holders = queue.described().await.holders;
        let holders: Vec<_> = holders.iter().map(|it| (&*it.member_id, it.records)).collect();
        assert_eq!(holders, [("gateway", 3)], "a lease is secret");
        assert_eq!(gateway.acknowledge(1, 1, Release).await, STALE, "the member does not hold it");

        let first = receipt(&queue, 1, 0);
        let moved = |offset| RecordReceipt { offset, ..first.clone() };
        let forged =
            [moved(1), receipt(&queue, 1, 2), receipt(&queue, 1, 3), moved(i64::MAX), moved(-1)];
        assert_eq!(settle(&queue, Accept, &forged).await, [STALE; 5]);
        assert_eq!(queue.described().await.in_flight, 3);
        assert_eq!(settle(&queue, Accept, &[first.clone(), first]).await, [OK, STALE]);

        assert_eq!(settle(&queue, Release, &[receipt(&queue, 1, 1)]).await, [OK]);
        assert_eq!(lease(&mut gateway, 3, 1).await, [(1, 1, 2)]);
        let both = [receipt(&queue, 1, 1), receipt(&queue, 3, 1)];
        assert_eq!(settle(&queue, Accept, &both).await, [STALE, OK]);
        queue.node.stop().await;
    }
}

#[tokio::test]
async fn end_of_a_session_frees_only_the_leases_that_may_have_reached_nobody() {
    for order in ["none", "key"] {
        let (queue, mut gateway) = start(order).await;
        queue.produce(&JOBS[..3]).await;
        assert_eq!(lease(&mut gateway, 1, 1).await, [(0, 0, 1)]);
        gateway.hand_out().await;
        assert_eq!(lease(&mut gateway, 2, 1).await, [(1, 1, 1)]);
        assert_eq!(lease(&mut gateway, 3, 1).await, [(2, 2, 1)]);
        assert_eq!(settle(&queue, Renew, &[receipt(&queue, 2, 1)]).await, [OK]);
        drop(gateway);
        assert_eq!(queue.member("other").await.acquire().await, [(2, 2, 1)]);
        let all = [receipt(&queue, 1, 0), receipt(&queue, 2, 1), receipt(&queue, 3, 2)];
        assert_eq!(settle(&queue, Accept, &all).await, [OK, OK, STALE]);
        queue.node.stop().await;
    }
}

#[tokio::test]
async fn expiry_counts_a_delivery_only_if_the_lease_was_handed_out() {
    for order in ["none", "key"] {
        let (queue, mut gateway) = start(order).await;
        queue.set("share.record.lock.duration.ms", "2000").await;
        queue.produce(&JOBS[..1]).await;
        let expired = async || (queue.described().await.in_flight == 0).then_some(());
        assert_eq!(lease(&mut gateway, 1, 1).await, [(0, 0, 1)]);
        until("the lock's end", expired).await;
        assert_eq!(lease(&mut gateway, 2, 1).await, [(0, 0, 1)]);
        gateway.hand_out().await;
        until("the lock's end", expired).await;
        assert_eq!(lease(&mut gateway, 3, 1).await, [(0, 0, 2)]);
        queue.node.stop().await;
    }
}

#[tokio::test]
async fn fetch_of_no_records_waits_for_some_and_acquires_none() {
    let (queue, mut gateway) = start("none").await;
    gateway.lease = Uuid::from_u128(1);
    let waiting = gateway.fetch(0);
    until("the session", async || (queue.described().await.sessions == 1).then_some(())).await;
    queue.produce(&JOBS[..2]).await;
    let found = waiting.await;
    assert_eq!((found.has_more, found.acquired), (true, vec![]));
    assert_eq!([gateway.fetch(1).await.has_more, gateway.fetch(1).await.has_more], [true, false]);
    queue.node.stop().await;
}
