//! JSON as a message's bytes.

use std::collections::BTreeMap;
use std::rc::Rc;

use prost_reflect::prost::encoding::{WireType, encode_key};
use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor};

use super::from_json::with_length;
use super::readable::Common;
use super::wire::is_packable;
use super::{Fault, from_json, scalar};
use crate::decimal::Rounded;
use crate::document::Document;
use crate::{Invalid, Notation};

/// The bytes of a message, its fields in the order of their numbers, as other libraries write them.
pub(in super::super) fn bytes(
    message: &MessageDescriptor,
    json: &str,
    notation: Notation,
) -> Result<Vec<u8>, Invalid> {
    let mut encoder = Encoder {
        rounded: (notation != Notation::Standard).then(|| Rounded::of(json)),
        needs_time_zones: notation == Notation::Readable,
        ..Encoder::default()
    };
    Ok(encoder.message(message, &Document::parse(json)?, 0)?)
}

#[derive(Default)]
pub(super) struct Encoder {
    /// The fields that each type cannot do without.
    required: BTreeMap<String, Rc<[FieldDescriptor]>>,
    /// None if only the standard JSON is taken.
    rounded: Option<Rounded>,
    /// Otherwise a timestamp without one is in UTC.
    pub needs_time_zones: bool,
}

impl Encoder {
    pub(super) fn message(
        &mut self,
        message: &MessageDescriptor,
        json: &Document,
        depth: usize,
    ) -> Result<Vec<u8>, Fault> {
        super::check_depth(depth)?;
        if super::has_own_json(message) {
            return self.known(message, json, depth);
        }
        match (json, Common::of(message).zip(self.rounded.as_ref())) {
            (Document::Object(members), _) => self.fields(message, members.iter(), depth),
            (other, Some((common, rounded))) => common.bytes(other, rounded),
            (other, None) => Err(scalar::unfit(other, "an object")),
        }
    }

