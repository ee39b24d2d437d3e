//! Mirrored partitions: only their source writes, until they are sealed and promoted. The test is the source.

use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;

use super::cluster::{Cluster, POLLING, batch, eventually, idempotent, orders, settings};
use super::tombstones::{offsets_on, rot};
use crate::{MirrorError, MirrorPosition, Sealing, SourceRecords};
use ottla_log::{AppendOrigin, UnfitBatch};
use ottla_metadata::{MetadataRecord, MirrorPhase, MirrorRecord, MirroredTopic};
use ottla_record::{BatchBuilder, EndTransactionMarker, TransactionEnd, assign};
use ottla_types::{
    ErrorCode, LeaderEpoch, Offset, ProducerEpoch, ProducerId, ProducerIdAndEpoch, TimestampMs,
};

/// Three nodes with the mirrored topic `orders`, led by node 1.
async fn mirroring(min_isr: usize) -> Cluster {
    let mut cluster = Cluster::start(3, settings(min_isr)).await;
    (1..=3).for_each(|node| cluster.withhold_from(node));
    cluster.create("orders", &[1, 2, 3]);
    set_phase(&cluster, MirrorPhase::Mirroring);
    cluster.withhold_no_more();
    cluster.until_leading(1).await;
    cluster
}

/// Publishes a phase, and returns the version of the metadata.
fn set_phase(cluster: &Cluster, phase: MirrorPhase) -> u64 {
    {
        let mut image = cluster.controller.image.lock();
        let topic_id = image.topic("orders").unwrap().id;
        let topic = MirroredTopic {
            diverged: [].into(),
            source_cluster_id: "old".to_owned(),
            source_topic: "orders".into(),
            source_topic_id: None,
            phase,
        };
        image.mirrors.topics.insert(topic_id, Arc::new(topic));
    }
    // Any record gives the image a new version.
    cluster.configure("retention.ms", "-1");
    cluster.controller.image.lock().version()
}

/// Publishes a phase, and waits until `node` has applied it.
pub(super) async fn enter(cluster: &Cluster, node: i32, phase: MirrorPhase) {
    let version = set_phase(cluster, phase);
    let applied = cluster.node(node).replicas.applied();
    eventually("the phase to be applied", || *applied.borrow() >= version).await;
}

fn promoted(end: i64) -> MirrorPhase {
    MirrorPhase::Promoted { ends: vec![Offset(end)] }
}

/// The answer of a source that begins at `log_start`, and has one batch at `offset`.
pub(super) fn answer(log_start: i64, offset: i64, batch: Bytes) -> SourceRecords {
    let mut bytes = batch.to_vec();
    assign(&mut bytes, Offset(offset), LeaderEpoch(41), None).unwrap();
    SourceRecords {
        fetch_offset: Offset(offset.max(log_start)),
        records: bytes.into(),
        log_start: Offset(log_start),
        high_watermark: Offset(i64::MAX),
    }
}

pub(super) async fn mirror(
    cluster: &Cluster,
    node: i32,
    fetched: &SourceRecords,
) -> Result<MirrorPosition, MirrorError> {
    let partition = cluster.orders_on(node);
    partition.append_mirrored(partition.current_leader().leader_epoch, fetched).await
}

async fn sealed(cluster: &Cluster, node: i32) -> Sealing {
    let partition = cluster.orders_on(node);
    let ask = async || partition.seal().await.ok().filter(|it| *it != Sealing::Replicating);
    POLLING.until("the sealing", ask).await
}

fn transactional(id: i64) -> Bytes {
    let builder = BatchBuilder::new(Offset::ZERO).transactional();
    let mut builder = builder.producer(ProducerId(id), ProducerEpoch(3), 0);
    builder.push(TimestampMs(1), None, Some(b"open"), &[]).unwrap();
    builder.build().unwrap()
}

/// Produces the batch of producer 7 with that sequence number. Returns its offset, and whether it was a duplicate.
fn produce(cluster: &Cluster, node: i32, sequence: i32) -> (i64, bool) {
    let produced = cluster.orders_on(node).produce(idempotent(7, sequence, 1), 1).unwrap();
    (produced.base_offset.0, produced.duplicate)
}

