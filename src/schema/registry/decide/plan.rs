//! A decision in the making, and the records that come of it.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::ChangeResponse;
use crate::SchemaType;
use crate::document::Document;
use crate::registry::Registry;
use crate::registry::error::RegistryError;
use crate::registry::record::{Key, Record, VersionKey, named, number, object, text};
use crate::registry::reference::Reference;
use crate::registry::subject::Subject;
use crate::registry::versions::Stored;

/// How large a record may be: what topics accept unless they are configured for more.
const LARGEST_RECORD: usize = 1_000_000;

/// New values of keys, in their order. Without a value a key is deleted.
pub(super) struct Plan {
    pub changes: Vec<KeyChange>,
    pub response: ChangeResponse,
}

pub(super) enum KeyChange {
    /// A version is written.
    Store(VersionKey, Stored),
    Set(Key, Document),
    Delete(Key),
}

impl Plan {
    /// Nothing has to be written.
    pub fn unchanged(response: ChangeResponse) -> Self {
        Self { changes: Vec::new(), response }
    }
}

impl KeyChange {
    pub fn forget(subject: &Subject, version: i32) -> Self {
        Self::Delete(Key::Schema(VersionKey::new(subject, version)))
    }
}

impl Registry {
    pub(super) fn records(&self, changes: Vec<KeyChange>) -> Result<Vec<Record>, RegistryError> {
        let mut records = self.kept_ids(&changes);
        for change in changes {
            let (key, value) = match change {
                KeyChange::Store(key, stored) => {
                    let value = version_value(&key, stored);
                    (Key::Schema(key), Some(value))
                }
                KeyChange::Set(key, value) => (key, Some(value)),
                KeyChange::Delete(key) => (key, None),
            };
            records.extend(self.foreign_forms(&key).map(|key| Record { key, value: None }));
            records.push(record(&key, value.as_ref())?);
        }
        Ok(records)
    }

    /// Records that keep the highest ids of contexts from being given again, if a version with such
    /// an id is about to vanish, or has: other registries remove it without such a record.
    fn kept_ids(&self, changes: &[KeyChange]) -> Vec<Record> {
        let is_gone = |context: &str, id: i32| self.versions.with_id(context, id).next().is_none();
        let mut kept = BTreeMap::new();
        for change in changes {
            let (key, new_id) = match change {
                KeyChange::Store(key, stored) => (key, Some(stored.id)),
                KeyChange::Delete(Key::Schema(key)) => (key, None),
                _ => continue,
            };
            let old_id = self.versions.get(key).map(|stored| stored.id);
            let highest = self.highest_ids.get_key_value(key.subject.context());
            if let Some((context, highest)) = highest
                && new_id != Some(*highest)
                && (old_id == Some(*highest)
                    || (new_id < Some(*highest) && is_gone(context, *highest)))
            {
                kept.insert(context.clone(), *highest);
            }
        }
        let value =
            |context: &str, id| object([("context", text(context)), ("highestId", number(id))]);
        let records = kept.into_iter().map(|(context, id)| {
            let value = value(&context, id).to_string().into();
            Record { key: Key::HighestId(context).encode(), value: Some(value) }
        });
        records.collect()
    }

    /// Other forms in which records with this key were written.
    fn foreign_forms(&self, key: &Key) -> impl Iterator<Item = Bytes> {
        self.foreign_keys
            .range((key.clone(), Bytes::new())..)
            .take_while(move |(known, _)| known == key)
            .map(|(_, form)| form.clone())
    }
}

fn record(key: &Key, value: Option<&Document>) -> Result<Record, RegistryError> {
    let record = Record { key: key.encode(), value: value.map(|value| value.to_string().into()) };
    let size = record.key.len() + record.value.as_ref().map_or(0, Bytes::len);
    if size > LARGEST_RECORD {
        return Err(RegistryError::too_large(format!(
            "Write failed because it is too large: with its metadata it would take {size} bytes in \
             the registry's topic, and at most {LARGEST_RECORD} are possible"
        )));
    }
    Ok(record)
}

fn version_value(key: &VersionKey, stored: Stored) -> Document {
    let content = &stored.content;
    let mut members = vec![
        ("subject", text(key.subject.text())),
        ("version", number(key.version)),
        ("id", number(stored.id)),
    ];
    if content.schema_type != SchemaType::Avro {
        members.push(("schemaType", text(content.schema_type.name())));
    }
    if !content.references.is_empty() {
        let references = content.references.iter().map(reference_value).collect();
        members.push(("references", Document::List(references)));
    }
    members.extend(content.metadata.clone().map(|metadata| ("metadata", metadata)));
    members.extend(content.rule_set.clone().map(|rule_set| ("ruleSet", rule_set)));
    members.push(("schema", text(&content.schema)));
    members.push(("deleted", Document::Bool(stored.deleted)));
    Document::Object(named(members).into_iter().chain(stored.other).collect())
}

fn reference_value(reference: &Reference) -> Document {
    object([
        ("name", text(&reference.name)),
        ("subject", text(&reference.subject)),
        ("version", number(reference.version)),
    ])
}
