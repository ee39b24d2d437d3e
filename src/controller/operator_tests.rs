//! What operators get to see of a quorum: changes of its voters, and clocks that are wrong.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use crate::QuorumChange;
use crate::test_support::{Cluster, Node};
use ottla_metadata::Image;
use ottla_types::clock::SystemClock;
use ottla_types::testing::eventually;
use ottla_types::{Clock, Monotonic, NodeId, TimestampMs};

/// The events about controllers, the oldest first.
fn about_controllers(image: &Image) -> Vec<String> {
    let events = image.timeline.after(0).filter(|event| event.kind() == "controller");
    events.map(ToString::to_string).collect()
}

/// Gives or takes a vote, and waits until all nodes have a sentence that begins so.
async fn change_vote(cluster: &Cluster, node: i32, is_voter: bool, expected: &str) {
    let (node_id, directory_id) = (NodeId(node), cluster.nodes[&node].directory.directory_id());
    let change = match is_voter {
        true => QuorumChange::AddVoter { node_id, directory_id },
        false => QuorumChange::RemoveVoter { node_id, directory_id },
    };
    let controller = cluster.controller(cluster.active().await);
    let deadline = controller.clock.monotonic().plus(Duration::from_secs(60));
    controller.change_quorum(change, deadline).await.unwrap();
    let is_there =
        |image: &Image| about_controllers(image).iter().any(|it| it.starts_with(expected));
    cluster.all_images(expected, is_there).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn timeline_has_changes_of_the_voters_and_blames_no_connection_for_them() {
    let mut cluster = Cluster::new(3);
    cluster.start_all().await;
    cluster.all_images("the cluster id", |image| image.cluster_id.is_some()).await;
    let other = cluster.follower().await;
    change_vote(&cluster, other, false, &format!("controller {other} is no voter any more")).await;
    let back = format!("controller {other} is a voter now; voters: 1, 2, 3");
    change_vote(&cluster, other, true, &back).await;
    let leader = cluster.active().await;
    change_vote(&cluster, leader, false, &format!("controller {leader} is no voter any more"))
        .await;
    let lines = about_controllers(&cluster.controller(other).metadata().image());
    let handed_over = format!(", as controller {leader} has given up its vote");
    assert!(lines.iter().any(|line| line.ends_with(&handed_over)), "{lines:#?}");
    assert_eq!(lines.iter().filter(|line| line.contains("voters: ")).count(), 3, "{lines:#?}");
    cluster.stop().await;
}

const TWO_HOURS_MS: i64 = 7_200_000;

/// A clock that is ahead by so many milliseconds.
#[derive(Debug)]
struct Skewed(SystemClock, AtomicI64);

fn skewed(ahead_ms: i64) -> Arc<Skewed> {
    Arc::new(Skewed(SystemClock::new(), AtomicI64::new(ahead_ms)))
}

impl Clock for Skewed {
    fn monotonic(&self) -> Monotonic {
        self.0.monotonic()
    }

    fn wall(&self) -> TimestampMs {
        TimestampMs(self.0.wall().0 + self.1.load(Ordering::Relaxed))
    }
}

/// Waits until the node has a time for retention, and returns how far that is ahead of the machine's.
async fn retention_ahead_ms(cluster: &Cluster, node: i32) -> i64 {
    let time = || cluster.controller(node).retention_time().0;
    eventually("a time for retention", || time() > 0).await;
    time() - SystemClock::new().wall().0
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn retention_goes_by_the_earlier_clock_of_two_nodes() {
    let mut cluster = Cluster::new(1);
    cluster.clocks.insert(1, skewed(-TWO_HOURS_MS));
    cluster.start_all().await;
    cluster.nodes.insert(2, Node::fresh());
    cluster.start(2).await;
    let ahead_ms = retention_ahead_ms(&cluster, 2).await;
    assert!((ahead_ms + TWO_HOURS_MS).abs() < 60_000, "{ahead_ms}");
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn retention_ignores_an_active_controllers_clock_that_is_ahead() {
    let mut cluster = Cluster::new(3);
    let clocks = [skewed(0), skewed(0), skewed(0)];
    for (node, clock) in (1..).zip(&clocks) {
        cluster.clocks.insert(node, Arc::<Skewed>::clone(clock));
    }
    cluster.start_all().await;
    let active = usize::try_from(cluster.active().await).unwrap();
    clocks[active - 1].1.store(TWO_HOURS_MS, Ordering::Relaxed);
    for node in 1..=3 {
        let ahead_ms = retention_ahead_ms(&cluster, node).await;
        assert!(ahead_ms.abs() < 60_000, "node {node}: {ahead_ms}");
    }
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn retention_ignores_a_jump_of_the_only_nodes_clock() {
    let (mut cluster, clock) = (Cluster::new(1), skewed(0));
    cluster.clocks.insert(1, Arc::<Skewed>::clone(&clock));
    cluster.start_all().await;
    for jump_ms in [0, TWO_HOURS_MS, 100 * TWO_HOURS_MS, 0] {
        clock.1.store(jump_ms, Ordering::Relaxed);
        let ahead_ms = retention_ahead_ms(&cluster, 1).await;
        assert!(ahead_ms.abs() < 60_000, "after a jump of {jump_ms}: {ahead_ms}");
        assert_eq!(cluster.controller(1).clock_jump().is_some(), jump_ms > 0);
    }
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_finds_that_its_clock_is_two_hours_behind() {
    let mut cluster = Cluster::new(1);
    cluster.start_all().await;
    cluster.nodes.insert(2, Node::fresh());
    cluster.clocks.insert(2, skewed(-TWO_HOURS_MS));
    cluster.start(2).await;
    let offset = |node| cluster.controller(node).clock_offset();
    eventually("both to compare their clocks", || offset(1).and(offset(2)).is_some()).await;
    assert_eq!([1, 2].map(|node| offset(node).unwrap().is_large()), [false, true]);
    assert_eq!(
        offset(2).unwrap().to_string(),
        "this node's clock is 2 h 0 min behind that of the active controller, node 1"
    );
    cluster.stop().await;
}
