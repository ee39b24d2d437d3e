//! Lost partitions, returning leaders, and elections on request.

use super::*;
use ottla_metadata::{ConfigResource, LeaderRecoveryState};
use ottla_types::LeaderEpoch;

/// Every machine has lost power: ISR and ELR are empty, and brokers 1 and 2 were in them. Broker 3
/// stays away.
fn all_lost() -> World {
    let mut world = World::of(3).with_topic();
    for node in [3, 2, 1] {
        world.liveness.live.clear();
        world.fence(node);
    }
    assert_eq!(world.state(), (-1, vec![], vec![1, 2], vec![]));
    for node in [1, 2] {
        world.start(node, PreviousRun::Unclean);
    }
    assert_eq!(world.state(), (-1, vec![], vec![], vec![1, 2]));
    world
}

fn log_of(world: &World, node: i32, last_epoch: i32, log_end: i64) -> LogEnd {
    LogEnd {
        topic_id: world.image.topic("t").unwrap().id,
        partition: PartitionId(0),
        directory: world.image.broker(NodeId(node)).unwrap().directories[0],
        last_epoch: LeaderEpoch(last_epoch),
        log_end: Offset(log_end),
    }
}

fn report(world: &mut World, node: i32, last_epoch: i32, log_end: i64) -> Reply {
    let log = log_of(world, node, last_epoch, log_end);
    let (node_id, broker_epoch) = (NodeId(node), world.epoch(node));
    world.run(Command::ReportLogEnds { node_id, broker_epoch, logs: vec![log] })
}

#[test]
fn unclean_recovery_waits_for_the_last_isr_and_elects_the_longest_log() {
    for (one, two, leader) in [
        ((0, 10), (0, 9), 1),
        ((0, 9), (0, 10), 2),
        ((0, 10), (1, 3), 2),
        ((1, 3), (0, 10), 1),
        ((1, 5), (1, 5), 1),
    ] {
        let mut world = all_lost();
        assert_eq!(awaits_log_end(&world.image, NodeId(2)).count(), 1);
        report(&mut world, 2, two.0, two.1);
        world.pass(Duration::from_secs(1));
        assert_eq!(world.state().0, -1, "broker 1 was not heard");
        report(&mut world, 1, one.0, one.1);
        assert_eq!(world.state(), (leader, vec![leader], vec![], vec![]));
        assert_eq!(world.partition().recovery, LeaderRecoveryState::Recovering);
        world.pass(Duration::from_secs(1));
        assert_eq!(world.liveness.reported().count(), 0);
    }
}

#[test]
fn rule_reigns_log_with_a_later_epoch_has_the_logs_compared() {
    let mut world = World::of(3).with_topic();
    world.set_isr(&[1, 2]);
    let before = world.partition().clone();
    report(&mut world, 1, 0, 10);
    report(&mut world, 3, 7, 10);
    assert_eq!(*world.partition(), before, "records may have been committed without broker 3");
    report(&mut world, 2, 7, 20);
    assert_eq!(world.state(), (-1, vec![], vec![], vec![1, 2]));
    for (node, last_epoch, log_end) in [(1, 0, 10), (3, 7, 10), (2, 7, 20), (2, 7, 20)] {
        report(&mut world, node, last_epoch, log_end);
    }
    assert_eq!(world.state(), (2, vec![2], vec![], vec![]));
    assert_eq!(world.partition().leader_epoch, LeaderEpoch(1_008));
}

#[test]
fn rule_eligible_blank_logs_do_not_lead_while_another_replica_is_away() {
    for is_given_up in [false, true] {
        let mut world = all_lost();
        report(&mut world, 1, -1, 0);
        report(&mut world, 2, -1, 0);
        world.pass(Duration::from_secs(1));
        assert_eq!(world.state().0, -1, "only broker 3 can have the records");
        if is_given_up {
            world.run(Command::UnregisterBroker { node_id: NodeId(3) });
            world.pass(Duration::from_millis(100));
        } else {
            world.start(3, PreviousRun::Unclean);
            report(&mut world, 3, 0, 500);
        }
        assert_eq!(world.state().0, if is_given_up { 1 } else { 3 });
    }
}

