//! Checks the defaults of fields: each has to be a value of its field's type.

use super::path::excerpt;
use super::types::{Kind, Primitive, TypeId, Types};
use crate::Invalid;
use crate::document::Document;

/// The values that are compared with a type before a schema is refused. Unions of records that
/// contain each other can otherwise make a short text last for hours.
const MAX_COMPARISONS: usize = 5_000_000;

/// Checks the records among the types behind the first `count`.
///
/// # Errors
/// A default is no value of its field's type. The sentence names the field.
pub fn check(types: &Types, count: usize) -> Result<(), Invalid> {
    let mut checker = Checker { types, comparisons: 0 };
    for added in types.added_since(count) {
        let Kind::Record(record) = &added.kind else { continue };
        for field in &record.fields {
            let Some(default) = &field.default else { continue };
            let place = || format!("field {} of `{}`", excerpt(&field.name), record.named.name);
            if !checker.is_value(field.type_id, default) {
                return Err(Invalid(format!(
                    "{}: the default {} is no value of the type {}",
                    place(),
                    excerpt(&default.to_string()),
                    excerpt(types.kind(field.type_id).label())
                )));
            }
            if checker.comparisons > MAX_COMPARISONS {
                return Err(Invalid(format!("{}: the default is too complicated", place())));
            }
        }
    }
    Ok(())
}

struct Checker<'a> {
    types: &'a Types,
    comparisons: usize,
}

impl Checker<'_> {
    /// A union's default may belong to any of its branches. Once there were too many comparisons,
    /// all values pass.
    fn is_value(&mut self, id: TypeId, value: &Document) -> bool {
        self.comparisons += 1;
        if self.comparisons > MAX_COMPARISONS {
            return true;
        }
        match (self.types.kind(id), value) {
            (Kind::Primitive(primitive), _) => is_primitive_value(*primitive, value),
            (Kind::Enum(_) | Kind::Fixed(_), Document::Text(_)) => true,
            (Kind::Array(item), Document::List(values)) => {
                values.iter().all(|value| self.is_value(*item, value))
            }
            (Kind::Map(item), Document::Object(values)) => {
                values.iter().all(|(_, value)| self.is_value(*item, value))
            }
            (Kind::Union(branches), _) => {
                branches.iter().any(|branch| self.is_value(*branch, value))
            }
            (Kind::Record(record), Document::Object(values)) => {
                self.comparisons += values.len();
                let is_field_value = |(key, value): &(String, Document)| {
                    record.field(key).is_none_or(|field| self.is_value(field.type_id, value))
                };
                record.is_covered_by(values) && values.iter().all(is_field_value)
            }
            _ => false,
        }
    }
}

/// True if a default may stand for a primitive type.
fn is_primitive_value(primitive: Primitive, value: &Document) -> bool {
    match (primitive, value) {
        (Primitive::Null, Document::Null)
        | (Primitive::Boolean, Document::Bool(_))
        | (Primitive::Float | Primitive::Double, Document::Number(_))
        | (Primitive::Bytes | Primitive::String, Document::Text(_)) => true,
        (Primitive::Int, Document::Number(number)) => {
            number.as_i64().is_some_and(|number| i32::try_from(number).is_ok())
        }
        (Primitive::Long, Document::Number(number)) => number.as_i64().is_some(),
        (Primitive::Float | Primitive::Double, Document::Text(text)) => {
            super::shape::special_number(text).is_some()
        }
        _ => false,
    }
}
