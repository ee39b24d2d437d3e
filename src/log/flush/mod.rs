//! Makes appended records durable: fdatasync of the dirty segments, shared by all callers that
//! wait.
//!
//! - `checkpoint`: stores in the catalog what is durable; `budget`: which logs it syncs
//! - `timed`: starts the syncs that `flush.ms` makes due, by `flush_timers`; `progress`: the syncs of a log

pub(crate) mod budget;
pub(crate) mod checkpoint;
pub(crate) mod flush_timers;
pub(crate) mod progress;
pub(crate) mod timed;

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use crate::error::StorageError;
use crate::partition_log::{Log, Writer};
use crate::segment::{Segment, SegmentPoint};
use ottla_storage::OffloadError;
use ottla_topic_config::TopicConfig;
use ottla_types::Offset;

/// Interval between two checkpoints of a directory. Each takes the logs that are due.
pub const CHECKPOINT_INTERVAL: Duration = Duration::from_millis(500);
/// A timer takes memory until it is due, also for a log that is deleted.
const LONGEST_TIMER: Duration = Duration::from_secs(3_600);
/// After this many syncs of one log in a row, other jobs get their turn on the thread.
const FLUSHES_AT_A_TIME: usize = 8;
/// The pause before a sync that lacked a file descriptor is tried again.
const SHORTAGE_PAUSE: Duration = Duration::from_millis(50);

/// The scope of a sync, noted under the writer's lock.
#[derive(Debug)]
pub(crate) struct SyncPlan {
    pub(crate) log_end: Offset,
    pub(crate) cuts: u64,
    pub(crate) segments: Vec<SegmentPoint>,
    /// The count of name changes in the log's directory.
    names: u64,
}

/// Syncs that were handed over to another thread.
struct Handed {
    log: Arc<Log>,
    is_done: bool,
}

impl Handed {
    fn run(mut self) {
        self.log.run_flushes();
        self.is_done = true;
    }
}

impl Drop for Handed {
    /// Wakes all waiting callers if the syncs were dropped without being run, or did not finish.
    fn drop(&mut self) {
        if !self.is_done {
            let flushes = &self.log.flushes;
            flushes.is_stopped.store(true, Ordering::Release);
            flushes.is_running.store(false, Ordering::Release);
            flushes.ended.notify_waiters();
        }
    }
}

impl Log {
    /// Makes everything appended so far durable, off the async workers, and returns the flushed
    /// offset. Callers that come while a sync runs share the next one.
    pub async fn flush(self: &Arc<Self>) -> Result<Offset, StorageError> {
        let wanted = self.log_end_offset();
        loop {
            let ended = self.flushes.ended.notified();
            tokio::pin!(ended);
            ended.as_mut().enable();
            self.check_poison()?;
            // Records that were cut off meanwhile need no sync.
            if self.flushed_offset() >= wanted.min(self.log_end_offset()) {
                return Ok(self.flushed_offset());
            }
            if self.flushes.is_stopped.load(Ordering::Acquire) {
                return Err(OffloadError::Stopped.into());
            }
            self.start_flush(wanted);
            ended.await;
            if self.flushes.has_failed.load(Ordering::Acquire) && !self.is_poisoned() {
                tokio::time::sleep(SHORTAGE_PAUSE).await;
            }
        }
    }

    /// Requests a sync of everything below `wanted`, by the running job or by a thread of the
    /// offload.
    pub(crate) fn start_flush(&self, wanted: Offset) {
        self.flushes.wanted.fetch_max(wanted.0, Ordering::AcqRel);
        if self.flushes.is_running.swap(true, Ordering::AcqRel) {
            // The running job checks `wanted` again after it has cleared `is_running`.
            return;
        }
        let Some(log) = self.me.upgrade() else { return };
        let handed = Handed { log, is_done: false };
        self.shared.offload.run(Box::new(move || handed.run()));
    }

    fn run_flushes(&self) {
        for _ in 0..FLUSHES_AT_A_TIME {
            // A failure poisons the log, which the waiting callers then see.
            let failed = self.flush_blocking().is_err();
            self.flushes.has_failed.store(failed, Ordering::Release);
            self.flushes.is_running.swap(false, Ordering::AcqRel);
            self.flushes.ended.notify_waiters();
            let wanted = Offset(self.flushes.wanted.load(Ordering::Acquire));
            let is_done = self.flushed_offset() >= wanted.min(self.log_end_offset());
            if failed || is_done || self.flushes.is_running.swap(true, Ordering::AcqRel) {
                return;
            }
        }
        // Other jobs wait for this thread too.
        self.flushes.is_running.store(false, Ordering::Release);
        self.start_flush(self.log_end_offset());
    }

