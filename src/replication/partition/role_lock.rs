//! The lock of a replica's role. An append takes it a second time, and a new leader must not wait for a pause between
//! appends. parking_lot's locks allow either the one or the other.

use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::{Mutex, RecursiveRwLock, RecursiveRwLockReadGuard, RecursiveRwLockWriteGuard};

pub(super) struct RoleLock<T> {
    value: RecursiveRwLock<T>,
    /// Held by a writer while it waits.
    gate: Mutex<()>,
    is_gate_held: AtomicBool,
}

impl<T> RoleLock<T> {
    pub(super) fn new(value: T) -> Self {
        Self {
            value: RecursiveRwLock::new(value),
            gate: Mutex::new(()),
            is_gate_held: AtomicBool::new(false),
        }
    }

    /// Lets a waiting writer go first.
    pub(super) fn read(&self) -> RecursiveRwLockReadGuard<'_, T> {
        if self.is_gate_held.load(Ordering::Relaxed) {
            drop(self.gate.lock());
        }
        self.value.read()
    }

    /// For a thread that may be reading already.
    pub(super) fn read_recursive(&self) -> RecursiveRwLockReadGuard<'_, T> {
        self.value.read()
    }

    pub(super) fn write(&self) -> RecursiveRwLockWriteGuard<'_, T> {
        let _gate = self.gate.lock();
        self.is_gate_held.store(true, Ordering::Relaxed);
        let value = self.value.write();
        self.is_gate_held.store(false, Ordering::Relaxed);
        value
    }
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use super::*;

    #[test]
    fn waiting_writer_goes_before_new_readers_but_not_before_a_recursive_one() {
        let (lock, began) = (RoleLock::new("follower"), Instant::now());
        std::thread::scope(|threads| {
            let first = lock.read();
            threads.spawn(|| *lock.write() = "leader");
            while !lock.is_gate_held.load(Ordering::Relaxed) {
                assert!(began.elapsed() < Duration::from_secs(20), "the writer does not wait");
                std::thread::yield_now();
            }
            threads.spawn(|| assert_eq!(*lock.read(), "leader"));
            assert_eq!((*first, *lock.read_recursive()), ("follower", "follower"));
        });
    }
}
