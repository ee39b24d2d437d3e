//! The bytes of the records.

use super::*;
use crate::remote::record::{Claim, RemoteRecord};

/// The topic's id and the partition.
const PARTITION: &str = "00000000000000000000000000000011 00000001";
const SEGMENT: &str = "00000000000000000000000000000022";

fn bytes(hex: &str) -> Bytes {
    let digits: Vec<u32> = hex.chars().filter_map(|digit| digit.to_digit(16)).collect();
    digits.chunks(2).map(|pair| u8::try_from(pair[0] * 16 + pair[1]).unwrap()).collect()
}

fn examples() -> [(RemoteRecord, String, Option<String>); 4] {
    let (name, id) = (TopicName::new("orders"), RemoteSegmentId(uuid::Uuid::from_u128(0x22)));
    let claim = Claim {
        name: name.clone(),
        leader_epoch: LeaderEpoch(3),
        deleted_below: Offset(16),
        metadata_offset: Offset(258),
    };
    let segment = RemoteSegment {
        id,
        state: RemoteSegmentState::DeleteStarted,
        upload_id: Some("up".into()),
        ..segment(16..48, &[(1, 16), (3, 32)])
    };
    let (claim_key, segment_key) =
        (format!("d8f0 {PARTITION}"), format!("d8ef {PARTITION} {SEGMENT}"));
    let claim_value = "01 904e 00 07 6f7264657273 00000003 0000000000000010 0000000000000102 00";
    // Kafka 4.4's RemoteLogMetadataSerde writes the same for this segment.
    let segment_value = format!(
        "01 00 00 07 6f7264657273 {PARTITION} 00 {SEGMENT} 00 \
         0000000000000010 000000000000002f 00000001 0000000000000030 0000000000000005 \
         03 00000001 0000000000000010 00 00000003 0000000000000020 00 00000064 \
         19 00000003 0000000000000064 0000000a 00000007 03 7570 00 02 00"
    );
    let stored = RemoteRecord::Segment { partition: ORDERS, name, at: TimestampMs(5), segment };
    [
        (RemoteRecord::Claim(ORDERS, Some(claim)), claim_key.clone(), Some(claim_value.into())),
        (RemoteRecord::Claim(ORDERS, None), claim_key, None),
        (stored, segment_key.clone(), Some(segment_value)),
        (RemoteRecord::Removed(ORDERS, id), segment_key, None),
    ]
}

#[test]
fn remote_records_have_their_fixed_bytes() {
    for (record, key, value) in examples() {
        let (key, value) = (bytes(&key), value.as_deref().map(bytes));
        assert_eq!(RemoteMachine::encode(&record), (key.clone(), value.clone()), "{record:?}");
        assert_eq!(RemoteMachine::decode(key, value), Ok(Some(record)));
    }
}

#[test]
fn others_keys_are_skipped_and_own_records_that_are_cut_or_newer_are_errors() {
    for key in ["", "00", "0000 01", "6f7264657273"] {
        assert_eq!(RemoteMachine::decode(bytes(key), Some(bytes("0100"))), Ok(None), "{key}");
    }
    for (_, key, value) in examples() {
        let Some((key, value)) = value.map(|value| (bytes(&key), bytes(&value))) else { continue };
        let cut = (0..value.len()).map(|length| value.slice(..length));
        let newer = Bytes::from([&[2], &value[1..]].concat());
        for damaged in cut.chain([newer]) {
            assert!(
                RemoteMachine::decode(key.clone(), Some(damaged.clone())).is_err(),
                "{damaged:?}"
            );
        }
    }
}
