//! Builds a frame from parts.

use std::time::Duration;

use bytes::{Bytes, BytesMut};

use ottla_types::Unread;

/// The reason why a message cannot be written.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum EncodeError {
    /// A field that the version lacks has a value that must not be dropped.
    #[error("{field} holds a value that version {version} cannot carry")]
    NotInVersion {
        /// The field.
        field: &'static str,
        /// The version to be written.
        version: i16,
    },
    /// A field is null, which the version does not allow.
    #[error("{field} is null, which version {version} does not allow")]
    NullInVersion {
        /// The field.
        field: &'static str,
        /// The version to be written.
        version: i16,
    },
    /// A string, byte string or array that is too long for its length field.
    #[error("a length of {0} does not fit")]
    TooLong(usize),
}

/// Byte strings of at least this size become separate parts instead of being copied.
const BY_REFERENCE: usize = 4 * 1024;

/// Most frames fit into this. A buffer that begins empty would grow five times on its way there.
const FIRST_ROOM_BYTES: usize = 256;

/// A part of a frame.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Part {
    Held(Bytes),
    Unread(Unread),
}

impl Part {
    pub fn len(&self) -> usize {
        match self {
            Part::Held(bytes) => bytes.len(),
            Part::Unread(unread) => unread.len(),
        }
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The bytes, if they are held.
    pub fn held(&self) -> Option<&Bytes> {
        match self {
            Part::Held(bytes) => Some(bytes),
            Part::Unread(_) => None,
        }
    }

    /// Returns all parts in one piece. They have to be held.
    pub fn join(parts: &[Part]) -> Bytes {
        if let [Part::Held(only)] = parts {
            return only.clone();
        }
        let mut all = BytesMut::with_capacity(parts.iter().map(Part::len).sum());
        for part in parts {
            debug_assert!(part.held().is_some(), "a part is not held");
            all.extend_from_slice(part.held().map_or(&[], |bytes| bytes));
        }
        all.freeze()
    }
}

impl From<Bytes> for Part {
    fn from(bytes: Bytes) -> Self {
        Part::Held(bytes)
    }
}

/// Elements of an array that were encoded one by one, because all of them together would take too
/// much memory.
#[derive(Debug, Clone, Default)]
pub struct EncodedElements {
    pub count: usize,
    pub parts: Vec<Part>,
    /// As [`Writer::errors`].
    pub errors: Vec<(i16, u64)>,
}

/// Collects a frame's bytes. Small pieces are copied together, large ones kept by reference.
#[derive(Debug, Default)]
pub struct Writer {
    parts: Vec<Part>,
    tail: BytesMut,
    length: usize,
    errors: Vec<(i16, u64)>,
    /// The time that the response tells the client to wait, in milliseconds.
    throttle_time_ms: i32,
    /// The beginning of the next array.
    encoded: Option<Box<EncodedElements>>,
}

impl Writer {
    /// An empty frame.
    pub fn new() -> Self {
        Self::default()
    }

    /// An empty frame of a response that tells the client to wait.
    pub fn throttling(wait: Duration) -> Self {
        let throttle_time_ms = i32::try_from(wait.as_millis()).unwrap_or(i32::MAX);
        Self { throttle_time_ms, ..Self::default() }
    }

    /// Makes `elements` the beginning of the next array that is written.
    pub fn begin_next_array_with(&mut self, elements: EncodedElements) {
        self.encoded = Some(Box::new(elements));
    }

    /// The number of elements with which the next array begins.
    pub(super) fn encoded_count(&self) -> usize {
        self.encoded.as_ref().map_or(0, |elements| elements.count)
    }

    /// Appends these elements.
    pub(super) fn put_encoded(&mut self) {
        if let Some(elements) = self.encoded.take() {
            self.errors.extend(elements.errors);
            self.put_parts(elements.parts);
        }
    }

    /// Puts the time to wait over the field that was just written for it.
    pub fn note_throttle_time(&mut self) {
        if self.throttle_time_ms > 0
            && let Some(field) = self.tail.last_chunk_mut::<4>()
        {
            *field = self.throttle_time_ms.to_be_bytes();
        }
    }

    /// The number of bytes written so far.
    pub fn len(&self) -> usize {
        self.length
    }

    pub fn is_empty(&self) -> bool {
        self.length == 0
    }

    /// Counts an error code that was written into a field.
    pub fn note_error(&mut self, code: i16) {
        if code == 0 {
            return;
        }
        // When many partitions fail, most of them have the same error.
        match self.errors.last_mut().filter(|(last, _)| *last == code) {
            Some((_, times)) => *times += 1,
            None => self.errors.push((code, 1)),
        }
    }

    /// The non-zero error codes in the message, each with the number of times in a row.
    pub fn errors(&self) -> &[(i16, u64)] {
        &self.errors
    }

    /// Returns the parts, in order.
    pub fn into_parts(mut self) -> Vec<Part> {
        self.seal();
        self.parts
    }

    /// Returns the whole frame in one piece. All its parts have to be held.
    pub fn into_bytes(mut self) -> Bytes {
        self.seal();
        Part::join(&self.parts)
    }

    fn seal(&mut self) {
        if !self.tail.is_empty() {
            self.parts.push(self.tail.split().freeze().into());
        }
    }

    /// Appends a copy of `bytes`.
    pub fn put(&mut self, bytes: &[u8]) {
        self.length += bytes.len();
        if self.tail.capacity() == 0 {
            self.tail.reserve(FIRST_ROOM_BYTES.max(bytes.len()));
        }
        self.tail.extend_from_slice(bytes);
    }

    /// Appends `bytes`, by reference if they are large.
    pub fn put_bytes(&mut self, bytes: &Bytes) {
        if bytes.len() < BY_REFERENCE {
            return self.put(bytes);
        }
        self.seal();
        self.length += bytes.len();
        self.parts.push(bytes.clone().into());
    }

    /// Appends bytes that are read when they are sent.
    pub fn put_unread(&mut self, unread: Unread) {
        self.seal();
        self.length += unread.len();
        self.parts.push(Part::Unread(unread));
    }

    /// Appends the contents of `other`.
    pub fn append(&mut self, other: Writer) {
        self.put_parts(other.into_parts());
    }

    fn put_parts(&mut self, parts: Vec<Part>) {
        for part in parts {
            match part {
                Part::Held(bytes) => self.put_bytes(&bytes),
                Part::Unread(unread) => self.put_unread(unread),
            }
        }
    }

    /// Appends an unsigned number in seven-bit groups, the lowest first.
    pub fn unsigned_varint(&mut self, mut value: u32) {
        while value > 0x7f {
            self.put(&[(value as u8 & 0x7f) | 0x80]);
            value >>= 7;
        }
        self.put(&[value as u8]);
    }
}
