//! Wakes the requests that wait for a partition to move: long polls for new records, producers for
//! the high watermark. They do not poll.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;

/// The event that a waiter waits for. A change of role wakes all waiters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Interest {
    /// Followers read to the log's end.
    LogEnd,
    /// Consumers read to the high watermark; acks=all waits for it.
    HighWatermark,
    /// DeleteRecords waits until every replica has dropped the records.
    LowWatermark,
}

/// One request that waits on several partitions, and knows each by a number.
#[derive(Debug, Default)]
pub(super) struct Waiter {
    woken: Notify,
    moved: Mutex<BTreeSet<usize>>,
}

impl Waiter {
    pub(super) fn wake(&self, index: usize) {
        self.moved.lock().insert(index);
        self.woken.notify_one();
    }

    /// Takes the numbers of the partitions that have moved.
    pub(super) fn take_moved(&self) -> Vec<usize> {
        std::mem::take(&mut *self.moved.lock()).into_iter().collect()
    }

    /// Waits until partitions have moved, and takes their numbers. The future may be dropped.
    pub(super) async fn moved(&self) -> Vec<usize> {
        loop {
            let moved = self.take_moved();
            if !moved.is_empty() {
                return moved;
            }
            self.woken.notified().await;
        }
    }
}

/// The waiters of one partition.
#[derive(Debug, Default)]
pub(super) struct Waiters {
    registered: Mutex<Registered>,
}

#[derive(Debug, Default)]
struct Registered {
    next_key: u64,
    waiters: BTreeMap<u64, (Interest, Arc<Waiter>, usize)>,
}

impl Waiters {
    /// Adds a waiter, which stays until [`Waiters::leave`].
    pub(super) fn enter(&self, interest: Interest, waiter: &Arc<Waiter>, index: usize) -> u64 {
        let mut registered = self.registered.lock();
        registered.next_key += 1;
        let key = registered.next_key;
        registered.waiters.insert(key, (interest, Arc::clone(waiter), index));
        key
    }

    pub(super) fn leave(&self, key: u64) {
        self.registered.lock().waiters.remove(&key);
    }

    /// Wakes the waiters for `interest`.
    pub(super) fn wake(&self, interest: Interest) {
        for (awaited, waiter, index) in self.registered.lock().waiters.values() {
            if *awaited == interest {
                waiter.wake(*index);
            }
        }
    }

    pub(super) fn wake_all(&self) {
        for (_, waiter, index) in self.registered.lock().waiters.values() {
            waiter.wake(*index);
        }
    }

    #[cfg(test)]
    pub(super) fn count(&self) -> usize {
        self.registered.lock().waiters.len()
    }
}
