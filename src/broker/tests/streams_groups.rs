//! Streams groups on whole nodes: their internal topics, rights, failover and large descriptions.

use std::sync::Arc;

use super::coordinators::coordinates_group;
use super::large::{leave_unread, queued_bytes};
use super::streams_requests::{describe, join, reading, update};
use super::world::{CONFIG, Node, seams};
use crate::metrics::Names;
use ottla_controller::test_network::{NodeNetwork, Switch};
use ottla_metadata::features::STREAMS_VERSION;
use ottla_metadata::{ConfigResource, Image};
use ottla_net::HostPort;
use ottla_net::client::{ClientOptions, Connection};
use ottla_node::seams::Seams;
use ottla_protocol::messages::alter_client_quotas::{
    AlterClientQuotasEntry, AlterClientQuotasRequest, QuotaEntity, QuotaOp,
};
use ottla_protocol::messages::create_acls::{AclCreation, CreateAclsRequest};
use ottla_protocol::messages::create_topics::{CreatableTopic, CreateTopicsRequest};
use ottla_protocol::messages::find_coordinator::FindCoordinatorRequest;
use ottla_protocol::messages::offset_commit::{OffsetCommitRequest, OffsetCommitRequestTopic};
use ottla_protocol::messages::streams_group_describe::{
    DescribedStreamsGroup, StreamsGroupDescribeRequest,
};
use ottla_protocol::messages::streams_group_heartbeat::{
    StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse, StreamsKeyValue, StreamsStatus,
    StreamsSubtopology, StreamsTopicInfo,
};
use ottla_security::ANONYMOUS;
use ottla_security::acl::{Acl, Operation, Permission, ResourceType};
use ottla_types::random::SeededRandom;
use ottla_types::testing::Polling;
use ottla_types::{ErrorCode, Random, TopicName};

const POLLING: Polling = Polling::every_ms(100);

const GROUP: &str = "app";
const SETTINGS: &str = "offsets.topic.num.partitions=1\n\
    group.streams.initial.rebalance.delay.ms=0\ngroup.streams.assignment.interval.ms=0\n";
const AUTHORIZER: &str = "allow.everyone.if.no.acl.found=true\n\
    authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n";

/// Starts a node that coordinates the group, and has the topic `in` with 4 partitions.
async fn start(settings: &str) -> (Node, Connection) {
    let node = Node::start_with(seams(), &format!("{SETTINGS}{settings}")).await;
    let connection = node.connect().await;
    create_source(&connection, 1).await;
    coordinates_group(&connection, GROUP).await;
    (node, connection)
}

async fn create_source(connection: &Connection, replication_factor: i16) {
    let name = "in".into();
    let topic =
        CreatableTopic { name, num_partitions: 4, replication_factor, ..Default::default() };
    let create =
        CreateTopicsRequest { topics: vec![topic], timeout_ms: 60_000, validate_only: false };
    assert_eq!(connection.call(&create).await.unwrap().topics[0].error_code, 0);
}

fn image(node: &Node) -> Arc<Image> {
    node.server().controller().metadata().image()
}

fn topic(name: &str, replication_factor: i16, policy: &str) -> StreamsTopicInfo {
    let config = StreamsKeyValue { key: "cleanup.policy".into(), value: policy.into() };
    let (name, topic_configs) = (name.into(), vec![config]);
    StreamsTopicInfo { name, partitions: 0, replication_factor, topic_configs }
}

/// Reads `in` into a store with this changelog.
fn join_with(changelog: StreamsTopicInfo) -> StreamsGroupHeartbeatRequest {
    join(
        GROUP,
        vec![StreamsSubtopology { state_changelog_topics: vec![changelog], ..reading("in") }],
    )
}

/// What the status says about internal topics.
fn missing(response: &StreamsGroupHeartbeatResponse) -> Option<&str> {
    assert_eq!(response.error_code, 0, "{response:?}");
    let mut statuses = response.status.iter().flatten();
    let status = statuses.find(|it| it.status_code == StreamsStatus::MISSING_INTERNAL_TOPICS);
    status.map(|status| &*status.status_detail)
}

