//! Records on their way into a store and back, for all who read them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;

use super::configs::set;
use super::coordinators::coordinates_transactions;
use super::deleting::delete;
use super::sleeper_queue::{Job, Queue, TOPIC};
use super::world::{Node, seams, topic_id};
use ottla_controller::test_network::{NodeNetwork, Switch};
use ottla_log::Log;
use ottla_net::HostPort;
use ottla_net::client::{ClientOptions, Connection};
use ottla_node::seams::Seams;
use ottla_protocol::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use ottla_protocol::messages::delete_topics::{DeleteTopicState, DeleteTopicsRequest};
use ottla_protocol::messages::end_txn::EndTxnRequest;
use ottla_protocol::messages::fetch::{FetchPartition, FetchRequest, FetchTopic, PartitionData};
use ottla_protocol::messages::init_producer_id::InitProducerIdRequest;
use ottla_protocol::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use ottla_protocol::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use ottla_protocol::own::describe_remote_logs::{DescribeRemoteLogsRequest, RequestedRemoteLog};
use ottla_protocol::own::search_records::SearchRecordsRequest;
use ottla_record::{BatchBuilder, batches};
use ottla_remote_store::{MemoryStore, StoreCondition};
use ottla_shares::in_flight::AcknowledgeType::{Accept, Reject};
use ottla_storage::{Catalog, Disk, MemoryCatalog, MemoryDisk};
use ottla_types::remote::ObjectKey;
use ottla_types::testing::until;
use ottla_types::{ErrorCode, Offset, ProducerEpoch, ProducerId, TopicPartition};

/// A fetch that does not wait for new records still waits for remote ones, here until the test has failed.
pub(super) const SETTINGS: &str = "ottla.remote.storage.url=s3://bucket/tests\n\
    rlmm.config.remote.log.metadata.topic.num.partitions=1\n\
    rlmm.config.remote.log.metadata.topic.replication.factor=1\n\
    rlmm.config.remote.log.metadata.topic.min.isr=1\n\
    remote.log.manager.task.interval.ms=10\nremote.log.manager.task.retry.backoff.ms=5\n\
    log.initial.task.delay.ms=0\nlog.retention.check.interval.ms=10\nremote.fetch.max.wait.ms=20000\n";
const PLAIN: Job = ("key", 0, 5);
const DAY_MS: i64 = 86_400_000;
const READ_UNCOMMITTED: i8 = 0;
const READ_COMMITTED: i8 = 1;

/// A node whose topic keeps nothing on its disk that the store has.
struct World {
    queue: Queue,
    store: MemoryStore,
    switch: Arc<Switch>,
}

pub(super) fn seams_of(host: &str, switch: &Arc<Switch>, store: &MemoryStore) -> Seams {
    let network = Arc::new(NodeNetwork { switch: Arc::clone(switch), host: host.to_owned() });
    Seams { network, store_opener: store.opener(), ..seams() }
}

/// All that a node stores.
#[derive(Default)]
pub(super) struct Volume {
    disk: MemoryDisk,
    catalogs: Arc<Mutex<BTreeMap<PathBuf, MemoryCatalog>>>,
}

impl Volume {
    pub fn mounted(&self, seams: Seams) -> Seams {
        let catalogs = Arc::clone(&self.catalogs);
        let open = move |path: &Path| {
            let catalog = catalogs.lock().entry(path.to_owned()).or_default().clone();
            Ok(Arc::new(catalog) as Arc<dyn Catalog>)
        };
        Seams { disk: Arc::new(self.disk.clone()), catalog_opener: Arc::new(open), ..seams }
    }

    pub fn copy(&self) -> Volume {
        let catalogs = self.catalogs.lock();
        let catalogs = catalogs.iter().map(|(path, it)| (path.clone(), it.copy())).collect();
        Volume { disk: self.disk.copy(), catalogs: Arc::new(Mutex::new(catalogs)) }
    }

    /// Starts a cluster of one node, in a network of its own.
    async fn start(&self, store: &MemoryStore) -> Node {
        Node::start_with(self.mounted(seams_of("1", &Arc::default(), store)), SETTINGS).await
    }
}

impl World {
    async fn start() -> World {
        World::start_with(SETTINGS).await
    }

    async fn start_with(settings: &str) -> World {
        World::start_on(MemoryDisk::new(), settings).await
    }

    async fn start_on(disk: MemoryDisk, settings: &str) -> World {
        World::start_from(&Volume { disk, catalogs: Arc::default() }, settings).await
    }

