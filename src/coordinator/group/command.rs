//! Commands to the group machine, and its responses. Commands are the protocol's requests, with the
//! values that the machine must not make up itself, such as random ids.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::group::rebalance::Rebalance;
use crate::group::share::job::{JobOutcome, StateJob};
use crate::group::snapshot::GroupsSnapshot;
pub use crate::group::streams::assigning::{Assigned, AssignmentJob};
use crate::shard::RequestId;
use ottla_metadata::Image;
use ottla_protocol::Str;
use ottla_protocol::messages::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse,
};
use ottla_protocol::messages::consumer_group_heartbeat::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse,
};
use ottla_protocol::messages::create_topics::CreatableTopic;
use ottla_protocol::messages::delete_groups::DeletableGroupResult;
use ottla_protocol::messages::delete_share_group_offsets::{
    DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse,
};
use ottla_protocol::messages::heartbeat::{HeartbeatRequest, HeartbeatResponse};
use ottla_protocol::messages::join_group::{JoinGroupRequest, JoinGroupResponse};
use ottla_protocol::messages::leave_group::{LeaveGroupRequest, LeaveGroupResponse};
use ottla_protocol::messages::list_groups::ListedGroup;
use ottla_protocol::messages::offset_commit::{OffsetCommitRequest, OffsetCommitResponse};
use ottla_protocol::messages::offset_delete::{OffsetDeleteRequest, OffsetDeleteResponse};
use ottla_protocol::messages::offset_fetch::{OffsetFetchRequestGroup, OffsetFetchResponseGroup};
use ottla_protocol::messages::share_group_heartbeat::{
    ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse,
};
use ottla_protocol::messages::streams_group_heartbeat::{
    StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse,
};
use ottla_protocol::messages::streams_group_topology_description_update::{
    StreamsGroupTopologyDescriptionUpdateRequest, StreamsGroupTopologyDescriptionUpdateResponse,
};
use ottla_protocol::messages::sync_group::{SyncGroupRequest, SyncGroupResponse};
use ottla_record::TransactionEnd;
use ottla_types::{ErrorCode, Offset, ProducerIdAndEpoch, TopicPartition};

pub use crate::group::request::{Client, Describable, GroupRequest};

/// A command to the group machine.
#[derive(Debug, Clone)]
pub enum Command {
    /// A deadline may have passed.
    Tick,
    /// The log has been replayed; all deadlines start again.
    Loaded,
    /// The cluster's metadata has changed to this.
    MetadataChanged(Arc<Image>),
    /// JoinGroup.
    Join(GroupRequest<JoinGroupRequest>),
    /// SyncGroup.
    Sync(GroupRequest<SyncGroupRequest>),
    /// Heartbeat.
    Heartbeat(GroupRequest<HeartbeatRequest>),
    /// LeaveGroup; below version 3 `members` holds the one member.
    Leave(GroupRequest<LeaveGroupRequest>),
    /// ConsumerGroupHeartbeat.
    ConsumerHeartbeat(GroupRequest<ConsumerGroupHeartbeatRequest>),
    /// OffsetCommit. Topics have both name and id; unknown topics were answered before.
    CommitOffsets(GroupRequest<OffsetCommitRequest>),
    /// TxnOffsetCommit, as an OffsetCommit in the producer's transaction.
    CommitInTransaction(GroupRequest<OffsetCommitRequest>, ProducerIdAndEpoch),
    /// Answers a request with an error that was found at the moment of the decision.
    Refuse(RequestId, ErrorCode),
    /// A producer's transaction is over.
    EndTransaction(RequestId, TransactionEnd),
    /// OffsetFetch of one group. Topics have both name and id; unknown topics were answered before.
    FetchOffsets(GroupRequest<OffsetFetchRequestGroup>, RequireStable),
    /// OffsetDelete.
    DeleteOffsets(GroupRequest<OffsetDeleteRequest>),
    /// ListGroups, for the groups of this partition.
    List(GroupRequest<ListFilter>),
    /// The requests that describe groups, for groups of this partition.
    Describe(GroupRequest<Vec<Str>>),
    /// DeleteGroups, for groups of this partition that are no share groups.
    Delete(GroupRequest<Vec<Str>>),
    Share(ShareCommand),
    Streams(StreamsCommand),
}

/// A command to a share group.
#[derive(Debug, Clone)]
pub enum ShareCommand {
    /// ShareGroupHeartbeat.
    Heartbeat(GroupRequest<ShareGroupHeartbeatRequest>),
    /// AlterShareGroupOffsets.
    AlterOffsets(GroupRequest<AlterShareGroupOffsetsRequest>),
    /// DeleteShareGroupOffsets.
    DeleteOffsets(GroupRequest<DeleteShareGroupOffsetsRequest>),
    /// DeleteGroups, for one group.
    Delete(GroupRequest<Str>),
    /// The shell has carried out [`Effect::ChangeShareState`].
    JobEnded(RequestId, JobOutcome),
}

