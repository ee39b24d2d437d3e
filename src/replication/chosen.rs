//! The data directories that administrators chose for replicas that are still to come (KIP-113). A
//! restart forgets them.

use std::collections::BTreeMap;

use parking_lot::Mutex;

use ottla_types::{DirectoryId, TopicPartition};

/// The most choices kept: a client may name partitions that never come.
const MOST: usize = 100_000;

/// The chosen directory of each such replica.
#[derive(Debug, Default)]
pub(super) struct ChosenDirectories(Mutex<BTreeMap<TopicPartition, DirectoryId>>);

impl ChosenDirectories {
    /// Remembers a choice, unless there are too many.
    pub(super) fn remember(&self, name: &TopicPartition, directory: DirectoryId) {
        let mut chosen = self.0.lock();
        if chosen.len() < MOST || chosen.contains_key(name) {
            chosen.insert(name.clone(), directory);
        } else {
            tracing::warn!(partition = %name, "{MOST} directories are chosen for replicas that have not come; this choice is dropped");
        }
    }

    /// The directory chosen for a replica.
    pub(super) fn of(&self, name: &TopicPartition) -> Option<DirectoryId> {
        self.0.lock().get(name).copied()
    }

    /// Drops the choice, once the replica has come.
    pub(super) fn forget(&self, name: &TopicPartition) {
        self.0.lock().remove(name);
    }
}
