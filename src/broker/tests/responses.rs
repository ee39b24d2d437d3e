//! Tests the responses that handlers give from an image.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;

use super::rights::rights;
use super::world::*;
use crate::StartError;
use crate::start::directories;
use ottla_config::BrokerConfig;
use ottla_config::LiveConfig;
use ottla_handlers::cluster::api_versions::ApiVersions;
use ottla_handlers::cluster::describe_timeline::DescribeTimeline;
use ottla_handlers::configuration::describe_configs::{ConfigView, DescribeConfigs};
use ottla_handlers::configuration::list_config_resources::ListConfigResources;
use ottla_handlers::dispatch::{Call, Handler, Outcome};
use ottla_handlers::leaders::Leaders;
use ottla_handlers::service::{KafkaService, NodeService};
use ottla_handlers::topics::describe_topic_partitions::DescribeTopicPartitions;
use ottla_handlers::topics::metadata::brokers;
use ottla_log::{LogDirectory, LogDirectoryOptions, LogEnvironment};
use ottla_metadata::timeline::Occasion;
use ottla_metadata::{ConfigResource, Image, MetadataRecord};
use ottla_net::server::{Handled, Service, ServiceResponse};
use ottla_node::controller_link::timeout;
use ottla_node::gate::Gate;
use ottla_node::security::Limits;
use ottla_protocol::ApiKey;
use ottla_protocol::header::RequestHeader;
use ottla_protocol::messages::api_versions::ApiVersionsRequest;
use ottla_protocol::messages::describe_configs::{
    DescribeConfigsRequest, DescribeConfigsResource, DescribeConfigsResult,
};
use ottla_protocol::messages::describe_topic_partitions::{
    DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponseTopic, TopicRequest,
};
use ottla_protocol::messages::list_config_resources::ListConfigResourcesRequest;
use ottla_protocol::messages::{fetch, produce};
use ottla_protocol::own::describe_timeline::DescribeTimelineRequest;
use ottla_security::acl::{Operation, ResourceType};
use ottla_types::clock::SystemClock;
use ottla_types::{ErrorCode, NodeId, Offset, TimestampMs, TopicName};

#[test]
fn metadata_lists_the_responding_broker_if_all_are_fenced() {
    let listed = |image: &Image| -> Vec<i32> {
        brokers(image, "PLAINTEXT", NodeId(2), &BTreeSet::new())
            .iter()
            .map(|broker| broker.node_id)
            .collect()
    };
    let mut image = Image::clone(&image(&[]));
    assert_eq!(listed(&image), [1, 2], "3 is fenced");
    for node in 1..=2 {
        image.apply(&broker(node, true)).unwrap();
    }
    assert_eq!(listed(&image), [2], "all are fenced: the one that answers is there at least");
}

/// Returns the partitions of each page, up to the one without a cursor.
async fn pages(names: &[&str], limit: i32) -> Vec<Vec<String>> {
    let metadata = Arc::new(Still(image(&[("a", &[1, 1, 1]), ("b", &[1, 1]), ("c", &[2])])));
    let handler = Arc::new(DescribeTopicPartitions { metadata });
    let topics: Vec<_> = names.iter().map(|&name| TopicRequest { name: name.into() }).collect();
    let (mut pages, mut cursor) = (Vec::new(), None);
    loop {
        let request = DescribeTopicPartitionsRequest {
            topics: topics.clone(),
            response_partition_limit: limit,
            cursor,
        };
        let response = ask(&handler, request).await;
        let of_topic = |topic: &DescribeTopicPartitionsResponseTopic| {
            let name = topic.name.clone().unwrap();
            let partition = |index: i32| format!("{name}-{index}");
            topic
                .partitions
                .iter()
                .map(|found| partition(found.partition_index))
                .collect::<Vec<_>>()
        };
        pages.push(response.topics.iter().flat_map(of_topic).collect::<Vec<_>>());
        assert!(pages.len() < 10, "it does not end: {pages:?}");
        cursor = response.next_cursor;
        if cursor.is_none() {
            return pages;
        }
    }
}

