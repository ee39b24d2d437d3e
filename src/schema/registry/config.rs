//! Configurations: of the whole registry, of a context, or of a subject.

use serde::{Deserialize, Serialize};

use super::error::RegistryError;
use super::level::CompatibilityLevel;
use super::metadata::{check_metadata, members};
use super::rules::check_rules;
use crate::document::Document;

/// The level's name where the registry stores and shows it, and where clients set it.
const LEVEL: &str = "compatibilityLevel";
const LEVEL_IN_REQUESTS: &str = "compatibility";
/// Members that a subject without its own takes from the wider configuration.
const INHERITED: [&str; 6] = [
    "normalize",
    "validateFields",
    "validateNewSchemas",
    "validateRules",
    "compatibilityPolicy",
    "compatibilityGroup",
];

/// A configuration: a JSON object, with the members that were given. It is serialised as the API
/// shows it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Config(Document);

impl Default for Config {
    fn default() -> Self {
        Self(Document::Object(Vec::new()))
    }
}

impl Config {
    pub(super) fn of_level(level: CompatibilityLevel) -> Self {
        Self::from_members(vec![(LEVEL.to_owned(), Document::Text(level.name().to_owned()))])
    }

    pub(super) fn from_members(members: Vec<(String, Document)>) -> Self {
        Self(Document::Object(members))
    }

    pub(super) fn members(&self) -> &[(String, Document)] {
        match &self.0 {
            Document::Object(members) => members,
            _ => &[],
        }
    }

    /// The configuration as clients set it, which is also the answer when they do.
    #[must_use]
    pub fn as_request(&self) -> Document {
        let rename = |name: &String| {
            if name == LEVEL { LEVEL_IN_REQUESTS.to_owned() } else { name.clone() }
        };
        let members = self.members().iter().map(|(name, value)| (rename(name), value.clone()));
        Document::Object(members.collect())
    }

    /// The level, if there is a valid one.
    #[must_use]
    pub fn level(&self) -> Option<CompatibilityLevel> {
        CompatibilityLevel::parse(self.text(LEVEL)?).ok()
    }

    /// Are schemas normalised even if a request does not ask for it?
    pub(super) fn normalizes(&self) -> bool {
        self.0.get("normalize") == Some(&Document::Bool(true))
    }

    pub(super) fn text(&self, name: &str) -> Option<&str> {
        self.0.get(name)?.as_str()
    }

    pub(super) fn document(&self, name: &str) -> Option<Document> {
        self.0.get(name).cloned()
    }

    /// Does it add metadata or rules to new schemas?
    pub(super) fn adds_to_schemas(&self) -> bool {
        ["defaultMetadata", "overrideMetadata", "defaultRuleSet", "overrideRuleSet"]
            .iter()
            .any(|name| self.0.get(name).is_some())
    }

    /// This configuration after a request: members are replaced, and removed by `null`.
    pub(super) fn changed_by(&self, request: &Document) -> Result<Self, RegistryError> {
        let mut changed = self.members().to_vec();
        for (name, value) in members(request, "the configuration")? {
            let name = if name == LEVEL_IN_REQUESTS { LEVEL } else { name };
            changed.retain(|(known, _)| known != name);
            if *value != Document::Null {
                changed.push((name.to_owned(), checked(name, value)?));
            }
        }
        Ok(Self::from_members(changed))
    }

    /// This configuration of a subject, completed by a wider one.
    pub(super) fn within(mut self, wider: &Self) -> Self {
        if let Document::Object(members) = &mut self.0 {
            for name in INHERITED.into_iter().chain([LEVEL]) {
                if let (false, Some(value)) =
                    (members.iter().any(|(known, _)| known == name), wider.document(name))
                {
                    members.push((name.to_owned(), value));
                }
            }
        }
        self
    }
}

/// A member's value, if it has the right form.
fn checked(name: &str, value: &Document) -> Result<Document, RegistryError> {
    let of_type = |is_right: bool, wanted: &str| {
        if is_right {
            return Ok(value.clone());
        }
        Err(RegistryError::malformed(format!("`{name}` must be {wanted}")))
    };
    match name {
        LEVEL => {
            let level = CompatibilityLevel::parse(value.as_str().unwrap_or_default())?;
            Ok(Document::Text(level.name().to_owned()))
        }
        "normalize" | "validateFields" | "validateNewSchemas" | "validateRules" => {
            of_type(matches!(value, Document::Bool(_)), "true or false")
        }
        "alias" | "aliasForDeks" | "compatibilityPolicy" | "compatibilityGroup" => {
            of_type(value.as_str().is_some(), "text")
        }
        "defaultMetadata" | "overrideMetadata" => check_metadata(value).map(|()| value.clone()),
        "defaultRuleSet" | "overrideRuleSet" => check_rules(value).map(|()| value.clone()),
        _ => Ok(value.clone()),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn config_update_changes_only_the_given_keys() {
        let old = r#"{"compatibilityLevel":"FULL","normalize":true}"#;
        for (request, new) in [
            (r#"{"compatibility":"none"}"#, r#"{"normalize":true,"compatibilityLevel":"NONE"}"#),
            (r#"{"normalize":null,"x":[1]}"#, r#"{"compatibilityLevel":"FULL","x":[1]}"#),
            (r#"{"compatibility":"best"}"#, "42203"),
            (r#"{"normalize":"yes"}"#, "422"),
            (r#"{"defaultMetadata":{"tags":{"f":"PII"}}}"#, "422"),
            ("[]", "422"),
        ] {
            let config = Config(Document::parse(old).unwrap());
            let changed = match config.changed_by(&Document::parse(request).unwrap()) {
                Ok(config) => config.0.to_string(),
                Err(error) => error.code.to_string(),
            };
            assert_eq!(changed, new, "{request}");
        }
    }
}
