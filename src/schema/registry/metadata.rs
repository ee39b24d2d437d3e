//! Metadata and rule sets: their form, and how the defaults and overrides of a configuration are
//! laid around what a schema brings.

use super::content::Content;
use super::error::RegistryError;
use crate::document::Document;

/// The property that holds the version which the schema had when it was registered.
pub(super) const VERSION_PROPERTY: &str = "confluent:version";

/// Lays the second document over the first. Maps take over members; lists take over items, and
/// rules replace those of the same name.
pub(super) fn merge(below: Option<Document>, above: Option<Document>) -> Option<Document> {
    match (below, above) {
        (Some(Document::Object(below)), Some(Document::Object(above))) => {
            Some(Document::Object(overlay(below, above, merge_parts)))
        }
        (below, above) => above.or(below),
    }
}

fn overlay(
    mut below: Vec<(String, Document)>,
    above: Vec<(String, Document)>,
    both: fn(Document, Document) -> Document,
) -> Vec<(String, Document)> {
    for (name, value) in above {
        match below.iter_mut().find(|(known, _)| *known == name) {
            Some((_, old)) => *old = both(std::mem::replace(old, Document::Null), value),
            None => below.push((name, value)),
        }
    }
    below
}

fn merge_parts(below: Document, above: Document) -> Document {
    match (below, above) {
        (Document::Object(below), Document::Object(above)) => {
            Document::Object(overlay(below, above, |_, new| new))
        }
        (Document::List(mut below), Document::List(above)) => {
            below.retain(|old| !above.iter().any(|new| is_same_item(old, new)));
            below.extend(above);
            Document::List(below)
        }
        (_, above) => above,
    }
}

fn is_same_item(old: &Document, new: &Document) -> bool {
    match (old.get("name"), new.get("name")) {
        (Some(old), Some(new)) => old == new,
        _ => old == new,
    }
}

/// The metadata with the number of the version in it.
pub(super) fn with_version(metadata: Option<Document>, version: i32) -> Option<Document> {
    let property = (VERSION_PROPERTY.to_owned(), Document::Text(version.to_string()));
    let properties = ("properties".to_owned(), Document::Object(vec![property]));
    merge(metadata, Some(Document::Object(vec![properties])))
}

/// Does the metadata of both say the same? A number of the version that only one of them has does
/// not count, if it is the right one.
pub(super) fn is_same_metadata(sought: &Content, known: &Content, version: i32) -> bool {
    match (sought.property(VERSION_PROPERTY), known.property(VERSION_PROPERTY)) {
        (None, Some(_)) => {
            sorted(sought.metadata.as_ref()) == sorted(without_version(known).as_ref())
        }
        (Some(claimed), None) => {
            claimed == version.to_string()
                && sorted(without_version(sought).as_ref()) == sorted(known.metadata.as_ref())
        }
        _ => sorted(sought.metadata.as_ref()) == sorted(known.metadata.as_ref()),
    }
}

fn without_version(content: &Content) -> Option<Document> {
    let mut metadata = content.metadata.clone();
    if let Some(Document::Object(parts)) = &mut metadata {
        for (_, part) in parts.iter_mut().filter(|(name, _)| name == "properties") {
            if let Document::Object(properties) = part {
                properties.retain(|(name, _)| name != VERSION_PROPERTY);
            }
        }
    }
    metadata
}

/// The document with sorted keys and without empty parts, none of which mean anything here.
fn sorted(document: Option<&Document>) -> Document {
    match document {
        Some(Document::Object(members)) => {
            let mut members: Vec<_> = members
                .iter()
                .map(|(name, value)| (name.clone(), sorted(Some(value))))
                .filter(|(_, value)| !is_empty(value))
                .collect();
            members.sort_by(|(left, _), (right, _)| left.cmp(right));
            Document::Object(members)
        }
        Some(other) => other.clone(),
        None => Document::Object(Vec::new()),
    }
}

fn is_empty(value: &Document) -> bool {
    match value {
        Document::Null => true,
        Document::Object(members) => members.is_empty(),
        Document::List(items) => items.is_empty(),
        _ => false,
    }
}

/// Checks the form of metadata: tags and properties by name, and a list of sensitive properties.
pub(super) fn check_metadata(metadata: &Document) -> Result<(), RegistryError> {
    let parts = members(metadata, "metadata")?;
    for (name, part) in parts {
        match name.as_str() {
            "tags" => members(part, "metadata.tags")?
                .iter()
                .try_for_each(|(path, tags)| check_texts(tags, &format!("metadata.tags.{path}")))?,
            "properties" => {
                members(part, "metadata.properties")?.iter().try_for_each(|(name, value)| {
                    check_text(value, &format!("metadata.properties.{name}"))
                })?
            }
            "sensitive" => check_texts(part, "metadata.sensitive")?,
            _ => {}
        }
    }
    Ok(())
}

/// The members of an object; none if it is `null`.
pub(super) fn members<'a>(
    value: &'a Document,
    place: &str,
) -> Result<&'a [(String, Document)], RegistryError> {
    match value {
        Document::Object(members) => Ok(members),
        Document::Null => Ok(&[]),
        _ => Err(RegistryError::malformed(format!("`{place}` must be an object"))),
    }
}

fn check_texts(value: &Document, place: &str) -> Result<(), RegistryError> {
    match value {
        Document::List(items) => items.iter().try_for_each(|item| check_text(item, place)),
        Document::Null => Ok(()),
        _ => Err(RegistryError::malformed(format!("`{place}` must be a list of texts"))),
    }
}

fn check_text(value: &Document, place: &str) -> Result<(), RegistryError> {
    match value {
        Document::Text(_) => Ok(()),
        _ => Err(RegistryError::malformed(format!("`{place}` must be text"))),
    }
}
