//! The records that a consumer has returned and may still acknowledge.
//!
//! A leader takes an acknowledgement below its start offset without a look at who sends it. So only the
//! consumer can tell its caller that the record was no longer its own.

use std::collections::BTreeMap;

use crate::error::ClientFailure;
use ottla_protocol::messages::share_acknowledge::AcknowledgementBatch;
use ottla_types::{ErrorCode, Monotonic, NodeId, Offset, TopicIdPartition, TopicPartition};

/// What became of a record, with Kafka's numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Acknowledgement {
    /// It is done.
    Accept = 1,
    /// It is to be delivered again.
    Release = 2,
    /// It cannot be processed, and is not delivered again.
    Reject = 3,
    /// The work goes on: the lock's time begins anew.
    Renew = 4,
}

/// The acknowledgements for one partition.
pub(super) type Acknowledgements = BTreeMap<Offset, Acknowledgement>;
/// When each lock expires. This is counted from the arrival of its record, so it is never too early.
pub(super) type Locks = BTreeMap<Offset, Monotonic>;

/// Where records were acquired.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Origin {
    pub(super) leader: NodeId,
    pub(super) id: TopicIdPartition,
}

#[derive(Debug, Default)]
pub(super) struct Held {
    partitions: BTreeMap<TopicPartition, (Origin, Locks)>,
}

impl Held {
    /// Adds records. Locks do not outlive their leader, so those of another one are forgotten.
    pub(super) fn add(&mut self, partition: &TopicPartition, origin: Origin, locks: Locks) {
        match self.partitions.get_mut(partition) {
            Some((known, held)) if *known == origin => held.extend(locks),
            _ => drop(self.partitions.insert(partition.clone(), (origin, locks))),
        }
    }

    /// Takes out the records whose locks `acknowledgements` end: all, or none if one is not held.
    pub(super) fn take(
        &mut self,
        partition: &TopicPartition,
        acknowledgements: &Acknowledgements,
        now: Monotonic,
    ) -> Result<(Origin, Locks), ClientFailure> {
        let mut offsets = acknowledgements.keys();
        let Some((origin, locks)) = self.partitions.get_mut(partition) else {
            return Err(not_held(partition, offsets.next().copied().unwrap_or(Offset::UNKNOWN)));
        };
        if let Some(lost) = offsets.find(|it| locks.get(*it).is_none_or(|end| *end <= now)) {
            return Err(not_held(partition, *lost));
        }
        let ending = acknowledgements.iter().filter(|(_, kind)| **kind != Acknowledgement::Renew);
        Ok((*origin, ending.filter_map(|(offset, _)| locks.remove_entry(offset)).collect()))
    }

    /// Puts back what was taken out for acknowledgements that have failed.
    pub(super) fn restore(&mut self, partition: &TopicPartition, origin: Origin, taken: Locks) {
        let (known, locks) =
            self.partitions.entry(partition.clone()).or_insert_with(|| (origin, Locks::new()));
        if *known == origin {
            for (offset, end) in taken {
                locks.entry(offset).or_insert(end);
            }
        }
    }

    /// Notes the renewals among `acknowledgements`.
    pub(super) fn renew(
        &mut self,
        partition: &TopicPartition,
        acknowledgements: &Acknowledgements,
        until: Monotonic,
    ) {
        let Some((_, locks)) = self.partitions.get_mut(partition) else { return };
        for (offset, _) in acknowledgements.iter().filter(|it| *it.1 == Acknowledgement::Renew) {
            locks.entry(*offset).and_modify(|end| *end = until);
        }
    }

    pub(super) fn forget_leader(&mut self, leader: NodeId) {
        self.partitions.retain(|_, (origin, _)| origin.leader != leader);
    }

    pub(super) fn forget_expired(&mut self, now: Monotonic) {
        self.partitions.retain(|_, (_, locks)| {
            locks.retain(|_, end| *end > now);
            !locks.is_empty()
        });
    }

    pub(super) fn has_any_of(&self, leader: NodeId) -> bool {
        self.partitions.values().any(|(origin, locks)| origin.leader == leader && !locks.is_empty())
    }

    pub(super) fn count(&self) -> usize {
        self.partitions.values().map(|(_, locks)| locks.len()).sum()
    }
}

fn not_held(partition: &TopicPartition, offset: Offset) -> ClientFailure {
    let message = format!(
        "this consumer does not hold offset {offset} of {partition}: it was never delivered here, \
         is acknowledged already, or its lock has ended"
    );
    ClientFailure::Refused { code: ErrorCode::InvalidRecordState, message: Some(message) }
}

/// Joins neighbours with the same acknowledgement.
pub(super) fn batches(acknowledgements: &Acknowledgements) -> Vec<AcknowledgementBatch> {
    let mut all: Vec<AcknowledgementBatch> = Vec::new();
    for (offset, kind) in acknowledgements {
        let code = *kind as i8;
        match all.last_mut() {
            Some(last) if last.last_offset + 1 == offset.0 && last.acknowledge_types == [code] => {
                last.last_offset = offset.0;
            }
            _ => all.push(AcknowledgementBatch {
                first_offset: offset.0,
                last_offset: offset.0,
                acknowledge_types: vec![code],
            }),
        }
    }
    all
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use std::time::Duration;

    use super::Acknowledgement::{Accept, Reject, Renew};
    use super::*;
    use ottla_types::{PartitionId, TopicId};

    fn at(seconds: u64) -> Monotonic {
        Monotonic(Duration::from_secs(seconds))
    }

    fn of(all: &[(i64, Acknowledgement)]) -> Acknowledgements {
        all.iter().map(|(offset, kind)| (Offset(*offset), *kind)).collect()
    }

    #[test]
    fn only_records_with_a_running_lock_can_be_acknowledged() {
        let jobs = TopicPartition::new("jobs", 0);
        let id = TopicIdPartition { topic_id: TopicId::ZERO, partition: PartitionId(0) };
        let origin = Origin { leader: NodeId(1), id };
        let mut held = Held::default();
        held.add(&jobs, origin, (0..4).map(|offset| (Offset(offset), at(30))).collect());

        assert!(held.take(&jobs, &of(&[(0, Accept), (9, Accept)]), at(1)).is_err());
        let first = of(&[(0, Accept), (1, Renew)]);
        let (_, taken) = held.take(&jobs, &first, at(1)).unwrap();
        assert!(held.take(&jobs, &of(&[(0, Accept)]), at(1)).is_err(), "it is on its way");
        held.restore(&jobs, origin, taken);
        held.take(&jobs, &first, at(2)).unwrap();
        held.renew(&jobs, &first, at(50));

        assert!(held.take(&jobs, &of(&[(2, Reject)]), at(30)).is_err());
        held.forget_expired(at(30));
        assert_eq!(held.count(), 1);
        held.add(&jobs, Origin { leader: NodeId(2), id }, [(Offset(7), at(60))].into());
        assert!(held.take(&jobs, &of(&[(1, Accept)]), at(31)).is_err(), "its leader is gone");
    }

    #[test]
    fn neighbours_with_the_same_acknowledgement_share_a_batch() {
        let all = batches(&of(&[(0, Accept), (1, Accept), (2, Reject), (4, Reject), (5, Reject)]));
        let all: Vec<_> = all
            .iter()
            .map(|it| (it.first_offset, it.last_offset, it.acknowledge_types[0]))
            .collect();
        assert_eq!(all, [(0, 1, 1), (2, 2, 3), (4, 5, 3)]);
    }
}
