//! The memory for a node's large responses that are not sent yet (`ottla.queued.max.response.bytes`).
//!
//! A response has a share of it until its client has read it. If another response finds no room,
//! the connections of clients that read too slowly are closed. While there is room, a client may
//! take as long as it likes.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::admission::{Admission, Eviction};
use ottla_types::{Clock, Monotonic};

/// A client may read nothing for this long.
const MAX_PAUSE: Duration = Duration::from_secs(2);

/// And it has to read this much on average: else a few clients could keep the budget for hours.
const MIN_BYTES_PER_SECOND: f64 = (256 << 10) as f64;

/// For so long a response that is still being built does not count against its client.
const BUILDING: Duration = Duration::from_secs(60);

/// The budget of one node.
#[derive(Debug)]
pub struct ResponseBudget {
    limit_bytes: usize,
    admission: Arc<Admission>,
    clock: Arc<dyn Clock>,
    usage: Mutex<Usage>,
    /// Responses get room in the order in which they came, so that the largest do not starve.
    queue: tokio::sync::Mutex<()>,
    freed: Notify,
    next_share_id: AtomicU64,
}

#[derive(Debug, Default)]
struct Usage {
    responses: BTreeMap<u64, Unsent>,
    bytes: usize,
    closed_connections: u64,
}

/// A response that counts towards the budget.
#[derive(Debug)]
struct Unsent {
    connection_id: u64,
    bytes: usize,
    /// From then on its client is too slow. Reading moves it.
    deadline: Monotonic,
}

impl ResponseBudget {
    pub(super) fn new(admission: Arc<Admission>, clock: Arc<dyn Clock>) -> Arc<Self> {
        Arc::new(Self {
            limit_bytes: admission.limits().queued_max_response_bytes,
            admission,
            clock,
            usage: Mutex::default(),
            queue: tokio::sync::Mutex::default(),
            freed: Notify::new(),
            next_share_id: AtomicU64::new(0),
        })
    }

    /// Returns an empty share, for a response on that connection.
    pub fn share(self: &Arc<Self>, connection_id: u64) -> Arc<Share> {
        let id = self.next_share_id.fetch_add(1, Ordering::Relaxed);
        Arc::new(Share { budget: Arc::clone(self), id, connection_id, bytes: AtomicUsize::new(0) })
    }

    /// Takes `bytes` if they fit now, for a response that can also do without them. It closes no connection.
    pub fn try_share(self: &Arc<Self>, connection_id: u64, bytes: usize) -> Option<Arc<Share>> {
        let share = self.share(connection_id);
        // Responses that wait have no other way.
        let _first = self.queue.try_lock().ok()?;
        (self.used_bytes().saturating_add(bytes) <= self.limit_bytes).then(|| {
            share.count(bytes, BUILDING);
            share
        })
    }

    /// The memory that the unsent responses take.
    pub fn used_bytes(&self) -> usize {
        self.usage.lock().bytes
    }

    /// The number of connections that were closed to make room, since the start.
    pub fn closed_connections(&self) -> u64 {
        self.usage.lock().closed_connections
    }

    /// Closes the connections of slow clients until `bytes` more fit. If that is not enough, returns
    /// the time until the next client may be too slow. A response that is alone always fits.
    fn make_room(&self, bytes: usize) -> Result<(), Duration> {
        let now = self.clock.monotonic();
        let mut usage = self.usage.lock();
        while usage.bytes.saturating_add(bytes) > self.limit_bytes {
            let slowest = usage.responses.iter().min_by_key(|(_, unsent)| unsent.deadline);
            let Some((&id, &Unsent { connection_id, deadline, .. })) = slowest else { break };
            if deadline > now {
                return Err(deadline.since(now));
            }
            usage.remove(id);
            if self.admission.evict(connection_id, Eviction::SlowReader) {
                usage.closed_connections += 1;
            }
        }
        Ok(())
    }
}

impl Usage {
    fn remove(&mut self, id: u64) {
        self.bytes -= self.responses.remove(&id).map_or(0, |unsent| unsent.bytes);
    }
}

/// The memory of one response. It counts from its admission until it is dropped.
#[derive(Debug)]
pub struct Share {
    budget: Arc<ResponseBudget>,
    id: u64,
    connection_id: u64,
    /// What was stored before the admission.
    bytes: AtomicUsize,
}

impl Share {
    /// Waits for room in the budget, and takes it. An empty share never waits.
    pub async fn admit(&self) {
        let (budget, bytes) = (&self.budget, self.bytes.load(Ordering::Relaxed));
        if bytes == 0 {
            return;
        }
        let _first = budget.queue.lock().await;
        loop {
            let mut freed = pin!(budget.freed.notified());
            freed.as_mut().enable();
            match budget.make_room(bytes) {
                Ok(()) => return self.count(bytes, MAX_PAUSE),
                Err(wait) => drop(tokio::time::timeout(wait, freed).await),
            }
        }
    }

