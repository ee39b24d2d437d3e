//! Tests the page of a working node: it matches the documentation, and Prometheus can read it.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use bytes::Bytes;

use super::families::{ALL, Kind};
use super::page::MAX_SAMPLES;
use super::{MetricsProbe, Names, jmx};
use crate::testing::Node;
use crate::tests::coordinators::coordinates_group;
use ottla_net::client::Connection;
use ottla_protocol::messages::create_topics::{CreatableTopic, CreateTopicsRequest};
use ottla_protocol::messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use ottla_protocol::messages::metadata::{MetadataRequest, MetadataRequestTopic};
use ottla_protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use ottla_protocol::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use ottla_record::BatchBuilder;
use ottla_types::{Offset, TimestampMs};

/// The longest that any step may take, even on a busy machine.
const PATIENCE: Duration = Duration::from_secs(60);

const DOCUMENTATION: &str = include_str!("../../../docs/metrics.md");
const DASHBOARD: &str = include_str!("../../../cluster-configs/grafana-dashboard.json");

fn type_name(kind: Kind) -> &'static str {
    match kind {
        Kind::Counter => "counter",
        Kind::Gauge => "gauge",
        Kind::Histogram => "histogram",
    }
}

#[test]
fn docs_list_exactly_the_metrics_that_exist() {
    let row = |family: &&super::families::Family| {
        let labels: Vec<_> = family.labels.iter().map(|label| format!("`{label}`")).collect();
        let kind = type_name(family.kind);
        format!("| `{}` | {kind} | {} | {} |", family.name, labels.join(", "), family.help)
    };
    let expected: Vec<String> = ALL.iter().chain(jmx::ALL).map(row).collect();
    let listed: Vec<&str> = DOCUMENTATION.lines().filter(|it| it.starts_with("| `")).collect();
    assert_eq!(listed, expected, "docs/metrics.md should say:\n{}", expected.join("\n"));
}

/// Finds words that can be names of metrics, without the endings of histograms.
fn metrics_in(text: &str) -> BTreeSet<&str> {
    let words = text.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
    let words = words.filter(|word| word.starts_with("ottla_") || word.starts_with("process_"));
    let endings = ["_bucket", "_count", "_sum"];
    words
        .map(|word| endings.iter().find_map(|ending| word.strip_suffix(ending)).unwrap_or(word))
        .collect()
}

#[test]
fn the_dashboard_and_the_examples_name_only_metrics_that_exist() {
    let known: BTreeSet<&str> = ALL.iter().map(|family| family.name).collect();
    let dashboard: serde_json::Value = serde_json::from_str(DASHBOARD).unwrap();
    assert!(dashboard["panels"].as_array().unwrap().len() > 10);
    for text in [DASHBOARD, DOCUMENTATION] {
        let named = metrics_in(text);
        assert!(named.len() > 10, "{named:?}");
        let unknown: Vec<_> = named.difference(&known).collect();
        assert!(unknown.is_empty(), "{unknown:?}");
    }
}

/// Reads a page as strictly as `promtool check metrics` does, and returns the value of each series.
fn parse(page: &str) -> BTreeMap<&str, f64> {
    let mut series = BTreeMap::new();
    let (mut family, mut kind) = ("", "");
    let mut begun = BTreeSet::new();
    for line in page.lines() {
        if let Some(help) = line.strip_prefix("# HELP ") {
            family = help.split(' ').next().unwrap();
            assert!(help.len() > family.len() + 5, "{line}");
            assert!(begun.insert(family), "{family} stands there twice");
        } else if let Some(described) = line.strip_prefix("# TYPE ") {
            let (name, its_kind) = described.split_once(' ').unwrap();
            assert_eq!(name, family);
            kind = its_kind;
            assert_eq!(kind == "counter", name.ends_with("_total"), "{name}");
        } else {
            let (sample, value) = line.rsplit_once(' ').unwrap();
            let name = sample.split('{').next().unwrap();
            let ending = name.strip_prefix(family).expect(line);
            let fits = match kind {
                "histogram" => ["_bucket", "_count", "_sum"].contains(&ending),
                _ => ending.is_empty(),
            };
            assert!(fits, "{line} is no part of {family}");
            let value: f64 = value.parse().expect(line);
            assert!(series.insert(sample, value).is_none(), "{sample} stands there twice");
        }
    }
    series
}

async fn create(connection: &Connection, topics: usize, partitions: i32) {
    let topic = |number: usize| CreatableTopic {
        name: format!("topic-{number:04}").as_str().into(),
        num_partitions: partitions,
        replication_factor: 1,
        ..Default::default()
    };
    let topics = (0..topics).map(topic).collect();
    let request = CreateTopicsRequest { topics, timeout_ms: 60_000, ..Default::default() };
    let created = connection.call(&request).await.unwrap();
    assert!(created.topics.iter().all(|topic| topic.error_code == 0), "{created:?}");
}

