//! A schema of any language, parsed.

use super::{
    Difference, Invalid, Notation, Referenced, Roles, Rules, SchemaType, avro, json, protobuf,
};

/// A parsed schema.
#[derive(Debug, Clone)]
pub enum Parsed {
    Avro(avro::Schema),
    Json(json::Schema),
    Protobuf(protobuf::Schema),
}

/// Does the same with a schema of each language.
macro_rules! with_schema {
    ($parsed:expr, $schema:ident => $result:expr) => {
        match $parsed {
            Parsed::Avro($schema) => $result,
            Parsed::Json($schema) => $result,
            Parsed::Protobuf($schema) => $result,
        }
    };
}

impl Parsed {
    /// Parses a text. `references` holds all schemas that it needs, directly or not, each after
    /// those that it needs itself.
    ///
    /// # Errors
    /// The text is no schema of this language, or refers to something that is missing.
    pub fn parse(
        schema_type: SchemaType,
        text: &str,
        references: &[Referenced],
        rules: Rules,
    ) -> Result<Self, Invalid> {
        match schema_type {
            SchemaType::Avro => avro::Schema::parse_by(rules, text, references).map(Self::Avro),
            SchemaType::Json => json::Schema::parse_by(rules, text, references).map(Self::Json),
            SchemaType::Protobuf => protobuf::Schema::parse(text, references).map(Self::Protobuf),
        }
    }

    /// The language.
    #[must_use]
    pub fn schema_type(&self) -> SchemaType {
        match self {
            Self::Avro(_) => SchemaType::Avro,
            Self::Json(_) => SchemaType::Json,
            Self::Protobuf(_) => SchemaType::Protobuf,
        }
    }

    /// The text as the registry stores, compares and returns it.
    #[must_use]
    pub fn canonical(&self) -> String {
        with_schema!(self, schema => schema.canonical())
    }

    /// The same text for all schemas that mean the same.
    #[must_use]
    pub fn normalized(&self) -> String {
        with_schema!(self, schema => schema.normalized())
    }

    /// The same schema, written without references if its language permits that: Avro does.
    #[must_use]
    pub fn resolved(&self) -> Self {
        match self {
            Self::Avro(schema) => Self::Avro(schema.resolved()),
            Self::Json(_) | Self::Protobuf(_) => self.clone(),
        }
    }

    /// Why records of `writer` could not be read with this schema; empty if they can.
    #[must_use]
    pub fn cannot_read(&self, writer: &Self, roles: Roles<'_>) -> Vec<Difference> {
        match (self, writer) {
            (Self::Avro(reader), Self::Avro(writer)) => reader.cannot_read(writer, roles),
            (Self::Json(reader), Self::Json(writer)) => reader.cannot_read(writer, roles),
            (Self::Protobuf(reader), Self::Protobuf(writer)) => reader.cannot_read(writer, roles),
            _ => vec![self.speaks_another_language(writer, roles)],
        }
    }

    fn speaks_another_language(&self, writer: &Self, roles: Roles<'_>) -> Difference {
        Difference {
            kind: "SCHEMA_TYPE_CHANGED",
            place: String::new(),
            message: format!(
                "{} is a schema of type {} and {} is one of type {}",
                roles.reader,
                self.schema_type(),
                roles.writer,
                writer.schema_type()
            ),
        }
    }

    /// A record's bytes, without the schema's id, as JSON text.
    ///
    /// # Errors
    /// The bytes do not fit the schema.
    pub fn decode(&self, bytes: &[u8]) -> Result<String, Invalid> {
        with_schema!(self, schema => schema.decode(bytes))
    }

    /// JSON text as a record's bytes, without the schema's id.
    ///
    /// # Errors
    /// The text is no JSON or does not fit the schema.
    pub fn encode(&self, json: &str) -> Result<Vec<u8>, Invalid> {
        with_schema!(self, schema => schema.encode(json))
    }

    /// Like [`Parsed::decode`], in a notation.
    ///
    /// # Errors
    /// The bytes do not fit the schema.
    pub fn decode_in(&self, notation: Notation, bytes: &[u8]) -> Result<String, Invalid> {
        match self {
            Self::Avro(schema) => schema.decode_in(notation, bytes),
            Self::Json(schema) => schema.decode(bytes),
            Self::Protobuf(schema) => schema.decode_in(notation, bytes),
        }
    }

    /// Like [`Parsed::encode`], in a notation. `message` names one of a Protobuf schema; by default its first.
    ///
    /// # Errors
    /// The text is no JSON or does not fit the schema.
    pub fn encode_in(
        &self,
        notation: Notation,
        json: &str,
        message: Option<&str>,
    ) -> Result<Vec<u8>, Invalid> {
        match self {
            Self::Avro(schema) => schema.encode_in(notation, json),
            Self::Json(schema) => schema.encode(json),
            Self::Protobuf(schema) => schema.encode_in(notation, json, message),
        }
    }

    /// The Protobuf message that a record's bytes say they are.
    #[must_use]
    pub fn message_of(&self, bytes: &[u8]) -> Option<String> {
        match self {
            Self::Protobuf(schema) => schema.message_of(bytes),
            Self::Avro(_) | Self::Json(_) => None,
        }
    }

    /// The name of the record that the schema describes, if it has one.
    #[must_use]
    pub fn record_name(&self) -> Option<String> {
        with_schema!(self, schema => schema.record_name())
    }
}
