//! Caches brokers' answers for a moment, so that all windows of all users share one request.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Mutex;

use crate::types::{Clock, Monotonic};

/// The time for which an answer is reused.
const FRESH: Duration = Duration::from_millis(2_500);

/// An answer, and its time.
type Told<T> = (Monotonic, Arc<T>);

/// The last answer to one request.
pub(super) struct Recent<T>(Arc<Mutex<Option<Told<T>>>>);

impl<T> Default for Recent<T> {
    fn default() -> Self {
        Recent(Arc::default())
    }
}

impl<T: Default + Send + Sync + 'static> Recent<T> {
    /// Returns the last answer, or a new one from `ask` if it is too old.
    pub async fn get(
        &self,
        clock: &Arc<dyn Clock>,
        ask: impl Future<Output = T> + Send + 'static,
    ) -> Arc<T> {
        let (last, clock) = (Arc::clone(&self.0), Arc::clone(clock));
        // A task of its own, because the caller may stop half-way and keep the lock: the stream of a client that
        // reads nothing does.
        let asking = tokio::spawn(async move {
            let mut told = last.lock().await;
            if let Some((at, answer)) = &*told
                && clock.monotonic().since(*at) < FRESH
            {
                return Arc::clone(answer);
            }
            let answer = Arc::new(ask.await);
            *told = Some((clock.monotonic(), Arc::clone(&answer)));
            answer
        });
        asking.await.unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use futures::poll;
    use tokio::sync::oneshot;

    use super::*;
    use crate::types::TimestampMs;
    use crate::types::clock::ManualClock;

    #[tokio::test]
    async fn an_answer_is_shared_until_it_is_old() {
        let manual = Arc::new(ManualClock::at(TimestampMs(0)));
        let clock: Arc<dyn Clock> = Arc::clone(&manual) as _;
        let recent = Recent::default();
        for (after_ms, asked, expected) in [(0, 1, 1), (2_000, 2, 1), (600, 3, 3), (10, 4, 3)] {
            manual.advance(Duration::from_millis(after_ms));
            assert_eq!(*recent.get(&clock, async move { asked }).await, expected, "{asked}");
        }
    }

    #[tokio::test]
    async fn nobody_waits_for_another_who_does_not_go_on() {
        let clock: Arc<dyn Clock> = Arc::new(ManualClock::at(TimestampMs(0)));
        let recent = Recent::default();
        let (answer, answered) = oneshot::channel();
        let mut resting = Box::pin(recent.get(&clock, async { answered.await.unwrap_or(0) }));
        assert!(poll!(&mut resting).is_pending());
        assert_eq!(answer.send(1), Ok(()));
        let other = recent.get(&clock, async { 2 });
        let told = tokio::time::timeout(Duration::from_secs(10), other).await;
        assert_eq!(told.as_deref(), Ok(&1));
    }
}