#[tokio::test]
async fn describe_topic_partitions_pages_with_a_cursor() {
    let all = ["a-0", "a-1", "a-2", "b-0", "b-1", "c-0"];
    for (names, limit, expected) in [
        (&[][..], 2000, vec![&all[..]]),
        (&[], 6, vec![&all[..]]),
        (&[], 4, vec![&all[..4], &all[4..]]),
        (&[], 3, vec![&all[..3], &all[3..]]),
        (&[], 0, all.chunks(1).collect()),
        (&["c", "a", "a"], 2, vec![&all[..2], &["a-2", "c-0"]]),
        (&["a"], 3, vec![&all[..3]]),
    ] {
        assert_eq!(pages(names, limit).await, expected, "{names:?} by {limit}");
    }
}

#[tokio::test]
async fn describe_topic_partitions_reports_unknown_topics_and_fenced_leaders() {
    let metadata = Arc::new(Still(image(&[("a", &[3])])));
    let handler = Arc::new(DescribeTopicPartitions { metadata });
    let topics = ["a", "nowhere"].map(|name| TopicRequest { name: name.into() }).to_vec();
    let request = DescribeTopicPartitionsRequest { topics, ..Default::default() };
    let response = ask(&handler, request).await;
    let partition = &response.topics[0].partitions[0];
    let none = ErrorCode::LeaderNotAvailable.code();
    assert_eq!((partition.error_code, partition.leader_id), (none, -1));
    assert_eq!(partition.offline_replicas, [3]);
    assert_eq!(response.topics[1].error_code, ErrorCode::UnknownTopicOrPartition.code());
}

#[tokio::test]
async fn describe_timeline_pages_and_filters_events() {
    let mut image = Image::clone(&image(&[("a", &[1]), ("b", &[1])]));
    let occasion = Occasion {
        at: TimestampMs(5),
        controller: NodeId(1),
        last_signs: Vec::new(),
        asked_by: None,
    };
    for (topic, value) in ["a", "b", "a", "a"].into_iter().zip(1..) {
        let (key, value) = ("retention.ms".to_owned(), Some(value.to_string()));
        let record =
            MetadataRecord::Config { resource: ConfigResource::Topic(topic.into()), key, value };
        image.apply_decided(&[record], Offset(1), &occasion, 1).unwrap();
    }
    let handler = Arc::new(DescribeTimeline { metadata: Arc::new(Still(Arc::new(image))) });
    for (before_id, after_id, limit, topic, expected) in [
        (-1, -1, 200, None, (vec![5, 4, 3, 2, 1], false)),
        (-1, -1, 2, None, (vec![5, 4], true)),
        (4, -1, 2, None, (vec![3, 2], true)),
        (-1, 2, 2, None, (vec![3, 4], true)),
        (-1, 5, 2, None, (vec![], false)),
        (5, 1, 9, Some("a"), (vec![2, 4], false)),
        (-1, -1, 3, Some("a"), (vec![5, 4, 2], false)),
        (-1, -1, -7, None, (vec![], true)),
    ] {
        let topic = topic.map(Into::into);
        let request =
            DescribeTimelineRequest { before_id, after_id, limit, topic, in_bursts: false };
        let response = ask(&handler, request.clone()).await;
        let ids: Vec<i64> = response.events.iter().map(|event| event.facts.id).collect();
        assert_eq!((ids, response.has_more), expected, "{request:?}");
    }
}

#[tokio::test]
async fn describe_timeline_hides_values_without_describe_configs() {
    let mut image = Image::clone(&image(&[("t", &[1])]));
    let occasion = Occasion {
        at: TimestampMs(5),
        controller: NodeId(1),
        last_signs: Vec::new(),
        asked_by: None,
    };
    let (key, value) = ("retention.ms".to_owned(), Some("987654".to_owned()));
    let record = MetadataRecord::Config { resource: ConfigResource::Topic("t".into()), key, value };
    image.apply_decided(&[record], Offset(1), &occasion, 1).unwrap();
    let handler = Arc::new(DescribeTimeline { metadata: Arc::new(Still(Arc::new(image))) });
    for (kind, expected) in [(ResourceType::Cluster, "(hidden)"), (ResourceType::Topic, "987654")] {
        let rights = Some(rights(&[(Operation::DescribeConfigs, kind)], &[]));
        let call = Call { context: context(), version: 0, request: Default::default(), rights };
        let Outcome::Now(response) = Arc::clone(&handler).handle(call).await else {
            panic!("no response")
        };
        let event = &response.events[0];
        assert!(event.sentence.ends_with(expected), "{event:?}");
        assert_eq!(event.facts.to_value.as_deref(), Some(expected));
    }
}

