//! How fast the schema registry is loaded and asked.
//!
//!     ./scripts/bench.sh schemas [SCHEMAS]
//!
//! First SCHEMAS (100,000) schemas with a few fields each are folded from their stored records, as a
//! node does at its start. Then one node answers lookups of an id over HTTP, on eight connections, each
//! with one request at a time. Last, records are produced to a topic that asks for registered schemas
//! and to one that does not, in turn, and the broker's CPU time for each is compared.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, dead_code)]

#[path = "../tests/cluster/harness.rs"]
mod harness;

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use ottla::client::options::ClusterOptions;
use ottla::client::properties::Properties;
use ottla::schema::registry::{Change, NewSchema, Record, Registry};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use rdkafka::types::RDKafkaErrorCode;

use harness::{Cluster, eventually, free_port};

const CONNECTIONS: usize = 8;
const LOOKUP_DURATION: Duration = Duration::from_secs(5);
/// The records of one round, and the bytes of each.
const ROUND: usize = 1_000_000;
const RECORD: usize = 1024;
const ROUNDS: usize = 7;

fn main() {
    let count = std::env::args().filter_map(|it| it.parse().ok()).next().unwrap_or(100_000);
    load(count);
    look_up();
    check();
}

fn register(subject: &str, number: usize) -> Change {
    let schema = format!(
        r#"{{"type":"record","name":"Order{number}","namespace":"shop","fields":[{{"name":"id","type":"long"}},{{"name":"customer","type":"string"}},{{"name":"price","type":["null","double"],"default":null}},{{"name":"note","type":"string","default":""}}]}}"#
    );
    let schema = NewSchema { schema: Some(schema), ..NewSchema::default() };
    Change::Register { subject: subject.to_owned(), schema, normalize: false, force: false }
}

fn load(count: usize) {
    let mut registry = Registry::default();
    let mut records: Vec<Record> = Vec::new();
    for number in 0..count {
        let decided = registry.decide(register(&format!("orders{number}-value"), number)).unwrap();
        decided.records.iter().for_each(|record| registry.apply(record).unwrap());
        records.extend(decided.records);
    }
    // The first registry stays meanwhile, so that the second one takes new memory.
    let (before, begun) = (resident_bytes(), Instant::now());
    let mut loaded = Registry::default();
    records.iter().for_each(|record| loaded.apply(record).unwrap());
    let took = begun.elapsed();
    let each = resident_bytes().saturating_sub(before) / count.max(1);
    drop(registry);
    let stored: usize =
        records.iter().map(|it| it.key.len() + it.value.as_ref().map_or(0, |it| it.len())).sum();
    println!(
        "{count} schemas loaded in {:.2} s; each takes about {each} bytes of memory, and {} stored",
        took.as_secs_f64(),
        stored / count.max(1)
    );
}

fn resident_bytes() -> usize {
    let statm = std::fs::read_to_string("/proc/self/statm").unwrap();
    let pages: usize = statm.split(' ').nth(1).unwrap().parse().unwrap();
    pages * 4096
}

fn look_up() {
    let http = free_port();
    let cluster = Cluster::start(1, &format!("ottla.http.listeners=http://127.0.0.1:{http}\n"));
    let NewSchema { schema, .. } = match register("orders-value", 1) {
        Change::Register { schema, .. } => schema,
        _ => unreachable!("a registration"),
    };
    let body = serde_json::to_string(&serde_json::json!({ "schema": schema })).unwrap();
    eventually("the registry", || {
        let mut stream = TcpStream::connect(("127.0.0.1", http)).ok()?;
        let head = "POST /subjects/orders-value/versions HTTP/1.1\r\nHost: localhost";
        let length = body.len();
        write!(
            stream,
            "{head}\r\nContent-Type: application/json\r\nContent-Length: {length}\r\n\r\n{body}"
        )
        .ok()?;
        answer(&mut BufReader::new(stream)).starts_with("HTTP/1.1 200").then_some(())
    });
    let counts = std::thread::scope(|scope| {
        let clients: Vec<_> = (0..CONNECTIONS).map(|_| scope.spawn(|| ask(http))).collect();
        clients.into_iter().map(|it| it.join().unwrap()).sum::<u32>()
    });
    println!(
        "{:.0} lookups of an id per second",
        f64::from(counts) / LOOKUP_DURATION.as_secs_f64()
    );
    drop(cluster);
}

