//! The bytes of version 6, as nodes of release 0.2.0 write and read them. The lines of `version6.hex` and
//! `version6_kinds.txt` never change.
//!
//! If a test here fails, a node of that release would misread one of today's: keep the form that its
//! messages had, as [`super::version5`] does, and give the new one to a newer version
//! ([`super::build::VERSIONS`]).

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::time::Duration;

use openraft::error::{Fatal, InstallSnapshotError, RaftError, SnapshotMismatch};
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse};
use openraft::{EntryPayload, Membership, SnapshotSegmentId};
use serde::de::DeserializeOwned;
use uuid::Uuid;

use super::version5_tests::{self as version5, EPOCH, NODE, body, bytes, directory, hex, member};
use crate::machine::{
    AlterAccess, BalanceStep, Command, ControllerRefusal, ElectionType, FeatureUpdate,
    FeatureUpdateKind, FenceCause, NewReplicas, NewToken, OwnMove, ReassignedPartition, Reply,
};
use crate::peer::edge;
use crate::peer::frame::{
    Greeting, Hello, Introduction, Kind, Terms, read_greeting, read_hello, write_greeting,
    write_hello,
};
use crate::peer::message::{
    Disown, Origin, PeerRequest, PeerResponse, QuorumChange, Submission, Vouch,
};
use crate::peer::{Build, frame};
use crate::quorum_info::{QuorumInfo, QuorumMember};
use crate::raft::types::{Vote, log_id};
use ottla_metadata::{AccessRecord, Cause, FeatureRange, LeaderRecoveryState, Limit, Token};
use ottla_security::SecurityProtocol;
use ottla_security::acl::{
    Acl, AclFilter, Operation, PatternFilter, PatternType, Permission, ResourceType,
};
use ottla_security::quota::{Entity, Named, Quantity};
use ottla_security::sasl::{Mechanism, ScramCredential};
use ottla_types::{ErrorCode, IncarnationId, Offset, TimestampMs, TopicPartition};

const VERSION: u16 = 6;
const FRAMES: &str = include_str!("version6.hex");
const KINDS: &str = include_str!("version6_kinds.txt");

fn token() -> Token {
    Token {
        owner: "o".into(),
        requester: "r".into(),
        renewers: vec!["n".into()],
        issued_at: TimestampMs(1),
        expires_at: TimestampMs(2),
        ends_at: TimestampMs(3),
    }
}

fn acl() -> Acl {
    Acl {
        resource_type: ResourceType::Topic,
        pattern_type: PatternType::Prefixed,
        name: "t".into(),
        principal: "User:a".into(),
        host: "*".into(),
        operation: Operation::Read,
        permission: Permission::Deny,
    }
}

fn access() -> Vec<AlterAccess> {
    let credential = ScramCredential {
        salt: vec![7],
        stored_key: vec![8],
        server_key: vec![9],
        iterations: 4096,
    };
    let scram = |credential| AccessRecord::Scram {
        user: "a".into(),
        mechanism: Mechanism::ScramSha512,
        credential,
    };
    let entity =
        Entity { user: Some(Named::Name("a".into())), client_id: Some(Named::Default), ip: None };
    let quota = |limit| AccessRecord::Quota {
        entity: entity.clone(),
        quantity: Quantity::RequestPercentage,
        limit,
    };
    let everything = AclFilter {
        resource_type: Some(ResourceType::Group),
        pattern: PatternFilter::Exactly(PatternType::Literal),
        name: Some("g".into()),
        principal: Some("p".into()),
        host: Some("h".into()),
        operation: Some(Operation::All),
        permission: Some(Permission::Allow),
    };
    vec![
        AlterAccess::CreateAcls(vec![acl()]),
        AlterAccess::DeleteAcls(vec![AclFilter::default(), everything]),
        AlterAccess::Set {
            records: vec![
                AccessRecord::Acl { acl: acl(), is_there: true },
                scram(Some(credential)),
                scram(None),
                quota(Some(Limit(2.5))),
                quota(None),
                AccessRecord::Token { id: "i".into(), token: Some(token()) },
                AccessRecord::Notice("n".into()),
            ],
            validate_only: true,
        },
        AlterAccess::Notices(vec!["n".into()]),
        AlterAccess::CreateToken(NewToken {
            owner: "o".into(),
            requester: "r".into(),
            renewers: vec!["n".into()],
            lasts: Duration::from_millis(1500),
            lasts_at_most: Duration::from_secs(3),
        }),
        AlterAccess::ChangeToken { id: "i".into(), requester: "r".into(), lasts: None },
    ]
}

