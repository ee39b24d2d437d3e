//! The rights that requests about producers and transactions need.

use crate::guards::{
    CLUSTER_DENIED, Guarded, Needs, Right, TOPIC_DENIED, TRANSACTION_DENIED, Verdict, may_use,
    take_out, topic_refusal, whole,
};
use ottla_node::security::Rights;
use ottla_protocol::messages::add_offsets_to_txn::{
    AddOffsetsToTxnRequest, AddOffsetsToTxnResponse,
};
use ottla_protocol::messages::add_partitions_to_txn::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnRequest, AddPartitionsToTxnResponse,
    AddPartitionsToTxnTopicResult,
};
use ottla_protocol::messages::describe_producers::{
    DescribeProducersPartitionResponse, DescribeProducersRequest, DescribeProducersTopicResponse,
};
use ottla_protocol::messages::describe_transactions::{
    DescribeTransactionsRequest, DescribedTransaction,
};
use ottla_protocol::messages::end_txn::EndTxnRequest;
use ottla_protocol::messages::init_producer_id::{InitProducerIdRequest, InitProducerIdResponse};
use ottla_protocol::messages::list_transactions::ListTransactionsRequest;
use ottla_protocol::messages::txn_offset_commit::{
    TxnOffsetCommitRequest, TxnOffsetCommitResponse, TxnOffsetCommitResponsePartition,
    TxnOffsetCommitResponseTopic,
};
use ottla_protocol::messages::write_txn_markers::{
    WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopic,
    WritableTxnMarkerTopicResult, WriteTxnMarkersRequest, WriteTxnMarkersResponse,
};
use ottla_security::acl::Acl;
use ottla_security::acl::Operation::{
    Alter, ClusterAction, Describe, IdempotentWrite, Read, Write,
};
use ottla_security::acl::ResourceType::{Cluster, Group, Topic, TransactionalId};
use ottla_types::ErrorCode;

/// The right to have transactions.
const TRANSACT: &[Right] = &[(Write, TransactionalId)];

whole! {
    EndTxnRequest, Write TransactionalId transactional_id, TransactionalIdAuthorizationFailed;
}

impl Guarded for InitProducerIdRequest {
    const NEEDS: Needs = &[&[(Write, TransactionalId), (IdempotentWrite, Cluster), (Write, Topic)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        let (may, code) = match &self.transactional_id {
            Some(id) => {
                (rights.transaction(Write, id), ErrorCode::TransactionalIdAuthorizationFailed)
            }
            // Whoever may write somewhere may do so without duplicates (KIP-679).
            None => (
                rights.may_somewhere(Write, Topic)
                    || rights.sees_cluster(IdempotentWrite)
                    // For the log: that is what the user lacks.
                    || rights.topic(Write, Acl::ANY),
                ErrorCode::ClusterAuthorizationFailed,
            ),
        };
        Verdict::of(may, || InitProducerIdResponse {
            error_code: code.code(),
            producer_id: -1,
            producer_epoch: -1,
            ..Default::default()
        })
    }
}

impl Guarded for AddPartitionsToTxnRequest {
    const NEEDS: Needs = &[&[TRANSACT[0], (ClusterAction, Cluster)], &[(Write, Topic)]];

