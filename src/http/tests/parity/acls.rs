//! Runs every route beside its Kafka requests. `OTTLA_ACL_SEEDS=100..400` runs other seeds.

use std::collections::BTreeSet;
use std::ops::Range;

use super::kafka::{KafkaUser, network_of};
use super::*;
use crate::tests::queues::{JSON, Worker};
use crate::tests::revoking::post_as_root;
use crate::visible::HIDDEN;
use ottla_node::seams::Seams;
use ottla_protocol::messages::create_acls::{AclCreation, CreateAclsRequest};
use ottla_protocol::messages::delete_acls::{DeleteAclsFilter, DeleteAclsRequest};
use ottla_security::acl::{Acl, Operation, PatternType, Permission, ResourceType};
use ottla_types::Random;
use ottla_types::random::SeededRandom;
use ottla_types::testing::Polling;

const ROUTES: &str = include_str!("routes.txt");
/// What `ottla dlq list --group g` sends.
const LETTERS: &str = "DescribeConfigs:group:g Metadata:dlq.t Fetch:dlq.t \
    Metadata:dlq.t.ottla-redriven Fetch:dlq.t.ottla-redriven";
const MEMBER: &str = "FindCoordinator:g.rest Heartbeat:g.rest";

fn rows(table: &str) -> impl Iterator<Item = [&str; 5]> {
    let lines = table.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    lines.map(|line| line.split('|').map(str::trim).collect::<Vec<_>>().try_into().expect(line))
}

fn filled(route: &str, values: &str) -> String {
    values.split_whitespace().fold(route.to_owned(), |route, value| {
        match route.find('{').zip(route.find('}')) {
            Some((open, close)) => format!("{}{value}{}", &route[..open], &route[close + 1..]),
            None => route + value,
        }
    })
}

fn pick<T: Copy>(random: &dyn Random, all: &[T]) -> T {
    all[usize::try_from(random.below(all.len() as u64)).unwrap()]
}

/// Seed 0 allows everything, and seed 1 nothing.
fn draw_acls(seed: u64, user: &str) -> Vec<AclCreation> {
    use PatternType::{Literal, Prefixed};
    let random: &dyn Random = &SeededRandom::new(seed);
    let (principal, any) = (format!("User:{user}"), (Literal, Acl::ANY));
    let patterns = [
        (ResourceType::Cluster, vec![(Literal, Acl::CLUSTER)]),
        (ResourceType::Group, vec![any, (Prefixed, "g"), (Prefixed, "g."), (Literal, "g")]),
        (
            ResourceType::Topic,
            vec![
                any,
                any,
                (Prefixed, "t"),
                (Prefixed, "t."),
                (Literal, "t"),
                (Prefixed, "dlq."),
                (Literal, "dlq.t"),
                (Literal, "_schemas"),
            ],
        ),
    ];
    let mut acls = Vec::new();
    for (kind, patterns) in patterns {
        let acl = |permission: Permission,
                   operation: Operation,
                   (pattern, name): (PatternType, &str)| AclCreation {
            resource_type: kind.code(),
            resource_name: name.into(),
            resource_pattern_type: pattern.code(),
            principal: principal.as_str().into(),
            host: Acl::ANY.into(),
            operation: operation.code(),
            permission_type: permission.code(),
        };
        if seed == 0 || (seed > 1 && random.below(3) == 0) {
            acls.push(acl(Permission::Allow, Operation::All, patterns[0]));
        }
        let count = if seed > 1 { random.below(3 * patterns.len() as u64 + 4) } else { 0 };
        for _ in 0..count {
            let permission =
                if random.below(4) == 0 { Permission::Deny } else { Permission::Allow };
            let hosts = ["*", "*", "*", "127.0.0.1", "127.0.0.0/8", "10.0.0.1", "10.0.0.0/8"];
            acls.push(AclCreation {
                principal: pick(
                    random,
                    &[&principal, &principal, &principal, "User:*", "User:other"],
                )
                .into(),
                host: pick(random, &hosts).into(),
                ..acl(permission, pick(random, kind.operations()), pick(random, &patterns))
            });
        }
    }
    acls
}

