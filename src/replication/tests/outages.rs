//! Leaders whose session has expired.

use std::sync::Arc;
use std::time::Duration;

use super::cluster::{Cluster, FUTURE, POLLING, eventually, orders, settings};
use crate::{Isolation, ListOffset, ListOffsetCaller, ReplicaOptions, Session};
use ottla_metadata::AccessRecord;
use ottla_metadata::{BrokerRegistration, Cause, MetadataRecord, features};
use ottla_security::acl::{Acl, Operation, PatternType, Permission, ResourceType};
use ottla_topic_config::TopicConfig;
use ottla_types::{ErrorCode, LeaderEpoch, NodeId, Offset};

const NOT_LEADER: ErrorCode = ErrorCode::NotLeaderOrFollower;

/// Has these brokers register as ones that know ConfirmLeadership.
fn upgrade(cluster: &Cluster, nodes: &[i32]) {
    for node in nodes.iter().copied().map(NodeId) {
        let known =
            BrokerRegistration::clone(cluster.controller.image.lock().broker(node).unwrap());
        let registration = Arc::new(BrokerRegistration {
            features: vec![features::of_confirm_leadership()],
            ..known
        });
        cluster
            .controller
            .record(MetadataRecord::Broker { registration, cause: Cause::Registered(node) });
    }
    cluster.publish();
}

fn expire_session(cluster: &Cluster) {
    *cluster.node(1).world.session.lock() = Session::Expired;
}

async fn until_acknowledged(cluster: &Cluster, acks: i16) {
    POLLING.until("an acknowledgement", async || cluster.produce(1, 1, acks).await.ok()).await;
}

async fn until_stopped(cluster: &Cluster) {
    eventually("the leader to stop", || cluster.orders_on(1).check_live().is_err()).await;
}

/// Returns a cluster in which node 1 leads `orders` without a session.
async fn outage(config: TopicConfig) -> Cluster {
    let mut cluster = Cluster::start(3, config).await;
    cluster.create("orders", &[1, 2, 3]);
    cluster.until_leading(1).await;
    upgrade(&cluster, &[1, 2, 3]);
    expire_session(&cluster);
    until_acknowledged(&cluster, -1).await;
    cluster
}

async fn latest(cluster: &Cluster) -> Result<Offset, ErrorCode> {
    let caller = ListOffsetCaller::Consumer(Isolation::ReadUncommitted);
    let wanted = ListOffset {
        timestamp: ListOffset::LATEST,
        current_leader_epoch: LeaderEpoch::NONE,
        caller,
    };
    Ok(cluster.node(1).replicas.list_offset(&orders(), wanted).await?.offset)
}

#[tokio::test]
async fn rule_outage_leader_goes_on_until_a_member_of_the_isr_is_silent() {
    let mut cluster = outage(settings(2)).await;
    until_acknowledged(&cluster, 1).await;
    POLLING.until("the latest offset", async || latest(&cluster).await.ok()).await;
    let confirm =
        async || cluster.orders_on(1).confirm_leader_epoch(LeaderEpoch(0)).await.then_some(());
    POLLING.until("a coordinator's confirmation", confirm).await;
    assert_eq!(cluster.orders_on(1).apply_retention(FUTURE).await.unwrap(), 0);

    cluster.kill(3).await;
    let responses = tokio::join!(cluster.produce(1, 1, 1), cluster.produce(1, 1, -1));
    assert_eq!(responses, (Err(NOT_LEADER), Err(NOT_LEADER)), "and no timeout");
    until_stopped(&cluster).await;
}

#[tokio::test]
async fn rule_outage_nothing_is_answered_once_one_replica_knows_of_a_successor() {
    let cluster = outage(settings(1)).await;
    cluster.withhold_from(1);
    cluster.withhold_from(3);
    cluster.change(Some(2), &[2]);
    cluster.publish();
    // The last confirmations are still valid: nothing has run since.
    let confirmed = cluster.orders_on(1).confirm_leader_epoch(LeaderEpoch(0));
    let responses = tokio::join!(cluster.produce(1, 1, 1), latest(&cluster), confirmed);
    assert_eq!(responses, (Err(NOT_LEADER), Err(NOT_LEADER), false));
}

#[tokio::test]
async fn rule_outage_replica_outside_the_isr_counts_only_with_unclean_elections() {
    for unclean_leader_election in [false, true] {
        let mut cluster = outage(TopicConfig { unclean_leader_election, ..settings(1) }).await;
        cluster.kill(3).await;
        cluster.fence(3);
        cluster.change(Some(1), &[1, 2]);
        cluster.publish();
        if unclean_leader_election {
            assert_eq!(cluster.produce(1, 1, -1).await, Err(NOT_LEADER));
        } else {
            until_acknowledged(&cluster, 1).await;
        }
    }
}

#[tokio::test]
async fn rule_outage_broker_stops_until_it_has_the_acls_that_another_has() {
    let cluster = outage(settings(1)).await;
    cluster.withhold_from(1);
    let acl = Acl {
        resource_type: ResourceType::Topic,
        name: "orders".into(),
        pattern_type: PatternType::Literal,
        principal: "User:ada".into(),
        host: "*".into(),
        operation: Operation::All,
        permission: Permission::Deny,
    };
    cluster.controller.record(MetadataRecord::Access(AccessRecord::Acl { acl, is_there: true }));
    cluster.publish();
    assert_eq!(cluster.produce(1, 1, 1).await, Err(NOT_LEADER));
    assert!(cluster.node(1).replicas.is_cut_off());
    cluster.withhold_no_more();
    until_acknowledged(&cluster, 1).await;
}

#[tokio::test]
async fn rule_outage_follower_of_an_earlier_release_confirms_nothing() {
    let cluster = Cluster::with_orders(1).await;
    upgrade(&cluster, &[1, 2]);
    expire_session(&cluster);
    eventually("node 2 to confirm", || cluster.node(1).replicas.serves_without_controller()).await;
    assert_eq!(cluster.produce(1, 1, -1).await, Err(NOT_LEADER));
    let reason = "1 of the partitions led here wait for a controller, or for broker 3";
    eventually(reason, || cluster.node(1).replicas.reason_to_stop().as_deref() == Some(reason))
        .await;
}

#[tokio::test]
async fn rule_outage_followers_are_served_and_the_isr_is_frozen() {
    let options = ReplicaOptions { lag_max: Duration::ZERO, ..ReplicaOptions::default() };
    let mut cluster = Cluster::start_with(3, settings(1), options).await;
    expire_session(&cluster);
    cluster.kill(3).await;
    cluster.create("orders", &[1, 2, 3]);
    cluster.until_leading(1).await;
    cluster.set_live(1, true);
    cluster.orders_on(1).produce(super::cluster::batch(2), 1).unwrap();
    expire_session(&cluster);
    let follower =
        || cluster.node(2).replicas.partition(&orders()).map(|it| it.log().log_end_offset());
    eventually("node 2 to get the records", || follower() == Ok(Offset(2))).await;
    cluster.orders_on(1).shrink_isr();
    assert!(!cluster.orders_on(1).describe().isr_change_pending);
    assert_eq!(cluster.isr(), [1, 2, 3]);
    cluster.set_live(1, true);
    eventually("node 3 to leave the ISR", || !cluster.isr().contains(&3)).await;
}
