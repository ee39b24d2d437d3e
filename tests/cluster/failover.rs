//! Kills under load: nothing acknowledged is lost, doubled or moved.

use std::time::{Duration, Instant};

use ottla::net::client::{ClientOptions, Connection};
use ottla::net::transport::{HostPort, TcpNetwork};
use ottla::protocol::messages::metadata::{MetadataRequest, MetadataRequestTopic};

use crate::harness::{Cluster, eventually, ottla_command};
use crate::history::{Load, settle_and_check, stop_all};

const TOPIC: &str = "kills";
const PARTITIONS: i32 = 3;

fn cluster_with_topic() -> Cluster {
    let cluster = Cluster::start(3, "");
    cluster.create_topic(TOPIC, PARTITIONS, 3, &[("min.insync.replicas", "2")]);
    cluster
}

/// The victims of one round.
#[derive(Debug, Clone, Copy)]
enum Victim {
    Leader,
    Follower,
    Controller,
    All,
    /// The leader, and again while it starts: a little later in each round.
    Restarting,
    /// The leader, while a follower that was away catches up.
    CatchingUp,
}

#[test]
fn twenty_broker_kills_under_load_lose_no_acknowledged_record() {
    use Victim::{All, CatchingUp, Controller, Follower, Leader, Restarting};
    let mut cluster = cluster_with_topic();
    let load = Load::start(&cluster, TOPIC, PARTITIONS, 2_000);
    load.await_progress(1_000);
    let rounds = [
        Leader, Follower, Controller, Restarting, All, Leader, CatchingUp, Restarting, Leader, All,
    ];
    let mut kills = 0;
    for (round, victim) in rounds.iter().cycle().take(16).enumerate() {
        let leader = cluster.leader(TOPIC, round as i32 % PARTITIONS);
        let victims = match victim {
            Leader | Restarting | CatchingUp => vec![leader],
            Follower => vec![leader % 3 + 1],
            Controller => vec![cluster.controller()],
            All => vec![1, 2, 3],
        };
        eprintln!("round {round}: {victim:?} {victims:?}, {} acknowledged", load.acknowledged());
        if matches!(victim, CatchingUp) {
            let follower = leader % 3 + 1;
            cluster.kill(follower);
            kills += 1;
            load.await_progress(4_000);
            cluster.spawn(follower);
        }
        for &id in &victims {
            cluster.kill(id);
            kills += 1;
        }
        if victims.len() < 3 && !matches!(victim, CatchingUp) {
            load.await_progress(500);
        }
        for &id in &victims {
            cluster.spawn(id);
        }
        if matches!(victim, Restarting) {
            std::thread::sleep(Duration::from_millis(10 * round as u64)); // where the kill lands
            cluster.kill(leader);
            kills += 1;
            cluster.spawn(leader);
        }
        cluster.await_brokers(3);
        cluster.await_in_sync(TOPIC, 3);
        load.await_progress(500);
    }
    assert!(kills >= 20, "only {kills} kills");
    settle_and_check(&mut cluster, load, TOPIC, PARTITIONS);
}

#[test]
fn unclean_election_after_the_leaders_death_takes_the_longest_log() {
    let mut cluster = Cluster::start(1, "");
    (2..=4).for_each(|_| cluster.add_broker(""));
    cluster.await_brokers(4);
    cluster.ottla(&["topics", "--create", "--topic", TOPIC, "--replica-assignment", "2:3:4"]);
    cluster.await_in_sync(TOPIC, 3);
    // Broker 3 comes before broker 4 among the replicas, and misses all records.
    cluster.terminate(3);
    let load = Load::start(&cluster, TOPIC, 1, 2_000);
    load.await_progress(500);
    load.finish();
    let end = |cluster: &Cluster| cluster.ottla(&["get-offsets", "--topic", TOPIC]);
    let before = end(&cluster);
    assert!(before.starts_with("kills:0:") && before != "kills:0:0\n", "{before}");
    cluster.terminate(4);
    cluster.await_in_sync(TOPIC, 1);
    cluster.kill(2);
    (3..=4).for_each(|id| cluster.spawn(id));
    eventually("brokers 3 and 4 in service", || {
        let mut ids: Vec<i32> = cluster.metadata()?.brokers().iter().map(|it| it.id()).collect();
        ids.sort_unstable();
        (ids == [1, 3, 4]).then_some(())
    });
    let elect = ["leader-election", "--election-type", "unclean", "--all-topic-partitions"];
    eventually("an election", || cluster.ottla(&elect).contains("Successfully").then_some(()));
    assert_eq!(cluster.leader(TOPIC, 0), 4);
    eventually("all records", || (end(&cluster) == before).then_some(()));
}

#[test]
fn produce_is_acknowledged_soon_after_the_leader_is_killed() {
    let mut cluster = cluster_with_topic();
    let load = Load::start(&cluster, TOPIC, PARTITIONS, 2_000);
    load.await_progress(1_000);
    for round in 0..6 {
        let partition = round % PARTITIONS;
        let leader = cluster.leader(TOPIC, partition);
        let was_controller = cluster.controller() == leader;
        let killed = Instant::now();
        cluster.kill(leader);
        let gap = load.acknowledgement_after(partition, load.sent()) - killed;
        eprintln!("leader {leader} killed (controller: {was_controller}): {gap:?}");
        // The benchmark shows the figures. This bound only catches a failover that waits for a
        // session instead of noticing the death.
        assert!(gap < Duration::from_secs(10), "no acknowledgement for {gap:?}");
        cluster.spawn(leader);
        cluster.await_brokers(3);
        cluster.await_in_sync(TOPIC, 3);
        let timeline = agreed_timeline(&cluster);
        let moved = format!("{TOPIC}-{partition}: leader {leader} → ");
        let cause = format!(", because broker {leader}'s connection broke at ");
        let is_listed = timeline.lines().any(|line| line.contains(&moved) && line.contains(&cause));
        assert!(is_listed, "no '{moved}...{cause}' in\n{timeline}");
    }
    settle_and_check(&mut cluster, load, TOPIC, PARTITIONS);
}

