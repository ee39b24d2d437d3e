//! Several data directories: one fails without the other, and replicas move between them.

use std::path::Path;
use std::pin::pin;
use std::sync::Arc;

use super::cluster::{Cluster, batch, eventually, orders, records, settings};
use ottla_storage::Disk;
use ottla_storage::testing::Held;
use ottla_topic_config::TopicConfig;
use ottla_types::{DirectoryId, ErrorCode, Offset, TimestampMs, TopicId, TopicPartition};

const DATA: &str = "/data";
const MORE: &str = "/more";

fn lies_in(cluster: &Cluster, node: i32) -> std::path::PathBuf {
    cluster.log_on(node).path().parent().unwrap().to_owned()
}

async fn move_to(cluster: &Cluster, node: i32, path: &str) -> Result<(), ErrorCode> {
    cluster.node(node).replicas.alter_directory(&orders(), Path::new(path)).await
}

async fn until_nothing_is_missed(cluster: &Cluster, node: i32) {
    let is_forgotten = || cluster.node(node).directory.missing_logs().is_empty();
    eventually("the first directory to forget the log", is_forgotten).await;
}

async fn until_in(cluster: &Cluster, node: i32, path: &str) {
    let is_there = || {
        let partition = cluster.node(node).replicas.partition(&orders());
        partition.is_ok_and(|it| it.log().path().starts_with(path))
    };
    eventually(&format!("the replica of node {node} to be in {path}"), is_there).await;
}

#[tokio::test]
async fn replicas_move_between_log_dirs_while_they_serve() {
    let mut cluster = Cluster::with_orders(2).await;
    cluster.record_directories();
    cluster.produce(1, 50, -1).await.unwrap();
    let coordinator_side = cluster.orders_on(1);
    for node in [1, 2] {
        let old = cluster.log_on(node);
        move_to(&cluster, node, MORE).await.unwrap();
        while !lies_in(&cluster, node).starts_with(MORE) {
            cluster.produce(1, 3, -1).await.unwrap();
        }
        assert!(
            old.append_as_leader(
                batch(1),
                old.latest_epoch().unwrap(),
                ottla_log::AppendOrigin::Client
            )
            .is_err()
        );
        let second = cluster.node(node).second.clone().unwrap();
        let is_recorded = || cluster.recorded(node) == second.directory_id();
        eventually("the metadata to say where it lies", is_recorded).await;
        let is_removed = || cluster.node(node).directory.log(&orders()).is_none();
        eventually("the old log to be removed", is_removed).await;
        until_nothing_is_missed(&cluster, node).await;
        assert!(second.futures().is_empty());
    }
    assert!(Arc::ptr_eq(&coordinator_side, &cluster.orders_on(1)), "the same replica all along");
    cluster.produce(1, 3, -1).await.unwrap();
    cluster.until_same(&[1, 2, 3]).await;
    let held = records(&cluster.log_on(3));
    for node in [1, 2] {
        cluster.kill(node).await;
        cluster.run(node).await;
        until_in(&cluster, node, MORE).await;
    }
    cluster.publish();
    cluster.until_same(&[1, 2, 3]).await;
    assert!(records(&cluster.log_on(1)).starts_with(&held));
    let moved_back = move_to(&cluster, 2, DATA).await;
    assert_eq!(moved_back, Ok(()));
    until_in(&cluster, 2, DATA).await;
}

#[tokio::test]
async fn throttled_log_dir_move_leaves_time_for_others() {
    let cluster = Cluster::with_orders(1).await;
    cluster.set_moving_rate(1, 1);
    for _ in 0..20 {
        cluster.produce(1, 2_000, -1).await.unwrap();
    }
    move_to(&cluster, 1, MORE).await.unwrap();
    let second = cluster.node(1).second.clone().unwrap();
    let has_begun = || {
        let future = second.future(&orders());
        future.is_some_and(|future| future.log_end_offset() > Offset(0))
    };
    eventually("the first piece", has_begun).await;
    for _ in 0..50 {
        cluster.produce(1, 1, -1).await.unwrap();
    }
    assert!(lies_in(&cluster, 1).starts_with(DATA), "not a byte a second");
    cluster.set_moving_rate(1, u64::MAX);
    until_in(&cluster, 1, MORE).await;
}

