//! Clients at listeners with TLS and SASL, over loopback sockets: who gets in, and what the others are
//! told.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod issuer;
mod renewing;
mod version1;

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use bytes::Bytes;
use futures::future::BoxFuture;
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair, date_time_ymd,
};
use rustls::InvalidMessage;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::task::JoinHandle;

use super::entrance::EntranceRefusal;
use super::sign_in::sign_in;
use super::*;
use crate::client::{ClientOptions, Connection, SOFTWARE_NAME};
use crate::connection::{Ended, context};
use crate::server::{
    Class, Handled, RequestContext, Server, ServerLimits, Service, ServiceResponse,
};
use crate::service::{Begins, ClientSoftware};
use crate::transport::{BoxStream, HostPort, Listener, Network, TcpNetwork};
use ottla_protocol::codec::{Message, Writer};
use ottla_protocol::header::{RequestHeader, encode_response_header};
use ottla_protocol::messages::api_versions::{ApiVersion, ApiVersionsRequest, ApiVersionsResponse};
use ottla_protocol::{ApiKey, Request};
use ottla_security::sasl::client::Credential;
use ottla_security::sasl::scram::MIN_ITERATIONS;
use ottla_security::sasl::{Accounts, Identity, Mechanism, ScramCredential};
use ottla_security::tls::TlsSettings;
use ottla_types::clock::SystemClock;
use ottla_types::random::SystemRandom;

/// Tells its versions, and the client's principal in place of a client id.
struct Versions;

impl Service for Versions {
    fn handle(
        &self,
        context: Arc<RequestContext>,
        header: RequestHeader,
        _: Bytes,
    ) -> BoxFuture<'static, Handled> {
        let api = ApiKey::ApiVersions;
        assert_eq!(header.api_key, api.code());
        let row = ApiVersion {
            api_key: api.code(),
            min_version: 0,
            max_version: *ApiVersionsRequest::VERSIONS.end(),
        };
        let software = ClientSoftware { name: SOFTWARE_NAME.to_owned(), version: String::new() };
        let _ = context.client_software.set(software);
        // The principal travels in the throttle time's place: its length tells users apart.
        let response = ApiVersionsResponse {
            api_keys: vec![row],
            throttle_time_ms: i32::try_from(context.principal.len()).unwrap(),
            ..ApiVersionsResponse::default()
        };
        let mut writer = Writer::new();
        encode_response_header(api, header.api_version, header.correlation_id, &mut writer);
        response.encode(&mut writer, header.api_version).unwrap();
        Box::pin(async move { Handled::Now(ServiceResponse::Frame(writer.into_parts())) })
    }
}

/// The password of Ada, and of the user `node`, is `right`.
struct Ada;

impl Accounts for Ada {
    fn has_password(&self, user: &str, password: &str) -> bool {
        (user, password) == ("ada", "right")
    }

    fn scram(&self, mechanism: Mechanism, user: &str) -> Option<ScramCredential> {
        let stored = || ScramCredential::of_password(mechanism, "right", b"salt", MIN_ITERATIONS);
        ["ada", "node"].contains(&user).then(stored)
    }

    fn is_node(&self, user: &str) -> bool {
        user == "node"
    }

    fn decoy(&self, mechanism: Mechanism, user: &str) -> ScramCredential {
        ScramCredential::decoy(mechanism, b"x", user)
    }

    fn bearer(&self, _: &str) -> Result<Identity, String> {
        Err("no tokens here".to_owned())
    }
}

/// An authority, and the certificates that it has issued.
struct Authority(CertifiedIssuer<'static, KeyPair>);

impl Authority {
    fn new() -> Authority {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.distinguished_name.push(DnType::CommonName, "authority");
        let issued = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap());
        Authority(issued.unwrap())
    }

    fn pem(&self) -> String {
        self.0.pem()
    }

    /// Returns the settings with a key and its certificate for `name`.
    fn issue(&self, name: &str, change: impl Fn(&mut CertificateParams)) -> Pairs {
        let mut params = CertificateParams::new(vec![name.to_owned()]).unwrap();
        params.distinguished_name.push(DnType::CommonName, name);
        change(&mut params);
        let key = KeyPair::generate().unwrap();
        let certificate = params.signed_by(&key, &self.0).unwrap();
        vec![
            ("ssl.keystore.key".to_owned(), key.serialize_pem()),
            ("ssl.keystore.certificate.chain".to_owned(), certificate.pem()),
        ]
    }
}

