//! Makes fetch requests, and matches responses with them.

use std::sync::Arc;
use std::time::Duration;

use uuid::Uuid;

use super::session::SessionFields;
use crate::context::NodeContext;
use crate::epochs::{EpochEnd, is_defined};
use crate::follower::{FetchParams, FollowerFetchResponse};
use crate::options::ReplicaOptions;
use crate::partition::{FollowedRecords, ListOffset, Partition};
use ottla_log::{CompactionBasis, EpochFingerprint, RemovedTombstones};
use ottla_protocol::codec::Str;
use ottla_protocol::messages::fetch::{
    self, FetchRequest, FetchResponse, FetchTopic, ForgottenTopic, PartitionData, ReplicaState,
};
use ottla_protocol::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsResponse, ListOffsetsTopic,
};
use ottla_types::{ErrorCode, LeaderEpoch, NodeId, Offset, TimestampMs, TopicId, TopicPartition};

/// One partition of a fetch under way.
#[derive(Clone)]
pub(super) struct PartitionFetch {
    pub(super) partition: Arc<Partition>,
    pub(super) params: FetchParams,
}

impl PartitionFetch {
    /// The partition as a fetch session remembers it.
    pub(super) fn session_entry(&self) -> (&TopicPartition, TopicId, FetchParams) {
        (self.partition.topic_partition(), self.partition.topic_id(), self.params)
    }
}

/// From this version on a fetch names its broker epoch (KIP-903).
const REPLICA_STATE_SINCE: i16 = 15;

/// Before this version a fetch cannot tell where logs part (KIP-595).
pub(super) const OLDEST_FETCH: i16 = 12;

/// The largest response for replicas that catch up while others are in sync. Clients wait for those others, and
/// they wait while this is read, sent and written.
const CATCH_UP_BYTES: i32 = 1 << 20;

/// What a response may hold.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Portion {
    /// As much as the settings say. It may wait for that.
    #[default]
    Whole,
    /// A little of what is there now, for replicas that catch up.
    Small,
}

impl Portion {
    pub(super) fn max_bytes(self, options: &ReplicaOptions) -> i32 {
        match self {
            Portion::Whole => options.fetch_response_max_bytes,
            Portion::Small => options.fetch_response_max_bytes.min(CATCH_UP_BYTES),
        }
    }

    pub(super) fn max_wait(self, options: &ReplicaOptions) -> Duration {
        match self {
            Portion::Whole => options.fetch_wait_max,
            Portion::Small => Duration::ZERO,
        }
    }
}

/// The limits of one fetch.
#[derive(Debug, Clone, Copy)]
pub(super) struct Limits {
    pub(super) max_bytes: i32,
    pub(super) max_wait: Duration,
}

/// Makes a fetch for all of `fetches`, which names only the partitions that `session_fields` list.
pub(super) fn fetch_request(
    context: &NodeContext,
    fetches: &[PartitionFetch],
    session_fields: &SessionFields,
    limits: Limits,
    version: i16,
) -> FetchRequest {
    let options = &context.options;
    let mut topics: Vec<FetchTopic> = Vec::new();
    for PartitionFetch { partition, params } in
        session_fields.named.iter().filter_map(|&index| fetches.get(index))
    {
        let topic_id = partition.topic_id().0;
        let entry = fetch::FetchPartition {
            partition: partition.topic_partition().partition.0,
            current_leader_epoch: params.leader_epoch.0,
            fetch_offset: params.position.fetch_offset.0,
            last_fetched_epoch: params.position.last_fetched_epoch.0,
            log_start_offset: params.log_start.0,
            partition_max_bytes: options.fetch_max_bytes,
            epoch_fingerprint: EpochFingerprint::to_field(partition.uncompared_fingerprint()),
            compaction_basis: partition.log().unreached_basis().unwrap_or_default().to_field(),
            ..fetch::FetchPartition::default()
        };
        match topics.last_mut() {
            Some(topic) if topic.topic_id == topic_id => topic.partitions.push(entry),
            Some(_) | None => topics.push(FetchTopic {
                topic: partition.topic_partition().topic.as_str().into(),
                topic_id,
                partitions: vec![entry],
            }),
        }
    }
    let brokers = context.brokers.load();
    let broker_epoch = brokers.standings.get(&context.node).map_or(-1, |it| it.broker_epoch.0);
    let replica = if version >= REPLICA_STATE_SINCE {
        let replica_id = context.node.0;
        (-1, ReplicaState { replica_id, replica_epoch: broker_epoch })
    } else {
        (context.node.0, ReplicaState::default())
    };
    FetchRequest {
        replica_id: replica.0,
        replica_state: replica.1,
        max_wait_ms: i32::try_from(limits.max_wait.as_millis()).unwrap_or(i32::MAX),
        min_bytes: options.fetch_min_bytes,
        max_bytes: limits.max_bytes,
        session_id: session_fields.session_id,
        session_epoch: session_fields.session_epoch,
        topics,
        forgotten_topics_data: forgotten(session_fields),
        ..FetchRequest::default()
    }
}

