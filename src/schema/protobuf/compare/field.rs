//! Two fields of the same number.

use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor};

pub(super) use prost_reflect::Cardinality as Label;

use super::super::files::OWN;
use super::message::{label, name};
use super::{Comparison, local_name};
use crate::{Difference, Roles};

/// Types whose records look the same.
#[derive(PartialEq, Eq, Clone, Copy)]
enum Scalar {
    Varint,
    ZigZag,
    Fixed32,
    Fixed64,
    Float,
    Double,
    TextOrBytes,
}

enum Type {
    Scalar(Scalar),
    Map(FieldDescriptor, FieldDescriptor),
    Message(MessageDescriptor),
}

impl Comparison<'_> {
    /// Compares the fields of the pair `user`.
    pub(super) fn field(
        &mut self,
        user: usize,
        reader: &FieldDescriptor,
        writer: &FieldDescriptor,
        place: String,
    ) -> Option<Difference> {
        let roles = self.roles;
        let difference = |kind| Difference {
            kind,
            message: {
                let Roles { reader: new, writer: old } = roles;
                let (new_type, old_type) = (type_name(reader), type_name(writer));
                format!("{} is `{new_type}` in {new}, but `{old_type}` in {old}", name(reader))
            },
            place: place.clone(),
        };
        match (kind(reader), kind(writer)) {
            (Type::Scalar(new), Type::Scalar(old)) if new != old => {
                Some(difference("FIELD_SCALAR_KIND_CHANGED"))
            }
            (Type::Scalar(scalar), Type::Scalar(_)) => {
                let changed = label(reader).zip(label(writer)).is_some_and(|(new, old)| new != old);
                let is_number = scalar != Scalar::TextOrBytes;
                (changed && is_number).then(|| difference("FIELD_NUMERIC_LABEL_CHANGED"))
            }
            (Type::Message(new), Type::Message(old)) if local_name(&new) != local_name(&old) => {
                Some(difference("FIELD_NAMED_TYPE_CHANGED"))
            }
            (Type::Message(new), Type::Message(old)) => {
                self.imported(user, reader, &new, &old, place);
                None
            }
            (Type::Map(new_key, new), Type::Map(old_key, old)) => {
                let key = self.field(user, &new_key, &old_key, place.clone());
                let part = key.or_else(|| self.field(user, &new, &old, place.clone()));
                part.map(|part| difference(part.kind))
            }
            _ => Some(difference("FIELD_KIND_CHANGED")),
        }
    }

    /// Messages of the two schemas themselves are compared by their places there. Others lie in
    /// imports, of which each schema may have its own version.
    fn imported(
        &mut self,
        user: usize,
        field: &FieldDescriptor,
        reader: &MessageDescriptor,
        writer: &MessageDescriptor,
        place: String,
    ) {
        if [reader, writer].iter().all(|message| message.parent_file().name() == OWN) {
            return;
        }
        let Roles { reader: new, writer: old } = self.roles;
        let type_name = local_name(reader);
        let used = self.pair(reader, writer, format!("#/{}", type_name.replace('.', "/")));
        let message = format!(
            "{} has the type `{type_name}`, which {new} cannot read as {old} has it",
            name(field)
        );
        let difference = Difference { kind: "FIELD_NAMED_TYPE_CHANGED", place, message };
        self.uses.push(super::Use { user, used, difference: Some(difference) });
    }
}

fn kind(field: &FieldDescriptor) -> Type {
    Type::Scalar(match field.kind() {
        Kind::Message(entry) => {
            let parts = entry.get_field(1).zip(entry.get_field(2));
            return match parts.filter(|_| field.is_map()) {
                Some((key, value)) => Type::Map(key, value),
                None => Type::Message(entry),
            };
        }
        Kind::Int32 | Kind::Int64 | Kind::Uint32 | Kind::Uint64 | Kind::Bool | Kind::Enum(_) => {
            Scalar::Varint
        }
        Kind::Sint32 | Kind::Sint64 => Scalar::ZigZag,
        Kind::Fixed32 | Kind::Sfixed32 => Scalar::Fixed32,
        Kind::Fixed64 | Kind::Sfixed64 => Scalar::Fixed64,
        Kind::Float => Scalar::Float,
        Kind::Double => Scalar::Double,
        Kind::String | Kind::Bytes => Scalar::TextOrBytes,
    })
}

fn type_name(field: &FieldDescriptor) -> String {
    let name = match field.kind() {
        Kind::Message(entry) if field.is_map() => {
            let parts: Vec<_> = entry.fields().map(|part| type_name(&part)).collect();
            return format!("map<{}>", parts.join(", "));
        }
        Kind::Message(message) => local_name(&message).to_owned(),
        Kind::Enum(one) => one.name().to_owned(),
        scalar => format!("{scalar:?}").to_ascii_lowercase(),
    };
    match label(field) {
        Some(Label::Repeated) => format!("repeated {name}"),
        Some(Label::Required) => format!("required {name}"),
        _ => name,
    }
}
