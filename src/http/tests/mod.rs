//! Tests the routes with a node that is a whole cluster in memory.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod letters;
mod memory;
mod moving;
mod parity;
mod queues;
mod records;
mod revoking;
mod security;
mod sleepers;
mod users;
mod visible;
mod whole;

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::server::BoundHttp;
use crate::{HttpServer, Node};
use ottla_broker::Server;
use ottla_broker::health::Health;
use ottla_broker::testing::Node as Broker;
use ottla_config::HttpConfig;
use ottla_net::HostPort;
use ottla_net::transport::{BoxStream, Network, TcpNetwork};
use ottla_node::testing::seams;

/// The longest wait for anything, on a busy machine.
const PATIENCE: Duration = Duration::from_secs(60);

pub(super) struct Served {
    broker: Broker,
    http: HttpServer,
    pub address: HostPort,
}

impl Served {
    pub async fn start() -> Served {
        Served::start_with("").await
    }

    /// Starts with more settings.
    pub async fn start_with(settings: &str) -> Served {
        Served::beside(Broker::start_with(seams(), settings).await, None).await
    }

    /// Serves the HTTP side of `controller`, or else of `broker`.
    async fn beside(broker: Broker, controller: Option<&Server>) -> Served {
        let config = HttpConfig {
            listeners: vec![HostPort::new("127.0.0.1", 0)],
            is_default: false,
            is_read_only: false,
            host_names: vec!["console.example.org".to_owned()],
            tls: None,
        };
        let bound = BoundHttp::bind(&TcpNetwork, &config).await.unwrap();
        let address = bound.addresses().next().unwrap();
        let clock = Arc::clone(&broker.seams.clock);
        let http = bound.serve(Health::of_start(&broker.server().configuration().current()));
        let served = Served { broker, http, address };
        served.responds_while_it_starts().await;
        served
            .http
            .hand_over(Node::of(controller.unwrap_or(served.broker.server()), clock).unwrap());
        served
    }

    /// Checks the responses before the node has started.
    async fn responds_while_it_starts(&self) {
        for (path, status, part) in [
            ("/healthz", 200, "ok"),
            ("/readyz", 503, "\"state\":\"starting\""),
            ("/api/v1/topics", 503, "STARTING"),
        ] {
            let (found, body) = self.ask(&format!("GET {path}"), None).await;
            assert_eq!(found, status, "{path}: {body}");
            assert!(body.contains(part), "{path}: {body}");
        }
    }

    /// Sends a request as the console does, and returns the status and the body of the response.
    pub async fn ask(&self, request: &str, body: Option<Value>) -> (u16, String) {
        let body = body.map(|body| body.to_string()).unwrap_or_default();
        self.send(request, "X-Ottla-Console: 1\r\nContent-Type: application/json\r\n", &body).await
    }

    pub async fn send(&self, request: &str, headers: &str, body: &str) -> (u16, String) {
        let response = String::from_utf8(self.exchange(request, headers, body).await).unwrap();
        let (head, body) = response.split_once("\r\n\r\n").expect(&response);
        (head[9..12].parse().unwrap(), body.to_owned())
    }

    /// Returns the whole response.
    async fn exchange(&self, request: &str, headers: &str, body: &str) -> Vec<u8> {
        let stream = TcpNetwork.connect(&self.address).await.unwrap();
        self.exchange_on(stream, request, headers, body).await
    }

    async fn exchange_on(
        &self,
        mut stream: BoxStream,
        request: &str,
        headers: &str,
        body: &str,
    ) -> Vec<u8> {
        let talking = async {
            let length = body.len();
            let head = format!(
                "{request} HTTP/1.1\r\nHost: {}\r\nConnection: close\r\n{headers}\
                 Content-Length: {length}\r\n\r\n",
                self.address
            );
            // A request that is too long may be refused before all of it is sent.
            let _ = stream.write_all(format!("{head}{body}").as_bytes()).await;
            let mut response = Vec::new();
            let _ = stream.read_to_end(&mut response).await;
            response
        };
        tokio::time::timeout(PATIENCE, talking).await.expect("waited for an answer")
    }

