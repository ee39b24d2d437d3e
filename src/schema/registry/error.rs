//! Refusals of the registry, with the codes on which clients act.

use serde::{Deserialize, Serialize};

use super::subject::Subject;
use crate::Invalid;

/// Why the registry refuses something. It is serialised as the API sends it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{message}")]
pub struct RegistryError {
    /// The HTTP status, in most cases followed by two more digits.
    #[serde(rename = "error_code")]
    pub code: u32,
    pub message: String,
}

impl RegistryError {
    pub fn new(code: u32, message: impl Into<String>) -> Self {
        Self { code, message: message.into() }
    }

    /// The HTTP status of the answer.
    #[must_use]
    pub fn status(&self) -> u16 {
        let status = if self.code < 1_000 { self.code } else { self.code / 100 };
        u16::try_from(status).unwrap_or(500)
    }

    pub(super) fn subject_not_found(subject: &Subject) -> Self {
        Self::new(40401, format!("Subject '{subject}' not found."))
    }

    pub(super) fn version_not_found(version: impl std::fmt::Display) -> Self {
        Self::new(40402, format!("Version {version} not found."))
    }

    pub(super) fn schema_not_found() -> Self {
        Self::new(40403, "Schema not found")
    }

    pub(super) fn id_not_found(id: impl std::fmt::Display) -> Self {
        Self::new(40403, format!("Schema {id} not found"))
    }

    pub(super) fn subject_already_deleted(subject: &Subject) -> Self {
        let message = format!(
            "Subject '{subject}' was soft deleted. \
             Set permanent=true to delete permanently"
        );
        Self::new(40404, message)
    }

    pub(super) fn subject_not_deleted(subject: &Subject) -> Self {
        let message =
            format!("Subject '{subject}' was not deleted first before being permanently deleted");
        Self::new(40405, message)
    }

    pub(super) fn version_already_deleted(subject: &Subject, version: i32) -> Self {
        let message = format!(
            "Subject '{subject}' Version {version} was soft deleted. \
             Set permanent=true to delete permanently"
        );
        Self::new(40406, message)
    }

    pub(super) fn version_not_deleted(subject: &Subject, version: i32) -> Self {
        let message = format!(
            "Subject '{subject}' Version {version} was not deleted first before being \
             permanently deleted"
        );
        Self::new(40407, message)
    }

    pub(super) fn no_own_config(subject: &Subject) -> Self {
        let message =
            format!("Subject '{subject}' does not have subject-level compatibility configured");
        Self::new(40408, message)
    }

    pub(super) fn no_own_mode(subject: &Subject) -> Self {
        let message = format!("Subject '{subject}' does not have subject-level mode configured");
        Self::new(40409, message)
    }

    pub(super) fn incompatible(subject: &Subject, reasons: &[String]) -> Self {
        let message = format!(
            "Schema being registered is incompatible with an earlier schema for subject \
             \"{subject}\", details: {}",
            reasons.join("; ")
        );
        Self::new(40901, message)
    }

    pub(super) fn invalid_schema(message: impl std::fmt::Display) -> Self {
        Self::new(42201, format!("Invalid schema: {message}"))
    }

    pub(super) fn invalid_version(version: &str) -> Self {
        let message = format!(
            "The specified version '{version}' is not a valid version id. \
             Allowed values are between [1, 2^31-1] and the string \"latest\""
        );
        Self::new(42202, message)
    }

    pub(super) fn not_permitted(message: impl Into<String>) -> Self {
        Self::new(42205, message)
    }

    pub(super) fn referenced(subject: &Subject, version: i32) -> Self {
        let message = format!(
            "One or more references exist to the schema \
             {{magic=1,keytype=SCHEMA,subject={subject},version={version}}}."
        );
        Self::new(42206, message)
    }

    pub(super) fn invalid_subject(subject: &Subject) -> Self {
        let message = format!(
            "The specified subject '{subject}' is not a valid one: it must have a name without \
             control characters, and neither __GLOBAL nor __EMPTY"
        );
        Self::new(42208, message)
    }

    pub(super) fn too_large(message: impl Into<String>) -> Self {
        Self::new(42209, message)
    }

    /// The body of a request does not have the right form.
    pub(super) fn malformed(message: impl Into<String>) -> Self {
        Self::new(422, message)
    }
}

impl From<Invalid> for RegistryError {
    fn from(error: Invalid) -> Self {
        Self::invalid_schema(error)
    }
}
