//! Each API is answered in each version: what an old version cannot say is never a reason for silence.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use futures::FutureExt;
use futures::future::BoxFuture;

use super::coordinators::{coordinates_group, coordinates_transactions};
use super::requests::{self, Table};
use super::rights::{guard_errors, rights};
use super::successes;
use super::world::{CONFIG, Node, context, seams, topic_id};
use ottla_handlers::dispatch::{Bounds, Call, DispatchRow, Handler, Outcome};
use ottla_handlers::guards::Guarded;
use ottla_net::client::{ClientOptions, Connection};
use ottla_net::secure::{ClientSecurity, Dialer, SecureNetwork};
use ottla_net::server::{Handled, ServiceResponse};
use ottla_net::{HostPort, Network};
use ottla_protocol::codec::{Part, Reader};
use ottla_protocol::header::{RequestHeader, decode_response_header};
use ottla_protocol::messages::add_partitions_to_txn::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnResponse,
};
use ottla_protocol::messages::create_topics::{CreatableTopic, CreateTopicsRequest};
use ottla_protocol::messages::find_coordinator::{FindCoordinatorRequest, FindCoordinatorResponse};
use ottla_protocol::{ApiKey, Message, Request, Writer};
use ottla_types::ErrorCode;

/// Returns a request as a broker reads it in this version.
fn sent<R: Request>(request: &R, version: i16) -> R {
    let mut writer = Writer::new();
    let encoded = request.encode(&mut writer, version);
    encoded.unwrap_or_else(|error| panic!("{:?} {version} has another form: {error}", R::API));
    R::decode_all(writer.into_bytes(), version).unwrap()
}

/// Returns the errors in a message.
pub(super) fn errors(message: &impl Message, version: i16) -> Result<BTreeSet<i16>, String> {
    let mut writer = Writer::new();
    message.encode(&mut writer, version).map_err(|error| error.to_string())?;
    Ok(writer.errors().iter().map(|(code, _)| *code).collect())
}

struct Refusals;

impl Table for Refusals {
    fn row<R: Guarded + Sync>(
        &mut self,
        expected: Option<ErrorCode>,
        request: impl Fn(i16) -> R + Send + Sync + 'static,
    ) {
        for version in R::VERSIONS {
            let expected = match (R::API, version) {
                // Clients ask up to version 3, brokers later.
                (ApiKey::AddPartitionsToTxn, ..4) => {
                    Some(ErrorCode::TransactionalIdAuthorizationFailed)
                }
                // Before version 3 nobody can ask for the tokens of others.
                (ApiKey::CreateDelegationToken, ..3) => None,
                // As in Kafka, an answer without directories says it: there is no field for errors.
                (ApiKey::DescribeLogDirs, ..3) => None,
                _ => expected,
            };
            let expected: BTreeSet<i16> = expected.iter().map(|code| code.code()).collect();
            let refused =
                guard_errors(sent(&request(version), version), version, &rights(&[], &[]));
            assert_eq!(refused, expected, "{:?} {version}", R::API);
        }
    }
}

#[test]
fn every_api_version_can_report_an_authorization_failure() {
    requests::fill(&mut Refusals, topic_id(0).0);
}

type Ask = Box<dyn Fn(Arc<Connection>) -> BoxFuture<'static, Result<BTreeSet<i16>, String>>>;

/// Asks for the errors in the answer to each request in each version.
#[derive(Default)]
pub(super) struct Exchanges(pub BTreeMap<(i16, i16), Ask>);

impl Table for Exchanges {
    fn row<R: Guarded + Sync>(
        &mut self,
        _: Option<ErrorCode>,
        request: impl Fn(i16) -> R + Send + Sync + 'static,
    ) {
        let request = Arc::new(request);
        for version in R::VERSIONS {
            let request = Arc::clone(&request);
            let ask = move |connection: Arc<Connection>| {
                let request = request(version);
                async move {
                    let response = connection.call_at(version, &request).await;
                    errors(&response.map_err(|error| error.to_string())?, version)
                }
                .boxed()
            };
            self.0.insert((R::API.code(), version), Box::new(ask));
        }
    }
}

/// The errors while a coordinator's partition is loaded: each group may have another one.
pub(super) const STARTING: [i16; 3] = [
    ErrorCode::CoordinatorLoadInProgress as i16,
    ErrorCode::CoordinatorNotAvailable as i16,
    ErrorCode::NotCoordinator as i16,
];

/// These cannot succeed on this connection to a single node with one disk. Other tests have them succeed.
const NEVER_SUCCEEDING: [ApiKey; 13] = [
    ApiKey::AddRaftVoter,
    ApiKey::RemoveRaftVoter,
    ApiKey::UnregisterBroker,
    ApiKey::UnregisterController,
    ApiKey::AlterReplicaLogDirs,
    ApiKey::ElectLeaders,
    ApiKey::SaslHandshake,
    ApiKey::SaslAuthenticate,
    ApiKey::AlterSchemas,
    ApiKey::AlterMirrors,
    ApiKey::VerifyMirror,
    ApiKey::VerifyRemoteLog,
    ApiKey::RestoreCluster,
];

const PATIENCE: Duration = Duration::from_secs(60);

const SECURED: &str = "inter.broker.listener.name=SASL_PLAINTEXT\n\
    sasl.enabled.mechanisms=PLAIN\nsasl.mechanism.inter.broker.protocol=PLAIN\n\
    listener.name.sasl_plaintext.plain.sasl.jaas.config=\
    org.apache.kafka.common.security.plain.PlainLoginModule required \
    username=\"ada\" password=\"secret\" user_ada=\"secret\";\n\
    authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n\
    super.users=User:ada;User:ANONYMOUS\ndelegation.token.secret.key=key\n";

