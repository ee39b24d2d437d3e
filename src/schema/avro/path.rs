//! Where a field or a value stands, by the names that people know: `order.items[3].price`.

use std::fmt;

use crate::Invalid;

/// The way from the whole to one part.
#[derive(Debug, Default)]
pub struct Path<'a>(Vec<Step<'a>>);

/// One step into a value.
#[derive(Debug, Clone, Copy)]
pub enum Step<'a> {
    Field(&'a str),
    Item(usize),
    Key(&'a str),
}

impl<'a> Path<'a> {
    pub fn enter(&mut self, step: Step<'a>) {
        self.0.push(step);
    }

    pub fn leave(&mut self) {
        self.0.pop();
    }

    /// The sentence about what is wrong here.
    pub fn fault(&self, message: impl fmt::Display) -> Invalid {
        match self.0.last() {
            None => Invalid::new(message),
            Some(Step::Field(_)) => Invalid(format!("field `{self}`: {message}")),
            Some(_) => Invalid(format!("value `{self}`: {message}")),
        }
    }
}

impl fmt::Display for Path<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, step) in self.0.iter().enumerate() {
            match step {
                Step::Field(name) if index == 0 => f.write_str(shorten(name))?,
                Step::Field(name) => write!(f, ".{}", shorten(name))?,
                Step::Item(index) => write!(f, "[{index}]")?,
                Step::Key(key) => write!(f, "[\"{}\"]", shorten(key))?,
            }
        }
        Ok(())
    }
}

/// Text in a sentence: in quotes, and cut where it is long.
pub fn excerpt(text: &str) -> String {
    let short = shorten(text);
    let rest = if short.len() < text.len() { "…" } else { "" };
    format!("`{short}{rest}`")
}

/// The beginning of a text.
pub fn shorten(text: &str) -> &str {
    text.char_indices().nth(60).map_or(text, |(end, _)| &text[..end])
}
