//! The attributes of types and fields: those that the language knows, and all others, which are
//! kept as they are.

use super::path::excerpt;
use super::types::Properties;
use crate::Invalid;
use crate::document::Document;

/// Attributes that mean something on some type. On all others Avro drops them.
pub const TYPE_ATTRIBUTES: [&str; 10] =
    ["type", "name", "namespace", "doc", "aliases", "fields", "symbols", "items", "values", "size"];

/// The same for an enum, which also has a default.
pub const ENUM_ATTRIBUTES: [&str; 11] = [
    "type",
    "name",
    "namespace",
    "doc",
    "aliases",
    "fields",
    "symbols",
    "items",
    "values",
    "size",
    "default",
];

/// The attributes of a field.
pub const FIELD_ATTRIBUTES: [&str; 6] = ["name", "type", "doc", "default", "order", "aliases"];

/// All attributes that are not among the `known` ones.
pub fn properties(object: &Document, known: &[&str]) -> Properties {
    let Document::Object(members) = object else { return vec![] };
    members.iter().filter(|(name, _)| !known.contains(&name.as_str())).cloned().collect()
}

/// An attribute that may be missing. Avro takes any value but text for a missing one.
pub fn text(object: &Document, key: &str) -> Option<String> {
    object.get(key).and_then(Document::as_str).map(str::to_owned)
}

/// A list of texts, which is empty where the attribute is missing.
pub fn texts(object: &Document, key: &str) -> Result<Vec<String>, Invalid> {
    let fault = || Invalid(format!("`{key}` has to be a list of texts"));
    match object.get(key) {
        None => Ok(vec![]),
        Some(Document::List(items)) => {
            items.iter().map(|item| item.as_str().map(str::to_owned).ok_or_else(fault)).collect()
        }
        Some(_) => Err(fault()),
    }
}

/// Other names, each once.
pub fn aliases(object: &Document) -> Result<Vec<String>, Invalid> {
    /// Names are compared with all aliases. Nobody needs more.
    const MAX_ALIASES: usize = 100;
    let mut aliases: Vec<String> = vec![];
    for alias in texts(object, "aliases")? {
        if aliases.len() == MAX_ALIASES {
            return Err(Invalid(format!("there may be {MAX_ALIASES} aliases, not more")));
        }
        if !aliases.contains(&alias) {
            aliases.push(alias);
        }
    }
    Ok(aliases)
}

/// How records are sorted by a field; `None` for ascending.
pub fn order(field: &Document) -> Result<Option<&'static str>, Invalid> {
    let Some(order) = field.get("order") else { return Ok(None) };
    match order.as_str().map(str::to_ascii_lowercase).as_deref() {
        Some("ascending") => Ok(None),
        Some("descending") => Ok(Some("descending")),
        Some("ignore") => Ok(Some("ignore")),
        _ => Err(Invalid(format!(
            "`order` has to be ascending, descending or ignore, not {}",
            excerpt(&order.to_string())
        ))),
    }
}
