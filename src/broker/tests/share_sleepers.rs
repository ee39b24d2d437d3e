//! Delays, back-off and the order of keys on a node, and the requests about sleepers.

use super::coordinators::coordinates_transactions;
use super::deleting::delete;
use super::sleeper_queue::{GROUP, Job, Queue, TOPIC, altering, describing, listed};
use crate::metrics::Names;
use ottla_protocol::messages::describe_share_group_offsets::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequestGroup,
};
use ottla_protocol::messages::end_txn::EndTxnRequest;
use ottla_protocol::messages::init_producer_id::InitProducerIdRequest;
use ottla_protocol::own::alter_sleepers::{AlterSleepersRequest, CANCEL, WAKE};
use ottla_protocol::own::describe_sleepers::{
    DescribeSleepersRequest, DescribeSleepersResponse, MAX_OFFSETS, MAX_SLEEPERS,
};
use ottla_record::delay::DELAY_MS;
use ottla_record::{BatchBuilder, Compression, Header, batches};
use ottla_shares::in_flight::AcknowledgeType::{Accept, Reject, Release};
use ottla_shares::in_flight::Reading::{Found, Gone};
use ottla_types::share::dead_letter;
use ottla_types::testing::until;
use ottla_types::{ErrorCode, Offset, ProducerEpoch, ProducerId};

const DAY_MS: i64 = 86_400_000;
const PLAIN: Job = ("key", 0, 5);
const OK: ErrorCode = ErrorCode::None;

fn after(delay_ms: i64) -> Job {
    ("key", delay_ms, 5)
}

fn says(response: &DescribeSleepersResponse, words: &str) -> bool {
    response.notices.iter().any(|notice| notice.contains(words))
}

/// The start offset, the lag, and the records that sleep or are lost, as the coordinator has them.
async fn progress(queue: &Queue) -> (i64, i64, i64, i64) {
    let group = DescribeShareGroupOffsetsRequestGroup { group_id: GROUP.into(), topics: None };
    let request = DescribeShareGroupOffsetsRequest { groups: vec![group] };
    until("the group's offsets", async || {
        let response = queue.admin.call(&request).await.unwrap();
        let it = response.groups[0].topics.first()?.partitions.first()?;
        (it.error_code == 0).then_some((it.start_offset, it.lag, it.sleeping, it.lost_sleepers))
    })
    .await
}

#[tokio::test]
async fn waiting_fetch_gets_only_the_due_records_of_compressed_batches() {
    let queue = Queue::start().await;
    queue.produce(&[after(20), PLAIN, after(DAY_MS), after(20), after(10)]).await;
    queue.produce(&[after(DAY_MS), after(20)]).await;
    let mut member = queue.member("a").await;
    assert_eq!(member.acquire().await, [(1, 1, 1)]);
    assert_eq!(member.acknowledge(1, 1, Accept).await, OK);
    assert_eq!(progress(&queue).await, (7, 0, 6, 0));
    let waiting = member.fetch(500);
    queue.move_clock(20);
    let delivery = waiting.await;
    assert_eq!(delivery.acquired, [(0, 0, 1), (3, 4, 1), (6, 6, 1)]);
    let log = queue.log_of(TOPIC);
    assert_eq!(delivery.records(), [0, 3, 4, 6].map(|offset: usize| log[offset].clone()));
    let codecs: Vec<_> = delivery.batches.iter().map(|it| it.header.compression()).collect();
    assert_eq!(codecs, [Ok(Compression::None), Ok(Compression::None)]);
    assert_eq!(progress(&queue).await, (7, 4, 2, 0));
    queue.node.stop().await;
}

#[tokio::test]
async fn due_sleeper_does_not_wait_for_the_min_bytes_of_a_fetch() {
    let queue = Queue::start().await;
    queue.produce(&[after(10), after(20), PLAIN]).await;
    queue.sleepers().await;
    let mut member = queue.member("a").await;
    member.min_bytes = 1 << 20;
    queue.move_clock(10);
    assert_eq!(member.acquire().await, [(0, 0, 1)]);
    // Now it is the turn of the window, which has too few bytes.
    queue.move_clock(10);
    while member.acquire().await != [(1, 1, 1)] {}
    queue.node.stop().await;
}

