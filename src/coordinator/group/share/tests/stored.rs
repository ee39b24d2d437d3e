//! The records of share groups, byte by byte as Kafka's schemas have them, and logs that others left.

use bytes::Bytes;
use uuid::Uuid;

use super::world::*;
use crate::group::encoding::{decode, encode};
use crate::group::record::{GroupRecord, ShareRecord};
use crate::group::stored::{
    OffsetCommitValue, ShareGroupStatePartitionMetadataValue, StoredNamedPartitions,
    StoredTopicName,
};
use ottla_protocol::messages::share_group_heartbeat::ShareGroupHeartbeatRequest;
use ottla_types::{ErrorCode, TopicPartition};

fn hex(bytes: &[u8]) -> String {
    bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]).map(|it| format!("{it:x}")).collect()
}

fn kind(record: &GroupRecord) -> u8 {
    encode(record).0[1]
}

fn shared(record: ShareRecord) -> GroupRecord {
    GroupRecord::Share { group: GROUP.into(), record }
}

fn partitions(
    initializing: Option<(Uuid, &[i32])>,
    initialized: Option<(Uuid, &[i32])>,
    deleting: Option<Uuid>,
) -> GroupRecord {
    let named = |(topic_id, partitions): (Uuid, &[i32])| StoredNamedPartitions {
        topic_id,
        topic_name: "t".into(),
        partitions: partitions.to_vec(),
    };
    let deleting = deleting.map(|topic_id| StoredTopicName { topic_id, topic_name: "t".into() });
    shared(ShareRecord::Partitions(Some(ShareGroupStatePartitionMetadataValue {
        initializing_topics: Vec::from_iter(initializing.map(named)),
        initialized_topics: Vec::from_iter(initialized.map(named)),
        deleting_topics: Vec::from_iter(deleting),
    })))
}

#[test]
fn records_have_kafkas_bytes() {
    let mut world = World::new(&[("t", 1)]);
    world.says(ShareGroupHeartbeatRequest { rack_id: Some("r".into()), ..join("a", &["t"]) });
    world.work();
    world.says(beat("a", 2));
    let topic_id = world.partition("t", 0).topic_id.0;
    let (id, hash) = (hex(topic_id.as_bytes()), world.group().unwrap().metadata_hash);
    let (client, host) = (hex(b"client"), hex(b"/127.0.0.1"));
    world.bench.log.push(partitions(
        Some((topic_id, &[1])),
        Some((topic_id, &[0])),
        Some(topic_id),
    ));
    for (key, value) in [
        ("000a 000167 000161", format!("0000 0272 07{client} 0b{host} 02 0274 00")),
        ("000b 000167", format!("0000 00000003 {hash:016x} 00")),
        ("000c 000167", "0000 00000003 01 00 08 0000018bcfe56800".to_owned()),
        ("000d 000167 000161", format!("0000 02 {id} 02 00000000 00 00")),
        ("000e 000167 000161", format!("0000 00000003 00000002 00 02 {id} 02 00000000 00 00")),
        (
            "000f 000167",
            format!(
                "0000 02 {id} 0274 0200000001 00 02 {id} 0274 0200000000 00 02 {id} 0274 00 00"
            ),
        ),
    ] {
        let key = key.replace(' ', "");
        let record = world.bench.log.iter().rfind(|it| hex(&encode(it).0) == key).expect(&key);
        let (key, written) = encode(record);
        assert_eq!(hex(written.as_ref().unwrap()), value.replace(' ', ""), "{record:?}");
        assert_eq!(decode(key, written).unwrap().as_ref(), Some(record));
    }
}

#[test]
fn tombstones_are_in_the_order_that_kafka_replays() {
    let mut world = World::new(&[("t", 1)]);
    world.visit(&["t"]);
    world.delete_group();
    world.work();
    let tombstones = world.bench.log.iter().filter(|record| encode(record).1.is_none());
    assert_eq!(tombstones.map(kind).collect::<Vec<_>>(), [14, 13, 10, 12, 15, 11]);
}

#[test]
fn epoch_of_kafkas_preview_is_skipped() {
    let (key, value) = (b"\0\x0b\0\x01g", b"\0\0\0\0\0\x02\0");
    assert_eq!(decode(Bytes::from_static(key), Some(Bytes::from_static(value))), Ok(None));
}

#[test]
fn partitions_that_kafka_lists_twice_are_neither_initialised_again_nor_deleted() {
    let mut world = World::new(&[("t", 1)]);
    let id = world.partition("t", 0).topic_id.0;
    // After a reset of a new group Kafka has this record only. It takes any partition below the count.
    world.bench.log.push(partitions(Some((id, &[-3, 0])), Some((id, &[0])), Some(id)));
    world.fail_over();
    assert_eq!(world.says(join("a", &["t"])), "2 5000 t:0");
    assert!(world.next_job().is_none());
}

/// A release without share groups knew their ids from some records only, and let others use them.
#[test]
fn log_of_a_release_without_share_groups_loads() {
    let classic = GroupRecord::Classic { group: GROUP.into(), value: Some(Default::default()) };
    let offset = GroupRecord::Offset {
        group: GROUP.into(),
        partition: TopicPartition::new("t", 0),
        value: Some(OffsetCommitValue::default()),
        producer: None,
    };
    let late = [shared(ShareRecord::TargetEpoch(None)), shared(ShareRecord::Epoch(None))];
    let mut world = World::new(&[("t", 1)]);
    world.visit(&["t"]);
    let left = world.bench.log.clone();
    for before in [&[][..], &late[..]] {
        world.bench.log = [&left[..], before, std::slice::from_ref(&classic), &late[..]].concat();
        world.fail_over();
        assert!(world.group().is_none() && world.bench.machine.groups.contains_key(GROUP));
    }
    world.bench.log = [left, vec![offset]].concat();
    world.fail_over();
    let request = world.delete_group();
    world.work();
    assert_eq!(world.errors(request).unwrap(), [ErrorCode::None]);
    assert!(world.bench.replayed().groups.is_empty());
}
