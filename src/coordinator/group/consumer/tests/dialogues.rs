//! Dialogues between members and the coordinator.

use std::time::Duration;

use super::world::*;
use crate::group::GroupMachine;
use crate::group::assignor::Partitions;
use crate::group::command::{Command, GroupResponse};
use crate::group::rebalance::RebalanceCause;
use crate::shard::ShardMachine;
use ottla_protocol::Str;
use ottla_protocol::messages::consumer_group_heartbeat::ConsumerGroupHeartbeatRequest;
use ottla_types::ErrorCode;

fn of(world: &World, topic: &str, partitions: &[i32]) -> Partitions {
    Partitions::of([(world.id(topic), partitions.to_vec())])
}

fn statically(request: ConsumerGroupHeartbeatRequest) -> ConsumerGroupHeartbeatRequest {
    ConsumerGroupHeartbeatRequest { instance_id: Some(Str::from("i")), ..request }
}

fn matching(member: &str, regex: &str) -> ConsumerGroupHeartbeatRequest {
    ConsumerGroupHeartbeatRequest {
        subscribed_topic_names: None,
        subscribed_topic_regex: Some(Str::from(regex)),
        ..join(member, &[])
    }
}

#[test]
fn only_member_gets_all_partitions_and_heartbeats_omit_what_is_unchanged() {
    let mut world = World::new(&[("t", 3)]);
    let joined = world.beat(join("a", &["t", "unknown"]));
    assert_eq!((joined.error_code, joined.member_epoch), (0, 2));
    assert_eq!(joined.heartbeat_interval_ms, 5000);
    assert_eq!(assignment(&joined), Some(of(&world, "t", &[0, 1, 2])));
    assert_eq!(world.group().state_name(), "Stable");

    let records = world.log.len();
    assert_eq!(assignment(&world.beat(plain("a", 2))), None);
    let full = ConsumerGroupHeartbeatRequest {
        member_epoch: 2,
        topic_partitions: owning("a", 2, &of(&world, "t", &[0, 1, 2])).topic_partitions,
        ..join("a", &["t", "unknown"])
    };
    assert_eq!(assignment(&world.beat(full)), Some(of(&world, "t", &[0, 1, 2])));
    assert_eq!(world.log.len(), records, "nothing changed, nothing is written");
    assert_eq!(world.durable(), world.replayed());
}

#[test]
fn group_config_change_applies_from_the_next_heartbeat() {
    let mut world = World::new(&[("t", 1)]);
    assert_eq!(world.beat(join("a", &["t"])).heartbeat_interval_ms, 5000);
    world.configure("consumer.heartbeat.interval.ms", "7000");
    world.configure("consumer.session.timeout.ms", "60000");
    assert_eq!(world.beat(plain("a", 2)).heartbeat_interval_ms, 7000);
    world.pass(Duration::from_secs(59));
    assert_eq!(world.group().members.len(), 1, "45 s were the broker's");
    world.pass(Duration::from_secs(2));
    assert_eq!(world.group().members.len(), 0);
}

#[test]
fn consumer_group_heartbeat_v0_is_given_a_member_id() {
    let mut world = World::new(&[("t", 1)]);
    let joined = world.beat_in(0, join("", &["t"]));
    assert_eq!(joined.member_id.as_deref().map(str::len), Some(22));
    assert_eq!(joined.member_epoch, 2);
}

