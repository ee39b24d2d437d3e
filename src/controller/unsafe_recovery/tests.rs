#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::collections::{BTreeMap, BTreeSet};
use std::io::IoSlice;

use openraft::EntryPayload;
use openraft::entry::RaftEntry;
use openraft::storage::RaftLogStorageExt;

use super::*;
use crate::machine::{Command, Reply};
use crate::peer::frame::{Hello, Introduction};
use crate::peer::{Build, Kind, PeerService, Welcome};
use crate::raft::quorum_state;
use crate::raft::types::{Entry, Membership, Vote, log_id};
use crate::service::ControllerService;
use crate::start::metadata_log;
use crate::test_support::{Cluster, Node, create_topic, member};
use ottla_net::transport::TcpNetwork;
use ottla_storage::{Disk, OpenMode, Operation};
use ottla_types::testing::eventually;
use ottla_types::{DirectoryId, IncarnationId, NodeId};

fn environment(node: &Node) -> Environment {
    node.environment(Arc::new(TcpNetwork))
}

async fn survivor(node: &Node) -> Result<Survivor, RecoveryError> {
    Survivor::open(&node.directory, &member(1), &environment(node)).await
}

/// Returns a stopped voter of three with five entries of term 2.
async fn stopped_voter() -> Node {
    let node = Node::fresh();
    let environment = environment(&node);
    let log = metadata_log(&node.directory, &*environment.offload).await.unwrap();
    let (mut store, _) = open_store(log, &environment).await.unwrap();
    let itself = node.directory.directory_id();
    let voters = [(itself, member(1)), (2.into(), member(2)), (3.into(), member(3))];
    let ids = voters.iter().map(|(directory_id, _)| *directory_id).collect::<BTreeSet<_>>();
    let membership = Membership::new(vec![ids], BTreeMap::from(voters));
    let first = Entry { log_id: log_id(2, 0), payload: EntryPayload::Membership(membership) };
    store.save_vote(&Vote::new(3, DirectoryId::from(2))).await.unwrap();
    store.blocking_append([first]).await.unwrap();
    for index in 1..5 {
        store.blocking_append([Entry::new_blank(log_id(2, index))]).await.unwrap();
    }
    node.killed()
}

#[tokio::test]
async fn unsafe_recovery_is_durable_and_leaves_nothing_to_do() {
    let node = stopped_voter().await;
    let found = survivor(&node).await.unwrap();
    assert_eq!((found.last_offset(), found.last_term()), (Offset(4), 2));
    assert_eq!(found.new_term(), 1003);
    let lost: Vec<NodeId> = found.lost_voters().iter().map(|voter| voter.node_id).collect();
    assert_eq!(lost, [NodeId(2), NodeId(3)]);
    drop(found);

    // Opening changes nothing.
    let node = node.crashed(1);
    survivor(&node).await.unwrap().recover().await.unwrap();
    let node = node.crashed(2);
    let error = survivor(&node).await.unwrap_err();
    assert!(matches!(error, RecoveryError::Plan(PlanError::Alone)), "{error}");
    let (mut store, _) = open_store(node.metadata_log().await, &environment(&node)).await.unwrap();
    let last = store.get_log_state().await.unwrap().last_log_id;
    assert_eq!(last, Some(log_id(1003, 5)));
    assert_eq!(store.committed(), last);
    let vote = store.read_vote().await.unwrap();
    assert_eq!(vote, Some(Vote::new(1003, node.directory.directory_id())));
}

#[tokio::test]
async fn unsafe_recovery_completes_or_can_be_repeated_after_any_disk_error() {
    let operations = {
        let node = stopped_voter().await;
        let found = survivor(&node).await.unwrap();
        let before = node.disk.operations();
        found.recover().await.unwrap();
        node.disk.operations() - before
    };
    assert!(operations > 3);
    for nth in 1..=operations {
        for seed in 0..4 {
            let node = stopped_voter().await;
            let found = survivor(&node).await.unwrap();
            node.disk.fail(Operation::Any, nth);
            let result = found.recover().await;
            let context = format!("call {nth} of {operations}, seed {seed}: {result:?}");
            println!("{context}");
            match survivor(&node.crashed(seed)).await {
                Ok(again) => {
                    assert!(result.is_err(), "{context}: it was undone");
                    again.recover().await.unwrap();
                }
                Err(RecoveryError::Plan(PlanError::Alone)) => {}
                Err(error) => panic!("{context}: {error}"),
            }
        }
    }
}

