//! A machine is gone without a word: no connection ends, and its address does not answer. Others
//! lead in its place as soon as it cannot answer any more.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::message::Message;
use rdkafka::producer::{BaseProducer, BaseRecord, DeliveryResult, Producer, ProducerContext};
use rdkafka::{ClientContext, Offset, TopicPartitionList};

use crate::chaos::setting;
use crate::harness::{Cluster, eventually};
use crate::history::{Load, settle_and_check};
use crate::namespaces::{is_inside, run_inside};
use crate::networks::{NEEDS, Networks, Side};

const TOPIC: &str = "vanished";
/// The topic for clients that come after the machine has vanished.
const PROBED: &str = "vanished-probe";
const PARTITIONS: i32 = 3;

/// If it takes longer, the logs of the other nodes are printed.
const SLOW: Duration = Duration::from_secs(1);

const QUIET: Duration = Duration::from_secs(3);

/// The number of machines that vanish, one after another, unless `OTTLA_VANISHED` sets another.
const TIMES: u64 = 2;

#[test]
fn leaders_fail_over_soon_after_a_machine_has_vanished() {
    run_inside("vanished::inside", &NEEDS, &[]);
}

/// Not a test by itself: the one above runs it in namespaces of its own.
#[test]
#[ignore = "the test of vanished machines runs it in namespaces of its own"]
fn inside() {
    if !is_inside() {
        return;
    }
    let mut networks = Networks::make(3);
    // Each node then leads something again soon after it is back.
    let mut cluster =
        Cluster::start_on(&networks.hosts(), 1, "leader.imbalance.check.interval.seconds=1");
    cluster.create_topic(TOPIC, PARTITIONS, 3, &[("min.insync.replicas", "2")]);
    cluster.create_topic(PROBED, PARTITIONS, 3, &[("min.insync.replicas", "2")]);
    let load = Load::start(&cluster, TOPIC, PARTITIONS, 300);
    load.await_progress(300);
    let reader = reader(&cluster);
    let mut gaps = Vec::new();
    for time in 0..setting("OTTLA_VANISHED").unwrap_or(TIMES) {
        let victim = 1 + (time % 3) as i32;
        let leads = |partition: &i32| cluster.leader(PROBED, *partition) == victim;
        let partition =
            eventually("a partition that it leads again", || (0..PARTITIONS).find(leads));
        let was_controller = cluster.controller() == victim;
        let others: Vec<i32> = (1..=3).filter(|id| *id != victim).collect();
        let sides = others.iter().map(|id| Side::Node(*id)).chain([Side::Clients]);
        let before: Vec<usize> =
            others.iter().map(|id| cluster.node(*id).log_output().len()).collect();
        let victims = Side::Node(victim);
        let cuts: Vec<_> = sides.flat_map(|side| [(victims, side), (side, victims)]).collect();
        let vanished = Instant::now();
        networks.cut(&cuts);
        let gap = next_acknowledgement(&cluster, &others, partition, victim, vanished);
        eprintln!(
            "node {victim}, controller: {was_controller}: next acknowledgement after {gap:?}"
        );
        gaps.push(gap);
        eventually("a consumer that waits on the lost machine to read that", || {
            let read = reader.poll(Duration::from_millis(50))?.ok()?;
            (read.partition() == partition).then_some(())
        });
        eprintln!(
            "a consumer that waited on the lost machine read it after {:?}",
            vanished.elapsed()
        );
        if gap > SLOW {
            for (id, from) in others.iter().zip(before) {
                eprintln!(
                    "--- meanwhile node {id} said\n{}",
                    &cluster.node(*id).log_output()[from..]
                );
            }
        }
        load.await_progress(100);
        networks.heal();
        cluster.await_in_sync(TOPIC, 3);
        cluster.await_in_sync(PROBED, 3);
        // Machines do not vanish one right after another.
        std::thread::sleep(QUIET);
    }
    gaps.sort();
    eprintln!("next acknowledgement after a machine has vanished: {gaps:?}");
    // A consumer that closes waits for its coordinator.
    drop(reader);
    settle_and_check(&mut cluster, load, TOPIC, PARTITIONS);
}

/// Returns a consumer that would wait for ever on the connection with a lost machine.
fn reader(cluster: &Cluster) -> BaseConsumer {
    let mut config = rdkafka::ClientConfig::new();
    config.set("bootstrap.servers", cluster.bootstrap()).set("group.id", "reader");
    config.set("socket.timeout.ms", "300000").set("log_level", "0");
    let consumer: BaseConsumer = config.create().expect("a consumer");
    let mut partitions = TopicPartitionList::new();
    for partition in 0..PARTITIONS {
        let added = partitions.add_partition_offset(PROBED, partition, Offset::Beginning);
        added.expect("a partition");
    }
    consumer.assign(&partitions).expect("an assignment");
    consumer
}

/// The last answer that a producer got.
#[derive(Default)]
struct Heard(AtomicBool);

impl ClientContext for Heard {}

impl ProducerContext for Heard {
    type DeliveryOpaque = ();

    fn delivery(&self, result: &DeliveryResult<'_>, (): ()) {
        self.0.store(result.is_ok(), Ordering::Relaxed);
    }
}

/// Returns the time until a record is acknowledged to a client that does not wait on a connection
/// with the lost machine.
fn next_acknowledgement(
    cluster: &Cluster,
    others: &[i32],
    partition: i32,
    victim: i32,
    since: Instant,
) -> Duration {
    let survivors: Vec<String> = others.iter().map(|id| cluster.node(*id).server()).collect();
    let mut is_known = false;
    eventually("an acknowledgement", || {
        let mut config = rdkafka::ClientConfig::new();
        config.set("bootstrap.servers", survivors.join(",")).set("acks", "all");
        config.set("message.timeout.ms", "2000").set("log_level", "0").set("linger.ms", "0");
        let producer: BaseProducer<Heard> =
            config.create_with_context(Heard::default()).expect("a producer");
        let patience = Duration::from_secs(2);
        let metadata = producer.client().fetch_metadata(Some(PROBED), patience).ok()?;
        let found = metadata.topics()[0].partitions().iter().find(|p| p.id() == partition)?;
        if found.leader() == victim || found.leader() < 1 {
            return None;
        }
        if !std::mem::replace(&mut is_known, true) {
            eprintln!("another leader is known after {:?}", since.elapsed());
        }
        let record = BaseRecord::<(), _>::to(PROBED).partition(partition).payload("x");
        producer.send(record).ok()?;
        let sent = Instant::now();
        while producer.in_flight_count() > 0 && sent.elapsed() < patience {
            producer.poll(Duration::from_millis(5));
        }
        producer.context().0.load(Ordering::Relaxed).then_some(())
    });
    since.elapsed()
}
