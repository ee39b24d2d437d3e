//! Replicas move to other brokers.

use super::*;

fn reassign(world: &mut World, target: Option<&[i32]>) -> Result<(), ControllerRefusal> {
    reassign_within(world, target, true)
}

fn reassign_within(
    world: &mut World,
    target: Option<&[i32]>,
    may_change_factor: bool,
) -> Result<(), ControllerRefusal> {
    let topic_partition = TopicPartition::new("t", 0);
    let partitions = vec![NewReplicas { topic_partition, replicas: target.map(nodes) }];
    match world.run(Command::ReassignPartitions { partitions, may_change_factor }) {
        Reply::ReassignedPartitions(results) => results[0].result.clone(),
        other => panic!("{other:?}"),
    }
}

/// Returns the replicas, those that are added, and those that are removed.
fn replica_sets(world: &World) -> [Vec<i32>; 3] {
    let partition = world.partition();
    [&partition.replicas, &partition.adding, &partition.removing]
        .map(|nodes| nodes.iter().map(|node| node.0).collect())
}

fn settled(replicas: &[i32]) -> [Vec<i32>; 3] {
    [replicas.to_vec(), Vec::new(), Vec::new()]
}

#[test]
fn rule_reassignment_old_replicas_stay_until_the_new_ones_are_in_sync() {
    let mut world = World::of(4).with_topic();
    let before = world.partition().leader_epoch;
    assert_eq!(reassign(&mut world, Some(&[4, 2, 3])), Ok(()));
    assert_eq!(replica_sets(&world), [vec![4, 2, 3, 1], vec![4], vec![1]]);
    assert_eq!(world.state(), (1, vec![1, 2, 3], vec![], vec![]));
    world.pass(Duration::from_secs(1));
    assert_eq!(replica_sets(&world)[0], [4, 2, 3, 1], "4 is not in sync");
    world.set_isr(&[1, 2, 3, 4]);
    world.pass(Duration::from_secs(1));
    assert_eq!(replica_sets(&world), settled(&[4, 2, 3]));
    assert_eq!(world.state(), (4, vec![2, 3, 4], vec![], vec![]), "the first of them leads");
    assert_eq!(world.partition().leader_epoch, before.next(), "rule `epochs`");
}

#[test]
fn reassignment_can_be_cancelled_or_given_another_target() {
    let mut world = World::of(5).with_topic();
    assert_eq!(reassign(&mut world, Some(&[1, 2, 4])), Ok(()));
    world.set_isr(&[1, 2, 3]);
    assert_eq!(reassign(&mut world, Some(&[1, 2, 5])), Ok(()));
    assert_eq!(replica_sets(&world), [vec![1, 2, 5, 3], vec![5], vec![3]], "4 is forgotten");
    assert_eq!(reassign(&mut world, None), Ok(()));
    assert_eq!(replica_sets(&world), settled(&[1, 2, 3]));
    assert_eq!(world.state(), (1, vec![1, 2, 3], vec![], vec![]));
    let nothing = reassign(&mut world, None).unwrap_err();
    assert_eq!(nothing.code, ErrorCode::NoReassignmentInProgress);
}

#[test]
fn reassignment_is_not_cancelled_if_the_old_replicas_lack_records() {
    let mut world = World::of(5).with_topic();
    assert_eq!(reassign(&mut world, Some(&[4, 5])), Ok(()));
    world.set_isr(&[1, 2, 3, 4]);
    for former in 1..=3 {
        world.fence(former);
    }
    assert_eq!(world.partition().isr, nodes(&[4]), "the only one with all records");
    let before = world.partition().clone();
    let refused = reassign(&mut world, None).unwrap_err();
    assert_eq!(refused.code, ErrorCode::InvalidReplicaAssignment);
    assert_eq!(*world.partition(), before);
}

#[test]
fn rule_reassignment_never_drops_the_only_replica_with_all_records() {
    let mut world = World::of(4);
    world.create(&[2], &[("min.insync.replicas", "1")]);
    reassign(&mut world, Some(&[1, 3])).unwrap();
    world.set_isr(&[2, 1]);
    world.liveness.live.clear();
    world.fence(2);
    type Step = fn(&mut World);
    let steps: [(&str, Step); 3] = [
        ("in sync", |_| {}),
        ("eligible", |world| world.fence(1)),
        ("last known", |world| world.start(1, PreviousRun::Unclean)),
    ];
    for (broker_1_is, step) in steps {
        step(&mut world);
        for target in [Some(&[4][..]), None] {
            let refusal = reassign(&mut world, target).unwrap_err();
            assert_eq!(refusal.code, ErrorCode::InvalidReplicaAssignment, "{broker_1_is}");
        }
    }
    reassign(&mut world, Some(&[1, 4])).unwrap();
}

