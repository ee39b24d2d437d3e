//! Classic members in groups of the consumer protocol, and groups that change their protocol.

use std::time::Duration;

use bytes::Bytes;

use super::world::*;
use crate::group::assignor::Partitions;
use crate::group::classic::State;
use crate::group::command::{Command, GroupResponse};
use crate::group::consumer::embedded::{by_id, by_name, encoded};
use crate::group::rebalance::RebalanceCause;
use crate::group::state::Group;
use crate::group::{GroupConfig, MigrationPolicy};
use crate::shard::RequestId;
use ottla_protocol::Str;
use ottla_protocol::consumer_protocol::{
    CONSUMER, ConsumerProtocolAssignment, ConsumerProtocolSubscription, decode_versioned,
    encode_versioned,
};
use ottla_protocol::messages::consumer_group_heartbeat::ConsumerGroupHeartbeatRequest;
use ottla_protocol::messages::heartbeat::HeartbeatRequest;
use ottla_protocol::messages::join_group::{
    JoinGroupRequest, JoinGroupRequestProtocol, JoinGroupResponse,
};
use ottla_protocol::messages::leave_group::{LeaveGroupRequest, MemberIdentity};
use ottla_protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use ottla_protocol::messages::sync_group::{
    SyncGroupRequest, SyncGroupRequestAssignment, SyncGroupResponse,
};
use ottla_types::ErrorCode;

pub fn config(migration_policy: MigrationPolicy) -> GroupConfig {
    let initial_rebalance_delay = Duration::ZERO;
    GroupConfig { migration_policy, initial_rebalance_delay, ..at_once() }
}

fn subscription(world: &World, owned: &Partitions) -> Bytes {
    let owned_partitions = by_name(owned, &world.image);
    let subscription = ConsumerProtocolSubscription {
        topics: vec![Str::from("t")],
        owned_partitions,
        ..ConsumerProtocolSubscription::default()
    };
    encode_versioned(&subscription, 1).unwrap()
}

pub fn joining(world: &World, member: &str, owned: &Partitions) -> JoinGroupRequest {
    let metadata = subscription(world, owned);
    JoinGroupRequest {
        group_id: Str::from(GROUP),
        session_timeout_ms: 10_000,
        rebalance_timeout_ms: 20_000,
        member_id: Str::from(member),
        protocol_type: Str::from(CONSUMER),
        protocols: vec![JoinGroupRequestProtocol { name: Str::from("range"), metadata }],
        ..JoinGroupRequest::default()
    }
}

pub fn joins(world: &mut World, request: JoinGroupRequest) -> Vec<(RequestId, GroupResponse)> {
    let request = world.request(3, request);
    world.run(Command::Join(request))
}

pub fn joined(replies: Vec<(RequestId, GroupResponse)>) -> Vec<JoinGroupResponse> {
    let join = |response| match response {
        GroupResponse::Join(response) => response,
        other => panic!("{other:?}"),
    };
    replies.into_iter().map(|(_, response)| join(response)).collect()
}

/// Joins without waiting and returns the response.
pub fn rejoined(world: &mut World, member: &str, owned: &Partitions) -> JoinGroupResponse {
    let request = joining(world, member, owned);
    joined(joins(world, request)).remove(0)
}

pub fn syncs(world: &mut World, member: &str, generation_id: i32) -> SyncGroupResponse {
    sync_with(world, member, generation_id, Vec::new())
}

pub fn sync_with(
    world: &mut World,
    member: &str,
    generation_id: i32,
    assignments: Vec<SyncGroupRequestAssignment>,
) -> SyncGroupResponse {
    let request = SyncGroupRequest {
        group_id: Str::from(GROUP),
        generation_id,
        member_id: Str::from(member),
        protocol_type: Some(Str::from(CONSUMER)),
        protocol_name: Some(Str::from("range")),
        assignments,
        ..SyncGroupRequest::default()
    };
    let request = world.request(5, request);
    match world.ask(Command::Sync(request)) {
        GroupResponse::Sync(response) => response,
        other => panic!("{other:?}"),
    }
}

