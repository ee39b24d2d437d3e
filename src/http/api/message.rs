//! A record as the console shows it: as text if possible, and cut to a size that a web page can
//! handle.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::api::decoded::{Decoded, Typed};
use crate::error::ApiError;
use crate::node::Node;
use crate::rights::UserRights;
use ottla_client::Cluster;
use ottla_client::consumed::{ConsumedRecord, TimestampKind};
use ottla_client::dead_letters::letter::Content;
use ottla_client::offset_lookups::Withheld;
use ottla_record::Header;
use ottla_record::delay::{due_of, is_delay_header};
use ottla_schema::framing::{KEY_HEADER, VALUE_HEADER};
use ottla_schema::reader::Reader;
use ottla_security::acl::{Operation, ResourceType};
use ottla_types::{Offset, TimestampMs, TopicPartition};

/// The most bytes shown of each key, value and header in a list of messages.
pub(super) const MAX_SHOWN_BYTES: usize = 64 * 1024;
/// The most bytes shown of each for a single message: as much as producers may send by default.
pub(super) const MAX_SHOWN_ALONE_BYTES: usize = 1 << 20;

/// A record with its partition and offset.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, ToSchema)]
pub(super) struct Message {
    pub partition: i32,
    pub offset: i64,
    pub timestamp_ms: i64,
    /// `create_time` or `log_append_time`.
    pub timestamp_type: &'static str,
    pub key: Option<Data>,
    pub value: Option<Data>,
    /// The headers' names and values, in their original order.
    pub headers: Vec<(String, Option<Data>)>,
    /// The total length of key, value and headers.
    pub size_bytes: usize,
    /// The text around the match of a search, if the match is in a part that is not shown here.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub excerpt: Option<Box<Excerpt>>,
    /// Only if it has the header `ottla.deliver.at` or `ottla.delay.ms`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub delay: Option<Box<MessageDelay>>,
    /// Only if its transaction is `aborted`, or `uncommitted` so far. Consumers with `read_committed` do not get it.
    /// `unknown` if its leader does not tell.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub transaction: Option<&'static str>,
    /// True if it lacks its key, value and headers.
    #[serde(skip)]
    pub is_stub: bool,
}

/// When a delayed record is delivered to share groups.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
pub(super) struct MessageDelay {
    /// The due time according to its headers. A group may have made it due earlier (`wake`), or cancelled it.
    due_ms: Option<i64>,
    /// Why the headers give no valid due time. Such a record is delivered at once.
    problem: Option<String>,
}

/// A part of a key, a value or a header.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
pub(super) struct Excerpt {
    /// The field that it is taken from: `key`, `value` or `header`.
    pub of: &'static str,
    /// Its position in that field.
    pub at_bytes: usize,
    pub text: String,
}

/// Bytes, as text if they are valid UTF-8, otherwise in base64.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Data {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    text: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    base64: Option<String>,
    /// The full length, if the data is truncated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    truncated_from_bytes: Option<usize>,
    /// The content, deserialized with the schema that it refers to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    decoded: Option<Box<Decoded>>,
    /// The same for truncated data. Its `json` is only the beginning of the readable form.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    decoded_beginning: Option<Box<Decoded>>,
    /// To write a key or a value, instead of `text` or `base64`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    encode: Option<Box<Typed>>,
}

/// Converts a record that a client wants to write. The user needs Write on `topic` for that.
pub(super) fn content_of(
    node: &Node,
    rights: &UserRights,
    topic: &str,
    (key, value): (Option<Data>, Option<Data>),
    headers: Vec<(String, Option<Data>)>,
) -> Result<Content, ApiError> {
    let header = |(name, value): (String, Option<Data>)| {
        Ok(Header { key: name.into(), value: value.map(Data::read).transpose()? })
    };
    let headers = headers.into_iter().map(header).collect::<Result<Vec<_>, ApiError>>()?;
    let field = |part: &str, data: Data, header| match data {
        Data { encode: Some(typed), text: None, base64: None, .. } => {
            // A refusal names the schema's fields.
            rights.require(Operation::Write, ResourceType::Topic, topic)?;
            let encoded =
                typed.encode(node, rights, Header::last_value(&headers, header).map(|it| &**it));
            encoded.map_err(|error| ApiError {
                message: format!("the {part}: {}", error.message),
                ..error
            })
        }
        data => data.read(),
    };
    let key = key.map(|data| field("key", data, KEY_HEADER)).transpose()?;
    let value = value.map(|data| field("value", data, VALUE_HEADER)).transpose()?;
    Ok(Content { key, value, headers })
}

