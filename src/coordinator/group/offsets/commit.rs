//! OffsetCommit, and TxnOffsetCommit in the same form.

use uuid::Uuid;

use crate::group::classic;
use crate::group::command::{GroupRequest, GroupResponse};
use crate::group::commit_check::CommitCheck;
use crate::group::draft::Draft;
use crate::group::ids::GroupId;
use crate::group::offsets::mirrored;
use crate::group::record::GroupRecord;
use crate::group::state::Group;
use crate::group::stored::OffsetCommitValue;
use ottla_protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
    OffsetCommitResponse, OffsetCommitResponsePartition, OffsetCommitResponseTopic,
};
use ottla_types::{
    ErrorCode, PartitionId, ProducerIdAndEpoch, TimestampMs, TopicId, TopicName, TopicPartition,
};

/// From this version on, an unknown group is answered with GROUP_ID_NOT_FOUND.
const GROUP_ID_NOT_FOUND_VERSION: i16 = 9;

/// OffsetCommit, or TxnOffsetCommit in the transaction of `producer`. The checks are in Kafka's
/// order: the group accepts or refuses the whole request, then each partition is checked on its own.
///
/// | group            | generation or epoch | response                                              |
/// |------------------|---------------------|-------------------------------------------------------|
/// | does not exist   | < 0                 | committed, for a group that does not use membership   |
/// | does not exist   | >= 0                | GROUP_ID_NOT_FOUND; before version 9 ILLEGAL_GENERATION |
/// | a share group    | any                 | GROUP_ID_NOT_FOUND                                    |
/// | exists           | any                 | depends on the group's protocol                       |
///
/// In a consumer group or a streams group, an epoch that the member has left is still valid for
/// partitions that it has had since then (KIP-1251); others are answered with STALE_MEMBER_EPOCH.
///
/// Metadata longer than `offset.metadata.max.bytes` (which Kafka counts in UTF-16 units) is
/// answered with OFFSET_METADATA_TOO_LARGE.
pub(in crate::group) fn commit(
    draft: &mut Draft<'_>,
    request: GroupRequest<OffsetCommitRequest>,
    producer: Option<ProducerIdAndEpoch>,
) {
    let checked = match producer {
        Some(_) => check_in_transaction(draft, &request),
        None if request.body.mirror_version >= 0 => {
            mirrored::check_group(draft, &request.body.group_id).map(|()| CommitCheck::All)
        }
        None => check(draft, &request),
    };
    let response = match checked {
        Ok(check) => accept(draft, &request.body, &check, producer),
        Err(error) => response_with(&request.body, |_, _| error),
    };
    draft.reply(request.request_id, GroupResponse::OffsetsCommitted(response));
}

fn check(
    draft: &Draft<'_>,
    request: &GroupRequest<OffsetCommitRequest>,
) -> Result<CommitCheck, ErrorCode> {
    let body = &request.body;
    let instance = body.group_instance_id.as_deref();
    let generation = body.generation_id_or_member_epoch;
    match draft.group(&body.group_id).map(|group| &**group) {
        None if generation < 0 => Ok(CommitCheck::All),
        None if request.version >= GROUP_ID_NOT_FOUND_VERSION => Err(ErrorCode::GroupIdNotFound),
        None => Err(ErrorCode::IllegalGeneration),
        Some(Group::Classic(group)) => {
            let checked = group.check_commit(&body.member_id, instance, generation);
            checked.map(|()| CommitCheck::All)
        }
        Some(Group::Consumer(group)) => {
            group.check_commit(&body.member_id, instance, generation, request.version)
        }
        Some(Group::Streams(group)) => {
            group.check_commit(&body.member_id, generation, request.version)
        }
        Some(Group::Share(_)) => Err(ErrorCode::GroupIdNotFound),
    }
}

