//! A backup is taken as docs/operations.md says, while a program with transactions works, schemas
//! are registered, and retention and compaction replace segments. In the restored cluster the
//! program goes on: it skips no record, and bills none twice.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::Path;
use std::process::{Output, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::time::Duration;

use ottla::client::Cluster as Client;
use ottla::client::options::ClusterOptions;
use ottla::client::properties::Properties;
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::error::KafkaError;
use rdkafka::producer::{
    BaseRecord, DefaultProducerContext, FutureProducer, FutureRecord, Producer, ThreadedProducer,
};
use rdkafka::{ClientConfig, Message, Offset, TopicPartitionList};
use tokio::runtime::Runtime;

use crate::harness::{Cluster, PATIENCE, eventually, ottla_command};
use crate::schemas::id_of;

const PARTITIONS: i32 = 3;
/// The program's input, and its output: each order once more.
const ORDERS: &str = "orders";
const INVOICES: &str = "invoices";
/// Compacted: the number of invoices of each partition, written in the same transaction.
const TOTALS: &str = "totals";
/// Retention deletes its segments all the time.
const SCRATCH: &str = "scratch";
/// The id that each schema got, by the schema's number.
const TYPED: &str = "typed";

const BUSY_LOGS: &str = "log.roll.ms=500\nlog.initial.task.delay.ms=0\n\
    log.retention.check.interval.ms=100\nlog.cleaner.backoff.ms=100\n\
    log.cleaner.min.cleanable.ratio=0.01\nlog.segment.delete.delay.ms=0\n\
    offsets.topic.num.partitions=1\ntransaction.state.log.num.partitions=1\n\
    min.insync.replicas=2";

/// Writes orders, and registers schemas.
struct Shop {
    producer: FutureProducer,
    registry: Arc<Client>,
    runtime: Runtime,
}

impl Shop {
    fn open(cluster: &Cluster) -> Shop {
        let runtime = Runtime::new().unwrap();
        let options =
            ClusterOptions::from_properties(&cluster.bootstrap(), "test", &Properties::default());
        let registry = runtime.block_on(Client::connect(options.unwrap())).unwrap();
        let producer = cluster.client().set("enable.idempotence", "true").create().unwrap();
        Shop { producer, registry, runtime }
    }

    async fn send(&self, topic: &str, partition: i32, key: usize, value: &str) {
        let key = key.to_string();
        let record = FutureRecord::to(topic).partition(partition).key(&key).payload(value);
        self.producer.send(record, PATIENCE).await.unwrap();
    }

    fn schema_id(&self, number: usize) -> String {
        let register = || self.runtime.block_on(id_of(&self.registry, number)).ok();
        eventually("a schema to be registered", register).to_string()
    }

    fn register(&self, number: usize) {
        let id = self.schema_id(number);
        self.runtime.block_on(self.send(TYPED, 0, number, &id));
    }

    fn order(&self, numbers: Range<usize>) {
        let sends = numbers.flat_map(|number| {
            let partition = (number % PARTITIONS as usize) as i32;
            [ORDERS, SCRATCH].map(|topic| self.send(topic, partition, number, "order"))
        });
        self.runtime.block_on(futures::future::join_all(sends));
    }
}

/// Reads orders as a group, and writes invoices in transactions.
struct Billing {
    consumer: BaseConsumer,
    producer: ThreadedProducer<DefaultProducerContext>,
}

impl Billing {
    fn start(client: &ClientConfig) -> Billing {
        let producer: ThreadedProducer<DefaultProducerContext> =
            client.clone().set("transactional.id", "billing").create().unwrap();
        producer.init_transactions(PATIENCE).unwrap();
        Billing { consumer: consumer(client, ORDERS, Offset::Stored), producer }
    }

    /// Bills the orders that have come. Returns their number.
    fn step(&self) -> usize {
        let polled = std::iter::from_fn(|| self.consumer.poll(Duration::from_millis(10)));
        let orders: Vec<_> = polled.take(200).flatten().collect();
        if orders.is_empty() {
            return 0;
        }
        self.producer.begin_transaction().unwrap();
        let mut next = BTreeMap::new();
        for order in &orders {
            self.send(INVOICES, order.partition(), order.key().unwrap(), "order");
            next.insert(order.partition(), order.offset() + 1);
        }
        let mut offsets = TopicPartitionList::new();
        for (partition, offset) in next {
            self.send(TOTALS, partition, b"total", &offset.to_string());
            offsets.add_partition_offset(ORDERS, partition, Offset::Offset(offset)).unwrap();
        }
        let group = self.consumer.group_metadata().unwrap();
        self.producer.send_offsets_to_transaction(&offsets, &group, PATIENCE).unwrap();
        self.producer.commit_transaction(PATIENCE).unwrap();
        orders.len()
    }

    fn send(&self, topic: &str, partition: i32, key: &[u8], value: &str) {
        let record = BaseRecord::to(topic).partition(partition).key(key).payload(value);
        self.producer.send(record).map_err(|(error, _)| error).unwrap();
    }

    /// The group's committed offset of each partition.
    fn committed(&self) -> Vec<usize> {
        let offsets = self.consumer.committed_offsets(all(ORDERS, Offset::Invalid), PATIENCE);
        let offsets = offsets.unwrap();
        let number = |offset: Offset| usize::try_from(offset.to_raw().unwrap()).unwrap();
        offsets.elements().iter().map(|element| number(element.offset())).collect()
    }
}

fn all(topic: &str, offset: Offset) -> TopicPartitionList {
    let mut list = TopicPartitionList::new();
    for partition in 0..PARTITIONS {
        list.add_partition_offset(topic, partition, offset).unwrap();
    }
    list
}

fn consumer(client: &ClientConfig, topic: &str, from: Offset) -> BaseConsumer {
    let mut config = client.clone();
    config.set("group.id", "billing").set("enable.auto.commit", "false");
    config.set("auto.offset.reset", "earliest").set("fetch.wait.max.ms", "20");
    config.set("enable.partition.eof", (from == Offset::Beginning).to_string());
    let consumer: BaseConsumer = config.create().unwrap();
    consumer.assign(&all(topic, from)).unwrap();
    consumer
}

/// The committed keys and values of each partition. Waits until no transaction is open there.
fn read(cluster: &Cluster, topic: &str) -> Vec<Vec<(String, String)>> {
    let mut uncommitted = cluster.client();
    let uncommitted: BaseConsumer =
        uncommitted.set("isolation.level", "read_uncommitted").create().unwrap();
    let committed: BaseConsumer = cluster.client().create().unwrap();
    for partition in 0..PARTITIONS {
        let end = |by: &BaseConsumer| Some(by.fetch_watermarks(topic, partition, PATIENCE).ok()?.1);
        eventually(&format!("the transactions in {topic}-{partition} to end"), || {
            (end(&committed)? == end(&uncommitted)?).then_some(())
        });
    }
    let consumer = consumer(&cluster.client(), topic, Offset::Beginning);
    let text = |bytes: Option<&[u8]>| String::from_utf8_lossy(bytes.unwrap()).into_owned();
    let mut records = vec![Vec::new(); PARTITIONS as usize];
    let mut has_ended = [false; PARTITIONS as usize];
    while has_ended.contains(&false) {
        match consumer.poll(PATIENCE).expect("a record or the end") {
            Ok(record) => records[record.partition() as usize]
                .push((text(record.key()), text(record.payload()))),
            Err(KafkaError::PartitionEOF(partition)) => has_ended[partition as usize] = true,
            Err(error) => panic!("reading {topic}: {error}"),
        }
    }
    records
}

fn storage(cluster: &Cluster, id: i32, arguments: &[&str]) -> Output {
    let mut command = ottla_command();
    command.arg("storage").args(arguments).arg("--config").arg(&cluster.node(id).config);
    command.stdin(Stdio::null()).output().expect("running the tool")
}

fn on_all(cluster: &Cluster, arguments: &[&str]) {
    for id in 1..=3 {
        let done = storage(cluster, id, arguments);
        assert!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
    }
}

/// Sets the flag even if the test fails, so that its threads end.
struct Ending<'a>(&'a AtomicBool);

