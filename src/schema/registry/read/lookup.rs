//! Is a schema registered under a subject?

use crate::registry::Registry;
use crate::registry::content::{Content, NewSchema, SchemaVersion};
use crate::registry::draft::Draft;
use crate::registry::error::RegistryError;
use crate::registry::metadata::is_same_metadata;
use crate::registry::subject::Subject;
use crate::registry::versions::Entry;
use crate::{Parsed, Rules, SchemaType};

/// How much text is parsed to find a version that is written in another way: by another registry,
/// or with references instead of what they mean.
const MOST_SEARCHED_BYTES: usize = 16 << 20;

impl Registry {
    /// The version that a schema is: of this subject, or of one with the same name in another
    /// context.
    ///
    /// # Errors
    /// The schema is invalid, or not registered there.
    pub fn lookup(
        &self,
        subject: &str,
        schema: &NewSchema,
        normalize: bool,
        deleted: bool,
    ) -> Result<SchemaVersion, RegistryError> {
        let subject = self.actual(subject);
        if let Some((key, stored)) = self.lookup_in(&subject, schema, normalize, deleted)? {
            return Ok(stored.shown(key));
        }
        // What the schema refers to may be missing in other contexts: then it is not registered
        // there.
        let elsewhere = |other: Subject| self.lookup_in(&other, schema, normalize, deleted).ok()?;
        self.namesakes(subject.clone())
            .skip(1)
            .find_map(elsewhere)
            .map(|(key, stored)| stored.shown(key))
            .ok_or_else(|| self.not_registered(&subject, deleted))
    }

    fn lookup_in(
        &self,
        subject: &Subject,
        schema: &NewSchema,
        normalize: bool,
        deleted: bool,
    ) -> Result<Option<Entry<'_>>, RegistryError> {
        let normalize = self.normalizes(subject, normalize);
        let draft = match self.draft(subject, schema, normalize, Rules::Registered) {
            Ok(draft) => draft,
            Err(error) => return self.as_written(subject, schema, deleted).map(Some).ok_or(error),
        };
        if let Some(found) = self.registered(subject, &draft, deleted) {
            return Ok(Some(found));
        }
        // A registration would have completed its metadata and rules.
        let completed = self.completed(subject, draft);
        Ok(self.registered(subject, &completed, deleted))
    }

    /// The highest version of exactly this subject that the schema is.
    pub(in crate::registry) fn registered(
        &self,
        subject: &Subject,
        draft: &Draft,
        deleted: bool,
    ) -> Option<Entry<'_>> {
        let is_shown = |entry: &Entry<'_>| deleted || !entry.1.deleted;
        let id = self.versions.id_of(subject.context(), &draft.content);
        let with_id = id.and_then(|id| {
            let same = self.versions.of_with_id(subject, id).filter(is_shown);
            same.filter(|(_, stored)| stored.content.guid == draft.content.guid).last()
        });
        let versions = || self.versions.of(subject).rev().filter(is_shown);
        with_id.or_else(|| versions().find(|entry| self.is_same(&draft.content, *entry))).or_else(
            || {
                let mut left_bytes = MOST_SEARCHED_BYTES;
                versions().find(|entry| self.means_same(draft, *entry, &mut left_bytes))
            },
        )
    }

    /// The highest version with this very text. Another registry may have accepted what cannot be
    /// understood here.
    pub(in crate::registry) fn as_written(
        &self,
        subject: &Subject,
        schema: &NewSchema,
        deleted: bool,
    ) -> Option<Entry<'_>> {
        let language = schema.schema_type.as_deref();
        let language = language.map_or(Some(SchemaType::default()), SchemaType::from_name)?;
        let references = schema.references.clone().unwrap_or_default();
        let (metadata, rule_set) = (schema.metadata.clone(), schema.rule_set.clone());
        let sought = Content::new(language, schema.text()?, references, metadata, rule_set);
        let mut versions = self.versions.of(subject).rev();
        versions.find(|entry| (deleted || !entry.1.deleted) && self.is_same(&sought, *entry))
    }

    /// Is this version the schema, but perhaps for the number of the version in its metadata?
    fn is_same(&self, sought: &Content, entry: Entry<'_>) -> bool {
        entry.1.content.schema == sought.schema && self.has_same_parts(sought, entry)
    }

    /// Is it the schema, but for the way in which it is written?
    fn means_same(&self, draft: &Draft, entry: Entry<'_>, left_bytes: &mut usize) -> bool {
        self.has_same_parts(&draft.content, entry)
            && self
                .parse_entry(entry, left_bytes)
                .is_ok_and(|known| draft.text_of(known) == *draft.content.schema)
    }

    /// Is this version the schema, in any way of writing?
    pub(in crate::registry) fn is_version(&self, draft: &Draft, entry: Entry<'_>) -> bool {
        let mut left_bytes = MOST_SEARCHED_BYTES;
        self.is_same(&draft.content, entry) || self.means_same(draft, entry, &mut left_bytes)
    }

    /// Are the language, references, metadata and rules the same?
    fn has_same_parts(&self, sought: &Content, (key, stored): Entry<'_>) -> bool {
        let known = &*stored.content;
        sought.schema_type == known.schema_type
            && sought.rule_set == known.rule_set
            && is_same_metadata(sought, known, key.version)
            && (sought.references.is_empty()
                || self.has_same_references(&key.subject, sought, known))
    }

    fn has_same_references(&self, subject: &Subject, sought: &Content, known: &Content) -> bool {
        sought.references == known.references
            || self
                .pinned(subject, &known.references)
                .is_ok_and(|pinned| pinned == sought.references)
    }
}

impl Draft {
    /// Another schema's text, written as this one's was: clients with generated code know no
    /// references.
    fn text_of(&self, other: Parsed) -> String {
        let other = if self.content.references.is_empty() { other.resolved() } else { other };
        if self.normalized { other.normalized() } else { other.canonical() }
    }
}
