//! The demands of a schema, in the form in which two schemas are compared.
//!
//! A schema becomes a list of [`Shape`]s that name each other by [`ShapeId`], so a type may contain
//! itself. Each shape is about values of one type. Where a schema has keywords of several types, or
//! alternatives, its shape combines others: `{"type": "string", "enum": ["a"]}` is both a text and
//! one of the listed values.
//!
//! - [`read`]: from a schema's JSON to its shapes; [`typed`]: the keywords of each type
//! - [`cycles`]: the shapes at which a recursive type begins again
//! - [`visits`]: how much work a record makes for the validator

mod cycles;
mod read;
mod typed;
mod visits;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use jsonschema::Validator;
use serde_json::Number;

pub(super) use read::{read, refuse};
pub(super) use visits::Memory;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ShapeId(usize);

/// All shapes of a schema. The first one is the schema's own.
#[derive(Debug, Clone)]
pub(super) struct Shapes {
    all: Vec<Shape>,
    /// The shapes at which a type that contains itself begins again.
    heads: Vec<bool>,
}

impl Shapes {
    pub(super) const ROOT: ShapeId = ShapeId(0);

    pub(super) fn get(&self, id: ShapeId) -> &Shape {
        &self.all[id.0]
    }

    /// The shape, or the one to which it refers.
    pub(super) fn followed(&self, id: ShapeId) -> &Shape {
        self.get(self.end_of(id))
    }

    pub(super) fn end_of(&self, id: ShapeId) -> ShapeId {
        if let Rule::Same { target, .. } = self.get(id).rule { target } else { id }
    }

    /// The type of a value that fits the shape, as it stands behind "is".
    pub(super) fn describe(&self, shape: &Shape) -> Cow<'static, str> {
        Cow::Borrowed(match &shape.rule {
            Rule::Anything => "of any type",
            Rule::Nothing => "forbidden",
            Rule::Null => "null",
            Rule::Boolean => "a boolean",
            Rule::Number { integer: true, .. } => "an integer",
            Rule::Number { .. } => "a number",
            Rule::Text { .. } => "a string",
            Rule::Object(_) => "an object",
            Rule::Array(_) => "an array",
            Rule::Listed { .. } => "a listed value",
            Rule::Not(_) => "what `not` leaves",
            Rule::Conditional(_) => "subject to `if`",
            Rule::Same { target, .. } => return self.describe(self.get(*target)),
            Rule::Combined(combined) => return Cow::Owned(self.describe_combined(combined)),
        })
    }

    fn describe_combined(&self, combined: &Combined) -> String {
        let parts = combined.parts.iter().take(4).map(|part| match self.followed(*part) {
            Shape { rule: Rule::Combined(_), .. } => Cow::Borrowed("a combination"),
            part => self.describe(part),
        });
        let mut parts: Vec<Cow<'static, str>> = parts.collect();
        if combined.parts.len() > parts.len() {
            parts.push(Cow::Borrowed("more"));
        }
        parts.join(if combined.how == How::All { " and " } else { " or " })
    }
}

#[derive(Debug, Clone)]
pub(super) struct Shape {
    pub rule: Rule,
    /// The numbers that limit a value, by their keywords, e.g. `maxLength`.
    pub limits: BTreeMap<&'static str, Number>,
    pub has_default: bool,
    /// Kafka Connect marks bytes and decimals in this way, whatever their type in JSON.
    pub is_connect_bytes: bool,
}

#[derive(Debug, Clone)]
pub(super) enum Rule {
    /// `true`, or a schema that demands nothing.
    Anything,
    /// `false`.
    Nothing,
    Null,
    Boolean,
    Number {
        integer: bool,
        multiple_of: Option<Number>,
    },
    Text {
        pattern: Option<String>,
    },
    Object(Box<Object>),
    Array(Box<Array>),
    /// `enum` or `const`: the values as JSON.
    Listed {
        keyword: &'static str,
        values: BTreeSet<String>,
    },
    Not(ShapeId),
    /// `if`, `then` and `else`, which are not compared.
    Conditional(Vec<ShapeId>),
    Combined(Combined),
    /// `$ref`: the shape at the end of a chain of so many references.
    Same {
        target: ShapeId,
        links: usize,
    },
}

/// What is demanded of an object.
#[derive(Debug, Clone, Default)]
pub(super) struct Object {
    pub properties: BTreeMap<String, ShapeId>,
    pub required: BTreeSet<String>,
    pub patterns: Vec<Pattern>,
    /// `additionalProperties`.
    pub additional: Option<ShapeId>,
    /// `unevaluatedProperties`.
    pub unevaluated: Option<ShapeId>,
    /// The properties that must be there if another one is.
    pub dependent_names: BTreeMap<String, BTreeSet<String>>,
    pub dependent_schemas: BTreeMap<String, ShapeId>,
}

/// What is demanded of an array.
#[derive(Debug, Clone, Default)]
pub(super) struct Array {
    /// The schema of all items.
    pub every: Option<ShapeId>,
    /// The schemas of the first items, one each: a tuple.
    pub first: Vec<ShapeId>,
    /// The schema of the items behind those.
    pub additional: Option<ShapeId>,
    /// `unevaluatedItems`.
    pub unevaluated: Option<ShapeId>,
    /// The schema that some items must fit. It is not compared.
    pub contains: Option<ShapeId>,
    pub unique: bool,
}

/// A key of `patternProperties` with its schema.
#[derive(Debug, Clone)]
pub(super) struct Pattern {
    pub names: Validator,
    pub shape: ShapeId,
}

#[derive(Debug, Clone)]
pub(super) struct Combined {
    pub how: How,
    /// `None` if the shape stands for several keywords of one schema.
    pub keyword: Option<&'static str>,
    pub parts: Vec<ShapeId>,
}

/// How many of the combined schemas a value must match.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum How {
    All,
    Any,
    One,
}

impl From<Rule> for Shape {
    fn from(rule: Rule) -> Self {
        Self { rule, limits: BTreeMap::new(), has_default: false, is_connect_bytes: false }
    }
}
