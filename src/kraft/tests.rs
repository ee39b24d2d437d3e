//! Kafka's own files say what is right; made-up logs show what they do not have.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use bytes::Bytes;
use uuid::Uuid;

use super::messages::*;
use super::record::KafkaRecord;
use super::*;
use ottla_metadata::{AccessRecord, ConfigResource, Image, MetadataRecord, Partition};
use ottla_record::{BatchBuilder, batches};
use ottla_security::acl::{Acl, Operation, PatternType, Permission, ResourceType};
use ottla_types::{LeaderEpoch, NodeId, Offset, ProducerId, TimestampMs, TopicPartition};

type Folder = BTreeMap<String, Vec<u8>>;

/// What is done to a folder.
type Harm = fn(&mut Folder);

const RELEASES: [&str; 3] = ["3.3", "3.9", "4.4"];
const FIRST_SEGMENT: &str = "00000000000000000000.log";
const MIDDLE_SEGMENT: &str = "00000000000000000159.log";
const LAST_SEGMENT: &str = "00000000000000000222.log";
const NEWEST_SNAPSHOT: &str = "00000000000000000205-0000000002.checkpoint";
const TOPIC_ID: Uuid = Uuid::from_u64_pair(7, 7);

fn fixture(release: &str) -> Folder {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures").join(release);
    let entries = std::fs::read_dir(folder).unwrap().map(Result::unwrap);
    let file = |entry: std::fs::DirEntry| {
        (entry.file_name().into_string().unwrap(), std::fs::read(entry.path()).unwrap())
    };
    entries.map(file).collect()
}

fn sizes(folder: &Folder) -> Vec<(String, u64)> {
    folder.iter().map(|(name, bytes)| (name.clone(), bytes.len() as u64)).collect()
}

fn pieces(folder: &Folder) -> impl FnMut(&str, u64, usize) -> Result<Bytes, String> {
    move |name, position, length| {
        assert!(length <= 1 << 20, "{length} bytes at once");
        Ok(Bytes::copy_from_slice(&folder[name][position as usize..][..length]))
    }
}

fn read_folder(folder: &Folder) -> Result<KafkaMetadata, KraftError> {
    read(&sizes(folder), pieces(folder))
}

fn at(epoch: i32, end: i64) -> Position {
    Position { epoch: LeaderEpoch(epoch), end: Offset(end) }
}

/// The values of a file's metadata records.
fn values(file: &[u8]) -> Vec<Bytes> {
    let all = batches(&Bytes::copy_from_slice(file)).map(Result::unwrap);
    let records = all.filter(|it| !it.header.is_control()).flat_map(|it| it.records().unwrap());
    records.map(|record| record.value.unwrap()).collect()
}

fn batch(epoch: i32, base: i64, records: &[KafkaRecord]) -> Vec<u8> {
    let mut batch = BatchBuilder::new(Offset(base)).leader_epoch(LeaderEpoch(epoch));
    for record in records {
        let value = (0..5).find_map(|version| record.encode(version).ok()).unwrap();
        batch.push(TimestampMs(1), None, Some(&value[..]), &[]).unwrap();
    }
    batch.build().unwrap().to_vec()
}

/// Reads a log that makes the topic `t` with one partition, and then has these records.
fn replayed(records: &[KafkaRecord]) -> Result<KafkaMetadata, KraftError> {
    let topic = TopicRecord { name: "t".into(), topic_id: TOPIC_ID };
    let partition = PartitionRecord {
        partition_id: 0,
        topic_id: TOPIC_ID,
        replicas: vec![1, 2],
        isr: vec![1, 2],
        leader: 1,
        leader_epoch: 0,
        partition_epoch: 0,
        ..Default::default()
    };
    let first = [KafkaRecord::Topic(topic), KafkaRecord::Partition(partition)];
    let log = [batch(1, 0, &first), batch(1, 2, records)].concat();
    read_folder(&Folder::from([(FIRST_SEGMENT.to_owned(), log)]))
}

fn config(resource_type: i8, resource: &str, key: &str, value: &str) -> KafkaRecord {
    KafkaRecord::Config(ConfigRecord {
        resource_type,
        resource_name: resource.into(),
        name: key.into(),
        value: Some(value.into()),
    })
}

