//! Records, acknowledgements and in-sync replicas.

use std::time::{Duration, Instant};

use super::cluster::{Cluster, batch, eventually, idempotent, orders, settings};
use crate::ReplicaOptions;
use ottla_storage::Disk;
use ottla_types::{ErrorCode, LeaderEpoch, Offset, TopicPartition};

const SOON: Duration = Duration::from_secs(20);

#[tokio::test]
async fn acknowledged_records_are_on_every_replica() {
    let cluster = Cluster::with_orders(2).await;
    for round in 0..20 {
        assert_eq!(cluster.produce(1, 5, -1).await, Ok(Offset(round * 5)));
    }
    cluster.until_same(&[1, 2, 3]).await;
    assert_eq!(cluster.log_on(3).log_end_offset(), Offset(100));
}

#[tokio::test]
async fn busy_partition_asks_for_a_fetch_session_and_does_without_if_it_gets_none() {
    let mut cluster = Cluster::start(2, settings(2)).await;
    cluster.create("orders", &[1, 2]);
    cluster.until_leading(1).await;
    let (fetches, began) = (&cluster.node(1).fetches, Instant::now());
    while fetches.lock().iter().all(|it| it.session_epoch == -1) {
        assert!(began.elapsed() < SOON, "no session");
        cluster.produce(1, 1, -1).await.unwrap();
    }
    fetches.lock().clear();
    for _ in 0..10 {
        cluster.produce(1, 1, -1).await.unwrap();
    }
    assert!(fetches.lock().iter().any(|it| it.session_epoch == -1));
}

#[tokio::test]
async fn large_batches_are_replicated_whole() {
    let cluster = Cluster::with_orders(3).await;
    for _ in 0..4 {
        cluster.produce(1, 20_000, -1).await.unwrap();
    }
    cluster.until_same(&[1, 2, 3]).await;
}

#[tokio::test]
async fn produce_is_acknowledged_according_to_acks() {
    let cluster = Cluster::with_orders(1).await;
    for acks in [0, 1, -1] {
        assert!(cluster.produce(1, 1, acks).await.is_ok(), "acks={acks}");
    }
    assert_eq!(cluster.produce(1, 1, 2).await, Err(ErrorCode::InvalidRequiredAcks));
    assert_eq!(cluster.produce(2, 1, 1).await, Err(ErrorCode::NotLeaderOrFollower));
}

#[tokio::test]
async fn rule_acks_too_few_replicas_are_refused_up_front() {
    let cluster = Cluster::with_orders(2).await;
    cluster.change(Some(1), &[1]);
    cluster.controller_refuses(Some(ErrorCode::IneligibleReplica));
    cluster.publish();
    let alone = || cluster.orders_on(1).describe().isr.len() == 1;
    eventually("the leader to be alone", alone).await;
    assert_eq!(cluster.produce(1, 1, -1).await, Err(ErrorCode::NotEnoughReplicas));
    assert!(cluster.produce(1, 1, 1).await.is_ok(), "acks=1 does not ask");
}

#[tokio::test]
async fn rule_acks_an_acknowledgement_that_does_not_come_times_out() {
    let mut cluster = Cluster::with_orders(1).await;
    cluster.kill(2).await;
    let partition = cluster.orders_on(1);
    let produced = partition.produce(batch(1), -1).unwrap();
    let replicas = &cluster.node(1).replicas;
    let wait = vec![(partition, produced)];
    let results = replicas.wait_committed(wait, Duration::from_millis(50)).await;
    assert_eq!(results, [Err(ErrorCode::RequestTimedOut)]);
}

