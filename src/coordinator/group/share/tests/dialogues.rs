//! Members come and go. A response reads `epoch interval assignment`.

use super::world::*;
use crate::group::command::{Command, GroupResponse, ListFilter};
use ottla_metadata::{ConfigResource, MetadataRecord};
use ottla_protocol::Str;
use ottla_protocol::messages::share_group_heartbeat::ShareGroupHeartbeatRequest;

/// Member `a` reads both partitions of `t`, in epoch 3.
fn with_one_member() -> World {
    let mut world = World::new(&[("t", 2)]);
    assert_eq!(world.says(join("a", &["t"])), "2 50 nothing");
    assert_eq!(world.says(beat("a", 2)), "2 50");
    world.work();
    assert_eq!(world.says(beat("a", 2)), "3 5000 t:0,1");
    world
}

#[test]
fn first_member_gets_its_partitions_as_soon_as_they_have_state() {
    let mut world = with_one_member();
    assert_eq!(world.start_offsets("t"), [-1, -1]);
    let written = world.bench.log.len();
    assert_eq!(world.says(beat("a", 3)), "3 5000");
    assert_eq!(world.says(beat("a", 2)), "3 5000 t:0,1", "the response was lost");
    assert_eq!(world.says(join("a", &["t"])), "3 5000 t:0,1");
    assert_eq!(world.bench.log.len(), written);
}

#[test]
fn members_that_join_together_are_assigned_together_and_orphans_at_once() {
    let mut world = with_one_member();
    world.bench.pass(SECOND / 4);
    for member in ["b", "c", "d"] {
        assert_eq!(world.says(join(member, &["t"])), "3 750 nothing");
    }
    world.bench.pass(SECOND * 3 / 4);
    let heard = ["d", "c", "b", "a"].map(|member| world.says(beat(member, 3)));
    assert_eq!(heard, ["6 5000 t:1", "6 5000 t:1", "6 5000 t:0", "6 5000 t:0"]);
    world.says(beat("c", -1));
    assert_eq!(world.says(beat("a", 6)), "6 1000");
    world.says(beat("d", -1));
    assert_eq!(world.says(beat("b", 6)), "8 5000 t:1");
}

#[test]
fn gateway_gets_all_partitions_and_takes_none_from_consumers() {
    let mut world = with_one_member();
    let gateway = |request| ShareGroupHeartbeatRequest { is_gateway: true, ..request };
    world.bench.pass(SECOND);
    assert_eq!(world.says(gateway(join("http", &["t"]))), "4 5000 t:0,1");
    assert_eq!(world.says(beat("a", 3)), "4 5000");
    world.fail_over();
    assert_eq!(world.says(join("b", &["t"])), "5 5000 t:1");
    assert_eq!(world.says(beat("a", 4)), "5 5000 t:0");
    assert_eq!(world.says(gateway(beat("http", 4))), "5 5000");
}

/// The epochs are those that Kafka's own tests expect.
#[test]
fn topics_that_come_grow_and_go_raise_the_epoch_as_in_kafka() {
    for (mut world, step) in [(World::new(&[]), 1), (World::with(at_once(), &[]), 2)] {
        assert_eq!(world.says(join("a", &["t", "u"])), "2 5000 nothing");
        let mut epoch = 2;
        for (topic, count, assigned) in
            [("t", 1, "t:0"), ("u", 1, "t:0 u:0"), ("u", 2, "t:0 u:0,1")]
        {
            world.topic(topic, count);
            world.bench.pass(2 * SECOND);
            world.says(beat("a", epoch));
            world.work();
            assert_eq!(world.says(beat("a", epoch)), format!("{} 5000 {assigned}", epoch + step));
            epoch += step;
        }
        assert_eq!(world.start_offsets("u"), [-1, 0], "an added partition is read from its start");
        world.delete_topic("t");
        let expected = if step == 1 { "5 1000 u:0,1" } else { "9 5000 u:0,1" };
        assert_eq!(world.says(beat("a", epoch)), expected);
        assert_eq!(world.group().unwrap().partitions.topics().len(), 1);
    }
}

