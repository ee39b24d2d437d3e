//! Replicas whose disk is full.

use std::path::Path;
use std::time::Duration;

use super::cluster::{Cluster, eventually, orders};
use crate::{FetchPartition, FetchSpec, Isolation};
use ottla_storage::Disk;
use ottla_topic_config::TopicConfig;
use ottla_types::{ErrorCode, LeaderEpoch, Offset, TimestampMs, TopicId};

/// Fills the node's disk, or makes room on it.
fn set_full(cluster: &Cluster, node: i32, is_full: bool) {
    let disk = &cluster.machine(node).disk;
    let used = || u64::MAX - disk.space(Path::new("/")).unwrap().available_bytes;
    let capacity = is_full.then(used);
    disk.set_capacity(capacity);
    cluster.node(node).directory.check_room().unwrap();
    assert_eq!(cluster.node(node).directory.is_full(), is_full);
}

/// Reads as a consumer at `node`. Returns the error, and true if there are records.
async fn consume(cluster: &Cluster, node: i32, from: i64) -> (ErrorCode, bool) {
    let wanted = FetchPartition {
        topic_partition: orders(),
        topic_id: TopicId::ZERO,
        fetch_offset: Offset(from),
        log_start_offset: Offset::UNKNOWN,
        last_fetched_epoch: LeaderEpoch::NONE,
        current_leader_epoch: LeaderEpoch::NONE,
        max_bytes: 1 << 20,
    };
    let spec = FetchSpec {
        replica: None,
        max_wait: Duration::ZERO,
        min_bytes: 1,
        max_bytes: 1 << 20,
        held_bytes: None,
        isolation: Isolation::ReadUncommitted,
        client_rack: Some("".into()),
        every_batch: false,
        partitions: vec![wanted],
    };
    let answer = cluster.node(node).replicas.fetch(spec).await.remove(0);
    (answer.error, !answer.records.is_empty())
}

#[tokio::test]
async fn follower_with_full_disk_is_not_waited_for_and_comes_back() {
    let cluster = Cluster::with_orders(2).await;
    cluster.produce(1, 5, -1).await.unwrap();
    cluster.until_same(&[1, 2, 3]).await;
    set_full(&cluster, 3, true);
    // The controller decides this when the broker asks for it. Its last fetch still waits for
    // records.
    cluster.change(Some(1), &[1, 2]);
    cluster.publish();
    for _ in 0..20 {
        cluster.produce(1, 5, -1).await.expect("nobody waits for node 3");
    }
    assert_eq!((cluster.isr(), cluster.controller.proposals.lock().len()), (vec![1, 2], 0));
    assert_eq!(cluster.log_on(3).log_end_offset(), Offset(5));

    assert_eq!(consume(&cluster, 3, 4).await, (ErrorCode::None, true), "what it has can be read");
    assert_eq!(consume(&cluster, 3, 5).await, (ErrorCode::NotLeaderOrFollower, false));

    cluster.orders_on(1).delete_records(Offset(50)).await.unwrap();
    let follows = || cluster.log_on(3).log_start_offset() == Offset(5);
    eventually("node 3 to drop what its leader has", follows).await;

    set_full(&cluster, 3, false);
    eventually("the ISR to be whole", || cluster.isr() == [1, 2, 3]).await;
    cluster.produce(1, 1, -1).await.unwrap();
    eventually("node 3 to have the rest", || {
        let log = cluster.log_on(3);
        (log.log_start_offset(), log.log_end_offset()) == (Offset(50), Offset(106))
    })
    .await;
}

#[tokio::test]
async fn follower_with_full_disk_deletes_records_beyond_the_high_watermark_that_it_last_heard() {
    // The leader's log then starts at the follower's end, or beyond it.
    for log_start in [5, 10] {
        let cluster = Cluster::with_orders(2).await;
        cluster.produce(1, 5, -1).await.unwrap();
        cluster.until_same(&[1, 2, 3]).await;
        set_full(&cluster, 3, true);
        cluster.change(Some(1), &[1, 2]);
        cluster.publish();
        cluster.produce(1, 5, -1).await.unwrap();
        let is_quiet = || !cluster.orders_on(3).is_fetching();
        eventually("the last fetch of node 3 to end", is_quiet).await;
        cluster.log_on(3).set_high_watermark(Offset(0));

        cluster.orders_on(1).delete_records(Offset(log_start)).await.unwrap();
        eventually("node 3 to free its disk", || cluster.log_on(3).size_bytes() == 0).await;
    }
}

#[tokio::test]
async fn rule_deletion_eligible_follower_with_full_disk_is_polled_for_its_log_start() {
    let cluster = Cluster::with_orders(2).await;
    cluster.produce(1, 5, -1).await.unwrap();
    cluster.until_same(&[1, 2, 3]).await;
    for node in [2, 3] {
        set_full(&cluster, node, true);
        let is_quiet = || !cluster.orders_on(node).is_fetching();
        eventually("its last fetch to end", is_quiet).await;
    }
    cluster.leave_eligible(&[2, 3]);
    cluster.publish();

    let replicas = &cluster.node(1).replicas;
    let deletion = replicas.delete_records(vec![(orders(), Offset(4))]).await.remove(0).unwrap();
    assert_eq!(replicas.wait_deleted(&[deletion], Duration::from_secs(60)).await, [Ok(Offset(4))]);
    assert_eq!([2, 3].map(|node| cluster.log_on(node).log_start_offset()), [Offset(4); 2]);
}

#[tokio::test]
async fn leader_with_full_disk_serves_fetches() {
    let cluster = Cluster::with_orders(1).await;
    cluster.produce(1, 5, -1).await.unwrap();
    cluster.change(Some(1), &[1]);
    cluster.publish();
    set_full(&cluster, 1, true);
    assert!(cluster.produce(1, 5, 1).await.is_err());
    eventually("the others to catch up with it", || cluster.isr() == [1, 2, 3]).await;
    cluster.change(Some(2), &[2, 3]);
    cluster.publish();
    cluster.until_leading(2).await;
    cluster.produce(2, 5, -1).await.expect("another leads now");
}

#[tokio::test]
async fn retention_waits_for_a_session_even_on_a_full_disk() {
    let cluster = Cluster::with_orders(2).await;
    cluster.produce(1, 5, -1).await.unwrap();
    let (log, partition) = (cluster.log_on(1), cluster.orders_on(1));
    log.set_config(TopicConfig { retention_bytes: Some(0), ..(*log.config()).clone() });
    cluster.set_live(1, false);
    for is_full in [false, true] {
        set_full(&cluster, 1, is_full);
        partition.apply_retention(TimestampMs(0)).await.unwrap();
        assert_eq!(log.log_start_offset(), Offset(0), "the settings may have changed");
    }
    cluster.set_live(1, true);
    partition.apply_retention(TimestampMs(0)).await.unwrap();
    assert_eq!(log.log_start_offset(), Offset(5));
}
