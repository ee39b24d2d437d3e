//! Clusters in ordinary trouble: copies of nodes, machines that vanish, long round trips, and
//! answers that get lost.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::time::{Duration, Instant};

use uuid::Uuid;

use crate::RaftTimings;
use crate::liveness::LivenessOptions;
use crate::machine::{Command, Reply, TopicRef};
use crate::peer::message::{Origin, PeerRequest, PeerResponse, Submission};
use crate::test_support::{Cluster, create_topic};
use ottla_metadata::Image;
use ottla_types::testing::{Polling, eventually, until};
use ottla_types::{DirectoryId, NodeId, PartitionId, TopicIdPartition};

fn is_fenced(id: i32) -> impl Fn(&Image) -> bool {
    move |image| image.broker(NodeId(id)).is_some_and(|broker| broker.fenced)
}

/// Has the active controller carry out a command under that id, as another node would.
async fn submit_once(cluster: &Cluster, id: Uuid, command: Command) -> Reply {
    let submission = Submission { command, origin: Origin::default(), remaining_ms: 10_000 };
    let active = cluster.controller(cluster.active().await);
    match active.respond(PeerRequest::SubmitOnce(id, submission)).await {
        PeerResponse::Submit(Ok(reply)) => reply,
        other => panic!("{other:?}"),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn command_sent_twice_is_applied_once_even_after_a_leader_change() {
    let mut cluster = Cluster::new(3);
    let first = cluster.start_all().await;
    cluster.bring_up(cluster.follower().await).await;
    let [made, deleted, made_again] = [1, 2, 3].map(Uuid::from_u128);
    let delete = || Command::DeleteTopics { topics: vec![TopicRef::Name("t".to_owned())] };
    for (id, command) in [
        (made, create_topic("t")),
        (deleted, delete()),
        (made_again, create_topic("t")),
        // Sent again because the answer to the second command got lost.
        (deleted, delete()),
    ] {
        let reply = submit_once(&cluster, id, command).await;
        let done = match &reply {
            Reply::CreatedTopics(topics) => topics.iter().all(|topic| topic.result.is_ok()),
            Reply::DeletedTopics(topics) => topics.iter().all(|topic| topic.result.is_ok()),
            _ => false,
        };
        assert!(done, "{reply:?}");
    }
    let id = |image: &Image| image.topic("t").map(|topic| topic.id);
    let kept = id(&cluster.controller(first).metadata().image());
    assert!(kept.is_some(), "it was made after it had been deleted");
    cluster.kill(first).await;
    submit_once(&cluster, deleted, delete()).await;
    let Reply::CreatedTopics(results) = submit_once(&cluster, made_again, create_topic("t")).await
    else {
        panic!("another answer");
    };
    assert_eq!(results[0].result.as_ref().ok().map(|topic| topic.topic_id), kept);
    cluster.all_images("the topic as it was", |image| id(image) == kept).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rule_confirmation_comes_from_the_active_controller_and_not_from_own_metadata() {
    let mut cluster = Cluster::new(3);
    let active = cluster.start_all().await;
    let asker = cluster.follower().await;
    let broker = cluster.broker(active);
    broker.logs_loaded();
    let is_active = |image: &Image| image.broker(NodeId(active)).is_some_and(|it| it.is_active());
    cluster.all_images("a broker in service", is_active).await;
    for name in ["kept", "deleted"] {
        cluster.submit(active, create_topic(name)).await;
    }
    cluster.all_images("the topics", |image| image.topic("deleted").is_some()).await;
    let controller = cluster.controller(asker);
    let confirm = |name, epochs_ago| {
        let (image, partition) = (controller.metadata().image(), PartitionId(0));
        let topic = image.topic(name).unwrap();
        let mut epoch = topic.partition(partition).unwrap().leader_epoch;
        epoch.0 -= epochs_ago;
        controller.confirm_leader_epoch(TopicIdPartition { topic_id: topic.id, partition }, epoch)
    };
    let requests =
        || [("kept", 0), ("kept", 1), ("deleted", 0)].map(|(name, ago)| confirm(name, ago));
    let all = async |expected: [bool; 3]| {
        (futures::future::join_all(requests()).await == expected).then_some(())
    };
    until("the present epochs to be confirmed", async || all([true, false, true]).await).await;

    cluster.switch.wall(asker);
    let topics = vec![TopicRef::Name("deleted".to_owned())];
    cluster.submit(active, Command::DeleteTopics { topics }).await;
    assert!(!confirm("deleted", 0).await);

    for other in (1..=3).filter(|id| *id != asker) {
        cluster.kill(other).await;
    }
    assert!(!confirm("kept", 0).await, "no controller answers");
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn copy_of_a_running_node_is_refused_with_the_holder_of_its_directory() {
    let mut cluster = Cluster::new(3);
    cluster.start_all().await;
    cluster.bring_up(1).await;
    let term = || cluster.controller(1).raft.metrics().borrow().current_term;
    let before = term();
    let voters = cluster.voters.clone();
    // Copies of a majority, configured to find each other and not the originals.
    for (voter, name) in cluster.voters.iter_mut().zip([71, 72, 73]) {
        voter.host = name.to_string();
    }
    for (id, name) in [(1, 71), (2, 72), (3, 73)] {
        cluster.start_copy(id, name).await;
    }
    cluster.voters = voters;
    for (id, name) in [(1, 71), (2, 72), (3, 73)] {
        let copy = cluster.controller(name);
        let failure = copy.failure();
        eventually("the copy to give up", || failure.borrow().is_some()).await;
        let reason = failure.borrow().clone().unwrap();
        assert!(reason.contains(&format!("at {id}:9093 answers the same")), "{reason}");
        assert!(reason.contains("ottla storage new-cluster"), "{reason}");
        assert!(!copy.is_active());
    }
    assert_eq!(cluster.controller(1).raft.metrics().borrow().current_term, before);
    cluster.bring_up(2).await;
    cluster.stop().await;
}

/// No broker that is merely silent is given up before this time. Witnesses keep their word no
/// longer than that, should the controller change in the meantime.
const SESSION: Duration = Duration::from_secs(25);

fn patient() -> LivenessOptions {
    LivenessOptions { session: SESSION, ..LivenessOptions::default() }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn partitioned_broker_is_fenced_once_no_witness_vouches_for_it() {
    for is_controller in [false, true] {
        let mut cluster = Cluster::new(3);
        cluster.liveness = patient();
        let active = cluster.start_all().await;
        let victim = if is_controller { active } else { cluster.follower().await };
        for id in 1..=3 {
            cluster.bring_up(id).await;
        }
        let lost = cluster.controller(victim);
        eventually("witnesses", || lost.pulse.depends_on_witnesses()).await;
        let others: Vec<i32> = (1..=3).filter(|id| *id != victim).collect();
        for other in &others {
            let witness = cluster.controller(*other);
            eventually("its witnesses to know that", || {
                let now = witness.clock.monotonic();
                witness.vouching.lock().dependent(now, NodeId(victim)).is_some()
            })
            .await;
        }
        let cut = Instant::now();
        for other in &others {
            cluster.switch.cut(victim, *other);
            cluster.switch.cut(*other, victim);
        }
        for other in &others {
            let metadata = cluster.controller(*other).metadata();
            eventually("the lost broker to be fenced", || is_fenced(victim)(&metadata.image()))
                .await;
        }
        assert!(!lost.pulse.is_vouched_for(), "it must have stopped answering before that");
        assert!(cut.elapsed() < SESSION, "only the end of its session was noticed");
        cluster.switch.heal();
        // A witness that did not hear in time that it may vouch again does so only after the session,
        // which nothing renews here.
        let vouched_for = async || {
            if lost.pulse.is_vouched_for() {
                return Some(());
            }
            cluster.bring_up(victim).await;
            None
        };
        let polling = Polling { patience: SESSION * 2, pause: SESSION / 50 };
        polling.until("a witness again", vouched_for).await;
        drop(lost);
        cluster.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_broker_that_others_still_hear_keeps_its_session() {
    let mut cluster = Cluster::new(3);
    cluster.liveness = patient();
    let active = cluster.start_all().await;
    let lonely = cluster.follower().await;
    for id in 1..=3 {
        cluster.bring_up(id).await;
    }
    let broker = cluster.controller(lonely);
    eventually("witnesses", || broker.pulse.depends_on_witnesses()).await;
    cluster.switch.cut(lonely, active);
    cluster.switch.cut(active, lonely);
    let controller = cluster.controller(active);
    eventually("the controller to look for it twice", || {
        controller.suspects.lock().looked_for(NodeId(lonely)) >= 2
    })
    .await;
    assert!(!is_fenced(lonely)(&controller.metadata().image()));
    assert!(broker.pulse.is_vouched_for());
    cluster.switch.heal();
    drop((broker, controller));
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restarted_witness_counts_only_after_an_answered_heartbeat() {
    let mut cluster = Cluster::new(3);
    cluster.liveness = patient();
    cluster.start_all().await;
    let broker_epoch = cluster.bring_up(1).await;
    let broker = cluster.controller(1);
    eventually("witnesses", || broker.pulse.depends_on_witnesses()).await;
    for witness in [2, 3] {
        cluster.kill(witness).await;
    }
    eventually("their answers to expire", || !broker.pulse.is_vouched_for()).await;
    let restarted = broker.clock.monotonic();
    for witness in [2, 3] {
        cluster.start(witness).await;
    }
    let has_answered = |id| broker.pulse.answered(NodeId(id)).is_some_and(|at| at > restarted);
    eventually("both to answer", || has_answered(2) && has_answered(3)).await;
    assert!(!broker.pulse.is_vouched_for(), "they may have promised not to vouch");

    let in_service = async || {
        let is_heard = cluster.heartbeat(1, broker_epoch).await;
        (is_heard && broker.pulse.is_vouched_for()).then_some(())
    };
    until("their answers to count", in_service).await;
    drop(broker);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn heartbeat_either_prevents_giving_up_or_finds_the_broker_fenced() {
    let mut cluster = Cluster::new(1);
    cluster.liveness = patient();
    cluster.start_all().await;
    let controller = cluster.controller(1);
    let before = controller.clock.monotonic();
    let broker_epoch = cluster.bring_up(1).await;
    assert!(controller.leadership.give_up(NodeId(1), before).is_none(), "it was heard since");

    let giving_up = controller.leadership.give_up(NodeId(1), controller.clock.monotonic());
    assert!(giving_up.is_some());
    assert!(!cluster.heartbeat(1, broker_epoch).await);
    drop(giving_up);
    assert!(cluster.heartbeat(1, broker_epoch).await);
    drop(controller);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn quorum_works_with_long_round_trips() {
    let mut cluster = Cluster::new(3);
    cluster.timings = RaftTimings::default();
    cluster.switch.set_latency(Duration::from_millis(100));
    let begun = Instant::now();
    let first = cluster.start_all().await;
    eprintln!("{:?} until a controller is in office", begun.elapsed());
    let other = cluster.follower().await;
    cluster.bring_up(other).await;
    let term = cluster.controller(first).raft.metrics().borrow().current_term;
    for topic in ["a", "b", "c", "d", "e"] {
        let reply = cluster.submit(other, create_topic(topic)).await;
        assert!(matches!(reply, Reply::CreatedTopics(_)), "{reply:?}");
    }
    let now = cluster.controller(first).raft.metrics().borrow().current_term;
    assert_eq!(now, term, "the leader was not doubted");
    let killed = Instant::now();
    cluster.kill(first).await;
    let reply = cluster.submit(other, create_topic("after")).await;
    eprintln!("{:?} until the next one has decided something", killed.elapsed());
    assert!(matches!(reply, Reply::CreatedTopics(_)), "{reply:?}");
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn interrupted_change_of_voters_completes_by_itself() {
    let mut cluster = Cluster::new(3);
    cluster.membership.replace_after = Duration::from_millis(500);
    cluster.membership.between_replacements = Duration::ZERO;
    // So short that only the first half is done in time, if that.
    cluster.membership.patience = Duration::from_millis(1);
    cluster.start_all().await;
    let voter = cluster.follower().await;
    cluster.kill(voter).await;
    cluster.nodes.insert(voter, super::test_support::Node::fresh());
    let fresh: DirectoryId = cluster.nodes[&voter].directory.directory_id();
    cluster.start(voter).await;
    let leader = cluster.controller(cluster.active().await);
    eventually("the new voters, and nobody else", || {
        let metrics = leader.raft.metrics();
        let metrics = metrics.borrow();
        let configs = metrics.membership_config.membership().get_joint_config();
        configs.len() == 1 && configs[0].contains(&fresh)
    })
    .await;
    drop(leader);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unreachable_controller_resigns_until_it_is_reachable_again() {
    let mut cluster = Cluster::new(3);
    let old = cluster.start_all().await;
    let others: Vec<i32> = (1..=3).filter(|id| *id != old).collect();
    cluster.bring_up(others[0]).await;
    let walled = cluster.controller(old);
    let term = |id: i32| cluster.controller(id).raft.metrics().borrow().current_term;
    let before = term(old);
    cluster.switch.wall(old);
    eventually("another controller", || {
        others.iter().any(|id| cluster.controller(*id).is_active())
    })
    .await;
    assert!(!walled.is_active());
    for other in &others {
        cluster.bring_up(*other).await;
    }
    let reason = format!("controller {old} resigns: nodes {}, {}", others[0], others[1]);
    let image = cluster.controller(others[0]).metadata().image();
    let events: Vec<String> = image.timeline.newest_first().map(ToString::to_string).collect();
    assert!(events.iter().any(|event| event.starts_with(&reason)), "{events:?}");
    assert_eq!(term(old), before, "it has not stood again");

    cluster.switch.heal();
    eventually("the old one to follow", || {
        walled.active_controller().is_some_and(|active| active != NodeId(old))
    })
    .await;
    drop(walled);
    // Now its vote is needed, or it is elected itself.
    cluster.kill(others[0]).await;
    cluster.bring_up(others[1]).await;
    cluster.stop().await;
}
