//! Long polls, offsets, epochs and topic ids, reads from followers.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;

use super::cluster::{Cluster, FUTURE, batch, eventually, orders, settings};
use crate::{
    FetchPartition, FetchSpec, FetchedPartition, IdleWatch, Isolation, ListOffset,
    ListOffsetCaller, ReplicaOptions,
};
use ottla_record::{BatchHeader, HEADER_BYTES, emptied};
use ottla_types::{BrokerEpoch, ErrorCode, LeaderEpoch, NodeId, Offset, TimestampMs, TopicId};

pub(super) fn wanted(offset: i64) -> FetchPartition {
    FetchPartition {
        topic_partition: orders(),
        topic_id: TopicId::ZERO,
        fetch_offset: Offset(offset),
        log_start_offset: Offset(-1),
        last_fetched_epoch: LeaderEpoch::NONE,
        current_leader_epoch: LeaderEpoch::NONE,
        max_bytes: 1 << 20,
    }
}

pub(super) fn consumer(partition: FetchPartition, max_wait: Duration) -> FetchSpec {
    FetchSpec {
        replica: None,
        max_wait,
        min_bytes: 1,
        max_bytes: 1 << 20,
        held_bytes: None,
        isolation: Isolation::ReadUncommitted,
        client_rack: None,
        every_batch: false,
        partitions: vec![partition],
    }
}

async fn fetch_now(cluster: &Cluster, node: i32, partition: FetchPartition) -> FetchedPartition {
    let spec = consumer(partition, Duration::ZERO);
    cluster.node(node).replicas.fetch(spec).await.remove(0)
}

#[tokio::test]
async fn a_long_poll_ends_with_the_first_committed_record() {
    let cluster = Cluster::with_orders(1).await;
    let replicas = Arc::clone(&cluster.node(1).replicas);
    let spec = consumer(wanted(0), Duration::from_secs(60));
    let poll = tokio::spawn(async move { replicas.fetch(spec).await });
    let partition = cluster.orders_on(1);
    // Two followers wait there too.
    eventually("the poll to wait", || partition.waiters().count() >= 3).await;
    cluster.produce(1, 2, -1).await.unwrap();
    let fetched = tokio::time::timeout(Duration::from_secs(10), poll).await.unwrap().unwrap();
    assert_eq!(fetched[0].error, ErrorCode::None);
    assert!(!fetched[0].records.is_empty());
    assert_eq!(fetched[0].high_watermark, Offset(2));
}

#[tokio::test]
async fn fetch_response_holds_only_its_first_records_in_memory() {
    let cluster = Cluster::with_orders(1).await;
    for _ in 0..20 {
        cluster.produce(1, 5, -1).await.unwrap();
    }
    let whole = fetch_now(&cluster, 1, wanted(0)).await;
    let one = whole.size_bytes() / 20;
    for held_bytes in [0, one, 7 * one] {
        let spec = FetchSpec {
            held_bytes: Some(held_bytes),
            max_bytes: 15 * one,
            partitions: vec![wanted(0), wanted(50)],
            ..consumer(wanted(0), Duration::ZERO)
        };
        let fetched = cluster.node(1).replicas.fetch(spec).await;
        let held: usize = fetched.iter().map(|it| it.records.len()).sum();
        assert_eq!(held, held_bytes);
        let mut contents = Vec::new();
        for FetchedPartition { records, unread, .. } in fetched {
            contents.extend_from_slice(&records);
            if let Some(mut unread) = unread {
                contents.extend_from_slice(&unread.take(usize::MAX).await.unwrap());
            }
        }
        assert_eq!(contents.len(), 15 * one);
        assert!(contents == whole.records[..15 * one]);
    }
}

