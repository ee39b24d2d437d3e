#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::sync::Arc;

use super::*;
use crate::{
    BrokerRegistration, ConfigResource, Image, LeaderRecoveryState, MetadataRecord, Partition,
};
use ottla_types::{
    BrokerEpoch, DirectoryId, IncarnationId, LeaderEpoch, PartitionEpoch, PartitionId, TopicId,
    TopicPartition,
};

/// 12:03:04.530 on some day.
pub(super) const NOON: i64 = 20_000 * 86_400_000 + (12 * 3600 + 3 * 60 + 4) * 1000 + 530;

pub(super) fn nodes(numbers: &[i32]) -> Vec<NodeId> {
    numbers.iter().copied().map(NodeId).collect()
}

/// A cluster of three brokers with its timeline.
pub(super) struct World {
    pub(super) image: Image,
    pub(super) occasion: Occasion,
    pub(super) term: u64,
    last_seen_id: i64,
}

impl World {
    pub(super) fn new() -> World {
        let occasion = Occasion {
            at: TimestampMs(NOON),
            controller: NodeId(1),
            last_signs: Vec::new(),
            asked_by: None,
        };
        let mut world = World { image: Image::default(), occasion, term: 1, last_seen_id: 0 };
        world.apply((1..=3).map(|node| broker(node, false, Cause::Unfenced(NodeId(node)))));
        world.news();
        world
    }

    /// Applies the records as one entry, and checks that a snapshot restores the image.
    pub(super) fn apply(&mut self, records: impl IntoIterator<Item = MetadataRecord>) {
        self.fold(records);
        let rebuilt = stored_and_read(&self.image);
        assert_eq!(rebuilt, self.image, "a snapshot tells the same");
    }

    /// Applies the records as one entry, without checks.
    pub(super) fn fold(&mut self, records: impl IntoIterator<Item = MetadataRecord>) {
        let records: Vec<MetadataRecord> = records.into_iter().collect();
        let offset = self.image.offset().plus(1);
        self.image.apply_decided(&records, offset, &self.occasion, self.term).unwrap();
    }

    /// The events since the last call, in words.
    pub(super) fn news(&mut self) -> Vec<String> {
        let events: Vec<_> = self.image.timeline.after(self.last_seen_id).cloned().collect();
        self.last_seen_id = events.last().map_or(self.last_seen_id, |event| event.id);
        events.iter().map(ToString::to_string).collect()
    }

    pub(super) fn create(&mut self, topic: &str, partitions: i32) {
        self.apply(creation(topic, partitions));
        self.news();
    }
}

/// The image as another node reads it from a snapshot.
pub(super) fn stored_and_read(image: &Image) -> Image {
    let stored = image.to_records().into_iter().map(|record| record.encode().unwrap());
    let read: Vec<_> = stored.map(|bytes| MetadataRecord::decode(bytes).unwrap()).collect();
    Image::from_records(&read).unwrap()
}

pub(super) fn creation(topic: &str, partitions: i32) -> Vec<MetadataRecord> {
    let created = MetadataRecord::Topic { name: topic.into(), topic_id: topic_id(topic) };
    let partitions =
        (0..partitions).map(|index| partition(topic, index, 1, &[1, 2, 3], 0, Cause::Created));
    [created].into_iter().chain(partitions).collect()
}

pub(super) fn topic_id(topic: &str) -> TopicId {
    const PRIME: u128 = (1 << 88) + 0x13b; // FNV
    let hash = topic.bytes().fold(1_u128, |sum, byte| (sum ^ u128::from(byte)).wrapping_mul(PRIME));
    TopicId(uuid::Uuid::from_u128(hash))
}

pub(super) fn broker(node: i32, fenced: bool, cause: Cause) -> MetadataRecord {
    let registration = BrokerRegistration {
        node_id: NodeId(node),
        broker_epoch: BrokerEpoch(i64::from(node)),
        incarnation: IncarnationId::default(),
        endpoints: Vec::new(),
        rack: None,
        fenced,
        in_controlled_shutdown: false,
        directories: vec![DirectoryId::default()],
        has_offline_directories: false,
        cordoned: vec![],
        features: Vec::new(),
    };
    MetadataRecord::Broker { registration: Arc::new(registration), cause }
}

/// A partition's record after `epoch` changes of its leader.
pub(super) fn partition(
    topic: &str,
    index: i32,
    leader: i32,
    isr: &[i32],
    epoch: i32,
    cause: Cause,
) -> MetadataRecord {
    partition_at(topic, index, leader, isr, (epoch, epoch), cause)
}

pub(super) fn partition_at(
    topic: &str,
    index: i32,
    leader: i32,
    isr: &[i32],
    (leader_epoch, partition_epoch): (i32, i32),
    cause: Cause,
) -> MetadataRecord {
    let state = Partition {
        replicas: nodes(&[1, 2, 3]),
        directories: vec![DirectoryId::default(); 3],
        isr: nodes(isr),
        elr: Vec::new(),
        last_known_elr: Vec::new(),
        leader: Some(NodeId(leader)).filter(|leader| *leader != NodeId::NONE),
        leader_epoch: LeaderEpoch(leader_epoch),
        partition_epoch: PartitionEpoch(partition_epoch),
        recovery: LeaderRecoveryState::Recovered,
        adding: Vec::new(),
        removing: Vec::new(),
    };
    let (topic_id, partition) = (topic_id(topic), PartitionId(index));
    MetadataRecord::Partition { topic_id, partition, state: Arc::new(state), cause }
}

