//! The progress of the search for offsets to remove, and the limits of one decision.

use crate::group::ids::GroupId;
use ottla_types::{Monotonic, TimestampMs, TopicId, TopicName, TopicPartition};

/// The most offsets that one decision removes.
const OFFSETS_PER_DECISION: usize = 1_000;
/// The most bytes that their names may take, because a decision is one batch.
const BYTES_PER_DECISION: usize = 256 * 1024;

/// The start of the retention of a group's offsets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::group) enum RetentionFrom {
    /// The commit of each offset.
    Commit,
    /// This time, for all offsets.
    Time(TimestampMs),
    /// The offsets do not expire now.
    Never,
}

/// The progress of the search. It is not durable: a new coordinator starts again.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Sweep {
    /// The start of the current or next search.
    pub(in crate::group) check_due: Monotonic,
    /// The last group that was checked; none if the search has not started.
    pub(super) after: Option<GroupId>,
    /// Deleted topics whose offsets have yet to be removed.
    pub(in crate::group) deleted: Vec<DeletedTopic>,
}

/// The offsets and bytes that one decision may still remove.
#[derive(Debug)]
pub(super) struct Budget {
    offsets: usize,
    bytes: usize,
}

impl Default for Budget {
    fn default() -> Self {
        Self { offsets: OFFSETS_PER_DECISION, bytes: BYTES_PER_DECISION }
    }
}

impl Budget {
    /// Returns true if this decision may remove the offset. The first one is always allowed.
    pub fn take(&mut self, group: &GroupId, partition: &TopicPartition) -> bool {
        let bytes = group.len() + partition.topic.len();
        if self.offsets == 0 || (self.bytes < bytes && self.offsets < OFFSETS_PER_DECISION) {
            return false;
        }
        self.offsets -= 1;
        self.bytes = self.bytes.saturating_sub(bytes);
        true
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::group) struct DeletedTopic {
    pub name: TopicName,
    pub id: TopicId,
}
