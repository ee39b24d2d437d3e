//! Protobuf's text format, in which options have their messages: `doc: "price" tags: ["PII"]`.

use std::collections::BTreeMap;

use super::constant::Constant;
use crate::Invalid;

const DEPTH: usize = 20;

/// The fields of a message, without its braces.
pub(super) fn fields(text: &str) -> Result<Vec<(String, Constant)>, Invalid> {
    Reader { rest: text }.message(None, DEPTH)
}

struct Reader<'a> {
    rest: &'a str,
}

impl Reader<'_> {
    /// The fields up to `end`, or to the end of the text.
    fn message(
        &mut self,
        end: Option<char>,
        depth: usize,
    ) -> Result<Vec<(String, Constant)>, Invalid> {
        let mut fields: Vec<(String, Constant)> = Vec::new();
        let mut places = BTreeMap::new();
        while !self.ends(end)? {
            let key =
                if self.take('[') { format!("[{}]", self.bracketed()?) } else { self.word()? };
            self.take(':');
            let value = self.value(depth)?;
            match places.get(&key) {
                Some(&place) => add(&mut fields, place, value),
                None => {
                    places.insert(key.clone(), fields.len());
                    fields.push((key, value));
                }
            }
            if !self.take(',') {
                self.take(';');
            }
        }
        Ok(fields)
    }

    fn value(&mut self, depth: usize) -> Result<Constant, Invalid> {
        let deeper = depth.checked_sub(1);
        let deeper =
            deeper.ok_or_else(|| Invalid(format!("its value is nested more than {DEPTH} deep")))?;
        if self.take('{') {
            return self.message(Some('}'), deeper).map(Constant::Message);
        }
        if self.take('<') {
            return self.message(Some('>'), deeper).map(Constant::Message);
        }
        if self.take('[') {
            let mut items = Vec::new();
            while !self.ends(Some(']'))? {
                items.push(self.value(deeper)?);
                self.take(',');
            }
            return Ok(Constant::List(items));
        }
        if self.peek().is_some_and(|letter| letter == '"' || letter == '\'') {
            return self.texts().map(Constant::Text);
        }
        let sign = if self.take('-') { "-" } else { "" };
        Ok(Constant::Word(format!("{sign}{}", self.word()?)))
    }

    fn ends(&mut self, end: Option<char>) -> Result<bool, Invalid> {
        match (self.peek(), end) {
            (None, None) => Ok(true),
            (None, Some(end)) => Err(Invalid(format!("its value has no `{end}` at its end"))),
            (Some(_), None) => Ok(false),
            (Some(_), Some(end)) => Ok(self.take(end)),
        }
    }

    fn peek(&mut self) -> Option<char> {
        self.rest = self.rest.trim_start();
        self.rest.chars().next()
    }

    fn take(&mut self, letter: char) -> bool {
        let taken = self.peek() == Some(letter);
        if taken {
            self.rest = &self.rest[letter.len_utf8()..];
        }
        taken
    }

    fn word(&mut self) -> Result<String, Invalid> {
        let next = self.peek();
        let end = self
            .rest
            .find(|letter: char| !(letter.is_ascii_alphanumeric() || "_.+".contains(letter)));
        let (word, rest) = self.rest.split_at(end.unwrap_or(self.rest.len()));
        if word.is_empty() {
            return Err(Invalid(format!("its value has an unexpected `{}`", next.unwrap_or(' '))));
        }
        self.rest = rest;
        Ok(word.to_owned())
    }

    /// The name of an extension, or a type's URL.
    fn bracketed(&mut self) -> Result<String, Invalid> {
        let (name, rest) =
            self.rest.split_once(']').ok_or_else(|| Invalid::new("its value has no `]`"))?;
        self.rest = rest;
        Ok(name.split_whitespace().collect())
    }

    /// Texts that stand side by side are one.
    fn texts(&mut self) -> Result<Vec<u8>, Invalid> {
        let mut text = Vec::new();
        while let Some(quote @ ('"' | '\'')) = self.peek() {
            self.take(quote);
            let mut escaped = false;
            let end = self.rest.find(|letter| {
                let ends = letter == quote && !escaped;
                escaped = letter == '\\' && !escaped;
                ends
            });
            let end = end.ok_or_else(|| Invalid::new("a text in its value has no end"))?;
            unescape(&self.rest.as_bytes()[..end], &mut text);
            self.rest = &self.rest[end + 1..];
        }
        Ok(text)
    }
}

/// A field that is given again is a list.
fn add(fields: &mut [(String, Constant)], place: usize, value: Constant) {
    let held = &mut fields[place].1;
    if !matches!(held, Constant::List(_)) {
        *held = Constant::List(vec![std::mem::replace(held, Constant::List(Vec::new()))]);
    }
    if let Constant::List(items) = held {
        match value {
            Constant::List(more) => items.extend(more),
            one => items.push(one),
        }
    }
}

fn unescape(mut bytes: &[u8], text: &mut Vec<u8>) {
    while let Some((&byte, rest)) = bytes.split_first() {
        bytes = rest;
        let [kind, rest @ ..] = bytes else {
            text.push(byte);
            continue;
        };
        if byte != b'\\' {
            text.push(byte);
            continue;
        }
        bytes = rest;
        match kind {
            b'a' => text.push(7),
            b'b' => text.push(8),
            b'f' => text.push(12),
            b'n' => text.push(b'\n'),
            b'r' => text.push(b'\r'),
            b't' => text.push(b'\t'),
            b'v' => text.push(11),
            b'x' | b'X' => text.push(number(&mut bytes, 16, 2)),
            b'0'..=b'7' => {
                let first = (kind - b'0') << (3 * digits(bytes, 8, 2));
                text.push(first | number(&mut bytes, 8, 2));
            }
            other => text.push(*other),
        }
    }
}

fn digits(bytes: &[u8], radix: u32, most: usize) -> usize {
    bytes.iter().take(most).take_while(|byte| char::from(**byte).is_digit(radix)).count()
}

fn number(bytes: &mut &[u8], radix: u32, most: usize) -> u8 {
    let (number, rest) = bytes.split_at(digits(bytes, radix, most));
    *bytes = rest;
    let value = |sum: u32, byte: &u8| sum * radix + char::from(*byte).to_digit(radix).unwrap_or(0);
    number.iter().fold(0, value) as u8
}
