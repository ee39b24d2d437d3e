//! The cluster balances and heals itself.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::*;
use crate::machine::balancing::{Calm, Due, MOVES_AT_A_TIME, Patience, due, spread};
use ottla_metadata::balance::Weights;
use ottla_metadata::{BrokerRegistration, Cause};

const CALM: Duration = Duration::from_secs(300);
const AWAY: Duration = Duration::from_secs(1_800);
const PATIENCE: Patience = Patience { calm: CALM, away: AWAY };

/// A cluster, and a controller that looks at it.
struct Balanced {
    world: World,
    calm: Calm,
}

impl Balanced {
    fn of(world: World) -> Self {
        let image = Arc::new(world.image.clone());
        let calm = Calm::new(&image, Monotonic(world.elapsed));
        Balanced { world, calm }
    }

    /// Returns what is due after that time.
    fn after(&mut self, time: Duration) -> Due {
        // The controller looks before and after.
        self.look();
        self.world.pass(time);
        self.look();
        due(&self.world.image, &self.calm, PATIENCE, Monotonic(self.world.elapsed))
    }

    fn look(&mut self) {
        let image = Arc::new(self.world.image.clone());
        self.calm.look(&image, Monotonic(self.world.elapsed));
    }

    fn take(&mut self, step: BalanceStep) -> Vec<Result<(), ErrorCode>> {
        let results = match self.world.run(Command::Balance(step)) {
            Reply::ReassignedPartitions(results) => results,
            Reply::Done => return Vec::new(),
            other => panic!("{other:?}"),
        };
        results.into_iter().map(|one| one.result.map_err(|refusal| refusal.code)).collect()
    }

    /// Has the cluster do what is due, which is a step.
    fn heal(&mut self, time: Duration) -> BalanceStep {
        let Due::Step(step) = self.after(time) else { panic!("nothing is due") };
        assert!(self.take(step.clone()).iter().all(Result::is_ok), "{step:?}");
        step
    }
}

fn moved(from: &[i32], to: Option<&[i32]>, cause: Cause) -> OwnMove {
    let topic_partition = TopicPartition::new("t", 0);
    OwnMove { topic_partition, from: nodes(from), to: to.map(nodes), cause }
}

fn reassign(world: &mut World, target: Option<&[i32]>) {
    let partitions = vec![NewReplicas {
        topic_partition: TopicPartition::new("t", 0),
        replicas: target.map(nodes),
    }];
    let command = Command::ReassignPartitions { partitions, may_change_factor: true };
    let Reply::ReassignedPartitions(results) = world.run(command) else { panic!("no answer") };
    assert!(results[0].result.is_ok(), "{results:?}");
}

#[test]
fn no_balancing_is_due_before_the_cluster_has_been_calm() {
    type Event = fn(&mut World);
    let events: [(&str, Event, bool); 6] = [
        ("nothing", |_| {}, true),
        ("a broker joins", |world| world.start(5, PreviousRun::Fresh), false),
        ("a broker starts again", |world| world.start(2, world.died(2)), false),
        ("a broker without replicas dies", |world| world.fence(4), false),
        ("somebody has moved a replica", |world| reassign(world, Some(&[3, 1, 2])), false),
        ("the ISR changes", |world| world.set_isr(&[1, 2]), true),
    ];
    for (name, event, stays_calm) in events {
        let mut cluster = Balanced::of(World::of(4).with_topic());
        assert_eq!(cluster.after(CALM / 2), Due::Nothing, "{name}");
        event(&mut cluster.world);
        let expected = if stays_calm { Due::Spread } else { Due::Nothing };
        assert_eq!(cluster.after(CALM / 2), expected, "{name}");
        assert_eq!(cluster.after(CALM), Due::Spread, "{name}");
    }
}

#[test]
fn no_balancing_is_due_during_a_manual_reassignment() {
    let mut cluster = Balanced::of(World::of(4).with_topic());
    reassign(&mut cluster.world, Some(&[1, 2, 4]));
    assert_eq!(cluster.after(CALM * 9), Due::Nothing);
    let step = BalanceStep::Move(vec![moved(&[1, 2, 4], Some(&[4, 1, 2]), Cause::Balanced)]);
    let refused = cluster.world.run(Command::Balance(step));
    assert!(matches!(refused, Reply::Refused(_)), "{refused:?}");
    cluster.world.set_isr(&[1, 2, 3, 4]);
    assert_eq!(cluster.after(CALM), Due::Nothing, "it has only just ended");
    assert_eq!(cluster.after(CALM), Due::Spread);
}

