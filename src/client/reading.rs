//! Reads some records at a place in a log, directly in the caller's task. A consumer fetches ahead
//! in a task of its own, which is too much for a single page.

use std::ops::Range;
use std::sync::Arc;

use crate::client::batch;
use crate::client::cluster::Cluster;
use crate::client::consumed::ConsumedRecord;
use crate::client::consumer::decode;
use crate::client::consumer::fetcher::Fetched;
use crate::client::error::ClientFailure;
use crate::client::options::ConsumerOptions;
use crate::net::client::BrokerClient;
use crate::protocol::messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use crate::protocol::own::search_records::{SearchRecordsRequest, SearchRecordsResponse};
use crate::types::{ErrorCode, LeaderEpoch, Offset, ProducerId, TopicPartition};

/// The most to read. At least one record is read, however large it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PageSize {
    pub records: usize,
    /// The bytes of keys, values and headers.
    pub bytes: usize,
}

/// Records of one partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReadRecords {
    /// Sorted by offset.
    pub records: Vec<ConsumedRecord>,
    /// The offset at which to continue.
    pub next_offset: Offset,
    size_bytes: usize,
}

impl Cluster {
    /// Reads the first records in `span`, as many as there are and as fit. Does not wait for more.
    pub async fn read_records(
        &self,
        partition: &TopicPartition,
        span: Range<Offset>,
        size: PageSize,
        options: &ConsumerOptions,
    ) -> Result<ReadRecords, ClientFailure> {
        let mut read = ReadRecords { records: Vec::new(), next_offset: span.start, size_bytes: 0 };
        while read.next_offset < span.end && !read.is_full(size) {
            let fetched = self.fetch(partition, read.next_offset, options).await?;
            let Some((end, _)) = batch::end_of(&fetched.records)? else { break };
            read.take(decode::records(&fetched, options)?, end, &span, size);
        }
        Ok(read)
    }

    /// Fetches once from the partition's leader, without waiting for more records.
    async fn fetch(
        &self,
        place: &TopicPartition,
        from: Offset,
        options: &ConsumerOptions,
    ) -> Result<Fetched, ClientFailure> {
        let topic_id = self.topic(&place.topic, false).await?.id;
        let request = |leader_epoch: LeaderEpoch| FetchRequest {
            max_bytes: options.max_partition_fetch_bytes,
            isolation_level: i8::from(options.is_read_committed),
            topics: vec![FetchTopic {
                topic: place.topic.as_str().into(),
                topic_id: topic_id.0,
                partitions: vec![FetchPartition {
                    partition: place.partition.0,
                    current_leader_epoch: leader_epoch.0,
                    fetch_offset: from.0,
                    partition_max_bytes: options.max_partition_fetch_bytes,
                    ..Default::default()
                }],
            }],
            ..Default::default()
        };
        self.ask_leader(place, |connection, leader_epoch| async move {
            let response = connection.call(&request(leader_epoch)).await?;
            ClientFailure::check(response.error_code, None)?;
            let topics = response.responses.into_iter();
            let data = topics.flat_map(|topic| topic.partitions).next();
            let data = data.ok_or(ClientFailure::Unsupported("an answer for this partition"))?;
            ClientFailure::check(data.error_code, None)?;
            let aborted = data.aborted_transactions.unwrap_or_default();
            let aborted =
                aborted.iter().map(|it| (ProducerId(it.producer_id), Offset(it.first_offset)));
            Ok(Fetched {
                topic_partition: place.clone(),
                from,
                records: data.records.unwrap_or_default().held,
                aborted: aborted.collect(),
            })
        })
        .await
    }

    /// Searches a part of a partition's log, on its leader.
    pub async fn search_records(
        &self,
        request: &SearchRecordsRequest,
    ) -> Result<SearchRecordsResponse, ClientFailure> {
        let place = TopicPartition::new(&*request.topic, request.partition);
        self.topic(&place.topic, false).await?;
        self.ask_leader(&place, |connection, _| async move {
            let response = connection.call_at(0, request).await?;
            ClientFailure::check(response.error_code, response.error_message.as_deref())?;
            Ok(response)
        })
        .await
    }

    /// Sends a request to a partition's leader. Retries while there is none or it has moved.
    async fn ask_leader<T, F: Future<Output = Result<T, ClientFailure>>>(
        &self,
        place: &TopicPartition,
        ask: impl Fn(Arc<BrokerClient>, LeaderEpoch) -> F,
    ) -> Result<T, ClientFailure> {
        let attempt = || async {
            let asked = async {
                let known = self.partition(&place.topic, place.partition);
                let known = known.ok_or_else(|| unknown(place))?;
                let leader = known.leader.ok_or_else(|| leaderless(place))?;
                ask(self.broker(leader).await?, known.leader_epoch).await
            };
            let outcome = asked.await;
            if outcome.as_ref().is_err_and(ClientFailure::is_retriable) {
                self.refresh(Some(std::slice::from_ref(&place.topic)), false).await?;
            }
            outcome
        };
        self.retry(&format!("the records of {place}"), attempt).await
    }
}

impl ReadRecords {
    fn is_full(&self, size: PageSize) -> bool {
        self.records.len() >= size.records || self.size_bytes >= size.bytes
    }

    /// Adds the records of one fetch, whose last batch ends at `end`.
    fn take(
        &mut self,
        fetched: Vec<ConsumedRecord>,
        end: Offset,
        span: &Range<Offset>,
        size: PageSize,
    ) {
        for record in fetched {
            if record.offset >= span.end || self.is_full(size) {
                self.next_offset = record.offset.min(span.end);
                return;
            }
            self.size_bytes += record.size_bytes();
            self.records.push(record);
        }
        self.next_offset = end.min(span.end);
    }
}

fn unknown(place: &TopicPartition) -> ClientFailure {
    ClientFailure::Refused {
        code: ErrorCode::UnknownTopicOrPartition,
        message: Some(format!("there is no partition {place}")),
    }
}

fn leaderless(place: &TopicPartition) -> ClientFailure {
    ClientFailure::Refused {
        code: ErrorCode::LeaderNotAvailable,
        message: Some(format!("{place} has no leader")),
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::client::consumed::TimestampKind;
    use crate::types::{LeaderEpoch, PartitionId, TimestampMs, TopicName};

    fn record(offset: i64) -> ConsumedRecord {
        ConsumedRecord {
            topic: TopicName::from("t"),
            partition: PartitionId(0),
            offset: Offset(offset),
            leader_epoch: LeaderEpoch(0),
            timestamp: TimestampMs(0),
            timestamp_kind: TimestampKind::CreateTime,
            key: None,
            value: Some(Bytes::from_static(b"0123456789")),
            headers: Vec::new(),
        }
    }

    #[test]
    fn a_page_ends_with_its_limit_its_span_or_the_batch() {
        for (span, records, bytes, taken, next) in [
            (0..100, 2, 99, 2, 7),
            (0..100, 3, 99, 3, 9),
            (0..100, 9, 99, 3, 9),
            (0..100, 9, 11, 2, 7),
            (0..100, 9, 1, 1, 5),
            (0..7, 9, 99, 2, 7),
            (0..6, 9, 99, 2, 6),
        ] {
            let span = Offset(span.start)..Offset(span.end);
            let mut read =
                ReadRecords { records: Vec::new(), next_offset: span.start, size_bytes: 0 };
            let size = PageSize { records, bytes };
            read.take([3, 5, 7].map(record).to_vec(), Offset(9), &span, size);
            assert_eq!((read.records.len(), read.next_offset), (taken, Offset(next)), "{span:?}");
        }
    }
}
