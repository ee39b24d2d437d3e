//! Has the controller store which partitions have diverged. The source may delete or compact the records that show it. A
//! new leader would then copy on, and delete records of which this cluster has the last copy.

use std::sync::Arc;
use std::time::Duration;

use super::{Entry, INTERVAL, MirrorFetcher};
use ottla_controller::machine::{AlterMirrors, Command, DivergenceReport};
use ottla_controller::{Controller, Submitter};

const TIMEOUT: Duration = Duration::from_secs(2);

impl MirrorFetcher {
    /// Runs beside [`Self::run`], until the node stops.
    pub async fn store_halts(self: Arc<Self>, controller: Arc<Controller>) {
        loop {
            let reports = self.unstored_halts();
            if reports.is_empty() {
                self.around.halts_changed.notified().await;
                continue;
            }
            let command = Command::AlterMirrors(AlterMirrors::ReportDivergence { reports });
            let origin = Submitter::internal(self.around.clock.monotonic().plus(TIMEOUT));
            // A controller of 0.3.0 takes no report until its upgrade.
            if let Err(error) = controller.submit(command, origin).await {
                tracing::debug!(%error, "the halts of mirrored partitions are not stored yet");
            }
            tokio::time::sleep(INTERVAL).await;
        }
    }

    /// The halts that have begun or ended here, and not in the metadata.
    fn unstored_halts(&self) -> Vec<DivergenceReport> {
        let (image, led) = (self.replicas.image(), Arc::clone(&self.led.lock()));
        let unstored = |Entry { led, .. }: &Entry| {
            let report = DivergenceReport {
                topic_id: led.partition.topic_id(),
                partition: led.partition.topic_partition().partition,
                leader_epoch: led.leader_epoch,
                has_diverged: led.progress.lock().divergence()?,
            };
            let stored = &image.mirrors.topics.get(&report.topic_id)?.diverged;
            (stored.contains(&report.partition) != report.has_diverged).then_some(report)
        };
        led.values().filter(|it| !it.is_sealing).filter_map(unstored).collect()
    }
}
