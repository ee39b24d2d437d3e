//! How soon after `kill -9` of a transaction's coordinator, or of a leader of its partitions, the next
//! transaction is committed, and whether every transaction was seen whole or not at all.
//!
//!     ./scripts/bench.sh transactions [KILLS]
//!
//! Three brokers on this machine, and one producer (librdkafka) that writes a record to each of ten
//! partitions with three replicas, and commits. KILLS (20) are of the coordinator, and as many of a
//! leader that is not. The time is from just before the kill until the first transaction that began
//! after it is committed.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, dead_code)]

#[path = "../tests/cluster/harness.rs"]
mod harness;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use ottla::coordinator::partition_of;
use parking_lot::Mutex;
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::error::KafkaError;
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use rdkafka::{ClientConfig, Message, Offset, TopicPartitionList};

use harness::{Cluster, PATIENCE, eventually};

const TOPIC: &str = "payments";
const PARTITIONS: i32 = 10;
const ID: &str = "billing";
const STATE_TOPIC: &str = "__transaction_state";
const STATE_PARTITIONS: i32 = 50;

/// What the producer was told of a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Committed(Instant),
    Aborted,
    /// Its end was asked for, and no answer came.
    Unknown,
}

/// A transaction, whose records have its number as their value.
#[derive(Debug, Clone, Copy)]
struct Done {
    begun: Instant,
    outcome: Outcome,
}

/// A producer at work.
struct Load {
    done: Arc<Mutex<Vec<Done>>>,
    stop: Arc<AtomicBool>,
    thread: JoinHandle<()>,
}

impl Load {
    fn start(cluster: &Cluster) -> Load {
        let mut config = cluster.client();
        config.set("transactional.id", ID).set("linger.ms", "0").set("retry.backoff.ms", "20");
        config.set("topic.metadata.refresh.fast.interval.ms", "50");
        let (done, stop) = (Arc::<Mutex<Vec<Done>>>::default(), Arc::new(AtomicBool::new(false)));
        let (telling, stopped) = (Arc::clone(&done), Arc::clone(&stop));
        let thread = std::thread::spawn(move || {
            let mut producer = None;
            while !stopped.load(Ordering::Relaxed) {
                let present = producer.take().unwrap_or_else(|| begin(&config));
                let (begun, number) = (Instant::now(), telling.lock().len() as u64);
                let outcome = transaction(&present, number);
                telling.lock().push(Done { begun, outcome });
                // After an unknown outcome another producer makes sure that nothing stays open.
                producer = (outcome != Outcome::Unknown).then_some(present);
            }
        });
        Load { done, stop, thread }
    }

    /// Returns the time when the first transaction that began after `moment` was committed.
    fn committed_after(&self, moment: Instant) -> Instant {
        eventually("a committed transaction", || {
            let done = self.done.lock();
            let later = done.iter().rev().take_while(|done| done.begun > moment);
            let ends = later.filter_map(|done| match done.outcome {
                Outcome::Committed(at) => Some(at),
                _ => None,
            });
            ends.min()
        })
    }

    fn finish(self) -> Vec<Done> {
        self.stop.store(true, Ordering::Relaxed);
        self.thread.join().expect("the producer");
        Arc::into_inner(self.done).expect("the producer has ended").into_inner()
    }
}

fn begin(config: &ClientConfig) -> BaseProducer {
    let producer: BaseProducer = config.create().expect("a producer");
    producer.init_transactions(PATIENCE).expect("a transactional id");
    producer
}

fn transaction(producer: &BaseProducer, number: u64) -> Outcome {
    let written = producer.begin_transaction().and_then(|()| {
        for partition in 0..PARTITIONS {
            let value = number.to_be_bytes();
            let record = BaseRecord::<(), _>::to(TOPIC).partition(partition).payload(&value[..]);
            producer.send(record).map_err(|(error, _)| error)?;
        }
        // The commit itself would look for reports of delivery only every 100 ms.
        while producer.in_flight_count() > 0 {
            producer.poll(Duration::from_millis(1));
        }
        producer.commit_transaction(PATIENCE)
    });
    match written {
        Ok(()) => Outcome::Committed(Instant::now()),
        Err(KafkaError::Transaction(error)) if error.txn_requires_abort() => {
            match producer.abort_transaction(PATIENCE) {
                Ok(()) => Outcome::Aborted,
                Err(_) => Outcome::Unknown,
            }
        }
        Err(_) => Outcome::Unknown,
    }
}