/// The commands that version 5 does not know.
fn commands() -> Vec<Command> {
    let (node_id, broker_epoch, directories) = (NODE, EPOCH, vec![directory()]);
    let topic_partition = TopicPartition::new("t", 1);
    let moved = OwnMove {
        topic_partition: topic_partition.clone(),
        from: vec![NODE],
        to: Some(vec![NODE]),
        cause: Cause::Healed(NODE),
    };
    let update =
        FeatureUpdate { name: "f".into(), level: 33, kind: FeatureUpdateKind::SafeDowngrade };
    let own = vec![
        Command::UpdateFeatures { updates: vec![update], validate_only: true },
        Command::LeaveIsrs { node_id, broker_epoch, directories: directories.clone() },
        Command::ReassignPartitions {
            partitions: vec![
                NewReplicas {
                    topic_partition: topic_partition.clone(),
                    replicas: Some(vec![NODE]),
                },
                NewReplicas { topic_partition, replicas: None },
            ],
            may_change_factor: true,
        },
        Command::CordonDirectories { node_id, broker_epoch, directories },
        Command::Balance(BalanceStep::Move(vec![moved])),
        Command::Balance(BalanceStep::IsEven),
        Command::Balance(BalanceStep::TooManyAway([NODE].into())),
    ];
    own.into_iter().chain(access().into_iter().map(Command::AlterAccess)).collect()
}

/// The requests that version 5 does not know, and entries that its test leaves out.
pub(super) fn requests() -> Vec<PeerRequest> {
    let (process, node_id, directory_id) = (IncarnationId(Uuid::from_u128(6)), NODE, directory());
    let origin = Origin {
        principal: "p".into(),
        client_id: None,
        client_address: "a".into(),
        listener: "l".into(),
    };
    let submission = |command| Submission { command, origin: origin.clone(), remaining_ms: 12 };
    let change = |change| PeerRequest::ChangeQuorum { change, remaining_ms: 12 };
    let payloads = [
        EntryPayload::Blank,
        EntryPayload::Membership(Membership::new(
            vec![[directory_id].into()],
            BTreeMap::from([(directory_id, member())]),
        )),
    ];
    let entry = |payload| openraft::Entry { log_id: log_id(2, 5), payload };
    let others = vec![
        PeerRequest::AppendEntries(AppendEntriesRequest {
            vote: Vote::new_committed(2, directory_id),
            prev_log_id: None,
            entries: payloads.map(entry).into(),
            leader_commit: Some(log_id(1, 4)),
        }),
        PeerRequest::SubmitOnce(Uuid::from_u128(5), submission(Command::Tick)),
        PeerRequest::Vouch(Vouch { process, for_ms: 1, witnesses: vec![node_id] }),
        PeerRequest::Disown(Disown { node_id, process, term: 2, silent_ms: 3, for_ms: 4 }),
        change(QuorumChange::AddVoter { node_id, directory_id }),
        change(QuorumChange::RemoveVoter { node_id, directory_id }),
        change(QuorumChange::Forget { node_id }),
        PeerRequest::WhoLeads,
    ];
    let submitted = commands().into_iter().map(|command| PeerRequest::Submit(submission(command)));
    others.into_iter().chain(submitted).collect()
}

