//! Topics that are deleted and created again, directories that fail, syncs before acknowledgements.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use super::cluster::{Cluster, batch, eventually, idempotent, orders, settings};
use crate::throttle::ThrottledReplicas;
use ottla_log::{AppendOrigin, LogOwner};
use ottla_storage::Disk;
use ottla_storage::testing::Held;
use ottla_topic_config::TopicConfig;
use ottla_types::{ErrorCode, LeaderEpoch, NodeId, Offset, TopicId, TopicPartition};

#[tokio::test]
async fn recreated_topic_begins_empty() {
    let mut cluster = Cluster::start(3, settings(1)).await;
    let old = cluster.create("orders", &[1, 2, 3]);
    cluster.until_leading(1).await;
    cluster.produce(1, 5, -1).await.unwrap();
    cluster.until_same(&[1, 2, 3]).await;
    let partition = cluster.orders_on(1);
    cluster.remove(old);
    let gone = || cluster.node(2).replicas.partition(&orders()).is_err();
    eventually("the topic to be gone", gone).await;
    let new = cluster.create("orders", &[1, 2, 3]);
    cluster.until_leading(1).await;
    assert_eq!(cluster.orders_on(1).topic_id(), new);
    assert_eq!(cluster.produce(1, 1, -1).await, Ok(Offset(0)));
    cluster.until_same(&[1, 2, 3]).await;
    let refused = partition.produce(batch(1), 1).map_err(|error| error.code);
    assert_eq!(refused, Err(ErrorCode::NotLeaderOrFollower), "the old one is closed");
}

#[tokio::test]
async fn topic_recreated_while_node_was_down_does_not_get_the_old_log() {
    let mut cluster = Cluster::start(3, settings(1)).await;
    let old = cluster.create("orders", &[1, 2, 3]);
    cluster.until_leading(1).await;
    cluster.produce(1, 5, -1).await.unwrap();
    cluster.until_same(&[1, 2, 3]).await;
    cluster.kill(3).await;
    cluster.remove(old);
    cluster.create("orders", &[1, 2, 3]);
    let fresh = || cluster.orders_on(1).log().log_end_offset() == Offset(0);
    eventually("the new topic", || {
        cluster.node(1).replicas.partition(&orders()).is_ok() && fresh()
    })
    .await;
    cluster.run(3).await;
    cluster.until_leading(1).await;
    assert_eq!(cluster.produce(1, 2, -1).await, Ok(Offset(0)));
    cluster.until_same(&[1, 2, 3]).await;
    assert_eq!(cluster.node(3).directory.strays().unwrap().len(), 1, "the old log is set aside");
}

#[tokio::test]
async fn logs_of_unknown_topics_are_set_aside_as_stray() {
    let mut cluster = Cluster::start(1, settings(1)).await;
    let old = cluster.create("orders", &[1]);
    cluster.until_leading(1).await;
    cluster.kill(1).await;
    cluster.remove(old);
    cluster.run(1).await;
    let node = cluster.node(1);
    node.replicas.applied().wait_for(|version| *version > 0).await.unwrap();
    assert_eq!(node.directory.logs().len(), 1, "not before it is asked for");
    node.replicas.set_strays_aside().await.unwrap();
    assert_eq!(node.directory.logs().len(), 0);
    assert_eq!(node.directory.strays().unwrap().len(), 1);
}

#[tokio::test]
async fn log_in_use_is_no_stray_while_its_replica_leaves_and_returns() {
    let cluster = Cluster::with_orders(1).await;
    cluster.produce(1, 5, -1).await.unwrap();
    cluster.until_same(&[1, 2, 3]).await;
    // Nothing yields in between, so node 3 applies both changes as one.
    cluster.reassign(&[1, 2]);
    cluster.node(3).replicas.set_strays_aside().await.unwrap();
    cluster.reassign(&[1, 2, 3]);
    assert_eq!(cluster.node(3).directory.strays().unwrap().len(), 0);
    cluster.produce(1, 5, -1).await.unwrap();
    cluster.until_same(&[1, 2, 3]).await;
}

