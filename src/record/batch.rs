//! One batch, and an iterator over many.

use bytes::Bytes;

use crate::header::CRC_FROM;
use crate::{BatchHeader, Compression, HEADER_BYTES, Record, RecordError, Records};

/// The limit on the unpacked size in [`Batch::records`].
pub const MAX_DECOMPRESSED_BYTES: usize = 256 << 20;

/// One complete batch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Batch {
    pub header: BatchHeader,
    /// The whole batch, including the header.
    pub bytes: Bytes,
}

impl Batch {
    /// Splits the first batch off `bytes`, which stay unchanged if there is an error.
    pub fn split_from(bytes: &mut Bytes) -> Result<Batch, RecordError> {
        let header = BatchHeader::parse(bytes)?;
        let needed_bytes = header.size_bytes();
        if bytes.len() < needed_bytes {
            return Err(RecordError::Incomplete { needed_bytes, available_bytes: bytes.len() });
        }
        Ok(Batch { header, bytes: bytes.split_to(needed_bytes) })
    }

    /// Returns an error if the checksum does not match.
    pub fn verify_crc(&self) -> Result<(), RecordError> {
        verify_crc(&self.header, &self.bytes)
    }

    /// Returns the records, unpacked to at most [`MAX_DECOMPRESSED_BYTES`].
    pub fn records(&self) -> Result<Vec<Record>, RecordError> {
        self.records_within(MAX_DECOMPRESSED_BYTES)
    }

    /// Returns the records, unpacked to at most `limit_bytes`.
    pub fn records_within(&self, limit_bytes: usize) -> Result<Vec<Record>, RecordError> {
        Records::new(self.header.clone(), self.content(limit_bytes)?)?.into_vec()
    }

    /// Returns the bytes of the records, unpacked to at most `limit_bytes`.
    pub fn content(&self, limit_bytes: usize) -> Result<Bytes, RecordError> {
        let packed = self.bytes.slice(HEADER_BYTES.min(self.bytes.len())..);
        match self.header.compression()? {
            Compression::None => Ok(packed),
            codec => codec.decompress(&packed, limit_bytes),
        }
    }
}

/// Returns an error if the checksum in `header` does not match its batch, `bytes`.
pub fn verify_crc(header: &BatchHeader, bytes: &[u8]) -> Result<(), RecordError> {
    let computed = crc32c::crc32c(bytes.get(CRC_FROM..).unwrap_or_default());
    if computed != header.crc {
        return Err(RecordError::Checksum { stored: header.crc, computed });
    }
    Ok(())
}

/// Iterates over the consecutive batches in `bytes`. Ends after the first error; an incomplete tail
/// is [`RecordError::Incomplete`].
pub fn batches(bytes: &Bytes) -> Batches {
    Batches { rest: bytes.clone() }
}

/// See [`batches`].
#[derive(Debug, Clone)]
pub struct Batches {
    rest: Bytes,
}

impl Iterator for Batches {
    type Item = Result<Batch, RecordError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.rest.is_empty() {
            return None;
        }
        let batch = Batch::split_from(&mut self.rest);
        if batch.is_err() {
            self.rest = Bytes::new();
        }
        Some(batch)
    }
}
