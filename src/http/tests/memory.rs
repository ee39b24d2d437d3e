//! Tests that clients stay within the node's memory, and lose no records to that.

use bytes::Bytes;
use tokio::net::{TcpSocket, TcpStream};

use super::*;
use ottla_client::options::ProducerOptions;
use ottla_client::producer::{Producer, ProducerRecord};
use ottla_record::Compression;
use ottla_types::{PartitionId, TimestampMs, TopicName};

const V2: &str = "Content-Type: application/vnd.kafka.v2+json\r\n";
const RECORDS: &str = "GET /consumers/g/instances/i/records?timeout=30000";

impl Served {
    /// Starts with a topic `t`. Record `n` has the timestamp `n`, and goes to the partitions in turn.
    /// Its value is a JSON string that compresses very well.
    async fn with_records(partitions: i32, count: i32, value_bytes: usize) -> Served {
        let served = Served::start().await;
        let configs = json!({"retention.ms": "-1"});
        let topic = json!({"name": "t", "partitions": partitions, "configs": configs});
        assert_eq!(served.ask("POST /api/v1/topics", Some(topic)).await.0, 201);
        let options = ProducerOptions {
            compression: Compression::Zstd,
            batch_size_bytes: 1 << 20,
            max_request_size_bytes: 32 << 20,
            ..served.node().writing.clone()
        };
        let mut producer =
            Producer::new(served.node().own_client().unwrap(), options, Box::new(drop));
        let value = Bytes::from(format!("\"{}\"", "x".repeat(value_bytes - 2)));
        for number in 0..count {
            let record = ProducerRecord {
                partition: Some(PartitionId(number % partitions)),
                timestamp: Some(TimestampMs(number.into())),
                value: Some(value.clone()),
                ..ProducerRecord::default()
            };
            producer.send(&TopicName::new("t"), record).await.unwrap();
        }
        producer.close().await;
        served
    }

    fn node(&self) -> &Node {
        self.http.node.get().unwrap()
    }

