//! The clients, all of them librdkafka. A record that is not acknowledged ends the benchmark.

use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::producer::{
    BaseProducer, BaseRecord, DeliveryResult, Producer, ProducerContext, ThreadedProducer,
};
use rdkafka::{ClientContext, Offset, TopicPartitionList};

use crate::brokers::{Brokers, TOPIC};
use crate::harness::{PATIENCE, cpu_seconds_of};
use crate::table::{Latency, Throughput};

pub const RECORD_BYTES: usize = 1024;

/// Kafka's compiler needs about so many records.
const WARMING_RECORDS: usize = 3_000_000;

/// So many keys take turns, and so many records outlive a compaction.
const KEYS: u32 = 10_000;

/// Counts the records that failed.
#[derive(Default)]
struct Failures(AtomicUsize);

impl ClientContext for Failures {}

impl ProducerContext for Failures {
    type DeliveryOpaque = ();

    fn delivery(&self, result: &DeliveryResult<'_>, (): ()) {
        self.0.fetch_add(usize::from(result.is_err()), Ordering::Relaxed);
    }
}

/// The milliseconds from each record's sending to its acknowledgement.
#[derive(Default)]
struct Acknowledgements(Mutex<Vec<f64>>);

impl ClientContext for Acknowledgements {}

impl ProducerContext for Acknowledgements {
    type DeliveryOpaque = Box<Instant>;

    fn delivery(&self, result: &DeliveryResult<'_>, sent: Box<Instant>) {
        if result.is_ok() {
            self.0.lock().unwrap().push(sent.elapsed().as_secs_f64() * 1e3);
        }
    }
}

/// Measures `work`, which returns the number of its records.
fn throughput(brokers: &Brokers, record_bytes: usize, work: impl FnOnce() -> usize) -> Throughput {
    let (began, brokers_before, client_before) =
        (Instant::now(), brokers.cpu_seconds(), cpu_seconds_of(std::process::id()));
    let bytes = (work() * record_bytes) as f64;
    let seconds = began.elapsed().as_secs_f64();
    Throughput {
        mb_per_s: bytes / 1e6 / seconds,
        cpu_s_per_gb: (brokers.cpu_seconds() - brokers_before) / (bytes / 1e9),
        client_cores: (cpu_seconds_of(std::process::id()) - client_before) / seconds,
    }
}

/// Sends batches of 64 KiB as fast as they are taken, while `goes_on` says so. It gets the number of records so far.
fn send(
    brokers: &Brokers,
    (topic, acks): (&str, &str),
    record_bytes: usize,
    goes_on: impl Fn(usize) -> bool,
) -> usize {
    let mut config = brokers.client();
    config.set("acks", acks).set("linger.ms", "5").set("batch.size", "65536");
    config.set("queue.buffering.max.kbytes", "16384").set("delivery.report.only.error", "true");
    let producer: BaseProducer<Failures> = config.create_with_context(Failures::default()).unwrap();
    let (value, mut count) = (vec![b'x'; record_bytes], 0);
    while goes_on(count) {
        for _ in 0..1_000 {
            let mut record = BaseRecord::<(), _>::to(topic).partition(0).payload(&value);
            while let Err((_, refused)) = producer.send(record) {
                std::thread::sleep(Duration::from_millis(1));
                record = refused;
            }
        }
        producer.poll(Duration::ZERO);
        count += 1_000;
    }
    let deadline = Instant::now() + PATIENCE;
    // `flush` looks only ten times a second.
    while producer.in_flight_count() > 0 {
        assert!(Instant::now() < deadline, "waited {PATIENCE:?} for acknowledgements");
        producer.poll(Duration::from_millis(1));
    }
    assert_eq!(producer.context().0.load(Ordering::Relaxed), 0, "records failed");
    count
}

/// Runs large and small requests through the brokers, until their code is compiled and their pages are touched.
pub fn warm_up(brokers: &Brokers, acks: &str) {
    let (records, seconds) = if brokers.is_kafka { (WARMING_RECORDS, 15) } else { (300_000, 1) };
    send(brokers, (TOPIC, acks), RECORD_BYTES, |count| count < records);
    paced(brokers, TOPIC, 1_000, Duration::from_secs(seconds));
}

pub fn produce(brokers: &Brokers, acks: &str, record_bytes: usize, time: Duration) -> Throughput {
    let began = Instant::now();
    throughput(brokers, record_bytes, || {
        send(brokers, (TOPIC, acks), record_bytes, |_| began.elapsed() < time)
    })
}

/// A topic that keeps its records.
pub struct Filled {
    topic: &'static str,
    records: usize,
}

pub fn fill(brokers: &Brokers) -> Filled {
    let topic = "kept";
    brokers.create_topic(topic, 1, &[]);
    Filled { topic, records: send(brokers, (topic, "all"), RECORD_BYTES, |count| count < 500_000) }
}

/// Reads the topic from its beginning, again and again.
pub fn consume(brokers: &Brokers, filled: &Filled, time: Duration) -> Throughput {
    let mut config = brokers.client();
    config.set("group.id", "none").set("enable.auto.commit", "false");
    config.set("fetch.queue.backoff.ms", "1").set("fetch.wait.max.ms", "10");
    let consumer: BaseConsumer = config.create().unwrap();
    let mut assignment = TopicPartitionList::new();
    assignment.add_partition_offset(filled.topic, 0, Offset::Offset(0)).unwrap();
    let read_all = || {
        consumer.assign(&assignment).unwrap();
        for _ in 0..filled.records {
            consumer.poll(PATIENCE).expect("a record").expect("no error");
        }
        filled.records
    };
    read_all();
    let began = Instant::now();
    throughput(brokers, RECORD_BYTES, || {
        std::iter::from_fn(|| (began.elapsed() < time).then(read_all)).sum()
    })
}

/// Sends each record at its time, with acks=all and without waiting for the one before.
pub fn paced(brokers: &Brokers, topic: &str, per_second: u32, time: Duration) -> Latency {
    let mut config = brokers.client();
    config.set("acks", "all").set("linger.ms", "0").set("socket.nagle.disable", "true");
    config.set("queue.buffering.max.messages", "0");
    let producer: ThreadedProducer<Acknowledgements> =
        config.create_with_context(Acknowledgements::default()).unwrap();
    let value = [b'x'; RECORD_BYTES];
    let mut keys = (0..KEYS).cycle();
    let mut send = || {
        let key = keys.next().unwrap().to_be_bytes();
        let record = BaseRecord::with_opaque_to(topic, Box::new(Instant::now())).key(&key);
        assert!(producer.send(record.partition(0).payload(&value)).is_ok(), "the queue is full");
    };
    // The first record waits for the connection.
    send();
    producer.flush(PATIENCE).unwrap();
    let count = per_second as usize * time.as_secs() as usize;
    let cpu_before = brokers.cpu_seconds();
    at_pace(per_second, count, send);
    producer.flush(5 * PATIENCE).unwrap();
    let cpu_seconds = brokers.cpu_seconds() - cpu_before;
    let times = producer.context().0.lock().unwrap().split_off(1);
    assert_eq!(times.len(), count, "records failed");
    Latency::of(times, cpu_seconds)
}

/// Calls `send` so many times, each at its time.
pub fn at_pace(per_second: u32, count: usize, mut send: impl FnMut()) {
    let began = Instant::now();
    for index in 1..=count {
        send();
        let next = Duration::from_secs(index as u64) / per_second;
        std::thread::sleep(next.saturating_sub(began.elapsed()));
    }
}
