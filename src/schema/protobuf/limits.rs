//! The limits of a schema, so that it is understood in little time and memory.
//!
//! The parser and the descriptors below take these for granted, and would run out of memory, of
//! stack, or of patience.

use prost_reflect::FileDescriptor;
use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto,
};

use super::constant::Constant;
use super::options::Optioned;
use crate::Invalid;

/// A full name is written out wherever it is used.
const NAME_LENGTH: usize = 512;
/// As many as the parser reads.
const NESTED_MESSAGES: usize = 31;
/// Every field is held against every reserved or extensible range of its message.
const FIELDS_TIMES_RANGES: usize = 10_000_000;
/// Values are sorted one by one.
const ENUM_VALUES: usize = 20_000;
/// The options of a statement `extensions` are copied for each of its ranges.
const COPIED_OPTIONS: usize = 1 << 20;

/// Lines and indents that a short text may get.
const LAYOUT: usize = 64 << 10;

/// Checks a text before it is parsed.
pub(super) fn check_text(text: &str) -> Result<(), Invalid> {
    for (at, word) in text.match_indices("extensions") {
        let statement = text[at + word.len()..].split(';').next().unwrap_or_default();
        let ranges = statement.split('[').next().unwrap_or_default().matches(',').count();
        if ranges.saturating_mul(statement.len()) > COPIED_OPTIONS {
            return Err(Invalid::new("a statement `extensions` has too many ranges: split it"));
        }
    }
    Ok(())
}

/// Checks the layout of a text, which indents each value of an option.
pub(super) fn check_growth(text: &str, laid_out: &str) -> Result<(), Invalid> {
    match laid_out.len() > LAYOUT + text.len().saturating_mul(8) {
        true => Err(Invalid::new("the values of its options are nested too deep and too long")),
        false => Ok(()),
    }
}

/// Checks a file before its names are resolved.
pub(super) fn check_file(file: &FileDescriptorProto) -> Result<(), Invalid> {
    if !matches!(file.syntax(), "" | "proto2" | "proto3") {
        return Err(Invalid(format!(
            "its syntax is `{}`; only proto2 and proto3 are understood, no editions",
            file.syntax()
        )));
    }
    let package = file.package();
    options(package, file)?;
    for service in &file.service {
        name(package, service.name())?;
        options(service.name(), service)?;
        for method in &service.method {
            name(&join(package, service.name()), method.name())?;
            options(method.name(), method)?;
        }
    }
    fields(package, &file.extension)?;
    enums(package, &file.enum_type)?;
    for message in &file.message_type {
        if is_map_entry(message) {
            return Err(Invalid(format!(
                "`{}` has the option map_entry, but lies in no message",
                message.name()
            )));
        }
        check_message(package, message, 1)?;
    }
    Ok(())
}

fn check_message(scope: &str, message: &DescriptorProto, depth: usize) -> Result<(), Invalid> {
    let full_name = name(scope, message.name())?;
    if depth > NESTED_MESSAGES {
        return Err(Invalid(format!("`{full_name}` lies in more than {NESTED_MESSAGES} messages")));
    }
    let ranges = message.reserved_range.len() + message.extension_range.len();
    if message.field.len().saturating_mul(ranges) > FIELDS_TIMES_RANGES {
        return Err(Invalid(format!(
            "`{full_name}` has too many reserved ranges for its many fields"
        )));
    }
    if is_map_entry(message) && !is_fit_for_a_map(message) {
        return Err(Invalid(format!(
            "`{full_name}` has the option map_entry, but is not made of a key (1) and a value (2)"
        )));
    }
    options(&full_name, message)?;
    for range in &message.extension_range {
        options(&full_name, range)?;
    }
    for oneof in &message.oneof_decl {
        name(&full_name, oneof.name())?;
        options(oneof.name(), oneof)?;
    }
    fields(&full_name, &message.field)?;
    fields(&full_name, &message.extension)?;
    enums(&full_name, &message.enum_type)?;
    message.nested_type.iter().try_for_each(|nested| check_message(&full_name, nested, depth + 1))
}

