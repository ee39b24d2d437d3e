//! Transactions and their producers: lists, describes and aborts them, and finds those that hold
//! readers of committed records back.

use std::collections::{BTreeMap, BTreeSet};

use crate::cluster::Cluster;
use crate::error::ClientFailure;
use crate::groups::KeyType;
use crate::log_offsets::no_leader;
use ottla_protocol::messages::describe_producers::{
    DescribeProducersRequest, DescribeProducersTopicRequest, DescribedProducer,
};
use ottla_protocol::messages::describe_transactions::{
    DescribeTransactionsRequest, DescribedTransaction,
};
use ottla_protocol::messages::init_producer_id::InitProducerIdRequest;
use ottla_protocol::messages::list_transactions::{self, ListTransactionsRequest};
use ottla_protocol::messages::write_txn_markers::{
    WritableTxnMarker, WritableTxnMarkerTopic, WriteTxnMarkersRequest,
};
use ottla_types::ids::by_topic;
use ottla_types::{
    ErrorCode, NodeId, Offset, ProducerEpoch, ProducerId, ProducerIdAndEpoch, TimestampMs,
    TopicPartition,
};

/// The time limit for a transaction that is begun only to end the one before.
const BRIEF_MS: i32 = 60_000;

/// A transactional id as its coordinator lists it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ListedTransaction {
    pub id: String,
    pub coordinator: NodeId,
    pub producer_id: ProducerId,
    /// The state by Kafka's name.
    pub state: String,
}

/// A transactional id as its coordinator describes it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TransactionDescription {
    pub coordinator: NodeId,
    pub producer: ProducerIdAndEpoch,
    /// The state by Kafka's name.
    pub state: String,
    pub timeout_ms: i32,
    /// `None` if there was no transaction yet.
    pub started_at: Option<TimestampMs>,
    /// The partitions of the transaction that lack its marker.
    pub partitions: BTreeSet<TopicPartition>,
    /// The producer's client, as `app-1 at 10.0.0.5`; brokers of Kafka do not say.
    pub client: Option<String>,
}

/// A transaction that was aborted, or a producer that was fenced.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Interruption {
    pub at: TimestampMs,
    pub id: String,
    /// Says who lost what, and why.
    pub sentence: String,
}

/// The producers that a partition's leader remembers.
pub type Producers = BTreeMap<TopicPartition, Result<Vec<DescribedProducer>, ClientFailure>>;

/// A transaction that is open in a partition: readers of committed records wait at its first offset.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OpenTransaction {
    pub partition: TopicPartition,
    /// The offset of its first record there.
    pub first_offset: Offset,
    pub producer_id: ProducerId,
    /// The transactional id, with its coordinator's description; none if no coordinator knows the
    /// producer, so that nobody will ever end the transaction.
    pub known: Option<(String, TransactionDescription)>,
}

impl Cluster {
    /// Lists the transactional ids of all brokers. Empty filters match all; `longer_than_ms` selects
    /// open transactions by their age.
    pub async fn list_transactions(
        &self,
        producers: &[ProducerId],
        longer_than_ms: Option<i64>,
        id_pattern: Option<&str>,
    ) -> Result<Vec<ListedTransaction>, ClientFailure> {
        let request = ListTransactionsRequest {
            producer_id_filters: producers.iter().map(|id| id.0).collect(),
            duration_filter: longer_than_ms.unwrap_or(-1),
            transactional_id_pattern: id_pattern.map(Into::into),
            ..Default::default()
        };
        let listed = self.list_by_coordinator(&request).await?.into_iter();
        let mut all: Vec<_> = listed
            .map(|(coordinator, listed)| ListedTransaction {
                id: listed.transactional_id.to_string(),
                coordinator,
                producer_id: ProducerId(listed.producer_id),
                state: listed.transaction_state.to_string(),
            })
            .collect();
        all.sort();
        Ok(all)
    }

    /// Lists the transactional ids of `producers`. A producer that is left out is known to no coordinator.
    ///
    /// # Errors
    /// One is left out, and a coordinator is missing or ACLs hide transactional ids. Its transaction would
    /// pass for a hanging one, and an abort could remove committed records.
    pub async fn transactions_of(
        &self,
        producers: &BTreeSet<ProducerId>,
    ) -> Result<Vec<ListedTransaction>, ClientFailure> {
        // An empty filter would match all.
        if producers.is_empty() {
            return Ok(Vec::new());
        }
        let ids = Vec::from_iter(producers.iter().copied());
        let list = || self.list_transactions(&ids, None, None);
        let listed = list().await?;
        if producers.is_subset(&listed.iter().map(|it| it.producer_id).collect()) {
            return Ok(listed);
        }
        let checked = self.list_from_all_coordinators(KeyType::Transaction, list()).await?;
        match checked.missing_acl {
            None => Ok(checked.entries),
            Some(acl) => Err(ClientFailure::Refused {
                code: ErrorCode::TransactionalIdAuthorizationFailed,
                message: Some(format!(
                    "cannot tell whether an open transaction hangs without {acl}"
                )),
            }),
        }
    }

