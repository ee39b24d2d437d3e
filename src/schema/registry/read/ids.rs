//! Schemas by their id or GUID.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::registry::Registry;
use crate::registry::content::SchemaVersion;
use crate::registry::error::RegistryError;
use crate::registry::subject::{DEFAULT_CONTEXT, Subject};
use crate::registry::terms::Page;
use crate::registry::versions::Entry;

/// A version of a subject.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SubjectVersion {
    pub subject: Arc<str>,
    pub version: i32,
}

/// The id that a schema has in a context.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContextId {
    pub context: Arc<str>,
    pub id: i32,
}

impl Registry {
    /// The schema with an id, if possible as a version of the subject that the client names.
    /// Deleted versions count: records with their ids must stay readable.
    ///
    /// # Errors
    /// There is no schema with this id in the subject's context.
    pub fn schema_by_id(
        &self,
        id: i32,
        subject: Option<&str>,
    ) -> Result<SchemaVersion, RegistryError> {
        let found = self.with_id(id, subject).ok_or_else(|| RegistryError::id_not_found(id))?;
        Ok(found.1.shown(found.0))
    }

    /// The highest id that was given in the context of a subject.
    #[must_use]
    pub fn highest_id(&self, subject: Option<&str>) -> i32 {
        let subject = self.actual(subject.unwrap_or_default());
        self.highest_ids.get(subject.context()).copied().unwrap_or(0)
    }

    /// The versions that have an id.
    ///
    /// # Errors
    /// There is no schema with this id.
    pub fn versions_of_id(
        &self,
        id: i32,
        subject: Option<&str>,
        deleted: bool,
        page: Page,
    ) -> Result<Vec<SubjectVersion>, RegistryError> {
        let versions = self.shown_with_id(id, subject, deleted)?.map(|(key, _)| SubjectVersion {
            subject: key.subject.text().clone(),
            version: key.version,
        });
        Ok(page.of(versions, self.settings.version_limit))
    }

    /// The subjects that have a version with an id.
    ///
    /// # Errors
    /// There is no schema with this id.
    pub fn subjects_of_id(
        &self,
        id: i32,
        subject: Option<&str>,
        deleted: bool,
        page: Page,
    ) -> Result<Vec<Arc<str>>, RegistryError> {
        let mut subjects: Vec<_> = self
            .shown_with_id(id, subject, deleted)?
            .map(|(key, _)| key.subject.text().clone())
            .collect();
        subjects.dedup();
        Ok(page.of(subjects.into_iter(), self.settings.subject_limit))
    }

    /// The schema with a GUID.
    ///
    /// # Errors
    /// There is none.
    pub fn schema_by_guid(&self, guid: &str) -> Result<SchemaVersion, RegistryError> {
        let found =
            Uuid::parse_str(guid).ok().and_then(|guid| self.versions.with_guid(guid).next());
        let (key, stored) = found.ok_or_else(|| RegistryError::id_not_found(guid))?;
        Ok(stored.shown(key))
    }

    /// The ids that a schema has in the contexts.
    #[must_use]
    pub fn ids_of_guid(&self, guid: &str) -> Vec<ContextId> {
        let Ok(guid) = Uuid::parse_str(guid) else { return Vec::new() };
        let ids = self.versions.with_guid(guid).map(|(key, stored)| ContextId {
            context: key.subject.context().into(),
            id: stored.id,
        });
        let mut ids: Vec<_> = ids.collect();
        ids.dedup();
        ids
    }

    fn shown_with_id(
        &self,
        id: i32,
        subject: Option<&str>,
        deleted: bool,
    ) -> Result<impl Iterator<Item = Entry<'_>>, RegistryError> {
        let found = self.with_id(id, subject).ok_or_else(RegistryError::schema_not_found)?;
        let versions = self.versions.with_id(found.0.subject.context(), id);
        Ok(versions.filter(move |(_, stored)| deleted || !stored.deleted))
    }

    /// A version with an id: of this subject, of its namesakes, or of any subject in the default
    /// context.
    fn with_id(&self, id: i32, subject: Option<&str>) -> Option<Entry<'_>> {
        let subject = self.actual(subject.unwrap_or_default());
        if subject.is_context() {
            return self.any_with_id(subject.context(), id);
        }
        let may_be_elsewhere = subject.context() == DEFAULT_CONTEXT;
        self.namesakes(subject)
            .find_map(|subject| self.of_subject_with_id(&subject, id))
            .or_else(|| self.any_with_id(DEFAULT_CONTEXT, id).filter(|_| may_be_elsewhere))
    }

    fn of_subject_with_id(&self, subject: &Subject, id: i32) -> Option<Entry<'_>> {
        let mut versions = self.versions.of_with_id(subject, id);
        let first = versions.next()?;
        Some(versions.last().unwrap_or(first))
    }

    fn any_with_id(&self, context: &str, id: i32) -> Option<Entry<'_>> {
        let mut versions = self.versions.with_id(context, id);
        let first = versions.next()?;
        let is_shown = |version: &Entry<'_>| !version.1.deleted;
        if is_shown(&first) { Some(first) } else { versions.find(is_shown).or(Some(first)) }
    }
}
