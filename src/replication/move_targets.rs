//! The replicas that are moving to another data directory of this node, each with its target.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use tokio::sync::{MutexGuard, Notify};

use ottla_types::{DirectoryId, TopicPartition};

/// The moves under way.
#[derive(Debug, Default)]
pub(super) struct MoveTargets {
    /// The target directory of each replica that moves.
    under_way: Mutex<BTreeMap<TopicPartition, DirectoryId>>,
    pub(super) changed: Notify,
    turn: tokio::sync::Mutex<()>,
    /// The replica for which the turn was taken last.
    in_turn: Mutex<Option<TopicPartition>>,
}

impl MoveTargets {
    /// The turn to begin, end or give up a move: one at a time.
    pub(super) async fn turn_for(&self, name: &TopicPartition) -> MutexGuard<'_, ()> {
        let turn = self.turn.lock().await;
        *self.in_turn.lock() = Some(name.clone());
        turn
    }

    /// Waits until a move of this replica has begun or ended, if it is just doing so.
    pub(super) async fn until_turn_is_over(&self, name: &TopicPartition) {
        if self.in_turn.lock().as_ref() == Some(name) {
            drop(self.turn.lock().await);
        }
    }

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
