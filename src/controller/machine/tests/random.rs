//! Seeded histories of random commands. Every image is checked after every group, and the same
//! image must come from the records alone, from their bytes, and from a snapshot and the later
//! records.

use std::collections::{BTreeMap, BTreeSet};

use super::*;
use ottla_metadata::{
    Cause, ConfigResource, LeaderRecoveryState, MetadataRecord, MirrorPhase, Topic, broker_delta,
};
use ottla_types::random::SeededRandom;
use ottla_types::{LeaderEpoch, Random, TopicId};

struct Dice(SeededRandom);

impl Dice {
    fn below(&self, bound: usize) -> usize {
        (&self.0 as &dyn Random).below(bound as u64) as usize
    }

    fn node(&self) -> i32 {
        1 + self.below(4) as i32
    }

    fn name(&self) -> String {
        ["a", "b", "a.b", "a_b"][self.below(4)].to_owned()
    }
}

/// The replicas that have everything committed, as known to an onlooker who sees all logs. While
/// the ISR has its minimum size, something is assumed to be committed that only the ISR is sure to
/// have.
#[derive(Default)]
struct Onlooker {
    holders: BTreeMap<(TopicId, PartitionId), (LeaderEpoch, BTreeSet<NodeId>)>,
    causes: BTreeSet<String>,
}

impl Onlooker {
    /// A machine loses what was not synced, in the logs for which `lost` is true.
    fn loses(&mut self, image: &Image, node: NodeId, lost: impl Fn(&Partition) -> bool) {
        for (topic, index, partition) in image.partitions() {
            if lost(partition)
                && let Some(known) = self.holders.get_mut(&(topic.id, index))
            {
                known.1.remove(&node);
            }
        }
    }

    fn sees(&mut self, image: &Image, record: &MetadataRecord) {
        if matches!(record, MetadataRecord::Config { .. }) {
            return self.sees_configs(image);
        }
        let MetadataRecord::Partition { topic_id, partition, state, cause } = record else {
            return;
        };
        let text = format!("{cause:?}");
        self.causes.insert(text.split('(').next().unwrap().to_owned());
        let min = image.topic_by_id(*topic_id).map_or(1, |topic| minimum(image, topic));
        let isr: BTreeSet<NodeId> = state.isr.iter().copied().collect();
        let first = (state.leader_epoch, isr.clone());
        let known = self.holders.entry((*topic_id, *partition)).or_insert(first);
        if matches!(cause, Cause::UncleanElection(_) | Cause::UncleanRecovery(_)) {
            known.1.clone_from(&isr);
        } else if let Some(leader) = state.leader.filter(|_| state.leader_epoch > known.0) {
            assert!(known.1.contains(&leader), "{leader} lacks what is committed: {record:?}");
        }
        known.0 = state.leader_epoch;
        known.1.retain(|node| state.is_replica(*node));
        if isr.len() >= ottla_metadata::election::effective_min_isr(min, state.factor()) {
            known.1 = isr;
        } else {
            known.1.extend(isr);
        }
    }
}

impl Onlooker {
    /// New settings may let records be committed that were waiting for more replicas.
    fn sees_configs(&mut self, image: &Image) {
        for (topic, index, partition) in image.partitions() {
            let min = minimum(image, topic);
            let min = ottla_metadata::election::effective_min_isr(min, partition.factor());
            if partition.isr.len() >= min
                && let Some(known) = self.holders.get_mut(&(topic.id, index))
            {
                known.1 = partition.isr.iter().copied().collect();
            }
        }
    }
}

/// Returns the `min.insync.replicas` of a topic, as leaders know it (see `World::of`).
fn minimum(image: &Image, topic: &Topic) -> usize {
    let key = "min.insync.replicas";
    let of_all = || image.config(&ConfigResource::DefaultBroker)?.get(key);
    topic.configs.get(key).or_else(of_all).map_or(2, |text| text.parse().unwrap())
}

