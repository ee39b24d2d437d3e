//! Members that come soon after one another share an assignment.

use std::time::Duration;

use super::world::*;
use crate::group::GroupConfig;
use crate::group::assignor::Partitions;
use ottla_metadata::ConfigResource;
use ottla_protocol::Str;
use ottla_protocol::messages::consumer_group_heartbeat::ConsumerGroupHeartbeatRequest;
use ottla_types::NodeId;

#[test]
fn members_joining_within_the_assignment_interval_share_one_assignment() {
    let mut world = World::with(GroupConfig::default(), &[("t", 6)]);
    let all = Partitions::of([(world.id("t"), (0..6).collect())]);
    assert_eq!(assignment(&world.beat(join("a", &["t"]))), Some(all), "the first waits for nobody");
    for member in ["b", "c"] {
        let joined = world.beat(join(member, &["t"]));
        assert_eq!((joined.member_epoch, assignment(&joined)), (2, Some(Partitions::default())));
    }
    assert_eq!((world.group().state_name(), world.rebalances.len()), ("Assigning", 1));
    world.pass(Duration::from_millis(999));
    assert_eq!(assignment(&world.beat(plain("a", 2))), None);
    world.pass(Duration::from_millis(1));
    let kept = assignment(&world.beat(plain("a", 2))).unwrap();
    assert_eq!((kept.len(), world.rebalances.len()), (2, 2), "one assignment for both");
    assert_eq!(world.beat(owning("a", 2, &kept)).member_epoch, 4);
    assert_eq!(assignment(&world.beat(plain("b", 2))).unwrap().len(), 2);
    assert_eq!(world.durable(), world.replayed());
}

#[test]
fn leaving_member_bypasses_the_assignment_interval() {
    let mut world = World::with(GroupConfig::default(), &[("t", 2)]);
    world.beat(join("a", &["t"]));
    world.beat(join("b", &["t"]));
    world.pass(Duration::from_secs(1));
    let kept = assignment(&world.beat(plain("a", 2))).unwrap();
    world.beat(owning("a", 2, &kept));
    world.beat(join("c", &["t"]));
    assert_eq!(world.group().state_name(), "Assigning");
    world.beat(plain("a", -1));
    let assigned = assignment(&world.beat(plain("b", 2))).unwrap();
    assert_eq!((assigned.len(), world.group().state_name()), (1, "Reconciling"));
}

#[test]
fn group_config_overrides_the_assignment_interval() {
    let mut world = World::with(GroupConfig::default(), &[("t", 2)]);
    world.configure("consumer.assignment.interval.ms", "0");
    world.beat(join("a", &["t"]));
    assert_eq!(world.beat(join("b", &["t"])).member_epoch, 3);
}

#[test]
fn dynamic_broker_config_changes_the_assignment_interval_at_once() {
    let key = "group.consumer.assignment.interval.ms";
    let config = GroupConfig { node_id: NodeId(1), ..GroupConfig::default() };
    for (settings, epoch) in [
        (&[(ConfigResource::DefaultBroker, "0")][..], 3),
        (&[(ConfigResource::Broker(NodeId(1)), "0"), (ConfigResource::DefaultBroker, "9000")], 3),
        (&[(ConfigResource::Broker(NodeId(2)), "0")], 2),
    ] {
        let mut world = World::with(config.clone(), &[("t", 2)]);
        for (resource, value) in settings {
            world.configure_at(resource.clone(), key, value);
        }
        world.beat(join("a", &["t"]));
        assert_eq!(world.beat(join("b", &["t"])).member_epoch, epoch, "{settings:?}");
    }
}

#[test]
fn regex_without_matches_raises_no_epoch_until_a_topic_matches() {
    let mut world = World::new(&[("other", 1)]);
    let matching = ConsumerGroupHeartbeatRequest {
        subscribed_topic_names: None,
        subscribed_topic_regex: Some(Str::from("foo*")),
        ..join("a", &[])
    };
    let joined = world.beat(matching);
    assert_eq!((joined.member_epoch, assignment(&joined)), (1, Some(Partitions::default())));
    world.topic("foo", 1);
    world.publish();
    world.pass(Duration::from_secs(11));
    let response = world.beat(plain("a", 1));
    let foo = Partitions::of([(world.id("foo"), vec![0])]);
    assert_eq!((response.member_epoch, assignment(&response)), (2, Some(foo)));
    assert_eq!(world.durable(), world.replayed());
}

#[test]
fn members_that_leave_a_large_group_together_share_assignments() {
    let mut world = World::with(GroupConfig::default(), &[("t", 400)]);
    for member in 0..400 {
        world.beat(join(&member.to_string(), &["t"]));
    }
    world.pass(Duration::from_secs(1));
    let (before, mut epoch) = (world.rebalances.len(), world.member("399").current.epoch);
    for member in 0..200 {
        world.beat(plain(&member.to_string(), -1));
        epoch = world.beat(plain("399", epoch)).member_epoch;
        world.pass(Duration::from_millis(1));
    }
    assert_eq!(world.rebalances.len() - before, 9, "one for each 20 or 30 ms");
    world.pass(Duration::from_millis(20));
    world.beat(plain("399", epoch));
    assert_eq!(world.group().state_name(), "Reconciling");
}
