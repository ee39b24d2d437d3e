//! The file with most index marks of the active segment. In the catalog they would lie beside the log's progress, and sled
//! would copy and write them again with every few checkpoints. The catalog has their number and checksum, so no stale file counts.
//! It gets all marks once the segment is sealed, or its directory is closed.

use std::path::PathBuf;
use std::sync::atomic::Ordering;

use super::{Segment, SegmentPoint};
use crate::error::StorageError;
use crate::known::index::{FiledMarks, IndexEntry, SegmentIndex};
use crate::stored::format::{Mark, Marks, SegmentEntry, from_bytes, to_bytes};
use ottla_storage::{Disk, is_short_of_files};

pub(crate) const MARKS_FILE: &str = "active.marks";

/// The file is replaced once the catalog would have more marks than this. That costs two syncs.
const MOST_IN_CATALOG: usize = 16;

impl FiledMarks {
    fn of(marks: &[Mark]) -> Self {
        let fields = marks.iter().flat_map(|it| [it.offset, it.position, it.timestamp_before]);
        let crc = fields.fold(0, |crc, field| crc32c::crc32c_append(crc, &field.to_be_bytes()));
        Self { count: marks.len(), crc }
    }
}

impl SegmentPoint {
    /// Replaces the file if that is due, and returns what it has. Only the directory's checkpoint calls this, and only
    /// if the catalog has all marks of the log's other segments. Blocks.
    pub(crate) fn file_marks(&self, disk: &dyn Disk) -> FiledMarks {
        let segment = &self.segment;
        if segment.has_stopped_filing.load(Ordering::Acquire) {
            return FiledMarks::default();
        }
        let filed = *segment.filed_marks.lock();
        let count = segment.with_index(|index| index.marks_before(self.size_bytes).count());
        if count <= filed.count + MOST_IN_CATALOG || segment.with_index(SegmentIndex::is_loose) {
            return filed;
        }
        // The last one stays in the catalog: recovery tells by it whether the segment was replaced.
        let entries: Vec<Mark> = segment.with_index(|index| {
            index.marks_before(self.size_bytes).take(count - 1).map(Mark::from).collect()
        });
        let (filed, path) = (FiledMarks::of(&entries), segment.marks_path());
        match disk.write_atomic(&path, &to_bytes(&Marks { entries })) {
            Ok(()) => {
                ottla_types::reached!("log: index marks go into their file");
                filed
            }
            Err(error) => {
                tracing::debug!(path = %path.display(), %error, "the catalog takes the index marks");
                FiledMarks::default()
            }
        }
    }
}

impl Segment {
    fn marks_path(&self) -> PathBuf {
        self.path.with_file_name(MARKS_FILE)
    }

    /// Has the next checkpoint put all marks into the catalog.
    pub(crate) fn stop_filing_marks(&self) {
        self.has_stopped_filing.store(true, Ordering::Release);
    }

    /// Notes that the catalog's entry names `filed` from now on. Returns whether the one before named the file.
    pub(crate) fn note_filed(&self, filed: FiledMarks) -> bool {
        *self.filed_marks.lock() = filed;
        self.is_filed.swap(filed.count > 0, Ordering::AcqRel)
    }

    /// Adds the marks that `entry` leaves to the file, after the segment was restored from it. Blocks.
    pub(crate) fn recover_filed_marks(
        &self,
        disk: &dyn Disk,
        entry: &SegmentEntry,
    ) -> Result<(), StorageError> {
        let Ok(count @ 1..) = usize::try_from(entry.filed_marks) else { return Ok(()) };
        let last = self.with_index(|index| index.marks(u64::MAX));
        let (filed, path) =
            (FiledMarks { count, crc: entry.filed_crc.cast_unsigned() }, self.marks_path());
        let file = match disk.read(&path) {
            Err(error) if is_short_of_files(&error) => {
                return Err(StorageError::io("read", &path)(error));
            }
            content => content.ok().and_then(|content| from_bytes::<Marks>(&content).ok()),
        };
        // It has more if a checkpoint was interrupted.
        let named = file.as_ref().and_then(|file| file.entries.get(..count));
        self.note_filed(filed);
        let mut marks: Vec<IndexEntry> = match named.filter(|it| FiledMarks::of(it) == filed) {
            Some(named) => {
                ottla_types::reached!("log: recovery takes index marks from their file");
                named.iter().map(IndexEntry::from).collect()
            }
            None => {
                tracing::warn!(path = %path.display(), "the file is missing, corrupt or outdated: the index is rebuilt from the segment");
                self.stop_filing_marks();
                let (mut index, end) =
                    (SegmentIndex::default(), last.first().map_or(0, |mark| mark.position));
                // An index may have gaps. Whoever reads a corrupt batch reports it.
                let _ = self.note_batches(&mut index, 0, end, self.next_offset());
                index.marks(end)
            }
        };
        marks.extend(last);
        self.most_marks.store(marks.len(), Ordering::Release);
        self.replace_index(self.with_index(|last| {
            SegmentIndex::from_marks(marks, last.max_timestamp(), last.max_timestamp_position())
        }));
        Ok(())
    }
}
