//! Followers whose leader has their next records only in remote storage. They wait here until the broker has found out
//! where their logs begin anew: the replicas do not know the store.

use std::sync::Arc;

use tokio::sync::{Mutex, mpsc, oneshot};

use super::partition::Partition;
use ottla_log::RemoteStart;
use ottla_types::{LeaderEpoch, NodeId, Offset};

/// A follower that waits for its new start. If this is dropped, it asks its leader again after a pause.
#[derive(Debug)]
pub struct Restore {
    pub partition: Arc<Partition>,
    pub leader: NodeId,
    pub leader_epoch: LeaderEpoch,
    /// Set if the follower truncates to this offset among its own remote records, and needs the producers there.
    pub truncation: Option<Offset>,
    found: oneshot::Sender<RemoteStart>,
}

impl Restore {
    /// Has the log begin at what `find` returns. `find` is given up once the follower has another leader epoch.
    pub async fn begin_at(mut self, find: impl Future<Output = Option<RemoteStart>>) {
        let start = tokio::select! {
            biased;
            () = self.found.closed() => None,
            start = find => start,
        };
        if let Some(start) = start {
            // The follower may have stopped waiting just now.
            _ = self.found.send(start);
        }
    }
}

/// The queue of a node's restores.
pub(super) struct Restores {
    sender: mpsc::Sender<Restore>,
    receiver: Mutex<mpsc::Receiver<Restore>>,
}

impl Restores {
    pub(super) fn new() -> Self {
        // The others wait in their fetchers, in the order in which they came.
        let (sender, receiver) = mpsc::channel(1);
        Self { sender, receiver: Mutex::new(receiver) }
    }

    /// Waits for the start of a follower's log; none if none was found, or if it is no longer wanted.
    pub(super) async fn find_start(
        &self,
        partition: &Arc<Partition>,
        leader: NodeId,
        leader_epoch: LeaderEpoch,
        truncation: Option<Offset>,
    ) -> Option<RemoteStart> {
        let (found, start) = oneshot::channel();
        let restore =
            Restore { partition: Arc::clone(partition), leader, leader_epoch, truncation, found };
        let finding = async {
            self.sender.send(restore).await.ok()?;
            start.await.ok()
        };
        tokio::select! {
            biased;
            () = partition.until_restore_is_obsolete(leader_epoch) => None,
            start = finding => start,
        }
    }

    pub(super) async fn next(&self) -> Option<Restore> {
        self.receiver.lock().await.recv().await
    }
}
