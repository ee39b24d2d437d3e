//! Does a new schema fit the earlier versions, as the compatibility level demands?

use serde::{Deserialize, Serialize};

use super::Registry;
use super::content::NewSchema;
use super::draft::Draft;
use super::error::RegistryError;
use super::level::CompatibilityLevel;
use super::record::VersionKey;
use super::subject::Subject;
use super::terms::Version;
use super::versions::Entry;
use crate::{Difference, Parsed, Roles, Rules};

/// How many reasons an answer gives.
const MOST_REASONS: usize = 100;
/// How much text of earlier versions one comparison parses.
const MOST_COMPARED_BYTES: usize = 64 << 20;
/// What the new schema is called in sentences.
const NEW: &str = "the new schema";

/// The answer to a compatibility test, as the API sends it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Compatibility {
    pub is_compatible: bool,
    /// The reasons, if they were asked for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub messages: Option<Vec<String>>,
}

impl Registry {
    /// Tests a schema against one version, or against all that the subject's level names.
    ///
    /// # Errors
    /// The version does not exist, or the schema is invalid and the reasons were not asked for.
    pub fn test_compatibility(
        &self,
        subject: &str,
        version: Option<Version>,
        schema: &NewSchema,
        normalize: bool,
        verbose: bool,
    ) -> Result<Compatibility, RegistryError> {
        let subject = self.actual(subject);
        let earlier: Vec<Entry<'_>> = match version {
            None => self.shown_versions(&subject).collect(),
            Some(Version::Latest) => self.latest(&subject).into_iter().collect(),
            Some(Version::Number(version)) => {
                let key = VersionKey::new(&subject, version);
                let stored = self.versions.get_with_key(&key).filter(|(_, stored)| !stored.deleted);
                vec![stored.ok_or_else(|| RegistryError::version_not_found(version))?]
            }
        };
        let normalize = self.normalizes(&subject, normalize);
        let draft = self.draft(&subject, schema, normalize, Rules::New).or_else(|error| {
            // What is registered already need not keep the rules for new schemas.
            let known = self.draft(&subject, schema, normalize, Rules::Registered).ok();
            known.filter(|it| self.registered(&subject, it, false).is_some()).ok_or(error)
        });
        let reasons = draft.and_then(|draft| self.incompatibilities(&subject, &draft, earlier));
        match reasons {
            Ok(reasons) => Ok(answer(reasons, verbose)),
            Err(error) if verbose && error.code == 42201 => Ok(answer(vec![error.message], true)),
            Err(error) => Err(error),
        }
    }

    /// Why a new schema does not fit these versions, of which the latest stands last; empty if it
    /// does.
    pub(super) fn incompatibilities(
        &self,
        subject: &Subject,
        draft: &Draft,
        mut earlier: Vec<Entry<'_>>,
    ) -> Result<Vec<String>, RegistryError> {
        let config = self.config_within(Some(subject));
        let level = config.level().unwrap_or(self.settings.compatibility);
        if level == CompatibilityLevel::None {
            return Ok(Vec::new());
        }
        if let Some(group) = config.text("compatibilityGroup") {
            let own = draft.content.property(group);
            earlier.retain(|(_, stored)| stored.content.property(group) == own);
        }
        if !level.is_transitive() {
            earlier.drain(..earlier.len().saturating_sub(1));
        }
        let mut left_bytes = MOST_COMPARED_BYTES;
        for entry in earlier.into_iter().rev() {
            let version = format!("version {}", entry.0.version);
            let reasons = match self.parse_entry(entry, &mut left_bytes) {
                Ok(old) => compare(level, &draft.parsed, &old, &version),
                Err(_) if left_bytes == 0 => return Err(too_much(level)),
                // Another registry has accepted it.
                Err(error) => vec![format!("{version} cannot be compared: {error}")],
            };
            if !reasons.is_empty() {
                return Ok(reasons);
            }
        }
        Ok(Vec::new())
    }
}

fn compare(level: CompatibilityLevel, new: &Parsed, old: &Parsed, version: &str) -> Vec<String> {
    let mut differences = Vec::new();
    if level.looks_back() {
        differences.extend(new.cannot_read(old, Roles { reader: NEW, writer: version }));
    }
    if level.looks_forward() {
        differences.extend(old.cannot_read(new, Roles { reader: version, writer: NEW }));
    }
    differences.iter().take(MOST_REASONS).map(sentence).collect()
}

/// The reason, with the kind by which scripts recognise it.
fn sentence(difference: &Difference) -> String {
    format!("{} ({})", difference.message, difference.kind)
}

fn too_much(level: CompatibilityLevel) -> RegistryError {
    RegistryError::too_large(format!(
        "level {} demands a comparison with more than {} MiB of earlier versions. Delete old ones, or \
         choose a level that is not transitive",
        level.name(),
        MOST_COMPARED_BYTES >> 20
    ))
}

fn answer(reasons: Vec<String>, verbose: bool) -> Compatibility {
    Compatibility { is_compatible: reasons.is_empty(), messages: verbose.then_some(reasons) }
}