#[test]
fn new_member_gets_partitions_only_after_their_owners_revoke_them() {
    let mut world = World::new(&[("t", 6)]);
    world.beat(join("a", &["t"]));
    // b waits: a still owns all partitions.
    let joined = world.beat(join("b", &["t"]));
    assert_eq!((joined.member_epoch, assignment(&joined)), (3, Some(Partitions::default())));
    assert_eq!(world.group().state_name(), "Reconciling");
    // a is told to give up three partitions, and keeps its epoch.
    let response = world.beat(plain("a", 2));
    let kept = assignment(&response).unwrap();
    assert_eq!((response.member_epoch, kept.len()), (2, 3));
    assert_eq!(assignment(&world.beat(plain("b", 3))), None, "not yet");
    // a has given them up, and b gets them.
    let done = world.beat(owning("a", 2, &kept));
    assert_eq!((done.member_epoch, assignment(&done)), (3, None));
    let got = assignment(&world.beat(plain("b", 3))).unwrap();
    assert_eq!(got.union(&kept), of(&world, "t", &[0, 1, 2, 3, 4, 5]));
    assert_eq!(world.group().state_name(), "Stable");
    // c joins, and gets one partition from each member.
    world.beat(join("c", &["t"]));
    for (member, owned) in [("a", kept), ("b", got)] {
        let left = assignment(&world.beat(plain(member, 3))).unwrap();
        assert!(left.len() == 2 && left.is_subset(&owned));
        assert_eq!(world.beat(owning(member, 3, &left)).member_epoch, 4);
    }
    assert_eq!(assignment(&world.beat(plain("c", 4))).map(|got| got.len()), Some(2));
    assert_eq!(world.durable(), world.replayed());
    let causes: Vec<_> = world.rebalances.iter().map(|one| (one.cause, one.moved.len())).collect();
    let joined = RebalanceCause::MemberJoined;
    assert_eq!(causes, [(joined, 6), (joined, 3), (joined, 2)]);
}

#[test]
fn partitions_of_a_dead_member_move_after_the_session_timeout() {
    let mut world = World::new(&[("t", 2)]);
    world.beat(join("a", &["t"]));
    world.beat(join("b", &["t"]));
    let kept = assignment(&world.beat(plain("a", 2))).unwrap();
    world.beat(owning("a", 2, &kept));
    world.beat(plain("b", 3));
    world.pass(Duration::from_secs(44));
    world.beat(plain("b", 3));
    assert_eq!(world.group().members.len(), 2);
    world.pass(Duration::from_secs(1));
    assert_eq!(world.group().members.len(), 1);
    let response = world.beat(plain("b", 3));
    assert_eq!((response.member_epoch, assignment(&response)), (4, Some(of(&world, "t", &[0, 1]))));
    let last = world.rebalances.last().unwrap();
    assert_eq!(last.cause, RebalanceCause::SessionTimedOut);
    assert_eq!(last.member.as_deref(), Some("a"));
    assert_eq!((&*last.client_id, &*last.client_host), ("client", "/127.0.0.1"));
    assert_eq!((last.moved.len(), last.members), (1, 1));
    assert_eq!(last.moved[0].from.as_deref(), Some("a"));
    refused(&world.beat(plain("a", 3)), ErrorCode::UnknownMemberId, "Member a is not a member");
    assert_eq!(world.durable(), world.replayed());
}

#[test]
fn member_that_does_not_revoke_within_the_rebalance_timeout_is_fenced() {
    let mut world = World::new(&[("t", 2)]);
    world.beat(join("a", &["t"]));
    world.beat(join("b", &["t"]));
    world.beat(plain("a", 2));
    for _ in 0..3 {
        world.pass(Duration::from_secs(3));
        assert_eq!(world.beat(plain("a", 2)).error_code, 0);
        world.beat(plain("b", 3));
    }
    world.pass(Duration::from_secs(1));
    refused(&world.beat(plain("a", 2)), ErrorCode::UnknownMemberId, "Member a");
    let response = world.beat(plain("b", 3));
    assert_eq!(assignment(&response), Some(of(&world, "t", &[0, 1])));
    assert_eq!(world.rebalances.last().unwrap().cause, RebalanceCause::PollTimedOut);
}

#[test]
fn member_that_revokes_in_time_is_not_fenced() {
    let mut world = World::new(&[("t", 2)]);
    world.beat(join("a", &["t"]));
    world.beat(join("b", &["t"]));
    let kept = assignment(&world.beat(plain("a", 2))).unwrap();
    world.pass(Duration::from_secs(9));
    assert_eq!(world.beat(owning("a", 2, &kept)).member_epoch, 3);
    world.pass(Duration::from_secs(9));
    assert_eq!(world.beat(plain("a", 3)).error_code, 0);
}

