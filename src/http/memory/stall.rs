//! Finds clients that hardly read or send while others wait for the memory that they keep.

use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;

use ottla_client::memory::Pressure;

/// A client has stalled if it has not moved `MIN_BYTES` in this many ticks. A lost packet may cost a
/// second. A tick that is late counts once: while the node is busy, the client is not to blame.
const STALL_TICKS: usize = 40;
const TICK: Duration = Duration::from_millis(50);
const MIN_BYTES: usize = 128 << 10;

/// The progress of a transfer, since the node began to wait for it.
#[derive(Default)]
pub(crate) struct Stall {
    stalled: Option<BoxFuture<'static, ()>>,
    moved_bytes: usize,
}

impl Stall {
    pub fn advance(&mut self, bytes: usize) {
        self.moved_bytes += bytes;
        if self.moved_bytes >= MIN_BYTES {
            *self = Stall::default();
        }
    }

    /// For a transfer that waits for its client: ready if it should be given up.
    pub fn poll(&mut self, context: &mut Context<'_>, pressure: &Arc<Pressure>) -> Poll<()> {
        let stalled = self.stalled.get_or_insert_with(|| {
            let pressure = Arc::clone(pressure);
            Box::pin(async move {
                for _ in 0..STALL_TICKS {
                    tokio::time::sleep(TICK).await;
                }
                pressure.high().await;
            })
        });
        stalled.poll_unpin(context).map(|()| self.stalled = None)
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, poll_fn};

    use futures::poll;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn stall_timer_does_not_count_time_in_which_the_node_is_busy() {
        let (mut stall, pressure) = (Stall::default(), Arc::<Pressure>::default());
        let mut stalled = poll_fn(|context| stall.poll(context, &pressure));
        let mut waiting = Box::pin(pressure.during(pending::<()>()));
        for _ in 0..3 {
            assert!(poll!(&mut waiting).is_pending() && poll!(&mut stalled).is_pending());
            tokio::time::advance(Duration::from_secs(10)).await;
        }
        stalled.await;
    }
}
