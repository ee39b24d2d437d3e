//! Keeps the committed records that a truncation is about to remove. Their leader lacks them, so this may be the
//! last copy.

use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::error::StorageError;
use crate::partition_log::{Log, Trimming};
use crate::segment::{DAMAGED_SUFFIX, DELETED_SUFFIX, ReadMode, Segment, file_name};
use crate::shared::warn_of_damaged;
use ottla_storage::{Disk, OpenMode, offload};
use ottla_types::{LeaderEpoch, Offset};

impl Log {
    /// Keeps the batches from `offset` on in files that are no part of the log. The log stays as it is.
    ///
    /// # Errors
    /// The disk fails, or has no room for the part of one segment. The call can be repeated, unless it has poisoned the log.
    pub async fn set_aside_from(self: &Arc<Self>, offset: Offset) -> Result<(), StorageError> {
        let log = Arc::clone(self);
        offload(&*self.shared.offload, move || log.set_aside_from_blocking(offset)).await?
    }

    /// As [`Log::set_aside_from`], on the caller's thread.
    pub(crate) fn set_aside_from_blocking(&self, offset: Offset) -> Result<(), StorageError> {
        let trimming = self.trimming.lock();
        // Epoch and end tell this log from any other, so a second try finds the files of the first.
        let epoch = self.latest_epoch().unwrap_or(LeaderEpoch::NONE);
        self.set_aside_as(&trimming, offset, &format!("{epoch}-{}", self.log_end_offset()))
            .map(drop)
    }

    /// Returns the files, which have `label` in their names.
    pub(super) fn set_aside_as(
        &self,
        _trimming: &Trimming,
        offset: Offset,
        label: &str,
    ) -> Result<Vec<PathBuf>, StorageError> {
        self.check_open()?;
        let disk = &*self.shared.disk;
        let (segments, mut files) = (self.segments.load_full(), Vec::new());
        for segment in segments.iter().filter(|it| it.next_offset() > offset && it.size_bytes() > 0)
        {
            ottla_types::reached!("log: committed records are set aside");
            let (position, base_offset) = first_batch_from(segment, offset);
            let aside =
                self.path.join(format!("{}.{label}{DAMAGED_SUFFIX}", file_name(base_offset)));
            files.push(aside.clone());
            if disk.exists(&aside) {
                continue;
            }
            self.sync_segment(segment)?;
            // A truncation changes the segment that has `offset`, and only removes the later ones.
            let is_removed = segment.base_offset() > offset;
            if !is_removed || disk.hard_link(segment.path(), &aside).is_err() {
                copy_aside(disk, segment, position..segment.size_bytes(), &aside)
                    .map_err(StorageError::io("write", &aside))?;
            }
            warn_of_damaged(&aside);
        }
        self.sync_directory().map(|()| files)
    }
}

/// Returns the position and the offset of the batch that has `offset`. In doubt it is the segment's first.
fn first_batch_from(segment: &Segment, offset: Offset) -> (u64, Offset) {
    let whole = (0, segment.base_offset());
    if offset <= segment.base_offset() {
        return whole;
    }
    let found = segment.headers_from(offset, ReadMode::Blocking).next().and_then(Result::ok);
    found.map_or(whole, |located| (located.position, located.header.base_offset))
}

/// Copies `bytes` of the segment's file. The copy gets its name when it is whole.
pub(crate) fn copy_aside(
    disk: &dyn Disk,
    segment: &Segment,
    bytes: Range<u64>,
    to: &Path,
) -> io::Result<()> {
    // The next start removes what a crash leaves under this name.
    let mut unfinished = to.as_os_str().to_owned();
    unfinished.push(DELETED_SUFFIX);
    let unfinished = PathBuf::from(unfinished);
    let write = || {
        let source = disk.open(segment.path(), OpenMode::Read)?;
        source.copy_to(bytes, &*disk.open(&unfinished, OpenMode::Create)?)?;
        disk.rename(&unfinished, to)
    };
    write().inspect_err(|_| _ = disk.remove_file(&unfinished))
}
