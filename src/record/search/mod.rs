//! Finds records by their content. The bytes of a whole batch are searched at once; only records
//! with a hit are decoded.
//!
//! - `pattern`: the text; `path`: the place in a JSON value

mod path;
mod pattern;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use self::path::Path;
use self::pattern::Pattern;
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
    /// The path to the part of a JSON value that has the text, such as `customer.name` or `items[*].sku`.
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
    /// The JSON path is not understood.
    #[error(
        "the JSON path '{path}' is not understood: {reason}; write it like items[*].sku or a[\"b.c\"]"
    )]
    Path { path: String, reason: &'static str },
}

/// Reads a record whose key or value is coded, e.g. by a schema: the result is searched instead. None:
/// the record is searched as it is.
pub type Decode = Arc<dyn Fn(&Record) -> Option<Record> + Send + Sync>;

/// A compiled query.
#[derive(Clone)]
pub struct Search {
    text: Pattern,
    place: SearchIn,
    path: Option<Path>,
    from: Option<TimestampMs>,
    /// A pattern that the bytes of every matching record contain; none if there is no such pattern.
    hint: Option<Pattern>,
    decode: Option<Decode>,
    decode_for_paths: Option<Decode>,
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
        let text = Pattern::new(&query.text, query.ignores_case)?;
        let path = json_path.map(Path::parse).transpose()?;
        let hint = match &path {
            Some(path) if query.text.is_empty() => {
                path.name().map(|name| Pattern::new(name, false)).transpose()?
            }
            _ => Some(text.clone()),
        };
        let SearchQuery { place, from, .. } = *query;
        Ok(Search { text, place, path, from, hint, decode: None, decode_for_paths: None })
    }

    /// Also searches what `decode` reads.
    pub fn decoding(self, decode: Decode) -> Search {
        Search { decode: Some(decode), ..self }
    }

    /// Tries the path on this second form of a decoded record, if it leads nowhere in the first.
    pub fn decoding_for_paths(self, decode: Decode) -> Search {
        Search { decode_for_paths: Some(decode), ..self }
    }

    /// Where a key, a value or a header has the text.
    pub fn position(&self, field: &[u8]) -> Option<usize> {
        self.text.position(field)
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
            Some(hint) => hint.candidate(&content[from..]).map(|at| from + at),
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
            if self.is_match(&record, is_hit) {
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
        self.is_match(record, true)
    }

    /// Without `is_hit` only the record's decoded form can match.
    fn is_match(&self, record: &Record, is_hit: bool) -> bool {
        if self.from.is_some_and(|from| record.timestamp < from) {
            return false;
        }
        let Some(decoded) = self.decode.as_ref().and_then(|decode| decode(record)) else {
            return is_hit && self.judge(record) == Some(true);
        };
        let other = || self.judge(&self.decode_for_paths.as_ref()?(record)?);
        self.judge(&decoded).or_else(other) == Some(true)
    }

    /// None if the value may have the text, but does not have the path.
    fn judge(&self, record: &Record) -> Option<bool> {
        if let Some(path) = &self.path {
            let value = record.value.as_deref().unwrap_or_default();
            if self.hint.as_ref().is_some_and(|hint| hint.candidate(value).is_none())
                && !path.may_name_branch()
            {
                return Some(false);
            }
            let mut verdict = None;
            path.any(value, &mut |found| *verdict.insert(self.text.is_in_json(found)));
            return verdict;
        }
        let has = |bytes: &[u8]| self.text.position(bytes).is_some();
        let in_key = || record.key.as_deref().is_some_and(has);
        let in_value = || record.value.as_deref().is_some_and(has);
        let in_headers = || {
            let mut headers = record.headers.iter();
            headers.any(|it| has(&it.key) || it.value.as_deref().is_some_and(has))
        };
        Some(match self.place {
            SearchIn::Any => in_key() || in_value() || in_headers(),
            SearchIn::Key => in_key(),
            SearchIn::Value => in_value(),
            SearchIn::Headers => in_headers(),
        })
    }
}
