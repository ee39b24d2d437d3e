//! Limits the memory that many consumers and requests of one process take together.

use std::collections::VecDeque;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{Notify, Semaphore, oneshot};

/// A shorter wait is no pressure: most memory comes back by itself in that time.
const SHORT_WAIT: Duration = Duration::from_millis(50);

/// The pools that consumers share. A consumer waits for them in the order of the fields, and never
/// for a pool of which it keeps something. So consumers cannot wait for each other in a circle.
#[derive(Debug)]
pub struct ConsumerMemory {
    /// Fetch responses, from the request until their last record is dropped.
    pub fetched: Arc<Pool>,
    /// A long poll reserves memory while nothing arrives, so only some fetches may be one.
    pub long_polls: Semaphore,
    /// The turn to unpack. The size of a batch is known only afterwards, so one goes at a time.
    pub unpacking: Arc<Pool>,
    /// Unpacked batches.
    pub unpacked: Arc<Pool>,
    pub pressure: Arc<Pressure>,
}

/// Tells those who keep memory that others wait for it.
#[derive(Debug, Default)]
pub struct Pressure {
    waiting: AtomicUsize,
    raised: Notify,
}

impl Pressure {
    pub fn is_high(&self) -> bool {
        self.waiting.load(Ordering::SeqCst) > 0
    }

    /// Waits until somebody waits for memory.
    pub async fn high(&self) {
        loop {
            let raised = self.raised.notified();
            if self.is_high() {
                return;
            }
            raised.await;
        }
    }

    /// Keeps the pressure high while `waiting` is not ready, unless it is ready soon.
    pub async fn during<T>(&self, waiting: impl Future<Output = T>) -> T {
        struct Raised<'a>(&'a AtomicUsize);

        impl Drop for Raised<'_> {
            fn drop(&mut self) {
                self.0.fetch_sub(1, Ordering::SeqCst);
            }
        }

        let mut waiting = pin!(waiting);
        if let Ok(outcome) = tokio::time::timeout(SHORT_WAIT, &mut waiting).await {
            return outcome;
        }
        self.waiting.fetch_add(1, Ordering::SeqCst);
        let _raised = Raised(&self.waiting);
        self.raised.notify_waiters();
        waiting.await
    }
}

/// A number of bytes, or of turns. Work begins only while the pool is not full. So it is exceeded by
/// no more than the work that has begun, and nothing is too large for it.
#[derive(Debug)]
pub struct Pool {
    limit: usize,
    /// None for turns: who has one needs no reminder to give it back.
    pressure: Option<Arc<Pressure>>,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    used: usize,
    /// The oldest first. Empty unless the pool is full.
    waiting: VecDeque<(usize, oneshot::Sender<Reservation>)>,
    was_newest: bool,
}

impl State {
    /// Takes the newest and the oldest by turns. So a newcomer does not wait behind a whole crowd
    /// that reads nothing, and nobody waits for ever.
    fn next_waiting(&mut self) -> Option<(usize, oneshot::Sender<Reservation>)> {
        self.waiting.retain(|(_, waiter)| !waiter.is_closed());
        if self.waiting.is_empty() {
            return None;
        }
        self.was_newest = !self.was_newest;
        if self.was_newest { self.waiting.pop_back() } else { self.waiting.pop_front() }
    }
}

impl Pool {
    pub fn of_bytes(limit: usize, pressure: &Arc<Pressure>) -> Arc<Pool> {
        Arc::new(Pool { limit, pressure: Some(Arc::clone(pressure)), state: Mutex::default() })
    }

    pub fn of_turns(limit: usize) -> Arc<Pool> {
        Arc::new(Pool { limit, pressure: None, state: Mutex::default() })
    }

    pub fn used(&self) -> usize {
        self.state.lock().used
    }

    pub fn is_full(&self) -> bool {
        self.used() >= self.limit
    }

    /// Counts memory that is in use already, even if the pool is full.
    pub fn charge(self: &Arc<Self>, size: usize) -> Reservation {
        self.state.lock().used += size;
        Reservation { pool: Arc::clone(self), size }
    }

    /// Waits until the pool is not full, and reserves `size`.
    pub async fn reserve(self: &Arc<Self>, size: usize) -> Reservation {
        let granted = {
            let mut state = self.state.lock();
            if state.used < self.limit {
                state.used += size;
                return Reservation { pool: Arc::clone(self), size };
            }
            let (waiter, granted) = oneshot::channel();
            state.waiting.retain(|(_, waiter)| !waiter.is_closed());
            state.waiting.push_back((size, waiter));
            granted
        };
        let granted = match &self.pressure {
            Some(pressure) => pressure.during(granted).await,
            None => granted.await,
        };
        // The pool drops no waiter that still waits.
        granted.unwrap_or_else(|_| self.charge(size))
    }

    fn release(self: &Arc<Self>, size: usize) {
        let mut granted = Vec::new();
        let mut state = self.state.lock();
        state.used -= size;
        while state.used < self.limit
            && let Some((size, waiter)) = state.next_waiting()
        {
            state.used += size;
            granted.push((waiter, Reservation { pool: Arc::clone(self), size }));
        }
        drop(state);
        for (waiter, reservation) in granted {
            // If the waiter has just left, this releases the reservation. So the lock must be free.
            let _ = waiter.send(reservation);
        }
    }
}

/// A part of a pool, until it is dropped.
#[derive(Debug)]
pub struct Reservation {
    pool: Arc<Pool>,
    size: usize,
}

impl Reservation {
    /// Changes the size without waiting.
    pub fn resize(&mut self, size: usize) {
        match size.checked_sub(self.size) {
            Some(more) => self.pool.state.lock().used += more,
            None => self.pool.release(self.size - size),
        }
        self.size = size;
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.pool.release(self.size);
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use bytes::Bytes;
    use futures::{FutureExt, poll};

    use super::*;
    use ottla_types::guarded;

    #[tokio::test]
    async fn pool_serves_newest_and_oldest_waiter_alternately() {
        let pool = Pool::of_turns(1);
        let mut turn = pool.reserve(1).await;
        let mut waiting: Vec<_> = (0..5).map(|_| Some(Box::pin(pool.reserve(1)))).collect();
        for waiter in waiting.iter_mut().flatten() {
            assert!(poll!(waiter).is_pending());
        }
        waiting[3] = None;
        for next in [4, 0, 2, 1] {
            drop(turn);
            turn = waiting[next].take().unwrap().now_or_never().expect("it has the turn");
            assert_eq!(pool.used(), 1);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn memory_pressure_lasts_until_the_last_slice_is_dropped() {
        let pressure = Arc::default();
        let pool = Pool::of_bytes(10, &pressure);
        let slice = guarded(Bytes::from(vec![0; 99]), pool.reserve(99).await).slice(..1);
        let keeper = async {
            pressure.high().await;
            drop(slice);
        };
        let (mut reservation, ()) = tokio::join!(pool.reserve(5), keeper);
        assert!(!pressure.is_high());
        for size in [20, 3] {
            reservation.resize(size);
            assert_eq!(pool.used(), size);
        }
    }
}
