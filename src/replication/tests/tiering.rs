//! Logs whose older records are in remote storage. The tests play the store's part.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::{BoxFuture, pending};

use super::cluster::{Cluster, FUTURE, eventually, orders, settings};
use super::reading::{consumer, wanted};
use crate::{FetchSpec, Isolation, ListOffset, ListOffsetCaller, ReplicaOptions, Restore};
use ottla_log::{
    FoundByTime, ProducerSnapshot, ProducerState, ReadError, RemoteChunk, RemoteReads, RemoteStart,
};
use ottla_types::clock::SystemClock;
use ottla_types::{
    Clock, ErrorCode, LeaderEpoch, NodeId, Offset, ProducerEpoch, ProducerId, TimestampMs,
};

const PATIENCE: Duration = Duration::from_secs(20);

/// A store that never answers.
#[derive(Debug)]
struct Silent;

type Finding = BoxFuture<'static, Result<Option<FoundByTime>, ReadError>>;

impl RemoteReads for Silent {
    fn chunk(&self, offset: Offset) -> Result<RemoteChunk, ReadError> {
        Err(ReadError::Loading { offset })
    }

    fn loaded(&self, _: Offset) -> BoxFuture<'static, ()> {
        pending().boxed()
    }

    fn offset_for_timestamp(&self, _: TimestampMs, _: Range<Offset>) -> Finding {
        pending().boxed()
    }

    fn max_timestamp_offset(&self, _: Range<Offset>) -> Finding {
        pending().boxed()
    }
}

/// Three replicas of a tiered topic, led by node 1.
async fn tiered() -> Cluster {
    let mut config = settings(1);
    (config.remote.is_enabled, config.remote.local_retention_bytes) = (true, Some(0));
    let fetch_wait_max = Duration::from_millis(50);
    let options = ReplicaOptions { rack_aware_reads: true, fetch_wait_max, ..Default::default() };
    let mut cluster = Cluster::start_with(3, config, options).await;
    cluster.create("orders", &[1, 2, 3]);
    cluster.until_leading(1).await;
    cluster
}

/// Leaves all records that a node has now to remote storage.
async fn tier(cluster: &Cluster, node: i32) {
    let (log, end) = (cluster.log_on(node), cluster.log_on(node).log_end_offset());
    eventually("the commit", || log.high_watermark() == end).await;
    log.set_tiered_end(Some(end));
    let now = SystemClock::new().wall();
    log.roll_if_idle(now).await.unwrap();
    cluster.orders_on(node).apply_retention(now).await.unwrap();
    assert_eq!((log.log_start_offset(), log.local_log_start_offset()), (Offset::ZERO, end));
}

/// Node 3 has missed ten records, which nodes 1 and 2 have only in remote storage, and two more.
async fn with_outdated_follower() -> Cluster {
    let mut cluster = tiered().await;
    cluster.kill(3).await;
    cluster.change(Some(1), &[1, 2]);
    cluster.publish();
    cluster.produce(1, 10, -1).await.unwrap();
    for node in [1, 2] {
        tier(&cluster, node).await;
    }
    cluster.produce(1, 2, -1).await.unwrap();
    cluster.run(3).await;
    cluster
}

async fn next_restore(cluster: &Cluster) -> Restore {
    let next = tokio::time::timeout(PATIENCE, cluster.node(3).replicas.next_restore());
    next.await.expect("waited for a restore").unwrap()
}

async fn begin_at(cluster: &Cluster, restore: Restore, offset: i64) {
    let mut epochs = cluster.log_on(1).epoch_starts();
    epochs.retain(|(_, start)| start.0 < offset);
    let start = RemoteStart {
        log_start: Offset::ZERO,
        next_offset: Offset(offset),
        epochs,
        producers: None,
    };
    restore.begin_at(async { Some(start) }).await;
}

#[tokio::test]
async fn rule_tiering_outdated_follower_copies_only_the_local_log_and_keeps_the_log_start() {
    let cluster = with_outdated_follower().await;
    // No start is found at the first attempt.
    drop(next_restore(&cluster).await);
    begin_at(&cluster, next_restore(&cluster).await, 10).await;
    eventually("the follower to join", || cluster.isr() == [1, 2, 3]).await;
    let log = cluster.log_on(3);
    eventually("the local records", || log.log_end_offset() == Offset(12)).await;
    assert_eq!((log.log_start_offset(), log.local_log_start_offset()), (Offset(0), Offset(10)));
}

#[tokio::test]
async fn rule_tiering_start_from_an_earlier_leader_epoch_is_dropped() {
    let cluster = with_outdated_follower().await;
    let outdated = next_restore(&cluster).await;
    cluster.change(Some(2), &[1, 2]);
    cluster.publish();
    let current = next_restore(&cluster).await;
    assert_eq!((outdated.leader, current.leader), (NodeId(1), NodeId(2)));
    begin_at(&cluster, outdated, 11).await;
    begin_at(&cluster, current, 10).await;
    eventually("the local records", || cluster.log_on(3).log_end_offset() == Offset(12)).await;
    assert_eq!(cluster.log_on(3).local_log_start_offset(), Offset(10));
}

