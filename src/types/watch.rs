//! A value that changes, and receivers that wait for changes. It is like tokio's `watch`, where
//! waiting tasks wake in random order. Here they wake in the order in which they began to wait, so
//! that a simulated cluster does the same for the same seed.

use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use parking_lot::{RecursiveRwLock, RecursiveRwLockReadGuard};
use tokio::sync::Notify;

/// Every sender is gone: the value will not change any more.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("nobody can change the value any more")]
pub struct Closed;

#[derive(Debug)]
struct Shared<T> {
    state: RecursiveRwLock<State<T>>,
    changed: Notify,
    senders: AtomicUsize,
}

#[derive(Debug)]
struct State<T> {
    value: T,
    version: u64,
    closed: bool,
}

/// Changes the value. Receivers learn when the last sender goes.
#[derive(Debug)]
pub struct Sender<T>(Arc<Shared<T>>);

/// Reads the value and waits for changes.
#[derive(Debug)]
pub struct Receiver<T> {
    shared: Arc<Shared<T>>,
    seen: u64,
}

/// A view of the value, which does not change while this is held. Not to be held across an await.
#[derive(Debug)]
pub struct Ref<'a, T>(RecursiveRwLockReadGuard<'a, State<T>>);

impl<T> Deref for Ref<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0.value
    }
}

/// Makes a value with one sender and one receiver, which has seen it.
pub fn channel<T>(value: T) -> (Sender<T>, Receiver<T>) {
    let sender = Sender::new(value);
    let receiver = sender.subscribe();
    (sender, receiver)
}

impl<T> Sender<T> {
    /// Makes a value that nobody watches yet.
    pub fn new(value: T) -> Self {
        let state = RecursiveRwLock::new(State { value, version: 0, closed: false });
        Self(Arc::new(Shared { state, changed: Notify::new(), senders: AtomicUsize::new(1) }))
    }

    /// Replaces the value, and returns the old one.
    pub fn send_replace(&self, value: T) -> T {
        let mut before = value;
        self.send_modify(|current| std::mem::swap(current, &mut before));
        before
    }

    pub fn send_modify(&self, modify: impl FnOnce(&mut T)) {
        self.send_if_modified(|value| {
            modify(value);
            true
        });
    }

    /// Changes the value in place, and wakes the receivers if `modify` returns true.
    pub fn send_if_modified(&self, modify: impl FnOnce(&mut T) -> bool) -> bool {
        {
            let mut state = self.0.state.write();
            if !modify(&mut state.value) {
                return false;
            }
            state.version += 1;
        }
        self.0.changed.notify_waiters();
        true
    }

    pub fn borrow(&self) -> Ref<'_, T> {
        Ref(self.0.state.read())
    }

    /// Makes a receiver that has seen the present value.
    pub fn subscribe(&self) -> Receiver<T> {
        let seen = self.0.state.read().version;
        Receiver { shared: Arc::clone(&self.0), seen }
    }
}

impl<T> Clone for Sender<T> {
    fn clone(&self) -> Self {
        self.0.senders.fetch_add(1, Ordering::Relaxed);
        Self(Arc::clone(&self.0))
    }
}

impl<T> Drop for Sender<T> {
    fn drop(&mut self) {
        if self.0.senders.fetch_sub(1, Ordering::AcqRel) == 1 {
            self.0.state.write().closed = true;
            self.0.changed.notify_waiters();
        }
    }
}

impl<T> Clone for Receiver<T> {
    fn clone(&self) -> Self {
        Self { shared: Arc::clone(&self.shared), seen: self.seen }
    }
}

impl<T> Receiver<T> {
    /// Returns the value without marking it as seen.
    pub fn borrow(&self) -> Ref<'_, T> {
        Ref(self.shared.state.read())
    }

    /// Returns the value and marks it as seen.
    pub fn borrow_and_update(&mut self) -> Ref<'_, T> {
        let state = self.shared.state.read();
        self.seen = state.version;
        Ref(state)
    }

    /// True if there is a value that was not seen.
    ///
    /// # Errors
    /// Every sender is gone, even if the last value was not seen.
    pub fn has_changed(&self) -> Result<bool, Closed> {
        let state = self.shared.state.read();
        if state.closed { Err(Closed) } else { Ok(state.version != self.seen) }
    }

    /// Waits until there is a value that was not seen, and marks it as seen. The future may be
    /// dropped and made again.
    ///
    /// # Errors
    /// The last value was seen and every sender is gone.
    pub async fn changed(&mut self) -> Result<(), Closed> {
        loop {
            // Registered before the value is read, so that no change falls between.
            let changed = self.shared.changed.notified();
            {
                let state = self.shared.state.read();
                if state.version != self.seen {
                    self.seen = state.version;
                    return Ok(());
                }
                if state.closed {
                    return Err(Closed);
                }
            }
            changed.await;
            #[cfg(any(test, feature = "testing"))]
            late::pause();
        }
    }

    /// Waits until the value is as wanted, which it may be already, and marks it as seen. The
    /// future may be dropped and made again.
    ///
    /// # Errors
    /// The value is not as wanted and every sender is gone.
    pub async fn wait_for(
        &mut self,
        mut is_wanted: impl FnMut(&T) -> bool,
    ) -> Result<Ref<'_, T>, Closed> {
        loop {
            let changed = self.shared.changed.notified();
            {
                let state = self.shared.state.read();
                self.seen = state.version;
                if is_wanted(&state.value) {
                    return Ok(Ref(state));
                }
                if state.closed {
                    return Err(Closed);
                }
            }
            changed.await;
            #[cfg(any(test, feature = "testing"))]
            late::pause();
        }
    }
}

