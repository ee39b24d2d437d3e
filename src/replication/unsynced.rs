//! The leaders whose high watermark waits for their own sync (rule `acks`). A producer with acks=0 does not wait for that
//! sync, and nor does a mirror. So a task does.

use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use tokio::sync::Notify;

/// Each partition has at most one wait here, which bounds them.
#[derive(Default)]
pub(super) struct Unsynced {
    waits: Mutex<Vec<BoxFuture<'static, ()>>>,
    added: Notify,
}

impl Unsynced {
    pub(super) fn add(&self, wait: BoxFuture<'static, ()>) {
        self.waits.lock().push(wait);
        self.added.notify_one();
    }

    /// Runs for as long as the replicas do.
    pub(super) async fn run(&self) {
        let mut running = FuturesUnordered::new();
        loop {
            running.extend(self.waits.lock().drain(..));
            tokio::select! {
                biased;
                Some(()) = running.next() => {}
                () = self.added.notified() => {}
            }
        }
    }
}
