//! The bytes of version 5, as nodes of release 0.1.0 write and read them. The lines of
//! `version5.hex` never change.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use openraft::{EntryPayload, SnapshotMeta};
use uuid::Uuid;

use crate::machine::{
    AlterConfigs, AlterPartition, AlterPartitionItem, AlteredConfig, AlteredPartition,
    AssignedDirectory, Command, ConfigChange, ConfigOperation, ControllerRefusal,
    CreatedPartitions, CreatedTopic, DeletedTopic, ElectedLeader, ElectionType, FenceCause,
    IsrMember, LogEnd, NewPartitions, NewTopic, PreviousRun, RegisterBroker, RegisteredDirectory,
    Reply, TopicAssignment, TopicRef, TopicSummary,
};
use crate::peer::edge;
use crate::peer::frame::{decode, frame};
use crate::peer::message::{
    BrokerHeartbeatRequest, BrokerHeartbeatResponse, FormQuery, FormResponse, JoinRequest,
    JoinResponse, Origin, PeerRequest, PeerResponse, Submission,
};
use crate::quorum_info::{QuorumInfo, QuorumMember};
use crate::raft::types::{EntryData, MemberNode, Vote, log_id};
use ottla_metadata::timeline::{LastSign, Occasion};
use ottla_metadata::{
    ConfigResource, Endpoint, FeatureRange, LeaderRecoveryState, SecurityProtocol,
};
use ottla_types::{
    BrokerEpoch, DirectoryId, ErrorCode, IncarnationId, LeaderEpoch, NodeId, Offset,
    PartitionEpoch, PartitionId, ProducerId, TimestampMs, TopicId, TopicPartition,
};

pub(super) const GOLDEN: &str = include_str!("version5.hex");

pub(super) const NODE: NodeId = NodeId(3);
pub(super) const EPOCH: BrokerEpoch = BrokerEpoch(9);
pub(super) const PARTITION: PartitionId = PartitionId(1);

pub(super) fn directory() -> DirectoryId {
    DirectoryId(Uuid::from_u128(7))
}

pub(super) fn topic() -> TopicId {
    TopicId(Uuid::from_u128(8))
}

pub(super) fn member() -> MemberNode {
    MemberNode { node_id: NODE, host: "h".into(), port: 9 }
}

fn commands() -> Vec<Command> {
    let (node_id, broker_epoch, topic_id, partition) = (NODE, EPOCH, topic(), PARTITION);
    let operations = vec![
        ("a".into(), ConfigOperation::Set("1".into())),
        ("b".into(), ConfigOperation::Delete),
        ("c".into(), ConfigOperation::Append("2".into())),
        ("d".into(), ConfigOperation::Subtract("3".into())),
    ];
    let runs = [
        PreviousRun::Clean { broker_epoch },
        PreviousRun::ProcessDied { broker_epoch },
        PreviousRun::Unclean,
        PreviousRun::Fresh,
    ];
    let registered = |previous_run| RegisteredDirectory { id: directory(), previous_run };
    vec![
        Command::FormCluster { cluster_id: "c".into() },
        Command::RegisterBroker(RegisterBroker {
            node_id,
            cluster_id: Some("c".into()),
            incarnation: IncarnationId(Uuid::from_u128(6)),
            endpoints: vec![Endpoint {
                listener: "L".into(),
                host: "h".into(),
                port: 9,
                security_protocol: SecurityProtocol::Plaintext,
            }],
            rack: Some("r".into()),
            directories: runs.map(registered).to_vec(),
            has_offline_directories: true,
            features: vec![FeatureRange { name: "f".into(), min: 1, max: 2 }],
        }),
        Command::UnfenceBroker { node_id, broker_epoch },
        Command::FenceBroker { node_id, broker_epoch, cause: FenceCause::ProcessDied },
        Command::BeginControlledShutdown { node_id, broker_epoch },
        Command::CompleteControlledShutdown { node_id, broker_epoch },
        Command::UnregisterBroker { node_id },
        Command::AlterPartition(AlterPartition {
            node_id,
            broker_epoch,
            partitions: vec![AlterPartitionItem {
                topic_id,
                partition,
                leader_epoch: LeaderEpoch(4),
                partition_epoch: PartitionEpoch(5),
                new_isr: vec![IsrMember { node_id, broker_epoch }],
                recovery: LeaderRecoveryState::Recovered,
            }],
        }),
        Command::CreateTopics {
            topics: vec![NewTopic {
                name: "t".into(),
                num_partitions: 1,
                replication_factor: 1,
                assignments: vec![TopicAssignment { partition, replicas: vec![node_id] }],
                configs: vec![("k".into(), Some("v".into())), ("n".into(), None)],
            }],
            validate_only: true,
        },
        Command::DeleteTopics { topics: vec![TopicRef::Name("t".into()), TopicRef::Id(topic_id)] },
        Command::CreatePartitions {
            topics: vec![NewPartitions {
                topic: "t".into(),
                count: 2,
                assignments: Some(vec![vec![node_id]]),
            }],
            validate_only: false,
        },
        Command::ElectLeaders {
            election: ElectionType::Unclean,
            partitions: Some(vec![TopicPartition::new("t", 1)]),
        },
        Command::AllocateProducerIds { node_id, broker_epoch },
        Command::ReportLogEnds {
            node_id,
            broker_epoch,
            logs: vec![LogEnd {
                topic_id,
                partition,
                directory: directory(),
                last_epoch: LeaderEpoch(4),
                log_end: Offset(11),
            }],
        },
        Command::Tick,
        Command::AlterConfigs(AlterConfigs {
            resources: vec![
                (ConfigResource::Topic("t".into()), ConfigChange::Incremental(operations)),
                (ConfigResource::Broker(node_id), ConfigChange::Replace(vec![])),
                (
                    ConfigResource::DefaultBroker,
                    ConfigChange::Replace(vec![("k".into(), "v".into())]),
                ),
                (ConfigResource::Group("g".into()), ConfigChange::Replace(vec![])),
                (ConfigResource::ClientMetrics("m".into()), ConfigChange::Replace(vec![])),
            ],
            validate_only: false,
        }),
        Command::DirectoriesOffline { node_id, broker_epoch, directories: vec![directory()] },
        Command::AssignDirectories {
            node_id,
            broker_epoch,
            replicas: vec![AssignedDirectory { topic_id, partition, directory: directory() }],
        },
    ]
}

