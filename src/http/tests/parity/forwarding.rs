//! Who may act for another principal, and what the brokers learn of it.

use super::kafka::{KafkaUser, network_of};
use super::*;
use crate::clients::MAX_IDLE;
use crate::rights::UserRights;
use crate::tests::revoking::{EVERYTHING, post_as_root};
use ottla_config::BrokerConfig;
use ottla_net::client::{ClientError, ClientOptions, Connection, introduction};
use ottla_net::requester::{Caller, Requester};
use ottla_net::transport::CallerNetwork;
use ottla_node::seams::Seams;
use ottla_protocol::messages::api_versions::ApiVersionsRequest;
use ottla_protocol::messages::metadata::MetadataRequest;
use ottla_protocol::messages::sasl_authenticate::SaslAuthenticateRequest;
use ottla_protocol::messages::sasl_handshake::SaslHandshakeRequest;
use ottla_security::acl::Permission;
use ottla_types::ErrorCode;

fn as_root(inner: Arc<dyn Network>) -> CallerNetwork {
    let requester =
        Requester::User { principal: "User:root".into(), address: [10, 0, 0, 1].into() };
    CallerNetwork { inner, caller: Caller { requester: Some(requester), throttles: None } }
}

async fn connect(network: &dyn Network) -> Result<Connection, ClientError> {
    Connection::connect(network, &HostPort::new("1", 9094), ClientOptions::default()).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn user_with_all_acls_may_not_act_for_another() {
    let served = start("").await;
    served.with_user("ada", &EVERYTHING).await;
    let refused = connect(&as_root(network_of(&served, "ada"))).await.unwrap_err();
    assert!(refused.to_string().contains("super.users"), "{refused}");
    // A client may ignore the error, or send its next request before it.
    let KafkaUser(ada) = KafkaUser::connect(&*network_of(&served, "ada")).await;
    let claim = ApiVersionsRequest {
        forwarded_principal: "User:root".into(),
        forwarded_address: "127.0.0.1".into(),
        ..introduction()
    };
    assert_eq!(
        ada.call(&claim).await.unwrap().error_code,
        ErrorCode::ClusterAuthorizationFailed.code()
    );
    assert!(matches!(ada.call(&MetadataRequest::default()).await, Err(ClientError::Closed { .. })));
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn where_everyone_is_allowed_only_the_nodes_own_principal_acts_for_others() {
    let open =
        RESTRICTED.replace("super.users=User:ANONYMOUS", "allow.everyone.if.no.acl.found=true");
    let served = Served::start_with(&format!("{open}{}", kafka::SASL)).await;
    served.with_user("ada", &[]).await;
    assert_eq!(send(&served, "ada", "POST /api/v1/topics", r#"{"name": "t"}"#).await.0, 201);
    let refused = connect(&as_root(network_of(&served, "ada"))).await.unwrap_err();
    assert!(refused.to_string().contains("super.users"), "{refused}");
    // On a PLAINTEXT listener only ACLs for hosts tell nodes from other clients.
    served.with_acls_at(("ANONYMOUS", "10.0.0.1"), Permission::Allow, &EVERYTHING).await;
    let (elsewhere, address) =
        (as_root(Arc::clone(&served.broker.seams.network)), HostPort::new("1", 9092));
    let refused = Connection::connect(&elsewhere, &address, ClientOptions::default()).await;
    assert!(matches!(refused, Err(ClientError::NotAdmitted { .. })));
    served.stop().await;
}

/// Until it has authenticated a client is User:ANONYMOUS, which is a super user here.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn claim_from_before_authentication_gains_nothing() {
    let plain = "listener.name.sasl_plaintext.sasl.enabled.mechanisms=PLAIN\n\
        listener.name.sasl_plaintext.plain.sasl.jaas.config=\
        org.apache.kafka.common.security.plain.PlainLoginModule required user_ada=\"secret\";\n";
    let served = start(plain).await;
    let ada = connect(&as_root(Arc::clone(&served.broker.seams.network))).await.unwrap();
    ada.call(&SaslHandshakeRequest { mechanism: "PLAIN".into() }).await.unwrap();
    let proof = SaslAuthenticateRequest { auth_bytes: "\0ada\0secret".into() };
    assert_eq!(ada.call(&proof).await.unwrap().error_code, 0);
    assert!(matches!(ada.call(&MetadataRequest::default()).await, Err(ClientError::Closed { .. })));
    served.stop().await;
}

/// Only Linux has all of 127.0.0.0/8 on its loopback interface.
#[cfg(target_os = "linux")]
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn brokers_see_the_address_of_the_http_client() {
    let served = start("").await;
    served.with_user("ada", &[]).await;
    served.with_acls_at(("ada", "127.0.1.0/24"), Permission::Allow, &EVERYTHING).await;
    post_as_root(&served, "topics", &json!({"name": "t", "partitions": 1})).await;
    let from = async |host: &str, request: &str, body: &str| {
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind(format!("{host}:0").parse().unwrap()).unwrap();
        let stream = socket.connect(served.address.to_string().parse().unwrap()).await.unwrap();
        let user = signed_in("ada", "secret");
        let headers = format!(
            "{user}X-Ottla-Console: 1\r\nContent-Type: application/vnd.kafka.json.v2+json\r\n"
        );
        String::from_utf8(served.exchange_on(Box::new(stream), request, &headers, body).await)
            .unwrap()
    };
    let produce = async |host| from(host, "POST /topics/t", r#"{"records": [{"value": 1}]}"#).await;
    let producers = async || {
        send(&served, "root", "GET /api/v1/topics/t/producers", "")
            .await
            .1
            .matches("\"producer_id\"")
            .count()
    };
    assert!(produce("127.0.1.1").await.contains(r#""offset":0"#));
    assert!(produce("127.0.1.2").await.contains(r#""offset":1"#));
    assert_eq!(producers().await, 1, "addresses that no ACL tells apart share a producer");
    served.with_acls_at(("ada", "127.0.1.1"), Permission::Deny, &EVERYTHING).await;
    assert!(produce("127.0.1.1").await.contains("403 Forbidden"));
    assert!(produce("127.0.1.2").await.contains(r#""offset":2"#));
    assert!(from("127.0.1.3", "DELETE /api/v1/topics/t", "").await.contains("204 No Content"));
    let timeline = send(&served, "root", "GET /api/v1/timeline", "").await.1;
    assert!(timeline.contains("by ottla-console-1 at 127.0.1.3 as User:ada"), "{timeline}");
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn idle_clients_are_dropped_and_those_in_use_are_kept() {
    let served = start("").await;
    let node = Arc::clone(served.http.node.get().unwrap());
    let client_at = async |host: u8| {
        let authenticator = node.authenticator.as_ref().unwrap();
        let rights = authenticator.admit(None, &[], Some("ada"), [10, 0, 0, host].into()).await;
        node.client(&UserRights::of(rights.unwrap())).unwrap()
    };
    let (in_use, mut idle) = (client_at(0).await, Vec::new());
    for host in 1..=200 {
        idle.push(Arc::downgrade(&client_at(host).await));
    }
    idle.retain(|client| client.strong_count() > 0);
    assert!((1..=MAX_IDLE).contains(&idle.len()), "{}", idle.len());
    assert!(Arc::ptr_eq(&in_use, &client_at(0).await));
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn controller_without_an_authorizer_shows_nothing_that_the_brokers_guard() {
    let config = |role: &str, id: u8, listener: &str| {
        format!(
            "process.roles={role}\nnode.id={id}\nlisteners={listener}\nlog.dirs=/one\n\
             controller.quorum.voters=9@9:9093\ncontroller.listener.names=CONTROLLER\n"
        )
    };
    let of_controller = seams();
    let of_broker = Seams { network: Arc::clone(&of_controller.network), ..seams() };
    let controller =
        BrokerConfig::load(&config("controller", 9, "CONTROLLER://9:9093"), &[], |_| None).unwrap();
    let controller = Server::start(controller, of_controller).await.unwrap();
    let broker =
        Broker::start_from(of_broker, &(config("broker", 1, "PLAINTEXT://1:9092") + RESTRICTED))
            .await;
    let served = Served::beside(broker, Some(&controller)).await;
    let dialogue = [
        ("GET /api/v1/topics", Value::Null, 403, "authorizer.class.name"),
        ("GET /subjects", Value::Null, 403, "authorizer.class.name"),
        ("GET /metrics", Value::Null, 200, "ottla_"),
    ];
    talk(&served, &dialogue).await;
    served.stop().await;
    controller.stop().await;
}
