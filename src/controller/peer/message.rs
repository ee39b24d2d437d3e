//! Messages between nodes, in today's form. They are encoded with bincode, as they only ever go
//! between nodes and never to disk. Any change here belongs to a version that is not released yet
//! ([`super::build::VERSIONS`]); the form of a released version stays, in its own file. A new kind of
//! request goes at the end of its enum, and [`super::edge::since`] says which peers know it.

use std::fmt;
use std::net::SocketAddr;

use bytes::Bytes;
use openraft::error::{InstallSnapshotError, RaftError};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::kafka_metadata::{KafkaPosition, KafkaVoter};
use crate::machine::{Command, ControllerRefusal, Reply};
use crate::quorum_info::QuorumInfo;
use crate::raft::types::{LogMarks, MemberNode, TypeConfig};
use ottla_log::LastRegistration;
use ottla_security::ANONYMOUS;
use ottla_types::text::client_name;
use ottla_types::{
    BrokerEpoch, DirectoryId, ErrorCode, IncarnationId, LeaderEpoch, NodeId, Offset, TimestampMs,
    TopicIdPartition,
};

/// A request to another node.
#[derive(Debug, Serialize, Deserialize)]
pub enum PeerRequest {
    /// Checks that the peer answers. Has no meaning to raft.
    Ping,
    /// Raft's entries and heartbeats.
    AppendEntries(AppendEntriesRequest<TypeConfig>),
    /// Raft's request for a vote.
    Vote(VoteRequest<DirectoryId>),
    /// A chunk of a snapshot.
    InstallSnapshot(InstallSnapshotRequest<TypeConfig>),
    /// The lowest listed voter asks whether the cluster can be formed.
    Form(FormQuery),
    /// The lowest listed voter asks to be bound to this cluster id.
    Bind {
        /// The cluster's id from now on.
        cluster_id: String,
    },
    /// A node asks the leader to make it a member.
    Join(JoinRequest),
    /// A command for the active controller.
    Submit(Submission),
    /// A broker's heartbeat to the active controller.
    Heartbeat(BrokerHeartbeatRequest),
    /// Asks for the leader's view of the quorum.
    DescribeQuorum,
    /// A command for the active controller that is carried out once, however often it arrives.
    /// Since version 6, like the next four.
    SubmitOnce(Uuid, Submission),
    /// A node asks a voter to vouch that it is alive.
    Vouch(Vouch),
    /// The active controller no longer hears a broker, and asks a witness to stop vouching for it.
    Disown(Disown),
    /// An administrator's change of the quorum, for the leader.
    ChangeQuorum {
        change: QuorumChange,
        /// Milliseconds for which the sender still waits for the answer.
        remaining_ms: u64,
    },
    /// A node that is not a member yet asks who leads the quorum.
    WhoLeads,
    /// Asks what the node has of Kafka's metadata. Since version 7, like the next.
    DescribeTakeover,
    /// The controller that forms the cluster asks for a piece of Kafka's metadata.
    FetchKafkaMetadata {
        /// The number of bytes that it has.
        from: u64,
    },
    /// A node tells the active controller its time, and asks for the cluster's. Since version 8,
    /// like the next three.
    AgreeOnTime { node_id: NodeId, wall: TimestampMs },
    /// An only voter asks where a member's log ends, before it sends it anything.
    DescribeLog,
    /// A broker asks the active controller for its last registration, before it registers.
    DescribeRegistration(NodeId),
    /// A broker asks the active controller whether partitions still have these leader epochs.
    ConfirmLeaderEpochs(Vec<(TopicIdPartition, LeaderEpoch)>),
}

/// The answer to the [`PeerRequest`] of the same name.
#[derive(Debug, Serialize, Deserialize)]
pub enum PeerResponse {
    Pong,
    AppendEntries(Result<AppendEntriesResponse<DirectoryId>, RaftError<DirectoryId>>),
    Vote(Result<VoteResponse<DirectoryId>, RaftError<DirectoryId>>),
    InstallSnapshot(
        Result<InstallSnapshotResponse<DirectoryId>, RaftError<DirectoryId, InstallSnapshotError>>,
    ),
    /// Tells whether the cluster can be formed.
    Form(FormResponse),
    /// The node is durably bound to the cluster, or the reason why it is not.
    Bind(Result<(), String>),
    Join(JoinResponse),
    Submit(Result<Reply, ErrorCode>),
    Heartbeat(Result<BrokerHeartbeatResponse, ErrorCode>),
    /// The quorum as its leader sees it.
    DescribeQuorum(Result<QuorumInfo, ErrorCode>),
    /// True if the voter vouches for the node.
    Vouched(bool),
    /// Milliseconds for which the node may still rely on this witness; none if the witness has just
    /// heard the node.
    Disowned(Option<u32>),
    ChangeQuorum(Result<(), ControllerRefusal>),
    /// The leader, if the answering node knows one.
    Leader(Option<MemberNode>),
    Takeover(TakeoverState),
    /// The piece, or the reason why there is none.
    KafkaMetadata(Result<KafkaPiece, String>),
    /// The time that most clocks have reached; none while the controller knows only its own.
    AgreedTime(Result<Option<TimestampMs>, ErrorCode>),
    Log(LogMarks),
    /// None if the broker is not registered.
    Registration(Result<Option<LastRegistration>, ErrorCode>),
    /// In the order of the request.
    LeaderEpochsConfirmed(Result<Vec<bool>, ErrorCode>),
}

/// What a node has of Kafka's metadata.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TakeoverState {
    /// The log that it has come with. None as well once it has its cluster's metadata.
    pub kafka_log: Option<KafkaLog>,
    /// True if its cluster began with Kafka's metadata; none if it knows no cluster yet.
    pub is_taken_over: Option<bool>,
}