#[tokio::test]
async fn stray_log_is_removed_only_if_the_metadata_shows_its_deletion_or_move() {
    let mut cluster = Cluster::start(2, settings(1)).await;
    cluster.form("ours");
    let ids = ["deleted", "earlier", "moved", "ahead"].map(|name| cluster.create(name, &[2]));
    cluster.remove(ids[0]);
    cluster.remove(ids[1]);
    let unheard = |number| TopicId(uuid::Uuid::from_u128(number));
    let node = cluster.node(1);
    for (name, topic_id, written_in, is_removed) in [
        ("deleted", ids[0], None, true),
        ("moved", ids[2], Some(0), true),
        // The metadata was restored from a backup, and has passed the log's offset since.
        ("unheard", unheard(900), None, false),
        ("earlier", unheard(901), Some(0), false),
        ("ahead", ids[3], Some(5), false),
    ] {
        let partition = TopicPartition::new(name, 0);
        let log = node.directory.create(&partition, topic_id, settings(1)).unwrap();
        log.set_owner(LogOwner { cluster_id: "ours".into(), metadata_offset: Offset(0) }).unwrap();
        if let Some(epoch) = written_in {
            log.append_as_leader(batch(1), LeaderEpoch(epoch), AppendOrigin::Client).unwrap();
        }
        node.replicas.set_strays_aside().await.unwrap();
        let strays = node.directory.strays().unwrap();
        let stray = strays.iter().find(|stray| stray.name.starts_with(name)).unwrap();
        assert_eq!(stray.since_ms.is_some(), is_removed, "{name}");
    }
}

#[tokio::test]
async fn only_replica_keeps_the_segments_behind_a_missing_first_one() {
    for loses_catalog in [false, true] {
        remove_first_segment_of_only_replica(false, loses_catalog).await;
    }
}

#[tokio::test]
async fn tiered_replica_keeps_its_log_start_when_its_first_segment_is_missing() {
    for loses_catalog in [false, true] {
        remove_first_segment_of_only_replica(true, loses_catalog).await;
    }
}

#[tokio::test]
async fn rule_deletion_lost_segments_and_catalog_do_not_pass_for_retention() {
    for deleted in [0, 1] {
        let config = TopicConfig { segment_bytes: 2_000, ..settings(1) };
        let mut cluster = Cluster::start(2, config).await;
        cluster.create("orders", &[1, 2]);
        cluster.until_leading(1).await;
        while cluster.log_on(1).segment_count() < 4 {
            cluster.produce(1, 3, -1).await.unwrap();
        }
        cluster.until_same(&[1, 2]).await;
        let first = cluster.log_on(2).sealed_segments().remove(deleted);
        let (start, path) = (first.base_offset(), first.path().to_owned());
        for node in [1, 2] {
            cluster.log_on(node).advance_log_start(start).await.unwrap();
        }
        cluster.kill(2).await;
        cluster.change(Some(1), &[1]);
        cluster.publish();
        cluster.machine(2).disk.remove_file(&path).unwrap();
        cluster.lose_catalog(2);
        cluster.run(2).await;
        eventually("node 2 to be in sync", || cluster.isr().len() == 2).await;
        assert_eq!(cluster.log_on(2).log_start_offset(), start);
        cluster.until_same(&[1, 2]).await;
    }
}