/// Starts a node with an authorizer, whose super user is ada.
pub(super) async fn secured_node(settings: &str) -> Node {
    let config = CONFIG.replace("PLAINTEXT://", "SASL_PLAINTEXT://");
    Node::start_from(seams(), &format!("{config}{SECURED}{settings}")).await
}

/// Returns the network of ada, who gives this password.
pub(super) fn network_of_ada(node: &Node, password: &str) -> Arc<dyn Network> {
    let settings = |key: &str| match key {
        "security.protocol" => Some("SASL_PLAINTEXT".to_owned()),
        "sasl.mechanism" => Some("PLAIN".to_owned()),
        "sasl.jaas.config" => Some(format!(
            "org.apache.kafka.common.security.plain.PlainLoginModule required \
             username=\"ada\" password=\"{password}\";"
        )),
        _ => None,
    };
    let dialer = Dialer::load(&ClientSecurity::read(&settings).unwrap()).unwrap();
    let dialer = Arc::new(ArcSwap::from_pointee(dialer));
    Arc::new(SecureNetwork::new(
        Arc::clone(&node.seams.network),
        dialer,
        Arc::clone(&node.seams.random),
    ))
}

/// Makes what [`requests::fill`] is about, and returns the topic's id.
pub(super) async fn prepare_for_requests(connection: &Connection) -> uuid::Uuid {
    let topics = vec![CreatableTopic {
        name: "t".into(),
        num_partitions: 1,
        replication_factor: 1,
        ..Default::default()
    }];
    let created = connection.call(&CreateTopicsRequest { topics, ..Default::default() }).await;
    coordinates_group(connection, "g").await;
    coordinates_transactions(connection, "x").await;
    created.unwrap().topics[0].topic_id
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_version_of_every_api_gets_a_successful_response() {
    let node = secured_node("").await;
    let (network, address) = (network_of_ada(&node, "secret"), HostPort::new("1", 9092));
    let connect = || Connection::connect(&*network, &address, ClientOptions::default());
    let connection = connect().await.unwrap();
    let topic_id = prepare_for_requests(&connection).await;
    let mut exchanges = Exchanges::default();
    requests::fill(&mut exchanges, topic_id);
    let (mut wrong, succeeded) = (Vec::new(), successes::in_each_version(&connection).await);
    for ((api, version), ask) in &exchanges.0 {
        let answering = async {
            loop {
                // A connection of its own, as it ends where no answer comes.
                let answered = ask(Arc::new(connect().await.unwrap())).await;
                match &answered {
                    Ok(errors) if errors.iter().any(|code| STARTING.contains(code)) => {}
                    _ => return answered,
                }
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        let answered =
            tokio::time::timeout(PATIENCE, answering).await.expect("waited for coordinators");
        let has_succeeded = succeeded.contains(&(*api, *version));
        let api = ApiKey::from_i16(*api).unwrap();
        match &answered {
            Ok(errors) if errors.is_empty() || has_succeeded || NEVER_SUCCEEDING.contains(&api) => {
            }
            _ => wrong.push(format!("{api:?} {version}: {answered:?}")),
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
    node.stop().await;
}

/// Answers the same in each version.
struct Always<R: Request>(R::Response);

impl<R: Guarded<Response: Sync>> Handler for Always<R> {
    type Request = R;

    async fn handle(self: Arc<Self>, _: Call<R>) -> Outcome<R::Response> {
        Outcome::Now(self.0.clone())
    }
}

/// Returns the errors that a client reads; none if its connection is closed.
async fn read_errors<R: Guarded<Response: Sync>>(
    response: R::Response,
    version: i16,
) -> Option<BTreeSet<i16>> {
    let mut body = Writer::new();
    R::default().encode(&mut body, version).unwrap();
    let header = RequestHeader {
        api_key: R::API.code(),
        api_version: version,
        correlation_id: 1,
        client_id: None,
    };
    let row = DispatchRow::new(Always::<R>(response));
    match row.run(context(), header, body.into_bytes(), Bounds::default()).await {
        Handled::Now(ServiceResponse::Frame(parts)) => {
            let mut reader = Reader::new(Part::join(&parts));
            decode_response_header(R::API, version, &mut reader).unwrap();
            Some(errors(&R::Response::decode(&mut reader, version).unwrap(), version).unwrap())
        }
        Handled::Now(ServiceResponse::Close(_)) => None,
        _ => panic!("version {version} is not answered at once"),
    }
}

#[tokio::test]
async fn unencodable_response_becomes_an_error_or_closes_the_connection() {
    let unknown = Some(BTreeSet::from([ErrorCode::UnknownServerError.code()]));
    let found = FindCoordinatorResponse {
        node_id: 1,
        coordinators: vec![Default::default()],
        ..Default::default()
    };
    // From version 4 on there is no place for an error of the whole answer.
    for (version, expected) in [(0, &unknown), (3, &unknown), (4, &None)] {
        let codes = read_errors::<FindCoordinatorRequest>(found.clone(), version).await;
        assert_eq!(codes, *expected, "version {version}");
    }
    let added = AddPartitionsToTxnResponse {
        results_by_topic_v3_and_below: vec![Default::default()],
        results_by_transaction: vec![Default::default()],
        ..Default::default()
    };
    // Before version 4 the error would be left out.
    for (version, expected) in [(0, &None), (3, &None), (4, &unknown)] {
        let codes = read_errors::<AddPartitionsToTxnRequest>(added.clone(), version).await;
        assert_eq!(codes, *expected, "version {version}");
    }
}
