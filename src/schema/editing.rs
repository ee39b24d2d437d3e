//! Writes what a person has typed as the key or the value of a record.

use crate::framing::{self, SchemaId};
use crate::reader::Reader;
use crate::registry::Version;
use crate::{Invalid, Notation, SchemaType};
use ottla_types::text;

impl Reader {
    /// Encodes readable JSON with the schema `id`. `message` names one of a Protobuf schema. `header` is the value
    /// of the record's header for this field's schema: with it, the field has no id of its own.
    ///
    /// # Errors
    /// The schema is unknown or not that of the header, or the JSON does not fit it.
    pub fn encode(
        &mut self,
        (id, message): (SchemaId, Option<&str>),
        json: &str,
        header: Option<&[u8]>,
    ) -> Result<Vec<u8>, Invalid> {
        let unknown =
            |id| Invalid(format!("schema {id} is not in the registry, or you may not read it"));
        let known = self.known(id).ok_or_else(|| unknown(id))?;
        let data = known.schema.encode_in(Notation::Readable, json, message);
        let data =
            data.map_err(|fault| Invalid(format!("{fault} (schema {})", known.version.id)))?;
        let Some(named) = header.and_then(framing::in_header) else {
            return Ok(framing::join(known.version.id, &data));
        };
        match self.known(named).ok_or_else(|| unknown(named))?.version.id == known.version.id {
            true => Ok(data),
            false => Err(Invalid(format!("a header names schema {named}, not {id}: remove it"))),
        }
    }

    /// The bytes for `text` in the place of the field `original`. Consumers expect the schema that the original names;
    /// without one, the latest Avro or Protobuf schema of `subject`. None if there is no such schema, or if `text` is
    /// encoded already.
    ///
    /// # Errors
    /// See [`Reader::encode`].
    pub fn replacement(
        &mut self,
        subject: &str,
        original: Option<&[u8]>,
        text: &[u8],
        header: Option<&[u8]>,
    ) -> Result<Option<Vec<u8>>, Invalid> {
        let typed = text::decode(text);
        let is_binary = !typed
            .as_ref()
            .is_ok_and(|it| !it.contains(|c: char| c.is_control() && !c.is_whitespace()));
        if is_binary && self.decode(text, header).is_some() {
            return Ok(None);
        }
        let named = framing::named(original.unwrap_or_default(), header);
        let known = named.and_then(|(id, data)| Some((id, self.known(id)?, data)));
        let json = typed
            .map_err(|error| Invalid(format!("it is neither JSON nor fits its schema: {error}")));
        let latest = self.registry().version(subject, Version::Latest, false).ok();
        // With a JSON schema, producers often leave out the id.
        let latest = latest.filter(|it| it.content.schema_type != SchemaType::Json);
        let (id, message) = match (known, latest, named) {
            (Some((id, known, data)), ..) => (id, known.schema.message_of(data)),
            (None, Some(latest), _) => (SchemaId::Id(latest.id), None),
            // A binary number looks like an id too, but nobody replaces it with an object.
            (None, None, Some((id, _)))
                if json.as_ref().is_ok_and(|it| it.trim_start().starts_with('{')) =>
            {
                (id, None)
            }
            (None, None, _) => return Ok(None),
        };
        self.encode((id, message.as_deref()), &json?, header).map(Some)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use std::sync::Arc;

    use super::*;
    use crate::registry::{Change, NewSchema, Registry};

    const PROTO: &str = r#"syntax = "proto3"; import "confluent/type/decimal.proto"; import "google/type/date.proto";
        import "google/type/timeofday.proto"; import "google/protobuf/timestamp.proto";
        message First {} message Second { confluent.type.Decimal price = 1; google.type.Date day = 2;
        google.type.TimeOfDay time = 3; google.protobuf.Timestamp at = 4; }"#;

    fn reader() -> Reader {
        let mut registry = Registry::default();
        for (subject, kind, text) in
            [("avro", "AVRO", r#""long""#), ("json", "JSON", "{}"), ("proto", "PROTOBUF", PROTO)]
        {
            let schema = NewSchema {
                schema: Some(text.to_owned()),
                schema_type: Some(kind.to_owned()),
                ..NewSchema::default()
            };
            let change = Change::Register {
                subject: subject.to_owned(),
                schema,
                normalize: false,
                force: false,
            };
            for record in registry.decide(change).unwrap().records {
                registry.apply(&record).unwrap();
            }
        }
        Reader::new(Arc::new(registry))
    }

    #[test]
    fn edit_is_encoded_as_consumers_expect_it_or_refused() {
        let (header, old, new) =
            (framing::join(1, b""), framing::join(1, &[2]), framing::join(1, &[84]));
        for (subject, original, text, header, expected) in [
            ("none", &old[..], &b"42"[..], None, Ok(Some(&new[..]))),
            ("avro", b"poison", b"\xef\xbb\xbf42\r\n", None, Ok(Some(&new))),
            ("none", &[2], b"42", Some(&header[..]), Ok(Some(&[84]))),
            ("none", &[2], b"4", Some(&header), Ok(Some(&[8]))),
            ("avro", &old, &new, None, Ok(None)),
            ("avro", &old, b"\xff\xfe4\x002\x00", None, Ok(Some(&new))),
            ("none", &[2], b"x", Some(&header), Err("no JSON")),
            ("json", b"{}", b"[]", None, Ok(None)),
            ("none", b"plain", b"42", None, Ok(None)),
            ("none", &old, b"forty-two", None, Err("no JSON")),
            ("none", &framing::join(9, b""), b"{}", None, Err("schema 9 is not in the registry")),
        ] {
            match (reader().replacement(subject, Some(original), text, header), expected) {
                (Err(error), Err(part)) => assert!(error.0.contains(part), "{error}"),
                (found, expected) => {
                    assert_eq!(found.unwrap().as_deref(), expected.unwrap(), "{text:?}")
                }
            }
        }
    }

    #[test]
    fn protobuf_edit_keeps_its_message_and_takes_readable_values() {
        let mut reader = reader();
        let original = reader.encode((SchemaId::Id(3), Some("Second")), "{}", None).unwrap();
        let json =
            r#"{"price":"19.99","day":"2027-01-31","time":"08:30:00","at":"2027-01-31T07:30:00Z"}"#;
        let edited =
            reader.replacement("proto", Some(&original), json.as_bytes(), None).unwrap().unwrap();
        assert_eq!(reader.decode_in(Notation::Readable, &edited, None).unwrap().json, json);
        let standard = reader.decode(&edited, None).unwrap().json;
        assert!(standard.contains(r#"{"value":"B88=","precision":4,"scale":2}"#), "{standard}");
        let error = reader
            .replacement("proto", Some(&original), json.replace('Z', "").as_bytes(), None)
            .unwrap_err();
        assert!(error.0.contains("field `at`: it needs a time zone"), "{error}");
    }
}