#[tokio::test]
async fn rule_joining_restarted_follower_rejoins_isr_with_new_broker_epoch() {
    let mut cluster = Cluster::with_orders(2).await;
    cluster.produce(1, 3, -1).await.unwrap();
    cluster.kill(3).await;
    cluster.fence(3);
    cluster.change(Some(1), &[1, 2]);
    cluster.publish();
    cluster.produce(1, 100, -1).await.unwrap();
    cluster.run(3).await;
    eventually("the ISR to be whole", || cluster.isr() == [1, 2, 3]).await;
    cluster.produce(1, 1, -1).await.unwrap();
    cluster.until_same(&[1, 2, 3]).await;
    let epoch = cluster.broker_epoch(3);
    let proposals = cluster.controller.proposals.lock();
    let joined = proposals.last().unwrap().isr.iter().find(|member| member.node.0 == 3).unwrap();
    assert_eq!(joined.broker_epoch, epoch);
}

#[tokio::test]
async fn rule_divergence_records_of_an_epoch_that_was_given_twice_are_replaced() {
    // Node 1 writes so many records of epoch 0 that node 2 misses, and so many of its own epoch 1.
    for (is_checkpointed, missed, own) in [(false, 0, 4), (true, 0, 4), (false, 4, 0), (true, 1, 4)]
    {
        let mut cluster = Cluster::with_orders(1).await;
        cluster.produce(1, 3, -1).await.unwrap();
        cluster.until_same(&[1, 2, 3]).await;
        cluster.kill(3).await;
        cluster.withhold_from(1);
        cluster.change(Some(2), &[2]);
        cluster.publish_to(2);
        cluster.until_leading(2).await;
        for count in [2, 1] {
            if is_checkpointed {
                cluster.node(2).directory.checkpoint().await.unwrap();
            }
            cluster.produce(2, count, -1).await.unwrap();
        }
        cluster.kill(2).await;
        for _ in 0..missed {
            cluster.produce(1, 1, 1).await.unwrap();
        }
        cluster.give_epoch_again(1);
        cluster.withhold_no_more();
        cluster.publish();
        let leads = || cluster.orders_on(1).leadership_epoch() == Some(LeaderEpoch(1));
        eventually("epoch 1", leads).await;
        for _ in 0..own {
            cluster.produce(1, 1, -1).await.unwrap();
        }
        cluster.run(2).await;
        eventually("node 2 to be in sync", || cluster.isr().contains(&2)).await;
        cluster.until_same(&[1, 2]).await;
        let files = cluster.machine(2).disk.list(cluster.log_on(2).path()).unwrap();
        assert!(files.iter().any(|file| file.name.ends_with(".damaged")), "{files:?}");
    }
}

#[tokio::test]
async fn rule_divergence_an_empty_epoch_that_was_given_twice_hides_no_divergence() {
    let mut cluster = Cluster::with_orders(1).await;
    cluster.produce(1, 3, -1).await.unwrap();
    cluster.until_same(&[1, 2, 3]).await;
    cluster.kill(3).await;
    cluster.withhold_from(1);
    cluster.change(Some(2), &[2]);
    cluster.publish_to(2);
    cluster.until_leading(2).await;
    cluster.produce(2, 2, -1).await.unwrap();
    cluster.change(None, &[2]);
    cluster.change(Some(2), &[2]);
    cluster.publish_to(2);
    let leads = |cluster: &Cluster, node| {
        cluster.orders_on(node).leadership_epoch() == Some(LeaderEpoch(3))
    };
    eventually("node 2 to lead again", || leads(&cluster, 2)).await;
    cluster.kill(2).await;
    cluster.produce(1, 2, 1).await.unwrap();
    cluster.give_epoch_again(1);
    cluster.withhold_no_more();
    cluster.publish();
    eventually("node 1 to lead again", || leads(&cluster, 1)).await;
    cluster.gives_metadata_up = true;
    cluster.run(2).await;
    eventually("node 2 to be in sync", || cluster.isr().contains(&2)).await;
    cluster.until_same(&[1, 2]).await;
    // The kill has left its stored high watermark below those records.
    let files = cluster.machine(2).disk.list(cluster.log_on(2).path()).unwrap();
    assert!(files.iter().any(|file| file.name.ends_with(".damaged")), "{files:?}");
}

