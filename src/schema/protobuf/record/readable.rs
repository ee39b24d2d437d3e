//! Common messages that people type as one text: decimals, dates and times of day.

use chrono::{Datelike, NaiveDate, NaiveTime, Timelike};
use prost_reflect::MessageDescriptor;
use prost_reflect::prost::Message;

use super::Fault;
use crate::calendar;
use crate::decimal::{Decimal, Rounded};
use crate::document::Document;

#[derive(Clone, PartialEq, Message)]
#[prost(prost_path = "prost_reflect::prost")]
struct ConfluentDecimal {
    #[prost(bytes = "vec", tag = "1")]
    value: Vec<u8>,
    #[prost(uint32, tag = "2")]
    precision: u32,
    #[prost(int32, tag = "3")]
    scale: i32,
}

#[derive(Clone, PartialEq, Message)]
#[prost(prost_path = "prost_reflect::prost")]
struct Date {
    #[prost(int32, tag = "1")]
    year: i32,
    #[prost(uint32, tag = "2")]
    month: u32,
    #[prost(uint32, tag = "3")]
    day: u32,
}

#[derive(Clone, PartialEq, Message)]
#[prost(prost_path = "prost_reflect::prost")]
struct TimeOfDay {
    #[prost(uint32, tag = "1")]
    hours: u32,
    #[prost(uint32, tag = "2")]
    minutes: u32,
    #[prost(uint32, tag = "3")]
    seconds: u32,
    #[prost(uint32, tag = "4")]
    nanos: u32,
}

#[derive(Clone, Copy)]
pub(super) enum Common {
    ConfluentDecimal,
    Decimal,
    Date,
    TimeOfDay,
}

impl Common {
    pub(super) fn of(message: &MessageDescriptor) -> Option<Common> {
        let (common, file) = match message.full_name() {
            "confluent.type.Decimal" => (Common::ConfluentDecimal, "confluent/type/"),
            "google.type.Decimal" => (Common::Decimal, "google/type/"),
            "google.type.Date" => (Common::Date, "google/type/"),
            "google.type.TimeOfDay" => (Common::TimeOfDay, "google/type/"),
            _ => return None,
        };
        message.parent_file().name().starts_with(file).then_some(common)
    }

    /// None if the message has no such text, like a date without a year.
    pub(super) fn text(self, bytes: &[u8]) -> Option<String> {
        match self {
            Common::ConfluentDecimal => {
                let ConfluentDecimal { value, precision, scale } = Message::decode(bytes).ok()?;
                let decimal = Decimal::stored(&value, scale)?;
                // Readers round to the precision.
                let is_exact = precision == 0 || decimal.precision() <= precision as usize;
                is_exact.then(|| decimal.to_string())
            }
            Common::Decimal => String::decode(bytes).ok().filter(|it| Decimal::parse(it).is_some()),
            Common::Date => {
                let Date { year, month, day } = Message::decode(bytes).ok()?;
                let date = NaiveDate::from_ymd_opt(year, month, day);
                date.filter(|_| (1..=9999).contains(&year)).map(|date| date.to_string())
            }
            Common::TimeOfDay => {
                let TimeOfDay { hours, minutes, seconds, nanos } = Message::decode(bytes).ok()?;
                let time = NaiveTime::from_hms_nano_opt(hours, minutes, seconds, nanos);
                time.filter(|_| nanos < 1_000_000_000).map(|time| time.to_string())
            }
        }
    }

    /// The message for a value that is no object.
    pub(super) fn bytes(self, json: &Document, rounded: &Rounded) -> Result<Vec<u8>, Fault> {
        let decimal = || Decimal::typed(json, rounded).map_err(Fault::new);
        let text = json.as_str().unwrap_or_default();
        Ok(match self {
            Common::ConfluentDecimal => {
                let decimal = decimal()?;
                let precision = decimal.precision().try_into().map_err(Fault::new)?;
                ConfluentDecimal { value: decimal.bytes(), precision, scale: decimal.scale() }
                    .encode_to_vec()
            }
            Common::Decimal => decimal()?.to_string().encode_to_vec(),
            Common::Date => {
                let date = calendar::date(text).map_err(Fault::new)?;
                Date { year: date.year(), month: date.month(), day: date.day() }.encode_to_vec()
            }
            Common::TimeOfDay => {
                let time = calendar::time(text).map_err(Fault::new)?;
                let (hours, minutes, seconds) = (time.hour(), time.minute(), time.second());
                TimeOfDay { hours, minutes, seconds, nanos: time.nanosecond() }.encode_to_vec()
            }
        })
    }
}
