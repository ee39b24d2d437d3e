//! Has the markers of ended transactions written by the partitions' leaders.
//!
//! A coordinator hands over each transaction once its outcome is committed. Everything that goes to
//! the same leader while a request is under way is in the next one. What fails is tried again, until
//! it is written, the partition is gone, or another coordinator has taken over. A refused marker is given up only if its
//! leader shows that the producer has no transaction open there.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc;
use tokio::task::JoinSet;

use crate::connections::BrokerConnections;
use crate::transactions::markers::{Markers, RAISES_EPOCH};
use ottla_coordinator::transaction::command::Marking;
use ottla_coordinator::transaction_coordinator::TransactionCoordinator;
use ottla_metadata::MetadataSource;
use ottla_protocol::Str;
use ottla_protocol::messages::describe_producers::{
    DescribeProducersRequest, DescribeProducersResponse, DescribeProducersTopicRequest,
};
use ottla_protocol::messages::write_txn_markers::{
    WritableTxnMarker, WritableTxnMarkerTopic, WriteTxnMarkersRequest, WriteTxnMarkersResponse,
};
use ottla_types::ids::by_topic;
use ottla_types::{ErrorCode, NodeId, PartitionId, ProducerId, TopicPartition};

/// The pause before the next try.
const PAUSE: Duration = Duration::from_millis(50);
/// The pause after a leader has refused a marker's epoch. That lasts until somebody aborts the open transaction.
const PAUSE_AFTER_REFUSAL: Duration = Duration::from_secs(5);
/// The most transactions in one request.
const AT_ONCE: usize = 1_000;

/// Markers that have yet to be written.
#[derive(Debug)]
struct Due {
    marking: Arc<Marking>,
    partitions: Vec<TopicPartition>,
}

/// The markers of ended transactions, from their coordinators.
pub(crate) type Markings = mpsc::UnboundedReceiver<Marking>;

/// Sends markers.
pub struct MarkerSender {
    pub node_id: NodeId,
    pub metadata: Arc<dyn MetadataSource>,
    pub transactions: Arc<TransactionCoordinator>,
    pub connections: BrokerConnections,
    /// Writes those that this broker leads.
    pub markers: Markers,
}

impl MarkerSender {
    /// Runs until the coordinators are gone.
    pub async fn run(self, mut markings: Markings) {
        let this = Arc::new(self);
        let (again, mut failed) = mpsc::unbounded_channel();
        let mut lanes: BTreeMap<NodeId, mpsc::UnboundedSender<Due>> = BTreeMap::new();
        // They end with this task.
        let mut tasks = JoinSet::new();
        loop {
            let due = tokio::select! {
                biased;
                marking = markings.recv() => {
                    let Some(marking) = marking else { return };
                    let partitions = marking.partitions.clone();
                    Due { marking: Arc::new(marking), partitions }
                }
                Some(due) = failed.recv() => due,
            };
            for (leader, due) in this.by_leader(due) {
                let Some(leader) = leader else {
                    let (this, again) = (Arc::clone(&this), again.clone());
                    tasks.spawn(async move { this.try_again(due, PAUSE, &again).await });
                    continue;
                };
                let lane = lanes.entry(leader).or_insert_with(|| {
                    let (lane, waiting) = mpsc::unbounded_channel();
                    tasks.spawn(Arc::clone(&this).serve(leader, waiting, again.clone()));
                    lane
                });
                // A lane ends only with this task.
                lane.send(due).unwrap_or_default();
            }
            while tasks.try_join_next().is_some() {}
        }
    }

    /// Sorts partitions by their leaders. Those that are gone count as written: the leader is this
    /// broker, which tells the coordinator.
    fn by_leader(&self, due: Due) -> BTreeMap<Option<NodeId>, Due> {
        let image = self.metadata.image();
        let mut sorted = BTreeMap::new();
        for topic_partition in due.partitions {
            let leader = match image.partition(&topic_partition) {
                Some(partition) => partition.leader,
                None => Some(self.node_id),
            };
            let marking = Arc::clone(&due.marking);
            let of_leader =
                sorted.entry(leader).or_insert_with(|| Due { marking, partitions: Vec::new() });
            of_leader.partitions.push(topic_partition);
        }
        sorted
    }

    /// Sends what comes for one leader, one request after the other.
    async fn serve(
        self: Arc<Self>,
        leader: NodeId,
        mut waiting: mpsc::UnboundedReceiver<Due>,
        again: mpsc::UnboundedSender<Due>,
    ) {
        let mut tasks = JoinSet::new();
        loop {
            let mut dues = Vec::new();
            if waiting.recv_many(&mut dues, AT_ONCE).await == 0 {
                return;
            }
            let response = self.send(leader, &dues).await;
            for (index, due) in dues.into_iter().enumerate() {
                let results = response.as_ref().map(|response| results_of(response, index));
                let results = results.unwrap_or_default();
                let (this, again) = (Arc::clone(&self), again.clone());
                tasks.spawn(async move { this.settle(leader, due, &results, &again).await });
            }
            while tasks.try_join_next().is_some() {}
        }
    }

    /// Returns the leader's response; none if it did not answer.
    async fn send(&self, leader: NodeId, dues: &[Due]) -> Option<WriteTxnMarkersResponse> {
        let request = WriteTxnMarkersRequest { markers: dues.iter().map(marker).collect() };
        if leader == self.node_id {
            return Some(self.markers.write(request).await);
        }
        let answered = self.connections.call(leader, &request).await;
        answered.inspect_err(|reason| tracing::debug!(%leader, reason, "no marker written")).ok()
    }

