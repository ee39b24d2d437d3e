//! Logical types: numbers and bytes that stand for decimals, times, UUIDs and durations.

use uuid::Uuid;

use super::binary::{Input, put_bytes, put_long};
use super::shape;
use super::types::{Kind, Primitive, Properties};
use crate::Notation;
use crate::calendar::{Temporal, Unit};
use crate::decimal::{Decimal, MAX_DIGITS, Rounded};
use crate::document::Document;

const DURATION_PARTS: [&str; 3] = ["months", "days", "milliseconds"];

/// What a type's values mean.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Logical {
    Temporal(Temporal),
    Decimal {
        precision: usize,
        scale: i32,
    },
    /// Each value has its own scale.
    BigDecimal,
    Uuid,
    Duration,
}

/// A value as its underlying type holds it.
#[derive(Debug)]
pub enum Stored {
    Number(i64),
    Bytes(Vec<u8>),
}

impl Logical {
    /// None also for a logical type that is unknown or invalid: Avro says to ignore those.
    pub fn of(kind: &Kind, properties: &Properties) -> Option<Logical> {
        use Primitive::{Bytes, Int, Long};
        use Temporal::{Date, LocalTimestamp, Time, Timestamp};
        use Unit::{Micros, Millis, Nanos};
        let get = |key: &str| properties.iter().find(|(name, _)| name == key).map(|(_, it)| it);
        let name = get("logicalType").or_else(|| get("connect.name"))?.as_str()?;
        // Debezium names its times only in `connect.name`.
        let name = name.strip_prefix("io.debezium.time.").unwrap_or(name);
        let temporal = match (name, kind) {
            ("decimal", Kind::Primitive(Bytes) | Kind::Fixed(_)) => {
                let precision = shape::whole_number(get("precision")?)?;
                let scale = get("scale").map_or(Some(0), shape::whole_number)?;
                let is_valid =
                    precision > 0 && (0..=precision.min(MAX_DIGITS as i64)).contains(&scale);
                let (precision, scale) = (precision.try_into().ok()?, scale.try_into().ok()?);
                return is_valid.then_some(Logical::Decimal { precision, scale });
            }
            ("big-decimal", Kind::Primitive(Bytes)) => return Some(Logical::BigDecimal),
            ("uuid", Kind::Primitive(Primitive::String)) => return Some(Logical::Uuid),
            ("uuid", Kind::Fixed(it)) if it.size_bytes == 16 => return Some(Logical::Uuid),
            ("duration", Kind::Fixed(it)) if it.size_bytes == 12 => return Some(Logical::Duration),
            ("date" | "Date", Kind::Primitive(Int)) => Date,
            ("time-millis" | "Time", Kind::Primitive(Int)) => Time(Millis),
            ("time-micros" | "MicroTime", Kind::Primitive(Long)) => Time(Micros),
            ("NanoTime", Kind::Primitive(Long)) => Time(Nanos),
            ("timestamp-millis", Kind::Primitive(Long)) => Timestamp(Millis),
            ("timestamp-micros", Kind::Primitive(Long)) => Timestamp(Micros),
            ("timestamp-nanos", Kind::Primitive(Long)) => Timestamp(Nanos),
            ("local-timestamp-millis" | "Timestamp", Kind::Primitive(Long)) => {
                LocalTimestamp(Millis)
            }
            ("local-timestamp-micros" | "MicroTimestamp", Kind::Primitive(Long)) => {
                LocalTimestamp(Micros)
            }
            ("local-timestamp-nanos" | "NanoTimestamp", Kind::Primitive(Long)) => {
                LocalTimestamp(Nanos)
            }
            _ => return None,
        };
        Some(Logical::Temporal(temporal))
    }

    /// The readable JSON of a number. None if it is out of range.
    pub fn show_number(self, number: i64) -> Option<String> {
        let Logical::Temporal(temporal) = self else { return None };
        temporal.text(number).map(|text| format!("\"{text}\""))
    }

    /// The readable JSON of bytes. None if they are no such value.
    pub fn show_bytes(self, bytes: &[u8]) -> Option<String> {
        let text = match self {
            Logical::Decimal { scale, .. } => Decimal::stored(bytes, scale)?.to_string(),
            Logical::BigDecimal => big_decimal(bytes)?.to_string(),
            Logical::Uuid => Uuid::from_slice(bytes).ok()?.to_string(),
            Logical::Duration => {
                let counts = bytes.as_chunks().0.iter().map(|it| u32::from_le_bytes(*it));
                let parts =
                    DURATION_PARTS.iter().zip(counts).map(|(name, it)| format!("\"{name}\":{it}"));
                return Some(format!("{{{}}}", parts.collect::<Vec<_>>().join(",")));
            }
            Logical::Temporal(_) => return None,
        };
        Some(format!("\"{text}\""))
    }

