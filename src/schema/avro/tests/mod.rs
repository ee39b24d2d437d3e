//! Tests of the whole language. [`text`] is about schemas, [`compatibility`] about two of them,
//! [`records`] about records, [`logical`] about their readable form, and [`hostile`] about input that was made to do harm.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod compatibility;
mod hostile;
mod logical;
mod records;
mod text;

use super::Schema;
use crate::{Referenced, Roles};

const ROLES: Roles<'static> = Roles { reader: "the new schema", writer: "version 3" };

fn schema(text: &str) -> Schema {
    Schema::parse(text, &[]).unwrap_or_else(|fault| panic!("{fault}: {text}"))
}

/// A record `R` with these fields.
fn record(fields: &str) -> String {
    format!(r#"{{"type":"record","name":"R","fields":[{fields}]}}"#)
}

/// A record `R` whose field `f` has this type.
fn field(kind: &str) -> String {
    record(&format!(r#"{{"name":"f","type":{kind}}}"#))
}

fn reference(name: &str, text: &str) -> Referenced {
    Referenced { name: name.into(), text: text.into() }
}

fn fault<T: std::fmt::Debug>(result: Result<T, crate::Invalid>) -> String {
    result.unwrap_err().to_string()
}
