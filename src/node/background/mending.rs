//! Shared by all verifications of logs: reads a segment at a pace, and has damage mended.

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;

use ottla_log::{Finding, Log, SegmentCheck};
use ottla_replication::{Replicas, SegmentMend};
use ottla_storage::{Offload, offload};
use ottla_types::Offset;

/// The bounds of one read, whatever the pace.
const SLICE_MIN_BYTES: u64 = 64 << 10;
const SLICE_MAX_BYTES: u64 = 4 << 20;

/// Mends segments that are known to be damaged.
pub trait Mender: Send + Sync + 'static {
    /// Mends the damaged segments of a log, and returns the outcome of each.
    fn mend(&self, log: Arc<Log>) -> BoxFuture<'_, Vec<SegmentMend>>;
}

impl Mender for Replicas {
    fn mend(&self, log: Arc<Log>) -> BoxFuture<'_, Vec<SegmentMend>> {
        async move {
            match self.partition(log.topic_partition()) {
                Ok(partition) if Arc::ptr_eq(&partition.log(), &log) => {
                    Replicas::mend(self, &partition).await
                }
                // The log is no replica's, so there is no other replica to mend it from.
                Ok(_) | Err(_) => Vec::new(),
            }
        }
        .boxed()
    }
}

/// The speed at which segments may be read, in bytes per second; `None`: no limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Pace(pub Option<u64>);

impl Pace {
    /// Returns the bytes to read at once: those of a quarter of a second.
    fn slice_bytes(self) -> u64 {
        let quarter = self.0.map_or(SLICE_MAX_BYTES, |rate| rate / 4);
        quarter.clamp(SLICE_MIN_BYTES, SLICE_MAX_BYTES)
    }

    /// Returns the pause after reading `bytes`.
    fn throttle_time(self, bytes: u64) -> Duration {
        match self.0 {
            Some(rate) => Duration::from_micros(bytes.saturating_mul(1_000_000) / rate.max(1)),
            None => Duration::ZERO,
        }
    }
}

/// Reads the next slice at a pace, and gives the verification back. `None` if the node stops.
pub(crate) async fn read_on(
    threads: &dyn Offload,
    mut check: SegmentCheck,
    pace: Pace,
) -> Option<SegmentCheck> {
    let job = move || {
        let bytes = check.step(pace.slice_bytes());
        (check, bytes)
    };
    let (check, bytes) = match offload(threads, job).await {
        Ok(back) => back,
        Err(error) => {
            tracing::error!(%error, "a verification has ended");
            return None;
        }
    };
    // Even without a limit, this lets other tasks have the thread.
    tokio::time::sleep(pace.throttle_time(bytes)).await;
    Some(check)
}

/// Verifies one segment. `pace` returns the present pace, and may wait. `None` if the segment was
/// deleted or changed meanwhile, or if the node stops.
pub(crate) async fn verify<P: Future<Output = Pace>>(
    threads: &dyn Offload,
    log: &Arc<Log>,
    base: Offset,
    pace: impl Fn() -> P,
    mut progress: impl FnMut(u64),
) -> Option<Vec<Finding>> {
    let mut check = log.verify_segment(base)?;
    while !check.is_done() {
        check = read_on(threads, check, pace().await).await?;
        progress(check.verified_bytes());
    }
    check.conclude()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scrub_rate_sets_slice_size_and_throttle_time() {
        for (rate, slice, throttle_ms) in [
            (Some(8 << 20), 2 << 20, 250),
            (Some(1 << 30), 4 << 20, 3),
            (Some(64 << 10), 64 << 10, 1000),
            (Some(1), 64 << 10, 65_536_000),
            (None, 4 << 20, 0),
        ] {
            let pace = Pace(rate);
            assert_eq!(pace.slice_bytes(), slice, "{rate:?}");
            assert_eq!(pace.throttle_time(slice).as_millis(), throttle_ms, "{rate:?}");
        }
    }
}
