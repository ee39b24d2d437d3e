//! Mirrors are started, followed, promoted and stopped.

use std::collections::BTreeMap;

use super::*;
use ottla_metadata::Truncation;
use ottla_metadata::features::{METADATA_VERSION, MIRROR_VERSION, of_kafka, supported};
use ottla_metadata::timeline::MIRROR_NOTICE;
use ottla_metadata::{Mirror, MirrorPhase, NamePatterns, SourceConnection, broker_delta};
use ottla_types::{LeaderEpoch, TopicIdPartition};

const SOURCE: &str = "old";

pub(super) fn mirror(cluster_id: &str, topics: &[&str]) -> Mirror {
    let patterns = |names: &[&str]| NamePatterns {
        included: names.iter().map(ToString::to_string).collect(),
        ..NamePatterns::default()
    };
    Mirror {
        cluster_id: cluster_id.to_owned(),
        connection: SourceConnection {
            bootstrap_servers: "old:9092".to_owned(),
            properties: [("ssl.key.password".to_owned(), "secret".to_owned())].into(),
            files: BTreeMap::new(),
        },
        topics: patterns(topics),
        groups: patterns(&["*"]),
        replication_factor: Some(2),
    }
}

pub(super) fn topic(name: &str, partitions: i32) -> NewMirroredTopic {
    let configs = [("retention.ms".to_owned(), "5".to_owned())].into();
    NewMirroredTopic { name: name.into(), source_topic_id: None, partitions, configs }
}

/// The reports of all leaders: each partition ends at 10 more than its index.
pub(super) fn ends(image: &Image) -> Vec<SealedEnd> {
    let ends = image.partitions().map(|(topic, partition, state)| SealedEnd {
        topic_id: topic.id,
        partition,
        leader_epoch: state.leader_epoch,
        end: Offset(10 + i64::from(partition.0)),
    });
    ends.collect()
}

fn start(mirror: Mirror, topics: Vec<NewMirroredTopic>) -> AlterMirrors {
    AlterMirrors::Start { mirror, topics, validate_only: false }
}

fn add(topics: Vec<NewMirroredTopic>) -> AlterMirrors {
    AlterMirrors::AddTopics { source_cluster_id: SOURCE.to_owned(), topics }
}

fn stop() -> AlterMirrors {
    AlterMirrors::Stop { source_cluster_id: SOURCE.to_owned() }
}

impl World {
    /// Three brokers that mirror all topics of a source: `a` with two partitions, `b` with one.
    fn mirroring() -> World {
        let mut world = World::of(3);
        world.accepts(start(mirror(SOURCE, &["*"]), vec![topic("a", 2), topic("b", 1)]));
        world
    }

    fn accepts(&mut self, change: AlterMirrors) {
        assert_eq!(self.run(Command::AlterMirrors(change)), Reply::Done);
    }

    fn ignores(&mut self, change: AlterMirrors) {
        let version = self.image.version();
        self.accepts(change);
        assert_eq!(self.image.version(), version);
    }

    fn refuses(&mut self, change: AlterMirrors, code: ErrorCode, words: &str) {
        let version = self.image.version();
        let reply = self.run(Command::AlterMirrors(change));
        let Reply::Refused(refusal) = reply else { panic!("{reply:?}, and not: {words}") };
        assert!(refusal.code == code && refusal.message.contains(words), "{refusal}");
        assert_eq!(self.image.version(), version, "{words}");
    }

    fn id(&self, name: &str) -> TopicId {
        self.image.topic(name).unwrap().id
    }

    fn phase(&self, name: &str) -> &MirrorPhase {
        self.image.mirrors.phase(self.id(name)).unwrap()
    }

    fn sealing(&self, names: &[&str], is_forced: bool, is_last: bool) -> AlterMirrors {
        let topics = names.iter().map(|name| self.id(name)).collect();
        AlterMirrors::Seal { topics, is_forced, is_last }
    }

    fn seal(&mut self, names: &[&str], is_forced: bool, is_last: bool) -> u64 {
        self.accepts(self.sealing(names, is_forced, is_last));
        match self.phase(names[0]) {
            MirrorPhase::Sealing { seal, .. } => *seal,
            other => panic!("{other:?}"),
        }
    }

