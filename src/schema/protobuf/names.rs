//! The names of the things that have a fault.

use prost_reflect::DescriptorError;
use prost_reflect::prost_types::{DescriptorProto, FileDescriptorProto};

use crate::Invalid;

/// A fault with the name of the thing that has it.
pub(super) fn fault(file: &FileDescriptorProto, error: &DescriptorError) -> Invalid {
    match error.path().map(|path| name_at(file, path)) {
        Some(name) if !name.is_empty() => Invalid(format!("`{name}`: {error}")),
        _ => Invalid::new(error),
    }
}

/// The name of what lies at a path of a descriptor. A path has the number of a list and a place in
/// that list, again and again.
fn name_at(file: &FileDescriptorProto, path: &[i32]) -> String {
    let mut names: Vec<&str> = Vec::new();
    let mut within: Option<&DescriptorProto> = None;
    for step in path.as_chunks::<2>().0 {
        let Ok(index) = usize::try_from(step[1]) else { break };
        let (name, message) = match (within, step[0]) {
            (None, 4) => (None, file.message_type.get(index)),
            (None, 5) => (file.enum_type.get(index).map(|one| one.name()), None),
            (None, 6) => (file.service.get(index).map(|one| one.name()), None),
            (None, 7) => (file.extension.get(index).map(|one| one.name()), None),
            (Some(message), 2) => (message.field.get(index).map(|one| one.name()), None),
            (Some(message), 3) => (None, message.nested_type.get(index)),
            (Some(message), 4) => (message.enum_type.get(index).map(|one| one.name()), None),
            (Some(message), 6) => (message.extension.get(index).map(|one| one.name()), None),
            (Some(message), 8) => (message.oneof_decl.get(index).map(|one| one.name()), None),
            _ => break,
        };
        names.extend(name.or(message.map(|message| message.name())));
        within = message;
        if within.is_none() {
            break;
        }
    }
    names.join(".")
}
