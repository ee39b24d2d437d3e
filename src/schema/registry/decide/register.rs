//! Registers schemas.

use std::sync::Arc;

use super::ChangeResponse;
use super::plan::{KeyChange, Plan};
use crate::Rules;
use crate::registry::Registry;
use crate::registry::content::{Content, NewSchema};
use crate::registry::draft::Draft;
use crate::registry::error::RegistryError;
use crate::registry::gap::ALL_CONTEXTS;
use crate::registry::metadata::VERSION_PROPERTY;
use crate::registry::mode::Mode;
use crate::registry::record::{Key, VersionKey, object, text};
use crate::registry::scope::refused;
use crate::registry::subject::{DEFAULT_CONTEXT, Subject};
use crate::registry::versions::{Entry, Stored};

impl Registry {
    pub(super) fn register(
        &self,
        subject: &str,
        mut schema: NewSchema,
        normalize: bool,
        force: bool,
    ) -> Result<Plan, RegistryError> {
        let subject = self.actual(subject);
        if !subject.may_have_schemas() {
            return Err(RegistryError::invalid_subject(&subject));
        }
        let mode = match self.mode_for(&subject, &schema) {
            Ok(mode) => mode,
            Err(error) => return self.confirm(&subject, &schema, normalize, error),
        };
        let mut rules = if mode.takes_over() { Rules::Registered } else { Rules::New };
        if schema.text().is_none() {
            self.take_latest_text(&subject, &mut schema);
            rules = Rules::Registered;
        }
        let normalize = !mode.takes_over() && self.normalizes(&subject, normalize);
        let mut draft = match self.draft(&subject, &schema, normalize, rules) {
            Ok(draft) => draft,
            Err(error) => return self.confirm(&subject, &schema, normalize, error),
        };
        if !mode.takes_over() {
            self.check_references(&subject, &draft.content)?;
        }

        let config = self.config_within(Some(&subject));
        let will_change = !mode.takes_over() && config.adds_to_schemas();
        if !will_change && let Some(known) = self.known(&subject, &draft, &schema) {
            return Ok(unchanged(known));
        }
        let next = self.next_version(&subject)?;
        if !mode.takes_over() {
            draft = self.completed(&subject, draft);
            let is_numbered = schema.version.unwrap_or(0) != 0;
            if is_numbered || draft.content.property(VERSION_PROPERTY).is_some() {
                draft = draft.numbered(next);
            }
            if let Some(known) = self.known(&subject, &draft, &schema) {
                return Ok(unchanged(known));
            }
            if !force {
                let earlier = self.shown_versions(&subject).collect();
                let reasons = self.incompatibilities(&subject, &draft, earlier)?;
                if !reasons.is_empty() {
                    return Err(RegistryError::incompatible(&subject, &reasons));
                }
            }
        }
        let version = match schema.version {
            Some(version) if version > 0 && (version == next || mode.takes_over()) => version,
            Some(version) if version > 0 => {
                return Err(RegistryError::invalid_schema(format!(
                    "Version is not one more than previous version: it must be {next}, not \
                     {version}"
                )));
            }
            _ => next,
        };
        let wanted_id = schema.wanted_id().filter(|_| mode == Mode::Import);
        let id = self.id_for(&subject, &draft.content, wanted_id)?;
        Ok(self.new_version(VersionKey::new(&subject, version), id, draft.content))
    }

    /// The mode of the subject, if it permits this registration.
    fn mode_for(&self, subject: &Subject, schema: &NewSchema) -> Result<Mode, RegistryError> {
        self.check_writable(Some(subject))?;
        let mode = self.mode_within(Some(subject));
        match schema.wanted_id() {
            Some(_) if !mode.takes_over() => Err(refused(Some(subject), "is not in import mode")),
            None if mode != Mode::ReadWrite => {
                Err(refused(Some(subject), "is not in read-write mode"))
            }
            _ => Ok(mode),
        }
    }

    /// A request without a text changes the metadata or the rules of the latest version.
    fn take_latest_text(&self, subject: &Subject, schema: &mut NewSchema) {
        if let Some((_, latest)) = self.latest(subject) {
            schema.schema = Some(latest.content.schema.to_string());
            schema.schema_type = Some(latest.content.schema_type.name().to_owned());
            schema.references = Some(latest.content.references.clone());
        }
    }

