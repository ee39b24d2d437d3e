//! Reads the batches of one segment file. After damage it continues with the next batch whose
//! checksum is right.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::{Bytes, BytesMut};

use crate::error::{ReadError, StorageError};
use ottla_record::{Batch, BatchHeader, HEADER_BYTES};
use ottla_storage::{Disk, DiskFile, OpenMode};
use ottla_types::Offset;

/// Bytes that are read at once.
const WINDOW_BYTES: u64 = 1 << 20;
/// Position and value of the format number in a header, by which a search finds candidates.
const MAGIC_AT: usize = 16;
const MAGIC: u8 = 2;
/// The attribute bits that have a meaning.
const KNOWN_ATTRIBUTES: i16 = 0x7f;

/// A batch as it lies in a file.
#[derive(Debug, Clone)]
pub struct InspectedBatch {
    pub position: u64,
    pub batch: Batch,
    /// True if its checksum is right.
    pub is_valid: bool,
}

/// Bytes that are not a batch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DamagedBytes {
    pub position: u64,
    /// Their number, up to the next batch or to the end of the part that is read.
    pub size_bytes: u64,
    /// A description of what is wrong with the first of them.
    pub reason: String,
    /// True if a batch follows them.
    pub is_followed: bool,
}

/// The next part of a file.
#[derive(Debug, Clone)]
pub enum Piece {
    /// A batch, perhaps one whose checksum is wrong.
    Batch(InspectedBatch),
    /// Bytes that are not a batch.
    Damaged(DamagedBytes),
}

/// Reads the batches of one segment file.
#[derive(Debug)]
pub struct SegmentReader {
    file: Arc<dyn DiskFile>,
    path: PathBuf,
    position: u64,
    end: u64,
    file_bytes: u64,
    /// After damage, a candidate that begins below this offset is not taken for a batch.
    next_offset: Offset,
    largest_found: u64,
    window: Bytes,
    window_start: u64,
}

impl SegmentReader {
    /// Opens the file `path`, whatever its name.
    ///
    /// # Errors
    /// It cannot be opened.
    pub fn open(disk: &dyn Disk, path: &Path) -> Result<Self, StorageError> {
        let file = disk.open(path, OpenMode::Read).map_err(StorageError::io("open", path))?;
        let file_bytes = file.size_bytes().map_err(StorageError::io("size of", path))?;
        Ok(Self {
            file,
            path: path.to_owned(),
            position: 0,
            end: file_bytes,
            file_bytes,
            next_offset: Offset::ZERO,
            largest_found: u64::MAX,
            window: Bytes::new(),
            window_start: 0,
        })
    }

    /// Limits reading to the first `bytes` of the file.
    #[must_use]
    pub fn within(mut self, bytes: u64) -> Self {
        self.end = self.file_bytes.min(bytes);
        self
    }

    /// After damage, ignores candidates that claim more than `bytes`.
    #[must_use]
    pub fn finding_at_most(mut self, bytes: u64) -> Self {
        self.largest_found = bytes;
        self
    }

    pub fn file_bytes(&self) -> u64 {
        self.file_bytes
    }

    /// Returns the next piece; `None` at the end.
    ///
    /// # Errors
    /// The file cannot be read on.
    pub fn next_piece(&mut self) -> Result<Option<Piece>, StorageError> {
        if self.position >= self.end {
            return Ok(None);
        }
        let position = self.position;
        let reason = match self.batch_at(position)? {
            Ok(batch) => {
                let after = position + batch.header.size_bytes() as u64;
                let wrong = batch.verify_crc().err();
                // If the length itself is wrong, no batch follows.
                if wrong.is_none() || after == self.end || self.header_at(after)?.is_some() {
                    self.position = after;
                    self.next_offset = self.next_offset.max(batch.header.next_offset());
                    let is_valid = wrong.is_none();
                    return Ok(Some(Piece::Batch(InspectedBatch { position, batch, is_valid })));
                }
                wrong.map(|wrong| wrong.to_string()).unwrap_or_default()
            }
            Err(reason) => reason,
        };
        let found = self.find(position + 1)?;
        self.position = found.unwrap_or(self.end);
        Ok(Some(Piece::Damaged(DamagedBytes {
            position,
            size_bytes: self.position - position,
            reason,
            is_followed: found.is_some(),
        })))
    }

