//! The interface to the tiered partitions whose list of objects this broker keeps.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::remote::RemoteMachine;
use super::remote::command::{Command, Operation, RemoteResult, shard_key};
use super::shard::{Perform, ShardOptions, ShardSeams, Submission};
use super::shards::Coordinator;
use ottla_metadata::topic_name::REMOTE_LOG_METADATA;
use ottla_replication::Replicas;
use ottla_types::{ErrorCode, TopicId, TopicIdPartition, TopicName};

/// The tiered partitions that this broker coordinates.
#[derive(Debug)]
pub struct RemoteCoordinator {
    coordinator: Arc<Coordinator<RemoteMachine>>,
}

impl RemoteCoordinator {
    /// Coordinates what is in those partitions of `__remote_log_metadata` that this node leads. Does nothing
    /// before [`RemoteCoordinator::start`].
    pub fn new(replicas: Arc<Replicas>, seams: ShardSeams, options: ShardOptions) -> Arc<Self> {
        let topic = TopicName::new(REMOTE_LOG_METADATA);
        let perform: Perform<RemoteMachine> = Arc::new(|never| match never {});
        let new_machine = |_, _| RemoteMachine::default();
        let coordinator = Coordinator::new(topic, replicas, seams, options, new_machine, perform);
        Arc::new(Self { coordinator })
    }

    /// Starts to follow the replicas' roles.
    pub fn start(&self) {
        self.coordinator.start();
    }

    /// Ends all work. Waiting requests get NOT_COORDINATOR.
    pub async fn stop(&self) {
        self.coordinator.stop().await;
    }

    /// The shards, for requests that wait while one is taken over.
    pub fn shards(&self) -> &Arc<Coordinator<RemoteMachine>> {
        &self.coordinator
    }

    /// Decides `operation` at once. The future has the response once that is committed, or
    /// INVALID_TOPIC_EXCEPTION if the topic `__remote_log_metadata` is somebody else's.
    pub fn submit(
        &self,
        partition: TopicIdPartition,
        operation: Operation,
    ) -> impl Future<Output = RemoteResult> + Send + 'static + use<> {
        let image = self.coordinator.replicas().image();
        let make = |request_id| Command::Request(request_id, partition, operation);
        let submitted = match image.topic(REMOTE_LOG_METADATA) {
            Some(topic) if !topic.is_remote_metadata() => {
                Submission::refused(ErrorCode::InvalidTopicException)
            }
            Some(_) | None => self.coordinator.submit(&shard_key(partition), make),
        };
        async move { submitted.await? }
    }

    /// The partitions of deleted topics that this broker has to clean up.
    pub fn deleted_partitions(&self) -> Vec<TopicIdPartition> {
        let mut deleted = Vec::new();
        self.coordinator.look_at_all(|machine| deleted.extend(machine.deleted_partitions()));
        deleted
    }

    /// The topics whose objects stay, because the metadata has neither them nor their deletion.
    pub fn lost_topics(&self) -> BTreeMap<TopicId, TopicName> {
        let mut lost = BTreeMap::new();
        self.coordinator.look_at_all(|machine| lost.extend(machine.lost_topics()));
        lost
    }
}
