//! The hosts for interactive queries.

use crate::group::streams::endpoints::partitions_by_endpoint;
use crate::group::streams::tests::world::{World, at_once, beat, join, owning};
use ottla_protocol::messages::streams_group_heartbeat::{
    StreamsEndpoint, StreamsGroupHeartbeatRequest, StreamsTopicPartitions,
};

/// The first letter of the member names its host too.
fn join_with_endpoint(member: &str) -> StreamsGroupHeartbeatRequest {
    let user_endpoint = Some(StreamsEndpoint { host: member[..1].into(), port: 80 });
    StreamsGroupHeartbeatRequest { user_endpoint, ..join(member) }
}

/// For each host, its active partitions and those of its copies.
fn hosts(world: &World) -> Vec<String> {
    let text = |lists: &[StreamsTopicPartitions]| -> String {
        lists.iter().map(|list| format!(" {}{:?}", list.topic, list.partitions)).collect()
    };
    let entries = partitions_by_endpoint(world.group(), &world.image).into_iter().map(|entry| {
        let (active, copies) = (text(&entry.active_partitions), text(&entry.standby_partitions));
        format!("{}:{active} /{copies}", entry.user_endpoint.host)
    });
    entries.collect()
}

/// The member says that it has the tasks that it was sent.
fn acknowledge(world: &mut World, member: &str) {
    let current = &world.group().members[member].current;
    let [active, standby] = [&current.assigned.active, &current.assigned.standby]
        .map(|tasks| tasks.iter().map(|task| task.partition).collect::<Vec<_>>());
    let request = owning(member, current.epoch, [&active, &standby, &[]]);
    assert_eq!(world.heartbeat(request).error_code, 0);
}

#[test]
fn the_threads_of_an_instance_share_one_entry() {
    let mut world = World::new(4);
    world.heartbeat(join_with_endpoint("a1"));
    world.heartbeat(join_with_endpoint("a2"));
    for member in ["a1", "a1", "a2"] {
        acknowledge(&mut world, member);
    }
    assert_eq!(world.group().members["a2"].current.assigned.active.len(), 2);
    assert_eq!(hosts(&world), ["a: in[0, 1, 2, 3] /"]);
}

#[test]
fn a_partition_has_one_active_host_at_every_step_of_its_move() {
    let mut world = World::new(2);
    world.set("streams.num.standby.replicas", "1");
    world.heartbeat(join_with_endpoint("a"));
    world.heartbeat(join_with_endpoint("b"));
    let moving = world.group().members["b"].target.as_ref().unwrap().active.first().unwrap();
    let (moves, stays) = (moving.partition, 1 - moving.partition);
    let before = ["a: in[0, 1] /".to_owned(), format!("b: / in[{stays}]")];
    assert_eq!(hosts(&world), before);
    // The old owner is sent the task as a standby, and may still be running it.
    acknowledge(&mut world, "a");
    assert_eq!(hosts(&world), before);
    let after = [format!("a: in[{stays}] / in[{moves}]"), format!("b: in[{moves}] / in[{stays}]")];
    for member in ["a", "b"] {
        acknowledge(&mut world, member);
        assert_eq!(hosts(&world), after, "after {member}");
    }
}

#[test]
fn only_partitions_that_exist_are_listed_and_only_members_with_endpoints() {
    let mut world = World::with(at_once(), &[("in", 3), ("few", 1), ("log", 3)]);
    for mut request in [join_with_endpoint("a"), join("b")] {
        request.topology.as_mut().unwrap().subtopologies[0].source_topics.push("few".into());
        assert_eq!(world.heartbeat(request).error_code, 0);
    }
    assert_eq!(hosts(&world), ["a: few[0] in[0, 1, 2] /"]);
}

#[test]
fn a_member_gets_the_hosts_when_they_have_changed_also_from_a_new_coordinator() {
    let mut world = World::new(2);
    let joined = world.heartbeat(join_with_endpoint("a"));
    assert_eq!(joined.partitions_by_user_endpoint.map(|hosts| hosts.len()), Some(1));
    let endpoint_information_epoch = joined.endpoint_information_epoch;
    let again = StreamsGroupHeartbeatRequest {
        endpoint_information_epoch,
        ..beat("a", joined.member_epoch)
    };
    world.fail_over();
    assert_eq!(world.heartbeat(again.clone()).partitions_by_user_endpoint, None);
    world.heartbeat(join_with_endpoint("b"));
    world.fail_over();
    assert_eq!(
        world.heartbeat(again).partitions_by_user_endpoint.map(|hosts| hosts.len()),
        Some(2)
    );
}
