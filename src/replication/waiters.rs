//! Wakes the requests that wait for a partition to move: long polls for new records, producers for
//! the high watermark. They do not poll.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use smallvec::SmallVec;
use tokio::sync::Notify;

use ottla_types::Offset;

/// The event that a waiter waits for. A change of role wakes all waiters. They are sorted in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Interest {
    /// Followers read to the log's end.
    LogEnd,
    /// DeleteRecords waits until every replica has dropped the records.
    LowWatermark,
    /// Consumers read to the high watermark.
    HighWatermark,
    /// acks=all waits until the high watermark has reached this offset.
    Committed(Offset),
}

/// One request that waits on several partitions, and knows each by a number.
#[derive(Debug, Default)]
pub(super) struct Waiter {
    woken: Notify,
    /// Sorted, and each once.
    moved: Mutex<Vec<usize>>,
}

thread_local! {
    /// The waiters to wake at the end of the poll of [`waking_together`] that this thread is in.
    static DEFERRED: RefCell<Option<SmallVec<[Arc<Waiter>; 16]>>> = const { RefCell::new(None) };
}

/// Runs a request that moves many partitions. Their waiters are woken when it ends or has to wait. One that is woken for
/// the first partition would answer with that alone, and the others would cost another round trip.
pub fn waking_together<F: Future>(mut request: Pin<&mut F>) -> impl Future<Output = F::Output> {
    std::future::poll_fn(move |context| {
        let _deferring = Deferring::begin();
        request.as_mut().poll(context)
    })
}

/// Wakes when it is dropped, so also after a panic.
struct Deferring;

impl Deferring {
    fn begin() -> Deferring {
        DEFERRED.with_borrow_mut(|deferred| _ = deferred.get_or_insert_default());
        Deferring
    }
}

impl Drop for Deferring {
    fn drop(&mut self) {
        for waiter in DEFERRED.take().into_iter().flatten() {
            waiter.woken.notify_one();
        }
    }
}

impl Waiter {
    pub(super) fn wake(self: Arc<Self>, index: usize) {
        {
            let mut moved = self.moved.lock();
            if let Err(at) = moved.binary_search(&index) {
                moved.insert(at, index);
            }
        }
        DEFERRED.with_borrow_mut(|deferred| match deferred {
            Some(deferred) if deferred.iter().rev().take(8).any(|it| Arc::ptr_eq(it, &self)) => {}
            Some(deferred) => deferred.push(self),
            None => self.woken.notify_one(),
        });
    }

