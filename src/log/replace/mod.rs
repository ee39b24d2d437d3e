//! Puts one new file in the place of sealed segments: the result of compaction, or a sound copy of
//! a damaged segment. After a crash at any point, the log consists of the old segments or of the
//! new one.
//!
//! 1. The file is written beside the segments as `<base>.log.cleaned` and synced. A failure up to
//!    here has changed nothing.
//! 2. After a check that the old segments are still those of the log, it
//!    is renamed to `<base>.log.swap`, durably. Such a file is always fit to take its place.
//! 3. One durable batch of the catalog decides: it adds the new segment, deletes the old ones, and
//!    `w <base>` says that the files are to follow.
//! 4. The files follow, `w` is deleted, and the new list of segments is published. Readers of an
//!    old segment still have its file open.
//!
//! Appends go on meanwhile. `swap` finishes a replacement after a crash.

pub(crate) mod swap;

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::BytesMut;

use crate::error::{ReplaceError, StorageError};
use crate::known::basis::CompactionBasis;
use crate::known::transactions::AbortedTransaction;
use crate::partition_log::Log;
use crate::segment::{CLEANED_SUFFIX, SWAP_SUFFIX, Segment, file_name};
use crate::stored;
use ottla_record::BatchHeader;
use ottla_storage::OpenMode;
use ottla_topic_config::TopicConfig;
use ottla_types::{Offset, TimestampMs, TopicIdPartition};

/// Bytes that are gathered before a write.
const WRITE_BYTES: usize = 1 << 20;

/// A file that is being written to replace segments. It is removed when this is dropped.
#[derive(Debug)]
pub struct ReplacementFile {
    log: Arc<Log>,
    cleaned: PathBuf,
    segment: Arc<Segment>,
    /// The log's count of cuts when the content was read.
    cuts: u64,
    buffer: BytesMut,
    gathered: Vec<BatchHeader>,
    next_offset: Offset,
    /// True while the file has the name with which it was created.
    is_cleaned: bool,
    gone: Vec<AbortedTransaction>,
    /// True if it may have records that later ones supersede. They would outlive a tombstone in the compacted part.
    pub(crate) is_uncompacted: bool,
    /// Set if it may lack tombstones or markers that the old segments have.
    pub(crate) lacks_tombstones_below: Option<Offset>,
    /// The records because of which it may lack others.
    pub(crate) basis: CompactionBasis,
    /// The settings with which a compaction pass wrote it.
    pub(crate) compacted_by: Option<Arc<TopicConfig>>,
}

/// The result of a replacement.
#[derive(Debug, Clone)]
pub struct Replaced {
    /// The new segment.
    pub segment: Arc<Segment>,
    /// The size of the old segments.
    pub old_bytes: u64,
    /// The size of the new segment.
    pub new_bytes: u64,
    /// The log's count of cuts now; see [`ReplacementFile::as_of`].
    pub cuts: u64,
}

impl ReplacementFile {
    /// Creates the file that will replace the segments from `base_offset` on. Its content must be
    /// read from the log after this call; otherwise see [`Self::as_of`]. A log has at most one such
    /// file at a time.
    pub fn begin(log: &Arc<Log>, base_offset: Offset) -> Result<Self, ReplaceError> {
        log.check_present()?;
        log.check_writable()?;
        if log.is_replacing.swap(true, Ordering::AcqRel) {
            return Err(ReplaceError::Busy);
        }
        let made = Self::make(log, base_offset);
        if made.is_err() {
            log.is_replacing.store(false, Ordering::Release);
        }
        Ok(made?)
    }

    fn make(log: &Arc<Log>, base_offset: Offset) -> Result<Self, StorageError> {
        let cuts = log.cuts.load(Ordering::Acquire);
        let place = log.path.join(file_name(base_offset));
        let cleaned = log.path.join(format!("{}{CLEANED_SUFFIX}", file_name(base_offset)));
        let disk = &log.shared.disk;
        let file =
            disk.open(&cleaned, OpenMode::Create).map_err(StorageError::io("make", &cleaned))?;
        file.set_len(0).map_err(StorageError::io("empty", &cleaned))?;
        Ok(Self {
            log: Arc::clone(log),
            cleaned,
            segment: Arc::new(Segment::over(file, place, base_offset)),
            cuts,
            buffer: BytesMut::new(),
            gathered: Vec::new(),
            next_offset: base_offset,
            is_cleaned: true,
            gone: Vec::new(),
            is_uncompacted: false,
            lacks_tombstones_below: None,
            basis: CompactionBasis::default(),
            compacted_by: None,
        })
    }

    /// Declares that the content was read when the log's count of cuts was `cuts` (see
    /// [`Log::cuts`]). The replacement is refused if the log was cut since.
    #[must_use]
    pub fn as_of(mut self, cuts: u64) -> Self {
        self.cuts = cuts;
        self
    }

    /// Makes the log forget these aborted transactions together with the old segments: only their
    /// markers are left in the log then.
    pub fn forget_aborted(&mut self, gone: Vec<AbortedTransaction>) {
        self.gone = gone;
    }

