//! Brokers that controllers cannot dial, and addresses that lead to something else than the broker.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;

use crate::peer::Build;
use crate::raft::types::address;
use crate::test_network::NodeNetwork;
use crate::test_support::{Cluster, Node, create_topic, member};
use ottla_metadata::{BrokerRegistration, Image};
use ottla_net::{Listener, Network};
use ottla_types::NodeId;
use ottla_types::testing::{eventually, until};

/// Returns three voters and broker 4, not started. No session ends within a test.
fn with_pure_broker() -> Cluster {
    let mut cluster = Cluster::new(3);
    cluster.nodes.insert(4, Node::fresh());
    cluster.liveness.session = Duration::from_secs(3_600);
    cluster
}

fn registration(cluster: &Cluster, at: i32) -> Arc<BrokerRegistration> {
    Arc::clone(cluster.controller(at).metadata().image().broker(NodeId(4)).unwrap())
}

fn is_fenced(image: &Image) -> bool {
    image.broker(NodeId(4)).is_none_or(|it| it.fenced)
}

/// Brings broker 4 into service, and waits until all controllers know its address to accept.
async fn until_probed(cluster: &Cluster) {
    cluster.bring_up(4).await;
    cluster.all_images("the broker in service", |it| !is_fenced(it)).await;
    let is_probed =
        |id| !cluster.controller(id).probed_addresses(&registration(cluster, id)).is_empty();
    eventually("the probes", || (1..=3).all(is_probed)).await;
}

/// Takes broker 4's address over. It refuses connections once the result is dropped.
async fn load_balancer(cluster: &Cluster) -> Box<dyn Listener> {
    let network = NodeNetwork { switch: Arc::clone(&cluster.switch), host: "4".to_owned() };
    network.bind(&address(&member(4))).await.unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn broker_behind_a_firewall_gets_snapshots_and_entries_from_each_leader() {
    let mut cluster = with_pure_broker();
    (cluster.timings.snapshot_every, cluster.timings.keep_entries) = (5, 0);
    cluster.switch.wall(4);
    let first = cluster.start_all().await;
    cluster.bring_up(first).await;
    cluster.kill(4).await;
    for number in 0..20 {
        cluster.submit(first, create_topic(&format!("t{number}"))).await;
    }
    cluster.start(4).await;
    cluster.bring_up(4).await;
    cluster.kill(first).await;
    cluster.submit(4, create_topic("later")).await;
    cluster.all_images("all topics", |image| image.topics.len() == 21).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn controllers_dial_a_broker_if_either_side_runs_the_last_release() {
    for old in [&[4][..], &[1, 2, 3]] {
        let mut cluster = with_pure_broker();
        cluster.builds = old.iter().map(|id| (*id, Build { newest: 7, ..Build::this() })).collect();
        cluster.start_all().await;
        cluster.bring_up(4).await;
        cluster.all_images("the broker in service", |it| !is_fenced(it)).await;
        cluster.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rule_revocation_voter_counts_as_old_until_it_is_met_with_a_new_release() {
    let mut cluster = with_pure_broker();
    cluster.builds.insert(2, Build { newest: 7, ..Build::this() });
    cluster.start_all().await;
    cluster.bring_up(4).await;
    let finds = async |cluster: &Cluster, expected: [Option<NodeId>; 2]| {
        let broker = cluster.controller(4);
        let found = || [false, true].map(|is_strict| broker.old_voter(is_strict));
        eventually(&format!("the old voters {expected:?}"), || found() == expected).await;
    };
    finds(&cluster, [Some(NodeId(2)); 2]).await;
    for node in [2, 4] {
        cluster.kill(node).await;
    }
    cluster.start(4).await;
    finds(&cluster, [None, Some(NodeId(2))]).await;
    cluster.builds.clear();
    cluster.start(2).await;
    finds(&cluster, [None; 2]).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn broker_behind_a_firewall_relays_a_controllers_metadata_request_but_no_fetch() {
    let mut cluster = with_pure_broker();
    cluster.switch.wall(4);
    let active = cluster.start_all().await;
    cluster.bring_up(4).await;
    cluster.all_images("the broker in service", |it| !is_fenced(it)).await;
    let (relay, target) = (cluster.controller(active).relay_network(), address(&member(4)));
    let listener = load_balancer(&cluster).await;
    let (metadata, fetch) = (b"\0\0\0\x04\0\x03ab", b"\0\0\0\x04\0\x01ab");
    let relayed = async || {
        let mut stream = relay.connect(&target).await.ok()?;
        stream.write_all(&[&metadata[..], fetch, metadata].concat()).await.ok()?;
        let mut arrived = Vec::new();
        listener.accept().await.ok()?.0.read_to_end(&mut arrived).await.ok()?;
        Some(arrived)
    };
    let attempt = async || timeout(Duration::from_secs(5), relayed()).await.ok()?;
    assert_eq!(until("a relayed request", attempt).await, metadata);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn refusal_shows_death_only_once_the_brokers_own_connections_have_ended() {
    let mut cluster = with_pure_broker();
    cluster.start_all().await;
    until_probed(&cluster).await;
    drop(load_balancer(&cluster).await);
    let (controller, broker) = (cluster.controller(1), registration(&cluster, 1));
    assert!(!controller.is_dead(&broker).await);
    cluster.kill(4).await;
    until("its death to show", async || controller.is_dead(&broker).await.then_some(())).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn refusal_shows_nothing_where_no_connection_was_ever_accepted() {
    let mut cluster = with_pure_broker();
    cluster.start_all().await;
    drop(load_balancer(&cluster).await);
    cluster.bring_up(4).await;
    cluster.all_images("the broker in service", |it| !is_fenced(it)).await;
    let (controller, broker) = (cluster.controller(1), registration(&cluster, 1));
    cluster.kill(4).await;
    eventually("its connections to end", || !controller.is_connected(&broker)).await;
    assert!(!controller.is_dead(&broker).await);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn dead_broker_is_fenced_before_its_session_ends_although_its_address_accepts() {
    let mut cluster = with_pure_broker();
    cluster.start_all().await;
    until_probed(&cluster).await;
    let depends = |id| {
        let witness = cluster.controller(id);
        witness.vouching.lock().dependent(witness.clock.monotonic(), NodeId(4)).is_some()
    };
    eventually("the broker to depend on its witnesses", || (1..=3).all(depends)).await;
    let _accepting = load_balancer(&cluster).await;
    cluster.kill(4).await;
    cluster.all_images("the fencing", is_fenced).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restarted_voter_waits_for_its_peers_connections_and_on_a_new_disk_for_its_vote() {
    let mut cluster = Cluster::new(3);
    cluster.membership.replace_after = Duration::from_secs(3_600);
    let active = cluster.start_all().await;
    cluster.register(active).await;
    cluster.all_images("a cluster", |image| !image.brokers.is_empty()).await;
    let voter = cluster.follower().await;
    cluster.kill(voter).await;
    cluster.switch.wall(voter);
    cluster.start(voter).await;
    let controller = cluster.controller(voter);
    eventually("it to miss both peers", || controller.nodes_yet_to_connect().len() == 2).await;
    cluster.switch.heal();
    eventually("them to connect", || controller.nodes_yet_to_connect().is_empty()).await;
    assert_eq!(controller.reason_without_vote(), None);

    cluster.kill(voter).await;
    cluster.nodes.insert(voter, Node::fresh());
    cluster.start(voter).await;
    eventually("it to miss its vote", || cluster.controller(voter).reason_without_vote().is_some())
        .await;
    cluster.stop().await;
}
