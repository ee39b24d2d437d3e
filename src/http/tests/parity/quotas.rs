//! What a user does over HTTP throttles that user's Kafka clients, and the next HTTP request.

use futures::FutureExt;

use super::kafka::{KafkaUser, network_of};
use super::*;
use crate::rights::UserRights;
use crate::tests::queues::{JSON, Worker};
use crate::tests::revoking::{EVERYTHING, post_as_root};
use ottla_net::client::{ClientOptions, Connection};
use ottla_net::requester::{Caller, Requester};
use ottla_net::transport::CallerNetwork;

/// Of a record. At `RATE` it takes many minutes, while small requests stay within that.
const SIZE: usize = 900_000;
const RATE: f64 = 500.0;

async fn is_throttled(served: &Served, user: &str, request: &str) -> bool {
    let kafka = KafkaUser::connect(&*network_of(served, user)).await;
    !kafka.send(request).await.throttle_time.is_zero()
}

async fn with_large_record() -> Served {
    let served = start("").await;
    let root = Worker(&served, format!("{JSON}{}", signed_in("root", "secret")));
    root.with_queue(&[json!({"value": {"text": "x".repeat(SIZE)}})], &[]).await;
    post_as_root(&served, "topics", &json!({"name": "out", "partitions": 1})).await;
    served
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn routes_count_towards_the_quotas_of_their_user() {
    let served = with_large_record().await;
    served
        .with_default_quotas(&[
            ("producer_byte_rate", RATE),
            ("consumer_byte_rate", RATE),
            ("controller_mutation_rate", 0.2),
        ])
        .await;
    let v3 = format!("POST /v3/clusters/{}/topics/out/records", cluster_id(&served));
    // The last column is a part of the response to the same request once more.
    let (produce, fetch, refused) = ("Produce:out", "Fetch:t", "retry-after: ");
    let rows = [
        ("POST /api/v1/topics/out/messages", r#"{"value": {"text": "LARGE"}}"#, produce, refused),
        ("POST /topics/out", r#"{"records": [{"value": "LARGE"}]}"#, produce, refused),
        ("POST /topics/out/partitions/0", r#"{"records": [{"value": "LARGE"}]}"#, produce, "42901"),
        (&v3, r#"{"value": {"type": "STRING", "data": "LARGE"}}"#, produce, "42901"),
        ("GET /api/v1/topics/t/messages", "", fetch, "429 Too Many Requests"),
        ("GET /api/v1/topics/t/messages/0/0/value", "", fetch, refused),
        ("GET /api/v1/topics/t/export?format=csv", "", fetch, refused),
        ("GET /api/v1/topics/t/search?query=x", "", fetch, refused),
        ("GET /consumers/c/instances/USER/records?timeout=30000", "", fetch, ""),
        ("POST /queues/g/t/fetch?timeout=30000", "", fetch, refused),
        ("POST /api/v1/topics", r#"{"name": "new", "partitions": 40}"#, "CreateTopics:t", refused),
    ];
    for (index, (request, body, kafka, again)) in rows.into_iter().enumerate() {
        let user = format!("user{index}");
        served.with_user(&user, &EVERYTHING).await;
        let (request, body) =
            (request.replace("USER", &user), body.replace("LARGE", &"x".repeat(SIZE)));
        assert!(!is_throttled(&served, &user, kafka).await, "before {request}");
        if request.contains("/consumers/") {
            let new = json!({"name": user, "auto.offset.reset": "earliest"}).to_string();
            send(&served, &user, "POST /consumers/c", &new).await;
            let subscribe = format!("POST /consumers/c/instances/{user}/subscription");
            send(&served, &user, &subscribe, r#"{"topics": ["t"]}"#).await;
        }
        let (status, response) = send(&served, &user, &request, &body).await;
        assert!(status < 300, "{request}: {response:.500}");
        assert!(is_throttled(&served, &user, kafka).await, "{request}");
        if !again.is_empty() {
            let response = send(&served, &user, &request, &body).await.1;
            assert!(response.contains(again), "{request}: {response:.500}");
        }
        // Nothing else is held up.
        assert_eq!(send(&served, &user, "GET /api/v1/topics/t", "").await.0, 200, "{request}");
    }
    let ends = send(&served, "root", "GET /topics/out/partitions/0/offsets", "").await.1;
    assert!(ends.contains(r#""end_offset":4"#), "a refused record was written: {ends}");
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn throttle_cuts_no_request_in_two_and_holds_no_acknowledgement_back() {
    let served = with_large_record().await;
    served.with_default_quotas(&[("producer_byte_rate", RATE), ("consumer_byte_rate", RATE)]).await;
    served.with_user("ada", &EVERYTHING).await;
    let records = vec![json!({"value": "x".repeat(200_000)}); 15];
    let response =
        send(&served, "ada", "POST /topics/out", &json!({"records": records}).to_string()).await.1;
    assert_eq!(response.matches(r#""error_code":null"#).count(), 15, "{response}");
    let page = send(&served, "root", "GET /api/v1/topics/out/messages", "").await.1;
    assert_eq!(page.matches(r#""offset":"#).count(), 15, "{page:.500}");
    let mut export =
        Open::begin(&served, "admin", "GET /api/v1/topics/out/export?format=jsonl&from=start", "")
            .await;
    export.until(r#""offset":0"#).await;
    let rest = tokio::time::timeout(Duration::from_secs(2), export.until(r#""offset":14"#)).await;
    assert!(rest.is_err(), "an export is no single request, and keeps to the quota");
    let ada = Worker(&served, format!("{JSON}{}", signed_in("ada", "secret")));
    let job = ada.fetch("").await;
    assert_eq!(ada.post("/queues/g/t/fetch", "").await.0, 429);
    assert_eq!(ada.settle("acknowledge", &job).await.0, 200);
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn requests_and_streams_wait_for_a_short_throttle_time() {
    let served = with_large_record().await;
    let large = "x".repeat(SIZE);
    post_as_root(&served, "topics/t/messages", &json!({"value": {"text": large}})).await;
    // A quota's window has 10 s, so one record is throttled for 2 s.
    let rate = SIZE as f64 / 12.0;
    served.with_default_quotas(&[("producer_byte_rate", rate), ("consumer_byte_rate", rate)]).await;
    let v2 = ("POST /topics/out", json!({"records": [{"value": large}]}).to_string());
    let v3 = format!("POST /v3/clusters/{}/topics/out/records", cluster_id(&served));
    let v3 = (v3.as_str(), json!({"value": {"type": "STRING", "data": large}}).to_string());
    let poll = ("GET /consumers/c/instances/i/records?timeout=30000&max_bytes=1", String::new());
    let create =
        ("POST /consumers/c", r#"{"name": "i", "auto.offset.reset": "earliest"}"#.to_owned());
    let assign = (
        "POST /consumers/c/instances/i/assignments",
        r#"{"partitions": [{"topic": "t", "partition": 0}]}"#.to_owned(),
    );
    let clock = &served.broker.seams.clock;
    for (user, requests) in [
        ("v2", vec![&v2, &v2]),
        ("v3", vec![&v3, &v3]),
        ("consumer", vec![&create, &assign, &poll, &poll]),
    ] {
        served.with_user(user, &EVERYTHING).await;
        let begun = clock.monotonic();
        for (request, body) in requests {
            let (status, response) = send(&served, user, request, body).await;
            assert!(status < 300 && !response.contains("quota"), "{request}: {response:.500}");
        }
        assert!(clock.monotonic().since(begun) >= Duration::from_secs(2), "{user}");
    }
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_user_cannot_take_all_searches_and_exports() {
    let served = with_large_record().await;
    let node = Arc::clone(served.http.node.get().unwrap());
    let ada =
        node.authenticator.as_ref().unwrap().admit(None, &[], Some("ada"), [127, 0, 0, 1].into());
    let ada = UserRights::of(ada.await.unwrap());
    let held: Vec<_> = (0..100).filter_map(|_| node.memory.scan(&ada).now_or_never()).collect();
    assert!(!held.is_empty());
    assert_eq!(send(&served, "root", "GET /api/v1/topics/t/export?format=csv", "").await.0, 200);
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn copy_and_redrive_wait_while_their_user_is_throttled() {
    let served = start("").await;
    served.with_letters(&["t"]).await;
    served.with_default_quotas(&[("producer_byte_rate", RATE)]).await;
    post_as_root(&served, "topics/t/messages", &json!({"value": {"text": "x".repeat(SIZE)}})).await;
    post_as_root(&served, "copies", &json!({"from": "t", "to": "copy", "records": true})).await;
    // The response waits some seconds for a single letter.
    let (_, redrive) = send(
        &served,
        "root",
        "POST /api/v1/queues/g/redrive",
        r#"{"letter": "0:0", "execute": true}"#,
    )
    .await;
    assert!(
        redrive.contains(r#""state":"running""#) && redrive.contains(r#""sent":0"#),
        "{redrive}"
    );
    let (_, copy) = send(&served, "root", "GET /api/v1/copies/copy", "").await;
    assert!(copy.contains(r#""state":"running""#) && copy.contains(r#""records":0"#), "{copy}");
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn copy_counts_towards_the_quotas_of_its_user() {
    let served = with_large_record().await;
    // A copy is compressed.
    served
        .with_default_quotas(&[("producer_byte_rate", RATE / 10.0), ("consumer_byte_rate", RATE)])
        .await;
    served.with_user("ada", &EVERYTHING).await;
    let copy = r#"{"from": "t", "to": "copy", "records": true}"#;
    assert_eq!(send(&served, "ada", "POST /api/v1/copies", copy).await.0, 201);
    let done = async {
        while !send(&served, "ada", "GET /api/v1/copies/copy", "").await.1.contains(r#""done""#) {}
    };
    tokio::time::timeout(PATIENCE, done).await.expect("the end of the copy");
    assert!(is_throttled(&served, "ada", "Fetch:t").await);
    assert!(is_throttled(&served, "ada", "Produce:t").await);
    served.stop().await;
}

/// All of a node's own clients, such as the writer of dead letters, are on its network.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_node_does_the_clusters_work_without_a_quota() {
    let served = with_large_record().await;
    served.with_user("ada", &EVERYTHING).await;
    served.with_default_quotas(&[("producer_byte_rate", 1.0), ("consumer_byte_rate", 1.0)]).await;
    let caller = Caller { requester: Some(Requester::Cluster), throttles: None };
    let pretender = CallerNetwork { inner: network_of(&served, "ada"), caller };
    let networks: [(&dyn Network, u16, bool); 3] = [
        (&**served.broker.server().network(), 9092, false),
        (&*served.broker.seams.network, 9092, true),
        (&pretender, 9094, true),
    ];
    for (network, port, is_throttled) in networks {
        for request in ["Produce:t", "Fetch:t"] {
            let address = HostPort::new("1", port);
            let connection = Connection::connect(network, &address, ClientOptions::default()).await;
            let verdict = KafkaUser(connection.unwrap()).send(request).await;
            assert_eq!(!verdict.throttle_time.is_zero(), is_throttled, "{port} {request}");
        }
    }
    served.stop().await;
}
