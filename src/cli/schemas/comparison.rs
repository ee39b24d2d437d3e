//! Lists the differences for which two versions of a schema cannot read each other's records.

use std::fmt::Write as _;

use ottla_schema::registry::{Registry, RegistryError, SchemaVersion};
use ottla_schema::{Parsed, Roles};
use ottla_types::text::printable;

/// Describes the differences between two versions, in both directions.
///
/// # Errors
/// A schema that they refer to is missing.
pub(super) fn compare(
    registry: &Registry,
    earlier: &SchemaVersion,
    later: &SchemaVersion,
) -> Result<String, RegistryError> {
    let (old, new) = (registry.parse(earlier)?, registry.parse(later)?);
    let name = |version: &SchemaVersion| format!("version {}", version.version);
    let (earlier, later) = (name(earlier), name(later));
    let mut text = String::new();
    describe(&mut text, (&new, &later), (&old, &earlier));
    describe(&mut text, (&old, &earlier), (&new, &later));
    Ok(text)
}

fn describe(text: &mut String, reader: (&Parsed, &str), writer: (&Parsed, &str)) {
    let roles = Roles { reader: reader.1, writer: writer.1 };
    let differences = reader.0.cannot_read(writer.0, roles);
    // Writing to a string cannot fail.
    let _ = match differences.is_empty() {
        true => writeln!(text, "Readers with {} understand records of {}.", reader.1, writer.1),
        false => writeln!(text, "Readers with {} do not understand {}:", reader.1, writer.1),
    };
    for difference in differences {
        let _ = writeln!(text, "  {}", printable(&difference.message));
    }
}