/// A node's copy of Kafka's metadata log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KafkaLog {
    pub position: KafkaPosition,
    /// The voters by this log; empty if it names none.
    pub voters: Vec<KafkaVoter>,
}

/// A piece of Kafka's metadata. All pieces together are a snapshot, with its CRC.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KafkaPiece {
    /// The end of the log that it is made from.
    pub position: KafkaPosition,
    pub bytes: Bytes,
    pub is_last: bool,
}

/// A node's request for a witness.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vouch {
    /// The process that asks. A refusal to vouch for its predecessor does not apply to it.
    pub process: IncarnationId,
    /// Milliseconds, from the moment of the request, for which the node will rely on the answer.
    pub for_ms: u32,
    /// All witnesses that the node asks. It answers clients only while one of them has vouched for
    /// it. Empty if it does not depend on witnesses (yet).
    pub witnesses: Vec<NodeId>,
}

/// The active controller's request to a witness.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Disown {
    /// The broker that the controller no longer hears.
    pub node_id: NodeId,
    pub process: IncarnationId,
    /// The term in which the controller is active. Witnesses ignore requests of earlier terms.
    pub term: u64,
    /// A witness that has heard the broker within this many milliseconds refuses.
    pub silent_ms: u32,
    /// Milliseconds for which the witness must not vouch for the broker; 0 allows it again.
    pub for_ms: u32,
}

/// The lowest listed voter's question to every other one before it forms a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormQuery {
    /// The voters in the candidate's configuration, by node id.
    pub voters: Vec<MemberNode>,
    /// The cluster to which the candidate is already bound.
    pub cluster_id: Option<String>,
}

/// A listed voter's answer to a [`FormQuery`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum FormResponse {
    /// It belongs to no raft group and has the same list of voters.
    Free {
        /// Its id in the future group.
        directory_id: DirectoryId,
        /// The cluster to which it is already bound.
        cluster_id: Option<String>,
    },
    /// It belongs to a raft group: the cluster exists, and the candidate has to join it.
    Formed,
    /// Its list of voters is different.
    OtherVoters {
        /// Its list.
        voters: Vec<MemberNode>,
    },
}

/// A node's request to become a member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinRequest {
    /// The id under which the node wants to be a member.
    pub directory_id: DirectoryId,
    /// The node's id and address.
    pub node: MemberNode,
    /// True if the node is one of the voters in its configuration.
    pub voter: bool,
}

/// The leader's answer to a [`JoinRequest`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum JoinResponse {
    /// The node is a member: a voter, or a learner if it did not ask to vote.
    Member,
    /// Not yet: the node has to ask again.
    Wait {
        /// The event that has to come first, for people.
        reason: String,
    },
    /// Never: the node must stop.
    Refused {
        /// The reason, for people.
        reason: String,
    },
    /// This node is not the leader: ask another one.
    NotLeader,
}

/// An administrator's change of the quorum.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum QuorumChange {
    /// A controller that has joined gets a vote.
    AddVoter { node_id: NodeId, directory_id: DirectoryId },
    /// A voter loses its vote.
    RemoveVoter { node_id: NodeId, directory_id: DirectoryId },
    /// A node without a vote that does not run any more is no member from now on.
    Forget { node_id: NodeId },
}

impl fmt::Display for QuorumChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            QuorumChange::AddVoter { node_id, directory_id } => {
                write!(f, "controller {node_id} with directory {directory_id} gets a vote")
            }
            QuorumChange::RemoveVoter { node_id, directory_id } => {
                write!(f, "controller {node_id} with directory {directory_id} loses its vote")
            }
            QuorumChange::Forget { node_id } => write!(f, "node {node_id} is no member any more"),
        }
    }
}

/// The most characters of a principal that the timeline keeps.
const LONGEST_PRINCIPAL: usize = 256;

/// The client that requested a command.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    pub principal: String,
    /// The client's `client.id`.
    pub client_id: Option<String>,
    /// The client's address and port.
    pub client_address: String,
    /// The listener that received the request.
    pub listener: String,
}

impl Origin {
    /// Returns the client's name for people; none if the broker itself asks, which has no address.
    pub fn client(&self) -> Option<String> {
        let address: SocketAddr = self.client_address.parse().ok()?;
        let mut name = client_name(self.client_id.as_deref(), address.ip());
        // The principal comes last: the client chooses its id, and could pass one off in that.
        if !self.principal.is_empty() && self.principal != ANONYMOUS {
            name.push_str(" as ");
            name.extend(
                self.principal.chars().filter(|it| !it.is_control()).take(LONGEST_PRINCIPAL),
            );
        }
        (address.port() != 0).then_some(name)
    }
}

/// A command on its way to the active controller.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Submission {
    pub command: Command,
    pub origin: Origin,
    /// Milliseconds for which the sender still waits for the answer.
    pub remaining_ms: u64,
}

/// A broker's heartbeat.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct BrokerHeartbeatRequest {
    pub node_id: NodeId,
    /// The broker's registration.
    pub broker_epoch: BrokerEpoch,
    /// True if the broker has loaded its logs and wants to serve.
    pub ready: bool,
    pub wants_shutdown: bool,
}

/// The controller's answer to a heartbeat.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct BrokerHeartbeatResponse {
    /// The offset that the controller's metadata has reached.
    pub offset: Offset,
    /// True if the broker is fenced: in no ISR, leader of nothing, hidden from clients.
    pub fenced: bool,
    /// True if the broker leads nothing any more and may stop.
    pub should_shut_down: bool,
}