pub fn classic_beat(world: &mut World, member: &str, generation_id: i32) -> ErrorCode {
    let request = HeartbeatRequest {
        group_id: Str::from(GROUP),
        generation_id,
        member_id: Str::from(member),
        group_instance_id: None,
    };
    let request = world.request(4, request);
    match world.ask(Command::Heartbeat(request)) {
        GroupResponse::Heartbeat(response) => ErrorCode::from_code(response.error_code).unwrap(),
        other => panic!("{other:?}"),
    }
}

fn leaves(world: &mut World, member: &str) -> ErrorCode {
    let members =
        vec![MemberIdentity { member_id: Str::from(member), ..MemberIdentity::default() }];
    let group_id = Str::from(GROUP);
    let request = LeaveGroupRequest { group_id, members, ..LeaveGroupRequest::default() };
    let request = world.request(5, request);
    match world.ask(Command::Leave(request)) {
        GroupResponse::Leave(response) => {
            ErrorCode::from_code(response.members[0].error_code).unwrap()
        }
        other => panic!("{other:?}"),
    }
}

pub fn has(world: &World, response: &SyncGroupResponse) -> Partitions {
    assert_eq!(response.error_code, 0);
    let assignment: ConsumerProtocolAssignment =
        decode_versioned(response.assignment.clone()).unwrap();
    by_id(&assignment.assigned_partitions, &world.image)
}

fn of(world: &World, partitions: &[i32]) -> Partitions {
    Partitions::of([(world.id("t"), partitions.to_vec())])
}

/// Makes a classic group of one member that has all of `t`. Returns the member's id.
fn alone(world: &mut World) -> String {
    let request = joining(world, "", &Partitions::default());
    let mut replies = joins(world, request);
    while replies.is_empty() {
        world.now += Duration::from_secs(1);
        replies = world.run(Command::Tick);
    }
    let member = joined(replies).remove(0).member_id.to_string();
    let metadata = subscription(world, &Partitions::default());
    let all = Partitions::of([(
        world.id("t"),
        (0..world.image.topic("t").unwrap().partitions.len() as i32).collect(),
    )]);
    let assignment = SyncGroupRequestAssignment {
        member_id: Str::from(&member),
        assignment: encoded(&all, &metadata, &world.image),
    };
    let response = sync_with(world, &member, 1, vec![assignment]);
    assert_eq!(has(world, &response), all);
    member
}

#[test]
fn classic_group_upgrades_online_and_downgrades_again() {
    let mut world = World::with(config(MigrationPolicy::Bidirectional), &[("t", 4)]);
    let classic = alone(&mut world);
    // A member of the consumer protocol joins, and waits for partitions of the classic one.
    let new = world.beat(join("n", &["t"]));
    assert_eq!(
        (new.error_code, new.member_epoch, assignment(&new)),
        (0, 2, Some(Partitions::default()))
    );
    assert_eq!(world.durable(), world.replayed());
    assert_eq!(world.rebalances.last().unwrap().cause, RebalanceCause::ProtocolChanged);

    // The classic member joins again twice: to learn what it keeps, and after it gave up the rest.
    assert_eq!(classic_beat(&mut world, &classic, 1), ErrorCode::RebalanceInProgress);
    let all = of(&world, &[0, 1, 2, 3]);
    let first = rejoined(&mut world, &classic, &all);
    assert_eq!((first.error_code, first.generation_id), (0, 1));
    let response = syncs(&mut world, &classic, 1);
    let kept = has(&world, &response);
    assert_eq!(kept.len(), 2);
    assert_eq!(classic_beat(&mut world, &classic, 1), ErrorCode::RebalanceInProgress);
    assert_eq!(assignment(&world.beat(plain("n", 2))), None, "not yet");
    let second = rejoined(&mut world, &classic, &kept);
    assert_eq!((second.error_code, second.generation_id), (0, 2));
    let response = syncs(&mut world, &classic, 2);
    assert_eq!(has(&world, &response), kept);
    assert_eq!(classic_beat(&mut world, &classic, 2), ErrorCode::None);
    let got = assignment(&world.beat(plain("n", 2))).unwrap();
    assert_eq!(got.union(&kept), all);
    assert_eq!(world.group().state_name(), "Stable");
    assert_eq!(world.durable(), world.replayed());

    // The new member leaves: the group is classic again, and its member has to join.
    assert_eq!(world.beat(plain("n", -1)).error_code, 0);
    let Some(Group::Classic(group)) = world.machine.groups.get(GROUP).map(|group| &**group) else {
        panic!("not classic");
    };
    assert_eq!((group.state(), group.size()), (State::PreparingRebalance, 1));
    assert_eq!(world.replayed(), Vec::new());
    assert_eq!(classic_beat(&mut world, &classic, 2), ErrorCode::RebalanceInProgress);
    let again = rejoined(&mut world, &classic, &kept);
    assert_eq!((again.error_code, again.generation_id), (0, 3));
}

