//! Handles data directories without room for records. It asks the controller to take the replicas
//! there out of the ISRs, so that other brokers lead and no ISR waits. The controller stores
//! nothing about it. So the broker asks again while the metadata shows an ISR that can do without
//! such a replica: a follower may have caught up, or a topic may have been placed there. Once there
//! is room, the replicas fetch and rejoin by themselves.
//!
//! The replicas of `__remote_log_metadata` leave with the others, but go on fetching and rejoin at once: without their
//! commits no segment could be uploaded and deleted. For their own sake the broker asks only if the room is critical.

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::select_all;

use ottla_controller::machine::{Command, Reply, is_dispensable};
use ottla_controller::{Controller, Submitter};
use ottla_log::LogDirectory;
use ottla_metadata::MetadataSource;
use ottla_types::{BrokerEpoch, Clock, DirectoryId, ErrorCode, NodeId, watch};

/// The controller's time to answer.
const PATIENCE: Duration = Duration::from_secs(2);
/// The time until the metadata shows the decision.
const SHOWN_WITHIN: Duration = Duration::from_millis(500);
/// The pause after a refusal.
const PAUSE: Duration = Duration::from_millis(250);

/// Tells which of some directories are full, and when that changes.
pub struct Fullness(Vec<(Arc<LogDirectory>, watch::Receiver<bool>)>);

impl Fullness {
    pub fn of(directories: &[Arc<LogDirectory>]) -> Self {
        let watched = |it: &Arc<LogDirectory>| (Arc::clone(it), it.watch_full());
        Self(directories.iter().map(watched).collect())
    }

    /// Returns the directories that are full now.
    pub fn look(&mut self) -> Vec<DirectoryId> {
        let full = self.0.iter_mut().filter_map(|(directory, is_full)| {
            let is_full = *is_full.borrow_and_update() && !directory.is_offline();
            is_full.then(|| directory.directory_id())
        });
        full.collect()
    }

    /// Returns those of `full` whose room is critical.
    fn critical(&self, full: &[DirectoryId]) -> Vec<DirectoryId> {
        let critical = self.0.iter().filter(|(directory, _)| directory.is_room_critical());
        let ids = critical.map(|(directory, _)| directory.directory_id());
        ids.filter(|id| full.contains(id)).collect()
    }

    /// Waits until either has changed since the last `look`. Cancel-safe.
    pub async fn changed(&mut self) {
        let changes = self.0.iter_mut().map(|(_, is_full)| is_full.changed().boxed());
        let changes: Vec<_> = changes.collect();
        if changes.is_empty() || select_all(changes).await.0.is_err() {
            std::future::pending::<()>().await;
        }
    }
}

/// Takes the replicas in full directories out of the ISRs.
pub struct FullDirectories {
    pub node_id: NodeId,
    pub fullness: Fullness,
    pub metadata: Arc<dyn MetadataSource>,
    pub controller: Arc<Controller>,
    pub clock: Arc<dyn Clock>,
}

impl FullDirectories {
    /// Runs until the node stops.
    pub async fn run(mut self) {
        let mut versions = self.metadata.subscribe();
        loop {
            versions.borrow_and_update();
            let full = self.fullness.look();
            let dispensable = self.dispensable(&full);
            let is_leaving_isr = dispensable.is_some();
            if let Some(broker_epoch) = dispensable {
                self.leave(broker_epoch, full.clone()).await;
            }
            let changed = tokio::select! {
                biased;
                () = self.fullness.changed() => Ok(()),
                changed = versions.changed(), if !full.is_empty() => changed,
                () = tokio::time::sleep(SHOWN_WITHIN), if is_leaving_isr => Ok(()),
            };
            if changed.is_err() {
                return;
            }
        }
    }

    /// Returns the broker's epoch if some ISR can do without its replica in a full directory.
    fn dispensable(&self, full: &[DirectoryId]) -> Option<BrokerEpoch> {
        if full.is_empty() {
            return None;
        }
        let image = self.metadata.image();
        let critical = self.fullness.critical(full);
        let is_any = image.partitions().any(|(topic, _, partition)| {
            let without_room = if topic.is_remote_metadata() { critical.as_slice() } else { full };
            is_dispensable(partition, self.node_id, without_room)
        });
        image.broker(self.node_id).filter(|_| is_any).map(|broker| broker.broker_epoch)
    }

    async fn leave(&self, broker_epoch: BrokerEpoch, directories: Vec<DirectoryId>) {
        let command = Command::LeaveIsrs { node_id: self.node_id, broker_epoch, directories };
        let deadline = self.clock.monotonic().plus(PATIENCE);
        match self.controller.submit(command, Submitter::internal(deadline)).await {
            Ok(Reply::Done) => tracing::info!("others go on without the replicas on the full disk"),
            Err(ErrorCode::UnsupportedVersion) => {
                tracing::warn!(
                    "the active controller is of a release that cannot go on without the replicas on a full disk"
                );
                tokio::time::sleep(PATIENCE).await;
            }
            other => {
                tracing::warn!(?other, "the replicas on the full disk have not left the ISRs yet");
                tokio::time::sleep(PAUSE).await;
            }
        }
    }
}