#[tokio::test]
async fn rule_tiering_truncation_among_remote_records_takes_the_open_transactions_from_the_store() {
    let mut cluster = tiered().await;
    cluster.produce(1, 5, -1).await.unwrap();
    cluster.kill(2).await;
    cluster.change(Some(1), &[1, 3]);
    cluster.publish();
    cluster.produce(1, 5, -1).await.unwrap();
    tier(&cluster, 3).await;
    cluster.kill(1).await;
    cluster.run(2).await;
    cluster.recover(2);

    // The store does not answer at first.
    drop(next_restore(&cluster).await);
    let (restore, log) = (next_restore(&cluster).await, cluster.log_on(3));
    assert_eq!((restore.truncation, log.log_end_offset()), (Some(Offset(5)), Offset(10)));
    let nearby =
        FetchSpec { client_rack: Some("rack-3".into()), ..consumer(wanted(10), Duration::ZERO) };
    let served = cluster.node(3).replicas.fetch(nearby).await.remove(0);
    assert_eq!(served.error, ErrorCode::NotLeaderOrFollower, "its records have diverged");
    let open = ProducerState {
        epoch: ProducerEpoch(0),
        batches: [].into(),
        last_seen: SystemClock::new().wall(),
        coordinator_epoch: -1,
        transaction_start: Some(Offset(2)),
        first_offset: Offset(2),
    };
    let states = [(ProducerId(7), open)].into();
    let state = RemoteStart {
        log_start: Offset::ZERO,
        next_offset: Offset(5),
        epochs: log.epoch_starts(),
        producers: Some(ProducerSnapshot { states, ..ProducerSnapshot::default() }),
    };
    restore.begin_at(async { Some(state) }).await;
    eventually("the follower to join", || cluster.isr() == [2, 3]).await;
    assert_eq!((log.log_start_offset(), log.log_end_offset()), (Offset::ZERO, Offset(5)));
    assert_eq!(log.last_stable_offset(), Offset(2));
}

#[tokio::test]
async fn rule_tiering_only_the_leader_serves_what_a_follower_may_have_deleted() {
    let cluster = tiered().await;
    cluster.produce(1, 10, -1).await.unwrap();
    cluster.until_same(&[1, 2, 3]).await;
    tier(&cluster, 3).await;
    cluster.log_on(1).set_tiered_end(Some(Offset(10)));
    cluster.produce(1, 2, -1).await.unwrap();
    let fetch = async |node: i32, offset| {
        let spec = consumer(wanted(offset), Duration::ZERO);
        let spec = FetchSpec { client_rack: Some("rack-3".into()), ..spec };
        cluster.node(node).replicas.fetch(spec).await.remove(0)
    };
    assert_eq!(fetch(1, 9).await.preferred_read_replica, None);
    assert_eq!(fetch(1, 10).await.preferred_read_replica, Some(NodeId(3)));
    assert_eq!(fetch(3, 9).await.error, ErrorCode::NotLeaderOrFollower);
}

#[tokio::test]
async fn rule_tiering_silent_store_holds_up_no_local_records_and_is_no_end_of_the_log() {
    let cluster = tiered().await;
    cluster.produce(1, 10, -1).await.unwrap();
    tier(&cluster, 1).await;
    cluster.produce(1, 2, -1).await.unwrap();
    cluster.log_on(1).set_remote_reads(Some(Arc::new(Silent)));
    let replicas = &cluster.node(1).replicas;
    let both =
        FetchSpec { partitions: vec![wanted(0), wanted(10)], ..consumer(wanted(0), PATIENCE) };
    let fetched = replicas.fetch(both).now_or_never().expect("the local records are at hand");
    let remote = &fetched[0];
    assert_eq!(
        (remote.error, remote.loading, remote.is_idle),
        (ErrorCode::None, Some(Offset(0)), false)
    );
    assert_eq!((remote.next_offset, fetched[1].next_offset), (Offset(0), Offset(12)));

    let caller = ListOffsetCaller::Consumer(Isolation::ReadUncommitted);
    let at = |timestamp| {
        (orders(), ListOffset { timestamp, current_leader_epoch: LeaderEpoch::NONE, caller })
    };
    let wanted = vec![at(FUTURE), at(ListOffset::LATEST_TIERED)];
    let listed = replicas.list_offsets(wanted, Some(Duration::from_millis(20))).await;
    let offsets: Vec<_> = listed.iter().map(|it| it.map(|it| it.offset)).collect();
    assert_eq!(offsets, [Err(ErrorCode::RequestTimedOut), Ok(Offset(9))]);
}

#[tokio::test]
async fn rule_tiering_what_was_found_in_an_earlier_leader_epoch_deletes_nothing() {
    let cluster = tiered().await;
    cluster.produce(1, 10, -1).await.unwrap();
    cluster.until_same(&[1, 2, 3]).await;
    let (leader, follower) = (cluster.orders_on(1), cluster.orders_on(3));
    let (epoch, compared) = (leader.leading_epoch().unwrap(), follower.followed_log().unwrap());
    assert_eq!(leader.expire_remote(epoch, Offset(11)).await, Err(ErrorCode::OffsetOutOfRange));
    assert_eq!(leader.expire_remote(epoch, Offset(2)).await, Ok(()));
    eventually("the follower's start", || follower.log().log_start_offset() == Offset(2)).await;
    cluster.log_on(2).set_tiered_end(Some(Offset(10)));
    cluster.change(Some(2), &[1, 2, 3]);
    cluster.publish();
    cluster.until_leading(2).await;
    let knows = |node| cluster.orders_on(node).current_leader().leader == Some(NodeId(2));
    eventually("the new epoch", || knows(1) && knows(3)).await;
    assert_eq!(leader.expire_remote(epoch, Offset(5)).await, Err(ErrorCode::FencedLeaderEpoch));
    follower.follow_tiered_end(&compared, Some(Offset(10))).await;
    assert_eq!([2, 3].map(|node| cluster.log_on(node).tiered_end()), [None, None]);
    follower.follow_tiered_end(&follower.followed_log().unwrap(), Some(Offset(10))).await;
    assert_eq!(follower.log().tiered_end(), Some(Offset(10)));
}
