//! Records in the readable notation.

use super::{fault, field, schema};
use crate::Notation::{Either, Readable, Standard};
use crate::document::Document;

const MONEY: &str = r#"{"type":"bytes","logicalType":"decimal","precision":8,"scale":2}"#;
const WIDE: &str = r#"{"type":"bytes","logicalType":"decimal","precision":38,"scale":2}"#;
const DATE: &str = r#"{"type":"int","logicalType":"date"}"#;
const UUID: &str = "\"30313233-3435-3637-3839-616263646566\"";

fn of_field(value: &str) -> String {
    format!(r#"{{"f":{value}}}"#)
}

#[test]
fn readable_and_standard_json_mean_the_same_bytes() {
    let long = |name| format!(r#"{{"type":"long","logicalType":"{name}"}}"#);
    let fixed =
        |size, more| format!(r#"{{"type":"fixed","name":"F","size":{size},"logicalType":{more}}}"#);
    let row = r#"{"type":"record","name":"Row","namespace":"shop","fields":[{"name":"city","type":"string"}]}"#;
    for (kind, standard, readable) in [
        (MONEY.to_owned(), r#""\u0007Ï""#, r#""19.99""#),
        (WIDE.to_owned(), r#""ÿ""#, r#""-0.01""#),
        (fixed(3, r#""decimal","precision":5,"scale":1"#), r#""ÿÿö""#, r#""-1.0""#),
        (
            r#"{"type":"bytes","logicalType":"big-decimal"}"#.to_owned(),
            r#""\u0004\u0007Ï\u0006""#,
            r#""1.999""#,
        ),
        (DATE.to_owned(), "20849", r#""2027-01-31""#),
        (
            r#"{"type":"int","connect.name":"io.debezium.time.Date"}"#.to_owned(),
            "1",
            r#""1970-01-02""#,
        ),
        (long("time-micros"), "1500000", r#""00:00:01.500""#),
        (long("timestamp-millis"), "-1", r#""1969-12-31T23:59:59.999Z""#),
        (long("local-timestamp-nanos"), "1", r#""1970-01-01T00:00:00.000000001""#),
        (long("date"), "7", "7"),
        (fixed(16, r#""uuid""#), r#""0123456789abcdef""#, UUID),
        (
            fixed(12, r#""duration""#),
            r#""\u0001\u0000\u0000\u0000\u0002\u0000\u0000\u0000\u0003\u0000\u0000\u0000""#,
            r#"{"months":1,"days":2,"milliseconds":3}"#,
        ),
        (format!(r#"["null",{DATE}]"#), r#"{"int":0}"#, r#""1970-01-01""#),
        (format!(r#"["null",{row}]"#), r#"{"shop.Row":{"city":"Ulm"}}"#, r#"{"city":"Ulm"}"#),
        (format!(r#"["string",{DATE}]"#), r#"{"int":0}"#, r#"{"int":"1970-01-01"}"#),
        (
            r#"["null",{"type":"map","values":{"type":"map","values":"int"}}]"#.to_owned(),
            r#"{"map":{"map":{}}}"#,
            r#"{"map":{"map":{}}}"#,
        ),
    ] {
        let (schema, standard, readable) =
            (schema(&field(&kind)), of_field(standard), of_field(readable));
        let bytes = schema.encode(&standard).unwrap();
        assert_eq!(schema.decode(&bytes).unwrap(), standard);
        assert_eq!(schema.decode_in(Readable, &bytes).unwrap(), readable);
        for (notation, json) in [(Readable, &readable), (Either, &readable), (Either, &standard)] {
            assert_eq!(
                schema.encode_in(notation, json).as_ref(),
                Ok(&bytes),
                "{notation:?} {json}"
            );
        }
    }
}

#[test]
fn value_that_does_not_fit_or_may_mean_two_things_is_refused_with_its_field() {
    let (optional, text_or_date) = (format!(r#"["null",{DATE}]"#), format!(r#"["string",{DATE}]"#));
    for (kind, notation, value, expected) in [
        (MONEY, Standard, r#""19.99""#, "more than the 8 digits"),
        (MONEY, Readable, r#""19.999""#, "more than 2 digits after the point"),
        (MONEY, Readable, "1000000", "more than the 8 digits"),
        (MONEY, Readable, r#""\u0007Ï""#, "is written like"),
        (MONEY, Either, r#""5""#, "this text is 0.53"),
        (WIDE, Either, r#""19,99""#, "write the amount like"),
        (WIDE, Either, r#""£5""#, "write the amount like"),
        (WIDE, Either, r#""1.5""#, "write the amount like"),
        (WIDE, Either, r#""19.99\r""#, "write the amount like"),
        (MONEY, Either, r#""""#, "is written like"),
        (DATE, Readable, "20270131", "out of range"),
        (
            r#"{"type":"long","logicalType":"timestamp-millis"}"#,
            Readable,
            "1801396800",
            "another unit",
        ),
        (WIDE, Either, "12345678901234567.89", "in quotes"),
        (DATE, Standard, r#""2027-01-31""#, "type `int` is needed"),
        (&optional, Either, r#""31.01.2027""#, "a date is written like"),
        (&text_or_date, Readable, r#""2027-01-31""#, "name the type"),
        (r#"{"type":"string","logicalType":"uuid"}"#, Readable, r#""7""#, "a UUID is written like"),
    ] {
        let error = fault(schema(&field(kind)).encode_in(notation, &of_field(value)));
        assert!(error.starts_with("field `f`") && error.contains(expected), "{value}: {error}");
    }
}

#[test]
fn defaults_are_in_avros_json_and_a_whole_record_may_be_a_decimal() {
    let with_default =
        schema(&super::record(&format!(r#"{{"name":"f","type":{MONEY},"default":"5"}}"#)));
    let bytes = with_default.encode_in(Readable, "{}").unwrap();
    assert_eq!(with_default.decode_in(Readable, &bytes).unwrap(), of_field(r#""0.53""#));
    assert_eq!(schema(MONEY).encode_in(Either, "19.99").unwrap(), [0x07, 0xcf]);
    assert_eq!(schema(MONEY).decode_in(Readable, &[0x07, 0xcf]).unwrap(), r#""19.99""#);
}

#[test]
fn every_small_amount_and_every_one_that_spells_another_survives_a_pipe() {
    let schema = schema(&field(WIDE));
    let spelled =
        ["1.5", "9.99", "-1.5", "19.99", "\\1\"", "1\\u0031"].map(|text| text.as_bytes().to_vec());
    let small = (i16::MIN..=i16::MAX).map(|cents| cents.to_be_bytes().to_vec());
    for amount in small.chain((0..=u8::MAX).map(|it| vec![it])).chain(spelled) {
        let bytes = [&[2 * amount.len() as u8], &amount[..]].concat();
        let (printed, standard) =
            (schema.decode_in(Either, &bytes).unwrap(), schema.decode(&bytes).unwrap());
        assert_eq!(Document::parse(&printed), Document::parse(&standard));
        assert_eq!(schema.encode_in(Either, &printed), Ok(bytes), "{printed}");
    }
}
