//! Tests who may do what over HTTP, where access is restricted, and listeners with TLS.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;

use super::*;
use ottla_net::secure::ClientTls;
use ottla_protocol::messages::alter_client_quotas::{
    AlterClientQuotasEntry, AlterClientQuotasRequest, QuotaEntity, QuotaOp,
};
use ottla_protocol::messages::alter_user_scram_credentials::{
    AlterUserScramCredentialsRequest, ScramCredentialUpsertion,
};
use ottla_protocol::messages::create_acls::{AclCreation, CreateAclsRequest};
use ottla_security::acl::{Acl, Operation, PatternType, Permission, ResourceType};
use ottla_security::sasl::Mechanism;
use ottla_security::sasl::scram::{MIN_ITERATIONS, salted};
use ottla_security::tls::TlsSettings;

pub(super) const RESTRICTED: &str = "super.users=User:ANONYMOUS\n\
    authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n";

impl Served {
    async fn with_password(&self, name: &str, password: &str) {
        let iterations = MIN_ITERATIONS;
        let salted = salted(Mechanism::ScramSha256, password, b"salt", iterations);
        let password = ScramCredentialUpsertion {
            name: name.into(),
            mechanism: Mechanism::ScramSha256.scram_code().unwrap(),
            iterations: i32::try_from(iterations).unwrap(),
            salt: b"salt".as_slice().into(),
            salted_password: salted.into(),
        };
        let upsertions = vec![password];
        let request = AlterUserScramCredentialsRequest { upsertions, ..Default::default() };
        let response = self.broker.connect().await.call(&request).await.unwrap();
        assert_eq!(response.results[0].error_code, 0, "{response:?}");
    }

    /// Makes a user with the password `secret`, who may do these things.
    pub(super) async fn with_user(&self, name: &str, rights: &[(Operation, ResourceType, &str)]) {
        self.with_password(name, "secret").await;
        self.with_acls(name, Permission::Allow, rights).await;
    }

    pub(super) async fn with_acls(
        &self,
        name: &str,
        permission: Permission,
        rights: &[(Operation, ResourceType, &str)],
    ) {
        self.with_acls_at((name, Acl::ANY), permission, rights).await;
    }

    /// Gives each user these quotas.
    pub(super) async fn with_default_quotas(&self, quotas: &[(&str, f64)]) {
        let entity = vec![QuotaEntity { entity_type: "user".into(), entity_name: None }];
        let ops =
            quotas.iter().map(|&(key, value)| QuotaOp { key: key.into(), value, remove: false });
        let entries = vec![AlterClientQuotasEntry { entity, ops: ops.collect() }];
        let request = AlterClientQuotasRequest { entries, ..Default::default() };
        let response = self.broker.connect().await.call(&request).await.unwrap();
        assert_eq!(response.entries[0].error_code, 0, "{response:?}");
    }

    pub(super) async fn with_acls_at(
        &self,
        (name, host): (&str, &str),
        permission: Permission,
        rights: &[(Operation, ResourceType, &str)],
    ) {
        let connection = self.broker.connect().await;
        let creations = rights.iter().map(|(operation, resource_type, resource)| AclCreation {
            resource_type: resource_type.code(),
            resource_name: (*resource).into(),
            resource_pattern_type: PatternType::Literal.code(),
            principal: format!("User:{name}").into(),
            host: host.into(),
            operation: operation.code(),
            permission_type: permission.code(),
        });
        let request = CreateAclsRequest { creations: creations.collect() };
        let response = connection.call(&request).await.unwrap();
        assert!(response.results.iter().all(|result| result.error_code == 0), "{response:?}");
    }
}

