//! Descriptors whose names and options were resolved, as they would be written.

use prost_reflect::prost_types::field_descriptor_proto::Type;
use prost_reflect::prost_types::uninterpreted_option::NamePart;
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto,
    ServiceDescriptorProto, UninterpretedOption,
};
use prost_reflect::{
    DynamicMessage, EnumDescriptor, FileDescriptor, Kind, MapKey, MessageDescriptor,
    ServiceDescriptor, Value,
};

use super::constant::Constant;
use super::missing;
use super::options::Optioned;
use super::record::scalar::to_camel;

/// Gives all types their full names, and writes out all options.
pub(super) fn settle(file: &mut FileDescriptorProto, resolved: &FileDescriptor) {
    write_options(file, &resolved.options());
    for (message, resolved) in file.message_type.iter_mut().zip(resolved.messages()) {
        settle_message(message, &resolved);
    }
    for (one, resolved) in file.enum_type.iter_mut().zip(resolved.enums()) {
        settle_enum(one, &resolved);
    }
    for (field, resolved) in file.extension.iter_mut().zip(resolved.extensions()) {
        field.extendee = Some(format!(".{}", resolved.containing_message().full_name()));
        settle_field(field, &resolved.kind(), false, &resolved.options());
    }
    for (service, resolved) in file.service.iter_mut().zip(resolved.services()) {
        settle_service(service, &resolved);
    }
}

/// Compilers put the names in JSON into descriptors, also where the text has none.
pub(super) fn forget_usual_names(file: &mut FileDescriptorProto) {
    file.extension.iter_mut().for_each(forget_usual_name);
    let mut waiting: Vec<_> = file.message_type.iter_mut().collect();
    while let Some(message) = waiting.pop() {
        message.field.iter_mut().chain(&mut message.extension).for_each(forget_usual_name);
        waiting.extend(&mut message.nested_type);
    }
}

fn forget_usual_name(field: &mut FieldDescriptorProto) {
    let usual = to_camel(field.name());
    field.json_name.take_if(|name| *name == usual);
}

fn settle_message(message: &mut DescriptorProto, resolved: &MessageDescriptor) {
    write_options(message, &resolved.options());
    for field in &mut message.field {
        if let Some(resolved) = resolved.get_field_by_name(field.name()) {
            settle_field(field, &resolved.kind(), resolved.is_map(), &resolved.options());
        }
    }
    for (field, resolved) in message.extension.iter_mut().zip(resolved.child_extensions()) {
        field.extendee = Some(format!(".{}", resolved.containing_message().full_name()));
        settle_field(field, &resolved.kind(), false, &resolved.options());
    }
    for (oneof, resolved) in message.oneof_decl.iter_mut().zip(resolved.oneofs()) {
        write_options(oneof, &resolved.options());
    }
    for (one, resolved) in message.enum_type.iter_mut().zip(resolved.child_enums()) {
        settle_enum(one, &resolved);
    }
    for (nested, resolved) in message.nested_type.iter_mut().zip(resolved.child_messages()) {
        settle_message(nested, &resolved);
    }
}

fn settle_field(
    field: &mut FieldDescriptorProto,
    kind: &Kind,
    is_map: bool,
    options: &DynamicMessage,
) {
    let name = match kind {
        Kind::Message(message) => Some(message.full_name()),
        Kind::Enum(one) => Some(one.full_name()),
        _ => None,
    };
    if let Some(name) = name {
        field.type_name = Some(format!(".{name}"));
        // As after parsing: only maps and groups have a type beside its name.
        let is_group = field.r#type.is_some() && field.r#type() == Type::Group;
        field.r#type = field.r#type.filter(|_| is_group);
        if is_map {
            field.set_type(Type::Message);
        }
    }
    write_options(field, options);
}

fn settle_enum(one: &mut EnumDescriptorProto, resolved: &EnumDescriptor) {
    write_options(one, &resolved.options());
    for value in &mut one.value {
        if let Some(resolved) = resolved.get_value_by_name(value.name()) {
            write_options(value, &resolved.options());
        }
    }
}

fn settle_service(service: &mut ServiceDescriptorProto, resolved: &ServiceDescriptor) {
    write_options(service, &resolved.options());
    for (method, resolved) in service.method.iter_mut().zip(resolved.methods()) {
        method.input_type = Some(format!(".{}", resolved.input().full_name()));
        method.output_type = Some(format!(".{}", resolved.output().full_name()));
        write_options(method, &resolved.options());
    }
}