#[tokio::test]
async fn alter_replica_log_dirs_refuses_with_kafkas_errors() {
    let mut cluster = Cluster::start(2, settings(1)).await;
    cluster.create("orders", &[1]);
    cluster.until_leading(1).await;
    assert_eq!(move_to(&cluster, 1, "/nowhere").await, Err(ErrorCode::LogDirNotFound));
    assert_eq!(move_to(&cluster, 1, "/data/").await, Ok(()), "where it is");
    assert_eq!(move_to(&cluster, 2, MORE).await, Err(ErrorCode::ReplicaNotAvailable));
    let unknown = TopicPartition::new("unknown", 0);
    let refused = cluster.node(1).replicas.alter_directory(&unknown, Path::new(MORE)).await;
    assert_eq!(refused, Err(ErrorCode::UnknownTopicOrPartition));
    let long = TopicPartition::new("x".repeat(249).as_str(), 0);
    let refused = cluster.node(1).replicas.alter_directory(&long, Path::new("/data")).await;
    assert_eq!(refused, Err(ErrorCode::InvalidTopicException), "even where it would not move");
    cluster.machine(1).second_disk.set_broken(true);
    assert_eq!(move_to(&cluster, 1, MORE).await, Err(ErrorCode::KafkaStorageError));
    cluster.produce(1, 1, -1).await.unwrap();
}

#[tokio::test]
async fn log_dir_move_resumes_after_restart_and_ends_with_its_topic() {
    let (mut cluster, topic) = single_replica().await;
    let second = cluster.node(1).second.clone().unwrap();
    let log = cluster.log_on(1);
    let config = ottla_topic_config::TopicConfig::clone(&log.config());
    second.create_future_blocking(&orders(), topic, config, Offset(0)).unwrap();
    second.checkpoint().await.unwrap();
    cluster.kill(1).await;
    cluster.run(1).await;
    until_in(&cluster, 1, MORE).await;
    assert_eq!(cluster.log_on(1).log_end_offset(), Offset(20));
    cluster.remove(topic);
    let second = cluster.node(1).second.clone().unwrap();
    eventually("the topic to be gone", || second.logs().is_empty()).await;
    assert!(cluster.node(1).directory.logs().is_empty() && second.futures().is_empty());
}

#[tokio::test]
async fn copy_of_a_log_dir_move_stays_if_its_source_is_gone() {
    let mut cluster = Cluster::start(1, settings(1)).await;
    let topic = cluster.create("orders", &[1]);
    cluster.until_leading(1).await;
    cluster.produce(1, 20, -1).await.unwrap();
    let (second, log) = (cluster.node(1).second.clone().unwrap(), cluster.log_on(1));
    let future = second.create_future_blocking(&orders(), topic, settings(1), Offset(0)).unwrap();
    assert!(future.copy_from(&log, 1 << 20).unwrap() > 0);
    second.checkpoint().await.unwrap();
    cluster.kill(1).await;
    cluster.machine(1).disk.remove_dir_all(log.path()).unwrap();
    cluster.run(1).await;
    cluster.until_leading(1).await;
    let strays = cluster.node(1).second.as_ref().unwrap().strays().unwrap();
    assert_eq!(strays.iter().map(|stray| stray.since_ms).collect::<Vec<_>>(), [None]);
}

/// Returns a node whose only replica of `orders` has 20 records in its first directory, and no leader.
async fn lone_replica_without_a_leader() -> Cluster {
    let (cluster, _) = single_replica().await;
    cluster.record_directories();
    cluster.node(1).directory.checkpoint().await.unwrap();
    cluster.change(None, &[]);
    cluster
}

