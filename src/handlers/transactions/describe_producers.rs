//! DescribeProducers (key 61), version 0: the producers that a replica remembers, and the transactions that they
//! have open there. Followers answer too, as in Kafka: `find-hanging --broker-id` asks one broker about all its replicas.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use crate::large::Describe;
use ottla_protocol::Estimate;
use ottla_protocol::messages::describe_producers::{
    DescribeProducersPartitionResponse, DescribeProducersRequest, DescribeProducersResponse,
    DescribeProducersTopicResponse, DescribedProducer,
};
use ottla_replication::Replicas;
use ottla_types::{ErrorCode, Offset, TopicPartition};

pub(crate) struct DescribeProducers {
    pub replicas: Arc<Replicas>,
}

impl Handler for DescribeProducers {
    type Request = DescribeProducersRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<DescribeProducersRequest>,
    ) -> Outcome<DescribeProducersResponse> {
        let topics = call.request.topics.into_iter().map(|topic| {
            let partitions = topic.partition_indexes.iter().map(|&partition_index| {
                let place = TopicPartition::new(&*topic.name, partition_index);
                let described = self.producers(&place);
                let error = described.as_ref().err().copied().unwrap_or(ErrorCode::None);
                DescribeProducersPartitionResponse {
                    partition_index,
                    error_code: error.code(),
                    error_message: described.is_err().then(|| error.message().into()),
                    active_producers: described.unwrap_or_default(),
                }
            });
            let partitions = partitions.collect();
            DescribeProducersTopicResponse { name: topic.name, partitions }
        });
        let topics = topics.collect();
        Outcome::Now(DescribeProducersResponse { topics, ..Default::default() })
    }
}

impl Describe for DescribeProducers {
    fn estimate(&self, _: &DescribeProducersRequest, _: i16, size: &mut Estimate) {
        // A log tells how many producers it knows only by copying them, which is no work for a worker.
        size.add([usize::MAX]);
    }

    fn drop_repeats(request: &mut DescribeProducersRequest) {
        let mut seen = BTreeSet::new();
        for topic in &mut request.topics {
            topic.partition_indexes.retain(|index| seen.insert((topic.name.clone(), *index)));
        }
    }
}

impl DescribeProducers {
    fn producers(&self, place: &TopicPartition) -> Result<Vec<DescribedProducer>, ErrorCode> {
        let partition = self.replicas.partition(place)?;
        let producers = partition.log().producer_states().into_iter();
        let described = producers.map(|(id, state)| DescribedProducer {
            producer_id: id.0,
            producer_epoch: state.epoch.0.into(),
            last_sequence: state.batches.back().map_or(-1, |batch| batch.last_sequence),
            last_timestamp: state.last_seen.0,
            coordinator_epoch: state.coordinator_epoch,
            current_txn_start_offset: state.transaction_start.unwrap_or(Offset::UNKNOWN).0,
        });
        Ok(described.collect())
    }
}