/// Sends five records to the first partition of the first topic.
async fn produce(connection: &Connection) {
    let mut batch = BatchBuilder::new(Offset::ZERO);
    for value in ["1", "2", "3", "4", "5"] {
        batch.push(TimestampMs(1), None, Some(value.as_bytes()), &[]).unwrap();
    }
    assert_eq!(produce_records(connection, batch.build().unwrap()).await, 0);
}

/// Returns the error code.
async fn produce_records(connection: &Connection, records: Bytes) -> i16 {
    let data = PartitionProduceData { index: 0, records: Some(records) };
    let topic = TopicProduceData {
        name: "topic-0000".into(),
        partition_data: vec![data],
        ..Default::default()
    };
    let request = ProduceRequest {
        acks: -1,
        timeout_ms: 5_000,
        topic_data: vec![topic],
        ..Default::default()
    };
    let produced = connection.call_at(12, &request).await.unwrap();
    produced.responses[0].partition_responses[0].error_code
}

/// Commits offset 2 for the first `partitions` partitions of the topic.
async fn commit(connection: &Connection, group: &str, topic: &str, partitions: i32) {
    let partition = |partition_index| OffsetCommitRequestPartition {
        partition_index,
        committed_offset: 2,
        ..Default::default()
    };
    let topic = OffsetCommitRequestTopic {
        name: topic.into(),
        partitions: (0..partitions).map(partition).collect(),
        ..Default::default()
    };
    let request = OffsetCommitRequest {
        group_id: group.into(),
        generation_id_or_member_epoch: -1,
        topics: vec![topic],
        ..Default::default()
    };
    coordinates_group(connection, group).await;
    let committed = connection.call_at(9, &request).await.unwrap();
    assert_eq!(committed.topics[0].partitions[0].error_code, 0, "{committed:?}");
}

