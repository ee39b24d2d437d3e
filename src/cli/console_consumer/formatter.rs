//! Prints records like the formatters of Kafka's console consumer.

use std::borrow::Cow;
use std::io::{self, Write};

use anyhow::bail;

use crate::console_consumer::deserializer::Deserializer;
use crate::dump_log::offsets::{self, StoredKind};
use crate::dump_log::{share_state, transactions};
use ottla_client::consumed::{ConsumedRecord, TimestampKind};
use ottla_client::properties::Properties;
use ottla_types::text::printable;

#[derive(Debug, Clone)]
pub(super) enum Formatter {
    /// The selected fields.
    Fields(Fields),
    /// The selected fields, and also a line with key and value on stderr.
    Logging(Fields),
    /// Nothing: records are only counted.
    Nothing,
    /// A record of `__consumer_offsets` as JSON, if it is of this kind.
    Stored(StoredKind),
    /// The records of `__transaction_state`.
    Transactions,
    /// The records of `__share_group_state`.
    ShareState,
}

/// The reason why a record was not printed.
#[derive(Debug, thiserror::Error)]
pub(super) enum PrintError {
    /// The output cannot be written to.
    #[error(transparent)]
    Output(#[from] io::Error),
    /// The record is invalid.
    #[error("{0}")]
    Record(String),
}

/// The formatters' class names in Kafka; their packages differ between its versions.
const CLASSES: [&str; 7] = [
    "DefaultMessageFormatter",
    "LoggingMessageFormatter",
    "NoOpMessageFormatter",
    "OffsetsMessageFormatter",
    "GroupMetadataMessageFormatter",
    "TransactionLogMessageFormatter",
    "ShareGroupStateMessageFormatter",
];
const PACKAGES: [&str; 5] = [
    "",
    "kafka.tools.",
    "org.apache.kafka.tools.consumer.",
    "org.apache.kafka.tools.consumer.group.share.",
    "kafka.coordinator.group.GroupMetadataManager$",
];

/// The fields to print, and their format.
#[derive(Debug, Clone)]
pub(super) struct Fields {
    print_timestamp: bool,
    print_partition: bool,
    print_offset: bool,
    print_delivery: bool,
    print_epoch: bool,
    print_headers: bool,
    print_key: bool,
    print_value: bool,
    key_separator: String,
    line_separator: String,
    headers_separator: String,
    null_literal: String,
    key: Deserializer,
    value: Deserializer,
    headers: Deserializer,
}

/// The properties that formatters accept.
const KNOWN: [&str; 16] = [
    "print.transaction",
    "print.timestamp",
    "print.partition",
    "print.offset",
    "print.delivery",
    "print.epoch",
    "print.headers",
    "print.key",
    "print.value",
    "key.separator",
    "line.separator",
    "headers.separator",
    "null.literal",
    "key.deserializer",
    "value.deserializer",
    "headers.deserializer",
];

impl Formatter {
    /// Creates the formatter of that class. Also returns the properties that it does not know.
    pub(super) fn new(
        class: Option<&str>,
        properties: &Properties,
    ) -> anyhow::Result<(Self, Vec<String>)> {
        let class = class.unwrap_or(CLASSES[0]).trim();
        let name = CLASSES.iter().find(|name| {
            PACKAGES.iter().any(|package| class.strip_prefix(package) == Some(**name))
        });
        let formatter = match name.copied() {
            Some("DefaultMessageFormatter") => Self::Fields(Fields::new(properties)?),
            Some("LoggingMessageFormatter") => Self::Logging(Fields::new(properties)?),
            Some("NoOpMessageFormatter") => Self::Nothing,
            Some("OffsetsMessageFormatter") => Self::Stored(StoredKind::Offsets),
            Some("GroupMetadataMessageFormatter") => Self::Stored(StoredKind::Groups),
            Some("TransactionLogMessageFormatter") => Self::Transactions,
            Some("ShareGroupStateMessageFormatter") => Self::ShareState,
            _ => bail!(
                "{class} is a class for the JVM, which cannot be loaded here; there are {}",
                CLASSES.join(", ")
            ),
        };
        let unknown =
            properties.keys().filter(|key| !KNOWN.contains(key) && !is_of_deserializer(key));
        Ok((formatter, unknown.map(str::to_owned).collect()))
    }

    /// True if it prints keys and values as they are: then those with schemas are decoded first.
    pub(super) fn decodes(&self) -> bool {
        match self {
            Self::Fields(fields) | Self::Logging(fields) => {
                [fields.key, fields.value].contains(&Deserializer::Raw)
            }
            Self::Nothing | Self::Stored(_) | Self::Transactions | Self::ShareState => false,
        }
    }

