//! The fields of two messages, found by their numbers.

use std::collections::BTreeSet;

use prost_reflect::{FieldDescriptor, MessageDescriptor, OneofDescriptor, Syntax};

use super::field::Label;
use super::{Comparison, local_name};
use crate::{Difference, Roles};

impl Comparison<'_> {
    pub(super) fn message(&mut self, index: usize) -> Vec<Difference> {
        let pair = &self.pairs[index];
        let (reader, writer, place) =
            (pair.reader.clone(), pair.writer.clone(), pair.place.clone());
        let mut found = self.exclusions(&reader, &writer, &place);
        let vanished = vanished_oneofs(&reader, &writer);
        let numbers: BTreeSet<u32> =
            reader.fields().chain(writer.fields()).map(|field| field.number()).collect();
        for number in numbers {
            match (reader.get_field(number), writer.get_field(number)) {
                (Some(new), Some(old)) => {
                    let place = format!("{place}{}/{number}", within_oneof(&new));
                    found.extend(self.field(index, &new, &old, place));
                }
                (Some(new), None) => found.extend(self.added(&new, &place)),
                (None, Some(old)) => found.extend(self.removed(&old, &vanished, &place)),
                (None, None) => {}
            }
        }
        found.extend(self.types(
            Some(index),
            &place,
            reader.child_messages(),
            writer.child_messages(),
        ));
        found
    }

    fn added(&self, field: &FieldDescriptor, place: &str) -> Option<Difference> {
        let Roles { reader, writer } = self.roles;
        field.is_required().then(|| Difference {
            kind: "REQUIRED_FIELD_ADDED",
            place: format!("{place}/{}", field.number()),
            message: format!("{} is required in {reader}, but missing in {writer}", name(field)),
        })
    }

    fn removed(
        &self,
        field: &FieldDescriptor,
        vanished: &BTreeSet<String>,
        place: &str,
    ) -> Option<Difference> {
        let Roles { reader, writer } = self.roles;
        let (kind, what) = match oneof(field) {
            Some(oneof) if !vanished.contains(oneof.name()) => {
                ("ONEOF_FIELD_REMOVED", format!("one of the oneof `{}`", oneof.name()))
            }
            None if field.is_required() => ("REQUIRED_FIELD_REMOVED", "required".to_owned()),
            _ => return None,
        };
        Some(Difference {
            kind,
            place: format!("{place}{}/{}", within_oneof(field), field.number()),
            message: format!("{} is {what} in {writer}, but missing in {reader}", name(field)),
        })
    }

    /// Fields that the writer may set together, while the reader keeps only one of them.
    fn exclusions(
        &self,
        reader: &MessageDescriptor,
        writer: &MessageDescriptor,
        place: &str,
    ) -> Vec<Difference> {
        let mut found = Vec::new();
        for oneof in reader.oneofs().filter(|oneof| !oneof.is_synthetic()) {
            let mut alone = Vec::new();
            let mut oneofs = BTreeSet::new();
            for old in oneof.fields().filter_map(|field| writer.get_field(field.number())) {
                match self::oneof(&old) {
                    Some(oneof) => drop(oneofs.insert(oneof.name().to_owned())),
                    None => alone.push(old.name().to_owned()),
                }
            }
            if alone.len() + oneofs.len() < 2 {
                continue;
            }
            let Roles { reader: new, writer: old } = self.roles;
            let name = format!("{}.{}", local_name(reader), oneof.name());
            found.push(Difference {
                kind: match alone.len() {
                    0 | 1 => "FIELD_MOVED_TO_EXISTING_ONEOF",
                    _ => "MULTIPLE_FIELDS_MOVED_TO_ONEOF",
                },
                place: format!("{place}/{}", oneof.name()),
                message: format!(
                    "oneof `{name}` of {new} keeps only one of the fields that {old} sets"
                ),
            });
        }
        found
    }
}

/// The oneofs that are gone with all their fields. That is read like a message without them.
fn vanished_oneofs(reader: &MessageDescriptor, writer: &MessageDescriptor) -> BTreeSet<String> {
    let kept: BTreeSet<String> = reader.oneofs().map(|oneof| oneof.name().to_owned()).collect();
    let vanished = writer.oneofs().filter(|oneof| {
        !kept.contains(oneof.name())
            && oneof.fields().all(|field| reader.get_field(field.number()).is_none())
    });
    vanished.map(|oneof| oneof.name().to_owned()).collect()
}

/// The oneof that the text has, not the one that stands for `optional`.
fn oneof(field: &FieldDescriptor) -> Option<OneofDescriptor> {
    field.containing_oneof().filter(|oneof| !oneof.is_synthetic())
}

fn within_oneof(field: &FieldDescriptor) -> String {
    oneof(field).map(|oneof| format!("/{}", oneof.name())).unwrap_or_default()
}

pub(super) fn name(field: &FieldDescriptor) -> String {
    format!("field `{}.{}`", local_name(field.parent_message()), field.name())
}

/// The label as the text has it: without one, fields can be single or the choice of a oneof.
pub(super) fn label(field: &FieldDescriptor) -> Option<Label> {
    let written = field.field_descriptor_proto().proto3_optional()
        || (field.parent_file().syntax() == Syntax::Proto2 && oneof(field).is_none());
    match field.cardinality() {
        Label::Optional => written.then_some(Label::Optional),
        other => Some(other),
    }
}