    /// New schemas refer to versions that are not deleted, so that these can be deleted for good.
    fn check_references(&self, subject: &Subject, content: &Content) -> Result<(), RegistryError> {
        for reference in &content.references {
            let target = VersionKey::new(&subject.beside(&reference.subject), reference.version);
            if self.versions.get(&target).is_some_and(|stored| stored.deleted) {
                return Err(RegistryError::invalid_schema(format!(
                    "it refers to version {} of subject \"{}\", which is deleted",
                    target.version, target.subject
                )));
            }
        }
        Ok(())
    }

    /// The version that the schema is already, if it is the one that the client means.
    fn known(&self, subject: &Subject, draft: &Draft, schema: &NewSchema) -> Option<Entry<'_>> {
        let entry = match schema.version {
            None | Some(0) => self.registered(subject, draft, false),
            Some(-1) => self.latest(subject).filter(|latest| self.is_version(draft, *latest)),
            Some(version) => self
                .versions
                .get_with_key(&VersionKey::new(subject, version))
                .filter(|entry| !entry.1.deleted && self.is_version(draft, *entry)),
        };
        entry.filter(is_wanted(schema))
    }

    /// Refuses a schema with `error`, unless it is registered already: producers register theirs
    /// whenever they start, whatever the subject's mode or the rules for new schemas are by then.
    fn confirm(
        &self,
        subject: &Subject,
        schema: &NewSchema,
        normalize: bool,
        error: RegistryError,
    ) -> Result<Plan, RegistryError> {
        let normalize = self.normalizes(subject, normalize);
        let known = match self.draft(subject, schema, normalize, Rules::Registered) {
            Ok(draft) => self.known(subject, &draft, schema).or_else(|| {
                let completed = self.completed(subject, draft);
                self.known(subject, &completed, schema)
            }),
            Err(_) => self.as_written(subject, schema, false).filter(is_wanted(schema)),
        };
        known.map(unchanged).ok_or(error)
    }

    fn next_version(&self, subject: &Subject) -> Result<i32, RegistryError> {
        let last = self.versions.of(subject).next_back().map_or(0, |(key, _)| key.version);
        last.checked_add(1).ok_or_else(|| {
            RegistryError::not_permitted(format!("Subject {subject} has used up all versions"))
        })
    }

    /// The id of equal schemas in the context, or the next one. Mode IMPORT brings its own.
    fn id_for(
        &self,
        subject: &Subject,
        content: &Content,
        wanted: Option<i32>,
    ) -> Result<i32, RegistryError> {
        let context = subject.context();
        if let Some(id) = wanted {
            let is_other = |(_, stored): Entry<'_>| stored.content.guid != content.guid;
            if self.versions.with_id(context, id).any(is_other) {
                return Err(RegistryError::not_permitted(format!(
                    "Overwrite new schema with id {id} in context {context} is not permitted."
                )));
            }
            return Ok(id);
        }
        let highest = |context| self.highest_ids.get(context).copied().unwrap_or(0);
        let next = || highest(context).max(highest(ALL_CONTEXTS)).checked_add(1);
        self.versions.id_of(context, content).or_else(next).ok_or_else(|| {
            RegistryError::not_permitted(format!("Context {context} has used up all ids"))
        })
    }

    fn new_version(&self, key: VersionKey, id: i32, content: Content) -> Plan {
        let mut changes = self.new_context(key.subject.context());
        // One hidden version less, for each that has the same schema and is not needed by others.
        let replaced = self.versions.of_with_id(&key.subject, id).filter(|(old, stored)| {
            stored.deleted
                && old.version < key.version
                && self.versions.referring_to(old).next().is_none()
        });
        changes.extend(replaced.map(|(old, _)| KeyChange::Delete(Key::Schema(old.clone()))));
        let other = Vec::new();
        let stored = Stored { id, deleted: false, content: Arc::new(content), other };
        let response = ChangeResponse::Schema(stored.shown(&key));
        changes.push(KeyChange::Store(key, stored));
        Plan { changes, response }
    }

    fn new_context(&self, context: &str) -> Vec<KeyChange> {
        if context == DEFAULT_CONTEXT || self.contexts.contains(context) {
            return Vec::new();
        }
        let value = object([("tenant", text("default")), ("context", text(context))]);
        vec![KeyChange::Set(Key::Context(context.into()), value)]
    }
}

/// Has a version the id that the client names, if it names one?
fn is_wanted(schema: &NewSchema) -> impl Fn(&Entry<'_>) -> bool {
    let wanted = schema.wanted_id();
    move |(_, stored)| wanted.is_none_or(|id| id == stored.id)
}

fn unchanged((key, stored): Entry<'_>) -> Plan {
    Plan::unchanged(ChangeResponse::Schema(stored.shown(key)))
}