/// The answers that version 5 does not know or encodes differently, and those of raft that its test
/// leaves out.
pub(super) fn responses() -> Vec<PeerResponse> {
    let refusal = || ControllerRefusal::new(ErrorCode::InvalidRequest, "no");
    let voter = QuorumMember {
        node_id: NODE,
        directory_id: directory(),
        host: "h".into(),
        port: 9,
        log_end: Offset(6),
        last_fetch: TimestampMs(1),
        last_caught_up: TimestampMs(2),
        build: Some(build()),
    };
    let quorum = QuorumInfo {
        leader: Some(NODE),
        epoch: 2,
        high_watermark: Offset(5),
        observers: vec![QuorumMember { build: None, ..voter.clone() }],
        voters: vec![voter],
    };
    let reassigned = ReassignedPartition {
        topic_partition: TopicPartition::new("t", 1),
        result: Err(refusal()),
    };
    let replies = [
        Reply::DeletedAcls(vec![vec![acl()], vec![]]),
        Reply::AlteredAccess(vec![Ok(()), Err(refusal())]),
        Reply::ReassignedPartitions(vec![reassigned]),
        Reply::Token { id: "i".into(), token: token() },
    ];
    let segment = |offset| SnapshotSegmentId { id: "s".into(), offset };
    let mismatch = SnapshotMismatch { expect: segment(1), got: segment(2) };
    let mismatch = RaftError::APIError(InstallSnapshotError::SnapshotMismatch(mismatch));
    let others = vec![
        PeerResponse::AppendEntries(Ok(AppendEntriesResponse::PartialSuccess(Some(log_id(2, 5))))),
        PeerResponse::AppendEntries(Ok(AppendEntriesResponse::Conflict)),
        PeerResponse::AppendEntries(Ok(AppendEntriesResponse::HigherVote(Vote::default()))),
        PeerResponse::Vote(Err(RaftError::Fatal(Fatal::Panicked))),
        PeerResponse::Vote(Err(RaftError::Fatal(Fatal::Stopped))),
        PeerResponse::InstallSnapshot(Err(mismatch)),
        PeerResponse::DescribeQuorum(Ok(quorum)),
        PeerResponse::Vouched(true),
        PeerResponse::Disowned(None),
        PeerResponse::Disowned(Some(7)),
        PeerResponse::ChangeQuorum(Ok(())),
        PeerResponse::ChangeQuorum(Err(refusal())),
        PeerResponse::Leader(Some(member())),
        PeerResponse::Leader(None),
    ];
    let submitted = replies.into_iter().map(|reply| PeerResponse::Submit(Ok(reply)));
    others.into_iter().chain(submitted).collect()
}

fn build() -> Build {
    let features = vec![FeatureRange { name: "f".into(), min: 1, max: 2 }];
    Build { release: "0.2.0".into(), oldest: 5, newest: VERSION, features }
}

fn introduction() -> Introduction {
    let process = IncarnationId(Uuid::from_u128(6));
    Introduction { build: build(), process, is_controller: true }
}

fn hello() -> Hello {
    Hello {
        node_id: NODE,
        directory_id: directory(),
        cluster_id: Some("c".into()),
        expected_directory: Some(directory()),
        kind: Kind::Snapshot,
    }
}

/// The whole handshake, of either side.
async fn hello_and_greeting() -> Vec<Vec<u8>> {
    let (mut opener, mut welcome, mut refused) = (Vec::new(), Vec::new(), Vec::new());
    write_hello(&mut opener, &hello(), &introduction()).await.unwrap();
    let terms = Terms { version: VERSION, introduction: introduction() };
    let greeting = Greeting::Welcome { node_id: NODE, directory_id: directory() };
    write_greeting(&mut welcome, &greeting, Some(&terms)).await.unwrap();
    let greeting = Greeting::Refused { reason: "no".into() };
    write_greeting(&mut refused, &greeting, None).await.unwrap();
    vec![opener, welcome, refused]
}

