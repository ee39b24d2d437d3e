//! Texts and records that are wrong, huge or deep.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use prost_reflect::prost::Message;
use prost_reflect::prost_types::{DescriptorProto, FileDescriptorProto};

use super::{Schema, proto3, referenced, schema};
use crate::Roles;

fn fault(text: &str) -> String {
    Schema::parse(text, &[]).unwrap_err().to_string()
}

#[test]
fn parse_errors_name_their_location() {
    for (text, part) in [
        ("message A {\n  int32 a 1;\n}", "line 2, column 11: expected "),
        ("syntax = \"proto3\"; message A { B b = 1; }", "`A.b`: name 'B' is not defined"),
        (
            "syntax = \"proto3\"; message A { message B { int32 a = 1; int32 b = 1; } }",
            "`A.B.b`: field number",
        ),
        (
            "syntax = \"proto3\"; enum E { A = 1; }",
            "`E`: the first value for proto3 enums must be 0",
        ),
        ("edition = \"2023\"; message A {}", "line 1, column 1: "),
        (
            "import \"a.proto\"; message B { optional A a = 1; }",
            "it imports `a.proto`, which is not among its references: `B.a`: name 'A' is not defined",
        ),
        ("import \"default\"; message B { optional A a = 1; }", "it imports `default`"),
        ("message A { option map_entry = true; }", "`A` has the option map_entry"),
        ("message A { message B { option map_entry = true; } }", "`A.B` has the option map_entry"),
        ("bm8gcHJvdG8=", "this is no .proto text, and no base64 of a FileDescriptorProto"),
    ] {
        assert!(fault(text).contains(part), "{text}: {}", fault(text));
    }
    let loops = [
        referenced("a.proto", "import \"b.proto\"; message A { optional B b = 1; }"),
        referenced("b.proto", "import \"a.proto\"; message B { optional A a = 1; }"),
    ];
    let error = Schema::parse("import \"a.proto\";", &loops).unwrap_err().to_string();
    let expected =
        "in the reference `a.proto`: it imports `b.proto`, which is not among its references: ";
    assert!(error.starts_with(expected), "{error}");
}

/// Messages in each other.
fn nested(depth: usize) -> DescriptorProto {
    let nested_type = if depth == 0 { Vec::new() } else { vec![nested(depth - 1)] };
    DescriptorProto { name: Some("A".to_owned()), nested_type, ..Default::default() }
}

#[test]
fn huge_and_deep_texts_are_read_or_refused() {
    let many =
        |count: usize, part: &dyn Fn(usize) -> String| (0..count).map(part).collect::<String>();
    let file = FileDescriptorProto { message_type: vec![nested(60)], ..Default::default() };
    let texts = [
        BASE64_STANDARD.encode(file.encode_to_vec()),
        "message A { ".repeat(80_000),
        format!("message A {{ option (a) = {{ {} }}; }}", "a { ".repeat(200_000)),
        format!(
            "package {}; {}",
            "a".repeat(400_000),
            many(30_000, &|index| format!("message A{index} {{}} "))
        ),
        format!(
            "message A {{ extensions {} 1 [(a) = \"{}\"]; }}",
            "1,".repeat(200_000),
            "a".repeat(400_000)
        ),
        format!(
            "message A {{ option (a) = {{ {} a: [{}] {} }}; }}",
            "a { ".repeat(15),
            "1,".repeat(200_000),
            "}".repeat(15)
        ),
        format!("enum A {{ {} }}", many(60_000, &|index| format!("A{index}=-{index};"))),
        format!(
            "message A {{ reserved {} 1; {} }}",
            many(50_000, &|index| format!("{},", index + 100_000)),
            many(20_000, &|index| format!("optional int32 a{index} = {};", index + 1))
        ),
        many(5_000, &|index| {
            format!("message A{index} {{ optional A{} a = 1; }}", (index + 1) % 5_000)
        }),
        format!(
            "message A {{ {} }}",
            many(5_000, &|index| format!("optional B{index} a{index} = {};", index + 1))
        ),
    ];
    for text in texts {
        if let Ok(schema) = Schema::parse(&text, &[]) {
            let roles = Roles { reader: "a", writer: "b" };
            assert_eq!(schema.cannot_read(&schema, roles), []);
            assert_eq!(self::schema(&schema.normalized()).normalized(), schema.normalized());
        }
    }
}