    fn promote(&mut self, names: &[&str], is_last: bool) {
        let seal = self.seal(names, false, is_last);
        self.accepts(AlterMirrors::Promote { seal, ends: ends(&self.image) });
    }

    fn following(&self, name: &str, partitions: i32, retention: Option<&str>) -> FollowedTopic {
        let configs = [("retention.ms".to_owned(), retention.map(str::to_owned))].into();
        FollowedTopic { topic_id: self.id(name), partitions, configs }
    }

    fn delete(&mut self, name: &str) {
        self.run(Command::DeleteTopics { topics: vec![TopicRef::Id(self.id(name))] });
    }

    pub(super) fn set_levels(&mut self, levels: &[(&str, i16)], kind: FeatureUpdateKind) -> String {
        let updates = levels.iter().map(|&(name, level)| FeatureUpdate {
            name: name.to_owned(),
            level,
            kind,
        });
        match self.run(Command::UpdateFeatures { updates: updates.collect(), validate_only: false })
        {
            Reply::Refused(refusal) => refusal.message,
            _ => "done".to_owned(),
        }
    }
}

#[test]
fn first_mirror_sets_the_feature_and_creates_read_only_topics() {
    let mut world = World::of(3);
    let (mirror, topics) = (mirror(SOURCE, &["*"]), vec![topic("a", 2)]);
    let (tried, with) = (mirror.clone(), topics.clone());
    world.ignores(AlterMirrors::Start { mirror: tried, topics: with, validate_only: true });
    assert!(!world.image.features.contains_key(MIRROR_VERSION));
    world.accepts(start(mirror.clone(), topics.clone()));
    assert_eq!(world.image.feature_level(MIRROR_VERSION), 1);
    let created = world.image.topic("a").unwrap();
    assert_eq!((created.partitions.len(), created.replication_factor()), (2, 2));
    assert_eq!(created.configs["retention.ms"], "5");
    assert!(world.image.mirrors.is_read_only(created.id));
    world.ignores(start(mirror, topics));
}

#[test]
fn mirror_is_refused_until_every_node_and_the_metadata_level_allow_it() {
    let mut world = World::of(3);
    let change = || start(mirror(SOURCE, &["*"]), vec![topic("a", 1)]);
    let unsupported = ErrorCode::UnsupportedVersion;
    world.liveness.members.insert(NodeId(7), Some(of_kafka()));
    world.refuses(change(), unsupported, "Controller 7 does not support this feature: start it");
    world.liveness.members.insert(NodeId(7), Some(supported()));
    world.set_levels(&[(METADATA_VERSION, 32)], FeatureUpdateKind::UnsafeDowngrade);
    world.refuses(change(), unsupported, "ottla features upgrade --metadata 4.4-IV2");
    world.set_levels(&[(METADATA_VERSION, 33)], FeatureUpdateKind::Upgrade);
    let first = world.decide(Command::AlterMirrors(change())).groups.remove(0);
    let allowed: Vec<bool> = first.iter().map(|record| world.image.allows(record)).collect();
    assert_eq!(allowed, [true, false], "the mirror may only follow the feature");
    world.accepts(change());
    let old = ottla_metadata::features::first_unknown(&of_kafka(), &world.image.features);
    assert_eq!(old.map(|unknown| unknown.name), Some(MIRROR_VERSION));
}

