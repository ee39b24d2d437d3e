//! DeleteRecords, and how a log's start moves on all replicas (KIP-107).

use std::time::Duration;

use super::cluster::{Cluster, batch, eventually, idempotent, orders, settings};
use super::tombstones::{compact, offsets_on, write};
use crate::ReplicaOptions;
use ottla_topic_config::TopicConfig;
use ottla_types::{ErrorCode, Offset, TopicPartition};

const PATIENCE: Duration = Duration::from_secs(20);

/// Deletes the records below `offset` at `node`, and returns the low watermark.
async fn delete(cluster: &Cluster, node: i32, offset: i64) -> Result<Offset, ErrorCode> {
    delete_within(cluster, node, offset, PATIENCE).await
}

async fn delete_within(
    cluster: &Cluster,
    node: i32,
    offset: i64,
    timeout: Duration,
) -> Result<Offset, ErrorCode> {
    let replicas = &cluster.node(node).replicas;
    let made = replicas.delete_records(vec![(orders(), Offset(offset))]).await;
    let deletion = made.into_iter().next().unwrap()?;
    replicas.wait_deleted(&[deletion], timeout).await[0]
}

/// The log starts of those nodes that have the log open.
fn log_starts(cluster: &Cluster, nodes: &[i32]) -> Vec<i64> {
    let log_start = |&node: &i32| {
        let partition = cluster.node(node).replicas.partition(&orders()).ok()?;
        Some(partition.log().log_start_offset().0)
    };
    nodes.iter().filter_map(log_start).collect()
}

#[tokio::test]
async fn delete_records_responds_once_every_replica_has_deleted() {
    let cluster = Cluster::with_orders(1).await;
    cluster.produce(1, 10, -1).await.unwrap();
    for (offset, expected) in [(4, 4), (2, 4), (0, 4), (-1, 10), (10, 10)] {
        assert_eq!(delete(&cluster, 1, offset).await, Ok(Offset(expected)), "{offset}");
        assert_eq!(log_starts(&cluster, &[1, 2, 3]), [expected; 3], "{offset}");
    }
    assert_eq!(cluster.produce(1, 5, -1).await, Ok(Offset(10)), "the offsets go on");
    cluster.until_same(&[1, 2, 3]).await;
}

#[tokio::test]
async fn delete_records_reaches_followers_in_a_long_poll() {
    let fetch_wait_max = Duration::from_secs(600);
    let options = ReplicaOptions { fetch_wait_max, ..ReplicaOptions::default() };
    let mut cluster = Cluster::start_with(3, settings(3), options).await;
    cluster.create("orders", &[1, 2, 3]);
    cluster.until_leading(1).await;
    cluster.produce(1, 10, -1).await.unwrap();
    assert_eq!(delete(&cluster, 1, 10).await, Ok(Offset(10)));
    assert_eq!(log_starts(&cluster, &[1, 2, 3]), [10; 3]);
}

#[tokio::test]
async fn delete_records_refuses_bad_offsets_partitions_and_policies() {
    let cluster = Cluster::with_orders(1).await;
    cluster.produce(1, 10, -1).await.unwrap();
    for (node, offset, error) in [
        (1, 11, ErrorCode::OffsetOutOfRange),
        (1, -2, ErrorCode::OffsetOutOfRange),
        (2, 3, ErrorCode::NotLeaderOrFollower),
    ] {
        assert_eq!(delete(&cluster, node, offset).await, Err(error), "{node} {offset}");
    }
    let replicas = &cluster.node(1).replicas;
    let unknown = vec![(TopicPartition::new("nowhere", 0), Offset(0))];
    let refused = replicas.delete_records(unknown).await.remove(0).unwrap_err();
    assert_eq!(refused, ErrorCode::UnknownTopicOrPartition);
    for (policy, answer) in [
        ("compact", Err(ErrorCode::PolicyViolation)),
        ("compact,delete", Ok(Offset(3))),
        ("delete", Ok(Offset(3))),
    ] {
        cluster.configure("cleanup.policy", policy);
        let taken = || {
            let config = cluster.log_on(1).config();
            let has = |name: &str| policy.split(',').any(|item| item == name);
            (config.cleanup_compact, config.cleanup_delete) == (has("compact"), has("delete"))
        };
        eventually("the policy to be known", taken).await;
        assert_eq!(delete(&cluster, 1, 3).await, answer, "{policy}");
    }
    cluster.set_live(1, false);
    assert_eq!(delete(&cluster, 1, 5).await, Err(ErrorCode::NotLeaderOrFollower));
    assert_eq!(log_starts(&cluster, &[1]), [3], "nothing of that was done");
}

