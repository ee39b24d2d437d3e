//! Decodes the records of a batch. Every length and count is checked against the remaining bytes
//! before anything is sliced or allocated.

use std::borrow::Cow;

use bytes::Bytes;

use crate::{BatchHeader, RecordError, TimestampType, varint};
use ottla_types::{Offset, TimestampMs};

/// The shortest record: a length, attributes, two deltas, two null lengths and a count.
const MIN_RECORD_BYTES: usize = 7;
/// The shortest header: an empty key and a null value.
const MIN_HEADER_BYTES: usize = 2;

/// One record. Key and value are slices of the batch or of its unpacked content.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record {
    pub offset: Offset,
    /// The time of creation or of the append, depending on the batch's timestamp type.
    pub timestamp: TimestampMs,
    pub key: Option<Bytes>,
    /// None is a tombstone under compaction.
    pub value: Option<Bytes>,
    /// In order; keys may repeat.
    pub headers: Vec<Header>,
}

/// A header of a record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Header {
    /// The header's name, which need not be UTF-8.
    pub key: Bytes,
    pub value: Option<Bytes>,
}

impl Header {
    /// Returns the value of the last header with this name, if there is one that is not null.
    pub fn last_value<'a>(headers: &'a [Header], name: &str) -> Option<&'a Bytes> {
        headers.iter().rev().find(|header| header.key == name.as_bytes())?.value.as_ref()
    }

    /// Returns the name for display, with U+FFFD for invalid UTF-8, as Kafka does.
    pub fn name(&self) -> Cow<'_, str> {
        String::from_utf8_lossy(&self.key)
    }
}

/// Decodes the records of a batch one by one: short ones take many times their bytes when decoded.
/// Ends after the first error.
#[derive(Debug)]
pub struct Records {
    header: BatchHeader,
    rest: Cursor,
    left: usize,
}

impl Records {
    /// `content` is unpacked, and must hold exactly as many records as `header` says.
    pub fn new(header: BatchHeader, content: Bytes) -> Result<Records, RecordError> {
        let left = usize::try_from(header.record_count)
            .map_err(|_| RecordError::Invalid("the record count is negative"))?;
        if left > content.len() / MIN_RECORD_BYTES {
            return Err(RecordError::Invalid("more records are claimed than fit"));
        }
        Ok(Records { header, rest: Cursor { bytes: content }, left })
    }

    /// Decodes all that are left.
    pub(super) fn into_vec(self) -> Result<Vec<Record>, RecordError> {
        let mut records = Vec::with_capacity(self.left);
        for record in self {
            records.push(record?);
        }
        Ok(records)
    }
}

impl Iterator for Records {
    type Item = Result<Record, RecordError>;

    fn next(&mut self) -> Option<Self::Item> {
        let record = match self.left {
            0 if self.rest.bytes.is_empty() => return None,
            0 => Err(RecordError::Invalid("bytes are left behind the last record")),
            _ => next(&self.header, &mut self.rest),
        };
        match record {
            Ok(_) => self.left -= 1,
            Err(_) => (self.left, self.rest.bytes) = (0, Bytes::new()),
        }
        Some(record)
    }
}

/// Decodes the record at the start of `bytes`, which begin with its length.
pub(super) fn record_at(header: &BatchHeader, bytes: Bytes) -> Result<Record, RecordError> {
    next(header, &mut Cursor { bytes })
}

fn next(header: &BatchHeader, rest: &mut Cursor) -> Result<Record, RecordError> {
    let length = rest.length()?.ok_or(RecordError::Invalid("a record's length is negative"))?;
    let mut body = Cursor { bytes: rest.take(length)? };
    let record = record(header, &mut body)?;
    if !body.bytes.is_empty() {
        return Err(RecordError::Invalid("a record is longer than its content"));
    }
    Ok(record)
}

fn record(header: &BatchHeader, body: &mut Cursor) -> Result<Record, RecordError> {
    let _attributes = body.take(1)?;
    let timestamp_delta = body.number(varint::read_long)?;
    let offset_delta = body.number(varint::read_int)?;
    let key = body.nullable()?;
    let value = body.nullable()?;
    let header_count = usize::try_from(body.number(varint::read_int)?)
        .map_err(|_| RecordError::Invalid("the header count is negative"))?;
    if header_count > body.bytes.len() / MIN_HEADER_BYTES {
        return Err(RecordError::Invalid("more headers are claimed than fit"));
    }
    let mut headers = Vec::with_capacity(header_count);
    for _ in 0..header_count {
        headers.push(record_header(body)?);
    }
    let timestamp = match header.timestamp_type() {
        TimestampType::CreateTime => {
            TimestampMs(header.base_timestamp.0.wrapping_add(timestamp_delta))
        }
        TimestampType::LogAppendTime => header.max_timestamp,
    };
    let offset = Offset(header.base_offset.0.saturating_add(i64::from(offset_delta)));
    Ok(Record { offset, timestamp, key, value, headers })
}

fn record_header(body: &mut Cursor) -> Result<Header, RecordError> {
    let length = body.length()?.ok_or(RecordError::Invalid("a header has no key"))?;
    Ok(Header { key: body.take(length)?, value: body.nullable()? })
}

/// A reader that takes bytes from the front.
#[derive(Debug)]
struct Cursor {
    bytes: Bytes,
}

impl Cursor {
    fn number<T>(
        &mut self,
        read: fn(&mut &[u8]) -> Result<T, RecordError>,
    ) -> Result<T, RecordError> {
        let mut rest = &self.bytes[..];
        let value = read(&mut rest)?;
        let used = self.bytes.len() - rest.len();
        bytes::Buf::advance(&mut self.bytes, used);
        Ok(value)
    }

    /// Reads a length; -1 means null.
    fn length(&mut self) -> Result<Option<usize>, RecordError> {
        match self.number(varint::read_int)? {
            -1 => Ok(None),
            length => usize::try_from(length)
                .map(Some)
                .map_err(|_| RecordError::Invalid("a length is negative")),
        }
    }

    fn take(&mut self, length: usize) -> Result<Bytes, RecordError> {
        if length > self.bytes.len() {
            return Err(RecordError::Invalid("a length exceeds the bytes that are left"));
        }
        Ok(self.bytes.split_to(length))
    }

    fn nullable(&mut self) -> Result<Option<Bytes>, RecordError> {
        match self.length()? {
            None => Ok(None),
            Some(length) => self.take(length).map(Some),
        }
    }
}
