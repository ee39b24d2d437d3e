//! JSON as the bytes of numbers, texts and names.

use prost_reflect::prost::encoding::encode_varint;
use prost_reflect::{Kind, Syntax};

use super::wire::to_zigzag;
use super::{Fault, scalar};
use crate::document::Document;

/// One value that is no message, with its length if it needs one.
pub(super) fn scalar(kind: &Kind, value: &Document) -> Result<Vec<u8>, Fault> {
    let integer = |low: i128, high: i128| scalar::integer(value, low, high);
    let signed_32 = (i128::from(i32::MIN), i128::from(i32::MAX));
    let signed_64 = (i128::from(i64::MIN), i128::from(i64::MAX));
    Ok(match kind {
        Kind::Message(_) => return Err(scalar::unfit(value, "no message")),
        Kind::String => {
            let text = value.as_str().ok_or_else(|| scalar::unfit(value, "a text"))?;
            with_length(text.as_bytes().to_vec())
        }
        Kind::Bytes => with_length(scalar::bytes(value)?),
        Kind::Bool => match value {
            Document::Bool(value) => vec![u8::from(*value)],
            other => return Err(scalar::unfit(other, "true or false")),
        },
        Kind::Enum(names) => match value.as_str().and_then(|name| names.get_value_by_name(name)) {
            Some(value) => varint(i64::from(value.number()).cast_unsigned()),
            None => {
                let wanted =
                    || scalar::unfit(value, &format!("a value of `{}`", names.full_name()));
                let number = integer(signed_32.0, signed_32.1).map_err(|_| wanted())? as i32;
                let is_closed = names.parent_file().syntax() == Syntax::Proto2;
                if is_closed && names.get_value(number).is_none() {
                    return Err(wanted());
                }
                varint(i64::from(number).cast_unsigned())
            }
        },
        Kind::Int32 => varint((integer(signed_32.0, signed_32.1)? as i64).cast_unsigned()),
        Kind::Int64 => varint((integer(signed_64.0, signed_64.1)? as i64).cast_unsigned()),
        Kind::Sint32 => varint(to_zigzag(integer(signed_32.0, signed_32.1)? as i64)),
        Kind::Sint64 => varint(to_zigzag(integer(signed_64.0, signed_64.1)? as i64)),
        Kind::Uint32 => varint(integer(0, u32::MAX.into())? as u64),
        Kind::Uint64 => varint(integer(0, u64::MAX.into())? as u64),
        Kind::Fixed32 => (integer(0, u32::MAX.into())? as u32).to_le_bytes().to_vec(),
        Kind::Fixed64 => (integer(0, u64::MAX.into())? as u64).to_le_bytes().to_vec(),
        Kind::Sfixed32 => (integer(signed_32.0, signed_32.1)? as i32).to_le_bytes().to_vec(),
        Kind::Sfixed64 => (integer(signed_64.0, signed_64.1)? as i64).to_le_bytes().to_vec(),
        Kind::Double => scalar::float(value)?.to_le_bytes().to_vec(),
        Kind::Float => {
            let double = scalar::float(value)?;
            if double.is_finite() && (double as f32).is_infinite() {
                return Err(scalar::unfit(value, "a number that a float can hold"));
            }
            (double as f32).to_le_bytes().to_vec()
        }
    })
}

fn varint(value: u64) -> Vec<u8> {
    let mut bytes = Vec::new();
    encode_varint(value, &mut bytes);
    bytes
}

pub(super) fn with_length(value: Vec<u8>) -> Vec<u8> {
    let mut bytes = varint(value.len() as u64);
    bytes.extend(value);
    bytes
}
