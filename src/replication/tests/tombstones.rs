//! Replicas of a compacted log that come too late for its tombstones (rule `tombstones`).

use std::io::IoSlice;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use super::cluster::{Cluster, eventually, records, settings};
use super::reading::{consumer, wanted};
use ottla_log::{Cleaning, Log, Mending, PassLimits, RemovedTombstones};
use ottla_record::BatchBuilder;
use ottla_storage::{Disk, OpenMode};
use ottla_topic_config::TopicConfig;
use ottla_types::clock::SystemClock;
use ottla_types::{Clock, ErrorCode, Offset};

/// Both replicas have the key `deleted`. Then node 2 is killed, and the leader gets the tombstone. Node 3 has no replica.
async fn with_a_follower_that_is_away() -> Cluster {
    let config = TopicConfig {
        segment_bytes: 100,
        cleanup_compact: true,
        cleanup_delete: false,
        delete_retention: Duration::ZERO,
        ..settings(1)
    };
    let mut cluster = Cluster::start(3, config).await;
    cluster.create("orders", &[1, 2]);
    cluster.until_leading(1).await;
    write(&cluster, "kept", Some(b"1"));
    write(&cluster, "deleted", Some(b"1"));
    cluster.until_same(&[1, 2]).await;
    send_away(&mut cluster).await;
    write(&cluster, "deleted", None);
    cluster
}

async fn send_away(cluster: &mut Cluster) {
    cluster.kill(2).await;
    cluster.fence(2);
    cluster.change(Some(1), &[1]);
    cluster.publish();
}

fn write(cluster: &Cluster, key: &str, value: Option<&[u8]>) {
    let mut builder = BatchBuilder::new(Offset::ZERO);
    builder.push(SystemClock::new().wall(), Some(key.as_bytes()), value, &[]).unwrap();
    cluster.orders_on(1).produce(builder.build().unwrap(), 1).unwrap();
}

/// The first pass removes the deleted record, and the second its tombstone.
async fn compact(cluster: &Cluster) {
    begin_pass(cluster).await.step(u64::MAX).unwrap();
}

async fn begin_pass(cluster: &Cluster) -> Cleaning {
    write(cluster, "other", Some(b"1"));
    cluster.until_same(&[1]).await;
    cluster.node(1).directory.checkpoint_blocking().unwrap();
    let limits =
        PassLimits { map_bytes: 1 << 16, load_factor: 0.9, read_bytes: 4 << 10, hash_key: [3, 4] };
    Cleaning::begin(&cluster.log_on(1), limits, SystemClock::new().wall()).unwrap()
}

fn rot(cluster: &Cluster, node: i32, base: Offset) {
    let log = cluster.log_on(node);
    let path = log.path().join(format!("{:020}.log", base.0));
    let file = cluster.machine(node).disk.open(&path, OpenMode::Write).unwrap();
    file.write_at(&[IoSlice::new(b"rot")], 30).unwrap();
    let mut check = log.verify_segment(base).unwrap();
    while check.step(1_000) > 0 {}
    assert_eq!(check.conclude().unwrap().len(), 1);
}

/// One step of a repair from a replica that has compacted the whole segment away.
fn replace_by_nothing(log: &Arc<Log>, base: Offset) {
    let mut mending = Mending::begin(&log.verify_segment(base).unwrap()).unwrap();
    mending.note_removed(RemovedTombstones::default());
    mending.finish().unwrap();
}

fn offsets_on(cluster: &Cluster, node: i32) -> Vec<i64> {
    records(&cluster.log_on(node)).iter().map(|(_, record)| record.offset.0).collect()
}

#[tokio::test]
async fn rule_tombstones_follower_that_would_miss_one_copies_the_log_again() {
    let mut cluster = with_a_follower_that_is_away().await;
    compact(&cluster).await;
    compact(&cluster).await;
    cluster.run(2).await;
    eventually("node 2 to be in sync", || cluster.isr().len() == 2).await;
    assert_eq!(offsets_on(&cluster, 2), [0, 3, 4]);
    assert_eq!(cluster.log_on(2).removed_tombstones(), cluster.log_on(1).removed_tombstones());

    cluster.node(2).directory.checkpoint_blocking().unwrap();
    let files = cluster.machine(2).disk.list(Path::new("/data/orders-0")).unwrap();
    assert!(!files.iter().any(|file| file.name.ends_with(".damaged")), "{files:?}");
}

#[tokio::test]
async fn rule_tombstones_follower_keeps_its_log_while_the_leader_has_them_all() {
    let mut cluster = with_a_follower_that_is_away().await;
    compact(&cluster).await;
    assert_eq!(offsets_on(&cluster, 1), [0, 2, 3]);
    cluster.run(2).await;
    eventually("node 2 to be in sync", || cluster.isr().len() == 2).await;
    assert_eq!(offsets_on(&cluster, 2), [0, 1, 2, 3]);
}

