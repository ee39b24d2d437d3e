//! Keeps committed records of which this may be the last copy: those that a truncation is about to remove, and those that
//! a mirror's source no longer shows.

use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::error::{ReadError, StorageError};
use crate::partition_log::{Log, Trimming};
use crate::segment::scan::Located;
use crate::segment::{DAMAGED_SUFFIX, DELETED_SUFFIX, ReadMode, Segment, file_name};
use crate::shared::warn_of_damaged;
use ottla_storage::{DirEntry, Disk, OpenMode, offload};
use ottla_types::{LeaderEpoch, Offset};

const UNCOMPARED: &str = "uncompared-";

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
        // A truncation changes the segment that has `offset`, and only removes the later ones.
        let is_removed = |segment: &Segment| segment.base_offset() > offset;
        self.set_aside_as(&trimming, offset, &self.epoch_and_end(), is_removed).map(drop)
    }

    /// As [`Log::set_aside_from`], for a log that goes on. Leaves out the segments past `retention.ms`, and returns the
    /// offsets that it has kept. Keeps nothing if they have only markers and empty batches. The log is about to start at
    /// `next_start`, so the segments below it need no room for a copy.
    pub async fn set_aside_uncompared(
        self: &Arc<Self>,
        offset: Offset,
        next_start: Offset,
    ) -> Result<Option<Range<Offset>>, StorageError> {
        let log = Arc::clone(self);
        offload(&*self.shared.offload, move || {
            log.set_aside_uncompared_blocking(offset, next_start)
        })
        .await?
    }

    pub(crate) fn set_aside_uncompared_blocking(
        &self,
        offset: Offset,
        next_start: Offset,
    ) -> Result<Option<Range<Offset>>, StorageError> {
        let trimming = self.trimming.lock();
        let offsets = offset.max(self.unexpired_start())..self.log_end_offset();
        if !self.may_have_records_from(offsets.start) {
            return Ok(None);
        }
        ottla_types::reached!("log: a mirror's uncompared records are set aside");
        let removed_end = next_start.min(self.high_watermark()).min(self.active().base_offset());
        let is_removed =
            |it: &Segment| offsets.start <= it.base_offset() && it.next_offset() <= removed_end;
        // Compaction may merge segments between two tries. The first file would then pass for all of them.
        let label = format!("{UNCOMPARED}{}-{}", self.segment_count(), self.epoch_and_end());
        self.set_aside_as(&trimming, offsets.start, &label, is_removed)?;
        Ok(Some(offsets))
    }

    /// Counts the files of [`Log::set_aside_uncompared`]. None if the directory cannot be listed.
    pub async fn count_uncompared_files(self: &Arc<Self>) -> Option<usize> {
        let log = Arc::clone(self);
        let files = offload(&*self.shared.offload, move || log.damaged_files()).await.ok()?.ok()?;
        Some(files.iter().filter(|file| file.name.contains(UNCOMPARED)).count())
    }

    /// Lists all files that are set aside. Blocks.
    pub(crate) fn damaged_files(&self) -> Result<Vec<DirEntry>, StorageError> {
        let listed = self.shared.disk.list(&self.path);
        let mut files = listed.map_err(StorageError::io("list", &self.path))?;
        files.retain(|file| !file.is_dir && file.name.ends_with(DAMAGED_SUFFIX));
        Ok(files)
    }

    fn may_have_records_from(&self, offset: Offset) -> bool {
        let may_have = |found: Result<Located, ReadError>| {
            found.map_or(true, |it| it.header.record_count > 0 && !it.header.is_control())
        };
        let segments = self.segments.load_full();
        let mut later = segments.iter().filter(|it| it.next_offset() > offset);
        later.any(|it| it.headers_from(offset, ReadMode::Blocking).any(may_have))
    }

    /// These tell this log from any other, so a second try finds the files of the first.
    fn epoch_and_end(&self) -> String {
        format!("{}-{}", self.latest_epoch().unwrap_or(LeaderEpoch::NONE), self.log_end_offset())
    }

    /// Returns the files, which have `label` in their names. A segment is linked instead of copied if it `is_unchanging`.
    pub(super) fn set_aside_as(
        &self,
        _trimming: &Trimming,
        offset: Offset,
        label: &str,
        is_unchanging: impl Fn(&Segment) -> bool,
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
            if !is_unchanging(segment) || disk.hard_link(segment.path(), &aside).is_err() {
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
