//! No commit waits for the disk work of others. That work is held up for as long as the commits take.

use std::sync::Arc;
use std::time::Duration;

use super::cluster::{Cluster, batch, eventually, orders, settings};
use super::reading::{consumer, wanted};
use crate::{FetchPartition, FetchSpec, Isolation, ListOffset, ListOffsetCaller};
use ottla_log::{AppendOrigin, UNPACKED_ON_WORKER_BYTES};
use ottla_record::{BatchBuilder, Compression};
use ottla_storage::testing::Held;
use ottla_types::{LeaderEpoch, Offset, TimestampMs, TopicPartition};

async fn commits_go_on(cluster: &Cluster) {
    for _ in 0..5 {
        cluster.produce(1, 2, -1).await.expect("a commit waits for the disk");
    }
}

#[tokio::test]
async fn old_records_are_read_as_bulk_jobs_while_commits_go_on() {
    let cluster = Cluster::with_orders(3).await;
    commits_go_on(&cluster).await;
    let (leader, replicas) = (cluster.machine(1), &cluster.node(1).replicas);
    cluster.node(1).directory.checkpoint_blocking().unwrap();
    leader.disk.forget_cached();
    leader.offload.hold(Held::Bulk);
    let spec = FetchSpec { held_bytes: Some(0), ..consumer(wanted(0), Duration::ZERO) };
    let by_time = ListOffset {
        timestamp: TimestampMs(0),
        current_leader_epoch: LeaderEpoch::NONE,
        caller: ListOffsetCaller::Consumer(Isolation::ReadUncommitted),
    };
    let meanwhile = async |jobs| {
        eventually("the reads to be handed over", || leader.offload.held_jobs() == jobs).await;
        commits_go_on(&cluster).await;
        leader.offload.release();
    };
    let name = orders();
    let (mut fetched, listed, ()) =
        tokio::join!(replicas.fetch(spec), replicas.list_offset(&name, by_time), meanwhile(2));
    assert_eq!(listed.unwrap().offset, Offset(0));

    leader.offload.hold(Held::Bulk);
    let mut unread = fetched.remove(0).unread.unwrap();
    let length = unread.len();
    let (sent, ()) = tokio::join!(unread.take(usize::MAX), meanwhile(1));
    assert_eq!(sent.unwrap().len(), length);
}

#[tokio::test]
async fn commits_go_on_while_a_follower_moves_a_log_start() {
    let cluster = Cluster::with_orders(3).await;
    commits_go_on(&cluster).await;
    let follower = &cluster.machine(2).offload;
    follower.hold(Held::All);
    cluster.orders_on(1).delete_records(Offset(4)).await.unwrap();
    eventually("the follower to begin", || follower.held_jobs() == 1).await;
    commits_go_on(&cluster).await;
    assert_eq!((follower.held_jobs(), cluster.log_on(2).log_start_offset()), (1, Offset(0)));
    follower.release();
    eventually("the leader to hear of it", || {
        cluster.orders_on(1).low_watermark() == Ok(Offset(4))
    })
    .await;
}

#[tokio::test]
async fn long_poll_sees_records_that_came_while_it_read_another_partition() {
    let cluster = Cluster::with_orders(3).await;
    commits_go_on(&cluster).await;
    let leader = cluster.machine(1);
    cluster.node(1).directory.checkpoint_blocking().unwrap();
    leader.disk.forget_cached();
    leader.offload.hold(Held::Bulk);
    let mut spec = consumer(wanted(10), Duration::from_secs(600));
    spec.partitions.push(FetchPartition { max_bytes: 1, ..wanted(0) });
    spec.min_bytes = batch(2).len() + 1;
    let meanwhile = async {
        eventually("the read to be handed over", || leader.offload.held_jobs() == 1).await;
        commits_go_on(&cluster).await;
        leader.offload.release();
    };
    let fetching = cluster.node(1).replicas.fetch(spec);
    let (fetched, ()) =
        tokio::join!(tokio::time::timeout(Duration::from_secs(20), fetching), meanwhile);
    assert_eq!(fetched.expect("the fetch still waits after 20 s")[0].next_offset, Offset(20));
}

