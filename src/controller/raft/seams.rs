//! The randomness and the clock of raft tasks.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use crate::raft::pace::Pace;
use ottla_types::Random;

/// The randomness and the clock of one node's raft tasks, which every task that they spawn
/// inherits.
#[derive(Debug, Clone)]
pub struct RaftSeams {
    pub random: Arc<dyn Random>,
    pub pace: Arc<Pace>,
}

tokio::task_local! {
    pub(super) static SURROUNDINGS: RaftSeams;
}

/// Runs `future` so that raft tasks spawned in it inherit these surroundings.
pub async fn within<F: Future>(surroundings: RaftSeams, future: F) -> F::Output {
    SURROUNDINGS.scope(surroundings, future).await
}

/// Returns the clock of the current task; none if it is no raft task.
pub(super) fn pace() -> Option<Arc<Pace>> {
    SURROUNDINGS.try_with(|here| Arc::clone(&here.pace)).ok()
}

/// Returns the real time that `span` takes in the current task.
pub(super) fn real(span: Duration) -> Duration {
    SURROUNDINGS.try_with(|here| here.pace.real(span)).unwrap_or(span)
}
