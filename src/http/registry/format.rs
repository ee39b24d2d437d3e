//! The forms in which clients want a schema's text: the parameter `format`.

use std::sync::Arc;

use ottla_schema::registry::{Registry, RegistryError, SchemaVersion};
use ottla_schema::{Parsed, SchemaType};

/// The text of a schema in a format. A format that its language does not have gives the usual text,
/// as in other registries: clients name one before they know the language.
pub(super) fn formatted(
    registry: &Registry,
    schema: &SchemaVersion,
    format: Option<&str>,
) -> Result<Arc<str>, RegistryError> {
    let format = format.map(|format| format.trim().to_ascii_lowercase());
    // Only these need the schema parsed.
    if let (SchemaType::Protobuf, Some("serialized")) =
        (schema.content.schema_type, format.as_deref())
        && let Parsed::Protobuf(parsed) = registry.parse(schema)?
    {
        return Ok(parsed.serialized().into());
    }
    if let (SchemaType::Avro, Some("resolved")) = (schema.content.schema_type, format.as_deref())
        && let Parsed::Avro(parsed) = registry.parse(schema)?
    {
        return Ok(parsed.resolved().canonical().into());
    }
    Ok(Arc::clone(&schema.content.schema))
}