#[test]
fn logs_without_their_first_segments_lead_only_if_no_whole_one_is_left() {
    for (last_epoch, leader) in [(0, 3), (-1, 2)] {
        let mut world = all_lost();
        report(&mut world, 1, -1, 500);
        report(&mut world, 2, -1, 600);
        world.pass(Duration::from_secs(1));
        assert_eq!(world.state().0, -1, "broker 3 may have all records");
        world.start(3, PreviousRun::Unclean);
        report(&mut world, 3, last_epoch, 550);
        assert_eq!(world.state().0, leader);
    }
}

/// Counts the bytes that are allocated while all reports are decided, and a tick between them.
fn recovery_work(partitions: i32) -> u64 {
    let mut world = World::of(3);
    let topic = NewTopic {
        name: "t".into(),
        num_partitions: partitions,
        replication_factor: 3,
        assignments: Vec::new(),
        configs: Vec::new(),
    };
    world.run(Command::CreateTopics { topics: vec![topic], validate_only: false });
    world.liveness.live.clear();
    (1..=3).for_each(|node| world.fence(node));
    (1..=3).for_each(|node| world.start(node, PreviousRun::Unclean));
    let mut bytes = 0;
    for node in 1..=3 {
        let logs = awaits_log_end(&world.image, NodeId(node)).map(|(topic, partition, _)| LogEnd {
            topic_id: topic.id,
            partition,
            directory: directory(node),
            last_epoch: LeaderEpoch(0),
            log_end: Offset(10),
        });
        let (node_id, broker_epoch) = (NodeId(node), world.epoch(node));
        let report = Command::ReportLogEnds { node_id, broker_epoch, logs: logs.collect() };
        for command in [Command::Tick, report] {
            let deciding = || drop(world.decide(command.clone()));
            bytes += allocation_counter::measure(deciding).bytes_total;
            world.run(command);
        }
    }
    assert!(world.image.partitions().all(|(_, _, partition)| partition.leader.is_some()));
    bytes
}

#[test]
fn recovery_after_a_power_loss_is_linear_in_the_partitions() {
    let (few, many) = (recovery_work(1_000), recovery_work(4_000));
    assert!(many < 5 * few, "{few} bytes are allocated for 1,000 partitions, {many} for 4,000");
}

#[test]
fn unclean_recovery_elects_a_former_isr_member_with_a_longer_log() {
    for (end, leader) in [(10, 3), (8, 1)] {
        let mut world = all_lost();
        world.start(3, PreviousRun::Unclean);
        report(&mut world, 1, 0, 9);
        report(&mut world, 2, 0, 8);
        world.pass(Duration::from_secs(1));
        assert_eq!(world.state().0, -1, "broker 3 is there and was not heard");
        report(&mut world, 3, 0, end);
        assert_eq!(world.state(), (leader, vec![leader], vec![], vec![]));
    }
    let mut world = all_lost();
    world.start(3, PreviousRun::Unclean);
    report(&mut world, 3, 0, 10);
    report(&mut world, 2, 0, 8);
    assert_eq!(world.state().0, -1, "broker 1 was in sync and was not heard");
    report(&mut world, 1, 0, 9);
    assert_eq!(world.state().0, 3);
}

#[test]
fn log_end_report_of_an_earlier_process_is_ignored() {
    let mut world = all_lost();
    report(&mut world, 2, 0, 10);
    world.start(2, PreviousRun::Unclean);
    report(&mut world, 1, 0, 3);
    assert_eq!(world.state().0, -1);
    report(&mut world, 2, 0, 10);
    assert_eq!(world.state().0, 2);
}

#[test]
fn unclean_recovery_does_not_wait_for_a_wiped_or_removed_broker() {
    let mut world = all_lost();
    report(&mut world, 2, 0, 10);
    world.liveness.live.clear();
    let fresh = DirectoryId(Uuid::from_u128(77));
    world.register_on(1, 900, &[(fresh, PreviousRun::Fresh)]);
    world.pass(Duration::from_secs(1));
    assert_eq!(world.state().0, -1, "broker 1 is fenced: its logs may not be loaded");
    world.unfence(1);
    report(&mut world, 1, -1, 0);
    assert_eq!(world.state().0, 2);

    let mut world = all_lost();
    report(&mut world, 2, 0, 10);
    world.run(Command::UnregisterBroker { node_id: NodeId(1) });
    world.pass(Duration::from_secs(1));
    assert_eq!(world.state().0, 2);
}

