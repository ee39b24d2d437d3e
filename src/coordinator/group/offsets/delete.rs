//! OffsetDelete.

use crate::group::command::{GroupRequest, GroupResponse};
use crate::group::draft::Draft;
use crate::group::ids::GroupId;
use crate::group::offsets::tombstone;
use crate::group::state::Group;
use ottla_protocol::messages::offset_delete::{
    OffsetDeleteRequest, OffsetDeleteRequestTopic, OffsetDeleteResponse,
    OffsetDeleteResponsePartition, OffsetDeleteResponseTopic,
};
use ottla_types::{ErrorCode, TopicName, TopicPartition};

/// OffsetDelete (KIP-496). Errors are GROUP_ID_NOT_FOUND for an unknown group, NON_EMPTY_GROUP for
/// one with members that are not consumers, and GROUP_SUBSCRIBED_TO_TOPIC for partitions of topics
/// that a member subscribes to. A missing offset is no error.
pub(in crate::group) fn delete(draft: &mut Draft<'_>, request: GroupRequest<OffsetDeleteRequest>) {
    let id = GroupId::from(&*request.body.group_id);
    let checked = match draft.group(&id).map(|group| &**group) {
        _ if id.is_empty() => Err(ErrorCode::InvalidGroupId),
        None | Some(Group::Share(_)) => Err(ErrorCode::GroupIdNotFound),
        Some(Group::Classic(group)) => group.check_delete_offsets(),
        Some(Group::Consumer(_) | Group::Streams(_)) => Ok(()),
    };
    let response = match checked {
        Ok(()) => OffsetDeleteResponse {
            topics: request.body.topics.iter().map(|topic| forget(draft, &id, topic)).collect(),
            ..OffsetDeleteResponse::default()
        },
        Err(error) => OffsetDeleteResponse { error_code: error.code(), ..Default::default() },
    };
    draft.reply(request.request_id, GroupResponse::OffsetsDeleted(response));
}

fn forget(
    draft: &mut Draft<'_>,
    id: &GroupId,
    topic: &OffsetDeleteRequestTopic,
) -> OffsetDeleteResponseTopic {
    let subscribed = draft.group(id).is_some_and(|group| group.is_subscribed_to(&topic.name));
    let error = match subscribed {
        true => ErrorCode::GroupSubscribedToTopic,
        false => ErrorCode::None,
    };
    let name = TopicName::new(&topic.name);
    let partitions = topic.partitions.iter().map(|partition| {
        let key = TopicPartition::new(name.clone(), partition.partition_index);
        let exists = draft.machine.offsets.get(id, &key).is_some()
            || draft.machine.pending.contains(id, &key);
        if !subscribed && exists {
            draft.record(tombstone(id, &key));
        }
        OffsetDeleteResponsePartition {
            partition_index: partition.partition_index,
            error_code: error.code(),
        }
    });
    OffsetDeleteResponseTopic { name: topic.name.clone(), partitions: partitions.collect() }
}
