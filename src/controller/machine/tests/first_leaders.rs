//! The first leaders of partitions that were taken over from Kafka.

use super::*;
use crate::takeover::first_image;
use ottla_metadata::{Cause, LeaderRecoveryState};
use ottla_types::LeaderEpoch;

/// Takes over a cluster of three whose `t-0` was changed so. No broker has started yet.
fn taken_over(configs: &[(&str, &str)], change: impl FnOnce(&mut Partition)) -> World {
    let mut kafka = World::of(3);
    kafka.create(&[1, 2, 3], configs);
    let mut state = kafka.partition().clone();
    state.partition_epoch = state.partition_epoch.next();
    state.leader_epoch = LeaderEpoch(7);
    change(&mut state);
    let (topic_id, partition) = (kafka.image.topic("t").unwrap().id, PartitionId(0));
    let (state, cause) = (Arc::new(state), Cause::Snapshot);
    kafka.image.apply(&MetadataRecord::Partition { topic_id, partition, state, cause }).unwrap();
    let image = first_image(&kafka.image, "test", Offset(100)).unwrap();
    image.check().unwrap();
    World { image, liveness: Liveness::default(), records: Vec::new(), ..kafka }
}

fn in_sync(isr: &[i32]) -> impl FnOnce(&mut Partition) {
    let isr = nodes(isr);
    move |partition| partition.isr = isr
}

fn report(world: &mut World, node: i32, (last_epoch, log_end): (i32, i64)) {
    let log = LogEnd {
        topic_id: world.image.topic("t").unwrap().id,
        partition: PartitionId(0),
        directory: directory(node),
        last_epoch: LeaderEpoch(last_epoch),
        log_end: Offset(log_end),
    };
    let (node_id, broker_epoch) = (NodeId(node), world.epoch(node));
    world.run(Command::ReportLogEnds { node_id, broker_epoch, logs: vec![log] });
}

fn arrive(world: &mut World, node: i32, end: (i32, i64)) {
    world.start(node, PreviousRun::Unclean);
    report(world, node, end);
}

fn last_cause(world: &World) -> Option<Cause> {
    world.records.iter().rev().find_map(|record| match record {
        MetadataRecord::Partition { cause, .. } => Some(*cause),
        _ => None,
    })
}

#[test]
fn rule_takeover_greatest_log_of_the_isr_leads_under_a_new_epoch_and_raises_no_alarm() {
    for (one, two, isr) in [
        ((7, 10), (7, 9), vec![1]),
        ((7, 9), (7, 10), vec![2]),
        ((6, 20), (7, 10), vec![2]),
        ((7, 10), (7, 10), vec![1, 2]),
    ] {
        let mut world = taken_over(&[], in_sync(&[1, 2]));
        arrive(&mut world, 1, one);
        world.pass(Duration::from_secs(60));
        assert_eq!(world.state(), (-1, vec![], vec![], vec![1, 2]), "broker 2 may have more");
        assert_eq!(awaited_brokers(&world.image), [(NodeId(2), 1)].into());
        arrive(&mut world, 2, two);
        let leader = isr[0];
        assert_eq!(world.state(), (leader, isr, vec![], vec![]));
        assert!(world.partition().leader_epoch > LeaderEpoch(7));
        assert_eq!(world.partition().recovery, LeaderRecoveryState::Recovered);
        assert_eq!(last_cause(&world), Some(Cause::Unfenced(NodeId(leader))));
        assert!(!world.image.awaits_first_leaders(world.image.topic("t").unwrap().id));
    }
}

#[test]
fn rule_takeover_eligible_replicas_are_compared_where_the_isr_is_empty() {
    let mut world = taken_over(&[], |partition| {
        (partition.leader, partition.isr, partition.elr) = (None, Vec::new(), nodes(&[2, 3]));
    });
    arrive(&mut world, 1, (7, 10));
    arrive(&mut world, 2, (7, 9));
    assert_eq!(world.state().0, -1);
    arrive(&mut world, 3, (7, 10));
    assert_eq!(world.state(), (3, vec![3], vec![], vec![]));
}

#[test]
fn rule_takeover_topic_that_allows_unclean_elections_waits_like_any_other() {
    let mut world = taken_over(&[("unclean.leader.election.enable", "true")], in_sync(&[1]));
    arrive(&mut world, 3, (5, 2));
    arrive(&mut world, 2, (5, 2));
    world.pass(Duration::from_secs(60));
    assert_eq!(world.state().0, -1);
    arrive(&mut world, 1, (7, 10));
    assert_eq!(world.state().0, 1);
}

