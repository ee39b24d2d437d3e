//! Every kind of change, in both directions, with the place that is named.

use super::{ROLES, field, record, schema};
use crate::Difference;

fn cannot_read(reader: &str, writer: &str) -> Vec<Difference> {
    schema(reader).cannot_read(&schema(writer), ROLES)
}

/// Each difference as `KIND place`.
fn kinds(reader: &str, writer: &str) -> Vec<String> {
    let differences = cannot_read(reader, writer);
    differences.iter().map(|found| format!("{} {}", found.kind, found.place)).collect()
}

const TYPE: &[&str] = &["TYPE_MISMATCH /fields/0/type"];
const BRANCH: &[&str] = &["MISSING_UNION_BRANCH /fields/0/type"];
const DEFAULT: &[&str] = &["READER_FIELD_MISSING_DEFAULT_VALUE /fields/0"];
const NAME: &[&str] = &["NAME_MISMATCH /fields/0/type/name"];

/// A field's type before and after; why the new schema cannot read the old one, and the other way
/// round.
type Change = (&'static str, &'static str, &'static [&'static str], &'static [&'static str]);

#[test]
fn field_type_changes_are_checked_backward_and_forward() {
    let changes: [Change; 26] = [
        (r#""int""#, r#""int""#, &[], &[]),
        (r#""int""#, r#""long""#, &[], TYPE),
        (r#""int""#, r#""float""#, &[], TYPE),
        (r#""long""#, r#""float""#, &[], TYPE),
        (r#""float""#, r#""double""#, &[], TYPE),
        (r#""string""#, r#""bytes""#, &[], &[]),
        (r#""string""#, r#""int""#, TYPE, TYPE),
        (r#""null""#, r#""boolean""#, TYPE, TYPE),
        (r#""long""#, r#"{"type":"long","logicalType":"timestamp-millis"}"#, &[], &[]),
        (
            r#"{"type":"array","items":"int"}"#,
            r#"{"type":"array","items":"long"}"#,
            &[],
            &["TYPE_MISMATCH /fields/0/type/items"],
        ),
        (
            r#"{"type":"map","values":"int"}"#,
            r#"{"type":"map","values":"string"}"#,
            &["TYPE_MISMATCH /fields/0/type/values"],
            &["TYPE_MISMATCH /fields/0/type/values"],
        ),
        (r#"{"type":"map","values":"int"}"#, r#"{"type":"array","items":"int"}"#, TYPE, TYPE),
        (
            r#"{"type":"fixed","name":"F","size":1}"#,
            r#"{"type":"fixed","name":"F","size":2}"#,
            &["FIXED_SIZE_MISMATCH /fields/0/type/size"],
            &["FIXED_SIZE_MISMATCH /fields/0/type/size"],
        ),
        (
            r#"{"type":"fixed","name":"F","size":1}"#,
            r#"{"type":"fixed","name":"G","size":1,"aliases":["F"]}"#,
            &[],
            NAME,
        ),
        (
            r#"{"type":"fixed","name":"a.F","size":1}"#,
            r#"{"type":"fixed","name":"b.F","size":1}"#,
            &[],
            &[],
        ),
        (
            r#"{"type":"enum","name":"E","symbols":["A"]}"#,
            r#"{"type":"enum","name":"E","symbols":["B","A"]}"#,
            &[],
            &["MISSING_ENUM_SYMBOLS /fields/0/type/symbols"],
        ),
        (
            r#"{"type":"enum","name":"E","symbols":["A"],"default":"A"}"#,
            r#"{"type":"enum","name":"E","symbols":["A","B"]}"#,
            &[],
            &[],
        ),
        (
            r#"{"type":"enum","name":"E","symbols":[]}"#,
            r#"{"type":"enum","name":"D","symbols":[]}"#,
            NAME,
            NAME,
        ),
        (r#""string""#, r#"["null","string"]"#, &[], &["TYPE_MISMATCH /fields/0/type/0"]),
        (
            r#"["null","string"]"#,
            r#"["string","null","int"]"#,
            &[],
            &["MISSING_UNION_BRANCH /fields/0/type/2"],
        ),
        (
            r#"["null","int"]"#,
            r#"["null","long"]"#,
            &[],
            &["MISSING_UNION_BRANCH /fields/0/type/1"],
        ),
        (
            r#""boolean""#,
            r#"["null","string"]"#,
            BRANCH,
            &["TYPE_MISMATCH /fields/0/type/0", "TYPE_MISMATCH /fields/0/type/1"],
        ),
        (r#"["int","string"]"#, r#""string""#, &["TYPE_MISMATCH /fields/0/type/0"], &[]),
        (r#"["int"]"#, r#""int""#, &[], &[]),
        (
            r#"["null",{"type":"record","name":"S","fields":[]}]"#,
            r#"["null",{"type":"record","name":"T","fields":[]}]"#,
            &["MISSING_UNION_BRANCH /fields/0/type/1"],
            &["MISSING_UNION_BRANCH /fields/0/type/1"],
        ),
        (
            r#"["null",{"type":"record","name":"S","fields":[]}]"#,
            r#"["null",{"type":"record","name":"S","fields":[{"name":"a","type":"int"}]}]"#,
            &[
                "MISSING_UNION_BRANCH /fields/0/type/1",
                "READER_FIELD_MISSING_DEFAULT_VALUE /fields/0/type/1/fields/0",
            ],
            &[],
        ),
    ];
    for (old, new, backward, forward) in changes {
        let (old, new) = (field(old), field(new));
        assert_eq!(kinds(&new, &old), backward, "{new} reads {old}");
        assert_eq!(kinds(&old, &new), forward, "{old} reads {new}");
    }
}

#[test]
fn record_field_changes_are_checked_backward_and_forward() {
    let changes: [Change; 7] = [
        ("", r#"{"name":"f","type":"int"}"#, DEFAULT, &[]),
        ("", r#"{"name":"f","type":"int","default":1}"#, &[], &[]),
        ("", r#"{"name":"f","type":["null","int"],"default":null}"#, &[], &[]),
        (
            r#"{"name":"f","type":"int"}"#,
            r#"{"name":"g","type":"int","aliases":["f"]}"#,
            &[],
            DEFAULT,
        ),
        (r#"{"name":"f","type":"int"}"#, r#"{"name":"g","type":"int"}"#, DEFAULT, DEFAULT),
        (
            r#"{"name":"f","type":"int"},{"name":"g","type":"int"}"#,
            r#"{"name":"g","type":"int"},{"name":"f","type":"int"}"#,
            &[],
            &[],
        ),
        (
            r#"{"name":"f","type":"int"},{"name":"g","type":"int"}"#,
            r#"{"name":"g","type":"int","aliases":["f"]}"#,
            &["NAME_MISMATCH /fields/0"],
            DEFAULT,
        ),
    ];
    for (old, new, backward, forward) in changes {
        let (old, new) = (record(old), record(new));
        assert_eq!(kinds(&new, &old), backward, "{new} reads {old}");
        assert_eq!(kinds(&old, &new), forward, "{old} reads {new}");
    }
}

#[test]
fn top_level_type_or_name_mismatch_is_incompatible() {
    assert_eq!(kinds(r#""int""#, r#""string""#), ["TYPE_MISMATCH /"]);
    assert_eq!(
        kinds(&record(""), r#"{"type":"record","name":"S","fields":[]}"#),
        ["NAME_MISMATCH /name"]
    );
}

#[test]
fn incompatibility_message_names_the_path_and_both_schemas() {
    let items = |fields: &str| {
        let item = format!(r#"{{"type":"record","name":"Item","fields":[{fields}]}}"#);
        field(&format!(r#"{{"type":"array","items":{item}}}"#))
    };
    let symbols =
        |symbols: &str| field(&format!(r#"{{"type":"enum","name":"E","symbols":{symbols}}}"#));
    for (reader, writer, sentence) in [
        (
            items(r#"{"name":"price","type":"int"}"#),
            items(""),
            "field `f[].price` has no default in the new schema and is missing in version 3",
        ),
        (
            items(r#"{"name":"price","type":"int"}"#),
            items(r#"{"name":"price","type":"string"}"#),
            "field `f[].price`: the new schema expects `int`, but version 3 can write `string`",
        ),
        (
            field(r#"["null","int"]"#),
            field(r#""string""#),
            "field `f`: version 3 can write `string`, which no branch of the union in the new schema \
             can read",
        ),
        (
            symbols(r#"["A"]"#),
            symbols(r#"["A","B","C"]"#),
            "field `f`: `E` has no default in the new schema and lacks symbols of version 3: `B`, `C`",
        ),
        (
            field(r#"{"type":"fixed","name":"F","size":1}"#),
            field(r#"{"type":"fixed","name":"F","size":2}"#),
            "field `f`: `F` has the size 1 in the new schema, but 2 in version 3",
        ),
        (
            record(""),
            r#"{"type":"record","name":"a.S","fields":[]}"#.to_owned(),
            "the type is called `R` in the new schema, but `a.S` in version 3, which is none of its \
             aliases",
        ),
    ] {
        assert_eq!(cannot_read(&reader, &writer)[0].message, sentence);
    }
}

#[test]
fn recursive_types_are_compared_completely() {
    let list = |value: &str, next: &str| {
        record(&format!(r#"{{"name":"next","type":{next}}},{{"name":"value","type":"{value}"}}"#))
    };
    let or_null = r#"["null","R"]"#;
    assert_eq!(kinds(&list("long", or_null), &list("int", or_null)), Vec::<String>::new());
    // The union lacks nothing: its record only fails because of the value.
    assert_eq!(
        kinds(&list("int", or_null), &list("long", or_null)),
        ["TYPE_MISMATCH /fields/1/type"]
    );
    let array = r#"{"type":"array","items":"R"}"#;
    assert_eq!(kinds(&list("int", array), &list("long", array)), ["TYPE_MISMATCH /fields/1/type"]);
}

#[test]
fn at_most_a_hundred_differences_are_reported() {
    let fields = |count: usize, kind: &str| {
        let fields = (0..count).map(|index| format!(r#"{{"name":"f{index}","type":"{kind}"}}"#));
        record(&fields.collect::<Vec<_>>().join(","))
    };
    for (count, reported) in [(3, 3), (100, 100), (500, 100)] {
        assert_eq!(kinds(&fields(count, "int"), &fields(count, "string")).len(), reported);
    }
}