#[tokio::test]
async fn rule_proposals_refused_isr_change_is_proposed_again_after_backoff() {
    let mut cluster = Cluster::with_orders(1).await;
    cluster.kill(3).await;
    cluster.change(Some(1), &[1, 2]);
    cluster.controller_refuses(Some(ErrorCode::IneligibleReplica));
    let begun = Instant::now();
    cluster.run(3).await;
    let proposals = || cluster.controller.proposals.lock().len();
    eventually("a proposal", || proposals() > 0).await;
    for _ in 0..50 {
        cluster.produce(1, 1, 1).await.unwrap();
        tokio::task::yield_now().await;
    }
    let elapsed = begun.elapsed();
    assert!(
        proposals() <= 2 + elapsed.as_millis() as usize / 250,
        "{} in {elapsed:?}",
        proposals()
    );
    cluster.controller_refuses(None);
    eventually("the ISR to be whole", || cluster.isr() == [1, 2, 3]).await;
}

#[tokio::test]
async fn rule_proposals_isr_change_with_unknown_outcome_is_sent_again() {
    let mut cluster = Cluster::with_orders(1).await;
    cluster.kill(3).await;
    cluster.change(Some(1), &[1, 2]);
    cluster.controller_refuses(Some(ErrorCode::RequestTimedOut));
    cluster.run(3).await;
    eventually("a second attempt", || cluster.controller.proposals.lock().len() > 1).await;
    cluster.controller_refuses(None);
    eventually("the ISR to be whole", || cluster.isr() == [1, 2, 3]).await;
    let proposals = cluster.controller.proposals.lock();
    assert_eq!(proposals[0], proposals[1], "the same proposal");
}

#[tokio::test]
async fn rule_lag_a_silent_follower_is_dropped_from_the_isr_and_the_rest_goes_on() {
    let options = ReplicaOptions {
        lag_max: Duration::from_millis(600),
        fetch_wait_max: Duration::from_millis(100),
        ..ReplicaOptions::default()
    };
    let mut cluster = Cluster::start_with(3, settings(2), options).await;
    cluster.create("orders", &[1, 2, 3]);
    cluster.until_leading(1).await;
    cluster.produce(1, 3, -1).await.unwrap();
    cluster.kill(3).await;
    assert!(cluster.produce(1, 3, -1).await.is_ok(), "once the ISR is without 3");
    assert_eq!(cluster.isr(), [1, 2]);
}

/// The controller has the higher minimum and counts the dropped followers as eligible leaders. The
/// leader learns of the smaller ISR from the answer to its proposal, before it learns of the
/// minimum.
#[tokio::test]
async fn rule_eligible_leader_unaware_of_higher_min_isr_commits_nothing_below_it() {
    let options = ReplicaOptions {
        lag_max: Duration::from_millis(600),
        fetch_wait_max: Duration::from_millis(100),
        ..ReplicaOptions::default()
    };
    let mut cluster = Cluster::start_with(3, settings(1), options).await;
    cluster.create("orders", &[1, 2, 3]);
    cluster.until_leading(1).await;
    cluster.produce(1, 3, -1).await.unwrap();
    cluster.until_same(&[1, 2, 3]).await;
    cluster.withhold_from(1);
    cluster.configure("min.insync.replicas", "2");
    cluster.kill(2).await;
    cluster.kill(3).await;
    let partition = cluster.orders_on(1);
    let waiting = partition.produce(batch(1), -1).unwrap();
    let is_alone = || partition.describe().isr.len() == 1;
    eventually("the leader to be alone", is_alone).await;
    let mut eligible = cluster.elr();
    eligible.sort_unstable();
    // The leader drops them together or one after the other. Who leaves while two remain is not eligible.
    let allowed: [&[i32]; 3] = [&[2, 3], &[2], &[3]];
    assert!(allowed.contains(&eligible.as_slice()), "{eligible:?} may lead next");
    assert_eq!(partition.committed(&waiting), None, "neither of them has it");
    assert_eq!(cluster.produce(1, 1, -1).await, Err(ErrorCode::NotEnoughReplicas));
    cluster.withhold_no_more();
    cluster.run(2).await;
    let results = cluster.node(1).replicas.wait_committed(vec![(partition, waiting)], SOON).await;
    assert_eq!(results, [Ok(())], "once two have it");
    assert_eq!(cluster.elr(), [] as [i32; 0]);
}

