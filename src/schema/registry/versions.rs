//! All registered versions, with the indexes by which they are found.

use std::sync::Arc;

use imbl::{OrdMap, OrdSet};
use uuid::Uuid;

use super::content::{Content, SchemaVersion};
use super::record::VersionKey;
use super::subject::Subject;
use crate::SchemaType;
use crate::document::Document;

/// A version, without its key.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Stored {
    pub id: i32,
    pub deleted: bool,
    pub content: Arc<Content>,
    /// Members of its record that this registry does not know. They are written back.
    pub other: Vec<(String, Document)>,
}

/// A version with its key.
pub(super) type Entry<'a> = (&'a VersionKey, &'a Stored);

/// The versions by subject and number. Copies share their parts.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Versions {
    stored: OrdMap<VersionKey, Stored>,
    by_id: OrdSet<ById>,
    by_content: OrdSet<ByContent>,
    references: OrdSet<ByReference>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct ById {
    context: Arc<str>,
    id: i32,
    key: VersionKey,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct ByContent {
    guid: Uuid,
    context: Arc<str>,
    schema_type: SchemaType,
    id: i32,
    key: VersionKey,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct ByReference {
    target: VersionKey,
    referrer: VersionKey,
}

impl VersionKey {
    pub fn new(subject: &Subject, version: i32) -> Self {
        Self { subject: subject.clone(), version }
    }

    /// The key before all others.
    fn first() -> Self {
        Self::before(&Subject::exactly(""))
    }

    /// The key before those of all versions of a subject.
    fn before(subject: &Subject) -> Self {
        Self::new(subject, i32::MIN)
    }
}

impl Versions {
    pub fn get(&self, key: &VersionKey) -> Option<&Stored> {
        self.stored.get(key)
    }

    pub fn get_with_key<'a>(&'a self, key: &VersionKey) -> Option<Entry<'a>> {
        self.stored.get_key_value(key)
    }

    pub fn insert(&mut self, key: VersionKey, stored: Stored) {
        self.remove(&key);
        let context: Arc<str> = key.subject.context().into();
        for target in targets(&key, &stored) {
            self.references.insert(ByReference { target, referrer: key.clone() });
        }
        self.by_id.insert(by_id(&context, &key, &stored));
        self.by_content.insert(by_content(&context, &key, &stored));
        self.stored.insert(key, stored);
    }

    pub fn remove(&mut self, key: &VersionKey) {
        let Some(stored) = self.stored.remove(key) else { return };
        let context: Arc<str> = key.subject.context().into();
        for target in targets(key, &stored) {
            self.references.remove(&ByReference { target, referrer: key.clone() });
        }
        self.by_id.remove(&by_id(&context, key, &stored));
        self.by_content.remove(&by_content(&context, key, &stored));
    }

    /// Marks a version as deleted.
    pub fn hide(&mut self, key: &VersionKey) {
        if let Some(stored) = self.stored.get_mut(key) {
            stored.deleted = true;
        }
    }

    /// The versions of this subject and of all that follow it in the order of names.
    pub fn starting_at<'a>(
        &'a self,
        subject: &Subject,
    ) -> impl Iterator<Item = Entry<'a>> + use<'a> {
        self.stored.range(VersionKey::before(subject)..)
    }

    /// The versions of one subject, the lowest first.
    pub fn of<'a>(
        &'a self,
        subject: &Subject,
    ) -> impl DoubleEndedIterator<Item = Entry<'a>> + use<'a> {
        self.stored.range(VersionKey::before(subject)..=VersionKey::new(subject, i32::MAX))
    }

    /// The versions with an id.
    pub fn with_id<'a>(
        &'a self,
        context: &str,
        id: i32,
    ) -> impl Iterator<Item = Entry<'a>> + use<'a> {
        let context: Arc<str> = context.into();
        let start = ById { context: context.clone(), id, key: VersionKey::first() };
        self.by_id
            .range(start..)
            .take_while(move |entry| entry.id == id && entry.context == context)
            .filter_map(|entry| self.stored.get_key_value(&entry.key))
    }

    /// The versions of a subject with an id, the lowest first.
    pub fn of_with_id<'a>(
        &'a self,
        subject: &Subject,
        id: i32,
    ) -> impl Iterator<Item = Entry<'a>> + use<'a> {
        let subject = subject.clone();
        let start =
            ById { context: subject.context().into(), id, key: VersionKey::before(&subject) };
        self.by_id
            .range(start..)
            .take_while(move |entry| entry.id == id && entry.key.subject == subject)
            .filter_map(|entry| self.stored.get_key_value(&entry.key))
    }

    /// The lowest id that equal contents have in a context.
    pub fn id_of(&self, context: &str, content: &Content) -> Option<i32> {
        let start = ByContent {
            guid: content.guid,
            context: context.into(),
            schema_type: content.schema_type,
            id: i32::MIN,
            key: VersionKey::first(),
        };
        let found = self.by_content.range(start.clone()..).next()?;
        let is_equal = found.guid == start.guid
            && found.context == start.context
            && found.schema_type == start.schema_type;
        is_equal.then_some(found.id)
    }

    /// The versions with a GUID, in all contexts.
    pub fn with_guid(&self, guid: Uuid) -> impl Iterator<Item = Entry<'_>> {
        let start = ByContent {
            guid,
            context: "".into(),
            schema_type: SchemaType::Avro,
            id: i32::MIN,
            key: VersionKey::first(),
        };
        self.by_content
            .range(start..)
            .take_while(move |entry| entry.guid == guid)
            .filter_map(|entry| self.stored.get_key_value(&entry.key))
    }

    /// The versions that refer to one.
    pub fn referring_to<'a>(
        &'a self,
        target: &VersionKey,
    ) -> impl Iterator<Item = Entry<'a>> + use<'a> {
        let target = target.clone();
        let start = ByReference { target: target.clone(), referrer: VersionKey::first() };
        self.references
            .range(start..)
            .take_while(move |entry| entry.target == target)
            .filter_map(|entry| self.stored.get_key_value(&entry.referrer))
    }
}

fn by_id(context: &Arc<str>, key: &VersionKey, stored: &Stored) -> ById {
    ById { context: context.clone(), id: stored.id, key: key.clone() }
}

fn by_content(context: &Arc<str>, key: &VersionKey, stored: &Stored) -> ByContent {
    ByContent {
        guid: stored.content.guid,
        context: context.clone(),
        schema_type: stored.content.schema_type,
        id: stored.id,
        key: key.clone(),
    }
}

/// The versions that a schema refers to.
fn targets(key: &VersionKey, stored: &Stored) -> impl Iterator<Item = VersionKey> {
    stored.content.references.iter().map(|reference| VersionKey {
        subject: key.subject.beside(&reference.subject),
        version: reference.version,
    })
}

impl Stored {
    pub fn shown(&self, key: &VersionKey) -> SchemaVersion {
        SchemaVersion {
            subject: key.subject.text().clone(),
            version: key.version,
            id: self.id,
            deleted: self.deleted,
            content: self.content.clone(),
        }
    }
}
