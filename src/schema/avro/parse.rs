//! Reads types from a schema's text. A name has to be defined before it is used, in the text itself
//! or in a reference.

use std::collections::{BTreeMap, BTreeSet};

use super::attributes::{self, ENUM_ATTRIBUTES, FIELD_ATTRIBUTES, TYPE_ATTRIBUTES};
use super::defaults;
use super::name::{Name, check_simple};
use super::path::{Path, Step, excerpt};
use super::types::{
    Field, Fixed, Kind, Named, Primitive, Properties, Record, Symbols, TypeId, Types,
};
use super::write;
use crate::document::Document;
use crate::{Invalid, Referenced, Rules};

/// A schema's types.
#[derive(Debug)]
pub struct Parsed {
    pub types: Types,
    /// The type of a whole record.
    pub root: TypeId,
    /// The names that the references define.
    pub referenced: BTreeSet<String>,
}

/// Parses the references in their order, and then the text. The references are registered.
pub fn parse(text: &str, references: &[Referenced], rules: Rules) -> Result<Parsed, Invalid> {
    let mut known = Definitions { types: Types::new(), names: BTreeMap::new() };
    for reference in references {
        parse_text(&reference.text, &mut known, Rules::Registered)
            .map_err(|fault| Invalid(format!("reference `{}`: {fault}", reference.name)))?;
    }
    let referenced = known.names.keys().cloned().collect();
    let root = parse_text(text, &mut known, rules)?;
    Ok(Parsed { types: known.types, root, referenced })
}

fn parse_text(text: &str, known: &mut Definitions, rules: Rules) -> Result<TypeId, Invalid> {
    let document = Document::parse(text)?;
    let count = known.types.count();
    let root = Parser { known, rules, path: Path::default(), open: vec![] }.any(&document, "")?;
    if rules == Rules::New {
        defaults::check(&known.types, count)?;
    }
    Ok(root)
}

/// What has been defined so far.
struct Definitions {
    types: Types,
    names: BTreeMap<String, TypeId>,
}

struct Parser<'a> {
    known: &'a mut Definitions,
    rules: Rules,
    path: Path<'a>,
    /// The records around the present place.
    open: Vec<Name>,
}

impl<'a> Parser<'a> {
    /// A type as it stands in a text: a name, an object or a union. Names without a dot lie in
    /// `namespace`.
    fn any(&mut self, text: &'a Document, namespace: &str) -> Result<TypeId, Invalid> {
        match text {
            Document::Text(name) => self.mentioned(name, namespace),
            Document::List(branches) => self.union(branches, namespace),
            Document::Object(attributes) => self.described(text, attributes, namespace),
            _ => Err(self.path.fault(format!(
                "{} is no type: a type is a name, an object or a list of types",
                excerpt(&text.to_string())
            ))),
        }
    }

    fn mentioned(&self, name: &str, namespace: &str) -> Result<TypeId, Invalid> {
        if let Some(primitive) = Primitive::from_name(name) {
            return Ok(Types::primitive(primitive));
        }
        let names = &self.known.names;
        let found = names.get(Name::new(name, namespace).full()).or_else(|| names.get(name));
        found.copied().ok_or_else(|| {
            self.path.fault(format!(
                "the type {} is not known: define it where it is first used, or refer to its schema",
                excerpt(name)
            ))
        })
    }

    fn union(&mut self, branches: &'a [Document], namespace: &str) -> Result<TypeId, Invalid> {
        let mut ids = Vec::with_capacity(branches.len());
        let mut labels = BTreeSet::new();
        for branch in branches {
            let id = self.any(branch, namespace)?;
            let kind = self.known.types.kind(id);
            if matches!(kind, Kind::Union(_)) {
                return Err(self.path.fault("a union cannot be a branch of another union"));
            }
            if !labels.insert(kind.label().to_owned()) {
                let label = excerpt(kind.label());
                return Err(self.path.fault(format!("{label} stands twice in a union")));
            }
            ids.push(id);
        }
        Ok(self.known.types.add(Kind::Union(ids), vec![]))
    }

