//! Texts and numbers in JSON that stand for times, numbers, bytes and names.

use base64::Engine;
use base64::alphabet::STANDARD;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use prost_reflect::prost_types::{Duration, Timestamp};

use super::Fault;
use crate::document::Document;

/// The first and the last second that a timestamp can have: years 1 to 9999.
const SECONDS: std::ops::RangeInclusive<i64> = -62_135_596_800..=253_402_300_799;
/// Ten thousand years.
const LONGEST: u64 = 315_576_000_000;

pub(super) fn timestamp(time: Timestamp) -> Result<Timestamp, Fault> {
    match SECONDS.contains(&time.seconds) && (0..1_000_000_000).contains(&time.nanos) {
        true => Ok(time),
        false => Err(Fault::new("the time is not between the years 1 and 9999")),
    }
}

pub(super) fn duration(duration: Duration) -> Result<Duration, Fault> {
    let is_fine = duration.seconds.unsigned_abs() <= LONGEST
        && duration.nanos.unsigned_abs() < 1_000_000_000
        && duration.seconds.signum() * i64::from(duration.nanos.signum()) >= 0;
    match is_fine {
        true => Ok(duration),
        false => Err(Fault::new("the duration is longer than ten thousand years, or no duration")),
    }
}

/// `user_name` as `userName`.
pub(in super::super) fn to_camel(name: &str) -> String {
    let mut camel = String::new();
    let mut after_line = false;
    for letter in name.chars() {
        match letter {
            '_' => after_line = true,
            _ if std::mem::take(&mut after_line) => camel.push(letter.to_ascii_uppercase()),
            _ => camel.push(letter),
        }
    }
    camel
}

/// `userName` as `user_name`.
pub(super) fn to_snake(name: &str) -> String {
    let mut snake = String::new();
    for letter in name.chars() {
        if letter.is_ascii_uppercase() {
            snake.push('_');
        }
        snake.push(letter.to_ascii_lowercase());
    }
    snake
}

/// A whole number, also as a text or with an exponent.
pub(super) fn integer(value: &Document, low: i128, high: i128) -> Result<i128, Fault> {
    let text = match value {
        Document::Number(number) => number.to_string(),
        Document::Text(text) => text.clone(),
        other => return Err(unfit(other, "a whole number")),
    };
    let whole = text.parse().ok().or_else(|| {
        let number: f64 = text.parse().ok()?;
        (number.fract() == 0.0 && number.abs() < 1e30).then_some(number as i128)
    });
    let whole = whole.ok_or_else(|| unfit(value, "a whole number"))?;
    match (low..=high).contains(&whole) {
        true => Ok(whole),
        false => Err(Fault::new(format!("{whole} is not between {low} and {high}"))),
    }
}

pub(super) fn float(value: &Document) -> Result<f64, Fault> {
    let text = match value {
        Document::Number(number) => number.to_string(),
        Document::Text(text) => text.clone(),
        other => return Err(unfit(other, "a number")),
    };
    match &text[..] {
        "NaN" => Ok(f64::NAN),
        "Infinity" => Ok(f64::INFINITY),
        "-Infinity" => Ok(f64::NEG_INFINITY),
        _ => {
            let number = text.parse().ok().filter(|number: &f64| number.is_finite());
            number.ok_or_else(|| unfit(value, "a number"))
        }
    }
}

/// Bytes in base64, of either alphabet, with or without padding.
pub(super) fn bytes(value: &Document) -> Result<Vec<u8>, Fault> {
    let text = value.as_str().ok_or_else(|| unfit(value, "a text in base64"))?;
    let padding = DecodePaddingMode::Indifferent;
    let config = GeneralPurposeConfig::new().with_decode_padding_mode(padding);
    let bytes =
        GeneralPurpose::new(&STANDARD, config).decode(text.replace('-', "+").replace('_', "/"));
    bytes.map_err(|error| Fault::new(format!("its text is no base64: {error}")))
}

pub(super) fn unfit(value: &Document, wanted: &str) -> Fault {
    let found = match value {
        Document::Null => "null".to_owned(),
        Document::Bool(value) => value.to_string(),
        Document::Number(value) => value.to_string(),
        Document::Text(_) => "a text".to_owned(),
        Document::List(_) => "a list".to_owned(),
        Document::Object(_) => "an object".to_owned(),
    };
    Fault::new(format!("it has to be {wanted}, and is {found}"))
}
