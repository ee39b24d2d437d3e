//! Decides changes: whether they are permitted, and which records carry them out.
//!
//! - [`register`], [`delete`], [`settings`]: the kinds of changes
//! - [`plan`]: a decision in the making, and its records

mod delete;
mod plan;
mod register;
mod settings;

use serde::{Deserialize, Serialize};

use super::Registry;
use super::config::Config;
use super::content::{NewSchema, SchemaVersion};
use super::error::RegistryError;
use super::mode::Mode;
use super::record::Record;
use super::terms::Version;
use crate::document::Document;
use plan::Plan;

/// What a client wants to change. Where a subject may be missing, the change is one for the whole
/// registry.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Change {
    Register {
        subject: String,
        schema: NewSchema,
        normalize: bool,
        /// Register even what does not fit the earlier versions.
        force: bool,
    },
    DeleteVersion {
        subject: String,
        version: Version,
        permanent: bool,
    },
    DeleteSubject {
        subject: String,
        permanent: bool,
    },
    /// Replaces the members that the request has; `null` removes one.
    SetConfig {
        subject: Option<String>,
        config: Document,
    },
    DeleteConfig {
        subject: Option<String>,
    },
    SetMode {
        subject: Option<String>,
        mode: Option<Mode>,
        /// Change to mode IMPORT even if there are schemas.
        force: bool,
    },
    DeleteMode {
        subject: Option<String>,
        /// For a context: also the modes of its subjects.
        recursive: bool,
    },
    DeleteContext {
        context: String,
    },
    /// Changes nothing itself. Like every change, it has the leader leave the gap in the ids that is due.
    SkipIds,
}

/// What the client is told once the change is stored.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum ChangeResponse {
    /// The registered version, which may have been there before.
    Schema(SchemaVersion),
    /// The number of the deleted version.
    Version(i32),
    /// The numbers of the deleted versions.
    Versions(Vec<i32>),
    /// The new configuration, or the deleted one.
    Config(Config),
    /// The new mode, or the deleted one.
    Mode(Option<Mode>),
    Nothing,
}

/// A change that may be made.
#[derive(Debug, Clone, PartialEq)]
pub struct Decided {
    /// To be appended in this order, and applied before the next decision. If a crash leaves only
    /// the first ones the state is sound, and the change can be repeated.
    pub records: Vec<Record>,
    pub response: ChangeResponse,
}

impl Registry {
    /// Decides a change. It takes effect when its records are applied.
    ///
    /// # Errors
    /// The change is not possible; nothing may be written.
    pub fn decide(&self, change: Change) -> Result<Decided, RegistryError> {
        let plan = match change {
            Change::Register { subject, schema, normalize, force } => {
                self.register(&subject, schema, normalize, force)
            }
            Change::DeleteVersion { subject, version, permanent } => {
                self.delete_version(&subject, version, permanent)
            }
            Change::DeleteSubject { subject, permanent } => {
                self.delete_subject(&subject, permanent)
            }
            Change::SetConfig { subject, config } => self.set_config(subject.as_deref(), &config),
            Change::DeleteConfig { subject } => self.delete_config(subject.as_deref()),
            Change::SetMode { subject, mode, force } => {
                self.set_mode(subject.as_deref(), mode, force)
            }
            Change::DeleteMode { subject, recursive } => {
                self.delete_mode(subject.as_deref(), recursive)
            }
            Change::DeleteContext { context } => self.delete_context(&context),
            Change::SkipIds => Ok(Plan { changes: Vec::new(), response: ChangeResponse::Nothing }),
        }?;
        Ok(Decided { records: self.records(plan.changes)?, response: plan.response })
    }
}
