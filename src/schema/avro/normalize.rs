//! Writes what means the same in the same way: the order of properties, and the form of numbers.

use super::shape;
use super::types::{Kind, Primitive, Properties, TypeId, Types};
use crate::document::Document;

/// A logical type and its parameters come first, then everything else by name.
pub fn properties(properties: &Properties) -> Properties {
    const FIRST: [&str; 3] = ["logicalType", "precision", "scale"];
    let rank = |name: &str| FIRST.iter().position(|first| *first == name).unwrap_or(FIRST.len());
    let mut sorted: Properties =
        properties.iter().map(|(name, value)| (name.clone(), with_sorted_keys(value))).collect();
    sorted.sort_by(|(a, _), (b, _)| (rank(a), a).cmp(&(rank(b), b)));
    sorted
}

/// A default in the form of its type: `1` is `1.0` as a double.
pub fn default(types: &Types, id: TypeId, value: &Document) -> Document {
    match (types.kind(id), value) {
        (Kind::Primitive(Primitive::Float), Document::Number(number)) => {
            // As many digits as a float needs.
            let float =
                number.as_f64().and_then(|double| format!("{:?}", double as f32).parse().ok());
            float_document(float).unwrap_or_else(|| value.clone())
        }
        (Kind::Primitive(Primitive::Double), Document::Number(number)) => {
            float_document(number.as_f64()).unwrap_or_else(|| value.clone())
        }
        (Kind::Union(branches), _) => {
            match branches.iter().find(|branch| shape::fits(types, **branch, value)) {
                Some(branch) => default(types, *branch, value),
                None => with_sorted_keys(value),
            }
        }
        (Kind::Array(item), Document::List(values)) => {
            Document::List(values.iter().map(|value| default(types, *item, value)).collect())
        }
        (Kind::Map(item), Document::Object(values)) => {
            sorted_object(values, |_, value| default(types, *item, value))
        }
        (Kind::Record(record), Document::Object(values)) => sorted_object(values, |key, value| {
            record.field(key).map_or_else(
                || with_sorted_keys(value),
                |field| default(types, field.type_id, value),
            )
        }),
        _ => with_sorted_keys(value),
    }
}

fn float_document(float: Option<f64>) -> Option<Document> {
    float.and_then(serde_json::Number::from_f64).map(Document::Number)
}

fn with_sorted_keys(value: &Document) -> Document {
    match value {
        Document::List(items) => Document::List(items.iter().map(with_sorted_keys).collect()),
        Document::Object(members) => sorted_object(members, |_, value| with_sorted_keys(value)),
        _ => value.clone(),
    }
}

fn sorted_object(
    members: &[(String, Document)],
    value_of: impl Fn(&str, &Document) -> Document,
) -> Document {
    let mut sorted: Vec<_> =
        members.iter().map(|(key, value)| (key.clone(), value_of(key, value))).collect();
    sorted.sort_by(|(a, _), (b, _)| a.cmp(b));
    Document::Object(sorted)
}
