//! Converts bytes to text, by the names of the deserializers that come with Kafka.

use std::borrow::Cow;
use std::fmt::{Debug, LowerExp};

use anyhow::bail;

/// The Java package of Kafka's deserializers.
const PACKAGE: &str = "org.apache.kafka.common.serialization.";

/// The type of a key, a value or a header.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Deserializer {
    /// Any bytes, printed unchanged.
    Raw,
    Text(Encoding),
    /// One byte: 1 or 0.
    Boolean,
    /// Two bytes.
    Short,
    /// Four bytes.
    Integer,
    /// Eight bytes.
    Long,
    /// Four bytes.
    Float,
    /// Eight bytes.
    Double,
    /// The text of a UUID.
    Uuid,
    /// Any bytes; all but plain characters are printed as `\x0A`.
    Escaped,
    /// Null only: any bytes are an error.
    Void,
}

/// The classes by name. Java prints an array or a buffer as its address, which is useless, so these
/// are printed as raw bytes.
const CLASSES: [(&str, Deserializer); 12] = [
    ("StringDeserializer", Deserializer::Text(Encoding::Utf8)),
    ("LongDeserializer", Deserializer::Long),
    ("IntegerDeserializer", Deserializer::Integer),
    ("ShortDeserializer", Deserializer::Short),
    ("DoubleDeserializer", Deserializer::Double),
    ("FloatDeserializer", Deserializer::Float),
    ("BooleanDeserializer", Deserializer::Boolean),
    ("UUIDDeserializer", Deserializer::Uuid),
    ("BytesDeserializer", Deserializer::Escaped),
    ("ByteArrayDeserializer", Deserializer::Raw),
    ("ByteBufferDeserializer", Deserializer::Raw),
    ("VoidDeserializer", Deserializer::Void),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Encoding {
    Utf8,
    Latin1,
    Utf16Le,
    Utf16Be,
}

impl Encoding {
    fn named(name: &str) -> anyhow::Result<Self> {
        match name.trim().to_ascii_uppercase().as_str() {
            "UTF-8" | "UTF8" | "US-ASCII" | "ASCII" => Ok(Self::Utf8),
            "ISO-8859-1" | "ISO8859_1" | "LATIN1" => Ok(Self::Latin1),
            "UTF-16LE" => Ok(Self::Utf16Le),
            "UTF-16" | "UTF-16BE" => Ok(Self::Utf16Be),
            _ => bail!("'{name}' is not an encoding: UTF-8, ISO-8859-1, UTF-16BE or UTF-16LE"),
        }
    }

    fn read(self, bytes: &[u8]) -> Cow<'_, [u8]> {
        let wide = |unit: fn([u8; 2]) -> u16| {
            let units: Vec<u16> = bytes.as_chunks().0.iter().map(|pair| unit(*pair)).collect();
            Cow::Owned(String::from_utf16_lossy(&units).into_bytes())
        };
        match self {
            Self::Utf8 => match String::from_utf8_lossy(bytes) {
                Cow::Borrowed(text) => Cow::Borrowed(text.as_bytes()),
                Cow::Owned(text) => Cow::Owned(text.into_bytes()),
            },
            Self::Latin1 => {
                Cow::Owned(bytes.iter().copied().map(char::from).collect::<String>().into_bytes())
            }
            Self::Utf16Le => wide(u16::from_le_bytes),
            Self::Utf16Be => wide(u16::from_be_bytes),
        }
    }
}

impl Deserializer {
    /// Finds a deserializer by its class name, with or without the package. `encoding` applies to
    /// text only.
    pub(super) fn named(class: &str, encoding: Option<&str>) -> anyhow::Result<Self> {
        let class = class.trim();
        let name = class.strip_prefix(PACKAGE).unwrap_or(class);
        let Some((_, found)) = CLASSES.iter().find(|(known, _)| *known == name) else {
            let known: Vec<&str> = CLASSES.iter().map(|(name, _)| *name).collect();
            bail!(
                "{class} is a class for the JVM, which cannot be loaded here; there are {}",
                known.join(", ")
            );
        };
        match (found, encoding) {
            (Self::Text(_), Some(encoding)) => Ok(Self::Text(Encoding::named(encoding)?)),
            _ => Ok(*found),
        }
    }

    /// Returns the text to print for `bytes`, or an error if they are invalid for this type.
    pub(super) fn read(self, bytes: &[u8]) -> Result<Cow<'_, [u8]>, String> {
        let text = match self {
            Self::Raw => return Ok(Cow::Borrowed(bytes)),
            Self::Text(encoding) => return Ok(encoding.read(bytes)),
            Self::Short => i16::from_be_bytes(self.exactly(bytes)?).to_string(),
            Self::Integer => i32::from_be_bytes(self.exactly(bytes)?).to_string(),
            Self::Long => i64::from_be_bytes(self.exactly(bytes)?).to_string(),
            Self::Float => java_number(f32::from_be_bytes(self.exactly(bytes)?)),
            Self::Double => java_number(f64::from_be_bytes(self.exactly(bytes)?)),
            Self::Boolean => match self.exactly(bytes)? {
                [0] => "false".to_owned(),
                [1] => "true".to_owned(),
                [other] => return Err(format!("Unexpected byte received by {self}: {other}")),
            },
            Self::Uuid => {
                let text = str::from_utf8(bytes).unwrap_or_default();
                let id = uuid::Uuid::try_parse(text);
                id.map_err(|_| format!("Error parsing data into UUID by {self}"))?.to_string()
            }
            Self::Escaped => escaped(bytes),
            Self::Void => return Err(format!("Data should be null for a {self}")),
        };
        Ok(Cow::Owned(text.into_bytes()))
    }

    fn exactly<const N: usize>(self, bytes: &[u8]) -> Result<[u8; N], String> {
        let length = bytes.len();
        let exact = <[u8; N]>::try_from(bytes);
        exact.map_err(|_| format!("Size of data received by {self} is not {N}, but {length}"))
    }
}