#[tokio::test]
async fn leader_knows_since_when_it_has_appended_without_a_gap_only_in_its_epoch() {
    let cluster = mirroring(2).await;
    let leader = cluster.orders_on(1);
    let epoch = leader.current_leader().leader_epoch;
    for (offset, from) in [(0, 0), (1, 0), (3, 4), (4, 4)] {
        let fetched = SourceRecords { fetch_offset: Offset::ZERO, ..answer(0, offset, batch(1)) };
        mirror(&cluster, 1, &fetched).await.unwrap();
        assert_eq!(leader.gapless_from(epoch), Offset(from), "after {offset}");
    }
    assert_eq!(leader.gapless_from(LeaderEpoch(epoch.0 + 1)), Offset(5));
}

#[tokio::test]
async fn corrupt_batch_beside_a_gap_of_the_source_is_repaired() {
    for offsets in [[5, 6], [0, 6]] {
        let cluster = mirroring(3).await;
        for offset in offsets {
            let fetched =
                SourceRecords { fetch_offset: Offset::ZERO, ..answer(0, offset, batch(1)) };
            mirror(&cluster, 1, &fetched).await.unwrap();
        }
        cluster.until_same(&[1, 2, 3]).await;
        let log = cluster.log_on(2);
        eventually("all to be committed", || log.high_watermark() == Offset(7)).await;
        cluster.node(2).directory.checkpoint_blocking().unwrap();
        rot(&cluster, 2, Offset::ZERO);
        eventually("the repair", || {
            cluster.node(2).directory.checkpoint_blocking().unwrap();
            log.segments_to_mend().is_empty()
        })
        .await;
        assert_eq!(offsets_on(&cluster, 2), offsets);
    }
}

/// Only node 1 gets the offsets 1 to 5. Node 2 leads next, and the source sends it `fetched`. Node 3 copies that, and leads.
async fn tail_after_two_elections(fetched: SourceRecords) -> Cluster {
    let mut cluster = mirroring(1).await;
    mirror(&cluster, 1, &answer(0, 0, batch(1))).await.unwrap();
    cluster.until_same(&[1, 2, 3]).await;
    cluster.kill(2).await;
    cluster.kill(3).await;
    mirror(&cluster, 1, &answer(0, 1, batch(5))).await.unwrap();
    cluster.kill(1).await;
    cluster.fence(1);
    cluster.run(2).await;
    cluster.run(3).await;
    for leader in [2, 3] {
        cluster.change(Some(leader), &[2, 3]);
        cluster.publish();
        cluster.until_leading(leader).await;
        if leader == 2 {
            // Until then it cannot empty its log for a gap, and has its fetcher ask again.
            eventually("the commit", || cluster.log_on(2).high_watermark() == Offset(1)).await;
            mirror(&cluster, 2, &fetched).await.unwrap();
            cluster.until_same(&[2, 3]).await;
        }
    }
    cluster.run(1).await;
    eventually("node 1 to join", || cluster.isr().len() == 3).await;
    cluster
}

#[tokio::test]
async fn rule_ends_follower_drops_a_tail_that_ends_in_a_gap_of_the_source() {
    for offset in [9, 3 << 40] {
        let compacted = SourceRecords { fetch_offset: Offset(1), ..answer(0, offset, batch(1)) };
        let cluster = tail_after_two_elections(compacted).await;
        assert_eq!(offsets_on(&cluster, 1), [0, offset]);
    }
}

#[tokio::test]
async fn rule_ends_follower_drops_a_tail_that_ends_among_offsets_that_the_source_has_deleted() {
    let cluster = tail_after_two_elections(answer(9, 9, batch(1))).await;
    assert_eq!(offsets_on(&cluster, 1), [9]);
}