    /// Returns the aborts and fenced producers that the coordinators remember, of one transactional
    /// id or of all, the oldest first. Brokers of Kafka remember none.
    pub async fn interruptions(
        &self,
        id: Option<&str>,
    ) -> Result<Vec<Interruption>, ClientFailure> {
        let request = ListTransactionsRequest {
            transactional_id_pattern: id.map(|id| regex::escape(id).into()),
            interrupted: true,
            duration_filter: -1,
            ..Default::default()
        };
        let mut all = Vec::new();
        for (_, listed) in self.list_by_coordinator(&request).await? {
            let id = listed.transactional_id.to_string();
            all.extend(listed.interruptions.into_iter().map(|interruption| Interruption {
                at: TimestampMs(interruption.at_ms),
                id: id.clone(),
                sentence: interruption.sentence.to_string(),
            }));
        }
        all.sort();
        Ok(all)
    }

    async fn list_by_coordinator(
        &self,
        request: &ListTransactionsRequest,
    ) -> Result<Vec<(NodeId, list_transactions::ListedTransaction)>, ClientFailure> {
        let mut all = Vec::new();
        for node in self.live_brokers().await?.into_keys() {
            let what = format!("the transactions of broker {node}");
            let response = self.retry(&what, || async {
                let response = self.broker(node).await?.call(request).await?;
                ClientFailure::check(response.error_code, None).map(|()| response)
            });
            let listed = response.await?.transaction_states.into_iter();
            all.extend(listed.map(|listed| (node, listed)));
        }
        Ok(all)
    }

    /// Describes a transactional id.
    pub async fn describe_transaction(
        &self,
        id: &str,
    ) -> Result<TransactionDescription, ClientFailure> {
        self.retry("the transaction's coordinator", || async {
            let coordinator = self.find_coordinator(id, KeyType::Transaction).await?;
            let connection = self.coordinator_connection(&coordinator).await?;
            let request = DescribeTransactionsRequest { transactional_ids: vec![id.into()] };
            let response = connection.call(&request).await?;
            let described = response.transaction_states.into_iter().next().unwrap_or_default();
            ClientFailure::check(described.error_code, None)?;
            Ok(description(coordinator.node, &described))
        })
        .await
    }

    /// Returns the producers of each partition, from its leader or from the broker `node`.
    pub async fn describe_producers(
        &self,
        partitions: &BTreeSet<TopicPartition>,
        node: Option<NodeId>,
    ) -> Result<Producers, ClientFailure> {
        let (by_leader, missing) = self.by_leader(partitions).await?;
        let mut by_node: BTreeMap<NodeId, Vec<TopicPartition>> = BTreeMap::new();
        for (leader, partitions) in by_leader {
            let requested = by_node.entry(node.unwrap_or(leader)).or_default();
            requested.extend(partitions.into_iter().map(|(partition, _)| partition));
        }
        let mut all: Producers = missing
            .iter()
            .map(|partition| (partition.clone(), Err(no_leader(partition))))
            .collect();
        for (node, partitions) in by_node {
            let request = producers_request(&partitions);
            let what = format!("the producers on broker {node}");
            let response = self
                .retry(&what, || async { Ok(self.broker(node).await?.call(&request).await?) })
                .await?;
            for topic in response.topics {
                for described in topic.partitions {
                    let topic_partition =
                        TopicPartition::new(&*topic.name, described.partition_index);
                    let message = described.error_message.as_deref();
                    let checked = ClientFailure::check(described.error_code, message);
                    all.insert(topic_partition, checked.map(|()| described.active_producers));
                }
            }
        }
        Ok(all)
    }

    /// The open transactions as the partitions know them.
    async fn open_in_partitions(
        &self,
        partitions: &BTreeSet<TopicPartition>,
    ) -> Result<Vec<OpenTransaction>, ClientFailure> {
        let mut open = Vec::new();
        for (partition, producers) in self.describe_producers(partitions, None).await? {
            let producers = producers.unwrap_or_default().into_iter();
            open.extend(producers.filter(|it| it.current_txn_start_offset >= 0).map(|producer| {
                OpenTransaction {
                    partition: partition.clone(),
                    first_offset: Offset(producer.current_txn_start_offset),
                    producer_id: ProducerId(producer.producer_id),
                    known: None,
                }
            }));
        }
        Ok(open)
    }

