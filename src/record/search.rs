//! Finds records by their content. The bytes of a whole batch are searched at once; only records
//! with a hit are decoded.

use std::sync::Arc;

use memchr::memmem::Finder;
use regex::bytes::{Regex, RegexBuilder};
use serde_json::Value;

use crate::batch::MAX_DECOMPRESSED_BYTES;
use crate::{Batch, Compression, HEADER_BYTES, Record, RecordError, decode, raw_records};
use ottla_types::TimestampMs;

/// The part of a record to search.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum SearchIn {
    /// The key, the value and the headers.
    #[default]
    Any,
    Key,
    Value,
    /// The names and values of the headers.
    Headers,
}

/// A search request.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SearchQuery {
    /// The text to find; empty: any.
    pub text: String,
    /// True to ignore case.
    pub ignores_case: bool,
    /// The part of the record that has the text.
    pub place: SearchIn,
    /// The path to the part of a JSON value that has the text, such as `customer.name`; an item of
    /// a list is named by its index.
    pub json_path: Option<String>,
    /// Older records are left out.
    pub from: Option<TimestampMs>,
}

/// The reason why a query is refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SearchError {
    /// The query would match everything.
    #[error("nothing is searched for: say a text or a JSON path")]
    Empty,
    /// The text is too long for the memory that a search may take.
    #[error("the text is too long to be searched for")]
    TooLong,
}

/// Reads a record whose key or value is coded, e.g. by a schema: the result is searched instead. None:
/// the record is searched as it is.
pub type Decode = Arc<dyn Fn(&Record) -> Option<Record> + Send + Sync>;

/// A compiled query.
#[derive(Clone)]
pub struct Search {
    text: Pattern,
    place: SearchIn,
    json_pointer: Option<String>,
    from: Option<TimestampMs>,
    /// A pattern that the bytes of every matching record contain; none if there is no such pattern.
    hint: Option<Pattern>,
    decode: Option<Decode>,
}

#[derive(Debug, Clone)]
enum Pattern {
    Exact(Box<Finder<'static>>),
    AnyCase(Regex),
}

impl Pattern {
    fn new(text: &str, ignores_case: bool) -> Result<Pattern, SearchError> {
        if !ignores_case {
            return Ok(Pattern::Exact(Box::new(Finder::new(text).into_owned())));
        }
        let regex = RegexBuilder::new(&regex::escape(text)).case_insensitive(true).build();
        regex.map(Pattern::AnyCase).map_err(|_| SearchError::TooLong)
    }

    /// Returns the position of the first match.
    fn find(&self, bytes: &[u8]) -> Option<usize> {
        match self {
            Pattern::Exact(finder) => finder.find(bytes),
            Pattern::AnyCase(regex) => regex.find(bytes).map(|found| found.start()),
        }
    }
}

impl Search {
    /// Compiles a query.
    ///
    /// # Errors
    /// See [`SearchError`].
    pub fn new(query: &SearchQuery) -> Result<Search, SearchError> {
        let json_path = query.json_path.as_deref().filter(|path| !path.is_empty());
        if query.text.is_empty() && json_path.is_none() {
            return Err(SearchError::Empty);
        }
        // JSON can escape a character in several ways, so the hint is a text that is always written
        // plainly.
        let hint = match json_path {
            None => Some(Pattern::new(&query.text, query.ignores_case)?),
            Some(_) if is_plain(&query.text) => {
                Some(Pattern::new(&query.text, query.ignores_case)?)
            }
            Some(path) => {
                let mut names = names(path).filter(|name| is_plain(name) && !is_number(name));
                names.next().map(|name| Pattern::new(name, false)).transpose()?
            }
        };
        Ok(Search {
            text: Pattern::new(&query.text, query.ignores_case)?,
            place: query.place,
            json_pointer: json_path.map(pointer),
            from: query.from,
            hint,
            decode: None,
        })
    }

    /// Also searches what `decode` reads.
    pub fn decoding(self, decode: Decode) -> Search {
        Search { decode: Some(decode), ..self }
    }

