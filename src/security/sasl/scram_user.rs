//! A user of SCRAM as Kafka's `--add-scram` names one: `SCRAM-SHA-256=[name=ada,password=secret]`.
//!
//! No error quotes the text: any part of one that cannot be read may be a password.

use std::collections::BTreeMap;
use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;

use crate::sasl::Mechanism;
use crate::sasl::scram::{MAX_ITERATIONS, MIN_ITERATIONS, ScramCredential};

const FORM: &str =
    "write SCRAM-SHA-256=[name=NAME,password=PASSWORD], or the same with SCRAM-SHA-512";
const FIELDS: [&str; 5] = ["name", "password", "iterations", "salt", "saltedpassword"];

/// A user who is to be added.
#[derive(Clone, PartialEq, Eq)]
pub struct ScramUser {
    pub name: String,
    pub mechanism: Mechanism,
    iterations: u32,
    salt: Option<Vec<u8>>,
    password: Password,
}

#[derive(Clone, PartialEq, Eq)]
enum Password {
    Clear(String),
    Salted(Vec<u8>),
}

impl fmt::Debug for ScramUser {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ScramUser").field("name", &self.name).finish_non_exhaustive()
    }
}

/// The meaning of a backslash between double quotes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Backslash {
    /// Itself, as for Kafka's tool.
    Literal,
    /// `\"` is a quote and `\\` a backslash.
    Escapes,
}

impl ScramUser {
    /// Reads users that are separated by commas.
    ///
    /// # Errors
    /// A sentence that names the first wrong one by its place in the list.
    pub fn read_all(text: &str, backslash: Backslash) -> Result<Vec<ScramUser>, String> {
        let (mut users, mut rest) = (Vec::new(), text);
        loop {
            rest = rest.trim_start_matches(is_separator);
            if rest.is_empty() {
                return Ok(users);
            }
            let user = read_one(&mut rest, backslash);
            users.push(user.map_err(|why| format!("user {}: {why}", users.len() + 1))?);
        }
    }

    /// Returns the stored form of the password. `fresh_salt` is used unless the user has a salt.
    #[must_use]
    pub fn credential(&self, fresh_salt: &[u8]) -> ScramCredential {
        let (mechanism, iterations) = (self.mechanism, self.iterations);
        let salt = self.salt.as_deref().unwrap_or(fresh_salt);
        match &self.password {
            Password::Clear(it) => ScramCredential::of_password(mechanism, it, salt, iterations),
            Password::Salted(it) => ScramCredential::of_salted(mechanism, salt, iterations, it),
        }
    }

    fn of_fields(mechanism: Mechanism, mut fields: BTreeMap<&str, String>) -> Result<Self, String> {
        let name = fields.remove("name").filter(|name| !name.is_empty());
        let name = name.ok_or("You must supply 'name'")?;
        let decoded = |field: &str| {
            let bytes = fields.get(field).map(|text| BASE64.decode(text)).transpose();
            bytes.map_err(|_| format!("'{field}' must be in base64"))
        };
        let salt = decoded("salt")?;
        let password = match (decoded("saltedpassword")?, fields.get("password")) {
            (Some(_), _) if salt.is_none() => Err("You must supply 'salt' with 'saltedpassword'"),
            (Some(salted), _) => Ok(Password::Salted(salted)),
            (None, Some(clear)) if clear.is_empty() => Err("'password' is empty"),
            (None, Some(clear)) => Ok(Password::Clear(clear.clone())),
            (None, None) => Err("You must supply one of 'password' or 'saltedpassword'"),
        }?;
        let iterations =
            fields.get("iterations").map_or(Ok(MIN_ITERATIONS), |it| it.trim().parse());
        let iterations =
            iterations.ok().filter(|it| (MIN_ITERATIONS..=MAX_ITERATIONS).contains(it));
        let iterations = iterations.ok_or_else(|| {
            format!("'iterations' must be a number from {MIN_ITERATIONS} to {MAX_ITERATIONS}")
        })?;
        Ok(ScramUser { name, mechanism, iterations, salt, password })
    }
}

fn is_separator(sign: char) -> bool {
    sign == ',' || sign.is_whitespace()
}

/// Reads the user with which `rest` begins, and moves `rest` behind it.
fn read_one(rest: &mut &str, backslash: Backslash) -> Result<ScramUser, String> {
    let (mechanism, after) = rest.split_once('=').ok_or(FORM)?;
    let mechanism = Mechanism::from_name(mechanism.trim()).ok();
    let mechanism = mechanism.filter(|it| it.scram_code().is_some()).ok_or(FORM)?;
    *rest = after.trim_start().strip_prefix('[').ok_or(FORM)?;
    let mut fields = BTreeMap::new();
    loop {
        let field = rest.split_once('=').filter(|(field, _)| FIELDS.contains(&field.trim()));
        let (field, after) = field.ok_or_else(|| {
            format!(
                "its fields may be {}; put a value with a comma in double quotes",
                FIELDS.join(", ")
            )
        })?;
        let (value, after) =
            read_value(after, backslash).ok_or("a closing quote or ] is missing")?;
        fields.insert(field.trim(), value);
        *rest = &after[1..];
        if after.starts_with(']') {
            return ScramUser::of_fields(mechanism, fields);
        }
    }
}

