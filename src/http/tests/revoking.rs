//! Tests that streams and jobs end when their user loses a right or is deleted, and streams with their credential.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use tokio::net::{TcpSocket, TcpStream};

use super::queues::SMALL;
use super::users::{RESTRICTED, signed_in, with_cookie};
use super::*;
use ottla_protocol::messages::alter_user_scram_credentials::{
    AlterUserScramCredentialsRequest, ScramCredentialDeletion,
};
use ottla_security::acl::{Acl, Operation, Permission, ResourceType};
use ottla_security::sasl::Mechanism;

pub(super) const EVERYTHING: [(Operation, ResourceType, &str); 4] = [
    (Operation::All, ResourceType::Cluster, Acl::CLUSTER),
    (Operation::All, ResourceType::Topic, Acl::ANY),
    (Operation::All, ResourceType::Group, Acl::ANY),
    (Operation::All, ResourceType::TransactionalId, Acl::ANY),
];

const CONSOLE: &str = "X-Ottla-Console: 1\r\nContent-Type: application/json\r\n";
const TAIL: &str = "GET /api/v1/topics/t/tail";

/// Starts a node on which the user `root` may do everything.
pub(super) async fn with_root() -> Served {
    let settings = format!("{SMALL}{RESTRICTED}transaction.state.log.num.partitions=1\n");
    let served = Served::start_with(&settings).await;
    served.with_user("root", &EVERYTHING).await;
    served
}

pub(super) async fn post_as_root(served: &Served, path: &str, body: &Value) {
    let (status, response) = served.send_as("root", &format!("POST /api/v1/{path}"), body).await;
    assert!(status < 300, "{path}: {response}");
}

/// A request whose response is read bit by bit.
pub(super) struct Open(TcpStream, Vec<u8>);

impl Open {
    pub async fn begin(served: &Served, user: &str, request: &str, headers: &str) -> Open {
        Open::with_headers(served, request, &format!("{}{headers}", signed_in(user, "secret")))
            .await
    }

    async fn with_headers(served: &Served, request: &str, headers: &str) -> Open {
        let socket = TcpSocket::new_v4().unwrap();
        // Otherwise a whole export fits into the buffers.
        socket.set_recv_buffer_size(16 << 10).unwrap();
        let address = served.address.to_string();
        let stream = socket.connect(address.parse().unwrap()).await.unwrap();
        let mut open = Open(stream, Vec::new());
        let head = format!("{request} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n");
        open.write(&format!("{head}{headers}\r\n")).await;
        open
    }

    async fn write(&mut self, text: &str) {
        self.0.write_all(text.as_bytes()).await.unwrap();
    }

    /// Reads until `text` has come. Returns all so far.
    pub async fn until(&mut self, text: &str) -> String {
        let reading = async {
            loop {
                let all = String::from_utf8_lossy(&self.1).into_owned();
                if all.contains(text) {
                    return all;
                }
                assert!(self.0.read_buf(&mut self.1).await.unwrap() > 0, "no {text} in {all}");
            }
        };
        tokio::time::timeout(PATIENCE, reading).await.expect(text)
    }

    async fn rest(mut self) -> String {
        // A response that is cut off may end with an error.
        let _ =
            tokio::time::timeout(PATIENCE, self.0.read_to_end(&mut self.1)).await.expect("the end");
        String::from_utf8_lossy(&self.1).into_owned()
    }
}

