//! JSON as a record's bytes. A union's value may stand as Avro writes it, in an object that names
//! its branch, or plainly, where only one branch can take it. Fields that are left out take their
//! default.

use super::binary::{put_bytes, put_count, put_long};
use super::logical::{Stored, is_marked_as_standard};
use super::path::{Path, Step, excerpt, shorten};
use super::shape;
use super::types::{Kind, Primitive, Record, TypeId, Types};
use crate::decimal::Rounded;
use crate::document::Document;
use crate::{Invalid, Notation};

/// The values that are written or compared before a record is refused. Defaults can contain
/// defaults.
const MAX_STEPS: usize = 5_000_000;
/// How much longer than the text and its schema the record may be. Only defaults make it longer.
const MAX_GROWTH: usize = 64;
/// What every record may have in any case.
const MIN_RECORD_BYTES: usize = 64 * 1024;
/// How deep values may be nested, with those from defaults.
const MAX_DEPTH: usize = 256;

/// The bytes of a whole record.
pub fn encode(
    types: &Types,
    root: TypeId,
    json: &str,
    schema_bytes: usize,
    notation: Notation,
) -> Result<Vec<u8>, Invalid> {
    let document = Document::parse(json)?;
    let is_marked = notation == Notation::Either && is_marked_as_standard(json);
    let notation = if is_marked { Notation::Standard } else { notation };
    let max_bytes = json.len() * MAX_GROWTH + schema_bytes + MIN_RECORD_BYTES;
    let rounded =
        if notation == Notation::Standard { Rounded::default() } else { Rounded::of(json) };
    let (path, bytes) = (Path::default(), Vec::new());
    let mut encoder =
        Encoder { types, path, depth: 0, steps: 0, bytes, max_bytes, notation, rounded };
    if let Kind::Primitive(Primitive::Bytes) = types.kind(root) {
        // Java's serializer leaves out the length where the whole record is one value of bytes.
        return match encoder.logical(root, &document)? {
            Some(Stored::Bytes(bytes)) => Ok(bytes),
            _ => encoder.letters(&document),
        };
    }
    encoder.any(root, &document, Origin::Given)?;
    Ok(encoder.bytes)
}

/// Where a value comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Origin {
    Given,
    /// The schema. Defaults never name the branch of a union: it is the first that can take them.
    Default,
}

struct Encoder<'a> {
    types: &'a Types,
    path: Path<'a>,
    depth: usize,
    steps: usize,
    bytes: Vec<u8>,
    max_bytes: usize,
    notation: Notation,
    rounded: Rounded,
}

impl<'a> Encoder<'a> {
    fn any(&mut self, id: TypeId, value: &'a Document, origin: Origin) -> Result<(), Invalid> {
        self.count_steps(1)?;
        if self.depth == MAX_DEPTH {
            return Err(Invalid(format!("the record is nested more than {MAX_DEPTH} levels deep")));
        }
        if origin == Origin::Given
            && let Some(stored) = self.logical(id, value)?
        {
            match (stored, self.types.kind(id)) {
                (Stored::Number(number), _) => put_long(&mut self.bytes, number),
                (Stored::Bytes(bytes), Kind::Fixed(_)) => self.bytes.extend(bytes),
                (Stored::Bytes(bytes), _) => put_bytes(&mut self.bytes, &bytes),
            }
            return Ok(());
        }
        self.depth += 1;
        match (self.types.kind(id), value) {
            (Kind::Primitive(primitive), _) => self.primitive(*primitive, value)?,
            (Kind::Union(branches), _) => self.union(branches, value, origin)?,
            (Kind::Array(item), Document::List(items)) => {
                let items = items.iter().enumerate();
                self.block(items.map(|(index, value)| (Step::Item(index), value)), *item, origin)?;
            }
            (Kind::Map(item), Document::Object(entries)) => {
                let entries = entries.iter();
                let entries = entries.map(|(key, value)| (Step::Key(key.as_str()), value));
                self.block(entries, *item, origin)?;
            }
            (Kind::Record(record), Document::Object(members)) => {
                self.record(record, members, origin)?;
            }
            (Kind::Enum(symbols), Document::Text(symbol)) => match symbols.positions.get(symbol) {
                Some(position) => put_count(&mut self.bytes, *position),
                None => {
                    let name = &symbols.named.name;
                    let symbol = excerpt(symbol);
                    return Err(self.path.fault(format!("{symbol} is no symbol of `{name}`")));
                }
            },
            (Kind::Fixed(fixed), Document::Text(_)) => {
                let letters = self.letters(value)?;
                if letters.len() != fixed.size_bytes {
                    let (size, found) = (fixed.size_bytes, letters.len());
                    return Err(self
                        .path
                        .fault(format!("the text needs the length {size}, not {found}")));
                }
                self.bytes.extend_from_slice(&letters);
            }
            (kind, _) => return Err(self.unfit(kind, value)),
        }
        self.depth -= 1;
        Ok(())
    }

