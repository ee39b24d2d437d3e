//! Reads and changes the list of a partition's objects, at whichever broker coordinates it.

use std::sync::Arc;

use ottla_coordinator::remote::RemoteMachine;
use ottla_coordinator::remote::command::{Operation, Page, RemoteResult, Response, shard_key};
use ottla_coordinator::remote_coordinator::RemoteCoordinator;
use ottla_metadata::MetadataSource;
use ottla_metadata::topic_name::REMOTE_LOG_METADATA;
use ottla_node::auto_create::AutoCreate;
use ottla_node::connections::BrokerConnections;
use ottla_node::coordinator_route::{CoordinatorRoute, check};
use ottla_protocol::own::remote_log_metadata::{
    CHANGE, CLAIM, IS_KNOWN, RemoteLogMetadataRequest, SegmentInState,
};
use ottla_types::remote::{RemoteChange, RemoteLog};
use ottla_types::{ErrorCode, LeaderEpoch, NodeId, Offset, TopicIdPartition, TopicName};

/// Calls the coordinators of tiered partitions. After a retriable error, a change may or may not have been
/// made.
pub struct RemoteMetadataClient {
    route: CoordinatorRoute<RemoteMachine>,
    local: Arc<RemoteCoordinator>,
}

impl RemoteMetadataClient {
    pub fn new(
        node_id: NodeId,
        metadata: Arc<dyn MetadataSource>,
        local: Arc<RemoteCoordinator>,
        connections: BrokerConnections,
        auto_create: AutoCreate,
    ) -> Arc<Self> {
        let (topic, shards) = (REMOTE_LOG_METADATA, Arc::clone(local.shards()));
        let route = CoordinatorRoute { topic, node_id, metadata, shards, connections, auto_create };
        Arc::new(Self { route, local })
    }

    /// Fences the leaders before `leader_epoch`, and reads all segments. The first claim creates
    /// `__remote_log_metadata`.
    ///
    /// # Errors
    /// FENCED_LEADER_EPOCH; UNKNOWN_TOPIC_ID if the coordinator does not know the partition, or no longer;
    /// INVALID_TOPIC_EXCEPTION if `__remote_log_metadata` is somebody else's topic; a retriable error if no
    /// coordinator answers.
    pub async fn claim(
        &self,
        name: &TopicName,
        partition: TopicIdPartition,
        leader_epoch: LeaderEpoch,
    ) -> Result<RemoteLog, ErrorCode> {
        // The coordinator may not have heard of a new topic yet.
        let may_be_new = || {
            self.route.metadata.image().topic(name).is_some_and(|it| it.id == partition.topic_id)
        };
        let (mut log, mut after) = (RemoteLog::default(), None);
        loop {
            let operation = Operation::Claim { leader_epoch, after };
            let Response::Page(page) = self.call(partition, &operation, may_be_new).await? else {
                return Err(ErrorCode::UnknownServerError);
            };
            after = page.next_after();
            log.deleted_below = page.deleted_below;
            log.segments.extend(page.segments);
            if after.is_none() {
                log.segments.sort_unstable_by_key(|segment| (segment.start_offset, segment.id));
                return Ok(log);
            }
        }
    }

    /// Makes all of at most 500 changes, or none. Returns once they are committed.
    ///
    /// # Errors
    /// FENCED_LEADER_EPOCH unless the last claim was of this epoch; UNKNOWN_TOPIC_ID if the topic is deleted;
    /// INVALID_REQUEST if a segment's state does not allow its change; otherwise as [`Self::claim`].
    pub async fn change(
        &self,
        partition: TopicIdPartition,
        leader_epoch: LeaderEpoch,
        changes: &[RemoteChange],
    ) -> Result<(), ErrorCode> {
        let operation = Operation::Change(leader_epoch, changes.to_vec());
        self.call(partition, &operation, || false).await.map(drop)
    }

    /// True if the partition is claimed, and not yet cleaned up.
    ///
    /// # Errors
    /// No coordinator answers, or there is none because nothing was ever claimed.
    pub async fn is_known(&self, partition: TopicIdPartition) -> Result<bool, ErrorCode> {
        if self.route.metadata.image().topic(REMOTE_LOG_METADATA).is_none() {
            return Err(ErrorCode::CoordinatorNotAvailable);
        }
        match self.call(partition, &Operation::IsKnown, || false).await? {
            Response::IsKnown(is_known) => Ok(is_known),
            Response::Done | Response::Page(_) => Err(ErrorCode::UnknownServerError),
        }
    }

    async fn call(
        &self,
        partition: TopicIdPartition,
        operation: &Operation,
        may_be_new: impl Fn() -> bool,
    ) -> RemoteResult {
        let here = || self.local.submit(partition, operation.clone());
        let at = |node| call_at(&self.route.connections, node, partition, operation);
        let may_pass = |error| match error {
            ErrorCode::UnknownTopicId => may_be_new(),
            ErrorCode::FencedLeaderEpoch => false,
            other => other.is_retriable(),
        };
        self.route.call(&shard_key(partition), here, at, may_pass).await
    }
}

/// Sends `operation` to another broker.
async fn call_at(
    connections: &BrokerConnections,
    node: NodeId,
    partition: TopicIdPartition,
    operation: &Operation,
) -> RemoteResult {
    let request = request(partition, operation).ok_or(ErrorCode::InvalidRequest)?;
    let response = connections.call_own(node, &request).await.map_err(|reason| {
        tracing::debug!(%node, reason, "a tiered partition's coordinator does not answer");
        ErrorCode::CoordinatorNotAvailable
    })?;
    check(response.error_code)?;
    Ok(match request.action {
        CLAIM => {
            let segments: Option<_> =
                response.segments.iter().map(SegmentInState::to_segment).collect();
            Response::Page(Page {
                deleted_below: Offset(response.deleted_below),
                segments: segments.ok_or(ErrorCode::UnknownServerError)?,
                has_more: response.has_more,
            })
        }
        IS_KNOWN => Response::IsKnown(response.is_known),
        _ => Response::Done,
    })
}

/// None for the operations that only the coordinator's own broker makes.
fn request(partition: TopicIdPartition, operation: &Operation) -> Option<RemoteLogMetadataRequest> {
    let (topic_id, partition) = (partition.topic_id.0, partition.partition.0);
    let mut request = RemoteLogMetadataRequest { topic_id, partition, ..Default::default() };
    match operation {
        Operation::Claim { leader_epoch, after } => {
            (request.action, request.leader_epoch) = (CLAIM, leader_epoch.0);
            request.after.extend(after.map(|id| id.0));
        }
        Operation::Change(leader_epoch, changes) => {
            (request.action, request.leader_epoch) = (CHANGE, leader_epoch.0);
            request.changes = changes.iter().map(SegmentInState::from_change).collect();
        }
        Operation::IsKnown => request.action = IS_KNOWN,
        Operation::StartCleanup { .. } | Operation::FinishCleanup(_) => return None,
    }
    Some(request)
}
