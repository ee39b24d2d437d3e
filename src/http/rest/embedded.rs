//! Keys and values within the JSON of requests and responses.

use std::sync::Arc;

use base64::Engine;
use base64::alphabet;
use base64::engine::general_purpose::STANDARD;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use bytes::Bytes;
use serde::Serialize;
use serde_json::value::RawValue;

use crate::rest::error::RestError;
use crate::rest::media::Format;
use crate::rest::schemas::{Registered, SchemaReader};

/// Takes base64 with and without the padding at its end.
const LENIENT: GeneralPurpose = GeneralPurpose::new(
    &alphabet::STANDARD,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// How the keys or the values of a request become bytes.
pub(super) enum Encoding {
    Plain(Format),
    Schema(Arc<Registered>),
    /// The request names no schema. The code is that of the error for anything but null.
    Unknown(u32),
}

impl Encoding {
    /// The bytes of a key or value; none for null.
    pub fn encode(&self, data: Option<&RawValue>) -> Result<Option<Bytes>, RestError> {
        let json = data.map(RawValue::get).filter(|json| *json != "null");
        match (self, json) {
            (Encoding::Plain(format), _) => encode(*format, data),
            (_, None) => Ok(None),
            (Encoding::Schema(schema), Some(json)) => schema.encode(json).map(Some),
            (Encoding::Unknown(code), Some(_)) => {
                Err(RestError::new(*code, "the request does not name the schema"))
            }
        }
    }
}

/// The bytes of a key or value in a format without schemas; none for null.
pub(super) fn encode(format: Format, data: Option<&RawValue>) -> Result<Option<Bytes>, RestError> {
    let Some(data) = data.map(RawValue::get).filter(|json| *json != "null") else {
        return Ok(None);
    };
    let text = |what: &str| {
        serde_json::from_str::<String>(data).map_err(|_| {
            RestError::conversion(format!("{} is not a string {what}", shortened(data)))
        })
    };
    let bytes = match format {
        Format::Json => compact(data).into(),
        Format::Text => text("")?.into(),
        Format::Binary => LENIENT
            .decode(text("in base64")?)
            .map_err(|error| {
                RestError::conversion(format!("{} is not base64: {error}", shortened(data)))
            })?
            .into(),
        Format::Avro | Format::JsonSchema | Format::Protobuf => {
            let message = format!("the format '{}' needs a schema", format.name());
            return Err(RestError::conversion(message));
        }
    };
    Ok(Some(bytes))
}

/// Removes the space between the parts of valid JSON, so that equal keys get the same bytes, and the
/// same partition, from any client.
fn compact(json: &str) -> Vec<u8> {
    let mut compact = Vec::with_capacity(json.len());
    let (mut is_in_text, mut is_escaped) = (false, false);
    for byte in json.bytes() {
        if is_in_text || !byte.is_ascii_whitespace() {
            compact.push(byte);
        }
        if byte == b'"' && !is_escaped {
            is_in_text = !is_in_text;
        }
        is_escaped = is_in_text && byte == b'\\' && !is_escaped;
    }
    compact
}

/// The beginning of a value, for messages.
fn shortened(json: &str) -> String {
    let mut beginning: String = json.chars().take(40).collect();
    if beginning.len() < json.len() {
        beginning.push('…');
    }
    beginning
}

/// A key or value in a response.
#[derive(Debug, Serialize)]
#[serde(untagged)]
pub(crate) enum Shown<'a> {
    Text(String),
    Json(&'a RawValue),
    Converted(Box<RawValue>),
}

/// Converts the keys and values for a consumer instance.
pub(crate) struct Decoder {
    pub format: Format,
    pub schemas: SchemaReader,
}

impl Decoder {
    /// Converts the bytes of a key or value. `header` is the value of the header that may name its
    /// schema.
    pub async fn decode<'a>(
        &mut self,
        bytes: &'a Bytes,
        header: Option<&Bytes>,
    ) -> Result<Shown<'a>, String> {
        let Some(schema_type) = self.format.schema_type() else {
            return decode(self.format, bytes);
        };
        let header = header.map(|header| &header[..]);
        let json = self.schemas.decode(schema_type, bytes, header).await?;
        RawValue::from_string(json).map(Shown::Converted).map_err(|error| error.to_string())
    }
}

/// Converts the bytes of a key or value in a format without schemas.
fn decode(format: Format, bytes: &Bytes) -> Result<Shown<'_>, String> {
    match format {
        Format::Binary => Ok(Shown::Text(STANDARD.encode(bytes))),
        Format::Json => {
            serde_json::from_slice(bytes).map(Shown::Json).map_err(|error| error.to_string())
        }
        Format::Text | Format::Avro | Format::JsonSchema | Format::Protobuf => {
            Err(format!("nothing is read in the format '{}'", format.name()))
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    #[test]
    fn embedded_data_is_encoded_by_its_format() {
        use Format::{Binary, Json, Text};
        for (format, json, expected) in [
            (
                Json,
                r#"{ "b": 1.10, "a" : [ "x y\" z\\" , null ] }"#,
                Some(r#"{"b":1.10,"a":["x y\" z\\",null]}"#),
            ),
            (Json, "12345678901234567890123", Some("12345678901234567890123")),
            (Json, "null", None),
            (Binary, "\"aGk=\"", Some("hi")),
            (Binary, "\"aGk\"", Some("hi")),
            (Binary, "\"\"", Some("")),
            (Binary, "null", None),
            (Text, "\"\\u00e9\"", Some("é")),
        ] {
            let data: &RawValue = serde_json::from_str(json).unwrap();
            let encoded = encode(format, Some(data)).unwrap();
            assert_eq!(encoded.as_deref(), expected.map(str::as_bytes), "{json}");
        }
        for (format, json) in
            [(Binary, "\"a b\""), (Binary, "1"), (Text, "{}"), (Format::Avro, "1")]
        {
            let data: &RawValue = serde_json::from_str(json).unwrap();
            assert!(encode(format, Some(data)).is_err(), "{json}");
        }
    }

    #[test]
    fn invalid_json_fails_to_decode_in_json_format() {
        let shown = |format, bytes: &'static [u8]| {
            let bytes = Bytes::from_static(bytes);
            decode(format, &bytes).map(|shown| serde_json::to_string(&shown).unwrap())
        };
        assert_eq!(shown(Format::Json, b" {\"a\": 1} ").unwrap(), "{\"a\": 1}");
        assert_eq!(shown(Format::Binary, b"\xff").unwrap(), "\"/w==\"");
        for bytes in [&b"{\"a\""[..], b"", b"1 2", b"\"\xff\""] {
            assert!(shown(Format::Json, bytes).is_err(), "{bytes:?}");
        }
    }
}
