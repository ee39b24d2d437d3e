//! Writes the rebalances of groups into their topic (see `coordinator::history`).
//!
//! A coordinator hands over each rebalance once it is committed, and goes on. One task writes them
//! in order to the leader of the partition, on this broker or another, over the protocol; it
//! creates the topic first. A rebalance that cannot be written within [`PATIENCE`] is dropped, with
//! a line in the log: a group never waits for its history.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::mpsc;

use crate::auto_create::AutoCreate;
use crate::connections::{BrokerConnections, Reason};
use ottla_coordinator::group::rebalance::Rebalance;
use ottla_coordinator::{history, partition_of};
use ottla_metadata::MetadataSource;
use ottla_metadata::topic_name::GROUP_HISTORY;
use ottla_record::BatchBuilder;
use ottla_types::{Clock, ErrorCode, NodeId, Offset, PartitionId, TopicName};

/// The most rebalances that may wait to be written.
const QUEUE: usize = 1_024;
/// The time after which a rebalance is given up.
const PATIENCE: Duration = Duration::from_secs(30);
/// The pause before the next try.
const PAUSE: Duration = Duration::from_millis(200);
/// The time limit of one try.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The client id that may write to internal topics.
pub const ADMIN_CLIENT: &str = "__admin_client";

/// Coordinators hand rebalances over here.
#[derive(Debug, Clone)]
pub struct GroupHistory {
    queue: mpsc::Sender<Rebalance>,
}

impl GroupHistory {
    /// Returns the sending end, and the receiver for [`Writer`].
    pub fn new() -> (GroupHistory, mpsc::Receiver<Rebalance>) {
        let (queue, receiver) = mpsc::channel(QUEUE);
        (GroupHistory { queue }, receiver)
    }

    /// Takes a rebalance, or drops it if too many wait.
    pub fn remember(&self, rebalance: Rebalance) {
        if let Err(error) = self.queue.try_send(rebalance) {
            tracing::warn!(%error, "a rebalance is not written into its group's history");
        }
    }
}

/// Writes the rebalances.
pub struct Writer {
    pub rebalances: mpsc::Receiver<Rebalance>,
    pub metadata: Arc<dyn MetadataSource>,
    /// Creates the topic.
    pub auto_create: AutoCreate,
    pub clock: Arc<dyn Clock>,
    /// The connections to leaders. Their requests bear [`ADMIN_CLIENT`].
    pub connections: BrokerConnections,
}

impl Writer {
    /// Writes until the last [`GroupHistory`] is gone.
    pub async fn run(mut self) {
        while let Some(rebalance) = self.rebalances.recv().await {
            if let Err(reason) = self.write(&rebalance).await {
                let group = &*rebalance.group;
                tracing::warn!(
                    group,
                    reason,
                    "a rebalance is not written into its group's history"
                );
            }
        }
    }

    async fn write(&self, rebalance: &Rebalance) -> Result<(), Reason> {
        let (key, value) = history::encode(rebalance).map_err(|error| error.to_string())?;
        let mut batch = BatchBuilder::new(Offset(0));
        let pushed = batch.push(rebalance.at, Some(&key), Some(&value), &[]);
        let batch = pushed.and_then(|()| batch.build()).map_err(|error| error.to_string())?;
        let give_up = self.clock.monotonic().plus(PATIENCE);
        loop {
            match self.try_write(&rebalance.group, &batch).await {
                Err(_) if self.clock.monotonic() < give_up => tokio::time::sleep(PAUSE).await,
                written => return written,
            }
        }
    }

    async fn try_write(&self, group: &str, batch: &Bytes) -> Result<(), Reason> {
        let topic = TopicName::new(GROUP_HISTORY);
        if self.metadata.image().topic(&topic).is_none() {
            self.auto_create.create(&[topic], &self.connections.own_context(), TIMEOUT).await;
        }
        let image = self.metadata.image();
        let found = image.topic(GROUP_HISTORY).ok_or("the topic could not be created")?;
        let count = i32::try_from(found.partitions.len()).unwrap_or(i32::MAX);
        let partition = partition_of(group, count).ok_or("the topic has no partitions")?;
        let leader = found.partition(partition).and_then(|found| found.leader);
        let leader = leader.ok_or("its partition has no leader")?;
        self.produce(leader, partition, batch).await
    }

    async fn produce(
        &self,
        leader: NodeId,
        partition: PartitionId,
        batch: &Bytes,
    ) -> Result<(), Reason> {
        let result = self
            .connections
            .produce(leader, GROUP_HISTORY, partition, batch.clone(), TIMEOUT)
            .await?;
        match result.map(|result| result.error_code) {
            Some(0) => Ok(()),
            Some(code) => Err(ErrorCode::from_code(code)
                .map_or_else(|| format!("error {code}"), |error| error.name().to_owned())),
            None => Err("the leader's answer does not name the partition".to_owned()),
        }
    }
}
