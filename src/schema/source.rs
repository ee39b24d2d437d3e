//! The texts of schemas that others refer to, the rules for new ones, and the error for one that cannot
//! be understood.

use std::sync::Arc;

/// A schema that another one refers to, directly or through others.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Referenced {
    /// The name by which it is referred to: a full name in Avro, a URI in JSON Schema, the path of an
    /// import in Protobuf.
    pub name: Arc<str>,
    /// Its text.
    pub text: Arc<str>,
}

/// The rules by which the text of a schema is read. Registries add rules over time, and these hold
/// only for schemas that come later.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rules {
    /// All rules of today.
    New,
    /// Those that have always been there: another registry may have accepted the schema long ago.
    Registered,
}

/// A schema, or a record, that cannot be understood. The sentence says what is wrong, and where.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Invalid(pub String);

impl Invalid {
    /// Takes the sentence from anything that can be written as text.
    pub fn new(message: impl std::fmt::Display) -> Self {
        Self(message.to_string())
    }
}
