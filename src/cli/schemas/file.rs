//! A schema in a file, with the schemas that it refers to.

use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use clap::Args;

use ottla_schema::SchemaType;
use ottla_schema::registry::{NewSchema, Reference};
use ottla_storage::read_text;

#[derive(Debug, Clone, Args)]
pub(crate) struct FileArgs {
    /// The file with the schema
    file: PathBuf,
    /// AVRO, JSON or PROTOBUF (default: by the file's name, .avsc, .json or .proto)
    #[arg(long = "type", value_name = "TYPE", value_parser = schema_type)]
    schema_type: Option<SchemaType>,
    /// A registered schema that this one refers to, by the name it uses; may be given several times
    #[arg(long, value_name = "NAME=SUBJECT:VERSION", value_parser = reference)]
    reference: Vec<Reference>,
}

fn schema_type(text: &str) -> Result<SchemaType, String> {
    SchemaType::from_name(&text.to_ascii_uppercase())
        .ok_or_else(|| "there are AVRO, JSON and PROTOBUF".to_owned())
}

fn reference(text: &str) -> Result<Reference, String> {
    let parse = || {
        // Names may be URIs, and subjects may have a context in front: the last signs count.
        let (rest, version) = text.rsplit_once(':')?;
        let (name, subject) = rest.rsplit_once('=')?;
        let version = version.parse().ok()?;
        Some(Reference { name: name.into(), subject: subject.into(), version })
    };
    parse()
        .ok_or_else(|| "say NAME=SUBJECT:VERSION, such as common.proto=common-value:1".to_owned())
}

impl FileArgs {
    /// Reads the file as the body of a registration.
    pub fn read(&self) -> anyhow::Result<NewSchema> {
        let mut schema = read(&self.file, self.schema_type)?;
        schema.references = Some(self.reference.clone());
        Ok(schema)
    }
}

/// Reads a schema without references.
pub(crate) fn read(path: &Path, schema_type: Option<SchemaType>) -> anyhow::Result<NewSchema> {
    let text = read_text(path).with_context(|| format!("cannot read {}", path.display()))?;
    let Some(schema_type) = schema_type.or_else(|| by_name(path)) else {
        bail!("{}: say its --type, AVRO, JSON or PROTOBUF", path.display());
    };
    Ok(NewSchema {
        schema: Some(text),
        schema_type: Some(schema_type.name().to_owned()),
        ..NewSchema::default()
    })
}

/// The language of a schema by the ending of its file's name.
fn by_name(path: &Path) -> Option<SchemaType> {
    match path.extension()?.to_str()?.to_ascii_lowercase().as_str() {
        "avsc" | "avro" => Some(SchemaType::Avro),
        "json" => Some(SchemaType::Json),
        "proto" => Some(SchemaType::Protobuf),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn schema_references_may_have_uris_as_names() {
        for (text, expected) in [
            ("common.proto=common-value:1", Some(("common.proto", "common-value", 1))),
            ("http://a/b?c=d=common:2", Some(("http://a/b?c=d", "common", 2))),
            ("a=b", None),
            ("a=b:latest", None),
            ("b:1", None),
        ] {
            let read = reference(text).ok();
            let read = read.as_ref().map(|it| (&*it.name, &*it.subject, it.version));
            assert_eq!(read, expected, "{text}");
        }
    }

    #[test]
    fn schema_type_follows_the_file_extension() {
        for (name, expected) in [
            ("order.avsc", Some(SchemaType::Avro)),
            ("order.JSON", Some(SchemaType::Json)),
            ("a.b/order.proto", Some(SchemaType::Protobuf)),
            ("order", None),
            ("order.txt", None),
        ] {
            assert_eq!(by_name(Path::new(name)), expected, "{name}");
        }
    }
}
