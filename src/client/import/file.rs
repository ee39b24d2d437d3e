//! Reads an export: JSON lines or CSV, also after an editor or a spreadsheet has saved it.

use std::borrow::Cow;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use chrono::DateTime;
use serde::Deserialize;

use ottla_record::Header;
use ottla_types::text;

/// The columns of an export as CSV.
pub const COLUMNS: [&str; 11] = [
    "partition",
    "offset",
    "timestamp",
    "key",
    "key_is",
    "value",
    "value_is",
    "headers",
    "transaction",
    "key_decoded",
    "value_decoded",
];

/// A record of the file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Row {
    pub line: u64,
    pub partition: Option<i32>,
    pub offset: Option<i64>,
    /// An error counts only if the timestamp is kept.
    pub timestamp_ms: Result<Option<i64>, String>,
    pub key: Option<Bytes>,
    pub value: Option<Bytes>,
    pub headers: Vec<Header>,
    /// The readable JSON that the file has beside the key and the value.
    pub decoded: [Option<String>; 2],
    /// True if its transaction was aborted or open.
    pub is_withheld: bool,
}

/// Passes each record to `take`. An error names the line.
pub(super) fn read(file: &[u8], take: impl FnMut(Row) -> Result<(), String>) -> Result<(), String> {
    // The records' own text may have zero bytes, which `text::decode` refuses.
    let is_utf16 = file.iter().take(2).any(|byte| *byte == 0);
    let text = match str::from_utf8(file) {
        Ok(text) if !is_utf16 => Cow::Borrowed(text.trim_start_matches('\u{feff}')),
        _ => Cow::Owned(text::decode(file).map_err(|error| error.to_string())?),
    };
    match text.trim_start().chars().next() {
        None => Err("it is empty".to_owned()),
        Some('{') => json_lines(&text, take),
        Some('[') => Err("line 1: it is one list, and an export has a record on each line: jq -c '.[]' converts it".to_owned()),
        Some(_) => table(&text, take),
    }
}

#[derive(Deserialize)]
#[serde(expecting = "an object with a record's key and value")]
struct Line {
    partition: Option<i32>,
    offset: Option<i64>,
    timestamp_ms: Option<i64>,
    key: Option<Data>,
    /// Required: any other JSON would pass for a tombstone.
    #[serde(deserialize_with = "Option::deserialize")]
    value: Option<Data>,
    #[serde(default)]
    headers: Vec<(String, Option<Data>)>,
    transaction: Option<String>,
}

#[derive(Deserialize)]
#[serde(expecting = "{\"text\": ...}, {\"base64\": ...} or null")]
struct Data {
    text: Option<String>,
    base64: Option<String>,
    truncated_from_bytes: Option<u64>,
    decoded: Option<Decoded>,
}

#[derive(Deserialize)]
struct Decoded {
    json: String,
    readable: Option<String>,
}

/// An import would commit the record, so a doubt is refused.
fn is_withheld(transaction: Option<&str>) -> Result<bool, String> {
    match transaction {
        None => Ok(false),
        Some("aborted" | "uncommitted") => Ok(true),
        Some(_) => Err("it is not known whether its transaction was aborted. It was deleted during the export, or a \
                        broker ran 0.3.0. Export again, or remove `transaction` to import it anyway"
            .to_owned()),
    }
}

fn bytes(data: Option<Data>) -> Result<Option<Bytes>, String> {
    match data {
        None => Ok(None),
        Some(Data { truncated_from_bytes: Some(_), .. }) => {
            Err("it has only the beginning of a record".to_owned())
        }
        Some(Data { text: Some(text), base64: None, .. }) => Ok(Some(text.into())),
        Some(Data { text: None, base64: Some(base64), .. }) => from_base64(&base64).map(Some),
        Some(_) => Err("data is either {\"text\": ...} or {\"base64\": ...}".to_owned()),
    }
}

fn from_base64(text: &str) -> Result<Bytes, String> {
    STANDARD.decode(text).map(Bytes::from).map_err(|error| format!("this is not base64: {error}"))
}

fn headers(given: Vec<(String, Option<Data>)>) -> Result<Vec<Header>, String> {
    given
        .into_iter()
        .map(|(name, value)| Ok(Header { key: name.into(), value: bytes(value)? }))
        .collect()
}