#[test]
fn manual_reassignment_right_after_a_finished_own_move_is_not_the_clusters_own() {
    let mut cluster = Balanced::of(World::of(4).with_topic());
    let reordered = moved(&[1, 2, 3], Some(&[2, 1, 3]), Cause::Balanced);
    assert_eq!(cluster.take(BalanceStep::Move(vec![reordered])), [Ok(())]);
    reassign(&mut cluster.world, Some(&[2, 1, 4]));
    assert!(cluster.world.partition().is_reassigned());
    assert_eq!(cluster.world.image.own_moves().count(), 0);
}

#[test]
fn healing_replaces_the_replicas_of_a_broker_that_stays_away() {
    let mut cluster = Balanced::of(World::of(4).with_topic());
    cluster.world.fence(3);
    assert_eq!(cluster.after(AWAY / 2), Due::Nothing);
    let step = cluster.heal(AWAY / 2);
    let healed = moved(&[1, 2, 3], Some(&[1, 2, 4]), Cause::Healed(NodeId(3)));
    assert_eq!(step, BalanceStep::Move(vec![healed]));
    assert_eq!(cluster.world.partition().replicas, nodes(&[1, 2, 4, 3]));
    assert_eq!(cluster.after(AWAY), Due::Nothing, "the copy is under way");
    let event = cluster.world.image.timeline.newest_first().next().unwrap().to_string();
    assert_eq!(event, "t-0: a replica moves 3 → 4, because broker 3 has been away for too long");
    cluster.world.set_isr(&[1, 2, 4]);
    cluster.world.pass(Duration::from_secs(1));
    assert_eq!(cluster.world.partition().replicas, nodes(&[1, 2, 4]));
    assert_eq!(cluster.after(CALM), Due::Spread, "who has nothing is not missed");
    assert_eq!(cluster.world.image.own_moves().count(), 0);
}

#[test]
fn healing_is_cancelled_when_the_broker_returns_before_the_copy_is_done() {
    let mut cluster = Balanced::of(World::of(4).with_topic());
    cluster.world.fence(3);
    cluster.heal(AWAY);
    cluster.world.start(3, cluster.world.died(3));
    assert_eq!(cluster.after(Duration::ZERO), Due::Nothing, "it lacks records still");
    cluster.world.set_isr(&[1, 2, 3]);
    let given_up = moved(&[1, 2, 4], None, Cause::Healed(NodeId(3)));
    assert_eq!(cluster.heal(Duration::ZERO), BalanceStep::Move(vec![given_up]));
    assert_eq!(cluster.world.partition().replicas, nodes(&[1, 2, 3]));
    assert!(!cluster.world.partition().is_reassigned());
    let event = cluster.world.image.timeline.newest_first().next().unwrap().to_string();
    assert_eq!(event, "t-0: the replicas stay on 1, 2, 3, the move is given up");
    assert!(cluster.world.image.balancing.left_alone.is_empty(), "nobody has asked for it");
}

#[test]
fn healing_picks_another_target_when_the_target_broker_dies() {
    let mut cluster = Balanced::of(World::of(5).with_topic());
    cluster.world.fence(3);
    cluster.heal(AWAY);
    cluster.world.fence(4);
    assert_eq!(cluster.after(AWAY / 2), Due::Nothing);
    let given_up = moved(&[1, 2, 4], None, Cause::Healed(NodeId(3)));
    assert_eq!(cluster.heal(AWAY / 2), BalanceStep::Move(vec![given_up]));
    let healed = moved(&[1, 2, 3], Some(&[1, 2, 5]), Cause::Healed(NodeId(3)));
    assert_eq!(cluster.heal(Duration::ZERO), BalanceStep::Move(vec![healed]));
}

#[test]
fn healing_gives_up_an_eligible_replica_also_below_the_minimum() {
    let mut cluster = Balanced::of(World::of(5));
    cluster.world.create(&[1, 2, 3], &[("min.insync.replicas", "3")]);
    cluster.world.fence(3);
    cluster.world.start(3, PreviousRun::Unclean);
    cluster.world.fence(3);
    cluster.world.fence(2);
    assert_eq!(cluster.world.partition().elr, nodes(&[2]));
    let healed = moved(&[1, 2, 3], Some(&[1, 4, 3]), Cause::Healed(NodeId(2)));
    assert_eq!(cluster.take(BalanceStep::Move(vec![healed])), [Ok(())]);
    cluster.world.set_isr(&[1, 4]);
    cluster.world.pass(Duration::from_secs(1));
    assert_eq!(cluster.world.partition().replicas, nodes(&[1, 4, 3]));
}