pub(super) fn signed_in(user: &str, password: &str) -> String {
    format!("Authorization: Basic {}\r\n", BASE64.encode(format!("{user}:{password}")))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn http_requests_are_authorized_by_acls() {
    let served = Served::start_with(RESTRICTED).await;
    let cluster = |operation| (operation, ResourceType::Cluster, Acl::CLUSTER);
    served.with_user("viewer", &[cluster(Operation::Describe)]).await;
    served.with_user("admin", &[cluster(Operation::Create)]).await;
    served.with_user("shop", &[(Operation::Write, ResourceType::Topic, "orders")]).await;
    let (viewer, admin) = (signed_in("viewer", "secret"), signed_in("admin", "secret"));
    let shop = signed_in("shop", "secret");
    let (strange, wrong) = (signed_in("nobody", "secret"), signed_in("viewer", "Secret"));
    let record = r#"{"records": [{"value": {"items": 3}}]}"#;
    let topic = r#"{"name": "orders"}"#;
    let garbage = "Authorization: Basic ?\r\n".to_owned();
    let nobody = String::new();
    for (user, request, body, status, says) in [
        (&nobody, "GET /healthz", "", 200, "ok"),
        (&nobody, "GET /", "", 200, "Ottla"),
        (&nobody, "GET /metrics", "", 401, "authenticate with"),
        (&nobody, "GET /api/v1/topics", "", 401, "NOT_SIGNED_IN"),
        (&nobody, "GET /subjects", "", 401, "\"error_code\":401"),
        (&garbage, "GET /api/v1/topics", "", 401, "NOT_SIGNED_IN"),
        (&strange, "GET /api/v1/topics", "", 401, "NOT_SIGNED_IN"),
        (&wrong, "GET /api/v1/topics", "", 401, "NOT_SIGNED_IN"),
        (&viewer, "GET /api/v1/topics", "", 200, "["),
        (&viewer, "POST /api/v1/topics", topic, 403, "permission Create on the Topic orders"),
        (&viewer, "GET /api/v1/plans/balance", "", 200, "moves"),
        (&viewer, "DELETE /api/v1/reassignments", "", 403, "permission Alter on the Cluster"),
        (&viewer, "DELETE /api/v1/brokers/1", "", 403, "permission Alter on the Cluster"),
        (&shop, "GET /api/v1/brokers", "", 403, "permission Describe on the Cluster"),
        (&admin, "POST /api/v1/topics", topic, 201, "orders"),
        (
            &viewer,
            "GET /api/v1/topics/orders/messages",
            "",
            403,
            "permission Read on the Topic orders",
        ),
        (&shop, "POST /topics/orders", record, 200, "\"offset\":0"),
        (&shop, "POST /topics/parcels", record, 403, "\"error_code\":403"),
        (&viewer, "GET /subjects", "", 403, "\"error_code\":403"),
    ] {
        let kind = match request.contains(" /topics/") {
            true => "application/vnd.kafka.json.v2+json",
            false => "application/json",
        };
        let headers = format!("{user}X-Ottla-Console: 1\r\nContent-Type: {kind}\r\n");
        let (found, response) = served.send(request, &headers, body).await;
        assert_eq!(found, status, "{user}{request}: {response}");
        assert!(response.contains(says), "{user}{request}: {response}");
    }
    let challenge = String::from_utf8(served.exchange("GET /metrics", "", "").await).unwrap();
    assert!(challenge.to_lowercase().contains("www-authenticate: basic"), "{challenge}");
    served.stop().await;
}

/// The user, the request, its body, the status, and a part of the response.
type Step<'a> = (&'a str, &'a str, &'a str, u16, &'a str);

async fn talk_as_users(served: &Served, dialogue: &[Step<'_>]) {
    for (user, request, body, status, says) in dialogue {
        let kind = match request {
            _ if request.contains(" /api/") => "application/json",
            _ if body.contains("value_schema") => "application/vnd.kafka.avro.v2+json",
            _ if request.contains(" /topics/") => "application/vnd.kafka.json.v2+json",
            _ => "application/vnd.kafka.v2+json",
        };
        let signed_in = signed_in(user, "secret");
        let headers = format!("{signed_in}X-Ottla-Console: 1\r\nContent-Type: {kind}\r\n");
        let (found, response) = served.send(request, &headers, body).await;
        assert!(
            found == *status && response.contains(says),
            "{user}: {request}: {found} {response}"
        );
    }
}

/// Starts a node whose topics `pay` and `news` have a record each. The user `root` may do everything.
async fn with_records() -> Served {
    let served = Served::start_with(&format!("offsets.topic.num.partitions=1\n{RESTRICTED}")).await;
    let all = |resource_type, name| (Operation::All, resource_type, name);
    let cluster = all(ResourceType::Cluster, Acl::CLUSTER);
    let (topics, groups) = (all(ResourceType::Topic, Acl::ANY), all(ResourceType::Group, Acl::ANY));
    served.with_user("root", &[cluster, topics, groups]).await;
    let dialogue = [
        ("root", "POST /api/v1/topics", r#"{"name": "pay", "partitions": 1}"#, 201, ""),
        ("root", "POST /api/v1/topics", r#"{"name": "news", "partitions": 1}"#, 201, ""),
        ("root", "POST /topics/pay", r#"{"records": [{"value": "salary"}]}"#, 200, ""),
        ("root", "POST /topics/news", r#"{"records": [{"value": "weather"}]}"#, 200, ""),
    ];
    talk_as_users(&served, &dialogue).await;
    served
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn consumer_instance_gives_no_record_of_a_denied_topic() {
    let served = with_records().await;
    let reads = |resource_type, name| (Operation::Read, resource_type, name);
    let (group, topics) = (reads(ResourceType::Group, "g"), reads(ResourceType::Topic, Acl::ANY));
    served.with_user("ada", &[group, topics]).await;
    served.with_acls("ada", Permission::Deny, &[reads(ResourceType::Topic, "pay")]).await;
    let new = r#"{"name": "i", "format": "json", "auto.offset.reset": "earliest"}"#;
    let pay = r#"{"partitions": [{"topic": "pay", "partition": 0}]}"#;
    let offsets = r#"{"offsets": [{"topic": "pay", "partition": 0, "offset": 0}]}"#;
    let absent = r#"{"partitions": [{"topic": "pay", "partition": 99}]}"#;
    let subscribe = "POST /consumers/g/instances/i/subscription";
    let assign = "POST /consumers/g/instances/i/assignments";
    let read = "GET /consumers/g/instances/i/records?timeout=30000";
    let denied = "permission Read on the Topic pay";
    let dialogue = [
        ("ada", "POST /consumers/g", new, 200, ""),
        ("ada", subscribe, r#"{"topics": ["news", "pay"]}"#, 403, denied),
        ("ada", assign, pay, 403, denied),
        ("ada", "POST /consumers/g/instances/i/offsets", offsets, 403, denied),
        // The instance is another user's.
        ("root", assign, pay, 403, "another user"),
        ("root", read, "", 403, "another user"),
        ("ada", "POST /consumers/g/instances/i/positions/end", pay, 403, denied),
        ("ada", "POST /consumers/g/instances/i/positions/end", absent, 403, denied),
        ("ada", "DELETE /consumers/g/instances/i/subscription", "", 204, ""),
        ("ada", subscribe, r#"{"topic_pattern": "news|pay"}"#, 204, ""),
        ("ada", read, "", 200, "weather"),
        ("ada", "GET /consumers/g/instances/i/subscription", "", 200, r#"["news"]"#),
        ("root", "DELETE /consumers/g/instances/i", "", 204, ""),
    ];
    talk_as_users(&served, &dialogue).await;
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn open_tail_ends_when_its_topic_is_denied() {
    let served = with_records().await;
    let pay = (Operation::Read, ResourceType::Topic, "pay");
    served
        .with_user("ada", &[(Operation::Describe, ResourceType::Cluster, Acl::CLUSTER), pay])
        .await;
    let tailing = async {
        let mut stream = TcpNetwork.connect(&served.address).await.unwrap();
        let request = format!(
            "GET /api/v1/topics/pay/tail HTTP/1.1\r\nHost: {}\r\nConnection: close\r\n{}\r\n",
            served.address,
            signed_in("ada", "secret")
        );
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut status = [0; 12];
        stream.read_exact(&mut status).await.unwrap();
        assert_eq!(&status, b"HTTP/1.1 200");
        served.with_acls("ada", Permission::Deny, &[pay]).await;
        let dialogue = [
            ("ada", "GET /api/v1/topics/pay/messages", "", 403, ""),
            ("root", "POST /topics/pay", r#"{"records": [{"value": "bonus"}]}"#, 200, ""),
        ];
        talk_as_users(&served, &dialogue).await;
        let mut events = String::new();
        stream.read_to_string(&mut events).await.unwrap();
        events
    };
    let events = tokio::time::timeout(PATIENCE, tailing).await.expect("the end of the stream");
    assert!(events.contains("Read on the Topic pay") && !events.contains("bonus"), "{events}");
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn denial_names_the_missing_acl() {
    let served = with_records().await;
    served.with_user("ops", &[(Operation::Alter, ResourceType::Cluster, Acl::CLUSTER)]).await;
    let writes = |name| (Operation::Write, ResourceType::Topic, name);
    served.with_user("bob", &[writes("news"), writes("absent")]).await;
    let copy = r#"{"from": "pay", "to": "copy", "records": true}"#;
    let reset = r#"{"topic": "pay", "to": "latest"}"#;
    let configs = r#"{"delete": ["compression.type"]}"#;
    let wake = r#"{"action": "wake", "all": true}"#;
    let limited =
        r#"{"moves": [{"topic": "pay", "partition": 0, "from": [1], "to": [1]}], "throttle": 9}"#;
    let with_schema = r#"{"value_schema": "\"string\"", "records": [{"value": "x"}]}"#;
    let dialogue = [
        ("ops", "POST /api/v1/topics/pay/messages", "{}", 403, "Write on the Topic pay"),
        ("ops", "POST /api/v1/topics/pay/purge", "{}", 403, "Delete on the Topic pay"),
        ("ops", "DELETE /api/v1/topics/pay", "", 403, "Delete on the Topic pay"),
        ("bob", "DELETE /api/v1/topics/news", "", 403, "Delete on the Topic news"),
        ("ops", "PATCH /api/v1/topics/pay/configs", configs, 403, "AlterConfigs on the Topic pay"),
        ("ops", "POST /api/v1/topics/pay/partitions", r#"{"total": 2}"#, 403, "Alter on the Topic"),
        ("ops", "POST /api/v1/topics", r#"{"name": "new"}"#, 403, "Create on the Topic new"),
        ("ops", "PATCH /api/v1/brokers/configs", configs, 403, "AlterConfigs on the Cluster"),
        ("ops", "POST /api/v1/reassignments", limited, 403, "AlterConfigs on the Topic pay"),
        ("ops", "POST /api/v1/copies", copy, 403, "DescribeConfigs on the Topic pay"),
        ("ops", "POST /api/v1/groups/hr/offsets", reset, 403, "Read on the Group hr"),
        ("ops", "POST /api/v1/queues/hr/sleepers", wake, 403, "Read on the Group hr"),
        ("ops", "DELETE /api/v1/groups/hr", "", 403, "Delete on the Group hr"),
        ("bob", "POST /topics/news", with_schema, 403, "Write on the Topic _schemas"),
        ("bob", "POST /topics/absent", r#"{"records": [{"value": 1}]}"#, 404, "permission Create"),
        ("bob", "GET /api/v1/cluster", "", 200, r#""topics":1,"#),
    ];
    talk_as_users(&served, &dialogue).await;
    served.stop().await;
}

/// Returns an answer's body and the cookie that it sets.
pub(super) fn with_cookie(response: &[u8]) -> (String, String) {
    let text = String::from_utf8_lossy(response).into_owned();
    let line = text.lines().find_map(|line| line.strip_prefix("set-cookie: "));
    let cookie = line.and_then(|line| line.split(';').next()).unwrap_or_default().to_owned();
    (text, cookie)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn session_lasts_until_sign_out_or_password_change() {
    const SESSION: &str = "/api/v1/session";
    let served = Served::start_with(RESTRICTED).await;
    served.with_user("viewer", &[(Operation::Describe, ResourceType::Cluster, Acl::CLUSTER)]).await;
    let console = "X-Ottla-Console: 1\r\nContent-Type: application/json\r\n";
    let sign_in = |password: &str| {
        let body = format!(r#"{{"user": "viewer", "password": "{password}"}}"#);
        let request = format!("POST {SESSION}");
        let served = &served;
        async move { with_cookie(&served.exchange(&request, console, &body).await) }
    };
    let (refused, no_cookie) = sign_in("guessed").await;
    assert!(refused.contains(" 401 ") && no_cookie.is_empty(), "{refused}");
    assert!(!refused.to_lowercase().contains("basic"), "no dialog of the browser: {refused}");
    let (response, cookie) = sign_in("secret").await;
    assert!(
        response.contains(r#"{"user":"viewer","may_change":false,"may_change_resources":false,"#),
        "{response}"
    );
    assert!(response.contains("HttpOnly; SameSite=Strict"), "{response}");
    let shown = format!("{console}Cookie: {cookie}\r\n");
    let topic = r#"{"name": "orders"}"#;
    for (headers, request, body, status) in [
        (shown.as_str(), format!("GET {SESSION}"), "", 200),
        (&shown, "GET /api/v1/topics".to_owned(), "", 200),
        (&shown, "POST /api/v1/topics".to_owned(), topic, 403),
        (console, format!("GET {SESSION}"), "", 401),
        (console, "GET /".to_owned(), "", 200),
        (console, "GET /main.js".to_owned(), "", 200),
        (&shown, format!("DELETE {SESSION}"), "", 204),
        (&shown, "GET /api/v1/topics".to_owned(), "", 401),
    ] {
        let (found, response) = served.send(&request, headers, body).await;
        assert_eq!(found, status, "{request}: {response}");
    }
    let (_, cookie) = sign_in("secret").await;
    let shown = format!("{console}Cookie: {cookie}\r\n");
    assert_eq!(served.send("GET /api/v1/topics", &shown, "").await.0, 200);
    served.with_password("viewer", "changed").await;
    let (status, _) = served.send("GET /api/v1/topics", &shown, "").await;
    assert_eq!(status, 401, "whoever knows the old password is out");
    served.stop().await;
}

/// Returns a listener with a certificate of its own, which clients may show too.
fn secure_listener() -> (HttpConfig, TlsSettings) {
    let made = rcgen::generate_simple_self_signed(vec!["127.0.0.1".to_owned()]).unwrap();
    let pairs = BTreeMap::from([
        ("ssl.keystore.key", made.signing_key.serialize_pem()),
        ("ssl.keystore.certificate.chain", made.cert.pem()),
        ("ssl.truststore.certificates", made.cert.pem()),
        ("ssl.client.auth", "requested".to_owned()),
        ("ssl.principal.mapping.rules", "RULE:^CN=rcgen.*$/ada/".to_owned()),
    ]);
    let tls = TlsSettings::read(&|key| pairs.get(key).cloned()).unwrap();
    let config = HttpConfig {
        listeners: vec![HostPort::new("127.0.0.1", 0)],
        is_default: false,
        is_read_only: false,
        host_names: Vec::new(),
        tls: Some(tls.clone()),
    };
    (config, tls)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn client_certificate_authenticates_the_http_user() {
    let (config, tls) = secure_listener();
    let broker = Broker::start_with(seams(), RESTRICTED).await;
    let bound = BoundHttp::bind(&TcpNetwork, &config).await.unwrap();
    let address = bound.addresses().next().unwrap();
    let http = bound.serve(Health::of_start(&broker.server().configuration().current()));
    http.hand_over(Node::of(broker.server(), Arc::clone(&broker.seams.clock)).unwrap());
    let client = ClientTls::load_after(None, &tls, 0).unwrap();
    for (path, says) in
        [("session", "\"user\":\"ada\""), ("brokers", "that requires the permission Describe")]
    {
        let talking = async {
            let stream = TcpNetwork.connect(&address).await.unwrap();
            let mut stream = client.connect(stream, &address).await.unwrap();
            let request = format!(
                "GET /api/v1/{path} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n"
            );
            stream.write_all(request.as_bytes()).await.unwrap();
            let mut response = Vec::new();
            let _ = stream.read_to_end(&mut response).await;
            String::from_utf8_lossy(&response).into_owned()
        };
        let response = tokio::time::timeout(PATIENCE, talking).await.expect("waited for an answer");
        assert!(response.contains(says), "{path}: {response}");
    }
    http.stop().await;
    broker.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tls_listener_refuses_plaintext_http() {
    let (config, tls) = secure_listener();
    let broker = Broker::start().await;
    let bound = BoundHttp::bind(&TcpNetwork, &config).await.unwrap();
    let address = bound.addresses().next().unwrap();
    let http = bound.serve(Health::of_start(&broker.server().configuration().current()));
    let request = format!("GET /healthz HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n");
    let client = ClientTls::load_after(None, &tls, 0).unwrap();
    for is_secure in [true, false] {
        let talking = async {
            let mut stream = TcpNetwork.connect(&address).await.unwrap();
            if is_secure {
                stream = client.connect(stream, &address).await.unwrap();
            }
            stream.write_all(request.as_bytes()).await.unwrap();
            let mut response = Vec::new();
            let _ = stream.read_to_end(&mut response).await;
            response
        };
        let response = tokio::time::timeout(PATIENCE, talking).await.expect("waited for an answer");
        assert_eq!(response.starts_with(b"HTTP/1.1 200"), is_secure, "{response:?}");
    }
    http.stop().await;
    broker.stop().await;
}
