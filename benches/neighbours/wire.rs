//! Requests over plain sockets, so that the clients take little of the processors that they share with the brokers.

use std::fs::File;
use std::io::Write;
use std::net::TcpStream;

use bytes::Bytes;
use ottla::protocol::codec::Reader;
use ottla::protocol::header::decode_response_header;
use ottla::protocol::messages::create_topics::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig, CreateTopicsRequest,
};
use ottla::protocol::messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use ottla::protocol::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use ottla::protocol::{Message, Request};
use ottla::record::{BatchBuilder, BatchHeader};
use ottla::types::clock::SystemClock;
use ottla::types::{Clock, Offset};

use crate::attacks;
use crate::harness::{Cluster, eventually};

pub const PRODUCE: i16 = 9;
pub const FETCH: i16 = 12;
pub const MB: usize = 1_000_000;

pub fn connect(cluster: &Cluster, node: i32) -> TcpStream {
    let stream = attacks::connect(cluster.node(node).port);
    stream.set_nodelay(true).unwrap();
    stream
}

pub fn receive<R: Request>(stream: &mut TcpStream, version: i16) -> R::Response {
    let mut reader = Reader::new(attacks::answer(stream).into());
    decode_response_header(R::API, version, &mut reader).unwrap();
    R::Response::decode_all(reader.remaining_bytes().clone(), version).unwrap()
}

pub fn call<R: Request>(stream: &mut TcpStream, version: i16, request: &R) -> R::Response {
    stream.write_all(&attacks::frame(version, request)).unwrap();
    receive::<R>(stream, version)
}

/// Creates a topic with a partition for each list of replicas.
pub fn create(cluster: &Cluster, name: &str, replicas: &[&[i32]], configs: &[(&str, &str)]) {
    let assignment = |(partition_index, ids): (i32, &&[i32])| CreatableReplicaAssignment {
        partition_index,
        broker_ids: ids.to_vec(),
    };
    let config = |(name, value): &(&str, &str)| CreatableTopicConfig {
        name: (*name).into(),
        value: Some((*value).into()),
    };
    let topic = CreatableTopic {
        name: name.into(),
        num_partitions: -1,
        replication_factor: -1,
        assignments: (0..).zip(replicas).map(assignment).collect(),
        configs: configs.iter().map(config).collect(),
    };
    create_all(cluster, vec![topic]);
    let last = replicas.len() as i32 - 1;
    let mut leader = connect(cluster, replicas[replicas.len() - 1][0]);
    eventually(&format!("the leader of {name}"), || {
        let response = call(&mut leader, FETCH, &fetch(name, [(last, 0)], 0));
        (response.responses[0].partitions[0].error_code == 0).then_some(())
    });
}

/// Creates `count` topics of two partitions each, and returns their names once all have their logs.
pub fn create_many(cluster: &Cluster, count: usize, replication_factor: i16) -> Vec<String> {
    let names: Vec<String> =
        (0..count).map(|index| format!("events-of-department-{index:05}")).collect();
    for names in names.chunks(500) {
        let topic = |name: &String| CreatableTopic {
            name: name.as_str().into(),
            num_partitions: 2,
            replication_factor,
            ..Default::default()
        };
        create_all(cluster, names.iter().map(topic).collect());
        eventually("the logs of new topics", || {
            let replicas =
                |name| cluster.nodes.iter().filter_map(|node| node.replica(name, 1)).count();
            names.iter().all(|name| replicas(name) == replication_factor as usize).then_some(())
        });
    }
    names
}

fn create_all(cluster: &Cluster, topics: Vec<CreatableTopic>) {
    let request = CreateTopicsRequest { topics, timeout_ms: 50_000, ..Default::default() };
    let response = call(&mut connect(cluster, 1), 5, &request);
    assert!(response.topics.iter().all(|topic| topic.error_code == 0), "{:?}", response.topics[0]);
}

/// Completes a batch with `count` records of `size` bytes. Their keys repeat.
pub fn batch(mut builder: BatchBuilder, count: usize, size: usize) -> Bytes {
    for index in 0..count {
        builder
            .push(SystemClock::new().wall(), Some(&index.to_be_bytes()), Some(&vec![7; size]), &[])
            .unwrap();
    }
    builder.build().unwrap()
}

pub fn produce(topic: &str, partition: i32, acks: i16, records: Bytes) -> ProduceRequest {
    let partition_data = vec![PartitionProduceData { index: partition, records: Some(records) }];
    let topic_data =
        vec![TopicProduceData { name: topic.into(), partition_data, ..Default::default() }];
    ProduceRequest { acks, timeout_ms: 30_000, topic_data, ..Default::default() }
}

/// Reads the response to a produce request, which must have succeeded.
pub fn acknowledged(stream: &mut TcpStream) {
    let response = receive::<ProduceRequest>(stream, PRODUCE);
    assert_eq!(response.responses[0].partition_responses[0].error_code, 0, "{response:?}");
}

/// Writes so many megabytes into the partitions that node 1 leads, in batches of `batch_kb` records of 1 kB each.
pub fn fill(cluster: &Cluster, topic: &str, partitions: i32, megabytes: usize, batch_kb: usize) {
    let records = batch(BatchBuilder::new(Offset::ZERO), batch_kb, 1_000);
    let frame =
        |partition| attacks::frame(PRODUCE, &produce(topic, partition, -1, records.clone()));
    let frames: Vec<Vec<u8>> = (0..partitions).map(frame).collect();
    let mut stream = connect(cluster, 1);
    for _ in 0..(megabytes * MB).div_ceil(records.len() * frames.len()) {
        frames.iter().for_each(|frame| stream.write_all(frame).unwrap());
        frames.iter().for_each(|_| acknowledged(&mut stream));
    }
    rustix::fs::sync();
}

/// Has the system drop a topic's files on node 1 from its page cache.
pub fn evict(cluster: &Cluster, topic: &str) {
    for folder in (0..).map_while(|partition| cluster.node(1).replica(topic, partition)) {
        for entry in std::fs::read_dir(folder).unwrap() {
            let file = File::open(entry.unwrap().path()).unwrap();
            #[cfg(target_os = "linux")]
            rustix::fs::fadvise(&file, 0, None, rustix::fs::Advice::DontNeed).unwrap();
        }
    }
}

/// A fetch with the limits of Kafka's consumer, for these partitions and offsets.
pub fn fetch(
    topic: &str,
    offsets: impl IntoIterator<Item = (i32, i64)>,
    max_wait_ms: i32,
) -> FetchRequest {
    let partition = |(partition, fetch_offset)| FetchPartition {
        partition,
        fetch_offset,
        partition_max_bytes: 1 << 20,
        ..Default::default()
    };
    let partitions = offsets.into_iter().map(partition).collect();
    let topics = vec![FetchTopic { topic: topic.into(), partitions, ..Default::default() }];
    FetchRequest { max_wait_ms, min_bytes: 1, max_bytes: 50 << 20, topics, ..Default::default() }
}

/// Sends a fetch for one partition, moves it behind what it gets, and returns the size of that.
pub fn consume(stream: &mut TcpStream, request: &mut FetchRequest) -> usize {
    let response = call(stream, FETCH, request);
    let data = &response.responses[0].partitions[0];
    assert_eq!(data.error_code, 0);
    let records = &data.records.as_ref().unwrap().held;
    let mut rest = &records[..];
    while let Ok(header) = BatchHeader::parse(rest) {
        request.topics[0].partitions[0].fetch_offset = header.next_offset().0;
        rest = &rest[header.size_bytes()..];
    }
    records.len()
}