    async fn start_from(volume: &Volume, settings: &str) -> World {
        let (store, switch) = (MemoryStore::default(), Arc::default());
        let seams = volume.mounted(seams_of("1", &switch, &store));
        let queue = Queue::start_with(seams, settings).await;
        queue.set_for_topic("remote.storage.enable", "true").await;
        queue.set_for_topic("local.retention.bytes", "0").await;
        let is_claimed = || {
            let log = queue.partition(TOPIC)?.log();
            log.config().remote.local_retention_bytes.and(log.tiered_end())
        };
        until("the claim", async || is_claimed()).await;
        World { queue, store, switch }
    }

    fn log(&self) -> Arc<Log> {
        self.queue.partition(TOPIC).unwrap().log()
    }

    /// Waits until the records so far are only in the store.
    async fn until_remote(&self) {
        let is_remote = |log: Arc<Log>| log.local_log_start_offset() == log.log_end_offset();
        until("the local deletion", async || is_remote(self.log()).then_some(())).await;
    }

    /// Produces a batch that becomes an object.
    async fn upload(&self, jobs: &[Job]) {
        self.queue.produce(jobs).await;
        self.until_remote().await;
    }

    async fn keep_new_records_local(&self) {
        self.queue.set_for_topic("local.retention.bytes", "-2").await;
        let keeps = || self.log().config().remote.local_retention_bytes.is_none();
        until("the new retention", async || keeps().then_some(())).await;
    }

    /// The objects with records, by their whole keys.
    fn segments(&self) -> BTreeMap<String, Bytes> {
        self.store.objects().into_iter().filter(|(key, _)| key.ends_with(".segment")).collect()
    }

    async fn delete_topic(&self) {
        let topics = vec![DeleteTopicState { name: Some(TOPIC.into()), ..Default::default() }];
        let request = DeleteTopicsRequest { topics, timeout_ms: 10_000, ..Default::default() };
        assert_eq!(self.queue.admin.call(&request).await.unwrap().responses[0].error_code, 0);
    }

    /// The first offset of each object.
    fn objects(&self) -> Vec<i64> {
        let keys = self.store.objects().into_keys();
        keys.filter_map(|key| Some(ObjectKey::parse(key.split_once('/')?.1)?.start_offset.0))
            .collect()
    }

    async fn until_objects(&self, starts: &[i64]) {
        until("the objects", async || (self.objects() == starts).then_some(())).await;
    }

    /// Produces a batch that becomes an object, and stays on the disk too.
    async fn upload_and_keep(&self) {
        self.queue.set_for_topic("segment.ms", "1000").await;
        self.queue.produce(&[PLAIN]).await;
        until("the upload", async || {
            self.queue.move_clock(1_000);
            (self.log().tiered_end() == Some(self.log().log_end_offset())).then_some(())
        })
        .await;
    }

    /// Starts a second broker, and gives it a replica.
    async fn add_follower(&self, store: &MemoryStore, settings: &str) -> Node {
        let config = format!(
            "process.roles=broker\nnode.id=2\ncontroller.quorum.voters=1@1:9093\nlisteners=PLAINTEXT://2:9092\n\
             controller.listener.names=CONTROLLER\nlog.dirs=/one\n{SETTINGS}{settings}"
        );
        let node = Node::start_from(seams_of("2", &self.switch, store), &config).await;
        self.reassign(&[1, 2]).await;
        node
    }

    async fn reassign(&self, replicas: &[i32]) {
        let partition =
            ReassignablePartition { partition_index: 0, replicas: Some(replicas.to_vec()) };
        let topics = vec![ReassignableTopic { name: TOPIC.into(), partitions: vec![partition] }];
        let request = AlterPartitionReassignmentsRequest { topics, ..Default::default() };
        let response = self.queue.admin.call(&request).await.unwrap();
        assert_eq!(response.responses[0].partitions[0].error_code, 0, "{response:?}");
        until("the reassignment", async || {
            let image = self.queue.node.server().controller().metadata().image();
            let now = image.partition(&TopicPartition::new(TOPIC, 0))?;
            (now.isr.len() == replicas.len() && now.replicas.len() == replicas.len()).then_some(())
        })
        .await;
    }

