//! Remembers that a log lacks tombstones or transaction markers (rule `tombstones`). Whoever has copied a record, and then
//! misses its tombstone, brings a deleted key back. Whoever misses a marker can commit aborted records.
//!
//! A file in the log's folder has this, so that it outlives the catalog. It is written before anything is removed or copied.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use crate::error::{MendError, StorageError, TruncateError};
use crate::known::basis::CompactionBasis;
use crate::known::removed::RemovedTombstones;
use crate::partition_log::{DirectoryShared, Log, Trimming};
use crate::stored::format::{from_checked_bytes, to_checked_bytes};
use ottla_protocol::own::compaction_basis::Basis;
use ottla_protocol::own::removed_tombstones::Removed;
use ottla_storage::offload;
use ottla_types::Offset;

pub(crate) const REMOVED_FILE: &str = "tombstones.removed";

ottla_protocol::message! {
    /// The content of the file.
    pub message RemovedFile (flexible 0) {
        removed: Removed [0..];
        is_mixed: bool [0..];
        basis: Basis [0.., tag 0];
    }
}

impl RemovedTombstones {
    /// Reads the file in `folder`. None if it is damaged.
    pub(crate) fn read(
        shared: &DirectoryShared,
        folder: &Path,
    ) -> Result<Option<(Self, CompactionBasis)>, StorageError> {
        let path = folder.join(REMOVED_FILE);
        let content = shared.disk.read(&path).map_err(StorageError::io("read", &path))?;
        let file = from_checked_bytes::<RemovedFile>(&content);
        if file.is_none() {
            tracing::warn!(path = %path.display(), "the file is corrupt: any committed tombstone counts as removed");
        }
        Ok(file.map(|RemovedFile { removed, is_mixed, basis }| {
            (Self { is_mixed, ..Self::from_field(&removed) }, CompactionBasis::from_field(&basis))
        }))
    }
}

/// What a log that is opened lacks, and its basis. `file` is `Some(None)` if it is damaged. Without a valid one, as after
/// Kafka or 0.3.0, the catalog's offsets stand in for it.
pub(crate) fn recovered(
    shared: &DirectoryShared,
    file: Option<Option<(RemovedTombstones, CompactionBasis)>>,
    compacted: Option<Offset>,
    high_watermark: Offset,
    basis_at: impl Fn(Offset) -> CompactionBasis,
) -> (RemovedTombstones, CompactionBasis) {
    // The id is the same after each start.
    let id = shared.id.0.as_u64_pair().1.cast_signed();
    let assumed = |end| RemovedTombstones { end, id, ..RemovedTombstones::default() };
    let (removed, basis) = match file {
        Some(Some(stored)) => stored,
        Some(None) => (assumed(high_watermark), basis_at(high_watermark)),
        None => (compacted.map(assumed).unwrap_or_default(), CompactionBasis::default()),
    };
    // 0.3.0 may have compacted the log since the file was written.
    (removed, compacted.map(basis_at).filter(|it| it.end > basis.end).unwrap_or(basis))
}

impl Log {
    /// If this is the same before and after a read, it describes the records that were read.
    pub fn removed_tombstones(&self) -> RemovedTombstones {
        *self.removed.lock()
    }

    /// Counts the calls of [`Log::truncate_and_repair`].
    pub fn demanded_repairs(&self) -> u64 {
        self.demanded_repairs.load(Ordering::Acquire)
    }

    /// Notes that a repair has replaced all compacted segments by those of one other replica. It began when `demanded` was
    /// the count of demanded repairs. Blocks.
    pub fn end_repair_blocking(&self, demanded: u64) -> Result<(), MendError> {
        let trimming = self.trimming.lock();
        if demanded != self.demanded_repairs() {
            return Err(MendError::NotYet("the log was truncated meanwhile"));
        }
        let removed = RemovedTombstones { is_mixed: false, ..self.removed_tombstones() };
        Ok(self.set_removed(&trimming, removed)?)
    }

    /// True if records of a log that lacks `theirs`, and has `basis`, can be appended. Otherwise [`Log::prepare_to_copy`]
    /// comes first.
    pub fn may_copy(&self, theirs: RemovedTombstones, basis: CompactionBasis) -> bool {
        self.gets_all_tombstones(theirs) && self.basis_to_inherit(basis).is_none()
    }

    fn gets_all_tombstones(&self, theirs: RemovedTombstones) -> bool {
        let ours = self.removed_tombstones();
        ours == theirs || ours.end.max(theirs.end) <= self.log_end_offset()
    }

