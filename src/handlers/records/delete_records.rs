//! DeleteRecords (key 21), versions 0-2 (KIP-107).
//!
//! The leader moves its log start in the order of the connection's requests; the answer waits
//! until every replica that is up or may be elected has done the same, or the timeout is over.

use std::sync::Arc;
use std::time::Duration;

use crate::dispatch::{Call, Handler, Outcome};
use ottla_metadata::{Image, topic_name};
use ottla_protocol::messages::delete_records::{
    DeleteRecordsPartitionResult, DeleteRecordsRequest, DeleteRecordsResponse,
    DeleteRecordsTopicResult,
};
use ottla_replication::{Deletion, Replicas};
use ottla_types::{ErrorCode, Offset, TopicPartition};

pub(crate) struct DeleteRecords {
    pub replicas: Arc<Replicas>,
}

/// A deletion that has yet to reach other replicas, and the place of its answer.
type Waiting = (Deletion, (usize, usize));

impl Handler for DeleteRecords {
    type Request = DeleteRecordsRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<DeleteRecordsRequest>,
    ) -> Outcome<DeleteRecordsResponse> {
        let timeout = Duration::from_millis(call.request.timeout_ms.max(0).unsigned_abs().into());
        let (mut response, to_delete) = prepared(&self.replicas.image(), call.request);
        let (positions, to_delete): (Vec<_>, Vec<_>) = to_delete.into_iter().unzip();
        let made = self.replicas.delete_records(to_delete).await;
        let mut waiting: Vec<Waiting> = Vec::new();
        for (position, made) in positions.into_iter().zip(made) {
            match made {
                Ok(deletion) => waiting.push((deletion, position)),
                Err(error) => result_at(&mut response, position).error_code = error.code(),
            }
        }
        if waiting.is_empty() {
            return Outcome::Now(response);
        }
        Outcome::later(async move {
            let (deletions, positions): (Vec<_>, Vec<_>) = waiting.into_iter().unzip();
            let outcomes = self.replicas.wait_deleted(&deletions, timeout).await;
            for ((outcome, position), deletion) in
                outcomes.into_iter().zip(positions).zip(&deletions)
            {
                let result = result_at(&mut response, position);
                match outcome {
                    Ok(low_watermark) => result.low_watermark = low_watermark.0,
                    Err(error) => {
                        result.error_code = error.code();
                        result.low_watermark = deletion.first_low_watermark().0;
                    }
                }
            }
            response
        })
    }
}

/// One partition of the request, with the position of its result.
type PositionedDeletion = ((usize, usize), (TopicPartition, Offset));

/// Returns the response with a place for every partition, and the deletions to make. Partitions of
/// internal topics are refused.
fn prepared(
    image: &Image,
    request: DeleteRecordsRequest,
) -> (DeleteRecordsResponse, Vec<PositionedDeletion>) {
    let mut response = DeleteRecordsResponse::default();
    let mut to_delete = Vec::new();
    for (topic_position, topic) in request.topics.into_iter().enumerate() {
        let is_internal = topic_name::is_internal(&topic.name)
            || image.topic(&topic.name).is_some_and(|it| it.is_internal());
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        for (position, partition) in topic.partitions.into_iter().enumerate() {
            let index = partition.partition_index;
            let refusal =
                if is_internal { ErrorCode::InvalidTopicException } else { ErrorCode::None };
            partitions.push(DeleteRecordsPartitionResult {
                partition_index: index,
                low_watermark: -1,
                error_code: refusal.code(),
            });
            if !is_internal {
                let name = TopicPartition::new(&*topic.name, index);
                to_delete.push(((topic_position, position), (name, Offset(partition.offset))));
            }
        }
        response.topics.push(DeleteRecordsTopicResult { name: topic.name, partitions });
    }
    (response, to_delete)
}

fn result_at(
    response: &mut DeleteRecordsResponse,
    (topic, partition): (usize, usize),
) -> &mut DeleteRecordsPartitionResult {
    &mut response.topics[topic].partitions[partition]
}