#[tokio::test]
async fn rule_eligible_log_of_a_missing_folder_is_a_stand_in_until_it_is_in_sync() {
    let mut cluster = lone_replica_without_a_leader().await;
    let folder = cluster.log_on(1).path().to_owned();
    cluster.kill(1).await;
    cluster.machine(1).disk.remove_dir_all(&folder).unwrap();
    cluster.run(1).await;
    until_in(&cluster, 1, DATA).await;
    cluster.kill(1).await;
    cluster.run(1).await;
    until_in(&cluster, 1, DATA).await;
    assert!(cluster.log_on(1).is_stand_in());
    cluster.change(Some(1), &[1]);
    cluster.publish();
    cluster.until_leading(1).await;
    assert!(!cluster.log_on(1).is_stand_in());
}

#[tokio::test]
async fn rule_eligible_copy_in_another_log_dir_is_a_stand_in_unless_it_is_whole() {
    for is_whole in [true, false] {
        let mut cluster = lone_replica_without_a_leader().await;
        let (second, log) = (cluster.node(1).second.clone().unwrap(), cluster.log_on(1));
        let copy = second.create(&orders(), log.topic_id(), settings(1)).unwrap();
        let (epoch, count) = (log.latest_epoch().unwrap(), if is_whole { 20 } else { 19 });
        copy.append_as_leader(batch(count), epoch, ottla_log::AppendOrigin::Client).unwrap();
        second.checkpoint().await.unwrap();
        cluster.kill(1).await;
        cluster.machine(1).disk.remove_dir_all(log.path()).unwrap();
        cluster.run(1).await;
        until_in(&cluster, 1, MORE).await;
        assert_eq!(cluster.log_on(1).is_stand_in(), !is_whole);
        until_nothing_is_missed(&cluster, 1).await;
    }
}

#[tokio::test]
async fn one_log_dir_fails_and_the_other_keeps_serving() {
    let mut cluster = Cluster::with_orders(1).await;
    cluster.create("more", &[1]);
    let more = TopicPartition::new("more", 0);
    let hosted = || cluster.node(1).replicas.partition(&more);
    eventually("the second topic", || hosted().is_ok_and(|it| it.leadership_epoch().is_some()))
        .await;
    assert!(hosted().unwrap().log().path().starts_with(MORE), "where fewest are");
    cluster.machine(1).second_disk.set_broken(true);
    let refused = hosted().unwrap().produce(batch(1), 1).map_err(|error| error.code);
    assert_eq!(refused, Err(ErrorCode::KafkaStorageError));
    let is_offline = || hosted().map(|_| ()) == Err(ErrorCode::KafkaStorageError);
    eventually("its replicas to be offline", is_offline).await;
    cluster.produce(1, 3, -1).await.unwrap();
    let described = cluster.node(1).replicas.describe_directories().await;
    let offline: Vec<bool> = described.iter().map(|directory| directory.is_offline).collect();
    assert_eq!(offline, [false, true]);
    assert_eq!(described[0].logs.len(), 1);
    assert_eq!(described[0].logs[0].offset_lag, Some(0));
    let to_it = cluster.node(1).replicas.alter_directory(&orders(), Path::new(MORE)).await;
    assert_eq!(to_it, Err(ErrorCode::KafkaStorageError));
}

#[tokio::test]
async fn replica_waits_for_its_offline_log_dir_and_catches_up_in_it() {
    let mut cluster = Cluster::with_orders(2).await;
    move_to(&cluster, 3, MORE).await.unwrap();
    until_in(&cluster, 3, MORE).await;
    cluster.record_directories();
    cluster.produce(1, 5, -1).await.unwrap();
    cluster.until_same(&[1, 2, 3]).await;
    cluster.kill(3).await;
    cluster.machine(3).second_disk.set_broken(true);
    cluster.change(Some(1), &[1, 2]);
    cluster.run(3).await;
    let offline = || cluster.node(3).replicas.partition(&orders()).map(|_| ());
    let is_offline = || offline() == Err(ErrorCode::KafkaStorageError);
    eventually("the replica to be offline", is_offline).await;
    assert!(cluster.node(3).directory.logs().is_empty(), "nothing takes its place");
    let described = cluster.node(3).replicas.describe_directories().await;
    assert!(described[1].is_offline && described[1].path == Path::new(MORE));
    cluster.produce(1, 5, -1).await.unwrap();

    cluster.kill(3).await;
    cluster.run(3).await;
    until_in(&cluster, 3, MORE).await;
    cluster.until_same(&[1, 2, 3]).await;
}