#[tokio::test]
async fn follower_gets_back_what_it_compacted_for_records_that_an_unclean_election_loses() {
    for is_interrupted in [false, true] {
        let mut cluster = with_a_follower_that_is_away().await;
        let mut pass = begin_pass(&cluster).await;
        while pass.cleaned().records.read == pass.cleaned().records.kept {
            pass.step(1).unwrap();
        }
        if !is_interrupted {
            pass.step(u64::MAX).unwrap();
        }
        drop(pass);
        assert_eq!(offsets_on(&cluster, 1), [0, 2, 3]);
        assert_eq!(cluster.log_on(1).compacted_to() == Offset::ZERO, is_interrupted);
        cluster.change(Some(2), &[2]);
        cluster.run(2).await;
        cluster.publish();
        eventually("node 1 to be in sync", || cluster.isr().len() == 2).await;
        assert_eq!(offsets_on(&cluster, 1), [0, 1], "interrupted: {is_interrupted}");
    }
}

#[tokio::test]
async fn copy_of_a_compacted_log_gets_what_it_lacks_for_records_that_an_unclean_election_loses() {
    let mut cluster = with_a_follower_that_is_away().await;
    compact(&cluster).await;
    cluster.add_replica(3);
    cluster.until_same(&[1, 3]).await;
    assert_eq!(offsets_on(&cluster, 3), [0, 2, 3]);
    cluster.change(Some(2), &[2]);
    cluster.run(2).await;
    cluster.publish();
    eventually("all to be in sync", || cluster.isr().len() == 3).await;
    assert_eq!(offsets_on(&cluster, 3), [0, 1]);
}

#[tokio::test]
async fn follower_only_truncates_if_an_unclean_election_loses_records_of_its_active_segment() {
    let mut cluster = with_a_follower_that_is_away().await;
    cluster.until_same(&[1]).await;
    cluster.change(Some(2), &[2]);
    cluster.run(2).await;
    cluster.publish();
    eventually("node 1 to be in sync", || cluster.isr().len() == 2).await;
    assert_eq!(offsets_on(&cluster, 1), [0, 1]);
    let files = cluster.machine(1).disk.list(Path::new("/data/orders-0")).unwrap();
    assert!(!files.iter().any(|file| file.name.contains("outdated")), "{files:?}");
}

#[tokio::test]
async fn follower_does_not_empty_its_compacted_log_while_it_may_be_elected() {
    for is_in_isr in [true, false] {
        let mut cluster = with_a_follower_that_is_away().await;
        compact(&cluster).await;
        cluster.change(Some(2), &[1, 2]);
        if !is_in_isr {
            cluster.leave_eligible(&[1]);
        }
        cluster.run(2).await;
        eventually("the truncation", || cluster.log_on(1).log_end_offset() == Offset(2)).await;
        assert_eq!(offsets_on(&cluster, 1), [0], "in the ISR: {is_in_isr}");
    }
}

#[tokio::test]
async fn rule_tombstones_half_repaired_log_serves_nothing_below_them() {
    let cluster = with_a_follower_that_is_away().await;
    compact(&cluster).await;
    compact(&cluster).await;
    let log = cluster.log_on(1);
    rot(&cluster, 1, Offset(2));
    let error_at = async |offset| {
        cluster.node(1).replicas.fetch(consumer(wanted(offset), Duration::ZERO)).await[0].error
    };
    assert_eq!(error_at(0).await, ErrorCode::None, "no repair has begun");
    replace_by_nothing(&log, Offset(1));
    assert_eq!(
        [error_at(0).await, error_at(3).await],
        [ErrorCode::KafkaStorageError, ErrorCode::None]
    );
    replace_by_nothing(&log, Offset(2));
    assert_eq!(
        error_at(0).await,
        ErrorCode::KafkaStorageError,
        "the repair goes on without any damage"
    );
    log.end_repair_blocking().unwrap();
    assert_eq!(error_at(0).await, ErrorCode::None);
}

#[tokio::test]
async fn rule_tombstones_log_that_is_no_longer_compacted_is_repaired_whole() {
    // Node 1 has removed the record at 1 and its tombstone at 2, and node 2 has both.
    for (node, base, expected) in [(1, 1, &[0, 1, 2, 3, 4][..]), (2, 2, &[0, 3, 4])] {
        let mut cluster = with_a_follower_that_is_away().await;
        cluster.run(2).await;
        eventually("node 2 to be in sync", || cluster.isr().len() == 2).await;
        compact(&cluster).await;
        compact(&cluster).await;
        let log = cluster.log_on(node);
        eventually("all to be committed", || log.high_watermark() == Offset(5)).await;
        cluster.node(node).directory.checkpoint_blocking().unwrap();
        log.set_config(settings(1));
        rot(&cluster, node, Offset(base));
        eventually("the repair", || log.segments_to_mend().is_empty()).await;
        assert_eq!(offsets_on(&cluster, node), expected);
    }
}

#[tokio::test]
async fn rule_tombstones_half_done_repair_is_completed_although_no_damage_is_left() {
    let mut cluster = with_a_follower_that_is_away().await;
    cluster.run(2).await;
    cluster.until_same(&[1, 2]).await;
    cluster.node(2).directory.checkpoint_blocking().unwrap();
    let log = cluster.log_on(2);
    replace_by_nothing(&log, Offset(1));
    cluster.node(2).replicas.mend(&cluster.orders_on(2)).await;
    assert_eq!((offsets_on(&cluster, 2), log.segments_to_mend()), (vec![0, 1, 2], vec![]));
}
