//! Sends this node's audit events to the leader of their topic, in order, until it has committed them. A response that
//! is lost makes an event stand twice, with the same id.

use std::sync::Arc;
use std::time::Duration;

use super::AuditLog;
use crate::own_client::OwnClient;
use ottla_metadata::topic_name::AUDIT;

const BATCH_BYTES: usize = 256 << 10;
const PAUSE: Duration = Duration::from_millis(200);
/// Elections and starts pass without a line in the log.
const WARN_AFTER: Duration = Duration::from_secs(30);

impl AuditLog {
    /// Runs until the node stops.
    pub async fn send(self: Arc<Self>, client: OwnClient) {
        let mut queued = self.queued.subscribe();
        while queued.wait_for(|span| !span.is_empty()).await.is_ok() {
            let (events, since) = (self.oldest(BATCH_BYTES), self.clock.monotonic());
            let mut has_warned = false;
            while let Err(why) = self.append(&client, &events).await {
                if !has_warned && self.clock.monotonic().since(since) >= WARN_AFTER {
                    has_warned = true;
                    tracing::warn!("audit events wait on this node's disk for {AUDIT}: {why}");
                }
                tokio::time::sleep(PAUSE).await;
            }
            if has_warned {
                tracing::info!("{AUDIT} takes this node's audit events again");
            }
            self.remove_oldest(events.len());
        }
    }

    async fn append(&self, client: &OwnClient, events: &[Arc<str>]) -> Result<(), String> {
        let image = self.metadata.image();
        // Such a broker would let clients write to the topic.
        if let Some(broker) = image.broker_without_authorizer()
            && image.topic(AUDIT).is_none()
        {
            return Err(format!(
                "it is created once broker {broker} has an authorizer and runs 0.4.0 or later"
            ));
        }
        let cluster = client.cluster().map_err(|failure| failure.to_string())?;
        cluster.append_audit_events(events).await.map_err(|failure| failure.to_string())
    }
}