    fn described(
        &mut self,
        text: &'a Document,
        attributes: &[(String, Document)],
        namespace: &str,
    ) -> Result<TypeId, Invalid> {
        let name = match text.get("type") {
            Some(Document::Text(name)) => name.as_str(),
            Some(_) => {
                return Err(self.path.fault(
                    "`type` has to be a name here: put its value in the place of the object around it",
                ));
            }
            None => return Err(self.path.fault("an object that describes a type needs a `type`")),
        };
        match name {
            "record" | "error" => self.record(text, namespace, name == "error"),
            "enum" => self.symbols(text, namespace),
            "fixed" => self.fixed(text, namespace),
            "array" => {
                let items = self.part(text, "items", namespace)?;
                let properties = attributes::properties(text, &TYPE_ATTRIBUTES);
                Ok(self.known.types.add(Kind::Array(items), properties))
            }
            "map" => {
                let values = self.part(text, "values", namespace)?;
                let properties = attributes::properties(text, &TYPE_ATTRIBUTES);
                Ok(self.known.types.add(Kind::Map(values), properties))
            }
            _ => match (Primitive::from_name(name), attributes.len()) {
                (Some(primitive), _) => Ok(self.primitive(primitive, text)),
                (None, 1) => self.mentioned(name, namespace),
                (None, _) => {
                    self.mentioned(name, namespace)?;
                    Err(self.path.fault(format!(
                        "{} already has its attributes: mention it by its name only",
                        excerpt(name)
                    )))
                }
            },
        }
    }

    fn part(&mut self, text: &'a Document, key: &str, space: &str) -> Result<TypeId, Invalid> {
        match text.get(key) {
            Some(part) => self.any(part, space),
            None => Err(self.path.fault(format!("`{key}` is missing"))),
        }
    }

    fn primitive(&mut self, primitive: Primitive, text: &Document) -> TypeId {
        let properties = attributes::properties(text, &TYPE_ATTRIBUTES);
        if properties.is_empty() {
            return Types::primitive(primitive);
        }
        self.known.types.add(Kind::Primitive(primitive), properties)
    }

    fn record(
        &mut self,
        text: &'a Document,
        namespace: &str,
        is_error: bool,
    ) -> Result<TypeId, Invalid> {
        let named = self.named(text, namespace)?;
        let Some(Document::List(list)) = text.get("fields") else {
            return Err(self.path.fault(format!("`{}` needs a list of `fields`", named.name)));
        };
        // The fields may mention their own record.
        let unfinished = Record {
            named: named.clone(),
            is_error,
            fields: vec![],
            positions: BTreeMap::new(),
            required: 0,
        };
        let place = self.reserve(&named.name, Kind::Record(Box::new(unfinished)))?;
        self.open.push(named.name.clone());
        let mut fields = Vec::with_capacity(list.len());
        let mut positions = BTreeMap::new();
        for (position, text) in list.iter().enumerate() {
            let field = self.field(text, &named.name)?;
            if positions.insert(field.name.clone(), position).is_some() {
                return Err(self.path.fault(format!(
                    "`{}` has two fields that are called {}",
                    named.name,
                    excerpt(&field.name)
                )));
            }
            fields.push(field);
        }
        let required = fields.iter().filter(|field| field.default.is_none()).count();
        let record = Record { named, is_error, fields, positions, required };
        let properties = attributes::properties(text, &TYPE_ATTRIBUTES);
        self.open.pop();
        self.define(place, Kind::Record(Box::new(record)), properties)
    }

    fn field(&mut self, text: &'a Document, record: &Name) -> Result<Field, Invalid> {
        let Some(name) = text.get("name").and_then(Document::as_str) else {
            return Err(self.path.fault(format!("a field of `{record}` has no `name`")));
        };
        self.path.enter(Step::Field(name));
        check_simple(name).map_err(|fault| self.path.fault(fault))?;
        let type_id = self.part(text, "type", record.namespace())?;
        let field = Field {
            name: name.to_owned(),
            type_id,
            doc: attributes::text(text, "doc"),
            default: text.get("default").map(|value| self.default(type_id, value)),
            order: attributes::order(text).map_err(|fault| self.path.fault(fault))?,
            aliases: attributes::aliases(text).map_err(|fault| self.path.fault(fault))?,
            properties: attributes::properties(text, &FIELD_ATTRIBUTES),
        };
        self.path.leave();
        Ok(field)
    }

    /// Numbers with a fraction may be written as text, for the sake of `NaN` and `Infinity`.
    fn default(&self, type_id: TypeId, value: &Document) -> Document {
        let is_float = matches!(
            self.known.types.kind(type_id),
            Kind::Primitive(Primitive::Float | Primitive::Double)
        );
        let number = value.as_str().filter(|_| is_float).and_then(|text| text.parse::<f64>().ok());
        match number.and_then(serde_json::Number::from_f64) {
            Some(number) => Document::Number(number),
            None => value.clone(),
        }
    }