fn main() {
    let kills = std::env::args().skip(1).find_map(|argument| argument.parse().ok()).unwrap_or(20);
    let mut cluster = Cluster::start(3, "");
    cluster.create_topic(TOPIC, PARTITIONS, 3, &[("min.insync.replicas", "2")]);
    let state = partition_of(ID, STATE_PARTITIONS).expect("partitions").0;
    let load = Load::start(&cluster);
    load.committed_after(Instant::now());
    for role in ["coordinator", "leader of partitions"] {
        let mut gaps = Vec::new();
        for _ in 0..kills {
            let coordinator = cluster.leader(STATE_TOPIC, state);
            let victim = match role {
                "coordinator" => coordinator,
                _ => (0..PARTITIONS)
                    .map(|partition| cluster.leader(TOPIC, partition))
                    .find(|leader| *leader != coordinator)
                    .unwrap_or(coordinator),
            };
            let killed = Instant::now();
            cluster.kill(victim);
            gaps.push(load.committed_after(killed) - killed);
            cluster.spawn(victim);
            cluster.await_brokers(3);
            cluster.await_in_sync(TOPIC, 3);
            cluster.await_in_sync(STATE_TOPIC, 3);
            load.committed_after(Instant::now());
        }
        println!("{role}: {:?} ms", gaps.iter().map(Duration::as_millis).collect::<Vec<_>>());
        gaps.sort();
        let at = |share: usize| gaps[(gaps.len() * share / 100).min(gaps.len() - 1)].as_millis();
        println!("{role} killed {kills} times: p50 {} ms, max {} ms", at(50), at(100));
    }
    let done = load.finish();
    // Takes the id over, which ends what may still be open.
    drop(begin(cluster.client().set("transactional.id", ID)));
    let anomalies = anomalies(&done, &read(&cluster));
    let count =
        |wanted: fn(&Outcome) -> bool| done.iter().filter(|done| wanted(&done.outcome)).count();
    println!(
        "{} committed, {} aborted, {} without an answer; anomalies: {}",
        count(|outcome| matches!(outcome, Outcome::Committed(_))),
        count(|outcome| *outcome == Outcome::Aborted),
        count(|outcome| *outcome == Outcome::Unknown),
        anomalies.len(),
    );
    anomalies.iter().take(10).for_each(|anomaly| println!("  {anomaly}"));
    assert!(anomalies.is_empty(), "transactions were not whole");
}

/// Returns how many records of each transaction a reader of committed records sees.
fn read(cluster: &Cluster) -> BTreeMap<u64, usize> {
    let mut config = cluster.client();
    config.set("group.id", "readers").set("isolation.level", "read_committed");
    config.set("enable.partition.eof", "true");
    let consumer: BaseConsumer = config.create().expect("a consumer");
    let mut all = TopicPartitionList::new();
    for partition in 0..PARTITIONS {
        all.add_partition_offset(TOPIC, partition, Offset::Beginning).expect("an offset");
    }
    consumer.assign(&all).expect("partitions");
    let (mut seen, mut ended) = (BTreeMap::new(), 0);
    let deadline = Instant::now() + PATIENCE;
    while ended < PARTITIONS {
        assert!(Instant::now() < deadline, "waited {PATIENCE:?} for the end of the partitions");
        match consumer.poll(Duration::from_millis(100)) {
            Some(Ok(record)) => {
                let value = record.payload().expect("a value").try_into().expect("a number");
                *seen.entry(u64::from_be_bytes(value)).or_default() += 1;
            }
            Some(Err(KafkaError::PartitionEOF(_))) => ended += 1,
            Some(Err(error)) => panic!("reading: {error}"),
            None => {}
        }
    }
    seen
}

fn anomalies(done: &[Done], seen: &BTreeMap<u64, usize>) -> Vec<String> {
    let mut found = Vec::new();
    for (number, done) in (0_u64..).zip(done) {
        let records = seen.get(&number).copied().unwrap_or(0);
        let whole = PARTITIONS as usize;
        let is_right = match done.outcome {
            Outcome::Committed(_) => records == whole,
            Outcome::Aborted => records == 0,
            Outcome::Unknown => records == 0 || records == whole,
        };
        if !is_right {
            found.push(format!("transaction {number}: {:?}, {records} records", done.outcome));
        }
    }
    found
}