impl Drop for Ending<'_> {
    fn drop(&mut self) {
        self.0.store(true, SeqCst);
    }
}

/// Returns how many orders were acknowledged before the pause, and how many were billed.
fn back_up_under_load(cluster: &Cluster, to: &Path) -> (usize, usize) {
    let (ordered, billed) = (AtomicUsize::new(0), AtomicUsize::new(0));
    let is_over = AtomicBool::new(false);
    let (shop, client) = (Shop::open(cluster), cluster.client());
    shop.register(0);
    let await_work = |orders: usize| {
        let wanted = billed.load(SeqCst) + orders;
        eventually("more orders to be billed", || (billed.load(SeqCst) >= wanted).then_some(()));
    };
    let to = to.to_str().unwrap();
    std::thread::scope(|scope| {
        let _ending = Ending(&is_over);
        scope.spawn(|| {
            while !is_over.load(SeqCst) {
                let first = ordered.load(SeqCst);
                shop.order(first..first + 15);
                ordered.store(first + 15, SeqCst);
            }
        });
        scope.spawn(|| {
            for number in (1..).take_while(|_| !is_over.load(SeqCst)) {
                shop.register(number);
            }
        });
        scope.spawn(|| {
            let billing = Billing::start(&client);
            while !is_over.load(SeqCst) {
                billed.fetch_add(billing.step(), SeqCst);
            }
        });
        await_work(30);
        // The first orders may all be of other partitions, and an empty copy is the beginning of any segment.
        let first_totals =
            cluster.node(1).replica(TOTALS, 0).unwrap().join(format!("{:020}.log", 0));
        eventually("the first total of partition 0", || {
            std::fs::metadata(&first_totals).ok().filter(|file| file.len() > 0)
        });
        on_all(cluster, &["backup", "--to", to]);
        for topic in [SCRATCH, TOTALS] {
            let first = format!("{topic}-0/{:020}.log", 0);
            let copy = (1..=2).map(|it| Path::new(to).join(format!("node-1/log-dir-{it}/{first}")));
            let copy = copy.filter_map(|path| std::fs::read(path).ok()).next();
            let log = cluster.node(1).replica(topic, 0).unwrap();
            eventually(&format!("the copied segment of {topic} to be deleted or replaced"), || {
                let now = std::fs::read(log.with_file_name(&first));
                let has_only_grown =
                    |now: Vec<u8>| copy.as_ref().is_some_and(|it| now.starts_with(it));
                (!now.is_ok_and(has_only_grown)).then_some(())
            });
        }
        if cfg!(target_os = "linux") {
            let refused = storage(cluster, 1, &["backup", "--to", to, "--paused"]);
            let message = String::from_utf8_lossy(&refused.stderr).into_owned();
            assert!(!refused.status.success() && message.contains("SIGSTOP"), "{message}");
        }
        await_work(30);
        let before = (ordered.load(SeqCst), billed.load(SeqCst));
        (1..=3).for_each(|id| cluster.pause(id));
        on_all(cluster, &["backup", "--to", to, "--paused"]);
        (1..=3).for_each(|id| cluster.resume(id));
        await_work(30);
        before
    })
}