fn json_lines(text: &str, mut take: impl FnMut(Row) -> Result<(), String>) -> Result<(), String> {
    // Each of several files that were joined may begin with a byte-order mark.
    let lines = text.lines().map(|line| line.trim_start_matches('\u{feff}').trim());
    for (number, line) in (1..).zip(lines).filter(|(_, line)| !line.is_empty()) {
        let mut read = || {
            let mut line: Line = serde_json::from_str(line).map_err(|error| {
                let reason = error.to_string().replace(" at line 1 ", " at ");
                format!("{reason}; an export has one record on each line, like {{\"value\": {{\"text\": \"a\"}}}}")
            })?;
            let decoded = [&mut line.key, &mut line.value]
                .map(|data| data.as_mut()?.decoded.take().map(|it| it.readable.unwrap_or(it.json)));
            take(Row {
                decoded,
                line: number,
                partition: line.partition,
                offset: line.offset,
                timestamp_ms: Ok(line.timestamp_ms),
                key: bytes(line.key)?,
                value: bytes(line.value)?,
                headers: headers(line.headers)?,
                is_withheld: is_withheld(line.transaction.as_deref())?,
            })
        };
        read().map_err(|fault| format!("line {number}: {fault}"))?;
    }
    Ok(())
}

fn table(text: &str, mut take: impl FnMut(Row) -> Result<(), String>) -> Result<(), String> {
    let heading = text.trim_start().lines().next().unwrap_or_default();
    let separator = heading.bytes().find(|byte| b",;\t".contains(byte)).unwrap_or(b',');
    let mut reader = csv::ReaderBuilder::new();
    let mut reader =
        reader.delimiter(separator).has_headers(false).flexible(true).from_reader(text.as_bytes());
    let mut names: Option<Vec<String>> = None;
    let (mut number, mut counted) = (1, 0);
    for cells in reader.records() {
        let cells = cells.map_err(|error| error.to_string())?;
        // The library's own count is that of the line end before the record.
        let after = cells.position().map_or(0, |at| at.byte() as usize);
        let start = text.len() - text[after..].trim_start_matches(['\r', '\n']).len();
        number += text[counted..start].matches('\n').count() as u64;
        counted = start;
        let outcome = match &names {
            _ if cells.iter().all(|cell| cell.trim().is_empty()) => Ok(()),
            Some(names) if cells.len() != names.len() => {
                Err(format!("it has {} cells, and the heading has {}", cells.len(), names.len()))
            }
            Some(names) => {
                let cell = |name: &str| names.iter().position(|it| it == name).map(|at| &cells[at]);
                row(number, cell).and_then(&mut take)
            }
            // Excel's line that names the separator.
            None if cells[0].starts_with("sep=") => Ok(()),
            None => check_heading(
                names.insert(cells.iter().map(|name| name.trim().to_lowercase()).collect()),
            ),
        };
        outcome.map_err(|fault| format!("line {number}: {fault}"))?;
    }
    Ok(())
}

/// A misspelt column must not pass for a missing one: without `value_is`, base64 would be taken for text.
fn check_heading(names: &[String]) -> Result<(), String> {
    if !names.iter().any(|name| name == "value") {
        return Err(
            "it is no export: that is JSON lines, or CSV whose heading has the column 'value'"
                .to_owned(),
        );
    }
    match names.iter().find(|name| !name.is_empty() && !COLUMNS.contains(&name.as_str())) {
        Some(name) => Err(format!("an export has no column '{name}', only {}", COLUMNS.join(", "))),
        None => Ok(()),
    }
}

