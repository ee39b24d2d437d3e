//! Answers of the active controller.

use std::fmt;

use serde::{Deserialize, Serialize};

use ottla_metadata::{ConfigResource, LeaderRecoveryState, Token};
use ottla_security::acl::Acl;
use ottla_types::{
    BrokerEpoch, ErrorCode, LeaderEpoch, NodeId, PartitionEpoch, PartitionId, ProducerId, TopicId,
    TopicPartition,
};

/// The reason why something was not done: Kafka's error code, and a sentence for people.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ControllerRefusal {
    pub code: ErrorCode,
    /// In Kafka's words, where Kafka has them.
    pub message: String,
}

impl ControllerRefusal {
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self { code, message: message.into() }
    }
}

impl From<ErrorCode> for ControllerRefusal {
    fn from(code: ErrorCode) -> Self {
        Self::new(code, code.message())
    }
}

impl fmt::Display for ControllerRefusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.code.name(), self.message)
    }
}

/// An answer to a [`super::Command`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    /// Done, or nothing had to be done.
    Done,
    /// The command as a whole was refused; nothing changed.
    Refused(ControllerRefusal),
    /// The broker is registered, and fenced until it asks to be unfenced.
    Registered {
        /// The epoch of the registration.
        broker_epoch: BrokerEpoch,
    },
    /// Per partition, in the order of the request.
    AlteredPartitions(Vec<AlteredPartition>),
    /// Per topic, in the order of the request.
    CreatedTopics(Vec<CreatedTopic>),
    /// Per topic, in the order of the request.
    DeletedTopics(Vec<DeletedTopic>),
    /// Per topic, in the order of the request.
    CreatedPartitions(Vec<CreatedPartitions>),
    /// Per partition. If the request named none, only those that needed an election.
    ElectedLeaders(Vec<ElectedLeader>),
    /// A block of ids that the broker may give out.
    ProducerIds {
        /// The first id of the block.
        first: ProducerId,
        count: i32,
    },
    /// Per resource, in the order of the request.
    AlteredConfigs(Vec<AlteredConfig>),
    /// The removed rules, in the order of the filters.
    DeletedAcls(Vec<Vec<Acl>>),
    /// Per change, in the order of the request.
    AlteredAccess(Vec<Result<(), ControllerRefusal>>),
    /// Per partition, in the order of the request.
    ReassignedPartitions(Vec<ReassignedPartition>),
    /// A delegation token.
    Token { id: String, token: Token },
}

impl Reply {
    pub fn refused(code: ErrorCode, message: impl Into<String>) -> Self {
        Self::Refused(ControllerRefusal::new(code, message))
    }
}

/// The result for one partition of an AlterPartition request: its current state, or an error.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlteredPartition {
    pub topic_id: TopicId,
    pub partition: PartitionId,
    /// [`ErrorCode::None`], or the reason why nothing was changed; then the fields below are empty.
    pub error: ErrorCode,
    pub leader: Option<NodeId>,
    pub leader_epoch: LeaderEpoch,
    pub isr: Vec<NodeId>,
    /// The eligible leaders outside the ISR. While there are any, the leader commits nothing.
    pub elr: Vec<NodeId>,
    /// `Recovering` while an unclean election is still to be repaired.
    pub recovery: LeaderRecoveryState,
    pub partition_epoch: PartitionEpoch,
}

/// The result of creating one topic.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreatedTopic {
    pub name: String,
    /// The topic as it was created (or would be), or the reason why it was not.
    pub result: Result<TopicSummary, ControllerRefusal>,
}

/// A topic as it was created.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopicSummary {
    /// All zero if the request was only validated.
    pub topic_id: TopicId,
    pub num_partitions: i32,
    pub replication_factor: i16,
}

/// The result of deleting one topic.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeletedTopic {
    /// None if it was not given and is not known.
    pub name: Option<String>,
    /// All zero if it was not given and is not known.
    pub topic_id: TopicId,
    pub result: Result<(), ControllerRefusal>,
}

/// The result of adding partitions to one topic.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreatedPartitions {
    pub topic: String,
    pub result: Result<(), ControllerRefusal>,
}

/// The result of one election.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ElectedLeader {
    pub topic_partition: TopicPartition,
    pub result: Result<(), ControllerRefusal>,
}

/// The result of giving a partition other replicas.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReassignedPartition {
    pub topic_partition: TopicPartition,
    /// Done once the move has begun.
    pub result: Result<(), ControllerRefusal>,
}

/// The result of changing one resource's configuration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlteredConfig {
    pub resource: ConfigResource,
    pub result: Result<(), ControllerRefusal>,
}