#[test]
fn produce_response_names_the_current_leader_from_version_10() {
    let leaders = Leaders { metadata: Arc::new(Still(image(&[("a", &[2, 3, 1])]))) };
    let moved = ErrorCode::NotLeaderOrFollower.code();
    let error_codes = || [moved, moved, ErrorCode::None.code()].into_iter().zip(0..);
    for (version, named) in [(9, false), (10, true), (12, true), (13, true)] {
        let mut response = produce::ProduceResponse::default();
        response.responses.push(produce::TopicProduceResponse {
            name: if version < 13 { "a".into() } else { "".into() },
            topic_id: if version < 13 { uuid::Uuid::nil() } else { topic_id(0).0 },
            partition_responses: error_codes()
                .map(|(error_code, index)| produce::PartitionProduceResponse {
                    index,
                    error_code,
                    ..Default::default()
                })
                .collect(),
        });
        leaders.complete_produce(&mut response, version, "PLAINTEXT");
        let leader_ids: Vec<i32> = response.responses[0]
            .partition_responses
            .iter()
            .map(|partition| partition.current_leader.leader_id)
            .collect();
        assert_eq!(leader_ids, if named { [2, 3, -1] } else { [-1; 3] }, "version {version}");
        // Broker 3 is fenced, so nobody is sent there.
        let nodes: Vec<i32> = response.node_endpoints.iter().map(|node| node.node_id).collect();
        assert_eq!(nodes, if named { vec![2] } else { vec![] }, "version {version}");
    }
}

#[test]
fn fetch_response_has_leader_endpoints_from_version_16() {
    let leaders = Leaders { metadata: Arc::new(Still(image(&[("a", &[2])]))) };
    for (version, listener, expected) in
        [(15, "PLAINTEXT", vec![]), (16, "PLAINTEXT", vec!["host-2"]), (16, "OTHER", vec![])]
    {
        let mut data = fetch::PartitionData {
            error_code: ErrorCode::FencedLeaderEpoch.code(),
            ..Default::default()
        };
        data.current_leader.leader_id = 2;
        let topic = fetch::FetchableTopicResponse { partitions: vec![data], ..Default::default() };
        let mut response = fetch::FetchResponse { responses: vec![topic], ..Default::default() };
        leaders.complete_fetch(&mut response, version, listener);
        let hosts: Vec<_> =
            response.node_endpoints.iter().map(|node| node.host.to_string()).collect();
        assert_eq!(hosts, expected, "version {version} on {listener}");
    }
}

/// Returns broker 1's view of a topic `a`, with values set on every level.
fn configured_metadata() -> Arc<Still> {
    let mut image = image(&[("a", &[1])]).as_ref().clone();
    for (resource, key, value) in [
        (ConfigResource::Topic(TopicName::new("a")), "retention.ms", "7"),
        (ConfigResource::Broker(NodeId(1)), "log.roll.ms", "11"),
        (ConfigResource::DefaultBroker, "log.roll.ms", "12"),
        (ConfigResource::DefaultBroker, "num.io.threads", "3"),
        (ConfigResource::DefaultBroker, "max.connections", "100"),
        (ConfigResource::Group("g".to_owned()), "consumer.session.timeout.ms", "50000"),
        (ConfigResource::ClientMetrics("m".to_owned()), "interval.ms", "200"),
    ] {
        let (key, value) = (key.to_owned(), Some(value.to_owned()));
        image.apply(&MetadataRecord::Config { resource, key, value }).unwrap();
    }
    Arc::new(Still(Arc::new(image)))
}