#[tokio::test]
async fn unsafe_recovery_refuses_a_missing_or_damaged_store() {
    let fresh = Node::fresh();
    assert!(matches!(survivor(&fresh).await, Err(RecoveryError::NoLog)));
    fresh.metadata_log().await;
    let error = survivor(&fresh).await.unwrap_err();
    assert!(matches!(error, RecoveryError::Plan(PlanError::NoMember)), "{error}");

    let node = stopped_voter().await;
    let state = node.metadata_log().await.path().join(quorum_state::FILE_NAME);
    let file = node.disk.open(&state, OpenMode::Write).unwrap();
    for slot in [0, 4096] {
        file.write_at(&[IoSlice::new(b"torn")], slot + 20).unwrap();
    }
    let error = survivor(&node.killed()).await.unwrap_err().to_string();
    assert!(error.contains("must not vote again"), "{error}");

    let node = stopped_voter().await;
    let segment = node.metadata_log().await.path().join("00000000000000000000.log");
    let file = node.disk.open(&segment, OpenMode::Write).unwrap();
    file.set_len(file.size_bytes().unwrap() - 3).unwrap();
    let error = survivor(&node.killed()).await.unwrap_err().to_string();
    assert!(error.contains("had been synced up to 5"), "{error}");
}

/// Returns a stopped cluster of the only voter 1 and the learner 2. The voter's disk is a snapshot from
/// before the topic `later`, taken while it ran or between two of its runs.
async fn with_restored_voter(was_running: bool) -> Cluster {
    let mut cluster = Cluster::new(1);
    cluster.nodes.insert(2, Node::fresh());
    cluster.start_all().await;
    eventually("the learner", || cluster.controller(1).quorum().observers.len() == 1).await;
    cluster.all_images("the cluster id", |image| image.cluster_id.is_some()).await;
    if !was_running {
        cluster.kill(1).await;
    }
    let snapshot = cluster.nodes[&1].copied();
    if !was_running {
        cluster.start(1).await;
    }
    cluster.bring_up(1).await;
    cluster.submit(1, create_topic("later")).await;
    cluster.all_images("the topic", |image| image.topic("later").is_some()).await;
    cluster.kill(2).await;
    cluster.kill(1).await;
    cluster.nodes.insert(1, snapshot);
    cluster
}