    /// Prints one record. Some formatters print nothing. Only a share group counts deliveries.
    pub(super) fn print(
        &self,
        out: &mut impl Write,
        record: &ConsumedRecord,
        delivery_count: Option<i16>,
    ) -> Result<(), PrintError> {
        match self {
            Self::Fields(fields) => fields.print(out, record, delivery_count),
            Self::Logging(fields) => {
                fields.print(out, record, delivery_count)?;
                eprintln!("INFO {}", logged(record));
                Ok(())
            }
            Self::Nothing => Ok(()),
            Self::Stored(kind) => {
                let (key, value) = (record.key.clone(), record.value.clone());
                match offsets::message(*kind, key, value).map_err(PrintError::Record)? {
                    Some(json) => Ok(writeln!(out, "{json}")?),
                    None => Ok(()),
                }
            }
            Self::Transactions | Self::ShareState => {
                let (key, value) = (record.key.clone(), record.value.clone());
                let message = match self {
                    Self::ShareState => share_state::message(key, value),
                    _ => transactions::message(key, value),
                };
                match message.map_err(PrintError::Record)? {
                    Some(json) => Ok(writeln!(out, "{json}")?),
                    None => Ok(()),
                }
            }
        }
    }
}

/// True if `key` is a setting of a deserializer, such as `key.deserializer.encoding`.
fn is_of_deserializer(key: &str) -> bool {
    ["key", "value", "headers"]
        .iter()
        .any(|field| key.strip_prefix(field).is_some_and(|rest| rest.starts_with(".deserializer.")))
}

/// Formats a record as a single line, even if its key or value has line breaks.
fn logged(record: &ConsumedRecord) -> String {
    let text = |bytes: &Option<bytes::Bytes>| match bytes {
        Some(bytes) => printable(&String::from_utf8_lossy(bytes)).into_owned(),
        None => "null".to_owned(),
    };
    let (key, value) = (text(&record.key), text(&record.value));
    format!("{}, key:{key}, value:{value}", timestamp(record))
}

fn timestamp(record: &ConsumedRecord) -> String {
    match record.timestamp_kind {
        _ if record.timestamp.0 < 0 => "NO_TIMESTAMP".to_owned(),
        TimestampKind::CreateTime => format!("CreateTime:{}", record.timestamp),
        TimestampKind::LogAppendTime => format!("LogAppendTime:{}", record.timestamp),
    }
}

impl Fields {
    fn new(properties: &Properties) -> anyhow::Result<Self> {
        let text = |key: &str, default: &str| properties.get(key).unwrap_or(default).to_owned();
        let deserializer = |field: &str| match properties.get(&format!("{field}.deserializer")) {
            None => Ok(Deserializer::Raw),
            Some(class) => {
                let prefix = format!("{field}.deserializer.");
                let is_encoding =
                    |key: &&str| key.starts_with(&prefix) && key.ends_with("encoding");
                let encoding = properties.keys().find(is_encoding);
                Deserializer::named(class, encoding.and_then(|key| properties.get(key)))
            }
        };
        Ok(Self {
            print_timestamp: properties.is_true("print.timestamp", false),
            print_partition: properties.is_true("print.partition", false),
            print_offset: properties.is_true("print.offset", false),
            print_delivery: properties.is_true("print.delivery", false),
            print_epoch: properties.is_true("print.epoch", false),
            print_headers: properties.is_true("print.headers", false),
            print_key: properties.is_true("print.key", false),
            print_value: properties.is_true("print.value", true),
            key_separator: text("key.separator", "\t"),
            line_separator: text("line.separator", "\n"),
            headers_separator: text("headers.separator", ","),
            null_literal: text("null.literal", "null"),
            key: deserializer("key")?,
            value: deserializer("value")?,
            headers: deserializer("headers")?,
        })
    }

    /// Prints the selected columns, in Kafka's order. Prints nothing at all of a record that cannot
    /// be read, rather than half a line.
    fn print(
        &self,
        out: &mut impl Write,
        record: &ConsumedRecord,
        delivery_count: Option<i16>,
    ) -> Result<(), PrintError> {
        let headers = if self.print_headers { Some(self.headers(record)?) } else { None };
        let field = |is_printed: bool, how, bytes, what| match is_printed {
            true => self.read(how, bytes, what).map(Some),
            false => Ok(None),
        };
        let key = field(self.print_key, self.key, record.key.as_deref(), "key")?;
        let value = field(self.print_value, self.value, record.value.as_deref(), "value")?;
        let mut columns = Columns { out, separator: &self.key_separator, is_first: true };
        if self.print_timestamp {
            write!(columns.next()?, "{}", timestamp(record))?;
        }
        if self.print_partition {
            write!(columns.next()?, "Partition:{}", record.partition)?;
        }
        if self.print_offset {
            write!(columns.next()?, "Offset:{}", record.offset)?;
        }
        if self.print_delivery {
            let count = delivery_count.map_or_else(|| "NOT_PRESENT".into(), |it| it.to_string());
            write!(columns.next()?, "Delivery:{count}")?;
        }
        if self.print_epoch {
            write!(columns.next()?, "Epoch:{}", record.leader_epoch)?;
        }
        if let Some(headers) = headers {
            columns.next()?.write_all(&headers)?;
        }
        for field in [key, value].into_iter().flatten() {
            columns.next()?.write_all(&field)?;
        }
        if !columns.is_first {
            columns.out.write_all(self.line_separator.as_bytes())?;
        }
        Ok(())
    }