#[test]
fn bad_start_is_refused_whole_with_a_sentence() {
    use ErrorCode::{InvalidRequest, InvalidTopicException};
    let mut world = World::of(3).with_topic();
    let all = || mirror(SOURCE, &["*"]);
    let with = |bad| start(all(), vec![topic("good.one", 1), bad]);
    let set = |key: &str, value: String| NewMirroredTopic {
        configs: [(key.to_owned(), value)].into(),
        ..topic("x", 1)
    };
    let factor = |factor| Mirror { replication_factor: Some(factor), ..all() };
    let mut large = all();
    large.connection.files.insert("trust.jks".to_owned(), vec![0; 1 << 20]);
    for (change, code, words) in [
        (with(topic("t", 1)), ErrorCode::TopicAlreadyExists, "offsets: t. Delete them here, or"),
        (with(topic("good_one", 1)), InvalidTopicException, "collides"),
        (with(topic("good.one", 1)), InvalidRequest, "Duplicate"),
        (with(topic("a\nb", 1)), InvalidTopicException, "Topic a\u{fffd}b cannot be mirrored"),
        (with(topic("__consumer_offsets", 1)), InvalidTopicException, "a cluster's own"),
        (with(topic("x", -1)), ErrorCode::InvalidPartitions, "no partitions"),
        (with(topic("x", 10_000)), ErrorCode::PolicyViolation, "10001 new partitions"),
        (with(set("retention.ms", "soon".to_owned())), ErrorCode::InvalidConfig, "Topic x cannot"),
        (with(set("retention.ms", "1".repeat(1 << 19))), ErrorCode::InvalidConfig, "too large"),
        (start(factor(4), vec![topic("x", 1)]), ErrorCode::InvalidReplicationFactor, "4 time(s)"),
        (start(factor(-1), Vec::new()), ErrorCode::InvalidReplicationFactor, "at least 1"),
        (start(mirror("test", &["*"]), Vec::new()), InvalidRequest, "this cluster's own id"),
        (start(mirror("", &["*"]), Vec::new()), InvalidRequest, "cluster id must be"),
        (start(large, Vec::new()), InvalidRequest, "use a trust store"),
        (add(Vec::new()), ErrorCode::ResourceNotFound, "no mirror of cluster old"),
        (stop(), ErrorCode::ResourceNotFound, "no mirror of cluster old"),
    ] {
        world.refuses(change, code, words);
    }
    let mut world = World::mirroring();
    let other = start(mirror("other", &["*"]), vec![topic("b", 1), topic("c", 1), topic("a", 1)]);
    world.refuses(other, ErrorCode::TopicAlreadyExists, "offsets: a, b.");
}

#[test]
fn second_start_replaces_the_connection_and_adds_patterns() {
    let mut world = World::of(3);
    world.accepts(start(mirror(SOURCE, &["a"]), vec![topic("a", 1)]));
    world.refuses(add(vec![topic("b1", 1)]), ErrorCode::InvalidRequest, "do not include topic b1");
    world.promote(&["a"], false);
    let mut newer = mirror(SOURCE, &["a", "b*"]);
    newer.connection.properties.clear();
    world.accepts(start(newer.clone(), vec![topic("a", 1)]));
    let stored = &world.image.mirrors.sources[SOURCE];
    assert_eq!(stored.connection, newer.connection);
    assert!(!stored.topics.matches("a") && !world.image.mirrors.is_read_only(world.id("a")));
    world.accepts(add(vec![topic("b1", 1)]));
    world.ignores(add(vec![topic("b1", 1)]));
}

#[test]
fn thousands_of_partitions_take_small_entries_and_are_promoted_in_one() {
    let mut world = World::of(3);
    let value = "0:1,".repeat(3_000) + "0:1";
    let mut topics: Vec<_> = (0..100).map(|number| topic(&format!("t{number}"), 1)).collect();
    for topic in &mut topics {
        topic.configs.insert("leader.replication.throttled.replicas".to_owned(), value.clone());
    }
    topics.push(topic("wide", 2_100));
    let change = start(mirror(SOURCE, &["*"]), topics);
    let size = |group: &[MetadataRecord]| -> usize {
        group.iter().map(|record| record.encode().unwrap().len()).sum()
    };
    for group in world.decide(Command::AlterMirrors(change)).groups {
        assert!(size(&group) < 1 << 20);
        world.image.apply_entry(&group, world.image.offset().plus(1)).unwrap();
        assert_eq!(world.image.mirrors.topics.len(), world.image.topics.len(), "none is writable");
    }
    let topics = world.image.mirrors.topics.keys().copied().collect();
    world.accepts(AlterMirrors::Seal { topics, is_forced: false, is_last: true });
    let seal = world.seal(&["wide"], false, true);
    let promote = AlterMirrors::Promote { seal, ends: ends(&world.image) };
    let groups = world.decide(Command::AlterMirrors(promote)).groups;
    assert_eq!(groups.len(), 1);
    assert!((2_200 * 8..2_200 * 10).contains(&size(&groups[0])));
}

