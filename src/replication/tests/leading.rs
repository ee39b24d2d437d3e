//! Changes of leader: divergence, missed epochs, retention in between, deposed leaders that do not
//! know.

use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use futures::FutureExt;

use super::cluster::{Cluster, batch, eventually, orders, records, settings};
use crate::Service;
use ottla_log::AppendOrigin;
use ottla_types::{ErrorCode, LeaderEpoch, NodeId, Offset};

#[tokio::test]
async fn rule_reigns_leader_epoch_without_writes_is_in_the_history() {
    let cluster = Cluster::with_orders(1).await;
    cluster.produce(1, 3, -1).await.unwrap();
    cluster.until_same(&[1, 2, 3]).await;
    cluster.change(Some(2), &[1, 2, 3]);
    cluster.publish();
    cluster.until_leading(2).await;
    let log = cluster.log_on(2);
    assert_eq!(log.latest_epoch(), Some(LeaderEpoch(1)));
    assert_eq!(log.end_offset_for_epoch(LeaderEpoch(0)).end_offset, Offset(3));
}

#[tokio::test]
async fn rule_cuts_a_deposed_leader_drops_what_only_it_had() {
    let mut cluster = Cluster::with_orders(1).await;
    cluster.produce(1, 3, -1).await.unwrap();
    cluster.until_same(&[1, 2, 3]).await;
    // Nobody fetches from node 1 any more, but it does not know that yet.
    cluster.change(Some(2), &[2, 3]);
    cluster.publish_to(2);
    cluster.publish_to(3);
    cluster.until_leading(2).await;
    let followed = || cluster.orders_on(3).current_leader().leader_epoch == LeaderEpoch(1);
    eventually("node 3 to know", followed).await;
    cluster.orders_on(1).produce(batch(5), 1).unwrap();
    assert_eq!(cluster.log_on(1).log_end_offset(), Offset(8));
    assert_eq!(cluster.produce(2, 4, -1).await, Ok(Offset(3)));
    cluster.publish();
    cluster.until_same(&[1, 2, 3]).await;
    let epochs: Vec<i32> = records(&cluster.log_on(1)).iter().map(|(epoch, _)| epoch.0).collect();
    assert_eq!(epochs, [0, 0, 0, 1, 1, 1, 1]);
    eventually("the ISR to be whole", || cluster.isr() == [1, 2, 3]).await;
    cluster.kill(2).await;
}

#[tokio::test]
async fn rule_cuts_missed_leader_epochs_are_found() {
    let mut cluster = Cluster::with_orders(1).await;
    cluster.produce(1, 3, -1).await.unwrap();
    cluster.until_same(&[1, 2, 3]).await;
    cluster.orders_on(1).produce(batch(1), 1).unwrap();
    cluster.kill(1).await;
    for (leader, isr) in [(2, &[2, 3][..]), (3, &[2, 3]), (2, &[2, 3])] {
        cluster.change(Some(leader), isr);
        cluster.publish();
        cluster.until_leading(leader).await;
        cluster.produce(leader, 2, -1).await.unwrap();
    }
    cluster.run(1).await;
    cluster.until_same(&[1, 2, 3]).await;
    let epochs: Vec<i32> = records(&cluster.log_on(1)).iter().map(|(epoch, _)| epoch.0).collect();
    assert_eq!(epochs[3..].iter().filter(|epoch| **epoch == 0).count(), epochs.len() - 3 - 6);
}

#[tokio::test]
async fn pending_produce_is_acknowledged_in_a_later_epoch_if_its_records_remain() {
    let mut cluster = Cluster::with_orders(1).await;
    cluster.kill(3).await;
    let partition = cluster.orders_on(1);
    let produced = partition.produce(batch(2), -1).unwrap();
    cluster.change(None, &[1, 2, 3]);
    cluster.publish();
    let deposed = || partition.committed(&produced) == Some(Err(ErrorCode::NotLeaderOrFollower));
    eventually("node 1 to be deposed", deposed).await;
    cluster.change(Some(1), &[1, 2]);
    cluster.publish();
    cluster.until_leading(1).await;
    let replicas = &cluster.node(1).replicas;
    let wait = vec![(partition.clone(), produced)];
    let results = replicas.wait_committed(wait, Duration::from_secs(10)).await;
    assert_eq!(results, [Ok(())], "its records are still where they were");
}

