//! References of schemas to other registered versions, which may refer to further ones.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::Registry;
use super::error::RegistryError;
use super::record::VersionKey;
use super::reference::Reference;
use super::subject::Subject;
use crate::Referenced;

/// How many schemas one may need, directly or not.
const MOST_NEEDED: usize = 1_000;
/// How long the texts of these may be together.
const MOST_NEEDED_BYTES: usize = 8 << 20;
/// How long a chain of references may be.
const LONGEST_CHAIN: usize = 64;

/// A walk through references, which lists each schema after those that it needs itself.
struct Walk<'a> {
    registry: &'a Registry,
    needed: Vec<Referenced>,
    bytes: usize,
    names: BTreeSet<Arc<str>>,
    /// The versions between the first schema and the present one.
    chain: Vec<VersionKey>,
}

impl Registry {
    /// All that a schema of this subject needs, each after what it needs itself. If two versions go
    /// by one name the first that is found counts. `version` is the schema's own, if it is known.
    pub(super) fn needed(
        &self,
        subject: &Subject,
        version: Option<i32>,
        references: &[Reference],
    ) -> Result<Vec<Referenced>, RegistryError> {
        let mut walk = Walk {
            registry: self,
            needed: Vec::new(),
            bytes: 0,
            names: BTreeSet::new(),
            chain: version.iter().map(|own| VersionKey::new(subject, *own)).collect(),
        };
        walk.follow(subject, references)?;
        Ok(walk.needed)
    }

    /// The references of a new schema, with numbers where they say "latest".
    pub(super) fn pinned(
        &self,
        subject: &Subject,
        references: &[Reference],
    ) -> Result<Vec<Reference>, RegistryError> {
        let pin = |reference: &Reference| {
            let target = subject.beside(&reference.subject);
            let version = match reference.version {
                -1 => self.latest(&target).map(|(key, _)| key.version),
                version => Some(version),
            };
            let version = version.ok_or_else(|| missing(reference, &target))?;
            Ok(Reference { version, ..reference.clone() })
        };
        references.iter().map(pin).collect()
    }

    /// The version that a reference means.
    fn target(
        &self,
        subject: &Subject,
        reference: &Reference,
    ) -> Result<VersionKey, RegistryError> {
        let subject = subject.beside(&reference.subject);
        let found = match reference.version {
            -1 => self.latest(&subject).map(|(key, _)| key.clone()),
            version => Some(VersionKey::new(&subject, version)),
        };
        found
            .filter(|key| self.versions.get(key).is_some())
            .ok_or_else(|| missing(reference, &subject))
    }
}

impl Walk<'_> {
    fn follow(&mut self, subject: &Subject, references: &[Reference]) -> Result<(), RegistryError> {
        for reference in references {
            let target = self.registry.target(subject, reference)?;
            if self.chain.contains(&target) {
                return Err(invalid(format!(
                    "the references form a loop: version {} of subject \"{}\" needs itself",
                    target.version, target.subject
                )));
            }
            if self.names.insert(reference.name.clone()) {
                self.take(reference, target)?;
            }
        }
        Ok(())
    }

    fn take(&mut self, reference: &Reference, target: VersionKey) -> Result<(), RegistryError> {
        if self.chain.len() == LONGEST_CHAIN {
            return Err(invalid(format!("a chain of references is longer than {LONGEST_CHAIN}")));
        }
        let Some(stored) = self.registry.versions.get(&target) else {
            return Err(missing(reference, &target.subject));
        };
        self.bytes += stored.content.schema.len();
        if self.names.len() > MOST_NEEDED || self.bytes > MOST_NEEDED_BYTES {
            return Err(invalid(format!(
                "it needs more than {MOST_NEEDED} other schemas, or more than {} MiB of them",
                MOST_NEEDED_BYTES >> 20
            )));
        }
        let subject = target.subject.clone();
        self.chain.push(target);
        self.follow(&subject, &stored.content.references)?;
        self.chain.pop();
        self.needed
            .push(Referenced { name: reference.name.clone(), text: stored.content.schema.clone() });
        Ok(())
    }
}

fn missing(reference: &Reference, subject: &Subject) -> RegistryError {
    let version = match reference.version {
        -1 => "latest".to_owned(),
        version => version.to_string(),
    };
    invalid(format!(
        "No schema reference found for subject \"{subject}\" and version {version}, \
         which is called `{}`",
        reference.name
    ))
}

fn invalid(message: String) -> RegistryError {
    RegistryError::invalid_schema(message)
}