    fn headers(&self, record: &ConsumedRecord) -> Result<Vec<u8>, PrintError> {
        let mut text = Vec::new();
        for (index, header) in record.headers.iter().enumerate() {
            if index > 0 {
                text.extend_from_slice(self.headers_separator.as_bytes());
            }
            text.extend_from_slice(header.name().as_bytes());
            text.push(b':');
            text.extend_from_slice(&self.read(self.headers, header.value.as_deref(), "header")?);
        }
        if record.headers.is_empty() {
            text.extend_from_slice(b"NO_HEADERS");
        }
        Ok(text)
    }

    fn read<'a>(
        &'a self,
        how: Deserializer,
        bytes: Option<&'a [u8]>,
        what: &str,
    ) -> Result<Cow<'a, [u8]>, PrintError> {
        match bytes {
            None => Ok(Cow::Borrowed(self.null_literal.as_bytes())),
            Some(bytes) => {
                how.read(bytes).map_err(|why| PrintError::Record(format!("its {what}: {why}")))
            }
        }
    }
}

/// Writes the separator between columns, and only there.
struct Columns<'a, W> {
    out: &'a mut W,
    separator: &'a str,
    is_first: bool,
}

impl<W: Write> Columns<'_, W> {
    fn next(&mut self) -> io::Result<&mut W> {
        if !self.is_first {
            self.out.write_all(self.separator.as_bytes())?;
        }
        self.is_first = false;
        Ok(self.out)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use bytes::Bytes;

    use super::*;
    use ottla_record::Header;
    use ottla_types::{LeaderEpoch, Offset, PartitionId, TimestampMs, TopicName};

    fn record() -> ConsumedRecord {
        ConsumedRecord {
            topic: TopicName::from("orders"),
            partition: PartitionId(2),
            offset: Offset(41),
            leader_epoch: LeaderEpoch(3),
            timestamp: TimestampMs(1_700_000_000_000),
            timestamp_kind: TimestampKind::CreateTime,
            key: Some(Bytes::from_static(b"k")),
            value: Some(Bytes::from_static(b"v")),
            headers: vec![
                Header { key: "a".into(), value: Some("1".into()) },
                Header { key: Bytes::from_static(b"\xf6"), value: None },
            ],
        }
    }

    fn printed(properties: &[&str], record: &ConsumedRecord) -> String {
        let pairs: Vec<String> = properties.iter().map(|pair| (*pair).to_owned()).collect();
        let properties = Properties::from_pairs(&pairs).unwrap();
        let (formatter, unknown) = Formatter::new(None, &properties).unwrap();
        assert_eq!(unknown, [""; 0]);
        let mut out = Vec::new();
        formatter.print(&mut out, record, None).unwrap();
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn default_formatter_output_matches_kafka() {
        let all = [
            "print.timestamp=true",
            "print.partition=true",
            "print.offset=true",
            "print.headers=true",
            "print.key=true",
        ];
        for (properties, text) in [
            (&[][..], "v\n"),
            (&["print.key=true"], "k\tv\n"),
            (&["print.key=true", "key.separator=:"], "k:v\n"),
            (&["print.key=true", "print.value=false"], "k\n"),
            (&["print.value=false"], ""),
            (&["line.separator=;"], "v;"),
            (&["print.headers=true", "headers.separator=|"], "a:1|\u{fffd}:null\tv\n"),
            (&["print.epoch=true"], "Epoch:3\tv\n"),
            (&all, "CreateTime:1700000000000\tPartition:2\tOffset:41\ta:1,\u{fffd}:null\tk\tv\n"),
        ] {
            assert_eq!(printed(properties, &record()), text, "{properties:?}");
        }
    }

    #[test]
    fn missing_timestamp_headers_key_and_value_print_placeholders() {
        let bare = ConsumedRecord {
            key: None,
            value: None,
            headers: Vec::new(),
            timestamp: TimestampMs::NONE,
            ..record()
        };
        let properties =
            ["print.key=true", "print.headers=true", "print.timestamp=true", "null.literal=NIL"];
        assert_eq!(printed(&properties, &bare), "NO_TIMESTAMP\tNO_HEADERS\tNIL\tNIL\n");
        let appended = ConsumedRecord { timestamp_kind: TimestampKind::LogAppendTime, ..record() };
        let text = printed(&["print.timestamp=true"], &appended);
        assert_eq!(text, "LogAppendTime:1700000000000\tv\n");
    }

    #[test]
    fn deserializer_properties_of_the_streams_quickstart_work() {
        const PACKAGE: &str = "org.apache.kafka.common.serialization";
        let counted = ConsumedRecord {
            value: Some(Bytes::copy_from_slice(&3_i64.to_be_bytes())),
            ..record()
        };
        let key = format!("key.deserializer={PACKAGE}.StringDeserializer");
        let value = format!("value.deserializer={PACKAGE}.LongDeserializer");
        let properties = ["print.key=true", "print.value=true", &key, &value];
        assert_eq!(printed(&properties, &counted), "k\t3\n");
        let tombstone = ConsumedRecord { value: None, ..record() };
        assert_eq!(printed(&properties, &tombstone), "k\tnull\n");
        let latin = ["headers.deserializer=StringDeserializer", "print.headers=true"];
        assert_eq!(printed(&latin, &counted)[..4], *"a:1,");
    }

    #[test]
    fn deserializer_error_prints_no_partial_line() {
        let properties =
            ["print.key=true", "value.deserializer=LongDeserializer"].map(str::to_owned);
        let properties = Properties::from_pairs(&properties).unwrap();
        let (formatter, _) = Formatter::new(None, &properties).unwrap();
        let mut out = Vec::new();
        let error = formatter.print(&mut out, &record(), None).unwrap_err().to_string();
        assert_eq!(error, "its value: Size of data received by LongDeserializer is not 8, but 1");
        assert_eq!(out, b"");
    }

    #[test]
    fn formatters_are_found_by_kafka_class_names() {
        let none = Properties::default();
        for (class, text) in [
            ("org.apache.kafka.tools.consumer.DefaultMessageFormatter", "v\n"),
            ("kafka.tools.LoggingMessageFormatter", "v\n"),
            ("NoOpMessageFormatter", ""),
        ] {
            let mut out = Vec::new();
            let (formatter, _) = Formatter::new(Some(class), &none).unwrap();
            formatter.print(&mut out, &record(), None).unwrap();
            assert_eq!(out, text.as_bytes(), "{class}");
        }
        for class in ["com.example.DefaultMessageFormatter", "ShareGroupMessageFormatter"] {
            let error = Formatter::new(Some(class), &none).unwrap_err().to_string();
            assert!(error.contains("there are DefaultMessageFormatter"), "{error}");
        }
    }

    #[test]
    fn logging_formatter_replaces_control_characters() {
        let odd = ConsumedRecord { value: Some(Bytes::from_static(b"a\n\x1b[2J")), ..record() };
        let text = "CreateTime:1700000000000, key:k, value:a\u{fffd}\u{fffd}[2J";
        assert_eq!(logged(&odd), text);
    }

    #[test]
    fn consumer_offsets_formatters_print_only_their_record_type() {
        let commit = ConsumedRecord {
            key: Some(Bytes::from_static(b"\0\x01\0\x01g\0\x01t\0\0\0\x02")),
            value: Some(Bytes::from_static(
                b"\0\x03\0\0\0\0\0\0\0\x2a\0\0\0\x05\0\x01m\0\0\0\0\0\0\0\x09",
            )),
            ..record()
        };
        let deleted = ConsumedRecord { value: None, ..commit.clone() };
        let key = r#"{"key":{"data":{"group":"g","partition":2,"topic":"t"},"type":1},"value":"#;
        let value = r#"{"data":{"commitTimestamp":9,"leaderEpoch":5,"metadata":"m","offset":42},"version":3}"#;
        for (class, record, expected) in [
            ("OffsetsMessageFormatter", &commit, format!("{key}{value}}}\n")),
            ("OffsetsMessageFormatter", &deleted, format!("{key}null}}\n")),
            ("GroupMetadataMessageFormatter", &commit, String::new()),
            ("OffsetsMessageFormatter", &record(), String::new()),
        ] {
            let (formatter, _) = Formatter::new(Some(class), &Properties::default()).unwrap();
            let mut out = Vec::new();
            formatter.print(&mut out, record, None).unwrap();
            assert_eq!(String::from_utf8(out).unwrap(), expected, "{class}");
        }
    }
}
