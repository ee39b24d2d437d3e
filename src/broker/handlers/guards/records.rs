//! Records and their offsets.

use uuid::Uuid;

use super::{Guarded, Right, Verdict, take_out, whole};
use crate::broker::security::Rights;
use crate::protocol::codec::Str;
use crate::protocol::messages::delete_records::{
    DeleteRecordsPartitionResult, DeleteRecordsRequest, DeleteRecordsResponse,
    DeleteRecordsTopicResult,
};
use crate::protocol::messages::fetch::{FetchRequest, FetchResponse};
use crate::protocol::messages::init_producer_id::{InitProducerIdRequest, InitProducerIdResponse};
use crate::protocol::messages::list_offsets::{
    ListOffsetsPartitionResponse, ListOffsetsRequest, ListOffsetsResponse, ListOffsetsTopicResponse,
};
use crate::protocol::messages::offset_for_leader_epoch::{
    EpochEndOffset, OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse,
    OffsetForLeaderTopicResult,
};
use crate::protocol::messages::produce::{
    PartitionProduceResponse, ProduceRequest, ProduceResponse, TopicProduceResponse,
};
use crate::protocol::own::search_records::SearchRecordsRequest;
use crate::security::acl::{Acl, Operation, ResourceType};
use crate::types::ErrorCode;

const TOPIC_DENIED: i16 = ErrorCode::TopicAuthorizationFailed as i16;

/// True if the client may do it with a topic that is named, or given by its id. An unknown id names
/// nothing that could be told.
pub(super) fn may_use(rights: &Rights, operation: Operation, name: &Str, id: Uuid) -> bool {
    match id.is_nil() {
        true => rights.topic(operation, name),
        false => rights.topic_name(id).is_none_or(|name| rights.topic(operation, name)),
    }
}

impl Guarded for ProduceRequest {
    const NEEDS: &'static [&'static [Right]] = &[
        &[(Operation::Write, ResourceType::Topic)],
        &[(Operation::Write, ResourceType::TransactionalId)],
    ];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<ProduceResponse> {
        let transaction = self.transactional_id.as_ref();
        let may_transact = transaction.is_none_or(|id| rights.transaction(Operation::Write, id));
        let denied = take_out(&mut self.topic_data, |topic| {
            may_transact && may_use(rights, Operation::Write, &topic.name, topic.topic_id)
        });
        if denied.is_empty() {
            return Verdict::Pass;
        }
        if self.acks == 0 {
            return Verdict::Close(
                "a client without acknowledgements may not write there".to_owned(),
            );
        }
        let code = match may_transact {
            true => TOPIC_DENIED,
            false => ErrorCode::TransactionalIdAuthorizationFailed.code(),
        };
        Verdict::amend(move |response: &mut ProduceResponse| {
            response.responses.extend(denied.into_iter().map(|topic| {
                TopicProduceResponse {
                    name: topic.name,
                    topic_id: topic.topic_id,
                    partition_responses: topic
                        .partition_data
                        .iter()
                        .map(|partition| PartitionProduceResponse {
                            index: partition.index,
                            error_code: code,
                            base_offset: -1,
                            ..PartitionProduceResponse::default()
                        })
                        .collect(),
                }
            }));
        })
    }
}

impl Guarded for FetchRequest {
    const NEEDS: &'static [&'static [Right]] = &[&[
        (Operation::Read, ResourceType::Topic),
        (Operation::ClusterAction, ResourceType::Cluster),
    ]];

    /// The handler asks for each partition of the session, also for those that the request does not
    /// name.
    fn guard(&mut self, _: i16, _: &Rights) -> Verdict<FetchResponse> {
        Verdict::Pass
    }
}

