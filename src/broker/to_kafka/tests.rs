//! The snapshot that follows from reports, and a whole node on its way to Kafka.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use uuid::Uuid;

use super::agreement::{Agreement, agree};
use super::report::{ReportedDirectory, ReportedMetadata, ReportedShareState, ReportedSleepers};
use super::*;
use crate::Server;
use crate::testing::Node;
use ottla_config::BrokerConfig;
use ottla_controller::MemberNode;
use ottla_controller::stopped::StoppedMetadata;
use ottla_coordinator::shard::ShardMachine;
use ottla_coordinator::share::ShareStateMachine;
use ottla_coordinator::share::record::{LooseChange, ShareStateRecord, ShareUpdate};
use ottla_kraft::{self as kraft, KafkaMetadata, Position};
use ottla_log::to_kafka::LogEnd;
use ottla_log::{AppendOrigin, MetaProperties};
use ottla_metadata::features::{METADATA_VERSION, MIRROR_VERSION, REMOTE_VERSION, STREAMS_VERSION};
use ottla_metadata::share_settings::{BACKOFF, ORDER};
use ottla_metadata::topic_name::SHARE_GROUP_STATE;
use ottla_metadata::{
    AccessRecord, Cause, ConfigResource, Image, MetadataRecord, Mirror, MirrorRecord, NamePatterns,
    Partition, SourceConnection,
};
use ottla_node::seams::Seams;
use ottla_node::testing as world;
use ottla_node::testing::CONFIG;
use ottla_record::BatchBuilder;
use ottla_security::acl::{Acl, Operation, PatternType, Permission, ResourceType};
use ottla_storage::{Disk, InlineOffload, MemoryCatalog, MemoryDisk};
use ottla_topic_config::TopicConfig;
use ottla_types::share::SharePartitionKey;
use ottla_types::sleepers::Sleeper;
use ottla_types::{
    BrokerEpoch, DirectoryId, LeaderEpoch, NodeId, Offset, PartitionId, ProducerId, TimestampMs,
    TopicPartition,
};

fn disk_of(node: i32) -> DirectoryId {
    DirectoryId(Uuid::from_u128(1_000 + node as u128))
}

fn nodes(ids: &[i32]) -> Vec<NodeId> {
    ids.iter().copied().map(NodeId).collect()
}

/// Three voters with `orders-0`, under leader epoch 5.
fn image(isr: &[i32], elr: &[i32]) -> Image {
    image_of("orders", isr, elr)
}

fn image_of(topic: &str, isr: &[i32], elr: &[i32]) -> Image {
    let mut image = Image::clone(&world::image(&[(topic, &[1])]));
    let before = Partition::clone(image.partition(&TopicPartition::new(topic, 0)).unwrap());
    let state = Arc::new(Partition {
        replicas: nodes(&[1, 2, 3]),
        directories: [1, 2, 3].map(disk_of).to_vec(),
        isr: nodes(isr),
        elr: nodes(elr),
        partition_epoch: before.partition_epoch.next(),
        ..before
    });
    let (topic_id, partition) = (world::topic_id(0), PartitionId(0));
    image
        .apply(&MetadataRecord::Partition { topic_id, partition, state, cause: Cause::Snapshot })
        .unwrap();
    image.apply(&MetadataRecord::ClusterFormed { cluster_id: "c".to_owned() }).unwrap();
    image
}

