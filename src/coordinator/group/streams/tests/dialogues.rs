//! Members join, leave and fall silent; topics and settings change.

use super::world::*;
use crate::group::GroupConfig;
use crate::group::rebalance::RebalanceCause;
use ottla_protocol::messages::streams_group_heartbeat::{
    StreamsEndpoint, StreamsGroupHeartbeatRequest, StreamsTopology,
};

fn as_static(request: StreamsGroupHeartbeatRequest) -> StreamsGroupHeartbeatRequest {
    StreamsGroupHeartbeatRequest { instance_id: Some("i".into()), ..request }
}

/// `a` has task 0 and `b` has task 1, in epoch 3.
pub(super) fn two_members() -> World {
    let mut world = World::new(2);
    assert_eq!(world.says(join("a")), "2 a0,1");
    assert_eq!(world.says(join("b")), "3 none");
    assert_eq!(world.says(beat("a", 2)), "2 a0");
    assert_eq!(world.says(beat("b", 3)), "3", "a still has the task");
    assert_eq!(world.group().state_name(), "Reconciling");
    assert_eq!(world.says(owning("a", 2, [&[0], &[], &[]])), "3");
    assert_eq!(world.says(beat("b", 3)), "3 a1");
    assert_eq!(world.group().state_name(), "Stable");
    world
}

#[test]
fn history_names_the_cause_and_the_source_partitions_that_moved() {
    let mut world = two_members();
    assert_eq!(world.says(beat("b", -1)), "-1");
    assert_eq!(world.says(beat("a", 3)), "4 a0,1");
    let rebalances = world.bench.rebalances();
    let [.., joined, left] = &rebalances[..] else { panic!("{rebalances:?}") };
    for (rebalance, cause, from, to) in [
        (joined, RebalanceCause::MemberJoined, "a", "b"),
        (left, RebalanceCause::MemberLeft, "b", "a"),
    ] {
        assert_eq!((rebalance.cause, rebalance.member.as_deref()), (cause, Some("b")));
        let [moved] = &rebalance.moved[..] else { panic!("{rebalance:?}") };
        assert_eq!(moved.partition.to_string(), "in-1");
        assert_eq!((moved.from.as_deref(), moved.to.as_deref()), (Some(from), Some(to)));
    }
}

#[test]
fn first_members_wait_for_the_initial_delay_and_later_ones_for_the_interval() {
    let mut world = World::with(GroupConfig::default(), &[("in", 3), ("log", 3)]);
    assert_eq!(world.says(join("a")), "1 none !5");
    assert_eq!(world.says(join("b")), "1 none !5");
    world.bench.pass(3 * SECOND);
    assert!(world.says(beat("a", 1)).starts_with("3 a"));
    assert_eq!(world.says(join("c")), "3 none !5");
    assert_eq!(world.says(beat("a", 3)), "3", "a member with tasks goes on undisturbed");
    assert_eq!(world.group().state_name(), "Assigning");
    world.bench.pass(SECOND);
    assert_eq!(world.says(beat("c", 3)), "4");
}

#[test]
fn group_is_not_ready_until_its_source_and_internal_topics_exist() {
    let mut world = World::with(at_once(), &[]);
    assert_eq!(world.says(join_reporting("a")), "2 none !1");
    let interval = world.heartbeat(beat("a", 2)).heartbeat_interval_ms;
    assert_eq!(interval, 5_000, "a client gives up after two intervals");
    world.topic("in", 2);
    let outcome = world.outcome(beat("a", 2));
    let created = outcome.topics_to_create.iter().map(|it| (it.name.as_str(), it.num_partitions));
    assert_eq!(created.collect::<Vec<_>>(), [("log", 2)]);
    assert_eq!(outcome.response.heartbeat_interval_ms, 500);
    assert_eq!(world.group().state_name(), "NotReady");
    world.topic("log", 2);
    assert_eq!(world.says(beat("a", 3)), "4 a0,1");
    world.topic("in", 3);
    assert_eq!(world.says(owning("a", 4, [&[0, 1], &[], &[]])), "4 none !2");
}

#[test]
fn survivors_come_back_when_a_silent_members_session_ends() {
    let mut world = World::new(1);
    assert_eq!(world.says(join_reporting("a")), "2 a0");
    assert_eq!(world.says(join_reporting("b")), "3 none");
    world.bench.pass(3 * SECOND);
    let mut intervals = Vec::new();
    while world.group().members.len() == 2 {
        let interval = world.heartbeat(beat("b", 3)).heartbeat_interval_ms;
        intervals.push(interval);
        world.bench.pass(SECOND / 1_000 * interval.cast_unsigned());
    }
    assert_eq!(intervals, [[5_000; 8].as_slice(), &[2_020]].concat());
    assert_eq!(world.says(beat("b", 3)), "4 a0");
    assert_eq!(world.says(beat("a", 2)), "UNKNOWN_MEMBER_ID");
    assert_eq!(world.bench.rebalances().pop().unwrap().cause, RebalanceCause::SessionTimedOut);
}

