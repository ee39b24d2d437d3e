//! Replicas of this node that lie in another data directory than the metadata says.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use tokio::sync::Notify;

use super::options::PlacedReplica;
use ottla_metadata::LocalReplica;
use ottla_types::{DirectoryId, NodeId, TopicPartition};

/// The replicas whose directories the controller does not know yet.
#[derive(Debug, Default)]
pub(super) struct Misplaced {
    replicas: Mutex<BTreeMap<TopicPartition, PlacedReplica>>,
    changed: Notify,
}

impl Misplaced {
    /// Notes `replica` if the metadata names another directory than `lies_in`, its real one.
    /// `lies_in` is none if the replica is not hosted now.
    pub(super) fn note(&self, node: NodeId, replica: &LocalReplica, lies_in: Option<DirectoryId>) {
        let name = &replica.topic_partition;
        let recorded = replica.partition.directory_of(node).unwrap_or_default();
        let known = self.replicas.lock().get(name).map(|known| known.directory);
        match lies_in.or(known) {
            Some(directory) if directory != recorded => {
                let (topic_id, partition) = (replica.topic_id, name.partition);
                self.put(name.clone(), PlacedReplica { topic_id, partition, directory });
            }
            Some(_) | None => self.forget(name),
        }
    }

    /// Notes the directory in which the replica lies now.
    pub(super) fn put(&self, name: TopicPartition, replica: PlacedReplica) {
        let before = self.replicas.lock().insert(name, replica);
        if before != Some(replica) {
            self.changed.notify_one();
        }
    }

    /// Drops a replica that lies where the metadata says, or is gone.
    pub(super) fn forget(&self, name: &TopicPartition) {
        self.replicas.lock().remove(name);
    }

    pub(super) fn all(&self) -> Vec<PlacedReplica> {
        self.replicas.lock().values().copied().collect()
    }

    /// Returns once a replica was added since the last call.
    pub(super) async fn changed(&self) {
        self.changed.notified().await;
    }
}
