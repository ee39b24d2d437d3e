//! Every change, denial and failed login has its audit event, and nobody can change those.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use super::versions::{
    Exchanges, STARTING, errors, network_of_ada, prepare_for_requests, secured_node,
};
use super::world::{Node, seams};
use super::{requests, successes};
use crate::Server;
use ottla_client::options::ConsumerOptions;
use ottla_client::properties::Properties;
use ottla_config::BrokerConfig;
use ottla_metadata::topic_name::AUDIT;
use ottla_net::client::{ClientOptions, Connection};
use ottla_net::requester::{Caller, Requester};
use ottla_net::transport::CallerNetwork;
use ottla_net::{HostPort, Network};
use ottla_node::own_client::OwnClient;
use ottla_node::seams::Seams;
use ottla_protocol::messages::*;
use ottla_protocol::{ApiKey, Request, own};
use ottla_record::BatchBuilder;
use ottla_security::audit::{AuditEvent, AuditFilter, AuditResult, Category};
use ottla_storage::{Disk, MemoryDisk};
use ottla_types::testing::Polling;
use ottla_types::{ErrorCode, NodeId, Offset, TimestampMs, TopicPartition};

/// Judged by its name, so that this does not repeat the table under test.
fn is_administrative(api: ApiKey) -> bool {
    use ApiKey::*;
    let verbs = [
        "Add",
        "Alter",
        "Create",
        "Delete",
        "Elect",
        "Expire",
        "Incremental",
        "Remove",
        "Renew",
        "Restore",
        "Unregister",
        "Update",
    ];
    let is_routine = matches!(api, AddOffsetsToTxn | AddPartitionsToTxn | DeleteShareGroupState);
    matches!(api, OffsetCommit | OffsetDelete | WriteTxnMarkers)
        || (!is_routine && verbs.iter().any(|verb| api.name().starts_with(verb)))
}

pub(super) async fn connect(network: &dyn Network, client_id: &str) -> Arc<Connection> {
    let options = ClientOptions { client_id: client_id.to_owned(), ..ClientOptions::default() };
    Arc::new(Connection::connect(network, &HostPort::new("1", 9092), options).await.unwrap())
}

/// The network on which ada, as a node, acts for `user` at 10.0.0.7.
pub(super) fn network_of(node: &Node, user: &str) -> CallerNetwork {
    let requester = Requester::User { principal: user.into(), address: [10, 0, 0, 7].into() };
    let caller = Caller { requester: Some(requester), throttles: None };
    CallerNetwork { inner: network_of_ada(node, "secret"), caller }
}

/// Returns all events, the oldest first, once one is `awaited`. They are read in small pages.
async fn events_until(node: &Node, awaited: impl Fn(&AuditEvent) -> bool) -> Vec<AuditEvent> {
    let server = node.server();
    let itself = (NodeId(1), server.address_between_brokers().cloned());
    let (metadata, network) = (server.controller().metadata(), Arc::clone(server.network()));
    let client = OwnClient::new(
        "test",
        itself,
        String::new(),
        metadata,
        network,
        Arc::clone(&node.seams.clock),
    );
    let (cluster, all) = (client.cluster().unwrap(), AuditFilter::default());
    let reading = ConsumerOptions::from_properties(&Properties::default()).unwrap();
    let read = async || {
        let span = cluster.audit_span(&all).await.unwrap().unwrap_or(Offset::ZERO..Offset::ZERO);
        let (mut events, mut before) = (Vec::new(), Some(span.end));
        while let Some(end) = before {
            let page = cluster.audit_page(span.start..end, &all, 37, &reading).await.unwrap();
            events.extend(page.records.into_iter().map(|it| it.stored.event));
            before = page.before;
        }
        events.reverse();
        events.iter().any(&awaited).then_some(events)
    };
    Polling::every_ms(10).until("an audit event", read).await
}

