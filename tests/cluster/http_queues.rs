//! Queues over HTTP on three nodes: any of them serves any worker.

use std::collections::BTreeSet;
use std::fs::OpenOptions;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::ops::Range;
use std::path::Path;

use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use serde_json::{Value, json};

use crate::harness::{Cluster, Host, OTTLA, PATIENCE, eventually, free_port};
use crate::share_tools::run;
use crate::upgrade::{released, replace};

const SETTINGS: &str = "offsets.topic.num.partitions=1\nshare.coordinator.state.topic.num.partitions=1\n\
                        group.share.record.lock.duration.ms=60000";

/// The topic `jobs` has three partitions, and the group `workers` begins at their start.
struct Queue {
    cluster: Cluster,
    ports: [u16; 3],
}

impl Queue {
    fn start(program: &Path) -> Queue {
        let (root, hosts) = (tempfile::tempdir().unwrap(), vec![Host::local(); 3]);
        let mut cluster = Cluster::configure(root, program, &hosts, 1, SETTINGS);
        let ports = [1, 2, 3].map(|id| {
            let (port, config) = (free_port(), &cluster.node(id).config);
            let mut file = OpenOptions::new().append(true).open(config).unwrap();
            writeln!(file, "ottla.http.listeners=http://127.0.0.1:{port}").unwrap();
            cluster.spawn(id);
            port
        });
        cluster.await_brokers(3);
        cluster.create_topic("jobs", 3, 3, &[]);
        let reset =
            "share-groups --reset-offsets --group workers --topic jobs --to-earliest --execute";
        let (is_ok, text) = run(&cluster, reset);
        assert!(is_ok, "{text}");
        Queue { cluster, ports }
    }

    /// The partitions take turns.
    fn send(&self, numbers: Range<i32>) {
        let producer: BaseProducer =
            self.cluster.client().set("enable.idempotence", "true").create().unwrap();
        for number in numbers {
            let value = number.to_string();
            producer
                .send(BaseRecord::<(), _>::to("jobs").partition(number % 3).payload(&value))
                .unwrap();
        }
        producer.flush(PATIENCE).unwrap();
    }

    fn post(&self, node: i32, path: &str, body: &Value) -> Value {
        let address = ("127.0.0.1", self.ports[node as usize - 1]);
        let mut stream = eventually("the node to listen", || TcpStream::connect(address).ok());
        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        let body = body.to_string();
        let head =
            "HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Type: application/json";
        write!(
            stream,
            "POST /queues/workers/jobs/{path} {head}\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        )
        .unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).unwrap();
        serde_json::from_str(response.split_once("\r\n\r\n").unwrap().1).expect(&response)
    }

    /// Fetches until it has `count` records, and settles none.
    fn take(&self, node: i32, count: usize) -> Vec<Value> {
        let mut all = Vec::new();
        eventually(&format!("{count} records at node {node}"), || {
            let fetched =
                self.post(node, &format!("fetch?max_records={}", count - all.len()), &json!({}));
            all.extend(fetched["records"].as_array().into_iter().flatten().cloned());
            (all.len() == count).then_some(())
        });
        all
    }

    fn settle(&self, node: i32, how: &str, records: &[Value]) -> Value {
        let receipts: Vec<&Value> = records.iter().map(|record| &record["receipt"]).collect();
        self.post(node, how, &json!({"receipts": receipts}))
    }

    fn assert_settles(&self, node: i32, how: &str, records: &[Value]) {
        assert_eq!(
            self.settle(node, how, records),
            json!({"succeeded": records.len(), "failed": []})
        );
    }
}

fn numbers(records: &[Value]) -> BTreeSet<i32> {
    records.iter().map(|record| record["value"].as_str().unwrap().parse().unwrap()).collect()
}

#[test]
fn any_node_fetches_from_all_partitions_and_settles_the_receipts_of_a_dead_one() {
    let mut queue = Queue::start(Path::new(OTTLA));
    queue.send(0..3);
    let long = queue.take(1, 3);
    queue.assert_settles(3, "renew", &long);

    // Node 1 is a member that fetches no more. That starves neither another node nor a consumer.
    queue.send(3..9);
    let others = queue.take(2, 6);
    assert_eq!(numbers(&others), (3..9).collect());
    queue.assert_settles(3, "acknowledge", &others);
    queue.send(9..12);
    let take =
        "console-share-consumer --topic jobs --group workers --max-messages 3 --timeout-ms 60000";
    let printed = queue.cluster.ottla(&take.split(' ').collect::<Vec<_>>());
    assert_eq!(
        printed.lines().map(|it| it.parse().unwrap()).collect::<BTreeSet<i32>>(),
        (9..12).collect()
    );

    let is_led_by_dead =
        |it: &Value| queue.cluster.leader("jobs", it["partition"].as_i64().unwrap() as i32) == 1;
    let (lost, kept): (Vec<Value>, Vec<Value>) = long.into_iter().partition(is_led_by_dead);
    assert_eq!((lost.len(), kept.len()), (1, 2));
    queue.cluster.kill(1);
    assert_eq!(queue.settle(3, "acknowledge", &lost)["error_code"], 40_904);
    let again = queue.take(2, 1);
    assert_eq!(numbers(&again), numbers(&lost));
    queue.assert_settles(3, "renew", &kept);
    queue.assert_settles(2, "acknowledge", &[kept, again].concat());
}

#[test]
fn receipts_are_pinned_to_their_node_only_beside_the_last_release() {
    let mut queue = Queue::start(&released());
    let upgrade = |queue: &mut Queue, id| {
        replace(&mut queue.cluster, id, OTTLA.into());
        queue.cluster.await_brokers(3);
        for topic in ["jobs", "__consumer_offsets", "__share_group_state"] {
            queue.cluster.await_in_sync(topic, 3);
        }
    };
    upgrade(&mut queue, 1);
    upgrade(&mut queue, 2);
    queue.send(0..3);
    let mixed = queue.take(1, 3);
    assert_eq!(queue.settle(2, "acknowledge", &mixed)["error_code"], 42_101);
    queue.assert_settles(1, "acknowledge", &mixed);

    upgrade(&mut queue, 3);
    queue.send(3..6);
    let all = queue.take(1, 3);
    assert_eq!(numbers(&all), (3..6).collect());
    queue.assert_settles(2, "acknowledge", &all);
}