#[test]
fn group_upgrade_makes_parked_classic_members_rejoin() {
    let mut world = World::with(config(MigrationPolicy::Upgrade), &[("t", 2)]);
    let first = alone(&mut world);
    let request = joining(&world, "", &Partitions::default());
    assert_eq!(joins(&mut world, request), Vec::new(), "it waits for the first");
    let request = world.request(1, join("n", &["t"]));
    let replies = world.run(Command::ConsumerHeartbeat(request));
    let refused: Vec<i16> = replies
        .iter()
        .filter_map(|(_, response)| match response {
            GroupResponse::Join(response) => Some(response.error_code),
            _ => None,
        })
        .collect();
    assert_eq!(refused, [ErrorCode::RebalanceInProgress.code()]);
    assert_eq!(world.group().members.len(), 3);
    assert_eq!(*world.member(&first).current.assigned, of(&world, &[0, 1]));

    // The policy forbids the way back, so the group stays as it is.
    world.beat(plain("n", -1));
    assert_eq!(world.group().members.len(), 2);
}

#[test]
fn group_upgrade_is_refused_by_migration_policy_or_protocol_type() {
    for (policy, fault) in [
        (MigrationPolicy::Disabled, "because online upgrade is disabled."),
        (MigrationPolicy::Downgrade, "because online upgrade is disabled."),
    ] {
        let mut world = World::with(config(policy), &[("t", 2)]);
        let classic = alone(&mut world);
        let message = format!("Cannot upgrade classic group g to consumer group {fault}");
        refused(&world.beat(join("n", &["t"])), ErrorCode::GroupIdNotFound, &message);
        let plain = "Group g is not a consumer group.";
        refused(&world.beat(super::world::plain("n", 1)), ErrorCode::GroupIdNotFound, plain);
        assert_eq!(classic_beat(&mut world, &classic, 1), ErrorCode::None);
    }
    let mut world = World::with(config(MigrationPolicy::Bidirectional), &[("t", 2)]);
    let other = JoinGroupRequest {
        protocol_type: Str::from("connect"),
        ..joining(&world, "", &Partitions::default())
    };
    joins(&mut world, other);
    let message = "because the group does not use the consumer embedded protocol.";
    refused(&world.beat(join("n", &["t"])), ErrorCode::GroupIdNotFound, message);
}

#[test]
fn empty_group_takes_the_protocol_of_its_next_member() {
    let mut world = World::with(config(MigrationPolicy::Disabled), &[("t", 2)]);
    let classic = alone(&mut world);
    assert_eq!(leaves(&mut world, &classic), ErrorCode::None);
    assert_eq!(world.beat(join("n", &["t"])).member_epoch, 2);
    assert_eq!(world.durable(), world.replayed());
    world.beat(plain("n", -1));
    let unknown = rejoined(&mut world, "x", &Partitions::default());
    assert_eq!(unknown.error_code, ErrorCode::UnknownMemberId.code());
    alone(&mut world);
    assert_eq!(world.replayed(), Vec::new(), "nothing is left of the consumer group");
    let mut world = World::with(config(MigrationPolicy::Disabled), &[("t", 2)]);
    world.beat(join("n", &["t"]));
    let kept_out = rejoined(&mut world, "", &Partitions::default());
    assert_eq!(kept_out.error_code, ErrorCode::InconsistentGroupProtocol.code());
    assert_eq!(kept_out.member_id.as_str(), "");
}

