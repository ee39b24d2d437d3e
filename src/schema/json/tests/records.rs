//! Schemas as text, and records.

use super::{ROLES, Schema, differences, schema};
use crate::Rules;

#[test]
fn canonical_text_keeps_key_order_and_normalized_text_sorts_it() {
    let given = schema(
        "{ \"type\": \"object\",\n \"title\": \"Order\", \"properties\": {\"b\": true, \"a\": {\"maximum\": 1.50}} }",
    );
    assert_eq!(
        given.canonical(),
        r#"{"type":"object","title":"Order","properties":{"b":true,"a":{"maximum":1.50}}}"#
    );
    assert_eq!(
        given.normalized(),
        r#"{"properties":{"a":{"maximum":1.50},"b":true},"title":"Order","type":"object"}"#
    );
    assert_eq!(given.record_name().as_deref(), Some("Order"));
    for text in ["true", "false", "{}"] {
        assert_eq!((schema(text).canonical(), schema(text).record_name()), (text.to_owned(), None));
    }
}

#[test]
fn schema_invalid_for_its_draft_is_refused_with_the_path() {
    for (text, message) in [
        (r#"{"properties":{"a":{"type":"strnig"}}}"#, "`#/properties/a/type`"),
        (r#"{"pattern":"("}"#, "`#/pattern`"),
        (r#"{"patternProperties":{"(":true}}"#, "`#/patternProperties"),
        (r#"{"minLength":-1}"#, "`#/minLength`"),
        (r#""string""#, "a schema is an object"),
        ("{\"a\":\n}", "line 2"),
        (
            r#"{"$schema":"http://json-schema.org/draft-04/schema#","exclusiveMinimum":1}"#,
            "`#/exclusiveMinimum`",
        ),
    ] {
        let error = Schema::parse(text, &[]).unwrap_err().to_string();
        assert!(error.contains(message), "{text}: {error}");
    }
}

#[test]
fn registered_schema_may_be_invalid_for_its_draft() {
    let known = |text: &str| Schema::parse_by(Rules::Registered, text, &[]);
    let a = r#"{"type":"object","properties":{"a":{"type":"string"}},"additionalProperties":false"#;
    for fault in [r#""required":["a","a"]"#, r#""examples":1"#, r#""minProperties":-1"#] {
        let text = format!("{a},{fault}}}");
        assert!(Schema::parse(&text, &[]).is_err(), "{text}");
        let old = known(&text).unwrap();
        assert_eq!(
            (old.canonical(), old.decode(b"{\"a\": 1}").unwrap()),
            (text, r#"{"a":1}"#.to_owned())
        );
        // Without a validator nothing is checked, as in Confluent's clients.
        assert_eq!(old.encode(r#"{"a": 1}"#).unwrap(), br#"{"a":1}"#);
        // The next version is compared with it all the same.
        let next = |kind: &str| schema(&format!("{}}}", a.replace("string", kind)));
        assert_eq!(differences(&old, &next("string")), [""; 0]);
        assert_eq!(differences(&old, &next("integer")), ["TYPE_CHANGED #/properties/a"]);
    }
    let lost = known(r#"{"properties":{"a":{"$ref":"https://example.com/gone.json"}}}"#).unwrap();
    assert_eq!(lost.decode(b"{}").unwrap(), "{}");
    for (old, new) in [(&lost, &schema("{}")), (&schema("{}"), &lost)] {
        let found = new.cannot_read(old, ROLES);
        assert!(found.len() == 1 && found[0].message.contains("gone.json"), "{found:?}");
    }
    assert!(known("{").is_err());
}

#[test]
fn a_record_is_validated_when_it_is_encoded() {
    let order = schema(
        r#"{"type":"object","properties":{"price":{"type":"number"},"lines":{"items":{"type":"string"}}},"required":["price"]}"#,
    );
    let record = r#"{ "price": 12345678901234567890.123, "lines": ["a b"] }"#;
    let bytes = order.encode(record).unwrap();
    assert_eq!(
        order.decode(&bytes).unwrap(),
        r#"{"price":12345678901234567890.123,"lines":["a b"]}"#
    );
    let error = order.encode(r#"{"price":"1","lines":["a",2]}"#).unwrap_err().to_string();
    assert!(error.contains("`#/price`") && error.contains("`#/lines/1`"), "{error}");
    let error = order.encode("{}").unwrap_err().to_string();
    assert!(error.contains("price"), "{error}");
}

#[test]
fn record_that_is_not_json_fails_to_decode() {
    for (bytes, message) in [
        (&b"{\"a\":\xff}"[..], "byte 5 is not UTF-8"),
        (b"{\"a\":", "line 1 column 5"),
        (b"", "EOF"),
    ] {
        let error = schema("{}").decode(bytes).unwrap_err().to_string();
        assert!(error.contains(message), "{error}");
    }
}

#[test]
fn records_are_validated_by_the_keywords_of_their_draft() {
    for (dialect, record) in [
        (
            r#""$schema":"http://json-schema.org/draft-04/schema#","maximum":3,"exclusiveMaximum":true"#,
            "3",
        ),
        (r#""$schema":"http://json-schema.org/draft-04/schema#","required":[],"maximum":2"#, "3"),
        (r#""$schema":"http://json-schema.org/draft-06/schema#","const":2"#, "3"),
        (
            r#""$schema":"http://json-schema.org/draft-07/schema#","if":true,"then":{"maximum":2}"#,
            "3",
        ),
        (r#""if":true,"then":{"maximum":2}"#, "3"),
        (r#""$schema":"http://example.com/own","if":true,"then":{"maximum":2}"#, "3"),
        (
            r#""$schema":"https://json-schema.org/draft/2019-09/schema","dependentRequired":{"a":["b"]}"#,
            r#"{"a":1}"#,
        ),
        (
            r#""$schema":"https://json-schema.org/draft/2020-12/schema","prefixItems":[{"type":"null"}]"#,
            "[3]",
        ),
    ] {
        let schema = schema(&format!("{{{dialect}}}"));
        assert!(schema.encode(record).is_err(), "{dialect}");
        assert!(schema.encode("2").is_ok(), "{dialect}");
    }
}