#[test]
fn only_mirroring_topics_follow_their_source_and_clients_add_no_partitions() {
    let mut world = World::mirroring();
    let follow = |topics| AlterMirrors::Follow { topics };
    let grow = |world: &mut World| {
        let topics = vec![NewPartitions { topic: "a".to_owned(), count: 9, assignments: None }];
        match world.run(Command::CreatePartitions { topics, validate_only: false }) {
            Reply::CreatedPartitions(mut grown) => grown.remove(0).result,
            other => panic!("{other:?}"),
        }
    };
    assert!(grow(&mut world).unwrap_err().message.contains("ottla mirror promote"));
    let bad = vec![world.following("a", 3, None), world.following("b", 1, Some("soon"))];
    world.refuses(follow(bad), ErrorCode::InvalidConfig, "Topic b cannot be mirrored");
    world.accepts(follow(vec![world.following("a", 3, None), world.following("b", 1, Some("7"))]));
    let (a, b) = (world.image.topic("a").unwrap(), world.image.topic("b").unwrap());
    assert_eq!((a.partitions.len(), a.configs.len(), &*b.configs["retention.ms"]), (3, 0, "7"));
    world.ignores(follow(vec![world.following("a", 1, None)]));
    world.seal(&["a"], false, false);
    world.ignores(follow(vec![world.following("a", 4, Some("8"))]));
    assert_eq!(grow(&mut world).unwrap_err().code, ErrorCode::PolicyViolation);
    world.promote(&["a"], false);
    world.ignores(follow(vec![world.following("a", 4, Some("8"))]));
    assert_eq!(grow(&mut world), Ok(()));
    let end = |index| world.image.mirrors.mirrored_end(world.id("a"), PartitionId(index));
    assert_eq!([0, 2, 3].map(end), [Some(Offset(10)), Some(Offset(12)), None]);
}

#[test]
fn every_step_of_a_promotion_leads_from_every_phase_as_the_table_says() {
    let take = |world: &mut World, step: &str| {
        let seal = match world.phase("a") {
            MirrorPhase::Sealing { seal, .. } => *seal,
            _ => 0,
        };
        let change = match step {
            "seal" => world.sealing(&["a"], false, false),
            "force" => world.sealing(&["a"], true, false),
            "resume" => AlterMirrors::Resume { seal, reason: String::new() },
            _ => AlterMirrors::Promote { seal, ends: ends(&world.image) },
        };
        let before = world.phase("a").clone();
        match (world.run(Command::AlterMirrors(change)), world.phase("a")) {
            (Reply::Refused(_), _) => "refused",
            (_, phase) if *phase == before => "-",
            (_, MirrorPhase::Mirroring) => "mirroring",
            (_, MirrorPhase::Sealing { is_forced: false, .. }) => "sealing",
            (_, MirrorPhase::Sealing { is_forced: true, .. }) => "forced",
            (_, MirrorPhase::Promoted { .. }) => "promoted",
        }
    };
    for (way, expected) in [
        (&[][..], ["sealing", "forced", "-", "-"]),
        (&["seal"], ["-", "forced", "mirroring", "promoted"]),
        (&["force"], ["-", "-", "refused", "promoted"]),
        (&["seal", "promote"], ["-", "-", "-", "-"]),
    ] {
        let found = ["seal", "force", "resume", "promote"].map(|step| {
            let mut world = World::mirroring();
            for earlier in way {
                take(&mut world, earlier);
            }
            take(&mut world, step)
        });
        assert_eq!(found, expected, "after {way:?}");
    }
}

#[test]
fn ends_count_only_if_all_are_of_the_present_seal_and_leader() {
    let mut world = World::mirroring();
    let promote = |seal, ends| AlterMirrors::Promote { seal, ends };
    let resumed = world.seal(&["a", "b"], false, false);
    world.accepts(AlterMirrors::Resume { seal: resumed, reason: String::new() });
    let unforced = world.seal(&["a", "b"], false, false);
    let seal = world.seal(&["a", "b"], true, false);
    let reported = ends(&world.image);
    world.ignores(promote(resumed, reported.clone()));
    world.ignores(promote(unforced, reported.clone()));
    let missing = "leader of b-0 has not reported";
    world.refuses(promote(seal, reported[..2].to_vec()), ErrorCode::InvalidRequest, missing);
    let leader = world.image.partition(&TopicPartition::new("a", 0)).unwrap().leader.unwrap();
    world.fence(leader.0);
    world.refuses(promote(seal, reported), ErrorCode::FencedLeaderEpoch, "The end of a-0");
    let reported = ends(&world.image);
    world.delete("b");
    let before = world.image.clone();
    world.accepts(promote(seal, reported));
    assert_eq!(*world.phase("a"), MirrorPhase::Promoted { ends: vec![Offset(10), Offset(11)] });
    assert_eq!(broker_delta(&before, &world.image, leader).mirrors_changed, ["a".into()]);
}

