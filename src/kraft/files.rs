//! The files of Kafka's metadata: their names, and their batches, read piece by piece.

use bytes::Bytes;

use crate::error::KraftError;
use crate::quorum::Position;
use ottla_record::{Batch, BatchHeader, HEADER_BYTES};
use ottla_types::{LeaderEpoch, Offset};

/// The folder of Kafka's metadata, in a node's metadata directory.
pub const METADATA_FOLDER: &str = "__cluster_metadata-0";

const PIECE_BYTES: usize = 1 << 20;

/// Kafka writes batches of up to 8 MiB here. A much greater length is damage, and gets no memory.
pub(super) const MAX_BATCH_BYTES: usize = 32 << 20;

/// After so many headers without a whole batch in one file, searching ends: each costs a checksum.
const MOST_FALSE_HEADERS: usize = 64;

/// Returns so many bytes of the file with that name, from a position on.
pub(super) type ReadAt<'a> = dyn FnMut(&str, u64, usize) -> Result<Bytes, String> + 'a;

/// A file's name and size.
pub(super) type File = (String, u64);

pub(super) fn snapshot_name(position: Position) -> String {
    format!("{:020}-{:010}.checkpoint", position.end.0, position.epoch.0)
}

fn number(digits: &str) -> Option<i64> {
    digits.parse().ok().filter(|_| digits.bytes().all(|digit| digit.is_ascii_digit()))
}

/// Where the snapshot with this name ends; none if it is no snapshot's name.
pub fn snapshot_position(name: &str) -> Option<Position> {
    let (end, epoch) = name.strip_suffix(".checkpoint")?.split_once('-')?;
    let epoch = LeaderEpoch(i32::try_from(number(epoch)?).ok()?);
    Some(Position { epoch, end: Offset(number(end)?) })
}

/// The snapshot that Kafka would load.
pub(super) fn newest_snapshot(files: &[File]) -> Option<(Position, &File)> {
    let snapshots = files.iter().filter_map(|file| Some((snapshot_position(&file.0)?, file)));
    snapshots.max_by_key(|(position, _)| (position.end, position.epoch))
}

/// The segments with their base offsets, the oldest first.
pub(super) fn segments(files: &[File]) -> Vec<(Offset, &File)> {
    let base = |name: &str| number(name.strip_suffix(".log")?).map(Offset);
    let mut all: Vec<_> = files.iter().filter_map(|file| Some((base(&file.0)?, file))).collect();
    all.sort();
    all
}

/// Reads one file from its start to its end.
pub(super) struct BatchReader<'a, 'b> {
    file: &'a File,
    read_at: &'a mut ReadAt<'b>,
    /// Where the next batch begins.
    pub(super) position: u64,
    piece: Bytes,
    piece_position: u64,
    false_headers: usize,
}

impl<'a, 'b> BatchReader<'a, 'b> {
    pub(super) fn new(file: &'a File, read_at: &'a mut ReadAt<'b>) -> Self {
        let piece = Bytes::new();
        Self { file, read_at, position: 0, piece, piece_position: 0, false_headers: 0 }
    }

    pub(super) fn is_at_end(&self) -> bool {
        self.position >= self.file.1
    }

    pub(super) fn damaged(&self, position: u64, reason: impl ToString) -> KraftError {
        KraftError::Damaged { file: self.file.0.clone(), position, reason: reason.to_string() }
    }

    /// Takes the next batch. Fails with [`KraftError::Damaged`], and stays, if there is no whole one.
    pub(super) fn next_batch(&mut self) -> Result<Batch, KraftError> {
        let batch = self.batch_at(self.position)?;
        self.position += batch.bytes.len() as u64;
        Ok(batch)
    }

    /// Goes on to the next whole batch behind damage, or to the end of the file.
    pub(super) fn skip_damage(&mut self) -> Result<(), KraftError> {
        let mut from = self.position + 1;
        loop {
            let piece = self.bytes_at(from, PIECE_BYTES)?;
            if piece.len() < HEADER_BYTES {
                self.position = self.file.1;
                return Ok(());
            }
            for (position, head) in (from..).zip(piece.windows(HEADER_BYTES)) {
                // This log is never compacted: its batches have a record for each offset.
                let is_header = BatchHeader::parse(head).is_ok_and(|header| {
                    header.last_offset_delta.checked_add(1) == Some(header.record_count)
                });
                if is_header && self.is_batch_at(position)? {
                    self.position = position;
                    return Ok(());
                }
            }
            from += (piece.len() - HEADER_BYTES + 1) as u64;
        }
    }

    fn is_batch_at(&mut self, position: u64) -> Result<bool, KraftError> {
        match self.batch_at(position) {
            Ok(_) => Ok(true),
            Err(KraftError::Damaged { .. }) if self.false_headers < MOST_FALSE_HEADERS => {
                self.false_headers += 1;
                Ok(false)
            }
            Err(error) => Err(error),
        }
    }

    fn batch_at(&mut self, position: u64) -> Result<Batch, KraftError> {
        let head = self.bytes_at(position, HEADER_BYTES)?;
        let header = BatchHeader::parse(&head).map_err(|error| self.damaged(position, error))?;
        let size_bytes = header.size_bytes();
        if size_bytes > MAX_BATCH_BYTES {
            return Err(self.damaged(position, format!("a batch claims {size_bytes} bytes")));
        }
        let mut bytes = self.bytes_at(position, size_bytes)?;
        let batch = Batch::split_from(&mut bytes).map_err(|error| self.damaged(position, error))?;
        batch.verify_crc().map_err(|error| self.damaged(position, error))?;
        Ok(batch)
    }

    /// So many bytes, or all that the file has from there on.
    pub(super) fn bytes_at(&mut self, position: u64, length: usize) -> Result<Bytes, KraftError> {
        let rest = usize::try_from(self.file.1.saturating_sub(position)).unwrap_or(usize::MAX);
        let length = length.min(rest);
        if length == 0 {
            return Ok(Bytes::new());
        }
        let piece_end = self.piece_position + self.piece.len() as u64;
        if position < self.piece_position || position + length as u64 > piece_end {
            let file = self.file;
            let unreadable = |reason| KraftError::Unreadable { file: file.0.clone(), reason };
            let wanted = length.max(PIECE_BYTES).min(rest);
            let piece = (self.read_at)(&file.0, position, wanted).map_err(unreadable)?;
            if piece.len() != wanted {
                return Err(unreadable("its size has changed; does Kafka still run?".to_owned()));
            }
            (self.piece, self.piece_position) = (piece, position);
        }
        let start = (position - self.piece_position) as usize;
        Ok(self.piece.slice(start..start + length))
    }
}
