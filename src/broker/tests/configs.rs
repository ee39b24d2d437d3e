//! Tests that a running node takes changes of its configuration, and that they hold at once.

use super::world::{Node, seams};
use ottla_net::HostPort;
use ottla_net::client::{ClientOptions, Connection};
use ottla_protocol::messages::alter_configs::{
    AlterConfigsRequest, AlterConfigsResource as ReplacedResource, AlterableConfig as Replaced,
};
use ottla_protocol::messages::create_topics::{CreatableTopic, CreateTopicsRequest};
use ottla_protocol::messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use ottla_protocol::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use ottla_protocol::messages::metadata::MetadataRequest;
use ottla_protocol::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use ottla_protocol::messages::update_features::{FeatureUpdateKey, UpdateFeaturesRequest};
use ottla_record::BatchBuilder;
use ottla_types::{ErrorCode, Offset, TimestampMs};

const TOPIC: i8 = 2;
const BROKER: i8 = 4;
const LOGGER: i8 = 8;
const GROUP: i8 = 32;

/// One resource of a request: type, name, and per key its name, operation and value.
type Change<'a> = (i8, &'a str, &'a [(&'a str, i8, Option<&'a str>)]);

fn request(changes: &[Change<'_>], validate_only: bool) -> IncrementalAlterConfigsRequest {
    let resources = changes.iter().map(|(resource_type, name, configs)| AlterConfigsResource {
        resource_type: *resource_type,
        resource_name: (*name).into(),
        configs: configs
            .iter()
            .map(|(name, config_operation, value)| AlterableConfig {
                name: (*name).into(),
                config_operation: *config_operation,
                value: value.map(Into::into),
            })
            .collect(),
    });
    IncrementalAlterConfigsRequest { resources: resources.collect(), validate_only }
}

/// Changes resources, and returns the error of each.
async fn alter(connection: &Connection, changes: &[Change<'_>]) -> Vec<(i16, String)> {
    let response = connection.call(&request(changes, false)).await.unwrap();
    assert_eq!(response.responses.len(), changes.len());
    let message =
        |text: &Option<ottla_protocol::Str>| text.as_deref().unwrap_or_default().to_owned();
    response.responses.iter().map(|it| (it.error_code, message(&it.error_message))).collect()
}

/// Sets a key of one resource, which must succeed.
pub(super) async fn set(
    connection: &Connection,
    resource_type: i8,
    name: &str,
    key: &str,
    value: &str,
) {
    let done = alter(connection, &[(resource_type, name, &[(key, 0, Some(value))])]).await;
    assert_eq!(done, [(0, String::new())], "{key}={value}");
}

/// Returns a key's value and source.
async fn described(
    connection: &Connection,
    resource_type: i8,
    name: &str,
    key: &str,
) -> (Option<String>, i8) {
    let resource = DescribeConfigsResource {
        resource_type,
        resource_name: name.into(),
        configuration_keys: Some(vec![key.into()]),
    };
    let request = DescribeConfigsRequest { resources: vec![resource], ..Default::default() };
    let response = connection.call(&request).await.unwrap();
    assert_eq!(response.results[0].error_code, 0, "{name} {key}");
    let config = &response.results[0].configs[0];
    (config.value.as_deref().map(str::to_owned), config.config_source)
}

async fn create(connection: &Connection, name: &str) {
    let topic = CreatableTopic {
        name: name.into(),
        num_partitions: 1,
        replication_factor: 1,
        ..Default::default()
    };
    let request =
        CreateTopicsRequest { topics: vec![topic], timeout_ms: 30_000, ..Default::default() };
    let response = connection.call(&request).await.unwrap();
    assert_eq!(response.topics[0].error_code, 0);
}

/// Produces one record with a value of so many bytes, and returns the error.
async fn produce(connection: &Connection, topic: &str, bytes: usize) -> ErrorCode {
    let mut batch = BatchBuilder::new(Offset::ZERO);
    batch.push(TimestampMs(1), None, Some(&vec![b'x'; bytes]), &[]).unwrap();
    let records = batch.build().unwrap();
    let request = ProduceRequest {
        acks: -1,
        timeout_ms: 30_000,
        topic_data: vec![TopicProduceData {
            name: topic.into(),
            partition_data: vec![PartitionProduceData { index: 0, records: Some(records) }],
            ..Default::default()
        }],
        ..Default::default()
    };
    loop {
        let response = connection.call_at(12, &request).await.unwrap();
        let code = response.responses[0].partition_responses[0].error_code;
        let code = ErrorCode::from_code(code).unwrap();
        // The replica takes its role a moment after the topic exists.
        if code != ErrorCode::NotLeaderOrFollower {
            return code;
        }
    }
}

/// Produces until the answer is `expected`: replicas follow the metadata a moment later.
async fn until_produced(connection: &Connection, bytes: usize, expected: ErrorCode) {
    let producing = async { while produce(connection, "t", bytes).await != expected {} };
    let patience = std::time::Duration::from_secs(60);
    let in_time = tokio::time::timeout(patience, producing).await;
    in_time.unwrap_or_else(|_| panic!("waited for {bytes} bytes to be answered {expected:?}"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn incremental_alter_configs_refuses_invalid_changes_per_resource() {
    let node = Node::start().await;
    let connection = node.connect().await;
    create(&connection, "t").await;
    let (request, config) = (ErrorCode::InvalidRequest, ErrorCode::InvalidConfig);
    let nothing: &[(&str, i8, Option<&str>)] = &[];
    let changes: Vec<(Change<'_>, ErrorCode, &str)> = vec![
        ((TOPIC, "t", &[("retention.ms", 0, Some("5"))]), ErrorCode::None, ""),
        (
            (TOPIC, "u", &[("retention.ms", 0, Some("5"))]),
            ErrorCode::UnknownTopicOrPartition,
            "'u'",
        ),
        (
            (TOPIC, "v", &[("retention.ms", 0, None)]),
            request,
            "Null value not supported for : retention.ms",
        ),
        (
            (TOPIC, "w", &[("retention.ms", 1, None), ("retention.ms", 1, None)]),
            request,
            "Error due to duplicate config keys",
        ),
        ((TOPIC, "x", &[("retention.ms", 9, Some("5"))]), request, "Unknown operations type 9"),
        ((TOPIC, "y", nothing), request, "Each resource must appear at most once."),
        ((TOPIC, "y", nothing), request, "Each resource must appear at most once."),
        (
            (BROKER, "2", &[("max.connections", 0, Some("5"))]),
            request,
            "Unexpected broker id, expected 1, but received 2",
        ),
        ((BROKER, "one", nothing), request, "Node id must be an integer, but it is: one"),
        (
            (BROKER, "1", &[("node.id", 0, Some("5")), ("log.dirs", 0, Some("x"))]),
            request,
            "Cannot update these configs dynamically: [log.dirs, node.id]",
        ),
        (
            (BROKER, "", &[("nonsense", 0, Some("5"))]),
            config,
            "Unknown broker config name: nonsense",
        ),
        ((LOGGER, "1", &[("nobody", 0, Some("INFO"))]), config, "Logger nobody does not exist!"),
        (
            (LOGGER, "2", &[("root", 0, Some("INFO"))]),
            request,
            "Unexpected node id. Expected 1, but received 2",
        ),
        ((LOGGER, "one", nothing), request, "Node id must be an integer, but it is: one"),
        ((LOGGER, "", nothing), request, "Node id must be an integer"),
        ((77, "1", nothing), request, "Unknown resource type 77"),
        (
            (GROUP, "g", &[("consumer.session.timeout.ms", 0, Some("1"))]),
            config,
            "must be in the range",
        ),
    ];
    let requested: Vec<Change<'_>> = changes.iter().map(|(change, ..)| *change).collect();
    let responses = alter(&connection, &requested).await;
    for ((change, code, message), (error_code, text)) in changes.iter().zip(&responses) {
        assert_eq!(*error_code, code.code(), "{change:?}: {text}");
        assert!(text.contains(message), "{change:?}: {text}");
    }
    for (key, operation, message) in [
        (
            "max.connections",
            2,
            "Config value append is not allowed for config key: max.connections",
        ),
        (
            "max.connections",
            3,
            "Config value subtract is not allowed for config key: max.connections",
        ),
        ("nonsense", 2, "Unknown broker config name: nonsense"),
    ] {
        let responses = alter(&connection, &[(BROKER, "", &[(key, operation, Some("1"))])]).await;
        assert_eq!(responses, [(config.code(), message.to_owned())]);
    }
    let burnt =
        alter(&connection, &[(BROKER, "", &[("log.cleanup.policy", 2, Some("burn"))])]).await;
    assert_eq!(burnt[0].0, request.code(), "{burnt:?}");
    // A value that passes the check of its type, but cannot be read.
    let wrong = [("max.connections.per.ip.overrides", 0, Some("x"))];
    let refused = alter(&connection, &[(BROKER, "1", &wrong)]).await;
    assert_eq!(refused[0].0, request.code());
    assert!(refused[0].1.contains("not of the form address:count"), "{refused:?}");
    assert_eq!(described(&connection, TOPIC, "t", "retention.ms").await, (Some("5".to_owned()), 1));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn config_change_takes_effect_without_a_restart() {
    let node = Node::start().await;
    let connection = node.connect().await;
    create(&connection, "t").await;
    until_produced(&connection, 5_000, ErrorCode::None).await;

    // The topic's own value, the cluster's default, and the default again.
    set(&connection, TOPIC, "t", "max.message.bytes", "1000").await;
    until_produced(&connection, 5_000, ErrorCode::MessageTooLarge).await;
    set(&connection, BROKER, "", "message.max.bytes", "500").await;
    until_produced(&connection, 800, ErrorCode::None).await;
    let own = described(&connection, TOPIC, "t", "max.message.bytes").await;
    assert_eq!(own, (Some("1000".to_owned()), 1));
    alter(&connection, &[(TOPIC, "t", &[("max.message.bytes", 1, None)])]).await;
    until_produced(&connection, 800, ErrorCode::MessageTooLarge).await;
    let inherited = described(&connection, TOPIC, "t", "max.message.bytes").await;
    assert_eq!(inherited, (Some("500".to_owned()), 3));
    set(&connection, BROKER, "1", "message.max.bytes", "100000").await;
    until_produced(&connection, 5_000, ErrorCode::None).await;
    let of_broker = described(&connection, TOPIC, "t", "max.message.bytes").await;
    assert_eq!(of_broker, (Some("100000".to_owned()), 2));

    // A topic cannot ask for more than it has: one replica is enough for any minimum.
    set(&connection, TOPIC, "t", "min.insync.replicas", "3").await;
    until_produced(&connection, 10, ErrorCode::None).await;

    // AlterConfigs deletes the keys that it does not name.
    let replaced = ReplacedResource {
        resource_type: TOPIC,
        resource_name: "t".into(),
        configs: vec![Replaced { name: "segment.ms".into(), value: Some("9".into()) }],
    };
    let replacing = AlterConfigsRequest { resources: vec![replaced], validate_only: false };
    let response = connection.call(&replacing).await.unwrap();
    assert_eq!(response.responses[0].error_code, 0);
    assert_eq!(described(&connection, TOPIC, "t", "segment.ms").await, (Some("9".to_owned()), 1));
    let gone = described(&connection, TOPIC, "t", "min.insync.replicas").await;
    assert_eq!(gone, (Some("1".to_owned()), 3));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn logger_levels_and_broker_configs_are_altered_in_one_request() {
    let node = Node::start().await;
    let connection = node.connect().await;
    let changes: &[Change<'_>] = &[
        (LOGGER, "1", &[("ottla.net", 0, Some("DEBUG")), ("ottla.log", 0, Some("FATAL"))]),
        (BROKER, "", &[("log.retention.ms", 0, Some("7"))]),
    ];
    let done = connection.call(&request(changes, true)).await.unwrap();
    assert!(done.responses.iter().all(|response| response.error_code == 0));
    let level = async |logger| described(&connection, LOGGER, "1", logger).await;
    assert_eq!(level("ottla.net").await, (Some("INFO".to_owned()), 6), "only validated");
    assert_eq!(alter(&connection, changes).await, [(0, String::new()), (0, String::new())]);
    assert_eq!(level("ottla.net").await, (Some("DEBUG".to_owned()), 6));
    assert_eq!(level("ottla.log").await, (Some("FATAL".to_owned()), 6));
    let default = described(&connection, BROKER, "", "log.retention.ms").await;
    assert_eq!(default, (Some("7".to_owned()), 3));
    alter(&connection, &[(LOGGER, "1", &[("ottla.net", 1, None)])]).await;
    assert_eq!(level("ottla.net").await, (Some("INFO".to_owned()), 6), "as what is above it");

    let invalid = ErrorCode::InvalidRequest.code();
    for (operation, says) in [(2, "APPEND operation"), (3, "SUBTRACT operation"), (9, "type 9")] {
        let keys = [("ottla.net", operation, Some("DEBUG"))];
        let refused = alter(&connection, &[(LOGGER, "1", &keys)]).await;
        assert!(refused[0].0 == invalid && refused[0].1.contains(says), "{refused:?}");
    }
    let replaced = ReplacedResource {
        resource_type: LOGGER,
        resource_name: "1".into(),
        configs: vec![Replaced { name: "root".into(), value: Some("WARN".into()) }],
    };
    let replacing = AlterConfigsRequest { resources: vec![replaced], validate_only: false };
    let refusal = connection.call(&replacing).await.unwrap();
    assert_eq!(refusal.responses[0].error_code, invalid, "AlterConfigs knows no loggers");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn dynamic_max_connections_limits_new_connections() {
    let node = Node::start().await;
    let patience = std::time::Duration::from_secs(60);
    let connect = async |port: u16, connect_timeout: std::time::Duration| {
        let network = std::sync::Arc::clone(&node.seams.network);
        let options = ottla_net::client::ClientOptions { connect_timeout, ..Default::default() };
        Connection::connect(&*network, &ottla_net::HostPort::new("1", port), options).await
    };
    // Controllers are neither kept out nor counted.
    let of_controller = connect(9093, patience).await.unwrap();
    set(&of_controller, BROKER, "", "max.connections", "1").await;
    // The limit holds a moment after the metadata has it. Then one connection stays, and no other
    // is accepted.
    let soon = std::time::Duration::from_millis(300);
    let waiting = async {
        let mut accepted = Vec::new();
        while let Ok(connection) = connect(9092, soon).await {
            accepted.push(connection);
        }
        accepted
    };
    let accepted = tokio::time::timeout(patience, waiting).await;
    let _accepted = accepted.expect("waited for a connection that is not accepted");
    let raise = set(&of_controller, BROKER, "", "max.connections", "10");
    let (another, ()) = tokio::join!(connect(9092, patience), raise);
    another.unwrap();
    node.stop().await;
}

/// Changes the broker's own keys, and returns the errors.
async fn set_own(connection: &Connection, keys: &[(&str, i8, Option<&str>)]) -> Vec<(i16, String)> {
    alter(connection, &[(BROKER, "1", keys)]).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn dynamic_listener_is_served_while_it_is_configured() {
    const BOTH: &str = "PLAINTEXT://1:9092,CONTROLLER://1:9093,OTHER://1:9094";
    let node = Node::start().await;
    let connection = node.connect().await;
    let protocols = "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,OTHER:PLAINTEXT";
    let protocols = ("listener.security.protocol.map", 0, Some(protocols));
    let refused = set_own(&connection, &[("listeners", 0, Some(BOTH))]).await;
    assert!(refused[0].1.contains("says nothing about OTHER"), "{refused:?}");
    let moved = "PLAINTEXT://1:9095,CONTROLLER://1:9093";
    let refused = set_own(&connection, &[("listeners", 0, Some(moved))]).await;
    assert!(refused[0].1.contains("(PLAINTEXT, CONTROLLER) cannot change"), "{refused:?}");

    let done = set_own(&connection, &[protocols, ("listeners", 0, Some(BOTH))]).await;
    assert_eq!(done, [(0, String::new())]);
    let patience = std::time::Duration::from_secs(60);
    let address = HostPort::new("1", 9094);
    let connect = || Connection::connect(&*node.seams.network, &address, ClientOptions::default());
    // Clients of the new listener are told its address.
    let is_known = async {
        loop {
            if let Ok(there) = connect().await
                && let Ok(response) = there.call(&MetadataRequest::default()).await
                && response.brokers.iter().any(|broker| broker.port == 9094)
            {
                return there;
            }
            tokio::task::yield_now().await;
        }
    };
    let there = tokio::time::timeout(patience, is_known).await.expect("waited for the listener");

    // Another advertised address leaves the connections open.
    let elsewhere = "PLAINTEXT://1:9092,OTHER://outside:32768";
    let done = set_own(&connection, &[("advertised.listeners", 0, Some(elsewhere))]).await;
    assert_eq!(done, [(0, String::new())]);
    let is_advertised = async {
        while there.call(&MetadataRequest::default()).await.unwrap().brokers[0].port != 32_768 {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(patience, is_advertised).await.expect("waited for the new address");

    let done =
        set_own(&connection, &[("listeners", 1, None), ("advertised.listeners", 1, None)]).await;
    assert_eq!(done, [(0, String::new())]);
    let is_gone = async {
        while there.call(&MetadataRequest::default()).await.is_ok() || connect().await.is_ok() {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(patience, is_gone).await.expect("waited for the listener to close");
    assert!(connection.call(&MetadataRequest::default()).await.is_ok());
    node.stop().await;
}

/// Raises or lowers the level of a feature, whatever is lost by that.
async fn set_feature(connection: &Connection, feature: &str, level: i16) {
    let update = FeatureUpdateKey {
        feature: feature.into(),
        max_version_level: level,
        upgrade_type: 3,
        ..Default::default()
    };
    let request = UpdateFeaturesRequest { feature_updates: vec![update], ..Default::default() };
    let response = connection.call(&request).await.unwrap();
    assert_eq!(response.error_code, 0, "{:?}", response.error_message);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn min_insync_replicas_is_a_default_of_all_brokers_while_there_are_eligible_leaders() {
    let node = Node::start_with(seams(), "min.insync.replicas=2\n").await;
    let connection = node.connect().await;
    create(&connection, "t").await;
    let minimum =
        async |kind, name| described(&connection, kind, name, "min.insync.replicas").await;
    for (kind, name) in [(TOPIC, "t"), (BROKER, "1"), (BROKER, "")] {
        assert_eq!(minimum(kind, name).await, (Some("2".to_owned()), 3), "{name}");
    }
    set(&connection, BROKER, "", "min.insync.replicas", "3").await;
    assert_eq!(minimum(TOPIC, "t").await, (Some("3".to_owned()), 3));
    set_feature(&connection, "eligible.leader.replicas.version", 0).await;
    alter(&connection, &[(BROKER, "", &[("min.insync.replicas", 1, None)])]).await;
    assert_eq!(minimum(TOPIC, "t").await, (Some("2".to_owned()), 4), "the file counts again");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn automatic_balance_is_refused_below_its_metadata_version() {
    let node = Node::start().await;
    let connection = node.connect().await;
    set(&connection, BROKER, "", "ottla.balance", "automatic").await;
    set_feature(&connection, "metadata.version", 32).await;
    // What was set before does not stand in the way of other changes.
    set(&connection, BROKER, "", "max.connections", "100").await;
    set(&connection, BROKER, "", "ottla.balance", "on-request").await;
    for name in ["", "1"] {
        let automatic = [("ottla.balance", 0, Some("automatic"))];
        let (code, message) = alter(&connection, &[(BROKER, name, &automatic)]).await.remove(0);
        assert_eq!(code, ErrorCode::InvalidConfig.code(), "{message}");
        assert!(message.ends_with("ottla features upgrade --metadata 4.4-IV2"), "{message}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn newer_keys_of_kafka_are_set_while_a_node_runs() {
    let node = Node::start().await;
    let connection = node.connect().await;
    create(&connection, "t").await;
    for (kind, name, key, value) in [
        (TOPIC, "t", "remote.copy.lag.ms", "1000"),
        (TOPIC, "t", "remote.copy.lag.bytes", "1000"),
        (TOPIC, "t", "errors.deadletterqueue.group.enable", "true"),
        (GROUP, "g", "errors.deadletterqueue.topic.name", "dlq.g"),
        (GROUP, "g", "streams.num.standby.replicas", "1"),
        (GROUP, "g", "share.auto.offset.reset", "by_duration:PT1H"),
        (BROKER, "", "group.consumer.assignment.interval.ms", "500"),
        (BROKER, "", "group.share.assignment.interval.ms", "400"),
        (BROKER, "", "errors.deadletterqueue.topic.name.prefix", "dead."),
    ] {
        set(&connection, kind, name, key, value).await;
        assert_eq!(described(&connection, kind, name, key).await.0.as_deref(), Some(value));
    }
    let inherited = described(&connection, GROUP, "g", "consumer.assignment.interval.ms").await;
    assert_eq!(inherited, (Some("500".to_owned()), 3));
    node.stop().await;
}
