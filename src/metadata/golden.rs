//! The bytes of every record in every version ever released. Never change a line here: records on
//! disks must be readable for ever. A new version gets new lines.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::sync::Arc;

use bytes::Bytes;
use uuid::Uuid;

use super::*;
use crate::timeline::{Burst, Event, Fact, InBurst, Timeline, Touched, Whose};
use ottla_security::acl::{Acl, Operation, PatternType, Permission, ResourceType};
use ottla_security::quota::{Entity, Named, Quantity};
use ottla_security::sasl::{Mechanism, ScramCredential};
use ottla_types::{
    BrokerEpoch, DirectoryId, ErrorCode, IncarnationId, LeaderEpoch, NodeId, Offset,
    PartitionEpoch, PartitionId, ProducerId, TimestampMs, TopicId, TopicIdPartition,
    TopicPartition,
};

/// A snapshot's header with bursts in its timeline.
const GOLDEN_OF_MANY: &str = concat!(
    "01010000000000000000070000000000000008000000000000000903000400000002010800000000",
    "0000000302920103000000000000000500000000000000050affffffffffff030102027404040000",
    "0001120101000000000000000600000000000000050b000500000001060304000000010404000000",
    "02050502000000010605020000000211100202740000000200000001000000020013260100000000",
    "000000040000000200000003020274030000000000000004000000000000000500",
);