#[tokio::test]
async fn a_fetch_that_waits_for_min_bytes_does_not_read_everything_again_at_each_append() {
    let mut cluster = Cluster::start(1, settings(1)).await;
    cluster.create("orders", &[1]);
    cluster.until_leading(1).await;
    let (disk, total) = (&cluster.machine(1).disk, 200 * batch(5).len());
    disk.trace_reads();
    let spec = FetchSpec { min_bytes: total, ..consumer(wanted(0), Duration::from_secs(60)) };
    let mut fetching = std::pin::pin!(cluster.node(1).replicas.fetch(spec));
    for _ in 0..200 {
        assert!(futures::poll!(&mut fetching).is_pending());
        cluster.produce(1, 5, -1).await.unwrap();
    }
    assert_eq!(fetching.await[0].records.len(), total);
    let reads = disk.reads(Path::new("/data/orders-0/00000000000000000000.log"));
    let read_bytes: u64 = reads.iter().map(|range| range.end - range.start).sum();
    assert!(read_bytes < 10 * total as u64, "{read_bytes} bytes were read for {total}");
}

/// Whole batches never fill a limit to the byte.
#[tokio::test]
async fn a_fetch_does_not_wait_for_min_bytes_that_its_limit_cannot_hold() {
    let mut cluster = Cluster::start(1, settings(1)).await;
    cluster.create("orders", &[1]);
    cluster.until_leading(1).await;
    for _ in 0..10 {
        cluster.produce(1, 5, -1).await.unwrap();
    }
    let partition = FetchPartition { max_bytes: 3 * batch(5).len() + 1, ..wanted(0) };
    let spec = FetchSpec {
        min_bytes: partition.max_bytes,
        ..consumer(partition, Duration::from_secs(60))
    };
    let fetched = cluster.node(1).replicas.fetch(spec).now_or_never().expect("it waits");
    assert_eq!(fetched[0].next_offset, Offset(15));
}

#[tokio::test]
async fn consumer_fetch_includes_idle_partition_once_its_records_are_committed() {
    let cluster = Cluster::with_orders(1).await;
    assert!(fetch_now(&cluster, 1, wanted(0)).await.is_idle);
    let idle = IdleWatch::new(false);
    idle.watch(7, &cluster.orders_on(1));
    let spec = FetchSpec { partitions: Vec::new(), ..consumer(wanted(0), Duration::from_secs(60)) };
    let fetching =
        cluster.node(1).replicas.fetch_beside_idle(spec, Some(&idle), |_| vec![wanted(0)]);
    let (fetched, produced) = tokio::join!(fetching, cluster.produce(1, 2, -1));
    produced.unwrap();
    assert_eq!((fetched[0].next_offset, fetched[0].is_idle), (Offset(2), false));
}

#[tokio::test]
async fn one_response_has_the_served_and_the_idle_partitions_that_moved_together() {
    let mut cluster = Cluster::start(1, settings(1)).await;
    let names = ["orders", "payments"].map(|topic| ottla_types::TopicPartition::new(topic, 0));
    names.iter().for_each(|name| _ = cluster.create(&name.topic, &[1]));
    let replicas = &cluster.node(1).replicas;
    let leads = |name| replicas.partition(name).is_ok_and(|it| it.leading_epoch().is_ok());
    eventually("the leaders", || names.iter().all(leads)).await;
    let partitions = names.each_ref().map(|name| replicas.partition(name).unwrap());
    let idle = IdleWatch::new(false);
    idle.watch(7, &partitions[1]);
    let join =
        |_: &[usize]| vec![FetchPartition { topic_partition: names[1].clone(), ..wanted(0) }];
    let spec = consumer(wanted(0), Duration::from_secs(60));
    let mut fetching = std::pin::pin!(replicas.fetch_beside_idle(spec, Some(&idle), join));
    assert!(futures::poll!(&mut fetching).is_pending());
    partitions.iter().for_each(|partition| _ = partition.produce(batch(2), 1).unwrap());
    let ends: Vec<_> = fetching.await.iter().map(|it| it.next_offset).collect();
    assert_eq!(ends, [Offset(2); 2]);
}

