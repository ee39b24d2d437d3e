//! A source for tests: one broker with one topic, whose logs a test changes at will. It answers as Kafka does.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::task::JoinSet;
use uuid::Uuid;

use ottla_net::{BoxStream, HostPort, Network};
use ottla_protocol::ApiKey;
use ottla_protocol::codec::{Message, Reader, Writer};
use ottla_protocol::header::{decode_request_header, encode_response_header};
use ottla_protocol::messages::api_versions::{ApiVersion, ApiVersionsResponse};
use ottla_protocol::messages::fetch::{
    FetchPartition, FetchRequest, FetchResponse, FetchableTopicResponse, PartitionData,
};
use ottla_protocol::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsPartitionResponse, ListOffsetsRequest, ListOffsetsResponse,
    ListOffsetsTopicResponse,
};
use ottla_protocol::messages::metadata::{
    MetadataResponse, MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};
use ottla_record::BatchBuilder;
use ottla_types::{ErrorCode, LeaderEpoch, Offset, TimestampMs};

pub const TOPIC: &str = "orders";
pub const CLUSTER_ID: &str = "the-source";
pub const ADDRESS: &str = "old:9092";

/// One partition.
#[derive(Debug, Clone, Default)]
pub struct SourceLog {
    /// Each with the offset after it.
    pub batches: Vec<(i64, Bytes)>,
    pub start: i64,
    pub end: i64,
    /// None if everything is committed.
    pub high_watermark: Option<i64>,
    pub epoch: i32,
}

impl SourceLog {
    /// Appends a batch with a record for each value.
    pub fn push(&mut self, values: &[&str]) {
        let mut builder = BatchBuilder::new(Offset(self.end)).leader_epoch(LeaderEpoch(self.epoch));
        for value in values {
            builder.push(TimestampMs(1_000), Some(b"key"), Some(value.as_bytes()), &[]).unwrap();
        }
        self.push_raw(values.len(), builder.build().unwrap());
    }

    pub fn push_raw(&mut self, count: usize, batch: Bytes) {
        self.end += i64::try_from(count).unwrap();
        self.batches.push((self.end, batch));
    }

    /// Elects a leader whose log ends at `end`.
    pub fn elect(&mut self, end: i64) {
        self.batches.retain(|(next, _)| *next <= end);
        (self.end, self.epoch) = (end, self.epoch + 1);
    }
}

#[derive(Debug, Default)]
pub struct SourceState {
    pub cluster_id: &'static str,
    /// None while the topic does not exist.
    pub topic_id: Option<Uuid>,
    pub logs: Vec<SourceLog>,
    /// The newest version of Fetch. Metadata has epochs and ids if that has them.
    pub fetch_version: i16,
    /// The time that each 4 KiB of a response take.
    pub slowness: Duration,
    /// The pause that the next fetch is answered with.
    pub throttle_ms: i32,
    /// Its own limit on a response, as `fetch.max.bytes`.
    pub fetch_max_bytes: Option<i32>,
    /// The offsets of the first partition of each fetch, and when it came.
    pub fetches: Vec<(i64, tokio::time::Instant)>,
}

pub struct StandIn {
    state: Arc<Mutex<SourceState>>,
    _tasks: JoinSet<()>,
}

impl StandIn {
    pub async fn start(network: &dyn Network, fetch_version: i16, logs: Vec<SourceLog>) -> StandIn {
        let topic_id = Some(Uuid::from_u128(7));
        let state = SourceState {
            cluster_id: CLUSTER_ID,
            topic_id,
            logs,
            fetch_version,
            ..Default::default()
        };
        let state = Arc::new(Mutex::new(state));
        let listener = network.bind(&ADDRESS.parse::<HostPort>().unwrap()).await.unwrap();
        let (mut tasks, shared) = (JoinSet::new(), Arc::clone(&state));
        tasks.spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((stream, _)) = listener.accept().await {
                connections.spawn(serve(stream, Arc::clone(&shared)));
            }
        });
        StandIn { state, _tasks: tasks }
    }

    pub fn state(&self) -> MutexGuard<'_, SourceState> {
        self.state.lock()
    }
}

async fn serve(mut stream: BoxStream, state: Arc<Mutex<SourceState>>) -> std::io::Result<()> {
    loop {
        let mut frame = vec![0; stream.read_u32().await? as usize];
        stream.read_exact(&mut frame).await?;
        let (response, pause) = state.lock().respond(frame.into());
        tokio::time::sleep(pause).await;
        stream.write_u32(u32::try_from(response.len()).unwrap()).await?;
        for piece in response.chunks(4 << 10) {
            stream.write_all(piece).await?;
            let slowness = state.lock().slowness;
            if !slowness.is_zero() {
                tokio::time::sleep(slowness).await;
            }
        }
    }
}

impl SourceState {
    /// Returns a response, and the time for which it is held back.
    fn respond(&mut self, frame: Bytes) -> (Bytes, Duration) {
        let mut reader = Reader::new(frame);
        let header = decode_request_header(&mut reader).unwrap();
        let (api, version) = (ApiKey::from_i16(header.api_key).unwrap(), header.api_version);
        let (mut writer, mut pause) = (Writer::new(), Duration::ZERO);
        encode_response_header(api, version, header.correlation_id, &mut writer);
        let encoded = match api {
            ApiKey::ApiVersions => self.versions().encode(&mut writer, version),
            ApiKey::Metadata => self.metadata().encode(&mut writer, version),
            ApiKey::ListOffsets => {
                let request = ListOffsetsRequest::decode(&mut reader, version).unwrap();
                self.list_offsets(&request).encode(&mut writer, version)
            }
            _ => {
                let request = FetchRequest::decode(&mut reader, version).unwrap();
                pause = Duration::from_millis(u64::from(request.max_wait_ms > 0) * 5);
                self.fetch(&request).encode(&mut writer, version)
            }
        };
        encoded.unwrap();
        (writer.into_bytes(), pause)
    }