/// Starts the broker on a directory that it has never had. It has a log there, and says so.
fn start_on_another_disk(world: &mut World, node: i32) {
    world.liveness.live.remove(&NodeId(node));
    let directory = second(node);
    world.register_on(node, 900, &[(directory, PreviousRun::Fresh)]);
    world.unfence(node);
    let topic_id = world.image.topic("t").unwrap().id;
    let replicas = vec![AssignedDirectory { topic_id, partition: PartitionId(0), directory }];
    let (node_id, broker_epoch) = (NodeId(node), world.epoch(node));
    world.run(Command::AssignDirectories { node_id, broker_epoch, replicas });
}

/// Broker 1 was the whole ISR, in epoch 0, and runs on another disk. The others are stale, and have reported.
fn last_leader_on_another_disk(replicas: &[i32]) -> World {
    let mut world = World::of(3);
    world.create(replicas, &[("min.insync.replicas", "1")]);
    world.set_isr(&[1]);
    world.fence(1);
    start_on_another_disk(&mut world, 1);
    for &node in &replicas[1..] {
        report(&mut world, node, 0, i64::from(node));
    }
    world
}

#[test]
fn rule_eligible_last_leader_on_the_wrong_disk_is_awaited_on_the_right_one() {
    for replicas in [&[1][..], &[1, 2, 3]] {
        let mut world = last_leader_on_another_disk(replicas);
        report(&mut world, 1, -1, 0);
        world.pass(Duration::from_secs(60));
        assert_eq!(world.state(), (-1, vec![], vec![], vec![1]));
        world.liveness.live.remove(&NodeId(1));
        world.start(1, PreviousRun::Unclean);
        report(&mut world, 1, 0, 500);
        assert_eq!(world.state().0, 1);
    }
}

#[test]
fn a_disk_is_given_up_by_an_unclean_election_and_the_longest_log_leads() {
    for (replicas, leader) in [(&[1][..], 1), (&[1, 2, 3], 3)] {
        let mut world = last_leader_on_another_disk(replicas);
        report(&mut world, 1, -1, 0);
        world.run(Command::ElectLeaders { election: ElectionType::Unclean, partitions: None });
        assert_eq!(world.state(), (leader, vec![leader], vec![], vec![]));
        assert_eq!(world.partition().directory_of(NodeId(1)), Some(second(1)));
    }
    let mut world = last_leader_on_another_disk(&[1]);
    configure(&mut world, "unclean.leader.election.enable", "true");
    report(&mut world, 1, -1, 0);
    assert_eq!(world.state().0, 1);
}

/// Broker 1 was the last in sync, and is dead. Broker 2 left the ISR long before broker 3, which has lost power.
fn only_eligible_replica_is_dead() -> World {
    let mut world = World::of(3).with_topic();
    for node in [2, 3, 1] {
        world.fence(node);
    }
    for node in [2, 3] {
        world.start(node, PreviousRun::Unclean);
    }
    assert_eq!(world.state(), (-1, vec![], vec![1], vec![3]));
    world
}

fn elect_uncleanly(world: &mut World) -> Result<(), String> {
    let election = Command::ElectLeaders { election: ElectionType::Unclean, partitions: None };
    let Reply::ElectedLeaders(mut results) = world.run(election) else { panic!("no election") };
    results.remove(0).result.map_err(|refusal| format!("{refusal:?}"))
}

#[test]
fn rule_eligible_unclean_election_takes_the_longest_log_while_a_dead_broker_is_eligible() {
    for (two, three, leader) in [(100, 900, 3), (900, 100, 2)] {
        let mut world = only_eligible_replica_is_dead();
        let awaited = [1, 2, 3].map(|node| awaits_log_end(&world.image, NodeId(node)).count());
        assert_eq!(awaited, [0, 1, 1]);
        report(&mut world, 2, 0, two);
        let refusal = elect_uncleanly(&mut world).unwrap_err();
        assert!(refusal.contains("Broker 3 has not yet reported"), "{refusal}");
        report(&mut world, 3, 0, three);
        world.pass(Duration::from_secs(60));
        assert_eq!(world.state().0, -1, "only an administrator gives broker 1 up");
        elect_uncleanly(&mut world).unwrap();
        assert_eq!(world.state(), (leader, vec![leader], vec![], vec![]));
        assert_eq!(world.partition().recovery, LeaderRecoveryState::Recovering);
        assert_eq!(world.liveness.reported().count(), 0);
    }
}

