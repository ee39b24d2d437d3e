//! From a schema's JSON to its shapes.
//!
//! Subschemas wait in a list until they are read, so deep schemas and long chains of references
//! need no deep stack. A subschema gets one shape, however many references lead to it.

use std::collections::{BTreeMap, BTreeSet};

use jsonschema::{Draft, ReferencingError};
use referencing::Resolver;
use serde_json::{Map, Value};

use super::{Combined, How, Rule, Shape, ShapeId, Shapes, cycles};
use crate::Invalid;
use crate::json::text::excerpt;
use crate::json::{dialect, given};

/// Reads the schema at the resolver's base.
pub(in super::super) fn read(resolver: Resolver<'_>, draft: Draft) -> Result<Shapes, Invalid> {
    let mut reader = Reader::default();
    reader.target("#", &Scope { resolver, draft })?;
    while let Some(subschema) = reader.waiting.pop() {
        let shape = reader.read(&subschema)?;
        reader.shapes[subschema.id.0] = shape;
    }
    reader.shorten_references()?;
    Ok(Shapes { heads: cycles::heads(&reader.shapes), all: reader.shapes })
}

#[derive(Default)]
pub(super) struct Reader<'r> {
    shapes: Vec<Shape>,
    /// The shapes of subschemas, by the subschemas' addresses.
    known: BTreeMap<usize, ShapeId>,
    waiting: Vec<Subschema<'r>>,
    references: BTreeMap<ShapeId, &'r str>,
}

struct Subschema<'r> {
    id: ShapeId,
    contents: &'r Value,
    scope: Scope<'r>,
}

/// Where a subschema stands: what its references are relative to, and what its keywords mean.
#[derive(Clone)]
pub(super) struct Scope<'r> {
    resolver: Resolver<'r>,
    pub draft: Draft,
}

/// The members of a schema object.
pub(super) struct Keywords<'r> {
    members: &'r Map<String, Value>,
    pub scope: Scope<'r>,
}

impl<'r> Keywords<'r> {
    /// The value of a keyword, if the schema's draft has such a keyword.
    pub fn get(&self, keyword: &str) -> Option<&'r Value> {
        let is_replaced = keyword == "additionalItems" && self.scope.draft == Draft::Draft202012;
        let is_known = self.scope.draft.is_known_keyword(keyword) && !is_replaced;
        self.members.get(keyword).filter(|_| is_known)
    }

    pub fn is_modern(&self) -> bool {
        dialect::is_modern(self.scope.draft)
    }
}

impl<'r> Reader<'r> {
    /// The shape of a subschema, which is read later.
    pub fn shape_of(&mut self, contents: &'r Value, scope: &Scope<'r>) -> ShapeId {
        let address = std::ptr::from_ref(contents).addr();
        if let Some(id) = self.known.get(&address) {
            return *id;
        }
        let id = self.add(Rule::Anything.into());
        self.known.insert(address, id);
        self.waiting.push(Subschema { id, contents, scope: scope.clone() });
        id
    }

    fn add(&mut self, shape: Shape) -> ShapeId {
        self.shapes.push(shape);
        ShapeId(self.shapes.len() - 1)
    }

    fn target(&mut self, reference: &str, scope: &Scope<'r>) -> Result<ShapeId, Invalid> {
        let resolved =
            scope.resolver.lookup(reference).map_err(|error| refuse(reference, &error))?;
        let (contents, resolver, draft) = resolved.into_inner();
        Ok(self.shape_of(contents, &Scope { resolver, draft }))
    }

    fn read(&mut self, subschema: &Subschema<'r>) -> Result<Shape, Invalid> {
        let (contents, mut scope) = (subschema.contents, subschema.scope.clone());
        let Value::Object(members) = contents else {
            return match contents {
                Value::Bool(true) => Ok(Rule::Anything.into()),
                Value::Bool(false) => Ok(Rule::Nothing.into()),
                _ => Err(Invalid(format!(
                    "a schema is an object, `true` or `false`, not `{}`",
                    excerpt(&contents.to_string(), 50)
                ))),
            };
        };
        let resource = scope.draft.create_resource_ref(contents);
        scope.resolver = scope.resolver.in_subresource(resource).map_err(Invalid::new)?;
        let keywords = Keywords { members, scope };
        let mut shape = self.combine(&keywords, subschema.id)?;
        shape.has_default = members.contains_key("default");
        shape.is_connect_bytes = members.get("connect.type").is_some_and(|kind| kind == "bytes");
        Ok(shape)
    }

    fn combine(&mut self, keywords: &Keywords<'r>, id: ShapeId) -> Result<Shape, Invalid> {
        let mut parts = self.referred(keywords, id)?;
        if parts.is_empty() || keywords.is_modern() {
            parts.extend(listed(keywords));
            parts.extend(self.alternatives(keywords));
            parts.extend(self.by_type(keywords));
            let conditions =
                ["if", "then", "else"].into_iter().filter_map(|name| keywords.get(name));
            let conditions: Vec<_> =
                conditions.map(|schema| self.shape_of(schema, &keywords.scope)).collect();
            if !conditions.is_empty() {
                parts.push(Rule::Conditional(conditions).into());
            }
        }
        if parts.len() > 1 {
            let parts = parts.into_iter().map(|part| self.add(part)).collect();
            return Ok(Rule::Combined(Combined { how: How::All, keyword: None, parts }).into());
        }
        Ok(parts.pop().unwrap_or_else(|| Rule::Anything.into()))
    }