    /// Leaves the partition to the second broker, and connects to that.
    async fn hand_over(&self, node: &Node) -> Connection {
        self.reassign(&[2]).await;
        let address = HostPort::new("2", 9092);
        let connecting =
            Connection::connect(&*node.seams.network, &address, ClientOptions::default());
        let connection = connecting.await.unwrap();
        let leads = async || fetch(&connection, 0, READ_UNCOMMITTED).await.error_code == 0;
        until("the new leader", async || leads().await.then_some(())).await;
        connection
    }

    /// Returns the id and the epoch of a producer.
    async fn producer(&self, transactional_id: Option<&str>) -> (i64, i16) {
        if let Some(id) = transactional_id {
            coordinates_transactions(&self.queue.admin, id).await;
        }
        let request = InitProducerIdRequest {
            transactional_id: transactional_id.map(Into::into),
            transaction_timeout_ms: 60_000,
            ..Default::default()
        };
        let given = async || {
            Some(self.queue.admin.call(&request).await.unwrap()).filter(|it| it.error_code == 0)
        };
        let given = until("a producer id", given).await;
        (given.producer_id, given.producer_epoch)
    }
}

fn batch_of((id, epoch): (i64, i16)) -> BatchBuilder {
    BatchBuilder::new(Offset::ZERO).producer(ProducerId(id), ProducerEpoch(epoch), 0)
}

fn log_on(node: &Node) -> Arc<Log> {
    node.server().replicas().unwrap().partition(&TopicPartition::new(TOPIC, 0)).unwrap().log()
}

/// Waits until the partition, which `node` leads, has a notice with `text`.
async fn until_notice(node: &Node, host: &str, text: &str) {
    let address = HostPort::new(host, 9092);
    let connecting = Connection::connect(&*node.seams.network, &address, ClientOptions::default());
    let connection = connecting.await.unwrap();
    let partitions = vec![RequestedRemoteLog { topic: TOPIC.into(), ..Default::default() }];
    let request = DescribeRemoteLogsRequest { partitions };
    until(text, async || {
        let described = connection.call_at(0, &request).await.unwrap().partitions.remove(0);
        described.notices.iter().any(|it| it.contains(text)).then_some(())
    })
    .await;
}

async fn fetch(connection: &Connection, fetch_offset: i64, isolation_level: i8) -> PartitionData {
    let partition =
        FetchPartition { fetch_offset, partition_max_bytes: 1 << 20, ..Default::default() };
    let topic =
        FetchTopic { topic: TOPIC.into(), partitions: vec![partition], ..Default::default() };
    let request = FetchRequest { isolation_level, topics: vec![topic], ..Default::default() };
    connection.call_at(10, &request).await.unwrap().responses.remove(0).partitions.remove(0)
}

/// The offsets that a consumer gets from `from` on. No fetch before the end is without records.
async fn consume(connection: &Connection, mut from: i64, isolation_level: i8) -> Vec<i64> {
    let mut offsets = Vec::new();
    loop {
        let data = fetch(connection, from, isolation_level).await;
        assert_eq!(data.error_code, 0, "at offset {from}");
        if from == data.high_watermark {
            return offsets;
        }
        let (aborted, records) =
            (data.aborted_transactions.unwrap_or_default(), data.records.unwrap().held);
        assert!(!records.is_empty(), "nothing at offset {from}");
        let aborted: BTreeSet<i64> = aborted.iter().map(|it| it.producer_id).collect();
        for batch in batches(&records).map(Result::unwrap) {
            batch.verify_crc().unwrap();
            if !batch.header.is_control() && !aborted.contains(&batch.header.producer_id.0) {
                offsets.extend(from.max(batch.header.base_offset.0)..batch.header.next_offset().0);
            }
            from = batch.header.next_offset().0;
        }
    }
}

async fn list_offset(connection: &Connection, timestamp: i64) -> i64 {
    let partition =
        ListOffsetsPartition { partition_index: 0, current_leader_epoch: -1, timestamp };
    let topics = vec![ListOffsetsTopic { name: TOPIC.into(), partitions: vec![partition] }];
    let request = ListOffsetsRequest { replica_id: -1, topics, ..Default::default() };
    let listed = connection.call(&request).await.unwrap().topics.remove(0).partitions.remove(0);
    assert_eq!(listed.error_code, 0, "{timestamp}");
    listed.offset
}

