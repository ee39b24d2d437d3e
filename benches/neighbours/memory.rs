//! Neighbours that take memory.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::sleep;
use std::time::Duration;

use ottla::protocol::messages::describe_configs::{
    DescribeConfigsRequest, DescribeConfigsResource,
};
use ottla::protocol::messages::init_producer_id::InitProducerIdRequest;
use ottla::record::{BatchBuilder, Compression};
use ottla::types::{Offset, ProducerEpoch, ProducerId};

use crate::harness::{Cluster, eventually, free_port};
use crate::yardstick::{alone, beside};
use crate::{attacks, wire};

/// Sends a request, and reads nothing until the measurement is over.
fn leave_unread(mut stream: TcpStream, request: &[u8], goes_on: &dyn Fn() -> bool) -> usize {
    // The broker may close the connection.
    let _ = stream.write_all(request);
    while goes_on() {
        sleep(Duration::from_millis(200));
    }
    0
}

/// The bytes that the kernel holds for the connections of a port, to send them. They count against a container's memory.
fn unsent_bytes(port: u16) -> usize {
    let sockets = fs::read_to_string("/proc/net/tcp").unwrap();
    let unsent = |line: &str| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        let is_ours = fields[1].ends_with(&format!(":{port:04X}"));
        is_ours.then(|| usize::from_str_radix(&fields[4][..8], 16).unwrap())
    };
    sockets.lines().skip(1).filter_map(unsent).sum()
}

/// Creates a topic of 50 partitions on node 1, and returns a request for 50 MB of it.
pub fn far_behind(cluster: &Cluster) -> Vec<u8> {
    wire::create(cluster, "behind", &[&[1][..]; 50], &[]);
    wire::fill(cluster, "behind", 50, 200, 900);
    attacks::frame(
        wire::FETCH,
        &wire::fetch("behind", (0..50).map(|partition| (partition, 0)), 500),
    )
}

/// Sends a request again and again, and returns the size of the responses.
pub fn read_on(mut stream: TcpStream, request: &[u8], goes_on: &dyn Fn() -> bool) -> usize {
    let mut buffer = vec![0; 64 << 10];
    stream.write_all(request).unwrap();
    let (mut bytes, mut left) = (0, 0);
    while goes_on() {
        if left == 0 {
            stream.read_exact(&mut buffer[..4]).unwrap();
            left = u32::from_be_bytes(buffer[..4].try_into().unwrap()) as usize;
        }
        let length = left.min(buffer.len());
        stream.read_exact(&mut buffer[..length]).unwrap();
        (bytes, left) = (bytes + length, left - length);
        if left == 0 {
            stream.write_all(request).unwrap();
        }
    }
    bytes
}

pub fn fetches(cluster: &mut Cluster) {
    let (request, quiet) = (far_behind(cluster), alone(cluster));
    let most_unsent = AtomicUsize::new(0);
    let (sample, bytes) = beside(cluster, 401, |number, goes_on| match number {
        0 => {
            while goes_on() {
                sleep(Duration::from_millis(500));
                most_unsent.fetch_max(unsent_bytes(cluster.node(1).port), Ordering::Relaxed);
            }
            0
        }
        1..=200 => read_on(wire::connect(cluster, 1), &request, goes_on),
        _ => leave_unread(wire::connect(cluster, 1), &request, goes_on),
    });
    let remark = format!(
        "{}; {} MB more in the kernel",
        sample.rate(bytes),
        most_unsent.into_inner() / wire::MB
    );
    sample.report(
        &quiet,
        "200 consumers that catch up and 200 that do not read, 50 MB a fetch",
        &remark,
    );
}

pub fn descriptions(cluster: &mut Cluster) {
    let resource = |name: String| DescribeConfigsResource {
        resource_type: 2,
        resource_name: name.as_str().into(),
        configuration_keys: None,
    };
    let resources = wire::create_many(cluster, 5_000, 1).into_iter().map(resource).collect();
    let request =
        DescribeConfigsRequest { resources, include_synonyms: true, include_documentation: true };
    let request = attacks::frame(3, &request);
    rustix::fs::sync();
    sleep(Duration::from_secs(5));
    let quiet = alone(cluster);
    let (sample, _) = beside(cluster, 200, |_, goes_on| {
        leave_unread(wire::connect(cluster, 1), &request, goes_on)
    });
    sample.report(
        &quiet,
        "200 clients that ask for the configurations of 5,000 topics and do not read",
        "",
    );
}