impl std::fmt::Display for Deserializer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let found = CLASSES.iter().find(|(_, known)| known == self);
        f.write_str(found.map_or("StringDeserializer", |(name, _)| name))
    }
}

/// Formats a number as Java does: `1.0`, `1.0E10`, `1.5E-7`.
fn java_number(value: impl Debug + LowerExp) -> String {
    let shortest = format!("{value:e}");
    // Java writes at least two digits, and picks the closest ones.
    let digits = if shortest.contains('.') { shortest } else { format!("{value:.1e}") };
    match digits.split_once('e') {
        None if digits.starts_with("NaN") => digits,
        None => digits.replace("inf", "Infinity"),
        Some((_, exponent)) if (-3..7).contains(&exponent.parse().unwrap_or(0)) => {
            format!("{value:?}")
        }
        Some((mantissa, exponent)) => format!("{mantissa}E{exponent}"),
    }
}

fn escaped(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for &byte in bytes {
        match byte {
            b'\\' | ..b' ' | 0x7f.. => text += &format!("\\x{byte:02X}"),
            plain => text.push(char::from(plain)),
        }
    }
    text
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    fn read(class: &str, bytes: &[u8]) -> Result<String, String> {
        let found = Deserializer::named(class, None).unwrap().read(bytes)?;
        Ok(String::from_utf8(found.into_owned()).unwrap())
    }

    #[test]
    fn deserializers_print_values_as_java_does() {
        let id = "123E4567-e89b-12d3-a456-426614174000";
        for (class, bytes, text) in [
            ("String", &b"K\xc3\xb6ln"[..], "Köln"),
            ("String", b"K\xf6ln", "K\u{fffd}ln"),
            ("Long", &42_i64.to_be_bytes(), "42"),
            ("Long", &[255; 8], "-1"),
            ("Integer", &i32::MIN.to_be_bytes(), "-2147483648"),
            ("Short", &[1, 0], "256"),
            ("Boolean", &[1], "true"),
            ("Boolean", &[0], "false"),
            ("UUID", id.as_bytes(), &id.to_lowercase()),
            ("Bytes", b"a\0\\\n\xff~", "a\\x00\\x5C\\x0A\\xFF~"),
            ("ByteArray", b"as it is\\", "as it is\\"),
            ("ByteBuffer", b"as it is", "as it is"),
        ] {
            assert_eq!(read(&format!("{class}Deserializer"), bytes).unwrap(), text, "{class}");
        }
    }

    #[test]
    fn doubles_and_floats_are_formatted_as_in_java() {
        for (value, text) in [
            (0.0, "0.0"),
            (-0.0, "-0.0"),
            (1.0, "1.0"),
            (-2.5, "-2.5"),
            (0.001, "0.001"),
            (0.000_999, "9.99E-4"),
            (1_234_567.0, "1234567.0"),
            (1e7, "1.0E7"),
            (12_345_678.9, "1.23456789E7"),
            (1.5e-7, "1.5E-7"),
            (f64::MAX, "1.7976931348623157E308"),
            (5e-324, "4.9E-324"),
            (f64::INFINITY, "Infinity"),
            (f64::NEG_INFINITY, "-Infinity"),
            (f64::NAN, "NaN"),
        ] {
            assert_eq!(read("DoubleDeserializer", &value.to_be_bytes()).unwrap(), text);
        }
        let least = f32::MIN_POSITIVE;
        for (value, text) in [(0.1_f32, "0.1"), (3.0e10, "3.0E10"), (least, "1.1754944E-38")] {
            assert_eq!(read("FloatDeserializer", &value.to_be_bytes()).unwrap(), text);
        }
    }

    #[test]
    fn invalid_bytes_give_kafkas_deserializer_errors() {
        for (class, bytes, says) in [
            ("Long", &b"abc"[..], "Size of data received by LongDeserializer is not 8, but 3"),
            ("Double", b"", "Size of data received by DoubleDeserializer is not 8, but 0"),
            ("Boolean", &[7], "Unexpected byte received by BooleanDeserializer: 7"),
            ("UUID", b"\xff", "Error parsing data into UUID by UUIDDeserializer"),
            ("Void", b"", "Data should be null for a VoidDeserializer"),
        ] {
            assert_eq!(read(&format!("{PACKAGE}{class}Deserializer"), bytes).unwrap_err(), says);
        }
    }

    #[test]
    fn string_deserializer_uses_the_configured_encoding() {
        for (encoding, bytes) in [
            ("utf-8", &b"K\xc3\xb6ln"[..]),
            ("ISO-8859-1", b"K\xf6ln"),
            ("UTF-16LE", b"K\0\xf6\0l\0n\0"),
            ("UTF-16", b"\0K\0\xf6\0l\0n"),
        ] {
            let read = Deserializer::named("StringDeserializer", Some(encoding)).unwrap();
            assert_eq!(read.read(bytes).unwrap(), "Köln".as_bytes(), "{encoding}");
        }
        assert!(Deserializer::named("StringDeserializer", Some("EBCDIC")).is_err());
    }

    #[test]
    fn unknown_deserializer_error_lists_the_known_ones() {
        for class in
            ["io.confluent.kafka.serializers.KafkaAvroDeserializer", "com.x.LongDeserializer"]
        {
            let error = Deserializer::named(class, None).unwrap_err().to_string();
            assert!(error.contains(class) && error.contains("there are String"), "{error}");
        }
    }
}
