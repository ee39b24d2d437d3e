//! The lag of groups, for metrics and tools.

use crate::group::GroupMachine;
use crate::group::ids::GroupId;
use ottla_types::{Offset, TopicPartition};

/// The number of records between a group's committed offset and the end of the partition's readable
/// log, the high watermark. 0 if the group is ahead, as after the log lost its end.
pub fn lag(committed: Offset, log_end: Offset) -> i64 {
    log_end.0.saturating_sub(committed.0).max(0)
}

impl GroupMachine {
    /// The committed offsets that follow the one of `last`, by group, topic and partition. Together
    /// with the ends of the logs, which are not known here, they give the lag: see [`lag`].
    pub fn committed_offsets(
        &self,
        last: Option<&(GroupId, TopicPartition)>,
    ) -> impl Iterator<Item = (&GroupId, &TopicPartition, Offset)> {
        let offsets = self.offsets.after(last);
        offsets.map(|(group, partition, committed)| (group, partition, committed.offset))
    }
}
