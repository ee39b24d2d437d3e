//! The JAAS file that `KAFKA_OPTS` names, as for Kafka's broker. Its login modules hold where
//! `sasl.jaas.config` is not set.

use std::ffi::OsString;
use std::path::Path;

use ottla_security::jaas::{JaasConfig, JaasFile};
use ottla_security::sasl::Mechanism;
use ottla_storage::read_text;

/// The section for all listeners. That of one listener has its name before this, in small letters.
const SECTION: &str = "KafkaServer";

/// What was found by the variable.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) enum JaasSource {
    #[default]
    NotNamed,
    /// With a sentence that says why. It stops a node only if that needs a login module from the
    /// file: the variable may be meant for other programs.
    Unreadable(String),
    Read {
        path: String,
        file: JaasFile,
    },
}

impl JaasSource {
    pub(crate) fn read(environment: &impl Fn(&str) -> Option<OsString>) -> Self {
        let variable = JaasFile::VARIABLE;
        let options = environment(variable).unwrap_or_default();
        let options = options.to_string_lossy();
        let Some(path) = JaasFile::path_in(&options) else { return Self::NotNamed };
        let text = read_text(Path::new(path)).map_err(|error| error.to_string());
        match text.and_then(|text| JaasFile::parse(&text).map_err(|error| error.to_string())) {
            Ok(file) => Self::Read { path: path.to_owned(), file },
            Err(why) => Self::Unreadable(format!(
                "the JAAS file {path}, which {variable} names, cannot be read: {why}"
            )),
        }
    }

    /// Returns the login module of a listener's mechanism. As in Kafka, a listener's own section
    /// hides the one for all, and the first of several modules with an option gives its value.
    ///
    /// # Errors
    /// A sentence that says why there is none.
    pub(super) fn login_module(
        &self,
        listener: &str,
        mechanism: Mechanism,
    ) -> Result<JaasConfig, String> {
        let (path, file) = match self {
            Self::Read { path, file } => (path, file),
            Self::Unreadable(why) => return Err(why.clone()),
            Self::NotNamed => {
                return Err(format!(
                    "a JAAS file is read if {}=-Djava.security.auth.login.config=FILE names it",
                    JaasFile::VARIABLE
                ));
            }
        };
        let own = format!("{}.{SECTION}", listener.to_lowercase());
        let mut names = [own.as_str(), SECTION].into_iter();
        let Some(section) = names.find(|name| !file.section(name).is_empty()) else {
            return Err(format!("the JAAS file {path} has no section {own} or {SECTION}"));
        };
        let class = class(mechanism);
        let modules = file.section(section).iter().filter(|it| it.module.ends_with(class));
        let merged = modules.cloned().reduce(|first, mut later| {
            later.options.extend(first.options);
            later
        });
        let place = format!("the section {section} of the JAAS file {path}");
        let module = merged.ok_or_else(|| format!("{place} has no {class}"))?;
        // Otherwise the placeholder itself would be a password.
        if module.options.values().any(|value| has_placeholder(value)) {
            return Err(format!(
                "{place} has a ${{…}} for a property of Java: write the value itself, or use \
                 sasl.jaas.config with config.providers"
            ));
        }
        Ok(module)
    }
}

/// The class of Kafka's login module, without its package.
fn class(mechanism: Mechanism) -> &'static str {
    match mechanism {
        Mechanism::Plain => "PlainLoginModule",
        Mechanism::ScramSha256 | Mechanism::ScramSha512 => "ScramLoginModule",
        Mechanism::OAuthBearer => "OAuthBearerLoginModule",
    }
}

fn has_placeholder(value: &str) -> bool {
    value.split_once("${").is_some_and(|(_, rest)| rest.contains('}'))
}