#[test]
fn topic_that_a_member_leaves_goes_at_once_and_keeps_its_state() {
    let mut world = with_one_member();
    assert_eq!(world.says(subscribe("a", 3, &["missing"])), "3 1000 nothing");
    world.bench.pass(SECOND);
    assert_eq!(world.says(beat("a", 3)), "4 5000");
    assert_eq!(world.says(subscribe("a", 4, &["t"])), "5 5000 t:0,1");
    assert!(world.next_job().is_none());
}

#[test]
fn silent_member_is_removed_after_the_groups_own_session_timeout() {
    let mut world = with_one_member();
    let (key, value) = ("share.session.timeout.ms".to_owned(), Some("50000".to_owned()));
    let resource = ConfigResource::Group(GROUP.to_owned());
    world.change(&[MetadataRecord::Config { resource, key, value }]);
    world.says(beat("a", 3));
    world.bench.pass(49 * SECOND);
    assert_eq!(world.group().unwrap().state_name(), "Stable");
    world.bench.pass(SECOND);
    assert_eq!(world.says(beat("a", 3)), "UNKNOWN_MEMBER_ID");
    world.bench.pass(30 * 86_400 * SECOND);
    assert_eq!(world.says(join("a", &["t"])), "5 5000 t:0,1", "the group does not expire");
}

#[test]
fn failover_keeps_members_and_finishes_an_initialisation_without_wiping_progress() {
    let mut world = with_one_member();
    world.fail_over();
    assert_eq!(world.says(beat("a", 3)), "3 5000");
    world.topic("t", 3);
    world.says(beat("a", 3));
    let job = world.next_job().unwrap();
    let unreported = world.carry_out(job, usize::MAX);
    let added = world.partition("t", 2);
    world.states.get_mut(&added).unwrap().1 = Some(7);
    world.fail_over();
    world.report(unreported);
    assert_eq!(world.says(beat("a", 4)), "4 50", "the old coordinator's job counts for nothing");
    world.work();
    assert_eq!(world.says(beat("a", 4)), "5 5000 t:0,1,2");
    assert_eq!(world.start_offsets("t"), [-1, -1, 7]);
    world.bench.pass(45 * SECOND);
    assert!(world.group().unwrap().is_empty());
}

#[test]
fn failed_initialisation_is_repeated_with_the_same_start_for_all_partitions() {
    let mut world = World::new(&[("t", 3)]);
    world.says(join("a", &["t"]));
    world.work_partly(2);
    assert_eq!(world.says(beat("a", 2)), "2 50");
    assert!(world.next_job().is_none());
    world.bench.pass(SECOND);
    assert_eq!(world.says(beat("a", 2)), "2 250");
    world.work();
    assert_eq!(world.says(beat("a", 2)), "3 5000 t:0,1,2");
    assert_eq!(world.start_offsets("t"), [-1, -1, -1]);
}

#[test]
fn group_is_listed_and_described_as_a_share_group() {
    let mut world = with_one_member();
    world.says(ShareGroupHeartbeatRequest { rack_id: Some("east".into()), ..beat("a", 3) });
    world.says(beat("a", 3));
    for (kind, count) in [("Share", 1), ("consumer", 0)] {
        let filter = ListFilter { states: vec!["stable".into()], types: vec![kind.into()] };
        let request = world.bench.ask("client", 5, filter, Command::List);
        let Some(GroupResponse::Listed(listed)) = world.bench.response(request) else { panic!() };
        assert_eq!(listed.iter().filter(|it| it.protocol_type == "share").count(), count);
    }
    let snapshot = world.bench.machine.snapshot(vec![Str::from(GROUP), Str::from("other")]);
    let [group, other] = &snapshot.describe_shares()[..] else { panic!() };
    assert_eq!(
        (group.group_epoch, group.assignment_epoch, &*group.assignor_name),
        (3, 3, "simple")
    );
    let [member] = &group.members[..] else { panic!() };
    assert_eq!((member.rack_id.as_deref(), &*member.client_id), (Some("east"), "client"));
    assert_eq!(member.assignment.topic_partitions[0].partitions, [0, 1]);
    assert_eq!(other.error_message.as_deref(), Some("Group other not found."));
    assert_eq!(snapshot.share_partitions()[0].partitions, [0, 1]);
}
