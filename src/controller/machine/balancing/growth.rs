//! Internal topics get more replicas when brokers join, unless somebody has chosen their number. This
//! does not depend on `ottla.balance`: no replica is taken from any broker.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use crate::machine::balancing::due::candidates;
use crate::machine::balancing::{is_anybody_moving, target};
use crate::machine::{AlterConfigs, Command, ConfigChange, ConfigOperation, NewReplicas};
use ottla_metadata::placement::Candidate;
use ottla_metadata::spread::Spread;
use ottla_metadata::topic_name::{
    AUDIT, CONSUMER_OFFSETS, GROUP_HISTORY, REMOTE_LOG_METADATA, SCHEMAS, SHARE_GROUP_STATE,
    TRANSACTION_STATE,
};
use ottla_metadata::{ConfigResource, Image, Partition, Topic};
use ottla_types::{NodeId, TopicId, TopicName, TopicPartition};

/// The replicas of an internal topic in a cluster with enough brokers: Kafka's default.
pub const FULL_FACTOR: usize = 3;
/// The `min.insync.replicas` of a topic with a [`min_isr_key`] and that many replicas: Kafka's default.
pub const FULL_MIN_ISR: usize = 2;

/// The key for the replicas of `__consumer_offsets`, the history of groups and `_schemas`.
pub const OFFSETS_FACTOR: &str = "offsets.topic.replication.factor";
/// The key for the replicas of `__transaction_state`.
pub const TRANSACTIONS_FACTOR: &str = "transaction.state.log.replication.factor";
/// The key for the `min.insync.replicas` of `__transaction_state`.
pub const TRANSACTIONS_MIN_ISR: &str = "transaction.state.log.min.isr";
/// The key for the replicas of `__share_group_state`.
pub const SHARES_FACTOR: &str = "share.coordinator.state.topic.replication.factor";
/// The key for the `min.insync.replicas` of `__share_group_state`.
pub const SHARES_MIN_ISR: &str = "share.coordinator.state.topic.min.isr";
/// The key for the replicas of `__remote_log_metadata`.
pub const REMOTE_FACTOR: &str = "rlmm.config.remote.log.metadata.topic.replication.factor";
/// The key for the `min.insync.replicas` of `__remote_log_metadata`.
pub const REMOTE_MIN_ISR: &str = "rlmm.config.remote.log.metadata.topic.min.isr";
/// The keys whose values, once set, are left as they are.
pub const KEYS: [&str; 7] = [
    OFFSETS_FACTOR,
    TRANSACTIONS_FACTOR,
    TRANSACTIONS_MIN_ISR,
    SHARES_FACTOR,
    SHARES_MIN_ISR,
    REMOTE_FACTOR,
    REMOTE_MIN_ISR,
];

const MIN_ISR: &str = "min.insync.replicas";
const TOPICS: [&str; 7] = [
    CONSUMER_OFFSETS,
    TRANSACTION_STATE,
    SHARE_GROUP_STATE,
    SCHEMAS,
    GROUP_HISTORY,
    REMOTE_LOG_METADATA,
    AUDIT,
];

/// Those of [`KEYS`] that are set.
pub type SetKeys = BTreeSet<&'static str>;

/// The key for the replicas of an internal topic; none for other topics.
pub fn factor_key(topic: &str) -> Option<&'static str> {
    match topic {
        TRANSACTION_STATE => Some(TRANSACTIONS_FACTOR),
        SHARE_GROUP_STATE => Some(SHARES_FACTOR),
        REMOTE_LOG_METADATA => Some(REMOTE_FACTOR),
        _ => TOPICS.contains(&topic).then_some(OFFSETS_FACTOR),
    }
}

