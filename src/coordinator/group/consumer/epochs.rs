//! The epoch since which a member has had each of its partitions (KIP-1251). If a member's epoch
//! rises while its commit is on the way, the commit stays valid for partitions that the member had
//! then and still has.

use std::sync::Arc;

use crate::group::assignor::Partitions;
use crate::group::stored::StoredTopicPartitions;
use ottla_types::TopicId;

/// The partitions of one topic, each with its epoch; sorted by partition.
type TopicEpochs = (TopicId, Vec<(i32, i32)>);

/// The epochs of a set of partitions, by topic id and partition.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(in crate::group) struct AssignmentEpochs(Arc<[TopicEpochs]>);

impl AssignmentEpochs {
    /// Returns the epochs of `partitions`: the known ones, and `epoch` for new partitions.
    pub fn carried_over(&self, partitions: &Partitions, epoch: i32) -> Self {
        let topics = partitions.topics().map(|(topic, partitions)| {
            let since =
                |partition: &i32| (*partition, self.since(topic, *partition).unwrap_or(epoch));
            (topic, partitions.iter().map(since).collect())
        });
        Self(topics.collect())
    }

    /// The epoch since which the member has had the partition; none if it does not have it.
    pub fn since(&self, topic: TopicId, partition: i32) -> Option<i32> {
        let topic = self.0.binary_search_by_key(&topic, |(topic, _)| *topic).ok()?;
        let partitions = &self.0[topic].1;
        let at = partitions.binary_search_by_key(&partition, |(partition, _)| *partition).ok()?;
        Some(partitions[at].1)
    }

    /// Reads the epochs from a record; `epoch` if an earlier version wrote none.
    pub fn from_stored<'a>(
        stored: impl Iterator<Item = &'a StoredTopicPartitions> + Clone,
        epoch: i32,
    ) -> Self {
        let of = |one: &StoredTopicPartitions| (TopicId(one.topic_id), one.partitions.clone());
        let mut epochs =
            Self::default().carried_over(&Partitions::of(stored.clone().map(of)), epoch);
        let mut all = epochs.0.to_vec();
        for topic in stored {
            let known = topic.assignment_epochs.iter().flatten();
            let topic_index =
                all.binary_search_by_key(&TopicId(topic.topic_id), |(topic, _)| *topic);
            let Ok(topic_index) = topic_index else { continue };
            for (partition, since) in topic.partitions.iter().zip(known) {
                let found =
                    all[topic_index].1.binary_search_by_key(partition, |(partition, _)| *partition);
                if let Ok(at) = found {
                    all[topic_index].1[at].1 = *since;
                }
            }
        }
        epochs.0 = all.into();
        epochs
    }

    /// Returns `partitions` with their epochs for a record.
    pub fn to_stored(&self, partitions: &Partitions) -> Vec<StoredTopicPartitions> {
        let mut stored = partitions.to_stored();
        for topic in &mut stored {
            let since =
                |partition: &i32| self.since(TopicId(topic.topic_id), *partition).unwrap_or(-1);
            topic.assignment_epochs = Some(topic.partitions.iter().map(since).collect());
        }
        stored
    }
}