#[tokio::test]
async fn delays_and_back_off_outlast_a_restart() {
    let queue = Queue::start().await;
    queue.set("ottla.share.backoff.ms", "29").await;
    queue.produce(&[after(10), after(20), PLAIN]).await;
    let mut member = queue.member("a").await;
    assert_eq!(member.acquire().await, [(2, 2, 1)]);
    assert_eq!(member.acknowledge(2, 2, Release).await, OK);
    queue.move_clock(10);
    assert_eq!(member.acquire().await, [(0, 0, 1)]);
    assert_eq!(member.acknowledge(0, 0, Accept).await, OK);
    let queue = queue.restart().await;
    assert_eq!(listed(&queue.sleepers().await), [(1, 10), (2, 20)]);
    let mut member = queue.member("a").await;
    for expected in [(1, 1, 1), (2, 2, 2)] {
        queue.move_clock(10);
        assert_eq!(member.acquire().await, [expected]);
    }
    queue.node.stop().await;
}

#[tokio::test]
async fn sleepers_whose_records_were_deleted_are_reported_also_after_a_restart() {
    let queue = Queue::start().await;
    queue.produce(&[after(10), after(10), after(10), after(8 * DAY_MS)]).await;
    assert!(says(&queue.sleepers().await, "offset 3 has to wait for 691200000 ms"));
    assert_eq!(delete(&queue.admin, TOPIC, &[(0, 2)]).await, [(2, 0)]);
    queue.move_clock(10);
    let mut member = queue.member("a").await;
    assert_eq!(member.acquire().await, [(2, 2, 1)]);
    assert_eq!(member.acknowledge(2, 2, Accept).await, OK);
    let queue = queue.restart().await;
    let described = queue.sleepers().await;
    assert!(says(&described, "2 records were never delivered"), "{described:?}");
    assert_eq!((described.lost, progress(&queue).await), (2, (4, 0, 1, 2)));
    queue.node.stop().await;
}

#[tokio::test]
async fn sleeper_that_compaction_has_removed_is_lost_and_its_neighbour_is_delivered() {
    let queue = Queue::start().await;
    queue.set_for_topic("cleanup.policy", "compact").await;
    queue.set_for_topic("max.compaction.lag.ms", "1").await;
    queue.produce(&[("a", 10, 5), ("b", 10, 5), ("c", 10, 5)]).await;
    queue.produce(&[("d", 10, 5)]).await;
    queue.produce(&[("a", DAY_MS, 5), ("c", DAY_MS, 5), ("d", DAY_MS, 5)]).await;
    assert_eq!(queue.sleepers().await.sleepers.len(), 7);
    queue.move_clock(10);
    until("compaction", async || (queue.log_of(TOPIC).len() == 4).then_some(())).await;
    let delivery = queue.member("a").await.fetch(500).await;
    assert_eq!(delivery.acquired, [(1, 1, 1)]);
    assert_eq!(delivery.records(), queue.log_of(TOPIC)[..1]);
    assert_eq!(queue.sleepers().await.lost, 3);
    queue.node.stop().await;
}

#[tokio::test]
async fn sleeper_that_is_too_large_to_be_held_comes_in_its_whole_batch() {
    let queue = Queue::start().await;
    let jobs = [after(10), ("key", 10, 300 << 10), after(10), after(DAY_MS)];
    queue.produce_in(BatchBuilder::new(Offset::ZERO), None, &jobs).await;
    queue.sleepers().await;
    queue.move_clock(10);
    let (mut member, log) = (queue.member("a").await, queue.log_of(TOPIC));
    for (offset, records) in [(0, &log[..1]), (1, &log[..]), (2, &log[2..3])] {
        let delivery = member.fetch(500).await;
        assert_eq!(delivery.acquired, [(offset, offset, 1)]);
        assert!(delivery.records() == records, "with offset {offset}");
    }
    queue.node.stop().await;
}