fn forgotten(session_fields: &SessionFields) -> Vec<ForgottenTopic> {
    let mut topics: Vec<ForgottenTopic> = Vec::new();
    for (id, name) in &session_fields.forgotten {
        match topics.last_mut() {
            Some(topic) if topic.topic_id == id.topic_id.0 => topic.partitions.push(id.partition.0),
            Some(_) | None => topics.push(ForgottenTopic {
                topic: name.as_str().into(),
                topic_id: id.topic_id.0,
                partitions: vec![id.partition.0],
            }),
        }
    }
    topics
}

/// A response, matched with its request.
pub(super) struct Matched {
    /// The answer for each partition of the request; `None` if the response does not mention it.
    pub(super) by_partition: Vec<Option<FollowedRecords>>,
    /// True if the response mentions a partition that was not requested.
    pub(super) has_unrequested: bool,
}

/// Matches a response with the partitions that were requested.
pub(super) fn match_response(fetches: &[PartitionFetch], response: FetchResponse) -> Matched {
    let mut has_unrequested = false;
    let mut by_partition: Vec<Option<FollowedRecords>> = fetches.iter().map(|_| None).collect();
    let mut cursor = 0;
    for topic in response.responses {
        for data in topic.partitions {
            let is_it =
                |fetch: &PartitionFetch| is_response_to(fetch, topic.topic_id, &topic.topic, &data);
            // Answers come in the order of the request, as a rule.
            let found = fetches[cursor..]
                .iter()
                .position(is_it)
                .map(|ahead| cursor + ahead)
                .or_else(|| fetches[..cursor].iter().position(is_it));
            match found {
                Some(index) => {
                    by_partition[index] = Some(followed_records(data));
                    cursor = index + 1;
                }
                None => has_unrequested = true,
            }
        }
    }
    Matched { by_partition, has_unrequested }
}

fn is_response_to(
    fetch: &PartitionFetch,
    topic_id: Uuid,
    topic: &Str,
    data: &PartitionData,
) -> bool {
    let name = fetch.partition.topic_partition();
    let same_topic = if topic_id.is_nil() {
        **topic == *name.topic
    } else {
        topic_id == fetch.partition.topic_id().0
    };
    same_topic && data.partition_index == name.partition.0
}

pub(crate) fn followed_records(data: PartitionData) -> FollowedRecords {
    let diverging = EpochEnd {
        epoch: LeaderEpoch(data.diverging_epoch.epoch),
        end_offset: Offset(data.diverging_epoch.end_offset),
    };
    let error = ErrorCode::from_code(data.error_code).unwrap_or(ErrorCode::UnknownServerError);
    FollowedRecords {
        response: FollowerFetchResponse {
            error,
            high_watermark: Offset(data.high_watermark),
            log_start: Offset(data.log_start_offset),
            diverging: is_defined(diverging).then_some(diverging),
        },
        removed_tombstones: RemovedTombstones::from_field(&data.removed_tombstones),
        compaction_basis: CompactionBasis::from_field(&data.compaction_basis),
        records: data.records.unwrap_or_default().held,
    }
}

/// Makes the requests for the leader's first offset and log end, as a replica sees them.
pub(super) fn bounds_requests(node: NodeId, fetch: &PartitionFetch) -> [ListOffsetsRequest; 2] {
    [ListOffset::EARLIEST, ListOffset::LATEST].map(|TimestampMs(timestamp)| ListOffsetsRequest {
        replica_id: node.0,
        topics: vec![ListOffsetsTopic {
            name: fetch.partition.topic_partition().topic.as_str().into(),
            partitions: vec![ListOffsetsPartition {
                partition_index: fetch.partition.topic_partition().partition.0,
                current_leader_epoch: fetch.params.leader_epoch.0,
                timestamp,
            }],
        }],
        ..ListOffsetsRequest::default()
    })
}

/// Reads the one offset that was requested.
pub(super) fn listed_offset(response: &ListOffsetsResponse) -> Result<Offset, ErrorCode> {
    let partition = response
        .topics
        .first()
        .and_then(|topic| topic.partitions.first())
        .ok_or(ErrorCode::UnknownServerError)?;
    match ErrorCode::from_code(partition.error_code) {
        Some(ErrorCode::None) if partition.offset >= 0 => Ok(Offset(partition.offset)),
        Some(ErrorCode::None) => Err(ErrorCode::OffsetNotAvailable),
        Some(error) => Err(error),
        None => Err(ErrorCode::UnknownServerError),
    }
}
