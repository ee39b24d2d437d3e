//! Caches brokers' responses for a moment, so that all windows of all users share one request.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Mutex;

use ottla_types::{Clock, Monotonic};

/// The time for which a response is reused.
const FRESH: Duration = Duration::from_millis(2_500);

/// A response, and its time.
type Cached<T> = (Monotonic, Arc<T>);

/// The last response to one request.
pub(super) struct Recent<T>(Arc<Mutex<Option<Cached<T>>>>);

impl<T> Default for Recent<T> {
    fn default() -> Self {
        Recent(Arc::default())
    }
}

impl<T: Default + Send + Sync + 'static> Recent<T> {
    /// Returns the last response, or a new one from `fetch` if it is too old.
    pub async fn get(
        &self,
        clock: &Arc<dyn Clock>,
        fetch: impl Future<Output = T> + Send + 'static,
    ) -> Arc<T> {
        let (last, clock) = (Arc::clone(&self.0), Arc::clone(clock));
        // A task of its own, because the caller may stop half-way and keep the lock: the stream of a client that
        // reads nothing does.
        let task = tokio::spawn(async move {
            let mut cached = last.lock().await;
            if let Some((at, response)) = &*cached
                && clock.monotonic().since(*at) < FRESH
            {
                return Arc::clone(response);
            }
            let response = Arc::new(fetch.await);
            *cached = Some((clock.monotonic(), Arc::clone(&response)));
            response
        });
        task.await.unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use futures::poll;
    use tokio::sync::oneshot;

    use super::*;
    use ottla_types::TimestampMs;
    use ottla_types::clock::ManualClock;

    #[tokio::test]
    async fn cached_response_is_reused_until_it_expires() {
        let manual = Arc::new(ManualClock::at(TimestampMs(0)));
        let clock: Arc<dyn Clock> = Arc::clone(&manual) as _;
        let recent = Recent::default();
        for (after_ms, fetched, expected) in [(0, 1, 1), (2_000, 2, 1), (600, 3, 3), (10, 4, 3)] {
            manual.advance(Duration::from_millis(after_ms));
            assert_eq!(*recent.get(&clock, async move { fetched }).await, expected, "{fetched}");
        }
    }

    #[tokio::test]
    async fn stalled_caller_does_not_block_the_cache() {
        let clock: Arc<dyn Clock> = Arc::new(ManualClock::at(TimestampMs(0)));
        let recent = Recent::default();
        let (sender, receiver) = oneshot::channel();
        let mut stalled = Box::pin(recent.get(&clock, async { receiver.await.unwrap_or(0) }));
        assert!(poll!(&mut stalled).is_pending());
        assert_eq!(sender.send(1), Ok(()));
        let other = recent.get(&clock, async { 2 });
        let response = tokio::time::timeout(Duration::from_secs(10), other).await;
        assert_eq!(response.as_deref(), Ok(&1));
    }
}
