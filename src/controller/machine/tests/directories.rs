//! Data directories that fail and come back, or are cordoned, and the placement of replicas (KIP-858,
//! KIP-1066).

use super::*;
use ottla_types::{DirectoryId, LeaderEpoch, TopicId};

/// Returns brokers 1 to 3, each with two directories.
fn two_each() -> World {
    let mut world = World::of(0);
    for node in 1..=3 {
        restart(&mut world, node, &[directory(node), second(node)], false);
    }
    world
}

/// Registers another process of the broker, after an unclean end, with these directories, and
/// unfences it.
fn restart(world: &mut World, node: i32, directories: &[DirectoryId], has_offline: bool) {
    world.liveness.live.remove(&NodeId(node));
    let directories: Vec<_> = directories.iter().map(|id| (*id, PreviousRun::Unclean)).collect();
    let incarnation = u128::from(world.decisions) + 1;
    let reply = world.register_without(node, incarnation, &directories, has_offline);
    assert!(matches!(reply, Reply::Registered { .. }), "{reply:?}");
    world.unfence(node);
}

fn fail(world: &mut World, node: i32, directory: DirectoryId) {
    let (node_id, broker_epoch) = (NodeId(node), world.epoch(node));
    let directories = vec![directory];
    let command = Command::DirectoriesOffline { node_id, broker_epoch, directories };
    assert_eq!(world.run(command), Reply::Done);
}

fn assign(world: &mut World, node: i32, directory: DirectoryId) {
    let (node_id, broker_epoch) = (NodeId(node), world.epoch(node));
    let topic_id = world.image.topic("t").unwrap().id;
    let replica = AssignedDirectory { topic_id, partition: PartitionId(0), directory };
    let unknown = AssignedDirectory { topic_id: TopicId::ZERO, ..replica };
    let replicas = vec![unknown, replica];
    let command = Command::AssignDirectories { node_id, broker_epoch, replicas };
    assert_eq!(world.run(command), Reply::Done);
}

fn lies_in(world: &World, node: i32) -> DirectoryId {
    world.partition().directory_of(NodeId(node)).unwrap()
}

#[test]
fn new_replicas_go_to_the_directory_with_the_fewest() {
    let mut world = two_each();
    let topic = |name: &str, count| NewTopic {
        name: name.into(),
        num_partitions: count,
        replication_factor: 3,
        assignments: Vec::new(),
        configs: Vec::new(),
    };
    let topics = vec![topic("a", 1), topic("b", 3)];
    world.run(Command::CreateTopics { topics, validate_only: false });
    let grown = NewPartitions { topic: "a".into(), count: 6, assignments: None };
    world.run(Command::CreatePartitions { topics: vec![grown], validate_only: false });
    let held = |world: &World, directory| {
        let all = world.image.partitions();
        all.filter(|(_, _, partition)| partition.directories.contains(&directory)).count()
    };
    for node in 1..=3 {
        assert_eq!(held(&world, directory(node)), 5, "node {node}");
        assert_eq!(held(&world, second(node)), 4, "node {node}");
    }
    fail(&mut world, 2, directory(2));
    world.run(Command::CreateTopics { topics: vec![topic("c", 2)], validate_only: false });
    assert_eq!(held(&world, directory(2)), 5, "nothing new goes to what is offline");
    assert_eq!(held(&world, second(2)), 6);
}

#[test]
fn a_failed_directory_leaves_the_isrs_and_leads_no_more() {
    let mut world = two_each().with_topic();
    assert_eq!(lies_in(&world, 1), directory(1));
    let records = world.records.len();
    fail(&mut world, 1, second(1));
    assert_eq!(world.state(), (1, vec![1, 2, 3], vec![], vec![]), "nothing lies there");
    fail(&mut world, 1, directory(1));
    assert_eq!(world.state(), (2, vec![2, 3], vec![], vec![]));
    let seen = world.records.len();
    assert!(seen > records);
    fail(&mut world, 1, directory(1));
    assert_eq!(world.records.len(), seen, "told twice");
    let broker = world.image.broker(NodeId(1)).unwrap();
    assert!(!broker.fenced && broker.has_offline_directories && broker.directories.is_empty());
    assert_eq!(world.image.offline_replicas(world.partition()).collect::<Vec<_>>(), [NodeId(1)]);
    let item = world.item(&[1, 2, 3]);
    assert_eq!(world.alter_as(2, item), ErrorCode::IneligibleReplica);
    world.fence(2);
    world.fence(3);
    assert_eq!(world.state().0, -1, "what is offline is never elected");
    world.pass(Duration::from_secs(60));
    assert_eq!(world.state().0, -1);
}

fn leave(world: &mut World, node: i32, directory: DirectoryId) {
    let (node_id, broker_epoch) = (NodeId(node), world.epoch(node));
    let directories = vec![directory];
    let command = Command::LeaveIsrs { node_id, broker_epoch, directories };
    assert_eq!(world.run(command), Reply::Done);
}