    /// Reads a value of the type `kind`. None if it is written as that type's values are.
    pub fn store(
        self,
        kind: &Kind,
        value: &Document,
        notation: Notation,
        rounded: &Rounded,
    ) -> Result<Option<Stored>, String> {
        let bytes = match (self, value) {
            (Logical::Decimal { .. } | Logical::BigDecimal, Document::Text(text))
                if self.is_meant_as_bytes(text, notation)? =>
            {
                return Ok(None);
            }
            _ if notation == Notation::Standard => return Ok(None),
            (Logical::Decimal { scale, .. }, _) => {
                let decimal = Decimal::typed(value, rounded)?.with_scale(scale)?;
                self.check_precision(&decimal)?;
                padded(decimal.bytes(), kind)?
            }
            (Logical::BigDecimal, _) => {
                let (decimal, mut bytes) = (Decimal::typed(value, rounded)?, Vec::new());
                put_bytes(&mut bytes, &decimal.bytes());
                put_long(&mut bytes, decimal.scale().into());
                bytes
            }
            (Logical::Temporal(temporal), Document::Text(text)) => {
                return temporal.count(text).map(Stored::Number).map(Some);
            }
            (Logical::Uuid, Document::Text(text)) => match (Uuid::try_parse(text), kind) {
                (Ok(uuid), Kind::Fixed(_)) => uuid.into_bytes().to_vec(),
                // Java's readers need the hyphens.
                (Ok(_), _) if text.len() == 36 => return Ok(None),
                (Ok(uuid), _) => uuid.to_string().into_bytes(),
                (Err(_), Kind::Fixed(_))
                    if notation == Notation::Either && text.chars().count() == 16 =>
                {
                    return Ok(None);
                }
                (Err(_), _) => {
                    return Err("a UUID is written like \"123e4567-e89b-12d3-a456-426614174000\""
                        .to_owned());
                }
            },
            (Logical::Duration, Document::Text(_)) if notation == Notation::Either => {
                return Ok(None);
            }
            (Logical::Duration, _) => duration(value)
                .ok_or("a duration is written like {\"months\":1,\"days\":2,\"milliseconds\":3}")?,
            (Logical::Temporal(_) | Logical::Uuid, _) => return Ok(None),
        };
        Ok(Some(Stored::Bytes(bytes)))
    }

    /// True if a text for a decimal is Avro's JSON of its bytes. `"5"` may be that for 0.53, and `"19,99"` for
    /// a huge amount.
    fn is_meant_as_bytes(self, text: &str, notation: Notation) -> Result<bool, String> {
        let as_bytes = shape::bytes(text).and_then(|bytes| match self {
            Logical::Decimal { scale, .. } => Decimal::stored(&bytes, scale),
            _ => big_decimal(&bytes),
        });
        let can_be_typed = !text.contains(char::is_control)
            && (text.is_ascii() || text.contains(|c: char| c.is_ascii_digit()));
        if notation == Notation::Standard || (notation == Notation::Either && !can_be_typed) {
            let checked = as_bytes.map_or(Ok(()), |decimal| self.check_precision(&decimal));
            return checked.map(|()| true).map_err(|fault| format!("as Avro's bytes, {fault}"));
        }
        let is_clear = notation == Notation::Readable
            || (text.contains('.') && Decimal::parse(text).is_some());
        match as_bytes.filter(|decimal| !is_clear && self.check_precision(decimal).is_ok()) {
            Some(decimal) => Err(format!(
                "as Avro's bytes this text is {decimal}; write the amount with a point, like \"19.00\", or without quotes"
            )),
            None => Ok(false),
        }
    }

    fn check_precision(self, decimal: &Decimal) -> Result<(), String> {
        match self {
            Logical::Decimal { precision, .. } if decimal.precision() > precision => {
                Err(format!("{decimal} has more than the {precision} digits of its type"))
            }
            _ => Ok(()),
        }
    }
}

fn big_decimal(bytes: &[u8]) -> Option<Decimal> {
    let mut input = Input::new(bytes);
    Decimal::stored(input.bytes().ok()?, input.int().ok()?).filter(|_| input.remaining_bytes() == 0)
}

/// Extends the sign to the size of a fixed.
fn padded(bytes: Vec<u8>, kind: &Kind) -> Result<Vec<u8>, String> {
    let Kind::Fixed(fixed) = kind else { return Ok(bytes) };
    let size = fixed.size_bytes;
    let room = size.checked_sub(bytes.len()).filter(|_| size <= MAX_DIGITS);
    let room = room.ok_or_else(|| format!("the amount cannot be stored in {size} bytes"))?;
    let sign = if bytes.first().is_some_and(|byte| *byte >= 0x80) { 0xff } else { 0 };
    Ok([vec![sign; room], bytes].concat())
}

fn duration(value: &Document) -> Option<Vec<u8>> {
    let Document::Object(members) = value else { return None };
    let mut bytes = vec![0; 12];
    for (name, count) in members {
        let at = 4 * DURATION_PARTS.iter().position(|part| part == name)?;
        let count = u32::try_from(shape::whole_number(count)?).ok()?;
        bytes[at..at + 4].copy_from_slice(&count.to_le_bytes());
    }
    Some(bytes)
}
