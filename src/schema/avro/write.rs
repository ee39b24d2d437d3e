//! Writes types as a schema's text, with the attributes in the order in which Avro's own library
//! for Java writes them: the registry's clients know this text.

use std::collections::BTreeSet;

use super::name::Name;
use super::normalize;
use super::types::{Field, Kind, Named, Properties, Record, TypeId, Types};
use crate::document::Document;

/// How much of the author's writing is kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Form {
    /// Everything, in the author's order, but for space and what goes without saying.
    Canonical,
    /// The same text for all schemas that mean the same.
    Normalized,
}

/// The text of the type `root`. Types in `referenced` are only mentioned, all others are written
/// out where they come first.
pub fn text(types: &Types, root: TypeId, referenced: &BTreeSet<String>, form: Form) -> String {
    let written = referenced.iter().map(String::as_str).collect();
    Writer { types, form, written: Some(written) }.any(root, "").to_string()
}

/// One named type, with all others only mentioned.
pub fn definition(types: &Types, id: TypeId) -> Document {
    let mut writer = Writer { types, form: Form::Normalized, written: None };
    match types.kind(id).named() {
        Some(named) => writer.written_out(id, named, ""),
        None => writer.any(id, ""),
    }
}

struct Writer<'a> {
    types: &'a Types,
    form: Form,
    /// The names that need no definition any more; `None` if none does.
    written: Option<BTreeSet<&'a str>>,
}

/// An object under construction.
type Members = Vec<(String, Document)>;

fn put(members: &mut Members, key: &str, value: Document) {
    members.push((key.to_owned(), value));
}

fn put_text(members: &mut Members, key: &str, text: &str) {
    put(members, key, Document::Text(text.to_owned()));
}

impl<'a> Writer<'a> {
    /// A type as it stands in a text whose names without a dot lie in `namespace`.
    fn any(&mut self, id: TypeId, namespace: &str) -> Document {
        let kind = self.types.kind(id);
        if let Some(named) = kind.named() {
            let is_new =
                self.written.as_mut().is_some_and(|written| written.insert(named.name.full()));
            return match is_new {
                true => self.written_out(id, named, namespace),
                false => Document::Text(named.name.seen_from(namespace).to_owned()),
            };
        }
        let properties = &self.types.get(id).properties;
        let mut members = vec![];
        match kind {
            Kind::Union(branches) => {
                return Document::List(
                    branches.iter().map(|id| self.any(*id, namespace)).collect(),
                );
            }
            Kind::Primitive(primitive) if properties.is_empty() => {
                return Document::Text(primitive.name().to_owned());
            }
            _ => put_text(&mut members, "type", kind.label()),
        }
        match kind {
            Kind::Array(item) => put(&mut members, "items", self.any(*item, namespace)),
            Kind::Map(value) => put(&mut members, "values", self.any(*value, namespace)),
            _ => {}
        }
        self.put_properties(&mut members, properties);
        Document::Object(members)
    }

    fn written_out(&mut self, id: TypeId, named: &'a Named, namespace: &str) -> Document {
        let mut members = vec![];
        let kind = self.types.kind(id);
        put_text(
            &mut members,
            "type",
            match kind {
                Kind::Record(record) if record.is_error => "error",
                Kind::Record(_) => "record",
                Kind::Enum(_) => "enum",
                _ => "fixed",
            },
        );
        put_text(&mut members, "name", named.name.simple());
        if named.name.namespace() != namespace {
            put_text(&mut members, "namespace", named.name.namespace());
        }
        let is_kept = |doc: &&String| self.form == Form::Canonical || !doc.is_empty();
        if let Some(doc) = named.doc.as_ref().filter(is_kept) {
            put_text(&mut members, "doc", doc.as_str());
        }
        match kind {
            Kind::Record(record) => put(&mut members, "fields", self.fields(record)),
            Kind::Enum(symbols) => {
                put(&mut members, "symbols", texts(&symbols.symbols));
                if let Some(default) = &symbols.default {
                    put_text(&mut members, "default", default.as_str());
                }
            }
            Kind::Fixed(fixed) => {
                put(&mut members, "size", Document::Number(fixed.size_bytes.into()));
            }
            _ => {}
        }
        self.put_properties(&mut members, &self.types.get(id).properties);
        if !named.aliases.is_empty() {
            put(&mut members, "aliases", self.type_aliases(named));
        }
        Document::Object(members)
    }

    fn fields(&mut self, record: &'a Record) -> Document {
        let namespace = record.named.name.namespace();
        Document::List(record.fields.iter().map(|field| self.field(field, namespace)).collect())
    }

    fn field(&mut self, field: &'a Field, namespace: &str) -> Document {
        let mut members = vec![];
        put_text(&mut members, "name", field.name.as_str());
        put(&mut members, "type", self.any(field.type_id, namespace));
        if let Some(doc) = &field.doc {
            put_text(&mut members, "doc", doc.as_str());
        }
        if let Some(default) = &field.default {
            put(
                &mut members,
                "default",
                match self.form {
                    Form::Canonical => default.clone(),
                    Form::Normalized => normalize::default(self.types, field.type_id, default),
                },
            );
        }
        if let Some(order) = field.order {
            put_text(&mut members, "order", order);
        }
        if !field.aliases.is_empty() {
            let mut aliases = field.aliases.clone();
            if self.form == Form::Normalized {
                aliases.sort_unstable();
            }
            put(&mut members, "aliases", texts(&aliases));
        }
        self.put_properties(&mut members, &field.properties);
        Document::Object(members)
    }

    fn type_aliases(&self, named: &Named) -> Document {
        let namespace = named.name.namespace();
        let full = |alias: &String| Name::new(alias, namespace);
        let mut aliases: Vec<Name> = named.aliases.iter().map(full).collect();
        if self.form == Form::Normalized {
            aliases.sort_unstable();
        }
        let written = |alias: &Name| match alias.namespace() {
            // Without the dot it would be an alias in the namespace of its type.
            "" if !namespace.is_empty() => format!(".{alias}"),
            _ => alias.seen_from(namespace).to_owned(),
        };
        Document::List(aliases.iter().map(|alias| Document::Text(written(alias))).collect())
    }

    fn put_properties(&self, members: &mut Members, properties: &Properties) {
        members.extend(match self.form {
            Form::Canonical => properties.clone(),
            Form::Normalized => normalize::properties(properties),
        });
    }
}

fn texts(texts: &[String]) -> Document {
    Document::List(texts.iter().cloned().map(Document::Text).collect())
}