#[tokio::test]
async fn old_log_in_returning_log_dir_does_not_replace_the_current_one() {
    let mut cluster = Cluster::start(1, settings(1)).await;
    cluster.form("ours");
    let topic = cluster.create("orders", &[1]);
    cluster.until_leading(1).await;
    cluster.record_directories();
    cluster.produce(1, 5, -1).await.unwrap();
    let second = cluster.node(1).second.clone().unwrap();
    let config = ottla_topic_config::TopicConfig::default();
    let old = second.create(&orders(), topic, config).unwrap();
    old.set_owner(cluster.log_on(1).owner().unwrap()).unwrap();
    second.checkpoint().await.unwrap();
    cluster.kill(1).await;
    cluster.run(1).await;
    cluster.until_leading(1).await;
    until_in(&cluster, 1, DATA).await;
    let second = cluster.node(1).second.clone().unwrap();
    assert_eq!((second.logs().len(), second.strays().unwrap().len()), (0, 1));
    assert_eq!(second.strays().unwrap()[0].since_ms, None, "it may be the last copy");
    assert_eq!(cluster.log_on(1).log_end_offset(), Offset(5));
}

/// One node that leads `orders`, with 20 records.
async fn single_replica() -> (Cluster, TopicId) {
    let mut cluster = Cluster::start(1, settings(1)).await;
    let topic = cluster.create("orders", &[1]);
    cluster.until_leading(1).await;
    cluster.produce(1, 20, -1).await.unwrap();
    (cluster, topic)
}

#[tokio::test]
async fn log_dir_move_that_waits_gives_no_recreated_topic_the_old_id() {
    let (mut cluster, old) = single_replica().await;
    let replicas = Arc::clone(&cluster.node(1).replicas);
    let (other_move, name) =
        (replicas.moves.turn_for(&TopicPartition::new("other", 0)).await, orders());
    let mut request = pin!(replicas.alter_directory(&name, Path::new(MORE)));
    assert!(futures::poll!(&mut request).is_pending());
    cluster.remove(old);
    let new = cluster.create("orders", &[1]);
    let is_new = || replicas.partition(&name).is_ok_and(|it| it.topic_id() == new);
    eventually("the new replica", is_new).await;
    assert!(lies_in(&cluster, 1).starts_with(DATA));
    drop(other_move);
    request.await.unwrap();
    until_in(&cluster, 1, MORE).await;
    assert_eq!(cluster.log_on(1).topic_id(), new);
}

#[tokio::test]
async fn cancelled_log_dir_move_lets_compaction_go_on() {
    let (cluster, _) = single_replica().await;
    let (replicas, log) = (&cluster.node(1).replicas, cluster.log_on(1));
    cluster.configure("cleanup.policy", "compact");
    let may_compact = || log.cleanable(TimestampMs(0)).is_some();
    eventually("the new policy", may_compact).await;
    move_to(&cluster, 1, MORE).await.unwrap();
    let offload = &cluster.machine(1).offload;
    offload.hold(Held::All);
    eventually("the copy's job", || offload.held_jobs() > 0).await;
    offload.hold(Held::Nothing);
    move_to(&cluster, 1, DATA).await.unwrap();
    assert!(replicas.moves.all().is_empty() && lies_in(&cluster, 1).starts_with(DATA));
    offload.release();
    eventually("compaction to go on", may_compact).await;
}

