//! Tests of the language as the registry uses it.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod alternatives;
mod compatibility;
mod hostile;
mod records;
mod references;

use super::Schema;
use crate::{Referenced, Roles};

const ROLES: Roles<'static> = Roles { reader: "the new schema", writer: "version 3" };

fn schema(text: &str) -> Schema {
    Schema::parse(text, &[]).unwrap_or_else(|error| panic!("{text}: {error}"))
}

fn referenced(name: &str, text: &str) -> Referenced {
    Referenced { name: name.into(), text: text.into() }
}

/// The kinds and places of the differences, e.g. `TYPE_CHANGED #/properties/a`.
fn differences(writer: &Schema, reader: &Schema) -> Vec<String> {
    let differences = reader.cannot_read(writer, ROLES);
    for difference in &differences {
        let message = &difference.message;
        assert!(message.contains(&difference.place), "{message}");
        assert!(message.contains(ROLES.reader) && message.contains(ROLES.writer), "{message}");
        assert!(!message.contains(['{', '}']) || message.contains('"'), "{message}");
    }
    differences
        .iter()
        .map(|difference| format!("{} {}", difference.kind, difference.place))
        .collect()
}

/// Two schemas, and what is told when the second reads the first one's records, and the other way round.
type Change = (&'static str, &'static str, &'static [&'static str], &'static [&'static str]);

fn check(changes: &[Change]) {
    for (old, new, forth, back) in changes {
        let (old, new) = (schema(old), schema(new));
        let (old_text, new_text) = (old.canonical(), new.canonical());
        assert_eq!(differences(&old, &old.clone()), [""; 0], "{old_text} reads its own records");
        assert_eq!(differences(&old, &new), *forth, "{old_text} -> {new_text}");
        assert_eq!(differences(&new, &old), *back, "{new_text} -> {old_text}");
    }
}