fn step(world: &mut World, dice: &Dice, onlooker: &mut Onlooker) {
    let node = dice.node();
    let node_id = NodeId(node);
    let registered = world.image.broker(node_id).map(|broker| broker.broker_epoch);
    let broker_epoch = registered.unwrap_or(BrokerEpoch::NONE);
    let command = match dice.below(24) {
        0..=2 => {
            let run = match dice.below(4) {
                0 => PreviousRun::Unclean,
                1 => PreviousRun::Clean { broker_epoch },
                _ => PreviousRun::ProcessDied { broker_epoch },
            };
            if dice.below(4) > 0 {
                world.liveness.live.remove(&node_id);
            }
            let wiped = DirectoryId(Uuid::from_u128(5_000 + dice.below(1_000) as u128));
            let id = if dice.below(12) == 0 { wiped } else { directory(node) };
            let mut directories = vec![(id, run), (second(node), run)];
            let is_one_offline = dice.below(5) == 0;
            if is_one_offline {
                directories.remove(dice.below(2));
            }
            let before = world.image.clone();
            let incarnation = u128::from(world.decisions);
            let reply = world.register_without(node, incarnation, &directories, is_one_offline);
            if matches!(reply, Reply::Registered { .. }) {
                onlooker.loses(&before, node_id, |partition| {
                    let lies_in = partition.directory_of(node_id);
                    let is_there = directories.iter().any(|(id, _)| Some(*id) == lies_in);
                    run == PreviousRun::Unclean || (!is_there && !is_one_offline)
                });
            }
            return;
        }
        3..=5 => {
            world.liveness.live.insert(node_id, broker_epoch);
            Command::UnfenceBroker { node_id, broker_epoch }
        }
        6 => {
            let cause = FenceCause::SessionExpired;
            Command::FenceBroker { node_id, broker_epoch, cause }
        }
        7 if dice.below(2) == 0 => Command::BeginControlledShutdown { node_id, broker_epoch },
        7 => Command::CompleteControlledShutdown { node_id, broker_epoch },
        8 if dice.below(10) == 0 => Command::UnregisterBroker { node_id },
        8 | 9 => alter(world, dice, node_id, broker_epoch),
        10 => create(dice),
        11 if dice.below(5) == 0 => {
            Command::DeleteTopics { topics: vec![TopicRef::Name(dice.name())] }
        }
        11 => Command::CreatePartitions {
            topics: vec![NewPartitions {
                topic: dice.name(),
                count: dice.below(5) as i32,
                assignments: None,
            }],
            validate_only: dice.below(3) == 0,
        },
        12 => Command::ElectLeaders {
            election: if dice.below(6) == 0 {
                ElectionType::Unclean
            } else {
                ElectionType::Preferred
            },
            partitions: None,
        },
        13 => {
            let held = world.image.broker(node_id).and_then(|broker| {
                let directories = &broker.directories;
                directories.get(dice.below(directories.len().max(1))).copied()
            });
            let logs = awaits_log_end(&world.image, node_id)
                .map(|(topic, partition, _)| LogEnd {
                    topic_id: topic.id,
                    partition,
                    directory: held.unwrap_or_default(),
                    last_epoch: LeaderEpoch(dice.below(3) as i32),
                    log_end: Offset(dice.below(9) as i64),
                })
                .collect();
            Command::ReportLogEnds { node_id, broker_epoch, logs }
        }
        14 if dice.below(3) == 0 => {
            let failed = [directory(node), second(node)][dice.below(2)];
            let before = world.image.clone();
            let known = before.broker(node_id).is_some_and(|broker| broker.has_directory(failed));
            let directories = vec![failed];
            let command = Command::DirectoriesOffline { node_id, broker_epoch, directories };
            if world.run(command) == Reply::Done && known {
                let lies_there = |it: &Partition| it.directory_of(node_id) == Some(failed);
                onlooker.loses(&before, node_id, lies_there);
            }
            return;
        }
        15 => assign(world, dice, node_id, broker_epoch),
        16 => configure(dice),
        18 => reassign(world, dice),
        19 => balance(world, dice),
        21.. => Command::AlterMirrors(mirror(world, dice)),
        17 if dice.below(3) == 0 => {
            let all = [directory(node), second(node)].into_iter();
            let directories = all.filter(|_| dice.below(3) == 0).collect();
            Command::CordonDirectories { node_id, broker_epoch, directories }
        }
        17 => {
            let directories = vec![[directory(node), second(node)][dice.below(2)]];
            Command::LeaveIsrs { node_id, broker_epoch, directories }
        }
        _ => {
            world.elapsed += Duration::from_secs(dice.below(40) as u64);
            Command::Tick
        }
    };
    world.run(command);
}