/// A node whose log of `orders-0` has that last epoch and end.
fn report(node: i32, image: &Image, (epoch, end): (i32, i64), is_intact: bool) -> Report {
    let member = |id: i32| MemberNode { node_id: NodeId(id), host: format!("h{id}"), port: 9093 };
    let metadata = StoppedMetadata {
        term: 2,
        index: 40,
        committed_index: 30,
        voters: vec![[1, 2, 3].map(disk_of).into()],
        members: [1, 2, 3].map(|id| (disk_of(id), member(id))).into(),
        image: Arc::new(image.clone()),
    };
    let log = LogEnd {
        topic_id: world::topic_id(0),
        partition: PartitionId(0),
        last_epoch: LeaderEpoch(epoch),
        latest_epoch: LeaderEpoch(epoch),
        end: Offset(end),
        high_watermark: Offset::ZERO,
    };
    let intact_epoch = is_intact.then_some(BrokerEpoch(node.into()));
    let directory =
        ReportedDirectory { id: disk_of(node), is_for_logs: true, intact_epoch, logs: vec![log] };
    Report {
        node_id: NodeId(node),
        cluster_id: "c".to_owned(),
        written_ms: i64::from(node),
        directories: vec![directory],
        controller_listener: "CONTROLLER".to_owned(),
        controller: Some(member(node)),
        has_dynamic_quorum: false,
        min_insync_replicas: 2,
        kafkas_log: None,
        kafkas_level: None,
        metadata: Some(ReportedMetadata::of(metadata).unwrap()),
        share_states: Vec::new(),
    }
}

fn three() -> Vec<Report> {
    let image = image(&[1, 2, 3], &[]);
    [1, 2, 3].map(|node| report(node, &image, (5, 10), true)).to_vec()
}

fn without(ids: &[i32]) -> Options {
    Options { without: nodes(ids), ..Options::default() }
}

fn at_level(level: i16) -> Options {
    Options { metadata_level: Some(level), ..Options::default() }
}

fn read(name: &str, bytes: &Bytes) -> KafkaMetadata {
    let files = [(name.to_owned(), bytes.len() as u64)];
    kraft::read(&files, |_, at, length| Ok(bytes.slice(at as usize..at as usize + length))).unwrap()
}

/// Returns what Kafka finds in the snapshot of these reports.
fn kafkas_view(reports: &[Report], options: &Options) -> KafkaMetadata {
    let snapshot = agree(reports, options).unwrap().snapshot;
    read(&snapshot.file_name, &snapshot.bytes)
}

#[test]
fn default_level_is_the_lowest_that_loses_nothing_and_no_level_drops_an_acl() {
    let reports = |image: &Image| [1, 2, 3].map(|node| report(node, image, (5, 10), true));
    let level =
        |reports: &[Report]| kafkas_view(reports, &Options::default()).features[METADATA_VERSION];
    let mut image = image(&[1, 2, 3], &[]);
    let mut plain = reports(&image);
    assert_eq!(level(&plain), 25);
    plain[1].kafkas_level = Some(30);
    assert_eq!(level(&plain), 30);
    let notes = agree(&plain, &at_level(25)).unwrap().outcome.notes.join("\n");
    assert!(notes.contains("lower than the 4.3-IV0 that it had"), "{notes}");

    image.features.insert(STREAMS_VERSION.to_owned(), 1);
    assert_eq!(level(&reports(&image)), 29);
    let acl = Acl {
        resource_type: ResourceType::Topic,
        pattern_type: PatternType::Literal,
        name: "orders".to_owned(),
        principal: "User:shop".to_owned(),
        host: "10.0.0.0/8".to_owned(),
        operation: Operation::Read,
        permission: Permission::Allow,
    };
    image.apply(&MetadataRecord::Access(AccessRecord::Acl { acl, is_there: true })).unwrap();
    assert_eq!(level(&reports(&image)), 33);
    let refusal = agree(&reports(&image), &at_level(25)).err().unwrap().to_string();
    assert!(refusal.contains("would lose an ACL at metadata.version 4.0-IV3"), "{refusal}");
}

#[test]
fn tiered_topics_keep_the_cluster_from_kafka() {
    let mut image = image(&[1, 2, 3], &[]);
    image.features.insert(REMOTE_VERSION.to_owned(), 1);
    let resource = ConfigResource::Topic("orders".into());
    let (key, value) = ("remote.storage.enable".to_owned(), Some("true".to_owned()));
    image.apply(&MetadataRecord::Config { resource, key, value }).unwrap();
    let reports = [1, 2, 3].map(|node| report(node, &image, (5, 10), true));
    let refusal = agree(&reports, &Options::default()).err().unwrap().to_string();
    assert!(refusal.contains("on for these topics: orders. Start Ottla"), "{refusal}");
}

