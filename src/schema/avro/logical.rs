//! The values of logical types: numbers and bytes that stand for decimals, times, UUIDs and durations.

use uuid::Uuid;

use super::binary::{Input, put_bytes, put_long};
use super::shape;
use super::types::{Kind, Logical};
use crate::Notation;
use crate::decimal::{Decimal, MAX_DIGITS, Rounded};
use crate::document::Document;

const DURATION_PARTS: [&str; 3] = ["months", "days", "milliseconds"];

/// A value as its underlying type holds it.
#[derive(Debug)]
pub enum Stored {
    Number(i64),
    Bytes(Vec<u8>),
}

impl Logical {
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
            (Logical::Temporal(temporal), _)
                if notation == Notation::Readable
                    && shape::whole_number(value)
                        .is_some_and(|it| is_unlikely(temporal.text(it), it)) =>
            {
                return Err(
                    "this number is out of range, or in another unit; write the date or time in quotes".to_owned()
                );
            }
            (Logical::Uuid, Document::Text(text)) => match (Uuid::try_parse(text), kind) {
                (Ok(uuid), Kind::Fixed(_)) => uuid.into_bytes().to_vec(),
                // Java's readers need the hyphens. A program's key must keep its bytes.
                (Ok(_), _) if text.len() == 36 || notation == Notation::Either => return Ok(None),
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
        // An empty text is a blank cell: Java writes no decimal without bytes.
        let is_untyped = !text.is_empty() && !may_be_typed(text);
        if notation == Notation::Standard || (notation == Notation::Either && is_untyped) {
            let checked = as_bytes.map_or(Ok(()), |decimal| self.check_precision(&decimal));
            return checked.map(|()| true).map_err(|fault| format!("as Avro's bytes, {fault}"));
        }
        let is_clear = notation == Notation::Readable || is_amount(text);
        match as_bytes.filter(|decimal| !is_clear && self.check_precision(decimal).is_ok()) {
            Some(decimal) => Err(format!(
                "as Avro's bytes this text is {decimal}; write the amount like \"19.00\", or without quotes"
            )),
            None => Ok(false),
        }
    }

    /// True if the bytes of a value, as Avro's JSON, could pass for something that a person has typed.
    pub fn looks_typed(self, letters: &str) -> bool {
        matches!(self, Logical::Decimal { .. } | Logical::BigDecimal) && may_be_typed(letters)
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

/// True for the characters that no writer of JSON escapes. So an escape of one marks a record as Avro's JSON.
pub fn is_never_escaped(letter: char) -> bool {
    (' '..='~').contains(&letter) && !"+<>&'\"`=/\\".contains(letter)
}

/// True if `json` has such an escape.
pub fn is_marked_as_standard(json: &str) -> bool {
    let unpaired = json.split("\\\\").flat_map(|part| part.split("\\u00").skip(1));
    unpaired
        .filter_map(|rest| u8::from_str_radix(rest.get(..2)?, 16).ok())
        .any(|code| is_never_escaped(code.into()))
}

/// True if a count has no readable `text`, or is a timestamp in a coarser unit than its type's: that lands in 1970.
fn is_unlikely(text: Option<String>, count: i64) -> bool {
    text.is_none_or(|it| count != 0 && it.starts_with("1970-01-") && it.contains('T'))
}

fn may_be_typed(text: &str) -> bool {
    let text = text.trim_matches(['\r', '\n', '\t']);
    !text.contains(char::is_control) && text.contains(is_never_escaped)
}

/// True for a text like `9.99`. One in two million amounts of four bytes spells such a text, and no smaller one.
fn is_amount(text: &str) -> bool {
    let is_digits = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    let parts = text.strip_prefix('-').unwrap_or(text).split_once('.');
    text.len() >= 4
        && parts.is_some_and(|(whole, fraction)| is_digits(whole) && is_digits(fraction))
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