    /// Takes the numbers of the partitions that have moved.
    pub(super) fn take_moved(&self) -> Vec<usize> {
        std::mem::take(&mut *self.moved.lock())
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

/// A waiter's entry in a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct WaiterKey(Interest, u64);

/// The waiters of one partition.
#[derive(Debug, Default)]
pub(super) struct Waiters {
    registered: Mutex<Registered>,
    /// The wakes for [`Interest::LogEnd`], and those for the others. They are counted under the lock.
    wakes: [AtomicU64; 2],
}

#[derive(Debug, Default)]
struct Registered {
    entries: u64,
    waiters: BTreeMap<WaiterKey, (Arc<Waiter>, usize)>,
}

impl Waiters {
    /// Adds a waiter, which stays until [`Waiters::leave`].
    pub(super) fn enter(
        &self,
        interest: Interest,
        waiter: &Arc<Waiter>,
        index: usize,
    ) -> WaiterKey {
        let mut registered = self.registered.lock();
        registered.entries += 1;
        let key = WaiterKey(interest, registered.entries);
        registered.waiters.insert(key, (Arc::clone(waiter), index));
        key
    }

    pub(super) fn leave(&self, key: WaiterKey) {
        self.registered.lock().waiters.remove(&key);
    }

    /// A number that changes with each wake for `interest`. If it is the same before a read and after
    /// [`Waiters::enter`], the waiter has missed nothing.
    pub(super) fn wakes(&self, interest: Interest) -> u64 {
        self.counter(interest).load(Ordering::Acquire)
    }

    fn counter(&self, interest: Interest) -> &AtomicU64 {
        &self.wakes[usize::from(interest != Interest::LogEnd)]
    }

    /// Wakes the waiters for `interest`.
    pub(super) fn wake(&self, interest: Interest) {
        self.wake_between(interest, interest);
    }

    /// Wakes consumers, and the producers whose records are committed now.
    pub(super) fn wake_committed(&self, high_watermark: Offset) {
        self.wake_between(Interest::HighWatermark, Interest::Committed(high_watermark));
    }

    pub(super) fn wake_all(&self) {
        self.wake_between(Interest::LogEnd, Interest::Committed(Offset(i64::MAX)));
    }

    fn wake_between(&self, first: Interest, last: Interest) {
        let registered = self.registered.lock();
        for interest in [first, last] {
            self.counter(interest).fetch_add(1, Ordering::AcqRel);
        }
        let keys = WaiterKey(first, 0)..=WaiterKey(last, u64::MAX);
        let woken: SmallVec<[(Arc<Waiter>, usize); 4]> =
            registered.waiters.range(keys).map(|(_, entry)| entry.clone()).collect();
        // A woken task may take this thread's core at once, and then needs the lock to leave.
        drop(registered);
        for (waiter, index) in woken {
            waiter.wake(index);
        }
    }

    #[cfg(test)]
    pub(super) fn count(&self) -> usize {
        self.registered.lock().waiters.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const INTERESTS: [Interest; 5] = [
        Interest::LogEnd,
        Interest::LowWatermark,
        Interest::HighWatermark,
        Interest::Committed(Offset(5)),
        Interest::Committed(Offset(6)),
    ];

    #[test]
    fn wake_reaches_only_its_waiters_and_changes_their_count() {
        let (waiters, waiter) = (Waiters::default(), Arc::default());
        for (index, interest) in INTERESTS.into_iter().enumerate() {
            waiters.enter(interest, &waiter, index);
        }
        let woken_by = |wake: &dyn Fn()| {
            let before = INTERESTS.map(|interest| waiters.wakes(interest));
            wake();
            let woken = waiter.take_moved();
            assert!(woken.iter().all(|&index| waiters.wakes(INTERESTS[index]) != before[index]));
            woken
        };
        assert_eq!(woken_by(&|| waiters.wake(Interest::LogEnd)), [0]);
        assert_eq!(woken_by(&|| waiters.wake(Interest::LowWatermark)), [1]);
        assert_eq!(woken_by(&|| waiters.wake_committed(Offset(4))), [2]);
        assert_eq!(woken_by(&|| waiters.wake_committed(Offset(5))), [2, 3]);
        assert_eq!(woken_by(&|| waiters.wake_all()), [0, 1, 2, 3, 4]);
    }

    #[tokio::test]
    async fn request_wakes_its_waiters_when_it_has_to_wait() {
        let waiter = Arc::new(Waiter::default());
        let is_woken = || futures::FutureExt::now_or_never(waiter.woken.notified()).is_some();
        let request = std::pin::pin!(async {
            for index in [2, 1] {
                Arc::clone(&waiter).wake(index);
                assert!(!is_woken());
            }
            std::future::pending::<()>().await;
        });
        assert!(futures::poll!(waking_together(request)).is_pending());
        assert!(is_woken());
        assert_eq!(waiter.take_moved(), [1, 2]);
        Arc::clone(&waiter).wake(3);
        assert!(is_woken(), "nothing is deferred outside of a request");
    }

    /// A follower's fetch raises the high watermark itself, and would have to read twice.
    #[test]
    fn high_watermark_does_not_count_as_wake_for_followers() {
        let waiters = Waiters::default();
        let before = waiters.wakes(Interest::LogEnd);
        waiters.wake_committed(Offset(1));
        assert_eq!(waiters.wakes(Interest::LogEnd), before);
    }
}
