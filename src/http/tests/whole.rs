//! Tests operations on whole topics (emptying, copying, exporting), and reading a whole message.

use super::*;

impl Served {
    /// Creates a topic with a message in partition 0 for each of `values`. The keys are their
    /// numbers.
    async fn with_topic(&self, name: &str, partitions: i32, values: &[Value]) {
        let topic = json!({"name": name, "partitions": partitions});
        assert_eq!(self.ask("POST /api/v1/topics", Some(topic)).await.0, 201);
        for (number, value) in values.iter().enumerate() {
            let key = json!({"text": number.to_string()});
            let message = json!({
                "partition": 0, "key": key, "value": value, "headers": [["trace", {"base64": "/wA="}]],
            });
            let request = format!("POST /api/v1/topics/{name}/messages");
            let (status, response) = self.ask(&request, Some(message)).await;
            assert_eq!(status, 200, "{response}");
        }
    }

    async fn json(&self, request: &str) -> Value {
        let (status, response) = self.ask(request, None).await;
        assert_eq!(status, 200, "{request}: {response}");
        serde_json::from_str(&response).expect(&response)
    }
}

fn text(text: &str) -> Value {
    json!({"text": text})
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn purge_empties_a_topic_but_refuses_a_compacted_one() {
    let served = Served::start().await;
    served.with_topic("t", 2, &[text("a"), text("b")]).await;
    let compacted = json!({"name": "c", "partitions": 1, "configs": {"cleanup.policy": "compact"}});
    let nothing = Value::Null;
    let purge = "POST /api/v1/topics/t/purge";
    talk(
        &served,
        &[
            (purge, json!({"partitions": []}), 400, "null for all"),
            (purge, json!({"partitions": [7]}), 404, "has no partition 7"),
            ("POST /api/v1/topics/none/purge", json!({}), 404, "UNKNOWN_TOPIC_OR_PARTITION"),
            (
                purge,
                json!({"partitions": [1]}),
                200,
                "[{\"partition\":1,\"start_offset\":0,\"error\":null}]",
            ),
            ("GET /api/v1/topics/t/messages", nothing.clone(), 200, "\"offset\":1"),
            (purge, json!({"partitions": null}), 200, "\"partition\":0,\"start_offset\":2"),
            ("GET /api/v1/topics/t/messages", nothing, 200, "\"messages\":[]"),
            ("POST /api/v1/topics", compacted, 201, ""),
            ("POST /api/v1/topics/c/purge", json!({}), 403, "'c' is compacted"),
        ],
    )
    .await;
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_topic_is_copied_with_its_messages_and_its_configuration() {
    let served = Served::start().await;
    served.with_topic("old", 3, &[text("a"), Value::Null, json!({"base64": "/wA="})]).await;
    let configs = json!({"set": {
        "cleanup.policy": "compact", "retention.ms": "1", "message.timestamp.type": "LogAppendTime",
    }});
    let (nothing, copies) = (|| Value::Null, "POST /api/v1/copies");
    talk(
        &served,
        &[
            ("PATCH /api/v1/topics/old/configs", configs, 200, ""),
            (copies, json!({"from": "none", "to": "x"}), 404, "UNKNOWN_TOPIC_OR_PARTITION"),
            (copies, json!({"from": "old", "to": "old"}), 409, "TOPIC_ALREADY_EXISTS"),
            (copies, json!({"from": "old", "to": "empty"}), 201, "\"copy\":null"),
            ("GET /api/v1/topics/empty/messages", nothing(), 200, "\"messages\":[]"),
            (copies, json!({"from": "old", "to": "new", "records": true}), 201, "\"state\":"),
            ("GET /api/v1/copies/old", nothing(), 200, "{\"copy\":null}"),
            ("DELETE /api/v1/copies/old", nothing(), 404, "nothing is being copied"),
        ],
    )
    .await;
    let copying = async {
        loop {
            let copy = served.json("GET /api/v1/copies/new").await["copy"].take();
            if copy["state"] != "running" {
                break copy;
            }
        }
    };
    let copy = tokio::time::timeout(PATIENCE, copying).await.expect("waited for the copy");
    assert_eq!((&copy["state"], &copy["records"]), (&json!("done"), &json!(3)), "{copy}");

    let messages_of = async |topic: &str| {
        served.json(&format!("GET /api/v1/topics/{topic}/messages")).await["messages"].take()
    };
    let (old, new) = (messages_of("old").await, messages_of("new").await);
    assert_eq!(old.as_array().unwrap().len(), 3);
    assert_eq!(old, new);
    let set = async |topic: &str| {
        let configs = served.json(&format!("GET /api/v1/topics/{topic}")).await["configs"].take();
        let configs = configs.as_array().unwrap().clone();
        configs.into_iter().filter(|it| it["source"] == "topic").collect::<Vec<Value>>()
    };
    let own = set("old").await;
    assert_eq!(own.len(), 3);
    assert_eq!((set("new").await, set("empty").await), (own.clone(), own));
    let groups = served.ask("GET /api/v1/groups", None).await.1;
    assert!(!groups.contains("ottla-copy"), "the trace of a copy that has ended: {groups}");
    served.stop().await;
}

/// The state after the copying node has died: only the consumer group with its progress is left.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn interrupted_topic_copy_is_reported_as_cut_off() {
    let served = Served::start().await;
    served.with_topic("old", 1, &[text("a"), text("b"), text("c")]).await;
    served.with_topic("new", 1, &[text("a")]).await;
    let trace = json!({"topic": "old", "to": {"offset": 1}});
    talk(
        &served,
        &[
            ("POST /api/v1/groups/ottla-copy-by-1-to-new/offsets", trace, 200, ""),
            ("GET /api/v1/copies/new", Value::Null, 200, "\"state\":\"cut_off\""),
            ("GET /api/v1/copies/new", Value::Null, 200, "\"from\":\"old\""),
            ("GET /api/v1/copies/new", Value::Null, 200, "\"left_offsets\":2"),
            ("DELETE /api/v1/copies/new", Value::Null, 204, ""),
            ("GET /api/v1/copies/new", Value::Null, 200, "{\"copy\":null}"),
        ],
    )
    .await;
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn messages_are_exported_whole_and_in_their_order() {
    let served = Served::start().await;
    let long = format!("{}needle", "x".repeat(200_000));
    let values = [text("=1+1"), json!({"base64": "/wA="}), Value::Null, text(&long)];
    served.with_topic("t", 2, &values).await;
    let export = "GET /api/v1/topics/t/export?format";
    for (query, status, keys, says) in [
        ("=jsonl", 200, "3210", "\"value\":null"),
        ("=jsonl&from=start", 200, "0123", "{\"base64\":\"/wA=\"}"),
        ("=jsonl&from=start&limit=2", 200, "01", "application/jsonl"),
        ("=jsonl&partition=0&offset=3", 200, "3", "needle"),
        ("=jsonl&partition=1", 200, "", "filename=\"t.jsonl\""),
        ("=jsonl&query=NEEDLE", 200, "3", &long),
        ("=jsonl&query=NEEDLE&limit=5", 200, "3", &long),
        ("=jsonl&query=NEEDLE&case=exact", 200, "", ""),
        ("=csv&from=start&limit=1", 200, "", "\u{feff}partition,offset,timestamp,key,"),
        ("=csv&from=start", 200, "", "Z,0,text,'=1+1,text,"),
        ("=csv&from=start&separator=semicolon", 200, "", ";1;text;/wA=;base64;"),
        ("=csv&from=start", 200, "", ",2,text,,null,"),
        ("=xls", 400, "", "unknown variant"),
        ("=jsonl&offset=1", 400, "", "say which"),
        ("=jsonl&partition=9", 404, "", "has no partition 9"),
    ] {
        let response = served.exchange(&format!("{export}{query}"), "", "").await;
        let response = String::from_utf8(response).unwrap();
        assert!(response.starts_with(&format!("HTTP/1.1 {status}")), "{query}: {response:.999}");
        assert!(response.contains(says), "{query}: {response:.999}");
        let lines = response.lines().filter(|line| line.starts_with("{\"partition\""));
        let found: String = lines
            .map(|line| serde_json::from_str::<Value>(line).unwrap())
            .map(|message| message["key"]["text"].as_str().unwrap().to_owned())
            .collect();
        assert_eq!(found, keys, "{query}");
        // A file that was cut off has no final chunk.
        assert!(status != 200 || response.ends_with("\r\n0\r\n\r\n"), "{query}: {response:.999}");
    }
    let packed = "Accept-Encoding: gzip\r\n";
    let packed = served.exchange(&format!("{export}=csv"), packed, "").await;
    assert!(packed.ends_with(b"\r\n0\r\n\r\n"), "a packed file was broken off");
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn long_message_is_searched_and_downloaded_in_full() {
    let served = Served::start().await;
    let long = format!("{}Needle here", "é".repeat(500_000));
    served.with_topic("t", 1, &[text("short needle"), text(&long), Value::Null]).await;
    let value = |offset: i32| format!("GET /api/v1/topics/t/messages/0/{offset}/value");
    talk(
        &served,
        &[
            (&value(0), Value::Null, 200, "short needle"),
            (&value(1), Value::Null, 200, &long),
            (&value(2), Value::Null, 404, "the value of this message is null"),
            (&value(3), Value::Null, 404, "no message at offset 3"),
            (&value(-1), Value::Null, 404, "no message at offset -1"),
            ("GET /api/v1/topics/t/messages/7/0/value", Value::Null, 404, "no partition 7"),
            ("GET /api/v1/topics/t/messages/0/1/key", Value::Null, 200, "1"),
            ("GET /api/v1/topics/t/search?query=needle", Value::Null, 200, "éNeedle here\"}"),
        ],
    )
    .await;
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn dynamic_broker_configs_are_set_and_deleted() {
    let served = Served::start().await;
    let set = |value: &str| json!({"set": {"max.connections": value}});
    let (one, all) = ("PATCH /api/v1/brokers/1/configs", "PATCH /api/v1/brokers/configs");
    talk(
        &served,
        &[
            (all, set("77"), 200, "\"value\":\"77\",\"source\":\"broker_default\""),
            (one, set("78"), 200, "\"value\":\"78\",\"source\":\"broker\""),
            ("GET /api/v1/brokers/configs", Value::Null, 200, "\"value\":\"77\""),
            (one, json!({"delete": ["max.connections"]}), 200, "\"value\":\"77\""),
            (one, set("many"), 400, "max.connections"),
            (one, json!({"set": {"node.id": "5"}}), 400, "node.id"),
            ("PATCH /api/v1/brokers/9/configs", set("1"), 404, "BROKER_ID_NOT_REGISTERED"),
        ],
    )
    .await;
    served.stop().await;
}

/// Programs that generate clients from the description follow its references.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn openapi_document_has_no_dangling_references() {
    let served = Served::start().await;
    let text = served.ask("GET /openapi.json", None).await.1;
    let document: Value = serde_json::from_str(&text).unwrap();
    let references = text.split("\"$ref\":\"#").skip(1).map(|rest| rest.split('"').next().unwrap());
    let references: Vec<&str> = references.collect();
    assert!(references.len() > 10, "{references:?}");
    for reference in references {
        assert!(document.pointer(reference).is_some(), "{reference}");
    }
    served.stop().await;
}
