//! For those who read a whole compacted log: a move between directories, or a coordinator's load. If they read a record, and
//! its tombstone is removed before they get there, they bring the deleted key back.

use std::sync::atomic::Ordering;

use crate::known::removed::RemovedTombstones;
use crate::partition_log::Log;
use ottla_topic_config::TopicConfig;

/// No compaction pass begins or goes on until this is dropped.
#[derive(Debug)]
pub struct CompactionPause<'a> {
    log: &'a Log,
    removed: RemovedTombstones,
}

impl CompactionPause<'_> {
    /// True if tombstones may have been removed all the same: by a repair, or by a pass that was just replacing segments.
    pub fn was_rewritten(&self) -> bool {
        self.log.removed_tombstones() != self.removed
    }
}

impl Drop for CompactionPause<'_> {
    fn drop(&mut self) {
        self.log.compaction_pauses.fetch_sub(1, Ordering::AcqRel);
    }
}

impl Log {
    pub fn pause_compaction(&self) -> CompactionPause<'_> {
        self.compaction_pauses.fetch_add(1, Ordering::AcqRel);
        CompactionPause { log: self, removed: self.removed_tombstones() }
    }

    /// Returns why a pass that began with the settings `began` must not go on, if it must not.
    pub(crate) fn check_may_compact(&self, began: &TopicConfig) -> Result<(), &'static str> {
        // An operator who takes a mistake back must not lose what the pass has yet to remove.
        let config = self.config();
        if !config.cleanup_compact
            || config.min_compaction_lag > began.min_compaction_lag
            || config.delete_retention > began.delete_retention
        {
            return Err("the topic's settings now keep more records");
        }
        // A repair may be half done, and a changed offset or epoch passes the checksum.
        if self.needs_repair() {
            return Err("the log is corrupt, and waits for its repair");
        }
        if self.is_copied.load(Ordering::Acquire) {
            return Err("the log is moving to another directory");
        }
        match self.compaction_pauses.load(Ordering::Acquire) {
            0 => Ok(()),
            _ => Err("the log is being loaded"),
        }
    }
}
