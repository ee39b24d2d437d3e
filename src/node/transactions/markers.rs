//! Writes the markers that end transactions, in the partitions that this broker leads.

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;

use ottla_coordinator::group_coordinator::GroupCoordinator;
use ottla_metadata::topic_name;
use ottla_protocol::messages::write_txn_markers::{
    WritableTxnMarker, WritableTxnMarkerPartitionResult, WritableTxnMarkerResult,
    WritableTxnMarkerTopicResult, WriteTxnMarkersRequest, WriteTxnMarkersResponse,
};
use ottla_record::{EndTransactionMarker, TransactionEnd};
use ottla_replication::Replicas;
use ottla_types::{
    Clock, ErrorCode, LeaderEpoch, PartitionId, ProducerIdAndEpoch, TopicName, TopicPartition,
};

/// The longest wait until a marker is committed. The coordinator sends it again.
const PATIENCE: Duration = Duration::from_secs(10);

/// The transaction version from which on a marker's epoch is above that of the records.
pub(super) const RAISES_EPOCH: i8 = 2;

/// Writes markers.
#[derive(Clone)]
pub struct Markers {
    pub replicas: Arc<Replicas>,
    /// Their partitions keep what transactions commit.
    pub groups: Arc<GroupCoordinator>,
    pub clock: Arc<dyn Clock>,
}

impl Markers {
    /// Writes all markers of a request, and returns once they are committed, or refused.
    pub async fn write(&self, request: WriteTxnMarkersRequest) -> WriteTxnMarkersResponse {
        let markers = request.markers.into_iter().map(|marker| self.write_one(marker));
        WriteTxnMarkersResponse { markers: join_all(markers).await }
    }

    async fn write_one(&self, marker: WritableTxnMarker) -> WritableTxnMarkerResult {
        let end = TransactionEnd {
            producer: ProducerIdAndEpoch::new(marker.producer_id, marker.producer_epoch),
            marker: EndTransactionMarker {
                committed: marker.transaction_result,
                coordinator_epoch: LeaderEpoch(marker.coordinator_epoch),
            },
            raises_epoch: marker.transaction_version >= RAISES_EPOCH,
        };
        let topics = marker.topics.into_iter().map(|topic| async move {
            let name = TopicName::new(&topic.name);
            let partitions = topic.partition_indexes.iter().map(|&partition_index| {
                let topic_partition = TopicPartition::new(name.clone(), partition_index);
                async move {
                    let error_code = match self.end(topic_partition, end).await {
                        Ok(()) => ErrorCode::None.code(),
                        Err(error) => error.code(),
                    };
                    WritableTxnMarkerPartitionResult { partition_index, error_code }
                }
            });
            let partitions = join_all(partitions).await;
            WritableTxnMarkerTopicResult { name: topic.name, partitions }
        });
        let topics = join_all(topics).await;
        WritableTxnMarkerResult { producer_id: marker.producer_id, topics }
    }

    async fn end(
        &self,
        topic_partition: TopicPartition,
        end: TransactionEnd,
    ) -> Result<(), ErrorCode> {
        if topic_partition.topic.as_str() == topic_name::CONSUMER_OFFSETS {
            return self.end_in_groups(topic_partition.partition, end).await;
        }
        if topic_partition.topic.as_str() == topic_name::AUDIT {
            return Err(ErrorCode::InvalidTopicException);
        }
        let partition = self.replicas.partition(&topic_partition)?;
        let written = partition.end_transaction(&end, self.clock.wall());
        let written = written.map_err(|error| error.code)?;
        let committed = self.replicas.wait_committed(vec![(partition, written)], PATIENCE).await;
        committed.into_iter().next().unwrap_or(Err(ErrorCode::UnknownServerError))
    }

    async fn end_in_groups(
        &self,
        partition: PartitionId,
        end: TransactionEnd,
    ) -> Result<(), ErrorCode> {
        let ended = self.groups.end_transaction(partition, end).await;
        ended.map_err(|error| match error {
            // A coordinator of groups is asked here as a partition's leader.
            ErrorCode::NotCoordinator => ErrorCode::NotLeaderOrFollower,
            other => other,
        })
    }
}