/// Produces to a topic with a contract and to one without.
fn check() {
    let cluster = Cluster::start(1, "log.retention.bytes=268435456\nlog.segment.bytes=67108864\n");
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let options =
        ClusterOptions::from_properties(&cluster.bootstrap(), "bench", &Properties::default());
    let client = runtime.block_on(ottla::client::Cluster::connect(options.unwrap())).unwrap();
    let change = register("checked-value", 1);
    eventually("the registry", || {
        let outcome = runtime.block_on(client.alter_schemas(Some(&change))).ok()?.outcome?;
        outcome.is_ok().then_some(())
    });
    cluster.create_topic("checked", 1, 1, &[("confluent.value.schema.validation", "true")]);
    cluster.create_topic("unchecked", 1, 1, &[]);
    let mut record = vec![b'x'; RECORD];
    record[..5].copy_from_slice(&[0, 0, 0, 0, 1]);
    let producer: BaseProducer = cluster
        .client()
        .set("acks", "1")
        .set("linger.ms", "5")
        .set("batch.size", "65536")
        .create()
        .unwrap();
    let round = |topic: &str| {
        let before = cluster.cpu_seconds();
        for _ in 0..ROUND {
            let mut next = BaseRecord::<(), _>::to(topic).payload(&record);
            while let Err((error, refused)) = producer.send(next) {
                assert_eq!(error.rdkafka_error_code(), Some(RDKafkaErrorCode::QueueFull));
                producer.poll(Duration::from_millis(10));
                next = refused;
            }
        }
        producer.flush(Duration::from_secs(60)).unwrap();
        (cluster.cpu_seconds() - before) / (ROUND * RECORD) as f64 * 1e9
    };
    round("unchecked");
    let mut rounds: Vec<_> = (0..ROUNDS).map(|_| (round("unchecked"), round("checked"))).collect();
    rounds.sort_by(|a, b| (a.1 / a.0).total_cmp(&(b.1 / b.0)));
    let (unchecked, checked) = rounds[ROUNDS / 2];
    println!(
        "{unchecked:.2} CPU seconds of the broker for 1 GB of records, and {checked:.2} with their \
         schemas checked; the ratio is {:.2} to {:.2}",
        rounds[0].1 / rounds[0].0,
        rounds[ROUNDS - 1].1 / rounds[ROUNDS - 1].0
    );
}

/// Asks for a schema again and again, and returns how often it was told.
fn ask(port: u16) -> u32 {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
    stream.set_nodelay(true).unwrap();
    let mut answers = BufReader::new(stream.try_clone().unwrap());
    let (begun, mut count) = (Instant::now(), 0);
    while begun.elapsed() < LOOKUP_DURATION {
        stream.write_all(b"GET /schemas/ids/1 HTTP/1.1\r\nHost: localhost\r\n\r\n").unwrap();
        assert!(answer(&mut answers).starts_with("HTTP/1.1 200"));
        count += 1;
    }
    count
}

/// Reads one answer, and returns its first line.
fn answer(answers: &mut impl BufRead) -> String {
    let (mut first, mut length) = (String::new(), 0);
    answers.read_line(&mut first).unwrap();
    loop {
        let mut line = String::new();
        answers.read_line(&mut line).unwrap();
        match line.to_ascii_lowercase().strip_prefix("content-length:") {
            Some(bytes) => length = bytes.trim().parse().unwrap(),
            None if line.trim().is_empty() => break,
            None => {}
        }
    }
    answers.read_exact(&mut vec![0; length]).unwrap();
    first
}
