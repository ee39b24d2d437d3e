//! Requests that wait while the broker takes a shard over.

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use tokio::time::Instant;

use super::world::{Command, TOPIC, World};
use crate::takeovers::{TAKEOVER_WAIT, Takeovers};
use ottla_types::clock::SystemClock;
use ottla_types::{Clock, ErrorCode};

/// Returns the time for which a request waits, and its response.
async fn ask(world: &World) -> (Duration, Result<i64, ErrorCode>) {
    let began = Instant::now();
    if world.coordinator.may_be_taking_over() {
        world.coordinator.await_takeover(&["any"]).await;
    }
    (began.elapsed(), world.get().await)
}

/// Begins a new leader epoch, whose shard loads until the follower has caught up.
fn fail_over(world: &World) {
    drop(world.coordinator.submit("any", |id| Command::Add(id, 7)));
    world.elect(1, &[1, 2]);
}

#[tokio::test(start_paused = true)]
async fn request_after_a_failover_waits_until_the_shard_is_loaded() {
    let world = World::loaded(&[1, 2]).await;
    assert!(!world.coordinator.may_be_taking_over());
    fail_over(&world);
    let load = Duration::from_millis(30);
    let following = async {
        tokio::time::sleep(load).await;
        world.follower_catches_up().await;
    };
    assert_eq!(tokio::join!(ask(&world), following).0, (load, Ok(7)));
    assert!(!world.coordinator.may_be_taking_over());
    world.stop().await;
}

#[tokio::test(start_paused = true)]
async fn long_load_holds_requests_once_and_is_then_reported_at_once() {
    let world = World::loaded(&[1, 2]).await;
    fail_over(&world);
    let loading = Err(ErrorCode::CoordinatorLoadInProgress);
    assert_eq!(ask(&world).await, (TAKEOVER_WAIT, loading));
    assert_eq!(ask(&world).await, (Duration::ZERO, loading));
    world.stop().await;
}

#[tokio::test(start_paused = true)]
async fn request_does_not_wait_for_the_load_of_another_shard() {
    let world = World::start(2, &[1, 2]).await;
    world.coordinator.await_all_takeovers().await;
    // The key "any" belongs to partition 0, and "a" to partition 1.
    fail_over(&world);
    assert!(world.coordinator.await_takeover(&["any"]).now_or_never().is_none());
    assert!(world.coordinator.await_all_takeovers().now_or_never().is_none());
    assert!(world.coordinator.await_takeover(&["a"]).now_or_never().is_some());
    world.stop().await;
}

#[tokio::test(start_paused = true)]
async fn wait_for_a_takeover_ends_when_another_broker_leads() {
    let world = World::loaded(&[1, 2]).await;
    fail_over(&world);
    let after = Duration::from_millis(30);
    let electing = async {
        tokio::time::sleep(after).await;
        world.elect(2, &[2]);
    };
    let moved = Err(ErrorCode::NotCoordinator);
    assert_eq!(tokio::join!(ask(&world), electing).0, (after, moved));
    assert_eq!(ask(&world).await, (Duration::ZERO, moved));
    world.stop().await;
}

#[tokio::test(start_paused = true)]
async fn follower_of_a_dead_leader_holds_requests_until_it_is_elected() {
    let world = World::loaded(&[1, 2]).await;
    // Nothing listens at the address of broker 2, which its follower notices at once.
    world.elect(2, &[1, 2]);
    let after = Duration::from_millis(30);
    tokio::time::sleep(after).await;
    assert!(world.replicas.may_suspect_any());
    let electing = async {
        tokio::time::sleep(after).await;
        world.elect(1, &[1]);
    };
    assert_eq!(tokio::join!(ask(&world), electing).0, (after, Ok(0)));
    world.stop().await;
}

#[tokio::test(start_paused = true)]
async fn wait_ends_with_a_suspicion_although_no_shard_changes() {
    let clock: Arc<dyn Clock> = Arc::new(SystemClock::new());
    let (since, began) = (clock.monotonic(), Instant::now());
    let suspected_for = Duration::from_millis(30);
    Takeovers::new(clock).wait(|| (began.elapsed() < suspected_for).then_some(since)).await;
    assert!((suspected_for..suspected_for * 2).contains(&began.elapsed()));
}

#[tokio::test(start_paused = true)]
async fn request_waits_for_a_topic_that_another_broker_has_seen_first() {
    let world = World::without_topic();
    let after = Duration::from_millis(30);
    let creating = async {
        tokio::time::sleep(after).await;
        world.create(TOPIC, 1, &[1, 2]);
    };
    assert_eq!(tokio::join!(ask(&world), creating).0, (after, Ok(0)));
    world.stop().await;
}

#[tokio::test(start_paused = true)]
async fn topic_that_never_comes_holds_requests_once() {
    let world = World::without_topic();
    let loading = Err(ErrorCode::CoordinatorLoadInProgress);
    assert_eq!(ask(&world).await, (TAKEOVER_WAIT, loading));
    assert_eq!(ask(&world).await, (Duration::ZERO, loading));
    world.stop().await;
}