#[test]
fn a_full_directory_leaves_the_isrs_that_others_are_in() {
    let mut world = two_each().with_topic();
    leave(&mut world, 1, second(1));
    assert_eq!(world.state(), (1, vec![1, 2, 3], vec![], vec![]), "nothing lies there");
    leave(&mut world, 1, directory(1));
    assert_eq!(world.state(), (2, vec![2, 3], vec![], vec![]));
    let events = world.image.timeline.newest_first().map(|event| event.to_string());
    let expected = "t-0: leader 1 → 2, because the disk of broker 1 is full; epoch 0 → 1";
    assert!(events.into_iter().any(|it| it == expected));
    leave(&mut world, 2, directory(2));
    assert_eq!(world.state(), (3, vec![3], vec![2], vec![]), "2 has all that is committed");
    leave(&mut world, 3, directory(3));
    assert_eq!(world.state(), (3, vec![3], vec![2], vec![]), "who is alone leads on");
    world.set_isr(&[1, 3]);
    leave(&mut world, 3, directory(3));
    assert_eq!(world.state(), (1, vec![1], vec![3], vec![]), "1 has caught up from it");
}

#[test]
fn directory_failure_with_a_stale_broker_epoch_is_refused() {
    let mut world = two_each();
    let (node_id, directories) = (NodeId(1), vec![directory(1)]);
    let broker_epoch = BrokerEpoch(99);
    let reply = world.run(Command::DirectoriesOffline { node_id, broker_epoch, directories });
    assert!(matches!(reply, Reply::Refused(r) if r.code == ErrorCode::StaleBrokerEpoch));
    let replicas = Vec::new();
    let reply = world.run(Command::AssignDirectories { node_id, broker_epoch, replicas });
    assert!(matches!(reply, Reply::Refused(r) if r.code == ErrorCode::StaleBrokerEpoch));
}

#[test]
fn a_replica_waits_for_a_directory_that_is_offline_and_not_for_one_that_is_gone() {
    for is_offline in [true, false] {
        let mut world = two_each().with_topic();
        restart(&mut world, 1, &[second(1)], is_offline);
        assert_eq!(world.state().1, [2, 3]);
        let expected = if is_offline { directory(1) } else { second(1) };
        assert_eq!(lies_in(&world, 1), expected, "offline: {is_offline}");
        restart(&mut world, 1, &[directory(1), second(1)], false);
        assert_eq!(lies_in(&world, 1), expected, "it comes back");
        world.set_isr(&[1, 2, 3]);
    }
}

#[test]
fn an_unclean_recovery_waits_for_a_directory_that_is_offline() {
    for is_offline in [true, false] {
        let mut world = two_each();
        world.create(&[1, 2], &[("min.insync.replicas", "2")]);
        fail(&mut world, 1, directory(1));
        assert_eq!(world.state(), (2, vec![2], vec![], vec![1]));
        restart(&mut world, 2, &[directory(2), second(2)], false);
        assert_eq!(world.state(), (-1, vec![], vec![], vec![1, 2]));
        restart(&mut world, 1, &[second(1)], is_offline);
        for (node, directory, last_epoch, end) in [(1, second(1), -1, 0), (2, directory(2), 0, 3)] {
            let log = LogEnd {
                topic_id: world.image.topic("t").unwrap().id,
                partition: PartitionId(0),
                directory,
                last_epoch: LeaderEpoch(last_epoch),
                log_end: Offset(end),
            };
            let (node_id, broker_epoch) = (NodeId(node), world.epoch(node));
            world.run(Command::ReportLogEnds { node_id, broker_epoch, logs: vec![log] });
        }
        assert_eq!(world.state().0, if is_offline { -1 } else { 2 }, "offline: {is_offline}");
    }
}

#[test]
fn assign_replicas_to_dirs_records_the_actual_directory() {
    let mut world = two_each().with_topic();
    let before = world.partition().clone();
    assign(&mut world, 2, second(2));
    assert_eq!(lies_in(&world, 2), second(2));
    let after = world.partition();
    assert_eq!((&after.isr, after.leader_epoch), (&before.isr, before.leader_epoch));
    assert_eq!(after.partition_epoch, before.partition_epoch.next());
    assign(&mut world, 2, second(2));
    assert_eq!(world.partition().partition_epoch, before.partition_epoch.next(), "told twice");

    fail(&mut world, 2, directory(2));
    assert_eq!(world.state().1, [1, 2, 3], "it had moved away");
    assign(&mut world, 2, directory(2));
    assert_eq!(world.state().1, [1, 3], "it lies in a directory that is offline");
}

fn cordon(world: &mut World, node: i32, directories: &[DirectoryId]) -> Reply {
    let (node_id, broker_epoch) = (NodeId(node), world.epoch(node));
    let directories = directories.to_vec();
    world.run(Command::CordonDirectories { node_id, broker_epoch, directories })
}