/// Returns all events so far. A node's events keep their order, so it waits for one more.
async fn events(node: &Node) -> Vec<AuditEvent> {
    let request = unregister_broker::UnregisterBrokerRequest { broker_id: 9 };
    connect(&network_of(node, "User:last"), "").await.call(&request).await.unwrap();
    events_until(node, |it| it.actor.principal == "User:last").await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_api_that_changes_something_has_an_event_with_its_outcome() {
    let node = secured_node("").await;
    let (ada, mut exchanges) = (network_of_ada(&node, "secret"), Exchanges::default());
    requests::fill(&mut exchanges, prepare_for_requests(&*connect(&*ada, "set-up").await).await);
    let mut outcomes = Vec::new();
    for ((api, version), ask) in &exchanges.0 {
        // Few enough that no flood begins.
        let is_between = [-1, 1].iter().all(|by| exchanges.0.contains_key(&(*api, version + by)));
        let (api, client) = (ApiKey::from_i16(*api).unwrap(), format!("{api}-{version}"));
        // Only some of its requests are an administrator's.
        if !is_between && api != ApiKey::LeaveGroup {
            outcomes.push((api, ask(connect(&*ada, &client).await).await.unwrap(), client));
        }
    }
    let (events, mut wrong) = (events(&node).await, Vec::new());
    for (api, errors, client) in outcomes {
        let requests = events.iter().filter(|it| it.category == Category::Request);
        let found: Vec<_> = requests.filter(|it| it.actor.client == client).collect();
        let is_right = |event: &&AuditEvent| {
            let names = errors.iter().map(|code| ErrorCode::from_code(*code).unwrap().name());
            event.operation == api.name()
                && event.actor.principal == "User:ada"
                && event.actor.address.is_some()
                && (event.result == AuditResult::Success) == errors.is_empty()
                && (errors.is_empty() || names.collect::<Vec<_>>().contains(&&*event.error))
        };
        if found.is_empty() == is_administrative(api) || !found.iter().all(is_right) {
            wrong.push(format!("{api:?} as {client}, with {errors:?}: {found:?}"));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_denial_has_one_event_with_its_user() {
    let (node, mut exchanges) = (secured_node("").await, Exchanges::default());
    let ada = connect(&*network_of_ada(&node, "secret"), "").await;
    requests::fill(&mut exchanges, prepare_for_requests(&ada).await);
    let mut outcomes = Vec::new();
    for ((api, version), ask) in &exchanges.0 {
        if !exchanges.0.contains_key(&(*api, version + 1)) {
            let api = ApiKey::from_i16(*api).unwrap();
            let errors =
                ask(connect(&network_of(&node, &format!("User:{api:?}")), "c").await).await;
            let mut codes = errors.unwrap().into_iter().filter_map(ErrorCode::from_code);
            outcomes.push((api, codes.any(|it| AuditResult::of(it) == AuditResult::Denied)));
        }
    }
    let (events, mut wrong) = (events(&node).await, Vec::new());
    for (api, is_denied) in outcomes {
        let of_user = events.iter().filter(|it| it.actor.principal == format!("User:{api:?}"));
        let found: Vec<_> = of_user.filter(|it| it.result == AuditResult::Denied).collect();
        let is_right = |it: &&AuditEvent| {
            (it.operation.as_str(), it.actor.client.as_str()) == (api.name(), "c")
                && it.actor.address == Some([10, 0, 0, 7].into())
                && it.actor.via.starts_with("User:ada from ")
        };
        if found.len() != usize::from(is_denied) || !found.iter().all(is_right) {
            wrong.push(format!("{api:?}, denied {is_denied}: {found:?}"));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn changes_that_succeed_name_their_resource() {
    let node = secured_node("").await;
    let ada = connect(&*network_of_ada(&node, "secret"), "").await;
    prepare_for_requests(&*connect(&*network_of_ada(&node, "secret"), "set-up").await).await;
    let succeeded = successes::in_each_version(&ada).await;
    let mut events = events(&node).await;
    events.retain(|it| it.actor.client != "set-up");
    let apis: BTreeSet<_> =
        succeeded.iter().filter_map(|(api, _)| ApiKey::from_i16(*api)).collect();
    for api in apis.into_iter().filter(|api| is_administrative(*api)) {
        let found: Vec<_> = events.iter().filter(|it| it.operation == api.name()).collect();
        // Names end with their round's number; a token's id is random.
        let is_named = |it: &&AuditEvent| {
            it.resource.ends_with(char::is_numeric)
                || (it.resource_type == "DelegationToken" && !it.resource.is_empty())
        };
        assert!(found.iter().any(|it| it.result == AuditResult::Success), "{api:?}: {found:?}");
        assert!(found.iter().all(is_named), "{api:?}: {found:?}");
    }
    let deleted =
        events.iter().filter(|it| it.operation == "DeleteTopics").map(|it| it.resource.clone());
    assert!(deleted.eq((0..=13).map(|round| format!("round-{round}"))), "each once, in order");
    node.stop().await;
}

fn setting(
    resource: (i8, &str),
    key: &str,
    value: &str,
) -> incremental_alter_configs::IncrementalAlterConfigsRequest {
    use incremental_alter_configs::*;
    let configs =
        vec![AlterableConfig { name: key.into(), config_operation: 0, value: Some(value.into()) }];
    let resource = AlterConfigsResource {
        resource_type: resource.0,
        resource_name: resource.1.into(),
        configs,
    };
    IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failed_logins_and_first_uses_are_recorded_and_secrets_are_not() {
    let node = secured_node("").await;
    let address = HostPort::new("1", 9092);
    let guesser = network_of_ada(&node, "hunter2");
    assert!(Connection::connect(&*guesser, &address, ClientOptions::default()).await.is_err());
    let ada = connect(&*network_of_ada(&node, "secret"), "c").await;
    ada.call(&setting((4, "1"), "listener.name.x.ssl.key.password", "hunter2")).await.unwrap();
    let topic = metadata::MetadataRequestTopic { name: Some("new".into()), ..Default::default() };
    ada.call(&metadata::MetadataRequest { topics: Some(vec![topic]), ..Default::default() })
        .await
        .unwrap();
    let elect = elect_leaders::ElectLeadersRequest { topic_partitions: None, ..Default::default() };
    let eve = connect(&network_of(&node, "User:eve"), "").await;
    eve.call_at(0, &elect).await.unwrap();
    for names in [&[AUDIT, own::GROUP_HISTORY][..], &[AUDIT]] {
        let topic = |name: &&str| metadata::MetadataRequestTopic {
            name: Some((*name).into()),
            ..Default::default()
        };
        let topics = Some(names.iter().map(topic).collect());
        eve.call(&metadata::MetadataRequest { topics, ..Default::default() }).await.unwrap();
    }
    let events = events(&node).await;
    assert_eq!(
        events[3].result,
        AuditResult::Denied,
        "though that version's response cannot say so"
    );
    assert_eq!((&*events[4].resource, events[4].result), (AUDIT, AuditResult::Denied));
    assert!(!format!("{events:?}").contains("hunter2"));
    let found: Vec<_> = events
        .iter()
        .map(|it| (it.category, &*it.actor.principal, &*it.operation, &*it.resource))
        .collect();
    let expected = [
        (Category::Login, "User:ada", "PLAIN", ""),
        (Category::Request, "User:ada", "IncrementalAlterConfigs", "1"),
        (Category::Request, "User:ada", "Metadata", "new"),
    ];
    assert_eq!(found[..3], expected);
    node.stop().await;
}

async fn error_of<R: Request>(connection: &Connection, request: R, version: i16) -> ErrorCode {
    let found = errors(&connection.call_at(version, &request).await.unwrap(), version).unwrap();
    assert!(!found.iter().any(|code| STARTING.contains(code)), "{found:?}");
    found.first().map_or(ErrorCode::None, |code| ErrorCode::from_code(*code).unwrap())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn super_user_can_neither_write_nor_shorten_nor_delete_the_audit_log() {
    use ErrorCode::{InvalidTopicException, PolicyViolation};
    let node = secured_node("ottla.audit.retention.ms=86400000\n").await;
    let ada = connect(&*network_of_ada(&node, "secret"), "__admin_client").await;
    let topics = vec![create_topics::CreatableTopic {
        name: AUDIT.into(),
        num_partitions: 1,
        replication_factor: 1,
        ..Default::default()
    }];
    let create = create_topics::CreateTopicsRequest { topics, ..Default::default() };
    assert_eq!(error_of(&ada, create, 7).await, PolicyViolation);
    prepare_for_requests(&ada).await;
    events(&node).await;
    let topic_id = node.server().controller().metadata().image().topic(AUDIT).unwrap().id.0;

    let by_name = delete_topics::DeleteTopicsRequest {
        topic_names: vec![AUDIT.into()],
        timeout_ms: 30_000,
        topics: vec![],
    };
    let topics = vec![delete_topics::DeleteTopicState { name: None, topic_id }];
    let by_id =
        delete_topics::DeleteTopicsRequest { topics, timeout_ms: 30_000, topic_names: vec![] };
    assert_eq!(error_of(&ada, by_name, 5).await, PolicyViolation);
    assert_eq!(error_of(&ada, by_id, 6).await, PolicyViolation);
    for (key, value, expected) in [
        ("retention.ms", "86399999", PolicyViolation),
        ("retention.ms", "-1", ErrorCode::None),
        ("retention.ms", "86400000", ErrorCode::None),
        ("retention.bytes", "1", PolicyViolation),
        ("cleanup.policy", "compact", PolicyViolation),
        ("unclean.leader.election.enable", "true", PolicyViolation),
        ("leader.replication.throttled.replicas", "*", ErrorCode::None),
    ] {
        assert_eq!(error_of(&ada, setting((2, AUDIT), key, value), 1).await, expected, "{key}");
    }
    let resources = vec![alter_configs::AlterConfigsResource {
        resource_type: 2,
        resource_name: AUDIT.into(),
        configs: vec![],
    }];
    let reset = alter_configs::AlterConfigsRequest { resources, validate_only: false };
    assert_eq!(error_of(&ada, reset, 2).await, PolicyViolation);
    let partitions =
        vec![delete_records::DeleteRecordsPartition { partition_index: 0, offset: -1 }];
    let topics = vec![delete_records::DeleteRecordsTopic { name: AUDIT.into(), partitions }];
    let purge = delete_records::DeleteRecordsRequest { topics, timeout_ms: 30_000 };
    assert_eq!(error_of(&ada, purge, 2).await, InvalidTopicException);

    let mut batch = BatchBuilder::new(Offset::ZERO);
    batch.push(TimestampMs(1), None, Some(b"forged"), &[]).unwrap();
    let partition_data =
        vec![produce::PartitionProduceData { index: 0, records: Some(batch.build().unwrap()) }];
    let topic_data =
        vec![produce::TopicProduceData { name: AUDIT.into(), topic_id, partition_data }];
    let forged = produce::ProduceRequest {
        acks: -1,
        timeout_ms: 30_000,
        topic_data,
        transactional_id: None,
    };
    for version in [12, 13] {
        assert_eq!(error_of(&ada, forged.clone(), version).await, InvalidTopicException);
    }
    let topics = vec![add_partitions_to_txn::AddPartitionsToTxnTopic {
        name: AUDIT.into(),
        partitions: vec![0],
    }];
    let enrol = add_partitions_to_txn::AddPartitionsToTxnRequest {
        v3_and_below_transactional_id: "x".into(),
        v3_and_below_topics: topics,
        ..Default::default()
    };
    assert_eq!(error_of(&ada, enrol, 3).await, ErrorCode::UnknownTopicOrPartition);

    let topics = vec![write_txn_markers::WritableTxnMarkerTopic {
        name: AUDIT.into(),
        partition_indexes: vec![0],
    }];
    let markers = vec![write_txn_markers::WritableTxnMarker { topics, ..Default::default() }];
    let abort = write_txn_markers::WriteTxnMarkersRequest { markers };
    assert_eq!(error_of(&ada, abort, 1).await, InvalidTopicException);

    // All on the cluster, but no node.
    let creations = vec![create_acls::AclCreation {
        resource_type: 4,
        resource_name: "kafka-cluster".into(),
        resource_pattern_type: 3,
        principal: "User:admin".into(),
        host: "*".into(),
        operation: 2,
        permission_type: 3,
    }];
    assert_eq!(
        error_of(&ada, create_acls::CreateAclsRequest { creations }, 3).await,
        ErrorCode::None
    );
    let append = own::append_audit_events::AppendAuditEventsRequest { events: vec!["{}".into()] };
    let admin = connect(&network_of(&node, "User:admin"), "").await;
    assert_eq!(error_of(&admin, append, 0).await, ErrorCode::ClusterAuthorizationFailed);

    for key in ["log.retention.ms", "log.retention.bytes"] {
        assert_eq!(error_of(&ada, setting((4, ""), key, "1"), 1).await, ErrorCode::None);
    }
    let retention = |topic| {
        let partition = node.server().replicas().unwrap().partition(&TopicPartition::new(topic, 0));
        let config = partition.unwrap().log().config();
        (config.retention_ms, config.retention_bytes)
    };
    Polling::DEFAULT.eventually("the new defaults", || retention("t").1.is_some()).await;
    assert_eq!(retention(AUDIT), (Some(Duration::from_secs(86_400)), None));
    node.stop().await;
}

const SHARED: &str = "controller.listener.names=CONTROLLER\ncontroller.quorum.voters=9@1:9093\nlog.dirs=/one\n\
    super.users=User:ANONYMOUS\noffsets.topic.replication.factor=1\n\
    authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn controller_keeps_its_events_over_a_restart_until_there_is_a_broker() {
    let text =
        format!("{SHARED}process.roles=controller\nnode.id=9\nlisteners=CONTROLLER://1:9093\n");
    let machine = seams();
    let start =
        || Server::start(BrokerConfig::load(&text, &[], |_| None).unwrap(), machine.clone());
    let controller = start().await.unwrap();
    let address = HostPort::new("1", 9093);
    let connection =
        Connection::connect(&*machine.network, &address, ClientOptions::default()).await.unwrap();
    let request = setting((4, ""), "max.connections", "500");
    assert_eq!(error_of(&connection, request, 1).await, ErrorCode::None);
    drop(connection);
    controller.stop().await;

    let controller = start().await.unwrap();
    let config = format!(
        "{SHARED}process.roles=broker\nnode.id=1\nlisteners=PLAINTEXT://1:9092\nottla.audit.retention.ms=90\n"
    );
    let broker =
        Node::start_from(Seams { network: Arc::clone(&machine.network), ..seams() }, &config).await;
    let events = events_until(&broker, |_| true).await;
    assert_eq!(events.iter().map(|it| &*it.details).collect::<Vec<_>>(), ["max.connections=500"]);
    let image = broker.server().controller().metadata().image();
    assert_eq!(
        image.topic(AUDIT).unwrap().configs["retention.ms"],
        "7776000000",
        "one broker's mistake"
    );
    broker.stop().await;
    controller.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_start_that_may_follow_unrecorded_events_has_a_gap() {
    let machine = seams();
    let listeners = "listeners=PLAINTEXT://1:9092,CONTROLLER://1:9093";
    let shared = SHARED.replace("=9@", "=1@");
    let text = format!("{shared}process.roles=broker,controller\nnode.id=1\n{listeners}");
    let first = Node::start_from(machine.clone(), &text).await;
    // So the topic is on the first broker.
    error_of(&first.connect().await, setting((4, ""), "max.connections", "400"), 1).await;
    events_until(&first, |_| true).await;
    let (runs, mut gaps) = (std::cell::Cell::new(0), 0);
    // Returns the gaps of the topic up to a change on this run of the second broker.
    let run = async |seams: &Seams, settings: &str| {
        let text = format!(
            "{shared}process.roles=broker\nnode.id=2\nlisteners=PLAINTEXT://1:9094\n{settings}"
        );
        let second = Node::start_from(seams.clone(), &text).await;
        let (address, options) = (HostPort::new("1", 9094), ClientOptions::default());
        let connection = Connection::connect(&*seams.network, &address, options).await.unwrap();
        let limit = (500 + runs.replace(runs.get() + 1)).to_string();
        error_of(&connection, setting((4, ""), "max.connections", &limit), 1).await;
        drop(connection);
        second.stop().await;
        let is_last = |it: &AuditEvent| !settings.is_empty() || it.details.ends_with(&limit);
        let events = events_until(&first, is_last).await.into_iter();
        events.filter(|it| it.category == Category::Gap).map(|it| it.details).collect::<Vec<_>>()
    };
    let mut expect = |found: Vec<String>, why: &str| {
        gaps += usize::from(!why.is_empty());
        assert_eq!(found.len(), gaps, "{found:?}");
        assert!(found.last().is_none_or(|last| last.contains(why)), "{found:?}");
    };
    let (disk, spool) = (MemoryDisk::new(), std::path::Path::new("/one/ottla-audit-spool"));
    let network = Arc::clone(&machine.network);
    let own = Seams { network: Arc::clone(&network), disk: Arc::new(disk.clone()), ..seams() };
    expect(run(&own, "").await, "");
    expect(run(&own, "").await, "");

    // 0.3.0 leaves the file as it is.
    let closed = disk.read(spool).unwrap();
    run(&own, "ottla.audit.enable=false").await;
    disk.write_atomic(spool, &closed).unwrap();
    expect(run(&own, "").await, "node 2 may have run without the audit log");

    disk.remove_file(spool).unwrap();
    expect(run(&own, "").await, "node 2 has run without the audit log until now");

    let snapshot = Seams { network: Arc::clone(&network), disk: Arc::new(disk.copy()), ..seams() };
    expect(run(&own, "").await, "");
    expect(run(&snapshot, "").await, "node 2 has an old copy");

    let empty = Seams { network, ..seams() };
    expect(run(&empty, "").await, "node 2 has a new disk");
    expect(run(&empty, "").await, "");
    first.stop().await;
}
