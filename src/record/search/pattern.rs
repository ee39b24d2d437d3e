//! Finds a text in bytes, also where JSON has escaped its characters or spaced it out.

use std::borrow::Cow;

use memchr::memmem::Finder;
use regex::bytes::{Regex, RegexBuilder};
use regex_syntax::hir::{ClassUnicode, ClassUnicodeRange};

use super::SearchError;

/// So much of the text is looked for in all its spellings. That costs far more than the text alone.
const HINT_BYTES: usize = 32;
/// The letters of JSON's short escapes, and what they stand for.
const ESCAPES: [(u8, char); 8] = [
    (b'"', '"'),
    (b'\\', '\\'),
    (b'/', '/'),
    (b'b', '\u{8}'),
    (b'f', '\u{c}'),
    (b'n', '\n'),
    (b'r', '\r'),
    (b't', '\t'),
];

#[derive(Debug, Clone)]
pub(super) struct Pattern {
    literal: Literal,
    /// Finds the beginning of the text, also with escapes. None if no writer escapes any of its characters.
    escaped: Option<Regex>,
}

#[derive(Debug, Clone)]
enum Literal {
    Exact(Box<Finder<'static>>),
    Loose(Regex),
}

impl Pattern {
    pub fn new(text: &str, ignores_case: bool) -> Result<Pattern, SearchError> {
        let compile = |text: &str, each: &dyn Fn(char) -> String| {
            let regex =
                RegexBuilder::new(&spaced(text, each)).case_insensitive(ignores_case).build();
            regex.map_err(|_| SearchError::TooLong)
        };
        let literal = match ignores_case || text.contains("\":") {
            true => Literal::Loose(compile(text, &itself)?),
            false => Literal::Exact(Box::new(Finder::new(text).into_owned())),
        };
        let escaped = (!text.chars().all(is_plain)).then(|| {
            compile(&text[..text.floor_char_boundary(HINT_BYTES)], &|it| {
                spellings(it, ignores_case)
            })
        });
        Ok(Pattern { literal, escaped: escaped.transpose()? })
    }

    /// The first place at which the text may stand.
    pub fn candidate(&self, bytes: &[u8]) -> Option<usize> {
        match &self.escaped {
            Some(regex) => regex.find(bytes).map(|found| found.start()),
            None => self.find(bytes),
        }
    }

    fn find(&self, bytes: &[u8]) -> Option<usize> {
        match &self.literal {
            Literal::Exact(finder) => finder.find(bytes),
            Literal::Loose(regex) => regex.find(bytes).map(|found| found.start()),
        }
    }

    /// Where a key, a value or a header has the text.
    pub fn position(&self, field: &[u8]) -> Option<usize> {
        self.find(field).or_else(|| {
            let is_json = matches!(field.trim_ascii_start(), [b'{' | b'[' | b'"', ..]);
            let found = self.escaped.as_ref().filter(|_| is_json)?.find(field)?;
            self.find(&unescaped(field)).map(|_| found.start())
        })
    }

    /// True if a JSON value has the text. The quotes and escapes of a string do not count.
    pub fn is_in_json(&self, value: &str) -> bool {
        match value.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')) {
            Some(string) => self.find(&unescaped(string.as_bytes())).is_some(),
            None => self.position(value.as_bytes()).is_some(),
        }
    }
}

/// True if JSON writers never escape it.
fn is_plain(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || " _-:.,;{}[]()@#$%*?!".contains(letter)
}

fn itself(letter: char) -> String {
    regex::escape(letter.encode_utf8(&mut [0; 4]))
}

/// A regex for the text. The console shows a space behind a member's name, whether or not the record has one.
fn spaced(text: &str, each: &dyn Fn(char) -> String) -> String {
    let parts = text.split("\":").enumerate().map(|(index, part)| {
        let part = if index > 0 { part.trim_start_matches(' ') } else { part };
        part.chars().map(each).collect::<String>()
    });
    parts.collect::<Vec<_>>().join(&format!("{}: *", each('"')))
}

/// A regex for the ways in which JSON writes a character.
fn spellings(letter: char, ignores_case: bool) -> String {
    if is_plain(letter) {
        return itself(letter);
    }
    let mut cases = ClassUnicode::new([ClassUnicodeRange::new(letter, letter)]);
    if ignores_case {
        cases.case_fold_simple();
    }
    let long = cases.iter().flat_map(|range| range.start()..=range.end()).map(|case| {
        case.encode_utf16(&mut [0; 2]).iter().map(|unit| format!(r"\\u(?i:{unit:04x})")).collect()
    });
    let short = ESCAPES.iter().filter(|(_, meant)| *meant == letter);
    let short = short.map(|(short, _)| format!(r"\\{}", itself(char::from(*short))));
    let all: Vec<String> = [itself(letter)].into_iter().chain(long).chain(short).collect();
    format!("(?:{})", all.join("|"))
}

/// Resolves JSON's escapes. One that is invalid stays.
fn unescaped(json: &[u8]) -> Cow<'_, [u8]> {
    let (mut text, mut rest) = (Vec::new(), json);
    while let Some(at) = memchr::memchr(b'\\', rest) {
        let (letter, length) = escape(&rest[at..]).unwrap_or(('\\', 1));
        text.extend_from_slice(&rest[..at]);
        text.extend_from_slice(letter.encode_utf8(&mut [0; 4]).as_bytes());
        rest = &rest[at + length..];
    }
    if text.is_empty() {
        return Cow::Borrowed(json);
    }
    text.extend_from_slice(rest);
    Cow::Owned(text)
}

/// The character that the escape at the start of `json` stands for, and the escape's length.
fn escape(json: &[u8]) -> Option<(char, usize)> {
    if let Some((_, letter)) = ESCAPES.iter().find(|(short, _)| json.get(1) == Some(short)) {
        return Some((*letter, 2));
    }
    let units = json.as_chunks::<6>().0.iter().map_while(|escape| {
        u16::from_str_radix(str::from_utf8(escape.strip_prefix(b"\\u")?).ok()?, 16).ok()
    });
    let letter = char::decode_utf16(units).next()?.ok()?;
    Some((letter, 6 * letter.len_utf16()))
}