async fn remove_first_segment_of_only_replica(is_tiered: bool, loses_catalog: bool) {
    let mut cluster = Cluster::start(1, TopicConfig { segment_bytes: 2_000, ..settings(1) }).await;
    cluster.create("orders", &[1]);
    cluster.until_leading(1).await;
    while cluster.log_on(1).segment_count() < 3 {
        cluster.produce(1, 3, -1).await.unwrap();
    }
    let (folder, end) = (cluster.log_on(1).path().to_owned(), cluster.log_on(1).log_end_offset());
    cluster.node(1).directory.checkpoint().await.unwrap();
    cluster.kill(1).await;
    cluster.machine(1).disk.remove_file(&folder.join("00000000000000000000.log")).unwrap();
    if loses_catalog {
        cluster.lose_catalog(1);
    }
    cluster.configure("remote.storage.enable", &is_tiered.to_string());
    for _ in 0..2 {
        cluster.run(1).await;
        cluster.until_leading(1).await;
        let log = cluster.log_on(1);
        assert_eq!((log.segment_count(), log.log_end_offset()), (2, end));
        assert!(log.local_log_start_offset() > Offset(0));
        assert_eq!(log.log_start_offset() == Offset(0), is_tiered);
        cluster.node(1).directory.checkpoint().await.unwrap();
        cluster.kill(1).await;
    }
}

#[tokio::test]
async fn unclean_leader_keeps_the_later_segments_if_all_replicas_lack_the_first() {
    let mut cluster = Cluster::start(2, TopicConfig { segment_bytes: 2_000, ..settings(1) }).await;
    cluster.create("orders", &[1, 2]);
    cluster.until_leading(1).await;
    while cluster.log_on(1).segment_count() < 3 {
        cluster.produce(1, 3, -1).await.unwrap();
    }
    cluster.until_same(&[1, 2]).await;
    let end = cluster.log_on(1).log_end_offset();
    for node in [1, 2] {
        let first = cluster.log_on(node).path().join("00000000000000000000.log");
        cluster.node(node).directory.checkpoint().await.unwrap();
        cluster.kill(node).await;
        cluster.machine(node).disk.remove_file(&first).unwrap();
    }
    cluster.change(None, &[]);
    for node in [1, 2] {
        cluster.run(node).await;
        let is_hosted = || cluster.node(node).replicas.partition(&orders()).is_ok();
        eventually("the replica to be hosted", is_hosted).await;
        assert_eq!(cluster.log_on(node).log_end_offset(), Offset(0));
        assert_eq!(cluster.log_on(node).remains().unwrap().end(), end);
    }
    cluster.recover(2);
    cluster.until_leading(2).await;
    assert_eq!(cluster.produce(2, 3, -1).await, Ok(end));
    cluster.until_same(&[1, 2]).await;
    assert!(cluster.log_on(1).log_start_offset() > Offset(0));
}

#[tokio::test]
async fn rule_salvage_follower_copies_the_gap_and_keeps_its_own_files_aside() {
    let mut cluster = Cluster::start(2, TopicConfig { segment_bytes: 2_000, ..settings(1) }).await;
    cluster.create("orders", &[1, 2]);
    cluster.until_leading(1).await;
    while cluster.log_on(1).segment_count() < 4 {
        cluster.produce(1, 3, -1).await.unwrap();
    }
    cluster.until_same(&[1, 2]).await;
    let end = cluster.log_on(1).log_end_offset();
    for node in [1, 2] {
        let second = cluster.log_on(node).sealed_segments()[1].path().to_owned();
        cluster.node(node).directory.checkpoint().await.unwrap();
        cluster.kill(node).await;
        cluster.machine(node).disk.remove_file(&second).unwrap();
    }
    cluster.recover(2);
    for node in [1, 2] {
        cluster.run(node).await;
    }
    cluster.until_leading(2).await;
    assert_eq!(cluster.produce(2, 3, -1).await, Ok(end));
    eventually("node 1 to be in sync", || cluster.isr().len() == 2).await;
    cluster.until_same(&[1, 2]).await;
    let follower = cluster.log_on(1);
    assert_eq!(follower.log_start_offset(), Offset(0));
    eventually("its files to be set aside for good", || !follower.has_salvageable()).await;
    let files = cluster.machine(1).disk.list(follower.path()).unwrap();
    assert_eq!(files.iter().filter(|it| it.name.ends_with(".damaged")).count(), 2, "{files:?}");
}

