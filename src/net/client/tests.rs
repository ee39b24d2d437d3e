//! Tests the client with brokers that behave and with some that do not.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::collections::BTreeSet;

use futures::future::join_all;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::task::JoinHandle;

use super::*;
use crate::requester::{Caller, Throttles};
use crate::transport::{BoxStream, CallerNetwork, Listener, TcpNetwork};
use ottla_protocol::header::{decode_request_header, encode_response_header};
use ottla_protocol::messages::api_versions::{ApiVersion, ApiVersionsRequest, ApiVersionsResponse};
use ottla_protocol::{ApiKey, Writer};
use ottla_types::ErrorCode;
use ottla_types::clock::SystemClock;

fn options() -> ClientOptions {
    ClientOptions { connect_timeout: Duration::from_secs(5), ..ClientOptions::default() }
}

async fn bind() -> (Box<dyn Listener>, HostPort) {
    let listener = TcpNetwork.bind(&HostPort::new("127.0.0.1", 0)).await.unwrap();
    let address = HostPort::from(listener.local_addr().unwrap());
    (listener, address)
}

/// Starts a broker that runs `script` on its only connection.
async fn broker<F, Ended>(script: F) -> (HostPort, JoinHandle<()>)
where
    F: FnOnce(Scripted) -> Ended + Send + 'static,
    Ended: Future<Output = ()> + Send + 'static,
{
    let (listener, address) = bind().await;
    let task = tokio::spawn(async move {
        let (stream, _) = listener.accept().await.unwrap();
        script(Scripted(stream)).await;
    });
    (address, task)
}

struct Scripted(BoxStream);

impl Scripted {
    /// Reads the next request and returns its version and correlation id.
    async fn request(&mut self) -> (i16, i32) {
        let mut frame = vec![0; usize::try_from(self.0.read_i32().await.unwrap()).unwrap()];
        self.0.read_exact(&mut frame).await.unwrap();
        let header = decode_request_header(&mut Reader::new(frame.into())).unwrap();
        assert_eq!(header.client_id.as_deref(), Some("ottla"));
        (header.api_version, header.correlation_id)
    }

    async fn frame(&mut self, body: &[u8]) {
        let length = i32::try_from(body.len()).unwrap().to_be_bytes();
        self.0.write_all(&[&length, body].concat()).await.unwrap();
    }

    /// Answers in `version` that ApiVersions is supported up to version `max`.
    async fn respond(&mut self, version: i16, correlation_id: i32, error: ErrorCode, max: i16) {
        let row = ApiVersion { api_key: 18, min_version: 0, max_version: max };
        let response = ApiVersionsResponse {
            error_code: error.code(),
            api_keys: vec![row],
            ..Default::default()
        };
        let mut writer = Writer::new();
        encode_response_header(ApiKey::ApiVersions, version, correlation_id, &mut writer);
        response.encode(&mut writer, version).unwrap();
        self.frame(&writer.into_bytes()).await;
    }

    async fn handshake(&mut self) {
        let (version, correlation_id) = self.request().await;
        self.respond(version, correlation_id, ErrorCode::None, 4).await;
    }
}

async fn connect(address: &HostPort, options: ClientOptions) -> Result<Connection, ClientError> {
    Connection::connect(&TcpNetwork, address, options).await
}

#[tokio::test]
async fn api_versions_is_retried_in_the_version_of_an_older_broker() {
    let (address, broker) = broker(|mut it| async move {
        let (version, correlation_id) = it.request().await;
        assert_eq!(version, 4);
        it.respond(0, correlation_id, ErrorCode::UnsupportedVersion, 2).await;
        let (version, correlation_id) = it.request().await;
        assert_eq!(version, 2);
        it.respond(2, correlation_id, ErrorCode::None, 2).await;
    })
    .await;
    let connection = connect(&address, options()).await.unwrap();
    assert_eq!(connection.version_of::<ApiVersionsRequest>(), Ok(2));
    assert_eq!(connection.versions(), &BTreeMap::from([(18, 0..=2)]));
    broker.await.unwrap();
}

#[tokio::test]
async fn responses_are_matched_by_correlation_id_in_any_order() {
    let (address, broker) = broker(|mut it| async move {
        it.handshake().await;
        let mut requests = Vec::new();
        for _ in 0..50 {
            requests.push(it.request().await);
        }
        assert!(requests.is_sorted_by_key(|(_, correlation_id)| *correlation_id));
        for (index, (version, correlation_id)) in requests.into_iter().enumerate().rev() {
            it.respond(version, correlation_id, ErrorCode::None, i16::try_from(index).unwrap())
                .await;
        }
    })
    .await;
    let connection = connect(&address, options()).await.unwrap();
    let sent = (0..50).map(|_| connection.send(&ApiVersionsRequest::default()).unwrap());
    let responses = join_all(sent.collect::<Vec<_>>()).await;
    for (index, response) in responses.into_iter().enumerate() {
        assert_eq!(usize::try_from(response.unwrap().api_keys[0].max_version), Ok(index));
    }
    broker.await.unwrap();
}

