//! Reads and changes the durable state of share partitions, at whichever broker coordinates them.
//!
//! Each call is one request, and they are pipelined: the coordinator decides each as it arrives, so calls
//! that are under way together share their commits. Every operation may be repeated without harm.

use std::sync::Arc;

use futures::TryFutureExt;

pub use ottla_coordinator::share::command::ShareStateSummary;
use ottla_coordinator::share::command::{StateOperation, StateResponse};
use ottla_coordinator::share::{ShareStateMachine, sleeper_codec};
use ottla_coordinator::share_coordinator::ShareCoordinator;
use ottla_metadata::{MetadataSource, topic_name};
use ottla_node::auto_create::AutoCreate;
use ottla_node::connections::BrokerConnections;
use ottla_node::coordinator_route::{CoordinatorRoute, check};
use ottla_protocol::DecodeError;
use ottla_protocol::messages::delete_share_group_state::{
    DeleteShareGroupStateRequest, DeleteStatePartition, DeleteStateTopic,
};
use ottla_protocol::messages::initialize_share_group_state::{
    InitializeShareGroupStateRequest, InitializeStatePartition, InitializeStateTopic,
};
use ottla_protocol::messages::read_share_group_state::{
    ReadShareGroupStateRequest, ReadStatePartition, ReadStateTopic, ShareStateBatch,
};
use ottla_protocol::messages::read_share_group_state_summary::{
    ReadShareGroupStateSummaryRequest, ReadStateSummaryPartition, ReadStateSummaryTopic,
};
use ottla_protocol::messages::write_share_group_state::{
    WriteShareGroupStateRequest, WriteStatePartition, WriteStateTopic,
};
use ottla_types::share::{SharePartitionKey, ShareStateWrite, StateEpoch, StoredShareState};
use ottla_types::sleepers::{PageId, SleeperPage, SleeperSummary};
use ottla_types::{ErrorCode, LeaderEpoch, NodeId, Offset};

/// Calls the coordinators of share partitions. After a retriable error, a change may or may not have
/// been made.
pub struct ShareStateClient {
    route: CoordinatorRoute<ShareStateMachine>,
    local: Arc<ShareCoordinator>,
}

impl ShareStateClient {
    pub fn new(
        node_id: NodeId,
        metadata: Arc<dyn MetadataSource>,
        local: Arc<ShareCoordinator>,
        connections: BrokerConnections,
        auto_create: AutoCreate,
    ) -> Arc<Self> {
        let (topic, shards) = (topic_name::SHARE_GROUP_STATE, Arc::clone(local.shards()));
        let route = CoordinatorRoute { topic, node_id, metadata, shards, connections, auto_create };
        Arc::new(Self { route, local })
    }

    /// The connections to other brokers, for other requests about share groups.
    pub fn connections(&self) -> &BrokerConnections {
        &self.route.connections
    }

    /// Makes the share partition, or resets it if `state_epoch` is a newer one.
    ///
    /// # Errors
    /// FENCED_STATE_EPOCH; UNKNOWN_TOPIC_OR_PARTITION; a retriable error if no coordinator answers.
    pub async fn initialize(
        &self,
        key: &SharePartitionKey,
        state_epoch: StateEpoch,
        start_offset: Option<Offset>,
    ) -> Result<(), ErrorCode> {
        self.call(key, &StateOperation::Initialize(state_epoch, start_offset)).await.map(drop)
    }

    /// Reads the state, and fences the leaders before `leader_epoch`.
    ///
    /// # Errors
    /// INVALID_REQUEST if it is not initialized; FENCED_LEADER_EPOCH; otherwise as [`Self::initialize`].
    pub async fn read(
        &self,
        key: &SharePartitionKey,
        leader_epoch: LeaderEpoch,
    ) -> Result<StoredShareState, ErrorCode> {
        let response = self.call(key, &StateOperation::Read(leader_epoch)).await?;
        let StateResponse::State(state) = response else {
            return Err(ErrorCode::UnknownServerError);
        };
        Ok(state)
    }

