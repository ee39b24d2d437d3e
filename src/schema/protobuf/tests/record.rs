//! Records as bytes and as JSON.

use std::sync::LazyLock;

use proptest::prelude::*;

use super::{Schema, proto3, schema};

/// One field, a JSON that gives it a value, and the bytes behind the message's index.
const VALUES: &[(&str, &str, &[u8])] = &[
    ("int32 a = 1;", r#"{"a":-1}"#, b"\x08\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"),
    (
        "int64 a = 1;",
        r#"{"a":"-9223372036854775808"}"#,
        b"\x08\x80\x80\x80\x80\x80\x80\x80\x80\x80\x01",
    ),
    (
        "uint64 a = 1;",
        r#"{"a":"18446744073709551615"}"#,
        b"\x08\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01",
    ),
    ("sint32 a = 1;", r#"{"a":-2147483648}"#, b"\x08\xff\xff\xff\xff\x0f"),
    ("sint64 a = 1;", r#"{"a":"-2"}"#, b"\x08\x03"),
    ("fixed32 a = 1;", r#"{"a":258}"#, b"\x0d\x02\x01\0\0"),
    ("sfixed64 a = 1;", r#"{"a":"-1"}"#, b"\x09\xff\xff\xff\xff\xff\xff\xff\xff"),
    ("float a = 1;", r#"{"a":0.1}"#, b"\x0d\xcd\xcc\xcc\x3d"),
    ("double a = 1;", r#"{"a":"-Infinity"}"#, b"\x09\0\0\0\0\0\0\xf0\xff"),
    ("bool a = 1;", r#"{"a":true}"#, b"\x08\x01"),
    ("string a = 1;", r#"{"a":"é\n"}"#, b"\x0a\x03\xc3\xa9\n"),
    ("bytes a = 1;", r#"{"a":"/w=="}"#, b"\x0a\x01\xff"),
    ("E a = 1; enum E { X = 0; Y = 3; }", r#"{"a":"Y"}"#, b"\x08\x03"),
    ("E a = 1; enum E { X = 0; Y = 3; }", r#"{"a":7}"#, b"\x08\x07"),
    ("repeated int32 a = 1;", r#"{"a":[1,0]}"#, b"\x0a\x02\x01\0"),
    ("repeated string a = 1;", r#"{"a":["","b"]}"#, b"\x0a\0\x0a\x01b"),
    (
        "map<string, int32> a = 1;",
        r#"{"a":{"z":1,"b":0}}"#,
        b"\x0a\x05\x0a\x01z\x10\x01\x0a\x05\x0a\x01b\x10\0",
    ),
    ("map<bool, M> a = 1;", r#"{"a":{"true":{"a":{}}}}"#, b"\x0a\x04\x08\x01\x12\0"),
    ("optional int32 a = 1;", r#"{"a":0}"#, b"\x08\0"),
    ("int32 user_id = 1;", r#"{"userId":5}"#, b"\x08\x05"),
    ("int32 a = 1;", r#"{"a":0}"#, b""),
    ("M a = 1;", "{}", b""),
    ("oneof o { int32 a = 1; int32 b = 2; }", r#"{"b":0}"#, b"\x10\0"),
    (
        "google.protobuf.Timestamp a = 1;",
        r#"{"a":"2000-01-02T03:04:05.600Z"}"#,
        b"\x0a\x0c\x08\xa5\x80\xbb\xc3\x03\x10\x80\x8c\x8d\x9e\x02",
    ),
    (
        "google.protobuf.Duration a = 1;",
        r#"{"a":"-1.500s"}"#,
        b"\x0a\x16\x08\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01\x10\
          \x80\xb6\xca\x91\xfe\xff\xff\xff\xff\x01",
    ),
    (
        "google.protobuf.FieldMask a = 1;",
        r#"{"a":"userId,b.c"}"#,
        b"\x0a\x0e\x0a\x07user_id\x0a\x03b.c",
    ),
    ("google.protobuf.Int64Value a = 1;", r#"{"a":"0"}"#, b"\x0a\0"),
    ("google.protobuf.Value a = 1;", r#"{"a":null}"#, b"\x0a\x02\x08\0"),
    (
        "google.protobuf.Value a = 1;",
        r#"{"a":[true,{"b":"c"}]}"#,
        b"\x0a\x14\x32\x12\x0a\x02\x20\x01\
          \x0a\x0c\x2a\x0a\x0a\x08\x0a\x01b\x12\x03\x1a\x01c",
    ),
    ("google.protobuf.Any a = 1;", r#"{"a":{"@type":"x/M","a":null}}"#, b""),
    (
        "google.protobuf.Any a = 1;",
        r#"{"a":{"@type":"x/Far","value":"AQ=="}}"#,
        b"\x0a\x0a\x0a\x05x/Far\x12\x01\x01",
    ),
    ("google.protobuf.Empty a = 1;", r#"{"a":{}}"#, b"\x0a\0"),
];

const IMPORTS: &str = "import \"google/protobuf/any.proto\"; import \"google/protobuf/duration.proto\"; \
    import \"google/protobuf/empty.proto\"; import \"google/protobuf/field_mask.proto\"; \
    import \"google/protobuf/struct.proto\"; import \"google/protobuf/timestamp.proto\"; \
    import \"google/protobuf/wrappers.proto\";";

#[test]
fn values_match_protobuf_binary_and_json_encoding() {
    for (fields, json, bytes) in VALUES {
        let schema = proto3(&format!("{IMPORTS} message M {{ {fields} }}"));
        let encoded =
            schema.encode(json).unwrap_or_else(|error| panic!("{fields} {json}: {error}"));
        if !bytes.is_empty() || *json == "{}" {
            assert_eq!(encoded, [b"\0", *bytes].concat(), "{fields} {json}");
        }
        let decoded =
            schema.decode(&encoded).unwrap_or_else(|error| panic!("{fields} {json}: {error}"));
        assert_eq!(
            decoded.replace(r#","a":null"#, ""),
            json.replace(r#","a":null"#, ""),
            "{fields}"
        );
    }
}

#[test]
fn message_indexes_select_the_message_type() {
    let text = "package p; message A { map<int32, B> m = 1; message B { message C {} message D { int32 a = 1; } } } \
                message E {}";
    let schema = proto3(text);
    for (name, indexes) in [
        ("p.A", &b"\0"[..]),
        ("p.E", b"\x02\x02"),
        ("p.A.B", b"\x04\0\0"),
        ("p.A.B.D", b"\x06\0\0\x02"),
    ] {
        let bytes = schema.encode_as(name, "{}").unwrap();
        assert_eq!(bytes, indexes, "{name}");
        assert!(schema.decode(&bytes).is_ok(), "{name}");
    }
    // The first message may also be written out.
    assert_eq!(schema.decode(b"\x02\0").unwrap(), "{\"m\":{}}");
    for name in ["p.F", "E", "p.A.MEntry"] {
        let error = schema.encode_as(name, "{}").unwrap_err().to_string();
        assert_eq!(error, format!("the schema has no message `{name}`"));
    }
}

#[test]
fn repeated_occurrences_of_a_field_are_merged() {
    let text = "message M { M m = 1; repeated int32 r = 2; oneof o { int32 a = 3; int32 b = 4; } map<int32, int32> x = 5; }";
    for (bytes, json) in [
        // Numbers lie together or alone, and the last field of a oneof counts.
        (&b"\0\x10\x01\x18\x07\x12\x02\x02\x03\x20\x08"[..], r#"{"r":[1,2,3],"b":8,"x":{}}"#),
        // A message comes in two parts.
        (b"\0\x0a\x02\x18\x01\x0a\x02\x10\x02", r#"{"m":{"r":[2],"a":1,"x":{}},"r":[],"x":{}}"#),
        // A key comes twice, a value not at all, and a field is unknown.
        (b"\0\x2a\x04\x08\x01\x10\x01\x2a\x02\x08\x01\x7a\x01a", r#"{"r":[],"x":{"1":0}}"#),
    ] {
        assert_eq!(proto3(text).decode(bytes).unwrap(), json);
    }
}

#[test]
fn groups_are_read_and_written() {
    let schema = schema("message M { repeated group G = 1 { optional int32 a = 2; } }");
    let bytes = schema.encode(r#"{"g":[{"a":1},{}]}"#).unwrap();
    assert_eq!(bytes, b"\0\x0b\x10\x01\x0c\x0b\x0c");
    assert_eq!(schema.decode(&bytes).unwrap(), r#"{"g":[{"a":1},{}]}"#);
}

#[test]
fn encode_errors_name_the_field() {
    let text = "syntax = \"proto2\"; message M { optional M m = 1; repeated int32 r = 2; optional E e = 3; \
                map<int32, bytes> x = 4; oneof o { int32 a = 5; int32 b = 6; } enum E { X = 0; } } \
                message R { required int32 a = 1; }";
    let schema = schema(text);
    for (json, fault) in [
        ("[]", "it has to be an object, and is a list"),
        (r#"{"c":1}"#, "field `c`: `M` has no such field"),
        (r#"{"m":{"r":[1,"x"]}}"#, "field `m.r.1`: it has to be a whole number, and is a text"),
        (
            r#"{"r":[2147483648]}"#,
            "field `r.0`: 2147483648 is not between -2147483648 and 2147483647",
        ),
        (r#"{"r":[1.5]}"#, "field `r.0`: it has to be a whole number, and is 1.5"),
        (r#"{"e":"Y"}"#, "field `e`: it has to be a value of `M.E`, and is a text"),
        (r#"{"e":1}"#, "field `e`: it has to be a value of `M.E`, and is 1"),
        (r#"{"x":{"a":""}}"#, "field `x.a`: it has to be a whole number, and is a text"),
        (r#"{"a":1,"b":2}"#, "field `b`: only one field of `o` can be given, and `a` is"),
    ] {
        assert_eq!(schema.encode(json).unwrap_err().to_string(), fault, "{json}");
    }
    let error = schema.encode_as("R", "{}").unwrap_err().to_string();
    assert_eq!(error, "field `a`: it is required, but missing");
}

static MESSAGE: LazyLock<Schema> = LazyLock::new(|| {
    let text = "message M { M m = 1; repeated sint64 r = 2; map<string, M> x = 3; string s = 4; \
                google.protobuf.BoolValue b = 5; google.protobuf.Any a = 6; repeated fixed32 f = 7; }";
    proto3(&format!("{IMPORTS} {text}"))
});

proptest! {
    #[test]
    fn arbitrary_bytes_round_trip_or_are_refused(bytes: Vec<u8>) {
        if let Ok(json) = MESSAGE.decode(&[b"\0", &bytes[..]].concat()) {
            // What was read can be written, and is then read the same.
            let again = MESSAGE.encode(&json).and_then(|bytes| MESSAGE.decode(&bytes));
            prop_assert_eq!(again.unwrap(), json);
        }
    }
}
