//! The snapshot that follows from reports, and a whole node on its way to Kafka.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use uuid::Uuid;

use super::agreement::{Agreement, agree};
use super::report::{ReportedDirectory, ReportedMetadata};
use super::*;
use crate::broker::tests::world::{self, CONFIG, Node};
use crate::broker::{BrokerConfig, Seams, Server};
use crate::controller::MemberNode;
use crate::controller::stopped::StoppedMetadata;
use crate::kraft::{self, KafkaMetadata, Position};
use crate::log::MetaProperties;
use crate::log::to_kafka::LogEnd;
use crate::metadata::features::MIRROR_VERSION;
use crate::metadata::{
    Cause, Image, MetadataRecord, Mirror, MirrorRecord, NamePatterns, Partition, SourceConnection,
};
use crate::storage::{Disk, MemoryDisk};
use crate::types::{
    BrokerEpoch, DirectoryId, LeaderEpoch, NodeId, Offset, PartitionId, ProducerId, TopicPartition,
};

fn disk_of(node: i32) -> DirectoryId {
    DirectoryId(Uuid::from_u128(1_000 + node as u128))
}

fn nodes(ids: &[i32]) -> Vec<NodeId> {
    ids.iter().copied().map(NodeId).collect()
}

/// Three voters with `orders-0`, under leader epoch 5.
fn image(isr: &[i32], elr: &[i32]) -> Image {
    let mut image = Image::clone(&world::image(&[("orders", &[1])]));
    let before = Partition::clone(image.partition(&TopicPartition::new("orders", 0)).unwrap());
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
        metadata: Some(ReportedMetadata::of(metadata).unwrap()),
    }
}

fn three() -> Vec<Report> {
    let image = image(&[1, 2, 3], &[]);
    [1, 2, 3].map(|node| report(node, &image, (5, 10), true)).to_vec()
}

fn without(ids: &[i32]) -> Options {
    Options { without: nodes(ids), ..Options::default() }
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
            let other = Options { metadata_level: Some(33), ..Options::default() };
            let error = convert(&config, &on(&disk), &reports, &other).await.unwrap_err();
            assert!(matches!(error, ToKafkaError::OtherSnapshot { .. }), "{error}");
            break;
        }
    }
}
