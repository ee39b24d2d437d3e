//! Versions by their subject and number.

use crate::registry::Registry;
use crate::registry::content::SchemaVersion;
use crate::registry::error::RegistryError;
use crate::registry::record::VersionKey;
use crate::registry::subject::Subject;
use crate::registry::terms::{Deleted, Page, Version};
use crate::registry::versions::{Entry, Stored};

impl Registry {
    /// The numbers of a subject's versions.
    ///
    /// # Errors
    /// The subject has no version, or only deleted ones that are not asked for.
    pub fn versions(
        &self,
        subject: &str,
        deleted: Deleted,
        page: Page,
    ) -> Result<Vec<i32>, RegistryError> {
        let subject = self.actual(subject);
        if !self.has_versions(&subject, deleted != Deleted::Hidden) {
            return Err(RegistryError::subject_not_found(&subject));
        }
        let shown = self.versions.of(&subject).filter(|(_, stored)| deleted.shows(stored.deleted));
        let numbers = shown.map(|(key, stored)| match deleted {
            Deleted::Negative if stored.deleted => -key.version,
            _ => key.version,
        });
        Ok(page.of(numbers, self.settings.version_limit))
    }

    /// A version of a subject, or of one with the same name in another context if this has none.
    ///
    /// # Errors
    /// It does not exist, or it is deleted and deleted ones are not asked for.
    pub fn version(
        &self,
        subject: &str,
        version: Version,
        deleted: bool,
    ) -> Result<SchemaVersion, RegistryError> {
        let subject = self.actual(subject);
        let (key, stored) = self.find(&subject, version, deleted)?;
        Ok(stored.shown(key))
    }

    /// The latest version whose metadata has these properties.
    ///
    /// # Errors
    /// There is none.
    pub fn latest_with_metadata(
        &self,
        subject: &str,
        properties: &[(String, String)],
        deleted: bool,
    ) -> Result<SchemaVersion, RegistryError> {
        let subject = self.actual(subject);
        let has_properties = |stored: &Stored| {
            stored.content.metadata.is_some()
                && properties
                    .iter()
                    .all(|(name, value)| stored.content.property(name) == Some(value))
        };
        let mut versions = self.versions.of(&subject).rev();
        versions
            .find(|(_, stored)| (deleted || !stored.deleted) && has_properties(stored))
            .map(|(key, stored)| stored.shown(key))
            .ok_or_else(|| self.not_registered(&subject, deleted))
    }

    /// The ids of the schemas that refer to a version.
    ///
    /// # Errors
    /// The version does not exist.
    pub fn referenced_by(
        &self,
        subject: &str,
        version: Version,
        deleted: bool,
        page: Page,
    ) -> Result<Vec<i32>, RegistryError> {
        let subject = self.actual(subject);
        let (target, _) = self.find(&subject, version, true)?;
        let referring = self.versions.referring_to(target);
        let mut ids: Vec<_> = referring
            .filter(|(_, stored)| deleted || !stored.deleted)
            .map(|(_, stored)| stored.id)
            .collect();
        ids.sort_unstable();
        ids.dedup();
        Ok(page.of(ids.into_iter(), self.settings.schema_limit))
    }

    fn find(
        &self,
        subject: &Subject,
        version: Version,
        deleted: bool,
    ) -> Result<Entry<'_>, RegistryError> {
        self.namesakes(subject.clone())
            .find_map(|subject| self.find_in(&subject, version, deleted))
            .ok_or_else(|| match version {
                _ if !self.has_versions(subject, deleted) => {
                    RegistryError::subject_not_found(subject)
                }
                Version::Latest => RegistryError::version_not_found(-1),
                Version::Number(number) => RegistryError::version_not_found(number),
            })
    }

    /// A version of exactly this subject.
    pub(in crate::registry) fn find_in(
        &self,
        subject: &Subject,
        version: Version,
        deleted: bool,
    ) -> Option<Entry<'_>> {
        let found = match version {
            Version::Latest => self.versions.of(subject).rfind(|(_, stored)| !stored.deleted),
            Version::Number(number) => {
                self.versions.get_with_key(&VersionKey::new(subject, number))
            }
        };
        found.filter(|(_, stored)| deleted || !stored.deleted)
    }

    pub(in crate::registry) fn not_registered(
        &self,
        subject: &Subject,
        deleted: bool,
    ) -> RegistryError {
        if self.has_versions(subject, deleted) {
            RegistryError::schema_not_found()
        } else {
            RegistryError::subject_not_found(subject)
        }
    }
}
