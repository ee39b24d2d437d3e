//! A chunk of an object that was read back. It is checked once, and then kept in a file as an ordinary segment, so that the
//! log's own code serves it.

use std::cmp::Reverse;
use std::io::{self, IoSlice};
use std::ops::Range;
use std::path::Path;

use bytes::Bytes;

use crate::error::ReadError;
use crate::known::index::FoundByTime;
use crate::known::index::SegmentIndex;
use crate::object::footer::{ChunkIndex, ObjectDamage};
use crate::segment::Segment;
use crate::segment::scan::{Headers, Located};
use ottla_record::{Batch, batches};
use ottla_storage::{Disk, OpenMode};
use ottla_types::{Offset, TimestampMs};

/// The batches of a chunk, as they were uploaded.
#[derive(Debug)]
pub struct CheckedChunk {
    bytes: Bytes,
    offsets: Range<Offset>,
    index: SegmentIndex,
}

impl CheckedChunk {
    /// Checks the section [`ChunkIndex::batches`]. Its checksum covers the batches' own, which were verified for the upload.
    pub fn new(chunk: &ChunkIndex, bytes: Bytes) -> Result<Self, ObjectDamage> {
        let (first, last) = (chunk.offsets.start, chunk.offsets.end.plus(-1));
        let what = format!("the offsets {first} to {last}");
        chunk.batches.check(&what, &bytes)?;
        let (mut index, mut position, mut next_offset) = (SegmentIndex::default(), 0, first);
        for batch in batches(&bytes) {
            let is_in_order = |it: &Batch| {
                let (base, end) = (it.header.base_offset, it.header.next_offset());
                next_offset <= base && base < end && end <= chunk.offsets.end
            };
            let Some(Batch { header, .. }) = batch.ok().filter(is_in_order) else {
                return Err(ObjectDamage(format!("{what} are not whole batches in their order")));
            };
            index.note(header.base_offset, position, header.max_timestamp);
            position += header.size_bytes() as u64;
            next_offset = header.next_offset();
        }
        Ok(Self { bytes, offsets: first..next_offset, index })
    }

    /// Verifies the checksum of each batch as well.
    pub fn verify_batches(&self) -> Result<(), ObjectDamage> {
        batches(&self.bytes).flatten().try_for_each(|batch| {
            let base = batch.header.base_offset;
            let damage = |error| ObjectDamage(format!("the batch at offset {base}: {error}"));
            batch.verify_crc().map_err(damage)
        })
    }

    /// Writes the chunk to a new file, which is not synced: no start uses the files of an earlier run. Blocks.
    pub fn store(self, disk: &dyn Disk, path: &Path) -> io::Result<Segment> {
        disk.open(path, OpenMode::Create)?.write_at(&[IoSlice::new(&self.bytes)], 0)?;
        // A handle that has written would be synced before it is closed for lack of open files.
        let file = disk.open(path, OpenMode::Read)?;
        let segment = Segment::over(file, path.to_owned(), self.offsets.start);
        let size_bytes = self.bytes.len() as u64;
        segment.restore(size_bytes, self.offsets.end, TimestampMs::NONE, self.index);
        Ok(segment)
    }
}

impl Segment {
    /// Frees the room of a stored chunk that responses still refer to. They fail, as after a truncation. Blocks.
    pub fn withdraw_chunk(&self, disk: &dyn Disk) -> io::Result<()> {
        self.unpublish(0, self.base_offset()).map_err(io::Error::other)?;
        disk.open(self.path(), OpenMode::Write)?.set_len(0)
    }

    /// The first record in `offsets` whose timestamp is at least `timestamp`. Blocks.
    pub fn first_record_since(
        &self,
        timestamp: TimestampMs,
        offsets: &Range<Offset>,
    ) -> Result<Option<FoundByTime>, ReadError> {
        for batch in self.batches_within(offsets)? {
            if batch.header.max_timestamp >= timestamp {
                let found = self.times_of(&batch, offsets)?.find(|it| it.0 >= timestamp);
                if found.is_some() {
                    return Ok(found);
                }
            }
        }
        Ok(None)
    }

    /// The first record with the largest timestamp in `offsets`. Blocks.
    pub fn newest_record(&self, offsets: &Range<Offset>) -> Result<Option<FoundByTime>, ReadError> {
        let at_best = |it: &Located| (it.header.max_timestamp, Reverse(it.header.base_offset));
        let rank = |found: &FoundByTime| (found.0, Reverse(found.1));
        let mut batches = self.batches_within(offsets)?;
        batches.sort_by_key(|batch| Reverse(at_best(batch)));
        let mut best = None;
        for batch in batches {
            if best.as_ref().map(rank) >= Some(at_best(&batch)) {
                break;
            }
            best = self.times_of(&batch, offsets)?.chain(best).max_by_key(rank);
        }
        Ok(best)
    }

    fn batches_within(&self, offsets: &Range<Offset>) -> Result<Vec<Located>, ReadError> {
        let is_outside = |it: &Located| {
            it.header.last_offset() < offsets.start || it.header.base_offset >= offsets.end
        };
        let headers = Headers::new(self, 0, self.size_bytes());
        headers.filter(|located| !located.as_ref().is_ok_and(is_outside)).collect()
    }

    fn times_of(
        &self,
        located: &Located,
        offsets: &Range<Offset>,
    ) -> Result<impl Iterator<Item = FoundByTime>, ReadError> {
        let records = self.batch_at(located.position, &located.header)?.records();
        let records = records.map_err(|error| self.corrupt(located.position, error.to_string()))?;
        let epoch = located.header.partition_leader_epoch;
        let within = records.into_iter().filter(|record| offsets.contains(&record.offset));
        Ok(within.map(move |record| (record.timestamp, record.offset, epoch)))
    }
}