#[test]
fn group_skips_and_repeats_nothing_after_a_backup_under_load_is_restored() {
    let cluster = Cluster::start_with_directories(3, 2, BUSY_LOGS);
    let topics: [(&str, &[(&str, &str)]); 5] = [
        (ORDERS, &[]),
        (INVOICES, &[]),
        (TYPED, &[]),
        (TOTALS, &[("cleanup.policy", "compact")]),
        (SCRATCH, &[("retention.ms", "300")]),
    ];
    for (topic, config) in topics {
        cluster.create_topic(topic, PARTITIONS, 3, config);
    }
    let backup = tempfile::tempdir().unwrap();
    let (ordered, billed) = back_up_under_load(&cluster, backup.path());
    let mut restored = cluster.copy_from(|node, index| {
        backup.path().join(format!("node-{}/log-dir-{}", node.id, index + 1))
    });
    drop(cluster);
    on_all(&restored, &["new-cluster"]);
    (1..=3).for_each(|id| restored.spawn(id));
    for (topic, _) in topics {
        restored.await_in_sync(topic, 3);
    }
    for node in &restored.nodes {
        let logged = node.log_output();
        for word in ["corrupt", "damaged", "set aside"] {
            assert!(!logged.contains(word), "{logged}");
        }
    }

    let billing = Billing::start(&restored.client());
    let (committed, orders) = (billing.committed(), read(&restored, ORDERS));
    assert!(orders.iter().map(Vec::len).sum::<usize>() >= ordered, "{ordered} were acknowledged");
    assert!(committed.iter().sum::<usize>() >= billed, "{committed:?} of {billed}");
    let (invoices, totals) = (read(&restored, INVOICES), read(&restored, TOTALS));
    for (partition, &offset) in committed.iter().enumerate() {
        assert!(offset <= orders[partition].len(), "{offset} lies beyond the end of {partition}");
        assert_eq!(invoices[partition], orders[partition][..offset], "partition {partition}");
        assert_eq!(totals[partition].last().unwrap().1, offset.to_string());
    }

    // A new schema would take the id of one that is missing.
    let shop = Shop::open(&restored);
    let typed = read(&restored, TYPED).swap_remove(0);
    shop.register(1_000_000);
    for (number, id) in typed.iter().rev().take(3) {
        assert_eq!(shop.schema_id(number.parse().unwrap()), *id, "schema {number}");
    }

    shop.order(1_000_000..1_000_030);
    let orders = read(&restored, ORDERS);
    let ends: Vec<usize> = orders.iter().map(Vec::len).collect();
    eventually("all orders to be billed", || {
        billing.step();
        (billing.committed() == ends).then_some(())
    });
    assert_eq!(read(&restored, INVOICES), orders);
}