impl Guarded for ListOffsetsRequest {
    const NEEDS: &'static [&'static [Right]] = &[&[(Operation::Describe, ResourceType::Topic)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<ListOffsetsResponse> {
        let denied =
            take_out(&mut self.topics, |topic| rights.topic(Operation::Describe, &topic.name));
        if denied.is_empty() {
            return Verdict::Pass;
        }
        Verdict::amend(move |response: &mut ListOffsetsResponse| {
            response.topics.extend(denied.into_iter().map(|topic| {
                ListOffsetsTopicResponse {
                    name: topic.name,
                    partitions: topic
                        .partitions
                        .iter()
                        .map(|partition| ListOffsetsPartitionResponse {
                            partition_index: partition.partition_index,
                            error_code: TOPIC_DENIED,
                            ..ListOffsetsPartitionResponse::default()
                        })
                        .collect(),
                }
            }));
        })
    }
}

impl Guarded for OffsetForLeaderEpochRequest {
    const NEEDS: &'static [&'static [Right]] = &[&[
        (Operation::Describe, ResourceType::Topic),
        (Operation::ClusterAction, ResourceType::Cluster),
    ]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<OffsetForLeaderEpochResponse> {
        if rights.sees_cluster(Operation::ClusterAction) {
            return Verdict::Pass;
        }
        let denied =
            take_out(&mut self.topics, |topic| rights.topic(Operation::Describe, &topic.topic));
        if denied.is_empty() {
            return Verdict::Pass;
        }
        Verdict::amend(move |response: &mut OffsetForLeaderEpochResponse| {
            response.topics.extend(denied.into_iter().map(|topic| {
                OffsetForLeaderTopicResult {
                    topic: topic.topic,
                    partitions: topic
                        .partitions
                        .iter()
                        .map(|partition| EpochEndOffset {
                            partition: partition.partition,
                            error_code: TOPIC_DENIED,
                            ..EpochEndOffset::default()
                        })
                        .collect(),
                }
            }));
        })
    }
}

impl Guarded for DeleteRecordsRequest {
    const NEEDS: &'static [&'static [Right]] = &[&[(Operation::Delete, ResourceType::Topic)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<DeleteRecordsResponse> {
        let denied =
            take_out(&mut self.topics, |topic| rights.topic(Operation::Delete, &topic.name));
        if denied.is_empty() {
            return Verdict::Pass;
        }
        Verdict::amend(move |response: &mut DeleteRecordsResponse| {
            response.topics.extend(denied.into_iter().map(|topic| {
                DeleteRecordsTopicResult {
                    name: topic.name,
                    partitions: topic
                        .partitions
                        .iter()
                        .map(|partition| DeleteRecordsPartitionResult {
                            partition_index: partition.partition_index,
                            low_watermark: -1,
                            error_code: TOPIC_DENIED,
                        })
                        .collect(),
                }
            }));
        })
    }
}

impl Guarded for InitProducerIdRequest {
    const NEEDS: &'static [&'static [Right]] = &[&[
        (Operation::Write, ResourceType::TransactionalId),
        (Operation::IdempotentWrite, ResourceType::Cluster),
        (Operation::Write, ResourceType::Topic),
    ]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<InitProducerIdResponse> {
        let (may, code) = match &self.transactional_id {
            Some(id) => (
                rights.transaction(Operation::Write, id),
                ErrorCode::TransactionalIdAuthorizationFailed,
            ),
            // Whoever may write somewhere may do so without duplicates (KIP-679).
            None => (
                rights.may_somewhere(Operation::Write, ResourceType::Topic)
                    || rights.sees_cluster(Operation::IdempotentWrite)
                    // For the log: that is what the user lacks.
                    || rights.topic(Operation::Write, Acl::ANY),
                ErrorCode::ClusterAuthorizationFailed,
            ),
        };
        Verdict::of(may, || InitProducerIdResponse {
            error_code: code.code(),
            producer_id: -1,
            producer_epoch: -1,
            ..InitProducerIdResponse::default()
        })
    }
}

whole! {
    SearchRecordsRequest, Read Topic topic, TopicAuthorizationFailed + error_message;
}
