//! Has the controller store which partitions have diverged. The source may delete or compact the records that show it. A
//! new leader would then copy on, and delete records of which this cluster has the last copy.

use std::sync::Arc;
use std::time::Duration;

use super::{Entry, INTERVAL, MirrorFetcher};
use ottla_controller::machine::{AlterMirrors, Command, DivergenceReport, Reply};
use ottla_controller::{Controller, Submitter};

const TIMEOUT: Duration = Duration::from_secs(2);

impl MirrorFetcher {
    /// Runs beside [`Self::run`], until the node stops.
    pub async fn store_halts(self: Arc<Self>, controller: Arc<Controller>) {
        let mut last_refusal = None;
        loop {
            let reports = self.unstored_halts();
            if reports.is_empty() {
                self.around.halts_changed.notified().await;
                continue;
            }
            let command = Command::AlterMirrors(AlterMirrors::ReportDivergence { reports });
            let origin = Submitter::internal(self.around.clock.monotonic().plus(TIMEOUT));
            let refusal = match controller.submit(command, origin).await {
                Ok(Reply::Refused(refusal)) => Some(refusal.message),
                Ok(_) => None,
                Err(_) => {
                    Some("No controller has taken it: none is active, or it runs 0.3.0.".to_owned())
                }
            };
            if let Some(why) = refusal.as_ref().filter(|_| refusal != last_refusal) {
                tracing::warn!(
                    "a mirror's halt is not stored yet, and a new leader may miss it. {why}"
                );
            }
            last_refusal = refusal;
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
                has_diverged: led.progress.lock().has_diverged(),
            };
            let stored = &image.mirrors.topics.get(&report.topic_id)?.diverged;
            (stored.contains(&report.partition) != report.has_diverged).then_some(report)
        };
        led.values().filter(|it| !it.is_sealing).filter_map(unstored).collect()
    }
}
