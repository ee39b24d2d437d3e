//! The rights that requests for records and their offsets need.

use crate::guards::{
    Guarded, Needs, TOPIC_DENIED, TRANSACTION_DENIED, Verdict, may_use, take_out, topic_refusal,
    whole,
};
use ottla_node::security::Rights;
use ottla_protocol::messages::delete_records::{
    DeleteRecordsPartitionResult, DeleteRecordsRequest, DeleteRecordsTopicResult,
};
use ottla_protocol::messages::fetch::FetchRequest;
use ottla_protocol::messages::list_offsets::{
    ListOffsetsPartitionResponse, ListOffsetsRequest, ListOffsetsTopicResponse,
};
use ottla_protocol::messages::offset_for_leader_epoch::{
    EpochEndOffset, OffsetForLeaderEpochRequest, OffsetForLeaderTopicResult,
};
use ottla_protocol::messages::produce::{
    PartitionProduceResponse, ProduceRequest, TopicProduceResponse,
};
use ottla_protocol::own::search_records::SearchRecordsRequest;
use ottla_record::BatchHeader;
use ottla_security::acl::Operation::{ClusterAction, Delete, Describe, Read, Write};
use ottla_security::acl::ResourceType::{Cluster, Topic, TransactionalId};

impl Guarded for ProduceRequest {
    const NEEDS: Needs = &[&[(Write, Topic)], &[(Write, TransactionalId)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        let transaction = self.transactional_id.as_ref();
        let may_transact = match transaction {
            Some(id) => rights.transaction(Write, id),
            // The log goes by the batch, and would add it to its producer's open transaction.
            None => !has_transactional_batch(self),
        };
        let denied = take_out(&mut self.topic_data, |topic| {
            may_transact && may_use(rights, Write, &topic.name, topic.topic_id)
        });
        if self.acks == 0 && !denied.as_slice().is_empty() {
            return Verdict::Close(
                "a client without acknowledgements may not write there".to_owned(),
            );
        }
        let refusals = denied.map(|topic| {
            let error_code = match may_transact {
                true => topic_refusal(rights, &topic.name, topic.topic_id).code(),
                false => TRANSACTION_DENIED,
            };
            let partitions =
                topic.partition_data.iter().map(|partition| PartitionProduceResponse {
                    index: partition.index,
                    error_code,
                    base_offset: -1,
                    ..Default::default()
                });
            let partition_responses = partitions.collect();
            TopicProduceResponse { name: topic.name, topic_id: topic.topic_id, partition_responses }
        });
        Verdict::adding(refusals.collect::<Vec<_>>().into_iter(), |response| {
            &mut response.responses
        })
    }
}

fn has_transactional_batch(request: &ProduceRequest) -> bool {
    let partitions = request.topic_data.iter().flat_map(|topic| &topic.partition_data);
    let mut headers = partitions.filter_map(|it| BatchHeader::parse(it.records.as_ref()?).ok());
    headers.any(|header| header.is_transactional())
}

impl Guarded for FetchRequest {
    const NEEDS: Needs = &[&[(Read, Topic), (ClusterAction, Cluster)]];

    /// The handler asks for each partition of the session, also for those that the request does not
    /// name.
    fn guard(&mut self, _: i16, _: &Rights) -> Verdict<Self::Response> {
        Verdict::Pass
    }

    /// As in Kafka: a default quota for consumers would otherwise hold up every producer with acks=all.
    fn is_exempt_from_quotas(&self, version: i16, rights: Option<&Rights>) -> bool {
        super::fetch::replica(self, version).is_some()
            && rights.is_none_or(|rights| rights.sees_cluster(ClusterAction))
    }
}

impl Guarded for ListOffsetsRequest {
    const NEEDS: Needs = &[&[(Describe, Topic)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        let denied = take_out(&mut self.topics, |topic| rights.topic(Describe, &topic.name));
        let refusals = denied.map(|topic| {
            let partitions =
                topic.partitions.iter().map(|partition| ListOffsetsPartitionResponse {
                    partition_index: partition.partition_index,
                    error_code: TOPIC_DENIED,
                    ..Default::default()
                });
            ListOffsetsTopicResponse { name: topic.name, partitions: partitions.collect() }
        });
        Verdict::adding(refusals, |response| &mut response.topics)
    }
}

impl Guarded for OffsetForLeaderEpochRequest {
    const NEEDS: Needs = &[&[(Describe, Topic), (ClusterAction, Cluster)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        if rights.sees_cluster(ClusterAction) {
            return Verdict::Pass;
        }
        let denied = take_out(&mut self.topics, |topic| rights.topic(Describe, &topic.topic));
        let refusals = denied.map(|topic| {
            let partitions = topic.partitions.iter().map(|partition| EpochEndOffset {
                partition: partition.partition,
                error_code: TOPIC_DENIED,
                ..Default::default()
            });
            OffsetForLeaderTopicResult { topic: topic.topic, partitions: partitions.collect() }
        });
        Verdict::adding(refusals, |response| &mut response.topics)
    }
}

impl Guarded for DeleteRecordsRequest {
    const NEEDS: Needs = &[&[(Delete, Topic)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        let denied = take_out(&mut self.topics, |topic| rights.topic(Delete, &topic.name));
        let refusals = denied.map(|topic| {
            let partitions =
                topic.partitions.iter().map(|partition| DeleteRecordsPartitionResult {
                    partition_index: partition.partition_index,
                    low_watermark: -1,
                    error_code: TOPIC_DENIED,
                });
            DeleteRecordsTopicResult { name: topic.name, partitions: partitions.collect() }
        });
        Verdict::adding(refusals, |response| &mut response.topics)
    }
}

whole! {
    SearchRecordsRequest, Read Topic topic, TopicAuthorizationFailed + error_message;
}
