//! A node by itself serves groups and transactions without settings, and its internal topics grow when
//! brokers join.

use std::fs;

use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use rdkafka::{Offset, TopicPartitionList};

use crate::harness::{Cluster, PATIENCE, eventually};

const OFFSETS: &str = "__consumer_offsets";
const TRANSACTIONS: &str = "__transaction_state";
const SETTINGS: &str =
    "ottla.balance=off\noffsets.topic.num.partitions=2\ntransaction.state.log.num.partitions=2";

fn transact(cluster: &Cluster) {
    let producer: BaseProducer = cluster.client().set("transactional.id", "till").create().unwrap();
    producer.init_transactions(PATIENCE).unwrap();
    producer.begin_transaction().unwrap();
    producer.send(BaseRecord::<str, str>::to("orders").payload("one")).unwrap();
    producer.commit_transaction(PATIENCE).unwrap();
}

fn reader(cluster: &Cluster) -> BaseConsumer {
    cluster.client().set("group.id", "readers").create().unwrap()
}

/// Starts a node by itself, and has it serve a transaction and a group, which commits offset 1.
fn lone_node() -> (Cluster, TopicPartitionList) {
    let cluster = Cluster::start(1, SETTINGS);
    cluster.ottla(&["topics", "--create", "--topic", "orders"]);
    transact(&cluster);
    let mut offsets = TopicPartitionList::new();
    offsets.add_partition_offset("orders", 0, Offset::Offset(1)).unwrap();
    let consumer = reader(&cluster);
    eventually("a commit", || consumer.commit(&offsets, CommitMode::Sync).ok());
    (cluster, offsets)
}

#[test]
fn internal_topics_of_a_lone_node_grow_when_brokers_join() {
    let (mut cluster, offsets) = lone_node();
    for brokers in [2, 3] {
        cluster.add_broker(SETTINGS);
        cluster.await_in_sync(OFFSETS, brokers);
        cluster.await_in_sync(TRANSACTIONS, brokers);
    }
    for sentence in [
        "__consumer_offsets gets 3 replicas, because there are brokers for them",
        "__transaction_state gets min.insync.replicas=2, because 3 replicas are in sync",
    ] {
        eventually(sentence, || cluster.ottla(&["timeline"]).contains(sentence).then_some(()));
        assert!(cluster.node(1).log_output().contains(sentence), "{sentence}");
    }
    let described = cluster.ottla(&["topics", "--describe", "--topic", TRANSACTIONS]);
    assert!(described.contains("min.insync.replicas=2"), "{described}");
    transact(&cluster);
    let committed = reader(&cluster).committed_offsets(offsets, PATIENCE).unwrap();
    assert_eq!(committed.elements()[0].offset(), Offset::Offset(1));
}

#[test]
fn internal_topic_keeps_its_replicas_while_any_broker_sets_their_number() {
    let (mut cluster, _) = lone_node();
    cluster.add_broker(&format!("{SETTINGS}\noffsets.topic.replication.factor=1"));
    // The offsets would have been first.
    cluster.await_in_sync(TRANSACTIONS, 2);
    let described = cluster.ottla(&["topics", "--describe", "--topic", OFFSETS]);
    assert!(described.contains("ReplicationFactor: 1"), "{described}");

    cluster.terminate(2);
    let config = &cluster.node(2).config;
    let text = fs::read_to_string(config).unwrap();
    fs::write(config, text.replace("offsets.topic.replication.factor=1", "")).unwrap();
    cluster.spawn(2);
    cluster.await_in_sync(OFFSETS, 2);
}
