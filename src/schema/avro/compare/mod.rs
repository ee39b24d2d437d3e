//! Finds out whether records of one schema can be read with another, and if not, why.
//!
//! - [`rules`]: what one type of the reader needs to read one type of the writer
//! - [`verdict`]: the verdict on two whole schemas, whose types may contain themselves
//! - [`report`]: the places that fail, as sentences

mod report;
mod rules;
mod verdict;

use super::types::{TypeId, Types};
use crate::{Difference, Roles};

/// One side of a comparison.
#[derive(Debug, Clone, Copy)]
pub struct Side<'a> {
    pub types: &'a Types,
    /// The type of a whole record.
    pub root: TypeId,
}

/// Why the reader cannot read what the writer writes; empty if it can.
pub fn differences(reader: Side<'_>, writer: Side<'_>, roles: Roles<'_>) -> Vec<Difference> {
    match verdict::Verdict::on(reader, writer) {
        Ok(verdict) if verdict.is_readable() => vec![],
        Ok(verdict) => report::report(&verdict, reader.types, writer.types, roles),
        Err(verdict::TooLarge) => vec![Difference {
            kind: "COMPARISON_TOO_LARGE",
            place: "/".to_owned(),
            message: format!("{} and {} are too large to be compared", roles.reader, roles.writer),
        }],
    }
}
