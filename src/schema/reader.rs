//! Reads the keys and values of records whose schemas are registered.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::framing::{self, SchemaId};
use super::parsed::Parsed;
use super::registry::{Registry, SchemaVersion};

/// Reads fields with the schemas that they name. It parses each schema once.
#[derive(Debug)]
pub struct Reader {
    registry: Arc<Registry>,
    /// None: the schema is unknown or faulty.
    known: BTreeMap<SchemaId, Option<Arc<Known>>>,
}

#[derive(Debug)]
struct Known {
    version: SchemaVersion,
    schema: Parsed,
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
        let (id, data) = match header.and_then(framing::in_header) {
            Some(id) => (id, field),
            None => framing::split(field)?,
        };
        let registry = &self.registry;
        let known = self.known.entry(id).or_insert_with(|| find(registry, id).map(Arc::new));
        let known = known.as_ref()?;
        let json = known.schema.decode(data).ok()?;
        Some(Decoded { json, schema: known.version.clone() })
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