fn row<'a>(line: u64, cell: impl Fn(&str) -> Option<&'a str>) -> Result<Row, String> {
    // The export puts it before what a spreadsheet would convert.
    let text = |name: &str| cell(name).map(|text| text.strip_prefix('\'').unwrap_or(text));
    let given = |name: &str| text(name).map(str::trim).filter(|text| !text.is_empty());
    let data = |name: &str| match (given(&format!("{name}_is")), text(name).unwrap_or_default()) {
        (Some("null"), "") => Ok(None),
        (None, "") if name == "key" => Ok(None),
        (None | Some("text"), text) => Ok(Some(Bytes::from(text.to_owned()))),
        (Some("base64"), text) => from_base64(text).map(Some),
        (Some(kind), _) => {
            Err(format!("{name}_is must be text or base64 for this {name}, not '{kind}'"))
        }
    };
    let unfit = |name: &str, wanted: &str| {
        format!("the {name} '{}' is not {wanted}", given(name).unwrap_or_default())
    };
    let timestamp = given("timestamp")
        .map(|text| DateTime::parse_from_rfc3339(text).map(|at| at.timestamp_millis()));
    let pairs = given("headers").map(serde_json::from_str).transpose();
    Ok(Row {
        line,
        partition: given("partition")
            .map(str::parse)
            .transpose()
            .map_err(|_| unfit("partition", "a number"))?,
        offset: given("offset")
            .map(str::parse)
            .transpose()
            .map_err(|_| unfit("offset", "a number"))?,
        timestamp_ms: timestamp
            .transpose()
            .map_err(|_| unfit("timestamp", "like 2027-01-31T12:00:00.000Z")),
        key: data("key")?,
        value: data("value")?,
        headers: headers(
            pairs.map_err(|error| format!("the headers: {error}"))?.unwrap_or_default(),
        )?,
        decoded: ["key_decoded", "value_decoded"].map(|name| given(name).map(str::to_owned)),
        is_withheld: is_withheld(given("transaction"))?,
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    fn rows(file: &[u8]) -> Result<Vec<Row>, String> {
        let mut rows = Vec::new();
        let take = |row| {
            rows.push(Row { line: 0, ..row });
            Ok(())
        };
        read(file, take).map(|()| rows)
    }

    #[test]
    fn export_reads_the_same_however_it_was_saved() {
        let expected = Row {
            line: 0,
            partition: Some(3),
            offset: Some(42),
            timestamp_ms: Ok(Some(1_000_000_000_123)),
            decoded: [None, None],
            key: Some("=grün".into()),
            value: Some([0xff, 0][..].into()),
            headers: vec![Header { key: "a".into(), value: None }],
            is_withheld: false,
        };
        let json = r#"{"partition":3,"offset":42,"timestamp_ms":1000000000123,"key":{"text":"=grün"},"value":{"base64":"/wA="},"headers":[["a",null]],"size_bytes":9}"#;
        let csv = "partition|offset|timestamp|key|key_is|value|value_is|headers\n\
                   3|42|2001-09-09T01:46:40.123Z|'=grün|text|/wA=|base64|\"[[\"\"a\"\",null]]\"\n|||||||";
        for text in
            [json.to_owned(), csv.replace('|', ","), csv.replace('|', ";"), csv.replace('|', "\t")]
        {
            let spaced = format!("\n \n{text}\n\n").replace('\n', "\r\n");
            let utf16 =
                |text: String| text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>();
            let latin1 = text.chars().map(|letter| letter as u8).collect();
            let marked = format!("\u{feff}{spaced}");
            for file in [
                text.into_bytes(),
                latin1,
                marked.clone().into_bytes(),
                utf16(marked),
                utf16(spaced),
            ] {
                assert_eq!(
                    rows(&file),
                    Ok(vec![expected.clone()]),
                    "{}",
                    String::from_utf8_lossy(&file)
                );
            }
        }
    }

    #[test]
    fn file_that_is_no_export_is_refused_with_its_line() {
        for (file, expected) in [
            (" \n", "it is empty"),
            ("{\"value\":null}\n\n{\"id\":7}", "line 3: missing field `value`"),
            ("{\"value\":7}", "line 1: invalid type"),
            (
                "{\"value\":{\"text\":\"a\",\"truncated_from_bytes\":9}}",
                "line 1: it has only the beginning",
            ),
            ("[\n{\"value\":null}]", "line 1: "),
            ("sep=;\nvalue;value is\na;text", "line 2: an export has no column 'value is'"),
            ("a,b\n1,2", "line 1: it is no export"),
            ("key,value\r\n\"a\r\nb\",c\r\n\r\nd,e,f\r\n", "line 5: it has 3 cells"),
            ("value,value_is\nnew,null", "line 2: value_is must be"),
        ] {
            let error = rows(file.as_bytes()).unwrap_err();
            assert!(error.starts_with(expected), "{file}: {error}");
        }
    }
}