/// What happens to a user.
#[derive(Debug, Clone, Copy)]
enum Loss {
    Denied(Operation, ResourceType, &'static str),
    Deleted,
}

const READ: Loss = Loss::Denied(Operation::Read, ResourceType::Topic, "t");

impl Loss {
    /// Returns a part of the error that the user gets from now on.
    async fn befall(self, served: &Served, user: &str) -> String {
        if let Loss::Denied(operation, kind, name) = self {
            served.with_acls(user, Permission::Deny, &[(operation, kind, name)]).await;
            return format!("permission {} on the {} {name}", operation.title(), kind.title());
        }
        let mechanism = Mechanism::ScramSha256.scram_code().unwrap();
        let deletions = vec![ScramCredentialDeletion { name: user.into(), mechanism }];
        let request = AlterUserScramCredentialsRequest { deletions, ..Default::default() };
        let response = served.broker.connect().await.call(&request).await.unwrap();
        assert_eq!(response.results[0].error_code, 0, "{response:?}");
        let (status, _) = served.send_as(user, "GET /api/v1/session", &Value::Null).await;
        assert_eq!(status, 401, "the password is not remembered");
        "the user was deleted".to_owned()
    }
}

/// Makes a user with all rights.
async fn new_user(served: &Served, index: usize) -> String {
    let user = format!("user{index}");
    served.with_user(&user, &EVERYTHING).await;
    user
}

/// Waits until the job at `path` has ended, and returns its description.
async fn ended(served: &Served, path: &str) -> String {
    let waiting = async {
        loop {
            let (_, job) = served.send_as("root", &format!("GET {path}"), &Value::Null).await;
            if !job.contains(r#""state":"running""#) {
                return job;
            }
        }
    };
    tokio::time::timeout(PATIENCE, waiting).await.expect("the end of the job")
}

/// Starts a node whose topic `t` has more than the buffers of a connection hold, and at last `bonus`.
async fn with_large_topic() -> Served {
    let served = with_root().await;
    post_as_root(&served, "topics", &json!({"name": "t", "partitions": 1})).await;
    let large = json!({"value": {"text": "x".repeat(500_000)}});
    for _ in 0..24 {
        post_as_root(&served, "topics/t/messages", &large).await;
    }
    post_as_root(&served, "topics/t/messages", &json!({"value": {"text": "bonus"}})).await;
    served
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn export_is_cut_off_when_its_user_loses_the_right() {
    let served = with_large_topic().await;
    for (index, loss) in [READ, Loss::Deleted].into_iter().enumerate() {
        let user = new_user(&served, index).await;
        let request = "GET /api/v1/topics/t/export?format=jsonl&from=start";
        let mut export = Open::begin(&served, &user, request, "").await;
        export.until("xxx").await;
        loss.befall(&served, &user).await;
        let file = export.rest().await;
        assert!(!file.contains("bonus") && !file.ends_with("\r\n0\r\n\r\n"), "{loss:?}");
    }
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn throttled_export_is_cut_off_within_a_page() {
    let served = with_large_topic().await;
    served.with_default_quotas(&[("consumer_byte_rate", 500.0)]).await;
    let user = new_user(&served, 0).await;
    let request = "GET /api/v1/topics/t/export?format=jsonl&from=start";
    let mut export = Open::begin(&served, &user, request, "").await;
    export.until("xxx").await;
    READ.befall(&served, &user).await;
    let file = export.rest().await;
    assert!(file.len() < 500_000 && !file.ends_with("\r\n0\r\n\r\n"), "{}", file.len());
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn copy_fails_when_its_user_loses_a_right() {
    let served = with_large_topic().await;
    // The quota keeps the copies running.
    served.with_default_quotas(&[("consumer_byte_rate", 100_000.0)]).await;
    // The last column tells whether the new topic still gets its own settings.
    let cases = [
        ("a", READ, true),
        ("b", Loss::Denied(Operation::Write, ResourceType::Topic, "b"), true),
        ("c", Loss::Denied(Operation::AlterConfigs, ResourceType::Topic, "c"), false),
    ];
    for (index, (to, loss, is_settled)) in cases.into_iter().enumerate() {
        let user = new_user(&served, index).await;
        let copy = json!({"from": "t", "to": to, "records": true});
        assert_eq!(served.send_as(&user, "POST /api/v1/copies", &copy).await.0, 201);
        let says = loss.befall(&served, &user).await;
        let job = ended(&served, &format!("/api/v1/copies/{to}")).await;
        assert!(job.contains(r#""state":"failed""#) && job.contains(&says), "{job}");
        assert_eq!(served.send_as(&user, "POST /api/v1/copies", &copy).await.0, 403, "{loss:?}");
        if !is_settled {
            let image = served.broker.server().controller().metadata().image();
            assert!(image.topic(to).unwrap().configs.contains_key("retention.ms"), "{loss:?}");
        }
    }
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn redrive_fails_when_its_user_loses_a_right() {
    let served = with_root().await;
    served.with_user("admin", &EVERYTHING).await;
    served.with_letters(&["t"; 40]).await;
    let losses = [
        Loss::Denied(Operation::Read, ResourceType::Topic, "dlq.t"),
        Loss::Denied(Operation::Write, ResourceType::Topic, "dlq.t.ottla-redriven"),
        Loss::Denied(Operation::DescribeConfigs, ResourceType::Group, "g"),
        Loss::Deleted,
    ];
    for (index, loss) in losses.into_iter().enumerate() {
        let user = new_user(&served, index).await;
        let all = json!({"all": true, "rate": 1, "execute": true});
        assert_eq!(served.send_as(&user, "POST /api/v1/queues/g/redrive", &all).await.0, 200);
        let says = loss.befall(&served, &user).await;
        let job = ended(&served, "/api/v1/queues/g/redrive").await;
        assert!(job.contains(r#""state":"failed""#) && job.contains(&says), "{loss:?}: {job}");
    }
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn streams_of_events_fail_when_their_user_loses_a_right() {
    let served = with_root().await;
    post_as_root(&served, "topics", &json!({"name": "t", "partitions": 1})).await;
    let cases =
        [("topics/t/tail", Loss::Deleted), ("topics/t/tail", READ), ("events", Loss::Deleted)];
    for (index, (path, loss)) in cases.into_iter().enumerate() {
        let user = new_user(&served, index).await;
        let mut stream = Open::begin(&served, &user, &format!("GET /api/v1/{path}"), "").await;
        stream.until("200 OK").await;
        let says = loss.befall(&served, &user).await;
        post_as_root(&served, "topics/t/messages", &json!({"value": {"text": "bonus"}})).await;
        let events = stream.rest().await;
        assert!(events.contains(&says) && !events.contains("bonus"), "{path}: {events}");
    }
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stream_of_produced_records_is_refused_when_its_user_loses_the_right() {
    let served = with_root().await;
    post_as_root(&served, "topics", &json!({"name": "t", "partitions": 1})).await;
    let cluster = served.send_as("root", "GET /api/v1/cluster", &Value::Null).await.1;
    let cluster: Value = serde_json::from_str(&cluster).unwrap();
    let request =
        format!("POST /v3/clusters/{}/topics/t/records", cluster["cluster_id"].as_str().unwrap());
    let record = r#"{"value": {"type": "STRING", "data": "x"}}"#;
    let chunk = format!("{:x}\r\n{record}\r\n", record.len());
    let user = new_user(&served, 0).await;
    let headers = "Content-Type: application/json\r\nTransfer-Encoding: chunked\r\n";
    let mut stream = Open::begin(&served, &user, &request, headers).await;
    stream.write(&chunk).await;
    stream.until(r#""offset":0"#).await;
    let says =
        Loss::Denied(Operation::Write, ResourceType::Topic, "t").befall(&served, &user).await;
    stream.write(&format!("{chunk}0\r\n\r\n")).await;
    let responses = stream.rest().await;
    assert!(responses.contains(&says) && !responses.contains(r#""offset":1"#), "{responses}");
    served.stop().await;
}

/// Writes a record, which the open tail must not show.
async fn assert_has_ended(served: &Served, tail: Open) {
    post_as_root(served, "topics/t/messages", &json!({"value": {"text": "bonus"}})).await;
    let events = tail.rest().await;
    assert!(events.contains("NOT_SIGNED_IN") && !events.contains("bonus"), "{events}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sign_out_ends_a_stream_but_no_job() {
    let served = with_root().await;
    served.with_user("admin", &EVERYTHING).await;
    served.with_letters(&["t"; 3]).await;
    post_as_root(&served, "topics", &json!({"name": "idle", "partitions": 1})).await;
    let proof = r#"{"user": "admin", "password": "secret"}"#;
    let (_, cookie) = with_cookie(&served.exchange("POST /api/v1/session", CONSOLE, proof).await);
    let shown = format!("{CONSOLE}Cookie: {cookie}\r\n");
    let mut tail = Open::with_headers(&served, TAIL, &shown).await;
    tail.until("200 OK").await;
    let mut idle = Open::with_headers(&served, "GET /api/v1/topics/idle/tail", &shown).await;
    idle.until("200 OK").await;
    let all = r#"{"all": true, "rate": 1, "execute": true}"#;
    assert_eq!(served.send("POST /api/v1/queues/g/redrive", &shown, all).await.0, 200);
    assert_eq!(served.send("DELETE /api/v1/session", &shown, "").await.0, 204);
    assert_has_ended(&served, tail).await;
    assert!(idle.rest().await.contains("NOT_SIGNED_IN"));
    let job = ended(&served, "/api/v1/queues/g/redrive").await;
    assert!(job.contains(r#""state":"done""#), "{job}");
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stream_ends_with_its_token() {
    let served = Served::start_with(&format!(
        "{RESTRICTED}listeners=PLAINTEXT://1:9092,CONTROLLER://1:9093,SASL_PLAINTEXT://1:9094\n\
         sasl.enabled.mechanisms=OAUTHBEARER\nsasl.oauthbearer.clock.skew.seconds=0\n\
         sasl.server.callback.handler.class=org.apache.kafka.common.security.oauthbearer.\
         internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler\n"
    ))
    .await;
    served.with_user("root", &EVERYTHING).await;
    post_as_root(&served, "topics", &json!({"name": "t", "partitions": 1})).await;
    let now_s = served.broker.seams.clock.wall().0 / 1_000;
    let parts = [json!({"alg": "none"}), json!({"sub": "root", "exp": now_s + 6})];
    let [head, claims] = parts.map(|part| URL_SAFE_NO_PAD.encode(part.to_string()));
    let shown = format!("Authorization: Bearer {head}.{claims}.\r\n");
    let mut tail = Open::with_headers(&served, TAIL, &shown).await;
    tail.until("200 OK").await;
    let refused = async { while served.send("GET /api/v1/session", &shown, "").await.0 != 401 {} };
    tokio::time::timeout(PATIENCE / 2, refused).await.expect("the end of the token");
    assert_has_ended(&served, tail).await;
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn change_is_refused_if_its_user_loses_the_right_before_the_body_arrives() {
    let served = with_root().await;
    post_as_root(&served, "topics", &json!({"name": "t", "partitions": 1})).await;
    let user = new_user(&served, 0).await;
    let headers = format!("{CONSOLE}Expect: 100-continue\r\nContent-Length: 2\r\n");
    let mut purge = Open::begin(&served, &user, "POST /api/v1/topics/t/purge", &headers).await;
    purge.until("100 Continue").await;
    let loss = Loss::Denied(Operation::Delete, ResourceType::Topic, "t");
    let says = loss.befall(&served, &user).await;
    purge.write("{}").await;
    let response = purge.rest().await;
    assert!(response.contains(&says), "{response}");
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn producer_that_is_denied_the_registry_names_no_schema() {
    let served = with_root().await;
    post_as_root(&served, "topics", &json!({"name": "t"})).await;
    let user = new_user(&served, 0).await;
    let says = Loss::Denied(Operation::Read, ResourceType::Topic, "_schemas");
    let says = says.befall(&served, &user).await;
    let avro = "Content-Type: application/vnd.kafka.avro.v2+json\r\n";
    let headers = format!("{}{avro}", signed_in(&user, "secret"));
    let body = json!({"value_schema_id": 1, "records": [{"value": "x"}]}).to_string();
    let (_, response) = served.send("POST /topics/t", &headers, &body).await;
    assert!(response.contains(&says), "{response}");
    served.stop().await;
}