/// Moves a replica or more, or takes back what was not finished.
fn reassign(world: &World, dice: &Dice) -> Command {
    let some = world.image.partitions().filter(|_| dice.below(2) == 0);
    let partitions = some.map(|(topic, partition, _)| {
        let first = dice.below(4);
        let target = (0..=dice.below(3)).map(|next| NodeId(1 + ((first + next) % 4) as i32));
        let replicas = (dice.below(5) > 0).then(|| target.collect());
        let topic_partition = TopicPartition { topic: topic.name.clone(), partition };
        NewReplicas { topic_partition, replicas }
    });
    Command::ReassignPartitions { partitions: partitions.collect(), may_change_factor: true }
}

/// Has the cluster itself move a replica, or take that back.
fn balance(world: &World, dice: &Dice) -> Command {
    let some = world.image.partitions().filter(|_| dice.below(2) == 0);
    let moves = some.map(|(topic, partition, state)| {
        let from: Vec<NodeId> =
            state.replicas.iter().filter(|node| !state.removing.contains(node)).copied().collect();
        let first = dice.below(4);
        let target = (0..from.len()).map(|next| NodeId(1 + ((first + next) % 4) as i32));
        OwnMove {
            topic_partition: TopicPartition::new(topic.name.clone(), partition.0),
            to: (dice.below(5) > 0).then(|| target.collect()),
            from,
            cause: [Cause::Balanced, Cause::Healed(NodeId(dice.node()))][dice.below(2)],
        }
    });
    Command::Balance(BalanceStep::Move(moves.collect()))
}

/// Changes one of two mirrors, sometimes too early or too late.
fn mirror(world: &World, dice: &Dice) -> AlterMirrors {
    let source_cluster_id = ["old", "other"][dice.below(2)].to_owned();
    let name = ["a", "m", "n"][dice.below(3)];
    let partitions = 1 + dice.below(3) as i32;
    let new = vec![mirrors::topic(name, partitions)];
    let mirrored = world.image.mirrors.topics.iter().filter(|_| dice.below(3) > 0);
    let (some, phases): (Vec<TopicId>, Vec<_>) = mirrored.map(|(id, it)| (*id, &it.phase)).unzip();
    let seal = phases.iter().find_map(|phase| match phase {
        MirrorPhase::Sealing { seal, .. } => Some(*seal),
        _ => None,
    });
    match (dice.below(9), seal) {
        (0, _) => {
            let mirror = mirrors::mirror(&source_cluster_id, &["*"]);
            AlterMirrors::Start { mirror, topics: new, validate_only: false }
        }
        (1, _) => AlterMirrors::AddTopics { source_cluster_id, topics: new },
        (2, _) => {
            let min = Some((1 + dice.below(3)).to_string());
            let configs = BTreeMap::from([("min.insync.replicas".to_owned(), min)]);
            let followed =
                |topic_id| FollowedTopic { topic_id, partitions, configs: configs.clone() };
            AlterMirrors::Follow { topics: some.into_iter().map(followed).collect() }
        }
        (3, _) => AlterMirrors::Stop { source_cluster_id },
        (4, Some(seal)) => AlterMirrors::Resume { seal, reason: "it moved".to_owned() },
        (5 | 6, Some(seal)) => AlterMirrors::Promote { seal, ends: mirrors::ends(&world.image) },
        (7, _) => {
            let led = world.image.partitions().filter(|_| dice.below(2) == 0);
            let reports = led.map(|(topic, partition, state)| DivergenceReport {
                topic_id: topic.id,
                partition,
                leader_epoch: state.leader_epoch,
                has_diverged: dice.below(3) > 0,
            });
            AlterMirrors::ReportDivergence { reports: reports.collect() }
        }
        _ => {
            let (is_forced, is_last) = (dice.below(3) == 0, dice.below(3) == 0);
            AlterMirrors::Seal { topics: some, is_forced, is_last }
        }
    }
}