/// Has `count` idempotent producers write one record each.
pub fn write_once(stream: &mut TcpStream, topic: &str, count: usize) {
    for _ in 0..count {
        let id = eventually("a producer id", || {
            let response = wire::call(stream, 1, &InitProducerIdRequest::default());
            (response.error_code == 0).then_some(ProducerId(response.producer_id))
        });
        let records =
            wire::batch(BatchBuilder::new(Offset::ZERO).producer(id, ProducerEpoch(0), 0), 1, 10);
        stream
            .write_all(&attacks::frame(wire::PRODUCE, &wire::produce(topic, 0, 1, records)))
            .unwrap();
        wire::acknowledged(stream);
    }
}

pub fn producers(cluster: &mut Cluster) {
    wire::create(cluster, "once", &[&[1, 2, 3]], &[]);
    let quiet = alone(cluster);
    let (sample, count) = beside(cluster, 1, |_, goes_on| {
        let mut stream = wire::connect(cluster, 1);
        std::iter::from_fn(|| goes_on().then(|| write_once(&mut stream, "once", 10))).count() * 10
    });
    sample.report(&quiet, "idempotent producers that write once", &format!("{count} of them"));
}

fn http_request(port: u16, method: &str, path: &str, body: &str) -> Vec<u8> {
    let headers = format!(
        "Host: 127.0.0.1:{port}\r\nContent-Type: application/vnd.kafka.v2+json\r\nConnection: close"
    );
    format!("{method} {path} HTTP/1.1\r\n{headers}\r\nContent-Length: {}\r\n\r\n{body}", body.len())
        .into_bytes()
}

fn post(port: u16, path: &str, body: &str) {
    let (mut stream, mut response) = (attacks::connect(port), String::new());
    stream.write_all(&http_request(port, "POST", path, body)).unwrap();
    stream.read_to_string(&mut response).unwrap();
    assert!(response.starts_with("HTTP/1.1 2"), "{response}");
}

pub fn http_consumers(cluster: &mut Cluster) {
    // Node 3 leads nothing, so it may be started again.
    let (port, config) = (free_port(), cluster.node(3).config.clone());
    let listens = format!("ottla.http.listeners=http://127.0.0.1:{port}");
    fs::write(
        &config,
        fs::read_to_string(&config).unwrap().replace("ottla.http.listeners=", &listens),
    )
    .unwrap();
    cluster.terminate(3);
    cluster.spawn(3);
    cluster.await_in_sync(crate::yardstick::TOPIC, 3);
    wire::create(cluster, "packed", &[&[1]], &[]);
    let records =
        wire::batch(BatchBuilder::new(Offset::ZERO).compression(Compression::Zstd), 2, 900_000);
    let mut stream = wire::connect(cluster, 1);
    for _ in 0..50 {
        wire::call(&mut stream, wire::PRODUCE, &wire::produce("packed", 0, -1, records.clone()));
    }
    let consumer = |number| format!("/consumers/group-{number}");
    for number in 0..50 {
        post(
            port,
            &consumer(number),
            r#"{"name":"one","format":"binary","auto.offset.reset":"earliest"}"#,
        );
        post(
            port,
            &format!("{}/instances/one/subscription", consumer(number)),
            r#"{"topics":["packed"]}"#,
        );
    }
    let quiet = alone(cluster);
    let (sample, _) = beside(cluster, 50, |number, goes_on| {
        let path = format!("{}/instances/one/records?timeout=5000", consumer(number));
        leave_unread(attacks::connect(port), &http_request(port, "GET", &path, ""), goes_on)
    });
    sample.report(&quiet, "50 HTTP consumers of very compressible records, which do not read", "");
}
