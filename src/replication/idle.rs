//! The idle partitions of a fetch session: its reader has everything that they have. A fetch does not look
//! at them until they move, so thousands of them cost the busy ones nothing.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;

use super::partition::Partition;
use super::waiters::{Interest, Waiter, WaiterKey};

/// Watches the partitions of one session, each under a number that the session gave it.
#[derive(Debug)]
pub struct IdleWatch {
    is_for_replica: bool,
    waiter: Arc<Waiter>,
    /// Weak, since a session outlives its client, and must not keep a deleted partition.
    watched: Mutex<BTreeMap<usize, (Weak<Partition>, WaiterKey)>>,
}

impl IdleWatch {
    /// A replica is woken by new records, a consumer by committed ones.
    pub fn new(is_for_replica: bool) -> Self {
        Self { is_for_replica, waiter: Arc::default(), watched: Mutex::default() }
    }

    /// Watches a partition from now on. Returns true if it was watched before. Only then does a read that found nothing
    /// new prove anything: a partition that has moved since is among the moved ones.
    pub fn watch(&self, number: usize, partition: &Arc<Partition>) -> bool {
        let mut watched = self.watched.lock();
        if watched.get(&number).is_some_and(|(known, _)| known.as_ptr() == Arc::as_ptr(partition)) {
            return true;
        }
        let interest = if self.is_for_replica { Interest::LogEnd } else { Interest::HighWatermark };
        let key = partition.waiters().enter(interest, &self.waiter, number);
        if let Some((former, key)) = watched.insert(number, (Arc::downgrade(partition), key)) {
            leave(&former, key);
        }
        false
    }

    pub fn forget(&self, number: usize) {
        if let Some((partition, key)) = self.watched.lock().remove(&number) {
            leave(&partition, key);
        }
    }

    /// Takes the numbers of the partitions that have moved.
    pub fn take_moved(&self) -> Vec<usize> {
        self.waiter.take_moved()
    }

    /// Waits until partitions have moved, and takes their numbers. The future may be dropped.
    pub(super) async fn moved(&self) -> Vec<usize> {
        self.waiter.moved().await
    }

    #[cfg(feature = "testing")]
    pub fn note_moved(&self, number: usize) {
        Arc::clone(&self.waiter).wake(number);
    }
}

impl Drop for IdleWatch {
    fn drop(&mut self) {
        for (partition, key) in self.watched.get_mut().values() {
            leave(partition, *key);
        }
    }
}

fn leave(partition: &Weak<Partition>, key: WaiterKey) {
    if let Some(partition) = partition.upgrade() {
        partition.waiters().leave(key);
    }
}