/// Reports the directories of some of a broker's replicas, sometimes one that is not online.
fn assign(world: &World, dice: &Dice, node_id: NodeId, broker_epoch: BrokerEpoch) -> Command {
    let some = world.image.partitions().filter(|_| dice.below(3) == 0);
    let replicas = some
        .map(|(topic, partition, _)| AssignedDirectory {
            topic_id: topic.id,
            partition,
            directory: [directory(node_id.0), second(node_id.0)][dice.below(2)],
        })
        .collect();
    Command::AssignDirectories { node_id, broker_epoch, replicas }
}

fn create(dice: &Dice) -> Command {
    let unclean = ["true", "false", "false"][dice.below(3)];
    let topic = NewTopic {
        name: dice.name(),
        num_partitions: 1 + dice.below(3) as i32,
        replication_factor: 1 + dice.below(3) as i16,
        assignments: Vec::new(),
        configs: vec![
            ("min.insync.replicas".into(), Some((1 + dice.below(3)).to_string())),
            ("unclean.leader.election.enable".into(), Some(unclean.into())),
        ],
    };
    Command::CreateTopics { topics: vec![topic], validate_only: dice.below(5) == 0 }
}

/// Changes a setting that elections depend on, for one topic or for all.
fn configure(dice: &Dice) -> Command {
    let resource = match dice.below(3) {
        0 => ConfigResource::DefaultBroker,
        _ => ConfigResource::Topic(dice.name().as_str().into()),
    };
    let (key, operation) = match dice.below(4) {
        0 => ("min.insync.replicas", ConfigOperation::Delete),
        1 => {
            let unclean = ["true", "false"][dice.below(2)];
            ("unclean.leader.election.enable", ConfigOperation::Set(unclean.to_owned()))
        }
        _ => {
            let min = (1 + dice.below(3)).to_string();
            ("min.insync.replicas", ConfigOperation::Set(min))
        }
    };
    let change = ConfigChange::Incremental(vec![(key.to_owned(), operation)]);
    Command::AlterConfigs(AlterConfigs {
        resources: vec![(resource, change)],
        validate_only: false,
    })
}

/// A leader's request, sometimes a stale or an invalid one.
fn alter(world: &World, dice: &Dice, sender: NodeId, epoch: BrokerEpoch) -> Command {
    let items = world
        .image
        .partitions()
        .filter(|(_, _, partition)| partition.leader == Some(sender) || dice.below(9) == 0)
        .map(|(topic, index, partition)| AlterPartitionItem {
            topic_id: topic.id,
            partition: index,
            leader_epoch: LeaderEpoch(partition.leader_epoch.0 - i32::from(dice.below(9) == 0)),
            partition_epoch: partition.partition_epoch,
            new_isr: partition
                .replicas
                .iter()
                .filter(|&&node| node == sender || dice.below(3) > 0)
                .map(|&node_id| IsrMember { node_id, broker_epoch: BrokerEpoch::NONE })
                .collect(),
            recovery: LeaderRecoveryState::Recovered,
        })
        .collect();
    Command::AlterPartition(AlterPartition {
        node_id: sender,
        broker_epoch: epoch,
        partitions: items,
    })
}

