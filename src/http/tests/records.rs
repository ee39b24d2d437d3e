//! Tests the order of a search over many partitions, and records with schemas.

use super::*;
use ottla_security::acl::{Operation, ResourceType};

impl Served {
    async fn create(&self, name: &str, partitions: i32) {
        let topic =
            json!({"name": name, "partitions": partitions, "configs": {"retention.ms": "-1"}});
        assert_eq!(self.ask("POST /api/v1/topics", Some(topic)).await.0, 201);
    }

    async fn import(&self, topic: &str, lines: impl Iterator<Item = Value>) {
        let file: String = lines.map(|line| format!("{line}\n")).collect();
        let request = format!("POST /api/v1/topics/{topic}/import");
        let (status, response) = self.send(&request, "X-Ottla-Console: 1\r\n", &file).await;
        assert_eq!(status, 200, "{response}");
    }

    async fn matches(&self, topic: &str, query: &str) -> Vec<Value> {
        let response =
            self.exchange(&format!("GET /api/v1/topics/{topic}/search?{query}"), "", "").await;
        let response = String::from_utf8(response).unwrap();
        assert!(response.contains("event: done"), "{response}");
        let events = response.split("event: match\ndata: ").skip(1);
        events.map(|event| serde_json::from_str(event.lines().next().unwrap()).unwrap()).collect()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn search_gives_the_newest_or_oldest_matches_whichever_partition_has_them() {
    let served = Served::start().await;
    served.create("t", 12).await;
    // The first and the last partition have both ends of time. Every third record matches.
    let partition = |time: i64| {
        if time < 300 {
            11
        } else if time >= 2_700 {
            0
        } else {
            time / 3 % 12
        }
    };
    let lines = (0..3_000).map(|time| {
        let text = if time % 3 == 0 { "tea" } else { "coffee" };
        // One clock is wrong.
        let timestamp_ms = if time == 2_950 { 0 } else { time };
        json!({"partition": partition(time), "timestamp_ms": timestamp_ms, "value": {"text": text}})
    });
    served.import("t", lines).await;
    let all = || (0..1_000).map(|it| it * 3);
    for (query, expected) in [
        ("order=newest&limit=150", all().rev().take(150).collect::<Vec<i64>>()),
        ("order=oldest&limit=150", all().take(150).collect()),
        ("order=newest&limit=1000", all().rev().collect()),
        ("partition=11&offset=10&limit=2", vec![12, 15]),
        ("from_ms=2990", vec![2_991, 2_994, 2_997]),
    ] {
        let found = served.matches("t", &format!("query=tea&{query}")).await;
        assert_eq!(
            found.iter().map(|it| it["timestamp_ms"].as_i64().unwrap()).collect::<Vec<_>>(),
            expected,
            "{query}"
        );
    }
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn typed_value_is_stored_shown_and_found_by_its_schema() {
    let served = Served::start().await;
    served.create("t", 1).await;
    let amount = json!({"type": "bytes", "logicalType": "decimal", "precision": 8, "scale": 2});
    let row = json!({"type": "record", "name": "Row", "fields": [{"name": "amount", "type": amount}, {"name": "note", "type": "string"}]});
    let schema = json!({"type": "record", "name": "Change", "namespace": "shop", "fields": [{"name": "after", "type": ["null", row]}]});
    let schema = json!({"schema": schema.to_string()});
    let typed = |amount: &str, note: &str| json!({"value": {"encode": {"schema_id": 1, "json": json!({"after": {"amount": amount, "note": note}}).to_string()}}});
    let (write, read) = ("POST /api/v1/topics/t/messages", "GET /api/v1/topics/t/messages");
    talk(
        &served,
        &[
            ("POST /subjects/archive/versions", schema.clone(), 200, "\"id\":1"),
            ("POST /subjects/t-value/versions", schema, 200, "\"id\":1"),
            (write, typed("19.999", ""), 400, "field `after.amount`"),
            (write, typed("19.99", "small"), 200, "\"offset\":0"),
            (read, Value::Null, 200, r#"{\"after\":{\"amount\":\"19.99\",\"note\":\"small\"}}","schema_id":1,"subject":"t-value""#),
            (read, Value::Null, 200, r#"{\"shop.Row\":{\"amount\":\"\\u0007Ï\""#),
            (write, typed("1", &format!("{} needle", "x".repeat(80_000))), 200, "\"offset\":1"),
            (read, Value::Null, 200, r#""decoded_beginning":{"json":"{\"after\":{\"amount\":\"1.00\""#),
            ("GET /api/v1/topics/t/messages/0/1/value?readable=true", Value::Null, 200, "x needle\"}}"),
            ("GET /api/v1/topics/t/search?json_path=a[1:2]", Value::Null, 400, "not supported"),
        ],
    )
    .await;
    for query in
        ["query=19.99&json_path=after.amount", "query=small&json_path=after[%22shop.Row%22].note"]
    {
        assert_eq!(served.matches("t", query).await.len(), 1, "{query}");
    }
    let far = served.matches("t", "query=needle").await;
    assert!(far[0]["excerpt"]["text"].as_str().unwrap().ends_with("x needle\"}}"), "{far:?}");
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn refusal_of_a_typed_value_names_the_schemas_fields_only_to_a_writer() {
    let served = Served::start_with(users::RESTRICTED).await;
    served.with_user("root", &[(Operation::All, ResourceType::Topic, "*")]).await;
    served.with_user("reader", &[(Operation::Read, ResourceType::Topic, "t")]).await;
    let topic = json!({"name": "t", "partitions": 1});
    assert_eq!(served.send_as("root", "POST /api/v1/topics", &topic).await.0, 201);
    let schema =
        json!({"type": "record", "name": "Pay", "fields": [{"name": "salary", "type": "int"}]});
    let schema = json!({"schema": schema.to_string()});
    assert_eq!(served.send_as("root", "POST /subjects/hr/versions", &schema).await.0, 200);
    let record = json!({"value": {"encode": {"schema_id": 1, "json": "{}"}}});
    let redrive = json!({"letter": "0:0", "record": record});
    for (user, request, body, is_named) in [
        ("root", "POST /api/v1/topics/t/messages", &record, true),
        ("reader", "POST /api/v1/topics/t/messages", &record, false),
        ("reader", "POST /api/v1/queues/g/redrive", &redrive, false),
    ] {
        let (status, response) = served.send_as(user, request, body).await;
        assert_eq!(response.contains("salary"), is_named, "{user} {request}: {response}");
        assert_eq!(status, if is_named { 400 } else { 403 }, "{response}");
    }
    served.stop().await;
}
