//! Schemas and records that ask for too much.

use std::fmt::Write as _;

use super::{ROLES, Schema, differences, schema};

#[test]
fn deep_schemas_are_refused() {
    let deep = r#"{"not":"#.repeat(10_000) + "{}" + &"}".repeat(10_000);
    assert!(Schema::parse(&deep, &[]).unwrap_err().to_string().contains("recursion limit"));
    assert!(schema("{}").encode(&"[".repeat(10_000)).is_err());
    assert!(schema("{}").decode(&b"[".repeat(100_000)).is_err());
}

/// Three thousand types, each of which refers to the next one.
fn chain(last: &str, link: impl Fn(usize) -> String) -> Schema {
    let mut text = String::from(r##"{"$ref":"#/definitions/t0","definitions":{"##);
    for number in 0..3_000 {
        write!(text, r#""t{number}":{},"#, link(number + 1)).unwrap();
    }
    schema(&(text + &format!(r#""t3000":{{"type":"{last}"}}}}}}"#)))
}

#[test]
fn long_chains_of_references_need_no_stack() {
    let chain = |last| chain(last, |next| format!(r##"{{"$ref":"#/definitions/t{next}"}}"##));
    assert_eq!(differences(&chain("string"), &chain("null")), ["TYPE_CHANGED #"]);
    assert!(chain("string").encode("1").is_err());
}

#[test]
fn long_chains_of_properties_need_no_stack() {
    let chain = |last| {
        chain(last, |next| {
            format!(r##"{{"properties":{{"a":{{"$ref":"#/definitions/t{next}"}}}}}}"##)
        })
    };
    assert_eq!(chain("string").cannot_read(&chain("null"), ROLES).len(), 1);
    assert!(chain("string").encode(r#"{"a":{"a":1}}"#).is_ok());
}

/// Each level checks the same property twice, so the ways to the deepest value double.
#[test]
fn exponential_reference_expansion_is_refused() {
    let record = |inner: &str| r#"{"a":"#.repeat(100) + inner + &"}".repeat(100);
    let own = schema(
        r##"{"type":"object","properties":{"a":{"$ref":"#"}},"allOf":[{"properties":{"a":{"$ref":"#"}}}]}"##,
    );
    assert!(own.encode(&record("{}")).is_ok());
    assert!(own.encode(&record("1")).unwrap_err().to_string().contains("too large to say where"));
    assert_eq!(differences(&own, &own.clone()), [""; 0]);
    let chained = chain("object", |next| {
        let same = format!(r##"{{"properties":{{"a":{{"$ref":"#/definitions/t{next}"}}}}}}"##);
        format!(r#"{{"allOf":[{same},{{"title":"","allOf":[{same}]}}]}}"#)
    });
    assert!(
        chained.encode(&record("{}")).unwrap_err().to_string().contains("too large or too deep")
    );
}

#[test]
fn too_many_alternatives_give_comparison_too_large() {
    let many = |from: usize| {
        let alternatives: Vec<String> =
            (from..from + 2_000).map(|number| format!(r#"{{"const":{number}}}"#)).collect();
        schema(&format!(r#"{{"oneOf":[{}]}}"#, alternatives.join(",")))
    };
    assert_eq!(differences(&many(0), &many(1)), ["COMPARISON_TOO_LARGE #"]);
}

#[test]
fn at_most_a_hundred_differences_are_reported() {
    let wide = |kind: &str| {
        let properties: Vec<String> =
            (0..1000).map(|number| format!(r#""p{number}":{{"type":"{kind}"}}"#)).collect();
        schema(&format!(r#"{{"properties":{{{}}}}}"#, properties.join(",")))
    };
    assert_eq!(differences(&wide("null"), &wide("string")).len(), 100);
}

#[test]
fn patterns_that_need_much_memory_are_refused() {
    let patterns: Vec<String> =
        (0..1000).map(|number| format!(r#""[^a]{{999}}{number}":{{}}"#)).collect();
    let error =
        Schema::parse(&format!(r#"{{"patternProperties":{{{}}}}}"#, patterns.join(",")), &[]);
    assert!(error.unwrap_err().to_string().contains("too much memory"));
}
