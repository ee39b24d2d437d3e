//! Keys and values with schemas: how messages show them, and how typed ones are written.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::error::ApiError;
use crate::node::Node;
use crate::rights::UserRights;
use ottla_schema::Notation;
use ottla_schema::framing::SchemaId;
use ottla_schema::reader::Reader;

/// The most that is shown of a decoded field that is truncated.
const BEGINNING_BYTES: usize = 16 << 10;

/// A key or a value, deserialized with its schema.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub(super) struct Decoded {
    /// The data, in the JSON of its schema's language.
    json: String,
    /// The data as people type it, if that differs: with decimals, dates and times as text, and optional values
    /// without the name of their type.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    readable: Option<String>,
    schema_id: i32,
    /// The subject and the version under which the schema is registered.
    subject: String,
    version: i32,
    /// The full name of the Protobuf message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    message: Option<String>,
}

impl Decoded {
    /// Decodes a whole field. `header` may name its schema. Of the schema's subjects, `subject` is preferred.
    pub fn of(
        reader: &mut Reader,
        subject: &str,
        field: &[u8],
        header: Option<&[u8]>,
    ) -> Option<Decoded> {
        let standard = reader.decode(field, header)?;
        let readable = reader.decode_in(Notation::Readable, field, header).map(|it| it.json);
        let schema = reader.under_subject(standard.schema, subject);
        Some(Decoded {
            readable: readable.filter(|json| *json != standard.json),
            json: standard.json,
            schema_id: schema.id,
            subject: schema.subject.to_string(),
            version: schema.version,
            message: reader.message_of(field, header),
        })
    }

    pub fn readable(&self) -> &str {
        self.readable.as_ref().unwrap_or(&self.json)
    }

    /// Keeps only the beginning of the readable form, as `json`.
    pub fn beginning(self) -> Decoded {
        let whole = self.readable();
        Decoded {
            json: whole[..whole.floor_char_boundary(BEGINNING_BYTES)].to_owned(),
            readable: None,
            ..self
        }
    }
}

/// A key or a value to serialize with a schema.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Typed {
    /// The data, in the readable form.
    json: String,
    schema_id: i32,
    /// The full name of a Protobuf message; by default the schema's first.
    message: Option<String>,
}

impl Typed {
    /// `header` is the value of the record's header that may name the schema.
    pub fn encode(
        &self,
        node: &Node,
        rights: &UserRights,
        header: Option<&[u8]>,
    ) -> Result<Bytes, ApiError> {
        rights.refuse_denied_schemas()?;
        let schema = (SchemaId::Id(self.schema_id), self.message.as_deref());
        node.schemas
            .reader()
            .encode(schema, &self.json, header)
            .map(Bytes::from)
            .map_err(|fault| ApiError::invalid(fault.0))
    }
}