#[tokio::test]
async fn single_records_come_in_one_batch_for_each_of_the_log_as_far_as_they_fit() {
    let queue = Queue::start().await;
    for _ in 0..3 {
        queue.produce(&[("key", 0, 1_000); 20]).await;
    }
    assert_eq!(delete(&queue.admin, TOPIC, &[(0, 3)]).await, [(3, 0)]);
    let (replicas, partition) = (queue.node.server().replicas().unwrap(), queue.partition(TOPIC));
    for (offsets, max_bytes, readings, expected) in [
        (vec![3, 19, 20, 59], 9_999, vec![Found; 4], vec![vec![3, 19], vec![20], vec![59]]),
        (vec![0, 2, 45], 9_999, vec![Gone, Gone, Found], vec![vec![45]]),
        (vec![4, 5, 6, 40], 2_500, vec![Found; 2], vec![vec![4, 5]]),
        (vec![4, 25, 26], 2_100, vec![Found], vec![vec![4]]),
        (vec![1, 4], 1_000, vec![Gone], vec![]),
        (vec![59, 60], 9_999, vec![Found], vec![vec![59]]),
    ] {
        let wanted = offsets.iter().copied().map(Offset).collect();
        let read = replicas.single_records(partition.as_ref().unwrap(), wanted, max_bytes).await;
        let read = read.unwrap();
        let found = batches(&read.records).map(|batch| batch.unwrap().records().unwrap());
        let found: Vec<Vec<i64>> =
            found.map(|records| records.iter().map(|it| it.offset.0).collect()).collect();
        assert!(read.records.len() <= max_bytes);
        assert_eq!((read.readings, found), (readings, expected), "{offsets:?}");
    }
    queue.node.stop().await;
}

#[tokio::test]
async fn delayed_record_of_an_aborted_transaction_never_sleeps() {
    let queue = Queue::start().await;
    queue.set("share.isolation.level", "read_committed").await;
    coordinates_transactions(&queue.admin, "billing").await;
    let begin = InitProducerIdRequest {
        transactional_id: Some("billing".into()),
        transaction_timeout_ms: 60_000,
        ..Default::default()
    };
    let begun =
        async || Some(queue.admin.call(&begin).await.unwrap()).filter(|it| it.error_code == 0);
    let begun = until("a producer id", begun).await;
    let (producer_id, producer_epoch) = (begun.producer_id, begun.producer_epoch);
    let batch = BatchBuilder::new(Offset::ZERO).transactional();
    let batch = batch.producer(ProducerId(producer_id), ProducerEpoch(producer_epoch), 0);
    queue.produce_in(batch, Some("billing"), &[after(10)]).await;
    queue.produce(&[after(10)]).await;
    let open = queue.sleepers().await;
    assert_eq!((open.sleepers.len(), open.unread_offset), (0, 0));
    let transactional_id = "billing".into();
    let abort = EndTxnRequest { transactional_id, producer_id, producer_epoch, committed: false };
    assert_eq!(queue.admin.call(&abort).await.unwrap().error_code, 0);
    queue.move_clock(10);
    assert_eq!(queue.member("a").await.acquire().await, [(1, 1, 1)]);
    queue.node.stop().await;
}

#[tokio::test]
async fn delay_that_cannot_be_used_is_passed_over_with_a_notice() {
    let queue = Queue::start().await;
    queue.produce(&[after(3_650 * DAY_MS)]).await;
    // It is now more than ten years ahead.
    queue.move_clock(-10 * DAY_MS);
    let mut member = queue.member("a").await;
    assert_eq!(member.acquire().await, [(0, 0, 1)]);
    assert!(says(&queue.sleepers().await, "offset 0 was not delayed. The header ottla.delay.ms"));
    queue.node.stop().await;
}

