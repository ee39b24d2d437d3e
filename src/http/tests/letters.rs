//! Tests that a dead letter gives nobody more than their rights, whatever source it names.

use super::revoking::{post_as_root, with_root};
use super::users::{RESTRICTED, signed_in};
use super::*;
use ottla_protocol::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use ottla_security::acl::{Acl, Operation, Permission, ResourceType};

const LIST: &str = "GET /api/v1/queues/g/letters";
const REDRIVE: &str = "POST /api/v1/queues/g/redrive";

impl Served {
    pub(super) async fn send_as(&self, user: &str, request: &str, body: &Value) -> (u16, String) {
        let signed_in = signed_in(user, "secret");
        let headers =
            format!("{signed_in}X-Ottla-Console: 1\r\nContent-Type: application/json\r\n");
        let body = if body.is_null() { String::new() } else { body.to_string() };
        self.send(request, &headers, &body).await
    }

    /// Gives each of the groups the dead-letter topic `dlq.t`.
    async fn with_groups(&self, groups: &[String]) {
        let config = AlterableConfig {
            name: "errors.deadletterqueue.topic.name".into(),
            value: Some("dlq.t".into()),
            ..Default::default()
        };
        let resources = groups.iter().map(|group| AlterConfigsResource {
            resource_type: 32,
            resource_name: group.as_str().into(),
            configs: vec![config.clone()],
        });
        let request =
            IncrementalAlterConfigsRequest { resources: resources.collect(), ..Default::default() };
        let response = self.broker.connect().await.call(&request).await.unwrap();
        assert!(response.responses.iter().all(|it| it.error_code == 0), "{response:?}");
    }

