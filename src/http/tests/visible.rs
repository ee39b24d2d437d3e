//! Tests that no route shows a topic, a group or a transactional id that its user may not describe.

use super::queues::{JSON, Worker};
use super::revoking::{Open, post_as_root, with_root};
use super::users::signed_in;
use super::*;
use ottla_protocol::messages::find_coordinator::FindCoordinatorRequest;
use ottla_protocol::messages::init_producer_id::InitProducerIdRequest;
use ottla_security::acl::{Acl, Operation, Permission, ResourceType};

const KINDS: [ResourceType; 3] =
    [ResourceType::Topic, ResourceType::Group, ResourceType::TransactionalId];

/// Starts a node on which the topics `t` and `hush` are read by open and by hidden groups.
async fn with_secrets() -> Served {
    let served = with_root().await;
    let root = Worker(&served, format!("{JSON}{}", signed_in("root", "secret")));
    let late = json!({"headers": [["ottla.delay.ms", {"text": "3600000"}]]});
    root.with_queue(&[json!({})], &[("errors.deadletterqueue.topic.name", "dlq.hush")]).await;
    root.fetch("").await;
    let reset = |topic| json!({"topic": topic, "to": "earliest"});
    for (path, body) in [
        ("topics", json!({"name": "hush", "partitions": 1})),
        ("topics", json!({"name": "dlq.hush", "partitions": 1})),
        ("topics/hush/messages", late),
        ("topics/hush/messages", json!({})),
        ("groups/readers/offsets", reset("t")),
        ("groups/readers/offsets", reset("hush")),
        ("groups/hush/offsets", reset("t")),
        ("copies", json!({"from": "hush", "to": "copy", "records": true})),
    ] {
        post_as_root(&served, path, &body).await;
    }
    for queue in ["g/hush", "hush-queue/t"] {
        let (status, response) =
            root.post(&format!("/queues/{queue}/fetch?timeout=1000"), "").await;
        assert_eq!(status, 200, "{response}");
    }
    let headers =
        format!("{}Content-Type: application/vnd.kafka.v2+json\r\n", signed_in("root", "secret"));
    for (path, body) in [
        ("readers", r#"{"name": "0"}"#),
        (
            "readers/instances/0/assignments",
            r#"{"partitions": [{"topic": "hush", "partition": 0}]}"#,
        ),
    ] {
        let (status, response) =
            served.send(&format!("POST /consumers/{path}"), &headers, body).await;
        assert!(status < 300, "{response}");
    }
    // The second producer of an id interrupts the first.
    let connection = served.broker.connect().await;
    let find = FindCoordinatorRequest {
        key_type: 1,
        coordinator_keys: vec!["hush".into()],
        ..Default::default()
    };
    let init = InitProducerIdRequest {
        transactional_id: Some("hush".into()),
        transaction_timeout_ms: 60_000,
        ..Default::default()
    };
    let interrupted = async {
        while connection.call(&init).await.unwrap().producer_epoch < 2 {
            connection.call(&find).await.unwrap();
        }
    };
    tokio::time::timeout(PATIENCE, interrupted).await.expect("a transaction coordinator");
    served
}

/// Fills the parameters of a path in every way that matters.
fn filled(path: &str) -> Vec<String> {
    let Some((before, rest)) = path.split_once('{') else { return vec![path.to_owned()] };
    let (name, after) = rest.split_once('}').unwrap();
    let values: &[&str] = match name {
        "id" if before.contains("broker") => &["1"],
        "id" | "group" => &["g", "readers", "hush", "hush-queue"],
        "name" | "topic" | "to" => &["t", "hush", "copy"],
        "letter" => &["0:0"],
        "part" => &["value"],
        _ => &["0"],
    };
    values.iter().flat_map(|value| filled(&format!("{before}{value}{after}"))).collect()
}

/// Returns the status and the response; of a stream without end, its first event.
async fn get(served: &Served, user: &str, path: &str) -> (u16, String) {
    if !path.ends_with("/tail") && !path.ends_with("/events") {
        return served.send_as(user, &format!("GET {path}"), &Value::Null).await;
    }
    let mut open = Open::begin(served, user, &format!("GET {path}"), "").await;
    let mut text = open.until("\r\n\r\n").await;
    if path.ends_with("/events") {
        text = open.until("\n\n").await;
    }
    (text[9..12].parse().unwrap(), text)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_get_route_shows_a_name_that_is_denied() {
    let served = with_secrets().await;
    let cluster = (Operation::Describe, ResourceType::Cluster, Acl::CLUSTER);
    served.with_user("ada", &[cluster]).await;
    served.with_user("ada", &KINDS.map(|kind| (Operation::All, kind, Acl::ANY))).await;
    // Who may read the audit log reads every name in it.
    for name in ["hush", "hush-queue", "dlq.hush", "__ottla_audit"] {
        let denied = KINDS.map(|kind| (Operation::All, kind, name));
        served.with_acls("ada", Permission::Deny, &denied).await;
    }
    let document = get(&served, "ada", "/openapi.json").await.1;
    let document: Value = serde_json::from_str(&document).unwrap();
    let paths = document["paths"].as_object().unwrap().iter();
    let paths = paths.filter(|(_, it)| it["get"].is_object());
    let mut wrong = Vec::new();
    for path in paths.flat_map(|(path, _)| filled(path)) {
        let query = match path.rsplit('/').next() {
            Some("export") => "?format=csv",
            Some("search") => "?query=x",
            _ if path.contains("/plans/topics/") => "?replicas=1",
            _ => "",
        };
        let (status, response) = get(&served, "ada", &format!("{path}{query}")).await;
        let is_right = match path.contains("hush") {
            true => status == 403,
            // Records are refused with the name of the missing right.
            false if path.ends_with("/records") => !response.contains("offset"),
            false => !response.contains("hush"),
        };
        if !is_right {
            wrong.push(format!("{path}: {status} {response:.300}"));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
    // There was something to hide, and the rest is still shown.
    for (path, open) in [
        ("/metrics", r#"topic="t""#),
        ("/metrics/jmx", r#"topic="t""#),
        ("/topics", "copy"),
        ("/api/v1/topics", "copy"),
        ("/api/v1/groups", "readers"),
        ("/api/v1/groups/readers", r#""topic":"t""#),
        ("/api/v1/topics/t/groups", "readers"),
        ("/api/v1/queues", r#""group_id":"g""#),
        ("/api/v1/queues/g", r#""topic":"t""#),
        ("/api/v1/copies/copy", "null"),
        ("/api/v1/timeline", "copy"),
        ("/api/v1/transactions/interruptions", "[]"),
    ] {
        let (all, some) = (get(&served, "root", path).await.1, get(&served, "ada", path).await.1);
        assert!(all.contains("hush") && some.contains(open), "{path}: {all}\n{some}");
    }
    let mut events = Open::begin(&served, "ada", "GET /api/v1/events", "").await;
    events.until("event: cluster").await;
    post_as_root(&served, "topics/hush/partitions", &json!({"total": 2})).await;
    post_as_root(&served, "topics", &json!({"name": "sentinel"})).await;
    let events = events.until("sentinel").await;
    assert!(!events.contains("hush"), "{events}");
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn broker_configs_and_schemas_need_the_acls_of_a_kafka_client() {
    let served = with_root().await;
    post_as_root(&served, "topics", &json!({"name": "t"})).await;
    let cluster = |operation| (operation, ResourceType::Cluster, Acl::CLUSTER);
    let read = |topic| (Operation::Read, ResourceType::Topic, topic);
    served.with_user("ada", &[cluster(Operation::Describe), read("t")]).await;
    let paths = ["brokers/configs", "brokers/1/configs", "topics/t/schemas"];
    let lacking =
        ["DescribeConfigs on the Cluster"; 2].into_iter().chain(["Read on the Topic _schemas"]);
    for (path, lacking) in paths.iter().zip(lacking) {
        let (status, response) = get(&served, "ada", &format!("/api/v1/{path}")).await;
        assert!(status == 403 && response.contains(lacking), "{path}: {status} {response}");
    }
    served.with_user("ada", &[cluster(Operation::DescribeConfigs), read("_schemas")]).await;
    for path in paths {
        assert_eq!(get(&served, "ada", &format!("/api/v1/{path}")).await.0, 200, "{path}");
    }
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn timeline_shows_values_only_with_describe_configs_on_their_resource() {
    let served = with_root().await;
    post_as_root(&served, "topics", &json!({"name": "t"})).await;
    let root = format!(
        "{}X-Ottla-Console: 1\r\nContent-Type: application/json\r\n",
        signed_in("root", "secret")
    );
    for (whose, change) in [
        ("brokers", json!({"set": {"max.connections": "765432"}})),
        ("topics/t", json!({"set": {"retention.ms": "987654"}})),
    ] {
        let request = format!("PATCH /api/v1/{whose}/configs");
        assert_eq!(served.send(&request, &root, &change.to_string()).await.0, 200);
    }
    let (cluster, topic) = ((ResourceType::Cluster, Acl::CLUSTER), (ResourceType::Topic, "t"));
    served.with_user("ada", &[(Operation::Describe, cluster.0, cluster.1)]).await;
    for (operation, (kind, name), expected) in [
        (Operation::Describe, topic, ["(hidden)", "(hidden)"]),
        (Operation::DescribeConfigs, topic, ["(hidden)", "987654"]),
        (Operation::DescribeConfigs, cluster, ["765432", "987654"]),
    ] {
        served.with_user("ada", &[(operation, kind, name)]).await;
        let (_, shown) = get(&served, "ada", "/api/v1/timeline").await;
        for (key, value) in ["max.connections", "retention.ms"].iter().zip(expected) {
            assert!(shown.contains(&format!("{key} default → {value}")), "{key} {value}: {shown}");
        }
    }
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn describe_on_the_cluster_shows_no_topic_and_describe_on_a_topic_no_configs() {
    let served = with_root().await;
    post_as_root(&served, "topics", &json!({"name": "t"})).await;
    served.with_user("ada", &[(Operation::Describe, ResourceType::Cluster, Acl::CLUSTER)]).await;
    assert_eq!(get(&served, "ada", "/topics").await, (200, "[]".to_owned()));
    assert_eq!(get(&served, "ada", "/api/v1/topics/t").await.0, 403);
    // A scraper needs no right on topics.
    post_as_root(&served, "topics/t/messages", &json!({})).await;
    assert!(get(&served, "ada", "/metrics").await.1.contains(r#"topic="t""#));
    for (operation, has_configs) in
        [(Operation::Describe, false), (Operation::DescribeConfigs, true)]
    {
        served.with_user("ada", &[(operation, ResourceType::Topic, "t")]).await;
        for path in ["/topics/t", "/api/v1/topics/t"] {
            let (status, response) = get(&served, "ada", path).await;
            assert_eq!((status, response.contains("retention.ms")), (200, has_configs), "{path}");
        }
    }
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stream_has_no_timeline_without_describe_on_the_cluster() {
    let served = with_root().await;
    served.with_user("ada", &[(Operation::All, ResourceType::Topic, Acl::ANY)]).await;
    // It would count as a topic, from some moment on.
    served
        .with_acls(
            "ada",
            Permission::Deny,
            &[(Operation::All, ResourceType::Topic, "__ottla_audit")],
        )
        .await;
    let mut events = Open::begin(&served, "ada", "GET /api/v1/events", "").await;
    events.until("event: cluster").await;
    for (name, count) in [("a", r#""topics":1,"#), ("b", r#""topics":2,"#)] {
        post_as_root(&served, "topics", &json!({"name": name})).await;
        let events = events.until(count).await;
        assert!(!events.contains("event: timeline"), "{events}");
    }
    served.stop().await;
}