pub(super) fn config(resource: ConfigResource, key: &str, value: Option<&str>) -> MetadataRecord {
    MetadataRecord::Config { resource, key: key.into(), value: value.map(str::to_owned) }
}

#[test]
fn broker_death_events_name_the_cause_and_the_leader_changes() {
    let mut world = World::new();
    world.create("orders", 2);
    let (dead, leads) = (Cause::ProcessDied(NodeId(1)), NodeId(1));
    world.occasion.last_signs = vec![LastSign { node_id: leads, at: TimestampMs(NOON - 410) }];
    world.occasion.controller = NodeId(2);
    world.term = 2;
    world.apply([
        partition("orders", 0, 3, &[2, 3], 1, dead),
        partition_at("orders", 1, 1, &[1, 3], (0, 1), Cause::IsrReported(leads)),
        broker(1, true, dead),
    ]);
    let because =
        "because broker 1's connection broke at 12:03:04.120 and did not come back in 410 ms";
    assert_eq!(
        world.news(),
        [
            "controller: 1 → 2, in term 2, 410 ms after the connection of broker 1 broke at 12:03:04.120"
                .to_owned(),
            format!("broker 1: out of service, {because}"),
            format!("orders-0: leader 1 → 3, {because}; epoch 0 → 1; 0.41 s without a leader"),
            format!("orders-0: broker 1 left the ISR, {because}; in sync: 2, 3"),
            "orders-1: broker 2 left the ISR, because of lag behind leader 1; \
             in sync: 1, 3"
                .to_owned(),
        ]
    );
}

#[test]
fn only_events_that_a_client_requested_name_the_client() {
    let mut world = World::new();
    world.create("orders", 1);
    world.occasion.asked_by = Some("adminclient-1 at 10.0.0.5".to_owned());
    world.term = 2;
    world.apply([
        config(ConfigResource::Topic("orders".into()), "retention.ms", Some("5")),
        partition("orders", 0, 1, &[1, 2], 1, Cause::IsrReported(NodeId(1))),
    ]);
    assert_eq!(
        world.news(),
        [
            "controller: 1 elected again, in term 2",
            "topic orders: retention.ms default → 5, by adminclient-1 at 10.0.0.5",
            "orders-0: broker 3 left the ISR, because of lag behind leader 1; \
             in sync: 1, 2",
        ]
    );
}

#[test]
fn many_leader_changes_with_one_cause_are_summed_up() {
    let silent = Cause::SessionExpired(NodeId(1));
    let cause = "because broker 1 fell silent";
    for (topics, partitions, expected) in
        [(2, 5, 10), (2, 6, 2), (4, 3, 12), (10, 2, 20), (11, 2, 1)]
    {
        let mut world = World::new();
        let names: Vec<String> = (0..topics).map(|topic| format!("t{topic:02}")).collect();
        names.iter().for_each(|name| world.create(name, partitions));
        let moves = |name: &String| {
            let name = name.clone();
            (0..partitions)
                .map(move |index| partition(&name, index, 2 + index % 2, &[2, 3], 1, silent))
        };
        world.apply(names.iter().flat_map(moves));
        let news = world.news();
        assert_eq!(news.len(), 2 * expected, "leaders, and who left the ISRs: {news:?}");
        let first = match expected {
            1 => format!("22 partitions of 11 topics: leaders 1 → 2, 3, {cause}"),
            2 => format!("t00, 6 partitions: leaders 1 → 2, 3, {cause}"),
            _ => format!("t00-0: leader 1 → 2, {cause}; epoch 0 → 1"),
        };
        assert_eq!(news[0], first);
    }
}

#[test]
fn topic_and_config_events_appear_once_and_without_secrets() {
    let mut world = World::new();
    let topic = || ConfigResource::Topic("t".into());
    let created = MetadataRecord::Topic { name: "t".into(), topic_id: topic_id("t") };
    let made = |index| partition("t", index, 1, &[1, 2, 3], 0, Cause::Created);
    let password = "listener.name.client.ssl.key.password";
    let long = "x".repeat(500);
    for (records, expected) in [
        (
            vec![created, config(topic(), "retention.ms", Some("5")), made(0)],
            vec!["t: created with 1 partition, 3 replicas each"],
        ),
        (vec![made(1), made(2)], vec!["t: 1 → 3 partitions"]),
        (vec![config(topic(), "retention.ms", Some("7"))], vec!["topic t: retention.ms 5 → 7"]),
        (vec![config(topic(), "retention.ms", Some("7"))], vec![]),
        (vec![config(topic(), "retention.ms", None)], vec!["topic t: retention.ms 7 → default"]),
        (
            vec![config(ConfigResource::DefaultBroker, password, Some("open sesame"))],
            vec!["default broker: listener.name.client.ssl.key.password default → (hidden)"],
        ),
        (
            vec![MetadataRecord::TopicRemoved { topic_id: topic_id("t") }],
            vec!["t: deleted, with 3 partitions"],
        ),
    ] {
        world.apply(records);
        assert_eq!(world.news(), expected);
    }
    world.apply([config(ConfigResource::Group(long.clone()), "k", Some(&long))]);
    assert!(world.news()[0].len() < 450, "what clients choose the length of is cut");
    world.apply([config(ConfigResource::Group("g\n\x1b[2J".into()), "k", Some("a\nb"))]);
    assert_eq!(world.news(), ["group g\u{fffd}\u{fffd}[2J: k default → a\u{fffd}b"]);
}