    /// Adds a whole batch behind those that were added before. A failure does not harm the log.
    pub fn append(&mut self, bytes: &[u8], header: &BatchHeader) -> Result<(), ReplaceError> {
        if header.base_offset < self.next_offset || header.last_offset_delta < 0 {
            let (got, end) = (header.base_offset, self.next_offset);
            return Err(ReplaceError::Unfit(format!("a batch at {got} follows offset {end}")));
        }
        if header.size_bytes() != bytes.len() {
            let reason = format!("a batch of {} bytes in {}", header.size_bytes(), bytes.len());
            return Err(ReplaceError::Unfit(reason));
        }
        self.buffer.extend_from_slice(bytes);
        self.gathered.push(header.clone());
        self.next_offset = header.next_offset();
        if self.buffer.len() >= WRITE_BYTES {
            self.write()?;
        }
        Ok(())
    }

    fn write(&mut self) -> Result<(), StorageError> {
        if self.gathered.is_empty() {
            return Ok(());
        }
        self.log.check_writable()?;
        self.segment.write(&[std::io::IoSlice::new(&self.buffer)])?;
        for header in self.gathered.drain(..) {
            self.segment.publish(&header);
        }
        self.buffer.clear();
        Ok(())
    }

    /// The offset after the last batch that was added.
    pub fn next_offset(&self) -> Offset {
        self.next_offset
    }

    /// Number of bytes that have been added.
    pub fn size_bytes(&self) -> u64 {
        self.segment.size_bytes() + self.buffer.len() as u64
    }

    /// Writes the rest and makes the file durable. A failure does not harm the log.
    pub fn finish(&mut self) -> Result<(), ReplaceError> {
        self.write()?;
        if self.segment.is_dirty() {
            self.segment.sync()?;
        }
        self.segment.seal();
        Ok(())
    }

    fn swap_path(&self) -> PathBuf {
        let name = format!("{}{SWAP_SUFFIX}", file_name(self.segment.base_offset()));
        self.log.path.join(name)
    }
}

impl Drop for ReplacementFile {
    fn drop(&mut self) {
        // The directory of a closed log belongs to another log, or will: the file goes with the
        // log.
        if self.is_cleaned
            && !self.log.is_closed.load(Ordering::Acquire)
            && let Err(error) = self.log.shared.disk.remove_file(&self.cleaned)
            && self.log.shared.disk.exists(&self.cleaned)
        {
            // The next opening removes it.
            tracing::warn!(path = %self.cleaned.display(), %error, "cannot remove the file");
        }
        self.log.is_replacing.store(false, Ordering::Release);
    }
}

impl Log {
    /// The segments to which nothing more is appended, oldest first.
    pub fn sealed_segments(&self) -> Vec<Arc<Segment>> {
        let mut segments = Vec::clone(&self.segments.load());
        segments.pop();
        segments
    }

    /// Incremented each time readable data is removed or moved.
    pub fn cuts(&self) -> u64 {
        self.cuts.load(Ordering::Acquire)
    }

    /// Puts `new` in the place of `old`, which must be adjacent, sealed and checkpointed. The new
    /// file covers the same offsets: it has the name of the first old one, and its last batch ends
    /// where theirs does. Blocks while files and catalog are synced.
    ///
    /// # Errors
    /// The log is unchanged. A failure after the file was complete poisons the log: what is on the
    /// disk is then unknown until the next opening.
    pub fn replace_segments(
        &self,
        old: &[Arc<Segment>],
        mut new: ReplacementFile,
    ) -> Result<Replaced, ReplaceError> {
        new.finish()?;
        let trimming = self.trimming.lock();
        let first = self.check_replaceable(old, &new)?;
        self.raise_basis(&trimming, new.basis)?;
        let removed = match new.lacks_tombstones_below {
            Some(end) => self.store_removal(&trimming, end, new.is_uncompacted)?,
            None => self.removed_tombstones(),
        };
        self.rename_to_swap(&mut new)?;
        // Readers of the old segments need them for longer than the catalog has them.
        self.transactions.lock().remember_aborted(new.gone.iter().copied());
        // A checkpoint that noted the old segments must not store them after this.
        self.cuts.fetch_add(1, Ordering::AcqRel);
        let segment = Arc::clone(&new.segment);
        // Retention goes by this if the records have no timestamps.
        segment.note_idle_since(old.iter().map(|it| it.newest()).fold(TimestampMs::NONE, Ord::max));
        if new.is_uncompacted {
            self.ends.compacted.fetch_min(segment.base_offset().0, Ordering::AcqRel);
        }
        self.decide(old, &segment, &new.gone)?;
        let moved = self.move_files(old, &new);
        moved.map_err(|error| self.poison_always(error))?;

        let id = self.topic_id_partition();
        let base = segment.base_offset();
        let forgotten = self.shared.gate.lazily(|batch| stored::delete_swap(batch, id, base));
        forgotten.map_err(|error| self.poison_always(StorageError::Catalog(error)))?;
        let writer = self.writer.lock();
        let mut segments = Vec::clone(&self.segments.load());
        segments.splice(first..first + old.len(), [Arc::clone(&segment)]);
        {
            let mut published = self.removed.lock();
            self.segments.store(Arc::new(segments));
            *published = removed;
        }
        // A reader that has read the old segments and misses their aborted transactions sees this, and reads again.
        let cuts = self.cuts.fetch_add(1, Ordering::AcqRel) + 1;
        self.transactions.lock().forget_aborted(&new.gone);
        self.names.note_change();
        drop(writer);
        let old_bytes = old.iter().map(|segment| segment.size_bytes()).sum();
        Ok(Replaced { old_bytes, new_bytes: segment.size_bytes(), segment, cuts })
    }