#[test]
fn lost_heartbeat_response_does_not_fence_the_member() {
    let mut world = World::new(&[("t", 2)]);
    world.beat(join("a", &["t"]));
    world.beat(join("b", &["t"]));
    let kept = assignment(&world.beat(plain("a", 2))).unwrap();
    // The response that raises a's epoch is lost, so a sends the same again.
    assert_eq!(world.beat(owning("a", 2, &kept)).member_epoch, 3);
    assert_eq!(world.beat(owning("a", 2, &kept)).member_epoch, 3);
    // The old epoch is refused if a reports nothing, or more than it may own.
    let smaller = "has a smaller member epoch (2) than the one known by the group coordinator (3)";
    refused(&world.beat(plain("a", 2)), ErrorCode::FencedMemberEpoch, smaller);
    let all = of(&world, "t", &[0, 1]);
    refused(&world.beat(owning("a", 2, &all)), ErrorCode::FencedMemberEpoch, smaller);
    // After it was fenced, it joins again and gets its partitions back.
    let again = world.beat(join("a", &["t"]));
    assert_eq!((again.member_epoch, assignment(&again)), (3, Some(kept)));
}

#[test]
fn returning_static_member_keeps_its_assignment() {
    let mut world = World::new(&[("t", 4)]);
    world.beat(statically(join("a", &["t"])));
    world.beat(join("b", &["t"]));
    let kept = assignment(&world.beat(statically(plain("a", 2)))).unwrap();
    world.beat(statically(owning("a", 2, &kept)));
    world.beat(plain("b", 3));
    let taken = world.beat(statically(join("a2", &["t"])));
    let message = "Static member a2 with instance id i cannot join the group because the instance \
                   id is owned by a member.";
    refused(&taken, ErrorCode::UnreleasedInstanceId, message);

    let left = world.beat(statically(plain("a", -2)));
    assert_eq!((left.error_code, left.member_epoch), (0, -2));
    let rebalances = world.rebalances.len();
    assert_eq!(assignment(&world.beat(plain("b", 3))), None, "nothing moves");
    let back = world.beat(statically(join("a2", &["t"])));
    assert_eq!((back.member_epoch, assignment(&back)), (3, Some(kept)));
    assert_eq!(world.rebalances.len(), rebalances);
    let fenced = "Static member a with instance id i was fenced by member a2.";
    refused(&world.beat(statically(plain("a", 3))), ErrorCode::FencedInstanceId, fenced);
    assert_eq!(world.durable(), world.replayed());

    // It leaves again and does not come back: after its session the other member gets everything.
    world.beat(statically(plain("a2", -2)));
    world.pass(Duration::from_secs(44));
    world.beat(plain("b", 3));
    world.pass(Duration::from_secs(1));
    assert_eq!(assignment(&world.beat(plain("b", 3))).unwrap().len(), 4);
}

#[test]
fn repeated_join_of_a_static_member_gets_the_same_epoch_and_assignment() {
    let mut world = World::new(&[("t", 2)]);
    let joined = world.beat(statically(join("a", &["t"])));
    // The response is lost, and it asks again.
    let again = world.beat(statically(join("a", &["t"])));
    assert_eq!((again.error_code, again.member_epoch), (0, joined.member_epoch));
    assert_eq!(assignment(&again), assignment(&joined));
    assert_eq!(world.durable(), world.replayed());
}

#[test]
fn assignment_follows_added_partitions_and_created_or_deleted_topics() {
    let mut world = World::new(&[("t", 1)]);
    world.beat(join("a", &["t", "u"]));
    world.topic("t", 2);
    world.topic("other", 1);
    world.publish();
    assert_eq!(world.group().epoch, 2, "a change of the metadata itself decides nothing");
    let response = world.beat(plain("a", 2));
    assert_eq!((response.member_epoch, assignment(&response)), (3, Some(of(&world, "t", &[0, 1]))));
    world.topic("u", 1);
    world.publish();
    let both = of(&world, "t", &[0, 1]).union(&of(&world, "u", &[0]));
    assert_eq!(assignment(&world.beat(plain("a", 3))), Some(both));
    let u = of(&world, "u", &[0]);
    world.delete_topic("t");
    let response = world.beat(plain("a", 4));
    assert_eq!(
        (response.member_epoch, assignment(&response)),
        (4, Some(u.clone())),
        "it has to give t up"
    );
    assert_eq!(world.beat(owning("a", 4, &u)).member_epoch, 5);
    assert!(world.rebalances[1..].iter().all(|one| one.cause == RebalanceCause::PartitionsChanged));
    assert_eq!(world.durable(), world.replayed());
}