/// Makes a client of a broker that welcomes every connection and says nothing more.
async fn client_of_many() -> (BrokerClient, JoinHandle<()>) {
    let (listener, address) = bind().await;
    let broker = tokio::spawn(async move {
        let mut open = Vec::new();
        loop {
            let mut accepted = Scripted(listener.accept().await.unwrap().0);
            accepted.handshake().await;
            open.push(accepted);
        }
    });
    let client = BrokerClient::connect(Arc::new(TcpNetwork), &address, options()).await.unwrap();
    (client, broker)
}

/// A request whose response depends on a later one of another API would never end on their common
/// connection.
#[tokio::test]
async fn apis_in_use_at_the_same_time_get_separate_connections() {
    let (client, broker) = client_of_many().await;
    let connection_of = |api: &ApiKey| client.connection(*api);
    let one_after_the_other = ApiKey::ALL.iter().map(|api| Arc::as_ptr(&connection_of(api)));
    assert_eq!(BTreeSet::from_iter(one_after_the_other).len(), 1);
    let in_use: Vec<Arc<Connection>> = ApiKey::ALL.iter().map(connection_of).collect();
    assert_eq!(BTreeSet::from_iter(in_use.iter().map(Arc::as_ptr)).len(), ApiKey::ALL.len());
    for (api, connection) in ApiKey::ALL.iter().zip(&in_use) {
        assert!(Arc::ptr_eq(&connection_of(api), connection), "{api:?} keeps its order");
    }
    let polls = [client.take(None), client.take(None)];
    let all = in_use.iter().chain(&polls).map(Arc::as_ptr);
    assert_eq!(BTreeSet::from_iter(all).len(), ApiKey::ALL.len() + 2, "long polls are alone");
    broker.abort();
}

/// The broker's machine may have vanished. Then each connection would cost another request its whole
/// timeout.
#[tokio::test]
async fn idle_connections_are_dropped_when_another_one_ends() {
    let (client, broker) = client_of_many().await;
    let apis = [ApiKey::Metadata, ApiKey::Fetch, ApiKey::Produce];
    let [ended, idle, in_use] = apis.map(|api| client.connection(api));
    for connection in [&idle, &in_use] {
        let introduced = async {
            while !connection.is_idle() {
                tokio::task::yield_now().await;
            }
        };
        timeout(Duration::from_secs(10), introduced).await.expect("no answer to ApiVersions");
    }
    let weak_idle = Arc::downgrade(&idle);
    drop(idle);
    assert!(!client.is_closed() && weak_idle.upgrade().is_some());
    ended.shared.end(ended.shared.ended());
    assert!(!client.is_closed(), "a request is under way");
    assert!(weak_idle.upgrade().is_none());
    assert!(Arc::ptr_eq(&client.connection(ApiKey::Produce), &in_use));
    drop(in_use);
    assert!(client.is_closed());
    broker.abort();
}

#[tokio::test]
async fn send_fails_over_max_in_flight_and_call_waits() {
    let (address, broker) = broker(|mut it| async move {
        it.handshake().await;
        for _ in 0..3 {
            let (version, correlation_id) = it.request().await;
            it.respond(version, correlation_id, ErrorCode::None, 4).await;
        }
    })
    .await;
    let options = ClientOptions { max_in_flight: 1, ..options() };
    let connection = connect(&address, options).await.unwrap();
    let request = ApiVersionsRequest::default();
    let first = connection.send(&request).unwrap();
    let second = connection.send(&request).err().unwrap();
    assert_eq!(second, ClientError::TooManyInFlight(1));
    let (first, third, fourth) =
        tokio::join!(first, connection.call(&request), connection.call(&request));
    assert!(first.is_ok() && third.is_ok() && fourth.is_ok());
    broker.await.unwrap();
}

#[tokio::test]
async fn lost_connection_fails_in_flight_and_later_requests() {
    let (address, broker) = broker(|mut it| async move {
        it.handshake().await;
        it.request().await;
        it.request().await;
    })
    .await;
    let connection = connect(&address, options()).await.unwrap();
    let request = ApiVersionsRequest::default();
    let (first, second) = tokio::join!(connection.call(&request), connection.call(&request));
    broker.await.unwrap();
    for error in
        [first.unwrap_err(), second.unwrap_err(), connection.call(&request).await.unwrap_err()]
    {
        assert!(matches!(error, ClientError::Closed { .. }), "{error}");
    }
    assert!(connection.is_closed());
    assert!(matches!(connection.closed().await, ClientError::Closed { .. }));
}