#[tokio::test]
async fn rule_tiering_consumers_read_through_the_store_into_the_local_log_also_after_a_restart() {
    let world = World::start().await;
    world.upload(&[PLAIN, PLAIN]).await;
    let producer = world.producer(Some("billing")).await;
    world.queue.produce_in(batch_of(producer).transactional(), Some("billing"), &[PLAIN]).await;
    world.queue.produce(&[PLAIN]).await;
    let sealed = || world.log().backlog_from(Offset(2)).sealed_segments > 0;
    until("a sealed segment", async || sealed().then_some(())).await;
    assert_eq!(world.objects(), [0], "the transaction is open");
    let (transactional_id, (producer_id, producer_epoch)) = ("billing".into(), producer);
    let abort = EndTxnRequest { transactional_id, producer_id, producer_epoch, committed: false };
    assert_eq!(world.queue.admin.call(&abort).await.unwrap().error_code, 0);
    until("the marker", async || (world.log().log_end_offset() == Offset(5)).then_some(())).await;
    world.until_remote().await;
    world.keep_new_records_local().await;
    world.queue.produce(&[PLAIN]).await;
    let mut queue = world.queue;
    for _ in 0..2 {
        assert_eq!(consume(&queue.admin, 0, READ_UNCOMMITTED).await, [0, 1, 2, 3, 5]);
        assert_eq!(consume(&queue.admin, 0, READ_COMMITTED).await, [0, 1, 3, 5]);
        queue = queue.restart().await;
    }
    queue.node.stop().await;
}

#[tokio::test]
async fn offsets_are_listed_through_both_tiers() {
    let world = World::start().await;
    let (queue, begun) = (&world.queue, world.queue.now_ms());
    assert_eq!((list_offset(&queue.admin, -5).await, list_offset(&queue.admin, -6).await), (-1, 0));
    for later_ms in [10, 20, -5] {
        queue.move_clock(later_ms);
        world.upload(&[PLAIN, PLAIN]).await;
    }
    world.keep_new_records_local().await;
    queue.produce(&[PLAIN]).await;
    for (timestamp, offset) in [
        (-1, 7),
        (-2, 0),
        (-3, 2),
        (-4, 6),
        (-5, 5),
        (-6, 6),
        (0, 0),
        (begun + 11, 2),
        (begun + 31, -1),
    ] {
        assert_eq!(list_offset(&queue.admin, timestamp).await, offset, "{timestamp}");
    }
    queue.move_clock(100);
    queue.produce(&[PLAIN]).await;
    for timestamp in [-3, begun + 31] {
        assert_eq!(list_offset(&queue.admin, timestamp).await, 7, "{timestamp}");
    }
    world.queue.node.stop().await;
}

#[tokio::test]
async fn share_group_gets_records_sleepers_and_dead_letters_from_the_store() {
    let world = World::start().await;
    let queue = &world.queue;
    queue.set("errors.deadletterqueue.topic.name", "dlq.jobs").await;
    queue.set("errors.deadletterqueue.copy.record.enable", "true").await;
    world.upload(&[("late", DAY_MS, 5), ("bad", 0, 5)]).await;
    world.upload(&[PLAIN]).await;
    let mut member = queue.member("a").await;
    assert_eq!(member.acquire().await, [(1, 1, 1)]);
    assert_eq!(member.acquire().await, [(2, 2, 1)]);
    assert_eq!(member.acknowledge(2, 2, Accept).await, ErrorCode::None);
    assert_eq!(member.acknowledge(1, 1, Reject).await, ErrorCode::None);
    let letter = until("the dead letter", async || queue.log_of("dlq.jobs").pop()).await;
    assert_eq!(letter.key.as_deref(), Some(&b"bad"[..]));
    let is_stored = async || queue.described().await.start_offset == 3;
    until("the end of the window", async || is_stored().await.then_some(())).await;
    // The restart empties the cache.
    queue.move_clock(DAY_MS);
    let queue = world.queue.restart().await;
    let records = queue.member("b").await.fetch(500).await.records();
    assert_eq!(records[0].key.as_deref(), Some(&b"late"[..]));
    queue.node.stop().await;
}

#[tokio::test]
async fn search_gets_further_with_each_slice_of_remote_records() {
    let world = World::start().await;
    for _ in 0..3 {
        world.upload(&[("tea", 0, 5), ("coffee", 0, 5)]).await;
    }
    let mut request =
        SearchRecordsRequest { topic: TOPIC.into(), text: "tea".into(), ..Default::default() };
    let mut found = Vec::new();
    while request.from_offset < 6 {
        let slice = world.queue.admin.call_at(0, &request).await.unwrap();
        assert!(slice.error_code == 0 && slice.next_offset > request.from_offset, "{slice:?}");
        assert_eq!(slice.is_done, slice.next_offset == 6);
        found.extend(slice.matches.iter().map(|it| it.offset));
        request.from_offset = slice.next_offset;
    }
    assert_eq!(found, [0, 2, 4]);
    world.queue.node.stop().await;
}