#[tokio::test]
async fn rule_mirrors_only_the_source_writes_and_only_through_the_leader() {
    let cluster = mirroring(2).await;
    let (leader, fetched) = (cluster.orders_on(1), answer(0, 0, transactional(7)));
    let stale = leader.append_mirrored(LeaderEpoch(1), &fetched).await;
    assert_eq!(stale, Err(MirrorError::NotLeader));
    assert_eq!(mirror(&cluster, 1, &fetched).await.unwrap().log_end, Offset(1));
    cluster.until_same(&[1, 2, 3]).await;
    assert_eq!(mirror(&cluster, 2, &fetched).await, Err(MirrorError::NotLeader));
    assert_eq!(cluster.produce(2, 1, 1).await, Err(ErrorCode::NotLeaderOrFollower));

    let refused = leader.produce(batch(1), -1).unwrap_err();
    assert_eq!(refused.code, ErrorCode::PolicyViolation);
    assert!(refused.message.contains("`ottla mirror promote`"), "{refused}");
    let other = ProducerIdAndEpoch::new(8, 0);
    assert_eq!(leader.begin_verification(other), Ok(None));
    let marker = EndTransactionMarker { committed: true, coordinator_epoch: LeaderEpoch(0) };
    let end =
        TransactionEnd { producer: ProducerIdAndEpoch::new(7, 3), marker, raises_epoch: false };
    let ended = leader.end_transaction(&end, TimestampMs(1)).unwrap();
    assert_eq!(leader.committed(&ended), Some(Ok(())));
    assert_eq!(leader.open_transactions(), [(ProducerId(7), Offset(0))], "it is the source's");
    assert_eq!(leader.log().log_end_offset(), Offset(1));
}

#[tokio::test]
async fn rule_mirrors_every_replica_follows_the_sources_log_start() {
    let cluster = mirroring(3).await;
    cluster.configure("cleanup.policy", "compact");
    mirror(&cluster, 1, &answer(0, 0, transactional(7))).await.unwrap();
    let far = 3 << 40;
    let emptied = SourceRecords {
        fetch_offset: Offset(50),
        records: Bytes::new(),
        log_start: Offset(50),
        high_watermark: Offset(50),
    };
    for (fetched, end) in [(emptied, 50), (answer(far + 2, far, batch(5)), far + 5)] {
        let start = fetched.log_start;
        let ask =
            async || mirror(&cluster, 1, &fetched).await.ok().filter(|it| it.log_start == start);
        POLLING.until("the leader's start to move", ask).await;
        let has_followed = |node| {
            let Ok(partition) = cluster.node(node).replicas.partition(&orders()) else {
                return false;
            };
            let log = partition.log();
            (log.log_start_offset(), log.last_stable_offset()) == (start, Offset(end))
        };
        eventually("all to follow", || (1..=3).all(has_followed)).await;
    }
}

/// A mirror whose offsets 0 to 4 are committed.
async fn with_five_records() -> Cluster {
    let cluster = mirroring(3).await;
    mirror(&cluster, 1, &answer(0, 0, batch(5))).await.unwrap();
    eventually("the commit", || cluster.log_on(1).high_watermark() == Offset(5)).await;
    cluster
}

#[tokio::test]
async fn rule_mirrors_response_that_shows_a_difference_deletes_nothing() {
    for source_start in [5, 6] {
        let cluster = with_five_records().await;
        let refused = mirror(&cluster, 1, &answer(source_start, 4, batch(3))).await;
        let is_overlap = matches!(refused, Err(MirrorError::Unfit(UnfitBatch::Overlaps { .. })));
        assert!(is_overlap, "{refused:?}");
        enter(&cluster, 1, MirrorPhase::Sealing { seal: 1, is_forced: true }).await;
        sealed(&cluster, 1).await;
        assert_eq!(cluster.log_on(1).log_start_offset(), Offset::ZERO);
    }
}

#[tokio::test]
async fn rule_mirrors_deposed_leader_does_not_follow_the_sources_log_start() {
    let cluster = with_five_records().await;
    *cluster.node(1).world.is_deposed.lock() = true;
    let fetched = answer(5, 5, batch(1));
    assert_eq!(mirror(&cluster, 1, &fetched).await, Err(MirrorError::NotLeader));
    assert_eq!(cluster.log_on(1).log_start_offset(), Offset::ZERO);
    *cluster.node(1).world.is_deposed.lock() = false;
    assert_eq!(mirror(&cluster, 1, &fetched).await.unwrap().log_start, Offset(5));
}

