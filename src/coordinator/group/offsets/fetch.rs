//! OffsetFetch.

use crate::group::command::{GroupRequest, GroupResponse, RequireStable};
use crate::group::draft::Draft;
use crate::group::offsets::store::Committed;
use crate::group::state::Group;
use ottla_protocol::Str;
use ottla_protocol::messages::offset_fetch::{
    OffsetFetchRequestGroup, OffsetFetchRequestTopics, OffsetFetchResponseGroup,
    OffsetFetchResponsePartitions, OffsetFetchResponseTopics,
};
use ottla_types::{ErrorCode, PartitionId, TopicId, TopicName, TopicPartition};

/// From this version on, the response has a field for an error of the whole group.
const GROUP_ERROR_VERSION: i16 = 2;

/// OffsetFetch of one group, for the named partitions or for all with offsets. The offset is -1 if
/// none is committed, or if it was committed for a topic with another id. An unknown group or a share
/// group has no offsets, which is no error.
///
/// With `RequireStable`, an offset that an open transaction may still change is answered with
/// UNSTABLE_OFFSET_COMMIT (KIP-447).
pub(in crate::group) fn fetch(
    draft: &mut Draft<'_>,
    request: GroupRequest<OffsetFetchRequestGroup>,
    stable: RequireStable,
) {
    let body = request.body;
    let checked = match draft.group(&body.group_id).map(|group| &**group) {
        None | Some(Group::Classic(_) | Group::Share(_)) => Ok(()),
        Some(Group::Streams(group)) => {
            group.check_fetch(body.member_id.as_deref(), body.member_epoch)
        }
        Some(Group::Consumer(group)) => {
            group.check_fetch(body.member_id.as_deref(), body.member_epoch)
        }
    };
    let response = match (checked, &body.topics) {
        (Err(error), _) => refused(&body, request.version, error),
        (Ok(()), Some(topics)) => {
            let topics = topics.iter().map(|topic| named(draft, &body.group_id, topic, stable));
            OffsetFetchResponseGroup {
                topics: topics.collect(),
                ..of_group(&body.group_id, ErrorCode::None)
            }
        }
        (Ok(()), None) => OffsetFetchResponseGroup {
            topics: all(draft, &body.group_id, stable),
            ..of_group(&body.group_id, ErrorCode::None)
        },
    };
    draft.reply(request.request_id, GroupResponse::OffsetsFetched(response));
}

fn of_group(group_id: &Str, error: ErrorCode) -> OffsetFetchResponseGroup {
    OffsetFetchResponseGroup {
        group_id: group_id.clone(),
        topics: Vec::new(),
        error_code: error.code(),
    }
}

fn named(
    draft: &Draft<'_>,
    group: &str,
    topic: &OffsetFetchRequestTopics,
    stable: RequireStable,
) -> OffsetFetchResponseTopics {
    let mut key = TopicPartition::new(TopicName::new(&topic.name), 0);
    let id = TopicId(topic.topic_id);
    let partitions = topic.partition_indexes.iter().map(|index| {
        key.partition = PartitionId(*index);
        if stable.0 && draft.machine.pending.contains(group, &key) {
            return absent(*index, ErrorCode::UnstableOffsetCommit);
        }
        let committed = draft.machine.offsets.get(group, &key);
        match committed.filter(|committed| is_of(committed, id)) {
            Some(committed) => present(*index, committed),
            None => absent(*index, ErrorCode::None),
        }
    });
    let partitions = partitions.collect();
    OffsetFetchResponseTopics { name: topic.name.clone(), topic_id: topic.topic_id, partitions }
}

/// True if the offset is for the topic `id`. An unknown id on either side matches.
fn is_of(committed: &Committed, id: TopicId) -> bool {
    committed.topic_id == id || committed.topic_id == TopicId::ZERO || id == TopicId::ZERO
}

fn all(draft: &Draft<'_>, group: &str, stable: RequireStable) -> Vec<OffsetFetchResponseTopics> {
    let mut topics: Vec<OffsetFetchResponseTopics> = Vec::new();
    for (key, committed) in draft.machine.offsets.of(group) {
        let partition = match stable.0 && draft.machine.pending.contains(group, key) {
            true => absent(key.partition.0, ErrorCode::UnstableOffsetCommit),
            false => present(key.partition.0, committed),
        };
        match topics.last_mut().filter(|topic| &*topic.name == key.topic.as_str()) {
            Some(topic) => topic.partitions.push(partition),
            None => {
                let known = draft.image().topic(&key.topic).map(|topic| topic.id);
                topics.push(OffsetFetchResponseTopics {
                    name: Str::from(key.topic.as_str()),
                    topic_id: known.unwrap_or(committed.topic_id).0,
                    partitions: vec![partition],
                });
            }
        }
    }
    topics
}

fn refused(
    body: &OffsetFetchRequestGroup,
    version: i16,
    error: ErrorCode,
) -> OffsetFetchResponseGroup {
    if version >= GROUP_ERROR_VERSION {
        return of_group(&body.group_id, error);
    }
    let topics = body.topics.iter().flatten().map(|topic| OffsetFetchResponseTopics {
        name: topic.name.clone(),
        topic_id: topic.topic_id,
        partitions: topic.partition_indexes.iter().map(|index| absent(*index, error)).collect(),
    });
    OffsetFetchResponseGroup { topics: topics.collect(), ..of_group(&body.group_id, error) }
}

fn present(partition_index: i32, committed: &Committed) -> OffsetFetchResponsePartitions {
    OffsetFetchResponsePartitions {
        partition_index,
        committed_offset: committed.offset.0,
        committed_leader_epoch: committed.leader_epoch().0,
        metadata: Some(Str::from(&*committed.metadata)),
        error_code: ErrorCode::None.code(),
    }
}

fn absent(partition_index: i32, error: ErrorCode) -> OffsetFetchResponsePartitions {
    OffsetFetchResponsePartitions {
        partition_index,
        committed_offset: -1,
        committed_leader_epoch: -1,
        metadata: Some(Str::default()),
        error_code: error.code(),
    }
}