/// Marks those messages of `topic` whose transactions are aborted or open.
pub(super) async fn mark_transactions(
    cluster: &Cluster,
    topic: &str,
    messages: &mut [Message],
) -> Result<(), ApiError> {
    let position = |it: &Message| (TopicPartition::new(topic, it.partition), Offset(it.offset));
    let withheld = cluster.withheld(messages.iter().map(position).collect::<Vec<_>>()).await?;
    for message in messages {
        let found = withheld.get(&position(message)).copied();
        message.transaction = found.unwrap_or(Some(Withheld::Unknown)).map(Withheld::name);
    }
    Ok(())
}

impl Data {
    /// Keeps at most `most` bytes from the beginning of a field that is `length` bytes long.
    pub fn beginning(bytes: &[u8], length: usize, most: usize) -> Data {
        let shown = &bytes[..bytes.len().min(most)];
        let is_whole = shown.len() == length;
        let text = match std::str::from_utf8(shown) {
            Ok(text) => Some(text),
            // The cut may split a character.
            Err(error) if !is_whole && error.error_len().is_none() => {
                std::str::from_utf8(&shown[..error.valid_up_to()]).ok()
            }
            Err(_) => None,
        };
        Data {
            base64: text.is_none().then(|| STANDARD.encode(shown)),
            text: text.map(str::to_owned),
            truncated_from_bytes: (!is_whole).then_some(length),
            ..Data::default()
        }
    }

    /// The readable form of what a schema has made of it, or the beginning of that.
    pub fn readable(&self) -> Option<&str> {
        self.decoded.as_ref().or(self.decoded_beginning.as_ref()).map(|it| it.readable())
    }

    fn shown_bytes(&self) -> Option<Vec<u8>> {
        match &self.text {
            Some(text) => Some(text.clone().into_bytes()),
            None => STANDARD.decode(self.base64.as_deref()?).ok(),
        }
    }

    /// Returns the content and its encoding, `text` or `base64`.
    pub fn content(&self) -> (&str, &'static str) {
        match (&self.text, &self.base64) {
            (Some(text), _) => (text, "text"),
            (None, base64) => (base64.as_deref().unwrap_or_default(), "base64"),
        }
    }

    /// Its memory, or its length as JSON if that is more: a control character takes six bytes there.
    fn memory_bytes(&self) -> usize {
        let content = self.content().0;
        content.len() + 5 * content.bytes().filter(|byte| *byte < b' ').count()
    }

    pub fn is_text(&self) -> bool {
        self.text.is_some()
    }

    /// True if this is only the beginning.
    pub fn is_cut(&self) -> bool {
        self.truncated_from_bytes.is_some()
    }

    /// Decodes data that a client wants to write.
    pub fn read(self) -> Result<Bytes, ApiError> {
        // Only the bytes count, not what they mean.
        match (self.text, self.base64, self.truncated_from_bytes) {
            (_, _, Some(_)) => {
                Err(ApiError::invalid("only a part is there: it is not written again"))
            }
            _ if self.encode.is_some() => {
                Err(ApiError::invalid("'encode' stands alone, for a key or a value"))
            }
            (Some(text), None, None) => Ok(text.into_bytes().into()),
            (None, Some(base64), None) => STANDARD
                .decode(base64)
                .map(Into::into)
                .map_err(|error| ApiError::invalid(format!("this is not base64: {error}"))),
            (None, None, None) | (Some(_), Some(_), None) => {
                Err(ApiError::invalid("data is either {\"text\": ...} or {\"base64\": ...}"))
            }
        }
    }
}

