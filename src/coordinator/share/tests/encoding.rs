//! Bytes that Kafka 4.4's own classes wrote, and those of sleepers.

use super::*;
use crate::share::record::{LooseChange, ShareSnapshot, ShareUpdate, StoredPage};
use crate::testing::{bytes, with_sleepers, written_by_kafka};
use ottla_protocol::DecodeError;

#[test]
fn sleepers_keep_their_stored_bytes() {
    let key = SharePartitionKey { topic_id: topic_id(77), partition: PartitionId(2), ..key("a:b") };
    let held =
        Sleeper { key: Some(KeyHash(0x0102_0304_0506_0708)), turn: Some(Turn(3)), ..sleeper(7, 0) };
    let change = LooseChange {
        sequence: WriteSequence { writer: 5, number: 6 },
        removed: vec![Offset(3), Offset(4)],
        put: vec![held, Sleeper { delivery_count: 2, is_dead: true, ..sleeper(8, 1000) }],
        losses: SleeperLosses { count: 1, offset: Offset(2), at: TimestampMs(3) },
    };
    let update = ShareUpdate {
        snapshot_epoch: 4,
        leader_epoch: LeaderEpoch(7),
        start_offset: Some(Offset(9)),
        delivery_complete_count: -1,
        batches: Vec::new(),
        sleepers: Some(Box::new(change)),
    };
    let page = SleeperPage::new(PageId(9), 1, vec![sleeper(20, 1000), sleeper(5, 1010)]).unwrap();
    let (header, bytes) = (page.header, sleeper_codec::encode_page(&page));
    let records = [
        ShareStateRecord::Update(key.clone(), update),
        ShareStateRecord::Page(
            key.clone(),
            StoredPage { state_epoch: StateEpoch(3), header, bytes },
        ),
        ShareStateRecord::PageTombstone(key, PageId(9)),
    ];
    for (record, stored) in records.into_iter().zip(with_sleepers()) {
        assert_eq!(ShareStateMachine::encode(&record), stored);
        assert_eq!(decode_record(stored.0, stored.1), Ok(Some(record)));
    }
}

#[test]
fn extreme_sleepers_survive_and_damaged_ones_never_panic() {
    let extreme = |number| Sleeper { delivery_count: i16::MAX, ..sleeper(number, number) };
    let write = SleeperWrite {
        sequence: WriteSequence { writer: i64::MIN, number: i64::MAX },
        removed: [i64::MAX, i64::MIN, 0].map(Offset).to_vec(),
        put: [i64::MAX, i64::MIN, 0, -1].map(extreme).to_vec(),
        removed_pages: [4, -2].map(PageId).to_vec(),
        added_pages: vec![page(1, 1_700_000_000_000, 3)],
        losses: SleeperLosses::default(),
    };
    let encoded = sleeper_codec::encode_write(&write);
    assert_eq!(sleeper_codec::decode_write(&encoded).as_ref(), Ok(&write));
    for at in 0..encoded.len() {
        assert!(sleeper_codec::decode_write(&encoded[..at]).is_err(), "cut at {at}");
        for byte in [0, 1, 0x7e, 0x80, 0xff].into_iter().filter(|byte| *byte != encoded[at]) {
            let mut damaged = encoded.to_vec();
            damaged[at] = byte;
            // Only the bits that a varint's tenth byte has too many may go unnoticed.
            let is_same = sleeper_codec::decode_write(&damaged).as_ref() == Ok(&write);
            assert!(!is_same || encoded[at - 9..at].iter().all(|it| *it >= 0x80), "{byte} at {at}");
        }
    }
    let claim = sleeper_codec::decode_write(&bytes("0000000000feffffffffffffff7f"));
    assert!(matches!(claim, Err(DecodeError::BadCount { .. })), "{claim:?}");
    let too_many = sleeper_codec::encode_pages(&vec![page(1, 5, 1); 9]);
    assert!(sleeper_codec::decode_pages(&too_many).is_err());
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
        sleepers: None,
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
