//! The partitions for which a group has durable state, or is about to get or lose it.
//!
//! | a partition is | a member subscribes, or it is reset | its job ends | its offsets are deleted |
//! |----------------|-------------------------------------|--------------|-------------------------|
//! | unknown        | initializing                        | -            | -                       |
//! | initializing   | -                                   | initialized  | deleting                |
//! | initialized    | -                                   | -            | deleting                |
//! | deleting       | also initializing                   | unknown      | -                       |
//!
//! Only initialized partitions are assigned.

use std::collections::BTreeSet;

use crate::group::assignor::Partitions;
use crate::group::stored::{
    ShareGroupStatePartitionMetadataValue, StoredNamedPartitions, StoredTopicName,
};
use ottla_metadata::Image;
use ottla_protocol::Str;
use ottla_types::{PartitionId, TopicId, TopicIdPartition};

/// The partitions of one group.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct StatePartitions {
    pub initializing: Partitions,
    pub initialized: Partitions,
    pub deleting: BTreeSet<TopicId>,
}

impl StatePartitions {
    /// Kafka may list an initialized partition as initializing or deleting too. Members may be using
    /// it, so initialized wins.
    pub fn from_stored(value: &ShareGroupStatePartitionMetadataValue) -> Self {
        let read = |topics: &[StoredNamedPartitions]| {
            Partitions::of(topics.iter().map(|it| (TopicId(it.topic_id), it.partitions.clone())))
        };
        let initialized = read(&value.initialized_topics);
        let deleting = value.deleting_topics.iter().map(|topic| TopicId(topic.topic_id));
        Self {
            initializing: read(&value.initializing_topics).difference(&initialized),
            deleting: deleting.filter(|topic| initialized.of_topic(*topic).is_empty()).collect(),
            initialized,
        }
    }

    pub fn to_stored(&self, image: &Image) -> ShareGroupStatePartitionMetadataValue {
        let name = |id| image.topic_name(id).map(|it| Str::from(it.as_str())).unwrap_or_default();
        let named = |partitions: &Partitions| -> Vec<StoredNamedPartitions> {
            let topics = partitions.topics().map(|(topic, partitions)| StoredNamedPartitions {
                topic_id: topic.0,
                topic_name: name(topic),
                partitions: partitions.to_vec(),
            });
            topics.collect()
        };
        let deleting = self.deleting.iter();
        let deleting = deleting.map(|it| StoredTopicName { topic_id: it.0, topic_name: name(*it) });
        ShareGroupStatePartitionMetadataValue {
            initializing_topics: named(&self.initializing),
            initialized_topics: named(&self.initialized),
            deleting_topics: deleting.collect(),
        }
    }

    /// Leaves out deleted topics. The coordinators of their state remove that by themselves.
    pub fn existing_in(&self, image: &Image) -> Self {
        let exists = |topic, index| {
            image.topic_by_id(topic).is_some_and(|it| it.partition(PartitionId(index)).is_some())
        };
        let deleting = self.deleting.iter().copied();
        Self {
            initializing: self.initializing.filter(exists),
            initialized: self.initialized.filter(exists),
            deleting: deleting.filter(|topic| image.topic_by_id(*topic).is_some()).collect(),
        }
    }

    /// The topics that may have durable state.
    pub fn topics(&self) -> BTreeSet<TopicId> {
        let topics = self.initializing.topics().chain(self.initialized.topics());
        topics.map(|(topic, _)| topic).chain(self.deleting.iter().copied()).collect()
    }

    /// Adds those of `wanted` that have no state yet.
    pub fn wanting(&self, wanted: &Partitions) -> Self {
        let initializing = self.initializing.union(&wanted.difference(&self.initialized));
        Self { initializing, ..self.clone() }
    }

    /// Gives up the state of `topics`.
    pub fn giving_up(&self, topics: &BTreeSet<TopicId>) -> Self {
        let stays = |topic: TopicId, _: i32| !topics.contains(&topic);
        Self {
            initializing: self.initializing.filter(stays),
            initialized: self.initialized.filter(stays),
            deleting: self.deleting.union(topics).copied().collect(),
        }
    }

    /// All partitions of the topics that lose their state: the record does not say which have one.
    pub fn to_delete(&self, image: &Image) -> Vec<TopicIdPartition> {
        let topics = self.deleting.iter().filter_map(|topic| image.topic_by_id(*topic));
        let partitions = topics.flat_map(|topic| {
            let (topic_id, indexes) = (topic.id, topic.partitions.keys());
            indexes.map(move |partition| TopicIdPartition { topic_id, partition: *partition })
        });
        partitions.collect()
    }
}