/// Joins again and again, until the member has tasks.
async fn assigned(
    connection: &Connection,
    join: &StreamsGroupHeartbeatRequest,
) -> StreamsGroupHeartbeatResponse {
    POLLING
        .until("tasks", async || {
            let response = connection.call(join).await.unwrap();
            response.active_tasks.as_ref().is_some_and(|it| !it.is_empty()).then_some(response)
        })
        .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn large_group_gets_its_tasks_from_a_job() {
    let (node, connection) = start("").await;
    let numbered =
        |n: usize| StreamsSubtopology { subtopology_id: n.to_string().into(), ..reading("in") };
    let request = join(GROUP, (0..300).map(numbered).collect());
    let first = connection.call(&request).await.unwrap();
    assert_eq!((first.error_code, first.active_tasks), (0, Some(Vec::new())));
    let tasks = assigned(&connection, &request).await.active_tasks.unwrap();
    assert_eq!(tasks.iter().map(|it| it.partitions.len()).sum::<usize>(), 1_200);
    node.stop().await;
}

async fn described(connection: &Connection) -> DescribedStreamsGroup {
    let request = StreamsGroupDescribeRequest {
        include_authorized_operations: true,
        include_topology_description: true,
        ..describe(GROUP)
    };
    connection.call(&request).await.unwrap().groups.remove(0)
}

async fn has_problem(connection: &Connection, words: &str) -> bool {
    described(connection).await.problems.iter().any(|problem| problem.contains(words))
}

/// Adds rules for the tests' client.
async fn add_rules(connection: &Connection, rules: &[(Permission, Operation, ResourceType, &str)]) {
    let creation = |&(permission, operation, resource_type, name): &(_, _, _, &str)| AclCreation {
        resource_type: ResourceType::code(resource_type),
        resource_name: name.into(),
        principal: ANONYMOUS.into(),
        host: Acl::ANY.into(),
        operation: Operation::code(operation),
        permission_type: Permission::code(permission),
        ..Default::default()
    };
    let creations = rules.iter().map(creation).collect();
    let results = connection.call(&CreateAclsRequest { creations }).await.unwrap().results;
    assert!(results.iter().all(|it| it.error_code == 0), "{results:?}");
}

/// Starts the controller and broker 1, and the broker 2.
async fn two_nodes() -> [(Node, Connection); 2] {
    let switch = Arc::<Switch>::default();
    let start = async |host: &str, config: String| {
        let network = Arc::new(NodeNetwork { switch: Arc::clone(&switch), host: host.to_owned() });
        let config = config
            .replace("offsets.topic.replication.factor=1", "offsets.topic.replication.factor=2");
        let settings = SETTINGS.replace("partitions=1", "partitions=2");
        let node = Node::start_from(Seams { network, ..seams() }, &(config + &settings)).await;
        let (network, address) = (&*node.seams.network, HostPort::new(host, 9092));
        let connection = Connection::connect(network, &address, ClientOptions::default()).await;
        (node, connection.unwrap())
    };
    let broker = CONFIG
        .replace("broker,controller\nnode.id=1", "broker\nnode.id=2")
        .replace("PLAINTEXT://1:9092,CONTROLLER://1:9093", "PLAINTEXT://2:9092");
    let nodes = [start("1", CONFIG.to_owned()).await, start("2", broker).await];
    create_source(&nodes[0].1, 2).await;
    nodes
}

/// Returns a group of the two partitions of `__consumer_offsets` that broker 2 coordinates.
async fn group_of_broker_2(connection: &Connection) -> String {
    let coordinator_keys = vec!["a".into(), "b".into()];
    let find = FindCoordinatorRequest { coordinator_keys, ..Default::default() };
    POLLING
        .until("a group of broker 2", async || {
            let found = connection.call(&find).await.unwrap().coordinators;
            found.into_iter().find(|it| it.node_id == 2).map(|it| it.key.to_string())
        })
        .await
}

/// Repartitions `in` into 6 partitions, and keeps a store of each part.
fn two_stages() -> Vec<StreamsSubtopology> {
    let repartition = StreamsTopicInfo { partitions: 6, ..topic("middle", 2, "delete") };
    let first = StreamsSubtopology {
        repartition_sink_topics: vec!["middle".into()],
        state_changelog_topics: vec![topic("first", 0, "compact")],
        ..reading("in")
    };
    let second = StreamsSubtopology {
        subtopology_id: "1".into(),
        repartition_source_topics: vec![repartition],
        state_changelog_topics: vec![topic("second", 2, "compact,delete")],
        ..Default::default()
    };
    vec![first, second]
}

#[tokio::test(start_paused = true)]
async fn one_heartbeat_creates_internal_topics_with_their_partitions_replicas_and_configs() {
    let [(one, to_one), (two, to_two)] = two_nodes().await;
    let group = group_of_broker_2(&to_one).await;
    coordinates_group(&to_two, &group).await;
    assert!(!image(&one).features.contains_key(STREAMS_VERSION));
    let join = join(&group, two_stages());
    let response = to_two.call(&join).await.unwrap();
    assert_eq!(missing(&response), Some("Internal topics are missing: first, middle, second"));
    let has_all = async || Some(image(&one)).filter(|image| image.topic("second").is_some());
    let image = POLLING.until("the topics", has_all).await;
    assert!(image.features.contains_key(STREAMS_VERSION));
    for (name, partitions, replicas, policy) in
        [("first", 4, 1, "compact"), ("middle", 6, 2, "delete"), ("second", 6, 2, "compact,delete")]
    {
        let topic = image.topic(name).unwrap();
        assert_eq!((topic.partitions.len(), topic.replication_factor()), (partitions, replicas));
        let configs = image.config(&ConfigResource::Topic(TopicName::new(name))).unwrap();
        assert_eq!(configs.get("cleanup.policy").map(String::as_str), Some(policy));
    }
    let tasks = assigned(&to_two, &join).await.active_tasks.unwrap();
    assert_eq!(Vec::from_iter(tasks.iter().map(|it| it.partitions.len())), [4, 6]);
    two.stop().await;
    one.stop().await;
}

#[tokio::test(start_paused = true)]
async fn next_coordinator_has_the_group_with_its_member_description_and_offsets() {
    let [(one, to_one), (two, to_two)] = two_nodes().await;
    let group = group_of_broker_2(&to_one).await;
    let joined = assigned(&to_two, &join(&group, two_stages())).await;
    assert_eq!(to_two.call(&update(&group)).await.unwrap().error_code, 0);
    let (name, partitions) = ("in".into(), vec![Default::default()]);
    let commit = OffsetCommitRequest {
        group_id: group.as_str().into(),
        member_id: "m".into(),
        generation_id_or_member_epoch: joined.member_epoch,
        topics: vec![OffsetCommitRequestTopic { name, partitions, ..Default::default() }],
        ..Default::default()
    };
    assert_eq!(to_two.call_at(9, &commit).await.unwrap().topics[0].partitions[0].error_code, 0);
    let describe =
        StreamsGroupDescribeRequest { include_topology_description: true, ..describe(&group) };
    let before = to_two.call(&describe).await.unwrap();
    assert_eq!(before.groups[0].group_state, "Stable");
    assert!(before.groups[0].topology_description.is_some());
    two.stop().await;

    coordinates_group(&to_one, &group).await;
    assert_eq!(to_one.call(&describe).await.unwrap(), before);
    let heartbeat = StreamsGroupHeartbeatRequest {
        group_id: group.as_str().into(),
        member_id: "m".into(),
        member_epoch: joined.member_epoch,
        ..Default::default()
    };
    let response = to_one.call(&heartbeat).await.unwrap();
    assert_eq!((response.error_code, response.member_epoch), (0, joined.member_epoch));
    let metrics = one.metrics().render(Names::Own);
    let lag =
        format!("ottla_group_lag_records{{group=\"{group}\",topic=\"in\",partition=\"0\"}} 0");
    assert!(metrics.contains(&lag) && metrics.contains("ottla_groups{state=\"Stable\"} 1"));
    one.stop().await;
}

#[tokio::test(start_paused = true)]
async fn internal_topic_that_the_controller_refuses_is_in_the_status_and_the_description() {
    for (changelog, reason, mend) in [
        (topic("log", 3, "compact"), "replication factor", "lower the application's"),
        (topic("log", 1, "never"), "cleanup.policy", "Correct the application's"),
    ] {
        let (node, connection) = start("").await;
        let join = join_with(changelog);
        // The second heartbeat comes too early for another attempt.
        for _ in 0..2 {
            let response = connection.call(&join).await.unwrap();
            let detail = missing(&response).unwrap();
            assert!(detail.starts_with("Internal topics are missing: log; Creation failed: log ("));
            assert!(detail.contains(reason), "{detail}");
        }
        assert!(has_problem(&connection, mend).await);
        assert!(node.metrics().render(Names::Own).contains("ottla_groups{state=\"NotReady\"} 1"));

        let leave = StreamsGroupHeartbeatRequest { member_epoch: -1, topology: None, ..join };
        assert_eq!(connection.call(&leave).await.unwrap().error_code, 0);
        assigned(&connection, &join_with(topic("log", 1, "compact"))).await;
        assert!(!has_problem(&connection, "log").await);
        node.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn member_without_the_right_to_create_gets_a_status_and_no_topics() {
    use {Operation::*, Permission::*, ResourceType::*};
    let (node, connection) = start(AUTHORIZER).await;
    let rules = [
        (Allow, Alter, Cluster, Acl::CLUSTER),
        (Allow, ClusterAction, Cluster, Acl::CLUSTER),
        (Allow, Describe, Topic, "second"),
    ];
    add_rules(&connection, &rules).await;
    let mut subtopologies = two_stages();
    subtopologies[1].repartition_source_topics[0].replication_factor = 1;
    subtopologies[1].state_changelog_topics[0].replication_factor = 1;
    let join = join(GROUP, subtopologies);
    let response = connection.call(&join).await.unwrap();
    let detail = missing(&response).unwrap();
    assert!(detail.ends_with("second; Unauthorized to CREATE on topics second."), "{detail}");
    assert!(
        has_problem(&connection, "User:ANONYMOUS may not create the internal topics second").await
    );
    assert!(["first", "middle", "second"].iter().all(|it| image(&node).topic(it).is_none()));

    add_rules(&connection, &[(Allow, Create, Topic, "second")]).await;
    assigned(&connection, &join).await;
    assert!(!has_problem(&connection, "second").await);
    node.stop().await;
}

#[tokio::test(start_paused = true)]
async fn client_that_may_not_describe_one_topic_neither_joins_nor_sees_the_group() {
    use {Operation::*, Permission::*, ResourceType::*};
    for hidden in ["in", "log"] {
        let (node, connection) = start(AUTHORIZER).await;
        let join = join_with(topic("log", 1, "compact"));
        assigned(&connection, &join).await;
        add_rules(&connection, &[(Allow, Read, Group, GROUP)]).await;
        let operations = described(&connection).await.authorized_operations;
        assert_eq!(operations, 1 << Read.code() | 1 << Describe.code());

        add_rules(&connection, &[(Deny, Describe, Topic, hidden)]).await;
        let denied = ErrorCode::TopicAuthorizationFailed.code();
        assert_eq!(connection.call(&join).await.unwrap().error_code, denied);
        let group = described(&connection).await;
        assert_eq!((group.error_code, group.topology, group.members), (denied, None, vec![]));
        node.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn internal_topics_count_towards_the_members_quota_of_mutations() {
    let (node, connection) = start("").await;
    let entry = AlterClientQuotasEntry {
        entity: vec![QuotaEntity { entity_type: "user".into(), entity_name: None }],
        ops: vec![QuotaOp { key: "controller_mutation_rate".into(), value: 0.2, remove: false }],
    };
    let quota = AlterClientQuotasRequest { entries: vec![entry], validate_only: false };
    assert_eq!(connection.call(&quota).await.unwrap().entries[0].error_code, 0);
    let state_changelog_topics = vec![topic("a", 1, "compact"), topic("b", 1, "compact")];
    let join = join(GROUP, vec![StreamsSubtopology { state_changelog_topics, ..reading("in") }]);
    let response = connection.call(&join).await.unwrap();
    assert!(missing(&response).unwrap().contains("Creation failed: b ("), "{response:?}");
    assert!(has_problem(&connection, "controller_mutation_rate").await);
    assigned(&connection, &join).await;
    node.stop().await;
}

#[tokio::test(start_paused = true)]
async fn topology_with_a_topic_that_none_may_have_is_refused() {
    let (node, connection) = start("").await;
    for (name, words) in [
        ("__consumer_offsets", "Use of Kafka internal topics __consumer_offsets in"),
        ("a b", "Topic names a b are not valid"),
        (&*"x".repeat(40_000), "are not valid"),
    ] {
        for join in [join(GROUP, vec![reading(name)]), join_with(topic(name, 1, "compact"))] {
            let response = connection.call(&join).await.unwrap();
            assert_eq!(response.error_code, ErrorCode::StreamsInvalidTopology.code());
            let message = response.error_message.unwrap();
            assert!(message.contains(words) && message.len() < 1_000, "{message}");
        }
    }
    assert_eq!(described(&connection).await.error_code, ErrorCode::GroupIdNotFound.code());
    assert!(!image(&node).features.contains_key(STREAMS_VERSION));
    node.stop().await;
}

#[tokio::test(start_paused = true)]
async fn what_is_switched_off_is_an_unsupported_version() {
    let unsupported = ErrorCode::UnsupportedVersion.code();
    for (settings, expected) in [
        ("group.coordinator.rebalance.protocols=classic,consumer\n", [unsupported; 3]),
        ("ottla.streams.topology.description.enable=false\n", [0, 0, unsupported]),
    ] {
        let (node, connection) = start(settings).await;
        let errors = [
            connection.call(&join(GROUP, vec![reading("in")])).await.unwrap().error_code,
            described(&connection).await.error_code,
            connection.call(&update(GROUP)).await.unwrap().error_code,
        ];
        assert_eq!(errors, expected, "{settings}");
        node.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn slow_readers_of_a_large_description_stay_within_the_budget() {
    const BUDGET_BYTES: usize = 1 << 20;
    let (node, connection) =
        start(&format!("ottla.queued.max.response.bytes={BUDGET_BYTES}\n")).await;
    // Random names keep about half their size when they are compressed. No such topic exists.
    let random: &dyn Random = &SeededRandom::new(1);
    let name = |_| String::from_iter((0..6).map(|_| random.uuid().to_string())).into();
    let source_topics = (0..2_000).map(name).collect();
    let join = join(GROUP, vec![StreamsSubtopology { source_topics, ..reading("in") }]);
    assert_eq!(connection.call(&join).await.unwrap().error_code, 0);
    let thrice =
        StreamsGroupDescribeRequest { group_ids: vec![GROUP.into(); 3], ..describe(GROUP) };
    assert_eq!(connection.call(&thrice).await.unwrap().groups.len(), 1);

    let (mut readers, mut most_bytes) = (Vec::new(), 0);
    for _ in 0..12 {
        readers.push(leave_unread(&node, 1, &describe(GROUP)).await);
        most_bytes = most_bytes.max(queued_bytes(&node));
    }
    assert!((BUDGET_BYTES / 2..=BUDGET_BYTES).contains(&most_bytes), "{most_bytes}");
    assert!(!node.metrics().render(Names::Own).contains("ottla_slow_readers_closed_total 0"));
    node.stop().await;
}
