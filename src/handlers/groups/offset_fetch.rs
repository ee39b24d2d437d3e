//! OffsetFetch (key 9), versions 1-10; many groups from version 8, topics by id from version 10.
//!
//! Up to version 9 a topic need not exist: its committed offsets are returned until they expire.
//! From version 10 an unknown id is UNKNOWN_TOPIC_ID, and a request for all topics leaves out those
//! that are deleted.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::future::join_all;

use crate::dispatch::{Call, Handler, Outcome};
use crate::groups::lookup::{caller, topic};
use crate::large::Describe;
use ottla_coordinator::group::command::RequireStable;
use ottla_coordinator::group_coordinator::{GroupCaller, GroupCoordinator};
use ottla_metadata::{Image, MetadataSource};
use ottla_protocol::Estimate;
use ottla_protocol::Str;
use ottla_protocol::messages::offset_fetch::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopics, OffsetFetchResponse,
    OffsetFetchResponseGroup, OffsetFetchResponsePartition, OffsetFetchResponsePartitions,
    OffsetFetchResponseTopic, OffsetFetchResponseTopics,
};
use ottla_types::{ErrorCode, TopicId, TopicName, TopicPartition};

pub(crate) struct OffsetFetch {
    pub groups: Arc<GroupCoordinator>,
    pub metadata: Arc<dyn MetadataSource>,
}

/// The first version with an error for the whole answer.
const TOP_ERROR: i16 = 2;
/// The first version with many groups.
const BATCHED: i16 = 8;
/// The first version with topic ids.
const TOPIC_IDS: i16 = 10;

impl Handler for OffsetFetch {
    type Request = OffsetFetchRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<OffsetFetchRequest>,
    ) -> Outcome<OffsetFetchResponse> {
        let Call { context, version, request, .. } = call;
        let stable = RequireStable(request.require_stable);
        let caller = caller(&context, version);
        let groups = if version < BATCHED { vec![one_group(request)] } else { request.groups };
        Outcome::in_turn(async move {
            let one = |group| self.fetch(&caller, group, stable);
            let fetched: Vec<_> = groups.into_iter().map(one).collect();
            let mut groups = join_all(fetched).await;
            if version < BATCHED {
                return of_one(groups.pop().unwrap_or_default(), version);
            }
            OffsetFetchResponse { groups, ..Default::default() }
        })
    }
}

impl Describe for OffsetFetch {
    fn estimate(&self, request: &OffsetFetchRequest, version: i16, size: &mut Estimate) {
        let image = self.metadata.image();
        let single = (version < BATCHED).then(|| one_group(request.clone()));
        size.add_each(single.iter().chain(&request.groups), |size, group| {
            let partitions = group.topics.as_ref().map(|topics| {
                topics.iter().flat_map(|topic| {
                    let name = image.topic_name(TopicId(topic.topic_id)).cloned();
                    let name = name.unwrap_or_else(|| TopicName::new(&topic.name));
                    topic
                        .partition_indexes
                        .iter()
                        .map(move |index| TopicPartition::new(name.clone(), *index))
                })
            });
            self.groups.estimate_offsets(&group.group_id, partitions, size);
        });
    }

    fn drop_repeats(request: &mut OffsetFetchRequest) {
        let mut seen = BTreeSet::new();
        for topic in request.topics.iter_mut().flatten() {
            topic.partition_indexes.retain(|index| seen.insert((topic.name.clone(), *index)));
        }
        let (mut whole, mut seen) = (BTreeSet::new(), BTreeSet::new());
        request
            .groups
            .retain(|group| group.topics.is_some() || whole.insert(group.group_id.clone()));
        for group in &mut request.groups {
            for topic in group.topics.iter_mut().flatten() {
                let key = (group.group_id.clone(), topic.name.clone(), topic.topic_id);
                topic.partition_indexes.retain(|index| seen.insert((key.clone(), *index)));
            }
        }
    }
}