#[tokio::test]
async fn idle_watch_does_not_keep_a_deleted_partition() {
    let mut cluster = Cluster::start(1, settings(1)).await;
    let topic_id = cluster.create("orders", &[1]);
    cluster.until_leading(1).await;
    let idle = IdleWatch::new(false);
    idle.watch(7, &cluster.orders_on(1));
    let partition = Arc::downgrade(&cluster.orders_on(1));
    cluster.remove(topic_id);
    eventually("the partition to be dropped", || partition.strong_count() == 0).await;
    idle.forget(7);
}

#[tokio::test]
async fn long_poll_times_out_and_leaves_no_waiter() {
    let cluster = Cluster::start(1, settings(1)).await;
    let mut cluster = cluster;
    cluster.create("orders", &[1]);
    cluster.until_leading(1).await;
    let replicas = &cluster.node(1).replicas;
    let fetched = replicas.fetch(consumer(wanted(0), Duration::from_millis(30))).await;
    assert!(fetched[0].records.is_empty());
    let dropped = replicas.fetch(consumer(wanted(0), Duration::from_secs(60)));
    assert!(tokio::time::timeout(Duration::from_millis(30), dropped).await.is_err());
    assert_eq!(cluster.orders_on(1).waiters().count(), 0);
}

#[tokio::test]
async fn a_long_poll_ends_when_the_leader_changes() {
    let cluster = Cluster::with_orders(1).await;
    let replicas = Arc::clone(&cluster.node(1).replicas);
    let spec = consumer(wanted(0), Duration::from_secs(60));
    let poll = tokio::spawn(async move { replicas.fetch(spec).await });
    let partition = cluster.orders_on(1);
    eventually("the poll to wait", || partition.waiters().count() >= 3).await;
    cluster.change(Some(2), &[1, 2, 3]);
    cluster.publish();
    let fetched = tokio::time::timeout(Duration::from_secs(10), poll).await.unwrap().unwrap();
    assert_eq!(fetched[0].error, ErrorCode::NotLeaderOrFollower);
    let leader = fetched[0].current_leader.unwrap();
    assert_eq!((leader.leader, leader.leader_epoch), (Some(NodeId(2)), LeaderEpoch(1)));
}

#[tokio::test]
async fn consumers_fetch_committed_records_and_followers_all() {
    let mut cluster = Cluster::with_orders(1).await;
    cluster.produce(1, 2, -1).await.unwrap();
    cluster.kill(3).await;
    cluster.orders_on(1).produce(batch(5), 1).unwrap();
    let seen = fetch_now(&cluster, 1, wanted(2)).await;
    assert_eq!((seen.error, seen.records.len()), (ErrorCode::None, 0));
    assert_eq!(seen.high_watermark, Offset(2));
    let follower = FetchSpec {
        replica: Some((NodeId(2), cluster.broker_epoch(2))),
        ..consumer(
            FetchPartition { current_leader_epoch: LeaderEpoch(0), ..wanted(2) },
            Duration::ZERO,
        )
    };
    let seen = cluster.node(1).replicas.fetch(follower).await.remove(0);
    assert!(!seen.records.is_empty());
}

#[tokio::test]
async fn follower_fetch_includes_idle_partition_once_it_changes() {
    let cluster = Cluster::with_orders(1).await;
    let replicas = &cluster.node(1).replicas;
    let following = FetchPartition { current_leader_epoch: LeaderEpoch(0), ..wanted(0) };
    let spec = |max_wait| FetchSpec {
        replica: Some((NodeId(2), cluster.broker_epoch(2))),
        partitions: Vec::new(),
        ..consumer(following.clone(), max_wait)
    };
    let idle = IdleWatch::new(true);
    assert!(!idle.watch(7, &cluster.orders_on(1)), "nothing was known of it before");
    let nothing = spec(Duration::from_millis(30));
    let fetched = replicas.fetch_beside_idle(nothing, Some(&idle), |_| Vec::new()).await;
    assert!(fetched.is_empty(), "{fetched:?}");
    let mut joined = Vec::new();
    let join = |moved: &[usize]| {
        let is_first = joined.is_empty();
        joined.extend_from_slice(moved);
        if is_first { vec![following.clone()] } else { Vec::new() }
    };
    let long = Duration::from_secs(60);
    let (fetched, produced) = tokio::join!(
        replicas.fetch_beside_idle(spec(long), Some(&idle), join),
        cluster.produce(1, 2, -1)
    );
    produced.unwrap();
    assert_eq!(fetched.len(), 1);
    assert!(!fetched[0].records.is_empty());
    assert_eq!(joined.first(), Some(&7));
}