    pub async fn stop(self) {
        self.http.stop().await;
        self.broker.stop().await;
    }
}

/// Sends the requests in turn, and compares the status and a part of the body.
async fn talk(served: &Served, dialogue: &[(&str, Value, u16, &str)]) {
    for (request, body, status, says) in dialogue {
        let body = Some(body.clone()).filter(|body| !body.is_null());
        let (found, response) = served.ask(request, body).await;
        assert_eq!(found, *status, "{request}: {response}");
        assert!(response.contains(says), "{request}: {response}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn topics_are_created_altered_and_deleted_with_kafka_error_codes() {
    let served = Served::start().await;
    let nothing = || Value::Null;
    talk(
        &served,
        &[
            ("GET /healthz", nothing(), 200, "ok"),
            ("GET /", nothing(), 200, "<title>Ottla"),
            ("GET /openapi.json", nothing(), 200, "/api/v1/topics/{name}/messages"),
            ("GET /nothing", nothing(), 404, "NOT_FOUND"),
            ("PUT /api/v1/topics", nothing(), 405, "METHOD_NOT_ALLOWED"),
            (
                "POST /api/v1/topics",
                json!({"name": "orders", "partitions": 2}),
                201,
                "{\"name\":\"orders\"}",
            ),
            ("POST /api/v1/topics", json!({"name": "orders"}), 409, "TOPIC_ALREADY_EXISTS"),
            ("POST /api/v1/topics", json!({"name": "a/b"}), 400, "INVALID_TOPIC_EXCEPTION"),
            ("POST /api/v1/topics", json!({"nome": "a"}), 400, "unknown field `nome`"),
            ("GET /api/v1/topics", nothing(), 200, "\"name\":\"orders\",\"internal\":false"),
            ("GET /api/v1/topics/orders", nothing(), 200, "\"start_offset\":0,\"end_offset\":0"),
            ("GET /api/v1/topics/none", nothing(), 404, "UNKNOWN_TOPIC_OR_PARTITION"),
            (
                "PATCH /api/v1/topics/orders/configs",
                json!({"set": {"retention.ms": "long"}}),
                400,
                "INVALID_CONFIG",
            ),
            (
                "PATCH /api/v1/topics/orders/configs",
                json!({"set": {"retention.ms": "1234"}}),
                200,
                "\"name\":\"retention.ms\",\"value\":\"1234\",\"source\":\"topic\"",
            ),
            (
                "PATCH /api/v1/topics/orders/configs",
                json!({"delete": ["retention.ms"]}),
                200,
                "\"value\":\"604800000\",\"source\":\"default\"",
            ),
            ("POST /api/v1/topics/orders/partitions", json!({"total": 3}), 204, ""),
            (
                "POST /api/v1/topics/orders/partitions",
                json!({"total": 1}),
                400,
                "INVALID_PARTITIONS",
            ),
            ("GET /api/v1/topics/orders", nothing(), 200, "\"partition\":2"),
            ("GET /api/v1/cluster", nothing(), 200, "\"state\":\"up\""),
            ("GET /api/v1/quorum", nothing(), 200, "\"leader\":1"),
            ("GET /api/v1/log-dirs", nothing(), 200, "\"path\":\"/one\""),
            ("GET /api/v1/brokers/1/configs", nothing(), 200, "\"source\":\"file\""),
            ("GET /api/v1/brokers/7/configs", nothing(), 404, "BROKER_ID_NOT_REGISTERED"),
            ("DELETE /api/v1/topics/orders", nothing(), 204, ""),
            ("DELETE /api/v1/topics/orders", nothing(), 404, "UNKNOWN_TOPIC_OR_PARTITION"),
        ],
    )
    .await;
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn large_response_is_gzipped_if_the_client_accepts_it() {
    let served = Served::start().await;
    let plain = served.exchange("GET /main.js", "", "").await;
    let packed = served.exchange("GET /main.js", "Accept-Encoding: gzip\r\n", "").await;
    assert!(!String::from_utf8_lossy(&plain).contains("content-encoding"));
    assert!(String::from_utf8_lossy(&packed).contains("content-encoding: gzip\r\n"));
    assert!(packed.len() < plain.len(), "{} and {}", packed.len(), plain.len());
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn messages_are_produced_paged_and_searched() {
    let served = Served::start().await;
    let topic = json!({"name": "t", "partitions": 1});
    assert_eq!(served.ask("POST /api/v1/topics", Some(topic)).await.0, 201);
    for number in 0..5 {
        let message = json!({
            "key": {"text": format!("key-{number}")},
            "value": {"text": format!("{{\"customer\":{{\"name\":\"Anna {number}\"}}}}")},
            "headers": [["trace", {"base64": "/wA="}]],
        });
        let (status, response) = served.ask("POST /api/v1/topics/t/messages", Some(message)).await;
        assert_eq!(status, 200, "{response}");
        assert!(response.contains(&format!("\"partition\":0,\"offset\":{number},")), "{response}");
    }
    let messages = "GET /api/v1/topics/t/messages?limit=2";
    let last = "\"next\":null";
    for (request, offsets, next) in [
        (messages.to_owned(), vec![4, 3], "\"next\":\"0:3\""),
        (format!("{messages}&page=0:3"), vec![2, 1], "\"next\":\"0:1\""),
        (format!("{messages}&page=0:1"), vec![0], last),
        (format!("{messages}&from=start"), vec![0, 1], "\"next\":\"0:2\""),
        (format!("{messages}&partition=0&offset=4"), vec![4], last),
        (format!("{messages}&timestamp_ms=99999999999999"), vec![], last),
    ] {
        let (status, response) = served.ask(&request, None).await;
        assert_eq!(status, 200, "{request}: {response}");
        assert!(response.contains(next), "{request}: {response}");
        let page: Value = serde_json::from_str(&response).unwrap();
        let found = page["messages"].as_array().unwrap();
        let found: Vec<i64> = found.iter().map(|it| it["offset"].as_i64().unwrap()).collect();
        assert_eq!(found, offsets, "{request}");
    }
    for (query, found, says) in [
        ("query=anna", 5, "\"reason\":\"end\",\"unreadable\":[]"),
        ("query=anna&case=exact", 0, "\"scanned_records\":5,\"matches\":0}"),
        ("query=KEY-3&in=key", 1, "\"key\":{\"text\":\"key-3\"}"),
        ("query=key-3&in=value", 0, "\"reason\":\"end\",\"unreadable\":[]"),
        ("query=nna%201&json_path=customer.name", 1, "\"offset\":1"),
        ("json_path=customer.name&in=value", 5, "\"reason\":\"end\",\"unreadable\":[]"),
        ("query=anna&limit=1&order=newest", 1, "\"offset\":4,"),
        ("query=anna&limit=1&order=oldest", 1, "\"offset\":0,"),
        ("query=anna&limit=2", 2, "\"reason\":\"limit\",\"unreadable\":[]"),
    ] {
        let request = format!("GET /api/v1/topics/t/search?{query}");
        let (status, response) = served.ask(&request, None).await;
        assert_eq!(status, 200, "{request}: {response}");
        assert_eq!(response.matches("event: match").count(), found, "{request}: {response}");
        assert!(response.contains(says), "{request}: {response}");
    }
    let refused = served.ask("GET /api/v1/topics/t/search?json_path=a&in=key", None).await;
    assert!(refused.0 == 400 && refused.1.contains("leads into values"), "{refused:?}");
    served.stop().await;
}

/// An orchestrator would restart a healthy node that does not answer.
#[tokio::test]
async fn healthz_and_readyz_respond_at_the_connection_limit() {
    let served = Served::start().await;
    let mut others = Vec::new();
    for _ in 0..300 {
        let mut other = TcpNetwork.connect(&served.address).await.unwrap();
        other.write_all(b"GET /healthz HTTP/1.1\r\n").await.unwrap();
        others.push(other);
    }
    for path in ["/healthz", "/readyz"] {
        assert_eq!(served.ask(&format!("GET {path}"), None).await.0, 200, "{path}");
    }
    let waiting = served.ask("GET /api/v1/topics", None);
    let leaving = async { drop(others) };
    assert_eq!(tokio::join!(waiting, leaving).0.0, 200);
    served.stop().await;
}

/// Services do this when they start together. Each change is decided once this node has read those
/// before it.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_schema_registrations_all_succeed() {
    let served = Served::start().await;
    let register = async |number: usize| {
        let schema = format!(r#"{{"type":"fixed","name":"f{number}","size":1}}"#);
        let request = format!("POST /subjects/s{number}/versions");
        served.ask(&request, Some(json!({"schema": schema}))).await
    };
    assert_eq!(register(0).await.0, 200);
    for (status, response) in join_all((1..9).map(register)).await {
        assert_eq!(status, 200, "{response}");
    }
    served.stop().await;
}

/// There are so many messages that the search needs several windows.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn newest_first_search_returns_each_match_once() {
    let served = Served::start().await;
    let topic = json!({"name": "t", "partitions": 1});
    assert_eq!(served.ask("POST /api/v1/topics", Some(topic)).await.0, 201);
    let hits = [0, 3, 60, 69, 70, 119];
    for number in 0..120 {
        let text = if hits.contains(&number) { "hit" } else { "miss" };
        let message = json!({"value": {"text": text}});
        assert_eq!(served.ask("POST /api/v1/topics/t/messages", Some(message)).await.0, 200);
    }
    for limit in [1, 3, 6, 7] {
        let request = format!("GET /api/v1/topics/t/search?query=hit&order=newest&limit={limit}");
        let response = served.ask(&request, None).await.1;
        let found = response.split("\"offset\":").skip(1);
        let found = found.map(|rest| rest.split(',').next().unwrap().parse().unwrap());
        let newest: Vec<i32> = hits.into_iter().rev().take(limit).collect();
        assert_eq!(found.collect::<Vec<i32>>(), newest, "{response}");
    }
    served.stop().await;
}

/// In a list it is cut. Alone it is returned in full, so that it can be sent again.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn long_message_is_truncated_unless_requested_alone() {
    let served = Served::start().await;
    let topic = json!({"name": "t", "partitions": 1});
    assert_eq!(served.ask("POST /api/v1/topics", Some(topic)).await.0, 201);
    let value = "é".repeat(100_000);
    let message = json!({"value": {"text": value}});
    assert_eq!(served.ask("POST /api/v1/topics/t/messages", Some(message)).await.0, 200);
    for (limit, is_whole) in [(2, false), (1, true)] {
        let request = format!("GET /api/v1/topics/t/messages?partition=0&offset=0&limit={limit}");
        let page: Value = serde_json::from_str(&served.ask(&request, None).await.1).unwrap();
        let shown = &page["messages"][0]["value"];
        assert_eq!(shown["text"].as_str() == Some(&value), is_whole, "limit={limit}");
        assert_eq!(shown["truncated_from_bytes"].is_null(), is_whole, "limit={limit}");
    }
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn produce_to_a_recreated_topic_uses_fresh_metadata() {
    let served = Served::start().await;
    let message = || json!({"value": {"text": "x"}});
    for (partitions, expected) in [(60, "\"offset\":0"), (1, "\"partition\":0,\"offset\":0")] {
        let topic = json!({"name": "t", "partitions": partitions});
        talk(
            &served,
            &[
                ("POST /api/v1/topics", topic, 201, ""),
                ("POST /api/v1/topics/t/messages", message(), 200, expected),
                ("DELETE /api/v1/topics/t", Value::Null, 204, ""),
            ],
        )
        .await;
    }
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn consumer_group_is_described_reset_and_deleted() {
    let served = Served::start().await;
    let topic = json!({"name": "t", "partitions": 1});
    assert_eq!(served.ask("POST /api/v1/topics", Some(topic)).await.0, 201);
    for _ in 0..3 {
        let message = json!({"value": {"text": "x"}});
        assert_eq!(served.ask("POST /api/v1/topics/t/messages", Some(message)).await.0, 200);
    }
    let offsets = "POST /api/v1/groups/g/offsets";
    let nothing = || Value::Null;
    talk(
        &served,
        &[
            ("GET /api/v1/groups/g", nothing(), 404, "GROUP_ID_NOT_FOUND"),
            (offsets, json!({"to": "latest"}), 400, "say in which topic"),
            (
                offsets,
                json!({"topic": "t", "to": {"offset": 1}, "dry_run": true}),
                200,
                "\"before\":null,\"after\":1",
            ),
            (offsets, json!({"topic": "t", "to": {"offset": 1}}), 200, "\"after\":1"),
            (offsets, json!({"to": {"shift": 1}}), 200, "\"before\":1,\"after\":2"),
            ("GET /api/v1/groups", nothing(), 200, "\"group_id\":\"g\",\"state\":\"Empty\""),
            ("GET /api/v1/groups/g", nothing(), 200, "\"committed\":2,\"end\":3,\"lag\":1"),
            ("GET /api/v1/topics/t/groups", nothing(), 200, "\"partitions\":1,\"lag\":1"),
            ("GET /api/v1/topics/t/transactions", nothing(), 200, "{\"transactions\":[]}"),
            ("DELETE /api/v1/groups/g", nothing(), 204, ""),
            ("DELETE /api/v1/groups/g", nothing(), 404, "GROUP_ID_NOT_FOUND"),
        ],
    )
    .await;
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cross_site_malformed_and_oversized_requests_are_refused() {
    let served = Served::start().await;
    let json = "Content-Type: application/json\r\n";
    let long = format!("{{\"name\":\"{}\"}}", "x".repeat(2 << 20));
    let console = format!("{json}X-Ottla-Console: 1\r\n");
    for (headers, body, status, says) in [
        (json, "{\"name\":\"t\"}", 403, "CROSS_SITE"),
        ("Content-Type: text/plain\r\n", "{\"name\":\"t\"}", 403, "CROSS_SITE"),
        (console.as_str(), "{\"name\":", 400, "INVALID_REQUEST"),
        (console.as_str(), "[\"t\", null, null, {}]", 400, "expected an object"),
        (console.as_str(), long.as_str(), 413, "MESSAGE_TOO_LARGE"),
    ] {
        let (found, response) = served.send("POST /api/v1/topics", headers, body).await;
        assert_eq!(found, status, "{response}");
        assert!(response.contains(says), "{response}");
    }
    assert!(!served.ask("GET /api/v1/topics", None).await.1.contains("\"t\""));
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn event_stream_starts_at_once_and_ends_on_shutdown() {
    let served = Served::start().await;
    let mut stream = TcpNetwork.connect(&served.address).await.unwrap();
    let request = format!("GET /api/v1/events HTTP/1.1\r\nHost: {}\r\n\r\n", served.address);
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut seen = Vec::new();
    let reading = async {
        while !String::from_utf8_lossy(&seen).contains("event: cluster\n") {
            assert!(stream.read_buf(&mut seen).await.unwrap() > 0, "the stream has ended");
        }
    };
    tokio::time::timeout(PATIENCE, reading).await.expect("waited for the cluster");
    served.stop().await;
    let ending = stream.read_to_end(&mut seen);
    let ended = tokio::time::timeout(PATIENCE, ending).await.expect("waited for the end");
    assert!(ended.is_ok(), "{ended:?}");
}
