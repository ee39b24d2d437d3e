//! The replicas that are moving to another data directory of this node, each with its target.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use tokio::sync::Notify;

use ottla_types::{DirectoryId, TopicPartition};

/// The moves under way.
#[derive(Debug, Default)]
pub(super) struct MoveTargets {
    /// The target directory of each replica that moves.
    under_way: Mutex<BTreeMap<TopicPartition, DirectoryId>>,
    pub(super) changed: Notify,
    /// Held to begin, end or give up a move: one at a time.
    pub(super) turn: tokio::sync::Mutex<()>,
}

impl MoveTargets {
    pub(super) fn begin(&self, name: TopicPartition, to: DirectoryId) {
        self.under_way.lock().insert(name, to);
        self.changed.notify_one();
    }

    pub(super) fn forget(&self, name: &TopicPartition) {
        self.under_way.lock().remove(name);
    }

    pub(super) fn all(&self) -> Vec<(TopicPartition, DirectoryId)> {
        self.under_way.lock().iter().map(|(name, to)| (name.clone(), *to)).collect()
    }

    pub(super) fn is_under_way(&self, name: &TopicPartition, to: DirectoryId) -> bool {
        self.under_way.lock().get(name) == Some(&to)
    }
}