fn golden() -> Vec<(MetadataRecord, &'static str)> {
    let topic_id = TopicId(Uuid::from_u128(0x11));
    let plain = Partition {
        replicas: vec![NodeId(1), NodeId(2)],
        directories: vec![DirectoryId(Uuid::from_u128(0x21)), DirectoryId(Uuid::from_u128(0x22))],
        isr: vec![NodeId(2), NodeId(1)],
        elr: vec![],
        last_known_elr: vec![],
        leader: Some(NodeId(2)),
        leader_epoch: LeaderEpoch(5),
        partition_epoch: PartitionEpoch(9),
        recovery: LeaderRecoveryState::Recovered,
        adding: vec![],
        removing: vec![],
    };
    let rare = Partition {
        isr: vec![],
        elr: vec![NodeId(1)],
        last_known_elr: vec![NodeId(2)],
        leader: None,
        recovery: LeaderRecoveryState::Recovering,
        adding: vec![NodeId(3)],
        removing: vec![NodeId(2)],
        ..plain.clone()
    };
    let broker = BrokerRegistration {
        node_id: NodeId(1),
        broker_epoch: BrokerEpoch(4),
        incarnation: IncarnationId(Uuid::from_u128(0x31)),
        endpoints: vec![Endpoint {
            listener: "L".into(),
            host: "h".into(),
            port: 9092,
            security_protocol: SecurityProtocol::Ssl,
        }],
        rack: Some("r".into()),
        fenced: true,
        in_controlled_shutdown: false,
        directories: vec![DirectoryId(Uuid::from_u128(0x21))],
        has_offline_directories: false,
        cordoned: vec![],
        features: vec![FeatureRange { name: "f".into(), min: 0, max: 2 }],
    };
    let lame = BrokerRegistration { has_offline_directories: true, ..broker.clone() };
    let cordoned =
        BrokerRegistration { cordoned: vec![DirectoryId(Uuid::from_u128(0x22))], ..broker.clone() };
    let partition = |state, cause| MetadataRecord::Partition {
        topic_id,
        partition: PartitionId(3),
        state: Arc::new(state),
        cause,
    };
    let config = |resource, value: Option<&str>| MetadataRecord::Config {
        resource,
        key: "k".into(),
        value: value.map(str::to_owned),
    };
    let acl = Acl {
        resource_type: ResourceType::Topic,
        pattern_type: PatternType::Literal,
        name: "t".into(),
        principal: "User:a".into(),
        host: "*".into(),
        operation: Operation::Read,
        permission: Permission::Allow,
    };
    let credential = ScramCredential {
        salt: vec![7],
        stored_key: vec![8],
        server_key: vec![9],
        iterations: 4096,
    };
    let token = Token {
        owner: "o".into(),
        requester: "r".into(),
        renewers: vec!["n".into()],
        issued_at: TimestampMs(1),
        expires_at: TimestampMs(2),
        ends_at: TimestampMs(3),
    };
    let entity =
        Entity { user: Some(Named::Name("a".into())), client_id: Some(Named::Default), ip: None };
    vec![
        (
            MetadataRecord::SnapshotHeader {
                version: 7,
                offset: Offset(8),
                next_broker_epoch: BrokerEpoch(9),
                timeline: Timeline::default(),
                deleted_topics: Vec::new(),
            },
            "01010000000000000000070000000000000008000000000000000900",
        ),
        (
            MetadataRecord::SnapshotHeader {
                version: 7,
                offset: Offset(8),
                next_broker_epoch: BrokerEpoch(9),
                timeline: timeline(),
                deleted_topics: Vec::new(),
            },
            concat!(
                "01010000000000000000070000000000000008000000000000000903000400000002010800000000",
                "00000003027603000000000000000300000000000000050b00050000000107000800000000000000",
                "04010202740204000000020505020000000106050200000002080800000000000000060908000000",
                "0000000007000000000000000400000000000000050dffffffffffff040a01040b0202320c02026b",
                "0e020276",
            ),
        ),
        (
            MetadataRecord::SnapshotHeader {
                version: 7,
                offset: Offset(8),
                next_broker_epoch: BrokerEpoch(9),
                timeline: timeline_of_many(),
                deleted_topics: Vec::new(),
            },
            GOLDEN_OF_MANY,
        ),
        (
            MetadataRecord::SnapshotHeader {
                version: 7,
                offset: Offset(8),
                next_broker_epoch: BrokerEpoch(9),
                timeline: Timeline::default(),
                deleted_topics: vec![topic_id],
            },
            concat!(
                "010100000000000000000700000000000000080000000000000009",
                "0103110200000000000000000000000000000011",
            ),
        ),
        (MetadataRecord::ClusterFormed { cluster_id: "c".into() }, "010200026300"),
        (
            MetadataRecord::Broker {
                registration: Arc::new(broker),
                cause: Cause::Registered(NodeId(1)),
            },
            concat!(
                "0103000000000100000000000000040000000000000000000000000000003102024c026823840001",
                "00027201000200000000000000000000000000000021020266000000020000020000000100"
            ),
        ),
        (
            MetadataRecord::Broker {
                registration: Arc::new(lame),
                cause: Cause::DirectoryOffline(NodeId(1)),
            },
            concat!(
                "0103000000000100000000000000040000000000000000000000000000003102024c026823840001",
                "00027201000200000000000000000000000000000021020266000000020000080000000101",
                "000101"
            ),
        ),
        (
            MetadataRecord::Broker {
                registration: Arc::new(cordoned),
                cause: Cause::ConfigChanged,
            },
            concat!(
                "0103000000000100000000000000040000000000000000000000000000003102024c026823840001",
                "000272010002000000000000000000000000000000210202660000000200000fffffffff01021102",
                "00000000000000000000000000000022"
            ),
        ),
        (
            MetadataRecord::BrokerRemoved { node_id: NodeId(1), broker_epoch: BrokerEpoch(4) },
            "01040000000001000000000000000400",
        ),
        (
            MetadataRecord::Topic { name: "t".into(), topic_id },
            "01050002740000000000000000000000000000001100",
        ),
        (
            partition(plain.clone(), Cause::IsrReported(NodeId(2))),
            concat!(
                "01060000000000000000000000000000000011000000030300000001000000020300000000000000",
                "00000000000000002100000000000000000000000000000022030000000200000001000000020000",
                "000500000009000a0000000200"
            ),
        ),
        (
            partition(plain.clone(), Cause::DiskFull(NodeId(2))),
            concat!(
                "01060000000000000000000000000000000011000000030300000001000000020300000000000000",
                "00000000000000002100000000000000000000000000000022030000000200000001000000020000",
                "00050000000900080000000201050200",
                "11"
            ),
        ),
        (
            partition(rare, Cause::SessionExpired(NodeId(2))),
            concat!(
                "01060000000000000000000000000000000011000000030300000001000000020300000000000000",
                "0000000000000000210000000000000000000000000000002201ffffffff00000005000000090004",
                "000000020500050200000001010502000000020201010305020000000304050200000002"
            ),
        ),
        (MetadataRecord::TopicRemoved { topic_id }, "0107000000000000000000000000000000001100"),
        (config(ConfigResource::Topic("t".into()), Some("v")), "010800020274026b027600"),
        (config(ConfigResource::Broker(NodeId(2)), None), "010800040232026b0000"),
        (config(ConfigResource::DefaultBroker, Some("")), "0108000401026b0100"),
        (config(ConfigResource::ClientMetrics("m".into()), Some("v")), "01080010026d026b027600"),
        (config(ConfigResource::Group("g".into()), None), "010800200267026b0000"),
        (
            MetadataRecord::ProducerIds {
                node_id: NodeId(1),
                broker_epoch: BrokerEpoch(4),
                next_producer_id: ProducerId(2000),
            },
            "01090000000001000000000000000400000000000007d000",
        ),
        (MetadataRecord::Feature { name: "f".into(), level: 2 }, "010a000266000200"),
        (
            MetadataRecord::CommandDone(Arc::new(DoneCommand {
                id: Uuid::from_u128(0x41),
                results: vec![ErrorCode::None, ErrorCode::UnknownTopicOrPartition],
            })),
            "010a000100000100170100000000000000000000000000000041030000000300",
        ),
        (
            MetadataRecord::Access(AccessRecord::Acl { acl, is_there: true }),
            "010b000203027407557365723a61022a03030100",
        ),
        (
            MetadataRecord::Access(AccessRecord::Scram {
                user: "a".into(),
                mechanism: Mechanism::ScramSha256,
                credential: None,
            }),
            "010c0002610100",
        ),
        (
            MetadataRecord::Access(AccessRecord::Scram {
                user: "a".into(),
                mechanism: Mechanism::ScramSha512,
                credential: Some(credential),
            }),
            "010c0002610201000c010207020802090000100000",
        ),
        (
            MetadataRecord::Access(AccessRecord::Quota {
                entity,
                quantity: Quantity::ProducerByteRate,
                limit: Some(Limit(1024.0)),
            }),
            concat!(
                "010d000305757365720261000a636c69656e742d696400001370726f64756365725f627974655f72",
                "61746540900000000000000100",
            ),
        ),
        (
            MetadataRecord::Access(AccessRecord::Token { id: "a".into(), token: None }),
            "010e00026100",
        ),
        (
            MetadataRecord::Access(AccessRecord::Token { id: "a".into(), token: Some(token) }),
            concat!(
                "010e0002610100",
                "2101026f027202026e00000000000000010000000000000002000000000000000300",
            ),
        ),
        (MetadataRecord::Access(AccessRecord::Notice("a".into())), "010f00026100"),
        (
            MetadataRecord::Balancing(Arc::new(Balancing {
                by_default: true,
                is_spreading: true,
                moves: [(
                    TopicIdPartition { topic_id, partition: PartitionId(3) },
                    Cause::Healed(NodeId(2)),
                )]
                .into(),
                stopped_among: [NodeId(1)].into(),
                left_alone: [(NodeId(2), BrokerEpoch(4))].into(),
                too_many_away: [NodeId(3)].into(),
            })),
            concat!(
                "01100001010200000000000000000000000000000011000000030014000000020002000000010200",
                "000002000000000000000400020000000300",
            ),
        ),
    ]
}