    pub(super) fn fields<'a>(
        &mut self,
        message: &MessageDescriptor,
        members: impl Iterator<Item = &'a (String, Document)>,
        depth: usize,
    ) -> Result<Vec<u8>, Fault> {
        let mut parts = BTreeMap::new();
        let mut chosen = BTreeMap::new();
        for (name, value) in members {
            let field =
                message.get_field_by_json_name(name).or_else(|| message.get_field_by_name(name));
            let unknown = || Fault::new(format!("`{}` has no such field", message.full_name()));
            let field = field.ok_or_else(|| unknown().within(name))?;
            if *value == Document::Null && !takes_null(&field) {
                continue;
            }
            if let Some(oneof) = field.containing_oneof()
                && let Some(other) = chosen.insert(oneof.name().to_owned(), field.name().to_owned())
            {
                let fault =
                    format!("only one field of `{}` can be given, and `{other}` is", oneof.name());
                return Err(Fault::new(fault).within(name));
            }
            let part = self.field(&field, value, depth).map_err(|fault| fault.within(name))?;
            if parts.insert(field.number(), part).is_some() {
                return Err(Fault::new("it is given twice, by both of its names").within(name));
            }
        }
        for field in self.required(message).iter() {
            if !parts.contains_key(&field.number()) {
                return Err(Fault::new("it is required, but missing").within(field.json_name()));
            }
        }
        Ok(parts.into_values().flatten().collect())
    }

    fn required(&mut self, message: &MessageDescriptor) -> Rc<[FieldDescriptor]> {
        let required = self.required.entry(message.full_name().to_owned());
        Rc::clone(
            required
                .or_insert_with(|| message.fields().filter(|field| field.is_required()).collect()),
        )
    }

    /// A field with its number before each value.
    pub(super) fn field(
        &mut self,
        field: &FieldDescriptor,
        value: &Document,
        depth: usize,
    ) -> Result<Vec<u8>, Fault> {
        if field.is_map() {
            return self.map(field, value, depth);
        }
        let kind = field.kind();
        if !field.is_list() {
            let bytes = self.value(&kind, value, depth)?;
            let is_left_out = !field.supports_presence() && bytes.iter().all(|byte| *byte == 0);
            return Ok(if is_left_out { Vec::new() } else { tagged(field, &kind, bytes) });
        }
        let Document::List(items) = value else { return Err(scalar::unfit(value, "a list")) };
        let mut values = Vec::new();
        for (index, item) in items.iter().enumerate() {
            let bytes =
                self.value(&kind, item, depth).map_err(|fault| fault.within(&index.to_string()))?;
            match field.is_packed() {
                true => values.extend(bytes),
                false => values.extend(tagged(field, &kind, bytes)),
            }
        }
        if !field.is_packed() || values.is_empty() {
            return Ok(values);
        }
        let mut packed = Vec::new();
        encode_key(field.number(), WireType::LengthDelimited, &mut packed);
        packed.extend(with_length(values));
        Ok(packed)
    }

    fn map(
        &mut self,
        field: &FieldDescriptor,
        value: &Document,
        depth: usize,
    ) -> Result<Vec<u8>, Fault> {
        let Document::Object(members) = value else {
            return Err(scalar::unfit(value, "an object"));
        };
        let kind = field.kind();
        let parts = kind.as_message().and_then(|entry| entry.get_field(1).zip(entry.get_field(2)));
        let (key, item) = parts.ok_or_else(|| Fault::new("it is no map"))?;
        let mut entries = Vec::new();
        for (name, value) in members {
            let key_json = match (key.kind(), &name[..]) {
                (Kind::Bool, "true" | "false") => Document::Bool(name == "true"),
                _ => Document::Text(name.clone()),
            };
            let mut entry = || {
                let bytes = self.value(&key.kind(), &key_json, depth)?;
                let mut entry = tagged(&key, &key.kind(), bytes);
                let bytes = self.value(&item.kind(), value, depth)?;
                entry.extend(tagged(&item, &item.kind(), bytes));
                Ok(entry)
            };
            let entry = entry().map_err(|fault: Fault| fault.within(name))?;
            entries.extend(tagged(field, &kind, with_length(entry)));
        }
        Ok(entries)
    }

    /// One value, with its length if it needs one.
    fn value(&mut self, kind: &Kind, value: &Document, depth: usize) -> Result<Vec<u8>, Fault> {
        match kind {
            Kind::Message(message) => Ok(with_length(self.message(message, value, depth + 1)?)),
            scalar => from_json::scalar(scalar, value),
        }
    }
}

/// Null means that a field is not given, except for those that can hold it.
fn takes_null(field: &FieldDescriptor) -> bool {
    match field.kind() {
        Kind::Message(message) => {
            !field.is_list() && message.full_name() == "google.protobuf.Value"
        }
        Kind::Enum(names) => !field.is_list() && names.full_name() == "google.protobuf.NullValue",
        _ => false,
    }
}

fn tagged(field: &FieldDescriptor, kind: &Kind, value: Vec<u8>) -> Vec<u8> {
    let mut bytes = Vec::new();
    let wire_type = match kind {
        Kind::Message(_) if field.is_group() => return group(field.number(), &value),
        Kind::Fixed32 | Kind::Sfixed32 | Kind::Float => WireType::ThirtyTwoBit,
        Kind::Fixed64 | Kind::Sfixed64 | Kind::Double => WireType::SixtyFourBit,
        _ if is_packable(kind) => WireType::Varint,
        _ => WireType::LengthDelimited,
    };
    encode_key(field.number(), wire_type, &mut bytes);
    bytes.extend(value);
    bytes
}

/// A group has marks in place of its length.
fn group(number: u32, value: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::new();
    encode_key(number, WireType::StartGroup, &mut bytes);
    let length = value.iter().take_while(|byte| **byte >= 0x80).count() + 1;
    bytes.extend(value.iter().skip(length));
    encode_key(number, WireType::EndGroup, &mut bytes);
    bytes
}