#[test]
fn subscription_change_revokes_partitions_at_once() {
    let mut world = World::new(&[("t", 1), ("u", 1)]);
    world.beat(join("a", &["t", "u"]));
    let resubscribed = ConsumerGroupHeartbeatRequest {
        subscribed_topic_names: Some(vec![Str::from("u")]),
        ..plain("a", 2)
    };
    let response = world.beat(resubscribed);
    let u = of(&world, "u", &[0]);
    assert_eq!((response.member_epoch, assignment(&response)), (2, Some(u.clone())));
    assert_eq!(world.beat(owning("a", 2, &u)).member_epoch, 3);
    assert_eq!(world.rebalances.last().unwrap().cause, RebalanceCause::SubscriptionChanged);
    assert!(world.group().is_subscribed_to("u") && !world.group().is_subscribed_to("t"));
}

#[test]
fn each_regex_is_matched_by_the_acls_of_its_own_member() {
    use crate::group::command::{Command, Describable};
    let mut world = World::new(&[("a1", 1), ("b1", 1)]);
    let beat = |world: &mut World, prefix: &'static str, body| {
        let mut request = world.request(1, body);
        request.describable = Describable::only(move |topic| topic.starts_with(prefix));
        world.ask(Command::ConsumerHeartbeat(request));
    };
    beat(&mut world, "a", matching("ada", ".1"));
    beat(&mut world, "b", matching("bob", ".+"));
    world.topic("b2", 1);
    world.publish();
    world.pass(Duration::from_secs(11));
    beat(&mut world, "b", matching("bob", ".+"));
    let matched = |regex: &str| world.group().regexes[regex].topics.len();
    assert_eq!((matched(".1"), matched(".+")), (1, 2));
    assert!(world.group().is_subscribed_to("a1"));
}

#[test]
fn regex_subscription_matches_whole_names_and_follows_new_topics() {
    let mut world = World::new(&[("ab", 1), ("abc", 1), ("__consumer_offsets", 1)]);
    let joined = world.beat(matching("a", "ab|__.*"));
    assert_eq!(assignment(&joined), Some(of(&world, "ab", &[0])));
    let named = ConsumerGroupHeartbeatRequest {
        subscribed_topic_names: Some(vec![Str::from("abc")]),
        ..plain("a", 2)
    };
    assert_eq!(assignment(&world.beat(named)).unwrap().len(), 2, "names and expression add up");
    let wider = ConsumerGroupHeartbeatRequest {
        subscribed_topic_regex: Some(Str::from("ab.+")),
        subscribed_topic_names: Some(Vec::new()),
        ..plain("a", 3)
    };
    let abc = of(&world, "abc", &[0]);
    assert_eq!(assignment(&world.beat(wider)), Some(abc.clone()));
    world.beat(owning("a", 3, &abc));
    assert_eq!(world.group().regexes.len(), 1, "the old one is gone");

    world.topic("abd", 1);
    world.publish();
    world.beat(plain("a", 4));
    world.pass(Duration::from_secs(11));
    let response = world.beat(plain("a", 4));
    let both = abc.union(&of(&world, "abd", &[0]));
    assert_eq!((response.member_epoch, assignment(&response)), (5, Some(both)));
    assert!(world.group().is_subscribed_to("abd"));
    let none = ConsumerGroupHeartbeatRequest {
        subscribed_topic_regex: Some(Str::from("")),
        ..plain("a", 5)
    };
    assert_eq!(assignment(&world.beat(none)), Some(Partitions::default()));
    assert!(world.group().regexes.is_empty());
    assert_eq!(world.durable(), world.replayed());
}

#[test]
fn consumer_group_is_empty_after_its_last_member_leaves() {
    let mut world = World::new(&[("t", 2)]);
    world.beat(join("a", &["t"]));
    let left = world.beat(plain("a", -1));
    assert_eq!((left.error_code, left.member_epoch, left.heartbeat_interval_ms), (0, -1, 0));
    assert_eq!(world.group().state_name(), "Empty");
    assert_eq!(world.machine.next_deadline(), None, "nothing is left behind");
    let last = world.rebalances.last().unwrap();
    assert_eq!((last.cause, last.moved.len(), last.members), (RebalanceCause::MemberLeft, 2, 0));
    assert_eq!(world.beat(join("b", &["t"])).member_epoch, 4);
    assert_eq!(world.rebalances.last().unwrap().cause, RebalanceCause::MemberJoined);
    let tombstones = world.group().tombstones(&"g".into());
    world.log.extend(tombstones);
    assert_eq!(world.replayed(), Vec::new());
}

