//! TxnOffsetCommit (key 28), versions 0-6: commits a group's offsets as part of a transaction. It is
//! an OffsetCommit that counts once the transaction is committed.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use crate::groups::lookup::caller;
use crate::groups::offset_commit::{self, Results};
use ottla_coordinator::group_coordinator::{GroupCaller, GroupCoordinator};
use ottla_metadata::{MetadataSource, topic_name};
use ottla_node::transactions::enrolment::{Enrolling, Enrolment};
use ottla_protocol::Request;
use ottla_protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
    OffsetCommitResponse,
};
use ottla_protocol::messages::txn_offset_commit::{
    TxnOffsetCommitRequest, TxnOffsetCommitRequestTopic, TxnOffsetCommitResponse,
    TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic,
};
use ottla_replication::Replicas;
use ottla_types::{ErrorCode, ProducerIdAndEpoch, TopicPartition};

pub(crate) struct TxnOffsetCommit {
    pub groups: Arc<GroupCoordinator>,
    pub replicas: Arc<Replicas>,
    pub metadata: Arc<dyn MetadataSource>,
    pub enrolment: Arc<Enrolment>,
}

/// The first version that leaves the partition of the offsets to their leader.
const LEADER_ADDS: i16 = 5;
/// The first version with topic ids.
const TOPIC_IDS: i16 = 6;

impl Handler for TxnOffsetCommit {
    type Request = TxnOffsetCommitRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<TxnOffsetCommitRequest>,
    ) -> Outcome<TxnOffsetCommitResponse> {
        Outcome::later(async move {
            let Call { context, version, mut request, .. } = call;
            let requested: Vec<_> =
                std::mem::take(&mut request.topics).into_iter().map(plain).collect();
            let image = self.metadata.image();
            let (known, mut results) =
                offset_commit::sort_out(&image, plain_version(version), &requested);
            if !known.is_empty() {
                let caller = caller(&context, *OffsetCommitRequest::VERSIONS.end());
                match self.commit(request, version, caller, known).await {
                    Ok(mut committed) => {
                        map_errors_for_old_clients(&mut committed, version);
                        results.take(&committed);
                    }
                    Err(error) => results.refuse(&requested, error),
                }
            }
            response(&requested, &results)
        })
    }
}

impl TxnOffsetCommit {
    async fn commit(
        &self,
        request: TxnOffsetCommitRequest,
        version: i16,
        caller: GroupCaller,
        topics: Vec<OffsetCommitRequestTopic>,
    ) -> Result<OffsetCommitResponse, ErrorCode> {
        let producer = ProducerIdAndEpoch::new(request.producer_id, request.producer_epoch);
        let partition = self.groups.partition_for(&request.group_id);
        let partition = partition.ok_or(ErrorCode::NotCoordinator)?;
        let place = TopicPartition { topic: topic_name::CONSUMER_OFFSETS.into(), partition };
        let offsets = self.replicas.partition(&place).map_err(|_| ErrorCode::NotCoordinator)?;
        let guard = offsets.begin_verification(producer).map_err(|_| ErrorCode::NotCoordinator)?;
        let transactional_id = &request.transactional_id;
        let enrolling = Enrolling { transactional_id, producer, adds: version >= LEADER_ADDS };
        let refusal = match guard {
            Some(_) => {
                self.enrolment.enrol(enrolling, BTreeSet::from([place])).await.into_values().next()
            }
            None => self.enrolment.confirm_owner(enrolling, &place).await.err(),
        };
        if let Some(error) = refusal {
            return Err(error_for_client(error, version));
        }
        let body = OffsetCommitRequest {
            group_id: request.group_id,
            generation_id_or_member_epoch: request.generation_id_or_member_epoch,
            member_id: request.member_id,
            group_instance_id: request.group_instance_id,
            topics,
            ..Default::default()
        };
        let may_commit = move || offsets.log().is_verified(producer.id, producer.epoch, guard);
        self.groups.commit_in_transaction(caller, body, producer, may_commit).await
    }
}

/// Returns the error in words after which clients do the right thing: without an answer of the
/// transaction's coordinator they ask again.
fn error_for_client(error: ErrorCode, version: i16) -> ErrorCode {
    match error {
        ErrorCode::NotCoordinator
        | ErrorCode::CoordinatorNotAvailable
        | ErrorCode::CoordinatorLoadInProgress => ErrorCode::CoordinatorLoadInProgress,
        ErrorCode::ConcurrentTransactions if version < LEADER_ADDS => {
            ErrorCode::CoordinatorLoadInProgress
        }
        ErrorCode::ProducerFenced => ErrorCode::InvalidProducerEpoch,
        ErrorCode::TransactionAbortable if version < LEADER_ADDS => ErrorCode::InvalidTxnState,
        other => other,
    }
}

/// Before topic ids there was one error for every generation or epoch that is not the present one.
fn map_errors_for_old_clients(committed: &mut OffsetCommitResponse, version: i16) {
    if version >= TOPIC_IDS {
        return;
    }
    for partition in committed.topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
        let error = ErrorCode::from_code(partition.error_code);
        if matches!(error, Some(ErrorCode::GroupIdNotFound | ErrorCode::StaleMemberEpoch)) {
            partition.error_code = ErrorCode::IllegalGeneration.code();
        }
    }
}

/// The version of OffsetCommit that names topics alike.
fn plain_version(version: i16) -> i16 {
    let last = *OffsetCommitRequest::VERSIONS.end();
    if version >= TOPIC_IDS { last } else { last - 1 }
}

fn plain(topic: TxnOffsetCommitRequestTopic) -> OffsetCommitRequestTopic {
    let partitions = topic.partitions.into_iter().map(|partition| OffsetCommitRequestPartition {
        partition_index: partition.partition_index,
        committed_offset: partition.committed_offset,
        committed_leader_epoch: partition.committed_leader_epoch,
        committed_metadata: partition.committed_metadata,
    });
    OffsetCommitRequestTopic {
        name: topic.name,
        topic_id: topic.topic_id,
        partitions: partitions.collect(),
    }
}

fn response(requested: &[OffsetCommitRequestTopic], results: &Results) -> TxnOffsetCommitResponse {
    let topics = offset_commit::response(requested, results).topics.into_iter();
    let topics = topics.map(|topic| TxnOffsetCommitResponseTopic {
        name: topic.name,
        topic_id: topic.topic_id,
        partitions: topic
            .partitions
            .into_iter()
            .map(|partition| TxnOffsetCommitResponsePartition {
                partition_index: partition.partition_index,
                error_code: partition.error_code,
            })
            .collect(),
    });
    TxnOffsetCommitResponse { topics: topics.collect(), ..Default::default() }
}
