//! Tests a node's responses to requests over the network.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use uuid::Uuid;

use super::world::{Node, seams};
use ottla_net::HostPort;
use ottla_protocol::messages::api_versions::ApiVersionsResponse;
use ottla_protocol::messages::delete_topics::DeleteTopicsRequest;
use ottla_protocol::messages::fetch::{
    FetchPartition, FetchRequest, FetchResponse, FetchTopic, ForgottenTopic,
};
use ottla_protocol::messages::find_coordinator::FindCoordinatorRequest;
use ottla_protocol::messages::init_producer_id::InitProducerIdRequest;
use ottla_protocol::messages::metadata::{MetadataRequest, MetadataRequestTopic};
use ottla_protocol::{ApiKey, Message};
use ottla_types::ErrorCode;

/// The longest that any step may take, even on a busy machine.
const PATIENCE: Duration = Duration::from_secs(60);

/// Makes a request that has a header and no body.
fn frame(api_key: i16, version: i16) -> Vec<u8> {
    let mut header = Vec::new();
    header.extend(api_key.to_be_bytes());
    header.extend(version.to_be_bytes());
    header.extend(7_i32.to_be_bytes());
    header.extend((-1_i16).to_be_bytes());
    if version > 4 {
        // No tagged fields.
        header.push(0);
    }
    let mut frame = u32::try_from(header.len()).unwrap().to_be_bytes().to_vec();
    frame.extend(header);
    frame
}

