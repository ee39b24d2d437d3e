//! Copies the records of one topic to another. Each record goes to the partition with the same
//! number, in the same order. The range to copy is fixed at the start, so the copy ends even while
//! new records are written.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use futures::stream::{iter, try_unfold};
use futures::{Stream, StreamExt, TryStreamExt};
use parking_lot::Mutex;

use crate::cluster::Cluster;
use crate::consumed::ConsumedRecord;
use crate::error::ClientFailure;
use crate::log_offsets::LogPoint;
use crate::options::{ConsumerOptions, ProducerOptions};
use crate::producer::{Delivery, Producer, ProducerRecord};
use crate::reading::PageSize;
use ottla_protocol::ApiKey;
use ottla_types::{ErrorCode, Offset, PartitionId, TopicName, TopicPartition};

/// The number of partitions that are read at a time, each one page ahead of the writes.
const PARTITIONS_AT_ONCE: usize = 4;
/// The most to read from a partition at a time.
const PAGE: PageSize = PageSize { records: 20_000, bytes: 4 << 20 };

/// The source, target and range of a copy.
#[derive(Debug, Clone)]
pub struct Copied {
    /// The source topic.
    pub from: TopicName,
    /// The target topic, which has at least as many partitions.
    pub to: TopicName,
    /// The offsets to copy from each partition.
    pub spans: BTreeMap<PartitionId, Range<Offset>>,
}

/// The progress of a copy.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CopyProgress {
    /// The number of records that were written and acknowledged.
    pub records: u64,
    /// The next offset of each source partition. Everything before it is written.
    pub reached: BTreeMap<PartitionId, Offset>,
}

/// The state that is shared with the producer's callback.
#[derive(Debug, Default)]
struct Delivered {
    progress: Mutex<CopyProgress>,
    failure: Mutex<Option<ClientFailure>>,
}

impl Delivered {
    fn take(&self, delivery: Delivery) {
        if let Err(failure) = delivery.outcome {
            self.failure.lock().get_or_insert(failure);
            return;
        }
        let mut progress = self.progress.lock();
        progress.records += delivery.tokens.len() as u64;
        // A token is the offset of its record.
        if let Some(last) = delivery.tokens.last().and_then(|last| i64::try_from(*last).ok()) {
            progress.reached.insert(delivery.topic_partition.partition, Offset(last + 1));
        }
    }

    fn check(&self) -> Result<(), ClientFailure> {
        self.failure.lock().take().map_or(Ok(()), Err)
    }
}

/// A copy whose progress can be watched while [`Copying::run`] makes it.
#[derive(Debug)]
pub struct Copying {
    copied: Copied,
    delivered: Arc<Delivered>,
}

impl Copying {
    /// Prepares a copy without starting it.
    pub fn new(copied: Copied) -> Copying {
        Copying { copied, delivered: Arc::default() }
    }

    pub fn copied(&self) -> &Copied {
        &self.copied
    }

    pub fn progress(&self) -> CopyProgress {
        self.delivered.progress.lock().clone()
    }

    /// Runs the copy. Keys, values, headers and timestamps stay the same. Dropping the future ends
    /// the copy.
    ///
    /// # Errors
    /// A read or write failed, or took longer than the options allow.
    pub async fn run(
        &self,
        cluster: &Arc<Cluster>,
        reading: &ConsumerOptions,
        writing: ProducerOptions,
    ) -> Result<(), ClientFailure> {
        let delivered = Arc::clone(&self.delivered);
        let sink = Box::new(move |delivery| delivered.take(delivery));
        let mut producer = Producer::new(Arc::clone(cluster), writing, sink);
        let parts = self.copied.spans.iter().map(|(&partition, span)| {
            let topic_partition = TopicPartition { topic: self.copied.from.clone(), partition };
            pages(cluster, reading, topic_partition, span.clone()).boxed()
        });
        let parts: Vec<_> = parts.collect();
        let mut pages = iter(parts).flatten_unordered(PARTITIONS_AT_ONCE).boxed();
        while let Some(page) = pages.try_next().await? {
            cluster.wait_for_throttle(ApiKey::Produce).await;
            for record in page {
                let sent = producer.send(&self.copied.to, written(record)).await;
                // A lost batch tells more than the later error that the buffer is full.
                self.delivered.check()?;
                sent?;
            }
        }
        producer.close().await;
        self.delivered.check()
    }
}