    fn guard(&mut self, version: i16, rights: &Rights) -> Verdict<Self::Response> {
        // Later versions are for brokers.
        if version >= 4 {
            return Verdict::of(rights.cluster(ClusterAction), || AddPartitionsToTxnResponse {
                error_code: CLUSTER_DENIED,
                ..Default::default()
            });
        }
        let may_transact = rights.transaction(Write, &self.v3_and_below_transactional_id);
        let may = |name: &str| may_transact && rights.topic(Write, name);
        let topics = &mut self.v3_and_below_topics;
        if may_transact && topics.iter().all(|topic| may(&topic.name)) {
            return Verdict::Pass;
        }
        // As in Kafka, none is added then.
        let results = std::mem::take(topics).into_iter().map(|topic| {
            let code = match (may_transact, rights.sees(Write, Topic, &topic.name)) {
                (false, _) => TRANSACTION_DENIED,
                (true, false) => TOPIC_DENIED,
                (true, true) => ErrorCode::OperationNotAttempted.code(),
            };
            let result = |index: &i32| AddPartitionsToTxnPartitionResult {
                partition_index: *index,
                partition_error_code: code,
            };
            let results_by_partition = topic.partitions.iter().map(result).collect();
            AddPartitionsToTxnTopicResult { name: topic.name, results_by_partition }
        });
        Verdict::Refuse(AddPartitionsToTxnResponse {
            results_by_topic_v3_and_below: results.collect(),
            ..Default::default()
        })
    }
}

impl Guarded for AddOffsetsToTxnRequest {
    const NEEDS: Needs = &[TRANSACT, &[(Read, Group)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        let error_code = if !rights.transaction(Write, &self.transactional_id) {
            TRANSACTION_DENIED
        } else if !rights.group(Read, &self.group_id) {
            ErrorCode::GroupAuthorizationFailed.code()
        } else {
            return Verdict::Pass;
        };
        Verdict::Refuse(AddOffsetsToTxnResponse { throttle_time_ms: 0, error_code })
    }
}

impl Guarded for TxnOffsetCommitRequest {
    const NEEDS: Needs = &[TRANSACT, &[(Read, Group)], &[(Read, Topic)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        let whole = if !rights.transaction(Write, &self.transactional_id) {
            Some(TRANSACTION_DENIED)
        } else if !rights.group(Read, &self.group_id) {
            Some(ErrorCode::GroupAuthorizationFailed.code())
        } else {
            None
        };
        let denied = take_out(&mut self.topics, |topic| {
            whole.is_none() && may_use(rights, Read, &topic.name, topic.topic_id)
        });
        let refusals = denied.map(|topic| {
            let error_code =
                whole.unwrap_or_else(|| topic_refusal(rights, &topic.name, topic.topic_id).code());
            let partitions = topic.partitions.iter().map(|it| TxnOffsetCommitResponsePartition {
                partition_index: it.partition_index,
                error_code,
            });
            let partitions = partitions.collect();
            TxnOffsetCommitResponseTopic { name: topic.name, topic_id: topic.topic_id, partitions }
        });
        let refusals: Vec<_> = refusals.collect();
        // Without topics the handler would still act on the transaction.
        if whole.is_some() {
            return Verdict::Refuse(TxnOffsetCommitResponse {
                topics: refusals,
                ..Default::default()
            });
        }
        Verdict::adding(refusals.into_iter(), |response: &mut Self::Response| &mut response.topics)
            .at_once_if(self.topics.is_empty())
    }
}

impl Guarded for WriteTxnMarkersRequest {
    const NEEDS: Needs = &[&[(Alter, Cluster), (ClusterAction, Cluster)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        let may = rights.sees_cluster(Alter) || rights.cluster(ClusterAction);
        Verdict::of(may, || {
            let partition = |index: &i32| WritableTxnMarkerPartitionResult {
                partition_index: *index,
                error_code: CLUSTER_DENIED,
            };
            let topic = |topic: &WritableTxnMarkerTopic| WritableTxnMarkerTopicResult {
                name: topic.name.clone(),
                partitions: topic.partition_indexes.iter().map(partition).collect(),
            };
            let markers = self.markers.iter().map(|marker| WritableTxnMarkerResult {
                producer_id: marker.producer_id,
                topics: marker.topics.iter().map(topic).collect(),
            });
            WriteTxnMarkersResponse { markers: markers.collect() }
        })
    }
}

impl Guarded for DescribeProducersRequest {
    const NEEDS: Needs = &[&[(Read, Topic)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        let denied = take_out(&mut self.topics, |topic| rights.topic(Read, &topic.name));
        let partition = |partition_index| DescribeProducersPartitionResponse {
            partition_index,
            error_code: TOPIC_DENIED,
            ..Default::default()
        };
        let refusals = denied.map(move |topic| DescribeProducersTopicResponse {
            name: topic.name,
            partitions: topic.partition_indexes.into_iter().map(partition).collect(),
        });
        Verdict::adding(refusals, |response| &mut response.topics)
    }
}

impl Guarded for DescribeTransactionsRequest {
    const NEEDS: Needs = &[&[(Describe, TransactionalId)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        let denied = take_out(&mut self.transactional_ids, |id| rights.transaction(Describe, id));
        let rights = rights.clone();
        Verdict::amend(move |response: &mut Self::Response| {
            for transaction in &mut response.transaction_states {
                transaction.topics.retain(|topic| rights.sees(Describe, Topic, &topic.topic));
            }
            response.transaction_states.extend(denied.map(|id| DescribedTransaction {
                transactional_id: id,
                error_code: TRANSACTION_DENIED,
                ..Default::default()
            }));
        })
    }
}

impl Guarded for ListTransactionsRequest {
    const NEEDS: Needs = &[&[(Describe, TransactionalId)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        let rights = rights.clone();
        Verdict::amend(move |response: &mut Self::Response| {
            response.transaction_states.retain(|transaction| {
                let id = &transaction.transactional_id;
                rights.sees(Describe, TransactionalId, id)
            });
        })
    }
}
