//! Kafka's messages as the JSON that `kafka-dump-log.sh` prints.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use serde_json::Value;
use uuid::Uuid;

use ottla_protocol::Str;
use ottla_types::ids::uuid_to_base64;

/// A message, or the value of one of its fields.
pub(super) trait Json {
    /// The text, with the fields that this version has.
    fn json(&self, version: i16) -> String;
}

macro_rules! plain {
    ($($type:ty: $value:ident => $json:expr;)*) => {
        $(impl Json for $type {
            fn json(&self, _: i16) -> String {
                let $value = self;
                Value::from($json).to_string()
            }
        })*
    };
}

plain! {
    bool: value => *value;
    i8: value => *value;
    i16: value => *value;
    u16: value => *value;
    i32: value => *value;
    i64: value => *value;
    Str: value => value.as_str();
    Uuid: value => uuid_to_base64(*value);
    Bytes: value => STANDARD.encode(value);
}

impl Json for f64 {
    /// As in Java, very large and very small numbers have an exponent.
    fn json(&self, _: i16) -> String {
        if !self.is_normal() || (1e-3..1e7).contains(&self.abs()) {
            return Value::from(*self).to_string();
        }
        let text = format!("{self:E}");
        if text.contains('.') { text } else { text.replace('E', ".0E") }
    }
}

impl<T: Json> Json for Option<T> {
    fn json(&self, version: i16) -> String {
        self.as_ref().map_or_else(|| "null".to_owned(), |value| value.json(version))
    }
}

impl<T: Json> Json for Vec<T> {
    fn json(&self, version: i16) -> String {
        let items: Vec<String> = self.iter().map(|item| item.json(version)).collect();
        format!("[{}]", items.join(","))
    }
}

/// An object of the fields that have a value. `broker_id` becomes `brokerId`.
pub(super) fn object(fields: &[(&str, Option<String>)]) -> String {
    let member = |(name, value): &(&str, Option<String>)| {
        let mut words = name.split('_');
        let mut name = words.next()?.to_owned();
        for word in words {
            let (first, rest) = word.split_at_checked(1)?;
            name += &first.to_ascii_uppercase();
            name += rest;
        }
        Some(format!("\"{name}\":{}", value.as_ref()?))
    };
    format!("{{{}}}", fields.iter().filter_map(member).collect::<Vec<_>>().join(","))
}