/// As [`check`], for TxnOffsetCommit. There a client need not say that it is a member (KIP-447), and
/// a member may commit while it waits for its next assignment.
fn check_in_transaction(
    draft: &Draft<'_>,
    request: &GroupRequest<OffsetCommitRequest>,
) -> Result<CommitCheck, ErrorCode> {
    let body = &request.body;
    let is_member = body.generation_id_or_member_epoch >= 0
        || !body.member_id.is_empty()
        || body.group_instance_id.is_some();
    let is_share_group = draft.machine.is_share_group(&body.group_id);
    match check(draft, request) {
        _ if !is_member && !is_share_group => Ok(CommitCheck::All),
        Err(ErrorCode::RebalanceInProgress) => Ok(CommitCheck::All),
        checked => checked,
    }
}

fn accept(
    draft: &mut Draft<'_>,
    body: &OffsetCommitRequest,
    check: &CommitCheck,
    producer: Option<ProducerIdAndEpoch>,
) -> OffsetCommitResponse {
    let group = GroupId::from(&*body.group_id);
    if producer.is_none()
        && draft.group(&group).is_some_and(|group| matches!(&**group, Group::Classic(_)))
    {
        classic::committed(draft, &group, &body.member_id);
    }
    let now = draft.now.wall;
    let expires = match body.retention_time_ms {
        -1 => TimestampMs::NONE,
        retention_ms => TimestampMs(now.0.saturating_add(retention_ms)),
    };
    let max_metadata = draft.config().offset_metadata_max_bytes;
    let mirror_generation =
        if body.mirror_version >= 0 { mirrored::generation(draft, &group) } else { -1 };
    let mut name: Option<TopicName> = None;
    response_with(body, |topic, partition| {
        if let Err(error) =
            check.of(TopicId(topic.topic_id), &topic.name, partition.partition_index)
        {
            return error;
        }
        let metadata = partition.committed_metadata.clone().unwrap_or_default();
        if metadata.encode_utf16().count() > max_metadata {
            return ErrorCode::OffsetMetadataTooLarge;
        }
        let name = match &name {
            Some(name) if name.as_str() == &*topic.name => name.clone(),
            _ => name.insert(TopicName::new(&topic.name)).clone(),
        };
        let value = storable(OffsetCommitValue {
            offset: partition.committed_offset,
            leader_epoch: partition.committed_leader_epoch,
            metadata,
            commit_timestamp: now.0,
            expire_timestamp: expires.0,
            topic_id: topic.topic_id,
            mirror_version: body.mirror_version.max(-1),
            mirror_generation,
        });
        let partition =
            TopicPartition { topic: name, partition: PartitionId(partition.partition_index) };
        if value.mirror_version >= 0 {
            match mirrored::is_news(draft, &group, &partition, &value) {
                Ok(true) => {}
                Ok(false) => return ErrorCode::None,
                Err(error) => return error,
            }
        }
        let (group, value) = (group.clone(), Some(value));
        draft.record(GroupRecord::Offset { group, partition, value, producer });
        ErrorCode::None
    })
}

/// Clears the leader epoch and the topic id of an offset with its own expiry time: the only stored
/// version with an expiry time has no fields for them. Memory must hold the same as the log, or the
/// next coordinator would differ.
fn storable(value: OffsetCommitValue) -> OffsetCommitValue {
    match TimestampMs(value.expire_timestamp) {
        TimestampMs::NONE => value,
        _ => OffsetCommitValue { leader_epoch: -1, topic_id: Uuid::nil(), ..value },
    }
}

/// Makes the response, with the error code that `outcome` returns for each partition.
fn response_with(
    body: &OffsetCommitRequest,
    mut outcome: impl FnMut(&OffsetCommitRequestTopic, &OffsetCommitRequestPartition) -> ErrorCode,
) -> OffsetCommitResponse {
    let topics = body.topics.iter().map(|topic| {
        let partitions = topic.partitions.iter().map(|partition| OffsetCommitResponsePartition {
            partition_index: partition.partition_index,
            error_code: outcome(topic, partition).code(),
        });
        OffsetCommitResponseTopic {
            name: topic.name.clone(),
            topic_id: topic.topic_id,
            partitions: partitions.collect(),
        }
    });
    OffsetCommitResponse { topics: topics.collect(), ..OffsetCommitResponse::default() }
}
