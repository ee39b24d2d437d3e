//! The offsets of a streams group, and its conversions from and to a classic group.

use std::time::Duration;

use super::dialogues::two_members;
use super::world::*;
use crate::group::command::{Command, GroupResponse};
use crate::group::record::GroupRecord;
use crate::group::state::Group;
use ottla_protocol::messages::join_group::{JoinGroupRequest, JoinGroupRequestProtocol};
use ottla_protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use ottla_types::ErrorCode::{self, StaleMemberEpoch, UnknownMemberId};
use ottla_types::ProducerIdAndEpoch;

fn commit(world: &mut World, member: &str, epoch: i32, partition: i32, is_txn: bool) -> ErrorCode {
    let partitions =
        vec![OffsetCommitRequestPartition { partition_index: partition, ..Default::default() }];
    let topic_id = world.image.topic("in").unwrap().id.0;
    let body = OffsetCommitRequest {
        group_id: GROUP.into(),
        member_id: member.into(),
        generation_id_or_member_epoch: epoch,
        topics: vec![OffsetCommitRequestTopic { name: "in".into(), topic_id, partitions }],
        ..Default::default()
    };
    let response = world.call(9, body, |request| match is_txn {
        true => Command::CommitInTransaction(request, ProducerIdAndEpoch::new(1, 0)),
        false => Command::CommitOffsets(request),
    });
    let GroupResponse::OffsetsCommitted(response) = response else { panic!("{response:?}") };
    ErrorCode::from_code(response.topics[0].partitions[0].error_code).unwrap()
}

fn offsets(world: &World) -> usize {
    world.bench.machine.offsets.of(GROUP).count()
}

fn join_classic(world: &mut World, session_timeout_ms: i32) {
    let body = JoinGroupRequest {
        group_id: GROUP.into(),
        session_timeout_ms,
        rebalance_timeout_ms: 10_000,
        protocol_type: "consumer".into(),
        protocols: vec![JoinGroupRequestProtocol { name: "stream".into(), ..Default::default() }],
        ..Default::default()
    };
    world.bench.ask("client", 3, body, Command::Join);
}

#[test]
fn earlier_epoch_may_commit_only_for_tasks_that_the_member_has_had_since() {
    let mut world = two_members();
    world.says(beat("b", -1));
    assert_eq!(world.says(beat("a", 3)), "4 a0,1");
    for is_txn in [false, true] {
        for (member, epoch, partition, expected) in [
            ("a", 4, 1, ErrorCode::None),
            ("a", 2, 0, ErrorCode::None),
            ("a", 2, 1, StaleMemberEpoch),
            ("a", 3, 1, StaleMemberEpoch),
            ("a", 5, 0, StaleMemberEpoch),
            ("b", 3, 1, UnknownMemberId),
        ] {
            let error = commit(&mut world, member, epoch, partition, is_txn);
            assert_eq!(error, expected, "{member} in epoch {epoch}, partition {partition}");
        }
        world.fail_over();
    }
    assert_eq!(commit(&mut world, "", -1, 0, false), UnknownMemberId);
}

#[test]
fn empty_groups_convert_both_ways_and_keep_their_offsets() {
    let mut world = World::new(1);
    assert_eq!(commit(&mut world, "", -1, 0, false), ErrorCode::None);
    assert_eq!(world.says(join("a")), "2 a0");
    join_classic(&mut world, 10_000);
    assert_eq!(world.says(beat("a", -1)), "-1");
    join_classic(&mut world, 1);
    assert!(world.group().is_empty(), "a refused join converts nothing");
    join_classic(&mut world, 10_000);
    assert_eq!(world.says(join("a")), "GROUP_ID_NOT_FOUND");
    assert!(matches!(*world.bench.replayed().groups[GROUP], Group::Classic(_)));
    world.bench.pass(60 * SECOND);
    assert_eq!(world.says(join("a")), "2 a0");
    // Compaction leaves the offset, which now comes before any record of the group.
    world.bench.log.retain(|record| !matches!(record, GroupRecord::Classic { .. }));
    world.fail_over();
    assert_eq!((world.says(beat("a", 2)).as_str(), offsets(&world)), ("2", 1));
}

#[test]
fn only_an_empty_group_is_deleted_or_expires() {
    let week = Duration::from_secs(8 * 86_400);
    for deletes in [true, false] {
        let mut config = at_once();
        config.streams.session_timeout = 2 * week;
        let mut world = World::with(config, &[("in", 1), ("log", 1)]);
        world.says(join("a"));
        commit(&mut world, "a", 2, 0, false);
        let end = |world: &mut World| match deletes {
            true => drop(world.call(2, vec![GROUP.into()], Command::Delete)),
            false => world.bench.pass(week),
        };
        end(&mut world);
        assert_eq!((world.group().members.len(), offsets(&world)), (1, 1));
        world.says(beat("a", -1));
        world.bench.pass(week / 2);
        assert_eq!(offsets(&world), 1, "the retention begins when the group is empty");
        end(&mut world);
        assert!(world.bench.replayed().groups.is_empty() && offsets(&world) == 0);
    }
}
