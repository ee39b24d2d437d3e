//! Tells the controller how many brokers this one knows. Behind a cut it would count a majority among those, so the
//! controller must not count on more (rule `revocation`).

use std::sync::Arc;
use std::time::Duration;

use ottla_controller::lifecycle::BrokerLifecycle;
use ottla_controller::machine::{Command, KnownBrokers, Reply};
use ottla_controller::{Controller, Submitter};
use ottla_metadata::features::known_brokers;
use ottla_types::{ExponentialBackoff, NodeId};

const TIMEOUT: Duration = Duration::from_secs(2);

/// A controller of 0.3.0 takes no report until its upgrade.
const BACKOFF: ExponentialBackoff = ExponentialBackoff::from_millis(50, 2_000);

/// Runs until the node stops.
pub async fn run(node_id: NodeId, lifecycle: Arc<BrokerLifecycle>, controller: Arc<Controller>) {
    let (metadata, mut backoff, mut logged) = (controller.metadata(), BACKOFF, 1);
    let mut versions = metadata.subscribe();
    loop {
        versions.borrow_and_update();
        let image = metadata.image();
        let itself =
            image.broker(node_id).filter(|it| Some(it.broker_epoch) == lifecycle.broker_epoch());
        let known = itself
            .map(|it| (it.broker_epoch, known_brokers(&it.features)))
            .filter(|(_, count)| *count > 0);
        let (count, next_broker_epoch) = (image.brokers.len(), image.next_broker_epoch());
        drop(image);
        match known {
            Some((broker_epoch, reported)) if majority(reported) != majority(count) => {
                let report = KnownBrokers { node_id, broker_epoch, count, next_broker_epoch };
                let origin = Submitter::internal(lifecycle.now().plus(TIMEOUT));
                let reply = controller.submit(Command::ReportKnownBrokers(report), origin).await;
                if !matches!(reply, Ok(Reply::Done)) {
                    tokio::time::sleep(backoff.next_pause()).await;
                    continue;
                }
            }
            Some(_) if logged != majority(count) => {
                logged = majority(count);
                tracing::info!("a majority of the brokers is now {logged}");
            }
            Some(_) | None => {}
        }
        backoff = BACKOFF;
        if versions.changed().await.is_err() {
            return;
        }
    }
}

fn majority(brokers: usize) -> usize {
    brokers / 2 + 1
}
