//! Protocol Buffers: schemas, what may change in them, and their records.
//!
//! - [`files`]: a schema and its imports, read and resolved; [`known`]: imports that every client
//!   has; [`limits`]: what is refused; [`names`]: where a fault is
//! - [`missing`]: imports that are not there
//! - [`print`]: a schema as text; [`settle`], [`normal`]: the same text for all that mean the same;
//!   [`options`], [`constant`], [`text_format`]: options and their values
//! - [`compare`]: whether records of one schema can be read with another one
//! - [`record`]: records from and to JSON

mod compare;
mod constant;
mod files;
mod known;
mod limits;
mod missing;
mod names;
mod normal;
mod options;
mod print;
mod record;
mod settle;
#[cfg(test)]
mod tests;
mod text_format;

use std::sync::Arc;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use prost_reflect::FileDescriptor;
use prost_reflect::prost_types::FileDescriptorProto;

use super::{Difference, Invalid, Notation, Referenced, Roles};
use files::Files;
use record::indexes;

/// As long as every record may be as JSON, however few bytes it has.
const RECORD_TEXT: usize = 1 << 20;

/// A file of messages.
#[derive(Debug, Clone)]
pub struct Schema {
    canonical: Arc<str>,
    /// The file as it was written, without the places in its text.
    written: Arc<FileDescriptorProto>,
    resolved: FileDescriptor,
}

impl Schema {
    /// Reads a `.proto` text, or the base64 of a `FileDescriptorProto`.
    ///
    /// `references` holds all schemas that this one imports, directly or not, in an order in which
    /// each comes after those that it imports itself.
    ///
    /// # Errors
    /// The text or that of a reference cannot be understood, or imports something that is missing.
    pub fn parse(text: &str, references: &[Referenced]) -> Result<Self, Invalid> {
        let mut files = Files::default();
        for Referenced { name, text } in references {
            let added = files.refer(name, text);
            added.map_err(|error| Invalid(format!("in the reference `{name}`: {error}")))?;
        }
        let mut source = files.read(text)?;
        let canonical: Arc<str> = print::text(&source.file, &source.places).into();
        limits::check_growth(text, &canonical)?;
        source.file.message_type.iter_mut().for_each(limits::move_entries_back);
        let resolved = files.add(&source.file, &canonical)?;
        Ok(Self { canonical, written: Arc::new(source.file), resolved })
    }

    /// The text as the registry stores, compares and returns it.
    #[must_use]
    pub fn canonical(&self) -> String {
        self.canonical.to_string()
    }

    /// The same text for all schemas that mean the same.
    #[must_use]
    pub fn normalized(&self) -> String {
        normal::text(&self.written, &self.resolved)
    }

    /// The schema as the base64 of a `FileDescriptorProto`, for which some clients ask.
    #[must_use]
    pub fn serialized(&self) -> String {
        BASE64_STANDARD.encode(self.resolved.encode_to_vec())
    }

    /// Why records of `writer` cannot be read with this schema; empty if they can. At most 100.
    #[must_use]
    pub fn cannot_read(&self, writer: &Self, roles: Roles<'_>) -> Vec<Difference> {
        compare::compare(&self.resolved, &writer.resolved, roles)
    }

    /// A record's bytes, which begin with the indexes of its message, as JSON text.
    ///
    /// # Errors
    /// The bytes are no record of this schema. The sentence names the field.
    pub fn decode(&self, bytes: &[u8]) -> Result<String, Invalid> {
        self.decode_in(Notation::Standard, bytes)
    }

    pub(crate) fn decode_in(
        &self,
        notation: Notation,
        mut bytes: &[u8],
    ) -> Result<String, Invalid> {
        let message = indexes::read(&self.resolved, &mut bytes)?;
        let limit = RECORD_TEXT + bytes.len().saturating_mul(32);
        record::decode::json(&message, bytes, limit, notation)
    }

    /// The full name of the message that a record's bytes say they are.
    pub(crate) fn message_of(&self, mut bytes: &[u8]) -> Option<String> {
        indexes::read(&self.resolved, &mut bytes).ok().map(|it| it.full_name().to_owned())
    }

    /// JSON text as the bytes of a record that is the schema's first message.
    ///
    /// # Errors
    /// The JSON does not fit the message. The sentence names the field.
    pub fn encode(&self, json: &str) -> Result<Vec<u8>, Invalid> {
        self.encode_in(Notation::Standard, json, None)
    }

    /// JSON text as the bytes of a record that is the message with this full name.
    ///
    /// # Errors
    /// The schema has no such message, or the JSON does not fit it.
    pub fn encode_as(&self, message: &str, json: &str) -> Result<Vec<u8>, Invalid> {
        self.encode_in(Notation::Standard, json, Some(message))
    }

    pub(crate) fn encode_in(
        &self,
        notation: Notation,
        json: &str,
        message: Option<&str>,
    ) -> Result<Vec<u8>, Invalid> {
        let file = indexes::record_file(&self.resolved);
        let first = file.messages().next();
        let message = message.or(first.as_ref().map(|first| first.full_name()));
        let message = message.ok_or_else(|| Invalid::new("the schema has no message"))?;
        let found = self.resolved.parent_pool().get_message_by_name(message);
        let found = found.filter(|found| found.parent_file() == file && !found.is_map_entry());
        let found =
            found.ok_or_else(|| Invalid(format!("the schema has no message `{message}`")))?;
        let mut bytes = indexes::write(&self.resolved, &found);
        bytes.extend(record::encode::bytes(&found, json, notation)?);
        Ok(bytes)
    }

    /// The full name of the first message, or of the first enum if there is none.
    #[must_use]
    pub fn record_name(&self) -> Option<String> {
        let file = indexes::record_file(&self.resolved);
        let message = file.messages().next().map(|message| message.full_name().to_owned());
        message.or_else(|| file.enums().next().map(|one| one.full_name().to_owned()))
    }
}