#[tokio::test]
async fn version_6_messages_match_their_golden_bytes() {
    let requests = requests();
    let written = requests.iter().map(|request| {
        assert!(edge::since(request) <= VERSION, "{request:?}");
        edge::request(VERSION, 1, request).unwrap()
    });
    let answered = responses().into_iter().map(|it| edge::response(VERSION, 1, it).unwrap());
    let all = hello_and_greeting().await.into_iter().chain(written).chain(answered);
    let lines: Vec<String> = all.map(|bytes| hex(&bytes)).collect();
    let golden: Vec<&str> = FRAMES.lines().collect();
    assert_eq!(lines, golden, "{}", lines.join("\n"));

    // Everything else is as in version 5.
    let common = version5::requests().into_iter().map(|it| edge::request(VERSION, 1, &it).unwrap());
    let lines: Vec<String> = common.map(|bytes| hex(&bytes)).collect();
    assert_eq!(lines, version5::GOLDEN.lines().take(lines.len()).collect::<Vec<_>>());
    let response_lines = version5::GOLDEN.lines().skip(lines.len());
    for (response, line) in version5::responses().into_iter().zip(response_lines) {
        if !matches!(response, PeerResponse::DescribeQuorum(_)) {
            assert_eq!(hex(&edge::response(VERSION, 1, response).unwrap()), line);
        }
    }
}

#[tokio::test]
async fn golden_messages_decode_as_released() {
    let mut lines = FRAMES.lines();
    let mut opening = || bytes(lines.next().unwrap());
    let (opener, welcome) = (opening(), opening());
    assert_eq!(read_hello(&mut opener.as_slice()).await.unwrap(), (hello(), introduction()));
    let (greeting, terms) = read_greeting(&mut welcome.as_slice()).await.unwrap();
    assert_eq!(greeting, Greeting::Welcome { node_id: NODE, directory_id: directory() });
    assert_eq!(terms, Terms { version: VERSION, introduction: introduction() });
    let (requests, mut lines) = (requests(), lines.skip(1));
    for (request, line) in requests.iter().zip(&mut lines) {
        let read: PeerRequest = frame::decode(&body(line)).unwrap();
        assert_eq!(format!("{read:?}"), format!("{request:?}"));
    }
    for (response, line) in responses().iter().zip(lines) {
        let read = edge::read_response(VERSION, &body(line)).unwrap();
        assert_eq!(format!("{read:?}"), format!("{response:?}"));
    }
}

/// The variants of an enum by their numbers on the wire.
fn variants<T: DeserializeOwned + Debug>(name: &str) -> String {
    // What a variant holds is read from zeros.
    let read = |number: u32| frame::decode::<T>(&[number.to_le_bytes(), [0; 4], [0; 4]].concat());
    let variants = (0..).map_while(|number| Some(format!(" {:?}", read(number).ok()?)));
    format!("{name}:{}", variants.collect::<String>())
}

#[test]
fn enum_variants_keep_their_released_numbers() {
    let lines = [
        variants::<ErrorCode>("ErrorCode"),
        variants::<Cause>("Cause"),
        variants::<SecurityProtocol>("SecurityProtocol"),
        variants::<LeaderRecoveryState>("LeaderRecoveryState"),
        variants::<ElectionType>("ElectionType"),
        variants::<FenceCause>("FenceCause"),
        variants::<FeatureUpdateKind>("FeatureUpdateKind"),
        // Version 8 has added one, at the end.
        variants::<Kind>("Kind").trim_end_matches(" Reverse").to_owned(),
        variants::<ResourceType>("ResourceType"),
        variants::<PatternType>("PatternType"),
        variants::<PatternFilter>("PatternFilter"),
        variants::<Operation>("Operation"),
        variants::<Permission>("Permission"),
        variants::<Mechanism>("Mechanism"),
        variants::<Quantity>("Quantity"),
    ];
    let golden: Vec<&str> = KINDS.lines().collect();
    assert_eq!(lines.as_slice(), golden, "{}", lines.join("\n"));
}
