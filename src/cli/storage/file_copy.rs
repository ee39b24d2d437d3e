//! Brings the copy of one file up to date. Of a segment that has only grown, only the new bytes are
//! copied.
//!
//! A segment does not only grow. Compaction and mending put another file in its place, which its
//! identity shows. And a follower truncates it and appends other batches, perhaps while it is being
//! copied. Batches of one leader epoch are the same wherever they lie. So the copy is sound if the
//! last batch of each of its epochs is still in the segment, at the same position.

use std::fs::{File, OpenOptions};
use std::io::{self, BufReader, Read, Seek, SeekFrom};
use std::os::unix::fs::FileExt;
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::storage::listing::{Stamp, unless_gone};
use ottla_record::{BatchSpan, CRC_FROM, HEADER_BYTES};

/// What is known about the copy of a file.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct FileCopy {
    /// The original's, from before it was read.
    pub stamp: Stamp,
    /// The length of the whole batches at the copy's beginning.
    whole_bytes: u64,
    epoch_ends: Vec<LastBatch>,
}

/// The last batch of a leader epoch.
#[derive(Debug, Clone, Serialize, Deserialize)]
struct LastBatch {
    epoch: i32,
    position: u64,
    /// Its offset, length, epoch and checksum.
    head: [u8; CRC_FROM],
}

/// Copies `from`, which was listed with `stamp`. Also returns the number of bytes that this took.
/// Returns none if the file is gone. Nothing is synced.
pub(super) fn update(
    from: &Path,
    to: &Path,
    stamp: Stamp,
    before: Option<FileCopy>,
) -> io::Result<Option<(FileCopy, u64)>> {
    let Some(mut original) = unless_gone(File::open(from))? else { return Ok(None) };
    let mut file =
        OpenOptions::new().read(true).write(true).create(true).truncate(false).open(to)?;
    // An interrupted run may have changed the copy since `before` was stored.
    let is_sound = |before: &FileCopy| {
        before.stamp.identity == stamp.identity
            && before.whole_bytes <= stamp.size_bytes
            && before.begins(&original)
            && before.begins(&file)
    };
    let mut copy = match before.filter(is_sound) {
        Some(before) => FileCopy { stamp, ..before },
        None => FileCopy { stamp, whole_bytes: 0, epoch_ends: Vec::new() },
    };
    let start = copy.whole_bytes;
    file.set_len(start)?;
    file.seek(SeekFrom::Start(start))?;
    original.seek(SeekFrom::Start(start))?;
    let copied_bytes = io::copy(&mut original.take(stamp.size_bytes - start), &mut file)?;
    copy.note_batches(file, start + copied_bytes)?;
    Ok(Some((copy, copied_bytes)))
}

impl FileCopy {
    /// True if `file` begins with the batches that were copied.
    fn begins(&self, file: &File) -> bool {
        let is_there = |batch: &LastBatch| {
            let mut head = [0; CRC_FROM];
            file.read_exact_at(&mut head, batch.position).is_ok() && head == batch.head
        };
        file.metadata().is_ok_and(|found| found.len() >= self.whole_bytes)
            && self.epoch_ends.iter().all(is_there)
    }

    /// Reads the headers of the new batches, up to the first that is not whole.
    fn note_batches(&mut self, file: File, size_bytes: u64) -> io::Result<()> {
        let mut reader = BufReader::new(file);
        reader.seek(SeekFrom::Start(self.whole_bytes))?;
        let mut header = [0; HEADER_BYTES];
        while self.whole_bytes + HEADER_BYTES as u64 <= size_bytes {
            reader.read_exact(&mut header)?;
            let Ok(span) = BatchSpan::parse(&header) else { break };
            let end = self.whole_bytes + span.size_bytes as u64;
            if end > size_bytes {
                break;
            }
            let epoch = span.partition_leader_epoch.0;
            self.epoch_ends.pop_if(|last| last.epoch == epoch);
            let head = std::array::from_fn(|index| header[index]);
            self.epoch_ends.push(LastBatch { epoch, position: self.whole_bytes, head });
            self.whole_bytes = end;
            reader.seek_relative((span.size_bytes - HEADER_BYTES) as i64)?;
        }
        Ok(())
    }
}
