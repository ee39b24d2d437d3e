//! The registered schemas, and the versions of subjects that they are.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::fingerprint::fingerprint;
use super::reference::Reference;
use crate::SchemaType;
use crate::document::Document;

/// A version of a subject. It is serialised as the API shows it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct SchemaVersion {
    /// The subject, with its context if that is not the default one.
    pub subject: Arc<str>,
    pub version: i32,
    /// The number under which records name the schema. It is unique within a context.
    pub id: i32,
    /// The version is hidden, but records that name its id can still be read.
    #[serde(default, skip_serializing_if = "is_false")]
    pub deleted: bool,
    #[serde(flatten)]
    pub content: Arc<Content>,
}

/// A schema with all that belongs to it. Equal contents have one id in a context.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Content {
    /// A hash of everything below but the language: the same in all registries.
    pub guid: Uuid,
    #[serde(default, skip_serializing_if = "is_avro")]
    pub schema_type: SchemaType,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub references: Vec<Reference>,
    /// Tags and properties, as they were given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metadata: Option<Document>,
    /// Rules that clients apply to records, as they were given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rule_set: Option<Document>,
    pub schema: Arc<str>,
}

/// A schema that is to be registered, looked up or compared: the body of such a request.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct NewSchema {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub schema: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub schema_type: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub references: Option<Vec<Reference>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metadata: Option<Document>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rule_set: Option<Document>,
    /// The id that the schema has elsewhere. Mode IMPORT takes it over.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub id: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<i32>,
}

impl Content {
    pub fn new(
        schema_type: SchemaType,
        schema: impl Into<Arc<str>>,
        references: Vec<Reference>,
        metadata: Option<Document>,
        rule_set: Option<Document>,
    ) -> Self {
        let schema = schema.into();
        let guid = fingerprint(&schema, &references, metadata.as_ref(), rule_set.as_ref());
        Self { guid, schema_type, references, metadata, rule_set, schema }
    }

    /// A property of the metadata.
    pub(super) fn property(&self, name: &str) -> Option<&str> {
        self.metadata.as_ref()?.get("properties")?.get(name)?.as_str()
    }
}

impl NewSchema {
    /// The id, if one was given. Clients send -1 for none.
    pub(super) fn wanted_id(&self) -> Option<i32> {
        self.id.filter(|id| *id >= 0)
    }

    /// The text, if there is one.
    pub(super) fn text(&self) -> Option<&str> {
        self.schema.as_deref().filter(|text| !text.trim().is_empty())
    }
}

fn is_false(value: &bool) -> bool {
    !value
}

fn is_avro(schema_type: &SchemaType) -> bool {
    *schema_type == SchemaType::Avro
}