#[tokio::test]
async fn rule_tiering_missing_object_is_an_error_and_not_a_deletion() {
    let world = World::start().await;
    world.upload(&[PLAIN]).await;
    world.keep_new_records_local().await;
    world.store.tamper(world.segments().keys().next().unwrap(), None);
    let admin = &world.queue.admin;
    assert_eq!(
        fetch(admin, 0, READ_UNCOMMITTED).await.error_code,
        ErrorCode::KafkaStorageError.code()
    );
    world.store.set_condition(StoreCondition::Gone);
    world.queue.produce(&[PLAIN]).await;
    assert_eq!(
        (list_offset(admin, -2).await, consume(admin, 1, READ_COMMITTED).await),
        (0, vec![1])
    );
    world.queue.node.stop().await;
}

#[tokio::test]
async fn objects_go_with_their_records_with_tiering_and_with_their_topic() {
    let world = World::start().await;
    let (queue, admin) = (&world.queue, &world.queue.admin);
    for _ in 0..3 {
        world.upload(&[PLAIN, PLAIN]).await;
    }
    assert_eq!(delete(admin, TOPIC, &[(0, 3)]).await, [(3, 0)]);
    world.until_objects(&[2, 4]).await;
    assert_eq!(
        fetch(admin, 2, READ_UNCOMMITTED).await.error_code,
        ErrorCode::OffsetOutOfRange.code()
    );
    assert_eq!(consume(admin, 3, READ_UNCOMMITTED).await, [3, 4, 5]);

    set(admin, 2, TOPIC, "remote.log.delete.on.disable", "true").await;
    queue.set_for_topic("remote.storage.enable", "false").await;
    world.until_objects(&[]).await;
    queue.produce(&[PLAIN]).await;
    assert_eq!((list_offset(admin, -2).await, list_offset(admin, -5).await), (6, -1));

    queue.set_for_topic("remote.storage.enable", "true").await;
    world.until_remote().await;
    assert_eq!((world.objects(), consume(admin, 6, READ_UNCOMMITTED).await), (vec![6], vec![6]));

    world.delete_topic().await;
    world.until_objects(&[]).await;
    world.queue.node.stop().await;
}

#[tokio::test]
async fn rule_tiering_new_replica_takes_the_producers_from_an_object_and_later_serves_all_records()
{
    let world = World::start().await;
    let producer = world.producer(None).await;
    world.queue.produce_in(batch_of(producer), None, &[PLAIN]).await;
    world.upload(&[PLAIN]).await;
    let second = world.add_follower(&world.store, "").await;
    let log = log_on(&second);
    assert_eq!((log.log_start_offset(), log.local_log_start_offset()), (Offset(0), Offset(2)));
    world.upload(&[PLAIN]).await;
    until("the follower's deletion", async || {
        (log.local_log_start_offset() == Offset(3)).then_some(())
    })
    .await;

    let connection = world.hand_over(&second).await;
    let mut again = batch_of(producer);
    again.push(second.seams.clock.wall(), None, None, &[]).unwrap();
    let partition_data =
        vec![PartitionProduceData { index: 0, records: Some(again.build().unwrap()) }];
    let topic_data = vec![TopicProduceData {
        topic_id: world.queue.topic_id,
        partition_data,
        ..Default::default()
    }];
    let request = ProduceRequest { acks: -1, timeout_ms: 10_000, topic_data, ..Default::default() };
    let produced =
        connection.call(&request).await.unwrap().responses.remove(0).partition_responses.remove(0);
    assert_eq!((produced.error_code, produced.base_offset), (0, 0), "it is a duplicate");
    assert_eq!(consume(&connection, 0, READ_COMMITTED).await, [0, 1, 2]);
    second.stop().await;
    world.queue.node.stop().await;
}

