//! The audit events of the schema registry. A schema's text stays out: `_schemas` has it.

use super::recorder::{Recorder, joined};
use super::recording::Audited;
use ottla_protocol::own::alter_schemas::AlterSchemasRequest;
use ottla_schema::registry::{Change, ChangeResponse, RegistryError};
use ottla_security::audit::Activity::{self, Create, Delete, Other, Update};
use ottla_types::ErrorCode;

/// The name of the whole registry.
const GLOBAL: &str = "<global>";

impl Audited for AlterSchemasRequest {
    fn is_change(&self) -> bool {
        self.change.is_some()
    }

    fn record(&self, response: Option<&Self::Response>, recorder: &mut Recorder) {
        let change = self.change.as_deref().and_then(|it| serde_json::from_slice(it).ok());
        let outcome = response.and_then(|it| it.outcome.as_deref());
        let outcome: Option<Result<ChangeResponse, RegistryError>> =
            outcome.and_then(|it| serde_json::from_slice(it).ok());
        // Each producer registers its schema again when it starts.
        recorder.is_routine = matches!(change, Some(Change::Register { .. }));
        let (activity, action, subject, mut details) =
            change.as_ref().map_or((Other, "change", GLOBAL, String::new()), described);
        let (mut action, mut code) = (action.to_owned(), response.map(|it| it.error_code));
        match outcome {
            Some(Ok(ChangeResponse::Schema(it))) => {
                action = format!("register version {} (id {}) of", it.version, it.id);
            }
            Some(Ok(ChangeResponse::Version(version))) => details = format!("version {version}"),
            Some(Ok(ChangeResponse::Versions(all))) => details = format!("versions {all:?}"),
            Some(Err(error)) => {
                details = format!("the registry's error {}", error.code);
                code = Some(ErrorCode::InvalidRequest.code());
            }
            Some(Ok(_)) | None => {}
        }
        recorder.record((activity, &action), ("Subject", subject), details, code);
    }
}

fn described(change: &Change) -> (Activity, &'static str, &str, String) {
    fn or_global(subject: &Option<String>) -> &str {
        subject.as_deref().unwrap_or(GLOBAL)
    }
    let none = String::new();
    match change {
        Change::Register { subject, .. } => (Create, "register a version of", subject, none),
        Change::DeleteVersion { subject, permanent: false, .. } => {
            (Delete, "delete a version of", subject, none)
        }
        Change::DeleteVersion { subject, .. } => {
            (Delete, "permanently delete a version of", subject, none)
        }
        Change::DeleteSubject { subject, permanent: false } => (Delete, "delete", subject, none),
        Change::DeleteSubject { subject, .. } => (Delete, "permanently delete", subject, none),
        Change::SetConfig { subject, config } => {
            // Rules and metadata may have secrets among their parameters.
            let config = serde_json::to_value(config).unwrap_or_default();
            let members = config.as_object().into_iter().flatten().map(|(key, value)| match value
                .is_object()
            {
                true => key.clone(),
                false => format!("{key}={value}"),
            });
            (Update, "set the config of", or_global(subject), joined(members))
        }
        Change::DeleteConfig { subject } => {
            (Delete, "delete the config of", or_global(subject), none)
        }
        Change::SetMode { subject, mode, .. } => {
            let mode = serde_json::to_string(mode).unwrap_or_default();
            (Update, "set the mode of", or_global(subject), format!("mode={mode}"))
        }
        Change::DeleteMode { subject, .. } => {
            (Delete, "delete the mode of", or_global(subject), none)
        }
        Change::DeleteContext { context } => (Delete, "delete the context", context, none),
        Change::SkipIds => (Update, "skip ids in", GLOBAL, none),
    }
}
