//! The producer. It collects records into batches per partition, and each partition's lane sends
//! its batches in order. The outcome is reported once per batch.
//!
//! - [`Producer`]: partitions, memory, flushing
//! - [`accumulator`]: the batches of one partition that wait to be sent
//! - [`lane`]: the task of one partition: sends, retries, gives up
//! - [`sealed`]: batches with their sequence numbers, and the meaning of responses

mod accumulator;
mod lane;
mod sealed;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::{Notify, Semaphore};
use tokio::task::JoinSet;

use crate::cluster::Cluster;
use crate::error::ClientFailure;
use crate::options::ProducerOptions;
use crate::partitioner::partition_of_key;
use accumulator::Accumulator;
use ottla_record::Header;
use ottla_types::random::SystemRandom;
use ottla_types::{
    ErrorCode, Monotonic, Offset, PartitionId, Random, TimestampMs, TopicName, TopicPartition,
};

/// The size of a record without its key, value and headers.
const RECORD_OVERHEAD_BYTES: usize = 24;

/// A record to send.
#[derive(Debug, Clone, Default)]
pub struct ProducerRecord {
    /// If `None`, the key decides, or else any partition is used.
    pub partition: Option<PartitionId>,
    /// The time of its creation; `None` for now.
    pub timestamp: Option<TimestampMs>,
    pub key: Option<Bytes>,
    pub value: Option<Bytes>,
    pub headers: Vec<Header>,
    /// Identifies the record to the caller when its outcome is reported.
    pub token: u64,
}

impl ProducerRecord {
    /// The approximate size in a batch.
    fn size_bytes(&self) -> usize {
        let length = |field: &Option<Bytes>| field.as_ref().map_or(0, Bytes::len);
        let headers: usize = self.headers.iter().map(|h| h.key.len() + length(&h.value) + 4).sum();
        RECORD_OVERHEAD_BYTES + length(&self.key) + length(&self.value) + headers
    }
}

/// The outcome for the records of one batch.
#[derive(Debug)]
pub struct Delivery {
    pub topic_partition: TopicPartition,
    /// The callers' tokens, in the order of the records.
    pub tokens: Vec<u64>,
    /// The first record's offset, or the reason why the records were lost. Without acknowledgement
    /// the offset is unknown.
    pub outcome: Result<Offset, ClientFailure>,
}

/// Receives the outcome of every batch. It is called by the lanes' tasks, so it must not block.
pub type DeliverySink = Box<dyn Fn(Delivery) + Send + Sync>;

/// The state that the producer shares with its lanes.
struct Shared {
    cluster: Arc<Cluster>,
    options: ProducerOptions,
    memory: Semaphore,
    unfinished: AtomicU64,
    finished: Notify,
    sink: DeliverySink,
}

impl fmt::Debug for Shared {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Shared").field("unfinished", &self.unfinished).finish_non_exhaustive()
    }
}

impl Shared {
    /// Reports the outcome of a batch and releases its memory.
    fn deliver(&self, delivery: Delivery, size_bytes: usize) {
        let count = delivery.tokens.len() as u64;
        (self.sink)(delivery);
        self.memory.add_permits(size_bytes);
        if self.unfinished.fetch_sub(count, Ordering::AcqRel) == count {
            self.finished.notify_waiters();
        }
    }
}

#[derive(Debug)]
pub struct Producer {
    shared: Arc<Shared>,
    topics: BTreeMap<TopicName, TopicLanes>,
    lanes: JoinSet<()>,
    /// Metadata refreshes in the background.
    refreshes: JoinSet<()>,
    random: Box<dyn Random>,
}

/// The partitions of one topic that have been sent to.
#[derive(Debug, Default)]
struct TopicLanes {
    /// The topic's partition count. `counted` is the time when it was last requested.
    count: Arc<AtomicUsize>,
    counted: Monotonic,
    accumulators: BTreeMap<PartitionId, Arc<Accumulator>>,
    sticky: Option<PartitionId>,
    sticky_bytes: usize,
}

impl TopicLanes {
    fn count(&self) -> usize {
        self.count.load(Ordering::Relaxed)
    }

    fn has(&self, partition: PartitionId) -> bool {
        usize::try_from(partition.0).is_ok_and(|index| index < self.count())
    }
}