#[test]
fn random_histories_keep_every_invariant_and_replay_to_the_same_image() {
    let (mut causes, mut types) = (BTreeSet::new(), BTreeSet::new());
    for seed in 0..60 {
        let dice = Dice(SeededRandom::new(seed));
        let mut world = World::of(3);
        let mut onlooker = Onlooker::default();
        let mut snapshot = (world.image.clone(), world.records.len());
        for _ in 0..250 {
            let before = world.image.clone();
            let seen = world.records.len();
            step(&mut world, &dice, &mut onlooker);
            world.records[seen..].iter().for_each(|record| onlooker.sees(&world.image, record));
            check_delta(&before, &world.image);
            if dice.below(100) == 0 {
                snapshot =
                    (Image::from_records(&world.image.to_records()).unwrap(), world.records.len());
                assert_eq!(snapshot.0, world.image, "seed {seed}");
            }
        }
        causes.append(&mut onlooker.causes);
        types.extend(world.records.iter().map(MetadataRecord::type_id));
        let stored =
            |record: &MetadataRecord| MetadataRecord::decode(record.encode().unwrap()).unwrap();
        let folded: Vec<MetadataRecord> = world.records.iter().map(stored).collect();
        assert_eq!(folded, world.records, "seed {seed}");
        let mut replayed = Image::default();
        folded.iter().for_each(|record| replayed.apply(record).unwrap());
        same_facts(&replayed, &world.image, seed);
        let (mut image, position) = snapshot;
        folded[position..].iter().for_each(|record| image.apply(record).unwrap());
        same_facts(&image, &world.image, seed);
    }
    assert!((17..=22).all(|of_mirrors| types.contains(&of_mirrors)), "{types:?}");
    let expected = [
        "Balanced",
        "ConfigChanged",
        "ControlledShutdown",
        "Created",
        "DirectoryAssigned",
        "DirectoryOffline",
        "DiskFull",
        "ElectionRequested",
        "Healed",
        "IsrReported",
        "PreferredLeader",
        "Reassigned",
        "Registered",
        "SessionExpired",
        "UncleanElection",
        "UncleanRecovery",
        "UncleanShutdown",
        "Unfenced",
        "Unregistered",
    ];
    assert_eq!(causes.iter().map(String::as_str).collect::<Vec<_>>(), expected);
}

/// Asserts that both images are equal except for version and position, which count entries and not
/// records.
fn same_facts(one: &Image, other: &Image, seed: u64) {
    let facts = |image: &Image| image.to_records().split_off(1);
    assert_eq!(facts(one), facts(other), "seed {seed}");
    assert_eq!(one.next_broker_epoch(), other.next_broker_epoch(), "seed {seed}");
}

/// Asserts that a broker is told exactly what has changed.
fn check_delta(old: &Image, new: &Image) {
    for node in (1..=4).map(NodeId) {
        let delta = broker_delta(old, new, node);
        for (topic, index, partition) in new.partitions().filter(|(_, _, p)| p.is_replica(node)) {
            let known = old.topic_by_id(topic.id).and_then(|topic| topic.partition(index));
            let list =
                if partition.leader == Some(node) { &delta.leaders } else { &delta.followers };
            let is_in_delta = list.iter().any(|replica| {
                replica.topic_id == topic.id
                    && replica.topic_partition.partition == index
                    && replica.partition == *partition
            });
            assert_eq!(is_in_delta, known != Some(partition));
        }
        let gone = old.partitions().filter(|(topic, index, partition)| {
            let left = new.topic_by_id(topic.id).and_then(|topic| topic.partition(*index));
            partition.is_replica(node) && !left.is_some_and(|left| left.is_replica(node))
        });
        assert_eq!(delta.removed.len(), gone.count());
        for topic in new.topics.values() {
            let is_here = topic.partitions.values().any(|partition| partition.is_replica(node));
            let has_changed =
                old.mirrors.topics.get(&topic.id) != new.mirrors.topics.get(&topic.id);
            assert_eq!(delta.mirrors_changed.contains(&topic.name), is_here && has_changed);
        }
        let set = |image: &Image| {
            let of = |resource| image.config(&resource).cloned().unwrap_or_default();
            (of(ConfigResource::DefaultBroker), of(ConfigResource::Broker(node)))
        };
        assert_eq!(delta.broker_configs_changed, set(old) != set(new));
    }
}

#[test]
fn same_seed_gives_the_same_decisions() {
    let history = |seed| {
        let dice = Dice(SeededRandom::new(seed));
        let mut world = World::of(3);
        let mut onlooker = Onlooker::default();
        (0..100).for_each(|_| step(&mut world, &dice, &mut onlooker));
        world.records
    };
    assert_eq!(history(7), history(7));
    assert_ne!(history(7), history(8));
}