#[test]
fn decode_errors_name_their_location() {
    let schema =
        proto3("message M { M m = 1; string s = 2; repeated int32 r = 3; repeated M l = 4; }");
    for (bytes, part) in [
        (&b""[..], "the record ends before it says which message of the schema it is"),
        (b"\x01", "the index of its message is negative"),
        (b"\x02\x04", "the record is message 2 of the schema, which has no such message"),
        (b"\x04\0\0", "the record is message 0 of `M`, which has no such message"),
        (b"\xfe\xff\xff\xff\xff\xff\xff\xff\xff\x01", "the record ends before"),
        (b"\0\x0a\x02\x12\x05", "field `m`: it claims to have 5 bytes, but only 0 follow"),
        (b"\0\x0a\x03\x12\x01\xff", "field `m.s`: its bytes are no UTF-8 text"),
        (b"\0\x1a\x01\x80", "field `r`: a number has no end"),
        (
            b"\0\x1a\xff\xff\xff\xff\xff\xff\xff\xff\x7f",
            "it claims to have 9223372036854775807 bytes",
        ),
        (
            b"\0\x10\x01",
            "field `s`: the record has a number of varying length here, which is no string",
        ),
        (b"\0\x0c", "a group ends that has not begun"),
    ] {
        let error = schema.decode(bytes).unwrap_err().to_string();
        assert!(error.contains(part), "{bytes:?}: {error}");
    }
}

#[test]
fn deep_records_are_refused() {
    let schema = proto3("message M { M m = 1; }");
    let nested = |depth| {
        (0..depth).fold(Vec::new(), |inner: Vec<u8>, _| {
            let mut bytes = vec![0x0a];
            prost_reflect::prost::encoding::encode_varint(inner.len() as u64, &mut bytes);
            [bytes, inner].concat()
        })
    };
    assert!(schema.decode(&[vec![0], nested(100)].concat()).is_ok());
    for depth in [101, 5_000] {
        let error = schema.decode(&[vec![0], nested(depth)].concat()).unwrap_err().to_string();
        assert!(error.ends_with("messages are nested more than 100 deep"), "{error}");
    }
    assert!(schema.decode(&[vec![0], vec![0x7b; 100_000]].concat()).is_err());
    let json = format!("{}{{}}{}", "{\"m\":".repeat(110), "}".repeat(110));
    assert!(schema.encode(&json).unwrap_err().to_string().contains("nested more than 100 deep"));
}

#[test]
fn decoded_json_size_is_bounded_by_the_record_size() {
    let fields: String =
        (1..1_000).map(|number| format!("int32 field{number} = {number};")).collect();
    let schema = proto3(&format!("message M {{ repeated M list = 1000; {fields} }}"));
    // A field that is left out because it is 0 is shown, if there is room for it.
    assert!(schema.decode(b"\0").unwrap().contains("\"field7\":0"));
    let many = [&b"\0"[..], &b"\xc2\x3e\0".repeat(50_000)].concat();
    let json = schema.decode(&many).unwrap();
    assert!(json.len() < 10 * many.len(), "{}", json.len());
    let name = "a".repeat(400);
    let long = proto3(&format!("message M {{ repeated M l = 1; optional int32 {name} = 2; }}"));
    let many = [&b"\0"[..], &b"\x0a\x02\x10\0".repeat(50_000)].concat();
    assert!(long.decode(&many).unwrap_err().to_string().contains("too long as a text"));
}
