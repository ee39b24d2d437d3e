//! Schemas that refer to others.

use super::{Schema, differences, referenced, schema};

/// Whether the schema takes an object whose `a` is a text, and none whose `a` is a number.
fn demands_text(schema: &Schema) -> bool {
    schema.encode(r#"{"a":"b"}"#).is_ok() && schema.encode(r#"{"a":1}"#).is_err()
}

#[test]
fn a_reference_is_found_by_its_name_or_id() {
    let text = r#"{"type":"string"}"#;
    let with_id = r#"{"$id":"http://types/text","definitions":{"t":{"type":"string"}}}"#;
    for (root, name, text) in [
        (r#"{"properties":{"a":{"$ref":"text.json"}}}"#, "text.json", text),
        (r#"{"properties":{"a":{"$ref":"text.json"}}}"#, "./text.json", text),
        (r#"{"$id":"http://x/y.json","properties":{"a":{"$ref":"text.json"}}}"#, "text.json", text),
        (
            r#"{"$id":"y.json","properties":{"a":{"$ref":"types/text.json"}}}"#,
            "types/text.json",
            text,
        ),
        (r#"{"properties":{"a":{"$ref":"http://x/text.json"}}}"#, "http://x/text.json", text),
        (r#"{"properties":{"a":{"$ref":"com.example.Text"}}}"#, "com.example.Text", text),
        (r##"{"properties":{"a":{"$ref":"http://types/text#/definitions/t"}}}"##, "text", with_id),
        (
            r#"{"$schema":"http://json-schema.org/draft-04/schema#","id":"http://x/y","properties":{"a":{"$ref":"text"}}}"#,
            "text",
            text,
        ),
        (
            r#"{"$schema":"https://json-schema.org/draft/2020-12/schema","properties":{"a":{"$ref":"text"}}}"#,
            "text",
            text,
        ),
    ] {
        let schema = Schema::parse(root, &[referenced(name, text)]);
        assert!(demands_text(&schema.unwrap_or_else(|error| panic!("{root}: {error}"))), "{root}");
    }
}

#[test]
fn transitive_references_are_resolved() {
    let given = [
        referenced("text.json", r#"{"definitions":{"short":{"type":"string"}}}"#),
        referenced(
            "types.json",
            r##"{"$id":"http://x/types.json","$ref":"text.json#/definitions/short"}"##,
        ),
    ];
    let read = |text| Schema::parse(text, &given).unwrap();
    let direct = schema(r#"{"properties":{"a":{"type":"string"}}}"#);
    let through_others = read(r#"{"properties":{"a":{"$ref":"types.json"}}}"#);
    assert!(demands_text(&through_others));
    assert_eq!(differences(&direct, &through_others), [""; 0]);
}

#[test]
fn local_references_are_resolved() {
    for text in [
        r##"{"properties":{"a":{"$ref":"#/definitions/t"}},"definitions":{"t":{"type":"string"}}}"##,
        r##"{"properties":{"a":{"$ref":"#t"}},"definitions":{"t":{"$id":"#t","type":"string"}}}"##,
        r##"{"$schema":"https://json-schema.org/draft/2019-09/schema","properties":{"a":{"$ref":"#t"}},"$defs":{"t":{"$anchor":"t","type":"string"}}}"##,
        r##"{"$schema":"https://json-schema.org/draft/2020-12/schema","properties":{"a":{"$ref":"t"}},"$defs":{"t":{"$id":"t","type":"string"}}}"##,
    ] {
        assert!(demands_text(&schema(text)), "{text}");
        assert_eq!(
            differences(&schema(r#"{"properties":{"a":{"type":"null"}}}"#), &schema(text)),
            ["TYPE_CHANGED #/properties/a"]
        );
    }
}

#[test]
fn unresolvable_reference_is_refused_with_its_name() {
    for (text, message) in [
        (r#"{"$ref":"other.json"}"#, "`other.json`, which is not among its references"),
        (r#"{"$ref":"http://x/other.json"}"#, "`http://x/other.json`, which is not among"),
        (r##"{"$ref":"#/definitions/t"}"##, "`#/definitions/t` leads to no place"),
        (r##"{"$ref":"#t"}"##, "`#t` leads to no place"),
        (r##"{"$ref":"#"}"##, "`#` leads back to itself"),
        (
            r##"{"definitions":{"a":{"$ref":"#/definitions/b"},"b":{"$ref":"#/definitions/a"}},"properties":{"c":{"$ref":"#/definitions/a"}}}"##,
            "leads back to itself",
        ),
    ] {
        let error = Schema::parse(text, &[]).unwrap_err().to_string();
        assert!(error.contains(message), "{text}: {error}");
    }
}