#[tokio::test]
async fn commits_go_on_while_another_partition_of_the_follower_catches_up() {
    let mut cluster = Cluster::with_orders(1).await;
    cluster.kill(2).await;
    cluster.change(Some(1), &[1, 3]);
    cluster.publish();
    cluster.produce(1, 5_000, -1).await.unwrap();
    cluster.machine(2).offload.hold(Held::Bulk);
    cluster.run(2).await;
    let follower = Arc::clone(&cluster.machine(2).offload);
    eventually("the records to reach the follower", || follower.held_jobs() == 1).await;

    cluster.create("payments", &[1, 2, 3]);
    let replicas = &cluster.node(1).replicas;
    let payments = || replicas.partition(&TopicPartition::new("payments", 0));
    eventually("a leader", || payments().is_ok_and(|it| it.leading_epoch().is_ok())).await;
    let produced = payments().unwrap().produce(batch(2), -1).unwrap();
    let committed =
        replicas.wait_committed(vec![(payments().unwrap(), produced)], Duration::from_secs(10));
    assert_eq!(committed.await, [Ok(())]);
    assert_eq!(cluster.log_on(2).log_end_offset(), Offset(0));
    follower.release();
    cluster.until_same(&[1, 2]).await;
}

#[tokio::test]
async fn only_small_batches_are_decompressed_on_the_async_workers() {
    let cluster = Cluster::with_orders(3).await;
    commits_go_on(&cluster).await;
    let packed = |bytes| {
        let mut builder = BatchBuilder::new(Offset::ZERO).compression(Compression::Zstd);
        builder.push(TimestampMs(1), None, Some(&vec![0; bytes]), &[]).unwrap();
        builder.build().unwrap()
    };
    let (leader, large) = (cluster.orders_on(1), packed(UNPACKED_ON_WORKER_BYTES));
    cluster.machine(1).offload.hold(Held::All);
    let small = async {
        let produced = leader.produce_together(packed(1_000), 1, AppendOrigin::Client).await;
        cluster.machine(1).offload.release();
        produced
    };
    let (alone, together, small) = futures::join!(
        leader.produce_alone(large.clone(), 1, AppendOrigin::Client),
        leader.produce_together(large, 1, AppendOrigin::Client),
        small
    );
    let first = small.unwrap().base_offset;
    assert!(first < alone.unwrap().base_offset && first < together.unwrap().base_offset);
}

#[tokio::test]
async fn produce_at_the_file_limit_opens_no_segment_on_the_async_workers() {
    let mut cluster = Cluster::start(1, settings(1)).await;
    cluster.kill(1).await;
    cluster.most_open_files = Some(1);
    cluster.run(1).await;
    let topics = ["orders", "payments", "refunds", "returns"];
    topics.iter().for_each(|topic| _ = cluster.create(topic, &[1]));
    let partition = |topic| cluster.node(1).replicas.partition(&TopicPartition::new(topic, 0));
    for topic in topics {
        eventually("a leader", || partition(topic).is_ok_and(|it| it.leading_epoch().is_ok()))
            .await;
        partition(topic).unwrap().produce(batch(2), 1).unwrap();
    }
    let mut all = topics.iter().map(|topic| partition(topic).unwrap());
    let closed = all.find(|it| !it.log().is_open_for_append()).expect("a closed segment");
    cluster.machine(1).offload.hold(Held::All);
    let mut producing = std::pin::pin!(closed.produce_alone(batch(2), 1, AppendOrigin::Client));
    assert!(futures::poll!(&mut producing).is_pending() && !closed.log().is_open_for_append());
    cluster.machine(1).offload.release();
    assert_eq!(producing.await.unwrap().base_offset, Offset(2));
}