#[tokio::test]
async fn committed_records_that_a_new_leader_lacks_are_set_aside() {
    let mut cluster = Cluster::start(2, settings(1)).await;
    cluster.create("orders", &[1, 2]);
    cluster.until_leading(1).await;
    cluster.produce(1, 3, -1).await.unwrap();
    cluster.kill(2).await;
    cluster.change(Some(1), &[1]);
    cluster.publish();
    let kept = cluster.log_on(1).size_bytes();
    cluster.produce(1, 3, -1).await.unwrap();
    let (log, disk) = (cluster.log_on(1), cluster.machine(1).disk.clone());
    let written = disk.read(&log.path().join("00000000000000000000.log")).unwrap();
    cluster.recover(2);
    cluster.run(2).await;
    eventually("the truncation", || log.log_end_offset() == Offset(3)).await;
    let mut files = disk.list(log.path()).unwrap();
    files.retain(|file| file.name.ends_with(".damaged"));
    assert_eq!(files.len(), 1, "{files:?}");
    let aside = disk.read(&log.path().join(&files[0].name)).unwrap();
    assert_eq!(aside, written[usize::try_from(kept).unwrap()..]);
}

#[tokio::test]
async fn a_failed_disk_takes_its_replicas_offline() {
    let cluster = Cluster::with_orders(1).await;
    cluster.produce(1, 1, -1).await.unwrap();
    cluster.machine(1).disk.set_broken(true);
    let refused = cluster.orders_on(1).produce(batch(1), 1).map_err(|error| error.code);
    assert_eq!(refused, Err(ErrorCode::KafkaStorageError));
    let gone = || cluster.node(1).replicas.partition(&orders()).map(|_| ());
    eventually("the replica to be offline", || gone() == Err(ErrorCode::KafkaStorageError)).await;
}

#[tokio::test]
async fn with_flush_messages_1_nothing_unsynced_is_acknowledged() {
    let settings = TopicConfig { flush_before_ack: true, ..settings(3) };
    let mut cluster = Cluster::start(3, settings).await;
    cluster.create("orders", &[1, 2, 3]);
    cluster.until_leading(1).await;
    for acks in [1, -1] {
        cluster.produce(1, 3, acks).await.unwrap();
        let end = cluster.log_on(1).log_end_offset();
        assert_eq!(cluster.log_on(1).flushed_offset(), end, "acks={acks}");
    }
    let end = cluster.log_on(1).log_end_offset();
    for node in [2, 3] {
        assert_eq!(cluster.log_on(node).flushed_offset(), end, "node {node}");
    }
}

#[tokio::test]
async fn rule_acks_high_watermark_waits_for_the_leaders_sync_with_flush_messages_1() {
    for replicas in [&[1][..], &[1, 2]] {
        let settings = TopicConfig { flush_before_ack: true, ..settings(1) };
        let mut cluster = Cluster::start(2, settings).await;
        cluster.create("orders", replicas);
        cluster.until_leading(1).await;
        let (leader, log) = (cluster.orders_on(1), cluster.log_on(1));
        for _ in 0..2 {
            cluster.machine(1).offload.hold(Held::All);
            let produced = leader.produce(batch(3), 0).unwrap();
            let end = produced.next_offset;
            let is_copied =
                || leader.describe().followers.iter().all(|it| it.log_end_offset == end);
            eventually("the followers to have the records", is_copied).await;
            assert_eq!(log.high_watermark(), produced.base_offset);
            cluster.machine(1).offload.release();
            eventually("the high watermark", || log.high_watermark() == end).await;
        }
        let produced = leader.produce(batch(3), 1).unwrap();
        log.flush_blocking().unwrap();
        assert_eq!(leader.committed(&produced), Some(Ok(())));
        assert_eq!(log.high_watermark() == produced.next_offset, replicas.len() == 1);
    }
}

