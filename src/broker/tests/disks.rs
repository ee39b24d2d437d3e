//! Tests a node with two disks, of which one fails or is cordoned.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use super::world::{Node, seams};
use ottla_net::client::Connection;
use ottla_node::seams::Seams;
use ottla_protocol::messages::alter_replica_log_dirs::{
    AlterReplicaLogDir, AlterReplicaLogDirTopic, AlterReplicaLogDirsRequest,
};
use ottla_protocol::messages::create_topics::{CreatableTopic, CreateTopicsRequest};
use ottla_protocol::messages::describe_log_dirs::{
    DescribableLogDirTopic, DescribeLogDirsRequest, DescribeLogDirsResult,
};
use ottla_protocol::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use ottla_protocol::messages::metadata::{MetadataRequest, MetadataResponsePartition};
use ottla_protocol::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use ottla_record::BatchBuilder;
use ottla_storage::{MemoryDisk, MountedDisks};
use ottla_types::clock::SystemClock;
use ottla_types::testing::Polling;
use ottla_types::{Clock, ErrorCode, Offset};

/// The longest that any step may take, even on a busy machine.
const PATIENCE: Duration = Duration::from_secs(60);

struct Machine {
    one: MemoryDisk,
    two: MemoryDisk,
    seams: Seams,
}

impl Machine {
    fn new() -> Self {
        Self::with(MemoryDisk::new(), MemoryDisk::new(), seams())
    }

    fn with(one: MemoryDisk, two: MemoryDisk, seams: Seams) -> Self {
        let disk = MountedDisks::new()
            .mount("/one", Arc::new(one.clone()))
            .mount("/two", Arc::new(two.clone()));
        Self { one, two, seams: Seams { disk: Arc::new(disk), ..seams } }
    }

    /// Returns the machine after the process has ended. No disk fails any more.
    fn again(&self) -> Self {
        Self::with(self.one.kill(), self.two.kill(), self.seams.clone())
    }
}

async fn create(connection: &Connection) {
    assert_eq!(try_create(connection, "t").await, ErrorCode::None);
}

async fn try_create(connection: &Connection, name: &str) -> ErrorCode {
    let topic = CreatableTopic {
        name: name.into(),
        num_partitions: 4,
        replication_factor: 1,
        ..Default::default()
    };
    let request =
        CreateTopicsRequest { topics: vec![topic], timeout_ms: 30_000, ..Default::default() };
    let response = connection.call(&request).await.unwrap();
    ErrorCode::from_code(response.topics[0].error_code).unwrap()
}

/// Sets `cordoned.log.dirs` of the node; none deletes it.
async fn cordon(connection: &Connection, value: Option<&str>) -> ErrorCode {
    let config = AlterableConfig {
        name: "cordoned.log.dirs".into(),
        config_operation: i8::from(value.is_none()),
        value: value.map(Into::into),
    };
    let resource =
        AlterConfigsResource { resource_type: 4, resource_name: "1".into(), configs: vec![config] };
    let request =
        IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
    let response = connection.call(&request).await.unwrap();
    ErrorCode::from_code(response.responses[0].error_code).unwrap()
}

/// Produces one record to a partition of the topic, once that has a leader, and returns the error.
async fn produce(connection: &Connection, partition: i32) -> ErrorCode {
    let led = async || {
        let error = try_produce(connection, partition).await;
        (error != ErrorCode::NotLeaderOrFollower).then_some(error)
    };
    Polling::DEFAULT.until("the partition to be led", led).await
}

async fn try_produce(connection: &Connection, partition: i32) -> ErrorCode {
    let metadata = connection.call(&MetadataRequest::default()).await.unwrap();
    let topic = metadata.topics.iter().find(|topic| topic.name.as_deref() == Some("t")).unwrap();
    let mut builder = BatchBuilder::new(Offset::ZERO);
    builder.push(SystemClock::new().wall(), None, Some(b"value"), &[]).unwrap();
    let data = PartitionProduceData { index: partition, records: Some(builder.build().unwrap()) };
    let request = ProduceRequest {
        acks: -1,
        timeout_ms: 30_000,
        topic_data: vec![TopicProduceData {
            name: "t".into(),
            topic_id: topic.topic_id,
            partition_data: vec![data],
        }],
        ..Default::default()
    };
    let response = connection.call(&request).await.unwrap();
    ErrorCode::from_code(response.responses[0].partition_responses[0].error_code).unwrap()
}