/// The key for the `min.insync.replicas` of an internal topic, if it has one of its own.
pub fn min_isr_key(topic: &str) -> Option<&'static str> {
    match topic {
        TRANSACTION_STATE => Some(TRANSACTIONS_MIN_ISR),
        SHARE_GROUP_STATE => Some(SHARES_MIN_ISR),
        REMOTE_LOG_METADATA => Some(REMOTE_MIN_ISR),
        _ => None,
    }
}

/// A step towards the internal topics of a cluster that had all its brokers from the start.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Growth {
    /// Partitions keep their replicas and their preferred leader, and get more replicas.
    Replicas { topic: TopicName, factor: usize, partitions: Vec<NewReplicas> },
    /// The topic gets [`FULL_MIN_ISR`].
    MinIsr(TopicName),
}

impl Growth {
    /// The command that takes this step. It is one that people send too.
    pub fn into_command(self) -> Command {
        match self {
            Self::Replicas { partitions, .. } => {
                Command::ReassignPartitions { partitions, may_change_factor: true }
            }
            Self::MinIsr(topic) => {
                let topic = ConfigResource::Topic(topic);
                let set = (MIN_ISR.to_owned(), ConfigOperation::Set(FULL_MIN_ISR.to_string()));
                let resources = vec![(topic, ConfigChange::Incremental(vec![set]))];
                Command::AlterConfigs(AlterConfigs { resources, validate_only: false })
            }
        }
    }
}

impl fmt::Display for Growth {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Replicas { topic, factor, .. } => write!(
                f,
                "{topic} gets {factor} replicas, because there are brokers for them and {} is not set",
                factor_key(topic).unwrap_or_default()
            ),
            Self::MinIsr(topic) => write!(
                f,
                "{topic} gets {MIN_ISR}={FULL_MIN_ISR}, because {FULL_FACTOR} replicas are in sync and {} \
                 is not set",
                min_isr_key(topic).unwrap_or_default()
            ),
        }
    }
}

/// The internal topics from which this node has seen somebody take replicas, also by cancelling their
/// growth. That is the first step to a cluster of fewer brokers, so they stay so until a broker joins.
#[derive(Debug, Default)]
pub struct Reductions {
    seen: BTreeMap<TopicId, Arc<Topic>>,
    /// Each such topic, with the brokers that were registered then.
    among: BTreeMap<TopicId, BTreeSet<NodeId>>,
}

impl Reductions {
    /// Takes in what has changed since the last look.
    pub fn look(&mut self, image: &Image) {
        let before = std::mem::take(&mut self.seen);
        for topic in TOPICS.iter().filter_map(|name| own_topic(image, name)) {
            let old = before.get(&topic.id).filter(|old| !Arc::ptr_eq(old, topic));
            if old.is_some_and(|old| is_reduced(old, topic)) {
                self.among.insert(topic.id, image.brokers.keys().copied().collect());
            }
            self.seen.insert(topic.id, Arc::clone(topic));
        }
        self.among.retain(|topic, among| {
            among.retain(|node| image.broker(*node).is_some());
            image.topic_by_id(*topic).is_some() && among.len() == image.brokers.len()
        });
    }
}

/// Leaves out a topic that only has the name of an internal one.
fn own_topic<'a>(image: &'a Image, name: &str) -> Option<&'a Arc<Topic>> {
    image.topic(name).filter(|topic| name != REMOTE_LOG_METADATA || topic.is_remote_metadata())
}

fn is_reduced(old: &Topic, new: &Topic) -> bool {
    new.partitions.iter().any(|(index, now)| {
        old.partition(*index).is_some_and(|before| target(now).len() < target(before).len())
    })
}