#[test]
fn unclean_election_waits_for_a_broker_that_is_starting() {
    let mut world = only_eligible_replica_is_dead();
    world.fence(3);
    report(&mut world, 2, 0, 100);
    world.register(3, 1_000, PreviousRun::Unclean);
    world.liveness.live.insert(NodeId(3), world.epoch(3));
    let refusal = elect_uncleanly(&mut world).unwrap_err();
    assert!(refusal.contains("Broker 3 is not in service yet"), "{refusal}");
    world.liveness.live.remove(&NodeId(3));
    elect_uncleanly(&mut world).unwrap();
    assert_eq!(world.state().0, 2);
}

#[test]
fn unclean_election_awaits_no_report_of_a_lone_replica_or_an_earlier_release() {
    let mut world = only_eligible_replica_is_dead();
    world.fence(2);
    elect_uncleanly(&mut world).unwrap();
    assert_eq!(world.state().0, 3);
    let mut world = only_eligible_replica_is_dead();
    world.liveness.reporting_only_lost.insert(NodeId(3));
    elect_uncleanly(&mut world).unwrap();
    assert_eq!(world.state().0, 2);
}

#[test]
fn log_end_reports_are_dropped_when_the_eligible_replica_returns() {
    for (is_whole, leader) in [(true, 1), (false, -1)] {
        let mut world = only_eligible_replica_is_dead();
        report(&mut world, 3, 0, 900);
        assert_eq!(world.liveness.reported().count(), 1);
        world.start(1, if is_whole { world.died(1) } else { PreviousRun::Unclean });
        assert_eq!((world.state().0, world.liveness.reported().count()), (leader, 0));
    }
}

#[test]
fn rule_eligible_log_on_another_disk_may_be_an_old_one_and_waits_for_an_unclean_election() {
    for replicas in [&[1][..], &[1, 2, 3]] {
        let mut world = last_leader_on_another_disk(replicas);
        report(&mut world, 1, 0, 500);
        world.pass(Duration::from_secs(60));
        assert_eq!(world.state(), (-1, vec![], vec![], vec![1]));
        world.run(Command::ElectLeaders { election: ElectionType::Unclean, partitions: None });
        assert_eq!(world.state().0, 1);
    }
}

/// Broker 2 led epoch 2 without the records 5 to 9. Broker 3 led epoch 3, and committed them with broker 1.
#[test]
fn rule_eligible_later_epoch_outside_the_last_isr_waits_for_all_logs() {
    for (last_leaders_log, leader) in [((3, 10), 3), ((-1, 0), -1)] {
        let mut world = World::of(3);
        world.create(&[1, 2, 3], &[("min.insync.replicas", "1")]);
        world.set_isr(&[1]);
        world.liveness.live.clear();
        (1..=3).for_each(|node| world.fence(node));
        (1..=2).for_each(|node| world.start(node, PreviousRun::Unclean));
        report(&mut world, 1, 1, 10);
        report(&mut world, 2, 2, 5);
        world.pass(Duration::from_secs(60));
        assert_eq!(world.state(), (-1, vec![], vec![], vec![1]));
        world.start(3, PreviousRun::Unclean);
        report(&mut world, 3, last_leaders_log.0, last_leaders_log.1);
        assert_eq!(world.state().0, leader);
    }
}

/// Broker 3 may have led and committed the end of broker 1's log, which broker 2 lacks.
#[test]
fn rule_eligible_later_epoch_waits_for_an_administrator_if_an_added_replica_is_empty() {
    let mut world = World::of(3);
    world.create(&[1, 2], &[("min.insync.replicas", "1")]);
    world.set_isr(&[1]);
    let (topic_partition, replicas) = (TopicPartition::new("t", 0), Some(nodes(&[1, 3])));
    let partitions = vec![NewReplicas { topic_partition, replicas }];
    world.run(Command::ReassignPartitions { partitions, may_change_factor: false });
    assert_eq!(world.partition().adding, [NodeId(3)]);
    world.liveness.live.clear();
    (1..=3).for_each(|node| world.fence(node));
    (1..=3).for_each(|node| world.start(node, PreviousRun::Unclean));
    for (node, epoch, end) in [(1, 1, 12), (2, 2, 10), (3, -1, 0)] {
        report(&mut world, node, epoch, end);
    }
    assert_eq!(world.state(), (-1, vec![], vec![], vec![1]));
}