/// Settings with their values.
type Pairs = Vec<(String, String)>;

fn trusting(authority: &Authority) -> Pairs {
    vec![("ssl.truststore.certificates".to_owned(), authority.pem())]
}

fn settings(pairs: &[Vec<(String, String)>]) -> BTreeMap<String, String> {
    pairs.iter().flatten().cloned().collect()
}

fn tls(pairs: &BTreeMap<String, String>) -> TlsSettings {
    TlsSettings::read(&|key| pairs.get(key).cloned()).unwrap()
}

struct Listening {
    address: HostPort,
    _server: Server,
}

async fn listen(entrance: Entrance) -> Listening {
    let listener = TcpNetwork.bind(&HostPort::new("127.0.0.1", 0)).await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let server = serve(listener, entrance, Arc::new(Versions));
    Listening { address: HostPort::new("localhost", port), _server: server }
}

fn serve(listener: Box<dyn Listener>, entrance: Entrance, service: Arc<dyn Service>) -> Server {
    let limits = ServerLimits {
        socket_request_max_bytes: 1 << 20,
        queued_max_request_bytes: None,
        queued_max_response_bytes: usize::MAX,
        connections_max_idle: None,
        max_connections: 100,
        max_connection_creation_rate: usize::MAX,
        max_connections_per_ip: usize::MAX,
        max_connections_per_ip_overrides: BTreeMap::new(),
    };
    let server = Server::new(limits, Arc::new(SystemClock::new()));
    let entrance = Arc::new(ArcSwap::from_pointee(entrance));
    server.listen("L", Class::Limited, listener, entrance, service);
    server
}

impl Listening {
    /// Connects with those settings. Returns the length of the principal's name, or what is said.
    async fn knock(&self, pairs: &BTreeMap<String, String>) -> Result<i32, String> {
        let security =
            ClientSecurity::read(&|key| pairs.get(key).cloned()).map_err(|it| it.to_string())?;
        let network = SecureNetwork::of_program(Arc::new(TcpNetwork), &security);
        let network = network.map_err(|error| error.to_string())?;
        let options =
            ClientOptions { connect_timeout: Duration::from_secs(20), ..ClientOptions::default() };
        let connected = Connection::connect(&*network, &self.address, options).await;
        let connection = connected.map_err(|error| error.to_string())?;
        let response = connection.call(&ApiVersionsRequest::default()).await;
        response.map(|response| response.throttle_time_ms).map_err(|error| error.to_string())
    }
}

fn pair(key: &str, value: &str) -> Vec<(String, String)> {
    vec![(key.to_owned(), value.to_owned())]
}