#[test]
fn classic_member_joins_a_consumer_group_and_is_fenced_on_timeout() {
    let mut world = World::with(config(MigrationPolicy::Bidirectional), &[("t", 2)]);
    world.beat(join("n", &["t"]));
    let request = joining(&world, "", &Partitions::default());
    let request = world.request(4, request);
    let given = joined(world.run(Command::Join(request))).remove(0);
    assert_eq!(given.error_code, ErrorCode::MemberIdRequired.code());
    let id = given.member_id.to_string();
    assert!(id.starts_with("client-"), "{id}");
    let first = rejoined(&mut world, &id, &Partitions::default());
    assert_eq!((first.error_code, first.generation_id), (0, 3));
    assert_eq!(first.protocol_name.as_deref(), Some("range"));
    let response = syncs(&mut world, &id, 3);
    assert_eq!(has(&world, &response), Partitions::default());
    assert_eq!(classic_beat(&mut world, &id, 3), ErrorCode::None);

    for (member, generation, expected) in [
        ("x", 3, ErrorCode::UnknownMemberId),
        ("n", 3, ErrorCode::UnknownMemberId),
        (id.as_str(), 2, ErrorCode::IllegalGeneration),
    ] {
        assert_eq!(classic_beat(&mut world, member, generation), expected);
        assert_eq!(syncs(&mut world, member, generation).error_code, expected.code());
    }
    let stranger = JoinGroupRequest {
        protocol_type: Str::from("connect"),
        ..joining(&world, "", &Partitions::default())
    };
    let refusal = joined(joins(&mut world, stranger)).remove(0);
    assert_eq!(refusal.error_code, ErrorCode::InconsistentGroupProtocol.code());

    // n gives up a partition, so the classic member is told to join, but does not.
    let kept = assignment(&world.beat(plain("n", 2))).unwrap();
    world.beat(owning("n", 2, &kept));
    for _ in 0..4 {
        assert_eq!(classic_beat(&mut world, &id, 3), ErrorCode::RebalanceInProgress);
        world.pass(Duration::from_millis(4_900));
        world.beat(plain("n", 3));
    }
    world.pass(Duration::from_millis(400));
    assert_eq!(classic_beat(&mut world, &id, 3), ErrorCode::UnknownMemberId);
    assert_eq!(assignment(&world.beat(plain("n", 3))), Some(of(&world, &[0, 1])));
    assert_eq!(world.rebalances.last().unwrap().cause, RebalanceCause::RebalanceTimedOut);
    assert_eq!(world.durable(), world.replayed());
}

#[test]
fn group_upgrade_is_refused_if_assignments_have_custom_user_data() {
    let mut world = World::with(config(MigrationPolicy::Bidirectional), &[("t", 2)]);
    let classic = alone(&mut world);
    let again = rejoined(&mut world, &classic, &Partitions::default());
    let assignment = ConsumerProtocolAssignment {
        user_data: Some(Bytes::from_static(b"tasks")),
        ..ConsumerProtocolAssignment::default()
    };
    let assignment = SyncGroupRequestAssignment {
        member_id: Str::from(&classic),
        assignment: encode_versioned(&assignment, 1).unwrap(),
    };
    sync_with(&mut world, &classic, again.generation_id, vec![assignment]);
    let message = "because an unsupported custom assignor is in use.";
    refused(&world.beat(join("n", &["t"])), ErrorCode::GroupIdNotFound, message);
}

#[test]
fn last_static_member_returning_as_classic_downgrades_the_group() {
    for (is_settled, state) in [(true, State::Stable), (false, State::PreparingRebalance)] {
        let mut world = World::with(config(MigrationPolicy::Bidirectional), &[("t", 2)]);
        let classic = alone(&mut world);
        let named = |request| ConsumerGroupHeartbeatRequest {
            instance_id: Some(Str::from("i")),
            ..request
        };
        world.beat(named(join("n", &["t"])));
        if is_settled {
            // The classic member learns what it keeps, and gives up the rest.
            let all = of(&world, &[0, 1]);
            let generation = rejoined(&mut world, &classic, &all).generation_id;
            let synced = syncs(&mut world, &classic, generation);
            let kept = has(&world, &synced);
            rejoined(&mut world, &classic, &kept);
            world.beat(named(plain("n", 2)));
        }
        world.beat(named(plain("n", -2)));
        let back = JoinGroupRequest {
            group_instance_id: Some(Str::from("i")),
            ..joining(&world, "", &Partitions::default())
        };
        let response = joined(joins(&mut world, back)).remove(0);
        let group = world.machine.groups.get(GROUP).map(|group| (**group).clone());
        let Some(Group::Classic(group)) = group else { panic!("not classic") };
        assert_eq!((group.state(), group.size()), (state, 2));
        assert_eq!(group.generation(), response.generation_id);
        assert_eq!(world.replayed(), Vec::new());
        if is_settled {
            let synced = syncs(&mut world, &response.member_id, response.generation_id);
            assert_eq!(has(&world, &synced).len(), 1, "everybody keeps what it had");
        }
    }
}