#[test]
fn rule_takeover_replica_without_a_directory_is_not_passed_over() {
    let mut world = taken_over(&[], |partition| {
        (partition.isr, partition.directories) = (nodes(&[1, 2]), vec![DirectoryId::ZERO; 3]);
    });
    let topic_id = world.image.topic("t").unwrap().id;
    for node in [1, 2] {
        world.start(node, PreviousRun::Unclean);
    }
    for (node, end) in [(1, (7, 9)), (2, (7, 10))] {
        assert_eq!(world.state().0, -1);
        let (partition, directory) = (PartitionId(0), directory(node));
        let replicas = vec![AssignedDirectory { topic_id, partition, directory }];
        let (node_id, broker_epoch) = (NodeId(node), world.epoch(node));
        world.run(Command::AssignDirectories { node_id, broker_epoch, replicas });
        report(&mut world, node, end);
    }
    assert_eq!(world.state().0, 2);
}

#[test]
fn rule_takeover_last_leader_with_an_empty_disk_does_not_empty_the_others() {
    let mut world = taken_over(&[], in_sync(&[1]));
    arrive(&mut world, 1, (-1, 0));
    assert_eq!(world.state().0, -1);
    assert_eq!(awaited_brokers(&world.image).len(), 2);
    arrive(&mut world, 3, (7, 10));
    assert_eq!(world.state().0, 3);
    assert_eq!(last_cause(&world), Some(Cause::UncleanRecovery(NodeId(3))));
}

/// Broker 3 has led in epoch 6, and nobody has fetched. The empty epoch 7 has committed offsets 8 and 9 of epoch 5.
#[test]
fn rule_takeover_later_epoch_outside_the_isr_may_be_a_dead_branch() {
    let mut world = taken_over(&[], in_sync(&[1, 2]));
    for (node, end) in [(3, (6, 9)), (1, (5, 10)), (2, (5, 10))] {
        arrive(&mut world, node, end);
    }
    assert_eq!(world.state().0, -1);
    world.run(Command::UnregisterBroker { node_id: NodeId(3) });
    world.pass(Duration::from_secs(1));
    assert_eq!(world.state(), (1, vec![1, 2], vec![], vec![]));
}

#[test]
fn unregistering_a_dead_broker_ends_the_wait_unless_it_was_the_whole_isr() {
    for (isr, leader) in [(&[1, 2][..], 2), (&[1], -1)] {
        let mut world = taken_over(&[], in_sync(isr));
        arrive(&mut world, 2, (7, 10));
        assert_eq!(world.state().0, -1);
        world.run(Command::UnregisterBroker { node_id: NodeId(1) });
        world.pass(Duration::from_secs(1));
        assert_eq!(world.state().0, leader);
    }
}

#[test]
fn partition_that_kafka_had_lost_gets_an_unclean_recovery() {
    let mut world = taken_over(&[], |partition| {
        (partition.leader, partition.isr) = (None, Vec::new());
        partition.last_known_elr = nodes(&[2]);
    });
    arrive(&mut world, 2, (7, 10));
    assert_eq!(last_cause(&world), Some(Cause::UncleanRecovery(NodeId(2))));
}

#[test]
fn reassignment_that_kafka_began_is_completed() {
    let mut world = taken_over(&[], |partition| {
        (partition.isr, partition.adding, partition.removing) =
            (nodes(&[1, 2]), nodes(&[3]), nodes(&[2]));
    });
    for (node, end) in [(3, (7, 4)), (2, (7, 10)), (1, (7, 10))] {
        arrive(&mut world, node, end);
    }
    world.pass(Duration::from_secs(1));
    assert_eq!(world.partition().replicas, nodes(&[1, 2, 3]));
    world.set_isr(&[1, 2, 3]);
    world.pass(Duration::from_secs(1));
    assert_eq!(world.partition().replicas, nodes(&[1, 3]));
}

#[test]
fn stored_snapshot_keeps_which_partitions_wait_and_a_deleted_topic_waits_no_more() {
    let mut world = taken_over(&[], |_| {});
    let stored =
        |record: &MetadataRecord| MetadataRecord::decode(record.encode().unwrap()).unwrap();
    let records: Vec<MetadataRecord> = world.image.to_records().iter().map(stored).collect();
    let restored = Image::from_records(&records).unwrap();
    let topic_id = restored.topic("t").unwrap().id;
    assert!(restored.is_taken_over && restored.awaits_first_leader(topic_id, PartitionId(0)));
    assert_eq!(restored, world.image);
    world.image.apply(&MetadataRecord::TopicRemoved { topic_id }).unwrap();
    assert!(!world.image.awaits_first_leaders(topic_id));
}
