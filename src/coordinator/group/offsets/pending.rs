//! The offsets that open transactions have committed. They count once the transaction is committed,
//! unless a later record has been committed in the meantime: compaction keeps that one.

use std::collections::BTreeMap;

use crate::group::ids::GroupId;
use crate::group::stored::OffsetCommitValue;
use ottla_types::{ProducerId, TopicPartition};

/// The offsets in the open transactions of one partition of `__consumer_offsets`.
#[derive(Debug, Clone, Default, PartialEq)]
pub(in crate::group) struct PendingOffsets {
    /// By producer. There is no value if the group has committed another offset since.
    producers: BTreeMap<ProducerId, BTreeMap<OffsetKey, Option<OffsetCommitValue>>>,
    /// The same, by group and partition, in the order of their last records.
    keys: BTreeMap<OffsetKey, Vec<ProducerId>>,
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
        let order = self.keys.entry(key.clone()).or_default();
        order.retain(|known| *known != producer);
        order.push(producer);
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
        self.supersede(&(group.clone(), partition.clone()), None);
    }

    /// Voids the offsets that were written before that of `by`, or all.
    fn supersede(&mut self, key: &OffsetKey, by: Option<ProducerId>) {
        for producer in self.keys.get(key).into_iter().flatten().take_while(|it| Some(**it) != by) {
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
        is_committed: bool,
    ) -> impl Iterator<Item = (GroupId, TopicPartition, OffsetCommitValue)> + use<> {
        let ended = self.producers.remove(&producer).unwrap_or_default();
        for key in ended.keys() {
            if is_committed {
                self.supersede(key, Some(producer));
            }
            let Some(order) = self.keys.get_mut(key) else { continue };
            order.retain(|known| *known != producer);
            if order.is_empty() {
                self.keys.remove(key);
            }
        }
        let committed = ended.into_iter().filter(move |_| is_committed);
        committed.filter_map(|((group, partition), value)| Some((group, partition, value?)))
    }

    /// The partitions for which `group` has offsets in open transactions.
    pub fn of<'a>(&'a self, group: &'a str) -> impl Iterator<Item = &'a TopicPartition> {
        let first = (GroupId::from(group), TopicPartition::new("", i32::MIN));
        let all = self.keys.range(first..);
        let own = all.take_while(move |((known, _), _)| **known == *group);
        own.map(|((_, partition), _)| partition)
    }

    /// True if an open transaction has committed an offset there.
    pub fn contains(&self, group: &str, partition: &TopicPartition) -> bool {
        !self.keys.is_empty() && self.of(group).any(|known| known == partition)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn last_committed_record_wins_whichever_transaction_ends_last() {
        // Producer 2 writes first. The markers in their order, and the offsets that they commit.
        for (markers, expected) in [
            ([(2, true), (1, true)], &[100, 200][..]),
            ([(1, true), (2, true)], &[200]),
            ([(1, false), (2, true)], &[100]),
        ] {
            let mut pending = PendingOffsets::default();
            for (producer, offset) in [(2, 100), (1, 200)] {
                let value = Some(OffsetCommitValue { offset, ..Default::default() });
                pending.add(
                    ProducerId(producer),
                    &GroupId::from("shop"),
                    &TopicPartition::new("orders", 0),
                    &value,
                );
            }
            let ended =
                markers.into_iter().flat_map(|(id, commits)| pending.end(ProducerId(id), commits));
            assert_eq!(ended.map(|(_, _, value)| value.offset).collect::<Vec<_>>(), expected);
            assert_eq!(pending, PendingOffsets::default());
        }
    }
}
