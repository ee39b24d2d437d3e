//! Runs the handlers of large responses on the threads for blocking work.

use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};

use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::runtime::Handle;
use tokio::sync::{Mutex, Notify};

use ottla_storage::{Offload, OffloadError, offload};

/// Polls futures off the async workers, one poll at a time. So all large responses together take
/// one core at most, and a handler that waits, for a coordinator perhaps, holds no thread.
pub(super) struct Builder {
    threads: Arc<dyn Offload>,
    polling: Arc<Mutex<()>>,
}

/// Tells that a future is to be polled again.
#[derive(Default)]
struct Woken(Notify);

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        self.0.notify_one();
    }
}

impl Builder {
    pub fn new(threads: Arc<dyn Offload>) -> Self {
        Self { threads, polling: Arc::default() }
    }

    /// Runs `future` to its end.
    pub async fn run<T: Send + 'static>(
        &self,
        mut future: BoxFuture<'static, T>,
    ) -> Result<T, OffloadError> {
        let woken = Arc::new(Woken::default());
        loop {
            let polling = Arc::clone(&self.polling).lock_owned().await;
            let (runtime, waker) = (Handle::current(), Waker::from(Arc::clone(&woken)));
            let poll = move || {
                // The future may set timers.
                let (_polling, _runtime) = (polling, runtime.enter());
                (future.poll_unpin(&mut Context::from_waker(&waker)), future)
            };
            match offload(&*self.threads, poll).await? {
                (Poll::Ready(result), _) => return Ok(result),
                (Poll::Pending, pending) => future = pending,
            }
            woken.0.notified().await;
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use std::time::Duration;

    use tokio::sync::oneshot;

    use super::*;
    use ottla_storage::ThreadOffload;

    #[tokio::test]
    async fn builder_runs_futures_off_the_workers_and_a_waiting_one_blocks_no_other() {
        let builder = Builder::new(Arc::new(ThreadOffload::start("builder", 1).unwrap()));
        let (sender, receiver) = oneshot::channel();
        let waits = async { tokio::time::timeout(Duration::from_secs(60), receiver).await };
        let sends = async { sender.send(std::thread::current().name().map(str::to_owned)) };
        let (received, _) = futures::join!(builder.run(waits.boxed()), builder.run(sends.boxed()));
        assert_eq!(received.unwrap().unwrap().unwrap().as_deref(), Some("builder-0"));
    }
}
