//! Formats a record's key and value as text.

use std::str::FromStr;

use bytes::Bytes;

use crate::dump_log::{metadata, offsets, share_state, transactions};
use ottla_record::{Batch, Record};

/// The format of keys or values in an ordinary topic, by the names of the decoders that come with
/// Kafka's tools.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum PlainDecoder {
    /// UTF-8.
    #[default]
    Text,
    /// A number of four bytes.
    Integer,
    /// A number of eight bytes.
    Long,
    /// Hexadecimal digits.
    Raw,
}

impl FromStr for PlainDecoder {
    type Err = String;

    fn from_str(class: &str) -> Result<Self, String> {
        let (package, name) = class.rsplit_once('.').unwrap_or(("", class));
        match (package, name) {
            ("" | "kafka.serializer" | "org.apache.kafka.tools.api", _) => {}
            _ => return Err(not_known(class)),
        }
        match name {
            "StringDecoder" => Ok(Self::Text),
            "IntegerDecoder" => Ok(Self::Integer),
            "LongDecoder" => Ok(Self::Long),
            "DefaultDecoder" => Ok(Self::Raw),
            _ => Err(not_known(class)),
        }
    }
}

fn not_known(class: &str) -> String {
    format!(
        "{class} is a class for the JVM, which cannot be loaded here; there are StringDecoder, \
         IntegerDecoder, LongDecoder and DefaultDecoder"
    )
}

impl PlainDecoder {
    fn text(self, bytes: &Bytes) -> String {
        let wrong = |needed: usize| format!("<{} bytes instead of {needed}>", bytes.len());
        match self {
            Self::Text => String::from_utf8_lossy(bytes).into_owned(),
            Self::Integer => <[u8; 4]>::try_from(&bytes[..])
                .map_or_else(|_| wrong(4), |bytes| i32::from_be_bytes(bytes).to_string()),
            Self::Long => <[u8; 8]>::try_from(&bytes[..])
                .map_or_else(|_| wrong(8), |bytes| i64::from_be_bytes(bytes).to_string()),
            Self::Raw => bytes.iter().map(|byte| format!("{byte:02x}")).collect(),
        }
    }
}

/// The kind of records in the files.
#[derive(Debug, Clone, Copy)]
pub(super) enum Contents {
    /// Records of an ordinary topic.
    Plain {
        key: PlainDecoder,
        value: PlainDecoder,
    },
    /// Records of `__consumer_offsets`.
    Offsets,
    /// Records of `__transaction_state`.
    Transactions,
    /// Records of `__share_group_state`.
    ShareState,
    Metadata,
}

impl Contents {
    /// Returns ` key: ...` and ` payload: ...`, each only if present.
    pub(super) fn text(self, batch: &Batch, record: &Record) -> String {
        let (key, payloads) = match self {
            Self::Plain { key, value } => (
                record.key.as_ref().map(|bytes| key.text(bytes)),
                record.value.as_ref().map(|bytes| value.text(bytes)).into_iter().collect(),
            ),
            Self::Offsets => {
                let (key, payload) = offsets::text(record);
                (Some(key), payload.into_iter().collect())
            }
            Self::Transactions => {
                let (key, payload) = transactions::text(record);
                (Some(key), payload.into_iter().collect())
            }
            Self::ShareState => {
                let (key, payload) = share_state::text(record);
                (Some(key), payload.into_iter().collect())
            }
            Self::Metadata => (None, metadata::lines(batch, record)),
        };
        let mut text = key.map(|key| format!(" key: {key}")).unwrap_or_default();
        for payload in payloads {
            text += &format!(" payload: {payload}");
        }
        text
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    #[test]
    fn decoders_are_found_by_kafka_class_names() {
        for (class, bytes, expected) in [
            ("org.apache.kafka.tools.api.StringDecoder", &b"abc"[..], "abc"),
            ("kafka.serializer.StringDecoder", b"", ""),
            ("org.apache.kafka.tools.api.IntegerDecoder", &[0, 0, 1, 0], "256"),
            ("LongDecoder", &[255; 8], "-1"),
            ("LongDecoder", &[1], "<1 bytes instead of 8>"),
            ("org.apache.kafka.tools.api.DefaultDecoder", &[0, 171], "00ab"),
        ] {
            let decoder: PlainDecoder = class.parse().unwrap();
            assert_eq!(decoder.text(&Bytes::copy_from_slice(bytes)), expected, "{class}");
        }
        for class in ["com.example.MyDecoder", "AvroDecoder", "com.example.StringDecoder"] {
            let error = class.parse::<PlainDecoder>().unwrap_err();
            assert!(error.contains("cannot be loaded"), "{error}");
        }
    }
}