#[tokio::test]
async fn invalid_fetches_get_their_error_codes() {
    let cluster = Cluster::with_orders(1).await;
    cluster.produce(1, 2, -1).await.unwrap();
    cluster.change(Some(2), &[1, 2, 3]);
    cluster.change(Some(1), &[1, 2, 3]);
    cluster.publish();
    let settled = || cluster.orders_on(1).leading_epoch() == Ok(LeaderEpoch(2));
    eventually("node 1 to lead again", settled).await;
    use ErrorCode as E;
    let believing =
        |epoch| FetchPartition { current_leader_epoch: LeaderEpoch(epoch), ..wanted(0) };
    let other_topic = TopicId(uuid::Uuid::from_u128(77));
    let other_partition = FetchPartition {
        topic_partition: ottla_types::TopicPartition::new("orders", 9),
        ..wanted(0)
    };
    let table = [
        (1, believing(2), E::None),
        (1, believing(1), E::FencedLeaderEpoch),
        (1, believing(3), E::UnknownLeaderEpoch),
        (1, wanted(3), E::OffsetOutOfRange),
        (1, FetchPartition { topic_id: other_topic, ..wanted(0) }, E::InconsistentTopicId),
        (1, other_partition, E::UnknownTopicOrPartition),
        (2, wanted(0), E::NotLeaderOrFollower),
    ];
    for (node, partition, error) in table {
        let fetched = fetch_now(&cluster, node, partition.clone()).await;
        assert_eq!(fetched.error, error, "node {node}: {partition:?}");
    }
}

#[tokio::test]
async fn rule_divergence_diverging_epoch_is_returned_and_is_no_progress() {
    let cluster = Cluster::with_orders(1).await;
    cluster.produce(1, 2, -1).await.unwrap();
    cluster.until_same(&[1, 2, 3]).await;
    let diverged = FetchPartition {
        current_leader_epoch: LeaderEpoch(0),
        last_fetched_epoch: LeaderEpoch(0),
        ..wanted(9)
    };
    let spec = FetchSpec {
        replica: Some((NodeId(2), cluster.broker_epoch(2))),
        ..consumer(diverged, Duration::from_secs(60))
    };
    let fetched = cluster.node(1).replicas.fetch(spec).await.remove(0);
    let diverging = fetched.diverging_epoch.unwrap();
    assert_eq!((diverging.epoch, diverging.end_offset), (LeaderEpoch(0), Offset(2)));
    let known = &cluster.orders_on(1).describe().followers[0];
    assert_eq!(known.log_end_offset, Offset(2), "KAFKA-13141");
}

#[tokio::test]
async fn rule_joining_fetch_with_stale_broker_epoch_is_rejected() {
    let cluster = Cluster::with_orders(1).await;
    let partition = FetchPartition { current_leader_epoch: LeaderEpoch(0), ..wanted(0) };
    let stale = BrokerEpoch(cluster.broker_epoch(2).0 - 1);
    let spec =
        FetchSpec { replica: Some((NodeId(2), stale)), ..consumer(partition, Duration::ZERO) };
    let fetched = cluster.node(1).replicas.fetch(spec).await.remove(0);
    assert_eq!(fetched.error, ErrorCode::NotLeaderOrFollower);
}

