//! ListOffsets (key 2), versions 1-11: earliest, latest, by time, max timestamp.
//!
//! Earliest-local equals earliest and latest-tiered is unknown (-1), as nothing is tiered.

use std::sync::Arc;
use std::time::Duration;

use crate::broker::handlers::dispatch::{Call, Handler, Outcome};
use crate::protocol::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsPartitionResponse, ListOffsetsRequest, ListOffsetsResponse,
    ListOffsetsTopicResponse,
};
use crate::replication::{Isolation, ListOffset, ListOffsetCaller, Replicas};
use crate::types::{ErrorCode, LeaderEpoch, TimestampMs, TopicName, TopicPartition};

/// Returns the isolation level with that number.
pub(crate) fn isolation(level: i8) -> Isolation {
    match level {
        1 => Isolation::ReadCommitted,
        _ => Isolation::ReadUncommitted,
    }
}

/// Special timestamps, each with the version that introduced it.
const SINCE: [(TimestampMs, i16); 4] = [
    (ListOffset::MAX_TIMESTAMP, 7),
    (ListOffset::EARLIEST_LOCAL, 8),
    (ListOffset::LATEST_TIERED, 9),
    (ListOffset::EARLIEST_PENDING_UPLOAD, 11),
];

/// A request with this replica id is answered from this very replica, whoever leads.
const DEBUGGING_REPLICA: i32 = -2;

pub(crate) struct ListOffsets {
    pub replicas: Arc<Replicas>,
}

impl Handler for ListOffsets {
    type Request = ListOffsetsRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<ListOffsetsRequest>,
    ) -> Outcome<ListOffsetsResponse> {
        let Call { request, version, .. } = call;
        Outcome::later(async move {
            if request.replica_id != DEBUGGING_REPLICA {
                let topic_partitions = || topic_partitions(&request);
                self.replicas.until_leading(topic_partitions, Duration::MAX).await;
            }
            self.respond(request, version).await
        })
    }
}

fn topic_partitions(request: &ListOffsetsRequest) -> Vec<TopicPartition> {
    let topic_partitions = request.topics.iter().flat_map(|topic| {
        let name = TopicName::new(&topic.name);
        let partitions = topic.partitions.iter();
        partitions.map(move |it| TopicPartition::new(name.clone(), it.partition_index))
    });
    topic_partitions.collect()
}

impl ListOffsets {
    async fn respond(&self, request: ListOffsetsRequest, version: i16) -> ListOffsetsResponse {
        let isolation = isolation(request.isolation_level);
        let caller = match request.replica_id {
            0.. => ListOffsetCaller::Replica,
            DEBUGGING_REPLICA => ListOffsetCaller::Debugger,
            _ => ListOffsetCaller::Consumer(isolation),
        };
        let mut topics = Vec::new();
        for topic in request.topics {
            let name = TopicName::new(&topic.name);
            let mut partitions = Vec::new();
            for partition in &topic.partitions {
                partitions.push(self.look_up(&name, partition, caller, version).await);
            }
            topics.push(ListOffsetsTopicResponse { name: topic.name, partitions });
        }
        ListOffsetsResponse { throttle_time_ms: 0, topics }
    }

    async fn look_up(
        &self,
        topic: &TopicName,
        requested: &ListOffsetsPartition,
        caller: ListOffsetCaller,
        version: i16,
    ) -> ListOffsetsPartitionResponse {
        let topic_partition = TopicPartition::new(topic.clone(), requested.partition_index);
        let query = ListOffset {
            timestamp: TimestampMs(requested.timestamp),
            current_leader_epoch: LeaderEpoch(requested.current_leader_epoch),
            caller,
        };
        let is_known =
            !SINCE.iter().any(|(special, since)| *special == query.timestamp && version < *since);
        let found = match is_known {
            true => self.replicas.list_offset(&topic_partition, query).await,
            false => Err(ErrorCode::UnsupportedVersion),
        };
        let mut response = ListOffsetsPartitionResponse {
            partition_index: requested.partition_index,
            error_code: ErrorCode::None.code(),
            timestamp: -1,
            offset: -1,
            leader_epoch: -1,
        };
        match found {
            Ok(found) => {
                response.timestamp = found.timestamp.0;
                response.offset = found.offset.0;
                response.leader_epoch = found.leader_epoch.0;
            }
            Err(error) => response.error_code = error.code(),
        }
        response
    }
}
