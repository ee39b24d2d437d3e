//! Changes of the voters that are cut off at the worst moment: only the leader and the voter that
//! leaves have the last entry.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::collections::BTreeSet;

use futures::FutureExt;
use openraft::ChangeMembers;

use crate::membership::Membership;
use crate::raft::types::Metrics;
use crate::test_support::Cluster;
use ottla_types::testing::eventually;

fn metrics(cluster: &Cluster, id: i32) -> Metrics {
    cluster.controller(id).raft.metrics().borrow().clone()
}

/// Takes the vote of `leaving`, so that the voters in `staying` get the joint configuration, and
/// nothing after it.
async fn remove_halfway(
    cluster: &Cluster,
    leader: i32,
    leaving: i32,
    staying: &[i32],
    retain: bool,
) {
    let controller = cluster.controller(leader);
    // The leader must not complete the change by itself.
    let _alone = controller.membership.changing.lock().await;
    let gone = BTreeSet::from([cluster.nodes[&leaving].directory.directory_id()]);
    // A change that is polled once writes only its next entry.
    let write_next = || {
        let change = ChangeMembers::RemoveVoters(gone.clone());
        assert!(controller.raft.change_membership(change, retain).now_or_never().is_none());
    };
    write_next();
    let has_joint = |id: &i32| {
        let now = metrics(cluster, *id);
        Membership::is_joint(&now) && now.last_applied >= *now.membership_config.log_id()
    };
    eventually("the joint configuration", || cluster.nodes.keys().all(has_joint)).await;
    for id in staying {
        cluster.switch.cut(leader, *id);
        cluster.switch.cut(*id, leader);
    }
    write_next();
    eventually("the last entry", || !Membership::is_joint(&metrics(cluster, leaving))).await;
    assert!(staying.iter().all(has_joint));
}

/// Waits until these voters have completed the change, under a leader of their own.
async fn completed(cluster: &Cluster, voters: &[i32], leaving: i32) {
    let gone = cluster.nodes[&leaving].directory.directory_id();
    let is_done = |id: &i32| {
        let now = metrics(cluster, *id);
        now.membership_config.voter_ids().all(|voter| voter != gone)
            && now.last_applied >= *now.membership_config.log_id()
    };
    let is_active = |id: &i32| cluster.controller(*id).is_active();
    eventually("a leader that completes the change", || {
        voters.iter().all(is_done) && voters.iter().any(is_active)
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn leader_that_loses_power_as_it_gives_up_its_vote_helps_to_elect_the_next() {
    // Of four voters one more is lost, so that the others need the former leader's vote there too.
    for (voters, lost, retain) in [(2, 0, true), (2, 0, false), (4, 1, true)] {
        let mut cluster = Cluster::new(voters);
        let leader = cluster.start_all().await;
        cluster.all_images("the cluster id", |image| image.cluster_id.is_some()).await;
        let staying: Vec<i32> = (1..=voters).filter(|id| *id != leader).collect();
        remove_halfway(&cluster, leader, leader, &staying, retain).await;
        let term = metrics(&cluster, leader).current_term;
        cluster.lose_power(leader, 1).await;
        let (lost, left) = staying.split_at(lost);
        for id in lost {
            cluster.kill(*id).await;
        }
        // From then on the former leader cannot go on in its old term.
        let has_moved_on = |id: &i32| metrics(&cluster, *id).current_term > term;
        eventually("an election", || left.iter().all(has_moved_on)).await;
        cluster.switch.heal();
        cluster.start(leader).await;
        completed(&cluster, left, leader).await;
        cluster.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn follower_that_alone_knows_of_its_removal_helps_to_replace_a_lost_leader() {
    let mut cluster = Cluster::new(4);
    let leader = cluster.start_all().await;
    cluster.all_images("the cluster id", |image| image.cluster_id.is_some()).await;
    let leaving = cluster.follower().await;
    let staying: Vec<i32> = (1..=4).filter(|id| ![leader, leaving].contains(id)).collect();
    remove_halfway(&cluster, leader, leaving, &staying, true).await;
    cluster.kill(leader).await;
    completed(&cluster, &staying, leaving).await;
    cluster.stop().await;
}