fn feature(name: &str, feature_level: i16) -> KafkaRecord {
    KafkaRecord::FeatureLevel(FeatureLevelRecord { name: name.into(), feature_level })
}

fn change(edit: fn(&mut PartitionChangeRecord)) -> KafkaRecord {
    let mut record =
        PartitionChangeRecord { partition_id: 0, topic_id: TOPIC_ID, ..Default::default() };
    edit(&mut record);
    KafkaRecord::PartitionChange(record)
}

fn partition_of(image: &Image) -> Partition {
    Partition::clone(image.partition(&TopicPartition::new("t", 0)).unwrap())
}

fn options(metadata_level: i16) -> SnapshotOptions {
    SnapshotOptions {
        position: at(9, 1000),
        timestamp: TimestampMs(1),
        metadata_level,
        voters: None,
        features: BTreeMap::new(),
    }
}

fn folder_of(snapshot: &Snapshot) -> Folder {
    Folder::from([(snapshot.file_name.clone(), snapshot.bytes.to_vec())])
}

#[test]
fn kafkas_folders_are_read_to_their_ends() {
    for (release, position, level, fixed_voters) in [
        ("3.3", at(1, 142), "3.3-IV3", vec![NodeId(1)]),
        ("3.9", at(1, 135), "3.9-IV0", vec![NodeId(1)]),
        ("4.4", at(2, 231), "4.4-IV2", vec![]),
    ] {
        let folder = fixture(release);
        let found = read_folder(&folder).unwrap();
        assert_eq!((found.position, &found.fixed_voters), (position, &fixed_voters), "{release}");
        assert_eq!(read_position(&sizes(&folder), pieces(&folder)), Ok(position));
        assert_eq!(level_name(found.features["metadata.version"]), level);
        assert_eq!(level_of(release), Some(found.features["metadata.version"]));
        assert_eq!(found.image.topic("orders").unwrap().partitions.len(), 3);
        assert_eq!(found.image.topic("prices").unwrap().configs["cleanup.policy"], "compact");
        assert!(found.image.topic("deleted").is_none());
        assert_eq!((found.image.access.acls.len(), found.image.access.quotas.len()), (4, 5));
        assert!(found.image.next_broker_epoch().0 > position.end.0);
        assert_eq!(found.left_behind, [""; 0]);
        assert_eq!(found.image.features.get("streams.version"), Some(&i16::from(release == "4.4")));
    }
    let found = read_folder(&fixture("4.4")).unwrap();
    assert_eq!(found.voters.unwrap()[2].directory.to_string(), "AC8pJ-7SQgi9wrbPAl2Jng");
    assert_eq!(found.image.next_producer_id, ProducerId(3000));
    assert_eq!(found.image.feature_level("transaction.version"), 2);
    assert_eq!(found.image.features.get("share.version"), Some(&2));
    assert!(found.image.access.tokens.contains_key("rwQmImJ7SOOWhKlkuw5UJw"));
    let lacking = "Ottla lacks features that were on in Kafka (later.version).";
    assert_eq!(replayed(&[feature("later.version", 1)]).unwrap().left_behind, [lacking]);
}

/// Kafka has made each snapshot from the log before it, so this holds our replay against Kafka's.
#[test]
fn log_alone_gives_the_same_as_kafkas_snapshot_and_the_rest() {
    for release in RELEASES {
        let mut folder = fixture(release);
        let whole = read_folder(&folder).unwrap();
        while let Some(name) = folder.keys().rfind(|name| name.ends_with(".checkpoint")).cloned() {
            folder.remove(&name);
            assert_eq!(read_folder(&folder).unwrap(), whole, "{release} without {name}");
        }
    }
}

