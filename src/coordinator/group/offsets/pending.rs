//! The offsets that open transactions have committed. They count once the transaction is committed,
//! unless the group has committed others in the meantime.

use std::collections::{BTreeMap, BTreeSet};

use crate::group::ids::GroupId;
use crate::group::stored::OffsetCommitValue;
use ottla_types::{ProducerId, TopicPartition};

/// The offsets in the open transactions of one partition of `__consumer_offsets`.
#[derive(Debug, Clone, Default, PartialEq)]
pub(in crate::group) struct PendingOffsets {
    /// By producer. There is no value if the group has committed another offset since.
    producers: BTreeMap<ProducerId, BTreeMap<OffsetKey, Option<OffsetCommitValue>>>,
    /// The same, by group and partition.
    keys: BTreeSet<(OffsetKey, ProducerId)>,
}

type OffsetKey = (GroupId, TopicPartition);

impl PendingOffsets {
    pub fn add(
        &mut self,
        producer: ProducerId,
        group: &GroupId,
        partition: &TopicPartition,
        value: &Option<OffsetCommitValue>,
    ) {
        let key = (group.clone(), partition.clone());
        self.keys.insert((key.clone(), producer));
        // The value may be a slice of a request.
        let value = value.clone().map(|value| {
            let metadata = value.metadata.as_str().to_owned().into();
            OffsetCommitValue { metadata, ..value }
        });
        self.producers.entry(producer).or_default().insert(key, value);
    }

    /// Notes that the group has committed another offset, or deleted it.
    pub fn replace(&mut self, group: &GroupId, partition: &TopicPartition) {
        if self.keys.is_empty() {
            return;
        }
        let key = (group.clone(), partition.clone());
        let first = (key.clone(), ProducerId(i64::MIN));
        let same = self.keys.range(first..).take_while(|(known, _)| *known == key);
        for (_, producer) in same {
            if let Some(offsets) = self.producers.get_mut(producer) {
                ottla_types::reached!("groups: a commit replaces a transaction's pending offset");
                offsets.insert(key.clone(), None);
            }
        }
    }

    /// Removes a producer's offsets, and returns those that its transaction commits.
    pub fn end(
        &mut self,
        producer: ProducerId,
    ) -> impl Iterator<Item = (GroupId, TopicPartition, OffsetCommitValue)> + use<> {
        let ended = self.producers.remove(&producer).unwrap_or_default();
        for key in ended.keys() {
            self.keys.remove(&(key.clone(), producer));
        }
        ended.into_iter().filter_map(|((group, partition), value)| Some((group, partition, value?)))
    }

    /// The partitions for which `group` has offsets in open transactions.
    pub fn of<'a>(&'a self, group: &'a str) -> impl Iterator<Item = &'a TopicPartition> {
        let first = (GroupId::from(group), TopicPartition::new("", i32::MIN));
        let all = self.keys.range((first, ProducerId(i64::MIN))..);
        let own = all.take_while(move |((known, _), _)| **known == *group);
        own.map(|((_, partition), _)| partition)
    }

    /// True if an open transaction has committed an offset there.
    pub fn contains(&self, group: &str, partition: &TopicPartition) -> bool {
        !self.keys.is_empty() && self.of(group).any(|known| known == partition)
    }
}