    fn symbols(&mut self, text: &Document, namespace: &str) -> Result<TypeId, Invalid> {
        let named = self.named(text, namespace)?;
        let fault = |fault: Invalid| self.path.fault(format!("`{}`: {fault}", named.name));
        if text.get("symbols").is_none() {
            return Err(fault(Invalid::new("an enum needs a list of `symbols`")));
        }
        let symbols = attributes::texts(text, "symbols").map_err(fault)?;
        let mut positions = BTreeMap::new();
        for (position, symbol) in symbols.iter().enumerate() {
            check_simple(symbol).map_err(fault)?;
            if positions.insert(symbol.clone(), position).is_some() {
                return Err(fault(Invalid(format!("{} stands twice", excerpt(symbol)))));
            }
        }
        let default = attributes::text(text, "default");
        // Older libraries did not know this attribute.
        let is_checked = self.rules == Rules::New;
        let is_wrong = |symbol: &&String| is_checked && !positions.contains_key(*symbol);
        if let Some(symbol) = default.as_ref().filter(is_wrong) {
            let symbol = excerpt(symbol);
            return Err(fault(Invalid(format!("the default {symbol} is none of the symbols"))));
        }
        let name = named.name.clone();
        let kind = Kind::Enum(Box::new(Symbols { named, symbols, positions, default }));
        let place = self.reserve(&name, kind.clone())?;
        self.define(place, kind, attributes::properties(text, &ENUM_ATTRIBUTES))
    }

    fn fixed(&mut self, text: &Document, namespace: &str) -> Result<TypeId, Invalid> {
        let named = self.named(text, namespace)?;
        let size = match text.get("size") {
            Some(Document::Number(size)) => size.as_u64().and_then(|size| i32::try_from(size).ok()),
            _ => None,
        };
        let Some(size_bytes) = size.and_then(|size| usize::try_from(size).ok()) else {
            let fault = format!("`{}` needs a `size`: a whole number of bytes", named.name);
            return Err(self.path.fault(fault));
        };
        let name = named.name.clone();
        let kind = Kind::Fixed(Box::new(Fixed { named, size_bytes }));
        let place = self.reserve(&name, kind.clone())?;
        self.define(place, kind, attributes::properties(text, &TYPE_ATTRIBUTES))
    }

    fn named(&self, text: &Document, namespace: &str) -> Result<Named, Invalid> {
        let Some(name) = text.get("name").and_then(Document::as_str) else {
            return Err(self.path.fault("a record, an enum and a fixed need a `name`"));
        };
        let namespace = attributes::text(text, "namespace").unwrap_or_else(|| namespace.to_owned());
        let name = Name::new(name, &namespace);
        name.check(self.rules).map_err(|fault| self.path.fault(fault))?;
        if Primitive::from_name(name.full()).is_some() {
            return Err(self
                .path
                .fault(format!("no type may be called `{name}`, as a primitive is")));
        }
        let aliases = attributes::aliases(text).map_err(|fault| self.path.fault(fault))?;
        Ok(Named { name, doc: attributes::text(text, "doc"), aliases })
    }

    /// Makes a type known by its name before it is complete.
    fn reserve(&mut self, name: &Name, unfinished: Kind) -> Result<TypeSlot, Invalid> {
        if self.open.contains(name) {
            return Err(self.path.fault(format!("`{name}` is defined again within itself")));
        }
        if let Some(earlier) = self.known.names.get(name.full()) {
            return Ok(TypeSlot::Taken(*earlier));
        }
        let id = self.known.types.add(unfinished, vec![]);
        self.known.names.insert(name.full().to_owned(), id);
        Ok(TypeSlot::Free(id))
    }

    /// Puts a type into its place. Two references may both define the same type, if they agree.
    fn define(
        &mut self,
        slot: TypeSlot,
        kind: Kind,
        properties: Properties,
    ) -> Result<TypeId, Invalid> {
        let types = &mut self.known.types;
        match slot {
            TypeSlot::Free(id) => {
                types.replace(id, kind, properties);
                Ok(id)
            }
            TypeSlot::Taken(earlier) => {
                let again = types.add(kind, properties);
                if write::definition(types, earlier) == write::definition(types, again) {
                    return Ok(earlier);
                }
                let name = excerpt(types.kind(again).label());
                Err(self.path.fault(format!("{name} is defined twice, each time differently")))
            }
        }
    }
}

/// Where a named type belongs.
enum TypeSlot {
    Free(TypeId),
    /// The name is defined already, by this type.
    Taken(TypeId),
}
