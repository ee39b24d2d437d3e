//! Folds records into the state.

use std::sync::Arc;

use super::Registry;
use super::config::Config;
use super::content::Content;
use super::mode::Mode;
use super::record::{Key, Record, VersionKey, integer, parse};
use super::reference::Reference;
use super::subject::Subject;
use super::versions::Stored;
use crate::document::Document;
use crate::{Invalid, SchemaType};

impl Registry {
    /// Folds the next record of the topic in.
    ///
    /// # Errors
    /// The record cannot be understood and was skipped: the error says why, for the log. The state
    /// is sound.
    pub fn apply(&mut self, record: &Record) -> Result<(), Invalid> {
        let key = Key::parse(&record.key)?;
        self.note_form(&key, record);
        match &record.value {
            Some(value) => self.set(key, parse(value)?),
            None => {
                self.unset(&key);
                Ok(())
            }
        }
    }

    fn note_form(&mut self, key: &Key, record: &Record) {
        if key.encode() != record.key {
            let form = (key.clone(), record.key.clone());
            match record.value {
                Some(_) => self.foreign_keys.insert(form),
                None => self.foreign_keys.remove(&form),
            };
        }
    }

    fn set(&mut self, key: Key, value: Document) -> Result<(), Invalid> {
        match key {
            Key::Schema(key) => return self.set_version(key, value),
            Key::Config(scope) => {
                let mut members = into_members(value)?;
                members.retain(|(name, _)| name != "subject");
                self.configs.insert(scope, Config::from_members(members));
            }
            Key::Mode(scope) => {
                let name = value.get("mode").and_then(Document::as_str).unwrap_or_default();
                self.modes.insert(scope, Mode::parse(name).map_err(Invalid::new)?);
            }
            Key::Context(context) => {
                self.contexts.insert(context);
            }
            Key::DeleteSubject(subject) => {
                let last = integer(&value, "version")
                    .ok_or_else(|| Invalid("the deletion names no `version`".to_owned()))?;
                self.hide_versions(&subject, last);
            }
            Key::ClearSubject(scope) => self.forget_deleted(scope.as_ref()),
            Key::HighestId(context) => {
                let id = integer(&value, "highestId")
                    .ok_or_else(|| Invalid("the record has no `highestId`".to_owned()))?;
                self.note_id(&context, id);
                if let Some(occasion) = value.get("after").and_then(Document::as_str) {
                    self.last_gap = Some(occasion.into());
                }
            }
            Key::Noop => {}
        }
        Ok(())
    }

    fn unset(&mut self, key: &Key) {
        match key {
            Key::Schema(key) => {
                self.versions.remove(key);
                self.cleared.remove(key);
            }
            Key::Config(scope) => drop(self.configs.remove(scope)),
            Key::Mode(scope) => drop(self.modes.remove(scope)),
            Key::Context(context) => drop(self.contexts.remove(context)),
            Key::DeleteSubject(_) | Key::ClearSubject(_) | Key::HighestId(_) | Key::Noop => {}
        }
    }

    fn set_version(&mut self, key: VersionKey, value: Document) -> Result<(), Invalid> {
        // Even a schema that cannot be kept has used its id.
        if let Some(id) = integer(&value, "id") {
            self.note_id(key.subject.context(), id);
        }
        let mut stored = read_version(value)?;
        if let Some((_, known)) = self.versions.with_guid(stored.content.guid).next()
            && known.content == stored.content
        {
            stored.content = known.content.clone();
        }
        self.cleared.remove(&key);
        self.versions.insert(key, stored);
        Ok(())
    }

    fn note_id(&mut self, context: &str, id: i32) {
        match self.highest_ids.get_mut(context) {
            Some(highest) => *highest = id.max(*highest),
            None => drop(self.highest_ids.insert(context.into(), id)),
        }
    }

    fn hide_versions(&mut self, subject: &Subject, last: i32) {
        let hidden: Vec<_> = self
            .versions
            .of(subject)
            .filter(|(key, stored)| key.version <= last && !stored.deleted)
            .map(|(key, _)| key.clone())
            .collect();
        hidden.iter().for_each(|key| self.versions.hide(key));
    }

    fn forget_deleted(&mut self, scope: Option<&Subject>) {
        let forgotten: Vec<_> = self
            .versions_within(scope)
            .filter(|(_, stored)| stored.deleted)
            .map(|(key, _)| key.clone())
            .collect();
        for key in forgotten {
            self.versions.remove(&key);
            self.cleared.insert(key);
        }
    }
}

fn into_members(value: Document) -> Result<Vec<(String, Document)>, Invalid> {
    match value {
        Document::Object(members) => Ok(members),
        _ => Err(Invalid("the value is no object".to_owned())),
    }
}

fn read_version(value: Document) -> Result<Stored, Invalid> {
    let mut members = into_members(value)?;
    let mut take = |name: &str| {
        let place = members.iter().position(|(known, _)| known == name)?;
        Some(members.remove(place).1).filter(|value| *value != Document::Null)
    };
    let missing = |name: &str| Invalid(format!("the schema's record has no valid `{name}`"));
    let schema: Arc<str> = match take("schema") {
        Some(Document::Text(text)) => text.into(),
        _ => return Err(missing("schema")),
    };
    let id = match take("id") {
        Some(Document::Number(id)) => id.as_i64().and_then(|id| i32::try_from(id).ok()),
        _ => None,
    };
    let schema_type = match take("schemaType") {
        None => SchemaType::Avro,
        Some(name) => name
            .as_str()
            .and_then(SchemaType::from_name)
            .ok_or_else(|| Invalid(format!("schemas of type {name} are unknown")))?,
    };
    let references = take("references").map_or(Ok(Vec::new()), read_references)?;
    let (metadata, rule_set) = (take("metadata"), take("ruleSet"));
    let deleted = take("deleted") == Some(Document::Bool(true));
    // The key says these.
    for name in ["subject", "version"] {
        take(name);
    }
    // Most records leave nothing, but the room of many members.
    members.shrink_to_fit();
    Ok(Stored {
        id: id.ok_or_else(|| missing("id"))?,
        deleted,
        content: Arc::new(Content::new(schema_type, schema, references, metadata, rule_set)),
        other: members,
    })
}

fn read_references(references: Document) -> Result<Vec<Reference>, Invalid> {
    let Document::List(references) = references else {
        return Err(Invalid("`references` is no list".to_owned()));
    };
    let read = |reference: &Document| {
        let text = |name| reference.get(name).and_then(Document::as_str).map(Arc::from);
        Some(Reference {
            name: text("name")?,
            subject: text("subject")?,
            version: integer(reference, "version")?,
        })
    };
    let read = references.iter().map(read).collect::<Option<_>>();
    read.ok_or_else(|| Invalid("a reference lacks its name, subject or version".to_owned()))
}