    /// Returns the matching records of `batch`.
    ///
    /// # Errors
    /// The batch cannot be read.
    pub fn find(&self, batch: &Batch) -> Result<Vec<Record>, RecordError> {
        let header = &batch.header;
        if header.is_control() || self.from.is_some_and(|from| header.max_timestamp < from) {
            return Ok(Vec::new());
        }
        let packed = batch.bytes.slice(HEADER_BYTES.min(batch.bytes.len())..);
        let content = match header.compression()? {
            Compression::None => packed,
            codec => codec.decompress(&packed, MAX_DECOMPRESSED_BYTES)?,
        };
        let first = |from: usize| match &self.hint {
            Some(hint) => hint.find(&content[from..]).map(|at| from + at),
            None => Some(from),
        };
        let (mut found, mut end) = (Vec::new(), 0);
        let mut hit = first(0);
        for raw in raw_records(&content) {
            if hit.is_none() && self.decode.is_none() {
                break;
            }
            let start = end;
            end += raw?.bytes.len();
            let is_hit = hit.is_some_and(|hit| hit < end);
            if !is_hit && self.decode.is_none() {
                continue;
            }
            let record = decode::record_at(header, content.slice(start..end))?;
            let decoded = self.decode.as_ref().and_then(|decode| decode(&record));
            if decoded.map_or_else(|| is_hit && self.is_meant(&record), |it| self.is_meant(&it)) {
                found.push(record);
            }
            if is_hit {
                hit = first(end);
            }
        }
        Ok(found)
    }

    /// True if the search finds this record.
    pub fn matches(&self, record: &Record) -> bool {
        let decoded = self.decode.as_ref().and_then(|decode| decode(record));
        self.is_meant(decoded.as_ref().unwrap_or(record))
    }

    fn is_meant(&self, record: &Record) -> bool {
        if self.from.is_some_and(|from| record.timestamp < from) {
            return false;
        }
        if let Some(pointer) = &self.json_pointer {
            let value = serde_json::from_slice(record.value.as_deref().unwrap_or_default());
            return value.is_ok_and(|value: Value| {
                value.pointer(pointer).is_some_and(|value| self.is_in(value))
            });
        }
        let has = |bytes: &[u8]| self.text.find(bytes).is_some();
        let in_key = || record.key.as_deref().is_some_and(has);
        let in_value = || record.value.as_deref().is_some_and(has);
        let in_headers = || {
            let mut headers = record.headers.iter();
            headers.any(|it| has(&it.key) || it.value.as_deref().is_some_and(has))
        };
        match self.place {
            SearchIn::Any => in_key() || in_value() || in_headers(),
            SearchIn::Key => in_key(),
            SearchIn::Value => in_value(),
            SearchIn::Headers => in_headers(),
        }
    }