    /// Tells the coordinator which markers are written, and has the others tried again.
    async fn settle(
        &self,
        leader: NodeId,
        due: Due,
        results: &BTreeMap<TopicPartition, ErrorCode>,
        again: &mpsc::UnboundedSender<Due>,
    ) {
        let Due { marking, partitions } = due;
        let image = self.metadata.image();
        let (mut written, mut left, mut pause) = (Vec::new(), Vec::new(), PAUSE);
        for topic_partition in partitions {
            let result = results.get(&topic_partition).copied();
            match result.unwrap_or(ErrorCode::NetworkException) {
                ErrorCode::None => written.push(topic_partition),
                _ if image.partition(&topic_partition).is_none() => written.push(topic_partition),
                ErrorCode::TransactionCoordinatorFenced => {
                    ottla_types::reached!("transactions: a marker's coordinator is fenced");
                    return;
                }
                ErrorCode::InvalidProducerEpoch => {
                    ottla_types::reached!("transactions: a marker's producer epoch is refused");
                    let id = &*marking.id;
                    if self.has_ended(leader, &topic_partition, marking.producer.id).await {
                        tracing::warn!(id, partition = %topic_partition, "a marker of a later epoch has ended the transaction here already");
                        written.push(topic_partition);
                    } else {
                        tracing::warn!(id, partition = %topic_partition, "the leader refuses the marker's epoch, so the transaction stays open: see `ottla transactions describe-producers` and `abort`");
                        left.push(topic_partition);
                        pause = PAUSE_AFTER_REFUSAL;
                    }
                }
                error => {
                    ottla_types::reached!("transactions: a marker is retried");
                    let error = error.name();
                    tracing::debug!(partition = %topic_partition, error, "a marker is not written yet");
                    left.push(topic_partition);
                }
            }
        }
        if !written.is_empty() && !self.report(&marking, written).await {
            return;
        }
        if !left.is_empty() {
            self.try_again(Due { marking, partitions: left }, pause, again).await;
        }
    }

    /// True if the leader says that the producer has no transaction open in the partition.
    async fn has_ended(&self, leader: NodeId, at: &TopicPartition, producer: ProducerId) -> bool {
        let topic = DescribeProducersTopicRequest {
            name: Str::from(at.topic.as_str().to_owned()),
            partition_indexes: vec![at.partition.0],
        };
        let request = DescribeProducersRequest { topics: vec![topic] };
        let response = self.connections.call(leader, &request).await;
        response.is_ok_and(|response| shows_no_transaction(&response, producer))
    }

    /// Tells the coordinator of written markers, until it has noted them. Returns false if it
    /// coordinates the transaction no longer.
    async fn report(&self, marking: &Marking, written: Vec<TopicPartition>) -> bool {
        while self.transactions.coordinates(marking) {
            if self.transactions.markers_written(marking, written.clone()).await.is_ok() {
                return true;
            }
            tokio::time::sleep(PAUSE).await;
        }
        false
    }

    async fn try_again(&self, due: Due, pause: Duration, again: &mpsc::UnboundedSender<Due>) {
        tokio::time::sleep(pause).await;
        if self.transactions.coordinates(&due.marking) {
            // The receiver ends only with this task.
            again.send(due).unwrap_or_default();
        }
    }
}

fn marker(due: &Due) -> WritableTxnMarker {
    let Due { marking, partitions } = due;
    let topics = by_topic(partitions).into_iter();
    WritableTxnMarker {
        producer_id: marking.producer.id.0,
        producer_epoch: marking.producer.epoch.0,
        transaction_result: marking.committed,
        topics: topics
            .map(|(name, partition_indexes)| WritableTxnMarkerTopic {
                name: Str::from(name),
                partition_indexes,
            })
            .collect(),
        coordinator_epoch: marking.coordinator_epoch.0,
        transaction_version: if marking.raises_epoch { RAISES_EPOCH } else { 0 },
    }
}

/// The results for the marker at `index` of the request.
fn results_of(
    response: &WriteTxnMarkersResponse,
    index: usize,
) -> BTreeMap<TopicPartition, ErrorCode> {
    let topics = response.markers.get(index).into_iter().flat_map(|marker| &marker.topics);
    let results = topics.flat_map(|topic| {
        topic.partitions.iter().map(|partition| {
            let topic_partition = TopicPartition {
                topic: (&*topic.name).into(),
                partition: PartitionId(partition.partition_index),
            };
            let error = ErrorCode::from_code(partition.error_code);
            (topic_partition, error.unwrap_or(ErrorCode::UnknownServerError))
        })
    });
    results.collect()
}

/// True if the response, which is about one partition, has the producer without an open transaction.
fn shows_no_transaction(response: &DescribeProducersResponse, producer: ProducerId) -> bool {
    let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
    let mut producers = partitions.flat_map(|partition| &partition.active_producers);
    producers.any(|it| it.producer_id == producer.0 && it.current_txn_start_offset < 0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_protocol::messages::describe_producers::{
        DescribeProducersPartitionResponse, DescribeProducersTopicResponse, DescribedProducer,
    };

    #[test]
    fn refused_marker_is_given_up_only_if_no_transaction_is_open() {
        for (producers, is_given_up) in
            [(vec![], false), (vec![(7, 0), (8, -1)], false), (vec![(7, -1), (8, 3)], true)]
        {
            let described = |&(producer_id, current_txn_start_offset)| DescribedProducer {
                producer_id,
                current_txn_start_offset,
                ..Default::default()
            };
            let active_producers = producers.iter().map(described).collect();
            let partitions =
                vec![DescribeProducersPartitionResponse { active_producers, ..Default::default() }];
            let topics = vec![DescribeProducersTopicResponse { partitions, ..Default::default() }];
            let response = DescribeProducersResponse { topics, ..Default::default() };
            assert_eq!(
                shows_no_transaction(&response, ProducerId(7)),
                is_given_up,
                "{producers:?}"
            );
        }
    }
}