/// Returns the timeline, once all nodes tell the same.
fn agreed_timeline(cluster: &Cluster) -> String {
    let timeline_of = |id: i32| {
        let server = cluster.node(id).server();
        let arguments = ["timeline", "--limit", "1000", "--bootstrap-server", &server];
        let output = ottla_command().args(arguments).output();
        String::from_utf8(output.expect("running the tool").stdout).expect("text")
    };
    eventually("the same timeline on all nodes", || {
        let timeline = timeline_of(1);
        (2..=3).all(|id| timeline_of(id) == timeline).then_some(timeline)
    })
}

#[test]
fn leader_paused_beyond_its_session_timeout_is_replaced() {
    let mut cluster = cluster_with_topic();
    let load = Load::start(&cluster, TOPIC, PARTITIONS, 1_000);
    load.await_progress(500);
    for partition in 0..2 {
        let leader = cluster.leader(TOPIC, partition);
        cluster.pause(leader);
        let sent = load.sent();
        // The client learns of the silence only by its own timeouts, so the test waits for another
        // partition. The paused leader must not acknowledge records that it finds in its buffers
        // afterwards.
        load.acknowledgement_after((partition + 1) % PARTITIONS, sent);
        std::thread::sleep(Duration::from_secs(4)); // longer than a session: the pause itself
        cluster.resume(leader);
        cluster.await_brokers(3);
        cluster.await_in_sync(TOPIC, 3);
        load.await_progress(500);
    }
    settle_and_check(&mut cluster, load, TOPIC, PARTITIONS);
}

#[test]
fn a_controlled_shutdown_moves_leaders_first() {
    let mut cluster = cluster_with_topic();
    let load = Load::start(&cluster, TOPIC, PARTITIONS, 1_000);
    load.await_progress(500);
    for id in 1..=3 {
        cluster.terminate(id);
        load.await_progress(500);
        cluster.spawn(id);
        cluster.await_brokers(3);
        cluster.await_in_sync(TOPIC, 3);
    }
    settle_and_check(&mut cluster, load, TOPIC, PARTITIONS);
}

#[test]
fn full_cluster_restart_keeps_all_acknowledged_records() {
    let mut cluster = cluster_with_topic();
    let load = Load::start(&cluster, TOPIC, PARTITIONS, 1_000);
    load.await_progress(2_000);
    stop_all(&mut cluster);
    for id in 1..=3 {
        cluster.spawn(id);
    }
    cluster.await_brokers(3);
    load.await_progress(500);
    settle_and_check(&mut cluster, load, TOPIC, PARTITIONS);
}

#[test]
fn a_node_with_an_emptied_disk_joins_again() {
    let mut cluster = Cluster::start(3, "ottla.quorum.replace.after.ms=2000");
    cluster.create_topic(TOPIC, PARTITIONS, 3, &[("min.insync.replicas", "2")]);
    let load = Load::start(&cluster, TOPIC, PARTITIONS, 500);
    load.await_progress(500);
    cluster.kill(3);
    std::fs::remove_dir_all(&cluster.node(3).directory).unwrap();
    cluster.spawn(3);
    cluster.await_brokers(3);
    cluster.await_in_sync(TOPIC, 3);
    load.await_progress(500);
    settle_and_check(&mut cluster, load, TOPIC, PARTITIONS);
}

/// A client that is told that there is no leader asks again only after a while. So the answer waits
/// for the next leader, which takes milliseconds.
#[test]
fn metadata_request_for_a_dead_leader_waits_for_the_next_leader() {
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let mut cluster = cluster_with_topic();
    let topic = MetadataRequestTopic { name: Some(TOPIC.into()), ..Default::default() };
    let request = MetadataRequest { topics: Some(vec![topic]), ..Default::default() };
    for _ in 0..5 {
        let controller = cluster.controller();
        let leaders =
            (0..PARTITIONS).map(|partition| (partition, cluster.leader(TOPIC, partition)));
        let Some((partition, leader)) = leaders.into_iter().find(|(_, it)| *it != controller)
        else {
            panic!("the controller {controller} leads everything");
        };
        let address = HostPort::new("127.0.0.1", cluster.node(controller).port);
        let connecting = Connection::connect(&TcpNetwork, &address, ClientOptions::default());
        let connection = runtime.block_on(connecting).expect("a connection");
        cluster.kill(leader);
        eventually("the next leader", || {
            let sent_at = Instant::now();
            let answer = runtime.block_on(connection.call(&request)).expect("metadata");
            let partitions = &answer.topics[0].partitions;
            let found = partitions.iter().find(|it| it.partition_index == partition)?.leader_id;
            assert!(
                found != -1 || sent_at.elapsed() > Duration::from_millis(400),
                "told after {:?} that there is no leader",
                sent_at.elapsed()
            );
            (found != leader && found != -1).then_some(())
        });
        cluster.spawn(leader);
        cluster.await_brokers(3);
        cluster.await_in_sync(TOPIC, 3);
        // Otherwise the controller may lead everything in the end.
        let elect = ["leader-election", "--election-type", "preferred", "--all-topic-partitions"];
        cluster.ottla(&elect);
    }
}