#[tokio::test]
async fn tls_certificates_authenticate_server_and_client() {
    let (ours, foreign) = (Authority::new(), Authority::new());
    let plain = |_: &mut CertificateParams| {};
    let old = |params: &mut CertificateParams| {
        params.not_before = date_time_ymd(2001, 1, 1);
        params.not_after = date_time_ymd(2002, 1, 1);
    };
    let ssl = pair("security.protocol", "SSL");
    let anonymous = Ok(ottla_security::ANONYMOUS.len() as i32);
    let required = pair("ssl.client.auth", "required");
    // What is tested, the server's settings, the client's, and who it is there or what it is told.
    type Case<'a> = (&'a str, Vec<Pairs>, Vec<Pairs>, Result<i32, &'a str>);
    let cases: Vec<Case<'_>> = vec![
        (
            "a trusted server",
            vec![ours.issue("localhost", plain)],
            vec![ssl.clone(), trusting(&ours)],
            anonymous,
        ),
        (
            "a foreign authority",
            vec![foreign.issue("localhost", plain)],
            vec![ssl.clone(), trusting(&ours)],
            Err(
                "its certificate is not trusted: add its CA certificate to ssl.truststore.location",
            ),
        ),
        (
            "another host",
            vec![ours.issue("example.org", plain)],
            vec![ssl.clone(), trusting(&ours)],
            Err("its certificate is for another host"),
        ),
        (
            "another host, and nobody asks",
            vec![ours.issue("example.org", plain)],
            vec![ssl.clone(), trusting(&ours), pair("ssl.endpoint.identification.algorithm", "")],
            anonymous,
        ),
        (
            "an expired certificate",
            vec![ours.issue("localhost", old)],
            vec![ssl.clone(), trusting(&ours)],
            Err("its certificate has expired"),
        ),
        (
            "a client without TLS",
            vec![ours.issue("localhost", plain)],
            vec![],
            Err("looks like TLS"),
        ),
        (
            "a client's certificate",
            vec![ours.issue("localhost", plain), required.clone(), trusting(&ours)],
            vec![ssl.clone(), trusting(&ours), ours.issue("ada", plain)],
            Ok("User:CN=ada".len() as i32),
        ),
        (
            "its name by a rule",
            vec![
                ours.issue("localhost", plain),
                required.clone(),
                trusting(&ours),
                pair("ssl.principal.mapping.rules", "RULE:^CN=(.*)$/$1/"),
            ],
            vec![ssl.clone(), trusting(&ours), ours.issue("ada", plain)],
            Ok("User:ada".len() as i32),
        ),
        (
            "no certificate of a client",
            vec![ours.issue("localhost", plain), required.clone(), trusting(&ours)],
            vec![ssl.clone(), trusting(&ours)],
            Err("the connection to localhost"),
        ),
        (
            "a client's certificate from elsewhere",
            vec![ours.issue("localhost", plain), required, trusting(&ours)],
            vec![ssl, trusting(&ours), foreign.issue("ada", plain)],
            Err("the connection to localhost"),
        ),
    ];
    for (about, server, client, expected) in cases {
        let tls = ServerTls::load(&tls(&settings(&server))).expect(about);
        let listening = listen(Entrance { tls: Some(Arc::new(tls)), sasl: None }).await;
        let result = listening.knock(&settings(&client)).await;
        match expected {
            Ok(length) => assert_eq!(result, Ok(length), "{about}"),
            Err(part) => {
                let error = result.expect_err(about);
                assert!(error.contains(part), "{about}: {error}");
            }
        }
    }
}

#[tokio::test]
async fn a_certificate_that_has_expired_does_not_replace_one_that_is_valid() {
    let authority = Authority::new();
    let lasting = |first: i32, last: i32| {
        let issued = authority.issue("localhost", |params| {
            params.not_before = date_time_ymd(first, 1, 1);
            params.not_after = date_time_ymd(last, 1, 1);
        });
        tls(&settings(&[issued]))
    };
    let year = |year: i32| date_time_ymd(year, 1, 1).unix_timestamp();
    let (valid, expired, next) = (lasting(2001, 4000), lasting(2001, 2002), lasting(2001, 4001));
    let now_s = year(2020);
    let first = ServerTls::load(&valid).unwrap();
    let kept = ServerTls::load_after(Some(&first), &expired, now_s).unwrap();
    let ends = |times: Times| [times.shown, times.unused].map(|it| it.map(|it| it.ends_s));
    assert_eq!(ends(kept.times()), [Some(year(4000)), Some(year(2002))]);
    assert!(kept.is_valid(now_s));
    // It is not read again and again, but when the first one has ended there is no choice.
    assert!(kept.is_current(&expired, now_s).unwrap());
    assert!(!kept.is_current(&expired, year(4000) + 1).unwrap());
    let later = ServerTls::load_after(Some(&kept), &next, now_s).unwrap();
    assert_eq!(ends(later.times()), [Some(year(4001)), None]);
    let only = ServerTls::load_after(None, &expired, now_s).unwrap();
    assert!(!only.is_valid(now_s));

    let listening = listen(Entrance { tls: Some(Arc::new(kept)), sasl: None }).await;
    let client = [pair("security.protocol", "SSL"), trusting(&authority)];
    assert!(listening.knock(&settings(&client)).await.is_ok());
}

