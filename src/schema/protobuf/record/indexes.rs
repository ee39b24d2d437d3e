//! The way to the message of a record: its place in the file, its place in the message around it,
//! and so on. A single 0 stands for the first message.

use prost_reflect::prost::encoding::encode_varint;
use prost_reflect::{FileDescriptor, MessageDescriptor};

use super::wire::{to_zigzag, varint, zigzag};
use crate::Invalid;

/// The file whose messages records are made of: one that only passes another one on stands for it.
pub(in super::super) fn record_file(file: &FileDescriptor) -> FileDescriptor {
    let mut public = file.public_dependencies();
    let passed_on = public.next().filter(|_| public.next().is_none());
    let is_empty = file.messages().len() + file.enums().len() + file.services().len() == 0;
    passed_on.filter(|_| is_empty && file.dependencies().len() == 1).unwrap_or_else(|| file.clone())
}

/// Reads the indexes, and finds the message.
pub(in super::super) fn read(
    file: &FileDescriptor,
    bytes: &mut &[u8],
) -> Result<MessageDescriptor, Invalid> {
    let mut next = || {
        let index = varint(bytes).map_err(|_| {
            Invalid::new("the record ends before it says which message of the schema it is")
        })?;
        usize::try_from(zigzag(index))
            .map_err(|_| Invalid::new("the index of its message is negative"))
    };
    let length = next()?;
    let first = if length == 0 { 0 } else { next()? };
    let file = record_file(file);
    let missing = |index, place: &str| {
        Invalid(format!("the record is message {index} of {place}, which has no such message"))
    };
    let message = file.messages().nth(first);
    let mut message = message.ok_or_else(|| missing(first, "the schema"))?;
    for _ in 1..length {
        let index = next()?;
        let nested = message.child_messages().nth(index);
        message = nested.ok_or_else(|| missing(index, &format!("`{}`", message.full_name())))?;
    }
    Ok(message)
}

/// The indexes of a message.
pub(in super::super) fn write(file: &FileDescriptor, message: &MessageDescriptor) -> Vec<u8> {
    let is =
        |one: &MessageDescriptor, other: &MessageDescriptor| one.full_name() == other.full_name();
    let mut indexes = Vec::new();
    let mut inner = message.clone();
    while let Some(outer) = inner.parent_message() {
        indexes.extend(outer.child_messages().position(|one| is(&one, &inner)));
        inner = outer;
    }
    indexes.extend(record_file(file).messages().position(|one| is(&one, &inner)));
    if indexes == [0] {
        return vec![0];
    }
    let mut bytes = Vec::new();
    indexes.push(indexes.len());
    for number in indexes.into_iter().rev() {
        encode_varint(to_zigzag(number as i64), &mut bytes);
    }
    bytes
}