#[tokio::test]
async fn pending_produce_is_not_acknowledged_by_another_leaders_records() {
    let cluster = Cluster::with_orders(1).await;
    cluster.change(Some(2), &[2, 3]);
    cluster.publish_to(2);
    cluster.publish_to(3);
    cluster.until_leading(2).await;
    let partition = cluster.orders_on(1);
    let produced = partition.produce(batch(2), -1).unwrap();
    cluster.produce(2, 2, -1).await.unwrap();
    cluster.publish();
    cluster.until_same(&[1, 2, 3]).await;
    eventually("the ISR to be whole", || cluster.isr() == [1, 2, 3]).await;
    cluster.change(Some(1), &[1, 2, 3]);
    cluster.publish();
    cluster.until_leading(1).await;
    let lost = || partition.committed(&produced) == Some(Err(ErrorCode::NotLeaderOrFollower));
    eventually("the producer to be told", lost).await;
}

#[tokio::test]
async fn node_with_expired_session_does_not_respond_as_leader() {
    let cluster = Cluster::with_orders(1).await;
    let partition = cluster.orders_on(1);
    let produced = partition.produce(batch(1), 1).unwrap();
    cluster.set_live(1, false);
    let refused = ErrorCode::NotLeaderOrFollower;
    assert_eq!(partition.produce(batch(1), 1).map_err(|error| error.code), Err(refused));
    assert_eq!(partition.committed(&produced), Some(Err(refused)));
    assert_eq!(partition.offset_for_leader_epoch(LeaderEpoch(0), LeaderEpoch(0)), Err(refused));
    assert_eq!(partition.leading_epoch(), Err(refused));
    cluster.set_live(1, true);
    assert!(partition.produce(batch(1), 1).is_ok());
    cluster.until_same(&[1, 2, 3]).await;
}

/// A batch waits to be written together with others. Meanwhile the leader epoch ends.
#[tokio::test]
async fn queued_batch_is_refused_after_leader_change() {
    let cluster = Cluster::with_orders(1).await;
    let partition = cluster.orders_on(1);
    let mut appended = 0;
    let waiting = loop {
        let mut producing = Box::pin(partition.produce_together(batch(1), 1, AppendOrigin::Client));
        match futures::poll!(&mut producing) {
            Poll::Ready(produced) => assert_eq!(produced.unwrap().base_offset, Offset(appended)),
            Poll::Pending => break producing,
        }
        appended += 1;
        assert!(appended < 1_000, "none has waited");
    };
    cluster.until_same(&[1, 2, 3]).await;
    cluster.change(Some(2), &[1, 2, 3]);
    cluster.publish();
    cluster.until_leading(2).await;
    let follows = || partition.describe().role == "follower";
    eventually("node 1 to follow", follows).await;
    let refused = waiting.await.map_err(|error| error.code);
    assert_eq!(refused.map(|it| it.base_offset), Err(ErrorCode::NotLeaderOrFollower));
    assert_eq!(cluster.log_on(1).log_end_offset(), Offset(appended));
}

#[tokio::test]
async fn rule_divergence_a_follower_behind_the_leaders_log_start_begins_anew_there() {
    let mut cluster = Cluster::with_orders(1).await;
    cluster.produce(1, 3, -1).await.unwrap();
    cluster.until_same(&[1, 2, 3]).await;
    cluster.kill(3).await;
    cluster.fence(3);
    cluster.change(Some(1), &[1, 2]);
    cluster.publish();
    cluster.produce(1, 10, -1).await.unwrap();
    cluster.produce(1, 10, -1).await.unwrap();
    cluster.log_on(1).advance_log_start(Offset(13)).await.unwrap();
    cluster.run(3).await;
    cluster.until_same(&[1, 3]).await;
    let log = cluster.log_on(3);
    assert_eq!(log.log_start_offset(), Offset(13));
    assert_eq!(log.high_watermark(), Offset(23), "KAFKA-9491");
    eventually("node 2 to drop them too", || cluster.log_on(2).log_start_offset() == Offset(13))
        .await;
}