#[test]
fn pem_key_store_may_be_a_kubernetes_secret_and_is_renewed() {
    let (authority, secret) = (Authority::new(), tempfile::tempdir().unwrap());
    let location = pair("ssl.keystore.location", secret.path().to_str().unwrap());
    let mounted = tls(&settings(&[pair("ssl.keystore.type", "PEM"), location]));
    let error = ServerTls::load(&mounted).err().unwrap().to_string();
    assert!(error.contains("tls.key cannot be read"), "{error}");
    let renew = || {
        let issued = settings(&[authority.issue("localhost", |_| {})]);
        for (file, key) in [("tls.key", "key"), ("tls.crt", "certificate.chain")] {
            let pem = issued[&format!("ssl.keystore.{key}")].trim();
            std::fs::write(secret.path().join(file), pem).unwrap();
        }
    };
    renew();
    let (first, now_s) = (ServerTls::load(&mounted).unwrap(), 1_800_000_000);
    assert!(first.is_current(&mounted, now_s).unwrap());
    renew();
    assert!(!first.is_current(&mounted, now_s).unwrap());
}

#[test]
fn tls_handshake_errors_say_what_to_fix() {
    use rustls::{AlertDescription as Alert, CertificateError, Error};
    for (cause, part) in [
        (Error::InvalidMessage(InvalidMessage::InvalidContentType), "check its security.protocol"),
        (Error::NoCertificatesPresented, "it shows no certificate"),
        (
            CertificateError::UnknownIssuer.into(),
            "add its CA certificate to ssl.truststore.location",
        ),
        (CertificateError::Expired.into(), "its certificate has expired"),
        (Error::AlertReceived(Alert::CertificateExpired), "has this node's certificate expired?"),
        (Error::AlertReceived(Alert::UnknownCA), "does it trust the CA"),
        (Error::AlertReceived(Alert::BadCertificate), "for the host to which it connects?"),
    ] {
        let refusal = EntranceRefusal::Tls(io::Error::new(io::ErrorKind::InvalidData, cause));
        assert!(refusal.to_string().contains(part), "{refusal}");
    }
}

/// Enters by a listener for users, whose other end is returned.
fn enter() -> (BoxStream, JoinHandle<Result<(), EntranceRefusal>>) {
    let (client, server) = tokio::io::duplex(1 << 16);
    let entrance = Entrance { tls: None, sasl: Some(gate(&[])) };
    let peer = "127.0.0.1:1".parse().unwrap();
    let context = context(1, peer, "L".into(), Arc::default());
    let entering = tokio::spawn(async move {
        entrance.admit(Box::new(server), &context, &Versions).await.map(drop)
    });
    (Box::new(client), entering)
}

#[tokio::test(start_paused = true)]
async fn sasl_failure_response_arrives_before_the_connection_closes() {
    let (mut client, entering) = enter();
    let credential = Credential::Password {
        mechanism: Mechanism::Plain,
        user: "ada".to_owned(),
        password: "wrong".to_owned(),
    };
    let error = sign_in(&mut client, &credential, &SystemRandom).await.unwrap_err();
    assert!(error.to_string().contains("Authentication failed"), "{error}");
    let ended = tokio::time::timeout(Duration::from_millis(500), client.read_u8()).await;
    assert!(ended.is_err(), "it ended with the answer");
    drop(client);
    assert!(matches!(entering.await.unwrap(), Err(EntranceRefusal::Refused(_))));
}

#[tokio::test]
async fn port_probe_is_not_logged_as_a_refused_client() {
    let (client, entering) = enter();
    drop(client);
    let refusal = entering.await.unwrap().unwrap_err();
    assert!(matches!(Ended::from(refusal), Ended::ByPeer));
    let (mut client, entering) = enter();
    client.write_all(&[0, 0]).await.unwrap();
    drop(client);
    let refusal = entering.await.unwrap().unwrap_err();
    assert!(matches!(Ended::from(refusal), Ended::NotAdmitted(_)));
}

fn gate(max_sessions: &[(Mechanism, Duration)]) -> Arc<SaslGate> {
    Arc::new(SaslGate {
        accounts: Arc::new(Ada),
        mechanisms: vec![Mechanism::Plain, Mechanism::ScramSha256, Mechanism::ScramSha512],
        max_sessions: max_sessions.iter().copied().collect(),
        clock: Arc::new(SystemClock::new()),
        random: Arc::new(SystemRandom),
    })
}

