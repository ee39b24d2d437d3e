//! Schemas that come from another registry: one by one, or as a dump of its topic.

use bytes::Bytes;

use super::{Bench, compact, replay};
use crate::document::Document;
use crate::registry::{Deleted, NewSchema, Record, Version};

#[test]
fn imported_schemas_keep_their_ids_and_versions() {
    Bench::play(&[
        ("register a x", "version 1 id 1"),
        ("mode * IMPORT", "42205 Cannot import since found existing subjects"),
        ("delete-subject a", ""),
        ("mode * IMPORT", "mode IMPORT"),
        ("register a x", "42205 Subject a in context . is not in read-write mode"),
        ("register a x id:40 version:7", "version 7 id 40"),
        ("register a x id:40 version:7", "version 7 id 40"),
        // Nothing is compared.
        ("register a y id:30 version:3", "version 3 id 30"),
        ("register b y id:40 version:1", "42205 Overwrite new schema with id 40"),
        ("mode * READWRITE", "mode READWRITE"),
        ("register b z", "version 1 id 41"),
    ]);
}

fn record(key: &str, value: &str) -> Record {
    let value = (!value.is_empty()).then(|| Bytes::from(value.to_owned()));
    Record { key: Bytes::from(key.to_owned()), value }
}

#[test]
fn schemas_topic_of_another_registry_can_be_loaded() {
    let dump = [
        // An old form of the key, and members that are unknown here.
        record(
            r#"{"keytype":"CONFIG","subject":null,"magic":0}"#,
            r#"{"compatibilityLevel":"NONE"}"#,
        ),
        record(
            r#"{"keytype":"SCHEMA","subject":"a","version":1,"magic":0}"#,
            r#"{"subject":"a","version":1,"id":5,"schema":"{ \"type\":\"record\", \"name\":\"R\",\"fields\":[{\"name\":\"x\",\"type\":\"string\"}]}","deleted":false,"origin":{"x":1}}"#,
        ),
        record(r#"{"keytype":"NOOP","magic":0}"#, ""),
    ];
    let mut bench = Bench { registry: replay(&dump), log: dump.to_vec() };
    // It is found although it was written with other spaces.
    bench.go_on(&[("register a x", "version 1 id 5"), ("delete a 1", "deleted 1")]);
    let written =
        String::from_utf8(bench.log.last().unwrap().value.clone().unwrap().to_vec()).unwrap();
    assert!(written.ends_with(r#""deleted":true,"origin":{"x":1}}"#), "{written}");

    bench.go_on(&[("delete a 1 permanently", ""), ("delete-config *", "")]);
    // Nothing of it comes back when compaction has removed the deletions.
    assert_eq!(replay(&compact(&bench.log, false)), bench.registry);
}

/// Plays changes, after which another registry writes a record.
fn followed_by(lines: &[(&str, &str)], foreign: Record) -> Bench {
    let mut bench = Bench::play(lines);
    bench.registry.apply(&foreign).unwrap();
    bench.log.push(foreign);
    bench
}

#[test]
fn highest_id_that_another_registry_deleted_is_kept_with_the_next_version() {
    let mut bench = followed_by(
        &[("register a x", "version 1 id 1"), ("register b y", "version 1 id 2")],
        record(r#"{"keytype":"SCHEMA","subject":"b","version":1,"magic":1}"#, ""),
    );
    bench.go_on(&[("register c x", "version 1 id 1")]);
    bench.registry = replay(&compact(&bench.log, true));
    bench.go_on(&[("register d z", "version 1 id 3")]);
}

#[test]
fn versions_that_another_registry_cleared_stay_gone_after_compaction() {
    let mut bench = followed_by(
        &[
            ("register a x", "version 1"),
            ("register a x y=", "version 2"),
            ("delete-subject a", "deleted [1, 2]"),
        ],
        record(r#"{"keytype":"CLEAR_SUBJECT","subject":"a","magic":0}"#, r#"{"subject":"a"}"#),
    );
    bench.go_on(&[("register a z", "version 1 id 3"), ("delete-subject a", "deleted [1]")]);
    bench.registry = replay(&compact(&bench.log, true));
    assert_eq!(bench.versions("a", Deleted::Included), "[1]");
}

/// A registry with version 1 of the subject `a`, which another registry has stored under the id 5.
fn taken_over(schema_type: &str, text: &str) -> Bench {
    let value = Document::parse(&format!(
        r#"{{"subject":"a","version":1,"id":5,"schemaType":"{schema_type}"}}"#
    ));
    let Ok(Document::Object(mut members)) = value else { unreachable!() };
    members.push(("schema".to_owned(), Document::Text(text.to_owned())));
    let key = r#"{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}"#;
    let log = [record(key, &Document::Object(members).to_string())];
    Bench { registry: replay(&log), log: log.to_vec() }
}

fn schema(schema_type: &str, text: &str, id: Option<i32>) -> NewSchema {
    let (schema, schema_type) = (Some(text.to_owned()), Some(schema_type.to_owned()));
    NewSchema { schema, schema_type, id, ..NewSchema::default() }
}

#[test]
fn stored_schema_that_is_invalid_today_keeps_working() {
    let avro = |namespace: &str, fields: &str| {
        format!(r#"{{"type":"record","name":"R","namespace":"{namespace}","fields":[{fields}]}}"#)
    };
    let x = r#"{"name":"x","type":"string","default":null}"#;
    let symbol = r#"{"name":"x","type":{"type":"enum","name":"E","symbols":["a"],"default":"b"}}"#;
    let json = r#"{"type":"object","properties":{"x":{"type":"string"}},"required":["x","x"]}"#;
    for (schema_type, text) in [
        ("AVRO", avro("shop", x)),
        ("AVRO", avro("shop", symbol)),
        ("AVRO", avro("com.my-company", r#"{"name":"x","type":"string"}"#)),
        ("JSON", json.to_owned()),
    ] {
        let mut bench = taken_over(schema_type, &text);
        let same = schema(schema_type, &text, None);
        let found = bench.registry.lookup("a", &same, false, false).unwrap();
        assert_eq!((found.version, found.id), (1, 5), "{text}");
        let parsed = bench.registry.parse(&found).unwrap();
        let record = r#"{"x":"a"}"#;
        assert_eq!(parsed.decode(&parsed.encode(record).unwrap()).unwrap(), record, "{text}");
        assert_eq!(bench.register("a", same.clone()), "version 1 id 5", "{text}");
        let test = bench.registry.test_compatibility("a", None, &same, false, true).unwrap();
        assert!(test.is_compatible, "{test:?}");

        let refused = bench.register("new", same.clone());
        assert!(refused.starts_with("42201 "), "a new one has to keep all rules: {refused}");
        bench.go_on(&[("mode b IMPORT", "mode IMPORT")]);
        assert_eq!(bench.register("b", schema(schema_type, &text, Some(40))), "version 1 id 40");
    }
}

#[test]
fn new_version_is_compared_with_an_invalid_stored_one() {
    let fields = r#"{"name":"x","type":"string","default":null}"#;
    let old = format!(r#"{{"type":"record","name":"R","fields":[{fields}]}}"#);
    let mut bench = taken_over("AVRO", &old);
    bench.go_on(&[("register a y", "40901 "), ("register a x y=", "version 2 id 6")]);
    let mut bench = taken_over("JSON", r#"{"type":"string","examples":"a"}"#);
    let number = schema("JSON", r#"{"type":"number"}"#, None);
    assert!(bench.register("a", number).starts_with("40901 "));
    assert_eq!(bench.register("a", schema("JSON", "{}", None)), "version 2 id 6");
}

#[test]
fn unparsable_stored_schema_is_looked_up_by_its_text() {
    let text = "edition = \"2099\"; message A {}";
    let mut bench = taken_over("PROTOBUF", text);
    let same = schema("PROTOBUF", text, None);
    assert_eq!(bench.registry.lookup("a", &same, false, false).unwrap().id, 5);
    assert_eq!(bench.register("a", same), "version 1 id 5");
    let other = schema("PROTOBUF", &text.replace('A', "B"), None);
    assert_eq!(bench.registry.lookup("a", &other, false, false).unwrap_err().code, 42201);
    assert!(bench.register("a", other).starts_with("42201 "));
}

#[test]
fn registering_an_existing_schema_succeeds_in_every_mode() {
    for mode in ["READONLY", "READONLY_OVERRIDE", "IMPORT force"] {
        let mut bench = Bench::play(&[("register a x", "version 1 id 1")]);
        bench.go_on(&[
            (&format!("mode * {mode}"), "mode "),
            ("register a x", "version 1 id 1"),
            ("register a x y=", "42205 "),
            ("register b x", "42205 "),
        ]);
    }
}

#[test]
fn malformed_records_leave_the_state_unchanged() {
    let bench = Bench::play(&[("register a x", "version 1")]);
    let schema = r#"{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}"#;
    for (key, value) in [
        ("", "{}"),
        ("[]", "{}"),
        (r#"{"keytype":"DEK","subject":"a"}"#, "{}"),
        (schema, "no JSON"),
        (schema, "[]"),
        (schema, r#"{"id":1}"#),
        (schema, r#"{"id":1,"schema":"1","schemaType":"XML"}"#),
        (schema, r#"{"id":1,"schema":"1","references":[{"name":"a"}]}"#),
        (r#"{"keytype":"MODE","magic":0}"#, r#"{"mode":"FAST"}"#),
        (r#"{"keytype":"DELETE_SUBJECT","subject":"a","magic":0}"#, "{}"),
    ] {
        let mut registry = bench.registry.clone();
        assert!(registry.apply(&record(key, value)).is_err(), "{key} {value}");
        assert_eq!(registry, bench.registry, "{key} {value}");
        assert!(registry.version("a", Version::Latest, false).is_ok());
    }
}
