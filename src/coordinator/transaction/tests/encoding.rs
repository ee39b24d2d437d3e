//! The bytes of records, as Kafka stores them.

use bytes::Bytes;

use super::*;
use crate::transaction::encoding::{decode, encode};
use crate::transaction::interruption::InterruptionCause;

fn transaction() -> Transaction {
    let mut bench = Bench::new();
    bench.init(None);
    bench.add(producer(101, 0), 2, OLD);
    bench.transaction().clone()
}

#[test]
fn transaction_state_record_matches_kafkas_bytes() {
    let record = TransactionRecord { id: TransactionalId::from(ID), value: Some(transaction()) };
    let (key, value) = encode(&record);
    assert_eq!(&key[..], b"\0\0\0\x07billing");
    #[rustfmt::skip]
    let fields: &[u8] = &[
        0, 1,                               // version
        0, 0, 0, 0, 0, 0, 0, 101,           // producer id
        0, 0,                               // its epoch
        0, 0, 0xea, 0x60,                   // time-out
        1,                                  // Ongoing
        2,                                  // one topic
        7, b'o', b'r', b'd', b'e', b'r', b's',
        2, 0, 0, 0, 2, 0,                   // one partition
        0, 0, 1, 0x8b, 0xcf, 0xe5, 0x68, 0, // last update
        0, 0, 1, 0x8b, 0xcf, 0xe5, 0x68, 0, // start
        1, 0x91, 0x4e, 16, 16,              // the client, in a tagged field
    ];
    assert_eq!(value.unwrap(), [fields, APP.as_bytes()].concat());
}

#[test]
fn transaction_log_value_of_version_0_decodes() {
    #[rustfmt::skip]
    let stored: &[u8] = &[
        0, 0,
        0, 0, 0, 0, 0, 0, 0, 101,
        0, 0,
        0, 0, 0xea, 0x60,
        1,
        0, 0, 0, 1,
        0, 6, b'o', b'r', b'd', b'e', b'r', b's',
        0, 0, 0, 1, 0, 0, 0, 2,
        0, 0, 1, 0x8b, 0xcf, 0xe5, 0x68, 0,
        0, 0, 1, 0x8b, 0xcf, 0xe5, 0x68, 0,
    ];
    let key = Bytes::from_static(b"\0\0\0\x07billing");
    let read = decode(key, Some(Bytes::from_static(stored))).unwrap().unwrap();
    assert_eq!(read.value, Some(Transaction { client: None, ..transaction() }));
}

#[test]
fn transaction_records_round_trip() {
    let plain = transaction();
    let tagged = Transaction {
        raises_epoch: true,
        previous_id: ProducerId(7),
        next_id: ProducerId(102),
        state: State::PrepareAbort,
        interruptions: plain.interrupted(InterruptionCause::TimedOut, plain.started_at, None),
        ..plain.clone()
    };
    for value in [Some(plain), Some(tagged), None] {
        let record = TransactionRecord { id: TransactionalId::from(ID), value };
        let (key, value) = encode(&record);
        assert_eq!(decode(key, value).unwrap(), Some(record));
    }
}

#[test]
fn unknown_record_type_is_skipped_and_corrupt_value_is_an_error() {
    let key = Bytes::from_static(b"\0\0\0\x07billing");
    assert_eq!(decode(Bytes::from_static(b"\0\x01\0\0"), None).unwrap(), None, "another kind");
    let (_, value) = encode(&TransactionRecord { id: ID.into(), value: Some(transaction()) });
    let mut value = value.unwrap().to_vec();
    for (at, wrong) in [(1, 2), (16, 6)] {
        let right = std::mem::replace(&mut value[at], wrong);
        assert!(decode(key.clone(), Some(value.clone().into())).is_err(), "byte {at}");
        value[at] = right;
    }
    for length in 0..value.len() {
        let cut = value[..length].to_vec();
        assert!(decode(key.clone(), Some(cut.into())).is_err(), "{length} bytes");
    }
}
