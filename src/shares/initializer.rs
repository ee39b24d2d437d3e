//! Carries out the jobs of share groups: it initialises, resets and deletes the durable state of their
//! partitions. The groups decide what is done, and when it is tried again
//! (`coordinator::group::share::job`).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicI32, Ordering};
use std::time::Duration;

use futures::future::join_all;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use crate::state_client::ShareStateClient;
use ottla_coordinator::group::share::job::{Initialization, JobOutcome, StateJob};
use ottla_coordinator::group_coordinator::GroupCoordinator;
use ottla_types::share::{SharePartitionKey, StateEpoch};
use ottla_types::{ErrorCode, Offset, TopicIdPartition};

/// The most partitions of one job that are changed at the same time.
const AT_ONCE: usize = 128;
/// The pause before the end of a job is reported again.
const PAUSE: Duration = Duration::from_millis(100);

/// Carries out the jobs of this broker's share groups.
pub struct Initializer {
    pub groups: Arc<GroupCoordinator>,
    pub state: Arc<ShareStateClient>,
}

/// What a job does to one partition.
#[derive(Debug, Clone, Copy)]
enum Change {
    Delete,
    Initialize(Option<Offset>),
}

impl Initializer {
    /// Runs until the coordinators are gone. A group sends its next job when the last one has ended.
    pub async fn run(self, mut jobs: mpsc::UnboundedReceiver<Arc<StateJob>>) {
        let this = Arc::new(self);
        // They end with this task.
        let mut tasks = JoinSet::new();
        while let Some(job) = jobs.recv().await {
            let this = Arc::clone(&this);
            tasks.spawn(async move {
                let outcome = this.carry_out(job).await;
                this.report(outcome).await;
            });
            while let Some(ended) = tasks.try_join_next() {
                if let Err(error) = ended {
                    tracing::error!(%error, "the job of a share group has panicked");
                }
            }
        }
    }

    /// Stops at the first error: the others would most likely wait for the same coordinator.
    async fn carry_out(&self, job: Arc<StateJob>) -> JobOutcome {
        let deletions = job.delete.iter().map(|one| (*one, Change::Delete));
        let deletions: Vec<(TopicIdPartition, Change)> = deletions.collect();
        let starts = job.initialize.iter().map(|(one, start)| (*one, Change::Initialize(*start)));
        let starts: Vec<(TopicIdPartition, Change)> = starts.collect();
        let (mut failed, found_epoch) = (BTreeMap::new(), AtomicI32::new(0));
        let mut stopped_by = None;
        for changes in deletions.chunks(AT_ONCE).chain(starts.chunks(AT_ONCE)) {
            if let Some(error) = stopped_by {
                failed.extend(changes.iter().map(|(one, _)| (*one, error)));
                continue;
            }
            let mut calls = Vec::with_capacity(changes.len());
            for (one, change) in changes {
                calls.push(self.change(&job, *one, *change, &found_epoch));
            }
            for (result, (one, _)) in join_all(calls).await.into_iter().zip(changes) {
                if let Err(error) = result {
                    failed.insert(*one, error);
                    stopped_by = Some(error);
                }
            }
        }
        if let Some(error) = stopped_by {
            let (group, error) = (&*job.group, error.name());
            tracing::info!(group, error, "the state of a share group could not be changed yet");
        }
        JobOutcome { job, failed, found_epoch: StateEpoch(found_epoch.into_inner()) }
    }

    async fn change(
        &self,
        job: &Arc<StateJob>,
        TopicIdPartition { topic_id, partition }: TopicIdPartition,
        change: Change,
        found_epoch: &AtomicI32,
    ) -> Result<(), ErrorCode> {
        if !self.groups.awaits(job) {
            return Err(ErrorCode::NotCoordinator);
        }
        let key = SharePartitionKey { group: Arc::from(&*job.group), topic_id, partition };
        let Change::Initialize(start_offset) = change else {
            return self.delete(&key, job.state_epoch, found_epoch).await.map_err(for_clients);
        };
        let found = self.state.summary(&key).await.map_err(for_clients)?;
        found_epoch.fetch_max(found.state_epoch.0, Ordering::Relaxed);
        match job.initialization(start_offset, &found) {
            Initialization::Keep => Ok(()),
            Initialization::Fenced => Err(ErrorCode::FencedStateEpoch),
            Initialization::StartAt(offset) => {
                self.state.initialize(&key, job.state_epoch, offset).await.map_err(for_clients)
            }
        }
    }

    /// An attempt may arrive after the next coordinator has made a new state, so the job's epoch fences it.
    async fn delete(
        &self,
        key: &SharePartitionKey,
        epoch: StateEpoch,
        found_epoch: &AtomicI32,
    ) -> Result<(), ErrorCode> {
        // The group cannot raise its epoch any more.
        if epoch.0 == i32::MAX {
            return self.state.delete(key).await;
        }
        let deleted = self.state.delete_before(key, epoch).await;
        if deleted == Err(ErrorCode::FencedStateEpoch) {
            let found = self.state.summary(key).await?.state_epoch;
            found_epoch.fetch_max(found.max(epoch).0, Ordering::Relaxed);
        }
        deleted
    }

    /// Tells the group, until it has noted the end or is on this broker no more.
    async fn report(&self, outcome: JobOutcome) {
        while self.groups.awaits(&outcome.job)
            && self.groups.job_ended(outcome.clone()).await.is_err()
        {
            tokio::time::sleep(PAUSE).await;
        }
    }
}

/// The group's coordinator passes errors on. Its clients must not take these to be about itself.
fn for_clients(error: ErrorCode) -> ErrorCode {
    match error {
        ErrorCode::NotCoordinator | ErrorCode::NetworkException => {
            ErrorCode::CoordinatorNotAvailable
        }
        other => other,
    }
}
