//! What the leader of a partition and the share coordinator both know about a share partition: one
//! partition, as one share group reads it (KIP-932).

use std::fmt;
use std::sync::Arc;

use crate::ids::{LeaderEpoch, Offset, PartitionId, TopicId};
use crate::sleepers::{SleeperWrite, StoredSleepers};

/// Names a share partition.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SharePartitionKey {
    pub group: Arc<str>,
    pub topic_id: TopicId,
    pub partition: PartitionId,
}

impl SharePartitionKey {
    /// Reads `group:topicId:partition`. A group's id may have colons itself, so this reads from the end.
    pub fn parse(text: &str) -> Option<SharePartitionKey> {
        let mut parts = text.rsplitn(3, ':');
        let partition = parts.next()?.parse().ok().filter(|index| *index >= 0)?;
        let topic_id = parts.next()?.parse().ok()?;
        let group = parts.next().filter(|group| !group.trim().is_empty())?;
        Some(SharePartitionKey { group: group.into(), topic_id, partition: PartitionId(partition) })
    }
}

/// The key of FindCoordinator, whose hash chooses the partition of `__share_group_state`.
impl fmt::Display for SharePartitionKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}:{}", self.group, self.topic_id, self.partition)
    }
}

/// The version of a share partition's state. It rises when the group's offsets are reset.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct StateEpoch(pub i32);

/// The stored state of a record, with Kafka's numbers. Kafka's 1, acquired, is never stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum DeliveryState {
    Available = 0,
    Acknowledged = 2,
    /// It is not delivered again, and its dead letter has yet to be written.
    Archiving = 3,
    Archived = 4,
}

impl DeliveryState {
    pub fn from_code(code: i8) -> Option<DeliveryState> {
        [Self::Available, Self::Acknowledged, Self::Archiving, Self::Archived]
            .into_iter()
            .find(|state| state.code() == code)
    }

    pub fn code(self) -> i8 {
        self as i8
    }

    /// True if nothing more happens to the record.
    pub fn is_complete(self) -> bool {
        matches!(self, Self::Acknowledged | Self::Archived)
    }
}

/// Records that have the same state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StateBatch {
    pub first_offset: Offset,
    /// Inclusive.
    pub last_offset: Offset,
    pub state: DeliveryState,
    pub delivery_count: i16,
}

/// The durable state of a share partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredShareState {
    pub state_epoch: StateEpoch,
    /// Everything before it is complete. None until the partition's leader has chosen where to begin.
    pub start_offset: Option<Offset>,
    /// In the order of their offsets, without overlaps. What they leave out was never delivered.
    pub batches: Vec<StateBatch>,
    pub sleepers: StoredSleepers,
}

/// A change of the durable state, by the partition's leader.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShareStateWrite {
    pub state_epoch: StateEpoch,
    pub leader_epoch: LeaderEpoch,
    pub start_offset: Offset,
    /// The number of complete offsets from the start offset on, for the lag (KIP-1226).
    pub delivery_complete_count: i32,
    /// Only those that have changed. There may be none.
    pub batches: Vec<StateBatch>,
    /// None if no sleeper has changed.
    pub sleepers: Option<Box<SleeperWrite>>,
}

/// The headers of a dead letter (KIP-1191). Their values are text.
pub mod dead_letter {
    /// What all their names begin with.
    pub const PREFIX: &str = "__dlq.errors.";
    pub const TOPIC: &str = "__dlq.errors.topic";
    pub const PARTITION: &str = "__dlq.errors.partition";
    pub const OFFSET: &str = "__dlq.errors.offset";
    pub const GROUP: &str = "__dlq.errors.group";
    pub const DELIVERY_COUNT: &str = "__dlq.errors.delivery.count";
    pub const MESSAGE: &str = "__dlq.errors.message";
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn coordinator_key_keeps_colons_in_the_group_id() {
        let topic_id = TopicId(uuid::Uuid::from_u128(77));
        for group in ["orders", "a:b", ":", "team:1:"] {
            let key =
                SharePartitionKey { group: group.into(), topic_id, partition: PartitionId(3) };
            assert_eq!(SharePartitionKey::parse(&key.to_string()), Some(key));
        }
        for wrong in ["", "orders", "orders:3", "orders:no-id:3", ":AAAAAAAAAAAAAAAAAAAATQ:3"] {
            assert_eq!(SharePartitionKey::parse(wrong), None, "{wrong}");
        }
    }
}