#[tokio::test]
async fn rule_mirrors_a_leader_stays_near_its_high_watermark_and_off_a_full_disk() {
    let mut cluster = mirroring(1).await;
    cluster.kill(2).await;
    cluster.kill(3).await;
    let mut large = BatchBuilder::new(Offset::ZERO);
    large.push(TimestampMs(1), None, Some(&vec![0; 9 << 20]), &[]).unwrap();
    let large = large.build().unwrap();
    for (offset, has_room) in [(0, true), (1, false)] {
        let position = mirror(&cluster, 1, &answer(0, offset, large.clone())).await.unwrap();
        assert_eq!(position.has_room, has_room);
    }
    cluster.change(Some(1), &[1]);
    cluster.publish();
    let leader = cluster.orders_on(1);
    eventually("room", || leader.mirror_position().unwrap().has_room).await;

    cluster.machine(1).disk.set_capacity(Some(1 << 20));
    let refused = mirror(&cluster, 1, &answer(0, 2, large)).await.unwrap_err();
    assert!(refused.to_string().contains("is full"), "{refused}");
    let position = leader.mirror_position().unwrap();
    assert_eq!((position.log_end, position.has_room), (Offset(2), false));
}

#[tokio::test]
async fn rule_promotion_a_sealed_partition_takes_nothing_and_aborts_only_if_forced() {
    let cluster = mirroring(2).await;
    mirror(&cluster, 1, &answer(0, 0, transactional(7))).await.unwrap();
    assert_eq!(cluster.orders_on(1).seal().await, Err(MirrorError::NotMirroring));
    enter(&cluster, 1, MirrorPhase::Sealing { seal: 1, is_forced: false }).await;
    let next = answer(0, 1, transactional(8));
    assert_eq!(mirror(&cluster, 1, &next).await, Err(MirrorError::NotMirroring));
    assert_eq!(cluster.produce(1, 1, 1).await, Err(ErrorCode::PolicyViolation));
    assert_eq!(sealed(&cluster, 1).await, Sealing::TransactionsOpen { count: 1 });

    enter(&cluster, 1, MirrorPhase::Mirroring).await;
    mirror(&cluster, 1, &next).await.unwrap();
    enter(&cluster, 1, MirrorPhase::Sealing { seal: 2, is_forced: true }).await;
    for _ in 0..2 {
        let expected = Sealing::Sealed { seal: 2, leader_epoch: LeaderEpoch(0), end: Offset(4) };
        assert_eq!(sealed(&cluster, 1).await, expected);
    }
    assert_eq!(cluster.log_on(1).last_stable_offset(), Offset(4));
    enter(&cluster, 1, promoted(4)).await;
    assert_eq!(mirror(&cluster, 1, &next).await, Err(MirrorError::NotMirroring));
    assert_eq!(produce(&cluster, 1, 0), (4, false));
}

#[tokio::test]
async fn rule_promotion_no_end_is_reported_while_an_in_sync_replica_may_hold_more() {
    let mut cluster = mirroring(2).await;
    mirror(&cluster, 1, &answer(0, 0, batch(2))).await.unwrap();
    cluster.until_same(&[1, 2, 3]).await;
    // Node 1 goes on as if it led, while node 2 has taken its place.
    cluster.withhold_from(1);
    cluster.change(Some(2), &[1, 2, 3]);
    enter(&cluster, 2, MirrorPhase::Sealing { seal: 1, is_forced: true }).await;
    mirror(&cluster, 1, &answer(0, 2, transactional(7))).await.unwrap();
    assert_eq!(cluster.log_on(2).high_watermark(), Offset(2));
    cluster.kill(3).await;
    cluster.change(Some(2), &[1, 2]);
    enter(&cluster, 2, MirrorPhase::Sealing { seal: 1, is_forced: true }).await;
    assert_eq!(cluster.orders_on(2).seal().await, Ok(Sealing::Replicating));
    cluster.withhold_no_more();
    let expected = Sealing::Sealed { seal: 1, leader_epoch: LeaderEpoch(1), end: Offset(2) };
    assert_eq!(sealed(&cluster, 2).await, expected);
    assert_eq!(cluster.log_on(1).log_end_offset(), Offset(2));
}