/// Makes tasks late, to find tests that pass only when all tasks are quick. With `OTTLA_LATE_MS=100`, half
/// of those that wait for a value learn of its change up to 100 ms later.
#[cfg(any(test, feature = "testing"))]
mod late {
    use std::sync::LazyLock;
    use std::time::Duration;

    #[allow(clippy::panic)]
    static LONGEST_MS: LazyLock<Option<u64>> = LazyLock::new(|| {
        let text = std::env::var_os("OTTLA_LATE_MS")?;
        let longest_ms = text.to_str().and_then(|text| text.parse().ok());
        let refused = || panic!("OTTLA_LATE_MS is {text:?}; it takes a number of milliseconds");
        Some(longest_ms.unwrap_or_else(refused))
    });

    /// Holds up the thread for a moment, if that is asked for. Tests whose time stands still do not notice.
    pub fn pause() {
        if let Some(longest_ms) = *LONGEST_MS
            && rand::random::<bool>()
        {
            std::thread::sleep(Duration::from_millis(rand::random::<u64>() % longest_ms.max(1)));
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use std::time::Duration;

    use parking_lot::Mutex;

    use super::*;

    #[tokio::test]
    async fn receivers_wake_in_the_order_in_which_they_waited() {
        let (sender, receiver) = channel(0);
        let woken = Arc::new(Mutex::new(Vec::new()));
        let mut tasks = tokio::task::JoinSet::new();
        for waiter in 0..40 {
            let (mut receiver, woken) = (receiver.clone(), Arc::clone(&woken));
            tasks.spawn(async move {
                receiver.changed().await.unwrap();
                woken.lock().push(waiter);
            });
        }
        tokio::task::yield_now().await;
        sender.send_replace(1);
        while tasks.join_next().await.is_some() {}
        assert_eq!(*woken.lock(), (0..40).collect::<Vec<_>>());
    }

    #[tokio::test]
    async fn each_receiver_sees_a_change_once() {
        let (sender, mut one) = channel('a');
        let mut other = one.clone();
        assert_eq!(sender.send_replace('b'), 'a');
        one.changed().await.unwrap();
        assert_eq!(*one.borrow(), 'b');
        assert!(tokio::time::timeout(Duration::from_millis(1), one.changed()).await.is_err());
        assert_eq!(*other.borrow(), 'b', "looking is not seeing");
        other.changed().await.unwrap();
        assert!(!sender.send_if_modified(|_| false));
        sender.send_modify(|value| *value = 'c');
        assert_eq!(*one.borrow_and_update(), 'c');
        assert!(tokio::time::timeout(Duration::from_millis(1), one.changed()).await.is_err());
    }

    #[tokio::test]
    async fn the_last_value_outlives_the_last_sender() {
        let (sender, mut receiver) = channel(1);
        let second = sender.clone();
        drop(sender);
        second.send_replace(2);
        drop(second);
        assert_eq!(receiver.changed().await, Ok(()));
        assert_eq!(*receiver.wait_for(|value| *value == 2).await.unwrap(), 2);
        assert_eq!(receiver.changed().await, Err(Closed));
        assert!(receiver.wait_for(|value| *value == 3).await.is_err());
    }

    #[tokio::test]
    async fn wait_for_returns_once_the_value_matches() {
        let (sender, receiver) = channel(0);
        let mut waiting = receiver.clone();
        let waiting = tokio::spawn(async move { waiting.wait_for(|v| *v > 1).await.map(|v| *v) });
        for value in 1..=3 {
            tokio::task::yield_now().await;
            sender.send_replace(value);
        }
        assert!(waiting.await.unwrap().unwrap() > 1);
    }
}