#[test]
fn member_that_keeps_revoked_tasks_is_removed_also_after_a_failover() {
    for fails_over in [false, true] {
        let mut world = World::new(2);
        world.says(join("a"));
        world.says(join("b"));
        assert_eq!(world.says(beat("a", 2)), "2 a0");
        if fails_over {
            world.fail_over();
        }
        world.bench.pass(19 * SECOND);
        assert_eq!(world.says(owning("a", 2, [&[0, 1], &[], &[]])), "2 a0");
        world.bench.pass(SECOND);
        assert_eq!(world.says(beat("b", 3)), "4 a0,1");
        assert_eq!(world.bench.rebalances().pop().unwrap().cause, RebalanceCause::PollTimedOut);
    }
}

#[test]
fn lost_response_is_repeated_but_other_epochs_are_fenced() {
    let mut world = two_members();
    world.says(beat("b", -1));
    assert_eq!(world.says(beat("a", 3)), "4 a0,1");
    assert_eq!(world.says(owning("a", 3, [&[0], &[], &[]])), "4 a0,1");
    for request in [beat("a", 3), beat("a", 5), owning("a", 2, [&[0], &[], &[]])] {
        assert_eq!(world.says(request), "FENCED_MEMBER_EPOCH");
    }
    assert_eq!(world.says(join("a")), "4 a0,1", "joining again changes nothing");
    for (standbys, expected) in [("1", "5 a0,1"), ("2", "6 a0,1"), ("0", "7 a0,1")] {
        world.set("streams.num.standby.replicas", standbys);
        assert_eq!(world.says(owning("a", 3, [&[0], &[], &[]])), expected);
    }
}

#[test]
fn lost_response_is_repeated_within_an_epoch_also_to_a_client_without_offsets() {
    for fails_over in [false, true] {
        let mut world = World::new(2);
        world.says(join("a"));
        assert_eq!(world.says(join("b")), "3 none");
        assert_eq!(world.says(beat("a", 2)), "2 a0");
        assert_eq!(world.says(owning("a", 2, [&[0], &[], &[]])), "3");
        assert_eq!(world.says(beat("b", 3)), "3 a1");
        if fails_over {
            world.fail_over();
        }
        assert_eq!(world.says(owning("b", 3, [&[]; 3])), "3 a1");
        assert_eq!(world.says(owning("b", 3, [&[1], &[], &[]])), "3");
    }
}

#[test]
fn nothing_is_revoked_from_a_member_that_has_not_acknowledged_its_tasks() {
    let mut world = World::new(2);
    assert_eq!(world.says(join_reporting("a")), "2 a0,1");
    world.says(join("b"));
    assert_eq!(world.says(beat("a", 2)), "2");
    assert_eq!(world.says(owning("a", 2, [&[]; 3])), "2 a0,1", "it may be opening them");
    assert_eq!(world.says(beat("b", 3)), "3");
    assert_eq!(world.says(owning("a", 2, [&[0, 1], &[], &[]])), "2 a0");
}

#[test]
fn static_member_keeps_its_tasks_over_a_restart() {
    let mut world = World::new(1);
    assert_eq!(world.says(as_static(join("a1"))), "2 a0");
    assert_eq!(world.says(as_static(join("a2"))), "UNRELEASED_INSTANCE_ID");
    assert_eq!(world.says(as_static(beat("a1", -2))), "-2");
    assert_eq!(world.says(join("b")), "3 none");
    world.fail_over();
    assert_eq!(world.says(as_static(join("a2"))), "3 a0");
    assert_eq!(world.says(as_static(beat("a1", 2))), "FENCED_INSTANCE_ID");
    assert_eq!(world.group().members.len(), 2);
}

#[test]
fn static_member_in_a_new_process_waits_for_the_copies_of_its_other_threads() {
    let mut world = World::new(1);
    world.set("streams.num.standby.replicas", "1");
    assert_eq!(world.says(as_static(join("a2"))), "2 a0");
    world.says(as_static(beat("a2", -2)));
    assert_eq!(world.says(join("b1")), "3 s0");
    assert_eq!(world.says(as_static(join("b2"))), "4 none");
}

#[test]
fn new_number_of_standbys_raises_the_epoch() {
    let mut world = two_members();
    world.set("streams.num.standby.replicas", "1");
    assert_eq!(world.says(beat("a", 3)), "4 a0 s1");
    assert_eq!(world.bench.rebalances().pop().unwrap().cause, RebalanceCause::ConfigChanged);
    world.set("streams.rack.aware.assignment.tags", "zone");
    assert_eq!(world.says(beat("b", 3)), "5 a1 s0 !6");
    world.says(beat("a", -1));
    assert_eq!(world.says(beat("b", 5)), "6 a0,1 !6", "a standby becomes active in one step");
}

