//! Heartbeats that are refused, and the APIs of other groups that meet a share group.

use super::world::*;
use crate::group::GroupConfig;
use crate::group::command::{Command, GroupResponse};
use crate::group::record::GroupRecord;
use ottla_protocol::Str;
use ottla_protocol::messages::consumer_group_heartbeat::ConsumerGroupHeartbeatRequest;
use ottla_protocol::messages::join_group::{JoinGroupRequest, JoinGroupRequestProtocol};
use ottla_protocol::messages::offset_commit::{OffsetCommitRequest, OffsetCommitRequestTopic};
use ottla_protocol::messages::offset_delete::OffsetDeleteRequest;
use ottla_protocol::messages::share_group_heartbeat::ShareGroupHeartbeatRequest;
use ottla_types::ErrorCode::{
    FencedMemberEpoch, GroupIdNotFound, GroupMaxSizeReached, InconsistentGroupProtocol,
    InvalidRequest, UnknownMemberId,
};
use ottla_types::ProducerIdAndEpoch;

#[test]
fn refused_heartbeats_have_kafkas_codes_and_change_nothing() {
    let mut config = at_once();
    config.share.max_size = 1;
    let mut world = World::with(config, &[("t", 1)]);
    world.says(join("a", &["t"]));
    world.work();
    assert_eq!(world.says(beat("a", 2)), "3 5000 t:0");
    let of = |id: &str, body| ShareGroupHeartbeatRequest { group_id: id.into(), ..body };
    let in_no_rack = ShareGroupHeartbeatRequest { rack_id: Some(" ".into()), ..beat("a", 3) };
    let written = world.bench.log.len();
    for (request, error, words) in [
        (beat("", 3), InvalidRequest, "Invalid member id"),
        (beat(&"m".repeat(37), 3), InvalidRequest, "Invalid member id"),
        (beat(" ", 3), InvalidRequest, "MemberId can't be empty."),
        (of(" ", beat("a", 3)), InvalidRequest, "GroupId can't be empty."),
        (in_no_rack, InvalidRequest, "RackId can't be empty."),
        (beat("a", 0), InvalidRequest, "SubscribedTopicNames must be set"),
        (join("a", &[]), InvalidRequest, "SubscribedTopicNames must be set"),
        (beat("a", -2), InvalidRequest, "MemberEpoch is invalid."),
        (of("h", beat("a", 3)), GroupIdNotFound, "Share group h not found."),
        (of("h", beat("a", -1)), GroupIdNotFound, "Group h not found."),
        (join("b", &["t"]), GroupMaxSizeReached, "maximum capacity of 1 members"),
        (beat("b", -1), UnknownMemberId, "Member b is not a member of group g."),
        (beat("a", 4), FencedMemberEpoch, "greater member epoch (4)"),
        (beat("a", 1), FencedMemberEpoch, "does not match the previous member epoch (2)"),
    ] {
        let response = world.heartbeat(request);
        assert_eq!(response.error_code, error.code(), "{words}");
        assert!(response.error_message.unwrap().contains(words), "{words}");
    }
    assert_eq!((world.bench.log.len(), world.bench.machine.groups.len()), (written, 1));
}

#[test]
fn id_of_another_type_of_group_is_refused() {
    let classic = GroupRecord::Classic { group: GROUP.into(), value: Some(Default::default()) };
    let consumer = GroupRecord::Consumer { group: GROUP.into(), value: Some(Default::default()) };
    for record in [classic, consumer] {
        let mut world = World::with(GroupConfig::default(), &[("t", 1)]);
        world.bench.log.push(record);
        world.fail_over();
        let message = world.heartbeat(join("a", &["t"])).error_message;
        assert_eq!(message.as_deref(), Some("Group g is not a share group."));
        for request in [world.alter(&[("t", 0, 0)]), world.delete_offsets(&["t"])] {
            assert_eq!(world.errors(request).unwrap(), [GroupIdNotFound]);
        }
        let described = world.bench.machine.snapshot(vec![GROUP.into()]).describe_shares();
        assert_eq!(described[0].error_code, GroupIdNotFound.code());
    }
}

#[test]
fn other_protocols_do_not_take_over_even_an_empty_share_group() {
    let mut world = World::new(&[("t", 1)]);
    world.visit(&["t"]);
    let (bench, id) = (&mut world.bench, || Str::from(GROUP));
    let written = bench.log.len();
    let classic = JoinGroupRequest {
        group_id: id(),
        session_timeout_ms: 10_000,
        protocol_type: "consumer".into(),
        protocols: vec![JoinGroupRequestProtocol { name: "range".into(), ..Default::default() }],
        ..Default::default()
    };
    let consumer = ConsumerGroupHeartbeatRequest {
        group_id: id(),
        member_id: "m".into(),
        rebalance_timeout_ms: 1000,
        subscribed_topic_names: Some(Vec::new()),
        topic_partitions: Some(Vec::new()),
        ..Default::default()
    };
    let partitions = vec![Default::default()];
    let topics =
        vec![OffsetCommitRequestTopic { name: "t".into(), partitions, ..Default::default() }];
    let commit = OffsetCommitRequest { group_id: id(), topics, ..Default::default() };
    let delete = OffsetDeleteRequest { group_id: id(), topics: Vec::new() };
    let in_transaction = |it| Command::CommitInTransaction(it, ProducerIdAndEpoch::new(1, 0));
    let requests = [
        (bench.ask("client", 5, classic, Command::Join), InconsistentGroupProtocol),
        (bench.ask("client", 1, consumer, Command::ConsumerHeartbeat), GroupIdNotFound),
        (bench.ask("client", 9, commit.clone(), Command::CommitOffsets), GroupIdNotFound),
        (bench.ask("client", 9, commit, in_transaction), GroupIdNotFound),
        (bench.ask("client", 0, delete, Command::DeleteOffsets), GroupIdNotFound),
    ];
    for (request, expected) in requests {
        let error_code = match bench.response(request).unwrap() {
            GroupResponse::Join(it) => it.error_code,
            GroupResponse::ConsumerHeartbeat(it) => it.error_code,
            GroupResponse::OffsetsCommitted(it) => it.topics[0].partitions[0].error_code,
            GroupResponse::OffsetsDeleted(it) => it.error_code,
            other => panic!("{other:?}"),
        };
        assert_eq!(error_code, expected.code(), "{request:?}");
    }
    assert_eq!(bench.log.len(), written);
    let snapshot = bench.machine.snapshot(vec![id()]);
    let (classic, consumer) = (snapshot.describe_classic(6), snapshot.describe_consumers());
    assert_eq!(classic[0].error_message.as_deref(), Some("Group g is not a classic group."));
    assert_eq!(consumer[0].error_message.as_deref(), Some("Group g is not a consumer group."));
}