#[test]
fn promotions_that_are_decided_on_one_version_have_different_seals() {
    let mut world = World::mirroring();
    for name in ["a", "b"] {
        let groups =
            world.decide(Command::AlterMirrors(world.sealing(&[name], false, false))).groups;
        groups.iter().flatten().for_each(|record| world.image.apply(record).unwrap());
    }
    assert_ne!(world.phase("a"), world.phase("b"));
}

#[test]
fn deleted_topic_is_mirrored_anew_unless_it_was_promoted() {
    let mut world = World::mirroring();
    world.promote(&["b"], false);
    world.delete("a");
    world.delete("b");
    assert!(world.image.mirrors.topics.is_empty());
    world.refuses(add(vec![topic("b", 1)]), ErrorCode::InvalidRequest, "do not include");
    world.accepts(add(vec![topic("a", 2)]));
    world.accepts(start(mirror(SOURCE, &["b"]), vec![topic("b", 1)]));
    assert!(world.image.mirrors.sources[SOURCE].topics.matches("b"), "it was asked for by name");
}

#[test]
fn mirror_takes_new_topics_until_its_last_promotion_has_happened() {
    let mut world = World::mirroring();
    let seal = world.seal(&["a", "b"], false, true);
    world.accepts(AlterMirrors::Resume { seal, reason: String::new() });
    world.promote(&["a"], false);
    world.seal(&["b"], false, true);
    world.accepts(add(vec![topic("c", 1)]));
    world.image = Image::from_records(&world.image.to_records()).unwrap();
    world.promote(&["b"], true);
    world.refuses(add(vec![topic("d", 1)]), ErrorCode::InvalidRequest, "do not include");
}

#[test]
fn stop_waits_for_the_promotion_and_keeps_the_ends_but_no_secret() {
    let mut world = World::mirroring();
    world.seal(&["a"], false, false);
    world.refuses(stop(), ErrorCode::InvalidRequest, "their mirror: a, b. Promote them");
    world.delete("b");
    world.promote(&["a"], false);
    let has_secret = |world: &World| {
        let records = world.image.to_records();
        records.iter().any(|it| it.encode().unwrap().windows(6).any(|bytes| bytes == b"secret"))
    };
    assert!(has_secret(&world));
    world.accepts(stop());
    assert!(!has_secret(&world));
    assert_eq!(world.image.mirrors.mirrored_end(world.id("a"), PartitionId(1)), Some(Offset(11)));
    let again = start(mirror(SOURCE, &["*"]), vec![topic("a", 2)]);
    world.refuses(again, ErrorCode::TopicAlreadyExists, "offsets: a.");
}

#[test]
fn feature_is_disabled_only_without_mirrors_and_leaves_nothing_that_0_2_0_lacks() {
    use FeatureUpdateKind::{SafeDowngrade, UnsafeDowngrade};
    let mut world = World::mirroring();
    let (off, lower) = ((MIRROR_VERSION, 0), (METADATA_VERSION, 32));
    assert!(world.set_levels(&[off], UnsafeDowngrade).contains("ottla mirror stop"));
    assert!(world.set_levels(&[lower], UnsafeDowngrade).contains("must be disabled"));
    world.promote(&["a", "b"], true);
    world.accepts(stop());
    assert!(world.set_levels(&[off], SafeDowngrade).contains("lose where the mirrored records"));
    assert_eq!(world.set_levels(&[off], UnsafeDowngrade), "done");
    assert!(world.image.next_producer_id.0 >= 1 << 40, "the source's ids are not given out");
    assert!(world.image.to_records().iter().all(|record| record.type_id() <= 16));
    assert_eq!(ottla_metadata::features::first_unknown(&of_kafka(), &world.image.features), None);
    let both = [(MIRROR_VERSION, 1), lower];
    assert!(world.set_levels(&both, UnsafeDowngrade).contains("must be disabled"));
}

