//! Measures the changelogs of a streams group, which tells from them when a warm-up task is ready.

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::task::JoinSet;

use crate::ends::ends;
use ottla_coordinator::group::command::ChangelogEnds;
use ottla_coordinator::group_coordinator::{GroupCaller, GroupCoordinator};
use ottla_replication::Replicas;
use ottla_shares::state_client::ShareStateClient;
use ottla_types::TopicPartition;

pub(super) struct Changelogs {
    pub groups: Arc<GroupCoordinator>,
    pub replicas: Arc<Replicas>,
    /// For its connections to the other brokers.
    pub state: Arc<ShareStateClient>,
    /// The measurements under way. They end with the broker.
    pub tasks: Mutex<JoinSet<()>>,
}

impl Changelogs {
    /// Measures in the background, so that no heartbeat waits for a leader that is away. A group asks
    /// once a second at most, and again if it gets no result.
    pub fn measure(&self, caller: GroupCaller, group: &str, partitions: Vec<TopicPartition>) {
        if partitions.is_empty() {
            return;
        }
        let (groups, replicas) = (Arc::clone(&self.groups), Arc::clone(&self.replicas));
        let (state, group_id) = (Arc::clone(&self.state), group.into());
        let mut tasks = self.tasks.lock();
        while tasks.try_join_next().is_some() {}
        tasks.spawn(async move {
            let ends = ends(&replicas, state.connections(), partitions).await;
            if let Err(error) =
                groups.changelogs_measured(caller, ChangelogEnds { group_id, ends }).await
            {
                tracing::debug!(%error, "a streams group did not get the ends of its changelogs");
            }
        });
    }
}