    /// True if `value` contains the text.
    fn is_in(&self, value: &Value) -> bool {
        match value {
            Value::String(text) => self.text.find(text.as_bytes()).is_some(),
            other => self.text.find(other.to_string().as_bytes()).is_some(),
        }
    }
}

/// Splits a path into its names. It may be written as in JSONPath: `$.items[0].sku`.
fn names(path: &str) -> impl Iterator<Item = &str> {
    let path = path.strip_prefix('$').unwrap_or(path);
    path.split(['.', '[', ']']).filter(|name| !name.is_empty())
}

/// Converts a path to a JSON Pointer (RFC 6901).
fn pointer(path: &str) -> String {
    let names = names(path).map(|name| name.replace('~', "~0").replace('/', "~1"));
    names.map(|name| format!("/{name}")).collect()
}

/// True if JSON writers never escape any character of `text`.
fn is_plain(text: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b" _-:.,;".contains(&byte);
    !text.is_empty() && text.bytes().all(is_plain)
}

fn is_number(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use crate::{BatchBuilder, Header};
    use ottla_types::Offset;

    type Given<'a> = (&'a [u8], Option<&'a [u8]>, Vec<Header>);

    /// Returns a batch from offset 10 on: an order, a customer in capitals, a tombstone, a value
    /// that is not text.
    fn batch(compression: Compression) -> Batch {
        let header = |key: &str, value: &'static [u8]| Header {
            key: key.to_owned().into(),
            value: Some(value.into()),
        };
        let not_text = Header { key: (&b"K\xf6ln"[..]).into(), value: None };
        let records: [Given; 4] = [
            (b"order-1", Some(br#"{"customer":{"name":"Anna"},"items":[{"id":7}]}"#), vec![]),
            (b"order-2", Some("{\"customer\":{\"name\":\"ANNA \\u00d6\"}}".as_bytes()), vec![]),
            (b"anna", None, vec![header("trace", b"abc")]),
            (b"x", Some(&[0xff, b'a', b'b', b'c']), vec![header("anna", b""), not_text]),
        ];
        let mut builder = BatchBuilder::new(Offset(10)).compression(compression);
        for (index, (key, value, headers)) in (0..).zip(records) {
            builder.push(TimestampMs(100 + index), Some(key), value, &headers).unwrap();
        }
        Batch::split_from(&mut builder.build().unwrap()).unwrap()
    }

    fn found(query: &SearchQuery, batch: &Batch) -> Vec<i64> {
        let found = Search::new(query).unwrap().find(batch).unwrap();
        found.iter().map(|record| record.offset.0).collect()
    }

    #[test]
    fn search_finds_records_by_key_value_header_and_json_path() {
        let query = |text: &str| SearchQuery { text: text.to_owned(), ..Default::default() };
        let at = |path: &str, text: &str| SearchQuery {
            json_path: Some(path.to_owned()),
            ..query(text)
        };
        for (query, expected) in [
            (query("anna"), vec![12, 13]),
            (SearchQuery { ignores_case: true, ..query("anna") }, vec![10, 11, 12, 13]),
            (SearchQuery { place: SearchIn::Key, ..query("anna") }, vec![12]),
            (SearchQuery { place: SearchIn::Headers, ..query("anna") }, vec![13]),
            (SearchQuery { place: SearchIn::Value, ..query("abc") }, vec![13]),
            (query("abc"), vec![12, 13]),
            (SearchQuery { from: Some(TimestampMs(102)), ..query("a") }, vec![12, 13]),
            (SearchQuery { from: Some(TimestampMs(999)), ..query("a") }, vec![]),
            (query("order-"), vec![10, 11]),
            (query("ln"), vec![13]),
            (query("nobody"), vec![]),
            // This would match only across a key and the value after it.
            (query("order-1{"), vec![]),
            (at("customer.name", "Anna"), vec![10]),
            (at("customer.name", "ANNA Ö"), vec![11]),
            (at("customer", "ANNA"), vec![11]),
            (at("customer.name", ""), vec![10, 11]),
            (at("items.0.id", "7"), vec![10]),
            (at("items[0].id", "7"), vec![10]),
            (at("$.items[0].id", "7"), vec![10]),
            (at("items.1.id", ""), vec![]),
            (at("name", "Anna"), vec![]),
        ] {
            for codec in [Compression::None, Compression::Lz4] {
                assert_eq!(found(&query, &batch(codec)), expected, "{query:?}, {codec:?}");
            }
        }
    }

    #[test]
    fn search_matches_the_decoded_form_of_encoded_records() {
        let decode: Decode = Arc::new(|record| {
            let value = record.value.as_ref()?.strip_prefix(b"\xff")?.to_ascii_uppercase();
            Some(Record { value: Some(value.into()), ..record.clone() })
        });
        for (text, expected) in [("ABC", vec![13]), ("abc", vec![12]), ("Anna", vec![10])] {
            let query = SearchQuery { text: text.to_owned(), ..Default::default() };
            let search = Search::new(&query).unwrap().decoding(Arc::clone(&decode));
            let found = search.find(&batch(Compression::Lz4)).unwrap();
            let found: Vec<i64> = found.iter().map(|record| record.offset.0).collect();
            assert_eq!(found, expected, "{text}");
        }
    }

    #[test]
    fn empty_search_query_is_refused() {
        let nothing = SearchQuery { json_path: Some(String::new()), ..Default::default() };
        assert_eq!(Search::new(&nothing).err(), Some(SearchError::Empty));
    }
}