#[tokio::test]
async fn list_offsets_finds_offsets_by_timestamp_earliest_and_latest() {
    let cluster = Cluster::with_orders(1).await;
    cluster.produce(1, 2, -1).await.unwrap();
    cluster.produce(1, 3, -1).await.unwrap();
    let partition = cluster.orders_on(1);
    let params = |timestamp, current| {
        let listed = partition.list_offset(ListOffset {
            timestamp,
            current_leader_epoch: LeaderEpoch(current),
            caller: ListOffsetCaller::Consumer(Isolation::ReadUncommitted),
        });
        listed.map(|listed| listed.offset.0)
    };
    let table = [
        (ListOffset::LATEST, 0, Ok(5)),
        (ListOffset::EARLIEST, 0, Ok(0)),
        (ListOffset::EARLIEST_LOCAL, -1, Ok(0)),
        (ListOffset::LATEST_TIERED, -1, Ok(-1)),
        (TimestampMs(0), -1, Ok(0)),
        (FUTURE, -1, Ok(-1)),
        (ListOffset::LATEST, 1, Err(ErrorCode::UnknownLeaderEpoch)),
    ];
    for (timestamp, current, answer) in table {
        assert_eq!(params(timestamp, current), answer, "{timestamp:?} {current}");
    }
    assert!(params(ListOffset::MAX_TIMESTAMP, -1).unwrap() >= 0);
    cluster.until_same(&[1, 2, 3]).await;
    let latest = |caller| ListOffset {
        timestamp: ListOffset::LATEST,
        current_leader_epoch: LeaderEpoch::NONE,
        caller,
    };
    let follower = cluster.orders_on(2);
    assert_eq!(
        follower.list_offset(latest(ListOffsetCaller::Replica)).err(),
        Some(ErrorCode::NotLeaderOrFollower)
    );
    let shown =
        || follower.list_offset(latest(ListOffsetCaller::Debugger)).unwrap().offset == Offset(5);
    eventually("a follower to show what it has", shown).await;
}

#[tokio::test]
async fn rule_reading_list_offsets_gives_no_latest_offset_before_it_is_known() {
    let mut cluster = Cluster::with_orders(1).await;
    cluster.produce(1, 2, -1).await.unwrap();
    cluster.until_same(&[1, 2, 3]).await;
    cluster.kill(3).await;
    // Node 2 has the record, node 3 does not. So it is not committed, and node 2 cannot know.
    cluster.orders_on(1).produce(batch(1), 1).unwrap();
    eventually("node 2 to have it", || cluster.log_on(2).log_end_offset() == Offset(3)).await;
    cluster.kill(1).await;
    cluster.change(Some(2), &[2, 3]);
    cluster.publish();
    cluster.until_leading(2).await;
    let consumer = ListOffsetCaller::Consumer(Isolation::ReadUncommitted);
    let latest = |cluster: &Cluster, caller| {
        let request = ListOffset {
            timestamp: ListOffset::LATEST,
            current_leader_epoch: LeaderEpoch(1),
            caller,
        };
        cluster.orders_on(2).list_offset(request).map(|listed| listed.offset.0)
    };
    assert_eq!(latest(&cluster, consumer), Err(ErrorCode::OffsetNotAvailable));
    assert_eq!(latest(&cluster, ListOffsetCaller::Replica), Ok(3), "replicas see the log's end");
    cluster.run(3).await;
    eventually("the end to be known", || latest(&cluster, consumer) == Ok(3)).await;
}

#[tokio::test]
async fn rule_reading_a_follower_serves_consumers_that_name_their_rack() {
    let cluster = Cluster::with_orders(1).await;
    cluster.produce(1, 2, -1).await.unwrap();
    cluster.until_same(&[1, 2, 3]).await;
    let from_follower =
        FetchSpec { client_rack: Some("".into()), ..consumer(wanted(0), Duration::ZERO) };
    let fetched = cluster.node(2).replicas.fetch(from_follower).await.remove(0);
    assert_eq!((fetched.error, fetched.high_watermark), (ErrorCode::None, Offset(2)));
    assert!(!fetched.records.is_empty());
}