pub(super) fn requests() -> Vec<PeerRequest> {
    let last_signs = vec![LastSign { node_id: NODE, at: TimestampMs(2) }];
    let occasion =
        Occasion { at: TimestampMs(1), controller: NODE, last_signs, asked_by: Some("x".into()) };
    let data = EntryData {
        records: vec![bytes::Bytes::from_static(b"r")],
        decided_in_term: 2,
        decided_on_version: 3,
        occasion: Some(occasion),
    };
    let entry = openraft::Entry { log_id: log_id(2, 5), payload: EntryPayload::Normal(data) };
    let origin = Origin {
        principal: "p".into(),
        client_id: Some("i".into()),
        client_address: "a".into(),
        listener: "l".into(),
    };
    let submit = |command| {
        PeerRequest::Submit(Submission { command, origin: origin.clone(), remaining_ms: 12 })
    };
    let others = vec![
        PeerRequest::Ping,
        PeerRequest::AppendEntries(AppendEntriesRequest {
            vote: Vote::new_committed(2, directory()),
            prev_log_id: Some(log_id(1, 4)),
            entries: vec![entry],
            leader_commit: None,
        }),
        PeerRequest::Vote(VoteRequest {
            vote: Vote::new(3, directory()),
            last_log_id: Some(log_id(2, 5)),
        }),
        PeerRequest::InstallSnapshot(InstallSnapshotRequest {
            vote: Vote::new_committed(2, directory()),
            meta: SnapshotMeta {
                last_log_id: Some(log_id(1, 4)),
                last_membership: Default::default(),
                snapshot_id: "s".into(),
            },
            offset: 1,
            data: vec![1, 2],
            done: true,
        }),
        PeerRequest::Form(FormQuery { voters: vec![member()], cluster_id: None }),
        PeerRequest::Bind { cluster_id: "c".into() },
        PeerRequest::Join(JoinRequest { directory_id: directory(), node: member(), voter: true }),
        PeerRequest::Heartbeat(BrokerHeartbeatRequest {
            node_id: NODE,
            broker_epoch: EPOCH,
            ready: true,
            wants_shutdown: false,
        }),
        PeerRequest::DescribeQuorum,
    ];
    others.into_iter().chain(commands().into_iter().map(submit)).collect()
}