#[test]
fn records_are_printed_as_by_kafka_and_encoded_to_the_same_bytes() {
    for release in RELEASES {
        let folder = fixture(release);
        let mut printed = BTreeSet::new();
        for (_, file) in folder.iter().filter(|(name, _)| name.starts_with('0')) {
            for value in values(file) {
                let (record, version) = KafkaRecord::decode(value.clone()).unwrap();
                assert_eq!(record.encode(version).unwrap(), value, "{record:?}");
                printed.insert(record_text(value).unwrap());
            }
        }
        for line in std::str::from_utf8(&folder["printed.json"]).unwrap().lines() {
            assert!(printed.contains(line), "{release}: {line}");
        }
        assert!(printed.iter().any(|text| text.contains(r#""value":5.0E8"#)), "{release}");
    }
}

#[test]
fn damage_and_missing_files_are_refused() {
    fn file<'a>(folder: &'a mut Folder, name: &str) -> &'a mut Vec<u8> {
        folder.get_mut(name).unwrap()
    }
    let cases: [(Harm, &str); 10] = [
        (|it| file(it, NEWEST_SNAPSHOT)[3000] ^= 1, "checkpoint is corrupt at byte 269"),
        (|it| file(it, NEWEST_SNAPSHOT).truncate(269 + 6475), "ends before its footer"),
        (|it| drop(file(it, NEWEST_SNAPSHOT).drain(..269)), "has no header"),
        (|it| file(it, NEWEST_SNAPSHOT).clear(), "ends before its footer"),
        (|it| file(it, LAST_SEGMENT)[65] ^= 1, "222.log is corrupt at byte 0: the checksum"),
        (|it| file(it, LAST_SEGMENT)[9] ^= 1, "222.log is corrupt at byte 0"),
        (|it| file(it, LAST_SEGMENT)[7] ^= 2, "where 222 is due"),
        (|it| file(it, MIDDLE_SEGMENT).truncate(5690), "159.log is corrupt"),
        (|it| drop(it.remove(MIDDLE_SEGMENT)), "missing: nothing has the metadata from offset 205"),
        (|it| it.retain(|name, _| name.ends_with("9.log")), "from offset 0 to"),
    ];
    for (harm, expected) in cases {
        let mut folder = fixture("4.4");
        harm(&mut folder);
        let error = read_folder(&folder).unwrap_err().to_string();
        assert!(error.contains(expected) && error.contains("backup"), "{expected}: {error}");
    }
}

#[test]
fn damage_that_the_snapshot_covers_and_unfinished_files_are_ignored() {
    let mut folder = fixture("4.4");
    let whole = read_folder(&folder);
    folder.get_mut(MIDDLE_SEGMENT).unwrap()[65] ^= 1;
    folder.insert(FIRST_SEGMENT.to_owned(), vec![1; 99]);
    folder.insert("00000000000000000230-0000000002.checkpoint.part".to_owned(), vec![1]);
    folder.insert("00000000000000000300.log.deleted".to_owned(), vec![1]);
    assert_eq!(read_folder(&folder), whole);
}

#[test]
fn torn_tail_is_left_out_and_named() {
    let torn = batch(2, 231, &[config(2, "orders", "retention.ms", "5")]);
    let whole = read_folder(&fixture("4.4")).unwrap();
    for (kept, zeros) in [(1, 0), (60, 0), (torn.len() - 1, 0), (65, 200), (0, (1 << 20) + 99)] {
        let mut folder = fixture("4.4");
        folder.get_mut(LAST_SEGMENT).unwrap().extend([&torn[..kept], &vec![0; zeros][..]].concat());
        let found = read_folder(&folder).unwrap();
        assert_eq!((found.position, &found.image), (whole.position, &whole.image));
        assert!(found.left_behind[0].contains("from byte 648 on"), "{:?}", found.left_behind);
    }
}

#[test]
fn old_log_counts_only_if_its_epoch_is_above_the_snapshots() {
    let mut folder = fixture("3.9");
    let with_snapshot = |folder: &mut Folder, position| {
        let options = SnapshotOptions { position, ..options(DEFAULT_LEVEL) };
        folder.retain(|name, _| name.ends_with(".log"));
        folder.extend(folder_of(&write_snapshot(&Image::default(), &options).unwrap()));
        read_folder(folder).map(|found| (found.position, found.image.topics.len()))
    };
    assert_eq!(with_snapshot(&mut folder, at(2, 50)), Ok((at(2, 50), 0)));
    assert_eq!(with_snapshot(&mut folder, at(1, 500)), Ok((at(1, 500), 0)));
    let error = with_snapshot(&mut folder, at(0, 500)).unwrap_err().to_string();
    assert!(error.contains("above that of the snapshot"), "{error}");
}

#[test]
fn bootstrap_records_count_only_while_the_log_has_none() {
    let mut folder = fixture("4.4");
    folder.retain(|name, _| name.ends_with("-0000000000.checkpoint"));
    let found = read_folder(&folder).unwrap();
    assert_eq!((found.position, found.features["group.version"]), (at(0, 0), 1));
    folder.insert(FIRST_SEGMENT.to_owned(), batch(1, 0, &[feature("metadata.version", 25)]));
    let found = read_folder(&folder).unwrap();
    assert_eq!((found.features.len(), found.voters.unwrap().len()), (1, 3));
}

#[test]
fn only_ended_transactions_count() {
    let begin = || KafkaRecord::BeginTransaction(Default::default());
    let set = |value| config(2, "t", "retention.ms", value);
    let end = KafkaRecord::EndTransaction(Default::default());
    let abort = KafkaRecord::AbortTransaction(Default::default());
    for (records, expected) in [
        (vec![set("1"), begin(), set("2"), end], "2"),
        (vec![set("1"), begin(), set("2"), abort.clone()], "1"),
        (vec![set("1"), begin(), set("2")], "1"),
        (vec![begin(), set("2"), abort, set("3")], "3"),
    ] {
        let found = replayed(&records).unwrap();
        assert_eq!(found.image.topic("t").unwrap().configs["retention.ms"], expected);
        assert_eq!(found.position.end.0, 2 + records.len() as i64);
    }
}

#[test]
fn changes_of_a_partition_raise_its_epochs_as_in_kafka() {
    let eligible = || change(|it| it.eligible_leader_replicas = Some(vec![2]));
    let clear = |name: &str| KafkaRecord::ClearElr(ClearElrRecord { topic_name: name.into() });
    // The leader, its epoch, the partition's epoch, and the number of eligible leaders.
    for (records, expected) in [
        (vec![change(|it| it.isr = Some(vec![1]))], (Some(1), 0, 1, 0)),
        (vec![change(|it| it.leader = 1)], (Some(1), 1, 1, 0)),
        (vec![change(|it| it.leader = -1)], (None, 1, 1, 0)),
        (vec![eligible(), clear("other")], (Some(1), 0, 1, 1)),
        (vec![eligible(), clear("t"), clear("t")], (Some(1), 0, 2, 0)),
        (vec![eligible(), clear("")], (Some(1), 0, 2, 0)),
    ] {
        let it = partition_of(&replayed(&records).unwrap().image);
        let leader = it.leader.map(|node| node.0);
        assert_eq!((leader, it.leader_epoch.0, it.partition_epoch.0, it.elr.len()), expected);
    }
    let grown = replayed(&[change(|it| it.replicas = Some(vec![1, 2, 3]))]).unwrap();
    assert_eq!(partition_of(&grown.image).directories.len(), 3);
}

#[test]
fn what_cannot_be_taken_over_is_refused_with_its_mend() {
    let migration = |zk_migration_state| {
        KafkaRecord::ZkMigrationState(ZkMigrationStateRecord { zk_migration_state })
    };
    let topic = |name: &str| {
        KafkaRecord::Topic(TopicRecord { name: name.into(), topic_id: Uuid::from_u64_pair(8, 8) })
    };
    let tiered = |value| config(2, "t", "remote.storage.enable", value);
    for (record, expected) in [
        (feature("metadata.version", 34), "metadata.version is at level 34"),
        (feature("transaction.version", 3), "Use a newer Ottla"),
        (feature("share.version", 3), "Use a newer Ottla"),
        (feature("streams.version", 2), "Use a newer Ottla"),
        (tiered("true"), "tiered storage, which is on for t."),
        (migration(1), "migration from ZooKeeper is under way"),
        (migration(2), "migration from ZooKeeper is under way"),
        (config(2, "t", "cleanup.policy", "keep"), "topic t cannot be migrated"),
        (topic("../up"), "Topic name is invalid"),
        (change(|it| it.partition_id = 4), "changes t-4, which does not exist"),
        (change(|it| it.replicas = Some(vec![])), "partition 0 has no replicas"),
        (KafkaRecord::EndTransaction(Default::default()), "none is open"),
        (KafkaRecord::AccessControlEntry(Default::default()), "ACL of an unknown kind"),
    ] {
        let error = replayed(&[record]).unwrap_err().to_string();
        assert!(error.contains(expected), "{expected}: {error}");
    }
    assert!(replayed(&[tiered("true"), migration(1), tiered("false"), migration(3)]).is_ok());
    for frame in [&[1_u8, 30, 0, 0], &[1, 20, 1, 0], &[2, 20, 0, 0]] {
        let error = KafkaRecord::decode(Bytes::from_static(frame)).unwrap_err();
        assert!(error.contains("unknown"), "{error}");
    }
}

#[test]
fn what_ottla_lacks_is_named_and_does_not_stop_the_rest() {
    let quota = ClientQuotaRecord {
        entity: vec![EntityData { entity_type: "ip".into(), entity_name: Some("kiosk".into()) }],
        key: "connection_creation_rate".into(),
        value: 5.0,
        remove: false,
    };
    let found = replayed(&[
        config(2, "t", "message.format.version", "2.8"),
        config(2, "t", "segment.bytes", "1000"),
        config(2, "gone", "retention.ms", "1"),
        config(4, "1", "advertised.listeners", "A://a:1"),
        config(16, "all", "interval.ms", "1"),
        config(32, "g", "consumer.session.timeout.ms", "soon"),
        KafkaRecord::ClientQuota(quota),
    ]);
    let KafkaMetadata { image, left_behind, .. } = found.unwrap();
    let kept = BTreeMap::from([("segment.bytes".to_owned(), "1048576".to_owned())]);
    assert_eq!(*image.topic("t").unwrap().configs, kept);
    assert_eq!((image.configured().count(), image.access.quotas.len()), (0, 0));
    assert_eq!(left_behind.len(), 7, "{left_behind:?}");
    let expected = "message.format.version is dropped: Ottla has no such key (topic t).";
    assert!(left_behind.iter().any(|sentence| sentence == expected), "{left_behind:?}");

    let many = (0..500).map(|number| config(2, "t", &format!("key{number}"), ""));
    let found = replayed(&many.collect::<Vec<_>>()).unwrap();
    assert_eq!(found.left_behind[100..], ["400 more are left behind."]);
}

#[test]
fn written_snapshot_is_read_as_the_same_metadata() {
    for release in RELEASES {
        let found = read_folder(&fixture(release)).unwrap();
        let options = SnapshotOptions {
            position: at(9, found.image.next_broker_epoch().0),
            voters: found.voters.clone(),
            features: found.features.clone(),
            ..options(found.features["metadata.version"])
        };
        let snapshot = write_snapshot(&found.image, &options).unwrap();
        assert_eq!(snapshot.left_behind, Vec::<String>::new());
        let again = read_folder(&folder_of(&snapshot)).unwrap();
        assert_eq!(again.image.to_records()[1..], found.image.to_records()[1..], "{release}");
        assert_eq!(again.position, options.position);
        assert_eq!((again.voters, again.features), (found.voters, found.features));
    }
}

/// All but registrations, whose features differ, and rules, whose ids do.
#[test]
fn written_records_are_those_of_kafkas_own_snapshot() {
    for release in ["3.9", "4.4"] {
        let folder = fixture(release);
        let (name, kafkas) = folder.iter().rfind(|it| it.0.ends_with(".checkpoint")).unwrap();
        let found = read_folder(&Folder::from([(name.clone(), kafkas.clone())])).unwrap();
        let level = found.features["metadata.version"];
        let options = SnapshotOptions { features: found.features, ..options(level) };
        let ours = write_snapshot(&found.image, &options).unwrap().bytes;
        let compared = |file: &[u8]| -> BTreeSet<String> {
            let texts = values(file).into_iter().map(|value| record_text(value).unwrap());
            let differing = ["REGISTER_", "ACCESS_CONTROL", "ZK_MIGRATION"];
            texts.filter(|text| !differing.iter().any(|kind| text.contains(*kind))).collect()
        };
        assert_eq!(compared(&ours[..]), compared(&kafkas[..]), "{release}");
    }
}

#[test]
fn every_level_gets_a_snapshot_and_names_what_it_lacks() {
    let image = read_folder(&fixture("4.4")).unwrap().image;
    for level in 7..=33 {
        let snapshot = write_snapshot(&image, &options(level)).unwrap();
        let again = read_folder(&folder_of(&snapshot)).unwrap().image;
        let says = |what: &str| snapshot.left_behind.iter().any(|it| it.contains(what));
        assert_eq!(again.topics.len(), image.topics.len());
        assert_eq!((says("SCRAM"), again.access.credentials.is_empty()), (level < 11, level < 11));
        assert_eq!((says("tokens"), again.access.tokens.is_empty()), (level < 14, level < 14));
        assert_eq!(says("transaction.version"), level < 24);
        let shares =
            (again.share_version(), says("no share groups"), says("no dead-letter topics"));
        let expected = match level {
            ..28 => (0, true, false),
            28..31 => (1, false, true),
            31.. => (2, false, false),
        };
        assert_eq!(shares, expected, "level {level}");
        let streams = (again.streams_version(), says("no streams groups"));
        assert_eq!(streams, if level < 29 { (0, true) } else { (1, false) }, "level {level}");
    }
}

#[test]
fn eligible_leaders_become_the_isr_where_kafka_has_none() {
    let stopped = change(|it| {
        (it.leader, it.isr, it.eligible_leader_replicas) = (-1, Some(vec![]), Some(vec![2]));
    });
    let image = replayed(&[feature("eligible.leader.replicas.version", 1), stopped]).unwrap().image;
    for (level, isr, elr) in [(21, vec![NodeId(2)], vec![]), (25, vec![], vec![NodeId(2)])] {
        let snapshot = write_snapshot(&image, &options(level)).unwrap();
        let again = partition_of(&read_folder(&folder_of(&snapshot)).unwrap().image);
        assert_eq!(again.last_known_elr, elr, "Kafka needs it after a start that has failed");
        assert_eq!((again.leader, again.isr, again.elr), (None, isr, elr));
    }
}

#[test]
fn snapshot_warns_of_ottlas_remote_log_metadata_only() {
    let name = ottla_types::TopicName::new(ottla_metadata::topic_name::REMOTE_LOG_METADATA);
    let (mut image, topic_id) = (Image::default(), ottla_types::TopicId(TOPIC_ID));
    image.apply(&MetadataRecord::Topic { name: name.clone(), topic_id }).unwrap();
    let warnings =
        |image: &Image| write_snapshot(image, &options(DEFAULT_LEVEL)).unwrap().left_behind;
    for (key, value) in ottla_metadata::remote_topic::SETTINGS {
        assert_eq!(warnings(&image), Vec::<String>::new());
        let (resource, value) = (ConfigResource::Topic(name.clone()), Some(value.to_owned()));
        image.apply(&MetadataRecord::Config { resource, key: key.to_owned(), value }).unwrap();
    }
    assert!(warnings(&image)[0].starts_with("Kafka cannot use Ottla's __remote_log_metadata"));
}

#[test]
fn large_snapshot_has_many_batches_and_no_keys_of_ottlas() {
    let mut image = Image::default();
    let keys = (0..3000).map(|number| format!("key{number}")).chain(["ottla.balance".to_owned()]);
    for key in keys {
        let (resource, value) = (ConfigResource::DefaultBroker, Some("x".repeat(1000)));
        image.apply(&MetadataRecord::Config { resource, key, value }).unwrap();
    }
    let snapshot = write_snapshot(&image, &options(DEFAULT_LEVEL)).unwrap();
    assert_eq!(snapshot.left_behind, ["Kafka has no key ottla.balance (default broker)."]);
    assert!(batches(&snapshot.bytes).count() > 6);
    let again = read_folder(&folder_of(&snapshot)).unwrap().image;
    assert_eq!(again.config(&ConfigResource::DefaultBroker).unwrap().len(), 3000);
}

#[test]
fn snapshot_that_would_do_harm_is_not_written() {
    let mut image = read_folder(&fixture("4.4")).unwrap().image;
    let refusal = |image: &Image, options| write_snapshot(image, &options).unwrap_err().to_string();
    assert!(refusal(&image, options(34)).contains("choose 3.3-IV3 to 4.4-IV2"));
    let early = SnapshotOptions { position: at(9, 231), ..options(25) };
    assert!(refusal(&image, early).contains("from 232 on"));
    let acl = Acl {
        resource_type: ResourceType::Topic,
        pattern_type: PatternType::Literal,
        name: "orders".to_owned(),
        principal: Acl::EVERYBODY.to_owned(),
        host: "10.0.0.0/8".to_owned(),
        operation: Operation::All,
        permission: Permission::Deny,
    };
    image.apply(&MetadataRecord::Access(AccessRecord::Acl { acl, is_there: true })).unwrap();
    assert!(refusal(&image, options(31)).contains("from metadata.version 4.4-IV1 on"));
    assert!(write_snapshot(&image, &options(32)).is_ok());
}