fn written(record: ConsumedRecord) -> ProducerRecord {
    ProducerRecord {
        partition: Some(record.partition),
        timestamp: Some(record.timestamp),
        key: record.key,
        value: record.value,
        headers: record.headers,
        token: u64::try_from(record.offset.0).unwrap_or_default(),
    }
}

/// Reads the records of `span`, page by page.
fn pages(
    cluster: &Cluster,
    options: &ConsumerOptions,
    topic_partition: TopicPartition,
    span: Range<Offset>,
) -> impl Stream<Item = Result<Vec<ConsumedRecord>, ClientFailure>> + Send {
    try_unfold((topic_partition, span), move |(topic_partition, span)| async move {
        if span.start >= span.end {
            return Ok(None);
        }
        cluster.wait_for_throttle(ApiKey::Fetch).await;
        let (records, next) = page(cluster, options, &topic_partition, &span, PAGE).await?;
        Ok(Some((records, (topic_partition, next..span.end))))
    })
}

/// Returns the next records of `span`, and the offset after them. Retention may have deleted its
/// beginning in the meantime, and a new leader may not know at once that it may return them.
pub(super) async fn page(
    cluster: &Cluster,
    options: &ConsumerOptions,
    topic_partition: &TopicPartition,
    span: &Range<Offset>,
    size: PageSize,
) -> Result<(Vec<ConsumedRecord>, Offset), ClientFailure> {
    let begun = cluster.clock().monotonic();
    loop {
        match cluster.read_records(topic_partition, span.clone(), size, options).await {
            Ok(read) if read.next_offset > span.start => {
                return Ok((read.records, read.next_offset));
            }
            Err(failure) if failure.code() == Some(ErrorCode::OffsetOutOfRange) => {
                let partitions = [topic_partition.clone()].into();
                let starts = cluster.log_offsets(&partitions, LogPoint::Start, false).await?;
                match starts.get(topic_partition) {
                    Some(&start) if start > span.start => {
                        return Ok((Vec::new(), start.min(span.end)));
                    }
                    _ => return Err(failure),
                }
            }
            Err(failure) => return Err(failure),
            Ok(_) => {}
        }
        let after = cluster.options().api_timeout;
        if cluster.clock().monotonic().since(begun) >= after {
            let what = format!("the records of {topic_partition} from offset {} on", span.start);
            return Err(ClientFailure::TimedOut { what, after, reason: None });
        }
        tokio::time::sleep(cluster.options().retry_backoff).await;
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    #[test]
    fn copy_progress_counts_acknowledged_records_and_keeps_first_failure() {
        let delivered = Delivered::default();
        let batch = |partition, tokens: &[u64], outcome| Delivery {
            topic_partition: TopicPartition::new("t", partition),
            tokens: tokens.to_vec(),
            outcome,
        };
        let failure = |message: &str| ClientFailure::Batch(message.to_owned());
        delivered.take(batch(0, &[3, 7], Ok(Offset(0))));
        delivered.take(batch(1, &[4], Ok(Offset(0))));
        delivered.take(batch(0, &[9], Ok(Offset(2))));
        assert!(delivered.check().is_ok());
        delivered.take(batch(0, &[11], Err(failure("first"))));
        delivered.take(batch(0, &[12], Err(failure("second"))));
        let reached = [(PartitionId(0), Offset(10)), (PartitionId(1), Offset(5))].into();
        assert_eq!(*delivered.progress.lock(), CopyProgress { records: 4, reached });
        assert_eq!(delivered.check().unwrap_err().to_string(), "first");
    }
}