#[tokio::test]
async fn rule_tiering_new_replica_begins_behind_the_first_or_the_last_sound_object() {
    for (settings, is_first_damaged, local_start) in [
        ("", false, 1),
        ("", true, 2),
        ("follower.fetch.last.tiered.offset.enable=true\n", false, 3),
    ] {
        let world = World::start().await;
        world.upload(&[PLAIN]).await;
        world.keep_new_records_local().await;
        for _ in 0..2 {
            world.upload_and_keep().await;
        }
        let (key, bytes) = world.segments().pop_first().unwrap();
        if is_first_damaged {
            world.store.tamper(&key, Some(vec![0; bytes.len()].into()));
        }
        let second = world.add_follower(&world.store, settings).await;
        assert_eq!(log_on(&second).local_log_start_offset(), Offset(local_start), "{settings}");
        second.stop().await;
        world.queue.node.stop().await;
    }
}

#[tokio::test]
async fn disk_that_filled_while_the_store_was_away_is_freed_once_it_is_back() {
    let disk = MemoryDisk::new();
    let world = World::start_on(disk.clone(), SETTINGS).await;
    world.upload(&[PLAIN]).await;
    world.store.set_condition(StoreCondition::Gone);
    for _ in 0..3 {
        world.queue.produce_in(BatchBuilder::new(Offset::ZERO), None, &[("key", 0, 900_000)]).await;
    }
    let used = u64::MAX - disk.space(Path::new("/")).unwrap().available_bytes;
    disk.set_capacity(Some(used + used / 60));
    for directory in world.queue.node.server().replicas().unwrap().directories() {
        directory.check_room().unwrap();
    }
    assert!(world.log().lacks_room());
    world.store.set_condition(StoreCondition::Working);
    world.until_remote().await;
    world.queue.node.stop().await;
}

#[tokio::test]
async fn rule_tiering_follower_deletes_nothing_that_its_own_store_lacks() {
    let world = World::start().await;
    world.upload(&[PLAIN]).await;
    let own = MemoryStore::default();
    world.segments().into_iter().for_each(|(key, bytes)| own.tamper(&key, Some(bytes)));
    let second = world.add_follower(&own, "").await;
    let log = log_on(&second);
    assert_eq!((log.log_start_offset(), log.local_log_start_offset()), (Offset(0), Offset(1)));
    for _ in 0..3 {
        world.upload(&[PLAIN]).await;
    }
    // It gets all objects but the one with offset 2.
    for (key, bytes) in
        world.segments().into_iter().enumerate().filter(|it| it.0 != 2).map(|it| it.1)
    {
        own.tamper(&key, Some(bytes));
    }
    let end = until("the second object", async || log.tiered_end().filter(|end| end.0 > 1)).await;
    assert_eq!(end, Offset(2));
    until_notice(&world.queue.node, "1", "Broker 2 keeps its records from offset 2 on").await;
    second.stop().await;
    world.queue.node.stop().await;
}

// Only a coverage mark tells that the follower has looked for the object.
#[cfg(debug_assertions)]
#[tokio::test]
async fn rule_tiering_new_replica_waits_until_its_store_has_an_object_with_the_producers() {
    let world = World::start().await;
    let producer = world.producer(None).await;
    world.queue.produce_in(batch_of(producer), None, &[PLAIN]).await;
    world.until_remote().await;
    let own = MemoryStore::default();
    let copy = async {
        let mark = "tiering: a follower waits for objects that its store lacks";
        until(mark, async || ottla_types::coverage::take().contains(mark).then_some(())).await;
        world.segments().into_iter().for_each(|(key, bytes)| own.tamper(&key, Some(bytes)));
    };
    let (second, ()) = tokio::join!(world.add_follower(&own, ""), copy);
    assert!(log_on(&second).producer_states().iter().any(|(id, _)| id.0 == producer.0));
    second.stop().await;
    world.queue.node.stop().await;
}

#[tokio::test]
async fn sweep_empties_the_folder_of_a_deleted_topic_and_leaves_that_of_an_unknown_one() {
    let world = World::start_with(&format!("{SETTINGS}ottla.remote.sweep.interval.ms=10\n")).await;
    world.upload(&[PLAIN]).await;
    let (whole, bytes) = world.segments().pop_first().unwrap();
    let (cluster, key) = whole.split_once('/').unwrap();
    let key = ObjectKey::parse(key).unwrap();
    let late = ObjectKey { start_offset: Offset(10), next_offset: Offset(11), ..key };
    let mut foreign = ObjectKey { start_offset: Offset(20), next_offset: Offset(21), ..key };
    foreign.partition.topic_id = topic_id(0);
    for key in [late, foreign] {
        world.store.tamper(&format!("{cluster}/{key}"), Some(bytes.clone()));
    }
    world.upload(&[PLAIN]).await;
    world.delete_topic().await;
    world.until_objects(&[20]).await;
    world.queue.node.stop().await;
}