/// The records of `ottla.mirror.version`.
fn golden_of_mirrors() -> Vec<(MetadataRecord, &'static str)> {
    let topic_id = TopicId(Uuid::from_u128(0x11));
    let patterns = |included: &str, excluded: &str| NamePatterns {
        included: [included.to_owned()].into(),
        excluded: [excluded.to_owned()].into(),
    };
    let mirror = Mirror {
        cluster_id: "c".into(),
        connection: SourceConnection {
            bootstrap_servers: "h".into(),
            properties: [("k".to_owned(), "v".to_owned())].into(),
            files: [("f".to_owned(), vec![7])].into(),
        },
        topics: patterns("*", "t"),
        groups: patterns("g", "x"),
        replication_factor: None,
    };
    let topic = |source_topic_id, diverged: &[i32]| MirrorRecord::Topic {
        topic_id,
        source_cluster_id: "c".into(),
        source_topic: "t".into(),
        source_topic_id,
        diverged: diverged.iter().copied().map(PartitionId).collect(),
    };
    let topics = vec![topic_id];
    let truncation =
        Truncation { offset: Offset(5), saved_end: Offset(9), leader_epoch: LeaderEpoch(2) };
    let records = [
        (
            MirrorRecord::Source(Arc::new(mirror)),
            "0111000263026802026b02760002026602070002022a020274020267020278ffff00",
        ),
        (MirrorRecord::SourceRemoved { cluster_id: "c".into() }, "011200026300"),
        (
            topic(None, &[]),
            "01130000000000000000000000000000000011026302740000000000000000000000000000000000",
        ),
        (
            topic(Some(TopicId(Uuid::from_u128(0x12))), &[]),
            "01130000000000000000000000000000000011026302740000000000000000000000000000001200",
        ),
        (
            MirrorRecord::Sealed {
                topics: topics.clone(),
                seal: 5,
                is_forced: true,
                is_last: false,
            },
            "01140002000000000000000000000000000000110000000000000005010000",
        ),
        (
            MirrorRecord::Resumed { topics, reason: "r".into() },
            "0115000200000000000000000000000000000011027200",
        ),
        (
            MirrorRecord::Promoted { topics: vec![(topic_id, vec![Offset(0), Offset(9)])] },
            "011600020000000000000000000000000000001103000000000000000000000000000000090000",
        ),
        (
            topic(None, &[3]),
            "0117000000000000000000000000000000001102630274000000000000000000000000000000000100050200000003",
        ),
        (MirrorRecord::Standby { cluster_id: "c".into(), kinds: [].into() }, "011800026300"),
        (
            MirrorRecord::Standby { cluster_id: "c".into(), kinds: crate::StandbyKind::ALL.into() },
            "01180002630100050500010203",
        ),
        (
            MirrorRecord::Reversed {
                topic_id,
                turn: 7,
                truncations: Arc::new([(PartitionId(3), truncation)].into()),
            },
            "0119000000000000000000000000000000001102000000030000000000000005000000000000000900000002000000000700",
        ),
    ];
    records.map(|(record, stored)| (MetadataRecord::Mirror(record), stored)).into()
}