#[test]
fn mirrored_topics_go_to_kafka_only_once_promoted_and_without_their_mirror() {
    let connection = SourceConnection {
        bootstrap_servers: "old:9092".to_owned(),
        properties: [("ssl.key.password".to_owned(), "secret".to_owned())].into(),
        files: [("key.pem".to_owned(), vec![7])].into(),
    };
    let (topics, groups) = (NamePatterns::default(), NamePatterns::default());
    let source =
        Mirror { cluster_id: "old".into(), connection, topics, groups, replication_factor: None };
    let (topic_id, mut image) = (world::topic_id(0), image(&[1, 2, 3], &[]));
    image.features.insert(MIRROR_VERSION.to_owned(), 1);
    let mut reports_after = |record| {
        image.apply(&MetadataRecord::Mirror(record)).unwrap();
        [1, 2, 3].map(|node| report(node, &image, (5, 10), true))
    };
    let reports = reports_after(MirrorRecord::Source(Arc::new(source)));
    let reported = reports[0].metadata.as_ref().unwrap().image().unwrap();
    let connection = &reported.mirrors.sources["old"].connection;
    assert!(connection.properties.is_empty() && connection.files.is_empty());
    let reports = reports_after(MirrorRecord::Topic {
        topic_id,
        source_cluster_id: "old".into(),
        source_topic: "orders".into(),
        source_topic_id: None,
        diverged: [].into(),
    });
    let refusal = agree(&reports, &Options::default()).err().unwrap().to_string();
    assert!(refusal.contains("mirrored topics: orders. Start Ottla again"), "{refusal}");
    let reports =
        reports_after(MirrorRecord::Promoted { topics: vec![(topic_id, vec![Offset(4)])] });
    let Agreement { snapshot, outcome, .. } = agree(&reports, &Options::default()).unwrap();
    assert!(outcome.notes.iter().any(|note| note.ends_with("copied (from cluster old).")));
    assert!(!snapshot.bytes.windows(6).any(|bytes| bytes == b"ottla."));
    let kafkas = read(&snapshot.file_name, &snapshot.bytes).image;
    assert!(kafkas.next_producer_id.0 >= 1 << 40, "Kafka must not give out the source's ids");
}

#[test]
fn sleepers_in_a_log_that_may_lead_keep_the_cluster_from_kafka() {
    let mut image = image_of(SHARE_GROUP_STATE, &[1, 2, 3], &[]);
    image
        .apply(&MetadataRecord::Topic { name: "jobs".into(), topic_id: world::topic_id(1) })
        .unwrap();
    let of_topic = |number| {
        let (topic_id, partition) = (world::topic_id(number), PartitionId(4));
        Ok(vec![ReportedSleepers { group: "g".to_owned(), topic_id, partition, count: 7 }])
    };
    let (asleep, deleted, damaged) = (of_topic(1), of_topic(2), Err("it is torn".to_owned()));
    let named = "for done: 7 of group 'g' in jobs-4. Start Ottla again";
    // Node 1 has fallen behind.
    for (found, expected) in [
        ([None, Some(&asleep), Some(&asleep)], named),
        ([Some(&asleep), None, None], ""),
        ([None, Some(&deleted), Some(&deleted)], ""),
        ([None, Some(&damaged), Some(&asleep)], named),
        ([None, Some(&damaged), None], ""),
        ([None, Some(&damaged), Some(&damaged)], "__share_group_state-0 of node 2 cannot be read"),
    ] {
        let mut reports =
            [(1, 9), (2, 10), (3, 10)].map(|(id, end)| report(id, &image, (5, end), true));
        for (report, sleepers) in reports.iter_mut().zip(found) {
            let (topic_id, partition) = (world::topic_id(0), PartitionId(0));
            let state = |sleepers| ReportedShareState { topic_id, partition, sleepers };
            report.share_states.extend(sleepers.cloned().map(state));
            assert_eq!(Report::decode(&report.encode()).unwrap(), *report);
        }
        let refusal = agree(&reports, &Options::default()).err().map(|error| error.to_string());
        assert_eq!(refusal.is_none(), expected.is_empty(), "{found:?}: {refusal:?}");
        assert!(refusal.unwrap_or_default().contains(expected), "{found:?}");
    }
}