    /// What a logical type makes of a value. None if that is left to its underlying type.
    fn logical(&self, id: TypeId, value: &Document) -> Result<Option<Stored>, Invalid> {
        let Some(logical) = self.types.get(id).logical else { return Ok(None) };
        let stored = logical.store(self.types.kind(id), value, self.notation, &self.rounded);
        stored.map_err(|fault| self.path.fault(format!("{}: {fault}", excerpt(&value.to_string()))))
    }

    /// True if a branch of a union can take the value, in the readable form too.
    fn fits(&self, id: TypeId, value: &Document) -> bool {
        shape::fits(self.types, id, value) || matches!(self.logical(id, value), Ok(Some(_)))
    }

    fn count_steps(&mut self, steps: usize) -> Result<(), Invalid> {
        self.steps += steps;
        if self.steps > MAX_STEPS || self.bytes.len() > self.max_bytes {
            return Err(self.path.fault("with its defaults the record becomes far too large"));
        }
        Ok(())
    }

    fn unfit(&self, kind: &Kind, value: &Document) -> Invalid {
        let (label, found) = (excerpt(kind.label()), excerpt(&value.to_string()));
        self.path.fault(format!("a value of the type {label} is needed, not {found}"))
    }

    fn primitive(&mut self, primitive: Primitive, value: &Document) -> Result<(), Invalid> {
        let unfit = |encoder: &Self| encoder.unfit(&Kind::Primitive(primitive), value);
        match (primitive, value) {
            (Primitive::Null, Document::Null) => {}
            (Primitive::Boolean, Document::Bool(value)) => self.bytes.push((*value).into()),
            (Primitive::Int, _) => {
                let number = shape::whole_number(value).and_then(|value| i32::try_from(value).ok());
                let number = number.ok_or_else(|| unfit(self))?;
                put_long(&mut self.bytes, number.into());
            }
            (Primitive::Long, _) => {
                let number = shape::whole_number(value).ok_or_else(|| unfit(self))?;
                put_long(&mut self.bytes, number);
            }
            (Primitive::Float, _) => {
                let number = shape::number(value).ok_or_else(|| unfit(self))?;
                let float = number as f32;
                if float.is_infinite() && number.is_finite() {
                    return Err(self.path.fault(format!("{number:e} is too large for a float")));
                }
                self.bytes.extend(float.to_le_bytes());
            }
            (Primitive::Double, _) => {
                let number = shape::number(value).ok_or_else(|| unfit(self))?;
                self.bytes.extend(number.to_le_bytes());
            }
            (Primitive::Bytes, _) => {
                let letters = self.letters(value)?;
                put_bytes(&mut self.bytes, &letters);
            }
            (Primitive::String, Document::Text(text)) => {
                put_bytes(&mut self.bytes, text.as_bytes())
            }
            _ => return Err(unfit(self)),
        }
        Ok(())
    }

    /// The bytes that a text stands for, a letter each.
    fn letters(&self, value: &Document) -> Result<Vec<u8>, Invalid> {
        let text = value.as_str();
        let text = text.ok_or_else(|| self.unfit(&Kind::Primitive(Primitive::Bytes), value))?;
        shape::bytes(text).ok_or_else(|| {
            self.path.fault("bytes are written as a text of the letters U+0000 to U+00FF")
        })
    }

