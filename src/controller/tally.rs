//! Counts the changes of leaders and ISRs by cause. Only the active controller counts them, as it
//! decides them.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

use ottla_metadata::{Cause, Image, MetadataRecord};
use ottla_types::NodeId;

/// The names of the causes in metrics, by the numbers under which causes are stored.
const CAUSES: [&str; 21] = [
    "created",
    "snapshot",
    "broker_registered",
    "broker_unfenced",
    "session_expired",
    "process_died",
    "controlled_shutdown",
    "unclean_shutdown",
    "directory_offline",
    "broker_unregistered",
    "reported_by_leader",
    "preferred_leader",
    "requested",
    "unclean_election",
    "unclean_recovery",
    "config_changed",
    "directory_assigned",
    "disk_full",
    "reassigned",
    "balanced",
    "healed",
];

/// A kind of change to a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Turn {
    /// Another replica leads, or one leads again.
    Elected,
    /// A replica has left the ISR.
    IsrShrank,
    /// A replica has joined the ISR.
    IsrExpanded,
}

/// The changes in an entry that is not committed yet.
#[derive(Debug, Default)]
pub struct Turns(BTreeMap<(Turn, usize), u64>);

impl Turns {
    /// Adds the changes that `record` makes to `image`.
    pub fn note(&mut self, image: &Image, record: &MetadataRecord) {
        let MetadataRecord::Partition { topic_id, partition, state, cause } = record else {
            return;
        };
        let topic = image.topic_by_id(*topic_id);
        let Some(before) = topic.and_then(|topic| topic.partition(*partition)) else { return };
        let left = before.isr.iter().any(|node| !state.in_isr(*node));
        let joined = state.isr.iter().any(|node| !before.in_isr(*node));
        let elected = state.leader.is_some() && state.leader != before.leader;
        for (turn, is_so) in
            [(Turn::Elected, elected), (Turn::IsrShrank, left), (Turn::IsrExpanded, joined)]
        {
            if is_so {
                *self.0.entry((turn, place_of(*cause))).or_default() += 1;
            }
        }
    }

    /// Adds the counts of `others`.
    pub fn absorb(&mut self, others: Turns) {
        for (key, times) in others.0 {
            *self.0.entry(key).or_default() += times;
        }
    }
}

fn place_of(cause: Cause) -> usize {
    usize::try_from(cause.to_parts().0).unwrap_or_default()
}

/// The changes that this node has decided since it started.
#[derive(Debug, Default)]
pub struct Tally {
    counts: [[AtomicU64; CAUSES.len()]; 3],
}

impl Tally {
    /// Adds the changes of a committed entry.
    pub fn add(&self, turns: &Turns) {
        for ((turn, cause), times) in &turns.0 {
            if let Some(count) = self.counts[*turn as usize].get(*cause) {
                count.fetch_add(*times, Ordering::Relaxed);
            }
        }
    }

    /// Returns how often a replica was elected that may lack acknowledged records.
    pub fn unclean_elections(&self) -> u64 {
        let causes = [Cause::UncleanElection(NodeId::NONE), Cause::UncleanRecovery(NodeId::NONE)];
        let elections = &self.counts[Turn::Elected as usize];
        causes.iter().map(|cause| elections[place_of(*cause)].load(Ordering::Relaxed)).sum()
    }

    /// Returns how often that happened, by cause.
    pub fn of(&self, turn: Turn) -> impl Iterator<Item = (&'static str, u64)> {
        let counts = self.counts[turn as usize].iter().map(|count| count.load(Ordering::Relaxed));
        CAUSES.into_iter().zip(counts)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use std::sync::Arc;

    use uuid::Uuid;

    use super::*;
    use ottla_metadata::{LeaderRecoveryState, Partition};
    use ottla_types::{DirectoryId, LeaderEpoch, PartitionEpoch, PartitionId, TopicId, TopicName};

    #[test]
    fn every_cause_has_a_name() {
        let known = (0..).take_while(|code| Cause::from_parts(*code, NodeId(1)).is_some());
        assert_eq!(known.count(), CAUSES.len());
    }

    fn partition(epoch: i32, leader: Option<i32>, isr: &[i32], cause: Cause) -> MetadataRecord {
        let state = Arc::new(Partition {
            replicas: vec![NodeId(1), NodeId(2)],
            directories: vec![DirectoryId(Uuid::nil()); 2],
            isr: isr.iter().copied().map(NodeId).collect(),
            elr: Vec::new(),
            last_known_elr: Vec::new(),
            leader: leader.map(NodeId),
            leader_epoch: LeaderEpoch(epoch),
            partition_epoch: PartitionEpoch(epoch),
            recovery: LeaderRecoveryState::Recovered,
            adding: Vec::new(),
            removing: Vec::new(),
        });
        let (topic_id, partition) = (TopicId(Uuid::from_u128(1)), PartitionId(0));
        MetadataRecord::Partition { topic_id, partition, state, cause }
    }

    #[test]
    fn elections_and_isr_changes_are_counted_by_cause() {
        let topic_id = TopicId(Uuid::from_u128(1));
        let died = Cause::ProcessDied(NodeId(1));
        let records = [
            MetadataRecord::Topic { name: TopicName::new("t"), topic_id },
            partition(0, Some(1), &[1, 2], Cause::Created),
            partition(1, Some(2), &[2], died),
            partition(2, None, &[2], Cause::SessionExpired(NodeId(2))),
            partition(3, Some(2), &[2], Cause::Unfenced(NodeId(2))),
            partition(4, Some(2), &[2, 1], Cause::IsrReported(NodeId(2))),
        ];
        let (mut image, tally) = (Image::default(), Tally::default());
        for record in &records {
            let mut turns = Turns::default();
            turns.note(&image, record);
            image.apply(record).unwrap();
            tally.add(&turns);
        }
        for (turn, expected) in [
            (Turn::Elected, vec![("broker_unfenced", 1), ("process_died", 1)]),
            (Turn::IsrShrank, vec![("process_died", 1)]),
            (Turn::IsrExpanded, vec![("reported_by_leader", 1)]),
        ] {
            let counted: Vec<_> = tally.of(turn).filter(|(_, times)| *times > 0).collect();
            assert_eq!(counted, expected, "{turn:?}");
        }
    }
}