    /// Returns the index of the first old segment in the log, if the old ones can be replaced.
    fn check_replaceable(
        &self,
        old: &[Arc<Segment>],
        new: &ReplacementFile,
    ) -> Result<usize, ReplaceError> {
        self.check_present()?;
        self.check_open()?;
        if self.cuts() != new.cuts {
            return Err(ReplaceError::Stale("the log was truncated"));
        }
        if let Some(config) = &new.compacted_by {
            self.check_may_compact(config).map_err(ReplaceError::Stale)?;
        }
        let segments = self.segments.load();
        let (Some(oldest), Some(newest)) = (old.first(), old.last()) else {
            return Err(ReplaceError::Stale("there is nothing to replace"));
        };
        let found = segments.iter().position(|segment| Arc::ptr_eq(segment, oldest));
        let first = found.ok_or(ReplaceError::Stale("a segment is gone"))?;
        let listed = segments.iter().skip(first).take(old.len());
        if first + old.len() > segments.len()
            || !listed.zip(old).all(|(listed, old)| Arc::ptr_eq(listed, old))
        {
            return Err(ReplaceError::Stale("a segment is gone"));
        }
        if first + old.len() == segments.len() {
            return Err(ReplaceError::Stale("the segment is written to"));
        }
        // A checkpoint would store such segments again while they are being replaced.
        let is_due = |segment: &Arc<Segment>| segment.is_dirty() || segment.is_unstored();
        if newest.next_offset() > self.recovery_point() || old.iter().any(is_due) {
            return Err(ReplaceError::Stale("the segment is not checkpointed yet"));
        }
        let (from, to) = (oldest.base_offset(), newest.next_offset());
        let (begins, ends) = (new.segment.base_offset(), new.segment.next_offset());
        if (begins, ends) != (from, to) || new.segment.size_bytes() == 0 {
            let reason = format!("it holds {begins}..{ends}, the segments {from}..{to}");
            return Err(ReplaceError::Unfit(reason));
        }
        Ok(first)
    }

    /// Renames the file, durably: from now on it is fit to take its place. Any failure after the rename poisons the log.
    fn rename_to_swap(&self, new: &mut ReplacementFile) -> Result<(), StorageError> {
        let (disk, swap) = (&self.shared.disk, new.swap_path());
        disk.rename(&new.cleaned, &swap).map_err(StorageError::io("rename", &new.cleaned))?;
        new.is_cleaned = false;
        self.sync_directory().map_err(|error| self.poison_always(error))
    }

    /// Decides the replacement in the catalog. Also stores the high watermark: otherwise, after a
    /// crash, readers could miss old records without seeing yet the later ones that superseded
    /// them.
    fn decide(
        &self,
        old: &[Arc<Segment>],
        new: &Arc<Segment>,
        gone: &[AbortedTransaction],
    ) -> Result<(), StorageError> {
        let (point, forgotten) = (new.point(), self.writer.lock().producers.forgotten());
        self.store(|batch| {
            for segment in old {
                stored::delete_segment(batch, self, segment);
            }
            for aborted in gone {
                stored::delete_aborted(batch, self, aborted);
            }
            stored::put_segment(batch, self, &point);
            let same = Offset(self.ends.stored_recovery_point.load(Ordering::Acquire));
            stored::put_progress(batch, self, forgotten, same);
            let id = self.topic_id_partition();
            stored::put_compacted(batch, id, Offset(self.ends.compacted.load(Ordering::Acquire)));
            stored::put_swap(batch, id, new.base_offset(), new.next_offset());
        })?;
        new.note_stored(&point);
        Ok(())
    }

    fn move_files(&self, old: &[Arc<Segment>], new: &ReplacementFile) -> Result<(), StorageError> {
        for segment in old.iter().skip(1) {
            self.discard_segment(segment)?;
        }
        let (disk, swap, place) = (&self.shared.disk, new.swap_path(), new.segment.path());
        disk.rename(&swap, place).map_err(StorageError::io("rename", &swap))?;
        self.sync_directory()
    }

    pub(crate) fn topic_id_partition(&self) -> TopicIdPartition {
        TopicIdPartition { topic_id: self.topic_id, partition: self.topic_partition.partition }
    }

    /// Fails if the log was deleted or is moving to another directory, which is no failure of the
    /// disk.
    fn check_present(&self) -> Result<(), ReplaceError> {
        match self.is_closing.load(Ordering::Acquire) {
            true => Err(ReplaceError::Stale("the log was closed")),
            false => Ok(()),
        }
    }
}