    /// The items of an array, or the entries of a map, which have a key.
    fn block(
        &mut self,
        values: impl ExactSizeIterator<Item = (Step<'a>, &'a Document)>,
        id: TypeId,
        origin: Origin,
    ) -> Result<(), Invalid> {
        if values.len() > 0 {
            put_count(&mut self.bytes, values.len());
        }
        for (step, value) in values {
            if let Step::Key(key) = step {
                put_bytes(&mut self.bytes, key.as_bytes());
            }
            self.path.enter(step);
            self.any(id, value, origin)?;
            self.path.leave();
        }
        put_count(&mut self.bytes, 0);
        Ok(())
    }

    fn record(
        &mut self,
        record: &'a Record,
        members: &'a [(String, Document)],
        origin: Origin,
    ) -> Result<(), Invalid> {
        self.count_steps(record.fields.len())?;
        let mut given = vec![None; record.fields.len()];
        for (name, value) in members {
            match record.positions.get(name) {
                Some(position) => given[*position] = Some(value),
                None => {
                    let (name, record) = (excerpt(name), &record.named.name);
                    return Err(self.path.fault(format!("`{record}` has no field {name}")));
                }
            }
        }
        for (field, given) in record.fields.iter().zip(given) {
            self.path.enter(Step::Field(&field.name));
            match (given, &field.default) {
                (Some(value), _) => self.any(field.type_id, value, origin)?,
                (None, Some(value)) => self.any(field.type_id, value, Origin::Default)?,
                (None, None) => {
                    return Err(self.path.fault("the field is missing, and has no default"));
                }
            }
            self.path.leave();
        }
        Ok(())
    }

    fn union(
        &mut self,
        branches: &[TypeId],
        value: &'a Document,
        origin: Origin,
    ) -> Result<(), Invalid> {
        self.count_steps(branches.len())?;
        let named = if origin == Origin::Given { self.named_branch(branches, value) } else { None };
        let (position, value) = match named {
            Some((position, value)) if self.fits(branches[position], value) => (position, value),
            _ => match (self.plain_branch(branches, value, origin), named) {
                (Ok(position), _) => (position, value),
                // The fault lies within the value of the branch that is named.
                (Err(_), Some(named)) => named,
                (Err(fault), None) => return Err(fault),
            },
        };
        put_count(&mut self.bytes, position);
        self.any(branches[position], value, origin)
    }

    /// The branch and its value, if the value is written as in `{"string": "x"}`.
    fn named_branch(
        &self,
        branches: &[TypeId],
        value: &'a Document,
    ) -> Option<(usize, &'a Document)> {
        let Document::Object(members) = value else { return None };
        let [(label, value)] = members.as_slice() else { return None };
        let is_named = |id: &TypeId| self.types.kind(*id).label() == label;
        branches.iter().position(is_named).map(|position| (position, value))
    }

    /// The branch that can take a value which names none.
    fn plain_branch(
        &self,
        branches: &[TypeId],
        value: &Document,
        origin: Origin,
    ) -> Result<usize, Invalid> {
        let fits_plainly = |id: &TypeId| shape::fits(self.types, *id, value);
        // What has a meaning in Avro's JSON keeps it.
        let is_plain = origin == Origin::Default
            || (self.notation == Notation::Either && branches.iter().any(fits_plainly));
        let fits = |id: &TypeId| if is_plain { fits_plainly(id) } else { self.fits(*id, value) };
        let mut fitting = branches.iter().enumerate().filter(|(_, id)| fits(id));
        let label = |id: TypeId| self.types.kind(id).label();
        match (fitting.next(), fitting.next()) {
            (Some((position, _)), _) if origin == Origin::Default => Ok(position),
            (Some((position, _)), None) => Ok(position),
            (Some((_, first)), Some((_, second))) => Err(self.path.fault(format!(
                "this may be {} or {}: name the type, as in {{\"{}\": {}}}",
                excerpt(label(*first)),
                excerpt(label(*second)),
                label(*second),
                shorten(&value.to_string())
            ))),
            (None, _) => {
                if let [_, _] = branches {
                    branches.iter().try_for_each(|id| self.logical(*id, value).map(drop))?;
                }
                let labels = branches.iter().take(10).map(|id| excerpt(label(*id)));
                Err(self.path.fault(format!(
                    "{} is none of the union's types: {}",
                    excerpt(&value.to_string()),
                    labels.collect::<Vec<_>>().join(", ")
                )))
            }
        }
    }
}
