//! Reads the headers of the batches in a file of Kafka's, of which nothing is known yet.

use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;

use crate::error::StorageError;
use crate::segment::scan::Located;
use crate::takeover::error::ImportError;
use ottla_record::{BatchHeader, CRC_FROM, HEADER_BYTES};
use ottla_storage::{Disk, DiskFile, OpenMode};
use ottla_types::Offset;

/// Bytes that are read at once by a look at a few headers.
pub(super) const GLANCE_BYTES: u64 = 8 << 10;
/// Bytes that are read at once by a walk through a whole file.
pub(super) const SCAN_BYTES: u64 = 128 << 10;
/// The least length of a message in the old formats.
const LEAST_OLD_BYTES: u64 = 14;

/// The reason why no further batch comes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Stop {
    /// The file ends.
    End,
    /// Zeros follow, as `log.preallocate` leaves them.
    Zeros,
    Broken(String),
}

/// A walk from batch to batch. Their offsets must rise.
pub(super) struct Walk<'a> {
    file: Arc<dyn DiskFile>,
    path: &'a Path,
    base_offset: Offset,
    pub(super) file_bytes: u64,
    /// The end of the last batch, in the file and in offsets.
    pub(super) position: u64,
    pub(super) next_offset: Offset,
    window: Bytes,
    window_start: u64,
    window_bytes: u64,
}

impl<'a> Walk<'a> {
    pub(super) fn open(
        disk: &dyn Disk,
        path: &'a Path,
        base_offset: Offset,
        window_bytes: u64,
    ) -> Result<Self, StorageError> {
        let file = disk.open(path, OpenMode::Read).map_err(StorageError::io("open", path))?;
        Ok(Self {
            file_bytes: file.size_bytes().map_err(StorageError::io("size of", path))?,
            file,
            path,
            base_offset,
            position: 0,
            next_offset: base_offset,
            window: Bytes::new(),
            window_start: 0,
            window_bytes,
        })
    }

    /// Goes on at a position within the file.
    pub(super) fn go_to(&mut self, position: u64) {
        (self.position, self.next_offset) = (position.min(self.file_bytes), self.base_offset);
    }

    /// Passes the next batch. With `verify` its checksum must be right.
    pub(super) fn step(&mut self, verify: bool) -> Result<Result<Located, Stop>, ImportError> {
        let (position, left) = (self.position, self.file_bytes - self.position);
        if left == 0 {
            return Ok(Err(Stop::End));
        }
        let head = self.read(position, left.min(HEADER_BYTES as u64))?;
        if head.iter().all(|&byte| byte == 0) {
            return Ok(Err(Stop::Zeros));
        }
        if let Some(magic) = self.old_format(&head, left) {
            return Err(ImportError::OldFormat { path: self.path.to_owned(), magic });
        }
        let broken = |reason: String| Ok(Err(Stop::Broken(reason)));
        let header = match BatchHeader::parse(&head) {
            Ok(header) => header,
            Err(error) => return broken(error.to_string()),
        };
        let located = Located { position, header };
        let header = &located.header;
        if located.end() > self.file_bytes {
            return broken(format!("a batch of {} bytes ends after {left}", header.size_bytes()));
        }
        if header.base_offset < self.next_offset
            || header.last_offset_delta < 0
            || !self.can_hold(header.last_offset())
        {
            let (base, due) = (header.base_offset, self.next_offset);
            return broken(format!("a batch at offset {base} lies where {due} is due"));
        }
        if verify && self.checksum(position + CRC_FROM as u64, located.end())? != header.crc {
            return broken(format!(
                "the batch at offset {} has a wrong checksum",
                header.base_offset
            ));
        }
        (self.position, self.next_offset) = (located.end(), header.next_offset());
        Ok(Ok(located))
    }

    /// Returns the bytes of a control batch, whose record tells what it is. No marker is larger than a window.
    pub(super) fn control_bytes(&mut self, located: &Located) -> Result<Bytes, StorageError> {
        let size_bytes = located.header.size_bytes() as u64;
        if located.header.is_control() && size_bytes <= SCAN_BYTES {
            self.read(located.position, size_bytes)
        } else {
            Ok(Bytes::new())
        }
    }

    fn can_hold(&self, offset: Offset) -> bool {
        let relative = offset.0.saturating_sub(self.base_offset.0);
        (0..=i64::from(i32::MAX)).contains(&relative)
    }

    /// Returns the format of an old message. Its offset and length must fit, or any rubbish might pass for one.
    fn old_format(&self, head: &[u8], left: u64) -> Option<u8> {
        let (offset, rest) = head.split_first_chunk::<8>()?;
        let (length, rest) = rest.split_first_chunk::<4>()?;
        let magic = *rest.get(4)?;
        let fits = (LEAST_OLD_BYTES..left).contains(&u64::from(u32::from_be_bytes(*length)));
        (magic < 2 && fits && self.can_hold(Offset(i64::from_be_bytes(*offset)))).then_some(magic)
    }

    fn checksum(&mut self, mut from: u64, to: u64) -> Result<u32, StorageError> {
        let mut crc = 0;
        while from < to {
            let bytes = self.read(from, (to - from).min(self.window_bytes))?;
            crc = crc32c::crc32c_append(crc, &bytes);
            from += bytes.len() as u64;
        }
        Ok(crc)
    }

    /// Reads bytes that lie within the file.
    fn read(&mut self, position: u64, length: u64) -> Result<Bytes, StorageError> {
        let size = |bytes: u64| usize::try_from(bytes).unwrap_or(usize::MAX);
        let window_end = self.window_start + self.window.len() as u64;
        if position < self.window_start || position + length > window_end {
            let wanted = self.window_bytes.min(self.file_bytes - position).max(length);
            let read = self.file.read_vec_at(size(wanted), position);
            self.window = read.map_err(StorageError::io("read", self.path))?.into();
            self.window_start = position;
        }
        let at = size(position - self.window_start);
        Ok(self.window.slice(at..at + size(length)))
    }
}
