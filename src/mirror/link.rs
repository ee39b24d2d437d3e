//! One connection to a broker of a source. It has shown that it belongs to that cluster, and it waits for
//! a response as long as bytes of it arrive: over a slow link a large batch may take any time.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;

use crate::source::check_cluster_id;
use ottla_client::ClusterOptions;
use ottla_net::client::{ClientError, ClientOptions, Connection};
use ottla_net::watched::WatchedNetwork;
use ottla_net::{HostPort, Network};
use ottla_protocol::Request;
use ottla_protocol::messages::fetch::{FetchPartition, FetchRequest, FetchTopic, PartitionData};
use ottla_protocol::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use ottla_protocol::messages::metadata::{MetadataRequest, MetadataRequestTopic, MetadataResponse};
use ottla_types::{
    ErrorCode, LeaderEpoch, NodeId, Offset, TimestampMs, TopicId, TopicName, TopicPartition,
};

/// The longest time that a fetch waits at the source for records.
pub const MAX_WAIT: Duration = Duration::from_millis(500);
/// A response has at least one whole batch, however large that is.
const MAX_RESPONSE_BYTES: usize = 256 << 20;
/// Stands for no limit: silence ends a request.
const MAX_REQUEST_TIME: Duration = Duration::from_secs(86_400);
/// The number of times that a request looks for new bytes within its timeout.
const LOOKS: u32 = 4;
/// The longest pause that a source's quota gets at a time.
const MAX_THROTTLE: Duration = Duration::from_secs(300);

/// From this version of Fetch on, a response tells the log's start.
const TELLS_START: i16 = 5;
/// From here on the client pauses for a quota. Before, the broker delays its response (KIP-219).
const CLIENT_PAUSES: i16 = 8;
/// From here on a broker refuses a client that has missed an election (KIP-320).
const CHECKS_EPOCHS: i16 = 9;
/// The last version that names topics (KIP-516).
const LAST_WITH_NAMES: i16 = 12;

/// Where a partition of the source is read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Route {
    pub address: HostPort,
    pub topic_partition: TopicPartition,
    /// Zero if the source does not tell.
    pub topic_id: TopicId,
    /// None if the source does not tell.
    pub leader_epoch: LeaderEpoch,
}

/// One partition's part of a fetch.
#[derive(Debug, Clone, Copy)]
pub struct Wanted<'a> {
    pub route: &'a Route,
    pub offset: Offset,
    pub max_bytes: usize,
}

/// One partition's part of a response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fetched {
    /// They may end within a batch.
    pub records: Bytes,
    /// Unknown in version 4.
    pub log_start: Offset,
    pub last_stable: Offset,
    pub high_watermark: Offset,
}

/// The response to a fetch.
#[derive(Debug)]
pub struct FetchedAll {
    /// In the order of the request. A source that throttles leaves partitions out.
    pub partitions: Vec<Option<Result<Fetched, ErrorCode>>>,
    /// The size of all records.
    pub size_bytes: usize,
    /// The pause that the source asks for.
    pub throttle: Duration,
}

/// A connection to one broker of a source.
#[derive(Debug)]
pub struct Link {
    connection: Connection,
    has_received: Arc<AtomicBool>,
    max_silence: Duration,
}

impl Link {
    /// Connects to a broker of the cluster `cluster_id`. Errors here and below are sentences.
    pub async fn connect(
        network: &Arc<dyn Network>,
        address: &HostPort,
        options: &ClusterOptions,
        cluster_id: &str,
    ) -> Result<Link, String> {
        let has_received = Arc::<AtomicBool>::default();
        let network =
            WatchedNetwork { inner: Arc::clone(network), has_received: Arc::clone(&has_received) };
        let client = ClientOptions {
            client_id: options.client_id.clone(),
            connect_timeout: options.connect_timeout,
            request_timeout: MAX_REQUEST_TIME,
            max_response_bytes: MAX_RESPONSE_BYTES,
            ..ClientOptions::default()
        };
        let connection = Connection::connect(&network, address, client).await.map_err(failed)?;
        let max_silence = options.request_timeout.min(MAX_REQUEST_TIME) + MAX_WAIT;
        let link = Link { connection, has_received, max_silence };
        check_cluster_id(cluster_id, link.metadata(&[]).await?.cluster_id.as_deref())?;
        Ok(link)
    }