async fn describe(
    connection: &Connection,
    topics: Option<Vec<DescribableLogDirTopic>>,
) -> Vec<DescribeLogDirsResult> {
    connection.call(&DescribeLogDirsRequest { topics }).await.unwrap().results
}

/// Returns the partitions in a directory, including those on their way into it.
fn partitions(result: &DescribeLogDirsResult) -> Vec<i32> {
    let all = result.topics.iter().flat_map(|topic| &topic.partitions);
    all.map(|partition| partition.partition_index).collect()
}

async fn registered(connection: &Connection) -> Vec<MetadataResponsePartition> {
    let metadata = connection.call(&MetadataRequest::default()).await.unwrap();
    let topic = metadata.topics.iter().find(|topic| topic.name.as_deref() == Some("t"));
    topic.unwrap().partitions.clone()
}

/// Waits until the partitions are `such`.
async fn until(
    what: &str,
    connection: &Connection,
    such: impl Fn(&[MetadataResponsePartition]) -> bool,
) {
    Polling::DEFAULT.until(what, async || such(&registered(connection).await).then_some(())).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn describe_log_dirs_lists_the_partitions_of_each_directory() {
    let node = Node::start_on(Machine::new().seams).await;
    let connection = node.connect().await;
    create(&connection).await;
    assert_eq!(produce(&connection, 0).await, ErrorCode::None);
    // The topic is registered before all of its logs are made.
    let describing = async || {
        let all = describe(&connection, None).await;
        let count = all.iter().flat_map(partitions).count();
        (count == 4).then_some(all)
    };
    let all = Polling::DEFAULT.until("four logs", describing).await;
    let paths: Vec<&str> = all.iter().map(|result| &*result.log_dir).collect();
    assert_eq!(paths, ["/one", "/two"]);
    assert_eq!(all.iter().map(partitions).collect::<Vec<_>>(), [[0, 2], [1, 3]]);
    assert!(all.iter().all(|result| result.error_code == 0 && result.usable_bytes > 0));
    let first = &all[0].topics[0].partitions[0];
    assert!(first.partition_size > 0 && first.offset_lag == 0 && !first.is_future_key);
    let wanted = DescribableLogDirTopic { topic: "t".into(), partitions: vec![3, 9] };
    let some = describe(&connection, Some(vec![wanted])).await;
    assert_eq!(some.iter().map(partitions).collect::<Vec<_>>(), [vec![], vec![3]]);
    let none = describe(&connection, Some(Vec::new())).await;
    assert!(none.len() == 2 && none.iter().all(|result| result.topics.is_empty()));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_disk_fails_and_comes_back_while_the_other_serves() {
    let machine = Machine::new();
    let node = Node::start_on(machine.seams.clone()).await;
    let connection = node.connect().await;
    create(&connection).await;
    for partition in 0..4 {
        assert_eq!(produce(&connection, partition).await, ErrorCode::None);
    }
    machine.two.set_broken(true);
    assert_eq!(produce(&connection, 1).await, ErrorCode::KafkaStorageError);
    let is_lost = |partitions: &[MetadataResponsePartition]| {
        let lost = partitions.iter().filter(|it| it.leader_id == -1 && it.offline_replicas == [1]);
        lost.map(|it| it.partition_index).collect::<Vec<_>>() == [1, 3]
    };
    until("the failed disk's partitions to be offline", &connection, is_lost).await;
    for partition in [0, 2] {
        assert_eq!(produce(&connection, partition).await, ErrorCode::None);
    }
    let described = describe(&connection, None).await;
    let errors: Vec<i16> = described.iter().map(|result| result.error_code).collect();
    assert_eq!(errors, [0, ErrorCode::KafkaStorageError.code()]);
    node.stop().await;

    let machine = machine.again();
    machine.two.set_broken(true);
    let node = Node::start_on(machine.seams.clone()).await;
    let connection = node.connect().await;
    until("the same at the next start", &connection, is_lost).await;
    for partition in [0, 2] {
        assert_eq!(produce(&connection, partition).await, ErrorCode::None);
    }
    let described = describe(&connection, None).await;
    assert_eq!((&*described[1].log_dir, partitions(&described[0])), ("/two", vec![0, 2]));
    node.stop().await;

    let machine = machine.again();
    let node = Node::start_on(machine.seams.clone()).await;
    let connection = node.connect().await;
    let is_back = |partitions: &[MetadataResponsePartition]| {
        partitions.iter().all(|it| it.leader_id == 1 && it.offline_replicas.is_empty())
    };
    until("the disk's partitions to be back", &connection, is_back).await;
    for partition in 0..4 {
        assert_eq!(produce(&connection, partition).await, ErrorCode::None);
    }
    let described = describe(&connection, None).await;
    assert_eq!(described.iter().map(partitions).collect::<Vec<_>>(), [[0, 2], [1, 3]]);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_stops_when_the_disk_of_the_metadata_fails() {
    let machine = Machine::new();
    let node = Node::start_on(machine.seams.clone()).await;
    let connection = node.connect().await;
    create(&connection).await;
    machine.one.set_broken(true);
    assert_eq!(produce(&connection, 0).await, ErrorCode::KafkaStorageError);
    let reason = node.failed().await;
    assert!(reason.contains("/one") || reason.contains("failed"), "{reason}");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn full_disk_does_not_take_its_log_dir_offline() {
    let machine = Machine::new();
    let node = Node::start_on(machine.seams.clone()).await;
    let connection = node.connect().await;
    create(&connection).await;
    assert_eq!(produce(&connection, 1).await, ErrorCode::None);
    machine.two.set_capacity(Some(1));
    let full = async { while produce(&connection, 1).await != ErrorCode::KafkaStorageError {} };
    tokio::time::timeout(PATIENCE, full).await.expect("waited for a refusal");
    assert_eq!(produce(&connection, 0).await, ErrorCode::None);
    machine.two.set_capacity(None);
    let recovered = async || (produce(&connection, 1).await == ErrorCode::None).then_some(());
    Polling::every_ms(20).until("writes to be taken again", recovered).await;
    let described = describe(&connection, None).await;
    assert!(described.iter().all(|result| result.error_code == 0));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn replica_on_a_full_disk_is_created_once_there_is_space() {
    let machine = Machine::new();
    let node = Node::start_on(machine.seams.clone()).await;
    let connection = node.connect().await;
    machine.two.set_capacity(Some(1));
    create(&connection).await;
    let mut responses = Vec::new();
    for partition in 0..4 {
        responses.push(produce(&connection, partition).await);
    }
    assert!(responses.contains(&ErrorCode::KafkaStorageError), "{responses:?}");
    machine.two.set_capacity(None);
    let made = async {
        for partition in 0..4 {
            while produce(&connection, partition).await != ErrorCode::None {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        }
    };
    tokio::time::timeout(PATIENCE, made).await.expect("waited for all replicas to be made");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn alter_replica_log_dirs_applies_to_a_replica_created_later() {
    let machine = Machine::new();
    let node = Node::start_on(machine.seams.clone()).await;
    let connection = node.connect().await;
    let topics = vec![AlterReplicaLogDirTopic { name: "t".into(), partitions: (0..4).collect() }];
    let request = AlterReplicaLogDirsRequest {
        dirs: vec![AlterReplicaLogDir { path: "/two".into(), topics }],
    };
    let response = connection.call(&request).await.unwrap();
    let mut errors = response.results[0].partitions.iter().map(|result| result.error_code);
    assert!(errors.all(|error| error == ErrorCode::UnknownTopicOrPartition.code()));
    create(&connection).await;
    for partition in 0..4 {
        assert_eq!(produce(&connection, partition).await, ErrorCode::None);
    }
    assert_eq!(partitions(&describe(&connection, None).await[1]), [0, 1, 2, 3]);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn alter_replica_log_dirs_moves_a_replica_to_the_other_disk() {
    let machine = Machine::new();
    let node = Node::start_on(machine.seams.clone()).await;
    let connection = node.connect().await;
    create(&connection).await;
    assert_eq!(produce(&connection, 0).await, ErrorCode::None);
    let request = |path: &str, partitions: Vec<i32>| AlterReplicaLogDirsRequest {
        dirs: vec![AlterReplicaLogDir {
            path: path.into(),
            topics: vec![AlterReplicaLogDirTopic { name: "t".into(), partitions }],
        }],
    };
    let response = connection.call(&request("/two", vec![0, 7])).await.unwrap();
    let errors = response.results[0].partitions.iter().map(|result| result.error_code);
    let unknown = ErrorCode::UnknownTopicOrPartition.code();
    assert_eq!(errors.collect::<Vec<_>>(), [0, unknown]);
    let response = connection.call(&request("/three", vec![0])).await.unwrap();
    let error = response.results[0].partitions[0].error_code;
    assert_eq!(error, ErrorCode::LogDirNotFound.code());
    let moved = async || {
        let described = describe(&connection, None).await;
        let is_future = described[1].topics.iter().flat_map(|topic| &topic.partitions);
        let is_over = is_future.into_iter().all(|partition| !partition.is_future_key);
        (is_over && partitions(&described[1]) == [0, 1, 3]).then_some(())
    };
    Polling::DEFAULT.until("the move", moved).await;
    assert_eq!(produce(&connection, 0).await, ErrorCode::None);
    node.stop().await;
    assert!(machine.seams.disk.exists(Path::new("/two/t-0")));
    let node = Node::start_on(machine.again().seams).await;
    let connection = node.connect().await;
    assert_eq!(produce(&connection, 0).await, ErrorCode::None);
    assert_eq!(partitions(&describe(&connection, None).await[1]), [0, 1, 3]);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cordoned_log_dir_gets_no_new_replicas() {
    let machine = Machine::new();
    let node = Node::start_on(machine.seams.clone()).await;
    let connection = node.connect().await;
    assert_eq!(cordon(&connection, Some("/three")).await, ErrorCode::InvalidRequest);
    assert_eq!(cordon(&connection, Some("/one")).await, ErrorCode::None);
    create(&connection).await;
    for partition in 0..4 {
        assert_eq!(produce(&connection, partition).await, ErrorCode::None);
    }
    let described = describe(&connection, None).await;
    let cordoned: Vec<bool> = described.iter().map(|result| result.is_cordoned).collect();
    assert_eq!(cordoned, [true, false]);
    assert_eq!(described.iter().map(partitions).collect::<Vec<_>>(), [vec![], vec![0, 1, 2, 3]]);
    let topics = || vec![AlterReplicaLogDirTopic { name: "t".into(), partitions: vec![0] }];
    for (path, expected) in
        [("/one", ErrorCode::InvalidReplicaAssignment), ("/two", ErrorCode::None)]
    {
        let dirs = vec![AlterReplicaLogDir { path: path.into(), topics: topics() }];
        let response = connection.call(&AlterReplicaLogDirsRequest { dirs }).await.unwrap();
        assert_eq!(response.results[0].partitions[0].error_code, expected.code(), "{path}");
    }
    assert_eq!(cordon(&connection, Some("*")).await, ErrorCode::None);
    assert_eq!(produce(&connection, 0).await, ErrorCode::None, "what is there goes on");
    node.stop().await;

    let node = Node::start_on(machine.again().seams).await;
    let connection = node.connect().await;
    assert!(describe(&connection, None).await.iter().all(|result| result.is_cordoned));
    assert_eq!(produce(&connection, 0).await, ErrorCode::None);
    assert_eq!(try_create(&connection, "u").await, ErrorCode::InvalidReplicationFactor);
    assert_eq!(cordon(&connection, None).await, ErrorCode::None);
    assert_eq!(try_create(&connection, "u").await, ErrorCode::None);
    node.stop().await;
}