#[tokio::test]
async fn node_reports_the_sleepers_that_its_log_ends_with() {
    let directory =
        world::log_directory(&MemoryDisk::new(), &MemoryCatalog::new(), &Arc::default());
    let name = TopicPartition::new(SHARE_GROUP_STATE, 0);
    let log = directory.create(&name, world::topic_id(0), TopicConfig::default()).unwrap();
    let append = |(key, value): (Bytes, Option<Bytes>)| {
        let mut batch = BatchBuilder::new(Offset::ZERO);
        batch.push(TimestampMs(0), Some(&key[..]), value.as_deref(), &[]).unwrap();
        let batch = batch.build().unwrap();
        log.append_as_leader(batch, LeaderEpoch(0), AppendOrigin::Coordinator).unwrap();
    };
    let sleeper = |(offset, due): &(i64, i64)| Sleeper {
        due: TimestampMs(*due),
        offset: Offset(*offset),
        delivery_count: 0,
        key: None,
        turn: None,
        is_dead: false,
    };
    let update = |put: &[(i64, i64)], removed: &[i64]| {
        let change = LooseChange {
            sequence: Default::default(),
            removed: removed.iter().copied().map(Offset).collect(),
            put: put.iter().map(sleeper).collect(),
            losses: Default::default(),
        };
        let update = ShareUpdate {
            snapshot_epoch: 0,
            leader_epoch: LeaderEpoch(0),
            start_offset: Some(Offset(9)),
            delivery_complete_count: 0,
            batches: Vec::new(),
            sleepers: Some(Box::new(change)),
        };
        let (topic_id, partition) = (world::topic_id(1), PartitionId(4));
        let key = SharePartitionKey { group: "g".into(), topic_id, partition };
        ShareStateMachine::encode(&ShareStateRecord::Update(key, update))
    };
    let cut_off = (update(&[], &[]).0, Some(Bytes::from_static(&[0])));
    for (record, expected) in [
        (update(&[(1, 0), (2, 5_000)], &[]), Some(Some(2))),
        (update(&[], &[2]), Some(Some(1))),
        (update(&[], &[1]), None),
        (cut_off, Some(None)),
    ] {
        append(record);
        let found = sleepers::find(directory.logs(), &InlineOffload).await.pop();
        assert_eq!(found.map(|state| state.sleepers.ok().map(|it| it[0].count)), expected);
    }
}

#[test]
fn backoff_and_order_stay_behind_with_a_note() {
    let mut image = image(&[1, 2, 3], &[]);
    let resource = ConfigResource::Group("g".to_owned());
    for (key, value) in [(BACKOFF, "1000"), (ORDER, "key"), ("share.delivery.count.limit", "3")] {
        let (resource, key, value) = (resource.clone(), key.to_owned(), Some(value.to_owned()));
        image.apply(&MetadataRecord::Config { resource, key, value }).unwrap();
    }
    let reports = [1, 2, 3].map(|node| report(node, &image, (5, 10), true));
    let notes = agree(&reports, &Options::default()).unwrap().outcome.notes.join("\n");
    assert!([BACKOFF, ORDER].iter().all(|key| notes.contains(&format!("no key {key}"))), "{notes}");
    let kafkas = kafkas_view(&reports, &Options::default()).image;
    assert_eq!(kafkas.config(&resource).unwrap().iter().count(), 1);
}

