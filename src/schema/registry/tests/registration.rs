//! Ids, versions and the lookup of registered schemas.

use super::{Bench, schema};
use crate::document::Document;
use crate::registry::{SchemaVersion, Version};

#[test]
fn equal_schemas_share_an_id_and_are_registered_once() {
    Bench::play(&[
        ("register a x", "version 1 id 1"),
        ("register a x", "version 1 id 1"),
        ("register b x", "version 1 id 1"),
        ("register a x y=", "version 2 id 2"),
        ("register b z=", "version 2 id 3"),
        ("register a x", "version 1 id 1"),
        ("register a x version:-1", "version 3 id"),
        ("register a x version:9", "42201 Invalid schema: Version is not one more"),
        ("register a x y= z= version:4", "version 4 id"),
    ]);
}

#[test]
fn contexts_have_ids_of_their_own() {
    let bench = Bench::play(&[
        ("register a x", "version 1 id 1"),
        ("register a x y=", "version 2 id 2"),
        ("register :.west:a x y=", "version 1 id 1"),
        ("register :.west:b x", "version 1 id 2"),
    ]);
    let named = |id, subject| match bench.registry.schema_by_id(id, subject) {
        Ok(schema) => format!("{} {}", schema.subject, schema.version),
        Err(error) => error.code.to_string(),
    };
    for (id, subject, found) in [
        (1, None, "a 1"),
        (2, None, "a 2"),
        (3, None, "40403"),
        (2, Some(":.west:"), ":.west:b 1"),
        (2, Some(":.west:a"), "40403"),
        // A client that knows nothing of contexts names only the subject.
        (2, Some("b"), ":.west:b 1"),
        (1, Some("elsewhere"), "a 1"),
    ] {
        assert_eq!(named(id, subject), found, "{id} {subject:?}");
    }
    let guid = bench.registry.schema_by_id(2, None).unwrap().content.guid.to_string();
    let ids = bench.registry.ids_of_guid(&guid);
    assert_eq!(
        ids.iter().map(|id| (&*id.context, id.id)).collect::<Vec<_>>(),
        [(".", 2), (".west", 1)]
    );
}

#[test]
fn invalid_schemas_and_subjects_are_refused_with_their_error_codes() {
    let long = "x".repeat(1_100_000);
    let many = "needs:N@a/1 ".repeat(101);
    for (words, fault) in [
        ("", "42201 Invalid schema: Empty schema"),
        (
            "needs:M@b/1",
            "42201 Invalid schema: No schema reference found for subject \"b\" and version 1",
        ),
        ("x type:XML", "42201 Invalid schema: there is no schema type XML"),
        ("x id:7", "42205 Subject a in context . is not in import mode"),
        (&long, "42209 the schema has 1100"),
        (&many, "42209 the schema has 101 references"),
    ] {
        Bench::play(&[(&format!("register a {words}"), fault)]);
    }
    for subject in ["", ":.west:", "a\nb", "__GLOBAL", ":.__GLOBAL:a"] {
        let mut bench = Bench::default();
        assert!(bench.change(&format!("register {subject} x")).starts_with("42208"), "{subject}");
    }
}

#[test]
fn schema_too_large_for_a_record_is_refused() {
    // Quotes take two bytes in a record's JSON.
    let name = "\"".repeat(600_000);
    let mut new = schema("x");
    let note = Document::Object(vec![("note".to_owned(), Document::Text(name))]);
    new.metadata = Some(Document::Object(vec![("properties".to_owned(), note)]));
    let outcome = Bench::default().register("a", new);
    assert!(outcome.starts_with("42209"), "{outcome}");
}

#[test]
fn lookups_find_what_was_registered() {
    let mut bench = Bench::play(&[
        ("register a x", "version 1"),
        ("register a x y= tag:new", "version 2"),
        ("register :.west:b z", "version 1"),
        ("delete a 1", "deleted 1"),
    ]);
    let found = |bench: &Bench, subject, words, deleted| match bench.registry.lookup(
        subject,
        &schema(words),
        false,
        deleted,
    ) {
        Ok(SchemaVersion { version, .. }) => version.to_string(),
        Err(error) => error.code.to_string(),
    };
    for (subject, words, deleted, expected) in [
        ("a", "x y= tag:new", false, "2"),
        // The latest version's metadata belong to schemas without.
        ("a", "x y=", false, "2"),
        ("a", "x y= tag:old", false, "40403"),
        ("a", "x", false, "40403"),
        ("a", "x", true, "1"),
        ("b", "z", false, "1"),
        ("c", "x", false, "40401"),
    ] {
        assert_eq!(found(&bench, subject, words, deleted), expected, "{subject} {words}");
    }
    bench.go_on(&[(r#"config alias {"alias":"a"}"#, r#"{"alias":"a"}"#)]);
    assert_eq!(found(&bench, "alias", "x y=", false), "2");
}

#[test]
fn schema_version_serializes_as_the_api_json() {
    let mut bench = Bench::play(&[("register a x", "")]);
    let mut other = schema("needs:R@a/1 tag:t type:JSON");
    other.schema = Some("{ }".to_owned());
    bench.register("b", other);
    for (subject, expected) in [
        (
            "a",
            r#"{"subject":"a","version":1,"id":1,"guid":"GUID","schema":"{\"type\":\"record\",\"name\":\"R\",\"fields\":[{\"name\":\"x\",\"type\":\"string\"}]}"}"#,
        ),
        (
            "b",
            r#"{"subject":"b","version":1,"id":2,"guid":"GUID","schemaType":"JSON","references":[{"name":"R","subject":"a","version":1}],"metadata":{"properties":{"tag":"t"}},"schema":"{}"}"#,
        ),
    ] {
        let version = bench.registry.version(subject, Version::Latest, false).unwrap();
        let text = serde_json::to_string(&version).unwrap();
        assert_eq!(text.replace(&version.content.guid.to_string(), "GUID"), expected);
        assert_eq!(serde_json::from_str::<SchemaVersion>(&text).unwrap(), version);
    }
}

#[test]
fn ids_leave_one_gap_for_each_succession_in_all_contexts() {
    let mut bench = Bench::default();
    let mut register = |subject: &str, occasion: &str| {
        bench.log.extend(bench.registry.skip_ids(occasion));
        bench.change(&format!("register {subject} {}", subject.replace([':', '.'], "")));
        let mut replayed = super::Registry::default();
        bench.log.iter().for_each(|record| replayed.apply(record).unwrap());
        assert_eq!(replayed.skip_ids(occasion), None);
        replayed.highest_id(Some(subject))
    };
    let first = register("orders", "restore");
    assert!(first > 100_000, "{first}");
    assert_eq!(register("prices", "restore"), first + 1);
    assert_eq!(register(":.west:orders", "restore"), first);
    let later = register("users", "promotion");
    assert!(later > first + 100_000, "{later}");
    assert_ne!(later - first - 1, first, "both gaps are equally long");
}