/// Sends bytes to `port`, and returns the first frame that comes back. It is empty if the
/// connection ends first.
async fn exchange(node: &Node, port: u16, sent: &[u8]) -> Vec<u8> {
    let talking = async {
        let address = HostPort::new("1", port);
        let mut stream = node.seams.network.connect(&address).await.unwrap();
        stream.write_all(sent).await.unwrap();
        let mut length = [0; 4];
        if stream.read_exact(&mut length).await.is_err() {
            return Vec::new();
        }
        let mut body = vec![0; u32::from_be_bytes(length) as usize];
        stream.read_exact(&mut body).await.unwrap();
        body
    };
    tokio::time::timeout(PATIENCE, talking).await.expect("waited for an answer or an end")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unsupported_versions_close_the_connection_except_for_api_versions() {
    let node = Node::start().await;
    for port in [9092, 9093] {
        for version in [6, 99, i16::MAX, -1] {
            let received = exchange(&node, port, &frame(18, version)).await;
            assert_eq!(received[..4], 7_i32.to_be_bytes(), "{port} {version}");
            let body = bytes::Bytes::from(received).slice(4..);
            let response = ApiVersionsResponse::decode_all(body, 0).unwrap();
            assert_eq!(response.error_code, ErrorCode::UnsupportedVersion.code());
            let itself = response.api_keys.iter().find(|api| api.api_key == 18).unwrap();
            assert_eq!((itself.min_version, itself.max_version), (0, 5), "{port} {version}");
        }
    }
    // Port, API, version: refused by closing the connection.
    let alien = [(9092, 999, 0), (9092, -1, 0), (9092, 4, 0), (9092, 3, 99), (9092, 1, 3)];
    let no_data_on_controllers = [ApiKey::Produce, ApiKey::Fetch, ApiKey::ListOffsets];
    let no_data_on_controllers = no_data_on_controllers.map(|api| (9093, api as i16, 4));
    for (port, api, version) in alien.into_iter().chain(no_data_on_controllers) {
        let received = exchange(&node, port, &frame(api, version)).await;
        assert!(received.is_empty(), "{port} {api} {version}: {received:?}");
    }
    node.stop().await;
}

/// Reads the APIs and versions from the manual's table, by key. Its rows are like
/// `| Name (3), Other (4) | 0-13, 2 | ...`.
pub fn documented() -> BTreeMap<i16, (i16, i16)> {
    let mut apis = BTreeMap::new();
    for line in include_str!("../../../docs/compatibility.md").lines() {
        let cells: Vec<&str> = line.split('|').map(str::trim).collect();
        let [_, names, versions, ..] = cells[..] else { continue };
        let keys = names.split('(').skip(1).filter_map(|rest| rest.split_once(')')?.0.parse().ok());
        let version = |text: &str| text.parse::<i16>().ok();
        let versions = versions.split(", ").map(|range| match range.split_once('-') {
            Some((first, last)) => Some((version(first)?, version(last)?)),
            None => version(range).map(|only| (only, only)),
        });
        let of_line: Vec<_> = keys.zip(versions).collect();
        apis.extend(of_line.into_iter().filter_map(|(key, range)| Some((key, range?))));
    }
    apis
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn compatibility_md_lists_the_advertised_apis_and_versions() {
    let node = Node::start().await;
    let received = exchange(&node, 9092, &frame(18, 0)).await;
    let body = bytes::Bytes::from(received).slice(4..);
    let response = ApiVersionsResponse::decode_all(body, 0).unwrap();
    let served = response.api_keys.iter().map(|it| (it.api_key, (it.min_version, it.max_version)));
    assert_eq!(documented(), served.collect());
    node.stop().await;
}

/// Clients look for their group's coordinator all the time, and their fetches wait behind the answer.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn find_coordinator_does_not_wait_if_its_topic_cannot_be_created() {
    let node = Node::start_with(seams(), "offsets.topic.replication.factor=3\n").await;
    let connection = node.connect().await;
    let coordinator_keys = vec!["readers".into()];
    let request = FindCoordinatorRequest { coordinator_keys, ..Default::default() };
    let calling = async {
        // Each would wait for a second.
        for _ in 0..2 * PATIENCE.as_secs() {
            let response = connection.call(&request).await.unwrap();
            let code = response.coordinators[0].error_code;
            assert_eq!(code, ErrorCode::CoordinatorNotAvailable.code());
            let why = response.coordinators[0].error_message.as_deref().unwrap();
            assert!(why.contains("offsets.topic.replication.factor asks for them"), "{why}");
        }
    };
    tokio::time::timeout(PATIENCE, calling).await.expect("waited for answers that come at once");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn init_producer_id_never_returns_an_id_twice() {
    let node = Node::start().await;
    let connection = node.connect().await;
    let request = InitProducerIdRequest { producer_id: -1, ..Default::default() };
    let mut ids = BTreeSet::new();
    // More ids than the controller gives to a broker at a time.
    for _ in 0..1_200 {
        let response = connection.call(&request).await.unwrap();
        assert_eq!((response.error_code, response.producer_epoch), (0, 0));
        assert!(ids.insert(response.producer_id), "{} twice", response.producer_id);
    }
    let request = InitProducerIdRequest { transactional_id: Some("".into()), ..request };
    let response = connection.call(&request).await.unwrap();
    let refused = (ErrorCode::InvalidRequest.code(), -1);
    assert_eq!((response.error_code, response.producer_id), refused);
    node.stop().await;
}

fn metadata_of(name: &str, allow_auto_topic_creation: bool) -> MetadataRequest {
    let topic = MetadataRequestTopic { name: Some(name.into()), ..Default::default() };
    MetadataRequest { topics: Some(vec![topic]), allow_auto_topic_creation, ..Default::default() }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_metadata_requests_auto_create_a_topic_once() {
    let node = Node::start().await;
    let (one, other) = (node.connect().await, node.connect().await);
    let unknown = ErrorCode::UnknownTopicOrPartition.code();
    let response = one.call(&metadata_of("orders", false)).await.unwrap();
    assert_eq!(response.topics[0].error_code, unknown, "not created unasked");
    let wanted = metadata_of("orders", true);
    let (first, second) = tokio::join!(one.call(&wanted), other.call(&wanted));
    assert!(first.is_ok() && second.is_ok());
    let found = one.call(&metadata_of("orders", false)).await.unwrap();
    assert_eq!((found.topics[0].error_code, found.topics[0].partitions.len()), (0, 3));
    let refused = one.call(&metadata_of("no/name", true)).await.unwrap();
    assert_eq!(refused.topics[0].error_code, ErrorCode::InvalidTopicException.code());
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn producer_ids_after_a_topic_creation_exceed_all_before_it() {
    let node = Node::start().await;
    let connection = node.connect().await;
    let request = InitProducerIdRequest { producer_id: -1, ..Default::default() };
    let mut last = -1;
    for topic in ["one", "two"] {
        let older = connection.call(&request).await.unwrap().producer_id;
        assert!(older > last);
        let next = node.server().controller().metadata().image().next_producer_id.0;
        connection.call(&metadata_of(topic, true)).await.unwrap();
        let younger = connection.call(&request).await.unwrap().producer_id;
        assert!(younger >= next, "{younger} was given out with those before {topic}, up to {next}");
        last = younger;
        assert_eq!(connection.call(&request).await.unwrap().producer_id, younger + 1);
    }
    node.stop().await;
}

fn fetch_of(topic_ids: &[Uuid], session_id: i32, session_epoch: i32) -> FetchRequest {
    let topic = |topic_id: &Uuid| FetchTopic {
        topic_id: *topic_id,
        partitions: vec![FetchPartition { partition_max_bytes: 1000, ..Default::default() }],
        ..Default::default()
    };
    FetchRequest {
        max_wait_ms: if session_epoch == -1 { 0 } else { 60_000 },
        min_bytes: 1,
        max_bytes: 1000,
        session_id,
        session_epoch,
        topics: topic_ids.iter().map(topic).collect(),
        ..Default::default()
    }
}

/// Returns the error of the whole response, and those of its partitions.
fn errors(response: &FetchResponse) -> (i16, Vec<i16>) {
    let partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
    (response.error_code, partitions.map(|partition| partition.error_code).collect())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fetch_reports_an_unknown_topic_id_at_once_and_keeps_it_out_of_sessions() {
    let node = Node::start().await;
    let connection = node.connect().await;
    connection.call(&metadata_of("orders", true)).await.unwrap();
    let found = connection.call(&metadata_of("orders", false)).await.unwrap();
    let (known, unknown) = (found.topics[0].topic_id, Uuid::from_u128(1));
    let unknown_id = ErrorCode::UnknownTopicId.code();

    let leads = async {
        while errors(&connection.call(&fetch_of(&[known], 0, -1)).await.unwrap()).1 != [0] {}
    };
    tokio::time::timeout(PATIENCE, leads).await.expect("waited for the topic's leader");

    // The answer comes at once, although the request would wait a minute for records.
    let request = fetch_of(&[known, unknown], 0, 0);
    let calling = tokio::time::timeout(PATIENCE / 2, connection.call(&request));
    let response = calling.await.expect("waited for an answer that should come at once").unwrap();
    assert_eq!(errors(&response), (0, vec![0, unknown_id]));
    assert_eq!(response.session_id, 0, "no session without it");

    let mut request = fetch_of(&[known], 0, 0);
    request.max_wait_ms = 0;
    let response = connection.call(&request).await.unwrap();
    assert_eq!(errors(&response), (0, vec![0]));
    assert_ne!(response.session_id, 0);
    let response = connection.call(&fetch_of(&[unknown], response.session_id, 1)).await.unwrap();
    assert_eq!(errors(&response), (ErrorCode::FetchSessionTopicIdError.code(), vec![]));

    // A session can forget a topic that was deleted.
    let session = connection.call(&request).await.unwrap().session_id;
    let deletion = DeleteTopicsRequest {
        topic_names: vec!["orders".into()],
        timeout_ms: 60_000,
        ..Default::default()
    };
    assert_eq!(connection.call_at(5, &deletion).await.unwrap().responses[0].error_code, 0);
    let forgotten = ForgottenTopic { topic_id: known, partitions: vec![0], ..Default::default() };
    let request = FetchRequest {
        forgotten_topics_data: vec![forgotten],
        max_wait_ms: 0,
        ..fetch_of(&[], session, 1)
    };
    assert_eq!(errors(&connection.call(&request).await.unwrap()), (0, vec![]));
    node.stop().await;
}
