//! Messages that nodes of release 0.1.0 encode differently. Frozen: their bytes never change.
//! Requests, and answers that are not here, are the same.

use openraft::error::{InstallSnapshotError, RaftError};
use openraft::raft::{AppendEntriesResponse, InstallSnapshotResponse, VoteResponse};
use serde::{Deserialize, Serialize};

use crate::machine::Reply;
use crate::peer::message::{BrokerHeartbeatResponse, FormResponse, JoinResponse, PeerResponse};
use crate::quorum_info;
use ottla_types::{DirectoryId, ErrorCode, NodeId, Offset, TimestampMs};

/// An answer. The order of the variants is their number on the wire.
#[derive(Debug, Serialize, Deserialize)]
pub enum Response {
    Pong,
    AppendEntries(Result<AppendEntriesResponse<DirectoryId>, RaftError<DirectoryId>>),
    Vote(Result<VoteResponse<DirectoryId>, RaftError<DirectoryId>>),
    InstallSnapshot(
        Result<InstallSnapshotResponse<DirectoryId>, RaftError<DirectoryId, InstallSnapshotError>>,
    ),
    Form(FormResponse),
    Bind(Result<(), String>),
    Join(JoinResponse),
    Submit(Result<Reply, ErrorCode>),
    Heartbeat(Result<BrokerHeartbeatResponse, ErrorCode>),
    DescribeQuorum(Result<QuorumInfo, ErrorCode>),
}

/// The quorum, without its members' builds.
#[derive(Debug, Serialize, Deserialize)]
pub struct QuorumInfo {
    leader: Option<NodeId>,
    epoch: u64,
    high_watermark: Offset,
    voters: Vec<QuorumMember>,
    observers: Vec<QuorumMember>,
}

#[derive(Debug, Serialize, Deserialize)]
struct QuorumMember {
    node_id: NodeId,
    directory_id: DirectoryId,
    host: String,
    port: u16,
    log_end: Offset,
    last_fetch: TimestampMs,
    last_caught_up: TimestampMs,
}

impl From<PeerResponse> for Response {
    fn from(today: PeerResponse) -> Response {
        match today {
            PeerResponse::Pong => Response::Pong,
            PeerResponse::AppendEntries(body) => Response::AppendEntries(body),
            PeerResponse::Vote(body) => Response::Vote(body),
            PeerResponse::InstallSnapshot(body) => Response::InstallSnapshot(body),
            PeerResponse::Form(body) => Response::Form(body),
            PeerResponse::Bind(body) => Response::Bind(body),
            PeerResponse::Join(body) => Response::Join(body),
            PeerResponse::Submit(body) => Response::Submit(body),
            PeerResponse::Heartbeat(body) => Response::Heartbeat(body),
            PeerResponse::DescribeQuorum(body) => {
                Response::DescribeQuorum(body.map(QuorumInfo::from))
            }
            // No peer of this version asks for those.
            PeerResponse::Vouched(_)
            | PeerResponse::Disowned(_)
            | PeerResponse::ChangeQuorum(_)
            | PeerResponse::Leader(_)
            | PeerResponse::Takeover(_)
            | PeerResponse::KafkaMetadata(_)
            | PeerResponse::AgreedTime(_)
            | PeerResponse::Log(_)
            | PeerResponse::Registration(_)
            | PeerResponse::LeaderEpochsConfirmed(_) => Response::Pong,
        }
    }
}

impl From<Response> for PeerResponse {
    fn from(then: Response) -> PeerResponse {
        match then {
            Response::Pong => PeerResponse::Pong,
            Response::AppendEntries(body) => PeerResponse::AppendEntries(body),
            Response::Vote(body) => PeerResponse::Vote(body),
            Response::InstallSnapshot(body) => PeerResponse::InstallSnapshot(body),
            Response::Form(body) => PeerResponse::Form(body),
            Response::Bind(body) => PeerResponse::Bind(body),
            Response::Join(body) => PeerResponse::Join(body),
            Response::Submit(body) => PeerResponse::Submit(body),
            Response::Heartbeat(body) => PeerResponse::Heartbeat(body),
            Response::DescribeQuorum(body) => {
                PeerResponse::DescribeQuorum(body.map(quorum_info::QuorumInfo::from))
            }
        }
    }
}

impl From<quorum_info::QuorumInfo> for QuorumInfo {
    fn from(today: quorum_info::QuorumInfo) -> QuorumInfo {
        let members = |members: Vec<quorum_info::QuorumMember>| {
            members.into_iter().map(QuorumMember::from).collect()
        };
        QuorumInfo {
            leader: today.leader,
            epoch: today.epoch,
            high_watermark: today.high_watermark,
            voters: members(today.voters),
            observers: members(today.observers),
        }
    }
}

impl From<QuorumInfo> for quorum_info::QuorumInfo {
    fn from(then: QuorumInfo) -> quorum_info::QuorumInfo {
        let members = |members: Vec<QuorumMember>| {
            members.into_iter().map(quorum_info::QuorumMember::from).collect()
        };
        quorum_info::QuorumInfo {
            leader: then.leader,
            epoch: then.epoch,
            high_watermark: then.high_watermark,
            voters: members(then.voters),
            observers: members(then.observers),
        }
    }
}

impl From<quorum_info::QuorumMember> for QuorumMember {
    fn from(today: quorum_info::QuorumMember) -> QuorumMember {
        let quorum_info::QuorumMember {
            node_id,
            directory_id,
            host,
            port,
            log_end,
            last_fetch,
            last_caught_up,
            build: _,
        } = today;
        QuorumMember { node_id, directory_id, host, port, log_end, last_fetch, last_caught_up }
    }
}

impl From<QuorumMember> for quorum_info::QuorumMember {
    fn from(then: QuorumMember) -> quorum_info::QuorumMember {
        let QuorumMember { node_id, directory_id, host, port, log_end, last_fetch, last_caught_up } =
            then;
        quorum_info::QuorumMember {
            node_id,
            directory_id,
            host,
            port,
            log_end,
            last_fetch,
            last_caught_up,
            build: None,
        }
    }
}