#[test]
fn cluster_with_mirrored_topics_gives_out_no_producer_id_of_their_source() {
    let mut world = World::mirroring();
    let command = Command::AllocateProducerIds { node_id: NodeId(1), broker_epoch: world.epoch(1) };
    let Reply::ProducerIds { first, .. } = world.run(command) else { panic!() };
    assert!(first.0 >= 1 << 40, "{first}");
}

#[test]
fn late_start_does_not_undo_a_stop() {
    let mut world = World::of(3);
    let command = || Command::AlterMirrors(start(mirror(SOURCE, &["*"]), Vec::new()));
    assert!(command().is_done_once());
    let submit = |world: &mut World| {
        let now = Now { monotonic: Monotonic(Duration::ZERO), wall: TimestampMs(0) };
        let (image, liveness, options) = (&world.image, &world.liveness, &world.options);
        let situation = Situation { image, liveness, options, now, seed: 1 };
        let decision = decide_once(&situation, Uuid::from_u128(1), command());
        assert_eq!(decision.reply, Reply::Done);
        decision.groups.iter().flatten().for_each(|record| world.image.apply(record).unwrap());
    };
    submit(&mut world);
    world.accepts(stop());
    submit(&mut world);
    assert!(world.image.mirrors.is_empty());
}

/// A report on a partition of `a`, from its leader or from one `epochs_ago`.
fn divergence(world: &World, index: i32, epochs_ago: i32, has_diverged: bool) -> AlterMirrors {
    let (topic, partition) = (world.image.topic("a").unwrap(), PartitionId(index));
    let leader_epoch = LeaderEpoch(topic.partitions[&partition].leader_epoch.0 - epochs_ago);
    let report = DivergenceReport { topic_id: topic.id, partition, leader_epoch, has_diverged };
    AlterMirrors::ReportDivergence { reports: vec![report] }
}

#[test]
fn rule_mirrors_divergence_is_stored_until_the_leader_or_a_promotion_ends_it() {
    let mut world = World::mirroring();
    let stored = |world: &World| {
        let loaded = Image::from_records(&world.image.to_records()).unwrap().mirrors;
        assert_eq!(loaded, world.image.mirrors);
        Vec::from_iter(loaded.topics[&world.id("a")].diverged.iter().map(|it| it.0))
    };
    world.accepts(divergence(&world, 0, 0, true));
    world.accepts(divergence(&world, 1, 0, true));
    world.ignores(divergence(&world, 0, 1, false));

    let seal = world.seal(&["a"], false, false);
    world.ignores(divergence(&world, 0, 0, false));
    assert_eq!(stored(&world), [0, 1]);
    world.accepts(AlterMirrors::Resume { seal, reason: String::new() });
    world.accepts(divergence(&world, 0, 0, false));
    assert_eq!(stored(&world), [1]);

    world.promote(&["a"], false);
    world.ignores(divergence(&world, 0, 0, true));
    assert!(stored(&world).is_empty());
}

#[test]
fn rule_mirrors_no_node_of_0_3_0_is_in_a_cluster_with_a_stored_halt() {
    use FeatureUpdateKind::{SafeDowngrade, UnsafeDowngrade};
    let mut world = World::mirroring();
    let mut old = supported();
    old.iter_mut().find(|it| it.name == MIRROR_VERSION).unwrap().max = 1;
    let takes_old = |world: &World| {
        ottla_metadata::features::first_unknown(&old, &world.image.features).is_none()
    };
    let halt = divergence(&world, 0, 0, true);
    world.liveness.members.insert(NodeId(7), Some(old.clone()));
    world.refuses(halt.clone(), ErrorCode::UnsupportedVersion, "Controller 7 only supports");
    world.liveness.members.insert(NodeId(7), None);
    world.refuses(halt.clone(), ErrorCode::UnsupportedVersion, "Controller 7 has not answered");
    world.liveness.members.insert(NodeId(7), Some(supported()));
    // A broker that is down holds nothing up.
    world.liveness.members.insert(NodeId(3), None);
    world.ignores(divergence(&world, 0, 0, false));
    assert!(takes_old(&world));

    world.accepts(halt.clone());
    world.ignores(halt);
    assert!(!takes_old(&world));
    let lower = [(MIRROR_VERSION, 1)];
    assert!(world.set_levels(&lower, UnsafeDowngrade).contains("topic a is halted"));

    world.liveness.members.remove(&NodeId(3));
    world.promote(&["a"], false);
    let before = (world.image.mirrors.clone(), world.image.next_producer_id);
    assert_eq!(world.set_levels(&lower, SafeDowngrade), "done");
    assert!(takes_old(&world));
    assert_eq!((world.image.mirrors.clone(), world.image.next_producer_id), before);
}