async fn make_the_topic_of_groups(connection: &Connection) {
    let topic =
        MetadataRequestTopic { name: Some("__consumer_offsets".into()), ..Default::default() };
    let request = MetadataRequest {
        topics: Some(vec![topic]),
        allow_auto_topic_creation: true,
        ..Default::default()
    };
    connection.call(&request).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn scrape_exports_every_metric_family_and_no_other() {
    let node = Node::start().await;
    let connection = node.connect().await;
    make_the_topic_of_groups(&connection).await;
    create(&connection, 2, 3).await;
    await_leaders(&node.metrics(), 56).await;
    produce(&connection).await;
    commit(&connection, "re\"ad\\ers", "topic-0000", 1).await;
    let none = MetadataRequestTopic { name: Some("none".into()), ..Default::default() };
    let unknown = MetadataRequest {
        topics: Some(vec![none]),
        allow_auto_topic_creation: false,
        ..Default::default()
    };
    connection.call(&unknown).await.unwrap();
    let page = node.metrics().scrape(Names::Own).await.unwrap();
    let families = page.lines().filter_map(|line| line.strip_prefix("# TYPE "));
    let exported: Vec<&str> = families.collect();
    let expected = ALL.iter().map(|family| format!("{} {}", family.name, type_name(family.kind)));
    let (mut sorted, mut expected) = (exported.clone(), expected.collect::<Vec<_>>());
    sorted.sort_unstable();
    expected.sort_unstable();
    assert_eq!(sorted, expected);
    let series = parse(&page);
    let topic = "topic=\"topic-0000\"";
    let group = "group=\"re\\\"ad\\\\ers\"";
    for (sample, value) in [
        ("ottla_controller_active".to_owned(), 1.0),
        ("ottla_brokers{state=\"active\"}".to_owned(), 1.0),
        ("ottla_partitions".to_owned(), 56.0),
        ("ottla_partitions_under_replicated".to_owned(), 0.0),
        ("ottla_replicas{role=\"leader\"}".to_owned(), 56.0),
        (format!("ottla_partition_high_watermark{{{topic},partition=\"0\"}}"), 5.0),
        (format!("ottla_topic_produced_records_total{{{topic}}}"), 5.0),
        ("ottla_requests_total{api=\"Produce\"}".to_owned(), 1.0),
        (
            "ottla_request_errors_total{api=\"Metadata\",error=\"UNKNOWN_TOPIC_OR_PARTITION\"}"
                .to_owned(),
            1.0,
        ),
        (
            "ottla_request_duration_seconds_count{api=\"Produce\",phase=\"handling\"}".to_owned(),
            1.0,
        ),
        (format!("ottla_group_committed_offset{{{group},{topic},partition=\"0\"}}"), 2.0),
        (format!("ottla_group_lag_records{{{group},{topic},partition=\"0\"}}"), 3.0),
        ("ottla_groups{state=\"Empty\"}".to_owned(), 1.0),
        ("ottla_metrics_left_out".to_owned(), 0.0),
    ] {
        assert_eq!(series.get(sample.as_str()), Some(&value), "{sample}\n{page}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn jmx_page_has_kafkas_names_and_values_beside_ottlas() {
    let node = Node::start().await;
    let (connection, probe) = (node.connect().await, node.metrics());
    create(&connection, 2, 3).await;
    await_leaders(&probe, 6).await;
    produce(&connection).await;
    assert_ne!(produce_records(&connection, Bytes::from_static(b"no batch")).await, 0);
    for replica_id in [-1, -1, 7] {
        fetch(&connection, replica_id).await;
    }
    let page = probe.scrape(Names::WithJmx).await.unwrap();
    let exported: BTreeSet<&str> =
        page.lines().filter_map(|line| line.strip_prefix("# TYPE ")?.split(' ').next()).collect();
    assert_eq!(exported, ALL.iter().chain(jmx::ALL).map(|family| family.name).collect());
    let series = parse(&page);
    let expected = r#"
        controller_kafkacontroller_activecontrollercount 1
        controller_kafkacontroller_activebrokercount 1
        controller_kafkacontroller_fencedbrokercount 0
        controller_kafkacontroller_globaltopiccount 2
        controller_kafkacontroller_globalpartitioncount 6
        controller_controllerstats_uncleanleaderelections_total 0
        server_kafkaserver_brokerstate 3
        server_replicamanager_leadercount 6
        server_replicamanager_underreplicatedpartitions 0
        server_replicamanager_atminisrpartitioncount 6
        cluster_partition_replicascount{topic="topic-0000",partition="0"} 1
        cluster_partition_underminisr{topic="topic-0000",partition="0"} 0
        log_log_logendoffset{topic="topic-0000",partition="0"} 5
        server_brokertopicmetrics_messagesin_total{topic="topic-0000"} 5
        server_brokertopicmetrics_messagesin_total{topic="topic-0001"} 0
        server_brokertopicmetrics_messagesin_total{topic=""} 5
        server_brokertopicmetrics_totalproducerequests_total{topic="topic-0000"} 2
        server_brokertopicmetrics_failedproducerequests_total{topic="topic-0000"} 1
        server_brokertopicmetrics_totalfetchrequests_total{topic="topic-0000"} 3
        network_requestmetrics_requests_total{request="Produce"} 2
        network_requestmetrics_requests_total{request="Fetch"} 3
        network_requestmetrics_requests_total{request="FetchConsumer"} 2
        network_requestmetrics_requests_total{request="FetchFollower"} 1
        server_socket_server_metrics_connection_count{listener="PLAINTEXT"} 1"#;
    for (sample, value) in expected.lines().filter_map(|line| line.trim().rsplit_once(' ')) {
        let found = series.get(format!("kafka_{sample}").as_str());
        assert_eq!(found, Some(&value.parse().unwrap()), "{sample}\n{page}");
    }
    let median = r#"kafka_network_requestmetrics_totaltimems{request="Produce",quantile="0.50"}"#;
    assert!(series[median] > 0.0);
    assert!(
        (0.0..=1.0).contains(&series["kafka_network_socketserver_networkprocessoravgidle_percent"])
    );
    node.stop().await;
}

/// Fetches the first partition of the first topic, as a consumer if the id is -1.
async fn fetch(connection: &Connection, replica_id: i32) {
    let partition = FetchPartition { partition_max_bytes: 1 << 20, ..Default::default() };
    let topic = FetchTopic {
        topic: "topic-0000".into(),
        partitions: vec![partition],
        ..Default::default()
    };
    let request = FetchRequest { replica_id, topics: vec![topic], ..Default::default() };
    connection.call_at(12, &request).await.unwrap();
}

/// Waits for leaders: topics exist a moment before they have them.
async fn await_leaders(probe: &MetricsProbe, count: usize) {
    let line = format!("ottla_replicas{{role=\"leader\"}} {count}\n");
    let begun = Instant::now();
    while !probe.scrape(Names::Own).await.unwrap().contains(&line) {
        assert!(begun.elapsed() < PATIENCE, "waited {PATIENCE:?} for {count} leaders");
        tokio::task::yield_now().await;
    }
}

fn scraped(probe: &MetricsProbe) -> String {
    let begun = Instant::now();
    let page = probe.render(Names::Own);
    let took = begun.elapsed();
    println!("{} series, {} bytes, {took:?}", parse(&page).len(), page.len());
    page
}

/// `cargo test --release -p ottla-broker --lib -- --ignored --nocapture scrape_of_10000`
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "it measures"]
async fn scrape_of_10000_partitions_and_1000_groups_stays_under_10_mib() {
    let node = Node::start().await;
    let connection = node.connect().await;
    make_the_topic_of_groups(&connection).await;
    create(&connection, 1_000, 10).await;
    await_leaders(&node.metrics(), 10_050).await;
    for group in 0..1_000 {
        let topic = format!("topic-{group:04}");
        commit(&connection, &format!("group-{group:04}"), &topic, 10).await;
    }
    let probe = node.metrics();
    let pages: Vec<String> = (0..5).map(|_| scraped(&probe)).collect();
    assert!(pages.iter().all(|page| page.len() < 10 << 20));
    assert!(pages[0].matches("ottla_group_lag_records{").count() == 10_000.min(MAX_SAMPLES));
    node.stop().await;
}