impl Message {
    /// The approximate memory that it takes, by itself or as JSON.
    pub fn memory_bytes(&self) -> usize {
        let data = |data: &Option<Data>| data.as_ref().map_or(0, Data::memory_bytes);
        let headers = self.headers.iter().map(|it| size_of_val(it) + it.0.len() + data(&it.1));
        size_of::<Message>() + data(&self.key) + data(&self.value) + headers.sum::<usize>()
    }

    /// True if a key, value or header is not shown in full.
    pub fn is_cut(&self) -> bool {
        let headers = self.headers.iter().filter_map(|(_, value)| value.as_ref());
        self.is_stub || self.key.iter().chain(&self.value).chain(headers).any(Data::is_cut)
    }

    /// Keeps only its place and its time.
    pub fn stub(self) -> Message {
        Message { key: None, value: None, headers: Vec::new(), is_stub: true, ..self }
    }

    /// The value of the header that may name the schema of the key, and that for the value.
    fn schema_headers(&self) -> [Option<Vec<u8>>; 2] {
        [KEY_HEADER, VALUE_HEADER]
            .map(|name| self.headers.iter().rfind(|(it, _)| it == name)?.1.as_ref()?.shown_bytes())
    }

    /// True if a truncated key or value names a schema. Only the whole record can be decoded.
    pub fn needs_record(&self, reader: &mut Reader) -> bool {
        [&self.key, &self.value].into_iter().zip(self.schema_headers()).any(|(data, header)| {
            let beginning = data.as_ref().filter(|data| data.is_cut()).and_then(Data::shown_bytes);
            beginning.is_some_and(|bytes| reader.knows(&bytes, header.as_deref()))
        })
    }

    /// Adds what key and value mean to their schemas. Truncated ones need the `record`.
    pub fn decoded(
        mut self,
        reader: &mut Reader,
        topic: &str,
        record: Option<&ConsumedRecord>,
    ) -> Message {
        let [of_key, of_value] = self.schema_headers();
        for (part, data, header, whole) in [
            ("key", &mut self.key, of_key, record.and_then(|it| it.key.as_deref())),
            ("value", &mut self.value, of_value, record.and_then(|it| it.value.as_deref())),
        ] {
            let Some(data) = data else { continue };
            let mut decode = |field: &[u8]| {
                let header = header.as_deref();
                reader
                    .knows(field, header)
                    .then(|| Decoded::of(reader, &format!("{topic}-{part}"), field, header))?
            };
            match (data.is_cut(), &data.text) {
                (true, _) => {
                    data.decoded_beginning =
                        whole.and_then(decode).map(|it| Box::new(it.beginning()))
                }
                (false, Some(text)) => data.decoded = decode(text.as_bytes()).map(Box::new),
                (false, None) => {
                    data.decoded = data.shown_bytes().and_then(|it| decode(&it)).map(Box::new)
                }
            }
        }
        self
    }

    /// Adds what its delay headers mean.
    pub fn with_delay(self, now: TimestampMs) -> Message {
        let headers = self.headers.iter().filter(|(name, _)| is_delay_header(name.as_bytes()));
        let headers: Vec<_> = headers
            .map(|(name, value)| (name, value.as_ref().and_then(Data::shown_bytes)))
            .collect();
        let headers = headers.iter().map(|(name, value)| (name.as_bytes(), value.as_deref()));
        let due = due_of(headers, TimestampMs(self.timestamp_ms), now).transpose();
        let delay = due.map(|due| MessageDelay {
            due_ms: due.as_ref().ok().map(|due| due.0),
            problem: due.err().map(|error| error.to_string()),
        });
        Message { delay: delay.map(Box::new), ..self }
    }

