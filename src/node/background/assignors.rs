//! Runs the assignors of large streams groups off the async workers, one at a time.

use std::sync::Arc;

use tokio::sync::mpsc;

use ottla_coordinator::group::command::AssignmentJob;
use ottla_coordinator::group_coordinator::GroupCoordinator;
use ottla_storage::{Offload, offload};

pub struct Assignors {
    pub groups: Arc<GroupCoordinator>,
    pub offload: Arc<dyn Offload>,
}

impl Assignors {
    /// Runs until the node stops. A group that gets no result asks again.
    pub async fn run(self, mut jobs: mpsc::Receiver<Arc<AssignmentJob>>) {
        while let Some(job) = jobs.recv().await {
            let Ok(assigned) = offload(&*self.offload, move || job.run()).await else { continue };
            let group = assigned.group_id.clone();
            if let Err(error) = self.groups.tasks_assigned(assigned).await {
                tracing::info!(
                    group = &*group,
                    error = error.name(),
                    "a streams group's new assignment is not stored"
                );
            }
        }
    }
}