    pub fn address(&self) -> &HostPort {
        self.connection.address()
    }

    pub fn is_closed(&self) -> bool {
        self.connection.is_closed()
    }

    /// True if a fetch tells where the log starts.
    pub fn tells_log_start(&self) -> bool {
        self.connection.version_of::<FetchRequest>().is_ok_and(|version| version >= TELLS_START)
    }

    /// True if a fetch by `route` is refused after an election, even if the same broker leads again.
    pub fn tells_of_elections(&self, route: &Route) -> bool {
        let version = self.connection.version_of::<FetchRequest>();
        route.leader_epoch != LeaderEpoch::NONE && version.is_ok_and(|it| it >= CHECKS_EPOCHS)
    }

    /// Asks for the brokers and for `topics`, none of which is created by that.
    pub async fn metadata(&self, topics: &[TopicName]) -> Result<MetadataResponse, String> {
        let named = |topic: &TopicName| MetadataRequestTopic {
            name: Some(topic.as_str().into()),
            ..Default::default()
        };
        let request = MetadataRequest {
            topics: Some(topics.iter().map(named).collect()),
            allow_auto_topic_creation: false,
            ..Default::default()
        };
        self.call(i16::MAX, &request).await
    }

    /// Fetches as a consumer with `read_uncommitted` does. The source fills the response in the order of
    /// `wanted`, and the first partition with records gets a batch whatever its size.
    pub async fn fetch(
        &self,
        wanted: &[Wanted<'_>],
        max_bytes: usize,
        max_wait: Duration,
    ) -> Result<FetchedAll, String> {
        let mut version = self.connection.version_of::<FetchRequest>().map_err(failed)?;
        if wanted.iter().any(|it| it.route.topic_id == TopicId::ZERO) {
            version = version.min(LAST_WITH_NAMES);
        }
        let response = self.call(version, &fetch_request(wanted, max_bytes, max_wait)).await?;
        if let Err(code) = checked(response.error_code) {
            return Err(format!("the source refuses to be read: {}", code.name()));
        }
        let mut found = BTreeMap::new();
        for topic in &response.responses {
            for data in &topic.partitions {
                let key = (topic.topic.as_str(), TopicId(topic.topic_id), data.partition_index);
                found.insert(key, data);
            }
        }
        let part = |it: &Wanted<'_>| {
            let TopicPartition { topic, partition } = &it.route.topic_partition;
            let key = match version > LAST_WITH_NAMES {
                true => ("", it.route.topic_id, partition.0),
                false => (topic.as_str(), TopicId::ZERO, partition.0),
            };
            found.get(&key).map(|data| fetched(data))
        };
        let partitions: Vec<_> = wanted.iter().map(part).collect();
        let size_bytes = partitions.iter().flatten().flatten().map(|it| it.records.len()).sum();
        let throttle_ms = u64::try_from(response.throttle_time_ms).unwrap_or(0);
        let throttle_ms = if version >= CLIENT_PAUSES { throttle_ms } else { 0 };
        let throttle = Duration::from_millis(throttle_ms).min(MAX_THROTTLE);
        Ok(FetchedAll { partitions, size_bytes, throttle })
    }

