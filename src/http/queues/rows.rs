//! Records as JSON.
//!
//! A record that is not in the wanted format is handed out too, in base64 and with the reason. Otherwise
//! nobody could reject it.

use std::borrow::Cow;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use serde::Serialize;

use crate::rest::embedded::{Decoder, Shown};
use crate::rest::media::Format;
use ottla_client::consumed::ConsumedRecord;
use ottla_client::shares::consumer::Delivery;
use ottla_record::Header;
use ottla_schema::framing::{KEY_HEADER, VALUE_HEADER};

/// A record in a response.
#[derive(Serialize)]
pub(super) struct Row<'a> {
    receipt: String,
    partition: i32,
    offset: i64,
    timestamp: i64,
    delivery_count: i16,
    key: Option<Shown<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    key_base64: Option<String>,
    value: Option<Shown<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value_base64: Option<String>,
    headers: Vec<HeaderRow<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
}

#[derive(Serialize)]
struct HeaderRow<'a> {
    key: Cow<'a, str>,
    value: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value_base64: Option<String>,
}

impl HeaderRow<'_> {
    fn of(header: &Header) -> HeaderRow<'_> {
        let bytes = header.value.as_deref();
        let value = bytes.and_then(|bytes| std::str::from_utf8(bytes).ok());
        let value_base64 = bytes.filter(|_| value.is_none()).map(|bytes| STANDARD.encode(bytes));
        HeaderRow { key: String::from_utf8_lossy(&header.key), value, value_base64 }
    }
}

/// A key or a value: in its format, or else in base64 and with the reason.
#[derive(Default)]
struct Converted<'a> {
    shown: Option<Shown<'a>>,
    base64: Option<String>,
    error: Option<String>,
}

/// Converts the records of one response.
pub(super) struct Converter {
    pub keys: Decoder,
    pub values: Decoder,
}

impl Converter {
    pub async fn row<'a>(&mut self, receipt: String, delivery: &'a Delivery) -> Row<'a> {
        let record = &delivery.record;
        let key = convert(&mut self.keys, record, ("key", KEY_HEADER), record.key.as_ref()).await;
        let part = ("value", VALUE_HEADER);
        let value = convert(&mut self.values, record, part, record.value.as_ref()).await;
        Row {
            receipt,
            partition: record.partition.0,
            offset: record.offset.0,
            timestamp: record.timestamp.0,
            delivery_count: delivery.delivery_count,
            key: key.shown,
            key_base64: key.base64,
            value: value.shown,
            value_base64: value.base64,
            headers: record.headers.iter().map(HeaderRow::of).collect(),
            error: value.error.or(key.error),
        }
    }
}

/// `name` is the part's, `header` that of the record's header that may name its schema.
async fn convert<'a>(
    decoder: &mut Decoder,
    record: &ConsumedRecord,
    (name, header): (&str, &str),
    data: Option<&'a Bytes>,
) -> Converted<'a> {
    let Some(data) = data else { return Converted::default() };
    let header = record.headers.iter().find(|it| it.key[..] == *header.as_bytes());
    let header = header.and_then(|header| header.value.as_ref());
    let shown = match decoder.format {
        Format::Text => match std::str::from_utf8(data) {
            Ok(text) => Ok(Shown::Text(text.to_owned())),
            Err(error) => Err(error.to_string()),
        },
        _ => decoder.decode(data, header).await,
    };
    match shown {
        Ok(shown) => Converted { shown: Some(shown), ..Converted::default() },
        Err(reason) => Converted {
            shown: None,
            base64: Some(STANDARD.encode(data)),
            error: Some(format!(
                "the {name} is not in the format '{}': {reason}",
                decoder.format.name()
            )),
        },
    }
}