    /// Converts a record, and keeps at most `most` bytes of its key, its value and each header.
    pub fn of(record: &ConsumedRecord, most: usize) -> Message {
        let data = |bytes: &Option<Bytes>| {
            bytes.as_ref().map(|bytes| Data::beginning(bytes, bytes.len(), most))
        };
        let headers = record.headers.iter();
        Message {
            partition: record.partition.0,
            offset: record.offset.0,
            timestamp_ms: record.timestamp.0,
            timestamp_type: match record.timestamp_kind {
                TimestampKind::CreateTime => "create_time",
                TimestampKind::LogAppendTime => "log_append_time",
            },
            key: data(&record.key),
            value: data(&record.value),
            headers: headers.map(|it| (it.name().into_owned(), data(&it.value))).collect(),
            size_bytes: record.size_bytes(),
            ..Message::default()
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use std::sync::Arc;

    use serde_json::json;

    use super::*;
    use ottla_schema::framing;
    use ottla_schema::registry::{Change, NewSchema, Registry};

    #[test]
    fn utf8_data_is_shown_as_text_and_truncated_between_characters() {
        let long = "é".repeat(MAX_SHOWN_BYTES);
        let odd = format!("x{long}");
        let shown = "é".repeat(MAX_SHOWN_BYTES / 2 - 1);
        for (bytes, expected) in [
            (&b""[..], json!({"text": ""})),
            ("grün".as_bytes(), json!({"text": "grün"})),
            (&[0xff, 0x00], json!({"base64": "/wA="})),
            // Half a character at the very end is not valid text.
            (&[b'a', 0xc3], json!({"base64": "YcM="})),
            (
                odd.as_bytes(),
                json!({"text": format!("x{shown}"), "truncated_from_bytes": odd.len()}),
            ),
        ] {
            let data = Data::beginning(bytes, bytes.len(), MAX_SHOWN_BYTES);
            assert_eq!(serde_json::to_value(data).unwrap(), expected);
        }
    }

    #[test]
    fn data_with_a_schema_id_is_decoded_unless_truncated() {
        let mut registry = Registry::default();
        let schema = NewSchema { schema: Some(r#""long""#.to_owned()), ..Default::default() };
        let subject = "orders-value".to_owned();
        let change = Change::Register { subject, schema, normalize: false, force: false };
        for record in registry.decide(change).unwrap().records {
            registry.apply(&record).unwrap();
        }
        let field = framing::join(1, &[84]);
        let data = |most| Some(Data::beginning(&field, field.len(), most));
        let message = |value| Message { value, ..Message::default() };
        let mut reader = Reader::new(Arc::new(registry));
        let read =
            message(data(MAX_SHOWN_BYTES)).decoded(&mut reader, "orders", None).value.unwrap();
        let serialized = serde_json::to_value(&read).unwrap();
        let decoded =
            json!({"json": "42", "schema_id": 1, "subject": "orders-value", "version": 1});
        assert_eq!(serialized["decoded"], decoded);
        assert_eq!(read.read().unwrap(), field, "what is sent again is what was written");
        let cut = message(data(3)).decoded(&mut reader, "orders", None).value.unwrap();
        assert_eq!(cut.decoded, None);
    }

    #[test]
    fn delay_is_a_time_or_a_problem_and_absent_without_its_headers() {
        let shown = |name: &str, value: &[u8]| {
            let message = Message {
                timestamp_ms: 1_000,
                headers: vec![(name.to_owned(), Some(Data::beginning(value, value.len(), 99)))],
                ..Message::default()
            };
            serde_json::to_value(message.with_delay(TimestampMs(0))).unwrap()["delay"].clone()
        };
        assert_eq!(shown("ottla.delay.ms", b"500"), json!({"due_ms": 1_500, "problem": null}));
        assert_eq!(shown("ottla.delay.ms", &200_i64.to_be_bytes())["due_ms"], 1_200);
        let faulty = shown("ottla.deliver.at", b"soon");
        assert!(faulty["problem"].as_str().unwrap().contains("'soon'"), "{faulty}");
        assert_eq!(shown("trace", b"500"), json!(null));
    }

    #[test]
    fn data_to_produce_is_either_text_or_base64() {
        for (data, expected) in [
            (json!({"text": "a"}), Some(&b"a"[..])),
            (json!({"base64": "/wA="}), Some(&[0xff, 0x00])),
            (json!({"base64": "!"}), None),
            (json!({}), None),
            (json!({"text": "a", "base64": "YQ=="}), None),
            (json!({"text": "a", "truncated_from_bytes": 9}), None),
        ] {
            let read = serde_json::from_value::<Data>(data.clone()).unwrap().read();
            assert_eq!(read.ok().as_deref(), expected, "{data}");
        }
    }
}
