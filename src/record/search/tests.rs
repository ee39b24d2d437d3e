//! Searches in batches.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
use proptest::prelude::*;
use serde_json::{Value, json};

use super::*;
use crate::{BatchBuilder, Header};
use ottla_types::Offset;

type Given<'a> = (&'a [u8], Option<&'a [u8]>, Vec<Header>);

/// Returns a batch from offset 10 on: an order, a customer in capitals, a tombstone, a value
/// that is not text.
fn batch(compression: Compression) -> Batch {
    let header = |key: &str, value: &'static [u8]| Header {
        key: key.to_owned().into(),
        value: Some(value.into()),
    };
    let not_text = Header { key: (&b"K\xf6ln"[..]).into(), value: None };
    let records: [Given; 4] = [
        (b"order-1", Some(br#"{"customer":{"name":"Anna"},"items":[{"id":7}]}"#), vec![]),
        (b"order-2", Some("{\"customer\":{\"name\":\"ANNA \\u00d6\"}}".as_bytes()), vec![]),
        (b"anna", None, vec![header("trace", b"abc")]),
        (b"x", Some(&[0xff, b'a', b'b', b'c']), vec![header("anna", b""), not_text]),
    ];
    let mut builder = BatchBuilder::new(Offset(10)).compression(compression);
    for (index, (key, value, headers)) in (0..).zip(records) {
        builder.push(TimestampMs(100 + index), Some(key), value, &headers).unwrap();
    }
    Batch::split_from(&mut builder.build().unwrap()).unwrap()
}

fn found(query: &SearchQuery, batch: &Batch) -> Vec<i64> {
    let found = Search::new(query).unwrap().find(batch).unwrap();
    found.iter().map(|record| record.offset.0).collect()
}

#[test]
fn search_finds_records_by_key_value_header_and_json_path() {
    let query = |text: &str| SearchQuery { text: text.to_owned(), ..Default::default() };
    let at =
        |path: &str, text: &str| SearchQuery { json_path: Some(path.to_owned()), ..query(text) };
    for (query, expected) in [
        (query("anna"), vec![12, 13]),
        (SearchQuery { ignores_case: true, ..query("anna") }, vec![10, 11, 12, 13]),
        (SearchQuery { place: SearchIn::Key, ..query("anna") }, vec![12]),
        (SearchQuery { place: SearchIn::Headers, ..query("anna") }, vec![13]),
        (SearchQuery { place: SearchIn::Value, ..query("abc") }, vec![13]),
        (query("abc"), vec![12, 13]),
        (SearchQuery { from: Some(TimestampMs(102)), ..query("a") }, vec![12, 13]),
        (SearchQuery { from: Some(TimestampMs(999)), ..query("a") }, vec![]),
        (query("order-"), vec![10, 11]),
        (query("ln"), vec![13]),
        (query("nobody"), vec![]),
        // This would match only across a key and the value after it.
        (query("order-1{"), vec![]),
        (at("customer.name", "Anna"), vec![10]),
        (at("customer.name", "ANNA Ö"), vec![11]),
        (at("customer", "ANNA"), vec![11]),
        (at("customer.name", ""), vec![10, 11]),
        (at("items.0.id", "7"), vec![10]),
        (at("items[0].id", "7"), vec![10]),
        (at("$.items[0].id", "7"), vec![10]),
        (at("items.1.id", ""), vec![]),
        (at("name", "Anna"), vec![]),
        (query("ANNA Ö"), vec![11]),
        (SearchQuery { ignores_case: true, ..query("anna ö") }, vec![11]),
        (query("anna ö"), vec![]),
        (query("\"name\": \"Anna"), vec![10]),
        (at("customer.name", "00d6"), vec![]),
        (at("items[*].id", "7"), vec![10]),
        (at("items[-1].id", "7"), vec![10]),
        (at("items.id", "7"), vec![10]),
        (at("$..name", "Anna"), vec![10]),
        (at("*.name", "Anna"), vec![10]),
        (at("['customer'][\"name\"]", "Anna"), vec![10]),
    ] {
        for codec in [Compression::None, Compression::Lz4] {
            assert_eq!(found(&query, &batch(codec)), expected, "{query:?}, {codec:?}");
        }
    }
}

#[test]
fn search_matches_the_decoded_form_of_encoded_records() {
    let decode: Decode = Arc::new(|record| {
        let value = record.value.as_ref()?.strip_prefix(b"\xff")?.to_ascii_uppercase();
        Some(Record { value: Some(value.into()), ..record.clone() })
    });
    for (text, expected) in [("ABC", vec![13]), ("abc", vec![12]), ("Anna", vec![10])] {
        let query = SearchQuery { text: text.to_owned(), ..Default::default() };
        let search = Search::new(&query).unwrap().decoding(Arc::clone(&decode));
        let found = search.find(&batch(Compression::Lz4)).unwrap();
        let found: Vec<i64> = found.iter().map(|record| record.offset.0).collect();
        assert_eq!(found, expected, "{text}");
    }
}

#[test]
fn empty_search_query_is_refused() {
    let nothing = SearchQuery { json_path: Some(String::new()), ..Default::default() };
    assert_eq!(Search::new(&nothing).err(), Some(SearchError::Empty));
}

#[test]
fn path_that_is_not_understood_is_refused() {
    for path in ["a[?(@.b)]", "a[0:2]", "a[0,1]", "a[0", "a]", "a['b", "a['b'c]", "..a..b"] {
        let query = SearchQuery { json_path: Some(path.to_owned()), ..Default::default() };
        assert!(matches!(Search::new(&query), Err(SearchError::Path { .. })), "{path}");
    }
}

fn batch_of(values: &[String]) -> Batch {
    let mut builder = BatchBuilder::new(Offset(0));
    for value in values {
        builder.push(TimestampMs(0), None, Some(value.as_bytes()), &[]).unwrap();
    }
    Batch::split_from(&mut builder.build().unwrap()).unwrap()
}

#[test]
fn numbers_are_found_as_they_are_written_and_deep_values_do_no_harm() {
    let deep = format!("{}{{\"price\":1}}{}", "[".repeat(100_000), "]".repeat(100_000));
    let batch = batch_of(&[r#"{"price":19.90,"id":123456789012345678901234}"#.to_owned(), deep]);
    for (path, text) in [("price", "19.90"), ("..price", "1"), ("id", "901234")] {
        let query = SearchQuery {
            text: text.to_owned(),
            json_path: Some(path.to_owned()),
            ..Default::default()
        };
        assert_eq!(found(&query, &batch), [0], "{path}");
    }
}

/// As Python writes it; with `is_strict` as .NET does.
fn ascii_json(value: &Value, is_strict: bool) -> String {
    let each = |letter: char| match letter.is_ascii() && !(is_strict && letter == '<') {
        true => letter.to_string(),
        false => {
            let unit =
                |unit| if is_strict { format!("\\u{unit:04X}") } else { format!("\\u{unit:04x}") };
            letter.encode_utf16(&mut [0; 2]).iter().copied().map(unit).collect()
        }
    };
    value.to_string().chars().map(each).collect()
}

proptest! {
    #[test]
    fn search_agrees_with_a_scan_of_the_parsed_values(
        orders in prop::collection::vec((prop::collection::vec("[üÜx</\"\\\\\n😀]{0,5}", 0..3), 0..3), 1..12),
        text in "[üÜx</\"\\\\\n😀]{1,2}",
        ignores_case: bool,
    ) {
        let write = |(skus, writer): &(Vec<String>, i32)| {
            let order = json!({"items": skus.iter().map(|sku| json!({"sku": sku})).collect::<Vec<_>>()});
            if *writer == 0 { order.to_string() } else { ascii_json(&order, *writer == 2) }
        };
        let batch = batch_of(&orders.iter().map(write).collect::<Vec<_>>());
        let fold = |text: &str| if ignores_case { text.to_lowercase() } else { text.to_owned() };
        let has = |skus: &[String]| skus.iter().any(|sku| fold(sku).contains(&fold(&text)));
        let expected: Vec<i64> = (0..).zip(&orders).filter(|(_, it)| has(&it.0)).map(|(at, _)| at).collect();
        let anywhere = SearchQuery { text: text.clone(), ignores_case, ..Default::default() };
        let by_path = SearchQuery { json_path: Some("items[*].sku".to_owned()), ..anywhere.clone() };
        prop_assert_eq!(&found(&by_path, &batch), &expected);
        // JSON's own quotes and backslashes are found as well.
        let mut found = found(&anywhere, &batch);
        found.retain(|at| expected.contains(at) || !text.contains(['"', '\\']));
        prop_assert_eq!(found, expected);
    }
}
