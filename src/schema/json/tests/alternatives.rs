//! Changes of combined schemas, in both directions.

use super::{check, differences, schema};

#[test]
fn added_and_removed_alternatives_are_checked_backward_and_forward() {
    check(&[
        (r#"{"type":"string"}"#, r#"{"type":["string","null"]}"#, &[], &["TYPE_CHANGED #"]),
        (r#"{"type":["string"]}"#, r#"{"type":["null","string"]}"#, &[], &["SUM_TYPE_NARROWED #"]),
        (
            r#"{"oneOf":[{"type":"null"}]}"#,
            r#"{"oneOf":[{"type":"string"},{"type":"null"}]}"#,
            &[],
            &["SUM_TYPE_NARROWED #"],
        ),
        (
            r#"{"allOf":[{"type":"string"}]}"#,
            r#"{"allOf":[{"type":"string"},{"enum":["a"]}]}"#,
            &["PRODUCT_TYPE_EXTENDED #"],
            &[],
        ),
        (
            r#"{"oneOf":[{"type":"null"},{"type":"string"}]}"#,
            r#"{"oneOf":[{"type":"null"},{"type":"boolean"}]}"#,
            &["COMBINED_TYPE_SUBSCHEMAS_CHANGED #"],
            &["COMBINED_TYPE_SUBSCHEMAS_CHANGED #"],
        ),
        (
            r#"{"oneOf":[{"type":"null"},{"type":"string"}]}"#,
            r#"{"anyOf":[{"type":"string"},{"type":"null"}]}"#,
            &[],
            &["COMBINED_TYPE_CHANGED #"],
        ),
        (
            r#"{"anyOf":[{"type":"null"}]}"#,
            r#"{"allOf":[{"type":"null"},{"type":"null"}]}"#,
            &[],
            &[],
        ),
        (r#"{"type":"string","enum":["a"]}"#, r#"{"type":"string"}"#, &[], &["TYPE_CHANGED #"]),
    ]);
}

#[test]
fn difference_within_an_alternative_is_reported() {
    check(&[
        (
            r#"{"properties":{"a":{"oneOf":[{"type":"null"},{"properties":{"b":{"type":"string"}}}]}}}"#,
            r#"{"properties":{"a":{"oneOf":[{"type":"null"},{"properties":{"b":{"type":"null"}}}]}}}"#,
            &[
                "COMBINED_TYPE_SUBSCHEMAS_CHANGED #/properties/a",
                "TYPE_CHANGED #/properties/a/oneOf/1/properties/b",
            ],
            &[
                "COMBINED_TYPE_SUBSCHEMAS_CHANGED #/properties/a",
                "TYPE_CHANGED #/properties/a/oneOf/1/properties/b",
            ],
        ),
        (
            r#"{"type":"string","enum":["a","b"]}"#,
            r#"{"type":"string","enum":["a"]}"#,
            &["COMBINED_TYPE_SUBSCHEMAS_CHANGED #", "ENUM_ARRAY_NARROWED #/enum"],
            &[],
        ),
        (
            r#"{"type":"string"}"#,
            r#"{"oneOf":[{"type":"null"},{"type":"string","maxLength":3}]}"#,
            &["TYPE_CHANGED #", "MAX_LENGTH_ADDED #/oneOf/1/maxLength"],
            &["TYPE_CHANGED #"],
        ),
    ]);
}

/// T contains U, and U contains T. So whether the two T are compatible depends on themselves.
#[test]
fn recursive_types_are_compared() {
    let tree = |kind: &str| {
        schema(&format!(
            r##"{{"$ref":"#/definitions/T","definitions":{{
                "T":{{"properties":{{"u":{{"oneOf":[{{"type":"null"}},{{"$ref":"#/definitions/U"}}]}}}}}},
                "U":{{"properties":{{"t":{{"$ref":"#/definitions/T"}},"v":{{"type":"{kind}"}}}}}}}}}}"##
        ))
    };
    assert_eq!(differences(&tree("integer"), &tree("number")), [""; 0]);
    assert_eq!(
        differences(&tree("number"), &tree("integer")),
        [
            "COMBINED_TYPE_SUBSCHEMAS_CHANGED #/properties/u",
            "TYPE_NARROWED #/properties/u/oneOf/1/properties/v"
        ]
    );
}
