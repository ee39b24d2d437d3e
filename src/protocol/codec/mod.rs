//! The encoding of Kafka's types, and the `message!` macro, which declares messages.
//!
//! - `reader`: takes slices of a frame; checks every count against the remaining bytes
//! - `writer`: builds a frame from parts; keeps large byte strings by reference
//! - `records`: record batches, of which the most may still lie on a disk
//! - `text`: [`Str`], a string that is a slice of its frame
//! - `field`: the encoding of each type, compact (flexible versions, KIP-482) or not
//! - `macros`: `message!`

mod field;
mod macros;
mod reader;
mod records;
#[cfg(test)]
mod tests;
mod text;
mod writer;

use std::fmt::Debug;
use std::ops::RangeInclusive;

use bytes::Bytes;

pub use field::{
    Draw, Field, Form, Structure, TaggedFields, read_present, read_tagged_fields, sample_present,
    write_emptied, write_present, write_tagged_fields,
};
pub use reader::{DecodeError, Reader};
pub use records::Records;
pub use text::Str;
pub use writer::{EncodeError, EncodedElements, Part, Writer};

use crate::ApiKey;

/// Data with versions, each of which has its own encoding.
pub trait Message: Sized + Default + Clone + Debug + PartialEq {
    /// Appends the message in `version`.
    ///
    /// # Errors
    /// A field that `version` lacks has a value that must not be dropped, or a length does not fit
    /// its field.
    fn encode(&self, writer: &mut Writer, version: i16) -> Result<(), EncodeError>;

    /// Reads the message in `version`. Fields that the version lacks get their defaults.
    ///
    /// # Errors
    /// The bytes are not such a message.
    fn decode(reader: &mut Reader, version: i16) -> Result<Self, DecodeError>;

    /// Reads a message in `version` that takes up all of `bytes`.
    ///
    /// # Errors
    /// The bytes are not such a message, or some are left over.
    fn decode_all(bytes: Bytes, version: i16) -> Result<Self, DecodeError> {
        let mut reader = Reader::new(bytes);
        let message = Self::decode(&mut reader, version)?;
        reader.finish()?;
        Ok(message)
    }

    /// Returns a message that says nothing but this error; none if it has no place for one.
    fn failure(code: i16) -> Option<Self>;

    /// Returns a random message that is valid in `version`, for tests.
    #[doc(hidden)]
    fn sample(draw: Draw<'_>, version: i16) -> Self;
}

/// A message that gets a response.
pub trait Request: Message + Send + 'static {
    /// The API that it belongs to.
    const API: ApiKey;
    /// The supported versions.
    const VERSIONS: RangeInclusive<i16>;
    /// The first flexible version (KIP-482); `i16::MAX` if there is none.
    const FLEXIBLE: i16;
    /// The response.
    type Response: Message + Send + 'static;
}