#[tokio::test]
async fn rule_tiering_leader_deletes_nothing_that_its_store_lacks_at_that_moment() {
    let world = World::start().await;
    world.keep_new_records_local().await;
    world.upload_and_keep().await;
    let (key, bytes) = world.segments().pop_first().unwrap();
    world.store.tamper(&key, None);
    world.queue.set_for_topic("local.retention.bytes", "0").await;
    until_notice(&world.queue.node, "1", "Broker 1 keeps its records from offset 0 on").await;
    assert_eq!(world.log().local_log_start_offset(), Offset(0));
    world.store.tamper(&key, Some(bytes));
    world.until_remote().await;
    world.queue.node.stop().await;
}

#[tokio::test]
async fn initial_task_delay_keeps_expired_records_in_both_tiers() {
    let settings = SETTINGS.replace("task.delay.ms=0", "task.delay.ms=86400000");
    let world = World::start_with(&settings).await;
    world.queue.set_for_topic("retention.ms", "1000").await;
    // Each upload takes a round of the leader's task, in which the records before it are expired.
    for _ in 0..3 {
        world.upload(&[PLAIN]).await;
        world.queue.move_clock(DAY_MS);
    }
    assert_eq!((world.log().log_start_offset(), world.objects()), (Offset(0), vec![0, 1, 2]));
    world.queue.node.stop().await;
}

#[tokio::test]
async fn broker_deletes_no_object_while_a_copy_of_its_disk_has_a_marker_in_the_store() {
    let mut world = World::start().await;
    world.upload(&[PLAIN]).await;
    let store = world.store.clone();
    let markers = || -> Vec<String> {
        store.objects().into_keys().filter(|key| key.contains("/owners/")).collect()
    };
    let first = until("the marker", async || markers().pop()).await;
    world.queue = world.queue.restart().await;
    let is_replaced = || markers().len() == 2 && !markers().contains(&first);
    until("the next run's marker", async || is_replaced().then_some(())).await;
    world.upload(&[PLAIN]).await;

    let of_copy = format!("{first}-of-a-copy");
    store.tamper(&of_copy, Some(Bytes::new()));
    assert_eq!(delete(&world.queue.admin, TOPIC, &[(0, 1)]).await, [(1, 0)]);
    until_notice(&world.queue.node, "1", "a copy of this broker's disk").await;
    assert_eq!(world.objects(), [0, 1]);
    // Another broker has found a copy of its own disk.
    let (owners, _) = first.rsplit_once('/').unwrap().0.rsplit_once('.').unwrap();
    let conflict = format!("{owners}.conflicts/other");
    store.tamper(&conflict, Some(Bytes::new()));
    store.tamper(&of_copy, None);
    until_notice(&world.queue.node, "1", "the broker with the directory other").await;
    assert_eq!(world.objects(), [0, 1]);
    store.tamper(&conflict, None);
    world.until_objects(&[1]).await;

    // A broker without tiered topics still takes its conflict back, which stops the others.
    store.tamper(&of_copy, Some(Bytes::new()));
    world.delete_topic().await;
    let has_conflict = || store.objects().keys().any(|key| key.contains(".conflicts/"));
    let is_idle = || {
        has_conflict() && markers().iter().all(|it| *it == of_copy || it.contains(".conflicts/"))
    };
    until("the broker's last marker to go", async || is_idle().then_some(())).await;
    store.tamper(&of_copy, None);
    until("an empty store", async || store.objects().is_empty().then_some(())).await;
    world.queue.node.stop().await;
}

/// The time between two markers of [`original`]. Its clones' settings say 250 ms.
const MARKER_INTERVAL: Duration = Duration::from_secs(8);

/// Starts a node with two objects. Returns with a copy of its volume, taken right after it has written a marker.
async fn original(volume: &Volume) -> (World, Volume) {
    let settings = SETTINGS.replace("task.interval.ms=10", "task.interval.ms=2000");
    let world = World::start_from(volume, &settings).await;
    for _ in 0..2 {
        world.upload(&[PLAIN]).await;
    }
    // Its own watch ends, and all that it has stored is flushed.
    tokio::time::sleep(MARKER_INTERVAL * 4).await;
    let before = world.store.objects();
    until("a marker", async || (world.store.objects() != before).then_some(())).await;
    (world, volume.copy())
}