#[test]
fn only_the_greatest_logs_of_those_in_sync_may_lead_in_kafka() {
    type Case = (&'static [i32], &'static [i32], [(i32, i64); 3], &'static [i32], &'static [i32]);
    // The ISR, the ELR, the logs, the nodes that have lost power, and who may lead.
    let cases: [Case; 7] = [
        (&[1, 2, 3], &[], [(5, 10), (5, 10), (5, 10)], &[], &[1, 2, 3]),
        (&[1, 2, 3], &[], [(5, 9), (5, 10), (5, 10)], &[], &[2, 3]),
        (&[1], &[2], [(5, 8), (4, 12), (4, 12)], &[], &[1]),
        (&[], &[2, 3], [(5, 12), (5, 10), (5, 9)], &[], &[2]),
        (&[1, 2], &[], [(5, 10), (5, 10), (5, 3)], &[1], &[2]),
        (&[1], &[], [(5, 2), (5, 7), (5, 3)], &[1], &[2]),
        (&[1, 2], &[], [(5, 10), (7, 11), (5, 3)], &[], &[2]),
    ];
    for case in cases {
        let (isr, elr, logs, unclean, expected) = case;
        let image = image(isr, elr);
        let reports = [1, 2, 3]
            .map(|node| report(node, &image, logs[node as usize - 1], !unclean.contains(&node)));
        let image = kafkas_view(&reports, &Options::default()).image;
        let partition = image.partition(&TopicPartition::new("orders", 0)).unwrap();
        assert_eq!(partition.elr, nodes(expected), "{case:?}");
        assert_eq!((partition.leader, partition.isr.len()), (None, 0));
        assert!(logs.iter().all(|(epoch, _)| *epoch < partition.leader_epoch.0), "{case:?}");
        assert!(image.brokers.values().all(|broker| broker.fenced));
    }
}

#[test]
fn records_of_a_dead_branch_lose_to_a_later_leader_that_wrote_nothing() {
    let image = image(&[1], &[]);
    let mut reports = [(1, (2, 10)), (2, (3, 6)), (3, (2, 4))]
        .map(|(node, log)| report(node, &image, log, false));
    reports[0].directories[0].logs[0].latest_epoch = LeaderEpoch(5);
    let image = kafkas_view(&reports, &Options::default()).image;
    assert_eq!(image.partition(&TopicPartition::new("orders", 0)).unwrap().elr, nodes(&[1]));
}

#[test]
fn snapshot_has_the_greatest_metadata_whatever_the_order_of_the_reports() {
    let mut newer = image(&[1, 2, 3], &[]);
    let (node_id, broker_epoch, next_producer_id) = (NodeId(1), BrokerEpoch(1), ProducerId(7_000));
    newer.apply(&MetadataRecord::ProducerIds { node_id, broker_epoch, next_producer_id }).unwrap();
    let mut reports = three();
    reports[1] = report(2, &newer, (5, 10), true);
    reports[1].metadata.as_mut().unwrap().term = 3;
    reports[2].metadata.as_mut().unwrap().index = 50;
    reports[2].kafkas_log = Some((LeaderEpoch(90_000), Offset(80_000)));
    reports[0].has_dynamic_quorum = true;
    let kafkas = kafkas_view(&reports, &Options::default());
    assert_eq!(kafkas.image.next_producer_id, next_producer_id, "the later term wins");
    assert_eq!(kafkas.position, Position { epoch: LeaderEpoch(91_000), end: Offset(81_000) });
    let voters = kafkas.voters.unwrap();
    assert_eq!(voters.iter().map(|it| it.directory).collect::<Vec<_>>(), [1, 2, 3].map(disk_of));
    let first = agree(&reports, &Options::default()).unwrap();
    reports.reverse();
    let second = agree(&reports, &Options::default()).unwrap();
    assert_eq!((first.snapshot, first.outcome), (second.snapshot, second.outcome));
}