    /// Reads at most `MAX_PAGES_READ` pages of sleepers, in the order of `ids`.
    ///
    /// # Errors
    /// FENCED_STATE_EPOCH if the state has another epoch, or lacks a page; otherwise as [`Self::read`].
    pub async fn read_pages(
        &self,
        key: &SharePartitionKey,
        leader_epoch: LeaderEpoch,
        state_epoch: StateEpoch,
        ids: &[PageId],
    ) -> Result<Vec<SleeperPage>, ErrorCode> {
        // On the wire, that would be a read of the state.
        if ids.is_empty() {
            return Ok(Vec::new());
        }
        let operation = StateOperation::ReadPages(leader_epoch, state_epoch, ids.to_vec());
        if let StateResponse::Pages(pages) = self.call(key, &operation).await?
            && pages.iter().map(|page| &page.header.id).eq(ids)
        {
            return Ok(pages);
        }
        Err(ErrorCode::UnknownServerError)
    }

    /// Stores a change.
    ///
    /// # Errors
    /// FENCED_STATE_EPOCH if the state was reset since it was read, or if the write of sleepers is neither
    /// the next one nor the last; otherwise as [`Self::read`].
    pub async fn write(
        &self,
        key: &SharePartitionKey,
        write: &ShareStateWrite,
    ) -> Result<(), ErrorCode> {
        self.call(key, &StateOperation::Write(write.clone())).await.map(drop)
    }

    /// Deletes the state, if there is any.
    ///
    /// # Errors
    /// No coordinator answers.
    pub async fn delete(&self, key: &SharePartitionKey) -> Result<(), ErrorCode> {
        self.delete_by(key, &StateOperation::Delete).await
    }

    /// Removes the state, unless it has reached that epoch. A coordinator of release 0.3.0 removes any.
    pub(crate) async fn delete_before(
        &self,
        key: &SharePartitionKey,
        epoch: StateEpoch,
    ) -> Result<(), ErrorCode> {
        self.delete_by(key, &StateOperation::DeleteBefore(epoch)).await
    }

