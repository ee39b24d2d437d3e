//! The interface to the share partitions whose durable state this broker keeps. It also moves the
//! starts of their logs, when the machines say so.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::task::JoinHandle;

use super::shard::{Perform, ShardOptions, ShardSeams};
use super::shards::Coordinator;
use super::share::command::{Command, Prune, StateError, StateOperation, StateResult};
use super::share::{ShareStateConfig, ShareStateMachine};
use crate::metadata::topic_name;
use crate::replication::Replicas;
use crate::types::share::SharePartitionKey;
use crate::types::{ErrorCode, Offset, PartitionId, TopicName, TopicPartition};

/// The share partitions that this broker coordinates.
pub struct ShareCoordinator {
    coordinator: Arc<Coordinator<ShareStateMachine>>,
    pruner: Arc<Pruner>,
    pruning: Mutex<Option<JoinHandle<()>>>,
}

impl std::fmt::Debug for ShareCoordinator {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ShareCoordinator").finish_non_exhaustive()
    }
}

impl ShareCoordinator {
    /// Coordinates the share partitions in those partitions of `__share_group_state` that this node
    /// leads. Does nothing before [`ShareCoordinator::start`].
    pub fn new(
        replicas: Arc<Replicas>,
        seams: ShardSeams,
        options: ShardOptions,
        config: ShareStateConfig,
    ) -> Arc<Self> {
        let new_machine = move |partition, leader_epoch| {
            ShareStateMachine::new(config.clone(), (partition, leader_epoch))
        };
        let pruner = Arc::new(Pruner {
            replicas: Arc::clone(&replicas),
            work: Mutex::default(),
            wake: Notify::new(),
        });
        let pruning = Arc::clone(&pruner);
        let perform: Perform<ShareStateMachine> = Arc::new(move |prune| pruning.add(prune));
        let topic = TopicName::new(topic_name::SHARE_GROUP_STATE);
        let coordinator = Coordinator::new(topic, replicas, seams, options, new_machine, perform);
        Arc::new(Self { coordinator, pruner, pruning: Mutex::default() })
    }

    /// Starts to follow the replicas' roles.
    pub fn start(&self) {
        self.coordinator.start();
        self.pruning.lock().get_or_insert_with(|| tokio::spawn(Arc::clone(&self.pruner).run()));
    }

    /// Ends all work. Waiting requests get NOT_COORDINATOR.
    pub async fn stop(&self) {
        self.coordinator.stop().await;
        self.pruner.stop();
        let pruning = self.pruning.lock().take();
        if let Some(pruning) = pruning
            && let Err(error) = pruning.await
        {
            tracing::error!(%error, "the pruning of share groups' state did not stop cleanly");
        }
    }

    /// The shards, for requests that wait while one is taken over.
    pub fn shards(&self) -> &Arc<Coordinator<ShareStateMachine>> {
        &self.coordinator
    }

    /// Decides `operation` at once. The future has the response once that is committed, so many can
    /// wait for the same commit.
    pub fn submit(
        &self,
        key: &SharePartitionKey,
        operation: StateOperation,
    ) -> impl Future<Output = StateResult> + Send + 'static + use<> {
        let make = |request_id| Command::Request(request_id, key.clone(), operation);
        let submitted = self.coordinator.submit(&key.to_string(), make);
        async move { submitted.await.map_err(StateError::from)? }
    }

    /// The share partitions that have a start offset, with it and with the number of complete offsets
    /// from there on. A failover may still undo changes that are not committed.
    pub fn start_offsets(&self) -> Vec<(SharePartitionKey, Offset, i32)> {
        let mut all = Vec::new();
        self.coordinator.look_at_all(|machine| {
            all.extend(machine.summaries().filter_map(|(key, summary)| {
                let complete = summary.delivery_complete_count.unwrap_or(0);
                Some((key.clone(), summary.start_offset?, complete))
            }));
        });
        all
    }
}

/// Moves the starts of the logs, one after the other.
struct Pruner {
    replicas: Arc<Replicas>,
    work: Mutex<PrunerWork>,
    wake: Notify,
}

#[derive(Default)]
struct PrunerWork {
    /// The newest for each partition.
    due: BTreeMap<PartitionId, Prune>,
    is_stopping: bool,
}

impl Pruner {
    fn add(&self, prune: Prune) {
        self.work.lock().due.insert(prune.partition, prune);
        self.wake.notify_one();
    }

    fn stop(&self) {
        self.work.lock().is_stopping = true;
        self.wake.notify_one();
    }

    async fn run(self: Arc<Self>) {
        while !self.work.lock().is_stopping {
            let next = self.work.lock().due.pop_first();
            let Some((partition, prune)) = next else {
                self.wake.notified().await;
                continue;
            };
            // The machine asks again after its interval.
            match self.prune(prune).await {
                Ok(()) | Err(ErrorCode::NotLeaderOrFollower) => {}
                Err(error) => {
                    tracing::warn!(%partition, error = error.name(), "old records of __share_group_state cannot be deleted");
                }
            }
        }
    }

    async fn prune(&self, prune: Prune) -> Result<(), ErrorCode> {
        let topic = TopicName::new(topic_name::SHARE_GROUP_STATE);
        let name = TopicPartition { topic, partition: prune.partition };
        let partition = self.replicas.partition(&name)?;
        if prune.log_start <= partition.log().log_start_offset() {
            return Ok(());
        }
        // The new start is durable at once. If the snapshots behind it were not, a power cut would take
        // state that has long been on the disk.
        partition.sync().await?;
        if partition.leadership_epoch() == Some(prune.leader_epoch) {
            partition.delete_records(prune.log_start).await?;
        }
        Ok(())
    }
}