impl From<ShareCommand> for Command {
    fn from(command: ShareCommand) -> Self {
        Self::Share(command)
    }
}

/// A command to a streams group.
#[derive(Debug, Clone)]
#[allow(clippy::large_enum_variant)] // nearly all are heartbeats
pub enum StreamsCommand {
    /// StreamsGroupHeartbeat.
    Heartbeat(GroupRequest<StreamsGroupHeartbeatRequest>),
    /// StreamsGroupTopologyDescriptionUpdate.
    UpdateDescription(GroupRequest<StreamsGroupTopologyDescriptionUpdateRequest>),
    /// The shell has measured [`StreamsHeartbeatOutcome::changelogs_to_measure`].
    ChangelogsMeasured(GroupRequest<ChangelogEnds>),
    /// The shell has run the job of [`Effect::AssignTasks`].
    Assigned(RequestId, Assigned),
}

impl From<StreamsCommand> for Command {
    fn from(command: StreamsCommand) -> Self {
        Self::Streams(command)
    }
}

/// The end offsets of a streams group's changelog partitions, as far as their leaders responded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChangelogEnds {
    pub group_id: Str,
    pub ends: BTreeMap<TopicPartition, Offset>,
}

/// The response to a heartbeat of a streams group, and the work that it leaves to the shell.
#[derive(Debug, Clone, PartialEq)]
pub struct StreamsHeartbeatOutcome {
    pub response: StreamsGroupHeartbeatResponse,
    /// The internal topics that are missing.
    pub topics_to_create: Vec<CreatableTopic>,
    /// The partitions whose ends the group wants to know.
    pub changelogs_to_measure: Vec<TopicPartition>,
}

impl From<StreamsGroupHeartbeatResponse> for StreamsHeartbeatOutcome {
    fn from(response: StreamsGroupHeartbeatResponse) -> Self {
        Self { response, topics_to_create: Vec::new(), changelogs_to_measure: Vec::new() }
    }
}

/// True to wait for the offsets of open transactions (KIP-447).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RequireStable(pub bool);

/// The filters of ListGroups. An empty one matches all groups.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ListFilter {
    /// Case does not matter.
    pub states: Vec<Str>,
    /// `classic`, `consumer`, `share` or `streams`; case does not matter.
    pub types: Vec<Str>,
}

/// The response to a request.
#[derive(Debug, Clone, PartialEq)]
pub enum GroupResponse {
    /// To [`Command::Join`].
    Join(JoinGroupResponse),
    /// To [`Command::Sync`].
    Sync(SyncGroupResponse),
    /// To [`Command::Heartbeat`].
    Heartbeat(HeartbeatResponse),
    /// To [`Command::Leave`].
    Leave(LeaveGroupResponse),
    /// To [`Command::ConsumerHeartbeat`].
    ConsumerHeartbeat(ConsumerGroupHeartbeatResponse),
    /// To [`Command::CommitOffsets`] and [`Command::CommitInTransaction`].
    OffsetsCommitted(OffsetCommitResponse),
    /// To [`Command::Refuse`].
    Refused(ErrorCode),
    /// To [`Command::EndTransaction`].
    TransactionEnded,
    /// To [`Command::FetchOffsets`].
    OffsetsFetched(OffsetFetchResponseGroup),
    /// To [`Command::DeleteOffsets`].
    OffsetsDeleted(OffsetDeleteResponse),
    /// To [`Command::List`].
    Listed(Vec<ListedGroup>),
    /// To [`Command::Describe`].
    Described(GroupsSnapshot),
    /// To [`Command::Delete`] and [`ShareCommand::Delete`].
    Deleted(Vec<DeletableGroupResult>),
    /// To [`ShareCommand::Heartbeat`].
    ShareHeartbeat(ShareGroupHeartbeatResponse),
    /// To [`ShareCommand::AlterOffsets`].
    ShareOffsetsAltered(AlterShareGroupOffsetsResponse),
    /// To [`ShareCommand::DeleteOffsets`].
    ShareOffsetsDeleted(DeleteShareGroupOffsetsResponse),
    /// To [`ShareCommand::JobEnded`] and [`StreamsCommand::ChangelogsMeasured`].
    JobNoted,
    /// To [`StreamsCommand::Heartbeat`].
    StreamsHeartbeat(Box<StreamsHeartbeatOutcome>),
    /// To [`StreamsCommand::UpdateDescription`].
    DescriptionUpdated(StreamsGroupTopologyDescriptionUpdateResponse),
}

/// An action for the shell.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// Add a rebalance to the history.
    Rebalanced(Rebalance),
    /// Change the durable state of a share group, then send [`ShareCommand::JobEnded`].
    ChangeShareState(Arc<StateJob>),
    /// Run the assignor of a large streams group, then send [`StreamsCommand::Assigned`].
    AssignTasks(Arc<AssignmentJob>),
}