fn configured() -> ConfigView {
    let text = format!(
        "{CONFIG}log.retention.ms=70\nmin.insync.replicas=2\nlog.roll.ms=13\n\
         group.consumer.session.timeout.ms=46000\n"
    );
    let config = Arc::new(BrokerConfig::load(&text, &[], |_| None).unwrap());
    ConfigView::new(configured_metadata(), LiveConfig::new(config))
}

async fn describe(resource_type: i8, name: &str, keys: &[&str]) -> DescribeConfigsResult {
    let resource = DescribeConfigsResource {
        resource_type,
        resource_name: name.into(),
        configuration_keys: Some(keys.iter().map(|&key| key.into()).collect()),
    };
    let request = DescribeConfigsRequest {
        resources: vec![resource],
        include_synonyms: true,
        include_documentation: true,
    };
    ask(&Arc::new(DescribeConfigs { configs: configured(), loggers: seams().loggers }), request)
        .await
        .results
        .remove(0)
}

#[tokio::test]
async fn describe_configs_reports_sources_and_synonyms() {
    type Case<'a> = (i8, &'a str, &'a str, Option<&'a str>, i8, bool, Vec<(i8, &'a str)>);
    // Type, name, key; value, source, whether it is read-only; synonyms.
    let cases: Vec<Case<'_>> = vec![
        (2, "a", "retention.ms", Some("7"), 1, false, vec![(1, "7"), (4, "70"), (5, "168")]),
        (
            2,
            "a",
            "segment.ms",
            Some("11"),
            2,
            false,
            vec![(2, "11"), (3, "12"), (4, "13"), (5, "168")],
        ),
        (2, "a", "min.insync.replicas", Some("2"), 3, false, vec![(3, "2"), (4, "2"), (5, "1")]),
        (2, "a", "cleanup.policy", Some("delete"), 5, false, vec![(5, "delete")]),
        (2, "a", "remote.storage.enable", Some("false"), 5, false, vec![]),
        (4, "1", "node.id", Some("1"), 4, true, vec![(4, "1")]),
        (4, "1", "num.partitions", Some("3"), 4, true, vec![(4, "3"), (5, "1")]),
        (4, "1", "fetch.max.bytes", Some("57671680"), 5, true, vec![(5, "57671680")]),
        (4, "1", "message.max.bytes", Some("1048588"), 5, false, vec![(5, "1048588")]),
        (4, "1", "log.retention.ms", Some("70"), 4, false, vec![(4, "70")]),
        (4, "1", "log.retention.hours", Some("168"), 5, true, vec![(5, "168")]),
        (4, "1", "max.connections", Some("100"), 3, false, vec![(3, "100"), (5, "2147483647")]),
        (4, "1", "num.io.threads", Some("3"), 3, false, vec![(3, "3")]),
        (4, "", "max.connections", Some("100"), 3, false, vec![(3, "100")]),
        (4, "", "log.roll.ms", Some("12"), 3, false, vec![(3, "12")]),
        (
            32,
            "g",
            "consumer.session.timeout.ms",
            Some("50000"),
            8,
            false,
            vec![(8, "50000"), (4, "46000"), (5, "45000")],
        ),
        (
            32,
            "h",
            "consumer.session.timeout.ms",
            Some("46000"),
            4,
            false,
            vec![(4, "46000"), (5, "45000")],
        ),
        (32, "h", "share.session.timeout.ms", Some("45000"), 5, false, vec![(5, "45000")]),
        (16, "m", "interval.ms", Some("200"), 7, false, vec![(7, "200")]),
        (16, "m", "metrics", Some(""), 5, false, vec![]),
    ];
    for (resource_type, name, key, value, source, read_only, synonyms) in cases {
        let described = describe(resource_type, name, &[key]).await;
        assert_eq!(described.configs.len(), 1, "{key}");
        let config = &described.configs[0];
        assert_eq!((config.value.as_deref(), config.config_source), (value, source), "{key}");
        assert_eq!(config.read_only, read_only, "{key}");
        assert!(config.documentation.as_deref().is_some_and(|doc| doc.ends_with('.')), "{key}");
        let reported: Vec<_> =
            config.synonyms.iter().map(|it| (it.source, it.value.as_deref().unwrap())).collect();
        assert_eq!(reported, synonyms, "{key}");
    }
}

