//! The bytes that a request has moved. A request is given up when it stands still, not when it is slow: on a slow link
//! it would begin again and again.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use super::store::{StoreError, StoreFuture};

/// Transfers report their progress in pieces of this size, at most.
pub(super) const PIECE_BYTES: usize = 64 << 10;
/// A slower transfer counts as standing still. Another connection may do better.
const LEAST_BYTES_PER_SECOND: u64 = 4 << 10;

tokio::task_local! {
    static CURRENT: Progress;
}

/// It goes with the task, since the S3 library has no argument for it.
#[derive(Debug, Clone, Default)]
pub(super) struct Progress(Arc<AtomicUsize>);

impl Progress {
    /// That of the request which this task or job is working on.
    pub fn current() -> Progress {
        CURRENT.try_with(Progress::clone).unwrap_or_default()
    }

    pub fn add(&self, size_bytes: usize) {
        self.0.fetch_add(size_bytes, Ordering::Relaxed);
    }

    /// Returns the bytes since the last call.
    pub fn take(&self) -> usize {
        self.0.swap(0, Ordering::Relaxed)
    }

    pub fn during<F: Future>(self, work: F) -> impl Future<Output = F::Output> {
        CURRENT.scope(self, work)
    }

    pub fn during_job<T>(self, job: impl FnOnce() -> T) -> T {
        CURRENT.sync_scope(self, job)
    }
}

/// Waits for a request, until it has made no progress for a whole `timeout`.
pub(super) async fn unless_stalled<T>(
    timeout: Duration,
    request: StoreFuture<T>,
) -> Result<T, StoreError> {
    let progress = Progress::default();
    let mut request = std::pin::pin!(progress.clone().during(request));
    loop {
        match tokio::time::timeout(timeout, &mut request).await {
            Ok(outcome) => return outcome,
            Err(_) if progress.take() as u64 > LEAST_BYTES_PER_SECOND * timeout.as_secs() => {}
            Err(_) => {
                return Err(StoreError::Unavailable(format!(
                    "nothing came within {} s",
                    timeout.as_secs()
                )));
            }
        }
    }
}