    /// After an append: starts a sync if `flush.messages` requires it; otherwise ensures that one
    /// starts before `flush.ms` is over. Independently of this, the checkpoint syncs everything at
    /// its own pace.
    pub(crate) fn flush_where_due(&self, config: &TopicConfig, log_end: Offset) {
        let unsynced = u64::try_from(log_end.since(self.flushed_offset())).unwrap_or(0);
        if config.flush_messages.is_some_and(|messages| unsynced >= messages) {
            self.start_flush(log_end);
        } else if let Some(interval) = config.flush_interval
            && !self.flushes.is_timed.swap(true, Ordering::AcqRel)
        {
            let due = self.shared.clock.monotonic().plus(interval.min(LONGEST_TIMER));
            self.shared.flush_timers.add(due, Weak::clone(&self.me));
        }
    }

    /// As [`Log::flush`], on the caller's thread.
    pub fn flush_blocking(&self) -> Result<Offset, StorageError> {
        loop {
            self.check_poison()?;
            let plan = self.plan_sync();
            self.sync(&plan)?;
            if self.publish_flushed(&plan) {
                return Ok(self.flushed_offset());
            }
        }
    }

    pub(crate) fn plan_sync(&self) -> SyncPlan {
        self.plan_sync_with(&self.writer.lock())
    }

    /// Returns the scope of a sync that begins now. `_writer` keeps others from writing.
    pub(crate) fn plan_sync_with(&self, _writer: &Writer) -> SyncPlan {
        let due = |segment: &&Arc<Segment>| segment.is_dirty() || segment.is_unstored();
        SyncPlan {
            log_end: self.log_end_offset(),
            cuts: self.cuts.load(Ordering::Acquire),
            segments: self.segments.load().iter().filter(due).map(Segment::point).collect(),
            names: self.names.changes.load(Ordering::Acquire),
        }
    }

    /// Syncs the files in `plan`. A failure poisons the log, since it is unknown what is on the
    /// device.
    pub(crate) fn sync(&self, plan: &SyncPlan) -> Result<(), StorageError> {
        for point in plan.segments.iter().filter(|point| point.segment.is_dirty()) {
            let begun = self.shared.clock.monotonic();
            self.sync_segment(&point.segment)?;
            self.shared.syncs.record(self.shared.clock.monotonic().since(begun));
        }
        if self.names.synced.load(Ordering::Acquire) < plan.names {
            let changes = self.names.changes.load(Ordering::Acquire);
            self.sync_directory()?;
            self.names.synced.fetch_max(changes, Ordering::AcqRel);
        }
        // After another thread's sync has failed, this one proves nothing.
        self.check_poison()
    }

    /// Syncs one of the log's own segments. A failure poisons the log: no later sync can make up for it.
    pub(crate) fn sync_segment(&self, segment: &Segment) -> Result<(), StorageError> {
        segment.sync().map_err(|error| self.poison_unless_short(error))
    }

    /// Syncs the log's folder. A failure poisons the log: it affects the names of all its files.
    pub(crate) fn sync_directory(&self) -> Result<(), StorageError> {
        let synced = self.shared.disk.sync_dir(&self.path);
        synced
            .map_err(|error| self.poison_unless_short(StorageError::io("sync", &self.path)(error)))
    }

    /// Publishes the flushed offset. Returns false if the log was cut meanwhile.
    pub(crate) fn publish_flushed(&self, plan: &SyncPlan) -> bool {
        let _writer = self.writer.lock();
        let valid = self.cuts.load(Ordering::Acquire) == plan.cuts;
        if valid {
            self.ends.flushed.fetch_max(plan.log_end.0, Ordering::AcqRel);
        }
        valid
    }

    fn check_poison(&self) -> Result<(), StorageError> {
        if self.is_poisoned() {
            ottla_types::reached!("log: a flush fails as the log is poisoned");
            let reason = self.poison.lock().clone().unwrap_or_default();
            return Err(StorageError::Poisoned(reason));
        }
        Ok(())
    }
}
