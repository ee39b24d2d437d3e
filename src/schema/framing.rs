//! How a record names its schema: by an id or a GUID before the data, or in a header.

use std::fmt;

use uuid::Uuid;

/// The first byte of data behind an id.
const ID_FOLLOWS: u8 = 0;
/// The first byte of data behind a GUID.
const GUID_FOLLOWS: u8 = 1;

/// The header that names the schema of a record's key.
pub const KEY_HEADER: &str = "__key_schema_id";
/// The header that names the schema of a record's value.
pub const VALUE_HEADER: &str = "__value_schema_id";

/// A schema, as a record names it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum SchemaId {
    Id(i32),
    Guid(Uuid),
}

impl fmt::Display for SchemaId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Id(id) => write!(f, "{id}"),
            Self::Guid(guid) => write!(f, "{guid}"),
        }
    }
}

/// Splits a key or a value into the id of its schema and the data. None if it names no schema.
#[must_use]
pub fn split(field: &[u8]) -> Option<(SchemaId, &[u8])> {
    let (magic, rest) = field.split_first()?;
    match *magic {
        ID_FOLLOWS => {
            let (id, data) = rest.split_first_chunk()?;
            Some((SchemaId::Id(i32::from_be_bytes(*id)), data))
        }
        GUID_FOLLOWS => {
            let (guid, data) = rest.split_first_chunk()?;
            Some((SchemaId::Guid(Uuid::from_bytes(*guid)), data))
        }
        _ => None,
    }
}

/// Reads the id in the value of [`KEY_HEADER`] or [`VALUE_HEADER`]. None if there is none.
#[must_use]
pub fn in_header(value: &[u8]) -> Option<SchemaId> {
    split(value).filter(|(_, rest)| rest.is_empty()).map(|(id, _)| id)
}

/// The schema of a key or a value, and its data. `header` is the value of the header that may name the schema instead.
#[must_use]
pub fn named<'a>(field: &'a [u8], header: Option<&[u8]>) -> Option<(SchemaId, &'a [u8])> {
    header.and_then(in_header).map(|id| (id, field)).or_else(|| split(field))
}

/// Puts the id of a schema before the data.
#[must_use]
pub fn join(id: i32, data: &[u8]) -> Vec<u8> {
    let mut field = Vec::with_capacity(data.len() + 5);
    field.push(ID_FOLLOWS);
    field.extend_from_slice(&id.to_be_bytes());
    field.extend_from_slice(data);
    field
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    #[test]
    fn schema_id_framing_round_trips() {
        let guid = Uuid::from_u128(0x1234);
        let with_guid = [&[1][..], guid.as_bytes(), b"data"].concat();
        for (field, expected) in [
            (join(7, b"data"), Some((SchemaId::Id(7), &b"data"[..]))),
            (join(-1, b""), Some((SchemaId::Id(-1), &b""[..]))),
            (with_guid, Some((SchemaId::Guid(guid), &b"data"[..]))),
            (b"{}".to_vec(), None),
            (vec![0, 0, 0, 7], None),
            (vec![1; 16], None),
            (vec![], None),
        ] {
            assert_eq!(split(&field), expected, "{field:?}");
        }
        assert_eq!(in_header(&join(7, b"")), Some(SchemaId::Id(7)));
        assert_eq!(in_header(&join(7, b"x")), None);
    }
}