#[tokio::test]
async fn rule_eligible_log_that_has_moved_is_missed_until_the_metadata_knows() {
    let mut cluster = lone_replica_without_a_leader().await;
    cluster.controller_refuses(Some(ErrorCode::NotController));
    move_to(&cluster, 1, MORE).await.unwrap();
    let is_removed = || cluster.node(1).directory.log(&orders()).is_none();
    eventually("the old log to be removed", is_removed).await;
    assert_eq!(move_to(&cluster, 1, DATA).await, Err(ErrorCode::ReplicaNotAvailable));
    for (is_broken, lies_in, end) in [(false, MORE, 20), (true, DATA, 0), (false, MORE, 20)] {
        cluster.kill(1).await;
        cluster.machine(1).second_disk.set_broken(is_broken);
        cluster.run(1).await;
        until_in(&cluster, 1, lies_in).await;
        let log = cluster.log_on(1);
        assert_eq!(log.log_end_offset(), Offset(end));
        assert!(end > 0 || log.is_stand_in(), "an empty log passes for the replica");
    }
}

#[tokio::test]
async fn rule_eligible_source_of_a_move_in_doubt_stays_as_a_stand_in() {
    for is_target_replaced in [false, true] {
        let mut cluster = lone_replica_without_a_leader().await;
        let (log, second) = (cluster.log_on(1), cluster.node(1).second.clone().unwrap());
        let mut target = second.directory_id();
        if is_target_replaced {
            target = DirectoryId(uuid::Uuid::from_u128(4_711));
        } else {
            // As a run without the source's disk makes it.
            let empty = second.create(&orders(), log.topic_id(), settings(1)).unwrap();
            empty.set_stand_in(true).await.unwrap();
        }
        log.set_moving_to(Some(target)).unwrap();
        cluster.kill(1).await;
        cluster.run(1).await;
        until_in(&cluster, 1, DATA).await;
        let log = cluster.log_on(1);
        let found = (log.log_end_offset(), log.is_stand_in(), log.moving_to());
        assert_eq!(found, (Offset(20), true, None), "replaced: {is_target_replaced}");
    }
}

#[tokio::test]
async fn rule_salvage_log_dir_move_deletes_neither_its_longer_copy_nor_salvageable_segments() {
    let mut cluster = Cluster::start(1, TopicConfig { segment_bytes: 2_000, ..settings(1) }).await;
    cluster.create("orders", &[1]);
    cluster.until_leading(1).await;
    let log = cluster.log_on(1);
    while log.segment_count() < 4 {
        cluster.produce(1, 3, -1).await.unwrap();
    }
    let (missing, end) = (Arc::clone(&log.sealed_segments()[1]), log.log_end_offset());
    let second = cluster.node(1).second.clone().unwrap();
    let future =
        second.create_future_blocking(&orders(), log.topic_id(), settings(1), Offset(0)).unwrap();
    while future.copy_from(&log, 1 << 20).unwrap() > 0 {}
    second.checkpoint().await.unwrap();
    cluster.node(1).directory.checkpoint().await.unwrap();
    cluster.kill(1).await;
    cluster.machine(1).disk.remove_file(missing.path()).unwrap();
    cluster.change(None, &[]);
    cluster.run(1).await;
    let second = cluster.node(1).second.clone().unwrap();
    eventually("the copy to be set aside", || second.strays().unwrap().len() == 1).await;

    until_in(&cluster, 1, DATA).await;
    move_to(&cluster, 1, MORE).await.unwrap();
    let copied = || second.future(&orders()).map(|it| it.log_end_offset());
    eventually("a new copy to reach the gap", || copied() == Some(missing.base_offset())).await;
    assert!(lies_in(&cluster, 1).starts_with(DATA));
    cluster.recover(1);
    cluster.until_leading(1).await;
    until_in(&cluster, 1, MORE).await;
    assert_eq!(cluster.produce(1, 3, -1).await, Ok(end));
}
