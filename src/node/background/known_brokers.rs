//! Tells the controller how many brokers this one knows. Behind a cut it would count a majority among those, so the
//! controller must not count on more (rule `revocation`).

use std::sync::Arc;
use std::time::Duration;

use ottla_controller::lifecycle::BrokerLifecycle;
use ottla_controller::machine::{Command, Reply};
use ottla_controller::{Controller, Submitter};
use ottla_metadata::Image;
use ottla_metadata::features::known_brokers;
use ottla_types::{BrokerEpoch, ExponentialBackoff, NodeId};

const TIMEOUT: Duration = Duration::from_secs(2);

/// A controller of 0.3.0 takes no report until its upgrade.
const BACKOFF: ExponentialBackoff = ExponentialBackoff::from_millis(50, 2_000);

/// Runs until the node stops.
pub async fn run(node_id: NodeId, lifecycle: Arc<BrokerLifecycle>, controller: Arc<Controller>) {
    let (metadata, mut backoff) = (controller.metadata(), BACKOFF);
    let mut versions = metadata.subscribe();
    loop {
        versions.borrow_and_update();
        if let Some(broker_epoch) = lifecycle.broker_epoch()
            && let Some(count) = unreported(&metadata.image(), node_id, broker_epoch)
        {
            let report = Command::ReportKnownBrokers { node_id, broker_epoch, count };
            let origin = Submitter::internal(lifecycle.now().plus(TIMEOUT));
            if !matches!(controller.submit(report, origin).await, Ok(Reply::Done)) {
                tokio::time::sleep(backoff.next_pause()).await;
                continue;
            }
            tracing::info!("a majority of the brokers is now {}", count / 2 + 1);
        }
        backoff = BACKOFF;
        if versions.changed().await.is_err() {
            return;
        }
    }
}

/// Returns the number of brokers if the size of a majority has changed since the last report.
fn unreported(image: &Image, node_id: NodeId, broker_epoch: BrokerEpoch) -> Option<usize> {
    let itself = image.broker(node_id).filter(|it| it.broker_epoch == broker_epoch)?;
    let (reported, count) = (known_brokers(&itself.features), image.brokers.len());
    (reported > 0 && reported / 2 != count / 2).then_some(count)
}