/// Creates a topic of one partition with as many replicas, and returns the directories that they are in.
fn place(world: &mut World, factor: i16) -> Result<Vec<DirectoryId>, ControllerRefusal> {
    let name = format!("new-{}", world.image.topics.len());
    let topic = NewTopic {
        name: name.clone(),
        num_partitions: 1,
        replication_factor: factor,
        assignments: Vec::new(),
        configs: Vec::new(),
    };
    let reply = world.run(Command::CreateTopics { topics: vec![topic], validate_only: false });
    let Reply::CreatedTopics(created) = reply else { panic!("{reply:?}") };
    created[0].result.clone()?;
    Ok(world.image.partition(&TopicPartition::new(&*name, 0)).unwrap().directories.clone())
}

#[test]
fn new_replicas_avoid_a_cordoned_directory() {
    let mut world = two_each().with_topic();
    let before = world.partition().clone();
    assert_eq!(cordon(&mut world, 1, &[directory(1)]), Reply::Done);
    assert_eq!(*world.partition(), before, "what is there stays");
    for _ in 0..5 {
        assert!(place(&mut world, 3).unwrap().contains(&second(1)));
    }
    let seen = world.records.len();
    assert_eq!(cordon(&mut world, 1, &[directory(1)]), Reply::Done);
    assert_eq!(world.records.len(), seen, "told twice");

    assert_eq!(cordon(&mut world, 1, &[directory(1), second(1)]), Reply::Done);
    assert_eq!(*world.partition(), before);
    for _ in 0..5 {
        let placed = place(&mut world, 2).unwrap();
        assert!(!placed.contains(&directory(1)) && !placed.contains(&second(1)), "{placed:?}");
    }
    let refused = place(&mut world, 3).unwrap_err();
    assert_eq!(refused.code, ErrorCode::InvalidReplicationFactor);
    assert!(refused.message.contains("all their log directories cordoned"), "{refused}");
    for node in 2..=3 {
        cordon(&mut world, node, &[directory(node), second(node)]);
    }
    let refused = place(&mut world, 1).unwrap_err();
    assert!(refused.message.ends_with("or have all their log directories cordoned."), "{refused}");
    assert_eq!(cordon(&mut world, 2, &[directory(2)]), Reply::Done);
    assert_eq!(place(&mut world, 1).unwrap(), [second(2)]);
}

#[test]
fn nobody_can_choose_a_cordoned_broker_for_a_new_replica() {
    let mut world = World::of(4).with_topic();
    cordon(&mut world, 1, &[directory(1)]);
    cordon(&mut world, 4, &[directory(4)]);
    let expected = "The manual partition assignment includes broker 4, but all its log directories are cordoned.";
    let topic_partition = TopicPartition::new("t", 0);
    let reassign = |world: &mut World, replicas: &[i32]| {
        let topic_partition = topic_partition.clone();
        let partitions = vec![NewReplicas { topic_partition, replicas: Some(nodes(replicas)) }];
        match world.run(Command::ReassignPartitions { partitions, may_change_factor: true }) {
            Reply::ReassignedPartitions(results) => results[0].result.clone(),
            other => panic!("{other:?}"),
        }
    };
    let refused = reassign(&mut world, &[2, 3, 4]).unwrap_err();
    assert_eq!((refused.code, &*refused.message), (ErrorCode::InvalidReplicaAssignment, expected));
    let refused = reassign(&mut world, &[1]).unwrap_err();
    assert_eq!(refused.code, ErrorCode::InvalidReplicaAssignment, "1 is to be emptied");
    assert_eq!(reassign(&mut world, &[2, 1]), Ok(()), "1 has a replica already");
    let assignments = Some(vec![nodes(&[4, 2])]);
    let grown = NewPartitions { topic: "t".into(), count: 2, assignments };
    let reply = world.run(Command::CreatePartitions { topics: vec![grown], validate_only: false });
    let Reply::CreatedPartitions(grown) = reply else { panic!("{reply:?}") };
    assert_eq!(grown[0].result.clone().unwrap_err().message, expected);
}

#[test]
fn a_cordon_outlasts_a_restart_but_not_the_removal_of_the_broker() {
    let mut world = two_each();
    let resource = ottla_metadata::ConfigResource::Broker(NodeId(1));
    let all = ("cordoned.log.dirs".to_owned(), ConfigOperation::Set("*".to_owned()));
    let resources = vec![(resource.clone(), ConfigChange::Incremental(vec![all]))];
    world.run(Command::AlterConfigs(AlterConfigs { resources, validate_only: false }));
    cordon(&mut world, 1, &[directory(1), second(1)]);
    restart(&mut world, 1, &[directory(1), second(1)], false);
    assert!(world.image.broker(NodeId(1)).unwrap().is_cordoned());
    let snapshot = ottla_metadata::Image::from_records(&world.image.to_records()).unwrap();
    assert!(snapshot.broker(NodeId(1)).unwrap().is_cordoned());
    world.fence(1);
    world.run(Command::UnregisterBroker { node_id: NodeId(1) });
    assert_eq!(world.image.config(&resource), None);
    restart(&mut world, 1, &[directory(1), second(1)], false);
    assert!(!world.image.broker(NodeId(1)).unwrap().is_cordoned());
}
