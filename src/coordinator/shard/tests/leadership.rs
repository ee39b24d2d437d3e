//! Loading, lost leadership, ticks, metadata.

use std::io::IoSlice;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use super::world::{Command, Counter, TOPIC, World};
use crate::shard::{ShardMachine, replay_stopped};
use crate::shards::all_responses;
use ottla_log::{AppendOrigin, Log};
use ottla_record::{BatchBuilder, EndTransactionMarker};
use ottla_storage::{Offload, OpenMode};
use ottla_topic_config::TopicConfig;
use ottla_types::random::SeededRandom;
use ottla_types::testing::Polling;
use ottla_types::{ErrorCode, LeaderEpoch, Offset, ProducerEpoch, ProducerId, Random, TimestampMs};

async fn add_committed(world: &World, amount: i64) {
    let added = world.coordinator.submit("any", |id| Command::Add(id, amount));
    world.follower_catches_up().await;
    added.await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn new_leader_epoch_replays_the_log_and_waits_until_it_is_committed() {
    let world = World::loaded(&[1, 2]).await;
    for amount in 1..=20 {
        add_committed(&world, amount).await;
    }
    // Broker 2 does not have this one.
    let lost = world.coordinator.submit("any", |id| Command::Add(id, 90));
    world.elect(1, &[1, 2]);
    assert_eq!(lost.await, Err(ErrorCode::NotCoordinator), "its leader epoch is over");
    let loading = |response| response == Err(ErrorCode::CoordinatorLoadInProgress);
    world.until_response("loading", loading).await;
    tokio::time::sleep(Duration::from_secs(60)).await;
    let response = world.get().await;
    assert_eq!(response, Err(ErrorCode::CoordinatorLoadInProgress), "the last is not committed");
    world.follower_catches_up().await;
    world.until_loaded().await;
    assert_eq!(world.get().await, Ok(300), "though its client was not told, it was written");
    world.stop().await;
}

#[tokio::test(start_paused = true)]
async fn rule_confirmation_is_needed_for_a_response_without_a_commit() {
    let world = World::loaded(&[1, 2]).await;
    world.depose_unnoticed();
    assert_eq!(world.get().await, Ok(0), "this response may be stale");
    add_committed(&world, 5).await;
    assert_eq!(world.get().await, Err(ErrorCode::NotCoordinator));
    let notification = |id| Command::AddLater(id, Duration::from_secs(60));
    assert_eq!(world.coordinator.submit("any", notification).await, Ok(5));
    assert_eq!(world.counts(), (0, 0));
    world.stop().await;
}

/// A client may arrive before the metadata does, or before the replica is made.
#[tokio::test(start_paused = true)]
async fn leader_without_a_shard_yet_responds_coordinator_load_in_progress() {
    for partitions in [0, 1] {
        let world = World::start(partitions, &[1]).await;
        let response = world.get().await;
        assert_eq!(response, Err(ErrorCode::CoordinatorLoadInProgress), "{partitions} partitions");
        if partitions == 1 {
            world
                .until_response("loading", |response| {
                    response != Err(ErrorCode::CoordinatorLoadInProgress)
                })
                .await;
            assert_eq!(world.get().await, Ok(0));
        }
        world.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn leader_change_fails_held_and_parked_requests_with_not_coordinator() {
    let world = World::loaded(&[1, 2]).await;
    add_committed(&world, 5).await;
    let held = world.coordinator.submit("any", |id| Command::Add(id, 1));
    let parked = world.coordinator.submit("any", Command::Park);
    world.elect(2, &[1, 2]);
    assert_eq!(held.await, Err(ErrorCode::NotCoordinator));
    assert_eq!(parked.await, Err(ErrorCode::NotCoordinator));
    assert_eq!(world.get().await, Err(ErrorCode::NotCoordinator));
    world.lead_again().await;
    assert_eq!(world.get().await, Ok(6));
    world.stop().await;
}

#[tokio::test(start_paused = true)]
async fn append_with_a_stale_leader_epoch_is_not_leader_or_follower() {
    let world = World::loaded(&[1, 2]).await;
    let partition = world.partition();
    let stale = partition.leadership_epoch().unwrap();
    world.elect(1, &[1, 2]);
    while partition.leadership_epoch() == Some(stale) || partition.leadership_epoch().is_none() {
        tokio::task::yield_now().await;
    }
    let (key, value) = Counter::encode(&1);
    let mut batch = BatchBuilder::new(Offset::ZERO);
    batch.push(TimestampMs(1), Some(&key), value.as_deref(), &[]).unwrap();
    let refused = partition
        .produce_in_epoch(batch.build().unwrap(), stale, AppendOrigin::Coordinator)
        .map_err(|it| it.code);
    assert_eq!(refused, Err(ErrorCode::NotLeaderOrFollower));
    assert_eq!(partition.committed_in_epoch(stale), Err(ErrorCode::NotLeaderOrFollower));
    world.stop().await;
}

#[tokio::test(start_paused = true)]
async fn ticks_fire_when_due_and_are_retried_after_a_refused_append() {
    let world = World::loaded(&[1, 2]).await;
    let started = world.clock.monotonic();
    let later = |seconds| {
        let after = Duration::from_secs(seconds);
        world.coordinator.submit("any", move |id| Command::AddLater(id, after))
    };
    // The earlier deadline counts, though it was set later.
    assert_eq!(later(60).await, Ok(0));
    assert_eq!(later(10).await, Ok(0));
    tokio::time::sleep(Duration::from_millis(9_990)).await;
    assert_eq!(world.partition().log().log_end_offset(), Offset(0));
    tokio::time::sleep(Duration::from_millis(20)).await;
    assert_eq!(world.partition().log().log_end_offset(), Offset(1));
    world.follower_catches_up().await;
    assert_eq!(world.get().await, Ok(1_000));
    let waited = world.clock.monotonic().since(started);
    assert!(waited < Duration::from_secs(11), "{waited:?}");

    assert_eq!(later(1).await, Ok(1_000));
    world.set_live(false);
    tokio::time::sleep(Duration::from_millis(1_250)).await;
    world.set_live(true);
    tokio::time::sleep(Duration::from_millis(200)).await;
    assert_eq!(world.partition().log().log_end_offset(), Offset(1), "refused, and not yet again");
    tokio::time::sleep(Duration::from_millis(100)).await;
    assert_eq!(world.partition().log().log_end_offset(), Offset(2), "half a second later");
    tokio::time::sleep(Duration::from_secs(60)).await;
    assert_eq!(world.partition().log().log_end_offset(), Offset(2), "it was due once");
    world.stop().await;
}

#[tokio::test(start_paused = true)]
async fn machine_receives_loaded_and_metadata_changed_commands() {
    let world = World::loaded(&[1, 2]).await;
    let machine = world.machine();
    assert!(machine.was_loaded);
    assert_eq!(machine.topics_seen, 1);
    world.create("orders", 1, &[1, 2]);
    Polling::every_ms(1).eventually("the second topic", || world.machine().topics_seen == 2).await;
    world.stop().await;
}

/// Appends a batch that `fill` makes, past the coordinator.
async fn plant(world: &World, fill: impl FnOnce(&mut BatchBuilder)) {
    let mut batch = BatchBuilder::new(Offset::ZERO);
    fill(&mut batch);
    let records = batch.build().unwrap();
    world.partition().produce_as(records, -1, AppendOrigin::Coordinator).unwrap();
    world.follower_catches_up().await;
}

#[tokio::test(start_paused = true)]
async fn replay_skips_unknown_and_keyless_records_and_markers() {
    let world = World::loaded(&[1, 2]).await;
    add_committed(&world, 5).await;
    plant(&world, |batch| {
        batch.push(TimestampMs(1), Some(b"new kind"), Some(b"x"), &[]).unwrap();
        batch.push(TimestampMs(1), None, Some(b"keyless"), &[]).unwrap();
    })
    .await;
    let marker = EndTransactionMarker { committed: true, coordinator_epoch: LeaderEpoch(0) };
    let marker = marker.batch(TimestampMs(1), ProducerId(1), ProducerEpoch(0)).unwrap();
    world.partition().produce_as(marker, -1, AppendOrigin::Coordinator).unwrap();
    add_committed(&world, 6).await;
    world.lead_again().await;
    assert_eq!(world.get().await, Ok(11));
    world.stop().await;
}

#[tokio::test(start_paused = true)]
async fn corrupt_record_fails_the_load_with_not_coordinator() {
    let world = World::loaded(&[1, 2]).await;
    plant(&world, |batch| {
        batch.push(TimestampMs(1), Some(b"add"), Some(b"short"), &[]).unwrap();
    })
    .await;
    world.elect(1, &[1, 2]);
    let failed = |response| response == Err(ErrorCode::NotCoordinator);
    world.until_response("the load to fail", failed).await;
    tokio::time::sleep(Duration::from_secs(60)).await;
    assert_eq!(
        world.get().await,
        Err(ErrorCode::NotCoordinator),
        "it stays so in this leader epoch"
    );
    world.stop().await;
}

#[tokio::test(start_paused = true)]
async fn load_that_met_damage_is_repeated_once_the_log_is_repaired() {
    let world = World::loaded(&[1, 2]).await;
    add_committed(&world, 5).await;
    add_committed(&world, 6).await;
    let log = world.partition().log();
    let path = log.path().join("00000000000000000000.log");
    let file = log.shared.disk.open(&path, OpenMode::Write).unwrap();
    // In the second batch, so that the failed load has applied the first.
    let at = log.size_bytes() - 2;
    let sound = file.read_vec_at(1, at).unwrap()[0];
    file.write_at(&[IoSlice::new(&[!sound])], at).unwrap();
    world.elect(1, &[1, 2]);
    tokio::time::sleep(Duration::from_secs(5)).await;
    assert_eq!(world.get().await, Err(ErrorCode::NotCoordinator));
    file.write_at(&[IoSlice::new(&[sound])], at).unwrap();
    world.follower_catches_up().await;
    world.until_loaded().await;
    assert_eq!(world.get().await, Ok(11));
    world.stop().await;
}

#[tokio::test(start_paused = true)]
async fn replaying_the_records_alone_gives_the_same_state() {
    for seed in 0..20 {
        let random: &dyn Random = &SeededRandom::new(seed);
        let world = World::loaded(&[1, 2]).await;
        for _ in 0..random.below(60) {
            let command = random.below(4);
            let amount = i64::try_from(random.below(100)).unwrap();
            let submitted = world.coordinator.submit("any", |id| match command {
                0 => Command::Get(id),
                1 => Command::Park(id),
                2 => Command::AddLater(id, Duration::from_millis(3)),
                _ => Command::Add(id, amount),
            });
            if random.below(2) == 0 {
                drop(submitted);
            }
            if random.below(3) == 0 {
                tokio::time::sleep(Duration::from_millis(4)).await;
            }
            if random.below(3) == 0 {
                world.follower_catches_up().await;
            }
        }
        let total = world.machine().total;
        world.lead_again().await;
        assert_eq!(world.get().await, Ok(total), "seed {seed}");
        world.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn submit_to_all_collects_responses_from_the_shards_that_the_broker_leads() {
    let world = World::start(3, &[1]).await;
    let all = || all_responses(world.coordinator.submit_to_all(Command::Get));
    let until_led = async |count: usize| {
        let respond = async || (all().await == Ok(vec![0; count])).then_some(());
        Polling::every_ms(1).until(&format!("{count} shards to respond"), respond).await;
    };
    until_led(3).await;
    world.elect(2, &[1, 2]);
    world.until_response("nothing", |response| response.is_ok()).await;
    until_led(2).await;
    world.elect(1, &[1]);
    until_led(3).await;
    assert_eq!(world.coordinator.partition_for("a").map(|it| it.0), Some(97 % 3));
    assert!(world.image().topic(TOPIC).is_some());
    world.coordinator.stop().await;
    assert_eq!(all().await, Ok(vec![]));
    world.stop().await;
}

/// Notes before each piece of a replay whether the cleaner could take the log.
#[derive(Debug)]
struct BesideCleaner(Arc<Log>, Mutex<Vec<bool>>);

impl Offload for BesideCleaner {
    fn run(&self, job: Box<dyn FnOnce() + Send>) {
        self.1.lock().push(self.0.cleanable(TimestampMs(0)).is_some());
        job();
    }
}

#[tokio::test(start_paused = true)]
async fn compaction_waits_for_a_replay() {
    let world = World::loaded(&[1, 2]).await;
    add_committed(&world, 5).await;
    let log = world.partition().log();
    log.set_config(TopicConfig { cleanup_compact: true, ..TopicConfig::default() });
    let threads = BesideCleaner(Arc::clone(&log), Mutex::default());
    assert_eq!(replay_stopped(&log, Counter::default(), &threads).await.unwrap().total, 5);
    assert_eq!(*threads.1.lock(), [false]);
    assert!(log.cleanable(TimestampMs(0)).is_some());
    world.stop().await;
}