#[tokio::test]
async fn dead_letters_of_sleepers_have_no_delay_and_cancelled_ones_have_no_letters() {
    let queue = Queue::start().await;
    queue.set("errors.deadletterqueue.topic.name", "dlq.jobs").await;
    queue.set("errors.deadletterqueue.copy.record.enable", "true").await;
    queue.produce(&[after(10), after(10)]).await;
    queue.produce(&[after(10), PLAIN]).await;
    assert_eq!(queue.alter(CANCEL, Some(&[0])).await.altered, 1);
    queue.move_clock(10);
    let mut member = queue.member("a").await;
    let mut held = [member.acquire().await, member.acquire().await].concat();
    held.sort_unstable();
    assert_eq!(held, [(1, 2, 1), (3, 3, 1)]);
    assert_eq!(member.acknowledge(1, 3, Reject).await, OK);
    until("the letters", async || (progress(&queue).await == (4, 0, 0, 0)).then_some(())).await;
    let letters = queue.log_of("dlq.jobs");
    let sources = letters.iter().map(|it| Header::last_value(&it.headers, dead_letter::OFFSET));
    assert_eq!(sources.flatten().collect::<Vec<_>>(), ["1", "2", "3"]);
    for letter in &letters {
        let has = |name: &str| letter.headers.iter().any(|header| header.key == name);
        assert!(has("trace") && !has(DELAY_MS) && letter.value.is_some(), "{letter:?}");
    }
    queue.node.stop().await;
}

#[tokio::test]
async fn sleeper_cannot_be_accepted_once_its_lock_has_expired() {
    let queue = Queue::start().await;
    queue.set("share.record.lock.duration.ms", "1000").await;
    queue.set("ottla.share.backoff.ms", "9").await;
    queue.produce(&[after(10)]).await;
    queue.move_clock(10);
    let mut member = queue.member("a").await;
    assert_eq!(member.acquire().await, [(0, 0, 1)]);
    until("the back-off", async || (queue.described().await.sleeping == 1).then_some(())).await;
    assert_eq!(member.acknowledge(0, 0, Accept).await, ErrorCode::InvalidRecordState);
    queue.move_clock(10);
    assert_eq!(member.acquire().await, [(0, 0, 2)]);
    queue.node.stop().await;
}

#[tokio::test]
async fn sleepers_in_pages_are_listed_woken_and_cancelled_without_members() {
    let queue = Queue::start().await;
    let delay_ms = |offset: i64| (6_500 - offset) * 1_000;
    queue.produce(&(0..6_500).map(|offset| after(delay_ms(offset))).collect::<Vec<_>>()).await;
    let all_read = async || Some(queue.sleepers().await).filter(|it| it.unread_offset == -1);
    let first = until("the scan", all_read).await;
    assert_eq!(first.counts, [0, 60, 3_540, 2_900, 0, 0]);
    assert_eq!(
        [first.first_due_ms, first.last_due_ms].map(|it| it - queue.now_ms()),
        [1_000, 6_500_000]
    );
    let (after_due_ms, after_offset) = (queue.now_ms() + delay_ms(1_100), 1_100);
    let next = DescribeSleepersRequest { after_due_ms, after_offset, ..describing() };
    let expected: Vec<_> = (100..1_100).rev().map(|offset| (offset, delay_ms(offset))).collect();
    assert_eq!(listed(&queue.describe(&next).await), expected);

    assert_eq!(queue.alter(CANCEL, Some(&[0, 6_499, 6_500, -3])).await.altered, 2);
    assert_eq!(queue.alter(WAKE, Some(&[0, 1, 1, 1_500])).await.altered, 2);
    let queue = queue.restart().await;
    let named = DescribeSleepersRequest { offsets: Some(vec![2, 1, 0, 1_500]), ..describing() };
    assert_eq!(listed(&queue.describe(&named).await), [(1, 0), (1_500, 0), (2, delay_ms(2))]);
    let cancelled = queue.alter(CANCEL, None).await;
    assert_eq!((cancelled.altered, cancelled.has_more), (6_498, false));
    assert_eq!(progress(&queue).await, (6_500, 0, 0, 0));
    queue.node.stop().await;
}