fn write_options(of: &mut impl Optioned, options: &DynamicMessage) {
    // Those of missing imports are not resolved: they stay as they are.
    let is_resolved = |name: &str| {
        options.extensions().any(|(extension, _)| missing::is_meant(extension.full_name(), name))
    };
    let unresolved = of.options().iter().filter(|option| {
        option.name.first().is_some_and(|part| part.is_extension && !is_resolved(&part.name_part))
    });
    let mut written: Vec<_> = unresolved.cloned().collect();
    let mut write = |name: &str, is_extension, value: &Value, kind: &Kind| {
        let values = match value {
            Value::List(values) => &values[..],
            one => std::slice::from_ref(one),
        };
        for value in values {
            let name = vec![NamePart { name_part: name.to_owned(), is_extension }];
            written.push(option(name, constant(value, kind)));
        }
    };
    for (field, value) in options.fields() {
        write(field.name(), false, value, &field.kind());
    }
    for (field, value) in options.extensions() {
        write(field.full_name(), true, value, &field.kind());
    }
    of.set_options(written);
}

fn option(name: Vec<NamePart>, value: Constant) -> UninterpretedOption {
    let mut option = UninterpretedOption { name, ..Default::default() };
    match value {
        Constant::Word(word) => option.identifier_value = Some(word),
        Constant::Text(text) => option.string_value = Some(text),
        other => {
            let text = other.text(0);
            option.aggregate_value = text.get(1..text.len() - 1).map(str::to_owned);
        }
    }
    option
}

fn constant(value: &Value, kind: &Kind) -> Constant {
    match value {
        Value::Bool(value) => Constant::Word(value.to_string()),
        Value::I32(value) => Constant::Word(value.to_string()),
        Value::I64(value) => Constant::Word(value.to_string()),
        Value::U32(value) => Constant::Word(value.to_string()),
        Value::U64(value) => Constant::Word(value.to_string()),
        Value::F32(value) => Constant::Word(format!("{value:?}").to_ascii_lowercase()),
        Value::F64(value) => Constant::Word(format!("{value:?}").to_ascii_lowercase()),
        Value::String(value) => Constant::Text(value.clone().into_bytes()),
        Value::Bytes(value) => Constant::Text(value.to_vec()),
        Value::EnumNumber(number) => {
            let name = kind.as_enum().and_then(|one| one.get_value(*number));
            Constant::Word(name.map_or_else(|| number.to_string(), |value| value.name().to_owned()))
        }
        Value::List(values) => {
            Constant::List(values.iter().map(|value| constant(value, kind)).collect())
        }
        Value::Map(entries) => {
            let mut entries: Vec<_> = entries.iter().collect();
            entries.sort_by_key(|(key, _)| key_order(key));
            Constant::List(entries.into_iter().map(|entry| map_entry(entry, kind)).collect())
        }
        Value::Message(message) => message_constant(message),
    }
}

fn message_constant(message: &DynamicMessage) -> Constant {
    let fields = message.fields();
    let fields =
        fields.map(|(field, value)| (field.name().to_owned(), constant(value, &field.kind())));
    let extensions = message.extensions();
    let extensions = extensions
        .map(|(field, value)| (format!("[{}]", field.full_name()), constant(value, &field.kind())));
    Constant::Message(fields.chain(extensions).collect())
}

fn map_entry((key, value): (&MapKey, &Value), kind: &Kind) -> Constant {
    let field = |number| kind.as_message().and_then(|entry| entry.get_field(number));
    let part = |name: &str, number, value| {
        let kind = field(number).map_or(Kind::String, |field| field.kind());
        (name.to_owned(), constant(value, &kind))
    };
    Constant::Message(vec![part("key", 1, &Value::from(key.clone())), part("value", 2, value)])
}

/// Maps have no order of their own.
fn key_order(key: &MapKey) -> (i128, String) {
    match key {
        MapKey::Bool(key) => (i128::from(*key), String::new()),
        MapKey::I32(key) => (i128::from(*key), String::new()),
        MapKey::I64(key) => (i128::from(*key), String::new()),
        MapKey::U32(key) => (i128::from(*key), String::new()),
        MapKey::U64(key) => (i128::from(*key), String::new()),
        MapKey::String(key) => (0, key.clone()),
    }
}