    /// Finds the open transactions in `partitions`. Partitions that cannot be asked are left out.
    pub async fn open_transactions(
        &self,
        partitions: &BTreeSet<TopicPartition>,
    ) -> Result<Vec<OpenTransaction>, ClientFailure> {
        let mut open = self.open_in_partitions(partitions).await?;
        let ids: BTreeSet<ProducerId> = open.iter().map(|it| it.producer_id).collect();
        let mut known = BTreeMap::new();
        for listed in self.transactions_of(&ids).await? {
            let described = self.describe_transaction(&listed.id).await?;
            known.insert(listed.producer_id, (listed.id, described));
        }
        for transaction in &mut open {
            let found = known.get(&transaction.producer_id);
            // A later transaction of the same producer does not include the partition.
            let found = found.filter(|(_, it)| it.partitions.contains(&transaction.partition));
            transaction.known = found.cloned();
        }
        if open.iter().any(|it| it.known.is_none()) {
            // It may have ended before its coordinator was asked.
            let still_open = self.open_in_partitions(partitions).await?;
            open.retain(|it| it.known.is_some() || still_open.contains(it));
        }
        open.sort_by_key(|it| (it.partition.clone(), it.first_offset));
        Ok(open)
    }

    /// Finds the transactions at which readers of committed records wait: the first open one of each
    /// partition.
    pub async fn holding_back(
        &self,
        partitions: &BTreeSet<TopicPartition>,
    ) -> Result<Vec<OpenTransaction>, ClientFailure> {
        let mut open = self.open_transactions(partitions).await?;
        open.dedup_by(|later, first| later.partition == first.partition);
        Ok(open)
    }

    /// Aborts a producer's transaction in one partition, past its coordinator: for transactions that
    /// no coordinator knows any more.
    pub async fn abort_in_partition(
        &self,
        partition: &TopicPartition,
        producer: ProducerIdAndEpoch,
        coordinator_epoch: i32,
    ) -> Result<(), ClientFailure> {
        let request = WriteTxnMarkersRequest {
            markers: vec![WritableTxnMarker {
                producer_id: producer.id.0,
                producer_epoch: producer.epoch.0,
                transaction_result: false,
                topics: vec![WritableTxnMarkerTopic {
                    name: partition.topic.as_str().into(),
                    partition_indexes: vec![partition.partition.0],
                }],
                // A producer without any marker yet has the epoch -1.
                coordinator_epoch: coordinator_epoch.max(0),
                transaction_version: 0,
            }],
        };
        self.retry("the transaction's end", || async {
            let (by_leader, _) = self.by_leader(&[partition.clone()].into()).await?;
            let leader = by_leader.into_keys().next();
            let leader =
                leader.ok_or(ClientFailure::Unsupported("a partition without a leader"))?;
            let response = self.broker(leader).await?.call(&request).await?;
            let topics = response.markers.iter().flat_map(|marker| &marker.topics);
            let mut results = topics.flat_map(|topic| &topic.partitions);
            results.try_for_each(|result| ClientFailure::check(result.error_code, None))
        })
        .await
    }

    /// Aborts the open transaction of a transactional id, and fences its producer.
    pub async fn terminate_transaction(&self, id: &str) -> Result<(), ClientFailure> {
        // Beginning as its producer would create the id if it did not exist.
        self.describe_transaction(id).await?;
        let request = InitProducerIdRequest {
            transactional_id: Some(id.into()),
            transaction_timeout_ms: BRIEF_MS,
            producer_id: ProducerId::NONE.0,
            producer_epoch: ProducerEpoch::NONE.0,
        };
        self.retry("the transaction's end", || async {
            let coordinator = self.find_coordinator(id, KeyType::Transaction).await?;
            let connection = self.coordinator_connection(&coordinator).await?;
            let response = connection.call(&request).await?;
            ClientFailure::check(response.error_code, None)
        })
        .await
    }
}

fn producers_request(partitions: &[TopicPartition]) -> DescribeProducersRequest {
    let topics = by_topic(partitions).into_iter().map(|(name, partition_indexes)| {
        DescribeProducersTopicRequest { name: name.into(), partition_indexes }
    });
    DescribeProducersRequest { topics: topics.collect() }
}

fn description(coordinator: NodeId, described: &DescribedTransaction) -> TransactionDescription {
    let partitions = described.topics.iter().flat_map(|topic| {
        let partitions = topic.partitions.iter();
        partitions.map(|&partition| TopicPartition::new(&*topic.topic, partition))
    });
    let started_at = TimestampMs(described.transaction_start_time_ms);
    TransactionDescription {
        coordinator,
        producer: ProducerIdAndEpoch::new(described.producer_id, described.producer_epoch),
        state: described.transaction_state.to_string(),
        timeout_ms: described.transaction_timeout_ms,
        started_at: (started_at.0 >= 0).then_some(started_at),
        partitions: partitions.collect(),
        client: described.client.as_deref().map(ToOwned::to_owned),
    }
}