/// Returns the next step, if one is due. One topic grows at a time.
pub fn growth(image: &Image, set: &SetKeys, reductions: &Reductions) -> Option<Growth> {
    let candidates = candidates(image);
    let is_free = |name: &&&str| factor_key(name).is_some_and(|key| !set.contains(key));
    let topics = TOPICS.iter().filter(is_free).filter_map(|name| own_topic(image, name));
    let mut topics = topics.filter(|topic| !reductions.among.contains_key(&topic.id));
    topics.find_map(|topic| more_replicas(image, topic, &candidates)).or_else(|| {
        let is_open = |name: &&&str| min_isr_key(name).is_some_and(|key| !set.contains(key));
        let open = TOPICS.iter().filter(is_free).filter(is_open);
        open.filter_map(|name| own_topic(image, name)).find_map(|topic| higher_minimum(topic))
    })
}

fn higher_minimum(topic: &Topic) -> Option<Growth> {
    // With all replicas in sync, the higher minimum refuses no write, even if one fails next.
    let is_safe = |it: &Arc<Partition>| !it.is_reassigned() && it.isr.len() >= FULL_FACTOR;
    let is_due = !topic.configs.contains_key(MIN_ISR) && topic.partitions.values().all(is_safe);
    is_due.then(|| Growth::MinIsr(topic.name.clone()))
}

