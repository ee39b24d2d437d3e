//! Dialogues with a node that is a whole cluster in memory.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::time::Duration;

use serde_json::{Value, json};

use crate::tests::Served;

const JSON: &str = "Content-Type: application/vnd.kafka.json.v2+json\r\n";
const BINARY: &str = "Content-Type: application/vnd.kafka.binary.v2+json\r\n";
const PLAIN: &str = "Content-Type: application/vnd.kafka.v2+json\r\n";
const V3: &str = "Content-Type: application/json\r\n";

/// Sends the requests in turn, and compares the status and a part of the body.
async fn talk(served: &Served, dialogue: &[(&str, &str, &str, u16, &str)]) {
    for (request, headers, body, status, says) in dialogue {
        let (found, response) = served.send(request, headers, body).await;
        assert_eq!(found, *status, "{request} {body}: {response}");
        assert!(response.contains(says), "{request} {body}: {response}");
    }
}

async fn with_topic(partitions: i32) -> Served {
    let served = Served::start().await;
    let topic = json!({"name": "t", "partitions": partitions});
    assert_eq!(served.ask("POST /api/v1/topics", Some(topic)).await.0, 201);
    served
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rest_proxy_shows_topics_partitions_brokers_and_clusters() {
    let served = with_topic(2).await;
    talk(
        &served,
        &[
            ("GET /topics", "", "", 200, "[\"t\"]"),
            ("GET /topics/t", "", "", 200, "\"name\":\"t\",\"configs\":{"),
            ("GET /topics/u", "", "", 404, "{\"error_code\":40401,"),
            ("GET /topics/t/partitions", "", "", 200, "{\"partition\":1,\"leader\":1,\"replicas\":[{\"broker\":1,\"leader\":true,\"in_sync\":true}]}"),
            ("GET /topics/t/partitions/1", "", "", 200, "\"partition\":1"),
            ("GET /topics/t/partitions/2", "", "", 404, "{\"error_code\":40402,"),
            ("GET /topics/t/partitions/x", "", "", 400, "{\"error_code\":400,"),
            ("GET /topics/t/partitions/1/offsets", "", "", 200, "{\"beginning_offset\":0,\"end_offset\":0}"),
            ("GET /brokers", "", "", 200, "{\"brokers\":[1]}"),
            ("GET /topics/t/nothing", "", "", 404, "{\"error_code\":404,"),
            ("DELETE /topics/t", "", "", 405, "{\"error_code\":405,"),
            ("GET /v3/clusters", "", "", 200, "\"kind\":\"KafkaCluster\""),
            ("GET /v3/clusters/other", "", "", 404, "{\"error_code\":404,"),
        ],
    )
    .await;
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn v2_produce_returns_an_offset_or_error_per_record() {
    let served = with_topic(1).await;
    let ok = |offset: i32| {
        format!("{{\"partition\":0,\"offset\":{offset},\"error_code\":null,\"error\":null}}")
    };
    let many = format!("{{\"records\":[{}{{}}]}}", "{},".repeat(50_000));
    let huge =
        format!("{{\"records\":[{{\"value\":1}},{{\"value\":\"{}\"}}]}}", "x".repeat(2 << 20));
    let long = format!("{{\"records\":[{{\"value\":\"{}\"}}]}}", "x".repeat(4 << 20));
    let to = "POST /topics/t";
    talk(
        &served,
        &[
            (
                to,
                JSON,
                r#"{"records":[{"value":{"a": 1}},{"key":"k","value":null}]}"#,
                200,
                &format!(
                    "{{\"offsets\":[{},{}],\"key_schema_id\":null,\"value_schema_id\":null}}",
                    ok(0),
                    ok(1)
                ),
            ),
            (
                to,
                BINARY,
                r#"{"records":[{"value":"a b"},{"value":"aGk="}]}"#,
                200,
                "\"error_code\":42203",
            ),
            ("GET /topics/t/partitions/0/offsets", "", "", 200, "\"end_offset\":3"),
            (
                to,
                JSON,
                r#"{"records":[{"value":1,"partition":5},{"value":1}]}"#,
                200,
                "\"error_code\":40402",
            ),
            (to, JSON, &huge, 200, "\"error_code\":50002"),
            ("GET /topics/t/partitions/0/offsets", "", "", 200, "\"end_offset\":5"),
            ("POST /topics/t/partitions/0", JSON, r#"{"records":[{"value":1}]}"#, 200, &ok(5)),
            ("POST /topics/t/partitions/7", JSON, r#"{"records":[{"value":1}]}"#, 404, "40402"),
            (to, JSON, r#"{"records":[]}"#, 422, "no records"),
            (to, JSON, r#"{"records":[{"valeu":1}]}"#, 422, "unknown field `valeu`"),
            (to, JSON, r#"[[{"value":1}]]"#, 422, "must be a JSON object"),
            (to, JSON, r#"{"records":"#, 400, "no JSON"),
            (to, JSON, "", 400, "no JSON"),
            (to, JSON, &many, 422, "at most 50000 records"),
            (to, JSON, &long, 413, "{\"error_code\":413,"),
            (to, V3, r#"{"records":[{"value":1}]}"#, 415, "application/vnd.kafka.json.v2+json"),
            (to, "", r#"{"records":[{"value":1}]}"#, 415, "{\"error_code\":415,"),
            ("POST /topics/a%2Fb", JSON, r#"{"records":[{"value":1}]}"#, 404, "40401"),
        ],
    )
    .await;
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn v3_produce_stream_returns_one_response_per_record() {
    let served = with_topic(1).await;
    let clusters = served.send("GET /v3/clusters", "", "").await.1;
    let clusters: Value = serde_json::from_str(&clusters).unwrap();
    let id = clusters["data"][0]["cluster_id"].as_str().unwrap();
    let records = format!("POST /v3/clusters/{id}/topics/t/records");
    let body = r#"{"value":{"type":"JSON","data":{"a":1}}}
        {"value":{"type":"BINARY","data":"a b"}} {"key":{"type":"STRING","data":"k"}}
        {"value""#;
    let (status, responses) = served.send(&records, V3, body).await;
    assert_eq!(status, 200, "{responses}");
    let responses: Vec<Value> = responses
        .lines()
        .filter(|line| line.starts_with('{'))
        .map(|line| serde_json::from_str(line).unwrap())
        .collect();
    let codes: Vec<i64> = responses.iter().map(|it| it["error_code"].as_i64().unwrap()).collect();
    assert_eq!(codes, [200, 42_203, 200, 400], "{responses:?}");
    assert_eq!((&responses[0]["offset"], &responses[2]["offset"]), (&json!(0), &json!(1)));
    assert_eq!(responses[0]["value"], json!({"type": "JSON", "size": 7}));
    talk(
        &served,
        &[
            (&records, V3, r#"{"value":{"type":"JSON","data":null},"timestamp":"2024-02-29T23:59:59.007Z","headers":[{"name":"h","value":"aGk="}]}"#, 200, "\"timestamp\":\"2024-02-29T23:59:59.007Z\""),
            (&records, V3, r#"{"key":{"type":"XML","data":""}}"#, 200, "key: 'XML' is no type"),
            (&records, V3, r#"{"value":{"type":"JSON","schema_id":1,"data":""}}"#, 200, "has no schema"),
            (&records, V3, r#"{"headers":[{"name":"h","value":1}]}"#, 200, "headers: 1 is not a string"),
            (&records, V3, r#"{"timestamp":"soon"}"#, 200, "timestamp: a date"),
            (&records, V3, r#"{"records":[]}"#, 200, "unknown field `records`"),
            (&records, V3, "", 422, "{\"error_code\":42206,"),
            (&records, "", "{}", 415, "application/json"),
            ("POST /v3/clusters/other/topics/t/records", V3, "{}", 404, "/v3/clusters"),
        ],
    )
    .await;
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn consumer_instance_fetches_commits_and_seeks() {
    let served = with_topic(1).await;
    let records = "GET /consumers/g/instances/i/records?timeout=20000";
    let (offsets, positions) =
        ("POST /consumers/g/instances/i/offsets", "POST /consumers/g/instances/i/positions");
    let assign = "POST /consumers/g/instances/i/assignments";
    let at = |offset: i64| {
        format!("{{\"offsets\":[{{\"topic\":\"t\",\"partition\":0,\"offset\":{offset}}}]}}")
    };
    let partitions = r#"{"partitions":[{"topic":"t","partition":0}]}"#;
    talk(
        &served,
        &[
            ("POST /topics/t", JSON, r#"{"records":[{"value":"a"},{"key":{"b": 1},"value":2}]}"#, 200, "\"offset\":1"),
            ("GET /consumers/g/instances/i/records", "", "", 404, "{\"error_code\":40403,"),
            ("POST /consumers/g", PLAIN, r#"{"format":"json","name":"i","auto.offset.reset":"earliest","auto.commit.enable":"false"}"#, 200, "/consumers/g/instances/i\"}"),
            ("POST /consumers/g", PLAIN, r#"{"name":"i"}"#, 409, "{\"error_code\":40902,"),
            ("POST /consumers/g", PLAIN, r#"{"auto.offset.reset":"now"}"#, 422, "{\"error_code\":42204,"),
            (positions, PLAIN, &at(1), 409, "{\"error_code\":40903,"),
            ("POST /consumers/g/instances/i/subscription", PLAIN, r#"{"topics":["t"]}"#, 204, ""),
            ("GET /consumers/g/instances/i/subscription", "", "", 200, "{\"topics\":[\"t\"]}"),
            (assign, PLAIN, partitions, 409, "{\"error_code\":40903,"),
            (records, "Accept: application/vnd.kafka.binary.v2+json\r\n", "", 406, "{\"error_code\":40601,"),
            (records, "", "", 200, "[{\"topic\":\"t\",\"key\":null,\"value\":\"a\",\"partition\":0,\"offset\":0},{\"topic\":\"t\",\"key\":{\"b\":1},\"value\":2,\"partition\":0,\"offset\":1}]"),
            ("GET /consumers/g/instances/i/assignments", "", "", 200, partitions),
            (offsets, PLAIN, &at(0), 200, "[]"),
            ("GET /consumers/g/instances/i/offsets", PLAIN, partitions, 200, "\"offset\":1,"),
            (offsets, "", "", 200, "[]"),
            ("GET /consumers/g/instances/i/offsets", "", "", 200, "\"offset\":2,"),
            (positions, PLAIN, &at(1), 204, ""),
            (records, "", "", 200, "[{\"topic\":\"t\",\"key\":{\"b\":1},"),
            ("POST /consumers/g/instances/i/positions/beginning", PLAIN, partitions, 204, ""),
            (records, "", "", 200, "\"offset\":0}"),
            ("GET /consumers/g/instances/i/records?timeout=10", "", "", 200, "[]"),
            ("DELETE /consumers/g/instances/i/subscription", "", "", 204, ""),
            (assign, PLAIN, r#"{"partitions":[{"topic":"t","partition":3}]}"#, 404, "40402"),
            (assign, PLAIN, partitions, 204, ""),
            ("POST /consumers/g/instances/i/positions/beginning", PLAIN, partitions, 204, ""),
            ("GET /consumers/g/instances/i/records?max_bytes=1&timeout=20000", "", "", 200, "\"offset\":0}]"),
            ("DELETE /consumers/g/instances/i", "", "", 204, ""),
            ("DELETE /consumers/g/instances/i", "", "", 404, "{\"error_code\":40403,"),
        ],
    )
    .await;
    served.stop().await;
}

/// The next request begins with the record that cannot be shown, and tells how to skip it.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn consumer_instance_can_seek_past_a_record_that_is_not_json() {
    let served = with_topic(1).await;
    let records = "GET /consumers/g/instances/i/records?timeout=20000";
    talk(
        &served,
        &[
            (
                "POST /topics/t",
                BINARY,
                r#"{"records":[{"value":"MQ=="},{"value":"/w=="},{"value":"Mg=="}]}"#,
                200,
                "\"offset\":2",
            ),
            (
                "POST /consumers/g",
                PLAIN,
                r#"{"format":"json","name":"i","auto.offset.reset":"earliest"}"#,
                200,
                "base_uri",
            ),
            (
                "POST /consumers/g/instances/i/subscription",
                PLAIN,
                r#"{"topic_pattern":"t|u"}"#,
                204,
                "",
            ),
            (records, "", "", 200, "\"value\":1,\"partition\":0,\"offset\":0}]"),
            (records, "", "", 408, "set the position to 2 to skip it"),
            (
                "POST /consumers/g/instances/i/positions",
                PLAIN,
                r#"{"offsets":[{"topic":"t","partition":0,"offset":2}]}"#,
                204,
                "",
            ),
            (records, "", "", 200, "[{\"topic\":\"t\",\"key\":null,\"value\":2,"),
            ("DELETE /consumers/g/instances/i", "", "", 204, ""),
            // What an instance has returned counts as handled when it is deleted.
            ("POST /consumers/g", PLAIN, r#"{"name":"j"}"#, 200, "base_uri"),
            ("GET /consumers/g/instances/j/offsets", "", "", 200, "\"offset\":3,"),
        ],
    )
    .await;
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn records_with_a_schema_are_produced_and_consumed_as_json() {
    let served = with_topic(1).await;
    let clusters = served.send("GET /v3/clusters", "", "").await.1;
    let clusters: Value = serde_json::from_str(&clusters).unwrap();
    let id = clusters["data"][0]["cluster_id"].as_str().unwrap();
    let stream = format!("POST /v3/clusters/{id}/topics/t/records");
    let avro = "Content-Type: application/vnd.kafka.avro.v2+json\r\n";
    let protobuf = "Content-Type: application/vnd.kafka.protobuf.v2+json\r\n";
    let schema =
        r#""{\"type\":\"record\",\"name\":\"R\",\"fields\":[{\"name\":\"a\",\"type\":\"int\"}]}""#;
    let message = r#""syntax = \"proto3\"; message M { int32 a = 1; }""#;
    let records = "GET /consumers/g/instances/i/records?timeout=20000";
    talk(
        &served,
        &[
            ("POST /topics/t", avro, &format!(r#"{{"value_schema":{schema},"records":[{{"value":{{"a":1}}}}]}}"#), 200, "\"offset\":0,\"error_code\":null,\"error\":null}],\"key_schema_id\":null,\"value_schema_id\":1"),
            ("GET /subjects", "", "", 200, "[\"t-value\"]"),
            ("POST /topics/t", avro, r#"{"value_schema_id":1,"records":[{"value":{"b":1}},{"key":1},{"value":{"a":2}}]}"#, 200, "\"error_code\":42203"),
            ("POST /topics/t", avro, r#"{"records":[{"key":1}]}"#, 200, "\"error_code\":42201"),
            ("POST /topics/t", avro, r#"{"value_schema_id":9,"records":[{"value":1}]}"#, 422, "\"error_code\":42205"),
            ("POST /topics/t", avro, r#"{"value_schema":"{","records":[{"value":1}]}"#, 422, "\"error_code\":42205"),
            (&stream, V3, r#"{"value":{"data":{"a":3}}}"#, 200, "\"value\":{\"type\":\"AVRO\",\"subject\":\"t-value\",\"schema_id\":1,\"schema_version\":1,\"size\":6}"),
            ("POST /topics/u", protobuf, &format!(r#"{{"value_schema":{message},"records":[{{"value":{{"a":4}}}}]}}"#), 200, "\"value_schema_id\":2"),
            ("POST /consumers/g", PLAIN, r#"{"format":"avro","name":"i","auto.offset.reset":"earliest"}"#, 200, "base_uri"),
            ("POST /consumers/g/instances/i/assignments", PLAIN, r#"{"partitions":[{"topic":"t","partition":0},{"topic":"u","partition":0}]}"#, 204, ""),
            (records, "", "", 200, "\"value\":{\"a\":1},\"partition\":0,\"offset\":0},{\"topic\":\"t\",\"key\":null,\"value\":{\"a\":2}"),
        ],
    )
    .await;
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cross_site_requests_to_the_rest_proxy_are_refused() {
    let served = with_topic(1).await;
    let body = r#"{"records":[{"value":1}]}"#;
    let with = |header: &str| format!("{JSON}{header}\r\n");
    let own = with(&format!("Origin: http://{}", served.address));
    talk(
        &served,
        &[
            (
                "POST /topics/t",
                &with("Origin: http://evil.example.org"),
                body,
                403,
                "{\"error_code\":40301,",
            ),
            ("POST /topics/t", &with("Origin: null"), body, 403, "40301"),
            ("POST /topics/t", &with("Sec-Fetch-Site: cross-site"), body, 403, "40301"),
            ("GET /topics", "Sec-Fetch-Site: same-site\r\n", "", 403, "40301"),
            ("POST /topics/t", "Content-Type: text/plain\r\n", body, 415, "415"),
            ("POST /consumers/g", "Content-Type: text/plain\r\n", "{}", 415, "415"),
            ("POST /topics/t", &own, body, 200, "\"offset\":0"),
        ],
    )
    .await;
    served.stop().await;
}

const INSTANCE: &str = "/consumers/g/instances/i";
const FIRST_PARTITION: &str = r#"{"partitions":[{"topic":"t","partition":0}]}"#;

/// An instance with these settings, to which partition 0 of two is assigned. One record is produced there afterwards.
async fn with_assigned_instance(settings: &str) -> Served {
    let served = with_topic(2).await;
    let settings = format!(r#"{{"format":"json","name":"i",{settings}}}"#);
    let dialogue = [
        ("POST /consumers/g", PLAIN, &*settings, 200, "base_uri"),
        (&format!("POST {INSTANCE}/assignments"), PLAIN, FIRST_PARTITION, 204, ""),
        ("POST /topics/t/partitions/0", JSON, r#"{"records":[{"value":1}]}"#, 200, "\"offset\":0"),
    ];
    talk(&served, &dialogue).await;
    served
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn consumer_instance_commits_no_record_of_a_response_that_is_not_sent_yet() {
    for (method, path, status) in
        [("POST", "/offsets", 200), ("DELETE", "/subscription", 204), ("DELETE", "", 204)]
    {
        let served =
            with_assigned_instance(r#""auto.offset.reset":"earliest","fetch.min.bytes":9999"#)
                .await;
        let records = format!("GET {INSTANCE}/records?timeout=30000");
        let mut waiting = Box::pin(served.send(&records, "", ""));
        assert!(tokio::time::timeout(Duration::from_millis(500), &mut waiting).await.is_err());
        let dialogue = [
            (&*format!("{method} {INSTANCE}{path}"), "", "", status, ""),
            (
                "POST /consumers/g",
                PLAIN,
                r#"{"name":"next","auto.offset.reset":"earliest"}"#,
                200,
                "",
            ),
            ("POST /consumers/g/instances/next/assignments", PLAIN, FIRST_PARTITION, 204, ""),
            ("GET /consumers/g/instances/next/records?timeout=20000", "", "", 200, "\"offset\":0"),
        ];
        talk(&served, &dialogue).await;
        if path == "/offsets" {
            let sent = tokio::time::timeout(Duration::from_secs(20), &mut waiting).await;
            assert!(sent.expect("it waits for no minimum any more").1.contains("\"offset\":0"));
        }
        drop(waiting);
        served.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn consumer_instance_skips_nothing_in_a_partition_that_stays_assigned() {
    let served = with_assigned_instance(r#""auto.offset.reset":"latest""#).await;
    let both = r#"{"partitions":[{"topic":"t","partition":0},{"topic":"t","partition":1}]}"#;
    let dialogue = [
        (&*format!("POST {INSTANCE}/assignments"), PLAIN, both, 204, ""),
        (&format!("GET {INSTANCE}/records?timeout=20000"), "", "", 200, "\"offset\":0"),
    ];
    talk(&served, &dialogue).await;
    served.stop().await;
}