    /// What a dynamic reference means depends on the way to it; here it is the nearest target.
    fn referred(&mut self, keywords: &Keywords<'r>, id: ShapeId) -> Result<Vec<Shape>, Invalid> {
        let mut parts = Vec::new();
        for keyword in ["$ref", "$dynamicRef", "$recursiveRef"] {
            if let Some(reference) = keywords.get(keyword).and_then(Value::as_str) {
                let target = self.target(reference, &keywords.scope)?;
                self.references.insert(id, reference);
                parts.push(Rule::Same { target, links: 1 }.into());
            }
        }
        Ok(parts)
    }

    fn alternatives(&mut self, keywords: &Keywords<'r>) -> Vec<Shape> {
        let mut parts = Vec::new();
        for (keyword, how) in [("allOf", How::All), ("anyOf", How::Any), ("oneOf", How::One)] {
            if let Some(schemas) = keywords.get(keyword).and_then(Value::as_array) {
                // A schema that stands twice counts once.
                let mut seen = BTreeSet::new();
                let distinct = schemas.iter().filter(|schema| seen.insert(schema.to_string()));
                let parts_of = distinct.map(|schema| self.shape_of(schema, &keywords.scope));
                let combined = Combined { how, keyword: Some(keyword), parts: parts_of.collect() };
                parts.push(Rule::Combined(combined).into());
            }
        }
        if let Some(schema) = keywords.get("not") {
            parts.push(Rule::Not(self.shape_of(schema, &keywords.scope)).into());
        }
        parts
    }

    /// The shapes of the types that `type` names, and of those whose keywords stand there without
    /// it.
    fn by_type(&mut self, keywords: &Keywords<'r>) -> Vec<Shape> {
        let types: Vec<&str> = match keywords.get("type") {
            Some(Value::String(name)) => vec![name],
            Some(Value::Array(names)) => names.iter().filter_map(Value::as_str).collect(),
            _ => Vec::new(),
        };
        let mut parts: Vec<Shape> = types.iter().map(|name| self.of_type(name, keywords)).collect();
        if keywords.get("type").is_some_and(Value::is_array) {
            let alternatives = parts.into_iter().map(|part| self.add(part)).collect();
            let any = Combined { how: How::Any, keyword: None, parts: alternatives };
            parts = vec![Rule::Combined(any).into()];
        }
        for (name, own) in super::typed::KEYWORDS {
            let is_named =
                types.contains(&name) || (name == "number" && types.contains(&"integer"));
            if !is_named && own.iter().any(|keyword| keywords.get(keyword).is_some()) {
                parts.push(self.of_type(name, keywords));
            }
        }
        parts
    }

    /// Lets each reference name the shape at the end of its chain.
    fn shorten_references(&mut self) -> Result<(), Invalid> {
        let mut seen = vec![None; self.shapes.len()];
        for start in 0..self.shapes.len() {
            let (mut chain, mut at) = (Vec::new(), start);
            while let Rule::Same { target, links } = self.shapes[at].rule {
                if seen[at] == Some(start) {
                    let name = self.references.get(&ShapeId(at)).copied().unwrap_or("#");
                    return Err(Invalid(format!(
                        "the reference `{name}` leads back to itself, so it demands nothing"
                    )));
                }
                seen[at] = Some(start);
                chain.push((at, links));
                at = target.0;
            }
            let mut behind = 0;
            for (link, links) in chain.into_iter().rev() {
                behind += links;
                self.shapes[link].rule = Rule::Same { target: ShapeId(at), links: behind };
            }
        }
        Ok(())
    }
}

fn listed(keywords: &Keywords<'_>) -> Vec<Shape> {
    let mut parts = Vec::new();
    if let Some(Value::Array(values)) = keywords.get("enum") {
        let values = values.iter().map(Value::to_string).collect();
        parts.push(Rule::Listed { keyword: "enum", values }.into());
    }
    if let Some(value) = keywords.get("const") {
        parts.push(Rule::Listed { keyword: "const", values: [value.to_string()].into() }.into());
    }
    parts
}

/// The sentence for a reference that cannot be followed.
pub(in super::super) fn refuse(reference: &str, error: &ReferencingError) -> Invalid {
    match error {
        ReferencingError::Unretrievable { uri, .. } => given::missing(uri),
        ReferencingError::PointerToNowhere { .. } | ReferencingError::NoSuchAnchor { .. } => {
            Invalid(format!("the reference `{reference}` leads to no place in the schema"))
        }
        _ => Invalid(format!("the reference `{reference}` cannot be followed: {error}")),
    }
}
