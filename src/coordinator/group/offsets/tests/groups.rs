//! The effect of a classic group's state on its offsets.

use std::time::Duration;

use super::*;
use crate::group::GroupConfig;
use crate::group::ids::GroupId;
use crate::group::record::GroupRecord;
use crate::group::stored::{GroupMetadataValue, StoredMember};
use ottla_protocol::consumer_protocol::{ConsumerProtocolSubscription, encode_versioned};
use ottla_protocol::messages::join_group::{JoinGroupRequest, JoinGroupRequestProtocol};
use ottla_types::ErrorCode;

const RETENTION: Duration = Duration::from_secs(7 * 24 * 3600);
const DAY: Duration = Duration::from_secs(24 * 3600);

/// Stores group `g`, with a member that subscribes to `t`, or Empty since `START`.
pub(super) fn store(bench: &mut Bench, protocol_type: &str, has_member: bool) {
    let subscription =
        ConsumerProtocolSubscription { topics: vec!["t".into()], ..Default::default() };
    let member = StoredMember {
        member_id: "m".into(),
        client_id: "c".into(),
        client_host: "/h".into(),
        rebalance_timeout: 1_000,
        session_timeout: 1_000,
        subscription: encode_versioned(&subscription, 0).unwrap(),
        ..StoredMember::default()
    };
    let value = GroupMetadataValue {
        protocol_type: protocol_type.into(),
        generation: 4,
        protocol: has_member.then(|| "range".into()),
        leader: has_member.then(|| "m".into()),
        current_state_timestamp: START.0,
        members: has_member.then_some(member).into_iter().collect(),
    };
    let record = GroupRecord::Classic { group: GroupId::from("g"), value: Some(value) };
    bench.log.push(GroupMachine::encode(&record));
    bench.machine.apply(&record);
}

fn by_member(topic: &str, partitions: &[i32]) -> OffsetCommitRequest {
    let body = commit("g", topic, partitions, 5);
    OffsetCommitRequest { generation_id_or_member_epoch: 4, member_id: "m".into(), ..body }
}

fn left(bench: &Bench) -> Vec<String> {
    bench.offsets().into_iter().map(|(_, partition, _)| partition).collect()
}

#[test]
fn offset_commit_checks_member_id_and_generation() {
    let table = [
        ("m", 4, ErrorCode::None),
        ("m", 3, ErrorCode::IllegalGeneration),
        ("x", 4, ErrorCode::UnknownMemberId),
        ("", -1, ErrorCode::UnknownMemberId),
    ];
    for (member, generation, expected) in table {
        let mut bench = Bench::new(GroupConfig::default());
        store(&mut bench, "consumer", true);
        let mut body = by_member("t", &[0, 1]);
        body.member_id = member.into();
        body.generation_id_or_member_epoch = generation;
        let response = bench.commit(9, body);
        let codes: Vec<_> = response.topics[0].partitions.iter().map(|p| p.error_code).collect();
        assert_eq!(codes, [expected.code(); 2], "{member} {generation}");
        assert_eq!(bench.offsets().is_empty(), expected != ErrorCode::None);
    }
}

#[test]
fn offsets_of_subscribed_topics_neither_expire_nor_can_be_deleted() {
    let mut bench = Bench::new(GroupConfig::default());
    store(&mut bench, "consumer", true);
    bench.commit(9, by_member("t", &[0]));
    bench.commit(9, by_member("u", &[0]));
    bench.pass(DAY);
    bench.commit(9, by_member("u", &[1]));
    bench.pass(RETENTION - DAY);
    // The commits restarted the member's session, which is not tested here.
    store(&mut bench, "consumer", true);
    bench.run(Command::Tick);
    assert_eq!(left(&bench), ["t-0", "u-1"]);

    let response = bench.delete(delete("g", "t", &[0]));
    let subscribed = ErrorCode::GroupSubscribedToTopic.code();
    assert_eq!(response.error_code, 0);
    assert_eq!(response.topics[0].partitions[0].error_code, subscribed);
    let response = bench.delete(delete("g", "u", &[1]));
    assert_eq!(response.topics[0].partitions[0].error_code, 0);
    assert_eq!(left(&bench), ["t-0"]);
}

#[test]
fn active_non_consumer_group_keeps_all_offsets() {
    let mut bench = Bench::new(GroupConfig::default());
    store(&mut bench, "connect", true);
    bench.commit(9, by_member("u", &[0]));
    bench.pass(RETENTION * 2);
    store(&mut bench, "connect", true);
    bench.run(Command::Tick);
    assert_eq!(left(&bench), ["u-0"]);
    let response = bench.delete(delete("g", "u", &[0]));
    assert_eq!(response.error_code, ErrorCode::NonEmptyGroup.code());
    assert_eq!(response.topics, []);
}

#[test]
fn empty_group_expires_with_all_its_offsets_at_once() {
    let mut bench = Bench::new(GroupConfig::default());
    store(&mut bench, "consumer", false);
    bench.commit(9, commit("g", "t", &[0], 5));
    bench.pass(DAY);
    // A commit from outside the group: the group's time still counts.
    bench.commit(9, commit("g", "u", &[0], 5));
    bench.pass(RETENTION - DAY - Duration::from_millis(1));
    bench.tick();
    assert_eq!(left(&bench), ["t-0", "u-0"]);
    bench.pass(Duration::from_secs(600));
    bench.tick();
    assert_eq!(left(&bench), [""; 0]);
    assert!(bench.machine.groups.is_empty());
    assert!(bench.replayed().groups.is_empty());
}

#[test]
fn empty_group_without_offsets_is_removed_by_the_next_retention_check() {
    let mut bench = Bench::new(GroupConfig::default());
    store(&mut bench, "consumer", false);
    bench.commit(9, commit("simple", "t", &[0], 5));
    bench.delete(delete("simple", "t", &[0]));
    assert_eq!(bench.machine.groups.len(), 2);
    bench.pass(Duration::from_secs(600));
    bench.tick();
    assert!(bench.machine.groups.is_empty());
    assert!(bench.replayed().groups.is_empty());
}

/// A group that only ever gave out a member id still holds offsets.
#[test]
fn group_with_only_offsets_survives_offset_delete_and_a_new_commit() {
    let mut bench = Bench::new(GroupConfig::default());
    let join = JoinGroupRequest {
        group_id: "g".into(),
        protocol_type: "consumer".into(),
        protocols: vec![JoinGroupRequestProtocol { name: "range".into(), ..Default::default() }],
        session_timeout_ms: 10_000,
        ..JoinGroupRequest::default()
    };
    bench.ask(9, join, Command::Join);
    bench.commit(9, commit("g", "t", &[0], 5));
    bench.pass(Duration::from_secs(10));
    bench.tick();
    bench.delete(delete("g", "t", &[0]));
    bench.commit(9, commit("g", "t", &[0], 6));
    assert_eq!(bench.offsets().len(), 1);
    assert!(bench.machine.groups.contains_key("g"));
}
