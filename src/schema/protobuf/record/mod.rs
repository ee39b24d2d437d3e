//! Records: which message they are made of, their bytes, and their JSON.
//!
//! - [`indexes`]: what stands before the message
//! - [`decode`], [`encode`]: messages from and to their bytes; [`decode_known`], [`encode_known`]:
//!   Google's well-known types, which have a JSON of their own; [`readable`]: other common types
//! - [`to_json`], [`from_json`]: single values; [`scalar`]: texts that stand for times and numbers
//! - [`wire`]: the fields of a message as bytes

pub(super) mod decode;
mod decode_known;
pub(super) mod encode;
mod encode_known;
mod from_json;
pub(super) mod indexes;
mod readable;
pub(super) mod scalar;
mod to_json;
mod wire;

use prost_reflect::{Kind, MessageDescriptor};

use crate::Invalid;

/// As deep as other libraries read messages.
const DEPTH: usize = 100;

/// What is wrong with a record, and the way to it from the inside out.
struct Fault {
    message: String,
    place: Vec<String>,
}

impl Fault {
    fn new(message: impl std::fmt::Display) -> Self {
        Self { message: message.to_string(), place: Vec::new() }
    }

    /// The fault as seen from the message that has the field.
    fn within(mut self, field: &str) -> Self {
        self.place.push(field.to_owned());
        self
    }
}

impl From<Fault> for Invalid {
    fn from(mut fault: Fault) -> Self {
        fault.place.reverse();
        match fault.place.is_empty() {
            true => Self(fault.message),
            false => Self(format!("field `{}`: {}", fault.place.join("."), fault.message)),
        }
    }
}

/// Google's types that hold one value, and are that value in JSON.
const WRAPPERS: [&str; 11] = [
    "Struct",
    "ListValue",
    "DoubleValue",
    "FloatValue",
    "Int64Value",
    "UInt64Value",
    "Int32Value",
    "UInt32Value",
    "BoolValue",
    "StringValue",
    "BytesValue",
];

/// Whether the message is one of Google's types that do not look like messages in JSON. Others may
/// have the same name.
fn has_own_json(message: &MessageDescriptor) -> bool {
    let others = ["Any", "Timestamp", "Duration", "FieldMask", "Value", "Empty"];
    message.package_name() == "google.protobuf"
        && message.parent_file().name().starts_with("google/protobuf/")
        && (others.contains(&message.name()) || WRAPPERS.contains(&message.name()))
}

fn kind_name(kind: &Kind) -> String {
    match kind {
        Kind::Message(message) => message.full_name().to_owned(),
        Kind::Enum(names) => names.full_name().to_owned(),
        scalar => format!("{scalar:?}").to_ascii_lowercase(),
    }
}

fn check_depth(depth: usize) -> Result<(), Fault> {
    match depth > DEPTH {
        true => Err(Fault::new(format!("messages are nested more than {DEPTH} deep"))),
        false => Ok(()),
    }
}