/// Returns a value, and the text from the comma or bracket on that ends it.
fn read_value(text: &str, backslash: Backslash) -> Option<(String, &str)> {
    let Some(quoted) = text.strip_prefix('"') else {
        let (end, _) = text.char_indices().find(|(at, _)| ends_value(&text[*at..]))?;
        return Some((text[..end].to_owned(), &text[end..]));
    };
    let (mut value, mut signs) = (String::new(), quoted.chars());
    loop {
        match (signs.next()?, signs.as_str()) {
            ('\\', rest) if backslash == Backslash::Escapes && rest.starts_with(['"', '\\']) => {
                value.extend(signs.next());
            }
            ('"', rest) if ends_value(rest) => return Some((value, rest)),
            (sign, _) => value.push(sign),
        }
    }
}

/// As in Kafka, a bracket within a password needs no quotes.
fn ends_value(rest: &str) -> bool {
    let ends_user = |after: &str| after.trim_start().chars().next().is_none_or(|it| it == ',');
    let is_next_field = |after: &str| {
        let field = after.trim_start_matches(is_separator).split('=').next();
        field.is_some_and(|field| FIELDS.contains(&field))
    };
    rest.starts_with(',')
        || rest.strip_prefix(']').is_some_and(|after| ends_user(after) && !is_next_field(after))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use crate::sasl::scram::salted;

    #[test]
    fn passwords_are_read_with_and_without_quotes() {
        for (fields, backslash, password) in [
            ("name=ada,password=secret", Backslash::Literal, "secret"),
            (r#"name="ada", password="a,b]""#, Backslash::Literal, "a,b]"),
            ("password=a]=ü],name=ada", Backslash::Literal, "a]=ü]"),
            (r#"name=ada,password="a\\b\""#, Backslash::Literal, r"a\\b\"),
            (r#"name=ada,password="a\\b\",\"]\n""#, Backslash::Escapes, r#"a\b","]\n"#),
        ] {
            let text = format!("SCRAM-SHA-256=[{fields}], scram-sha-512=[{fields}],");
            let users = ScramUser::read_all(&text, backslash).unwrap();
            assert_eq!(users.len(), 2, "{fields}");
            for (user, mechanism) in
                users.iter().zip([Mechanism::ScramSha256, Mechanism::ScramSha512])
            {
                let expected = ScramCredential::of_password(mechanism, password, b"s", 4096);
                assert_eq!(
                    (user.name.as_str(), user.credential(b"s")),
                    ("ada", expected),
                    "{fields}"
                );
            }
        }
    }

    #[test]
    fn salted_password_gives_the_credential_of_the_password() {
        let hashed = BASE64.encode(salted(Mechanism::ScramSha512, "secret", b"7q", 8192));
        let text = format!(
            r#"SCRAM-SHA-512=[name=a,iterations=8192,salt="N3E=",saltedpassword="{hashed}"]"#
        );
        let users = ScramUser::read_all(&text, Backslash::Literal).unwrap();
        let expected = ScramCredential::of_password(Mechanism::ScramSha512, "secret", b"7q", 8192);
        assert_eq!(users[0].credential(b"other"), expected);
    }

    #[test]
    fn wrong_users_are_refused_without_showing_the_password() {
        for (text, says) in [
            ("hush", "user 1: write SCRAM-SHA-256=["),
            ("PLAIN=[name=a,password=hush]", "write SCRAM"),
            ("SCRAM-SHA-256=name=a,password=hush", "write SCRAM"),
            ("SCRAM-SHA-256=[name=a,password=hush", "] is missing"),
            ("SCRAM-SHA-256=[name=a,password=\"hush]", "closing quote"),
            ("SCRAM-SHA-256=[name=a,password=a,hush=b]", "in double quotes"),
            ("SCRAM-SHA-256=[password=hush]", "supply 'name'"),
            ("SCRAM-SHA-256=[name=a,password=]", "is empty"),
            ("SCRAM-SHA-256=[name=a,saltedpassword=hush]", "supply 'salt'"),
            ("SCRAM-SHA-256=[name=a,password=hush,salt=?]", "base64"),
            ("SCRAM-SHA-256=[name=a,password=hush,iterations=1]", "from 4096 to 16384"),
            ("SCRAM-SHA-256=[name=a,password=hush],SCRAM-SHA-256=[name=b]", "user 2: You must"),
        ] {
            let error = ScramUser::read_all(text, Backslash::Escapes).unwrap_err();
            assert!(error.contains(says) && !error.contains("hush"), "{text}: {error}");
        }
    }
}
