//! A broker has many more partitions than it may open files. It accepts them, serves them all, and
//! does so again after `kill -9`.

use std::collections::BTreeMap;

use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::message::Message;
use rdkafka::producer::{BaseRecord, Producer, ThreadedProducer};
use rdkafka::{Offset, TopicPartitionList};

use crate::harness::{Cluster, Host, PATIENCE};

const FILES: usize = 300;
const PARTITIONS: i32 = 1_200;
const TOPIC: &str = "many";

fn produce_to_all(cluster: &Cluster, round: usize) {
    // Records that are sent again must not be there twice.
    let producer: ThreadedProducer<_> =
        cluster.client().set("enable.idempotence", "true").create().unwrap();
    for partition in 0..PARTITIONS {
        let value = format!("{partition} {round}");
        let record = BaseRecord::<(), _>::to(TOPIC).partition(partition).payload(&value);
        producer.send(record).map_err(|(error, _)| error).unwrap();
    }
    producer.flush(PATIENCE).unwrap();
}

/// Returns the number of records in each partition. Every record must be the one that was sent
/// there.
fn read_all(cluster: &Cluster, rounds: usize) -> BTreeMap<i32, usize> {
    let mut config = cluster.client();
    config.set("group.id", "not-used").set("enable.auto.commit", "false");
    let consumer: BaseConsumer = config.create().unwrap();
    let mut assignment = TopicPartitionList::new();
    for partition in 0..PARTITIONS {
        assignment.add_partition_offset(TOPIC, partition, Offset::Beginning).unwrap();
    }
    consumer.assign(&assignment).unwrap();
    let mut read = BTreeMap::new();
    for number in 0..PARTITIONS as usize * rounds {
        let record = consumer.poll(PATIENCE).unwrap_or_else(|| panic!("record {number} is late"));
        let record = record.expect("a record");
        let round = read.entry(record.partition()).or_default();
        let expected = format!("{} {round}", record.partition());
        assert_eq!(record.payload(), Some(expected.as_bytes()));
        *round += 1;
    }
    read
}

#[test]
fn broker_serves_more_partitions_than_its_open_file_limit() {
    let limited = format!("ulimit -n {FILES} && exec \"$0\" \"$@\"");
    let enter = ["sh", "-c", &limited].map(str::to_owned).to_vec();
    let host = Host { address: "127.0.0.1".to_owned(), enter };
    let mut cluster = Cluster::start_on(&[host], 1, "");
    cluster.create_topic(TOPIC, PARTITIONS, 1, &[]);
    for round in 0..2 {
        produce_to_all(&cluster, round);
        let open = cluster.open_files()[0];
        assert!(open <= FILES, "{open} files are open");
        cluster.kill(1);
        cluster.spawn(1);
        cluster.await_in_sync(TOPIC, 1);
    }
    let read = read_all(&cluster, 2);
    assert_eq!(read.len(), PARTITIONS as usize);
    assert!(read.values().all(|count| *count == 2));
    let logged = cluster.node(1).log_output();
    assert!(
        !logged.contains("offline") && !logged.contains("os error 24"),
        "it was short of files"
    );
}
