//! Which types a JSON value can belong to, judged by its shape alone: a record's fields are looked
//! at, but not their values. So the right branch of a union is found without trying them all in
//! depth.

use super::types::{Kind, Primitive, TypeId, Types};
use crate::document::Document;

/// True if the value can belong to the type.
pub fn fits(types: &Types, id: TypeId, value: &Document) -> bool {
    match (types.kind(id), value) {
        (Kind::Primitive(primitive), _) => fits_primitive(*primitive, value),
        (Kind::Union(branches), _) => branches.iter().any(|branch| fits(types, *branch, value)),
        (Kind::Array(_), Document::List(_)) | (Kind::Map(_), Document::Object(_)) => true,
        (Kind::Enum(symbols), Document::Text(text)) => symbols.positions.contains_key(text),
        (Kind::Fixed(fixed), Document::Text(text)) => {
            bytes(text).is_some_and(|bytes| bytes.len() == fixed.size_bytes)
        }
        (Kind::Record(record), Document::Object(members)) => {
            members.iter().all(|(name, _)| record.positions.contains_key(name))
                && record.is_covered_by(members)
        }
        _ => false,
    }
}

fn fits_primitive(primitive: Primitive, value: &Document) -> bool {
    match primitive {
        Primitive::Null => *value == Document::Null,
        Primitive::Boolean => matches!(value, Document::Bool(_)),
        Primitive::Int => whole_number(value).is_some_and(|value| i32::try_from(value).is_ok()),
        Primitive::Long => whole_number(value).is_some(),
        Primitive::Float | Primitive::Double => number(value).is_some(),
        Primitive::Bytes => value.as_str().is_some_and(|text| bytes(text).is_some()),
        Primitive::String => matches!(value, Document::Text(_)),
    }
}

/// A whole number, which may be written with an empty fraction.
pub fn whole_number(value: &Document) -> Option<i64> {
    /// Up to here every whole number has a float of its own.
    const EXACT: f64 = 9_007_199_254_740_992.0;
    let Document::Number(number) = value else { return None };
    number.as_i64().or_else(|| {
        let float = number.as_f64().filter(|float| float.fract() == 0.0 && float.abs() <= EXACT)?;
        #[allow(clippy::cast_possible_truncation, reason = "whole, and within the range of i64")]
        Some(float as i64)
    })
}

/// A number, or the text that stands for one that JSON cannot write.
pub fn number(value: &Document) -> Option<f64> {
    match value {
        Document::Number(number) => number.as_f64(),
        Document::Text(text) => special_number(text),
        _ => None,
    }
}

/// The numbers that JSON writes as text.
pub fn special_number(text: &str) -> Option<f64> {
    match text {
        "NaN" => Some(f64::NAN),
        "Infinity" | "INF" => Some(f64::INFINITY),
        "-Infinity" | "-INF" => Some(f64::NEG_INFINITY),
        _ => None,
    }
}

/// The bytes that a text stands for: one for each letter. `None` if it has letters beyond U+00FF.
pub fn bytes(text: &str) -> Option<Vec<u8>> {
    text.chars().map(|letter| u8::try_from(letter).ok()).collect()
}
