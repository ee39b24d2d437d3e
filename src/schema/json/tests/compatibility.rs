//! Changes of values, objects and arrays, in both directions.

use super::{ROLES, check, schema};

#[test]
fn type_and_limit_changes_are_checked_backward_and_forward() {
    check(&[
        (r#"{"type":"string"}"#, r#"{"type":"number"}"#, &["TYPE_CHANGED #"], &["TYPE_CHANGED #"]),
        (r#"{"type":"integer"}"#, r#"{"type":"number"}"#, &[], &["TYPE_NARROWED #"]),
        (r#"{"type":"string"}"#, "{}", &[], &["TYPE_CHANGED #"]),
        ("false", "true", &[], &["TYPE_CHANGED #"]),
        ("true", "{}", &[], &[]),
        (r#"{"title":"a","default":1}"#, r#"{"title":"b","description":"c"}"#, &[], &[]),
        (
            r#"{"type":"string","maxLength":3,"minLength":2}"#,
            r#"{"type":"string","maxLength":4,"minLength":1}"#,
            &[],
            &["MAX_LENGTH_DECREASED #/maxLength", "MIN_LENGTH_INCREASED #/minLength"],
        ),
        (
            r#"{"type":"string","maxLength":3}"#,
            r#"{"type":"string"}"#,
            &[],
            &["MAX_LENGTH_ADDED #/maxLength"],
        ),
        (
            r#"{"type":"string","pattern":"a"}"#,
            r#"{"type":"string"}"#,
            &[],
            &["PATTERN_ADDED #/pattern"],
        ),
        (
            r#"{"type":"string","pattern":"a"}"#,
            r#"{"type":"string","pattern":"b"}"#,
            &["PATTERN_CHANGED #/pattern"],
            &["PATTERN_CHANGED #/pattern"],
        ),
        (
            r#"{"type":"number","minimum":1,"exclusiveMaximum":9.5}"#,
            r#"{"type":"number","minimum":0,"exclusiveMaximum":10}"#,
            &[],
            &["MINIMUM_INCREASED #/minimum", "EXCLUSIVE_MAXIMUM_DECREASED #/exclusiveMaximum"],
        ),
        (
            r#"{"type":"number","multipleOf":0.3}"#,
            r#"{"type":"number","multipleOf":0.1}"#,
            &[],
            &["MULTIPLE_OF_EXPANDED #/multipleOf"],
        ),
        (
            r#"{"type":"number","multipleOf":10}"#,
            r#"{"type":"number","multipleOf":4}"#,
            &["MULTIPLE_OF_CHANGED #/multipleOf"],
            &["MULTIPLE_OF_CHANGED #/multipleOf"],
        ),
        (r#"{"enum":["a",1]}"#, r#"{"enum":[1,"b","a"]}"#, &[], &["ENUM_ARRAY_NARROWED #/enum"]),
        (
            r#"{"enum":["a"]}"#,
            r#"{"enum":["b"]}"#,
            &["ENUM_ARRAY_CHANGED #/enum"],
            &["ENUM_ARRAY_CHANGED #/enum"],
        ),
        (r#"{"const":"a"}"#, r#"{"enum":["a","b"]}"#, &[], &["ENUM_ARRAY_NARROWED #/const"]),
        (
            r#"{"not":{"type":"number"}}"#,
            r#"{"not":{"type":"integer"}}"#,
            &[],
            &["NOT_TYPE_EXTENDED #/not"],
        ),
        (
            r#"{"type":"string","connect.type":"bytes"}"#,
            r#"{"type":"number","connect.type":"bytes"}"#,
            &[],
            &[],
        ),
    ]);
}

#[test]
fn property_changes_depend_on_the_open_or_closed_content_model() {
    check(&[
        (
            r#"{"properties":{"a":{"type":"string"}}}"#,
            r#"{"properties":{"a":{"type":"string"},"b/c":{"type":"number"}}}"#,
            &["OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL #/properties/b~1c"],
            &[],
        ),
        (r#"{"properties":{}}"#, r#"{"properties":{"a":{}}}"#, &[], &[]),
        (
            r#"{"properties":{}}"#,
            r#"{"properties":{"a":{"type":"null"},"b":{"type":"null","default":null}},"required":["a","b"]}"#,
            &[
                "REQUIRED_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL #/properties/a",
                "REQUIRED_PROPERTY_WITH_DEFAULT_ADDED_TO_OPEN_CONTENT_MODEL #/properties/b",
            ],
            &[],
        ),
        (
            r#"{"properties":{},"additionalProperties":false}"#,
            r#"{"properties":{"a":{"type":"null"}},"additionalProperties":false}"#,
            &[],
            &["PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL #/properties/a"],
        ),
        (
            r#"{"properties":{},"additionalProperties":false}"#,
            r#"{"properties":{"a":{"type":"null"}},"additionalProperties":false,"required":["a"]}"#,
            &["REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL #/properties/a"],
            &["PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL #/properties/a"],
        ),
        (
            r#"{"properties":{},"additionalProperties":{"type":"integer"}}"#,
            r#"{"properties":{"a":{"type":"number"}},"additionalProperties":{"type":"integer"}}"#,
            &[],
            &[
                "PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL #/properties/a",
                "TYPE_NARROWED #/properties/a",
            ],
        ),
        (
            r#"{"patternProperties":{"^x":{"type":"string"}},"additionalProperties":false}"#,
            r#"{"properties":{"x1":{"type":"null"}},"patternProperties":{"^x":{"type":"string"}},"additionalProperties":false}"#,
            &[
                "PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL #/properties/x1",
                "TYPE_CHANGED #/properties/x1",
            ],
            &[
                "PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL #/properties/x1",
                "TYPE_CHANGED #/properties/x1",
            ],
        ),
    ]);
}

#[test]
fn required_dependencies_and_other_object_keywords_are_compared() {
    check(&[
        (
            r#"{"properties":{"a":{"type":"null"}}}"#,
            r#"{"properties":{"a":{"type":"null"}},"required":["a"]}"#,
            &["REQUIRED_ATTRIBUTE_ADDED #/properties/a"],
            &[],
        ),
        (
            r#"{"properties":{"a":{"type":"null"}}}"#,
            r#"{"properties":{"a":{"type":"null","default":null}},"required":["a"]}"#,
            &[],
            &[],
        ),
        (
            r#"{"additionalProperties":false}"#,
            r#"{"additionalProperties":true}"#,
            &[],
            &["ADDITIONAL_PROPERTIES_REMOVED #/additionalProperties"],
        ),
        (
            r#"{"additionalProperties":{"type":"null"}}"#,
            r#"{"additionalProperties":{}}"#,
            &[],
            &["ADDITIONAL_PROPERTIES_NARROWED #/additionalProperties"],
        ),
        (
            r#"{"additionalProperties":{"type":"null"}}"#,
            r#"{"additionalProperties":{"type":"string"}}"#,
            &["TYPE_CHANGED #/additionalProperties"],
            &["TYPE_CHANGED #/additionalProperties"],
        ),
        (
            r#"{"$schema":"https://json-schema.org/draft/2020-12/schema","unevaluatedProperties":false}"#,
            r#"{"$schema":"https://json-schema.org/draft/2020-12/schema","properties":{}}"#,
            &[],
            &["UNEVALUATED_PROPERTIES_REMOVED #/unevaluatedProperties"],
        ),
        (
            r#"{"maxProperties":2}"#,
            r#"{"maxProperties":3}"#,
            &[],
            &["MAX_PROPERTIES_DECREASED #/maxProperties"],
        ),
        (
            r#"{"dependencies":{"a":["b","c"]}}"#,
            r#"{"dependencies":{"a":["b"]}}"#,
            &[],
            &["DEPENDENCY_ARRAY_EXTENDED #/dependencies/a"],
        ),
        (
            r#"{"dependencies":{"a":["b"]}}"#,
            r#"{"dependencies":{"a":["c"]}}"#,
            &["DEPENDENCY_ARRAY_CHANGED #/dependencies/a"],
            &["DEPENDENCY_ARRAY_CHANGED #/dependencies/a"],
        ),
        (
            r#"{"dependencies":{"a":["b"]}}"#,
            r#"{"dependencies":{}}"#,
            &[],
            &["DEPENDENCY_ARRAY_ADDED #/dependencies/a"],
        ),
        (
            r#"{"dependencies":{"a":{"minProperties":2}}}"#,
            r#"{"dependencies":{}}"#,
            &[],
            &["DEPENDENCY_SCHEMA_ADDED #/dependencies/a"],
        ),
    ]);
}

#[test]
fn array_item_changes_are_checked_backward_and_forward() {
    check(&[
        (
            r#"{"type":"array","items":{"type":"null"}}"#,
            r#"{"type":"array"}"#,
            &[],
            &["SCHEMA_ADDED #/items"],
        ),
        (
            r#"{"items":[{"type":"null"}]}"#,
            r#"{"items":[{"type":"null"},{"type":"string"}]}"#,
            &["ITEM_ADDED_TO_OPEN_CONTENT_MODEL #/items/1"],
            &[],
        ),
        (
            r#"{"items":[{"type":"null"}],"additionalItems":false}"#,
            r#"{"items":[{"type":"null"},{"type":"string"}],"additionalItems":false}"#,
            &[],
            &["ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL #/items/1"],
        ),
        (
            r#"{"$schema":"https://json-schema.org/draft/2020-12/schema","prefixItems":[true],"items":{"type":"integer"}}"#,
            r#"{"$schema":"https://json-schema.org/draft/2020-12/schema","prefixItems":[true,{"type":"number"}],"items":{"type":"integer"}}"#,
            &[],
            &[
                "ITEM_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL #/items/1",
                "TYPE_NARROWED #/items/1",
            ],
        ),
        (
            r#"{"items":[true],"additionalItems":{"type":"null"}}"#,
            r#"{"items":[true]}"#,
            &[],
            &["ADDITIONAL_ITEMS_NARROWED #/additionalItems"],
        ),
        (
            r#"{"uniqueItems":true,"minItems":1}"#,
            r#"{"uniqueItems":false}"#,
            &[],
            &["UNIQUE_ITEMS_ADDED #/uniqueItems", "MIN_ITEMS_ADDED #/minItems"],
        ),
        (
            r#"{"$schema":"https://json-schema.org/draft/2020-12/schema","contains":true,"minContains":2}"#,
            r#"{"$schema":"https://json-schema.org/draft/2020-12/schema","contains":true}"#,
            &[],
            &["MIN_CONTAINS_INCREASED #/minContains"],
        ),
    ]);
}

#[test]
fn incompatibility_message_names_the_path_and_both_schemas() {
    for (old, new, message) in [
        (
            r#"{"properties":{"a":{"maxLength":5}}}"#,
            r#"{"properties":{"a":{"maxLength":3}}}"#,
            "`#/properties/a/maxLength` is 3 in the new schema, and 5 in version 3",
        ),
        (
            r#"{"type":["string","null"]}"#,
            r#"{"type":"array"}"#,
            "`#` is an array in the new schema, and a string or null in version 3",
        ),
        (
            r#"{"enum":["a","b"]}"#,
            r#"{"enum":["a"]}"#,
            r##"`#/enum` in the new schema lacks what version 3 allows: "b""##,
        ),
    ] {
        let found = schema(new).cannot_read(&schema(old), ROLES);
        assert_eq!(found.iter().map(|it| it.message.as_str()).collect::<Vec<_>>(), [message]);
    }
}
