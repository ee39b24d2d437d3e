//! StreamsGroupDescribe, and the descriptions of topologies that it returns.

use crate::group::command::{Command, GroupResponse, StreamsCommand};
use crate::group::streams::member::key_value;
use crate::group::streams::tests::world::{
    GROUP, SECOND, World, at_once, beat, join, join_reporting, reporting, topology,
};
use ottla_protocol::Estimate;
use ottla_protocol::messages::streams_group_describe::DescribedStreamsGroup as Described;
use ottla_protocol::messages::streams_group_heartbeat::{
    StreamsGroupHeartbeatRequest as Heartbeat, StreamsTaskOffset, StreamsTopology,
};
use ottla_protocol::messages::streams_group_topology_description_update::{
    StreamsGroupTopologyDescriptionUpdateRequest as Update, TopologyDescription,
    TopologyDescriptionGlobalStore, TopologyDescriptionNode, TopologyDescriptionSubtopology,
};
use ottla_types::ErrorCode;

fn describe(world: &mut World, id: &str, with_description: bool) -> Described {
    match world.call(1, vec![id.into()], Command::Describe) {
        GroupResponse::Described(groups) => groups.describe_streams(with_description).remove(0),
        other => panic!("{other:?}"),
    }
}

/// Asserts that there is one problem for each of `parts`, which contains it.
#[track_caller]
fn assert_problems(world: &mut World, parts: &[&str]) {
    let problems = describe(world, GROUP, false).problems;
    let has_all = problems.iter().zip(parts).all(|(problem, part)| problem.contains(part));
    assert!(has_all && problems.len() == parts.len(), "{problems:?}");
}

fn description(world: &mut World) -> (i8, Option<TopologyDescription>) {
    let described = describe(world, GROUP, true);
    (described.topology_description_status, described.topology_description)
}

/// Member `a` describes so many processors of this name.
fn processors(name: &str, count: usize) -> Update {
    let node_type = TopologyDescriptionNode::PROCESSOR;
    let node = TopologyDescriptionNode { name: name.into(), node_type, ..Default::default() };
    let only =
        TopologyDescriptionSubtopology { subtopology_id: "0".into(), nodes: vec![node; count] };
    Update {
        group_id: GROUP.into(),
        member_id: "a".into(),
        topology_epoch: 0,
        topology_description: TopologyDescription {
            subtopologies: vec![only],
            ..Default::default()
        },
    }
}

fn update(world: &mut World, body: Update) -> ErrorCode {
    match world.call(0, body, |request| StreamsCommand::UpdateDescription(request).into()) {
        GroupResponse::DescriptionUpdated(it) => ErrorCode::from_code(it.error_code).unwrap(),
        other => panic!("{other:?}"),
    }
}

fn is_requested(world: &mut World, request: Heartbeat) -> bool {
    let response = world.heartbeat(request);
    assert_eq!(response.error_code, 0);
    response.topology_description_required
}

fn join_at_epoch(member: &str, epoch: i32) -> Heartbeat {
    Heartbeat { topology: Some(StreamsTopology { epoch, ..topology("in") }), ..join(member) }
}

#[test]
fn a_group_is_described_with_its_topology_and_its_warm_ups() {
    let mut world = World::new(2);
    let client_tags = vec![key_value("zone", "x")];
    world.heartbeat(join_reporting("a"));
    let joined = world
        .heartbeat(Heartbeat { client_tags: Some(client_tags.clone()), ..join_reporting("b") });
    let warmup = joined.warmup_tasks.unwrap();
    let partition = warmup[0].partitions[0];
    world.measure(&[90_000, 90_000]);
    world.heartbeat(reporting(beat("b", 3), &[(partition, 5, i64::MAX)]));
    let group = describe(&mut world, GROUP, false);
    assert_eq!(
        (&*group.group_state, group.group_epoch, group.assignment_epoch),
        ("Reconciling", 3, 3)
    );
    assert_eq!((group.assignor_name, group.problems), (Some("sticky".into()), Vec::new()));
    let subtopologies = group.topology.unwrap().subtopologies.unwrap();
    assert_eq!(subtopologies[0].state_changelog_topics[0].partitions, 2);
    let [a, b] = &group.members[..] else { panic!() };
    assert_eq!((a.member_epoch, &a.assignment.active_tasks[0].partitions), (2, &vec![0, 1]));
    assert_eq!((&*b.process_id, &b.client_tags), ("b", &client_tags));
    assert_eq!([&b.assignment.warmup_tasks, &b.target_assignment.warmup_tasks], [&warmup; 2]);
    let at = |offset| vec![StreamsTaskOffset { subtopology_id: "0".into(), partition, offset }];
    assert_eq!((&b.task_offsets, &b.task_end_offsets), (&at(5), &at(90_000)));
    let unknown = describe(&mut world, "other", true);
    assert_eq!(unknown.error_code, ErrorCode::GroupIdNotFound.code());
    assert_eq!(unknown.error_message, Some("Group other not found.".into()));
}

#[test]
fn problems_with_topics_follow_the_cluster_also_after_the_members_have_given_up() {
    let mut world = World::with(at_once(), &[]);
    world.heartbeat(join("a"));
    world.heartbeat(beat("a", -1));
    world.fail_over();
    assert_problems(&mut world, &["The source topic in does not exist. Create it"]);
    let topology = describe(&mut world, GROUP, false).topology.unwrap();
    assert_eq!(topology.subtopologies.unwrap()[0].state_changelog_topics[0].name, "log");
    world.topic("in", 2);
    assert_problems(&mut world, &[]);
    world.heartbeat(join("a"));
    assert_problems(&mut world, &["do not exist yet: log."]);
    world.topic("log", 2);
    assert_problems(&mut world, &[]);
    world.topic("in", 3);
    assert_problems(&mut world, &["log has 2 partitions, but the topics before it call for 3"]);
}

