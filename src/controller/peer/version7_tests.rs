//! The bytes that version 7 adds to version 6, as nodes of release 0.3.0 write and read them. The lines of
//! `version7.hex` never change.
//!
//! If a test here fails, a node of that release would misread one of today's: keep the form that its
//! messages had, as [`super::version5`] does, and give the new one to a newer version
//! ([`super::build::VERSIONS`]).

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use bytes::Bytes;
use uuid::Uuid;

use super::version5_tests::{self as version5, NODE, PARTITION, body, directory, hex, topic};
use super::version6_tests as version6;
use crate::kafka_metadata::{KafkaPosition, KafkaVoter};
use crate::machine::{AlterMirrors, Command, FollowedTopic, NewMirroredTopic, SealedEnd};
use crate::peer::message::{
    KafkaLog, KafkaPiece, Origin, PeerRequest, PeerResponse, Submission, TakeoverState,
};
use crate::peer::{edge, frame};
use ottla_metadata::{Mirror, NamePatterns, SourceConnection};
use ottla_net::HostPort;
use ottla_types::{LeaderEpoch, Offset};

const VERSION: u16 = 7;
const FRAMES: &str = include_str!("version7.hex");

fn mirror_changes() -> Vec<AlterMirrors> {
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
        replication_factor: Some(3),
    };
    let new = |source_topic_id| NewMirroredTopic {
        name: "t".into(),
        source_topic_id,
        partitions: 2,
        configs: [("k".to_owned(), "v".to_owned())].into(),
    };
    let followed = FollowedTopic {
        topic_id: topic(),
        partitions: 2,
        configs: [("k".to_owned(), Some("v".to_owned())), ("n".to_owned(), None)].into(),
    };
    let end = SealedEnd {
        topic_id: topic(),
        partition: PARTITION,
        leader_epoch: LeaderEpoch(4),
        end: Offset(6),
    };
    vec![
        AlterMirrors::Start { mirror, topics: vec![new(Some(topic()))], validate_only: true },
        AlterMirrors::AddTopics { source_cluster_id: "c".into(), topics: vec![new(None)] },
        AlterMirrors::Follow { topics: vec![followed] },
        AlterMirrors::Seal { topics: vec![topic()], is_forced: true, is_last: false },
        AlterMirrors::Resume { seal: 5, reason: "r".into() },
        AlterMirrors::Promote { seal: 5, ends: vec![end] },
        AlterMirrors::Stop { source_cluster_id: "c".into() },
    ]
}

/// The requests that version 6 does not know.
fn requests() -> Vec<PeerRequest> {
    let submit = |change| {
        let origin = Origin {
            principal: "p".into(),
            client_id: None,
            client_address: "a".into(),
            listener: "l".into(),
        };
        let command = Command::AlterMirrors(change);
        PeerRequest::SubmitOnce(
            Uuid::from_u128(5),
            Submission { command, origin, remaining_ms: 12 },
        )
    };
    let takeover = [PeerRequest::DescribeTakeover, PeerRequest::FetchKafkaMetadata { from: 11 }];
    takeover.into_iter().chain(mirror_changes().into_iter().map(submit)).collect()
}

/// The responses that version 6 does not know.
fn responses() -> Vec<PeerResponse> {
    let position = KafkaPosition { last_epoch: LeaderEpoch(4), end: Offset(6) };
    let address = Some(HostPort::new("h", 9));
    let voters = vec![
        KafkaVoter { node_id: NODE, directory_id: Some(directory()), address },
        KafkaVoter { node_id: NODE, directory_id: None, address: None },
    ];
    let kafka_log = Some(KafkaLog { position, voters });
    let piece = KafkaPiece { position, bytes: Bytes::from_static(&[7, 8]), is_last: true };
    vec![
        PeerResponse::Takeover(TakeoverState { kafka_log, is_taken_over: None }),
        PeerResponse::Takeover(TakeoverState { kafka_log: None, is_taken_over: Some(true) }),
        PeerResponse::KafkaMetadata(Ok(piece)),
        PeerResponse::KafkaMetadata(Err("no".into())),
    ]
}

/// Returns the messages' frames in that version.
fn frames(version: u16, requests: &[PeerRequest], responses: Vec<PeerResponse>) -> Vec<String> {
    let requests = requests.iter().map(|it| edge::request(version, 1, it).unwrap());
    let responses = responses.into_iter().map(|it| edge::response(version, 1, it).unwrap());
    requests.chain(responses).map(|bytes| hex(&bytes)).collect()
}

#[test]
fn version_7_messages_match_their_golden_bytes() {
    let requests = requests();
    for request in &requests {
        assert_eq!(edge::since(request), VERSION, "{request:?}");
    }
    let lines = frames(VERSION, &requests, responses());
    let golden: Vec<&str> = FRAMES.lines().collect();
    assert_eq!(lines, golden, "\n{}\n", lines.join("\n"));
}

#[test]
fn older_messages_have_the_bytes_of_version_6() {
    let older = |version| {
        let mut lines = frames(version, &version5::requests(), version5::responses());
        lines.extend(frames(version, &version6::requests(), version6::responses()));
        lines
    };
    assert_eq!(older(VERSION), older(6));
}

#[test]
fn golden_messages_decode_as_released() {
    let (requests, mut lines) = (requests(), FRAMES.lines());
    for request in &requests {
        let read: PeerRequest = frame::decode(&body(lines.next().unwrap())).unwrap();
        assert_eq!(format!("{read:?}"), format!("{request:?}"));
    }
    for response in &responses() {
        let read = edge::read_response(VERSION, &body(lines.next().unwrap())).unwrap();
        assert_eq!(format!("{read:?}"), format!("{response:?}"));
    }
}

#[test]
fn partial_logs_reach_an_older_controller_as_log_ends() {
    let is_report = |it: &Submission| matches!(it.command, Command::ReportLogEnds { .. });
    let ends = version5::requests().into_iter().find_map(|request| match request {
        PeerRequest::Submit(submission) => Some(submission).filter(is_report),
        _ => None,
    });
    let ends = ends.unwrap();
    let Command::ReportLogEnds { node_id, broker_epoch, logs } = ends.command.clone() else {
        unreachable!()
    };
    let logs = logs.into_iter().map(|log| (log, Some(Default::default()))).collect();
    let command = Command::ReportPartialLogs { node_id, broker_epoch, logs };
    let both = [Submission { command, ..ends.clone() }, ends].map(PeerRequest::Submit);
    for version in 5..=8 {
        let sent = frames(version, &both, Vec::new());
        assert!(edge::since(&both[0]) <= version);
        assert_eq!(sent[0] == sent[1], version <= VERSION, "version {version}");
    }
}
