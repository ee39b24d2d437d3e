//! Has the controller store which partitions have diverged. The source may delete or compact the records that show it. A
//! new leader would then copy on, and delete records of which this cluster has the last copy.

use std::sync::Arc;
use std::time::Duration;

use super::{Entry, INTERVAL, MirrorFetcher};
use ottla_controller::machine::{AlterMirrors, Command, DivergenceReport, Reply};
use ottla_controller::{Controller, Submitter};
use ottla_types::TopicPartition;
use ottla_types::text::first_of;

const TIMEOUT: Duration = Duration::from_secs(2);

/// The most partitions that a warning names.
const NAMED: usize = 5;

impl MirrorFetcher {
    /// Runs beside [`Self::run`], until the node stops.
    pub async fn store_halts(self: Arc<Self>, controller: Arc<Controller>) {
        let mut last_warning = None;
        loop {
            let (reports, unstored) = self.divergence_reports();
            if reports.is_empty() {
                self.around.halts_changed.notified().await;
                continue;
            }
            let command = Command::AlterMirrors(AlterMirrors::ReportDivergence { reports });
            let origin = Submitter::internal(self.around.clock.monotonic().plus(TIMEOUT));
            let refusal = match controller.submit(command, origin).await {
                Ok(Reply::Refused(refusal)) => Some(refusal.message),
                Ok(_) => None,
                Err(_) => Some("No controller is active, or it runs 0.3.0.".to_owned()),
            };
            let warning = refusal.filter(|_| !unstored.is_empty()).map(|why| {
                let names = first_of(&unstored, NAMED);
                format!("a new leader may miss the halt of {names}, which is not stored yet. {why}")
            });
            if let Some(text) = warning.as_ref().filter(|_| warning != last_warning) {
                tracing::warn!("{text}");
            }
            last_warning = warning;
            tokio::time::sleep(INTERVAL).await;
        }
    }

    /// Returns the halts that have begun or ended here and not in the metadata, with the names of those that have begun.
    fn divergence_reports(&self) -> (Vec<DivergenceReport>, Vec<TopicPartition>) {
        let (image, led) = (self.replicas.image(), Arc::clone(&self.led.lock()));
        let (mut reports, mut unstored) = (Vec::new(), Vec::new());
        for (name, Entry { led, .. }) in led.iter().filter(|(_, it)| !it.is_sealing) {
            let (topic_id, partition) = (led.partition.topic_id(), name.partition);
            let Some(topic) = image.mirrors.topics.get(&topic_id) else { continue };
            let is_stored = topic.diverged.contains(&partition);
            let has_diverged = led.progress.lock().has_diverged();
            if has_diverged != is_stored {
                let leader_epoch = led.leader_epoch;
                reports.push(DivergenceReport { topic_id, partition, leader_epoch, has_diverged });
            }
            if has_diverged && !is_stored {
                unstored.push(name.clone());
            }
        }
        (reports, unstored)
    }
}
