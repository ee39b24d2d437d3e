//! Deletes versions, subjects and contexts. A first deletion hides a version, a second one is
//! permanent.

use super::ChangeResponse;
use super::plan::{KeyChange, Plan};
use crate::registry::Registry;
use crate::registry::error::RegistryError;
use crate::registry::record::{Key, VersionKey, number, object, text};
use crate::registry::subject::Subject;
use crate::registry::terms::Version;
use crate::registry::versions::Stored;

impl Registry {
    pub(super) fn delete_version(
        &self,
        subject: &str,
        version: Version,
        permanent: bool,
    ) -> Result<Plan, RegistryError> {
        let subject = self.actual(subject);
        let Some((key, stored)) = self.find_in(&subject, version, true) else {
            return Err(match version {
                _ if !self.has_versions(&subject, true) => {
                    RegistryError::subject_not_found(&subject)
                }
                Version::Latest => RegistryError::version_not_found(-1),
                Version::Number(number) => RegistryError::version_not_found(number),
            });
        };
        if stored.deleted && !permanent {
            return Err(RegistryError::version_already_deleted(&subject, key.version));
        }
        self.check_writable(Some(&subject))?;
        self.check_unreferenced(key, permanent, None)?;
        if !stored.deleted && permanent {
            return Err(RegistryError::version_not_deleted(&subject, key.version));
        }
        let changes = if permanent {
            let mut changes = vec![KeyChange::forget(&subject, key.version)];
            if self.versions.of(&subject).count() == 1 {
                changes.extend(self.forget_settings(&subject));
            }
            changes
        } else {
            vec![KeyChange::Store(key.clone(), Stored { deleted: true, ..stored.clone() })]
        };
        Ok(Plan { changes, response: ChangeResponse::Version(key.version) })
    }

    pub(super) fn delete_subject(
        &self,
        subject: &str,
        permanent: bool,
    ) -> Result<Plan, RegistryError> {
        let subject = self.actual(subject);
        let versions: Vec<_> =
            self.versions.of(&subject).filter(|(_, stored)| permanent || !stored.deleted).collect();
        if versions.is_empty() {
            return Err(if self.has_versions(&subject, true) {
                RegistryError::subject_already_deleted(&subject)
            } else {
                RegistryError::subject_not_found(&subject)
            });
        }
        self.check_writable(Some(&subject))?;
        for (key, stored) in &versions {
            self.check_unreferenced(key, permanent, Some(&subject))?;
            if permanent && !stored.deleted {
                return Err(RegistryError::subject_not_deleted(&subject));
            }
        }
        let numbers: Vec<i32> = versions.iter().map(|(key, _)| key.version).collect();
        let changes = if permanent {
            // The highest first: it may refer to the others.
            let forgotten =
                numbers.iter().rev().map(|version| KeyChange::forget(&subject, *version));
            forgotten.chain(self.forget_settings(&subject)).collect()
        } else {
            self.forget_cleared(&subject).chain([self.hide_all(&subject)]).collect()
        };
        Ok(Plan { changes, response: ChangeResponse::Versions(numbers) })
    }

    /// Hides all versions. The record names the highest of all, also of those that are hidden
    /// already: it replaces the record of an earlier deletion.
    fn hide_all(&self, subject: &Subject) -> KeyChange {
        let last = self.versions.of(subject).next_back().map_or(0, |(key, _)| key.version);
        let value = object([("subject", text(subject.text())), ("version", number(last))]);
        KeyChange::Set(Key::DeleteSubject(subject.clone()), value)
    }

    /// Tombstones for cleared versions. They would come back once compaction has removed the
    /// subject's earlier deletion: only what is deleted is cleared.
    fn forget_cleared(&self, subject: &Subject) -> impl Iterator<Item = KeyChange> {
        let all = VersionKey::new(subject, 1)..=VersionKey::new(subject, i32::MAX);
        self.cleared.range(all).map(|key| KeyChange::Delete(Key::Schema(key.clone())))
    }

    fn forget_settings(&self, subject: &Subject) -> Vec<KeyChange> {
        let scope = Some(subject.clone());
        let config = self.configs.contains_key(&scope).then(|| Key::Config(scope.clone()));
        let mode = self.modes.contains_key(&scope).then(|| Key::Mode(scope.clone()));
        config.into_iter().chain(mode).map(KeyChange::Delete).collect()
    }

    /// Versions that others refer to stay. References from deleted versions count when one would be
    /// permanently deleted. Those from within a subject or context that is deleted as a whole never
    /// count.
    pub(super) fn check_unreferenced(
        &self,
        key: &VersionKey,
        permanent: bool,
        whole: Option<&Subject>,
    ) -> Result<(), RegistryError> {
        let mut referring = self.versions.referring_to(key);
        let holds = |(referrer, stored): (&VersionKey, &Stored)| {
            (permanent || !stored.deleted)
                && !whole.is_some_and(|whole| whole.includes(&referrer.subject))
        };
        if referring.any(holds) {
            return Err(RegistryError::referenced(&key.subject, key.version));
        }
        Ok(())
    }

    pub(super) fn delete_context(&self, context: &str) -> Result<Plan, RegistryError> {
        let context = context.trim_matches(':');
        let whole = Subject::within(context, "");
        if self.has_versions(&whole, true) {
            let message = format!("The specified context '{context}' is not empty.");
            return Err(RegistryError::new(42211, message));
        }
        let known = self.contexts.contains(context);
        let changes = known.then(|| KeyChange::Delete(Key::Context(context.into())));
        Ok(Plan { changes: changes.into_iter().collect(), response: ChangeResponse::Nothing })
    }
}
