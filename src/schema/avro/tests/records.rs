//! Records as bytes and as JSON.

use proptest::prelude::*;

use super::{fault, field, record, schema};

#[test]
fn values_match_avro_binary_and_json_encoding() {
    let list = record(r#"{"name":"v","type":"int"},{"name":"next","type":["null","R"]}"#);
    let decimal = r#"{"type":"bytes","logicalType":"decimal","precision":4}"#;
    let rows: [(&str, &str, &[u8]); 28] = [
        (r#""null""#, "null", &[]),
        (r#""boolean""#, "true", &[1]),
        (r#""int""#, "-64", &[0x7f]),
        (r#""int""#, "64", &[0x80, 1]),
        (r#""int""#, "-2147483648", &[0xff, 0xff, 0xff, 0xff, 0x0f]),
        (r#""long""#, "9223372036854775807", &[0xfe, 255, 255, 255, 255, 255, 255, 255, 255, 1]),
        (r#""float""#, "0.1", &[0xcd, 0xcc, 0xcc, 0x3d]),
        (r#""float""#, "\"-Infinity\"", &[0, 0, 0x80, 0xff]),
        (r#""double""#, "1.0", &[0, 0, 0, 0, 0, 0, 0xf0, 0x3f]),
        (r#""double""#, "1e300", &[0x9c, 0x75, 0, 0x88, 0x3c, 0xe4, 0x37, 0x7e]),
        (r#""double""#, "\"NaN\"", &[0, 0, 0, 0, 0, 0, 0xf8, 0x7f]),
        (r#""string""#, r#""f\"é\n\u0001""#, &[12, b'f', b'"', 0xc3, 0xa9, b'\n', 1]),
        (r#"["bytes"]"#, r#"{"bytes":"aÿ"}"#, &[0, 4, b'a', 0xff]),
        (decimal, r#""\u0001é""#, &[1, 0xe9]),
        (r#""bytes""#, r#""aÿ""#, b"a\xff"),
        (r#"{"type":"fixed","name":"F","size":2}"#, r#""aÿ""#, b"a\xff"),
        (r#"{"type":"enum","name":"E","symbols":["A","B"]}"#, r#""B""#, &[2]),
        (r#"{"type":"array","items":"long"}"#, "[3,27]", &[4, 6, 0x36, 0]),
        (r#"{"type":"array","items":"null"}"#, "[null,null]", &[4, 0]),
        (r#"{"type":"array","items":"long"}"#, "[]", &[0]),
        (r#"{"type":"map","values":"int"}"#, r#"{"b":1,"a":2}"#, &[4, 2, b'b', 2, 2, b'a', 4, 0]),
        (r#"["null","string"]"#, "null", &[0]),
        (r#"["null","string"]"#, r#"{"string":"a"}"#, &[2, 2, b'a']),
        (r#"["null",{"type":"map","values":"int"}]"#, r#"{"map":{"a":1}}"#, &[2, 2, 2, b'a', 2, 0]),
        (r#"["null",{"type":"fixed","name":"n.F","size":1}]"#, r#"{"n.F":"a"}"#, &[2, b'a']),
        (r#"{"type":"record","name":"E","fields":[]}"#, "{}", &[]),
        (&list, r#"{"v":1,"next":{"R":{"v":2,"next":null}}}"#, &[2, 2, 4, 0]),
        (&list, r#"{"v":1,"next":null}"#, &[2, 0]),
    ];
    for (text, json, bytes) in rows {
        let schema = schema(text);
        assert_eq!(schema.decode(bytes).as_deref(), Ok(json), "{text}");
        assert_eq!(schema.encode(json).as_deref(), Ok(bytes), "{text} {json}");
    }
}

#[test]
fn array_blocks_with_a_byte_size_are_decoded() {
    let array = schema(r#"{"type":"array","items":"long"}"#);
    assert_eq!(array.decode(&[3, 4, 6, 0x36, 2, 2, 0]).as_deref(), Ok("[3,27,1]"));
}

#[test]
fn encode_accepts_plain_json_without_union_tags() {
    let order = record(
        r#"{"name":"a","type":["null","string"],"default":null},
           {"name":"b","type":"int","default":7},
           {"name":"c","type":"double"},
           {"name":"d","type":["null",{"type":"record","name":"S","fields":[{"name":"string","type":"string"}]},
                              {"type":"array","items":["null","long"]}],"default":null}"#,
    );
    let schema = schema(&order);
    for (plain, whole) in [
        (r#"{"c":1}"#, r#"{"a":null,"b":7,"c":1.0,"d":null}"#),
        (r#"{"c":1,"b":2.0,"a":"x"}"#, r#"{"a":{"string":"x"},"b":2,"c":1.0,"d":null}"#),
        (r#"{"c":1,"a":{"string":"x"}}"#, r#"{"a":{"string":"x"},"b":7,"c":1.0,"d":null}"#),
        (r#"{"c":1,"d":{"string":"x"}}"#, r#"{"a":null,"b":7,"c":1.0,"d":{"S":{"string":"x"}}}"#),
        (r#"{"c":1,"d":[1,null]}"#, r#"{"a":null,"b":7,"c":1.0,"d":{"array":[{"long":1},null]}}"#),
    ] {
        let bytes = schema.encode(plain).unwrap_or_else(|fault| panic!("{plain}: {fault}"));
        assert_eq!(schema.decode(&bytes).as_deref(), Ok(whole));
        assert_eq!(schema.encode(whole), Ok(bytes));
    }
}

#[test]
fn encode_error_names_the_mismatched_field() {
    let fixed = r#"{"type":"fixed","name":"F","size":2}"#;
    let symbols = r#"{"type":"enum","name":"E","symbols":["A"]}"#;
    for (kind, json, sentence) in [
        (r#""int""#, "{}", "field `f`: the field is missing, and has no default"),
        (r#""int""#, r#"{"f":1,"g":2}"#, "`R` has no field `g`"),
        (r#""int""#, "[]", "a value of the type `R` is needed, not `[]`"),
        (r#""int""#, r#"{"f":2147483648}"#, "field `f`: a value of the type `int` is needed"),
        (r#""int""#, r#"{"f":1.5}"#, "field `f`: a value of the type `int` is needed"),
        (r#""long""#, r#"{"f":1e19}"#, "field `f`: a value of the type `long` is needed"),
        (r#""string""#, r#"{"f":null}"#, "field `f`: a value of the type `string` is needed"),
        (r#""float""#, r#"{"f":1e300}"#, "field `f`: 1e300 is too large for a float"),
        (r#""bytes""#, r#"{"f":"€"}"#, "field `f`: bytes are written as"),
        (fixed, r#"{"f":"a"}"#, "field `f`: the text needs the length 2, not 1"),
        (symbols, r#"{"f":"B"}"#, "field `f`: `B` is no symbol of `E`"),
        (
            r#"{"type":"array","items":"int"}"#,
            r#"{"f":[1,"x"]}"#,
            "value `f[1]`: a value of the type",
        ),
        (r#"{"type":"map","values":"int"}"#, r#"{"f":{"a":"x"}}"#, "value `f[\"a\"]`: a value of"),
        (
            r#"["null","int"]"#,
            r#"{"f":"x"}"#,
            "`\"x\"` is none of the union's types: `null`, `int`",
        ),
        (r#"["null","int"]"#, r#"{"f":{"int":"x"}}"#, "field `f`: a value of the type `int`"),
        (r#"["int","long"]"#, r#"{"f":5}"#, r#"name the type, as in {"long": 5}"#),
    ] {
        let message = fault(schema(&field(kind)).encode(json));
        assert!(message.contains(sentence), "{kind} {json}: {message}");
    }
    assert!(fault(schema(r#""int""#).encode("{")).starts_with("this is no JSON"));
}

#[test]
fn decode_error_names_the_mismatched_field() {
    let rows: [(&str, &[u8], &str); 11] = [
        (r#""int""#, &[], "field `f`: the record ends too early"),
        (r#""int""#, &[0x80], "field `f`: the record ends too early"),
        (r#""int""#, &[2, 2], "bytes left over behind the record: 1;"),
        (r#""int""#, &[0xfe, 0xff, 0xff, 0xff, 0x7f], "field `f`: a number has more than 32 bits"),
        (r#""long""#, &[0xff; 11], "field `f`: a number has more than 64 bits"),
        (r#""boolean""#, &[2], "field `f`: a boolean is 0 or 1, not 2"),
        (r#""string""#, &[1], "field `f`: a length is negative"),
        (r#""string""#, &[2, 0xff], "field `f`: a text is not UTF-8"),
        (r#"["null"]"#, &[2], "field `f`: the union has no branch number 1"),
        (r#"{"type":"enum","name":"E","symbols":["A"]}"#, &[1], "`E` has no symbol number -1"),
        (r#"{"type":"array","items":"int"}"#, &[4, 0], "value `f[1]`: the record ends too early"),
    ];
    for (kind, bytes, sentence) in rows {
        let message = fault(schema(&field(kind)).decode(bytes));
        assert!(message.contains(sentence), "{kind} {bytes:?}: {message}");
    }
}

/// A record with every type.
fn everything() -> super::Schema {
    schema(&record(
        r#"{"name":"a","type":["null","boolean","int","long","float","double","bytes","string","R"]},
           {"name":"b","type":{"type":"array","items":{"type":"map","values":["float","R"]}}},
           {"name":"c","type":{"type":"enum","name":"E","symbols":["A","B"]}},
           {"name":"d","type":{"type":"fixed","name":"F","size":3}}"#,
    ))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    #[test]
    fn every_decoded_record_can_be_encoded_again(
        bytes in proptest::collection::vec(prop_oneof![3 => 0..20_u8, 1 => any::<u8>()], 0..40),
    ) {
        let schema = everything();
        // Most bytes are no record, but the beginning of one.
        let padded: Vec<u8> = bytes.iter().copied().chain([0; 40]).collect();
        for end in 0..=padded.len() {
            let Ok(json) = schema.decode(&padded[..end]) else { continue };
            // A key may stand twice in a map, and a block may be split: then only the text is the
            // same.
            let again = schema.encode(&json).unwrap();
            let text = schema.decode(&again).unwrap();
            prop_assert!(text == json || text.len() < json.len());
        }
    }

    #[test]
    fn numbers_round_trip_through_json(double in any::<f64>(), float in any::<f32>(), long in any::<i64>()) {
        let numbers = schema(&record(
            r#"{"name":"d","type":"double"},{"name":"f","type":"float"},{"name":"l","type":"long"}"#,
        ));
        let mut bytes = double.to_le_bytes().to_vec();
        bytes.extend(float.to_le_bytes());
        crate::avro::binary::put_long(&mut bytes, long);
        let json = numbers.decode(&bytes).unwrap();
        let again = numbers.encode(&json).unwrap();
        prop_assert_eq!(numbers.decode(&again).unwrap(), json);
        prop_assert!(again == bytes || double.is_nan() || float.is_nan());
    }
}
