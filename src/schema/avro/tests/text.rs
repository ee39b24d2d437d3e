//! Tests which texts are schemas, and in which form the registry keeps them.

use super::{Schema, fault, field, record, reference, schema};

#[test]
fn canonical_text_keeps_all_attributes_in_the_order_clients_expect() {
    for (text, canonical) in [
        (r#" "string" "#, r#""string""#),
        (r#"{"type": "string"}"#, r#""string""#),
        (r#"{"type":"long","doc":"x"}"#, r#""long""#),
        (
            r#"{"logicalType":"decimal","type":"bytes","scale":2,"precision":9}"#,
            r#"{"type":"bytes","logicalType":"decimal","scale":2,"precision":9}"#,
        ),
        (r#"["null", {"type":"int"}]"#, r#"["null","int"]"#),
        (
            r#"{"default":[],"items":"string","type":"array"}"#,
            r#"{"type":"array","items":"string","default":[]}"#,
        ),
        (r#"{"type":"map","values":["null","int"]}"#, r#"{"type":"map","values":["null","int"]}"#),
        (
            r#"{"aliases":["Old","x.Y"],"z":1,"a":{"k":2,"b":3},"fields":[{"aliases":["g"],"x":true,"order":"IGNORE","default":"d","doc":"why","type":"string","name":"f"},{"name":"h","type":"int","order":"ascending"}],"doc":"","name":"a.b.C","namespace":"ignored","type":"record"}"#,
            r#"{"type":"record","name":"C","namespace":"a.b","doc":"","fields":[{"name":"f","type":"string","doc":"why","default":"d","order":"ignore","aliases":["g"],"x":true},{"name":"h","type":"int"}],"z":1,"a":{"k":2,"b":3},"aliases":["Old","x.Y"]}"#,
        ),
        (
            r#"{"type":"enum","default":"A","symbols":["A","B"],"name":"E","doc":"d","p":1}"#,
            r#"{"type":"enum","name":"E","doc":"d","symbols":["A","B"],"default":"A","p":1}"#,
        ),
        (
            r#"{"size":16,"name":"F","type":"fixed","logicalType":"uuid","aliases":["G"]}"#,
            r#"{"type":"fixed","name":"F","size":16,"logicalType":"uuid","aliases":["G"]}"#,
        ),
        (
            &record(
                r#"{"name":"f","type":"double","default":"0.5"},{"name":"g","type":"float","default":"NaN"}"#,
            ),
            &record(
                r#"{"name":"f","type":"double","default":0.5},{"name":"g","type":"float","default":"NaN"}"#,
            ),
        ),
    ] {
        assert_eq!(schema(text).canonical(), canonical);
        assert_eq!(schema(canonical).canonical(), canonical);
    }
}

#[test]
fn names_are_written_as_short_as_their_namespace_allows() {
    let text = r#"{"type":"record","name":"n.R","fields":[
        {"name":"a","type":{"type":"fixed","name":"F","size":1}},
        {"name":"b","type":"n.F"},
        {"name":"c","type":{"type":"enum","name":"E","namespace":"","symbols":[]}},
        {"name":"d","type":"E"},
        {"name":"e","type":{"type":"fixed","name":"o.F","size":2}},
        {"name":"f","type":{"type":"o.F"}},
        {"name":"g","type":{"type":"fixed","name":"map","size":3}},
        {"name":"h","type":"n.map"},
        {"name":"i","type":["null","R"]}]}"#;
    let canonical = r#"{"type":"record","name":"R","namespace":"n","fields":[
        {"name":"a","type":{"type":"fixed","name":"F","size":1}},
        {"name":"b","type":"F"},
        {"name":"c","type":{"type":"enum","name":"E","namespace":"","symbols":[]}},
        {"name":"d","type":"E"},
        {"name":"e","type":{"type":"fixed","name":"F","namespace":"o","size":2}},
        {"name":"f","type":"o.F"},
        {"name":"g","type":{"type":"fixed","name":"map","size":3}},
        {"name":"h","type":"n.map"},
        {"name":"i","type":["null","R"]}]}"#;
    assert_eq!(schema(text).canonical(), canonical.replace("\n        ", ""));
}

#[test]
fn equivalent_schemas_have_one_normalized_text() {
    for (one, other) in [
        (r#"{"type":"int","b":{"y":1,"x":2},"a":1}"#, r#"{"a":1,"type":"int","b":{"x":2,"y":1}}"#),
        (
            r#"{"type":"bytes","scale":2,"a":1,"precision":4,"logicalType":"decimal"}"#,
            r#"{"type":"bytes","logicalType":"decimal","precision":4,"scale":2,"a":1}"#,
        ),
        (
            r#"{"type":"enum","name":"E","symbols":[],"aliases":["B","A"],"doc":""}"#,
            r#"{"type":"enum","name":"E","symbols":[],"aliases":["A","B"]}"#,
        ),
        (
            &record(r#"{"name":"f","type":["null","double"],"default":1,"aliases":["b","a"]}"#),
            &record(r#"{"name":"f","type":["null","double"],"default":1.0,"aliases":["a","b"]}"#),
        ),
        (
            &record(
                r#"{"name":"f","type":{"type":"map","values":"float"},"default":{"b":1,"a":0.1}}"#,
            ),
            &record(
                r#"{"name":"f","type":{"type":"map","values":"float"},"default":{"a":0.1,"b":1.0}}"#,
            ),
        ),
    ] {
        assert_eq!(schema(one).normalized(), schema(other).normalized());
        assert_ne!(schema(one).canonical(), schema(other).canonical());
        assert_eq!(schema(&schema(one).normalized()).canonical(), schema(other).normalized());
    }
    let differ = [r#"["null","int"]"#, r#"["int","null"]"#, r#"{"type":"int","a":1}"#, r#""int""#];
    for (index, text) in differ.iter().enumerate() {
        for other in &differ[..index] {
            assert_ne!(schema(text).normalized(), schema(other).normalized());
        }
    }
}

#[test]
fn referenced_types_are_written_by_name_only() {
    let inner = reference("i", r#"{"type":"enum","name":"n.Inner","symbols":["A"]}"#);
    let outer = reference(
        "o",
        r#"{"type":"record","name":"n.Outer","fields":[{"name":"i","type":"Inner"}]}"#,
    );
    let text = field(r#"["n.Outer","n.Inner"]"#);
    let references = [inner.clone(), outer.clone()];
    let parsed = Schema::parse(&text, &references).unwrap();
    assert_eq!(parsed.canonical(), text);
    assert_eq!(parsed.record_name().as_deref(), Some("R"));
    // A text that defines the same type again means the type of the reference.
    let again = field(&format!(r#"["n.Outer",{}]"#, inner.text));
    assert_eq!(Schema::parse(&again, &references).unwrap().canonical(), text);
    let other = field(r#"{"type":"enum","name":"n.Inner","symbols":["B"]}"#);
    assert!(fault(Schema::parse(&other, &references)).contains("`n.Inner` is defined twice"));
    assert!(
        fault(Schema::parse(&text, &[outer])).starts_with("reference `o`: field `i`: the type")
    );
}

#[test]
fn parse_errors_name_the_path_and_the_fix() {
    let two_fields = r#"{"name":"f","type":"int"},{"name":"f","type":"int"}"#;
    let nested = r#"{"type":"record","name":"S","fields":[{"name":"g","type":"strin"}]}"#;
    for (text, sentence) in [
        ("string", "this is no JSON"),
        ("", "this is no JSON"),
        ("5", "`5` is no type"),
        (r#""Order""#, "the type `Order` is not known: define it"),
        ("{}", "needs a `type`"),
        (r#"{"type":{"type":"string"}}"#, "`type` has to be a name here"),
        (&field(nested), "field `f.g`: the type `strin` is not known"),
        (&field(r#"["null",["int"]]"#), "field `f`: a union cannot be a branch"),
        (&field(r#"["int","int"]"#), "`int` stands twice"),
        (&field(r#"{"type":"array"}"#), "`items` is missing"),
        (&field(r#"{"type":"map"}"#), "`values` is missing"),
        (&field(r#"{"type":"R","doc":"x"}"#), "mention it by its name only"),
        (&field(r#"{"type":"fixed","name":"F","size":-1}"#), "`F` needs a `size`"),
        (&field(r#"{"type":"fixed","name":"F","size":4294967296}"#), "`F` needs a `size`"),
        (&field(r#"{"type":"fixed","name":"R","size":1}"#), "`R` is defined again within itself"),
        (&field(r#"{"type":"enum","name":"E"}"#), "`E`: an enum needs a list of `symbols`"),
        (&field(r#"{"type":"enum","name":"E","symbols":["A","A"]}"#), "`A` stands twice"),
        (&field(r#"{"type":"enum","name":"E","symbols":["a-b"]}"#), "`a-b` is not a valid name"),
        (&field(r#"{"type":"enum","name":"E","symbols":["A"],"default":"B"}"#), "the default `B`"),
        (r#"{"type":"record","fields":[]}"#, "need a `name`"),
        (r#"{"type":"record","name":"a..b","fields":[]}"#, "`` is not a valid name"),
        (&record("").replace('R', &"R".repeat(501)), "has more than 500 letters"),
        (r#"{"type":"record","name":"é!","fields":[]}"#, "`é!` is not a valid name"),
        (r#"{"type":"record","name":"string","fields":[]}"#, "no type may be called `string`"),
        (r#"{"type":"record","name":"R"}"#, "`R` needs a list of `fields`"),
        (&record(r#"{"type":"int"}"#), "a field of `R` has no `name`"),
        (&record(r#"{"name":"f"}"#), "field `f`: `type` is missing"),
        (&record(r#"{"name":"1f","type":"int"}"#), "field `1f`: `1f` is not a valid name"),
        (&record(two_fields), "`R` has two fields that are called `f`"),
        (&record(r#"{"name":"f","type":"int","order":"up"}"#), "field `f`: `order` has to be"),
        (&record(r#"{"name":"f","type":"int","aliases":"g"}"#), "`aliases` has to be a list"),
    ] {
        let message = fault(Schema::parse(text, &[]));
        assert!(message.contains(sentence), "{text}: {message}");
    }
}

#[test]
fn a_default_has_to_be_a_value_of_its_type() {
    let inner = r#"{"type":"record","name":"S","fields":[{"name":"a","type":"int"},{"name":"b","type":"int","default":1}]}"#;
    for (kind, good, bad) in [
        (r#""null""#, "null", "0"),
        (r#""boolean""#, "true", "1"),
        (r#""int""#, "-1", "2147483648"),
        (r#""int""#, "5", "5.0"),
        (r#""long""#, "2147483648", "9223372036854775808"),
        (r#""double""#, "1", "\"x\""),
        (r#""float""#, "\"Infinity\"", "null"),
        (r#""bytes""#, "\"\\u00ff\"", "1"),
        (r#"["null","string"]"#, "null", "1"),
        (r#"["null","string"]"#, "\"x\"", "{\"string\":\"x\"}"),
        (r#"{"type":"array","items":"int"}"#, "[1,2]", "[1,null]"),
        (r#"{"type":"map","values":"int"}"#, "{\"a\":1}", "{\"a\":\"b\"}"),
        (inner, "{\"a\":1}", "{\"b\":1}"),
        (inner, "{\"a\":1,\"b\":2}", "{\"a\":1,\"b\":null}"),
    ] {
        let text = |value| record(&format!(r#"{{"name":"f","type":{kind},"default":{value}}}"#));
        schema(&text(good));
        let message = fault(Schema::parse(&text(bad), &[]));
        assert!(message.starts_with("field `f` of `R`: the default"), "{message}");
    }
}
