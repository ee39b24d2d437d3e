//! A node's listener: the parts of ApiVersions, Fetch and ListOffsets that fetchers need.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use parking_lot::Mutex;

use crate::{
    FetchPartition, FetchSpec, FetchedPartition, Isolation, ListOffset, ListOffsetCaller,
    ListedOffset, Replicas,
};
use ottla_net::server::{Begins, Handled, RequestContext, Service, ServiceResponse};
use ottla_protocol::ApiKey;
use ottla_protocol::codec::{Message, Reader, Request, Writer};
use ottla_protocol::header::{RequestHeader, encode_response_header};
use ottla_protocol::messages::api_versions::{ApiVersion, ApiVersionsRequest, ApiVersionsResponse};
use ottla_protocol::messages::fetch::{
    EpochEndOffset, FetchRequest, FetchResponse, FetchableTopicResponse, PartitionData,
};
use ottla_protocol::messages::list_offsets::{
    ListOffsetsPartitionResponse, ListOffsetsRequest, ListOffsetsResponse, ListOffsetsTopicResponse,
};
use ottla_types::{
    BrokerEpoch, ErrorCode, LeaderEpoch, NodeId, Offset, TimestampMs, TopicId, TopicPartition,
};

pub(super) struct ReplicaService {
    pub(super) replicas: Arc<Replicas>,
    pub(super) fetches: Fetches,
}

/// The fetches that a node has got.
pub(super) type Fetches = Arc<Mutex<Vec<FetchRequest>>>;

impl Service for ReplicaService {
    fn handle(
        &self,
        _context: Arc<RequestContext>,
        header: RequestHeader,
        body: Bytes,
    ) -> BoxFuture<'static, Handled> {
        let (replicas, fetches) = (Arc::clone(&self.replicas), Arc::clone(&self.fetches));
        Box::pin(async move {
            let version = header.api_version;
            let mut reader = Reader::new(body);
            match ApiKey::from_i16(header.api_key) {
                Some(ApiKey::ApiVersions) => Handled::Now(encoded(&header, &versions())),
                Some(ApiKey::Fetch) => {
                    let request = FetchRequest::decode(&mut reader, version).unwrap();
                    fetches.lock().push(request.clone());
                    let fetched = async move { encoded(&header, &fetch(&replicas, request).await) };
                    Handled::Later(Box::pin(fetched), Begins::InTurn)
                }
                Some(ApiKey::ListOffsets) => {
                    let request = ListOffsetsRequest::decode(&mut reader, version).unwrap();
                    Handled::Now(encoded(&header, &list_offsets(&replicas, &request)))
                }
                Some(ApiKey::ConfirmLeadership) => {
                    let request = Message::decode(&mut reader, version).unwrap();
                    Handled::Now(encoded(&header, &replicas.confirm_leadership(&request)))
                }
                other => panic!("nobody asks for {other:?}"),
            }
        })
    }
}

fn encoded<M: Message>(header: &RequestHeader, response: &M) -> ServiceResponse {
    let mut writer = Writer::new();
    let api = ApiKey::from_i16(header.api_key).unwrap();
    encode_response_header(api, header.api_version, header.correlation_id, &mut writer);
    response.encode(&mut writer, header.api_version).unwrap();
    ServiceResponse::Frame(writer.into_parts())
}

fn versions() -> ApiVersionsResponse {
    let row = |api: ApiKey, versions: std::ops::RangeInclusive<i16>| ApiVersion {
        api_key: api.code(),
        min_version: *versions.start(),
        max_version: *versions.end(),
    };
    ApiVersionsResponse {
        api_keys: vec![
            row(ApiVersionsRequest::API, ApiVersionsRequest::VERSIONS),
            row(FetchRequest::API, FetchRequest::VERSIONS),
            row(ListOffsetsRequest::API, ListOffsetsRequest::VERSIONS),
        ],
        ..ApiVersionsResponse::default()
    }
}

