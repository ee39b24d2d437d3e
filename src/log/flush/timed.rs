//! Starts the syncs that `flush.ms` makes due.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use crate::shared::DirectoryShared;
use ottla_types::{Monotonic, watch};

/// Starts the syncs of a directory's logs when they are due, until `stopped`.
pub(crate) async fn run(shared: Arc<DirectoryShared>, mut stopped: watch::Receiver<bool>) {
    loop {
        let now = shared.clock.monotonic();
        let next = start_due(&shared, now);
        let pause = async {
            match next {
                // tokio's timers count in milliseconds.
                Some(next) => {
                    tokio::time::sleep(next.since(now).max(Duration::from_millis(1))).await
                }
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            biased;
            _ = stopped.changed() => return,
            () = shared.flush_timers.added.notified() => {}
            () = pause => {}
        }
    }
}

/// Starts the syncs that are due. Returns the time of the next one.
pub(crate) fn start_due(shared: &DirectoryShared, now: Monotonic) -> Option<Monotonic> {
    let (due, next) = shared.flush_timers.take_due(now);
    for log in due.iter().filter_map(Weak::upgrade) {
        // From here on an append starts another timer, since this sync may not cover it.
        log.flushes.is_timed.store(false, Ordering::Release);
        log.start_flush(log.log_end_offset());
    }
    next
}