    /// Returns the logs' starts or ends, in the order of `routes`.
    pub async fn list_offsets(
        &self,
        routes: &[&Route],
        point: TimestampMs,
    ) -> Result<Vec<Result<Offset, ErrorCode>>, String> {
        let mut topics: BTreeMap<&TopicName, Vec<ListOffsetsPartition>> = BTreeMap::new();
        for route in routes {
            topics.entry(&route.topic_partition.topic).or_default().push(ListOffsetsPartition {
                partition_index: route.topic_partition.partition.0,
                current_leader_epoch: route.leader_epoch.0,
                timestamp: point.0,
            });
        }
        let topics = topics
            .into_iter()
            .map(|(name, partitions)| ListOffsetsTopic { name: name.as_str().into(), partitions });
        let request = ListOffsetsRequest {
            replica_id: NodeId::NONE.0,
            topics: topics.collect(),
            timeout_ms: number(self.max_silence.as_millis()),
            ..Default::default()
        };
        let response = self.call(i16::MAX, &request).await?;
        let mut found = BTreeMap::new();
        for topic in &response.topics {
            for it in &topic.partitions {
                let offset = checked(it.error_code).and(match it.offset {
                    0.. => Ok(Offset(it.offset)),
                    _ => Err(ErrorCode::OffsetNotAvailable),
                });
                found.insert(TopicPartition::new(topic.name.as_str(), it.partition_index), offset);
            }
        }
        let missing = Err(ErrorCode::OffsetNotAvailable);
        Ok(routes.iter().map(|it| *found.get(&it.topic_partition).unwrap_or(&missing)).collect())
    }

    async fn call<R: Request>(&self, max_version: i16, request: &R) -> Result<R::Response, String> {
        let version = self.connection.version_of::<R>().map_err(failed)?.min(max_version);
        let mut response = pin!(self.connection.call_at(version, request));
        let mut silent_looks = 0;
        while silent_looks < LOOKS {
            self.has_received.store(false, Ordering::Relaxed);
            if let Ok(done) = tokio::time::timeout(self.max_silence / LOOKS, &mut response).await {
                return done.map_err(failed);
            }
            let has_received = self.has_received.load(Ordering::Relaxed);
            silent_looks = if has_received { 0 } else { silent_looks + 1 };
        }
        let (address, silence) = (self.address(), self.max_silence);
        Err(format!("the source does not answer: {address} has sent nothing for {silence:?}"))
    }
}

fn failed(error: ClientError) -> String {
    format!("the source cannot be read: {error}")
}

/// A code that this build does not know is an error, too.
pub fn checked(code: i16) -> Result<(), ErrorCode> {
    match ErrorCode::from_code(code) {
        Some(ErrorCode::None) => Ok(()),
        other => Err(other.unwrap_or(ErrorCode::UnknownServerError)),
    }
}

/// Says what a source's error for a topic or partition means.
pub fn refusal(code: ErrorCode) -> String {
    match code {
        ErrorCode::TopicAuthorizationFailed => {
            "the source does not let the mirror's user read the topic: grant it READ there"
                .to_owned()
        }
        other => format!("the source answers with {}", other.name()),
    }
}

fn number(value: impl TryInto<i32>) -> i32 {
    value.try_into().unwrap_or(i32::MAX)
}

fn fetch_request(wanted: &[Wanted<'_>], max_bytes: usize, max_wait: Duration) -> FetchRequest {
    let partition = |it: &Wanted<'_>| FetchPartition {
        partition: it.route.topic_partition.partition.0,
        current_leader_epoch: it.route.leader_epoch.0,
        fetch_offset: it.offset.0,
        partition_max_bytes: number(it.max_bytes),
        ..Default::default()
    };
    // As from Kafka's own clients, a topic comes several times if the order wants that.
    let runs = wanted.chunk_by(|one, next| {
        one.route.topic_partition.topic == next.route.topic_partition.topic
            && one.route.topic_id == next.route.topic_id
    });
    let topics = runs.map(|run| FetchTopic {
        topic: run[0].route.topic_partition.topic.as_str().into(),
        topic_id: run[0].route.topic_id.0,
        partitions: run.iter().map(partition).collect(),
    });
    FetchRequest {
        max_wait_ms: number(max_wait.as_millis()),
        min_bytes: 1,
        max_bytes: number(max_bytes),
        topics: topics.collect(),
        ..Default::default()
    }
}

fn fetched(data: &PartitionData) -> Result<Fetched, ErrorCode> {
    checked(data.error_code)?;
    Ok(Fetched {
        records: data.records.as_ref().map(|it| it.held.clone()).unwrap_or_default(),
        log_start: Offset(data.log_start_offset),
        last_stable: Offset(data.last_stable_offset),
        high_watermark: Offset(data.high_watermark),
    })
}
