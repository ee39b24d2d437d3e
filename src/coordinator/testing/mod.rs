//! Delayed records, and bytes that Kafka wrote, for the tests of this crate and of its users.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use bytes::Bytes;

use ottla_types::sleepers::{KeyHash, PageId, Sleeper, SleeperPage, SleeperWrite, WriteSequence};
use ottla_types::{Offset, TimestampMs};

pub fn sleeper(offset: i64, due: i64) -> Sleeper {
    let (offset, due) = (Offset(offset), TimestampMs(due));
    Sleeper { due, offset, delivery_count: 0, key: None, turn: None, is_dead: false }
}

/// A page of `count` sleepers with keys, a millisecond apart from `due` on.
pub fn page(id: i64, due: i64, count: i64) -> SleeperPage {
    let one = |index: i64| Sleeper {
        key: Some(KeyHash::of(&(due + index).to_be_bytes())),
        ..sleeper(id * 10_000 + count - index, due + index)
    };
    SleeperPage::new(PageId(id), 1, (0..count).map(one).collect()).unwrap()
}

/// A write of writer 1 that changes nothing.
pub fn numbered(number: i64) -> SleeperWrite {
    SleeperWrite { sequence: WriteSequence { writer: 1, number }, ..SleeperWrite::default() }
}

/// A snapshot, an update, the snapshot of an initialization, and a tombstone.
pub fn written_by_kafka() -> [(Bytes, Option<Bytes>); 4] {
    let key = |kind| bytes(&format!("{kind}0003613a620000000000000000000000000000004d00000002"));
    let snapshot = "000000000004000000030000000700000000000000090000018bcfe568000000018bcfe9fbe003\
        000000000000000a000000000000000e02000100000000000000001000000000000000100300050001000400000005";
    let update = "00000000000400000007000000000000000903\
        000000000000000a000000000000000e02000100000000000000001000000000000000100300050001000400000005";
    let first = "0000000000000000000100000000ffffffffffffffff0000018bcfe568000000018bcfe568000100";
    [
        (key("0000"), Some(bytes(snapshot))),
        (key("0001"), Some(bytes(update))),
        (key("0000"), Some(bytes(first))),
        (key("0000"), None),
    ]
}

/// An update with sleepers, a page, and its tombstone. They follow from `docs/formats.md`.
pub fn with_sleepers() -> [(Bytes, Option<Bytes>); 3] {
    let key = "0003613a620000000000000000000000000000004d00000002";
    let update = concat!(
        "00000000000400000007000000000000000901", // Kafka's fields, without batches
        "01904e1919",                             // one tag, 10000, and its sizes
        "0a0c020406",                             // sequence and losses
        "040602",                                 // two are removed
        "04060e0102030405060708065802d00f",       // two are put
    );
    let page = concat!(
        "00000000000313",       // version, state epoch, size
        "120204d00f14281d001e", // the header
        "041028d00f101d14",     // two sleepers
        "00",                   // no tags
    );
    let page_key = bytes(&format!("2710{key}0000000000000009"));
    [
        (bytes(&format!("0001{key}")), Some(bytes(update))),
        (page_key.clone(), Some(bytes(page))),
        (page_key, None),
    ]
}

/// Keys and values of the group `g` and its member `m1`, each with the value's fields as JSON. The record
/// classes of Kafka 4.4.0 wrote both forms of the values. `cli::dump_log` compares the fields.
pub fn kafkas_streams_records() -> impl Iterator<Item = (Bytes, Bytes, &'static str)> {
    include_str!("streams_records.txt").lines().map(|line| {
        let [kind, value, json] = line.split(' ').collect::<Vec<_>>()[..] else { panic!("{line}") };
        let kind: i16 = kind.parse().unwrap();
        let member = if matches!(kind, 19 | 21 | 22) { "0002 \"m1\"" } else { "" };
        (bytes(&format!("{kind:04x} 0001 \"g\" {member}")), bytes(value), json)
    })
}

/// Parses the notation of the specification: pairs of hexadecimal digits, and texts in quotes.
pub fn bytes(notation: &str) -> Bytes {
    let mut bytes = Vec::new();
    for word in notation.split_whitespace() {
        match word.strip_prefix('"') {
            Some(text) => bytes.extend_from_slice(text.trim_end_matches('"').as_bytes()),
            None => {
                assert!(word.len() % 2 == 0, "{word}");
                for at in (0..word.len()).step_by(2) {
                    bytes.push(u8::from_str_radix(&word[at..at + 2], 16).unwrap());
                }
            }
        }
    }
    Bytes::from(bytes)
}
