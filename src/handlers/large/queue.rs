//! The requests that wait until their large responses are built.
//!
//! Each API builds one response at a time, in the order of the requests. So the Metadata of a
//! producer does not wait behind a hundred DescribeConfigs of tools.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::OwnedMutexGuard;

use ottla_net::budget::Share;
use ottla_protocol::{ApiKey, LARGE_RESPONSE_BYTES};
use ottla_types::{Clock, Monotonic};

/// The most bytes of large requests that wait. They have given back their shares of
/// `queued.max.request.bytes`, so that no produce waits for them. Each connection limits its small
/// requests itself.
const MAX_WAITING_BYTES: usize = 64 << 20;

/// The reason why a request cannot wait.
#[derive(Debug, thiserror::Error)]
#[error("requests of {0} bytes wait for large responses already")]
pub(super) struct QueueFull(usize);

/// The queue of one node.
pub(super) struct Queue {
    clock: Arc<dyn Clock>,
    turns: Mutex<BTreeMap<ApiKey, Arc<tokio::sync::Mutex<()>>>>,
    waiting_bytes: Mutex<usize>,
}

/// The place of a request in the queue.
pub(super) struct Ticket {
    queue: Arc<Queue>,
    bytes: usize,
    arrived: Monotonic,
}

/// The right to build a large response.
pub struct Turn {
    /// The memory of the response.
    pub share: Arc<Share>,
    /// How long the request has waited. A handler takes this off its own waits: else those of all
    /// requests in the queue would add up.
    pub queued: Duration,
    _guard: OwnedMutexGuard<()>,
}

impl Queue {
    pub fn new(clock: Arc<dyn Clock>) -> Arc<Self> {
        Arc::new(Self { clock, turns: Mutex::default(), waiting_bytes: Mutex::default() })
    }

    /// Takes in a request of so many bytes. One that is alone may have any size.
    pub fn enter(self: &Arc<Self>, request_bytes: usize) -> Result<Ticket, QueueFull> {
        let bytes = if request_bytes > LARGE_RESPONSE_BYTES { request_bytes } else { 0 };
        let mut waiting = self.waiting_bytes.lock();
        if bytes > 0 && *waiting > 0 && *waiting + bytes > MAX_WAITING_BYTES {
            return Err(QueueFull(*waiting));
        }
        *waiting += bytes;
        Ok(Ticket { queue: Arc::clone(self), bytes, arrived: self.clock.monotonic() })
    }
}

impl Ticket {
    /// Waits for the turn of `api`.
    pub async fn turn(self, api: ApiKey, share: Arc<Share>) -> Turn {
        let turn = Arc::clone(self.queue.turns.lock().entry(api).or_default());
        let _guard = turn.lock_owned().await;
        Turn { share, queued: self.queue.clock.monotonic().since(self.arrived), _guard }
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        *self.queue.waiting_bytes.lock() -= self.bytes;
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use futures::FutureExt;

    use super::*;
    use ottla_net::server::{Server, ServerLimits};
    use ottla_types::TimestampMs;
    use ottla_types::clock::ManualClock;

    #[tokio::test]
    async fn queued_requests_wait_only_for_those_of_their_api() {
        let clock = Arc::new(ManualClock::at(TimestampMs(0)));
        let server = Server::new(ServerLimits::default(), clock.clone());
        let queue = Queue::new(clock.clone());
        let turn = |api| queue.enter(1).unwrap().turn(api, server.response_budget().share(1));
        let first = turn(ApiKey::DescribeConfigs).await;
        let mut second = turn(ApiKey::DescribeConfigs).boxed();
        assert!((&mut second).now_or_never().is_none());
        assert!(turn(ApiKey::Metadata).now_or_never().is_some());
        clock.advance(Duration::from_secs(3));
        drop(first);
        assert_eq!(second.await.queued, Duration::from_secs(3));
    }

    #[test]
    fn queue_limits_the_bytes_of_large_waiting_requests() {
        let queue = Queue::new(Arc::new(ManualClock::at(TimestampMs(0))));
        let alone = queue.enter(MAX_WAITING_BYTES + 1).unwrap();
        assert!(queue.enter(LARGE_RESPONSE_BYTES + 1).is_err());
        assert!(queue.enter(LARGE_RESPONSE_BYTES).is_ok());
        drop(alone);
        assert!(queue.enter(MAX_WAITING_BYTES).is_ok());
    }
}