impl Producer {
    /// Makes a producer that reports the outcome of each batch to `sink`.
    pub fn new(cluster: Arc<Cluster>, options: ProducerOptions, sink: DeliverySink) -> Self {
        let memory = Semaphore::new(options.buffer_memory_bytes.min(Semaphore::MAX_PERMITS));
        Self {
            shared: Arc::new(Shared {
                cluster,
                options,
                memory,
                unfinished: AtomicU64::new(0),
                finished: Notify::new(),
                sink,
            }),
            topics: BTreeMap::new(),
            lanes: JoinSet::new(),
            refreshes: JoinSet::new(),
            random: Box::new(SystemRandom),
        }
    }

    /// Adds a record to its partition's batch. May wait for metadata and for memory, for
    /// `max.block.ms` each.
    pub async fn send(
        &mut self,
        topic: &TopicName,
        record: ProducerRecord,
    ) -> Result<(), ClientFailure> {
        let size_bytes = record.size_bytes();
        let options = &self.shared.options;
        let limit = options.max_request_size_bytes.min(options.buffer_memory_bytes);
        if size_bytes > limit {
            return Err(ClientFailure::Refused {
                code: ErrorCode::MessageTooLarge,
                message: Some(format!(
                    "The message is {size_bytes} bytes when serialized which is larger than \
                     {limit}, which is the value of the max.request.size configuration"
                )),
            });
        }
        let patience = options.max_block;
        self.count_partitions(topic, record.partition, patience).await?;
        let partition = self.choose(topic, &record, size_bytes)?;
        if !self.try_reserve(size_bytes) {
            self.reserve(size_bytes, patience).await?;
        }
        let accumulator = self.accumulator(topic, partition);
        self.shared.unfinished.fetch_add(1, Ordering::AcqRel);
        accumulator.add(record, size_bytes, self.shared.cluster.clock().as_ref());
        Ok(())
    }

    /// Waits until the outcome of everything sent so far is known.
    pub async fn flush(&self) {
        for accumulator in self.topics.values().flat_map(|topic| topic.accumulators.values()) {
            accumulator.flush();
        }
        loop {
            let finished = self.shared.finished.notified();
            tokio::pin!(finished);
            finished.as_mut().enable();
            if self.shared.unfinished.load(Ordering::Acquire) == 0 {
                return;
            }
            finished.await;
        }
    }

    /// Flushes, and ends the lanes.
    pub async fn close(mut self) {
        self.flush().await;
        for accumulator in self.topics.values().flat_map(|topic| topic.accumulators.values()) {
            accumulator.close();
        }
        while let Some(ended) = self.lanes.join_next().await {
            if let Err(error) = ended {
                eprintln!("Error: a partition's sender failed: {error}");
            }
        }
    }

    /// Updates the partition count of a topic. Waits for it with the topic's first record, and when
    /// a record names an unknown partition. Refreshes it in the background once it is older than
    /// `metadata.max.age.ms`.
    async fn count_partitions(
        &mut self,
        topic: &TopicName,
        wanted: Option<PartitionId>,
        patience: Duration,
    ) -> Result<(), ClientFailure> {
        let cluster = &self.shared.cluster;
        let now = cluster.clock().monotonic();
        let Some(lanes) = self.topics.get_mut(topic) else {
            let metadata = tokio::time::timeout(patience, cluster.topic(topic, true))
                .await
                .map_err(|_| ClientFailure::TimedOut {
                    what: format!("topic {topic} in metadata"),
                    after: patience,
                    reason: None,
                })??;
            let count = Arc::new(AtomicUsize::new(metadata.partitions.len()));
            let lanes = TopicLanes { count, counted: now, ..TopicLanes::default() };
            self.topics.insert(topic.clone(), lanes);
            return Ok(());
        };
        let age = now.since(lanes.counted);
        let is_missing = wanted.is_some_and(|wanted| !lanes.has(wanted));
        let is_old = age >= cluster.options().metadata_max_age;
        let is_due = is_old || (is_missing && age >= cluster.options().retry_backoff);
        if !is_due {
            return Ok(());
        }
        lanes.counted = now;
        let counted = count_again(Arc::clone(cluster), topic.clone(), Arc::clone(&lanes.count));
        if is_missing {
            tokio::time::timeout(patience, counted).await.unwrap_or_default();
        } else {
            while self.refreshes.try_join_next().is_some() {}
            self.refreshes.spawn(counted);
        }
        Ok(())
    }