    async fn delete_by(
        &self,
        key: &SharePartitionKey,
        operation: &StateOperation,
    ) -> Result<(), ErrorCode> {
        match self.call(key, operation).await {
            Ok(_) => Ok(()),
            // The coordinator removes the state of deleted topics by itself.
            Err(ErrorCode::UnknownTopicOrPartition) if !self.has_partition(key) => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// Reads how far the share partition has come. One that is not initialized has no start offset.
    ///
    /// # Errors
    /// UNKNOWN_TOPIC_OR_PARTITION; a retriable error if no coordinator answers.
    pub async fn summary(&self, key: &SharePartitionKey) -> Result<ShareStateSummary, ErrorCode> {
        let response = self.call(key, &StateOperation::Summarize).await?;
        let StateResponse::Summary(summary) = response else {
            return Err(ErrorCode::UnknownServerError);
        };
        Ok(summary)
    }

    async fn call(
        &self,
        key: &SharePartitionKey,
        operation: &StateOperation,
    ) -> Result<StateResponse, ErrorCode> {
        let here = || self.local.submit(key, operation.clone()).map_err(|error| error.code);
        let at = |node| call_at(&self.route.connections, node, key, operation);
        self.route.call(&key.to_string(), here, at, |error| self.may_pass(key, error)).await
    }

    /// True if another attempt may succeed.
    fn may_pass(&self, key: &SharePartitionKey, error: ErrorCode) -> bool {
        match error {
            // The coordinator may not have heard of a new topic yet.
            ErrorCode::UnknownTopicOrPartition => self.has_partition(key),
            // Clients repeat that with a newer epoch. This caller has none.
            ErrorCode::FencedLeaderEpoch => false,
            other => other.is_retriable(),
        }
    }

    fn has_partition(&self, key: &SharePartitionKey) -> bool {
        let image = self.route.metadata.image();
        image.topic_by_id(key.topic_id).is_some_and(|it| it.partition(key.partition).is_some())
    }
}

/// Sends `operation` to another broker.
async fn call_at(
    connections: &BrokerConnections,
    node: NodeId,
    key: &SharePartitionKey,
    operation: &StateOperation,
) -> Result<StateResponse, ErrorCode> {
    let partition = key.partition.0;
    // Sends a request about one partition, and returns that partition's result unless it is an error.
    macro_rules! call {
        ($request:ident, $topic:ident, $partition:expr) => {{
            let topics = vec![$topic { topic_id: key.topic_id.0, partitions: vec![$partition] }];
            let request = $request { group_id: (&*key.group).into(), topics };
            let response = connections.call(node, &request).await.map_err(|reason| {
                tracing::debug!(%node, reason, "a share partition's coordinator does not answer");
                ErrorCode::CoordinatorNotAvailable
            })?;
            let result = response.results.into_iter().flat_map(|it| it.partitions).next();
            let result = result.ok_or(ErrorCode::UnknownServerError)?;
            check(result.error_code).map(|()| result)?
        }};
    }
    match operation {
        StateOperation::Initialize(state_epoch, start_offset) => {
            let start_offset = start_offset.unwrap_or(Offset::UNKNOWN).0;
            let one =
                InitializeStatePartition { partition, state_epoch: state_epoch.0, start_offset };
            call!(InitializeShareGroupStateRequest, InitializeStateTopic, one);
            Ok(StateResponse::Done)
        }
        StateOperation::Read(leader_epoch) => {
            let one = ReadStatePartition {
                partition,
                leader_epoch: leader_epoch.0,
                ..Default::default()
            };
            let result = call!(ReadShareGroupStateRequest, ReadStateTopic, one);
            let batches: Option<_> =
                result.state_batches.iter().map(ShareStateBatch::parse).collect();
            Ok(StateResponse::State(StoredShareState {
                state_epoch: StateEpoch(result.state_epoch),
                start_offset: known(result.start_offset),
                batches: batches.ok_or(ErrorCode::UnknownServerError)?,
                sleepers: sleeper_codec::decode_stored(&result.sleepers).map_err(unreadable)?,
            }))
        }
        StateOperation::ReadPages(leader_epoch, state_epoch, ids) => {
            let one = ReadStatePartition {
                partition,
                leader_epoch: leader_epoch.0,
                page_ids: ids.iter().map(|id| id.0).collect(),
                state_epoch: state_epoch.0,
            };
            let result = call!(ReadShareGroupStateRequest, ReadStateTopic, one);
            sleeper_codec::decode_pages(&result.pages).map(StateResponse::Pages).map_err(unreadable)
        }
        StateOperation::Write(write) => {
            call!(WriteShareGroupStateRequest, WriteStateTopic, written(partition, write));
            Ok(StateResponse::Done)
        }
        StateOperation::Delete | StateOperation::DeleteBefore(_) => {
            let state_epoch = match operation {
                StateOperation::DeleteBefore(epoch) => epoch.0,
                _ => 0,
            };
            let one = DeleteStatePartition { partition, state_epoch };
            call!(DeleteShareGroupStateRequest, DeleteStateTopic, one);
            Ok(StateResponse::Done)
        }
        StateOperation::Summarize => {
            let one = ReadStateSummaryPartition { partition, leader_epoch: LeaderEpoch::NONE.0 };
            let result = call!(ReadShareGroupStateSummaryRequest, ReadStateSummaryTopic, one);
            Ok(StateResponse::Summary(ShareStateSummary {
                state_epoch: StateEpoch(result.state_epoch),
                leader_epoch: LeaderEpoch(result.leader_epoch),
                start_offset: known(result.start_offset),
                delivery_complete_count: Some(result.delivery_complete_count).filter(|it| *it >= 0),
                sleepers: SleeperSummary {
                    sleeping: result.sleeping,
                    due: result.due_sleepers,
                    lost: result.lost_sleepers,
                    lowest_offset: Offset(result.lowest_sleeper_offset),
                },
            }))
        }
    }
}

fn written(partition: i32, write: &ShareStateWrite) -> WriteStatePartition {
    WriteStatePartition {
        partition,
        state_epoch: write.state_epoch.0,
        leader_epoch: write.leader_epoch.0,
        start_offset: write.start_offset.0,
        delivery_complete_count: write.delivery_complete_count,
        state_batches: write.batches.iter().map(ShareStateBatch::of).collect(),
        sleepers: write.sleepers.as_deref().map(sleeper_codec::encode_write).unwrap_or_default(),
    }
}

fn unreadable(error: DecodeError) -> ErrorCode {
    tracing::warn!(%error, "the delayed records from a share partition's coordinator cannot be decoded");
    ErrorCode::UnknownServerError
}

fn known(offset: i64) -> Option<Offset> {
    (offset >= 0).then_some(Offset(offset))
}