    /// Gives the group `g` the topic `dlq.t`, with a letter for the first record of each source.
    pub(super) async fn with_letters(&self, sources: &[&str]) {
        self.with_groups(&["g".to_owned()]).await;
        let letter = |source: &&str| {
            let facts = [("topic", *source), ("partition", "0"), ("offset", "0"), ("group", "g")];
            let headers =
                facts.map(|(it, text)| json!([format!("__dlq.errors.{it}"), {"text": text}]));
            ("POST /api/v1/topics/dlq.t/messages", json!({"headers": headers}))
        };
        let topic = |name| ("POST /api/v1/topics", json!({"name": name, "partitions": 1}));
        let record = ("POST /api/v1/topics/t/messages", json!({"value": {"text": "salary"}}));
        let first = [topic("t"), topic("dlq.t"), record];
        for (request, body) in first.into_iter().chain(sources.iter().map(letter)) {
            let (status, response) = self.send_as("admin", request, &body).await;
            assert!(status < 300, "{request}: {response}");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn letters_are_read_and_sent_back_with_the_users_rights() {
    let served = Served::start_with(RESTRICTED).await;
    let cluster = |operation| (operation, ResourceType::Cluster, Acl::CLUSTER);
    let topic = |operation, name| (operation, ResourceType::Topic, name);
    let sees = cluster(Operation::Describe);
    let ledger = |operation| topic(operation, "dlq.t.ottla-redriven");
    served.with_user("admin", &[sees, topic(Operation::All, Acl::ANY)]).await;
    served.with_user("viewer", &[sees]).await;
    served
        .with_user("clerk", &[sees, topic(Operation::Read, "dlq.t"), ledger(Operation::Read)])
        .await;
    served.with_user("reader", &[ledger(Operation::All), topic(Operation::Read, Acl::ANY)]).await;
    for user in ["admin", "viewer", "clerk", "reader"] {
        served.with_user(user, &[(Operation::DescribeConfigs, ResourceType::Group, "g")]).await;
    }
    served.with_letters(&["t", "dlq.t", "missing", "_schemas"]).await;
    let search = format!("{LIST}?query=salary");
    let one = |letter| json!({"letter": letter, "execute": true});
    for (user, request, body, status, says) in [
        ("viewer", LIST, Value::Null, 403, "permission Read on the Topic dlq.t"),
        ("clerk", LIST, Value::Null, 200, "permission Read on its source topic 't'"),
        ("clerk", search.as_str(), Value::Null, 200, r#""letters":[]"#),
        ("clerk", REDRIVE, one("0:0"), 403, "permission Create on the Topic dlq.t.ottla-redriven"),
        ("reader", search.as_str(), Value::Null, 200, r#""value":{"text":"salary"}"#),
        ("reader", REDRIVE, one("0:0"), 200, "permission Write on its source topic 't'"),
        ("admin", REDRIVE, one("0:1"), 200, "in a loop"),
        ("admin", REDRIVE, one("0:2"), 200, "missing-0 does not exist"),
        ("admin", REDRIVE, one("0:3"), 200, "internal topic"),
        ("admin", REDRIVE, json!({"letter": "0:4"}), 404, "has no dead letter 0:4"),
        ("admin", REDRIVE, json!({"all": true}), 200, r#""sent":1,"skipped":3"#),
        ("admin", "GET /api/v1/topics/missing", Value::Null, 404, "does not exist"),
    ] {
        let (found, response) = served.send_as(user, request, &body).await;
        assert!(
            found == status && response.contains(says),
            "{user}: {request}: {found} {response}"
        );
    }
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn refused_edit_names_no_field_to_a_user_who_is_denied_the_schemas() {
    let served = Served::start_with(RESTRICTED).await;
    let cluster = (Operation::All, ResourceType::Cluster, Acl::CLUSTER);
    let all = |kind| (Operation::All, kind, Acl::ANY);
    for user in ["admin", "denied"] {
        served
            .with_user(user, &[cluster, all(ResourceType::Topic), all(ResourceType::Group)])
            .await;
    }
    let schemas = (Operation::Read, ResourceType::Topic, "_schemas");
    served.with_acls("denied", Permission::Deny, &[schemas]).await;
    served.with_letters(&["t"]).await;
    let schema =
        json!({"type": "record", "name": "Pay", "fields": [{"name": "bonus", "type": "int"}]});
    let schema = json!({"schema": schema.to_string()});
    assert_eq!(served.send_as("admin", "POST /subjects/t-value/versions", &schema).await.0, 200);
    let edit = json!({"letter": "0:0", "record": {"value": {"text": "{}"}}});
    for (user, is_named) in [("admin", true), ("denied", false)] {
        let (status, response) = served.send_as(user, REDRIVE, &edit).await;
        assert_eq!((status, response.contains("bonus")), (200, is_named), "{user}: {response}");
    }
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn letter_that_seems_newer_than_a_source_with_a_predecessor_needs_the_users_word() {
    let served = with_root().await;
    let cluster = (Operation::All, ResourceType::Cluster, Acl::CLUSTER);
    served.with_user("admin", &[cluster, (Operation::All, ResourceType::Topic, Acl::ANY)]).await;
    post_as_root(&served, "topics", &json!({"name": "t"})).await;
    assert_eq!(served.send_as("root", "DELETE /api/v1/topics/t", &Value::Null).await.0, 204);
    // A broker whose clock is ahead would have dated a letter of the first topic so.
    served.with_letters(&["t"]).await;
    for (is_trusted, says) in [(false, "an earlier topic"), (true, r#""sent":1"#)] {
        let all = json!({"all": true, "trust_source": is_trusted});
        let (_, response) = served.send_as("root", REDRIVE, &all).await;
        assert!(response.contains(says), "{response}");
    }
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn early_letter_needs_the_users_word_if_the_timeline_has_dropped_events_before_its_source() {
    let served = with_root().await;
    let cluster = (Operation::All, ResourceType::Cluster, Acl::CLUSTER);
    served.with_user("admin", &[cluster, (Operation::All, ResourceType::Topic, Acl::ANY)]).await;
    // More changes of configurations than the timeline keeps.
    let groups: Vec<String> = (0..1_300).map(|number| format!("g{number}")).collect();
    served.with_groups(&groups).await;
    served.with_letters(&["t"]).await;
    for (is_trusted, says) in [(false, "cannot rule out"), (true, r#""sent":1"#)] {
        let all = json!({"all": true, "trust_source": is_trusted});
        let (_, response) = served.send_as("root", REDRIVE, &all).await;
        assert!(response.contains(says), "{response}");
    }
    served.stop().await;
}
