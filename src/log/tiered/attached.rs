//! What the broker tells an open log about remote storage. None of it is stored.

use std::sync::Arc;

use crate::partition_log::Log;
use crate::tiered::reads::RemoteReads;
use ottla_types::{LeaderEpoch, Offset};

impl Log {
    /// The offset below which remote storage is known to have this log's records; `None` while that is unknown. Local
    /// retention removes nothing beyond it.
    pub fn tiered_end(&self) -> Option<Offset> {
        self.attached.load().lock().tiered_end
    }

    /// The part of the tiered end whose objects this broker has just seen in its store. Local retention stops there.
    pub(crate) fn seen_end(&self) -> Option<Offset> {
        let attached = self.attached.load();
        let attached = attached.lock();
        attached.tiered_end.min(attached.seen_end)
    }

    /// Sets the tiered end, at most to the log's end. It may go down. A log without tiering has none. The caller
    /// has just seen all objects below it.
    pub fn set_tiered_end(&self, end: Option<Offset>) {
        self.set_tiered_ends(end, end);
    }

    /// Does the same for a caller that has seen only the objects below `seen_end`.
    pub fn set_tiered_ends(&self, end: Option<Offset>, seen_end: Option<Offset>) {
        let attached = self.attached.load();
        let mut attached = attached.lock();
        // A cut, or a switch to no tiering, takes this lock after it has changed what is read here.
        let end = end.filter(|_| self.config.load().remote.is_enabled);
        attached.tiered_end = end.map(|end| end.min(self.log_end_offset()));
        attached.seen_end = seen_end;
    }

    /// Forgets a tiered end beyond the log's new end: other records will be written there.
    pub(crate) fn cut_tiered_end(&self, log_end: Offset) {
        self.attached.load().lock().tiered_end.take_if(|end| *end > log_end);
    }

    /// The source of the records below the local log start; only a leader has one.
    pub fn remote_reads(&self) -> Option<Arc<dyn RemoteReads>> {
        self.attached.load().lock().reads.clone()
    }

    pub fn set_remote_reads(&self, reads: Option<Arc<dyn RemoteReads>>) {
        let before = std::mem::replace(&mut self.attached.load().lock().reads, reads);
        // Not under the lock, which is a leaf.
        drop(before);
    }

    /// All leader epochs with their start offsets, oldest first. They reach back to the log start, as far as they are known.
    pub fn epoch_starts(&self) -> Vec<(LeaderEpoch, Offset)> {
        self.epochs.read().entries().iter().map(|it| (it.epoch, it.start_offset)).collect()
    }
}
