//! The values of options: `true`, `"text"`, `{ doc: "price", tags: ["PII"] }`.

use prost_reflect::prost_types::UninterpretedOption;

use super::text_format;
use crate::Invalid;

/// A value of an option.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Constant {
    /// A number, a boolean, or the name of an enum's value.
    Word(String),
    Text(Vec<u8>),
    List(Vec<Constant>),
    Message(Vec<(String, Constant)>),
}

impl Constant {
    /// # Errors
    /// The value is a message in braces, and cannot be read.
    pub(super) fn of(option: &UninterpretedOption) -> Result<Self, Invalid> {
        if let Some(text) = &option.aggregate_value {
            return text_format::fields(text).map(Self::Message);
        }
        if let Some(text) = &option.string_value {
            return Ok(Self::Text(text.clone()));
        }
        let number = option.positive_int_value.map(|number| number.to_string());
        let number = number.or_else(|| option.negative_int_value.map(|number| number.to_string()));
        let number = number.or_else(|| option.double_value.map(|number| format!("{number:?}")));
        let word = option.identifier_value.clone().or(number);
        word.map(Self::Word).ok_or_else(|| Invalid::new("it has no value"))
    }

    /// The value as it is written at this depth: messages and lists on lines of their own.
    pub(super) fn text(&self, depth: usize) -> String {
        let indent = "  ".repeat(depth);
        let lines = |lines: Vec<String>, open, close| match lines.is_empty() {
            true => format!("{open}\n{indent}{close}"),
            false => format!(
                "{open}\n{indent}  {}\n{indent}{close}",
                lines.join(&format!(",\n{indent}  "))
            ),
        };
        match self {
            Self::Word(word) => word.clone(),
            Self::Text(bytes) => quoted(bytes),
            Self::List(items) => {
                lines(items.iter().map(|item| item.text(depth + 1)).collect(), '[', ']')
            }
            Self::Message(fields) => {
                let field =
                    |(key, value): &(String, Self)| format!("{key}: {}", value.text(depth + 1));
                lines(fields.iter().map(field).collect(), '{', '}')
            }
        }
    }

    /// The same for all values that mean the same: keys sorted, a list of one item as that item,
    /// whole numbers without a fraction.
    pub(super) fn normalized(self) -> Self {
        match self {
            Self::Word(word) => match word.strip_suffix(".0") {
                Some(whole) => Self::Word(whole.to_owned()),
                None => Self::Word(word),
            },
            Self::Text(text) => Self::Text(text),
            Self::List(items) => {
                let mut items: Vec<_> = items.into_iter().map(Self::normalized).collect();
                match (items.pop(), items.is_empty()) {
                    (Some(only), true) => only,
                    (last, _) => Self::List(items.into_iter().chain(last).collect()),
                }
            }
            Self::Message(fields) => {
                let fields =
                    fields.into_iter().filter(|(_, value)| *value != Self::List(Vec::new()));
                let mut fields: Vec<_> =
                    fields.map(|(key, value)| (key, value.normalized())).collect();
                fields.sort_by(|(left, _), (right, _)| left.cmp(right));
                Self::Message(fields)
            }
        }
    }
}

/// A text in quotes. Bytes that are no text are escaped.
pub(super) fn quoted(bytes: &[u8]) -> String {
    let mut text = String::from('"');
    for chunk in bytes.utf8_chunks() {
        for letter in chunk.valid().chars() {
            match letter {
                '\x07' => text += "\\a",
                '\x08' => text += "\\b",
                '\x0b' => text += "\\v",
                '\x0c' => text += "\\f",
                '\n' => text += "\\n",
                '\r' => text += "\\r",
                '\t' => text += "\\t",
                '\\' | '\'' | '"' => text.extend(['\\', letter]),
                '\0' => text += "\\000",
                _ => text.push(letter),
            }
        }
        text.extend(chunk.invalid().iter().map(|byte| format!("\\{byte:03o}")));
    }
    text.push('"');
    text
}
