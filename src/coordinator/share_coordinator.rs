//! The interface to the share partitions whose durable state this broker keeps. It also moves the
//! starts of their logs, and the pages of sleepers that hold those back, when the machines say so.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::task::JoinHandle;

use super::shard::{Perform, ShardOptions, ShardSeams};
use super::shards::Coordinator;
use super::share::command::{
    Command, Effect, Prune, Relocation, ShareStateSummary, StateError, StateOperation,
    StateResponse, StateResult,
};
use super::share::{ShareStateConfig, ShareStateMachine};
use super::share_pages::PageReader;
use ottla_metadata::topic_name;
use ottla_replication::Replicas;
use ottla_types::share::SharePartitionKey;
use ottla_types::{Clock, ErrorCode, Offset, PartitionId, TopicName};

/// How often pages are looked for that keep being moved while they are read.
const PAGE_ATTEMPTS: usize = 3;

/// The share partitions that this broker coordinates.
pub struct ShareCoordinator {
    coordinator: Arc<Coordinator<ShareStateMachine>>,
    clock: Arc<dyn Clock>,
    pages: Arc<PageReader>,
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
        let clock = Arc::clone(&seams.clock);
        let pages = Arc::new(PageReader::new(Arc::clone(&replicas), Arc::clone(&seams.offload)));
        let pruner = Arc::new(Pruner {
            pages: Arc::clone(&pages),
            work: Mutex::default(),
            wake: Notify::new(),
        });
        let pruning = Arc::clone(&pruner);
        let perform: Perform<ShareStateMachine> = Arc::new(move |effect| pruning.add(effect));
        let topic = TopicName::new(topic_name::SHARE_GROUP_STATE);
        let coordinator = Coordinator::new(topic, replicas, seams, options, new_machine, perform);
        Arc::new(Self { coordinator, clock, pages, pruner, pruning: Mutex::default() })
    }

    /// Starts to follow the replicas' roles.
    pub fn start(&self) {
        self.coordinator.start();
        let (pruner, coordinator) = (Arc::clone(&self.pruner), Arc::clone(&self.coordinator));
        self.pruning.lock().get_or_insert_with(|| tokio::spawn(pruner.run(coordinator)));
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
        let page_read = matches!(operation, StateOperation::ReadPages(..)).then(|| PageRead {
            coordinator: Arc::clone(&self.coordinator),
            pages: Arc::clone(&self.pages),
            key: key.clone(),
            operation: operation.clone(),
        });
        // Boxed, so that the futures of all other operations stay small.
        let page_read = page_read.map(Box::new);
        let decided = decide(&self.coordinator, key, operation);
        async move {
            let response = decided.await?;
            match page_read {
                Some(page_read) => Box::pin(page_read.finish(response)).await,
                None => Ok(response),
            }
        }
    }

    /// The share partitions that have a start offset, with it and with their summaries. A failover may
    /// still undo changes that are not committed.
    pub fn start_offsets(&self) -> Vec<(SharePartitionKey, Offset, ShareStateSummary)> {
        let (mut all, now) = (Vec::new(), self.clock.wall());
        self.coordinator.look_at_all(|machine| {
            let summaries = machine.summaries(now);
            all.extend(summaries.filter_map(|(key, it)| Some((key.clone(), it.start_offset?, it))));
        });
        all
    }
}

fn decide(
    coordinator: &Coordinator<ShareStateMachine>,
    key: &SharePartitionKey,
    operation: StateOperation,
) -> impl Future<Output = StateResult> + Send + 'static + use<> {
    let make = |request_id| Command::Request(request_id, key.clone(), operation);
    let submitted = coordinator.submit(&key.to_string(), make);
    async move { submitted.await.map_err(StateError::from)? }
}

/// A read of pages, which the machine only begins.
struct PageRead {
    coordinator: Arc<Coordinator<ShareStateMachine>>,
    pages: Arc<PageReader>,
    key: SharePartitionKey,
    operation: StateOperation,
}

impl PageRead {
    async fn finish(&self, mut response: StateResponse) -> StateResult {
        for _ in 0..PAGE_ATTEMPTS {
            let StateResponse::PagesAt(at) = response else { return Ok(response) };
            if let Some(pages) = self.pages.read(&at).await? {
                return Ok(StateResponse::Pages(pages));
            }
            // One was pruned, so it has a new place by now, or is removed.
            response = decide(&self.coordinator, &self.key, self.operation.clone()).await?;
        }
        Err(ErrorCode::KafkaStorageError.into())
    }
}

/// Moves the starts of the logs and their old pages, one after the other.
struct Pruner {
    pages: Arc<PageReader>,
    work: Mutex<PrunerWork>,
    wake: Notify,
}

#[derive(Default)]
struct PrunerWork {
    /// The newest of each kind for each partition. A relocation has `true`.
    due: BTreeMap<(PartitionId, bool), Effect>,
    is_stopping: bool,
}

impl Pruner {
    fn add(&self, effect: Effect) {
        let key = match &effect {
            Effect::Prune(prune) => (prune.partition, false),
            Effect::Relocate(step) => (step.pages.partition, true),
        };
        self.work.lock().due.insert(key, effect);
        self.wake.notify_one();
    }

    fn stop(&self) {
        self.work.lock().is_stopping = true;
        self.wake.notify_one();
    }

    async fn run(self: Arc<Self>, coordinator: Arc<Coordinator<ShareStateMachine>>) {
        // In rounds, so that the many steps of one relocation keep no other partition waiting.
        let mut round = BTreeMap::new();
        while !self.work.lock().is_stopping {
            if round.is_empty() {
                round = std::mem::take(&mut self.work.lock().due);
            }
            let Some(((partition, _), effect)) = round.pop_first() else {
                self.wake.notified().await;
                continue;
            };
            let done = match effect {
                Effect::Prune(prune) => self.prune(prune).await,
                Effect::Relocate(step) => self.relocate(&coordinator, step).await,
            };
            // The machine asks again after its interval.
            match done {
                Ok(())
                | Err(
                    ErrorCode::NotLeaderOrFollower
                    | ErrorCode::NotCoordinator
                    | ErrorCode::CoordinatorLoadInProgress,
                ) => {}
                Err(error) => {
                    tracing::warn!(%partition, error = error.name(), "old records of __share_group_state cannot be deleted");
                }
            }
        }
    }

    async fn relocate(
        &self,
        coordinator: &Coordinator<ShareStateMachine>,
        step: Relocation,
    ) -> Result<(), ErrorCode> {
        let (partition, found) = (step.pages.partition, self.pages.read_stored(&step.pages).await?);
        let submitted = coordinator.submit_to(partition, |id| Command::Relocate(id, step, found));
        submitted.await.map(drop)
    }

    async fn prune(&self, prune: Prune) -> Result<(), ErrorCode> {
        let partition = self.pages.replica(prune.partition)?;
        if prune.log_start <= partition.log().log_start_offset() {
            return Ok(());
        }
        // The new start is durable at once. If the snapshots and pages behind it were not, a power cut
        // would take state that has long been on the disk.
        partition.sync().await?;
        if partition.leadership_epoch() == Some(prune.leader_epoch) {
            partition.delete_records(prune.log_start).await?;
        }
        Ok(())
    }
}