fn signing_in(mechanism: &str, password: &str) -> BTreeMap<String, String> {
    let module = format!("x.LoginModule required username=\"ada\" password=\"{password}\";");
    settings(&[
        pair("security.protocol", "SASL_PLAINTEXT"),
        pair("sasl.mechanism", mechanism),
        pair("sasl.jaas.config", &module),
    ])
}

#[tokio::test]
async fn sasl_accepts_the_right_password_and_rejects_a_wrong_one() {
    let listening = listen(Entrance { tls: None, sasl: Some(gate(&[])) }).await;
    for mechanism in ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"] {
        let result = listening.knock(&signing_in(mechanism, "right")).await;
        assert_eq!(result, Ok("User:ada".len() as i32), "{mechanism}");
        let result = listening.knock(&signing_in(mechanism, "wrong")).await.unwrap_err();
        assert!(result.contains("Authentication failed"), "{mechanism}: {result}");
    }
    let result = listening.knock(&BTreeMap::new()).await;
    assert!(result.is_ok(), "the versions are told to everybody: {result:?}");
}

/// Returns the first message of the sign-in that these settings make.
async fn first_message(mechanism: &str, options: &str, more: &[(String, String)]) -> String {
    let pairs = settings(&[
        pair("security.protocol", "SASL_PLAINTEXT"),
        pair("sasl.mechanism", mechanism),
        pair("sasl.jaas.config", &format!("x.LoginModule required {options};")),
        more.to_vec(),
    ]);
    let security = ClientSecurity::read(&|key| pairs.get(key).cloned()).unwrap();
    let network = SecureNetwork::of_program(Arc::new(TcpNetwork), &security).unwrap();
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address =
        HostPort { host: "127.0.0.1".into(), port: listener.local_addr().unwrap().port() };
    let broker = async {
        let (mut stream, mut frames) = (listener.accept().await.unwrap().0, Vec::new());
        for _ in 0..2 {
            let mut frame = vec![0; stream.read_u32().await.unwrap() as usize];
            stream.read_exact(&mut frame).await.unwrap();
            frames.push(String::from_utf8_lossy(&frame).into_owned());
            // A handshake without an error.
            stream.write_all(&[0, 0, 0, 10, 255, 255, 255, 255, 0, 0, 0, 0, 0, 0]).await.unwrap();
        }
        assert!(frames[0].ends_with("OAUTHBEARER"), "{frames:?}");
        frames.remove(1)
    };
    tokio::join!(broker, network.connect(&address)).0
}

#[tokio::test]
async fn extensions_go_with_the_bearer_token() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), "a.b.c").unwrap();
    let url =
        pair("sasl.oauthbearer.token.endpoint.url", &format!("file://{}", file.path().display()));
    let message =
        first_message("OAUTHBEARER", "extension_logicalCluster='lkc-1' scope=s", &url).await;
    assert!(message.ends_with("auth=Bearer a.b.c\x01logicalCluster=lkc-1\x01\x01"), "{message:?}");
}

#[tokio::test]
async fn both_setups_for_iam_send_a_signed_url_as_bearer_token() {
    let keys = "awsAccessKeyId=ID awsSecretAccessKey=hush awsRegion=eu-west-1";
    let handler =
        pair("sasl.login.callback.handler.class", "iam.IAMOAuthBearerLoginCallbackHandler");
    for (mechanism, more) in [("AWS_MSK_IAM", Vec::new()), ("OAUTHBEARER", handler)] {
        let message = first_message(mechanism, keys, &more).await;
        // That is `https://kafka.eu-west-1.` in Base64.
        assert!(message.contains("auth=Bearer aHR0cHM6Ly9rYWZrYS5ldS13ZXN0LTEu"), "{message:?}");
    }
}

#[tokio::test]
async fn expired_sasl_session_ends_the_connection() {
    let at_once = [(Mechanism::Plain, Duration::ZERO)];
    let listening = listen(Entrance { tls: None, sasl: Some(gate(&at_once)) }).await;
    let error = listening.knock(&signing_in("PLAIN", "right")).await.unwrap_err();
    assert!(error.contains("ended"), "{error}");
}
