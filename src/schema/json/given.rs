//! The schemas to which a schema may refer. Nothing else is ever looked up.

use std::error::Error;

use jsonschema::{Retrieve, Uri};
use serde_json::Value;

use super::dialect;
use crate::{Invalid, Referenced};

/// What stands before a relative reference in a schema without an absolute `$id`.
const NO_BASE: &str = "json-schema:///";

pub(super) struct Given(Vec<Schema>);

struct Schema {
    name: String,
    id: Option<String>,
    contents: Value,
}

impl Given {
    pub(super) fn parse(references: &[Referenced]) -> Result<Self, Invalid> {
        references.iter().map(Schema::parse).collect::<Result<_, _>>().map(Self)
    }

    pub(super) fn schemas(&self) -> impl Iterator<Item = &Value> {
        self.0.iter().map(|schema| &schema.contents)
    }

    /// The schema of that name, or else with that `$id`. A relative name also stands for what a
    /// reference became when it was joined to the `$id` of the schema in which it stands.
    fn find(&self, uri: &str) -> Option<&Schema> {
        let by_name = self.0.iter().filter(|schema| schema.is_named(uri));
        by_name
            .max_by_key(|schema| schema.name.len())
            .or_else(|| self.0.iter().find(|schema| schema.id.as_deref() == Some(uri)))
    }
}

impl Schema {
    fn parse(referenced: &Referenced) -> Result<Self, Invalid> {
        let mut contents: Value = serde_json::from_str(&referenced.text).map_err(|error| {
            Invalid(format!("the referenced schema `{}` is no JSON: {error}", referenced.name))
        })?;
        let id = contents.get("$id").or_else(|| contents.get("id")).and_then(Value::as_str);
        let id = id.map(|id| id.trim_end_matches('#').to_owned());
        dialect::forgive(&mut contents);
        let mut name = referenced.name.trim_end_matches('#');
        while let Some(inner) = name.strip_prefix("./").or_else(|| name.strip_prefix("../")) {
            name = inner;
        }
        Ok(Self { name: name.to_owned(), id, contents })
    }

    fn is_named(&self, uri: &str) -> bool {
        uri.strip_suffix(&self.name).is_some_and(|base| base.is_empty() || base.ends_with('/'))
    }
}

impl Retrieve for Given {
    fn retrieve(&self, uri: &Uri<String>) -> Result<Value, Box<dyn Error + Send + Sync>> {
        match self.find(uri.as_str()) {
            Some(schema) => Ok(schema.contents.clone()),
            None => Err(Box::new(missing(uri.as_str()))),
        }
    }
}

pub(super) fn missing(uri: &str) -> Invalid {
    let name = uri.strip_prefix(NO_BASE).unwrap_or(uri);
    Invalid(format!(
        "the schema refers to `{name}`, which is not among its references: register that schema, \
         and list it there by this name"
    ))
}
