//! Bytes that Kafka 4.4's own classes wrote.

use super::*;
use crate::coordinator::share::record::{ShareSnapshot, ShareUpdate};
use crate::protocol::DecodeError;

fn bytes(hex: &str) -> Bytes {
    let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
    (0..hex.len()).step_by(2).map(byte).collect()
}

/// A snapshot, an update, the snapshot of an initialization, and a tombstone.
pub(crate) fn written_by_kafka() -> [(Bytes, Option<Bytes>); 4] {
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

#[test]
fn records_have_kafkas_bytes() {
    let key = SharePartitionKey { topic_id: topic_id(77), partition: PartitionId(2), ..key("a:b") };
    let update = ShareUpdate {
        snapshot_epoch: 4,
        leader_epoch: LeaderEpoch(7),
        start_offset: Some(Offset(9)),
        delivery_complete_count: 5,
        batches: batches("10-14 acknowledged 1, 16-16 archiving 5"),
    };
    let snapshot = ShareSnapshot {
        state_epoch: StateEpoch(3),
        created_at: TimestampMs(1_700_000_000_000),
        written_at: TimestampMs(1_700_000_300_000),
        content: update.clone(),
    };
    let [of_snapshot, of_update, _, of_tombstone] = written_by_kafka();
    for (record, stored) in [
        (ShareStateRecord::Snapshot(key.clone(), snapshot), of_snapshot),
        (ShareStateRecord::Update(key.clone(), update), of_update),
        (ShareStateRecord::Tombstone(key), of_tombstone),
    ] {
        assert_eq!(ShareStateMachine::encode(&record), stored);
        assert_eq!(decode_record(stored.0, stored.1), Ok(Some(record)));
    }
}

#[test]
fn initialization_writes_what_kafkas_does() {
    let mut bench = Bench::new(500);
    bench.submit(&key("g"), initialize(1, None)).unwrap();
    assert_eq!(bench.log[0].1, written_by_kafka()[2].1);
}

#[test]
fn unknown_kinds_are_skipped_and_damage_is_an_error() {
    let [(key, value), ..] = written_by_kafka();
    let value = value.unwrap();
    assert_eq!(decode_record(bytes("0002ff"), Some(value.clone())), Ok(None));
    let changed = |at: usize, byte| {
        let mut value = value.to_vec();
        value[at] = byte;
        decode_record(key.clone(), Some(value.into()))
    };
    assert_eq!(changed(1, 1), Err(DecodeError::UnknownVersion(1)));
    assert!(matches!(changed(55, 9), Err(DecodeError::BadValue(_))), "a delivery state");
    for length in 0..value.len() {
        assert!(decode_record(key.clone(), Some(value.slice(..length))).is_err(), "{length}");
    }
}
