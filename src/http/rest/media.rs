//! The content types of the API. They name its version and the format of keys and values, such as
//! `application/vnd.kafka.json.v2+json`.

use axum::http::{HeaderMap, HeaderName, header};
use axum::response::{IntoResponse, Response};
use serde::Serialize;

use crate::rest::error::RestError;
use ottla_schema::SchemaType;

/// The type of all responses of version 2 without records.
const PLAIN: &str = "application/vnd.kafka.v2+json";

/// The format of keys and values within JSON.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Format {
    /// Any bytes, in base64.
    Binary,
    /// JSON text, which is written as it is.
    Json,
    /// UTF-8, only in version 3.
    Text,
    Avro,
    JsonSchema,
    Protobuf,
}

impl Format {
    const ALL: [(Format, &str); 6] = [
        (Format::Binary, "binary"),
        (Format::Json, "json"),
        (Format::Text, "string"),
        (Format::Avro, "avro"),
        (Format::JsonSchema, "jsonschema"),
        (Format::Protobuf, "protobuf"),
    ];

    /// Finds a format by its name in any case.
    pub fn named(name: &str) -> Option<Format> {
        let mut all = Format::ALL.into_iter();
        all.find(|(_, own)| own.eq_ignore_ascii_case(name)).map(|(format, _)| format)
    }

    pub fn name(self) -> &'static str {
        Format::ALL.iter().find(|(format, _)| *format == self).map_or("", |(_, name)| name)
    }

    /// The language of the schemas that the format needs, if it does.
    pub fn schema_type(self) -> Option<SchemaType> {
        match self {
            Format::Binary | Format::Json | Format::Text => None,
            Format::Avro => Some(SchemaType::Avro),
            Format::JsonSchema => Some(SchemaType::Json),
            Format::Protobuf => Some(SchemaType::Protobuf),
        }
    }

    /// The format of data with a schema in that language.
    pub fn of_schema(schema_type: SchemaType) -> Format {
        match schema_type {
            SchemaType::Avro => Format::Avro,
            SchemaType::Json => Format::JsonSchema,
            SchemaType::Protobuf => Format::Protobuf,
        }
    }

    /// The format of the records in a request of version 2.
    pub fn of_request(headers: &HeaderMap) -> Result<Format, RestError> {
        let kinds = kinds(headers, header::CONTENT_TYPE);
        kinds.first().and_then(|kind| in_kind(kind)).ok_or_else(|| {
            let message = "send records as 'Content-Type: application/vnd.kafka.json.v2+json', or with \
                           binary, avro, jsonschema or protobuf in place of json";
            RestError::new(415, message)
        })
    }

    /// Fails if the client accepts only records of other formats.
    pub fn check_accepted(self, headers: &HeaderMap) -> Result<(), RestError> {
        let kinds = kinds(headers, header::ACCEPT);
        let is_other = |kind: &String| in_kind(kind).is_some_and(|format| format != self);
        if kinds.is_empty() || !kinds.iter().all(is_other) {
            return Ok(());
        }
        let message = format!(
            "this consumer instance was made for the format '{}': accept {}",
            self.name(),
            self.content_type()
        );
        Err(RestError::new(40_601, message))
    }

    /// The type of a response with records.
    pub fn content_type(self) -> String {
        format!("application/vnd.kafka.{}.v2+json", self.name())
    }
}

/// The format that a content type of version 2 names.
fn in_kind(kind: &str) -> Option<Format> {
    let name = kind.strip_prefix("application/vnd.kafka.")?.strip_suffix(".v2+json")?;
    Format::named(name).filter(|format| *format != Format::Text)
}

/// True if the request says that its body is JSON. Web pages cannot send these types to other sites
/// without asking first, so nothing else may be taken.
pub(super) fn is_json(headers: &HeaderMap) -> bool {
    kinds(headers, header::CONTENT_TYPE).first().is_some_and(|kind| {
        let kind = kind.strip_prefix("application/").unwrap_or_default();
        kind == "json" || (kind.starts_with("vnd.kafka.") && kind.ends_with("+json"))
    })
}

/// The types in a header, in lower case and without parameters.
fn kinds(headers: &HeaderMap, name: HeaderName) -> Vec<String> {
    let values = headers.get_all(name).iter().filter_map(|value| value.to_str().ok());
    let kinds = values.flat_map(|value| value.split(','));
    let kinds = kinds.map(|kind| kind.split(';').next().unwrap_or_default().trim());
    kinds.filter(|kind| !kind.is_empty()).map(str::to_ascii_lowercase).collect()
}

/// A response of version 2.
pub(super) struct V2<T>(pub T);

impl<T: Serialize> IntoResponse for V2<T> {
    fn into_response(self) -> Response {
        match serde_json::to_vec(&self.0) {
            Ok(body) => ([(header::CONTENT_TYPE, PLAIN)], body).into_response(),
            Err(error) => RestError::new(500, error.to_string()).into_response(),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    fn with(name: HeaderName, value: &str) -> HeaderMap {
        HeaderMap::from_iter([(name, value.parse().unwrap())])
    }

    #[test]
    fn content_type_selects_the_embedded_format() {
        for (kind, format, json) in [
            ("application/vnd.kafka.json.v2+json", Some(Format::Json), true),
            ("Application/vnd.Kafka.Binary.v2+json; charset=utf-8", Some(Format::Binary), true),
            ("application/vnd.kafka.jsonschema.v2+json", Some(Format::JsonSchema), true),
            ("application/vnd.kafka.string.v2+json", None, true),
            ("application/vnd.kafka.v2+json", None, true),
            ("application/json", None, true),
            ("text/plain; application/json", None, false),
            ("application/x-www-form-urlencoded", None, false),
            ("application/octet-stream", None, false),
        ] {
            let headers = with(header::CONTENT_TYPE, kind);
            assert_eq!(Format::of_request(&headers).ok(), format, "{kind}");
            assert_eq!(is_json(&headers), json, "{kind}");
        }
        assert!(Format::of_request(&HeaderMap::new()).is_err());
    }

    #[test]
    fn accept_header_must_allow_the_format_of_the_instance() {
        for (accept, is_accepted) in [
            ("*/*", true),
            ("application/json", true),
            ("application/vnd.kafka.v2+json", true),
            ("application/vnd.kafka.json.v2+json", true),
            ("application/vnd.kafka.binary.v2+json, */*;q=0.1", true),
            ("application/vnd.kafka.binary.v2+json", false),
        ] {
            let headers = with(header::ACCEPT, accept);
            assert_eq!(Format::Json.check_accepted(&headers).is_ok(), is_accepted, "{accept}");
        }
        assert!(Format::Json.check_accepted(&HeaderMap::new()).is_ok());
    }
}