#[tokio::test]
async fn rule_reading_preferred_read_replica_is_named_only_if_configured() {
    for rack_aware_reads in [false, true] {
        let options = ReplicaOptions { rack_aware_reads, ..ReplicaOptions::default() };
        let mut cluster = Cluster::start_with(3, settings(1), options).await;
        cluster.create("orders", &[1, 2, 3]);
        cluster.until_leading(1).await;
        cluster.produce(1, 2, -1).await.unwrap();
        for (rack, preferred) in [("rack-1", None), ("rack-3", Some(NodeId(3))), ("rack-9", None)] {
            let spec =
                FetchSpec { client_rack: Some(rack.into()), ..consumer(wanted(0), Duration::ZERO) };
            let fetched = cluster.node(1).replicas.fetch(spec).await.remove(0);
            let expected = preferred.filter(|_| rack_aware_reads);
            assert_eq!(fetched.preferred_read_replica, expected, "{rack} {rack_aware_reads}");
            assert_eq!(fetched.records.is_empty(), expected.is_some());
        }
    }
}

#[tokio::test]
async fn rule_ends_offset_for_leader_epoch_is_answered_by_the_leader() {
    let cluster = Cluster::with_orders(1).await;
    cluster.produce(1, 2, -1).await.unwrap();
    cluster.until_same(&[1, 2, 3]).await;
    cluster.change(Some(2), &[1, 2, 3]);
    cluster.publish();
    cluster.until_leading(2).await;
    cluster.produce(2, 3, -1).await.unwrap();
    let params = |current, requested| {
        let partition = cluster.orders_on(2);
        let end = partition.offset_for_leader_epoch(LeaderEpoch(current), LeaderEpoch(requested));
        end.map(|end| (end.epoch.0, end.end_offset.0))
    };
    assert_eq!(params(1, 0), Ok((0, 2)));
    assert_eq!(params(-1, 1), Ok((1, 5)));
    assert_eq!(params(1, 2), Ok((-1, -1)), "above all known");
    assert_eq!(params(0, 0), Err(ErrorCode::FencedLeaderEpoch));
    assert_eq!(params(2, 0), Err(ErrorCode::UnknownLeaderEpoch));
}

/// Compaction may leave a batch without records. Consumers cannot use it, and librdkafka gives up
/// on a partition after eleven responses with nothing else.
#[tokio::test]
async fn consumer_fetch_skips_empty_batches_if_others_follow() {
    let cluster = Cluster::with_orders(1).await;
    cluster.produce(1, 5, -1).await.unwrap();
    let log = cluster.log_on(1);
    let last = log.read(Offset(0), Offset(5), 1 << 20, true).unwrap().records;
    let mut header = BatchHeader::parse(&last).unwrap();
    for base_offset in [5, 10] {
        header.base_offset = Offset(base_offset);
        let (_, emptied) = emptied(&header).unwrap();
        log.append_as_follower(emptied.into(), header.partition_leader_epoch).unwrap();
    }
    cluster.produce(1, 5, -1).await.unwrap();
    cluster.until_same(&[1, 2, 3]).await;
    for (every_batch, from, expected) in
        [(false, 5, 15), (true, 5, 5), (false, 12, 15), (true, 12, 10), (false, 15, 15)]
    {
        // This has room for one batch without records, or for a first batch of any size.
        let partition = FetchPartition { max_bytes: HEADER_BYTES, ..wanted(from) };
        let spec = FetchSpec { every_batch, ..consumer(partition, Duration::ZERO) };
        let fetched = cluster.node(1).replicas.fetch(spec).await.remove(0);
        let first = BatchHeader::parse(&fetched.records).unwrap().base_offset;
        assert_eq!(first, Offset(expected), "from {from}, every batch: {every_batch}");
    }
}