/// Only those that have led an empty partition know an epoch.
#[test]
fn rule_eligible_empty_partition_gets_a_leader_whoever_has_led_it() {
    let mut world = World::of(3);
    world.create(&[1, 2, 3], &[("min.insync.replicas", "1")]);
    world.set_isr(&[1]);
    world.liveness.live.clear();
    (1..=3).for_each(|node| world.fence(node));
    (1..=3).for_each(|node| world.start(node, PreviousRun::Unclean));
    for (node, epoch) in [(1, 0), (2, 1), (3, -1)] {
        report(&mut world, node, epoch, 0);
    }
    assert_eq!(world.state().0, 2);
}

#[test]
fn rule_eligible_last_members_whose_folders_are_gone_elect_nobody() {
    let mut world = all_lost();
    world.start(3, PreviousRun::Unclean);
    for (node, last_epoch, end) in [(1, -1, -1), (2, -1, -1), (3, 0, 10)] {
        report(&mut world, node, last_epoch, end);
    }
    world.pass(Duration::from_secs(60));
    assert_eq!(world.state(), (-1, vec![], vec![], vec![1, 2]));
    report(&mut world, 2, 0, 20);
    assert_eq!(world.state().0, 2);
}

#[test]
fn rule_eligible_partly_refilled_stand_in_elects_nobody_but_is_compared() {
    for (end, leader) in [(Some(30), 1), (Some(10), 2), (None, 2)] {
        let mut world = all_lost();
        report(&mut world, 1, -1, LogEnd::of_stand_in(Offset::ZERO).0);
        report(&mut world, 2, 0, LogEnd::of_stand_in(Offset(20)).0);
        world.pass(Duration::from_secs(60));
        assert_eq!(world.state(), (-1, vec![], vec![], vec![1, 2]));
        match end {
            Some(end) => report(&mut world, 1, 0, end),
            None => world
                .run(Command::ElectLeaders { election: ElectionType::Unclean, partitions: None }),
        };
        assert_eq!(world.state().0, leader, "{end:?}");
    }
}

/// All three brokers are back after a power loss. Broker 1 had left the ISR before.
fn lost_without_first() -> World {
    let mut world = World::of(3).with_topic();
    for node in [1, 2, 3] {
        world.liveness.live.clear();
        world.fence(node);
    }
    for node in [1, 2, 3] {
        world.start(node, PreviousRun::Unclean);
    }
    assert_eq!(world.state(), (-1, vec![], vec![], vec![2, 3]));
    world
}

#[test]
fn rule_deletion_replica_that_was_out_of_sync_loses_to_an_equal_log() {
    let mut world = lost_without_first();
    for node in [1, 2, 3] {
        report(&mut world, node, 0, 10);
    }
    assert_eq!(world.state().0, 2);
}

