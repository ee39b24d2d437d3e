//! A partition that is fetched from a leader. It passes between its target and the session lane.

use std::sync::Arc;
use std::time::Duration;

use crate::partition::Partition;
use ottla_types::Monotonic;

/// A partition that has only fetched and appended for this long belongs in the session.
const SETTLED_AFTER: Duration = Duration::from_secs(1);
/// A partition without new records for this long is quiet.
pub(super) const QUIET_AFTER: Duration = Duration::from_secs(1);
/// The longest that a partition waits to join the session, once: if it is quiet, and if producers may wait for it.
const JOINING_WAIT: (Duration, Duration) = (Duration::from_millis(20), Duration::from_millis(3));

pub(super) struct Member {
    pub(super) partition: Arc<Partition>,
    /// The time when it last had new records, or was added.
    pub(super) active_at: Monotonic,
    /// The time when it was added, or last did more than fetch and append.
    pub(super) unsettled_at: Monotonic,
    /// True if there is still much to fetch.
    pub(super) catches_up: bool,
}

impl Member {
    pub(super) fn new(partition: Arc<Partition>, now: Monotonic) -> Self {
        Self { catches_up: !partition.is_in_sync(), partition, active_at: now, unsettled_at: now }
    }

    /// True if it belongs in the session. The leader may not know a new topic yet, or have deleted one whose fetch has
    /// failed: its id would end the session of all partitions. No producer shall wait behind the backlog of a replica that
    /// is not in sync.
    pub(super) fn is_settled(&self, now: Monotonic) -> bool {
        now.since(self.unsettled_at) >= SETTLED_AFTER
            && self.partition.is_in_sync()
            && !self.partition.has_fetch_failed()
    }

    pub(super) fn joining_wait(&self, now: Monotonic) -> Duration {
        let (if_quiet, if_active) = JOINING_WAIT;
        if now.since(self.active_at) >= QUIET_AFTER { if_quiet } else { if_active }
    }
}
