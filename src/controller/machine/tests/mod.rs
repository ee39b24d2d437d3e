//! A controller without a quorum: decisions are applied as if they were committed at once, group by
//! group, and every image in between is checked.
//!
//! - `rules`: the replication rules, by name
//! - `recovery`: lost partitions; preferred leaders; elections on request
//! - `first_leaders`: partitions that were taken over from Kafka
//! - `topics`: topics are created, extended and deleted
//! - `configs`: configuration changes
//! - `directories`: data directories fail and come back; the placement of replicas
//! - `reassign`: replicas move to other brokers; `balancing`: the cluster does so by itself
//! - `features`: feature levels are raised and lowered
//! - `mirrors`: mirrors and promotions; `tiering`: tiered topics and their feature
//! - `remote_topic`: what may be done to `__remote_log_metadata`
//! - `access`: ACLs; `tokens`: delegation tokens
//! - `random`: seeded histories

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod access;
mod balancing;
mod configs;
mod directories;
mod features;
mod first_leaders;
mod known_brokers;
mod mirrors;
mod random;
mod reassign;
mod recovery;
mod remote_topic;
mod rules;
mod tiering;
mod tokens;
mod topics;

use std::time::Duration;

use uuid::Uuid;

use super::*;
use ottla_metadata::features::{of_confirm_leadership, supported};
use ottla_metadata::timeline::Occasion;
use ottla_metadata::{Endpoint, Image, Partition, SecurityProtocol};
use ottla_types::machine::Now;
use ottla_types::{
    DirectoryId, IncarnationId, Monotonic, Offset, PartitionId, TimestampMs, TopicId,
    TopicPartition,
};

#[derive(Debug, Default)]
struct World {
    image: Image,
    liveness: Liveness,
    options: Options,
    elapsed: Duration,
    records: Vec<MetadataRecord>,
    /// Number of decisions so far, from which the seeds are derived.
    decisions: u64,
}

impl World {
    /// Returns a cluster of that many brokers, all unfenced; `min.insync.replicas` is 2.
    fn of(brokers: i32) -> Self {
        let mut world = World::default();
        world.options.broker_defaults.insert("min.insync.replicas".into(), "2".into());
        world.run(Command::FormCluster { cluster_id: "test".into() });
        for node in 1..=brokers {
            world.start(node, PreviousRun::Fresh);
        }
        world
    }

    fn decide(&mut self, command: Command) -> Decision {
        self.decisions += 1;
        let mixed = ottla_types::random::mix(self.decisions);
        let wall = TimestampMs(i64::try_from(self.elapsed.as_millis()).unwrap());
        let now = Now { monotonic: Monotonic(self.elapsed), wall };
        let (image, liveness, options) = (&self.image, &self.liveness, &self.options);
        let seed = u128::from(mixed) << 64 | u128::from(!mixed);
        decide(&Situation { image, liveness, options, now, seed }, command)
    }

    fn run(&mut self, command: Command) -> Reply {
        let text = format!("{command:?}");
        let decision = self.decide(command);
        for group in &decision.groups {
            assert!(!group.is_empty(), "an empty group after {text}");
            let changes = group.iter().filter(|record| record.is_partition_change()).count();
            assert!(changes <= MAX_PARTITION_CHANGES);
            let offset = self.image.offset().plus(1);
            let last_signs = Vec::new();
            let at = TimestampMs(i64::try_from(self.elapsed.as_millis()).unwrap());
            let occasion = Occasion { at, controller: NodeId(1), last_signs, asked_by: None };
            self.image
                .apply_decided(group, offset, &occasion, 1)
                .unwrap_or_else(|e| panic!("{e} after {text}"));
            self.image.check().unwrap_or_else(|fault| panic!("{fault} after {text}"));
            self.records.extend(group.iter().cloned());
        }
        decision.notes.into_iter().for_each(|note| self.liveness.note(note));
        decision.reply
    }

    fn epoch(&self, node: i32) -> BrokerEpoch {
        self.image.broker(NodeId(node)).unwrap().broker_epoch
    }

    fn register(&mut self, node: i32, incarnation: u128, run: PreviousRun) -> Reply {
        self.register_on(node, incarnation, &[(directory(node), run)])
    }

    fn register_on(
        &mut self,
        node: i32,
        incarnation: u128,
        directories: &[(DirectoryId, PreviousRun)],
    ) -> Reply {
        self.register_without(node, incarnation, directories, false)
    }

    /// Like [`Self::register_on`], but the broker may have other directories that it cannot use.
    fn register_without(
        &mut self,
        node: i32,
        incarnation: u128,
        directories: &[(DirectoryId, PreviousRun)],
        has_offline_directories: bool,
    ) -> Reply {
        self.run(Command::RegisterBroker(RegisterBroker {
            node_id: NodeId(node),
            cluster_id: Some("test".into()),
            incarnation: IncarnationId(Uuid::from_u128(incarnation)),
            endpoints: vec![Endpoint {
                listener: "PLAINTEXT".into(),
                host: "127.0.0.1".into(),
                port: 9092,
                security_protocol: SecurityProtocol::Plaintext,
            }],
            rack: None,
            directories: directories
                .iter()
                .map(|&(id, previous_run)| RegisteredDirectory { id, previous_run })
                .collect(),
            has_offline_directories,
            features: [supported(), vec![of_confirm_leadership()]].concat(),
        }))
    }

    /// Registers another process of the broker and unfences it.
    fn start(&mut self, node: i32, run: PreviousRun) {
        self.liveness.live.remove(&NodeId(node));
        let incarnation = u128::from(self.decisions) + 1;
        let reply = self.register(node, incarnation, run);
        assert!(matches!(reply, Reply::Registered { .. }), "{reply:?}");
        self.unfence(node);
    }