#[tokio::test]
async fn rule_acks_new_leader_acknowledges_a_retry_only_once_the_old_one_reports_its_sync() {
    let settings = TopicConfig { flush_before_ack: true, ..settings(1) };
    let mut cluster = Cluster::start(2, settings).await;
    cluster.create("orders", &[1, 2]);
    cluster.until_leading(1).await;
    let end = cluster.orders_on(1).produce(idempotent(7, 0, 3), -1).unwrap().next_offset;
    eventually("the high watermark at node 2", || cluster.log_on(2).high_watermark() == end).await;
    cluster.change(Some(2), &[1, 2]);
    cluster.publish_to(2);
    cluster.until_leading(2).await;

    let partition = cluster.orders_on(2);
    let retry = partition.produce(idempotent(7, 0, 3), -1).unwrap();
    assert!(retry.duplicate);
    assert_eq!(partition.committed_in_epoch(retry.leader_epoch), Ok(Offset(0)));
    let wait = vec![(partition, retry)];
    let mut waiting = pin!(cluster.node(2).replicas.wait_committed(wait, Duration::from_secs(10)));
    assert!(futures::poll!(&mut waiting).is_pending(), "node 1 has not fetched yet");
    cluster.publish();
    assert_eq!(waiting.await, [Ok(())]);
    assert_eq!(cluster.log_on(1).flushed_offset(), end);
}

#[tokio::test]
async fn waiting_write_is_synced_if_flush_messages_becomes_1() {
    let cluster = Cluster::with_orders(3).await;
    let partition = cluster.orders_on(1);
    let produced = partition.produce(batch(3), -1).unwrap();
    let wait = vec![(Arc::clone(&partition), produced)];
    let mut waiting = pin!(cluster.node(1).replicas.wait_committed(wait, Duration::from_secs(10)));
    assert!(futures::poll!(&mut waiting).is_pending(), "the followers have not run yet");
    let flushing = TopicConfig { flush_before_ack: true, ..settings(3) };
    let image = cluster.node(1).replicas.image();
    let throttled = ThrottledReplicas::of(&image, image.topic("orders").unwrap(), NodeId(1));
    partition.configure(&flushing, &throttled);
    assert_eq!(waiting.await, [Ok(())]);
    assert_eq!(cluster.log_on(1).flushed_offset(), produced.next_offset);
}

#[tokio::test]
async fn changed_min_insync_replicas_reaches_the_leader() {
    let cluster = Cluster::with_orders(1).await;
    cluster.change(Some(1), &[1]);
    cluster.controller_refuses(Some(ErrorCode::IneligibleReplica));
    cluster.publish();
    eventually("the leader to be alone", || cluster.orders_on(1).describe().isr.len() == 1).await;
    cluster.configure("min.insync.replicas", "2");
    let refused = || {
        let produced = cluster.orders_on(1).produce(batch(1), -1);
        produced.is_err_and(|error| error.code == ErrorCode::NotEnoughReplicas)
    };
    eventually("the new minimum", refused).await;
}

#[tokio::test]
async fn many_partitions_are_led_and_replicated_at_once() {
    let mut cluster = Cluster::start(3, settings(2)).await;
    cluster.create("orders", &[1, 2, 3]);
    for topic in 0..40 {
        let replicas = [[1, 2, 3], [2, 3, 1], [3, 1, 2]][topic % 3];
        cluster.create(&format!("topic-{topic}"), &replicas);
    }
    let led = |node: i32| {
        let partitions = cluster.node(node).replicas.online();
        partitions.iter().filter(|partition| partition.leading_epoch().is_ok()).count()
    };
    eventually("everything to be led", || led(1) + led(2) + led(3) == 41).await;
    let mut waits = Vec::new();
    for partition in cluster.node(1).replicas.online() {
        if let Ok(produced) = partition.produce(batch(3), -1) {
            waits.push((partition, produced));
        }
    }
    assert_eq!(waits.len(), led(1));
    let replicas = &cluster.node(1).replicas;
    let results = replicas.wait_committed(waits, Duration::from_secs(10)).await;
    assert!(results.iter().all(Result::is_ok), "{results:?}");
}