    /// Takes room even if that exceeds the budget: for responses that must not wait.
    pub fn admit_now(&self) {
        let bytes = self.bytes.load(Ordering::Relaxed);
        let _ = self.budget.make_room(bytes);
        self.count(bytes, MAX_PAUSE);
    }

    fn count(&self, bytes: usize, pause: Duration) {
        let deadline = self.budget.clock.monotonic().plus(pause);
        let unsent = Unsent { connection_id: self.connection_id, bytes, deadline };
        let mut usage = self.budget.usage.lock();
        usage.bytes += bytes;
        usage.responses.insert(self.id, unsent);
    }

    /// Gives back what the response has not needed, now that it is built. Its client's time to read begins.
    pub fn shrink_by(&self, bytes: usize) {
        self.note_sent(0, bytes);
    }

    /// Notes that the response takes more memory.
    pub(super) fn note_stored(&self, bytes: usize) {
        self.bytes.fetch_add(bytes, Ordering::Relaxed);
    }

    /// Notes that the client is ready for `sent_bytes` more, which frees `stored_bytes`.
    pub(super) fn note_sent(&self, sent_bytes: usize, stored_bytes: usize) {
        let latest = self.budget.clock.monotonic().plus(MAX_PAUSE);
        let earned = Duration::from_secs_f64(sent_bytes as f64 / MIN_BYTES_PER_SECOND);
        let mut usage = self.budget.usage.lock();
        let Some(unsent) = usage.responses.get_mut(&self.id) else { return };
        let freed_bytes = stored_bytes.min(unsent.bytes);
        unsent.deadline = unsent.deadline.plus(earned).min(latest);
        unsent.bytes -= freed_bytes;
        usage.bytes -= freed_bytes;
        drop(usage);
        self.budget.freed.notify_waiters();
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.budget.usage.lock().remove(self.id);
        self.budget.freed.notify_waiters();
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use futures::FutureExt;

    use super::*;
    use crate::admission::{Class, ConnectionSlot, ServerLimits};
    use ottla_types::TimestampMs;
    use ottla_types::clock::ManualClock;

    fn budget_of(queued_max_response_bytes: usize) -> (Arc<ResponseBudget>, Arc<ManualClock>) {
        let clock = Arc::new(ManualClock::at(TimestampMs(0)));
        let limits = ServerLimits { queued_max_response_bytes, ..ServerLimits::default() };
        (ResponseBudget::new(Admission::new(limits, clock.clone()), clock.clone()), clock)
    }

    async fn response(budget: &Arc<ResponseBudget>, bytes: usize) -> (Arc<Share>, ConnectionSlot) {
        let slot = budget.admission.admit([127, 0, 0, 1].into(), Class::Limited).await.unwrap();
        let share = budget.share(slot.connection_id);
        share.note_stored(bytes);
        (share, slot)
    }

    #[tokio::test]
    async fn optional_share_takes_only_free_room_and_closes_nothing() {
        let (budget, clock) = budget_of(100);
        let first = budget.try_share(1, 60).unwrap();
        clock.advance(10 * MAX_PAUSE);
        assert!(budget.try_share(2, 60).is_none());
        first.shrink_by(20);
        let second = budget.try_share(2, 60).unwrap();
        assert_eq!(budget.used_bytes(), 100);
        drop((first, second));
        assert_eq!(budget.used_bytes(), 0);
    }

    #[tokio::test]
    async fn response_waits_for_budget_unless_alone_empty_or_urgent() {
        let (budget, _) = budget_of(100);
        let (first, _slot) = response(&budget, 500).await;
        assert!(first.admit().now_or_never().is_some());
        let (second, _slot) = response(&budget, 60).await;
        let mut waiting = pin!(second.admit());
        assert!(waiting.as_mut().now_or_never().is_none());
        assert!(response(&budget, 0).await.0.admit().now_or_never().is_some());
        let (urgent, _slot) = response(&budget, 10).await;
        urgent.admit_now();
        first.note_sent(1, 470);
        assert!(waiting.now_or_never().is_some());
        assert_eq!(budget.used_bytes(), 100);
        drop((first, urgent));
        assert_eq!((budget.used_bytes(), budget.closed_connections()), (60, 0));
    }

    #[tokio::test]
    async fn budget_evicts_only_slow_readers_and_only_for_another_response() {
        for (bytes_per_second, next_bytes, is_closed) in
            [(0, 40, false), (0, 41, true), (64 << 10, 41, true), (256 << 10, 41, false)]
        {
            let (budget, clock) = budget_of(100);
            let (first, mut slot) = response(&budget, 60).await;
            first.admit().await;
            for _ in 0..10 {
                clock.advance(Duration::from_secs(1));
                first.note_sent(bytes_per_second, 0);
            }
            let _ = response(&budget, next_bytes).await.0.admit().now_or_never();
            let expected = is_closed.then_some(Eviction::SlowReader);
            assert_eq!(slot.evicted().now_or_never(), expected, "{bytes_per_second} {next_bytes}");
        }
    }
}