#[tokio::test]
async fn rule_sequences_the_next_leader_knows_the_producers() {
    let cluster = Cluster::with_orders(2).await;
    let send = |node, sequence| {
        let partition = cluster.orders_on(node);
        partition.produce(idempotent(7, sequence, 1), -1).map_err(|error| error.code)
    };
    assert_eq!(send(1, 1).map(|_| ()), Err(ErrorCode::OutOfOrderSequenceNumber), "starts at 0");
    send(1, 0).unwrap();
    let second = send(1, 1).unwrap();
    cluster.until_same(&[1, 2, 3]).await;
    cluster.change(Some(2), &[1, 2, 3]);
    cluster.publish();
    cluster.until_leading(2).await;
    let again = send(2, 1).unwrap();
    assert!(again.duplicate);
    assert_eq!(again.base_offset, second.base_offset);
    assert_eq!(send(2, 2).map(|produced| produced.base_offset), Ok(Offset(2)));
    assert_eq!(send(2, 4).map(|_| ()), Err(ErrorCode::OutOfOrderSequenceNumber));
}

#[tokio::test]
async fn rule_sequences_producer_continues_after_its_topic_is_recreated() {
    let mut cluster = Cluster::start(3, settings(2)).await;
    cluster.give_out_producer_ids(1_000);
    for was_there_before in [false, true] {
        let topic = cluster.create("orders", &[1, 2, 3]);
        cluster.until_leading(1).await;
        let send = |producer, sequence| {
            let produced = cluster.orders_on(1).produce(idempotent(producer, sequence, 1), -1);
            produced.map(|_| ()).map_err(|error| error.code)
        };
        let first_is_missing = Err(ErrorCode::OutOfOrderSequenceNumber);
        assert_eq!(send(999, 5), if was_there_before { Ok(()) } else { first_is_missing });
        assert_eq!(send(999, 7), first_is_missing);
        assert_eq!(send(1_000, 5), first_is_missing, "it is younger than the topic");
        cluster.remove(topic);
    }
}

#[tokio::test]
async fn newly_followed_partitions_do_not_wait_behind_long_polls() {
    let fetch_wait_max = Duration::from_secs(600);
    let options = ReplicaOptions { fetch_wait_max, ..ReplicaOptions::default() };
    let mut cluster = Cluster::start_with(3, settings(3), options).await;
    cluster.create("orders", &[1, 2, 3]);
    cluster.until_leading(1).await;
    for topic in 0..12 {
        let name = TopicPartition::new(&*format!("topic-{topic}"), 0);
        cluster.create(&name.topic, &[1, 2, 3]);
        let replicas = &cluster.node(1).replicas;
        let led = || replicas.partition(&name).is_ok_and(|it| it.leading_epoch().is_ok());
        eventually("the topic to be led", led).await;
        let partition = replicas.partition(&name).unwrap();
        let produced = partition.produce(batch(1), -1).unwrap();
        let wait = vec![(partition, produced)];
        let results = replicas.wait_committed(wait, Duration::from_secs(20)).await;
        assert_eq!(results, [Ok(())], "{name}");
    }
}

