//! The records of a batch, not fully decoded: all that compaction and share groups need.

use crate::delay::{DelayError, due_of};
use crate::{BatchHeader, RecordError, TimestampType, varint};
use ottla_types::TimestampMs;

/// One record's bytes and the fields that compaction needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RawRecord<'a> {
    /// The whole record, including its length.
    pub bytes: &'a [u8],
    /// The timestamp, relative to the batch's base timestamp.
    pub timestamp_delta: i64,
    /// The offset, relative to the batch's base offset.
    pub offset_delta: i32,
    pub key: Option<&'a [u8]>,
    /// False if the value is null.
    pub has_value: bool,
    /// The bytes after the timestamp.
    after_timestamp: &'a [u8],
    /// The bytes after the value.
    after_value: &'a [u8],
    attributes: u8,
}

impl<'a> RawRecord<'a> {
    /// The timestamp that consumers see. `batch` is the header of the record's batch.
    pub fn timestamp(&self, batch: &BatchHeader) -> TimestampMs {
        match batch.timestamp_type() {
            TimestampType::CreateTime => {
                TimestampMs(batch.base_timestamp.0.wrapping_add(self.timestamp_delta))
            }
            TimestampType::LogAppendTime => batch.max_timestamp,
        }
    }

    /// The names and values of the headers, up to the first that is damaged.
    pub fn headers(&self) -> impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)> + use<'a> {
        let mut rest = self.after_value;
        let count = varint::read_int(&mut rest).unwrap_or(0);
        (0..count).map_while(move |_| Some((nullable(&mut rest).ok()??, nullable(&mut rest).ok()?)))
    }

    /// The time at which the record is due, which may be in the past; none if no header delays it.
    pub fn due(
        &self,
        batch: &BatchHeader,
        now: TimestampMs,
    ) -> Result<Option<TimestampMs>, DelayError> {
        due_of(self.headers(), self.timestamp(batch), now)
    }

    /// Writes the record with another timestamp delta.
    pub(super) fn write_with(&self, timestamp_delta: i64, buffer: &mut Vec<u8>) {
        let length = 1 + varint::size_bytes(timestamp_delta) + self.after_timestamp.len();
        varint::write(buffer, i64::try_from(length).unwrap_or(i64::MAX));
        buffer.push(self.attributes);
        varint::write(buffer, timestamp_delta);
        buffer.extend_from_slice(self.after_timestamp);
    }
}

/// Iterates over the records in `content`, the unpacked content of a batch. Ends after the first
/// error.
pub fn raw_records(content: &[u8]) -> RawRecords<'_> {
    RawRecords { rest: content }
}

/// See [`raw_records`].
#[derive(Debug, Clone)]
pub struct RawRecords<'a> {
    rest: &'a [u8],
}

impl<'a> RawRecords<'a> {
    fn read(&mut self) -> Result<RawRecord<'a>, RecordError> {
        let whole = self.rest;
        let length = length(&mut self.rest)?;
        let length = length.ok_or(RecordError::Invalid("a record's length is negative"))?;
        let mut body = take(&mut self.rest, length)?;
        let bytes = &whole[..whole.len() - self.rest.len()];
        let [attributes, ..] = *body else {
            return Err(RecordError::Invalid("a record is empty"));
        };
        body = &body[1..];
        let timestamp_delta = varint::read_long(&mut body)?;
        let after_timestamp = body;
        let offset_delta = varint::read_int(&mut body)?;
        let key = nullable(&mut body)?;
        let has_value = nullable(&mut body)?.is_some();
        Ok(RawRecord {
            bytes,
            timestamp_delta,
            offset_delta,
            key,
            has_value,
            after_timestamp,
            after_value: body,
            attributes,
        })
    }
}

impl<'a> Iterator for RawRecords<'a> {
    type Item = Result<RawRecord<'a>, RecordError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.rest.is_empty() {
            return None;
        }
        let record = self.read();
        if record.is_err() {
            self.rest = &[];
        }
        Some(record)
    }
}

fn length(rest: &mut &[u8]) -> Result<Option<usize>, RecordError> {
    match varint::read_int(rest)? {
        -1 => Ok(None),
        length => usize::try_from(length)
            .map(Some)
            .map_err(|_| RecordError::Invalid("a length is negative")),
    }
}

fn take<'a>(rest: &mut &'a [u8], length: usize) -> Result<&'a [u8], RecordError> {
    let (taken, left) = rest
        .split_at_checked(length)
        .ok_or(RecordError::Invalid("a length exceeds the bytes that are left"))?;
    *rest = left;
    Ok(taken)
}

fn nullable<'a>(rest: &mut &'a [u8]) -> Result<Option<&'a [u8]>, RecordError> {
    match length(rest)? {
        None => Ok(None),
        Some(length) => take(rest, length).map(Some),
    }
}
