//! Changes configurations and modes.

use super::ChangeResponse;
use super::plan::{KeyChange, Plan};
use crate::document::Document;
use crate::registry::Registry;
use crate::registry::error::RegistryError;
use crate::registry::mode::Mode;
use crate::registry::record::{Key, named, text};
use crate::registry::scope::scope;
use crate::registry::subject::Subject;

impl Registry {
    pub(super) fn set_config(
        &self,
        subject: Option<&str>,
        request: &Document,
    ) -> Result<Plan, RegistryError> {
        let scope = checked_scope(subject)?;
        self.check_writable(scope.as_ref())?;
        let old = self.configs.get(&scope).cloned().unwrap_or_default();
        let config = old.changed_by(request)?;
        let value = with_subject(scope.as_ref(), config.members().to_vec());
        let changes = vec![KeyChange::Set(Key::Config(scope), value)];
        Ok(Plan { changes, response: ChangeResponse::Config(config) })
    }

    pub(super) fn delete_config(&self, subject: Option<&str>) -> Result<Plan, RegistryError> {
        let scope = scope(subject);
        if let Some(subject) = &scope
            && !self.configs.contains_key(&scope)
        {
            return Err(RegistryError::subject_not_found(subject));
        }
        self.check_writable(scope.as_ref())?;
        let response = ChangeResponse::Config(self.config(subject, false)?);
        Ok(Plan { changes: vec![KeyChange::Delete(Key::Config(scope))], response })
    }

    pub(super) fn set_mode(
        &self,
        subject: Option<&str>,
        mode: Option<Mode>,
        force: bool,
    ) -> Result<Plan, RegistryError> {
        let scope = checked_scope(subject)?;
        if mode == Some(Mode::Forward) && !scope.as_ref().is_some_and(Subject::is_everywhere) {
            return Err(RegistryError::new(42204, "Forward mode only supported on global level"));
        }
        let mut changes = Vec::new();
        let begins_import =
            mode == Some(Mode::Import) && self.mode_within(scope.as_ref()) != Mode::Import;
        if begins_import && !force {
            changes = self.make_room(scope.as_ref())?;
        }
        changes.push(match mode {
            Some(mode) => {
                let members = vec![("mode".to_owned(), text(mode.name()))];
                let value = with_subject(scope.as_ref(), members);
                KeyChange::Set(Key::Mode(scope), value)
            }
            None => KeyChange::Delete(Key::Mode(scope)),
        });
        Ok(Plan { changes, response: ChangeResponse::Mode(mode) })
    }

    /// Imported schemas bring their ids, which others may have: so there must be none, and deleted
    /// ones are forgotten.
    fn make_room(&self, scope: Option<&Subject>) -> Result<Vec<KeyChange>, RegistryError> {
        let mut forgotten = Vec::new();
        let all = scope.cloned().unwrap_or_else(Subject::everywhere);
        for (key, stored) in self.versions_within(scope) {
            if !stored.deleted {
                return Err(RegistryError::not_permitted(
                    "Cannot import since found existing subjects",
                ));
            }
            self.check_unreferenced(key, true, Some(&all))?;
            forgotten.push(KeyChange::Delete(Key::Schema(key.clone())));
        }
        if !forgotten.is_empty() {
            let value = with_subject(scope, Vec::new());
            forgotten.push(KeyChange::Set(Key::ClearSubject(scope.cloned()), value));
        }
        Ok(forgotten)
    }

    pub(super) fn delete_mode(
        &self,
        subject: Option<&str>,
        recursive: bool,
    ) -> Result<Plan, RegistryError> {
        let scope = scope(subject);
        let mode = self.modes.get(&scope).copied().or(scope.is_none().then(Mode::default));
        if let (Some(subject), None, false) = (&scope, mode, recursive) {
            return Err(RegistryError::subject_not_found(subject));
        }
        let whole = scope.clone().unwrap_or_else(|| Subject::new(""));
        let is_deleted = |known: &Option<Subject>| {
            *known == scope
                || (recursive
                    && whole.is_context()
                    && known.as_ref().is_some_and(|known| whole.includes(known)))
        };
        let deleted = self.modes.keys().filter(|known| is_deleted(known));
        let changes = deleted.map(|scope| KeyChange::Delete(Key::Mode(scope.clone()))).collect();
        Ok(Plan { changes, response: ChangeResponse::Mode(mode) })
    }
}

fn checked_scope(subject: Option<&str>) -> Result<Option<Subject>, RegistryError> {
    match scope(subject) {
        Some(subject) if !subject.may_have_settings() => {
            Err(RegistryError::invalid_subject(&subject))
        }
        scope => Ok(scope),
    }
}

/// The members after the subject, if there is one.
fn with_subject(scope: Option<&Subject>, members: Vec<(String, Document)>) -> Document {
    let subject = named(scope.map(|scope| ("subject", text(scope.text()))));
    Document::Object(subject.into_iter().chain(members).collect())
}