#[test]
fn problems_with_members_are_named() {
    let mut world = World::new(2);
    world.set("streams.num.standby.replicas", "1");
    world.set("streams.rack.aware.assignment.tags", "zone");
    let tagged = |request| Heartbeat { client_tags: Some(vec![key_value("zone", "x")]), ..request };
    world.heartbeat(tagged(join_at_epoch("a1", 1)));
    world.heartbeat(tagged(join_at_epoch("a2", 1)));
    assert_problems(&mut world, &["takes 2 instances, and the group has 1"]);
    world.heartbeat(Heartbeat { shutdown_application: true, ..join_at_epoch("b", 0) });
    let other = StreamsTopology { epoch: 1, ..topology("orders") };
    world.heartbeat(Heartbeat { topology: Some(other), ..join("c") });
    let parts = ["Member b met", "it reads topic orders", "the group's epoch 1", "client.tag.zone"];
    assert_problems(&mut world, &parts);
}

#[test]
fn a_description_is_stored_until_the_topology_changes() {
    let mut world = World::new(1);
    assert!(is_requested(&mut world, join("a")));
    assert_eq!(description(&mut world), (Described::DESCRIPTION_NOT_STORED, None));
    assert_eq!(update(&mut world, processors("p", 2)), ErrorCode::None);
    world.fail_over();
    assert!(!is_requested(&mut world, beat("a", 2)));
    let available = |name| Some(processors(name, 2).topology_description);
    assert_eq!(description(&mut world), (Described::DESCRIPTION_AVAILABLE, available("p")));
    let without = describe(&mut world, GROUP, false);
    assert_eq!((without.topology_description_status, without.topology_description), (0, None));
    // A new version of the application may have the same topics.
    world.heartbeat(beat("a", -1));
    assert!(is_requested(&mut world, join("a")));
    assert_eq!(update(&mut world, processors("q", 2)), ErrorCode::None);
    assert_eq!(description(&mut world).1, available("q"));
    assert!(!is_requested(&mut world, join("a")));
    world.heartbeat(beat("a", -1));
    assert!(is_requested(&mut world, join_at_epoch("a", 1)));
    assert_eq!(description(&mut world), (Described::DESCRIPTION_NOT_STORED, None));
}

#[test]
fn a_description_is_requested_less_and_less_often_and_not_from_stale_members() {
    let mut world = World::new(1);
    assert!(is_requested(&mut world, join_at_epoch("a", 1)));
    let steps = (1..=8).filter(|_| {
        world.bench.pass(30 * SECOND);
        assert!(!is_requested(&mut world, join_at_epoch("b", 0)));
        is_requested(&mut world, join_at_epoch("a", 1))
    });
    assert_eq!(steps.collect::<Vec<_>>(), [1, 3, 7]);
}

#[test]
fn a_description_that_is_too_large_is_not_requested_again() {
    let mut world = World::new(1);
    world.heartbeat(join("a"));
    let name = "p".repeat(10_000);
    assert_eq!(update(&mut world, processors(&name, 90)), ErrorCode::None);
    let mut size = Estimate::default();
    world.bench.machine.estimate_description(GROUP, &mut size);
    assert!(size.is_large());
    let refused = update(&mut world, processors(&name, 100));
    assert_eq!(refused, ErrorCode::StreamsTopologyDescriptionUpdateFailed);
    assert_eq!(description(&mut world), (Described::DESCRIPTION_NOT_STORED, None));
    assert!(!is_requested(&mut world, beat("a", 2)));
}

#[test]
fn wrong_descriptions_are_refused() {
    fn node(of: &mut Update) -> &mut TopologyDescriptionNode {
        &mut of.topology_description.subtopologies[0].nodes[0]
    }
    fn add_store_without_source(to: &mut Update) {
        let (source, processor) = (node(to).clone(), node(to).clone());
        let store = TopologyDescriptionGlobalStore { source, processor };
        to.topology_description.global_stores.push(store);
    }
    type Change = fn(&mut Update);
    let table: [(Change, ErrorCode); 8] = [
        (|it| it.group_id = "".into(), ErrorCode::InvalidRequest),
        (|it| it.member_id = "".into(), ErrorCode::InvalidRequest),
        (|it| it.group_id = "other".into(), ErrorCode::GroupIdNotFound),
        (|it| it.member_id = "b".into(), ErrorCode::UnknownMemberId),
        (|it| it.topology_epoch = 42, ErrorCode::InvalidRequest),
        (|it| node(it).node_type = 4, ErrorCode::InvalidRequest),
        (|it| node(it).stores.push("s".repeat(1 << 15).into()), ErrorCode::InvalidRequest),
        (add_store_without_source, ErrorCode::InvalidRequest),
    ];
    let mut world = World::new(1);
    world.heartbeat(join("a"));
    for (row, (change, error)) in table.into_iter().enumerate() {
        let mut body = processors("p", 1);
        change(&mut body);
        assert_eq!(update(&mut world, body), error, "row {row}");
    }
    assert_eq!(description(&mut world), (Described::DESCRIPTION_NOT_STORED, None));
}

#[test]
fn descriptions_can_be_switched_off() {
    let mut config = at_once();
    config.streams.stores_descriptions = false;
    let mut world = World::with(config, &[("in", 1), ("log", 1)]);
    assert!(!is_requested(&mut world, join("a")));
    assert_eq!(update(&mut world, processors("p", 1)), ErrorCode::UnsupportedVersion);
    assert_eq!(description(&mut world), (Described::DESCRIPTION_NOT_STORED, None));
}
