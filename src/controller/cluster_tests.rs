//! Whole quorums in one process, on a network in memory.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use openraft::raft::AppendEntriesRequest;

use crate::liveness::LivenessOptions;

use crate::machine::{Command, FeatureUpdate, FeatureUpdateKind, Reply};
use crate::membership::MembershipOptions;
use crate::peer::message::PeerRequest;
use crate::peer::{Build, Builds, Kind, PeerClient, PeerClientOptions, PeerError};
use crate::test_network::NodeNetwork;
use crate::test_support::{Cluster, Node, create_topic, member, peer_options};
use crate::unsafe_recovery::Survivor;
use crate::{Bootstrap, BrokerLifecycle, BrokerState, QuorumChange, Submitter};
use ottla_metadata::Image;
use ottla_metadata::features::{METADATA_VERSION, NEWEST_METADATA_LEVEL};
use ottla_net::transport::HostPort;
use ottla_storage::Disk;
use ottla_types::testing::{Polling, eventually};
use ottla_types::{DirectoryId, ErrorCode, NodeId};

fn has_topic(name: &'static str) -> impl Fn(&Image) -> bool {
    move |image| image.topic(name).is_some()
}

fn is_fenced(id: i32) -> impl Fn(&Image) -> bool {
    move |image| image.broker(NodeId(id)).is_some_and(|broker| broker.fenced)
}