    /// Chooses the record's partition: the one that it names, or the one of its key. Records
    /// without a key all go to one partition until they fill a batch, then to another.
    fn choose(
        &mut self,
        topic: &TopicName,
        record: &ProducerRecord,
        size_bytes: usize,
    ) -> Result<PartitionId, ClientFailure> {
        let lanes = self.topics.entry(topic.clone()).or_default();
        let count = lanes.count().max(1);
        if let Some(partition) = record.partition {
            if !lanes.has(partition) {
                return Err(ClientFailure::Refused {
                    code: ErrorCode::UnknownTopicOrPartition,
                    message: Some(format!("topic {topic} has no partition {partition}")),
                });
            }
            return Ok(partition);
        }
        if let Some(key) = &record.key {
            return Ok(PartitionId(partition_of_key(key, count)));
        }
        let is_used_up = lanes.sticky_bytes >= self.shared.options.batch_size_bytes;
        let sticky = match lanes.sticky {
            Some(partition) if !is_used_up => partition,
            previous => {
                lanes.sticky_bytes = 0;
                next_sticky(previous, count, self.random.as_ref())
            }
        };
        lanes.sticky = Some(sticky);
        lanes.sticky_bytes += size_bytes;
        Ok(sticky)
    }

    fn try_reserve(&self, size_bytes: usize) -> bool {
        let permits = u32::try_from(size_bytes).unwrap_or(u32::MAX);
        self.shared.memory.try_acquire_many(permits).map(|permit| permit.forget()).is_ok()
    }

    async fn reserve(&self, size_bytes: usize, patience: Duration) -> Result<(), ClientFailure> {
        let permits = u32::try_from(size_bytes).unwrap_or(u32::MAX);
        match tokio::time::timeout(patience, self.shared.memory.acquire_many(permits)).await {
            Ok(Ok(permit)) => {
                permit.forget();
                Ok(())
            }
            Ok(Err(_)) | Err(_) => Err(ClientFailure::TimedOut {
                what: "memory to buffer the record (buffer.memory)".to_owned(),
                after: patience,
                reason: None,
            }),
        }
    }

    /// Returns the partition's accumulator. The first record also starts its lane.
    fn accumulator(&mut self, topic: &TopicName, partition: PartitionId) -> Arc<Accumulator> {
        let lanes = self.topics.entry(topic.clone()).or_default();
        if let Some(accumulator) = lanes.accumulators.get(&partition) {
            return accumulator.clone();
        }
        let options = &self.shared.options;
        let accumulator = Arc::new(Accumulator::new(options.batch_size_bytes, options.linger));
        lanes.accumulators.insert(partition, accumulator.clone());
        let topic_partition = TopicPartition { topic: topic.clone(), partition };
        self.lanes.spawn(lane::run(self.shared.clone(), topic_partition, accumulator.clone()));
        accumulator
    }
}

/// Refreshes the partition count of a topic. If no broker answers, the old count stays, and the
/// lanes will report the error.
async fn count_again(cluster: Arc<Cluster>, topic: TopicName, count: Arc<AtomicUsize>) {
    if let Ok(metadata) = cluster.refresh(Some(std::slice::from_ref(&topic)), false).await
        && let Some(found) = metadata.topics.get(&topic).filter(|found| found.error.is_none())
    {
        count.store(found.partitions.len(), Ordering::Relaxed);
    }
}

/// Picks a random partition, other than the previous one if possible.
fn next_sticky(previous: Option<PartitionId>, count: usize, random: &dyn Random) -> PartitionId {
    let others = match previous {
        Some(_) if count > 1 => count - 1,
        _ => count,
    };
    let drawn = PartitionId(i32::try_from(random.below(others as u64)).unwrap_or(0));
    match previous {
        Some(previous) if count > 1 && drawn >= previous => PartitionId(drawn.0 + 1),
        _ => drawn,
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use ottla_types::random::SeededRandom;

    #[test]
    fn sticky_partitioner_switches_to_a_different_partition() {
        let random = SeededRandom::new(1);
        let mut previous = None;
        for _ in 0..1000 {
            let next = next_sticky(previous, 3, &random);
            assert!((0..3).contains(&next.0));
            assert_ne!(Some(next), previous);
            previous = Some(next);
        }
        assert_eq!(next_sticky(Some(PartitionId(0)), 1, &random), PartitionId(0));
    }
}
