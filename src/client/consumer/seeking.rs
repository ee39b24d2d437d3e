//! A consumer that knows its position in each partition, and lets it be changed.

use std::sync::Arc;

use crate::cluster::Cluster;
use crate::consumed::ConsumedRecord;
use crate::consumer::{Consumer, Start};
use crate::error::ClientFailure;
use crate::groups::offsets::{Committed, Offsets};
use crate::options::ConsumerOptions;
use ottla_types::{LeaderEpoch, TopicPartition};

#[derive(Debug)]
pub struct SeekingConsumer {
    cluster: Arc<Cluster>,
    options: ConsumerOptions,
    /// The next record to return from each partition.
    positions: Offsets,
    /// None if there are no partitions.
    consumer: Option<Consumer>,
}

impl SeekingConsumer {
    /// Starts to read the partitions in `positions`.
    pub async fn start(
        cluster: Arc<Cluster>,
        options: ConsumerOptions,
        positions: Offsets,
    ) -> Result<Self, ClientFailure> {
        let mut consumer = Self { cluster, options, positions, consumer: None };
        consumer.restart().await?;
        Ok(consumer)
    }

    async fn restart(&mut self) -> Result<(), ClientFailure> {
        let starts = self.positions.iter();
        let starts: Vec<(TopicPartition, Start)> =
            starts.map(|(partition, at)| (partition.clone(), Start::At(at.offset))).collect();
        // The old one ends first, so that two never fetch at the same time.
        self.consumer = None;
        if !starts.is_empty() {
            let (cluster, options) = (self.cluster.clone(), self.options.clone());
            self.consumer = Some(Consumer::start(cluster, options, starts).await?);
        }
        Ok(())
    }

    /// The next record to return from each partition.
    pub fn positions(&self) -> &Offsets {
        &self.positions
    }

    /// Goes on at other positions. Partitions that are not its own are left out. It also starts
    /// again after an error.
    pub async fn seek(&mut self, to: &Offsets) -> Result<(), ClientFailure> {
        self.adopt_resets();
        for (partition, position) in &mut self.positions {
            if let Some(wanted) = to.get(partition) {
                *position = *wanted;
            }
        }
        self.restart().await
    }

    /// Waits for more records; forever if there are no partitions. May be dropped and called
    /// again.
    pub async fn fill(&mut self) -> Result<(), ClientFailure> {
        self.fill_or_reset().await.map(drop)
    }

    /// Does the same, and returns the positions that were reset meanwhile.
    pub(super) async fn fill_or_reset(&mut self) -> Result<Offsets, ClientFailure> {
        match &mut self.consumer {
            Some(consumer) => consumer.fill().await?,
            None => std::future::pending().await,
        }
        Ok(self.adopt_resets())
    }

    /// From the old position, a second reset to the end would skip what has come since the first.
    fn adopt_resets(&mut self) -> Offsets {
        let resets = self.consumer.iter_mut().flat_map(|it| std::mem::take(&mut it.fetcher.resets));
        let at = |offset| Committed { offset, leader_epoch: LeaderEpoch::NONE };
        let resets: Offsets = resets.map(|(partition, offset)| (partition, at(offset))).collect();
        self.positions.extend(resets.clone());
        resets
    }

    /// Drops the records that were not taken yet. They are fetched again when they are wanted.
    pub fn release_memory(&mut self) {
        if let Some(consumer) = &mut self.consumer {
            consumer.release_memory();
        }
    }

    /// The next record, if one is ready.
    pub fn peek(&self) -> Option<&ConsumedRecord> {
        self.consumer.as_ref()?.peek()
    }

    /// Takes the next record, if one is ready, and moves the position past it.
    pub fn take(&mut self) -> Option<ConsumedRecord> {
        let record = self.consumer.as_mut()?.take_one()?;
        let (partition, next) = position_after(&record);
        self.positions.insert(partition, next);
        Some(record)
    }
}

/// The position of a consumer that has handled `record`.
pub(super) fn position_after(record: &ConsumedRecord) -> (TopicPartition, Committed) {
    let partition = TopicPartition { topic: record.topic.clone(), partition: record.partition };
    let next = Committed { offset: record.offset.plus(1), leader_epoch: record.leader_epoch };
    (partition, next)
}