async fn failure(cluster: &Cluster, id: i32) -> String {
    let failure = cluster.controller(id).failure();
    eventually("the node to fail", || failure.borrow().is_some()).await;
    let reason = failure.borrow().clone();
    reason.unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rule_quorum_only_voter_with_a_restored_disk_stops_and_a_learner_succeeds_it() {
    // The length of the voter's log when the learner returns must not matter.
    for (was_running, new_entries) in [(true, 0), (true, 30), (false, 0), (false, 30)] {
        let mut cluster = with_restored_voter(was_running).await;
        cluster.start(1).await;
        let broker_epoch = cluster.register(1).await;
        for _ in 0..new_entries {
            let command = Command::AllocateProducerIds { node_id: NodeId(1), broker_epoch };
            cluster.submit(1, command).await;
        }
        cluster.start(2).await;
        let reason = failure(&cluster, 1).await;
        assert!(reason.contains("is older than the cluster's: node 2 has entry"), "{reason}");
        assert!(cluster.controller(2).failure().borrow().is_none());
        cluster.kill(1).await;
        cluster.kill(2).await;

        let node = &cluster.nodes[&2];
        let (as_broker, environment) = (MemberNode::given_up(NodeId(2)), environment(node));
        let found = Survivor::open(&node.directory, &as_broker, &environment).await.unwrap();
        assert!(matches!(found.recover().await, Err(RecoveryError::NoController)));
        let found = Survivor::open(&node.directory, &member(2), &environment).await.unwrap();
        found.recover().await.unwrap();
        let recovered = node.killed();
        cluster.nodes.insert(2, recovered);
        cluster.voters = vec![member(1), member(2)];
        cluster.start(2).await;
        cluster.start_twin(1, 1).await;
        eventually("both to vote", || voters(&cluster, 2) == [NodeId(1), NodeId(2)]).await;
        cluster.all_images("the topic", |image| image.topic("later").is_some()).await;
        cluster.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rule_quorum_learner_stops_if_a_restored_voter_does_not_compare_their_logs() {
    let mut cluster = with_restored_voter(true).await;
    cluster.builds.insert(1, Build { newest: 7, ..Build::this() });
    cluster.start_all().await;
    let reason = failure(&cluster, 2).await;
    assert!(reason.contains("the active controller lacks entry"), "{reason}");
    assert!(cluster.controller(2).metadata().image().topic("later").is_some());
    cluster.stop().await;
}

/// Returns node `id`'s answer to a hello of node `peer` from `directory_id`.
fn greeting(
    cluster: &Cluster,
    id: i32,
    peer: i32,
    directory_id: DirectoryId,
) -> Result<Welcome, String> {
    let controller = cluster.controller(id);
    let hello = Hello {
        node_id: NodeId(peer),
        directory_id,
        cluster_id: controller.directory.cluster_id(),
        expected_directory: Some(controller.directory_id()),
        kind: Kind::Raft,
    };
    let process = IncarnationId(directory_id.0);
    let them = Introduction { build: Build::this(), process, is_controller: true };
    ControllerService::new(controller).greet(&hello, &them)
}

fn voters(cluster: &Cluster, id: i32) -> Vec<NodeId> {
    cluster.controller(id).quorum().voters.iter().map(|voter| voter.node_id).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_survivor_leads_alone_and_others_join_it_with_empty_disks() {
    let mut cluster = Cluster::new(3);
    cluster.start_all().await;
    let broker = cluster.follower().await;
    cluster.bring_up(broker).await;
    let reply = cluster.submit(broker, create_topic("orders")).await;
    assert!(matches!(reply, Reply::CreatedTopics(_)), "{reply:?}");
    cluster.all_images("the topic everywhere", |image| image.topic("orders").is_some()).await;
    for id in 1..=3 {
        cluster.kill(id).await;
    }
    let old: Vec<DirectoryId> =
        [2, 3].iter().map(|id| cluster.nodes[id].directory.directory_id()).collect();

    survivor(&cluster.nodes[&1]).await.unwrap().recover().await.unwrap();
    let recovered = cluster.nodes[&1].killed();
    cluster.nodes.insert(1, recovered);
    cluster.start(1).await;
    assert_eq!(cluster.active().await, 1);
    assert_eq!(voters(&cluster, 1), [NodeId(1)]);
    cluster.all_images("the topic", |image| image.topic("orders").is_some()).await;
    for (peer, directory_id) in [(2, old[0]), (3, old[1])] {
        let refused = greeting(&cluster, 1, peer, directory_id);
        assert!(refused.is_err(), "{refused:?}");
        let welcome = greeting(&cluster, 1, peer, DirectoryId::from(99));
        assert!(welcome.is_ok(), "{welcome:?}");
    }

    let lost = cluster.nodes.remove(&2).unwrap();
    cluster.start_twin(2, 2).await;
    cluster.start_twin(3, 3).await;
    let all = [1, 2, 3].map(NodeId);
    eventually("three voters", || voters(&cluster, 1) == all).await;
    for id in 1..=3 {
        eventually("the others to know", || voters(&cluster, id) == all).await;
        let refused = greeting(&cluster, id, 2, old[0]);
        assert!(refused.is_err(), "{refused:?}");
    }
    assert!(cluster.controller(1).quorum().observers.is_empty(), "nobody is shown who is gone");

    // The old disk comes back after all: it is ignored, and disturbs nobody else.
    let term = cluster.controller(1).quorum().epoch;
    cluster.nodes.insert(20, lost);
    cluster.start_as(20, 2).await;
    let stray = cluster.controller(20);
    let before = stray.quorum().epoch;
    eventually("the old disk to try elections", || stray.quorum().epoch > before + 3).await;
    assert_eq!(cluster.controller(1).quorum().epoch, term);
    assert!(!stray.is_active());
    cluster.stop().await;
}
