//! Reads the keys and values of records whose schemas are registered.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::Notation;
use super::framing::{self, SchemaId};
use super::parsed::Parsed;
use super::registry::{Registry, SchemaVersion};

/// Binary data can look like any number of ids.
const MAX_KNOWN: usize = 10_000;

/// Reads fields with the schemas that they name. It parses each schema once.
#[derive(Debug)]
pub struct Reader {
    registry: Arc<Registry>,
    /// None: the schema is unknown or faulty.
    known: BTreeMap<SchemaId, Option<Arc<Known>>>,
}

#[derive(Debug)]
pub(crate) struct Known {
    pub version: SchemaVersion,
    pub schema: Parsed,
}

/// A field as its schema describes it.
#[derive(Debug, Clone, PartialEq)]
pub struct Decoded {
    /// The data, as JSON.
    pub json: String,
    /// The schema that the field names.
    pub schema: SchemaVersion,
}

impl Reader {
    /// Reads with the schemas of `registry`.
    #[must_use]
    pub fn new(registry: Arc<Registry>) -> Self {
        Self { registry, known: BTreeMap::new() }
    }

    /// Goes on with the schemas of `registry`.
    pub fn renew(&mut self, registry: Arc<Registry>) {
        if !Arc::ptr_eq(&self.registry, &registry) {
            *self = Self::new(registry);
        }
    }

    /// Reads a key or a value. `header` is the value of the header that may name its schema instead
    /// of the field. Returns none if the field names no known schema, or does not fit it: then it is
    /// something else.
    pub fn decode(&mut self, field: &[u8], header: Option<&[u8]>) -> Option<Decoded> {
        self.decode_in(Notation::Standard, field, header)
    }

    /// Like [`Reader::decode`], in a notation.
    pub fn decode_in(
        &mut self,
        notation: Notation,
        field: &[u8],
        header: Option<&[u8]>,
    ) -> Option<Decoded> {
        let (id, data) = framing::named(field, header)?;
        let known = self.known(id)?;
        let json = known.schema.decode_in(notation, data).ok()?;
        Some(Decoded { json, schema: known.version.clone() })
    }

    /// True if a field, or its beginning, names a known schema.
    pub fn knows(&mut self, field: &[u8], header: Option<&[u8]>) -> bool {
        framing::named(field, header).and_then(|(id, _)| self.known(id)).is_some()
    }

    /// The Protobuf message that a field says it is.
    pub fn message_of(&mut self, field: &[u8], header: Option<&[u8]>) -> Option<String> {
        let (id, data) = framing::named(field, header)?;
        self.known(id)?.schema.message_of(data)
    }

    /// The same schema as a version of `subject`, if that has it too.
    #[must_use]
    pub fn under_subject(&self, schema: SchemaVersion, subject: &str) -> SchemaVersion {
        let own = self.registry.schema_by_id(schema.id, Some(subject)).ok();
        own.filter(|own| &*own.subject == subject && own.content.guid == schema.content.guid)
            .unwrap_or(schema)
    }

    pub(crate) fn registry(&self) -> &Registry {
        &self.registry
    }

    pub(crate) fn known(&mut self, id: SchemaId) -> Option<Arc<Known>> {
        if self.known.len() >= MAX_KNOWN {
            self.known.clear();
        }
        self.known.entry(id).or_insert_with(|| find(&self.registry, id).map(Arc::new)).clone()
    }
}

fn find(registry: &Registry, id: SchemaId) -> Option<Known> {
    let version = match id {
        SchemaId::Id(id) => registry.schema_by_id(id, None),
        SchemaId::Guid(guid) => registry.schema_by_guid(&guid.to_string()),
    };
    let version = version.ok()?;
    let schema = registry.parse(&version).ok()?;
    Some(Known { version, schema })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use crate::registry::{Change, NewSchema};

    #[test]
    fn keys_and_values_are_decoded_by_their_schema_id() {
        let mut registry = Registry::default();
        let schema = NewSchema { schema: Some(r#""long""#.to_owned()), ..NewSchema::default() };
        let subject = "orders-value".to_owned();
        let change = Change::Register { subject, schema, normalize: false, force: false };
        for record in registry.decide(change).unwrap().records {
            registry.apply(&record).unwrap();
        }
        let guid = registry.schema_by_id(1, None).unwrap().content.guid;
        let in_header = [&[1][..], guid.as_bytes()].concat();
        let mut reader = Reader::new(Arc::new(registry));
        for (field, header, json) in [
            (framing::join(1, &[84]), None, Some("42")),
            (vec![84], Some(&in_header[..]), Some("42")),
            (framing::join(2, &[84]), None, None),
            (framing::join(1, &[84, 1]), None, None),
            (b"{}".to_vec(), None, None),
            (vec![], None, None),
        ] {
            let decoded = reader.decode(&field, header);
            assert_eq!(decoded.as_ref().map(|it| it.json.as_str()), json, "{field:?}");
            assert!(decoded.is_none_or(|it| &*it.schema.subject == "orders-value"));
        }
    }
}