async fn delete_records(node: &Node, before: i64) {
    let connection = node.connect().await;
    let is_done = async || delete(&connection, TOPIC, &[(0, before)]).await == [(before, 0)];
    until("the deletion of records", async || is_done().await.then_some(())).await;
}

/// Lets the node give up all records, and waits until it refuses to delete their objects.
async fn until_held_back(node: &Node) {
    delete_records(node, 2).await;
    until_notice(node, "1", "a copy of this broker's disk").await;
}

fn count_segments(store: &MemoryStore) -> usize {
    store.objects().keys().filter(|key| key.ends_with(".segment")).count()
}

#[tokio::test(start_paused = true)]
async fn running_broker_and_its_clone_delete_none_of_each_others_objects() {
    let (world, copy) = original(&Volume::default()).await;
    let clone = copy.start(&world.store).await;
    until_held_back(&clone).await;
    until_held_back(&world.queue.node).await;
    assert_eq!(world.objects(), [0, 1]);
    clone.stop().await;
    world.queue.node.stop().await;
}

#[tokio::test(start_paused = true)]
async fn clone_that_deletes_its_topic_at_once_leaves_the_objects_of_the_original() {
    let (world, copy) = original(&Volume::default()).await;
    let clone = copy.start(&world.store).await;
    let topics = vec![DeleteTopicState { name: Some(TOPIC.into()), ..Default::default() }];
    let request = DeleteTopicsRequest { topics, timeout_ms: 10_000, ..Default::default() };
    assert_eq!(clone.connect().await.call(&request).await.unwrap().responses[0].error_code, 0);
    tokio::time::sleep(MARKER_INTERVAL * 5).await;
    assert_eq!(world.objects(), [0, 1]);
    clone.stop().await;
    world.queue.node.stop().await;
}

#[tokio::test(start_paused = true)]
async fn clone_deletes_no_object_of_a_stopped_original_that_ran_on_after_the_copy() {
    let (World { queue, store, .. }, copy) = original(&Volume::default()).await;
    tokio::time::sleep(MARKER_INTERVAL + Duration::from_secs(1)).await;
    queue.node.stop().await;
    let clone = copy.start(&store).await;
    until_held_back(&clone).await;
    assert_eq!(count_segments(&store), 2);
    clone.stop().await;
}

#[tokio::test(start_paused = true)]
async fn copy_of_a_stopped_original_in_another_place_deletes_no_object_until_the_markers_are_removed()
 {
    for (has_new_folder, address) in
        [(true, ""), (false, "advertised.listeners=PLAINTEXT://1:9192\n")]
    {
        let (World { queue, store, .. }, copy) = original(&Volume::default()).await;
        queue.node.stop().await;
        if has_new_folder {
            let (new, old) = (Path::new("/one"), Path::new("/old"));
            copy.disk.rename(new, old).unwrap();
            copy.disk.create_dir_all(new).unwrap();
            for entry in copy.disk.list(old).unwrap() {
                copy.disk.rename(&old.join(&entry.name), &new.join(&entry.name)).unwrap();
            }
        }
        let markers: Vec<String> =
            store.objects().into_keys().filter(|key| key.contains("/owners/")).collect();
        let seams = copy.mounted(seams_of("1", &Arc::default(), &store));
        let clone = Node::start_with(seams, &format!("{SETTINGS}{address}")).await;
        delete_records(&clone, 1).await;
        until_notice(&clone, "1", "was moved or copied").await;
        tokio::time::sleep(MARKER_INTERVAL).await;
        assert_eq!(count_segments(&store), 2, "{address}");
        for key in &markers {
            store.tamper(key, None);
        }
        until("the deletion", async || (count_segments(&store) == 1).then_some(())).await;
        clone.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn clone_in_the_place_of_a_stopped_original_deletes_objects_only_until_that_comes_back() {
    let volume = Volume::default();
    let (World { queue, store, .. }, copy) = original(&volume).await;
    queue.node.stop().await;
    // Nothing tells this from a restart.
    let clone = copy.start(&store).await;
    delete_records(&clone, 1).await;
    until("the deletion", async || (count_segments(&store) == 1).then_some(())).await;
    let returned = volume.start(&store).await;
    until_held_back(&returned).await;
    until_held_back(&clone).await;
    assert_eq!(count_segments(&store), 1);
    clone.stop().await;
    returned.stop().await;
}