/// The records of `ottla.remote.version`.
fn golden_of_restores() -> Vec<(MetadataRecord, &'static str)> {
    let topic_id = TopicId(Uuid::from_u128(0x11));
    let source = RestoreSource { cluster_id: "c".into(), incarnation: topic_id };
    let start = RestoredPartition {
        log_start: Offset(1),
        end: Offset(9),
        epochs: vec![(LeaderEpoch(2), Offset(1))],
        origins: vec![Origin { cluster_id: "c".into(), until_epoch: LeaderEpoch(7) }],
        aborted: vec![RestoreAbort {
            producer_id: ProducerId(4),
            producer_epoch: ottla_types::ProducerEpoch(1),
            first_offset: Offset(6),
            marker_offset: Offset(9),
        }],
        restored_at: TimestampMs(8),
    };
    let partition = TopicIdPartition { topic_id, partition: PartitionId(3) };
    let records = [
        (
            RestoreRecord::State(RestoreState {
                source,
                phase: RestorePhase::Finished,
                reached_by: "n".into(),
            }),
            "011a0002630000000000000000000000000000001101026e00",
        ),
        (
            RestoreRecord::Partition(partition, Arc::new(start)),
            concat!(
                "011b00000000000000000000000000000000110000000300000000000000010000000000000009",
                "02000000020000000000000001000202630000000700",
                "02000000000000000400010000000000000006000000000000000900000000000000000800",
            ),
        ),
    ];
    records.map(|(record, stored)| (MetadataRecord::Restore(record), stored)).into()
}

/// A timeline with two events: one with every field set, and one with few.
fn timeline() -> Timeline {
    let moved = Event {
        id: 3,
        at: TimestampMs(5),
        cause: Some(Cause::ProcessDied(NodeId(1))),
        since: Some(TimestampMs(4)),
        asked_by: None,
        fact: Fact::Leaders {
            whose: Whose::Partition(TopicPartition::new("t", 2)),
            from: vec![NodeId(1)],
            to: vec![NodeId(2)],
            epochs: Some((LeaderEpoch(6), LeaderEpoch(7))),
        },
        touched: vec![],
        burst: InBurst::No,
    };
    let set = Event {
        id: 4,
        cause: None,
        since: None,
        fact: Fact::Config {
            resource: ConfigResource::Broker(NodeId(2)),
            key: "k".into(),
            from: None,
            to: Some("v".into()),
        },
        ..moved.clone()
    };
    Timeline::of(Some((NodeId(2), 3)), [moved, set])
}

