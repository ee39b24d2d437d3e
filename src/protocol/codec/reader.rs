//! Reads values from a frame. A length that the frame merely claims never causes an allocation.

use std::time::Duration;

use bytes::{Buf, Bytes};
use uuid::Uuid;

use crate::codec::Str;

/// The reason why bytes cannot be decoded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The frame ends before the value does.
    #[error("{wanted} bytes are wanted where {remaining} remain")]
    Truncated {
        /// The size of the value, in bytes.
        wanted: usize,
        /// The number of bytes that remain.
        remaining: usize,
    },
    /// A count of elements that the remaining bytes cannot hold.
    #[error("a count of {count} where {remaining} bytes remain")]
    BadCount {
        /// The count in the frame.
        count: i64,
        /// The number of bytes that remain.
        remaining: usize,
    },
    /// A length below zero where null is not allowed.
    #[error("a length of {0}")]
    BadLength(i64),
    /// A variable-length number that does not end.
    #[error("a variable-length number of more than {0} bytes")]
    BadVarint(usize),
    /// A string that is not UTF-8.
    #[error("a string that is not UTF-8")]
    NotUtf8,
    /// Null in a field that must have a value.
    #[error("null where a value must be")]
    UnexpectedNull,
    /// A repeated tag, or one out of order.
    #[error("the tagged field {0} is out of order")]
    BadTag(u32),
    /// A tagged field whose value is shorter than its size says.
    #[error("the tagged field {0} leaves bytes over")]
    TagLeftover(u32),
    /// Bytes remain after the message.
    #[error("{0} bytes are left over")]
    Leftover(usize),
    /// An unknown version.
    #[error("version {0} is not known")]
    UnknownVersion(i16),
    /// A value that its field does not allow.
    #[error("{0}")]
    BadValue(String),
}

/// A position in a frame. The byte strings that it returns are slices of the frame.
#[derive(Debug, Clone)]
pub struct Reader {
    bytes: Bytes,
    throttle_time_ms: i32,
}

impl Reader {
    /// Starts at the beginning of `bytes`.
    pub fn new(bytes: Bytes) -> Self {
        Self { bytes, throttle_time_ms: 0 }
    }

    /// Notes a response's `throttle_time_ms`.
    pub fn note_throttle_time(&mut self, throttle_time_ms: i32) {
        self.throttle_time_ms = throttle_time_ms;
    }

    /// The throttle time of the response that was read.
    pub fn throttle_time(&self) -> Duration {
        Duration::from_millis(u64::try_from(self.throttle_time_ms).unwrap_or(0))
    }

    /// The number of bytes that remain.
    pub fn remaining(&self) -> usize {
        self.bytes.len()
    }

    /// The bytes that remain.
    pub fn remaining_bytes(&self) -> &Bytes {
        &self.bytes
    }

    /// Returns an error if bytes remain.
    pub fn finish(&self) -> Result<(), DecodeError> {
        match self.remaining() {
            0 => Ok(()),
            left => Err(DecodeError::Leftover(left)),
        }
    }

    /// The next `length` bytes, as a slice of the frame.
    pub fn take(&mut self, length: usize) -> Result<Bytes, DecodeError> {
        self.ensure(length)?;
        Ok(self.bytes.split_to(length))
    }

    fn ensure(&self, wanted: usize) -> Result<(), DecodeError> {
        let remaining = self.bytes.len();
        if wanted > remaining {
            return Err(DecodeError::Truncated { wanted, remaining });
        }
        Ok(())
    }

    /// One byte, signed.
    pub fn i8(&mut self) -> Result<i8, DecodeError> {
        self.ensure(1)?;
        Ok(self.bytes.get_i8())
    }

    /// Two bytes, signed.
    pub fn i16(&mut self) -> Result<i16, DecodeError> {
        self.ensure(2)?;
        Ok(self.bytes.get_i16())
    }

    /// Two bytes, unsigned.
    pub fn u16(&mut self) -> Result<u16, DecodeError> {
        self.ensure(2)?;
        Ok(self.bytes.get_u16())
    }

    /// Four bytes, signed.
    pub fn i32(&mut self) -> Result<i32, DecodeError> {
        self.ensure(4)?;
        Ok(self.bytes.get_i32())
    }

    /// Four bytes, unsigned.
    pub fn u32(&mut self) -> Result<u32, DecodeError> {
        self.ensure(4)?;
        Ok(self.bytes.get_u32())
    }

    /// Eight bytes, signed.
    pub fn i64(&mut self) -> Result<i64, DecodeError> {
        self.ensure(8)?;
        Ok(self.bytes.get_i64())
    }

    /// Eight bytes, an IEEE 754 number.
    pub fn f64(&mut self) -> Result<f64, DecodeError> {
        self.ensure(8)?;
        Ok(self.bytes.get_f64())
    }

    /// Sixteen bytes.
    pub fn uuid(&mut self) -> Result<Uuid, DecodeError> {
        self.ensure(16)?;
        Ok(Uuid::from_u128(self.bytes.get_u128()))
    }

    /// An unsigned number of up to five bytes, seven bits each, the lowest first.
    pub fn unsigned_varint(&mut self) -> Result<u32, DecodeError> {
        let mut value = 0_u32;
        for index in 0..5 {
            let byte = self.i8()? as u8;
            let bits = u32::from(byte & 0x7f);
            if index == 4 && bits > 0x0f {
                return Err(DecodeError::BadVarint(5));
            }
            value |= bits << (7 * index);
            if byte & 0x80 == 0 {
                return Ok(value);
            }
        }
        Err(DecodeError::BadVarint(5))
    }

    /// A length in front of a string, byte string or array; `None` is null.
    pub(super) fn length(&mut self, form: LengthForm) -> Result<Option<usize>, DecodeError> {
        let length = match form {
            LengthForm::Compact => i64::from(self.unsigned_varint()?) - 1,
            LengthForm::Two => i64::from(self.i16()?),
            LengthForm::Four => i64::from(self.i32()?),
        };
        match length {
            -1 => Ok(None),
            0.. => usize::try_from(length).map(Some).map_err(|_| DecodeError::BadLength(length)),
            _ => Err(DecodeError::BadLength(length)),
        }
    }

    /// A count of elements of at least `element_size` bytes each; `None` is null.
    pub(super) fn count(
        &mut self,
        form: LengthForm,
        element_size: usize,
    ) -> Result<Option<usize>, DecodeError> {
        let Some(count) = self.length(form)? else { return Ok(None) };
        let remaining = self.remaining();
        if count.checked_mul(element_size.max(1)).is_none_or(|size| size > remaining) {
            let count = i64::try_from(count).unwrap_or(i64::MAX);
            return Err(DecodeError::BadCount { count, remaining });
        }
        Ok(Some(count))
    }

    /// A string of `length` bytes.
    pub(super) fn text(&mut self, length: usize) -> Result<Str, DecodeError> {
        Str::from_utf8(self.take(length)?)
    }
}

impl LengthForm {
    /// The smallest size of such a length, in bytes.
    pub(super) fn size(self) -> usize {
        match self {
            LengthForm::Compact => 1,
            LengthForm::Two => 2,
            LengthForm::Four => 4,
        }
    }
}

/// The encoding of a length.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum LengthForm {
    /// As an unsigned varint of the length plus one.
    Compact,
    /// In two bytes.
    Two,
    /// In four bytes.
    Four,
}
