//! Keys and values that have a schema: Avro, JSON Schema and Protobuf. They name it by its id in the
//! registry.

use std::sync::Arc;

use bytes::Bytes;

use crate::clients::Clients;
use crate::rest::error::RestError;
use crate::rights::UserRights;
use ottla_node::schemas::Schemas;
use ottla_protocol::own::SCHEMAS;
use ottla_schema::reader::Reader;
use ottla_schema::registry::{
    Change, ChangeResponse, NewSchema, Registry, RegistryError, SchemaVersion, Version,
};
use ottla_schema::{Parsed, Rules, SchemaType, framing};
use ottla_security::acl::{Operation, ResourceType};
use ottla_types::subject_strategy::SubjectStrategy;

/// The most schemas that are kept for the records of one request.
const MAX_KEPT: usize = 16;

/// The schema that a request names for its keys or values. If it gives neither an id nor a text, it
/// means a version of the subject.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct SchemaSelector {
    pub schema_type: Option<SchemaType>,
    pub id: Option<i32>,
    /// None: the latest version.
    pub version: Option<i32>,
    /// The text of the schema, which is registered if it is new.
    pub text: Option<String>,
    pub subject: Option<String>,
    pub strategy: SubjectStrategy,
}

/// A schema of the registry, to write with.
#[derive(Debug)]
pub(super) struct Registered {
    pub version: SchemaVersion,
    schema: Parsed,
}

impl Registered {
    /// Converts JSON to the bytes of a key or value.
    pub fn encode(&self, json: &str) -> Result<Bytes, RestError> {
        let data =
            self.schema.encode(json).map_err(|wrong| RestError::conversion(wrong.to_string()))?;
        Ok(framing::join(self.version.id, &data).into())
    }
}

/// Finds the schemas for the records of one topic.
pub(super) struct Finder {
    schemas: Arc<Schemas>,
    clients: Arc<Clients>,
    topic: String,
    rights: UserRights,
    kept: Vec<(&'static str, SchemaSelector, Arc<Registered>)>,
}

impl Finder {
    pub fn new(
        schemas: Arc<Schemas>,
        clients: Arc<Clients>,
        topic: &str,
        rights: UserRights,
    ) -> Finder {
        Finder { schemas, clients, topic: topic.to_owned(), rights, kept: Vec::new() }
    }

    /// Finds the schema for a part of the records, `key` or `value`.
    pub async fn find(
        &mut self,
        part: &'static str,
        selector: SchemaSelector,
    ) -> Result<Arc<Registered>, RestError> {
        let known = self.kept.iter().find(|(other, it, _)| *other == part && *it == selector);
        if let Some((_, _, known)) = known {
            return Ok(Arc::clone(known));
        }
        let version = self.version(part, &selector).await?;
        let found = version.content.schema_type;
        if selector.schema_type.is_some_and(|selector| selector != found) {
            let message = format!("the schema with the id {} is one of {found}", version.id);
            return Err(RestError::new(42_205, message));
        }
        let schema = self.schemas.view().parse(&version)?;
        let registered = Arc::new(Registered { version, schema });
        if self.kept.len() == MAX_KEPT {
            self.kept.clear();
        }
        self.kept.push((part, selector, Arc::clone(&registered)));
        Ok(registered)
    }

    async fn version(
        &self,
        part: &str,
        selector: &SchemaSelector,
    ) -> Result<SchemaVersion, RestError> {
        self.rights.refuse_denied_schemas()?;
        self.schemas.loaded().await?;
        if let Some(id) = selector.id {
            return Ok(self.read(|registry| registry.schema_by_id(id, None)).await?);
        }
        let schema_type = selector.schema_type.unwrap_or_default();
        let record_name = || {
            let text = selector.text.as_deref()?;
            Parsed::parse(schema_type, text, &[], Rules::Registered).ok()?.record_name()
        };
        let subject = selector.subject.clone();
        let subject = subject.or_else(|| selector.strategy.subject(&self.topic, part, record_name));
        let subject = subject.ok_or_else(|| {
            RestError::new(
                42_205,
                "the subject needs the name of a record, and the schema has none",
            )
        })?;
        let Some(text) = &selector.text else {
            let version = selector.version.map_or(Version::Latest, Version::Number);
            return Ok(self.read(|registry| registry.version(&subject, version, false)).await?);
        };
        let schema = NewSchema {
            schema: Some(text.clone()),
            schema_type: Some(schema_type.name().to_owned()),
            ..NewSchema::default()
        };
        if let Ok(known) = self.schemas.view().lookup(&subject, &schema, false, false) {
            return Ok(known);
        }
        let rights = self.rights.current()?;
        rights.require(Operation::Write, ResourceType::Topic, SCHEMAS)?;
        let change = Change::Register { subject, schema, normalize: false, force: false };
        match self.schemas.change_through(self.clients.of(&rights), change).await? {
            ChangeResponse::Schema(registered) => Ok(registered),
            _ => Err(RestError::new(40_801, "the registry gave the answer to another question")),
        }
    }

    /// Reads from the registry. What is missing may have been written through another node a moment
    /// ago, so it looks twice.
    async fn read<T>(
        &self,
        read: impl Fn(&Registry) -> Result<T, RegistryError>,
    ) -> Result<T, RegistryError> {
        match read(&self.schemas.view()) {
            Err(error) if error.status() == 404 => {
                self.schemas.catch_up().await;
                read(&self.schemas.view())
            }
            found => found,
        }
    }
}

impl From<RegistryError> for RestError {
    fn from(error: RegistryError) -> RestError {
        let code = if error.status() < 500 { 42_205 } else { 40_801 };
        RestError::new(code, format!("schema registry: {}", error.message))
    }
}

/// Reads keys and values with the schemas that they name.
pub(crate) struct SchemaReader {
    schemas: Arc<Schemas>,
    reader: Reader,
}

impl SchemaReader {
    pub fn new(schemas: Arc<Schemas>) -> SchemaReader {
        let reader = Reader::new(schemas.view());
        SchemaReader { schemas, reader }
    }

    /// Converts a key or value to JSON. `header` is the value of the header that may name its schema.
    pub async fn decode(
        &mut self,
        schema_type: SchemaType,
        field: &[u8],
        header: Option<&[u8]>,
    ) -> Result<String, String> {
        self.reader.renew(self.schemas.view());
        let mut decoded = self.reader.decode(field, header);
        if decoded.is_none() {
            // Its schema may have been registered a moment ago.
            self.schemas.catch_up().await;
            self.reader.renew(self.schemas.view());
            decoded = self.reader.decode(field, header);
        }
        match decoded {
            Some(decoded) if decoded.schema.content.schema_type == schema_type => Ok(decoded.json),
            Some(decoded) => {
                Err(format!("its schema is one of {}", decoded.schema.content.schema_type))
            }
            None => Err("it names no schema of the registry, or does not fit it".to_owned()),
        }
    }
}