#[test]
fn failover_keeps_members_and_restarts_session_timeouts() {
    let mut world = World::new(&[("t", 2)]);
    world.beat(join("a", &["t"]));
    world.beat(join("b", &["t"]));
    world.beat(plain("a", 2));
    world.beat(plain("b", -1));
    world.pass(Duration::from_secs(5));
    world.failover();
    assert_eq!(world.group().state_name(), "Assigning");
    world.pass(Duration::from_secs(9));
    // a had two partitions and was told to give up one: it gets that back.
    let response = world.beat(owning("a", 2, &world.member("a").current.assigned));
    assert_eq!((response.member_epoch, assignment(&response)), (4, Some(of(&world, "t", &[0, 1]))));
    assert_eq!(world.rebalances.last().unwrap().cause, RebalanceCause::CoordinatorMoved);
    world.failover();
    world.pass(Duration::from_secs(44));
    assert_eq!(world.group().members.len(), 1);
    world.pass(Duration::from_secs(1));
    assert!(world.group().is_empty());
}

#[test]
fn server_assignor_that_most_members_request_is_used() {
    let mut world = World::new(&[("t", 3), ("u", 3)]);
    let range = ConsumerGroupHeartbeatRequest {
        server_assignor: Some(Str::from("range")),
        ..join("a", &["t", "u"])
    };
    world.beat(range);
    world.beat(join("b", &["t", "u"]));
    let target = |member: &str| world.member(member).target.clone().unwrap();
    assert_eq!(*target("b"), of(&world, "t", &[2]).union(&of(&world, "u", &[2])));
}

#[test]
fn consumer_group_describe_returns_members_or_group_id_not_found() {
    let mut world = World::new(&[("t", 2)]);
    world.beat(statically(join("a", &["t"])));
    let request = world.request(1, vec![Str::from(GROUP), Str::from("h")]);
    let GroupResponse::Described(snapshot) = world.ask(Command::Describe(request)) else {
        panic!("another answer");
    };
    // What happens after the snapshot does not show.
    world.beat(join("b", &["t"]));
    let groups = snapshot.describe_consumers();
    let group = &groups[0];
    assert_eq!((&*group.group_state, &*group.assignor_name), ("Stable", "uniform"));
    assert_eq!((group.group_epoch, group.assignment_epoch), (2, 2));
    let member = &group.members[0];
    assert_eq!((&*member.member_id, member.instance_id.as_deref()), ("a", Some("i")));
    assert_eq!((member.member_epoch, member.member_type), (2, 1));
    assert_eq!(member.assignment, member.target_assignment);
    assert_eq!(&*member.assignment.topic_partitions[0].topic_name, "t");
    assert_eq!(groups[1].error_code, ErrorCode::GroupIdNotFound as i16);
    assert_eq!(groups[1].error_message.as_deref(), Some("Group h not found."));
}

/// The records of a tick are one batch. If the log refused it, the timeouts of all groups would
/// stop.
#[test]
fn mass_expiry_of_members_is_split_into_small_batches() {
    let mut world = World::new(&[("t", 1)]);
    for index in 0..200 {
        world.beat(join(&format!("{index:02000}"), &["t"]));
    }
    world.now += Duration::from_secs(60);
    let mut ticks = 0;
    while world.machine.next_deadline().is_some_and(|due| due.0 <= world.now) {
        let from = world.log.len();
        world.run(Command::Tick);
        let stored = world.log[from..].iter().map(GroupMachine::encode);
        let bytes: usize =
            stored.map(|(key, value)| key.len() + value.map_or(0, |value| value.len())).sum();
        assert!((1..1 << 19).contains(&bytes), "{bytes}");
        ticks += 1;
    }
    assert!(ticks > 1 && world.group().is_empty(), "{ticks}");
    assert_eq!(world.durable(), world.replayed());
}