    /// Makes [`Log::may_copy`] true, durably. If this log may need a tombstone that the other lacks, it begins anew at `start`.
    pub async fn prepare_to_copy(
        self: &Arc<Self>,
        theirs: RemovedTombstones,
        basis: CompactionBasis,
        start: Offset,
    ) -> Result<(), TruncateError> {
        let log = Arc::clone(self);
        let job = move || {
            log.prepare_to_copy_blocking(theirs, start)?;
            Ok(log.inherit_basis(basis)?)
        };
        offload(&*self.shared.offload, job).await.map_err(StorageError::from)?
    }

    pub(crate) fn prepare_to_copy_blocking(
        &self,
        theirs: RemovedTombstones,
        start: Offset,
    ) -> Result<(), TruncateError> {
        if self.gets_all_tombstones(theirs) {
            return Ok(());
        }
        if theirs.end <= self.log_end_offset() {
            return Ok(self.end_copy()?);
        }
        if self.size_bytes() > 0 || !self.open_transactions().is_empty() {
            ottla_types::reached!("log: a follower that would miss tombstones begins anew");
            let (log, end) = (&self.topic_partition, self.log_end_offset());
            match end < theirs.lost_end {
                true => tracing::warn!(
                    %log,
                    "an election has lost values of this compacted log below offset {}. So this replica copies the whole log \
                     again. The files that it sets aside stay, and may have the only copy of those values",
                    theirs.lost_end
                ),
                false => tracing::warn!(
                    %log,
                    "this replica ends at offset {end}, and its leader may have compacted tombstones away up to {}. So it \
                     copies the whole log again, and then deletes what it has set aside",
                    theirs.end
                ),
            }
            self.keep_outdated(end)?;
            self.begin_anew_because(
                start.max(self.log_start_offset()),
                "the leader has compacted tombstones away",
            )?;
        }
        Ok(self.set_removed(&self.trimming.lock(), theirs)?)
    }

    /// The end of what is known to be compacted, here or where it was copied from.
    pub fn compacted_end(&self) -> Offset {
        self.compacted_to().max(self.removed_tombstones().end)
    }

    /// Notes that no tombstone will be missing from the log's end on. Blocks if a copy was unfinished.
    pub(crate) fn end_copy(&self) -> Result<(), StorageError> {
        if self.removed_tombstones().end <= self.log_end_offset() {
            return Ok(());
        }
        ottla_types::reached!("log: a copy of a compacted log goes on from another source");
        let trimming = self.trimming.lock();
        let ours = self.removed_tombstones();
        self.set_removed(&trimming, RemovedTombstones { end: self.log_end_offset(), ..ours })
    }

    /// Stores that more is about to be removed below `end`. The caller publishes the result together with the segments.
    pub(crate) fn store_removal(
        &self,
        trimming: &Trimming,
        end: Offset,
        is_mixed: bool,
    ) -> Result<RemovedTombstones, StorageError> {
        let (id, before) = (self.shared.random.bits().cast_signed(), self.removed_tombstones());
        let removed = RemovedTombstones { end: end.max(before.end), id, is_mixed, ..before };
        let basis = *self.basis.lock();
        self.store_removed(trimming, removed, basis).map(|()| removed)
    }

    /// Writes the file if it is missing or corrupt. Otherwise a compacted log would pass for one of 0.3.0 at the next start.
    pub(crate) fn create_removed_file(&self, trimming: &Trimming) -> Result<(), StorageError> {
        match RemovedTombstones::read(&self.shared, &self.path) {
            Ok(Some(_)) => Ok(()),
            Ok(None) | Err(_) => self.set_removed(trimming, self.removed_tombstones()),
        }
    }

    pub(crate) fn set_removed(
        &self,
        trimming: &Trimming,
        removed: RemovedTombstones,
    ) -> Result<(), StorageError> {
        let basis = *self.basis.lock();
        self.store_removed(trimming, removed, basis)?;
        *self.removed.lock() = removed;
        Ok(())
    }

    pub(super) fn store_removed(
        &self,
        _trimming: &Trimming,
        removed: RemovedTombstones,
        basis: CompactionBasis,
    ) -> Result<(), StorageError> {
        self.check_open()?;
        let content = to_checked_bytes(&RemovedFile {
            removed: removed.to_field(),
            is_mixed: removed.is_mixed,
            basis: basis.to_field(),
        });
        self.write_side_file(REMOVED_FILE, &content)
    }
}