#[test]
fn every_kind_of_event_has_a_sentence_and_round_trips() {
    let event = |cause, since: Option<i64>, fact| Event {
        id: 1,
        at: TimestampMs(NOON),
        cause,
        since: since.map(|ago| TimestampMs(NOON - ago)),
        asked_by: None,
        fact,
        touched: Vec::new(),
        burst: InBurst::No,
    };
    let one = || Whose::Partition(TopicPartition::new("t", 2));
    let leaders = |from: i32, to: i32| Fact::Leaders {
        whose: one(),
        from: nodes(&[from]),
        to: nodes(&[to]),
        epochs: Some((LeaderEpoch(6), LeaderEpoch(7))),
    };
    let isr = |left: &[i32], joined: &[i32]| Fact::Isr {
        whose: one(),
        left: nodes(left),
        joined: nodes(joined),
        isr: nodes(&[1, 2]),
    };
    let broker = |change| Fact::Broker { node_id: NodeId(1), change };
    let first = NodeId(1);
    for (event, expected) in [
        (
            event(None, None, Fact::Controller { from: None, to: first, term: 1 }),
            "controller: 1 elected, in term 1",
        ),
        (
            event(None, None, Fact::Controller { from: Some(first), to: NodeId(2), term: 3 }),
            "controller: 1 → 2, in term 3, as controller 1 was not heard any more",
        ),
        (
            event(None, None, Fact::Controller { from: Some(first), to: first, term: 4 }),
            "controller: 1 elected again, in term 4",
        ),
        (
            event(Some(Cause::SessionExpired(first)), Some(2100), leaders(1, 2)),
            "t-2: leader 1 → 2, because broker 1 was last heard at 12:03:02.430, 2.1 s before; \
             epoch 6 → 7; at most 2.10 s without a leader",
        ),
        (
            event(Some(Cause::SessionExpired(first)), Some(2100), leaders(1, -1)),
            "t-2: leader 1 → none, because broker 1 was last heard at 12:03:02.430, 2.1 s before; \
             epoch 6 → 7",
        ),
        (
            event(Some(Cause::Registered(first)), Some(30), leaders(1, 2)),
            "t-2: leader 1 → 2, because broker 1's connection broke at 12:03:04.500 and its process \
             started again; epoch 6 → 7; 0.03 s without a leader",
        ),
        (
            event(Some(Cause::PreferredLeader(first)), None, leaders(2, 1)),
            "t-2: leader 2 → 1, because preferred leader 1 is stable again; epoch 6 → 7",
        ),
        (
            event(Some(Cause::IsrReported(first)), None, isr(&[], &[2])),
            "t-2: broker 2 joined the ISR, having caught up with leader 1; in sync: 1, 2",
        ),
        (
            event(Some(Cause::ControlledShutdown(NodeId(3))), None, isr(&[3], &[])),
            "t-2: broker 3 left the ISR, because broker 3 is stopping; in sync: 1, 2",
        ),
        (
            event(Some(Cause::ControlledShutdown(first)), None, broker(BrokerChange::Fenced)),
            "broker 1: out of service, as it has stopped",
        ),
        (
            event(Some(Cause::ProcessDied(first)), None, broker(BrokerChange::Fenced)),
            "broker 1: out of service, because the process of broker 1 died",
        ),
        // The clock was set back in between.
        (
            event(Some(Cause::ProcessDied(first)), Some(-5), leaders(1, 2)),
            "t-2: leader 1 → 2, because broker 1's connection broke at 12:03:04.535 and did not come \
             back in 0 ms; epoch 6 → 7; 0.00 s without a leader",
        ),
    ] {
        assert_eq!(event.to_string(), expected);
        assert_eq!(Event::from_facts(event.to_stored()), Some(event));
    }
}

#[test]
fn empty_entry_adds_an_event_only_for_a_new_controller_term() {
    let mut world = World::new();
    let version = world.image.version();
    world.apply([]);
    assert_eq!((world.image.version(), world.news()), (version, vec![]));
    world.term = 2;
    world.apply([]);
    assert_eq!(world.image.version(), version + 1);
    assert_eq!(world.news(), ["controller: 1 elected again, in term 2"]);
}