#[tokio::test]
async fn only_requests_to_a_leader_that_is_taking_over_wait_for_it() {
    let mut cluster = Cluster::start(3, settings(1)).await;
    let places = || vec![orders()];
    let asks = |node: i32| {
        let replicas = Arc::clone(&cluster.node(node).replicas);
        async move { replicas.until_leading(places, Duration::MAX).await }
    };
    let reads = |node: i32| {
        let replicas = Arc::clone(&cluster.node(node).replicas);
        async move { replicas.until_in(Service::Reading, places, Duration::MAX).await }
    };
    let (first, second, third, reader) = (asks(1), asks(2), asks(3), reads(3));
    cluster.create("orders", &[1, 2, 3]);
    assert!(cluster.node(1).replicas.partition(&orders()).is_err(), "it has only just heard of it");
    assert!(second.now_or_never().is_some(), "it does not lead");
    assert!(first.now_or_never().is_none());
    assert!(reader.now_or_never().is_none(), "followers are read from, too");
    cluster.until_leading(1).await;

    cluster.change(Some(2), &[1, 2, 3]);
    cluster.publish();
    let second = Arc::clone(&cluster.node(2).replicas);
    assert!(third.now_or_never().is_some(), "it does not lead");
    assert!(second.until_leading(places, Duration::ZERO).now_or_never().is_some());
    assert!(second.partition(&orders()).and_then(|it| it.leading_epoch()).is_err());
    // One wait is enough, except on a very busy machine.
    while second.partition(&orders()).and_then(|it| it.leading_epoch()) != Ok(LeaderEpoch(1)) {
        second.until_leading(places, Duration::MAX).await;
    }
}

#[tokio::test]
async fn request_to_isr_member_waits_for_next_leader_while_old_one_is_given_up() {
    let cluster = Cluster::with_orders(1).await;
    let replicas = Arc::clone(&cluster.node(2).replicas);
    let mut applied = replicas.applied();
    let newest = replicas.image().version();
    applied.wait_for(|version| *version >= newest).await.unwrap();
    let asks = || replicas.until_leading(|| vec![orders()], Duration::MAX);
    assert!(asks().now_or_never().is_some(), "node 1 leads");
    let (context, epoch) = (&replicas.context, cluster.broker_epoch(1));
    context.suspects.suspect(NodeId(1), epoch, context.clock.monotonic());
    assert!(asks().now_or_never().is_none());
    cluster.change(Some(2), &[2, 3]);
    cluster.publish();
    while replicas.partition(&orders()).and_then(|it| it.leading_epoch()) != Ok(LeaderEpoch(1)) {
        asks().await;
    }
}

#[tokio::test]
async fn replica_of_deleted_topic_is_not_served_even_before_it_is_removed() {
    let mut cluster = Cluster::start(1, settings(1)).await;
    let old = cluster.create("orders", &[1]);
    cluster.until_leading(1).await;
    let replicas = Arc::clone(&cluster.node(1).replicas);
    let hosted_id = || replicas.partition(&orders()).map(|partition| partition.topic_id());
    assert_eq!(hosted_id(), Ok(old));
    cluster.remove(old);
    assert_eq!(hosted_id(), Err(ErrorCode::UnknownTopicOrPartition));
    let new = cluster.create("orders", &[1]);
    assert_eq!(hosted_id(), Err(ErrorCode::NotLeaderOrFollower));
    cluster.until_leading(1).await;
    assert_eq!(hosted_id(), Ok(new));
}
