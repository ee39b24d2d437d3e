//! Remembers that an empty log stands in for one whose folder is gone. Somebody may only have moved that folder, so
//! the new log must not pass for a partition without records.

use super::LogDirectory;
use crate::known::incidents::IncidentKind;
use crate::partition_log::Log;
use ottla_types::{Offset, TopicIdPartition};

const REASON: &str = "the folder of the log was gone";

impl LogDirectory {
    /// Marks the new `log` if this directory had its predecessor, and missed its folder at the start.
    pub fn mark_if_gone(&self, log: &Log) {
        let (topic_id, partition) = (log.topic_id(), log.topic_partition().partition);
        if self.shared.gone.lock().remove(&TopicIdPartition { topic_id, partition }) {
            log.note_incident(IncidentKind::Lost, Offset::ZERO, Offset::ZERO, 0, REASON);
        }
    }
}

impl Log {
    /// True if this log was made because its predecessor's folder was gone, and has had no record since.
    pub fn is_stand_in(&self) -> bool {
        self.log_end_offset() == Offset::ZERO
            && self.incidents().iter().any(|incident| incident.reason == REASON)
    }
}