fn more_replicas(image: &Image, topic: &Topic, candidates: &[Candidate]) -> Option<Growth> {
    let possible = |partition: &Partition| {
        let free = candidates.iter().filter(|it| !partition.is_replica(it.node_id)).count();
        FULL_FACTOR.min(partition.replicas.len() + free)
    };
    let short = topic
        .partitions
        .iter()
        .filter(|(_, it)| it.leader.is_some() && it.replicas.len() < possible(it));
    let short: Vec<_> = short.collect();
    // A decommission begins with a cordon, and needs a broker without a replica to move each one to.
    let is_cordoned = |node: &NodeId| image.broker(*node).is_some_and(|it| it.is_cordoned());
    let is_busy = |it: &Arc<Partition>| it.is_reassigned() || it.replicas.iter().any(is_cordoned);
    if short.is_empty() || topic.partitions.values().any(is_busy) || is_anybody_moving(image) {
        return None;
    }
    let mut spread = Spread::new(candidates, topic.partitions.values().map(|it| &it.replicas[..]));
    let factor = short.iter().map(|(_, partition)| possible(partition)).max()?;
    let partitions = short.into_iter().map(|(index, partition)| {
        let replicas = spread.resize(&partition.replicas, possible(partition))?;
        let topic_partition = TopicPartition { topic: topic.name.clone(), partition: *index };
        Some(NewReplicas { topic_partition, replicas: Some(replicas) })
    });
    let partitions = partitions.collect::<Option<_>>()?;
    Some(Growth::Replicas { topic: topic.name.clone(), factor, partitions })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use uuid::Uuid;

    use super::*;
    use ottla_metadata::{BrokerRegistration, Cause, LeaderRecoveryState, MetadataRecord};
    use ottla_types::{
        BrokerEpoch, DirectoryId, IncarnationId, LeaderEpoch, PartitionEpoch, PartitionId,
    };

    const DIRECTORY: DirectoryId = DirectoryId(Uuid::from_u128(1_000));

    /// A letter for each broker from 1 on: `a` is active, `f` fenced, `c` cordoned. Each topic has one
    /// partition, with a sign for its replica on each broker: `i` is in sync, `o` out of sync, `+` is
    /// being added, `-` is being removed.
    fn image(brokers: &str, topics: &[(&str, &str)]) -> Image {
        let mut image = Image::default();
        for (node, state) in (1..).zip(brokers.chars()) {
            let registration = Arc::new(BrokerRegistration {
                node_id: NodeId(node),
                broker_epoch: BrokerEpoch(node.into()),
                incarnation: IncarnationId::ZERO,
                endpoints: Vec::new(),
                rack: None,
                fenced: state == 'f',
                in_controlled_shutdown: false,
                directories: vec![DIRECTORY],
                has_offline_directories: false,
                cordoned: if state == 'c' { vec![DIRECTORY] } else { Vec::new() },
                features: Vec::new(),
            });
            image.apply(&MetadataRecord::Broker { registration, cause: Cause::Snapshot }).unwrap();
        }
        for (number, (name, replicas)) in (100..).zip(topics) {
            let topic_id = TopicId(Uuid::from_u128(number));
            image.apply(&MetadataRecord::Topic { name: TopicName::new(name), topic_id }).unwrap();
            let (state, cause) = (Arc::new(partition(replicas)), Cause::Created);
            let partition = PartitionId(0);
            image.apply(&MetadataRecord::Partition { topic_id, partition, state, cause }).unwrap();
        }
        image
    }

    fn partition(replicas: &str) -> Partition {
        let with = |signs: &str| -> Vec<NodeId> {
            let found = (1..).zip(replicas.chars()).filter(|(_, sign)| signs.contains(*sign));
            found.map(|(node, _)| NodeId(node)).collect()
        };
        Partition {
            replicas: with("io+-"),
            directories: vec![DIRECTORY; with("io+-").len()],
            isr: with("i-"),
            elr: Vec::new(),
            last_known_elr: Vec::new(),
            leader: with("i-").first().copied(),
            leader_epoch: LeaderEpoch(1),
            partition_epoch: PartitionEpoch(1),
            recovery: LeaderRecoveryState::Recovered,
            adding: with("+"),
            removing: with("-"),
        }
    }

    /// The new replicas as digits, `min` for the minimum, or nothing.
    fn step(image: &Image, set: &[&'static str], reductions: &Reductions) -> String {
        match growth(image, &set.iter().copied().collect(), reductions) {
            None => String::new(),
            Some(Growth::MinIsr(_)) => "min".to_owned(),
            Some(Growth::Replicas { partitions, .. }) => {
                partitions[0].replicas.iter().flatten().map(NodeId::to_string).collect()
            }
        }
    }

    #[test]
    fn internal_topics_grow_onto_brokers_that_may_get_replicas() {
        for (why, brokers, topic, replicas, expected) in [
            ("alone", "a", CONSUMER_OFFSETS, "i", ""),
            ("a second", "aa", CONSUMER_OFFSETS, "i", "12"),
            ("a third", "aaa", TRANSACTION_STATE, "ii", "123"),
            ("three at most", "aaaaa", SCHEMAS, "i", "123"),
            ("the leader stays first", "aaa", GROUP_HISTORY, " i", "213"),
            ("enough", "aaaa", CONSUMER_OFFSETS, "iii", ""),
            ("not internal", "aaa", "orders", "i", ""),
            ("not onto a fenced broker", "afa", CONSUMER_OFFSETS, "i", "13"),
            ("not onto a cordoned broker", "ac", CONSUMER_OFFSETS, "i", ""),
            ("a replica that is away counts", "afaa", CONSUMER_OFFSETS, "io", "123"),
            ("a decommission", "ca", CONSUMER_OFFSETS, "i", ""),
            ("no leader", "faa", CONSUMER_OFFSETS, "o", ""),
            ("it grows already", "aaa", CONSUMER_OFFSETS, "i+", ""),
            ("the minimum follows", "aaa", TRANSACTION_STATE, "iii", "min"),
            ("not with two replicas", "aa", TRANSACTION_STATE, "ii", ""),
            ("not before all are in sync", "aaa", TRANSACTION_STATE, "iio", ""),
            ("not while one is taken away", "aaa", TRANSACTION_STATE, "ii-", ""),
        ] {
            let image = image(brokers, &[(topic, replicas)]);
            assert_eq!(step(&image, &[], &Reductions::default()), expected, "{why}");
        }
    }

    #[test]
    fn keys_that_are_set_stop_the_growth_of_their_topics() {
        for (key, topic, replicas, expected) in [
            (OFFSETS_FACTOR, CONSUMER_OFFSETS, "i", ""),
            (OFFSETS_FACTOR, SCHEMAS, "i", ""),
            (OFFSETS_FACTOR, GROUP_HISTORY, "i", ""),
            (OFFSETS_FACTOR, TRANSACTION_STATE, "i", "123"),
            (TRANSACTIONS_FACTOR, CONSUMER_OFFSETS, "i", "123"),
            (TRANSACTIONS_FACTOR, TRANSACTION_STATE, "i", ""),
            (TRANSACTIONS_FACTOR, TRANSACTION_STATE, "iii", ""),
            (TRANSACTIONS_MIN_ISR, TRANSACTION_STATE, "i", "123"),
            (TRANSACTIONS_MIN_ISR, TRANSACTION_STATE, "iii", ""),
            (OFFSETS_FACTOR, SHARE_GROUP_STATE, "i", "123"),
            (TRANSACTIONS_MIN_ISR, SHARE_GROUP_STATE, "iii", "min"),
            (SHARES_FACTOR, SHARE_GROUP_STATE, "i", ""),
            (SHARES_MIN_ISR, SHARE_GROUP_STATE, "iii", ""),
        ] {
            let image = image("aaa", &[(topic, replicas)]);
            assert_eq!(step(&image, &[key], &Reductions::default()), expected, "{key}, {topic}");
        }
    }

    #[test]
    fn remote_log_metadata_grows_only_if_it_is_the_brokers_own() {
        let mut image = image("aaa", &[(REMOTE_LOG_METADATA, "i")]);
        for (key, value) in ottla_metadata::remote_topic::SETTINGS {
            assert_eq!(step(&image, &[], &Reductions::default()), "");
            let resource = ConfigResource::Topic(TopicName::new(REMOTE_LOG_METADATA));
            let (key, value) = (key.to_owned(), Some(value.to_owned()));
            image.apply(&MetadataRecord::Config { resource, key, value }).unwrap();
        }
        assert_eq!(step(&image, &[OFFSETS_FACTOR], &Reductions::default()), "123");
        assert_eq!(step(&image, &[REMOTE_FACTOR], &Reductions::default()), "");
    }

    #[test]
    fn growth_leaves_a_topics_own_minimum_and_waits_for_peoples_reassignments() {
        let moving = image("aaa", &[(CONSUMER_OFFSETS, "i"), ("orders", "-+")]);
        assert_eq!(step(&moving, &[], &Reductions::default()), "");
        let mut image = image("aaa", &[(TRANSACTION_STATE, "iii")]);
        let resource = ConfigResource::Topic(TopicName::new(TRANSACTION_STATE));
        let (key, value) = (MIN_ISR.to_owned(), Some("1".to_owned()));
        image.apply(&MetadataRecord::Config { resource, key, value }).unwrap();
        assert_eq!(step(&image, &[], &Reductions::default()), "");
    }

    #[test]
    fn replicas_that_somebody_took_away_come_back_only_when_a_broker_joins() {
        let dialogues: [&[(&str, &str, &str)]; 4] = [
            &[("aaa", "iii", ""), ("aaa", "ii-", ""), ("aaa", "ii", ""), ("aaaa", "ii", "123")],
            // Cancelled.
            &[("aa", "i", "12"), ("aa", "i+", ""), ("aa", "i", ""), ("aaa", "i", "123")],
            // A broker is unregistered, and another one takes its id.
            &[("aaa", "iii", ""), ("aaa", "ii", ""), ("aa", "ii", ""), ("aaa", "ii", "123")],
            // A move takes nothing away.
            &[("aa", "-+", ""), ("aa", " i", "21")],
        ];
        for dialogue in dialogues {
            let mut reductions = Reductions::default();
            for (brokers, replicas, expected) in dialogue {
                let image = image(brokers, &[(CONSUMER_OFFSETS, *replicas)]);
                reductions.look(&image);
                assert_eq!(step(&image, &[], &reductions), *expected, "{replicas} of {dialogue:?}");
            }
        }
    }
}
