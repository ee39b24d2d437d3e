//! A schema in answers. Each answer tells another part of it.

use std::sync::Arc;

use serde::Serialize;
use uuid::Uuid;

use super::format::formatted;
use super::params::RequestParams;
use ottla_schema::SchemaType;
use ottla_schema::document::Document;
use ottla_schema::registry::{Reference, Registry, RegistryError, SchemaVersion};

/// What an answer tells about a schema. Absent members are left out.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct SchemaBody {
    #[serde(skip_serializing_if = "Option::is_none")]
    subject: Option<Arc<str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    version: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub id: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    guid: Option<Uuid>,
    /// Clients take a schema without a type for Avro. Some know nothing else.
    #[serde(skip_serializing_if = "Option::is_none")]
    schema_type: Option<SchemaType>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    references: Vec<Reference>,
    #[serde(skip_serializing_if = "Option::is_none")]
    metadata: Option<Document>,
    #[serde(skip_serializing_if = "Option::is_none")]
    rule_set: Option<Document>,
    #[serde(skip_serializing_if = "Option::is_none")]
    schema: Option<Arc<str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_id: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    deleted: Option<bool>,
}

impl SchemaBody {
    /// Everything about `found`, in the format that is asked for.
    pub fn whole(
        registry: &Registry,
        found: &SchemaVersion,
        params: &RequestParams,
    ) -> Result<SchemaBody, RegistryError> {
        let content = &found.content;
        Ok(SchemaBody {
            subject: Some(Arc::clone(&found.subject)),
            version: Some(found.version),
            id: Some(found.id),
            guid: params.accepts_new_members.then_some(content.guid),
            schema_type: Some(content.schema_type).filter(|kind| *kind != SchemaType::Avro),
            references: content.references.clone(),
            metadata: content.metadata.clone(),
            rule_set: content.rule_set.clone(),
            schema: Some(formatted(registry, found, params.text("format"))?),
            max_id: None,
            deleted: (found.deleted && params.accepts_new_members).then_some(true),
        })
    }

    /// The answer to a registration. Clients remember the schema in it in place of their own, and
    /// some need that in the form in which they sent it. So it is only told if it has changed.
    pub fn registered(self, is_as_sent: bool, params: &RequestParams) -> SchemaBody {
        let SchemaBody { id, version, guid, .. } = self;
        match (params.accepts_new_members, is_as_sent) {
            (true, true) => SchemaBody { id, version, guid, ..SchemaBody::default() },
            (true, false) => SchemaBody { subject: None, ..self },
            (false, _) => SchemaBody { id, ..SchemaBody::default() },
        }
    }

    /// The schema without the place at which it was found.
    pub fn content(self) -> SchemaBody {
        SchemaBody { subject: None, version: None, id: None, ..self }
    }
}
