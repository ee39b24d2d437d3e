//! Tests delays, back-off and the order of keys, as workers and the console see them over HTTP.

use super::queues::{JSON, SMALL, Worker, deliveries};
use super::users::{RESTRICTED, signed_in};
use super::*;
use ottla_security::acl::{Acl, Operation, ResourceType};

const HOUR_MS: &str = "3600000";
const QUEUE: &str = "GET /api/v1/queues/g";
const LIST: &str = "GET /api/v1/queues/g/sleepers";
const CHANGE: &str = "POST /api/v1/queues/g/sleepers";

fn delayed(value: &str, delay_ms: &str) -> Value {
    json!({"value": {"text": value}, "headers": [["ottla.delay.ms", {"text": delay_ms}]]})
}

fn one(action: &str, offset: i64) -> Value {
    json!({"action": action, "topic": "t", "partition": 0, "offset": offset, "execute": true})
}

impl Worker<'_> {
    /// Asks the console's API.
    async fn ask(&self, request: &str, body: &Value) -> (u16, Value) {
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let headers = format!("{}X-Ottla-Console: 1\r\n", self.1);
        let (status, response) = self.0.send(request, &headers, &body).await;
        (status, serde_json::from_str(&response).expect(&response))
    }

    async fn get(&self, request: &str) -> Value {
        let (status, response) = self.ask(request, &Value::Null).await;
        assert_eq!(status, 200, "{request}: {response}");
        response
    }

    /// Returns the number of sleepers that it has changed or counted.
    async fn change(&self, change: Value) -> i64 {
        let (status, response) = self.ask(CHANGE, &change).await;
        assert_eq!((status, &response["is_complete"]), (200, &json!(true)), "{change}: {response}");
        response["records"].as_i64().unwrap()
    }

    /// Waits for at least `count` records, which may come in several responses.
    async fn take(&self, count: usize) -> Vec<Value> {
        let mut records = Vec::new();
        while records.len() < count {
            let fetched = self.fetch("max_records=9").await;
            assert!(!fetched.is_empty(), "only {records:?} have come");
            records.extend(fetched);
        }
        records
    }

    async fn gets_nothing(&self) {
        let (status, response) = self.post("/queues/g/t/fetch?timeout=200", "").await;
        assert_eq!((status, &response["records"]), (200, &json!([])), "{response}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn delayed_record_comes_when_it_is_due_and_is_settled_with_later_ones() {
    let served = Served::start_with(SMALL).await;
    let worker = Worker(&served, JSON.to_owned());
    worker.with_queue(&[delayed("late", HOUR_MS), json!({"value": {"text": "now"}})], &[]).await;
    let mut held = worker.take(1).await;
    worker.gets_nothing().await;

    let soon = worker.ask("POST /api/v1/topics/t/messages", &delayed("soon", "400")).await.1;
    held.extend(worker.take(1).await);
    let due_ms = soon["timestamp_ms"].as_i64().unwrap() + 400;
    assert!(served.broker.seams.clock.wall().0 >= due_ms, "it came early");
    let shown = worker.get("GET /api/v1/topics/t/messages?limit=1").await;
    assert_eq!(shown["messages"][0]["delay"]["due_ms"], due_ms);

    assert_eq!(worker.change(one("wake", 0)).await, 1);
    held.extend(worker.take(1).await);
    assert_eq!(deliveries(&held), [(1, 1), (2, 1), (0, 1)]);
    assert_eq!(held[2]["value"], "late");
    let done = (200, json!({"succeeded": 3, "failed": []}));
    assert_eq!(worker.settle("renew", &held).await, done);
    assert_eq!(worker.settle("acknowledge", &held).await, done);
    assert_eq!(worker.settle("acknowledge", &held[2..]).await.0, 409);
    worker.gets_nothing().await;
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn record_in_back_off_holds_its_key_which_only_readers_of_the_topic_see() {
    let served = Served::start_with(&format!("{SMALL}{RESTRICTED}")).await;
    let cluster = |operation| (operation, ResourceType::Cluster, Acl::CLUSTER);
    let (sees, changes) = (cluster(Operation::Describe), cluster(Operation::Alter));
    let reads =
        [ResourceType::Group, ResourceType::Topic].map(|it| (Operation::Read, it, Acl::ANY));
    let configs = (Operation::DescribeConfigs, ResourceType::Group, "g");
    let describes = reads.map(|(_, kind, name)| (Operation::Describe, kind, name));
    served.with_user("ada", &[reads[0], (Operation::All, ResourceType::Topic, "t"), configs]).await;
    served.with_user("operator", &[sees, changes]).await;
    served.with_user("viewer", &[sees, describes[0], describes[1]]).await;
    let [ada, operator, viewer] = ["ada", "operator", "viewer"]
        .map(|name| Worker(&served, format!("{JSON}{}", signed_in(name, "secret"))));
    let jobs = ["anna", "anna", "anna", "bert"].map(|key| json!({"key": {"text": key}}));
    ada.with_queue(&jobs, &[("ottla.share.backoff.ms", HOUR_MS), ("ottla.share.order", "key")])
        .await;
    let first = ada.take(2).await;
    assert_eq!(deliveries(&first), [(0, 1), (3, 1)]);
    assert_eq!(ada.settle("release", &first[..1]).await.0, 200);
    assert_eq!(ada.settle("acknowledge", &first[1..]).await.0, 200);
    ada.gets_nothing().await;

    let queue = ada.get(QUEUE).await;
    assert_eq!((&queue["backoff_ms"], &queue["orders_keys"]), (&json!([3_600_000]), &json!(true)));
    assert_eq!(queue["counts"]["sleeping"], 1, "{queue}");
    let hot = &queue["partitions"][0]["hot_keys"][0];
    assert_eq!(
        (&hot["key"], &hot["first_offset"]),
        (&json!({"text": "anna"}), &json!(0)),
        "{queue}"
    );
    let hidden = &viewer.get(QUEUE).await["partitions"][0]["hot_keys"][0];
    assert_eq!((&hidden["key"], &hidden["records"]), (&Value::Null, &hot["records"]));
    let sleeper = &viewer.get(&format!("{LIST}/t/0/0")).await["sleeper"];
    assert_eq!((&sleeper["delivery_count"], &sleeper["holds_key"]), (&json!(1), &json!(true)));
    let search = json!({"action": "wake", "search": {"query": "anna"}});
    assert_eq!(operator.ask(CHANGE, &search).await.0, 403);
    assert_eq!(viewer.ask(CHANGE, &one("wake", 0)).await.0, 403);
    assert_eq!(ada.change(search).await, 1);

    assert_eq!(ada.change(one("wake", 0)).await, 1);
    for expected in [(0, 2), (1, 1), (2, 1)] {
        let next = ada.take(1).await;
        assert_eq!(deliveries(&next), [expected]);
        assert_eq!(ada.settle("acknowledge", &first[..1]).await.0, 409, "that receipt was used");
        assert_eq!(ada.settle("acknowledge", &next).await.0, 200);
    }
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sleepers_are_listed_counted_cancelled_and_woken() {
    let served = Served::start_with(SMALL).await;
    let worker = Worker(&served, JSON.to_owned());
    let jobs = [("tea", "172800000"), ("coffee", "7200000"), ("tea", "600000"), ("now", "-1")];
    worker.with_queue(&jobs.map(|(value, delay_ms)| delayed(value, delay_ms)), &[]).await;
    assert_eq!(deliveries(&worker.take(1).await), [(3, 1)]);
    let column = |rows: &Value, name: &str| -> Vec<i64> {
        rows.as_array().unwrap().iter().map(|row| row[name].as_i64().unwrap()).collect()
    };
    let page = worker.get(&format!("{LIST}?limit=2")).await;
    assert_eq!(column(&page["spans"], "records"), [0, 0, 1, 1, 1, 0], "{page}");
    assert_eq!(column(&page["sleepers"], "offset"), [2, 1]);
    let page = worker.get(&format!("{LIST}?limit=2&page={}", page["next"].as_str().unwrap())).await;
    assert_eq!((column(&page["sleepers"], "offset"), &page["next"]), (vec![0], &Value::Null));

    let (nothing, all) = (|| Value::Null, || json!({"action": "wake", "all": true}));
    let with = |more: Value| {
        let mut change = json!({"action": "cancel", "execute": true});
        change.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        change
    };
    talk(
        &served,
        &[
            ("GET /api/v1/queues/none/sleepers", nothing(), 404, "GROUP_ID_NOT_FOUND"),
            ("GET /api/v1/queues/g/sleepers?page=1", nothing(), 400, "previous response"),
            ("GET /api/v1/queues/g/sleepers/t/1/0", nothing(), 404, "does not read"),
            ("GET /api/v1/queues/g/sleepers/t/0/-1", nothing(), 400, "begin at 0"),
            ("GET /api/v1/queues/g/sleepers/t/0/3", nothing(), 200, "is not delayed"),
            ("GET /api/v1/queues/g/sleepers/t/0/4", nothing(), 200, "no such record"),
            (CHANGE, with(json!({})), 400, "say one of"),
            (CHANGE, with(json!({"all": true, "search": {"query": "tea"}})), 400, "say one of"),
            (CHANGE, with(json!({"offset": 0, "topic": "t"})), 400, "the partition of the offset"),
            (CHANGE, with(json!({"all": true, "partition": 0})), 400, "the topic of the partition"),
            (CHANGE, with(json!({"search": {"json_path": ""}})), 400, "nothing is searched"),
            (CHANGE, with(json!({"all": true, "topic": "other"})), 404, "does not read"),
            (CHANGE, all(), 200, r#""is_dry_run":true,"records":3"#),
            ("GET /api/v1/queues", nothing(), 200, r#""sleeping":3"#),
            (CHANGE, with(json!({"search": {"query": "TEA"}})), 200, r#""records":2"#),
            (CHANGE, one("cancel", 0), 200, r#""records":0"#),
            ("GET /metrics", nothing(), 200, "sleepers_total{cause=\"delay\"} 3"),
            ("GET /metrics", nothing(), 200, "sleepers_total{cause=\"cancelled\"} 2"),
            (
                "GET /metrics",
                nothing(),
                200,
                "sleeping_records{group=\"g\",topic=\"t\",partition=\"0\"} 1",
            ),
            (CHANGE, with(json!({"action": "wake", "all": true})), 200, r#""records":1"#),
        ],
    )
    .await;
    assert_eq!(deliveries(&worker.take(1).await), [(1, 1)]);
    worker.gets_nothing().await;
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn faulty_delay_is_refused_with_its_sentence_and_fails_no_other_record() {
    let served = Served::start().await;
    let in_seconds = json!({"headers": [["ottla.deliver.at", {"text": "1767225600"}]]});
    talk(
        &served,
        &[
            ("POST /api/v1/topics", json!({"name": "t", "partitions": 1}), 201, ""),
            ("POST /api/v1/topics/t/messages", in_seconds, 400, "would be due in 1970"),
            ("POST /api/v1/topics/t/messages", delayed("x", "1h"), 400, "ottla.delay.ms is '1h'"),
        ],
    )
    .await;
    let clusters: Value =
        serde_json::from_str(&served.ask("GET /v3/clusters", None).await.1).unwrap();
    let cluster = clusters["data"][0]["cluster_id"].as_str().unwrap();
    // In base64: 5000, 1h, 5000.
    let records = ["NTAwMA==", "MWg=", "NTAwMA=="]
        .map(|value| json!({"headers": [{"name": "ottla.delay.ms", "value": value}]}).to_string());
    let request = format!("POST /v3/clusters/{cluster}/topics/t/records");
    let response = served.send(&request, JSON, &records.concat()).await.1;
    let outcomes: Vec<&str> = response.lines().filter(|line| line.starts_with('{')).collect();
    let [first, faulty, last] = outcomes[..] else { panic!("{response}") };
    assert!(first.contains(r#""offset":0"#) && last.contains(r#""offset":1"#), "{response}");
    assert!(faulty.contains("40002") && faulty.contains("ottla.delay.ms is '1h'"), "{response}");
    served.stop().await;
}