async fn fetch(replicas: &Replicas, request: FetchRequest) -> FetchResponse {
    let image = replicas.image();
    let (mut partitions, mut comparisons) = (Vec::new(), crate::Comparisons::new());
    for topic in &request.topics {
        let known = image.topic_by_id(TopicId(topic.topic_id));
        let name = known.map_or("?", |known| known.name.as_str());
        comparisons.extend(topic.partitions.iter().filter_map(|it| {
            Some((TopicPartition::new(name, it.partition), crate::Comparison::of(it)?))
        }));
        partitions.extend(topic.partitions.iter().map(|partition| FetchPartition {
            topic_partition: TopicPartition::new(name, partition.partition),
            topic_id: TopicId(topic.topic_id),
            fetch_offset: Offset(partition.fetch_offset),
            log_start_offset: Offset(partition.log_start_offset),
            last_fetched_epoch: LeaderEpoch(partition.last_fetched_epoch),
            current_leader_epoch: LeaderEpoch(partition.current_leader_epoch),
            max_bytes: partition.partition_max_bytes as usize,
        }));
    }
    let state = &request.replica_state;
    let wanted = partitions.clone();
    let is_replica = state.replica_id >= 0;
    let spec = FetchSpec {
        replica: is_replica.then_some((NodeId(state.replica_id), BrokerEpoch(state.replica_epoch))),
        max_wait: Duration::from_millis(request.max_wait_ms as u64),
        min_bytes: request.min_bytes as usize,
        max_bytes: request.max_bytes as usize,
        held_bytes: None,
        isolation: Isolation::ReadUncommitted,
        client_rack: (!is_replica).then(|| Arc::from(&*request.rack_id)),
        every_batch: request.cluster_id.is_some(),
        partitions,
    };
    let answers = replicas.fetch_comparing(spec, comparisons, None, |_| Vec::new()).await;
    let answers = wanted.iter().zip(answers).map(|(wanted, fetched)| FetchableTopicResponse {
        topic_id: wanted.topic_id.0,
        partitions: vec![partition_data(wanted, fetched)],
        ..FetchableTopicResponse::default()
    });
    FetchResponse { responses: answers.collect(), ..FetchResponse::default() }
}

fn partition_data(wanted: &FetchPartition, fetched: FetchedPartition) -> PartitionData {
    let diverging_epoch = fetched.diverging_epoch.map_or_else(EpochEndOffset::default, |it| {
        EpochEndOffset { epoch: it.epoch.0, end_offset: it.end_offset.0 }
    });
    PartitionData {
        partition_index: wanted.topic_partition.partition.0,
        error_code: fetched.error.code(),
        high_watermark: fetched.high_watermark.0,
        last_stable_offset: fetched.last_stable_offset.0,
        log_start_offset: fetched.log_start_offset.0,
        diverging_epoch,
        removed_tombstones: fetched.removed_tombstones.to_field(),
        compaction_basis: fetched.compaction_basis.to_field(),
        records: Some(fetched.records.into()),
        ..PartitionData::default()
    }
}

fn list_offsets(replicas: &Replicas, request: &ListOffsetsRequest) -> ListOffsetsResponse {
    let list = |topic: &str, index: i32, current: i32, timestamp: i64| {
        let partition = replicas.partition(&TopicPartition::new(topic, index))?;
        partition.list_offset(ListOffset {
            timestamp: TimestampMs(timestamp),
            current_leader_epoch: LeaderEpoch(current),
            caller: match request.replica_id {
                0.. => ListOffsetCaller::Replica,
                -2 => ListOffsetCaller::Debugger,
                _ => ListOffsetCaller::Consumer(Isolation::ReadUncommitted),
            },
        })
    };
    let topics = request.topics.iter().map(|topic| ListOffsetsTopicResponse {
        name: topic.name.clone(),
        partitions: topic
            .partitions
            .iter()
            .map(|it| {
                let index = it.partition_index;
                let listed = list(&topic.name, index, it.current_leader_epoch, it.timestamp);
                let error = listed.err().unwrap_or(ErrorCode::None);
                let found = listed.unwrap_or(ListedOffset::NONE);
                ListOffsetsPartitionResponse {
                    partition_index: index,
                    error_code: error.code(),
                    timestamp: found.timestamp.0,
                    offset: found.offset.0,
                    leader_epoch: found.leader_epoch.0,
                }
            })
            .collect(),
    });
    ListOffsetsResponse { topics: topics.collect(), ..ListOffsetsResponse::default() }
}
