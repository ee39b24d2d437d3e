//! Responses that are held, released, refused or given up.

use std::time::Duration;

use futures::FutureExt;

use super::world::{Command, World};
use ottla_topic_config::TopicConfig;
use ottla_types::{ErrorCode, Offset};

#[tokio::test(start_paused = true)]
async fn responses_and_effects_wait_for_the_high_watermark() {
    let world = World::loaded(&[1, 2]).await;
    let submit = |amount| world.coordinator.submit("any", move |id| Command::Add(id, amount));
    let mut first = submit(5);
    let mut second = submit(7);
    let mut read = world.coordinator.submit("any", Command::Get);
    assert_eq!((&mut first).now_or_never(), None);
    world.follower_has(Offset(1)).await;
    assert_eq!(first.await, Ok(5));
    assert_eq!(*world.performed.lock(), [5], "nor is anything done about it before");
    assert_eq!((&mut second).now_or_never(), None, "broker 2 does not have it yet");
    assert_eq!((&mut read).now_or_never(), None, "it would tell what may yet be lost");
    world.follower_has(Offset(2)).await;
    assert_eq!((second.await, read.await), (Ok(12), Ok(12)));
    assert_eq!(*world.performed.lock(), [5, 12]);
    assert_eq!(world.get().now_or_never(), Some(Ok(12)), "nothing is left to wait for");
    world.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_parked_request_is_answered_by_a_later_decision() {
    let world = World::loaded(&[1, 2]).await;
    let mut parked = world.coordinator.submit("any", Command::Park);
    assert_eq!(world.get().await, Ok(0));
    assert_eq!((&mut parked).now_or_never(), None);
    let added = world.coordinator.submit("any", |id| Command::Add(id, 3));
    world.follower_catches_up().await;
    assert_eq!((added.await, parked.await), (Ok(3), Ok(3)));
    world.stop().await;
}

#[tokio::test(start_paused = true)]
async fn refused_append_changes_nothing_and_is_coordinator_not_available() {
    let world = World::loaded(&[1]).await;
    let mut parked = world.coordinator.submit("any", Command::Park);
    assert_eq!(world.add(5).await, Err(ErrorCode::CoordinatorNotAvailable));
    assert_eq!(world.get().await, Ok(0));
    assert_eq!(world.partition().log().log_end_offset(), Offset(0));
    assert_eq!((&mut parked).now_or_never(), None, "another's refusal is not its own");
    assert_eq!(world.counts(), (1, 0));
    world.stop().await;
}

#[tokio::test(start_paused = true)]
async fn commit_timeout_gives_coordinator_not_available_and_keeps_the_records() {
    let world = World::loaded(&[1, 2]).await;
    let before = world.clock.monotonic();
    let parked = world.coordinator.submit("any", Command::Park);
    let added = world.add(5);
    assert_eq!(added.await, Err(ErrorCode::CoordinatorNotAvailable));
    let waited = world.clock.monotonic().since(before);
    assert!((5_000..5_010).contains(&waited.as_millis()), "{waited:?}");
    assert_eq!(parked.await, Err(ErrorCode::CoordinatorNotAvailable), "held as long");
    assert_eq!(world.counts(), (0, 0));
    let read = world.coordinator.submit("any", Command::Get);
    world.follower_catches_up().await;
    assert_eq!(read.await, Ok(5), "what was decided stays");
    world.stop().await;
}

#[tokio::test(start_paused = true)]
async fn dropped_submission_leaks_no_waiting_request() {
    let world = World::loaded(&[1, 2]).await;
    let parked = world.coordinator.submit("any", Command::Park);
    let added = world.coordinator.submit("any", |id| Command::Add(id, 5));
    assert_eq!(world.counts(), (2, 2));
    drop((parked, added));
    assert_eq!(world.counts().0, 0);
    world.follower_catches_up().await;
    assert_eq!(world.get().await, Ok(5));
    assert_eq!(world.counts(), (0, 0));
    // A submission that was never polled.
    drop(world.coordinator.submit("any", Command::Get));
    assert_eq!(world.counts(), (0, 0));
    world.stop().await;
}

#[tokio::test(start_paused = true)]
async fn broker_with_an_expired_session_responds_not_coordinator() {
    let world = World::loaded(&[1, 2]).await;
    let added = world.coordinator.submit("any", |id| Command::Add(id, 5));
    world.set_live(false);
    assert_eq!(world.get().await, Err(ErrorCode::NotCoordinator));
    assert_eq!(world.add(1).await, Err(ErrorCode::NotCoordinator));
    world.set_live(true);
    let read = world.coordinator.submit("any", Command::Get);
    world.follower_catches_up().await;
    assert_eq!(
        (added.await, read.await),
        (Ok(5), Ok(5)),
        "it lives again, in the same leader epoch"
    );
    world.stop().await;
}

#[tokio::test(start_paused = true)]
async fn response_waits_for_the_flush_if_the_topic_flushes_before_ack() {
    let settings = TopicConfig { min_isr: 1, flush_before_ack: true, ..TopicConfig::default() };
    let world = World::start_with(1, &[1], settings).await;
    world.until_loaded().await;
    for total in 1..=3 {
        let mut added = world.coordinator.submit("any", |id| Command::Add(id, 1));
        assert_eq!((&mut added).now_or_never(), None, "committed, but not synced");
        assert_eq!(added.await, Ok(total));
        let log = world.partition().log();
        assert_eq!(log.flushed_offset(), log.log_end_offset());
    }
    world.stop().await;
}

#[tokio::test(start_paused = true)]
async fn load_ends_once_it_has_flushed_a_tail_that_is_replicated_already() {
    let settings = TopicConfig { min_isr: 1, flush_before_ack: true, ..TopicConfig::default() };
    let world = World::start_with(1, &[1], settings).await;
    world.until_loaded().await;
    let _unanswered = world.coordinator.submit("any", |id| Command::Add(id, 1));
    // The shard ends before it has flushed.
    world.coordinator.shard(ottla_types::PartitionId(0)).unwrap().close();
    world.elect(1, &[1]);
    world.until_loaded().await;
    assert_eq!(world.get().await, Ok(1));
    world.stop().await;
}

/// As the markers of a transaction that has timed out: no request follows that would release them.
#[tokio::test(start_paused = true)]
async fn effect_of_a_tick_is_performed_after_the_flush() {
    let settings = TopicConfig { min_isr: 1, flush_before_ack: true, ..TopicConfig::default() };
    let world = World::start_with(1, &[1], settings).await;
    world.until_loaded().await;
    let later = |id| Command::AddLater(id, Duration::from_secs(1));
    assert_eq!(world.coordinator.submit("any", later).await, Ok(0));
    tokio::time::sleep(Duration::from_secs(2)).await;
    assert_eq!(*world.performed.lock(), [1_000]);
    world.stop().await;
}

#[tokio::test(start_paused = true)]
async fn machine_panic_fails_the_shard_until_the_next_leader_epoch() {
    let world = World::loaded(&[1, 2]).await;
    let parked = world.coordinator.submit("any", Command::Park);
    let panics = || drop(world.coordinator.submit("any", |_| Command::Panic));
    let caught = std::panic::catch_unwind(std::panic::AssertUnwindSafe(panics));
    assert!(caught.is_err());
    assert_eq!(parked.await, Err(ErrorCode::NotCoordinator));
    assert_eq!(world.get().await, Err(ErrorCode::NotCoordinator));
    world.elect(1, &[1, 2]);
    world.until_loaded().await;
    world.stop().await;
}

#[tokio::test(start_paused = true)]
async fn held_responses_are_released_in_order() {
    let world = World::loaded(&[1, 2]).await;
    let submitted: Vec<_> =
        (0..500).map(|_| world.coordinator.submit("any", |id| Command::Add(id, 1))).collect();
    let order = tokio::spawn(async move {
        let mut responded = Vec::new();
        for added in submitted {
            responded.push(added.await.unwrap());
        }
        responded
    });
    for offset in [1, 2, 100, 101, 499, 500] {
        world.follower_has(Offset(offset)).await;
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    assert_eq!(order.await.unwrap(), (1..=500).collect::<Vec<i64>>());
    world.stop().await;
}
