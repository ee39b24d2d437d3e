//! Tests the queues that programs use.

use super::users::{RESTRICTED, signed_in};
use super::*;
use ottla_protocol::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use ottla_protocol::messages::share_group_describe::ShareGroupDescribeRequest;
use ottla_security::acl::{Operation, ResourceType};
use ottla_types::testing::Polling;

pub(super) const JSON: &str = "Content-Type: application/json\r\n";
pub(super) const SMALL: &str = "share.coordinator.state.topic.num.partitions=1\n\
    offsets.topic.num.partitions=1\ngroup.share.min.record.lock.duration.ms=1000\n";

/// A client of the group `g` and the topic `t`, with the headers of its requests.
pub(super) struct Worker<'a>(pub &'a Served, pub String);

impl Worker<'_> {
    pub(super) async fn post(&self, path: &str, body: &str) -> (u16, Value) {
        let (status, response) = self.0.send(&format!("POST {path}"), &self.1, body).await;
        (status, serde_json::from_str(&response).expect(&response))
    }

    /// Creates the topic with these messages, and lets the group begin at the first.
    pub(super) async fn with_queue(&self, messages: &[Value], configs: &[(&str, &str)]) {
        let console = Worker(self.0, format!("{}X-Ottla-Console: 1\r\n", self.1));
        let created = console.post("/api/v1/topics", r#"{"name": "t", "partitions": 1}"#).await;
        assert_eq!(created.0, 201, "{created:?}");
        for message in messages {
            let produced = console.post("/api/v1/topics/t/messages", &message.to_string()).await;
            assert_eq!(produced.0, 200, "{produced:?}");
        }
        let configs = configs.iter().chain(&[("share.auto.offset.reset", "earliest")]);
        let configs = configs.map(|(name, value)| AlterableConfig {
            name: (*name).into(),
            value: Some((*value).into()),
            ..Default::default()
        });
        let resources = vec![AlterConfigsResource {
            resource_type: 32,
            resource_name: "g".into(),
            configs: configs.collect(),
        }];
        let request = IncrementalAlterConfigsRequest { resources, ..Default::default() };
        let response = self.0.broker.connect().await.call(&request).await.unwrap();
        assert_eq!(response.responses[0].error_code, 0, "{response:?}");
    }

    /// Waits for records.
    pub(super) async fn fetch(&self, query: &str) -> Vec<Value> {
        let path = format!("/queues/g/t/fetch?timeout=30000&{query}");
        let (status, response) = self.post(&path, "").await;
        assert_eq!(status, 200, "{response}");
        response["records"].as_array().unwrap().clone()
    }

    pub(super) async fn settle(&self, settlement: &str, records: &[Value]) -> (u16, Value) {
        let receipts: Vec<&Value> = records.iter().map(|record| &record["receipt"]).collect();
        let body = json!({"receipts": receipts}).to_string();
        self.post(&format!("/queues/g/t/{settlement}"), &body).await
    }

    async fn members(&self) -> usize {
        let request =
            ShareGroupDescribeRequest { group_ids: vec!["g".into()], ..Default::default() };
        self.0.broker.connect().await.call(&request).await.unwrap().groups[0].members.len()
    }
}

fn jobs(count: usize) -> Vec<Value> {
    (0..count).map(|number| json!({"value": {"text": format!("job {number}")}})).collect()
}

