//! The registry of schemas, as a state machine.
//!
//! Its state is folded from the records of the compacted topic `_schemas`, in the format of
//! Confluent's registry: [`Registry::apply`]. A change is first decided, which gives records, and
//! takes effect when those are applied: [`Registry::decide`]. Everything else reads.
//!
//! - [`subject`], [`content`], [`reference`](mod@reference), [`config`], [`level`], [`mode`]: what is kept
//! - [`metadata`], [`rules`]: a schema's metadata and rule sets; [`fingerprint`]: its GUID
//! - [`scope`]: which configuration and mode hold for a subject
//! - [`terms`]: how clients ask; [`error`]: the errors, with their codes
//! - [`record`], [`versions`], [`apply`]: the state and its stored form; [`gap`]: ids that are skipped
//! - [`decide`]: one file for each kind of change
//! - [`draft`]: a new schema; [`references`]: what it needs; [`compatibility`]: whether it fits
//! - [`read`]: the questions of the API
//!
//! No schema is parsed when it is loaded, but when a decision or a comparison needs it.

mod apply;
mod compatibility;
mod config;
mod content;
mod decide;
mod draft;
mod error;
mod fingerprint;
mod gap;
mod level;
mod metadata;
mod mode;
mod read;
mod record;
mod reference;
mod references;
mod rules;
mod scope;
mod subject;
mod terms;
mod versions;

#[cfg(test)]
mod tests;

use std::sync::Arc;

use bytes::Bytes;
use imbl::{OrdMap, OrdSet};

pub use compatibility::Compatibility;
pub use config::Config;
pub use content::{Content, NewSchema, SchemaVersion};
pub use decide::{Change, ChangeResponse, Decided};
pub use error::RegistryError;
pub use level::CompatibilityLevel;
pub use mode::Mode;
pub use read::{ContextId, SchemaFilter, SubjectVersion};
pub use record::Record;
pub use reference::Reference;
pub use terms::{Deleted, Limit, Page, Version};

use record::{Key, VersionKey};
use subject::Subject;
use versions::Versions;

/// The state of the registry. Copies are cheap: they share their parts.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Registry {
    settings: Settings,
    versions: Versions,
    /// By context, the highest id that was ever given there.
    highest_ids: OrdMap<Arc<str>, i32>,
    /// The occasion of the last gap in the ids.
    last_gap: Option<Arc<str>>,
    /// All contexts but the default one.
    contexts: OrdSet<Arc<str>>,
    /// By subject or context; the one without holds for all.
    configs: OrdMap<Option<Subject>, Config>,
    modes: OrdMap<Option<Subject>, Mode>,
    /// Keys in a form that only other registries write, as in a dump that was taken over.
    /// Compaction tells keys by their bytes, so these records must be deleted by exactly these.
    foreign_keys: OrdSet<(Key, Bytes)>,
    /// Versions that a `CLEAR_SUBJECT` removed without tombstones, as older releases of Confluent's
    /// registry do. Their records are still in the topic.
    cleared: OrdSet<VersionKey>,
}

/// What holds where no configuration says otherwise.
#[derive(Debug, Clone, PartialEq)]
pub struct Settings {
    pub compatibility: CompatibilityLevel,
    pub schema_limit: Limit,
    pub subject_limit: Limit,
    pub version_limit: Limit,
    pub context_limit: Limit,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            compatibility: CompatibilityLevel::default(),
            schema_limit: Limit { default: 1_000, max: 1_000 },
            subject_limit: Limit::NONE,
            version_limit: Limit::NONE,
            context_limit: Limit::NONE,
        }
    }
}

impl Registry {
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        Self { settings, ..Self::default() }
    }
}