impl OffsetFetch {
    fn fetch(
        &self,
        caller: &GroupCaller,
        mut group: OffsetFetchRequestGroup,
        stable: RequireStable,
    ) -> impl Future<Output = OffsetFetchResponseGroup> + Send + use<> {
        let (image, version) = (self.metadata.image(), caller.version);
        let by_id = version >= TOPIC_IDS;
        let mut unknown = Vec::new();
        if let Some(topics) = &mut group.topics {
            name_topics(&image, by_id, topics, &mut unknown);
        }
        let (group_id, requested) = (group.group_id.clone(), group.topics.clone());
        // Without the topic there is no coordinator yet. The client asks for one, which makes the topic.
        let has_coordinator = self.groups.partition_for(&group.group_id).is_some();
        let fetched = self.groups.fetch_offsets(caller.clone(), group, stable);
        async move {
            let mut response = fetched.await.unwrap_or_else(|error| OffsetFetchResponseGroup {
                group_id,
                topics: Vec::new(),
                error_code: match has_coordinator {
                    true => error_for_client(error).code(),
                    false => ErrorCode::NotCoordinator.code(),
                },
            });
            if response.error_code != 0 {
                if version >= TOP_ERROR {
                    return OffsetFetchResponseGroup { topics: Vec::new(), ..response };
                }
                // This version has no error for the whole answer: each partition gets it.
                let topics = requested.unwrap_or_default().into_iter();
                let error = ErrorCode::from_code(response.error_code);
                let error = error.unwrap_or(ErrorCode::UnknownServerError);
                response.topics = topics.map(|topic| nothing(topic, error)).collect();
            }
            if by_id {
                name_results(&image, &mut response.topics);
            }
            response.topics.extend(unknown);
            response
        }
    }
}

/// Chooses errors as Kafka's coordinator does: for consumers before 3.9, COORDINATOR_NOT_AVAILABLE
/// is fatal in this answer, but after NOT_COORDINATOR they ask again.
fn error_for_client(error: ErrorCode) -> ErrorCode {
    match error {
        ErrorCode::CoordinatorNotAvailable => ErrorCode::NotCoordinator,
        other => other,
    }
}

/// Gives the topics both name and id. Those with an unknown id are moved to `unknown`.
fn name_topics(
    image: &Image,
    by_id: bool,
    topics: &mut Vec<OffsetFetchRequestTopics>,
    unknown: &mut Vec<OffsetFetchResponseTopics>,
) {
    for mut wanted in std::mem::take(topics) {
        let found = match by_id {
            true => image.topic_by_id(TopicId(wanted.topic_id)).map(|topic| &**topic),
            false => topic(image, &wanted.name, TopicId::ZERO).ok(),
        };
        match found {
            Some(found) => {
                wanted.name = found.name.as_str().into();
                wanted.topic_id = found.id.0;
                topics.push(wanted);
            }
            None if by_id => unknown.push(nothing(wanted, ErrorCode::UnknownTopicId)),
            None => topics.push(wanted),
        }
    }
}

/// Gives the results their topics' ids, and removes deleted topics.
fn name_results(image: &Image, topics: &mut Vec<OffsetFetchResponseTopics>) {
    topics.retain_mut(|result| match image.topic(&result.name) {
        Some(topic) => {
            result.topic_id = topic.id.0;
            true
        }
        None => false,
    });
}

fn nothing(wanted: OffsetFetchRequestTopics, error: ErrorCode) -> OffsetFetchResponseTopics {
    let partitions = wanted.partition_indexes.into_iter();
    let partitions = partitions.map(|partition_index| OffsetFetchResponsePartitions {
        partition_index,
        committed_offset: -1,
        committed_leader_epoch: -1,
        metadata: Some(Str::default()),
        error_code: error.code(),
    });
    OffsetFetchResponseTopics {
        name: wanted.name,
        topic_id: wanted.topic_id,
        partitions: partitions.collect(),
    }
}