#[tokio::test]
async fn describe_configs_of_loggers_has_levels_and_no_synonyms() {
    let described = describe(8, "1", &["root", "openraft", "ottla.log"]).await;
    let levels = described.configs.iter().map(|config| {
        assert!(config.synonyms.is_empty() && !config.read_only, "{config:?}");
        (&*config.name, config.value.as_deref().unwrap_or_default(), config.config_source)
    });
    let expected = [("openraft", "OFF", 6), ("ottla.log", "INFO", 6), ("root", "INFO", 6)];
    assert_eq!(levels.collect::<Vec<_>>(), expected);
}

#[tokio::test]
async fn describe_configs_refuses_unknown_and_invalid_resources() {
    for (resource_type, name, error, count) in [
        (2, "nowhere", ErrorCode::UnknownTopicOrPartition, 0),
        (2, "no/name", ErrorCode::InvalidTopicException, 0),
        (4, "1", ErrorCode::None, 1),
        (4, "2", ErrorCode::InvalidRequest, 0),
        (4, "one", ErrorCode::InvalidRequest, 0),
        (4, "", ErrorCode::None, 0),
        (8, "1", ErrorCode::None, 0),
        (8, "2", ErrorCode::InvalidRequest, 0),
        (8, "one", ErrorCode::InvalidRequest, 0),
        (8, "", ErrorCode::InvalidRequest, 0),
        (16, "", ErrorCode::InvalidRequest, 0),
        (32, "", ErrorCode::InvalidRequest, 0),
        (3, "x", ErrorCode::InvalidRequest, 0),
    ] {
        let described = describe(resource_type, name, &["node.id"]).await;
        assert_eq!(described.error_code, error.code(), "{resource_type} {name}");
        assert_eq!(described.configs.len(), count, "{resource_type} {name}");
    }
}

#[tokio::test]
async fn list_config_resources_filters_by_type_and_v0_lists_client_metrics() {
    let metadata = configured_metadata();
    let handler = Arc::new(ListConfigResources { metadata });
    for (version, types, error, expected) in [
        (0, vec![], ErrorCode::None, "16:m"),
        (1, vec![], ErrorCode::None, "32:g 16:m 8:1 8:2 8:3 4:1 4:2 4:3 2:a"),
        (1, vec![2, 32], ErrorCode::None, "32:g 2:a"),
        (1, vec![8], ErrorCode::None, "8:1 8:2 8:3"),
        (1, vec![2, 3], ErrorCode::UnsupportedVersion, ""),
    ] {
        let request = ListConfigResourcesRequest { resource_types: types.clone() };
        let response = ask_at(&handler, version, request).await;
        assert_eq!(response.error_code, error.code(), "{version} {types:?}");
        let listed = response.config_resources.iter();
        let listed: Vec<_> =
            listed.map(|it| format!("{}:{}", it.resource_type, it.resource_name)).collect();
        assert_eq!(listed.join(" "), expected, "{version} {types:?}");
    }
}

/// Kafka's clients of 3.3 to 3.7 ask in version 3, and close the connection if a lowest level is 0.
#[tokio::test]
async fn api_versions_up_to_3_has_no_feature_whose_lowest_level_is_0() {
    let metadata = Arc::new(Still(image(&[])));
    let handler = Arc::new(ApiVersions {
        served: Vec::new(),
        node_id: NodeId(1),
        metadata,
        old: Box::new(|| None),
    });
    for (version, expected) in [(0, 1), (3, 1), (4, 7), (5, 7)] {
        let request = ApiVersionsRequest {
            client_software_name: "apache-kafka-java".into(),
            client_software_version: "3.7.2".into(),
            ..Default::default()
        };
        let response = ask_at(&handler, version, request).await;
        let lowest: Vec<i16> =
            response.supported_features.iter().map(|it| it.min_version).collect();
        assert_eq!(lowest.len(), expected, "version {version}: {lowest:?}");
        assert!(version > 3 || !lowest.contains(&0), "version {version}: {lowest:?}");
    }
}