#[test]
fn reports_that_do_not_suffice_are_refused_with_the_mend() {
    type Change = fn(&mut Vec<Report>);
    let cases: [(Change, &[i32], &str); 9] = [
        (|it| it.truncate(2), &[], "the cluster has more nodes: 3."),
        (|it| it.truncate(1), &[2, 3], "no majority of them is here"),
        (
            |it| it[1..].iter_mut().for_each(|it| it.directories[0].id = disk_of(9)),
            &[],
            "no majority",
        ),
        (|it| it[1].cluster_id = "d".to_owned(), &[], "node 2 to cluster d"),
        (|it| it[1].node_id = NodeId(1), &[], "node 1 is named twice"),
        (|_| (), &[2], "node 2 is named twice"),
        (|_| (), &[8], "node 8 is no member"),
        (|it| it.iter_mut().for_each(|it| it.metadata = None), &[], "none of these nodes"),
        (|it| it[0].metadata.as_mut().unwrap().committed_index = 41, &[], "of an earlier time"),
    ];
    for (change, lost, expected) in cases {
        let mut reports = three();
        change(&mut reports);
        let error = agree(&reports, &without(lost)).err().expect(expected).to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn partition_that_only_a_lost_node_has_stays_offline_and_is_named() {
    let image = image(&[3], &[]);
    let reports = [1, 2].map(|node| report(node, &image, (5, 4), true));
    let agreement = agree(&reports, &without(&[3])).unwrap();
    let partition = agreement.image.partition(&TopicPartition::new("orders", 0)).unwrap();
    assert_eq!(partition.elr, nodes(&[3]));
    let notes = agreement.outcome.notes.join("\n");
    assert!(
        notes.contains("Node 3 is left out") && notes.contains("records of orders-0."),
        "{notes}"
    );
}

#[test]
fn report_that_was_cut_or_changed_is_refused() {
    let report = three().remove(0);
    let bytes = report.encode();
    assert_eq!(Report::decode(&bytes), Ok(report));
    assert!(Report::decode(&bytes[..bytes.len() - 1]).unwrap_err().contains("cut off"));
    assert!(Report::decode(b"node.id=1\n").unwrap_err().contains("no report"));
}

/// Returns a node with two directories that has run, and is stopped.
async fn stopped_node() -> (BrokerConfig, Seams, MemoryDisk) {
    let disk = MemoryDisk::new();
    let seams = Seams { disk: Arc::new(disk.clone()), ..world::seams() };
    Node::start_on(seams.clone()).await.stop().await;
    // Catalogs in memory have no folder, by which a directory is known to be Ottla's.
    for catalog in ["/one/catalog", "/two/catalog"] {
        disk.create_dir_all(Path::new(catalog)).unwrap();
    }
    (BrokerConfig::load(CONFIG, &[], |_| None).unwrap(), seams, disk)
}

async fn refusal_of_start(config: &BrokerConfig, seams: &Seams) -> String {
    Server::start(config.clone(), seams.clone()).await.err().expect("it started").to_string()
}

#[tokio::test]
async fn prepared_node_does_not_start_until_that_is_cancelled() {
    let (config, seams, disk) = stopped_node().await;
    let error = convert(&config, &seams, &[], &Options::default()).await.unwrap_err();
    assert!(matches!(error, ToKafkaError::NotPrepared(_)), "{error}");
    let old = prepare(&config, &seams).await.unwrap();
    assert_eq!(prepare(&config, &seams).await.unwrap(), old);
    assert!(refusal_of_start(&config, &seams).await.contains("--cancel"));
    assert!(cancel(&config, &seams).await.unwrap());
    assert!(!disk.exists(Path::new("/two/to-kafka")));

    let node = Node::start_on(seams.clone()).await;
    assert!(prepare(&config, &seams).await.is_err(), "it runs");
    node.stop().await;
    prepare(&config, &seams).await.unwrap();
    let error = convert(&config, &seams, &[old], &Options::default()).await.unwrap_err();
    assert!(matches!(error, ToKafkaError::OwnReportMissing(_)), "{error}");
}

#[tokio::test]
async fn dry_run_has_the_notes_of_the_conversion_and_leaves_the_node_to_ottla() {
    let (config, seams, disk) = stopped_node().await;
    let (nodes, options) = ([(config, seams.clone())], Options::default());
    let notes = preview_all(&nodes, &options).await.unwrap().notes;
    assert!(notes.iter().any(|note| note.contains("metadata.version 4.0-IV3")), "{notes:?}");
    assert!(!disk.exists(Path::new("/two/to-kafka")));
    Node::start_on(seams).await.stop().await;
    let mut announced = Vec::new();
    let announce = |outcome: &Outcome| {
        assert!(disk.exists(Path::new("/one/catalog")), "it is too late");
        announced.clone_from(&outcome.notes);
    };
    convert_all_announced(&nodes, &options, announce).await.unwrap();
    assert_eq!(announced, notes);
}

#[tokio::test]
async fn refused_conversion_leaves_the_node_to_ottla() {
    let (config, seams, _) = stopped_node().await;
    let error = convert_all(&[(config, seams.clone())], &without(&[7])).await.unwrap_err();
    assert!(matches!(error, ToKafkaError::NoMember(_)), "{error}");
    Node::start_on(seams).await.stop().await;
}

#[tokio::test]
async fn conversion_that_loses_power_at_any_step_is_completed_by_the_next() {
    let (config, seams, prepared) = stopped_node().await;
    let reports = [prepare(&config, &seams).await.unwrap()];
    let (options, on) = (Options::default(), |disk: &MemoryDisk| Seams {
        disk: Arc::new(disk.clone()),
        ..seams.clone()
    });
    for step in 1.. {
        let disk = prepared.copy();
        disk.fail_from(step);
        let first = convert(&config, &on(&disk), &reports, &options).await;
        let disk = disk.crash(step);
        let is_barred = MetaProperties::read(&disk, Path::new("/one")).is_err();
        assert!(is_barred || !disk.exists(Path::new("/two/to-kafka")), "step {step}");
        assert!(!(is_barred && first.is_ok()), "step {step}");

        let outcome = convert_all(&[(config.clone(), on(&disk))], &options).await.unwrap();
        let folder = Path::new("/one/__cluster_metadata-0");
        let [file] = &disk.list(folder).unwrap()[..] else { panic!("step {step}") };
        let kafkas = read(&file.name, &disk.read(&folder.join(&file.name)).unwrap().into());
        assert_eq!(kafkas.position.end, outcome.end_offset);
        let broker = kafkas.image.broker(NodeId(1)).unwrap();
        for (path, id) in ["/one", "/two"].map(Path::new).into_iter().zip(&broker.directories) {
            assert_eq!(MetaProperties::read(&disk, path).unwrap().unwrap().directory_id, *id);
            let marker = disk.read(&path.join(".kafka_cleanshutdown")).unwrap();
            assert!(marker.ends_with(format!(":{}}}", broker.broker_epoch).as_bytes()));
            for gone in ["catalog", "to-kafka", "to-kafka.moving"] {
                assert!(!disk.exists(&path.join(gone)), "step {step}: {gone}");
            }
        }
        if first.is_ok() {
            assert!(step > 20, "only {step} steps were tried");
            break;
        }
    }
}

#[tokio::test]
async fn conversion_is_repeated_for_another_release_whichever_step_loses_power() {
    let (config, seams, converted) = stopped_node().await;
    let on = |disk: &MemoryDisk| {
        [(config.clone(), Seams { disk: Arc::new(disk.clone()), ..seams.clone() })]
    };
    convert_all(&on(&converted), &at_level(25)).await.unwrap();
    for step in 1.. {
        let disk = converted.copy();
        disk.fail_from(step);
        let is_whole = convert_all(&on(&disk), &at_level(33)).await.is_ok();
        for level in [25, 33] {
            let disk = disk.crash(step);
            convert_all(&on(&disk), &at_level(level)).await.unwrap();
            let folder = Path::new("/one/__cluster_metadata-0");
            let [file] = &disk.list(folder).unwrap()[..] else { panic!("step {step}") };
            let kafkas = read(&file.name, &disk.read(&folder.join(&file.name)).unwrap().into());
            assert_eq!(kafkas.features[METADATA_VERSION], level, "step {step}");
            assert!(MetaProperties::read(&disk, Path::new("/one")).is_ok(), "step {step}");
        }
        if is_whole {
            let error = convert_all(&on(&disk.crash(step)), &Options::default()).await.unwrap_err();
            assert!(matches!(error, ToKafkaError::OtherSnapshot { .. }), "{error}");
            break;
        }
    }
}