    fn unfence(&mut self, node: i32) {
        let (node_id, broker_epoch) = (NodeId(node), self.epoch(node));
        self.liveness.live.insert(node_id, broker_epoch);
        assert_eq!(self.run(Command::UnfenceBroker { node_id, broker_epoch }), Reply::Done);
    }

    fn fence(&mut self, node: i32) {
        let (node_id, broker_epoch) = (NodeId(node), self.epoch(node));
        self.liveness.live.remove(&node_id);
        let cause = FenceCause::ProcessDied;
        assert_eq!(self.run(Command::FenceBroker { node_id, broker_epoch, cause }), Reply::Done);
    }

    /// Returns the end of a process that was killed while its machine ran on.
    fn died(&self, node: i32) -> PreviousRun {
        PreviousRun::ProcessDied { broker_epoch: self.epoch(node) }
    }

    /// Adds a topic `t` with one partition on brokers 1, 2 and 3, in this order.
    fn with_topic(mut self) -> Self {
        self.create(&[1, 2, 3], &[]);
        self
    }

    fn create(&mut self, replicas: &[i32], configs: &[(&str, &str)]) {
        let topic = NewTopic {
            name: "t".into(),
            num_partitions: -1,
            replication_factor: -1,
            assignments: vec![TopicAssignment {
                partition: PartitionId(0),
                replicas: nodes(replicas),
            }],
            configs: configs.iter().map(|(k, v)| ((*k).into(), Some((*v).into()))).collect(),
        };
        let reply = self.run(Command::CreateTopics { topics: vec![topic], validate_only: false });
        let Reply::CreatedTopics(created) = reply else { panic!("{reply:?}") };
        assert!(created[0].result.is_ok(), "{created:?}");
    }

    fn partition(&self) -> &Partition {
        self.image.partition(&TopicPartition::new("t", 0)).unwrap()
    }

    /// Returns the request of `t-0`'s leader to set this ISR.
    fn item(&self, isr: &[i32]) -> AlterPartitionItem {
        let partition = self.partition();
        AlterPartitionItem {
            topic_id: self.image.topic("t").unwrap().id,
            partition: PartitionId(0),
            leader_epoch: partition.leader_epoch,
            partition_epoch: partition.partition_epoch,
            new_isr: isr
                .iter()
                .map(|&node| IsrMember { node_id: NodeId(node), broker_epoch: self.epoch(node) })
                .collect(),
            recovery: partition.recovery,
        }
    }

    fn alter_as(&mut self, sender: i32, item: AlterPartitionItem) -> ErrorCode {
        let request = AlterPartition {
            node_id: NodeId(sender),
            broker_epoch: self.epoch(sender),
            partitions: vec![item],
        };
        match self.run(Command::AlterPartition(request)) {
            Reply::AlteredPartitions(altered) => altered[0].error,
            other => panic!("{other:?}"),
        }
    }

    /// Has the leader of `t-0` set its ISR.
    fn set_isr(&mut self, isr: &[i32]) {
        let leader = self.partition().leader.unwrap().0;
        assert_eq!(self.alter_as(leader, self.item(isr)), ErrorCode::None);
    }

    /// Returns the leader, ISR, ELR and last known ELR of `t-0`.
    fn state(&self) -> (i32, Vec<i32>, Vec<i32>, Vec<i32>) {
        let partition = self.partition();
        let sorted = |nodes: &[NodeId]| {
            let mut numbers: Vec<i32> = nodes.iter().map(|node| node.0).collect();
            numbers.sort_unstable();
            numbers
        };
        (
            partition.leader.unwrap_or(NodeId::NONE).0,
            sorted(&partition.isr),
            sorted(&partition.elr),
            sorted(&partition.last_known_elr),
        )
    }

    fn pass(&mut self, time: Duration) {
        self.elapsed += time;
        assert_eq!(self.run(Command::Tick), Reply::Done);
    }
}

fn nodes(numbers: &[i32]) -> Vec<NodeId> {
    numbers.iter().copied().map(NodeId).collect()
}

/// The second data directory of a broker, if it has two.
fn second(node: i32) -> DirectoryId {
    DirectoryId(Uuid::from_u128(2_000 + u128::try_from(node).unwrap()))
}

/// The first data directory of a broker.
fn directory(node: i32) -> DirectoryId {
    DirectoryId(Uuid::from_u128(1_000 + u128::try_from(node).unwrap()))
}

#[test]
fn commands_and_replies_round_trip_between_nodes() {
    let mut world = World::of(3).with_topic();
    let alter = AlterPartition {
        node_id: NodeId(1),
        broker_epoch: world.epoch(1),
        partitions: vec![world.item(&[1, 2])],
    };
    let names = vec![TopicRef::Name("t".into()), TopicRef::Id(TopicId::ZERO)];
    let commands = [
        Command::AlterPartition(alter),
        Command::ElectLeaders { election: ElectionType::Preferred, partitions: None },
        Command::DeleteTopics { topics: names },
        Command::Tick,
        Command::AlterMirrors(AlterMirrors::Start {
            mirror: mirrors::mirror("old", &["*"]),
            topics: vec![mirrors::topic("a", 1)],
            validate_only: false,
        }),
    ];
    for command in commands {
        let bytes = bincode::serialize(&command).unwrap();
        assert_eq!(bincode::deserialize::<Command>(&bytes).unwrap(), command);
        let reply = world.run(command);
        let bytes = bincode::serialize(&reply).unwrap();
        assert_eq!(bincode::deserialize::<Reply>(&bytes).unwrap(), reply);
    }
}
