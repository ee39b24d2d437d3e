//! A schema that a client sends: checked, parsed, and in the form in which it would be stored.

use super::Registry;
use super::content::{Content, NewSchema, SchemaVersion};
use super::error::RegistryError;
use super::metadata::{check_metadata, merge, with_version};
use super::rules::check_rules;
use super::subject::Subject;
use super::versions::Entry;
use crate::document::Document;
use crate::{Parsed, Referenced, Rules, SchemaType};

/// How long a schema may be.
const LONGEST_TEXT: usize = 1 << 20;
/// How many schemas one may refer to directly.
const MOST_REFERENCES: usize = 100;

pub(super) struct Draft {
    pub parsed: Parsed,
    pub content: Content,
    /// Is its text the same for all schemas that mean the same?
    pub normalized: bool,
}

impl Registry {
    /// Parses a schema that a client sends for a subject.
    pub(super) fn draft(
        &self,
        subject: &Subject,
        schema: &NewSchema,
        normalize: bool,
        rules: Rules,
    ) -> Result<Draft, RegistryError> {
        let text = schema.text().ok_or_else(|| RegistryError::invalid_schema("Empty schema"))?;
        let references = schema.references.as_deref().unwrap_or_default();
        check_size(text, references.len())?;
        schema.metadata.as_ref().map_or(Ok(()), check_metadata)?;
        schema.rule_set.as_ref().map_or(Ok(()), check_rules)?;

        let schema_type = schema.schema_type.as_deref().unwrap_or(SchemaType::default().name());
        let schema_type = SchemaType::from_name(schema_type).ok_or_else(|| {
            RegistryError::invalid_schema(format!(
                "there is no schema type {schema_type}, only AVRO, JSON and PROTOBUF"
            ))
        })?;
        let mut references = self.pinned(subject, references)?;
        let needed = self.needed(subject, schema.version, &references)?;
        let parsed = parse(schema_type, text, &needed, rules)?;
        let text = if normalize {
            references.sort();
            references.dedup();
            parsed.normalized()
        } else {
            parsed.canonical()
        };
        let (metadata, rule_set) = (schema.metadata.clone(), schema.rule_set.clone());
        let content = Content::new(schema_type, text, references, metadata, rule_set);
        Ok(Draft { parsed, content, normalized: normalize })
    }

    /// The schema with the metadata and rules that it would be registered with: without its own it
    /// takes those of the latest version, and the configuration may add some.
    pub(super) fn completed(&self, subject: &Subject, draft: Draft) -> Draft {
        let Draft { parsed, mut content, normalized } = draft;
        let config = self.config_within(Some(subject));
        let latest = self.latest(subject).map(|(_, stored)| &stored.content);
        let complete = |own: Option<Document>, latest: Option<Document>, kind: &str| {
            let below = merge(config.document(&format!("default{kind}")), own.or(latest));
            merge(below, config.document(&format!("override{kind}")))
        };
        let latest_metadata = latest.and_then(|latest| latest.metadata.clone());
        let latest_rules = latest.and_then(|latest| latest.rule_set.clone());
        let metadata = complete(content.metadata.take(), latest_metadata, "Metadata");
        let rule_set = complete(content.rule_set.take(), latest_rules, "RuleSet");
        Draft { parsed, content: annotated(content, metadata, rule_set), normalized }
    }

    /// Parses a registered version with all that it refers to.
    ///
    /// # Errors
    /// It does not parse. That happens only if another registry has accepted it.
    pub fn parse(&self, schema: &SchemaVersion) -> Result<Parsed, RegistryError> {
        let mut left_bytes = usize::MAX;
        self.parse_content(&Subject::new(&schema.subject), &schema.content, &mut left_bytes)
    }

    /// Parses one of many versions, as long as there are bytes left for it.
    pub(super) fn parse_entry(
        &self,
        (key, stored): Entry<'_>,
        left_bytes: &mut usize,
    ) -> Result<Parsed, RegistryError> {
        self.parse_content(&key.subject, &stored.content, left_bytes)
    }

    fn parse_content(
        &self,
        subject: &Subject,
        content: &Content,
        left_bytes: &mut usize,
    ) -> Result<Parsed, RegistryError> {
        if *left_bytes == 0 {
            return Err(RegistryError::too_large("the request needs too many schemas"));
        }
        let needed = self.needed(subject, None, &content.references)?;
        let needed_bytes = needed.iter().map(|schema| schema.text.len()).sum::<usize>();
        *left_bytes = left_bytes.saturating_sub(content.schema.len() + needed_bytes);
        parse(content.schema_type, &content.schema, &needed, Rules::Registered)
    }

    /// Are schemas of this subject normalised?
    pub(super) fn normalizes(&self, subject: &Subject, requested: bool) -> bool {
        requested || self.config_within(Some(subject)).normalizes()
    }
}

impl Draft {
    /// The schema with the number of its version in the metadata.
    pub fn numbered(mut self, version: i32) -> Self {
        let metadata = with_version(self.content.metadata.take(), version);
        let rule_set = self.content.rule_set.take();
        Self { content: annotated(self.content, metadata, rule_set), ..self }
    }
}

fn annotated(content: Content, metadata: Option<Document>, rule_set: Option<Document>) -> Content {
    let Content { schema_type, schema, references, .. } = content;
    Content::new(schema_type, schema, references, metadata, rule_set)
}

fn parse(
    schema_type: SchemaType,
    text: &str,
    needed: &[Referenced],
    rules: Rules,
) -> Result<Parsed, RegistryError> {
    Parsed::parse(schema_type, text, needed, rules).map_err(|fault| {
        RegistryError::new(42201, format!("Invalid schema of type {schema_type}, details: {fault}"))
    })
}

fn check_size(text: &str, references: usize) -> Result<(), RegistryError> {
    if text.len() > LONGEST_TEXT {
        let message = format!(
            "the schema has {} bytes; at most {LONGEST_TEXT} are possible. Split it and \
             refer to the parts",
            text.len()
        );
        return Err(RegistryError::too_large(message));
    }
    if references > MOST_REFERENCES {
        let message = format!(
            "the schema has {references} references; at most {MOST_REFERENCES} are possible"
        );
        return Err(RegistryError::too_large(message));
    }
    Ok(())
}