    async fn start_instance(&self) {
        let instance = r#"{"name":"i","format":"json","auto.offset.reset":"earliest"}"#;
        assert_eq!(self.send("POST /consumers/g", V2, instance).await.0, 200);
        let subscribe = "POST /consumers/g/instances/i/subscription";
        assert_eq!(self.send(subscribe, V2, r#"{"topics":["t"]}"#).await.0, 204);
    }

    /// Sends a request, and reads only the first byte of the response.
    pub(super) async fn stall(&self, request: &str) -> TcpStream {
        let socket = TcpSocket::new_v4().unwrap();
        socket.set_recv_buffer_size(4_096).unwrap();
        let mut stream = socket.connect(self.address.to_string().parse().unwrap()).await.unwrap();
        let head = format!("{request} HTTP/1.1\r\nHost: {}\r\n\r\n", self.address);
        stream.write_all(head.as_bytes()).await.unwrap();
        tokio::time::timeout(PATIENCE, stream.read_u8()).await.expect(request).unwrap();
        stream
    }

    /// Keeps the pressure high until HTTP keeps no records in memory.
    async fn press(&self) {
        let memory = &self.node().memory;
        let released = memory.pressure.during(async {
            while memory.responses.used() + memory.consumers.fetched.used() > 0 {
                tokio::task::yield_now().await;
            }
        });
        tokio::time::timeout(PATIENCE, released).await.expect("waited for the memory");
    }
}

/// The values of a field of numbers, wherever it stands in `json`.
fn numbers(json: &str, field: &str) -> Vec<i64> {
    let name = format!("\"{field}\":");
    let values = json.split(&name).skip(1).map(|rest| rest.split([',', '}']).next().unwrap());
    values.map(|value| value.parse().unwrap()).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn idle_consumer_instance_releases_memory_without_losing_records() {
    let served = Served::with_records(2, 24, 300_000).await;
    served.start_instance().await;
    let mut offsets = [Vec::new(), Vec::new()];
    for round in 0..12 {
        let body = served.send(&format!("{RECORDS}&max_bytes=600000"), "", "").await.1;
        for (partition, offset) in numbers(&body, "partition").iter().zip(numbers(&body, "offset"))
        {
            offsets[*partition as usize].push(offset);
        }
        let used = served.node().memory.responses.used();
        assert!(used < 3 << 20, "{used} bytes");
        if round % 3 == 0 {
            served.press().await;
        }
    }
    for offsets in offsets {
        assert!(
            offsets.len() > 5 && offsets.iter().copied().eq(0..offsets.len() as i64),
            "{offsets:?}"
        );
    }
    served.stop().await;
}

/// The record is larger than the buffers of a socket.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn records_of_an_undelivered_response_are_returned_again() {
    let served = Served::with_records(1, 2, 8 << 20).await;
    served.start_instance().await;
    let stalled = served.stall(RECORDS).await;
    assert!(served.node().memory.responses.used() > 8 << 20);
    drop(stalled);
    for expected in [0, 1] {
        assert_eq!(numbers(&served.send(RECORDS, "", "").await.1, "offset"), [expected]);
    }
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stalled_readers_lose_their_response_memory_to_a_waiting_client() {
    let served = Served::with_records(1, 1, 15 << 20).await;
    let mut stalled = Vec::new();
    for _ in 0..3 {
        stalled.push(served.stall("GET /api/v1/topics/t/messages/0/0/value").await);
    }
    let responses = &served.node().memory.responses;
    assert!(responses.used() >= 45 << 20);
    assert_eq!(served.ask("GET /healthz", None).await.0, 200);
    assert_eq!(served.ask("GET /topics", None).await, (200, "[\"t\"]".to_owned()));
    assert!(!responses.is_full());
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pages_and_exports_return_each_large_message_once() {
    let served = Served::with_records(12, 36, 250_000).await;
    let oldest_first: Vec<i64> = (0..36).collect();
    for from in ["start", "end"] {
        let mut expected = oldest_first.clone();
        if from == "end" {
            expected.reverse();
        }
        let (mut times, mut page) = (Vec::new(), Some(String::new()));
        while let Some(at) = page {
            let request = format!("GET /api/v1/topics/t/messages?limit=500&from={from}{at}");
            let body = served.ask(&request, None).await.1;
            assert!(body.len() < 2_200_000, "{} bytes", body.len());
            times.extend(numbers(&body, "timestamp_ms"));
            let body: Value = serde_json::from_str(&body).unwrap();
            page = body["next"].as_str().map(|next| format!("&page={next}"));
        }
        assert_eq!(times, expected, "pages from {from}");
        let request = format!("GET /api/v1/topics/t/export?format=jsonl&from={from}");
        let file = served.ask(&request, None).await.1;
        assert_eq!(numbers(&file, "timestamp_ms"), expected, "a file from {from}");
    }
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_search_of_large_messages_misses_none() {
    let served = Served::with_records(1, 40, 60_000).await;
    for request in ["search?query=x&order=newest", "export?format=jsonl&query=x&limit=99"] {
        let found = served.ask(&format!("GET /api/v1/topics/t/{request}"), None).await.1;
        assert!(numbers(&found, "offset").into_iter().eq((0..40).rev()), "{request}");
    }
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn oversized_headers_and_subscriptions_are_refused() {
    let served = Served::start().await;
    let header = format!("X-Long: {}\r\n", "x".repeat(300_000));
    let response = served.exchange("GET /topics", &header, "").await;
    // The connection may be reset before the refusal arrives.
    assert!(response.is_empty() || response.starts_with(b"HTTP/1.1 431"));
    assert_eq!(served.send("POST /consumers/g", V2, r#"{"name":"i"}"#).await.0, 200);
    let topics: Vec<String> = (0..2_000).map(|number| format!("{number:200}")).collect();
    for wanted in [json!({"topics": topics}), json!({"topic_pattern": "t|".repeat(9_000)})] {
        let subscribe = "POST /consumers/g/instances/i/subscription";
        assert_eq!(served.send(subscribe, V2, &wanted.to_string()).await.0, 422);
    }
    served.stop().await;
}
