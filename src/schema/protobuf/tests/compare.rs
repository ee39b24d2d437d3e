//! Every kind of change, in both directions.

use super::{Schema, proto3, referenced, schema};
use crate::Roles;

const ROLES: Roles<'_> = Roles { reader: "the new schema", writer: "version 3" };

/// The kinds and places, e.g. `FIELD_KIND_CHANGED #/A/1`.
fn differences(reader: &Schema, writer: &Schema) -> Vec<String> {
    let differences = reader.cannot_read(writer, ROLES);
    differences.into_iter().map(|one| format!("{} {}", one.kind, one.place)).collect()
}

/// An old and a new schema, why the new one cannot read the old one, and the reverse.
type Change = (&'static str, &'static str, &'static [&'static str], &'static [&'static str]);

const PROTO3: &[Change] = &[
    ("message A {}", "message A { int32 a = 1; }", &[], &[]),
    ("message A { int32 a = 1; }", "message A { int64 b = 1; }", &[], &[]),
    ("message A { string a = 1; }", "message A { repeated bytes a = 1; }", &[], &[]),
    ("message A {}", "message B {} message A {}", &[], &["MESSAGE_REMOVED #/B"]),
    ("message A { message B {} }", "message A {}", &["MESSAGE_REMOVED #/A/B"], &[]),
    (
        "package a; message A {}",
        "package b; message A {}",
        &["PACKAGE_CHANGED #/"],
        &["PACKAGE_CHANGED #/"],
    ),
    (
        "message A { int32 a = 1; }",
        "message A { sint32 a = 1; }",
        &["FIELD_SCALAR_KIND_CHANGED #/A/1"],
        &["FIELD_SCALAR_KIND_CHANGED #/A/1"],
    ),
    (
        "message A { map<string, int32> a = 2; }",
        "message A { map<string, string> a = 2; }",
        &["FIELD_SCALAR_KIND_CHANGED #/A/2"],
        &["FIELD_SCALAR_KIND_CHANGED #/A/2"],
    ),
    (
        "message A { int32 b = 1; } message B {}",
        "message A { B b = 1; } message B {}",
        &["FIELD_KIND_CHANGED #/A/1"],
        &["FIELD_KIND_CHANGED #/A/1"],
    ),
    (
        "message A { int32 b = 1; } enum B { X = 0; }",
        "message A { B b = 1; } enum B { X = 0; }",
        &[],
        &[],
    ),
    (
        "message A { B b = 1; } message B {} message C {}",
        "message A { C b = 1; } message B {} message C {}",
        &["FIELD_NAMED_TYPE_CHANGED #/A/1"],
        &["FIELD_NAMED_TYPE_CHANGED #/A/1"],
    ),
    (
        "message A { optional int32 a = 1; }",
        "message A { repeated int32 a = 1; }",
        &["FIELD_NUMERIC_LABEL_CHANGED #/A/1"],
        &["FIELD_NUMERIC_LABEL_CHANGED #/A/1"],
    ),
    (
        "message A { int32 a = 1; int32 b = 2; }",
        "message A { oneof o { int32 a = 1; int32 b = 2; } }",
        &["MULTIPLE_FIELDS_MOVED_TO_ONEOF #/A/o"],
        &[],
    ),
    (
        "message A { int32 a = 1; oneof o { int32 b = 2; } }",
        "message A { oneof o { int32 a = 1; int32 b = 2; } }",
        &["FIELD_MOVED_TO_EXISTING_ONEOF #/A/o"],
        &[],
    ),
    (
        "message A { int32 a = 1; }",
        "message A { oneof o { int32 a = 1; int32 b = 2; } }",
        &[],
        &["ONEOF_FIELD_REMOVED #/A/o/2"],
    ),
    ("message A { oneof o { int32 a = 1; int32 b = 2; } }", "message A {}", &[], &[]),
];

const PROTO2: &[Change] = &[
    (
        "message A { optional int32 a = 1; }",
        "message A { optional int32 a = 1; required int32 b = 2; }",
        &["REQUIRED_FIELD_ADDED #/A/2"],
        &["REQUIRED_FIELD_REMOVED #/A/2"],
    ),
    (
        "message A { optional int32 a = 1; }",
        "message A { required int32 a = 1; }",
        &["FIELD_NUMERIC_LABEL_CHANGED #/A/1"],
        &["FIELD_NUMERIC_LABEL_CHANGED #/A/1"],
    ),
    ("message A { optional string a = 1; }", "message A { repeated string a = 1; }", &[], &[]),
];

#[test]
fn compatibility_verdicts_match_other_registries() {
    let proto3 = PROTO3.iter().map(|change| (proto3(change.0), proto3(change.1), change));
    let proto2 = PROTO2.iter().map(|change| (schema(change.0), schema(change.1), change));
    for (old, new, (.., backward, forward)) in proto3.chain(proto2) {
        assert_eq!(
            differences(&new, &old),
            *backward,
            "{} -> {}",
            old.canonical(),
            new.canonical()
        );
        assert_eq!(differences(&old, &new), *forward, "{} <- {}", old.canonical(), new.canonical());
    }
}

#[test]
fn imported_types_are_compared_by_content() {
    let text =
        "syntax = \"proto3\"; import \"b.proto\"; message A { b.B x = 1; repeated b.B y = 2; }";
    let with = |imported: &str| {
        let imported = format!("syntax = \"proto3\"; package b; {imported}");
        Schema::parse(text, &[referenced("b.proto", &imported)]).unwrap()
    };
    let old = with("message B { C c = 1; } message C { int32 a = 1; B b = 2; }");
    let wider = with("message B { C c = 1; } message C { int64 a = 1; B b = 2; } message D {}");
    let other = with("message B { C c = 1; } message C { string a = 1; B b = 2; }");
    assert_eq!(differences(&wider, &old), [""; 0]);
    let mut found = differences(&other, &old);
    found.sort();
    assert_eq!(
        found,
        [
            "FIELD_NAMED_TYPE_CHANGED #/A/1",
            "FIELD_NAMED_TYPE_CHANGED #/A/2",
            "FIELD_NAMED_TYPE_CHANGED #/B/1",
            "FIELD_NAMED_TYPE_CHANGED #/C/2",
            "FIELD_SCALAR_KIND_CHANGED #/C/1",
        ]
    );
}

#[test]
fn incompatibility_message_names_the_path_and_both_schemas() {
    let old = proto3("message A { message B { int32 price = 1; } }");
    let new = proto3("message A { message B { string price = 1; } }");
    let message = |reader: &Schema, writer| reader.cannot_read(writer, ROLES)[0].message.clone();
    assert_eq!(
        message(&new, &old),
        "field `A.B.price` is `string` in the new schema, but `int32` in version 3"
    );
    assert_eq!(
        message(&proto3("message C {}"), &old),
        "message `A` is in version 3, but missing in the new schema"
    );
}

#[test]
fn at_most_a_hundred_differences_are_reported() {
    let fields =
        |kind| (1..500).map(|number| format!("{kind} f{number} = {number};")).collect::<String>();
    let old = proto3(&format!("message A {{ {} }}", fields("int32")));
    let new = proto3(&format!("message A {{ {} }}", fields("string")));
    assert_eq!(differences(&new, &old).len(), 100);
}
