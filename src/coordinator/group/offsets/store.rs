//! Committed offsets.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use crate::group::ids::GroupId;
use crate::group::stored::OffsetCommitValue;
use ottla_types::{
    LeaderEpoch, Offset, PartitionId, TimestampMs, TopicId, TopicName, TopicPartition,
};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::group) struct Committed {
    /// The next offset to read.
    pub offset: Offset,
    /// [`Self::leader_epoch`] or [`Self::mirror_generation`]. No offset has both, and there may be millions.
    epoch: i32,
    /// The client's own text about the offset.
    pub metadata: Box<str>,
    /// The time of the commit.
    pub committed_at: TimestampMs,
    /// A fixed expiry time, which overrides the broker's retention; mostly none.
    pub expires_at: TimestampMs,
    /// The topic's id at the time of the commit; zero if unknown.
    pub topic_id: TopicId,
    /// The version of the metadata on which a mirror copied it; -1 if a client committed it. Cut to
    /// 32 bits, which fill the gap after the epoch.
    pub mirror_version: i32,
}

impl Committed {
    /// The leader epoch of the last record that was read. A mirror copies none: each cluster has its own.
    pub fn leader_epoch(&self) -> LeaderEpoch {
        if self.mirror_version < 0 { LeaderEpoch(self.epoch) } else { LeaderEpoch::NONE }
    }

    /// The group's generation or epoch when a mirror copied it, which is -1 if it had never had members. None if a
    /// client committed it.
    pub fn mirror_generation(&self) -> Option<i32> {
        (self.mirror_version >= 0).then_some(self.epoch)
    }

    pub fn mirror_version_of(value: &OffsetCommitValue) -> i32 {
        i32::try_from(value.mirror_version).unwrap_or(i32::MAX)
    }
}

impl From<&OffsetCommitValue> for Committed {
    fn from(value: &OffsetCommitValue) -> Self {
        Self {
            offset: Offset(value.offset),
            epoch: if value.mirror_version < 0 {
                value.leader_epoch
            } else {
                value.mirror_generation
            },
            metadata: Box::from(value.metadata.as_str()),
            committed_at: TimestampMs(value.commit_timestamp),
            expires_at: TimestampMs(value.expire_timestamp),
            topic_id: TopicId(value.topic_id),
            mirror_version: Self::mirror_version_of(value),
        }
    }
}

/// All committed offsets of one partition of `__consumer_offsets`.
///
/// Nothing in here is a slice of a request or of the log, and equal names share memory. A group
/// with ten offsets takes 1.2 KB (its ten entries fill one node of a B-tree), plus the length of
/// the metadata.
#[derive(Debug, Clone, Default, PartialEq)]
pub(in crate::group) struct Offsets {
    groups: BTreeMap<GroupId, BTreeMap<TopicPartition, Committed>>,
    /// The groups that have offsets of each topic.
    topics: BTreeSet<(TopicName, GroupId)>,
}

impl Offsets {
    pub fn apply(
        &mut self,
        group: &GroupId,
        partition: &TopicPartition,
        value: Option<&OffsetCommitValue>,
    ) {
        match value {
            Some(value) => self.put(group, partition, Committed::from(value)),
            None => self.remove(group, partition),
        }
    }

    fn put(&mut self, group: &GroupId, partition: &TopicPartition, committed: Committed) {
        let offsets = self.groups.get_mut(group);
        if let Some(known) = offsets.and_then(|offsets| offsets.get_mut(partition)) {
            *known = committed;
            return;
        }
        let group = self.groups.get_key_value(group).map_or(group, |(known, _)| known).clone();
        let topic = self.topic(&partition.topic);
        let key = TopicPartition { topic: topic.clone(), partition: partition.partition };
        self.groups.entry(group.clone()).or_default().insert(key, committed);
        self.topics.insert((topic, group));
    }

    /// Returns the stored copy of a topic name if there is one, so that equal names share memory.
    fn topic(&self, name: &TopicName) -> TopicName {
        let known = self.topics.range((name.clone(), first_group())..).next();
        known.filter(|(known, _)| known == name).map_or(name, |(known, _)| known).clone()
    }

    fn remove(&mut self, group: &GroupId, partition: &TopicPartition) {
        let Some(offsets) = self.groups.get_mut(group) else { return };
        offsets.remove(partition);
        if offsets.is_empty() {
            self.groups.remove(group);
        }
        if self.of_topic(group, &partition.topic).next().is_none() {
            self.topics.remove(&(partition.topic.clone(), group.clone()));
        }
    }

    pub fn get(&self, group: &str, partition: &TopicPartition) -> Option<&Committed> {
        self.groups.get(group)?.get(partition)
    }

    /// The offsets of `group`, ordered by topic and partition.
    pub fn of(&self, group: &str) -> impl Iterator<Item = (&TopicPartition, &Committed)> {
        self.groups.get(group).into_iter().flatten()
    }

    /// The offsets of `group` for partitions of `topic`.
    pub fn of_topic<'a>(
        &'a self,
        group: &str,
        topic: &'a TopicName,
    ) -> impl Iterator<Item = (&'a TopicPartition, &'a Committed)> {
        let first = TopicPartition { topic: topic.clone(), partition: PartitionId(i32::MIN) };
        let offsets = self.groups.get(group).map(|offsets| offsets.range(first..));
        offsets.into_iter().flatten().take_while(move |(key, _)| key.topic == *topic)
    }

    /// The groups that have offsets of `topic`.
    pub fn groups_of<'a>(&'a self, topic: &'a TopicName) -> impl Iterator<Item = &'a GroupId> {
        let first = Bound::Included((topic.clone(), first_group()));
        let all = self.topics.range((first, Bound::Unbounded));
        all.take_while(move |(name, _)| name == topic).map(|(_, group)| group)
    }

    /// The offsets that follow the one of `last`, whether that is still there or not; all without one. They are ordered by
    /// group, topic and partition.
    pub fn after(
        &self,
        last: Option<&(GroupId, TopicPartition)>,
    ) -> impl Iterator<Item = (&GroupId, &TopicPartition, &Committed)> {
        let same = last.and_then(|(group, partition)| {
            let (group, offsets) = self.groups.get_key_value(group)?;
            let rest = offsets.range((Bound::Excluded(partition), Bound::Unbounded));
            Some(rest.map(move |(partition, committed)| (group, partition, committed)))
        });
        let first = last.map_or(Bound::Unbounded, |(group, _)| Bound::Excluded(group));
        let others = self.groups.range::<GroupId, _>((first, Bound::Unbounded)).flat_map(
            |(group, offsets)| {
                offsets.iter().map(move |(partition, committed)| (group, partition, committed))
            },
        );
        same.into_iter().flatten().chain(others)
    }
}

fn first_group() -> GroupId {
    GroupId::from("")
}
