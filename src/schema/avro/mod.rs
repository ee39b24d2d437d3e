//! Avro, as Confluent's registry and its clients understand it.
//!
//! A schema's way through the files:
//!
//! - [`parse`] turns the text into [`types`], with [`name`], [`attributes`] and [`defaults`]
//! - [`write`](mod@write) turns types into text again; [`normalize`] removes what makes no
//!   difference
//! - [`compare`] finds out whether records of one schema can be read with another
//! - [`decode`] and [`encode`] turn records into JSON and back, with [`binary`], [`shape`] and
//!   [`logical`]
//! - [`path`] says where a fault is
//!
//! Beyond Avro's specification, the rules are those of its library for Java, on which Confluent's
//! registry is built: logical types do not count when schemas are compared, and types match by
//! their names without the namespace.

mod attributes;
mod binary;
mod compare;
mod decode;
mod defaults;
mod encode;
mod logical;
mod name;
mod normalize;
mod parse;
mod path;
mod shape;
mod types;
mod write;

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::sync::Arc;

use self::compare::Side;
use self::types::{Kind, TypeId, Types};
use self::write::Form;
use super::{Difference, Invalid, Notation, Referenced, Roles, Rules};

/// An Avro schema, ready for use. Copies share everything.
#[derive(Debug, Clone)]
pub struct Schema {
    types: Arc<Types>,
    /// The type of a whole record.
    root: TypeId,
    canonical: Arc<str>,
    normalized: Arc<str>,
    /// The length of its text with all references.
    size_bytes: usize,
}

impl Schema {
    /// Parses a new schema. `references` holds all schemas that it needs, directly or not, each
    /// behind those that it needs itself.
    ///
    /// # Errors
    /// The text is no schema, or needs one that is not among the references.
    pub fn parse(text: &str, references: &[Referenced]) -> Result<Self, Invalid> {
        Self::parse_by(Rules::New, text, references)
    }

    /// As [`Schema::parse`], by the rules for new schemas or for those that are there already: the
    /// latter may have defaults that do not fit, and namespaces such as `com.my-company`.
    ///
    /// # Errors
    /// As [`Schema::parse`].
    pub fn parse_by(rules: Rules, text: &str, references: &[Referenced]) -> Result<Self, Invalid> {
        let parse::Parsed { types, root, referenced } = parse::parse(text, references, rules)?;
        let canonical = write::text(&types, root, &referenced, Form::Canonical).into();
        let normalized = write::text(&types, root, &referenced, Form::Normalized).into();
        let references = references.iter().map(|reference| reference.text.len());
        let size_bytes = text.len() + references.sum::<usize>();
        Ok(Self { types: Arc::new(types), root, canonical, normalized, size_bytes })
    }

    /// The text as the registry stores, compares and returns it.
    #[must_use]
    pub fn canonical(&self) -> String {
        self.canonical.to_string()
    }

    /// The same text for all schemas that mean the same.
    #[must_use]
    pub fn normalized(&self) -> String {
        self.normalized.to_string()
    }

    /// The same schema with everything in its text that it refers to.
    #[must_use]
    pub fn resolved(&self) -> Self {
        let text = |form| write::text(&self.types, self.root, &BTreeSet::new(), form).into();
        let (canonical, normalized) = (text(Form::Canonical), text(Form::Normalized));
        Self { canonical, normalized, ..self.clone() }
    }

    /// Why records of `writer` cannot be read with this schema; empty if they can.
    #[must_use]
    pub fn cannot_read(&self, writer: &Self, roles: Roles<'_>) -> Vec<Difference> {
        compare::differences(self.side(), writer.side(), roles)
    }

    fn side(&self) -> Side<'_> {
        Side { types: &self.types, root: self.root }
    }

    /// A record's bytes as JSON, in Avro's own encoding.
    ///
    /// # Errors
    /// The bytes are no record of this schema. The sentence names the field.
    pub fn decode(&self, bytes: &[u8]) -> Result<String, Invalid> {
        self.decode_in(Notation::Standard, bytes)
    }

    pub(crate) fn decode_in(&self, notation: Notation, bytes: &[u8]) -> Result<String, Invalid> {
        decode::decode(&self.types, self.root, bytes, self.size_bytes, notation)
    }

    /// JSON as a record's bytes.
    ///
    /// # Errors
    /// The text is no record of this schema. The sentence names the field.
    pub fn encode(&self, json: &str) -> Result<Vec<u8>, Invalid> {
        self.encode_in(Notation::Standard, json)
    }

    pub(crate) fn encode_in(&self, notation: Notation, json: &str) -> Result<Vec<u8>, Invalid> {
        encode::encode(&self.types, self.root, json, self.size_bytes, notation)
    }

    /// The full name of a record, by which clients may name a subject. Other types have none.
    #[must_use]
    pub fn record_name(&self) -> Option<String> {
        match self.types.kind(self.root) {
            Kind::Record(record) => Some(record.named.name.to_string()),
            _ => None,
        }
    }
}