pub(super) fn replies() -> Vec<Reply> {
    let refusal = || ControllerRefusal::new(ErrorCode::InvalidRequest, "no");
    let (topic_id, partition) = (topic(), PARTITION);
    vec![
        Reply::Done,
        Reply::Refused(refusal()),
        Reply::Registered { broker_epoch: EPOCH },
        Reply::AlteredPartitions(vec![AlteredPartition {
            topic_id,
            partition,
            error: ErrorCode::None,
            leader: Some(NODE),
            leader_epoch: LeaderEpoch(4),
            isr: vec![NODE],
            elr: vec![],
            recovery: LeaderRecoveryState::Recovering,
            partition_epoch: PartitionEpoch(5),
        }]),
        Reply::CreatedTopics(vec![CreatedTopic {
            name: "t".into(),
            result: Ok(TopicSummary { topic_id, num_partitions: 1, replication_factor: 1 }),
        }]),
        Reply::DeletedTopics(vec![DeletedTopic { name: None, topic_id, result: Err(refusal()) }]),
        Reply::CreatedPartitions(vec![CreatedPartitions { topic: "t".into(), result: Ok(()) }]),
        Reply::ElectedLeaders(vec![ElectedLeader {
            topic_partition: TopicPartition::new("t", 1),
            result: Ok(()),
        }]),
        Reply::ProducerIds { first: ProducerId(1000), count: 1000 },
        Reply::AlteredConfigs(vec![AlteredConfig {
            resource: ConfigResource::DefaultBroker,
            result: Ok(()),
        }]),
    ]
}

pub(super) fn responses() -> Vec<PeerResponse> {
    let quorum = QuorumInfo {
        leader: Some(NODE),
        epoch: 2,
        high_watermark: Offset(5),
        voters: vec![QuorumMember {
            node_id: NODE,
            directory_id: directory(),
            host: "h".into(),
            port: 9,
            log_end: Offset(6),
            last_fetch: TimestampMs(1),
            last_caught_up: TimestampMs(2),
            build: None,
        }],
        observers: vec![],
    };
    let others = vec![
        PeerResponse::Pong,
        PeerResponse::AppendEntries(Ok(AppendEntriesResponse::Success)),
        PeerResponse::Vote(Ok(VoteResponse {
            vote: Vote::new(3, directory()),
            vote_granted: true,
            last_log_id: None,
        })),
        PeerResponse::InstallSnapshot(Ok(InstallSnapshotResponse {
            vote: Vote::new(3, directory()),
        })),
        PeerResponse::Form(FormResponse::Free { directory_id: directory(), cluster_id: None }),
        PeerResponse::Form(FormResponse::Formed),
        PeerResponse::Form(FormResponse::OtherVoters { voters: vec![member()] }),
        PeerResponse::Bind(Err("no".into())),
        PeerResponse::Join(JoinResponse::Member),
        PeerResponse::Join(JoinResponse::Wait { reason: "w".into() }),
        PeerResponse::Join(JoinResponse::Refused { reason: "r".into() }),
        PeerResponse::Join(JoinResponse::NotLeader),
        PeerResponse::Submit(Err(ErrorCode::NotController)),
        PeerResponse::Heartbeat(Ok(BrokerHeartbeatResponse {
            offset: Offset(5),
            fenced: true,
            should_shut_down: false,
        })),
        PeerResponse::DescribeQuorum(Ok(quorum)),
    ];
    let submitted = replies().into_iter().map(|reply| PeerResponse::Submit(Ok(reply)));
    others.into_iter().chain(submitted).collect()
}

pub(super) fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

pub(super) fn bytes(line: &str) -> Vec<u8> {
    let digits = |at: usize| u8::from_str_radix(&line[at..at + 2], 16).unwrap();
    (0..line.len()).step_by(2).map(digits).collect()
}

pub(super) fn body(line: &str) -> Vec<u8> {
    // The length and the correlation id come first.
    bytes(&line[24..])
}

#[test]
fn version_5_messages_match_their_golden_bytes() {
    let requests = requests();
    let written = requests.iter().map(|request| {
        assert_eq!(edge::since(request), 5, "{request:?}");
        frame(1, request).unwrap()
    });
    let answered = responses().into_iter().map(|response| edge::response(5, 1, response).unwrap());
    let lines: Vec<String> = written.chain(answered).map(|bytes| hex(&bytes)).collect();
    let golden: Vec<&str> = GOLDEN.lines().collect();
    assert_eq!(lines, golden, "{}", lines.join("\n"));

    let (request_lines, response_lines) = golden.split_at(requests.len());
    for line in request_lines {
        let read: PeerRequest = decode(&body(line)).unwrap();
        assert_eq!(hex(&frame(1, &read).unwrap()), *line, "{read:?}");
    }
    for line in response_lines {
        let read = edge::read_response(5, &body(line)).unwrap();
        assert_eq!(hex(&edge::response(5, 1, read).unwrap()), *line);
    }
}
