//! An operator alters or deletes the offsets of a group without members, or deletes the group. The
//! request is parked until a job has changed the durable state.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::group::command::{GroupRequest, GroupResponse};
use crate::group::draft::Draft;
use crate::group::share::edit::Edit;
use crate::group::share::jobs;
use crate::group::share::refusal::ShareGroupRefusal;
use crate::group::share::state::Waiter;
use crate::shard::RequestId;
use ottla_metadata::Image;
use ottla_protocol::Str;
use ottla_protocol::messages::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsRequestTopic,
    AlterShareGroupOffsetsResponse, AlterShareGroupOffsetsResponsePartition,
    AlterShareGroupOffsetsResponseTopic,
};
use ottla_protocol::messages::delete_groups::DeletableGroupResult;
use ottla_protocol::messages::delete_share_group_offsets::{
    DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse,
    DeleteShareGroupOffsetsResponseTopic,
};
use ottla_types::{ErrorCode, Offset, PartitionId, TopicId, TopicIdPartition};

/// The start offset that leaves the choice to `share.auto.offset.reset`.
const NO_START_OFFSET: i64 = -1;

/// Begins to change a group, if it has no members and no job; none if there is no group.
fn open_idle<'a>(draft: &Draft<'a>, id: &str) -> Result<Option<Edit<'a>>, ShareGroupRefusal> {
    let refused = |code: ErrorCode| Err(ShareGroupRefusal::new(code, code.message()));
    match Edit::open(draft, id)? {
        _ if id.is_empty() => refused(ErrorCode::InvalidGroupId),
        Some(edit) if !edit.group.is_empty() => refused(ErrorCode::NonEmptyGroup),
        Some(edit) if edit.group.soft.job.is_some() => Err(ShareGroupRefusal::busy(id)),
        found => Ok(found),
    }
}

fn open_existing<'a>(draft: &Draft<'a>, id: &str) -> Result<Edit<'a>, ShareGroupRefusal> {
    open_idle(draft, id)?.ok_or_else(|| ShareGroupRefusal::not_found(id))
}

fn park(draft: &mut Draft<'_>, mut edit: Edit<'_>, request_id: RequestId, waiter: Waiter) {
    edit.group.soft.waiter = Some((request_id, Arc::new(waiter)));
    edit.finish(draft);
}

/// AlterShareGroupOffsets. It makes the group if there is none.
pub(super) fn alter_offsets(
    draft: &mut Draft<'_>,
    request: &GroupRequest<AlterShareGroupOffsetsRequest>,
) {
    let (id, request_id) = (request.body.group_id.as_str(), request.request_id);
    let mut edit = match open_idle(draft, id) {
        Ok(edit) => edit.unwrap_or_else(|| Edit::create(draft, id)),
        Err(refusal) => {
            let (error_code, error_message) = (refusal.code.code(), Some(refusal.message));
            let response =
                AlterShareGroupOffsetsResponse { error_code, error_message, ..Default::default() };
            return draft.reply(request_id, GroupResponse::ShareOffsetsAltered(response));
        }
    };
    let mut offsets = BTreeMap::new();
    let topics = request.body.topics.iter();
    let responses = topics.map(|topic| check_offsets(edit.image, topic, &mut offsets)).collect();
    if offsets.is_empty() {
        let response = AlterShareGroupOffsetsResponse { responses, ..Default::default() };
        return draft.reply(request_id, GroupResponse::ShareOffsetsAltered(response));
    }
    // With the old state epoch, a leader that still knows the old start offset could write it back.
    edit.raise_epoch_above(edit.group.epoch, edit.group.metadata_hash);
    let partitions = edit.group.partitions.wanting(&offsets.keys().copied().collect());
    edit.set_partitions(&partitions);
    jobs::begin(&mut edit, offsets.into_iter().collect(), true);
    park(draft, edit, request_id, Waiter::AlterOffsets(responses));
}