#[test]
fn healing_skips_a_partition_without_a_leader() {
    let mut cluster = Balanced::of(World::of(4));
    cluster.world.create(&[1], &[]);
    cluster.world.fence(1);
    assert_eq!(cluster.after(AWAY), Due::Nothing);
    let step = moved(&[1], Some(&[2]), Cause::Healed(NodeId(1)));
    let refused = cluster.take(BalanceStep::Move(vec![step]));
    assert_eq!(refused, [Err(ErrorCode::InvalidReplicaAssignment)]);
}

/// Gives broker N the N-th rack.
fn in_racks(world: &mut World, racks: &[&str]) {
    for (node, rack) in (1..).map(NodeId).zip(racks) {
        let registration = BrokerRegistration {
            rack: Some((*rack).to_owned()),
            ..BrokerRegistration::clone(world.image.broker(node).unwrap())
        };
        let cause = Cause::Registered(node);
        let record = MetadataRecord::Broker { registration: Arc::new(registration), cause };
        world.image.apply(&record).unwrap();
    }
}

#[test]
fn healing_only_reports_when_too_many_brokers_are_away() {
    for (brokers, racks, lost, heals) in [
        (4, &[][..], &[3][..], true),
        (4, &[], &[2, 3], false),
        (5, &[], &[2, 3], true),
        (6, &["a", "a", "a", "b", "b", "c"], &[2, 3], true),
        (6, &["b", "a", "a", "b", "b", "c"], &[2, 3], true),
        (6, &["b", "a", "c", "b", "b", "b"], &[2, 3], false),
    ] {
        let mut world = World::of(brokers).with_topic();
        in_racks(&mut world, racks);
        let mut cluster = Balanced::of(world);
        lost.iter().for_each(|node| cluster.world.fence(*node));
        let step = cluster.heal(AWAY);
        let case = format!("{racks:?} {lost:?}");
        if heals {
            assert!(matches!(step, BalanceStep::Move(_)), "{case}: {step:?}");
            continue;
        }
        assert_eq!(step, BalanceStep::TooManyAway(nodes(lost).into_iter().collect()), "{case}");
        assert_eq!(cluster.after(AWAY), Due::Nothing, "{case}: it is said once");
        let event = cluster.world.image.timeline.newest_first().next().unwrap().to_string();
        assert!(event.ends_with("brokers 2, 3 are away at the same time"), "{event}");
        cluster.world.start(2, cluster.world.died(2));
        assert_eq!(cluster.heal(Duration::ZERO), BalanceStep::TooManyAway(BTreeSet::new()));
    }
}

#[test]
fn cancelled_automatic_reassignment_does_not_begin_again() {
    let mut cluster = Balanced::of(World::of(4).with_topic());
    let step = BalanceStep::Move(vec![moved(&[1, 2, 3], Some(&[1, 2, 4]), Cause::Balanced)]);
    assert_eq!(cluster.take(step), [Ok(())]);
    assert!(cluster.world.image.balancing.is_spreading);
    reassign(&mut cluster.world, None);
    assert_eq!(cluster.world.partition().replicas, nodes(&[1, 2, 3]));
    assert!(!cluster.world.image.balancing.is_spreading);
    assert_eq!(cluster.after(CALM * 99), Due::Nothing);
    cluster.world.start(2, cluster.world.died(2));
    assert_eq!(cluster.after(CALM * 99), Due::Nothing, "the brokers are still the same");
    cluster.world.start(5, PreviousRun::Fresh);
    cluster.look();
    assert_eq!(cluster.after(CALM), Due::Spread);

    let mut cluster = Balanced::of(World::of(4).with_topic());
    cluster.world.fence(3);
    cluster.heal(AWAY);
    reassign(&mut cluster.world, None);
    assert_eq!(cluster.after(AWAY * 9), Due::Nothing);
    cluster.world.start(3, cluster.world.died(3));
    cluster.world.fence(3);
    assert!(matches!(cluster.heal(AWAY), BalanceStep::Move(_)), "it is away once more");
}

/// The moves that spread partitions of that size evenly.
fn spreading(world: &World, bytes: u64) -> Vec<OwnMove> {
    let names = world.image.partitions();
    let bytes = names
        .map(|(topic, index, _)| (TopicPartition::new(topic.name.clone(), index.0), bytes))
        .collect();
    let weights = Weights { bytes, ..Weights::default() };
    spread(&world.image, &weights, &BTreeSet::new())
}