#[tokio::test]
async fn delete_records_deletes_nothing_beyond_high_watermark() {
    let mut cluster = Cluster::with_orders(1).await;
    cluster.produce(1, 4, -1).await.unwrap();
    cluster.kill(3).await;
    cluster.orders_on(1).produce(batch(6), 1).unwrap();
    assert_eq!(delete(&cluster, 1, 10).await, Err(ErrorCode::OffsetOutOfRange));
    assert_eq!(cluster.log_on(1).log_start_offset(), Offset(0));
}

#[tokio::test]
async fn delete_records_waits_for_a_dead_replica_until_it_is_known_to_be_down() {
    let mut cluster = Cluster::with_orders(1).await;
    cluster.produce(1, 10, -1).await.unwrap();
    cluster.until_same(&[1, 2, 3]).await;
    cluster.kill(3).await;
    let short = Duration::from_millis(50);
    assert_eq!(delete_within(&cluster, 1, 4, short).await, Err(ErrorCode::RequestTimedOut));
    assert_eq!(cluster.log_on(1).log_start_offset(), Offset(4), "but the leader has done it");
    let fencing = async {
        cluster.fence(3);
        cluster.change(Some(1), &[1, 2]);
        cluster.publish();
    };
    let (deleted, ()) = tokio::join!(delete(&cluster, 1, 5), fencing);
    assert_eq!(deleted, Ok(Offset(5)));
    cluster.run(3).await;
    eventually("node 3 to follow", || log_starts(&cluster, &[3]) == [5]).await;
    cluster.until_same(&[1, 2, 3]).await;
}

/// KAFKA-6975: a follower whose log begins where the leader's does gets the whole batch. If that is the only one, no later
/// response has the high watermark.
#[tokio::test]
async fn follower_catches_up_from_a_log_start_within_a_batch() {
    for batches in [1, 2] {
        let mut cluster = Cluster::with_orders(1).await;
        cluster.kill(3).await;
        cluster.fence(3);
        cluster.change(Some(1), &[1, 2]);
        cluster.publish();
        for _ in 0..batches {
            cluster.produce(1, 10, -1).await.unwrap();
        }
        assert_eq!(delete(&cluster, 1, 5).await, Ok(Offset(5)));
        cluster.run(3).await;
        eventually("node 3 to follow", || log_starts(&cluster, &[1, 2, 3]) == [5; 3]).await;
        cluster.until_same(&[1, 2, 3]).await;
        let end = Offset(10 * batches);
        eventually("its high watermark", || cluster.log_on(3).high_watermark() == end).await;
        cluster.kill(3).await;
        cluster.run(3).await;
        eventually("node 3 to be back", || log_starts(&cluster, &[3]) == [5]).await;
        cluster.until_same(&[1, 2, 3]).await;
    }
}

#[tokio::test]
async fn rule_divergence_a_follower_that_ends_at_the_leaders_start_drops_its_uncommitted_batch() {
    let mut cluster = Cluster::with_orders(1).await;
    cluster.produce(1, 4, -1).await.unwrap();
    cluster.until_same(&[1, 2, 3]).await;
    cluster.kill(2).await;
    cluster.kill(3).await;
    cluster.orders_on(1).produce(idempotent(7, 0, 1), 1).unwrap();
    cluster.kill(1).await;
    cluster.run(2).await;
    cluster.run(3).await;
    cluster.fence(1);
    cluster.change(Some(2), &[2, 3]);
    cluster.publish();
    cluster.until_leading(2).await;
    assert_eq!(cluster.produce(2, 1, -1).await, Ok(Offset(4)));
    assert_eq!(delete(&cluster, 2, 5).await, Ok(Offset(5)));
    cluster.run(1).await;
    eventually("node 1 to follow", || log_starts(&cluster, &[1]) == [5]).await;
    assert!(cluster.log_on(1).producer_states().is_empty(), "a retry would be a duplicate");
    eventually("node 1 to join", || cluster.isr() == [1, 2, 3]).await;
}

