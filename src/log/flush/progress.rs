//! The running syncs of a log, and the changes that wait for one.

use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};

use parking_lot::Mutex;
use tokio::sync::Notify;

use ottla_types::Monotonic;

/// Tracks which name changes in a log's directory are on the device. They are counted, so that two
/// concurrent syncs do not rely on each other, and the next sync makes up for one that could not
/// start.
#[derive(Debug)]
pub(crate) struct NameSyncs {
    pub(super) changes: AtomicU64,
    pub(super) synced: AtomicU64,
}

impl Default for NameSyncs {
    /// A killed run may have left names that are not on the device yet.
    fn default() -> Self {
        Self { changes: AtomicU64::new(1), synced: AtomicU64::new(0) }
    }
}

impl NameSyncs {
    /// Notes that segment files were created or removed.
    pub(crate) fn note_change(&self) {
        self.changes.fetch_add(1, Ordering::AcqRel);
    }
}

/// The running and requested syncs of a log.
#[derive(Debug, Default)]
pub(crate) struct Flushes {
    /// True while somebody syncs, or is about to.
    pub(super) is_running: AtomicBool,
    /// The offset up to which a sync is requested.
    pub(super) wanted: AtomicI64,
    /// Notified when a sync has ended, successfully or not.
    pub(super) ended: Notify,
    /// True if the last sync failed. Unless that poisoned the log, it lacked a file descriptor.
    pub(super) has_failed: AtomicBool,
    /// True once nothing runs any more that could sync.
    pub(super) is_stopped: AtomicBool,
    /// True while `flush.ms` is running for unsynced records.
    pub(crate) is_timed: AtomicBool,
    /// The time of the first checkpoint that has left this log's records for later.
    pub(super) waits_since: Mutex<Option<Monotonic>>,
}