/// A timeline with an event that a later one sums up, and an event about several partitions that
/// ends a burst.
fn timeline_of_many() -> Timeline {
    let deleted = Event {
        id: 5,
        at: TimestampMs(5),
        cause: None,
        since: None,
        asked_by: None,
        fact: Fact::TopicDeleted { topic: "t".into(), partitions: 1 },
        touched: vec![],
        burst: InBurst::Counted,
    };
    let one = Touched { partition: TopicPartition::new("t", 2), from: NodeId(1), to: NodeId(2) };
    let burst = Burst {
        since: TimestampMs(4),
        events: 2,
        partitions: 3,
        names: vec!["t".to_owned()],
        first_ids: vec![4, 5],
    };
    let moved = Event {
        id: 6,
        cause: Some(Cause::ProcessDied(NodeId(1))),
        fact: Fact::Leaders {
            whose: Whose::Many { topics: 1, partitions: 2 },
            from: vec![NodeId(1)],
            to: vec![NodeId(2)],
            epochs: None,
        },
        touched: vec![one],
        burst: InBurst::Last(Box::new(burst)),
        ..deleted.clone()
    };
    Timeline::of(Some((NodeId(2), 3)), [deleted, moved])
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn bytes(hex: &str) -> Bytes {
    let digits = |at: usize| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
    (0..hex.len()).step_by(2).map(digits).collect()
}

#[test]
fn every_record_has_the_bytes_that_it_was_released_with() {
    let golden = [golden(), golden_of_mirrors(), golden_of_restores()].concat();
    for (record, stored) in &golden {
        assert_eq!(hex(&record.encode().unwrap()), *stored, "{record:?}");
        assert_eq!(MetadataRecord::decode(bytes(stored)).unwrap(), *record);
    }
    let mut types: Vec<u32> = golden.iter().map(|(record, _)| record.type_id()).collect();
    types.dedup();
    assert_eq!(types, (1..=27).collect::<Vec<_>>());
}

#[test]
fn every_cause_round_trips_through_its_code() {
    let known = (0..i16::MAX).map_while(|code| Cause::from_parts(code, NodeId(3)));
    let codes: Vec<i16> = known.map(|cause| cause.to_parts().0).collect();
    assert_eq!(codes, (0..21).collect::<Vec<_>>());
}

/// Release 0.1.0 ended at level 30, releases 0.2.0 and 0.3.0 at 33. Their nodes stop at what they do not
/// know, so whatever is new waits for a higher level.
#[test]
fn records_and_causes_wait_for_the_level_that_they_were_released_with() {
    let golden = golden();
    let waits = |(record, _): &&(MetadataRecord, _)| record.since_level() != 30;
    let later: Vec<String> = golden
        .iter()
        .filter(waits)
        .map(|(record, _)| format!("{}: {}", record.type_id(), record.since_level()))
        .collect();
    let released = [
        "3: 33", "6: 33", "11: 33", "12: 33", "12: 33", "13: 33", "14: 33", "14: 33", "15: 33",
        "16: 33",
    ];
    assert_eq!(later, released);
    let causes = (0..i16::MAX).map_while(|code| Cause::from_parts(code, NodeId(3)));
    for (code, cause) in (0..).zip(causes) {
        match code {
            0..17 => assert_eq!(cause.since_level(), 30, "{cause:?}"),
            17..21 => assert_eq!(cause.since_level(), 33, "{cause:?}"),
            _ => assert!(cause.since_level() > 33, "{cause:?}"),
        }
    }
}

#[test]
fn unknown_record_type_or_version_is_a_descriptive_error() {
    for (stored, message) in [
        ("020500", "metadata record with frame version 2"),
        ("011c00", "metadata record of unknown type 28: this node is too old"),
        ("010501", "metadata record of type 5 in unknown version 1: this node is too old"),
        ("0105", "metadata record is corrupt"),
        ("010a000266000200ff", "metadata record has 1 bytes too many"),
        ("010800090274026b0000", "configuration resource type 9"),
    ] {
        let error = MetadataRecord::decode(bytes(stored)).unwrap_err().to_string();
        assert!(error.contains(message), "{stored}: {error}");
    }
}

#[test]
fn unknown_tagged_field_of_a_record_is_skipped() {
    // Type 10 with tag 9, which holds one byte.
    let record = MetadataRecord::decode(bytes("010a00026600020109010a")).unwrap();
    assert_eq!(record, MetadataRecord::Feature { name: "f".into(), level: 2 });
}

#[test]
fn any_truncation_of_a_record_is_an_error() {
    for (_, stored) in [golden(), golden_of_mirrors(), golden_of_restores()].concat() {
        for end in (0..stored.len()).step_by(2) {
            assert!(MetadataRecord::decode(bytes(&stored[..end])).is_err());
        }
    }
}
