//! Names of types: `com.example.Order` is `Order` in the namespace `com.example`.

use std::fmt;

use super::path::excerpt;
use crate::{Invalid, Rules};

/// Words of the language. A type may have such a name, but then its namespace is always written.
const TYPE_NAMES: [&str; 14] = [
    "record", "enum", "array", "map", "union", "fixed", "string", "bytes", "int", "long", "float",
    "double", "boolean", "null",
];

/// The full name of a record, an enum or a fixed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Name(String);

impl Name {
    /// A name with a dot brings its own namespace. Any other lies in `namespace`, which may be
    /// empty.
    pub fn new(name: &str, namespace: &str) -> Self {
        Self(match name.rsplit_once('.') {
            Some(("", simple)) => simple.to_owned(),
            None if !namespace.is_empty() => format!("{namespace}.{name}"),
            _ => name.to_owned(),
        })
    }

    /// The name with its namespace.
    pub fn full(&self) -> &str {
        &self.0
    }

    /// The name without its namespace.
    pub fn simple(&self) -> &str {
        self.0.rsplit_once('.').map_or(self.full(), |(_, simple)| simple)
    }

    /// The namespace; empty if there is none.
    pub fn namespace(&self) -> &str {
        self.0.rsplit_once('.').map_or("", |(namespace, _)| namespace)
    }

    /// What a type in `namespace` writes to mean this name.
    pub fn seen_from(&self, namespace: &str) -> &str {
        let is_near = self.namespace() == namespace && !TYPE_NAMES.contains(&self.simple());
        if is_near { self.simple() } else { self.full() }
    }

    /// True if an alias, written on a type in `namespace`, means this name.
    pub fn is_meant_by(&self, alias: &str, namespace: &str) -> bool {
        match alias.rsplit_once('.') {
            Some(("", simple)) => self.full() == simple,
            Some(_) => self.full() == alias,
            None => self.simple() == alias && self.namespace() == namespace,
        }
    }

    /// # Errors
    /// The name is too long, or a part of it has characters that names cannot have.
    pub fn check(&self, rules: Rules) -> Result<(), Invalid> {
        /// A text can mean a name by its last part alone. Its full length counts each time.
        const MAX_LETTERS: usize = 500;
        if self.0.len() > MAX_LETTERS {
            let name = excerpt(&self.0);
            return Err(Invalid(format!("the name {name} has more than {MAX_LETTERS} letters")));
        }
        match rules {
            Rules::New => self.0.split('.').try_for_each(check_simple),
            // Older libraries took any namespace, such as `com.my-company`.
            Rules::Registered => check_simple(self.simple()),
        }
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Checks the name of a field, a symbol, or a part of a type's name. As in Avro's own library for
/// Java, the letters may be those of any language.
///
/// # Errors
/// It has characters that names cannot have.
pub fn check_simple(name: &str) -> Result<(), Invalid> {
    let is_letter = |letter: char| letter == '_' || letter.is_alphabetic();
    let mut letters = name.chars();
    let is_valid = letters.next().is_some_and(is_letter)
        && letters.all(|letter| is_letter(letter) || letter.is_numeric());
    if is_valid {
        return Ok(());
    }
    Err(Invalid(format!(
        "{} is not a valid name: a name has letters, digits and _, and begins with no digit",
        excerpt(name)
    )))
}