#[tokio::test]
async fn a_throttled_replica_catches_up_slowly_and_one_in_sync_is_not_held_back() {
    for side in ["leader", "follower"] {
        let options = ReplicaOptions {
            fetch_max_bytes: 1_000,
            fetch_wait_max: Duration::from_millis(100),
            ..ReplicaOptions::default()
        };
        let mut cluster = Cluster::start_with(3, settings(1), options).await;
        cluster.create("orders", &[1, 2, 3]);
        cluster.until_leading(1).await;
        cluster.configure(&format!("{side}.replication.throttled.replicas"), "*");
        cluster.kill(3).await;
        cluster.fence(3);
        cluster.change(Some(1), &[1, 2]);
        cluster.publish();
        for _ in 0..50 {
            cluster.produce(1, 20, -1).await.expect("node 2 is in sync");
        }
        cluster.run(3).await;
        let has_begun = || {
            let replica = cluster.node(3).replicas.partition(&orders());
            replica.is_ok_and(|replica| replica.log().log_end_offset() > Offset(0))
        };
        eventually("the first records", has_begun).await;
        for _ in 0..50 {
            cluster.produce(1, 20, -1).await.expect("node 2 is in sync");
        }
        assert!(cluster.log_on(3).log_end_offset() < Offset(1_000), "{side}: not a byte a second");
        for node in 1..=3 {
            cluster.set_replication_rate(node, u64::MAX);
        }
        eventually("the ISR to be whole", || cluster.isr() == [1, 2, 3]).await;
    }
}

#[tokio::test]
async fn rule_watermark_throttle_does_not_hold_back_a_replica_that_producers_wait_for() {
    let mut cluster = Cluster::with_orders(1).await;
    cluster.configure("leader.replication.throttled.replicas", "*");
    cluster.kill(3).await;
    cluster.fence(3);
    cluster.change(Some(1), &[1, 2]);
    cluster.publish();
    cluster.produce(1, 20, -1).await.unwrap();
    cluster.run(3).await;
    // Its first fetch gets everything, and uses up the bytes of many seconds.
    let producer = || async {
        for _ in 0..100_000 {
            if cluster.isr() == [1, 2, 3] {
                return;
            }
            cluster.produce(1, 1, -1).await.expect("nobody waits for the throttle");
        }
        panic!("node 3 does not join");
    };
    tokio::join!(producer(), producer(), producer());
}

/// Clients wait for the replicas in sync, and would wait for everything that is read and written beside these.
#[tokio::test]
async fn replica_catching_up_beside_in_sync_ones_uses_small_fetches() {
    for is_any_in_sync in [true, false] {
        let mut cluster = Cluster::start(3, settings(1)).await;
        if is_any_in_sync {
            // Its name comes first, so its replica is there before that of `orders`.
            cluster.create("customers", &[1, 3]);
        }
        let id = cluster.create("orders", &[1, 2, 3]);
        cluster.until_leading(1).await;
        cluster.kill(3).await;
        cluster.node(1).fetches.lock().clear();
        cluster.fence(3);
        cluster.change(Some(1), &[1, 2]);
        cluster.publish();
        for _ in 0..20 {
            cluster.produce(1, 2_000, -1).await.expect("node 2 is in sync");
        }
        cluster.run(3).await;
        eventually("the ISR to be whole", || cluster.isr() == [1, 2, 3]).await;
        let fetches = cluster.node(1).fetches.lock();
        let catching_up = fetches.iter().filter(|fetch| {
            let mut topics = fetch.topics.iter();
            let of_orders = topics.find(|topic| topic.topic_id == id.0);
            let from = of_orders.map(|topic| topic.partitions[0].fetch_offset);
            fetch.replica_state.replica_id == 3 && from.is_some_and(|from| from < 2_000)
        });
        let sizes: Vec<i32> = catching_up.map(|fetch| fetch.max_bytes).collect();
        let whole = ReplicaOptions::default().fetch_response_max_bytes;
        assert!(!sizes.is_empty());
        let are_small = sizes.iter().all(|size| *size < whole);
        assert_eq!(are_small, is_any_in_sync, "{sizes:?} of {whole}");
    }
}