#[test]
fn rule_outage_only_an_administrator_elects_a_replica_that_is_still_copying() {
    let mut world = World::of(2);
    world.create(&[1], &[("unclean.leader.election.enable", "true")]);
    reassign(&mut world, Some(&[2])).unwrap();
    world.fence(1);
    world.pass(Duration::from_secs(1));
    assert_eq!(world.partition().leader, None);
    world.run(Command::ElectLeaders { election: ElectionType::Unclean, partitions: None });
    assert_eq!(world.partition().leader, Some(NodeId(2)));
}

#[test]
fn rule_reassignment_leaves_no_fewer_copies_than_the_minimum() {
    let mut world = World::of(3);
    world.create(&[3, 1], &[("min.insync.replicas", "2")]);
    reassign(&mut world, Some(&[2, 1])).unwrap();
    world.fence(1);
    world.set_isr(&[3, 2]);
    assert_eq!(reassign(&mut world, None).unwrap_err().code, ErrorCode::InvalidReplicaAssignment);
    world.fence(3);
    world.pass(Duration::from_secs(1));
    assert_eq!(world.partition().isr, nodes(&[2]));
    assert_eq!(replica_sets(&world)[0], [2, 1, 3], "only 3 has a second copy");
    world.start(1, world.died(1));
    world.set_isr(&[2, 1]);
    world.pass(Duration::from_secs(1));
    assert_eq!(replica_sets(&world), settled(&[2, 1]));
}

#[test]
fn reassignment_lowers_and_raises_the_replication_factor() {
    let mut world = World::of(3).with_topic();
    world.fence(1);
    assert_eq!(reassign(&mut world, Some(&[1])), Ok(()));
    assert_eq!(replica_sets(&world), [vec![1, 2, 3], vec![], vec![2, 3]], "1 is not in sync");
    assert_eq!(reassign(&mut world, Some(&[3])), Ok(()));
    assert_eq!(replica_sets(&world), settled(&[3]), "at once");
    assert_eq!(world.state(), (3, vec![3], vec![], vec![]));
    assert_eq!(reassign(&mut world, Some(&[2, 3])), Ok(()));
    assert_eq!(replica_sets(&world), [vec![2, 3], vec![2], vec![]]);
    assert_eq!(world.partition().factor(), 1, "2 does not count for min.insync.replicas yet");
    world.set_isr(&[2, 3]);
    world.pass(Duration::from_secs(1));
    assert_eq!(replica_sets(&world), settled(&[2, 3]));
}

#[test]
fn reassignment_that_only_reorders_replicas_completes_at_once() {
    let mut world = World::of(3).with_topic();
    let version = world.partition().partition_epoch;
    assert_eq!(reassign(&mut world, Some(&[1, 2, 3])), Ok(()));
    assert_eq!(world.partition().partition_epoch, version, "nothing changes");
    assert_eq!(reassign(&mut world, Some(&[3, 1, 2])), Ok(()));
    assert_eq!(replica_sets(&world), settled(&[3, 1, 2]));
    assert_eq!(world.state().0, 1, "the leader stays until preferred leaders are elected");
}

#[test]
fn invalid_reassignment_is_refused_with_its_reason() {
    let mut world = World::of(3).with_topic();
    for (target, code, says) in [
        (&[][..], ErrorCode::InvalidReplicaAssignment, "an empty replica list"),
        (&[1, 9], ErrorCode::InvalidReplicaAssignment, "broker 9, but no such broker"),
        (&[1, 1], ErrorCode::InvalidReplicaAssignment, "the broker 1 more than once"),
        (&[1, 2], ErrorCode::InvalidReplicationFactor, "from 3 to 2"),
    ] {
        let refused = reassign_within(&mut world, Some(target), false).unwrap_err();
        assert_eq!(refused.code, code, "{target:?}");
        assert!(refused.message.contains(says), "{refused}");
    }
    assert_eq!(replica_sets(&world), settled(&[1, 2, 3]));
}
