//! The partition metadata that Kafka 4.0 left in the log.

use bytes::Bytes;

use super::*;
use crate::group::draft::Draft;
use crate::group::encoding::{decode, encode};
use crate::group::ids::GroupId;

/// A key as Kafka writes it, for names of one letter each.
fn key(kind: u8, names: &str) -> Bytes {
    [0, kind].into_iter().chain(names.bytes().flat_map(|name| [0, 1, name])).collect()
}

/// A machine that has read records with these keys, and then tombstones for `deleted`.
fn having_read(keys: &[(u8, &str)], deleted: &[(u8, &str)]) -> GroupMachine {
    let mut machine = GroupMachine::new(Arc::default());
    for (keys, value) in [(keys, Some(Bytes::from_static(b"opaque"))), (deleted, None)] {
        for &(kind, names) in keys {
            if let Some(record) = decode(key(kind, names), value.clone()).unwrap() {
                machine.apply(&record);
            }
        }
    }
    machine
}

/// Writes two records of the consumer group `g`. Returns the keys of the tombstones before them.
fn deleted_for_a_new_group(machine: &mut GroupMachine) -> Vec<Bytes> {
    let own = GroupRecord::Consumer { group: GroupId::from("g"), value: Some(Default::default()) };
    let mut draft = Draft::new(machine, Bench::new().now);
    draft.record(own.clone());
    draft.record(own.clone());
    let mut records = draft.finish().records;
    records.iter().for_each(|record| machine.apply(record));
    assert_eq!(records.split_off(records.len() - 2), [own.clone(), own]);
    let encoded = records.iter().map(encode);
    encoded.inspect(|(_, value)| assert_eq!(*value, None)).map(|(key, _)| key).collect()
}

#[test]
fn partition_metadata_of_kafka_is_deleted_once_when_its_group_changes() {
    type Keys = &'static [(u8, &'static str)];
    let cases: [(Keys, Keys, Keys); 3] = [
        (&[(4, "g"), (4, "h")], &[], &[(4, "g")]),
        (&[(4, "g")], &[(4, "g")], &[]),
        (&[(4, "h")], &[], &[]),
    ];
    for (written, deleted, expected) in cases {
        let mut machine = having_read(written, deleted);
        assert!(machine.groups.is_empty(), "{written:?}");
        let expected: Vec<_> = expected.iter().map(|&(kind, names)| key(kind, names)).collect();
        assert_eq!(deleted_for_a_new_group(&mut machine), expected, "{written:?}");
        assert!(deleted_for_a_new_group(&mut machine).is_empty(), "{written:?}");
    }
}