#[tokio::test]
async fn member_gets_every_sleeper_once_when_all_pages_are_woken() {
    let queue = Queue::start().await;
    queue.produce(&vec![after(DAY_MS); 6_500]).await;
    until("the scan", async || (queue.sleepers().await.unread_offset == -1).then_some(())).await;
    assert_eq!(queue.alter(WAKE, None).await.altered, 6_500);
    let (mut member, mut delivered) = (queue.member("a").await, Vec::new());
    while delivered.len() < 6_500 {
        for (first, last, _) in member.fetch(2_000).await.acquired {
            assert_eq!(member.acknowledge(first, last, Accept).await, OK);
            delivered.extend(first..=last);
        }
    }
    delivered.sort_unstable();
    assert_eq!(delivered, (0..6_500).collect::<Vec<i64>>());
    assert_eq!(progress(&queue).await, (6_500, 0, 0, 0));
    queue.node.stop().await;
}

#[tokio::test]
async fn bad_requests_about_sleepers_get_an_error_and_change_nothing() {
    let queue = Queue::start().await;
    queue.produce(&[after(10)]).await;
    let (invalid, unknown) = (ErrorCode::InvalidRequest, ErrorCode::UnknownTopicOrPartition);
    let offsets = Some(vec![0; MAX_OFFSETS + 1]);
    for (request, expected) in [
        (DescribeSleepersRequest { max_sleepers: -1, ..describing() }, invalid),
        (DescribeSleepersRequest { max_sleepers: MAX_SLEEPERS + 1, ..describing() }, invalid),
        (DescribeSleepersRequest { offsets: offsets.clone(), ..describing() }, invalid),
        (DescribeSleepersRequest { topic: "nowhere".into(), ..describing() }, unknown),
        (DescribeSleepersRequest { partition: -1, ..describing() }, unknown),
        (DescribeSleepersRequest { after_due_ms: i64::MAX, ..describing() }, OK),
        // The group has not begun in these two.
        (DescribeSleepersRequest { partition: 1, ..describing() }, OK),
        (DescribeSleepersRequest { group_id: "nobody".into(), ..describing() }, OK),
    ] {
        let response = queue.admin.call_at(0, &request).await.unwrap();
        assert_eq!(
            (response.error_code, response.sleepers.len()),
            (expected.code(), 0),
            "{response:?}"
        );
        assert_eq!(response.error_message.is_some(), expected != OK);
    }
    for (request, expected) in [
        (AlterSleepersRequest { action: 2, ..altering() }, invalid),
        (AlterSleepersRequest { offsets, ..altering() }, invalid),
        (AlterSleepersRequest { partition: 2, ..altering() }, unknown),
        (AlterSleepersRequest { offsets: Some(Vec::new()), ..altering() }, OK),
        (AlterSleepersRequest { offsets: Some(vec![i64::MIN, i64::MAX]), ..altering() }, OK),
        (AlterSleepersRequest { group_id: "nobody".into(), ..altering() }, OK),
    ] {
        let response = queue.admin.call_at(0, &request).await.unwrap();
        assert_eq!((response.error_code, response.altered), (expected.code(), 0), "{response:?}");
    }
    assert_eq!(listed(&queue.sleepers().await), [(0, 10)]);
    queue.node.stop().await;
}

