//! A message's bytes as JSON.

use std::collections::BTreeMap;
use std::rc::Rc;

use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor};

use super::readable::Common;
use super::wire::{self, Raw};
use super::{Fault, to_json};
use crate::{Invalid, Notation};

/// The JSON of a message. It has a value also for fields that were left out because they have their
/// default, unless the text would become longer than `limit`.
pub(in super::super) fn json(
    message: &MessageDescriptor,
    bytes: &[u8],
    limit: usize,
    notation: Notation,
) -> Result<String, Invalid> {
    let is_readable = notation == Notation::Readable;
    let mut writer = Writer { limit, is_readable, with_defaults: true, ..Writer::default() };
    let mut written = writer.message(message, bytes, 0);
    if writer.is_full {
        writer = Writer { limit, is_readable, ..Writer::default() };
        written = writer.message(message, bytes, 0);
    }
    written?;
    Ok(writer.text)
}

/// The values that the bytes have for the fields of a message, by the fields' numbers.
pub(super) type Values<'a> = BTreeMap<u32, (FieldDescriptor, Vec<Raw<'a>>)>;

#[derive(Default)]
pub(super) struct Writer {
    text: String,
    limit: usize,
    is_full: bool,
    with_defaults: bool,
    is_readable: bool,
    /// The fields that each type always shows.
    shown: BTreeMap<String, Rc<[FieldDescriptor]>>,
}

impl Writer {
    pub(super) fn put(&mut self, part: &str) -> Result<(), Fault> {
        if self.text.len() + part.len() > self.limit {
            self.is_full = true;
            return Err(Fault::new("the record is too long as a text, for its few bytes"));
        }
        self.text += part;
        Ok(())
    }

    pub(super) fn put_text(&mut self, text: &str) -> Result<(), Fault> {
        self.put(&serde_json::to_string(text).map_err(Fault::new)?)
    }

    pub(super) fn message(
        &mut self,
        message: &MessageDescriptor,
        bytes: &[u8],
        depth: usize,
    ) -> Result<(), Fault> {
        super::check_depth(depth)?;
        if super::has_own_json(message) {
            return self.known(message, bytes, depth);
        }
        if self.is_readable
            && let Some(text) = Common::of(message).and_then(|common| common.text(bytes))
        {
            return self.put_text(&text);
        }
        self.put("{")?;
        self.fields(message, bytes, depth, true)?;
        self.put("}")
    }

    /// The members of a message's object, in the order of their numbers.
    pub(super) fn fields(
        &mut self,
        message: &MessageDescriptor,
        bytes: &[u8],
        depth: usize,
        mut is_first: bool,
    ) -> Result<(), Fault> {
        let values = values(message, bytes)?;
        let shown = if self.with_defaults { self.shown(message) } else { Rc::default() };
        let mut left_out =
            shown.iter().filter(|field| !values.contains_key(&field.number())).peekable();
        for (number, (field, values)) in &values {
            while let Some(field) = left_out.next_if(|field| field.number() < *number) {
                self.name(field, &mut is_first)?;
                self.put(&to_json::default(field))?;
            }
            self.name(field, &mut is_first)?;
            self.field(field, values, depth).map_err(|fault| fault.within(field.name()))?;
        }
        for field in left_out {
            self.name(field, &mut is_first)?;
            self.put(&to_json::default(field))?;
        }
        Ok(())
    }

    fn shown(&mut self, message: &MessageDescriptor) -> Rc<[FieldDescriptor]> {
        let shown = self.shown.entry(message.full_name().to_owned());
        let fields = || message.fields().filter(|field| !field.supports_presence()).collect();
        Rc::clone(shown.or_insert_with(fields))
    }

    fn name(&mut self, field: &FieldDescriptor, is_first: &mut bool) -> Result<(), Fault> {
        if !std::mem::take(is_first) {
            self.put(",")?;
        }
        self.put_text(field.json_name())?;
        self.put(":")
    }