/// The last epoch and the end that a log reports, and its offsets behind gaps, up to epoch 1.
type Reported = (i32, i64, Option<&'static [(i64, i64)]>);

fn report_all(world: &mut World, logs: &[Reported]) {
    for (node, &(epoch, end, later)) in (1..).zip(logs) {
        let partial = later.map(|later| {
            let ranges: Vec<_> = later.iter().map(|&(from, to)| Offset(from)..Offset(to)).collect();
            crate::machine::PartialLog::of(&ranges, LeaderEpoch(1))
        });
        let logs = vec![(log_of(world, node, epoch, end), partial)];
        let (node_id, broker_epoch) = (NodeId(node), world.epoch(node));
        world.run(Command::ReportPartialLogs { node_id, broker_epoch, logs });
    }
}

#[test]
fn rule_salvage_log_leads_only_if_it_has_all_that_others_have_set_aside() {
    let lacks_2_to_4: Reported = (0, 2, Some(&[(4, 10)]));
    let two_gaps: Reported = (-1, 10, Some(&[(2, 4), (6, 10)]));
    let from_6: Reported = (-1, 10, Some(&[(6, 10)]));
    let three_gaps: Reported = (0, 1, Some(&[(2, 3), (4, 6), (8, 10)]));
    // Brokers 2 and 3 were last in sync.
    let cases: [([Reported; 3], i32); 14] = [
        ([(-1, 10, Some(&[(2, 10)])), from_6, from_6], 1),
        ([from_6, from_6, (-1, 9, Some(&[(1, 9)]))], -1),
        ([two_gaps; 3], 2),
        ([from_6, from_6, two_gaps], 3),
        ([lacks_2_to_4; 3], 2),
        ([lacks_2_to_4, lacks_2_to_4, (0, 6, Some(&[(8, 10)]))], -1),
        ([(1, 10, None), (1, 2, Some(&[(4, 10)])), from_6], 1),
        ([(1, 9, None), (1, 2, Some(&[(4, 10)])), from_6], -1),
        ([(0, 12, None), lacks_2_to_4, lacks_2_to_4], -1),
        ([lacks_2_to_4, lacks_2_to_4, (1, 10, None)], 3),
        ([lacks_2_to_4, lacks_2_to_4, (1, 9, None)], -1),
        ([lacks_2_to_4, (1, 9, None), (1, 9, None)], 2),
        ([lacks_2_to_4, (1, 9, Some(&[])), (1, 9, Some(&[]))], -1),
        ([three_gaps, three_gaps, (0, 1, Some(&[(2, 4), (5, 6), (8, 10)]))], -1),
    ];
    for (logs, leader) in cases {
        let mut world = lost_without_first();
        report_all(&mut world, &logs);
        assert_eq!(world.state().0, leader, "{logs:?}");
    }
}

#[test]
fn rule_salvage_gap_is_not_bridged_while_a_replica_is_away() {
    let mut world = lost_without_first();
    world.liveness.live.remove(&NodeId(1));
    world.fence(1);
    let logs: [Reported; 3] = [(0, 2, Some(&[(4, 10)])); 3];
    report_all(&mut world, &logs);
    assert_eq!(world.state().0, -1);
    world.start(1, PreviousRun::Unclean);
    report_all(&mut world, &logs);
    assert_eq!(world.state().0, 2);
}

#[test]
fn rule_eligible_stand_in_loses_to_an_equal_log() {
    let mut world = all_lost();
    report(&mut world, 1, -1, LogEnd::of_stand_in(Offset::ZERO).0);
    world.start(3, PreviousRun::Unclean);
    for node in [2, 3] {
        report(&mut world, node, -1, 0);
    }
    assert_eq!(world.state().0, 2);
}

#[test]
fn rule_eligible_wrong_disks_that_are_rolled_out_to_all_brokers_elect_nobody() {
    let mut world = World::of(3).with_topic();
    for node in [3, 2, 1] {
        world.fence(node);
        start_on_another_disk(&mut world, node);
    }
    // The first two have fetched a part of the log from the last.
    for (node, last_epoch, end) in [(3, 0, 20), (2, 0, 10), (1, -1, 0)] {
        report(&mut world, node, last_epoch, end);
    }
    world.pass(Duration::from_secs(60));
    assert_eq!(world.state(), (-1, vec![], vec![], vec![1]));
}

#[test]
fn eligible_replica_that_lost_nothing_is_elected_without_log_end_reports() {
    let mut world = World::of(3).with_topic();
    for node in [3, 2, 1] {
        world.fence(node);
    }
    world.start(2, PreviousRun::Unclean);
    assert_eq!(world.state(), (-1, vec![], vec![1], vec![2]));
    world.start(1, world.died(1));
    assert_eq!(world.state(), (1, vec![1], vec![], vec![2]));
}

#[test]
fn a_preferred_leader_returns_after_thirty_seconds_of_stability() {
    let mut world = World::of(3).with_topic();
    world.fence(1);
    world.start(1, world.died(1));
    world.set_isr(&[1, 2, 3]);
    world.pass(Duration::from_secs(29));
    assert_eq!(world.state().0, 2);
    world.fence(1);
    world.start(1, world.died(1));
    world.set_isr(&[1, 2, 3]);
    world.pass(Duration::from_secs(29));
    assert_eq!(world.state().0, 2, "the clock began again");
    world.pass(Duration::from_secs(1));
    assert_eq!(world.state().0, 1);
    world.fence(1);
    world.start(1, world.died(1));
    world.set_isr(&[1, 2, 3]);
    // Another controller takes over and has seen nothing yet.
    let live = std::mem::take(&mut world.liveness).live;
    world.liveness.live = live;
    world.pass(Duration::from_secs(60));
    assert_eq!(world.state().0, 2);
    world.pass(Duration::from_secs(30));
    assert_eq!(world.state().0, 1);
}

#[test]
fn preferred_election_skips_a_leader_that_misses_heartbeats() {
    let mut world = World::of(3).with_topic();
    world.fence(1);
    world.start(1, world.died(1));
    world.set_isr(&[1, 2, 3]);
    world.liveness.silent.insert(NodeId(2));
    world.pass(Duration::from_secs(60));
    assert_eq!(world.state().0, 2, "it would not hear of its successor");
    world.liveness.silent.clear();
    world.pass(Duration::from_secs(1));
    assert_eq!(world.state().0, 1);
}

#[test]
fn elect_leaders_gives_the_reason_for_each_refusal() {
    let elect = |world: &mut World, election, topic: &str| {
        let partitions = Some(vec![TopicPartition::new(topic, 0)]);
        match world.run(Command::ElectLeaders { election, partitions }) {
            Reply::ElectedLeaders(elected) => {
                elected[0].result.as_ref().map_err(|refusal| refusal.code).copied()
            }
            other => panic!("{other:?}"),
        }
    };
    use ElectionType::{Preferred, Unclean};
    let mut world = World::of(3).with_topic();
    assert_eq!(elect(&mut world, Preferred, "u"), Err(ErrorCode::UnknownTopicOrPartition));
    assert_eq!(elect(&mut world, Preferred, "t"), Err(ErrorCode::ElectionNotNeeded));
    world.fence(1);
    assert_eq!(elect(&mut world, Preferred, "t"), Err(ErrorCode::PreferredLeaderNotAvailable));
    world.start(1, world.died(1));
    assert_eq!(elect(&mut world, Preferred, "t"), Err(ErrorCode::PreferredLeaderNotAvailable));
    world.set_isr(&[1, 2, 3]);
    assert_eq!(elect(&mut world, Preferred, "t"), Ok(()));
    assert_eq!(world.state().0, 1);
    assert_eq!(elect(&mut world, Unclean, "t"), Err(ErrorCode::ElectionNotNeeded));
    for node in [3, 2, 1] {
        world.fence(node);
    }
    assert_eq!(elect(&mut world, Unclean, "t"), Err(ErrorCode::EligibleLeadersNotAvailable));
    world.start(3, PreviousRun::Unclean);
    assert_eq!(world.state().0, -1);
    assert_eq!(elect(&mut world, Unclean, "t"), Ok(()));
    assert_eq!(world.state(), (3, vec![3], vec![], vec![]));
}

#[test]
fn producer_id_blocks_are_never_allocated_twice() {
    let mut world = World::of(1);
    let ask = Command::AllocateProducerIds { node_id: NodeId(1), broker_epoch: world.epoch(1) };
    for first in [0, 1000, 2000] {
        let reply = Reply::ProducerIds { first: ProducerId(first), count: 1000 };
        assert_eq!(world.run(ask.clone()), reply);
    }
    world.start(1, PreviousRun::Fresh);
    let reply = world.run(ask);
    assert!(matches!(reply, Reply::Refused(r) if r.code == ErrorCode::StaleBrokerEpoch));
}

fn configure(world: &mut World, key: &str, value: &str) {
    let record = MetadataRecord::Config {
        resource: ConfigResource::Topic("t".into()),
        key: key.to_owned(),
        value: Some(value.to_owned()),
    };
    let offset = world.image.offset().plus(1);
    world.image.apply_entry([&record], offset).unwrap();
}

#[test]
fn an_unclean_election_that_is_allowed_later_is_held_with_the_next_tick() {
    let mut world = World::of(3).with_topic();
    for node in [3, 2, 1] {
        world.fence(node);
    }
    world.start(3, world.died(3));
    world.pass(Duration::ZERO);
    assert_eq!(world.state().0, -1, "3 may lack what was acknowledged");
    configure(&mut world, "unclean.leader.election.enable", "true");
    world.pass(Duration::ZERO);
    assert_eq!(world.state(), (3, vec![3], vec![], vec![]));
    assert_eq!(world.partition().recovery, LeaderRecoveryState::Recovering);
}

#[test]
fn changed_min_insync_replicas_applies_to_the_next_isr_change() {
    for (minimum, elr) in [("2", vec![2]), ("1", vec![])] {
        let mut world = World::of(3).with_topic();
        configure(&mut world, "min.insync.replicas", minimum);
        world.fence(3);
        world.fence(2);
        assert_eq!(world.state(), (1, vec![1], elr, vec![]), "minimum {minimum}");
    }
}