#[tokio::test]
async fn hot_key_is_named_and_more_locks_let_other_keys_pass_it() {
    let queue = Queue::start().await;
    queue.set("ottla.share.order", "key").await;
    queue.set("share.partition.max.record.locks", "100").await;
    queue.set("share.record.lock.duration.ms", "60000").await;
    queue.produce(&[vec![("hot", 0, 5); 150], vec![("cold", 0, 5)]].concat()).await;
    let (mut first, mut second) = (queue.member("a").await, queue.member("b").await);
    assert_eq!(first.acquire().await, [(0, 0, 1)]);
    assert!(first.acquire().await.is_empty(), "a member that holds a key does not wait for long");
    let described = queue.described().await;
    let hot = &described.hot_keys[0];
    assert_eq!((hot.key.as_deref(), hot.records, hot.first_offset), (Some(&b"hot"[..]), 100, 0));
    assert!(described.standstill.unwrap().contains("The key of offset 0 has 100 of them"));
    queue.set("share.partition.max.record.locks", "200").await;
    assert_eq!(second.acquire().await, [(150, 150, 1)]);
    let mut third = queue.member("c").await;
    let waiting = third.acquire();
    assert_eq!(tokio::join!(waiting, first.acknowledge(0, 0, Accept)), (vec![(1, 1, 1)], OK));
    queue.node.stop().await;
}

#[tokio::test]
async fn reset_to_the_same_start_offset_keeps_sleepers_unless_it_says_otherwise() {
    for order in [None, Some("key")] {
        let queue = Queue::start().await;
        if let Some(order) = order {
            queue.set("ottla.share.order", order).await;
        }
        queue.produce(&[after(10), after(20)]).await;
        queue.sleepers().await;
        let is_stored = async || (progress(&queue).await == (2, 0, 2, 0)).then_some(());
        until("the stored sleepers", is_stored).await;
        queue.reset(2).await;
        assert_eq!(progress(&queue).await, (2, 0, 2, 0), "{order:?}");
        queue.reset_with(2, true).await;
        assert_eq!(progress(&queue).await, (2, 0, 0, 0), "{order:?}");
        queue.node.stop().await;
    }
}

#[tokio::test]
async fn reset_of_offsets_drops_all_sleepers() {
    let queue = Queue::start().await;
    queue.produce(&[after(10), after(20), after(30)]).await;
    let mut stale = queue.member("a").await;
    queue.move_clock(10);
    assert_eq!(stale.acquire().await, [(0, 0, 1)]);
    assert_eq!(queue.alter(CANCEL, Some(&[2])).await.altered, 1);
    queue.reset(2).await;
    assert_eq!(progress(&queue).await, (2, 1, 0, 0));
    assert_eq!(listed(&queue.sleepers().await), [(2, 20)]);
    queue.move_clock(20);
    assert_eq!(queue.member("b").await.acquire().await, [(2, 2, 1)]);
    queue.node.stop().await;
}

#[tokio::test]
async fn sleepers_are_encoded_anew_only_while_the_budget_of_responses_has_room() {
    for (budget_bytes, is_whole_batch) in [(1 << 20, false), (200_000, true)] {
        let setting = format!("ottla.queued.max.response.bytes={budget_bytes}\n");
        let queue = Queue::start_with(super::world::seams(), &setting).await;
        queue.set("ottla.share.order", "key").await;
        queue.produce(&[("a", 0, 100_000), ("a", 0, 5)]).await;
        let delivery = queue.member("a").await.fetch(9).await;
        assert_eq!(delivery.acquired, [(0, 0, 1)]);
        assert_eq!(delivery.records().len() == 2, is_whole_batch);
        queue.node.stop().await;
    }
}

#[tokio::test]
async fn lag_leaves_out_deleted_records_although_nobody_fetches() {
    let queue = Queue::start().await;
    queue.produce(&[PLAIN; 5]).await;
    assert_eq!(progress(&queue).await, (0, 5, 0, 0));
    delete(&queue.admin, TOPIC, &[(0, 3)]).await;
    assert_eq!(progress(&queue).await, (0, 2, 0, 0));
    let page = queue.node.metrics().render(Names::Own);
    let lag = page.lines().find(|line| line.starts_with("ottla_share_lag_records{")).unwrap();
    assert!(lag.ends_with("} 2"), "{lag}");
    queue.node.stop().await;
}