#[tokio::test]
async fn request_timeout_ends_the_connection() {
    let (address, broker) = broker(|mut it| async move {
        it.handshake().await;
        it.request().await;
        assert_eq!(it.0.read(&mut [0; 1]).await.unwrap(), 0);
    })
    .await;
    let options = ClientOptions { request_timeout: Duration::from_millis(50), ..options() };
    let connection = connect(&address, options).await.unwrap();
    let error = connection.call(&ApiVersionsRequest::default()).await.unwrap_err();
    assert!(matches!(error, ClientError::Timeout { .. }), "{error}");
    assert!(connection.is_closed());
    broker.await.unwrap();
}

#[tokio::test]
async fn throttle_time_holds_even_if_nobody_waited_for_its_response() {
    let (address, broker) = broker(|mut it| async move {
        it.handshake().await;
        let (version, correlation_id) = it.request().await;
        let mut writer = Writer::throttling(Duration::from_secs(600));
        encode_response_header(ApiKey::ApiVersions, version, correlation_id, &mut writer);
        ApiVersionsResponse::default().encode(&mut writer, version).unwrap();
        it.frame(&writer.into_bytes()).await;
    })
    .await;
    let throttles = Some(Arc::new(Throttles::new(Arc::new(SystemClock::new()))));
    let network = CallerNetwork {
        inner: Arc::new(TcpNetwork),
        caller: Caller { requester: None, throttles },
    };
    let connection = Connection::connect(&network, &address, options()).await.unwrap();
    drop(connection.send(&ApiVersionsRequest::default()).unwrap());
    connection.closed().await;
    let error = connection.call(&ApiVersionsRequest::default()).await.unwrap_err();
    assert!(matches!(error, ClientError::OverQuota(_)), "{error}");
    broker.await.unwrap();
}

#[tokio::test]
async fn dropping_a_connection_closes_its_socket() {
    let (address, broker) = broker(|mut it| async move {
        it.handshake().await;
        let (version, correlation_id) = it.request().await;
        it.respond(version, correlation_id, ErrorCode::None, 4).await;
        assert_eq!(it.0.read(&mut [0; 1]).await.unwrap(), 0);
    })
    .await;
    let connection = connect(&address, options()).await.unwrap();
    let response = connection.send(&ApiVersionsRequest::default()).unwrap();
    drop(connection);
    assert!(response.await.is_ok());
    broker.await.unwrap();
}

#[tokio::test]
async fn undecodable_response_is_a_malformed_error() {
    type Reply = fn(i32) -> Vec<u8>;
    let replies: [(&str, Reply); 6] = [
        ("2147483647 bytes", |_| vec![0x7f, 0xff, 0xff, 0xff]),
        ("-1 bytes", |_| vec![0xff; 4]),
        ("an answer of 2 bytes", |_| vec![0, 0, 0, 2, 0, 0]),
        ("to no request", |_| vec![0, 0, 0, 4, 0x01, 0, 0, 0]),
        ("HTTP", |_| b"HTTP/1.1 400 Bad Request\r\n\r\n".to_vec()),
        ("ApiVersions", |id| {
            // A count of two billion rows.
            let body = [&id.to_be_bytes()[..], &[0, 0, 0xff, 0xff, 0xff, 0xff, 0x07]].concat();
            [&i32::try_from(body.len()).unwrap().to_be_bytes()[..], &body].concat()
        }),
    ];
    for (part, reply) in replies {
        let (address, broker) = broker(move |mut it| async move {
            let (_, correlation_id) = it.request().await;
            it.0.write_all(&reply(correlation_id)).await.unwrap();
            let _ = it.0.read(&mut [0; 1]).await;
        })
        .await;
        let error = connect(&address, options()).await.unwrap_err();
        assert!(matches!(error, ClientError::Malformed { .. }), "{error}");
        assert!(error.to_string().contains(part), "{error}");
        broker.await.unwrap();
    }
}

#[tokio::test]
async fn unsupported_version_error_names_the_api() {
    let (address, broker) = broker(|mut it| async move {
        let (version, correlation_id) = it.request().await;
        it.respond(version, correlation_id, ErrorCode::None, -1).await;
    })
    .await;
    let connection = connect(&address, options()).await.unwrap();
    let error = connection.call(&ApiVersionsRequest::default()).await.unwrap_err();
    assert!(matches!(error, ClientError::UnsupportedVersion { api: ApiKey::ApiVersions, .. }));
    broker.await.unwrap();
}

#[tokio::test]
async fn connect_is_refused_by_a_closed_port_and_times_out_on_a_silent_one() {
    let (listener, address) = bind().await;
    let options = ClientOptions { connect_timeout: Duration::from_millis(50), ..options() };
    let error = connect(&address, options.clone()).await.unwrap_err();
    assert!(matches!(error, ClientError::Timeout { .. }), "{error}");
    drop(listener);
    let error = connect(&address, options).await.unwrap_err();
    assert_eq!(error, ClientError::Refused { address });
}
