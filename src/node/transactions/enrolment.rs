//! Makes partitions part of a producer's transaction before its first records are written there.
//!
//! Clients with a new epoch for each transaction leave this to the partition's leader. Others have
//! told the coordinator themselves, which is asked whether that is true. Without that, records could
//! come after their transaction's end, and hold readers back for ever (KIP-890).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;
use ring::digest::{Digest, SHA256, digest};

use crate::connections::BrokerConnections;
use ottla_coordinator::transaction::command::{AddPartitions, VerifyPartitions};
use ottla_coordinator::transaction_coordinator::TransactionCoordinator;
use ottla_metadata::{MetadataSource, topic_name};
use ottla_protocol::Str;
use ottla_protocol::messages::add_partitions_to_txn::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use ottla_types::ids::by_topic;
use ottla_types::{ErrorCode, NodeId, ProducerId, ProducerIdAndEpoch, TopicPartition};

/// Asks the coordinators of transactions.
pub struct Enrolment {
    pub node_id: NodeId,
    pub metadata: Arc<dyn MetadataSource>,
    pub transactions: Arc<TransactionCoordinator>,
    pub connections: BrokerConnections,
    /// None without an authorizer.
    pub owners: Option<Owners>,
}

/// The transactional id of each producer id, as coordinators have confirmed it. ACLs are about the former, and a log
/// knows only the latter. Ids may be long, so it keeps their digests.
#[derive(Default)]
pub struct Owners(Mutex<BTreeMap<ProducerId, Digest>>);

/// Then all are forgotten, and confirmed again.
const MAX_OWNERS: usize = 100_000;

fn digest_of(transactional_id: &str) -> Digest {
    digest(&SHA256, transactional_id.as_bytes())
}

/// A producer in its transaction.
#[derive(Debug, Clone, Copy)]
pub struct Enrolling<'a> {
    pub transactional_id: &'a str,
    pub producer: ProducerIdAndEpoch,
    /// True if the leader adds the partitions; false if the client has.
    pub adds: bool,
}

impl Enrolment {
    /// Checks that a transaction which is open in `partition` is that of the named transactional id.
    ///
    /// # Errors
    /// The coordinator's refusal.
    pub async fn confirm_owner(
        &self,
        enrolling: Enrolling<'_>,
        partition: &TopicPartition,
    ) -> Result<(), ErrorCode> {
        let Some(Owners(owners)) = &self.owners else { return Ok(()) };
        let known = owners.lock().get(&enrolling.producer.id).copied();
        if known.is_some_and(|it| it.as_ref() == digest_of(enrolling.transactional_id).as_ref()) {
            return Ok(());
        }
        let refused =
            self.enrol(Enrolling { adds: false, ..enrolling }, [partition.clone()].into()).await;
        refused.into_values().next().map_or(Ok(()), Err)
    }

    fn note_owner(&self, enrolling: Enrolling<'_>) {
        if let Some(Owners(owners)) = &self.owners {
            let mut owners = owners.lock();
            if owners.len() >= MAX_OWNERS {
                owners.clear();
            }
            owners.insert(enrolling.producer.id, digest_of(enrolling.transactional_id));
        }
    }

    /// Returns the refusal for each partition that is not part of the transaction.
    pub async fn enrol(
        &self,
        enrolling: Enrolling<'_>,
        partitions: BTreeSet<TopicPartition>,
    ) -> BTreeMap<TopicPartition, ErrorCode> {
        let requested = partitions.clone();
        let results = match self.coordinator(enrolling.transactional_id) {
            Some(node) if node == self.node_id => self.enrol_locally(enrolling, partitions).await,
            Some(node) => self.enrol_at(node, enrolling, partitions).await,
            None => Err(ErrorCode::CoordinatorNotAvailable),
        };
        match results {
            Ok(mut results) => {
                if results.values().any(|error| error.is_none()) {
                    self.note_owner(enrolling);
                }
                // A partition that the answer leaves out is not confirmed.
                let mut result = |partition: &TopicPartition| {
                    results.remove(partition).unwrap_or(ErrorCode::UnknownServerError)
                };
                let results =
                    requested.into_iter().map(|partition| (result(&partition), partition));
                let refused = results.filter(|(error, _)| *error != ErrorCode::None);
                refused.map(|(error, partition)| (partition, error)).collect()
            }
            Err(error) => requested.into_iter().map(|partition| (partition, error)).collect(),
        }
    }

    fn coordinator(&self, transactional_id: &str) -> Option<NodeId> {
        let partition = self.transactions.partition_for(transactional_id)?;
        let image = self.metadata.image();
        image.topic(topic_name::TRANSACTION_STATE)?.partition(partition)?.leader
    }

    async fn enrol_locally(
        &self,
        enrolling: Enrolling<'_>,
        partitions: BTreeSet<TopicPartition>,
    ) -> Result<BTreeMap<TopicPartition, ErrorCode>, ErrorCode> {
        let Enrolling { transactional_id, producer, adds } = enrolling;
        let shards = self.transactions.shards();
        if shards.may_be_taking_over() {
            shards.await_takeover(&[transactional_id]).await;
        }
        if adds {
            let added =
                partitions.iter().map(|partition| (partition.clone(), ErrorCode::None)).collect();
            let body = AddPartitions { producer, partitions, raises_epoch: true };
            return self.transactions.add_partitions(transactional_id, body).await.map(|()| added);
        }
        let body = VerifyPartitions { producer, partitions };
        let verified = self.transactions.verify_partitions(transactional_id, body).await?;
        Ok(verified.into_iter().collect())
    }

    async fn enrol_at(
        &self,
        node: NodeId,
        enrolling: Enrolling<'_>,
        partitions: BTreeSet<TopicPartition>,
    ) -> Result<BTreeMap<TopicPartition, ErrorCode>, ErrorCode> {
        let topics = by_topic(&partitions).into_iter().map(|(name, partitions)| {
            AddPartitionsToTxnTopic { name: Str::from(name), partitions }
        });
        let request = AddPartitionsToTxnRequest {
            transactions: vec![AddPartitionsToTxnTransaction {
                transactional_id: enrolling.transactional_id.into(),
                producer_id: enrolling.producer.id.0,
                producer_epoch: enrolling.producer.epoch.0,
                verify_only: !enrolling.adds,
                topics: topics.collect(),
            }],
            ..Default::default()
        };
        let response = self.connections.call(node, &request).await.map_err(|reason| {
            tracing::debug!(%node, reason, "a transaction's coordinator does not answer");
            ErrorCode::CoordinatorNotAvailable
        })?;
        if response.error_code != 0 {
            let error = ErrorCode::from_code(response.error_code);
            return Err(error.unwrap_or(ErrorCode::UnknownServerError));
        }
        let topics = response.results_by_transaction.iter().flat_map(|it| &it.topic_results);
        let results = topics.flat_map(|topic| {
            topic.results_by_partition.iter().map(|result| {
                let error = ErrorCode::from_code(result.partition_error_code);
                let partition = TopicPartition::new(&*topic.name, result.partition_index);
                (partition, error.unwrap_or(ErrorCode::UnknownServerError))
            })
        });
        Ok(results.collect())
    }
}
