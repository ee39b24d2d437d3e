//! Texts, comparisons, records and bad input.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
mod bad;
mod compare;
mod record;
mod text;

use super::Schema;
use crate::Referenced;

fn schema(text: &str) -> Schema {
    Schema::parse(text, &[]).unwrap_or_else(|error| panic!("{error}:\n{text}"))
}

fn proto3(text: &str) -> Schema {
    schema(&format!("syntax = \"proto3\"; {text}"))
}

fn referenced(name: &str, text: &str) -> Referenced {
    Referenced { name: name.into(), text: text.into() }
}