fn one_group(request: OffsetFetchRequest) -> OffsetFetchRequestGroup {
    let topics = request.topics.map(|topics| {
        let topics = topics.into_iter().map(|topic| OffsetFetchRequestTopics {
            name: topic.name,
            topic_id: TopicId::ZERO.0,
            partition_indexes: topic.partition_indexes,
        });
        topics.collect()
    });
    OffsetFetchRequestGroup {
        group_id: request.group_id,
        member_id: None,
        member_epoch: -1,
        topics,
    }
}

fn of_one(group: OffsetFetchResponseGroup, version: i16) -> OffsetFetchResponse {
    let partition = |it: OffsetFetchResponsePartitions| OffsetFetchResponsePartition {
        partition_index: it.partition_index,
        committed_offset: it.committed_offset,
        committed_leader_epoch: it.committed_leader_epoch,
        metadata: it.metadata,
        error_code: it.error_code,
    };
    let failed = group.error_code != 0;
    let topics = group.topics.into_iter().map(|topic| OffsetFetchResponseTopic {
        name: topic.name,
        partitions: topic.partitions.into_iter().map(partition).collect(),
    });
    // An error for the whole answer is enough.
    let topics = if failed && version >= TOP_ERROR { Vec::new() } else { topics.collect() };
    OffsetFetchResponse { topics, error_code: group.error_code, ..Default::default() }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

    use super::*;
    use ottla_node::testing::{image, topic_id};

    fn wanted(name: &str, id: TopicId) -> OffsetFetchRequestTopics {
        OffsetFetchRequestTopics { name: name.into(), topic_id: id.0, partition_indexes: vec![0] }
    }

    #[test]
    fn offset_fetch_refuses_unknown_topic_ids_but_not_unknown_names() {
        let image = image(&[("orders", &[1])]);
        let mut unknown = Vec::new();
        let mut topics = vec![wanted("orders", TopicId::ZERO), wanted("gone", TopicId::ZERO)];
        name_topics(&image, false, &mut topics, &mut unknown);
        assert_eq!(topics, [wanted("orders", topic_id(0)), wanted("gone", TopicId::ZERO)]);
        assert_eq!(unknown, []);

        let mut topics = vec![wanted("", topic_id(0)), wanted("", topic_id(9))];
        name_topics(&image, true, &mut topics, &mut unknown);
        assert_eq!(topics, [wanted("orders", topic_id(0))]);
        assert_eq!(unknown, [nothing(wanted("", topic_id(9)), ErrorCode::UnknownTopicId)]);

        let mut results = ["orders", "gone"]
            .map(|name| nothing(wanted(name, TopicId::ZERO), ErrorCode::None))
            .to_vec();
        name_results(&image, &mut results);
        assert_eq!(results, [nothing(wanted("orders", topic_id(0)), ErrorCode::None)]);
    }

    #[test]
    fn offset_fetch_maps_coordinator_not_available_to_not_coordinator() {
        for (met, expected) in [
            (ErrorCode::CoordinatorNotAvailable, ErrorCode::NotCoordinator),
            (ErrorCode::NotCoordinator, ErrorCode::NotCoordinator),
            (ErrorCode::CoordinatorLoadInProgress, ErrorCode::CoordinatorLoadInProgress),
            (ErrorCode::UnknownServerError, ErrorCode::UnknownServerError),
        ] {
            assert_eq!(error_for_client(met), expected, "{}", met.name());
        }
    }

    #[test]
    fn offset_fetch_error_is_per_partition_in_v1_and_top_level_later() {
        let error = ErrorCode::NotCoordinator;
        let group = OffsetFetchResponseGroup {
            group_id: "g".into(),
            topics: vec![nothing(wanted("orders", TopicId::ZERO), error)],
            error_code: error.code(),
        };
        let old = of_one(group.clone(), 1);
        assert_eq!(old.topics[0].partitions[0].error_code, error.code());
        let newer = of_one(group, 7);
        assert_eq!((newer.topics.len(), newer.error_code), (0, error.code()));
    }
}