async fn replace_acls(served: &Served, creations: Vec<AclCreation>) {
    let connection = served.broker.connect().await;
    // 1 stands for any.
    let all = DeleteAclsFilter {
        resource_type_filter: 1,
        pattern_type_filter: 1,
        operation: 1,
        permission_type: 1,
        ..Default::default()
    };
    let deleted = connection.call(&DeleteAclsRequest { filters: vec![all] }).await.unwrap();
    assert_eq!(deleted.filter_results[0].error_code, 0, "{deleted:?}");
    let created = connection.call(&CreateAclsRequest { creations }).await.unwrap();
    assert!(created.results.iter().all(|it| it.error_code == 0), "{created:?}");
}

/// Returns the rows on which HTTP and Kafka differ.
async fn differences(served: &Served, user: &str, leader: &str) -> Vec<String> {
    let words = [
        ("USER", user),
        ("LEADER", leader),
        ("CLUSTER", &cluster_id(served)),
        ("LETTERS", LETTERS),
        ("MEMBER", MEMBER),
    ];
    let table =
        words.iter().fold(ROUTES.to_owned(), |table, (word, text)| table.replace(word, text));
    let kafka = KafkaUser::connect(&*network_of(served, user)).await;
    let mut wrong = Vec::new();
    for [route, values, success, requests, body] in rows(&table) {
        let (status, response) = send(served, user, &filled(route, values), body).await;
        let mut denied = Vec::new();
        for request in requests.split_whitespace() {
            denied.extend(kafka.send(request).await.is_denied.then_some(request));
        }
        let names_acl =
            response.contains("that requires the permission ") || response.contains(HIDDEN);
        let is_same = match denied.is_empty() {
            true => status.to_string() == success && !response.contains(r#""error_code":403"#),
            false => status == 403 && names_acl,
        };
        if !is_same {
            let body = response.split_once("\r\n\r\n").unwrap().1;
            wrong.push(format!(
                "{route} {values}: Kafka denies {denied:?}; HTTP: {status} {body:.200}"
            ));
        }
    }
    for (list, api, name) in [
        ("/topics", "Metadata", "t"),
        ("/api/v1/topics", "Metadata", "dlq.t"),
        ("/api/v1/groups", "DescribeGroups", "g"),
        ("/api/v1/queues", "DescribeGroups", "g"),
    ] {
        let is_listed =
            send(served, user, &format!("GET {list}"), "").await.1.contains(&format!("\"{name}\""));
        if is_listed == kafka.send(&format!("{api}:{name}")).await.is_denied {
            wrong.push(format!("{list} lists {name}: {is_listed}"));
        }
    }
    wrong
}

/// `leader` is the broker that has the partitions.
async fn compare(served: &Served, leader: &str, seeds: Range<u64>) {
    served.with_letters(&["t"]).await;
    post_as_root(served, "queues/g/redrive", &json!({"letter": "0:0", "execute": true})).await;
    let root = Worker(served, format!("{JSON}{}", signed_in("root", "secret")));
    let joined = async {
        while send(served, "root", "GET /api/v1/queues/g/sleepers?topic=t", "").await.0 != 200 {
            root.post("/queues/g/t/fetch?timeout=100", "").await;
        }
    };
    tokio::time::timeout(PATIENCE, joined).await.expect("a share group that reads t");
    let wanted = std::env::var("OTTLA_ACL_SEEDS").ok();
    let wanted = wanted.as_deref().map(|it| it.split_once("..").expect("FIRST..END"));
    for seed in wanted.map_or(seeds, |(first, end)| first.parse().unwrap()..end.parse().unwrap()) {
        let user = format!("user{seed}");
        served.with_user(&user, &[]).await;
        post_as_root(served, "topics", &json!({"name": format!("t.{user}"), "partitions": 1}))
            .await;
        let reset = json!({"topic": "t", "to": "earliest"});
        post_as_root(served, &format!("groups/g.{user}/offsets"), &reset).await;
        replace_acls(served, draw_acls(seed, &user)).await;
        let wrong = differences(served, &user, leader).await;
        let image = served.broker.server().controller().metadata().image();
        let acls: Vec<String> = image.access.acls.iter().map(ToString::to_string).collect();
        assert!(wrong.is_empty(), "seed {seed}: {wrong:#?}\n{acls:#?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_route_gives_the_verdict_of_its_kafka_requests() {
    let served = start("").await;
    compare(&served, "1", 0..24).await;
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn changes_denials_and_failed_logins_over_http_are_audited_with_their_user() {
    let served = start("").await;
    compare(&served, "1", 0..2).await;
    let guess = signed_in("guesser", "hunter2");
    served.exchange("GET /api/v1/topics", &guess, "").await;
    let events = async |query: &str| {
        let request = format!("GET /api/v1/audit?limit=500&{query}");
        let response = served.send_as("root", &request, &Value::Null).await.1;
        assert!(!response.contains("hunter2"));
        serde_json::from_str::<Value>(&response).unwrap()["events"].as_array().unwrap().clone()
    };
    // The node's events keep their order.
    let has_all = async || events("principal=guesser&result=failure&operation=HTTP").await.pop();
    Polling::every_ms(10).until("the event of a failed login", has_all).await;
    let mut changes = events("principal=user0&result=success").await;
    changes.retain(|it| it["ocsf"]["actor"]["invoked_by"].is_string());
    let found: BTreeSet<&str> =
        changes.iter().map(|it| it["operation"].as_str().unwrap()).collect();
    let made = rows(ROUTES).filter(|[_, _, status, ..]| status.starts_with('2'));
    let apis =
        made.flat_map(|row| row[3].split_whitespace().map(|it| it.split(':').next().unwrap()));
    for api in apis
        .filter(|api| ["Alter", "Create", "Delete", "Offset"].iter().any(|it| api.starts_with(it)))
    {
        assert!(found.iter().any(|it| it.ends_with(api)), "{api} is not among {found:?}");
    }
    let denied = events("principal=user1&result=denied&operation=GET%20/api/v1/audit").await;
    assert_eq!(denied[0]["resource"], "__ottla_audit");
    served.stop().await;
}

/// Like one of 0.3.0, a broker without an authorizer takes the node's requests for the node's own.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn verdicts_are_the_same_if_the_leader_does_not_know_the_user() {
    let single = "share.coordinator.state.topic.replication.factor=1\n\
                  share.coordinator.state.topic.min.isr=1\noffsets.topic.replication.factor=1\n";
    let served = start(&format!("{single}cordoned.log.dirs=*\n")).await;
    let config = format!(
        "{SMALL}{single}process.roles=broker\nnode.id=2\ncontroller.quorum.voters=1@1:9093\n\
         listeners=PLAINTEXT://2:9092\ncontroller.listener.names=CONTROLLER\nlog.dirs=/one\n"
    );
    let network = Arc::clone(&served.broker.seams.network);
    let leader = Broker::start_from(Seams { network, ..seams() }, &config).await;
    compare(&served, "2", 0..12).await;
    let image = served.broker.server().controller().metadata().image();
    assert!(image.partitions().all(|(_, _, it)| it.leader.is_some_and(|leader| leader.0 == 2)));
    served.http.end_consumers().await;
    leader.stop().await;
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_route_has_a_row() {
    let served = Served::start().await;
    let document: Value =
        serde_json::from_str(&served.ask("GET /openapi.json", None).await.1).unwrap();
    let listed: BTreeSet<&str> = rows(ROUTES).map(|[route, ..]| route).collect();
    for (path, methods) in document["paths"].as_object().unwrap() {
        for method in methods.as_object().unwrap().keys() {
            let route = format!("{} {path}", method.to_uppercase());
            assert!(listed.contains(route.as_str()), "routes.txt lacks {route}");
        }
    }
    served.stop().await;
}
