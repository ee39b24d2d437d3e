//! The records of the topic `_schemas`, in the format of Confluent's registry.

use std::sync::Arc;

use bytes::Bytes;

use super::subject::Subject;
use crate::Invalid;
use crate::document::Document;

/// The only tenant of a registry that serves one organisation.
const TENANT: &str = "default";

/// A record of `_schemas`. Without a value it deletes what the key names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record {
    pub key: Bytes,
    pub value: Option<Bytes>,
}

/// What a record is about. Of all records with the same key, compaction keeps the last.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Key {
    Schema(VersionKey),
    /// Without a subject it is the configuration for all.
    Config(Option<Subject>),
    Mode(Option<Subject>),
    Context(Arc<str>),
    /// All versions up to one are deleted, but not permanently.
    DeleteSubject(Subject),
    /// All deleted versions are forgotten.
    ClearSubject(Option<Subject>),
    /// The highest id that a context has ever given. It outlives the versions with that id, so that
    /// it is not given again. Other registries know the key as one to be skipped.
    HighestId(Arc<str>),
    /// Says nothing. Other registries write it to learn how long the topic is.
    Noop,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct VersionKey {
    pub subject: Subject,
    pub version: i32,
}

impl Key {
    pub fn parse(bytes: &[u8]) -> Result<Self, Invalid> {
        let members = parse(bytes)?;
        let text = |name: &str| members.get(name).and_then(Document::as_str);
        let subject = || text("subject").map(Subject::new);
        let scope = || subject().filter(|subject| !subject.text().is_empty());
        let missing = |name: &str| Invalid(format!("the key has no valid `{name}`"));
        match text("keytype").ok_or_else(|| missing("keytype"))? {
            "SCHEMA" => {
                let subject = subject().ok_or_else(|| missing("subject"))?;
                let version = integer(&members, "version").filter(|version| *version > 0);
                let version = version.ok_or_else(|| missing("version"))?;
                Ok(Self::Schema(VersionKey { subject, version }))
            }
            "CONFIG" => Ok(Self::Config(scope())),
            "MODE" => Ok(Self::Mode(scope())),
            "CONTEXT" => match text("context") {
                Some(context) => Ok(Self::Context(context.into())),
                None => Err(missing("context")),
            },
            "DELETE_SUBJECT" => {
                subject().map(Self::DeleteSubject).ok_or_else(|| missing("subject"))
            }
            "CLEAR_SUBJECT" => Ok(Self::ClearSubject(scope())),
            "NOOP" => Ok(text("context").map_or(Self::Noop, |name| Self::HighestId(name.into()))),
            other => Err(Invalid(format!("records of type {other} are unknown"))),
        }
    }

    /// The key's only form in records that this registry writes.
    pub fn encode(&self) -> Bytes {
        let of_subject = |subject: &Subject| ("subject", text(subject.text()));
        let (keytype, members) = match self {
            Self::Schema(key) => {
                ("SCHEMA", vec![of_subject(&key.subject), ("version", number(key.version))])
            }
            Self::Config(subject) => ("CONFIG", subject.iter().map(of_subject).collect()),
            Self::Mode(subject) => ("MODE", subject.iter().map(of_subject).collect()),
            Self::Context(context) => {
                ("CONTEXT", vec![("tenant", text(TENANT)), ("context", text(context))])
            }
            Self::DeleteSubject(subject) => ("DELETE_SUBJECT", vec![of_subject(subject)]),
            Self::ClearSubject(subject) => {
                ("CLEAR_SUBJECT", subject.iter().map(of_subject).collect())
            }
            Self::HighestId(context) => ("NOOP", vec![("context", text(context))]),
            Self::Noop => ("NOOP", Vec::new()),
        };
        let format = i32::from(matches!(self, Self::Schema(_)));
        let first = [("keytype", text(keytype))];
        let last = [("magic", number(format))];
        object(first.into_iter().chain(members).chain(last)).to_string().into()
    }
}

/// Parses the JSON of a key or a value.
pub(super) fn parse(bytes: &[u8]) -> Result<Document, Invalid> {
    Document::parse(std::str::from_utf8(bytes).map_err(Invalid::new)?)
}

/// A member that must be a small whole number.
pub(super) fn integer(object: &Document, name: &str) -> Option<i32> {
    match object.get(name)? {
        Document::Number(number) => i32::try_from(number.as_i64()?).ok(),
        _ => None,
    }
}

pub(super) fn text(text: &str) -> Document {
    Document::Text(text.to_owned())
}

pub(super) fn number(number: i32) -> Document {
    Document::Number(number.into())
}

/// The members of an object.
pub(super) fn named(
    members: impl IntoIterator<Item = (&'static str, Document)>,
) -> Vec<(String, Document)> {
    members.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}

pub(super) fn object(members: impl IntoIterator<Item = (&'static str, Document)>) -> Document {
    Document::Object(named(members))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn record_keys_round_trip_in_the_form_of_other_registries() {
        for text in [
            r#"{"keytype":"SCHEMA","subject":"orders-value","version":3,"magic":1}"#,
            r#"{"keytype":"CONFIG","subject":":.west:orders","magic":0}"#,
            r#"{"keytype":"CONFIG","magic":0}"#,
            r#"{"keytype":"MODE","magic":0}"#,
            r#"{"keytype":"CONTEXT","tenant":"default","context":".west","magic":0}"#,
            r#"{"keytype":"DELETE_SUBJECT","subject":"a","magic":0}"#,
            r#"{"keytype":"CLEAR_SUBJECT","subject":"a","magic":0}"#,
            r#"{"keytype":"NOOP","magic":0}"#,
            r#"{"keytype":"NOOP","context":".","magic":0}"#,
        ] {
            assert_eq!(Key::parse(text.as_bytes()).unwrap().encode(), text);
        }
    }

    #[test]
    fn malformed_and_unknown_record_keys_are_refused() {
        for (text, reason) in [
            ("", "no JSON"),
            ("{}", "`keytype`"),
            (r#"{"keytype":"SCHEMA","subject":"a"}"#, "`version`"),
            (r#"{"keytype":"SCHEMA","subject":"a","version":3000000000}"#, "`version`"),
            (r#"{"keytype":"SCHEMA","subject":"a","version":-2147483648}"#, "`version`"),
            (r#"{"keytype":"DEK","subject":"a"}"#, "DEK are unknown"),
        ] {
            let error = Key::parse(text.as_bytes()).unwrap_err().to_string();
            assert!(error.contains(reason), "{text}: {error}");
        }
    }
}
