//! OffsetForLeaderEpoch (key 23), versions 2-4: the end of an epoch in this leader's log (rule
//! `ends`).

use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use ottla_protocol::messages::offset_for_leader_epoch::{
    EpochEndOffset, OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse,
    OffsetForLeaderTopicResult,
};
use ottla_replication::Replicas;
use ottla_types::{ErrorCode, LeaderEpoch, TopicName, TopicPartition};

pub(crate) struct OffsetForLeaderEpoch {
    pub replicas: Arc<Replicas>,
}

impl Handler for OffsetForLeaderEpoch {
    type Request = OffsetForLeaderEpochRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<OffsetForLeaderEpochRequest>,
    ) -> Outcome<OffsetForLeaderEpochResponse> {
        let topics = call.request.topics.into_iter().map(|request_topic| {
            let name = TopicName::new(&request_topic.topic);
            let partitions = request_topic.partitions.into_iter().map(|partition| {
                let topic_partition = TopicPartition::new(name.clone(), partition.partition);
                let current = LeaderEpoch(partition.current_leader_epoch);
                let requested = LeaderEpoch(partition.leader_epoch);
                let found = self
                    .replicas
                    .partition(&topic_partition)
                    .and_then(|found| found.offset_for_leader_epoch(current, requested));
                let (error, epoch, end) = match found {
                    Ok(end) => (ErrorCode::None, end.epoch.0, end.end_offset.0),
                    Err(error) => (error, -1, -1),
                };
                EpochEndOffset {
                    error_code: error.code(),
                    partition: partition.partition,
                    leader_epoch: epoch,
                    end_offset: end,
                }
            });
            OffsetForLeaderTopicResult {
                topic: request_topic.topic,
                partitions: partitions.collect(),
            }
        });
        Outcome::Now(OffsetForLeaderEpochResponse { throttle_time_ms: 0, topics: topics.collect() })
    }
}
