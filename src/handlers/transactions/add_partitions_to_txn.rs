//! AddPartitionsToTxn (key 24), versions 0-5. Clients send up to version 3; leaders send the others,
//! for clients that do not, or to ask whether a client has.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::future::join_all;

use crate::dispatch::{Call, Handler, Outcome};
use crate::transactions::fencing;
use ottla_coordinator::transaction::command::{AddPartitions, VerifyPartitions};
use ottla_coordinator::transaction_coordinator::TransactionCoordinator;
use ottla_metadata::MetadataSource;
use ottla_metadata::topic_name::AUDIT;
use ottla_protocol::messages::add_partitions_to_txn::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnRequest, AddPartitionsToTxnResponse,
    AddPartitionsToTxnResult, AddPartitionsToTxnTopic, AddPartitionsToTxnTopicResult,
    AddPartitionsToTxnTransaction,
};
use ottla_types::{ErrorCode, ProducerIdAndEpoch, TopicPartition};

pub(crate) struct AddPartitionsToTxn {
    pub transactions: Arc<TransactionCoordinator>,
    pub metadata: Arc<dyn MetadataSource>,
}

/// The first version with many transactions.
const BATCHED: i16 = 4;
/// The first version that knows PRODUCER_FENCED.
const FENCING: i16 = 2;

impl Handler for AddPartitionsToTxn {
    type Request = AddPartitionsToTxnRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<AddPartitionsToTxnRequest>,
    ) -> Outcome<AddPartitionsToTxnResponse> {
        let Call { version, request, .. } = call;
        Outcome::later(async move {
            if version >= BATCHED {
                let transactions = request.transactions.iter();
                let results = transactions.map(|transaction| self.results(transaction, version));
                let results_by_transaction = join_all(results).await;
                return AddPartitionsToTxnResponse { results_by_transaction, ..Default::default() };
            }
            let transaction = AddPartitionsToTxnTransaction {
                transactional_id: request.v3_and_below_transactional_id,
                producer_id: request.v3_and_below_producer_id,
                producer_epoch: request.v3_and_below_producer_epoch,
                verify_only: false,
                topics: request.v3_and_below_topics,
            };
            let results = self.results(&transaction, version).await;
            AddPartitionsToTxnResponse {
                results_by_topic_v3_and_below: results.topic_results,
                ..Default::default()
            }
        })
    }
}

impl AddPartitionsToTxn {
    async fn results(
        &self,
        transaction: &AddPartitionsToTxnTransaction,
        version: i16,
    ) -> AddPartitionsToTxnResult {
        let requested = transaction.topics.iter().flat_map(topic_partitions);
        let (known, unknown): (BTreeSet<_>, BTreeSet<_>) = {
            let image = self.metadata.image();
            // Markers would get into the audit log that way.
            requested.partition(|it| it.topic.as_str() != AUDIT && image.partition(it).is_some())
        };
        let mut errors = BTreeMap::new();
        if unknown.is_empty() || transaction.verify_only {
            self.add_or_verify(transaction, version, known, &mut errors).await;
        } else {
            // None is added unless all can be.
            errors.extend(known.into_iter().map(|it| (it, ErrorCode::OperationNotAttempted)));
        }
        errors.extend(unknown.into_iter().map(|it| (it, ErrorCode::UnknownTopicOrPartition)));
        let result = |topic_partition: &TopicPartition| {
            let error = errors.get(topic_partition).copied().unwrap_or(ErrorCode::None);
            AddPartitionsToTxnPartitionResult {
                partition_index: topic_partition.partition.0,
                partition_error_code: error.code(),
            }
        };
        let topics = transaction.topics.iter().map(|topic| AddPartitionsToTxnTopicResult {
            name: topic.name.clone(),
            results_by_partition: topic_partitions(topic)
                .map(|topic_partition| result(&topic_partition))
                .collect(),
        });
        AddPartitionsToTxnResult {
            transactional_id: transaction.transactional_id.clone(),
            topic_results: topics.collect(),
        }
    }

    async fn add_or_verify(
        &self,
        transaction: &AddPartitionsToTxnTransaction,
        version: i16,
        partitions: BTreeSet<TopicPartition>,
        errors: &mut BTreeMap<TopicPartition, ErrorCode>,
    ) {
        let id = &transaction.transactional_id;
        let producer = ProducerIdAndEpoch::new(transaction.producer_id, transaction.producer_epoch);
        let all = partitions.clone();
        let refused = if transaction.verify_only {
            let body = VerifyPartitions { producer, partitions };
            self.transactions.verify_partitions(id, body).await.map(|it| errors.extend(it))
        } else {
            let raises_epoch = version >= BATCHED;
            let body = AddPartitions { producer, partitions, raises_epoch };
            self.transactions.add_partitions(id, body).await
        };
        if let Err(error) = refused {
            let error = fencing::error_for_client(error, version >= FENCING);
            errors.extend(all.into_iter().map(|topic_partition| (topic_partition, error)));
        }
    }
}

fn topic_partitions(topic: &AddPartitionsToTxnTopic) -> impl Iterator<Item = TopicPartition> {
    let partitions = topic.partitions.iter();
    partitions.map(|&partition| TopicPartition::new(&*topic.name, partition))
}
