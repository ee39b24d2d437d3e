//! JSON Schema, drafts 4, 6, 7, 2019-09 and 2020-12.
//!
//! - [`shape`]: what a schema demands, in a form that can be compared; [`compare`]: the comparison
//! - [`validation`]: the check of records; [`given`]: the schemas to which a schema may refer
//! - [`dialect`]: the drafts; [`patterns`]: the limit for regular expressions; [`text`]: JSON text
//!   on one line
//!
//! A record is the JSON text itself. It is validated when it is encoded, and not when it is
//! decoded: who looks at a record wants to see it even if it does not fit its schema.

mod compare;
mod dialect;
mod given;
mod patterns;
mod shape;
mod text;
mod validation;

#[cfg(test)]
mod tests;

use std::sync::Arc;

use serde::de::IgnoredAny;
use serde_json::Value;

use super::{Difference, Invalid, Referenced, Roles, Rules};
use shape::Shapes;

/// A parsed schema.
#[derive(Debug, Clone)]
pub struct Schema {
    text: Arc<str>,
    title: Option<Arc<str>>,
    /// An error if the schema was registered elsewhere and cannot be compared here.
    shapes: Result<Arc<Shapes>, Invalid>,
    /// None if the schema was registered elsewhere and breaks a rule of its draft. Then its records
    /// are not checked.
    validator: Option<Arc<jsonschema::Validator>>,
}

impl Schema {
    /// Parses a new schema. A `$ref` is found among `references` by its name, or by the `$id` of the
    /// schema that it names.
    ///
    /// # Errors
    /// The text is no JSON or breaks the rules of its draft, or a reference leads nowhere.
    pub fn parse(text: &str, references: &[Referenced]) -> Result<Self, Invalid> {
        Self::parse_by(Rules::New, text, references)
    }

    /// As [`Schema::parse`], by the rules for new schemas or for those that are there already: the
    /// latter only have to be JSON, as other registries check less than the drafts demand.
    ///
    /// # Errors
    /// As [`Schema::parse`].
    pub fn parse_by(rules: Rules, text: &str, references: &[Referenced]) -> Result<Self, Invalid> {
        let contents: Value = serde_json::from_str(text).map_err(|error| no_json(&error))?;
        let title = contents.get("title").and_then(Value::as_str).map(Arc::from);
        let (shapes, validator) = match validation::compile(contents, references) {
            Ok((_, Err(fault))) | Err(fault) if rules == Rules::New => return Err(fault),
            Ok((shapes, validator)) => (Ok(Arc::new(shapes)), validator.ok().map(Arc::new)),
            Err(fault) => (Err(fault), None),
        };
        Ok(Self { text: text::compact(text).into(), title, shapes, validator })
    }

    /// The schema on one line, as the registry stores it.
    #[must_use]
    pub fn canonical(&self) -> String {
        self.text.to_string()
    }

    /// The schema with the keys of all objects in order.
    #[must_use]
    pub fn normalized(&self) -> String {
        text::sorted(&self.text)
    }

    /// Why records of `writer` could not be read with this schema. At most 100 reasons are given.
    #[must_use]
    pub fn cannot_read(&self, writer: &Self, roles: Roles<'_>) -> Vec<Difference> {
        let unknown = |role: &str, fault: &Invalid| Difference {
            kind: "COMPARISON_IMPOSSIBLE",
            place: String::new(),
            message: format!("{role} cannot be compared: {fault}"),
        };
        match (&writer.shapes, &self.shapes) {
            (Ok(writer), Ok(reader)) => compare::differences(writer, reader, roles),
            (Err(fault), _) => vec![unknown(roles.writer, fault)],
            (_, Err(fault)) => vec![unknown(roles.reader, fault)],
        }
    }

    /// A record as JSON text on one line.
    ///
    /// # Errors
    /// The bytes are no JSON.
    pub fn decode(&self, bytes: &[u8]) -> Result<String, Invalid> {
        let text = std::str::from_utf8(bytes).map_err(|error| {
            Invalid(format!("the record is no text: byte {} is not UTF-8", error.valid_up_to()))
        })?;
        serde_json::from_str::<IgnoredAny>(text).map_err(|error| no_json(&error))?;
        Ok(text::compact(text))
    }

    /// The bytes of a record.
    ///
    /// # Errors
    /// The text is no JSON, or does not fit the schema. The error names the place of each fault.
    pub fn encode(&self, json: &str) -> Result<Vec<u8>, Invalid> {
        let record: Value = serde_json::from_str(json).map_err(|error| no_json(&error))?;
        if let (Ok(shapes), Some(validator)) = (&self.shapes, &self.validator) {
            validation::check(shapes, validator, &record)?;
        }
        Ok(text::compact(json).into_bytes())
    }

    /// The schema's title, which Confluent's clients take for the record's name.
    #[must_use]
    pub fn record_name(&self) -> Option<String> {
        self.title.as_deref().map(str::to_owned)
    }
}

fn no_json(error: &serde_json::Error) -> Invalid {
    Invalid(format!("this is no JSON: {error}"))
}
