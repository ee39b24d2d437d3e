//! Finds clients that hardly read or send while others wait for the memory that they keep.

use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;

use crate::client::memory::Pressure;

/// A client has stalled if it has not moved `MIN_BYTES` in this time. A lost packet may cost a
/// second.
const STALL: Duration = Duration::from_secs(2);
const MIN_BYTES: usize = 128 << 10;

/// The progress of a transfer, since the node began to wait for it.
#[derive(Default)]
pub(in crate::http) struct Stall {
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
                tokio::time::sleep(STALL).await;
                pressure.high().await;
            })
        });
        stalled.poll_unpin(context).map(|()| self.stalled = None)
    }
}