    /// Reads the batch at a position without verifying its checksum, or says what is wrong with its
    /// header.
    fn batch_at(&mut self, position: u64) -> Result<Result<Batch, String>, StorageError> {
        let left = self.end - position;
        let head = self.bytes_at(position, left.min(HEADER_BYTES as u64))?;
        let header = match BatchHeader::parse(&head) {
            Ok(header) => header,
            Err(_) if head.iter().all(|byte| *byte == 0) => {
                return Ok(Err("there are zeros where a batch should begin".to_owned()));
            }
            Err(error) => return Ok(Err(error.to_string())),
        };
        let needed = header.size_bytes() as u64;
        if needed > left {
            let reason = format!("{left} bytes are left, the whole batch would have {needed}");
            return Ok(Err(reason));
        }
        let bytes = self.bytes_at(position, needed)?;
        Ok(Ok(Batch { header, bytes }))
    }

    /// Returns the header at a position, if it is plausible.
    fn header_at(&mut self, position: u64) -> Result<Option<BatchHeader>, StorageError> {
        let left = self.end.saturating_sub(position);
        if left < HEADER_BYTES as u64 {
            return Ok(None);
        }
        let head = self.bytes_at(position, HEADER_BYTES as u64)?;
        let header = BatchHeader::parse(&head).ok();
        Ok(header.filter(|header| {
            let size_bytes = header.size_bytes() as u64;
            size_bytes <= left
                && size_bytes <= self.largest_found
                && header.base_offset >= self.next_offset
                && header.last_offset_delta >= 0
                && header.record_count >= 0
                && header.attributes & !KNOWN_ATTRIBUTES == 0
        }))
    }

    /// Returns the position of the next whole batch with the right checksum.
    fn find(&mut self, from: u64) -> Result<Option<u64>, StorageError> {
        let mut position = from;
        while position + (HEADER_BYTES as u64) <= self.end {
            let length = WINDOW_BYTES.min(self.end - position);
            let bytes = self.bytes_at(position, length)?;
            let candidates = bytes.len() - (HEADER_BYTES - 1);
            for at in (0..candidates).filter(|at| bytes[at + MAGIC_AT] == MAGIC) {
                let candidate = position + at as u64;
                if self.header_at(candidate)?.is_none() {
                    continue;
                }
                if self.batch_at(candidate)?.is_ok_and(|batch| batch.verify_crc().is_ok()) {
                    return Ok(Some(candidate));
                }
            }
            position += candidates as u64;
        }
        Ok(None)
    }

    /// Returns `length` bytes at `position`, which must lie within the file.
    fn bytes_at(&mut self, position: u64, length: u64) -> Result<Bytes, StorageError> {
        let window_end = self.window_start + self.window.len() as u64;
        if position < self.window_start || position + length > window_end {
            let read = length.max(WINDOW_BYTES).min(self.end - position);
            let mut window = BytesMut::zeroed(usize::try_from(read).unwrap_or(usize::MAX));
            self.file
                .read_exact_at(&mut window, position)
                .map_err(StorageError::io("read", &self.path))?;
            self.window = window.freeze();
            self.window_start = position;
        }
        let at = usize::try_from(position - self.window_start).unwrap_or(usize::MAX);
        let length = usize::try_from(length).unwrap_or(usize::MAX);
        Ok(self.window.slice(at..at + length))
    }
}

/// Returns the batches up to the first damage, and last an error for that.
impl Iterator for SegmentReader {
    type Item = Result<InspectedBatch, ReadError>;

    fn next(&mut self) -> Option<Self::Item> {
        let path = self.path.clone();
        let wrong = match self.next_piece() {
            Ok(None) => return None,
            Ok(Some(Piece::Batch(batch))) => return Some(Ok(batch)),
            Ok(Some(Piece::Damaged(DamagedBytes { position, reason, .. }))) => {
                ReadError::Corrupt { path, position, reason }
            }
            Err(StorageError::Io { source, .. }) => ReadError::Io { path, source },
            Err(error) => ReadError::Io { path, source: std::io::Error::other(error) },
        };
        self.position = self.end;
        Some(Err(wrong))
    }
}