/// The offset and the delivery count of each record.
pub(super) fn deliveries(records: &[Value]) -> Vec<(i64, i64)> {
    let number = |record: &Value, name: &str| record[name].as_i64().unwrap();
    records.iter().map(|it| (number(it, "offset"), number(it, "delivery_count"))).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn records_are_acknowledged_released_and_rejected_each_by_its_receipt() {
    let served = Served::start_with(SMALL).await;
    let worker = Worker(&served, JSON.to_owned());
    worker.with_queue(&jobs(4), &[]).await;
    let first = worker.fetch("max_records=3").await;
    assert_eq!(deliveries(&first), [(0, 1), (1, 1), (2, 1)]);
    assert_eq!(first[0]["value"], "job 0");
    let last = worker.fetch("max_records=9").await;
    assert_eq!(deliveries(&last), [(3, 1)]);

    let done = (200, json!({"succeeded": 1, "failed": []}));
    assert_eq!(worker.settle("acknowledge", &first[..1]).await, done);
    assert_eq!(worker.settle("reject", &first[2..]).await, done);
    assert_eq!(worker.settle("renew", &last).await, done);
    // A fetch that waits keeps nobody from settling.
    let (again, released) =
        tokio::join!(worker.fetch("max_records=9"), worker.settle("release", &first[1..2]));
    assert_eq!((deliveries(&again), released), (vec![(1, 2)], done.clone()));

    let (status, mixed) = worker.settle("acknowledge", &[&first[..], &last[..]].concat()).await;
    assert_eq!((status, &mixed["succeeded"]), (409, &json!(1)), "{mixed}");
    assert_eq!(mixed["error_code"], 40_904);
    assert_eq!(mixed["failed"][1]["receipt"], first[1]["receipt"]);
    assert_eq!(worker.settle("release", &again).await, done);
    let last_again = worker.fetch("max_records=9").await;
    assert_eq!(deliveries(&last_again), [(1, 3)]);

    assert_eq!(worker.members().await, 1);
    served.http.end_consumers().await;
    assert_eq!(worker.members().await, 0);
    assert_eq!(worker.post("/queues/g/t/fetch", "").await.0, 503);
    assert_eq!(worker.settle("acknowledge", &last_again).await, done);
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn record_comes_again_when_its_lock_ends_and_its_old_receipt_is_stale() {
    let served = Served::start_with(SMALL).await;
    let worker = Worker(&served, JSON.to_owned());
    let configs =
        [("share.record.lock.duration.ms", "1000"), ("share.renew.acknowledge.enable", "false")];
    worker.with_queue(&jobs(1), &configs).await;
    let (first, second) = (worker.fetch("").await, worker.fetch("").await);
    assert_eq!((deliveries(&first), deliveries(&second)), (vec![(0, 1)], vec![(0, 2)]));
    let (status, response) = worker.settle("acknowledge", &first).await;
    assert_eq!((status, &response["error_code"]), (409, &json!(40_904)), "{response}");
    let (status, response) = worker.settle("renew", &second).await;
    assert_eq!((status, &response["error_code"]), (409, &json!(40_903)), "{response}");
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn last_delivery_goes_to_no_fetch_that_has_waited_and_may_be_abandoned() {
    let served = Served::start_with(SMALL).await;
    let worker = Worker(&served, JSON.to_owned());
    let configs = [("share.record.lock.duration.ms", "8000"), ("share.delivery.count.limit", "2")];
    worker.with_queue(&jobs(1), &configs).await;
    for expected in [&[(0, 1)][..], &[], &[(0, 2)]] {
        assert_eq!(deliveries(&worker.fetch("").await), expected);
    }
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn last_delivery_does_not_count_if_a_load_balancer_closes_when_the_response_begins() {
    let served = Served::start_with(SMALL).await;
    let worker = Worker(&served, JSON.to_owned());
    worker.with_queue(&jobs(1), &[("share.delivery.count.limit", "2")]).await;
    assert_eq!(worker.settle("release", &worker.fetch("").await).await.0, 200);
    let abandon = async || {
        let mut balancer = served.stall("POST /queues/g/t/fetch").await;
        let mut start = vec![0; 4096];
        let length = tokio::io::AsyncReadExt::read(&mut balancer, &mut start).await.unwrap();
        let start = String::from_utf8_lossy(&start[..length]).into_owned();
        (!start.contains(r#""records":[]"#)).then_some(())
    };
    Polling::every_ms(50).until("a response with the job", abandon).await;
    let fetch = async || {
        let response = worker.post("/queues/g/t/fetch", "").await.1;
        response["records"].as_array().filter(|it| !it.is_empty()).cloned()
    };
    let records = Polling::every_ms(50).until("the job to come again", fetch).await;
    assert_eq!(deliveries(&records), [(0, 2)]);
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn record_that_did_not_fit_into_a_response_counts_no_delivery() {
    let served = Served::start_with(SMALL).await;
    let worker = Worker(&served, JSON.to_owned());
    worker.with_queue(&[], &[]).await;
    // One fetch from the leader then brings more than a response takes.
    let compressed = json!({"set": {"compression.type": "zstd"}});
    assert_eq!(served.ask("PATCH /api/v1/topics/t/configs", Some(compressed)).await.0, 200);
    for _ in 0..6 {
        let job = json!({"value": {"text": "x".repeat(900_000)}});
        assert_eq!(served.ask("POST /api/v1/topics/t/messages", Some(job)).await.0, 200);
    }
    let mut all = Vec::new();
    let working = async {
        while all.len() < 6 {
            let records = worker.fetch("max_records=9").await;
            assert_eq!(worker.settle("acknowledge", &records).await.0, 200);
            all.extend(deliveries(&records));
            let released = async || {
                let queue = served.ask("GET /api/v1/queues/g", None).await.1;
                queue.contains(r#""holders":[]"#).then_some(())
            };
            Polling::every_ms(50).until("nobody to hold a job", released).await;
        }
    };
    tokio::time::timeout(PATIENCE, working).await.expect("waited for all jobs");
    assert_eq!(all, [0, 1, 2, 3, 4, 5].map(|offset| (offset, 1)));
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn record_in_another_format_is_handed_out_in_base64() {
    let served = Served::start_with(SMALL).await;
    let worker = Worker(&served, JSON.to_owned());
    let headers = json!([["trace", {"text": "7"}], ["raw", {"base64": "/wA="}]]);
    let messages = [
        json!({"key": {"text": "anna"}, "value": {"text": "{\"items\":3}"}, "headers": headers}),
        json!({"value": {"text": "{"}}),
    ];
    worker.with_queue(&messages, &[]).await;
    let records = worker.fetch("max_records=2&format=json&key_format=string").await;
    let [good, bad] = &records[..] else { panic!("{records:?}") };
    assert_eq!((&good["key"], &good["value"]), (&json!("anna"), &json!({"items": 3})));
    let raw = json!({"key": "raw", "value": null, "value_base64": "/wA="});
    assert_eq!(good["headers"], json!([{"key": "trace", "value": "7"}, raw]));
    assert_eq!(good.get("error"), None);
    assert_eq!((&bad["value"], &bad["value_base64"]), (&Value::Null, &json!("ew==")));
    assert!(bad["error"].as_str().unwrap().contains("value is not in the format 'json'"), "{bad}");
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bad_requests_to_a_queue_get_a_sentence() {
    let served = Served::start_with(SMALL).await;
    let worker = Worker(&served, JSON.to_owned());
    worker.with_queue(&[], &[]).await;
    let offsets = json!({"topic": "t", "to": {"offset": 0}});
    assert_eq!(served.ask("POST /api/v1/groups/classic/offsets", Some(offsets)).await.0, 200);
    let receipts = |receipt: &str, count| json!({"receipts": vec![receipt; count]}).to_string();
    let nothing = String::new;
    for (path, body, status, says) in [
        ("g/none/fetch", nothing(), 404, "topic 'none' does not exist"),
        ("classic/t/fetch", nothing(), 409, "a group of another kind"),
        ("g/t/fetch?max_records=0", nothing(), 422, "from 1 to 500"),
        ("g/t/fetch?max=1", nothing(), 400, "unknown field `max`"),
        ("g/t/fetch?format=xml", nothing(), 422, "the formats are"),
        ("g/t/fetch", r#"{"max_records": 2}"#.to_owned(), 422, "in the URL"),
        ("g/t/ack", receipts("x", 1), 400, "expected one of `acknowledge`"),
        ("g/t/release", nothing(), 422, "send the body"),
        ("g/t/release", receipts("x", 1), 422, "this is no receipt"),
        ("g/t/release", receipts("2-0-0-0123456789abcdef", 1), 421, "node 2 gave this receipt"),
        ("g/t/release", receipts("1-0-0-0123456789abcdef", 1), 409, "is not valid"),
        ("g/t/release", receipts("x", 501), 413, "at most 500 receipts"),
        ("g/t/release", receipts(&"x".repeat(70_000), 1), 413, "at most 500 receipts"),
    ] {
        let (found, response) = worker.post(&format!("/queues/{path}"), &body).await;
        assert_eq!(found, status, "{path}: {response}");
        assert!(response["message"].as_str().unwrap().contains(says), "{path}: {response}");
    }
    let page = Worker(&served, "Origin: https://other.example.org\r\n".to_owned());
    assert_eq!(page.post("/queues/g/t/fetch", "").await.0, 403);
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn garbled_foreign_and_repeated_receipts_fail_by_themselves_and_change_nothing() {
    let served = Served::start_with(SMALL).await;
    let worker = Worker(&served, JSON.to_owned());
    worker.with_queue(&jobs(1), &[]).await;
    assert_eq!(served.ask("POST /api/v1/topics", Some(json!({"name": "u"}))).await.0, 201);
    let receipt = worker.fetch("").await[0]["receipt"].as_str().unwrap().to_owned();
    let body = json!({"receipts": [&receipt]}).to_string();
    for (queue, says) in
        [("h/t", "not locked in this group"), ("g/u", "another topic"), ("g/none", "another topic")]
    {
        let (status, response) = worker.post(&format!("/queues/{queue}/reject"), &body).await;
        assert_eq!(status, 409, "{queue}: {response}");
        assert!(response["message"].as_str().unwrap().contains(says), "{queue}: {response}");
    }
    let body = json!({"receipts": [receipt.replace(".0.0.", ".0.1."), &receipt, &receipt]});
    let (_, mixed) = worker.post("/queues/g/t/acknowledge", &body.to_string()).await;
    let codes = [0, 1].map(|index| mixed["failed"][index]["error_code"].as_i64());
    assert_eq!((&mixed["succeeded"], codes), (&json!(1), [Some(422), Some(40_904)]), "{mixed}");
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn user_needs_the_group_and_the_topic_and_settles_only_own_records() {
    let served = Served::start_with(&format!("{SMALL}{RESTRICTED}")).await;
    let group = (Operation::Read, ResourceType::Group, "g");
    let topic = (Operation::Read, ResourceType::Topic, "t");
    let owner = (Operation::All, ResourceType::Topic, "t");
    served.with_user("ada", &[group, owner]).await;
    served.with_user("bob", &[group, topic]).await;
    served.with_user("eve", &[group]).await;
    let [ada, bob, eve] = ["ada", "bob", "eve"]
        .map(|name| Worker(&served, format!("{JSON}{}", signed_in(name, "secret"))));
    ada.with_queue(&jobs(1), &[]).await;
    assert_eq!(eve.post("/queues/g/t/fetch", "").await.0, 403);
    assert_eq!(bob.post("/queues/other/t/fetch", "").await.0, 403);
    let records = ada.fetch("").await;
    let (status, response) = bob.settle("reject", &records).await;
    assert_eq!(status, 403, "{response}");
    assert!(response["message"].as_str().unwrap().contains("another user"), "{response}");
    assert_eq!(ada.settle("acknowledge", &records).await.0, 200);
    served.stop().await;
}