#[test]
fn api_versions_shows_a_feature_of_ottlas_own_only_once_it_is_on() {
    ottla_metadata::features::OWN.into_iter().for_each(is_shown_only_once_it_is_on);
}

fn is_shown_only_once_it_is_on(name: &str) {
    let shown = |image| {
        let metadata = Arc::new(Still(image));
        let (served, node_id, old) = (Vec::new(), NodeId(1), Box::new(|| None));
        let response = ApiVersions { served, node_id, metadata, old }.response(4);
        let is_supported = response.supported_features.iter().any(|it| it.name.as_str() == name);
        (is_supported, response.finalized_features.iter().any(|it| it.name.as_str() == name))
    };
    let mut using = image(&[]);
    Arc::make_mut(&mut using).features.insert(name.to_owned(), 1);
    assert_eq!([image(&[]), using].map(shown), [(false, false), (true, true)]);
}

#[tokio::test]
async fn a_closed_gate_keeps_requests_until_it_opens() {
    let still = || Arc::new(Still(image(&[])));
    let metadata = still();
    let (served, node_id, old) = (Vec::new(), NodeId(1), Box::new(|| None));
    let api_versions = Arc::new(ApiVersions { served, node_id, metadata, old });
    let gate = Gate::closed();
    let limits = Arc::new(Limits::new(Arc::new(SystemClock::new()), still()));
    let kafka = KafkaService::new(Vec::new(), api_versions, None, limits);
    let service = NodeService::new(kafka, gate.clone(), None);
    let header = || RequestHeader {
        api_key: ApiKey::ApiVersions as i16,
        api_version: 0,
        correlation_id: 1,
        client_id: None,
    };
    let mut waiting = service.handle(context(), header(), Default::default());
    assert!((&mut waiting).now_or_never().is_none());
    gate.let_in();
    assert!(matches!(waiting.await, Handled::Now(ServiceResponse::Frame(_))));
    let later = service.handle(context(), header(), Default::default()).now_or_never();
    assert!(matches!(later, Some(Handled::Now(ServiceResponse::Frame(_)))));
    assert!(service.peer_magic().is_none());
}

#[tokio::test]
async fn log_dirs_with_different_cluster_ids_are_refused_by_name() {
    let seams = seams();
    for (path, cluster_id) in [("/one", "first"), ("/two", "second")] {
        let options = LogDirectoryOptions {
            path: path.into(),
            cluster_id: Some(cluster_id.to_owned()),
            node_id: NodeId(1),
        };
        let environment = LogEnvironment {
            disk: Arc::clone(&seams.disk),
            catalog_opener: Arc::clone(&seams.catalog_opener),
            clock: Arc::clone(&seams.clock),
            offload: Arc::clone(&seams.offload),
            recovery_threads: 1,
            random: Arc::clone(&seams.random),
            boot_id: String::new(),
        };
        let directory = LogDirectory::open(options, environment).unwrap();
        directory.close().await.unwrap();
    }
    let config = BrokerConfig::load(CONFIG, &[], |_| None).unwrap();
    let Err(StartError::Directories(said)) = directories::open(&config, &seams, Vec::new()).await
    else {
        panic!("two clusters' directories were taken");
    };
    for word in ["/one", "/two", "first", "second", "log.dirs"] {
        assert!(said.contains(word), "{said}");
    }
}

#[test]
fn request_timeout_is_clamped_between_zero_and_five_minutes() {
    for (requested_ms, given_ms) in
        [(-1, 0), (0, 0), (1_500, 1_500), (i32::MAX, 300_000), (i32::MIN, 0)]
    {
        assert_eq!(timeout(requested_ms), Duration::from_millis(given_ms), "{requested_ms}");
    }
}