/// Adds the valid start offsets of a topic to `offsets`, and returns the topic's response.
fn check_offsets(
    image: &Image,
    requested: &AlterShareGroupOffsetsRequestTopic,
    offsets: &mut BTreeMap<TopicIdPartition, Option<Offset>>,
) -> AlterShareGroupOffsetsResponseTopic {
    let topic = image.topic(&requested.topic_name);
    let topic_id = topic.map_or(TopicId::ZERO, |topic| topic.id);
    let partitions = requested.partitions.iter().map(|one| {
        let partition = PartitionId(one.partition_index);
        let unknown = ErrorCode::UnknownTopicOrPartition;
        let (error, message) = if topic.is_none_or(|it| it.partition(partition).is_none()) {
            (unknown, Some(unknown.message()))
        } else if one.start_offset < NO_START_OFFSET {
            (ErrorCode::InvalidRequest, Some("A start offset is 0 or more, or -1 for none."))
        } else {
            let offset = (one.start_offset != NO_START_OFFSET).then_some(Offset(one.start_offset));
            offsets.insert(TopicIdPartition { topic_id, partition }, offset);
            (ErrorCode::None, None)
        };
        AlterShareGroupOffsetsResponsePartition {
            partition_index: one.partition_index,
            error_code: error.code(),
            error_message: message.map(Str::from_static),
        }
    });
    AlterShareGroupOffsetsResponseTopic {
        topic_name: requested.topic_name.clone(),
        topic_id: topic_id.0,
        partitions: partitions.collect(),
    }
}

/// DeleteShareGroupOffsets.
pub(super) fn delete_offsets(
    draft: &mut Draft<'_>,
    request: &GroupRequest<DeleteShareGroupOffsetsRequest>,
) {
    let request_id = request.request_id;
    let mut edit = match open_existing(draft, &request.body.group_id) {
        Ok(edit) => edit,
        Err(refusal) => {
            let (error_code, error_message) = (refusal.code.code(), Some(refusal.message));
            let response =
                DeleteShareGroupOffsetsResponse { error_code, error_message, ..Default::default() };
            return draft.reply(request_id, GroupResponse::ShareOffsetsDeleted(response));
        }
    };
    let known = edit.group.partitions.topics();
    let topics = request.body.topics.iter();
    let responses: Vec<_> =
        topics.map(|topic| check_topic(edit.image, &known, &topic.topic_name)).collect();
    let deleted = responses.iter().filter(|topic| topic.error_code == 0);
    let deleted: BTreeSet<TopicId> = deleted.map(|topic| TopicId(topic.topic_id)).collect();
    if deleted.is_empty() {
        let response = DeleteShareGroupOffsetsResponse { responses, ..Default::default() };
        return draft.reply(request_id, GroupResponse::ShareOffsetsDeleted(response));
    }
    edit.give_up(&deleted);
    jobs::begin(&mut edit, Vec::new(), false);
    park(draft, edit, request_id, Waiter::DeleteOffsets(responses));
}

fn check_topic(
    image: &Image,
    known: &BTreeSet<TopicId>,
    name: &Str,
) -> DeleteShareGroupOffsetsResponseTopic {
    let named =
        DeleteShareGroupOffsetsResponseTopic { topic_name: name.clone(), ..Default::default() };
    let error = ErrorCode::UnknownTopicOrPartition;
    let message = match image.topic(name) {
        Some(topic) if known.contains(&topic.id) => {
            return DeleteShareGroupOffsetsResponseTopic { topic_id: topic.id.0, ..named };
        }
        Some(_) => "There is no offset information to delete.",
        None => error.message(),
    };
    let (error_code, error_message) = (error.code(), Some(Str::from_static(message)));
    DeleteShareGroupOffsetsResponseTopic { error_code, error_message, ..named }
}

/// DeleteGroups for one group. Its durable state goes first: a later group of the same id would
/// continue from it.
pub(super) fn delete_group(draft: &mut Draft<'_>, request: &GroupRequest<Str>) {
    let error = match open_existing(draft, &request.body) {
        Ok(mut edit) => {
            edit.give_up(&edit.group.partitions.topics());
            if jobs::has_work(&edit.group) {
                jobs::begin(&mut edit, Vec::new(), false);
                return park(draft, edit, request.request_id, Waiter::DeleteGroup);
            }
            jobs::remove_group(draft, edit);
            ErrorCode::None
        }
        Err(refusal) => refusal.code,
    };
    let (group_id, error_code) = (request.body.clone(), error.code());
    let result = DeletableGroupResult { group_id, error_code, error_message: None };
    draft.reply(request.request_id, GroupResponse::Deleted(vec![result]));
}