fn created(reply: &Reply) -> bool {
    matches!(reply, Reply::CreatedTopics(topics) if topics.iter().all(|topic| topic.result.is_ok()))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_node_forms_a_cluster_by_itself() {
    let mut cluster = Cluster::new(1);
    cluster.start_all().await;
    cluster.all_images("the cluster id", |image| image.cluster_id.is_some()).await;
    cluster.bring_up(1).await;
    assert!(created(&cluster.submit(1, create_topic("orders")).await));
    cluster.all_images("the topic", has_topic("orders")).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_nodes_elect_a_leader_and_take_commands_through_a_follower() {
    let mut cluster = Cluster::new(3);
    cluster.start_all().await;
    let follower = cluster.follower().await;
    cluster.bring_up(follower).await;
    assert!(created(&cluster.submit(follower, create_topic("orders")).await));
    cluster.all_images("the topic everywhere", has_topic("orders")).await;
    let id = cluster.controller(1).directory.cluster_id();
    for node in 1..=3 {
        let controller = cluster.controller(node);
        eventually("the same cluster id", || controller.directory.cluster_id() == id).await;
    }
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn quorum_recovers_after_all_its_addresses_have_changed() {
    for voters in [1, 3] {
        let mut cluster = Cluster::new(voters);
        cluster.start_all().await;
        for id in 1..=voters {
            cluster.kill(id).await;
        }
        cluster.move_to(19_093);
        cluster.nodes.insert(9, Node::fresh());
        cluster.start_all().await;
        // Its heartbeats go to the leader's address as the quorum knows it.
        cluster.bring_up(9).await;
        cluster.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_in_doubt_confirms_its_leadership_again_by_itself() {
    let mut cluster = Cluster::new(1);
    cluster.start_all().await;
    let controller = cluster.controller(1);
    controller.leadership.doubt();
    assert!(!controller.is_active());
    eventually("the leader to be certain again", || controller.is_active()).await;
    drop(controller);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_killed_leader_is_replaced_and_comes_back_from_its_disk() {
    let mut cluster = Cluster::new(3);
    let first = cluster.start_all().await;
    let other = cluster.follower().await;
    cluster.bring_up(other).await;
    assert!(created(&cluster.submit(other, create_topic("before")).await));
    cluster.kill(first).await;
    assert!(created(&cluster.submit(other, create_topic("after")).await));
    cluster.start(first).await;
    cluster
        .all_images("both topics everywhere", |image| {
            image.topic("before").is_some() && image.topic("after").is_some()
        })
        .await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_lags_far_behind_catches_up_from_a_snapshot() {
    let mut cluster = Cluster::new(3);
    cluster.timings.snapshot_every = 20;
    cluster.timings.keep_entries = 5;
    cluster.start_all().await;
    let lagging = cluster.follower().await;
    let broker = cluster.active().await;
    let broker_epoch = cluster.bring_up(broker).await;
    cluster.all_images("the registration", |image| image.brokers.len() == 1).await;
    cluster.kill(lagging).await;
    for _ in 0..100 {
        let command = Command::AllocateProducerIds { node_id: NodeId(broker), broker_epoch };
        let reply = cluster.submit(broker, command).await;
        assert!(matches!(reply, Reply::ProducerIds { .. }), "{reply:?}");
    }
    let leader = cluster.controller(broker);
    eventually("a purge behind a snapshot", || {
        leader.raft.metrics().borrow().purged.is_some_and(|id| id.index > 50)
    })
    .await;
    let next = leader.metadata().image().next_producer_id;
    cluster.start(lagging).await;
    cluster.all_images("all producer ids", |image| image.next_producer_id >= next).await;
    let follower = cluster.controller(lagging);
    assert!(follower.raft.metrics().borrow().snapshot.is_some());
    drop((leader, follower));
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rule_sequences_restored_controller_gives_out_other_producer_ids() {
    let mut cluster = Cluster::new(1);
    cluster.start_all().await;
    let broker_epoch = cluster.bring_up(1).await;
    let command = Command::AllocateProducerIds { node_id: NodeId(1), broker_epoch };
    let backup = cluster.nodes[&1].copied();
    let lost = cluster.submit(1, command.clone()).await;
    assert_eq!(lost, Reply::ProducerIds { first: ottla_types::ProducerId(0), count: 1_000 });
    cluster.kill(1).await;
    cluster.nodes.insert(1, backup);
    cluster.start_all().await;
    let again = cluster.submit(1, command).await;
    assert!(matches!(again, Reply::ProducerIds { .. }) && again != lost, "{again:?}");
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn learner_whose_disk_is_restored_catches_up_with_entries_or_a_snapshot() {
    for snapshot_every in [5_000, 20] {
        let mut cluster = Cluster::new(1);
        cluster.timings.snapshot_every = snapshot_every;
        cluster.timings.keep_entries = 5;
        cluster.start_all().await;
        cluster.nodes.insert(2, Node::fresh());
        cluster.start(2).await;
        let broker_epoch = cluster.bring_up(1).await;
        cluster.all_images("the registration", |image| image.brokers.len() == 1).await;
        cluster.kill(2).await;
        let backup = cluster.nodes[&2].copied();
        cluster.start(2).await;
        for _ in 0..100 {
            let command = Command::AllocateProducerIds { node_id: NodeId(1), broker_epoch };
            cluster.submit(1, command).await;
        }
        let next = cluster.controller(1).metadata().image().next_producer_id;
        cluster.all_images("all producer ids", |image| image.next_producer_id >= next).await;
        cluster.kill(2).await;
        cluster.nodes.insert(2, backup);
        // The second start shows that the log has no gap.
        for _ in 0..2 {
            cluster.start(2).await;
            cluster.all_images("the ids again", |image| image.next_producer_id >= next).await;
            cluster.kill(2).await;
        }
        cluster.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rule_quorum_leader_whose_disk_is_restored_does_not_go_on_in_its_term() {
    let mut cluster = Cluster::new(3);
    cluster.start_all().await;
    cluster.bring_up(1).await;
    let leader = cluster.active().await;
    let backup = cluster.nodes[&leader].copied();
    assert!(created(&cluster.submit(leader, create_topic("later")).await));
    cluster.all_images("the topic", has_topic("later")).await;
    for id in 1..=3 {
        cluster.kill(id).await;
    }
    cluster.nodes.insert(leader, backup);
    cluster.start_all().await;
    cluster.all_images("the topic on the restored node too", has_topic("later")).await;
    cluster.stop().await;
}

/// Returns a cluster in which only `holder` runs. It has the topic "later", which the disks of all other voters lack.
async fn with_voters_put_back(holder: i32) -> Cluster {
    let mut cluster = Cluster::new(3);
    cluster.nodes.entry(holder).or_insert_with(Node::fresh);
    cluster.start_all().await;
    cluster.bring_up(holder).await;
    cluster.all_images("the registration", |image| image.brokers.len() == 1).await;
    let others: Vec<_> = (1..=3).filter(|id| *id != holder).collect();
    let backups: Vec<_> = others.iter().map(|id| (*id, cluster.nodes[id].copied())).collect();
    assert!(created(&cluster.submit(holder, create_topic("later")).await));
    cluster.all_images("the topic", has_topic("later")).await;
    for id in others {
        cluster.kill(id).await;
    }
    cluster.nodes.extend(backups);
    cluster
}

#[tokio::test(start_paused = true)]
async fn rule_quorum_restored_voters_elect_the_one_that_has_what_is_committed() {
    let mut cluster = with_voters_put_back(3).await;
    // The others would stand long before it.
    cluster.kill(3).await;
    let usual = cluster.timings;
    cluster.timings.election_min *= 10;
    cluster.timings.election_max *= 10;
    cluster.start(3).await;
    cluster.timings = usual;
    cluster.start(1).await;
    cluster.start(2).await;
    assert_eq!(cluster.active().await, 3);
    cluster.all_images("the topic on the restored nodes too", has_topic("later")).await;
    cluster.stop().await;
}

const RESTORE_MARKER: &str = "/data/.ottla_restored";

fn mark_as_restored(cluster: &mut Cluster, id: i32) {
    cluster.nodes[&id].disk.write_atomic(RESTORE_MARKER.as_ref(), &[]).unwrap();
    cluster.nodes.insert(id, cluster.nodes[&id].killed());
}

async fn await_end_of_restore(cluster: &Cluster, id: i32) {
    let is_gone = || !cluster.nodes[&id].disk.exists(RESTORE_MARKER.as_ref());
    eventually("the marker's removal", is_gone).await;
}

#[tokio::test(start_paused = true)]
async fn rule_quorum_voter_that_knows_of_its_restore_waits_for_a_silent_member() {
    // Voter 2 stands for one that lags.
    let mut cluster = with_voters_put_back(3).await;
    cluster.kill(3).await;
    mark_as_restored(&mut cluster, 1);
    let says = |cluster: &Cluster, text| cluster.controller(1).troubles().concat().contains(text);
    cluster.start(1).await;
    eventually("both names", || says(&cluster, "an answer from node 2 and node 3.")).await;
    cluster.kill(1).await;
    cluster.start(1).await;
    cluster.start(2).await;
    eventually("one name", || says(&cluster, "an answer from node 3.")).await;
    tokio::time::sleep(Duration::from_secs(20)).await;
    assert!([1, 2].iter().all(|id| !cluster.controller(*id).is_active()));
    cluster.start(3).await;
    cluster.all_images("the topic on the restored nodes too", has_topic("later")).await;
    await_end_of_restore(&cluster, 1).await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn rule_quorum_restored_voter_that_follows_a_leader_needs_no_silent_member() {
    let mut cluster = Cluster::new(3);
    cluster.nodes.insert(4, Node::fresh());
    cluster.start_all().await;
    cluster.bring_up(4).await;
    cluster.all_images("the registration", |image| image.brokers.len() == 1).await;
    let leader = cluster.active().await;
    let restored = leader % 3 + 1;
    cluster.kill(4).await;
    cluster.kill(restored).await;
    mark_as_restored(&mut cluster, restored);
    cluster.start(restored).await;
    await_end_of_restore(&cluster, restored).await;
    cluster.kill(leader).await;
    assert_ne!(cluster.active().await, leader);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn rule_quorum_restored_voters_elect_nobody_while_only_a_broker_has_what_is_committed() {
    let mut cluster = with_voters_put_back(4).await;
    for id in 1..=3 {
        cluster.start(id).await;
    }
    let says =
        |id| cluster.controller(id).troubles().concat().contains("node 4 has the committed entry");
    eventually("all to name the broker", || (1..=3).all(says)).await;
    assert!((1..=3).all(|id| !cluster.controller(id).is_active()));
    // The manual's way on: the broker takes over.
    for id in 1..=4 {
        cluster.kill(id).await;
    }
    let node = &cluster.nodes[&4];
    let network = NodeNetwork { switch: Arc::clone(&cluster.switch), host: "4".to_owned() };
    let environment = node.environment(Arc::new(network));
    let survivor = Survivor::open(&node.directory, &member(4), &environment).await.unwrap();
    survivor.recover().await.unwrap();
    let recovered = node.killed();
    cluster.nodes = (1..=3).map(|id| (id, Node::fresh())).chain([(4, recovered)]).collect();
    cluster.voters.push(member(4));
    assert_eq!(cluster.start_all().await, 4);
    eventually("all to vote", || cluster.controller(4).quorum().voters.len() == 4).await;
    cluster.all_images("the topic", has_topic("later")).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn entries_behind_a_gap_are_refused_and_the_node_goes_on() {
    let mut cluster = Cluster::new(3);
    cluster.start_all().await;
    let follower = cluster.controller(cluster.follower().await);
    let vote = follower.raft.metrics().borrow().vote;
    let log_id = crate::raft::types::log_id(vote.leader_id.term, 1_000);
    let entries = vec![openraft::Entry { log_id, payload: openraft::EntryPayload::Blank }];
    let rpc = AppendEntriesRequest { vote, prev_log_id: None, entries, leader_commit: None };
    let response = follower.respond(PeerRequest::AppendEntries(rpc)).await;
    assert!(format!("{response:?}").contains("entry 1000 was sent where 0 is due"), "{response:?}");
    cluster.bring_up(1).await;
    cluster.all_images("the registration", |image| image.brokers.len() == 1).await;
    drop(follower);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_pure_broker_joins_as_a_learner() {
    let mut cluster = Cluster::new(3);
    cluster.start_all().await;
    cluster.nodes.insert(4, Node::fresh());
    cluster.start(4).await;
    cluster.all_images("the cluster id everywhere", |image| image.cluster_id.is_some()).await;
    let learner = cluster.controller(4);
    eventually("the learner to know its cluster", || learner.directory.cluster_id().is_some())
        .await;
    let quorum = cluster.controller(cluster.active().await).quorum();
    let ids = |members: &[crate::QuorumMember]| {
        members.iter().map(|member| member.node_id.0).collect::<Vec<_>>()
    };
    assert_eq!((ids(&quorum.voters), ids(&quorum.observers)), (vec![1, 2, 3], vec![4]));
    cluster.bring_up(4).await;
    drop(learner);
    cluster.stop().await;
}

/// Options under which voters are replaced without long waits.
fn hasty() -> MembershipOptions {
    MembershipOptions {
        replace_after: Duration::from_millis(500),
        between_replacements: Duration::ZERO,
        healthy: Duration::from_secs(2),
        ..MembershipOptions::default()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rule_quorum_a_voter_with_an_empty_disk_replaces_its_old_self() {
    let mut cluster = Cluster::new(3);
    cluster.membership = hasty();
    cluster.start_all().await;
    let voter = cluster.follower().await;
    cluster.kill(voter).await;
    cluster.nodes.insert(voter, Node::fresh());
    let fresh = cluster.nodes[&voter].directory.directory_id();
    cluster.start(voter).await;
    for id in 1..=3 {
        let controller = cluster.controller(id);
        eventually("the new directory to vote", || {
            let quorum = controller.quorum();
            quorum.voters.len() == 3
                && quorum.observers.is_empty()
                && quorum.voters.iter().any(|member| member.directory_id == fresh)
        })
        .await;
    }
    let other = (1..=3).find(|id| *id != voter).unwrap();
    cluster.kill(other).await;
    cluster.active().await;
    cluster.bring_up(voter).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_second_live_directory_of_a_node_id_is_refused_with_the_reason() {
    let mut cluster = Cluster::new(3);
    let active = cluster.start_all().await;
    // The twin claims the same `node.id`; only the test calls it by another number.
    let twin = (1..=3).find(|id| *id != active).unwrap();
    cluster.start_twin(twin, 99).await;
    let failure = cluster.controller(99).failure();
    eventually("the refusal", || failure.borrow().is_some()).await;
    let reason = failure.borrow().clone().unwrap();
    assert!(reason.contains(&format!("node.id {twin}")) && reason.contains("alive"), "{reason}");
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn partitioned_leader_steps_down_and_follows_when_it_is_back() {
    let mut cluster = Cluster::new(3);
    let old = cluster.start_all().await;
    let others: Vec<i32> = (1..=3).filter(|id| *id != old).collect();
    let broker_epoch = cluster.bring_up(old).await;
    for other in &others {
        cluster.switch.cut(old, *other);
        cluster.switch.cut(*other, old);
    }
    let cut_off = cluster.controller(old);
    eventually("the old leader to step aside", || !cut_off.is_active()).await;
    assert!(!cluster.heartbeat(old, broker_epoch).await);
    eventually("another controller", || {
        others.iter().any(|id| cluster.controller(*id).is_active())
    })
    .await;
    cluster.bring_up(others[0]).await;
    assert!(created(&cluster.submit(others[0], create_topic("meanwhile")).await));
    cluster.switch.heal();
    cluster.all_images("the topic everywhere", has_topic("meanwhile")).await;
    assert!(!cut_off.is_active());
    drop(cut_off);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_behind_a_one_way_partition_does_not_block_the_election() {
    let mut cluster = Cluster::new(3);
    let deaf = cluster.start_all().await;
    let others: Vec<i32> = (1..=3).filter(|id| *id != deaf).collect();
    for other in &others {
        cluster.switch.cut(*other, deaf);
    }
    eventually("another controller", || {
        others.iter().any(|id| cluster.controller(*id).is_active())
    })
    .await;
    assert!(!cluster.controller(deaf).is_active());
    cluster.switch.heal();
    cluster.stop().await;
}

/// Sessions so long that only a process found dead can end them.
fn patient() -> LivenessOptions {
    LivenessOptions { session: Duration::from_secs(3600), ..LivenessOptions::default() }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_dead_process_is_fenced_at_once() {
    let mut cluster = Cluster::new(3);
    cluster.liveness = patient();
    let active = cluster.start_all().await;
    let victim = cluster.follower().await;
    cluster.bring_up(active).await;
    cluster.bring_up(victim).await;
    cluster.kill(victim).await;
    cluster.all_images("the dead broker to be fenced", is_fenced(victim)).await;
    assert!(!is_fenced(active)(&cluster.controller(active).metadata().image()));
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_controller_dials_the_brokers_and_fences_the_dead_one() {
    let mut cluster = Cluster::new(3);
    cluster.liveness = patient();
    let victim = cluster.start_all().await;
    let survivor = cluster.follower().await;
    cluster.bring_up(survivor).await;
    cluster.bring_up(victim).await;
    cluster.kill(victim).await;
    cluster.all_images("the dead controller to be fenced", is_fenced(victim)).await;
    assert!(!is_fenced(survivor)(&cluster.controller(survivor).metadata().image()));
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_silent_broker_is_fenced_when_its_session_ends() {
    let mut cluster = Cluster::new(1);
    cluster.liveness.session = Duration::from_millis(300);
    cluster.start_all().await;
    cluster.bring_up(1).await;
    cluster.all_images("the silent broker to be fenced", is_fenced(1)).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn brokers_are_unfenced_survive_a_controller_failover_and_shut_down() {
    let mut cluster = Cluster::new(3);
    let first = cluster.start_all().await;
    let mut brokers = BTreeMap::new();
    for id in 1..=3 {
        let lifecycle = cluster.broker(id);
        lifecycle.logs_loaded();
        brokers.insert(id, lifecycle);
    }
    let all_run = |brokers: &BTreeMap<i32, BrokerLifecycle>| {
        let mut states = brokers.values().map(|broker| *broker.state().borrow());
        states.all(|state| matches!(state, BrokerState::Running(_)))
    };
    eventually("all brokers in service", || all_run(&brokers)).await;
    let epochs: Vec<_> = brokers.values().map(BrokerLifecycle::broker_epoch).collect();
    brokers.remove(&first);
    cluster.kill(first).await;
    cluster.all_images("the dead broker to be fenced", is_fenced(first)).await;
    cluster.active().await;
    let all_live = || brokers.values().all(|broker| broker.is_live());
    eventually("the new controller to answer the brokers", all_live).await;
    assert!(brokers.values().all(|broker| epochs.contains(&broker.broker_epoch())));
    let leaving = cluster.follower().await;
    assert!(brokers[&leaving].shutdown(Duration::from_secs(60)).await);
    cluster.all_images("the leaving broker to be fenced", is_fenced(leaving)).await;
    drop(brokers);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_of_the_previous_release_is_accepted_until_features_are_raised() {
    let mut cluster = Cluster::new(3);
    cluster.builds.insert(3, Build::first_release());
    cluster.start_all().await;
    let begun = |image: &Image| image.cluster_id.is_some() && image.metadata_level() == 30;
    cluster.all_images("a cluster at the level that all know", begun).await;
    let raise = || {
        let (name, kind) = (METADATA_VERSION.to_owned(), FeatureUpdateKind::Upgrade);
        let updates = vec![FeatureUpdate { name, level: NEWEST_METADATA_LEVEL, kind }];
        Command::UpdateFeatures { updates, validate_only: false }
    };
    let ask = async |cluster: &Cluster| {
        let controller = cluster.controller(1);
        let deadline = controller.clock.monotonic().plus(Duration::from_secs(20));
        controller.submit(raise(), Submitter::internal(deadline)).await
    };
    // The node of that release may be the active controller: then nobody can raise anything.
    let refused = ask(&cluster).await;
    assert!(
        matches!(refused, Ok(Reply::Refused(_)) | Err(ErrorCode::UnsupportedVersion)),
        "{refused:?}"
    );

    cluster.kill(3).await;
    cluster.builds.clear();
    cluster.start_as(3, 3).await;
    let raised = async || matches!(ask(&cluster).await, Ok(Reply::Done)).then_some(());
    Polling::every_ms(20).until("the level to be raised", raised).await;
    let is_raised = |image: &Image| image.metadata_level() == NEWEST_METADATA_LEVEL;
    cluster.all_images("the new level everywhere", is_raised).await;

    let network = NodeNetwork { switch: Arc::clone(&cluster.switch), host: "9".to_owned() };
    let options = PeerClientOptions {
        builds: Arc::new(Builds::of(Build::first_release())),
        ..peer_options(Arc::new(network), 9)
    };
    let itself = &cluster.voters[0];
    let address = HostPort::new(itself.host.clone(), itself.port);
    let client = PeerClient::new(Arc::new(options), address, None, Kind::Requests);
    let kept_out = client.call(&PeerRequest::Ping, Duration::from_secs(20)).await;
    let reason = "node 9 runs Ottla 0.1.0, which knows metadata.version only up to 4.3-IV0";
    assert!(
        matches!(&kept_out, Err(PeerError::Refused { reason: message, .. }) if message.contains(reason)),
        "{kept_out:?}"
    );
    cluster.stop().await;
}

/// Returns the ids of the voters, as the active controller knows them.
async fn voters(cluster: &Cluster) -> Vec<i32> {
    let quorum = cluster.controller(cluster.active().await).quorum();
    quorum.voters.iter().map(|voter| voter.node_id.0).collect()
}

/// Has node `through` pass on a change of the quorum.
async fn change(
    cluster: &Cluster,
    through: i32,
    of: i32,
    change: impl Fn(NodeId, DirectoryId) -> QuorumChange,
) -> Result<(), ErrorCode> {
    let directory_id = cluster.nodes[&of].directory.directory_id();
    let controller = cluster.controller(through);
    let deadline = controller.clock.monotonic().plus(Duration::from_secs(60));
    let changed = controller.change_quorum(change(NodeId(of), directory_id), deadline).await;
    changed.map_err(|refusal| refusal.code)
}

fn add(node_id: NodeId, directory_id: DirectoryId) -> QuorumChange {
    QuorumChange::AddVoter { node_id, directory_id }
}

fn remove(node_id: NodeId, directory_id: DirectoryId) -> QuorumChange {
    QuorumChange::RemoveVoter { node_id, directory_id }
}

/// The simulation's clock moves only while tasks wait, so a loop without a pause would never reach the deadline.
#[tokio::test]
async fn change_that_is_put_off_just_before_its_deadline_is_not_repeated_in_a_busy_loop() {
    let mut cluster = Cluster::new(1);
    cluster.start_all().await;
    let controller = cluster.controller(cluster.active().await);
    let change = add(NodeId(4), Node::fresh().directory.directory_id());
    let deadline = controller.clock.monotonic().plus(Duration::from_micros(1_200));
    let at_once = futures::FutureExt::now_or_never(controller.change_quorum(change, deadline));
    // On a busy machine the deadline may pass before the first attempt.
    let too_late = Err(ErrorCode::RequestTimedOut.into());
    assert!(at_once.as_ref().is_none_or(|it| *it == too_late), "{at_once:?}");
    cluster.stop().await;
}

/// All three first controllers are replaced, one after another, while the cluster works.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_controller_can_be_replaced_by_another_machine() {
    let mut cluster = Cluster::new(3);
    cluster.bootstrap.is_controller = true;
    cluster.start_all().await;
    for (old, new) in [(1, 4), (2, 5), (3, 6)] {
        cluster.nodes.insert(new, Node::fresh());
        cluster.start(new).await;
        assert_eq!(change(&cluster, old, new, add).await, Ok(()), "{new} gets a vote");
        assert_eq!(change(&cluster, new, new, add).await, Err(ErrorCode::DuplicateVoter));
        assert_eq!(change(&cluster, new, old, remove).await, Ok(()), "{old} loses its vote");
        cluster.bring_up(new).await;
        assert!(created(&cluster.submit(new, create_topic(&format!("t{new}"))).await));
        cluster.kill(old).await;
    }
    assert_eq!(voters(&cluster).await, [4, 5, 6]);
    cluster
        .all_images("all topics", |image| image.topic("t4").and(image.topic("t6")).is_some())
        .await;
    // They find each other again although the configuration names only the first three.
    for id in 4..=6 {
        cluster.kill(id).await;
    }
    for id in 4..=6 {
        cluster.start(id).await;
    }
    assert_eq!(voters(&cluster).await, [4, 5, 6]);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn controller_that_is_gone_can_be_unregistered() {
    let mut cluster = Cluster::new(3);
    cluster.start_all().await;
    let (gone, other) = (cluster.follower().await, cluster.active().await);
    let forget = |node_id, _| QuorumChange::Forget { node_id };
    assert_eq!(change(&cluster, other, gone, forget).await, Err(ErrorCode::InvalidRequest));
    cluster.kill(gone).await;
    assert_eq!(change(&cluster, other, gone, remove).await, Ok(()));
    let forgotten = change(&cluster, other, gone, forget).await;
    // A removed voter that had answered a moment ago stays as an observer until then.
    assert!(
        matches!(forgotten, Ok(()) | Err(ErrorCode::ControllerIdNotRegistered)),
        "{forgotten:?}"
    );
    let quorum = cluster.controller(cluster.active().await).quorum();
    let members = quorum.voters.iter().chain(&quorum.observers);
    assert!(members.clone().all(|member| member.node_id.0 != gone), "{quorum:?}");
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn controllers_with_only_bootstrap_servers_form_a_cluster_and_admit_others() {
    let mut cluster = Cluster::new(3);
    let servers = cluster.voters.drain(..).map(|it| HostPort::new(it.host, it.port)).collect();
    cluster.bootstrap = Bootstrap { servers, is_controller: true, ..Bootstrap::default() };
    cluster.start_all().await;
    assert_eq!(voters(&cluster).await, [1, 2, 3]);
    cluster.bootstrap.joins_voters = true;
    cluster.nodes.insert(4, Node::fresh());
    cluster.start(4).await;
    let controller = cluster.controller(4);
    let votes = || controller.quorum().voters.iter().any(|voter| voter.node_id == NodeId(4));
    eventually("the vote of controller 4", votes).await;
    drop(controller);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_removed_from_the_voters_is_replaced() {
    let mut cluster = Cluster::new(3);
    let leader = cluster.start_all().await;
    let other = cluster.follower().await;
    cluster.bring_up(other).await;
    assert_eq!(change(&cluster, other, leader, remove).await, Ok(()));
    let next = cluster.controller(other);
    eventually("another leader", || {
        let active = next.active_controller();
        active.is_some_and(|active| active != NodeId(leader))
    })
    .await;
    assert!(created(&cluster.submit(leader, create_topic("after")).await));
    cluster.all_images("the topic everywhere", has_topic("after")).await;
    drop(next);
    cluster.stop().await;
}