#[test]
fn other_topology_is_refused_until_the_group_is_empty() {
    let mut world = World::with(at_once(), &[("in", 1), ("log", 1), ("other", 1)]);
    let with = |member, epoch, source| {
        let topology = Some(StreamsTopology { epoch, ..topology(source) });
        StreamsGroupHeartbeatRequest { topology, ..join(member) }
    };
    world.says(with("a", 1, "in"));
    assert_eq!(world.says(with("b", 1, "other")), "INVALID_REQUEST");
    let sentence = world.group().soft.refused_topology.clone().unwrap().0;
    assert!(sentence.contains("other") && sentence.contains("application.id"), "{sentence}");
    assert_eq!(world.says(with("b", 0, "in")), "3 none !0");
    world.says(beat("a", -1));
    world.says(beat("b", -1));
    assert_eq!(world.says(with("b", 0, "other")), "6 a0");
    assert!(world.group().is_subscribed_to("other") && !world.group().is_subscribed_to("in"));
}

#[test]
fn static_members_that_are_all_away_hold_neither_topology_nor_shutdown() {
    let mut world = World::with(at_once(), &[("in", 1), ("log", 1), ("other", 1)]);
    world.says(as_static(join("a1")));
    world.says(StreamsGroupHeartbeatRequest { shutdown_application: true, ..beat("gone", -1) });
    assert_eq!(world.says(as_static(beat("a1", 2))), "2 !4");
    world.says(as_static(beat("a1", -2)));
    assert_eq!(world.says(as_static(join("a2"))), "2 a0");
    world.says(as_static(beat("a2", -2)));
    let topology = Some(topology("other"));
    assert_eq!(
        world.says(StreamsGroupHeartbeatRequest { topology, ..as_static(join("a3")) }),
        "4 a0"
    );
}

#[test]
fn shutdown_request_reaches_all_members_and_ends_with_the_last() {
    let mut world = two_members();
    world.says(StreamsGroupHeartbeatRequest { shutdown_application: true, ..beat("a", -1) });
    assert_eq!(world.says(beat("b", 3)), "4 a0,1 !4");
    world.says(beat("b", -1));
    assert_eq!(world.says(join("c")), "6 a0,1");
}

#[test]
fn endpoints_are_sent_when_they_change_and_a_failover_changes_none() {
    let mut world = World::new(2);
    let user_endpoint = Some(StreamsEndpoint { host: "h".into(), port: 1 });
    let first = world.heartbeat(StreamsGroupHeartbeatRequest { user_endpoint, ..join("a") });
    assert_eq!(first.partitions_by_user_endpoint.unwrap().len(), 1);
    let endpoint_information_epoch = first.endpoint_information_epoch;
    let knowing = |request| StreamsGroupHeartbeatRequest { endpoint_information_epoch, ..request };
    world.fail_over();
    assert_eq!(world.heartbeat(knowing(beat("a", 2))).partitions_by_user_endpoint, None);
    world.says(join("b"));
    world.says(beat("a", -1));
    assert_eq!(
        world.heartbeat(knowing(beat("b", 3))).partitions_by_user_endpoint,
        Some(Vec::new())
    );
}

#[test]
fn faulty_heartbeats_are_refused_with_kafkas_messages_and_change_nothing() {
    type Request = StreamsGroupHeartbeatRequest;
    let mut config = at_once();
    config.streams.max_size = 1;
    let mut world = World::with(config, &[("in", 1), ("log", 1)]);
    world.says(join("a"));
    let records = world.bench.log.len();
    for (request, expected) in [
        (beat(" ", 2), "MemberId can't be empty."),
        (Request { rack_id: Some("".into()), ..join("b") }, "RackId can't be empty."),
        (Request { rebalance_timeout_ms: -1, ..join("b") }, "RebalanceTimeoutMs must be provided"),
        (Request { standby_tasks: None, ..join("b") }, "StandbyTasks must be empty when"),
        (Request { topology: None, ..join("b") }, "Topology must be non-null"),
        (Request { member_epoch: 2, ..join("a") }, "Topology can only be provided"),
        (Request { active_tasks: Some(Vec::new()), ..beat("a", 2) }, "If one task-type"),
        (beat(&"m".repeat(1_025), 2), "MemberId is longer than 1024 bytes."),
        (
            owning("a", 2, [&vec![0; 250_001], &[], &[]]),
            "The request lists more than 250000 tasks.",
        ),
        (beat("a", -2), "InstanceId can't be null."),
        (beat("a", -3), "MemberEpoch is -3"),
        (owning("a", 2, [&[7], &[], &[]]), "Task 7 for subtopology 0 is invalid."),
        (Request { group_id: "h".into(), ..beat("a", 2) }, "Streams group h not found."),
        (as_static(beat("a", 2)), "Instance id i is unknown."),
        (join("b"), "The streams group has reached its maximum capacity of 1 members."),
    ] {
        let message = world.heartbeat(request).error_message.expect(expected);
        assert!(message.starts_with(expected), "{message}");
    }
    assert_eq!(world.bench.log.len(), records);
}
