//! Remembers the records on which compaction has relied (rule `cuts`). If an election loses them, the values that they had
//! superseded count again. The leader may still have those, and a log that lacks them must not just be truncated.
//!
//! The file of `removed` has this too. It is written before anything is removed or copied.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use crate::error::{StorageError, TruncateError};
use crate::known::basis::CompactionBasis;
use crate::known::producers::Mirrored;
use crate::known::removed::RemovedTombstones;
use crate::partition_log::{Log, Trimming};
use crate::trim::truncate::Gap;
use ottla_storage::offload;
use ottla_types::{LeaderEpoch, Offset};

impl Log {
    /// After a read, this covers the records that were read. It lies beyond the log's end during a copy.
    pub fn compaction_basis(&self) -> CompactionBasis {
        let stored = *self.basis.lock();
        if stored.end > self.log_end_offset() { stored } else { self.basis_at(stored.end) }
    }

    /// The basis that only a leader can confirm, since the records here end before it.
    pub fn unreached_basis(&self) -> Option<CompactionBasis> {
        let stored = *self.basis.lock();
        (stored.end > self.log_end_offset() && !self.is_empty()).then_some(stored)
    }

    /// True if this log has those records, has had them, or is copying them.
    pub fn has_basis(&self, basis: CompactionBasis) -> bool {
        basis.end <= self.log_start_offset()
            || basis == self.compaction_basis()
            || (basis.end <= self.log_end_offset() && basis == self.basis_at(basis.end))
    }

    /// True if records below `offset` may have been removed because of those from there on.
    pub fn is_compacted_beyond(&self, offset: Offset) -> bool {
        let end = match self.basis.lock().end {
            // 0.3.0 leaves no note of a compacted log that it has copied, or of a pass that was interrupted.
            Offset::ZERO if self.config().cleanup_compact => {
                self.active().base_offset().min(self.high_watermark())
            }
            end => end,
        };
        self.local_log_start_offset() < offset && offset < end
    }

    /// Truncates the log below its basis. It serves nothing below `offset` until it is repaired from another replica.
    pub async fn truncate_and_repair(
        self: &Arc<Self>,
        offset: Offset,
    ) -> Result<(), TruncateError> {
        let log = Arc::clone(self);
        let job = move || {
            ottla_types::reached!("log: a compacted log is repaired, as its basis is lost");
            log.demand_repair(offset)?;
            log.truncate(offset, Gap::Kept)?;
            log.shared.report_damage();
            Ok(())
        };
        offload(&*self.shared.offload, job).await.map_err(StorageError::from)?
    }

    fn demand_repair(&self, offset: Offset) -> Result<(), StorageError> {
        let trimming = self.trimming.lock();
        let removed = self.store_removal(&trimming, offset, true)?;
        *self.removed.lock() = removed;
        self.demanded_repairs.fetch_add(1, Ordering::AcqRel);
        self.set_basis(&trimming, self.basis_at(offset))
    }

    pub(crate) fn basis_at(&self, end: Offset) -> CompactionBasis {
        CompactionBasis::at(end, &self.epochs.read())
    }

    /// The basis that has to be stored before records of a log with `theirs` are appended, if it is another one.
    pub(crate) fn basis_to_inherit(&self, theirs: CompactionBasis) -> Option<CompactionBasis> {
        let (ours, log_end) = (*self.basis.lock(), self.log_end_offset());
        // What the records of an emptied log relied on no longer matters.
        let is_stale = ours.end > log_end && ours != theirs && self.is_empty();
        (is_stale || theirs.end > ours.end.max(log_end)).then_some(theirs)
    }

    /// Blocks if the basis changes.
    pub(crate) fn inherit_basis(&self, theirs: CompactionBasis) -> Result<(), StorageError> {
        let trimming = self.trimming.lock();
        self.basis_to_inherit(theirs).map_or(Ok(()), |basis| self.set_basis(&trimming, basis))
    }

    /// For the leader of `epoch`: what it lacks is lost with its election. Blocks if the log ends before its basis.
    ///
    /// Other replicas may have those values. So a last batch of `epoch` stands for their tombstones, which count as removed
    /// at once: whoever lacks that batch copies the log again, and so does whoever loses it.
    pub(crate) fn give_up_unreached_basis(&self, epoch: LeaderEpoch) -> Result<(), StorageError> {
        let log_end = self.log_end_offset();
        // With a later epoch in the log, nothing is written in this one.
        if self.basis.lock().end <= log_end || self.latest_epoch() != Some(epoch) {
            return Ok(());
        }
        // Followers of an empty log keep nothing. A mixed or corrupt one will get a follower's values.
        let marked_end = if self.is_empty() || self.removed_tombstones().is_mixed {
            None
        } else if self.mirrored() == Some(Mirrored::All) {
            // Its offsets are its source's, so it has none to spare for an empty batch.
            self.restamp_last_batch(epoch)?.then_some(log_end)
        } else {
            Some(log_end.plus(1))
        };
        let trimming = self.trimming.lock();
        let Some(end) = marked_end else {
            return self.set_basis(&trimming, self.basis_at(log_end));
        };
        ottla_types::reached!("log: half a copy of a compacted log leads");
        tracing::warn!(
            log = %self.topic_partition,
            "this replica leads with a part of a compacted log, up to offset {end}. Keys whose last values came later \
             may be missing altogether"
        );
        let id = self.shared.random.bits().cast_signed();
        let removed = RemovedTombstones { end, id, lost_end: end, ..self.removed_tombstones() };
        let basis = CompactionBasis { end, epoch };
        // In this order, a crash leaves a log that has the batch or still ends before its basis.
        self.store_removed(&trimming, removed, basis)?;
        *self.removed.lock() = removed;
        *self.basis.lock() = basis;
        self.fill_up_to(end, epoch)
    }

    pub(crate) fn raise_basis(
        &self,
        trimming: &Trimming,
        basis: CompactionBasis,
    ) -> Result<(), StorageError> {
        let is_higher = basis.end > self.basis.lock().end;
        if is_higher { self.set_basis(trimming, basis) } else { Ok(()) }
    }

    fn set_basis(&self, trimming: &Trimming, basis: CompactionBasis) -> Result<(), StorageError> {
        self.store_removed(trimming, self.removed_tombstones(), basis)?;
        *self.basis.lock() = basis;
        Ok(())
    }
}