/// Administrators remove members by member id or by instance id.
#[test]
fn leave_group_removes_consumer_protocol_members_too() {
    let mut world = World::with(config(MigrationPolicy::Bidirectional), &[("t", 2)]);
    world.beat(join("n", &["t"]));
    let named =
        ConsumerGroupHeartbeatRequest { instance_id: Some(Str::from("i")), ..join("m", &["t"]) };
    world.beat(named);
    assert_eq!(leaves(&mut world, "x"), ErrorCode::UnknownMemberId);
    assert_eq!(leaves(&mut world, "n"), ErrorCode::None);
    assert_eq!(world.group().members.len(), 1);
    let by_name = MemberIdentity { group_instance_id: Some(Str::from("i")), ..Default::default() };
    let request = LeaveGroupRequest {
        group_id: Str::from(GROUP),
        members: vec![by_name],
        ..Default::default()
    };
    let request = world.request(5, request);
    let GroupResponse::Leave(left) = world.ask(Command::Leave(request)) else {
        panic!("another answer")
    };
    assert_eq!(left.members[0].error_code, 0);
    assert!(world.group().is_empty());
    assert_eq!(world.durable(), world.replayed());
}

#[test]
fn classic_member_of_a_consumer_group_leaves_or_expires_by_its_own_timeout() {
    let mut world = World::with(config(MigrationPolicy::Upgrade), &[("t", 2)]);
    world.beat(join("n", &["t"]));
    for leaves_by_itself in [true, false] {
        let response = rejoined(&mut world, "", &Partitions::default());
        let id = response.member_id.to_string();
        syncs(&mut world, &id, response.generation_id);
        if leaves_by_itself {
            assert_eq!(leaves(&mut world, &id), ErrorCode::None);
        } else {
            world.pass(Duration::from_millis(9_900));
            assert_eq!(world.group().members.len(), 2);
            world.pass(Duration::from_millis(100));
        }
        assert_eq!(world.group().members.len(), 1);
    }
    assert_eq!(world.durable(), world.replayed());
}

#[test]
fn offsets_of_an_empty_consumer_group_still_expire_after_a_refused_join() {
    let mut world = World::new(&[("t", 1)]);
    world.beat(join("a", &["t"]));
    world.beat(plain("a", -1));
    let commit = OffsetCommitRequest {
        group_id: Str::from(GROUP),
        topics: vec![OffsetCommitRequestTopic {
            name: Str::from("t"),
            topic_id: world.id("t").0,
            partitions: vec![OffsetCommitRequestPartition::default()],
        }],
        ..OffsetCommitRequest::default()
    };
    let request = world.request(9, commit);
    world.ask(Command::CommitOffsets(request));
    let too_short =
        JoinGroupRequest { session_timeout_ms: 1, ..joining(&world, "", &Partitions::default()) };
    let refused = joined(joins(&mut world, too_short)).remove(0);
    assert_eq!(refused.error_code, ErrorCode::InvalidSessionTimeout.code());
    assert!(world.group().is_empty());

    let first = joining(&world, "", &Partitions::default());
    assert_eq!(joins(&mut world, first), []);
    world.failover();
    assert_eq!(world.machine.committed_offsets(None).count(), 1);
    assert!(world.machine.groups.contains_key(GROUP));
    world.pass(GroupConfig::default().offsets_retention);
    world.pass(GroupConfig::default().offsets_retention_check_interval);
    assert_eq!(world.machine.committed_offsets(None).count(), 0);
    assert!(world.machine.groups.is_empty());
}