#[test]
fn timeline_tells_a_whole_move() {
    let mut world = World::mirroring();
    world.accepts(divergence(&world, 0, 0, true));
    let mut newer = mirror(SOURCE, &["*"]);
    newer.connection.properties.clear();
    newer.topics.excluded.insert("tmp*".to_owned());
    world.accepts(start(newer, Vec::new()));
    let seal = world.seal(&["a"], false, false);
    world.accepts(AlterMirrors::Resume { seal, reason: "a-0 has\ngrown".to_owned() });
    let notice = format!("{MIRROR_NOTICE}{}", "long ".repeat(60));
    world.run(Command::AlterAccess(AlterAccess::Notices(vec![notice.clone()])));
    world.seal(&["a", "b"], true, true);
    world.promote(&["a", "b"], true);
    world.accepts(stop());
    let stored =
        |record: &MetadataRecord| MetadataRecord::decode(record.encode().unwrap()).unwrap();
    let snapshot: Vec<MetadataRecord> = world.image.to_records().iter().map(stored).collect();
    let timeline = Image::from_records(&snapshot).unwrap().timeline;
    let events = timeline.after(0).filter(|event| event.kind() == "mirror");
    let expected = [
        "mirror: started, from cluster old at old:9092; topics: *; groups: *",
        "mirror: cluster old is the source of 2 topics (a, b)",
        "mirror: changed, with new settings for the connection, from cluster old at old:9092; \
         topics: * without tmp*; groups: *",
        "mirror: the promotion of topic a has begun",
        "mirror: the promotion of topic a is given up, and mirroring goes on: a-0 has\u{fffd}grown",
        notice.as_str(),
        "mirror: the promotion of 2 topics (a, b) is forced, without waiting for the source",
        "mirror: promoted, producers may write to 2 topics (a, b)",
        "mirror: stopped, nothing is copied from cluster old any more",
    ];
    assert_eq!(events.map(ToString::to_string).collect::<Vec<_>>(), expected);
}

#[test]
fn rule_reversal_truncates_only_what_was_saved_from_the_present_leader() {
    let mut world = World::mirroring();
    world.promote(&["a", "b"], true);
    let (topic_id, partition) = (world.id("a"), PartitionId(0));
    let epoch = |world: &World| world.image.topic("a").unwrap().partitions[&partition].leader_epoch;
    let truncate = |leader_epoch| {
        let truncation = Truncation { offset: Offset(4), saved_end: Offset(9), leader_epoch };
        let id = TopicIdPartition { topic_id, partition };
        AlterMirrors::Truncate { partitions: vec![(id, truncation)] }
    };
    let writable = epoch(&world);
    world.refuses(truncate(writable), ErrorCode::InvalidRequest, "is not being reversed");

    world.accepts(AlterMirrors::StartStandby(crate::machine::StartStandby {
        mirror: mirror("new", &["a"]),
        topics: Vec::new(),
        reversed: vec![crate::machine::ReversedTopic { topic_id, turn: 1, source_topic_id: None }],
        copies_access: false,
        kinds: [].into(),
        validate_only: false,
    }));
    let halted = epoch(&world);
    assert!(world.image.mirrors.is_reversing(topic_id) && halted > writable);
    world.ignores(truncate(writable));

    world.accepts(truncate(halted));
    assert_eq!(world.image.mirrors.truncations(topic_id).unwrap()[&partition].offset, Offset(4));
    assert_eq!(world.image.mirrors.topics[&topic_id].diverged, [PartitionId(1)].into());
    assert!(epoch(&world) > halted);
    world.ignores(truncate(halted));

    world.promote(&["a"], true);
    assert_eq!(world.image.mirrors.turn(topic_id), 1);
    let refusal = world.set_levels(&[(MIRROR_VERSION, 1)], FeatureUpdateKind::SafeDowngrade);
    assert!(refusal.contains("which cluster has promoted"), "{refusal}");
}
