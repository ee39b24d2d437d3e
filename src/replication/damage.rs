//! Has the damaged segments of this node's replicas mended: when damage is reported, and again
//! until none is left. `repair` does the mending.

use std::sync::Arc;
use std::time::Duration;

use futures::stream::{FuturesUnordered, StreamExt};

use super::partition::Partition;
use super::repair::SegmentMend;
use super::replicas::Replicas;
use ottla_types::ExponentialBackoff;

/// The interval of checks without a report. A log that was known to be damaged when the node
/// started becomes a replica only later.
const LOOK_EVERY: Duration = Duration::from_secs(60);
/// The pause before a segment that could not be mended is tried again, doubled each time. It may
/// only have to wait for a checkpoint, but each attempt reads the segment.
const BACKOFF: ExponentialBackoff = ExponentialBackoff::from_millis(500, 900_000);

impl Replicas {
    /// Verifies the segments of a partition that are known or suspected to be damaged, and mends
    /// them from other replicas. Returns the result for each.
    pub async fn mend(&self, partition: &Arc<Partition>) -> Vec<SegmentMend> {
        self.repairer.mend(partition).await
    }

    /// Mends the damage that readers and verifications report, until the future is dropped.
    pub(super) async fn mend_what_is_reported(self: Arc<Self>) {
        let mut notices: Vec<_> =
            self.directories().iter().map(|directory| directory.watch_damage()).collect();
        let mut backoff = BACKOFF;
        loop {
            for notice in &mut notices {
                notice.borrow_and_update();
            }
            let pause = if self.mend_all().await {
                backoff.reset();
                LOOK_EVERY
            } else {
                backoff.next_pause()
            };
            let mut reported: FuturesUnordered<_> =
                notices.iter_mut().map(|notice| notice.changed()).collect();
            tokio::select! {
                biased;
                _ = reported.next(), if !reported.is_empty() => backoff.reset(),
                () = tokio::time::sleep(pause) => {}
            }
        }
    }

    /// Mends all damaged segments. Returns true if none is left.
    async fn mend_all(&self) -> bool {
        let mut is_all_sound = true;
        for partition in self.online() {
            if partition.log().segments_to_mend().is_empty() {
                continue;
            }
            for mend in self.mend(&partition).await {
                is_all_sound &= mend.outcome.is_sound();
            }
        }
        is_all_sound
    }
}