#[tokio::test]
async fn rule_ends_follower_drops_a_tail_that_ends_in_the_gap_behind_the_leaders_start() {
    let config = TopicConfig { segment_bytes: 100, cleanup_compact: true, ..settings(1) };
    let mut cluster = Cluster::start(3, config).await;
    cluster.create("orders", &[2, 1, 3]);
    cluster.until_leading(2).await;
    cluster.produce(2, 1, -1).await.unwrap();
    cluster.until_same(&[1, 2, 3]).await;
    cluster.kill(1).await;
    cluster.kill(3).await;
    (1..5).for_each(|_| _ = cluster.orders_on(2).produce(batch(1), 1).unwrap());
    cluster.kill(2).await;
    cluster.fence(2);
    cluster.fence(3);

    cluster.run(1).await;
    cluster.change(Some(1), &[1]);
    cluster.publish();
    cluster.until_leading(1).await;
    (1..8).for_each(|_| write(&cluster, "key", Some(b"value")));
    // Each compacted segment keeps its last batch, so they have to be merged.
    cluster.log_on(1).set_config(TopicConfig { cleanup_compact: true, ..settings(1) });
    compact(&cluster).await;
    assert_eq!(delete(&cluster, 1, 3).await, Ok(Offset(3)));
    assert_eq!(offsets_on(&cluster, 1), [6, 7, 8]);

    // Node 3 begins anew, and never sees that the epoch began at 1.
    cluster.run(3).await;
    eventually("node 3 to join", || cluster.isr().len() == 2).await;
    cluster.change(Some(3), &[1, 3]);
    cluster.publish();
    cluster.until_leading(3).await;
    cluster.run(2).await;
    eventually("node 2 to join", || cluster.isr().len() == 3).await;
    assert_eq!(offsets_on(&cluster, 2), [6, 7, 8]);
}

#[tokio::test]
async fn delete_records_survives_restarts() {
    let mut cluster = Cluster::with_orders(1).await;
    cluster.produce(1, 10, -1).await.unwrap();
    assert_eq!(delete(&cluster, 1, 7).await, Ok(Offset(7)));
    for node in [1, 2, 3] {
        cluster.kill(node).await;
    }
    for node in [1, 2, 3] {
        cluster.run(node).await;
    }
    eventually("all to be back", || log_starts(&cluster, &[1, 2, 3]) == [7; 3]).await;
    cluster.until_same(&[1, 2, 3]).await;
}

#[tokio::test]
async fn retention_on_leader_advances_log_start_of_followers() {
    let mut with_small_segments = settings(1);
    with_small_segments.segment_bytes = 300;
    let mut cluster = Cluster::start(3, with_small_segments).await;
    cluster.create("orders", &[1, 2, 3]);
    cluster.until_leading(1).await;
    for _ in 0..10 {
        cluster.produce(1, 5, -1).await.unwrap();
    }
    let log = cluster.log_on(1);
    log.set_config(ottla_topic_config::TopicConfig {
        retention_bytes: Some(log.size_bytes() / 2),
        ..(*log.config()).clone()
    });
    let now = ottla_types::Clock::wall(&ottla_types::clock::SystemClock::new());
    assert!(cluster.orders_on(1).apply_retention(now).await.unwrap() > 0);
    let start = log.log_start_offset().0;
    assert!(start > 0);
    let followed = || log_starts(&cluster, &[2, 3]) == [start; 2];
    eventually("the followers' log starts to follow", followed).await;
}

#[tokio::test]
async fn follower_keeps_a_topic_that_its_leader_has_deleted_out_of_its_fetch_session() {
    let mut cluster = Cluster::start(2, settings(1)).await;
    let topic_id = cluster.create("orders", &[1, 2]);
    cluster.until_leading(1).await;
    let fetches = &cluster.node(1).fetches;
    eventually("a session", || fetches.lock().iter().any(|it| it.session_epoch == 0)).await;
    cluster.withhold_from(2);
    cluster.remove(topic_id);
    eventually("a refusal", || cluster.orders_on(2).has_fetch_failed()).await;
    fetches.lock().clear();
    eventually("more attempts", || fetches.lock().len() >= 3).await;
    assert!(fetches.lock().iter().all(|it| it.session_epoch == -1));
}
