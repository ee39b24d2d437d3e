//! Plays a registry with its topic. Changes and questions are written as short lines of words.
//!
//! `register orders a b=` registers a record with the field `a` and the field `b`, which has a
//! default. `name:Order` gives the record a name, `needs:Money@prices/1` a reference, and `id:7`,
//! `version:3` and `tag:x` what they say.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod compatibility;
mod deletion;
mod import;
mod listing;
mod loading;
mod random;
mod references;
mod registration;
mod settings;

use std::collections::{BTreeMap, BTreeSet};

use super::{
    Change, ChangeResponse, Config, Deleted, Mode, NewSchema, Page, Record, Reference, Registry,
    Version,
};
use crate::document::Document;

/// A registry and everything that it has written.
#[derive(Default)]
struct Bench {
    registry: Registry,
    log: Vec<Record>,
}

impl Bench {
    /// Makes a change, and tells the answer or the error in a few words.
    fn change(&mut self, line: &str) -> String {
        self.make(&change(line))
    }

    fn register(&mut self, subject: &str, schema: NewSchema) -> String {
        let subject = subject.to_owned();
        self.make(&Change::Register { subject, schema, normalize: false, force: false })
    }

    fn make(&mut self, change: &Change) -> String {
        // Changes travel between nodes as JSON.
        let change = serde_json::to_string(change).unwrap();
        match self.registry.decide(serde_json::from_str(&change).unwrap()) {
            Ok(decided) => {
                for record in &decided.records {
                    self.registry.apply(record).unwrap();
                }
                self.log.extend(decided.records);
                let response = serde_json::to_string(&decided.response).unwrap();
                describe(&serde_json::from_str(&response).unwrap())
            }
            Err(error) => format!("{} {}", error.code, error.message),
        }
    }

    /// Plays changes, each with the beginning of its answer.
    fn play(lines: &[(&str, &str)]) -> Self {
        let mut bench = Self::default();
        bench.go_on(lines);
        bench
    }

    fn go_on(&mut self, lines: &[(&str, &str)]) {
        for (line, expected) in lines {
            let outcome = self.change(line);
            assert!(outcome.starts_with(expected), "{line}\n  gave {outcome}\n  not {expected}");
        }
    }

    fn subjects(&self, deleted: Deleted) -> String {
        self.registry.subjects(None, deleted, Page::default()).join(" ")
    }

    fn versions(&self, subject: &str, deleted: Deleted) -> String {
        match self.registry.versions(subject, deleted, Page::default()) {
            Ok(versions) => format!("{versions:?}"),
            Err(error) => error.code.to_string(),
        }
    }
}

fn replay(log: &[Record]) -> Registry {
    let mut registry = Registry::default();
    for record in log {
        registry.apply(record).unwrap();
    }
    registry
}

/// What compaction leaves of a log's first part; it may keep deletions for a while.
fn compact(log: &[Record], keeps_deletions: bool) -> Vec<Record> {
    let last: BTreeMap<_, _> =
        log.iter().enumerate().map(|(place, record)| (&record.key, place)).collect();
    let places: BTreeSet<_> = last.into_values().collect();
    let kept = places.into_iter().map(|place| &log[place]);
    kept.filter(|record| keeps_deletions || record.value.is_some()).cloned().collect()
}

fn describe(response: &ChangeResponse) -> String {
    match response {
        ChangeResponse::Schema(schema) => format!("version {} id {}", schema.version, schema.id),
        ChangeResponse::Version(version) => format!("deleted {version}"),
        ChangeResponse::Versions(versions) => format!("deleted {versions:?}"),
        ChangeResponse::Config(config) => config.as_request().to_string(),
        ChangeResponse::Mode(mode) => format!("mode {}", mode.map_or("none", Mode::name)),
        ChangeResponse::Nothing => "done".to_owned(),
    }
}

/// The change that a line means. `*` stands for the whole registry.
fn change(line: &str) -> Change {
    let (verb, rest) = line.split_once(' ').unwrap();
    let (subject, words) = rest.split_once(' ').unwrap_or((rest, ""));
    let scope = (subject != "*").then(|| subject.to_owned());
    let (subject, has) = (subject.to_owned(), |word| words.split(' ').any(|other| other == word));
    match verb {
        "register" => Change::Register {
            subject,
            schema: schema(words),
            normalize: has("normalize"),
            force: has("force"),
        },
        "delete" => Change::DeleteVersion {
            subject,
            version: Version::parse(words.split(' ').next().unwrap()).unwrap(),
            permanent: has("permanently"),
        },
        "delete-subject" => Change::DeleteSubject { subject, permanent: has("permanently") },
        "delete-context" => Change::DeleteContext { context: subject },
        "config" => Change::SetConfig { subject: scope, config: Document::parse(words).unwrap() },
        "delete-config" => Change::DeleteConfig { subject: scope },
        "mode" => {
            let mode = words.split(' ').next().filter(|mode| *mode != "none");
            let mode = mode.map(|mode| Mode::parse(mode).unwrap());
            Change::SetMode { subject: scope, mode, force: has("force") }
        }
        "delete-mode" => Change::DeleteMode { subject: scope, recursive: has("recursive") },
        _ => panic!("unknown change: {line}"),
    }
}

/// The schema that the words mean.
fn schema(words: &str) -> NewSchema {
    let (mut record, mut fields) = ("R", Vec::new());
    let mut schema = NewSchema::default();
    for word in words.split_whitespace().filter(|word| !["force", "normalize"].contains(word)) {
        match word.split_once(':') {
            Some(("name", name)) => record = name,
            Some(("id", id)) => schema.id = Some(id.parse().unwrap()),
            Some(("version", version)) => schema.version = Some(version.parse().unwrap()),
            Some(("type", schema_type)) => schema.schema_type = Some(schema_type.to_owned()),
            Some(("tag", tag)) => {
                let metadata = format!(r#"{{"properties":{{"tag":"{tag}"}}}}"#);
                schema.metadata = Some(Document::parse(&metadata).unwrap());
            }
            Some(("needs", target)) => {
                let (name, target) = target.split_once('@').unwrap();
                let (subject, version) = target.split_once('/').unwrap();
                fields.push(format!(r#"{{"name":"{name}","type":"{name}"}}"#));
                schema.references.get_or_insert_default().push(Reference {
                    name: name.into(),
                    subject: subject.into(),
                    version: version.parse().unwrap(),
                });
            }
            _ => fields.push(match word.strip_suffix('=') {
                Some(name) => format!(r#"{{"name":"{name}","type":"string","default":""}}"#),
                None => format!(r#"{{"name":"{word}","type":"string"}}"#),
            }),
        }
    }
    if !fields.is_empty() {
        let fields = fields.join(",");
        schema.schema =
            Some(format!(r#"{{"type":"record","name":"{record}","fields":[{fields}]}}"#));
    }
    schema
}

/// The configuration that holds for a subject, without its level.
fn level(registry: &Registry, subject: &str) -> &'static str {
    let config: Config = registry.config(Some(subject), true).unwrap();
    config.level().unwrap().name()
}
