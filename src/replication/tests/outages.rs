//! Leaders whose session has expired.

use std::sync::Arc;
use std::time::Duration;

use super::cluster::{Cluster, FUTURE, POLLING, eventually, orders, settings};
use super::reading::{consumer, wanted};
use crate::{FetchSpec, Isolation, ListOffset, ListOffsetCaller, ReplicaOptions, Session};
use ottla_metadata::{AccessRecord, BrokerRegistration, Cause, MetadataRecord, Token, features};
use ottla_security::acl::{Acl, Operation, PatternType, Permission, ResourceType};
use ottla_security::sasl::{Mechanism, ScramCredential};
use ottla_topic_config::TopicConfig;
use ottla_types::{ErrorCode, LeaderEpoch, NodeId, Offset, TimestampMs};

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

async fn follower_fetch_error(cluster: &Cluster) -> ErrorCode {
    let replicas = &cluster.node(1).replicas;
    let replica = replicas.image().broker(NodeId(2)).map(|it| (it.node_id, it.broker_epoch));
    replicas.fetch(FetchSpec { replica, ..consumer(wanted(0), Duration::ZERO) }).await[0].error
}

fn acl(is_there: bool) -> MetadataRecord {
    let acl = Acl {
        resource_type: ResourceType::Topic,
        name: "orders".into(),
        pattern_type: PatternType::Literal,
        principal: "User:ada".into(),
        host: "*".into(),
        operation: Operation::All,
        permission: Permission::Allow,
    };
    MetadataRecord::Access(AccessRecord::Acl { acl, is_there })
}

fn token(expires_at: Option<TimestampMs>) -> MetadataRecord {
    let token = expires_at.map(|expires_at| Token {
        owner: "User:ada".into(),
        requester: "User:ada".into(),
        renewers: Vec::new(),
        issued_at: TimestampMs(0),
        expires_at,
        ends_at: FUTURE,
    });
    MetadataRecord::Access(AccessRecord::Token { id: "id".into(), token })
}

/// Some tools use one salt for all passwords.
fn password(key: u8) -> MetadataRecord {
    let credential = ScramCredential {
        salt: vec![0],
        stored_key: vec![key],
        server_key: vec![key],
        iterations: 4096,
    };
    let (user, mechanism) = ("ada".into(), Mechanism::ScramSha256);
    MetadataRecord::Access(AccessRecord::Scram { user, mechanism, credential: Some(credential) })
}

#[tokio::test]
async fn rule_outage_broker_stops_until_it_has_the_acls_passwords_and_tokens_that_another_has() {
    let cluster = outage(settings(1)).await;
    let tokens = [Some(FUTURE), Some(TimestampMs(1)), None].map(token);
    for change in [acl(true), acl(false), password(1), password(2)].into_iter().chain(tokens) {
        cluster.withhold_from(1);
        cluster.controller.record(change);
        cluster.publish();
        assert_eq!(cluster.produce(1, 1, 1).await, Err(NOT_LEADER));
        assert!(cluster.node(1).replicas.is_cut_off());
        assert_eq!(follower_fetch_error(&cluster).await, NOT_LEADER);
        cluster.withhold_no_more();
        until_acknowledged(&cluster, 1).await;
    }
}

#[tokio::test]
async fn rule_revocation_minority_serves_only_while_nothing_can_be_revoked() {
    let mut cluster = outage(settings(1)).await;
    cluster.change(Some(1), &[1]);
    for node in [2, 3] {
        cluster.kill(node).await;
        cluster.fence(node);
    }
    cluster.publish();
    until_acknowledged(&cluster, 1).await;
    assert_eq!(follower_fetch_error(&cluster).await, ErrorCode::None);
    cluster.controller.record(token(Some(FUTURE)));
    cluster.publish();
    until_stopped(&cluster).await;
    assert_eq!(follower_fetch_error(&cluster).await, NOT_LEADER);
    let reason = cluster.node(1).replicas.reason_to_stop().unwrap();
    assert!(reason.ends_with("most of the 3 registered brokers"), "{reason}");
}

#[tokio::test]
async fn rule_revocation_broker_in_a_controlled_shutdown_confirms_nothing() {
    let cluster = outage(settings(1)).await;
    *cluster.node(3).world.is_stopping.lock() = true;
    assert_eq!(cluster.produce(1, 1, 1).await, Err(NOT_LEADER));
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