    pub(super) fn field(
        &mut self,
        field: &FieldDescriptor,
        values: &[Raw],
        depth: usize,
    ) -> Result<(), Fault> {
        if field.is_map() {
            return self.map(field, values, depth);
        }
        if !field.is_list() {
            return self.single(&field.kind(), values, depth);
        }
        let kind = field.kind();
        let mut separator = "[";
        for value in values {
            let mut packed = match (value, wire::is_packable(&kind)) {
                (Raw::Bytes(bytes), true) => *bytes,
                _ => {
                    self.put(std::mem::replace(&mut separator, ","))?;
                    self.single(&kind, &[*value], depth)?;
                    continue;
                }
            };
            while !packed.is_empty() {
                self.put(std::mem::replace(&mut separator, ","))?;
                let value = wire::packed(&kind, &mut packed)?;
                self.single(&kind, &[value], depth)?;
            }
        }
        self.put(if separator == "[" { "[]" } else { "]" })
    }

    /// Writes one value: the last one given, or a message that is made of all given parts.
    pub(super) fn single(
        &mut self,
        kind: &Kind,
        values: &[Raw],
        depth: usize,
    ) -> Result<(), Fault> {
        let Kind::Message(message) = kind else {
            return match values.last() {
                Some(value) => self.put(&to_json::scalar(kind, *value)?),
                None => self.put(&to_json::default_scalar(kind)),
            };
        };
        let part = |value: &Raw<'_>| match value {
            Raw::Bytes(bytes) | Raw::Group(bytes) => Ok(bytes.to_vec()),
            other => Err(to_json::mismatch(kind, *other)),
        };
        match values {
            [Raw::Bytes(bytes) | Raw::Group(bytes)] => self.message(message, bytes, depth + 1),
            parts => {
                let parts: Vec<Vec<u8>> = parts.iter().map(part).collect::<Result<_, _>>()?;
                self.message(message, &parts.concat(), depth + 1)
            }
        }
    }

    /// A key that is given again keeps its last value.
    fn map(&mut self, field: &FieldDescriptor, entries: &[Raw], depth: usize) -> Result<(), Fault> {
        let kind = field.kind();
        let entry = kind.as_message().ok_or_else(|| Fault::new("it is no map"))?;
        let parts = entry.get_field(1).zip(entry.get_field(2));
        let (key, value) = parts.ok_or_else(|| Fault::new("it is no map"))?;
        let mut order: Vec<(String, Vec<Raw>)> = Vec::new();
        let mut places = BTreeMap::new();
        for bytes in entries {
            let Raw::Bytes(bytes) = bytes else { return Err(to_json::mismatch(&kind, *bytes)) };
            let mut values = values(entry, bytes)?;
            let mut part =
                |number| values.remove(&number).map(|(_, values)| values).unwrap_or_default();
            let key = map_key(&key.kind(), &part(1))?;
            match places.get(&key) {
                Some(&place) => order[place] = (key, part(2)),
                None => {
                    places.insert(key.clone(), order.len());
                    order.push((key, part(2)));
                }
            }
        }
        self.put("{")?;
        for (index, (key, values)) in order.iter().enumerate() {
            self.put(if index == 0 { "" } else { "," })?;
            self.put(key)?;
            self.put(":")?;
            self.single(&value.kind(), values, depth).map_err(|fault| fault.within(key))?;
        }
        self.put("}")
    }
}

/// Sorts the fields in the bytes. Those that the message does not know are left out.
pub(super) fn values<'a>(
    message: &MessageDescriptor,
    mut bytes: &'a [u8],
) -> Result<Values<'a>, Fault> {
    let mut values = Values::new();
    let mut chosen = BTreeMap::new();
    while !bytes.is_empty() {
        let (number, value) = wire::field(&mut bytes)?;
        if !values.contains_key(&number) {
            let Some(field) = message.get_field(number) else { continue };
            if let Some(oneof) = field.containing_oneof() {
                // Of a oneof, the last field counts.
                let before = chosen.insert(oneof.name().to_owned(), number);
                before.and_then(|number| values.remove(&number));
            }
            values.insert(number, (field, Vec::new()));
        }
        if let Some((_, values)) = values.get_mut(&number) {
            values.push(value);
        }
    }
    Ok(values)
}

/// Keys are texts in JSON.
fn map_key(kind: &Kind, values: &[Raw]) -> Result<String, Fault> {
    let mut writer = Writer { limit: usize::MAX, ..Writer::default() };
    writer.single(kind, values, 0).map_err(|fault| fault.within("key"))?;
    match writer.text.starts_with('"') {
        true => Ok(writer.text),
        false => Ok(format!("\"{}\"", writer.text)),
    }
}
