//! Reads the topic `_schemas` into this node's view of the registry.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use super::Schemas;
use crate::gate::Gate;
use ottla_client::ClientFailure;
use ottla_client::consumer::{Consumer, Start};
use ottla_client::options::{ConsumerOptions, Reset};
use ottla_client::properties::Properties;
use ottla_metadata::topic_name::SCHEMAS;
use ottla_schema::registry::{Record, Registry};
use ottla_types::{ExponentialBackoff, Offset, TopicId, TopicPartition};

/// The pause before the topic is read again after an error.
const PAUSE: Duration = Duration::from_millis(200);

/// The same on a controller that has read nothing since the last error. It may have no way to the brokers at all.
const CONTROLLER_BACKOFF: ExponentialBackoff =
    ExponentialBackoff::new(PAUSE, Duration::from_secs(60));

impl Schemas {
    /// Follows the topic until the node stops, once `gate` is open: then the metadata are recent.
    pub async fn follow(self: Arc<Self>, gate: Gate) {
        gate.opened().await;
        let mut versions = self.metadata.subscribe();
        let mut failures = 0;
        loop {
            versions.borrow_and_update();
            let Some(topic) = self.topic() else {
                if self.applied.borrow().is_none() {
                    self.publish(Registry::default(), Offset::ZERO);
                }
                if versions.changed().await.is_err() {
                    return;
                }
                continue;
            };
            let gone = async {
                while self.topic() == Some(topic) && versions.changed().await.is_ok() {
                    versions.borrow_and_update();
                }
            };
            tokio::select! {
                biased;
                () = gone => {}
                never = self.ask_for_gaps() => match never {},
                Err(error) = self.read() => {
                    if self.client.is_of_broker() || self.applied.borrow().is_some() {
                        failures = 0;
                    }
                    if failures == 0 {
                        tracing::warn!(%error, "the topic _schemas is read again from its start");
                    }
                    tokio::time::sleep(CONTROLLER_BACKOFF.pause_after(failures)).await;
                    failures = failures.saturating_add(1);
                }
            }
            // What was read before stays visible until the new state is complete.
            self.applied.send_replace(None);
        }
    }

    fn topic(&self) -> Option<TopicId> {
        self.metadata.image().topic(SCHEMAS).map(|topic| topic.id)
    }

    /// Reads the whole topic, and then what is added to it.
    async fn read(&self) -> Result<std::convert::Infallible, ClientFailure> {
        let topic_partition = TopicPartition::new(SCHEMAS, 0);
        let cluster = self.client.cluster()?;
        let mut options = ConsumerOptions::from_properties(&Properties::default())
            .map_err(|error| ClientFailure::Batch(error.to_string()))?;
        // After an unclean election the view has schemas that the log has lost. The error has it read anew.
        options.reset = Reset::None;
        let Range { start: mut position, end } = cluster.span_of_schemas().await?;
        let mut registry = Registry::default();
        let start = vec![(topic_partition.clone(), Start::At(position))];
        let mut consumer = Consumer::start(cluster, options, start).await?;
        loop {
            if position >= end {
                self.publish(registry.clone(), position);
            }
            consumer.fill().await?;
            for record in consumer.take_ready() {
                let key = record.key.unwrap_or_default();
                let (offset, record) = (record.offset, Record { key, value: record.value });
                if let Err(error) = registry.apply(&record) {
                    tracing::warn!(%offset, %error, "a record of _schemas is skipped");
                }
            }
            position = consumer.position(&topic_partition).unwrap_or(position);
        }
    }

    fn publish(&self, registry: Registry, end: Offset) {
        self.view.store(Arc::new(registry));
        self.applied.send_replace(Some(end));
    }
}
