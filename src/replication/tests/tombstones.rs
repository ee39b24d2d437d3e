//! Replicas of a compacted log that come too late for its tombstones (rule `tombstones`).

use std::io::IoSlice;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use super::cluster::{Cluster, eventually, records, settings};
use super::reading::{consumer, wanted};
use ottla_log::{Cleaning, Log, Mending, PassLimits, RemovedTombstones};
use ottla_record::BatchBuilder;
use ottla_storage::{Disk, OpenMode};
use ottla_topic_config::TopicConfig;
use ottla_types::clock::SystemClock;
use ottla_types::{Clock, ErrorCode, Offset};

/// Both replicas have the key `deleted`. Then node 2 is killed, and the leader gets the tombstone. Node 3 has no replica.
pub(super) async fn with_a_follower_that_is_away() -> Cluster {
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

pub(super) async fn send_away(cluster: &mut Cluster) {
    cluster.kill(2).await;
    cluster.fence(2);
    cluster.change(Some(1), &[1]);
    cluster.publish();
}

pub(super) fn write(cluster: &Cluster, key: &str, value: Option<&[u8]>) {
    cluster.orders_on(1).produce(keyed(key, value), 1).unwrap();
}

pub(super) fn keyed(key: &str, value: Option<&[u8]>) -> Bytes {
    let mut builder = BatchBuilder::new(Offset::ZERO);
    builder.push(SystemClock::new().wall(), Some(key.as_bytes()), value, &[]).unwrap();
    builder.build().unwrap()
}

/// The first pass removes the deleted record, and the second its tombstone.
pub(super) async fn compact(cluster: &Cluster) {
    begin_pass(cluster).await.step(u64::MAX).unwrap();
}

pub(super) async fn begin_pass(cluster: &Cluster) -> Cleaning {
    write(cluster, "other", Some(b"1"));
    cluster.until_same(&[1]).await;
    cluster.node(1).directory.checkpoint_blocking().unwrap();
    let limits =
        PassLimits { map_bytes: 1 << 16, load_factor: 0.9, read_bytes: 4 << 10, hash_key: [3, 4] };
    Cleaning::begin(&cluster.log_on(1), limits, SystemClock::new().wall()).unwrap()
}

pub(super) fn rot(cluster: &Cluster, node: i32, base: Offset) {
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

pub(super) fn offsets_on(cluster: &Cluster, node: i32) -> Vec<i64> {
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
    log.end_repair_blocking(0).unwrap();
    assert_eq!(error_at(0).await, ErrorCode::None);

    log.truncate_and_repair(log.log_end_offset()).await.unwrap();
    log.end_repair_blocking(0).expect_err("that repair began before the truncation");
    assert_eq!(error_at(0).await, ErrorCode::KafkaStorageError);
    log.read(Offset::ZERO, Offset(1), 1, true).expect_err("nor may a coordinator load it");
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
async fn log_that_was_never_compacted_is_repaired_whole_if_its_source_lacks_records() {
    // Node 1 has removed the record at 1, and no tombstone. It has the batch at 2 as it was written.
    for (base, expected) in [(1, &[0, 2, 3][..]), (2, &[0, 1, 2, 3])] {
        let mut cluster = with_a_follower_that_is_away().await;
        cluster.run(2).await;
        eventually("node 2 to be in sync", || cluster.isr().len() == 2).await;
        compact(&cluster).await;
        let (theirs, log) = (cluster.log_on(1), cluster.log_on(2));
        assert_eq!(theirs.removed_tombstones().end, Offset::ZERO);
        eventually("all to be committed", || log.high_watermark() == Offset(4)).await;
        cluster.node(2).directory.checkpoint_blocking().unwrap();
        log.set_config(settings(1));
        rot(&cluster, 2, Offset(base));
        eventually("the repair", || log.segments_to_mend().is_empty()).await;
        assert_eq!(offsets_on(&cluster, 2), expected, "corrupt at {base}");
        assert_eq!(log.compaction_basis() == theirs.compaction_basis(), base == 1);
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