fn create_many(world: &mut World, partitions: i32, factor: i16) {
    let topic = NewTopic {
        name: "many".into(),
        num_partitions: partitions,
        replication_factor: factor,
        assignments: Vec::new(),
        configs: Vec::new(),
    };
    let reply = world.run(Command::CreateTopics { topics: vec![topic], validate_only: false });
    assert!(matches!(reply, Reply::CreatedTopics(_)));
}

fn count(world: &World, node: i32) -> usize {
    let partitions = world.image.partitions();
    partitions.filter(|(_, _, partition)| partition.is_replica(NodeId(node))).count()
}

#[test]
fn balancing_gives_a_new_broker_its_share_in_small_steps() {
    let mut world = World::of(3);
    create_many(&mut world, 80, 1);
    assert_eq!(spreading(&world, 1), [], "it is even already");
    world.start(4, PreviousRun::Fresh);
    let mut cluster = Balanced::of(world);
    let plan = spreading(&cluster.world, 1);
    assert_eq!(plan.len(), 20);
    let taken = cluster.take(BalanceStep::Move(plan));
    assert_eq!(taken.iter().filter(|result| result.is_ok()).count(), MOVES_AT_A_TIME);
    assert_eq!(count(&cluster.world, 4), MOVES_AT_A_TIME);
    assert_eq!(cluster.after(CALM), Due::Spread, "its own moves do not disturb it");
    assert_eq!(cluster.take(BalanceStep::IsEven), []);
    let event = cluster.world.image.timeline.newest_first().next().unwrap().to_string();
    assert_eq!(event, "cluster: partitions are spread evenly over the brokers");
}

#[test]
fn balancing_leaves_a_manually_emptied_broker_empty() {
    let mut cluster = Balanced::of(World::of(4));
    create_many(&mut cluster.world, 12, 1);
    let on_4: Vec<_> = cluster.world.image.partitions().collect();
    let on_4 = on_4.iter().filter(|(_, _, partition)| partition.is_replica(NodeId(4)));
    let partitions: Vec<NewReplicas> = on_4
        .map(|(topic, index, _)| NewReplicas {
            topic_partition: TopicPartition::new(topic.name.clone(), index.0),
            replicas: Some(nodes(&[1])),
        })
        .collect();
    let places: Vec<TopicPartition> =
        partitions.iter().map(|it| it.topic_partition.clone()).collect();
    cluster.world.run(Command::ReassignPartitions { partitions, may_change_factor: false });
    for place in places {
        let topic_id = cluster.world.image.topic(&place.topic).unwrap().id;
        let partition = cluster.world.image.partition(&place).unwrap();
        let isr = [1, 4].map(|node| IsrMember {
            node_id: NodeId(node),
            broker_epoch: cluster.world.epoch(node),
        });
        let item = AlterPartitionItem {
            topic_id,
            partition: place.partition,
            leader_epoch: partition.leader_epoch,
            partition_epoch: partition.partition_epoch,
            new_isr: isr.to_vec(),
            recovery: partition.recovery,
        };
        assert_eq!(cluster.world.alter_as(4, item), ErrorCode::None);
    }
    cluster.world.pass(Duration::from_secs(1));
    assert_eq!(count(&cluster.world, 4), 0);
    let gets = |world: &World| {
        let plan = spreading(world, 1);
        plan.iter().any(|it| it.to.as_ref().is_some_and(|to| to.contains(&NodeId(4))))
    };
    assert!(!gets(&cluster.world), "it may be about to be switched off");
    cluster.world.start(4, PreviousRun::Fresh);
    assert!(gets(&cluster.world), "it is back");
}

#[test]
fn balancing_ignores_small_differences() {
    let mut world = World::of(3);
    create_many(&mut world, 30, 1);
    let few = world.image.partitions().filter(|(_, _, it)| it.is_replica(NodeId(1)));
    let few: Vec<TopicPartition> = few
        .take(4)
        .map(|(topic, index, _)| TopicPartition::new(topic.name.clone(), index.0))
        .collect();
    for topic_partition in few {
        let partitions = vec![NewReplicas { topic_partition, replicas: Some(nodes(&[1, 2])) }];
        world.run(Command::ReassignPartitions { partitions, may_change_factor: true });
    }
    assert_eq!(spreading(&world, 1), []);
}

#[test]
fn clusters_of_the_first_release_balance_on_request_only() {
    let world = World::of(1);
    assert!(world.image.balancing.by_default);
    let mut old = World::default();
    let features = ottla_metadata::features::of_first_release();
    old.liveness.members.insert(NodeId(1), Some(features));
    old.run(Command::FormCluster { cluster_id: "test".into() });
    assert!(!old.image.balancing.by_default);
    assert!(!old.records.iter().any(|record| record.since_level() > 30));
}