#[tokio::test]
async fn rule_promotion_late_restarted_and_moved_replicas_take_no_batch_for_a_duplicate() {
    let mut cluster = mirroring(1).await;
    for sequence in 0..4 {
        let fetched = answer(0, i64::from(sequence), idempotent(7, sequence, 1));
        mirror(&cluster, 1, &fetched).await.unwrap();
    }
    cluster.until_same(&[1, 2, 3]).await;
    cluster.withhold_from(2);
    cluster.withhold_from(3);
    enter(&cluster, 1, promoted(4)).await;
    assert_eq!(produce(&cluster, 1, 0), (4, false));
    cluster.until_same(&[1, 2, 3]).await;
    assert!(cluster.orders_on(2).is_read_only());
    cluster.kill(3).await;
    cluster.withhold_no_more();
    cluster.run(3).await;
    for (node, sequence) in [(2, 1), (3, 2)] {
        cluster.change(Some(node), &[1, 2, 3]);
        cluster.publish();
        cluster.until_leading(node).await;
        assert_eq!(produce(&cluster, node, 0), (4, true));
        assert_eq!(produce(&cluster, node, sequence), (4 + i64::from(sequence), false));
        cluster.until_same(&[1, 2, 3]).await;
    }
    cluster.node(3).replicas.alter_directory(&orders(), Path::new("/more")).await.unwrap();
    eventually("the move", || cluster.log_on(3).path().starts_with("/more")).await;
    assert_eq!(cluster.log_on(3).mirrored(), cluster.log_on(1).mirrored());
    assert_eq!(produce(&cluster, 3, 3), (7, false));
}

#[tokio::test]
async fn rule_promotion_an_unclean_leader_reaches_the_mirrored_end_by_itself() {
    let mut cluster = mirroring(1).await;
    mirror(&cluster, 1, &answer(0, 0, transactional(7))).await.unwrap();
    cluster.until_same(&[1, 2, 3]).await;
    cluster.kill(1).await;
    cluster.change(Some(2), &[2]);
    enter(&cluster, 2, promoted(10)).await;
    let is_stable = |node| cluster.log_on(node).last_stable_offset() == Offset(10);
    eventually("both to reach the end", || is_stable(2) && is_stable(3)).await;
}

#[tokio::test]
async fn rule_mirrors_only_the_source_deletes_records() {
    let cluster = mirroring(1).await;
    let refusal = cluster.orders_on(1).delete_records(Offset(-1)).await;
    assert_eq!(refusal, Err(ErrorCode::PolicyViolation));
}

#[tokio::test]
async fn rule_reversal_commit_waits_while_its_records_are_open_or_its_marker_is_not_replicated() {
    let mut cluster = Cluster::with_orders(3).await;
    cluster.kill(3).await;
    let leader = cluster.orders_on(1);
    let commit = |id| {
        let marker = EndTransactionMarker { committed: true, coordinator_epoch: LeaderEpoch(0) };
        let producer = ProducerIdAndEpoch::new(id, 3);
        let end = TransactionEnd { producer, marker, raises_epoch: false };
        leader.end_transaction(&end, TimestampMs(1))
    };
    for id in [7, 8] {
        leader.produce_as(transactional(id), 1, AppendOrigin::Coordinator).unwrap();
    }
    commit(7).unwrap();

    let reversed = MirrorRecord::Reversed {
        topic_id: leader.topic_id(),
        turn: 1,
        truncations: Arc::default(),
    };
    set_phase(&cluster, MirrorPhase::Mirroring);
    cluster.controller.record(MetadataRecord::Mirror(reversed));
    enter(&cluster, 1, MirrorPhase::Mirroring).await;
    assert_eq!(commit(8).unwrap_err().code, ErrorCode::ConcurrentTransactions);
    let repeated = commit(7).unwrap();
    assert_eq!(leader.committed(&repeated), None, "node 3 may lead, and lack the marker");
    cluster.run(3).await;
    eventually("the marker's commit", || leader.committed(&repeated) == Some(Ok(()))).await;
    assert_eq!(leader.log().log_end_offset(), Offset(3));
}