fn fields(scope: &str, fields: &[FieldDescriptorProto]) -> Result<(), Invalid> {
    for field in fields {
        let full_name = name(scope, field.name())?;
        options(&full_name, field)?;
        let default = field.default_value().as_bytes();
        let is_no_byte =
            |escape: &[u8]| matches!(escape, [b'\\', b'4'..=b'7', b'0'..=b'7', b'0'..=b'7']);
        if field.r#type() == Type::Bytes && default.windows(4).any(is_no_byte) {
            return Err(Invalid(format!("`{full_name}` has a default that is no bytes")));
        }
    }
    Ok(())
}

/// Checks a file after its names were resolved: entries of maps are only good for maps.
pub(super) fn check_maps(file: &FileDescriptor) -> Result<(), Invalid> {
    let mut waiting: Vec<_> = file.messages().collect();
    while let Some(message) = waiting.pop() {
        for field in message.fields() {
            let kind = field.kind();
            let entry = kind.as_message().filter(|entry| entry.is_map_entry());
            let is_fine = entry.is_none_or(|entry| {
                field.is_map() && entry.parent_message().as_ref() == Some(&message)
            });
            if !is_fine {
                return Err(Invalid(format!(
                    "`{}` is no map, but has the type of one",
                    field.full_name()
                )));
            }
        }
        waiting.extend(message.child_messages());
    }
    Ok(())
}

fn enums(scope: &str, enums: &[EnumDescriptorProto]) -> Result<(), Invalid> {
    for enumeration in enums {
        let full_name = name(scope, enumeration.name())?;
        if enumeration.value.len() > ENUM_VALUES {
            return Err(Invalid(format!("`{full_name}` has more than {ENUM_VALUES} values")));
        }
        options(&full_name, enumeration)?;
        for value in &enumeration.value {
            options(&name(scope, value.name())?, value)?;
        }
    }
    Ok(())
}

/// Values in braces may be nested too deep.
fn options(place: &str, of: &impl Optioned) -> Result<(), Invalid> {
    for option in of.options() {
        Constant::of(option)
            .map_err(|error| Invalid(format!("an option of `{place}`: {error}")))?;
    }
    Ok(())
}

fn name(scope: &str, name: &str) -> Result<String, Invalid> {
    let full_name = join(scope, name);
    if full_name.len() > NAME_LENGTH {
        let start: String = full_name.chars().take(60).collect();
        return Err(Invalid(format!("the name `{start}...` has more than {NAME_LENGTH} letters")));
    }
    Ok(full_name)
}

fn join(scope: &str, name: &str) -> String {
    if scope.is_empty() { name.to_owned() } else { format!("{scope}.{name}") }
}

/// Whether the message is one entry of a map. Clients that send a descriptor, or a text made from
/// one, write this message out.
pub(super) fn is_map_entry(message: &DescriptorProto) -> bool {
    is_implied_entry(message)
        || message.options().iter().any(|option| {
            matches!(&option.name[..], [part] if part.name_part == "map_entry")
                && option.identifier_value.as_deref() == Some("true")
        })
}

/// Whether the message stands for a field `map<...>`, and is not written anywhere.
pub(super) fn is_implied_entry(message: &DescriptorProto) -> bool {
    message.options.as_ref().is_some_and(|options| options.map_entry())
}

/// Moves the messages that stand for maps behind those that are written. So the places of messages
/// are those in the text, by which most clients count.
pub(super) fn move_entries_back(message: &mut DescriptorProto) {
    message.nested_type.sort_by_key(is_implied_entry);
    message.nested_type.iter_mut().for_each(move_entries_back);
}

fn is_fit_for_a_map(message: &DescriptorProto) -> bool {
    let is_single = |field: &FieldDescriptorProto, name, number| {
        field.name() == name && field.number() == number && field.label() == Label::Optional
    };
    let [key, value] = &message.field[..] else { return false };
    let is_key = match key.r#type() {
        Type::Double | Type::Float | Type::Bytes => false,
        Type::Message | Type::Group | Type::Enum => false,
        _ => key.type_name.is_none(),
    };
    is_key && is_single(key, "key", 1) && is_single(value, "value", 2)
}