    fn versions(&self) -> ApiVersionsResponse {
        let is_old = self.fetch_version < 13;
        let api_keys = [
            (ApiKey::ApiVersions, 4),
            (ApiKey::Fetch, self.fetch_version),
            (ApiKey::ListOffsets, if is_old { 2 } else { 8 }),
            (ApiKey::Metadata, if is_old { 4 } else { 12 }),
        ];
        let row = |(api, max_version): (ApiKey, i16)| ApiVersion {
            api_key: api.code(),
            min_version: 0,
            max_version,
        };
        ApiVersionsResponse { api_keys: api_keys.map(row).to_vec(), ..Default::default() }
    }

    fn metadata(&self) -> MetadataResponse {
        let partition = |(partition_index, log): (i32, &SourceLog)| MetadataResponsePartition {
            partition_index,
            leader_epoch: log.epoch,
            ..Default::default()
        };
        let named = MetadataResponseTopic { name: Some(TOPIC.into()), ..Default::default() };
        let topic = match self.topic_id {
            Some(topic_id) => {
                let partitions = (0..).zip(&self.logs).map(partition).collect();
                MetadataResponseTopic { topic_id, partitions, ..named }
            }
            None => MetadataResponseTopic {
                error_code: ErrorCode::UnknownTopicOrPartition.code(),
                ..named
            },
        };
        let broker =
            MetadataResponseBroker { host: "old".into(), port: 9092, ..Default::default() };
        MetadataResponse {
            cluster_id: Some(self.cluster_id.into()),
            brokers: vec![broker],
            topics: vec![topic],
            ..Default::default()
        }
    }

    fn list_offsets(&self, request: &ListOffsetsRequest) -> ListOffsetsResponse {
        let listed = |it: &ListOffsetsPartition| {
            let log = &self.logs[usize::try_from(it.partition_index).unwrap()];
            let offset = if it.timestamp == -2 { log.start } else { log.end };
            let partition_index = it.partition_index;
            ListOffsetsPartitionResponse { partition_index, offset, ..Default::default() }
        };
        let topics = request.topics.iter().map(|topic| ListOffsetsTopicResponse {
            name: topic.name.clone(),
            partitions: topic.partitions.iter().map(listed).collect(),
        });
        ListOffsetsResponse { topics: topics.collect(), ..Default::default() }
    }

    fn fetch(&mut self, request: &FetchRequest) -> FetchResponse {
        self.fetches
            .push((request.topics[0].partitions[0].fetch_offset, tokio::time::Instant::now()));
        let throttle_time_ms = std::mem::take(&mut self.throttle_ms);
        let mut response = FetchResponse { throttle_time_ms, ..Default::default() };
        let max_bytes = request.max_bytes.min(self.fetch_max_bytes.unwrap_or(i32::MAX));
        let (room_bytes, mut used_bytes) = (usize::try_from(max_bytes).unwrap(), 0);
        for topic in request.topics.iter().filter(|_| throttle_time_ms == 0) {
            let is_known =
                self.topic_id.is_some_and(|id| [id, Uuid::nil()].contains(&topic.topic_id));
            let partitions = topic.partitions.iter().map(|wanted| {
                let read = match is_known {
                    true => self.read(wanted, room_bytes, &mut used_bytes),
                    false => Err(ErrorCode::UnknownTopicOrPartition),
                };
                let failed = |code: ErrorCode| PartitionData {
                    error_code: code.code(),
                    ..Default::default()
                };
                PartitionData { partition_index: wanted.partition, ..read.unwrap_or_else(failed) }
            });
            response.responses.push(FetchableTopicResponse {
                topic: topic.topic.clone(),
                topic_id: topic.topic_id,
                partitions: partitions.collect(),
            });
        }
        response
    }

    /// Cuts the records off at the limit, but for the first batch of a response.
    fn read(
        &self,
        wanted: &FetchPartition,
        room_bytes: usize,
        used_bytes: &mut usize,
    ) -> Result<PartitionData, ErrorCode> {
        let log = &self.logs[usize::try_from(wanted.partition).unwrap()];
        if (0..log.epoch).contains(&wanted.current_leader_epoch) {
            return Err(ErrorCode::FencedLeaderEpoch);
        }
        if !(log.start..=log.end).contains(&wanted.fetch_offset) {
            return Err(ErrorCode::OffsetOutOfRange);
        }
        let high_watermark = log.high_watermark.unwrap_or(log.end);
        let readable = wanted.fetch_offset + 1..=high_watermark;
        let batches = log.batches.iter().filter(|(next, _)| readable.contains(next));
        let batches: Vec<&[u8]> = batches.map(|(_, batch)| &batch[..]).collect();
        let least_bytes = batches.first().filter(|_| *used_bytes == 0).map_or(0, |it| it.len());
        let own_bytes = usize::try_from(wanted.partition_max_bytes).unwrap();
        let mut records = batches.concat();
        records.truncate(own_bytes.min(room_bytes.saturating_sub(*used_bytes)).max(least_bytes));
        *used_bytes += records.len();
        Ok(PartitionData {
            high_watermark,
            last_stable_offset: high_watermark,
            log_start_offset: log.start,
            records: Some(Bytes::from(records).into()),
            ..Default::default()
        })
    }
}
