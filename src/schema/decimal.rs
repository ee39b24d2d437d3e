//! Decimals between text and their stored form: an unscaled value in two's complement, and a scale.

use std::collections::BTreeSet;
use std::fmt;

use num_bigint::{BigInt, Sign};

use crate::document::Document;

/// The most digits, before or behind the point. Conversions take quadratic time.
pub(crate) const MAX_DIGITS: usize = 1_000;
/// Up to here a JSON number keeps its digits when it is parsed.
const EXACT_DIGITS: usize = 15;

/// `unscaled` times ten to the power of minus `scale`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Decimal {
    unscaled: BigInt,
    scale: i32,
}

impl Decimal {
    /// None if there are no bytes, or too many digits.
    pub fn stored(bytes: &[u8], scale: i32) -> Option<Decimal> {
        let is_small = bytes.len() <= MAX_DIGITS / 2 && scale.unsigned_abs() as usize <= MAX_DIGITS;
        (is_small && !bytes.is_empty())
            .then(|| Decimal { unscaled: BigInt::from_signed_bytes_be(bytes), scale })
    }

    /// Reads `19.99`, `-.5` or `1e3`.
    pub fn parse(text: &str) -> Option<Decimal> {
        let (digits, exponent) = match text.split_once(['e', 'E']) {
            Some((digits, exponent)) => (digits, exponent.parse::<i16>().ok()?),
            None => (text, 0),
        };
        let unsigned = digits.strip_prefix(['-', '+']).unwrap_or(digits);
        let (whole, fraction) = unsigned.split_once('.').unwrap_or((unsigned, ""));
        let all = format!("{whole}{fraction}");
        if all.len() > MAX_DIGITS || !all.bytes().all(|byte| byte.is_ascii_digit()) {
            return None;
        }
        let magnitude: BigInt = all.parse().ok()?;
        let scale = i32::try_from(fraction.len()).ok()? - i32::from(exponent);
        let unscaled = if digits.starts_with('-') { -magnitude } else { magnitude };
        (scale.unsigned_abs() as usize <= MAX_DIGITS).then_some(Decimal { unscaled, scale })
    }

    /// Reads a text or a number of JSON.
    pub fn typed(value: &Document, rounded: &Rounded) -> Result<Decimal, String> {
        let decimal = match value {
            Document::Text(text) => Decimal::parse(text),
            Document::Number(number) if rounded.has(number) => {
                return Err(format!("put a number of more than {EXACT_DIGITS} digits in quotes"));
            }
            Document::Number(number) => Decimal::parse(&number.to_string()),
            _ => None,
        };
        decimal.ok_or_else(|| "a decimal is written like \"19.99\"".to_owned())
    }

    /// The same amount with another scale, unless that would round it.
    pub fn with_scale(&self, scale: i32) -> Result<Decimal, String> {
        let factor = BigInt::from(10).pow(self.scale.abs_diff(scale));
        let unscaled = match scale >= self.scale {
            true => &self.unscaled * factor,
            false if (&self.unscaled % &factor).sign() == Sign::NoSign => &self.unscaled / factor,
            false => return Err(format!("{self} has more than {scale} digits after the point")),
        };
        Ok(Decimal { unscaled, scale })
    }

    pub fn scale(&self) -> i32 {
        self.scale
    }

    /// The number of its digits.
    pub fn precision(&self) -> usize {
        self.unscaled.magnitude().to_string().len()
    }

    /// The unscaled value, in as few bytes as it needs.
    pub fn bytes(&self) -> Vec<u8> {
        self.unscaled.to_signed_bytes_be()
    }
}

impl fmt::Display for Decimal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let places = self.scale.unsigned_abs() as usize;
        if self.scale <= 0 {
            let exponent = if places > 0 { format!("E+{places}") } else { String::new() };
            return write!(f, "{}{exponent}", self.unscaled);
        }
        let sign = if self.unscaled.sign() == Sign::Minus { "-" } else { "" };
        let digits = format!("{:0>1$}", self.unscaled.magnitude().to_string(), places + 1);
        let (whole, fraction) = digits.split_at(digits.len() - places);
        write!(f, "{sign}{whole}.{fraction}")
    }
}

/// The numbers of a JSON text that may have lost digits when it was parsed.
#[derive(Debug, Default)]
pub(crate) struct Rounded(BTreeSet<u64>);

impl Rounded {
    pub fn of(json: &str) -> Rounded {
        let is_long = |literal: &&str| {
            let mantissa = literal.split(['e', 'E']).next().unwrap_or_default();
            let digits = mantissa.trim_matches(['0', '.', '-']).bytes();
            let is_too_small = literal.parse() == Ok(0.0);
            digits.filter(u8::is_ascii_digit).count() > if is_too_small { 0 } else { EXACT_DIGITS }
        };
        let literals = json.split(|c| !matches!(c, '0'..='9' | '.' | '-' | '+' | 'e' | 'E'));
        Rounded(
            literals.filter(is_long).filter_map(|it| it.parse().map(f64::to_bits).ok()).collect(),
        )
    }

    fn has(&self, number: &serde_json::Number) -> bool {
        number.is_f64() && number.as_f64().is_some_and(|float| self.0.contains(&float.to_bits()))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn typed_decimal_keeps_its_digits_or_is_refused() {
        for (json, expected) in [
            (r#""19.99""#, Some("19.99")),
            ("19.99", Some("19.99")),
            (r#""-.5""#, Some("-0.5")),
            ("1e3", Some("1000.0")),
            (r#""12E+3""#, Some("12E+3")),
            ("18446744073709551615", Some("18446744073709551615")),
            (r#""1.0000000000000000001""#, Some("1.0000000000000000001")),
            ("1.0000000000000000001", None),
            ("1e-400", None),
            ("123456789012345678901234567890", None),
            (r#""19,99""#, None),
            (r#""1_000""#, None),
            (r#""--1""#, None),
            (r#""""#, None),
            (r#"".""#, None),
            (r#""1e9999""#, None),
            ("true", None),
        ] {
            let typed = Decimal::typed(&Document::parse(json).unwrap(), &Rounded::of(json));
            assert_eq!(typed.ok().map(|it| it.to_string()).as_deref(), expected, "{json}");
        }
    }

    proptest! {
        #[test]
        fn stored_decimal_survives_its_text(unscaled: i128, scale in -40..40) {
            let stored = Decimal::stored(&unscaled.to_be_bytes(), scale).unwrap();
            prop_assert_eq!(Decimal::parse(&stored.to_string()), Some(stored));
        }
    }
}
